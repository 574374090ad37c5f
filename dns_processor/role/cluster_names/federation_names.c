#include "dns_processor/role/cluster_names/federation_names.h"

#include "core/wire/role_records.h"
#include "dns_processor/role/cluster_names/cluster_view.h"
#include "dns_processor/role/zone_records.h"

#include <stdio.h>
#include <string.h>

static struct hm_name service_of(struct hm_bytes value)
{
    struct hm_gip gip;
    return hm_gip_read(&value, &gip) ? gip.service : (struct hm_name){0};
}

void hm_dns_federation_follow(struct hm_dns_rebuild_queue *queue, const struct hm_records *records,
                              const struct hm_name *service)
{
    struct hm_dns_walk walk = hm_dns_walk(records, HM_GIP_SCOPE, NULL);
    const struct hm_module_record *at;
    while ((at = hm_dns_walk_next(&walk, NULL))) {
        struct hm_name own = service_of(at->value);
        if (hm_name_equal_nocase(&own, service)) {
            hm_dns_rebuild_queue_add(queue,
                                     &(struct hm_dns_queued){HM_DNS_SUBJECT_NAME, false, at->key});
        }
    }
}

static void look_at_instance(void *context, const struct hm_module_instance *instance)
{
    bool *is_healthy = context;
    *is_healthy |= instance->served && instance->healthy && !instance->suspect;
}

/* Returns true if the name is a GIP whose service has no healthy local instance. */
static bool is_down(const struct hm_module_ctx *ctx, const char *zone, const char *name)
{
    char whole[2 * HM_DNS_NAME_TEXT_BYTES];
    bool is_apex = strcmp(name, "@") == 0;
    snprintf(whole, sizeof whole, "%s%s%s", is_apex ? "" : name, is_apex ? "" : ".", zone);
    const struct hm_module_record *record =
        hm_dns_record_find(hm_module_records(ctx), HM_GIP_SCOPE, hm_bytes_of_text(whole));
    struct hm_name service = record ? service_of(record->value) : (struct hm_name){0};
    bool is_healthy = false;
    hm_module_instances(ctx, &service, look_at_instance, &is_healthy);
    return service.size && !is_healthy;
}

/* Returns true if the answer already points to the offer, judged by the first address of each
 * type. */
static bool leads_there(struct hm_dns_own *own, struct hm_dns_own *offer)
{
    bool same = true;
    for (uint32_t i = 0; i < offer->count && same; i++) {
        const struct hm_dns_own_set *set = hm_dns_own_find(own, offer->sets[i].type);
        same = set && set->count && hm_bytes_equal(set->rdata[0], offer->sets[i].rdata[0]);
    }
    return same;
}

bool hm_dns_federation_own(void *context, const char *zone, const char *name,
                           struct hm_arena *arena, struct hm_dns_own *out)
{
    const struct hm_module_ctx *ctx = context;
    struct hm_dns_view view = hm_dns_cluster_view(context);
    bool found = view.own(context, zone, name, arena, out);
    if (!found || !out->leads || name[0] == '_' || !is_down(ctx, zone, name)) {
        return found;
    }
    /* The offer of data center sto for the name shop is stored at _sto.shop. */
    struct hm_dns_own first = {0};
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(ctx), HM_DNS_SCOPE_RECORDS, zone);
    const struct hm_module_record *at;
    char tail[2 * HM_DNS_NAME_TEXT_BYTES];
    bool is_apex = strcmp(name, "@") == 0;
    size_t size = (size_t)snprintf(tail, sizeof tail, "%s%s" HM_DNS_OWN_GIP, is_apex ? "" : ".",
                                   is_apex ? "" : name);
    for (struct hm_bytes key; (at = hm_dns_walk_next(&walk, &key));) {
        struct hm_dns_own offer;
        size_t site = key.size > size ? key.size - size : 0;
        if (!site || key.data[0] != '_' || memcmp(key.data + site, tail, size) != 0 ||
            memchr(key.data, '.', site) || !hm_dns_own_read(at->value, arena, &offer)) {
            continue;
        }
        hm_dns_own_keep_addresses(&offer);
        if (leads_there(out, &offer)) {
            return true;
        }
        first = first.count ? first : offer;
    }
    if (first.count) {
        first.leads = true;
        hm_dns_own_merge(&first, out);
        *out = first;
    }
    return true;
}
