#include "ngx_hivemind/routing/load_balancer.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/search.h"
#include "ngx_hivemind/routing/consistent_hash.h"

#include <math.h>

/* Number of weighted random picks before falling back to a linear search. A pick can hit an
 * endpoint that was already tried or is down. */
#define DRAWS_MAX 8
/* An endpoint that is picked twice wins without a comparison, which keeps the weights exact.
 * Above this many in-flight requests it may be hanging, so another endpoint is picked. */
#define UNCOMPARED_LOAD_MAX 4
/* Limit of a linear search. If this many endpoints are down, the request becomes a probe. */
#define SEARCH_STEPS_MAX 1024u
/* The leader marks a silent host within this time after a connection attempt was found slow. */
#define MARK_DELAY_MS 3000u
/* Limit of the search for a stalling endpoint, which each request to a failing service repeats. */
#define STALLING_STEPS_MAX 32u

/* The endpoints of one group and tier that a step considers. A virtual host needs two runs: the
 * endpoints that claim it, and the endpoints that claim no virtual host. */
struct candidates {
    struct hm_run runs[2];
    uint32_t count;
    /* If the runs are those of the virtual host, the run of the group, to which a candidate must
     * also belong. Otherwise empty. */
    struct hm_run required;
};

/* The failure mark of an endpoint, from best to worst. */
enum failure_mark {
    ALIVE,             /* no mark */
    FAILED_ONCE,       /* a request failed after connecting */
    FAILED_REPEATEDLY, /* several requests in a row failed after connecting */
    REFUSES,           /* the connection failed */
    SILENT,            /* the connection was neither accepted nor refused in time */
};

struct choice {
    struct hm_balance *balance;
    const struct hm_balance_target *target;
    struct hm_route service;
    struct hm_endpoint_index index;
    uint64_t hash;      /* hash of the service's name */
    uint64_t selection; /* identifies `known`; see hm_balance_tries.service */
    uint32_t site;      /* the target's site if only some endpoints serve it; otherwise 0 */
    struct hm_pool site_pools[2];
    /* The groups in balance->groups are the tags of the split, the requested tag, or all endpoints.
     * The first `share_count` groups have a share of the traffic. The request may use the first
     * `group_count` groups; share_count <= group_count <= listed_count. */
    uint32_t listed_count;
    uint32_t group_count;
    uint32_t share_count;
    const struct hm_balance_tries *tries;
    struct hm_balance_service *known;
    hm_ms now;
    enum failure_mark worst; /* the worst mark that a chosen endpoint may have */
    bool has_stalling;       /* see has_stalling_endpoint */
    /* The result. */
    struct hm_table_endpoint endpoint;
    bool has_alternative; /* another endpoint is not marked down */
};

void hm_balance_init(struct hm_balance *balance, struct hm_failure_cache *known, uint64_t seed)
{
    *balance = (struct hm_balance){.known = known};
    hm_random_init(&balance->random, seed);
}

static uint32_t *busy_at(struct hm_balance *balance, const struct hm_addr *addr)
{
    return &balance->busy[hm_hash_addr(addr) % HM_BALANCE_CELLS];
}

/* Returns the endpoint's failures if they have reached max_fails, otherwise NULL. */
static struct hm_balance_failures *fatal_failures_of(const struct choice *choice,
                                                     const struct hm_addr *addr)
{
    struct hm_balance_failures *failures =
        hm_failure_cache_endpoint(choice->balance->known, choice->hash, addr, false);
    uint32_t max = choice->target->max_fails;
    return failures && max > 0 && failures->count >= max ? failures : NULL;
}

static enum failure_mark mark_of(const struct hm_balance_failures *failures, uint32_t max_fails)
{
    if (failures->silent) {
        return SILENT;
    }
    if (failures->refused) {
        return REFUSES;
    }
    return failures->streak >= hm_max(HM_BALANCE_STREAK, max_fails) ? FAILED_REPEATEDLY
                                                                    : FAILED_ONCE;
}

/* Returns true if the endpoint is marked down with a worse failure than `choice->worst` allows. */
static bool is_dead(const struct choice *choice, const struct hm_addr *addr)
{
    const struct hm_balance_failures *failures = fatal_failures_of(choice, addr);
    return failures &&
           hm_elapsed_ms(failures->mark.used_at, choice->now) < choice->target->fail_timeout &&
           failures->mark.used_at > choice->known->probe_answered_at &&
           choice->worst < mark_of(failures, choice->target->max_fails);
}

static bool is_tried(const struct choice *choice, const struct hm_addr *addr)
{
    return HM_FIND(choice->tries->tried, choice->tries->count, tried, hm_addr_equal(tried, addr)) !=
           NULL;
}

/* Returns true if a failing endpoint is not even a last resort. A requested tag does not override
 * health checks while the service has a passing endpoint. An endpoint whose check reports an error
 * is worse than a stalling endpoint. */
__attribute__((cold)) static bool is_failure_final(const struct choice *choice,
                                                   const struct hm_table_endpoint *endpoint)
{
    return (choice->target->tag && choice->service.counts[HM_TABLE_PASSING]) ||
           (choice->has_stalling && !endpoint->is_timed_out);
}

/* Returns true if the endpoint is not eligible for this request, whatever its check reports. */
static inline bool is_ineligible(const struct choice *choice,
                                 const struct hm_table_endpoint *endpoint)
{
    return (choice->site && !hm_endpoint_serves(endpoint, choice->site, choice->target->traits)) ||
           is_tried(choice, &endpoint->addr) || is_dead(choice, &endpoint->addr);
}

/* Returns true if the endpoint belongs to one of the first `group_count` groups. */
static bool is_in_groups(const struct choice *choice, const struct hm_table_endpoint *endpoint,
                         uint32_t group_count)
{
    return HM_FIND(choice->balance->groups, group_count, group,
                   group->words == choice->index.pools ||
                       hm_run_has(hm_pool_run(&choice->index, *group, hm_endpoint_tier(endpoint)),
                                  hm_hash_addr(&endpoint->addr)));
}

/* ---- candidates ---- */

/* Finds the candidates of a group. If the site limits them too, uses the shorter of the two lists,
 * so that most candidates are eligible. */
static inline void find_candidates(const struct choice *choice, uint32_t group, enum hm_tier tier,
                                   struct candidates *out)
{
    struct hm_run run = hm_pool_run(&choice->index, choice->balance->groups[group], tier);
    *out = (struct candidates){.runs = {run}, .count = run.count};
    if (choice->site) {
        struct hm_run claiming = hm_pool_run(&choice->index, choice->site_pools[0], tier);
        struct hm_run others = hm_pool_run(&choice->index, choice->site_pools[1], tier);
        if (claiming.count + others.count < run.count) {
            *out = (struct candidates){{claiming, others}, claiming.count + others.count, run};
        }
    }
}

/* Returns the endpoint number of candidate `at`, which is less than `candidates->count`. */
static inline uint32_t number_of(const struct candidates *candidates, uint32_t at)
{
    uint32_t count = candidates->runs[0].count;
    return at < count ? hm_run_endpoint(candidates->runs[0], at)
                      : hm_run_endpoint(candidates->runs[1], at - count);
}

/* Reads an endpoint, and returns true if the request may use it. */
static inline bool read_eligible(const struct choice *choice, const struct candidates *candidates,
                                 uint32_t number, struct hm_table_endpoint *out)
{
    choice->balance->endpoints_read++;
    return hm_route_endpoint(&choice->service, number, out) && !is_ineligible(choice, out) &&
           !(out->failing && is_failure_final(choice, out)) &&
           (candidates->required.count == 0 ||
            hm_run_has(candidates->required, hm_hash_addr(&out->addr)));
}

/* Makes a weighted random pick among one or more candidates. */
static inline uint32_t pick_candidate(const struct choice *choice,
                                      const struct candidates *candidates)
{
    struct hm_run run = candidates->runs[0], second = candidates->runs[1];
    uint32_t weight = hm_run_weight(run, run.count), skipped = 0;
    uint32_t total = weight + hm_run_weight(second, second.count);
    /* Scales 32 random bits, which is exact enough and needs no division. */
    uint32_t point = (uint32_t)((hm_random_u64(&choice->balance->random) >> 32) * total >> 32);
    if (point >= weight && second.count) {
        point -= weight;
        skipped = run.count;
        run = second;
    }
    return skipped +
           (uint32_t)HM_SEARCH(run.count - 1, at, hm_run_weight(run, (uint32_t)at + 1) <= point);
}

/* ---- ways to choose among one or more candidates ---- */

/* Returns true if `second` has fewer in-flight requests per unit of weight than `first`. Both
 * were already picked by weight, so `first` wins if both are idle. Half of the new request is
 * charged to `second`: with no charge, an idle low-weight endpoint would beat every busy
 * high-weight endpoint, and with the full charge it would win too rarely. */
static bool is_less_busy(const struct choice *choice, const struct hm_table_endpoint *second,
                         const struct hm_table_endpoint *first)
{
    uint64_t halves_second = *busy_at(choice->balance, &second->addr) * 2ull + 1;
    uint64_t halves_first = *busy_at(choice->balance, &first->addr) * 2ull;
    return halves_second * first->weight < halves_first * second->weight;
}

/* Returns true if its address alone shows that the candidate after `at` is an alternative to the
 * chosen endpoint. A site or a tag would require the whole endpoint. */
static bool has_usable_neighbor(const struct choice *choice, const struct candidates *candidates,
                                uint32_t at)
{
    uint32_t number = number_of(candidates, (at + 1) % candidates->count);
    if (choice->site || choice->target->tag || number >= choice->service.endpoint_count) {
        return false;
    }
    const struct hm_addr addr = hm_route_address(&choice->service, number);
    return !hm_addr_equal(&addr, &choice->endpoint.addr) && !is_tried(choice, &addr) &&
           !is_dead(choice, &addr);
}

static bool choose_by_draws(struct choice *choice, const struct candidates *candidates)
{
    uint32_t count = candidates->count;
    uint32_t first = count, busy = 0; /* the first pick, and its in-flight requests */
    for (int i = 0; i < DRAWS_MAX; i++) {
        struct hm_table_endpoint picked;
        uint32_t at = pick_candidate(choice, candidates);
        if (at == first && (count == 1 || busy <= UNCOMPARED_LOAD_MAX)) {
            return true;
        }
        if (at == first || !read_eligible(choice, candidates, number_of(candidates, at), &picked)) {
            continue;
        }
        if (first < count) {
            choice->has_alternative = !hm_addr_equal(&picked.addr, &choice->endpoint.addr);
            if (busy && is_less_busy(choice, &picked, &choice->endpoint)) {
                choice->endpoint = picked;
            }
            return true;
        }
        choice->endpoint = picked;
        first = at;
        busy = *busy_at(choice->balance, &picked.addr);
        if (busy == 0 && count > 1 && has_usable_neighbor(choice, candidates, at)) {
            choice->has_alternative = true;
            return true; /* no second pick can beat an idle endpoint */
        }
    }
    return first < count;
}

/* Chooses by the router's scores. */
static bool choose_by_score(struct choice *choice, const struct candidates *candidates)
{
    struct hm_score *scores = choice->balance->scores;
    uint32_t count = candidates->count, found = 0;
    for (uint32_t i = 0; i < count && i < HM_SCORES_MAX; i++) {
        struct hm_score *one = &scores[found];
        uint32_t at = count > HM_SCORES_MAX ? pick_candidate(choice, candidates) : i;
        if (read_eligible(choice, candidates, number_of(candidates, at), &one->endpoint)) {
            one->busy = *busy_at(choice->balance, &one->endpoint.addr);
            found++;
        }
    }
    choice->balance->score_count = found;
    const struct hm_score *best = hm_scores_set(
        scores, found, &choice->target->router, &choice->target->service, choice->hash, choice->now,
        hm_random_below(&choice->balance->random, HM_SCORES_MAX));
    if (best) {
        choice->endpoint = best->endpoint;
    }
    return best != NULL;
}

struct hash_choice {
    struct choice *choice;
    const struct candidates *candidates;
};

static bool accept_nearer_endpoint(void *context, uint32_t number)
{
    const struct hash_choice *hashing = context;
    struct hm_table_endpoint endpoint;
    if (!read_eligible(hashing->choice, hashing->candidates, number, &endpoint)) {
        return false;
    }
    hashing->choice->endpoint = endpoint;
    return true;
}

/* Chooses the eligible endpoint that is nearest to the target's key. */
static bool choose_by_hash(struct choice *choice, const struct candidates *candidates)
{
    struct hm_hash_lookup lookup = {.key = choice->target->hash_key,
                                    .distance = INFINITY,
                                    .accept = accept_nearer_endpoint,
                                    .context = &(struct hash_choice){choice, candidates}};
    HM_EACH(candidates->runs, HM_COUNT(candidates->runs), run) {
        hm_hash_lookup_run(&lookup, *run, hm_endpoint_index_weight_max(&choice->index));
    }
    choice->balance->endpoints_read += lookup.steps;
    return isfinite(lookup.distance);
}

/* Searches linearly from a random start. This finds the few eligible endpoints that random picks
 * would miss. */
static bool choose_in_turn(struct choice *choice, const struct candidates *candidates)
{
    uint32_t count = candidates->count, start = pick_candidate(choice, candidates);
    for (uint32_t i = 0; i < count && i < SEARCH_STEPS_MAX; i++) {
        struct hm_table_endpoint endpoint;
        uint32_t number = number_of(candidates, (start + i) % count);
        if (read_eligible(choice, candidates, number, &endpoint)) {
            choice->endpoint = endpoint;
            return true;
        }
    }
    return false;
}

/* Chooses by the upstream's balancing method in the first group from `first` to before `end` that
 * has an eligible endpoint in the tier. One broken page is no reason to leave a group. */
static bool choose_by_method(struct choice *choice, uint32_t first, uint32_t end, enum hm_tier tier)
{
    const struct hm_balance_target *target = choice->target;
    for (uint32_t group = first; group < end; group++) {
        struct candidates candidates;
        find_candidates(choice, group, tier, &candidates);
        if (candidates.count == 0) {
            continue;
        }
        for (choice->worst = ALIVE; choice->worst <= FAILED_ONCE; choice->worst++) {
            bool found;
            if (target->hash_key) {
                found = choose_by_hash(choice, &candidates);
            } else if (target->router.counts) {
                found = choose_by_score(choice, &candidates);
            } else {
                found = choose_by_draws(choice, &candidates);
            }
            if (found || choose_in_turn(choice, &candidates)) {
                return true;
            }
        }
        choice->worst = ALIVE;
    }
    return false;
}

/* Chooses any eligible endpoint in the tiers up to `last`. */
static bool choose_any(struct choice *choice, enum hm_tier last)
{
    for (enum hm_tier tier = HM_TIER_PASSING; tier <= last; tier++) {
        for (uint32_t group = 0; group < choice->group_count; group++) {
            struct candidates candidates;
            find_candidates(choice, group, tier, &candidates);
            if (candidates.count && choose_in_turn(choice, &candidates)) {
                return true;
            }
        }
    }
    return false;
}

/* ---- sticky sessions ---- */

/* The endpoints on which a session may stay. Each level includes the preceding levels. */
enum session_level {
    WITH_SHARE,    /* endpoints with a share of the traffic */
    WITHOUT_SHARE, /* endpoints of the tags that the split lists with 0 */
    BACKUP,
    LAST_RESORT, /* endpoints that are failing, unresponsive, braked or not yet checked */
};

static bool can_keep_session(const struct choice *choice, const struct hm_table_endpoint *endpoint,
                             enum session_level level)
{
    /* The sessions of a busy endpoint would overload the others, and would never return. */
    bool is_busy =
        endpoint->is_timed_out && hm_endpoint_counts_is_busy(choice->balance->counts, choice->hash,
                                                             &endpoint->addr, choice->now);
    bool works = !endpoint->failing || is_busy;
    bool is_usable = works && !endpoint->is_unresponsive && !endpoint->removed;
    bool is_last_resort = works || endpoint->state == HM_TABLE_SUSPECT || endpoint->is_port_unseen;
    uint32_t group_count = level == WITH_SHARE ? choice->share_count : choice->group_count;
    if ((endpoint->is_backup && level < BACKUP) || (!works && is_failure_final(choice, endpoint))) {
        return false;
    }
    return (is_usable || (level == LAST_RESORT && is_last_resort)) &&
           is_in_groups(choice, endpoint, group_count) && !is_ineligible(choice, endpoint);
}

/* Chooses the sticky endpoint, even if it is draining or its host is suspected. Only connection
 * failures disqualify it, so that one broken page does not end all sessions. If no endpoint has
 * the cookie's address, a passing endpoint with the same host and port is used. */
static bool choose_by_cookie(struct choice *choice, uint64_t cookie, enum session_level level)
{
    struct hm_table_endpoint endpoint;
    bool found = false, is_exact = false;
    const enum failure_mark worst = choice->worst;
    choice->worst = hm_max(worst, FAILED_REPEATEDLY);
    for (uint32_t number = hm_endpoint_index_first_of_cookie(&choice->index, cookie);
         !is_exact && hm_route_endpoint(&choice->service, number, &endpoint);
         number = hm_endpoint_index_next_of_cookie(&choice->index, number)) {
        uint64_t difference = hm_endpoint_cookie(&endpoint) ^ cookie;
        choice->balance->endpoints_read++;
        is_exact = difference == 0;
        if (is_exact || (difference >> 16 == 0 && endpoint.state == HM_TABLE_PASSING)) {
            choice->endpoint = endpoint;
            found = can_keep_session(choice, &endpoint, level);
        }
    }
    choice->worst = worst;
    return found;
}

static inline bool choose_by_cookies(struct choice *choice, enum session_level level)
{
    for (size_t i = 0; i < choice->target->cookie_count; i++) {
        if (choose_by_cookie(choice, choice->target->cookies[i], level)) {
            return true;
        }
    }
    return false;
}

/* ---- the steps of the policy ---- */

static bool choose_sticky(struct choice *choice)
{
    return choose_by_cookies(choice, WITH_SHARE);
}

/* Returns true if the request leaves an endpoint that has held it for a while. The endpoint's other
 * requests then leave at the same moment, and would overload a single successor. */
static bool is_one_of_many(const struct choice *choice)
{
    const struct hm_balance_tries *tries = choice->tries;
    bool was_held = tries->count == 1 && !tries->refused[0] &&
                    hm_elapsed_ms(tries->since, choice->now) >= HM_KNOWN_NOTE_MS;
    return tries->is_moving || was_held;
}

/* For a retry: the endpoint of the service that answered last, if it passes. A key stays with its
 * second-nearest endpoint instead. */
static bool choose_last_responder(struct choice *choice)
{
    const struct hm_addr *addr = &choice->known->answered;
    struct hm_table_endpoint endpoint;
    if (choice->tries->count == 0 || choice->target->hash_key || hm_addr_is_none(addr) ||
        is_one_of_many(choice)) {
        return false;
    }
    if (!hm_route_find(&choice->service, addr, &endpoint) || is_ineligible(choice, &endpoint) ||
        hm_endpoint_tier(&endpoint) != HM_TIER_PASSING ||
        !is_in_groups(choice, &endpoint, choice->share_count)) {
        return false;
    }
    choice->endpoint = endpoint;
    return true;
}

static bool choose_passing(struct choice *choice)
{
    return choose_by_method(choice, 0, choice->share_count, HM_TIER_PASSING);
}

/* Returns true if a passing endpoint with a share accepts connections, as far as this nginx knows,
 * even if the request has already failed there. */
static bool has_reachable_share(const struct choice *choice)
{
    struct hm_balance_tries refusals = {0};
    for (uint32_t i = 0; i < choice->tries->count; i++) {
        if (choice->tries->refused[i]) {
            refusals.tried[refusals.count++] = choice->tries->tried[i];
        }
    }
    struct choice reachable = *choice;
    reachable.tries = &refusals;
    reachable.worst = FAILED_REPEATEDLY;
    return choose_any(&reachable, HM_TIER_PASSING);
}

/* Decides for this step and all later steps whether the request may use the tags with 0. A client
 * must not be able to activate a version that was rolled back. */
static bool choose_without_share(struct choice *choice)
{
    if (choice->listed_count == choice->share_count || choice->tries->is_moving ||
        has_reachable_share(choice)) {
        return false;
    }
    choice->group_count = choice->listed_count;
    return choose_by_cookies(choice, WITHOUT_SHARE) ||
           choose_by_method(choice, choice->share_count, choice->group_count, HM_TIER_PASSING);
}

static bool choose_backup(struct choice *choice)
{
    return choose_by_cookies(choice, BACKUP) ||
           choose_by_method(choice, 0, choice->group_count, HM_TIER_BACKUP);
}

/* Probes a passing endpoint whose last failure occurred after connecting. That failure may have
 * been specific to one request, whereas a suspect endpoint might return errors to all clients
 * for the whole `fail_timeout`. */
static bool choose_broken_passing(struct choice *choice)
{
    choice->worst = FAILED_REPEATEDLY;
    bool found = choice->service.counts[HM_TABLE_SUSPECT] && choose_any(choice, HM_TIER_BACKUP);
    choice->worst = found ? FAILED_REPEATEDLY : ALIVE;
    return found;
}

static bool choose_unhealthy_sticky(struct choice *choice)
{
    return choose_by_cookies(choice, LAST_RESORT);
}

/* Returns true if the endpoint may be on a machine that only stalls, so that its connection is
 * worth waiting for. The removal of the host ends that wait. Without a mark, the wait is brief,
 * because no removal may follow. */
static bool may_be_stalling(const struct choice *choice, const struct hm_table_endpoint *endpoint)
{
    const struct hm_balance_failures *failures = fatal_failures_of(choice, &endpoint->addr);
    if (endpoint->is_unresponsive || endpoint->removed) {
        return endpoint->is_unresponsive;
    }
    return failures
               ? failures->silent && hm_elapsed_ms(failures->first_at, choice->now) < MARK_DELAY_MS
               : endpoint->state == HM_TABLE_SUSPECT;
}

static bool may_wait(const struct choice *choice)
{
    return hm_elapsed_ms(choice->known->lost_at, choice->now) < choice->target->wait_ms;
}

/* Returns true if the request can use or await an endpoint of the tier that passes its check, but
 * may be stalling. */
static bool has_stalling_endpoint(struct choice choice, enum hm_tier tier)
{
    const struct hm_balance_tries none = {0};
    if (may_wait(&choice)) {
        choice.tries = &none;
    }
    choice.worst = SILENT;
    for (uint32_t group = 0; group < choice.group_count; group++) {
        struct candidates candidates;
        find_candidates(&choice, group, tier, &candidates);
        uint32_t count = candidates.count <= STALLING_STEPS_MAX ? candidates.count : 0;
        for (uint32_t at = 0; at < count; at++) {
            struct hm_table_endpoint endpoint;
            if (read_eligible(&choice, &candidates, number_of(&candidates, at), &endpoint) &&
                !endpoint.failing && may_be_stalling(&choice, &endpoint)) {
                return true;
            }
        }
    }
    return false;
}

static bool choose_suspect(struct choice *choice)
{
    choice->has_stalling = has_stalling_endpoint(*choice, HM_TIER_PASSING) ||
                           has_stalling_endpoint(*choice, HM_TIER_SUSPECT);
    return choose_by_method(choice, 0, choice->group_count, HM_TIER_SUSPECT);
}

/* Returns true if the request could retry on another endpoint that is no worse than the chosen
 * one. */
static bool has_others(const struct choice *choice)
{
    if (choice->service.endpoint_count == 1) {
        return false;
    }
    if (choice->tries->count + 1 == HM_BALANCE_TRIES || choice->has_alternative) {
        return choice->tries->count + 1 < HM_BALANCE_TRIES;
    }
    struct hm_balance_tries tries = *choice->tries;
    tries.tried[tries.count++] = choice->endpoint.addr;
    struct choice next = *choice;
    next.tries = &tries;
    return choose_any(&next, HM_TIER_SUSPECT);
}

/* Chooses an endpoint that is marked down, so that the request tests whether the endpoint is back.
 * Endpoints that refuse connections come first, because a silent endpoint costs a timeout. */
static bool choose_probe(struct choice *choice)
{
    const struct hm_balance_service *known = choice->known;
    bool waits_for_other_probe = may_wait(choice) && !choice->tries->may_retest &&
                                 hm_elapsed_ms(known->tested_at, choice->now) < HM_BALANCE_TEST_MS;
    if (waits_for_other_probe) {
        return false;
    }
    choice->worst = REFUSES;
    if (choose_any(choice, HM_TIER_SUSPECT)) {
        return true;
    }
    choice->worst = SILENT;
    /* Only a cookie can select a draining endpoint. */
    if (choice->tries->waited ||
        !(choose_any(choice, HM_TIER_SUSPECT) || choose_by_cookies(choice, LAST_RESORT))) {
        return false;
    }
    return hm_elapsed_ms(known->probed_at, choice->now) >= HM_BALANCE_PROBE_MS ||
           (!may_wait(choice) && may_be_stalling(choice, &choice->endpoint));
}

/* The balancing policy, in order of preference. A step either sets `choice->endpoint` and returns
 * true, or returns false and leaves `choice->worst` at ALIVE. */
static bool (*const policy_steps[])(struct choice *choice) = {
    choose_sticky,           /* the endpoint of the client's session */
    choose_last_responder,   /* for a retry: the endpoint that responded last */
    choose_passing,          /* the usual case */
    choose_without_share,    /* a passing endpoint of a tag that the split lists with 0 */
    choose_backup,           /* a passing endpoint that was announced with --backup */
    choose_broken_passing,   /* a passing endpoint that failed after connecting */
    choose_unhealthy_sticky, /* the session's endpoint, although its check does not pass */
    choose_suspect,
};

/* Runs the steps until one finds an endpoint. If all endpoints are down, the request may probe. */
static bool choose_endpoint(struct choice *choice)
{
    if (choice->tries->count == HM_BALANCE_TRIES) {
        return false;
    }
    choice->worst = ALIVE;
    choice->has_alternative = false;
#pragma GCC unroll 16 /* makes the calls direct */
    for (size_t i = 0; i < HM_COUNT(policy_steps); i++) {
        if (policy_steps[i](choice)) {
            choice->has_alternative = has_others(choice);
            return true;
        }
    }
    return choose_probe(choice);
}

static enum hm_status find_domain(const struct hm_table *table, enum hm_route_kind kind,
                                  struct hm_bytes name, struct hm_balance_target *target)
{
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route route;
        bool is_found = hm_table_find_domain(&reading, kind, name, &route);
        struct hm_name service = is_found ? hm_route_service(&route) : target->service;
        uint32_t site = is_found ? hm_route_site(hm_route_name(&route)) : 0;
        if (!hm_table_end(&reading)) {
            continue;
        }
        if (is_found) {
            target->service = service;
            target->site = site;
            target->traits = hm_route_traits(&route);
            target->marks = hm_route_marks(&route);
        }
        return is_found ? HM_OK : HM_NOT_FOUND;
    }
    return HM_BUSY;
}

enum hm_status hm_balance_find_vhost(const struct hm_table *table, enum hm_route_kind kind,
                                     struct hm_bytes name, struct hm_name *service)
{
    struct hm_balance_target target = {.service = *service};
    enum hm_status status = find_domain(table, kind, name, &target);
    *service = target.service;
    return status;
}

enum hm_status hm_balance_find_site(const struct hm_table *table, struct hm_bytes name,
                                    struct hm_balance_target *target)
{
    return find_domain(table, HM_ROUTE_VHOST, name, target);
}

/* Finds the route of the target's service. Caches the last key to avoid rehashing. */
static bool find_service(const struct hm_table_reader *reading, struct choice *choice)
{
    struct hm_balance *balance = choice->balance;
    const struct hm_name *name = &choice->target->service;
    if (!hm_name_equal(name, &balance->keyed) &&
        hm_route_key_set(&balance->key, HM_ROUTE_SERVICE, hm_name_bytes(name))) {
        balance->keyed = *name;
    }
    choice->selection = choice->hash = name->size ? balance->key.hash : 0;
    return name->size && hm_table_find(reading, &balance->key, &choice->service);
}

/* Orders the tags of the split at random by their shares, so the share of a tag without endpoints
 * goes to the other tags in proportion. A request with a hash key always gets the same order. The
 * tags with 0 come last, and are equally likely. */
static void order_split(struct choice *choice)
{
    struct hm_balance *balance = choice->balance;
    uint64_t key = choice->target->hash_key;
    if (key == 0) {
        key = hm_random_u64(&balance->random);
    }
    double distances[HM_SPLIT_TAGS_MAX];
    choice->listed_count = hm_min(choice->index.share_count, HM_SPLIT_TAGS_MAX);
    choice->share_count = 0;
    for (uint32_t i = 0; i < choice->listed_count; i++) {
        struct hm_pool_share share = hm_endpoint_index_share(&choice->index, i);
        double distance = hm_rendezvous_distance(key, share.pool, hm_max(share.percent, 1));
        uint32_t first = share.percent ? 0 : choice->share_count;
        uint32_t end = share.percent ? choice->share_count++ : i;
        uint32_t at = i;
        for (; at > end || (at > first && distances[at - 1] > distance); at--) {
            distances[at] = distances[at - 1];
            balance->groups[at] = balance->groups[at - 1];
        }
        distances[at] = distance;
        balance->groups[at] = hm_endpoint_index_find(&choice->index, share.pool);
    }
    choice->group_count = choice->share_count;
}

/* Finds the endpoints that claim the target's site, and those without a claim that serve it. Leaves
 * choice->site 0 if every endpoint serves the site. */
static inline void select_site_pools(struct choice *choice)
{
    const struct hm_balance_target *target = choice->target;
    const struct hm_endpoint_index *index = &choice->index;
    choice->site_pools[0] = hm_endpoint_index_find(index, target->site);
    if (!hm_endpoint_index_accepts(index, target->traits)) {
        choice->site_pools[1] = hm_endpoint_index_find(index, HM_POOL_OF_TRAITS(target->traits));
        choice->site = target->site;
        return;
    }
    uint32_t others = index->endpoint_count - hm_pool_size(choice->site_pools[0]);
    if (others == 0) {
        return;
    }
    choice->site_pools[1] = hm_endpoint_index_find(index, HM_POOL_ANY_SITE);
    if (others > hm_pool_size(choice->site_pools[1])) {
        choice->site = target->site;
    }
}

/* Finds the pools that the request is limited to. Returns false if no endpoint has the requested
 * tag. Such a request does not wait, and leaves no trace in the shared state, because the client
 * may have chosen the tag. */
static bool select_pools(struct choice *choice)
{
    const struct hm_balance_target *target = choice->target;
    const struct hm_endpoint_index *index = &choice->index;
    struct hm_pool *groups = choice->balance->groups;
    choice->site = 0;
    if (target->site) {
        select_site_pools(choice);
    }
    choice->selection = choice->hash ^ choice->site ^ target->tag;
    choice->listed_count = choice->group_count = choice->share_count = 1;
    groups[0] = (struct hm_pool){index->pools};
    if (target->tag) {
        groups[0] = hm_endpoint_index_find(index, target->tag);
        if (!groups[0].words) {
            choice->selection = 0;
        }
    } else if (index->share_count) {
        order_split(choice);
    }
    return choice->selection != 0;
}

/* Returns true if a new request could use an endpoint that is neither draining nor marked down, or
 * could probe one that is marked down. */
static bool has_endpoints(const struct choice *choice)
{
    struct choice any = *choice;
    any.tries = &(struct hm_balance_tries){0};
    any.group_count = any.listed_count;
    any.worst = SILENT;
    return choose_any(&any, HM_TIER_SUSPECT);
}

/* Chooses among the endpoints of choice->service. Returns as hm_balance_choose. */
static enum hm_status choose_in_service(struct choice *choice)
{
    const struct hm_route *service = &choice->service;
    bool is_drained = service->counts[HM_TABLE_DRAINING] == service->endpoint_count;
    if ((is_drained && choice->target->cookie_count == 0) ||
        !hm_route_open_index(service, &choice->index) || !select_pools(choice)) {
        return HM_NOT_FOUND;
    }
    choice->known = hm_failure_cache_service(choice->balance->known, choice->selection, true);
    if (hm_elapsed_ms(choice->known->mark.used_at, choice->now) >= HM_KNOWN_NOTE_MS) {
        choice->known->mark.used_at = choice->now;
    }
    if (choose_endpoint(choice)) {
        return HM_OK;
    }
    return has_endpoints(choice) ? HM_UNREACHABLE : HM_NOT_FOUND;
}

/* Makes a choice without recording an attempt. */
static enum hm_status find_choice(const struct hm_table *table, struct choice *choice)
{
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        enum hm_status status =
            find_service(&reading, choice) ? choose_in_service(choice) : HM_NOT_FOUND;
        if (hm_table_end(&reading)) {
            return status;
        }
    }
    return HM_BUSY;
}

enum hm_status hm_balance_choose(struct hm_balance *balance, const struct hm_table *table,
                                 const struct hm_balance_target *target,
                                 struct hm_balance_tries *tries, hm_ms now,
                                 struct hm_table_endpoint *out)
{
    struct choice choice = {.balance = balance, .target = target, .tries = tries, .now = now};
    enum hm_status status = find_choice(table, &choice);
    tries->hash = choice.hash;
    tries->service = choice.selection;
    if (status != HM_OK) {
        return status;
    }
    const struct hm_addr *addr = &choice.endpoint.addr;
    struct hm_balance_failures *failures = fatal_failures_of(&choice, addr);
    HM_ASSERT(tries->count < HM_BALANCE_TRIES);
    tries->tried[tries->count++] = *addr;
    tries->has_untried = choice.has_alternative;
    tries->probing = choice.worst > ALIVE;
    tries->is_trial = failures && !tries->probing && !is_dead(&choice, addr);
    tries->waited |= choice.worst == SILENT;
    tries->since = now;
    tries->is_slow = false;
    tries->is_moving = false;
    ++*busy_at(balance, addr);
    if (tries->probing) {
        choice.known->tested_at = now;
    }
    if (choice.worst == SILENT) {
        choice.known->probed_at = now;
    } else if (tries->is_trial) {
        /* After fail_timeout, a down endpoint gets one trial request. Keep other requests away
         * until that request finishes. */
        failures->mark.used_at = now;
    }
    *out = choice.endpoint;
    return HM_OK;
}

bool hm_balance_has_more(struct hm_balance *balance, const struct hm_table *table,
                         const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now)
{
    struct choice choice = {.balance = balance, .target = target, .tries = tries, .now = now};
    return find_choice(table, &choice) == HM_OK;
}

/* Returns true if the choice is a passing endpoint that works, as far as this nginx knows. */
static bool find_working_choice(const struct hm_table *table, struct choice *choice)
{
    return find_choice(table, choice) == HM_OK && choice->endpoint.state == HM_TABLE_PASSING &&
           choice->worst <= FAILED_ONCE;
}

bool hm_balance_has_passing(struct hm_balance *balance, const struct hm_table *table,
                            struct hm_balance_target target, hm_ms now)
{
    const struct hm_balance_tries none = {0};
    struct choice choice = {.balance = balance, .target = &target, .tries = &none, .now = now};
    target.cookie_count = 0;
    return find_working_choice(table, &choice);
}

bool hm_balance_can_move(struct hm_balance *balance, const struct hm_table *table,
                         const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now)
{
    struct hm_balance_tries moving = *tries;
    moving.is_moving = true;
    struct choice choice = {.balance = balance, .target = target, .tries = &moving, .now = now};
    return find_working_choice(table, &choice);
}

void hm_balance_note_stream(struct hm_balance *balance, struct hm_balance_tries *tries)
{
    HM_ASSERT(tries->count > 0);
    if (!tries->streams) {
        uint32_t *busy = busy_at(balance, &tries->tried[tries->count - 1]);
        HM_ASSERT(*busy > 0);
        --*busy;
        tries->streams = true;
    }
}
