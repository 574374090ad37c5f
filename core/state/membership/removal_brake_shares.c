/* Maintains, for each service, the share of its instances that were on recently failed hosts. The
 * removal brake (removal_brake.c) engages when that share is large. The counts follow each event,
 * because counting all hosts again would stall the control nodes during a mass failure. They
 * depend only on the records and the list of recent failures, so snapshots need not contain them.
 */
#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/memory.h"
#include "core/service/lost_instance.h"
#include "core/state/state_internal.h"

#define LOST_PERCENT 50u /* the removal brake engages above this percentage of loss */

/* The instances of a service, counted once for each address. A slot whose counts are zero is free.
 */
struct share {
    struct hm_name name;
    uint64_t lost;      /* on the hosts in `failures`, at the time of their failure */
    uint64_t others;    /* in the committed configs of all other hosts */
    uint64_t providers; /* number of committed configs that have the service */
    uint64_t standbys;  /* number of drained instances in those configs */
    uint64_t last_pass; /* the call of count_provider that last changed `providers` */
};

/* A host that failed recently enough to count. */
struct failure {
    struct hm_id id;
    uint32_t weight; /* the amount that each of its services adds to `lost` */
    uint32_t *slots; /* the share of each of its services; owned */
    uint32_t slot_count;
};

struct hm_shares {
    struct share *items;
    size_t count;
    uint32_t *free_slots;
    size_t free_count;
    struct hm_index by_name;
    struct failure *failures; /* unordered */
    size_t failure_count;
    struct hm_index by_id;
    uint64_t standbys; /* the sum over all services */
    uint64_t pass;     /* number of calls of count_provider */
};

bool hm_shares_read_config(struct hm_bytes config, struct hm_arena *arena,
                           struct hm_host_config *out)
{
    struct hm_message message;
    bool read = hm_message_decode_only(config, HM_MSG_host_config, arena, &message) == HM_OK;
    if (read) {
        *out = message.host_config;
    }
    return read;
}

bool hm_shares_read_recent_failure(const struct hm_recent_failure *recent_failures,
                                   struct hm_arena *arena, struct hm_failed_host *out)
{
    struct hm_message message;
    bool read =
        hm_message_decode_only(recent_failures->host, HM_MSG_failed_host, arena, &message) == HM_OK;
    if (read) {
        *out = message.failed_host;
    }
    return read;
}

/* ---- services ---- */

static uint32_t find_share(const struct hm_shares *shares, const struct hm_name *name)
{
    return HM_INDEX_FIND(&shares->by_name, hm_hash_name_nocase(name), slot,
                         hm_name_equal_nocase(&shares->items[slot].name, name));
}

static uint32_t find_or_add_share(struct hm_shares *shares, const struct hm_name *name)
{
    uint32_t slot = find_share(shares, name);
    if (slot != HM_INDEX_END) {
        return slot;
    }
    if (shares->free_count) {
        slot = shares->free_slots[--shares->free_count];
    } else {
        shares->items = hm_grow(shares->items, shares->count, sizeof *shares->items);
        slot = (uint32_t)shares->count++;
    }
    shares->items[slot] = (struct share){.name = *name};
    hm_index_add(&shares->by_name, hm_hash_name_nocase(name), slot);
    return slot;
}

static void remove_share_if_unused(struct hm_shares *shares, uint32_t slot)
{
    const struct share *share = &shares->items[slot];
    if (share->lost == 0 && share->others == 0 && share->providers == 0) {
        hm_index_remove(&shares->by_name, hm_hash_name_nocase(&share->name), slot);
        HM_APPEND(shares->free_slots, shares->free_count) = slot;
    }
}

/* `failing`: the part of `others` to count as lost. */
static bool is_lost(const struct share *share, uint64_t failing)
{
    return 100 * (share->lost + failing) > LOST_PERCENT * (share->lost + share->others);
}

static uint32_t weight_of(const struct hm_host_config *config)
{
    return config->addresses_count ? config->addresses_count : 1;
}

/* Decodes a record of scope hosts. A NULL or malformed record has no services. */
static struct hm_host_config read_record(const struct hm_record *record, struct hm_arena *arena)
{
    struct hm_message push;
    struct hm_host_config config = {0};
    if (record && hm_message_decode_only(record->value, HM_MSG_push, arena, &push) == HM_OK) {
        (void)hm_shares_read_config(push.push.state.config, arena, &config);
    }
    return config;
}

/* Adds the services of a config to `others`, or subtracts them. */
static void count_instances(struct hm_shares *shares, const struct hm_host_config *config,
                            bool is_added)
{
    HM_EACH(config->services, config->services_count, service) {
        uint32_t slot = find_or_add_share(shares, &service->name);
        if (is_added) {
            shares->items[slot].others += weight_of(config);
        } else {
            HM_ASSERT(shares->items[slot].others >= weight_of(config));
            shares->items[slot].others -= weight_of(config);
            remove_share_if_unused(shares, slot);
        }
    }
}

/* The services of the config must be counted in `providers`. */
static void count_standbys(struct hm_shares *shares, const struct hm_host_config *config,
                           bool is_added)
{
    HM_EACH(config->services, config->services_count, service) {
        if (!hm_instance_is_standby(service)) {
            continue;
        }
        struct share *share = &shares->items[find_share(shares, &service->name)];
        if (is_added) {
            share->standbys++;
            shares->standbys++;
        } else {
            HM_ASSERT(share->standbys > 0);
            share->standbys--;
            shares->standbys--;
        }
    }
}

/* Adds a config to the `providers` of its services, or subtracts it; once for each service. */
static void count_provider(struct hm_shares *shares, const struct hm_host_config *config,
                           bool is_added)
{
    if (!is_added) {
        count_standbys(shares, config, false);
    }
    shares->pass++;
    HM_EACH(config->services, config->services_count, service) {
        uint32_t slot = is_added ? find_or_add_share(shares, &service->name)
                                 : find_share(shares, &service->name);
        if (slot == HM_INDEX_END || shares->items[slot].last_pass == shares->pass) {
            continue;
        }
        shares->items[slot].last_pass = shares->pass;
        if (is_added) {
            shares->items[slot].providers++;
        } else {
            HM_ASSERT(shares->items[slot].providers > 0);
            shares->items[slot].providers--;
            remove_share_if_unused(shares, slot);
        }
    }
    if (is_added) {
        count_standbys(shares, config, true);
    }
}

uint64_t hm_shares_count_standbys(const struct hm_state *state, const struct hm_name *service)
{
    if (!service) {
        return state->shares->standbys;
    }
    uint32_t slot = find_share(state->shares, service);
    return slot == HM_INDEX_END ? 0 : state->shares->items[slot].standbys;
}

uint64_t hm_shares_count_providers(const struct hm_state *state, const struct hm_name *service)
{
    uint32_t slot = find_share(state->shares, service);
    return slot == HM_INDEX_END ? 0 : state->shares->items[slot].providers;
}

/* ---- hosts ---- */

static uint32_t find_failure(const struct hm_shares *shares, const struct hm_id *id)
{
    return HM_INDEX_FIND(&shares->by_id, hm_hash_id(0, id), slot,
                         hm_id_equal(&shares->failures[slot].id, id));
}

struct hm_host_config hm_shares_read_host(const struct hm_state *state, const struct hm_id *id,
                                          struct hm_arena *arena)
{
    return read_record(hm_records_of_host(&state->view.records, HM_SCOPE_HOSTS, id), arena);
}

static void count_as_other(struct hm_state *state, const struct hm_id *id, bool is_added)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config config = hm_shares_read_host(state, id, &arena);
    count_instances(state->shares, &config, is_added);
}

void hm_shares_count_host(struct hm_state *state, const struct hm_id *id, bool is_added)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config config = hm_shares_read_host(state, id, &arena);
    count_provider(state->shares, &config, is_added);
    if (find_failure(state->shares, id) == HM_INDEX_END) {
        count_instances(state->shares, &config, is_added);
    }
}

/* Adds the services of a config to `lost`. The result is valid until the failures change. */
static const struct failure *add_failure(struct hm_shares *shares, const struct hm_id *id,
                                         const struct hm_host_config *config)
{
    struct failure failure = {.id = *id,
                              .weight = weight_of(config),
                              .slots = hm_alloc(config->services_count, sizeof *failure.slots),
                              .slot_count = config->services_count};
    for (uint32_t i = 0; i < failure.slot_count; i++) {
        failure.slots[i] = find_or_add_share(shares, &config->services[i].name);
        shares->items[failure.slots[i]].lost += failure.weight;
    }
    hm_index_add(&shares->by_id, hm_hash_id(0, id), (uint32_t)shares->failure_count);
    HM_APPEND(shares->failures, shares->failure_count) = failure;
    return &shares->failures[shares->failure_count - 1];
}

void hm_shares_add_failure(struct hm_state *state, const struct hm_recent_failure *recent_failure)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_shares *shares = state->shares;
    struct hm_failed_host host;
    struct hm_host_config config = {0};
    if (find_failure(shares, &recent_failure->id) != HM_INDEX_END) {
        return; /* only a forged snapshot lists a host twice */
    }
    if (hm_shares_read_recent_failure(recent_failure, &arena, &host)) {
        (void)hm_shares_read_config(host.state.config, &arena, &config);
    }
    (void)add_failure(shares, &recent_failure->id, &config);
    count_as_other(state, &recent_failure->id, false);
}

void hm_shares_fail_host(struct hm_state *state, const struct hm_id *id,
                         const struct hm_host_config *config)
{
    const struct failure *failure = add_failure(state->shares, id, config);
    HM_EACH(failure->slots, failure->slot_count, slot) {
        struct share *share = &state->shares->items[*slot];
        HM_ASSERT(share->others >= failure->weight);
        share->others -= failure->weight;
    }
}

bool hm_shares_has_failure(const struct hm_state *state, const struct hm_id *id)
{
    return find_failure(state->shares, id) != HM_INDEX_END;
}

void hm_shares_remove_failure(struct hm_state *state, const struct hm_id *id)
{
    struct hm_shares *shares = state->shares;
    uint32_t at = find_failure(shares, id);
    if (at == HM_INDEX_END) {
        return;
    }
    struct failure failure = shares->failures[at];
    uint32_t last = (uint32_t)--shares->failure_count;
    hm_index_remove(&shares->by_id, hm_hash_id(0, id), at);
    shares->failures[at] = shares->failures[last];
    hm_index_move(&shares->by_id, hm_hash_id(0, &shares->failures[at].id), last, at);
    count_as_other(state, id, true);
    HM_EACH(failure.slots, failure.slot_count, slot) {
        shares->items[*slot].lost -= failure.weight;
        remove_share_if_unused(shares, *slot);
    }
    hm_free(failure.slots);
}

bool hm_shares_has_lost_service(const struct hm_state *state, const struct hm_id *id)
{
    const struct hm_shares *shares = state->shares;
    uint32_t at = find_failure(shares, id);
    const struct failure *failure = at == HM_INDEX_END ? NULL : &shares->failures[at];
    return failure &&
           HM_FIND(failure->slots, failure->slot_count, slot, is_lost(&shares->items[*slot], 0));
}

void hm_shares_predict_losses(const struct hm_state *state, const struct hm_node_ref *hosts,
                              size_t count, bool *out)
{
    const struct hm_shares *shares = state->shares;
    HM_LOCAL(hm_arena, arena);
    HM_AUTO_FREE uint64_t *failing = hm_alloc(shares->count, sizeof *failing);
    HM_AUTO_FREE size_t *ends = hm_alloc(count, sizeof *ends); /* of each host's part of `slots` */
    HM_AUTO_FREE uint32_t *slots = nullptr;
    size_t slot_count = 0;
    for (size_t i = 0; i < count; i++) {
        hm_arena_clear(&arena);
        struct hm_host_config config = hm_shares_read_host(state, &hosts[i].id, &arena);
        uint32_t weight = hm_shares_has_failure(state, &hosts[i].id) ? 0 : weight_of(&config);
        HM_EACH(config.services, config.services_count, service) {
            uint32_t slot = find_share(shares, &service->name);
            HM_ASSERT(slot != HM_INDEX_END); /* the host is one of its providers */
            failing[slot] += weight;
            HM_APPEND(slots, slot_count) = slot;
        }
        ends[i] = slot_count;
    }
    for (size_t i = 0, at = 0; i < count; i++) {
        for (out[i] = false; at < ends[i]; at++) {
            out[i] |= is_lost(&shares->items[slots[at]], failing[slots[at]]);
        }
    }
}

void hm_shares_free(struct hm_state *state)
{
    struct hm_shares *shares = state->shares;
    if (shares) {
        HM_FREE_ALL(shares->failures, shares->failure_count, failure, hm_free(failure->slots));
        hm_free(shares->items);
        hm_free(shares->free_slots);
        hm_index_fini(&shares->by_name);
        hm_index_fini(&shares->by_id);
        hm_free(shares);
    }
}

void hm_shares_load(struct hm_state *state)
{
    const struct hm_records *records = &state->view.records;
    struct hm_range hosts = hm_records_range(records, HM_SCOPE_HOSTS);
    hm_shares_free(state);
    state->shares = hm_alloc(1, sizeof *state->shares);
    for (size_t i = hosts.first; i < hosts.end; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_host_config config = read_record(records->items[i], &arena);
        count_provider(state->shares, &config, true);
        count_instances(state->shares, &config, true);
    }
    for (size_t i = state->recent_failures_expired; i < state->recent_failures_count; i++) {
        hm_shares_add_failure(state, &state->recent_failures[i]);
    }
}
