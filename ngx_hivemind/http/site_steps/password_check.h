/* Basic authentication (RFC 7617) for a login with `users`. */
#pragma once

#include "core/sites/password.h"
#include "core/sites/site_options.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

struct ngx_http_hivemind_credentials {
    bool has_site_password; /* some user of the site has this password; otherwise all is zero */
    struct hm_password_digest digest;
    size_t name_size; /* 0 for a name that is too long */
    uint8_t name[HM_SITE_USER_NAME_BYTES_MAX];
};

/* Reads the Authorization header that the client has sent. Keeps no copy of the password. */
struct ngx_http_hivemind_credentials
ngx_http_hivemind_read_credentials(const ngx_http_request_t *r,
                                   const struct hm_site_declaration *site);
/* Returns true if the list of the login has this user with this password. */
bool ngx_http_hivemind_is_listed_user(const struct ngx_http_hivemind_credentials *credentials,
                                      const struct hm_site_login *login);
/* Adds the response header that makes a browser ask for a password. `login` points into `site`.
 * Returns false if memory is exhausted. */
[[nodiscard]] bool ngx_http_hivemind_add_challenge(ngx_http_request_t *r,
                                                   const struct hm_site_declaration *site,
                                                   const struct hm_site_login *login);

#pragma GCC visibility pop
