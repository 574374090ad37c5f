/* Finds the allowlists that apply to a literal path of an undeclared site, and where they come
 * from. The result is for reports only: nginx decides access, and also covers other spellings. */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/restricted_services.h"
#include "core/state/retained_rules.h"

#include <hivemind/module.h>

struct hm_access_list {
    struct hm_bytes networks;    /* empty: no client is admitted */
    struct hm_bytes retained_by; /* the key of the record that causes the list; empty: no record */
    bool is_dormant; /* a stored allowlist that applies only after the retained rules end */
};

/* A zeroed struct is an empty set. */
struct hm_access_lists {
    struct hm_access_list *items;
    size_t count;
};

struct hm_access_route {
    struct hm_retained_route route;
    struct hm_bytes retained_by;
    bool is_guard;
};

struct hm_access_site {
    struct hm_bytes name;
    struct hm_name owner;
    struct hm_access_lists lists;
    struct hm_access_route *routes;
    size_t route_count;
};

struct hm_access_service {
    struct hm_name name;
    bool has_instances;
    uint64_t *endpoints; /* a hash of each instance's address and port; sorted */
    size_t endpoint_count;
    struct hm_records sets; /* the rules of the instances; see core/state/rule_sets.h */
    struct hm_bytes *sites; /* those of the instances and of the retained rules; sorted, unique */
    size_t site_count;
    struct hm_access_lists lists; /* what a route to the service applies */
};

/* A cache for one request. All views in the results are valid until hm_access_map_fini. */
struct hm_access_map {
    const struct hm_module_ctx *ctx;
    const struct hm_records *records;
    struct hm_name omitted_host;
    struct hm_access_service **services;
    size_t service_count;
    struct hm_index by_name;
    struct hm_bytes *retained; /* "SERVICE SITE" of the retained rules; sorted, unique */
    size_t retained_count;
    struct hm_restricted_services restricted;
    bool knows_restricted;
    size_t work;
    struct hm_arena arena;
};

/* Maps the cluster as if `omitted_host` had left; that name may be empty. */
void hm_access_map_init(struct hm_access_map *map, const struct hm_module_ctx *ctx,
                        const struct hm_name *omitted_host);
/* Returns true if the limit of work is reached. The last results may then be incomplete. */
bool hm_access_map_is_exhausted(const struct hm_access_map *map);
const struct hm_access_service *hm_access_map_service(struct hm_access_map *map,
                                                      const struct hm_name *name);
/* Returns true if a guard to this service denies all clients. */
bool hm_access_map_is_absent_and_restricted(struct hm_access_map *map,
                                            const struct hm_access_service *service);
/* Fills the zeroed `out`, which borrows `name`. Returns false if the site is declared, or is not
 * served. */
bool hm_access_map_site(struct hm_access_map *map, struct hm_bytes name,
                        struct hm_access_site *out);
/* Adds the lists that the routes of a site apply to `path`. Returns false if the service that
 * receives the path has no instance. */
bool hm_access_map_path(struct hm_access_map *map, const struct hm_access_site *site,
                        struct hm_bytes path, struct hm_access_lists *out);
/* Returns the key of a record that retains an allowlist for the service, or an empty key. */
struct hm_bytes hm_access_service_retained_by(const struct hm_access_service *service);
/* `path` is a prefix with `strip`, followed by the prefix of `route`. Adds the lists of `route` if
 * nginx applies them to `path` only because it cannot compare the addresses of failed instances. */
void hm_access_map_alias(struct hm_access_map *map, const struct hm_access_site *site,
                         struct hm_bytes path, const struct hm_access_route *route,
                         struct hm_access_lists *out);
/* Returns true if `list` admits only clients in `networks`. */
bool hm_access_map_is_within(struct hm_access_map *map, const struct hm_access_list *list,
                             struct hm_bytes networks);

void hm_access_lists_fini(struct hm_access_lists *lists);
void hm_access_site_fini(struct hm_access_site *site);
void hm_access_map_fini(struct hm_access_map *map);
