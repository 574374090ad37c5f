/* Tests when the site rules of a failed host are retained, and when they end. */
#include "core/service/host_config.h"
#include "core/service/lost_instance.h"
#include "core/state/rule_retention.h"
#include "core/state/rule_sets.h"
#include "tests/unit/state/admission_world.h"

enum { FIRST = 2, SECOND, THIRD }; /* the keys of the hosts */
static const char *const names[] = {[FIRST] = "h1", [SECOND] = "h2", [THIRD] = "h3"};

#define NARROW "allow=10.0.0.1"
#define WIDE   "allow=private"
#define OTHER  "allow=10.0.0.2"
#define ROUTE  "route=/admin=admin"

static struct hm_message request_of(struct world *world, struct hm_id host,
                                    struct hm_service *services, uint32_t count)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &HM_MSG(host_config, .services = services, .services_count = count));
    struct hm_message message =
        HM_MSG(request_host,
               {host, {1, 2 * world->now_ms}, hm_arena_copy(&world->arena, hm_buf_view(&bytes))});
    struct hm_request_host *request = &message.request_host;
    request->claims_count = hm_host_config_claims(request->state.config, HM_STATE_CLAIMS_MAX,
                                                  &world->arena, &request->claims);
    return message;
}

/* Returns an instance for the site wiki.example. */
static struct hm_service instance_of(struct world *world, const char *service, const char *tags)
{
    static struct hm_domain site;
    site.name = hm_bytes_of_text("wiki.example");
    struct hm_service instance = {hm_name_of(service), 80, 1, .vhosts = &site, .vhosts_count = 1};
    instance.tags = split_roles(world, tags, &instance.tags_count);
    return instance;
}

static void commit(struct world *world, uint16_t key, struct hm_service *services, uint32_t count)
{
    struct hm_message request = request_of(world, id_of(world, key), services, count);
    assert_int_equal(apply_as(world, key, &request).status, HM_OK);
}

static void announce(struct world *world, uint16_t key, const char *tags)
{
    struct hm_service instance = instance_of(world, "wiki", tags);
    commit(world, key, &instance, 1);
}

static void fail_host(struct world *world, uint16_t key, uint32_t brake_ms)
{
    struct hm_node_ref node = {id_of(world, key)};
    assert_int_equal(apply(world, &HM_MSG(request_fail, &node, 1, .brake_ms = brake_ms)), HM_OK);
}

static void rejoin(struct world *world, uint16_t key)
{
    assert_int_equal(join(world, key, names[key], "host"), HM_OK);
}

static enum hm_status forget(struct world *world, uint16_t origin, const char *name)
{
    struct hm_message request =
        HM_MSG(request_emit, hm_bytes_of_text(HM_FORGET_EVENT), hm_bytes_of_text(name));
    return apply_as(world, origin, &request).status;
}

static void restrict_host(struct world *world, uint16_t key, const char *list)
{
    struct hm_message request = HM_MSG(request_allow_names, .allow.name = hm_name_of(names[key]),
                                       .names = hm_bytes_of_text(list));
    assert_int_equal(apply(world, &request), HM_OK);
}

/* Returns the retained rules of a site that apply, separated by spaces. */
static const char *rules_of(struct world *world, const char *site)
{
    static char text[256];
    HM_LOCAL(hm_buf, all);
    const struct hm_records *records = &view_of(world)->records;
    struct hm_range range = hm_retained_records_of(records, hm_bytes_of_text(site));
    for (size_t i = range.first; i < range.end; i++) {
        struct hm_bytes rest = records->items[i]->value;
        for (struct hm_bytes rule; hm_retained_next_rule(&rest, &rule);) {
            hm_buf_printf(&all, "%s%.*s", all.size ? " " : "", HM_TEXT(rule));
        }
    }
    assert_true(hm_text_copy(hm_bytes_of_text(hm_buf_text(&all)), text, sizeof text));
    return text;
}
#define ASSERT_RULES(expected) assert_string_equal(rules_of(&world, "wiki.example"), expected)

static size_t count_records(struct world *world)
{
    struct hm_range all = hm_records_range(&view_of(world)->records, HM_SCOPE_RETAINED_RULES);
    return all.end - all.first;
}

static void begin_with_hosts(struct world *world)
{
    begin(world);
    for (uint16_t key = FIRST; key <= THIRD; key++) {
        assert_int_equal(admit(world, by_root, key, names[key], "host"), HM_OK);
    }
}

static void begin_with_failure(struct world *world)
{
    begin_with_hosts(world);
    announce(world, SECOND, WIDE);
    announce(world, FIRST, NARROW " " ROUTE);
    fail_host(world, FIRST, 0);
}

TEST(rules_stay_until_the_service_returns)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    world.now_ms += 3 * (uint64_t)DAY_MS;
    assert_int_equal(apply(&world, &HM_MSG(request_release, .until_ms = UINT64_MAX)), HM_OK);
    rejoin(&world, FIRST);
    commit(&world, FIRST, NULL, 0);
    ASSERT_RULES(NARROW " " ROUTE);
    announce(&world, FIRST, "");
    ASSERT_RULES("");
}

TEST(nothing_is_retained_during_an_upgrade)
{
    HM_LOCAL(world, world);
    world.feature = HM_FEATURE_1_1;
    begin_with_failure(&world);
    assert_int_equal(count_records(&world), 0);
}

TEST(restarts_copies_and_omissions_change_nothing)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    announce(&world, SECOND, WIDE);
    commit(&world, SECOND, NULL, 0);
    announce(&world, SECOND, WIDE);
    fail_host(&world, SECOND, 0);
    rejoin(&world, SECOND);
    announce(&world, SECOND, WIDE);
    announce(&world, THIRD, WIDE);
    announce(&world, SECOND, "");
    ASSERT_RULES(NARROW " " ROUTE);
}

TEST(a_change_ends_only_its_setting)
{
    static const struct {
        uint16_t host;
        const char *tags;
        const char *remaining;
    } changes[] = {
        {SECOND, OTHER, ROUTE},
        {THIRD, OTHER, ROUTE},
        {THIRD, "allow=any", ROUTE},
        {SECOND, NARROW, NARROW " " ROUTE},
        {SECOND, WIDE " route=/admin=wiki", NARROW},
        {SECOND, WIDE " " ROUTE " hivemind.strip-prefix=/admin", NARROW},
        {SECOND, WIDE " route=/api=api", NARROW " " ROUTE},
    };
    HM_EACH(changes, HM_COUNT(changes), change) {
        HM_LOCAL(world, world);
        begin_with_failure(&world);
        announce(&world, change->host, change->tags);
        ASSERT_RULES(change->remaining);
    }
}

TEST(a_host_that_returns_with_an_outdated_rule_changes_nothing)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    announce(&world, SECOND, OTHER);
    fail_host(&world, SECOND, 0);
    rejoin(&world, FIRST);
    announce(&world, FIRST, NARROW " " ROUTE);
    ASSERT_RULES(OTHER);
}

TEST(a_rejected_claim_does_not_affect_the_site)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    struct hm_service other = instance_of(&world, "other", OTHER " route=/admin=other");
    commit(&world, THIRD, &other, 1);
    fail_host(&world, THIRD, 0);
    ASSERT_RULES(NARROW " " ROUTE);
    assert_string_equal(rules_of(&world, HM_RETAINED_NO_SITE), OTHER);
}

TEST(an_instance_without_a_tag_retains_the_stored_allowlist)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    announce(&world, FIRST, NARROW);
    announce(&world, FIRST, "");
    fail_host(&world, FIRST, 0);
    ASSERT_RULES(HM_RETAINED_STORED_ALLOWLIST);
}

TEST(forget_respects_the_name_list_of_its_sender)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    restrict_host(&world, THIRD, "shop");
    assert_int_equal(forget(&world, THIRD, "h1"), HM_DENIED);
    assert_int_equal(forget(&world, THIRD, "wiki"), HM_DENIED);
    assert_int_equal(forget(&world, THIRD, "shop"), HM_OK);
    ASSERT_RULES(NARROW " " ROUTE);
    assert_int_equal(forget(&world, SECOND, "H1"), HM_OK);
    ASSERT_RULES("");
}

TEST(name_lists_and_revocation_end_rules)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    restrict_host(&world, FIRST, "wiki,wiki.example");
    ASSERT_RULES(NARROW);
    revoke_by(&world, "h1", 0);
    revoke_by(&world, "h2", 0);
    ASSERT_RULES("");
}

TEST(the_rules_of_a_lost_instance_stay_until_a_new_instance_is_announced)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    struct hm_service instances[] = {instance_of(&world, "wiki", WIDE),
                                     instance_of(&world, "wiki", WIDE " " ROUTE)};
    instances[1].port++;
    commit(&world, FIRST, instances, 2);
    commit(&world, FIRST, instances, 1);
    ASSERT_RULES(""); /* withdrawn */
    hm_instance_mark_lost(&instances[1]);
    commit(&world, FIRST, instances, 2);
    commit(&world, FIRST, instances, 1);
    instances[0].health = HM_HEALTH_FAILING;
    commit(&world, FIRST, instances, 1);
    ASSERT_RULES(ROUTE);
    fail_host(&world, FIRST, 0);
    ASSERT_RULES(WIDE " " ROUTE);
    rejoin(&world, FIRST);
    announce(&world, FIRST, WIDE);
    ASSERT_RULES(ROUTE);
    announce(&world, FIRST, "");
    assert_int_equal(count_records(&world), 0);
}

static void expect_record(struct world *world, const char *key, const char *expected)
{
    HM_LOCAL(hm_buf, value);
    hm_buf_set(&value, hm_rule_sets_find(&view_of(world)->records, hm_bytes_of_text(key)));
    assert_string_equal(hm_buf_text(&value), expected);
}

TEST(only_the_routes_of_the_last_host_select_backends)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    announce(&world, FIRST, ROUTE);
    announce(&world, SECOND, "route=/api=api");
    fail_host(&world, FIRST, 0);
    fail_host(&world, SECOND, 0);
    expect_record(&world, "wiki.example wiki h1", "guard " ROUTE "\n");
    expect_record(&world, "wiki.example wiki h2", "route=/api=api\n");
    announce(&world, THIRD, "");
    expect_record(&world, "wiki.example wiki h2", "guard route=/api=api\n");
    assert_int_equal(forget(&world, LEADER, "h1"), HM_OK);
    expect_record(&world, "wiki.example wiki h1", "ended " ROUTE "\n");
}

TEST(the_records_follow_release_1_2_during_an_upgrade)
{
    HM_LOCAL(world, world);
    world.feature = HM_FEATURE_1_2;
    begin_with_hosts(&world);
    announce(&world, FIRST, NARROW " " ROUTE);
    announce(&world, SECOND, WIDE);
    fail_host(&world, FIRST, 0);
    expect_record(&world, "wiki.example wiki h1", NARROW "\n" ROUTE "\n");
    rejoin(&world, FIRST);
    announce(&world, FIRST, "");
    assert_int_equal(count_records(&world), 0);
}

TEST(a_newer_allowlist_wins_in_either_order)
{
    for (int stops_first = 0; stops_first < 2; stops_first++) {
        HM_LOCAL(world, world);
        begin_with_hosts(&world);
        announce(&world, FIRST, NARROW);
        if (stops_first) {
            fail_host(&world, FIRST, 0);
        }
        announce(&world, SECOND, OTHER);
        fail_host(&world, FIRST, 0);
        ASSERT_RULES("");
        rejoin(&world, FIRST);
        announce(&world, FIRST, NARROW); /* neither a return nor a restart makes the list newer */
        commit(&world, FIRST, NULL, 0);
        announce(&world, FIRST, NARROW);
        fail_host(&world, SECOND, 0);
        ASSERT_RULES(OTHER);
    }
}

TEST(a_newer_allowlist_that_was_rolled_back_ends_nothing)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    announce(&world, FIRST, NARROW);
    announce(&world, SECOND, WIDE);
    announce(&world, THIRD, "");
    commit(&world, SECOND, NULL, 0);
    fail_host(&world, FIRST, 0);
    ASSERT_RULES(NARROW);
}

TEST(a_returning_host_ends_only_repeated_and_replaced_rules)
{
    static const char *const returns[][2] = {
        {"", NARROW " " ROUTE}, {NARROW, ROUTE}, {OTHER, ROUTE}, {"route=/admin=other", NARROW}};
    for (size_t i = 0; i < HM_COUNT(returns); i++) {
        HM_LOCAL(world, world);
        begin_with_failure(&world);
        rejoin(&world, FIRST);
        announce(&world, FIRST, returns[i][0]);
        ASSERT_RULES(returns[i][1]);
    }
}

TEST(an_instance_without_the_site_ends_no_rule)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    rejoin(&world, FIRST);
    for (uint16_t port = 80; port < 82; port++) {
        commit(&world, FIRST, &(struct hm_service){hm_name_of("wiki"), port, 1}, 1);
        ASSERT_RULES(NARROW " " ROUTE);
    }
}

static void begin_with_brake(struct world *world)
{
    begin_with_hosts(world);
    for (uint16_t key = THIRD; key >= FIRST; key--) {
        announce(world, key, key == FIRST ? NARROW : WIDE);
    }
    for (uint16_t key = FIRST; key <= THIRD; key++) {
        fail_host(world, key, 60000);
    }
}

TEST(a_held_host_that_returns_without_an_instance_retains_its_rules)
{
    HM_LOCAL(world, world);
    begin_with_brake(&world);
    rejoin(&world, FIRST);
    commit(&world, FIRST, NULL, 0);
    rejoin(&world, SECOND);
    announce(&world, SECOND, WIDE);
    ASSERT_RULES(NARROW);
}

TEST(forget_releases_a_held_host)
{
    HM_LOCAL(world, world);
    begin_with_brake(&world);
    struct hm_id first = id_of(&world, FIRST);
    rejoin(&world, THIRD);
    restrict_host(&world, THIRD, "shop");
    assert_int_equal(forget(&world, THIRD, "h1"), HM_DENIED);
    assert_int_equal(forget(&world, LEADER, "H1"), HM_OK);
    assert_null(hm_records_of_host(&view_of(&world)->records, HM_SCOPE_HOSTS, &first));
    world.now_ms += 120000;
    assert_int_equal(apply(&world, &HM_MSG(request_release, .until_ms = UINT64_MAX)), HM_OK);
    ASSERT_RULES(WIDE);
}

TEST(rules_outlast_the_removal_brake)
{
    HM_LOCAL(world, world);
    begin_with_brake(&world);
    ASSERT_RULES(""); /* the brake holds the instances themselves */
    world.now_ms += 120000;
    assert_int_equal(apply(&world, &HM_MSG(request_release, .until_ms = UINT64_MAX)), HM_OK);
    ASSERT_RULES(NARROW " " WIDE " " WIDE);
}

TEST(after_the_removal_brake_only_the_last_failed_host_routes)
{
    for (uint16_t last = FIRST; last <= THIRD; last++) {
        HM_LOCAL(world, world);
        begin_with_hosts(&world);
        for (uint16_t key = FIRST; key <= THIRD; key++) {
            announce(&world, key, key == FIRST ? ROUTE : "");
        }
        for (uint16_t key = FIRST; key <= THIRD; key++) {
            if (key != last) {
                fail_host(&world, key, 60000);
            }
        }
        fail_host(&world, last, 60000);
        world.now_ms += 120000;
        assert_int_equal(apply(&world, &HM_MSG(request_release, .until_ms = UINT64_MAX)), HM_OK);
        expect_record(&world, "wiki.example wiki h1",
                      last == FIRST ? ROUTE "\n" : "guard " ROUTE "\n");
    }
}

TEST(a_lite_client_retains_its_rules_when_it_stops_or_lapses)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_message open = HM_MSG(request_allow);
    open.request_allow.roles = split_roles(&world, HM_ROLE_LITE, &open.request_allow.roles_count);
    assert_int_equal(apply(&world, &open), HM_OK);
    struct hm_service instance = instance_of(&world, "wiki", NARROW);
    struct hm_lite lite = {.id = id_of(&world, 9),
                           .name = hm_name_of("device"),
                           .addr = member_of(&world, 9, "device", "").addr,
                           .lease_holder = id_of(&world, LEADER),
                           .lease_ms = 15000,
                           .key = hm_lite_key_of(key_of(&world, 9))};
    for (int expired = 0; expired < 2; expired++) {
        struct hm_request_host host = request_of(&world, lite.id, &instance, 1).request_host;
        struct hm_message keep =
            HM_MSG(request_keep, lite, host.state, host.claims, host.claims_count);
        struct hm_message lapse =
            HM_MSG(request_lapse, lite.id, lite.name, host.state.version, expired != 0);
        assert_int_equal(apply(&world, &keep), HM_OK);
        ASSERT_RULES("");
        assert_int_equal(apply(&world, &lapse), HM_OK);
        ASSERT_RULES(NARROW);
    }
}

TEST(a_host_cannot_fill_the_table_or_evict_a_rule)
{
    HM_LOCAL(world, world);
    begin_with_failure(&world);
    for (unsigned round = 0; round <= HM_RETAINED_RECORDS_PER_HOST_MAX / HM_VHOSTS_MAX; round++) {
        struct hm_domain sites[HM_VHOSTS_MAX];
        char text[32];
        for (unsigned i = 0; i < HM_VHOSTS_MAX; i++) {
            snprintf(text, sizeof text, "s%u.r%u.example", i, round);
            sites[i].name = hm_arena_copy(&world.arena, hm_bytes_of_text(text));
        }
        snprintf(text, sizeof text, "service%u", round);
        struct hm_service instance = instance_of(&world, text, ROUTE);
        instance.vhosts = sites;
        instance.vhosts_count = HM_VHOSTS_MAX;
        commit(&world, THIRD, &instance, 1);
        fail_host(&world, THIRD, 0);
        rejoin(&world, THIRD);
    }
    assert_int_equal(count_records(&world), HM_RETAINED_RECORDS_PER_HOST_MAX + 1);
    ASSERT_RULES(NARROW " " ROUTE);
    assert_int_equal(forget(&world, LEADER, "h3"), HM_OK);
    announce(&world, THIRD, WIDE);
    fail_host(&world, THIRD, 0);
    ASSERT_RULES(NARROW " " ROUTE " " WIDE);
}
