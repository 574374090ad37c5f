#include "modules/commands/events/outage_watch.h"

bool hm_outage_watch_poll(struct hm_outage_watch *watch, struct hm_client *client)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    json_auto_t *previous = watch->outages;
    watch->outages = NULL;
    if (hm_control_request(&client->control, &HM_MSG(outages_query), client->timeout_ms,
                           HM_MSG_instances_reply, &arena, &reply) != HM_OK ||
        reply.instances_reply.status != HM_OK) {
        return true;
    }
    watch->outages = json_object();
    HM_EACH(reply.instances_reply.outages, reply.instances_reply.outages_count, outage) {
        HM_LOCAL(hm_buf, key);
        hm_buf_printf(&key, "%s %.*s", outage->service.text, HM_TEXT(outage->vhost));
        json_object_set_new(watch->outages, hm_buf_text(&key), json_boolean(outage->alerts));
    }
    return !json_equal(previous, watch->outages);
}

void hm_outage_watch_fini(struct hm_outage_watch *watch)
{
    json_decref(watch->outages);
}
