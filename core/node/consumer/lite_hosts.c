/* Lite clients (hivemind-lite): connects the lease engine (core/push/lite_leases.h) to the
 * node. Consumers hold the leases, so that they can serve lite clients without a quorum. In a
 * cluster without consumers, the control nodes hold the leases. */
#include "core/node/consumer/lite_hosts.h"

#include "core/node/catalog/catalog.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/service/host_config.h"

void hm_lite_hosts_refresh_candidates(struct hm_node *node)
{
    const struct hm_members *members = &node->view->members;
    size_t capacity = members->state_rings.count + hm_members_count_role(members, "control");
    HM_AUTO_FREE struct hm_peer *peers = hm_alloc(capacity, sizeof *peers);
    size_t count = hm_peers_consumers(node, &(struct hm_id){{0}}, peers, capacity);
    if (count == 0) {
        count = hm_peers_with_role(node, "control", peers, capacity);
    }
    hm_lite_leases_set_candidates(&node->lite_leases, node->now, peers, count);
}

/* Reads the suspects from SWIM before each use, because SWIM sends no notice when a member
 * recovers that this node no longer monitors. */
static void refresh_suspects(struct hm_node *node)
{
    struct hm_id unhealthy[4 * HM_RINGS_MAX];
    size_t count = hm_swim_list_unhealthy(&node->swim, unhealthy, HM_COUNT(unhealthy));
    hm_lite_leases_set_suspects(&node->lite_leases, unhealthy, count);
}

void hm_lite_hosts_on_keepalive(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_origin *origin = hm_incoming_origin(node, request->token);
    struct hm_peer from = origin ? origin->peer : (struct hm_peer){{{0}}, {0}};
    hm_incoming_close(node, request->token);
    /* Reject a member's id: a lease holder pushes a config before the log has validated it, and
     * consumers would accept it as the member's config. */
    if (hm_addr_is_none(&from.addr) || hm_id_is_none(&from.id) ||
        hm_members_find(&node->view->members, &from.id)) {
        node->dropped++;
    } else if (node->phase != HM_PHASE_MEMBER) {
        hm_io_queue_send(node, &from,
                         &HM_MSG(keepalive_reply, .call = request->message->keepalive.call,
                                 .status = HM_NOT_READY,
                                 .reason = hm_bytes_of_text("this node is not a cluster member")));
    } else {
        refresh_suspects(node);
        (void)hm_lite_leases_input(&node->lite_leases, node->now, &from, request->message,
                                   request->sender->endorsement);
    }
}

/* ---- log events ---- */

static void is_recorded(struct hm_node *node, const struct hm_lite *lite)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state state = {0};
    if (hm_view_host(node->view, &lite->id, &arena, &state)) {
        struct hm_braked braked;
        hm_lite_leases_recorded(&node->lite_leases, node->now, lite, &state.version);
        hm_lite_leases_braked(&node->lite_leases, &lite->id,
                              hm_view_braked(node->view, &lite->id, &braked));
    }
}

static void forget_lite_host(struct hm_node *node, const struct hm_id *id, bool withdrew)
{
    if (node->catalog) {
        hm_catalog_disown(node->catalog, id);
    }
    hm_lite_leases_gone(&node->lite_leases, node->now, id, withdrew);
}

void hm_lite_hosts_on_event(struct hm_node *node, const struct hm_message *body)
{
    if (body->kind == HM_MSG_lite_kept) {
        const struct hm_lite *lite = &body->lite_kept.lite;
        if (node->catalog) {
            hm_catalog_refresh_lite(node->catalog, &lite->name);
        }
        is_recorded(node, lite);
        hm_reconcile_drop_other_boots(&node->reconcile, &body->lite_kept.state);
        hm_reconcile_admit(&node->reconcile, node->now, &lite->id);
    } else {
        const struct hm_id *id = &body->lite_gone.id;
        if (node->catalog) {
            hm_catalog_refresh(node->catalog, id);
        }
        forget_lite_host(node, id, !body->lite_gone.expired);
    }
}

/* Returns true if this lease ended while the node received no events. The client may have a new
 * lease by now. */
static bool has_ended(const struct hm_node *node, const struct hm_lite_leases_entry *entry)
{
    struct hm_lite lite;
    return !hm_view_lite(node->view, &entry->record.name, &lite) ||
           !hm_id_equal(&lite.id, &entry->id) || lite.joined != entry->record.joined;
}

void hm_lite_hosts_reload(struct hm_node *node)
{
    struct hm_name name = {0};
    for (size_t i = node->lite_leases.count; i > 0; i--) {
        const struct hm_lite_leases_entry *entry = &node->lite_leases.entries[i - 1];
        struct hm_id id = entry->id;
        if (entry->recorded && has_ended(node, entry)) {
            forget_lite_host(node, &id, false);
        }
    }
    for (struct hm_lite lite; hm_view_next_lite(node->view, &name, &lite);) {
        is_recorded(node, &lite);
    }
}

/* ---- effects of the lease engine ---- */

/* Takes over the lease of a lite client whose lease holder is gone, with the client's newest
 * config. */
static void adopt_lease(struct hm_node *node, const struct hm_id *id)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, newest);
    struct hm_host_state state = {.host = *id};
    const struct hm_catalog_host *host = node->catalog ? hm_catalog_host(node->catalog, id) : NULL;
    if (hm_view_host(node->view, id, &arena, &state)) {
        struct hm_version committed = state.version;
        if (host && hm_version_is_newer(&host->version, &committed)) {
            hm_catalog_write_config(node->catalog, id, &newest);
            state.config = hm_buf_view(&newest);
            state.version = host->version;
        }
        hm_lite_leases_adopt(&node->lite_leases, node->now, &state,
                             node->provenance.records == HM_STATE_FROM_PEER ? NULL : &committed);
    }
}

static void log_expired(struct hm_node *node, const struct hm_id *id)
{
    const struct hm_catalog_host *host = node->catalog ? hm_catalog_host(node->catalog, id) : NULL;
    hm_io_queue_log(node, HM_LOG_INFO, "lease expired", "name=%s id=%s",
                    host ? host->name.text : "?", HM_ID_TEXT(id));
}

static void dispatch_encoded_message(struct hm_node *node, struct hm_bytes bytes)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_first(bytes, &arena, &message) != HM_OK) {
        node->dropped++;
    } else if (message.kind == HM_MSG_push) {
        if (node->catalog) {
            (void)hm_reconcile_offer(&node->reconcile, node->now, &message.push.state);
        }
    } else {
        hm_outgoing_submit(node, &message, HM_CALL_KEEP, 0, HM_NEVER);
    }
}

static void pump_leases(struct hm_node *node)
{
    struct hm_effect effect;
    hm_lite_leases_set_cluster(&node->lite_leases, node->cluster);
    while (hm_io_queue_send_effects(node, &node->lite_leases.outbox, &effect)) {
        struct hm_id id = effect.peer.id;
        if (effect.kind == HM_EFFECT_APPLY) {
            dispatch_encoded_message(node, effect.message);
        } else if (effect.notice == HM_LITE_LEASES_ADOPT) {
            adopt_lease(node, &id);
        } else {
            log_expired(node, &id);
        }
    }
}

void hm_lite_hosts_submitted(struct hm_node *node, const struct hm_call *call,
                             const struct hm_submitted *answer)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message wrapper;
    struct hm_message request;
    if (hm_message_decode_only(hm_buf_view(&call->message), HM_MSG_submit, &arena, &wrapper) ==
            HM_OK &&
        hm_message_decode_first(wrapper.submit.request, &arena, &request) == HM_OK) {
        bool keep = request.kind == HM_MSG_request_keep;
        const struct hm_id *id = keep ? &request.request_keep.lite.id : &request.request_lapse.id;
        const struct hm_version *version =
            keep ? &request.request_keep.state.version : &request.request_lapse.version;
        hm_lite_leases_submitted(&node->lite_leases, node->now, id, version,
                                 (enum hm_status)answer->status, answer->reason);
    }
}

static struct hm_version version_of(void *context, const struct hm_id *id)
{
    const struct hm_node *node = context;
    struct hm_reconcile_host host;
    bool found = node->catalog && hm_catalog_find_version(node->catalog, id, &host);
    return found ? host.version : (struct hm_version){0};
}

static void start_leases(struct hm_node *node)
{
    hm_lite_leases_init(&node->lite_leases, &node->id, node->config.secret, version_of, node);
}

static void tick_leases(struct hm_node *node)
{
    hm_lite_leases_tick(&node->lite_leases, node->now);
}

static hm_ms leases_deadline(const struct hm_node *node)
{
    return hm_lite_leases_deadline(&node->lite_leases);
}

static void free_leases(struct hm_node *node)
{
    hm_lite_leases_fini(&node->lite_leases);
}

const struct hm_subsystem hm_subsystem_lite_hosts = {
    .start = start_leases,
    .phases = HM_IN_CLUSTER,
    .tick = tick_leases,
    .deadline = leases_deadline,
    .pump = pump_leases,
    .fini = free_leases,
};
