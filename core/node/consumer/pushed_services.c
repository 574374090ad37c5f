/* Host configs that are pushed to a consumer. The configs go into the catalog, which compares
 * them with the committed configs, and reach the other consumers through reconciliation
 * (core/push/reconciliation.h). */
#include "core/crypto/signatures.h"
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/policy.h"
#include "core/service/host_config.h"
#include "core/state/authorization/authorization.h"

void hm_pushed_services_on_message(struct hm_node *node, const struct hm_sender *sender,
                                   const struct hm_message *message)
{
    if (hm_policy_of(message->kind)->quotas & HM_QUOTA_REPLIES &&
        hm_outbox_is_congested(&node->reconcile.outbox)) {
        node->dropped++; /* the next round compares again */
        return;
    }
    /* A joining node has only the member list from its disk, which may contain members that were
     * revoked since. */
    bool is_own =
        message->kind == HM_MSG_push && hm_id_equal(&sender->peer.id, &message->push.state.host);
    if (node->is_consumer && (is_own || node->phase == HM_PHASE_MEMBER)) {
        (void)hm_reconcile_input(&node->reconcile, node->now, &sender->peer, message);
    }
}

static void pump_reconcile(struct hm_node *node)
{
    struct hm_effect effect;
    while (hm_io_queue_send_effects(node, &node->reconcile.outbox, &effect)) {
    }
}

/* Verifies the signature of a pushed config. A version that is not newer changes no services,
 * and needs no check. Returns HM_DENIED if the host's key did not sign the config, for example
 * because the sender got it from the log, or if the config is from an earlier boot and could be
 * a replay. Returns HM_BAD_BYTES if the signature is invalid. Returns HM_NOT_FOUND while the host's
 * authorization is missing, because members and records arrive by different feeds, and the host's
 * name list is unknown until then. */
static enum hm_status check_signature(const struct hm_node *node, const struct hm_member *member,
                                      const struct hm_host_state *state)
{
    struct hm_reconcile_host known;
    if (!hm_catalog_find_version(node->catalog, &state->host, &known) ||
        !hm_version_is_newer(&state->version, &known.version)) {
        return HM_OK;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    struct hm_id signer = hm_signature_signer(state->config);
    if (state->version.boot < member->boot || !hm_id_matches_key(&state->host, &signer)) {
        return HM_DENIED;
    }
    if (!hm_authorization_of_key(node->view, &signer, &arena, &authorization)) {
        return HM_NOT_FOUND;
    }
    if (authorization.revoked ||
        !hm_bytes_equal(authorization.key.public_key, hm_signature_public_key(state->config))) {
        return HM_DENIED;
    }
    return hm_host_state_is_signed(state, node->cluster) ? HM_OK : HM_BAD_BYTES;
}

/* A member signs its own configs. The config of a lite client is built by its lease holder, which
 * can be any consumer, and the client's next keepalive replaces a forged config. */
static enum hm_status handle_push(void *context, const struct hm_host_state *pushed)
{
    struct hm_node *node = context;
    const struct hm_member *member = hm_members_find(&node->view->members, &pushed->host);
    struct hm_host_state state = *pushed;
    enum hm_status status = HM_OK;
    if (member) {
        status = check_signature(node, member, &state);
    } else {
        state.config = hm_signature_strip(state.config);
    }
    if (!member && !hm_version_can_rise(&state.version, node->now + node->wall_offset)) {
        status = HM_DENIED;
    }
    if (status == HM_OK) {
        status = hm_catalog_push(node->catalog, &state);
    }
    if (status == HM_BAD_BYTES) {
        node->dropped++;
    }
    if (status == HM_OK) {
        hm_lite_leases_pushed(&node->lite_leases, node->now, &state);
    }
    return status;
}

static bool find_version(void *context, const struct hm_id *id, struct hm_reconcile_host *out)
{
    return hm_catalog_find_version(((struct hm_node *)context)->catalog, id, out);
}

static bool next_shared(void *context, size_t *cursor, struct hm_reconcile_host *out)
{
    return hm_catalog_next_shared(((struct hm_node *)context)->catalog, cursor, out);
}

static void write_config(void *context, const struct hm_id *id, struct hm_buf *out)
{
    hm_catalog_write_config(((struct hm_node *)context)->catalog, id, out);
}

/* Reconciliation operates on the catalog's hosts. A node without a catalog receives nothing to
 * reconcile. */
static void start_reconcile(struct hm_node *node)
{
    hm_reconcile_init(&node->reconcile,
                      &(struct hm_reconcile_hosts){.context = node,
                                                   .deliver = handle_push,
                                                   .find = find_version,
                                                   .next = next_shared,
                                                   .config = write_config},
                      hm_random_u64(&node->random));
}

static void tick_reconcile(struct hm_node *node)
{
    hm_reconcile_tick(&node->reconcile, node->now);
}

static hm_ms reconcile_deadline(const struct hm_node *node)
{
    return hm_reconcile_deadline(&node->reconcile);
}

static void free_reconcile(struct hm_node *node)
{
    hm_reconcile_fini(&node->reconcile);
}

const struct hm_subsystem hm_subsystem_reconcile = {
    .start = start_reconcile,
    .phases = HM_IN_CLUSTER,
    .tick = tick_reconcile,
    .deadline = reconcile_deadline,
    .pump = pump_reconcile,
    .fini = free_reconcile,
};
