#include "modules/commands/events/problem_levels.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

/* A health check needs some time to fail, so the catalog shows less of a crash loop than clients
 * see. */
#define FALL_RATIO 0.25
/* If the moment of a start or an end is unknown, half of the interval between the surveys counts
 * for each state. The limit keeps a long interval from passing for an outage. */
#define UNOBSERVED_MS_MAX 1000u
/* A survey follows a start or an end within this time, so an older change has not caused it. This
 * also limits the error for an event that was read late. */
constexpr hm_ms CHANGE_AGE_MS_MAX = 2500;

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

static struct hm_service_change *find_change(const struct hm_problem_levels *levels,
                                             uint64_t service)
{
    uint32_t found = HM_INDEX_FIND(&levels->changes_by_service, service, slot,
                                   levels->changes[slot].service == service);
    return found == HM_INDEX_END ? nullptr : &levels->changes[found];
}

void hm_problem_levels_note_change(struct hm_problem_levels *levels, uint64_t service,
                                   hm_ms elapsed_ms)
{
    struct hm_service_change *change = find_change(levels, service);
    if (!change) {
        hm_index_add(&levels->changes_by_service, service, (uint32_t)levels->changes_count);
        change = &HM_APPEND(levels->changes, levels->changes_count);
    }
    *change = (struct hm_service_change){service, levels->surveyed_at + elapsed_ms};
}

static void drop_old_changes(struct hm_problem_levels *levels)
{
    size_t kept = 0;
    hm_index_fini(&levels->changes_by_service);
    levels->changes_by_service = (struct hm_index){};
    HM_EACH(levels->changes, levels->changes_count, change) {
        if (change->at + CHANGE_AGE_MS_MAX >= levels->surveyed_at) {
            hm_index_add(&levels->changes_by_service, change->service, (uint32_t)kept);
            levels->changes[kept++] = *change;
        }
    }
    levels->changes_count = kept;
}

void hm_problem_levels_observe(struct hm_problem_levels *levels, const char *id, uint64_t service,
                               hm_ms delay_ms)
{
    const struct hm_bytes key = hm_bytes_of_text(id);
    struct hm_problem_level *problem = find_level(levels, key);
    if (!problem) {
        hm_index_add(&levels->by_id, hm_hash(0, key), (uint32_t)levels->count);
        problem = &HM_APPEND(levels->items, levels->count);
        *problem = (struct hm_problem_level){.id = hm_bytes_copy(key)};
    }
    problem->is_present = true;
    problem->service = service;
    problem->delay_ms = delay_ms;
}

bool hm_problem_level_is_recurring(const struct hm_problem_level *problem)
{
    return problem && problem->series.count >= SERIES_COUNT_MIN &&
           problem->series.total_ms >= HM_PROBLEM_OUTAGE_DELAY_MS;
}

bool hm_problem_level_needs_alert(const struct hm_problem_level *problem)
{
    return hm_problem_level_is_recurring(problem) ||
           (problem && problem->was_present && problem->level >= 1);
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

/* Returns for how much of the last `elapsed_ms` the problem has existed. */
static hm_ms measure_presence(const struct hm_problem_levels *levels,
                              const struct hm_problem_level *problem, hm_ms elapsed_ms)
{
    if (problem->was_present == problem->is_present) {
        return problem->is_present ? elapsed_ms : 0;
    }
    const struct hm_service_change *change = find_change(levels, problem->service);
    if (!change) {
        change = find_change(levels, 0);
    }
    if (!problem->service || !change) {
        bool is_new = problem->is_present && problem->level == 0;
        return is_new ? 0 : hm_min(elapsed_ms / 2, (hm_ms)UNOBSERVED_MS_MAX);
    }
    /* The event can precede the previous survey, because the node's catalog can lag. */
    hm_ms age_ms = hm_min(levels->surveyed_at - change->at, elapsed_ms);
    return problem->is_present ? age_ms : hm_min(elapsed_ms - age_ms, CHANGE_AGE_MS_MAX);
}

static void move_level(struct hm_problem_level *problem, double change_ms)
{
    problem->level += change_ms / (double)problem->delay_ms;
    if (problem->level < 0) {
        problem->level = 0;
    } else if (problem->level > 1) {
        problem->level = 1;
    }
}

static void advance_level(struct hm_problem_level *problem, hm_ms elapsed_ms, hm_ms present_ms)
{
    double rise_ms = (double)present_ms;
    double fall_ms = FALL_RATIO * (double)(elapsed_ms - present_ms);
    if (problem->is_present) {
        move_level(problem, -fall_ms);
        move_level(problem, rise_ms);
    } else {
        move_level(problem, rise_ms - fall_ms);
    }
    advance_series(problem, elapsed_ms, present_ms);
    problem->was_present = problem->is_present;
    problem->is_present = false;
}

void hm_problem_levels_advance(struct hm_problem_levels *levels, hm_ms elapsed_ms)
{
    size_t kept = 0;
    levels->surveyed_at += elapsed_ms;
    drop_old_changes(levels);
    hm_index_fini(&levels->by_id);
    levels->by_id = (struct hm_index){0};
    HM_EACH(levels->items, levels->count, problem) {
        advance_level(problem, elapsed_ms, measure_presence(levels, problem, elapsed_ms));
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
    hm_free(levels->changes);
    hm_index_fini(&levels->changes_by_service);
}
