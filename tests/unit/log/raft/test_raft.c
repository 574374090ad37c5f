/* Tests Raft with random faults and with hostile messages. */
#include "tests/unit/log/raft/raft_cluster.h"

#include <malloc.h>
#include <stdlib.h>

#include "core/log/raft/raft_internal.h"
#include "tests/unit/log/raft/raft_snapshot.h"
#include "tests/unit/test.h"

TEST(test_invariants_hold_under_random_faults)
{
    const char *one = getenv("HM_SEED");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    const char *more = getenv("HM_SEEDS");
    uint64_t end = first + (one ? 1 : more ? strtoull(more, NULL, 10) : 200);
    struct cluster_totals totals = {0};
    for (uint64_t seed = first; seed < end; seed++) {
        const char *violated = raft_cluster_run(seed, &totals);
        if (violated) {
            fail_msg("seed %llu: %s", (unsigned long long)seed, violated);
        }
    }
    print_message("applied %llu, elections %llu, reads %llu, changes %llu, crashes %llu, "
                  "snapshots %llu\n",
                  (unsigned long long)totals.applied, (unsigned long long)totals.elections,
                  (unsigned long long)totals.reads, (unsigned long long)totals.changes,
                  (unsigned long long)totals.crashes, (unsigned long long)totals.installs);
    assert_true(one != NULL || (totals.applied && totals.elections && totals.reads &&
                                totals.changes && totals.crashes && totals.installs));
}

/* Models SD cards and busy disks. A leader stays in office when the disks become slow, and a new
 * leader is elected when the leader fails or all nodes restart. With fast disks, that takes
 * slightly more than one election timeout. */
TEST(test_a_cluster_with_slow_disks_keeps_a_leader)
{
    static const struct {
        struct slow_disks disks;
        hm_ms limit;
    } cases[] = {
        {{3, {1, 1, 1}, {9, 9, 9}}, 1200},
        {{1, {700}, {700}, .all_restart = true}, 3000},
        {{3, {500, 500, 500}, {2000, 2000, 2000}, .all_restart = true}, 20000},
        {{3, {500, 500, 500}, {2000, 2000, 2000}}, 20000},
        {{3, {500, 1, 1}, {2000, 9, 9}, .all_restart = true}, 5000},
        {{3, {500, 1, 1}, {2000, 9, 9}}, 10000},
        {{5, {1, 1, 1, 1, 1u << 20}, {9, 9, 9, 9, 1u << 20}}, 2000}, /* a disk hangs */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (uint64_t seed = 1; seed <= 6; seed++) {
            hm_ms took;
            const char *wrong = raft_cluster_slow(seed, &cases[i].disks, &took);
            if (wrong || took > cases[i].limit) {
                fail_msg("case %zu, seed %llu: %s, after %llu ms", i, (unsigned long long)seed,
                         wrong ? wrong : "late", (unsigned long long)took);
            }
        }
    }
}

static uint64_t small(struct hm_random *random)
{
    return hm_random_chance(random, 50) ? hm_random_u64(random) : hm_random_below(random, 9);
}

/* Generates plausible messages, with valid kinds and small numbers. */
static void make_plausible(struct hm_random *random, struct hm_arena *arena,
                           struct hm_message *message)
{
    static const enum hm_message_kind kinds[] = {
        HM_MSG_vote_request,   HM_MSG_vote_reply,     HM_MSG_append,     HM_MSG_append_reply,
        HM_MSG_snapshot_chunk, HM_MSG_snapshot_reply, HM_MSG_timeout_now};
    hm_message_generate(random, kinds[hm_random_below(random, 7)], arena, message);
    if (hm_random_chance(random, 100)) {
        return;
    }
    switch ((int)message->kind) {
    case HM_MSG_vote_request:
        message->vote_request.log = 0;
        message->vote_request.term = small(random);
        message->vote_request.last_index = small(random);
        message->vote_request.last_term = small(random);
        break;
    case HM_MSG_vote_reply:
        message->vote_reply.log = 0;
        message->vote_reply.term = small(random);
        break;
    case HM_MSG_append:
        message->append.log = 0;
        message->append.term = small(random);
        message->append.prev_index = small(random);
        message->append.prev_term = small(random);
        message->append.commit = small(random);
        for (uint32_t i = 0; i < message->append.entries_count; i++) {
            struct hm_entry *entry = &message->append.entries[i];
            entry->term = message->append.prev_term + hm_random_below(random, 2);
            entry->kind = hm_random_chance(random, 900) ? HM_RAFT_REQUEST : HM_RAFT_VOTERS;
        }
        break;
    case HM_MSG_append_reply:
        message->append_reply.log = 0;
        message->append_reply.term = small(random);
        message->append_reply.match = small(random);
        message->append_reply.hint_term = small(random);
        message->append_reply.round = small(random);
        break;
    case HM_MSG_snapshot_chunk:
        message->snapshot_chunk.log = 0;
        message->snapshot_chunk.term = small(random);
        message->snapshot_chunk.last_index = small(random);
        message->snapshot_chunk.last_term = small(random);
        message->snapshot_chunk.offset = small(random);
        message->snapshot_chunk.total = small(random);
        break;
    case HM_MSG_snapshot_reply:
        message->snapshot_reply.log = 0;
        message->snapshot_reply.term = small(random);
        message->snapshot_reply.last_index = small(random);
        message->snapshot_reply.offset = small(random);
        message->snapshot_reply.round = small(random);
        break;
    case HM_MSG_timeout_now:
        message->timeout_now.log = 0;
        message->timeout_now.term = small(random);
        break;
    }
}

static void abuse(uint64_t seed)
{
    struct hm_random random;
    hm_random_init(&random, seed);
    struct hm_arena arena = {0};
    struct hm_raft_config config = {.self = {.id = {{1}}},
                                    .seed = seed,
                                    .election_ms = 10,
                                    .heartbeat_ms = 2,
                                    .inflight_max = 2,
                                    .batch_entries_max = 2};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    hm_ms now = 0;
    if (hm_random_chance(&random, 700)) {
        assert_int_equal(hm_raft_bootstrap(raft, now), HM_OK);
    }
    for (int round = 0; round < 300; round++) {
        struct hm_message message;
        struct hm_peer from = {.id = {{(uint8_t)hm_random_below(&random, 4)}}};
        struct hm_effect effect;
        uint64_t number = 0;
        make_plausible(&random, &arena, &message);
        enum hm_status status = hm_raft_input(raft, now, &from, &message);
        assert_true(status == HM_OK || status == HM_BAD_BYTES);
        if (hm_random_chance(&random, 100)) {
            (void)!hm_raft_add_learner(raft, now, &from);
            (void)!hm_raft_promote(raft, now, &from);
            (void)!hm_raft_read(raft, now, 1);
            (void)raft_snapshot_of(raft, hm_random_below(&random, 9), hm_bytes_of_text("state"),
                                   hm_raft_compact);
        }
        while (hm_raft_output(raft, &effect)) {
            number = effect.kind == HM_EFFECT_PERSIST ? effect.number : number;
        }
        if (number && hm_random_chance(&random, 800)) {
            hm_raft_durable(raft, now, number);
        }
        now += hm_random_below(&random, 4);
        hm_raft_tick(raft, now);
        while (hm_raft_output(raft, &effect)) {
        }
        assert_true(hm_raft_commit(raft) <= hm_raft_last_index(raft));
        assert_true(hm_raft_snapshot_index(raft) <= hm_raft_commit(raft));
        hm_arena_clear(&arena);
    }
    hm_raft_free(raft);
    hm_arena_fini(&arena);
}

TEST(test_hostile_messages_break_nothing)
{
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        abuse(seed);
    }
}

TEST(test_invalid_proposals_and_changes_are_rejected)
{
    struct hm_raft_config config = {.self = {.id = {{1}}}, .queue_bytes_max = 100};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    struct hm_effect effect;
    uint64_t index;
    uint64_t term;
    struct hm_bytes body = hm_bytes_of_text("sixteen bytes ok");
    assert_int_equal(hm_raft_propose(raft, 0, body, &index, &term), HM_NOT_LEADER);
    assert_int_equal(hm_raft_bootstrap(raft, 0), HM_OK);
    assert_int_equal(hm_raft_bootstrap(raft, 0), HM_EXISTS);
    while (hm_raft_output(raft, &effect)) {
    }
    hm_raft_durable(raft, 0, UINT64_MAX);
    assert_int_equal(hm_raft_role(raft), HM_RAFT_LEADER);
    assert_int_equal(hm_raft_remove(raft, 0, &config.self), HM_NOT_READY);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(hm_raft_propose(raft, 0, body, &index, &term), HM_OK);
    }
    assert_int_equal(hm_raft_propose(raft, 0, body, &index, &term), HM_FULL);
    struct hm_bytes large = {body.data, HM_RAFT_ENTRY_BYTES_MAX + 1};
    assert_int_equal(hm_raft_propose(raft, 0, large, &index, &term), HM_TOO_LARGE);
    while (hm_raft_output(raft, &effect)) {
    }
    hm_raft_durable(raft, 0, UINT64_MAX);
    assert_int_equal(hm_raft_commit(raft), index);
    assert_int_equal(hm_raft_propose(raft, 0, body, &index, &term), HM_OK);
    assert_int_equal(hm_raft_remove(raft, 0, &config.self), HM_BAD_ARGUMENT);
    assert_int_equal(raft_snapshot_of(raft, index, body, hm_raft_compact), HM_BAD_ARGUMENT);
    hm_raft_persist_failed(raft, 0);
    assert_int_equal(hm_raft_role(raft), HM_RAFT_FOLLOWER);
    assert_int_equal(hm_raft_propose(raft, 0, body, &index, &term), HM_NOT_LEADER);
    assert_true(hm_raft_deadline(raft) == HM_NEVER);
    hm_raft_free(raft);
}

/* Completes all writes immediately. Returns the number of notices of kind `notice`. */
static unsigned settle(struct hm_raft *raft, int notice)
{
    struct hm_effect effect;
    unsigned count = 0;
    uint64_t written = 1;
    while (written) {
        written = 0;
        while (hm_raft_output(raft, &effect)) {
            written = effect.kind == HM_EFFECT_PERSIST ? effect.number : written;
            count += effect.kind == HM_EFFECT_NOTIFY && effect.notice == notice;
        }
        if (written) {
            hm_raft_durable(raft, 0, written);
        }
    }
    return count;
}

TEST(test_an_implausible_term_is_rejected)
{
    const struct hm_raft_config config = {.self = {.id = {{1}}}};
    const struct hm_peer forger = {.id = {{2}}};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    assert_int_equal(hm_raft_bootstrap(raft, 0), HM_OK);
    (void)settle(raft, HM_RAFT_ROLE_CHANGED);
    uint64_t term = hm_raft_term(raft);
    struct hm_message request =
        HM_MSG(vote_request, .term = term + (UINT64_C(1) << 32) + 1, .transfer = true);
    assert_int_equal(hm_raft_input(raft, 0, &forger, &request), HM_BAD_BYTES);
    assert_int_equal(hm_raft_term(raft), term);
    request.vote_request.term--;
    assert_int_equal(hm_raft_input(raft, 0, &forger, &request), HM_OK);
    hm_raft_free(raft);
}

/* Reads normally wait for a round of heartbeat replies, but a sole voter does not wait. */
TEST(test_a_sole_voter_answers_reads_immediately)
{
    struct hm_raft_config config = {.self = {.id = {{1}}}};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    struct hm_effect effect;
    assert_int_equal(hm_raft_bootstrap(raft, 0), HM_OK);
    while (hm_raft_role(raft) != HM_RAFT_LEADER) {
        uint64_t written = 0;
        while (hm_raft_output(raft, &effect)) {
            written = effect.kind == HM_EFFECT_PERSIST ? effect.number : written;
        }
        hm_raft_durable(raft, 0, written);
    }
    for (uint64_t read = 1; read <= 3; read++) { /* before its first entry is committed */
        assert_int_equal(hm_raft_read(raft, 0, read), HM_OK);
    }
    assert_int_equal(settle(raft, HM_RAFT_READ_READY), 3);
    hm_raft_free(raft);
}

/* The node was offline, and the entry that removed it is part of the snapshot that it receives. */
TEST(test_a_snapshot_reports_the_removal)
{
    struct hm_voter voters[] = {{.id = {{2}}, .voting = true},
                                {.id = {{3}}, .voting = true},
                                {.id = {{1}}, .voting = true}};
    struct hm_raft_config config = {.self = {.id = {{1}}}};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    struct hm_buf blob = {0};
    assert_int_equal(hm_raft_bootstrap_with(raft, 0, 0, voters, 3), HM_OK);
    assert_int_equal(settle(raft, HM_RAFT_REMOVED), 0);
    hm_message_encode(&blob, &(struct hm_message){.kind = HM_MSG_log_snapshot,
                                                  .log_snapshot = {.last_index = 9,
                                                                   .last_term = 5,
                                                                   .voters = voters,
                                                                   .voters_count = 2}});
    struct hm_message chunk = {.kind = HM_MSG_snapshot_chunk,
                               .snapshot_chunk = {.term = 5,
                                                  .last_index = 9,
                                                  .last_term = 5,
                                                  .total = blob.size,
                                                  .data = hm_buf_view(&blob)}};
    assert_int_equal(hm_raft_input(raft, 0, &(struct hm_peer){.id = {{2}}}, &chunk), HM_OK);
    assert_int_equal(settle(raft, HM_RAFT_REMOVED), 1);
    hm_buf_fini(&blob);
    hm_raft_free(raft);
}

/* Returns the term for which the node requests votes without waiting for an election timeout, or
 * 0 if it does not. */
static uint64_t deposes(struct hm_raft *raft, hm_ms now)
{
    struct hm_effect effect;
    struct hm_arena arena = {0};
    uint64_t term = 0;
    uint64_t written = 1;
    while (written) {
        written = 0;
        while (hm_raft_output(raft, &effect)) {
            struct hm_message sent;
            written = effect.kind == HM_EFFECT_PERSIST ? effect.number : written;
            if (effect.kind == HM_EFFECT_SEND &&
                hm_message_decode_only(effect.message, HM_MSG_vote_request, &arena, &sent) ==
                    HM_OK &&
                sent.vote_request.transfer) {
                term = sent.vote_request.term;
            }
        }
        if (written) {
            hm_raft_durable(raft, now, written);
        }
    }
    hm_arena_fini(&arena);
    return term;
}

/* A leader that tries to replace committed entries, without having committed them itself, should
 * never have been elected and is deposed. A leader that has committed them is left alone, and
 * every leader gets a grace period. */
TEST(test_a_leader_that_lacks_committed_entries_is_deposed)
{
    struct hm_voter voters[] = {{.id = {{1}}, .voting = true},
                                {.id = {{2}}, .voting = true},
                                {.id = {{3}}, .voting = true}};
    struct hm_raft_config config = {.self = {.id = {{1}}}};
    struct hm_peer second = {.id = {{2}}};
    struct hm_peer third = {.id = {{3}}};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    assert_int_equal(hm_raft_bootstrap_with(raft, 0, 0, voters, 3), HM_OK);
    (void)settle(raft, 0);
    struct hm_entry entry = {.term = 2, .kind = HM_RAFT_NOOP};
    struct hm_message append = {.kind = HM_MSG_append,
                                .append = {.term = 2,
                                           .prev_index = 1,
                                           .prev_term = 1,
                                           .commit = 2,
                                           .round = 1,
                                           .entries = &entry,
                                           .entries_count = 1}};
    assert_int_equal(hm_raft_input(raft, 1, &second, &append), HM_OK);
    assert_int_equal(deposes(raft, 1), 0);
    assert_int_equal(hm_raft_commit(raft), 2);
    append.append.term = entry.term = 5;
    append.append.commit = 2;
    assert_int_equal(hm_raft_input(raft, 2, &third, &append), HM_BAD_BYTES);
    assert_int_equal(deposes(raft, 2), 0);
    append.append.commit = 1;
    assert_int_equal(hm_raft_input(raft, 3, &third, &append), HM_BAD_BYTES);
    assert_int_equal(deposes(raft, 3), 6);
    append.append.term = entry.term = 7;
    assert_int_equal(hm_raft_input(raft, 4, &third, &append), HM_BAD_BYTES);
    assert_int_equal(deposes(raft, 4), 0);
    assert_int_equal(hm_raft_commit(raft), 2);
    hm_raft_free(raft);
}

/* Returns the number of messages that the follower sends for this append. `reported` counts
 * HM_RAFT_CONTRADICTED. */
static unsigned answers(struct hm_raft *raft, hm_ms now, struct hm_append append,
                        unsigned *reported)
{
    struct hm_effect effect;
    unsigned sent = 0;
    (void)!hm_raft_input(raft, now, &(struct hm_peer){.id = {{2}}},
                         &(struct hm_message){.kind = HM_MSG_append, .append = append});
    while (hm_raft_output(raft, &effect)) {
        sent += effect.kind == HM_EFFECT_SEND;
        *reported += effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_RAFT_CONTRADICTED;
        if (effect.kind == HM_EFFECT_PERSIST) {
            hm_raft_durable(raft, now, effect.number);
        }
    }
    return sent;
}

TEST(test_a_leader_with_another_history_gets_no_quorum_from_this_node)
{
    struct hm_voter voters[] = {{.id = {{1}}, .voting = true},
                                {.id = {{2}}, .voting = true},
                                {.id = {{3}}, .voting = true}};
    struct hm_raft *raft = hm_raft_new(&(struct hm_raft_config){.self = {.id = {{1}}}}, 0);
    struct hm_entry entry = {.term = 2, .kind = HM_RAFT_NOOP};
    struct hm_append first = {.term = 2,
                              .prev_index = 1,
                              .prev_term = 1,
                              .commit = 2,
                              .round = 1,
                              .entries = &entry,
                              .entries_count = 1};
    struct hm_append other = {.term = 5, .prev_index = 2, .prev_term = 5, .commit = 2, .round = 1};
    unsigned reported = 0;
    assert_int_equal(hm_raft_bootstrap_with(raft, 0, 0, voters, 3), HM_OK);
    assert_true(answers(raft, 1, first, &reported) > 0);
    assert_int_equal(answers(raft, 2, other, &reported), 0);
    assert_int_equal(answers(raft, 2000, (struct hm_append){.term = 5, .round = 2}, &reported), 0);
    assert_false(hm_raft_has_quorum(raft, 2000));
    other.term = 6; /* each leader gets time to step down */
    assert_int_equal(answers(raft, 3000, other, &reported), 0);
    assert_int_equal(reported, 0);
    assert_int_equal(answers(raft, 6000, other, &reported), 0);
    assert_int_equal(reported, 1);
    hm_raft_free(raft);
}

/* The term in which a voter that has not caught up since its start campaigns after `term`. */
static uint64_t term_after_restart(uint64_t term, uint64_t wall_s, uint64_t seed)
{
    struct hm_voter voters[] = {{.id = {{1}}, .voting = true}, {.id = {{2}}, .voting = true}};
    struct hm_raft_config config = {
        .self = {.id = {{1}}}, .seed = seed, .tolerates_disk_rollback = true};
    struct hm_raft *raft = hm_raft_new(&config, 0);
    assert_int_equal(hm_raft_bootstrap_with(raft, 0, 0, voters, 2), HM_OK);
    (void)settle(raft, 0);
    hm_raft_set_wall(raft, 0, wall_s * 1000);
    raft_step_down(raft, term);
    raft_restored(raft);
    raft_campaign(raft, false);
    term = hm_raft_term(raft);
    hm_raft_free(raft);
    return term;
}

TEST(test_two_starts_of_one_disk_take_different_terms)
{
    assert_int_equal(term_after_restart(2, 50000, 1), 50000);
    assert_int_equal(term_after_restart(50000, 50000, 1), 50001);
    /* A clock was ahead, or is. */
    assert_int_not_equal(term_after_restart(90000, 50000, 1), term_after_restart(90000, 50000, 2));
    assert_int_not_equal(term_after_restart(2, UINT32_MAX, 1),
                         term_after_restart(2, UINT32_MAX, 2));
    assert_true(term_after_restart(2, UINT32_MAX, 1) < 2000);
}

TEST(test_a_log_releases_what_it_does_not_use)
{
    struct raft_log log = {0};
    uint8_t byte = 0;
    for (uint64_t i = 1; i <= 10000; i++) {
        raft_log_append(&log, &(struct hm_entry){.term = i, .body = {&byte, 1}});
    }
    size_t peak_size = malloc_usable_size(log.entries);
    raft_log_drop(&log, 9990, 9990);
    assert_int_equal(log.count, 10);
    assert_true(malloc_usable_size(log.entries) < peak_size / 2);
    assert_int_equal(raft_log_term_at(&log, 9991), 9991);
    assert_int_equal(raft_log_term_at(&log, 10000), 10000);
    raft_log_fini(&log);
}
