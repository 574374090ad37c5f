/* The keys that a site or a route states (site_keys.def): their validation, their text, and their
 * values for a path. site_access.h finds the login of a path. No I/O. */
#pragma once

#include "core/service/tags/tags.h"
#include "core/sites/site_keys.h"

/* ---- all keys ---- */

/* Returns true if the messages and the rules of release 2.0 have no place for the key. */
static inline bool hm_site_key_is_new(const struct hm_site_key *key)
{
    return key->level > HM_FEATURE_2_0;
}

/* Parses the untrusted text of a key, as hm_site_key_parse does. Returns false, and leaves
 * `options` unusable, if the text is malformed or if they state a form of the key already. */
[[nodiscard]] bool hm_site_options_add(struct hm_site_options *options,
                                       const struct hm_site_key *key, struct hm_bytes text,
                                       struct hm_arena *arena);

struct hm_option_error {
    const char *message; /* static; NULL: there is no error */
    enum hm_site_option option;
    uint32_t item; /* the position in the key's list or table */
};

/* Returns the first error in `options`, which are those in `site` or in one of its routes. The name
 * of the login service is not checked. */
struct hm_option_error hm_site_options_find_error(const struct hm_site_declaration *site,
                                                  const struct hm_site_options *options);
/* Returns an upper bound of the bytes that valid options need in the rules of nginx. */
size_t hm_site_options_measure(const struct hm_site_options *options);
/* Returns the part of that size for the keys with hm_site_key_is_new. */
[[nodiscard]] size_t hm_site_options_measure_new_keys(const struct hm_site_options *options);
[[nodiscard]] bool hm_site_options_are_empty(const struct hm_site_options *options);
/* Returns true if two valid options state the same keys with the same values. */
[[nodiscard]] bool hm_site_options_equal(const struct hm_site_options *a,
                                         const struct hm_site_options *b);

/* Returns true if the site or one of its routes has a key of the table, or `redirect`. */
bool hm_site_has_options(const struct hm_site_declaration *site);
/* Returns the key with the highest feature level that the site or one of its routes states, or
 * nullptr if release 2.0 can express the site. */
[[nodiscard]] const struct hm_site_key *
hm_site_find_newest_key(const struct hm_site_declaration *site);

/* ---- logins ---- */

/* Returns the login that the options require, or NULL if they state none or `none`. */
static inline const struct hm_site_login *
hm_site_options_login(const struct hm_site_options *options)
{
    return hm_site_login_kind(&options->login) != HM_LOGIN_NONE ? &options->login : NULL;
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

[[nodiscard]] bool hm_site_has_login_kind(const struct hm_site_declaration *site,
                                          enum hm_login_kind kind);
/* Like hm_site_next_login, for the services of the logins that have one. */
const struct hm_name *hm_site_next_login_service(const struct hm_site_declaration *site,
                                                 size_t *cursor);
/* Returns a view of the user's digest, which is empty if the login does not list the name. */
[[nodiscard]] struct hm_bytes hm_site_login_find_digest(const struct hm_site_login *login,
                                                        struct hm_bytes name);
/* Returns true if `service` checks a login of the site or of one of its routes. */
bool hm_site_has_login_service(const struct hm_site_declaration *site,
                               const struct hm_name *service);

/* ---- the values for a path ---- */

/* Returns the options of the longest route that matches `path`, a normalized URI, and that states
 * any form of `option`; or else the options of the site. Not for HM_SITE_OPTION_HEADERS. */
const struct hm_site_options *hm_site_find_options(const struct hm_site_declaration *site,
                                                   struct hm_bytes path,
                                                   enum hm_site_option option);

typedef bool hm_header_visitor(void *context, const struct hm_response_header *header);

/* Visits the headers for `path`: those of the site, and then those of the matching routes, so that
 * a later header overrides an earlier header of the same name. The routes must be sorted. Stops and
 * returns false if the visitor returns false. */
bool hm_site_visit_headers(const struct hm_site_declaration *site, struct hm_bytes path,
                           hm_header_visitor *visitor, void *context);

/* The texts point into the declaration and the path. */
struct hm_path_redirect {
    struct hm_bytes target; /* a path or a URL; empty: the path is not redirected */
    struct hm_bytes prefix; /* the start of the path that the target replaces; may be empty */
};

/* Returns the redirect of the whole site, or that of a route for `path`. A longer route with a
 * service takes precedence. */
struct hm_path_redirect hm_site_find_redirect(const struct hm_site_declaration *site,
                                              struct hm_bytes path);

[[nodiscard]] static inline bool hm_site_redirects_path(const struct hm_site_declaration *site,
                                                        struct hm_bytes path)
{
    return hm_site_find_redirect(site, path).target.size > 0;
}

/* ---- text ---- */

/* Appends `separator` and a text such as "timeout 30s" for each stated key, and for each item of a
 * list or table. */
void hm_site_options_describe(const struct hm_site_options *options, const char *separator,
                              struct hm_buf *out);
/* Likewise, but omits the login and the redirect, and only counts the items, as in "2 headers". */
void hm_site_options_summarize(const struct hm_site_options *options, const char *separator,
                               struct hm_buf *out);
