#include "modules/roles/http/server/permissions.h"

#include "core/conf/plain_file.h"
#include "core/service/name_list.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>

#define HM_HTTP_TOKENS_MAX 4096u
#define TOKEN_BYTES_MIN    16u
#define TOKEN_BYTES_MAX    255u
#define FILE_BYTES_MAX     (4u << 20)

struct token {
    uint8_t hash[crypto_generichash_BYTES];
    struct hm_http_grant grant;
};

struct hm_http_permissions {
    uint8_t key[crypto_generichash_KEYBYTES];
    struct token *tokens;
    size_t count;
};

static const char *const names[] = {
    [HM_HTTP_PUBLIC] = "nothing", [HM_HTTP_READ] = "read",   [HM_HTTP_ANNOUNCE] = "announce",
    [HM_HTTP_WRITE] = "write",    [HM_HTTP_ADMIN] = "admin",
};

const char *hm_http_permission_name(enum hm_http_permission right)
{
    return names[right];
}

/* ---- reading ---- */

/* Is this a valid token (RFC 6750)? Such a token can be sent in a header and in a cookie. */
static bool is_token(struct hm_bytes word)
{
    return !HM_FIND(word.data, word.size, c,
                    !(*c >= '0' && *c <= '9') && !((*c | 0x20) >= 'a' && (*c | 0x20) <= 'z') &&
                        !memchr("-._~+/=", *c, sizeof "-._~+/=" - 1));
}

static bool read_right(struct hm_bytes word, enum hm_http_permission *out, struct hm_buf *error)
{
    char text[16];
    const char *near = NULL;
    (void)hm_text_copy(word, text, sizeof text);
    for (unsigned i = HM_HTTP_READ; i <= HM_HTTP_ADMIN; i++) {
        if (strcmp(text, names[i]) == 0) {
            *out = (enum hm_http_permission)i;
            return true;
        }
        near = hm_text_best_match(text, near, names[i]);
    }
    /* The message does not quote the word, which may be the token. */
    hm_buf_append_text(error, "the second field must be read, announce, write or admin");
    if (near) {
        hm_buf_printf(error, ": did you mean %s?", near);
    }
    return false;
}

static bool read_line(struct hm_http_permissions *permissions, unsigned line, struct hm_bytes rest,
                      struct hm_buf *error)
{
    struct hm_bytes token = hm_text_word(&rest);
    struct hm_bytes right = hm_text_word(&rest);
    struct hm_bytes scope;
    HM_LOCAL(hm_buf, scopes);
    struct token new = {.grant.line = line};
    struct hm_http_grant before;
    if (token.size == 0 || *token.data == '#') {
        return true;
    }
    if (hm_text_is(token, "*") && hm_text_is(right, names[HM_HTTP_READ])) {
        token = HM_HTTP_NO_TOKEN;
    } else if (token.size < TOKEN_BYTES_MIN || token.size > TOKEN_BYTES_MAX || !is_token(token)) {
        hm_buf_printf(error,
                      "a token must consist of %u to %u letters, digits or -._~+/=; generate a "
                      "random token with `openssl rand -hex 32`",
                      TOKEN_BYTES_MIN, TOKEN_BYTES_MAX);
        return false;
    }
    if (!read_right(right, &new.grant.right, error)) {
        return false;
    }
    while ((scope = hm_text_word(&rest)).size && *scope.data != '#') {
        hm_buf_printf(&scopes, "%s%.*s", scopes.size ? " " : "", HM_TEXT(scope));
    }
    if (!hm_text_copy(hm_buf_view(&scopes), new.grant.scope, sizeof new.grant.scope)) {
        hm_buf_printf(error, "the scopes of a token exceed the limit of %u bytes in total",
                      HM_HTTP_SCOPE_BYTES_MAX);
        return false;
    }
    if (hm_http_permissions_find(permissions, token, &before)) {
        hm_buf_printf(error,
                      "duplicate token, already on line %u; use a separate token for each "
                      "permission or scope",
                      before.line);
        return false;
    }
    if (permissions->count == HM_HTTP_TOKENS_MAX) {
        hm_buf_printf(error, "the file exceeds the limit of %u tokens", HM_HTTP_TOKENS_MAX);
        return false;
    }
    crypto_generichash(new.hash, sizeof new.hash, token.data, token.size, permissions->key,
                       sizeof permissions->key);
    HM_APPEND(permissions->tokens, permissions->count) = new;
    return true;
}

struct hm_http_permissions *hm_http_permissions_read(struct hm_bytes text, struct hm_buf *error)
{
    const char *unreadable = hm_text_skip_mark(&text);
    if (unreadable) {
        hm_buf_append_text(error, unreadable);
        return nullptr;
    }
    struct hm_http_permissions *permissions = hm_alloc(1, sizeof *permissions);
    struct hm_bytes line;
    randombytes_buf(permissions->key, sizeof permissions->key);
    for (unsigned number = 1; hm_text_line(&text, &line); number++) {
        HM_LOCAL(hm_buf, why);
        if (!read_line(permissions, number, line, &why)) {
            const char *cause = hm_text_find_lookalike(line);
            hm_buf_printf(error, "line %u: %s", number, cause ? cause : hm_buf_text(&why));
            hm_http_permissions_free(permissions);
            return NULL;
        }
    }
    if (permissions->count == 0) {
        hm_buf_append_text(
            error, "the file contains no token (a running node keeps its previous tokens); add a "
                   "line `TOKEN admin`, and generate TOKEN with `openssl rand -hex 32`");
        hm_http_permissions_free(permissions);
        return NULL;
    }
    return permissions;
}

struct hm_http_permissions *
hm_http_permissions_load(const char *path, struct hm_conf_remedy *remedy, struct hm_buf *error)
{
    struct hm_http_permissions *permissions = NULL;
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, why);
    struct stat what;
    hm_buf_reserve(&text, FILE_BYTES_MAX + 1); /* so that it leaves no copy in the heap */
    const char *unread = hm_plain_file_read(path, FILE_BYTES_MAX, &text, &what);
    if (unread) {
        const char *advice = "";
        if (errno == ENOENT) {
            advice = "; create the file with mode 0600 and one line `TOKEN PERMISSION` per token";
        } else if (errno == EACCES) {
            advice = "; the file must be owned by the user that runs the node";
        }
        hm_buf_printf(&why, "%s%s", unread, advice);
    } else if (what.st_mode & 077) {
        hm_buf_printf(
            &why,
            "the file is accessible to users other than its owner (mode %04o); run: chmod 600 %s",
            what.st_mode & 07777, path);
        if (remedy) {
            *remedy =
                (struct hm_conf_remedy){.kind = HM_CONF_REMEDY_RESTRICT_FILE, .subject = path};
        }
    } else if (text.size > FILE_BYTES_MAX) {
        hm_buf_append_text(&why, "the file is larger than 4 MiB");
    } else {
        permissions = hm_http_permissions_read(hm_buf_view(&text), &why);
    }
    hm_wipe(text.data, text.size);
    if (!permissions) {
        hm_buf_printf(error, "%s: %.*s", path, HM_TEXT(why));
    }
    return permissions;
}

void hm_http_permissions_free(struct hm_http_permissions *permissions)
{
    if (permissions) {
        hm_free(permissions->tokens);
        hm_free(permissions);
    }
}

/* ---- lookup ---- */

bool hm_http_permissions_find(const struct hm_http_permissions *permissions, struct hm_bytes token,
                              struct hm_http_grant *out)
{
    uint8_t hash[crypto_generichash_BYTES];
    bool found = false;
    crypto_generichash(hash, sizeof hash, token.data, token.size, permissions->key,
                       sizeof permissions->key);
    for (size_t i = 0; i < permissions->count; i++) {
        if (sodium_memcmp(hash, permissions->tokens[i].hash, sizeof hash) == 0) {
            *out = permissions->tokens[i].grant;
            found = true;
        }
    }
    return found;
}

static bool grant_covers(const struct hm_http_grant *grant, const char *subject, bool site)
{
    for (const char *at = grant->scope; *at;) {
        struct hm_bytes pattern = {(const uint8_t *)at, strcspn(at, " ")};
        if (hm_pattern_matches(pattern, hm_bytes_of_text(subject), site)) {
            return true;
        }
        at += pattern.size + (at[pattern.size] == ' ');
    }
    return !*grant->scope;
}

bool hm_http_grant_covers(const struct hm_http_grant *grant, const char *subject)
{
    return subject ? grant_covers(grant, subject, false) : !*grant->scope;
}

bool hm_http_grant_covers_site(const struct hm_http_grant *grant, const char *site)
{
    return grant_covers(grant, site, true);
}
