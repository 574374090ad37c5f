#include "modules/extensions/consul/records.h"

/* Maximum size of the keys and values in one write, whose limit is 1 MiB. */
#define PIECE_BYTES (512u << 10)

static const char *const scopes[] = {HM_SCOPE_KEYS, HM_SCOPE_KEY_SESSIONS, HM_SCOPE_KEY_DELAYS};

uint64_t hm_consul_keys_version(const struct hm_records *records)
{
    uint64_t version = 0;
    for (size_t i = 0; i < HM_COUNT(scopes); i++) {
        struct hm_name scope = hm_name_of(scopes[i]);
        version += hm_records_version(records, &scope);
    }
    return version;
}

bool hm_consul_keys_is_own_scope(const struct hm_name *scope)
{
    return HM_FIND(scopes, HM_COUNT(scopes), name, hm_name_is(scope, *name)) != NULL;
}

struct hm_module_write hm_consul_keys_module_write(const struct hm_request_write *write)
{
    return (struct hm_module_write){.conditions =
                                        (struct hm_module_condition *)(void *)write->conditions,
                                    .conditions_count = write->conditions_count,
                                    .changes = (struct hm_module_change *)(void *)write->changes,
                                    .changes_count = write->changes_count};
}

void hm_consul_keys_change(const struct hm_records *records, struct hm_bytes key,
                           const struct hm_consul_key *value, struct hm_arena *arena,
                           struct hm_request_write *write)
{
    HM_LOCAL(hm_buf, bytes);
    if (value) {
        hm_consul_key_encode(value, &bytes);
    }
    hm_write_change(records, HM_SCOPE_KEYS, key, value ? &bytes : NULL, arena, write);
}

void hm_consul_keys_end_session(const struct hm_records *records, const struct hm_record *session,
                                uint64_t time_ms, struct hm_arena *arena,
                                struct hm_request_write *write)
{
    struct hm_range keys = hm_records_range(records, HM_SCOPE_KEYS);
    struct hm_consul_session ended = {0};
    struct hm_consul_key key;
    struct hm_id id = {{0}};
    size_t bytes = 0;
    (void)!hm_id_parse((const char *)session->key.data, session->key.size, &id);
    (void)!hm_consul_session_decode(session->value, NULL, &ended);
    /* A forged session without an ID would otherwise match every unlocked key. */
    for (size_t i = keys.first; i < keys.end && !hm_id_is_none(&id); i++) {
        const struct hm_record *record = records->items[i];
        if (!hm_consul_key_decode(record->value, NULL, &key) || !hm_id_equal(&key.session, &id)) {
            continue;
        }
        /* A value this large is forged and might not fit into a write, so its key is deleted.
         * Each key name occurs up to four times in a write. */
        bool deletes = ended.deletes || record->value.size > PIECE_BYTES / 2;
        bytes += 4 * record->key.size + (deletes ? 0 : record->value.size);
        if (write->changes_count + 3 > HM_WRITE_CHANGES_MAX || bytes > PIECE_BYTES) {
            return;
        }
        key.session = (struct hm_id){{0}};
        if (!key.created) {
            key.created = record->index;
        }
        hm_consul_keys_change(records, record->key, deletes ? NULL : &key, arena, write);
        if (ended.delay_ms) {
            HM_LOCAL(hm_buf, delay);
            hm_consul_delay_encode(&(struct hm_consul_delay){time_ms + ended.delay_ms}, &delay);
            hm_write_change(records, HM_SCOPE_KEY_DELAYS, record->key, &delay, arena, write);
        }
    }
    hm_write_change(records, HM_SCOPE_KEY_SESSIONS, session->key, NULL, arena, write);
}
