/* Tests the table and JSON output of replies. Scripts read both formats, so headings, keys and
 * their order must not change. */
#include "core/base/random.h"
#include "core/plugin_host/output/request_builder.h"
#include "core/service/availability.h"
#include "core/service/check_failure.h"
#include "core/service/tags/tags.h"
#include "core/sites/site_messages.h"
#include "core/state/view/members.h"
#include "modules/lib/output/show.h"
#include "tests/unit/test.h"

#include <stdlib.h>
#include <string.h>

static void expect_table(const struct hm_message *reply, const char *expected)
{
    struct hm_text_table table = {0};
    struct hm_buf text = {0};
    hm_show_table(reply, &table);
    hm_text_table_format(&table, &text);
    hm_put_u8(&text, 0);
    assert_string_equal(text.data, expected);
    hm_buf_fini(&text);
    hm_text_table_fini(&table);
}

static void expect_json(json_t *json, const char *expected)
{
    assert_non_null(json);
    char *text = json_dumps(json, JSON_COMPACT | JSON_REAL_PRECISION(6));
    assert_string_equal(text, expected);
    free(text);
    json_decref(json);
}

static struct hm_addr addr_of(uint8_t last)
{
    return (struct hm_addr){.family = 4, .ip = {10, 0, 0, last}, .port = 80};
}

TEST(services_are_printed)
{
    struct hm_label tags[] = {{hm_name_of("canary")}, {hm_name_of("v2")}};
    struct hm_domain vhost = {hm_bytes_of_text("a.test")};
    struct hm_instance_view instances[] = {
        {.service = hm_name_of("web"),
         .host = hm_name_of("h1"),
         .addr = addr_of(1),
         .weight = 100,
         .health = 1,
         .served = true,
         .tags = tags,
         .tags_count = 2,
         .vhosts = &vhost,
         .vhosts_count = 1},
        {.service = hm_name_of("web"),
         .host = hm_name_of("höst"),
         .addr = addr_of(2),
         .weight = 200,
         .health = 9,
         .condition = 9,
         .rank = 9,
         .verdict = 9,
         .cause = 9,
         .reason = hm_bytes_of_text("gone")},
    };
    struct hm_message reply = HM_MSG(instances_reply, .instances = instances, .instances_count = 2);
    expect_table(&reply,
                 "SERVICE  HOST  ADDRESS      WEIGHT  HEALTH   SERVED    TAGS       VHOSTS\n"
                 "web      h1    10.0.0.1:80  1       passing  yes       canary,v2  a.test\n"
                 "web      höst  10.0.0.2:80  2       unknown  no: gone\n");
    expect_json(
        hm_show_json(&reply),
        "[{\"service\":\"web\",\"host\":\"h1\",\"addr\":\"10.0.0.1:80\",\"weight\":1,"
        "\"health\":\"passing\",\"served\":true,\"reason\":\"\",\"tags\":[\"canary\",\"v2\"],"
        "\"vhosts\":[\"a.test\"],\"condition\":\"healthy\",\"rank\":\"primary\","
        "\"availability\":\"unknown\",\"cause\":\"none\",\"sites\":[]},"
        "{\"service\":\"web\",\"host\":\"höst\",\"addr\":\"10.0.0.2:80\",\"weight\":2,"
        "\"health\":\"unknown\",\"served\":false,\"reason\":\"gone\",\"tags\":[],\"vhosts\":[],"
        "\"condition\":\"unknown\",\"rank\":\"unknown\",\"availability\":\"unknown\","
        "\"cause\":\"unknown\",\"sites\":[]}]");
    reply.instances_reply.instances_count = 0;
    expect_table(&reply, "SERVICE  HOST  ADDRESS  WEIGHT  HEALTH  SERVED  TAGS  VHOSTS\n");
    expect_json(hm_show_json(&reply), "[]");
}

/* Checks the cells SERVED and TAGS of an instance with one tag between two tags of the user. */
static void expect_cells(const char *tag, const char *served, const char *visible)
{
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_instance_view instance = {.served = true, .tags = tags};
    assert_true(hm_tags_add(tags, &instance.tags_count, "a"));
    assert_true(hm_tags_add(tags, &instance.tags_count, tag));
    assert_true(hm_tags_add(tags, &instance.tags_count, "b"));
    const struct hm_message reply =
        HM_MSG(instances_reply, .instances = &instance, .instances_count = 1);
    struct hm_text_table table = {};
    HM_LOCAL(hm_buf, text);
    hm_show_table(&reply, &table);
    hm_text_table_format(&table, &text);
    hm_text_table_fini(&table);
    const char *cell = strstr(hm_buf_text(&text), served);
    assert_non_null(cell);
    cell += strlen(served);
    assert_string_equal(cell + strspn(cell, " "), visible);
    json_auto_t *json = hm_show_json(&reply);
    const json_t *listed = json_object_get(json_array_get(json, 0), "tags");
    assert_string_equal(json_string_value(json_array_get(listed, 1)), tag);
}

TEST(only_json_has_the_internal_tags)
{
    static const char *const internal[] = {
        "hivemind.ttl=30",
        "hivemind.expiries=2",
        "hivemind.declared-sites",
        "hivemind.check=configured",
        "hivemind-shutdown",
        "check=/.hivemind/ready",
        "check=told every=60000",
        "check=told id=lost-in-restore",
        "check=told id=container a-name-that-is-too-long-for-a-single-label-of-a-tag podman",
    };
    HM_EACH(internal, HM_COUNT(internal), tag) {
        expect_cells(*tag, "yes", "a,b\n");
    }
    expect_cells("hivemind.to=[::1]:3000", "yes (relay to [::1]:3000)", "a,b\n");
    expect_cells("hivemind.files", "yes (files)", "a,b\n");
    expect_cells("hivemind.backup", "yes", "a,hivemind.backup,b\n");
    expect_cells("hivemind.check=grpc", "yes", "a,hivemind.check=grpc,b\n");
    expect_cells("check=/health", "yes", "a,check=/health,b\n");
    expect_cells("hivemind-shutdown-test", "yes", "a,hivemind-shutdown-test,b\n");
}

/* Members are sorted by name, ignoring case. The reply itself is not modified. */
TEST(members_are_sorted)
{
    struct hm_label roles[] = {{hm_name_of("control")}, {hm_name_of("dns")}};
    struct hm_member_view views[] = {
        {{.id = {{2}}, .name = hm_name_of("b"), .addr = addr_of(2), .boot = 7, .joined = 9},
         hm_bytes_of_text("alive")},
        {{.id = {{1}}, .name = hm_name_of("A"), .roles = roles, .roles_count = 2},
         hm_bytes_of_text("self")},
    };
    views[0].member.feature = views[1].member.feature = HM_FEATURE_1_3;
    views[1].member.feeds = HM_MEMBER_HOLDS_LEVEL;
    struct hm_message reply = {
        .kind = HM_MSG_members_reply,
        .members_reply = {.epoch = 3, .index = 4, .members = views, .members_count = 2}};
    expect_table(&reply, "NAME  ADDRESS      ROLES        STATE  SINCE EVENT  ID"
                         "                                RELEASE\n"
                         "A     none         control,dns  self   0            "
                         "01000000000000000000000000000000  2.0\n"
                         "b     10.0.0.2:80               alive  9            "
                         "02000000000000000000000000000000  1.3\n");
    expect_json(hm_show_json(&reply),
                "{\"epoch\":3,\"index\":4,\"members\":["
                "{\"name\":\"A\",\"id\":\"01000000000000000000000000000000\",\"addr\":null,"
                "\"roles\":[\"control\",\"dns\"],\"state\":\"self\",\"boot\":0,\"joined\":0,"
                "\"release\":\"2.0\"},"
                "{\"name\":\"b\",\"id\":\"02000000000000000000000000000000\","
                "\"addr\":\"10.0.0.2:80\",\"roles\":[],\"state\":\"alive\",\"boot\":7,"
                "\"joined\":9,\"release\":\"1.3\"}],\"complete\":true}");
    assert_string_equal(views[0].member.name.text, "b");
}

/* An unknown value is null in JSON, and has a distinct symbol in the table. */
TEST(unknown_values_are_not_printed_as_numbers)
{
    struct hm_log_info logs[] = {
        {.name = hm_name_of("audit"), .id = 7, .keep_entries = 1, .keep_bytes = 2}};
    struct hm_message reply = {.kind = HM_MSG_log_listed,
                               .log_listed = {.logs = logs, .logs_count = 1}};
    expect_table(&reply, "LOG    ENTRIES  FIRST INDEX  LEADER  VOTERS  LEARNERS\n"
                         "audit  -        -            -       -       -\n");
    expect_json(hm_show_json(&reply),
                "[{\"name\":\"audit\",\"id\":7,\"newest\":null,\"oldest\":null,\"leader\":null,"
                "\"voters\":null,\"learners\":null,\"keep_entries\":1,\"keep_bytes\":2}]");
}

TEST(other_messages_are_not_printed)
{
    struct hm_message ping = {.kind = HM_MSG_ping};
    assert_null(hm_show_json(&ping));
    expect_table(&ping, "");
}

TEST(event_details_have_the_condition_of_each_instance)
{
    struct hm_service services[] = {
        {.name = hm_name_of("web"), .port = 1, .checked = true, .health = HM_HEALTH_TIMED_OUT},
        {.name = hm_name_of("web"),
         .port = 2,
         .checked = true,
         .health = HM_HEALTH_FAILING,
         .draining = true},
    };
    HM_LOCAL(hm_event_hosts, hosts);
    HM_LOCAL(hm_buf, config);
    hm_message_encode(&config, &HM_MSG(host_config, .services = services, .services_count = 2));
    struct hm_message body = HM_MSG(host_changed, .state.config = hm_buf_view(&config));
    json_auto_t *json = hm_show_event(&hosts, &(struct hm_event){0}, &body);
    expect_json(json_incref(json_object_get(json, "details")),
                "{\"services\":{\"web:1\":\"failing\",\"web:2\":\"draining\"}}");
}

TEST(events_name_their_host)
{
    struct hm_event_hosts hosts = {0};
    struct hm_event event = {.index = 12, .epoch = 1, .time_ms = 1000, .origin = {{1}}};
    struct hm_message body = {
        .kind = HM_MSG_user_event,
        .user_event = {hm_bytes_of_text("deploy"), {(const uint8_t *)"\xff\x00", 2}}};
    struct hm_name name = hm_name_of("h1");
    hm_event_hosts_note(&hosts, &event.origin, &name);
    json_t *json = hm_show_event(&hosts, &event, &body);
    json_object_del(json, "text");
    expect_json(json, "{\"index\":12,\"epoch\":1,\"time\":\"1970-01-01T00:00:01.000Z\","
                      "\"origin\":\"01000000000000000000000000000000\",\"host\":\"h1\","
                      "\"kind\":\"user_event\",\"name\":\"deploy\",\"base64\":\"/"
                      "wA=\",\"summary\":\"deploy: ??\"}");
    hm_event_hosts_fini(&hosts);
}

/* A client that watches a service is notified when its host is removed, however long ago the
 * host announced the service. */
TEST(a_removal_is_shown_even_if_the_services_of_its_host_are_unknown)
{
    struct hm_event_hosts hosts = {0};
    struct hm_id id = {{1}};
    struct hm_name name = hm_name_of("h1");
    struct hm_message removed = HM_MSG(host_removed, .host = id);
    struct hm_message joined = HM_MSG(member_joined, .member = {.id = id, .name = name});
    hm_event_hosts_note(&hosts, &id, &name);
    hm_event_hosts_learn(&hosts, &removed);
    assert_true(hm_event_hosts_concerns(&hosts, "web"));
    hm_event_hosts_learn(&hosts, &joined);
    hm_event_hosts_learn(&hosts, &removed);
    assert_false(hm_event_hosts_concerns(&hosts, "web"));
    hm_event_hosts_fini(&hosts);
}

TEST(records_that_changed_together_are_printed)
{
    struct hm_event_hosts hosts = {0};
    struct hm_change changes[10];
    struct hm_buf text = {0};
    struct hm_message body = {.kind = HM_MSG_records_changed,
                              .records_changed = {.changes = changes, .changes_count = 2}};
    for (size_t i = 0; i < 10; i++) {
        changes[i] = (struct hm_change){.scope = hm_name_of("s"), .key = hm_bytes_of_text("k")};
    }
    changes[1] = (struct hm_change){.scope = hm_name_of("vhosts"),
                                    .key = hm_bytes_of_text("a.test"),
                                    .present = true,
                                    .value = hm_bytes_of_text("web")};
    hm_show_event_text(&hosts, &body, &text);
    hm_put_u8(&text, 0);
    assert_string_equal(text.data, "s k deleted; vhosts a.test belongs to service web");
    hm_event_hosts_learn(&hosts, &body);
    assert_true(hm_event_hosts_concerns(&hosts, "web"));
    body.records_changed.changes_count = 10;
    hm_buf_clear(&text);
    hm_show_event_text(&hosts, &body, &text);
    hm_put_u8(&text, 0);
    assert_non_null(strstr((const char *)text.data, "s k deleted; and 2 more"));
    hm_buf_fini(&text);
    hm_event_hosts_fini(&hosts);
}

static void describe_holder(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    hm_buf_printf(out, "is held by %.*s", HM_TEXT(value));
}

TEST(test_only_declared_scopes_show_their_values)
{
    static const struct hm_scope_rules scopes[] = {
        {.name = "lease.described", .describe = describe_holder},
        {.name = "control.described", .describe = describe_holder},
        {.name = "lease.plain"},
        {.name = "lease.secret", .is_secret = true},
        {0}};
    static const struct hm_control_hooks hooks = {.scopes = scopes};
    static const struct hm_control_sides sides = {{{.hooks = &hooks}}, 1};
    static const char *const rows[][2] = {
        {"lease.described", "lease.described k is held by web"},
        {"control.described", "control.described k is held by web"},
        {"lease.plain", "lease.plain k is web"},
        {"lease.secret", "lease.secret k changed"},
        {"lease.undeclared", "lease.undeclared k changed"}};
    const struct hm_event_hosts hosts = {.control_sides = &sides};
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        HM_LOCAL(hm_buf, text);
        hm_show_event_text(
            &hosts,
            &HM_MSG(record_changed, .change = {hm_name_of(rows[i][0]), hm_bytes_of_text("k"), true,
                                               hm_bytes_of_text("web")}),
            &text);
        assert_string_equal(hm_buf_text(&text), rows[i][1]);
    }
}

/* A parameter without a matching message field would be silently ignored. */
TEST(parameters_have_fields)
{
    struct hm_message question;
    const struct hm_conf_node value = {.text = "a", .integer = 1};
#define HM_OPERATION(operation, request_message, reply_kind, ...) \
    question = request_message;                                   \
    __VA_ARGS__
#define HM_ARGUMENT(name, ...)                               \
    if (!hm_request_builder_set(&question, #name, &value)) { \
        fail_msg("no field of the message takes %s", #name); \
    }
#define HM_OPTION HM_ARGUMENT
#define HM_QUERY  HM_ARGUMENT
#define HM_COMMAND(...)
#define HM_ROUTE(...)
#include "modules/lib/output/operations.def"
}

/* Long lists are printed without a tree, and must not differ from the tree in any byte. */
TEST(printed_json_equals_the_json_of_the_tree)
{
    struct hm_random random;
    size_t compared_count = 0;
    hm_random_init(&random, 1);
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
        json_auto_t *schema = hm_show_schema(kind);
        for (unsigned round = 0; schema && round < 40; round++) {
            HM_LOCAL(hm_arena, arena);
            HM_LOCAL(hm_buf, expected);
            HM_LOCAL(hm_buf, printed);
            struct hm_message reply;
            bool is_indented = round % 2;
            hm_message_generate(&random, kind, &arena, &reply);
            hm_message_make_plain(&reply, &arena);
            json_auto_t *tree = hm_show_json(&reply);
            hm_json_append(tree, is_indented ? JSON_INDENT(2) : JSON_COMPACT, &expected);
            hm_show_print_json(
                &reply, &(struct hm_json_printer){.out = &printed, .is_indented = is_indented});
            assert_string_equal(hm_buf_text(&printed), hm_buf_text(&expected));
            compared_count++;
        }
    }
    assert_true(compared_count >= 400);
}

/* Learns the next configuration of the host m2, and checks the summary for `service`. */
static void expect_change(struct hm_event_hosts *hosts, struct hm_service *services, uint32_t count,
                          const char *service, const char *expected)
{
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, text);
    hm_message_encode(&config, &HM_MSG(host_config, .services = services, .services_count = count));
    const struct hm_message body =
        HM_MSG(host_changed, .state = {.host = {{2}}, .config = hm_buf_view(&config)});
    if (hm_event_hosts_wants(hosts, &(struct hm_event){}, &body, nullptr, service)) {
        hm_show_event_text(hosts, &body, &text);
    }
    assert_string_equal(hm_buf_text(&text), expected);
}

/* Learns a declaration of a site, or its deletion if `allow` is null. Returns true if the summary
 * is a difference. */
static bool shows_difference(struct hm_event_hosts *hosts, uint64_t index, const char *allow)
{
    HM_LOCAL(hm_buf, value);
    HM_LOCAL(hm_buf, text);
    const struct hm_bytes name = hm_bytes_of_text("shop.example");
    if (allow) {
        const struct hm_declared_name declared = {
            .site = {.name = name, .service = hm_name_of("web"), .allow = hm_bytes_of_text(allow)}};
        hm_declared_name_encode(&declared, &value);
    }
    const struct hm_message body =
        HM_MSG(record_changed, .change = {.scope = hm_name_of(HM_SCOPE_SITES),
                                          .key = name,
                                          .present = allow != nullptr,
                                          .value = hm_buf_view(&value)});
    assert_true(
        hm_event_hosts_wants(hosts, &(struct hm_event){.index = index}, &body, nullptr, nullptr));
    hm_show_event_text(hosts, &body, &text);
    return strstr(hm_buf_text(&text), "shop.example changed: ") != nullptr;
}

TEST(a_site_is_compared_only_with_the_declaration_that_it_replaces)
{
    HM_LOCAL(hm_event_hosts, hosts);
    assert_false(shows_difference(&hosts, 5, "any"));
    assert_true(shows_difference(&hosts, 6, "10.0.0.0/8"));
    assert_false(shows_difference(&hosts, 8, "any")); /* event 7 is missing */
    assert_false(shows_difference(&hosts, 9, nullptr));
    assert_false(shows_difference(&hosts, 10, "10.0.0.0/8"));
    hm_event_hosts_learn(&hosts, &HM_MSG(epoch_raised, .epoch = 2));
    assert_false(shows_difference(&hosts, 11, "any"));
}

TEST(an_event_of_a_host_says_what_has_changed)
{
    struct hm_service services[] = {
        {.name = hm_name_of("shop"), .port = 1, .checked = true, .health = HM_HEALTH_PASSING},
        {.name = hm_name_of("blog"), .port = 2, .weight = HM_SHOW_WEIGHT_UNIT},
    };
    const struct hm_member member = {.id = {{2}}, .name = hm_name_of("m2")};
    HM_LOCAL(hm_event_hosts, hosts);
    hm_event_hosts_note(&hosts, &member.id, &member.name);
    expect_change(&hosts, services, 1, nullptr, "shop:1 on m2: healthy");
    expect_change(&hosts, services, 2, nullptr, "blog:2 on m2: new -> healthy");
    expect_change(&hosts, services, 2, nullptr, "m2 has published its unchanged services");
    services[1].weight = 5 * HM_SHOW_WEIGHT_UNIT;
    expect_change(&hosts, services, 2, "shop", "");
    services[0].health = hm_check_failure_of_status(500);
    services[1].draining = true;
    expect_change(&hosts, services, 2, "SHOP",
                  "shop:1 on m2: healthy -> failing (HTTP status 500)");
    services[0].health = hm_check_failure_of_exit_code(2);
    services[1].weight = 7 * HM_SHOW_WEIGHT_UNIT;
    expect_change(&hosts, services, 2, nullptr,
                  "shop:1 on m2: failing (exit status 2); blog:2 on m2: weight 5 -> 7");
    expect_change(&hosts, services + 1, 1, "shop", "shop:1 on m2: failing -> withdrawn");

    HM_LOCAL(hm_buf, text);
    const struct hm_message removed = HM_MSG(host_removed, .host = member.id);
    hm_event_hosts_learn(&hosts, &HM_MSG(member_failed, .member = member));
    hm_event_hosts_learn(&hosts, &removed);
    hm_show_event_text(&hosts, &removed, &text);
    assert_string_equal(hm_buf_text(&text),
                        "blog:2 on m2: draining -> removed (the host has failed)");
}

/* The filter of a service must still select these events. */
TEST(an_event_describes_an_internal_tag_in_words)
{
    static const char *const steps[][2] = {
        {"v1", "healthy"},
        {"hivemind.to=127.0.0.1:3000",
         "tags v1 -> none, service block none -> relay to 127.0.0.1:3000"},
        {"hivemind.files", "service block relay to 127.0.0.1:3000 -> files"},
        {"hivemind.ttl=30", "service block files -> none, TTL none -> 30s"},
        {"check=told id=container a", "TTL 30s -> none, health check changed"},
        {"check=told id=container b", "health check changed"},
    };
    struct hm_label tag;
    struct hm_service service = {
        .name = hm_name_of("shop"), .port = 1, .tags = &tag, .tags_count = 1};
    const struct hm_member member = {.id = {{2}}, .name = hm_name_of("m2")};
    HM_LOCAL(hm_event_hosts, hosts);
    hm_event_hosts_note(&hosts, &member.id, &member.name);
    for (size_t i = 0; i < HM_COUNT(steps); i++) {
        HM_LOCAL(hm_buf, expected);
        hm_buf_printf(&expected, "shop:1 on m2: %s", steps[i][1]);
        tag.name = hm_name_of(steps[i][0]);
        expect_change(&hosts, &service, 1, "shop", hm_buf_text(&expected));
    }

    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, text);
    struct hm_label shutdown = {hm_name_of("hivemind-shutdown")};
    hm_message_encode(&config, &HM_MSG(host_config, .services = &service, .services_count = 1,
                                       .tags = &shutdown, .tags_count = 1));
    const struct hm_message body =
        HM_MSG(host_changed, .state = {.host = member.id, .config = hm_buf_view(&config)});
    hm_event_hosts_learn(&hosts, &body);
    hm_show_event_text(&hosts, &body, &text);
    assert_string_equal(hm_buf_text(&text), "m2: shutting down");
    expect_change(&hosts, &service, 1, "shop", "m2: no longer shutting down");
}

TEST(every_cause_of_a_failure_is_failing_and_names_its_number)
{
    for (unsigned number = 0; number < 1000; number++) {
        const uint8_t values[] = {hm_check_failure_of_status(number),
                                  hm_check_failure_of_exit_code((int)number)};
        for (size_t i = 0; i < HM_COUNT(values); i++) {
            const struct hm_service service = {.checked = true, .health = values[i]};
            HM_LOCAL(hm_buf, text);
            HM_LOCAL(hm_buf, exact);
            assert_int_equal(hm_condition_of(&service, false, false), HM_CONDITION_FAILING);
            hm_check_failure_describe(&service, &text);
            hm_buf_printf(&exact, "%s status %u", i ? "exit" : "HTTP", number);
            if (values[i] != (i ? HM_FAILURE_COMMAND : HM_FAILURE_HTTP)) {
                assert_string_equal(hm_buf_text(&text), hm_buf_text(&exact));
            }
        }
    }
}
