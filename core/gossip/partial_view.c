#include "core/gossip/partial_view.h"

#include "core/base/assert.h"

#include <string.h>

#define EXTRA_WAIT_MS 20u   /* delay before the first request: removals come in batches */
#define ANSWER_MS     100u  /* interval between requests */
#define TRIES         4u    /* unanswered requests before HM_PARTIAL_VIEW_LOST is notified */
#define LOST_MS       1000u /* interval between requests after HM_PARTIAL_VIEW_LOST */
#define REPLIES_MAX   32u
#define EXTENT_SHIFT  56u /* converts a distance to 1/256 of the ring */
/* Number of peers at which unused peers are dropped; more than all sides can hold. */
#define PEERS_FULL 192u

void hm_partial_view_init(struct hm_partial_view *slice,
                          const struct hm_partial_view_config *config, uint64_t seed)
{
    *slice = (struct hm_partial_view){
        .config = *config, .self_hash = hm_ring_hash(&config->self), .request_at = HM_NEVER};
    if (slice->config.rings == 0) {
        slice->config.rings = HM_RINGS_DEFAULT;
    }
    HM_ASSERT(slice->config.rings <= HM_RINGS_MAX);
    slice->sides = hm_alloc(2 * (size_t)slice->config.rings, sizeof *slice->sides);
    hm_random_init(&slice->random, seed);
}

void hm_partial_view_fini(struct hm_partial_view *slice)
{
    hm_free(slice->peers);
    hm_free(slice->sides);
    hm_free(slice->reported);
    hm_outbox_fini(&slice->outbox);
    *slice = (struct hm_partial_view){0};
}

/* ---- peers ---- */

static uint32_t side_count(const struct hm_partial_view *slice)
{
    return 2 * slice->config.rings;
}

static size_t find_member(const struct hm_partial_view *slice, const struct hm_id *id)
{
    size_t at = 0;
    while (at < slice->count && !hm_id_equal(&slice->peers[at].id, id)) {
        at++;
    }
    return at;
}

static uint8_t keep_peer(struct hm_partial_view *slice, const struct hm_peer *peer)
{
    size_t at = find_member(slice, &peer->id);
    if (at < slice->count) {
        return (uint8_t)at;
    }
    if (slice->count == slice->capacity) {
        slice->capacity = (uint8_t)(slice->capacity + 4);
        slice->peers = hm_resize(slice->peers, slice->capacity, sizeof *slice->peers);
    }
    slice->peers[slice->count] = *peer;
    return slice->count++;
}

/* Drops the peers that are on no side any more. */
static void drop_unused_peers(struct hm_partial_view *slice)
{
    uint8_t moved_to[256];
    bool used[256] = {false};
    for (uint32_t side = 0; side < side_count(slice); side++) {
        for (uint8_t i = 0; i < slice->sides[side].known; i++) {
            used[slice->sides[side].peers[i]] = true;
        }
    }
    uint8_t count = 0;
    for (uint8_t at = 0; at < slice->count; at++) {
        moved_to[at] = count;
        if (used[at]) {
            slice->peers[count++] = slice->peers[at];
        }
    }
    slice->count = count;
    for (uint32_t side = 0; side < side_count(slice); side++) {
        for (uint8_t i = 0; i < slice->sides[side].known; i++) {
            slice->sides[side].peers[i] = moved_to[slice->sides[side].peers[i]];
        }
    }
}

/* ---- sides ---- */

/* The distance from this node to another on the ring of a side, in its direction. */
static uint64_t ring_distance(const struct hm_partial_view *slice, uint32_t side, uint64_t hash)
{
    uint64_t from = hm_ring_position(side / 2, slice->self_hash);
    uint64_t to = hm_ring_position(side / 2, hash);
    return side % 2 == 0 ? to - from : from - to;
}

static bool is_nearer(const struct hm_partial_view *slice, uint32_t side, const struct hm_id *id,
                      uint64_t hash, const struct hm_peer *other)
{
    uint64_t candidate_distance = ring_distance(slice, side, hash);
    uint64_t other_distance = ring_distance(slice, side, hm_ring_hash(&other->id));
    return candidate_distance != other_distance
               ? candidate_distance < other_distance
               : (hm_id_compare(id, &other->id) < 0) == (side % 2 == 0);
}

static uint64_t wanted_count(const struct hm_partial_view *slice)
{
    return hm_min(slice->other_member_count, HM_RINGS_DEPTH);
}

/* Returns true if the node is farther away than all HM_RINGS_DEPTH members of a full side. This
 * is the common case in a large cluster, and `extent` usually decides it without another hash. */
static bool is_beyond(const struct hm_partial_view *slice, uint32_t number, const struct hm_id *id,
                      uint64_t hash)
{
    const struct hm_partial_view_side *side = &slice->sides[number];
    return side->known == HM_RINGS_DEPTH &&
           (ring_distance(slice, number, hash) >> EXTENT_SHIFT > side->extent ||
            !is_nearer(slice, number, id, hash, &slice->peers[side->peers[HM_RINGS_DEPTH - 1]]));
}

/* Inserts a peer into one side if it is near enough, and returns true if so. `closed` means that
 * no unknown member lies between the last known member and the peer, so the peer may be
 * appended. */
static bool insert_on_ring(struct hm_partial_view *slice, uint32_t number,
                           const struct hm_peer *peer, uint64_t hash, bool closed)
{
    struct hm_partial_view_side *side = &slice->sides[number];
    uint8_t at = 0;
    if (is_beyond(slice, number, &peer->id, hash)) {
        return false;
    }
    for (; at < side->known; at++) {
        const struct hm_peer *other = &slice->peers[side->peers[at]];
        if (hm_id_equal(&other->id, &peer->id)) {
            return false;
        }
        if (is_nearer(slice, number, &peer->id, hash, other)) {
            break;
        }
    }
    if (at == HM_RINGS_DEPTH || (at == side->known && !closed)) {
        return false;
    }
    uint8_t peer_index = keep_peer(slice, peer);
    if (side->known < HM_RINGS_DEPTH) {
        side->known++;
    }
    for (uint8_t i = (uint8_t)(side->known - 1); i > at; i--) {
        side->peers[i] = side->peers[i - 1];
    }
    side->peers[at] = peer_index;
    const struct hm_peer *last = &slice->peers[side->peers[side->known - 1]];
    side->extent = (uint8_t)(ring_distance(slice, number, hm_ring_hash(&last->id)) >> EXTENT_SHIFT);
    return true;
}

static void plan_request(struct hm_partial_view *slice, hm_ms now)
{
    if (hm_partial_view_is_complete(slice)) {
        slice->request_at = HM_NEVER;
        slice->tries = 0;
    } else if (slice->request_at == HM_NEVER) {
        slice->tries = 0;
        slice->request_at = now + EXTRA_WAIT_MS + hm_random_below(&slice->random, EXTRA_WAIT_MS);
    }
}

/* ---- invariants ---- */

/* The members of a side are sorted by distance, nearest first. */
static void check_side(const struct hm_partial_view *slice, uint32_t number)
{
    const struct hm_partial_view_side *side = &slice->sides[number];
    HM_ASSERT(side->known <= HM_RINGS_DEPTH);
    for (uint8_t i = 0; i < side->known; i++) {
        HM_ASSERT(side->peers[i] < slice->count);
        const struct hm_id *id = &slice->peers[side->peers[i]].id;
        HM_ASSERT(!hm_id_equal(id, &slice->config.self));
        HM_ASSERT(i + 1 == side->known || is_nearer(slice, number, id, hm_ring_hash(id),
                                                    &slice->peers[side->peers[i + 1]]));
    }
}

/* Asserted after every event and message. */
static void check_slice(const struct hm_partial_view *slice)
{
    uint32_t known_count = (uint32_t)HM_SUM(slice->sides, side_count(slice), one, one->known);
    HM_ASSERT(slice->count <= known_count); /* each peer is on at least one side */
    HM_ASSERT(slice->reported_count <= REPLIES_MAX);
    HM_ASSERT(hm_partial_view_is_complete(slice) == (slice->request_at == HM_NEVER));
    for (size_t i = 0; i < hm_check_count(side_count(slice)); i++) {
        check_side(slice, (uint32_t)hm_check_at(side_count(slice), slice->position, i));
    }
}

void hm_partial_view_start(struct hm_partial_view *slice, hm_ms now, uint64_t position,
                           uint64_t others, const struct hm_peer *peers, size_t count,
                           bool is_complete)
{
    for (uint32_t side = 0; side < side_count(slice); side++) {
        slice->sides[side] = (struct hm_partial_view_side){0};
    }
    slice->count = 0;
    slice->reported_count = 0;
    slice->started = true;
    slice->position = position;
    slice->other_member_count = others;
    slice->request_at = HM_NEVER;
    for (size_t i = 0; is_complete && i < count; i++) {
        uint64_t hash = hm_ring_hash(&peers[i].id);
        if (hm_id_equal(&peers[i].id, &slice->config.self)) {
            continue;
        }
        for (uint32_t side = 0; side < side_count(slice); side++) {
            insert_on_ring(slice, side, &peers[i], hash, true);
        }
        if (slice->count >= PEERS_FULL) {
            drop_unused_peers(slice);
        }
    }
    drop_unused_peers(slice);
    plan_request(slice, now);
    check_slice(slice);
}

/* ---- events ---- */

bool hm_partial_view_join(struct hm_partial_view *slice, hm_ms now, const struct hm_peer *peer)
{
    if (!slice->started || hm_id_equal(&peer->id, &slice->config.self)) {
        return false;
    }
    uint64_t hash = hm_ring_hash(&peer->id);
    bool changed = false;
    for (uint32_t side = 0; side < side_count(slice); side++) {
        /* All members are known on this side, so a new one can be appended. */
        bool closed = slice->sides[side].known == slice->other_member_count;
        changed = insert_on_ring(slice, side, peer, hash, closed) || changed;
    }
    slice->other_member_count++;
    if (changed) {
        drop_unused_peers(slice);
    }
    plan_request(slice, now);
    check_slice(slice);
    return changed;
}

bool hm_partial_view_leave(struct hm_partial_view *slice, hm_ms now, const struct hm_id *id)
{
    if (!slice->started || hm_id_equal(id, &slice->config.self)) {
        return false;
    }
    size_t gone = find_member(slice, id);
    bool changed = false;
    if (slice->other_member_count > 0) {
        slice->other_member_count--;
    }
    for (uint32_t number = 0; gone < slice->count && number < side_count(slice); number++) {
        struct hm_partial_view_side *side = &slice->sides[number];
        for (uint8_t i = 0; i < side->known; i++) {
            if (side->peers[i] == gone) {
                memmove(side->peers + i, side->peers + i + 1, (size_t)(side->known - i - 1));
                side->known--;
                changed = true;
            }
        }
    }
    if (changed) {
        drop_unused_peers(slice);
    }
    plan_request(slice, now);
    check_slice(slice);
    return changed;
}

bool hm_partial_view_move(struct hm_partial_view *slice, const struct hm_peer *peer)
{
    size_t at = find_member(slice, &peer->id);
    if (at == slice->count || hm_addr_equal(&slice->peers[at].addr, &peer->addr)) {
        return false;
    }
    slice->peers[at].addr = peer->addr;
    return true;
}

/* ---- requests for missing members ---- */

/* Appends the members in a response to their side, provided that the response comes from the
 * farthest known member and is in ring order. */
static bool add_followers(struct hm_partial_view *slice,
                          const struct hm_partial_view_deferred_reply *reported)
{
    struct hm_partial_view_side *side = &slice->sides[reported->side];
    bool changed = false;
    if (side->known == 0 ||
        !hm_id_equal(&slice->peers[side->peers[side->known - 1]].id, &reported->after)) {
        return false;
    }
    for (uint8_t i = 0; i < reported->count && side->known < wanted_count(slice); i++) {
        uint64_t hash = hm_ring_hash(&reported->peers[i].id);
        if (hm_id_equal(&reported->peers[i].id, &slice->config.self) ||
            is_nearer(slice, reported->side, &reported->peers[i].id, hash,
                      &slice->peers[side->peers[side->known - 1]]) ||
            !insert_on_ring(slice, reported->side, &reported->peers[i], hash, true)) {
            break;
        }
        changed = true;
    }
    return changed;
}

bool hm_partial_view_reach(struct hm_partial_view *slice, hm_ms now, uint64_t position)
{
    bool changed = false;
    if (position < slice->position) {
        return false; /* a late duplicate from the other feed */
    }
    slice->position = position;
    for (uint8_t i = slice->reported_count; i > 0; i--) {
        struct hm_partial_view_deferred_reply reported = slice->reported[i - 1];
        if (reported.position <= position) {
            slice->reported[i - 1] = slice->reported[--slice->reported_count];
            changed = (reported.position == position && add_followers(slice, &reported)) || changed;
        }
    }
    if (slice->reported && slice->reported_count == 0) {
        hm_free(slice->reported);
        slice->reported = NULL;
    }
    if (changed) {
        plan_request(slice, now);
    }
    check_slice(slice);
    return changed;
}

bool hm_partial_view_input(struct hm_partial_view *slice, hm_ms now, const struct hm_peer *from,
                           const struct hm_message *message)
{
    const struct hm_neighbors_reply *reply = &message->neighbors_reply;
    if (message->kind != HM_MSG_neighbors_reply || !slice->started ||
        reply->ring >= slice->config.rings || reply->position < slice->position) {
        return false; /* a stale response; the request will be retried */
    }
    struct hm_partial_view_deferred_reply reported = {
        .position = reply->position,
        .side = (uint8_t)(2 * reply->ring + !reply->forward),
        .after = from->id};
    for (uint32_t i = 0; i < reply->members_count && reported.count < HM_RINGS_DEPTH; i++) {
        reported.peers[reported.count++] =
            (struct hm_peer){reply->members[i].id, reply->members[i].addr};
    }
    if (reported.position > slice->position) {
        if (slice->reported_count < REPLIES_MAX) {
            slice->reported = hm_resize(slice->reported, (size_t)slice->reported_count + 1,
                                        sizeof *slice->reported);
            slice->reported[slice->reported_count++] = reported;
        }
        return false;
    }
    bool changed = add_followers(slice, &reported);
    plan_request(slice, now);
    check_slice(slice);
    return changed;
}

static void request_neighbors(struct hm_partial_view *slice, uint32_t number)
{
    const struct hm_partial_view_side *side = &slice->sides[number];
    hm_outbox_send(&slice->outbox, &slice->peers[side->peers[side->known - 1]],
                   &HM_MSG(neighbors_query, .ring = (uint8_t)(number / 2),
                           .forward = number % 2 == 0, .position = slice->position));
}

void hm_partial_view_tick(struct hm_partial_view *slice, hm_ms now)
{
    if (now < slice->request_at) {
        return;
    }
    bool lost = slice->tries >= TRIES;
    for (uint32_t side = 0; side < side_count(slice); side++) {
        uint8_t known = slice->sides[side].known;
        lost = lost || (known == 0 && wanted_count(slice) > 0);
        if (known > 0 && known < wanted_count(slice)) {
            request_neighbors(slice, side);
        }
    }
    hm_ms wait = lost ? LOST_MS : ANSWER_MS;
    slice->tries++;
    slice->request_at = now + wait / 2 + hm_random_below(&slice->random, wait);
    if (lost) {
        hm_outbox_notify(&slice->outbox, HM_PARTIAL_VIEW_LOST, NULL, slice->position);
    }
}

hm_ms hm_partial_view_deadline(const struct hm_partial_view *slice)
{
    return slice->request_at;
}

/* ---- queries ---- */

static void add_distinct(struct hm_peer *out, size_t *count, const struct hm_peer *peer)
{
    if (!HM_FIND(out, *count, known, hm_id_equal(&known->id, &peer->id))) {
        out[(*count)++] = *peer;
    }
}

static void add_nearest(const struct hm_partial_view *slice, uint32_t direction,
                        struct hm_peer *out, size_t *count)
{
    for (uint32_t ring = 0; ring < slice->config.rings; ring++) {
        const struct hm_partial_view_side *side = &slice->sides[2 * ring + direction];
        if (side->known) {
            add_distinct(out, count, &slice->peers[side->peers[0]]);
        }
    }
}

size_t hm_partial_view_subjects(const struct hm_partial_view *slice, struct hm_peer *out)
{
    size_t count = 0;
    add_nearest(slice, 0, out, &count);
    return count;
}

size_t hm_partial_view_observers(const struct hm_partial_view *slice, struct hm_peer *out)
{
    size_t count = 0;
    add_nearest(slice, 1, out, &count);
    return count;
}

size_t hm_partial_view_neighbors(const struct hm_partial_view *slice, struct hm_peer *out)
{
    size_t count = 0;
    add_nearest(slice, 0, out, &count);
    add_nearest(slice, 1, out, &count);
    return count;
}

size_t hm_partial_view_side_peers(const struct hm_partial_view *slice, uint32_t ring, bool forward,
                                  struct hm_peer *out)
{
    const struct hm_partial_view_side *side = &slice->sides[2 * ring + !forward];
    for (uint8_t i = 0; i < side->known; i++) {
        out[i] = slice->peers[side->peers[i]];
    }
    return side->known;
}

bool hm_partial_view_holds(const struct hm_partial_view *slice, const struct hm_id *id)
{
    if (find_member(slice, id) < slice->count) {
        return true;
    }
    HM_EACH(slice->reported, slice->reported_count, reply) {
        if (HM_FIND(reply->peers, reply->count, peer, hm_id_equal(&peer->id, id))) {
            return true;
        }
    }
    return false;
}

bool hm_partial_view_is_complete(const struct hm_partial_view *slice)
{
    return !HM_FIND(slice->sides, side_count(slice), side, side->known < wanted_count(slice));
}
