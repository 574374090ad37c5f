/* While a service has a drained instance, these records tell whether a drain or a loss has removed
 * its last undrained instance (docs/explanation/availability.md, "Drains and alerts").
 * standby_rules.c writes the records. Declared sites and routes also have records while they have
 * no drained instance, because such an instance can be registered later. */
#pragma once

#include "core/state/view/records.h"

/* The latest removal of an undrained instance. The key is "SERVICE VHOST" in lower case, with
 * HM_NO_VHOST for the instances that list no virtual host. The value is "KIND HOST INDEX". */
#define HM_SCOPE_INSTANCE_REMOVALS "instance_removals"
#define HM_NO_VHOST                "-"

enum hm_instance_removal_kind {
    HM_INSTANCE_DRAINED,
    HM_INSTANCE_WITHDRAWN, /* counts as a loss only for declared sites and routes */
    HM_INSTANCE_FAILED,    /* its host has failed or was shut down */
};

/* A zeroed struct stands for a drain, which is assumed if there is no record. */
struct hm_instance_removal {
    enum hm_instance_removal_kind kind;
    struct hm_name host;
    uint64_t index; /* of the log; orders the removals of one service */
};

/* Appends the key of a record. An empty `vhost` stands for HM_NO_VHOST. */
void hm_instance_removal_write_key(const struct hm_name *service, struct hm_bytes vhost,
                                   struct hm_buf *out);
/* Appends the value of a record. */
void hm_instance_removal_write(const struct hm_instance_removal *removal, struct hm_buf *out);
/* Returns a zeroed struct if `record` is NULL or malformed. */
struct hm_instance_removal hm_instance_removal_read(const struct hm_record *record);
/* Returns true if a declared site or route uses the instances that this key stands for. */
bool hm_instance_removal_is_declared(const struct hm_records *records, struct hm_bytes key);
/* Returns the records of a service. */
struct hm_range hm_instance_removals_of(const struct hm_records *records,
                                        const struct hm_name *service);

/* Return the latest removal among all instances of a service, or among the instances that serve the
 * name `site`. An empty `site` stands for a route from the site of another service. */
struct hm_instance_removal hm_last_removal_of_service(const struct hm_records *records,
                                                      const struct hm_name *service);
struct hm_instance_removal hm_last_removal_of_site(const struct hm_records *records,
                                                   const struct hm_name *service,
                                                   struct hm_bytes site);
