/* Grants virtual hosts to services. The first service to claim a virtual host gets it, if it is
 * free and allowed (allowed_vhosts.c).
 * - When no host serves it for that service any longer, it stays reserved (vhost_reservations.c).
 *   Only the host that served it last may move it to another of its services. It is released
 *   immediately if the service keeps running on that host without it.
 * - A grant survives later changes of vhosts_allow, so that a new rule takes no running site down.
 * - A service with a rejected claim keeps its earlier virtual hosts until no claim is rejected.
 * - Claims never change the grant or the allowlist of a declared name (declared_sites.h).
 *
 * Example: service web on a host owns a.example and b.example. Service shop owns c.example.
 * - web now claims a and c: c is rejected, so web keeps both a and b.
 * - web now claims only a: nothing is rejected, so b is released.
 * - web now claims only a, and another service on the host claims b: b moves immediately.
 *
 * A change of claims emits one event for each virtual host that changes its owner. */
#include "core/base/memory.h"
#include "core/base/search.h"
#include "core/service/tags.h"
#include "core/state/declared_sites.h"
#include "core/state/state_internal.h"
#include "core/wire/legacy_phrases.h"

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
/* Space reserved in a reason for the text that follows the list of other virtual hosts. */
#define REST_BYTES sizeof "; also refused: 1000 more; earlier virtual hosts are kept"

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

/* The access rule (allow= tag) of one instance for one virtual host. Decoded once for all claims.
 */
struct site {
    struct hm_bytes key;
    const struct hm_service *service;
    enum hm_site_access site_access;
};

struct sites {
    bool is_read;
    struct hm_host_config config;
    struct site *items; /* sorted by key, then in config order */
    size_t count;
};

static int compare_sites(const void *left, const void *right)
{
    const struct site *a = left, *b = right;
    int order = hm_bytes_compare(a->key, b->key);
    return order ? order : (a->service > b->service) - (a->service < b->service);
}

static struct sites read_sites(const struct hm_state *state, const struct hm_id *host,
                               struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, list);
    struct hm_host_state known;
    struct sites sites = {0};
    sites.is_read = hm_view_host(&state->view, host, arena, &known) &&
                    hm_shares_read_config(known.config, arena, &sites.config);
    const struct hm_host_config *config = &sites.config;
    sites.items = hm_arena_alloc(
        arena, HM_SUM(config->services, config->services_count, one, one->vhosts_count) + 1,
        sizeof *sites.items);
    HM_EACH(config->services, config->services_count, one) {
        enum hm_site_access site_access = hm_tags_site_access(one->tags, one->tags_count, &list);
        for (uint32_t i = 0; i < one->vhosts_count && site_access != HM_ACCESS_UNSPECIFIED; i++) {
            struct hm_bytes key = one->vhosts[i].name;
            if (!HM_FIND(one->vhosts, i, earlier, hm_bytes_equal(earlier->name, key))) {
                sites.items[sites.count++] = (struct site){key, one, site_access};
            }
        }
    }
    HM_SORT(sites.items, sites.count, compare_sites);
    return sites;
}

/* Returns the access rule that the instances specify for a claimed virtual host. For
 * HM_ACCESS_ALLOWLIST, `list` receives the networks. */
static enum hm_site_access site_access_of(const struct sites *sites, const struct hm_claim *claim,
                                          struct hm_buf *list)
{
    enum hm_site_access combined = HM_ACCESS_UNSPECIFIED;
    size_t i = HM_SEARCH(sites->count, at, hm_bytes_compare(sites->items[at].key, claim->key) < 0);
    for (; i < sites->count && hm_bytes_equal(sites->items[i].key, claim->key); i++) {
        const struct hm_service *one = sites->items[i].service;
        if (!hm_name_equal_nocase(&one->name, &claim->owner)) {
            continue;
        }
        if (sites->items[i].site_access == HM_ACCESS_ALLOWLIST) {
            return hm_tags_site_access(one->tags, one->tags_count, list);
        }
        combined = HM_ACCESS_PUBLIC;
    }
    return combined;
}

/* Returns true, and writes a reason, if a stored IP allowlist restricts the virtual host
 * although the host specifies no access rule. */
static bool explain_restricted(const struct hm_state *state, const struct sites *sites,
                               const struct hm_claim *claim, char *reason)
{
    HM_LOCAL(hm_buf, list);
    if (!hm_records_of(&state->view.records, HM_SCOPE_VHOST_ALLOWLISTS, claim->key) ||
        hm_site_is_declared(&state->view.records, claim->key) || !sites->is_read ||
        site_access_of(sites, claim, &list) != HM_ACCESS_UNSPECIFIED) {
        return false;
    }
    snprintf(reason, HM_REASON_BYTES,
             "%.*s is still restricted by an earlier --internal: specify --internal again, "
             "or " HM_PHRASE_PUBLIC " (the tag " HM_ALLOW_TAG HM_ALLOW_ANY ") to allow all clients",
             hm_state_display_size(claim->key), (const char *)claim->key.data);
    return true;
}

/* Returns true, and writes the reason, if the claim is rejected. */
static bool explain_rejection(const struct hm_state *state, const struct hm_allowed_vhosts *allowed,
                              const struct hm_id *host, const struct hm_claim *claim, char *reason)
{
    const struct hm_record *record = hm_state_find_vhost(state, claim->key);
    struct hm_bytes owner = hm_name_bytes(&claim->owner);
    if (hm_declarations_forbid_claim(&state->view.records, claim, reason)) {
        return true;
    }
    if (hm_site_is_declared(&state->view.records, claim->key)) {
        return false;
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
    return false;
}

/* Appends the names of the same service's other rejected virtual hosts to the reason for
 * `claims[0]`, as far as they fit. */
static void append_other_rejected_vhosts(const struct hm_state *state,
                                         const struct hm_allowed_vhosts *allowed,
                                         const struct hm_id *host, const struct sites *sites,
                                         const struct hm_claim *claims, uint32_t count,
                                         char *reason)
{
    char why[HM_REASON_BYTES];
    size_t used = strlen(reason);
    unsigned named = 0;
    unsigned more = 0;
    for (uint32_t i = 1; i < count; i++) {
        struct hm_bytes key = claims[i].key;
        if (!hm_name_equal(&claims[i].owner, &claims->owner) ||
            !(explain_rejection(state, allowed, host, &claims[i], why) ||
              explain_restricted(state, sites, &claims[i], why))) {
            continue;
        }
        if (more || used + key.size + REST_BYTES > HM_REASON_BYTES) {
            more++;
            continue;
        }
        used += (size_t)snprintf(reason + used, HM_REASON_BYTES - used, "%s%.*s",
                                 named++ ? ", " : "; also refused: ", HM_TEXT(key));
    }
    if (more) {
        snprintf(reason + used, HM_REASON_BYTES - used, "%s%u more",
                 named ? ", " : "; also refused: ", more);
    }
}

/* Returns true if the service has the tag allow=any on this host. */
static bool has_public_tag(const struct hm_host_config *config, const struct hm_name *service)
{
    HM_LOCAL(hm_buf, list);
    return HM_FIND(config->services, config->services_count, one,
                   hm_name_equal_nocase(&one->name, service) &&
                       hm_tags_site_access(one->tags, one->tags_count, &list) == HM_ACCESS_PUBLIC);
}

/* Lists the virtual hosts in `retained` that belong to the rejected service. The host announces
 * them again with the service's current tags, so restricted virtual hosts are omitted if those tags
 * would make them public. */
static void list_retained(const struct hm_state *state, const struct hm_host_config *config,
                          const struct hm_claim *retained, uint32_t count,
                          struct hm_claim_refusal *refusal, struct hm_arena *arena)
{
    refusal->retained = hm_arena_alloc(arena, count, sizeof *refusal->retained);
    bool would_open = count && has_public_tag(config, &refusal->service);
    for (uint32_t i = 0; i < count; i++) {
        if (hm_name_equal(&retained[i].owner, &refusal->service) &&
            !(would_open &&
              hm_records_of(&state->view.records, HM_SCOPE_VHOST_ALLOWLISTS, retained[i].key))) {
            refusal->retained[refusal->retained_count++].name = retained[i].key;
        }
    }
}

static bool is_reported(const struct hm_refusals *refusals, const struct hm_name *service)
{
    return HM_FIND(refusals->refusals, refusals->refusals_count, refusal,
                   hm_name_equal(&refusal->service, service)) ||
           refusals->refusals_count == REFUSALS_MAX;
}

/* Appends a refusal, with a copy of `reason` in `arena`. */
static void add_refusal(struct hm_refusals *refusals, const struct hm_claim_refusal *refusal,
                        const char *reason, struct hm_arena *arena)
{
    struct hm_claim_refusal *added = &refusals->refusals[refusals->refusals_count++];
    char *copy = hm_arena_alloc(arena, HM_REASON_BYTES, 1);
    snprintf(copy, HM_REASON_BYTES, "%s", reason);
    *added = *refusal;
    added->reason = hm_bytes_of_text(copy);
}

void hm_state_explain_refused(struct hm_state *state, const struct hm_id *host,
                              const struct hm_claim *claims, uint32_t count, struct hm_outcome *out)
{
    static const struct hm_claim_refusal host_refusal;
    HM_LOCAL(hm_arena, arena);
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, host, &held_count);
    /* In `held`, the retained claims follow the requested claims. */
    uint32_t retained_count = held_count > count ? held_count - count : 0;
    struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
    char reason[HM_REASON_BYTES];
    struct sites sites = count ? read_sites(state, host, &arena) : (struct sites){0};
    struct hm_message message = HM_MSG(refusals);
    struct hm_refusals *refusals = &message.refusals;
    size_t capacity = count < REFUSALS_MAX ? count + 1 : REFUSALS_MAX;
    refusals->refusals = hm_arena_alloc(&arena, capacity, sizeof *refusals->refusals);
    if (out->reason[0]) {
        add_refusal(refusals, &host_refusal, out->reason, &arena);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (is_reported(refusals, &claims[i].owner) ||
            !(explain_rejection(state, &allowed, host, &claims[i], reason) ||
              explain_restricted(state, &sites, &claims[i], reason))) {
            continue;
        }
        append_other_rejected_vhosts(state, &allowed, host, &sites, claims + i, count - i, reason);
        struct hm_claim_refusal refusal = {.service = claims[i].owner};
        list_retained(state, &sites.config, retained_count ? held + count : NULL, retained_count,
                      &refusal, &arena);
        if (refusal.retained_count) {
            size_t used = strlen(reason);
            snprintf(reason + used, sizeof reason - used, "; earlier virtual hosts are kept");
        }
        add_refusal(refusals, &refusal, reason, &arena);
        if (!out->reason[0]) {
            memcpy(out->reason, reason, sizeof reason);
        }
    }
    if (refusals->refusals_count) {
        hm_buf_clear(&state->outcome_data);
        hm_message_encode(&state->outcome_data, &message);
        out->data = hm_buf_view(&state->outcome_data);
    }
}

/* ---- grants ---- */

#define CLOSED_MAX 16384u /* maximum number of stored IP allowlists */

bool hm_state_has_room_for_allowlists(const struct hm_state *state, size_t count)
{
    struct hm_range range = hm_records_range(&state->view.records, HM_SCOPE_VHOST_ALLOWLISTS);
    return range.end - range.first + count <= CLOSED_MAX;
}

/* Copies the IP allowlist of the closest wildcard, which has matched the name so far, to a new
 * name. Announcing the name therefore does not make it public. */
static void inherit_rule(struct hm_state *state, struct hm_bytes name, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, text);
    const struct hm_records *records = &state->view.records;
    bool is_searching = hm_state_has_room_for_allowlists(state, 1) &&
                        !hm_records_of(records, HM_SCOPE_VHOST_ALLOWLISTS, name);
    for (size_t at = 1; is_searching && at < name.size; at++) {
        if (name.data[at] != '.') {
            continue;
        }
        hm_buf_clear(&text);
        hm_buf_printf(&text, "*%.*s", (int)(name.size - at), (const char *)name.data + at);
        const struct hm_record *rule =
            hm_records_of(records, HM_SCOPE_VHOST_ALLOWLISTS, hm_buf_view(&text));
        is_searching = !rule && !hm_state_find_vhost(state, hm_buf_view(&text));
        if (rule) {
            hm_buf_set(&text, rule->value);
            struct hm_bytes networks = hm_buf_view(&text);
            hm_state_emit_record(state, HM_SCOPE_VHOST_ALLOWLISTS, name, &networks, out);
        }
    }
}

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
    if ((is_free || is_reserved) &&
        hm_declarations_forbid_claim(&state->view.records, claim, NULL)) {
        return;
    }
    if (is_reserved) {
        if ((!is_free && !is_known) ||
            is_reserved_against(state, allowed, host, claim, &reserved)) {
            return;
        }
        is_free = is_free || !hm_name_equal(&reserved.service, &claim->owner);
        hm_state_emit_record(state, HM_SCOPE_RESERVED, claim->key, NULL, out);
    } else if (is_free) {
        inherit_rule(state, claim->key, out);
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

static const struct hm_claim *find_claim(const struct hm_claim *claims, uint32_t count,
                                         struct hm_bytes key)
{
    return HM_FIND(claims, count, claim, hm_bytes_equal(claim->key, key));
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
                           struct hm_outcome *out)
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
        const struct hm_claim *successor = find_claim(change->claims, change->count, old->key);
        struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
        if (successor && hm_state_allows_vhost(&allowed, old->key) &&
            !hm_declarations_forbid_claim(&state->view.records, successor, NULL)) {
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
    if (record->value.size >= sizeof owner.text) {
        return true; /* the value is too long to be a service name */
    }
    memcpy(owner.text, record->value.data, record->value.size);
    owner.size = (uint8_t)record->value.size;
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
static void add_retained_claims(struct hm_state *state, const struct hm_claims_change *change)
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
    for (; total < count; total++) {
        refused[total] = is_refused(state, &allowed, change->host, &claims[total]);
        all[total] = claims[total];
    }
    if (!HM_FIND(refused, count, one, *one)) {
        return;
    }
    for (uint32_t i = 0; i < change->old_count && total < HM_STATE_CLAIMS_MAX; i++) {
        bool is_retainable = is_granted(state, &old[i]) &&
                             has_rejected_claim(claims, refused, count, &old[i].owner) &&
                             !find_claim(claims, count, old[i].key);
        if (is_retainable && !has_several_instances(&before, &old[i].owner) &&
            !has_several_instances(&after, &old[i].owner)) {
            all[total++] = old[i];
        }
    }
    if (total > count) {
        hm_claims_set(&state->claims, change->host, all, total);
    }
}

/* The virtual hosts of a failed host are reserved. When the host returns, this adds to
 * `change->old` the reservations that its services no longer claim, so that they are released
 * instead of staying in DNS and nginx for the rest of the day. */
static void add_reserved_claims(const struct hm_state *state, struct hm_claims_change *change)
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
            !find_claim(change->claims, change->count, keys[i])) {
            HM_APPEND(change->old, change->old_count) =
                (struct hm_claim){hm_bytes_copy(keys[i]), reserved.service};
        }
    }
}

/* ---- stored IP allowlists ----
 * A virtual host with the tag allow= has a record with its networks. nginx applies the record while
 * no instance has such a tag, so that the virtual host does not become public when a machine fails
 * or another service gets the name. Only the tag allow=any deletes the record. A host's list is
 * written before the host changes or is removed, so the last instance's list remains. Records are
 * created at announcement and never evicted, so a full table is reported immediately. */

static bool keep_rule(struct hm_state *state, const struct sites *sites,
                      const struct hm_claim *claim, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, list);
    enum hm_site_access site_access = site_access_of(sites, claim, &list);
    if (site_access == HM_ACCESS_UNSPECIFIED ||
        hm_site_is_declared(&state->view.records, claim->key)) {
        return true;
    }
    struct hm_bytes networks = hm_buf_view(&list);
    const struct hm_record *stored_rule =
        hm_records_of(&state->view.records, HM_SCOPE_VHOST_ALLOWLISTS, claim->key);
    bool has_room = stored_rule || hm_state_has_room_for_allowlists(state, 1);
    if (site_access == HM_ACCESS_PUBLIC && stored_rule) {
        hm_state_emit_record(state, HM_SCOPE_VHOST_ALLOWLISTS, claim->key, NULL, out);
    } else if (site_access == HM_ACCESS_ALLOWLIST &&
               (stored_rule ? !hm_bytes_equal(stored_rule->value, networks) : has_room)) {
        hm_state_emit_record(state, HM_SCOPE_VHOST_ALLOWLISTS, claim->key, &networks, out);
    }
    return has_room || site_access != HM_ACCESS_ALLOWLIST;
}

bool hm_state_keep_rules(struct hm_state *state, const struct hm_id *host, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    uint32_t count;
    const struct hm_claim *held = hm_claims_of(&state->claims, host, &count);
    bool fit = true;
    if (count) {
        struct sites sites = read_sites(state, host, &arena);
        HM_EACH(held, count, claim) {
            fit &= !is_granted(state, claim) || keep_rule(state, &sites, claim, out);
        }
    }
    return fit;
}

/* Reads one host, to bound the work. The list of any other host is stored when that host changes.
 */
void hm_state_keep_announced_allowlist(struct hm_state *state, struct hm_bytes name,
                                       struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_claim claim = {name, hm_site_owner_of(&state->view.records, name)};
    size_t count;
    const struct hm_id *hosts = hm_claims_holders(&state->claims, name, &claim.owner, &count);
    if (count) {
        struct sites sites = read_sites(state, &hosts[0], &arena);
        (void)keep_rule(state, &sites, &claim, out);
    }
}

/* ---- changes of claims ---- */

#define GRANT_ROUNDS 10u

/* Returns the round in which a name is granted. Wildcards come first, from the top down, and get
 * their IP allowlists immediately, so that new names below them inherit those lists. */
static size_t round_of(struct hm_bytes name)
{
    bool is_early = hm_bytes_has_prefix(name, hm_bytes_of_text("*."));
    return is_early ? hm_min(HM_SUM(name.data, name.size, character, *character == '.'),
                             GRANT_ROUNDS - 1)
                    : GRANT_ROUNDS;
}

/* Grants the free virtual hosts that these hosts claim, until the request has `events_max`
 * events. */
static void grant_claims(struct hm_state *state, const struct hm_host_claims *hosts, uint32_t count,
                         size_t events_max, struct hm_outcome *out)
{
    for (size_t round = 1; round <= GRANT_ROUNDS; round++) {
        HM_EACH(hosts, count, one) {
            bool has_any = false;
            HM_EACH(one->claims, one->claims_count, claim) {
                if (round_of(claim->key) == round && out->events < events_max) {
                    /* A grant shifts the records, so the range must be looked up again. */
                    struct hm_allowed_vhosts allowed =
                        hm_state_allowed_vhosts(&state->view.records);
                    grant_claim(state, &allowed, &one->host, claim, out);
                    has_any = true;
                }
            }
            if (round < GRANT_ROUNDS && has_any) {
                hm_state_keep_rules(state, &one->host, out);
            }
        }
    }
}

void hm_state_change_claims(struct hm_state *state, struct hm_claims_change change,
                            struct hm_outcome *out)
{
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, change.host, &held_count);
    HM_EACH(held, held_count, one) {
        HM_APPEND(change.old, change.old_count) =
            (struct hm_claim){hm_bytes_copy(one->key), one->owner};
    }
    if (held_count == 0) {
        add_reserved_claims(state, &change);
    }
    hm_claims_set(&state->claims, change.host, change.claims, change.count);
    if (!change.retains_none) {
        add_retained_claims(state, &change);
    }
    reserve_claims(state, &change, out);
    struct hm_host_claims own = {*change.host, (struct hm_claim *)change.claims, change.count};
    grant_claims(state, &own, 1, SIZE_MAX, out);
    if (!hm_state_keep_rules(state, change.host, out)) {
        snprintf(out->reason, sizeof out->reason,
                 "an " HM_PHRASE_INTERNAL
                 " rule will not outlast its virtual host, because the cluster can "
                 "hold only %u such rules; # remove the rules of unused virtual hosts: hivemind "
                 "help ip-allowlists",
                 CLOSED_MAX);
    }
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
