/* Creates the filters of the DNS server from the settings, and replaces them at a reload. */
#pragma once

struct hm_dns;

/* Returns the filter chain, or NULL if there are no filters. Valid until the next reload. */
const struct hm_dns_filters *hm_dns_active_filters(const struct hm_dns *dns);
