/* A record in scope dns.zone_updates holds one server's signatures for one second, sorted, 8 bytes
 * each. Its key starts with the second in hexadecimal, so records sort by time. */
#include "modules/dns/update/update_signatures.h"

#include "dns_processor/role/zone_records.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SCOPE        HM_DNS_SCOPE_UPDATES
#define SECOND_BYTES 13u /* size of a timestamp as text: 12 hexadecimal digits and a NUL */
#define ENTRY_BYTES  8u
#define ENTRIES_MAX  2048u /* maximum number of signatures in one record */
/* Maximum number of records of all servers together; the oldest are evicted. */
#define RECORDS_MAX 4096u
/* A server accepts a signature for HM_DNS_TSIG_FUDGE_MAX after signing, by its local clock. */
#define RETENTION_S (2u * HM_DNS_TSIG_FUDGE_MAX)

static struct hm_dns_signature signature_of(const struct hm_dns_tsig *tsig,
                                            enum hm_dns_rcode answer)
{
    struct hm_reader in = hm_reader_of((struct hm_bytes){tsig->mac, ENTRY_BYTES});
    return (struct hm_dns_signature){tsig->peer_time, (hm_get_u64(&in) & ~UINT64_C(255)) | answer};
}

static uint64_t entry_at(struct hm_bytes entries, size_t at)
{
    uint64_t entry;
    memcpy(&entry, entries.data + at * ENTRY_BYTES, sizeof entry);
    return le64toh(entry);
}

/* Iterates over the records of a second; `text` has its digits. */
static struct hm_dns_walk walk_second(const struct hm_records *records, uint64_t second,
                                      char text[SECOND_BYTES])
{
    (void)snprintf(text, SECOND_BYTES, "%012llx", (unsigned long long)(second & 0xffffffffffff));
    return hm_dns_walk(records, SCOPE, text);
}

bool hm_dns_signature_find(const struct hm_records *records, const struct hm_dns_tsig *tsig,
                           enum hm_dns_rcode *answer)
{
    const struct hm_module_record *record;
    uint64_t mac = signature_of(tsig, 0).mac;
    bool found = false;
    char second[SECOND_BYTES];
    struct hm_dns_walk walk = walk_second(records, tsig->peer_time, second);
    while (!found && (record = hm_dns_walk_next(&walk, NULL))) {
        size_t count = record->value.size / ENTRY_BYTES;
        size_t at = HM_SEARCH(count, i, entry_at(record->value, i) < mac);
        uint64_t entry = at < count ? entry_at(record->value, at) : 0;
        found = at < count && (entry & ~UINT64_C(255)) == mac;
        if (found) {
            *answer = (enum hm_dns_rcode)(entry & 255);
        }
    }
    return found;
}

static size_t find_second_index(const struct hm_dns_signatures *signatures, uint64_t time)
{
    size_t at = 0;
    while (at < signatures->second_count && signatures->seconds[at] != time) {
        at++;
    }
    return at;
}

bool hm_dns_signatures_have_room(const struct hm_dns_signatures *signatures,
                                 const struct hm_dns_tsig *tsig)
{
    uint64_t mac = signature_of(tsig, 0).mac;
    return !HM_FIND(signatures->items, signatures->count, one,
                    (one->mac & ~UINT64_C(255)) == mac) &&
           signatures->count < HM_DNS_SIGNED_UPDATES_MAX &&
           find_second_index(signatures, tsig->peer_time) < HM_DNS_SIGNED_SECONDS_MAX;
}

void hm_dns_signatures_add(struct hm_dns_signatures *signatures, const struct hm_dns_tsig *tsig,
                           enum hm_dns_rcode answer)
{
    size_t second = find_second_index(signatures, tsig->peer_time);
    signatures->seconds[second] = tsig->peer_time;
    signatures->second_count = hm_max(signatures->second_count, second + 1);
    signatures->items[signatures->count++] = signature_of(tsig, answer);
}

/* ---- the write ---- */

static int compare_signatures(const void *a, const void *b)
{
    uint64_t first = ((const struct hm_dns_signature *)a)->mac;
    uint64_t second = ((const struct hm_dns_signature *)b)->mac;
    return first < second ? -1 : first > second;
}

/* Adds the signatures of one second to this server's record for that second, or starts a new
 * record if it is full. */
static void write_second(const struct hm_dns_signatures *signatures, uint64_t second,
                         const struct hm_module_ctx *ctx, struct hm_arena *arena,
                         struct hm_module_write *write)
{
    const struct hm_module_record *record;
    const struct hm_module_record *old = NULL;
    unsigned number = 0;
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, value);
    char digits[SECOND_BYTES];
    struct hm_dns_walk walk = walk_second(hm_module_records(ctx), second, digits);
    hm_buf_printf(&text, "%s %s ", digits, hm_module_name(ctx)->text);
    while ((record = hm_dns_walk_next(&walk, NULL))) {
        bool is_own =
            record->key.size > text.size && memcmp(record->key.data, text.data, text.size) == 0;
        if (!is_own) {
            continue;
        }
        number++;
        if (record->value.size < ENTRIES_MAX * ENTRY_BYTES) {
            old = record;
        }
    }
    hm_buf_printf(&text, "%u", number);
    struct hm_bytes entries = old ? old->value : (struct hm_bytes){0};
    entries.size -= entries.size % ENTRY_BYTES; /* the record is untrusted */
    size_t at = 0;
    HM_EACH(signatures->items, signatures->count, item) {
        for (; at < entries.size && entry_at(entries, at / ENTRY_BYTES) < item->mac &&
               item->time == second;
             at += ENTRY_BYTES) {
            hm_buf_append(&value, entries.data + at, ENTRY_BYTES);
        }
        if (item->time == second) {
            hm_put_u64(&value, item->mac);
        }
    }
    hm_buf_append(&value, entries.data + at, entries.size - at);
    struct hm_bytes key = hm_arena_copy(arena, old ? old->key : hm_buf_view(&text));
    hm_dns_write_if(write, SCOPE, key, old ? old->index : 0);
    hm_dns_write_change(write, SCOPE, key, true, hm_arena_copy(arena, hm_buf_view(&value)));
}

/* Removes old records, up to as many as one write can add, which bounds their number. Records
 * with future timestamps are forged, and do not cause evictions. */
static void remove_old(const struct hm_records *records, uint64_t now,
                       struct hm_module_write *write)
{
    struct hm_name scope = hm_name_of(SCOPE);
    size_t first = hm_module_records_after(records, &scope, hm_bytes_of_text(""));
    char latest[SECOND_BYTES];
    (void)walk_second(records, now + RETENTION_S + 1, latest);
    size_t end = hm_module_records_after(records, &scope, hm_bytes_of_text(latest));
    for (size_t i = first; i < end && i < first + HM_DNS_SIGNED_SECONDS_MAX; i++) {
        struct hm_bytes key = hm_module_record_at(records, &scope, i)->key;
        bool is_old = strtoull((const char *)key.data, NULL, 16) + RETENTION_S < now;
        if (is_old || end - i > RECORDS_MAX) {
            hm_dns_write_change(write, SCOPE, key, false, (struct hm_bytes){0});
        }
    }
}

void hm_dns_signatures_write(struct hm_dns_signatures *signatures, const struct hm_module_ctx *ctx,
                             uint64_t now, struct hm_arena *arena, struct hm_module_write *write)
{
    HM_SORT(signatures->items, signatures->count, compare_signatures);
    for (size_t i = 0; i < signatures->second_count; i++) {
        write_second(signatures, signatures->seconds[i], ctx, arena, write);
    }
    remove_old(hm_module_records(ctx), now, write);
}
