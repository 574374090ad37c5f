/* Compares two configs of a host, and reports the differences as change notes. */
#pragma once

#include "core/node/catalog/catalog.h"

/* Calls `changed` for every service whose instances differ, for the virtual hosts of those
 * services, and for the host itself. If `all` is true, every service is treated as changed. Either
 * config may be NULL. Both hosts must remain valid during the call. */
void hm_config_changes_report(const struct hm_catalog_host *before,
                              const struct hm_catalog_host *after, bool all,
                              hm_change_function *changed, void *context);
/* Calls `changed` for every service of a host and for their virtual hosts. Used when the
 * priority of the host's instances has changed. */
void hm_config_changes_report_services(const struct hm_catalog_host *host,
                                       hm_change_function *changed, void *context);
