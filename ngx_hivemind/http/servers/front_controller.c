/* The block decides, because only the block sees the files, and because the proxy would learn of
 * the script only after the script has run. The decision does not depend on the client. */
#include "ngx_hivemind/http/servers/front_controller.h"

#include "core/base/search.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/protocol/service_blocks.h"
#include "ngx_hivemind/routing/guard_lookup.h"

#define SCRIPT hm_bytes_of_text("/index.php")

/* This worker's cached lookup. */
static struct hm_guard_lookup lookup;

/* Returns false unless the request is about to run the front controller. */
static bool read_service(ngx_http_request_t *r, struct hm_name *out)
{
    static ngx_str_t name = ngx_string(HM_NGINX_PHP_SERVICE_VARIABLE);
    const ngx_http_variable_value_t *value =
        ngx_http_get_variable(r, &name, ngx_hash_key(name.data, name.len));
    return value && !value->not_found && value->len &&
           hm_name_set(out, (const char *)value->data, value->len);
}

/* Returns the prefix of the path's guard if that guard admits more clients than the script does,
 * and otherwise an empty text. The guards cover `strip`, undeclared names and other sites' routes.
 */
static struct hm_bytes find_wider_guard(const struct hm_name *service, struct hm_bytes path)
{
    const struct hm_bytes guards = hm_guard_lookup_find(&ngx_hivemind_table, service, &lookup);
    struct hm_guard longest = {};
    struct hm_bytes rest = guards;
    for (struct hm_guard guard; hm_guards_next(&rest, &guard);) {
        if (guard.prefix.size > longest.prefix.size && hm_path_has_prefix(path, guard.prefix)) {
            longest = guard;
        }
    }
    if (longest.prefix.size <= strlen("/")) {
        return (struct hm_bytes){};
    }
    HM_LOCAL(hm_buf, clients);
    hm_guards_find_clients(guards, SCRIPT, &clients);
    return hm_site_allow_includes(hm_buf_view(&clients), longest.allow) ? (struct hm_bytes){}
                                                                        : longest.prefix;
}

static bool passes_unchanged(const struct hm_site_declaration *site, const struct hm_name *service,
                             struct hm_bytes path)
{
    const struct hm_declared_route *route = hm_site_find_route(site, path);
    return !(route && route->strip) &&
           hm_name_equal_nocase(hm_site_service_of(site, route), service);
}

/* Returns the prefix of the route that exempts the path from the script's login on the request's
 * site, or an empty text. The guards lack that login if a wildcard of another service states the
 * login, or if the service also has a public site. */
static struct hm_bytes find_exempt_route(const ngx_http_request_t *r, const struct hm_name *service,
                                         struct hm_bytes path)
{
    const struct hm_site *site = ngx_hivemind_find_site(r->headers_in.server);
    const struct hm_site_declaration *rules = &site->declaration;
    if (!site->has_login || !passes_unchanged(rules, service, path) ||
        !passes_unchanged(rules, service, SCRIPT) || !hm_site_find_login(rules, SCRIPT).login) {
        return (struct hm_bytes){};
    }
    const struct hm_site_options *options = hm_site_find_options(rules, path, HM_SITE_OPTION_LOGIN);
    const struct hm_declared_route *route =
        HM_FIND(rules->routes, rules->routes_count, one, &one->options == options);
    return route && !hm_site_options_login(options) ? route->prefix : (struct hm_bytes){};
}

/* `prefix` is empty, or begins the request's path. A file that cannot be tested may exist. */
static bool names_files(ngx_http_request_t *r, struct hm_bytes prefix)
{
    if (prefix.size == 0) {
        return false;
    }
    ngx_str_t file;
    size_t root_size;
    if (ngx_http_map_uri_to_path(r, &file, &root_size, 0) == nullptr) {
        return true;
    }
    file.data[root_size + prefix.size] = '\0';
    struct stat about;
    return lstat((const char *)file.data, &about) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

ngx_int_t ngx_http_hivemind_check_front_controller(ngx_http_request_t *r)
{
    struct hm_name service;
    if (!ngx_http_hivemind_get_request_server(r)->runs_php ||
        !hm_table_has_rules(&ngx_hivemind_table) || !read_service(r, &service)) {
        return NGX_DECLINED;
    }
    const struct hm_bytes path = ngx_http_hivemind_get_path(r);
    struct hm_bytes prefix = find_wider_guard(&service, path);
    if (!names_files(r, prefix)) {
        prefix = find_exempt_route(r, &service, path);
        if (!names_files(r, prefix)) {
            return NGX_DECLINED;
        }
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "hivemind: not running /index.php of the service %s for a missing file: that "
                  "script is restricted, and the route for %*s opens only existing files. If the "
                  "application generates this page, add a longer route for the page that states "
                  "the same `allow` and `login`",
                  service.text, prefix.size, prefix.data);
    return NGX_HTTP_NOT_FOUND;
}
