#include "ngx_hivemind/common/upstream_directive.h"

#include "core/conf/value.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/routing/load_balancer.h"

static struct sockaddr_in placeholder_address = {.sin_family = AF_INET};
ngx_addr_t ngx_hivemind_placeholder_addr = {(struct sockaddr *)&placeholder_address,
                                            sizeof placeholder_address, ngx_string("hivemind")};

/* Returns false if the name is not valid for an announcement. Names with variables are not
 * checked. */
static bool may_exist(ngx_str_t name, bool vhost)
{
    char text[256];
    if (ngx_strlchr(name.data, name.data + name.len, '$')) {
        return true;
    }
    if (name.len >= sizeof text) {
        return false;
    }
    *ngx_cpymem(text, name.data, name.len) = '\0';
    return hm_conf_name_fits(vhost ? HM_CONF_DOMAIN : HM_CONF_SERVICE, text);
}

bool ngx_hivemind_read_time(ngx_str_t argument, const char *name, ngx_msec_t *out)
{
    size_t size = ngx_strlen(name);
    if (argument.len <= size || ngx_strncmp(argument.data, name, size) != 0) {
        return false;
    }
    ngx_int_t time = ngx_parse_time(&(ngx_str_t){argument.len - size, argument.data + size}, 0);
    *out = (ngx_msec_t)time;
    return time != NGX_ERROR;
}

/* Parses an argument that consists of `name`, including its equals sign, and a nonempty value. */
static bool read_value(ngx_str_t argument, const char *name, ngx_str_t *out)
{
    size_t size = ngx_strlen(name);
    if (argument.len <= size || ngx_strncmp(argument.data, name, size) != 0 || out->data) {
        return false;
    }
    *out = (ngx_str_t){argument.len - size, argument.data + size};
    return true;
}

static bool has_variables(ngx_str_t value)
{
    return ngx_strlchr(value.data, value.data + value.len, '$') != NULL;
}

bool ngx_hivemind_set_parameter(struct ngx_hivemind_upstream *upstream, ngx_str_t argument)
{
    ngx_str_t value = {argument.len - 10, argument.data + 10};
    if (argument.len > 10 && ngx_strncmp(argument.data, "max_fails=", 10) == 0) {
        ngx_int_t fails = ngx_atoi(value.data, value.len);
        upstream->max_fails = (ngx_uint_t)fails;
        return fails != NGX_ERROR && fails <= INT32_MAX;
    }
    if (read_value(argument, "tag=", &upstream->tag)) {
        return has_variables(upstream->tag) || upstream->tag.len <= HM_NAME_MAX;
    }
    if (read_value(argument, "hash=", &upstream->hash)) {
        /* A constant key would send all requests to one instance. */
        return has_variables(upstream->hash);
    }
    if (ngx_strcmp(argument.data, "close=failing") == 0) {
        upstream->closes_failing = true;
        return true;
    }
    return ngx_hivemind_read_time(argument, "fail_timeout=", &upstream->fail_timeout) ||
           ngx_hivemind_read_time(argument, "wait=", &upstream->wait);
}

char *ngx_hivemind_set_upstream(ngx_conf_t *cf, struct ngx_hivemind_upstream *upstream,
                                bool has_method)
{
    ngx_str_t argument = ((ngx_str_t *)cf->args->elts)[1];
    bool service = ngx_strncmp(argument.data, "service=", 8) == 0;
    bool vhost = ngx_strncmp(argument.data, "vhost=", 6) == 0;
    size_t prefix = vhost ? 6 : 8;
    if (upstream->name.data) {
        return "is duplicate";
    }
    if (has_method) {
        return "must come before \"keepalive\" and cannot be combined with another load balancing "
               "method";
    }
    if ((!service && !vhost) || argument.len == prefix) {
        ngx_conf_log_error(
            NGX_LOG_EMERG, cf, 0,
            "\"hivemind\" in an upstream expects service=NAME or vhost=$host, not \"%V\"",
            &argument);
        return NGX_CONF_ERROR;
    }
    ngx_str_t name = {argument.len - prefix, argument.data + prefix};
    if (!may_exist(name, vhost)) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "invalid name in \"%V\": %s", &argument,
                           vhost ? "expected a domain name, which may contain variables"
                                 : "a service name has up to 63 letters, digits, inner hyphens and "
                                   "underscores, including at least one letter");
        return NGX_CONF_ERROR;
    }
    upstream->name = name;
    upstream->by_vhost = vhost;
    upstream->max_fails = HM_BALANCE_MAX_FAILS;
    upstream->fail_timeout = HM_BALANCE_FAIL_TIMEOUT_MS;
    ngx_hivemind_need_block(cf);
    ngx_hivemind_conf_of(cf->cycle)->has_sites |= vhost;
    return NGX_CONF_OK;
}
