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

bool hm_instance_facts_equal(const struct hm_instance_facts *a, const struct hm_instance_facts *b)
{
    if (a->condition != b->condition || a->is_unresponsive != b->is_unresponsive ||
        a->tag_count != b->tag_count || a->vhost_count != b->vhost_count) {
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

enum hm_rank hm_instance_rank(const struct hm_instance_facts *facts, const struct hm_split *split)
{
    if (facts->condition > HM_CONDITION_FAILING ||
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

enum hm_readiness hm_readiness_of(enum hm_instance_condition condition)
{
    switch (condition) {
    case HM_CONDITION_DRAINING:
    case HM_CONDITION_CLOSED:
        return HM_READINESS_STOPPED;
    case HM_CONDITION_WAITING:
        return HM_READINESS_STARTING;
    case HM_CONDITION_FAILING:
        return HM_READINESS_DOUBTFUL;
    default:
        return HM_READINESS_SERVING;
    }
}

/* ---- one service or site ---- */

void hm_instance_set_add(struct hm_instance_set *set, const struct hm_instance_facts *facts,
                         const struct hm_split *split)
{
    enum hm_rank rank = hm_instance_rank(facts, split);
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
    set->has_responsive |= facts->condition <= HM_CONDITION_BRAKED && !facts->is_unresponsive;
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
    set->has_responsive |= other->has_responsive;
    set->wanted_shares |= other->wanted_shares;
    set->tagged_shares |= other->tagged_shares;
    set->filled_shares |= other->filled_shares;
}

/* A fault takes precedence over an intended state, so that a drained instance hides no failure.
 * Only an undeclared site can have been added by a canary that the split does not list yet. */
static enum hm_cause find_cause(const struct hm_instance_set *set, bool is_undeclared_site)
{
    unsigned conditions = set->listed | set->unlisted;
    bool has_canary = set->unlisted & (WORKING | BIT(HM_CONDITION_WAITING));
    if (is_undeclared_site && !set->listed && has_canary) {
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

static struct hm_availability evaluate_set(const struct hm_instance_set *set,
                                           bool is_undeclared_site)
{
    struct hm_availability result = {
        .verdict = HM_VERDICT_AVAILABLE,
        .best_rank = (enum hm_rank)__builtin_ctz(set->ranks | BIT(HM_RANK_NONE)),
        .empty_shares = (uint16_t)(set->wanted_shares & ~set->filled_shares)};
    if (!(set->listed & WORKING)) {
        result.verdict = HM_VERDICT_UNAVAILABLE;
        result.cause = find_cause(set, is_undeclared_site);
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

bool hm_instance_set_is_unresponsive(const struct hm_instance_set *set)
{
    return hm_instance_set_has_passing(set) && !set->has_responsive;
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

/* An instance that may not serve the name does not count, because its claim waits. */
static bool is_announced(const struct hm_site_instances *site)
{
    for (unsigned required = 0; site && required < HM_SITE_TRAIT_SETS; required++) {
        if (site->announced.requiring[required].ranks &&
            hm_site_traits_satisfy(site->traits, required)) {
            return true;
        }
    }
    return false;
}

void hm_service_availability_add(struct hm_service_availability *service,
                                 const struct hm_instance_facts *facts,
                                 const struct hm_split *split)
{
    struct hm_instance_set instance = {0};
    hm_instance_set_add(&instance, facts, split);
    merge_set(&service->all, &instance);
    unsigned required = hm_tags_required_traits(facts->tags, facts->tag_count);
    service->required |= required;
    if (facts->vhost_count == 0) {
        merge_set(&service->without_vhost.requiring[required], &instance);
    }
    HM_EACH(facts->vhosts, facts->vhost_count, vhost) {
        merge_set(&find_or_add_site(service, vhost->name)->announced.requiring[required],
                  &instance);
    }
}

void hm_service_availability_grant(struct hm_service_availability *service, struct hm_bytes vhost,
                                   unsigned traits)
{
    struct hm_site_instances *site = find_or_add_site(service, vhost);
    site->is_granted = true;
    site->traits |= traits;
}

static bool is_declared(const struct hm_site_instances *site)
{
    return site->traits & HM_SITE_DECLARED;
}

bool hm_site_instances_hold_name(const struct hm_site_instances *site)
{
    return site && (is_declared(site) || is_announced(site));
}

void hm_service_availability_declare(struct hm_service_availability *service, struct hm_bytes vhost,
                                     enum hm_site_role role)
{
    struct hm_site_instances *site = find_or_add_site(service, vhost);
    if (!is_declared(site)) {
        site->role = role;
    }
    site->is_granted = true;
    site->traits |= HM_SITE_DECLARED;
    service->is_declared = true;
}

const struct hm_site_instances *
hm_service_availability_find(const struct hm_service_availability *service, struct hm_bytes vhost)
{
    return find_site(service, vhost);
}

/* Adds the instances among `sets` that serve the destination. `scope` describes the instances,
 * except for their tags. */
static void select_instances(const struct hm_instance_sets *sets, struct hm_instance_scope scope,
                             const struct hm_destination *destination, struct hm_instance_set *out)
{
    const unsigned common = scope.required;
    for (unsigned required = 0; required < HM_SITE_TRAIT_SETS; required++) {
        scope.required = common | required;
        if (sets->requiring[required].ranks && hm_instance_serves(&scope, destination)) {
            merge_set(out, &sets->requiring[required]);
        }
    }
}

static struct hm_destination destination_of(const struct hm_site_instances *site)
{
    if (site->role == HM_SITE_ROLE_ROUTE) {
        return hm_destination_of_route(site->traits);
    }
    return (struct hm_destination){site->vhost, site->traits};
}

static struct hm_instance_set select_for_destination(const struct hm_service_availability *service,
                                                     struct hm_destination destination)
{
    const struct hm_site_instances *site = find_site(service, destination.name);
    struct hm_instance_set set = {0};
    select_instances(&service->without_vhost,
                     hm_instance_scope_of(NULL, 0, NULL, 0, service->is_declared), &destination,
                     &set);
    if (site) {
        const struct hm_domain name = {site->vhost};
        select_instances(&site->announced,
                         hm_instance_scope_of(NULL, 0, &name, 1, service->is_declared),
                         &destination, &set);
    }
    return set;
}

struct hm_instance_set hm_service_availability_select(const struct hm_service_availability *service,
                                                      struct hm_bytes vhost)
{
    const struct hm_site_instances *site = find_site(service, vhost);
    return select_for_destination(service,
                                  site ? destination_of(site) : (struct hm_destination){vhost});
}

struct hm_availability hm_service_availability_of(const struct hm_service_availability *service,
                                                  struct hm_bytes vhost)
{
    if (vhost.size == 0) {
        return evaluate_set(&service->all, false);
    }
    const struct hm_site_instances *site = find_site(service, vhost);
    const struct hm_instance_set set = hm_service_availability_select(service, vhost);
    return evaluate_set(&set, !site || !is_declared(site));
}

void hm_service_availability_fini(struct hm_service_availability *service)
{
    HM_FREE_ALL(service->sites, service->site_count, site, hm_bytes_free(site->vhost));
    hm_index_fini(&service->by_vhost);
    *service = (struct hm_service_availability){0};
}

/* ---- the effect of a change ---- */

static enum hm_readiness rate_set(const struct hm_instance_set *set)
{
    enum hm_readiness best = set->unlisted ? HM_READINESS_STOPPED : HM_READINESS_ABSENT;
    for (enum hm_instance_condition condition = HM_CONDITION_HEALTHY;
         condition <= HM_CONDITION_DRAINING; condition++) {
        if (set->listed & BIT(condition)) {
            best = hm_max(best, hm_readiness_of(condition));
        }
    }
    return best;
}

unsigned hm_readiness_loss_codes(enum hm_readiness before, enum hm_readiness after)
{
    unsigned codes = 0;
    if (before > HM_READINESS_STOPPED && after <= HM_READINESS_STOPPED) {
        codes |= HM_LOSS_STOPPED;
    }
    if (before != HM_READINESS_ABSENT && after == HM_READINESS_ABSENT) {
        codes |= HM_LOSS_EMPTIED;
    }
    return codes;
}

/* Returns the loss, without a name, of a target that has the instances `old`, and then `left`. */
static struct hm_loss compare_sets(enum hm_loss_target target, const struct hm_instance_set *old,
                                   const struct hm_instance_set *left)
{
    const struct hm_availability before = hm_instance_set_evaluate(old);
    const struct hm_availability after = evaluate_set(left, target == HM_TARGET_UNDECLARED_SITE);
    struct hm_loss loss = {.target = target,
                           .codes = hm_readiness_loss_codes(rate_set(old), rate_set(left)),
                           .cause = after.cause};
    if (before.verdict != HM_VERDICT_UNAVAILABLE && after.verdict == HM_VERDICT_UNAVAILABLE) {
        loss.codes |= HM_LOSS_DOWN;
    } else if (before.best_rank != HM_RANK_NONE && after.best_rank == HM_RANK_NONE) {
        loss.codes |= HM_LOSS_LAST_RESORT;
    }
    return loss;
}

struct hm_loss hm_availability_route_loss(const struct hm_service_availability *before,
                                          const struct hm_service_availability *after)
{
    const struct hm_destination route = hm_destination_of_route(0);
    const struct hm_instance_set old = select_for_destination(before, route);
    const struct hm_instance_set left = select_for_destination(after, route);
    return compare_sets(HM_TARGET_ROUTE, &old, &left);
}

static enum hm_loss_target target_of(const struct hm_site_instances *site)
{
    if (site->role == HM_SITE_ROLE_ROUTE) {
        return HM_TARGET_ROUTE;
    }
    return is_declared(site) ? HM_TARGET_DECLARED_SITE : HM_TARGET_UNDECLARED_SITE;
}

/* `site` belongs to `before`. */
static struct hm_loss compare_site(const struct hm_service_availability *before,
                                   const struct hm_service_availability *after,
                                   const struct hm_site_instances *site)
{
    const struct hm_site_instances *successor = find_site(after, site->vhost);
    struct hm_destination destination = destination_of(site);
    const struct hm_instance_set old = select_for_destination(before, destination);
    /* A trait of a site is known only where an instance requires it. */
    if (successor) {
        destination.traits |= successor->traits & HM_SITE_RESTRICTED;
    }
    /* The grant ends with the last announcement, so no other instance can take over. Only a
     * declaration or the failure of a host leaves a grant without an announcement. */
    bool keeps_grant = is_declared(site) || is_announced(successor);
    bool has_ended = is_announced(site) && !keeps_grant;
    const struct hm_instance_set left =
        has_ended ? (struct hm_instance_set){} : select_for_destination(after, destination);
    struct hm_loss loss = compare_sets(target_of(site), &old, &left);
    loss.vhost = site->vhost;
    if (loss.cause == HM_CAUSE_NO_INSTANCE && !keeps_grant && !has_ended) {
        loss.cause = HM_CAUSE_HOST_FAILED;
    }
    return loss;
}

void hm_availability_losses(const struct hm_service_availability *before,
                            const struct hm_service_availability *after, struct hm_losses *out)
{
    const struct hm_loss service = compare_sets(HM_TARGET_SERVICE, &before->all, &after->all);
    if (service.codes) {
        HM_APPEND(out->items, out->count) = service;
    }
    HM_EACH(before->sites, before->site_count, site) {
        if (!site->is_granted || site->role == HM_SITE_ROLE_REDIRECT) {
            continue;
        }
        struct hm_loss loss = compare_site(before, after, site);
        loss.is_implied = loss.target == HM_TARGET_ROUTE && service.cause != HM_CAUSE_NONE;
        if (loss.codes) {
            HM_APPEND(out->items, out->count) = loss;
        }
    }
}

bool hm_loss_is_reported(const struct hm_loss *loss)
{
    return loss->codes & (HM_LOSS_DOWN | HM_LOSS_LAST_RESORT) && !loss->is_implied;
}

void hm_losses_fini(struct hm_losses *losses)
{
    hm_free(losses->items);
    *losses = (struct hm_losses){0};
}
