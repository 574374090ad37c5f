/* The shared cache of failed endpoints, and of services without working endpoints. */
#include "core/base/hash.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/shared_state.h"

#include <string.h>

/* Finds the entry for `hash` among HM_BALANCE_MARKS entries of `size` bytes. If there is none,
 * returns NULL or, with `take`, evicts the least recently used entry. */
static void *find_mark(void *marks, size_t size, uint64_t hash, bool take)
{
    uint8_t *set =
        (uint8_t *)marks + hash % (HM_BALANCE_MARKS / HM_BALANCE_WAYS) * HM_BALANCE_WAYS * size;
#pragma GCC unroll 4
    for (size_t i = 0; i < HM_BALANCE_WAYS; i++) {
        struct hm_balance_mark *mark = (void *)(set + i * size);
        if (mark->owner_hash == hash) {
            return mark;
        }
    }
    if (!take) {
        return NULL;
    }
    struct hm_balance_mark *oldest = (void *)set;
    for (size_t i = 1; i < HM_BALANCE_WAYS; i++) {
        struct hm_balance_mark *mark = (void *)(set + i * size);
        if (mark->used_at < oldest->used_at) {
            oldest = mark;
        }
    }
    memset(oldest, 0, size);
    oldest->owner_hash = hash;
    return oldest;
}

struct hm_balance_failures *hm_failure_cache_endpoint(struct hm_failure_cache *known,
                                                      uint64_t service, const struct hm_addr *addr,
                                                      bool take)
{
    struct hm_balance_failures *failures =
        find_mark(known->failures, sizeof *known->failures, service ^ hm_hash_addr(addr), take);
    if (failures == NULL || failures->service == service) {
        return failures;
    }
    if (!take) {
        return NULL;
    }
    *failures = (struct hm_balance_failures){.mark.owner_hash = failures->mark.owner_hash,
                                             .service = service};
    return failures;
}

struct hm_balance_service *hm_failure_cache_service(struct hm_failure_cache *known, uint64_t hash,
                                                    bool take)
{
    return find_mark(known->services, sizeof *known->services, hash, take);
}

void hm_failure_cache_note_failed_host(struct hm_failure_cache *known, const struct hm_name *host,
                                       hm_ms now)
{
    struct hm_balance_mark *mark =
        find_mark(known->failed_hosts, sizeof *mark, hm_hash_name_nocase(host), true);
    mark->used_at = now;
}

bool hm_failure_cache_has_failed_host(struct hm_failure_cache *known, const struct hm_name *host,
                                      hm_ms since)
{
    const struct hm_balance_mark *mark =
        find_mark(known->failed_hosts, sizeof *mark, hm_hash_name_nocase(host), false);
    return mark && mark->used_at >= since;
}

/* Failures add up for fail_timeout from the first failure. Each further failure prolongs a mark. */
static void add_failures(struct hm_balance *balance, const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, uint32_t count, bool refused,
                         hm_ms now)
{
    const struct hm_addr *addr = &tries->tried[tries->count - 1];
    struct hm_balance_failures *failures =
        hm_failure_cache_endpoint(balance->known, tries->hash, addr, true);
    struct hm_balance_service *service =
        hm_failure_cache_service(balance->known, tries->service, true);
    if (tries->since < failures->back_at) {
        return;
    }
    hm_ms since = failures->count < target->max_fails ? failures->first_at : failures->mark.used_at;
    if (failures->count == 0 || hm_elapsed_ms(since, now) >= target->fail_timeout) {
        failures->count = 0;
        failures->first_at = now;
    }
    failures->count += count;
    failures->streak = refused ? 0 : (uint16_t)hm_min(failures->streak + 1u, UINT16_MAX);
    failures->silent = tries->is_slow;
    failures->refused = refused;
    failures->mark.used_at = now;
    if (hm_addr_equal(&service->answered, addr)) {
        service->answered = (struct hm_addr){0};
    }
}

void hm_balance_note_slow(struct hm_balance *balance, const struct hm_balance_target *target,
                          struct hm_balance_tries *tries, hm_ms now)
{
    HM_ASSERT(tries->count > 0);
    tries->is_slow = true;
    add_failures(balance, target, tries, target->max_fails, true, now);
}

/* Returns true if a response ends the failures of its endpoint. With a limit of 1, every response
 * does, because one broken page is enough to mark a working endpoint. With a higher limit, only a
 * request that has tested the marked endpoint does. */
static bool shows_recovery(const struct hm_balance_failures *failures, uint32_t max_fails,
                           const struct hm_balance_tries *tries)
{
    bool is_test = tries->probing || tries->is_slow ||
                   (tries->is_trial && tries->since >= failures->mark.used_at);
    return max_fails <= 1 || (failures->count >= max_fails && is_test);
}

void hm_balance_answered(struct hm_balance *balance, const struct hm_balance_target *target,
                         const struct hm_balance_tries *tries, hm_ms now)
{
    const struct hm_addr *addr = &tries->tried[tries->count - 1];
    struct hm_balance_service *service =
        hm_failure_cache_service(balance->known, tries->service, true);
    struct hm_balance_failures *failures =
        hm_failure_cache_endpoint(balance->known, tries->hash, addr, false);
    if (failures && shows_recovery(failures, target->max_fails, tries)) {
        *failures = (struct hm_balance_failures){0};
    } else if (failures) {
        failures->streak = 0;
    }
    if (hm_addr_is_none(&service->answered) ||
        hm_elapsed_ms(service->answered_at, now) >= HM_KNOWN_NOTE_MS) {
        service->answered = *addr;
        service->answered_at = now;
    }
    if (tries->probing) {
        service->probe_answered_at = now;
    }
    /* An endpoint that is being stopped may still finish older requests. */
    if (service->lost_at && service->lost_at <= tries->since) {
        service->lost_at = 0;
    }
}

void hm_balance_ended(struct hm_balance *balance, const struct hm_balance_target *target,
                      struct hm_balance_tries *tries, enum hm_try_outcome end, hm_ms now)
{
    hm_balance_note_stream(balance, tries);
    tries->streams = false;
    if (end == HM_BALANCE_UNTRIED) {
        tries->count--;
    } else if (end != HM_BALANCE_ANSWERED) {
        tries->refused[tries->count - 1] = end == HM_BALANCE_REFUSED;
        add_failures(balance, target, tries, 1, end == HM_BALANCE_REFUSED, now);
        struct hm_balance_service *service =
            hm_failure_cache_service(balance->known, tries->service, true);
        if (end != HM_BALANCE_FAILED && service->lost_at == 0) {
            service->lost_at = now;
        }
    } else {
        hm_balance_answered(balance, target, tries, now);
    }
    tries->probing = false;
}

void hm_balance_note_outage(struct hm_failure_cache *known, uint64_t hash, hm_ms now)
{
    struct hm_balance_service *service = hm_failure_cache_service(known, hash, true);
    service->lost_at = service->mark.used_at = now;
}

bool hm_balance_should_wait(const struct hm_balance *balance,
                            const struct hm_balance_target *target,
                            const struct hm_balance_tries *tries, hm_ms now)
{
    struct hm_balance_service *service =
        hm_failure_cache_service(balance->known, tries->service, false);
    return tries->service && service && target->wait_ms &&
           (service->lost_at == 0 || hm_elapsed_ms(service->lost_at, now) < target->wait_ms);
}

bool hm_balance_should_wake(struct hm_balance *balance, const struct hm_table *table,
                            const struct hm_balance_target *target, struct hm_balance_tries *tries,
                            hm_ms now)
{
    *tries = (struct hm_balance_tries){.service = tries->service};
    tries->may_retest = hm_balance_has_more(balance, table, target, tries, now);
    struct hm_balance_service *service =
        hm_failure_cache_service(balance->known, tries->service, true);
    if (tries->may_retest) {
        service->tested_at = now; /* the other requests wait for the outcome of this test */
    } else if (service->lost_at == 0) {
        service->lost_at = now;
    }
    return tries->may_retest || !hm_balance_should_wait(balance, target, tries, now);
}

void hm_balance_changed(struct hm_failure_cache *known, uint64_t hash,
                        const struct hm_route *before, const struct hm_route *after, hm_ms now)
{
    hm_balance_changed_part(known, hash, before, after, after, now);
}

void hm_balance_changed_part(struct hm_failure_cache *known, uint64_t hash,
                             const struct hm_route *before, const struct hm_route *after,
                             const struct hm_route *part, hm_ms now)
{
    bool had = before->counts[HM_TABLE_PASSING], has = after->counts[HM_TABLE_PASSING];
    struct hm_balance_service *service =
        has && !had ? hm_failure_cache_service(known, hash, false) : NULL;
    if (had && !has) {
        hm_balance_note_outage(known, hash, now);
    } else if (service) {
        service->lost_at = 0;
        service->mark.used_at = now;
    }
    for (uint32_t i = 0; i < part->counts[HM_TABLE_PASSING]; i++) {
        struct hm_addr addr = hm_route_address(part, i);
        struct hm_balance_failures *failures = hm_failure_cache_endpoint(known, hash, &addr, false);
        struct hm_table_endpoint endpoint, old;
        if (failures && hm_route_endpoint(part, i, &endpoint) &&
            !(hm_route_find(before, &addr, &old) && old.state == HM_TABLE_PASSING &&
              old.is_port_unseen <= endpoint.is_port_unseen)) {
            failures->count = 0;
            failures->streak = 0;
            failures->back_at = now;
        }
    }
}
