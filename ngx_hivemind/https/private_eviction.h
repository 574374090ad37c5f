/* Makes room at the limit of certificates. A private CA signs again within seconds if a site
 * returns, so its unused certificates are expendable, unlike uploads and those of ACME CAs. */
#pragma once

#include "ngx_hivemind/https/certificate_records.h"

/* Deletes some certificates of private CAs that no site uses. Returns the id of the write, or 0 if
 * there is no such certificate. */
uint64_t hm_private_eviction_write(const struct hm_https *https, hm_ms deadline);
