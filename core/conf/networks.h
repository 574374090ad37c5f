/* Network lists, as in the tag allow=private,203.0.113.7,2001:db8:1::/48. The keyword `private`
 * matches the networks that are not routed on the Internet. */
#pragma once

#include "core/conf/network_set.h"

/* Returns true if the keyword `private` matches the address. */
bool hm_networks_is_private(const struct hm_addr *addr);
/* Returns true if a peer is in the IPv6 /64 of the address `local` that it has contacted. The
 * devices of a home network have such global addresses. */
[[nodiscard]] bool hm_networks_is_neighbor(const struct hm_addr *peer, const struct hm_addr *local);
/* Returns true if the name is in a domain that the Internet's DNS does not delegate, such as
 * home.arpa or internal. `name` must be in lower case, without a trailing dot. It may be a
 * wildcard. */
[[nodiscard]] bool hm_networks_is_private_name(struct hm_bytes name);
/* Returns true if all addresses of a reverse name are private. `labels` are the name's lower-case
 * labels before in-addr.arpa (`family` 4) or ip6.arpa (`family` 6), so the last label is the most
 * significant. The reverse name of ::1 does not count as private. */
[[nodiscard]] bool hm_networks_is_private_reverse(uint8_t family, const struct hm_bytes *labels,
                                                  size_t count);
/* Matches `addr` against the list. If `addr` is NULL, only validates the list. */
enum hm_network_match hm_networks_find(struct hm_bytes list, const struct hm_addr *addr);
/* Fills the empty `set` with the networks of the valid items. For a valid list, a search in the set
 * gives the result of hm_networks_find. */
void hm_networks_parse(struct hm_bytes list, struct hm_network_set *set);
/* Returns true if each network of `other` lies within one network of `list`. Invalid items match no
 * address. Like the following functions, parses each list a fixed number of times. */
bool hm_networks_include(struct hm_bytes list, struct hm_bytes other);
/* Fills the empty `out` with the items of `list` that `other` does not include. */
void hm_networks_subtract(struct hm_bytes list, struct hm_bytes other, struct hm_buf *out);
/* Fills the empty `out` with a list that matches an address as well as the worse of two valid lists
 * does. Empty lists match no address. */
void hm_networks_intersect(struct hm_bytes first, struct hm_bytes second, struct hm_buf *out);
/* Appends the items of `other` that `list` does not have. `other` must not point into `list`. */
void hm_networks_unite(struct hm_buf *list, struct hm_bytes other);
/* Consumes and returns the first item of a list that is not empty. */
struct hm_bytes hm_networks_take_item(struct hm_bytes *list);
