#include "core/wire/dc_state.h"

#include "core/base/memory.h"
#include "core/wire/message.h"

/* A more distant deadline comes from a wrong clock or a forged record. It is ignored, because it
 * would block commands indefinitely while no node with role dc runs. */
#define REMAINING_MS_MAX (2 * HM_DC_HOLD_MS)

const char *hm_dc_state_name(uint8_t state)
{
    static const char *const names[] = {[HM_DC_STANDALONE] = "standalone",
                                        [HM_DC_INVITED] = "invited",
                                        [HM_DC_MEMBER] = "member",
                                        [HM_DC_REVIEW] = "candidate-review",
                                        [HM_DC_LEAVING] = "leaving"};
    return state < HM_COUNT(names) ? names[state] : "unknown";
}

bool hm_dc_state_blocks(struct hm_bytes record, uint64_t wall_ms, enum hm_address_change change,
                        const char *subject, struct hm_buf *error)
{
    static const char *const verbs[] = {
        [HM_ADDRESS_ADD] = "add", [HM_ADDRESS_REMOVE] = "remove", [HM_ADDRESS_MOVE] = "move"};
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(record, HM_MSG_dc_record, &arena, &message) != HM_OK) {
        return false;
    }
    const struct hm_dc_record *own = &message.dc_record;
    uint64_t remaining_ms = own->deadline_ms > wall_ms ? own->deadline_ms - wall_ms : 0;
    bool is_in_force = remaining_ms > 0 && remaining_ms <= REMAINING_MS_MAX;
    bool covers_change =
        own->state == HM_DC_REVIEW || (own->state == HM_DC_INVITED && change == HM_ADDRESS_ADD);
    if (!is_in_force || !covers_change) {
        return false;
    }
    char deadline[HM_TIME_TEXT_BYTES];
    hm_buf_printf(error,
                  "cannot %s the %s: this data center is in state %s while the federation decides "
                  "on a membership change. Retry after the decision, or after the deadline %s "
                  "(in %u s)",
                  verbs[change], subject, hm_dc_state_name(own->state),
                  hm_time_format(own->deadline_ms, deadline),
                  (unsigned)((remaining_ms + 999) / 1000));
    return true;
}
