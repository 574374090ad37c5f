#include "core/node/log_management/log_clock.h"

#include "core/node/log_management/named_logs.h"

uint64_t hm_log_clock_now(const struct hm_node *node, const struct hm_named_log *named)
{
    uint64_t applied_ms = hm_participant_replica(named->participant)->time_ms;
    uint64_t now_ms = hm_participant_time(named->participant, node->now);
    return hm_max(now_ms, applied_ms);
}

void hm_log_clock_put(struct hm_buf *out, uint64_t time_ms)
{
    hm_message_encode(
        out, &HM_MSG(log_clock, .words = hm_bytes_of_text(HM_LOG_CLOCK_TEXT), .time_ms = time_ms));
}

bool hm_log_clock_get(struct hm_bytes data, uint64_t *time_ms)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool is_clock = hm_message_decode_only(data, HM_MSG_log_clock, &arena, &message) == HM_OK &&
                    hm_bytes_equal(message.log_clock.words, hm_bytes_of_text(HM_LOG_CLOCK_TEXT));
    if (is_clock) {
        *time_ms = message.log_clock.time_ms;
    }
    return is_clock;
}

bool hm_log_clock_is_query(struct hm_bytes data)
{
    uint64_t time_ms;
    return hm_log_clock_get(data, &time_ms);
}
