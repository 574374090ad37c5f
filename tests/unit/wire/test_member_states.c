/* Tests the keywords of a listed member's state. */
#include "core/wire/member_states.h"
#include "tests/unit/test.h"

TEST(the_keywords_keep_the_order_of_the_previous_release)
{
    HM_LOCAL(hm_arena, arena);
    unsigned states =
        HM_MEMBER_IS_ALIVE | HM_MEMBER_IS_LEADER | HM_MEMBER_IS_VOTER | HM_MEMBER_IS_SELF;
    assert_true(hm_text_is(hm_member_states_encode(states, &arena), "self,voter,leader,alive"));
}

TEST(only_a_whole_keyword_is_a_state)
{
    const struct hm_bytes states = hm_bytes_of_text("self,nonvoter,,keepalive,suspect");
    assert_true(hm_member_states_have(states, HM_MEMBER_IS_SELF));
    assert_true(hm_member_states_have(states, HM_MEMBER_IS_SUSPECT));
    assert_false(hm_member_states_have(states, HM_MEMBER_IS_VOTER));
    assert_false(hm_member_states_have(states, HM_MEMBER_IS_ALIVE));
    assert_false(hm_member_states_have((struct hm_bytes){0}, HM_MEMBER_IS_ALIVE));
}
