#include "core/programs/hivemind/commands/events/problem_levels.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

/* A health check needs some time to fail, so the catalog shows less of a crash loop than clients
 * see. */
#define FALL_RATIO 0.25
/* The moment of a change between two surveys is unknown, so half of the interval counts for each
 * state. The limit keeps a long interval from passing for an outage. */
#define UNOBSERVED_MS_MAX 1000u

/* A deployment and its rollback are two outages, and must send no alert. */
constexpr unsigned SERIES_COUNT_MIN = 3;
constexpr hm_ms SERIES_GAP_MS = 100'000;

static struct hm_problem_level *find_level(const struct hm_problem_levels *levels,
                                           struct hm_bytes id)
{
    uint32_t found = HM_INDEX_FIND(&levels->by_id, hm_hash(0, id), slot,
                                   hm_bytes_equal(levels->items[slot].id, id));
    return found == HM_INDEX_END ? NULL : &levels->items[found];
}

const struct hm_problem_level *hm_problem_levels_find(const struct hm_problem_levels *levels,
                                                      const char *id)
{
    return find_level(levels, hm_bytes_of_text(id));
}

void hm_problem_levels_observe(struct hm_problem_levels *levels, const char *id, hm_ms delay_ms)
{
    const struct hm_bytes key = hm_bytes_of_text(id);
    struct hm_problem_level *problem = find_level(levels, key);
    if (!problem) {
        hm_index_add(&levels->by_id, hm_hash(0, key), (uint32_t)levels->count);
        problem = &HM_APPEND(levels->items, levels->count);
        *problem = (struct hm_problem_level){.id = hm_bytes_copy(key)};
    }
    problem->is_present = true;
    problem->delay_ms = delay_ms;
}

bool hm_problem_level_is_recurring(const struct hm_problem_level *problem)
{
    return problem && problem->series.count >= SERIES_COUNT_MIN &&
           problem->series.total_ms >= HM_PROBLEM_OUTAGE_DELAY_MS;
}

/* The problem has existed for `present_ms` of the last `elapsed_ms`. */
static void advance_series(struct hm_problem_level *problem, hm_ms elapsed_ms, hm_ms present_ms)
{
    struct hm_outage_series *series = &problem->series;
    bool has_outage_delay = problem->delay_ms == HM_PROBLEM_OUTAGE_DELAY_MS;
    bool is_outage = problem->is_present && has_outage_delay;
    if (is_outage && series->current == HM_OUTAGE_UNCOUNTED) {
        series->current = HM_OUTAGE_COUNTED;
        series->count++;
    }
    if (has_outage_delay && series->current == HM_OUTAGE_COUNTED) {
        series->total_ms += present_ms;
    }
    if (!problem->is_present) {
        series->current = HM_OUTAGE_UNCOUNTED;
    }
    series->quiet_ms = is_outage ? 0 : series->quiet_ms + elapsed_ms;
    if (series->quiet_ms >= SERIES_GAP_MS) {
        *series = (struct hm_outage_series){0};
    } else if (hm_problem_level_is_recurring(problem)) {
        if (is_outage) {
            problem->level = 1;
        }
    } else if (problem->is_present && problem->level >= 1) {
        *series = (struct hm_outage_series){.current = HM_OUTAGE_EXCLUDED};
    }
}

static void advance_level(struct hm_problem_level *problem, hm_ms elapsed_ms)
{
    bool is_new = !problem->was_present && problem->level == 0;
    hm_ms present_ms = 0;
    if (problem->was_present && problem->is_present) {
        present_ms = elapsed_ms;
    } else if (problem->was_present != problem->is_present && !is_new) {
        present_ms = hm_min(elapsed_ms / 2, (hm_ms)UNOBSERVED_MS_MAX);
    }
    double change_ms = (double)present_ms - FALL_RATIO * (double)(elapsed_ms - present_ms);
    problem->level += change_ms / (double)problem->delay_ms;
    if (problem->level < 0) {
        problem->level = 0;
    } else if (problem->level > 1) {
        problem->level = 1;
    }
    advance_series(problem, elapsed_ms, present_ms);
    problem->was_present = problem->is_present;
    problem->is_present = false;
}

void hm_problem_levels_advance(struct hm_problem_levels *levels, hm_ms elapsed_ms)
{
    size_t kept = 0;
    hm_index_fini(&levels->by_id);
    levels->by_id = (struct hm_index){0};
    HM_EACH(levels->items, levels->count, problem) {
        advance_level(problem, elapsed_ms);
        if (problem->was_present || problem->level > 0 || problem->series.count > 0) {
            hm_index_add(&levels->by_id, hm_hash(0, problem->id), (uint32_t)kept);
            levels->items[kept++] = *problem;
        } else {
            hm_bytes_free(problem->id);
        }
    }
    levels->count = kept;
}

void hm_problem_levels_fini(struct hm_problem_levels *levels)
{
    HM_FREE_ALL(levels->items, levels->count, problem, hm_bytes_free(problem->id));
    hm_index_fini(&levels->by_id);
}
