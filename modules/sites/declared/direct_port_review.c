#include "modules/sites/declared/direct_port_review.h"

#include "core/node/catalog/module_hosts.h"
#include "core/plugin_host/output/json.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"
#include "core/state/sites/declared_sites.h"
#include "modules/sites/site_file/site_file.h"

static constexpr size_t WARNINGS_MAX = 16;
static constexpr size_t LISTED_ADDRESSES_MAX = 4;
/* Each search visits all instances of a service. */
static constexpr size_t SEARCHES_MAX = 256;

struct review {
    const struct hm_module_ctx *ctx;
    json_t *warnings;
    json_t *reported; /* the keys are services */
    size_t search_count;
};

struct port_search {
    struct hm_destination destination;
    struct hm_buf *addresses;
    size_t count;
    struct hm_addr listed[LISTED_ADDRESSES_MAX];
};

static void add_direct_port(void *context, const struct hm_module_instance *instance)
{
    struct port_search *search = context;
    const struct hm_service *service = hm_module_hosts_service(instance);
    const struct hm_instance_scope scope = hm_service_scope(service, true);
    const bool has_block = hm_tags_have_files(service->tags, service->tags_count) ||
                           *hm_tags_relay_text(service->tags, service->tags_count);
    if (has_block || hm_addr_reach(instance->addr) == HM_REACH_MACHINE ||
        !hm_instance_serves(&scope, &search->destination)) {
        return;
    }
    /* Every nginx machine announces the address of an appliance. */
    if (HM_FIND(search->listed, hm_min(search->count, HM_COUNT(search->listed)), listed,
                hm_addr_equal(listed, instance->addr))) {
        return;
    }
    if (search->count < LISTED_ADDRESSES_MAX) {
        search->listed[search->count] = *instance->addr;
        hm_buf_printf(search->addresses, "%s%s", search->count ? ", " : "",
                      HM_ADDR_TEXT(instance->addr));
    }
    search->count++;
}

static bool is_restricted(const struct hm_site_declaration *site, struct hm_bytes path)
{
    HM_LOCAL(hm_buf, clients);
    hm_site_find_clients(site, path, &clients);
    return !hm_site_allow_is_public(hm_buf_view(&clients)) || hm_site_find_login(site, path).login;
}

static void review_path(struct review *review, const struct hm_name_rules *old,
                        const struct hm_name_rules *rules, struct hm_bytes path)
{
    const struct hm_site_declaration *site = &rules->site;
    const struct hm_name *service = hm_site_service_of(site, hm_site_find_route(site, path));
    const bool is_exhausted =
        json_object_size(review->reported) == WARNINGS_MAX || review->search_count == SEARCHES_MAX;
    if (is_exhausted || json_object_get(review->reported, service->text)) {
        return;
    }
    if (hm_site_redirects_path(site, path) || !is_restricted(site, path) ||
        is_restricted(&old->site, path)) {
        return;
    }
    HM_LOCAL(hm_buf, addresses);
    struct port_search search = {hm_name_rules_destination(rules, service), &addresses};
    review->search_count++;
    hm_module_instances(review->ctx, service, add_direct_port, &search);
    if (search.count == 0) {
        return;
    }
    if (search.count > LISTED_ADDRESSES_MAX) {
        hm_buf_printf(&addresses, " and %zu more", search.count - LISTED_ADDRESSES_MAX);
    }
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text,
                  "a client that can connect directly to the service %s at %.*s bypasses the "
                  "restrictions of %.*s. Admit only the nginx machines in a firewall, or keep the "
                  "application on loopback: see `hivemind help localhost`",
                  service->text, HM_TEXT(addresses), HM_TEXT(site->name));
    json_array_append_new(review->warnings, hm_json_text(hm_buf_view(&text)));
    json_object_set_new(review->reported, service->text, json_true());
}

void hm_direct_port_review_warn(const struct hm_module_ctx *ctx, const struct hm_records *before,
                                const struct hm_site_preview *change, json_t *warnings)
{
    json_auto_t *reported = json_object();
    struct review review = {.ctx = ctx, .warnings = warnings, .reported = reported};
    HM_EACH(change->batch.names, change->batch.name_count, planned) {
        const struct hm_site_declaration *site = &planned->after.site;
        if (planned->action != HM_SITE_DECLARE || planned->after.target.size ||
            !hm_site_restricts_clients(site)) {
            continue;
        }
        HM_LOCAL(hm_arena, arena);
        const struct hm_name_rules old =
            hm_site_rules_of(before, planned->name, &site->service, &arena);
        const struct hm_name_rules rules =
            hm_site_rules_of(&change->records, planned->name, &site->service, &arena);
        review_path(&review, &old, &rules, hm_bytes_of_text("/"));
        HM_EACH(site->routes, site->routes_count, route) {
            review_path(&review, &old, &rules, route->prefix);
        }
    }
}
