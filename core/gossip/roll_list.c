#include "core/gossip/roll_list.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

void hm_roll_list_fini(struct hm_roll_list *list)
{
    hm_free(list->members);
    hm_index_fini(&list->by_id);
    *list = (struct hm_roll_list){};
}

uint32_t hm_roll_list_find(const struct hm_roll_list *list, const struct hm_id *id)
{
    if (list->count == 0) {
        return HM_INDEX_END; /* the usual case, for every received frame */
    }
    return HM_INDEX_FIND(&list->by_id, hm_hash_id(0, id), slot,
                         hm_id_equal(&list->members[slot].id, id));
}

uint32_t hm_roll_list_call(struct hm_roll_list *list, const struct hm_id *id)
{
    uint32_t index = hm_roll_list_find(list, id);
    if (index == HM_INDEX_END) {
        index = (uint32_t)list->count;
        hm_index_add(&list->by_id, hm_hash_id(0, id), index);
        HM_APPEND(list->members, list->count) = (struct hm_roll_member){.id = *id};
    }
    if (!list->members[index].is_missing) {
        list->members[index].is_missing = true;
        list->missing++;
    }
    return index;
}

void hm_roll_list_settle(struct hm_roll_list *list, uint32_t index)
{
    if (list->members[index].is_missing) {
        list->members[index].is_missing = false;
        list->missing--;
    }
}

uint32_t hm_roll_list_next(struct hm_roll_list *list)
{
    while (list->next < list->count) {
        size_t index = list->next++;
        if (list->members[index].is_missing) {
            return (uint32_t)index;
        }
    }
    list->next = 0;
    return HM_INDEX_END;
}
