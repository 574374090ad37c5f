/* The limits and syntax rules for the services of a host. A host checks its own announcements, and
 * receivers check each new host config again, because the host may be compromised. Committed
 * configs are never checked, so readers must still tolerate any config that decodes.
 *
 * The state machine applies these rules, including hm_site_settings_are_valid(), so changing a
 * rule requires a new feature level (core/wire/feature.h). */
#pragma once

#include "core/wire/message.h"

#define HM_HOST_SERVICES_MAX 1024u
/* Maximum size of all services in one write, whose limit is 1 MiB. */
#define HM_HOST_SERVICES_BYTES_MAX (900u << 10)
/* Maximum number of virtual hosts of all services together: the most that one request may claim. */
#define HM_HOST_VHOSTS_MAX 4096u

/* Returns true if the name, port, tags, virtual hosts and site settings are valid. Otherwise
 * appends the reason to `why`. IP allowlists are not checked: an invalid allowlist denies all
 * clients, which is safer than retaining an earlier config that may have no allowlist. */
HM_MUST_USE bool hm_service_is_valid(const struct hm_service *service, struct hm_buf *why);

/* The totals of a host's services. A zeroed struct describes a host without services. */
struct hm_service_usage {
    size_t vhosts;
    size_t bytes; /* upper bound on the size in a write, including the claims of virtual hosts */
};

/* Adds a service to the totals. */
void hm_service_usage_add(struct hm_service_usage *usage, const struct hm_service *service);
/* Returns true if the totals are within the limits. Otherwise appends the reason to `why`. */
HM_MUST_USE bool hm_service_usage_fits(const struct hm_service_usage *usage, struct hm_buf *why);

/* Returns true, and appends the reason to `why`, if the services of an encoded host config exceed
 * a limit or are invalid. A config that does not decode has no services, and violates no rule. */
HM_MUST_USE bool hm_service_rules_reject(struct hm_bytes config, struct hm_buf *why);
