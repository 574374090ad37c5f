/* A feed: the events of a log, spread to all members by gossip (after Leitao, Pereira, Rodrigues,
 * Epidemic Broadcast Trees, SRDS 2007). Each node has one neighbour that pushes events to it, and
 * another that only tells it a little later that there are new ones; it pulls what it misses. Every
 * event is delivered once, in order, without gaps, so a place (epoch and position) says all that a
 * node knows.
 *
 *     control node ==> A ==> C      ==> pushes each event
 *           \\                        --> tells 20 ms later that there are events up to 18
 *            ==> B --------> C
 *
 * C gets event 18 from A. If A is dead, C hears of it from B, pulls it there, and from then on B is
 * the one that pushes. So each event travels once over each link of a tree, and a broken link costs
 * the nodes behind it some 30 ms.
 *
 * SEND: neighbours are named by their ids alone. APPLY: `number` is the position, `message` a
 * feed_event. A source, a control node that takes events from Raft, gets no APPLY and only passes
 * them on. NOTIFY: enum hm_feed_notice. */
#pragma once

#include "core/engine/effect.h"

struct hm_feed_config {
    uint8_t feed;         /* number of the feed in messages: 0 members, 1 state */
    uint32_t ring_events; /* events kept for neighbours that pull; 0: 4,096 */
    uint32_t ring_bytes;  /* size of all kept events, except the newest; 0: 4 MiB */
    bool source;          /* a control node: its events come from Raft, and it never pulls */
    uint32_t leap;        /* more than so many events behind: HM_FEED_BEHIND at once; 0: never */
    /* May this event be delivered and passed on? Asked within hm_feed_input, of each event that is
     * new. NULL: all may. */
    bool (*accepts)(void *context, uint8_t feed, const struct hm_event *event, uint64_t position);
    void *context;
};

enum hm_feed_notice {
    /* No neighbour holds what this node misses, or their history is another one: bootstrap from a
     * control node, then call hm_feed_start. `number` is this node's position. Once per start. */
    HM_FEED_BEHIND = 1,
};

/* How one end of a link announces new events; the other end has asked for it. */
enum hm_feed_voice {
    HM_FEED_PUSHES, /* sends each new event; the default */
    HM_FEED_TELLS,  /* sends only a feed_news: that there are new events */
    HM_FEED_SILENT,
};

/* A neighbour in this feed. */
struct hm_feed_link {
    struct hm_place place; /* the neighbour has all events up to here, or more */
    struct hm_id id;
    hm_ms asked_at; /* when this node last asked the neighbour to change `theirs` */
    uint8_t theirs; /* how the neighbour announces events; at most one link has HM_FEED_TELLS */
    uint8_t ours;   /* how this node announces events to the neighbour */
    bool first;     /* this neighbour pushes the events to this node; at most one does */
    bool tried;     /* the neighbour did not answer the last pull */
    bool behind;    /* the neighbour no longer has the events that this node misses */
};

/* An event with its place, as an encoded feed_event; data is NULL when there is none. */
struct hm_feed_held {
    uint64_t epoch;
    uint64_t position;
    struct hm_bytes bytes;
};

struct hm_feed {
    struct hm_feed_config config;
    uint32_t held_capacity; /* grows to ring_events */
    uint32_t early_count;
    bool started;
    bool gave_up;            /* HM_FEED_BEHIND was notified */
    uint32_t rounds_in_vain; /* so often in turn no neighbour that is ahead has answered a pull */
    struct hm_random random;
    struct hm_outbox outbox;
    struct hm_arena arena;
    struct hm_buf scratch;
    struct hm_place place;     /* all events up to here are delivered */
    struct hm_id history;      /* history id of place.epoch; none: not known */
    struct hm_feed_held *held; /* at position % held_capacity: first_held .. place.position */
    uint64_t first_held;       /* place.position + 1 when no event is held */
    uint64_t base_epoch;       /* epoch of the event at first_held - 1 */
    size_t held_bytes;
    struct hm_feed_held *early; /* a ring by position; NULL: none */
    struct hm_feed_link *links; /* of `count` neighbours, then of the last sender that is none */
    size_t count;
    struct hm_addr stranger; /* address of the last sender that is no neighbour */
    struct hm_id puller;     /* the node that was last sent a pull */
    hm_ms pull_at;           /* next pull; HM_NEVER while a pull is unanswered, or none is needed */
    hm_ms pull_until;        /* a pull is unanswered until then; HM_NEVER: none is */
    hm_ms tell_at;           /* next feed_news; HM_NEVER: none is due */
};

void hm_feed_init(struct hm_feed *feed, const struct hm_feed_config *config, uint64_t seed);
void hm_feed_fini(struct hm_feed *feed);

/* Starts behind `place`, up to which the node knows everything (from a digest, a snapshot or the
 * journal). Also to start again after HM_FEED_BEHIND. Before the first start all input is refused,
 * but the places of other nodes are noted. */
void hm_feed_start(struct hm_feed *feed, struct hm_place place);

/* The history id of the epoch in which the feed was started, if it is known. The feed then does not
 * enter an epoch that names another predecessor. It is kept up to date when the feed enters a new
 * epoch. */
void hm_feed_set_history(struct hm_feed *feed, const struct hm_id *history);

/* On a source: the next event of Raft, to be held and pushed. An event that is known already is
 * ignored; after a gap, where Raft installed a snapshot, the feed restarts before this event. */
void hm_feed_publish(struct hm_feed *feed, hm_ms now, const struct hm_event *event);

/* Replaces the neighbours; those that stay keep their links. Each once. Copied. */
void hm_feed_set_neighbours(struct hm_feed *feed, const struct hm_peer *peers, size_t count);

/* Takes a feed_event, feed_pull, feed_range, feed_quiet, feed_news or feed_behind. HM_NOT_STARTED;
 * HM_BAD_ARGUMENT: not for this feed; HM_STALE: nothing new. Callers may ignore the status. */
enum hm_status hm_feed_input(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message);
/* Are these events, as far as this node holds them, the same as those that it was told, whoever has
 * signed them? */
HM_MUST_USE bool hm_feed_agrees(struct hm_feed *feed, const struct hm_feed_range *range);
/* A ping or ack says how far `from` knows this feed. */
void hm_feed_peer_place(struct hm_feed *feed, hm_ms now, const struct hm_peer *from,
                        struct hm_place place);

/* Is `a` behind `b` in the feed? Any place of a later epoch is. */
bool hm_feed_is_ahead(struct hm_place a, struct hm_place b);

/* How far this node knows the feed; zero before the start. */
struct hm_place hm_feed_place(const struct hm_feed *feed);
/* The place at an earlier position: how far a consumer is that has applied the feed up to there. */
struct hm_place hm_feed_place_at(const struct hm_feed *feed, uint64_t position);

void hm_feed_tick(struct hm_feed *feed, hm_ms now);
hm_ms hm_feed_deadline(const struct hm_feed *feed);
