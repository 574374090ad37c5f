/* Tests changes to a federation's list of data centers (DCs). simulation.c tests complete DCs. */
#include "modules/roles/dc/federation_list.h"
#include "tests/unit/test.h"

#include <string.h>

/* Of two lists with the same number, one may be forged. A forged list must not affect the
 * entries of other DCs. */
TEST(test_a_forged_list_does_not_affect_other_entries)
{
    struct hm_dc_site sites[3] = {{.name = hm_name_of("a")}, {.name = hm_name_of("b")}};
    struct hm_dc_site forged[3] = {{.name = hm_name_of("x")}, {.name = hm_name_of("y")}};
    struct hm_dc_record own = {.list = {.number = 2, .sites = sites, .sites_count = 2}};
    struct hm_addr addr = {.family = 4};
    forged[2] = (struct hm_dc_site){hm_name_of("b"), &addr, 1};
    struct hm_dc_list list = {.number = 2, .sites = forged, .sites_count = 3};
    hm_dc_learn_addrs(&own, &list, &forged[2].name);
    assert_ptr_equal(sites[1].addrs, &addr);
    hm_dc_learn_addrs(&own, &list, &forged[1].name);
    assert_string_equal(sites[0].name.text, "a");
    assert_int_equal(sites[2].name.size, 0);

    /* A name with shell metacharacters is also rejected. */
    HM_LOCAL(hm_arena, arena);
    list.number = 3;
    own.list.federation = list.federation = 1;
    forged[0].name = hm_name_of("$(reboot)");
    hm_dc_receive_reply(&own, &sites[1].name, &list, &arena);
    assert_int_equal(own.list.number, 2);

    /* So is a duplicate name, which no command could remove. */
    forged[0].name = forged[1].name;
    assert_true(hm_dc_is_forged(&list));

    /* So is a list whose number is so high that no later list could supersede it. */
    own.name = sites[0].name;
    list = (struct hm_dc_list){1, HM_DC_NO_LIST - 1, sites[1].name, sites, 2};
    hm_dc_receive_reply(&own, &sites[1].name, &list, &arena);
    assert_int_equal(own.list.number, 2);
    list.number = 2 + HM_DC_LOST;
    hm_dc_receive_reply(&own, &sites[1].name, &list, &arena);
    assert_int_equal(own.list.number, 2 + HM_DC_LOST);
}

/* Two DCs have declared each other lost. When one DC leaves in order to rejoin, it accepts the
 * other DC's list, regardless of the list's number. */
TEST(test_two_dcs_that_declared_each_other_lost_can_reunite)
{
    struct hm_dc_site sites[2] = {{.name = hm_name_of("a")}, {.name = hm_name_of("b")}};
    struct hm_dc_list left = {.federation = 7, .number = 1003, .by = sites[1].name};
    struct hm_dc_record own = {.name = sites[1].name, .left = &left, .left_count = 1};
    struct hm_dc_request request = {.what = HM_DC_PROMISE,
                                    .from = sites[0].name,
                                    .to = sites[1].name,
                                    .list = {7, 1002, sites[0].name, sites, 1}};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    /* This list does not include the DC yet. */
    hm_dc_receive_reply(&own, &request.from, &request.list, &arena);
    assert_int_equal(own.state, HM_DC_INVITED);
    request.list.number++;
    request.list.sites_count++;
    hm_dc_receive_reply(&own, &request.from, &request.list, &arena);
    assert_int_equal(own.state, HM_DC_MEMBER);
}

/* Two DCs have declared each other lost. One requests to add the other, which refuses,
 * regardless of whose list has the higher number. Only a DC in this DC's own list can remove it. */
TEST(test_a_refusal_removes_no_dc)
{
    struct hm_dc_site sites[2] = {{.name = hm_name_of("a")}, {.name = hm_name_of("b")}};
    struct hm_dc_record own = {.name = sites[1].name,
                               .state = HM_DC_MEMBER,
                               .list = {7, 1002, sites[1].name, sites + 1, 1}};
    struct hm_dc_request request = {.what = HM_DC_RELEASE,
                                    .from = sites[0].name,
                                    .to = sites[1].name,
                                    .list = {7, 1004, sites[0].name, sites, 1}};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    hm_dc_receive_reply(&own, &request.from, &request.list, &arena);
    assert_int_equal(own.state, HM_DC_MEMBER);
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    assert_int_equal(own.state, HM_DC_MEMBER);
    own.list = (struct hm_dc_list){7, 2, sites[0].name, sites, 2};
    hm_dc_receive_reply(&own, &request.from, &request.list, &arena);
    assert_int_equal(own.state, HM_DC_STANDALONE);
}

/* After a withdrawn invitation, the DC keeps its name, and later lists do not bring it back. */
TEST(test_a_withdrawn_invitation_stays_withdrawn)
{
    struct hm_dc_site sites[2] = {{.name = hm_name_of("a")}, {.name = hm_name_of("b")}};
    struct hm_dc_list left = {.federation = 7, .number = HM_DC_NO_LIST, .by = sites[1].name};
    struct hm_dc_record own = {.name = sites[1].name, .left = &left, .left_count = 1};
    struct hm_dc_request request = {.what = HM_DC_PROMISE,
                                    .from = sites[0].name,
                                    .to = hm_name_of("new"),
                                    .list = {7, 3, sites[0].name, sites, 2}};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    request.what = HM_DC_RELEASE;
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    assert_string_equal(own.name.text, "b");
    request = (struct hm_dc_request){HM_DC_COMPARE, request.from, own.name, .list = request.list};
    request.list.number = 1003;
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    assert_int_equal(own.state, HM_DC_STANDALONE);
}

/* A DC that is listed twice counts once when checking that the remaining DCs are a majority. */
TEST(test_a_dc_that_is_listed_twice_counts_once)
{
    struct hm_dc_site sites[4] = {{.name = hm_name_of("a")},
                                  {.name = hm_name_of("b")},
                                  {.name = hm_name_of("c")},
                                  {.name = hm_name_of("d")}};
    const struct hm_name gone[] = {sites[1].name, sites[2].name, sites[3].name, sites[3].name,
                                   sites[3].name};
    struct hm_dc_record own = {
        .name = sites[0].name, .state = HM_DC_MEMBER, .list = {1, 2, sites[0].name, sites, 4}};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    assert_int_equal(hm_dc_plan(&own,
                                &(struct hm_dc_change){.gone = gone, .gone_count = 5, .lost = true},
                                &arena, &why),
                     HM_DENIED);
    assert_string_equal(hm_buf_text(&why), "d is specified twice");
    /* Two of four DCs cannot continue alone either, because the other two might do the same. */
    assert_int_equal(hm_dc_plan(&own,
                                &(struct hm_dc_change){.gone = gone, .gone_count = 2, .lost = true},
                                &arena, &why),
                     HM_DENIED);
}

/* Messages may be delayed or duplicated. A DC's earlier request must not undo its current
 * request. */
TEST(test_an_older_request_does_not_undo_a_newer_request)
{
    struct hm_dc_site sites[2] = {{.name = hm_name_of("a")}, {.name = hm_name_of("b")}};
    struct hm_dc_record own = {
        .name = sites[1].name, .state = HM_DC_MEMBER, .list = {7, 2, sites[0].name, sites, 2}};
    struct hm_dc_request request = {.what = HM_DC_PROMISE,
                                    .from = sites[0].name,
                                    .to = sites[1].name,
                                    .change = 5,
                                    .list = own.list};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    request.change = 4;
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_DENIED);
    request.what = HM_DC_RELEASE;
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    assert_true(own.state == HM_DC_REVIEW && own.change == 5);
    request.change = 5;
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    assert_int_equal(own.state, HM_DC_MEMBER);

    /* Of two concurrent changes, the same change wins everywhere. */
    request.list.by = sites[1].name;
    hm_dc_receive_reply(&own, &sites[0].name, &request.list, &arena);
    assert_string_equal(own.list.by.text, "b");
    request.list.by = sites[0].name;
    hm_dc_receive_reply(&own, &sites[0].name, &request.list, &arena);
    assert_string_equal(own.list.by.text, "b");
}

/* A leaving DC keeps the list until another DC has received it. Lists that the DC left earlier
 * are not restored. */
TEST(test_a_leaving_dc_notifies_others)
{
    struct hm_dc_site sites[2] = {{.name = hm_name_of("a")}, {.name = hm_name_of("b")}};
    struct hm_dc_list left = {.federation = 7, .number = 9, .by = sites[1].name};
    struct hm_dc_record own = {.name = sites[0].name,
                               .state = HM_DC_MEMBER,
                               .list = {8, 2, sites[0].name, sites, 2},
                               .left = &left,
                               .left_count = 1};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    assert_int_equal(hm_dc_plan(&own,
                                &(struct hm_dc_change){.gone = &sites[0].name, .gone_count = 1},
                                &arena, &why),
                     HM_OK);
    hm_dc_decide(&own, &arena);
    assert_true(own.state == HM_DC_LEAVING && own.list.number == 3);
    struct hm_dc_list theirs = own.list;
    hm_dc_receive_reply(&own, &sites[1].name, &theirs, &arena);
    assert_int_equal(own.state, HM_DC_STANDALONE);
    theirs = (struct hm_dc_list){7, 8, sites[1].name, sites, 2};
    hm_dc_receive_reply(&own, &sites[1].name, &theirs, &arena);
    assert_int_equal(own.state, HM_DC_STANDALONE);
}

/* A DC that left without the others' approval rejoins only when one of them invites it. */
TEST(test_a_dc_that_left_rejoins_only_by_invitation)
{
    struct hm_dc_site sites[3] = {
        {.name = hm_name_of("a")}, {.name = hm_name_of("b")}, {.name = hm_name_of("c")}};
    const struct hm_name gone[] = {sites[0].name, sites[1].name, sites[2].name};
    struct hm_dc_record own = {
        .name = sites[0].name, .state = HM_DC_MEMBER, .list = {1, 2, sites[0].name, sites, 3}};
    struct hm_dc_request request = {
        .what = HM_DC_COMPARE, .from = sites[1].name, .to = sites[0].name, .list = own.list};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    assert_int_equal(hm_dc_plan(&own,
                                &(struct hm_dc_change){.gone = gone, .gone_count = 3, .lost = true},
                                &arena, &why),
                     HM_OK);
    for (uint32_t i = 0; i <= 3; i++) {
        assert_null(hm_dc_approver(&own, i));
    }
    hm_dc_decide(&own, &arena);
    for (uint64_t number = 2; number < 4 * HM_DC_LOST; number += HM_DC_LOST) {
        request.list.number = number;
        assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
        assert_int_equal(own.state, HM_DC_STANDALONE);
    }
    request.what = HM_DC_PROMISE;
    request.list = (struct hm_dc_list){1, 9, sites[1].name, sites + 1, 2};
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    request.what = HM_DC_COMPARE;
    request.list = (struct hm_dc_list){1, 10, sites[1].name, sites, 3};
    assert_int_equal(hm_dc_receive(&own, &request, &arena, &why), HM_OK);
    assert_int_equal(own.state, HM_DC_MEMBER);
}

TEST(test_a_request_is_bound_to_its_addressee)
{
    struct hm_dc_site sites[] = {
        {.name = hm_name_of("ber")}, {.name = hm_name_of("sto")}, {.name = hm_name_of("par")}};
    struct hm_dc_list list = {7, 3, sites[0].name, sites, 3};
    const struct hm_dc_record member = {.name = sites[2].name, .state = HM_DC_MEMBER, .list = list};
    const struct hm_dc_record restored = {.name = hm_name_of("dc-0")};
    struct hm_dc_list left = {7, 2, sites[0].name};
    struct hm_dc_record former = {.name = sites[2].name, .left = &left, .left_count = 1};
    struct hm_dc_request request = {.from = sites[0].name, .list = list};
    for (request.what = HM_DC_COMPARE; request.what <= HM_DC_RELEASE; request.what++) {
        request.to = sites[1].name;
        assert_false(hm_dc_is_addressee(&member, &request));
        assert_false(hm_dc_is_addressee(&former, &request));
        assert_true(hm_dc_is_addressee(&restored, &request));
        request.to = sites[2].name;
        assert_true(hm_dc_is_addressee(&member, &request));
        assert_true(hm_dc_is_addressee(&former, &request));
    }

    /* A former member is invited under a new name. The list arrives after the invitation expired.
     */
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    request.what = HM_DC_PROMISE;
    request.to = hm_name_of("paris");
    assert_true(hm_dc_is_addressee(&former, &request));
    assert_int_equal(hm_dc_receive(&former, &request, &arena, &why), HM_OK);
    hm_dc_release(&former);
    request.what = HM_DC_COMPARE;
    assert_true(hm_dc_is_addressee(&former, &request));
}
