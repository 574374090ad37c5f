/* Implements the cluster functions of hivemind/module.h. Public structs that have the same
 * layout as internal structs are cast instead of copied. The assertions below check the layouts. */
#include "core/node/catalog/catalog.h"
#include "core/node/catalog/instances.h"
#include "core/node/catalog/module_hosts.h"
#include "core/node/modules.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/node_struct.h"
#include "core/private_api/availability_calls.h"
#include "core/private_api/log_state_calls.h"
#include "core/state/sites/allowed_vhosts.h"

#include <stddef.h>

#define SAME_FIELD(ours, field, theirs, their_field)                                       \
    _Static_assert(offsetof(struct ours, field) == offsetof(struct theirs, their_field) && \
                       sizeof(((struct ours *)0)->field) ==                                \
                           sizeof(((struct theirs *)0)->their_field),                      \
                   #ours "." #field)
SAME_FIELD(hm_module_member, id, hm_member, id);
SAME_FIELD(hm_module_member, name, hm_member, name);
SAME_FIELD(hm_module_member, addr, hm_member, addr);
SAME_FIELD(hm_module_member, roles, hm_member, roles);
SAME_FIELD(hm_module_member, role_count, hm_member, roles_count);

static const struct hm_module_member *to_public_view(const struct hm_member *member)
{
    return (const struct hm_module_member *)(const void *)member;
}

/* ---- members ---- */

uint64_t hm_module_index(const struct hm_module_ctx *ctx)
{
    return ctx->node->view->index;
}

uint64_t hm_module_member_count(const struct hm_module_ctx *ctx)
{
    return ctx->node->view->total;
}

const struct hm_module_member *hm_module_find_member(const struct hm_module_ctx *ctx,
                                                     const struct hm_id *id)
{
    return to_public_view(hm_members_find(&ctx->node->view->members, id));
}

const struct hm_module_member *hm_module_next_member(const struct hm_module_ctx *ctx,
                                                     size_t *cursor)
{
    const struct hm_members *members = &ctx->node->view->members;
    return *cursor < members->count ? to_public_view(members->items[(*cursor)++]) : NULL;
}

static bool kind_of(const struct hm_message *body, enum hm_module_event_kind *out)
{
    static const struct {
        enum hm_message_kind message;
        enum hm_module_event_kind kind;
    } kinds[] = {
        {HM_MSG_member_joined, HM_EVENT_MEMBER_JOINED},
        {HM_MSG_member_changed, HM_EVENT_MEMBER_CHANGED},
        {HM_MSG_member_left, HM_EVENT_MEMBER_LEFT},
        {HM_MSG_member_failed, HM_EVENT_MEMBER_FAILED},
        {HM_MSG_member_stopped, HM_EVENT_MEMBER_FAILED}, /* a role must react in the same way */
        {HM_MSG_member_started, HM_EVENT_MEMBER_STARTED},
        {HM_MSG_epoch_raised, HM_EVENT_EPOCH_RAISED},
        {HM_MSG_user_event, HM_EVENT_USER},
    };
    for (size_t i = 0; i < HM_COUNT(kinds); i++) {
        if (kinds[i].message == body->kind) {
            *out = kinds[i].kind;
            return true;
        }
    }
    return false;
}

void hm_modules_run_event(struct hm_node *node, const struct hm_event *event,
                          const struct hm_message *body)
{
    struct hm_module_event reported = {.index = event->index,
                                       .time_ms = event->time_ms,
                                       .member = to_public_view(hm_event_member(body))};
    struct hm_module_member started = {0};
    if (!kind_of(body, &reported.kind)) {
        return;
    }
    if (body->kind == HM_MSG_member_started) {
        started.id = body->member_started.id;
        started.name = body->member_started.name;
        reported.member = &started;
    } else if (body->kind == HM_MSG_user_event) {
        reported.name = body->user_event.name;
        reported.data = body->user_event.data;
    }
    HM_MODULES_NOTIFY(node, event, &reported);
}

/* ---- the catalog ---- */

bool hm_module_has_state(const struct hm_module_ctx *ctx)
{
    const struct hm_node *node = ctx->node;
    return node->is_control ? node->caught_up : node->view->state_position > 0;
}

bool hm_module_role_is_vacant(const struct hm_module_ctx *ctx, const char *role)
{
    return hm_module_has_state(ctx) && hm_members_count_role(&ctx->node->view->members, role) == 0;
}

struct hm_module_log_state hm_module_log_state(const struct hm_module_ctx *ctx)
{
    constexpr hm_ms OUTDATED_MS = 10'000;
    const struct hm_node *node = ctx->node;
    const struct hm_raft *raft = node->control.raft;
    if (!node->is_control) {
        return (struct hm_module_log_state){};
    }
    bool is_current =
        raft && node->caught_up && node->now < hm_raft_caught_up_at(raft, node->now) + OUTDATED_MS;
    return (struct hm_module_log_state){.exists = true,
                                        .is_outdated = !is_current,
                                        .has_failed_disk = raft && hm_data_disk_has_failed(node)};
}

bool hm_module_has_quorum(const struct hm_module_ctx *ctx)
{
    const struct hm_node *node = ctx->node;
    return node->control.raft && hm_raft_has_quorum(node->control.raft, node->now);
}

uint64_t hm_module_state_as_of(const struct hm_module_ctx *ctx)
{
    return ctx->node->state_as_of_ms;
}

const struct hm_name *hm_module_next_service(const struct hm_module_ctx *ctx, size_t *cursor)
{
    return ctx->node->catalog ? hm_catalog_next_service(ctx->node->catalog, cursor) : NULL;
}

void hm_module_announced_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                                   const struct hm_name *host, hm_module_instance_visitor *each,
                                   void *context)
{
    struct hm_module_listener listener = {each, context};
    if (ctx->node->catalog) {
        hm_catalog_announced_instances(ctx->node->catalog, service, host, hm_module_hosts_notify,
                                       &listener);
    }
}

void hm_module_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                         void (*each)(void *context, const struct hm_module_instance *instance),
                         void *context)
{
    struct hm_module_listener listener = {each, context};
    if (ctx->node->catalog) {
        hm_catalog_instances(ctx->node->catalog, service, hm_module_hosts_notify, &listener);
    }
}

bool hm_module_vhost(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                     struct hm_name *service)
{
    return ctx->node->catalog && hm_catalog_vhost(ctx->node->catalog, vhost, service);
}

bool hm_module_vhost_is_denied(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                               struct hm_buf *why)
{
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_name scope = hm_name_of(HM_SCOPE_VHOSTS);
    struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(records);
    char reason[HM_REASON_BYTES];
    if (allowed.first == allowed.end || hm_module_find_record(records, &scope, vhost) ||
        hm_state_allows_vhost(&allowed, vhost)) {
        return false;
    }
    hm_state_explain_outside(&allowed, vhost, reason);
    hm_buf_append_text(why, reason);
    if (!hm_state_is_ordinary_vhost(&allowed, vhost)) {
        return true;
    }
    if (memchr(vhost.data, '.', vhost.size)) {
        HM_LOCAL(hm_buf, domains);
        hm_state_list_allowed_domains(&allowed, &domains);
        hm_buf_printf(why,
                      ": to allow it, set `vhosts_allow: [%s, %.*s]`%s under `dns:` in "
                      "/etc/hivemind/hivemind.yaml on one DNS server, and run `systemctl reload "
                      "hivemind` there",
                      hm_buf_text(&domains), HM_TEXT(vhost),
                      strchr(hm_buf_text(&domains), '*') ? ", with wildcards in quotes," : "");
    } else {
        hm_buf_printf(why, ": did you mean %.*s.%.*s?", HM_TEXT(vhost),
                      HM_TEXT(records->items[allowed.first]->value));
    }
    return true;
}

const struct hm_name *hm_module_next_host(const struct hm_module_ctx *ctx, size_t *cursor)
{
    const struct hm_catalog_host *host =
        ctx->node->catalog ? hm_catalog_next_host(ctx->node->catalog, cursor) : NULL;
    return host ? &host->name : NULL;
}

bool hm_module_find_host(const struct hm_module_ctx *ctx, const struct hm_name *name,
                         struct hm_module_host *out)
{
    const struct hm_catalog_host *host =
        ctx->node->catalog ? hm_catalog_host_named(ctx->node->catalog, name) : NULL;
    if (host) {
        *out = hm_module_hosts_host(host);
    }
    return host != NULL;
}

void hm_module_host_instances(const struct hm_module_ctx *ctx, const struct hm_name *host,
                              void (*each)(void *context,
                                           const struct hm_module_instance *instance),
                              void *context)
{
    struct hm_module_listener listener = {each, context};
    if (ctx->node->catalog) {
        hm_catalog_host_instances(ctx->node->catalog, host, hm_module_hosts_notify, &listener);
    }
}

bool hm_module_is_reachable(const struct hm_module_ctx *ctx, const struct hm_addr *addr)
{
    return ctx->node->catalog && hm_catalog_reaches(&ctx->node->config.addr, addr);
}

bool hm_module_committed_host(const struct hm_module_ctx *ctx, struct hm_bytes key,
                              hm_module_host_visitor *visit, void *context)
{
    return hm_module_hosts_visit_committed(ctx->node->view, key, visit, context);
}

void hm_module_committed_hosts(const struct hm_module_ctx *ctx, hm_module_host_visitor *visit,
                               void *context)
{
    hm_module_hosts_visit_all_committed(ctx->node->view, visit, context);
}

const struct hm_records *hm_module_records(const struct hm_module_ctx *ctx)
{
    return &ctx->node->view->records;
}
