/* This node's host config, which is versioned here, pushed to consumers, and submitted to the
 * log. */
#include "core/node/host/local_services.h"

#include "core/crypto/signatures.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/private_api/host_calls.h"
#include "core/private_api/host_services.h"
#include "core/service/host_config.h"
#include "core/service/service_rules.h"
#include "core/service/site_selection.h"
#include "core/state/authorization/name_lists.h"
#include "core/wire/service_refusals.h"

#include <stdio.h>

#define REQUEST_AGAIN_MS 5000u
/* Extra delay per member, which limits all hosts to 20 retries per second. */
#define EACH_MEMBER_MS  50u
#define REFUSED_WAIT_MS 1000u

/* The host config of this node, as its modules publish it. */
struct hm_local_services {
    struct hm_buf config; /* message host_config; empty: nothing was published */
    /* The config with the services that the name list forbids; empty: there is no such service. */
    struct hm_buf unfiltered;
    struct hm_buf name_list; /* message name_list from the log's last response; empty: no list */
    struct hm_version version;
    uint64_t submit_call;        /* call id of the pending submission; 0: none */
    hm_ms answered_at;           /* time of the last commit */
    hm_ms submit_at;             /* earliest time for the next submission after a rejection */
    bool expired;                /* the last submit was older than this node's log session */
    bool is_outdated;            /* two consecutive submits expired: the disk was rolled back */
    struct hm_version submitted; /* the version that `submit_call` submits */
    struct hm_version committed; /* the newest committed version */
    uint64_t committed_index;
    char refused[256]; /* why the log rejected some virtual hosts; empty: none were rejected */
    /* The reasons for each service, encoded (service_refusals.h); may be empty. */
    struct hm_buf refusals;
    struct hm_module_ctx *provider; /* the host role; NULL: the node lacks that role */
    hm_service_reader *read_service;
};

static struct hm_host_state local_state(const struct hm_node *node)
{
    return (struct hm_host_state){.host = node->id,
                                  .version = node->local_services->version,
                                  .config = hm_buf_view(&node->local_services->config)};
}

void hm_module_provide_services(struct hm_module_ctx *ctx, hm_service_reader *reader)
{
    ctx->node->local_services->provider = ctx;
    ctx->node->local_services->read_service = reader;
}

const struct hm_service *hm_local_services_at(const struct hm_node *node, size_t index)
{
    const struct hm_local_services *own = node->local_services;
    return own->provider ? own->read_service(own->provider, index) : NULL;
}

/* ---- the name list ----
 * The cluster rejects a config with a forbidden service as a whole. Such services are therefore
 * omitted here, so that one mistake does not block the health updates of the other services. */

static bool find_name_list(const struct hm_local_services *own, struct hm_name_list *out)
{
    if (own->name_list.size) {
        *out = hm_name_list_read(hm_buf_view(&own->name_list));
    }
    return own->name_list.size > 0;
}

bool hm_module_name_list(const struct hm_module_ctx *ctx, struct hm_name_list *out)
{
    return find_name_list(ctx->node->local_services, out);
}

/* Returns the config as the host role has published it. */
static struct hm_bytes wanted_config(const struct hm_local_services *own)
{
    return hm_buf_view(own->unfiltered.size ? &own->unfiltered : &own->config);
}

/* `wanted` must not point into `own`. */
static void set_config(struct hm_local_services *own, struct hm_bytes wanted)
{
    struct hm_name_list list;
    if (find_name_list(own, &list) && hm_name_list_forbids_config(&list, wanted, NULL)) {
        hm_buf_set(&own->unfiltered, wanted);
        hm_buf_clear(&own->config);
        hm_name_list_filter_config(&list, wanted, &own->config);
    } else {
        hm_buf_clear(&own->unfiltered);
        hm_buf_set(&own->config, wanted);
    }
}

/* Returns why `service`, or any service if the name is empty, is omitted; or an empty text. */
static struct hm_bytes explain_omission(const struct hm_local_services *own,
                                        const struct hm_name *service, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, why);
    struct hm_name_list list;
    struct hm_message message;
    if (find_name_list(own, &list) &&
        hm_message_decode_only(hm_buf_view(&own->unfiltered), HM_MSG_host_config, arena,
                               &message) == HM_OK &&
        HM_FIND(message.host_config.services, message.host_config.services_count, one,
                (service->size == 0 || hm_name_equal_nocase(&one->name, service)) &&
                    hm_name_list_forbids_service(&list, one, &why))) {
        return hm_arena_copy(arena, hm_buf_view(&why));
    }
    return (struct hm_bytes){0};
}

/* Stores the list of a response, which is an encoded name_list or empty. Returns true if the
 * published config has changed as a result. */
static bool apply_name_list(struct hm_node *node, struct hm_bytes list)
{
    struct hm_local_services *own = node->local_services;
    HM_LOCAL(hm_arena, arena);
    if (hm_bytes_equal(list, hm_buf_view(&own->name_list))) {
        return false;
    }
    struct hm_bytes before = hm_arena_copy(&arena, hm_buf_view(&own->config));
    hm_buf_set(&own->name_list, list);
    set_config(own, hm_arena_copy(&arena, wanted_config(own)));
    if (own->unfiltered.size) {
        struct hm_bytes why = explain_omission(own, &(struct hm_name){0}, &arena);
        hm_io_queue_log(node, HM_LOG_WARN, "service omitted", "reason=\"%.*s\"", HM_TEXT(why));
    }
    if (hm_bytes_equal(before, hm_buf_view(&own->config))) {
        return false;
    }
    hm_local_services_republish(node);
    return true;
}

static bool depends_on_declarations(const struct hm_node *node)
{
    const struct hm_service *service;
    for (size_t i = 0; (service = hm_local_services_at(node, i)); i++) {
        if (service->vhosts_count && hm_tags_required_traits(service->tags, service->tags_count)) {
            return true;
        }
    }
    return false;
}

/* An event with this machine's name reports a new name list. The log may have withdrawn services of
 * the committed version, so only a new version restores them. The response contains the new list.
 * An event without a name reports that some instances have begun to wait for a declaration. */
void hm_local_services_on_user_event(struct hm_node *node, const struct hm_user_event *event)
{
    struct hm_name machine;
    if (!hm_text_is(event->name, HM_NAMES_EVENT)) {
        return;
    }
    if (event->data.size == 0) {
        if (depends_on_declarations(node)) {
            node->local_services->committed = (struct hm_version){0}; /* submit again */
        }
    } else if (hm_name_set(&machine, (const char *)event->data.data, event->data.size) &&
               hm_name_equal_nocase(&machine, &node->config.name)) {
        hm_local_services_republish(node);
    }
}

/* ---- publishing ---- */

static void push_config(struct hm_node *node)
{
    struct hm_host_state state = local_state(node);
    node->pusher.config.retry_ms = hm_peers_config_retry_ms(node);
    (void)hm_push_publish(&node->pusher, node->now, &state);
}

uint64_t hm_module_publish(struct hm_module_ctx *ctx, struct hm_bytes config)
{
    struct hm_node *node = ctx->node;
    struct hm_local_services *own = node->local_services;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(config, HM_MSG_host_config, &arena, &message) != HM_OK) {
        return 0;
    }
    if (own->version.boot && hm_bytes_equal(config, wanted_config(own))) {
        if (own->refused[0]) { /* a rejected virtual host may be free by now, so submit again */
            own->committed = (struct hm_version){0};
        }
        return own->version.seq;
    }
    set_config(own, config);
    own->version = (struct hm_version){node->boot, own->version.seq + 1};
    push_config(node);
    return own->version.seq;
}

void hm_local_services_republish(struct hm_node *node)
{
    struct hm_local_services *own = node->local_services;
    if (own->version.boot) {
        own->version.seq++;
        /* That commit belonged to the previous membership. */
        own->committed = (struct hm_version){0};
        push_config(node);
    }
}

/* Returns when to resubmit the config. A rejected virtual host is granted when it becomes free,
 * but the host is not notified. The host therefore resubmits the same version, which changes
 * nothing, and the response lists the virtual hosts that are still rejected. */
static hm_ms resubmit_time(const struct hm_node *node)
{
    const struct hm_local_services *own = node->local_services;
    return own->refused[0] && !own->submit_call && node->phase == HM_PHASE_MEMBER
               ? hm_max(own->submit_at,
                        own->answered_at + REQUEST_AGAIN_MS + node->view->total * EACH_MEMBER_MS)
               : HM_NEVER;
}

/* Submits the config to the log, one version at a time. Changes in the meantime go into the next
 * submit. */
static void pump_host(struct hm_node *node)
{
    struct hm_local_services *own = node->local_services;
    bool may_submit = node->phase == HM_PHASE_MEMBER && !own->submit_call &&
                      own->version.boot != 0 && node->now >= own->submit_at;
    if (!may_submit || !(hm_version_is_newer(&own->version, &own->committed) ||
                         node->now >= resubmit_time(node))) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message request = HM_MSG(request_host, .state = local_state(node));
    request.request_host.claims_count = hm_host_config_claims(
        hm_buf_view(&own->config), HM_HOST_VHOSTS_MAX, &arena, &request.request_host.claims);
    own->submitted = own->version;
    own->submit_call = hm_outgoing_submit(node, &request, HM_CALL_HOST, 0, HM_NEVER);
}

/* Returns the refusals in a response, and appends the name list to `list` if the host has one. */
static struct hm_bytes split_outcome(struct hm_bytes data, struct hm_buf *list)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(data, HM_MSG_restricted_outcome, &arena, &message) != HM_OK) {
        return data;
    }
    hm_message_encode(list, &(struct hm_message){.kind = HM_MSG_name_list,
                                                 .name_list = message.restricted_outcome.list});
    return message.restricted_outcome.refusals;
}

void hm_local_services_submitted(struct hm_node *node, const struct hm_submitted *answer)
{
    struct hm_local_services *own = node->local_services;
    HM_LOCAL(hm_buf, list);
    struct hm_bytes refusals = split_outcome(answer->data, &list);
    bool has_new_config =
        (answer->status == HM_OK || list.size) && apply_name_list(node, hm_buf_view(&list));
    own->submit_call = 0;
    /* The request predates this node's removal and readmission, so resubmit immediately. If that
     * request has also expired, the data directory was rolled back. */
    bool at_once = answer->status == HM_SESSION_EXPIRED && !own->expired;
    own->expired = answer->status == HM_SESSION_EXPIRED;
    own->is_outdated = own->expired && !at_once;
    if (answer->status == HM_OK) {
        bool is_new = !hm_version_is_same(&own->committed, &own->submitted);
        own->committed = own->submitted;
        own->committed_index = answer->index;
        hm_push_committed(&node->pusher, &own->committed);
        snprintf(own->refused, sizeof own->refused, "%.*s", HM_TEXT(answer->reason));
        hm_buf_set(&own->refusals, refusals);
        own->answered_at = node->now;
        if (own->refused[0] && is_new) {
            hm_io_queue_log(node, HM_LOG_WARN, "virtual host refused", "reason=\"%s\"",
                            own->refused);
        }
        return;
    }
    if (has_new_config && answer->status == HM_DENIED) {
        return;
    }
    if (own->is_outdated) {
        hm_io_queue_log(
            node, HM_LOG_WARN, "data directory was rolled back",
            "reason=\"the control plane has later requests from this node, and the node's "
            "clock is behind\" next=\"rejoining after the old membership is removed\"");
    } else {
        hm_io_queue_log(node, HM_LOG_WARN, "host config not committed", "status=%s reason=\"%.*s\"",
                        hm_status_name((enum hm_status)answer->status), HM_TEXT(answer->reason));
    }
    own->submit_at = node->now + (at_once ? 0 : REFUSED_WAIT_MS);
    if (answer->status == HM_REMOVED && node->phase == HM_PHASE_MEMBER) {
        hm_phase_enter(node, HM_PHASE_JOINING, "rejected by the log as removed");
    }
}

void hm_local_services_on_takeover(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_takeover *take = &request->message->takeover;
    HM_LOCAL(hm_arena, arena);
    struct hm_message body = HM_MSG(request_takeover);
    struct hm_request_takeover *out = &body.request_takeover;
    out->claims = hm_arena_alloc(&arena, take->vhosts_count, sizeof *out->claims);
    for (; out->claims_count < take->vhosts_count; out->claims_count++) {
        out->claims[out->claims_count] =
            (struct hm_claim){take->vhosts[out->claims_count].name, take->service};
    }
    hm_outgoing_command(node, request->token, HM_CALL_COMMAND, &body, take->timeout_ms);
}

/* ---- pushes ---- */

/* Signs and sends the pushes. Consecutive pushes of one version share the signature. */
static void pump_push(struct hm_node *node)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, config);
    struct hm_message signed_push = HM_MSG(push);
    struct hm_host_state *state = &signed_push.push.state;
    struct hm_effect effect;
    while (hm_outbox_pop(&node->pusher.outbox, &effect)) {
        struct hm_message message;
        /* Decoding fails if the config is too large for a message. */
        if (node->phase != HM_PHASE_MEMBER ||
            hm_message_decode_only(effect.message, HM_MSG_push, &arena, &message) != HM_OK) {
            continue;
        }
        if (!hm_version_is_same(&state->version, &message.push.state.version)) {
            hm_buf_clear(&config);
            *state = hm_host_state_sign(hm_node_own_key(node), node->cluster, &message.push.state,
                                        &config);
        }
        hm_io_queue_send(node, &effect.peer, &signed_push);
    }
}

void hm_local_services_on_pull(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message)
{
    if (hm_id_equal(&message->config_pull.host, &node->id) &&
        !hm_outbox_is_congested(&node->pusher.outbox)) {
        hm_push_pulled(&node->pusher, node->now, &sender->peer, message->config_pull.version);
    }
}

void hm_local_services_on_pushed(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    (void)hm_push_input(&node->pusher, node->now, &sender->peer, message);
}

static void tick_host(struct hm_node *node)
{
    hm_push_tick(&node->pusher, node->now);
}

static hm_ms host_deadline(const struct hm_node *node)
{
    hm_ms submit_at = node->local_services->submit_at;
    return hm_min(hm_push_deadline(&node->pusher),
                  submit_at > node->now ? submit_at : resubmit_time(node));
}

/* The pushes are sent first, because they make the change visible. */
static void pump_host_and_push(struct hm_node *node)
{
    pump_push(node);
    pump_host(node);
}

static void start_host(struct hm_node *node)
{
    struct hm_push_config config = {.self = node->id, .fanout = node->config.push_fanout};
    hm_push_init(&node->pusher, &config, hm_random_u64(&node->random));
}

static void free_host(struct hm_node *node)
{
    hm_push_fini(&node->pusher);
    hm_buf_fini(&node->local_services->config);
    hm_buf_fini(&node->local_services->unfiltered);
    hm_buf_fini(&node->local_services->name_list);
    hm_buf_fini(&node->local_services->refusals);
}

bool hm_local_services_is_outdated(const struct hm_node *node)
{
    return node->local_services->is_outdated;
}

const struct hm_version *hm_local_services_committed_version(const struct hm_node *node)
{
    return &node->local_services->committed;
}

uint64_t hm_local_services_committed_index(const struct hm_node *node)
{
    return node->local_services->committed_index;
}

bool hm_local_services_is_committed(const struct hm_node *node)
{
    return hm_version_is_same(&node->local_services->committed, &node->local_services->version);
}

struct hm_bytes hm_local_services_refusals(const struct hm_node *node)
{
    return hm_buf_view(&node->local_services->refusals);
}

struct hm_bytes hm_local_services_refusal(const struct hm_node *node, const struct hm_name *service,
                                          struct hm_arena *arena)
{
    const struct hm_local_services *own = node->local_services;
    struct hm_bytes omission = explain_omission(own, service, arena);
    if (omission.size) {
        return omission;
    }
    if (service->size == 0) {
        return hm_bytes_of_text(own->refused);
    }
    const struct hm_service_refusals refusals =
        hm_service_refusals_decode(hm_buf_view(&own->refusals), arena);
    HM_EACH(refusals.services, refusals.services_count, one) {
        if (one->claim.service.size == 0 || hm_name_equal_nocase(&one->claim.service, service)) {
            return one->claim.reason;
        }
    }
    return (struct hm_bytes){0};
}

const struct hm_subsystem hm_subsystem_local_services = {
    .size = sizeof(struct hm_local_services),
    .start = start_host,
    .phases = HM_IN_CLUSTER,
    .tick = tick_host,
    .deadline = host_deadline,
    .pump = pump_host_and_push,
    .fini = free_host,
};
