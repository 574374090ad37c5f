#include "core/node/log_management/log_records.h"

static bool read_record(const struct hm_record *record, struct hm_arena *arena,
                        struct hm_listed_log *out)
{
    struct hm_message message;
    if (!hm_name_set(&out->name, (const char *)record->key.data, record->key.size) ||
        hm_message_decode_only(record->value, HM_MSG_log_record, arena, &message) != HM_OK) {
        return false;
    }
    out->record = message.log_record;
    return true;
}

size_t hm_log_records_count(const struct hm_records *records)
{
    struct hm_range range = hm_records_range(records, HM_SCOPE_LOGS);
    return range.end - range.first;
}

bool hm_log_records_next(const struct hm_records *records, size_t *at, struct hm_arena *arena,
                         struct hm_listed_log *out)
{
    struct hm_range range = hm_records_range(records, HM_SCOPE_LOGS);
    bool found = false;
    for (*at = *at ? *at : range.first; *at < range.end && !found; ++*at) {
        found = read_record(records->items[*at], arena, out);
    }
    return found;
}

bool hm_log_records_find(const struct hm_records *records, const struct hm_name *name,
                         struct hm_arena *arena, struct hm_listed_log *out)
{
    const struct hm_record *record = hm_records_of(records, HM_SCOPE_LOGS, hm_name_bytes(name));
    return record && read_record(record, arena, out);
}

bool hm_log_records_of_id(const struct hm_records *records, uint32_t id, struct hm_arena *arena,
                          struct hm_listed_log *out)
{
    size_t at = 0;
    while (hm_log_records_next(records, &at, arena, out)) {
        if (out->record.id == id) {
            return true;
        }
    }
    return false;
}

uint32_t hm_log_records_next_id(const struct hm_records *records)
{
    const struct hm_record *record =
        hm_records_of(records, HM_SCOPE_LOG_IDS, hm_bytes_of_text("next"));
    struct hm_reader in = hm_reader_of(record ? record->value : (struct hm_bytes){0});
    uint32_t next = hm_get_u32(&in);
    return in.bad || next == 0 ? 1 : next;
}
