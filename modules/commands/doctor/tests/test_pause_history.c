#include "modules/commands/doctor/pause_history.h"
#include "tests/unit/test.h"

TEST(test_which_returns_are_pauses)
{
    const uint64_t removal_s = 1800000000;
    const struct {
        uint64_t recorded_boot, boot, absence_s;
        bool is_pause;
    } rows[] = {
        {removal_s - 900, removal_s - 900, 3, true},
        {removal_s - 900, removal_s - 60, 3, true}, /* an earlier restart was not recorded */
        {removal_s - 900, removal_s + 2, 3, false},
        {removal_s - 900, removal_s - 900, 301, false},
        {7, 7, 3, true}, /* the machine's clock is not set */
        {7, 8, 3, false},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_pause_history, history);
        uint64_t absence_ms;
        uint64_t join_ms = (removal_s + row->absence_s) * 1000;
        struct hm_member member = {.id = {{1}}, .boot = row->recorded_boot};
        (void)hm_pause_history_record(&history, &HM_MSG(member_failed, .member = member),
                                      removal_s * 1000, &absence_ms);
        member.boot = row->boot;
        assert_int_equal(hm_pause_history_record(&history, &HM_MSG(member_joined, .member = member),
                                                 join_ms, &absence_ms),
                         row->is_pause);
    }
}
