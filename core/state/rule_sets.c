#include "core/state/rule_sets.h"

#include "core/service/site_settings.h"
#include "core/state/declared_sites.h"

#include <hivemind/module.h>

#include <string.h>

/* ---- one set ---- */

bool hm_rule_is_access_tag(struct hm_bytes rule)
{
    return hm_bytes_has_prefix(rule, hm_bytes_of_text(HM_ALLOW_TAG));
}

bool hm_rules_share_setting(struct hm_bytes a, struct hm_bytes b)
{
    return hm_bytes_equal(hm_site_setting_key(a), hm_site_setting_key(b));
}

/* Like hm_retained_next_rule, but also returns the rules that have ended. */
static bool next_mentioned_rule(struct hm_bytes *set, struct hm_bytes *rule)
{
    if (!hm_text_line(set, rule)) {
        return false;
    }
    (void)hm_retained_read_rule(*rule, HM_RETAINED_ENDED, rule);
    (void)hm_retained_read_rule(*rule, HM_RETAINED_GUARD, rule);
    return true;
}

bool hm_rule_set_has(struct hm_bytes set, struct hm_bytes rule)
{
    for (struct hm_bytes other; hm_retained_next_rule(&set, &other);) {
        if (hm_bytes_equal(other, rule)) {
            return true;
        }
    }
    return false;
}

bool hm_rule_set_mentions(struct hm_bytes set, struct hm_bytes rule)
{
    for (struct hm_bytes other; next_mentioned_rule(&set, &other);) {
        if (hm_bytes_equal(other, rule)) {
            return true;
        }
    }
    return false;
}

bool hm_rule_set_is_active(struct hm_bytes set)
{
    struct hm_bytes rule;
    return hm_retained_next_rule(&set, &rule);
}

void hm_rule_set_add_ended(struct hm_buf *set, struct hm_bytes source, struct hm_bytes except)
{
    for (struct hm_bytes rule; next_mentioned_rule(&source, &rule);) {
        bool is_skipped = hm_text_is(rule, HM_RULE_PUBLIC) || hm_rule_set_has(except, rule) ||
                          hm_rule_set_mentions(hm_buf_view(set), rule);
        if (!is_skipped && set->size + rule.size < HM_RULE_SET_BYTES_MAX) {
            hm_buf_printf(set, HM_RETAINED_ENDED "%.*s\n", HM_TEXT(rule));
        }
    }
}

void hm_rule_set_append(struct hm_buf *set, struct hm_bytes rule, bool is_guard)
{
    hm_buf_printf(set, "%s%.*s\n", is_guard ? HM_RETAINED_GUARD : "", HM_TEXT(rule));
}

void hm_rule_set_demote_routes(struct hm_buf *set)
{
    HM_LOCAL(hm_buf, demoted);
    struct hm_bytes rest = hm_buf_view(set);
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        hm_rule_set_append(&demoted, line,
                           hm_bytes_has_prefix(line, hm_bytes_of_text(HM_PATH_ROUTE_TAG)));
    }
    hm_buf_set(set, hm_buf_view(&demoted));
}

void hm_rule_set_add(struct hm_buf *set, struct hm_bytes rules)
{
    const struct hm_bytes deny_all = hm_bytes_of_text(HM_ALLOW_TAG);
    bool is_guard;
    for (struct hm_bytes rule; hm_retained_next_marked_rule(&rules, &rule, &is_guard);) {
        if (hm_rule_set_has(hm_buf_view(set), rule)) {
            continue;
        }
        if (set->size + rule.size < HM_RULE_SET_BYTES_MAX) {
            hm_rule_set_append(set, rule, is_guard);
        } else if (!hm_rule_set_has(hm_buf_view(set), deny_all)) {
            hm_buf_printf(set, "%.*s\n", HM_TEXT(deny_all));
        }
    }
}

/* ---- the sets of a host ---- */

struct hm_bytes hm_rule_sets_find(const struct hm_records *sets, struct hm_bytes key)
{
    const struct hm_record *record = hm_records_of(sets, HM_SCOPE_RETAINED_RULES, key);
    return record ? record->value : (struct hm_bytes){0};
}

bool hm_rule_site_is_granted(const struct hm_records *cluster, const struct hm_retained_key *key,
                             struct hm_name *owner)
{
    const struct hm_record *grant = hm_records_of(cluster, HM_SCOPE_VHOSTS, key->site);
    return grant && hm_name_set(owner, (const char *)grant->value.data, grant->value.size) &&
           hm_name_equal_nocase(owner, &key->service) && !hm_site_is_declared(cluster, key->site);
}

static void write_routes(const struct hm_service *instance, struct hm_buf *out)
{
    HM_LOCAL(hm_site_settings, settings);
    hm_site_settings_merge_routes(&settings, instance);
    HM_EACH(settings.items, settings.count, setting) {
        struct hm_bytes prefix;
        if (hm_retained_read_rule(hm_site_setting_key(hm_bytes_of_text(setting->tag)),
                                  HM_PATH_ROUTE_TAG, &prefix)) {
            bool strips = hm_tags_strip_prefix(instance->tags, instance->tags_count, prefix);
            hm_buf_printf(out, "%s%s\n", setting->tag, strips ? HM_STRIP_OPTION : "");
        }
    }
}

static void merge_set(struct hm_records *sets, const struct hm_retained_key *parts,
                      struct hm_bytes rules)
{
    HM_LOCAL(hm_buf, key);
    HM_LOCAL(hm_buf, set);
    hm_buf_printf(&key, "%.*s %s %s", HM_TEXT(parts->site), parts->service.text, parts->host.text);
    hm_buf_set(&set, hm_rule_sets_find(sets, hm_buf_view(&key)));
    hm_rule_set_add(&set, rules);
    hm_records_load(sets, &(struct hm_record){.scope = hm_name_of(HM_SCOPE_RETAINED_RULES),
                                              .key = hm_buf_view(&key),
                                              .value = hm_buf_view(&set)});
}

static void collect_instance(struct hm_records *sets, const struct hm_service *instance,
                             const struct hm_name *host, const struct hm_records *cluster)
{
    HM_LOCAL(hm_buf, networks);
    HM_LOCAL(hm_buf, routes);
    enum hm_site_access site_access =
        hm_tags_site_access(instance->tags, instance->tags_count, &networks);
    write_routes(instance, &routes);
    HM_EACH(instance->vhosts, instance->vhosts_count, vhost) {
        HM_LOCAL(hm_buf, rules);
        struct hm_retained_key key = {vhost->name, hm_name_lower(&instance->name),
                                      hm_name_lower(host)};
        struct hm_name owner;
        if (cluster && hm_site_is_declared_for(cluster, vhost->name, &instance->name)) {
            continue;
        }
        if (site_access != HM_ACCESS_UNSPECIFIED) {
            hm_buf_printf(&rules, HM_ALLOW_TAG "%s\n", hm_buf_text(&networks));
        }
        if (cluster && !hm_rule_site_is_granted(cluster, &key, &owner)) {
            key.site = hm_bytes_of_text(HM_RETAINED_NO_SITE);
            merge_set(sets, &key, hm_buf_view(&rules));
            continue;
        }
        if (site_access == HM_ACCESS_UNSPECIFIED && cluster &&
            hm_records_of(cluster, HM_SCOPE_VHOST_ALLOWLISTS, vhost->name)) {
            hm_buf_append_text(&rules, HM_RETAINED_STORED_ALLOWLIST "\n");
        }
        hm_buf_append_text(&rules, hm_buf_text(&routes));
        if (vhost != instance->vhosts &&
            hm_tags_redirect(instance->tags, instance->tags_count, vhost->name)) {
            hm_buf_printf(&rules, HM_REDIRECT_TAG "%.*s\n", HM_TEXT(instance->vhosts->name));
        }
        merge_set(sets, &key, hm_buf_view(&rules));
    }
}

void hm_rule_sets_collect(struct hm_records *sets, const struct hm_host_config *config,
                          const struct hm_name *host, const struct hm_records *cluster)
{
    HM_EACH(config->services, config->services_count, instance) {
        if (instance->vhosts_count) {
            collect_instance(sets, instance, host, cluster);
        }
    }
}
