#include "tests/sim/crowd_net.h"

#include "core/base/assert.h"
#include "core/base/memory.h"

#include <string.h>

/* The defaults of struct hm_transport_limits. */
#define ACCEPTED_MAX 16384u
/* Also the timeout for unacknowledged data. */
#define HANDSHAKE_US   (CROWD_HANDSHAKE_MS * CROWD_MS)
#define IDLE_US        (60000 * CROWD_MS)
#define HOLD_AFTER_US  (1000 * CROWD_MS)
#define BACKOFF_MIN_US (50 * CROWD_MS)
#define BACKOFF_MAX_US (1000 * CROWD_MS)

#define SYN_AGAIN_US (1000 * CROWD_MS)
#define RTO_MIN_US   (200 * CROWD_MS) /* the first retransmission timeout of Linux */
#define BYTES_PER_US 1250u            /* 10 Gbit/s */

enum link_state {
    CLOSED,
    CONNECTING,
    OPEN,
    BROKEN, /* the receiver is gone, and the sender has not noticed that yet */
};

/* The stream and the datagram session from one node to another. */
struct crowd_link {
    struct crowd_node *from;
    struct crowd_node *to;
    uint64_t from_starts; /* the process of `from` to which all other fields belong */
    uint64_t to_starts;   /* the process of `to` that has accepted the stream; 0: none */
    uint64_t generation;  /* increases with each change of state, which cancels the timers */
    enum link_state state;
    bool is_held;
    bool is_accepted; /* the link is in the list of `to` */
    uint32_t backoff_us;
    uint64_t retry_at;
    uint64_t used_at;
    struct crowd_queue waiting; /* messages that wait for the connection */
    struct crowd_link *idler;
    struct crowd_link *busier;
    uint64_t session_starts; /* the process of `to` that shares a datagram key with `from` */
    uint64_t full_starts;    /* the process of `to` that has received a full datagram */
    uint64_t full_mark;      /* the cluster in the header of that datagram */
};

/* ---- inputs ---- */

struct crowd_input *crowd_input_new(enum crowd_input_kind kind, struct crowd_node *peer,
                                    struct hm_bytes bytes)
{
    struct crowd_input *input = hm_resize(NULL, 1, sizeof *input + bytes.size);
    *input = (struct crowd_input){.kind = kind, .peer = peer, .size = bytes.size};
    if (bytes.size) {
        memcpy(input->bytes, bytes.data, bytes.size);
    }
    return input;
}

void crowd_queue_add(struct crowd_queue *queue, struct crowd_input *input)
{
    input->next = NULL;
    *(queue->count++ ? &queue->last->next : &queue->first) = input;
    queue->last = input;
}

struct crowd_input *crowd_queue_take(struct crowd_queue *queue)
{
    struct crowd_input *input = queue->first;
    if (input) {
        queue->first = input->next;
        queue->count--;
    }
    return input;
}

void crowd_queue_clear(struct crowd_queue *queue)
{
    while (queue->count) {
        hm_free(crowd_queue_take(queue));
    }
}

/* ---- links ---- */

static void remove_accepted(struct crowd_link *link)
{
    if (link->is_accepted) {
        *(link->idler ? &link->idler->busier : &link->to->idlest) = link->busier;
        *(link->busier ? &link->busier->idler : &link->to->busiest) = link->idler;
        link->to->accepted_count--;
        link->is_accepted = false;
    }
}

static void append_accepted(struct crowd_link *link)
{
    link->idler = link->to->busiest;
    link->busier = NULL;
    *(link->idler ? &link->idler->busier : &link->to->idlest) = link;
    link->to->busiest = link;
    link->to->accepted_count++;
    link->is_accepted = true;
}

static void set_state(struct crowd_link *link, enum link_state state)
{
    link->state = state;
    link->generation++;
}

/* Resets a link whose sender has ended or restarted since the link was last used. */
static void refresh_link(struct crowd_link *link)
{
    if (link->from_starts != link->from->starts) {
        remove_accepted(link);
        crowd_queue_clear(&link->waiting);
        *link = (struct crowd_link){link->from, link->to, link->from->starts,
                                    .generation = link->generation + 1};
    }
}

static struct crowd_link *find_link(struct crowd_node *from, struct crowd_node *to)
{
    struct crowd *crowd = from->crowd;
    uint64_t hash = ((uint64_t)from->slot << 32 | to->slot) * UINT64_C(0x9e3779b97f4a7c15);
    hash ^= hash >> 32;
    uint32_t at = HM_INDEX_FIND(&crowd->links_by_ends, hash, slot,
                                crowd->links[slot]->from == from && crowd->links[slot]->to == to);
    if (at == HM_INDEX_END) {
        at = (uint32_t)crowd->link_count;
        hm_index_add(&crowd->links_by_ends, hash, at);
        HM_APPEND(crowd->links, crowd->link_count) = hm_alloc(1, sizeof(struct crowd_link));
        *crowd->links[at] = (struct crowd_link){from, to};
    }
    refresh_link(crowd->links[at]);
    return crowd->links[at];
}

static struct sim_world *world_of(const struct crowd_link *link)
{
    return &link->from->crowd->world;
}

static uint64_t latency_of(const struct crowd_link *link)
{
    return link->from->crowd->latency_us;
}

static uint32_t loss_of(const struct crowd_link *link, bool is_stream)
{
    const struct crowd *crowd = link->from->crowd;
    return crowd->link_loss ? crowd->link_loss(link->from, link->to, is_stream) : 0;
}

static bool is_cut(const struct crowd_link *link)
{
    return loss_of(link, true) == 1000;
}

static void set_timer(struct crowd_link *link, uint64_t delay_us, sim_fire *fire)
{
    sim_after(world_of(link), delay_us, fire, link, link->generation);
}

/* Returns true if a timer or an input with this generation still concerns the link. */
static bool is_current(struct crowd_link *link, uint64_t generation)
{
    refresh_link(link);
    return link->generation == generation;
}

/* Returns the time from now until a frame that `node` sends in this turn has left its machine. */
static uint64_t departure_us(struct crowd_node *node, size_t size)
{
    uint64_t now = node->crowd->world.now;
    uint64_t sent_at = now + node->turn_ns / 1000;
    node->wire_free_at = hm_max(node->wire_free_at, sent_at) + size / BYTES_PER_US;
    return node->wire_free_at - now;
}

/* ---- closing streams ---- */

static void connect_link(struct crowd_link *link, uint64_t delay_us);

static void connect_held(void *context, uint64_t generation, struct hm_bytes)
{
    struct crowd_link *link = context;
    if (is_current(link, generation) && link->is_held && link->state == CLOSED) {
        connect_link(link, 0);
    }
}

static void close_link(struct crowd_link *link, enum hm_status why)
{
    bool has_failed = link->state == CONNECTING;
    uint64_t backoff_us = hm_min(hm_max(2 * link->backoff_us, BACKOFF_MIN_US), BACKOFF_MAX_US);
    link->backoff_us = has_failed ? (uint32_t)backoff_us : 0;
    link->retry_at = world_of(link)->now + link->backoff_us;
    set_state(link, CLOSED);
    remove_accepted(link);
    crowd_queue_clear(&link->waiting);
    if (link->is_held) {
        set_timer(link, link->backoff_us, connect_held);
    }
    struct crowd_input *down = crowd_input_new(CROWD_STREAM_DOWN, link->to, (struct hm_bytes){0});
    down->status = why;
    down->starts = link->from_starts;
    crowd_deliver(link->from, down, 0);
}

static void close_unreachable(void *context, uint64_t generation, struct hm_bytes)
{
    if (is_current(context, generation)) {
        close_link(context, HM_UNREACHABLE);
    }
}

static void close_reset(void *context, uint64_t generation, struct hm_bytes)
{
    if (is_current(context, generation)) {
        close_link(context, HM_IO);
    }
}

static void close_idle(void *context, uint64_t generation, struct hm_bytes)
{
    struct crowd_link *link = context;
    if (!is_current(link, generation)) {
        return;
    }
    uint64_t idle_us = link->is_held ? 0 : world_of(link)->now - link->used_at;
    if (idle_us < IDLE_US) {
        set_timer(link, IDLE_US - idle_us, close_idle);
    } else {
        close_link(link, HM_OK);
    }
}

/* Closes the receiver's end of a stream. The sender notices that after one latency. */
static void reset_link(struct crowd_link *link)
{
    remove_accepted(link);
    set_state(link, BROKEN);
    set_timer(link, latency_of(link), close_reset);
}

void crowd_net_kill(struct crowd_node *node)
{
    while (node->idlest) {
        if (node->silent) {
            remove_accepted(node->idlest);
        } else {
            reset_link(node->idlest);
        }
    }
}

/* ---- opening streams ---- */

/* The SYN segment has reached the receiver's machine. */
static void receive_syn(void *context, uint64_t generation, struct hm_bytes)
{
    struct crowd_link *link = context;
    if (!is_current(link, generation)) {
        return;
    }
    if (link->to->has_firewall || is_cut(link) || (!link->to->runs && link->to->silent)) {
        set_timer(link, SYN_AGAIN_US, receive_syn);
    } else if (link->to->runs) { /* the receiver has work to do when the preamble arrives */
        struct crowd_input *input = crowd_input_new(CROWD_ACCEPT, link->from, (struct hm_bytes){0});
        input->link = link;
        input->number = generation;
        crowd_deliver(link->to, input, 2 * latency_of(link));
    } else {
        set_timer(link, latency_of(link), close_unreachable);
    }
}

static void connect_link(struct crowd_link *link, uint64_t delay_us)
{
    uint64_t now = world_of(link)->now;
    delay_us = hm_max(now + delay_us, link->retry_at) - now;
    set_state(link, CONNECTING);
    set_timer(link, delay_us + latency_of(link), receive_syn);
    set_timer(link, delay_us + HANDSHAKE_US, close_unreachable);
}

void crowd_net_accept(struct crowd_node *node, const struct crowd_input *input)
{
    struct crowd *crowd = node->crowd;
    struct crowd_link *link = input->link;
    if (!is_current(link, input->number)) {
        return;
    }
    crowd->counters.handshakes++;
    link->to_starts = node->starts;
    append_accepted(link);
    if (node->accepted_count > ACCEPTED_MAX) {
        crowd->counters.evictions++;
        reset_link(node->idlest);
    }
    struct crowd_input *reply = crowd_input_new(CROWD_GREETING, link->from, (struct hm_bytes){0});
    reply->link = link;
    reply->number = link->generation;
    crowd_queue_add(&crowd->outgoing, reply);
}

void crowd_net_reject(const struct crowd_input *input)
{
    struct crowd_link *link = input->link;
    if (is_current(link, input->number)) {
        link->to->crowd->counters.evictions++;
        set_timer(link, latency_of(link), close_reset);
    }
}

bool crowd_net_open(struct crowd_node *node, const struct crowd_input *input)
{
    struct crowd_link *link = input->link;
    if (!is_current(link, input->number)) {
        return false;
    }
    set_state(link, OPEN);
    link->used_at = world_of(link)->now;
    set_timer(link, IDLE_US, close_idle);
    /* The waiting messages precede those that this turn has queued. */
    struct crowd_queue *outgoing = &node->crowd->outgoing;
    while (link->waiting.count && outgoing->count) {
        crowd_queue_add(&link->waiting, crowd_queue_take(outgoing));
    }
    if (link->waiting.count) {
        *outgoing = link->waiting;
        link->waiting = (struct crowd_queue){0};
    }
    return true;
}

void crowd_net_hold(struct crowd_node *node, const struct hm_addr *to, bool hold)
{
    struct crowd_link *link = find_link(node, &node->crowd->nodes[crowd_slot(to)]);
    if (hold && !link->is_held) {
        set_timer(link, HOLD_AFTER_US, connect_held);
    }
    link->is_held = hold;
}

/* ---- sending ---- */

static void transmit(struct crowd_link *link, struct crowd_input *input, uint64_t extra_us)
{
    uint64_t delay_us = departure_us(link->from, input->size) + latency_of(link) + extra_us;
    input->peer = link->from;
    crowd_deliver(link->to, input, delay_us);
}

static bool may_receive(const struct crowd_link *link, const struct crowd_input *input)
{
    struct hm_id key = hm_key_id_in(&link->to->id);
    return hm_node_authorize_receiver(link->from->node, &link->to->id, &key,
                                      (struct hm_bytes){input->bytes, input->size}) == HM_OK;
}

/* A segment of a broken stream has reached the receiver's machine, which resets the stream if the
 * machine has power. */
static void receive_stale_segment(void *context, uint64_t generation, struct hm_bytes)
{
    struct crowd_link *link = context;
    if (is_current(link, generation) && !is_cut(link) && (link->to->runs || !link->to->silent)) {
        set_timer(link, latency_of(link), close_reset);
    }
}

/* Sends to a process that has ended. TCP retransmits with exponential backoff until the timeout. */
static void break_link(struct crowd_link *link)
{
    set_state(link, BROKEN);
    for (uint64_t at_us = 0; at_us < HANDSHAKE_US; at_us = 2 * at_us + RTO_MIN_US) {
        set_timer(link, at_us + latency_of(link), receive_stale_segment);
    }
    set_timer(link, HANDSHAKE_US, close_unreachable);
}

static void send_message(struct crowd_link *link, struct crowd_input *input)
{
    struct crowd_node *node = link->from;
    const struct crowd_costs *costs = &node->crowd->costs;
    link->used_at = world_of(link)->now;
    if (link->state == OPEN && (link->to_starts != link->to->starts || is_cut(link))) {
        break_link(link);
    } else if (link->state == CLOSED) {
        connect_link(link, departure_us(node, 0));
    }
    if (link->state == CONNECTING) {
        crowd_queue_add(&link->waiting, input);
    } else if (link->state == OPEN && may_receive(link, input)) {
        crowd_charge(node, costs->message_ns + costs->kib_ns * input->size / 1024);
        remove_accepted(link);
        append_accepted(link);
        input->starts = link->to_starts;
        transmit(link, input, 0);
    } else {
        hm_free(input);
    }
}

static void send_datagram(struct crowd_link *link, struct crowd_input *input)
{
    struct crowd_node *node = link->from;
    struct crowd *crowd = node->crowd;
    uint64_t starts = link->to->starts;
    uint64_t extra_us = sim_between(&crowd->world, 0, crowd->jitter_us);
    crowd_charge(node, crowd->costs.datagram_ns);
    bool can_open = !input->is_brief || !link->to->runs ||
                    (link->full_starts == starts && link->full_mark == input->number);
    uint32_t loss_permille = hm_max(crowd->loss_permille, loss_of(link, false));
    if (sim_chance(&crowd->world, loss_permille) || link->to->has_firewall || !can_open) {
        hm_free(input);
        return;
    }
    /* A new session begins with a hello and its answer. Each end is charged for the key agreement
     * when it receives its first datagram. */
    if (link->to->runs && link->session_starts != starts) {
        bool is_answer = find_link(link->to, node)->session_starts == node->starts;
        extra_us += is_answer ? 0 : 2 * crowd->latency_us;
        input->is_first = true;
        link->session_starts = starts;
    }
    if (!input->is_brief) {
        link->full_starts = starts;
        link->full_mark = input->number;
    }
    transmit(link, input, extra_us);
}

void crowd_net_send(struct crowd_node *node, struct crowd_input *input)
{
    if (input->kind == CROWD_GREETING) {
        struct crowd_node *connector = input->peer;
        input->peer = node;
        crowd_deliver(connector, input, departure_us(node, 0) + node->crowd->latency_us);
    } else if (input->kind == CROWD_MESSAGE) {
        send_message(find_link(node, input->peer), input);
    } else {
        HM_ASSERT(input->kind == CROWD_DATAGRAM);
        send_datagram(find_link(node, input->peer), input);
    }
}

void crowd_net_fini(struct crowd *crowd)
{
    HM_FREE_ALL(crowd->links, crowd->link_count, link,
                (crowd_queue_clear(&(*link)->waiting), hm_free(*link)));
    hm_index_fini(&crowd->links_by_ends);
}
