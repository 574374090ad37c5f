#include "core/state/sites/waiting_claims.h"

#include "core/state/sites/declared_sites.h"
#include "core/state/state_internal.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>
#include <string.h>

static int compare_claims(const struct hm_claim *a, const struct hm_claim *b)
{
    int order = hm_bytes_compare(a->key, b->key);
    return order ? order : strcmp(a->owner.text, b->owner.text);
}

/* Among equal claims, an instance that serves the name comes first. */
static int compare_names(const void *left, const void *right)
{
    const struct hm_listed_name *a = left, *b = right;
    int order = compare_claims(&a->claim, &b->claim);
    if (order == 0) {
        order = b->is_served - a->is_served;
    }
    return order ? order : (int)a->required - (int)b->required;
}

static unsigned required_by(const struct hm_service *instance)
{
    return instance->vhosts_count ? hm_tags_required_traits(instance->tags, instance->tags_count)
                                  : 0;
}

static struct hm_waiting_claims evaluate_config(const struct hm_records *records,
                                                struct hm_bytes encoded, struct hm_arena *arena)
{
    struct hm_waiting_claims waiting = {0};
    struct hm_host_config config;
    if (!hm_shares_read_config(encoded, arena, &config) ||
        !HM_FIND(config.services, config.services_count, instance, required_by(instance))) {
        return waiting;
    }
    waiting.config = hm_arena_copy(arena, encoded);
    waiting.items = hm_arena_alloc(
        arena, HM_SUM(config.services, config.services_count, one, one->vhosts_count),
        sizeof *waiting.items);
    HM_EACH(config.services, config.services_count, instance) {
        unsigned required = required_by(instance);
        HM_EACH(instance->vhosts, instance->vhosts_count, vhost) {
            unsigned traits = required ? hm_site_traits_of(records, vhost->name) : 0;
            waiting.items[waiting.count++] = (struct hm_listed_name){
                .claim = {hm_arena_copy(arena, vhost->name), instance->name},
                .required = required,
                .is_served = hm_site_traits_satisfy(traits, required)};
        }
    }
    HM_SORT(waiting.items, waiting.count, compare_names);
    return waiting;
}

struct hm_waiting_claims hm_waiting_claims_find(const struct hm_view *view,
                                                const struct hm_id *host, struct hm_arena *arena)
{
    struct hm_host_state committed;
    if (!hm_view_host(view, host, arena, &committed)) {
        return (struct hm_waiting_claims){0};
    }
    return evaluate_config(&view->records, committed.config, arena);
}

struct hm_waiting_claims hm_waiting_claims_of_failure(const struct hm_view *view,
                                                      const struct hm_records *records,
                                                      const struct hm_recent_failure *failure,
                                                      struct hm_arena *arena)
{
    struct hm_failed_host host;
    if (!hm_shares_read_recent_failure(failure, arena, &host)) {
        return (struct hm_waiting_claims){0};
    }
    const struct hm_waiting_claims all = evaluate_config(records, host.state.config, arena);
    struct hm_waiting_claims lost = {all.config,
                                     hm_arena_alloc(arena, all.count, sizeof *all.items)};
    HM_EACH(all.items, all.count, listed) {
        const struct hm_claim *claim = &listed->claim;
        struct hm_vacant_vhost reserved;
        if (hm_claim_waits(&all, claim) && hm_site_is_lost(&view->records, claim->key) &&
            hm_view_reserved(view, claim->key, &reserved) &&
            hm_id_equal(&reserved.host, &failure->id) &&
            hm_name_equal(&reserved.service, &claim->owner)) {
            lost.items[lost.count++] = *listed;
        }
    }
    return lost;
}

static const char *describe_requirement(unsigned required)
{
    if (required == HM_SITE_RESTRICTED) {
        return "has no IP allowlist, which an instance with --internal requires";
    }
    if (required & HM_SITE_RESTRICTED) {
        return "is not declared with an IP allowlist, which an instance with a tag allow= requires";
    }
    return "is not declared, which an instance with a tag route= or redirect= requires";
}

bool hm_claim_waits(const struct hm_waiting_claims *waiting, const struct hm_claim *claim)
{
    const struct hm_listed_name *items = waiting->items;
    size_t i = HM_SEARCH(waiting->count, at, compare_claims(&items[at].claim, claim) < 0);
    return i < waiting->count && compare_claims(&items[i].claim, claim) == 0 && !items[i].is_served;
}

bool hm_claim_explain_waiting_instance(const struct hm_waiting_claims *waiting,
                                       const struct hm_claim *claim, char *reason)
{
    const struct hm_listed_name *items = waiting->items;
    size_t end = HM_SEARCH(waiting->count, at, compare_claims(&items[at].claim, claim) <= 0);
    const struct hm_listed_name *last = end ? &items[end - 1] : NULL;
    if (!last || compare_claims(&last->claim, claim) != 0 || last->is_served) {
        return false;
    }
    snprintf(reason, HM_REASON_BYTES, "%.*s %s: declare the name%s in the " HM_PHRASE_SITE_FILE,
             hm_state_display_size(claim->key), (const char *)claim->key.data,
             describe_requirement(last->required),
             last->required & HM_SITE_RESTRICTED ? " with `allow`" : "");
    return true;
}
