/* A slice is a node's partial view of the membership: the nearest HM_RINGS_DEPTH members in both
 * directions on each of K rings. A node observes its successors and is observed by its
 * predecessors (Rapid, ATC'18, section 4.1).
 *
 * Events from the `members` feed keep the slice up to date. A joining member is inserted at its
 * position on each ring. When a member leaves, the node asks the farthest known member on that
 * side for its successor. At every feed position, each side is a prefix of what the full member
 * list would give.
 *
 * Example with one ring, positions 0 to 99, and HM_RINGS_DEPTH 2:
 *
 *     position 10  20  35  60  90
 *     member   A   B   C   D   E     A tracks B and C on one side, E and D on the other
 *
 * When F joins at 30, A tracks B and F and drops C. When B leaves, A asks F for its successor,
 * C. A ignores a member that joins at 40, which is too far away on both sides. A node thus
 * stores 4 members per ring, regardless of the cluster size.
 *
 * SEND: neighbors_query. NOTIFY: enum hm_partial_view_notice. */
#pragma once

#include "core/effects/effect.h"
#include "core/gossip/rings.h"

struct hm_partial_view_config {
    struct hm_id self; /* this node, which is never in its own view and need not be a member */
    uint32_t rings;    /* number of rings, 1..HM_RINGS_MAX; 0: HM_RINGS_DEFAULT */
};

enum hm_partial_view_notice {
    /* No neighbor can supply the missing members. The caller must query a control node and call
     * hm_partial_view_start. Repeated about once a second until then. */
    HM_PARTIAL_VIEW_LOST = 1,
};

/* One direction on one ring. */
struct hm_partial_view_side {
    uint8_t known;                 /* number of consecutive members known; <= HM_RINGS_DEPTH */
    uint8_t peers[HM_RINGS_DEPTH]; /* indexes into hm_partial_view.peers, nearest first */
    uint8_t extent;                /* distance to the farthest peer, in 1/256 of the ring */
};

/* A neighbors_reply from a later feed position, deferred until this node reaches that position. */
struct hm_partial_view_deferred_reply {
    uint64_t position;
    uint8_t side;
    uint8_t count;
    struct hm_id after;
    struct hm_peer peers[HM_RINGS_DEPTH];
};

struct hm_partial_view {
    struct hm_partial_view_config config;
    struct hm_random random;
    struct hm_outbox outbox;
    uint64_t self_hash;
    uint64_t position;           /* last applied position of the `members` feed */
    uint64_t other_member_count; /* number of members other than this node */
    struct hm_peer *peers;       /* every peer is on at least one of the `sides` */
    uint8_t count;
    uint8_t capacity;
    bool started;
    uint8_t reported_count;
    uint32_t tries;                     /* requests since the slice was last complete */
    struct hm_partial_view_side *sides; /* 2 * ring: forward; 2 * ring + 1: backward */
    struct hm_partial_view_deferred_reply *reported;
    hm_ms request_at; /* time of the next request; HM_NEVER exactly if the view is complete */
};

void hm_partial_view_init(struct hm_partial_view *slice,
                          const struct hm_partial_view_config *config, uint64_t seed);
void hm_partial_view_fini(struct hm_partial_view *slice);

/* Initializes the slice at a position of the `members` feed. `peers` must include all neighbors
 * of this node; the node itself is skipped. `others` is the number of members other than this
 * node. If `is_complete` is false, the list may be incomplete, so the slice ignores it and requests
 * its neighbors. */
void hm_partial_view_start(struct hm_partial_view *slice, hm_ms now, uint64_t position,
                           uint64_t others, const struct hm_peer *peers, size_t count,
                           bool is_complete);

/* Apply a join, a leave or an address change, in feed order. Return true if the slice changed.
 * Events about this node are ignored. */
bool hm_partial_view_join(struct hm_partial_view *slice, hm_ms now, const struct hm_peer *peer);
bool hm_partial_view_leave(struct hm_partial_view *slice, hm_ms now, const struct hm_id *id);
bool hm_partial_view_move(struct hm_partial_view *slice, const struct hm_peer *peer);
/* Advances to `position` after its event was applied, and processes the responses deferred until
 * then. Returns true if the slice changed. */
bool hm_partial_view_reach(struct hm_partial_view *slice, hm_ms now, uint64_t position);

/* Handles a neighbors_reply. Returns true if the slice changed. A response that does not extend the
 * known members is ignored. */
bool hm_partial_view_input(struct hm_partial_view *slice, hm_ms now, const struct hm_peer *from,
                           const struct hm_message *message);

void hm_partial_view_tick(struct hm_partial_view *slice, hm_ms now);
hm_ms hm_partial_view_deadline(const struct hm_partial_view *slice);

/* Write the distinct subjects (successors), observers (predecessors), or both (successors
 * first), in ring order, and return the count. `out` must hold HM_RINGS_MAX entries, or twice
 * that for hm_partial_view_neighbors. */
size_t hm_partial_view_subjects(const struct hm_partial_view *slice, struct hm_peer *out);
size_t hm_partial_view_observers(const struct hm_partial_view *slice, struct hm_peer *out);
size_t hm_partial_view_neighbors(const struct hm_partial_view *slice, struct hm_peer *out);
/* Writes the known members of one side, nearest first, and returns the count. `out` must hold
 * HM_RINGS_DEPTH entries. */
size_t hm_partial_view_side_peers(const struct hm_partial_view *slice, uint32_t ring, bool forward,
                                  struct hm_peer *out);

/* Returns true if `id` is in the slice or in a deferred response. */
bool hm_partial_view_holds(const struct hm_partial_view *slice, const struct hm_id *id);
/* Returns true if every side has HM_RINGS_DEPTH members, or all members of a smaller cluster. */
bool hm_partial_view_is_complete(const struct hm_partial_view *slice);
