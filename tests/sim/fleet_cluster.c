/* The nodes of the fleet, their roles, and the changes that the hosts make. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/io/disk/key_file.h"
#include "modules/modules.h"
#include "tests/conf_parse.h"
#include "tests/node_inside.h"
#include "tests/publish_config.h"
#include "tests/sim/fleet.h"
#include "tests/test_keys.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#define TIMED_HOSTS  20u /* a sample, from which the CPU time of a host is reported */
#define LONG_TURN_NS 50000000u

struct fleet fleet;

void fleet_log(const struct crowd_node *node, const char *format, ...)
{
    if (fleet.options.is_verbose) {
        va_list arguments;
        va_start(arguments, format);
        fprintf(stderr, "%9.3f %s: ", (double)fleet.crowd.world.now / 1e6,
                node ? node->config.name.text : "fleet");
        vfprintf(stderr, format, arguments);
        fputc('\n', stderr);
        va_end(arguments);
    }
}

struct crowd_node *fleet_host(uint32_t host)
{
    return &fleet.crowd.nodes[fleet.first_host + host];
}

bool fleet_is_healthy(const struct crowd_node *node)
{
    bool is_revoked = fleet.revoked && node->slot == fleet.revoked;
    return node->runs && !is_revoked && node->slot < fleet.first_outsider;
}

/* ---- the control nodes ---- */

struct crowd_node *fleet_leader(void)
{
    return HM_FIND(fleet.crowd.nodes, FLEET_CONTROLS, control,
                   control->runs && hm_node_is_leader(control->node) &&
                       hm_node_term(control->node) == fleet.term);
}

/* A vote that is split belongs to the same election as the term that follows it. */
static void note_election(const struct crowd_node *control)
{
    uint64_t term = hm_node_term(control->node);
    fleet.term = hm_max(fleet.term, term);
    if (hm_node_is_leader(control->node) && term > fleet.leader_term) {
        fleet.leader_term = term;
        fleet.faults.elections++;
    }
}

/* Counts the removal of a healthy node, when the first control node applies it. */
static void check_event(struct hm_module_ctx *, const struct hm_module_event *event)
{
    bool is_removal = event->kind == HM_EVENT_MEMBER_FAILED || event->kind == HM_EVENT_MEMBER_LEFT;
    if (event->index <= fleet.event_index) {
        return;
    }
    fleet.event_index = event->index;
    const struct crowd_node *node =
        is_removal ? &fleet.crowd.nodes[crowd_slot(&event->member->addr)] : NULL;
    if (node && fleet_is_healthy(node)) {
        fleet.faults.removals++;
        fleet_log(node, "FAULT: healthy, but removed");
    }
}

/* ---- the hosts ---- */

static void publish_instances(struct crowd_node *node)
{
    uint32_t host = node->slot - fleet.first_host;
    struct hm_service services[FLEET_SERVICES];
    struct hm_label tag = {hm_name_of(fleet.tags[host] ? fleet.tags[host] : "")};
    for (uint32_t i = 0; i < FLEET_SERVICES; i++) {
        uint32_t instance = host * FLEET_SERVICES + i;
        services[i] = (struct hm_service){
            .name = fleet.services[fleet.service_of[instance]].name,
            .port = (uint16_t)(FLEET_FIRST_PORT + i * FLEET_VERSIONS + fleet.versions[instance]),
            .weight = 100,
            .tags = &tag,
            .tags_count = tag.name.size > 0,
            .checked = true,
            .health = HM_HEALTH_PASSING};
    }
    hm_module_publish_config(
        &node->node->modules[0],
        &(struct hm_host_config){.services = services, .services_count = FLEET_SERVICES});
}

static enum hm_status start_host(struct hm_module_ctx *ctx, struct hm_buf *)
{
    uint32_t slot = crowd_slot(hm_module_address(ctx));
    if (slot < fleet.first_outsider) {
        publish_instances(&fleet.crowd.nodes[slot]);
    }
    return HM_OK;
}

void fleet_publish(uint32_t host)
{
    crowd_post_call(fleet_host(host), publish_instances);
}

void fleet_change(uint32_t instance)
{
    HM_ASSERT(fleet.versions[instance] + 1u < FLEET_VERSIONS);
    HM_APPEND(fleet.changes, fleet.change_count) =
        (struct fleet_change){.version = ++fleet.versions[instance],
                              .earlier = fleet.last_change[instance],
                              .due_at = fleet.crowd.world.now};
    fleet.last_change[instance] = (uint32_t)fleet.change_count;
    fleet_publish(instance / FLEET_SERVICES);
}

static void make_change(void *, uint64_t load, struct hm_bytes)
{
    struct sim_world *world = &fleet.crowd.world;
    uint32_t instance;
    if (load != fleet.load) {
        return;
    }
    do {
        instance = (uint32_t)sim_between(world, 0, fleet.instance_count - 1);
    } while (!fleet_is_healthy(fleet_host(instance / FLEET_SERVICES)));
    fleet_change(instance);
    double uniform = (double)sim_between(world, 1, UINT32_MAX) / UINT32_MAX;
    sim_after(world, (uint64_t)(-log(uniform) * 1e6 / fleet.options.changes_per_s), make_change,
              NULL, load);
}

void fleet_set_load(bool is_running)
{
    if (fleet.load % 2 != is_running && ++fleet.load % 2) {
        sim_after(&fleet.crowd.world, 0, make_change, NULL, fleet.load);
    }
}

/* ---- setup ---- */

static void add_instance(uint32_t service, uint32_t host, uint32_t position)
{
    uint32_t instance = host * FLEET_SERVICES + position;
    HM_APPEND(fleet.services[service].instances, fleet.services[service].instance_count) = instance;
    fleet.service_of[instance] = service;
    fleet.versions[instance] = 1;
}

/* Shuffles the hosts for each position in their service lists, and gives each run of 20 hosts one
 * service. A spare host has the services of one of the other hosts. */
static void place_instances(void)
{
    uint32_t hosts = fleet.options.hosts;
    uint32_t groups = hosts / FLEET_SMALL_INSTANCES;
    HM_AUTO_FREE uint32_t *order = hm_alloc(hosts, sizeof *order);
    fleet.service_count = 1 + (FLEET_SERVICES - 1) * groups;
    fleet.services = hm_alloc(fleet.service_count, sizeof *fleet.services);
    for (uint32_t service = 0; service < fleet.service_count; service++) {
        char name[HM_NAME_MAX + 1];
        snprintf(name, sizeof name, "service-%u", service);
        fleet.services[service].name = hm_name_of(service ? name : "web");
    }
    for (uint32_t position = 0; position < FLEET_SERVICES; position++) {
        for (uint32_t host = 0; host < hosts; host++) {
            uint32_t other = (uint32_t)sim_between(&fleet.crowd.world, 0, host);
            order[host] = order[other];
            order[other] = host;
        }
        for (uint32_t host = 0; host < fleet.host_count; host++) {
            uint32_t group = order[host % hosts] / FLEET_SMALL_INSTANCES;
            add_instance(position ? 1 + (position - 1) * groups + group : 0, host, position);
        }
    }
}

static void prepare_roles(void)
{
    static const char settings[] = "zones: [{name: " FLEET_ZONE "}]\n";
    HM_LOCAL(hm_conf_errors, errors);
    enum hm_status status = hm_conf_parse(hm_module.schema, "dns.yaml", hm_bytes_of_text(settings),
                                          &errors, &fleet.dns_settings);
    HM_ASSERT(status == HM_OK);
    fleet.control_sides =
        (struct hm_control_sides){{{hm_name_of("dns"), &hm_control_hooks}}, .count = 1};
    fleet.control_role = hm_control_module;
    fleet.control_role.event = check_event;
    fleet.host_role = (struct hm_module){.abi = HM_MODULE_ABI,
                                         .kind = HM_MODULE_ROLE,
                                         .name = hm_host_module.name,
                                         .roles = hm_host_module.roles,
                                         .tracked_roles = hm_host_module.tracked_roles,
                                         .start = start_host};
    struct hm_label role = {hm_name_of("host")};
    struct hm_token_terms terms = {.until_ms = INT64_MAX, .roles = &role, .roles_count = 1};
    hm_token_issue(test_root(), &terms, hm_bytes_of_text(HM_NAMES_ANY),
                   (const uint8_t[HM_TOKEN_SEED_BYTES]){'f'}, &fleet.token);
    terms.until_ms = 1;
    hm_token_issue(test_root(), &terms, hm_bytes_of_text(HM_NAMES_ANY),
                   (const uint8_t[HM_TOKEN_SEED_BYTES]){'e'}, &fleet.expired_token);
}

static void configure_node(struct crowd_node *node)
{
    uint32_t slot = node->slot;
    bool is_control = slot < FLEET_CONTROLS;
    bool is_dns =
        is_control ? fleet.options.control_has_dns
                   : slot < FLEET_CONTROLS + fleet.options.dns_servers || slot == fleet.spare_dns;
    node->silent = true;
    node->is_timed = slot < fleet.first_host + TIMED_HOSTS;
    if (is_control) {
        crowd_add_role(node, &fleet.control_role, NULL);
        node->config.bootstrap = true;
        node->config.unresponsive_grace_ms = fleet.options.grace_ms;
        node->config.control_sides = &fleet.control_sides;
    }
    if (is_dns) {
        crowd_add_role(node, &hm_module, hm_conf_root(fleet.dns_settings));
        fleet_views_add(node, FLEET_SRV);
        fleet_views_add(node, FLEET_A);
    } else if (slot >= fleet.first_outsider) {
        crowd_add_role(node, &fleet.host_role, NULL);
        node->has_firewall = slot < fleet.first_outsider + fleet.options.unreachable_hosts;
        node->token = node->has_firewall ? &fleet.token : &fleet.expired_token;
    } else if (slot >= fleet.first_host) {
        crowd_add_role(node, &fleet.host_role, NULL);
        node->token = &fleet.token;
    } else if (!is_control) {
        crowd_add_role(node, &fleet_nginx_role, NULL);
        fleet_views_add(node, FLEET_ROUTES);
    }
}

static void end_turn(struct crowd_node *node)
{
    if (node->slot < FLEET_CONTROLS) {
        note_election(node);
    }
    if (node->slot < fleet.first_host) {
        fleet_views_end_turn(node);
    }
    if (node->modules[0] == &fleet_nginx_role) {
        fleet_nginx_end_turn(node);
    }
    if (node->turn_ns >= LONG_TURN_NS) {
        fleet_log(node, "a turn took %.0f ms", (double)node->turn_ns / 1e6);
    }
}

static void print_log(struct crowd_node *node, enum hm_log_level, struct hm_bytes line)
{
    if (node->slot < fleet.first_host) {
        fleet_log(node, "%.*s", HM_TEXT(line));
    }
}

void fleet_init(const struct fleet_options *options, const struct crowd_costs *costs)
{
    HM_ASSERT(options->hosts % FLEET_SMALL_INSTANCES == 0 && options->hosts >= TIMED_HOSTS);
    fleet.options = *options;
    fleet.spare_dns = FLEET_CONTROLS + options->dns_servers + options->nginx_nodes;
    fleet.first_host = fleet.spare_dns + 2;
    fleet.host_count = options->hosts + FLEET_SPARE_HOSTS;
    fleet.first_outsider = fleet.first_host + fleet.host_count;
    fleet.instance_count = fleet.host_count * FLEET_SERVICES;
    fleet.service_of = hm_alloc(fleet.instance_count, sizeof *fleet.service_of);
    fleet.versions = hm_alloc(fleet.instance_count, sizeof *fleet.versions);
    fleet.last_change = hm_alloc(fleet.instance_count, sizeof *fleet.last_change);
    fleet.tags = hm_alloc(fleet.host_count, sizeof *fleet.tags);
    crowd_init(&fleet.crowd, options->seed, false,
               fleet.first_outsider + options->unreachable_hosts + options->unauthorized_hosts,
               FLEET_CONTROLS);
    fleet.crowd.costs = *costs;
    fleet.crowd.slowdown = options->slowdown;
    fleet.crowd.measures_cpu = !options->is_deterministic;
    fleet.crowd.after_turn = end_turn;
    fleet.crowd.on_log = print_log;
    place_instances();
    prepare_roles();
    HM_EACH(fleet.crowd.nodes, fleet.crowd.count, node) {
        configure_node(node);
    }
}

void fleet_fini(void)
{
    crowd_fini(&fleet.crowd);
    hm_conf_free(fleet.dns_settings);
    HM_FREE_ALL(fleet.services, fleet.service_count, service, hm_free(service->instances));
    HM_FREE_ALL(fleet.views, fleet.view_count, view, hm_free(view->versions));
    hm_free(fleet.service_of);
    hm_free(fleet.versions);
    hm_free(fleet.last_change);
    hm_free(fleet.tags);
    hm_free(fleet.written);
    hm_free(fleet.changes);
    hm_buf_fini(&fleet.report);
}

/* ---- export to real processes ---- */

static bool write_file(const char *directory, const char *name, struct hm_bytes content)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "wx");
    bool is_written = file && fwrite(content.data, 1, content.size, file) == content.size;
    if ((file && fclose(file) != 0) || !is_written) {
        fprintf(stderr, "fleet: cannot write %s: %s\n", path, strerror(errno));
        return false;
    }
    return true;
}

bool fleet_export(const char *directory)
{
    struct hm_key key;
    char key_text[HM_KEY_TEXT_BYTES];
    char root_text[HM_ROOT_KEY_TEXT_BYTES];
    umask(077);
    hm_key_generate_random(&key);
    memcpy(key.root, test_root()->public_key, sizeof key.root);
    hm_key_format(&key, key_text);
    hm_root_key_format(test_root(), root_text);
    bool is_written = write_file(directory, "cluster.key", hm_bytes_of_text(key_text)) &&
                      write_file(directory, "root.key", hm_bytes_of_text(root_text));
    HM_EACH(fleet.crowd.nodes, FLEET_CONTROLS, control) {
        char data[PATH_MAX / 2];
        snprintf(data, sizeof data, "%s/%s", directory, control->config.name.text);
        (void)mkdir(data, 0700); /* write_file reports a failure */
        HM_EACH(control->disk.files, control->disk.file_count, file) {
            is_written = is_written && write_file(data, file->seen.name, file->seen.content);
        }
    }
    return is_written;
}
