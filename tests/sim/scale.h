/* Simulates the membership of up to 100,000 nodes in one process. Each node has the real engines
 * for SWIM, slices and feeds, with real messages. The control plane is a single sequencer with the
 * real rules for the state and for failures; nodes 0 to 2 publish its events. Without modules, the
 * state feed, disks, encryption and Raft. */
#pragma once

#include "core/base/random.h"
#include "core/engine/failure_decision.h"
#include "core/engine/gossip_feed.h"
#include "core/engine/join_batch.h"
#include "core/engine/partial_view.h"
#include "core/engine/swim.h"
#include "core/log/replica.h"
#include "core/state/state.h"

#define SCALE_CONTROLS 3u
#define SCALE_MOMENTS  2048u /* milliseconds ahead that events are filed under */
#define SCALE_NEWS     1024u

struct scale_event;

enum scale_life { SCALE_ABSENT, SCALE_JOINING, SCALE_IN };

struct scale_node {
    struct hm_swim swim;
    struct hm_feed feed;
    struct hm_partial_view slice;
    hm_ms wake_at;
    uint32_t filed_at; /* of the event that wakes it; such times are short, there are many nodes */
    uint32_t paused_until;
    uint32_t report_at;   /* what it found is said again */
    uint32_t event_at;    /* when it last learnt of an event */
    uint16_t in_permille; /* loss of what it is sent, and sends */
    uint16_t out_permille;
    uint8_t life; /* enum scale_life */
    bool dead;
    bool refuses; /* while dead, its kernel answers */
    bool fresh;   /* it has asked for a fresh slice */
};

/* What a committed event says: read once for all who hear of it. */
struct scale_news {
    uint64_t index;
    enum hm_message_kind kind;
    struct hm_peer about; /* who joined, left or failed */
};

/* What a run adds up to. */
struct scale_totals {
    uint64_t datagrams;
    uint64_t bytes; /* from IP up, sealed */
    uint64_t events;
    uint64_t payloads;     /* pushed events, and ranges of them */
    uint64_t fail_batches; /* commits that removed members, that let some in */
    uint64_t join_batches;
    uint64_t removed;
    uint64_t healthy_removed;  /* that ran and were whole */
    uint64_t healthy_reported; /* of those, how often one was said to be gone */
    uint64_t fresh_slices;
};

struct scale {
    hm_ms now;
    hm_ms delay_min;
    hm_ms delay_max;
    uint32_t loss_permille; /* of all datagrams */
    struct hm_random random;
    uint32_t count;
    struct scale_node *nodes;
    struct scale_event *moments[SCALE_MOMENTS];
    struct scale_event *last[SCALE_MOMENTS];
    struct scale_news news[SCALE_NEWS];
    struct hm_state *state;
    struct hm_replica replica; /* in which it stands */
    struct hm_failure_decision verdict;
    struct hm_join_batch crowd;
    uint32_t *waiting; /* joiners */
    size_t waiting_count;
    hm_ms flush_at;
    uint64_t published; /* events of the state that the control nodes have */
    size_t state_bytes; /* what the state took when all were in: list, last events */
    struct scale_totals totals;
    const char *wrong; /* what was acted on and should not have been; NULL: nothing */
};

/* `in` of `count` nodes are members from the start, and know their slices. */
void scale_init(struct scale *scale, uint64_t seed, uint32_t count, uint32_t in);
void scale_fini(struct scale *scale);
void scale_run(struct scale *scale, hm_ms until);
/* A silent one, or one whose machine refuses. */
void scale_kill(struct scale *scale, uint32_t node, bool refuses);
/* An absent one wants to be in. */
void scale_join(struct scale *scale, uint32_t node);
/* One asks to leave, and is silent when that is committed or lost. */
void scale_leave(struct scale *scale, uint32_t node);
/* Control node 0 goes on alone: a new epoch, without the other control nodes, which join again. */
void scale_raise_epoch(struct scale *scale);
/* A message of the epoch before comes to a node, and says of a member that it failed. */
void scale_send_stale(struct scale *scale, uint32_t to, uint32_t about);
void scale_pause(struct scale *scale, uint32_t node, hm_ms duration);
/* An event that concerns nobody's slice: its way shows how gossip travels. */
void scale_emit(struct scale *scale);

bool scale_is_member(const struct scale *scale, uint32_t node);
/* Compares the slice of a node with the rings of all, at the same position: 0 wrong; 1 right as far
 * as it goes; 2 whole. A node that is at another position counts as 1. */
int scale_check(const struct scale *scale, uint32_t node);
/* What an event says that a node was told; notes when nothing like it was committed. */
const struct scale_news *scale_news_of(struct scale *scale, const struct hm_event *event);
/* Does every node that lives think that its slice is whole, and of today? Quick. */
bool scale_seems_whole(const struct scale *scale);
/* Bytes that the process has from the heap. */
size_t scale_heap_bytes(void);

/* Frees the buffers that only make the next call faster. After all effects were popped. */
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
