#include "core/service/site_selection.h"

/* The rule tags of release 1.3. Saved announcements may still have them, as may the host configs in
 * the journals and backups of releases 2.0 and 2.1. They keep such an instance restricted. */
#define ROUTE_TAG        "route=/"
#define STRIP_PREFIX_TAG HM_RESERVED_TAG_PREFIX "strip-prefix="
#define REDIRECT_TAG     "redirect="
/* The allowlist of release 0.7, which the same data may have. It meant "deny all" in 1.3. */
#define ONLY_TAG "only="

static bool begins_with(struct hm_bytes tag, const char *prefix)
{
    return hm_bytes_has_prefix(tag, hm_bytes_of_text(prefix));
}

unsigned hm_tag_required_traits(struct hm_bytes tag)
{
    if (hm_text_is(tag, HM_ALLOW_TAG HM_ALLOW_ANY)) {
        return 0;
    }
    if (hm_text_is(tag, HM_INTERNAL_TAG)) {
        return HM_SITE_RESTRICTED;
    }
    if (begins_with(tag, HM_ALLOW_TAG) || begins_with(tag, ONLY_TAG)) {
        return HM_SITE_DECLARED | HM_SITE_RESTRICTED;
    }
    if (begins_with(tag, ROUTE_TAG) || begins_with(tag, STRIP_PREFIX_TAG) ||
        begins_with(tag, REDIRECT_TAG)) {
        return HM_SITE_DECLARED;
    }
    return 0;
}

unsigned hm_tags_required_traits(const struct hm_label *tags, uint32_t count)
{
    unsigned required = 0;
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        required |= hm_tag_required_traits(hm_bytes_of_text(tag));
    }
    return required;
}

struct hm_instance_scope hm_instance_scope_of(const struct hm_label *tags, uint32_t tag_count,
                                              const struct hm_domain *vhosts, uint32_t vhost_count,
                                              bool is_service_declared)
{
    struct hm_instance_scope scope = {vhosts, vhost_count,
                                      hm_tags_required_traits(tags, tag_count)};
    if (vhost_count == 0 && is_service_declared) {
        scope.required |= HM_SITE_DECLARED; /* rule 2 */
    }
    return scope;
}

struct hm_instance_scope hm_service_scope(const struct hm_service *instance,
                                          bool is_service_declared)
{
    return hm_instance_scope_of(instance->tags, instance->tags_count, instance->vhosts,
                                instance->vhosts_count, is_service_declared);
}

bool hm_instance_serves(const struct hm_instance_scope *scope,
                        const struct hm_destination *destination)
{
    if (!hm_site_traits_satisfy(destination->traits, scope->required)) {
        return false;
    }
    return scope->vhost_count == 0 ||
           (destination->name.size && HM_FIND(scope->vhosts, scope->vhost_count, vhost,
                                              hm_bytes_equal(vhost->name, destination->name)));
}
