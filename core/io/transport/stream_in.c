/* Incoming streams of the transport. Both ends send a preamble. The peer then authenticates with
 * a frame that is empty or contains its signature, and all later frames carry payloads. Until
 * then, a connection costs only one small struct, for a few seconds. */
#include "core/io/transport/transport_internal.h"

#include <hivemind/base.h>

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#define PROOF_BYTES (HM_STREAM_CLUSTER_BYTES + HM_HELLO_BYTES + HM_STREAM_FRAME_EXTRA)
#define READ_BYTES  (64u << 10)
/* Size of the first read in a loop iteration; each further read doubles it. */
#define FIRST_BYTES (8u << 10)
#define TURN_US     5000u /* time budget per sender and loop iteration */
/* When the known nodes other than control nodes have used SHARED_BUDGET_US together, their budgets
 * shrink. Thousands of hosts would otherwise prolong an iteration until an election begins. */
#define SHARED_BUDGET_US 10000u
#define REDUCED_TURN_US  250u
/* A follower forwards the requests of a third of the hosts, on the stream that carries Raft. */
#define CONTROL_TURN_US  25000u
#define ACCEPTS_PER_TURN 64u
#define KEEP_BYTES       (256u << 10)
#define ACCEPT_PAUSE_MS  100
#define UNPROVED_BYTES   PROOF_BYTES
/* TCP keepalive idle time. Longer than at the sending end, which has more to lose. */
#define IDLE_S 120

enum in_stage {
    IN_PREAMBLE, /* waits for the peer's preamble */
    IN_PROOF,    /* our preamble was sent; waits for the proof frame */
    IN_PROVED,
};

struct hm_in_link {
    struct hm_transport *transport;
    enum hm_in_group group;
    TAILQ_ENTRY(hm_in_link) in_group;
    struct hm_addr from;
    bool has_priority;
    enum in_stage stage;
    uint64_t number;
    bool federated;                   /* the peer is in another cluster */
    struct hm_stream_seal reply_seal; /* seals responses to another cluster */
    int fd;
    struct hm_watch *watch;
    struct hm_stream_seal seal;
    struct hm_handshake
        *handshake;        /* handshake of a signed stream, until its first frame; else NULL */
    struct hm_id peer;     /* the node that signed the first frame */
    struct hm_id peer_key; /* the ID of that node's key; zero: unsigned */
    /* Received bytes not yet processed; at most UNPROVED_BYTES before the proof frame. */
    struct hm_buf input;
    size_t counted_bytes; /* this link's share of hm_transport.in_bytes */
    hm_ms began;
    hm_ms used;             /* when bytes last arrived */
    hm_ms frame_began;      /* when the unfinished frame began; 0: there is none */
    uint64_t deferred_turn; /* the last loop iteration in which its time budget ran out */
};

static void end_handshake(struct hm_in_link *link)
{
    if (link->handshake) {
        hm_wipe(link->handshake, sizeof *link->handshake);
        hm_free(link->handshake);
        link->handshake = NULL;
    }
}

static struct hm_in_link *first_of_group(const struct hm_transport *transport,
                                         enum hm_in_group group)
{
    return TAILQ_FIRST(&transport->in[group].queue);
}

/* Appends a link that is in no group to a group. */
static void enter_group(struct hm_in_link *link, enum hm_in_group group)
{
    struct hm_transport *transport = link->transport;
    link->group = group;
    TAILQ_INSERT_TAIL(&transport->in[group].queue, link, in_group);
    transport->in[group].count++;
    if (group != HM_IN_UNPROVED) {
        transport->counters.streams_in++;
    }
}

static void leave_group(struct hm_in_link *link)
{
    struct hm_transport *transport = link->transport;
    HM_ASSERT(transport->in[link->group].count > 0);
    TAILQ_REMOVE(&transport->in[link->group].queue, link, in_group);
    transport->in[link->group].count--;
    if (link->group != HM_IN_UNPROVED) {
        transport->counters.streams_in--;
    }
}

/* Makes the link the last link of a group, which may be the link's current group. */
static void move_to_group(struct hm_in_link *link, enum hm_in_group group)
{
    leave_group(link);
    enter_group(link, group);
}

static void close_link(struct hm_in_link *link)
{
    leave_group(link);
    link->transport->in_bytes -= link->counted_bytes;
    hm_watch_close(link->watch);
    close(link->fd);
    hm_buf_fini(&link->input);
    end_handshake(link);
    hm_stream_seal_fini(&link->seal);
    hm_stream_seal_fini(&link->reply_seal);
    hm_free(link);
}

/* Answers a preamble that was made with `key`, and closes on any other without an answer. False:
 * close the link. */
static bool answer_preamble(struct hm_in_link *link, const struct hm_key *key)
{
    struct hm_transport *transport = link->transport;
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES];
    uint8_t ours[HM_SIGNED_GREETING_BYTES];
    size_t size = HM_PREAMBLE_BYTES;
    uint64_t cluster;
    enum hm_status status = hm_preamble_read(key, link->input.data, &cluster);
    if (status != HM_OK) {
        if (status == HM_UNSEALED) {
            transport->counters.unsealed++;
        } else if (status == HM_BAD_BYTES) {
            transport->counters.malformed++;
        }
        return false;
    }
    randombytes_buf(random, sizeof random);
    if (!link->federated) {
        size = HM_GREETING_BYTES;
        hm_greeting_make(key, transport->cluster, random, &transport->self, link->input.data, ours,
                         &link->seal);
        if (transport->own && hm_preamble_is_marked(key, link->input.data)) {
            size = HM_SIGNED_GREETING_BYTES;
            link->handshake = hm_alloc(1, sizeof *link->handshake);
            randombytes_buf(link->handshake->secret, sizeof link->handshake->secret);
            hm_greeting_sign(link->handshake, transport->own, link->input.data, ours);
        }
    } else {
        hm_preamble_make(key, transport->cluster, random, ours);
        hm_stream_seal_init(&link->seal, key, link->input.data, ours, HM_STREAM_FROM_CONNECTOR);
        hm_stream_seal_init(&link->reply_seal, key, link->input.data, ours,
                            HM_STREAM_FROM_ACCEPTOR);
    }
    HM_REMOVE(link->input.data, link->input.size, 0, HM_PREAMBLE_BYTES);
    link->stage = IN_PROOF;
    return send(link->fd, ours, size, MSG_NOSIGNAL) == (ssize_t)size;
}

/* Responds to a preamble with the key that the preamble identifies: the cluster key, the
 * federation key or, during a key rotation, the second key of either kind. Returns false if the
 * link must be closed. */
static bool handle_preamble(struct hm_in_link *link)
{
    struct hm_key keys[4] = {[0] = link->transport->key, [2] = link->transport->federation};
    uint64_t cluster;
    size_t i = 4;
    (void)hm_key_second(&keys[0], &keys[1]);
    (void)hm_key_second(&keys[2], &keys[3]);
    while (--i > 0 && (sodium_is_zero(keys[i].bytes, HM_KEY_BYTES) ||
                       hm_preamble_read(&keys[i], link->input.data, &cluster) != HM_OK)) {
    }
    link->federated = i >= 2;
    bool ok = answer_preamble(link, &keys[i]);
    hm_wipe(keys, sizeof keys);
    if (link->federated) {
        hm_cluster_grow_send_buffer(link->fd);
    }
    return ok;
}

/* Returns the authenticated link that is evicted first, or NULL if there is none: the longest-idle
 * link of an unknown node, and otherwise the longest-idle link. */
static struct hm_in_link *find_idlest(const struct hm_transport *transport)
{
    struct hm_in_link *unknown = first_of_group(transport, HM_IN_UNKNOWN);
    struct hm_in_link *known = first_of_group(transport, HM_IN_KNOWN);
    struct hm_in_link *federated = first_of_group(transport, HM_IN_FEDERATED);
    if (unknown) {
        return unknown;
    }
    return !known || (federated && federated->used < known->used) ? federated : known;
}

/* Closes a stream if one more authenticated stream in `group` would exceed a limit. Rejecting the
 * newest stream instead would lock that node out. The evicted peer reconnects when it has
 * something to send. */
static void make_room(struct hm_transport *transport, enum hm_in_group group)
{
    struct hm_in_link *victim = NULL;
    if (group == HM_IN_FEDERATED && transport->in[group].count >= HM_CLUSTER_STREAMS_MAX) {
        victim = first_of_group(transport, group);
    } else if (transport->counters.streams_in >= transport->limits.accepted_max) {
        victim = find_idlest(transport);
    }
    if (victim) {
        transport->counters.turned_away++;
        close_link(victim);
    }
}

/* Returns true if the incomplete frame of `link` is dropped before the frame of `other`. */
static bool is_slower(const struct hm_in_link *link, const struct hm_in_link *other)
{
    bool is_unknown = link->group == HM_IN_UNKNOWN;
    return is_unknown == (other->group == HM_IN_UNKNOWN) ? link->frame_began < other->frame_began
                                                         : is_unknown;
}

/* Closes the streams with the oldest incomplete frames until those frames fit the memory limit.
 * Streams of unknown nodes are closed first. Returns false if `link` itself must be closed. */
static bool make_room_for_frame(struct hm_in_link *link)
{
    struct hm_transport *transport = link->transport;
    transport->in_bytes += link->input.size - link->counted_bytes;
    link->counted_bytes = link->input.size;
    while (transport->in_bytes > transport->limits.in_bytes_max) {
        struct hm_in_link *slowest = link;
        HM_EACH(transport->in, HM_IN_GROUPS, links) {
            for (struct hm_in_link *other = TAILQ_FIRST(&links->queue); other;
                 other = TAILQ_NEXT(other, in_group)) {
                if (other->counted_bytes && is_slower(other, slowest)) {
                    slowest = other;
                }
            }
        }
        transport->counters.turned_away++;
        if (slowest == link) {
            return false;
        }
        close_link(slowest);
    }
    return true;
}

/* Returns true if the payload is from the node that signed the stream. The first payload is that
 * node's signature, and every later payload must begin with its ID. */
static bool is_from_signer(struct hm_in_link *link, struct hm_bytes payload)
{
    if (link->handshake == NULL) {
        return hm_id_is_none(&link->peer_key) ||
               hm_bytes_has_prefix(payload, (struct hm_bytes){link->peer.bytes, sizeof link->peer});
    }
    bool is_valid = hm_hello_read(link->handshake, payload, &link->seal, &link->peer_key) &&
                    !hm_transport_is_impostor(link->transport, link->handshake);
    if (is_valid) {
        memcpy(link->peer.bytes, payload.data, sizeof link->peer);
        is_valid = hm_id_matches_key(&link->peer, &link->peer_key);
    }
    end_handshake(link);
    return is_valid;
}

/* Decrypts one frame and delivers its payload. Returns false if the link must be closed. */
static bool handle_frame(struct hm_in_link *link, struct hm_bytes frame)
{
    struct hm_transport *transport = link->transport;
    hm_buf_clear(&transport->plain);
    if (hm_stream_open(&link->seal, frame, &transport->plain) != HM_OK) {
        transport->counters.unsealed++;
        return false;
    }
    struct hm_reader in = hm_reader_of(hm_buf_view(&transport->plain));
    uint64_t cluster = hm_get_u64(&in);
    if (in.bad) {
        transport->counters.malformed++;
        return false;
    }
    struct hm_bytes payload = hm_get_bytes(&in, hm_reader_left(&in));
    if (!is_from_signer(link, payload)) {
        transport->counters.forged++;
        return false;
    }
    transport->counters.frames_in++;
    if (link->stage == IN_PROOF) {
        enum hm_in_group group = link->federated ? HM_IN_FEDERATED : HM_IN_KNOWN;
        make_room(transport, group);
        move_to_group(link, group);
        link->stage = IN_PROVED;
        transport->timing_changed = true;
        hm_out_received_host(transport, &link->from);
    } else if (link->federated) {
        transport->events.cluster_request(transport->events.context, link->number, payload);
    } else if (transport->own && hm_id_is_none(&link->peer_key)) {
        /* Anyone with the cluster key can open an unsigned stream. `hivemind doctor` does, to test
         * packet sizes, so the stream stays open. */
        transport->counters.misdirected++;
    } else {
        transport->signer = link->peer_key;
        transport->events.received(transport->events.context, &link->from, true, cluster,
                                   HM_SEAL_BOUND, payload);
        transport->signer = (struct hm_id){{0}};
    }
    if (transport->plain.capacity > KEEP_BYTES) {
        hm_buf_fini(&transport->plain);
    }
    return true;
}

/* Processes all complete frames of the input. False: close the link. */
static bool handle_frames(struct hm_in_link *link)
{
    size_t done = 0;
    for (;;) {
        struct hm_bytes rest = {link->input.data + done, link->input.size - done};
        size_t size = 0;
        if (hm_stream_frame_bytes(rest, &size) != HM_OK ||
            (link->stage == IN_PROOF && size > PROOF_BYTES) ||
            (link->federated && size > HM_CLUSTER_FRAME_BYTES_MAX)) {
            link->transport->counters.malformed++;
            return false;
        }
        if (size == 0 || size > rest.size) {
            break;
        }
        if (!handle_frame(link, (struct hm_bytes){rest.data, size})) {
            return false;
        }
        done += size;
    }
    if (done) { /* reallocate, so that a small remainder does not pin a large buffer */
        struct hm_buf rest = {0};
        hm_buf_append(&rest, link->input.data + done, link->input.size - done);
        hm_buf_fini(&link->input);
        link->input = rest;
    }
    if (link->input.size == 0) {
        link->frame_began = 0;
    } else if (done || !link->frame_began) {
        link->frame_began = link->used;
    }
    return make_room_for_frame(link);
}

/* Reads at most so many bytes, and processes them. False when there is probably no more input,
 * because the buffer was not filled. Sets `*gone` when the link is to be closed. */
static bool read_once(struct hm_in_link *link, size_t max_bytes, bool *gone)
{
    size_t before = link->input.size;
    size_t room = link->stage == IN_PROVED ? max_bytes : UNPROVED_BYTES - before;
    uint8_t *into = hm_buf_extend(&link->input, room);
    ssize_t got = recv(link->fd, into, room, 0);
    link->input.size = before + (got > 0 ? (size_t)got : 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return false;
    }
    if (got <= 0) {
        *gone = true;
        return false;
    }
    link->transport->counters.bytes_in += (uint64_t)got;
    link->used = hm_transport_now(link->transport);
    if (link->stage == IN_PROVED) {
        move_to_group(link, link->group);
    }
    if (link->stage == IN_PREAMBLE && link->input.size >= HM_PREAMBLE_BYTES) {
        *gone = !handle_preamble(link);
    }
    if (!*gone && link->stage != IN_PREAMBLE) {
        *gone = !handle_frames(link);
    }
    return !*gone && (size_t)got == room;
}

/* The time budget of a sender in this loop iteration. */
struct budget {
    uint16_t *took_us;
    uint16_t limit_us;
    bool is_shared; /* the sender is a known node other than a control node */
};

/* Returns the budget of the link's sender, and updates the link's group. Streams and keys are free
 * to create, so the budget is per known key; all unknown nodes share one budget, and so do all
 * other clusters. Unknown nodes at addresses with priority share a separate budget. */
static struct budget budget_of_sender(struct hm_in_link *link)
{
    const struct hm_transport_events *events = &link->transport->events;
    struct hm_in_turn *turn = &link->transport->turn;
    struct hm_id sender = link->peer_key;
    if (!link->federated) {
        bool is_known =
            !events->knows_peer || events->knows_peer(events->context, &link->peer, &sender);
        move_to_group(link, is_known ? HM_IN_KNOWN : HM_IN_UNKNOWN);
    }
    bool is_control = link->group == HM_IN_KNOWN && events->is_control &&
                      events->is_control(events->context, &sender);
    bool is_in_crowd = link->group == HM_IN_KNOWN && !is_control;
    if (link->group != HM_IN_KNOWN) {
        link->has_priority = hm_transport_is_priority_address(link->transport, &link->from);
        sender = (struct hm_id){{[14] = link->has_priority, [15] = link->federated}};
    } else if (hm_id_is_none(&sender)) {
        memcpy(sender.bytes, &link->number, sizeof link->number);
    }
    size_t slot = hm_hash_id(turn->number, &sender) % HM_COUNT(turn->took_us[0]);
    return (struct budget){&turn->took_us[is_in_crowd][slot],
                           is_control ? CONTROL_TURN_US : TURN_US, is_in_crowd};
}

static bool has_time(const struct hm_in_turn *turn, struct budget budget)
{
    bool is_crowded = budget.is_shared && turn->shared_us >= SHARED_BUDGET_US;
    return *budget.took_us < (is_crowded ? REDUCED_TURN_US : budget.limit_us);
}

/* Reads from the link within its sender's time budget. Small requests can be expensive, so a
 * peer that sends them continuously must not starve the others. A deferred link stays readable. */
static void read_in_turn(struct hm_in_link *link, bool *gone)
{
    struct hm_in_turn *turn = &link->transport->turn;
    struct budget budget = budget_of_sender(link);
    bool may_read = has_time(turn, budget) || link->number == turn->priority_link;
    if (!may_read && (!turn->waiting || link->used < turn->waiting_since)) {
        turn->waiting = link->number;
        turn->waiting_since = link->used;
    }
    for (size_t max_bytes = FIRST_BYTES; may_read; max_bytes = hm_min(2 * max_bytes, READ_BYTES)) {
        uint64_t began_ns = uv_hrtime();
        bool has_more = read_once(link, max_bytes, gone);
        uint64_t took_us = (uv_hrtime() - began_ns) / 1000;
        *budget.took_us = (uint16_t)hm_min(*budget.took_us + took_us, UINT16_MAX);
        turn->shared_us += budget.is_shared ? took_us : 0;
        may_read = has_more && has_time(turn, budget);
    }
    link->deferred_turn = has_time(turn, budget) ? 0 : turn->number;
}

/* Reads from an unauthenticated link if the budget allows that. Returns like read_once(). */
static bool continue_handshake(struct hm_in_link *link, bool *gone)
{
    struct hm_transport *transport = link->transport;
    enum hm_handshake_step step =
        link->stage == IN_PREAMBLE ? HM_HANDSHAKE_ACCEPT : HM_HANDSHAKE_VERIFY;
    hm_ms age_ms = hm_transport_now(transport) - link->began;
    enum hm_handshake_decision decision =
        hm_handshake_budget_request(&transport->handshakes, step, age_ms, link->has_priority);
    if (decision == HM_HANDSHAKE_ABANDON) {
        transport->counters.turned_away++;
        *gone = true;
    }
    if (decision != HM_HANDSHAKE_RUN) {
        return false;
    }
    uint64_t began_ns = uv_hrtime();
    bool has_more = read_once(link, UNPROVED_BYTES, gone);
    hm_handshake_budget_charge(&transport->handshakes, step, (uv_hrtime() - began_ns) / 1000);
    return has_more;
}

static void on_readable(void *user, int)
{
    struct hm_in_link *link = user;
    bool gone = false;
    if (link->stage == IN_PROVED && link->deferred_turn == link->transport->turn.number) {
        return;
    }
    bool has_more = link->stage == IN_PROVED || continue_handshake(link, &gone);
    if (has_more && link->stage == IN_PROVED) {
        read_in_turn(link, &gone);
    }
    if (gone) {
        close_link(link);
    } else if (link->input.size == 0) {
        hm_buf_fini(&link->input);
    } else if (link->stage == IN_PROVED && !link->federated) {
        hm_transport_report_progress(link->transport, &link->from);
    }
}

/* ---- accepting ---- */

/* Returns which of two unauthenticated links to close first: the link at the earlier stage, then
 * the older link. Members send their preamble immediately, so many members that connect together
 * do not evict each other. */
static struct hm_in_link *first_to_go(struct hm_in_link *a, struct hm_in_link *b)
{
    bool should_evict_b =
        !a || b->stage < a->stage || (b->stage == a->stage && b->began < a->began);
    return should_evict_b ? b : a;
}

/* Closes an unauthenticated link if there are too many from this host or in total. Rejecting the
 * newest link instead would let idle connections of an attacker lock members out. */
static void limit_unauthenticated_links(struct hm_transport *transport, const struct hm_addr *from)
{
    const struct hm_transport_limits *limits = &transport->limits;
    struct hm_in_link *of_host = NULL;
    struct hm_in_link *of_all = NULL;
    size_t host_count = 0;
    size_t count = transport->in[HM_IN_UNPROVED].count;
    for (struct hm_in_link *link = first_of_group(transport, HM_IN_UNPROVED); link;
         link = TAILQ_NEXT(link, in_group)) {
        of_all = first_to_go(of_all, link);
        if (hm_addr_same_ip(&link->from, from)) {
            of_host = first_to_go(of_host, link);
            host_count++;
        }
    }
    struct hm_in_link *victim = NULL;
    if (host_count >= limits->unproved_per_host_max) {
        victim = of_host;
    } else if (count >= limits->unproved_max) {
        victim = of_all;
    }
    if (victim) {
        transport->counters.turned_away++;
        close_link(victim);
    }
}

static void add_link(struct hm_transport *transport, int fd, const struct hm_addr *from)
{
    struct hm_in_link *link = hm_alloc(1, sizeof *link);
    link->transport = transport;
    link->from = *from;
    link->has_priority = hm_transport_is_priority_address(transport, from);
    link->fd = fd;
    link->began = hm_transport_now(transport);
    link->number = ++transport->last_in;
    hm_stream_options(transport, fd, IDLE_S);
    link->watch = hm_watch_open(transport->loop, fd, HM_WATCH_READ, on_readable, link);
    enter_group(link, HM_IN_UNPROVED);
    transport->timing_changed = true;
}

/* Accepts more connections per iteration when many handshakes wait, so that an excess is evicted
 * promptly. In the kernel's queue, the excess would delay every connection until its peer has timed
 * out, and all handshakes would be wasted. */
static void on_accept(void *user, int)
{
    struct hm_transport *transport = user;
    size_t budget = hm_max(transport->in[HM_IN_UNPROVED].count / 2, ACCEPTS_PER_TURN);
    for (size_t i = 0; i < budget; i++) {
        struct sockaddr_storage name;
        socklen_t size = sizeof name;
        int fd = accept4(transport->sockets.tcp, (struct sockaddr *)&name, &size,
                         SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
                /* The listener stays readable, so it is not watched for a short time. */
                transport->accept_paused = true;
                transport->timing_changed = true;
                hm_watch_set(transport->tcp, 0);
            }
            return;
        }
        struct hm_addr from = hm_socket_addr(&name);
        limit_unauthenticated_links(transport, &from);
        add_link(transport, fd, &from);
    }
}

void hm_in_init(struct hm_transport *transport)
{
    HM_EACH(transport->in, HM_IN_GROUPS, links) {
        TAILQ_INIT(&links->queue);
    }
    transport->turn.number = 1 + (uint64_t)randombytes_random();
    transport->tcp =
        hm_watch_open(transport->loop, transport->sockets.tcp, HM_WATCH_READ, on_accept, transport);
}

void hm_transport_answer(struct hm_transport *transport, uint64_t number, struct hm_bytes answer)
{
    HM_LOCAL(hm_buf, frame);
    for (struct hm_in_link *link = first_of_group(transport, HM_IN_FEDERATED); link;
         link = TAILQ_NEXT(link, in_group)) {
        if (link->number == number) {
            hm_cluster_seal(&link->reply_seal, answer, &frame);
            if (send(link->fd, frame.data, frame.size, MSG_NOSIGNAL) != (ssize_t)frame.size) {
                close_link(link);
            }
            break;
        }
    }
}

/* Returns the time at which the oldest unauthenticated link expires, or HM_NEVER. */
static hm_ms handshake_deadline(const struct hm_transport *transport)
{
    const struct hm_in_link *oldest = first_of_group(transport, HM_IN_UNPROVED);
    return oldest ? oldest->began + transport->limits.handshake_ms : HM_NEVER;
}

void hm_in_tick(struct hm_transport *transport)
{
    if (transport->accept_paused) {
        transport->accept_paused = false;
        hm_watch_set(transport->tcp, HM_WATCH_READ);
    }
    while (hm_transport_now(transport) >= handshake_deadline(transport)) {
        transport->counters.unsealed++;
        close_link(first_of_group(transport, HM_IN_UNPROVED));
    }
}

hm_ms hm_in_deadline(const struct hm_transport *transport)
{
    hm_ms accept_at =
        transport->accept_paused ? hm_transport_now(transport) + ACCEPT_PAUSE_MS : HM_NEVER;
    return hm_min(accept_at, handshake_deadline(transport));
}

void hm_in_fini(struct hm_transport *transport)
{
    HM_EACH(transport->in, HM_IN_GROUPS, links) {
        while (links->count > 0) {
            close_link(TAILQ_FIRST(&links->queue));
        }
    }
    hm_watch_close(transport->tcp);
}
