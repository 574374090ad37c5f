#include "modules/commands/events/recovery_watch.h"

#include "core/state/view/view.h"
#include "core/wire/recovery_requests.h"

#include <hivemind/system.h>

#define REJOIN_MS       30000u
#define ROLE_TIMEOUT_MS 2000u

void hm_recovery_watch_note_epoch(struct hm_recovery_watch *watch, uint64_t epoch)
{
    /* A backup can lack some of the small increments of the epoch. */
    if (epoch >= watch->epoch + HM_EPOCH_RECOVERY / 2) {
        watch->is_unverified = true;
        if (watch->epoch != 0) {
            watch->uncertain_until = hm_now_ms() + REJOIN_MS;
        }
    }
    watch->epoch = hm_max(watch->epoch, epoch);
}

static bool has_verified_members(struct hm_client *client, const struct hm_members_reply *controls,
                                 struct hm_arena *arena)
{
    struct hm_message reply;
    if (hm_control_request(&client->control, &HM_MSG(control_query), client->timeout_ms,
                           HM_MSG_control_reply, arena, &reply) != HM_OK) {
        return false;
    }
    const struct hm_member_view *leader =
        HM_FIND(controls->members, controls->members_count, view,
                hm_name_equal(&view->member.name, &reply.control_reply.reporter));
    if (!leader) {
        return false;
    }
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .node = leader->member.id,
               .number = HM_VERIFIED_MEMBERS_REQUEST, .timeout_ms = ROLE_TIMEOUT_MS);
    if (hm_control_request(&client->control, &query, client->timeout_ms, HM_MSG_answer, arena,
                           &reply) != HM_OK) {
        return false;
    }
    return reply.answer.status == HM_OK;
}

bool hm_recovery_watch_poll(struct hm_recovery_watch *watch, struct hm_client *client)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    /* The node can load the restored catalog before the event log is readable again. */
    const struct hm_message query = HM_MSG(members_query, .role = hm_name_of("control"));
    if (hm_control_request(&client->control, &query, client->timeout_ms, HM_MSG_members_reply,
                           &arena, &reply) != HM_OK ||
        reply.members_reply.status != HM_OK) {
        return false;
    }
    hm_recovery_watch_note_epoch(watch, reply.members_reply.epoch);
    if (hm_now_ms() < watch->uncertain_until) {
        return false;
    }
    if (watch->is_unverified && has_verified_members(client, &reply.members_reply, &arena)) {
        watch->is_unverified = false;
    }
    return !watch->is_unverified;
}
