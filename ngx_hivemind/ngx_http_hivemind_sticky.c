#include "ngx_hivemind/ngx_http_hivemind_sticky.h"

#include "ngx_hivemind/ngx_http_hivemind_request_loops.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
/* The longest text of a cookie, or of its variable's name. */
#define TEXT_BYTES 160

bool ngx_http_hivemind_set_sticky(ngx_conf_t *cf, struct ngx_http_hivemind_sticky *sticky,
                                  ngx_str_t argument)
{
    u_char text[TEXT_BYTES];
    const char *name = (char *)argument.data + 7;
    if (argument.len <= 7 || argument.len > 7 + HM_NAME_MAX ||
        ngx_strncmp(argument.data, "sticky=", 7) != 0 || name[strspn(name, NAME_LETTERS)]) {
        return false;
    }
    ngx_str_t variable = {ngx_sprintf(text, "cookie_%s", name) - text, text};
    *sticky = (struct ngx_http_hivemind_sticky){name, ngx_http_get_variable_index(cf, &variable)};
    return sticky->index != NGX_ERROR;
}

uint64_t ngx_http_hivemind_read_cookie(ngx_http_request_t *r,
                                       const struct ngx_http_hivemind_sticky *sticky)
{
    const ngx_http_variable_value_t *value = ngx_http_get_indexed_variable(r, sticky->index);
    struct hm_name digits;
    bool has = value && !value->not_found && hm_name_set(&digits, (char *)value->data, value->len);
    return has ? strtoull(digits.text, NULL, 16) : 0;
}

ngx_table_elt_t *ngx_http_hivemind_write_cookie(ngx_http_request_t *r,
                                                const struct ngx_http_hivemind_sticky *sticky,
                                                uint64_t cookie)
{
    u_char *text = ngx_pnalloc(r->pool, TEXT_BYTES);
    if (text == NULL) {
        return NULL;
    }
    ngx_sprintf(text, "%s=%016uxL; Path=/; HttpOnly; SameSite=Lax%s%Z", sticky->name, cookie,
                r->connection->ssl ? "; Secure" : "");
    return ngx_http_hivemind_add_header(r, "Set-Cookie", (char *)text);
}
