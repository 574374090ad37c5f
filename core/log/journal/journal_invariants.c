/* Invariants of the journal, asserted after every write and every batch. File contents are
 * validated during recovery and never asserted here. */
#include "core/base/assert.h"
#include "core/log/journal/journal_format.h"

/* The last segment is written to, so it is never in reserve. */
static void check_segments(const struct hm_journal *journal)
{
    if (journal->segment_count == 0) {
        HM_ASSERT(journal->covered == 0);
        return;
    }
    const struct journal_segment *first = &journal->segments[0];
    const struct journal_segment *last = &journal->segments[journal->segment_count - 1];
    HM_ASSERT(journal->covered < journal->segment_count);
    HM_ASSERT(last->number - first->number == journal->segment_count - 1);
    HM_ASSERT(journal->offset <= last->bytes);
}

/* Write numbers are ordered: durable <= in flight <= queued. */
static void check_numbers(const struct hm_journal *journal)
{
    HM_ASSERT(journal->durable <= journal->flight_number);
    HM_ASSERT(journal->flight_number <= journal->number);
    if (journal->pending_count) {
        HM_ASSERT(journal->flight_number <= journal->pending[0].number);
        HM_ASSERT(journal->pending[journal->pending_count - 1].number <= journal->number);
    }
}

static void check_maintenance(const struct hm_journal *journal)
{
    bool makes = journal->maintenance == JOURNAL_ALLOCATE || journal->maintenance == JOURNAL_REUSE;
    HM_ASSERT(!makes || !journal->spare); /* one spare segment at a time */
    HM_ASSERT(journal->maintenance != JOURNAL_SNAPSHOT || journal->side_count > 0);
    HM_ASSERT(journal->config.has_side_output || journal->side_count == 0);
    HM_ASSERT(journal->reserve <= HM_JOURNAL_RESERVE_MAX);
}

static void check_log(const struct journal_log *log)
{
    HM_ASSERT(log->run_count == 0 || log->runs[log->run_count - 1].first_index < log->next_index);
    HM_ASSERT(log->forgotten || log->durable_snapshot_index <= log->snapshot_index);
}

void journal_check(const struct hm_journal *journal)
{
    check_segments(journal);
    check_numbers(journal);
    check_maintenance(journal);
    for (size_t i = 0; i < hm_check_count(journal->log_count); i++) {
        check_log(&journal->logs[hm_check_at(journal->log_count, journal->number, i)]);
    }
}
