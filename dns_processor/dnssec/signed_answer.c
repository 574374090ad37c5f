/* The name resolution rules mirror server/query_handler.c, which explains the duplication. */
#include "dns_processor/dnssec/signed_answer.h"

#include "dns_processor/records/static_records.h"

#include <string.h>

#define NXNAME     128 /* NSEC bitmap type that marks a nonexistent name (RFC 9824) */
#define PROOFS_MAX (HM_DNS_LINKS_MAX + 5)
#define HASHES_MAX (2 * PROOFS_MAX) /* maximum number of NSEC3 hashes computed for one answer */
/* Number of previous targets that are compared, to add the addresses of a target only once. */
#define TARGETS_COMPARED 16

/* State of a response under construction. */
struct answer_builder {
    struct hm_dns_reply *reply;
    const struct hm_dns_query *query;
    const struct hm_dns_image *zone;
    struct hm_bytes apex;
    uint32_t rotation;
    /* The name being resolved: the query name, or the target of a CNAME. */
    struct hm_bytes name;
    size_t followed_count;
    size_t proof_count;
    size_t hash_count;
    struct hm_nsec3_hashes *hashes; /* this thread's cache of NSEC3 hashes */
    /* Set only for compact denial, which signs wildcard expansions and an NSEC record for `name`
     * online. `denial` is the type bitmap of that NSEC record. */
    const struct hm_dnssec_online_signer *online;
    struct hm_bytes denial;
    bool exhausted; /* online signing failed, usually because of the rate limit */
    /* The last RRset answered. Addresses of its targets go into the additional section. */
    const struct hm_dns_image_set *last_rrset;
    const struct hm_dns_image_name *cut; /* the delegation, for a referral; otherwise NULL */
    /* The arrays below are left uninitialized: clearing them would cost more than most answers. */
    /* The names that were looked up so far, to detect loops. */
    struct hm_bytes followed[HM_DNS_LINKS_MAX];
    /* Owners of the NSEC or NSEC3 records for the authority section, which is written after the
     * answer section. */
    const struct hm_dns_image_name *proofs[PROOFS_MAX];
};

/* ---- records ---- */

/* Appends a record. Every owner name ends in the zone name, so that suffix is a compression
 * pointer into the question. */
static void append_record(struct answer_builder *answering, struct hm_bytes owner, uint16_t type,
                          uint32_t ttl, struct hm_bytes rdata, uint16_t *count)
{
    struct hm_dns_reply *reply = answering->reply;
    const struct hm_dns_name *question = &answering->query->name;
    size_t labels = owner.size - answering->apex.size;
    size_t pointer = HM_DNS_HEADER_SIZE + (size_t)question->size - answering->apex.size;
    if (owner.size == question->size && memcmp(owner.data, question->wire, owner.size) == 0) {
        labels = 0;
        pointer = HM_DNS_HEADER_SIZE;
    }
    if (reply->truncated || reply->limit - reply->size < labels + HM_DNS_RR_HEAD + rdata.size) {
        hm_dns_reply_truncate(reply, answering->query);
        return;
    }
    uint8_t *at = reply->data + reply->size;
    memcpy(at, owner.data, labels);
    at += labels;
    hm_dns_put16(at, (uint16_t)(HM_DNS_POINTER | pointer));
    memcpy(hm_dns_put_head(at + 2, type, ttl, rdata.size), rdata.data, rdata.size);
    reply->size += labels + HM_DNS_RR_HEAD + rdata.size;
    (*count)++;
}

/* Appends the signatures of one type at a name, with the TTL of the records that they cover. */
static void append_signatures(struct answer_builder *answering,
                              const struct hm_dns_image_name *name, struct hm_bytes owner,
                              uint16_t type, uint32_t ttl, uint16_t *count)
{
    const struct hm_dns_image_set *set = hm_dns_image_find_set(name, HM_DNS_RRSIG);
    for (uint32_t i = 0; set && answering->query->dnssec_ok && i < set->count; i++) {
        if (hm_dnssec_covered(set->rdata[i]) == type) {
            append_record(answering, owner, HM_DNS_RRSIG, ttl, set->rdata[i], count);
        }
    }
}

/* Signs an RRset online and appends the RRSIG record. Sets `exhausted` instead if the rate limit
 * is reached. */
static void append_made(struct answer_builder *answering, struct hm_bytes owner,
                        const struct hm_dns_image_set *set, uint16_t *count)
{
    const struct hm_dnssec_online_signer *online = answering->online;
    const struct hm_dnssec_signer *signer = online->signer;
    struct hm_dnssec_rate_limit *allowance = online->allowance;
    HM_LOCAL(hm_buf, signature);
    if (allowance->second != online->second) {
        *allowance = (struct hm_dnssec_rate_limit){.second = online->second};
    }
    if (allowance->count >= HM_DNSSEC_ONLINE_MAX) {
        answering->exhausted = true;
        return;
    }
    allowance->count++;
    hm_dnssec_sign_answer(&signer->keys[signer->active], hm_dns_image_apex(answering->zone), owner,
                          set, signer->time, &signature);
    append_record(answering, owner, HM_DNS_RRSIG, set->ttl, hm_buf_view(&signature), count);
}

/* Appends an RRset and its signatures. `owner` differs from `name` for a wildcard expansion. */
static void append_set(struct answer_builder *answering, const struct hm_dns_image_name *name,
                       struct hm_bytes owner, const struct hm_dns_image_set *set, uint16_t *count)
{
    uint32_t first = (uint32_t)((uint64_t)answering->rotation * set->count >> 32);
    for (uint32_t nth = 0; nth < set->count; nth++) {
        uint32_t i = (first + nth) % set->count;
        append_record(answering, owner, set->type, hm_dnssec_ttl(set, i), set->rdata[i], count);
    }
    if (answering->online && !hm_bytes_equal(owner, name->name)) {
        append_made(answering, owner, set, count);
    } else {
        append_signatures(answering, name, owner, set->type, set->ttl, count);
    }
}

static void append_soa(struct answer_builder *answering, bool negative, uint16_t *count)
{
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(answering->zone, &ttl);
    const struct hm_dns_image_name *apex = hm_dns_image_top(answering->zone);
    if (negative) {
        ttl = hm_dns_soa_negative_ttl(soa, ttl);
    }
    append_record(answering, answering->apex, HM_DNS_SOA, ttl, soa, count);
    append_signatures(answering, apex, answering->apex, HM_DNS_SOA, ttl, count);
}

/* ---- denial of existence ---- */

/* Type bitmaps: RRSIG and NSEC; and the same with NXNAME, which says that the name does not
 * exist. */
static const uint8_t no_types[] = {0, 6, 0, 0, 0, 0, 0, 3};
static const uint8_t no_name[] = {0, 17, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80};

/* Returns the type bitmap from a name's NSEC record. */
static struct hm_bytes types_of(const struct hm_dns_image_name *name)
{
    const struct hm_dns_image_set *nsec = hm_dns_image_find_set(name, HM_DNS_NSEC);
    size_t next = name->name.size + 2;
    return nsec ? (struct hm_bytes){nsec->rdata[0].data + next, nsec->rdata[0].size - next}
                : (struct hm_bytes){no_types, sizeof no_types};
}

/* Appends a signed NSEC record for `answering->name`. */
static void append_denial(struct answer_builder *answering)
{
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(answering->zone, &ttl);
    struct hm_bytes owner = answering->name;
    uint16_t *count = &answering->reply->authority_count;
    HM_LOCAL(hm_buf, rdata);
    if (hm_dnssec_put_successor(owner, &rdata)) {
        hm_buf_append(&rdata, answering->denial.data, answering->denial.size);
        struct hm_bytes view = hm_buf_view(&rdata);
        struct hm_dns_image_set nsec = {HM_DNS_NSEC, hm_dns_soa_negative_ttl(soa, ttl), 1, &view};
        append_record(answering, owner, nsec.type, nsec.ttl, view, count);
        append_made(answering, owner, &nsec, count);
    } else {
        answering->exhausted = true;
    }
}

/* Adds a name whose NSEC or NSEC3 records prove the answer, once. NULL is ignored. */
static void add_proof(struct answer_builder *answering, const struct hm_dns_image_name *at)
{
    for (size_t i = 0; i < answering->proof_count; i++) {
        if (answering->proofs[i] == at) {
            return;
        }
    }
    HM_ASSERT(answering->proof_count < PROOFS_MAX);
    answering->proofs[answering->proof_count] = at;
    if (at) {
        answering->proof_count++;
    }
}

/* Adds the proof for a name: its own NSEC record, or the previous name's NSEC record, which
 * covers the name. `at` is the name's entry, or NULL if the name has no entry. Secondary zones
 * may lack NSEC records. */
static void prove_by_nsec(struct answer_builder *answering, struct hm_bytes name,
                          const struct hm_dns_image_name *at)
{
    if (!hm_dns_image_find_set(hm_dns_image_top(answering->zone), HM_DNS_NSEC)) {
        return;
    }
    if (answering->online && !hm_dns_image_find_set(at, HM_DNS_NSEC)) {
        answering->denial = (struct hm_bytes){no_types, sizeof no_types};
        return;
    }
    if (!hm_dns_image_find_set(at, HM_DNS_NSEC)) {
        at = hm_dns_image_previous(answering->zone, name);
    }
    if (at && !hm_dns_image_find_set(at, HM_DNS_NSEC)) { /* occluded: use the delegation or DNAME */
        struct hm_dns_image_match found;
        hm_dns_image_look_up(answering->zone, at->name, &found);
        at = found.cut ? found.cut : hm_dns_image_find(answering->zone, found.encloser);
    }
    if (hm_dns_image_find_set(at, HM_DNS_NSEC)) {
        add_proof(answering, at);
    }
}

/* Returns the owner of the NSEC3 record that matches a name or (`matches` is false) covers it.
 * NULL: there is none, or the answer has hashed HASHES_MAX names. */
static const struct hm_dns_image_name *find_hashed(struct answer_builder *answering,
                                                   struct hm_bytes parameters, struct hm_bytes name,
                                                   struct hm_nsec3_hashes *hashes, bool *matches)
{
    *matches = false;
    return answering->hash_count++ < HASHES_MAX
               ? hm_nsec3_find(answering->zone, parameters, name, hashes, matches)
               : NULL;
}

/* Adds the proof of which types an existing name has. With NSEC3 opt-out, an insecure delegation
 * or an empty non-terminal above it may have no NSEC3 record. The proof is then the closest
 * provable encloser (RFC 5155, section 7.2.4) and the record that covers the next closer name.
 * Returns the name whose NSEC3 record was found. */
static struct hm_bytes prove_existing(struct answer_builder *answering, struct hm_bytes name,
                                      const struct hm_dns_image_name *at)
{
    struct hm_bytes parameters = hm_nsec3_parameters(answering->zone);
    const struct hm_dns_image_name *passes = NULL;
    bool matches;
    if (!answering->query->dnssec_ok) {
        return name;
    }
    if (parameters.size == 0) {
        prove_by_nsec(answering, name, at);
        return name;
    }
    at = find_hashed(answering, parameters, name, answering->hashes, &matches);
    while (!matches && name.size > answering->apex.size) {
        passes = at;
        name = hm_dns_name_parent(name);
        at = find_hashed(answering, parameters, name, answering->hashes, &matches);
    }
    add_proof(answering, at);
    add_proof(answering, passes);
    return name;
}

/* Adds the proof that `name` does not exist. `above` is its closest encloser. With NSEC3, the
 * proof covers the next closer name, which is one label longer than `above`. */
static void prove_missing(struct answer_builder *answering, struct hm_bytes name,
                          struct hm_bytes above)
{
    struct hm_bytes parameters = hm_nsec3_parameters(answering->zone);
    bool matches;
    if (parameters.size == 0) {
        prove_by_nsec(answering, name, NULL);
        return;
    }
    while (hm_dns_name_parent(name).size > above.size) {
        name = hm_dns_name_parent(name);
    }
    add_proof(answering, find_hashed(answering, parameters, name, NULL, &matches));
}

static struct hm_bytes put_wildcard(struct hm_bytes above, uint8_t wire[HM_DNS_NAME_MAX + 2])
{
    wire[0] = 1;
    wire[1] = '*';
    memcpy(wire + 2, above.data, above.size);
    return (struct hm_bytes){wire, above.size + 2};
}

/* Adds the proof that the wildcard below `above` does not exist or lacks the queried type. Call
 * after prove_missing. `at` is the wildcard's entry, or NULL. */
static void prove_wildcard(struct answer_builder *answering, struct hm_bytes above,
                           const struct hm_dns_image_name *at)
{
    struct hm_bytes parameters = hm_nsec3_parameters(answering->zone);
    uint8_t wire[HM_DNS_NAME_MAX + 2];
    bool matches;
    if (parameters.size == 0) {
        prove_by_nsec(answering, put_wildcard(above, wire), at);
        return;
    }
    struct hm_bytes wildcard = put_wildcard(prove_existing(answering, above, NULL), wire);
    add_proof(answering, find_hashed(answering, parameters, wildcard, answering->hashes, &matches));
}

static void append_proofs(struct answer_builder *answering)
{
    for (size_t i = 0; answering->query->dnssec_ok && i < answering->proof_count; i++) {
        const struct hm_dns_image_name *at = answering->proofs[i];
        const struct hm_dns_image_set *nsec = hm_dns_image_find_set(at, HM_DNS_NSEC);
        append_set(answering, at, at->name, nsec ? nsec : hm_dns_image_find_set(at, HM_DNS_NSEC3),
                   &answering->reply->authority_count);
    }
}

/* ---- names ---- */

/* Writes a referral: the NS records, and the DS records or proof of their absence. */
static void write_referral(struct answer_builder *answering, const struct hm_dns_image_name *cut)
{
    struct hm_dns_reply *reply = answering->reply;
    const struct hm_dns_image_set *ds =
        answering->query->dnssec_ok ? hm_dns_image_find_set(cut, HM_DNS_DS) : NULL;
    reply->authoritative = reply->answer_count > 0; /* AA refers to a preceding CNAME */
    answering->last_rrset = hm_dns_image_find_set(cut, HM_DNS_NS);
    answering->cut = cut;
    append_set(answering, cut, cut->name, answering->last_rrset, &reply->authority_count);
    if (ds) {
        append_set(answering, cut, cut->name, ds, &reply->authority_count);
    } else {
        (void)prove_existing(answering, cut->name, cut);
    }
}

/* Returns the target name in the RDATA of record `i`. */
static struct hm_bytes target_of(const struct hm_dns_image_set *leads, uint32_t i, uint16_t offset)
{
    return (struct hm_bytes){leads->rdata[i].data + offset, leads->rdata[i].size - offset};
}

/* Appends the in-zone addresses of the answer's targets to the additional section. In-domain
 * glue is required (RFC 9471) and causes truncation if it does not fit; other addresses are
 * optional. */
static void append_addresses(struct answer_builder *answering)
{
    const struct hm_dns_image_set *leads = answering->last_rrset;
    uint16_t offset;
    if (!leads || !hm_dns_static_finds_addresses(leads->type, &offset)) {
        return;
    }
    for (uint32_t i = 0; i < leads->count; i++) {
        struct hm_bytes target = target_of(leads, i, offset);
        struct hm_dns_reply before = *answering->reply;
        bool is_new = hm_dns_name_is_within(target, answering->apex);
        for (uint32_t other = i > TARGETS_COMPARED ? i - TARGETS_COMPARED : 0; other < i; other++) {
            is_new = is_new && !hm_bytes_equal(target, target_of(leads, other, offset));
        }
        const struct hm_dns_image_name *name =
            is_new ? hm_dns_image_find(answering->zone, target) : NULL;
        for (uint32_t s = 0; name && s < name->set_count; s++) {
            if (name->sets[s].type == HM_DNS_A || name->sets[s].type == HM_DNS_AAAA) {
                append_set(answering, name, name->name, &name->sets[s],
                           &answering->reply->additional_count);
            }
        }
        bool is_required_glue =
            answering->cut && hm_dns_name_is_within(target, answering->cut->name);
        if (!is_required_glue && answering->reply->truncated) {
            *answering->reply = before;
        }
    }
}

/* ---- lookup ---- */

enum lookup_result { DONE, MISSING, NO_DATA, FOLLOW };

/* Continues with the target of a CNAME record. Returns DONE if the target is outside the zone,
 * or the chain loops or is too long. */
static enum lookup_result follow_cname(struct answer_builder *answering, struct hm_bytes target)
{
    bool ends = answering->reply->truncated || answering->followed_count == HM_DNS_LINKS_MAX ||
                !hm_dns_name_is_within(target, answering->apex);
    for (size_t i = 0; i < answering->followed_count; i++) {
        ends = ends || hm_bytes_equal(answering->followed[i], target);
    }
    if (ends) {
        return DONE;
    }
    answering->followed[answering->followed_count++] = target;
    answering->name = target;
    return FOLLOW;
}

/* Answers with the records of `name`, which is the name being resolved or its wildcard. Returns
 * FOLLOW after a CNAME record, with `answering->name` set to the target. */
static enum lookup_result answer_from(struct answer_builder *answering,
                                      const struct hm_dns_image_name *name)
{
    uint16_t type = answering->query->type;
    uint16_t *count = &answering->reply->answer_count;
    struct hm_bytes owner = answering->name;
    bool apex = owner.size == answering->apex.size;
    if (apex && (type == HM_DNS_SOA || type == HM_DNS_ANY)) {
        append_soa(answering, false, count);
        return DONE;
    }
    const struct hm_dns_image_set *set =
        type == HM_DNS_ANY ? &name->sets[0] : hm_dns_image_find_set(name, type);
    if (type == HM_DNS_ANY && set->type == HM_DNS_RRSIG) { /* the sets are sorted by type */
        set = &name->sets[name->set_count - 1];
    }
    const struct hm_dns_image_set *cname = set ? NULL : hm_dns_image_find_set(name, HM_DNS_CNAME);
    if (!set && !cname) {
        return NO_DATA;
    }
    append_set(answering, name, owner, set ? set : cname, count);
    answering->last_rrset = set;
    return set ? DONE : follow_cname(answering, cname->rdata[0]);
}

/* Appends a DNAME record, unless the chain has already used it, and the synthesized CNAME
 * record, which is unsigned (RFC 6672, section 5.3.1). */
static enum lookup_result answer_dname(struct answer_builder *answering,
                                       const struct hm_dns_image_name *above,
                                       const struct hm_dns_image_set *dname,
                                       enum hm_dns_rcode *rcode)
{
    struct hm_bytes name = answering->name;
    struct hm_bytes target = dname->rdata[0];
    size_t labels = name.size - above->name.size;
    uint16_t *count = &answering->reply->answer_count;
    if (!HM_FIND(answering->followed, answering->followed_count - 1, before,
                 before->size > above->name.size && hm_dns_name_is_within(*before, above->name))) {
        append_set(answering, above, above->name, dname, count);
    }
    if (labels + target.size > HM_DNS_NAME_MAX) {
        *rcode = HM_DNS_YXDOMAIN;
        return DONE;
    }
    uint8_t made[HM_DNS_NAME_MAX];
    struct hm_bytes next = {made, labels + target.size};
    memcpy(made, name.data, labels);
    memcpy(made + labels, target.data, target.size);
    append_record(answering, name, HM_DNS_CNAME, dname->ttl, next, count);
    const struct hm_dns_reply *reply = answering->reply;
    if (reply->truncated || answering->query->type == HM_DNS_CNAME) {
        return DONE;
    }
    next.data = reply->data + reply->size - next.size; /* the RDATA just written */
    return follow_cname(answering, next);
}

/* Answers for a name without records: it is an empty non-terminal, a wildcard or a DNAME record
 * applies, or it does not exist. `above` is the closest encloser. */
static enum lookup_result answer_missing(struct answer_builder *answering, struct hm_bytes above,
                                         enum hm_dns_rcode *rcode)
{
    struct hm_bytes name = answering->name;
    uint8_t wire[HM_DNS_NAME_MAX + 2];
    struct hm_dns_image_match wildcard;
    if (above.size == name.size) {
        (void)prove_existing(answering, name, NULL);
        return NO_DATA;
    }
    const struct hm_dns_image_name *encloser = above.size == answering->apex.size
                                                   ? hm_dns_image_top(answering->zone)
                                                   : hm_dns_image_find(answering->zone, above);
    const struct hm_dns_image_set *dname = hm_dns_image_find_set(encloser, HM_DNS_DNAME);
    if (dname) {
        return answer_dname(answering, encloser, dname, rcode);
    }
    hm_dns_image_look_up(answering->zone, put_wildcard(above, wire), &wildcard);
    bool found = wildcard.encloser.size == above.size + 2;
    if (answering->query->dnssec_ok && !answering->online) {
        prove_missing(answering, name, above);
    }
    enum lookup_result next = wildcard.at ? answer_from(answering, wildcard.at) : NO_DATA;
    if (next == NO_DATA && answering->online) {
        if (wildcard.at) {
            answering->denial = types_of(wildcard.at);
        } else if (found) {
            answering->denial = (struct hm_bytes){no_types, sizeof no_types};
        } else {
            answering->denial = (struct hm_bytes){no_name, sizeof no_name};
        }
    } else if (next == NO_DATA && answering->query->dnssec_ok) {
        prove_wildcard(answering, above, wildcard.at);
    }
    return next == NO_DATA && !found ? MISSING : next;
}

static enum lookup_result answer_name(struct answer_builder *answering,
                                      const struct hm_dns_image_match *found,
                                      enum hm_dns_rcode *rcode)
{
    struct hm_bytes name = answering->name;
    if (found->cut && (answering->query->type != HM_DNS_DS || found->cut != found->at)) {
        write_referral(answering, found->cut);
        return DONE;
    }
    if (!found->at) {
        return answer_missing(answering, found->encloser, rcode);
    }
    enum lookup_result next = answer_from(answering, found->at);
    if (next == NO_DATA) {
        (void)prove_existing(answering, name, found->at);
    }
    return next;
}

/* Handles the general case. `found` is the lookup result for the query name. */
static enum hm_dns_rcode answer_fully(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                                      const struct hm_dns_image *zone, uint32_t rotation,
                                      struct hm_nsec3_hashes *hashes,
                                      const struct hm_dnssec_online_signer *online,
                                      struct hm_dns_image_match *found)
{
    struct answer_builder answering;
    answering.reply = reply;
    answering.query = query;
    answering.zone = zone;
    answering.apex = hm_dns_name_bytes(hm_dns_image_apex(zone));
    answering.rotation = rotation;
    answering.name = hm_dns_name_bytes(&query->name);
    answering.followed[0] = answering.name;
    answering.followed_count = 1;
    answering.proof_count = 0;
    answering.hash_count = 0;
    answering.hashes = hashes;
    answering.online = query->dnssec_ok ? online : NULL;
    answering.denial = (struct hm_bytes){0};
    answering.exhausted = false;
    answering.last_rrset = NULL;
    answering.cut = NULL;
    enum hm_dns_rcode rcode = HM_DNS_NOERROR;
    enum lookup_result next = answer_name(&answering, found, &rcode);
    while (next == FOLLOW) {
        hm_dns_image_look_up(zone, answering.name, found);
        next = answer_name(&answering, found, &rcode);
    }
    if (next == MISSING || next == NO_DATA) {
        append_soa(&answering, true, &reply->authority_count);
    }
    append_proofs(&answering);
    if (answering.denial.size > 0) {
        append_denial(&answering);
    }
    append_addresses(&answering);
    if (answering.exhausted) {
        hm_dns_reply_truncate(reply, query);
        reply->truncated = !online->tcp;
        return online->tcp ? HM_DNS_SERVFAIL : HM_DNS_NOERROR;
    }
    /* Compact denial answers NOERROR with an NSEC record instead of NXDOMAIN. */
    bool missing = next == MISSING && !answering.online;
    return missing ? HM_DNS_NXDOMAIN : rcode;
}

/* Finds the signatures that cover one type at a name, which are stored contiguously. Returns
 * their count. */
static uint32_t find_signatures(const struct hm_dns_image_name *name, uint16_t type,
                                struct hm_bytes *records)
{
    const struct hm_dns_image_set *set = hm_dns_image_find_set(name, HM_DNS_RRSIG);
    uint32_t first = 0;
    while (set && first < set->count && hm_dnssec_covered(set->rdata[first]) != type) {
        first++;
    }
    uint32_t end = first;
    while (set && end < set->count && hm_dnssec_covered(set->rdata[end]) == type) {
        end++;
    }
    if (end > first) {
        *records = hm_dns_image_records(set, first, end);
    }
    return end - first;
}

/* Fast path for an exact match: copies the records from the image. Returns false and writes
 * nothing if there is no match, or if the records need additional processing or do not fit. */
static bool answer_directly(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                            uint32_t rotation, const struct hm_dns_image_match *found)
{
    const struct hm_dns_image_set *set =
        found->cut ? NULL : hm_dns_image_find_set(found->at, query->type);
    uint16_t offset;
    if (!set || (query->type != HM_DNS_A && query->type != HM_DNS_AAAA &&
                 hm_dns_static_finds_addresses(query->type, &offset))) {
        return false;
    }
    struct hm_bytes records = hm_dns_image_records(set, 0, set->count);
    struct hm_bytes signatures = {0};
    uint32_t signature_count =
        query->dnssec_ok ? find_signatures(found->at, query->type, &signatures) : 0;
    if (reply->limit - reply->size < records.size + signatures.size) {
        return false;
    }
    uint32_t first = (uint32_t)((uint64_t)rotation * set->count >> 32);
    size_t before = first ? hm_dns_image_records(set, 0, first).size : 0;
    uint8_t *at = reply->data + reply->size;
    memcpy(at, records.data + before, records.size - before);
    memcpy(at + records.size - before, records.data, before);
    if (signature_count) {
        memcpy(at + records.size, signatures.data, signatures.size);
    }
    reply->size += records.size + signatures.size;
    reply->answer_count = (uint16_t)(set->count + signature_count);
    return true;
}

enum hm_dns_rcode hm_dnssec_answer(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                                   const struct hm_dns_image *zone, uint32_t rotation,
                                   struct hm_nsec3_hashes *hashes,
                                   const struct hm_dnssec_online_signer *online)
{
    struct hm_dns_image_match found;
    if (online && query->type == NXNAME) {
        return HM_DNS_FORMERR; /* RFC 9824, section 3.5 */
    }
    reply->authoritative = true;
    hm_dns_image_look_up(zone, hm_dns_name_bytes(&query->name), &found);
    return answer_directly(reply, query, rotation, &found)
               ? HM_DNS_NOERROR
               : answer_fully(reply, query, zone, rotation, hashes, online, &found);
}
