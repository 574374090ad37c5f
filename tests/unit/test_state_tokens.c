/* Join tokens in the replicated state: uses, expiry, revocation, which machine becomes a control
 * node, and limits. */
#include "core/base/memory.h"
#include "core/state/join_token_rules.h"
#include "core/state/permits.h"
#include "core/wire/enroll_frames.h"
#include "tests/unit/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define TOKENS_MAX 64u
#define HOUR_MS    3600000u

/* The public key of token `number`; the cluster does not know what stands behind it. */
static struct hm_bytes key_of(uint8_t number)
{
    static uint8_t keys[256][32];
    keys[number][0] = number;
    keys[number][31] = 1;
    return (struct hm_bytes){keys[number], sizeof keys[number]};
}

/* The fixture's log time is 1000 + seq. */
static struct hm_outcome apply_at(struct hm_state *state, uint64_t time_ms,
                                  const struct hm_message *request)
{
    return apply(state, 1, time_ms - 1000, request);
}

static struct hm_outcome create(struct hm_state *state, uint64_t time_ms, uint8_t number,
                                uint32_t uses, uint32_t lasts_ms)
{
    return apply_at(state, time_ms,
                    &(struct hm_message){.kind = HM_MSG_request_token,
                                         .request_token = {.token = number,
                                                           .public_key = key_of(number),
                                                           .uses = uses,
                                                           .lasts_ms = lasts_ms}});
}

static struct hm_outcome revoke_token(struct hm_state *state, uint64_t time_ms, uint8_t number)
{
    return apply_at(
        state, time_ms,
        &(struct hm_message){.kind = HM_MSG_request_token, .request_token = {.token = number}});
}

static struct hm_message request_of(uint8_t number, uint8_t machine, const char *name)
{
    return (struct hm_message){.kind = HM_MSG_request_enroll,
                               .request_enroll = {.public_key = key_of(number),
                                                  .machine = id_of(machine),
                                                  .name = hm_name_of(name),
                                                  .addr = {.family = 4, .ip = {10, 0, 0, machine}},
                                                  .control = true}};
}

static struct hm_outcome enroll(struct hm_state *state, uint64_t time_ms, uint8_t number,
                                uint8_t machine, const char *name)
{
    struct hm_message request = request_of(number, machine, name);
    struct hm_outcome early = {.status = HM_OK};
    bool refused = hm_state_refuses_enroll(state, &request.request_enroll, time_ms, &early);
    struct hm_outcome outcome = apply_at(state, time_ms, &request);
    assert_int_equal(outcome.status, early.status); /* the leader says so without the log */
    assert_string_equal(outcome.reason, early.reason);
    assert_int_equal(refused, outcome.status != HM_OK);
    assert_int_equal(refused ? outcome.events : 0, 0);
    return outcome;
}

static bool becomes_control(const struct hm_outcome *outcome)
{
    struct hm_arena arena = {0};
    struct hm_message answer;
    assert_int_equal(outcome->status, HM_OK);
    assert_int_equal(hm_message_decode_only(outcome->data, HM_MSG_enroll_answer, &arena, &answer),
                     HM_OK);
    bool becomes = answer.enroll_answer.becomes_control;
    hm_arena_fini(&arena);
    return becomes;
}

static size_t count_records(const struct hm_state *state)
{
    struct hm_range range = hm_records_range(&hm_state_view(state)->records, HM_SCOPE_TOKENS);
    return range.end - range.first;
}

static void put_record(struct hm_state *state, uint64_t time_ms, const char *scope, const char *key)
{
    struct hm_change change = {
        .scope = hm_name_of(scope), .key = hm_bytes_of_text(key), .present = true};
    struct hm_message write = write_of(&change, NULL);
    assert_int_equal(apply_at(state, time_ms, &write).status, HM_OK);
}

static void expect_zones(struct hm_state *state, uint64_t time_ms, const char *expected)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, names);
    struct hm_message answer;
    struct hm_outcome outcome = enroll(state, time_ms, 1, 11, "a");
    assert_int_equal(hm_message_decode_only(outcome.data, HM_MSG_enroll_answer, &arena, &answer),
                     HM_OK);
    HM_EACH(answer.enroll_answer.zones, answer.enroll_answer.zones_count, zone) {
        hm_buf_printf(&names, "%.*s ", HM_TEXT(zone->name));
    }
    assert_string_equal(hm_buf_text(&names), expected);
}

/* It would write them into its file, and serve them again. */
TEST(test_a_machine_is_not_told_of_zones_that_were_given_up)
{
    struct hm_state *state = founded();
    assert_int_equal(create(state, 2000, 1, 2, HOUR_MS).status, HM_OK);
    put_record(state, 2001, HM_SCOPE_ZONES, "a");
    put_record(state, 2002, HM_SCOPE_ZONES, "a.test");
    put_record(state, 2003, HM_SCOPE_ZONES, "z");
    expect_zones(state, 2004, "a a.test z "); /* there is no DNS server */
    put_record(state, 2005, "zones_named", "a.test c1");
    expect_zones(state, 2006, "a.test ");
    free_state(state);
}

TEST(test_a_token_is_used_up)
{
    struct hm_state *state = founded();
    assert_int_equal(create(state, 2000, 1, 2, HOUR_MS).status, HM_OK);
    assert_int_equal(enroll(state, 2001, 1, 11, "a").status, HM_OK);
    /* It has not heard the answer, and asks again: nothing is new, and it is told the same. */
    struct hm_outcome again = enroll(state, 2002, 1, 11, "a");
    assert_int_equal(again.status, HM_OK);
    assert_int_equal(again.events, 0);
    assert_true(again.data.size > 0);
    assert_int_equal(enroll(state, 2003, 1, 12, "b").status, HM_OK);
    struct hm_outcome third = enroll(state, 2004, 1, 13, "c");
    assert_int_equal(third.status, HM_DENIED);
    assert_non_null(strstr(third.reason, "is used up"));
    assert_int_equal(enroll(state, 2005, 1, 12, "b").status, HM_OK);
    free_state(state);
}

/* Its node has joined, and the machine needs nothing more: who asks as it is somebody else, such as
 * a copy. That stays so when the node is gone. */
TEST(test_a_use_ends_when_its_node_joins)
{
    struct hm_state *state = founded();
    create(state, 2000, 1, 5, HOUR_MS);
    for (uint8_t i = 0; i < 2; i++) {
        struct hm_message use = request_of(1, 11 + i, i ? "b" : "a");
        use.request_enroll.control = false;
        assert_int_equal(apply_at(state, 2001, &use).status, HM_OK);
        assert_int_equal(apply_at(state, 2002, &use).status, HM_OK);
        join(state, 11 + i, i ? "b-nginx" : "a"); /* "b" has nginx alone */
        assert_int_equal(enroll(state, 2003, 1, 11 + i, i ? "b" : "a").status, HM_DENIED);
        struct hm_message leave = {.kind = HM_MSG_request_leave,
                                   .request_leave = {.id = id_of(11 + i)}};
        assert_int_equal(apply_at(state, 2004, &leave).status, HM_OK);
        struct hm_outcome copy = enroll(state, 2005, 1, 11 + i, i ? "b" : "a");
        assert_int_equal(copy.status, HM_DENIED);
        assert_non_null(strstr(copy.reason, "gives its machine nothing more"));
    }
    free_state(state);
}

TEST(test_a_token_ends)
{
    struct hm_state *state = founded();
    create(state, 2000, 1, 2, HOUR_MS);
    create(state, 2001, 2, 2, HOUR_MS);
    assert_int_equal(enroll(state, 2002, 1, 11, "a").status, HM_OK);
    struct hm_outcome late = enroll(state, 2000 + HOUR_MS, 1, 11, "a");
    assert_int_equal(late.status, HM_DENIED);
    assert_non_null(strstr(late.reason, "has expired"));
    state = (free_state(state), founded());
    create(state, 2000, 2, 2, HOUR_MS);
    assert_int_equal(revoke_token(state, 2003, 2).status, HM_OK);
    assert_int_equal(revoke_token(state, 2004, 2).events, 0);
    struct hm_outcome revoked = enroll(state, 2005, 2, 12, "b");
    assert_int_equal(revoked.status, HM_DENIED);
    assert_non_null(strstr(revoked.reason, "was revoked"));
    struct hm_outcome unknown = enroll(state, 2006, 3, 12, "b");
    assert_int_equal(unknown.status, HM_NOT_FOUND);
    assert_int_equal(revoke_token(state, 2007, 3).status, HM_NOT_FOUND);
    free_state(state);
}

/* Of ten machines that join at once two become control nodes beside the first. */
TEST(test_there_are_three_control_nodes)
{
    struct hm_state *state = founded();
    struct hm_member control = member_of(1, "c1");
    struct hm_label role = {hm_name_of("control")};
    control.roles = &role;
    control.roles_count = 1;
    apply(state, 1, 0,
          &(struct hm_message){.kind = HM_MSG_request_join, .request_join = {.member = control}});
    create(state, 2000, 1, 20, HOUR_MS);
    unsigned count = 0;
    for (uint8_t i = 0; i < 10; i++) {
        char name[8];
        snprintf(name, sizeof name, "m%u", i);
        struct hm_outcome outcome = enroll(state, 2001u + i, 1, 10 + i, name);
        count += becomes_control(&outcome);
    }
    assert_int_equal(count, 2);
    /* One that asks again is told the same. The first is let in: it is counted once. */
    struct hm_outcome again = enroll(state, 2099, 1, 10, "m0");
    assert_true(becomes_control(&again));
    struct hm_member m0 = member_of(10, "m0");
    m0.roles = &role;
    m0.roles_count = 1;
    apply(state, 10, 0,
          &(struct hm_message){.kind = HM_MSG_request_join, .request_join = {.member = m0}});
    struct hm_outcome next = enroll(state, 2101, 1, 30, "n0");
    assert_false(becomes_control(&next));
    /* The first gives the role up: another one can take its vote. */
    m0.feeds = HM_MEMBER_GIVES_UP;
    m0.boot = 2;
    apply(state, 10, 0,
          &(struct hm_message){.kind = HM_MSG_request_join, .request_join = {.member = m0}});
    struct hm_outcome heir = enroll(state, 2102, 1, 32, "n2");
    assert_true(becomes_control(&heir));
    /* The second never came: after some minutes another takes its place. */
    struct hm_outcome later = enroll(state, 2102 + 10 * 60 * 1000, 1, 31, "n1");
    assert_true(becomes_control(&later));
    free_state(state);
}

static void join_control(struct hm_state *state, uint8_t number, const char *name)
{
    struct hm_label role = {hm_name_of("control")};
    struct hm_member member = member_of(number, name);
    member.roles = &role;
    member.roles_count = 1;
    struct hm_outcome outcome = apply(
        state, number, 0,
        &(struct hm_message){.kind = HM_MSG_request_join, .request_join = {.member = member}});
    assert_int_equal(outcome.status, HM_OK);
}

/* It came a minute ago and is gone: it is not on its way, and the next machine takes its place. */
TEST(test_a_lost_control_node_is_replaced)
{
    struct hm_state *state = founded();
    join_control(state, 1, "c1");
    create(state, 2000, 1, 20, HOUR_MS);
    for (uint8_t i = 2; i <= 3; i++) {
        char name[8];
        snprintf(name, sizeof name, "c%u", i);
        struct hm_outcome told = enroll(state, 2000u + i, 1, i, name);
        assert_true(becomes_control(&told));
        join_control(state, i, name);
    }
    struct hm_outcome fourth = enroll(state, 2010, 1, 4, "c4");
    assert_false(becomes_control(&fourth));
    struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(2)}};
    assert_int_equal(apply_at(state, 2011, &leave).status, HM_OK);
    struct hm_outcome next = enroll(state, 2012, 1, 5, "c5");
    assert_true(becomes_control(&next));
    struct hm_outcome after = enroll(state, 2013, 1, 6, "c6"); /* c5 is on its way */
    assert_false(becomes_control(&after));
    /* Another machine with the name of the one on its way stands for it. */
    struct hm_outcome anew = enroll(state, 2014, 1, 7, "c5");
    assert_true(becomes_control(&anew));
    free_state(state);
}

/* A control node has asked for other names, and has stayed as it was. */
TEST(test_a_control_node_that_asks_is_counted_once)
{
    struct hm_state *state = founded();
    join_control(state, 1, "c1");
    for (uint8_t token = 1; token <= 2; token++) {
        struct hm_message rename = request_of(token, 1, "other");
        rename.request_enroll.addr = member_of(1, "c1").addr;
        create(state, 2000u + 2u * token, token, 20, HOUR_MS);
        assert_int_equal(apply_at(state, 2001u + 2u * token, &rename).status, HM_OK);
    }
    for (uint8_t i = 2; i <= 4; i++) {
        char name[8];
        snprintf(name, sizeof name, "c%u", i);
        struct hm_outcome told = enroll(state, 2010u + i, 1, i, name);
        assert_int_equal(becomes_control(&told), i <= 3);
    }
    free_state(state);
}

TEST(test_a_name_is_one_machines)
{
    struct hm_state *state = founded();
    join(state, 5, "web");
    create(state, 2000, 1, 5, HOUR_MS);
    struct hm_outcome taken = enroll(state, 2001, 1, 6, "WEB");
    assert_int_equal(taken.status, HM_NAME_TAKEN);
    assert_non_null(strstr(taken.reason, "held by the node at 10.0.0.5:9610"));
    assert_int_equal(enroll(state, 2002, 1, 5, "web").status, HM_OK); /* it was set up anew */
    assert_int_equal(enroll(state, 2003, 1, 7, "no_label").status, HM_BAD_ARGUMENT);
    free_state(state);
}

static size_t count_tokens(const struct hm_state *state, uint64_t time_ms)
{
    struct hm_arena arena = {0};
    struct hm_tokens_reply reply = {0};
    hm_view_tokens(hm_state_view(state), time_ms, &arena, &reply);
    hm_arena_fini(&arena);
    return reply.tokens_count;
}

TEST(test_there_are_only_so_many)
{
    struct hm_state *state = founded();
    for (uint8_t i = 0; i < TOKENS_MAX; i++) {
        assert_int_equal(create(state, 2000u + i, i, 1, HOUR_MS).status, HM_OK);
    }
    struct hm_outcome outcome = create(state, 3000, 100, 1, HOUR_MS);
    assert_int_equal(outcome.status, HM_DENIED);
    assert_non_null(strstr(outcome.reason, "token revoke"));
    assert_int_equal(enroll(state, 3001, 7, 1, "a").status, HM_OK);
    assert_int_equal(create(state, 3002, 100, 1, HOUR_MS).status, HM_OK); /* for number 7 */
    assert_int_equal(enroll(state, 3003, 7, 1, "a").status, HM_NOT_FOUND);
    assert_int_equal(count_tokens(state, 3003), TOKENS_MAX);
    assert_int_equal(count_records(state), TOKENS_MAX);
    /* A day after their end all are gone. */
    uint64_t later = 4000 + 25 * HOUR_MS;
    assert_int_equal(create(state, later, 101, 1, HOUR_MS).status, HM_OK);
    assert_int_equal(count_records(state), 1);
    free_state(state);
}

TEST(test_what_is_no_token_is_refused)
{
    struct hm_state *state = founded();
    assert_int_equal(create(state, 2000, 1, 0, HOUR_MS).status, HM_BAD_ARGUMENT);
    assert_int_equal(create(state, 2001, 1, 1001, HOUR_MS).status, HM_BAD_ARGUMENT);
    assert_int_equal(create(state, 2002, 1, 1, HM_STATE_TOKEN_LASTS_MS + 1).status,
                     HM_BAD_ARGUMENT);
    assert_int_equal(create(state, 2003, 1, 1, HOUR_MS).status, HM_OK);
    assert_int_equal(create(state, 2004, 1, 1, HOUR_MS).events, 0);
    uint8_t other[32] = {1};
    assert_int_equal(apply_at(state, 2005,
                              &(struct hm_message){.kind = HM_MSG_request_token,
                                                   .request_token = {.token = 1,
                                                                     .public_key = {other, 32},
                                                                     .uses = 1,
                                                                     .lasts_ms = HOUR_MS}})
                         .status,
                     HM_EXISTS);
    /* Others do not write that scope. */
    struct hm_change change = {.scope = hm_name_of(HM_SCOPE_TOKENS),
                               .key = hm_bytes_of_text("00000001"),
                               .present = false};
    struct hm_message write = write_of(&change, NULL);
    assert_int_equal(apply_at(state, 2006, &write).status, HM_DENIED);
    /* Nobody but a member makes one. */
    assert_int_equal(
        apply(state, 9, 0,
              &(struct hm_message){.kind = HM_MSG_request_token, .request_token = {.token = 1}})
            .status,
        HM_REMOVED);
    free_state(state);
}

/* What was used up or revoked behind a restored backup, or unknown to a survivor, is not known. */
TEST(test_a_recovery_ends_them)
{
    struct hm_state *state = founded();
    create(state, 2000, 1, 2, HOUR_MS);
    enroll(state, 2001, 1, 11, "a");
    struct hm_buf snapshot = {0};
    hm_state_machine.snapshot(state, &snapshot);
    struct hm_state *other = new_state();
    assert_int_equal(hm_state_machine.install(other, hm_buf_view(&snapshot)), HM_OK);
    assert_int_equal(count_records(other), 2);
    struct hm_member survivor = member_of(1, "c1");
    apply(other, 1, 0,
          &(struct hm_message){.kind = HM_MSG_request_recover,
                               .request_recover = {.history = id_of(5), .survivor = survivor}});
    assert_int_equal(count_records(other), 0);
    hm_buf_fini(&snapshot);
    free_state(other);
    free_state(state);
}

/* With any role but host a member may carry the state, and so keep and change devices. */
TEST(test_allowing_all_devices_gives_no_member_a_role)
{
    struct hm_state *state = founded();
    struct hm_node_with_key founder = {.id = id_of(1), .key = {{[8] = 1}}};
    struct hm_label lite = {hm_name_of(HM_ROLE_LITE)};
    struct hm_member asker = member_of(1, "c1");
    struct hm_member allowed;
    struct hm_role_set roles;
    asker.roles = &lite;
    asker.roles_count = 1;
    asker.feeds = HM_MEMBER_CARRIES_STATE;
    assert_int_equal(
        apply(state, 1, 0, &HM_MSG(request_secure, .nodes = &founder, .nodes_count = 1)).status,
        HM_OK);
    assert_int_equal(
        apply(state, 1, 0, &HM_MSG(request_allow, .roles = &lite, .roles_count = 1)).status, HM_OK);
    assert_true(hm_permits_restrict(hm_state_view(state), &asker, &roles, &allowed));
    assert_int_equal(allowed.roles_count + allowed.feeds, 0);
    free_state(state);
}

/* A longer answer would not be sent, and no machine could join. */
static void expect_largest_answer_fits(uint8_t controls, int zone_bytes)
{
    struct hm_state *state = founded();
    struct hm_label control = {hm_name_of("control")};
    struct hm_node_with_key nodes[9];
    struct hm_label roles[8];
    char text[HM_DOMAIN_MAX];
    for (uint8_t i = 1; i <= controls; i++) {
        snprintf(text, sizeof text, "c%d", i);
        struct hm_member member = member_of(i, text);
        member.addr = (struct hm_addr){.family = 6, .ip = {0xfd, [15] = i}, .port = 65535};
        member.roles = &control;
        member.roles_count = 1;
        assert_int_equal(apply(state, 1, 0, &HM_MSG(request_join, member)).status, HM_OK);
        nodes[i - 1] = (struct hm_node_with_key){.id = id_of(i), .key = {{[8] = i}}};
    }
    for (unsigned i = 0; i < HM_COUNT(roles); i++) {
        snprintf(text, sizeof text, "r%030u", i);
        roles[i].name = hm_name_of(text);
        snprintf(text, sizeof text, "%0*u", zone_bytes, i);
        put_record(state, 2000 + i, HM_SCOPE_ZONES, text);
    }
    assert_int_equal(apply(state, 1, 0, &HM_MSG(request_secure, nodes, controls)).status, HM_OK);
    struct hm_message request =
        HM_MSG(request_token, .token = 1, .public_key = key_of(1), .uses = 1, .lasts_ms = HOUR_MS,
               .roles = roles, .roles_count = 8);
    assert_int_equal(apply_at(state, 3000, &request).status, HM_OK);
    request = request_of(1, 11, "a");
    request.request_enroll.addr.family = 6;
    struct hm_outcome outcome = apply_at(state, 3001, &request);
    assert_int_equal(outcome.status, HM_OK);
    assert_in_range(outcome.data.size, 600,
                    HM_ENROLL_REPLY_MAX - 9); /* a real cluster id is longer */
    free_state(state);
}

TEST(test_the_largest_answer_fits_into_its_datagram)
{
    for (uint8_t controls = 1; controls <= 9; controls++) {
        for (int zone_bytes = 36; zone_bytes <= 63; zone_bytes++) {
            expect_largest_answer_fits(controls, zone_bytes);
        }
    }
}
