/* Change reports. The announcing node fetches the list of consumers from a control node, and
 * queries each consumer for the version of this host's config that it serves. A consumer
 * responds as soon as it serves the requested version. A pushed config can arrive before the log
 * grants its virtual hosts, so the query for an announcement also waits for those grants. */
#include "core/node/host/propagation_report.h"

#include "core/node/catalog/catalog.h"
#include "core/node/host/local_services.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/roles.h"
#include "core/service/host_config.h"

#include <stdio.h>
#include <string.h>

#define ROLES_MAX 16u
/* If no control node has listed the consumers within this time, the locally known consumers are
 * queried. */
#define CONSUMER_LIST_MS 500u
#define FAST_RETRY_MS    100u
#define RETRY_MS         1000u
#define CHANGE_WAITS_MAX 256u
/* Maximum wait; less than the 60 s after which a request is dropped. */
#define WAIT_MS 55000u

/* A zeroed struct is an empty list. */
struct hm_propagation_reports {
    struct hm_change_wait *items;
    size_t count;
};

/* A consumer that was queried for its version. */
struct awaited_consumer {
    size_t role; /* index into hm_change_wait.roles */
    struct hm_name name;
    struct hm_peer peer;
    uint64_t call;
    bool awaits_grants; /* the call is an announcement_query */
    bool serves;
};

struct hm_change_wait {
    uint64_t number;
    uint64_t token;
    struct hm_version version;
    struct hm_name service; /* empty: all services of the host */
    bool is_announcement;   /* an announcement: the report lists the rejected virtual hosts */
    struct hm_addr addr;
    bool is_unready; /* an affected instance is drained or unhealthy */
    char *warning;   /* owned; NULL: none */
    uint64_t write;  /* sequence number of the file write that persists the change */
    bool committed;
    uint64_t index;    /* log index of the commit; 0: unknown */
    char refused[256]; /* which virtual hosts the commit rejected, and why */
    hm_ms since;
    hm_ms until;
    size_t role_count;
    struct hm_name roles[ROLES_MAX];
    /* Pending call that lists the consumers of each role; 0: the consumers are known. */
    uint64_t list_calls[ROLES_MAX];
    struct awaited_consumer *awaited;
    size_t awaited_count;
};

/* ---- the consumer ---- */

/* Returns either query in the form of an announcement_query. A version_query has no service. */
static struct hm_announcement_query read_query(const struct hm_message *message)
{
    if (message->kind == HM_MSG_announcement_query) {
        return message->announcement_query;
    }
    const struct hm_version_query *query = &message->version_query;
    return (struct hm_announcement_query){
        .host = query->host, .version = query->version, .timeout_ms = query->timeout_ms};
}

static bool lacks_grant(const struct hm_catalog *catalog, const struct hm_host_config *config,
                        const struct hm_name *service)
{
    HM_EACH(config->services, config->services_count, instance) {
        if (hm_name_equal_nocase(&instance->name, service) &&
            HM_FIND(instance->vhosts, instance->vhosts_count, vhost,
                    !hm_catalog_is_granted(catalog, vhost->name, service))) {
            return true;
        }
    }
    return false;
}

static bool answer_version(struct hm_node *node, const struct hm_request *request, uint64_t,
                           bool now)
{
    const struct hm_announcement_query query = read_query(request->message);
    const struct hm_catalog_host *host =
        node->catalog ? hm_catalog_host(node->catalog, &query.host) : NULL;
    struct hm_version version = host ? host->version : (struct hm_version){0, 0};
    if (host && !hm_version_is_newer(&query.version, &version) &&
        (lacks_grant(node->catalog, host->config, &query.service) || !hm_roles_all_serve(node) ||
         node->state_as_of_ms)) {
        version = (struct hm_version){0, 0}; /* the version is known here, but not served yet */
    }
    if (!now && hm_version_is_newer(&query.version, &version)) {
        return false;
    }
    hm_incoming_answer(node, request->token, &HM_MSG(version_reply, .version = version));
    return true;
}

void hm_propagation_report_on_query(struct hm_node *node, const struct hm_request *request)
{
    uint32_t timeout_ms = read_query(request->message).timeout_ms;
    hm_incoming_hold(node, request, 0, hm_min(timeout_ms, WAIT_MS), answer_version);
}

/* ---- the announcing node ---- */

static struct hm_change_wait *find_wait(struct hm_node *node, uint64_t number)
{
    struct hm_propagation_reports *reports = node->propagation_reports;
    return HM_FIND(reports->items, reports->count, wait, wait->number == number);
}

static void query_consumers(struct hm_node *node, struct hm_change_wait *wait, size_t role)
{
    struct hm_peer control;
    struct hm_message request = HM_MSG(members_query, .role = wait->roles[role]);
    hm_ms deadline =
        hm_peers_pick_control(node, 1, &control) ? node->now + CONSUMER_LIST_MS : node->now;
    wait->list_calls[role] =
        hm_outgoing_query(node, HM_CALL_MEMBERS, wait->number, deadline, &request);
}

void hm_propagation_report_begin(struct hm_node *node, uint64_t token,
                                 const struct hm_host_change *change, uint64_t write)
{
    struct hm_propagation_reports *reports = node->propagation_reports;
    const struct hm_origin *origin = hm_incoming_origin(node, token);
    if (!origin) {
        return;
    }
    if (change->version == 0) { /* hm_module_publish has failed; any earlier commit would match */
        hm_incoming_answer_status(node, token, HM_BAD_ARGUMENT,
                                  "cannot publish the change: the host config is invalid");
        return;
    }
    if (reports->count >= CHANGE_WAITS_MAX) {
        hm_incoming_answer_status(node, token, HM_FULL,
                                  "too many pending changes (limit: %u): try again",
                                  CHANGE_WAITS_MAX);
        return;
    }
    uint32_t timeout_ms = hm_min(change->timeout_ms, WAIT_MS);
    struct hm_change_wait *wait = &HM_APPEND(reports->items, reports->count);
    hm_node_set_busy(node, HM_ROW_propagation_reports, true);
    *wait = (struct hm_change_wait){.number = hm_incoming_new_token(node),
                                    .token = token,
                                    .version = {node->boot, change->version},
                                    .service = change->service,
                                    .is_announcement = origin->requested == HM_MSG_announce,
                                    .addr = change->addr,
                                    .is_unready = change->is_unready,
                                    .warning = hm_copy_text(change->warning),
                                    .write = write,
                                    .since = node->now - change->waited_ms,
                                    .until = node->now + timeout_ms};
    size_t cursor = 0;
    for (const char *role;
         wait->role_count < ROLES_MAX && (role = hm_roles_next_bootstrap(node, &cursor));) {
        wait->roles[wait->role_count++] = hm_name_of(role);
    }
    for (size_t i = 0; i < wait->role_count; i++) {
        query_consumers(node, wait, i);
    }
}

/* A consumer that restarts, as the nginx node does on a reload, loses the query. The query is
 * therefore repeated, quickly at first because a command waits for only a second, and the
 * consumer holds it for only RETRY_MS. */
void hm_propagation_report_request(struct hm_node *node, struct hm_call *call)
{
    hm_io_queue_send_bytes(node, &call->peer, hm_buf_view(&call->message));
    call->attempt++;
    hm_calls_try_at(&node->calls, call,
                    node->now + hm_min(FAST_RETRY_MS * call->attempt, RETRY_MS));
}

static void send_query(struct hm_node *node, const struct hm_change_wait *wait,
                       struct awaited_consumer *consumer)
{
    struct hm_call *call = hm_calls_add(&node->calls, HM_CALL_VERSION, wait->number, wait->until);
    struct hm_message query = HM_MSG(version_query, .call = call->id, .host = node->id,
                                     .version = wait->version, .timeout_ms = RETRY_MS);
    if (consumer->awaits_grants) {
        query = HM_MSG(announcement_query, .call = call->id, .host = node->id,
                       .version = wait->version, .timeout_ms = RETRY_MS, .service = wait->service);
    }
    consumer->call = call->id;
    call->peer = consumer->peer;
    hm_message_encode(&call->message, &query);
    hm_propagation_report_request(node, call);
}

static void query_version(struct hm_node *node, struct hm_change_wait *wait, size_t role,
                          const struct hm_member *member)
{
    struct awaited_consumer *consumer = &HM_APPEND(wait->awaited, wait->awaited_count);
    *consumer =
        (struct awaited_consumer){.role = role,
                                  .name = member->name,
                                  .peer = {member->id, member->addr},
                                  .awaits_grants = wait->is_announcement && !wait->refused[0]};
    send_query(node, wait, consumer);
}

/* A rejected virtual host gets no grant, so the consumers are queried only for the version. */
static void stop_awaiting_grants(struct hm_node *node, struct hm_change_wait *wait)
{
    HM_EACH(wait->awaited, wait->awaited_count, consumer) {
        if (consumer->awaits_grants && !consumer->serves) {
            hm_calls_remove(&node->calls, consumer->call);
            consumer->awaits_grants = false;
            send_query(node, wait, consumer);
        }
    }
}

static void use_members(struct hm_node *node, struct hm_change_wait *wait, size_t role,
                        const struct hm_members_reply *reply)
{
    wait->list_calls[role] = 0;
    for (uint32_t i = 0; reply && i < reply->members_count; i++) {
        query_version(node, wait, role, &reply->members[i].member);
    }
    for (size_t i = 0; !reply && i < node->view->members.count; i++) {
        const struct hm_member *member = node->view->members.items[i];
        if (hm_member_has_role(member, wait->roles[role].text)) {
            query_version(node, wait, role, member);
        }
    }
}

static void handle_members(struct hm_node *node, uint64_t call,
                           const struct hm_members_reply *reply)
{
    struct hm_call *found = hm_calls_find(&node->calls, call);
    struct hm_change_wait *wait = found ? find_wait(node, found->user) : NULL;
    hm_calls_remove(&node->calls, call);
    for (size_t i = 0; wait && i < wait->role_count; i++) {
        if (wait->list_calls[i] == call) {
            use_members(node, wait, i, reply);
            return;
        }
    }
}

void hm_propagation_report_members(struct hm_node *node, struct hm_call *call,
                                   const struct hm_message *answer)
{
    if (answer->kind == HM_MSG_members_reply) {
        handle_members(node, call->id, &answer->members_reply);
    } else { /* that node has just started and knows no members yet, so query another node */
        struct hm_addr requested = call->peer.addr;
        hm_outgoing_stream_lost(node, &requested);
    }
}

void hm_propagation_report_no_destination(struct hm_node *node, const struct hm_call *call)
{
    handle_members(node, call->id, NULL);
}

void hm_propagation_report_on_version(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_message *message)
{
    uint64_t call = message->version_reply.call;
    const struct hm_version *version = &message->version_reply.version;
    const struct hm_call *found = hm_calls_find(&node->calls, call);
    if (!found || found->kind != HM_CALL_VERSION || !hm_outgoing_is_answer(node, sender, found)) {
        return;
    }
    struct hm_change_wait *wait = find_wait(node, found->user);
    /* A later boot belongs to another copy of this machine's disk. */
    if (wait &&
        (hm_version_is_newer(&wait->version, version) || version->boot > wait->version.boot)) {
        return;
    }
    hm_calls_remove(&node->calls, call);
    for (size_t i = 0; wait && i < wait->awaited_count; i++) {
        wait->awaited[i].serves |= wait->awaited[i].call == call;
    }
}

/* ---- the report ---- */

static void fill_serving(const struct hm_change_wait *wait, struct hm_arena *arena,
                         struct hm_change_report *out)
{
    out->serving = hm_arena_alloc(arena, wait->role_count, sizeof *out->serving);
    out->serving_count = (uint32_t)wait->role_count;
    for (size_t role = 0; role < wait->role_count; role++) {
        char missing[1024] = "";
        out->serving[role] = (struct hm_serving){.role = wait->roles[role]};
        HM_EACH(wait->awaited, wait->awaited_count, awaited) {
            size_t used = strlen(missing);
            if (awaited->role != role) {
                continue;
            }
            out->serving[role].total++;
            out->serving[role].served += awaited->serves;
            if (!awaited->serves) {
                snprintf(missing + used, sizeof missing - used, "%s%s", used ? "," : "",
                         awaited->name.text);
            }
        }
        out->serving[role].missing = hm_node_format_text(arena, "%s", missing);
    }
}

static bool is_served(const struct hm_change_wait *wait)
{
    return !HM_FIND(wait->list_calls, wait->role_count, call, *call) &&
           !HM_FIND(wait->awaited, wait->awaited_count, awaited, !awaited->serves);
}

/* Returns true if the report is complete: the change is committed, all consumers serve the change,
 * and the disk write has succeeded or failed. A host cannot distinguish a lost quorum from a slow
 * election, so only the timeout ends the wait for the commit. */
static bool is_decided(const struct hm_node *node, const struct hm_change_wait *wait)
{
    return wait->committed && is_served(wait) && hm_data_write_status(node, wait->write) != HM_BUSY;
}

/* Records the result of the first commit that contains the change. Later commits may be retries
 * for what this commit rejected. A commit is ignored while the node is not a member, because a
 * removal or revocation also removes the node's config from the replicated state. */
static void note_commit(struct hm_node *node, struct hm_change_wait *wait)
{
    if (wait->committed || node->phase != HM_PHASE_MEMBER ||
        hm_version_is_newer(&wait->version, hm_local_services_committed_version(node))) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes refused = hm_bytes_of_text("");
    if (wait->is_announcement) {
        refused = hm_local_services_refusal(node, &wait->service, &arena);
    }
    snprintf(wait->refused, sizeof wait->refused, "%.*s", HM_TEXT(refused));
    wait->committed = true;
    wait->index = hm_local_services_committed_index(node);
    if (refused.size) {
        stop_awaiting_grants(node, wait);
    }
}

/* Adds a warning if the change is not on disk, and would be lost in a restart. */
static void add_write_status(const struct hm_node *node, const struct hm_change_wait *wait,
                             struct hm_arena *arena, struct hm_change_report *report)
{
    enum hm_status status = hm_data_write_status(node, wait->write);
    if (status == HM_OK) {
        return;
    }
    report->reason =
        hm_node_format_text(arena,
                            "%.*s%sthe change is not saved on this node's disk (%s) and "
                            "would be lost in a restart; the write is retried every second",
                            HM_TEXT(report->reason), report->reason.size ? "; " : "",
                            status == HM_BUSY ? "the disk is slow" : hm_status_text(status));
    if (report->status == HM_OK || report->status == HM_TIMEOUT) {
        report->status = (uint16_t)(status == HM_BUSY ? HM_TIMEOUT : status);
    }
}

static void answer_report(struct hm_node *node, struct hm_change_wait *wait)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(change_report);
    struct hm_change_report *report = &message.change_report;
    fill_serving(wait, &arena, report);
    report->addr = wait->addr;
    report->took_us = (uint32_t)((node->now - wait->since) * 1000);
    report->index = wait->index;
    if (!wait->committed) {
        report->status = HM_NOT_COMMITTED;
        report->reason =
            hm_bytes_of_text("pushed, not committed: the control plane has not responded; the "
                             "change will be committed when a quorum is available");
    } else if (wait->refused[0]) { /* takes precedence, because a timeout counts as a success */
        report->status = HM_NAME_TAKEN;
        report->reason = hm_bytes_of_text(wait->refused);
    } else if (!is_served(wait)) {
        report->status = HM_TIMEOUT;
        report->reason = hm_bytes_of_text(
            "committed, but not yet served by all DNS servers and reverse proxies");
    }
    add_write_status(node, wait, &arena, report);
    if (wait->is_unready && report->status == HM_OK) {
        report->status = HM_NOT_READY;
    }
    if (wait->warning) {
        report->reason = hm_node_format_text(&arena, "%.*s%s%s", HM_TEXT(report->reason),
                                             report->reason.size ? "; " : "", wait->warning);
    }
    hm_incoming_answer(node, wait->token, &message);
}

static void free_wait(const struct hm_change_wait *wait)
{
    hm_free(wait->awaited);
    hm_free(wait->warning);
}

static void check_reports(struct hm_node *node)
{
    struct hm_propagation_reports *reports = node->propagation_reports;
    for (size_t i = reports->count; i > 0; i--) {
        struct hm_change_wait *wait = &reports->items[i - 1];
        bool requested = hm_incoming_origin(node, wait->token) != NULL;
        note_commit(node, wait);
        if (!requested || node->now >= wait->until || is_decided(node, wait)) {
            answer_report(node, wait);
            free_wait(wait);
            *wait = reports->items[--reports->count];
        }
    }
    hm_node_set_busy(node, HM_ROW_propagation_reports, reports->count > 0);
}

static hm_ms reports_deadline(const struct hm_node *node)
{
    return HM_MIN_OF(node->propagation_reports->items, node->propagation_reports->count, wait,
                     wait->until);
}

static void free_reports(struct hm_node *node)
{
    HM_FREE_ALL(node->propagation_reports->items, node->propagation_reports->count, item,
                free_wait(item));
}

const struct hm_subsystem hm_subsystem_propagation_reports = {
    .size = sizeof(struct hm_propagation_reports),
    .deadline = reports_deadline,
    .pump = check_reports,
    .fini = free_reports,
};
