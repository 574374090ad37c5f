/* The list of sites for the HTTP API and the web UI. The list comes from the routing table, so it
 * shows the rules that nginx enforces, including an allowlist that has outlived its instances. */
#pragma once

#include "ngx_hivemind/routing/table.h"

#include <hivemind/module.h>

/* Appends a JSON object for the virtual hosts that a service owns, ordered by name:
 *
 *     {"sites": [{"site": "shop.example", "service": "shop", "redirect": "",
 *                 "routes": [{"prefix": "/api", "service": "api"}], "allowlists": ["private"],
 *                 "restrictions": [], "source": "announced"}],
 *      "unowned": [],
 *      "retained": [{"site": "shop.example", "service": "shop", "host": "web-2",
 *                    "rules": ["allow=private"]}],
 *      "omitted": 0}
 *
 * A client must match every allowlist, and an empty allowlist denies all clients. `omitted` counts
 * the sites that do not fit into HM_MODULE_REQUEST_BYTES_MAX. `retained` has the rules of failed
 * hosts (core/state/retained_rules.h), up to an eighth of that size. `unowned` has the names with
 * only a stored allowlist. */
void hm_site_list_append(const struct hm_module_ctx *ctx, const struct hm_table *table,
                         struct hm_buf *out);
/* Appends the response to HM_NGINX_REQUEST_EFFECTIVE_RULES. `names` has an untrusted name in each
 * line. */
void hm_site_list_encode_rules(const struct hm_module_ctx *ctx, const struct hm_table *table,
                               struct hm_bytes names, struct hm_buf *out);
