/* The scenarios of the fleet, and their figures. Unless a scenario measures the cost of single
 * operations, the hosts keep making changes while it runs. */
#include "core/base/memory.h"
#include "core/node/catalog/catalog.h"
#include "core/node/host/local_services.h"
#include "tests/node_inside.h"
#include "tests/sim/fleet.h"
#include "tests/splice_oracle.h"

#include <hivemind/system.h>

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#define POLL_MS    20u
#define TIMEOUT_MS 180000u /* for a condition; three times the longest goal */
#define START_MS   10000u  /* all machines start within this time */
/* Longer than the intervals at which streams close and consumers verify their feeds. */
#define STEADY_MS 65000u
#define OUTAGE_MS 60000u
/* How long the oracles keep watching after a disturbance: longer than it takes to remove a node. */
#define WATCH_MS 12000u
/* How long the failed leader stays down. It needs a snapshot afterwards, in a large cluster. */
#define LEADER_DOWN_MS 15000u
#define RACK_HOSTS     40u

static void report(const char *name, const char *suffix, double value)
{
    hm_buf_printf(&fleet.report, ", \"%s%s\": %.6g", name, suffix, value);
}

static double seconds_since(uint64_t began)
{
    return (double)(fleet.crowd.world.now - began) / 1e6;
}

static void run_for(hm_ms ms)
{
    crowd_run(&fleet.crowd, ms);
}

/* Runs until the condition holds, and returns the seconds that this took. Counts a timeout. */
static double run_until(bool (*holds)(void), const char *what)
{
    uint64_t began = fleet.crowd.world.now;
    for (hm_ms waited = 0; !holds() && !fleet.crowd.world.failed; waited += POLL_MS) {
        if (waited >= TIMEOUT_MS) {
            fleet.faults.timeouts++;
            fleet_log(NULL, "FAULT: timed out waiting until %s", what);
            break;
        }
        run_for(POLL_MS);
    }
    return seconds_since(began);
}

/* ---- conditions ---- */

/* Evaluates to true if `condition` holds for each running control, DNS and nginx node. */
#define ALL_SERVERS(node, condition) \
    (!HM_FIND(fleet.crowd.nodes, fleet.first_host, node, node->runs && !(condition)))

static bool is_all_served(void)
{
    return ALL_SERVERS(node, node->is_ready && fleet_views_show(node, fleet.versions));
}

/* Returns true if every healthy node is a member with a committed config, and the control nodes
 * have applied the same events. */
static bool is_all_committed(void)
{
    const struct crowd_node *leader = fleet_leader();
    const struct hm_view *view = leader ? hm_node_view(leader->node) : NULL;
    return leader && ALL_SERVERS(node, hm_node_view(node->node)->index == view->index) &&
           !HM_FIND(fleet.crowd.nodes, fleet.crowd.count, node,
                    fleet_is_healthy(node) && (!hm_members_find(&view->members, &node->id) ||
                                               !hm_local_services_is_committed(node->node)));
}

static bool has_three_voters(void)
{
    const struct crowd_node *leader = fleet_leader();
    size_t count = 0;
    const struct hm_voter *voters =
        leader ? hm_raft_voters(leader->node->control.raft, &count) : NULL;
    return HM_SUM(voters, count, voter, voter->voting) == FLEET_CONTROLS;
}

static bool has_leader(void)
{
    return fleet_leader() != NULL;
}

static bool is_settled(void)
{
    return has_three_voters() && is_all_committed() && is_all_served();
}

static void settle(void)
{
    fleet_set_load(false);
    (void)run_until(is_settled, "every change is committed and served");
}

/* Returns the leader, or any running control node if the wait for a leader has timed out. */
static struct crowd_node *wait_for_leader(void)
{
    (void)run_until(has_leader, "there is a leader");
    return has_leader() ? fleet_leader()
                        : HM_FIND(fleet.crowd.nodes, FLEET_CONTROLS, control, control->runs);
}

/* ---- the cost of single operations ---- */

/* The kinds of timed nodes. A control node with DNS belongs to two of them. */
enum group { LEADER, FOLLOWER, DNS, NGINX, HOST, GROUPS };
static const char *const group_names[GROUPS] = {"leader", "follower", "dns", "nginx", "host"};

static bool is_in_group(const struct crowd_node *node, enum group group)
{
    const struct hm_module *last = node->modules[node->config.module_count - 1];
    switch (group) {
    case LEADER:
    case FOLLOWER:
        return node->slot < FLEET_CONTROLS && (node == fleet_leader()) == (group == LEADER);
    case DNS:
        return last == &hm_module;
    case NGINX:
        return last == &fleet_nginx_role;
    default:
        return last == &fleet.host_role && node->is_timed;
    }
}

struct usage {
    double cpu_ms[GROUPS]; /* the mean of the group's running nodes */
    double messages;       /* of all nodes */
};

/* Calls `operation` (may be NULL) `count` times, `gap_ms` apart, and returns the usage per call. */
static struct usage measure_usage(void (*operation)(uint32_t number), uint32_t count, hm_ms gap_ms)
{
    struct usage usage;
    uint64_t messages = fleet.crowd.counters.messages;
    HM_EACH(fleet.crowd.nodes, fleet.crowd.count, node) {
        node->cpu_ns = 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (operation) {
            operation(i);
        }
        run_for(gap_ms);
    }
    for (enum group group = 0; group < GROUPS; group++) {
        uint64_t nodes = 0;
        uint64_t cpu_ns = 0;
        HM_EACH(fleet.crowd.nodes, fleet.crowd.count, node) {
            bool counts = node->runs && is_in_group(node, group);
            nodes += counts;
            cpu_ns += counts ? node->cpu_ns : 0;
        }
        usage.cpu_ms[group] = (double)cpu_ns / 1e6 / count / (double)hm_max(nodes, 1u);
    }
    usage.messages = (double)(fleet.crowd.counters.messages - messages) / count;
    return usage;
}

/* Reports the usage of an operation, less the usage of an idle period of the same length. The CPU
 * time of that period counts at most at the rate of `quietest`, the quietest period so far (per
 * second), because work such as closing the streams of the start would hide the operation. */
static void report_cost(const char *name, void (*operation)(uint32_t number), uint32_t count,
                        hm_ms gap_ms, struct usage *quietest)
{
    double gap_s = (double)gap_ms / 1e3;
    struct usage idle = measure_usage(NULL, count, gap_ms);
    struct usage busy = measure_usage(operation, count, gap_ms);
    for (enum group group = 0; group < GROUPS; group++) {
        char suffix[32];
        snprintf(suffix, sizeof suffix, "_%s_ms", group_names[group]);
        quietest->cpu_ms[group] = fmin(quietest->cpu_ms[group], idle.cpu_ms[group] / gap_s);
        report(name, suffix, busy.cpu_ms[group] - quietest->cpu_ms[group] * gap_s);
    }
    report(name, "_messages", busy.messages - idle.messages);
    settle();
}

/* Returns the first instance of a random healthy host. */
static uint32_t pick_first_instance(void)
{
    uint32_t host;
    do {
        host = (uint32_t)sim_between(&fleet.crowd.world, 0, fleet.options.hosts - 1);
    } while (!fleet_is_healthy(fleet_host(host)));
    return host * FLEET_SERVICES;
}

static void change_small_service(uint32_t number)
{
    fleet_change(pick_first_instance() + 1 + number % (FLEET_SERVICES - 1));
}

static void change_large_service(uint32_t)
{
    fleet_change(pick_first_instance());
}

static void start_spare_host(uint32_t number)
{
    crowd_boot(fleet_host(fleet.options.hosts + number));
}

static bool has_input(const struct crowd_node *node)
{
    return HM_FIND(node->inboxes, CROWD_INBOXES, inbox, inbox->count) != NULL;
}

static bool has_no_backlog(void)
{
    return ALL_SERVERS(node, !has_input(node));
}

static void run_costs(void)
{
    /* The retries of a mass start can occupy the leader long after all hosts have joined. */
    report("backlog_s", "", run_until(has_no_backlog, "the servers have read all input"));
    run_for(WATCH_MS);
    struct usage idle = measure_usage(NULL, 5, 1000);
    for (enum group group = 0; group < GROUPS; group++) {
        char name[32];
        snprintf(name, sizeof name, "idle_%s_ms", group_names[group]);
        report(name, "", idle.cpu_ms[group]);
    }
    report_cost("small", change_small_service, 100, 50, &idle);
    report_cost("large", change_large_service, 20, 250, &idle);
    report_cost("join", start_spare_host, FLEET_SPARE_HOSTS, 1500, &idle);
}

/* ---- undisturbed operation ---- */

static double servers_joined_s; /* when a server was last seen outside the cluster */

static bool is_start_served(void)
{
    if (!ALL_SERVERS(node, node->node->phase == HM_PHASE_MEMBER)) {
        servers_joined_s = seconds_since(0);
    }
    return is_all_served();
}

static void run_start(void)
{
    struct crowd *crowd = &fleet.crowd;
    for (uint32_t slot = 0; slot < crowd->count; slot++) {
        bool is_host = slot >= fleet.first_host && slot < fleet.first_host + fleet.options.hosts;
        if (slot < fleet.spare_dns || is_host || slot >= fleet.first_outsider) {
            crowd_boot_after(&crowd->nodes[slot],
                             sim_between(&crowd->world, 0, START_MS * CROWD_MS - 1));
        }
    }
    run_for(START_MS);
    servers_joined_s = seconds_since(0);
    report("served_s", "", START_MS / 1e3 + run_until(is_start_served, "all hosts are served"));
    report("servers_joined_s", "", servers_joined_s);
    settle();
    report("committed_s", "", seconds_since(0));
    run_for(WATCH_MS);
}

static void run_steady(void)
{
    fleet_set_load(true);
    const struct splice_oracle before = splice_oracle;
    const struct usage usage = measure_usage(NULL, 1, STEADY_MS);
    for (enum group group = 0; group < HOST; group++) {
        report(group_names[group], "_ms_per_s", usage.cpu_ms[group] * 1000 / STEADY_MS);
    }
    report("dns_splices", "", (double)(splice_oracle.dns_splices - before.dns_splices));
    report("route_splices", "", (double)(splice_oracle.route_splices - before.route_splices));
    /* Pushed changes are served before their commit, so the latency can hide a backlog. */
    uint64_t began = fleet.crowd.world.now;
    settle();
    report("committed_s", "", seconds_since(began));
}

static void take_snapshot(struct crowd_node *node)
{
    hm_participant_shorten(node->node->control.log);
}

static void run_snapshot(void)
{
    fleet_set_load(true);
    run_for(1000);
    HM_EACH(fleet.crowd.nodes, FLEET_CONTROLS, control) {
        crowd_post_call(control, take_snapshot);
    }
    run_for(WATCH_MS);
    report("disk_mib", "",
           (double)HM_SUM(fleet.crowd.nodes->disk.files, fleet.crowd.nodes->disk.file_count, file,
                          file->safe.size) /
               (1 << 20));
}

/* The versions at the start of a new server, which the server must show to be ready. */
static const uint16_t *versions_at_start;
static const struct crowd_node *new_server;

static bool is_new_server_current(void)
{
    return fleet_views_show(new_server, versions_at_start);
}

static bool is_new_server_ready(void)
{
    return new_server->is_ready && is_new_server_current();
}

/* Starts a server, and returns the seconds until the condition holds. */
static double time_server_start(struct crowd_node *server, bool (*holds)(void))
{
    size_t size = fleet.instance_count * sizeof *fleet.versions;
    HM_AUTO_FREE uint16_t *versions = hm_alloc(1, size);
    versions_at_start = memcpy(versions, fleet.versions, size);
    new_server = server;
    crowd_boot(server);
    return run_until(holds, "a server has started");
}

static void run_new_servers(void)
{
    fleet_set_load(true);
    for (uint32_t i = 0; i < 2; i++) {
        run_for(1000);
        report(i ? "nginx" : "dns", "_ready_s",
               time_server_start(&fleet.crowd.nodes[fleet.spare_dns + i], is_new_server_ready));
    }
    run_for(WATCH_MS);
}

/* ---- commands ---- */

static bool has_reply(void)
{
    return fleet.crowd.reply.size > 0;
}

/* Sends a command to a node, and decodes the response into `arena`. Returns false, and counts a
 * fault, if there is no response of the expected kind. */
static bool run_command(struct crowd_node *node, const struct hm_message *command,
                        enum hm_message_kind expected, struct hm_arena *arena,
                        struct hm_message *reply)
{
    crowd_command(node, command);
    (void)run_until(has_reply, "a command is answered");
    if (hm_message_decode_only(hm_buf_view(&fleet.crowd.reply), expected, arena, reply) != HM_OK) {
        fleet.faults.timeouts++;
        fleet_log(node, "FAULT: no valid response to %s", hm_message_name(command->kind));
        return false;
    }
    return true;
}

/* Requests all pages of the instances, and returns the number of entries. */
static size_t list_instances(struct crowd_node *node)
{
    HM_LOCAL(hm_buf, cursor);
    size_t count = 0;
    do {
        HM_LOCAL(hm_arena, arena);
        struct hm_message reply;
        if (!run_command(node, &HM_MSG(instances_page_query, .cursor = hm_buf_view(&cursor)),
                         HM_MSG_instances_page, &arena, &reply)) {
            break;
        }
        count += reply.instances_page.instances_count;
        hm_buf_set(&cursor, reply.instances_page.next);
    } while (cursor.size);
    return count;
}

/* Lists all members and instances on the leader. */
static void run_listing(void)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    struct crowd_node *leader = wait_for_leader();
    size_t members = HM_SUM(fleet.crowd.nodes, fleet.crowd.count, node, fleet_is_healthy(node));
    size_t instances =
        FLEET_SERVICES * HM_SUM(fleet_host(0), fleet.host_count, node, fleet_is_healthy(node));
    fleet_set_load(true);
    run_for(1000);
    if (run_command(leader, &HM_MSG(members_query, .all = true), HM_MSG_members_reply, &arena,
                    &reply)) {
        members -= reply.members_reply.members_count;
    }
    uint64_t began = fleet.crowd.world.now;
    instances -= list_instances(leader);
    report("listed_s", "", seconds_since(began));
    report("unlisted", "", (double)(members + instances));
    fleet.faults.timeouts += members + instances != 0;
    run_for(WATCH_MS);
}

static bool is_revoked_host_gone(void)
{
    return ALL_SERVERS(node, !fleet_views_have_host(node, fleet.revoked - fleet.first_host));
}

static void run_revoke(void)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    struct crowd_node *host = fleet_host(fleet.options.hosts - 1);
    struct hm_message revoke = HM_MSG(key_command, .what = HM_KEYS_REVOKE,
                                      .name = host->config.name, .timeout_ms = WATCH_MS);
    fleet.revoked = host->slot;
    fleet_set_load(true);
    run_for(1000);
    uint64_t began = fleet.crowd.world.now;
    (void)run_command(wait_for_leader(), &revoke, HM_MSG_answer, &arena, &reply);
    (void)run_until(is_revoked_host_gone, "the revoked host is not served");
    report("gone_s", "", seconds_since(began));
    run_for(3 * WATCH_MS); /* every host must learn the new list of trusted nodes */
    crowd_kill(host, true);
}

/* ---- tags ---- */

static const char *const tag_waves[] = {"blue", "green", NULL};
static size_t tag_wave;

static void change_tag(void *, uint64_t host, struct hm_bytes)
{
    fleet.tags[host] = tag_waves[tag_wave];
    fleet_publish((uint32_t)host);
}

static bool has_current_tag(const struct crowd_node *server, uint32_t host)
{
    const struct hm_catalog_host *served =
        hm_catalog_host(hm_node_catalog(server->node), &fleet_host(host)->id);
    const char *tag = fleet.tags[host];
    return served && !HM_FIND(served->config->services, served->config->services_count, service,
                              tag ? !service->tags_count || !hm_name_is(&service->tags->name, tag)
                                  : service->tags_count);
}

/* Neither the records of a default zone nor the routes contain tags, so this reads the catalog. */
static bool has_current_tags(const struct crowd_node *server)
{
    for (uint32_t host = 0; host < fleet.host_count; host++) {
        if (fleet_is_healthy(fleet_host(host)) && !has_current_tag(server, host)) {
            return false;
        }
    }
    return true;
}

static bool are_tags_served(void)
{
    return ALL_SERVERS(node, has_current_tags(node));
}

/* Every instance gets a tag, then another tag, and then loses the tag; each within a second. */
static void run_tags(void)
{
    double longest_s = 0;
    for (tag_wave = 0; tag_wave < HM_COUNT(tag_waves); tag_wave++) {
        fleet_set_load(true);
        for (uint32_t host = 0; host < fleet.host_count; host++) {
            sim_after(&fleet.crowd.world, sim_between(&fleet.crowd.world, 0, 1000 * CROWD_MS - 1),
                      change_tag, NULL, host);
        }
        run_for(1000);
        longest_s =
            fmax(longest_s, 1 + run_until(are_tags_served, "every server has the new tags"));
        settle();
    }
    report("received_s", "", longest_s);
    run_for(WATCH_MS);
}

/* ---- a deployment on all hosts ---- */

static uint16_t *deployed_versions; /* by instance */

static void deploy_host(void *, uint64_t host, struct hm_bytes)
{
    for (uint64_t i = host * FLEET_SERVICES; i < (host + 1) * FLEET_SERVICES; i++) {
        deployed_versions[i] = ++fleet.versions[i];
    }
    fleet_publish((uint32_t)host);
}

static bool is_deployment_served(void)
{
    return ALL_SERVERS(node, fleet_views_show(node, deployed_versions));
}

/* Every instance gets a new port within a second. Unlike a tag, a port changes every answer and
 * every route. The times begin with the first change. */
static void run_deploy(void)
{
    struct sim_world *world = &fleet.crowd.world;
    uint64_t began = world->now;
    deployed_versions = hm_alloc(fleet.instance_count, sizeof *deployed_versions);
    fleet_set_load(true);
    for (uint32_t host = 0; host < fleet.host_count; host++) {
        if (fleet_is_healthy(fleet_host(host))) {
            sim_after(world, sim_between(world, 0, 1000 * CROWD_MS - 1), deploy_host, nullptr,
                      host);
        }
    }
    run_for(1000);
    report("served_s", "", 1 + run_until(is_deployment_served, "every server has the new ports"));
    settle();
    report("committed_s", "", seconds_since(began));
    hm_free(deployed_versions);
    run_for(WATCH_MS);
}

/* ---- failures of the control plane ---- */

static uint64_t commit_at_failure;
static uint64_t index_at_return;

static bool commits_again(void)
{
    const struct crowd_node *leader = fleet_leader();
    return leader && hm_raft_commit(leader->node->control.raft) > commit_at_failure;
}

static bool has_applied_all(void)
{
    return !HM_FIND(fleet.crowd.nodes, FLEET_CONTROLS, control,
                    hm_node_view(control->node)->index < index_at_return);
}

static void run_leader(void)
{
    fleet_set_load(true);
    run_for(1000);
    struct crowd_node *leader = wait_for_leader();
    commit_at_failure = hm_raft_last_index(leader->node->control.raft);
    crowd_kill(leader, true);
    report("commits_s", "", run_until(commits_again, "a new leader commits"));
    run_for(LEADER_DOWN_MS);
    index_at_return = hm_node_view(wait_for_leader()->node)->index;
    crowd_boot(leader);
    report("caught_up_s", "", run_until(has_applied_all, "the former leader has caught up"));
    run_for(WATCH_MS);
}

static void run_outage(void)
{
    fleet_set_load(true);
    run_for(1000);
    HM_EACH(fleet.crowd.nodes, FLEET_CONTROLS, control) {
        crowd_kill(control, true);
        crowd_boot_after(control, OUTAGE_MS * CROWD_MS +
                                      sim_between(&fleet.crowd.world, 0, 1000 * CROWD_MS));
    }
    hm_ms end = crowd_now(&fleet.crowd) + OUTAGE_MS;
    run_for(WATCH_MS);
    if (fleet.options.dns_servers) { /* the restarted server must load the catalog from its peers */
        struct crowd_node *server = &fleet.crowd.nodes[FLEET_CONTROLS];
        crowd_kill(server, false);
        report("dns_current_s", "", time_server_start(server, is_new_server_current));
    }
    run_for(end - hm_min(end, crowd_now(&fleet.crowd)));
    uint64_t began = fleet.crowd.world.now;
    run_for(1000);
    report("elected_s", "", 1 + run_until(has_leader, "there is a leader"));
    settle();
    report("committed_s", "", seconds_since(began));
    fleet_set_load(true);
    run_for(2 * WATCH_MS);
}

/* ---- failures of hosts ---- */

static uint32_t *failed_hosts;
static size_t failed_count;

static bool is_braked(const struct crowd_node *server, uint32_t host)
{
    const struct hm_catalog_host *served =
        hm_catalog_host(hm_node_catalog(server->node), &fleet_host(host)->id);
    return served && served->braked;
}

/* A DNS server keeps marked instances that are the majority of their service, as the brake does. */
static bool is_avoided(const struct crowd_node *server, uint32_t host)
{
    return !fleet_views_have_host(server, host) || is_braked(server, host) ||
           (fleet_views_is_marked(server, host) && fleet_views_have_built_all(server));
}

static bool is_released(const struct crowd_node *server, uint32_t host)
{
    return !fleet_views_have_host(server, host) &&
           !hm_catalog_host(hm_node_catalog(server->node), &fleet_host(host)->id);
}

static bool is_removed(const struct crowd_node *server, uint32_t host)
{
    return is_released(server, host) || is_braked(server, host);
}

static bool are_all_failed_hosts(const struct crowd_node *server,
                                 bool (*holds)(const struct crowd_node *server, uint32_t host))
{
    return !HM_FIND(failed_hosts, failed_count, host, !holds(server, *host));
}

/* For each failed host, whether each server has had its mark, and whether a mark has lapsed. */
static bool *was_marked; /* indexed by position in `failed_hosts` * fleet.first_host + slot */
static bool *has_lapsed;

/* Notes the hosts whose mark a server has lost, although the host is still a member there. */
static void watch_marks(void)
{
    HM_EACH(fleet.crowd.nodes, fleet.first_host, server) {
        for (size_t i = 0; server->runs && i < failed_count; i++) {
            bool *had_mark = &was_marked[i * fleet.first_host + server->slot];
            uint32_t host = failed_hosts[i];
            if (fleet_views_is_marked(server, host)) {
                *had_mark = true;
            } else if (*had_mark) {
                const struct hm_members *members = &hm_node_view(server->node)->members;
                has_lapsed[i] |=
                    hm_members_find(members, &fleet_host(host)->id) && !is_braked(server, host);
                *had_mark = false;
            }
        }
    }
}

/* Counts the failed hosts that the leader's removal brake does not hold, although one of their
 * services has lost more than half of its instances. */
static size_t count_unbraked_hosts(const struct crowd_node *leader)
{
    HM_AUTO_FREE int32_t *lead = hm_alloc(fleet.service_count, sizeof *lead); /* failed - healthy */
    for (uint32_t instance = 0; instance < fleet.instance_count; instance++) {
        lead[fleet.service_of[instance]] -= fleet_is_healthy(fleet_host(instance / FLEET_SERVICES));
    }
    HM_EACH(failed_hosts, failed_count, host) {
        HM_EACH(&fleet.service_of[*host * FLEET_SERVICES], FLEET_SERVICES, service) {
            lead[*service]++;
        }
    }
    size_t count = 0;
    HM_EACH(failed_hosts, failed_count, host) {
        const uint32_t *services = &fleet.service_of[*host * FLEET_SERVICES];
        if (!is_braked(leader, *host) && HM_FIND(services, FLEET_SERVICES, one, lead[*one] > 0)) {
            count++;
        }
    }
    return count;
}

static bool are_failed_hosts_avoided(void)
{
    watch_marks();
    return ALL_SERVERS(node, are_all_failed_hosts(node, is_avoided));
}

static bool are_failed_hosts_removed(void)
{
    watch_marks();
    return ALL_SERVERS(node, are_all_failed_hosts(node, is_removed));
}

static bool are_failed_hosts_gone(void)
{
    return ALL_SERVERS(node, are_all_failed_hosts(node, is_released));
}

/* Cuts the power of the first `count` healthy hosts. The hosts of a service, and the neighbors on a
 * ring, do not depend on that order. */
static void fail_hosts(size_t count)
{
    fleet_set_load(true);
    run_for(1000);
    for (uint32_t host = 0; host < fleet.host_count && failed_count < count; host++) {
        if (fleet_is_healthy(fleet_host(host))) {
            HM_APPEND(failed_hosts, failed_count) = host;
            crowd_kill(fleet_host(host), true);
            /* A change that is lost with its host has no latency, even if the host returns. */
            memset(&fleet.last_change[host * FLEET_SERVICES], 0,
                   FLEET_SERVICES * sizeof *fleet.last_change);
        }
    }
    uint64_t began = fleet.crowd.world.now;
    was_marked = hm_alloc(failed_count * fleet.first_host, sizeof *was_marked);
    has_lapsed = hm_alloc(failed_count, sizeof *has_lapsed);
    report("gone_s", "", run_until(are_failed_hosts_avoided, "clients avoid the failed hosts"));
    (void)run_until(are_failed_hosts_removed, "failed hosts are removed");
    report("removed_s", "", seconds_since(began));
    const struct crowd_node *leader = wait_for_leader();
    report("failed_hosts", "", (double)failed_count);
    report("braked_hosts", "",
           (double)HM_SUM(failed_hosts, failed_count, host, is_braked(leader, *host)));
    report("unbraked_hosts", "", (double)count_unbraked_hosts(leader));
    report("lapsed_marks", "", (double)HM_SUM(has_lapsed, failed_count, one, *one));
    (void)run_until(are_failed_hosts_gone, "the removal brake has released the failed hosts");
    report("released_s", "", seconds_since(began));
    run_for(WATCH_MS);
}

static void forget_failed_hosts(void)
{
    hm_free(was_marked);
    hm_free(has_lapsed);
    hm_free(failed_hosts);
    failed_hosts = NULL;
    failed_count = 0;
}

static void run_rack(void)
{
    fail_hosts(hm_min(RACK_HOSTS, fleet.options.hosts / 10));
    fleet_set_load(false);
    HM_EACH(failed_hosts, failed_count, host) {
        crowd_boot(fleet_host(*host));
    }
    report("returned_s", "", run_until(is_all_served, "the rack is served again"));
    forget_failed_hosts();
}

static void run_third(void)
{
    fail_hosts(fleet.options.hosts / 3);
    forget_failed_hosts();
}

const struct fleet_scenario fleet_scenarios[] = {
    {"start", run_start, 1, "all machines start within 10 s"},
    {"costs", run_costs, 0, "the CPU time of idling, of single changes and of single joins"},
    {"steady", run_steady, 0, "65 s of changes"},
    {"snapshot", run_snapshot, 0, "all control nodes take a snapshot"},
    {"listing", run_listing, 0, "the leader lists all members and instances"},
    {"revoke", run_revoke, 0, "a host is revoked"},
    {"tags", run_tags, 0, "every instance gains, changes and loses a tag"},
    {"deploy", run_deploy, 0, "every instance changes its port within a second"},
    {"leader", run_leader, 1, "the leader loses power, and returns after 15 s"},
    {"outage", run_outage, 1, "the control plane loses power, and returns after 60 s"},
    {"servers", run_new_servers, 0, "a new DNS server and a new nginx node start"},
    {"rack", run_rack, 0, "40 hosts (at most a tenth) lose power, and return"},
    {"third", run_third, 0, "a third of the hosts loses power"},
    {0},
};

/* ---- the figures of every scenario ---- */

static int compare_numbers(const void *left, const void *right)
{
    const uint64_t *a = left;
    const uint64_t *b = right;
    return (*a > *b) - (*a < *b);
}

/* Reports the time from when a change was due until the last server has shown it. A change whose
 * host has failed before any server has shown it is omitted. */
static void report_latencies(size_t first)
{
    HM_AUTO_FREE uint64_t *latencies = NULL;
    size_t count = 0;
    HM_EACH(fleet.changes + first, fleet.change_count - first, change) {
        if (change->shown_at) {
            HM_APPEND(latencies, count) = change->shown_at - change->due_at;
        }
    }
    if (count) {
        HM_SORT(latencies, count, compare_numbers);
        report("changes", "", (double)count);
        report("latency_p50_ms", "", (double)latencies[(count - 1) / 2] / 1e3);
        report("latency_p99_ms", "", (double)latencies[(count * 99 + 99) / 100 - 1] / 1e3);
        report("latency_max_ms", "", (double)latencies[count - 1] / 1e3);
    }
}

static void report_longest_turns(void)
{
    uint64_t longest_ns[GROUPS] = {0};
    HM_EACH(fleet.crowd.nodes, fleet.first_host, node) {
        enum group group = node->slot < FLEET_CONTROLS ? LEADER
                           : is_in_group(node, DNS)    ? DNS
                                                       : NGINX;
        longest_ns[group] = hm_max(longest_ns[group], node->longest_turn_ns);
        node->longest_turn_ns = 0;
    }
    report("turn_control_ms", "", (double)longest_ns[LEADER] / 1e6);
    report("turn_dns_ms", "", (double)longest_ns[DNS] / 1e6);
    report("turn_nginx_ms", "", (double)longest_ns[NGINX] / 1e6);
}

static void report_counters(void)
{
    const struct crowd_counters *counters = &fleet.crowd.counters;
    report("messages", "", (double)counters->messages);
    report("handshakes", "", (double)counters->handshakes);
    report("overflows", "", (double)counters->overflows);
    report("evictions", "", (double)counters->evictions);
}

static void report_simulator_usage(uint64_t began_us)
{
    struct rusage usage;
    (void)getrusage(RUSAGE_SELF, &usage);
    report("simulator_cpu_s", "", (double)(hm_thread_cpu_us() - began_us) / 1e6);
    report("simulator_gib", "", (double)usage.ru_maxrss / (1 << 20));
}

bool fleet_run_scenario(const struct fleet_scenario *scenario)
{
    const struct fleet_faults *faults = &fleet.faults;
    uint64_t began = fleet.crowd.world.now;
    uint64_t began_us = hm_thread_cpu_us();
    size_t first_change = fleet.change_count;
    fleet_log(NULL, "scenario %s", scenario->name);
    fleet.faults = (struct fleet_faults){0};
    fleet.crowd.counters = (struct crowd_counters){0};
    hm_buf_clear(&fleet.report);
    scenario->run();
    settle();
    fleet_views_audit();
    uint64_t elections = faults->elections - hm_min(faults->elections, scenario->elections);
    report("elections", "", (double)elections);
    report("removals", "", (double)faults->removals);
    report("regressions", "", (double)faults->regressions);
    report("timeouts", "", (double)faults->timeouts);
    report_latencies(first_change);
    report_longest_turns();
    report_counters();
    report("simulated_s", "", seconds_since(began));
    if (fleet.crowd.measures_cpu) {
        report_simulator_usage(began_us);
    }
    if (!fleet.crowd.world.failed) {
        printf("{\"scenario\": \"%s\"%s}\n", scenario->name, hm_buf_text(&fleet.report));
        fflush(stdout);
    }
    return elections + faults->removals + faults->regressions + faults->timeouts == 0;
}
