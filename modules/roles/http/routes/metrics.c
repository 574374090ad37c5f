/* Routes for Prometheus: the metrics of this node, and a list of targets. */
#include "core/service/tags/tags.h"
#include "core/wire/metrics_text.h"

#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/server/listing.h"

/* ---- GET /metrics ---- */

static void get_metrics(struct hm_http_call *call, const struct hm_message *reply)
{
    if (hm_http_query_once(call, reply, &HM_MSG(metrics_query), HM_MSG_metrics_reply)) {
        struct hm_buf text = {0};
        hm_metrics_text(&reply->metrics_reply, &text);
        hm_http_respond_bytes(call, 200, HM_METRICS_TEXT_TYPE, &text);
    }
}

const struct hm_http_route hm_http_get_metrics = {
    .method = "GET",
    .path = "/metrics",
    .right = HM_HTTP_READ,
    .help =
        "get the metrics of this node in the Prometheus text format (see `hivemind help metrics`)",
    .handle = get_metrics,
    .example = "$URL/metrics | grep ^hivemind_healthy",
    .answer = "hivemind_healthy 1",
};

/* ---- GET /sd/prometheus ---- */

/* The tags as one text with commas at both ends, so that a search for ",prod," finds a whole
 * tag. */
static json_t *tags_json(const struct hm_instance_view *instance)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_append_text(&text, ",");
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        hm_buf_printf(&text, "%s,", tag);
    }
    return json_stringn((const char *)text.data, text.size);
}

/* Makes one group of targets per instance, because each has labels of its own. Prometheus renames a
 * metric's label if the target has one of the same name, so a target's label must not be called
 * `service`. */
static void print_targets(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct hm_json_printer *groups = hm_http_listing_items(call);
    HM_EACH(page->instances, page->instances_count, instance) {
        hm_json_printer_add_item(groups, json_pack("{s:[s], s:{s:s, s:s, s:o}}", "targets",
                                                   HM_ADDR_TEXT(&instance->addr), "labels",
                                                   "hivemind_service", instance->service.text,
                                                   "hivemind_host", instance->host.text,
                                                   "__meta_hivemind_tags", tags_json(instance)));
    }
}

static void get_targets(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *tag = hm_conf_text(call->values, "tag");
    const struct hm_instances_page_query filter = {.tag = hm_name_of(tag ? tag : "")};
    struct hm_message outcome;
    if (hm_http_list_instances(call, reply, &filter, print_targets, &outcome) &&
        !hm_http_refused(call, &outcome, HM_MSG_instances_reply)) {
        hm_http_listing_respond_items(call);
    }
}

static const struct hm_conf_key target_keys[] = {
    {"tag", HM_CONF_TEXT, .min = 1, .max = HM_NAME_MAX,
     .help = "return only services with this tag"},
};

const struct hm_http_route hm_http_get_targets = {
    .method = "GET",
    .path = "/sd/prometheus",
    .right = HM_HTTP_READ,
    .shared = true,
    .help = "list all instances, including unhealthy and drained instances, as targets for the "
            "Prometheus `http_sd_configs` setting",
    .parameters = {target_keys, 1, "Request parameters."},
    .handle = get_targets,
    .varying = "labels",
    .example = "$URL/sd/prometheus",
    .answer =
        "[{\"targets\": [\"10.0.0.5:9100\"], \"labels\": {\"hivemind_service\": "
        "\"node-exporter\", \"hivemind_host\": \"a\", \"__meta_hivemind_tags\": \",scrape,\"}}]",
};
