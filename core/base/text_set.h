/* A set of byte strings, each with a number. The hash is a fast checksum, so that long texts are
 * cheap to find; do not store texts from unauthenticated clients. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/hash_index.h"

/* A zeroed struct is an empty set. The set borrows its texts. */
struct hm_text_set {
    struct hm_bytes *texts; /* by number, which is the order of insertion */
    size_t count;
    struct hm_index index;
};

/* Returns the number of `text`, or HM_INDEX_END. */
[[nodiscard]] uint32_t hm_text_set_find(const struct hm_text_set *set, struct hm_bytes text);
/* Adds a text that the set does not have, and returns its number. */
uint32_t hm_text_set_add(struct hm_text_set *set, struct hm_bytes text);
void hm_text_set_fini(struct hm_text_set *set);
