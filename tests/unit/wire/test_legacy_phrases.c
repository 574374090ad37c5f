/* Pins the phrases that release 3.0 sends or expects. The literals are those of release 1.3.0: if a
 * test fails, restore the phrase. */
#include "core/wire/legacy_phrases.h"
#include "tests/unit/test.h"

TEST(test_the_phrases_of_refused_joins_are_unchanged)
{
    assert_string_equal(HM_PHRASE_CLONE_REFUSED, "does not admit a clone");
    assert_string_equal(
        HM_PHRASE_CLONE_OF,
        "a node with this identity is already running at %s; if this machine is a clone of "
        "that machine, give the clone a different `name` and an empty data directory");
}

TEST(test_the_refusal_of_a_clone_is_decoded)
{
    struct hm_bytes reason = hm_bytes_of_text(
        "c1 at 10.0.0.1:7946 does not admit a clone: a node with this identity is already running "
        "at 10.0.0.2:7946; if this machine is a clone of that machine, give the clone a different "
        "`name` and an empty data directory");
    assert_true(hm_phrase_refuses_clone(reason));
    assert_true(hm_phrase_refuses_clone_of(reason, "10.0.0.2:7946"));
    assert_false(hm_phrase_refuses_clone_of(reason, "10.0.0.2:794"));
    assert_false(hm_phrase_refuses_clone_of(reason, "10.0.0.1:7946"));
    assert_false(hm_phrase_refuses_clone(hm_bytes_of_text("permission denied")));
    assert_false(hm_phrase_refuses_clone((struct hm_bytes){0}));
}

TEST(test_the_phrase_of_a_revoked_voter_is_unchanged)
{
    assert_string_equal(HM_PHRASE_VOTER_REVOKED, "(%s) was revoked");
    struct hm_bytes summary = hm_bytes_of_text("control node b (10.0.0.2:9610) was revoked; ");
    assert_true(hm_phrase_reports_revoked_voter(summary, "10.0.0.2:9610"));
    assert_false(hm_phrase_reports_revoked_voter(summary, "10.0.0.3:9610"));
}

TEST(test_the_refusals_of_virtual_hosts_are_decoded)
{
    static const char *const reasons[] = {
        [HM_CLAIM_OBSTACLE_OTHER] = "a--take-over.example.org belongs to service web",
        [HM_CLAIM_OBSTACLE_RESERVED] = "to claim it, use `hivemind announce --take-over`",
        [HM_CLAIM_OBSTACLE_UNDECLARED] = "declare the name in the site file",
    };
    for (size_t i = 0; i < HM_COUNT(reasons); i++) {
        assert_int_equal(hm_phrase_decode_claim_obstacle(hm_bytes_of_text(reasons[i])), i);
    }
}

TEST(test_the_phrases_of_refused_leaves_are_unchanged)
{
    assert_string_equal(HM_PHRASE_NO_OTHER, "no other ");
    assert_string_equal(HM_PHRASE_QUORUM_AT_RISK, "would be no quorum");
    assert_string_equal(HM_PHRASE_LAST_VOTER, "whole control plane");
}
