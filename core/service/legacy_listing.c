#include "core/service/legacy_listing.h"

#include "core/service/availability_text.h"

/* ---- queries ---- */

static struct hm_message convert_page_query(const struct hm_instances_page_query *page,
                                            uint32_t level)
{
    if (level >= HM_FEATURE_1_1) {
        return (struct hm_message){.kind = HM_MSG_instances_page_query,
                                   .instances_page_query = *page};
    }
    struct hm_message query = HM_MSG(instances_query, .tag = page->tag);
    if (page->services_count == 1) {
        query.instances_query.service = page->services->name;
    }
    return query;
}

struct hm_message hm_legacy_listing_query(const struct hm_message *query, uint32_t level)
{
    if (level >= HM_FEATURE_1_2) {
        return *query;
    }
    switch ((int)query->kind) {
    case HM_MSG_ranked_page_query:
        return convert_page_query(&query->ranked_page_query.page, level);
    case HM_MSG_instances_page_query:
        return convert_page_query(&query->instances_page_query, level);
    case HM_MSG_own_instances_query:
        return HM_MSG(instances_query, .service = query->own_instances_query.service, .own = true);
    case HM_MSG_outages_query:
        return HM_MSG(instances_query, .down = true);
    default:
        return *query;
    }
}

/* ---- responses from older nodes ---- */

static uint8_t decode_condition(const struct hm_legacy_instance_view *view)
{
    for (enum hm_instance_condition condition = HM_CONDITION_SUSPECT;
         condition <= HM_CONDITION_DRAINING; condition++) {
        if (hm_bytes_has_prefix(view->reason, hm_bytes_of_text(hm_condition_text(condition)))) {
            return (uint8_t)condition;
        }
    }
    return view->passing ? HM_CONDITION_HEALTHY : HM_CONDITION_FAILING;
}

static struct hm_instance_view decode_view(const struct hm_legacy_instance_view *view)
{
    return (struct hm_instance_view){.service = view->service,
                                     .host_id = view->host_id,
                                     .host = view->host,
                                     .addr = view->addr,
                                     .weight = view->weight,
                                     .health = view->health,
                                     .served = view->served,
                                     .reason = view->reason,
                                     .passing = view->passing,
                                     .tags = view->tags,
                                     .tags_count = view->tags_count,
                                     .vhosts = view->vhosts,
                                     .vhosts_count = view->vhosts_count,
                                     .condition = decode_condition(view),
                                     .rank = HM_RANK_UNKNOWN,
                                     .verdict = HM_VERDICT_UNKNOWN};
}

static struct hm_message decode_page(const struct hm_legacy_instances_page *page,
                                     struct hm_arena *arena)
{
    struct hm_listed_instance *entries =
        hm_arena_alloc(arena, page->instances_count, sizeof *entries);
    HM_EACH(page->instances, page->instances_count, entry) {
        entries[entry - page->instances] =
            (struct hm_listed_instance){.view = decode_view(&entry->view),
                                        .further = entry->further,
                                        .further_count = entry->further_count};
    }
    return HM_MSG(instances_page, .call = page->call, .status = page->status,
                  .reason = page->reason, .instances = entries,
                  .instances_count = page->instances_count, .next = page->next);
}

static struct hm_message decode_reply(const struct hm_legacy_instances_reply *reply,
                                      struct hm_arena *arena)
{
    struct hm_instance_view *views = hm_arena_alloc(arena, reply->instances_count, sizeof *views);
    struct hm_outage *outages = hm_arena_alloc(arena, reply->down_count, sizeof *outages);
    HM_EACH(reply->instances, reply->instances_count, view) {
        views[view - reply->instances] = decode_view(view);
    }
    HM_EACH(reply->down, reply->down_count, service) {
        outages[service - reply->down] =
            (struct hm_outage){.service = service->name, .alerts = true};
    }
    return HM_MSG(instances_reply, .call = reply->call, .status = reply->status,
                  .reason = reply->reason, .instances = views,
                  .instances_count = reply->instances_count, .outages = outages,
                  .outages_count = reply->down_count);
}

struct hm_message hm_legacy_listing_decode(const struct hm_message *reply, struct hm_arena *arena)
{
    switch ((int)reply->kind) {
    case HM_MSG_legacy_instances_page:
        return decode_page(&reply->legacy_instances_page, arena);
    case HM_MSG_legacy_instances_reply:
        return decode_reply(&reply->legacy_instances_reply, arena);
    default:
        return *reply;
    }
}

/* ---- responses to older nodes ---- */

static struct hm_legacy_instance_view encode_view(const struct hm_instance_view *view)
{
    return (struct hm_legacy_instance_view){.service = view->service,
                                            .host_id = view->host_id,
                                            .host = view->host,
                                            .addr = view->addr,
                                            .weight = view->weight,
                                            .health = view->health,
                                            .served = view->served,
                                            .reason = view->reason,
                                            .passing = view->passing,
                                            .tags = view->tags,
                                            .tags_count = view->tags_count,
                                            .vhosts = view->vhosts,
                                            .vhosts_count = view->vhosts_count};
}

static struct hm_message encode_page(const struct hm_instances_page *page, struct hm_arena *arena)
{
    struct hm_legacy_listed_instance *entries =
        hm_arena_alloc(arena, page->instances_count, sizeof *entries);
    HM_EACH(page->instances, page->instances_count, entry) {
        entries[entry - page->instances] =
            (struct hm_legacy_listed_instance){.view = encode_view(&entry->view),
                                               .further = entry->further,
                                               .further_count = entry->further_count};
    }
    return HM_MSG(legacy_instances_page, .call = page->call, .status = page->status,
                  .reason = page->reason, .instances = entries,
                  .instances_count = page->instances_count, .next = page->next);
}

static struct hm_message encode_reply(const struct hm_instances_reply *reply,
                                      struct hm_arena *arena)
{
    struct hm_legacy_instance_view *views =
        hm_arena_alloc(arena, reply->instances_count, sizeof *views);
    struct hm_label *down = hm_arena_alloc(arena, reply->outages_count, sizeof *down);
    uint32_t down_count = 0;
    HM_EACH(reply->instances, reply->instances_count, view) {
        views[view - reply->instances] = encode_view(view);
    }
    HM_EACH(reply->outages, reply->outages_count, outage) {
        if (outage->alerts && outage->vhost.size == 0) {
            down[down_count++].name = outage->service;
        }
    }
    return HM_MSG(legacy_instances_reply, .call = reply->call, .status = reply->status,
                  .reason = reply->reason, .instances = views,
                  .instances_count = reply->instances_count, .down = down,
                  .down_count = down_count);
}

struct hm_message hm_legacy_listing_encode(const struct hm_message *reply, struct hm_arena *arena)
{
    return reply->kind == HM_MSG_instances_page ? encode_page(&reply->instances_page, arena)
                                                : encode_reply(&reply->instances_reply, arena);
}
