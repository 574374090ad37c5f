/* The default that private names are only for private clients. */
#pragma once

#include "dns_processor/wire/packet.h"

struct hm_dns_refusal_handler {
    /* Reports a refused query, in any thread. `zone` is NULL for a name outside all zones. */
    void (*deliver)(struct hm_dns_refusal_handler *handler, const struct hm_dns_name *zone,
                    const struct hm_dns_name *name, const struct hm_addr *client);
};

/* Returns true for a name in a private domain, or in the reverse zone of a private network. `name`
 * is a valid name in wire form and lower case. */
[[nodiscard]] bool hm_dns_name_is_private(struct hm_bytes name);

/* Returns hm_dns_name_is_private for the name of a query, without a walk through its labels. */
[[nodiscard]] bool hm_dns_query_is_private(const struct hm_dns_query *query);
