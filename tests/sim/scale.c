#include "tests/sim/scale.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/crypto/peer_seal.h"
#include "core/gossip/datagram_batch.h"
#include "tests/authorized_joins.h"
#include "tests/sim/plant.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#define COMMIT_MS 5u
/* 28: the IP and UDP headers. */
#define DATAGRAM_EXTRA  (28u + HM_SEAL_FULL_EXTRA + HM_SEAL_IDENTITY_BYTES)
#define BRIEF_EXTRA     (28u + HM_SEAL_BRIEF_BYTES + HM_SEAL_TAG_BYTES)
#define FRESH_MS        500u
#define BEGUN_MS        1200u /* this plus one probe interval must be below SCALE_MOMENTS */
#define REPORT_AGAIN_MS 1000u
#define BATCH_MAX       1024u
#define LEAP_EVENTS     1000u /* the number of events that a real node retains */

enum { WAKE, MESSAGE, REFUSAL, COMMIT, DIGEST };

/* A scheduled event. Its bucket in the timing wheel determines when it fires. */
struct scale_event {
    struct scale_event *next;
    uint32_t to;
    uint32_t from;
    uint32_t size;
    uint8_t kind;
    uint8_t bytes[]; /* the message, or the request of a COMMIT */
};

/* ---- node identities ---- */

/* Returns a node's ID, which starts with its number. The other bytes are random, so the ring order
 * is random. */
static struct hm_id id_of(uint32_t number)
{
    struct hm_random random;
    hm_random_init(&random, number + 1);
    struct hm_id id = hm_random_id(&random);
    memcpy(id.bytes, &number, sizeof number);
    return id;
}

static uint32_t number_of(const struct hm_id *id)
{
    uint32_t number;
    memcpy(&number, id->bytes, sizeof number);
    return number;
}

static struct hm_peer peer_of(uint32_t number)
{
    struct hm_addr addr = {.family = 4, .port = 9610};
    addr.ip[0] = 10;
    addr.ip[1] = (uint8_t)(number >> 16);
    addr.ip[2] = (uint8_t)(number >> 8);
    addr.ip[3] = (uint8_t)number;
    return (struct hm_peer){id_of(number), addr};
}

static struct hm_member member_of(uint32_t number, struct hm_label *role)
{
    char name[32];
    snprintf(name, sizeof name, "n%u", number);
    struct hm_peer peer = peer_of(number);
    role->name = hm_name_of(number < SCALE_CONTROLS ? "control" : "host");
    return (struct hm_member){.id = peer.id,
                              .name = hm_name_of(name),
                              .addr = peer.addr,
                              .roles = role,
                              .roles_count = 1,
                              .feeds = number < SCALE_CONTROLS ? HM_MEMBER_CARRIES_STATE : 0,
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL};
}

static const struct hm_view *view_of(const struct scale *scale)
{
    return hm_state_view(scale->state);
}

bool scale_is_member(const struct scale *scale, uint32_t node)
{
    struct hm_id id = id_of(node);
    return hm_members_find(&view_of(scale)->members, &id) != NULL;
}

/* ---- events ---- */

/* Schedules an event, and returns the time at which it fires. */
static hm_ms file_event(struct scale *scale, hm_ms delay, uint8_t kind, uint32_t to, uint32_t from,
                        struct hm_bytes bytes)
{
    struct scale_event *event =
        hm_resize(NULL, 1, offsetof(struct scale_event, bytes) + bytes.size);
    delay = delay ? delay : 1;
    delay = delay < SCALE_MOMENTS ? delay : SCALE_MOMENTS - 1; /* a WAKE may fire early */
    event->next = NULL;
    event->to = to;
    event->from = from;
    event->size = (uint32_t)bytes.size;
    event->kind = kind;
    if (bytes.size) {
        memcpy(event->bytes, bytes.data, bytes.size);
    }
    hm_ms at = scale->now + delay;
    size_t moment = at % SCALE_MOMENTS;
    if (scale->last[moment]) {
        scale->last[moment]->next = event;
    } else {
        scale->moments[moment] = event;
    }
    scale->last[moment] = event;
    return at;
}

static hm_ms delay(struct scale *scale)
{
    return hm_random_between(&scale->random, scale->delay_min, scale->delay_max);
}

static void send(struct scale *scale, uint32_t from, const struct hm_peer *to, bool brief,
                 struct hm_bytes message)
{
    uint32_t number = number_of(&to->id);
    struct hm_reader in = hm_reader_of(message);
    enum hm_message_kind kind = (enum hm_message_kind)hm_get_varint(&in);
    bool stream = hm_message_class(kind) != HM_CLASS_DATAGRAM;
    scale->totals.datagrams++;
    scale->totals.bytes += message.size + (brief ? BRIEF_EXTRA : DATAGRAM_EXTRA);
    if (number >= scale->count) {
        return;
    }
    const struct scale_node *target = &scale->nodes[number];
    uint32_t out = scale->nodes[from].out_permille;
    /* A stream retransmits, so it loses a message only at a loss rate of 100 %. */
    bool lost = stream ? out == 1000 || target->in_permille == 1000
                       : hm_random_chance(&scale->random, out) ||
                             hm_random_chance(&scale->random, target->in_permille) ||
                             (scale->loss_permille &&
                              hm_random_chance(&scale->random, scale->loss_permille));
    if (lost) {
        return;
    }
    file_event(scale, delay(scale), MESSAGE, number, from, message);
}

/* ---- a node ---- */

/* Schedules the node's wake-up, which supersedes any wake-up that is already scheduled. */
static void file_wake(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    hm_ms wait = node->wake_at > scale->now ? node->wake_at - scale->now : 0;
    node->filed_at = (uint32_t)file_event(scale, wait, WAKE, number, 0, (struct hm_bytes){0});
}

static void plan(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    hm_ms at = hm_swim_deadline(&node->swim);
    hm_ms other = hm_feed_deadline(&node->feed);
    at = other < at ? other : at;
    other = hm_partial_view_deadline(&node->slice);
    at = other < at ? other : at;
    if (at < node->wake_at) {
        node->wake_at = at;
        file_wake(scale, number);
    }
}

static void watch(struct scale *scale, struct scale_node *node)
{
    struct hm_peer peers[2 * HM_RINGS_MAX];
    size_t count = hm_partial_view_subjects(&node->slice, peers);
    hm_swim_watch(&node->swim, scale->now, peers, count);
    count = hm_partial_view_neighbors(&node->slice, peers);
    hm_swim_set_helpers(&node->swim, peers, count);
    hm_feed_set_neighbors(&node->feed, peers, count);
}

static void want_fresh(struct scale *scale, uint32_t number)
{
    if (!scale->nodes[number].fresh) {
        scale->nodes[number].fresh = true;
        file_event(scale, 2 * delay(scale) + hm_random_below(&scale->random, FRESH_MS), DIGEST,
                   number, 0, (struct hm_bytes){0});
    }
}

static void begin_join(struct scale *scale, uint32_t number);

/* A node that loses half of its packets cannot establish a stream in time. */
static bool can_join(const struct scale_node *node)
{
    return node->in_permille < 500 && node->out_permille < 500;
}

static void on_event(struct scale *scale, uint32_t number, const struct hm_event *event)
{
    struct scale_node *node = &scale->nodes[number];
    const struct scale_news *news = scale_news_of(scale, event);
    bool changed = false;
    node->event_at = (uint32_t)scale->now;
    scale->totals.events++;
    if (news->kind == HM_MSG_member_joined) {
        hm_swim_forget(&node->swim, scale->now, &news->about.id);
        changed = hm_partial_view_join(&node->slice, scale->now, &news->about);
    } else if (news->kind == HM_MSG_member_left || news->kind == HM_MSG_member_failed) {
        changed = hm_partial_view_leave(&node->slice, scale->now, &news->about.id);
        if (number_of(&news->about.id) == number && can_join(node)) {
            begin_join(scale, number); /* wrongly removed, so the node rejoins */
        }
    }
    changed = hm_partial_view_reach(&node->slice, scale->now, event->members_position) || changed;
    if (changed) {
        watch(scale, node);
    }
}

static void to_control(struct scale *scale, uint32_t number, const struct hm_message *message)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, message);
    for (uint32_t i = 0; i < SCALE_CONTROLS; i++) {
        struct hm_peer peer = peer_of(i);
        send(scale, number, &peer, false, hm_buf_view(&bytes));
    }
    hm_buf_fini(&bytes);
}

static void report(struct scale *scale, uint32_t number, const struct hm_id *target, bool gone)
{
    struct hm_message message = {.kind = HM_MSG_report};
    message.report =
        (struct hm_report){.target = *target,
                           .incarnation = hm_swim_incarnation(&scale->nodes[number].swim, target),
                           .gone = gone};
    to_control(scale, number, &message);
}

/* Periodically repeats the failure reports that still apply, like a real node. An isolated node
 * also queries the control plane for the current position. */
static void repeat_reports(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    if (scale->now < node->report_at) {
        return;
    }
    node->report_at = (uint32_t)scale->now + REPORT_AGAIN_MS;
    if (hm_swim_is_partitioned(&node->swim)) {
        struct hm_peer control = peer_of((uint32_t)hm_random_below(&scale->random, SCALE_CONTROLS));
        hm_swim_inquire(&node->swim, scale->now,
                        &(struct hm_suspect){.target = control.id, .target_addr = control.addr});
    }
    struct hm_peer subjects[HM_RINGS_MAX];
    size_t count = hm_partial_view_subjects(&node->slice, subjects);
    for (size_t i = 0; i < count; i++) {
        if (hm_swim_state(&node->swim, &subjects[i].id) == HM_SWIM_STATE_GONE) {
            report(scale, number, &subjects[i].id, true);
        }
    }
}

/* Returns true if the node is running, was never paused, and loses no packets. */
static bool is_healthy(const struct scale_node *node)
{
    return !node->dead && !node->in_permille && !node->out_permille && !node->paused_until;
}

static void notice(struct scale *scale, uint32_t number, const struct hm_effect *effect)
{
    struct hm_message message = {.kind = HM_MSG_suspect};
    switch (effect->notice) {
    case HM_SWIM_PROBE_FAILED:
    case HM_SWIM_SUSPECT:
        message.suspect = (struct hm_suspect){.target = effect->peer.id,
                                              .target_addr = effect->peer.addr,
                                              .incarnation = effect->number,
                                              .suspected = effect->notice == HM_SWIM_SUSPECT,
                                              .by = id_of(number)};
        to_control(scale, number, &message);
        break;
    case HM_SWIM_GONE:
    case HM_SWIM_RETURNED:
    case HM_SWIM_PROBE_OK:
        report(scale, number, &effect->peer.id, effect->notice == HM_SWIM_GONE);
        scale->totals.healthy_reported += effect->notice == HM_SWIM_GONE &&
                                          is_healthy(&scale->nodes[number_of(&effect->peer.id)]);
        break;
    default:
        break;
    }
}

static void apply(struct scale *scale, uint32_t number, struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    if (hm_message_decode_only(bytes, HM_MSG_feed_event, &arena, &message) == HM_OK) {
        on_event(scale, number, &message.feed_event.event);
    }
    hm_arena_fini(&arena);
}

struct sender {
    struct scale *scale;
    uint32_t number;
};

static void post(void *context, const struct hm_peer *to, struct hm_bytes messages)
{
    const struct sender *sender = context;
    send(sender->scale, sender->number, to, false, messages);
}

static bool has_events(struct hm_bytes message)
{
    struct hm_reader in = hm_reader_of(message);
    uint64_t kind = hm_get_varint(&in);
    return kind == HM_MSG_feed_event || kind == HM_MSG_feed_range;
}

static void drain_feed(struct scale *scale, uint32_t number)
{
    struct sender sender = {scale, number};
    struct hm_datagram_batches parcels = {.post = post, .context = &sender};
    struct hm_effect effect;
    while (hm_outbox_pop(&scale->nodes[number].feed.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            scale->totals.payloads += has_events(effect.message);
            hm_datagram_batches_add(&parcels, &effect);
        } else if (effect.kind == HM_EFFECT_APPLY) {
            apply(scale, number, effect.message);
        } else {
            want_fresh(scale, number);
        }
    }
    hm_datagram_batches_close(&parcels);
}

static void drain(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    struct hm_effect effect;
    hm_swim_set_positions(&node->swim, hm_feed_current_position(&node->feed),
                          (struct hm_feed_position){0});
    drain_feed(scale, number);
    while (hm_outbox_pop(&node->slice.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            send(scale, number, &effect.peer, effect.brief, effect.message);
        } else {
            want_fresh(scale, number);
        }
    }
    while (hm_outbox_pop(&node->swim.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            send(scale, number, &effect.peer, effect.brief, effect.message);
        } else {
            notice(scale, number, &effect);
        }
    }
    rest_feed(&node->feed);
    hm_outbox_fini(&node->swim.outbox);
    hm_outbox_fini(&node->slice.outbox);
    plan(scale, number);
}

static void wake(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    if (scale->now < node->wake_at) { /* the deadline was beyond the range of the timing wheel */
        file_wake(scale, number);
        return;
    }
    node->wake_at = HM_NEVER;
    hm_swim_tick(&node->swim, scale->now);
    hm_feed_tick(&node->feed, scale->now);
    hm_partial_view_tick(&node->slice, scale->now);
    repeat_reports(scale, number);
    drain(scale, number);
}

/* ---- the control plane ---- */

static void pump_verdict(struct scale *scale)
{
    struct hm_effect effect;
    while (hm_outbox_pop(&scale->verdict.outbox, &effect)) {
        send(scale, 0, &effect.peer, effect.brief, effect.message);
    }
}

static void propose(struct scale *scale, const struct hm_message *request)
{
    struct hm_buf body = {0};
    hm_message_encode(&body, request);
    file_event(scale, COMMIT_MS, COMMIT, 0, 0, hm_buf_view(&body));
    hm_buf_fini(&body);
}

/* Applies a request. The control nodes publish the resulting events. */
static void commit(struct scale *scale, struct hm_bytes request)
{
    struct hm_outcome outcome;
    apply_with_authorized_joins(&scale->replica,
                                &(struct hm_log_request){.time_ms = scale->now, .request = request},
                                &outcome);
    struct hm_reader in = hm_reader_of(request);
    bool fails = hm_get_varint(&in) == HM_MSG_request_fail;
    scale->totals.fail_batches += outcome.events > 0 && fails;
    scale->totals.join_batches += outcome.events > 0 && !fails;
    while (scale->published < view_of(scale)->index) {
        const struct hm_event *event = hm_state_event(scale->state, ++scale->published);
        for (uint32_t i = 0; event->members_position && i < SCALE_CONTROLS; i++) {
            hm_feed_publish(&scale->nodes[i].feed, scale->now, event);
            on_event(scale, i, event);
        }
        struct hm_arena arena = {0};
        struct hm_message body;
        if (hm_message_decode_only(event->body, HM_MSG_member_failed, &arena, &body) == HM_OK) {
            hm_failure_decision_forget(&scale->verdict, &body.member_failed.member.id);
            scale->totals.removed++;
            scale->totals.healthy_removed +=
                is_healthy(&scale->nodes[number_of(&body.member_failed.member.id)]);
        }
        hm_arena_fini(&arena);
    }
    for (uint32_t i = 0; i < SCALE_CONTROLS; i++) {
        if (!hm_partial_view_is_complete(&scale->nodes[i].slice)) {
            want_fresh(scale, i);
        }
        drain(scale, i);
    }
}

static void let_in(struct scale *scale)
{
    struct hm_joiner joiners[BATCH_MAX];
    struct hm_label roles[BATCH_MAX];
    uint32_t batch[BATCH_MAX];
    struct hm_message request = {.kind = HM_MSG_request_joins,
                                 .request_joins = {.joiners = joiners}};
    uint32_t count = 0;
    scale->flush_at = HM_NEVER;
    while (scale->waiting_count && count < BATCH_MAX) {
        batch[count] = scale->waiting[--scale->waiting_count];
        joiners[count] = (struct hm_joiner){.member = member_of(batch[count], &roles[count])};
        count++;
    }
    request.request_joins.joiners_count = count;
    hm_join_batch_add(&scale->crowd, scale->now, count);
    propose(scale, &request);
    for (uint32_t i = 0; i < count; i++) {
        file_event(scale, hm_plant("admitted_before_commit") ? 1 : COMMIT_MS + delay(scale), DIGEST,
                   batch[i], 0, (struct hm_bytes){0});
    }
    if (scale->waiting_count) {
        scale->flush_at = scale->now + COMMIT_MS; /* the rest goes into the next entry */
    }
}

static void begin_join(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    node->life = SCALE_JOINING;
    scale->waiting = hm_grow(scale->waiting, scale->waiting_count, sizeof *scale->waiting);
    scale->waiting[scale->waiting_count++] = number;
    if (scale->flush_at == HM_NEVER) {
        scale->flush_at = scale->now + hm_join_batch_wait(&scale->crowd, scale->now);
    }
}

void scale_join(struct scale *scale, uint32_t node)
{
    begin_join(scale, node);
}

/* Sends the digest to a joining node, or to a node that requested a fresh partial view. */
static void digest(struct scale *scale, uint32_t number)
{
    struct scale_node *node = &scale->nodes[number];
    const struct hm_members *members = &view_of(scale)->members;
    uint32_t numbers[HM_RINGS_SLICE_MAX];
    struct hm_peer peers[HM_RINGS_SLICE_MAX];
    struct hm_id id = id_of(number);
    size_t count = hm_rings_slice(&members->rings, &id, numbers);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_at(members, numbers[i]);
        peers[i] = (struct hm_peer){member->id, member->addr};
    }
    bool in = hm_members_find(members, &id) != NULL;
    scale->totals.fresh_slices += node->life == SCALE_IN;
    scale->totals.bytes += count * 80 + DATAGRAM_EXTRA;
    node->fresh = false;
    if (!in && !hm_plant("admitted_before_commit")) {
        if (can_join(node)) {
            begin_join(scale, number);
        } else {
            want_fresh(scale, number); /* the stream failed, so the node retries */
        }
        return;
    }
    node->life = SCALE_IN;
    node->wake_at = HM_NEVER;
    hm_partial_view_start(&node->slice, scale->now, view_of(scale)->members_position,
                          members->count - 1, peers, count, true);
    if (number >= SCALE_CONTROLS) {
        hm_feed_start(&node->feed, (struct hm_feed_position){view_of(scale)->epoch,
                                                             view_of(scale)->members_position});
    }
    watch(scale, node);
    drain(scale, number);
}

static size_t observers(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t capacity)
{
    const struct scale *scale = context;
    const struct hm_members *members = &view_of(scale)->members;
    uint32_t numbers[HM_RINGS_MAX];
    size_t count = hm_rings_observers(&members->rings, target, is_live, live_context, numbers,
                                      capacity < HM_RINGS_MAX ? capacity : HM_RINGS_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_at(members, numbers[i]);
        out[i] = (struct hm_peer){member->id, member->addr};
    }
    return count;
}

static size_t controls(void *context, struct hm_peer *out, size_t capacity)
{
    (void)context;
    for (uint32_t i = 0; i < SCALE_CONTROLS && i < capacity; i++) {
        out[i] = peer_of(i);
    }
    return SCALE_CONTROLS;
}

static bool member(void *context, const struct hm_id *id, struct hm_peer *out)
{
    const struct scale *scale = context;
    const struct hm_member *found = hm_members_find(&view_of(scale)->members, id);
    if (found) {
        *out = (struct hm_peer){found->id, found->addr};
    }
    return found != NULL;
}

/* Models hm_member_removal_propose(): the first request lists all members, and each further batch
 * has a separate request. */
static void propose_removals(struct scale *scale, struct hm_node_ref *gone, uint32_t count)
{
    for (uint32_t done = 0; done < count;) {
        uint32_t batch = hm_view_count_removals(view_of(scale), gone + done, count - done);
        propose(scale,
                &HM_MSG(request_fail, .nodes = gone + done, .nodes_count = done ? batch : count));
        done += batch;
    }
}

static void tick_control(struct scale *scale)
{
    struct hm_node_ref gone[BATCH_MAX];
    hm_failure_decision_tick(&scale->verdict, scale->now);
    pump_verdict(scale);
    if (scale->now >= hm_failure_decision_deadline(&scale->verdict)) {
        uint32_t count = (uint32_t)hm_failure_decision_gone(&scale->verdict, scale->now, gone);
        propose_removals(scale, gone, count);
    }
    if (scale->now >= scale->flush_at) {
        let_in(scale);
    }
}

/* ---- messages ---- */

static void answer_slice(struct scale *scale, uint32_t number, const struct hm_peer *from,
                         const struct hm_neighbors_query *query)
{
    const struct scale_node *node = &scale->nodes[number];
    struct hm_peer peers[HM_RINGS_DEPTH];
    struct hm_member members[HM_RINGS_DEPTH] = {0};
    struct hm_buf bytes = {0};
    struct hm_message reply = {.kind = HM_MSG_neighbors_reply};
    if (node->slice.position < query->position || query->ring >= node->slice.config.rings) {
        return;
    }
    size_t count = hm_partial_view_side_peers(&node->slice, query->ring, query->forward, peers);
    for (size_t i = 0; i < count; i++) {
        members[i].id = peers[i].id;
        members[i].addr = peers[i].addr;
    }
    reply.neighbors_reply = (struct hm_neighbors_reply){.ring = query->ring,
                                                        .forward = query->forward,
                                                        .position = node->slice.position,
                                                        .members = members,
                                                        .members_count = (uint32_t)count};
    hm_message_encode(&bytes, &reply);
    send(scale, number, from, false, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
}

static void take(struct scale *scale, uint32_t number, const struct hm_peer *from,
                 const struct hm_message *message)
{
    struct scale_node *node = &scale->nodes[number];
    switch (message->kind) {
    case HM_MSG_suspect:
        if (hm_id_equal(&message->suspect.target, &node->swim.config.self.id)) {
            hm_swim_input(&node->swim, scale->now, from, message);
        } else if (number == 0 && number_of(&from->id) != 0) {
            hm_failure_decision_input(&scale->verdict, scale->now, from, message);
        } else if (number_of(&from->id) == 0) {
            hm_swim_inquire(&node->swim, scale->now, &message->suspect);
        }
        if (number == 0 && number_of(&message->suspect.by) == 0) {
            hm_failure_decision_input(&scale->verdict, scale->now, from, message);
        }
        break;
    case HM_MSG_report:
        if (number == 0) {
            hm_failure_decision_input(&scale->verdict, scale->now, from, message);
        }
        break;
    case HM_MSG_neighbors_query:
        answer_slice(scale, number, from, &message->neighbors_query);
        break;
    case HM_MSG_neighbors_reply:
        if (hm_partial_view_input(&node->slice, scale->now, from, message)) {
            watch(scale, node);
        }
        break;
    case HM_MSG_ping:
    case HM_MSG_ack:
        hm_swim_input(&node->swim, scale->now, from, message);
        hm_feed_note_peer_position(&node->feed, scale->now, from,
                                   message->kind == HM_MSG_ping ? message->ping.members
                                                                : message->ack.members);
        break;
    case HM_MSG_probe_request:
    case HM_MSG_probe_result:
    case HM_MSG_alive:
        hm_swim_input(&node->swim, scale->now, from, message);
        break;
    default:
        hm_feed_input(&node->feed, scale->now, from, message);
        break;
    }
}

static void deliver(struct scale *scale, const struct scale_event *event)
{
    struct scale_node *node = &scale->nodes[event->to];
    struct hm_arena arena = {0};
    struct hm_message message;
    struct hm_reader in = hm_reader_of((struct hm_bytes){event->bytes, event->size});
    if (node->dead || node->life != SCALE_IN) {
        if (node->dead && node->refuses) {
            file_event(scale, delay(scale), REFUSAL, event->from, event->to, (struct hm_bytes){0});
        }
        return;
    }
    struct hm_peer from = peer_of(event->from);
    while (hm_reader_left(&in)) {
        enum hm_status status = hm_message_decode(&in, &arena, &message);
        HM_ASSERT(status == HM_OK);
        take(scale, event->to, &from, &message);
    }
    hm_arena_fini(&arena);
    if (event->to == 0) {
        pump_verdict(scale);
    }
    drain(scale, event->to);
}

static void fire(struct scale *scale, struct scale_event *event)
{
    struct scale_node *node = &scale->nodes[event->to];
    struct hm_bytes bytes = {event->bytes, event->size};
    if (event->kind != COMMIT && !node->dead && scale->now < node->paused_until) {
        hm_ms at = file_event(scale, node->paused_until - scale->now, event->kind, event->to,
                              event->from, bytes);
        if (event->kind == WAKE && scale->now == node->filed_at) {
            node->filed_at = (uint32_t)at;
        }
        return;
    }
    switch (event->kind) {
    case WAKE:
        if (!node->dead && node->life == SCALE_IN && scale->now == node->filed_at) {
            wake(scale, event->to);
        }
        break;
    case MESSAGE:
        deliver(scale, event);
        break;
    case REFUSAL:
        if (!node->dead && node->life == SCALE_IN) {
            struct hm_id id = id_of(event->from);
            hm_swim_refused(&node->swim, scale->now, &id);
            drain(scale, event->to);
        }
        break;
    case DIGEST:
        if (!node->dead) {
            digest(scale, event->to);
        }
        break;
    default:
        commit(scale, bytes);
        break;
    }
}

void scale_run(struct scale *scale, hm_ms until)
{
    for (; scale->now < until; scale->now++) {
        size_t moment = scale->now % SCALE_MOMENTS;
        tick_control(scale);
        struct scale_event *event = scale->moments[moment];
        scale->moments[moment] = NULL;
        scale->last[moment] = NULL;
        while (event) {
            struct scale_event *next = event->next;
            if (next) { /* prefetch: large clusters exceed the CPU cache */
                __builtin_prefetch(&scale->nodes[next->to].dead);
                __builtin_prefetch(next->next);
            }
            fire(scale, event);
            hm_free(event);
            event = next;
        }
    }
}

/* ---- joins, leaves and crashes ---- */

void scale_kill(struct scale *scale, uint32_t node, bool refuses)
{
    scale->nodes[node].dead = true;
    scale->nodes[node].refuses = refuses;
}

void scale_pause(struct scale *scale, uint32_t node, hm_ms duration)
{
    scale->nodes[node].paused_until = (uint32_t)(scale->now + duration);
}

void scale_leave(struct scale *scale, uint32_t node)
{
    propose(scale, &(struct hm_message){.kind = HM_MSG_request_leave,
                                        .request_leave = {.id = id_of(node)}});
    scale_kill(scale, node, false);
}

void scale_raise_epoch(struct scale *scale)
{
    struct hm_label role;
    propose(scale, &(struct hm_message){.kind = HM_MSG_request_recover,
                                        .request_recover = {.history = hm_random_id(&scale->random),
                                                            .survivor = member_of(0, &role)}});
}

void scale_send_stale(struct scale *scale, uint32_t to, uint32_t about)
{
    struct hm_buf body = {0};
    struct hm_buf bytes = {0};
    struct hm_feed_position cursor = hm_feed_current_position(&scale->nodes[to].feed);
    struct hm_message failed = {.kind = HM_MSG_member_failed};
    struct hm_message message = {.kind = HM_MSG_feed_event};
    failed.member_failed.member.id = id_of(about);
    hm_message_encode(&body, &failed);
    message.feed_event.event = (struct hm_event){.index = view_of(scale)->index + 1,
                                                 .epoch = cursor.epoch - 1,
                                                 .members_position = cursor.position + 1,
                                                 .body = hm_buf_view(&body)};
    hm_message_encode(&bytes, &message);
    file_event(scale, 1, MESSAGE, to, about, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
    hm_buf_fini(&body);
}

void scale_emit(struct scale *scale)
{
    /* Simulates a node's restart: all nodes receive the event, but no ring changes. */
    struct hm_label role;
    struct hm_joiner joiner = {.member = member_of(scale->count - 1, &role)};
    joiner.member.boot = 2 + scale->now;
    joiner.member.feature = HM_FEATURE_LEVEL + 1 + (uint32_t)scale->now;
    propose(scale, &(struct hm_message){.kind = HM_MSG_request_joins,
                                        .request_joins = {.joiners = &joiner, .joiners_count = 1}});
}

static void commit_now(struct scale *scale, const struct hm_message *request)
{
    struct hm_buf body = {0};
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    apply_with_authorized_joins(&scale->replica,
                                &(struct hm_log_request){.request = hm_buf_view(&body)}, &outcome);
    hm_buf_fini(&body);
}

static void found(struct scale *scale, uint32_t in)
{
    struct hm_label roles[BATCH_MAX];
    struct hm_joiner joiners[BATCH_MAX];
    struct hm_message request = {.kind = HM_MSG_request_bootstrap};
    request.request_bootstrap = (struct hm_request_bootstrap){
        .cluster = 1, .history = id_of(UINT32_MAX), .first_member = member_of(0, roles)};
    commit_now(scale, &request);
    for (uint32_t first = 1; first < in; first += BATCH_MAX) {
        uint32_t count = in - first < BATCH_MAX ? in - first : BATCH_MAX;
        for (uint32_t i = 0; i < count; i++) {
            joiners[i] = (struct hm_joiner){.member = member_of(first + i, &roles[i])};
        }
        request =
            (struct hm_message){.kind = HM_MSG_request_joins,
                                .request_joins = {.joiners = joiners, .joiners_count = count}};
        commit_now(scale, &request);
    }
    scale->published = view_of(scale)->index;
}

void scale_init(struct scale *scale, uint64_t seed, uint32_t count, uint32_t in)
{
    *scale = (struct scale){
        .count = count, .now = 1, .flush_at = HM_NEVER, .delay_min = 1, .delay_max = 3};
    hm_random_init(&scale->random, seed);
    scale->nodes = hm_alloc(count, sizeof *scale->nodes);
    size_t before = scale_heap_bytes();
    scale->state = hm_state_new();
    hm_state_keep_rings(scale->state, 0);
    hm_replica_init(&scale->replica, &hm_state_machine, scale->state);
    found(scale, in);
    scale->state_bytes = scale_heap_bytes() - before;
    hm_failure_decision_init(&scale->verdict,
                             &(struct hm_failure_decision_config){.self = id_of(0),
                                                                  .gone_max = BATCH_MAX,
                                                                  .context = scale,
                                                                  .observers = observers,
                                                                  .controls = controls,
                                                                  .member = member});
    struct hm_feed_position cursor = {view_of(scale)->epoch, view_of(scale)->members_position};
    for (uint32_t i = 0; i < count; i++) {
        struct scale_node *node = &scale->nodes[i];
        uint64_t node_seed = hm_random_u64(&scale->random);
        node->wake_at = HM_NEVER;
        hm_swim_init(&node->swim,
                     &(struct hm_swim_config){.self = peer_of(i), .incarnation = 1ull << 32},
                     node_seed);
        hm_feed_init(
            &node->feed,
            &(struct hm_feed_config){.ring_events = i < SCALE_CONTROLS ? 4096 : LEAP_EVENTS,
                                     .source = i < SCALE_CONTROLS,
                                     .lag_max = LEAP_EVENTS},
            node_seed);
        hm_partial_view_init(&node->slice, &(struct hm_partial_view_config){.self = id_of(i)},
                             node_seed);
        if (i < SCALE_CONTROLS) {
            hm_feed_start(&node->feed, cursor);
        }
        if (i < in) { /* stagger the starts, so that probes are spread over time */
            scale->now = 1 + hm_random_below(&scale->random, BEGUN_MS);
            digest(scale, i);
            scale->now = 1;
        }
    }
    scale->totals = (struct scale_totals){0};
}

void scale_fini(struct scale *scale)
{
    for (uint32_t i = 0; i < scale->count; i++) {
        hm_swim_fini(&scale->nodes[i].swim);
        hm_feed_fini(&scale->nodes[i].feed);
        hm_partial_view_fini(&scale->nodes[i].slice);
    }
    for (size_t i = 0; i < SCALE_MOMENTS; i++) {
        for (struct scale_event *event = scale->moments[i]; event;) {
            struct scale_event *next = event->next;
            hm_free(event);
            event = next;
        }
    }
    hm_failure_decision_fini(&scale->verdict);
    hm_replica_fini(&scale->replica);
    hm_state_free(scale->state);
    hm_free(scale->waiting);
    hm_free(scale->nodes);
}
