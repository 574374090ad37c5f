/* Grants virtual hosts to services. The first service to claim a virtual host gets it, if it is
 * free and allowed (allowed_vhosts.c).
 * - When no host serves it for that service any longer, it stays reserved (vhost_reservations.c).
 *   Only the host that served it last may move it to another of its services. It is released
 *   immediately if the service keeps running on that host without it.
 * - A grant survives later changes of vhosts_allow, so that a new rule takes no running site down.
 * - A service with a rejected claim keeps its earlier virtual hosts until no claim is rejected.
 * - Claims never change the grant of a declared name (declared_sites.h).
 * - A claim that waits for a declaration (waiting_claims.h) is rejected, and holds no name.
 *
 * Example: service web on a host owns a.example and b.example. Service shop owns c.example.
 * - web now claims a and c: c is rejected, so web keeps both a and b.
 * - web now claims only a: nothing is rejected, so b is released.
 * - web now claims only a, and another service on the host claims b: b moves immediately.
 *
 * A change of claims emits one event for each virtual host that changes its owner. */
#include "core/base/memory.h"
#include "core/service/host_config.h"
#include "core/service/tags/tags.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/sites/waiting_claims.h"
#include "core/state/state_internal.h"
#include "core/wire/feature.h"
#include "core/wire/legacy_phrases.h"
#include "core/wire/service_refusals.h"

#include <stdio.h>
#include <string.h>

/* The remaining records are reserved for members and hosts. */
#define GRANTED_RECORDS_MAX (HM_RECORDS_MAX / 4 * 3)

/* Limit for the events of grants; with those of the write itself they stay below
 * HM_STATE_EVENTS_MAX. */
#define WAITING_EVENTS_MAX 2048u

const struct hm_record *hm_state_find_vhost(const struct hm_state *state, struct hm_bytes key)
{
    return hm_records_of(&state->view.records, HM_SCOPE_VHOSTS, key);
}

/* ---- reasons ---- */

#define REFUSALS_MAX 256u
#define ALSO_REFUSED "; also refused: "
/* Space reserved in a reason for the text that follows the list of other virtual hosts. */
#define REST_BYTES sizeof(ALSO_REFUSED "1000 more; " HM_VHOSTS_ARE_KEPT)

/* Returns true if the virtual host is reserved and this claim is not entitled to it. */
static bool is_reserved_against(const struct hm_state *state,
                                const struct hm_allowed_vhosts *allowed, const struct hm_id *host,
                                const struct hm_claim *claim, struct hm_vacant_vhost *reserved)
{
    return hm_view_reserved(&state->view, claim->key, reserved) &&
           !hm_name_equal(&reserved->service, &claim->owner) &&
           !(hm_id_equal(&reserved->host, host) && hm_state_allows_vhost(allowed, claim->key) &&
             !hm_claims_held(&state->claims, claim->key, &reserved->service));
}

/* Returns true if the virtual host is reserved for another service, and writes a reason that
 * explains how to take it over. */
static bool explain_reserved(const struct hm_state *state, const struct hm_allowed_vhosts *allowed,
                             const struct hm_id *host, const struct hm_claim *claim, char *reason)
{
    struct hm_vacant_vhost reserved;
    if (!is_reserved_against(state, allowed, host, claim, &reserved)) {
        return false;
    }
    uint64_t left_ms = reserved.until_ms > state->time_ms ? reserved.until_ms - state->time_ms : 0;
    uint64_t left_min = left_ms / 60000 + 1;
    snprintf(reason, HM_REASON_BYTES,
             "%.*s belongs to service %s, which is offline, and stays reserved for %llu %s; to "
             "claim it, use `hivemind announce " HM_PHRASE_TAKE_OVER "`",
             hm_state_display_size(claim->key), (const char *)claim->key.data,
             reserved.service.text,
             (unsigned long long)(left_min >= 120 ? left_min / 60 : left_min),
             left_min >= 120 ? "h" : "min");
    return true;
}

/* Returns true, and writes the reason, if the claim is rejected. */
static bool explain_rejection(const struct hm_state *state, const struct hm_allowed_vhosts *allowed,
                              const struct hm_id *host, const struct hm_waiting_claims *waiting,
                              const struct hm_claim *claim, char *reason)
{
    const struct hm_record *record = hm_state_find_vhost(state, claim->key);
    struct hm_bytes owner = hm_name_bytes(&claim->owner);
    if (hm_declarations_forbid_claim(&state->view.records, claim, reason)) {
        return true;
    }
    if (hm_site_is_declared(&state->view.records, claim->key)) {
        return hm_claim_explain_waiting_instance(waiting, claim, reason);
    }
    if ((record || hm_state_allows_vhost(allowed, claim->key)) &&
        explain_reserved(state, allowed, host, claim, reason)) {
        return true;
    }
    if (record && !hm_bytes_equal(record->value, owner)) {
        snprintf(reason, HM_REASON_BYTES, "%.*s belongs to service %.*s",
                 hm_state_display_size(claim->key), (const char *)claim->key.data,
                 HM_TEXT(record->value));
        return true;
    }
    if (!record && !hm_state_allows_vhost(allowed, claim->key)) {
        hm_state_explain_outside(allowed, claim->key, reason);
        return true;
    }
    if (!record && state->view.records.count >= GRANTED_RECORDS_MAX) {
        snprintf(reason, HM_REASON_BYTES,
                 "%.*s cannot be granted: the record limit is reached (%zu records)",
                 hm_state_display_size(claim->key), (const char *)claim->key.data,
                 state->view.records.count);
        return true;
    }
    return hm_claim_explain_waiting_instance(waiting, claim, reason);
}

/* Lists the rejected virtual hosts of the service that owns `claims[0]`. */
static void list_rejected(const struct hm_state *state, const struct hm_allowed_vhosts *allowed,
                          const struct hm_id *host, const struct hm_waiting_claims *waiting,
                          const struct hm_claim *claims, uint32_t count,
                          struct hm_service_refusal *refusal, struct hm_arena *arena)
{
    char reason[HM_REASON_BYTES];
    refusal->vhosts = hm_arena_alloc(arena, count, sizeof *refusal->vhosts);
    HM_EACH(claims, count, claim) {
        if (hm_name_equal(&claim->owner, &claims->owner) &&
            explain_rejection(state, allowed, host, waiting, claim, reason)) {
            refusal->vhosts[refusal->vhosts_count++].name = claim->key;
        }
    }
}

/* Appends the other rejected virtual hosts to the reason for the first, as far as they fit. */
static void append_other_rejected_vhosts(const struct hm_service_refusal *refusal, char *reason)
{
    size_t used = strlen(reason);
    unsigned named = 0;
    unsigned more = 0;
    for (uint32_t i = 1; i < refusal->vhosts_count; i++) {
        struct hm_bytes key = refusal->vhosts[i].name;
        if (more || used + key.size + REST_BYTES > HM_REASON_BYTES) {
            more++;
            continue;
        }
        used += (size_t)snprintf(reason + used, HM_REASON_BYTES - used, "%s%.*s",
                                 named++ ? ", " : ALSO_REFUSED, HM_TEXT(key));
    }
    if (more) {
        snprintf(reason + used, HM_REASON_BYTES - used, "%s%u more", named ? ", " : ALSO_REFUSED,
                 more);
    }
}

static const struct hm_claim *find_claim(const struct hm_claim *claims, uint32_t count,
                                         struct hm_bytes key)
{
    return HM_FIND(claims, count, claim, hm_bytes_equal(claim->key, key));
}

/* Lists the virtual hosts in `retained` that belong to the rejected service. The host announces
 * them again. */
static void list_retained(const struct hm_claim *retained, uint32_t count,
                          struct hm_claim_refusal *refusal, struct hm_arena *arena)
{
    refusal->retained = hm_arena_alloc(arena, count, sizeof *refusal->retained);
    HM_EACH(retained, count, claim) {
        if (hm_name_equal(&claim->owner, &refusal->service)) {
            refusal->retained[refusal->retained_count++].name = claim->key;
        }
    }
}

static bool is_reported(const struct hm_service_refusals *refusals, const struct hm_name *service)
{
    return HM_FIND(refusals->services, refusals->services_count, refusal,
                   hm_name_equal(&refusal->claim.service, service)) ||
           refusals->services_count == REFUSALS_MAX;
}

/* Appends a refusal, with a copy of `reason` in `arena`. */
static void add_refusal(struct hm_service_refusals *refusals,
                        const struct hm_service_refusal *refusal, const char *reason,
                        struct hm_arena *arena)
{
    struct hm_service_refusal *added = &refusals->services[refusals->services_count++];
    *added = *refusal;
    added->claim.reason = hm_arena_copy(arena, hm_bytes_of_text(reason));
}

void hm_state_explain_refused(struct hm_state *state, const struct hm_id *host,
                              const struct hm_claim *claims, uint32_t count, struct hm_outcome *out)
{
    static const struct hm_service_refusal host_refusal;
    HM_LOCAL(hm_arena, arena);
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, host, &held_count);
    const struct hm_waiting_claims waiting = hm_waiting_claims_find(&state->view, host, &arena);
    /* In `held`, the retained claims follow the requested claims that do not wait. */
    uint32_t active = (uint32_t)HM_SUM(claims, count, one, !hm_claim_waits(&waiting, one));
    uint32_t retained_count = held_count > active ? held_count - active : 0;
    struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
    char reason[HM_REASON_BYTES];
    struct hm_service_refusals refusals = {0};
    size_t capacity = count < REFUSALS_MAX ? count + 1 : REFUSALS_MAX;
    refusals.services = hm_arena_alloc(&arena, capacity, sizeof *refusals.services);
    if (out->reason[0]) {
        add_refusal(&refusals, &host_refusal, out->reason, &arena);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (is_reported(&refusals, &claims[i].owner) ||
            !explain_rejection(state, &allowed, host, &waiting, &claims[i], reason)) {
            continue;
        }
        struct hm_service_refusal refusal = {.claim.service = claims[i].owner};
        list_rejected(state, &allowed, host, &waiting, claims + i, count - i, &refusal, &arena);
        append_other_rejected_vhosts(&refusal, reason);
        list_retained(retained_count ? held + active : NULL, retained_count, &refusal.claim,
                      &arena);
        if (refusal.claim.retained_count) {
            size_t used = strlen(reason);
            snprintf(reason + used, sizeof reason - used, "; " HM_VHOSTS_ARE_KEPT);
        }
        add_refusal(&refusals, &refusal, reason, &arena);
        if (!out->reason[0]) {
            memcpy(out->reason, reason, sizeof reason);
        }
    }
    if (refusals.services_count) {
        const struct hm_message message =
            hm_service_refusals_to_message(&refusals, state->feature, &arena);
        hm_state_set_result(state, &message, out);
    }
}

/* ---- grants ---- */

static void grant_claim(struct hm_state *state, const struct hm_allowed_vhosts *allowed,
                        const struct hm_id *host, const struct hm_claim *claim,
                        struct hm_outcome *out)
{
    struct hm_bytes owner = hm_name_bytes(&claim->owner);
    bool has_room = state->view.records.count < GRANTED_RECORDS_MAX;
    bool is_known = hm_state_find_vhost(state, claim->key) != NULL;
    bool is_free = has_room && !is_known && hm_state_allows_vhost(allowed, claim->key);
    struct hm_vacant_vhost reserved;
    bool is_reserved = hm_view_reserved(&state->view, claim->key, &reserved);
    if (is_reserved) {
        if ((!is_free && !is_known) ||
            is_reserved_against(state, allowed, host, claim, &reserved)) {
            return;
        }
        is_free = is_free || !hm_name_equal(&reserved.service, &claim->owner);
        hm_state_emit_record(state, HM_SCOPE_RESERVED, claim->key, NULL, out);
    }
    if (is_free) {
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, claim->key, &owner, out);
    }
}

static bool is_granted(const struct hm_state *state, const struct hm_claim *claim)
{
    const struct hm_record *record = hm_state_find_vhost(state, claim->key);
    return record && hm_bytes_equal(record->value, hm_name_bytes(&claim->owner));
}

uint32_t hm_state_limit_claims(const struct hm_state *state, const struct hm_claim **claims,
                               uint32_t count, struct hm_arena *arena)
{
    if (count <= HM_STATE_CLAIMS_MAX) {
        return count;
    }
    struct hm_claim *ordered = hm_arena_alloc(arena, count, sizeof *ordered);
    uint32_t used = 0;
    for (int granted = 1; granted >= 0; granted--) {
        HM_EACH(*claims, count, claim) {
            if (is_granted(state, claim) == granted) {
                ordered[used++] = *claim;
            }
        }
    }
    *claims = ordered;
    return HM_STATE_CLAIMS_MAX;
}

/* Returns true if the virtual host is granted to the claim's service, but no host claims it for
 * that service any longer. */
static bool is_grant_unclaimed(const struct hm_state *state, const struct hm_claim *claim)
{
    return is_granted(state, claim) && !hm_claims_held(&state->claims, claim->key, &claim->owner) &&
           !hm_site_is_declared(&state->view.records, claim->key);
}

static bool is_same_instance(const struct hm_service *a, const struct hm_service *b)
{
    if (a->port != b->port || !hm_name_equal(&a->name, &b->name)) {
        return false;
    }
    struct hm_addr first = hm_tags_address(a->tags, a->tags_count);
    struct hm_addr second = hm_tags_address(b->tags, b->tags_count);
    return hm_addr_equal(&first, &second);
}

/* Returns true if the host still has all its earlier instances of the service. In that case the
 * host dropped a virtual host deliberately, and is not restarting an instance. */
static bool retains_all_instances(const struct hm_host_config *before,
                                  const struct hm_host_config *after, const struct hm_name *service)
{
    HM_EACH(before->services, before->services_count, old) {
        if (hm_name_equal(&old->name, service) &&
            !HM_FIND(after->services, after->services_count, one, is_same_instance(old, one))) {
            return false;
        }
    }
    return true;
}

/* Reserves the virtual hosts that no host claims for their service any longer. There are two
 * exceptions: the last host that served a virtual host may move it to another of its services
 * (for example in a rename), and a virtual host that a running service dropped is released. */
static void reserve_claims(struct hm_state *state, const struct hm_claims_change *change,
                           const struct hm_host_claims *active, struct hm_outcome *out)
{
    uint32_t going =
        (uint32_t)HM_SUM(change->old, change->old_count, one, is_grant_unclaimed(state, one));
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config before, after;
    bool is_own = going && hm_shares_read_config(change->before, &arena, &before) &&
                  hm_shares_read_config(change->after, &arena, &after);
    if (going) {
        hm_state_evict_reservations(state, going, out);
    }
    bool *stays = hm_arena_alloc(&arena, change->old_count, sizeof *stays);
    for (uint32_t i = 0; i < change->old_count && is_own; i++) { /* once for each service */
        const struct hm_name *owner = &change->old[i].owner;
        const struct hm_claim *same =
            HM_FIND(change->old, i, one, hm_name_equal(&one->owner, owner));
        stays[i] = same ? stays[same - change->old] : retains_all_instances(&before, &after, owner);
    }
    for (uint32_t i = 0; i < change->old_count && going; i++) {
        const struct hm_claim *old = &change->old[i];
        if (!is_grant_unclaimed(state, old)) {
            continue;
        }
        const struct hm_claim *successor =
            find_claim(active->claims, active->claims_count, old->key);
        struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
        if (successor && hm_state_allows_vhost(&allowed, old->key)) {
            struct hm_bytes owner = hm_name_bytes(&successor->owner);
            hm_state_emit_record(state, HM_SCOPE_VHOSTS, old->key, &owner, out);
        } else if (is_own && stays[i]) {
            hm_state_free_vhost(state, old->key, out);
        } else {
            hm_state_reserve(state, change->host, old, change->failed, out);
        }
    }
}

/* ---- virtual hosts retained after a refusal ---- */

/* Returns true if the claim will be rejected even after unclaimed virtual hosts are released. */
static bool is_refused(const struct hm_state *state, const struct hm_allowed_vhosts *allowed,
                       const struct hm_id *host, const struct hm_claim *claim)
{
    const struct hm_record *record = hm_state_find_vhost(state, claim->key);
    struct hm_name owner = {0};
    struct hm_vacant_vhost reserved;
    if (is_reserved_against(state, allowed, host, claim, &reserved) ||
        hm_declarations_forbid_claim(&state->view.records, claim, NULL)) {
        return true;
    }
    if (!record) {
        return !hm_state_allows_vhost(allowed, claim->key);
    }
    if (!hm_name_set(&owner, (const char *)record->value.data, record->value.size)) {
        return true; /* the value is too long to be a service name */
    }
    return !hm_name_equal(&owner, &claim->owner) &&
           hm_claims_held(&state->claims, claim->key, &owner);
}

/* Returns true if any claim of this service was rejected. */
static bool has_rejected_claim(const struct hm_claim *claims, const bool *refused, uint32_t count,
                               const struct hm_name *owner)
{
    return HM_FIND(claims, count, claim,
                   refused[claim - claims] && hm_name_equal(&claim->owner, owner)) != NULL;
}

static bool has_several_instances(const struct hm_host_config *config,
                                  const struct hm_name *service)
{
    return HM_SUM(config->services, config->services_count, one,
                  hm_name_equal_nocase(&one->name, service)) > 1;
}

/* Adds retained claims to the host's new claims in the table. A service with a rejected claim
 * keeps its earlier virtual hosts, unless another service on the host takes them over. A service
 * with several instances on the host keeps none, because they could go to the wrong instance. */
static void add_retained_claims(struct hm_state *state, const struct hm_claims_change *change,
                                const struct hm_waiting_claims *waiting)
{
    const struct hm_claim *claims = change->claims;
    const struct hm_claim *old = change->old;
    uint32_t count = change->count;
    HM_LOCAL(hm_arena, arena);
    bool *refused = hm_arena_alloc(&arena, count, sizeof *refused);
    struct hm_claim *all = hm_arena_alloc(&arena, count + change->old_count, sizeof *all);
    struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
    struct hm_host_config before = {0}, after = {0};
    uint32_t total = 0;
    if (count && change->old_count &&
        !(hm_shares_read_config(change->before, &arena, &before) &&
          hm_shares_read_config(change->after, &arena, &after))) {
        before = after = (struct hm_host_config){0};
    }
    for (uint32_t i = 0; i < count; i++) {
        bool waits = hm_claim_waits(waiting, &claims[i]);
        refused[i] = waits || is_refused(state, &allowed, change->host, &claims[i]);
        if (!waits) {
            all[total++] = claims[i];
        }
    }
    if (!HM_FIND(refused, count, one, *one)) {
        return;
    }
    const uint32_t active_count = total;
    for (uint32_t i = 0; i < change->old_count && total < HM_STATE_CLAIMS_MAX; i++) {
        bool is_retainable = is_granted(state, &old[i]) &&
                             has_rejected_claim(claims, refused, count, &old[i].owner) &&
                             !find_claim(claims, count, old[i].key);
        if (is_retainable && !has_several_instances(&before, &old[i].owner) &&
            !has_several_instances(&after, &old[i].owner)) {
            all[total++] = old[i];
        }
    }
    if (total > active_count) {
        hm_claims_set(&state->claims, change->host, all, total);
    }
}

/* The virtual hosts of a failed host are reserved. When the host returns, this adds to
 * `change->old` the reservations that its services no longer claim, so that they leave DNS and
 * nginx. They stay reserved, because their instances may start later. */
static void add_reserved_claims(const struct hm_state *state, struct hm_claims_change *change,
                                const struct hm_host_claims *active)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config config;
    struct hm_vacant_vhost reserved;
    struct hm_bytes *keys;
    if (change->before.size || !hm_shares_read_config(change->after, &arena, &config)) {
        return;
    }
    size_t count =
        hm_lookups_find(state, HM_SCOPE_RESERVED, HM_ID_TEXT(change->host), &arena, &keys);
    for (size_t i = 0; i < count && change->old_count < HM_STATE_CLAIMS_MAX; i++) {
        if (hm_view_reserved(&state->view, keys[i], &reserved) &&
            HM_FIND(config.services, config.services_count, one,
                    hm_name_equal(&one->name, &reserved.service)) &&
            !find_claim(active->claims, active->claims_count, keys[i])) {
            HM_APPEND(change->old, change->old_count) =
                (struct hm_claim){hm_bytes_copy(keys[i]), reserved.service};
        }
    }
}

/* ---- changes of claims ---- */

/* Grants the free virtual hosts that these hosts claim, until the request has `events_max`
 * events. */
static void grant_claims(struct hm_state *state, const struct hm_host_claims *hosts, uint32_t count,
                         size_t events_max, struct hm_outcome *out)
{
    HM_EACH(hosts, count, one) {
        for (uint32_t i = 0; i < one->claims_count && out->events < events_max; i++) {
            /* A grant shifts the records, so the range must be looked up again. */
            struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
            grant_claim(state, &allowed, &one->host, &one->claims[i], out);
        }
    }
}

/* Returns a host's claims without those that wait. The list is allocated in `arena`. */
static struct hm_host_claims select_active(const struct hm_waiting_claims *waiting,
                                           const struct hm_id *host, const struct hm_claim *claims,
                                           uint32_t count, struct hm_arena *arena)
{
    struct hm_host_claims active = {*host, hm_arena_alloc(arena, count, sizeof *claims)};
    HM_EACH(claims, count, claim) {
        if (!hm_claim_waits(waiting, claim)) {
            active.claims[active.claims_count++] = *claim;
        }
    }
    return active;
}

void hm_state_change_claims(struct hm_state *state, struct hm_claims_change change,
                            struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, change.host, &held_count);
    HM_EACH(held, held_count, one) {
        HM_APPEND(change.old, change.old_count) =
            (struct hm_claim){hm_bytes_copy(one->key), one->owner};
    }
    const struct hm_waiting_claims waiting =
        hm_waiting_claims_find(&state->view, change.host, &arena);
    const struct hm_host_claims active =
        select_active(&waiting, change.host, change.claims, change.count, &arena);
    if (held_count == 0) {
        add_reserved_claims(state, &change, &active);
    }
    hm_claims_set(&state->claims, change.host, active.claims, active.claims_count);
    if (!change.retains_none) {
        add_retained_claims(state, &change, &waiting);
    }
    reserve_claims(state, &change, &active, out);
    grant_claims(state, &active, 1, SIZE_MAX, out);
    hm_state_explain_refused(state, change.host, change.claims, change.count, out);
    HM_FREE_ALL(change.old, change.old_count, one, hm_bytes_free(one->key));
}

/* Grants free virtual hosts to waiting services, in order of host ID, until the request reaches
 * its event limit. The remaining claims are granted when their hosts next change. */
void hm_state_grant_waiting(struct hm_state *state, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_claims *hosts;
    uint32_t count;
    hm_claims_list(&state->claims, &arena, &hosts, &count);
    grant_claims(state, hosts, count, WAITING_EVENTS_MAX, out);
}

/* ---- changes of declarations ---- */

static bool has_claim(const struct hm_claim *claims, uint32_t count, const struct hm_claim *claim)
{
    return HM_FIND(claims, count, one,
                   hm_bytes_equal(one->key, claim->key) &&
                       hm_name_equal(&one->owner, &claim->owner));
}

/* What has happened to the claims of the reviewed hosts. */
struct claim_review {
    bool has_new_claim;
    bool has_lost_claim;
    bool has_waiting_instance; /* beside an instance that holds the claim, which is thus not lost */
};

/* Updates the claims of a host whose instances depend on declarations. */
static void review_host(struct hm_state *state, const struct hm_id *host,
                        struct claim_review *review, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_waiting_claims waiting = hm_waiting_claims_find(&state->view, host, &arena);
    if (waiting.config.size == 0) {
        return;
    }
    review->has_waiting_instance |=
        HM_FIND(waiting.items, waiting.count, one,
                !one->is_served && !hm_claim_waits(&waiting, &one->claim)) != nullptr;
    struct hm_claim *listed = NULL;
    uint32_t listed_count =
        hm_host_config_claims(waiting.config, HM_STATE_CLAIMS_MAX, &arena, &listed);
    const struct hm_host_claims active =
        select_active(&waiting, host, listed, listed_count, &arena);
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, host, &held_count);
    bool has_new_claim =
        HM_FIND(active.claims, active.claims_count, claim, !has_claim(held, held_count, claim));
    bool has_lost_claim = HM_FIND(held, held_count, one, hm_claim_waits(&waiting, one));
    if (!has_new_claim && !has_lost_claim) {
        return;
    }
    review->has_new_claim |= has_new_claim;
    review->has_lost_claim |= has_lost_claim;
    struct hm_claim *old = hm_arena_alloc(&arena, held_count, sizeof *old);
    for (uint32_t i = 0; i < held_count; i++) {
        old[i] = (struct hm_claim){hm_arena_copy(&arena, held[i].key), held[i].owner};
    }
    hm_claims_set(&state->claims, host, active.claims, active.claims_count);
    /* Without a reservation, because the instances without virtual hosts would serve the name. */
    HM_EACH(old, held_count, claim) {
        if (is_grant_unclaimed(state, claim)) {
            hm_state_free_vhost(state, claim->key, out);
        }
    }
}

/* Releases the names that a failed host has left behind, and that its instances may not serve. */
static void review_failed_host(struct hm_state *state, const struct hm_recent_failure *failure,
                               struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_records *records = &state->view.records;
    const struct hm_waiting_claims lost =
        hm_waiting_claims_of_failure(&state->view, records, failure, &arena);
    HM_EACH(lost.items, lost.count, listed) {
        if (hm_site_is_lost(records, listed->claim.key)) {
            hm_state_emit_record(state, HM_SCOPE_RESERVED, listed->claim.key, NULL, out);
            hm_state_free_vhost(state, listed->claim.key, out);
        }
    }
}

void hm_state_review_claims(struct hm_state *state, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    struct claim_review review = {0};
    /* The release of a name shifts the records, but changes no record of a host. */
    for (size_t position = 0;; position++) {
        struct hm_range hosts = hm_records_range(records, HM_SCOPE_HOSTS);
        struct hm_id host;
        if (hosts.first + position == hosts.end) {
            break;
        }
        struct hm_bytes key = records->items[hosts.first + position]->key;
        if (hm_id_parse((const char *)key.data, key.size, &host)) {
            review_host(state, &host, &review, out);
        }
    }
    HM_EACH(state->recent_failures, state->recent_failures_count, failure) {
        review_failed_host(state, failure, out);
    }
    if (review.has_new_claim) {
        hm_state_grant_waiting(state, out);
    }
    /* A host learns of a refusal only when it submits its config. */
    if (review.has_lost_claim ||
        (review.has_waiting_instance && state->feature >= HM_FEATURE_3_0)) {
        hm_state_emit(state, &HM_MSG(user_event, .name = hm_bytes_of_text(HM_NAMES_EVENT)), out);
    }
}
