/* A set of address prefixes from a configuration, for fast look-ups. */
#pragma once

#include <hivemind/conf.h>

struct hm_dns_range {
    struct hm_addr first;
    struct hm_addr last;
};

/* A zeroed struct is valid, and empty. The ranges are sorted, and do not overlap. */
struct hm_dns_prefixes {
    struct hm_dns_range *ranges;
    size_t count;
};

/* Creates the set from a list of HM_CONF_PREFIX. */
void hm_dns_prefixes_init(struct hm_dns_prefixes *prefixes, const struct hm_conf_node *list);
void hm_dns_prefixes_fini(struct hm_dns_prefixes *prefixes);
bool hm_dns_prefixes_have(const struct hm_dns_prefixes *prefixes, const struct hm_addr *addr);
