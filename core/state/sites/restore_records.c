#include "core/state/sites/restore_records.h"

#include "core/state/sites/kept_kinds.h"
#include "core/state/view/conditional_write.h"
#include "core/wire/feature.h"

#define MARKER_PREFIX "marker "
#define SETTLED_KEY   "settled"

/* ---- markers ---- */

static void write_marker_key(uint64_t generation, struct hm_buf *out)
{
    hm_buf_printf(out, MARKER_PREFIX "%016llx", (unsigned long long)generation);
}

void hm_restore_marker_write_request(const struct hm_restore_marker *marker, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, key);
    HM_LOCAL(hm_buf, value);
    write_marker_key(marker->generation, &key);
    hm_put_varint(&value, marker->generation);
    hm_put_varint(&value, marker->epoch);
    hm_put_varint(&value, marker->position);
    hm_put_u8(&value, marker->is_provisional);
    if (marker->level >= HM_FEATURE_3_1) {
        hm_put_u32(&value, marker->level);
    }
    struct hm_change change = {hm_name_of(HM_SCOPE_RESTORE), hm_buf_view(&key), true,
                               hm_buf_view(&value)};
    hm_message_encode(out, &HM_MSG(request_write, .changes = &change, .changes_count = 1));
}

/* The markers sort before all other keys of the scope. */
bool hm_restore_marker_next(const struct hm_records *records, size_t *cursor,
                            struct hm_restore_marker *out)
{
    const struct hm_range range = hm_records_range(records, HM_SCOPE_RESTORE);
    while (range.first + *cursor < range.end) {
        const struct hm_record *record = records->items[range.first + (*cursor)++];
        if (!hm_bytes_has_prefix(record->key, hm_bytes_of_text(MARKER_PREFIX))) {
            return false;
        }
        struct hm_reader in = hm_reader_of(record->value);
        struct hm_restore_marker marker = {.index = record->index};
        marker.generation = hm_get_varint(&in);
        marker.epoch = hm_get_varint(&in);
        marker.position = hm_get_varint(&in);
        marker.is_provisional = hm_get_u8(&in) != 0;
        marker.level = hm_reader_left(&in) ? hm_get_u32(&in) : 0;
        HM_LOCAL(hm_buf, key);
        write_marker_key(marker.generation, &key);
        if (!in.bad && marker.generation && hm_bytes_equal(record->key, hm_buf_view(&key))) {
            *out = marker;
            return true;
        }
    }
    return false;
}

struct hm_restore_marker hm_restore_marker_newest(const struct hm_records *records)
{
    struct hm_restore_marker marker = {};
    for (size_t cursor = 0; hm_restore_marker_next(records, &cursor, &marker);) {
    }
    return marker;
}

struct hm_restore_marker hm_restore_marker_find(const struct hm_records *records,
                                                uint64_t generation)
{
    struct hm_restore_marker marker;
    for (size_t cursor = 0; hm_restore_marker_next(records, &cursor, &marker);) {
        if (marker.generation == generation) {
            return marker;
        }
    }
    return (struct hm_restore_marker){};
}

/* ---- decisions ---- */

struct hm_bytes hm_restore_decision_key(const char *scope, struct hm_bytes name,
                                        struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%s ", hm_kept_kind_find(scope)->word);
    hm_buf_append(&key, name.data, name.size);
    return hm_arena_copy(arena, hm_buf_view(&key));
}

bool hm_restore_needs_decision(const struct hm_records *records, struct hm_bytes key)
{
    const struct hm_restore_marker marker = hm_restore_marker_newest(records);
    const struct hm_record *decision = hm_records_of(records, HM_SCOPE_RESTORE, key);
    return marker.generation && (!decision || decision->index < marker.index);
}

/* ---- the cleanup ---- */

static void delete_scope(const struct hm_records *records, const char *scope,
                         struct hm_arena *arena, struct hm_request_write *write)
{
    const struct hm_range range = hm_records_range(records, scope);
    for (size_t i = range.first; i < range.end && write->changes_count < HM_WRITE_CHANGES_MAX;
         i++) {
        hm_write_change(records, scope, records->items[i]->key, nullptr, arena, write);
    }
}

static bool has_expired(const struct hm_record *settled, uint64_t now_ms)
{
    struct hm_reader in = hm_reader_of(settled->value);
    const uint64_t since_ms = hm_get_varint(&in);
    return now_ms > since_ms && now_ms - since_ms >= HM_RESTORE_RETENTION_MS;
}

struct hm_request_write hm_restore_plan_cleanup(const struct hm_records *records,
                                                bool has_differing_names, uint64_t now_ms,
                                                struct hm_arena *arena)
{
    const struct hm_bytes key = hm_bytes_of_text(SETTLED_KEY);
    const struct hm_record *settled = hm_records_of(records, HM_SCOPE_RESTORE, key);
    const struct hm_restore_marker marker = hm_restore_marker_newest(records);
    struct hm_request_write write;
    hm_write_begin(&write, arena);
    if (marker.generation && has_differing_names) {
        if (settled) {
            hm_write_change(records, HM_SCOPE_RESTORE, key, nullptr, arena, &write);
        }
    } else if (marker.generation && (!settled || settled->index < marker.index)) {
        HM_LOCAL(hm_buf, value);
        hm_put_varint(&value, now_ms);
        hm_write_change(records, HM_SCOPE_RESTORE, key, &value, arena, &write);
    } else if (!marker.generation || has_expired(settled, now_ms)) {
        /* The markers go first, because a marker without its decisions would undo them. */
        delete_scope(records, HM_SCOPE_RESTORE, arena, &write);
        delete_scope(records, HM_SCOPE_KEPT_RULES, arena, &write);
    }
    return write;
}
