#include "core/state/sites/site_batch.h"

#include "core/state/state_internal.h"

#include <string.h>

#define REASON_BYTES 1024u

#define REFUSAL(code, change, name) ((struct hm_site_refusal){HM_SITE_REFUSAL_##code, change, name})

static const struct hm_bytes no_name;

bool hm_site_batch_refuse(struct hm_site_batch *batch, struct hm_site_refusal refusal,
                          const char *format, ...)
{
    static const enum hm_status statuses[] = {
        [HM_SITE_REFUSAL_FEATURE] = HM_WRONG_FEATURE, [HM_SITE_REFUSAL_INVALID] = HM_BAD_ARGUMENT,
        [HM_SITE_REFUSAL_CHANGED] = HM_CONFLICT,      [HM_SITE_REFUSAL_DUPLICATE] = HM_NAME_TAKEN,
        [HM_SITE_REFUSAL_NOT_ALLOWED] = HM_DENIED,    [HM_SITE_REFUSAL_TAKEN] = HM_NAME_TAKEN,
        [HM_SITE_REFUSAL_NOT_FOUND] = HM_NOT_FOUND,   [HM_SITE_REFUSAL_IN_USE] = HM_CONFLICT,
        [HM_SITE_REFUSAL_LIMIT] = HM_TOO_LARGE};
    char reason[REASON_BYTES];
    HM_FORMAT(reason, format);
    hm_buf_set(&batch->reason, hm_bytes_of_text(reason));
    batch->refusal = refusal;
    batch->status = statuses[refusal.code];
    return false;
}

const struct hm_planned_name *hm_site_batch_find(const struct hm_site_batch *batch,
                                                 struct hm_bytes name)
{
    size_t i = HM_SEARCH(batch->name_count, at, hm_bytes_compare(batch->names[at].name, name) < 0);
    bool is_found = i < batch->name_count && hm_bytes_equal(batch->names[i].name, name);
    return is_found ? &batch->names[i] : NULL;
}

bool hm_site_batch_has_wildcard(const struct hm_site_batch *batch)
{
    return HM_FIND(batch->names, batch->name_count, planned, !hm_name_is_domain(planned->name));
}

void hm_site_batch_fini(struct hm_site_batch *batch)
{
    hm_free(batch->names);
    hm_free(batch->changes);
    hm_buf_fini(&batch->reason);
    hm_arena_fini(&batch->arena);
}

/* ---- single changes ---- */

static struct hm_planned_name *add_name(struct hm_site_batch *batch, struct hm_bytes name,
                                        enum hm_site_action action, uint32_t position)
{
    struct hm_planned_name *added = &HM_APPEND(batch->names, batch->name_count);
    *added = (struct hm_planned_name){
        .name = hm_arena_copy(&batch->arena, name), .action = action, .change = position};
    return added;
}

static bool check_precondition(struct hm_site_batch *batch, const struct hm_record *record,
                               const struct hm_site_change *change, uint32_t position)
{
    if (change->index == (record ? record->index : 0)) {
        return true;
    }
    return hm_site_batch_refuse(batch, REFUSAL(CHANGED, position, change->site.name),
                                "%.*s was changed at the same time: run the command again",
                                HM_TEXT(change->site.name));
}

/* Plans the deletion of the names that the site has now. */
static bool add_old_names(struct hm_site_batch *batch, const struct hm_records *records,
                          const struct hm_site_change *change, uint32_t position)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes name = change->site.name;
    struct hm_declared_name old = {0};
    bool is_declared = hm_declared_name_find(records, name, &arena, &old);
    if (old.target.size) { /* only a change of the target can release the name */
        return change->action == HM_SITE_DECLARE ||
               hm_site_batch_refuse(batch, REFUSAL(NOT_FOUND, position, name),
                                    "%.*s is a redirect: remove it from the declaration of %.*s",
                                    HM_TEXT(name), HM_TEXT(old.target));
    }
    if (!check_precondition(batch, hm_records_of(records, HM_SCOPE_SITES, name), change,
                            position)) {
        return false;
    }
    if (!is_declared) {
        return change->action == HM_SITE_DECLARE ||
               hm_site_batch_refuse(batch, REFUSAL(NOT_FOUND, position, name),
                                    "%.*s is not declared: see `hivemind site list`",
                                    HM_TEXT(name));
    }
    add_name(batch, name, HM_SITE_DELETE, position);
    HM_EACH(old.site.redirects, old.site.redirects_count, redirect) {
        add_name(batch, redirect->name, HM_SITE_DELETE, position);
    }
    return true;
}

static void *copy_list(struct hm_arena *arena, const void *items, size_t count, size_t size)
{
    return count ? memcpy(hm_arena_alloc(arena, count, size), items, count * size) : NULL;
}

static bool add_new_names(struct hm_site_batch *batch, struct hm_site_declaration site,
                          uint32_t position)
{
    struct hm_arena *arena = &batch->arena;
    struct hm_site_error error;
    if (!hm_site_declaration_is_valid(&site, &error)) {
        return hm_site_batch_refuse(batch, REFUSAL(INVALID, position, site.name),
                                    "invalid declaration of %.*s: %s", HM_TEXT(site.name),
                                    error.message);
    }
    site.redirects = copy_list(arena, site.redirects, site.redirects_count, sizeof *site.redirects);
    site.routes = copy_list(arena, site.routes, site.routes_count, sizeof *site.routes);
    hm_site_declaration_sort(&site);
    add_name(batch, site.name, HM_SITE_DECLARE, position)->after.site = site;
    HM_EACH(site.redirects, site.redirects_count, redirect) {
        add_name(batch, redirect->name, HM_SITE_DECLARE, position)->after =
            (struct hm_declared_name){.site = {.name = redirect->name,
                                               .service = site.service,
                                               .allow = site.allow,
                                               .options = site.options},
                                      .target = site.name};
    }
    return true;
}

static bool add_unused_name(struct hm_site_batch *batch, const struct hm_records *records,
                            const struct hm_site_change *change, uint32_t position)
{
    struct hm_bytes name = change->site.name;
    enum hm_site_source source = hm_site_source_of(records, name);
    if (source == HM_SITE_SOURCE_DECLARED) {
        return hm_site_batch_refuse(batch, REFUSAL(IN_USE, position, name),
                                    "%.*s is declared: change or delete its declaration",
                                    HM_TEXT(name));
    }
    if (source == HM_SITE_SOURCE_ANNOUNCED) {
        return hm_site_batch_refuse(batch, REFUSAL(IN_USE, position, name),
                                    "%.*s is still announced: withdraw its instances first",
                                    HM_TEXT(name));
    }
    if (source == HM_SITE_SOURCE_UNKNOWN) {
        return hm_site_batch_refuse(batch, REFUSAL(NOT_FOUND, position, name),
                                    "%.*s does not exist: see `hivemind site list`", HM_TEXT(name));
    }
    add_name(batch, name, HM_SITE_RELEASE, position);
    return true;
}

static bool add_change(struct hm_site_batch *batch, const struct hm_records *records,
                       const struct hm_site_change *change, uint32_t position)
{
    if (change->site.name.size == 0 || change->action > HM_SITE_RELEASE) {
        return hm_site_batch_refuse(batch, REFUSAL(INVALID, position, no_name),
                                    "invalid request: a change needs a name and a known action");
    }
    if (change->action == HM_SITE_RELEASE) {
        return add_unused_name(batch, records, change, position);
    }
    if (change->action == HM_SITE_DECLARE && !add_new_names(batch, change->site, position)) {
        return false;
    }
    return add_old_names(batch, records, change, position);
}

/* ---- names ---- */

/* The orders are total, so that every node refuses a request for the same reason. */
static int compare_names(const void *left, const void *right)
{
    const struct hm_planned_name *a = left, *b = right;
    int order = hm_bytes_compare(a->name, b->name);
    if (order == 0) {
        order = (int)a->action - (int)b->action;
    }
    return order ? order : (int)a->change - (int)b->change;
}

/* Checks a name that no site of the request has had. As for a claim, a change of vhosts_allow does
 * not affect a name that the service is granted already. */
static bool check_new_name(struct hm_site_batch *batch, const struct hm_records *records,
                           const struct hm_planned_name *planned, bool takes_over)
{
    struct hm_bytes name = planned->name;
    struct hm_declared_name other;
    if (hm_declared_name_find(records, name, &batch->arena, &other)) {
        if (other.target.size == 0) {
            return hm_site_batch_refuse(batch, REFUSAL(DUPLICATE, planned->change, name),
                                        "%.*s is a declared site: to make it a redirect, delete it "
                                        "first, or apply all sites with --prune",
                                        HM_TEXT(name));
        }
        return hm_site_batch_refuse(batch, REFUSAL(DUPLICATE, planned->change, name),
                                    "%.*s belongs to the declared site %.*s: change or delete that "
                                    "site first",
                                    HM_TEXT(name), HM_TEXT(other.target));
    }
    const struct hm_name owner = hm_site_owner_of(records, name);
    const struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(records);
    bool is_own = hm_name_equal_nocase(&owner, &planned->after.site.service);
    bool is_granted = is_own && hm_records_of(records, HM_SCOPE_VHOSTS, name);
    if (!is_granted && !hm_state_allows_vhost(&allowed, name)) {
        char reason[HM_REASON_BYTES];
        hm_state_explain_outside(&allowed, name, reason);
        return hm_site_batch_refuse(batch, REFUSAL(NOT_ALLOWED, planned->change, name), "%s",
                                    reason);
    }
    if (owner.size == 0 || is_own || takes_over) {
        return true;
    }
    if (hm_site_only_redirects(&planned->after.site)) {
        return hm_site_batch_refuse(batch, REFUSAL(TAKEN, planned->change, name),
                                    "%.*s belongs to service %s: to redirect the name instead, use "
                                    "--take-over",
                                    HM_TEXT(name), owner.text);
    }
    return hm_site_batch_refuse(batch, REFUSAL(TAKEN, planned->change, name),
                                "%.*s belongs to service %s: to move the name to service %s, use "
                                "--take-over",
                                HM_TEXT(name), owner.text, planned->after.site.service.text);
}

/* Leaves one entry for each name. A declaration replaces the deletion of its name, so a name can
 * move between two sites of the request. */
static bool merge_names(struct hm_site_batch *batch, const struct hm_records *records,
                        bool takes_over)
{
    size_t count = 0;
    HM_SORT(batch->names, batch->name_count, compare_names);
    for (size_t first = 0, end = 0; first < batch->name_count; first = end) {
        const struct hm_planned_name planned = batch->names[first];
        while (end < batch->name_count && hm_bytes_equal(batch->names[end].name, planned.name)) {
            end++;
        }
        const struct hm_planned_name *last = &batch->names[end - 1];
        bool declares = planned.action == HM_SITE_DECLARE;
        bool replaces = declares && end - first == 2 && last->action == HM_SITE_DELETE;
        if (end - first > 1 && !replaces) {
            return hm_site_batch_refuse(
                batch, REFUSAL(DUPLICATE, batch->names[first + 1].change, planned.name),
                "%.*s occurs twice: a name can belong to only one site", HM_TEXT(planned.name));
        }
        if (declares && !replaces && !check_new_name(batch, records, &planned, takes_over)) {
            return false;
        }
        batch->names[count++] = planned;
    }
    batch->name_count = count;
    return true;
}

/* ---- the request ---- */

static bool check_name_count(struct hm_site_batch *batch, size_t count_max)
{
    return batch->name_count <= count_max ||
           hm_site_batch_refuse(batch, REFUSAL(LIMIT, 0, no_name),
                                "one command can change at most %u names, including redirects: "
                                "split the change",
                                HM_SITE_CHANGES_MAX);
}

static bool check_level(struct hm_site_batch *batch, const struct hm_state *state,
                        const struct hm_site_declaration *site, uint32_t position)
{
    const struct hm_site_key *key = hm_site_find_newest_key(site);
    return !key || key->level <= hm_state_feature(state) ||
           hm_site_batch_refuse(batch, REFUSAL(FEATURE, position, site->name),
                                "the key `%s` of %.*s requires a finished upgrade to release %s: "
                                "see `hivemind help upgrade`",
                                key->name, HM_TEXT(site->name), hm_feature_release(key->level));
}

bool hm_site_batch_make(struct hm_site_batch *batch, const struct hm_state *state,
                        const struct hm_request_sites *request)
{
    const struct hm_records *records = &state->view.records;
    for (uint32_t i = 0; i < request->changes_count; i++) {
        /* Until merge_names, a name can have both a deletion and a declaration. */
        if (!check_level(batch, state, &request->changes[i].site, i) ||
            !add_change(batch, records, &request->changes[i], i) ||
            !check_name_count(batch, 2 * HM_SITE_CHANGES_MAX)) {
            return false;
        }
    }
    return merge_names(batch, records, request->take_over) &&
           check_name_count(batch, HM_SITE_CHANGES_MAX);
}
