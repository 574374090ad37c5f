/* Tests the state machine's rules for lite clients: names, lease holders, versions and expiry. */
#include "core/base/memory.h"
#include "core/log/replica.h"
#include "core/state/state.h"
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

static struct hm_outcome keep_config(struct hm_state *state, uint8_t holder, uint8_t number,
                                     const char *name, uint64_t seq, const char *vhost,
                                     const char *config)
{
    HM_LOCAL(hm_buf, encoded);
    struct hm_service service = {.name = hm_name_of(config), .port = 80, .weight = 1};
    hm_message_encode(&encoded, &HM_MSG(host_config, .services = &service, .services_count = 1));
    struct hm_claim claim = {.key = hm_bytes_of_text(vhost), .owner = hm_name_of("web")};
    struct hm_lite lite = {.id = id_of(number),
                           .name = hm_name_of(name),
                           .addr = {.family = 4, .ip = {10, 0, 1, number}, .port = 4000},
                           .lease_holder = id_of(holder),
                           .lease_ms = 15000};
    return apply(state, holder, 0,
                 &(struct hm_message){.kind = HM_MSG_request_keep,
                                      .request_keep = {.lite = lite,
                                                       .state = {.host = lite.id,
                                                                 .version = {1, seq},
                                                                 .config = hm_buf_view(&encoded)},
                                                       .claims = &claim,
                                                       .claims_count = vhost[0] ? 1 : 0}});
}

static struct hm_outcome keep(struct hm_state *state, uint8_t holder, uint8_t number,
                              const char *name, uint64_t seq, const char *vhost)
{
    return keep_config(state, holder, number, name, seq, vhost, "config");
}

static struct hm_outcome lapse(struct hm_state *state, uint8_t holder, uint8_t number,
                               const char *name, uint64_t seq, bool expired)
{
    return apply(state, holder, 0,
                 &(struct hm_message){.kind = HM_MSG_request_lapse,
                                      .request_lapse = {.id = id_of(number),
                                                        .name = hm_name_of(name),
                                                        .version = {1, seq},
                                                        .expired = expired}});
}

TEST(test_lite_hosts_have_names_and_lease_holders)
{
    struct hm_state *state = founded();
    struct hm_lite lite;
    struct hm_name name = hm_name_of("CAM");
    join(state, 2, "dns");
    /* Including its address record. */
    assert_int_equal(keep(state, 2, 50, "cam", 2, "cam.test").events, 3);
    assert_true(hm_view_lite(hm_state_view(state), &name, &lite)); /* case-insensitive */
    assert_string_equal(owner_of(state, "cam.test"), "web");
    assert_int_equal(keep(state, 2, 50, "cam", 2, "cam.test").events, 0); /* a retry */
    assert_int_equal(keep(state, 1, 50, "cam", 2, "cam.test").events, 1); /* another lease holder */
    assert_int_equal(keep(state, 1, 50, "cam", 4, "").events, 2);         /* a change */
    assert_string_equal(owner_of(state, "cam.test"), "nobody");
    assert_int_equal(keep(state, 1, 50, "cam", 2, "").status, HM_STALE);
    /* A name or id belongs to only one host. */
    struct hm_outcome taken = keep(state, 2, 51, "Cam", 2, "");
    assert_int_equal(taken.status, HM_NAME_TAKEN);
    assert_non_null(strstr(taken.reason, "10.0.1.50:4000"));
    assert_int_equal(keep(state, 2, 52, "DNS", 2, "").status, HM_NAME_TAKEN);
    assert_int_equal(join(state, 3, "cam").status, HM_NAME_TAKEN);
    assert_int_equal(keep(state, 2, 50, "other", 6, "").status, HM_EXISTS);
    assert_int_equal(keep(state, 2, 2, "other", 6, "").status, HM_EXISTS);
    assert_int_equal(keep(state, 2, 53, "a.b", 2, "").status, HM_BAD_ARGUMENT);
    /* A node cannot hold a lease on behalf of another node, and a non-member cannot hold any
     * lease. */
    assert_int_equal(keep(state, 9, 54, "stray", 2, "").status, HM_DENIED);
    assert_int_equal(hm_state_view(state)->members.count, 2);
    free_state(state);
}

/* The lite client has moved to a lease holder that did not know it. All other nodes already serve a
 * config with this version. */
TEST(test_a_version_of_a_lite_host_has_one_config)
{
    struct hm_state *state = founded();
    join(state, 2, "dns");
    assert_int_equal(keep_config(state, 1, 50, "cam", 2, "", "here").events, 2);
    assert_int_equal(keep_config(state, 2, 50, "cam", 2, "", "there").status, HM_STALE);
    assert_int_equal(keep_config(state, 2, 50, "cam", 2, "", "here").events, 1);
    assert_int_equal(keep_config(state, 2, 50, "cam", 4, "", "there").events, 1);
    free_state(state);
}

TEST(test_an_incarnation_of_a_lite_host_is_identified_by_its_first_event)
{
    struct hm_state *state = founded();
    const struct hm_view *view = hm_state_view(state);
    struct hm_name name = hm_name_of("cam");
    struct hm_lite lite;
    join(state, 2, "dns");
    uint64_t first = keep(state, 1, 50, "cam", 2, "").index;
    keep(state, 2, 50, "cam", 4, "");
    assert_true(hm_view_lite(view, &name, &lite));
    assert_int_equal(lite.joined, first);
    assert_int_equal(lapse(state, 2, 50, "cam", 5, false).events, 2);
    uint64_t second = keep(state, 2, 50, "cam", 4, "").index;
    assert_true(hm_view_lite(view, &name, &lite));
    assert_int_equal(lite.joined, second);
    assert_true(second > first);
    free_state(state);
}

TEST(test_a_lite_host_is_ended_once_and_only_by_an_authorized_request)
{
    struct hm_state *state = founded();
    struct hm_buf snapshot = {0};
    struct hm_message dns = {.kind = HM_MSG_request_join,
                             .request_join = {.member = member_of(2, "dns")}};
    dns.request_join.member.feeds = 3;
    assert_int_equal(apply(state, 2, 0, &dns).status, HM_OK);
    keep(state, 2, 50, "cam", 4, "cam.test");
    assert_int_equal(lapse(state, 1, 50, "cam", 5, true).status, HM_DENIED); /* not the holder */
    assert_int_equal(lapse(state, 2, 50, "cam", 3, true).status, HM_STALE);  /* it came back */
    assert_int_equal(lapse(state, 2, 51, "cam", 5, true).events, 0);         /* another id */
    struct hm_outcome gone = lapse(state, 2, 50, "cam", 5, true);
    assert_int_equal(gone.status, HM_OK);
    assert_int_equal(gone.events, 5); /* also its departure, lost service, vhost and address */
    struct hm_lite lite;
    struct hm_name name = hm_name_of("cam");
    assert_false(hm_view_lite(hm_state_view(state), &name, &lite));
    assert_string_equal(owner_of(state, "cam.test"), "web");
    assert_int_equal(lapse(state, 2, 50, "cam", 5, true).events, 0);
    keep(state, 2, 50, "cam", 6, "");
    /* The client itself withdraws. */
    assert_int_equal(lapse(state, 1, 50, "cam", 7, false).events, 2);
    /* The lite client has restarted. */
    assert_int_equal(keep(state, 2, 50, "cam", 2, "").status, HM_OK);
    struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(2)}};
    assert_int_equal(lapse(state, 1, 50, "cam", 3, true).status, HM_DENIED);
    assert_int_equal(apply(state, 2, 0, &leave).status, HM_OK);
    assert_int_equal(lapse(state, 1, 50, "cam", 3, true).events, 4); /* its lease holder is gone */
    assert_int_equal(keep(state, 1, 50, "cam", 2, "").status, HM_OK);
    hm_state_machine.snapshot(state, &snapshot);
    struct hm_state *other = new_state();
    assert_int_equal(hm_state_machine.install(other, hm_buf_view(&snapshot)), HM_OK);
    assert_int_equal(keep(other, 1, 51, "cam", 2, "").status, HM_NAME_TAKEN);
    free_state(other);
    hm_buf_fini(&snapshot);
    free_state(state);
}
