/* Lists of networks, as in the tag allow=private,203.0.113.7,2001:db8:1::/48. The word `private`
 * stands for those that the Internet does not route. */
#pragma once

#include "core/base/ids.h"

#define HM_NO_NETWORKS                                                                   \
    " is not a list of networks: use comma-separated addresses or CIDR prefixes, as in " \
    "203.0.113.7,2001:db8:1::/48, with all host bits zero; allow=any must be used alone"

/* How a list has an address. */
enum hm_listed {
    HM_LISTED_INVALID, /* it is no list */
    HM_LISTED_NOT,
    HM_LISTED_WITHIN, /* a network */
    HM_LISTED_ITSELF
};

/* `addr` NULL: only the list is checked. */
enum hm_listed hm_networks_find(struct hm_bytes list, const struct hm_addr *addr);
