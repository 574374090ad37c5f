/* The records from which all nodes derive the same outages. outage_rules.c
 * writes these records. */
#pragma once

#include "core/state/view/records.h"

/* The key is the service in lower case. The value is the text "SERVICE HOST UNTIL_MS". */
#define HM_SCOPE_LOST_SERVICES "services_lost"
/* The key is the virtual host. The record applies only to a reservation that is older. */
#define HM_SCOPE_DISMISSED_SITES "vhosts_dismissed"
/* The services of declared sites that have had an instance. Such a service is down whenever it has
 * no instance. The key is the service in lower case, and the value is empty. */
#define HM_SCOPE_DEPLOYED_SERVICES "services_deployed"
/* Copies of the records of lost services, and of the reservations of lost sites, that have expired.
 * These outages are no longer reported, but their problem alerts stay open. */
#define HM_SCOPE_EXPIRED_SERVICES "services_expired"
#define HM_SCOPE_EXPIRED_SITES    "vhosts_expired"

/* The limit for each of those two scopes. The oldest records are evicted. */
#define HM_EXPIRED_OUTAGES_MAX 1024u

struct hm_lost_service {
    struct hm_name name;
    struct hm_name host; /* the last host of the service */
    uint64_t until_ms;   /* log time of the expiry; 0: the leader has not set the expiry yet */
};

/* Appends the value of a record. */
void hm_lost_service_write(const struct hm_lost_service *lost, struct hm_buf *out);
/* Parses the value of a record. Returns false, with `out` unchanged, if the value is malformed. */
bool hm_lost_service_read(struct hm_bytes value, struct hm_lost_service *out);
/* Returns the record of a service, ignoring case, or NULL. */
const struct hm_record *hm_lost_service_find(const struct hm_records *records,
                                             const struct hm_name *service);
/* Returns true if a request_release at this log time would change a lost service. */
bool hm_lost_services_are_due(const struct hm_records *records, uint64_t time_ms);
/* Returns true if the current reservation of a virtual host was dismissed. */
bool hm_lost_site_is_dismissed(const struct hm_records *records, struct hm_bytes vhost);
