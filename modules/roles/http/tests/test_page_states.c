/* Tests the states that the node decides for the web UI. */
#include "modules/roles/http/headline.h"
#include "modules/roles/http/site_certificates.h"
#include "tests/unit/test.h"

#include <hivemind/json.h>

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
    assert_int_equal(hm_headline_write(&survey, list, &headline), severity);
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
