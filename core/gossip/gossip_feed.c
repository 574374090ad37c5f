#include "core/gossip/gossip_feed.h"

#include "core/base/assert.h"
#include "core/crypto/signatures.h"
#include "core/gossip/gossip_feed_links.h"

#define EARLY_MAX        64u         /* maximum number of buffered out-of-order events */
#define EARLY_BYTES_MAX  (64u << 10) /* maximum size of one out-of-order event */
#define RANGE_EVENTS_MAX 256u        /* maximum number of events in a feed_range message */
/* Maximum size of a feed_range message, unless a single event is larger. */
#define RANGE_BYTES_MAX (256u << 10)
#define PULL_TIMEOUT_MS 300u
/* Delay before a pull, because the event may be in flight or reordered. */
#define PULL_DELAY_MS 10u
#define ANNOUNCE_MS   20u /* delay before a feed_news, to let a push arrive first */
/* A feed_news due within this time is sent early, to save a wake-up. */
#define ANNOUNCE_EARLY_MS 10u
#define RING_FIRST        8u /* initial capacity of the ring, in events */
/* Longest range that is forwarded, in events; neighbors must pull longer ranges. */
#define FORWARD_RANGE_MAX 16u

/* ---- setting up ---- */

void hm_feed_init(struct hm_feed *feed, const struct hm_feed_config *config, uint64_t seed)
{
    *feed = (struct hm_feed){
        .config = *config, .pull_at = HM_NEVER, .pull_until = HM_NEVER, .announce_at = HM_NEVER};
    feed->config.ring_events = config->ring_events ? config->ring_events : 4096;
    feed->config.ring_bytes = config->ring_bytes ? config->ring_bytes : 4u << 20;
    feed->links = hm_alloc(1, sizeof *feed->links);
    hm_random_init(&feed->random, seed);
}

static void free_held(struct hm_feed_buffered_event *held)
{
    if (held->bytes.data) { /* do not touch unused entries, so their pages stay unmapped */
        hm_bytes_free(held->bytes);
        *held = (struct hm_feed_buffered_event){0};
    }
}

static void drop_all(struct hm_feed *feed)
{
    for (size_t i = 0; i < feed->held_capacity; i++) {
        free_held(&feed->held[i]);
    }
    for (size_t i = 0; feed->early && i < EARLY_MAX; i++) {
        free_held(&feed->early[i]);
    }
    feed->early_count = 0;
    feed->held_bytes = 0;
}

void hm_feed_fini(struct hm_feed *feed)
{
    drop_all(feed);
    hm_free(feed->held);
    hm_free(feed->early);
    hm_free(feed->links);
    hm_arena_fini(&feed->arena);
    hm_buf_fini(&feed->scratch);
    hm_outbox_fini(&feed->outbox);
    *feed = (struct hm_feed){0};
}

static void forget_tries(struct hm_feed *feed)
{
    feed->rounds_without_progress = 0;
    for (size_t i = 0; i <= feed->count; i++) {
        feed->links[i].tried = false;
        feed->links[i].lacks_history = false;
    }
}

void hm_feed_start(struct hm_feed *feed, struct hm_feed_position cursor)
{
    drop_all(feed);
    hm_outbox_drop(&feed->outbox, HM_EFFECT_APPLY); /* the queued events precede the new position */
    feed->started = true;
    feed->reported_lag = false;
    /* An unverified position may be bogus. Clamp it to prevent overflow. */
    cursor.position = hm_min(cursor.position, (uint64_t)INT64_MAX);
    feed->cursor = cursor;
    feed->first_held = cursor.position + 1;
    feed->base_epoch = cursor.epoch;
    feed->history = (struct hm_id){0};
    feed->pull_at = 0; /* neighbors may already be known to have later events */
    feed->pull_until = HM_NEVER;
    feed->announce_at = HM_NEVER;
    forget_tries(feed);
}

void hm_feed_set_history(struct hm_feed *feed, const struct hm_id *history)
{
    feed->history = *history;
}

/* ---- positions ---- */

bool hm_feed_is_ahead(struct hm_feed_position a, struct hm_feed_position b)
{
    return a.epoch != b.epoch ? a.epoch > b.epoch : a.position > b.position;
}

static void raise_link_position(struct hm_feed_link *link, struct hm_feed_position cursor)
{
    if (hm_feed_is_ahead(cursor, link->cursor)) {
        link->cursor = cursor;
    }
}

static struct hm_feed_position event_position(const struct hm_feed *feed,
                                              const struct hm_event *event)
{
    bool members = feed->config.feed == 0;
    return (struct hm_feed_position){event->epoch,
                                     members ? event->members_position : event->state_position};
}

static void give_up(struct hm_feed *feed)
{
    if (!feed->reported_lag && !feed->config.source) {
        feed->reported_lag = true;
        hm_outbox_notify(&feed->outbox, HM_FEED_BEHIND, NULL, feed->cursor.position);
    }
}

/* Returns true, and notifies HM_FEED_BEHIND, if a resync is cheaper than pulling the missing
 * events. */
static bool is_too_far_behind(struct hm_feed *feed, struct hm_feed_position cursor)
{
    bool far =
        feed->config.lag_max && cursor.position > feed->cursor.position + feed->config.lag_max;
    if (far) {
        give_up(feed);
    }
    return far;
}

/* Returns the event's epoch_raised body if the event begins its epoch, or NULL. */
static const struct hm_epoch_raised *
epoch_raised_by(struct hm_feed *feed, const struct hm_event *event, struct hm_message *body)
{
    struct hm_bytes bytes = hm_event_unsigned(event).body;
    if (hm_message_decode_only(bytes, HM_MSG_epoch_raised, &feed->arena, body) != HM_OK ||
        body->epoch_raised.epoch != event->epoch) {
        return NULL;
    }
    return &body->epoch_raised;
}

/* Returns true if the event at the next position continues this node's history. A new epoch is
 * entered only through its epoch_raised event, and only from the history that the event
 * specifies. */
static bool continues_history(struct hm_feed *feed, const struct hm_event *event)
{
    struct hm_message body;
    if (event->epoch == feed->cursor.epoch || feed->cursor.position == 0) {
        return true;
    }
    const struct hm_epoch_raised *raised = epoch_raised_by(feed, event, &body);
    return event->epoch > feed->cursor.epoch && raised &&
           (hm_id_is_none(&feed->history) || hm_id_equal(&feed->history, &raised->last_history));
}

static bool is_accepted(const struct hm_feed *feed, const struct hm_event *event)
{
    const struct hm_feed_config *config = &feed->config;
    return !config->accepts || config->accepts(config->context, config->feed, event,
                                               event_position(feed, event).position);
}

/* Returns true if the event at the next position may be delivered. An authentic event from a
 * different history triggers HM_FEED_BEHIND. */
static bool may_deliver(struct hm_feed *feed, const struct hm_event *event)
{
    if (continues_history(feed, event)) {
        return is_accepted(feed, event);
    }
    if (!feed->reported_lag && is_accepted(feed, event)) {
        give_up(feed);
    }
    return false;
}

/* ---- retained events ---- */

static struct hm_feed_buffered_event *held_at(const struct hm_feed *feed, uint64_t position)
{
    return &feed->held[position % feed->held_capacity];
}

static uint64_t epoch_at(const struct hm_feed *feed, uint64_t position)
{
    return position >= feed->first_held ? held_at(feed, position)->epoch : feed->base_epoch;
}

static void drop_oldest(struct hm_feed *feed)
{
    struct hm_feed_buffered_event *oldest = held_at(feed, feed->first_held);
    HM_ASSERT(oldest->position == feed->first_held);
    feed->base_epoch = oldest->epoch;
    feed->held_bytes -= oldest->bytes.size;
    feed->first_held++;
    free_held(oldest);
}

/* Makes space for the event at this position by growing the ring or dropping its oldest event. */
static void make_room(struct hm_feed *feed, uint64_t position)
{
    uint32_t old = feed->held_capacity;
    if (position - feed->first_held < old) {
        return;
    }
    if (old == feed->config.ring_events) {
        drop_oldest(feed);
        return;
    }
    uint32_t more = old ? 2 * old : RING_FIRST;
    more = hm_min(more, feed->config.ring_events);
    struct hm_feed_buffered_event *held = hm_alloc(more, sizeof *held);
    for (uint64_t i = feed->first_held; i < position; i++) {
        held[i % more] = feed->held[i % old];
    }
    hm_free(feed->held);
    feed->held = held;
    feed->held_capacity = more;
}

/* The retained events are contiguous, end at the feed's position, and respect the configured
 * limits. */
static void check_held(const struct hm_feed *feed)
{
    uint64_t held = feed->cursor.position + 1 - feed->first_held;
    HM_ASSERT(held <= feed->held_capacity && feed->held_capacity <= feed->config.ring_events);
    HM_ASSERT(held == 0 || held_at(feed, feed->first_held)->position == feed->first_held);
    HM_ASSERT(held == 0 || held_at(feed, feed->cursor.position)->position == feed->cursor.position);
    HM_ASSERT(held > 0 || feed->held_bytes == 0);
    HM_ASSERT(held <= 1 || feed->held_bytes <= feed->config.ring_bytes);
}

/* The invariants, asserted after every input. */
static void check_feed(const struct hm_feed *feed, hm_ms now)
{
    if (feed->started) {
        check_held(feed);
    }
    HM_ASSERT(feed->pull_until == HM_NEVER || (feed->pull_at == HM_NEVER && !feed->config.source));
    HM_ASSERT(feed->early_count <= (feed->early ? EARLY_MAX : 0));
    for (size_t i = 0; feed->early_count && i < hm_check_count(EARLY_MAX); i++) {
        const struct hm_feed_buffered_event *early = &feed->early[hm_check_at(EARLY_MAX, now, i)];
        HM_ASSERT(!early->bytes.data || early->position > feed->cursor.position);
    }
    hm_feed_check_links(feed);
}

static struct hm_bytes encode_event(struct hm_feed *feed, const struct hm_event *event)
{
    struct hm_message message = HM_MSG(feed_event, .feed = feed->config.feed, .event = *event);
    hm_buf_clear(&feed->scratch);
    hm_message_encode(&feed->scratch, &message);
    return hm_buf_view(&feed->scratch);
}

static const struct hm_event *decode_event(struct hm_feed *feed, struct hm_bytes bytes,
                                           struct hm_message *message)
{
    enum hm_status status = hm_message_decode_only(bytes, HM_MSG_feed_event, &feed->arena, message);
    HM_ASSERT(status == HM_OK);
    return &message->feed_event.event;
}

static void forward_event(struct hm_feed *feed, hm_ms now, struct hm_feed_position cursor,
                          struct hm_bytes bytes, const struct hm_id *except)
{
    HM_EACH(feed->links, feed->count, link) {
        bool has_it = !hm_feed_is_ahead(cursor, link->cursor);
        if (has_it || (except && hm_id_equal(except, &link->id))) {
            continue;
        }
        if (link->own_mode == HM_FEED_PUSHES) {
            struct hm_effect effect = {
                .kind = HM_EFFECT_SEND, .peer = {.id = link->id}, .message = bytes};
            hm_outbox_push(&feed->outbox, &effect, NULL);
        } else if (link->own_mode == HM_FEED_ANNOUNCES && feed->announce_at == HM_NEVER) {
            feed->announce_at = now + ANNOUNCE_MS;
        }
    }
}

/* Drops a buffered out-of-order event that has since been delivered by another path. */
static void drop_out_of_order_event(struct hm_feed *feed, uint64_t position)
{
    struct hm_feed_buffered_event *early = feed->early ? &feed->early[position % EARLY_MAX] : NULL;
    if (early && early->bytes.data && early->position == position) {
        free_held(early);
        feed->early_count--;
    }
}

/* Delivers and retains the next event. If `forward`, pushes it to the neighbors except
 * `except`. */
static void deliver_next(struct hm_feed *feed, hm_ms now, const struct hm_event *event,
                         const struct hm_id *except, bool forward)
{
    struct hm_feed_position cursor = event_position(feed, event);
    HM_ASSERT(cursor.position == feed->cursor.position + 1);
    struct hm_bytes bytes = encode_event(feed, event);
    make_room(feed, cursor.position);
    *held_at(feed, cursor.position) =
        (struct hm_feed_buffered_event){cursor.epoch, cursor.position, hm_bytes_copy(bytes)};
    feed->held_bytes += bytes.size;
    if (cursor.epoch != feed->cursor.epoch) {
        struct hm_message body;
        const struct hm_epoch_raised *raised = epoch_raised_by(feed, event, &body);
        feed->history = raised ? raised->history : (struct hm_id){0};
    }
    feed->cursor = cursor;
    drop_out_of_order_event(feed, cursor.position);
    while (feed->held_bytes > feed->config.ring_bytes && feed->first_held < cursor.position) {
        drop_oldest(feed);
    }
    if (!feed->config.source) {
        struct hm_effect effect = {
            .kind = HM_EFFECT_APPLY, .number = cursor.position, .message = bytes};
        hm_outbox_push(&feed->outbox, &effect, NULL);
    }
    if (forward) {
        forward_event(feed, now, cursor, bytes, except);
    }
}

void hm_feed_publish(struct hm_feed *feed, hm_ms now, const struct hm_event *event)
{
    uint64_t position = event_position(feed, event).position;
    HM_ASSERT(feed->config.source && feed->started);
    hm_arena_clear(&feed->arena);
    if (position > feed->cursor.position + 1) { /* Raft installed a snapshot */
        hm_feed_start(feed, (struct hm_feed_position){event->epoch, position - 1});
    }
    if (position > feed->cursor.position) {
        deliver_next(feed, now, event, NULL, true);
    }
    check_feed(feed, now);
}

/* ---- pulling ---- */

static void plan_pull(struct hm_feed *feed, hm_ms at)
{
    if (feed->pull_until == HM_NEVER) {
        feed->pull_at = hm_min(at, feed->pull_at);
    }
}

/* Picks a random link that is ahead and has not failed since the last successful pull, or NULL. */
static struct hm_feed_link *choose_link(struct hm_feed *feed)
{
    struct hm_feed_link *chosen = NULL;
    uint64_t seen = 0;
    for (size_t i = 0; i <= feed->count; i++) {
        struct hm_feed_link *link = &feed->links[i];
        if (hm_feed_is_ahead(link->cursor, feed->cursor) && !link->tried && !link->lacks_history &&
            hm_random_below(&feed->random, ++seen) == 0) {
            chosen = link;
        }
    }
    return chosen;
}

static bool is_behind(const struct hm_feed *feed)
{
    return HM_FIND(feed->links, feed->count + 1, link,
                   hm_feed_is_ahead(link->cursor, feed->cursor)) != NULL;
}

/* Called when all links that are ahead have been tried. If one of them no longer has the events,
 * this node must resync. Otherwise all links are retried. */
static void retry_links(struct hm_feed *feed, hm_ms now)
{
    for (size_t i = 0; i <= feed->count; i++) {
        if (feed->links[i].lacks_history && hm_feed_is_ahead(feed->links[i].cursor, feed->cursor)) {
            give_up(feed);
            return;
        }
    }
    uint32_t rounds = feed->rounds_without_progress;
    forget_tries(feed);
    feed->rounds_without_progress = rounds + 1;
    feed->pull_at = now + PULL_TIMEOUT_MS;
}

static void send_pull(struct hm_feed *feed, hm_ms now)
{
    feed->pull_at = HM_NEVER;
    if (feed->config.source || feed->reported_lag) {
        return;
    }
    if (!is_behind(feed)) {
        forget_tries(feed);
        return;
    }
    struct hm_feed_link *link = choose_link(feed);
    if (!link) {
        retry_links(feed, now);
        return;
    }
    struct hm_message message = HM_MSG(feed_pull, .feed = feed->config.feed, .after = feed->cursor);
    struct hm_peer peer = hm_feed_peer_of(feed, link);
    hm_outbox_send(&feed->outbox, &peer, &message);
    link->peer_mode = HM_FEED_PUSHES; /* a pull also asks for pushes */
    feed->puller = link->id;
    feed->pull_until = now + PULL_TIMEOUT_MS;
}

static bool pull_is_answered(struct hm_feed *feed, const struct hm_peer *by)
{
    if (feed->pull_until == HM_NEVER || !hm_id_equal(&feed->puller, &by->id)) {
        return false;
    }
    feed->pull_until = HM_NEVER;
    feed->pull_at = HM_NEVER;
    return true;
}

/* Announces this node's position to the lagging links that requested announcements. If `all`,
 * includes the links that receive pushes. */
static void announce_position(struct hm_feed *feed, bool all)
{
    struct hm_message message =
        HM_MSG(feed_news, .feed = feed->config.feed, .cursor = feed->cursor);
    feed->announce_at = HM_NEVER;
    HM_EACH(feed->links, feed->count, link) {
        bool wants =
            link->own_mode == HM_FEED_ANNOUNCES || (all && link->own_mode == HM_FEED_PUSHES);
        if (wants && hm_feed_is_ahead(feed->cursor, link->cursor)) {
            struct hm_peer peer = hm_feed_peer_of(feed, link);
            hm_outbox_send(&feed->outbox, &peer, &message);
        }
    }
}

void hm_feed_tick(struct hm_feed *feed, hm_ms now)
{
    if (now >= feed->announce_at) {
        announce_position(feed, false);
    }
    if (now >= feed->pull_until) {
        struct hm_feed_link *link = hm_feed_link_of(feed, &feed->puller);
        feed->pull_until = HM_NEVER;
        feed->pull_at = now;
        if (link) {
            link->tried = true;
        }
    }
    if (feed->started && feed->pull_until == HM_NEVER && now >= feed->pull_at) {
        send_pull(feed, now);
    }
    check_feed(feed, now);
}

hm_ms hm_feed_deadline(const struct hm_feed *feed)
{
    if (!feed->started) {
        return HM_NEVER;
    }
    hm_ms pull_at = feed->pull_until != HM_NEVER ? feed->pull_until : feed->pull_at;
    return hm_min(pull_at, feed->announce_at);
}

void hm_feed_note_peer_position(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                                struct hm_feed_position cursor)
{
    if (cursor.position == 0) {
        return; /* that node does not have the feed */
    }
    struct hm_feed_link *link = hm_feed_link_of(feed, &from->id);
    if (!link && !hm_feed_is_ahead(cursor, feed->cursor)) {
        return;
    }
    if (!link) {
        link = hm_feed_link_for(feed, from);
    }
    raise_link_position(link, cursor);
    if (feed->started && is_too_far_behind(feed, cursor)) {
        return;
    }
    if (hm_feed_is_ahead(cursor, feed->cursor)) {
        plan_pull(feed, now + PULL_DELAY_MS);
    }
}

/* ---- messages ---- */

/* Sends an empty range, which only reports this node's position. */
static void send_position(struct hm_feed *feed, const struct hm_peer *to)
{
    struct hm_message message = HM_MSG(feed_range, .feed = feed->config.feed, .after = feed->cursor,
                                       .latest = feed->cursor);
    hm_outbox_send(&feed->outbox, to, &message);
}

static void send_range(struct hm_feed *feed, const struct hm_peer *to,
                       struct hm_feed_position after)
{
    struct hm_message decoded;
    struct hm_event *events = hm_arena_alloc(&feed->arena, RANGE_EVENTS_MAX, sizeof *events);
    uint32_t count = 0;
    size_t bytes = 0;
    uint64_t position = after.position;
    while (position < feed->cursor.position && count < RANGE_EVENTS_MAX) {
        const struct hm_feed_buffered_event *held = held_at(feed, ++position);
        bytes += held->bytes.size;
        if (bytes > RANGE_BYTES_MAX && count) {
            break;
        }
        events[count++] = *decode_event(feed, held->bytes, &decoded);
    }
    struct hm_message message =
        HM_MSG(feed_range, .feed = feed->config.feed, .after = after, .latest = feed->cursor,
               .events = events, .events_count = count);
    hm_outbox_send(&feed->outbox, to, &message);
}

static enum hm_status answer_pull(struct hm_feed *feed, const struct hm_peer *from,
                                  struct hm_feed_position after)
{
    struct hm_feed_link *link = hm_feed_link_of(feed, &from->id);
    if (link) {
        link->own_mode = hm_feed_is_unknown_peer(feed, link) ? HM_FEED_SILENT : HM_FEED_PUSHES;
    }
    bool ended = after.epoch < feed->cursor.epoch && after.position > feed->cursor.position;
    if (!ended && (after.epoch > feed->cursor.epoch || after.position > feed->cursor.position)) {
        /* The requester is ahead of this node, and must pull from another node. */
        send_position(feed, from);
        return HM_STALE;
    }
    bool ours = !ended && (after.position == 0 || after.epoch == epoch_at(feed, after.position));
    if (!ours || after.position + 1 < feed->first_held) {
        hm_outbox_send(
            &feed->outbox, from,
            &HM_MSG(feed_behind, .feed = feed->config.feed,
                    .oldest = (struct hm_feed_position){feed->base_epoch, feed->first_held - 1}));
        return HM_OK;
    }
    send_range(feed, from, after);
    return HM_OK;
}

/* Delivers the buffered out-of-order events that are now next in sequence. */
static void deliver_buffered(struct hm_feed *feed, hm_ms now)
{
    while (feed->early_count) {
        struct hm_feed_buffered_event early = feed->early[(feed->cursor.position + 1) % EARLY_MAX];
        struct hm_message message;
        if (!early.bytes.data || early.position != feed->cursor.position + 1) {
            return;
        }
        feed->early[early.position % EARLY_MAX] = (struct hm_feed_buffered_event){0};
        feed->early_count--;
        const struct hm_event *event = decode_event(feed, early.bytes, &message);
        bool is_continuous = continues_history(feed, event);
        if (is_continuous) {
            deliver_next(feed, now, event, NULL, true);
        }
        hm_bytes_free(early.bytes);
        if (!is_continuous) {
            return;
        }
    }
}

/* Buffers an out-of-order event. Returns false if the event is already buffered. */
static bool buffer_out_of_order_event(struct hm_feed *feed, const struct hm_event *event,
                                      struct hm_feed_position cursor)
{
    if (!feed->early) {
        feed->early = hm_alloc(EARLY_MAX, sizeof *feed->early);
    }
    struct hm_feed_buffered_event *early = &feed->early[cursor.position % EARLY_MAX];
    if (cursor.position - feed->cursor.position >= EARLY_MAX ||
        event->body.size > EARLY_BYTES_MAX) {
        return true; /* too large or too far ahead: pull it later */
    }
    if (early->bytes.data && early->position == cursor.position && early->epoch == cursor.epoch) {
        return false;
    }
    if (!is_accepted(feed, event)) {
        return true;
    }
    if (early->bytes.data == NULL) {
        feed->early_count++;
    }
    free_held(early);
    *early = (struct hm_feed_buffered_event){cursor.epoch, cursor.position,
                                             hm_bytes_copy(encode_event(feed, event))};
    return true;
}

static enum hm_status handle_push(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                                  const struct hm_event *event)
{
    struct hm_feed_position cursor = event_position(feed, event);
    struct hm_feed_link *link = hm_feed_link_for(feed, from);
    if (cursor.position == 0) {
        return HM_BAD_ARGUMENT;
    }
    raise_link_position(link, cursor);
    if (cursor.epoch < feed->cursor.epoch && cursor.position > feed->cursor.position) {
        send_position(feed, from); /* the sender's epoch has ended: send the new one */
        return HM_STALE;
    }
    if (cursor.position <= feed->cursor.position) {
        if (cursor.epoch > feed->cursor.epoch) {
            plan_pull(feed, now); /* the response shows whether the histories match */
        }
        hm_feed_link_repeated(feed, now, link);
        return HM_STALE;
    }
    if (feed->config.source) {
        /* A source node gets its events from Raft, not from pushes. */
        hm_feed_link_repeated(feed, now, link);
        return HM_STALE;
    }
    if (cursor.position > feed->cursor.position + 1) {
        if (is_too_far_behind(feed, cursor)) {
            return HM_STALE;
        }
        plan_pull(feed, now + PULL_DELAY_MS);
        if (!buffer_out_of_order_event(feed, event, cursor)) {
            hm_feed_link_repeated(feed, now, link);
        }
        return HM_OK;
    }
    if (!may_deliver(feed, event)) {
        return HM_STALE;
    }
    hm_feed_link_delivered(feed, now, link);
    deliver_next(feed, now, event, &from->id, true);
    deliver_buffered(feed, now);
    return HM_OK;
}

static enum hm_status handle_range(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                                   const struct hm_feed_range *range)
{
    struct hm_feed_link *link = hm_feed_link_for(feed, from);
    uint64_t before = feed->cursor.position;
    bool answer = pull_is_answered(feed, from);
    bool forward = range->events_count <= FORWARD_RANGE_MAX;
    bool is_refused = false;
    link->cursor = range->latest; /* even if lower than the recorded position */
    if (feed->config.source) {
        return HM_STALE;
    }
    for (uint32_t i = 0; i < range->events_count; i++) {
        const struct hm_event *event = &range->events[i];
        if (event_position(feed, event).position != feed->cursor.position + 1) {
            continue;
        }
        if (!may_deliver(feed, event)) {
            is_refused = true;
            break;
        }
        deliver_next(feed, now, event, &from->id, forward);
    }
    deliver_buffered(feed, now);
    if (feed->cursor.position > before) {
        hm_feed_link_delivered(feed, now, link);
        forget_tries(feed);
    } else if (answer && range->events_count && !is_refused) {
        hm_feed_link_repeated(feed, now, link); /* the events came by a push meanwhile */
    } else if (answer) {
        link->tried = true;
    }
    if (is_behind(feed)) {
        plan_pull(feed, now);
    } else if (feed->cursor.position > before && !forward) {
        announce_position(feed, true);
    }
    return feed->cursor.position > before ? HM_OK : HM_STALE;
}

static enum hm_status handle_behind(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                                    struct hm_feed_position oldest)
{
    if (!pull_is_answered(feed, from)) {
        /* The response to a pull of the caller may be the only sign that this node is behind. */
        hm_feed_note_peer_position(feed, now, from, oldest);
        return HM_STALE;
    }
    struct hm_feed_link *link = hm_feed_link_for(feed, from);
    link->lacks_history = true;
    plan_pull(feed, now);
    return HM_OK;
}

static enum hm_status handle_quiet(struct hm_feed *feed, const struct hm_peer *from,
                                   bool wants_news)
{
    struct hm_feed_link *link = hm_feed_link_of(feed, &from->id);
    if (link) {
        link->own_mode = wants_news ? HM_FEED_ANNOUNCES : HM_FEED_SILENT;
    }
    return link ? HM_OK : HM_STALE;
}

static bool is_message_for_feed(const struct hm_feed *feed, const struct hm_message *message)
{
    switch (message->kind) {
    case HM_MSG_feed_event:
        return message->feed_event.feed == feed->config.feed;
    case HM_MSG_feed_pull:
        return message->feed_pull.feed == feed->config.feed;
    case HM_MSG_feed_range:
        return message->feed_range.feed == feed->config.feed;
    case HM_MSG_feed_quiet:
        return message->feed_quiet.feed == feed->config.feed;
    case HM_MSG_feed_news:
        return message->feed_news.feed == feed->config.feed;
    case HM_MSG_feed_behind:
        return message->feed_behind.feed == feed->config.feed;
    default:
        return false;
    }
}

static enum hm_status handle_message(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                                     const struct hm_message *message)
{
    if (!is_message_for_feed(feed, message)) {
        return HM_BAD_ARGUMENT;
    }
    if (!feed->started) {
        /* Record the sender's position, so that hm_feed_start can pull from neighbors that are
         * ahead. */
        if (message->kind == HM_MSG_feed_event) {
            raise_link_position(hm_feed_link_for(feed, from),
                                event_position(feed, &message->feed_event.event));
        }
        return HM_NOT_STARTED;
    }
    hm_arena_clear(&feed->arena);
    switch (message->kind) {
    case HM_MSG_feed_event:
        return handle_push(feed, now, from, &message->feed_event.event);
    case HM_MSG_feed_pull:
        return answer_pull(feed, from, message->feed_pull.after);
    case HM_MSG_feed_range:
        return handle_range(feed, now, from, &message->feed_range);
    case HM_MSG_feed_quiet:
        return handle_quiet(feed, from, message->feed_quiet.wants_news);
    case HM_MSG_feed_news:
        hm_feed_note_peer_position(feed, now, from, message->feed_news.cursor);
        if (now + ANNOUNCE_EARLY_MS >= feed->announce_at) {
            announce_position(feed, false);
        }
        return HM_OK;
    default:
        return handle_behind(feed, now, from, message->feed_behind.oldest);
    }
}

enum hm_status hm_feed_input(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message)
{
    enum hm_status status = handle_message(feed, now, from, message);
    check_feed(feed, now);
    return status;
}

bool hm_feed_agrees(struct hm_feed *feed, const struct hm_feed_range *range)
{
    for (uint32_t i = 0; i < range->events_count; i++) {
        HM_LOCAL(hm_buf, ours);
        struct hm_message held;
        struct hm_event theirs = hm_event_unsigned(&range->events[i]);
        uint64_t position = event_position(feed, &theirs).position;
        if (position < feed->first_held || position > feed->cursor.position) {
            continue;
        }
        const struct hm_event *event = decode_event(feed, held_at(feed, position)->bytes, &held);
        held.feed_event.event = hm_event_unsigned(event);
        hm_message_encode(&ours, &held);
        if (!hm_bytes_equal(hm_buf_view(&ours), encode_event(feed, &theirs))) {
            return false;
        }
    }
    return true;
}

struct hm_feed_position hm_feed_current_position(const struct hm_feed *feed)
{
    return feed->cursor;
}

struct hm_feed_position hm_feed_position_at(const struct hm_feed *feed, uint64_t position)
{
    return position < feed->cursor.position
               ? (struct hm_feed_position){epoch_at(feed, position), position}
               : feed->cursor;
}
