#include "ngx_hivemind/http/request/identity_headers.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

struct saved_headers {
    ngx_list_part_t client;
    bool omits_authorization;
    bool is_clean; /* the request's list has exactly the harmless headers of the client */
};

/* Marks the cleanup entry with the client's headers. Unlike the context of a module, such an entry
 * survives internal redirects. */
static void keep_client_headers(void *data)
{
}

static struct saved_headers *find_saved_headers(const ngx_http_request_t *r)
{
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        if (cleanup->handler == keep_client_headers) {
            return cleanup->data;
        }
    }
    return NULL;
}

bool ngx_http_hivemind_has_trusted_headers(const ngx_http_request_t *r)
{
    return find_saved_headers(r) != NULL;
}

const ngx_list_part_t *ngx_http_hivemind_client_headers(const ngx_http_request_t *r)
{
    const struct saved_headers *saved = find_saved_headers(r);
    return saved ? &saved->client : &r->headers_in.headers.part;
}

static bool append_header(ngx_list_t *list, const ngx_table_elt_t *header)
{
    ngx_table_elt_t *copy = ngx_list_push(list);
    if (copy) {
        *copy = *header;
    }
    return copy != NULL;
}

/* `key` has the name in any case, and `lowercase` the same name in lower case. */
static bool append_identity(ngx_list_t *list, const char *key, const char *lowercase,
                            ngx_str_t value)
{
    size_t size = ngx_strlen(lowercase);
    const ngx_table_elt_t header = {.hash = ngx_hash_key((u_char *)lowercase, size),
                                    .key = {size, (u_char *)key},
                                    .value = value,
                                    .lowcase_key = (u_char *)lowercase};
    return append_header(list, &header);
}

static bool copy_harmless_headers(const struct saved_headers *saved, ngx_list_t *out)
{
    for (const ngx_list_part_t *part = &saved->client; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            struct hm_bytes name = {header->key.data, header->key.len};
            bool is_omitted = hm_forwarded_may_carry_identity(name) ||
                              (saved->omits_authorization &&
                               ngx_http_hivemind_header_is(header, "Authorization"));
            if (!is_omitted && !append_header(out, header)) {
                return false;
            }
        }
    }
    return true;
}

static bool copy_identity(const ngx_list_t *answer, ngx_list_t *out)
{
    /* The names of Authelia, oauth2-proxy and Authentik. The backend receives the first name. */
    static const struct {
        const char *lowercase;
        const char *names[3];
    } fields[] = {
        {"remote-user", {"Remote-User", "X-Auth-Request-User", "X-authentik-username"}},
        {"remote-name", {"Remote-Name", "X-Auth-Request-Preferred-Username", "X-authentik-name"}},
        {"remote-email", {"Remote-Email", "X-Auth-Request-Email", "X-authentik-email"}},
        {"remote-groups", {"Remote-Groups", "X-Auth-Request-Groups", "X-authentik-groups"}},
    };
    HM_EACH(fields, HM_COUNT(fields), field) {
        const ngx_table_elt_t *source = NULL;
        for (size_t i = 0; !source && i < HM_COUNT(field->names); i++) {
            source = ngx_http_hivemind_find_header(answer, field->names[i]);
        }
        if (source && !append_identity(out, field->names[0], field->lowercase, source->value)) {
            return false;
        }
    }
    return true;
}

static struct saved_headers *save_headers(ngx_http_request_t *r)
{
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(r->pool, sizeof(struct saved_headers));
    if (cleanup == NULL) {
        return NULL;
    }
    struct saved_headers *saved = cleanup->data;
    *saved = (struct saved_headers){.client = r->headers_in.headers.part};
    cleanup->handler = keep_client_headers;
    return saved;
}

/* Returns NULL if memory is exhausted. The list is rebuilt, because nginx also proxies a request
 * header whose `hash` is 0. */
static struct saved_headers *reset_headers(ngx_http_request_t *r, bool has_password)
{
    struct saved_headers *saved = find_saved_headers(r);
    if (!saved && !(saved = save_headers(r))) {
        return NULL;
    }
    saved->omits_authorization |= has_password;
    saved->is_clean = false;
    ngx_list_t *headers = &r->headers_in.headers;
    if (ngx_list_init(headers, r->pool, 20, sizeof(ngx_table_elt_t)) != NGX_OK) {
        ngx_memzero(&headers->part, sizeof headers->part);
        return NULL;
    }
    saved->is_clean = copy_harmless_headers(saved, headers);
    return saved->is_clean ? saved : NULL;
}

bool ngx_http_hivemind_remove_identity(ngx_http_request_t *r, bool has_password)
{
    return reset_headers(r, has_password) != NULL;
}

bool ngx_http_hivemind_set_identity(ngx_http_request_t *r, const ngx_list_t *answer)
{
    struct saved_headers *saved = find_saved_headers(r);
    if (!saved || !saved->is_clean) {
        saved = reset_headers(r, false);
    }
    if (saved == NULL) {
        return false;
    }
    saved->is_clean = false;
    return copy_identity(answer, &r->headers_in.headers);
}

bool ngx_http_hivemind_set_user(ngx_http_request_t *r, struct hm_bytes name)
{
    struct saved_headers *saved = find_saved_headers(r);
    if (!saved || !saved->is_clean || !saved->omits_authorization) {
        saved = reset_headers(r, true);
    }
    char *copy = ngx_http_hivemind_copy_text(r->pool, name);
    if (saved == NULL || copy == NULL) {
        return false;
    }
    saved->is_clean = false;
    return append_identity(&r->headers_in.headers, "Remote-User", "remote-user",
                           (ngx_str_t){name.size, (u_char *)copy});
}
