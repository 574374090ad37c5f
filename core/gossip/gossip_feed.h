/* A feed is a stream of log events that gossip broadcasts to all members (based on Leitao,
 * Pereira, Rodrigues, Epidemic Broadcast Trees, SRDS 2007). For each node, one neighbor pushes
 * events eagerly and a second neighbor announces them after a short delay. The node pulls any
 * events that it missed. Events are delivered exactly once, in order and without gaps, so a feed
 * position (struct hm_feed_position: epoch and position) fully describes a node's progress.
 *
 *     control node ==> A ==> C      ==> pushes each event
 *           \\                        --> announces, 20 ms later, the events up to 18
 *            ==> B --------> C
 *
 * C receives event 18 from A. If A has failed, C receives the announcement from B and pulls the
 * event from B, which becomes C's eager neighbor. Each event thus crosses each link of a tree
 * once, and a broken link delays the downstream nodes by about 30 ms.
 *
 * SEND: neighbors are identified by id only. APPLY: `number` is the position and `message` is a
 * feed_event. A source (a control node, which takes events from Raft) only forwards events and
 * gets no APPLY. NOTIFY: enum hm_feed_notice. */
#pragma once

#include "core/effects/effect.h"

struct hm_feed_config {
    uint8_t feed;         /* number of the feed in messages: 0 members, 1 state */
    uint32_t ring_events; /* events retained for pulls; 0: 4,096 */
    uint32_t ring_bytes;  /* size limit of retained events, except the newest; 0: 4 MiB */
    bool source;          /* a control node: its events come from Raft, and it never pulls */
    uint32_t lag_max;     /* a larger lag, in events, triggers HM_FEED_BEHIND; 0: no limit */
    /* Returns true if the event may be delivered and forwarded. hm_feed_input calls this for
     * each new event. NULL accepts all events. */
    bool (*accepts)(void *context, uint8_t feed, const struct hm_event *event, uint64_t position);
    void *context;
};

enum hm_feed_notice {
    /* No neighbor retains the missing events, or the histories have diverged. The caller must
     * resync from a control node and call hm_feed_start. `number` is this node's position.
     * Notified at most once per hm_feed_start. */
    HM_FEED_BEHIND = 1,
};

/* How one end of a link propagates new events, as requested by the other end. */
enum hm_feed_link_mode {
    HM_FEED_PUSHES,    /* sends each new event; the default */
    HM_FEED_ANNOUNCES, /* only announces new events, with feed_news */
    HM_FEED_SILENT,
};

/* A neighbor in this feed. */
struct hm_feed_link {
    struct hm_feed_position cursor; /* the neighbor has at least the events up to here */
    struct hm_id id;
    hm_ms requested_at; /* when this node last asked the neighbor to change `peer_mode` */
    /* How the neighbor announces events; at most one link has HM_FEED_ANNOUNCES. */
    uint8_t peer_mode;
    uint8_t own_mode;   /* how this node announces events to the neighbor */
    bool first;         /* the eager link, which pushes events to this node; at most one */
    bool tried;         /* the neighbor did not answer the last pull */
    bool lacks_history; /* the neighbor no longer has the events that this node misses */
};

/* An encoded feed_event with its position. bytes.data is NULL in an unused slot. */
struct hm_feed_buffered_event {
    uint64_t epoch;
    uint64_t position;
    struct hm_bytes bytes;
};

struct hm_feed {
    struct hm_feed_config config;
    uint32_t held_capacity; /* capacity of `held`; grows up to config.ring_events */
    uint32_t early_count;
    bool started;
    bool reported_lag;                /* HM_FEED_BEHIND has been notified */
    uint32_t rounds_without_progress; /* consecutive rounds of pulls that made no progress */
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_arena arena;
    struct hm_buf scratch;
    struct hm_feed_position cursor; /* all events up to here are delivered */
    struct hm_id history;           /* history id of cursor.epoch; zero if unknown */
    /* Ring of the events first_held .. place.position, indexed by position % held_capacity. */
    struct hm_feed_buffered_event *held;
    /* Position of the oldest held event; place.position + 1 if no event is held. */
    uint64_t first_held;
    uint64_t base_epoch; /* epoch of the event at first_held - 1 */
    size_t held_bytes;
    /* Out-of-order events, a ring indexed by position; may be NULL. */
    struct hm_feed_buffered_event *early;
    struct hm_feed_link *links; /* `count` neighbors, then the latest non-neighbor sender */
    size_t count;
    struct hm_addr unknown_peer; /* address of the latest non-neighbor sender */
    struct hm_id puller;         /* recipient of the latest pull */
    hm_ms pull_at; /* time of the next pull; HM_NEVER: a pull is unanswered, or no pull is needed */
    hm_ms pull_until;  /* timeout of the pending pull, or HM_NEVER */
    hm_ms announce_at; /* when to send the next feed_news; HM_NEVER: none is due */
};

void hm_feed_init(struct hm_feed *feed, const struct hm_feed_config *config, uint64_t seed);
void hm_feed_fini(struct hm_feed *feed);

/* Starts delivery after `cursor`. The node must already have all earlier events, from a digest, a
 * snapshot or the journal. Also restarts the feed after HM_FEED_BEHIND. Before the first call,
 * all input is rejected, but the positions of other nodes are recorded. */
void hm_feed_start(struct hm_feed *feed, struct hm_feed_position cursor);

/* Sets the history id of the epoch in which the feed was started. The feed then refuses to enter
 * an epoch with a different predecessor. The id is updated whenever the feed enters a new epoch. */
void hm_feed_set_history(struct hm_feed *feed, const struct hm_id *history);

/* Stores and pushes the next event from Raft. Sources only. Duplicates are ignored. After a gap,
 * which means that Raft installed a snapshot, the feed restarts just before this event. */
void hm_feed_publish(struct hm_feed *feed, hm_ms now, const struct hm_event *event);

/* Replaces the neighbors, preserving the link state of those that remain. `peers` must not
 * contain duplicates, and is copied. */
void hm_feed_set_neighbors(struct hm_feed *feed, const struct hm_peer *peers, size_t count);

/* Handles a feed_event, feed_pull, feed_range, feed_quiet, feed_news or feed_behind. Returns
 * HM_NOT_STARTED, HM_BAD_ARGUMENT (not for this feed) or HM_STALE (nothing new). Callers may
 * ignore the status. */
enum hm_status hm_feed_input(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message);
/* Returns true if the events in `range` match this node's retained events at the same positions.
 * Signatures are not compared. */
HM_MUST_USE bool hm_feed_agrees(struct hm_feed *feed, const struct hm_feed_range *range);
/* Records the feed position that `from` reported in a ping or ack. */
void hm_feed_note_peer_position(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                                struct hm_feed_position cursor);

/* Returns true if `a` is later in the feed than `b`. Epochs are compared first. */
bool hm_feed_is_ahead(struct hm_feed_position a, struct hm_feed_position b);

/* Returns this node's feed position, which is zero before hm_feed_start. */
struct hm_feed_position hm_feed_current_position(const struct hm_feed *feed);
/* Returns the epoch and position of a consumer that has applied the feed up to `position`. */
struct hm_feed_position hm_feed_position_at(const struct hm_feed *feed, uint64_t position);

void hm_feed_tick(struct hm_feed *feed, hm_ms now);
hm_ms hm_feed_deadline(const struct hm_feed *feed);
