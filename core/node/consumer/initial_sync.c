/* The initial sync ("bootstrap") of a consumer. The consumer fetches the records page by page
 * from the control plane or another consumer. It then obtains the configs that are not
 * committed yet from other consumers (pushed_services.c) and, if necessary, from the hosts. */
#include "core/node/consumer/initial_sync.h"

#include "core/node/catalog/catalog.h"
#include "core/node/consumer/initial_sync_internal.h"
#include "core/node/consumer/lite_hosts.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"

#define PULL_RETRY_MS      1000u
#define PAGE_MS            60000u /* maximum time for a page that arrives slowly */
#define PULL_AGAIN_MS      20u    /* retry delay; doubles after every second failed source */
#define CONTROL_TRIES      2u     /* attempts before another consumer is queried */
#define TRIES_BEFORE_CACHE 6u     /* attempts before resuming from the cached state */
/* Denials before the records are dropped; a role may be granted soon. */
#define DENIALS_MAX        3u
#define QUORUM_PROBE_CALL  UINT64_MAX /* call id of the queries that probe_quorum sends */
#define REQUESTS_PER_BATCH 256u
#define REQUEST_MORE_MS    20u
#define REQUEST_AGAIN_MS   1000u
#define REQUEST_ROUNDS     2u
#define PAGE_BYTES         (256u << 10)
#define PAGE_RECORDS       1024u
/* Grace period for hosts that a restored backup lacks. Live hosts rejoin within seconds. */
#define RESTORE_GRACE_MS 15000u
/* Delay before unverified configs are dropped. Within this time a genuine config is committed
 * and its event arrives, so no service reverts to an older version. */
#define DROP_MS 2000u
/* The same delay after a recovery or a restore, which may have lost genuine configs. Within this
 * time their hosts have either committed them again, or have been removed and released by the
 * removal brake. */
#define DROP_RECOVERED_MS 60000u

void hm_initial_sync_reload_catalog(struct hm_node *node)
{
    hm_state_cache_note_reload(node);
    if (node->catalog && !hm_state_cache_is_dropped(node)) {
        hm_catalog_reload(node->catalog);
    }
    if (node->catalog) {
        hm_reconcile_reload(&node->reconcile, node->now);
    }
}

/* ---- unverified configs ---- */

static void plan_drop(struct hm_node *node)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    bool is_due = node->provenance.services == HM_STATE_FROM_PEER && node->catalog &&
                  bootstrap->done && bootstrap->retry_at == HM_NEVER &&
                  node->provenance.records != HM_STATE_FROM_PEER;
    hm_ms at = hm_max(node->now + DROP_MS, bootstrap->retain_until);
    bootstrap->drop_at = is_due ? hm_min(bootstrap->drop_at, at) : HM_NEVER;
}

static void drop_unproved_configs(struct hm_node *node)
{
    node->provenance.services = HM_STATE_FROM_CONTROL;
    node->initial_sync->drop_at = HM_NEVER;
    hm_catalog_drop(node->catalog, true);
    hm_initial_sync_reload_catalog(node);
}

/* ---- initial sync ---- */

/* Returns true if pages must come from a control node. Pages from a consumer are unverified, so
 * they are accepted only until a control node with a quorum has responded, and never after
 * invalid events. */
static bool needs_control(const struct hm_node *node)
{
    const struct hm_initial_sync *bootstrap = node->initial_sync;
    return node->now < node->strict_until || hm_initial_sync_has_reached_quorum(node) ||
           (!hm_trust_has_unverified_members(node) && bootstrap->tries <= CONTROL_TRIES);
}

static hm_ms quorum_probe_deadline(const struct hm_node *node)
{
    bool needs_probe = node->is_consumer && !node->is_control;
    return needs_probe ? node->initial_sync->quorum_probe_at : HM_NEVER;
}

/* Probes for a control node with a quorum, by requesting the page after the last record. A
 * control node serves or denies that page only if it has a quorum. */
static void probe_quorum(struct hm_node *node, const struct hm_peer *control)
{
    if (quorum_probe_deadline(node) != HM_NEVER) {
        hm_io_queue_send(
            node, control,
            &HM_MSG(records_pull, .call = QUORUM_PROBE_CALL, .after_scope = hm_name_of("~")));
    }
}

/* Chooses the next source. Unless a control node is required, alternates between consumers and
 * control nodes. Consumers have the records even if the control plane has no quorum, and the
 * control plane has them if all consumers are new. */
static void choose_source(struct hm_node *node)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    struct hm_peer peers[HM_PEERS_MAX];
    uint32_t tries = bootstrap->tries++;
    bool is_strict = needs_control(node);
    size_t count =
        tries % 2 == 0 && !is_strict ? hm_peers_consumers(node, &node->id, peers, HM_PEERS_MAX) : 0;
    if (count) {
        bootstrap->source = peers[tries / 2 % count];
    } else if (!(is_strict ? hm_trust_pick_control(node, &bootstrap->source)
                           : hm_peers_pick_control(node, 0, &bootstrap->source))) {
        bootstrap->source = (struct hm_peer){0};
    }
}

static void pull_page(struct hm_node *node)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    bootstrap->requested_at = node->now;
    bootstrap->retry_at = node->now + PULL_RETRY_MS;
    if (hm_id_is_none(&bootstrap->source.id)) {
        return;
    }
    if (hm_permissions_is_control(node, &bootstrap->source.id)) {
        probe_quorum(node, &bootstrap->source);
    }
    bootstrap->call = ++node->calls.last_id;
    hm_io_queue_send(node, &bootstrap->source,
                     &HM_MSG(records_pull, .call = bootstrap->call,
                             .after_scope = bootstrap->after_scope,
                             .after_key = hm_buf_view(&bootstrap->after_key)));
}

static void pull_next(struct hm_node *node)
{
    node->initial_sync->first_call = node->calls.last_id + 1;
    pull_page(node);
}

void hm_initial_sync_stream_progress(struct hm_node *node, const struct hm_addr *addr)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    if (bootstrap->retry_at != HM_NEVER && node->now < bootstrap->requested_at + PAGE_MS &&
        hm_addr_same_ip(&bootstrap->source.addr, addr)) {
        bootstrap->retry_at = hm_max(bootstrap->retry_at, node->now + PULL_RETRY_MS);
    }
}

static void request_host_config(struct hm_node *node, const struct hm_member *member)
{
    const struct hm_catalog_host *known = hm_catalog_host(node->catalog, &member->id);
    struct hm_message message = HM_MSG(config_pull, .host = member->id);
    if (known) {
        message.config_pull.version = known->version;
    }
    hm_io_queue_send(node, &(struct hm_peer){member->id, member->addr}, &message);
}

static bool follows_quorum(const struct hm_node *node)
{
    const struct hm_raft *raft = node->control.raft;
    return raft && hm_raft_has_quorum(raft, node->now) && hm_raft_is_current(raft);
}

/* Returns true if this node obtains all configs without querying the hosts. With a quorum, the log
 * soon commits a config, and until then the consumers that have received the push share it. */
static bool has_other_config_sources(const struct hm_node *node)
{
    struct hm_peer consumer;
    bool has_quorum =
        node->is_control ? follows_quorum(node) : hm_initial_sync_has_reached_quorum(node);
    return has_quorum && hm_peers_consumers(node, &node->id, &consumer, 1) > 0;
}

/* Requests the latest config from each host, because that config may not be committed yet. A
 * host with nothing newer does not respond, which looks the same as a lost request, so every
 * host is queried twice. */
static void request_host_configs(struct hm_node *node)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    const struct hm_members *members = &node->view->members;
    if (!bootstrap->queries_all_hosts && has_other_config_sources(node)) {
        bootstrap->request_at = HM_NEVER;
        return;
    }
    for (size_t requested = 0;
         bootstrap->next_to_request < members->count && requested < REQUESTS_PER_BATCH;
         bootstrap->next_to_request++) {
        const struct hm_member *member = members->items[bootstrap->next_to_request];
        if (hm_member_has_role(member, "host")) {
            request_host_config(node, member);
            requested++;
        }
    }
    if (bootstrap->next_to_request < members->count) {
        bootstrap->request_at = node->now + REQUEST_MORE_MS;
        return;
    }
    bootstrap->next_to_request = 0;
    bootstrap->request_at = --bootstrap->request_rounds ? node->now + REQUEST_AGAIN_MS : HM_NEVER;
}

/* `has_lost_configs` means that this node has dropped configs, or that the log may have lost
 * commits, so that only the hosts are a reliable source. */
static void start_config_requests(struct hm_node *node, bool has_lost_configs)
{
    bool is_running = node->initial_sync->request_at != HM_NEVER;
    node->initial_sync->queries_all_hosts =
        has_lost_configs || (is_running && node->initial_sync->queries_all_hosts);
    node->initial_sync->next_to_request = 0;
    node->initial_sync->request_rounds = REQUEST_ROUNDS;
    request_host_configs(node);
}

void hm_initial_sync_start(struct hm_node *node, bool behind)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    bootstrap->needs_later_position = behind;
    bootstrap->drop_at = HM_NEVER;
    if (node->is_control) {
        /* A control node gets its records from the log. */
        bootstrap->done = true;
        bootstrap->retry_at = HM_NEVER;
        start_config_requests(node, false);
        return;
    }
    bootstrap->tries = bootstrap->denials = 0;
    bootstrap->after_scope = (struct hm_name){0};
    hm_buf_clear(&bootstrap->after_key);
    choose_source(node);
    pull_next(node);
}

static void tick_bootstrap(struct hm_node *node)
{
    if (node->now >= quorum_probe_deadline(node)) {
        struct hm_peer control;
        node->initial_sync->quorum_probe_at = node->now + PULL_RETRY_MS;
        if (hm_trust_pick_control(node, &control)) {
            probe_quorum(node, &control);
        }
    }
    if (node->now >= node->initial_sync->retry_at) {
        choose_source(node);
        pull_page(node);
    }
    if (node->now >= node->initial_sync->drop_at) {
        drop_unproved_configs(node);
        start_config_requests(node, true);
    }
    if (node->now >= node->initial_sync->request_at) {
        request_host_configs(node);
    }
}

static hm_ms bootstrap_deadline(const struct hm_node *node)
{
    const struct hm_initial_sync *bootstrap = node->initial_sync;
    return hm_min(hm_min(quorum_probe_deadline(node), bootstrap->drop_at),
                  hm_min(bootstrap->retry_at, bootstrap->request_at));
}

bool hm_initial_sync_knows_state(const struct hm_node *node)
{
    return node->is_control
               ? node->caught_up || hm_generation_knows_log(node)
               : node->is_consumer && (node->initial_sync->done || node->state_as_of_ms != 0);
}

bool hm_initial_sync_is_proved(const struct hm_node *node)
{
    return node->is_control || (!hm_initial_sync_is_unverified(node) && node->initial_sync->done &&
                                !node->initial_sync->loads);
}

void hm_initial_sync_deny(struct hm_node *node, const struct hm_peer *from, uint64_t call)
{
    if (follows_quorum(node) && !hm_permissions_replicates_records(node, &from->id)) {
        struct hm_feed_position cursor =
            hm_feed_position_at(&node->feeds[HM_FEED_STATE], node->view->state_position);
        hm_io_queue_send(node, from,
                         &HM_MSG(records_page, .call = call, .status = HM_DENIED,
                                 .state_feed_position = cursor));
    }
}

void hm_initial_sync_on_pull(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_records_pull *query = &request->message->records_pull;
    const struct hm_records *records = &node->view->records;
    struct hm_message reply = HM_MSG(records_page);
    struct hm_records_page *page = &reply.records_page;
    const struct hm_initial_sync *bootstrap = node->initial_sync;
    /* A control node without a quorum may still serve its records, because the cluster will
     * continue from them. */
    bool ready = node->is_control ? node->caught_up
                                  : node->is_consumer && bootstrap->done && !bootstrap->loads;
    if (node->phase != HM_PHASE_MEMBER || !ready ||
        (query->call == QUORUM_PROBE_CALL && !follows_quorum(node))) {
        page->status = HM_NOT_READY;
        hm_incoming_answer(node, request->token, &reply);
        return;
    }
    HM_LOCAL(hm_arena, arena);
    size_t bytes = 0;
    size_t at = hm_records_after(records, &query->after_scope, query->after_key);
    page->state_feed_position =
        hm_feed_position_at(&node->feeds[HM_FEED_STATE], node->view->state_position);
    page->records = hm_arena_alloc(&arena, PAGE_RECORDS, sizeof *page->records);
    for (; at < records->count && page->records_count < PAGE_RECORDS && bytes < PAGE_BYTES; at++) {
        page->records[page->records_count++] = *records->items[at];
        bytes += records->items[at]->value.size;
    }
    if (query->after_scope.size == 0) {
        page->scopes = records->scopes;
        page->scopes_count = (uint32_t)records->scope_count;
    }
    page->last = at == records->count;
    hm_incoming_answer(node, request->token, &reply);
}

/* Swaps the records that are being loaded with the records that are served. */
static void swap_records(struct hm_node *node)
{
    struct hm_view *view = &node->own_view;
    struct hm_view *loaded = &node->initial_sync->loaded;
    struct hm_view served = *view;
    view->records = loaded->records;
    view->state_position = loaded->state_position;
    view->state_epoch = loaded->state_epoch;
    loaded->records = served.records;
    loaded->state_position = served.state_position;
    loaded->state_epoch = served.state_epoch;
}

/* During an initial sync, the feed continues from the position of the first page, so its events
 * are applied to the records that are being loaded. */
enum hm_status hm_initial_sync_apply_event(struct hm_node *node, const struct hm_event *event)
{
    bool loads = node->initial_sync->loads;
    if (loads) {
        swap_records(node);
    }
    enum hm_status status = hm_view_apply_event(&node->own_view, event);
    if (loads) {
        swap_records(node);
    }
    if (status == HM_OK) {
        hm_state_cache_note_event(node, event);
    }
    return status;
}

static void handle_first_page(struct hm_node *node, const struct hm_records_page *page)
{
    struct hm_view *view = &node->initial_sync->loaded;
    node->initial_sync->loads = true;
    node->provenance.records = HM_STATE_FROM_CONTROL;
    node->initial_sync->position_min = (struct hm_feed_position){0};
    node->initial_sync->page_position = (struct hm_feed_position){0};
    hm_records_fini(&view->records);
    view->state_position = page->state_feed_position.position;
    view->state_epoch = page->state_feed_position.epoch;
    for (uint32_t i = 0; i < page->scopes_count; i++) {
        hm_records_load_scope(&view->records, &page->scopes[i]);
    }
    hm_feed_start(&node->feeds[HM_FEED_STATE], page->state_feed_position);
    hm_feed_set_history(&node->feeds[HM_FEED_STATE], &node->own_view.history);
}

/* Raises the view's index to that of its newest record, because the node will not see the events
 * that the loaded records contain. */
static void raise_index(struct hm_view *view)
{
    HM_EACH(view->records.items, view->records.count, record) {
        view->index = hm_max(view->index, (*record)->index);
    }
}

static void handle_last_page(struct hm_node *node)
{
    swap_records(node);
    if (node->provenance.records == HM_STATE_FROM_CONTROL) {
        raise_index(&node->own_view);
    }
    hm_view_fini(&node->initial_sync->loaded);
    node->initial_sync->loads = false;
}

/* Returns true if a page of records is too old. That is the case if the page's feed position is:
 * - before this node's position or the position of an earlier page. The events in between are
 *   not applied again, so the records that they removed would remain.
 * - not after this node's position when the feed cannot continue from there, or in an older
 *   epoch than the members. Otherwise consumers that fell behind together would copy from each
 *   other forever.
 * - before the position of the cached state, while there is no quorum.
 * After invalid events, or with unverified records, this node's own position is meaningless. */
static bool is_of_no_use(const struct hm_node *node, struct hm_feed_position cursor)
{
    const struct hm_initial_sync *bootstrap = node->initial_sync;
    struct hm_feed_position ours = hm_feed_current_position(&node->feeds[HM_FEED_STATE]);
    bool first = bootstrap->after_scope.size == 0;
    bool is_left = bootstrap->done && cursor.epoch < node->view->epoch;
    if (first && node->now < node->strict_until) {
        return false;
    }
    struct hm_feed_position cached_position = {node->view->state_epoch, node->view->state_position};
    if (!hm_initial_sync_has_reached_quorum(node) && hm_feed_is_ahead(cached_position, cursor)) {
        return true;
    }
    if (first && node->provenance.records == HM_STATE_FROM_PEER &&
        hm_initial_sync_has_reached_quorum(node)) {
        return hm_feed_is_ahead(bootstrap->position_min, cursor);
    }
    if (hm_feed_is_ahead(ours, cursor) || hm_feed_is_ahead(bootstrap->position_min, cursor)) {
        return true;
    }
    bool makes_no_progress = bootstrap->needs_later_position &&
                             !hm_initial_sync_has_reached_quorum(node) &&
                             !hm_feed_is_ahead(cursor, ours);
    return first && (is_left || makes_no_progress);
}

static void end_bootstrap(struct hm_node *node)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    bootstrap->retry_at = HM_NEVER;
    bootstrap->done = true;
    bool follows_recovery = node->stale;
    node->stale = false;
    if (node->provenance.services != HM_STATE_FROM_PEER) {
        node->provenance.services = node->provenance.records;
    }
    hm_io_queue_log(node, HM_LOG_INFO, "bootstrapped", "records=%zu", node->own_view.records.count);
    hm_state_cache_end(node);
    hm_lite_hosts_reload(node);
    hm_initial_sync_reload_catalog(node);
    start_config_requests(node, follows_recovery);
}

static void find_control(struct hm_node *node, const struct hm_records_page *page)
{
    struct hm_initial_sync *bootstrap = node->initial_sync;
    bootstrap->quorum_probe_at = HM_NEVER;
    bootstrap->position_min = page->state_feed_position;
    if (node->provenance.records == HM_STATE_FROM_PEER ||
        (page->status == HM_DENIED && bootstrap->retry_at == HM_NEVER)) {
        hm_io_queue_log(node, HM_LOG_INFO, "control node reachable again",
                        "next=\"loading the records from the control node\"");
        hm_initial_sync_start(node, false);
    }
}

void hm_initial_sync_on_page(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    const struct hm_records_page *page = &message->records_page;
    struct hm_initial_sync *bootstrap = node->initial_sync;
    bool is_unverified = !hm_trust_is_control(node, &sender->key);
    bool is_answer = page->status == HM_OK || page->status == HM_DENIED;
    bool is_late = page->call >= bootstrap->first_call && page->call < bootstrap->call;
    if (page->call == QUORUM_PROBE_CALL) {
        if (!is_unverified && is_answer && !hm_initial_sync_has_reached_quorum(node) &&
            !node->is_control) {
            find_control(node, page);
        }
        return;
    }
    bool is_awaited = bootstrap->retry_at != HM_NEVER &&
                      (page->call == bootstrap->call || (is_late && is_answer));
    bool is_acceptable = !node->is_control && !(is_unverified && needs_control(node));
    if (!is_awaited || !is_acceptable) {
        return;
    }
    if (page->status == HM_DENIED) {
        if (!is_unverified && ++bootstrap->denials >= DENIALS_MAX) {
            hm_state_cache_drop(node);
        }
        return;
    }
    /* A control node without a quorum may lag far behind, so try the consumers first. */
    bool is_early = needs_control(node) && !hm_initial_sync_has_reached_quorum(node) &&
                    node->now >= node->strict_until;
    struct hm_feed_position cached_position = {node->view->state_epoch, node->view->state_position};
    bool may_resume_from_cache = !needs_control(node) && node->state_as_of_ms &&
                                 !bootstrap->loads && bootstrap->tries > TRIES_BEFORE_CACHE;
    if (page->status == HM_OK && may_resume_from_cache &&
        hm_feed_is_ahead(cached_position, page->state_feed_position)) {
        /* No source is as recent as the cached state, so this node resumes from the cached
         * state. */
        hm_feed_start(&node->feeds[HM_FEED_STATE], cached_position);
        hm_feed_set_history(&node->feeds[HM_FEED_STATE], &node->own_view.history);
        end_bootstrap(node);
        return;
    }
    if (page->status != HM_OK || is_early || is_of_no_use(node, page->state_feed_position)) {
        /* The source has no records yet, or its records are too old. Try another source soon. */
        uint32_t doubled = bootstrap->tries / 2;
        bootstrap->retry_at = node->now + (PULL_AGAIN_MS << (doubled < 5 ? doubled : 5));
        return;
    }
    if (bootstrap->after_scope.size == 0) {
        handle_first_page(node, page);
    }
    if (is_unverified) {
        node->provenance.records = node->provenance.services = HM_STATE_FROM_PEER;
    } else {
        bootstrap->page_position = page->state_feed_position;
    }
    for (uint32_t i = 0; i < page->records_count; i++) {
        hm_records_load(&bootstrap->loaded.records, &page->records[i]);
    }
    struct hm_records *loaded = &bootstrap->loaded.records;
    if (is_unverified &&
        (loaded->bytes > HM_WIRE_STORED_BYTES_MAX || loaded->count > HM_RECORDS_MAX)) {
        /* No cluster can have this much data. Start again with the next source. */
        hm_records_fini(loaded);
        bootstrap->after_scope = (struct hm_name){0};
        hm_buf_clear(&bootstrap->after_key);
        choose_source(node);
        pull_next(node);
        return;
    }
    if (!page->last && page->records_count) {
        const struct hm_record *last = &page->records[page->records_count - 1];
        bootstrap->after_scope = last->scope;
        hm_buf_set(&bootstrap->after_key, last->key);
        pull_next(node);
        return;
    }
    /* After a restore, hosts that are not in the backup need time to rejoin. */
    if (node->stale && node->catalog) {
        hm_catalog_start_grace_period(node->catalog, node->now + RESTORE_GRACE_MS);
        bootstrap->retain_until = node->now + DROP_RECOVERED_MS;
    }
    handle_last_page(node);
    end_bootstrap(node);
}

bool hm_initial_sync_has_mixed_records(const struct hm_node *node)
{
    const struct hm_initial_sync *bootstrap = node->initial_sync;
    return !bootstrap->loads && bootstrap->page_position.epoch == node->view->state_epoch &&
           bootstrap->page_position.position > node->view->state_position;
}

static void init_bootstrap(struct hm_node *node)
{
    node->initial_sync->retry_at = node->initial_sync->request_at = node->initial_sync->drop_at =
        HM_NEVER;
}

static void free_bootstrap(struct hm_node *node)
{
    hm_buf_fini(&node->initial_sync->after_key);
    hm_view_fini(&node->initial_sync->loaded);
}

void hm_initial_sync_skip(struct hm_node *node)
{
    node->initial_sync->done = true;
}

const struct hm_subsystem hm_subsystem_initial_sync = {
    .size = sizeof(struct hm_initial_sync),
    .init = init_bootstrap,
    .phases = HM_IN(MEMBER),
    .tick = tick_bootstrap,
    .deadline = bootstrap_deadline,
    .settle = plan_drop,
    .fini = free_bootstrap,
};
