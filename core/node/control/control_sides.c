#include "core/node/control/control_sides.h"

#include "core/node/log_management/log_clock.h"
#include "core/node/log_management/named_logs.h"
#include "core/state/authorization/authorization.h"
#include "core/state/view/scopes.h"

#define LEAD_TICK_MS     100u
#define ADVICE_BYTES_MAX 255u

/* A zeroed struct is a valid initial state. */
struct hm_control_contexts {
    struct hm_module
        *modules; /* the module struct of each side, for the functions of module.h; NULL: closed */
    hm_ms lead_tick_at;
};

size_t hm_control_sides_count(const struct hm_node *node)
{
    return node->config.control_sides ? node->config.control_sides->count : 0;
}

static struct hm_module_ctx *context_at(struct hm_node *node, size_t i)
{
    return &node->modules[node->config.module_count + i];
}

static const struct hm_control_hooks *hooks_at(const struct hm_node *node, size_t i)
{
    return node->config.control_sides->items[i].hooks;
}

void hm_control_sides_open(struct hm_node *node)
{
    size_t count = hm_control_sides_count(node);
    struct hm_module *modules = hm_alloc(count, sizeof *modules);
    node->control_contexts->modules = modules;
    for (size_t i = 0; i < count; i++) {
        const struct hm_control_side *side = &node->config.control_sides->items[i];
        modules[i] = (struct hm_module){
            .abi = HM_MODULE_ABI, .name = side->module.text, .written = side->hooks->written};
        *context_at(node, i) = (struct hm_module_ctx){.node = node,
                                                      .module = &modules[i],
                                                      .state = hm_alloc(1, side->hooks->state_size),
                                                      .wake_at = HM_NEVER};
    }
}

void hm_control_sides_close(struct hm_node *node)
{
    for (size_t i = 0; node->control_contexts->modules && i < hm_control_sides_count(node); i++) {
        struct hm_module_ctx *ctx = context_at(node, i);
        if (hooks_at(node, i)->fini) {
            hooks_at(node, i)->fini(ctx);
        }
        hm_free(ctx->state);
        hm_buf_fini(&ctx->denial);
    }
    hm_free(node->control_contexts->modules);
    node->control_contexts->modules = NULL;
}

void hm_control_sides_report_status(struct hm_node *node)
{
    for (size_t i = 0; i < hm_control_sides_count(node); i++) {
        if (hooks_at(node, i)->status) {
            hooks_at(node, i)->status(context_at(node, i));
        }
    }
}

/* ---- revocation ---- */

void hm_control_sides_stamp_roles(const struct hm_node *node, struct hm_request_revoke *request,
                                  struct hm_arena *arena)
{
    request->installed_roles =
        hm_arena_alloc(arena, hm_control_sides_count(node), sizeof *request->installed_roles);
    request->installed_roles_count = 0;
    for (size_t i = 0; i < hm_control_sides_count(node); i++) {
        request->installed_roles[request->installed_roles_count++].name =
            hm_name_of(hooks_at(node, i)->role);
    }
}

/* Copies the text into `arena`, and frees it. */
static struct hm_bytes move_text(struct hm_buf *text, struct hm_arena *arena)
{
    struct hm_bytes copy =
        hm_arena_copy(arena, (struct hm_bytes){text->data, hm_min(text->size, ADVICE_BYTES_MAX)});
    hm_buf_fini(text);
    return copy;
}

void hm_control_sides_advise(struct hm_node *node, struct hm_revocation *revocation,
                             struct hm_arena *arena)
{
    revocation->advice =
        hm_arena_alloc(arena, hm_control_sides_count(node), sizeof *revocation->advice);
    revocation->advice_count = 0;
    for (size_t i = 0; i < hm_control_sides_count(node); i++) {
        const struct hm_control_hooks *hooks = hooks_at(node, i);
        struct hm_revocation_advice advice = {0};
        bool was_granted =
            hm_roles_have(revocation->held_roles, revocation->held_roles_count, hooks->role);
        if (hooks->revoked && (was_granted || revocation->had & HM_HAD_ANY_ROLE)) {
            hooks->revoked(context_at(node, i), was_granted, &advice);
            revocation->advice[revocation->advice_count++] =
                (struct hm_role_advice){.role = hm_name_of(hooks->role),
                                        .is_automatic = advice.is_automatic,
                                        .rotate_now = move_text(&advice.rotate_now, arena),
                                        .later = move_text(&advice.later, arena)};
        }
    }
}

/* ---- on the leader ---- */

uint64_t hm_module_leader_time_ms(const struct hm_module_ctx *ctx)
{
    return hm_log_clock_now(ctx->node, hm_named_logs_event_log(ctx->node));
}

void hm_module_propose(struct hm_module_ctx *ctx, const struct hm_module_write *write)
{
    struct hm_node *node = ctx->node;
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, &HM_MSG(request_write,
                                     .conditions = (struct hm_condition *)(void *)write->conditions,
                                     .conditions_count = write->conditions_count,
                                     .changes = (struct hm_change *)(void *)write->changes,
                                     .changes_count = write->changes_count));
    (void)!hm_participant_propose(
        node->control.log, node->now,
        &(struct hm_submission){.session = node->id, .request = hm_buf_view(&body)});
}

static void tick_leader(struct hm_node *node)
{
    if (!hm_node_is_leader(node) || node->now < node->control_contexts->lead_tick_at) {
        return;
    }
    node->control_contexts->lead_tick_at = node->now + LEAD_TICK_MS;
    for (size_t i = 0; i < hm_control_sides_count(node); i++) {
        if (hooks_at(node, i)->lead_tick) {
            hooks_at(node, i)->lead_tick(context_at(node, i), node->now,
                                         hm_raft_term(node->control.raft));
        }
    }
}

static hm_ms find_deadline(const struct hm_node *node)
{
    bool is_needed = hm_control_sides_count(node) && hm_node_is_leader(node) &&
                     HM_FIND(node->config.control_sides->items, hm_control_sides_count(node), side,
                             side->hooks->lead_tick);
    return is_needed ? node->control_contexts->lead_tick_at : HM_NEVER;
}

const struct hm_subsystem hm_subsystem_control_contexts = {
    .size = sizeof(struct hm_control_contexts),
    .tick = tick_leader,
    .deadline = find_deadline,
};
