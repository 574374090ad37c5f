/* Implements <hivemind/availability.h> and core/private_api/availability_calls.h, and finds the
 * gateway of a service for core/private_api/site_calls.h. */
#include "core/node/catalog/catalog.h"
#include "core/node/catalog/module_hosts.h"
#include "core/node/catalog/service_index.h"
#include "core/node/catalog/unwell_services.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/runtime/node_struct.h"
#include "core/private_api/availability_calls.h"
#include "core/private_api/site_calls.h"
#include "core/service/refusals.h"

static const struct hm_indexed_service *find_offer(const struct hm_module_ctx *ctx,
                                                   const struct hm_name *service)
{
    const struct hm_catalog *catalog = ctx->node->catalog;
    return catalog ? hm_service_index_find(hm_catalog_offers(catalog), service) : NULL;
}

const struct hm_name *hm_module_next_unwell_service(const struct hm_module_ctx *ctx, size_t *cursor)
{
    const struct hm_catalog *catalog = ctx->node->catalog;
    const struct hm_indexed_service *offer =
        catalog ? hm_unwell_services_next(catalog, cursor) : nullptr;
    return offer ? &offer->name : nullptr;
}

bool hm_module_has_verified_members(const struct hm_module_ctx *ctx)
{
    return hm_liveness_sweep_has_verified_all(ctx->node);
}

struct hm_service_gateway hm_module_find_gateway(const struct hm_module_ctx *ctx,
                                                 const struct hm_name *service)
{
    const struct hm_catalog *catalog = ctx->node->catalog;
    return catalog ? hm_module_hosts_gateway(hm_catalog_offers(catalog), service)
                   : (struct hm_service_gateway){};
}

bool hm_module_is_unresponsive(const struct hm_module_ctx *ctx, struct hm_bytes member)
{
    const struct hm_node *node = ctx->node;
    struct hm_name name;
    if (!node->catalog || !hm_name_set(&name, (const char *)member.data, member.size)) {
        return false;
    }
    const struct hm_member *found = hm_members_find_name(&node->view->members, &name);
    return found && hm_catalog_is_marked(node->catalog, &found->id);
}

void hm_module_evaluate_split(const struct hm_module_ctx *ctx, const struct hm_name *service,
                              const struct hm_split *split, struct hm_service_availability *out)
{
    const struct hm_indexed_service *offer = find_offer(ctx, service);
    if (!offer) {
        return;
    }
    hm_indexed_service_evaluate(offer, ctx->node->view, split, NULL, out);
    HM_EACH(out->sites, out->site_count, site) {
        site->is_granted |= hm_catalog_is_granted(ctx->node->catalog, site->vhost, service);
    }
    const struct hm_lost_site_list lost = hm_catalog_lost_sites(ctx->node->catalog, service);
    HM_EACH(lost.items, lost.count, site) {
        hm_service_availability_grant(out, site->vhost, 0);
    }
}

void hm_module_evaluate_replacement(const struct hm_module_ctx *ctx, const struct hm_name *host,
                                    const struct hm_service *replacement,
                                    const struct hm_split *split,
                                    struct hm_service_availability *out)
{
    const struct hm_indexed_service *offer = find_offer(ctx, &replacement->name);
    if (!offer) {
        return;
    }
    const struct hm_catalog_host *found = hm_catalog_host_named(ctx->node->catalog, host);
    const struct hm_proposed_change change = {found ? found->id : (struct hm_id){}, replacement};
    hm_indexed_service_evaluate(offer, ctx->node->view, split, &change, out);
}

static bool needs_host(const struct hm_module_ctx *ctx, const struct hm_name *service,
                       const struct hm_id *host)
{
    HM_LOCAL(hm_service_availability, before);
    HM_LOCAL(hm_service_availability, after);
    HM_LOCAL(hm_losses, losses);
    struct hm_split split;
    (void)hm_service_split(ctx->node->view, service, &split);
    hm_module_evaluate_split(ctx, service, &split, &before);
    hm_indexed_service_evaluate(find_offer(ctx, service), ctx->node->view, &split,
                                &(struct hm_proposed_change){.host = *host}, &after);
    hm_availability_losses(&before, &after, &losses);
    return HM_FIND(losses.items, losses.count, loss, hm_loss_refuses(HM_REVIEWED_HOST_STOP, loss));
}

bool hm_module_is_host_needed(const struct hm_module_ctx *ctx, const struct hm_id *host)
{
    const struct hm_catalog_host *found =
        ctx->node->catalog ? hm_catalog_host(ctx->node->catalog, host) : NULL;
    return found && HM_FIND(found->config->services, found->config->services_count, service,
                            needs_host(ctx, &service->name, host));
}

bool hm_module_is_site_unhealthy(const struct hm_module_ctx *ctx, const struct hm_name *service,
                                 struct hm_bytes vhost)
{
    const struct hm_catalog *catalog = ctx->node->catalog;
    if (!catalog || !hm_catalog_is_granted(catalog, vhost, service)) {
        return false;
    }
    const struct hm_indexed_service *offer = find_offer(ctx, service);
    if (!offer) {
        return true;
    }
    const struct hm_service_availability *availability = hm_catalog_availability(catalog, offer);
    const struct hm_site_instances *site = hm_service_availability_find(availability, vhost);
    return !(site && site->role == HM_SITE_ROLE_REDIRECT) &&
           hm_service_availability_of(availability, vhost).best_rank >= HM_RANK_LAST_RESORT;
}

bool hm_module_is_split_change(const struct hm_change_note *note)
{
    return note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_SCOPE_SPLITS);
}
