/* Tests the records of departed machines. */
#include "core/state/membership/departure_rules.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>

static struct hm_state *found_with_hosts(void)
{
    struct hm_state *state = founded();
    assert_int_equal(join(state, 2, "h2").status, HM_OK);
    assert_int_equal(join(state, 3, "h3").status, HM_OK);
    return state;
}

static void fail_member(struct hm_state *state, uint8_t number)
{
    struct hm_node_ref node = {id_of(number)};
    const struct hm_message request = HM_MSG(request_fail, .nodes = &node, .nodes_count = 1);
    assert_int_equal(apply(state, 1, 0, &request).status, HM_OK);
}

static void emit_event(struct hm_state *state, const char *name, const char *data)
{
    const struct hm_message request =
        HM_MSG(request_emit, .name = hm_bytes_of_text(name), .data = hm_bytes_of_text(data));
    assert_int_equal(apply(state, 1, 0, &request).status, HM_OK);
}

static bool has_record(const struct hm_state *state, struct hm_id id)
{
    return hm_records_of_host(&state->view.records, HM_SCOPE_DEPARTED, &id) != NULL;
}

/* The lists of the result are not valid. */
static struct hm_departure read_departure(const struct hm_state *state, uint8_t number)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_id id = id_of(number);
    struct hm_departure departure;
    assert_true(hm_departure_find(&state->view.records, &id, &arena, &departure));
    return departure;
}

TEST(test_a_record_outlasts_the_events_and_ends_with_the_return)
{
    struct hm_state *state = found_with_hosts();
    fail_member(state, 2);
    for (unsigned i = 0; i < HM_STATE_EVENTS_MAX; i++) {
        emit_event(state, "deploy", "v7");
    }
    struct hm_departure departure = read_departure(state, 2);
    assert_string_equal(departure.name.text, "h2");
    assert_true(hm_departure_is_missing(&departure));
    assert_int_equal(join(state, 2, "h2").status, HM_OK);
    assert_false(has_record(state, id_of(2)));
    free_state(state);
}

TEST(test_a_successor_and_a_dismissal_only_mark_a_record)
{
    struct hm_state *state = found_with_hosts();
    fail_member(state, 2);
    fail_member(state, 3);
    assert_int_equal(join(state, 4, "H2").status, HM_OK);
    assert_true(read_departure(state, 2).has_successor);
    assert_false(read_departure(state, 3).is_dismissed);
    emit_event(state, HM_FORGET_EVENT, "h3");
    assert_true(read_departure(state, 3).is_dismissed);
    fail_member(state, 4);
    assert_false(has_record(state, id_of(2)));
    free_state(state);
}

static struct hm_id depart(struct hm_state *state, unsigned number, const char *role)
{
    char name[16];
    snprintf(name, sizeof name, "m%u", number);
    struct hm_label label = {hm_name_of(role)};
    const struct hm_member member = {.id = {{(uint8_t)(number >> 8), (uint8_t)number, 1}},
                                     .name = hm_name_of(name),
                                     .addr = member_of(2, name).addr,
                                     .roles = &label,
                                     .roles_count = 1};
    hm_departure_rules_remove_member(state, &member, HM_REMOVAL_FAILED, &(struct hm_outcome){0});
    return member.id;
}

TEST(test_the_oldest_plain_hosts_are_evicted_first)
{
    struct hm_state *state = founded();
    const struct hm_id control = depart(state, 0, "control");
    const struct hm_id nginx = depart(state, 1, "nginx");
    const struct hm_id oldest_host = depart(state, 2, "host");
    const struct hm_id next_host = depart(state, 3, "host");
    for (unsigned number = 4; number <= HM_DEPARTURES_MAX; number++) {
        depart(state, number, "host");
    }
    emit_event(state, "deploy", "v7");
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_DEPARTED);
    assert_int_equal(all.end - all.first, HM_DEPARTURES_MAX);
    assert_false(has_record(state, oldest_host));
    assert_true(has_record(state, control) && has_record(state, nginx));
    assert_true(has_record(state, next_host));
    free_state(state);
}

TEST(test_a_restore_derives_the_records_from_the_events)
{
    struct hm_state *state = found_with_hosts();
    assert_int_equal(join(state, 4, "h4").status, HM_OK);
    for (uint8_t number = 2; number <= 4; number++) {
        fail_member(state, number);
    }
    emit_event(state, HM_FORGET_EVENT, "h3");
    assert_int_equal(join(state, 4, "h4").status, HM_OK);
    const uint64_t index = read_departure(state, 2).index;
    for (uint8_t number = 2; number <= 3; number++) { /* release 1.3 has no records */
        const struct hm_id id = id_of(number);
        hm_state_emit_record(state, HM_SCOPE_DEPARTED, hm_bytes_of_text(HM_ID_TEXT(&id)), NULL,
                             &(struct hm_outcome){0});
    }
    const struct hm_message recover =
        HM_MSG(request_recover, .history = id_of(98), .survivor = member_of(1, "c1"));
    assert_int_equal(apply(state, 1, 0, &recover).status, HM_OK);
    struct hm_departure departure = read_departure(state, 2);
    assert_true(hm_departure_is_missing(&departure));
    assert_int_equal(departure.index, index);
    assert_true(read_departure(state, 3).is_dismissed);
    assert_false(has_record(state, id_of(4)));
    free_state(state);
}
