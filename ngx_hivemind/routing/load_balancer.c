#include "ngx_hivemind/routing/load_balancer.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/search.h"

/* Number of weighted random picks before falling back to a linear search. A pick can hit an
 * endpoint that was already tried or is down. */
#define DRAWS_MAX 8
/* An endpoint that is picked twice wins without a comparison, which keeps the weights exact.
 * Above this many in-flight requests it may be hanging, so another endpoint is picked. */
#define ALONE_MAX 4
/* Limit of a linear search. If this many endpoints are down, the request becomes a probe. */
#define SEARCH_STEPS_MAX 1024u

struct choice {
    struct hm_balance *balance;
    const struct hm_balance_target *target;
    struct hm_route service;
    uint64_t hash; /* hash of the service's name */
    uint32_t site; /* the target's site if only some endpoints serve it; otherwise 0 */
    const struct hm_balance_tries *tries;
    struct hm_balance_service *known;
    hm_ms now;
    /* The worst state that a chosen endpoint may have. */
    enum { ALIVE, BROKE, REFUSES, SILENT } worst;
    /* The result. */
    struct hm_table_endpoint endpoint;
    bool others; /* another endpoint is not marked down */
};

void hm_balance_init(struct hm_balance *balance, struct hm_balance_known *known, uint64_t seed)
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
    struct hm_balance_failures *failures = hm_known_failures(choice->balance->known, addr, false);
    uint32_t max = choice->target->max_fails;
    return failures && max > 0 && failures->count >= max ? failures : NULL;
}

/* Returns true if the endpoint is marked down with a worse failure than `choice->worst` allows. */
static bool is_dead(const struct choice *choice, const struct hm_addr *addr)
{
    const struct hm_balance_failures *failures = fatal_failures_of(choice, addr);
    return failures &&
           hm_known_elapsed(failures->mark.used_at, choice->now) < choice->target->fail_timeout &&
           failures->mark.used_at > choice->known->probe_answered_at &&
           choice->worst < (failures->silent    ? SILENT
                            : failures->refused ? REFUSES
                                                : BROKE);
}

static bool is_tried(const struct choice *choice, const struct hm_addr *addr)
{
    return HM_FIND(choice->tries->tried, choice->tries->count, tried, hm_addr_equal(tried, addr)) !=
           NULL;
}

/* Returns true if the endpoint is not eligible for this request. */
static bool is_ineligible(const struct choice *choice, const struct hm_table_endpoint *endpoint)
{
    return !hm_endpoint_serves(endpoint, choice->site) || is_tried(choice, &endpoint->addr) ||
           is_dead(choice, &endpoint->addr);
}

static uint32_t first_of(const struct hm_route *service, enum hm_table_state state)
{
    uint32_t first = 0;
    for (unsigned before = 0; before < (unsigned)state; before++) {
        first += service->counts[before];
    }
    return first;
}

/* Makes a weighted random pick among the endpoints that serve the site. Returns `count` if none
 * does. */
static uint32_t pick_site_endpoint(const struct choice *choice, uint32_t first, uint32_t count)
{
    struct hm_table_endpoint endpoint;
    uint32_t picked = count;
    uint64_t weights = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (hm_route_endpoint(&choice->service, first + i, &endpoint) && endpoint.weight &&
            hm_endpoint_serves(&endpoint, choice->site)) {
            weights += endpoint.weight;
            bool is_picked = hm_random_below(&choice->balance->random, weights) < endpoint.weight;
            picked = is_picked ? i : picked;
        }
    }
    return picked;
}

/* Makes a weighted random pick. Returns the endpoint's index within its state. */
static inline uint32_t pick_instance(const struct choice *choice, enum hm_table_state state)
{
    uint32_t first = first_of(&choice->service, state), count = choice->service.counts[state];
    uint32_t weights = choice->service.weights[state];
    if (choice->site) {
        uint32_t picked = pick_site_endpoint(choice, first, count);
        return picked < count ? picked : 0;
    }
    if (weights == 0) {
        return 0;
    }
    uint32_t point = (uint32_t)hm_random_below(&choice->balance->random, weights);
    size_t behind = HM_SEARCH(
        count, at, hm_route_weight_before(&choice->service, first + (uint32_t)at) <= point);
    return (uint32_t)behind - 1; /* the first endpoint has no preceding weight */
}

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

static bool choose_by_draws(struct choice *choice)
{
    uint32_t count = choice->service.counts[HM_TABLE_PASSING];
    uint32_t first = count, busy = 0; /* the first pick, and its in-flight requests */
    for (int i = 0; i < DRAWS_MAX && count > 0; i++) {
        struct hm_table_endpoint picked;
        uint32_t number = pick_instance(choice, HM_TABLE_PASSING);
        if (number == first && (count == 1 || busy <= ALONE_MAX)) {
            return true;
        }
        if (number == first || !hm_route_endpoint(&choice->service, number, &picked) ||
            is_ineligible(choice, &picked)) {
            continue;
        }
        if (first < count) {
            choice->others = !hm_addr_equal(&picked.addr, &choice->endpoint.addr);
            if (busy && is_less_busy(choice, &picked, &choice->endpoint)) {
                choice->endpoint = picked;
            }
            return true;
        }
        choice->endpoint = picked;
        first = number;
        busy = *busy_at(choice->balance, &picked.addr);
    }
    return first < count;
}

/* Chooses by the router's scores. */
static bool choose_by_score(struct choice *choice, enum hm_table_state state)
{
    struct hm_score *scores = choice->balance->scores;
    uint32_t first = first_of(&choice->service, state);
    uint32_t count = choice->service.counts[state], found = 0;
    for (uint32_t i = 0; i < count && i < HM_SCORES_MAX; i++) {
        struct hm_score *one = &scores[found];
        uint32_t number = count > HM_SCORES_MAX ? pick_instance(choice, state) : i;
        if (hm_route_endpoint(&choice->service, first + number, &one->endpoint) &&
            !is_ineligible(choice, &one->endpoint)) {
            one->busy = *busy_at(choice->balance, &one->endpoint.addr);
            found++;
        }
    }
    choice->balance->score_count = found;
    const struct hm_score *best = hm_scores_set(
        scores, found, &choice->target->router, &choice->target->service, choice->hash, choice->now,
        hm_random_below(&choice->balance->random, HM_SCORES_MAX));
    choice->endpoint = best ? best->endpoint : choice->endpoint;
    return best != NULL;
}

/* Searches the endpoints of a state linearly from a random start. This finds the few eligible
 * endpoints that random picks would miss. */
static bool choose_in_turn(struct choice *choice, enum hm_table_state state)
{
    uint32_t first = first_of(&choice->service, state), count = choice->service.counts[state];
    if (count == 0) {
        return false;
    }
    uint32_t start = pick_instance(choice, state);
    for (uint32_t i = 0; i < count && i < SEARCH_STEPS_MAX; i++) {
        struct hm_table_endpoint endpoint;
        if (hm_route_endpoint(&choice->service, first + (start + i) % count, &endpoint) &&
            !is_ineligible(choice, &endpoint)) {
            choice->endpoint = endpoint;
            return true;
        }
    }
    return false;
}

/* For a retry: the endpoint of the service that answered last, if it passes. */
static bool choose_last_responder(struct choice *choice)
{
    const struct hm_addr *addr = &choice->known->answered;
    struct hm_table_endpoint endpoint;
    if (choice->tries->count == 0 || hm_addr_is_none(addr) ||
        !hm_route_find(&choice->service, addr, &endpoint) || is_ineligible(choice, &endpoint) ||
        endpoint.state != HM_TABLE_PASSING) {
        return false;
    }
    choice->endpoint = endpoint;
    return true;
}

uint64_t hm_balance_cookie(const struct hm_table_endpoint *endpoint)
{
    uint64_t endpoint_hash = hm_hash(endpoint->addr.port, hm_name_bytes(&endpoint->host));
    return endpoint_hash << 16 | (uint16_t)hm_hash_addr(&endpoint->addr) | 1;
}

/* Chooses the sticky endpoint, even if it is draining or its host is suspected. Only connection
 * failures disqualify it, so that one broken page does not end all sessions. If no endpoint has
 * the cookie's address, a passing endpoint with the same host and port is used. An endpoint that
 * is failing, braked or not yet checked is chosen only as a `last_resort`. */
static bool choose_by_cookie(struct choice *choice, uint64_t cookie, bool last_resort)
{
    struct hm_table_endpoint endpoint;
    bool found = false, is_exact = false;
    choice->worst = BROKE;
    for (uint32_t i = 0; !is_exact && hm_route_endpoint(&choice->service, i, &endpoint); i++) {
        uint64_t difference = hm_balance_cookie(&endpoint) ^ cookie;
        is_exact = difference == 0;
        if (is_exact || (difference >> 16 == 0 && endpoint.state == HM_TABLE_PASSING)) {
            choice->endpoint = endpoint;
            bool is_usable = !endpoint.failing && !endpoint.removed;
            found = (is_usable ||
                     (last_resort && (endpoint.state == HM_TABLE_SUSPECT || endpoint.unseen))) &&
                    !is_ineligible(choice, &endpoint);
        }
    }
    choice->worst = ALIVE;
    return found;
}

static inline bool choose_by_cookies(struct choice *choice, bool last_resort)
{
    for (size_t i = 0; i < choice->target->cookie_count; i++) {
        if (choose_by_cookie(choice, choice->target->cookies[i], last_resort)) {
            return true;
        }
    }
    return false;
}

static bool choose_sticky(struct choice *choice)
{
    return choose_by_cookies(choice, false);
}

static bool choose_unhealthy_sticky(struct choice *choice)
{
    return choose_by_cookies(choice, true);
}

static bool choose_best_passing(struct choice *choice)
{
    return choice->target->router.counts ? choose_by_score(choice, HM_TABLE_PASSING)
                                         : choose_by_draws(choice);
}

static bool choose_any_passing(struct choice *choice)
{
    return choose_in_turn(choice, HM_TABLE_PASSING);
}

static bool choose_best_suspect(struct choice *choice)
{
    return choice->target->router.counts && choose_by_score(choice, HM_TABLE_SUSPECT);
}

static bool choose_any_suspect(struct choice *choice)
{
    return choose_in_turn(choice, HM_TABLE_SUSPECT);
}

/* Probes a passing endpoint whose last failure occurred after connecting. That failure may have
 * been specific to one request, whereas a suspect endpoint might return errors to all clients
 * for the whole `fail_timeout`. */
static bool choose_broken_passing(struct choice *choice)
{
    choice->worst = BROKE;
    bool found =
        choice->service.counts[HM_TABLE_SUSPECT] && choose_in_turn(choice, HM_TABLE_PASSING);
    choice->worst = found ? BROKE : ALIVE;
    return found;
}

/* Returns true if the request could retry on another endpoint that is no worse than the chosen
 * one. */
static bool has_others(const struct choice *choice)
{
    if (choice->service.endpoint_count == 1) {
        return false;
    }
    if (choice->tries->count + 1 == HM_BALANCE_TRIES || choice->others) {
        return choice->tries->count + 1 < HM_BALANCE_TRIES;
    }
    struct hm_balance_tries tries = *choice->tries;
    tries.tried[tries.count++] = choice->endpoint.addr;
    struct choice next = *choice;
    next.tries = &tries;
    return choose_in_turn(&next, HM_TABLE_PASSING) || choose_in_turn(&next, HM_TABLE_SUSPECT);
}

/* Chooses an endpoint that is marked down, so that the request tests whether the endpoint is back.
 * Endpoints that refuse connections come first, because a silent endpoint costs a timeout. */
static bool choose_probe(struct choice *choice)
{
    const struct hm_balance_service *known = choice->known;
    bool waits_for_other_probe =
        !choice->tries->tests &&
        hm_known_elapsed(known->tested_at, choice->now) < HM_BALANCE_TEST_MS &&
        hm_known_elapsed(known->lost_at, choice->now) < choice->target->wait_ms;
    if (waits_for_other_probe) {
        return false;
    }
    bool may_time_out = !choice->tries->waited &&
                        hm_known_elapsed(known->probed_at, choice->now) >= HM_BALANCE_PROBE_MS;
    for (choice->worst = REFUSES; choice->worst <= (may_time_out ? SILENT : REFUSES);
         choice->worst++) {
        if (choose_any_passing(choice) || choose_any_suspect(choice)) {
            return true;
        }
    }
    return false;
}

/* The balancing policy, in order of preference. A step either sets `choice->endpoint` and returns
 * true, or returns false and leaves `choice->worst` at ALIVE. */
static bool (*const policy_steps[])(struct choice *choice) = {
    choose_sticky,           /* the endpoint of the client's session */
    choose_last_responder,   /* for a retry: the endpoint that responded last */
    choose_best_passing,     /* the usual case */
    choose_any_passing,      /* a passing endpoint that the random picks missed */
    choose_broken_passing,   /* a passing endpoint that failed after connecting */
    choose_unhealthy_sticky, /* the session's endpoint, although its check does not pass */
    choose_best_suspect,     /* only with a router */
    choose_any_suspect,
};

/* Runs the steps until one finds an endpoint. If all endpoints are down, the request may probe. */
static bool choose_endpoint(struct choice *choice)
{
    if (choice->tries->count == HM_BALANCE_TRIES) {
        return false;
    }
    choice->worst = ALIVE;
    choice->others = false;
#pragma GCC unroll 16 /* makes the calls direct */
    for (size_t i = 0; i < HM_COUNT(policy_steps); i++) {
        if (policy_steps[i](choice)) {
            choice->others = has_others(choice);
            return true;
        }
    }
    return choose_probe(choice);
}

enum hm_status hm_balance_find_vhost(const struct hm_table *table, enum hm_route_kind kind,
                                     struct hm_bytes name, struct hm_name *service, uint32_t *site)
{
    struct hm_table_reading reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route route;
        bool is_found = hm_table_find_domain(&reading, kind, name, &route);
        struct hm_name found = is_found ? hm_route_service(&route) : *service;
        uint32_t number = is_found && site ? hm_route_site(hm_route_name(&route)) : 0;
        if (hm_table_end(&reading)) {
            *service = found;
            if (is_found && site) { /* an abandoned site does not fall back to other endpoints */
                *site = number;
            }
            return is_found ? HM_OK : HM_NOT_FOUND;
        }
    }
    return HM_BUSY;
}

/* Finds the route of the target's service. Caches the last key to avoid rehashing. */
static bool find_service(const struct hm_table_reading *reading, struct choice *choice)
{
    struct hm_balance *balance = choice->balance;
    const struct hm_name *name = &choice->target->service;
    if (!hm_name_equal(name, &balance->keyed) &&
        hm_route_key_set(&balance->key, HM_ROUTE_SERVICE, hm_name_bytes(name))) {
        balance->keyed = *name;
    }
    choice->hash = name->size ? balance->key.hash : 0;
    return name->size && hm_table_find(reading, &balance->key, &choice->service);
}

enum hm_balance_standing hm_balance_standing(const struct hm_table *table,
                                             const struct hm_balance_target *target,
                                             const struct hm_addr *addr)
{
    struct hm_table_reading reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route_key key;
        struct hm_route route;
        struct hm_table_endpoint endpoint;
        bool is_found = hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&target->service)) &&
                        hm_table_find(&reading, &key, &route) &&
                        hm_route_find(&route, addr, &endpoint) &&
                        hm_endpoint_serves(&endpoint, target->site);
        if (hm_table_end(&reading)) {
            return !is_found          ? HM_BALANCE_GONE
                   : endpoint.removed ? HM_BALANCE_BRAKED
                   : endpoint.failing ? HM_BALANCE_FAILING
                                      : HM_BALANCE_USABLE;
        }
    }
    return HM_BALANCE_USABLE; /* an unreadable table is no evidence of failure */
}

/* Makes a choice without recording an attempt. */
static enum hm_status find_choice(const struct hm_table *table, struct choice *choice)
{
    struct hm_table_reading reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        bool is_found =
            find_service(&reading, choice) &&
            (first_of(&choice->service, HM_TABLE_DRAINING) > 0 || choice->target->cookie_count);
        bool found = false;
        if (is_found) {
            struct hm_table_endpoint any;
            uint32_t site = choice->target->site;
            uint32_t max_count = first_of(&choice->service, HM_TABLE_DRAINING);
            bool is_split = site && hm_route_endpoint(&choice->service, 0, &any) &&
                            (any.is_split || !hm_endpoint_serves(&any, site));
            choice->site = is_split ? site : 0;
            struct hm_balance_service *known =
                hm_known_service(choice->balance->known, choice->hash ^ choice->site, true);
            if (hm_known_elapsed(known->mark.used_at, choice->now) >= HM_KNOWN_NOTE_MS) {
                known->mark.used_at = choice->now;
            }
            choice->known = known;
            found = choose_endpoint(choice);
            is_found = found || (choice->site ? pick_site_endpoint(choice, 0, max_count) < max_count
                                              : max_count > 0);
        }
        if (hm_table_end(&reading)) {
            return found ? HM_OK : is_found ? HM_UNREACHABLE : HM_NOT_FOUND;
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
    tries->service = choice.hash ^ choice.site;
    if (status != HM_OK) {
        return status;
    }
    const struct hm_addr *addr = &choice.endpoint.addr;
    struct hm_balance_failures *failures = fatal_failures_of(&choice, addr);
    HM_ASSERT(tries->count < HM_BALANCE_TRIES);
    tries->tried[tries->count++] = *addr;
    tries->others = choice.others;
    tries->probing = choice.worst > ALIVE;
    tries->waited |= choice.worst == SILENT;
    tries->since = now;
    tries->late = false;
    ++*busy_at(balance, addr);
    choice.known->tested_at = tries->probing ? now : choice.known->tested_at;
    if (choice.worst == SILENT) {
        choice.known->probed_at = now;
    } else if (failures && !tries->probing) {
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

bool hm_balance_has_passing(struct hm_balance *balance, const struct hm_table *table,
                            struct hm_balance_target target, hm_ms now)
{
    const struct hm_balance_tries none = {0};
    struct choice choice = {.balance = balance, .target = &target, .tries = &none, .now = now};
    target.cookie_count = 0;
    return find_choice(table, &choice) == HM_OK && choice.endpoint.state == HM_TABLE_PASSING;
}

bool hm_balance_waits(const struct hm_balance *balance, const struct hm_balance_target *target,
                      const struct hm_balance_tries *tries, hm_ms now)
{
    struct hm_balance_service *service = hm_known_service(balance->known, tries->service, false);
    return tries->service && service && target->wait_ms &&
           (service->lost_at == 0 || hm_known_elapsed(service->lost_at, now) < target->wait_ms);
}

bool hm_balance_wakes(struct hm_balance *balance, const struct hm_table *table,
                      const struct hm_balance_target *target, struct hm_balance_tries *tries,
                      hm_ms now)
{
    *tries = (struct hm_balance_tries){.service = tries->service};
    tries->tests = hm_balance_has_more(balance, table, target, tries, now);
    struct hm_balance_service *service = hm_known_service(balance->known, tries->service, true);
    if (tries->tests) {
        service->tested_at = now; /* the other requests wait for the outcome of this test */
    } else if (service->lost_at == 0) {
        service->lost_at = now;
    }
    return tries->tests || !hm_balance_waits(balance, target, tries, now);
}

void hm_balance_streams(struct hm_balance *balance, struct hm_balance_tries *tries)
{
    HM_ASSERT(tries->count > 0);
    if (!tries->streams) {
        uint32_t *busy = busy_at(balance, &tries->tried[tries->count - 1]);
        HM_ASSERT(*busy > 0);
        --*busy;
        tries->streams = true;
    }
}
