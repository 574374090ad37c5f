/* Measures how persistent each critical problem is, with a leaky bucket. The level of a problem
 * rises while the problem exists, and falls a quarter as fast otherwise. A problem that exists most
 * of the time therefore reaches the full level, however often it is interrupted.
 *
 * Short outages that are too far apart for the bucket form a series, which also fills the level.
 *
 * Surveys are too rare to measure a short outage. A problem therefore starts and ends at the latest
 * change of its service in the event log. */
#pragma once

#include "core/base/hash_index.h"

#include <hivemind/types.h>

/* The delay of an outage that clients notice. Only problems with this delay form a series, and the
 * outages of a series must last this long in total. */
constexpr hm_ms HM_PROBLEM_OUTAGE_DELAY_MS = 5000;

/* How the current outage relates to the series. */
enum hm_outage_state : uint8_t {
    HM_OUTAGE_UNCOUNTED, /* no outage, or only with a longer delay so far */
    HM_OUTAGE_COUNTED,
    HM_OUTAGE_EXCLUDED, /* has filled the level without a series */
};

struct hm_outage_series {
    enum hm_outage_state current;
    unsigned count; /* 0: no series has begun */
    hm_ms total_ms; /* of the counted outages */
    hm_ms quiet_ms; /* since the last counted outage */
};

struct hm_problem_level {
    struct hm_bytes id; /* owned */
    uint64_t service;   /* hash of the name */
    double level;       /* 0 to 1 */
    hm_ms delay_ms;     /* how long the level takes from 0 to 1 */
    bool is_present;    /* in the current survey */
    bool was_present;   /* in the previous survey */
    struct hm_outage_series series;
};

struct hm_service_change {
    uint64_t service; /* hash of the name; 0: any service */
    hm_ms at;         /* on the clock of `surveyed_at` */
};

/* A zeroed struct is valid and empty. */
struct hm_problem_levels {
    struct hm_problem_level *items;
    size_t count;
    struct hm_index by_id;
    struct hm_service_change *changes; /* the latest recent change of each service */
    size_t changes_count;
    struct hm_index changes_by_service;
    hm_ms surveyed_at; /* the sum of all intervals between surveys */
};

/* Notes that a service changed `elapsed_ms` after the previous survey. `service` is the hash of its
 * name, or 0 if any service may have changed. */
void hm_problem_levels_note_change(struct hm_problem_levels *levels, uint64_t service,
                                   hm_ms elapsed_ms);
/* Notes that the current survey shows a problem. `service` is the hash of its service's name, or 0
 * if the problem has no service. `delay_ms` is greater than 0. */
void hm_problem_levels_observe(struct hm_problem_levels *levels, const char *id, uint64_t service,
                               hm_ms delay_ms);
/* Completes a survey that was made `elapsed_ms` after the previous survey, and removes the absent
 * problems that have neither a level nor a series. */
void hm_problem_levels_advance(struct hm_problem_levels *levels, hm_ms elapsed_ms);
/* Returns the level of a problem, which is valid until the next change, or NULL. */
const struct hm_problem_level *hm_problem_levels_find(const struct hm_problem_levels *levels,
                                                      const char *id);
/* Returns true from the alert for a series until the series has ended. `problem` may be nullptr. */
bool hm_problem_level_is_recurring(const struct hm_problem_level *problem);
/* Returns true if the problem has lasted long enough for an alert. A series can reach its total at
 * the end of an outage, when the problem is absent. `problem` may be nullptr. */
[[nodiscard]] bool hm_problem_level_needs_alert(const struct hm_problem_level *problem);
void hm_problem_levels_fini(struct hm_problem_levels *levels);
