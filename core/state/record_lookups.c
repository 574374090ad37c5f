/* Finds records by a field of their value, so that a join need not read all records of a scope:
 * departed and braked hosts by name, and reservations by host. The
 * table hm_state.lookups has one record "FIELD KEY" for each such record, in the same scope. It
 * depends only on the records, so snapshots need not contain it. */
#include "core/state/state_internal.h"

/* Appends the field of a record, and a space. Returns false if the record has no lookup. */
static bool write_field(const struct hm_record *record, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_vacant_vhost reserved;
    struct hm_departure departure;
    if (hm_name_is(&record->scope, HM_SCOPE_BRAKED) &&
        hm_message_decode_only(record->value, HM_MSG_braked, &arena, &message) == HM_OK) {
        struct hm_name name = hm_name_lower(&message.braked.name);
        hm_buf_printf(out, "%s ", name.text);
    } else if (hm_name_is(&record->scope, HM_SCOPE_DEPARTED) &&
               hm_departure_read(record, &arena, &departure)) {
        hm_buf_printf(out, "%s ", hm_name_lower(&departure.name).text);
    } else if (hm_name_is(&record->scope, HM_SCOPE_RESERVED) &&
               hm_view_read_reserved(record->value, &reserved)) {
        hm_buf_printf(out, "%s ", HM_ID_TEXT(&reserved.host));
    }
    return out->size > 0;
}

static void index_record(struct hm_state *state, const struct hm_record *record, bool is_added)
{
    HM_LOCAL(hm_buf, key);
    if (!record || !write_field(record, &key)) {
        return;
    }
    hm_buf_append(&key, record->key.data, record->key.size);
    if (is_added) {
        hm_records_load(&state->lookups,
                        &(struct hm_record){.scope = record->scope, .key = hm_buf_view(&key)});
    } else {
        (void)hm_records_delete(&state->lookups, &record->scope, hm_buf_view(&key), 0);
    }
}

void hm_lookups_index(struct hm_state *state, const struct hm_change *change, bool is_added)
{
    if (hm_name_is(&change->scope, HM_SCOPE_BRAKED) ||
        hm_name_is(&change->scope, HM_SCOPE_DEPARTED) ||
        hm_name_is(&change->scope, HM_SCOPE_RESERVED)) {
        index_record(state, hm_records_find(&state->view.records, &change->scope, change->key),
                     is_added);
    }
}

void hm_lookups_load(struct hm_state *state)
{
    hm_records_fini(&state->lookups);
    HM_EACH(state->view.records.items, state->view.records.count, record) {
        index_record(state, *record, true);
    }
}

size_t hm_lookups_find(const struct hm_state *state, const char *scope, const char *field,
                       struct hm_arena *arena, struct hm_bytes **keys)
{
    HM_LOCAL(hm_buf, prefix);
    const struct hm_records *lookups = &state->lookups;
    const struct hm_name scope_name = hm_name_of(scope);
    hm_buf_printf(&prefix, "%s ", field);
    size_t first = hm_records_after(lookups, &scope_name, hm_buf_view(&prefix));
    size_t end = first;
    while (end < lookups->count && hm_name_equal(&lookups->items[end]->scope, &scope_name) &&
           hm_bytes_has_prefix(lookups->items[end]->key, hm_buf_view(&prefix))) {
        end++;
    }
    *keys = hm_arena_alloc(arena, end - first, sizeof **keys);
    for (size_t i = first; i < end; i++) {
        struct hm_bytes key = lookups->items[i]->key;
        (*keys)[i - first] =
            hm_arena_copy(arena, (struct hm_bytes){key.data + prefix.size, key.size - prefix.size});
    }
    return end - first;
}
