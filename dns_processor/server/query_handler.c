/* Answers queries from the answer map, which holds all zones. dnssec/signed_answer.c implements
 * the same resolution steps (delegation, DNAME, wildcard, CNAME, NODATA) for zone images. They
 * share no code because only the order of the steps is common: here, chains cross zones and add
 * target addresses; there, each step adds DNSSEC proofs. tests/unit/dns/test_dns_stores.c compares
 * the two. */
#include "dns_processor/server/query_handler.h"

#include "dns_processor/server/backend_response.h"
#include "dns_processor/wire/compression.h"

#include <string.h>

/* Number of previous targets that are compared, to add the addresses of a target only once. */
#define TARGETS_COMPARED 16

/* 2^32 divided by the golden ratio. Its multiples modulo 2^32 are spread evenly, even if only every
 * second or third value is used (Weyl's equidistribution). */
#define ROTATION_STEP 0x9e3779b9u

/* Returns the index of the record at position `nth` of an answer. Preferred records come first.
 * Each group is rotated by the fraction `rotation` / 2^32 of its length. */
static uint32_t rotated_index(const struct hm_dns_rrset *set, uint32_t nth, uint32_t rotation)
{
    bool preferred = nth < set->preferred;
    uint32_t first = preferred ? 0 : set->preferred;
    uint32_t count = preferred ? set->preferred : set->count - set->preferred;
    uint64_t start = (uint64_t)rotation * count >> 32;
    return first + (uint32_t)((start + nth - first) % count);
}

/* Appends a record whose owner is the name at `owner_offset` of the message. */
static bool append_owned(struct hm_dns_reply *reply, size_t owner_offset,
                         struct hm_bytes owner_wire, const uint8_t *tail, size_t tail_size)
{
    uint8_t pointer[2];
    struct hm_bytes owner = owner_wire;
    if (owner_offset <= HM_DNS_POINTER_MAX) {
        hm_dns_put16(pointer, (uint16_t)(HM_DNS_POINTER | owner_offset));
        owner = (struct hm_bytes){pointer, sizeof pointer};
    }
    if (reply->limit - reply->size < owner.size + tail_size) {
        return false;
    }
    uint8_t *at = reply->data + reply->size;
    memcpy(at, owner.data, owner.size);
    memcpy(at + owner.size, tail, tail_size);
    reply->size += owner.size + tail_size;
    return true;
}

/* Appends the additional records of a set whose answer records begin at `answer_at`. Returns
 * false if some did not fit. Only a referral then sets the TC bit, because additional records
 * are otherwise optional (RFC 2181, section 9). */
static bool append_extras(struct hm_dns_reply *reply, size_t answer_at,
                          const struct hm_dns_rrset *set, uint32_t taken, uint32_t rotation)
{
    for (uint32_t nth = 0; nth < taken; nth++) {
        uint32_t i = rotated_index(set, nth, rotation);
        struct hm_bytes record = hm_dns_rrset_record(set, i);
        struct hm_bytes target = {record.data + set->target_offset,
                                  record.size - set->target_offset};
        const uint8_t *at = set->extra + set->extra_at[i];
        const uint8_t *end = set->extra + set->extra_at[i + 1];
        while (at < end) {
            size_t size = 10 + (size_t)hm_dns_get16(at + 8);
            if (!append_owned(reply, answer_at + set->target_offset, target, at, size)) {
                return false;
            }
            reply->additional_count++;
            at += size;
        }
        answer_at += record.size;
    }
    return true;
}

/* Appends the A and AAAA records of a node, whose name is at offset `owner_at` of the message. */
static bool append_addresses(struct hm_dns_reply *reply, const struct hm_dns_node *node,
                             size_t owner_at)
{
    struct hm_bytes owner = hm_dns_node_name(node);
    HM_EACH(node->sets, node->set_count, set) {
        uint32_t wanted = set->max && set->max < set->count ? set->max : set->count;
        if (set->type != HM_DNS_A && set->type != HM_DNS_AAAA) {
            continue;
        }
        for (uint32_t nth = 0; nth < wanted; nth++) {
            struct hm_bytes record = hm_dns_rrset_record(set, nth);
            if (!append_owned(reply, owner_at, owner, record.data + 2, record.size - 2)) {
                return false;
            }
            reply->additional_count++;
        }
    }
    return true;
}

static struct hm_bytes target_of(const struct hm_dns_rrset *set, uint32_t i)
{
    struct hm_bytes record = hm_dns_rrset_record(set, i);
    return (struct hm_bytes){record.data + set->target_offset, record.size - set->target_offset};
}

/* Appends the addresses of the targets, looked up in the map. Static records have no precomputed
 * additional records, because their targets may be services, whose addresses change. */
static bool append_target_addresses(struct hm_dns_reply *reply,
                                    const struct hm_dns_answerer *answerer, size_t answer_at,
                                    const struct hm_dns_rrset *set, uint32_t taken,
                                    uint32_t rotation)
{
    for (uint32_t nth = 0; nth < taken; nth++) {
        uint32_t i = rotated_index(set, nth, rotation);
        struct hm_bytes target = target_of(set, i);
        bool repeated = false;
        for (uint32_t before = nth > TARGETS_COMPARED ? nth - TARGETS_COMPARED : 0; before < nth;
             before++) {
            repeated |=
                hm_bytes_equal(target, target_of(set, rotated_index(set, before, rotation)));
        }
        const struct hm_dns_node *node =
            repeated ? NULL : hm_dns_map_at(hm_dns_map_of(answerer), target);
        if (node && !hm_dns_hides_name(answerer, target) &&
            !append_addresses(reply, node, answer_at + set->target_offset)) {
            return false;
        }
        answer_at += hm_dns_rrset_record(set, i).size;
    }
    return true;
}

/* Appends as many records as fit, at most `wanted`. Returns their number. */
static uint32_t append_records(struct hm_dns_reply *reply, const struct hm_dns_rrset *set,
                               uint32_t wanted, uint32_t rotation)
{
    uint32_t taken = 0;
    while (taken < wanted) {
        struct hm_bytes record = hm_dns_rrset_record(set, rotated_index(set, taken, rotation));
        if (!hm_dns_reply_put(reply, record.data, record.size)) {
            break;
        }
        taken++;
    }
    return taken;
}

/* Points the owner names of `count` records, starting at offset `at`, to the name at `owner_at`
 * instead of the question. */
static void set_owner_names(const struct hm_dns_reply *reply, size_t at, uint32_t count,
                            size_t owner_at)
{
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *record = reply->data + at;
        hm_dns_put16(record, (uint16_t)(HM_DNS_POINTER | owner_at));
        at += 12 + (size_t)hm_dns_get16(record + 10);
    }
}

/* Appends an RRset, or as much as fits. Over TCP, the subset rotates. A truncated UDP response
 * always has the same subset; otherwise load balancers that use truncated answers would see
 * servers appear and disappear. Returns false if additional records were omitted. */
static bool append_set(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                       const struct hm_dns_answerer *answerer, const struct hm_dns_rrset *set,
                       bool tcp)
{
    uint32_t rotation = answerer->rotation;
    size_t start = reply->size;
    uint32_t wanted = set->max && set->max < set->count ? set->max : set->count;
    uint32_t taken = append_records(reply, set, wanted, rotation);
    if (taken < wanted && !tcp) {
        hm_dns_reply_truncate(reply, query);
        if (query->name_at != HM_DNS_HEADER_SIZE) {
            return false; /* the preceding CNAME chain was discarded too */
        }
        rotation = 0;
        taken = append_records(reply, set, wanted, rotation);
    }
    if (query->name_at != HM_DNS_HEADER_SIZE) {
        set_owner_names(reply, start, taken, query->name_at);
    }
    reply->answer_count = (uint16_t)(reply->answer_count + taken);
    if (!set->target_offset) {
        return true;
    }
    return set->extra_at ? append_extras(reply, start, set, taken, rotation)
                         : append_target_addresses(reply, answerer, start, set, taken, rotation);
}

/* Appends the SOA record. Its owner name is a compression pointer into the looked-up name, which
 * ends in the apex. */
static void append_soa(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                       const struct hm_dns_soa *soa, bool negative)
{
    size_t before = (size_t)query->name.size - soa->apex_size;
    struct hm_bytes apex = {query->name.wire + before, soa->apex_size};
    if (!append_owned(reply, query->name_at + before, apex, negative ? soa->negative : soa->answer,
                      soa->size)) {
        hm_dns_reply_truncate(reply, query);
        return;
    }
    hm_dns_put32(reply->data + reply->size - HM_DNS_SOA_NUMBERS_SIZE, hm_dns_soa_number(soa));
    if (negative) {
        reply->authority_count = 1;
    } else {
        reply->answer_count++;
    }
}

/* Answers a DS query from the parent zone (RFC 4035, section 3.1.4.1). Returns false and writes
 * nothing if the query has another type or the parent zone is not served here. */
static bool answer_ds(struct hm_dns_answerer *answerer, struct hm_dns_reply *reply,
                      const struct hm_dns_query *query, const struct hm_dns_map *map, bool tcp)
{
    const struct hm_dns_node *above =
        query->type == HM_DNS_DS ? hm_dns_map_encloser(map, query) : NULL;
    const struct hm_dns_soa *soa = above ? hm_dns_zone_soa(above->zone) : NULL;
    if (!soa) {
        return false;
    }
    const struct hm_dns_node *apex = hm_dns_map_at(map, hm_dns_name_bytes(&query->name));
    const struct hm_dns_rrset *ds = hm_dns_node_find_set(apex, HM_DNS_DS);
    reply->authoritative = true;
    if (ds) {
        (void)append_set(reply, query, answerer, ds, tcp);
    } else {
        append_soa(reply, query, soa, true);
    }
    return true;
}

/* Answers with a referral to the servers of a delegated zone: a non-authoritative answer with their
 * NS records and addresses (RFC 1034, section 4.3.2, step 3b; RFC 9471). */
static enum hm_dns_rcode write_referral(struct hm_dns_answerer *answerer,
                                        struct hm_dns_reply *reply,
                                        const struct hm_dns_query *query,
                                        const struct hm_dns_map *map,
                                        const struct hm_dns_zone *zone, bool tcp)
{
    const struct hm_dns_node *apex = hm_dns_map_at(map, hm_dns_name_bytes(hm_dns_zone_name(zone)));
    const struct hm_dns_rrset *set = hm_dns_node_find_set(apex, HM_DNS_NS);
    if (!hm_dns_zone_is_delegated(zone) || !set) {
        return HM_DNS_SERVFAIL;
    }
    size_t start = reply->size;
    size_t owner_offset = (size_t)query->name_at + query->name.size - apex->name_size;
    uint16_t before = reply->answer_count; /* length of the CNAME chain so far */
    reply->truncated |= !append_set(reply, query, answerer, set, tcp);
    if (reply->answer_count < before) {
        return HM_DNS_NOERROR; /* the answer is truncated */
    }
    reply->authority_count = (uint16_t)(reply->answer_count - before);
    set_owner_names(reply, start, reply->authority_count, owner_offset);
    reply->answer_count = before;
    answerer->rotation += ROTATION_STEP;
    return HM_DNS_NOERROR;
}

/* ---- CNAME, DNAME, wildcards and backends ---- */

/* Continues the lookup at the lower-case name `wire`. `offset` is the offset of that name in the
 * response, for use in compression pointers. */
static void move_to(struct hm_dns_query *at, const uint8_t *wire, size_t offset)
{
    size_t size = 0;
    at->label_count = 0;
    for (; wire[size]; size += (size_t)wire[size] + 1) {
        at->label_at[at->label_count++] = (uint8_t)size;
    }
    at->name.size = (uint8_t)(size + 1);
    memcpy(at->name.wire, wire, at->name.size);
    at->name_at = (uint16_t)offset;
}

/* Appends a DNAME record, if `is_new`, and the CNAME record synthesized from it (RFC 6672,
 * section 3.1). After HM_DNS_NOERROR, the response ends with the CNAME target, unless it was
 * truncated. */
static enum hm_dns_rcode append_dname(struct hm_dns_reply *reply, const struct hm_dns_query *at,
                                      const struct hm_dns_node *owner,
                                      const struct hm_dns_rrset *set, bool is_new)
{
    struct hm_bytes record = hm_dns_rrset_record(set, 0);
    struct hm_bytes target = {record.data + 12, record.size - 12};
    size_t before = (size_t)at->name.size - owner->name_size; /* size of the labels that are kept */
    size_t size = before + target.size;
    size_t start = reply->size;
    if (is_new && !hm_dns_reply_put(reply, record.data, record.size)) {
        hm_dns_reply_truncate(reply, at);
        return HM_DNS_NOERROR;
    }
    set_owner_names(reply, start, is_new, at->name_at + before);
    reply->answer_count = (uint16_t)(reply->answer_count + is_new);
    if (size > HM_DNS_NAME_MAX) {
        return HM_DNS_YXDOMAIN;
    }
    if (reply->limit - reply->size < 12 + size) {
        hm_dns_reply_truncate(reply, at);
        return HM_DNS_NOERROR;
    }
    uint8_t *cname = reply->data + reply->size;
    hm_dns_put16(cname, (uint16_t)(HM_DNS_POINTER | at->name_at));
    hm_dns_put16(cname + 2, HM_DNS_CNAME);
    memcpy(cname + 4, record.data + 4, 6); /* copy class and TTL */
    hm_dns_put16(cname + 10, (uint16_t)size);
    memcpy(cname + 12, at->name.wire, before);
    memcpy(cname + 12 + before, target.data, target.size);
    reply->size += 12 + size;
    reply->answer_count++;
    return HM_DNS_NOERROR;
}

/* The offsets of the CNAME targets in the answer, to detect loops. */
struct chain {
    const struct hm_dns_name *question;
    uint16_t offsets[HM_DNS_LINKS_MAX - 1];
    unsigned count;
    const struct hm_dns_rrset *dnames[HM_DNS_LINKS_MAX]; /* DNAME of each step; NULL for a CNAME */
};

/* Continues the lookup with the target at offset `offset`. Returns false if the chain is a loop,
 * or longer than HM_DNS_LINKS_MAX. */
static bool follow_cname(struct chain *chain, struct hm_dns_query *at,
                         const struct hm_dns_reply *reply, size_t offset)
{
    move_to(at, reply->data + offset, offset);
    if (chain->count == HM_DNS_LINKS_MAX - 1 || hm_dns_name_equal(chain->question, &at->name)) {
        return false;
    }
    for (unsigned i = 0; i < chain->count; i++) {
        if (memcmp(reply->data + chain->offsets[i], at->name.wire, at->name.size) == 0) {
            return false;
        }
    }
    chain->offsets[chain->count++] = (uint16_t)offset;
    return true;
}

/* The result of looking up one name of a CNAME chain. */
struct step {
    enum hm_dns_rcode rcode;
    size_t alias_target_at; /* offset of the next name in the response; 0: the chain ends */
};

/* Appends the zones' records for one name, which may come from a wildcard (RFC 4592), a CNAME
 * record or a DNAME record. The answer ends at a name outside our zones; the resolver continues
 * there. */
static struct step search_zones(struct hm_dns_answerer *answerer, struct hm_dns_reply *reply,
                                const struct hm_dns_query *at, const struct hm_dns_map *map,
                                bool tcp, struct chain *chain)
{
    const struct hm_dns_node *node = hm_dns_map_at(map, hm_dns_name_bytes(&at->name));
    const struct hm_dns_node *above = node ? node : hm_dns_map_encloser(map, at);
    unsigned number; /* unused: counters use the question's zone */
    const struct hm_dns_soa *soa =
        above ? hm_dns_zone_plain_soa(above->zone, at->dnssec_ok, &number) : NULL;
    if (!soa) {
        if (above && hm_dns_zone_is_delegated(above->zone) &&
            !answer_ds(answerer, reply, at, map, tcp)) {
            (void)write_referral(answerer, reply, at, map, above->zone, tcp);
        }
        return (struct step){HM_DNS_NOERROR, 0};
    }
    const struct hm_dns_rrset *dname = node ? NULL : hm_dns_node_find_set(above, HM_DNS_DNAME);
    if (dname) {
        bool is_new = !HM_FIND(chain->dnames, chain->count, one, *one == dname);
        enum hm_dns_rcode rcode = append_dname(reply, at, above, dname, is_new);
        chain->dnames[chain->count] = dname;
        size_t size =
            (size_t)at->name.size - above->name_size + hm_dns_rrset_record(dname, 0).size - 12;
        bool is_last = rcode != HM_DNS_NOERROR || reply->truncated || at->type == HM_DNS_CNAME;
        return (struct step){rcode, is_last ? 0 : reply->size - size};
    }
    if (!node) {
        node = hm_dns_map_wildcard(map, above);
    }
    bool apex = node && node->name_size == hm_dns_zone_name(above->zone)->size;
    if (apex && at->type == HM_DNS_SOA) {
        append_soa(reply, at, soa, false);
        return (struct step){HM_DNS_NOERROR, 0};
    }
    const struct hm_dns_rrset *set = hm_dns_node_find_set(node, at->type);
    const struct hm_dns_rrset *cname = set ? NULL : hm_dns_node_find_set(node, HM_DNS_CNAME);
    if (!set && !cname) {
        append_soa(reply, at, soa, true);
        return (struct step){node ? HM_DNS_NOERROR : HM_DNS_NXDOMAIN, 0};
    }
    (void)append_set(reply, at, answerer, set ? set : cname, tcp);
    answerer->rotation += ROTATION_STEP;
    if (set || reply->truncated) {
        return (struct step){HM_DNS_NOERROR, 0};
    }
    return (struct step){HM_DNS_NOERROR, reply->size - (hm_dns_rrset_record(cname, 0).size - 12)};
}

/* The backends that a query is passed to. A NULL pointer to this struct means none. */
struct backends {
    const struct hm_dns_filters *filters;
    const struct hm_dns_exchange *exchange;
};

static bool is_pass(enum hm_dns_lookup_result result)
{
    return result == HM_DNS_LOOKUP_PASS || result == HM_DNS_LOOKUP_PASS_TYPE;
}

static enum hm_dns_rcode rcode_of_lookup(enum hm_dns_lookup_result result)
{
    switch (result) {
    case HM_DNS_LOOKUP_NXDOMAIN:
        return HM_DNS_NXDOMAIN;
    case HM_DNS_LOOKUP_FAILURE:
        return HM_DNS_SERVFAIL;
    default:
        return HM_DNS_NOERROR;
    }
}

/* Calls the backends in order, until one answers. Sets `number` to the counter index of the zone
 * that contains the name. Sets `step` unless all backends pass. */
static enum hm_dns_lookup_result call_backends(const struct hm_dns_map *map,
                                               const struct backends *backends,
                                               struct hm_dns_reply *reply,
                                               const struct hm_dns_query *at, unsigned *number,
                                               struct step *step)
{
    const struct hm_dns_node *node = hm_dns_map_at(map, hm_dns_name_bytes(&at->name));
    const struct hm_dns_node *above = node ? node : hm_dns_map_encloser(map, at);
    /* The records of a backend have no signatures. A signed zone excludes them even for clients
     * without the DO bit, so that all clients get the same data. */
    const struct hm_dns_soa *soa = above ? hm_dns_zone_plain_soa(above->zone, true, number) : NULL;
    enum hm_dns_lookup_result pass = HM_DNS_LOOKUP_PASS;
    if (above && !soa) {
        return pass;
    }
    HM_EACH(backends->filters->items, backends->filters->count, instance) {
        struct hm_dns_backend_response response;
        if (!instance->filter->lookup) {
            continue;
        }
        hm_dns_backend_response_begin(&response, reply, at, backends->exchange, soa != NULL);
        enum hm_dns_lookup_result result = hm_dns_backend_response_end(
            &response, at, instance->filter->lookup(instance->state, &response.lookup));
        if (is_pass(result)) {
            if (result != HM_DNS_LOOKUP_PASS) {
                pass = result;
            }
            continue;
        }
        if (response.fault) {
            hm_dns_filters_record_fault(instance, response.fault);
        }
        bool is_empty = reply->size == response.before.size && !response.is_full;
        if (result == HM_DNS_LOOKUP_ANSWER || result == HM_DNS_LOOKUP_NXDOMAIN) {
            if (soa && is_empty) {
                append_soa(reply, at, soa, true);
            }
            reply->authoritative = true;
        }
        bool follows_alias = result == HM_DNS_LOOKUP_ANSWER && !response.is_full &&
                             at->type != HM_DNS_CNAME && at->type != HM_DNS_ANY;
        step->rcode = rcode_of_lookup(result);
        step->alias_target_at = follows_alias ? response.alias_target_at : 0;
        return result;
    }
    return pass;
}

/* Corrects the zones' response code for a name that a backend has. `answers_before` is the number
 * of answer records before the zones were searched: after a CNAME from a zone, the code refers to
 * another name. */
static enum hm_dns_rcode report_existing_name(struct hm_dns_reply *reply, uint16_t answers_before,
                                              enum hm_dns_rcode rcode)
{
    if ((rcode == HM_DNS_NXDOMAIN || rcode == HM_DNS_REFUSED) &&
        reply->answer_count == answers_before) {
        reply->authoritative = true;
        return HM_DNS_NOERROR;
    }
    return rcode;
}

/* Follows a CNAME chain from its first `step` (RFC 1034, section 4.3.2, step 3a). Each target is
 * looked up in the backends and then in the zones, regardless of the source of the alias. The
 * response code refers to the last name (RFC 6604). */
static enum hm_dns_rcode follow_aliases(struct hm_dns_answerer *answerer,
                                        const struct backends *backends, struct hm_dns_reply *reply,
                                        const struct hm_dns_query *query,
                                        const struct hm_dns_map *map, bool tcp, struct chain *chain,
                                        struct step step)
{
    struct hm_dns_query at = *query;
    while (step.alias_target_at && follow_cname(chain, &at, reply, step.alias_target_at) &&
           !hm_dns_hides_name(answerer, hm_dns_name_bytes(&at.name))) {
        unsigned number; /* unused: counters use the question's zone */
        uint16_t answers_before = reply->answer_count;
        enum hm_dns_lookup_result result =
            backends ? call_backends(map, backends, reply, &at, &number, &step)
                     : HM_DNS_LOOKUP_PASS;
        if (is_pass(result)) {
            step = search_zones(answerer, reply, &at, map, tcp, chain);
        }
        if (result == HM_DNS_LOOKUP_PASS_TYPE) {
            step.rcode = report_existing_name(reply, answers_before, step.rcode);
        }
    }
    return step.rcode;
}

/* Answers for a name in a zone that has no records of the type, but may match a wildcard or be an
 * alias. */
static __attribute__((noinline)) enum hm_dns_rcode
answer_wildcard_or_alias(struct hm_dns_answerer *answerer, const struct backends *backends,
                         struct hm_dns_reply *reply, const struct hm_dns_query *query,
                         const struct hm_dns_map *map, bool tcp)
{
    struct chain chain = {.question = &query->name};
    struct step first = search_zones(answerer, reply, query, map, tcp, &chain);
    return follow_aliases(answerer, backends, reply, query, map, tcp, &chain, first);
}

/* ---- answers ---- */

/* Answers from a zone image. Delegations and DS queries use the parent zone's image. Returns
 * false and writes nothing if there is no image, or for a delegation without the DO bit. */
static bool answer_from_image(struct hm_dns_answerer *answerer, struct hm_dns_reply *reply,
                              const struct hm_dns_query *query, const struct hm_dns_map *map,
                              const struct hm_dns_zone *zone, bool tcp, enum hm_dns_rcode *rcode)
{
    const struct hm_dns_name *apex = hm_dns_zone_name(zone);
    const struct hm_dns_zone *own = zone;
    bool delegated = hm_dns_zone_is_delegated(zone);
    bool begins = query->type == HM_DNS_DS && query->name.size == apex->size;
    if ((begins || delegated) && apex->size > 1) {
        size_t label = apex->wire[0] + (size_t)1;
        const struct hm_dns_node *above =
            hm_dns_map_at(map, (struct hm_bytes){apex->wire + label, apex->size - label});
        if (above) {
            zone = above->zone;
        }
    }
    const struct hm_dns_image *image = hm_dns_zone_signed(zone);
    if (!image && !hm_dns_zone_soa(own) && !hm_dns_zone_soa(zone)) {
        image = hm_dns_zone_signed(own);
    }
    if (!image || (delegated && !query->dnssec_ok)) {
        return false;
    }
    const struct hm_dnssec_signer *signer = hm_dns_zone_online(zone);
    struct hm_dnssec_online_signer online = {signer, &answerer->allowance,
                                             signer ? hm_dns_time_ms() / 1000 : 0, tcp};
    *rcode = hm_dnssec_answer(reply, query, image, answerer->rotation, &answerer->hashes,
                              signer ? &online : NULL);
    answerer->rotation += ROTATION_STEP;
    return true;
}

/* Answers queries for data that is not in the map: signatures, keys of a zone, referrals, and DS
 * records. */
static enum hm_dns_rcode answer_apex_dnssec(struct hm_dns_answerer *answerer,
                                            struct hm_dns_reply *reply,
                                            const struct hm_dns_query *query,
                                            const struct hm_dns_map *map,
                                            const struct hm_dns_zone *zone, bool tcp)
{
    enum hm_dns_rcode rcode;
    if (answer_from_image(answerer, reply, query, map, zone, tcp, &rcode)) {
        return rcode;
    }
    if (answer_ds(answerer, reply, query, map, tcp)) {
        return HM_DNS_NOERROR;
    }
    if (!hm_dns_zone_soa(zone)) {
        return write_referral(answerer, reply, query, map, zone, tcp);
    }
    reply->authoritative = true;
    append_soa(reply, query, hm_dns_zone_soa(zone), true);
    return HM_DNS_NOERROR;
}

/* Inlined into both callers, which saves 30 instructions for each query. */
#define ALWAYS_INLINE static inline __attribute__((always_inline))

ALWAYS_INLINE bool is_in_dnssec_range(uint16_t type)
{
    return type >= HM_DNS_DS && type <= HM_DNS_CDNSKEY;
}

/* Looks up a query and writes the answer. Sets `number` to the zone's counter index if the name
 * is in a local zone. The `backends` are called only for the targets of aliases. */
ALWAYS_INLINE enum hm_dns_rcode look_up(struct hm_dns_answerer *answerer,
                                        const struct backends *backends, struct hm_dns_reply *reply,
                                        const struct hm_dns_query *query, bool tcp,
                                        unsigned *number)
{
    const struct hm_dns_map *map = hm_dns_map_of(answerer);
    const struct hm_dns_node *node = hm_dns_map_at(map, hm_dns_name_bytes(&query->name));
    const struct hm_dns_node *above = node ? node : hm_dns_map_encloser(map, query);
    if (!above) {
        return HM_DNS_REFUSED;
    }
    const struct hm_dns_zone *zone = above->zone;
    const struct hm_dns_soa *soa = hm_dns_zone_plain_soa(zone, query->dnssec_ok, number);
    if (!soa) {
        return answer_apex_dnssec(answerer, reply, query, map, zone, tcp);
    }
    reply->authoritative = true;
    bool apex = node && node->name_size == hm_dns_zone_name(zone)->size;
    if (apex && (query->type == HM_DNS_SOA || query->type == HM_DNS_ANY)) {
        append_soa(reply, query, soa, false);
        return HM_DNS_NOERROR;
    }
    const struct hm_dns_rrset *set = hm_dns_node_find_set(node, query->type);
    /* Apex keys come from the signed image, which includes static keys; DS comes from the
     * parent. */
    bool is_apex_dnssec = set && apex && is_in_dnssec_range(query->type) &&
                          (query->type == HM_DNS_DS || hm_dns_zone_signed(zone));
    if (set && !is_apex_dnssec) {
        (void)append_set(reply, query, answerer, set, tcp);
        answerer->rotation += ROTATION_STEP;
        return HM_DNS_NOERROR;
    }
    if (apex && is_in_dnssec_range(query->type)) {
        return answer_apex_dnssec(answerer, reply, query, map, zone, tcp);
    }
    if (__atomic_load_n(&above->has_indirection, __ATOMIC_ACQUIRE)) {
        return answer_wildcard_or_alias(answerer, backends, reply, query, map, tcp);
    }
    append_soa(reply, query, soa, true);
    return node ? HM_DNS_NOERROR : HM_DNS_NXDOMAIN;
}

/* Buffer for an answer before compression; larger answers never compress enough for UDP. */
#define UNCOMPRESSED_BYTES 4096u

/* Retries a truncated answer with full name compression, to spare the client a retry over TCP. */
static __attribute__((noinline, cold)) enum hm_dns_rcode
answer_shorter(struct hm_dns_answerer *answerer, const struct backends *backends,
               struct hm_dns_reply *reply, const struct hm_dns_query *requested,
               const struct hm_dns_query *query, struct hm_bytes packet, enum hm_dns_rcode rcode)
{
    uint8_t messages[2][UNCOMPRESSED_BYTES];
    struct hm_dns_reply uncompressed, compressed;
    unsigned number;
    hm_dns_reply_begin(&uncompressed, messages[0], UNCOMPRESSED_BYTES, packet, requested);
    hm_dns_reply_begin(&compressed, messages[1], UNCOMPRESSED_BYTES, packet, requested);
    compressed.limit = reply->limit;
    enum hm_dns_rcode found = look_up(answerer, backends, &uncompressed, query, false, &number);
    if (uncompressed.truncated || !hm_dns_reply_compress(&compressed, &uncompressed, requested)) {
        return rcode;
    }
    compressed.data = memcpy(reply->data, messages[1], compressed.size);
    *reply = compressed;
    return found;
}

static struct hm_dns_answer_result describe_answer(size_t size)
{
    return (struct hm_dns_answer_result){size ? HM_DNS_ANSWERED : HM_DNS_NO_RESPONSE, size};
}

struct hm_dns_answer_result hm_dns_answer(struct hm_dns_answerer *answerer, struct hm_bytes packet,
                                          bool tcp, uint8_t *out)
{
    struct hm_dns_counters *counters = &answerer->counters;
    struct hm_dns_query query;
    if (!hm_dns_query_read(packet, &query)) {
        hm_dns_count(&counters->dropped);
        return describe_answer(0);
    }
    struct hm_dns_reply reply;
    hm_dns_reply_begin(&reply, out, hm_dns_answer_limit(answerer, &query, tcp), packet, &query);
    enum hm_dns_rcode rcode = query.rcode;
    unsigned zone = HM_DNS_ZONE_NONE;
    if (rcode == HM_DNS_NOERROR) {
        if (answerer->hides_private_names && hm_dns_query_is_private(&query)) {
            return (struct hm_dns_answer_result){.outcome = HM_DNS_NEEDS_CLIENT};
        }
        rcode = look_up(answerer, NULL, &reply, &query, tcp, &zone);
    } else if (rcode == HM_DNS_NOTAUTH) {
        return hm_dns_answer_with_tsig(answerer, NULL, NULL, packet, tcp, out);
    } else if (answerer->updater && hm_dns_is_update(packet)) {
        return (struct hm_dns_answer_result){.outcome = HM_DNS_UPDATE};
    } else if ((answerer->transfer_handler && hm_dns_query_is_transfer(&query)) ||
               (answerer->notify_handler && hm_dns_is_notification(packet))) {
        return (struct hm_dns_answer_result){.outcome = HM_DNS_NEEDS_CLIENT};
    }
    if (reply.truncated) {
        if (!tcp) {
            rcode = answer_shorter(answerer, NULL, &reply, &query, &query, packet, rcode);
        }
        if (reply.truncated) {
            hm_dns_count(&counters->truncated);
        }
    }
    hm_dns_count_answer(counters, zone, query.type, rcode);
    return describe_answer(hm_dns_reply_end(&reply, packet, &query, rcode, answerer->udp_payload));
}

/* ---- with filters ---- */

static void show_query(struct hm_dns_exchange *exchange, const struct hm_dns_answerer *answerer,
                       const struct hm_dns_client *client, struct hm_bytes packet,
                       const struct hm_dns_query *query)
{
    size_t end = HM_DNS_HEADER_SIZE + (size_t)query->question_size;
    bool has_question = query->question_size > 0;
    exchange->client = client->addr;
    exchange->time_ms = client->time_ms;
    exchange->query = packet;
    exchange->name = (struct hm_bytes){query->name.wire, has_question ? query->name.size : 0};
    exchange->options = hm_dns_query_options(packet, query);
    exchange->type = query->type;
    exchange->rr_class = has_question ? hm_dns_get16(packet.data + end - 2) : 0;
    exchange->thread = answerer->thread;
    exchange->tcp = client->tcp;
    exchange->edns = query->edns;
    exchange->verified = client->tcp;
    exchange->rcode = (uint16_t)query->rcode;
    exchange->next = HM_DNS_CONTINUE;
    exchange->record = (struct hm_bytes){0};
    exchange->reply_options_size = 0;
    exchange->rewritten_name[0] = 0;
    struct hm_dns_transfer_handler *transfer_handler = answerer->transfer_handler;
    bool is_refresh_type =
        query->type == HM_DNS_SOA || query->type == HM_DNS_IXFR || query->type == HM_DNS_AXFR;
    exchange->secondary = is_refresh_type && has_question && transfer_handler &&
                          transfer_handler->is_secondary &&
                          transfer_handler->is_secondary(transfer_handler, client, query);
}

/* Appends the record that a filter has provided for its answer, if any. */
static void append_filter_record(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                                 const struct hm_dns_exchange *exchange)
{
    uint8_t head[12];
    if (exchange->record.size == 0 || query->question_size == 0) {
        return;
    }
    hm_dns_put16(head, HM_DNS_QUESTION_POINTER);
    hm_dns_put16(head + 2, exchange->type);
    hm_dns_put16(head + 4, exchange->rr_class);
    hm_dns_put32(head + 6, exchange->record_ttl);
    hm_dns_put16(head + 10, (uint16_t)exchange->record.size);
    reply->authoritative = true;
    if (hm_dns_reply_put(reply, head, sizeof head) &&
        hm_dns_reply_put(reply, exchange->record.data, exchange->record.size)) {
        reply->answer_count = 1;
    } else {
        hm_dns_reply_truncate(reply, query);
    }
}

/* Answers from the zones, under the replacement name of a filter if that name exists. */
ALWAYS_INLINE enum hm_dns_rcode
look_up_filtered(struct hm_dns_answerer *answerer, const struct backends *backends,
                 struct hm_dns_reply *reply, const struct hm_dns_query *query,
                 const struct hm_dns_exchange *exchange, unsigned *number)
{
    struct hm_dns_query other;
    bool is_other = exchange->rewritten_name[0] != 0;
    if (is_other) {
        other = *query;
        move_to(&other, exchange->rewritten_name, query->name_at);
        is_other = hm_dns_map_at(hm_dns_map_of(answerer), hm_dns_name_bytes(&other.name));
    }
    const struct hm_dns_query *at = is_other ? &other : query;
    enum hm_dns_rcode rcode = look_up(answerer, backends, reply, at, exchange->tcp, number);
    return reply->truncated && !exchange->tcp
               ? answer_shorter(answerer, backends, reply, query, at, exchange->query, rcode)
               : rcode;
}

/* Answers from the backends, and from the zones if all backends pass. */
static __attribute__((noinline)) enum hm_dns_rcode
look_up_with_backends(struct hm_dns_answerer *answerer, const struct hm_dns_filters *filters,
                      struct hm_dns_reply *reply, const struct hm_dns_query *query,
                      const struct hm_dns_exchange *exchange, unsigned *number)
{
    const struct hm_dns_map *map = hm_dns_map_of(answerer);
    const struct backends backends = {filters, exchange};
    struct step step = {0};
    enum hm_dns_lookup_result result = call_backends(map, &backends, reply, query, number, &step);
    if (is_pass(result)) {
        enum hm_dns_rcode rcode =
            look_up_filtered(answerer, &backends, reply, query, exchange, number);
        return result == HM_DNS_LOOKUP_PASS_TYPE ? report_existing_name(reply, 0, rcode) : rcode;
    }
    struct chain chain = {.question = &query->name};
    return follow_aliases(answerer, &backends, reply, query, map, exchange->tcp, &chain, step);
}

struct hm_dns_answer_result hm_dns_answer_filtered(struct hm_dns_answerer *answerer,
                                                   const struct hm_dns_filters *filters,
                                                   const struct hm_dns_client *client,
                                                   struct hm_bytes packet, uint8_t *out)
{
    struct hm_dns_counters *counters = &answerer->counters;
    struct hm_dns_query query;
    if (!hm_dns_query_read(packet, &query)) {
        hm_dns_count(&counters->dropped);
        return describe_answer(0);
    }
    bool is_transfer = answerer->transfer_handler && hm_dns_query_is_transfer(&query);
    bool is_notification = answerer->notify_handler && hm_dns_is_notification(packet);
    if (query.rcode == HM_DNS_NOTAUTH ||
        ((is_transfer || is_notification) && !client->is_verified)) {
        return hm_dns_answer_with_tsig(answerer, filters, client, packet, client->tcp, out);
    }
    if (query.rcode == HM_DNS_NOTIMP && answerer->updater && hm_dns_is_update(packet)) {
        return (struct hm_dns_answer_result){.outcome = HM_DNS_UPDATE};
    }
    if (is_notification) {
        return describe_answer(hm_dns_answer_notification(answerer, client, packet, out));
    }
    if (is_transfer) {
        query.rcode = hm_dns_query_transfer(packet, &query);
    }
    struct hm_dns_exchange exchange;
    show_query(&exchange, answerer, client, packet, &query);
    enum hm_dns_filter_action next = hm_dns_filters_query(filters, &exchange);
    if (answerer->hides_private_names && !is_transfer && hm_dns_query_is_private(&query)) {
        next = hm_dns_refuse_private_name(answerer, filters, &query, &exchange, next);
    }
    if (next == HM_DNS_CONTINUE && is_transfer && query.rcode == HM_DNS_NOERROR) {
        enum hm_dns_rcode rcode = HM_DNS_NOERROR;
        size_t size = answerer->transfer_handler->answer(answerer->transfer_handler, answerer,
                                                         client, packet, &query, out, &rcode);
        exchange.rcode = (uint16_t)rcode;
        exchange.records = size ? hm_dns_get16(out + 6) : 0;
        exchange.size = (uint32_t)size;
        /* UDP responses to transfer requests are filtered too, because the source address may be
         * spoofed. A rate-limited client must use TCP. */
        if (size && !client->tcp && hm_dns_filters_answer(filters, &exchange) != HM_DNS_CONTINUE) {
            hm_dns_count(&counters->withheld);
            hm_dns_filters_sent(filters, &exchange, HM_DNS_DROP, 0, (struct hm_bytes){0});
            return describe_answer(0);
        }
        if (size) {
            hm_dns_filters_sent(filters, &exchange, HM_DNS_CONTINUE, exchange.records,
                                (struct hm_bytes){out, size});
            return describe_answer(size);
        }
    }
    struct hm_bytes options = {exchange.reply_options,
                               query.edns ? exchange.reply_options_size : 0};
    struct hm_dns_reply reply;
    hm_dns_reply_begin(&reply, out, hm_dns_answer_limit(answerer, &query, client->tcp), packet,
                       &query);
    reply.limit -= options.size;
    unsigned zone = HM_DNS_ZONE_NONE;
    if (next == HM_DNS_REPLY) {
        append_filter_record(&reply, &query, &exchange);
    } else if (next == HM_DNS_CONTINUE && exchange.rcode == HM_DNS_NOERROR) {
        exchange.rcode =
            (uint16_t)look_up_filtered(answerer, NULL, &reply, &query, &exchange, &zone);
    } else if (next == HM_DNS_USE_BACKENDS) {
        exchange.rcode =
            (uint16_t)look_up_with_backends(answerer, filters, &reply, &query, &exchange, &zone);
    }
    exchange.next = next == HM_DNS_DROP ? HM_DNS_DROP : HM_DNS_CONTINUE;
    exchange.records = reply.answer_count;
    size_t opt_size = query.edns ? HM_DNS_OPT_SIZE : 0;
    exchange.size = (uint32_t)(reply.size + opt_size + options.size);
    next = hm_dns_filters_answer(filters, &exchange);
    if (next == HM_DNS_DROP) {
        hm_dns_count(&counters->withheld);
        hm_dns_filters_sent(filters, &exchange, HM_DNS_DROP, 0, (struct hm_bytes){0});
        return describe_answer(0);
    }
    /* Keep the response no larger than the query, whose source address may be spoofed. */
    if (next == HM_DNS_TRUNCATE) {
        hm_dns_reply_truncate(&reply, &query);
        if (packet.size < reply.size + HM_DNS_OPT_SIZE + options.size) {
            options.size = 0;
        }
    }
    enum hm_dns_rcode rcode = (enum hm_dns_rcode)exchange.rcode;
    hm_dns_count_answer(counters, zone, query.type, rcode);
    if (reply.truncated) {
        hm_dns_count(&counters->truncated);
    }
    size_t size = hm_dns_reply_end(&reply, packet, &query, rcode, answerer->udp_payload);
    if (options.size) {
        size = hm_dns_reply_options(out, size, options);
    }
    hm_dns_filters_sent(filters, &exchange, reply.truncated ? HM_DNS_TRUNCATE : HM_DNS_CONTINUE,
                        reply.answer_count, (struct hm_bytes){out, size});
    return describe_answer(size);
}

size_t hm_dns_answer_peer(struct hm_dns_answerer *answerer, const struct hm_dns_client *client,
                          struct hm_bytes packet, uint8_t *out)
{
    static const struct hm_dns_filters none;
    return hm_dns_answer_filtered(answerer, &none, client, packet, out).size;
}
