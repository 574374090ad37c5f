#include "ngx_hivemind/http/site_steps/password_check.h"

#include "ngx_hivemind/http/request/headers.h"

#include <sodium.h>

#define SCHEME "Basic "

/* Far more than a name and a generated password need in Base64. */
enum { ENCODED_BYTES_MAX = 512 };

static bool has_digest(const struct hm_site_declaration *site,
                       const struct hm_password_digest *digest)
{
    const struct hm_site_login *login;
    for (size_t cursor = 0; (login = hm_site_next_login(site, &cursor));) {
        struct hm_bytes rest = login->users;
        for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
            if (hm_password_digest_matches(digest, user.digest)) {
                return true;
            }
        }
    }
    return false;
}

/* `text` is "NAME:PASSWORD". A password counts as the site's also with a mistyped name. */
static struct ngx_http_hivemind_credentials
parse_credentials(ngx_str_t text, const struct hm_site_declaration *site)
{
    struct ngx_http_hivemind_credentials credentials = {};
    const u_char *colon = memchr(text.data, ':', text.len);
    if (colon == nullptr) {
        return credentials;
    }
    const size_t name_size = (size_t)(colon - text.data);
    const struct hm_password_digest digest =
        hm_password_hash((struct hm_bytes){colon + 1, text.len - name_size - 1});
    if (!has_digest(site, &digest)) {
        return credentials;
    }
    credentials.has_site_password = true;
    credentials.digest = digest;
    if (name_size <= sizeof credentials.name) {
        credentials.name_size = name_size;
        memcpy(credentials.name, text.data, name_size);
    }
    return credentials;
}

/* ngx_http_auth_basic_user would leave the password in the pool, and ignores an empty name. */
struct ngx_http_hivemind_credentials
ngx_http_hivemind_read_credentials(const ngx_http_request_t *r,
                                   const struct hm_site_declaration *site)
{
    struct ngx_http_hivemind_credentials credentials = {};
    const ngx_table_elt_t *header = r->headers_in.authorization;
    if (header == nullptr || header->value.len < strlen(SCHEME) ||
        ngx_strncasecmp(header->value.data, (u_char *)SCHEME, strlen(SCHEME)) != 0 ||
        !hm_site_has_login_kind(site, HM_LOGIN_USERS)) {
        return credentials;
    }
    ngx_str_t encoded = {header->value.len - strlen(SCHEME), header->value.data + strlen(SCHEME)};
    while (encoded.len && encoded.data[0] == ' ') {
        encoded = (ngx_str_t){encoded.len - 1, encoded.data + 1};
    }
    u_char buffer[ngx_base64_decoded_length(ENCODED_BYTES_MAX)];
    ngx_str_t decoded = {0, buffer};
    if (encoded.len <= ENCODED_BYTES_MAX && ngx_decode_base64(&decoded, &encoded) == NGX_OK) {
        credentials = parse_credentials(decoded, site);
        sodium_memzero(buffer, decoded.len);
    }
    return credentials;
}

bool ngx_http_hivemind_is_listed_user(const struct ngx_http_hivemind_credentials *credentials,
                                      const struct hm_site_login *login)
{
    const struct hm_bytes name = {credentials->name, credentials->name_size};
    return credentials->has_site_password && name.size &&
           hm_password_digest_matches(&credentials->digest, hm_site_login_find_digest(login, name));
}

/* Percent-encodes the bytes that a quoted string cannot contain literally. */
static void write_quoted(struct hm_bytes text, struct hm_buf *out)
{
    HM_EACH(text.data, text.size, byte) {
        if (*byte < ' ' || *byte > '~' || *byte == '"' || *byte == '\\') {
            hm_buf_printf(out, "%%%02X", *byte);
        } else {
            hm_put_u8(out, *byte);
        }
    }
}

/* A browser remembers one password for each realm, so each list of users needs its own realm. */
bool ngx_http_hivemind_add_challenge(ngx_http_request_t *r, const struct hm_site_declaration *site,
                                     const struct hm_site_login *login)
{
    const struct hm_declared_route *route =
        HM_FIND(site->routes, site->routes_count, one, &one->options.login == login);
    HM_LOCAL(hm_buf, text);
    hm_buf_append_text(&text, SCHEME "realm=\"");
    write_quoted((struct hm_bytes){r->headers_in.server.data, r->headers_in.server.len}, &text);
    if (route) {
        write_quoted(route->prefix, &text);
    }
    hm_buf_append_text(&text, "\"");
    const char *value = ngx_http_hivemind_copy_text(r->pool, hm_buf_view(&text));
    return value && ngx_http_hivemind_add_header(r, "WWW-Authenticate", value);
}
