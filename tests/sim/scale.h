/* Simulates the membership of up to 100,000 nodes in one process. Each node has the real engines
 * for SWIM, slices and feeds, with real messages. The control plane is a single sequencer with the
 * real rules for the state and for failures; nodes 0 to 2 publish its events. Without modules, the
 * state feed, disks, encryption and Raft. */
#pragma once

#include "core/base/random.h"
#include "core/gossip/failure_decision.h"
#include "core/gossip/gossip_feed.h"
#include "core/gossip/join_batch.h"
#include "core/gossip/partial_view.h"
#include "core/gossip/swim.h"
#include "core/log/replica.h"
#include "core/state/state.h"

#define SCALE_CONTROLS 3u
#define SCALE_MOMENTS  2048u /* how many milliseconds ahead events can be scheduled */
#define SCALE_NEWS     1024u

struct scale_event;

enum scale_life { SCALE_ABSENT, SCALE_JOINING, SCALE_IN };

struct scale_node {
    struct hm_swim swim;
    struct hm_feed feed;
    struct hm_partial_view slice;
    hm_ms wake_at;
    uint32_t filed_at; /* time of its wake-up event; 32 bits to save memory */
    uint32_t paused_until;
    uint32_t report_at;   /* when it repeats its failure reports */
    uint32_t event_at;    /* when it last learnt of an event */
    uint16_t in_permille; /* loss rates of incoming and outgoing messages */
    uint16_t out_permille;
    uint8_t life; /* enum scale_life */
    bool dead;
    bool refuses; /* its kernel refuses connections while it is dead */
    bool fresh;   /* it has requested a fresh partial view */
};

/* A committed event, decoded once for all nodes that receive it. */
struct scale_news {
    uint64_t index;
    enum hm_message_kind kind;
    struct hm_peer about; /* the node that joined, left or failed */
};

/* The totals of a run. */
struct scale_totals {
    uint64_t datagrams;
    uint64_t bytes; /* encrypted size, including the IP header */
    uint64_t events;
    uint64_t payloads;     /* pushed events, and ranges of them */
    uint64_t fail_batches; /* commits that removed members, and that admitted members */
    uint64_t join_batches;
    uint64_t removed;
    uint64_t healthy_removed;  /* healthy nodes that were removed */
    uint64_t healthy_reported; /* failure reports about healthy nodes */
    uint64_t fresh_slices;
};

struct scale {
    hm_ms now;
    hm_ms delay_min;
    hm_ms delay_max;
    uint32_t loss_permille; /* loss rate of all datagrams */
    struct hm_random random;
    uint32_t count;
    struct scale_node *nodes;
    struct scale_event *moments[SCALE_MOMENTS];
    struct scale_event *last[SCALE_MOMENTS];
    struct scale_news news[SCALE_NEWS];
    struct hm_state *state;
    struct hm_replica replica; /* the replica that holds the state */
    struct hm_failure_decision verdict;
    struct hm_join_batch crowd;
    uint32_t *waiting; /* joining nodes */
    size_t waiting_count;
    hm_ms flush_at;
    uint64_t published; /* number of events that the control nodes have */
    size_t state_bytes; /* size of the member list and recent events after all joins */
    struct scale_totals totals;
    const char *wrong; /* describes an event that was wrongly applied; NULL: none */
};

/* Creates `count` nodes, of which `in` start as members with complete partial views. */
void scale_init(struct scale *scale, uint64_t seed, uint32_t count, uint32_t in);
void scale_fini(struct scale *scale);
void scale_run(struct scale *scale, hm_ms until);
/* Kills a node. Its machine refuses connections if `refuses` is set, and is otherwise
 * unresponsive. */
void scale_kill(struct scale *scale, uint32_t node, bool refuses);
/* Makes an absent node join. */
void scale_join(struct scale *scale, uint32_t node);
/* Makes a node request to leave. The node stops when the request is committed or lost. */
void scale_leave(struct scale *scale, uint32_t node);
/* Recovers control node 0 alone, in a new epoch. The other control nodes rejoin. */
void scale_raise_epoch(struct scale *scale);
/* Sends a node a message from the previous epoch, which reports a member as failed. */
void scale_send_stale(struct scale *scale, uint32_t to, uint32_t about);
void scale_pause(struct scale *scale, uint32_t node, hm_ms duration);
/* Emits an event that affects no partial view, to measure how gossip propagates. */
void scale_emit(struct scale *scale);

bool scale_is_member(const struct scale *scale, uint32_t node);
/* Compares a node's partial view with the complete rings at the same position. Returns 0 if the
 * view is wrong, 1 if it is correct but incomplete or at another position, and 2 if it is
 * complete. */
int scale_check(const struct scale *scale, uint32_t node);
/* Returns the decoded form of an event that a node received. Records an error if no such event
 * was committed. */
const struct scale_news *scale_news_of(struct scale *scale, const struct hm_event *event);
/* Returns true if every running node considers its partial view complete and current. This check
 * is fast. */
bool scale_views_seem_complete(const struct scale *scale);
/* Returns the heap usage of the process, in bytes. */
size_t scale_heap_bytes(void);

/* Frees cached buffers. Call this function only after all effects were popped. */
static inline void rest_feed(struct hm_feed *feed)
{
    hm_arena_fini(&feed->arena);
    hm_buf_fini(&feed->scratch);
    if (hm_outbox_is_empty(&feed->outbox)) {
        hm_outbox_fini(&feed->outbox);
    }
    if (feed->early && feed->early_count == 0) {
        hm_free(feed->early);
        feed->early = NULL;
    }
}
