/* /pauses: the paused services, as in `hivemind pause`. A control node handles them. */
#include "modules/roles/http/routes/route_table.h"

#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"

static void get_pauses(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_respond_control(call, reply);
    } else {
        hm_http_query_role(call, "control", HM_PAUSE_REQUEST_LIST, (struct hm_bytes){}, 0);
    }
}

/* `pause` is NULL to resume the service. */
static void request_change(struct hm_http_call *call, const struct hm_pause *pause)
{
    HM_LOCAL(hm_buf, body);
    const uint32_t wait_ms = (uint32_t)hm_conf_duration(call->values, "wait");
    hm_buf_printf(&body, "%s %u\n", hm_conf_text(call->values, "name"), wait_ms);
    if (pause) {
        hm_pause_write(pause, &body);
    }
    hm_http_query_role(call, "control", HM_PAUSE_REQUEST_SET, hm_buf_view(&body), wait_ms);
}

static void put_pause(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_respond_control(call, reply);
        return;
    }
    HM_LOCAL(hm_buf, networks);
    HM_LOCAL(hm_buf, why);
    for (const struct hm_conf_node *item = hm_conf_first(call->values, "except"); item;
         item = item->next) {
        hm_buf_printf(&networks, "%s%s", networks.size ? "," : "", item->text);
    }
    const char *message = hm_conf_text(call->values, "message");
    struct hm_pause pause = {hm_conf_duration(call->values, "for"), hm_buf_view(&networks),
                             hm_bytes_of_text(message ? message : "")};
    HM_LOCAL(hm_arena, arena);
    hm_pause_clean(&pause, &arena);
    if (hm_pause_is_valid(&pause, &why)) {
        request_change(call, &pause);
    } else {
        hm_http_refuse(call, 400, "%s", hm_buf_text(&why));
    }
}

static void delete_pause(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_respond_control(call, reply);
    } else {
        request_change(call, nullptr);
    }
}

/* DELETE has the first two parameters. */
static const struct hm_conf_key keys[] = {
    {"name", HM_CONF_SERVICE, .required = true, .help = "name of the service"},
    {"wait", HM_CONF_DURATION, .fallback = "5s", .min = 1, .max = HM_SPLIT_WAIT_MS_MAX,
     .help = "how long to wait until every nginx applies the change"},
    {"for", HM_CONF_DURATION, .fallback = HM_PAUSE_DURATION_DEFAULT,
     .min = HM_PAUSE_DURATION_MS_MIN, .max = HM_PAUSE_DURATION_MS_MAX,
     .help = "the planned duration, after which the pause continues as a critical problem"},
    {"message", HM_CONF_TEXT, .absent = "none",
     .help = "a text of up to 200 bytes for the error page"},
    {"except", HM_CONF_TEXT, HM_CONF_LIST, .absent = "none",
     .help = "the addresses and networks that nginx keeps serving, or `private`"},
};

#define EXAMPLE_PAUSE                                                                              \
    "\"until\": \"2027-01-08T12:00:00.000Z\", \"overdue\": false, \"message\": \"Back at noon\", " \
    "\"except\": [\"203.0.113.7\"]"

const struct hm_http_route hm_http_get_pauses = {
    .method = "GET",
    .path = "/pauses",
    .right = HM_HTTP_READ,
    .help = "list the paused services. `until` is the planned end, and `overdue` is true if it has "
            "passed",
    .handle = get_pauses,
    .example = "$URL/pauses",
    .answer = "[{\"service\": \"web\", " EXAMPLE_PAUSE "}]",
};

const struct hm_http_route hm_http_put_pause = {
    .method = "PUT",
    .path = "/pauses/{name}",
    .right = HM_HTTP_WRITE,
    .subject = "name",
    .help = "pause a service, or replace its pause, as `hivemind pause` does. Send the request to "
            "a control node. `previous` is the replaced pause, or null. `available` is true if the "
            "service could serve requests without the pause. For status 202, `total`, `missing` "
            "and `failed`, see PUT /splits/{name}",
    .parameters = {keys, HM_COUNT(keys), "The pause."},
    .handle = put_pause,
    .example = "-X PUT $URL/pauses/web -d '{\"for\": \"1h\", \"message\": \"Back at noon\", "
               "\"except\": [\"203.0.113.7\"]}'",
    .answer = "{\"service\": \"web\", \"pause\": {" EXAMPLE_PAUSE "}, \"previous\": null, "
              "\"available\": true, \"index\": 16, \"total\": 2, \"missing\": [], \"failed\": []}",
    .varying = "previous",
};

const struct hm_http_route hm_http_delete_pause = {
    .method = "DELETE",
    .path = "/pauses/{name}",
    .right = HM_HTTP_WRITE,
    .subject = "name",
    .help = "end the pause of a service, as `hivemind resume` does. The response is the same as "
            "for PUT, and `pause` is null",
    .parameters = {keys, 2, "The pause."},
    .handle = delete_pause,
    .example = "-X DELETE $URL/pauses/web",
    .answer = "{\"service\": \"web\", \"pause\": null, \"previous\": {" EXAMPLE_PAUSE "}, "
              "\"available\": true, \"index\": 17, \"total\": 2, \"missing\": [], \"failed\": []}",
    .varying = "previous",
};
