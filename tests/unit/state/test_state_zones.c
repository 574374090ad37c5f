/* Tests the space limits for DNS zone records in the replicated state. */
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

/* Writes a 512 KiB record. Two zones at their own limits would exceed the size of a snapshot. */
static enum hm_status write_large(struct hm_state *state, const char *scope, uint32_t key,
                                  bool present)
{
    static uint8_t value[512u << 10];
    static uint64_t seq;
    char text[12];
    snprintf(text, sizeof text, "%u", key);
    struct hm_change change = {.scope = hm_name_of(scope),
                               .key = hm_bytes_of_text(text),
                               .present = present,
                               .value = {value, present ? sizeof value : 0}};
    struct hm_message write = write_of(&change, NULL);
    struct hm_scope_limit limit = {.scope = change.scope, .is_bulk = strstr(scope, ".zone_")};
    write.request_write.limits = &limit; /* as the leader stamps it */
    write.request_write.limits_count = 1;
    return apply(state, 1, ++seq, &write).status;
}

TEST(test_zones_leave_space_in_a_snapshot)
{
    struct hm_state *state = founded();
    for (uint32_t key = 0; key < 511; key++) {
        assert_int_equal(write_large(state, "dns.zone_records", key, true), HM_OK);
    }
    assert_int_equal(write_large(state, "dns.zone_records", 511, true), HM_FULL);
    assert_int_equal(write_large(state, "dns.zone_files", 0, true), HM_FULL);
    /* Writes to other scopes succeed, as do changes that add nothing. Deletions free space. */
    assert_int_equal(write_large(state, "vip.addresses", 0, true), HM_OK);
    assert_int_equal(write_large(state, "dns.zone_records", 0, true), HM_OK);
    assert_int_equal(write_large(state, "dns.zone_records", 0, false), HM_OK);
    assert_int_equal(write_large(state, "dns.zone_records", 511, true), HM_FULL);
    assert_int_equal(write_large(state, "dns.zone_records", 1, false), HM_OK);
    assert_int_equal(write_large(state, "dns.zone_records", 511, true), HM_OK);
    free_state(state);
}
