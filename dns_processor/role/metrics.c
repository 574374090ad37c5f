/* The metrics of the DNS server. */
#include "dns_processor/role/subsystems.h"

static const struct hm_metric queries = {
    "hivemind_dns_queries_total",
    "Answered queries by zone, type and response code; rare values are grouped as (other)",
    HM_METRIC_COUNTER, 0};
static const struct hm_metric over_tcp = {"hivemind_dns_tcp_queries_total",
                                          "Queries received over TCP", HM_METRIC_COUNTER, 0};
static const struct hm_metric truncated = {
    "hivemind_dns_truncated_total", "Truncated responses, which make the client retry over TCP",
    HM_METRIC_COUNTER, 0};
static const struct hm_metric dropped = {"hivemind_dns_dropped_total",
                                         "Packets dropped because they are not valid queries",
                                         HM_METRIC_COUNTER, 0};
static const struct hm_metric withheld = {"hivemind_dns_filter_dropped_total",
                                          "Queries dropped by a filter", HM_METRIC_COUNTER, 0};

/* Returns the label of a zone. The labels "(none)" and "(other)" cannot collide with zone names. */
static const char *zone_text(const struct hm_dns_zone_numbers *zones, size_t zone,
                             char text[HM_DNS_NAME_TEXT_BYTES])
{
    if (zone < HM_DNS_ZONE_FIRST) {
        return zone == HM_DNS_ZONE_NONE ? "(none)" : "(other)";
    }
    return hm_dns_name_format(&zones->names[zone], text);
}

static void report_zone(struct hm_module_ctx *ctx, const char *zone,
                        const uint64_t answers[HM_DNS_COUNTED_TYPES][HM_DNS_COUNTED_CODES])
{
    for (size_t type = 0; type < HM_DNS_COUNTED_TYPES; type++) {
        for (size_t code = 0; code < HM_DNS_COUNTED_CODES; code++) {
            const struct hm_metric_label labels[] = {{"zone", zone},
                                                     {"type", hm_dns_counted_type(type)},
                                                     {"code", hm_dns_counted_code(code)}};
            if (answers[type][code]) {
                hm_module_metric(ctx, &queries, labels, HM_COUNT(labels), answers[type][code]);
            }
        }
    }
}

static void report_metrics(struct hm_dns *dns)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    if (!dns->server) {
        return;
    }
    struct hm_dns_counters counters = hm_dns_server_counters(dns->server);
    for (size_t zone = 0; zone < dns->zone_numbers.count; zone++) {
        report_zone(dns->ctx, zone_text(&dns->zone_numbers, zone, text), counters.answers[zone]);
    }
    hm_module_metric(dns->ctx, &over_tcp, NULL, 0, counters.over_tcp);
    hm_module_metric(dns->ctx, &truncated, NULL, 0, counters.truncated);
    hm_module_metric(dns->ctx, &dropped, NULL, 0, counters.dropped);
    hm_module_metric(dns->ctx, &withheld, NULL, 0, counters.withheld);
}

const struct hm_dns_subsystem hm_dns_subsystem_metrics = {.metrics = report_metrics};
