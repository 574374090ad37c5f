/* The rules of a name or a service in the routing table. The node writes them as lines of text,
 * each preceded by a newline, and a worker parses them once (site_cache.h).
 *
 * A name has the rules of core/sites/site_access.h. A service has the allowlists of all its
 * names, because an upstream with service= cannot tell which name a request is for, the
 * settings of its instances (core/service/site_settings.h), and its pause. The lines are part of
 * the saved table's format. */
#pragma once

#include "core/service/site_settings.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/sites/site_access.h"
#include "ngx_hivemind/routing/parsed_allowlists.h"
#include "ngx_hivemind/routing/table/table.h"

/* A line in the rules of a service: an instance that the split excludes has backend-https. Only a
 * request for a tag can reach that instance, and must not do so in cleartext. */
#define HM_RULE_UNLISTED_HTTPS "unlisted-https"

/* The space for the rules of a name or a service. */
#define HM_SITE_RULES_BYTES 24576u

/* ---- the node ---- */

/* Writes the rules of a name to an empty buffer. They fit into HM_SITE_RULES_BYTES. A public name
 * without routes, options or a redirect has no text. */
void hm_rules_write_name(const struct hm_name_rules *rules, struct hm_buf *out);

/* Accumulates the rules of a service. Zero-initialize, and set `split` and `pause`. */
struct hm_rules_draft {
    const struct hm_split *split; /* may be NULL */
    const struct hm_pause *pause; /* valid; may be NULL */
    bool has_unlisted_https;      /* see HM_RULE_UNLISTED_HTTPS */
    struct hm_site_settings settings;
    struct hm_bytes last_allow; /* borrowed; most names repeat a list */
    struct hm_buf text;
};

/* Adds the hm_site_service_allow of one of the service's names, which the draft borrows. If the
 * list is invalid or does not fit, the service denies all clients. */
void hm_rules_draft_add_allow(struct hm_rules_draft *draft, struct hm_bytes allow);
/* Adds the settings of an instance. */
void hm_rules_draft_add_instance(struct hm_rules_draft *draft, const struct hm_service *instance);
/* Completes the text. The result points into the draft. */
struct hm_bytes hm_rules_draft_end(struct hm_rules_draft *draft);
void hm_rules_draft_fini(struct hm_rules_draft *draft);

/* ---- workers ---- */

/* A parsed copy of the table entry for a name. Zero-initialize before the first lookup. */
struct hm_site {
    /* HM_NOT_FOUND: there is no such route. HM_BUSY: the table cannot be read. The site has no
     * service and no rules then. */
    enum hm_status status;
    uint32_t number;       /* the site's id from hm_route_site */
    unsigned traits;       /* enum hm_site_trait */
    unsigned marks;        /* enum hm_route_mark */
    bool has_guards;       /* only for a service: it has guards, or the table cannot be read */
    bool is_closed;        /* an allowlist applies to all paths, or the table cannot be read */
    bool strips;           /* a route removes its prefix */
    bool restricts_paths;  /* a route has an allowlist, or some path needs a login */
    bool has_options;      /* see hm_site_has_options; the next three fields are zero otherwise */
    bool has_login;        /* some path needs a login */
    bool states_login;     /* the site or a route has the key `login`, which may be `none` */
    uint32_t header_count; /* the used part of `headers` */
    /* Only the service, the routes and the options are set; see hm_site_next_allowlist. */
    struct hm_site_declaration declaration;
    struct hm_bytes target; /* the site to which the name redirects, or empty */
    /* The cache key. */
    enum hm_route_kind kind;
    uint64_t generation;
    size_t name_size;
    uint8_t name[HM_TABLE_VHOST_MAX];
    /* The rules as a C string, and the arrays of their parsed form. All are in `memory`. */
    const char *rules;
    size_t rules_size;
    struct hm_declared_route *routes;
    struct hm_response_header *headers;
    struct hm_allowlist *route_lists; /* one for each of `routes` */
    struct hm_allowlist *site_lists;  /* the allowlists that apply to all paths */
    uint32_t site_list_count;
    struct hm_allowlist *denylist;
    void *memory; /* nullptr for empty rules */
};

/* Looks up a name like hm_table_find_domain, unless `site` already has the result for the
 * current table generation. Invalidates all pointers into the rules of `site`. Returns `site`. */
const struct hm_site *hm_site_find(const struct hm_table *table, enum hm_route_kind kind,
                                   struct hm_bytes name, struct hm_site *site);
/* Updates a result of hm_site_find to the table's generation, if the name's rules are unchanged.
 * Otherwise returns false, and the site remains outdated. Pointers into the rules stay valid. */
[[nodiscard]] bool hm_site_refresh(const struct hm_table *table, struct hm_site *site);
/* Replaces the rules of `site` with untrusted text. Malformed rules deny all clients. So do the
 * routes and redirects that release 1.3 derived from tags, because their allowlists are elsewhere.
 */
void hm_site_set_rules(struct hm_site *site, struct hm_bytes text);
void hm_site_fini(struct hm_site *site);

/* Iterates over the allowlists that apply to all paths, as views. Start with `*cursor` 0. Returns
 * false at the end. */
bool hm_site_next_allowlist(const struct hm_site *site, size_t *cursor, struct hm_bytes *list);
/* Returns true if the allowlist of `route` contains `addr`; for NULL, if every allowlist of the
 * site does. `route` is one of the site's routes, unless `site` is NULL. With `by_itself`, the
 * address must be listed individually, not as part of a network. Always pass the same `cache` for
 * a site. */
bool hm_site_allows(struct hm_parsed_allowlists *cache, const struct hm_site *site,
                    const struct hm_declared_route *route, const struct hm_addr *addr,
                    bool by_itself);
/* Returns true if the site's key `deny` lists `addr`. Always pass the same `cache` for a site. */
[[nodiscard]] bool hm_site_denies(struct hm_parsed_allowlists *cache, const struct hm_site *site,
                                  const struct hm_addr *addr);
/* Returns true if a result of hm_site_find_route leads to another service than the site's own. */
static inline bool hm_site_is_left_by(const struct hm_site *site,
                                      const struct hm_declared_route *route)
{
    return route && !hm_name_equal_nocase(&route->service, &site->declaration.service);
}

/* Returns a service's setting with the name HM_STICKY_TAG, HM_BACKEND_HTTPS_TAG or
 * HM_RULE_UNLISTED_HTTPS, as a tag that points into `service`. The result is empty if the service
 * does not have the setting. */
struct hm_bytes hm_site_setting(const struct hm_site *service, const char *name);
/* Returns true, and sets `out` to a view into `service`, if the service is paused. */
[[nodiscard]] bool hm_site_find_pause(const struct hm_site *service, struct hm_pause *out);
