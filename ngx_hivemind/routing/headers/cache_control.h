/* The response headers that let a shared cache store a page (RFC 9111 and RFC 9213). No I/O. */
#pragma once

#include "core/sites/site_access.h"

/* What the headers of a response tell a shared cache. A zeroed struct stands for no header. */
struct hm_cache_terms {
    bool names_shared_caches; /* `public` or `s-maxage` */
    bool has_lifetime;        /* a positive `max-age` */
    bool forbids_reuse;       /* `private`, `no-cache` or `no-store`, for the whole response */
};

/* Adds the directives of an untrusted value of Cache-Control, or of a CDN header, to `terms`. */
void hm_cache_control_add_terms(struct hm_bytes value, struct hm_cache_terms *terms);

/* Appends ", DIRECTIVE" for each directive of an untrusted Cache-Control value, except `public`,
 * `s-maxage` and every form of `private`. */
void hm_cache_control_append_browser_directives(struct hm_bytes value, struct hm_buf *out);

/* Returns true for the name of a header that a CDN prefers to Cache-Control. */
[[nodiscard]] bool hm_cache_control_is_cdn_header(struct hm_bytes name);

/* Returns true if `path`, which has no query, literally spells the longest route that it may match,
 * and that route itself states a Cache-Control header whose first directive is `public`. */
[[nodiscard]] bool hm_cache_control_is_stated_public(const struct hm_site_declaration *site,
                                                     struct hm_bytes path);
