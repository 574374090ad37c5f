#include "ngx_hivemind/http/identity_headers.h"

#include "ngx_hivemind/http/headers.h"
#include "ngx_hivemind/routing/forwarded_headers.h"

/* Marks the cleanup entry with the client's headers. Unlike the context of a module, such an entry
 * survives internal redirects. */
static void keep_client_headers(void *data)
{
}

static const ngx_list_part_t *find_saved_headers(const ngx_http_request_t *r)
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
    const ngx_list_part_t *saved = find_saved_headers(r);
    return saved ? saved : &r->headers_in.headers.part;
}

static bool append_header(ngx_list_t *list, const ngx_table_elt_t *header)
{
    ngx_table_elt_t *copy = ngx_list_push(list);
    if (copy) {
        *copy = *header;
    }
    return copy != NULL;
}

static bool copy_harmless_headers(const ngx_list_part_t *part, ngx_list_t *out)
{
    for (; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            struct hm_bytes name = {header->key.data, header->key.len};
            if (!hm_forwarded_may_carry_identity(name) && !append_header(out, header)) {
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
        if (!source) {
            continue;
        }
        size_t size = ngx_strlen(field->lowercase);
        const ngx_table_elt_t header = {.hash = ngx_hash_key((u_char *)field->lowercase, size),
                                        .key = {size, (u_char *)field->names[0]},
                                        .value = source->value,
                                        .lowcase_key = (u_char *)field->lowercase};
        if (!append_header(out, &header)) {
            return false;
        }
    }
    return true;
}

/* The list is rebuilt, because nginx also proxies a request header whose `hash` is 0. */
bool ngx_http_hivemind_set_identity(ngx_http_request_t *r, const ngx_list_t *answer)
{
    ngx_list_t *headers = &r->headers_in.headers;
    if (!find_saved_headers(r)) {
        ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(r->pool, sizeof headers->part);
        if (cleanup == NULL) {
            return false;
        }
        cleanup->handler = keep_client_headers;
        *(ngx_list_part_t *)cleanup->data = headers->part;
    }
    if (ngx_list_init(headers, r->pool, 20, sizeof(ngx_table_elt_t)) != NGX_OK) {
        ngx_memzero(&headers->part, sizeof headers->part);
        return false;
    }
    return copy_harmless_headers(find_saved_headers(r), headers) &&
           (answer == NULL || copy_identity(answer, headers));
}
