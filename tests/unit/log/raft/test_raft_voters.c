/* Tests quorums and voter changes against their definitions, exhaustively for small clusters. */
#include <string.h>

#include "core/log/raft/raft_internal.h"
#include "tests/unit/test.h"

#define VOTERS_MAX 7u
#define NODES      4u /* number of nodes in the voter change tests */

static struct hm_voter voter(unsigned number, bool voting)
{
    return (struct hm_voter){.id = {{(uint8_t)(number + 1)}}, .voting = voting};
}

/* Returns the highest value that a majority of the voters has reached, or 0 if there are no
 * voters. */
static uint64_t by_definition(const struct hm_voter *voters, unsigned count, const uint64_t *values)
{
    uint64_t best = 0;
    unsigned voting = 0;
    for (unsigned i = 0; i < count; i++) {
        voting += voters[i].voting;
    }
    for (unsigned i = 0; i < count; i++) {
        unsigned reach = 0;
        for (unsigned j = 0; j < count; j++) {
            reach += voters[j].voting && values[j] >= values[i];
        }
        best = 2 * reach > voting && values[i] > best ? values[i] : best;
    }
    return voting ? best : 0;
}

/* Tests every vector of match indexes for up to seven voters. With as many distinct values as
 * voters, this covers every order, including ties. A learner that is ahead of all voters makes
 * no difference. */
TEST(test_the_quorum_index_is_correct_for_all_match_vectors)
{
    for (unsigned count = 1; count <= VOTERS_MAX; count++) {
        struct hm_voter voters[VOTERS_MAX + 1];
        uint64_t values[VOTERS_MAX + 1];
        unsigned learner = count / 2;
        unsigned vectors = 1;
        for (unsigned i = 0; i < count; i++) {
            vectors *= count;
        }
        for (unsigned i = 0; i <= count; i++) {
            voters[i] = voter(i, i != learner);
        }
        for (unsigned vector = 0; vector < vectors; vector++) {
            unsigned rest = vector;
            for (unsigned i = 0; i <= count; i++) {
                values[i] = i == learner ? 100 : rest % count;
                rest /= i == learner ? 1 : count;
            }
            uint64_t wanted = by_definition(voters, count + 1, values);
            assert_int_equal(raft_voters_quorum(voters, count + 1, values), wanted);
        }
    }
}

/* Tests every configuration of up to six voters and learners, with every set of granted votes. */
TEST(test_elections_are_correct_for_all_configurations)
{
    for (unsigned count = 1; count < VOTERS_MAX; count++) {
        for (unsigned sets = 0; sets < 1u << (2 * count); sets++) {
            struct hm_voter voters[VOTERS_MAX];
            unsigned voting = 0;
            unsigned yes = 0;
            for (unsigned i = 0; i < count; i++) {
                voters[i] = voter(i, sets >> i & 1);
                voting += voters[i].voting;
                yes += voters[i].voting && (sets >> (count + i) & 1);
            }
            assert_int_equal(raft_voters_won(voters, count, sets >> count),
                             voting && 2 * yes > voting);
            assert_int_equal(raft_voters_valid(voters, count), voting > 0);
        }
    }
}

/* Bit i: node i votes. */
static unsigned voting_of(const struct hm_voter *voters, uint32_t count)
{
    unsigned set = 0;
    for (uint32_t i = 0; i < count; i++) {
        set |= voters[i].voting ? 1u << (voters[i].id.bytes[0] - 1) : 0;
    }
    return set;
}

static bool is_majority(unsigned set, unsigned of)
{
    return 2 * __builtin_popcount(set & of) > __builtin_popcount(of);
}

static bool all_quorums_meet(unsigned before, unsigned after)
{
    for (unsigned one = 0; one < 1u << NODES; one++) {
        for (unsigned other = 0; other < 1u << NODES; other++) {
            if (is_majority(one, before) && is_majority(other, after) &&
                (one & other & before & after) == 0) {
                return false;
            }
        }
    }
    return true;
}

static raft_voters_change *const changes[] = {raft_voters_add, raft_voters_promote,
                                              raft_voters_remove};

/* Encodes a configuration of four nodes as a number. Each node is absent, a learner or a voter. */
static unsigned number_of(const struct hm_voter *voters, uint32_t count)
{
    unsigned number = 0;
    for (unsigned node = NODES; node > 0; node--) {
        struct hm_id id = voter(node - 1, false).id;
        uint32_t at = raft_voters_find(voters, count, &id);
        number = number * 3 + (at == count ? 0 : voters[at].voting ? 2 : 1);
    }
    return number;
}

struct configuration {
    bool seen;
    struct hm_voter voters[HM_RAFT_VOTERS_MAX];
    uint32_t count;
};

/* Covers all sequences of changes among four nodes, by trying every step from every reachable
 * configuration. */
TEST(test_every_sequence_of_voter_changes_is_safe)
{
    static struct configuration all[81];
    unsigned queue[81];
    unsigned queued = 0;
    struct hm_voter first_member = voter(0, true);
    unsigned first = number_of(&first_member, 1);
    all[first] = (struct configuration){.seen = true, .voters = {first_member}, .count = 1};
    queue[queued++] = first;
    unsigned steps = 0;
    for (unsigned done = 0; done < queued; done++) {
        const struct configuration *before = &all[queue[done]];
        for (unsigned step = 0; step < 3 * NODES; step++) {
            struct configuration after = *before;
            struct hm_peer peer = {.id = voter(step / 3, false).id};
            enum hm_status status = changes[step % 3](after.voters, &after.count, &peer);
            if (status != HM_OK) {
                assert_int_equal(after.count, before->count);
                assert_memory_equal(after.voters, before->voters, sizeof after.voters);
                continue;
            }
            steps++;
            unsigned old = voting_of(before->voters, before->count);
            unsigned new = voting_of(after.voters, after.count);
            assert_true(raft_voters_valid(after.voters, after.count));
            assert_int_equal((old ^ new) & ~(1u << step / 3), 0);
            assert_true(all_quorums_meet(old, new));
            unsigned number = number_of(after.voters, after.count);
            if (!all[number].seen) {
                after.seen = true;
                all[number] = after;
                queue[queued++] = number;
            }
        }
    }
    assert_int_equal(queued, 81 - 16); /* all configurations with a voter */
    assert_true(steps > queued);
}

TEST(test_invalid_voter_changes_are_rejected)
{
    struct hm_voter voters[HM_RAFT_VOTERS_MAX] = {voter(0, true)};
    uint32_t count = 1;
    struct hm_peer empty_peer = {{{0}}, {0}};
    struct hm_peer first_member = {.id = voters[0].id};
    assert_int_equal(raft_voters_add(voters, &count, &empty_peer), HM_BAD_ARGUMENT);
    assert_int_equal(raft_voters_add(voters, &count, &first_member), HM_EXISTS);
    assert_int_equal(raft_voters_promote(voters, &count, &first_member), HM_EXISTS);
    assert_int_equal(raft_voters_remove(voters, &count, &first_member), HM_BAD_ARGUMENT);
    while (count < HM_RAFT_VOTERS_MAX) {
        struct hm_peer more = {.id = voter(count, false).id};
        assert_int_equal(raft_voters_promote(voters, &count, &more), HM_NOT_FOUND);
        assert_int_equal(raft_voters_remove(voters, &count, &more), HM_NOT_FOUND);
        assert_int_equal(raft_voters_add(voters, &count, &more), HM_OK);
    }
    struct hm_peer last = {.id = voter(count, false).id};
    assert_int_equal(raft_voters_add(voters, &count, &last), HM_FULL);
    struct hm_peer moved = {.id = voters[3].id, .addr = {.family = 4, .ip = {10}, .port = 9}};
    assert_int_equal(raft_voters_add(voters, &count, &moved), HM_OK);
    assert_true(hm_addr_equal(&voters[3].addr, &moved.addr));
    assert_int_equal(count, HM_RAFT_VOTERS_MAX);
}

/* A node without a log gets vote requests from nodes that a recovery left behind. It still
 * follows the recovered nodes. */
TEST(test_a_node_without_a_log_follows_a_recovery)
{
    struct hm_peer left_behind = {.id = {{2}}};
    struct hm_peer recovered = {.id = {{3}}};
    const uint64_t generation = (UINT64_C(65537) << 32) + 5;
    struct hm_raft *raft =
        hm_raft_new(&(struct hm_raft_config){.self = {.id = {{1}}}, .seed = 7}, 0);
    struct hm_message request = {
        .kind = HM_MSG_vote_request,
        .vote_request = {.term = 4, .last_index = 9, .last_term = 3, .transfer = true}};
    assert_int_equal(hm_raft_input(raft, 10, &left_behind, &request), HM_OK);
    assert_int_equal(hm_raft_term(raft), 4);
    struct hm_message append = {
        .kind = HM_MSG_append,
        .append = {.generation = generation, .term = 5, .prev_index = 7, .prev_term = 5}};
    assert_int_equal(hm_raft_input(raft, 20, &recovered, &append), HM_OK);
    assert_int_equal(hm_raft_generation(raft), generation);
    struct hm_id leader = hm_raft_leader(raft);
    assert_true(hm_id_equal(&leader, &recovered.id));
    /* From then on, it ignores the nodes that were left behind. */
    request.vote_request.term = 9;
    assert_int_equal(hm_raft_input(raft, 30, &left_behind, &request), HM_OK);
    assert_int_equal(hm_raft_term(raft), 5);
    hm_raft_free(raft);
}

/* A bootstrap that a power failure interrupted is repeated. A node that has seen a term must not
 * bootstrap, because it may have voted in that term, unless the term belongs to an obsolete
 * generation. */
TEST(test_an_empty_log_is_bootstrapped)
{
    struct hm_voter self = voter(1, true);
    const uint64_t generation = (UINT64_C(65537) << 32) + 5;
    for (uint64_t term = 0; term <= 2; term++) {
        for (int newer = 0; newer <= 1; newer++) {
            struct hm_raft *raft =
                hm_raft_new(&(struct hm_raft_config){.self = {.id = self.id}, .seed = 7}, 0);
            struct hm_message hard = {.kind = HM_MSG_log_hard_state,
                                      .log_hard_state = {.term = term, .vote = {{2}}}};
            assert_int_equal(hm_raft_restore(raft, &hard), HM_OK);
            bool may = newer || term < 2;
            assert_int_equal(hm_raft_bootstrap_with(raft, 10, newer ? generation : 0, &self, 1),
                             may ? HM_OK : HM_EXISTS);
            assert_int_equal(hm_raft_last_index(raft), may);
            assert_int_equal(hm_raft_generation(raft), newer ? generation : 0);
            assert_int_equal(hm_raft_bootstrap_with(raft, 20, generation, &self, 1),
                             may ? HM_EXISTS : HM_OK);
            hm_raft_free(raft);
        }
    }
}
