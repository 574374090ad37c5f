#include "core/sites/site_declaration.h"

#include "core/conf/networks.h"
#include "core/service/site_settings.h"
#include "core/wire/site_requests.h"

#include <hivemind/sites.h>

/* With these limits, the rules of every declaration fit into nginx's HM_SITE_RULES_BYTES. */
#define ALLOW_BYTES_MAX        3500u
#define PREFIX_BYTES_MAX       255u
#define SITE_ROUTES_BYTES_MAX  8192u
#define SITE_HEADERS_BYTES_MAX 4096u
#define NEW_KEYS_BYTES_MAX     7000u
/* The keywords and separators of one route in those rules. */
#define ROUTE_OVERHEAD_BYTES 48u

/* ---- single values ---- */

static bool is_lowercase(struct hm_bytes text)
{
    return !HM_FIND(text.data, text.size, byte, *byte <= ' ' || (*byte >= 'A' && *byte <= 'Z'));
}

static const char *find_name_error(struct hm_bytes name)
{
    if (name.size == 0 || !hm_name_is_vhost(name) || !is_lowercase(name)) {
        return "expected a lowercase domain name, such as shop.example or *.shop.example";
    }
    return NULL;
}

static const char *find_service_error(const struct hm_name *service)
{
    if (!hm_name_is_service(service) || !is_lowercase(hm_name_bytes(service))) {
        return "expected a service name: 1 to 63 lowercase letters, digits, hyphens and "
               "underscores";
    }
    if (hm_name_is(service, HM_SITES_SERVICE)) {
        return "that service is the proxy itself, so a site cannot publish it";
    }
    return NULL;
}

static const char *find_allow_error(struct hm_bytes allow)
{
    if (allow.size == 0 || hm_site_allow_is_public(allow)) {
        return NULL;
    }
    if (allow.size > ALLOW_BYTES_MAX) {
        return "an allowlist is limited to 3,500 bytes: combine addresses into CIDR prefixes";
    }
    if (!hm_utf8_is_plain(allow) || hm_networks_find(allow, NULL) == HM_MATCH_INVALID_LIST) {
        return "expected `any` alone, or a list of addresses, `private`, and CIDR prefixes with "
               "all host bits zero, such as 203.0.113.0/24";
    }
    return NULL;
}

/* ---- items of lists ---- */

static const char *find_redirect_error(const struct hm_site_declaration *site, uint32_t item)
{
    struct hm_bytes name = site->redirects[item].name;
    if (item == HM_SITE_REDIRECTS_MAX) {
        return "a site can have at most 64 redirects";
    }
    if (!hm_name_is_domain(site->name)) {
        return "a wildcard cannot be the target of a redirect";
    }
    if (hm_bytes_equal(name, site->name)) {
        return "a site cannot redirect to itself";
    }
    if (HM_FIND(site->redirects, item, earlier, hm_bytes_equal(earlier->name, name))) {
        return "the name is listed twice";
    }
    return find_name_error(name);
}

static const char *find_prefix_error(const struct hm_site_declaration *site, uint32_t item)
{
    struct hm_bytes prefix = site->routes[item].prefix;
    if (prefix.size == 0 || prefix.data[0] != '/') {
        return "expected a path that begins with '/', such as /api";
    }
    if (prefix.size == 1) {
        return "the prefix cannot be '/': set the keys on the site instead. To redirect '/' "
               "itself, use nginx's `return`";
    }
    if (prefix.size > PREFIX_BYTES_MAX) {
        return "a prefix is limited to 255 bytes";
    }
    if (HM_FIND(site->routes, item, earlier, hm_bytes_equal(earlier->prefix, prefix))) {
        return "another route of the site has the same prefix";
    }
    return hm_path_prefix_error(prefix);
}

bool hm_site_route_lifts_allowlist(const struct hm_declared_route *nested,
                                   const struct hm_declared_route *route)
{
    if (nested->omits_allow || nested->prefix.size <= route->prefix.size ||
        !hm_path_has_prefix(nested->prefix, route->prefix)) {
        return false;
    }
    return nested->service.size || (hm_site_route_is_exemption(nested) && route->service.size == 0);
}

bool hm_site_route_evades_login(const struct hm_site_declaration *site,
                                const struct hm_declared_route *route)
{
    return route->strip && hm_site_options_login(&site->options) &&
           hm_name_equal(&route->service, &site->service) &&
           !hm_site_options_login(hm_site_find_options(site, route->prefix, HM_SITE_OPTION_LOGIN));
}

static const char *find_target_error(const struct hm_site_declaration *site,
                                     const struct hm_declared_route *route)
{
    if (hm_site_route_evades_login(site, route)) {
        return "with `strip` and `login: none`, the route would open every page of the site: "
               "remove one of the two keys";
    }
    if (route->service.size) {
        return find_service_error(&route->service);
    }
    if (route->strip) {
        return "a route without a service cannot have `strip`";
    }
    if (route->redirect.size || !hm_site_options_are_empty(&route->options)) {
        return NULL;
    }
    if (route->omits_allow) {
        return "a route needs `service` or `allow`, or another key that has an effect";
    }
    if (hm_site_route_is_exemption(route) &&
        !HM_FIND(site->routes, site->routes_count, shorter,
                 shorter->prefix.size && hm_site_route_lifts_allowlist(route, shorter))) {
        return "a route without a service needs an allowlist. To open the prefix with `allow: "
               "any`, "
               "also state its `service`";
    }
    return NULL;
}

static const char *find_route_allow_error(const struct hm_declared_route *route)
{
    if (route->omits_allow && route->allow.size) {
        return "a route that omits `allow` cannot have an allowlist";
    }
    return find_allow_error(route->allow);
}

static size_t measure_route(const struct hm_declared_route *route)
{
    size_t bytes = ROUTE_OVERHEAD_BYTES + route->prefix.size + route->service.size;
    bytes += hm_site_options_measure(&route->options);
    if (route->redirect.size) {
        bytes += ROUTE_OVERHEAD_BYTES + route->redirect.size;
    }
    if (route->strip) {
        bytes += route->prefix.size;
    }
    if (!hm_site_allow_is_public(route->allow)) {
        bytes += route->prefix.size + route->allow.size;
    }
    return bytes;
}

static const char *find_size_error(const struct hm_site_declaration *site, uint32_t item)
{
    if (item == HM_SITE_ROUTES_MAX) {
        return "a site can have at most 32 routes";
    }
    if (HM_SUM(site->routes, item + 1, route, measure_route(route)) > SITE_ROUTES_BYTES_MAX) {
        return "the routes of a site are limited to 8,192 bytes: shorten their allowlists and "
               "headers";
    }
    return NULL;
}

/* ---- declarations ---- */

/* Keeps the first error. `message` is NULL if the field is valid. */
static void note_error(struct hm_site_error *error, enum hm_site_field field, uint32_t item,
                       const char *message)
{
    if (message && !error->message) {
        *error = (struct hm_site_error){field, item, message};
    }
}

static struct hm_option_error find_options_error(const struct hm_site_declaration *site,
                                                 const struct hm_site_options *options)
{
    struct hm_option_error error = hm_site_options_find_error(site, options);
    if (!error.message && options->login.service.size) {
        error.message = find_service_error(&options->login.service);
        error.option = HM_SITE_OPTION_LOGIN;
    }
    const struct hm_site_options headers = {.headers = options->headers,
                                            .headers_count = options->headers_count};
    if (!error.message && hm_site_options_measure(&headers) > SITE_HEADERS_BYTES_MAX) {
        error = (struct hm_option_error){"the headers are limited to 4,096 bytes",
                                         HM_SITE_OPTION_HEADERS, options->headers_count - 1};
    }
    if (!error.message && hm_site_options_measure_new_keys(options) > NEW_KEYS_BYTES_MAX) {
        error = (struct hm_option_error){"the lists of a site are limited to 7,000 bytes",
                                         hm_site_key_number(hm_site_find_newest_key(site))};
    }
    return error;
}

static void check_options(struct hm_site_error *error, const struct hm_site_declaration *site,
                          enum hm_site_field field, uint32_t item,
                          const struct hm_site_options *options)
{
    const struct hm_option_error found = find_options_error(site, options);
    if (found.message && !error->message) {
        *error = (struct hm_site_error){field, item, found.message, found.option, found.item};
    }
}

bool hm_site_declaration_is_valid(const struct hm_site_declaration *site,
                                  struct hm_site_error *error)
{
    *error = (struct hm_site_error){0};
    note_error(error, HM_SITE_FIELD_NAME, 0, find_name_error(site->name));
    if (!hm_site_only_redirects(site)) { /* otherwise the key's row checks the service */
        note_error(error, HM_SITE_FIELD_SERVICE, 0, find_service_error(&site->service));
    }
    note_error(error, HM_SITE_FIELD_ALLOW, 0, find_allow_error(site->allow));
    check_options(error, site, HM_SITE_FIELD_OPTIONS, 0, &site->options);
    for (uint32_t i = 0; i < site->redirects_count && !error->message; i++) {
        note_error(error, HM_SITE_FIELD_REDIRECTS, i, find_redirect_error(site, i));
    }
    for (uint32_t i = 0; i < site->routes_count && !error->message; i++) {
        const struct hm_declared_route *route = &site->routes[i];
        note_error(error, HM_SITE_FIELD_ROUTE_PREFIX, i, find_prefix_error(site, i));
        note_error(error, HM_SITE_FIELD_ROUTE_SERVICE, i, find_target_error(site, route));
        note_error(error, HM_SITE_FIELD_ROUTE_ALLOW, i, find_route_allow_error(route));
        note_error(error, HM_SITE_FIELD_ROUTE_REDIRECT, i, hm_site_redirect_find_error(route));
        check_options(error, site, HM_SITE_FIELD_ROUTE_OPTIONS, i, &route->options);
        note_error(error, HM_SITE_FIELD_ROUTES, i, find_size_error(site, i));
    }
    return error->message == NULL;
}

static int compare_redirects(const void *left, const void *right)
{
    const struct hm_domain *a = left, *b = right;
    return hm_bytes_compare(a->name, b->name);
}

static int compare_routes(const void *left, const void *right)
{
    const struct hm_declared_route *a = left, *b = right;
    return hm_bytes_compare(a->prefix, b->prefix);
}

void hm_site_declaration_sort(struct hm_site_declaration *site)
{
    HM_SORT(site->redirects, site->redirects_count, compare_redirects);
    HM_SORT(site->routes, site->routes_count, compare_routes);
}

static bool are_routes_equal(const struct hm_declared_route *a, const struct hm_declared_route *b)
{
    bool has_same_target = hm_name_equal(&a->service, &b->service) && a->strip == b->strip &&
                           hm_bytes_equal(a->redirect, b->redirect);
    bool has_same_allow = a->omits_allow == b->omits_allow && hm_bytes_equal(a->allow, b->allow);
    return hm_bytes_equal(a->prefix, b->prefix) && has_same_target && has_same_allow &&
           hm_site_options_equal(&a->options, &b->options);
}

bool hm_site_declaration_equal(const struct hm_site_declaration *a,
                               const struct hm_site_declaration *b)
{
    if (!hm_bytes_equal(a->name, b->name) || !hm_name_equal(&a->service, &b->service) ||
        !hm_bytes_equal(a->allow, b->allow) || !hm_site_options_equal(&a->options, &b->options)) {
        return false;
    }
    return a->redirects_count == b->redirects_count && a->routes_count == b->routes_count &&
           !HM_FIND(a->redirects, a->redirects_count, redirect,
                    !hm_bytes_equal(redirect->name, b->redirects[redirect - a->redirects].name)) &&
           !HM_FIND(a->routes, a->routes_count, route,
                    !are_routes_equal(route, &b->routes[route - a->routes]));
}

void hm_site_allow_restrict(struct hm_buf *allow, struct hm_bytes other)
{
    if (hm_site_allow_is_public(other) || hm_bytes_equal(hm_buf_view(allow), other)) {
        return;
    }
    if (hm_site_allow_is_public(hm_buf_view(allow))) {
        hm_buf_set(allow, other);
        return;
    }
    HM_LOCAL(hm_buf, common);
    hm_networks_intersect(hm_buf_view(allow), other, &common);
    hm_buf_set(allow, hm_buf_view(&common));
}

bool hm_site_allow_includes(struct hm_bytes allow, struct hm_bytes other)
{
    if (hm_site_allow_is_public(allow) || hm_bytes_equal(allow, other)) {
        return true;
    }
    return !hm_site_allow_is_public(other) && hm_networks_include(allow, other);
}

bool hm_site_allow_equal(struct hm_bytes a, struct hm_bytes b)
{
    return hm_site_allow_includes(a, b) && hm_site_allow_includes(b, a);
}

bool hm_site_next_wildcard(struct hm_bytes name, size_t *cursor, struct hm_buf *wildcard)
{
    while (++*cursor < name.size) {
        if (name.data[*cursor] == '.' && name.data[*cursor - 1] != '*') {
            hm_buf_set(wildcard, hm_bytes_of_text("*"));
            hm_buf_append(wildcard, name.data + *cursor, name.size - *cursor);
            return true;
        }
    }
    return false;
}

const char *hm_site_source_name(unsigned source)
{
    static const char *const names[] = {
        [HM_SITE_SOURCE_DECLARED] = "declared", [HM_SITE_SOURCE_ANNOUNCED] = "announced",
        [HM_SITE_SOURCE_LOST] = "lost",         [HM_SITE_SOURCE_RESERVED] = "reserved",
        [HM_SITE_SOURCE_UNKNOWN] = "unknown",
    };
    HM_ASSERT(source < HM_COUNT(names));
    return names[source];
}

bool hm_declared_name_is_valid(const struct hm_declared_name *name)
{
    const struct hm_site_declaration *site = &name->site;
    if (!hm_site_declaration_is_valid(site, &(struct hm_site_error){})) {
        return false;
    }
    const bool has_lists = site->redirects_count || site->routes_count;
    return name->target.size == 0 ||
           (!has_lists && hm_name_is_domain(name->target) && is_lowercase(name->target));
}
