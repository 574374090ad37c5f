#include "modules/dns/transfer/transfer_messages.h"

#include "dns_processor/dnssec/signed_zone.h"

#include <string.h>

/* Bytes by which an IXFR may exceed an AXFR: enough for the extra SOA records of one change. */
#define IXFR_MARGIN_BYTES 512u

/* The stages of a transfer, in order (RFC 1995, section 4). First the current SOA record. Then for
 * each step the previous SOA record, the removed records, the new SOA record and the added records.
 * Finally the current SOA record again. A transfer of the whole zone has only the added records. */
enum stage {
    STAGE_BEGIN,
    STAGE_BEFORE,
    STAGE_DELETIONS,
    STAGE_AFTER,
    STAGE_ADDITIONS,
    STAGE_END,
    STAGE_DONE
};

struct record {
    struct hm_bytes owner;
    uint16_t type;
    uint32_t ttl;
    struct hm_bytes rdata;
};

struct hm_dns_transfer {
    struct hm_dns_image *const *images;
    size_t count; /* number of `images`; at least 1 */
    bool is_full; /* send the whole zone; there is one image */
    size_t step;  /* current diff: from images[step - 1] to images[step] */
    enum stage stage;
    bool entered;         /* the current stage has started */
    struct record record; /* the next record; invalid in STAGE_DONE */

    /* In STAGE_DELETIONS and STAGE_ADDITIONS: the records of `name` that `other` does not have. */
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *name;
    const struct hm_dns_image_name *other;
    uint32_t set_at;
    uint32_t record_at;
    uint32_t other_at; /* position in the same set of `other` */

    struct hm_dns_tsig tsig; /* the key name is empty if messages are unsigned */
    struct hm_dns_query query;
    uint8_t head[HM_DNS_HEADER_SIZE + HM_DNS_NAME_MAX + 4]; /* header and question of the query */
};

/* ---- the sequence of records ---- */

static bool next_soa(struct hm_dns_transfer *transfer, size_t of)
{
    const struct hm_dns_image *image = transfer->images[of];
    struct record *record = &transfer->record;
    record->owner = hm_dns_name_bytes(hm_dns_image_apex(image));
    record->type = HM_DNS_SOA;
    record->rdata = hm_dns_image_soa(image, &record->ttl);
    return true;
}

/* Finds the same set in another version. A set with another TTL differs in all records. */
static const struct hm_dns_image_set *find_same(const struct hm_dns_image_name *name,
                                                const struct hm_dns_image_set *set)
{
    const struct hm_dns_image_set *same = hm_dns_image_find_set(name, set->type);
    return same && same->ttl == set->ttl ? same : NULL;
}

/* Returns true if the other version has the record, too. Both sets are sorted, so `other_at`
 * only increases. */
static bool other_has(struct hm_dns_transfer *transfer, const struct hm_dns_image_set *other,
                      struct hm_bytes rdata)
{
    int order = -1;
    while (other && transfer->other_at < other->count &&
           (order = hm_bytes_compare(other->rdata[transfer->other_at], rdata)) < 0) {
        transfer->other_at++;
    }
    return order == 0;
}

static bool next_from_name(struct hm_dns_transfer *transfer)
{
    const struct hm_dns_image_name *name = transfer->name;
    for (; name && transfer->set_at < name->set_count; transfer->set_at++) {
        const struct hm_dns_image_set *set = &name->sets[transfer->set_at];
        const struct hm_dns_image_set *other = find_same(transfer->other, set);
        while (transfer->record_at < set->count) {
            uint32_t ttl = hm_dnssec_ttl(set, transfer->record_at);
            struct hm_bytes rdata = set->rdata[transfer->record_at++];
            if (!other_has(transfer, other, rdata)) {
                transfer->record = (struct record){name->name, set->type, ttl, rdata};
                return true;
            }
        }
        transfer->record_at = 0;
        transfer->other_at = 0;
    }
    return false;
}

static void begin_walk(struct hm_dns_transfer *transfer)
{
    size_t step = transfer->step;
    hm_dns_image_walk_begin(&transfer->walk, step ? transfer->images[step - 1] : NULL,
                            transfer->images[step]);
    transfer->name = NULL;
}

static bool next_difference(struct hm_dns_transfer *transfer)
{
    const struct hm_dns_image_name *before;
    const struct hm_dns_image_name *after;
    while (!next_from_name(transfer)) {
        if (!hm_dns_image_walk_next(&transfer->walk, &before, &after)) {
            return false;
        }
        bool is_deletion = transfer->stage == STAGE_DELETIONS;
        transfer->name = is_deletion ? before : after;
        transfer->other = is_deletion ? after : before;
        transfer->set_at = 0;
        transfer->record_at = 0;
        transfer->other_at = 0;
    }
    return true;
}

/* Finds the next record of the current stage. Returns false if there are no more. */
static bool next_from_stage(struct hm_dns_transfer *transfer)
{
    bool entered = transfer->entered;
    transfer->entered = true;
    switch (transfer->stage) {
    case STAGE_BEFORE:
        return !entered && next_soa(transfer, transfer->step - 1);
    case STAGE_AFTER:
        return !entered && next_soa(transfer, transfer->step);
    case STAGE_BEGIN:
    case STAGE_END:
        return !entered && next_soa(transfer, transfer->count - 1);
    case STAGE_DELETIONS:
    case STAGE_ADDITIONS:
        if (!entered) {
            begin_walk(transfer);
        }
        return next_difference(transfer);
    case STAGE_DONE:
        break;
    }
    return true;
}

static enum stage stage_after(struct hm_dns_transfer *transfer)
{
    if (transfer->stage == STAGE_BEGIN && transfer->is_full) {
        return STAGE_ADDITIONS;
    }
    if (transfer->stage == STAGE_BEGIN && transfer->count == 1) {
        return STAGE_DONE;
    }
    if (transfer->stage == STAGE_BEGIN ||
        (transfer->stage == STAGE_ADDITIONS && transfer->step + 1 < transfer->count)) {
        transfer->step++;
        return STAGE_BEFORE;
    }
    return transfer->stage + 1;
}

static void next_record(struct hm_dns_transfer *transfer)
{
    while (!next_from_stage(transfer)) {
        transfer->stage = stage_after(transfer);
        transfer->entered = false;
    }
}

static size_t next_counted_record(struct hm_dns_transfer *transfer)
{
    next_record(transfer);
    return transfer->record.owner.size + HM_DNS_RR_FIXED + transfer->record.rdata.size;
}

/* Advances both encodings in step, so that the cost is bounded by the shorter encoding. */
bool hm_dns_transfer_is_longer(struct hm_dns_image *const *images, size_t count)
{
    HM_AUTO_FREE struct hm_dns_transfer *both = hm_alloc(2, sizeof *both);
    struct hm_dns_transfer *changes = &both[0];
    struct hm_dns_transfer *full = &both[1];
    changes->images = images;
    changes->count = count;
    full->images = changes->images + count - 1;
    full->count = 1;
    full->is_full = true;
    size_t changes_size = next_counted_record(changes);
    size_t full_size = IXFR_MARGIN_BYTES + next_counted_record(full);
    while (changes->stage != STAGE_DONE && full->stage != STAGE_DONE) {
        if (changes_size <= full_size) {
            changes_size += next_counted_record(changes);
        } else {
            full_size += next_counted_record(full);
        }
    }
    return changes->stage != STAGE_DONE;
}

/* ---- messages ---- */

/* The previous name in the message, with the message offset of each suffix, indexed by suffix
 * size (0 if unknown). Names are in canonical order, so no earlier name shares a longer suffix
 * with the next name. */
struct last_name {
    struct hm_bytes name;
    uint16_t offsets[HM_DNS_NAME_MAX + 1];
};

static void note_offset(struct last_name *last, size_t tail, size_t offset)
{
    last->offsets[tail] = offset <= HM_DNS_POINTER_MAX ? (uint16_t)offset : 0;
}

static void begin_names(struct last_name *last, const struct hm_dns_query *query)
{
    *last = (struct last_name){.name = hm_dns_name_bytes(&query->name)};
    for (size_t i = 0; i < query->label_count; i++) {
        note_offset(last, (size_t)query->name.size - query->label_at[i],
                    (size_t)query->name_at + query->label_at[i]);
    }
}

/* Finds the longest suffix that `name` shares with the last name; without any, the root label. */
static size_t find_shared(const struct last_name *last, struct hm_bytes name)
{
    size_t at = 0;
    for (; name.data[at] != 0; at += (size_t)name.data[at] + 1) {
        size_t tail = name.size - at;
        if (tail <= last->name.size && last->offsets[tail] &&
            memcmp(last->name.data + last->name.size - tail, name.data + at, tail) == 0) {
            break;
        }
    }
    return at;
}

static bool put_name(struct hm_dns_reply *reply, struct last_name *last, struct hm_bytes name)
{
    size_t own = find_shared(last, name);
    size_t shared = name.size - own;
    size_t offset = reply->size;
    uint8_t pointer[2];
    hm_dns_put16(pointer, (uint16_t)(HM_DNS_POINTER | last->offsets[shared]));
    if (!hm_dns_reply_put(reply, name.data, own) ||
        !(shared > 1 ? hm_dns_reply_put(reply, pointer, sizeof pointer)
                     : hm_dns_reply_put(reply, "", 1))) {
        return false;
    }
    last->name = name;
    memset(&last->offsets[shared + 1], 0, (HM_DNS_NAME_MAX - shared) * sizeof *last->offsets);
    for (size_t at = 0; at < own; at += (size_t)name.data[at] + 1) {
        note_offset(last, name.size - at, offset + at);
    }
    return true;
}

/* Offset of a name in the data that may be compressed, which is allowed for types of RFC 1035 only
 * (RFC 3597, section 4). SOA records are not compressed, because they are rare. */
static size_t name_in_data(const struct record *record)
{
    switch (record->type) {
    case HM_DNS_NS:
    case HM_DNS_CNAME:
    case HM_DNS_PTR:
        return 0;
    case HM_DNS_MX:
        return 2;
    default:
        return record->rdata.size;
    }
}

static bool put_record(struct hm_dns_reply *reply, struct last_name *owner,
                       struct last_name *target, const struct record *record)
{
    uint8_t fixed[HM_DNS_RR_FIXED];
    size_t start = reply->size;
    size_t name_at = name_in_data(record);
    struct hm_bytes name = {record->rdata.data + name_at, record->rdata.size - name_at};
    /* The RDATA length is filled in later. */
    (void)hm_dns_put_head(fixed, record->type, record->ttl, 0);
    bool fits =
        put_name(reply, owner, record->owner) && hm_dns_reply_put(reply, fixed, sizeof fixed);
    size_t data_at = reply->size;
    if (!fits || !hm_dns_reply_put(reply, record->rdata.data, name_at) ||
        (name.size && !put_name(reply, target, name))) {
        reply->size = start;
        return false;
    }
    hm_dns_put16(reply->data + data_at - 2, (uint16_t)(reply->size - data_at));
    reply->answer_count++;
    return true;
}

size_t hm_dns_transfer_next(struct hm_dns_transfer *transfer, uint8_t *out, size_t limit,
                            uint64_t now)
{
    const struct hm_dns_query *query = &transfer->query;
    struct hm_bytes head = {transfer->head, HM_DNS_HEADER_SIZE + (size_t)query->question_size};
    struct hm_dns_reply reply;
    struct last_name owner;
    struct last_name target;
    begin_names(&owner, query);
    begin_names(&target, query);
    size_t signature = transfer->tsig.key.name.size ? hm_dns_tsig_bytes(&transfer->tsig) : 0;
    hm_dns_reply_begin(&reply, out, limit, head, query);
    if (reply.limit - reply.size < signature) {
        return 0;
    }
    reply.limit -= signature;
    reply.authoritative = true;
    while (transfer->stage != STAGE_DONE && reply.size < HM_DNS_TRANSFER_FULL &&
           put_record(&reply, &owner, &target, &transfer->record)) {
        next_record(transfer);
    }
    if (reply.answer_count == 0) {
        return 0;
    }
    size_t size = hm_dns_reply_end(&reply, head, query, HM_DNS_NOERROR, HM_DNS_UDP_DEFAULT);
    return signature ? hm_dns_tsig_sign(&transfer->tsig, out, size, now) : size;
}

/* ---- lifecycle ---- */

struct hm_dns_transfer *hm_dns_transfer_new(struct hm_bytes packet,
                                            const struct hm_dns_query *query,
                                            struct hm_dns_image *const *images, size_t count,
                                            bool is_full, const struct hm_dns_tsig *tsig)
{
    HM_ASSERT(count > 0 && query->question_size > 0);
    struct hm_dns_transfer *transfer = hm_alloc(1, sizeof *transfer);
    size_t first = is_full ? count - 1 : 0;
    transfer->count = count - first;
    struct hm_dns_image **held = hm_alloc(transfer->count, sizeof *held);
    for (size_t i = 0; i < transfer->count; i++) {
        held[i] = hm_dns_image_hold(images[first + i]);
    }
    transfer->images = held;
    transfer->is_full = is_full;
    transfer->query = *query;
    memcpy(transfer->head, packet.data, HM_DNS_HEADER_SIZE + (size_t)query->question_size);
    transfer->tsig = tsig ? *tsig : (struct hm_dns_tsig){0};
    next_record(transfer);
    return transfer;
}

bool hm_dns_transfer_is_done(const struct hm_dns_transfer *transfer)
{
    return transfer->stage == STAGE_DONE;
}

void hm_dns_transfer_free(struct hm_dns_transfer *transfer)
{
    if (!transfer) {
        return;
    }
    for (size_t i = 0; i < transfer->count; i++) {
        hm_dns_image_release(transfer->images[i]);
    }
    hm_dns_tsig_end(&transfer->tsig);
    hm_free((void *)(uintptr_t)transfer->images);
    hm_free(transfer);
}
