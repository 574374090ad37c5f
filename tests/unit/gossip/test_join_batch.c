/* Tests how joins are delayed so that they can be committed in batches. */
#include "core/gossip/join_batch.h"
#include "tests/unit/test.h"

#include <stdint.h>

#define LONGEST_MS 400u

TEST(test_the_first_join_after_an_idle_period_is_not_delayed)
{
    struct hm_join_batch crowd = {0};
    assert_int_equal(hm_join_batch_wait(&crowd, 5000), 0);
    hm_join_batch_add(&crowd, 5000, 1);
    assert_true(hm_join_batch_wait(&crowd, 5010) > 0);
    assert_int_equal(hm_join_batch_wait(&crowd, 5000 + 4000), 0);
    hm_join_batch_add(&crowd, 9000, 1000);
    assert_true(hm_join_batch_wait(&crowd, 9010) > 0);
    assert_int_equal(hm_join_batch_wait(&crowd, 9010 + 60000), 0); /* no calls in between */
}

TEST(test_the_join_count_halves_every_four_seconds)
{
    struct hm_join_batch crowd = {0};
    hm_join_batch_add(&crowd, 5000, 160);
    hm_ms wait = hm_join_batch_wait(&crowd, 8999);
    assert_int_equal(hm_join_batch_wait(&crowd, 9000), wait / 2);
    assert_int_equal(hm_join_batch_wait(&crowd, 17000), wait / 8);
}

TEST(test_the_longest_wait_is_bounded)
{
    struct hm_join_batch crowd = {0};
    (void)hm_join_batch_wait(&crowd, 5000);
    for (unsigned i = 0; i < 100; i++) {
        hm_join_batch_add(&crowd, 5001 + i, UINT32_MAX / 2); /* must not overflow */
        assert_true(hm_join_batch_wait(&crowd, 5001 + i) <= LONGEST_MS);
    }
    assert_int_equal(hm_join_batch_wait(&crowd, 5200), LONGEST_MS);
}

/* Simulates `count` joins within `spread` milliseconds. Returns the number of batches in which
 * they are admitted. */
static unsigned batches(unsigned count, hm_ms spread)
{
    struct hm_join_batch crowd = {0};
    unsigned batches = 0;
    uint32_t waiting = 0;
    hm_ms flush_at = HM_NEVER;
    for (hm_ms now = 5000; now <= 5000 + spread + LONGEST_MS; now++) {
        hm_ms since = now - 5000;
        unsigned before = since ? (unsigned)((since - 1) * count / spread) : 0;
        unsigned come = since < spread ? (unsigned)(since * count / spread) : count;
        waiting += come > before ? come - before : 0;
        if (waiting && flush_at == HM_NEVER) {
            flush_at = now + hm_join_batch_wait(&crowd, now);
        }
        if (now >= flush_at) {
            hm_join_batch_add(&crowd, now, waiting);
            waiting = 0;
            flush_at = HM_NEVER;
            batches++;
        }
    }
    assert_int_equal(waiting, 0);
    return batches;
}

TEST(test_a_join_burst_needs_at_most_eight_batches)
{
    for (unsigned count = 100; count <= 2000; count += 100) {
        assert_true(batches(count, count < 1000 ? count : 1000) <= 8);
    }
    assert_int_equal(batches(1, 1), 1);
}
