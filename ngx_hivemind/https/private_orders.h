/* Issues and renews the certificates of the sites whose zone has a private CA (private_ca.h).
 * Signing needs no claim: any node signs, and compare-and-swap discards a second certificate. */
#pragma once

#include "ngx_hivemind/https/certificate_records.h"

/* Call at least once a second while this node has the secret and all records. */
void hm_private_orders_tick(struct hm_https *https);
/* Returns why a private CA issues no certificate for this site, or nullptr if the CA will, or is
 * not responsible. */
const char *hm_private_orders_find_obstacle(const struct hm_https *https, struct hm_bytes site);
/* Returns the name of the stored certificate that serves the site: the site, or its wildcard, which
 * is built in `arena`. The name is empty if there is no certificate. */
struct hm_bytes hm_private_orders_find_served(const struct hm_https *https, struct hm_bytes site,
                                              struct hm_arena *arena);
