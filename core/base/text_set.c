#include "core/base/text_set.h"

#include "core/base/hash.h"

static uint64_t hash_text(struct hm_bytes text)
{
    uint64_t checksum = hm_crc32c(0, text);
    return checksum << 32 | checksum;
}

uint32_t hm_text_set_find(const struct hm_text_set *set, struct hm_bytes text)
{
    return HM_INDEX_FIND(&set->index, hash_text(text), number,
                         hm_bytes_equal(set->texts[number], text));
}

uint32_t hm_text_set_add(struct hm_text_set *set, struct hm_bytes text)
{
    const uint32_t number = (uint32_t)set->count;
    hm_index_add(&set->index, hash_text(text), number);
    HM_APPEND(set->texts, set->count) = text;
    return number;
}

void hm_text_set_fini(struct hm_text_set *set)
{
    hm_free(set->texts);
    hm_index_fini(&set->index);
    *set = (struct hm_text_set){};
}
