/* Reads the answer maps and the routing tables of the fleet, as a query or a request would. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/node/catalog/catalog.h"
#include "dns_processor/role/subsystems.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "tests/node_inside.h"
#include "tests/sim/fleet.h"
#include "tests/splice_oracle.h"

#include <stdio.h>
#include <string.h>

#define RDATA_AT    12u /* in a record whose owner name is a compression pointer */
#define SRV_PORT_AT (RDATA_AT + 4)
#define SRV_HOST_AT (RDATA_AT + 6)

void fleet_views_add(struct crowd_node *node, enum fleet_source source)
{
    HM_APPEND(fleet.views, fleet.view_count) = (struct fleet_view){
        node, source, .versions = hm_alloc(fleet.instance_count, sizeof(uint16_t))};
}

/* ---- the services that a turn writes ---- */

/* Returns the number that follows `prefix` in `text`, or UINT32_MAX. */
static uint32_t parse_numbered(struct hm_bytes text, const char *prefix)
{
    uint32_t number = 0;
    if (!hm_bytes_has_prefix(text, hm_bytes_of_text(prefix))) {
        return UINT32_MAX;
    }
    for (size_t i = strlen(prefix); i < text.size; i++) {
        number = number * 10 + (uint32_t)(text.data[i] - '0');
    }
    return number;
}

void fleet_views_note_written(struct hm_bytes name)
{
    uint32_t service = hm_text_is(name, "web") ? 0 : parse_numbered(name, "service-");
    if (service < fleet.service_count && !fleet.services[service].is_written) {
        fleet.services[service].is_written = true;
        HM_APPEND(fleet.written, fleet.written_count) = service;
    }
}

static void note_written_owner(const struct hm_dns_name *owner)
{
    size_t underscore = owner->wire[1] == '_';
    fleet_views_note_written(
        (struct hm_bytes){owner->wire + 1 + underscore, owner->wire[0] - underscore});
}

/* The linker option --wrap routes the writes to an answer map through these two functions. */
typeof(hm_dns_map_put) __real_hm_dns_map_put, __wrap_hm_dns_map_put;
typeof(hm_dns_map_remove) __real_hm_dns_map_remove, __wrap_hm_dns_map_remove;

enum hm_status __wrap_hm_dns_map_put(struct hm_dns_map *map, struct hm_dns_zone *zone,
                                     const struct hm_dns_name *name, const struct hm_dns_set *sets,
                                     size_t count)
{
    note_written_owner(name);
    return __real_hm_dns_map_put(map, zone, name, sets, count);
}

void __wrap_hm_dns_map_remove(struct hm_dns_map *map, struct hm_dns_zone *zone,
                              const struct hm_dns_name *name)
{
    note_written_owner(name);
    __real_hm_dns_map_remove(map, zone, name);
}

/* ---- reading one service ---- */

/* Returns the answer map of a running DNS server. */
static const struct hm_dns_map *map_of(const struct crowd_node *node)
{
    const struct hm_dns *dns = node->node->modules[node->config.module_count - 1].state;
    return dns->map;
}

/* Returns the records of `type` at PREFIX SERVICE SUFFIX.ZONE, or NULL. They stay valid until the
 * node's next turn, because only the node's own thread replaces them. */
static const struct hm_dns_rrset *find_records(const struct crowd_node *node, const char *prefix,
                                               const struct fleet_service *service,
                                               const char *suffix, uint16_t type)
{
    char text[HM_DNS_NAME_MAX];
    struct hm_dns_name name;
    snprintf(text, sizeof text, "%s%s%s." FLEET_ZONE, prefix, service->name.text, suffix);
    enum hm_status status = hm_dns_name_parse(text, &name);
    HM_ASSERT(status == HM_OK);
    urcu_qsbr_thread_online();
    const struct hm_dns_node *records = hm_dns_map_at(map_of(node), hm_dns_name_bytes(&name));
    urcu_qsbr_thread_offline();
    return hm_dns_node_find_set(records, type);
}

/* An instance as a client sees it. */
struct endpoint {
    uint32_t slot;
    uint16_t version;
};

static uint16_t version_of(uint16_t port)
{
    return (uint16_t)((port - FLEET_FIRST_PORT) % FLEET_VERSIONS);
}

static struct endpoint read_record(const struct hm_dns_rrset *set, uint32_t number)
{
    const uint8_t *record = hm_dns_rrset_record(set, number).data;
    if (set->type == HM_DNS_SRV) {
        struct hm_bytes host = {record + SRV_HOST_AT + 1, record[SRV_HOST_AT]};
        return (struct endpoint){parse_numbered(host, "host"),
                                 version_of(hm_dns_get16(record + SRV_PORT_AT))};
    }
    struct hm_addr addr = {.family = 4};
    memcpy(addr.ip, record + RDATA_AT, 4);
    return (struct endpoint){crowd_slot(&addr), 1};
}

static void note_endpoint(struct endpoint endpoint, uint16_t *by_host)
{
    HM_ASSERT(endpoint.slot - fleet.first_host < fleet.host_count);
    by_host[endpoint.slot - fleet.first_host] = endpoint.version;
}

/* Writes the versions that a view's source has now into `by_host`. */
static void read_source(const struct fleet_view *view, const struct fleet_service *service,
                        uint16_t *by_host)
{
    if (view->source != FLEET_ROUTES) {
        const struct hm_dns_rrset *set =
            view->source == FLEET_SRV ? find_records(view->node, "_", service, "._tcp", HM_DNS_SRV)
                                      : find_records(view->node, "", service, "", HM_DNS_A);
        for (uint32_t i = 0; set && i < set->count; i++) {
            note_endpoint(read_record(set, i), by_host);
        }
        return;
    }
    struct hm_table_reader reading;
    struct hm_route_key key;
    struct hm_route route;
    struct hm_table_endpoint endpoint;
    bool has_route = hm_table_begin(fleet_nginx_table(view->node), &reading) &&
                     hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&service->name)) &&
                     hm_table_find(&reading, &key, &route);
    for (uint32_t i = 0; has_route && hm_route_endpoint(&route, i, &endpoint); i++) {
        uint32_t slot = crowd_slot(&endpoint.addr);
        /* Requests avoid a marked endpoint, which DNS omits. */
        if (!endpoint.is_unresponsive || fleet_is_healthy(&fleet.crowd.nodes[slot])) {
            note_endpoint((struct endpoint){slot, version_of(endpoint.addr.port)}, by_host);
        }
    }
}

static void set_version(struct fleet_view *view, uint32_t instance, uint16_t version)
{
    const struct crowd_node *host = fleet_host(instance / FLEET_SERVICES);
    uint16_t before = view->versions[instance];
    view->versions[instance] = version;
    if (version < before && fleet_is_healthy(host)) {
        fleet.faults.regressions++;
        fleet_log(view->node, "FAULT: %s on %s goes from version %u to %u",
                  fleet.services[fleet.service_of[instance]].name.text, host->config.name.text,
                  before, version);
    }
    for (uint32_t at = fleet.last_change[instance]; at; at = fleet.changes[at - 1].earlier) {
        struct fleet_change *change = &fleet.changes[at - 1];
        if (change->version <= before) {
            break;
        }
        if (change->version <= version && change->due_at >= view->since) {
            change->shown_at = hm_max(change->shown_at, view->node->busy_until);
        }
    }
}

bool fleet_views_is_marked(const struct crowd_node *node, uint32_t host)
{
    return hm_catalog_is_marked(hm_node_catalog(node->node), &fleet_host(host)->id);
}

/* DNS omits a slow host while it is marked, which is no step back in time. */
static bool is_falsely_marked(const struct fleet_view *view, uint32_t host)
{
    return fleet_is_healthy(fleet_host(host)) && fleet_views_is_marked(view->node, host);
}

/* Updates a view from its source. Returns true if an instance has changed. */
static bool read_service(struct fleet_view *view, const struct fleet_service *service,
                         uint16_t *by_host)
{
    bool has_changed = false;
    HM_EACH(service->instances, service->instance_count, instance) {
        by_host[*instance / FLEET_SERVICES] = 0;
    }
    read_source(view, service, by_host);
    HM_EACH(service->instances, service->instance_count, instance) {
        uint16_t version = by_host[*instance / FLEET_SERVICES];
        if (version != view->versions[*instance] &&
            (version || !is_falsely_marked(view, *instance / FLEET_SERVICES))) {
            set_version(view, *instance, version);
            has_changed = true;
        }
    }
    return has_changed;
}

static bool read_all_services(struct fleet_view *view, uint16_t *by_host)
{
    return HM_SUM(fleet.services, fleet.service_count, service,
                  read_service(view, service, by_host)) > 0;
}

/* ---- the views of a node ---- */

static uint16_t *new_versions_by_host(void)
{
    return hm_resize(NULL, fleet.host_count, sizeof(uint16_t));
}

static void update_view(struct fleet_view *view)
{
    const void *map = view->source == FLEET_ROUTES ? NULL : map_of(view->node);
    if (view->starts != view->node->starts) {
        view->starts = view->node->starts;
        view->since = fleet.crowd.world.now;
        view->map = NULL;
        memset(view->versions, 0, fleet.instance_count * sizeof *view->versions);
    }
    if (map == view->map && fleet.written_count == 0) {
        return;
    }
    HM_AUTO_FREE uint16_t *by_host = new_versions_by_host();
    if (map != view->map) {
        view->map = map;
        (void)read_all_services(view, by_host);
    }
    HM_EACH(fleet.written, fleet.written_count, service) {
        (void)read_service(view, &fleet.services[*service], by_host);
    }
}

/* Returns false if the view differs from a rebuild of the service, although no change is pending.
 */
static bool equals_rebuild(const struct fleet_view *view, const struct hm_name *service)
{
    const struct crowd_node *node = view->node;
    if (view->source == FLEET_ROUTES) {
        const struct hm_route_builder *builder = fleet_nginx_builder(node);
        return !hm_route_builder_has_published(builder, service) ||
               splice_oracle_accepts_route(builder, fleet_nginx_table(node), node->node, service);
    }
    const struct hm_dns *dns = node->node->modules[node->config.module_count - 1].state;
    char name[HM_DNS_NAME_MAX];
    snprintf(name, sizeof name, view->source == FLEET_SRV ? "_%s._tcp.%s" : "%s.%s", service->text,
             FLEET_ZONE);
    return !dns->complete || !hm_dns_rebuild_queue_is_empty(&dns->synthesis.queue) ||
           splice_oracle_accepts_name(dns->synthesis.build, name);
}

static void check_splices(const struct fleet_view *view)
{
    HM_EACH(fleet.written, fleet.written_count, service) {
        const struct hm_name *name = &fleet.services[*service].name;
        if (!equals_rebuild(view, name)) {
            sim_fail(&fleet.crowd.world, "a splice of %s on %s differs from a rebuild", name->text,
                     view->node->config.name.text);
        }
    }
}

void fleet_views_end_turn(struct crowd_node *node)
{
    const uint64_t splices = splice_oracle.dns_splices + splice_oracle.route_splices;
    const bool checks_splices = fleet.options.is_deterministic && splices != fleet.checked_splices;
    fleet.checked_splices = splices;
    HM_EACH(fleet.views, fleet.view_count, view) {
        if (view->node == node) {
            update_view(view);
            if (checks_splices) {
                check_splices(view);
            }
        }
    }
    while (fleet.written_count) {
        fleet.services[fleet.written[--fleet.written_count]].is_written = false;
    }
}

/* A change that a view still lacks has taken at least until now. */
static void note_missing_changes(const struct fleet_view *view)
{
    for (uint32_t instance = 0; instance < fleet.instance_count; instance++) {
        uint32_t at = fleet.last_change[instance];
        while (at && fleet.changes[at - 1].version > view->versions[instance] &&
               fleet_is_healthy(fleet_host(instance / FLEET_SERVICES))) {
            fleet.changes[at - 1].shown_at = fleet.crowd.world.now;
            at = fleet.changes[at - 1].earlier;
        }
    }
}

void fleet_views_audit(void)
{
    HM_AUTO_FREE uint16_t *by_host = new_versions_by_host();
    HM_EACH(fleet.views, fleet.view_count, view) {
        if (view->starts == view->node->starts && view->node->runs &&
            read_all_services(view, by_host)) {
            sim_fail(&fleet.crowd.world, "the benchmark has missed a write on %s",
                     view->node->config.name.text);
        }
        if (view->node->runs && view->source != FLEET_A) {
            note_missing_changes(view);
        }
    }
}

static bool shows_versions(const struct fleet_view *view, const uint16_t *least)
{
    for (uint32_t instance = 0; instance < fleet.instance_count; instance++) {
        if (view->versions[instance] < (view->source == FLEET_A ? 1 : least[instance]) &&
            fleet_is_healthy(fleet_host(instance / FLEET_SERVICES))) {
            return false;
        }
    }
    return view->starts == view->node->starts;
}

bool fleet_views_show(const struct crowd_node *node, const uint16_t *least)
{
    return !HM_FIND(fleet.views, fleet.view_count, view,
                    view->node == node && !shows_versions(view, least));
}

bool fleet_views_have_host(const struct crowd_node *node, uint32_t host)
{
    static const uint16_t absent[FLEET_SERVICES];
    return HM_FIND(fleet.views, fleet.view_count, view,
                   view->node == node &&
                       memcmp(&view->versions[host * FLEET_SERVICES], absent, sizeof absent) != 0);
}

bool fleet_views_have_built_all(const struct crowd_node *node)
{
    const struct hm_dns *dns = node->node->modules[node->config.module_count - 1].state;
    return HM_FIND(fleet.views, fleet.view_count, view,
                   view->node == node && view->source == FLEET_A) &&
           hm_dns_rebuild_queue_is_empty(&dns->synthesis.queue);
}
