/* The keys `login`, `response_headers`, `max_body_size`, `timeout` and `redirect` of a declaration
 * (struct hm_site_options in core/wire/messages.def): their validation, their text, and their
 * values for a path. site_access.h finds the login of a path. No I/O. */
#pragma once

#include "core/service/tags.h"

enum { HM_SITE_TIMEOUT_MS_MIN = 2000, HM_SITE_TIMEOUT_MS_MAX = 86400000 };

/* ---- validation ---- */

enum hm_site_option {
    HM_SITE_OPTION_LOGIN,
    HM_SITE_OPTION_HEADERS,
    HM_SITE_OPTION_BODY_SIZE,
    HM_SITE_OPTION_TIMEOUT,
};

struct hm_option_error {
    const char *message; /* static; NULL: there is no error */
    enum hm_site_option option;
    uint32_t header; /* for HM_SITE_OPTION_HEADERS: the position in the list */
};

/* Returns the first error. The name of the login service is not checked. The list of headers may
 * exceed the limit of the message. */
struct hm_option_error hm_site_options_find_error(const struct hm_site_options *options);
/* Returns a static message if the field `redirect` of the route is invalid, and otherwise NULL. */
const char *hm_site_redirect_find_error(const struct hm_declared_route *route);
/* Returns an upper bound of the bytes that valid options need in the rules of nginx. */
size_t hm_site_options_measure(const struct hm_site_options *options);

static inline bool hm_site_options_are_empty(const struct hm_site_options *options)
{
    return !options->states_login && options->headers_count == 0 && !options->states_body_size &&
           options->timeout_ms == 0;
}

/* Returns true if the site or one of its routes has one of the five keys. */
bool hm_site_has_options(const struct hm_site_declaration *site);

/* ---- logins ---- */

/* Returns the login that the options require, or NULL if they state none or `none`. */
static inline const struct hm_site_login *
hm_site_options_login(const struct hm_site_options *options)
{
    return options->login.service.size ? &options->login : NULL;
}

/* Returns true if both logins admit the same clients. NULL stands for no login. */
bool hm_site_login_equal(const struct hm_site_login *a, const struct hm_site_login *b);
/* Iterates over the logins of a site and of its routes. Start with `*cursor` 0. Returns NULL at the
 * end. */
const struct hm_site_login *hm_site_next_login(const struct hm_site_declaration *site,
                                               size_t *cursor);

static inline bool hm_site_has_login(const struct hm_site_declaration *site)
{
    return hm_site_next_login(site, &(size_t){0}) != NULL;
}

/* Returns true if `service` checks a login of the site or of one of its routes. */
bool hm_site_has_login_service(const struct hm_site_declaration *site,
                               const struct hm_name *service);

/* ---- the values for a path ---- */

/* Returns the options of the longest route that matches `path`, a normalized URI, and that states
 * `option`; or else the options of the site. Not for HM_SITE_OPTION_HEADERS. */
const struct hm_site_options *hm_site_find_options(const struct hm_site_declaration *site,
                                                   struct hm_bytes path,
                                                   enum hm_site_option option);

typedef bool hm_header_visitor(void *context, const struct hm_response_header *header);

/* Visits the headers for `path`: those of the site, and then those of the matching routes, so that
 * a later header overrides an earlier header of the same name. The routes must be sorted. Stops and
 * returns false if the visitor returns false. */
bool hm_site_visit_headers(const struct hm_site_declaration *site, struct hm_bytes path,
                           hm_header_visitor *visitor, void *context);
/* Returns the route that redirects `path`, or NULL. A longer route with a service takes precedence.
 */
const struct hm_declared_route *hm_site_find_redirect(const struct hm_site_declaration *site,
                                                      struct hm_bytes path);

/* ---- text ---- */

/* Appends a text such as "login sso /check". Equal logins have the same text. */
void hm_site_login_describe(const struct hm_site_login *login, struct hm_buf *out);
/* Appends `separator` and a text such as "timeout 30s" for each stated key and each header. */
void hm_site_options_describe(const struct hm_site_options *options, const char *separator,
                              struct hm_buf *out);
