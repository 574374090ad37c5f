/* The declaration of a site (struct hm_site_declaration in site_structs.h) and its validation. The
 * state machine applies these rules, so a change of the rules requires a new feature level.
 *
 * A route with an empty service selects no backend. With an allowlist, such a route adds a
 * restriction. With `any`, it is an exemption from the shorter routes that have no service. */
#pragma once

#include "core/sites/site_options.h"

/* core/state/sites/declared_sites.h describes the records. */
#define HM_SCOPE_SITES     "control.sites"
#define HM_SCOPE_SITE_USES "control.site_uses"

enum hm_site_field {
    HM_SITE_FIELD_NAME,
    HM_SITE_FIELD_SERVICE,
    HM_SITE_FIELD_ALLOW,
    HM_SITE_FIELD_REDIRECTS,
    HM_SITE_FIELD_ROUTES, /* the routes up to `item` are too many or too large */
    HM_SITE_FIELD_ROUTE_PREFIX,
    HM_SITE_FIELD_ROUTE_SERVICE,
    HM_SITE_FIELD_ROUTE_ALLOW,
    HM_SITE_FIELD_ROUTE_REDIRECT,
    HM_SITE_FIELD_OPTIONS,
    HM_SITE_FIELD_ROUTE_OPTIONS,
};

struct hm_site_error {
    enum hm_site_field field;
    uint32_t item;       /* the position in the field's list; 0 for the other fields */
    const char *message; /* static; names neither the site nor the value */
    /* For the fields of options; see struct hm_option_error. */
    enum hm_site_option option;
    uint32_t option_item;
};

/* Returns true if the declaration is valid. Otherwise sets `error` to the first error. All names
 * must be in lower case. The lists may have any order, and may exceed the limits of the message. */
HM_MUST_USE bool hm_site_declaration_is_valid(const struct hm_site_declaration *site,
                                              struct hm_site_error *error);
/* Sorts the redirects and the routes in place, as the cluster stores them. */
void hm_site_declaration_sort(struct hm_site_declaration *site);
/* Returns true if two valid and sorted declarations are equal. */
bool hm_site_declaration_equal(const struct hm_site_declaration *a,
                               const struct hm_site_declaration *b);

/* Returns true if the field `allow` of a site or a route admits all clients. */
static inline bool hm_site_allow_is_public(struct hm_bytes allow)
{
    return hm_text_is(allow, HM_ALLOW_ANY);
}

static inline bool hm_site_route_is_exemption(const struct hm_declared_route *route)
{
    return route->service.size == 0 && hm_site_allow_is_public(route->allow);
}

static inline bool hm_site_route_has_allowlist(const struct hm_declared_route *route)
{
    return !route->omits_allow && !hm_site_allow_is_public(route->allow);
}

/* Returns the clients that a site admits to the upstreams with service= and to the streams of its
 * service, in the format of the field `allow`. Those cannot ask for a login. */
static inline struct hm_bytes hm_site_service_allow(const struct hm_site_declaration *site)
{
    return hm_site_options_login(&site->options) ? hm_bytes_of_text("") : site->allow;
}

/* Returns true if `route` has `strip`, and so would offer every page of the site's own service
 * without the site's login. */
bool hm_site_route_evades_login(const struct hm_site_declaration *site,
                                const struct hm_declared_route *route);
/* Returns true if the allowlist of `route` does not apply to the paths of `nested`. */
bool hm_site_route_lifts_allowlist(const struct hm_declared_route *nested,
                                   const struct hm_declared_route *route);

/* Returns true if `allow` admits every client that `other` admits. */
bool hm_site_allow_includes(struct hm_bytes allow, struct hm_bytes other);
/* Likewise returns true if both values admit the same clients. */
bool hm_site_allow_equal(struct hm_bytes a, struct hm_bytes b);
/* Reduces `allow`, a valid value of that field, to the clients that `other` also admits. */
void hm_site_allow_restrict(struct hm_buf *allow, struct hm_bytes other);
/* Iterates over the wildcards that cover `name`, nearest first, except the name itself. Start with
 * `*cursor` 0. Replaces the content of `wildcard`, or returns false at the end. */
bool hm_site_next_wildcard(struct hm_bytes name, size_t *cursor, struct hm_buf *wildcard);
/* Returns the name in JSON of a valid enum hm_site_source. */
const char *hm_site_source_name(unsigned source);

/* Returns true if the name is a valid declaration, or a valid redirect to a site. */
[[nodiscard]] bool hm_declared_name_is_valid(const struct hm_declared_name *name);
