#include "ngx_hivemind/http/servers/zone_wildcards.h"

#include "core/base/bytes.h"
#include "core/base/search.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <hivemind/base.h>

#if (NGX_PCRE)

static struct hm_bytes view_name(const ngx_http_server_name_t *item)
{
    return (struct hm_bytes){item->name.data, item->name.len};
}

static bool is_label_byte(u_char byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= '0' && byte <= '9') || byte == '-' ||
           byte == '_';
}

/* Writes the zone to the empty `zone`, in lowercase. Returns false unless the name is a regular
 * expression in exactly the generated form, and no label exceeds `label_bytes_max`. */
static bool read_zone(const ngx_http_server_name_t *item, size_t label_bytes_max,
                      struct hm_buf *zone)
{
    const struct hm_bytes text = view_name(item);
    if (!item->regex || !hm_bytes_has_prefix(text, hm_bytes_of_text(HM_NGINX_ZONE_PATTERN)) ||
        text.data[text.size - 1] != '$') {
        return false;
    }
    size_t label_bytes = 0;
    for (size_t i = strlen(HM_NGINX_ZONE_PATTERN); i + 1 < text.size; i++) {
        /* nginx ignores letter case in an expression with a capital letter, such as the K. */
        const u_char byte = ngx_tolower(text.data[i]);
        if (is_label_byte(byte) && label_bytes < label_bytes_max) {
            hm_put_u8(zone, byte);
            label_bytes++;
        } else if (byte == '\\' && text.data[i + 1] == '.' && label_bytes > 0) {
            hm_put_u8(zone, '.');
            label_bytes = 0;
            i++;
        } else {
            return false;
        }
    }
    return label_bytes > 0;
}

/* nginx hashes each label of a wildcard, and does not start if a label exceeds a bucket. A bucket
 * also has the label's length, its value, and a final pointer. */
static size_t find_label_bytes_max(const ngx_http_core_main_conf_t *core)
{
    constexpr size_t overhead = sizeof(u_short) + 2 * sizeof(void *);
    return ngx_max(core->server_names_hash_bucket_size, overhead) - overhead;
}

/* Returns true if the zone's wildcard could take a request from this name, or conflicts with the
 * name. nginx tries exact names, the longest leading wildcard, trailing wildcards, and then
 * regular expressions. `is_own` says that the name belongs to the zone's server. */
static bool competes_with_zone(const ngx_http_server_name_t *item, bool is_own,
                               struct hm_bytes zone)
{
    const struct hm_bytes name = view_name(item);
    if (item->regex) { /* another expression of the same server may have captures */
        HM_LOCAL(hm_buf, other_zone);
        return !is_own || !read_zone(item, SIZE_MAX, &other_zone);
    }
    if (name.size && name.data[name.size - 1] == '*') {
        return !is_own;
    }
    const size_t skipped = hm_bytes_has_prefix(name, hm_bytes_of_text("*.")) ? 1 : 0;
    if (name.size <= skipped || name.data[skipped] != '.') {
        return hm_bytes_equal(name, zone);
    }
    const struct hm_bytes domain = {name.data + skipped + 1, name.size - skipped - 1};
    return is_own ? hm_bytes_equal(domain, zone) : hm_text_is_within(zone, domain);
}

static bool has_competitor_at(const ngx_http_conf_addr_t *address,
                              const ngx_http_core_srv_conf_t *server, struct hm_bytes zone)
{
    ngx_http_core_srv_conf_t **servers = address->servers.elts;
    if (!HM_FIND(servers, address->servers.nelts, one, *one == server)) {
        return false;
    }
    HM_EACH(servers, address->servers.nelts, other) {
        const ngx_array_t *names = &(*other)->server_names;
        if (HM_FIND((ngx_http_server_name_t *)names->elts, names->nelts, item,
                    competes_with_zone(item, *other == server, zone))) {
            return true;
        }
    }
    return false;
}

static bool has_competitor(const ngx_array_t *ports, const ngx_http_core_srv_conf_t *server,
                           struct hm_bytes zone)
{
    HM_EACH((ngx_http_conf_port_t *)ports->elts, ports->nelts, port) {
        if (HM_FIND((ngx_http_conf_addr_t *)port->addrs.elts, port->addrs.nelts, address,
                    has_competitor_at(address, server, zone))) {
            return true;
        }
    }
    return false;
}

static ngx_int_t replace_expression(ngx_conf_t *cf, const ngx_http_core_main_conf_t *core,
                                    ngx_http_server_name_t *item)
{
    HM_LOCAL(hm_buf, zone);
    if (!read_zone(item, find_label_bytes_max(core), &zone) ||
        has_competitor(core->ports, item->server, hm_buf_view(&zone))) {
        return NGX_OK;
    }
    u_char *wildcard = ngx_pcalloc(cf->pool, zone.size + sizeof ".");
    if (wildcard == nullptr) {
        return NGX_ERROR;
    }
    wildcard[0] = '.';
    ngx_memcpy(wildcard + 1, zone.data, zone.size);
    item->name = (ngx_str_t){zone.size + 1, wildcard};
    item->regex = nullptr;
    return NGX_OK;
}

#endif

ngx_int_t ngx_http_hivemind_use_zone_wildcards(ngx_conf_t *cf,
                                               const ngx_http_core_main_conf_t *core)
{
#if (NGX_PCRE)
    HM_EACH((ngx_http_core_srv_conf_t **)core->servers.elts, core->servers.nelts, server) {
        const ngx_array_t *names = &(*server)->server_names;
        HM_EACH((ngx_http_server_name_t *)names->elts, names->nelts, item) {
            if (core->ports && replace_expression(cf, core, item) != NGX_OK) {
                return NGX_ERROR;
            }
        }
    }
#endif
    return NGX_OK;
}
