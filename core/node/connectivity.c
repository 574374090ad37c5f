/* Tests the connectivity to the control nodes. Each node is probed in three forms (small
 * datagram, full-size datagram, stream) until it has answered all of them or the test times out.
 * A node answers a probe in the same form and also over a stream. If a form is lost in one
 * direction, the response in another form shows which direction is affected. */
#include "core/node/connectivity.h"

#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"

#define NODES_MAX 16u /* maximum number of tested nodes */
#define ROUND_MS  1500u
#define RETRY_MS  300u

/* The results of the current test. A zeroed struct means that no test is running. */
struct hm_connectivity {
    uint64_t call;
    struct hm_peer peers[NODES_MAX];
    struct hm_path paths[NODES_MAX];
    uint32_t count;
};
/* If there are fewer control nodes than this, other members are tested as well. */
#define TESTED_NODES_MIN 3u
/* Padding that brings a probe, with its envelope and other fields, close to the maximum datagram
 * size. */
#define FILLER_BYTES (HM_WIRE_DATAGRAM_BYTES_MAX - 128u)

static uint64_t wall_ms(const struct hm_node *node)
{
    return node->now + node->wall_offset;
}

/* ---- sending ---- */

static void send_form(struct hm_node *node, const struct hm_peer *to, uint64_t call, unsigned form,
                      uint8_t received)
{
    static const uint8_t filler[FILLER_BYTES];
    struct hm_message message =
        HM_MSG(path_datagram, .call = call, .received = received, .wall_ms = wall_ms(node));
    if (form == HM_PATH_STREAM) {
        message = HM_MSG(path_stream, .call = call, .received = received, .wall_ms = wall_ms(node));
    } else if (form == HM_PATH_FULL) {
        message.path_datagram.filler = (struct hm_bytes){filler, sizeof filler};
    }
    hm_io_queue_send(node, to, &message);
}

/* ---- running a test ---- */

static void add_peer(const struct hm_node *node, struct hm_connectivity *round,
                     const struct hm_member *member)
{
    if (!hm_id_equal(&member->id, &node->id)) {
        round->peers[round->count] = (struct hm_peer){member->id, member->addr};
        round->paths[round->count++] =
            (struct hm_path){.name = member->name,
                             .control = hm_member_has_role(member, "control"),
                             .addr = member->addr};
    }
}

/* Chooses the control nodes and a few other members, so that a single control node can also test
 * its own firewall. */
static void choose_peers(const struct hm_node *node, struct hm_connectivity *round)
{
    const struct hm_members *members = &node->view->members;
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    while (round->count < NODES_MAX && (member = hm_members_next(members, "control", &walk))) {
        add_peer(node, round, member);
    }
    for (size_t i = 0; i < members->count && round->count < TESTED_NODES_MIN; i++) {
        if (!hm_member_has_role(members->items[i], "control")) {
            add_peer(node, round, members->items[i]);
        }
    }
}

static bool is_path_working(const struct hm_path *path)
{
    return path->outbound == HM_PATH_ALL && path->inbound == HM_PATH_ALL;
}

void hm_connectivity_try(struct hm_node *node, struct hm_call *call)
{
    const struct hm_connectivity *round = node->connectivity;
    for (uint32_t i = 0; i < round->count; i++) {
        for (unsigned form = HM_PATH_DATAGRAM; form <= HM_PATH_STREAM; form <<= 1) {
            if (!is_path_working(&round->paths[i])) {
                send_form(node, &round->peers[i], round->call, form, 0);
            }
        }
    }
    hm_calls_try_at(&node->calls, call, node->now + RETRY_MS);
}

void hm_connectivity_report(struct hm_node *node, const struct hm_call *call)
{
    struct hm_connectivity *round = node->connectivity;
    hm_incoming_answer(node, call->user,
                       &HM_MSG(paths, .paths = round->paths, .paths_count = round->count));
    *round = (struct hm_connectivity){0};
}

void hm_connectivity_on_paths(struct hm_node *node, const struct hm_request *request)
{
    struct hm_connectivity *round = node->connectivity;
    if (round->call) {
        hm_incoming_answer_status(node, request->token, HM_BUSY,
                                  "node %s is already running a connectivity test: try again",
                                  node->config.name.text);
        return;
    }
    if (node->phase == HM_PHASE_MEMBER) {
        choose_peers(node, round);
    }
    struct hm_call *call = hm_calls_add(&node->calls, HM_CALL_PATHS, request->token,
                                        node->now + (round->count ? ROUND_MS : 0));
    round->call = call->id;
    hm_connectivity_try(node, call);
}

static void note_answer(struct hm_node *node, const struct hm_peer *from, uint8_t form,
                        uint8_t received, uint64_t their_ms)
{
    struct hm_connectivity *round = node->connectivity;
    uint32_t working_count = 0;
    for (uint32_t i = 0; i < round->count; i++) {
        struct hm_path *path = &round->paths[i];
        if (hm_id_equal(&round->peers[i].id, &from->id)) {
            path->outbound |= received & HM_PATH_ALL;
            path->inbound |= form;
            path->wall_ms = their_ms;
            path->own_ms = wall_ms(node);
        }
        working_count += is_path_working(path);
    }
    struct hm_call *call = hm_calls_find(&node->calls, round->call);
    if (call && working_count == round->count) {
        hm_connectivity_report(node, call);
        hm_calls_remove(&node->calls, call->id);
    }
}

void hm_connectivity_on_path(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    bool stream = message->kind == HM_MSG_path_stream;
    const struct hm_path_datagram *datagram = &message->path_datagram;
    uint8_t form = HM_PATH_DATAGRAM;
    if (stream) {
        form = HM_PATH_STREAM;
    } else if (datagram->filler.size) {
        form = HM_PATH_FULL;
    }
    uint64_t call = stream ? message->path_stream.call : datagram->call;
    uint8_t received = stream ? message->path_stream.received : datagram->received;
    if (received) {
        if (call == node->connectivity->call && call) {
            note_answer(node, &sender->peer, form, received,
                        stream ? message->path_stream.wall_ms : datagram->wall_ms);
        }
        return;
    }
    send_form(node, &sender->peer, call, HM_PATH_STREAM, form);
    /* A datagram response tests the return path even if no datagram arrives here. */
    if (form != HM_PATH_FULL) {
        send_form(node, &sender->peer, call, HM_PATH_DATAGRAM, form);
    }
    if (form != HM_PATH_DATAGRAM) {
        send_form(node, &sender->peer, call, HM_PATH_FULL, form);
    }
}

const struct hm_subsystem hm_subsystem_connectivity = {.size = sizeof(struct hm_connectivity)};
