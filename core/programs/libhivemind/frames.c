/* Sends and receives frames between servers. A frame is a participant_frame message, which
 * identifies the sender, the recipient and the log, followed by one other message. Received frames
 * are untrusted until they are validated here. */
#include "core/programs/libhivemind/internal.h"

/* Maximum number of addresses tracked for a custom transport, because frames can contain any
 * address. */
#define DESTINATIONS_MAX 1024u

/* ---- sending ---- */

bool embed_find_peer(const struct hivemind_participant *participant, const struct hm_id *id,
                     struct hm_peer *out)
{
    const struct hm_voter *voter = hm_raft_voter(participant->raft, id);
    const struct hm_peer *peer =
        HM_FIND(participant->peers, participant->peer_count, each, hm_id_equal(&each->id, id));
    if (voter || peer) {
        *out = voter ? (struct hm_peer){voter->id, voter->addr} : *peer;
    }
    return voter || peer;
}

static struct embed_destination *line_to(struct hivemind_server *server, const struct hm_addr *addr)
{
    struct embed_destination *found = HM_FIND(server->destinations, server->destination_count, line,
                                              hm_addr_equal(&line->addr, addr));
    if (!found) {
        /* A full table is cleared; peers reconnect. */
        server->destination_count %= DESTINATIONS_MAX;
        found = &HM_APPEND(server->destinations, server->destination_count);
        *found = (struct embed_destination){.addr = *addr};
    }
    return found;
}

/* Sends a frame over the custom transport. A frame that the transport rejects is treated as
 * packet loss. */
static void hand_over(struct hivemind_server *server, const struct hm_addr *to,
                      struct hm_bytes frame)
{
    const struct hivemind_transport *transport = &server->transport;
    struct embed_destination *line = line_to(server, to);
    const char *text = HM_ADDR_TEXT(to);
    if (!line->connected) {
        line->connected = transport->connect(transport->context, text) == HM_OK;
    }
    if (line->connected) {
        enum hm_status status = transport->send(transport->context, text, frame.data, frame.size);
        line_to(server, to)->connected = status == HM_OK;
    }
}

void embed_send(struct hivemind_participant *participant, const struct hm_peer *to,
                struct hm_bytes message)
{
    struct hivemind_server *server = participant->server;
    struct hm_peer known = *to;
    if (hm_addr_is_none(&known.addr) && !embed_find_peer(participant, &to->id, &known)) {
        return;
    }
    hm_buf_clear(&server->frame);
    hm_message_encode(&server->frame,
                      &HM_MSG(participant_frame, .to = to->id, .from = server->self.id,
                              .addr = server->self.addr, .log = participant->name));
    hm_buf_append(&server->frame, message.data, message.size);
    if (server->own_transport) {
        hand_over(server, &known.addr, hm_buf_view(&server->frame));
    } else {
        const struct hm_receiver receiver = {.addr = known.addr, .id = to->id};
        hm_transport_send_to(server->tcp, &receiver, true, false, hm_buf_view(&server->frame));
    }
}

void embed_send_message(struct hivemind_participant *participant, const struct hm_peer *to,
                        const struct hm_message *message)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    embed_send(participant, to, hm_buf_view(&bytes));
}

/* ---- receiving ---- */

static struct hivemind_participant *participant_of(struct hivemind_server *server,
                                                   const struct hm_participant_frame *frame)
{
    struct hivemind_participant **found = HM_FIND(server->participants, server->participant_count,
                                                  each, hm_name_equal(&(*each)->name, &frame->log));
    return found ? *found : NULL;
}

/* Dispatches a message to its handler. Returns false if the message is unexpected or rejected. */
static bool dispatch_message(struct hivemind_participant *participant, const struct hm_peer *from,
                             const struct hm_message *message)
{
    struct hivemind_server *server = participant->server;
    switch ((int)message->kind) {
#define RAFT(name)                                      \
    case HM_MSG_##name:                                 \
        return message->name.log == participant->log && \
               hm_logs_input(server->logs, embed_now(server), from, message) == HM_OK;
        RAFT(vote_request)
        RAFT(vote_reply)
        RAFT(append)
        RAFT(append_reply)
        RAFT(snapshot_chunk)
        RAFT(snapshot_reply)
        RAFT(timeout_now)
        RAFT(forgotten)
#undef RAFT
    case HM_MSG_submit:
    case HM_MSG_participant_read:
    case HM_MSG_participant_change:
        embed_on_request(participant, from, message);
        return true;
    case HM_MSG_submitted:
    case HM_MSG_participant_refusal:
        embed_handle_reply(participant, from, message);
        return true;
    default:
        return false;
    }
}

static bool handle_message(struct hivemind_server *server, struct hm_arena *arena,
                           struct hm_bytes bytes)
{
    struct hm_message head;
    struct hm_message message;
    struct hm_reader in = hm_reader_of(bytes);
    if (hm_message_decode(&in, arena, &head) != HM_OK || head.kind != HM_MSG_participant_frame ||
        hm_message_decode(&in, arena, &message) != HM_OK || hm_reader_left(&in) != 0) {
        return false;
    }
    const struct hm_participant_frame *frame = &head.participant_frame;
    struct hm_peer from = {.id = frame->from, .addr = frame->addr};
    struct hivemind_participant *participant = participant_of(server, frame);
    if (!hm_id_equal(&frame->to, &server->self.id) || hm_id_is_none(&from.id) ||
        hm_id_equal(&from.id, &server->self.id) || hm_addr_is_none(&from.addr)) {
        return false;
    }
    if (!participant) { /* the log may have been closed without the peers knowing */
        return server->logs && hm_logs_is_idle(server->logs, embed_number_of(frame->log.text));
    }
    return participant->raft && dispatch_message(participant, &from, &message);
}

void embed_on_frame(struct hivemind_server *server, struct hm_bytes frame)
{
    HM_LOCAL(hm_arena, arena);
    if (!handle_message(server, &arena, frame)) {
        server->refused++;
    }
    (void)embed_pump(server);
}

bool embed_receive(struct hivemind_server *server)
{
    const struct hivemind_transport *transport = &server->transport;
    const void *frame;
    size_t size;
    bool any = false;
    while (server->own_transport && transport->receive(transport->context, &frame, &size)) {
        embed_on_frame(server, (struct hm_bytes){frame, size});
        any = true;
    }
    return any;
}

static void lost_in(struct hivemind_participant *participant, const struct hm_addr *addr)
{
    size_t count = 0;
    const struct hm_voter *voters =
        participant->raft ? hm_raft_voters(participant->raft, &count) : NULL;
    const struct hm_voter *lost = HM_FIND(voters, count, voter, hm_addr_equal(&voter->addr, addr));
    if (lost) {
        struct hm_id id = lost->id;
        embed_calls_resend(participant, &id);
        hm_raft_peer_reset(participant->raft, embed_now(participant->server), &id);
    }
}

void embed_on_lost(struct hivemind_server *server, const struct hm_addr *addr)
{
    for (size_t i = 0; i < server->destination_count; i++) {
        if (hm_addr_equal(&server->destinations[i].addr, addr)) {
            server->destinations[i].connected = false;
        }
    }
    for (size_t i = 0; i < server->participant_count; i++) {
        lost_in(server->participants[i], addr);
    }
}
