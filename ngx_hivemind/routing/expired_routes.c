#include "ngx_hivemind/routing/expired_routes.h"

#include "ngx_hivemind/routing/site_rules.h"

/* Iterates over the hosts of the endpoints with an expired address. Start with `*cursor` 0. */
static bool next_expired_host(const struct hm_route *route, uint32_t boot, uint32_t *cursor,
                              struct hm_route_key *host)
{
    while (*cursor < route->endpoint_count) {
        uint32_t number = (*cursor)++;
        uint32_t own_boot = hm_route_endpoint_boot(route, number);
        struct hm_table_endpoint endpoint;
        if (own_boot != 0 && own_boot != boot && hm_route_endpoint(route, number, &endpoint) &&
            hm_route_key_set(host, HM_ROUTE_SERVICE, hm_name_bytes(&endpoint.host))) {
            return true;
        }
    }
    return false;
}

bool hm_expired_routes_set_aside(struct hm_expired_routes *expired, const struct hm_route_key *key,
                                 const struct hm_route *route, uint32_t boot)
{
    struct hm_route_key host;
    uint32_t cursor = 0;
    bool is_expired = !route->gone && next_expired_host(route, boot, &cursor, &host);
    uint32_t at = hm_route_keys_find(&expired->keys, key);
    if (at != HM_INDEX_END) {
        hm_buf_clear(&expired->routes[at]);
    } else if (is_expired) {
        size_t count = expired->keys.count;
        HM_APPEND(expired->routes, count) = (struct hm_buf){};
        at = hm_route_keys_add(&expired->keys, key);
    }
    if (is_expired) {
        hm_buf_append(&expired->routes[at], route->data, route->size);
    }
    return is_expired;
}

/* Adds the service that receives `path`, if an allowlist or a login protects that path. */
static void add_restricted_path(const struct hm_site *site, struct hm_bytes path,
                                struct hm_route_keys *services)
{
    const struct hm_site_declaration *rules = &site->declaration;
    HM_LOCAL(hm_buf, clients);
    hm_site_find_clients(rules, path, &clients);
    bool is_restricted = site->is_closed || !hm_site_allow_is_public(hm_buf_view(&clients)) ||
                         hm_site_find_login(rules, path).login;
    const struct hm_name *service = hm_site_service_of(rules, hm_site_find_route(rules, path));
    struct hm_route_key key;
    if (is_restricted && hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service))) {
        hm_route_keys_add(services, &key);
    }
}

static void find_restricted_services(const struct hm_table *table, struct hm_route_keys *services)
{
    HM_LOCAL(hm_site, site);
    struct hm_table_reader reading;
    struct hm_route route;
    bool has_begun = hm_table_begin(table, &reading);
    for (uint64_t cursor = 0; has_begun && hm_table_next(&reading, &cursor, &route);) {
        if (route.kind != HM_ROUTE_VHOST) {
            continue;
        }
        hm_site_set_rules(&site, hm_route_rules(&route));
        site.declaration.service = hm_route_service(&route);
        site.declaration.allow = hm_bytes_of_text(HM_ALLOW_ANY); /* `is_closed` has the rest */
        add_restricted_path(&site, hm_bytes_of_text("/"), services);
        HM_EACH(site.routes, site.declaration.routes_count, declared) {
            add_restricted_path(&site, declared->prefix, services);
        }
    }
}

/* Finds the hosts on which a restricted service has an expired address. */
static void find_restricted_hosts(const struct hm_expired_routes *expired, uint32_t boot,
                                  const struct hm_table *table, struct hm_route_keys *hosts)
{
    HM_LOCAL(hm_route_keys, restricted);
    find_restricted_services(table, &restricted);
    HM_EACH(restricted.items, restricted.count, service) {
        uint32_t at = hm_route_keys_find(&expired->keys, service);
        struct hm_route route;
        struct hm_route_key host;
        if (at == HM_INDEX_END || !hm_route_open(&route, hm_buf_view(&expired->routes[at]))) {
            continue;
        }
        for (uint32_t cursor = 0; next_expired_host(&route, boot, &cursor, &host);) {
            hm_route_keys_add(hosts, &host);
        }
    }
}

static bool has_expired_address_on(const struct hm_route *route, uint32_t boot,
                                   const struct hm_route_keys *hosts)
{
    struct hm_route_key host;
    for (uint32_t cursor = 0; next_expired_host(route, boot, &cursor, &host);) {
        if (hm_route_keys_find(hosts, &host) != HM_INDEX_END) {
            return true;
        }
    }
    return false;
}

void hm_expired_routes_release(struct hm_expired_routes *expired, uint32_t boot,
                               struct hm_writer *writer, struct hm_route_keys *withheld)
{
    if (expired->keys.count == 0) {
        return;
    }
    HM_LOCAL(hm_route_keys, hosts);
    find_restricted_hosts(expired, boot, writer->table, &hosts);
    for (size_t i = 0; i < expired->keys.count; i++) {
        const struct hm_route_key *key = &expired->keys.items[i];
        const struct hm_bytes bytes = hm_buf_view(&expired->routes[i]);
        struct hm_route route;
        if (!hm_route_open(&route, bytes)) {
            continue;
        }
        bool is_withheld = has_expired_address_on(&route, boot, &hosts);
        HM_LOCAL(hm_buf, rules_only);
        if (is_withheld) {
            hm_route_keys_add(withheld, key);
            hm_route_put_absent_service(&rules_only, key, hm_route_rules(&route),
                                        hm_route_guards(&route));
        }
        const struct hm_bytes kept = is_withheld ? hm_buf_view(&rules_only) : bytes;
        if (kept.size == 0 || hm_writer_put(writer, kept) != HM_OK) {
            hm_writer_remove(writer, key); /* the file may have had an older version */
        }
    }
    HM_FREE_ALL(expired->routes, expired->keys.count, route, hm_buf_fini(route));
    hm_route_keys_fini(&expired->keys);
    expired->routes = nullptr;
}
