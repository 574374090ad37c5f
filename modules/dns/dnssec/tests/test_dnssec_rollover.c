/* Tests the stages of a key rollover. */
#include "modules/dns/dnssec/rollover_stages.h"
#include "tests/unit/dns/dnssec_zone.h"
#include "tests/unit/test.h"

#include <string.h>

#define HOURS      (40 * 24)
#define DS_HOURS   (2 * 24) /* maximum cache lifetimes, in hours */
#define KEY_HOURS  (HM_DNSSEC_KEY_TTL_S / 3600)
#define DATA_HOURS (7 * 24)

/* The keys that were published during one hour. */
struct published {
    struct hm_dnssec_state state;
    const uint8_t *parent; /* the key whose DS record the parent zone had */
};

static bool has_key(const struct hm_dnssec_state *state, const uint8_t *key)
{
    for (uint32_t i = 0; i < state->key_count; i++) {
        if (memcmp(state->keys[i], key, HM_DNSSEC_SEED_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

/* Checks that the chain of trust from the parent zone to the data holds for every combination of
 * cache ages. */
static void expect_trust(const struct published *hours, size_t now)
{
    for (size_t key_age = 0; key_age <= hm_min(now, KEY_HOURS); key_age++) {
        const struct hm_dnssec_state *keys = &hours[now - key_age].state;
        for (size_t age = 0; age <= hm_min(now, DS_HOURS); age++) {
            assert_true(has_key(keys, hours[now - age].parent));
        }
        for (size_t age = 0; age <= hm_min(now, DATA_HOURS); age++) {
            const struct hm_dnssec_state *data = &hours[now - age].state;
            assert_true(has_key(keys, data->keys[hm_dnssec_active(data)]));
        }
    }
}

static void roll(enum hm_dnssec_algorithm algorithm)
{
    static struct published hours[HOURS];
    static const uint8_t old[HM_DNSSEC_PUBLIC_BYTES_MAX] = {1};
    static const uint8_t new[HM_DNSSEC_PUBLIC_BYTES_MAX] = {2};
    struct hm_dnssec_state keys = hm_dnssec_state_new(algorithm, old, DNSSEC_ZONE_TIME);
    const uint8_t *parent = old;
    for (size_t hour = 0; hour < HOURS; hour++) {
        uint32_t now = DNSSEC_ZONE_TIME + (uint32_t)hour * 3600;
        struct hm_buf stored = {0};
        if (hm_dnssec_is_due(&keys, now)) {
            hm_dnssec_advance(&keys, now);
        }
        if (hour == 10 * 24) {
            assert_false(hm_dnssec_confirm(&keys, now));
            assert_true(hm_dnssec_begin(&keys, new, now));
            assert_false(hm_dnssec_begin(&keys, new, now));
        }
        /* The operator updates the parent zone after five days, and confirms the update a day
         * later. */
        parent = hour == 15 * 24 ? new : parent;
        if (hour == 16 * 24) {
            assert_true(hm_dnssec_confirm(&keys, now));
        }
        hours[hour] = (struct published){keys, parent};
        expect_trust(hours, hour);
        assert_in_range(now - keys.time, 0, HM_DNSSEC_DAY_S);
        hm_dnssec_state_write(&keys, &stored);
        struct hm_dnssec_state read;
        assert_true(hm_dnssec_state_read(hm_buf_view(&stored), &read));
        assert_memory_equal(&read, &keys, offsetof(struct hm_dnssec_state, keys));
        assert_memory_equal(read.keys, keys.keys, keys.key_count * sizeof *keys.keys);
        hm_buf_fini(&stored);
    }
    assert_int_equal(keys.stage, HM_DNSSEC_STEADY);
    assert_memory_equal(keys.keys[0], new, sizeof new);
}

TEST(test_validation_never_fails_during_a_rollover)
{
    roll(HM_DNSSEC_ED25519);
    roll(HM_DNSSEC_ECDSAP256SHA256);
}

TEST(test_a_wrong_clock_is_corrected)
{
    static const uint8_t key[HM_DNSSEC_PUBLIC_BYTES_MAX] = {1};
    static const uint8_t other[HM_DNSSEC_PUBLIC_BYTES_MAX] = {2};
    uint32_t now = DNSSEC_ZONE_TIME;
    struct hm_dnssec_state keys =
        hm_dnssec_state_new(HM_DNSSEC_ED25519, key, now + 365 * HM_DNSSEC_DAY_S);
    assert_true(hm_dnssec_begin(&keys, other, now + 365 * HM_DNSSEC_DAY_S));
    assert_int_equal(hm_dnssec_period(keys.time, now), HM_DNSSEC_NOT_YET_VALID);
    assert_true(hm_dnssec_is_due(&keys, now));
    hm_dnssec_advance(&keys, now);
    assert_int_equal(keys.time, now);
    assert_int_equal(keys.since, now);
    assert_int_equal(keys.stage, HM_DNSSEC_PUBLISHED);
    assert_int_equal(hm_dnssec_period(keys.time, now), HM_DNSSEC_VALID);
    assert_false(hm_dnssec_is_due(&keys, now));
    assert_false(hm_dnssec_is_due(&keys, now - 3600)); /* two clocks that agree */
    assert_int_equal(hm_dnssec_period(keys.time, now + 13 * HM_DNSSEC_DAY_S), HM_DNSSEC_VALID);
    assert_int_equal(hm_dnssec_period(keys.time, now + 15 * HM_DNSSEC_DAY_S), HM_DNSSEC_EXPIRED);
}
