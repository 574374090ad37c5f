/* Segment recycling. Finds the obsolete segments, which form the reserve for future segments. */
#include "core/log/journal/journal.h"
#include "core/log/journal/journal_format.h"

/* Returns true if the log still needs its entries up to `last_index` from this segment. */
static bool needs_entries(const struct journal_log *log, const struct journal_segment *segment,
                          uint64_t snapshot_index, uint64_t last_index)
{
    return !log->forgotten && snapshot_index < last_index && segment->number >= log->held_from;
}

/* Returns true if the segment is obsolete. */
static bool is_covered(const struct hm_journal *journal, const struct journal_segment *segment)
{
    HM_EACH(segment->covers, segment->cover_count, cover) {
        HM_EACH(journal->logs, journal->log_count, log) {
            if (log->log == cover->log &&
                needs_entries(log, segment, log->durable_snapshot_index, cover->last_index)) {
                return false;
            }
        }
    }
    return true;
}

/* Segments enter the reserve oldest first, and never return to use. Otherwise a truncation
 * record could be removed before the entries that it truncated. */
void journal_count_covered(struct hm_journal *journal)
{
    while (journal->covered + 1 < journal->segment_count &&
           is_covered(journal, &journal->segments[journal->covered])) {
        journal->covered++;
    }
}

/* Returns true if the segment has roughly the configured size. Other segments were created for a
 * large message or with different settings. */
static bool is_suitable(const struct hm_journal *journal, const struct journal_segment *segment)
{
    return segment->bytes >= journal->config.segment_bytes &&
           segment->bytes / 2 <= journal->config.segment_bytes;
}

bool journal_can_reuse(const struct hm_journal *journal)
{
    return journal->covered > 0 && !journal->spare && !journal->no_reserve &&
           is_suitable(journal, &journal->segments[0]);
}

size_t journal_count_surplus(const struct hm_journal *journal)
{
    size_t max_count = journal->no_reserve ? 0 : journal->reserve;
    size_t count = 0;
    while (count < journal->covered && (journal->covered - count > max_count ||
                                        !is_suitable(journal, &journal->segments[count]))) {
        count++;
    }
    return count;
}

void journal_release_reserve(struct hm_journal *journal, enum hm_status status)
{
    journal->no_reserve |= status == HM_NO_SPACE && journal->covered > 0;
}

void journal_drop_segments(struct hm_journal *journal, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        hm_free(journal->segments[i].covers);
    }
    HM_REMOVE(journal->segments, journal->segment_count, 0, count);
    journal->covered -= hm_min(count, journal->covered);
}

/* Returns true if a pending snapshot, move or log deletion will make these entries obsolete. */
static bool is_snapshot_coming(const struct hm_journal *journal, const struct journal_cover *cover)
{
    HM_EACH(journal->pending, journal->pending_count, pending) {
        bool drops_log = pending->kind == HM_MSG_log_forget || pending->move;
        bool covers_entries =
            pending->kind == HM_MSG_log_snapshot && pending->last_index >= cover->last_index;
        if (pending->log == cover->log && (drops_log || covers_entries)) {
            return true;
        }
    }
    return HM_FIND(journal->sides, journal->side_count, side,
                   side->log == cover->log && side->last_index >= cover->last_index);
}

bool hm_journal_is_held(const struct hm_journal *journal, uint32_t *log)
{
    if (journal->covered + 1 >= journal->segment_count) {
        return false;
    }
    const struct journal_segment *oldest = &journal->segments[journal->covered];
    HM_EACH(oldest->covers, oldest->cover_count, cover) {
        HM_EACH(journal->logs, journal->log_count, held) {
            if (held->log == cover->log &&
                needs_entries(held, oldest, held->snapshot_index, cover->last_index) &&
                !is_snapshot_coming(journal, cover)) {
                *log = cover->log;
                return true;
            }
        }
    }
    return false;
}

uint64_t hm_journal_bytes(const struct hm_journal *journal)
{
    return HM_SUM(journal->segments + journal->covered, journal->segment_count - journal->covered,
                  segment, segment->bytes);
}

void hm_journal_review(struct hm_journal *journal)
{
    uint64_t number =
        journal->segment_count ? journal->segments[journal->segment_count - 1].number : 0;
    uint64_t begun = number - journal->reviewed;
    journal->reserve = begun < HM_JOURNAL_RESERVE_MAX ? (size_t)begun : HM_JOURNAL_RESERVE_MAX;
    journal->reviewed = number;
}
