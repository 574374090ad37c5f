/* Tests one node's partial membership view, which events and neighbors update, against the rings
 * of the full membership. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/gossip/partial_view.h"
#include "core/gossip/rings.h"
#include "tests/unit/test.h"

#include <string.h>

#define MEMBERS 200u
#define RINGS   4u
#define SELF    0u

struct world {
    struct hm_random random;
    struct hm_peer all[MEMBERS];
    bool present[MEMBERS];
    size_t count; /* number of present members, including self */
    struct hm_rings rings;
    struct hm_partial_view slice;
    uint64_t position;
    hm_ms now;
    size_t lost; /* number of "lost" notices */
    size_t query_count;
    bool silent;                /* neighbors do not answer */
    struct hm_message reported; /* the reply that is held back meanwhile */
    struct hm_peer reporter;
    struct hm_member members[HM_RINGS_DEPTH];
};

static const struct hm_id *id_of(const void *context, uint32_t member)
{
    return &((const struct world *)context)->all[member].id;
}

static size_t number_of(const struct world *world, const struct hm_id *id)
{
    size_t at = 0;
    while (!hm_id_equal(&world->all[at].id, id)) {
        assert_true(++at < MEMBERS);
    }
    return at;
}

/* Checks that each side of the partial view is a prefix of the full ring. Returns true if all
 * sides are complete. */
static bool check(const struct world *world)
{
    bool is_complete = true;
    for (uint32_t side = 0; side < 2 * RINGS; side++) {
        uint32_t expected[HM_RINGS_DEPTH];
        struct hm_peer known[HM_RINGS_DEPTH];
        size_t all = hm_rings_neighbors(&world->rings, side / 2, &world->all[SELF].id,
                                        side % 2 == 0, expected, HM_RINGS_DEPTH);
        size_t count = hm_partial_view_side_peers(&world->slice, side / 2, side % 2 == 0, known);
        assert_true(count <= all);
        is_complete = is_complete && count == all;
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(number_of(world, &known[i].id), expected[i]);
            assert_true(hm_addr_equal(&known[i].addr, &world->all[expected[i]].addr));
            assert_true(hm_partial_view_holds(&world->slice, &known[i].id));
        }
    }
    assert_int_equal(hm_partial_view_is_complete(&world->slice), is_complete);
    assert_true(world->slice.count <= 2 * RINGS * HM_RINGS_DEPTH);
    return is_complete;
}

static struct world *found(uint64_t seed, size_t present)
{
    struct world *world = hm_alloc(1, sizeof *world);
    hm_random_init(&world->random, seed);
    world->position = 100;
    hm_rings_init(&world->rings,
                  &(struct hm_rings_config){.rings = RINGS, .id_of = id_of, .context = world});
    for (uint32_t i = 0; i < MEMBERS; i++) {
        world->all[i].id = hm_random_id(&world->random);
        world->all[i].addr = (struct hm_addr){4, {10}, (uint16_t)(i + 1)};
        world->present[i] = i < present;
        if (i < present) {
            hm_rings_add(&world->rings, i);
        }
    }
    world->count = present;
    struct hm_partial_view_config config = {world->all[SELF].id, RINGS};
    hm_partial_view_init(&world->slice, &config, seed);
    hm_partial_view_start(&world->slice, 0, world->position, present - 1, world->all, present,
                          true);
    assert_true(check(world));
    return world;
}

static void end(struct world *world)
{
    hm_partial_view_fini(&world->slice);
    hm_rings_fini(&world->rings);
    hm_free(world);
}

static void change(struct world *world, uint32_t i)
{
    if (world->present[i]) {
        hm_rings_remove(&world->rings, i);
        hm_partial_view_leave(&world->slice, world->now, &world->all[i].id);
    } else {
        hm_rings_add(&world->rings, i);
        hm_partial_view_join(&world->slice, world->now, &world->all[i]);
    }
    world->present[i] = !world->present[i];
    world->count = world->present[i] ? world->count + 1 : world->count - 1;
    hm_partial_view_reach(&world->slice, world->now, ++world->position);
}

/* Replies as the neighbor, from the current rings. */
static void answer(struct world *world, const struct hm_peer *neighbor,
                   const struct hm_neighbors_query *query)
{
    uint32_t beyond[HM_RINGS_DEPTH];
    size_t count = hm_rings_neighbors(&world->rings, query->ring, &neighbor->id, query->forward,
                                      beyond, HM_RINGS_DEPTH);
    assert_int_equal(query->position, world->position);
    for (size_t i = 0; i < count; i++) {
        world->members[i].id = world->all[beyond[i]].id;
        world->members[i].addr = world->all[beyond[i]].addr;
    }
    world->reporter = *neighbor;
    world->reported = (struct hm_message){.kind = HM_MSG_neighbors_reply};
    world->reported.neighbors_reply = (struct hm_neighbors_reply){.ring = query->ring,
                                                                  .forward = query->forward,
                                                                  .position = world->position,
                                                                  .members = world->members,
                                                                  .members_count = (uint32_t)count};
    hm_partial_view_input(&world->slice, world->now, &world->reporter, &world->reported);
}

static void tick(struct world *world)
{
    struct hm_effect effect;
    world->now = hm_partial_view_deadline(&world->slice);
    hm_partial_view_tick(&world->slice, world->now);
    while (hm_outbox_pop(&world->slice.outbox, &effect)) {
        struct hm_arena arena = {0};
        struct hm_message query;
        if (effect.kind == HM_EFFECT_NOTIFY) {
            assert_int_equal(effect.notice, HM_PARTIAL_VIEW_LOST);
            world->lost++;
            continue;
        }
        world->query_count++;
        assert_int_equal(
            hm_message_decode_only(effect.message, HM_MSG_neighbors_query, &arena, &query), HM_OK);
        struct hm_peer neighbor = effect.peer;
        struct hm_neighbors_query question = query.neighbors_query;
        if (!world->silent) {
            answer(world, &neighbor, &question);
        }
        hm_arena_fini(&arena);
    }
}

static void mend(struct world *world)
{
    for (size_t tries = 0; !check(world) && tries < 20; tries++) {
        tick(world);
        if (world->lost) { /* a node with the full membership helps */
            struct hm_peer peers[MEMBERS];
            size_t count = 0;
            for (size_t i = 0; i < MEMBERS; i++) {
                if (world->present[i]) {
                    peers[count++] = world->all[i];
                }
            }
            world->lost = 0;
            hm_partial_view_start(&world->slice, world->now, world->position, world->count - 1,
                                  peers, count, true);
        }
    }
    assert_true(check(world));
    assert_true(hm_partial_view_deadline(&world->slice) == HM_NEVER);
}

TEST(test_membership_events_repair_the_view)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        /* In small clusters the rings wrap round to oneself. */
        struct world *world = found(seed, seed % 2 ? 1 : MEMBERS / 2);
        for (size_t round = 0; round < 400; round++) {
            uint32_t max_members = seed % 2 && round < 200 ? 6 : MEMBERS;
            change(world, 1 + (uint32_t)hm_random_below(&world->random, max_members - 1));
            check(world);
            if (hm_random_chance(&world->random, 500)) {
                mend(world);
            }
        }
        end(world);
    }
}

TEST(test_unresponsive_neighbors_are_dropped)
{
    struct world *world = found(8, MEMBERS);
    struct hm_peer first[HM_RINGS_DEPTH];
    hm_partial_view_side_peers(&world->slice, 0, true, first);
    world->silent = true;
    change(world, (uint32_t)number_of(world, &first[0].id));
    for (size_t i = 0; world->lost == 0; i++) {
        assert_true(i < 10);
        tick(world);
    }
    assert_true(world->query_count >= 3);
    assert_true(world->now < 1000);
    end(world);
}

/* A reply from a later position is applied only when that position is reached. */
TEST(test_answers_ahead_of_the_view_are_deferred)
{
    struct world *world = found(9, MEMBERS / 2);
    struct hm_peer ahead[HM_RINGS_DEPTH];
    hm_partial_view_side_peers(&world->slice, 1, true, ahead);
    world->silent = true;
    change(world, (uint32_t)number_of(world, &ahead[0].id));
    uint32_t beyond[HM_RINGS_DEPTH];
    hm_rings_neighbors(&world->rings, 1, &ahead[1].id, true, beyond, HM_RINGS_DEPTH);
    /* The next member on the ring leaves. The replying neighbor already knows this and this node
     * does not, so the reply lists the member after it. */
    struct hm_member member = {.id = world->all[beyond[1]].id, .addr = world->all[beyond[1]].addr};
    struct hm_message reply = {.kind = HM_MSG_neighbors_reply,
                               .neighbors_reply = {.ring = 1,
                                                   .forward = true,
                                                   .position = world->position + 1,
                                                   .members = &member,
                                                   .members_count = 1}};
    assert_false(hm_partial_view_input(&world->slice, world->now, &ahead[1], &reply));
    assert_false(check(world));
    assert_true(hm_partial_view_holds(&world->slice, &member.id));
    change(world, beyond[0]);
    struct hm_peer now[HM_RINGS_DEPTH];
    check(world);
    assert_int_equal(hm_partial_view_side_peers(&world->slice, 1, true, now), 2);
    /* A reply that is outdated, or comes from the wrong peer, is ignored. */
    hm_partial_view_leave(&world->slice, world->now, &member.id);
    reply.neighbors_reply.position = world->position - 1;
    assert_false(hm_partial_view_input(&world->slice, world->now, &ahead[1], &reply));
    reply.neighbors_reply.position = world->position;
    assert_false(hm_partial_view_input(&world->slice, world->now, &world->all[SELF], &reply));
    reply.neighbors_reply.ring = RINGS;
    assert_false(hm_partial_view_input(&world->slice, world->now, &ahead[1], &reply));
    /* An epoch event arrives through both feeds. */
    assert_false(hm_partial_view_reach(&world->slice, world->now, world->position - 1));
    assert_int_equal(world->slice.position, world->position);
    end(world);
}

TEST(test_partial_view_follows_moves_and_distrusts_unverified_lists)
{
    struct world *world = found(10, MEMBERS);
    struct hm_peer out[2 * HM_RINGS_MAX];
    size_t subjects = hm_partial_view_subjects(&world->slice, out);
    assert_true(subjects > 0 && subjects <= RINGS);
    size_t moved = number_of(world, &out[0].id);
    world->all[moved].addr.port = 7;
    assert_true(hm_partial_view_move(&world->slice, &world->all[moved]));
    assert_false(hm_partial_view_move(&world->slice, &world->all[moved]));
    check(world);
    size_t observers = hm_partial_view_observers(&world->slice, out);
    assert_true(hm_partial_view_neighbors(&world->slice, out) <= subjects + observers);
    /* An unverified member list provides no information about the rings. */
    hm_partial_view_start(&world->slice, 0, world->position, MEMBERS - 1, world->all, MEMBERS,
                          false);
    assert_int_equal(hm_partial_view_neighbors(&world->slice, out), 0);
    assert_false(check(world));
    tick(world);
    assert_int_equal(world->lost, 1);
    end(world);
}
