#include "ngx_hivemind/ngx_http_hivemind_sticky.h"

#include "ngx_hivemind/ngx_http_hivemind_request_loops.h"
#include "ngx_hivemind/ngx_http_hivemind_scheme.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define TEXT_BYTES   160 /* the longest text of a cookie */
#define DIGITS       16

bool ngx_http_hivemind_set_sticky(ngx_conf_t *cf, struct ngx_http_hivemind_sticky *sticky,
                                  ngx_str_t argument)
{
    const char *name = (char *)argument.data + 7;
    if (argument.len <= 7 || argument.len > 7 + HM_NAME_MAX ||
        ngx_strncmp(argument.data, "sticky=", 7) != 0 || name[strspn(name, NAME_LETTERS)]) {
        return false;
    }
    ngx_str_t variable = ngx_string("http_cookie");
    *sticky = (struct ngx_http_hivemind_sticky){name, ngx_http_get_variable_index(cf, &variable)};
    return sticky->index != NGX_ERROR;
}

uint64_t ngx_http_hivemind_read_cookie(ngx_http_request_t *r,
                                       const struct ngx_http_hivemind_sticky *sticky)
{
    const ngx_http_variable_value_t *value = ngx_http_get_indexed_variable(r, sticky->index);
    size_t size = strlen(sticky->name), all = value && !value->not_found ? value->len : 0;
    for (size_t at = 0; at + size + DIGITS < all; at++) {
        const u_char *name = value->data + at;
        char digits[DIGITS + 1] = "";
        if ((at == 0 || name[-1] == ' ' || name[-1] == ';') && name[size] == '=' &&
            memcmp(name, sticky->name, size) == 0 &&
            strspn(memcpy(digits, name + size + 1, DIGITS), "0123456789abcdef") == DIGITS &&
            (at + size + 1 + DIGITS == all || name[size + 1 + DIGITS] == ';')) {
            return strtoull(digits, NULL, 16);
        }
    }
    return 0;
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
                ngx_http_hivemind_is_https(r) ? "; Secure" : "");
    return ngx_http_hivemind_add_header(r, "Set-Cookie", (char *)text);
}
