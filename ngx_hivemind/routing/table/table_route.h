/* Binary format of a route in the routing table: a service with its endpoints, or a virtual host
 * with its service; in the table of certificates, a site with its certificate. A route is built
 * from a draft, and read in place with checks on every access. Memory and file hold the same bytes.
 */
#pragma once

#include "core/base/bytes.h"
#include "core/base/hash_index.h"
#include "core/base/ids.h"
#include "core/base/location.h"
#include "ngx_hivemind/routing/table/endpoint_index.h"

/* A virtual host is a domain name (RFC 1035, section 2.3.4); other names are hm_names. */
#define HM_TABLE_VHOST_MAX  253
#define HM_TABLE_WEIGHT_MAX 65535

/* In order of preference: suspect endpoints only get requests that all passing ones have failed.
 * Draining endpoints get no new requests. */
enum hm_table_state { HM_TABLE_PASSING, HM_TABLE_SUSPECT, HM_TABLE_DRAINING, HM_TABLE_STATES };

const char *hm_table_state_name(enum hm_table_state state);

struct hm_table_endpoint {
    struct hm_addr addr;
    uint32_t weight; /* 1 .. HM_TABLE_WEIGHT_MAX */
    enum hm_table_state state;
    bool removed;      /* the endpoint's host failed, and the removal brake keeps it as suspect */
    bool failing;      /* the endpoint's check has not passed, or nothing listens on its port */
    bool is_timed_out; /* the check fails for lack of a response */
    bool is_unresponsive; /* the leader has marked the endpoint's host */
    bool is_port_unseen;  /* the host has not yet seen the endpoint's port open */
    bool is_backup;       /* the endpoint gets requests only while no other endpoint works */
    bool is_local;        /* the endpoint has the address of this nginx's node */
    /* Only for writing: the current hm_route_boot if a container engine has chosen the address, or
     * else 0. */
    uint32_t boot;
    struct hm_name host; /* the host that announced the endpoint */
    bool is_located;
    struct hm_location location; /* location of the host; valid if is_located */
    /* The traits that a name needs for this endpoint to serve it (core/service/site_selection.h).
     */
    uint8_t required;
    /* The ids (hm_route_site) of the virtual hosts that the endpoint claims, valid as long as
     * the route. If empty, the endpoint serves every name that has the required traits. */
    struct hm_bytes sites;
};

static inline enum hm_tier hm_endpoint_tier(const struct hm_table_endpoint *endpoint)
{
    return endpoint->state == HM_TABLE_DRAINING  ? HM_TIER_DRAINING
           : endpoint->state == HM_TABLE_SUSPECT ? HM_TIER_SUSPECT
           : endpoint->is_backup                 ? HM_TIER_BACKUP
                                                 : HM_TIER_PASSING;
}

/* Returns the nonzero value that identifies an endpoint in a sticky cookie. The value is stable
 * across nginx nodes and releases, and is unkeyed so that rotating the cluster key does not
 * break sessions. The upper 48 bits derive from the host name and port, and so survive an
 * address change. The rest derive from the address, because a host's containers may share a
 * port. */
uint64_t hm_endpoint_cookie(const struct hm_table_endpoint *endpoint);

/* Returns the nonzero value that stands for a result of hm_boot_id in a route. */
uint32_t hm_route_boot(uint64_t boot_id);

/* Returns the nonzero id of a virtual host. Virtual hosts with colliding ids would share
 * endpoints. */
uint32_t hm_route_site(struct hm_bytes vhost);
/* Like hm_instance_serves, for the id of a name with these traits. Site 0 matches every endpoint.
 */
bool hm_endpoint_serves(const struct hm_table_endpoint *endpoint, uint32_t site, unsigned traits);

/* Key of a route. Names are compared without case. A service and a virtual host may have the same
 * name. */
enum hm_route_kind { HM_ROUTE_SERVICE, HM_ROUTE_VHOST, HM_ROUTE_CERTIFICATE, HM_ROUTE_KINDS };

struct hm_route_key {
    enum hm_route_kind kind;
    uint64_t hash;                    /* for a service: hm_hash_name_nocase of its name */
    uint8_t size;                     /* size of `name`; at least 1 */
    uint8_t name[HM_TABLE_VHOST_MAX]; /* lower case */
};

/* False when the name is empty or too long, so that no route can have it. */
HM_MUST_USE bool hm_route_key_set(struct hm_route_key *key, enum hm_route_kind kind,
                                  struct hm_bytes name);

/* Properties of a virtual host, as bits beside its traits. They are saved, so their values never
 * change. Release 2.1 neither writes nor reads them. */
enum hm_route_mark : uint8_t {
    HM_ROUTE_UNDECLARED = HM_SITE_TRAIT_SETS, /* neither the name nor a wildcard is declared */
    /* The name is undeclared and in a private domain. */
    HM_ROUTE_PRIVATE = 2 * HM_ROUTE_UNDECLARED,
};

/* ---- writing ---- */

/* The endpoints of a service. All zero is a valid empty draft. */
struct hm_route_draft {
    struct hm_route_draft_endpoint *endpoints;
    size_t count;
    struct hm_index by_addr;
    struct hm_bytes rules;              /* the route's rules (site_rules.h); not owned */
    struct hm_bytes guards;             /* see core/sites/service_guards.h; not owned */
    const struct hm_pool_share *shares; /* the service's traffic split; not owned */
    uint32_t share_count;
    /* The host of the endpoint that the last hm_route_draft_add has replaced; size 0: none. */
    struct hm_name replaced_host;
};

/* Adds an endpoint, or replaces the one with the same address. Clamps the weight to its range.
 * Ignores an address without family or port. `tags` has the hm_pool_of_tag of the endpoint's tags,
 * and must remain valid as long as the draft. */
void hm_route_draft_add(struct hm_route_draft *draft, const struct hm_table_endpoint *endpoint,
                        const uint64_t *tags, uint32_t tag_count);
/* Frees the draft and leaves it empty. */
void hm_route_draft_fini(struct hm_route_draft *draft);

/* Appends the route of a service. `out` must be aligned to 4, and stays so. The name is not
 * empty. */
void hm_route_put_service(struct hm_buf *out, const struct hm_name *name,
                          const struct hm_route_draft *draft);
/* Likewise for a service without endpoints, whose pause and guards still apply. Appends nothing if
 * the service has neither. The route has no index, so that the balancer, also that of release 2.1,
 * treats the service as absent. */
void hm_route_put_absent_service(struct hm_buf *out, const struct hm_route_key *key,
                                 struct hm_bytes rules, struct hm_bytes guards);
/* Appends the route of a virtual host. `name` has 1 to HM_TABLE_VHOST_MAX bytes, and is lowered.
 * `traits`: see core/service/site_selection.h and enum hm_route_mark. `rules`: see site_rules.h. */
void hm_route_put_vhost(struct hm_buf *out, struct hm_bytes name, const struct hm_name *service,
                        unsigned traits, struct hm_bytes rules);
/* Appends a site's certificate route with the PEM `text`. `since` is the Unix time in ms from
 * which the site can be HTTPS-only, or empty if it must not be. */
void hm_route_put_certificate(struct hm_buf *out, const struct hm_route_key *site,
                              const struct hm_name *since, struct hm_bytes text);
/* Appends a tombstone for a removed route. Tombstones appear only in the table file. */
void hm_route_put_gone(struct hm_buf *out, const struct hm_route_key *key);

/* ---- reading ---- */

/* A view of a route. Another process may write the bytes meanwhile, so every access checks what it
 * reads. */
struct hm_route {
    const uint8_t *data;
    uint32_t size; /* all parts of the route lie within this size */
    enum hm_route_kind kind;
    bool gone;
    uint8_t name_size;    /* size of the route's name; at least 1 */
    uint8_t service_size; /* size of the name that hm_route_service returns */
    /* Number of endpoints; they are sorted by state (passing, suspect, draining), then by
     * address. */
    uint32_t endpoint_count;
    uint32_t counts[HM_TABLE_STATES];  /* number of endpoints in each state */
    uint32_t weights[HM_TABLE_STATES]; /* sum of the endpoints' weights in each state */
};

/* Opens the route at the start of `bytes`, which are aligned to 4. False when there is no valid
 * one. */
HM_MUST_USE bool hm_route_open(struct hm_route *route, struct hm_bytes bytes);
/* True if the checksum is right. */
bool hm_route_has_valid_checksum(const struct hm_route *route);

struct hm_bytes hm_route_name(const struct hm_route *route);
/* The service of a virtual host; `since` of a certificate. */
struct hm_name hm_route_service(const struct hm_route *route);
/* The traits of a virtual host; 0 for any other route. */
static inline unsigned hm_route_traits(const struct hm_route *route)
{
    return route->kind == HM_ROUTE_VHOST ? route->weights[0] % HM_SITE_TRAIT_SETS : 0;
}
/* The marks of a virtual host; 0 for any other route. */
static inline unsigned hm_route_marks(const struct hm_route *route)
{
    return route->kind == HM_ROUTE_VHOST ? route->weights[0] & ~(HM_SITE_TRAIT_SETS - 1) : 0;
}
/* The text of a certificate; zeros may follow it. */
struct hm_bytes hm_route_text(const struct hm_route *route);
/* The rules of a site or service (site_rules.h); empty: it has none. */
struct hm_bytes hm_route_rules(const struct hm_route *route);
/* A line in the rules of a service, followed by a value of core/sites/service_pause.h. */
#define HM_RULE_PAUSE "paused="
bool hm_route_is_paused(const struct hm_route *route);
/* The guards of a service; empty for any other route. */
struct hm_bytes hm_route_guards(const struct hm_route *route);
bool hm_route_is(const struct hm_route *route, const struct hm_route_key *key);

/* Reads endpoint `number`, from 0. False when there is none, or its bytes are invalid. */
HM_MUST_USE bool hm_route_endpoint(const struct hm_route *route, uint32_t number,
                                   struct hm_table_endpoint *out);
/* Finds the endpoint with this address, by a binary search. False: there is none. */
HM_MUST_USE bool hm_route_find(const struct hm_route *route, const struct hm_addr *addr,
                               struct hm_table_endpoint *out);
/* Reads only the address of endpoint `number`, which is less than `endpoint_count`. */
struct hm_addr hm_route_address(const struct hm_route *route, uint32_t number);
/* Likewise reads only the field `boot`. */
uint32_t hm_route_endpoint_boot(const struct hm_route *route, uint32_t number);

/* Opens the index of a service's route. Returns false if the index is invalid. */
HM_MUST_USE bool hm_route_open_index(const struct hm_route *route, struct hm_endpoint_index *out);
