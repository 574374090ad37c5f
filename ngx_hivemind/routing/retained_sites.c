#include "ngx_hivemind/routing/retained_sites.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/state/authorization.h"

/* The longest wait in hm_retained_sites_must_wait. */
#define WAIT_MS_MAX 5000u

/* ---- changes ---- */

void hm_retained_sites_note_change(struct hm_retained_sites *sites, const struct hm_name *host)
{
    sites->is_indexed = false;
    if (host && sites->changed_count < HM_AUTHORIZATIONS_MAX) {
        HM_APPEND(sites->changed_hosts, sites->changed_count) = *host;
    }
}

/* Returns true if the records show that the host has joined, but the member list does not. */
static bool is_join_pending(const struct hm_view *view, const struct hm_name *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization machine;
    return !hm_members_find_name(&view->members, host) &&
           hm_authorization_get(view, hm_authorization_path("node", host), &arena, &machine) &&
           machine.away_ms == 0;
}

bool hm_retained_sites_must_wait(struct hm_retained_sites *sites, const struct hm_view *view,
                                 hm_ms now)
{
    if (sites->wait_until == 0) {
        sites->wait_until = now + WAIT_MS_MAX;
    }
    HM_FILTER(sites->changed_hosts, sites->changed_count, host,
              now < sites->wait_until && is_join_pending(view, host));
    if (sites->changed_count == 0) {
        sites->wait_until = 0;
    }
    return sites->changed_count > 0;
}

void hm_retained_sites_fini(struct hm_retained_sites *sites)
{
    hm_index_fini(&sites->by_service);
    hm_free(sites->changed_hosts);
    *sites = (struct hm_retained_sites){0};
}

/* ---- the sites of a service ---- */

static bool read_allowlist(struct hm_bytes rule, struct hm_bytes *networks)
{
    return hm_retained_read_rule(rule, HM_ALLOW_TAG, networks) &&
           !hm_text_is(*networks, HM_ALLOW_ANY);
}

static bool has_allowlist(struct hm_bytes rules)
{
    struct hm_bytes networks;
    for (struct hm_bytes rule; hm_retained_next_rule(&rules, &rule);) {
        if (read_allowlist(rule, &networks) || hm_text_is(rule, HM_RETAINED_STORED_ALLOWLIST)) {
            return true;
        }
    }
    return false;
}

static void build_index(struct hm_retained_sites *sites, const struct hm_records *records)
{
    struct hm_range all = hm_records_range(records, HM_SCOPE_RETAINED_RULES);
    struct hm_retained_key last = {0};
    hm_index_fini(&sites->by_service);
    sites->by_service = (struct hm_index){0};
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_retained_key key = hm_retained_key_parse(records->items[i]->key);
        bool is_listed =
            hm_bytes_equal(key.site, last.site) && hm_name_equal(&key.service, &last.service);
        if (!is_listed && has_allowlist(records->items[i]->value)) {
            hm_index_add(&sites->by_service, hm_hash_name_nocase(&key.service),
                         (uint32_t)(i - all.first));
            last = key;
        }
    }
    sites->is_indexed = true;
}

bool hm_retained_sites_next(struct hm_retained_sites *sites, const struct hm_records *records,
                            const struct hm_name *service, size_t *cursor, struct hm_bytes *site)
{
    if (!sites->is_indexed) {
        build_index(sites, records);
    }
    uint64_t hash = hm_hash_name_nocase(service);
    for (uint32_t at; (at = hm_index_next(&sites->by_service, hash, cursor)) != HM_INDEX_END;) {
        struct hm_range all = hm_records_range(records, HM_SCOPE_RETAINED_RULES);
        if (at >= all.end - all.first) {
            continue; /* the records are being reloaded */
        }
        struct hm_retained_key key = hm_retained_key_parse(records->items[all.first + at]->key);
        if (hm_name_equal_nocase(&key.service, service)) {
            *site = key.site;
            return true;
        }
    }
    return false;
}

/* ---- drafts ---- */

static void add_allowlists(struct hm_rules_draft *draft, struct hm_bytes rules)
{
    struct hm_bytes networks;
    for (struct hm_bytes rule; hm_retained_next_rule(&rules, &rule);) {
        if (read_allowlist(rule, &networks)) {
            hm_rules_add_networks(&draft->text, networks);
            draft->has_access_tag = true;
        }
    }
}

static void add_routing_rules(struct hm_rules_draft *draft, struct hm_bytes rules)
{
    for (struct hm_bytes rule; hm_retained_next_rule(&rules, &rule);) {
        struct hm_label tags[HM_TAGS_MAX];
        struct hm_service instance = {.tags = tags};
        hm_retained_route_to_tags(rule, &instance);
        hm_site_settings_merge_routes(&draft->settings, &instance);
    }
}

static bool is_of_service(const struct hm_record *record, const struct hm_name *service)
{
    struct hm_retained_key key = hm_retained_key_parse(record->key);
    return hm_name_equal_nocase(&key.service, service);
}

size_t hm_rules_draft_add_retained(struct hm_rules_draft *draft, const struct hm_records *records,
                                   const struct hm_name *owner)
{
    if (hm_text_is(draft->site, HM_RETAINED_NO_SITE)) {
        return 0;
    }
    struct hm_range retained = hm_retained_records_of(records, draft->site);
    struct hm_bytes added = {0}; /* most hosts have the same rules as their predecessor */
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = records->items[i];
        if (hm_bytes_equal(record->value, added)) {
            continue;
        }
        add_allowlists(draft, record->value);
        if (is_of_service(record, owner)) {
            add_routing_rules(draft, record->value);
            added = record->value;
        }
    }
    if (draft->target.size == 0) {
        draft->target = hm_retained_redirect_of(records, draft->site, owner);
    }
    return retained.end - retained.first;
}

void hm_rules_draft_add_retained_lists(struct hm_rules_draft *draft,
                                       const struct hm_records *records, struct hm_bytes site,
                                       const struct hm_name *service)
{
    struct hm_range retained = hm_retained_records_of(records, site);
    struct hm_bytes added = {0};
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = records->items[i];
        if (!hm_bytes_equal(record->value, added) && is_of_service(record, service)) {
            add_allowlists(draft, record->value);
            added = record->value;
        }
    }
}
