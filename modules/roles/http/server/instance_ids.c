#include "modules/roles/http/server/instance_ids.h"

#include "core/service/tags/tags.h"

#include <stdio.h>
#include <string.h>

bool hm_http_tagged_id(const struct hm_label *tags, uint32_t count, char *out)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (strncmp(tag, HM_HTTP_ID_TAG, strlen(HM_HTTP_ID_TAG)) == 0) {
            snprintf(out, HM_HTTP_ID_MAX + 1, "%s", tag + strlen(HM_HTTP_ID_TAG));
            return *out != 0;
        }
    }
    return false;
}

/* `further`: an earlier service of the host has the same name and another port. */
static void read_id(const struct hm_instance_view *instance, bool further, char *out)
{
    bool tagged = hm_http_tagged_id(instance->tags, instance->tags_count, out);
    if (!tagged && further) {
        struct hm_addr own = hm_tags_address(instance->tags, instance->tags_count);
        const char *text = HM_ADDR_TEXT(&instance->addr);
        snprintf(out, HM_HTTP_ID_MAX + 1, "%s:%s", instance->service.text,
                 hm_addr_is_none(&own) ? strrchr(text, ':') + 1 : text);
    } else if (!tagged) {
        snprintf(out, HM_HTTP_ID_MAX + 1, "%s", instance->service.text);
    }
}

bool hm_http_instances_next(struct hm_http_instance_walk *walk, struct hm_http_instance *out)
{
    while (walk->next < walk->reply->instances_count) {
        const struct hm_instance_view *at = &walk->reply->instances[walk->next];
        bool same = walk->next > 0 && hm_name_equal(&at[-1].service, &at->service) &&
                    hm_name_equal(&at[-1].host, &at->host);
        walk->next++;
        if (same && at[-1].addr.port == at->addr.port && at[-1].tags_count == at->tags_count &&
            memcmp(at[-1].tags, at->tags, at->tags_count * sizeof *at->tags) == 0) {
            continue; /* another address of the same host */
        }
        out->instance = at;
        read_id(at, same, out->id);
        return true;
    }
    return false;
}

static size_t rank_claim(const char *service, const char *id)
{
    size_t size = strlen(service);
    if (strcmp(service, id) == 0) {
        return SIZE_MAX;
    }
    return strncmp(service, id, size) == 0 ? size : SIZE_MAX - 1;
}

bool hm_http_wins_id(const char *service, const char *holder, const char *id)
{
    return rank_claim(service, id) > rank_claim(holder, id);
}

static bool is_preferred(const char *service, const char *holder, const char *id,
                         const struct hm_http_grant *grant)
{
    if (grant && hm_http_grant_covers(grant, service) != hm_http_grant_covers(grant, holder)) {
        return hm_http_grant_covers(grant, service);
    }
    return hm_http_wins_id(service, holder, id);
}

bool hm_http_instances_find(const struct hm_message *reply, const char *id,
                            const struct hm_http_grant *grant, struct hm_http_instance *out)
{
    struct hm_http_instance_walk walk = {.reply = &reply->instances_reply};
    struct hm_http_instance service;
    bool found = false;
    while (hm_http_instances_next(&walk, &service)) {
        if (strcmp(service.id, id) != 0) {
            continue;
        }
        if (!found ||
            is_preferred(service.instance->service.text, out->instance->service.text, id, grant)) {
            *out = service;
        }
        found = true;
    }
    return found;
}

static bool is_renewal(const struct hm_http_call *call, const struct hm_message *reply,
                       const struct hm_announce *announce, const char *id)
{
    struct hm_http_instance own;
    return hm_http_instances_find(reply, id, call->grant, &own) &&
           hm_name_equal(&own.instance->service, &announce->service) &&
           own.instance->addr.port == announce->port;
}

bool hm_http_covers_id(struct hm_http_call *call, const struct hm_message *reply,
                       const struct hm_announce *announce)
{
    char id[HM_HTTP_ID_MAX + 1];
    struct hm_http_instance holder;
    return !hm_http_tagged_id(announce->tags, announce->tags_count, id) ||
           is_renewal(call, reply, announce, id) ||
           !hm_http_instances_find(reply, id, NULL, &holder) ||
           hm_http_wins_id(announce->service.text, holder.instance->service.text, id) ||
           hm_http_covers(call, holder.instance->service.text);
}
