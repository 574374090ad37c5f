/* /splits: the traffic splits of services, as in `hivemind split`. A control node handles them. */
#include "modules/roles/http/routes/route_table.h"

#include "core/service/traffic_split.h"

static void get_splits(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_respond_control(call, reply);
    } else {
        hm_http_query_role(call, "control", HM_SPLIT_REQUEST_LIST, (struct hm_bytes){0}, 0);
    }
}

static void request_change(struct hm_http_call *call, const struct hm_split *split)
{
    HM_LOCAL(hm_buf, body);
    uint32_t wait_ms = (uint32_t)hm_conf_duration(call->values, "wait");
    bool is_forced = split->count && hm_conf_flag(call->values, "force");
    hm_buf_printf(&body, "%s %u%s\n", hm_conf_text(call->values, "name"), wait_ms,
                  is_forced ? " force" : "");
    hm_split_write(split, &body);
    hm_http_query_role(call, "control", HM_SPLIT_REQUEST_SET, hm_buf_view(&body), wait_ms);
}

static void put_split(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_split split = {0};
    HM_LOCAL(hm_buf, why);
    if (reply) {
        hm_http_respond_control(call, reply);
        return;
    }
    for (const struct hm_conf_node *item = hm_conf_first(call->values, "shares"); item;
         item = item->next) {
        HM_LOCAL(hm_buf, share);
        hm_buf_printf(&share, "%s=%lld", item->name, (long long)item->integer);
        if (!hm_split_add(&split, hm_buf_view(&share), &why)) {
            hm_http_refuse(call, 400, "%s", hm_buf_text(&why));
            return;
        }
    }
    if (split.count == 0) {
        hm_http_refuse(call, 400, "`shares` lists no tag; to end the split, use DELETE");
    } else {
        request_change(call, &split);
    }
}

static void delete_split(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_respond_control(call, reply);
    } else {
        request_change(call, &(struct hm_split){0});
    }
}

/* DELETE has the first two parameters. */
static const struct hm_conf_key keys[] = {
    {"name", HM_CONF_SERVICE, .required = true, .help = "name of the service"},
    {"wait", HM_CONF_DURATION, .fallback = "5s", .min = 1, .max = HM_SPLIT_WAIT_MS_MAX,
     .help = "how long to wait until every nginx applies the change"},
    {"shares", HM_CONF_INTEGER, HM_CONF_TABLE, .names = HM_CONF_TEXT, .required = true, .min = 0,
     .max = 100,
     .help = "the percentage of the requests for each tag; the percentages must add up to 100"},
    {"force", HM_CONF_FLAG, .fallback = "false",
     .help = "change the split even if a working site becomes unavailable, or only some versions "
             "have the setting backend-https"},
};

const struct hm_http_route hm_http_get_splits = {
    .method = "GET",
    .path = "/splits",
    .right = HM_HTTP_READ,
    .help =
        "list the traffic splits. `unavailable` lists the tags that have a share but no healthy "
        "instance. `excludes_all` is true if the service has healthy instances, but none with a "
        "listed tag. `excluded_vhosts` lists up to 8 virtual hosts to which the same applies",
    .handle = get_splits,
    .example = "$URL/splits",
    .answer = "[{\"service\": \"web\", \"shares\": {\"v1\": 90, \"v2\": 10}, \"unavailable\": [], "
              "\"excludes_all\": false, \"excluded_vhosts\": []}]",
    .varying = "shares",
};

const struct hm_http_route hm_http_put_split = {
    .method = "PUT",
    .path = "/splits/{name}",
    .right = HM_HTTP_WRITE,
    .subject = "name",
    .help = "divide the requests of a service among the instances with these tags, as `hivemind "
            "split` does. Send the request to a control node. `previous` has the shares that undo "
            "the change, with `force` if `undo_needs_force` is true. `previous_kept` is true "
            "if those shares differ from a restored backup. The status is 202 if the "
            "change is committed, but the nginx nodes in "
            "`missing` have not applied it. `total` counts the nginx nodes, except those in "
            "`failed`, which the cluster has removed. `mixed_protocols` is true if nginx now uses "
            "HTTPS for instances without that setting. `losses` lists the sites that the change "
            "has made unavailable. For the other fields, see GET /splits",
    .parameters = {keys, HM_COUNT(keys), "The split."},
    .handle = put_split,
    .example = "-X PUT $URL/splits/web -d '{\"shares\": {\"v1\": 90, \"v2\": 10}}'",
    .answer = "{\"service\": \"web\", \"shares\": {\"v1\": 90, \"v2\": 10}, \"previous\": {\"v1\": "
              "100}, \"index\": 14, \"mixed_protocols\": false, \"total\": 2, \"missing\": [], "
              "\"failed\": [], "
              "\"excludes_all\": false, \"excluded_vhosts\": [], \"losses\": [], "
              "\"undo_needs_force\": false}",
    .varying = "shares previous",
};

const struct hm_http_route hm_http_delete_split = {
    .method = "DELETE",
    .path = "/splits/{name}",
    .right = HM_HTTP_WRITE,
    .subject = "name",
    .help = "end the split of a service, so that all of its instances receive requests. The "
            "response is the same as for PUT",
    .parameters = {keys, 2, "The split."},
    .handle = delete_split,
    .example = "-X DELETE $URL/splits/web",
    .answer = "{\"service\": \"web\", \"shares\": {}, \"previous\": {\"v2\": 100}, \"index\": 15, "
              "\"mixed_protocols\": false, "
              "\"total\": 2, \"missing\": [], \"failed\": [], \"excludes_all\": false, "
              "\"excluded_vhosts\": [], \"losses\": [], \"undo_needs_force\": false}",
    .varying = "shares previous",
};
