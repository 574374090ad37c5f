/* Tests the states that the node decides for the web UI. */
#include "core/plugin_host/output/problem_list.h"
#include "core/wire/feature.h"
#include "modules/commands/nginx/certificate_problems.h"
#include "modules/lib/problems/cluster_problems.h"
#include "modules/roles/http/routes/erring_instances.h"
#include "modules/roles/http/routes/headline.h"
#include "modules/roles/http/routes/site_certificates.h"
#include "modules/roles/http/routes/site_report.h"
#include "modules/roles/http/routes/stopping_hosts.h"
#include "ngx_hivemind/protocol/requests.h"
#include "tests/unit/test.h"

#include <hivemind/json.h>

#include <string.h>

#define PROBLEM(kind, severity, subject)                                               \
    "{\"kind\": \"" kind "\", \"severity\": \"" severity "\", \"subject\": \"" subject \
    "\", \"title\": \"title of " kind "\"}"
#define DOWN(service) PROBLEM("service_down", "critical", service)

/* The cluster has the service web, whose only instance has `condition`. */
static void expect_headline(enum hm_instance_condition condition, const char *problems,
                            enum hm_severity severity, const char *text)
{
    HM_LOCAL(hm_cluster_survey, survey);
    HM_LOCAL(hm_buf, headline);
    struct hm_instance_view instance = {.service = hm_name_of("web"),
                                        .condition = (uint8_t)condition,
                                        .reason = hm_bytes_of_text("")};
    hm_service_survey_add_page(&survey.services, &(struct hm_instances_reply){
                                                     .instances = &instance, .instances_count = 1});
    json_auto_t *list = json_loads(problems, 0, nullptr);
    assert_non_null(list);
    assert_int_equal(hm_headline_write(&survey, list, nullptr, nullptr, &headline), severity);
    assert_string_equal(hm_buf_text(&headline), text);
}

TEST(the_headline_names_the_outage)
{
    expect_headline(HM_CONDITION_HEALTHY, "[" DOWN("a") "]", HM_SEVERITY_CRITICAL, "a is down");
    expect_headline(HM_CONDITION_HEALTHY, "[" DOWN("a") "," DOWN("b") "," DOWN("c") "]",
                    HM_SEVERITY_CRITICAL, "a, b and c are down");
    expect_headline(HM_CONDITION_HEALTHY, "[" DOWN("a") "," DOWN("") "]", HM_SEVERITY_CRITICAL,
                    "Many services are down");
    expect_headline(HM_CONDITION_HEALTHY,
                    "[" PROBLEM("no_quorum", "critical", "") "," DOWN("a") "]",
                    HM_SEVERITY_CRITICAL, "title of no_quorum");
}

TEST(the_headline_says_healthy_only_if_everything_is_known_to_work)
{
    expect_headline(HM_CONDITION_HEALTHY, "[" PROBLEM("node_stopped", "info", "a") "]",
                    HM_SEVERITY_OK, "Healthy: 1 service");
    expect_headline(HM_CONDITION_DRAINING, "[]", HM_SEVERITY_INFO, "web is drained");
    expect_headline(HM_CONDITION_HEALTHY, "[" PROBLEM("node_failed", "warning", "a") "]",
                    HM_SEVERITY_WARNING, "All services are available; a is down");
    expect_headline(HM_CONDITION_HEALTHY, "[" PROBLEM("site_unavailable", "warning", "a") "]",
                    HM_SEVERITY_WARNING, "title of site_unavailable");
    expect_headline(HM_CONDITION_HEALTHY, "[" PROBLEM("query_failed", "warning", "") "]",
                    HM_SEVERITY_WARNING, "title of query_failed");
}

static void expect_certificate(const json_t *index, const char *site, const char *severity,
                               const char *state)
{
    json_auto_t *found = hm_site_certificates_describe(index, hm_bytes_of_text(site), 100'000);
    assert_string_equal(hm_json_text_at(found, "severity"), severity);
    assert_string_equal(hm_json_text_at(found, "state"), state);
}

TEST(a_site_has_the_certificate_that_nginx_presents)
{
    json_auto_t *index = hm_site_certificates_read(hm_bytes_of_text(
        "[{\"site\": \"*.example\", \"ends\": 200}, {\"site\": \"old.example\", \"ends\": 50},"
        " {\"site\": \"old.test\", \"ends\": 50}, {\"site\": \"new.test\", \"ends\": 0},"
        " {\"site\": \"late.test\", \"ends\": 101, \"fix\": \"renew\"},"
        " {\"site\": \"late.test\", \"ends\": 0}]"));
    expect_certificate(index, "a.example", "ok", "valid");
    expect_certificate(index, "old.example", "ok", "valid");
    expect_certificate(index, "a.b.example", "", "");
    expect_certificate(index, "old.test", "critical", "expired");
    expect_certificate(index, "new.test", "info", "pending");
    expect_certificate(index, "late.test", "warning", "valid");
    expect_certificate(nullptr, "a.example", "warning", "unknown");
}

/* Checks the titles of the problems of one kind, each followed by a semicolon. Frees `problems`. */
static void expect_titles(json_t *problems, const char *kind, const char *expected)
{
    HM_LOCAL(hm_buf, titles);
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        if (strcmp(hm_json_text_at(problem, "kind"), kind) == 0) {
            hm_buf_printf(&titles, "%s;", hm_json_text_at(problem, "title"));
        }
    }
    json_decref(problems);
    assert_string_equal(hm_buf_text(&titles), expected);
}

static struct hm_member_view make_member(uint8_t id, const char *name, struct hm_label *role,
                                         uint32_t level)
{
    return (struct hm_member_view){.member = {.id = {{id}},
                                              .name = hm_name_of(name),
                                              .roles = role,
                                              .roles_count = 1,
                                              .feature = level},
                                   .state = hm_bytes_of_text("alive")};
}

TEST(a_voter_is_not_alive_only_because_nobody_suspects_it)
{
    static const struct hm_control_sides modules;
    struct hm_label role = {hm_name_of("control")};
    struct hm_member_view members[] = {make_member(1, "c1", &role, HM_FEATURE_3_0),
                                       make_member(2, "c2", &role, HM_FEATURE_3_0),
                                       make_member(3, "c3", &role, HM_FEATURE_3_0)};
    struct hm_control_node voters[] = {{.id = {{1}}, .voting = true},
                                       {.id = {{2}}, .voting = true},
                                       {.id = {{3}}, .voting = true}};
    HM_LOCAL(hm_cluster_survey, survey);
    survey.modules = &modules;
    survey.members = (struct hm_members_reply){.members = members, .members_count = 3};
    survey.control =
        (struct hm_control_reply){.reporter = hm_name_of("c1"), .nodes = voters, .nodes_count = 3};
    expect_titles(hm_cluster_problems_list(&survey, 0), "node_suspect", "");

    voters[1].known = true;
    expect_titles(hm_cluster_problems_list(&survey, 0), "node_suspect",
                  "node c2 does not respond;");
    members[1].state = hm_bytes_of_text("stopping");
    expect_titles(hm_cluster_problems_list(&survey, 0), "node_suspect", "");

    voters[1].known = false;
    members[1].state = hm_bytes_of_text("suspect");
    survey.control.status = HM_NO_QUORUM;
    expect_titles(hm_cluster_problems_list(&survey, 0), "node_suspect",
                  "node c2 does not respond;node c3 may be down;");

    survey.control = (struct hm_control_reply){};
    survey.errors[HM_SURVEY_CONTROL] = "timeout";
    expect_titles(hm_cluster_problems_list(&survey, 0), "node_suspect",
                  "node c1 may be down;node c2 does not respond;node c3 may be down;");
}

TEST(a_node_outside_the_control_plane_reports_an_older_release)
{
    static const struct hm_control_sides modules;
    struct hm_label role = {hm_name_of("http")};
    struct hm_member_view members[] = {make_member(1, "ui", &role, HM_FEATURE_3_0),
                                       make_member(2, "other", &role, HM_FEATURE_3_0)};
    struct hm_pair name = {hm_bytes_of_text("name"), hm_bytes_of_text("ui")};
    HM_LOCAL(hm_cluster_survey, survey);
    survey.modules = &modules;
    survey.status = (struct hm_status_reply){.details = &name, .details_count = 1};
    survey.members = (struct hm_members_reply){.members = members, .members_count = 2};
    expect_titles(hm_cluster_problems_list(&survey, 0), "older_release", "");
    members[1].member.feature--;
    expect_titles(hm_cluster_problems_list(&survey, 0), "older_release",
                  "some members run an older release;");
}

/* Host a serves the site of service web, and host b serves a preview. Returns the number of needed
 * hosts if only host a is stopping. */
static size_t count_needed_hosts(bool does_b_serve_site, enum hm_instance_condition condition_of_b)
{
    static const struct hm_control_sides modules;
    struct hm_label role = {hm_name_of("host")};
    struct hm_member_view members[] = {make_member(1, "a", &role, HM_FEATURE_3_0),
                                       make_member(2, "b", &role, HM_FEATURE_3_0)};
    members[0].state = hm_bytes_of_text("stopping");
    struct hm_site_view sites[] = {{hm_bytes_of_text("pr7.example")},
                                   {hm_bytes_of_text("shop.example")}};
    struct hm_instance_view instances[] = {{.service = hm_name_of("web"),
                                            .host = hm_name_of("a"),
                                            .served = true,
                                            .sites = &sites[1],
                                            .sites_count = 1},
                                           {.service = hm_name_of("web"),
                                            .host = hm_name_of("b"),
                                            .served = true,
                                            .condition = (uint8_t)condition_of_b,
                                            .sites = sites,
                                            .sites_count = does_b_serve_site ? 2 : 1}};
    const struct hm_cluster_survey survey = {.modules = &modules,
                                             .members = {.members = members, .members_count = 2}};
    HM_LOCAL(hm_stopping_report, report);
    hm_stopping_report_init(&report, &survey.members);
    hm_stopping_report_add_page(
        &report, &(struct hm_instances_reply){.instances = instances, .instances_count = 2});
    json_auto_t *needed = hm_stopping_report_list_needed(&report, &survey);
    return json_object_size(needed);
}

TEST(a_stopping_host_is_needed_unless_a_working_instance_serves_its_sites)
{
    assert_int_equal(count_needed_hosts(true, HM_CONDITION_HEALTHY), 0);
    assert_int_equal(count_needed_hosts(false, HM_CONDITION_HEALTHY), 1);
    assert_int_equal(count_needed_hosts(true, HM_CONDITION_FAILING), 1);
}

static bool attributes_errors(const char *figures)
{
    json_auto_t *addresses = hm_erring_instances_read(hm_bytes_of_text(figures));
    return addresses != nullptr;
}

TEST(errors_that_no_instance_explains_count_for_all_sites)
{
    assert_true(attributes_errors("{\"errors\": 20, \"instances_with_errors\": 1, \"instances\": "
                                  "[{\"addr\": \"a\", \"high_error_ratio\": true}]}"));
    assert_true(attributes_errors("{\"errors\": 20, \"unserved\": 20, \"instances\": []}"));
    assert_false(attributes_errors("{\"errors\": 20, \"unserved\": 0, \"instances\": []}"));
    assert_false(attributes_errors("{\"errors\": 20, \"instances_with_errors\": 2, \"instances\": "
                                   "[{\"addr\": \"a\", \"high_error_ratio\": true}]}"));
    assert_false(attributes_errors("no JSON"));
}

TEST(a_certificate_is_not_valid_until_a_past_time)
{
    struct hm_problem_list list;
    hm_problem_list_init(&list);
    hm_certificate_problems_report(
        hm_bytes_of_text(
            "[{\"site\": \"a.test\", \"ends\": 60, \"details\": {\"" HM_CERTIFICATE_KEY_OVERDUE
            "\": true}},"
            " {\"site\": \"b.test\", \"ends\": 32503680000, \"details\": "
            "{\"" HM_CERTIFICATE_KEY_OVERDUE "\": true}}]"),
        &list);
    expect_titles(hm_problem_list_finish(&list), "certificate_expiring",
                  "the certificate for a.test expired at 1970-01-01T00:01:00.000Z;"
                  "the certificate for b.test is valid only until 3000-01-01T00:00:00.000Z;");
}

/* Describes the only site of a cluster whose only members are two nginx nodes in these states. The
 * site's certificate ends at 100 s. */
static json_t *describe_site(const char *name, uint64_t now_ms, const char *first_state,
                             const char *second_state)
{
    struct hm_listed_site entry = {
        .site = {.name = hm_bytes_of_text(name), .service = hm_name_of("web")},
        .source = HM_SITE_SOURCE_ANNOUNCED};
    const struct hm_site_inventory inventory = {.entries = &entry, .count = 1};
    struct hm_label role = {hm_name_of("nginx")};
    struct hm_member_view proxies[] = {make_member(1, "w1", &role, HM_FEATURE_LEVEL),
                                       make_member(2, "w2", &role, HM_FEATURE_LEVEL)};
    proxies[0].state = hm_bytes_of_text(first_state);
    proxies[1].state = hm_bytes_of_text(second_state);
    struct hm_domain vhost = {entry.site.name};
    struct hm_instance_view instance = {
        .service = entry.site.service, .vhosts = &vhost, .vhosts_count = 1};
    HM_LOCAL(hm_cluster_survey, survey);
    survey.control.reporter = hm_name_of("c1");
    survey.members = (struct hm_members_reply){.members = proxies, .members_count = 2};
    HM_LOCAL(hm_site_report, report);
    hm_site_report_init(&report, &inventory, nullptr);
    hm_site_report_prepare(&report, &survey);
    hm_site_report_add_page(
        &report, &(struct hm_instances_reply){.instances = &instance, .instances_count = 1});
    hm_site_report_add_survey(&report, &survey, now_ms);
    report.certificates = json_pack("{s:{s:i}}", name, "ends", 100);
    return hm_site_report_describe(&report, &entry, now_ms);
}

TEST(a_site_with_an_expired_certificate_is_not_available)
{
    json_auto_t *before = describe_site("shop.example.org", 99'000, "alive", "alive");
    json_auto_t *after = describe_site("shop.example.org", 100'000, "alive", "alive");
    assert_string_equal(hm_json_text_at(before, "state"), "available");
    assert_string_equal(hm_json_text_at(after, "state"), "certificate expired");
    assert_string_equal(hm_json_text_at(after, "severity"), "critical");
}

static void expect_site_state(const char *first_proxy, const char *second_proxy,
                              const char *severity, const char *state)
{
    json_auto_t *site = describe_site("shop.example.org", 0, first_proxy, second_proxy);
    assert_string_equal(hm_json_text_at(site, "state"), state);
    assert_string_equal(hm_json_text_at(site, "severity"), severity);
}

TEST(a_site_is_stopping_only_if_every_nginx_is_stopping)
{
    expect_site_state("stopping", "stopping", "info", "stopping");
    expect_site_state("stopping", "alive", "ok", "available");
    expect_site_state("stopping", "suspect", "warning", "unknown");
}
