/* A set of address prefixes from a configuration, for fast look-ups. */
#ifndef HIVEMIND_PREFIX_SET_H
#define HIVEMIND_PREFIX_SET_H

#include <hivemind/conf.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The addresses from `first` to `last`, inclusive. Both have the same family. */
struct hm_prefix_range {
    struct hm_addr first;
    struct hm_addr last;
};

/* A zeroed struct is a valid empty set. */
struct hm_prefix_set {
    struct hm_prefix_range *ranges; /* sorted, and without overlaps */
    size_t count;                   /* number of ranges; 0: the set is empty */
};

/* Creates the set from a list of HM_CONF_PREFIX. The set does not refer to `list` afterwards. Free
 * it with hm_prefix_set_fini. */
void hm_prefix_set_init(struct hm_prefix_set *set, const struct hm_conf_node *list);
/* Frees the ranges and leaves a valid empty set. */
void hm_prefix_set_fini(struct hm_prefix_set *set);
/* Returns true if a prefix contains the IP address of `addr`. Takes logarithmic time, and neither
 * locks nor allocates, so several threads may call it at once. */
bool hm_prefix_set_contains(const struct hm_prefix_set *set, const struct hm_addr *addr);

#ifdef __cplusplus
}
#endif

#endif
