#include "modules/sites/declared/guard_review.h"

#include "core/conf/networks.h"
#include "core/plugin_host/output/json.h"
#include "core/state/sites/declared_guards.h"
#include "modules/sites/site_file/site_file.h"

#include <hivemind/sites.h>

/* For each of the counts below. */
static constexpr size_t EFFECTS_MAX = 64;

struct review {
    const struct hm_records *before;
    const struct hm_site_preview *preview;
    struct hm_guard_cache old_guards;
    struct hm_guard_cache new_guards;
    json_t *effects;
    size_t closed_count;
    size_t opened_count;
    size_t changed_count;
    size_t private_count;
};

struct guard_change {
    struct hm_bytes before;
    struct hm_bytes after;
    const char *cause;
};

static void add_effect(struct review *review, const char *kind, const char *severity,
                       struct hm_bytes name, struct hm_bytes path, struct hm_bytes message)
{
    json_array_append_new(review->effects,
                          json_pack("{s:s, s:s, s:o, s:o, s:o}", "kind", kind, "severity", severity,
                                    "site", hm_json_text(name), "path", hm_json_text(path),
                                    "message", hm_json_text(message)));
}

/* `old` has the rules of the name before the change, and `guards` apply afterward. */
static bool closes_name(struct review *review, const struct hm_name_rules *old,
                        struct hm_bytes guards)
{
    if (!hm_guards_close_name(guards, old->site.name)) {
        return false;
    }
    if (old->traits & HM_SITE_DECLARED) {
        return hm_guards_close_all_paths(guards, old->site.allow);
    }
    return old->source.size ||
           !hm_guards_close_name(
               hm_guard_cache_find(&review->old_guards, review->before, &old->site.service),
               old->site.name);
}

static void review_closing(struct review *review, const struct hm_name_rules *old,
                           const struct hm_name *service)
{
    const struct hm_bytes name = old->site.name;
    const struct hm_bytes guards =
        hm_guard_cache_find(&review->new_guards, &review->preview->records, service);
    if (review->closed_count == EFFECTS_MAX || !closes_name(review, old, guards)) {
        return;
    }
    HM_LOCAL(hm_buf, allow);
    HM_LOCAL(hm_buf, message);
    hm_guards_find_clients(guards, hm_bytes_of_text("/"), &allow);
    bool was_declared = old->traits & HM_SITE_DECLARED;
    hm_buf_printf(&message,
                  "%.*s %s, so the restrictions of the service %s would close all of "
                  "its paths (allow %.*s). ",
                  HM_TEXT(name),
                  was_declared ? "loses its declaration while an instance lists it with --vhost"
                               : "is not declared",
                  service->text, HM_TEXT(hm_site_spell_allow(hm_buf_view(&allow))));
    if (was_declared) {
        hm_buf_append_text(&message, "To keep the name open, keep its declaration. To end the "
                                     "name, first withdraw those instances, or announce them "
                                     "without the name");
    } else {
        hm_buf_printf(&message,
                      "To keep a preview open on its own instances, declare a wildcard above its "
                      "name (see `hivemind help declared-sites`). "
                      "To keep another name open, publish every page of the service, and let all "
                      "instances without --vhost serve the name, declare this "
                      "site too, with --force if the service has restricted routes: - {name: "
                      "\"%.*s\", service: %s, allow: any, login: none}",
                      HM_TEXT(name), service->text);
    }
    add_effect(review, "outage", HM_SITE_SEVERITY_FORCE, name, hm_bytes_of_text("/"),
               hm_buf_view(&message));
    review->closed_count++;
}

/* Reports the first of the prefixes in `pages` whose clients change in this direction. */
static void report_difference(struct review *review, struct hm_bytes name, struct hm_bytes pages,
                              struct guard_change change, bool wants_opening)
{
    HM_LOCAL(hm_buf, before);
    HM_LOCAL(hm_buf, after);
    HM_LOCAL(hm_buf, message);
    for (struct hm_guard page; hm_guards_next(&pages, &page);) {
        hm_guards_find_clients(change.before, page.prefix, &before);
        hm_guards_find_clients(change.after, page.prefix, &after);
        const struct hm_bytes old = hm_buf_view(&before), new = hm_buf_view(&after);
        if (wants_opening ? hm_site_allow_includes(old, new) : hm_site_allow_includes(new, old)) {
            continue;
        }
        hm_buf_printf(&message,
                      "%.*s%.*s (allow %.*s) admits %s clients than before (allow %.*s), because "
                      "%s",
                      HM_TEXT(name), HM_TEXT(page.prefix), HM_TEXT(hm_site_spell_allow(new)),
                      wants_opening ? "more" : "fewer", HM_TEXT(hm_site_spell_allow(old)),
                      change.cause);
        add_effect(review, wants_opening ? "opened" : "changed",
                   wants_opening ? HM_SITE_SEVERITY_WARNING : HM_SITE_SEVERITY_INFO, name,
                   page.prefix, hm_buf_view(&message));
        return;
    }
}

/* For a name that has the guards before and after the change. */
static void review_difference(struct review *review, struct hm_bytes name,
                              const struct hm_name *service)
{
    const struct guard_change change = {
        hm_guard_cache_find(&review->old_guards, review->before, service),
        hm_guard_cache_find(&review->new_guards, &review->preview->records, service),
        "the guards of its service change"};
    if (hm_bytes_equal(change.before, change.after) || review->changed_count++ >= EFFECTS_MAX) {
        return;
    }
    HM_LOCAL(hm_buf, pages);
    hm_buf_append(&pages, change.before.data, change.before.size);
    hm_buf_append(&pages, change.after.data, change.after.size);
    report_difference(review, name, hm_buf_view(&pages), change, true);
    report_difference(review, name, hm_buf_view(&pages), change, false);
}

/* For a name that loses the rules `old`, of its own declaration or of a wildcard. */
static void review_lost_rules(struct review *review, const struct hm_name_rules *old,
                              const struct hm_name *service)
{
    const struct hm_bytes name = old->site.name;
    const struct hm_bytes guards =
        hm_guard_cache_find(&review->new_guards, &review->preview->records, service);
    if (guards.size && review->changed_count++ < EFFECTS_MAX) {
        HM_LOCAL(hm_buf, restrictions);
        hm_guards_write(&old->site, 1, &old->site.service, &restrictions);
        const struct guard_change change = {hm_buf_view(&restrictions), guards,
                                            "the name gets the guards of its service"};
        report_difference(review, name, guards, change, false);
    }
    if (hm_networks_is_private_name(name) &&
        !hm_site_allow_includes(hm_bytes_of_text("private"), old->site.allow) &&
        review->private_count++ < EFFECTS_MAX) {
        HM_LOCAL(hm_buf, message);
        hm_buf_printf(&message,
                      "%.*s is a private name and loses the rules of its declaration, so nginx "
                      "then refuses its public peers. To admit them, keep the declaration of %.*s",
                      HM_TEXT(name), HM_TEXT(old->source));
        add_effect(review, "changed", HM_SITE_SEVERITY_WARNING, name, hm_bytes_of_text("/"),
                   hm_buf_view(&message));
    }
}

/* Returns true if the site offers the guard's page to further clients, without a login. */
static bool widens_guard(const struct hm_site_declaration *site, const struct hm_name *service,
                         const struct hm_guard *guard)
{
    HM_LOCAL(hm_buf, allow);
    const struct hm_declared_route *route = hm_site_find_route(site, guard->prefix);
    hm_site_find_clients(site, guard->prefix, &allow);
    return hm_name_equal_nocase(hm_site_service_of(site, route), service) &&
           !hm_site_find_login(site, guard->prefix).login &&
           !hm_site_allow_includes(guard->allow, hm_buf_view(&allow));
}

/* Only warns, because a declaration is the remedy for a guard. */
static void review_opening(struct review *review, const struct hm_name_rules *rules,
                           const struct hm_name *service)
{
    struct hm_bytes guards = hm_guard_cache_find(&review->old_guards, review->before, service);
    if (review->opened_count == EFFECTS_MAX || rules->target.size) {
        return;
    }
    for (struct hm_guard guard; hm_guards_next(&guards, &guard);) {
        if (widens_guard(&rules->site, service, &guard)) {
            HM_LOCAL(hm_buf, message);
            hm_buf_printf(&message,
                          "%.*s%.*s admits more clients than before (allow %.*s), because the "
                          "rules of %.*s replace the guards of the service %s",
                          HM_TEXT(rules->site.name), HM_TEXT(guard.prefix),
                          HM_TEXT(hm_site_spell_allow(guard.allow)), HM_TEXT(rules->source),
                          service->text);
            add_effect(review, "opened", HM_SITE_SEVERITY_WARNING, rules->site.name, guard.prefix,
                       hm_buf_view(&message));
            review->opened_count++;
            return;
        }
    }
}

static void review_name(struct review *review, struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_records *after = &review->preview->records;
    const struct hm_name owner = hm_site_owner_of(review->before, name);
    const struct hm_name service = hm_site_owner_of(after, name);
    /* A deleted name passes to any service that lists it, and otherwise ends. */
    bool remains = hm_site_is_declared(review->before, name)
                       ? hm_records_of(after, HM_SCOPE_VHOSTS, name) != nullptr
                       : hm_name_equal_nocase(&owner, &service);
    if (!remains || hm_records_of(&review->preview->ended, HM_SCOPE_VHOSTS, name)) {
        return;
    }
    const struct hm_name_rules old = hm_site_rules_of(review->before, name, &owner, &arena);
    const struct hm_name_rules rules = hm_site_rules_of(after, name, &service, &arena);
    if (rules.source.size == 0) {
        review_closing(review, &old, &service);
        if (old.source.size) {
            review_lost_rules(review, &old, &service);
        } else {
            review_difference(review, name, &service);
        }
    } else if (old.source.size == 0) {
        review_opening(review, &rules, &service);
    }
}

void hm_guard_review(const struct hm_records *before, const struct hm_site_preview *preview,
                     json_t *effects)
{
    struct review review = {.before = before, .preview = preview, .effects = effects};
    const struct hm_range grants = hm_records_range(before, HM_SCOPE_VHOSTS);
    for (size_t i = grants.first; i < grants.end; i++) {
        const struct hm_bytes name = before->items[i]->key;
        if (!hm_site_is_declared(before, name) || !hm_site_is_declared(&preview->records, name)) {
            review_name(&review, name);
        }
    }
    if (review.changed_count > EFFECTS_MAX) {
        HM_LOCAL(hm_buf, message);
        hm_buf_printf(&message, "further undeclared names whose guards change: %zu",
                      review.changed_count - EFFECTS_MAX);
        add_effect(&review, "changed", HM_SITE_SEVERITY_WARNING, hm_bytes_of_text(""),
                   hm_bytes_of_text(""), hm_buf_view(&message));
    }
    hm_guard_cache_fini(&review.old_guards);
    hm_guard_cache_fini(&review.new_guards);
}
