/* Reads the records that other roles publish for DNS (<hivemind/dns_records.h>). Any member can
 * write the scope of its role, so every function here applies the authorization rules of that
 * header, and ignores invalid records. */
#pragma once

#include "dns_processor/answers/name_pairs.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/role/zone_records.h"
#include "dns_processor/settings/zone_options.h"
#include <hivemind/dns_records.h>

/* Returns true if `scope` is a role name followed by `suffix`, and stores that name in `role`. */
bool hm_dns_role_of_scope(const struct hm_name *scope, const char *suffix, struct hm_name *role);
/* Returns the sum of the versions of all scopes ROLE.dns. It includes the roles that no zone lists,
 * so that the sum never decreases when a setting changes. */
uint64_t hm_dns_role_records_version(const struct hm_records *records);

/* ---- addresses of names ---- */

struct hm_dns_role_record {
    struct hm_name role;
    struct hm_bytes name; /* DNS name, relative to the zone; valid until the records change */
    uint64_t index;       /* log index of the record's last change */
    struct hm_dns_addresses addresses;
};

/* Finds the addresses of `name`, which is relative to `zone`. If several roles of the zone's
 * setting `records_from` have a record, the first role takes precedence. */
bool hm_dns_role_record_find(const struct hm_records *records, const char *zone,
                             struct hm_bytes name, struct hm_dns_role_record *out);
/* Converts the addresses to A and AAAA records in `arena`, and sets `out->has_role_addresses`. */
void hm_dns_role_record_sets(const struct hm_dns_addresses *addresses, struct hm_arena *arena,
                             struct hm_dns_static_records *out);
/* Returns true if the note reports a change of a name's addresses by a role that the zone lists. */
bool hm_dns_role_record_changed(const struct hm_records *records,
                                const struct hm_change_note *note);

/* Iterates in order over the names of a zone for which hm_dns_role_record_find succeeds. */
struct hm_dns_role_walk {
    struct hm_dns_record_roles roles;
    struct hm_dns_walk walks[HM_DNS_RECORD_ROLES_MAX]; /* one for each role */
};
/* Starts at the name `first`, or at the next name if it has no record. `zone` must outlive
 * `walk`. */
void hm_dns_role_walk_begin(struct hm_dns_role_walk *walk, const struct hm_records *records,
                            const char *zone, struct hm_bytes first);
bool hm_dns_role_walk_next(struct hm_dns_role_walk *walk, struct hm_dns_role_record *out);

/* ---- failover without a quorum ---- */

/* Implements the `own` callback for live answers. Behaves like hm_dns_cluster_view, but returns an
 * alternative's addresses while the service of a role's record has no healthy instance. */
bool hm_dns_failover_records(void *context, const char *zone, const char *name,
                             struct hm_arena *arena, struct hm_dns_static_records *out);
/* Updates the entry of one name in `index`, which maps full names to the services of their
 * records. */
void hm_dns_failover_index_name(struct hm_dns_pairs *index, const struct hm_records *records,
                                const char *zone, struct hm_bytes name);

/* ---- addresses for virtual hosts ---- */

struct hm_dns_vhost_address {
    struct hm_name role;
    struct hm_addr addr;
    struct hm_bytes key;  /* the address as text */
    struct hm_bytes zone; /* the zone that the address applies to; empty: all zones */
};

/* Gets the next approved address. `approvals` is a walk over all of HM_DNS_SCOPE_APPROVALS. The
 * texts in `out` are valid until the records change. */
bool hm_dns_vhost_address_next(struct hm_dns_walk *approvals, struct hm_dns_vhost_address *out);
/* Returns true if the note may affect an approved address or its holder. */
bool hm_dns_vhost_address_changed(const struct hm_records *records,
                                  const struct hm_change_note *note);
