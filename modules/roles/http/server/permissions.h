/* HTTP API permissions, granted by the tokens in a token file. */
#pragma once

#include "core/conf/error_list.h"

#include <hivemind/http.h>

#define HM_HTTP_SCOPE_BYTES_MAX 255u

/* The pseudo-token for local clients without a token. It cannot equal any real token. */
#define HM_HTTP_NO_TOKEN ((struct hm_bytes){(const uint8_t *)"", 1})

/* The permissions of one token. */
struct hm_http_grant {
    enum hm_http_permission right;
    /* The services, names and virtual hosts that the token may change, separated by spaces. A
     * trailing asterisk matches any suffix. "" means everything. */
    char scope[HM_HTTP_SCOPE_BYTES_MAX + 1];
    unsigned line; /* line of the token in its file, from 1; 0: no token */
};

/* The tokens, stored as hashes with a random key. */
struct hm_http_permissions;

const char *hm_http_permission_name(enum hm_http_permission right);

/* Parses lines of the form `TOKEN RIGHT [SCOPE..]` or `* read`; # starts a comment. On invalid
 * input, returns NULL with a message in `error` that gives the line number but never the token. */
struct hm_http_permissions *hm_http_permissions_read(struct hm_bytes text, struct hm_buf *error);
/* Reads the tokens from a file, which only one user may be able to read and write.
 * Sets `remedy`, which may be NULL, only if the error has a remedy. */
struct hm_http_permissions *
hm_http_permissions_load(const char *path, struct hm_conf_remedy *remedy, struct hm_buf *error);
/* Accepts NULL. */
void hm_http_permissions_free(struct hm_http_permissions *permissions);

/* Looks up a token in constant time. Returns false if the token is unknown. */
bool hm_http_permissions_find(const struct hm_http_permissions *permissions, struct hm_bytes token,
                              struct hm_http_grant *out);
/* Returns true if the token's scope includes this service or name. Pass NULL for a change that
 * affects several. */
bool hm_http_grant_covers(const struct hm_http_grant *grant, const char *subject);
/* Returns true if the token's scope includes this lower-case virtual host. Only `*` and patterns
 * with a dot apply to virtual hosts, so `web*` does not. `*.example.org` matches all subdomains. */
bool hm_http_grant_covers_site(const struct hm_http_grant *grant, const char *site);
