#include "ngx_hivemind/routing/retained_sites.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/state/authorization.h"

/* The longest wait in hm_retained_sites_must_wait. */
#define WAIT_MS_MAX 5000u
/* More than the number of records in both sources. */
#define GUARDED_SITES_MAX 40000u

/* ---- changes ---- */

void hm_retained_sites_note_change(struct hm_retained_sites *sites, const struct hm_name *host)
{
    HM_EACH(sites->sources, HM_COUNT(sites->sources), source) {
        source->is_indexed = false;
    }
    sites->knows_restricted = false;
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

/* Returns true if the set of restricted services has changed. */
static bool update_restricted(struct hm_retained_sites *sites)
{
    if (sites->knows_restricted) {
        return false;
    }
    HM_LOCAL(hm_restricted_services, before);
    before = sites->restricted;
    sites->restricted = (struct hm_restricted_services){0};
    HM_EACH(sites->sources, HM_COUNT(sites->sources), source) {
        hm_restricted_services_add(&sites->restricted, source->records);
    }
    sites->knows_restricted = true;
    return !hm_restricted_services_equal(&before, &sites->restricted);
}

void hm_retained_sites_begin_batch(struct hm_retained_sites *sites,
                                   const struct hm_records *committed,
                                   const struct hm_records *pending, struct hm_route_keys *outdated)
{
    sites->sources[0].records = committed;
    sites->sources[1].records = pending;
    /* A rebuild also drops the sites that no longer have a guard from the set. */
    if (sites->guarded.count &&
        (update_restricted(sites) || sites->guarded.count > GUARDED_SITES_MAX)) {
        HM_EACH(sites->guarded.items, sites->guarded.count, site) {
            hm_route_keys_add(outdated, site);
        }
        hm_route_keys_fini(&sites->guarded);
    }
}

void hm_retained_sites_fini(struct hm_retained_sites *sites)
{
    HM_EACH(sites->sources, HM_COUNT(sites->sources), source) {
        hm_index_fini(&source->by_service);
    }
    hm_restricted_services_fini(&sites->restricted);
    hm_route_keys_fini(&sites->guarded);
    hm_free(sites->changed_hosts);
    *sites = (struct hm_retained_sites){0};
}

/* ---- the sites of a service ---- */

static void build_index(struct hm_retained_source *source)
{
    const struct hm_records *records = source->records;
    struct hm_range all = hm_records_range(records, HM_SCOPE_RETAINED_RULES);
    struct hm_retained_key last = {0};
    hm_index_fini(&source->by_service);
    source->by_service = (struct hm_index){0};
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_retained_key key = hm_retained_key_parse(records->items[i]->key);
        bool is_listed =
            hm_bytes_equal(key.site, last.site) && hm_name_equal(&key.service, &last.service);
        if (!is_listed && hm_retained_has_allowlist(records->items[i]->value)) {
            hm_index_add(&source->by_service, hm_hash_name_nocase(&key.service),
                         (uint32_t)(i - all.first));
            last = key;
        }
    }
    source->is_indexed = true;
}

bool hm_retained_source_next_site(struct hm_retained_source *source, const struct hm_name *service,
                                  size_t *cursor, struct hm_bytes *site)
{
    const struct hm_records *records = source->records;
    if (!source->is_indexed) {
        build_index(source);
    }
    uint64_t hash = hm_hash_name_nocase(service);
    for (uint32_t at; (at = hm_index_next(&source->by_service, hash, cursor)) != HM_INDEX_END;) {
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
        if (hm_retained_read_allowlist(rule, &networks)) {
            hm_rules_add_networks(&draft->text, networks);
            draft->has_access_tag = true;
        }
    }
}

static void add_guard(struct hm_rules_draft *draft, struct hm_retained_sites *sites,
                      const struct hm_name *owner, struct hm_bytes rule)
{
    struct hm_retained_route route;
    struct hm_route_key site;
    if (!hm_retained_read_route(rule, &route) || hm_name_equal_nocase(&route.target, owner) ||
        !hm_route_key_set(&site, HM_ROUTE_VHOST, draft->site)) {
        return;
    }
    (void)update_restricted(sites);
    hm_route_keys_add(&sites->guarded, &site);
    const struct hm_guard guard = {
        .route = {.prefix = route.prefix, .service = hm_name_bytes(&route.target)},
        .strips = route.strips,
        .is_restricted = hm_restricted_services_have(&sites->restricted, &route.target)};
    hm_rules_draft_add_guard(draft, &guard);
}

static void add_routing_rules(struct hm_rules_draft *draft, struct hm_retained_sites *sites,
                              const struct hm_name *owner, struct hm_bytes rules)
{
    bool is_guard;
    for (struct hm_bytes rule; hm_retained_next_marked_rule(&rules, &rule, &is_guard);) {
        if (is_guard || draft->is_claimed) {
            add_guard(draft, sites, owner, rule);
            continue;
        }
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

static size_t add_site_records(struct hm_rules_draft *draft, struct hm_retained_sites *sites,
                               const struct hm_records *records, const struct hm_name *owner)
{
    struct hm_range retained = hm_retained_records_of(records, draft->site);
    struct hm_bytes added = {0}; /* most hosts have the same rules as their predecessor */
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = records->items[i];
        if (hm_bytes_equal(record->value, added)) {
            continue;
        }
        add_allowlists(draft, record->value);
        if (is_of_service(record, owner)) {
            add_routing_rules(draft, sites, owner, record->value);
            added = record->value;
        }
    }
    if (draft->target.size == 0) {
        draft->target = hm_retained_redirect_of(records, draft->site, owner);
    }
    return retained.end - retained.first;
}

size_t hm_rules_draft_add_retained(struct hm_rules_draft *draft, struct hm_retained_sites *sites,
                                   const struct hm_name *owner)
{
    if (hm_text_is(draft->site, HM_RETAINED_NO_SITE)) {
        return 0;
    }
    size_t count = 0;
    HM_EACH(sites->sources, HM_COUNT(sites->sources), source) {
        count += add_site_records(draft, sites, source->records, owner);
    }
    return count;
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
