#include "core/service/availability.h"

#include "core/base/memory.h"
#include "core/service/site_settings.h"

#define BIT(number) (1u << (number))
#define WORKING     (BIT(HM_CONDITION_HEALTHY) | BIT(HM_CONDITION_SUSPECT))

_Static_assert(HM_SPLIT_TAGS_MAX <= 16, "a set of shares has 16 bits");

/* ---- one instance ---- */

struct hm_instance_facts hm_instance_facts_of(const struct hm_service *service, bool is_suspect,
                                              bool is_braked)
{
    return (struct hm_instance_facts){.condition = hm_condition_of(service, is_suspect, is_braked),
                                      .tags = service->tags,
                                      .tag_count = service->tags_count,
                                      .vhosts = service->vhosts,
                                      .vhost_count = service->vhosts_count};
}

struct hm_instance_facts hm_instance_facts_of_view(const struct hm_instance_view *view)
{
    bool is_valid = view->condition <= HM_CONDITION_DRAINING;
    return (struct hm_instance_facts){
        .condition = is_valid ? (enum hm_instance_condition)view->condition : HM_CONDITION_FAILING,
        .tags = view->tags,
        .tag_count = view->tags_count,
        .vhosts = view->vhosts,
        .vhost_count = view->vhosts_count};
}

bool hm_instance_view_has_declared(const struct hm_instance_view *view, struct hm_bytes vhost)
{
    return HM_FIND(view->sites, view->sites_count, site,
                   hm_site_view_is_declared(site) && hm_bytes_equal(site->vhost, vhost));
}

bool hm_instance_facts_equal(const struct hm_instance_facts *a, const struct hm_instance_facts *b)
{
    if (a->condition != b->condition || a->tag_count != b->tag_count ||
        a->vhost_count != b->vhost_count) {
        return false;
    }
    return !HM_FIND(a->tags, a->tag_count, tag,
                    !hm_name_equal(&tag->name, &b->tags[tag - a->tags].name)) &&
           !HM_FIND(a->vhosts, a->vhost_count, vhost,
                    !hm_bytes_equal(vhost->name, b->vhosts[vhost - a->vhosts].name));
}

bool hm_condition_is_working(enum hm_instance_condition condition)
{
    return condition <= HM_CONDITION_SUSPECT;
}

static bool serves_vhost(const struct hm_instance_facts *facts, struct hm_bytes vhost)
{
    return vhost.size == 0 || facts->vhost_count == 0 ||
           HM_FIND(facts->vhosts, facts->vhost_count, own, hm_bytes_equal(own->name, vhost));
}

enum hm_rank hm_instance_rank(const struct hm_instance_facts *facts, const struct hm_split *split,
                              struct hm_bytes vhost)
{
    if (facts->condition > HM_CONDITION_FAILING || !serves_vhost(facts, vhost) ||
        hm_split_excludes(split, facts->tags, facts->tag_count)) {
        return HM_RANK_NONE;
    }
    if (facts->condition != HM_CONDITION_HEALTHY) {
        return HM_RANK_LAST_RESORT;
    }
    if (hm_tags_have_backup(facts->tags, facts->tag_count)) {
        return HM_RANK_BACKUP;
    }
    bool has_share =
        HM_FIND(split->shares, split->count, share,
                share->percent && hm_split_share_includes(share, facts->tags, facts->tag_count));
    return has_share || split->count == 0 ? HM_RANK_PRIMARY : HM_RANK_ZERO_SHARE;
}

/* ---- one service or site ---- */

void hm_instance_set_add(struct hm_instance_set *set, const struct hm_instance_facts *facts,
                         const struct hm_split *split)
{
    enum hm_rank rank = hm_instance_rank(facts, split, (struct hm_bytes){0});
    uint16_t tagged = 0;
    for (uint32_t i = 0; i < split->count; i++) {
        if (split->shares[i].percent) {
            set->wanted_shares |= (uint16_t)BIT(i);
        }
        if (hm_split_share_includes(&split->shares[i], facts->tags, facts->tag_count)) {
            tagged |= (uint16_t)BIT(i);
        }
    }
    uint8_t *conditions = split->count && !tagged ? &set->unlisted : &set->listed;
    *conditions |= (uint8_t)BIT(facts->condition);
    set->ranks |= (uint8_t)BIT(rank);
    set->tagged_shares |= tagged;
    if (rank == HM_RANK_PRIMARY) {
        set->filled_shares |= tagged;
    }
}

static void merge_set(struct hm_instance_set *set, const struct hm_instance_set *other)
{
    set->listed |= other->listed;
    set->unlisted |= other->unlisted;
    set->ranks |= other->ranks;
    set->wanted_shares |= other->wanted_shares;
    set->tagged_shares |= other->tagged_shares;
    set->filled_shares |= other->filled_shares;
}

/* A fault takes precedence over an intended state, so that a drained instance hides no failure. */
static enum hm_cause find_cause(const struct hm_instance_set *set, bool is_site)
{
    unsigned conditions = set->listed | set->unlisted;
    if (is_site && !set->listed && (set->unlisted & (WORKING | BIT(HM_CONDITION_WAITING)))) {
        return HM_CAUSE_SITE_UNLISTED;
    }
    if (set->unlisted & WORKING) {
        return HM_CAUSE_SPLIT_EXCLUDES;
    }
    if (conditions & (BIT(HM_CONDITION_FAILING) | BIT(HM_CONDITION_CLOSED))) {
        return HM_CAUSE_UNHEALTHY;
    }
    if (conditions & BIT(HM_CONDITION_BRAKED)) {
        return HM_CAUSE_HOST_FAILED;
    }
    if (conditions & BIT(HM_CONDITION_WAITING)) {
        return HM_CAUSE_WAITING;
    }
    return conditions ? HM_CAUSE_DRAINED : HM_CAUSE_NO_INSTANCE;
}

static struct hm_availability evaluate_set(const struct hm_instance_set *set, bool is_site)
{
    struct hm_availability result = {
        .verdict = HM_VERDICT_AVAILABLE,
        .best_rank = (enum hm_rank)__builtin_ctz(set->ranks | BIT(HM_RANK_NONE)),
        .empty_shares = (uint16_t)(set->wanted_shares & ~set->filled_shares)};
    if (!(set->listed & WORKING)) {
        result.verdict = HM_VERDICT_UNAVAILABLE;
        result.cause = find_cause(set, is_site);
    } else if (result.best_rank != HM_RANK_PRIMARY || result.empty_shares) {
        result.verdict = HM_VERDICT_FALLBACK;
    }
    return result;
}

struct hm_availability hm_instance_set_evaluate(const struct hm_instance_set *set)
{
    return evaluate_set(set, false);
}

bool hm_instance_set_has_passing(const struct hm_instance_set *set)
{
    return (set->listed | set->unlisted) & (WORKING | BIT(HM_CONDITION_BRAKED));
}

bool hm_instance_set_is_down(const struct hm_instance_set *set)
{
    enum hm_cause cause = hm_instance_set_evaluate(set).cause;
    return cause == HM_CAUSE_SPLIT_EXCLUDES ||
           (cause != HM_CAUSE_NONE && !(set->listed & BIT(HM_CONDITION_BRAKED)));
}

bool hm_cause_is_split(enum hm_cause cause)
{
    return cause == HM_CAUSE_SPLIT_EXCLUDES || cause == HM_CAUSE_SITE_UNLISTED;
}

bool hm_cause_is_critical(enum hm_cause cause)
{
    return cause != HM_CAUSE_NONE && cause != HM_CAUSE_DRAINED && cause != HM_CAUSE_SITE_UNLISTED;
}

void hm_availability_of(const struct hm_instance_facts *facts, size_t count,
                        const struct hm_split *split, struct hm_bytes vhost,
                        struct hm_availability *out)
{
    struct hm_instance_set set = {0};
    HM_EACH(facts, count, instance) {
        if (serves_vhost(instance, vhost)) {
            hm_instance_set_add(&set, instance, split);
        }
    }
    *out = evaluate_set(&set, vhost.size > 0);
}

/* ---- a service with all its sites ---- */

static struct hm_site_instances *find_site(const struct hm_service_availability *service,
                                           struct hm_bytes vhost)
{
    uint32_t slot = HM_INDEX_FIND(&service->by_vhost, hm_hash(0, vhost), at,
                                  hm_bytes_equal(service->sites[at].vhost, vhost));
    return slot == HM_INDEX_END ? NULL : &service->sites[slot];
}

static struct hm_site_instances *find_or_add_site(struct hm_service_availability *service,
                                                  struct hm_bytes vhost)
{
    struct hm_site_instances *site = find_site(service, vhost);
    if (!site) {
        hm_index_add(&service->by_vhost, hm_hash(0, vhost), (uint32_t)service->site_count);
        site = &HM_APPEND(service->sites, service->site_count);
        *site = (struct hm_site_instances){.vhost = hm_bytes_copy(vhost)};
    }
    return site;
}

static bool is_announced(const struct hm_site_instances *site)
{
    return site && site->announced.ranks;
}

void hm_service_availability_add(struct hm_service_availability *service,
                                 const struct hm_instance_facts *facts,
                                 const struct hm_split *split)
{
    struct hm_instance_set instance = {0};
    hm_instance_set_add(&instance, facts, split);
    merge_set(&service->all, &instance);
    if (facts->vhost_count == 0) {
        merge_set(&service->without_vhost, &instance);
    }
    HM_EACH(facts->vhosts, facts->vhost_count, vhost) {
        struct hm_site_instances *site = find_or_add_site(service, vhost->name);
        if (!site->is_declared && (site->is_redirect || !is_announced(site))) {
            /* The first virtual host is the target of the redirects. */
            site->is_redirect = vhost != facts->vhosts &&
                                hm_tags_redirect(facts->tags, facts->tag_count, vhost->name);
        }
        merge_set(&site->announced, &instance);
    }
}

void hm_service_availability_grant(struct hm_service_availability *service, struct hm_bytes vhost)
{
    find_or_add_site(service, vhost)->is_granted = true;
}

void hm_service_availability_declare(struct hm_service_availability *service, struct hm_bytes vhost,
                                     bool is_redirect)
{
    struct hm_site_instances *site = find_or_add_site(service, vhost);
    site->is_granted = true;
    site->is_declared = true;
    site->is_redirect = is_redirect;
}

const struct hm_site_instances *
hm_service_availability_find(const struct hm_service_availability *service, struct hm_bytes vhost)
{
    return find_site(service, vhost);
}

struct hm_availability hm_service_availability_of(const struct hm_service_availability *service,
                                                  struct hm_bytes vhost)
{
    if (vhost.size == 0) {
        return evaluate_set(&service->all, false);
    }
    struct hm_instance_set set = service->without_vhost;
    const struct hm_site_instances *site = find_site(service, vhost);
    if (site) {
        merge_set(&set, &site->announced);
    }
    return evaluate_set(&set, true);
}

void hm_service_availability_fini(struct hm_service_availability *service)
{
    HM_FREE_ALL(service->sites, service->site_count, site, hm_bytes_free(site->vhost));
    hm_index_fini(&service->by_vhost);
    *service = (struct hm_service_availability){0};
}

/* ---- the effect of a change ---- */

static void add_loss(const struct hm_service_availability *before, struct hm_bytes vhost,
                     struct hm_availability after, struct hm_losses *out)
{
    const struct hm_availability old = hm_service_availability_of(before, vhost);
    bool has_worked = old.verdict != HM_VERDICT_UNAVAILABLE;
    bool loses_last_resort = old.best_rank != HM_RANK_NONE && after.best_rank == HM_RANK_NONE;
    if (after.cause != HM_CAUSE_NONE && (has_worked || loses_last_resort)) {
        HM_APPEND(out->items, out->count) = (struct hm_loss){vhost, after.cause, !has_worked};
    }
}

void hm_availability_losses(const struct hm_service_availability *before,
                            const struct hm_service_availability *after, struct hm_losses *out)
{
    add_loss(before, (struct hm_bytes){0}, hm_instance_set_evaluate(&after->all), out);
    HM_EACH(before->sites, before->site_count, site) {
        const struct hm_site_instances *successor = find_site(after, site->vhost);
        if (!site->is_granted || site->is_redirect || (successor && successor->is_redirect)) {
            continue;
        }
        /* The grant ends with the last announcement, so no other instance can take over. Only a
         * declaration or the failure of a host leaves a grant without an announcement. */
        struct hm_availability result = hm_service_availability_of(after, site->vhost);
        bool keeps_grant = site->is_declared || is_announced(successor);
        if (is_announced(site) && !keeps_grant) {
            result.cause = HM_CAUSE_NO_INSTANCE;
            result.best_rank = HM_RANK_NONE;
        } else if (result.cause == HM_CAUSE_NO_INSTANCE && !site->is_declared) {
            result.cause = HM_CAUSE_HOST_FAILED;
        }
        add_loss(before, site->vhost, result, out);
    }
}

void hm_losses_fini(struct hm_losses *losses)
{
    hm_free(losses->items);
    *losses = (struct hm_losses){0};
}
