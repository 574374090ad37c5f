#include "modules/sites/setting_review.h"

#include "core/node/catalog/module_hosts.h"
#include "core/state/sites/declared_sites.h"
#include "modules/lib/instance_changes/split_protocols.h"
#include "modules/sites/declared/index_script_review.h"

#include <hivemind/records.h>

/* The most warnings in a reply. */
#define WARNINGS_MAX 16u

static void add_protocol(void *context, const struct hm_module_instance *instance)
{
    const struct hm_service *service = hm_module_hosts_service(instance);
    hm_split_protocols_add(context, service->tags, service->tags_count);
}

bool hm_setting_review_versions_disagree(const struct hm_module_ctx *ctx,
                                         const struct hm_name *service,
                                         const struct hm_split *split, struct hm_buf *why)
{
    struct hm_split_protocols protocols = {.split = split};
    hm_module_instances(ctx, service, add_protocol, &protocols);
    return hm_split_protocols_disagree(&protocols, service, why);
}

bool hm_setting_review_mixes_protocols(const struct hm_module_ctx *ctx,
                                       const struct hm_name *service, const struct hm_split *split)
{
    struct hm_split_protocols protocols = {.split = split};
    hm_module_instances(ctx, service, add_protocol, &protocols);
    return protocols.has_http && protocols.has_https;
}

static void review_splits(const struct hm_module_ctx *ctx, struct hm_buf *out)
{
    const struct hm_module_record *record;
    size_t cursor = 0, count = 0;
    while (count < WARNINGS_MAX && (record = hm_role_next_record(ctx, HM_SCOPE_SPLITS, &cursor))) {
        struct hm_name service;
        struct hm_split split;
        if (hm_name_set(&service, (const char *)record->key.data, record->key.size) &&
            hm_split_read(record->value, &split, NULL) &&
            hm_setting_review_versions_disagree(ctx, &service, &split, out)) {
            hm_put_u8(out, '\n');
            count++;
        }
    }
}

static void review_sites(const struct hm_records *records, struct hm_buf *out)
{
    const struct hm_range sites = hm_records_range(records, HM_SCOPE_SITES);
    size_t count = 0;
    for (size_t i = sites.first; i < sites.end && count < WARNINGS_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_declared_name name = hm_declared_name_read(records->items[i], &arena);
        count += hm_index_script_list(&name.site, out);
    }
}

void hm_setting_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, warnings);
    review_splits(ctx, &warnings);
    review_sites(hm_module_records(ctx), &warnings);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&warnings)});
}
