#include "ngx_hivemind/http/request/service_summary.h"

#include "core/base/hash.h"
#include "ngx_hivemind/process/shared_memory.h"

/* Limits the work for a failed request if thousands of instances are failing or unlisted. */
#define ENDPOINTS_READ_MAX 1024u

static bool has_healthy_endpoint(const struct hm_endpoint_index *index, uint64_t pool_id)
{
    struct hm_pool pool = hm_endpoint_index_find(index, pool_id);
    return hm_pool_run(index, pool, HM_TIER_PASSING).count ||
           hm_pool_run(index, pool, HM_TIER_BACKUP).count;
}

static bool is_in_split(const struct hm_endpoint_index *index,
                        const struct hm_table_endpoint *endpoint)
{
    for (uint32_t at = 0; at < hm_min(index->share_count, HM_SPLIT_TAGS_MAX); at++) {
        struct hm_pool tag = hm_endpoint_index_find(index, hm_endpoint_index_share(index, at).pool);
        if (hm_run_has(hm_pool_run(index, tag, hm_endpoint_tier(endpoint)),
                       hm_hash_addr(&endpoint->addr))) {
            return true;
        }
    }
    return false;
}

/* An endpoint also works if it passes its check, and its host is suspected, but neither marked nor
 * removed. Only this nginx may be unable to reach the host, so the cluster reports no outage. */
static bool is_working(const struct hm_table_endpoint *endpoint)
{
    return endpoint->state != HM_TABLE_SUSPECT ||
           (!endpoint->failing && !endpoint->is_unresponsive && !endpoint->removed);
}

/* If `follows_split`, ignores the endpoints that the split omits, as the cluster does when it
 * reports an outage. Healthy endpoints beyond ENDPOINTS_READ_MAX count as working. */
static bool has_working_endpoint(const struct hm_route *route,
                                 const struct hm_endpoint_index *index, uint64_t pool_id,
                                 bool follows_split)
{
    struct hm_pool pool = hm_endpoint_index_find(index, pool_id);
    for (enum hm_tier tier = HM_TIER_PASSING; tier <= HM_TIER_SUSPECT; tier++) {
        struct hm_run run = hm_pool_run(index, pool, tier);
        if (tier != HM_TIER_SUSPECT && run.count > ENDPOINTS_READ_MAX) {
            return true;
        }
        for (uint32_t at = 0; at < hm_min(run.count, ENDPOINTS_READ_MAX); at++) {
            struct hm_table_endpoint endpoint;
            if (hm_route_endpoint(route, hm_run_endpoint(run, at), &endpoint) &&
                is_working(&endpoint) && (!follows_split || is_in_split(index, &endpoint))) {
                return true;
            }
        }
    }
    return false;
}

struct ngx_http_hivemind_service_summary
ngx_http_hivemind_summarize_service(const struct hm_balance_target *target)
{
    struct hm_table_reader reading;
    struct hm_route_key key;
    if (!hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&target->service))) {
        return (struct ngx_http_hivemind_service_summary){0};
    }
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(&ngx_hivemind_table, &reading); i++) {
        struct hm_route route;
        struct hm_endpoint_index index;
        struct ngx_http_hivemind_service_summary summary = {
            .exists = hm_table_find(&reading, &key, &route) && route.endpoint_count > 0};
        if (summary.exists && hm_route_open_index(&route, &index)) {
            summary.has_split = index.share_count > 0;
            uint64_t without_vhost = hm_endpoint_index_accepts(&index, target->traits)
                                         ? HM_POOL_ANY_SITE
                                         : HM_POOL_OF_TRAITS(target->traits);
            uint64_t of_site = target->site ? target->site : HM_POOL_ALL;
            summary.has_healthy = has_healthy_endpoint(&index, of_site) ||
                                  has_healthy_endpoint(&index, without_vhost);
            bool follows_split = summary.has_split && !target->tag;
            summary.has_working =
                has_working_endpoint(&route, &index, of_site, follows_split) ||
                has_working_endpoint(&route, &index, without_vhost, follows_split);
        }
        if (hm_table_end(&reading)) {
            return summary;
        }
    }
    return (struct ngx_http_hivemind_service_summary){0};
}

enum ngx_hivemind_reason ngx_http_hivemind_explain_no_endpoint(const struct ngx_hivemind_peer *peer,
                                                               enum hm_status status)
{
    if (status == HM_UNREACHABLE) {
        return NGX_HIVEMIND_INSTANCES_FAILED;
    }
    if (status != HM_NOT_FOUND) {
        return NGX_HIVEMIND_NOT_READY;
    }
    struct ngx_http_hivemind_service_summary service =
        ngx_http_hivemind_summarize_service(&peer->target);
    if (!service.exists && !hm_table_details(&ngx_hivemind_table).current) {
        return NGX_HIVEMIND_NOT_READY;
    }
    if (peer->conf->by_vhost && peer->target.service.size == 0) {
        return NGX_HIVEMIND_UNKNOWN_SITE;
    }
    if (service.has_healthy && peer->target.tag) {
        return NGX_HIVEMIND_UNKNOWN_TAG;
    }
    return service.has_healthy && service.has_split ? NGX_HIVEMIND_SPLIT_EXCLUDES
                                                    : NGX_HIVEMIND_NO_INSTANCE;
}
