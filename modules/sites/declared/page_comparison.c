#include "modules/sites/declared/page_comparison.h"

#include "core/service/site_settings.h"

/* The largest subject is exempt from the limit of work for this many groups of each service. No
 * limit of a declaration bounds the number of groups. */
static constexpr size_t EXEMPT_GROUPS_MAX = 8;

/* What the groups of one service share about the largest subject after the change. */
struct largest_subject {
    size_t group_count; /* the groups that were checked */
    /* The result of find_own_boundaries, by whether the group has served the subject before. */
    struct hm_text_map boundaries[2];
    bool has_boundaries[2];
};

/* The pages of one group of instances. */
struct pages {
    struct hm_compared_sites *sites;
    const struct hm_compared_service *service;
    const struct hm_compared_group *group;
    struct hm_text_map *opened;
    struct hm_text_map *bypassed;
    struct largest_subject *largest;
    /* The backend paths at which the clients of some name changed before; loaded on demand. */
    struct hm_text_map boundaries;
    struct hm_text_map covered; /* see hm_site_next_covered_path; loaded with the boundaries */
    bool has_boundaries;
    bool has_login; /* some name had a login before; loaded with the boundaries */
    /* The results of search_page, because the sites of a service are often alike. */
    struct hm_text_map searches;
    size_t witness_count; /* the searches with a result, including repeated searches */
};

static struct hm_arena *arena_of(const struct pages *pages)
{
    return &pages->sites->effects->arena;
}

bool hm_path_set_add(struct hm_text_map *set, const struct hm_compared_name *name,
                     struct hm_bytes path, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, key);
    size_t count = set->count;
    hm_buf_set(&key, name->name);
    hm_buf_append(&key, path.data, path.size);
    (void)hm_text_map_insert(set, hm_buf_view(&key), arena);
    return set->count > count;
}

/* ---- all names of the pages ---- */

/* Iterates over the names that the group serves on one side. Start with `*cursor` 0. Returns NULL
 * at the end. */
static const struct hm_compared_name *next_name(const struct pages *pages,
                                                enum hm_compared_side side, size_t *cursor)
{
    const struct hm_instance_scope *scope = &pages->group->scopes[side];
    size_t count = scope->vhost_count ? scope->vhost_count : pages->service->name_count;
    while (*cursor < count && !hm_compared_sites_is_exhausted(pages->sites)) {
        size_t at = (*cursor)++;
        struct hm_bytes text =
            scope->vhost_count ? scope->vhosts[at].name : pages->service->names[at];
        const struct hm_compared_name *name = hm_compared_sites_name(pages->sites, text);
        if (hm_compared_group_serves(pages->group, pages->service, name, side)) {
            return name;
        }
    }
    return NULL;
}

static void count_route_search(const struct pages *pages, const struct hm_name_rules *rules)
{
    hm_compared_sites_charge(pages->sites, rules, 1 + rules->site.routes_count / 4);
}

/* Adds the backend paths at which the service or the clients of a name change. */
static void add_boundaries(const struct pages *pages, const struct hm_compared_name *name,
                           enum hm_compared_side side, struct hm_text_map *boundaries)
{
    HM_LOCAL(hm_buf, text);
    const struct hm_site_declaration *site = &name->rules[side]->site;
    for (size_t cursor = 0; hm_site_next_path(site, &cursor, &text);) {
        struct hm_bytes path = hm_buf_view(&text);
        count_route_search(pages, name->rules[side]);
        if (!hm_name_equal(hm_site_service_of(site, hm_site_find_route(site, path)),
                           &pages->service->name) ||
            hm_text_map_find(boundaries, hm_site_backend_path(site, path))) {
            continue;
        }
        const struct hm_site_location location =
            hm_compared_sites_locate(pages->sites, name, side, path);
        if (hm_compared_sites_is_boundary(pages->sites, &location)) {
            hm_text_map_insert(boundaries, location.path.backend_path, arena_of(pages))->value =
                boundaries; /* any value but NULL */
        }
    }
}

static void add_covered_paths(struct pages *pages, const struct hm_name_rules *rules)
{
    struct hm_bytes backend_path;
    for (size_t cursor = 0;
         hm_site_next_covered_path(&rules->site, &pages->service->name, &cursor, &backend_path);) {
        count_route_search(pages, rules);
        (void)hm_text_map_insert(&pages->covered, backend_path, arena_of(pages));
    }
}

static const struct hm_text_map *find_old_boundaries(struct pages *pages)
{
    const struct hm_compared_name *name;
    size_t cursor = 0;
    while (!pages->has_boundaries && (name = next_name(pages, HM_BEFORE, &cursor))) {
        add_boundaries(pages, name, HM_BEFORE, &pages->boundaries);
        add_covered_paths(pages, name->rules[HM_BEFORE]);
        pages->has_login |= hm_site_has_login(&name->rules[HM_BEFORE]->site);
    }
    pages->has_boundaries = true;
    return &pages->boundaries;
}

static bool is_stated(const struct hm_site_location *location)
{
    return location->rules->traits & HM_SITE_DECLARED &&
           hm_site_states_audience(&location->rules->site, location->path.path);
}

static bool is_sign_in(const struct hm_site_location *location)
{
    return hm_site_path_is_sign_in(&location->rules->site, &location->path);
}

/* What a search among the other paths to a page looks for. */
struct search {
    enum hm_compared_side side;
    unsigned restrictions; /* the kinds that count */
    bool wants_diverted;   /* before the change: only a path that a route leads elsewhere */
    bool shares_sign_in;   /* before the change: no path for which hm_site_path_shares_sign_in */
};

static const struct search LOST_LOGIN = {HM_BEFORE, HM_RESTRICTION_LOGIN};
static const struct search LOST_ALLOWLIST = {HM_BEFORE, HM_RESTRICTION_ALLOW};
/* Every client of a site must be able to sign in, also if a private site has the same login. */
static const struct search LOST_BY_SIGN_IN = {HM_BEFORE, HM_RESTRICTION_ALLOW,
                                              .shares_sign_in = true};
static const struct search LOST_RESTRICTION = {HM_BEFORE, HM_RESTRICTION_ALL};
static const struct search LOST_COVER = {HM_BEFORE, HM_RESTRICTION_ALL, .wants_diverted = true};
static const struct search BYPASS = {HM_AFTER, HM_RESTRICTION_ALL};

enum verdict { VERDICT_IRRELEVANT, VERDICT_EVIDENCE, VERDICT_PROOF };

/* Judges another path to the page of `subject`. The paths before the change show whether `subject`
 * lifts one of the page's restrictions, and the paths afterward whether its own restrictions have
 * a bypass. */
static enum verdict judge_path(const struct pages *pages, const struct search *search,
                               const struct hm_site_location *subject,
                               const struct hm_site_location *other)
{
    if (search->shares_sign_in &&
        hm_site_path_shares_sign_in(&pages->sites->lists, &other->rules->site, &other->path,
                                    &subject->path.audience)) {
        return VERDICT_IRRELEVANT;
    }
    if (search->side == HM_BEFORE) {
        /* A guard only repeats the restriction of a declared site. */
        bool is_kept = other->is_diverted != search->wants_diverted ||
                       other->rules->source.size == 0 ||
                       hm_compared_sites_includes(pages->sites, other, subject) ||
                       (search->restrictions != HM_RESTRICTION_ALL &&
                        hm_audience_includes_by(&pages->sites->lists, &other->path.audience,
                                                &subject->path.audience, search->restrictions));
        return is_kept ? VERDICT_IRRELEVANT : VERDICT_EVIDENCE;
    }
    bool lacks_login = subject->path.audience.login && !other->path.audience.login;
    bool has_own_restriction =
        is_stated(other) && !hm_audience_is_public(&other->path.audience) && !lacks_login;
    if (has_own_restriction || hm_compared_sites_includes(pages->sites, subject, other)) {
        return VERDICT_IRRELEVANT;
    }
    return VERDICT_PROOF;
}

static struct hm_site_location find_witness(const struct pages *pages, const struct search *search,
                                            const struct hm_site_location *subject)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, spelling);
    const enum hm_compared_side side = search->side;
    /* A path without the login excuses no further path without that login. */
    const bool may_excuse = side == HM_BEFORE && search->restrictions != HM_RESTRICTION_LOGIN;
    struct hm_bytes uncovered = subject->path.audience.allow;
    struct hm_site_location witness = {0};
    const struct hm_compared_name *name;
    for (size_t names = 0; (name = next_name(pages, side, &names));) {
        for (size_t paths = 0;
             hm_site_next_path_to(&name->rules[side]->site, &pages->service->name,
                                  subject->path.backend_path, &paths, &path, &spelling);) {
            struct hm_site_location other =
                hm_compared_sites_locate(pages->sites, name, side, hm_buf_view(&spelling));
            hm_compared_sites_apply_guards(pages->sites, side, &other);
            other.path.path = hm_buf_view(&path);
            other.is_diverted = spelling.size > path.size;
            enum verdict verdict = judge_path(pages, search, subject, &other);
            /* A diverted or redirected path can bypass a restriction, but publishes no page. */
            if (may_excuse && !other.is_diverted && !other.path.is_redirected) {
                hm_audience_cover(&pages->sites->lists, &other.path.audience,
                                  &subject->path.audience, &uncovered);
                hm_compared_sites_charge(pages->sites, other.rules, 0);
                if (uncovered.size == 0) {
                    return (struct hm_site_location){0};
                }
            }
            if (verdict != VERDICT_IRRELEVANT && !witness.rules) {
                struct hm_bytes copy = hm_arena_copy(arena_of(pages), other.path.path);
                witness = hm_compared_sites_locate(pages->sites, name, side, copy);
                hm_compared_sites_apply_guards(pages->sites, side, &witness);
                witness.instances = (struct hm_instance_tally){0};
                witness.is_diverted = other.is_diverted;
            }
            if (verdict == VERDICT_PROOF) {
                return witness;
            }
        }
    }
    return hm_compared_sites_is_exhausted(pages->sites) ? (struct hm_site_location){0} : witness;
}

/* Returns a path that restricted the page before, unless its paths together admitted all clients of
 * `subject`; or a path that admits further clients afterward. Returns NULL if there is none. */
static const struct hm_site_location *search_page(struct pages *pages, const struct search *search,
                                                  const struct hm_site_location *subject)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%d %u %d %d %.*s ", search->side, search->restrictions,
                  search->wants_diverted, search->shares_sign_in,
                  HM_TEXT(subject->path.backend_path));
    hm_audience_write_key(&subject->path.audience, &key);
    struct hm_site_location *witness = hm_text_map_find(&pages->searches, hm_buf_view(&key));
    if (!witness) {
        witness = hm_arena_alloc(arena_of(pages), 1, sizeof *witness);
        *witness = find_witness(pages, search, subject);
        hm_text_map_insert(&pages->searches, hm_buf_view(&key), arena_of(pages))->value = witness;
    }
    if (!witness->rules) {
        return NULL;
    }
    pages->witness_count++;
    return witness;
}

/* ---- one path of a subject ---- */

/* A path that leads to the group after the change. */
struct path_change {
    const struct hm_compared_name *name;
    struct hm_site_location before, after;
    bool keeps_page; /* the path has led to the same page before */
};

static struct path_change compare_path(const struct pages *pages,
                                       const struct hm_compared_name *name, struct hm_bytes path)
{
    struct path_change change = {name,
                                 hm_compared_sites_locate(pages->sites, name, HM_BEFORE, path),
                                 hm_compared_sites_locate(pages->sites, name, HM_AFTER, path)};
    bool ends_redirect = change.before.path.is_redirected && !change.after.path.is_redirected;
    change.keeps_page = !ends_redirect &&
                        hm_compared_group_serves(pages->group, pages->service, name, HM_BEFORE) &&
                        hm_site_paths_share_page(&change.before.path, &change.after.path);
    return change;
}

static bool may_open_page(const struct pages *pages, const struct path_change *change)
{
    return !change->keeps_page ||
           !hm_compared_sites_includes(pages->sites, &change->before, &change->after);
}

static bool may_restrict_page(const struct pages *pages, const struct path_change *change)
{
    if (hm_audience_is_public(&change->after.path.audience) || !change->name->has_new_rules) {
        return false;
    }
    return !change->keeps_page ||
           !hm_compared_sites_includes(pages->sites, &change->after, &change->before);
}

/* Returns the size of the longest prefix of a route that matches `path`, or 0. */
static size_t measure_prefix(const struct hm_site_declaration *site, struct hm_bytes path)
{
    size_t size = 0;
    HM_EACH(site->routes, site->routes_count, route) {
        if (hm_path_has_prefix(path, route->prefix)) {
            size = hm_max(size, route->prefix.size);
        }
    }
    return size;
}

/* Below its prefix, a removed route accounts only for the pages that the route has led to.
 * site_comparison.c decides whether the route may be removed. */
static bool is_removed_route(const struct path_change *change)
{
    const struct hm_name_rules *before = change->before.rules, *after = change->after.rules;
    struct hm_bytes path = change->after.path.path;
    size_t old_size = measure_prefix(&before->site, path);
    return hm_bytes_equal(before->source, after->source) &&
           old_size > measure_prefix(&after->site, path) &&
           (old_size == path.size || change->keeps_page);
}

/* Returns true if the allowlist of the path is no side effect of the change. */
static bool is_allow_intended(const struct pages *pages, const struct path_change *change)
{
    const struct hm_name_rules *before = change->before.rules, *after = change->after.rules;
    struct hm_bytes path = change->after.path.path;
    if (is_stated(&change->after) || hm_compared_name_loses_allowlist(change->name)) {
        return true;
    }
    if (!before || !after->source.size || !change->name->has_new_rules) {
        return false;
    }
    const struct hm_declared_route *route = hm_site_route_at(&after->site, path);
    bool is_stated_by_wildcard = route && !route->omits_allow;
    if (is_stated_by_wildcard || is_removed_route(change)) {
        return true;
    }
    /* A path follows the stated allowlists above it, and an alias follows its original. */
    struct hm_site_location restated = change->after;
    restated.path.audience =
        hm_site_restate_audience(&pages->sites->lists, &before->site, &after->site, path);
    restated.path.audience.login = NULL;
    return change->keeps_page &&
           hm_compared_sites_includes(pages->sites, &restated, &change->after);
}

/* Likewise for the login. Unlike an allowlist, a login does not end with its route. */
static bool is_login_intended(struct pages *pages, const struct path_change *change)
{
    const struct hm_name_rules *before = change->before.rules, *after = change->after.rules;
    struct hm_bytes path = change->after.path.path;
    (void)find_old_boundaries(pages);
    bool is_in_file = after->traits & HM_SITE_DECLARED ||
                      (change->name->has_new_rules && hm_site_route_at(&after->site, path));
    if (!pages->has_login || hm_compared_name_loses_allowlist(change->name) ||
        (is_in_file && hm_site_states_login(&after->site, path))) {
        return true;
    }
    /* A path that is older than the login of its page has never stated that it needs none. */
    bool has_key = change->before.path.audience.login ||
                   hm_site_find_options(&after->site, path, HM_SITE_OPTION_LOGIN)->states_login;
    if (!has_key || !change->keeps_page || !change->name->has_new_rules) {
        return false;
    }
    const struct hm_audience restated =
        hm_site_restate_audience(&pages->sites->lists, &before->site, &after->site, path);
    return hm_audience_includes_by(&pages->sites->lists, &restated, &change->after.path.audience,
                                   HM_RESTRICTION_LOGIN);
}

static void report_opening(struct pages *pages, enum hm_site_effect_kind kind,
                           const struct path_change *change, const struct hm_site_location *other)
{
    struct hm_bytes path = change->after.path.path;
    bool is_new = hm_path_set_add(pages->opened, change->name, path, arena_of(pages));
    /* A warning about other instances must not hide the first refusal. */
    bool is_first_refusal =
        kind == HM_SITE_EFFECT_SIDE_EFFECT && pages->sites->effects->totals[kind] == 0;
    if (is_new || is_first_refusal) {
        struct hm_site_effect *effect =
            hm_compared_sites_report(pages->sites, kind, change->name, path);
        if (effect) {
            effect->other = *other;
        }
    }
}

static void check_opening(struct pages *pages, const struct path_change *change)
{
    const struct hm_site_location *other = NULL;
    if (!is_login_intended(pages, change)) {
        other = search_page(pages, &LOST_LOGIN, &change->after);
    }
    if (!other && !is_allow_intended(pages, change)) {
        const struct search *search =
            is_sign_in(&change->after) ? &LOST_BY_SIGN_IN : &LOST_ALLOWLIST;
        other = search_page(pages, search, &change->after);
    }
    if (other) {
        report_opening(pages, HM_SITE_EFFECT_SIDE_EFFECT, change, other);
        return;
    }
    /* It is usual that the sites of one service state different allowlists. */
    if (hm_audience_is_public(&change->after.path.audience)) {
        other = search_page(pages, &LOST_RESTRICTION, &change->after);
    }
    if (other) {
        report_opening(pages, HM_SITE_EFFECT_OPENED, change, other);
    }
}

/* The service may have no page at a covered path, so a new way to that path only causes a warning.
 */
static void check_uncovering(struct pages *pages, const struct path_change *change)
{
    if (is_stated(&change->after) && !hm_audience_is_public(&change->after.path.audience)) {
        return;
    }
    const struct hm_site_location *other = search_page(pages, &LOST_COVER, &change->after);
    if (other) {
        report_opening(pages, HM_SITE_EFFECT_OPENED, change, other);
    }
}

/* A sign-in route only inherits the allowlist of its site, and other sites need the same pages. */
static void check_bypass(struct pages *pages, const struct path_change *change)
{
    struct hm_bytes path = change->after.path.path;
    if (pages->sites->effects->totals[HM_SITE_EFFECT_BYPASSED] > HM_SITE_FINDINGS_MAX ||
        is_sign_in(&change->after)) {
        return;
    }
    const struct hm_site_location *other = search_page(pages, &BYPASS, &change->after);
    if (other && hm_path_set_add(pages->bypassed, change->name, path, arena_of(pages))) {
        struct hm_site_effect *effect =
            hm_compared_sites_report(pages->sites, HM_SITE_EFFECT_BYPASSED, change->name, path);
        if (effect) {
            effect->other = *other;
        }
    }
}

/* ---- subjects ---- */

/* Why the pages at some backend paths are checked. */
enum page_source {
    PAGES_OF_SUBJECT, /* the subject's own clients or services change there */
    PAGES_OF_OTHERS,  /* a route of the subject has moved, or another name has a boundary there */
    PAGES_COVERED,    /* see hm_site_next_covered_path */
};

/* Checks every path of the subject to these backend paths, except those in `checked`, which may be
 * NULL. Returns true if a path is new or admits more clients. */
static bool check_pages(struct pages *pages, const struct hm_compared_name *subject,
                        enum page_source source, const struct hm_text_map *backend_paths,
                        const struct hm_text_map *checked)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, spelling);
    bool may_open = false;
    const struct hm_site_declaration *site = &subject->rules[HM_AFTER]->site;
    HM_EACH(backend_paths->entries, backend_paths->count, page) {
        count_route_search(pages, subject->rules[HM_AFTER]);
        if (hm_compared_sites_is_exhausted(pages->sites)) {
            break;
        }
        if (checked && hm_text_map_find(checked, page->key)) {
            continue;
        }
        for (size_t cursor = 0; hm_site_next_path_to(site, &pages->service->name, page->key,
                                                     &cursor, &path, &spelling);) {
            struct path_change change = compare_path(pages, subject, hm_buf_view(&spelling));
            /* The file states its access for the path, and the other names offer the page. */
            change.after.path.path = hm_buf_view(&path);
            change.after.path.backend_path = page->key;
            if (may_open_page(pages, &change)) {
                may_open = true;
                if (source == PAGES_COVERED) {
                    check_uncovering(pages, &change);
                } else {
                    check_opening(pages, &change);
                }
            }
            if (source == PAGES_OF_SUBJECT && spelling.size == path.size &&
                may_restrict_page(pages, &change)) {
                check_bypass(pages, &change);
            }
        }
    }
    return may_open;
}

/* Adds the backend path of each route that has ended, or selects another backend. Its prefix can
 * then reach pages that a different service or a redirect used to cover. */
static void add_moved_routes(const struct pages *pages, const struct hm_compared_name *subject,
                             struct hm_text_map *backend_paths)
{
    const struct hm_name_rules *before = subject->rules[HM_BEFORE];
    const struct hm_site_declaration *after = &subject->rules[HM_AFTER]->site;
    for (size_t i = 0; before && i < before->site.routes_count; i++) {
        const struct hm_declared_route *old = &before->site.routes[i];
        const struct hm_declared_route *route = hm_site_route_at(after, old->prefix);
        if (!route || route->strip != old->strip || (old->redirect.size && !route->redirect.size) ||
            !hm_name_equal(&route->service, &old->service)) {
            hm_text_map_insert(backend_paths, hm_site_backend_path(after, old->prefix),
                               arena_of(pages))
                ->value = backend_paths; /* any value but NULL */
        }
    }
}

/* Returns the boundaries of the subject in both states. They are kept for the other groups if the
 * subject is the largest, and are otherwise added to the empty `scratch`. */
static const struct hm_text_map *find_own_boundaries(const struct pages *pages,
                                                     const struct hm_compared_name *subject,
                                                     struct hm_text_map *scratch)
{
    const bool has_served =
        hm_compared_group_serves(pages->group, pages->service, subject, HM_BEFORE);
    struct hm_text_map *boundaries = scratch;
    if (subject == pages->sites->largest[HM_AFTER]) {
        boundaries = &pages->largest->boundaries[has_served];
        if (pages->largest->has_boundaries[has_served]) {
            return boundaries;
        }
        pages->largest->has_boundaries[has_served] = true;
    }
    add_boundaries(pages, subject, HM_AFTER, boundaries);
    if (has_served) {
        add_boundaries(pages, subject, HM_BEFORE, boundaries);
    }
    return boundaries;
}

/* The other names of the instances matter only if the subject itself offers more than before. */
static void check_subject(struct pages *pages, const struct hm_compared_name *subject)
{
    HM_LOCAL(hm_text_map, scratch);
    HM_LOCAL(hm_text_map, moved);
    if (!hm_compared_group_serves(pages->group, pages->service, subject, HM_AFTER)) {
        return;
    }
    const bool is_exempt = subject == pages->sites->largest[HM_AFTER] &&
                           pages->largest->group_count++ < EXEMPT_GROUPS_MAX;
    hm_compared_sites_set_subject(pages->sites, is_exempt ? subject : nullptr);
    const struct hm_text_map *own = find_own_boundaries(pages, subject, &scratch);
    add_moved_routes(pages, subject, &moved);
    if (check_pages(pages, subject, PAGES_OF_SUBJECT, own, NULL) || moved.count) {
        (void)check_pages(pages, subject, PAGES_OF_OTHERS, &moved, own);
        (void)check_pages(pages, subject, PAGES_OF_OTHERS, find_old_boundaries(pages), own);
        (void)check_pages(pages, subject, PAGES_COVERED, &pages->covered, NULL);
    }
}

void hm_pages_compare(struct hm_compared_sites *sites, const struct hm_compared_service *service,
                      struct hm_text_map *opened)
{
    HM_LOCAL(hm_text_map, bypassed);
    struct largest_subject largest = {};
    HM_EACH(service->groups.entries, service->groups.count, entry) {
        struct pages pages = {sites, service, entry->value, opened, &bypassed, &largest};
        size_t count = 0;
        HM_AUTO_FREE struct hm_compared_name **subjects =
            hm_compared_sites_list_subjects(sites, service, pages.group, &count);
        const struct hm_compared_name *harmless = NULL; /* the last subject without a finding */
        for (size_t i = 0; i < count && !hm_compared_sites_is_exhausted(sites); i++) {
            if (harmless && hm_compared_names_are_new_and_alike(harmless, subjects[i])) {
                continue;
            }
            size_t witness_count = pages.witness_count;
            check_subject(&pages, subjects[i]);
            harmless = pages.witness_count == witness_count ? subjects[i] : NULL;
        }
        hm_text_map_fini(&pages.boundaries);
        hm_text_map_fini(&pages.covered);
        hm_text_map_fini(&pages.searches);
    }
    HM_EACH(largest.boundaries, HM_COUNT(largest.boundaries), boundaries) {
        hm_text_map_fini(boundaries);
    }
}
