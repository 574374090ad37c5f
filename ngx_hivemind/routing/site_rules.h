/* Site rules (allowlists and redirects), derived from instance tags or from a declaration. A route
 * stores them as text, each preceded by a newline: "\nonly=private\nredirect=shop.example". A
 * client must match every only= line. A service's route has the only= lines of all its sites,
 * because an upstream with service= cannot tell which site a request is for. An internal-only
 * site also has a line "history=N", which detects that the records were since recovered or
 * restored.
 *
 * The site settings in effect (core/service/site_settings.h) follow as further lines, each of which
 * is a tag: path routes for a site, and sticky and backend-https for a service.
 *
 * A site's guards (core/state/retained_rules.h) come last, after the line "guards". Guards have the
 * lines of routes, so that release 1.2 still enforces their allowlists in a saved table. */
#pragma once

#include "core/service/request_path.h"
#include "core/service/site_settings.h"
#include "core/service/traffic_split.h"
#include "ngx_hivemind/routing/table.h"

/* Begins a line with an allowlist. This is part of the saved table's format, and so differs from
 * the tag: under another name, the allowlists in a table of release 0.7 would be ignored. */
#define HM_RULE_ALLOWLIST "\nonly="

/* A line in the rules of a service: an instance that the split excludes has backend-https. Only a
 * request for a tag can reach that instance, and must not do so in cleartext. */
#define HM_RULE_UNLISTED_HTTPS "unlisted-https"

/* A line in the rules of a service: a failed instance, whose address is no longer known, had an
 * allowlist. */
#define HM_RULE_FAILED_INSTANCES "\nfailed-instances"

/* The first line in the rules of a declared name, unless the name has no rules. */
#define HM_RULE_DECLARED "\ndeclared"
/* Begins a line "restrict=PREFIX NETWORKS" with the allowlist of a declared route. */
#define HM_RULE_RESTRICTION "\nrestrict="
/* Begins a line with the prefix of an exemption (hm_site_route_is_exemption). */
#define HM_RULE_EXEMPTION "\nexempt="

/* ---- the node ---- */

/* Accumulates one site's rules from the instances of a service. Zero-initialize and set `site`. */
struct hm_rules_draft {
    const struct hm_service *last; /* the last service added, to skip its other addresses */
    struct hm_bytes site;   /* the site that the rules are for; empty: all sites of the service */
    bool is_claimed;        /* an instance claims the site */
    bool has_access_tag;    /* a claiming instance has an allow= tag */
    bool is_opened;         /* one of the allow= tags is allow=any */
    bool is_served;         /* an instance serves the site directly, so it is not redirected */
    struct hm_bytes target; /* redirect target of the first redirecting instance; borrowed */
    bool target_works;      /* the instance of `target` receives requests, so it takes precedence */
    uint64_t history;       /* hash of the history of the records, which changes at a recovery */
    const struct hm_split *split; /* of the service, if `site` is empty; may be NULL */
    bool has_unlisted_https;      /* see HM_RULE_UNLISTED_HTTPS */
    bool has_failed_instances;    /* see HM_RULE_FAILED_INSTANCES */
    bool is_exclusive;            /* only declared sites can publish the service */
    bool ignores_access_tag;      /* of the next instance, because all of its sites are declared */
    struct hm_site_settings settings;
    struct hm_buf guards;
    struct hm_buf text;
};

void hm_rules_draft_add(struct hm_rules_draft *draft, const struct hm_service *instance,
                        bool gets_requests);
struct hm_guard;
/* Adds a guard, unless the draft has that guard. If the guards do not fit into
 * HM_SITE_RULES_BYTES, the site denies all clients. */
void hm_rules_draft_add_guard(struct hm_rules_draft *draft, const struct hm_guard *guard);
/* Adds an only= line to `text`, unless it already has that line. */
void hm_rules_add_networks(struct hm_buf *text, struct hm_bytes list);
/* Adds each only= line of `rules` to `text`, skipping duplicates. */
void hm_rules_add_lists(struct hm_buf *text, struct hm_bytes rules);
/* Returns the first allowlist in `rules` if the rules predate a recovery, in which the cluster
 * may have lost it; otherwise `data` is NULL. Pass the current history hash in `*history`; if a
 * list is returned, it is replaced with the rules' hash. */
struct hm_bytes hm_rules_before_recovery(struct hm_bytes rules, uint64_t *history);
/* Completes the text after the last instance. The result points into the draft. */
struct hm_bytes hm_rules_draft_end(struct hm_rules_draft *draft);
void hm_rules_draft_fini(struct hm_rules_draft *draft);

/* ---- workers ---- */

/* The space for the allowlists, the history and the redirect, and for all rules. */
#define HM_SITE_LISTS_BYTES 4096u
#define HM_SITE_RULES_BYTES (HM_SITE_LISTS_BYTES + HM_SITE_SETTINGS_MAX * (1 + HM_TAG_BYTES_MAX))

/* A cached copy of the table entry for a name. Zero-initialize before the first lookup. */
struct hm_site {
    /* HM_NOT_FOUND: there is no such route. HM_BUSY: the table cannot be read. The fields up to
     * `rules` are empty then. */
    enum hm_status status;
    struct hm_name service;
    uint32_t number;   /* the site's id from hm_route_site */
    bool has_routes;   /* `rules` has a path route, a guard or a restriction */
    bool strips;       /* `rules` has a route that removes its prefix */
    bool is_declared;  /* `rules` are those of a declaration, so routes borrow no allowlists */
    bool is_exclusive; /* a service that only declared sites can publish */
    size_t guards_at;  /* the offset of the guards, a second string in `rules`; 0: no guards */
    char rules[HM_SITE_RULES_BYTES];
    /* The cache key. */
    enum hm_route_kind kind;
    uint64_t generation;
    size_t name_size;
    uint8_t name[HM_TABLE_VHOST_MAX];
};

/* Looks up a name like hm_table_find_domain, unless `site` already has the result for the
 * current table generation. All phases of a request thus share one lookup. Returns `site`. */
const struct hm_site *hm_site_find(const struct hm_table *table, enum hm_route_kind kind,
                                   struct hm_bytes name, struct hm_site *site);

/* Returns true if the site has an allowlist. */
bool hm_site_is_closed(const struct hm_site *site);
/* Iterates over the allowlists, as views. Start with `*cursor` 0. Returns false at the end. */
bool hm_site_next_allowlist(const struct hm_site *site, size_t *cursor, struct hm_bytes *list);
/* Returns true if every allowlist of the site contains `addr`. With `by_itself`, the address
 * must be listed individually, not as part of a network. */
bool hm_site_allows(const struct hm_site *site, const struct hm_addr *addr, bool by_itself);

/* A path route. The views point into the site. */
struct hm_path_route {
    struct hm_bytes prefix; /* empty only in a result of hm_site_match_route */
    struct hm_bytes service;
};

/* A retained route that only denies. */
struct hm_guard {
    struct hm_path_route route;
    bool strips;
    bool is_restricted; /* the guard denies all clients while its target has no instance */
};

/* Iterates over the guards of a site. Start with `*cursor` 0. Returns false at the end. */
bool hm_site_next_guard(const struct hm_site *site, size_t *cursor, struct hm_guard *guard);
/* Returns true if a guard applies to `path`, by the rule of hm_site_next_possible_route. */
bool hm_site_guard_covers(const struct hm_site *site, const struct hm_guard *guard,
                          const struct hm_request_path *path);

/* The allowlist of a declared route. The views point into the site. */
struct hm_restriction {
    struct hm_bytes prefix;
    struct hm_bytes networks; /* empty: no client is admitted */
};

/* Iterates over the restrictions of a site. Start with `*cursor` 0. Returns false at the end. */
bool hm_site_next_restriction(const struct hm_site *site, size_t *cursor,
                              struct hm_restriction *restriction);
/* Returns true if the restriction applies to `path` by the rule of hm_site_next_possible_route, and
 * no exemption lifts the restriction. */
bool hm_site_restriction_covers(const struct hm_site *site,
                                const struct hm_restriction *restriction,
                                const struct hm_request_path *path);
/* Makes `out`, initially zeroed, a site with the same name and only the restriction's allowlist. */
void hm_site_of_restriction(const struct hm_site *site, const struct hm_restriction *restriction,
                            struct hm_site *out);
/* Returns hm_balance_target.site for a route to another service: HM_POOL_PUBLIC for a public route
 * of a public declared site, and otherwise 0. */
uint32_t hm_site_route_pool(const struct hm_site *site, struct hm_bytes prefix);
/* Like hm_site_route_path, for a result of hm_site_match_route. */
bool hm_site_route_service(const struct hm_site *site, const struct hm_path_route *route,
                           struct hm_name *service);

/* Iterates over the routes of a site. Start with `*cursor` 0. Returns false at the end. */
bool hm_site_next_route(const struct hm_site *site, size_t *cursor, struct hm_path_route *route);
/* Returns the route with the longest prefix of `path`, a normalized URI. If no route matches,
 * returns the site's own service with an empty prefix. */
struct hm_path_route hm_site_match_route(const struct hm_site *site, struct hm_bytes path);
/* Returns true if a route of the site sends `path`, a normalized URI, to another service, and sets
 * `service`. The route with the longest prefix applies. */
bool hm_site_route_path(const struct hm_site *site, struct hm_bytes path, struct hm_name *service);
/* Returns true if the site's route with this prefix removes the prefix. */
bool hm_site_strips(const struct hm_site *site, struct hm_bytes prefix);
/* Returns the prefix that the route of `path` removes, which points into the site, or empty. */
struct hm_bytes hm_site_stripped_prefix(const struct hm_site *site, struct hm_bytes path);
/* Iterates over the other services whose allowlists apply to `path`: the targets of all routes that
 * are the longest match in some backend's interpretation. Set `*cursor` to 0 before the first call.
 * Sets `service`, or returns false after the last route. `path` must not have a dot segment. */
bool hm_site_next_possible_route(const struct hm_site *site, const struct hm_request_path *path,
                                 size_t *cursor, struct hm_name *service);
/* Returns a service's setting with the name HM_STICKY_TAG, HM_BACKEND_HTTPS_TAG or
 * HM_RULE_UNLISTED_HTTPS, as a tag that points into `service`. The result is empty if the service
 * does not have the setting. */
struct hm_bytes hm_site_setting(const struct hm_site *service, const char *name);

/* Returns the redirect target, which points into `site`, or empty. The target must be a directly
 * served site of the same service, which prevents open redirects and loops. Workers check this,
 * not the node, because the target can change independently. `other` is the cache for that
 * lookup. A declared redirect always applies. */
struct hm_bytes hm_site_target(const struct hm_table *table, const struct hm_site *site,
                               struct hm_site *other);
