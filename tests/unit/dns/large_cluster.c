#include "tests/unit/dns/large_cluster.h"

#include "core/base/memory.h"
#include "core/node/control/member_removal.h"
#include "core/node/control/proposals.h"
#include "core/node/runtime/module_internal.h"
#include "core/node/subsystems.h"
#include "core/service/host_config.h"
#include "core/service/tags/tags.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "tests/authorized_joins.h"
#include "tests/conf_parse.h"
#include "tests/test_keys.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <stdlib.h>

#define WALL_MS          UINT64_C(1800000000000)
#define START_TURNS      5000u /* time for the bootstrap and the zone settings */
#define SETTLE_TURNS_MAX 100000u
#define BRAKE_MS         1u
#define HOSTS_PER_TURN   200u

extern const struct hm_module hm_module;

static const char *const control_roles[] = {"control", NULL};
static const struct hm_module control_module = {
    .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "control", .roles = control_roles};
static const struct hm_module *const modules[] = {&control_module, &hm_module};

static void drain_actions(struct large_cluster *cluster)
{
    struct hm_io_action action;
    while (hm_node_output(cluster->node, &action)) {
        if (action.kind == HM_IO_ACTION_DISK) {
            hm_node_disk_done(cluster->node, cluster->now, action.number, HM_OK);
        } else if (action.kind == HM_IO_ACTION_LOG && getenv("HM_TEST_LOG")) {
            printf("%8llu %.*s\n", (unsigned long long)cluster->now, HM_TEXT(action.bytes));
        }
    }
}

void large_cluster_turn(struct large_cluster *cluster)
{
    uint64_t start_us = hm_thread_cpu_us();
    /* Only the modules get a tick. SWIM would remove the hosts, which never respond to probes. */
    cluster->node->now = ++cluster->now;
    cluster->node->has_input = true;
    hm_subsystem_modules.tick(cluster->node);
    drain_actions(cluster);
    cluster->longest_turn_us = hm_max(cluster->longest_turn_us, hm_thread_cpu_us() - start_us);
}

void large_cluster_settle(struct large_cluster *cluster)
{
    for (unsigned i = 0; i < SETTLE_TURNS_MAX; i++) {
        uint64_t index = cluster->node->view->index;
        large_cluster_turn(cluster);
        if (index == cluster->node->view->index && hm_dns_catalog_sync_serves(cluster->dns) &&
            hm_dns_committed_is_current(cluster->dns)) {
            return;
        }
    }
    HM_ASSERT(false);
}

void large_cluster_start(struct large_cluster *cluster, const char *zones)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_conf_errors, errors);
    hm_buf_printf(&text, "threads: 1\nzones: %s\n", zones);
    enum hm_status status =
        hm_conf_parse(hm_module.schema, "dns.yaml", hm_buf_view(&text), &errors, &cluster->conf);
    HM_ASSERT(status == HM_OK);
    cluster->sections[1] = hm_conf_root(cluster->conf);
    struct hm_node_config config = {.name = hm_name_of("c1"),
                                    .addr = {4, {10, 255, 0, 1}, 9610},
                                    .roles = {hm_name_of("control"), hm_name_of("dns")},
                                    .role_count = 2,
                                    .bootstrap = true,
                                    .removal_brake_ms = BRAKE_MS,
                                    .seed = 1,
                                    .key_seed = {1},
                                    .modules = modules,
                                    .sections = cluster->sections,
                                    .module_count = HM_COUNT(modules)};
    give_root_key(&config);
    cluster->now = 1000;
    cluster->node = hm_node_new(&config, &error);
    HM_ASSERT(cluster->node);
    status = hm_node_start(cluster->node, cluster->now, WALL_MS, NULL, 0, &error);
    HM_ASSERT(status == HM_OK);
    cluster->dns = cluster->node->modules[1].state;
    for (unsigned i = 0; i < START_TURNS; i++) {
        hm_node_tick(cluster->node, ++cluster->now);
        drain_actions(cluster);
    }
    HM_ASSERT(cluster->dns->complete);
}

void large_cluster_stop(struct large_cluster *cluster)
{
    hm_node_free(cluster->node);
    hm_conf_free(cluster->conf);
}

/* ---- requests ---- */

struct hm_id large_cluster_id(uint32_t host)
{
    uint64_t words[2] = {hm_hash(host, hm_bytes_of_text("id")),
                         hm_hash(host, hm_bytes_of_text("key"))};
    struct hm_id id;
    memcpy(id.bytes, words, sizeof id.bytes);
    return id;
}

static struct hm_addr addr_of(uint32_t host)
{
    /* The order of the addresses is unrelated to the order of the names. */
    uint32_t number = host * 40503u % 65536u;
    return (struct hm_addr){4, {10, 1, (uint8_t)(number >> 8), (uint8_t)number}, 9610};
}

__attribute__((format(printf, 1, 2))) static struct hm_name format_name(const char *format, ...)
{
    char text[HM_NAME_MAX + 1];
    HM_FORMAT(text, format);
    return hm_name_of(text);
}

void large_cluster_propose(struct large_cluster *cluster, const struct hm_id *session,
                           const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, request);
    enum hm_status status = hm_proposals_propose(cluster->node, session, 0, hm_buf_view(&body),
                                                 &(struct hm_pending_proposal){0});
    HM_ASSERT(status == HM_OK);
}

void large_cluster_join(struct large_cluster *cluster, uint32_t host, const char *second_role)
{
    struct hm_label roles[] = {{hm_name_of("host")}, {hm_name_of(second_role ? second_role : "")}};
    struct hm_member member = {.id = large_cluster_id(host),
                               .name = format_name("h%u", host),
                               .addr = addr_of(host),
                               .roles = roles,
                               .roles_count = second_role ? 2 : 1,
                               .feeds =
                                   second_role ? HM_MEMBER_CARRIES_STATE | HM_MEMBER_CONSUMES : 0,
                               .boot = 1,
                               .feature = HM_FEATURE_LEVEL};
    (void)lend_authorization(cluster->node->control.state, &member);
    large_cluster_propose(cluster, &member.id, &HM_MSG(request_join, .member = member));
}

void large_cluster_commit_config(struct large_cluster *cluster, uint32_t host,
                                 const struct hm_host_config *config)
{
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_arena, arena);
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    struct hm_message message =
        HM_MSG(request_host,
               .state = {large_cluster_id(host), {1, ++cluster->version}, hm_buf_view(&bytes)});
    struct hm_request_host *request = &message.request_host;
    request->claims_count =
        hm_host_config_claims(request->state.config, HM_STATE_CLAIMS_MAX, &arena, &request->claims);
    large_cluster_propose(cluster, &request->state.host, &message);
}

static void add_tags(const struct large_cluster_shape *shape, uint32_t host, bool is_web,
                     struct hm_service *service, struct hm_arena *arena)
{
    service->tags = hm_arena_alloc(arena, shape->common_tags + 2, sizeof *service->tags);
    for (uint32_t i = 0; i < shape->common_tags; i++) {
        service->tags[service->tags_count++].name = format_name("common%u", i);
    }
    if (shape->has_unique_tags) {
        service->tags[service->tags_count++].name = format_name("only%u", host);
    }
    if (shape->has_addresses && is_web) {
        service->tags[service->tags_count++].name =
            format_name(HM_ADDRESS_TAG "10.2.%u.%u", host / 250, host % 250 + 1);
    }
}

void large_cluster_publish(struct large_cluster *cluster, uint32_t host, uint32_t failing)
{
    HM_LOCAL(hm_arena, arena);
    const struct large_cluster_shape *shape = &cluster->shape;
    struct hm_service *services = hm_arena_alloc(&arena, shape->services, sizeof *services);
    for (uint32_t i = 0; i < shape->services; i++) {
        bool is_web = i < shape->web;
        struct hm_service *service = &services[i];
        *service = (struct hm_service){
            .name =
                is_web ? hm_name_of("web") : format_name("s%u-%u", host / LARGE_CLUSTER_GROUP, i),
            .port = (uint16_t)(8000 + i),
            .weight = 100,
            .vhosts = hm_arena_alloc(&arena, shape->vhosts, sizeof *service->vhosts),
            .vhosts_count = shape->vhosts,
            .checked = true,
            .health = i == failing ? HM_HEALTH_FAILING : HM_HEALTH_PASSING};
        add_tags(shape, host, is_web, service, &arena);
        for (uint32_t j = 0; j < shape->vhosts; j++) {
            struct hm_name vhost = format_name("v%u-%s." LARGE_CLUSTER_ZONE, j, service->name.text);
            service->vhosts[j].name = hm_arena_copy(&arena, hm_name_bytes(&vhost));
        }
    }
    large_cluster_commit_config(
        cluster, host,
        &(struct hm_host_config){.services = services, .services_count = shape->services});
}

void large_cluster_fail(struct large_cluster *cluster, const uint32_t *hosts, uint32_t count)
{
    HM_AUTO_FREE struct hm_node_ref *nodes = hm_alloc(count, sizeof *nodes);
    for (uint32_t i = 0; i < count; i++) {
        nodes[i].id = large_cluster_id(hosts[i]);
    }
    hm_member_removal_propose(cluster->node, nodes, count);
}

void large_cluster_release(struct large_cluster *cluster)
{
    large_cluster_propose(cluster, &cluster->node->id,
                          &HM_MSG(request_release, .until_ms = UINT64_MAX));
}

void large_cluster_grow(struct large_cluster *cluster, uint32_t first, uint32_t end)
{
    for (uint32_t host = first; host < end; host++) {
        large_cluster_join(cluster, host, NULL);
        large_cluster_publish(cluster, host, UINT32_MAX);
        if ((host + 1) % HOSTS_PER_TURN == 0) {
            large_cluster_turn(cluster);
        }
    }
    large_cluster_settle(cluster);
}
