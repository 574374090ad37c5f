/* What the route builder remembers of large services, so that it can splice their changes
 * (table/route_splice.h).
 *
 * A host is *decisive* if the route has more from it than its own endpoints: the host is the first
 * to contribute a rule, a requirement or the spelling of the name, shares an address with another
 * endpoint, or has a refused address. A splice builds a small route from the decisive and the
 * changed hosts, which therefore has the same rules as a rebuild. A change of a decisive host needs
 * a rebuild. */
#pragma once

#include "ngx_hivemind/routing/table/route_splice.h"

struct hm_records;

struct hm_large_service {
    struct hm_route_key key;
    struct hm_changed_hosts changed;
    struct hm_changed_hosts decisive;
    uint64_t records_version; /* of the records that decide how an instance is encoded */
    uint32_t splice_count;
    struct hm_route_splicer splicer;
};

struct hm_large_services {
    struct hm_large_service *items;
    size_t count;
    struct hm_buf route; /* the result of the last splice; reused to avoid page faults */
};

/* Returns the service, or nullptr. `services` may be nullptr. The result is valid until a service
 * is added or removed. */
[[nodiscard]] struct hm_large_service *
hm_large_services_find(const struct hm_large_services *services, const struct hm_route_key *key);
/* Adds a service that has no entry, and was just rebuilt as `route` under these `records`. Takes
 * the content of `decisive`. Allocates `*services` if it is nullptr. */
void hm_large_services_add(struct hm_large_services **services, const struct hm_route_key *key,
                           struct hm_bytes route, const struct hm_records *records,
                           struct hm_changed_hosts *decisive);
/* Removes a service if it exists. `services` may be nullptr. */
void hm_large_services_remove(struct hm_large_services *services, const struct hm_route_key *key);
/* Frees all services, and sets `*services` to nullptr. */
void hm_large_services_free(struct hm_large_services **services);

/* Adds the hosts that a splice must encode to the empty `out`. Returns false if the service must be
 * rebuilt. */
[[nodiscard]] bool hm_large_service_list_hosts(const struct hm_large_service *service,
                                               const struct hm_records *records,
                                               struct hm_changed_hosts *out);
/* Notes that the changes of the service were spliced. Takes the content of `decisive`. */
void hm_large_service_note_splice(struct hm_large_service *service,
                                  struct hm_changed_hosts *decisive);
