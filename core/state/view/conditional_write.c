#include "core/state/view/conditional_write.h"

void hm_write_begin(struct hm_request_write *write, struct hm_arena *arena)
{
    *write = (struct hm_request_write){
        .conditions = hm_arena_alloc(arena, HM_WRITE_CHANGES_MAX, sizeof *write->conditions),
        .changes = hm_arena_alloc(arena, HM_WRITE_CHANGES_MAX, sizeof *write->changes)};
}

void hm_write_require(const struct hm_records *records, const char *scope, struct hm_bytes key,
                      struct hm_request_write *write)
{
    struct hm_name name = hm_name_of(scope);
    const struct hm_record *record = hm_records_find(records, &name, key);
    HM_ASSERT(write->conditions_count < HM_WRITE_CHANGES_MAX);
    write->conditions[write->conditions_count++] =
        (struct hm_condition){.scope = name, .key = key, .index = record ? record->index : 0};
}

void hm_write_change(const struct hm_records *records, const char *scope, struct hm_bytes key,
                     const struct hm_buf *value, struct hm_arena *arena,
                     struct hm_request_write *write)
{
    struct hm_change change = {.scope = hm_name_of(scope), .key = key, .present = value != NULL};
    if (value) {
        change.value = hm_arena_copy(arena, hm_buf_view(value));
    }
    hm_write_require(records, scope, key, write);
    write->changes[write->changes_count++] = change;
}
