/* Tests the rules of the replicated state for committed records. */
#include "core/state/state.h"
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>

static uint64_t version_of(const struct hm_view *view, const char *scope)
{
    struct hm_name name = hm_name_of(scope);
    return hm_records_version(&view->records, &name);
}

/* A write is never seen half applied. Voters at feature level 2 behave like their release, with
 * one event per change, and produce the same records. */
TEST(test_a_write_is_one_event)
{
    struct hm_name zones = hm_name_of("dns.zones");
    struct hm_name other = hm_name_of("other");
    struct hm_bytes a = hm_bytes_of_text("a");
    struct hm_bytes b = hm_bytes_of_text("b");
    struct hm_bytes value = hm_bytes_of_text("1");
    struct hm_change changes[] = {
        {.scope = zones, .key = a, .present = true, .value = value},
        {.scope = other, .key = a, .present = true, .value = value},
        {.scope = zones, .key = b, .present = true, .value = value},
        {.scope = zones, .key = a}, /* written above */
        {.scope = zones, .key = hm_bytes_of_text("never there")},
    };
    struct hm_message write = {.kind = HM_MSG_request_write,
                               .request_write = {.changes = changes, .changes_count = 5}};
    struct hm_state *state = founded();
    const struct hm_view *view = hm_state_view(state);
    struct hm_outcome outcome = apply(state, 1, 1, &write);
    assert_int_equal(outcome.status, HM_OK);
    assert_int_equal(outcome.events, 1);
    assert_int_equal(outcome.index, view->index);
    assert_int_equal(version_of(view, "dns.zones"), 1);
    assert_int_equal(version_of(view, "other"), 1);
    assert_null(hm_records_find(&view->records, &zones, a));
    assert_int_equal(hm_records_find(&view->records, &other, a)->index, view->index);
    assert_int_equal(hm_records_find(&view->records, &zones, b)->index, view->index);
    /* A write that changes nothing emits no event, and a single change emits an ordinary event. */
    write.request_write.changes = changes + 3;
    write.request_write.changes_count = 2;
    assert_int_equal(apply(state, 1, 2, &write).events, 0);
    write.request_write.changes_count = 1;
    changes[3].present = true;
    assert_int_equal(apply(state, 1, 3, &write).events, 1);
    struct hm_reader body = hm_reader_of(hm_state_event(state, view->index)->body);
    assert_int_equal(hm_get_varint(&body), HM_MSG_record_changed);
    free_state(state);
}

/* ---- host address records ---- */

/* Formats a host's address record as "NAME IP", followed by "braked" if that applies. Returns ""
 * if there is no record. */
static const char *format_host_address(const struct hm_view *view, uint8_t number)
{
    static char text[128];
    char ip[HM_ADDR_TEXT_BYTES];
    struct hm_host_address host_address;
    struct hm_id id = id_of(number);
    text[0] = 0;
    if (hm_view_host_address(view, &id, &host_address)) {
        snprintf(text, sizeof text, "%s %s%s", host_address.name.text,
                 hm_addr_format_ip(&host_address.addr, ip), host_address.braked ? " braked" : "");
    }
    return text;
}

static struct hm_outcome come(struct hm_state *state, struct hm_member member)
{
    return apply(
        state, member.id.bytes[0], 0,
        &(struct hm_message){.kind = HM_MSG_request_join, .request_join = {.member = member}});
}

/* A member gets its address record with its first config, and only a changed address emits
 * another event. */
TEST(test_a_host_has_a_location)
{
    struct hm_state *state = founded();
    const struct hm_view *view = hm_state_view(state);
    struct hm_member member = member_of(2, "web1");
    assert_int_equal(come(state, member).events, 1);
    assert_string_equal(format_host_address(view, 2), "");
    struct hm_outcome first = change_host(state, 2, 1, "", "");
    assert_int_equal(first.events, 2);
    assert_int_equal(first.index, view->index - 1); /* the index of the config event */
    assert_string_equal(format_host_address(view, 2), "web1 10.0.0.2");
    assert_int_equal(change_host(state, 2, 2, "", "").events, 1);
    assert_int_equal(version_of(view, HM_SCOPE_HOST_ADDRESSES), 1);
    member.addr.ip[3] = 22;
    assert_int_equal(come(state, member).events, 2);
    assert_string_equal(format_host_address(view, 2), "web1 10.0.0.22");
    member.name = hm_name_of("web2");
    assert_int_equal(come(state, member).events, 2);
    assert_string_equal(format_host_address(view, 2), "web2 10.0.0.22");
    assert_int_equal(version_of(view, HM_SCOPE_HOST_ADDRESSES), 3);
    apply(state, 2, 0,
          &(struct hm_message){.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(2)}});
    assert_string_equal(format_host_address(view, 2), "");
    assert_int_equal(version_of(view, HM_SCOPE_HOST_ADDRESSES), 4);
    free_state(state);
}

static void keep_lite(struct hm_state *state, uint8_t number, uint64_t seq, uint8_t ip)
{
    HM_LOCAL(hm_buf, config);
    hm_message_encode(&config, &HM_MSG(host_config));
    struct hm_message keep = {
        .kind = HM_MSG_request_keep,
        .request_keep = {
            .lite = {.id = id_of(number),
                     .name = hm_name_of("cam"),
                     .addr = {.family = 4, .ip = {10, 0, 0, ip}, .port = 9},
                     .lease_holder = id_of(1),
                     .lease_ms = 10000},
            .state = {.host = id_of(number), .version = {1, seq}, .config = hm_buf_view(&config)}}};
    assert_int_equal(apply(state, 1, 0, &keep).status, HM_OK);
}

TEST(test_a_lite_host_has_a_location)
{
    struct hm_state *state = founded();
    const struct hm_view *view = hm_state_view(state);
    keep_lite(state, 50, 1, 50);
    assert_string_equal(format_host_address(view, 50), "cam 10.0.0.50");
    keep_lite(state, 50, 2, 50);
    assert_int_equal(version_of(view, HM_SCOPE_HOST_ADDRESSES), 1);
    keep_lite(state, 50, 3, 51);
    assert_string_equal(format_host_address(view, 50), "cam 10.0.0.51");
    struct hm_message lapse = {
        .kind = HM_MSG_request_lapse,
        .request_lapse = {.id = id_of(50), .name = hm_name_of("cam"), .version = {1, 3}}};
    assert_int_equal(apply(state, 1, 0, &lapse).status, HM_OK);
    assert_string_equal(format_host_address(view, 50), "");
    free_state(state);
}

/* ---- retained events ---- */

/* Writes records of this size, each an event of its own: voters of level 2 do so. */
static uint64_t write_large(struct hm_state *state, uint64_t seq, uint32_t count, size_t size)
{
    struct hm_change changes[256];
    char keys[256][12];
    struct hm_buf value = {0};
    for (size_t i = 0; i < size; i++) {
        hm_put_u8(&value, (uint8_t)seq);
    }
    for (uint32_t i = 0; i < count; i++) {
        snprintf(keys[i], sizeof keys[i], "%u", i);
        changes[i] = (struct hm_change){.scope = hm_name_of("dns.zones"),
                                        .key = hm_bytes_of_text(keys[i]),
                                        .present = true,
                                        .value = hm_buf_view(&value)};
    }
    struct hm_outcome outcome =
        apply(state, 1, seq,
              &(struct hm_message){.kind = HM_MSG_request_write,
                                   .request_write = {.changes = changes, .changes_count = count}});
    assert_int_equal(outcome.events, 1);
    hm_buf_fini(&value);
    uint64_t oldest;
    uint64_t newest;
    hm_state_events_held(state, &oldest, &newest);
    return newest + 1 - oldest;
}

static void assert_same(const struct hm_state *a, const struct hm_state *b)
{
    struct hm_buf first = {0};
    struct hm_buf second = {0};
    hm_replica_snapshot(replica_of(a), true, &first);
    hm_replica_snapshot(replica_of(b), true, &second);
    assert_true(hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&second)));
    hm_buf_fini(&first);
    hm_buf_fini(&second);
}

/* The history of large records must not fill the memory of control nodes. All voters retain the
 * same events, including a voter that started from a snapshot. */
TEST(test_events_are_limited_in_bytes)
{
    struct hm_state *state = founded();
    struct hm_state *copy = new_state();
    struct hm_buf snapshot = {0};
    size_t size = 32768;
    uint64_t fit = HM_STATE_EVENTS_BYTES_MAX / size;
    for (uint64_t seq = 1; seq <= fit + 10; seq++) {
        assert_true(write_large(state, seq, 1, size) <=
                    fit + FOUNDED_EVENTS); /* plus the bootstrap events */
    }
    /* The events of the last request are all retained, regardless of their size. */
    assert_int_equal(write_large(state, 1000, 200, size), 1);
    hm_replica_snapshot(replica_of(state), true, &snapshot);
    assert_true(snapshot.size <
                2 * 201 * (size + 100)); /* the records, and the event that wrote them */
    assert_int_equal(hm_replica_install(replica_of(copy), hm_buf_view(&snapshot)), HM_OK);
    assert_same(state, copy);
    assert_int_equal(write_large(state, 1001, 1, size), 1);
    assert_int_equal(write_large(copy, 1001, 1, size), 1);
    assert_same(state, copy);
    hm_buf_fini(&snapshot);
    free_state(copy);
    free_state(state);
}
