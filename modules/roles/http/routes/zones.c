/* GET /zones: the committed zones, as in `hivemind dns zones`. */
#include "modules/roles/http/routes/route_table.h"

#include "dns_processor/protocol/messages.h"

#include <hivemind/json.h>

#define LIST_BYTES_MAX (16u << 20) /* size of all pages, whose number another node controls */

static void request_page(struct hm_http_call *call, struct hm_bytes after)
{
    HM_LOCAL(hm_buf, body);
    hm_dns_zones_request_write(&(struct hm_dns_zones_request){after}, &body);
    hm_http_query_role(call, "dns", HM_DNS_REQUEST_ZONES, hm_buf_view(&body), 0);
}

static json_t *zone_json(const struct hm_dns_list_zone *zone)
{
    json_t *configured_by = json_array();
    for (uint32_t i = 0; i < zone->zone_servers_count; i++) {
        json_array_append_new(configured_by,
                              json_pack("{s:s, s:b}", "node", zone->zone_servers[i].node.text,
                                        "failed", zone->zone_servers[i].failed));
    }
    json_t *json = json_pack("{s:o, s:I, s:o}", "zone", hm_json_text(zone->zone), "index",
                             (json_int_t)zone->index, "configured_by", configured_by);
    if (zone->more) {
        json_object_set_new(json, "more", json_integer(zone->more));
    }
    return json;
}

static void free_text(void *text)
{
    hm_buf_fini(text);
}

/* Asks for one page after the other; `call->own` has the earlier pages, as text. */
static void get_zones(struct hm_http_call *call, const struct hm_message *reply)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_list list;
    if (!reply) {
        request_page(call, (struct hm_bytes){0});
        return;
    }
    if (hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    }
    if (!hm_dns_list_read(reply->answer.data, &arena, &list)) {
        hm_http_refuse_status(call, HM_BAD_BYTES, (struct hm_bytes){0});
        return;
    }
    if (!call->own) {
        call->own = hm_arena_alloc(&call->arena, 1, sizeof(struct hm_buf));
        call->free_user_data = free_text;
        hm_buf_append_text(call->own, "[");
    }
    struct hm_buf *text = call->own;
    for (uint32_t i = 0; i < list.zones_count; i++) {
        json_auto_t *zone = zone_json(&list.zones[i]);
        hm_buf_append_text(text, zone && text->size > 1 ? "," : "");
        hm_json_append(zone, JSON_COMPACT, text);
    }
    if (text->size > LIST_BYTES_MAX) {
        hm_http_refuse(call, 502, "the zone list from role dns exceeds the size limit");
    } else if (list.more && list.zones_count) {
        request_page(call, list.zones[list.zones_count - 1].zone);
    } else {
        hm_buf_append_text(text, "]\n");
        hm_http_respond_bytes(call, 200, hm_http_media_type(call), text);
    }
}

const struct hm_http_route hm_http_get_zones = {
    .method = "GET",
    .path = "/zones",
    .right = HM_HTTP_READ,
    .help = "list the DNS zones of the cluster and the nodes that configure them",
    .handle = get_zones,
    .example = "$URL/zones",
    .answer = "[{\"zone\": \"corp.internal\", \"index\": 5, \"configured_by\": [{\"node\": \"a\", "
              "\"failed\": false}]}]",
};
