#include "core/role_support/clock_check.h"

#include "core/wire/message.h"

#include <hivemind/system.h>

/* Clocks that differ by more than this do not agree. Two clocks that both agree with most others
 * may differ by twice as much; the steps of a key rollover have an hour to spare
 * (modules/dns/dnssec/rollover_stages.h). */
#define CLOCK_OFF_MS    600000u
#define AGREED_FOR_MS   3600000u
#define DIFFERED_FOR_MS 5000u

static uint64_t time_difference(uint64_t one_ms, uint64_t other_ms)
{
    return hm_max(one_ms, other_ms) - hm_min(one_ms, other_ms);
}

enum hm_clock_state hm_clock_compare(struct hm_clock_check *clock, struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_buf, body);
    hm_ms passed = hm_module_now(ctx) - clock->at;
    if (clock->at &&
        passed < (clock->verdict == HM_CLOCK_AGREES ? AGREED_FOR_MS : DIFFERED_FOR_MS) &&
        time_difference(hm_wall_ms(), clock->own_ms + passed) <= CLOCK_OFF_MS) {
        return clock->verdict; /* the clock has not been stepped since the last check */
    }
    if (!clock->request_id) {
        hm_message_encode(&body, &HM_MSG(paths));
        struct hm_outgoing_request request = {.role = "", .body = hm_buf_view(&body)};
        if (hm_module_request(ctx, &request, &clock->request_id) != HM_OK) {
            clock->request_id = 0;
        }
    }
    return HM_CLOCK_UNKNOWN;
}

enum hm_clock_state hm_clock_evaluate(const struct hm_paths *paths, bool is_control,
                                      uint64_t *off_ms)
{
    size_t near = 1;
    size_t far = 0;
    *off_ms = 0;
    HM_EACH(paths->paths, paths->paths_count, path) {
        uint64_t off = time_difference(path->wall_ms, path->own_ms);
        is_control = is_control && !path->control;
        if (path->wall_ms && off > CLOCK_OFF_MS) {
            *off_ms = off;
            far++;
        } else if (path->wall_ms) {
            near++;
        }
    }
    if (near < far) {
        return HM_CLOCK_DIFFERS;
    }
    if (is_control || (near > far && near > 1)) {
        return HM_CLOCK_AGREES;
    }
    return far ? HM_CLOCK_UNDECIDED : HM_CLOCK_UNKNOWN;
}

bool hm_clock_answered(struct hm_clock_check *clock, struct hm_module_ctx *ctx, uint64_t request_id,
                       const struct hm_reply *reply)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (!clock->request_id || request_id != clock->request_id) {
        return false;
    }
    clock->request_id = 0;
    if (reply->status != HM_OK ||
        hm_message_decode_only(reply->body, HM_MSG_paths, &arena, &message) != HM_OK) {
        return true;
    }
    struct hm_id id = hm_module_node_id(ctx);
    const struct hm_module_member *self = hm_module_find_member(ctx, &id);
    bool was_reported = clock->verdict < HM_CLOCK_AGREES && clock->off_ms;
    clock->verdict = hm_clock_evaluate(
        &message.paths, self && hm_module_member_has_role(self, "control"), &clock->off_ms);
    clock->at = hm_module_now(ctx);
    clock->own_ms = hm_wall_ms();
    if (clock->verdict < HM_CLOCK_AGREES && clock->off_ms && !was_reported) {
        hm_module_log(ctx, HM_LOG_WARN, "clock skew detected",
                      "off_s=%llu next=\"scheduled tasks are left to other nodes\"",
                      (unsigned long long)clock->off_ms / 1000);
    }
    return true;
}

void hm_clock_status_field(const struct hm_clock_check *clock, struct hm_module_ctx *ctx,
                           const char *key, const char *left_out)
{
    if (clock->verdict < HM_CLOCK_AGREES && clock->off_ms) {
        hm_module_status_field(ctx, key, "differs by %llu s from the clocks of other nodes: %s",
                               (unsigned long long)clock->off_ms / 1000, left_out);
    }
}
