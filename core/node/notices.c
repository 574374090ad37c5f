#include "core/node/notices.h"

#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/private_api/notice_calls.h"
#include "core/sites/site_declaration.h"
#include "core/wire/role_request.h"

#include <string.h>

static constexpr hm_ms LOG_INTERVAL_MS = 3'600'000;
/* Further sites of a rule get no notice; an existing notice is never evicted. */
static constexpr size_t SITES_MAX = 256;

struct rule_notices {
    struct hm_notice *items; /* one for each site */
    size_t count;
    hm_ms log_at; /* the earliest time of the rule's next log line */
};

struct notice_source {
    struct hm_module_ctx *ctx; /* nullptr: unused */
    void (*flush)(struct hm_module_ctx *ctx);
};

struct hm_notices {
    struct rule_notices rules[HM_NOTICE_RULE_COUNT];
    struct notice_source sources[HM_NOTICE_RULE_COUNT]; /* each has at least one rule */
};

static void log_notice(struct hm_node *node, const struct hm_notice *notice)
{
    const struct hm_notice_rule_row *row = &hm_notice_rules[notice->rule];
    hm_io_queue_log(node, row->log_level, "notice",
                    "rule=%s site=%s unverified_peer=%s effect=\"%s\" remedy=\"%s\" "
                    "template=\"%s\" opens=\"%s\" unverified_path=%s",
                    row->code, notice->site,
                    hm_addr_is_none(&notice->peer) ? "" : HM_IP_TEXT(&notice->peer), row->effect,
                    row->remedy, row->template, row->opens, notice->path);
}

void hm_module_raise_notice(struct hm_module_ctx *ctx, const struct hm_notice *notice)
{
    struct hm_node *node = ctx->node;
    struct rule_notices *rule = &node->notices->rules[notice->rule];
    struct hm_notice *known =
        HM_FIND(rule->items, rule->count, one, strcmp(one->site, notice->site) == 0);
    if (known && notice->count == 0) {
        return; /* keeps the last request */
    }
    if (known) {
        uint64_t earlier_count = known->count;
        *known = *notice;
        known->count += earlier_count;
    } else if (rule->count < SITES_MAX) {
        HM_APPEND(rule->items, rule->count) = *notice;
    }
    if (node->now >= rule->log_at) {
        rule->log_at = node->now + LOG_INTERVAL_MS;
        log_notice(node, notice);
    }
}

void hm_module_set_notice_flush(struct hm_module_ctx *ctx, void (*flush)(struct hm_module_ctx *))
{
    struct notice_source *source = HM_FIND(ctx->node->notices->sources, HM_NOTICE_RULE_COUNT, one,
                                           one->ctx == ctx || !one->ctx);
    HM_ASSERT(source);
    *source = (struct notice_source){ctx, flush};
}

bool hm_notice_is_outdated_by(const struct hm_change_note *note)
{
    return note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_SCOPE_SITES);
}

void hm_notices_clear(struct hm_node *node)
{
    HM_EACH(node->notices->rules, HM_NOTICE_RULE_COUNT, rule) {
        hm_free(rule->items);
        *rule = (struct rule_notices){.log_at = rule->log_at};
    }
}

bool hm_notices_answer_request(struct hm_node *node, const struct hm_request *request,
                               const struct hm_role_call *role_call)
{
    const struct hm_name *role = &role_call->role;
    if (role_call->number != HM_NOTICES_REQUEST || role_call->source != HM_SOURCE_MODULE ||
        !HM_FIND(hm_notice_rules, HM_NOTICE_RULE_COUNT, row, hm_name_is(role, row->role))) {
        return false;
    }
    if (!hm_incoming_may_command(node, request->token, &request->from, nullptr)) {
        return true;
    }
    HM_EACH(node->notices->sources, HM_NOTICE_RULE_COUNT, source) {
        if (source->ctx) {
            source->flush(source->ctx);
        }
    }
    HM_LOCAL(hm_buf, body);
    HM_EACH(node->notices->rules, HM_NOTICE_RULE_COUNT, rule) {
        HM_EACH(rule->items, rule->count, notice) {
            if (hm_name_is(role, hm_notice_rules[notice->rule].role)) {
                hm_notice_write(&body, notice);
            }
        }
    }
    hm_incoming_answer(node, request->token, &HM_MSG(answer, .data = hm_buf_view(&body)));
    return true;
}

const struct hm_subsystem hm_subsystem_notices = {.size = sizeof(struct hm_notices),
                                                  .fini = hm_notices_clear};
