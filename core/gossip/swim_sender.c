/* Queues SWIM messages and notifications. */
#include "core/gossip/swim_internal.h"

static void send_message(struct hm_swim *swim, const struct hm_peer *to, bool full,
                         const struct hm_message *message)
{
    if (full) {
        hm_outbox_send(&swim->outbox, to, message);
    } else {
        hm_outbox_send_brief(&swim->outbox, to, message);
    }
}

void hm_swim_send_ping(struct hm_swim *swim, const struct hm_peer *to, uint32_t nonce,
                       unsigned wants)
{
    send_message(swim, to, wants & HM_SWIM_WANTS_FULL,
                 &HM_MSG(ping, .nonce = nonce, .wants = (uint8_t)wants,
                         .incarnation = swim->incarnation, .members = swim->members_feed_position,
                         .state = swim->state_feed_position));
}

void hm_swim_send_ack(struct hm_swim *swim, hm_ms now, const struct hm_peer *to,
                      const struct hm_ping *ping, hm_ms again_ms)
{
    send_message(swim, to, ping->wants & HM_SWIM_WANTS_FULL,
                 &HM_MSG(ack, .nonce = ping->nonce, .again_ms = (uint32_t)again_ms,
                         .stalled = now < swim->stalled_until, .incarnation = swim->incarnation,
                         .members = swim->members_feed_position,
                         .state = swim->state_feed_position));
}

void hm_swim_send_suspect(struct hm_swim *swim, const struct hm_swim_member *member)
{
    hm_outbox_send(&swim->outbox, &member->peer,
                   &HM_MSG(suspect, .target = member->peer.id, .target_addr = member->peer.addr,
                           .incarnation = member->incarnation, .suspected = true,
                           .by = swim->config.self.id));
}

void hm_swim_send_alive(struct hm_swim *swim, hm_ms now, const struct hm_peer *to)
{
    hm_outbox_send(&swim->outbox, to,
                   &HM_MSG(alive, .target = swim->config.self.id, .incarnation = swim->incarnation,
                           .stalled = now < swim->stalled_until));
}

void hm_swim_send_result(struct hm_swim *swim, const struct hm_peer *to, uint32_t nonce,
                         const struct hm_id *target, bool responded, uint64_t incarnation)
{
    hm_outbox_send(&swim->outbox, to,
                   &HM_MSG(probe_result, .nonce = nonce, .target = *target, .responded = responded,
                           .incarnation = incarnation));
}

void hm_swim_notify(struct hm_swim *swim, enum hm_swim_notice notice,
                    const struct hm_swim_member *member)
{
    hm_outbox_notify(&swim->outbox, (int)notice, &member->peer, member->incarnation);
}
