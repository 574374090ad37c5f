/* Tests the table by which `hivemind store restore` decides about a dataset. */
#include "modules/roles/store/backup/dataset_decision.h"
#include "tests/unit/test.h"

#include <hivemind/base.h>

static constexpr hm_ms LATE_MS = HM_RESTORE_DETECTION_MS;

#define LOST_HERE .state = HM_DATASET_GONE, .has_only_own_replicas = true

static const struct row {
    struct hm_dataset_facts dataset;
    struct hm_restore_facts restore;
    enum hm_restore_action by_itself;
    enum hm_restore_action if_named;
    bool needs_yes; /* if named */
} rows[] = {
    {{.state = HM_DATASET_RESPONDS, .has_rows = true},
     {.has_progress = true, .is_unfinished = true},
     HM_RESTORE_CONTINUE,
     HM_RESTORE_CONTINUE,
     false},
    {{.state = HM_DATASET_RESPONDS},
     {.has_progress = true},
     HM_RESTORE_LEAVE,
     HM_RESTORE_IMPORT,
     false},
    {{.state = HM_DATASET_RESPONDS},
     {.is_deferred = true},
     HM_RESTORE_LEAVE,
     HM_RESTORE_IMPORT,
     false},
    {{.state = HM_DATASET_RESPONDS, .has_rows = true},
     {},
     HM_RESTORE_LEAVE,
     HM_RESTORE_IMPORT,
     true},
    {{.state = HM_DATASET_MISSING},
     {.has_progress = true},
     HM_RESTORE_WAIT,
     HM_RESTORE_CREATE,
     false},
    {{.state = HM_DATASET_MISSING},
     {.has_progress = true, .elapsed_ms = 5000},
     HM_RESTORE_CREATE,
     HM_RESTORE_CREATE,
     false},
    {{.state = HM_DATASET_MISSING},
     {.is_deferred = true, .elapsed_ms = 5000},
     HM_RESTORE_CREATE,
     HM_RESTORE_CREATE,
     false},
    {{.state = HM_DATASET_MISSING},
     {.elapsed_ms = 5000},
     HM_RESTORE_LEAVE,
     HM_RESTORE_CREATE,
     false},
    {{LOST_HERE}, {}, HM_RESTORE_RECREATE, HM_RESTORE_RECREATE, false},
    {{LOST_HERE, .has_other_store_node = true}, {}, HM_RESTORE_DEFER, HM_RESTORE_RECREATE, true},
    {{LOST_HERE, .was_dropped = true}, {}, HM_RESTORE_DEFER, HM_RESTORE_RECREATE, true},
    {{LOST_HERE, .has_file = true}, {}, HM_RESTORE_DEFER, HM_RESTORE_RECREATE, true},
    {{LOST_HERE, .has_file = true, .has_replica_file = true},
     {.elapsed_ms = 9999},
     HM_RESTORE_WAIT,
     HM_RESTORE_WAIT,
     false},
    {{LOST_HERE, .has_file = true, .has_replica_file = true},
     {.elapsed_ms = 10000},
     HM_RESTORE_DEFER,
     HM_RESTORE_RECREATE,
     true},
    {{.state = HM_DATASET_GONE}, {}, HM_RESTORE_DEFER, HM_RESTORE_RECREATE, true},
    {{.state = HM_DATASET_SILENT, .has_only_own_replicas = true},
     {.elapsed_ms = LATE_MS - 1},
     HM_RESTORE_WAIT,
     HM_RESTORE_WAIT,
     false},
    {{.state = HM_DATASET_SILENT, .has_only_own_replicas = true},
     {.elapsed_ms = LATE_MS},
     HM_RESTORE_DEFER,
     HM_RESTORE_DEFER,
     false},
    {{.state = HM_DATASET_NO_STORE_NODE}, {}, HM_RESTORE_WAIT, HM_RESTORE_WAIT, false},
    {{.state = HM_DATASET_NO_STORE_NODE},
     {.elapsed_ms = 5000},
     HM_RESTORE_DEFER,
     HM_RESTORE_DEFER,
     false},
};

TEST(test_each_row_of_the_table)
{
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        struct hm_restore_facts restore = rows[i].restore;
        const struct hm_restore_decision by_itself = hm_restore_decide(&rows[i].dataset, &restore);
        restore.is_named = true;
        const struct hm_restore_decision named = hm_restore_decide(&rows[i].dataset, &restore);
        if (by_itself.action != rows[i].by_itself || named.action != rows[i].if_named ||
            named.needs_confirmation != rows[i].needs_yes) {
            fail_msg("row %zu gives the actions %d and %d", i, by_itself.action, named.action);
        }
    }
}

static bool take_bit(unsigned *bits)
{
    const bool bit = *bits & 1;
    *bits >>= 1;
    return bit;
}

static void check_unnamed_dataset(enum hm_dataset_state state, unsigned bits)
{
    struct hm_dataset_facts dataset = {.state = state};
    struct hm_restore_facts restore = {};
    bool *const flags[] = {&dataset.has_rows,
                           &dataset.was_dropped,
                           &dataset.has_only_own_replicas,
                           &dataset.has_other_store_node,
                           &dataset.has_file,
                           &dataset.has_replica_file,
                           &restore.has_progress,
                           &restore.is_deferred};
    for (size_t i = 0; i < HM_COUNT(flags); i++) {
        *flags[i] = take_bit(&bits);
    }
    const struct hm_restore_decision early = hm_restore_decide(&dataset, &restore);
    restore.elapsed_ms = LATE_MS;
    const struct hm_restore_decision late = hm_restore_decide(&dataset, &restore);
    assert_false(early.needs_confirmation || late.needs_confirmation);
    assert_true(early.action == HM_RESTORE_WAIT || early.action == late.action);
    if (late.action == HM_RESTORE_RECREATE) {
        assert_int_equal(early.action, HM_RESTORE_RECREATE);
        assert_int_equal(state, HM_DATASET_GONE);
        assert_true(dataset.has_only_own_replicas);
        assert_false(dataset.has_file || dataset.has_other_store_node || dataset.was_dropped);
    } else if (late.action == HM_RESTORE_CREATE) {
        assert_int_equal(state, HM_DATASET_MISSING);
        assert_true(restore.has_progress || restore.is_deferred);
    } else {
        assert_true(late.action == HM_RESTORE_LEAVE || late.action == HM_RESTORE_DEFER);
    }
}

TEST(test_no_combination_changes_an_unnamed_dataset_that_may_have_rows)
{
    for (unsigned state = HM_DATASET_RESPONDS; state <= HM_DATASET_NO_STORE_NODE; state++) {
        for (unsigned bits = 0; bits < 256; bits++) {
            check_unnamed_dataset((enum hm_dataset_state)state, bits);
        }
    }
}
