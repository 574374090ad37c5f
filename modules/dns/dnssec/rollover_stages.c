#include "modules/dns/dnssec/rollover_stages.h"

#include <string.h>

struct hm_dnssec_state hm_dnssec_state_new(enum hm_dnssec_algorithm algorithm, const uint8_t *key,
                                           uint32_t now)
{
    struct hm_dnssec_state state = {
        .time = now, .since = now, .key_count = 1, .algorithm = algorithm};
    memcpy(state.keys[0], key, hm_dnssec_public_size(algorithm));
    return state;
}

bool hm_dnssec_state_read(struct hm_bytes value, struct hm_dnssec_state *out)
{
    struct hm_reader in = hm_reader_of(value);
    struct hm_dnssec_state state = {.time = hm_get_u32(&in)};
    uint8_t stage = hm_get_u8(&in);
    state.since = hm_get_u32(&in);
    state.key_count = stage == HM_DNSSEC_STEADY ? 1 : 2;
    /* The algorithm follows from the size of a key. */
    state.algorithm =
        hm_reader_left(&in) == state.key_count * hm_dnssec_public_size(HM_DNSSEC_ECDSAP256SHA256)
            ? HM_DNSSEC_ECDSAP256SHA256
            : HM_DNSSEC_ED25519;
    for (uint32_t i = 0; i < state.key_count; i++) {
        struct hm_bytes key = hm_get_bytes(&in, hm_dnssec_public_size(state.algorithm));
        if (key.size) {
            memcpy(state.keys[i], key.data, key.size);
        }
    }
    if (in.bad || hm_reader_left(&in) > 0 || stage >= HM_DNSSEC_STAGES) {
        return false;
    }
    state.stage = (enum hm_dnssec_stage)stage;
    *out = state;
    return true;
}

void hm_dnssec_state_write(const struct hm_dnssec_state *state, struct hm_buf *out)
{
    hm_put_u32(out, state->time);
    hm_put_u8(out, (uint8_t)state->stage);
    hm_put_u32(out, state->since);
    for (uint32_t i = 0; i < state->key_count; i++) {
        struct hm_bytes key = hm_dnssec_state_key(state, i);
        hm_buf_append(out, key.data, key.size);
    }
}

/* Returns the time at which the stage ends automatically, or 0 if it requires operator action. */
static uint32_t end_of_stage(const struct hm_dnssec_state *state)
{
    switch (state->stage) {
    case HM_DNSSEC_PUBLISHED:
        return state->since + HM_DNSSEC_PUBLISH_S;
    case HM_DNSSEC_RETIRING:
        return state->since + HM_DNSSEC_RETIRE_S;
    default:
        return 0;
    }
}

/* Returns true if a timestamp of the state is further in the future than clock skew can explain. */
static bool is_ahead(const struct hm_dnssec_state *state, uint32_t now)
{
    return hm_max(state->time, state->since) > now + HM_DNSSEC_DAY_S / 2;
}

bool hm_dnssec_is_due(const struct hm_dnssec_state *state, uint32_t now)
{
    uint32_t end = end_of_stage(state);
    return is_ahead(state, now) || now >= state->time + HM_DNSSEC_DAY_S || (end && now >= end);
}

static void enter_stage(struct hm_dnssec_state *state, enum hm_dnssec_stage stage, uint32_t now)
{
    state->stage = stage;
    state->since = now;
}

bool hm_dnssec_renew(struct hm_dnssec_state *state, uint32_t now)
{
    bool was_ahead = is_ahead(state, now);
    bool is_old = now >= state->time + HM_DNSSEC_DAY_S;
    if (was_ahead) {
        state->time = hm_min(state->time, now);
        state->since = hm_min(state->since, now);
    }
    if (is_old) {
        state->time = now;
    }
    return was_ahead || is_old;
}

void hm_dnssec_advance(struct hm_dnssec_state *state, uint32_t now)
{
    (void)hm_dnssec_renew(state, now);
    uint32_t end = end_of_stage(state);
    if (end && now >= end && state->stage == HM_DNSSEC_PUBLISHED) {
        enter_stage(state, HM_DNSSEC_PENDING, now);
    } else if (end && now >= end) {
        memcpy(state->keys[0], state->keys[1], sizeof state->keys[0]);
        state->key_count = 1;
        enter_stage(state, HM_DNSSEC_STEADY, now);
    }
}

bool hm_dnssec_begin(struct hm_dnssec_state *state, const uint8_t *key, uint32_t now)
{
    if (state->stage != HM_DNSSEC_STEADY) {
        return false;
    }
    memcpy(state->keys[1], key, hm_dnssec_public_size(state->algorithm));
    state->key_count = 2;
    enter_stage(state, HM_DNSSEC_PUBLISHED, now);
    return true;
}

bool hm_dnssec_confirm(struct hm_dnssec_state *state, uint32_t now)
{
    if (state->stage != HM_DNSSEC_PENDING) {
        return false;
    }
    enter_stage(state, HM_DNSSEC_RETIRING, now);
    return true;
}

struct hm_bytes hm_dnssec_state_key(const struct hm_dnssec_state *state, uint32_t i)
{
    return (struct hm_bytes){state->keys[i], hm_dnssec_public_size(state->algorithm)};
}

uint32_t hm_dnssec_active(const struct hm_dnssec_state *state)
{
    return state->stage >= HM_DNSSEC_PENDING;
}
