#include "core/state/retained_rules.h"

#include "core/service/site_settings.h"

#include <hivemind/module.h>

#include <string.h>

struct hm_retained_key hm_retained_key_parse(struct hm_bytes key)
{
    struct hm_retained_key parts = {.site = hm_text_word(&key)};
    if (!hm_text_name(&key, &parts.service) || !hm_text_name(&key, &parts.host)) {
        return (struct hm_retained_key){.site = parts.site};
    }
    return parts;
}

struct hm_range hm_retained_records_of(const struct hm_records *records, struct hm_bytes site)
{
    const struct hm_name scope = hm_name_of(HM_SCOPE_RETAINED_RULES);
    HM_LOCAL(hm_buf, bound);
    hm_buf_set(&bound, site);
    hm_put_u8(&bound, ' ');
    size_t first = hm_records_after(records, &scope, hm_buf_view(&bound));
    bound.data[site.size]++; /* sorts after every key of the site */
    return (struct hm_range){first, hm_records_after(records, &scope, hm_buf_view(&bound))};
}

bool hm_retained_next_marked_rule(struct hm_bytes *rest, struct hm_bytes *rule, bool *is_guard)
{
    while (hm_text_line(rest, rule)) {
        if (!hm_bytes_has_prefix(*rule, hm_bytes_of_text(HM_RETAINED_ENDED))) {
            *is_guard = hm_retained_read_rule(*rule, HM_RETAINED_GUARD, rule);
            return true;
        }
    }
    return false;
}

bool hm_retained_next_rule(struct hm_bytes *rest, struct hm_bytes *rule)
{
    bool is_guard;
    return hm_retained_next_marked_rule(rest, rule, &is_guard);
}

bool hm_retained_read_allowlist(struct hm_bytes rule, struct hm_bytes *networks)
{
    return hm_retained_read_rule(rule, HM_ALLOW_TAG, networks) &&
           !hm_text_is(*networks, HM_ALLOW_ANY);
}

bool hm_retained_has_allowlist(struct hm_bytes rules)
{
    for (struct hm_bytes rule, networks; hm_retained_next_rule(&rules, &rule);) {
        if (hm_retained_read_allowlist(rule, &networks) ||
            hm_text_is(rule, HM_RETAINED_STORED_ALLOWLIST)) {
            return true;
        }
    }
    return false;
}

bool hm_retained_read_rule(struct hm_bytes rule, const char *prefix, struct hm_bytes *value)
{
    if (!hm_bytes_has_prefix(rule, hm_bytes_of_text(prefix))) {
        return false;
    }
    *value = (struct hm_bytes){rule.data + strlen(prefix), rule.size - strlen(prefix)};
    return true;
}

bool hm_retained_site_is_lost(const struct hm_records *records, struct hm_bytes site)
{
    /* A withdrawn virtual host is reserved too, but loses its grant. */
    return hm_records_of(records, HM_SCOPE_VHOSTS, site) &&
           hm_records_of(records, HM_SCOPE_RESERVED, site);
}

struct hm_bytes hm_retained_redirect_of(const struct hm_records *records, struct hm_bytes site,
                                        const struct hm_name *service)
{
    struct hm_range retained = hm_retained_records_of(records, site);
    for (size_t i = retained.first; i < retained.end; i++) {
        struct hm_bytes rest = records->items[i]->value;
        for (struct hm_bytes rule, target; hm_retained_next_rule(&rest, &rule);) {
            if (!hm_retained_read_rule(rule, HM_REDIRECT_TAG, &target)) {
                continue;
            }
            struct hm_retained_key key = hm_retained_key_parse(records->items[i]->key);
            if (hm_name_is_domain(target) && hm_name_equal_nocase(&key.service, service)) {
                return target;
            }
        }
    }
    return (struct hm_bytes){0};
}

static bool add_tag(struct hm_service *instance, struct hm_buf *tag)
{
    return hm_tag_is_valid(hm_buf_view(tag)) &&
           hm_tags_add(instance->tags, &instance->tags_count, hm_buf_text(tag));
}

void hm_retained_route_to_tags(struct hm_bytes rule, struct hm_service *instance)
{
    HM_LOCAL(hm_buf, route_tag);
    HM_LOCAL(hm_buf, strip_tag);
    char text[HM_TAG_BYTES_MAX + sizeof HM_STRIP_OPTION];
    struct hm_bytes route;
    bool is_valid = hm_retained_read_rule(rule, HM_PATH_ROUTE_TAG, &route) &&
                    hm_text_copy(route, text, sizeof text) &&
                    !hm_path_route_make_tags(text, &route_tag, &strip_tag);
    if (is_valid && add_tag(instance, &route_tag) && strip_tag.size) {
        (void)add_tag(instance, &strip_tag);
    }
}

bool hm_retained_read_route(struct hm_bytes rule, struct hm_retained_route *out)
{
    const size_t option_size = strlen(HM_STRIP_OPTION);
    struct hm_bytes route;
    if (!hm_retained_read_rule(rule, HM_PATH_ROUTE_TAG, &route)) {
        return false;
    }
    out->strips = route.size > option_size &&
                  memcmp(route.data + route.size - option_size, HM_STRIP_OPTION, option_size) == 0;
    if (out->strips) {
        route.size -= option_size;
    }
    if (!hm_tag_is_valid(route) || hm_path_route_error(route)) {
        return false;
    }
    const uint8_t *equals = memrchr(route.data, '=', route.size);
    out->prefix = (struct hm_bytes){route.data, (size_t)(equals - route.data)};
    return hm_name_set(&out->target, (const char *)equals + 1, route.size - out->prefix.size - 1);
}
