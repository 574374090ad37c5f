#include "core/state/membership/departures.h"

#include "core/state/view/members.h"

bool hm_departure_read(const struct hm_record *record, struct hm_arena *arena,
                       struct hm_departure *out)
{
    struct hm_message message;
    if (!record ||
        hm_message_decode_only(record->value, HM_MSG_departure_record, arena, &message) != HM_OK) {
        return false;
    }
    *out = message.departure_record.departure;
    return true;
}

bool hm_departure_find(const struct hm_records *records, const struct hm_id *id,
                       struct hm_arena *arena, struct hm_departure *out)
{
    return hm_departure_read(hm_records_of_host(records, HM_SCOPE_DEPARTED, id), arena, out);
}

static int compare_indexes(const void *left, const void *right)
{
    const struct hm_departure *a = left;
    const struct hm_departure *b = right;
    if (a->index == b->index) {
        return hm_id_compare(&a->id, &b->id);
    }
    return a->index < b->index ? -1 : 1;
}

size_t hm_departures_list(const struct hm_records *records, struct hm_arena *arena,
                          struct hm_departure **out)
{
    struct hm_range all = hm_records_range(records, HM_SCOPE_DEPARTED);
    struct hm_departure *list = hm_arena_alloc(arena, all.end - all.first, sizeof *list);
    size_t count = 0;
    for (size_t i = all.first; i < all.end; i++) {
        if (hm_departure_read(records->items[i], arena, &list[count])) {
            count++;
        }
    }
    HM_SORT(list, count, compare_indexes);
    *out = list;
    return count;
}

bool hm_departure_has_role(const struct hm_departure *departure, const char *role)
{
    return HM_FIND(departure->roles, departure->roles_count, own, hm_name_is(&own->name, role)) !=
           NULL;
}

bool hm_departure_is_plain_host(const struct hm_departure *departure)
{
    return !HM_FIND(departure->roles, departure->roles_count, role,
                    !hm_name_is(&role->name, HM_ROLE_HOST));
}

bool hm_departure_is_missing(const struct hm_departure *departure)
{
    return departure->reason != HM_REMOVAL_LEFT && !departure->is_dismissed &&
           !departure->has_successor;
}
