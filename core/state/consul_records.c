#include "core/state/consul_records.h"

#define PIECE_BYTES (512u << 10) /* keys and values per write; a write's limit is 1 MiB */

uint64_t hm_keys_version(const struct hm_records *records)
{
    static const char *const scopes[] = {HM_SCOPE_KEYS, HM_SCOPE_KEY_SESSIONS, HM_SCOPE_KEY_DELAYS};
    uint64_t version = 0;
    for (size_t i = 0; i < HM_COUNT(scopes); i++) {
        struct hm_name scope = hm_name_of(scopes[i]);
        version += hm_records_version(records, &scope);
    }
    return version;
}

void hm_keys_begin(struct hm_request_write *write, struct hm_arena *arena)
{
    *write = (struct hm_request_write){
        .conditions = hm_arena_alloc(arena, HM_KEYS_CHANGES_MAX, sizeof *write->conditions),
        .changes = hm_arena_alloc(arena, HM_KEYS_CHANGES_MAX, sizeof *write->changes)};
}

void hm_keys_require(const struct hm_records *records, const char *scope, struct hm_bytes key,
                     struct hm_request_write *write)
{
    struct hm_name name = hm_name_of(scope);
    const struct hm_record *record = hm_records_find(records, &name, key);
    write->conditions[write->conditions_count++] =
        (struct hm_condition){.scope = name, .key = key, .index = record ? record->index : 0};
}

void hm_keys_change(const struct hm_records *records, const char *scope, struct hm_bytes key,
                    const struct hm_message *value, struct hm_arena *arena,
                    struct hm_request_write *write)
{
    struct hm_change change = {.scope = hm_name_of(scope), .key = key, .present = value != NULL};
    if (value) {
        HM_LOCAL(hm_buf, body);
        hm_message_encode(&body, value);
        change.value = hm_arena_keep(arena, hm_buf_view(&body));
    }
    hm_keys_require(records, scope, key, write);
    write->changes[write->changes_count++] = change;
}

void hm_keys_end_session(const struct hm_records *records, const struct hm_record *session,
                         uint64_t time_ms, struct hm_arena *arena, struct hm_request_write *write)
{
    struct hm_range keys = hm_records_range(records, HM_SCOPE_KEYS);
    struct hm_message ended = HM_MSG(key_session);
    struct hm_message key;
    struct hm_id id = {{0}};
    size_t bytes = 0;
    (void)!hm_id_parse((const char *)session->key.data, session->key.size, &id);
    (void)!hm_message_decode_only(session->value, HM_MSG_key_session, arena, &ended);
    /* A forged session without an ID would otherwise match every unlocked key. */
    for (size_t i = keys.first; i < keys.end && !hm_id_is_none(&id); i++) {
        const struct hm_record *record = records->items[i];
        if (hm_message_decode_only(record->value, HM_MSG_key_value, arena, &key) != HM_OK ||
            !hm_id_equal(&key.key_value.session, &id)) {
            continue;
        }
        /* A value this large is forged and might not fit into a write, so its key is deleted.
         * Each key name occurs up to four times in a write. */
        bool deletes = ended.key_session.deletes || record->value.size > PIECE_BYTES / 2;
        bytes += 4 * record->key.size + (deletes ? 0 : record->value.size);
        if (write->changes_count + 3 > HM_KEYS_CHANGES_MAX || bytes > PIECE_BYTES) {
            return;
        }
        key.key_value.session = (struct hm_id){{0}};
        key.key_value.created = key.key_value.created ? key.key_value.created : record->index;
        hm_keys_change(records, HM_SCOPE_KEYS, record->key, deletes ? NULL : &key, arena, write);
        if (ended.key_session.delay_ms) {
            hm_keys_change(records, HM_SCOPE_KEY_DELAYS, record->key,
                           &HM_MSG(key_delay, .until_ms = time_ms + ended.key_session.delay_ms),
                           arena, write);
        }
    }
    hm_keys_change(records, HM_SCOPE_KEY_SESSIONS, session->key, NULL, arena, write);
}
