#include "core/node/control/upgrade_hold.h"

#include "core/node/log_management/log_records.h"
#include "core/state/membership/feature_hold.h"

static constexpr uint32_t KEEP_BYTES = 4096; /* the log stays empty */

/* Writes the records that `hivemind log create` would write for the event at `index`. */
static void put_log_record(struct hm_records *records, uint64_t index, struct hm_voter voter,
                           uint64_t generation)
{
    HM_LOCAL(hm_buf, log);
    HM_LOCAL(hm_buf, next_id);
    uint32_t id = hm_log_records_next_id(records);
    hm_put_u32(&next_id, id + 1);
    hm_message_encode(&log, &HM_MSG(log_record, .id = id, .keep_entries = HM_KEEP_ENTRIES,
                                    .keep_bytes = KEEP_BYTES, .generation = generation,
                                    .voters = &voter, .voters_count = 1));
    const struct hm_change changes[] = {
        {hm_name_of(HM_SCOPE_LOG_IDS), hm_bytes_of_text("next"), true, hm_buf_view(&next_id)},
        {hm_name_of(HM_SCOPE_LOGS), hm_bytes_of_text(HM_HOLD_LOG), true, hm_buf_view(&log)}};
    hm_records_change(records, changes, HM_COUNT(changes), index);
}

/* Appends the state_snapshot `verified` with the hold to `out`. */
static void write_held_state(struct hm_bytes verified, const struct hm_voter *voter,
                             uint64_t generation, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_view, view);
    struct hm_message message;
    struct hm_state_snapshot *snapshot = &message.state_snapshot;
    enum hm_status status =
        hm_message_decode_only(verified, HM_MSG_state_snapshot, &arena, &message);
    HM_ASSERT(status == HM_OK);
    hm_view_restore(&view, snapshot);
    put_log_record(&view.records, view.index, *voter, generation);

    struct hm_state_snapshot held;
    hm_view_describe(&view, &arena, &held);
    snapshot->records = held.records;
    snapshot->records_count = held.records_count;
    snapshot->scopes = held.scopes;
    snapshot->scopes_count = held.scopes_count;
    hm_message_encode(out, &message);
}

void hm_upgrade_hold_add_to_backup(struct hm_backup_check *check, const struct hm_member *self,
                                   uint64_t generation)
{
    if (hm_state_feature(check->state) >= self->feature || hm_feature_hold_is_set(check->state)) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, machine);
    HM_LOCAL(hm_buf, replica);
    struct hm_buf *event_log = &check->states[0];
    struct hm_message message;
    enum hm_status status =
        hm_message_decode_only(hm_buf_view(event_log), HM_MSG_log_state, &arena, &message);
    HM_ASSERT(status == HM_OK);
    const struct hm_voter voter = {.id = self->id, .addr = self->addr, .voting = true};
    write_held_state(message.log_state.machine, &voter, generation, &machine);
    message.log_state.machine = hm_buf_view(&machine);
    hm_message_encode(&replica, &message);
    hm_buf_set(event_log, hm_buf_view(&replica));
    status = hm_state_machine.install(check->state, hm_buf_view(&machine));
    HM_ASSERT(status == HM_OK);
}
