/* The node's metrics, one row each, followed by the metrics of the modules.
 * docs/reference/metrics.md is checked against the rows. All metrics describe this node, so
 * their number does not grow with the cluster. */
#include "core/node/metrics.h"

#include "core/base/release.h"
#include "core/node/catalog/catalog.h"
#include "core/node/catalog/outages.h"
#include "core/node/catalog/service_counts.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/control/control_status.h"
#include "core/node/modules.h"
#include "core/node/queries/health_text.h"
#include "core/node/queries/listing_queue.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/sites/service_pause.h"
#include "core/wire/metrics_text.h"

#include <stdio.h>

/* The range of message numbers that is reserved for events. */
#define EVENTS_FIRST 160u
#define EVENT_KINDS  30u
#define DOWN_MAX     100u /* maximum number of samples for down services, and for sites */

#define SAMPLES_WORK 2000u /* work for the samples, whose number is fixed; see listing_queue.h */

/* A zeroed struct is a valid initial state. */
struct hm_metering {
    struct hm_metrics *reply;     /* the response that is being built */
    uint64_t events[EVENT_KINDS]; /* events since startup, by kind */
};

typedef void reporter(struct hm_node *node, const struct hm_metric *metric);

struct row {
    struct hm_metric metric;
    reporter *report;
};

/* ---- adding samples ---- */

static void report_value(struct hm_node *node, const struct hm_metric *metric, uint64_t value)
{
    hm_metrics_add(node->metering->reply, metric, NULL, 0, value);
}

static void report_labeled(struct hm_node *node, const struct hm_metric *metric, const char *label,
                           const char *which, uint64_t value)
{
    hm_metrics_add(node->metering->reply, metric, &(struct hm_metric_label){label, which}, 1,
                   value);
}

static void report_counter(struct hm_node *node, const struct hm_metric *metric, const char *label,
                           const char *which, const char *name)
{
    report_labeled(node, metric, label, which, hm_control_status_counter(node, name));
}

/* ---- the node ---- */

static void report_build(struct hm_node *node, const struct hm_metric *metric)
{
    report_labeled(node, metric, "version", HM_VERSION, 1);
}

static void report_node(struct hm_node *node, const struct hm_metric *metric)
{
    char cluster[17];
    HM_LOCAL(hm_buf, roles);
    for (size_t i = 0; i < node->config.role_count; i++) {
        hm_buf_printf(&roles, "%s%s", i ? "," : "", node->config.roles[i].text);
    }
    snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)node->cluster);
    const struct hm_metric_label labels[] = {
        {"node", node->config.name.text}, {"roles", hm_buf_text(&roles)}, {"cluster", cluster}};
    hm_metrics_add(node->metering->reply, metric, labels, HM_COUNT(labels), 1);
}

static void report_syncs(struct hm_node *node, const struct hm_metric *metric)
{
    if (node->config.syncs && node->config.syncs->counts) {
        hm_metrics_add_histogram(node->metering->reply, metric, NULL, 0, node->config.syncs);
    }
}

static void report_frames(struct hm_node *node, const struct hm_metric *metric)
{
    report_counter(node, metric, "direction", "in", "net.frames_in");
    report_counter(node, metric, "direction", "out", "net.frames_out");
}

static void report_bytes(struct hm_node *node, const struct hm_metric *metric)
{
    report_counter(node, metric, "direction", "in", "net.bytes_in");
    report_counter(node, metric, "direction", "out", "net.bytes_out");
}

static void report_streams(struct hm_node *node, const struct hm_metric *metric)
{
    report_counter(node, metric, "direction", "in", "net.streams_in");
    report_counter(node, metric, "direction", "out", "net.streams_out");
}

static void report_dropped(struct hm_node *node, const struct hm_metric *metric)
{
    static const char *const reasons[][2] = {
        {"unsealed", "net.unsealed"},    {"unknown", "net.unknown"},
        {"replayed", "net.replayed"},    {"astray", "net.astray"},
        {"malformed", "net.malformed"},  {"turned_away", "net.turned_away"},
        {"unfounded", "net.unfounded"},  {"forged", "net.forged"},
        {"command", "socket.malformed"},
    };
    for (size_t i = 0; i < HM_COUNT(reasons); i++) {
        report_counter(node, metric, "reason", reasons[i][0], reasons[i][1]);
    }
    report_labeled(node, metric, "reason", "message", node->dropped);
}

/* ---- the cluster ---- */

/* Counts members by state. Members that this node does not monitor are counted as alive, because
 * failed members are soon removed. */
static void report_members(struct hm_node *node, const struct hm_metric *metric)
{
    const struct hm_members *members = &node->view->members;
    uint64_t suspect = 0;
    uint64_t stopping = 0;
    for (size_t i = 0; i < members->count; i++) {
        enum hm_swim_state state = hm_swim_state(&node->swim, &members->items[i]->id);
        if (state == HM_SWIM_STATE_SUSPECT || state == HM_SWIM_STATE_GONE) {
            suspect++;
        } else if (state == HM_SWIM_STATE_STOPPING) {
            stopping++;
        }
    }
    uint64_t others = suspect + stopping;
    uint64_t total = hm_max(node->view->total, others);
    if (members->count == 0) {
        return; /* this node has not joined yet */
    }
    report_labeled(node, metric, "state", "alive", total - others);
    report_labeled(node, metric, "state", "suspect", suspect);
    report_labeled(node, metric, "state", "stopping", stopping);
}

/* Returns the counter for an event kind, or NULL if the kind is not counted. */
static uint64_t *count_of(struct hm_node *node, enum hm_message_kind kind)
{
    uint32_t at = (uint32_t)kind - EVENTS_FIRST;
    return at < EVENT_KINDS ? &node->metering->events[at] : NULL;
}

static void report_events(struct hm_node *node, const struct hm_metric *metric)
{
    for (enum hm_message_kind kind = HM_MSG_NONE;
         (kind = hm_message_kind_after(kind)) != HM_MSG_NONE;) {
        const uint64_t *count = count_of(node, kind);
        if (count && hm_message_class(kind) == HM_CLASS_EVENT) {
            report_labeled(node, metric, "kind", hm_message_name(kind), *count);
        }
    }
}

/* ---- the control plane, as seen by a control node ---- */

/* Returns the label for a voter: its name as in `hivemind control status`, even if the voter is
 * no longer a member. If the name is unknown or ambiguous, returns the id, because two samples
 * must not have the same labels. */
static const char *label_of_voter(const struct hm_node *node, const struct hm_control_node *voters,
                                  size_t at, char id[HM_ID_TEXT_BYTES])
{
    const struct hm_control_node *voter = &voters[at];
    bool member = hm_members_find(&node->view->members, &voter->id) != NULL;
    bool taken =
        !member &&
        (voter->name.size == 0 || hm_members_find_name(&node->view->members, &voter->name) ||
         HM_FIND(voters, at, each, hm_name_equal_nocase(&each->name, &voter->name)));
    return taken ? hm_id_format(&voter->id, id) : voter->name.text;
}

/* Adds two samples for each voter whose progress is known. Only the leader knows the progress. */
static void report_voters(struct hm_node *node)
{
    static const struct hm_metric up = {
        "hivemind_control_voter_up",
        "Whether the voter responds to the leader; reported by the leader", HM_METRIC_GAUGE, 0};
    static const struct hm_metric lag = {
        "hivemind_control_voter_lag_entries",
        "Number of log entries by which the voter lags; reported by the leader", HM_METRIC_GAUGE,
        0};
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    struct hm_control_node described[HM_RAFT_VOTERS_MAX];
    for (size_t i = 0; i < count; i++) {
        char id[HM_ID_TEXT_BYTES];
        described[i] = hm_control_status_voter(node, &voters[i]);
        if (described[i].voting && described[i].known) {
            const char *voter = label_of_voter(node, described, i, id);
            report_labeled(node, &up, "voter", voter, described[i].responsive);
            report_labeled(node, &lag, "voter", voter, described[i].lag);
        }
    }
}

/* ---- the table ---- */

static const struct row rows[] = {
    {{"hivemind_build_info", "Version of the running release", HM_METRIC_GAUGE, 0}, report_build},
    {{"hivemind_node_info", "Name, roles and cluster of the node", HM_METRIC_GAUGE, 0},
     report_node},
    {{"hivemind_disk_sync_seconds", "Duration of disk syncs in the data directory",
      HM_METRIC_HISTOGRAM, 6},
     report_syncs},
    {{"hivemind_network_frames_total", "Encrypted frames received and sent", HM_METRIC_COUNTER, 0},
     report_frames},
    {{"hivemind_network_bytes_total", "Bytes received and sent", HM_METRIC_COUNTER, 0},
     report_bytes},
    {{"hivemind_network_streams", "Open TCP streams from and to other nodes", HM_METRIC_GAUGE, 0},
     report_streams},
    {{"hivemind_dropped_frames_total", "Received frames that were dropped, by reason",
      HM_METRIC_COUNTER, 0},
     report_dropped},
    {{"hivemind_members", "Cluster members, as seen by this node", HM_METRIC_GAUGE, 0},
     report_members},
    {{"hivemind_events_total", "Events seen since the node started", HM_METRIC_COUNTER, 0},
     report_events},
};

/* A gauge with a single value and no labels. */
struct number {
    const char *name;
    const char *help;
    uint64_t value;
    uint8_t decimals;
};

static void report_numbers(struct hm_node *node, const struct number *numbers, size_t count)
{
    HM_EACH(numbers, count, one) {
        report_value(node,
                     &(struct hm_metric){one->name, one->help, HM_METRIC_GAUGE, one->decimals},
                     one->value);
    }
}

static void report_node_numbers(struct hm_node *node)
{
    char text[512];
    const struct number numbers[] = {
        {"hivemind_healthy", "Whether `hivemind status` reports the node as healthy",
         hm_node_health_summary(node, text, sizeof text) == HM_OK, 0},
        {"hivemind_memory_bytes", "Memory used by the process",
         hm_control_status_counter(node, HM_NODE_MEMORY), 0},
        {"hivemind_event_loop_stall_max_seconds", "Longest time that the event loop was blocked",
         hm_control_status_counter(node, HM_NODE_BUSY), 6},
        {"hivemind_network_incoming_streams_limit",
         "Number of incoming streams above which the node closes the longest-idle stream",
         hm_control_status_counter(node, "net.streams_in_max"), 0},
        {"hivemind_disk_failed", "Whether writes to the data directory fail or hang",
         hm_data_disk_has_failed(node), 0},
        {"hivemind_event_index", "Index of the latest event that the node has seen",
         node->view->index, 0},
        {"hivemind_epoch",
         "Epoch of the event log; increases with each recovery of the control plane",
         node->view->epoch, 0},
        /* Must be last: it is omitted on nodes that do not replicate the records. */
        {"hivemind_removal_brake_hosts",
         "Failed hosts whose instances the removal brake keeps in service",
         hm_health_braked_hosts(node), 0},
    };
    report_numbers(node, numbers, HM_COUNT(numbers) - !node->carries_state);
}

static void report_control_numbers(struct hm_node *node)
{
    const struct hm_raft *raft = node->control.raft;
    const struct number numbers[] = {
        {"hivemind_control_quorum", "Whether the node can reach a majority of the voters",
         hm_raft_has_quorum(raft, node->now), 0},
        {"hivemind_control_leader", "Whether the node is the leader", hm_node_is_leader(node), 0},
        {"hivemind_control_term",
         "Raft term; increases with each election, and jumps to the Unix time after a restart",
         hm_raft_term(raft), 0},
        {"hivemind_control_log_index", "Index of the last event log entry on this node",
         hm_raft_last_index(raft), 0},
        {"hivemind_control_commit_index", "Index of the last entry known to be committed",
         hm_raft_commit(raft), 0},
        {"hivemind_control_journal_bytes", "Size of the journal of all logs",
         hm_logs_journal_bytes(node->control.logs), 0},
    };
    report_numbers(node, numbers, HM_COUNT(numbers));
}

static bool is_paused(const struct hm_node *node, const struct hm_name *service)
{
    const struct hm_name key = hm_name_lower(service);
    return hm_records_of(hm_catalog_records(node->catalog), HM_SCOPE_PAUSES, hm_name_bytes(&key));
}

static void report_pauses(struct hm_node *node)
{
    static const struct hm_metric ends = {
        "hivemind_pause_end_seconds", "Planned end of each paused service's pause, in Unix time",
        HM_METRIC_GAUGE, 0};
    const struct hm_records *records = hm_catalog_records(node->catalog);
    const struct hm_range pauses = hm_records_range(records, HM_SCOPE_PAUSES);
    for (size_t i = pauses.first; i < pauses.end; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_name service;
        if (hm_name_set(&service, (const char *)record->key.data, record->key.size) &&
            hm_name_is_service(&service)) {
            report_labeled(node, &ends, "service", service.text,
                           hm_pause_read(record->value).end_ms / 1000);
        }
    }
}

/* Adds a sample for each outage that raises an alert. Returns the amount of work. */
static size_t report_outages(struct hm_node *node)
{
    static const struct hm_metric down = {"hivemind_service_down",
                                          "1 for each service that is down (at most 100 services)",
                                          HM_METRIC_GAUGE, 0};
    static const struct hm_metric unavailable = {
        "hivemind_site_unavailable",
        "1 for each site that has failed although its service works (at most 100 sites)",
        HM_METRIC_GAUGE, 0};
    HM_LOCAL(hm_outages, outages);
    size_t service_count = 0;
    size_t site_count = 0;
    hm_outages_collect(node->catalog, &outages);
    HM_FILTER(outages.items, outages.count, outage,
              outage->alerts && !is_paused(node, &outage->service));
    HM_EACH(outages.items, outages.count, outage) {
        if (outage->vhost.size == 0 && service_count++ < DOWN_MAX) {
            report_labeled(node, &down, "service", outage->service.text, 1);
        }
    }
    HM_EACH(outages.items, outages.count, outage) {
        char site[HM_DOMAIN_MAX + HM_TAG_BYTES_MAX + 1]; /* a route also has its prefix */
        if (outage->vhost.size && site_count++ < DOWN_MAX &&
            hm_text_copy(outage->vhost, site, sizeof site)) {
            const struct hm_metric_label labels[] = {{"service", outage->service.text},
                                                     {"site", site}};
            hm_metrics_add(node->metering->reply, &unavailable, labels, HM_COUNT(labels), 1);
        }
    }
    report_pauses(node);
    return outages.work;
}

/* Adds the numbers of services and instances. Returns the number of services. */
static size_t report_services(struct hm_node *node)
{
    static const struct hm_metric services = {
        "hivemind_services",
        "Number of services, by state: up (at least one healthy instance) or down", HM_METRIC_GAUGE,
        0};
    static const struct hm_metric instances = {"hivemind_instances", "Number of service instances",
                                               HM_METRIC_GAUGE, 0};
    struct hm_service_counts_tally tally;
    hm_service_counts_tally(node->catalog, &tally);
    report_labeled(node, &services, "state", "up", tally.services - tally.services_down);
    report_labeled(node, &services, "state", "down", tally.services_down);
    for (size_t i = 0; i < HM_INSTANCE_STATES; i++) {
        report_labeled(node, &instances, "state", hm_instance_state_names[i], tally.instances[i]);
    }
    return (size_t)tally.services;
}

static size_t answer_query(struct hm_node *node, const struct hm_request *request)
{
    static const struct hm_metric left_out = {
        "hivemind_metrics_omitted", "Samples omitted because the response reached its size limit",
        HM_METRIC_GAUGE, 0};
    struct hm_metrics metrics = {0};
    size_t work = SAMPLES_WORK + node->view->members.count;
    node->metering->reply = &metrics;
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        rows[i].report(node, &rows[i].metric);
    }
    report_node_numbers(node);
    if (node->control.raft) {
        report_control_numbers(node);
        report_voters(node);
    }
    if (node->catalog && hm_initial_sync_knows_state(node)) {
        work += report_services(node);
        work += report_outages(node);
    }
    HM_MODULES_NOTIFY(node, metrics);
    report_value(node, &left_out, metrics.left_out);
    struct hm_message reply = hm_metrics_reply(&metrics);
    /* Names come from other nodes, and may contain control characters. */
    hm_message_make_plain(&reply, &metrics.arena);
    hm_incoming_answer(node, request->token, &reply);
    hm_metrics_fini(&metrics);
    node->metering->reply = NULL;
    return work;
}

void hm_metrics_on_query(struct hm_node *node, const struct hm_request *request)
{
    hm_listing_queue_add(node, request, answer_query);
}

void hm_metrics_count_event(struct hm_node *node, enum hm_message_kind kind)
{
    uint64_t *count = count_of(node, kind);
    if (count) {
        (*count)++;
    }
}

/* ---- module.h ---- */

void hm_module_metric(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                      const struct hm_metric_label *labels, size_t label_count, uint64_t value)
{
    if (ctx->node->metering->reply) {
        hm_metrics_add(ctx->node->metering->reply, metric, labels, label_count, value);
    }
}

void hm_module_histogram(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                         const struct hm_metric_label *labels, size_t label_count,
                         const struct hm_metric_histogram *histogram)
{
    if (ctx->node->metering->reply) {
        hm_metrics_add_histogram(ctx->node->metering->reply, metric, labels, label_count,
                                 histogram);
    }
}

const struct hm_subsystem hm_subsystem_metering = {.size = sizeof(struct hm_metering)};
