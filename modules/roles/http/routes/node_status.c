/* Routes for this node's status and health probes. */
#include "core/wire/node_conditions.h"
#include "modules/roles/http/routes/route_table.h"

const struct hm_http_route hm_http_get_status = {
    .method = "GET",
    .path = "/status",
    .right = HM_HTTP_READ,
    .help = "get the health summary and status details of this node",
    .handle = hm_http_respond_answer,
    .question_fields = (const char *const[]){nullptr},
    .question = &HM_MSG(status_query),
    .reply = HM_MSG_status_reply,
    .example = "$URL/status",
    .answer = "{\"status\": \"OK\", \"summary\": \"healthy\", \"details\": {\"name\": \"a\", "
              "\"phase\": \"ready\"}}",
};

/* ---- probes ---- */

/* Any answer shows that the node's thread runs. */
static void get_livez(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_buf text = {0};
    if (hm_http_query_once(call, reply, &HM_MSG(status_query), HM_MSG_status_reply)) {
        hm_buf_append_text(&text, "ok\n");
        hm_http_respond_bytes(call, 200, "text/plain", &text);
    }
}

const struct hm_http_route hm_http_get_livez = {
    .method = "GET",
    .path = "/livez",
    .help = "liveness probe: returns 200 while the node process responds. Restart the node if the "
            "probe fails",
    .handle = get_livez,
    .example = "$URL/livez",
    .answer = "ok",
};

/* Only clients with read permission get the status details. */
static void get_readyz(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_buf text = {0};
    if (!hm_http_query_once(call, reply, &HM_MSG(status_query), HM_MSG_status_reply)) {
        return;
    }
    const struct hm_status_reply *status = &reply->status_reply;
    bool ready = status->status == HM_OK;
    if (ready && !hm_conf_flag(call->values, "verbose")) {
        hm_buf_append_text(&text, "ok\n");
    } else {
        hm_buf_printf(&text, "%.*s\n", HM_TEXT(status->verdict));
    }
    bool verbose = hm_conf_flag(call->values, "verbose") && call->grant->right >= HM_HTTP_READ;
    for (uint32_t i = 0; verbose && i < status->details_count; i++) {
        const struct hm_pair *status_field = &status->details[i];
        if (hm_status_field_is_code(status_field->key)) {
            continue;
        }
        hm_buf_printf(&text, "%.*s: %.*s\n", HM_TEXT(status_field->key),
                      HM_TEXT(status_field->value));
    }
    hm_http_respond_bytes(call, ready ? 200 : 503, "text/plain", &text);
}

static const struct hm_conf_key readyz_keys[] = {
    {"verbose", HM_CONF_FLAG, .fallback = "false",
     .help = "always include the health summary, and include the status details if the client has "
             "the read permission"},
};

const struct hm_http_route hm_http_get_readyz = {
    .method = "GET",
    .path = "/readyz",
    .help = "readiness probe: returns 200 if this node is a cluster member and all of its roles "
            "are working, and otherwise 503 with the reason",
    .parameters = {readyz_keys, 1, "Level of detail."},
    .handle = get_readyz,
    .example = "$URL/readyz",
    .answer = "ok",
};
