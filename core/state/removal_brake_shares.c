/* Computes, for each service, the share of its instances that were on recently failed hosts. The
 * removal brake (removal_brake.c) engages when that share is large. */
#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/memory.h"
#include "core/state/state_internal.h"

struct share {
    struct hm_name name;
    uint64_t lost;
    uint64_t all;
};

struct hm_shares {
    bool stale; /* the counts are outdated, and must be recomputed before use */
    struct share *items;
    size_t count;
    struct hm_index by_name;
    struct hm_index by_id; /* ids of the failed hosts */
};

void hm_shares_recount(struct hm_state *state)
{
    if (state->shares) {
        state->shares->stale = true;
    }
}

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

static struct share *find_share(const struct hm_shares *shares, const struct hm_name *name)
{
    uint32_t at = HM_INDEX_FIND(&shares->by_name, hm_hash_name_nocase(name), slot,
                                hm_name_equal_nocase(&shares->items[slot].name, name));
    return at == HM_INDEX_END ? NULL : &shares->items[at];
}

static void count_config(struct hm_shares *shares, const struct hm_host_config *config, bool lost)
{
    uint32_t weight = config->addresses_count ? config->addresses_count : 1;
    for (uint32_t i = 0; i < config->services_count; i++) {
        const struct hm_name *name = &config->services[i].name;
        struct share *share = find_share(shares, name);
        if (!share && lost) {
            hm_index_add(&shares->by_name, hm_hash_name_nocase(name), (uint32_t)shares->count);
            share = &HM_APPEND(shares->items, shares->count);
            *share = (struct share){.name = *name};
        }
        if (share) {
            share->all += weight;
            share->lost += lost ? weight : 0;
        }
    }
}

static bool has_recently_failed(const struct hm_state *state, const struct hm_shares *shares,
                                const struct hm_id *id)
{
    return HM_INDEX_FIND(&shares->by_id, hm_hash_id(0, id), slot,
                         hm_id_equal(&state->recent_failures[slot].id, id)) != HM_INDEX_END;
}

static void count_shares(const struct hm_state *state, struct hm_shares *shares)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    const struct hm_records *records = &state->view.records;
    struct hm_host_config config;
    struct hm_failed_host host;
    for (size_t i = state->recent_failures_expired; i < state->recent_failures_count; i++) {
        HM_LOCAL(hm_arena, arena);
        hm_index_add(&shares->by_id, hm_hash_id(0, &state->recent_failures[i].id), (uint32_t)i);
        if (hm_shares_read_recent_failure(&state->recent_failures[i], &arena, &host) &&
            hm_shares_read_config(host.state.config, &arena, &config)) {
            count_config(shares, &config, true);
        }
    }
    for (size_t i = hm_records_after(records, &scope, (struct hm_bytes){0});
         i < records->count && hm_name_equal(&records->items[i]->scope, &scope); i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message push;
        if (hm_message_decode_only(records->items[i]->value, HM_MSG_push, &arena, &push) == HM_OK &&
            !has_recently_failed(state, shares, &push.push.state.host) &&
            hm_shares_read_config(push.push.state.config, &arena, &config)) {
            count_config(shares, &config, false);
        }
    }
}

void hm_shares_free(struct hm_state *state)
{
    if (state->shares) {
        hm_free(state->shares->items);
        hm_index_fini(&state->shares->by_name);
        hm_index_fini(&state->shares->by_id);
        hm_free(state->shares);
    }
}

/* The shares are computed once and then updated incrementally: the instances of a failing host
 * are added to `lost`, and `all` stays the same. */
const struct hm_shares *hm_shares_of(struct hm_state *state)
{
    if (!state->shares || state->shares->stale) {
        hm_shares_free(state);
        state->shares = hm_alloc(1, sizeof *state->shares);
        count_shares(state, state->shares);
    }
    return state->shares;
}

void hm_shares_note(struct hm_state *state, const struct hm_message *body)
{
    const struct hm_id *gone = body->kind == HM_MSG_host_removed ? &body->host_removed.host
                               : body->kind == HM_MSG_lite_gone  ? &body->lite_gone.id
                                                                 : NULL;
    bool is_host_update = body->kind == HM_MSG_host_changed || body->kind == HM_MSG_lite_kept;
    if (state->shares &&
        (is_host_update || (gone && !has_recently_failed(state, state->shares, gone)))) {
        state->shares->stale = true;
    }
}

/* Adds a failed host. If no failed host had one of its services before, all instances of that
 * service must be counted again. */
void hm_shares_add(struct hm_state *state, const struct hm_id *id,
                   const struct hm_host_config *config)
{
    struct hm_shares *shares = state->shares;
    if (!shares || shares->stale) {
        return;
    }
    uint32_t weight = config->addresses_count ? config->addresses_count : 1;
    for (uint32_t i = 0; i < config->services_count; i++) {
        struct share *share = find_share(shares, &config->services[i].name);
        if (!share) {
            shares->stale = true;
            return;
        }
        share->lost += weight;
    }
    hm_index_add(&shares->by_id, hm_hash_id(0, id), (uint32_t)state->recent_failures_count - 1);
}

bool hm_shares_are_lost(const struct hm_shares *shares, struct hm_bytes bytes, uint32_t percent)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config config;
    bool found = false;
    if (shares && hm_shares_read_config(bytes, &arena, &config)) {
        for (uint32_t i = 0; i < config.services_count && !found; i++) {
            const struct share *share = find_share(shares, &config.services[i].name);
            found = share && 100 * share->lost > percent * share->all;
        }
    }
    return found;
}
