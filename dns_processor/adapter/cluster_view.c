#include "dns_processor/adapter/cluster_view.h"

#include "core/base/hash.h"
#include "core/conf/networks.h"
#include "core/private_api/availability_calls.h"
#include "core/private_api/site_calls.h"
#include "core/service/instance_entry.h"
#include "core/service/refusing_port.h"
#include "core/service/site_settings.h"
#include "core/sites/site_declaration.h"
#include "core/wire/message.h"
#include "dns_processor/adapter/role_records.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/zone_settings.h"

#include <hivemind/records.h>
#include <hivemind/sites.h>

#include <stdio.h>
#include <string.h>

#define ROLE_PROXY "nginx"

struct hm_name hm_dns_host_of(const struct hm_module_instance *instance)
{
    const struct hm_label *tags = (const struct hm_label *)(const void *)instance->tags;
    struct hm_addr own = hm_tags_address(tags, instance->tag_count);
    char text[sizeof HM_DNS_ADDRESS_HOST + HM_ADDR_TEXT_BYTES] = HM_DNS_ADDRESS_HOST;
    if (hm_addr_is_none(&own)) {
        return *instance->host;
    }
    hm_addr_format_ip(&own, text + strlen(text));
    for (char *at = text; (at = strpbrk(at, ".:"));) {
        *at = '-';
    }
    return hm_name_of(text);
}

void hm_dns_collect_instance(void *context, const struct hm_module_instance *instance)
{
    hm_dns_targets_add_instance(
        context,
        &(struct hm_dns_instance){
            .host = hm_dns_host_of(instance),
            .addr = *instance->addr,
            .weight = instance->weight,
            .served = instance->served,
            .healthy = instance->healthy,
            .suspect = instance->suspect,
            .refuses = hm_service_refuses(hm_module_hosts_service(instance)),
            .unresponsive = instance->unresponsive,
            .announcer = instance->unresponsive ? (uint32_t)hm_hash_name_nocase(instance->host) : 0,
            .is_backup = hm_tags_have_backup((const struct hm_label *)(const void *)instance->tags,
                                             instance->tag_count),
            .tags = instance->tags,
            .tag_count = instance->tag_count,
            .service = instance->service,
            .announced_by = instance->host,
        });
}

static bool collect_service(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    const struct hm_module_ctx *ctx = context;
    hm_module_instances(ctx, name, hm_dns_collect_instance, out);
    return out->instance_count > 0;
}

void hm_dns_collect_host(const struct hm_module_host *host, bool is_reached,
                         struct hm_dns_targets *out)
{
    for (uint32_t i = 0; i < host->address_count; i++) {
        hm_dns_targets_add_address(out, &host->addresses[i], false);
    }
    if (host->address_count == 0 && is_reached) {
        hm_dns_targets_add_address(out, host->addr, false);
    }
    HM_EACH(out->addresses, out->address_count, one) {
        one->is_member_address = hm_addr_same_ip(&one->addr, host->addr);
    }
    for (uint32_t i = 0; i < host->tag_count; i++) {
        hm_dns_targets_add_tag(out, hm_name_bytes(&host->tags[i]));
    }
}

bool hm_dns_host_matches_filter(const struct hm_module_host *host, struct hm_dns_targets *services,
                                const struct hm_dns_tag_filter *tag_filter)
{
    return hm_dns_tag_filter_accepts(tag_filter, host->tags, host->tag_count) ||
           hm_dns_targets_apply_filter(services, tag_filter);
}

static bool collect_host(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    const struct hm_module_ctx *ctx = context;
    struct hm_module_host host;
    bool is_found = hm_module_find_host(ctx, name, &host);
    if (is_found) {
        hm_dns_collect_host(&host, hm_module_is_reachable(ctx, host.addr), out);
    }
    return is_found;
}

static bool shows_host(void *context, const struct hm_name *name,
                       const struct hm_dns_tag_filter *tag_filter)
{
    const struct hm_module_ctx *ctx = context;
    struct hm_module_host host;
    HM_LOCAL(hm_dns_targets, services);
    hm_module_host_instances(ctx, name, hm_dns_collect_instance, &services);
    return hm_module_find_host(ctx, name, &host) &&
           hm_dns_host_matches_filter(&host, &services, tag_filter);
}

static bool has_role(const struct hm_consumer *consumer, const char *role)
{
    return HM_FIND(consumer->roles, consumer->roles_count, own, hm_name_is(&own->name, role));
}

/* Returns the public address of the nginx node with this lower-case name, or the zero address. */
static struct hm_addr find_public_address(const struct hm_module_ctx *ctx, struct hm_bytes node)
{
    const struct hm_module_record *record = hm_role_record(ctx, HM_NGINX_SCOPE_PUBLIC, node);
    struct hm_addr addr;
    return record && hm_nginx_parse_public_address(record->value, &addr) ? addr
                                                                         : (struct hm_addr){0};
}

void hm_dns_cluster_proxies(const struct hm_module_ctx *ctx, struct hm_dns_targets *out)
{
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(ctx), HM_SCOPE_CONSUMERS, NULL);
    const struct hm_module_record *at;
    while ((at = hm_dns_walk_next(&walk, NULL))) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message message;
        const struct hm_consumer *consumer = &message.consumer;
        if (hm_message_decode_only(at->value, HM_MSG_consumer, &arena, &message) == HM_OK &&
            !consumer->failed && has_role(consumer, ROLE_PROXY) &&
            !has_role(consumer, HM_NGINX_NO_SITES)) {
            hm_dns_targets_add_address(out, &consumer->addr, false);
            struct hm_dns_address *added = &out->addresses[out->address_count - 1];
            added->public_addr = find_public_address(ctx, at->key);
            added->unresponsive = hm_module_is_unresponsive(ctx, at->key);
        }
    }
}

/* Returns true if the floating address belongs to the nginx service and a live member with the
 * address's role holds it. */
static bool is_held(const struct hm_module_ctx *ctx, const struct hm_dns_vhost_address *address,
                    struct hm_floating_address *out)
{
    struct hm_name scope = hm_scope_of_role(address->role.text, HM_FLOATING_SCOPE_SUFFIX);
    const struct hm_module_record *record =
        hm_module_find_record(hm_module_records(ctx), &scope, address->key);
    return record && hm_floating_address_decode(record->value, out) &&
           hm_name_is(&out->service, HM_SITES_SERVICE) &&
           hm_role_has_member(ctx, address->role.text, &out->holder);
}

static int compare_instance_addresses(const void *left, const void *right)
{
    const struct hm_dns_instance *a = left;
    const struct hm_dns_instance *b = right;
    return hm_addr_compare_ip(&a->addr, &b->addr);
}

/* Returns the number of instances at an IP address, and stores the first of them in `first`.
 * `nginx` must be sorted by compare_instance_addresses. */
static size_t find_instances_at(const struct hm_dns_targets *nginx, const struct hm_addr *addr,
                                const struct hm_dns_instance **first)
{
    const struct hm_dns_instance *all = nginx->instances;
    size_t start =
        HM_SEARCH(nginx->instance_count, at, hm_addr_compare_ip(&all[at].addr, addr) < 0);
    size_t end = start;
    while (end < nginx->instance_count && hm_addr_same_ip(&all[end].addr, addr)) {
        end++;
    }
    *first = start < end ? &all[start] : NULL;
    return end - start;
}

/* Equivalent to hm_nginx_is_nonmember() in hivemind/sites.h, but decodes no records,
 * because it runs for every virtual host. */
static bool is_outside(const struct hm_dns_targets *proxies, const struct hm_dns_targets *nginx,
                       const struct hm_name *host)
{
    bool has_another = false;
    HM_EACH(proxies->addresses, proxies->address_count, proxy) {
        const struct hm_dns_instance *members;
        size_t count = find_instances_at(nginx, &proxy->addr, &members);
        if (HM_FIND(members, count, one, hm_name_equal_nocase(&one->host, host))) {
            return false;
        }
        has_another = has_another || HM_FIND(members, count, one, one->healthy);
    }
    return has_another && HM_FIND(nginx->instances, nginx->instance_count, one,
                                  hm_name_equal_nocase(&one->host, host));
}

/* Returns true if any live member has the role. */
static bool can_be_held(const struct hm_module_ctx *ctx, const struct hm_name *role)
{
    const struct hm_module_record *record;
    size_t cursor = 0;
    while ((record = hm_role_next_record(ctx, HM_SCOPE_CONSUMERS, &cursor)) &&
           !hm_consumer_is_live(record, role->text)) {
    }
    return record;
}

/* Adds the VIPs that this virtual host resolves to. Committed zones depend only on whether any
 * member can hold a VIP, because a change of holder does not change their serial. */
static void add_site_vips(const struct hm_module_ctx *ctx, const struct hm_dns_view *view,
                          struct hm_bytes site, const struct hm_dns_targets *proxies,
                          const struct hm_dns_targets *nginx, struct hm_dns_targets *out)
{
    struct hm_dns_walk approvals =
        hm_dns_walk(hm_module_records(ctx), HM_DNS_SCOPE_APPROVALS, NULL);
    struct hm_dns_vhost_address address;
    bool is_live_view = view->context == ctx;
    /* After a power failure, no node holds the VIP until there is a quorum. */
    bool is_stale = is_live_view && (!hm_module_has_state(ctx) || hm_module_state_as_of(ctx) != 0);
    while (hm_dns_vhost_address_next(&approvals, &address)) {
        struct hm_floating_address vip = {.holder = {0}};
        if (address.zone.size && !hm_text_is_within(site, address.zone)) {
            continue;
        }
        if (is_live_view ? is_held(ctx, &address, &vip) && !is_outside(proxies, nginx, &vip.holder)
                         : can_be_held(ctx, &address.role)) {
            bool is_suspect =
                is_stale || HM_FIND(nginx->instances, nginx->instance_count, one,
                                    one->suspect && hm_name_equal_nocase(&one->host, &vip.holder));
            hm_dns_targets_add_address(out, &address.addr, is_suspect);
        }
    }
}

/* Returns true if the nginx instance at this address is drained or unhealthy, or, if `suspect`
 * is set, if its host is suspected. Returns false if no host announces that instance. Any host
 * can announce nginx at another host's address, so all announcements must agree. */
static bool is_nginx_unavailable(const struct hm_dns_targets *nginx, const struct hm_addr *addr,
                                 bool suspect)
{
    const struct hm_dns_instance *announced;
    size_t count = find_instances_at(nginx, addr, &announced);
    return count > 0 &&
           !HM_FIND(announced, count, one, suspect ? !one->suspect : one->served && one->healthy);
}

/* Clients connect to port 80. If a healthy nginx listens there, excludes the nginx instances on
 * other ports, because another web server may own port 80 on their machines. */
static void leave_out_other_ports(struct hm_dns_targets *nginx)
{
    bool is_usual = HM_FIND(nginx->instances, nginx->instance_count, one,
                            one->served && one->healthy && one->addr.port == HM_SITES_PORT);
    for (size_t i = 0; is_usual && i < nginx->instance_count; i++) {
        nginx->instances[i].served &= nginx->instances[i].addr.port == HM_SITES_PORT;
    }
}

/* Returns true if the virtual host resolves to public addresses only: an nginx member has a public
 * address, the virtual host has no IP allowlist, and its name is public or declared. Declarations
 * are committed state, so the live view and the committed zones agree. */
static bool is_public_site(const struct hm_module_ctx *ctx, const struct hm_dns_targets *proxies,
                           struct hm_bytes site)
{
    const struct hm_records *records = hm_module_records(ctx);
    return HM_FIND(proxies->addresses, proxies->address_count, proxy,
                   !hm_addr_is_none(&proxy->public_addr)) &&
           !(hm_module_site_traits(records, site) & HM_SITE_RESTRICTED) &&
           (!hm_networks_is_private_name(site) || hm_module_site_has_declaration(records, site));
}

/* The states of an nginx member, best first. A virtual host resolves to the members in the best
 * state that any member has. */
enum proxy_state { PROXY_AVAILABLE, PROXY_UNAVAILABLE, PROXY_UNRESPONSIVE, PROXY_STATES };

/* Marks are not committed, so they apply only to the live view. */
static enum proxy_state state_of_proxy(const struct hm_dns_address *proxy,
                                       const struct hm_dns_targets *nginx, bool is_live_view)
{
    if (is_live_view && proxy->unresponsive) {
        return PROXY_UNRESPONSIVE;
    }
    return is_nginx_unavailable(nginx, &proxy->addr, false) ? PROXY_UNAVAILABLE : PROXY_AVAILABLE;
}

/* Returns true if the nginx member runs on the gateway's machine, and is not suspected. */
static bool is_working_gateway(const struct hm_dns_address *proxy,
                               const struct hm_service_gateway *gateway,
                               const struct hm_dns_targets *nginx)
{
    const struct hm_dns_instance *announced;
    const size_t count = find_instances_at(nginx, &proxy->addr, &announced);
    const bool is_same_machine =
        hm_addr_same_ip(&proxy->addr, &gateway->addr) ||
        HM_FIND(announced, count, one, hm_name_equal_nocase(&one->host, &gateway->host));
    return is_same_machine && !is_nginx_unavailable(nginx, &proxy->addr, true);
}

/* The nginx members that a virtual host can resolve to. */
struct proxy_selection {
    const struct hm_dns_targets *proxies;
    const struct hm_dns_targets *nginx;
    bool is_live_view;
    bool is_public;
    bool needs_ipv4;
    bool needs_ipv6;
};

/* Adds the members in one state. With `gateway`, adds only the members on that machine. */
static void add_proxies(const struct proxy_selection *selection, enum proxy_state state,
                        const struct hm_service_gateway *gateway, struct hm_dns_targets *out)
{
    const struct hm_dns_targets *nginx = selection->nginx;
    HM_EACH(selection->proxies->addresses, selection->proxies->address_count, proxy) {
        const struct hm_addr *answer = selection->is_public ? &proxy->public_addr : &proxy->addr;
        const bool is_needed =
            !hm_addr_is_none(answer) &&
            (answer->family == 4 ? selection->needs_ipv4 : selection->needs_ipv6);
        if (!is_needed || (gateway && !is_working_gateway(proxy, gateway, nginx)) ||
            state_of_proxy(proxy, nginx, selection->is_live_view) != state) {
            continue;
        }
        const bool is_suspect =
            state == PROXY_UNRESPONSIVE || is_nginx_unavailable(nginx, &proxy->addr, true);
        hm_dns_targets_add_address(out, answer, is_suspect);
    }
}

bool hm_dns_cluster_vhost(struct hm_module_ctx *ctx, const struct hm_dns_view *view,
                          const char *name, struct hm_name *service, struct hm_dns_targets *out)
{
    const struct hm_dns_targets *proxies = &((struct hm_dns *)hm_module_state(ctx))->proxies;
    const struct hm_name nginx_service = hm_name_of(HM_SITES_SERVICE);
    HM_LOCAL(hm_dns_targets, nginx);
    struct hm_name owner;
    if (!hm_module_vhost(ctx, hm_bytes_of_text(name), &owner) ||
        (service->size && !hm_name_equal_nocase(&owner, service))) {
        return false;
    }
    *service = owner;
    (void)view->service(view->context, &nginx_service, &nginx);
    out->work += nginx.work;
    HM_SORT(nginx.instances, nginx.instance_count, compare_instance_addresses);
    leave_out_other_ports(&nginx);
    add_site_vips(ctx, view, hm_bytes_of_text(name), proxies, &nginx, out);
    bool is_public = is_public_site(ctx, proxies, hm_bytes_of_text(name));
    if (is_public) {
        HM_FILTER(out->addresses, out->address_count, vip, !hm_networks_is_private(&vip->addr));
    }
    /* Without a quorum, the VIP of a failed machine does not fail over, and a VIP of the other
     * address family cannot replace it. An IPv4-only VIP also replaces nginx's IPv6 addresses,
     * because browsers would prefer them. */
    size_t vips = out->address_count;
    bool needs_ipv4 = !HM_FIND(out->addresses, vips, one, !one->suspect && one->addr.family == 4);
    bool needs_ipv6 = !HM_FIND(out->addresses, vips, one, !one->suspect && one->addr.family == 6) &&
                      (needs_ipv4 || HM_FIND(out->addresses, vips, one, one->addr.family == 6));
    const struct proxy_selection selection = {.proxies = proxies,
                                              .nginx = &nginx,
                                              .is_live_view = view->context == ctx,
                                              .is_public = is_public,
                                              .needs_ipv4 = needs_ipv4,
                                              .needs_ipv6 = needs_ipv6};
    /* Other machines may not reach the instances, and the site needs the gateway in any case. */
    const struct hm_service_gateway gateway = view->gateway(view->context, &owner);
    if (gateway.host.size) {
        add_proxies(&selection, PROXY_AVAILABLE, &gateway, out);
    }
    for (enum proxy_state state = 0;
         state < PROXY_STATES && (needs_ipv4 || needs_ipv6) && out->address_count == vips;
         state++) {
        add_proxies(&selection, state, nullptr, out);
    }
    if (out->address_count == 0) {
        (void)view->service(view->context, &owner, out);
        const struct hm_site_selector site =
            hm_module_site_selector(hm_module_records(ctx), hm_bytes_of_text(name), &owner);
        HM_FILTER(out->instances, out->instance_count, one,
                  hm_module_site_selects(&site, one->service));
    }
    return true;
}

static bool collect_vhost(void *context, const char *name, struct hm_name *service,
                          struct hm_dns_targets *out)
{
    struct hm_dns_view view = hm_dns_cluster_view(context);
    return hm_dns_cluster_vhost(context, &view, name, service, out);
}

bool hm_dns_cluster_is_declared(const struct hm_module_ctx *ctx, const char *name)
{
    return hm_role_record(ctx, HM_SCOPE_SITES, hm_bytes_of_text(name)) != NULL;
}

static bool is_declared(void *context, const char *name)
{
    return hm_dns_cluster_is_declared(context, name);
}

static struct hm_service_gateway find_gateway(void *context, const struct hm_name *service)
{
    return hm_module_find_gateway(context, service);
}

static bool read_static(const struct hm_module_ctx *ctx, struct hm_bytes key,
                        struct hm_arena *arena, struct hm_dns_static_records *out)
{
    const struct hm_module_record *record =
        hm_dns_record_find(hm_module_records(ctx), HM_DNS_SCOPE_RECORDS, key);
    return record && hm_dns_static_read(record->value, arena, out);
}

/* Finds the static records at a name. The order of precedence is roles, the configuration,
 * then records added by command. NS records at the apex are merged from all sources. */
static bool collect_added(void *context, const char *zone, const char *name, struct hm_arena *arena,
                          struct hm_dns_static_records *out)
{
    static const char *const marks[] = {HM_DNS_STATIC_FILE, ""};
    HM_LOCAL(hm_buf, within);
    struct hm_dns_static_records added;
    struct hm_dns_role_record published;
    bool found = hm_dns_role_record_find(hm_module_records(context), zone, hm_bytes_of_text(name),
                                         &published);
    if (found) {
        hm_dns_role_record_sets(&published.addresses, arena, out);
    }
    for (size_t i = 0; i < HM_COUNT(marks); i++) {
        hm_buf_set(&within, hm_bytes_of_text(name));
        hm_buf_append_text(&within, marks[i]);
        struct hm_bytes key = hm_dns_zone_key(arena, zone, hm_buf_view(&within));
        if (!read_static(context, key, arena, found ? &added : out)) {
            continue;
        }
        const struct hm_dns_static_set *from = found ? hm_dns_static_find(&added, HM_DNS_NS) : NULL;
        const struct hm_dns_static_set *to = from ? hm_dns_static_find(out, HM_DNS_NS) : NULL;
        for (uint32_t k = 0; to && strcmp(name, "@") == 0 && k < from->count; k++) {
            (void)hm_dns_static_add(out, arena, HM_DNS_NS, to->ttl, from->rdata[k]);
        }
        if (found) {
            hm_dns_static_merge(out, &added);
        }
        found = true;
    }
    return found;
}

/* Merges the static records at a name with the zone file's records, in order of precedence. */
static bool collect_static(void *context, const char *zone, const char *name,
                           struct hm_arena *arena, struct hm_dns_static_records *out)
{
    const struct hm_records *records = hm_module_records(context);
    struct hm_bytes value;
    struct hm_dns_static_records filed;
    const struct hm_dns_file_option option = hm_dns_file_option_of(records, zone);
    bool added =
        option.order != HM_DNS_FILE_ALONE && collect_added(context, zone, name, arena, out);
    if (!hm_dns_blocks_find(records, zone, &option, hm_bytes_of_text(name), &value) ||
        !hm_dns_static_read(value, arena, &filed)) {
        return added;
    }
    if (added && (option.order == HM_DNS_FILE_LAST || out->has_role_addresses)) {
        hm_dns_static_merge(out, &filed);
        return true;
    }
    if (added) {
        hm_dns_static_merge(&filed, out);
    }
    *out = filed;
    return true;
}

struct hm_dns_view hm_dns_cluster_view(struct hm_module_ctx *ctx)
{
    return (struct hm_dns_view){ctx,           collect_service, collect_host,
                                collect_vhost, collect_static,  shows_host,
                                is_declared,   find_gateway};
}

static bool has_service(const struct hm_dns_view *view, const struct hm_dns_tag_filter *tag_filter,
                        const struct hm_name *service)
{
    HM_LOCAL(hm_dns_targets, targets);
    return view->service(view->context, service, &targets) &&
           hm_dns_targets_apply_filter(&targets, tag_filter);
}

static bool has_service_named(const struct hm_dns_view *view,
                              const struct hm_dns_tag_filter *tag_filter, const char *name)
{
    struct hm_name service;
    return hm_name_set(&service, name, strlen(name)) && hm_name_is_service(&service) &&
           !hm_name_is_special(hm_name_bytes(&service)) && has_service(view, tag_filter, &service);
}

bool hm_dns_cluster_has(struct hm_module_ctx *ctx, const struct hm_dns_view *view,
                        const struct hm_dns_tag_filter *tag_filter, const char *zone,
                        const char *name)
{
    struct hm_dns_view served = hm_dns_cluster_view(ctx);
    if (!view) {
        view = &served;
    }
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(ctx), HM_SCOPE_VHOSTS, NULL);
    struct hm_name owner;
    char full_name[2 * HM_DNS_NAME_TEXT_BYTES];
    size_t size = (size_t)snprintf(full_name, sizeof full_name, "%s.%s", name, zone);
    const struct hm_module_record *at;
    bool found = has_service_named(view, tag_filter, name);
    while (!found && (at = hm_dns_walk_next(&walk, NULL))) {
        found = hm_text_is_within(at->key, (struct hm_bytes){(const uint8_t *)full_name, size}) &&
                hm_module_vhost(ctx, at->key, &owner) &&
                (!tag_filter->limited || !hm_site_owner_is_service(&owner) ||
                 has_service(view, tag_filter, &owner));
    }
    return found;
}

uint32_t hm_dns_cluster_serial(const struct hm_module_ctx *ctx)
{
    const struct hm_records *records = hm_module_records(ctx);
    /* The allowlists of release 1.3 still count, because a serial must not decrease. */
    static const char *const scopes[] = {
        HM_SCOPE_HOSTS,        HM_SCOPE_HOST_ADDRESSES,   HM_SCOPE_VHOSTS,
        HM_SCOPE_CONSUMERS,    HM_DNS_SCOPE_ZONES,        HM_DNS_SCOPE_NAMED,
        HM_DNS_SCOPE_RECORDS,  HM_DNS_SCOPE_OPTIONS,      HM_DNS_SCOPE_APPROVALS,
        HM_NGINX_SCOPE_PUBLIC, HM_SCOPE_VHOST_ALLOWLISTS, HM_SCOPE_SITES};
    uint64_t sum = hm_dns_role_records_version(records);
    for (size_t i = 0; i < HM_COUNT(scopes); i++) {
        struct hm_name scope = hm_name_of(scopes[i]);
        sum += hm_module_scope_version(records, &scope);
    }
    return (uint32_t)sum;
}
