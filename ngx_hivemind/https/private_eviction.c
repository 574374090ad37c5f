#include "ngx_hivemind/https/private_eviction.h"

#include "ngx_hivemind/https/certificate_orders.h"
#include "ngx_hivemind/https/private_ca.h"
#include "ngx_hivemind/https/site_names.h"

constexpr size_t EVICTED_SITES_MAX = 32;

static bool covers_site_without_certificate(const struct hm_https *https, struct hm_bytes wildcard)
{
    const struct hm_bytes domain = hm_parent_domain(wildcard);
    struct hm_bytes site;
    for (size_t cursor = 0; hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        if (hm_bytes_equal(hm_parent_domain(site), domain) &&
            !hm_https_find(https, HM_HTTPS_SITE, site)) {
            return true;
        }
    }
    return false;
}

static bool is_expendable(const struct hm_https *https, struct hm_bytes name)
{
    struct hm_private_ca issuer;
    if (hm_orders_is_wanted(https, name) || !hm_private_ca_find_issuer(https, name, &issuer)) {
        return false;
    }
    /* The certificate of a deleted wildcard site serves its names until they have their own. */
    return !hm_is_wildcard(name) || !covers_site_without_certificate(https, name);
}

uint64_t hm_private_eviction_write(const struct hm_https *https, hm_ms deadline)
{
    static const char *const kinds[] = {HM_HTTPS_SITE, HM_HTTPS_ORDER, HM_HTTPS_ISSUER};
    HM_LOCAL(hm_arena, arena);
    struct hm_module_change changes[HM_COUNT(kinds) * EVICTED_SITES_MAX];
    struct hm_module_condition conditions[EVICTED_SITES_MAX];
    struct hm_module_write write = {.conditions = conditions, .changes = changes};
    struct hm_bytes name;
    for (size_t cursor = 0; write.conditions_count < EVICTED_SITES_MAX &&
                            hm_https_next(https, HM_HTTPS_SITE, &cursor, &name);) {
        if (!is_expendable(https, name)) {
            continue;
        }
        /* The condition protects a concurrent upload. */
        conditions[write.conditions_count++] =
            hm_https_require_unchanged(https, HM_HTTPS_SITE, name, &arena);
        HM_EACH(kinds, HM_COUNT(kinds), kind) {
            changes[write.changes_count++] =
                hm_https_change(*kind, name, (struct hm_bytes){}, &arena);
        }
    }
    return write.changes_count ? hm_module_write(https->ctx, &write, deadline) : 0;
}
