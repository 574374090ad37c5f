#include "modules/roles/control/notice_collector.h"

#include "core/base/memory.h"
#include "core/node/catalog/module_hosts.h"
#include "core/node/runtime/node_permissions.h"
#include "core/private_api/notice_calls.h"

#include <string.h>

static constexpr size_t READERS_MAX = 16;
static constexpr uint32_t WAIT_MS = 1000;
/* The pause between rounds limits the load that a member can put on the other nodes. */
static constexpr hm_ms PAUSE_MS = 200;
/* The space for the notices of all nodes, which leaves room for the nodes' names. */
static constexpr size_t NOTICES_BYTES_MAX = HM_MODULE_REQUEST_BYTES_MAX / 2;

struct hm_notice_reader {
    uint64_t token;
    bool may_see_clients; /* the reply includes the last peer and path */
};

struct hm_notice_source {
    bool has_responded;
    struct hm_buf notices; /* not trusted */
};

void hm_notice_collector_on_request(struct hm_notice_collector *collector,
                                    struct hm_module_ctx *ctx,
                                    const struct hm_role_request *request)
{
    if (collector->reader_count == READERS_MAX) {
        const char *reason = "too many requests for notices: try again in a second";
        hm_module_reply(ctx, request->token,
                        &(struct hm_reply){.status = HM_BUSY, .reason = hm_bytes_of_text(reason)});
        return;
    }
    HM_LOCAL(hm_buf, refusal);
    HM_APPEND(collector->readers, collector->reader_count) = (struct hm_notice_reader){
        .token = request->token,
        .may_see_clients = hm_permissions_command(ctx->node, &request->from, nullptr, &refusal)};
    hm_module_wake(ctx, hm_module_now(ctx));
}

void hm_notice_collector_on_reply(struct hm_notice_collector *collector, struct hm_module_ctx *ctx,
                                  uint64_t id, const struct hm_reply *reply)
{
    hm_ms now = hm_module_now(ctx);
    struct hm_nginx_target *target = hm_nginx_fanout_end_request(&collector->fanout, id, now);
    if (!target) {
        return;
    }
    if (reply->status == HM_OK) {
        struct hm_notice_source *source = &collector->sources[target - collector->fanout.targets];
        source->has_responded = target->is_done = true;
        hm_buf_set(&source->notices, reply->body);
    }
    hm_module_wake(ctx, now + 1);
}

static bool is_first_rule_of_role(const struct hm_notice_rule_row *row)
{
    return row == HM_FIND(hm_notice_rules, HM_NOTICE_RULE_COUNT, other,
                          strcmp(other->role, row->role) == 0);
}

static void find_closed_instance(void *context, const struct hm_module_instance *instance)
{
    bool *is_found = context;
    *is_found |= hm_module_hosts_service(instance)->health == HM_HEALTH_CLOSED;
}

/* A cluster can have thousands of hosts, and their only rule closes an instance. */
static bool may_have_notices(const struct hm_module_ctx *ctx, const struct hm_module_member *member,
                             const char *role)
{
    if (strcmp(role, hm_notice_rules[HM_NOTICE_LOST_PORT].role) != 0) {
        return true;
    }
    bool has_closed_instance = false;
    hm_module_host_instances(ctx, &member->name, find_closed_instance, &has_closed_instance);
    return has_closed_instance;
}

static void begin_round(struct hm_notice_collector *collector, const struct hm_module_ctx *ctx)
{
    const struct hm_module_member *member;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        HM_EACH(hm_notice_rules, HM_NOTICE_RULE_COUNT, row) {
            if (hm_module_member_has_role(member, row->role) && is_first_rule_of_role(row) &&
                may_have_notices(ctx, member, row->role)) {
                hm_nginx_fanout_add(&collector->fanout, member, row->role);
            }
        }
    }
    /* The extra element keeps the pointer valid without targets. */
    collector->sources = hm_alloc(collector->fanout.count + 1, sizeof *collector->sources);
    collector->until = hm_module_now(ctx) + WAIT_MS;
}

static void end_round(struct hm_notice_collector *collector)
{
    HM_FREE_ALL(collector->sources, collector->fanout.count, source, hm_buf_fini(&source->notices));
    collector->sources = nullptr;
    hm_nginx_fanout_fini(&collector->fanout);
}

/* Appends the valid notices of a node, until `out` has reached `bytes_max`. */
static void copy_notices(const struct hm_notice_source *source, bool with_clients, size_t bytes_max,
                         struct hm_buf *out)
{
    struct hm_reader in = hm_reader_of(hm_buf_view(&source->notices));
    struct hm_notice notice;
    while (out->size < bytes_max && hm_notice_read(&in, &notice)) {
        if (!with_clients) {
            notice.peer = (struct hm_addr){};
            notice.path[0] = '\0';
        }
        hm_notice_write(out, &notice);
    }
}

/* Each node with notices gets an equal share of the reply, so that no node can displace another. */
static void write_reports(const struct hm_notice_collector *collector, bool with_clients,
                          struct hm_buf *out)
{
    size_t count = collector->fanout.count;
    size_t share_count = HM_SUM(collector->sources, count, source, source->notices.size > 0);
    size_t share_bytes = NOTICES_BYTES_MAX / hm_max(share_count, (size_t)1);
    for (size_t i = 0; i < count; i++) {
        const struct hm_notice_source *source = &collector->sources[i];
        HM_LOCAL(hm_buf, notices);
        copy_notices(source, with_clients, share_bytes, &notices);
        if (notices.size || !source->has_responded) {
            hm_notice_report_write(out, &(struct hm_notice_report){
                                            .node = collector->fanout.targets[i].name,
                                            .has_responded = source->has_responded,
                                            .notices = hm_buf_view(&notices),
                                        });
        }
    }
}

hm_ms hm_notice_collector_tick(struct hm_notice_collector *collector, struct hm_module_ctx *ctx)
{
    hm_ms now = hm_module_now(ctx);
    if (collector->reader_count == 0) {
        return HM_NEVER;
    }
    if (now < collector->next_round_at) {
        return collector->next_round_at;
    }
    if (!collector->sources) {
        begin_round(collector, ctx);
    }
    if (now < collector->until && !hm_nginx_fanout_is_done(&collector->fanout)) {
        hm_ms send_at =
            hm_nginx_fanout_send(&collector->fanout, ctx, HM_NOTICES_REQUEST, (struct hm_bytes){},
                                 (uint32_t)(collector->until - now));
        return hm_min(send_at, collector->until);
    }
    HM_EACH(collector->readers, collector->reader_count, reader) {
        HM_LOCAL(hm_buf, body);
        write_reports(collector, reader->may_see_clients, &body);
        hm_module_reply(ctx, reader->token, &(struct hm_reply){.body = hm_buf_view(&body)});
    }
    hm_notice_collector_fini(collector);
    collector->next_round_at = now + PAUSE_MS;
    return HM_NEVER;
}

void hm_notice_collector_fini(struct hm_notice_collector *collector)
{
    end_round(collector);
    hm_free(collector->readers);
    *collector = (struct hm_notice_collector){};
}
