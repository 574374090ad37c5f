/* The list of sites for the HTTP API. The list comes from the routing table, so it shows the rules
 * that nginx enforces. */
#pragma once

#include "ngx_hivemind/routing/table/table.h"

#include <hivemind/module.h>

/* Appends a JSON object for the virtual hosts that a service owns in `records`, ordered by name:
 *
 *     {"sites": [{"site": "shop.example", "service": "shop", "redirect": "",
 *                 "routes": [{"prefix": "/api", "service": "api"}], "allowlists": ["private"],
 *                 "restrictions": [], "source": "announced"}],
 *      "omitted": 0}
 *
 * A client must match every allowlist, and an empty allowlist denies all clients. `omitted` counts
 * the sites that do not fit into HM_MODULE_REQUEST_BYTES_MAX. */
void hm_site_list_append(const struct hm_records *records, const struct hm_table *table,
                         struct hm_buf *out);
