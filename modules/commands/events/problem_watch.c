#include "modules/commands/events/problem_watch.h"

#include "core/service/availability_text.h"
#include "modules/lib/problems/cluster_problems.h"
#include "modules/lib/problems/problem_query.h"
#include "modules/lib/problems/problem_tracking.h"

#include <hivemind/system.h>

#include <string.h>
#include <time.h>

/* How long a change must last. Elections, restarts, stalls and first health checks need the longer
 * delay of a start. The longer delay of an end outlasts the short runs of a crash loop. */
#define START_MS      HM_PROBLEM_OUTAGE_DELAY_MS
#define SLOW_START_MS 15000u
#define END_MS        5000u
#define SLOW_END_MS   15000u

/* The pause between surveys is a multiple of this process's CPU time for a survey, so that a large
 * catalog costs no more than a small catalog. Unlike the duration, the CPU time excludes timeouts.
 */
#define IDLE_PAUSE_FACTOR   400u
#define IDLE_PAUSE_MIN_MS   3000u
#define URGENT_PAUSE_FACTOR 10u
#define URGENT_PAUSE_MIN_MS 900u
#define PAUSE_MAX_MS        300000u

#define REPLY_MARGIN_MS 2000u /* lets the node report the timeout of a forwarded query */
#define REPORTED_MAX    4096u /* further problems are reported when others have ended */

struct survey_round {
    struct hm_problem_watch *watch;
    hm_problem_watch_report *report;
    void *context;
    json_t *ending; /* `ending` of the previous survey */
    hm_ms started_at;
};

static uint64_t read_cpu_us(void)
{
    return (uint64_t)clock() * 1000 / (CLOCKS_PER_SEC / 1000);
}

/* Returns true if a start or an end awaits its confirmation. */
static bool is_changing(const struct hm_problem_watch *watch)
{
    return json_object_size(watch->ending) > 0 ||
           HM_FIND(watch->levels.items, watch->levels.count, problem,
                   problem->level < 1 && (problem->was_present || problem->level > 0));
}

static hm_ms choose_pause(const struct hm_problem_watch *watch)
{
    bool is_urgent = watch->is_urgent || is_changing(watch);
    hm_ms factor = is_urgent ? URGENT_PAUSE_FACTOR : IDLE_PAUSE_FACTOR;
    hm_ms shortest = is_urgent ? URGENT_PAUSE_MIN_MS : IDLE_PAUSE_MIN_MS;
    hm_ms pause = hm_max(factor * watch->survey_cpu_us / 1000, shortest);
    return hm_min(pause, (hm_ms)PAUSE_MAX_MS);
}

static hm_ms choose_start_delay(const json_t *problem)
{
    bool is_in_catalog =
        strcmp(hm_problem_tracking_text(problem, "source"), HM_PROBLEM_SOURCE_CATALOG) == 0;
    const char *cause = hm_json_text_at(problem, "cause");
    bool is_transient = strcmp(cause, hm_cause_name(HM_CAUSE_WAITING)) == 0 ||
                        strcmp(cause, hm_cause_name(HM_CAUSE_UNRESPONSIVE)) == 0;
    return is_in_catalog && !is_transient ? START_MS : SLOW_START_MS;
}

/* A host that has returned is in no crash loop, so its next failure is a new outage. */
static hm_ms choose_end_delay(const json_t *problem)
{
    const char *cause = hm_json_text_at(problem, "cause");
    return strcmp(cause, hm_cause_name(HM_CAUSE_HOST_FAILED)) == 0 ? END_MS : SLOW_END_MS;
}

static bool may_start(const struct hm_problem_watch *watch, const json_t *problem)
{
    bool is_of_node =
        strcmp(hm_problem_tracking_text(problem, "source"), HM_PROBLEM_SOURCE_NODE) == 0;
    return strcmp(hm_json_text_at(problem, "severity"), "critical") == 0 &&
           (is_of_node || !watch->is_replaying);
}

static void update_levels(struct hm_problem_watch *watch, json_t *listed, hm_ms elapsed_ms)
{
    const char *id;
    json_t *problem;
    json_object_foreach(listed, id, problem) {
        if (may_start(watch, problem)) {
            const char *name = hm_problem_tracking_text(problem, "service");
            uint64_t service = *name ? hm_event_hosts_service(name) : 0;
            hm_problem_levels_observe(&watch->levels, id, service, choose_start_delay(problem));
        }
    }
    hm_problem_levels_advance(&watch->levels, elapsed_ms);
}

/* Notes that this survey shows the end of a problem. Returns true if the end has lasted. */
static bool confirm_end(const struct survey_round *round, const char *id, const json_t *problem)
{
    const json_t *earlier = json_object_get(round->ending, id);
    hm_ms since = earlier ? (hm_ms)json_integer_value(earlier) : round->started_at;
    bool may_recur =
        hm_problem_level_is_recurring(hm_problem_levels_find(&round->watch->levels, id));
    if (earlier && !may_recur && round->watch->surveyed_at >= since + choose_end_delay(problem)) {
        return true;
    }
    json_object_set_new(round->watch->ending, id, json_integer((json_int_t)since));
    return false;
}

static void report_starts(const struct survey_round *round, json_t *listed)
{
    json_t *reported = round->watch->reported;
    const char *id;
    json_t *problem;
    json_object_foreach(listed, id, problem) {
        const struct hm_problem_level *level = hm_problem_levels_find(&round->watch->levels, id);
        bool is_due = hm_problem_level_needs_alert(level) && may_start(round->watch, problem);
        if (is_due && !json_object_get(reported, id) && json_object_size(reported) < REPORTED_MAX) {
            json_t *stored = json_copy(problem);
            json_object_del(stored, "detail");
            json_object_del(stored, "command");
            json_object_set_new(reported, id, stored);
            round->report(round->context, problem, true);
        }
    }
}

static void report_ends(const struct survey_round *round, const struct hm_cluster_survey *survey,
                        const json_t *listed)
{
    json_auto_t *reported = json_copy(round->watch->reported);
    const char *id;
    json_t *problem;
    json_object_foreach(reported, id, problem) {
        if (hm_problem_has_ended(problem, survey, listed, reported) &&
            confirm_end(round, id, problem)) {
            json_object_del(round->watch->reported, id);
            round->report(round->context, problem, false);
        }
    }
}

/* Missing information neither confirms an end nor restarts its delay. */
static void keep_unconfirmed_ends(const struct survey_round *round, const json_t *listed)
{
    const char *id;
    json_t *since;
    json_object_foreach(round->ending, id, since) {
        if (!json_object_get(listed, id) && json_object_get(round->watch->reported, id)) {
            json_object_set(round->watch->ending, id, since);
        }
    }
}

/* Returns a new object with the first, and therefore most severe, problem of each ID. */
static json_t *list_problems(struct hm_cluster_survey *survey)
{
    json_auto_t *problems = hm_cluster_problems_list(survey, hm_wall_ms());
    json_t *listed = json_object();
    json_t *problem;
    size_t i;
    json_array_foreach(problems, i, problem) {
        const char *id = hm_problem_tracking_text(problem, "id");
        if (!json_object_get(listed, id)) {
            json_object_set(listed, id, problem);
        }
    }
    return listed;
}

void hm_problem_watch_note_event(struct hm_problem_watch *watch, const struct hm_event_hosts *hosts)
{
    HM_EACH(hosts->concerned, hosts->concerned_count, service) {
        hm_problem_levels_note_change(&watch->levels, *service, hm_now_ms() - watch->surveyed_at);
    }
}

void hm_problem_watch_poll(struct hm_problem_watch *watch, struct hm_client *client, bool may_end,
                           hm_problem_watch_report *report, void *context)
{
    if (watch->surveyed_at && hm_now_ms() < watch->surveyed_at + choose_pause(watch)) {
        return;
    }
    if (!watch->reported) {
        watch->reported = json_object();
    }
    json_auto_t *ending = watch->ending;
    const struct survey_round round = {watch, report, context, ending, hm_now_ms()};
    uint64_t cpu_before_us = read_cpu_us();
    HM_LOCAL(hm_cluster_survey, survey);
    survey.modules = watch->modules;
    survey.is_for_alerts = true;
    hm_cluster_survey_run(&survey, &client->control, client->timeout_ms + REPLY_MARGIN_MS);
    json_auto_t *listed = list_problems(&survey);
    watch->survey_cpu_us = read_cpu_us() - cpu_before_us;
    hm_ms now = hm_now_ms();
    update_levels(watch, listed, now - watch->surveyed_at);
    watch->surveyed_at = now;
    watch->ending = json_object();
    watch->is_urgent = !may_end;
    report_starts(&round, listed);
    report_starts(&round, watch->listed); /* the end of an outage can complete a series */
    json_decref(watch->listed);
    watch->listed = json_incref(listed);
    if (may_end) {
        report_ends(&round, &survey, listed);
    }
    if (!may_end || !hm_problem_survey_is_complete(&survey)) {
        keep_unconfirmed_ends(&round, listed);
    }
}

void hm_problem_watch_fini(struct hm_problem_watch *watch)
{
    json_decref(watch->reported);
    json_decref(watch->ending);
    json_decref(watch->listed);
    hm_problem_levels_fini(&watch->levels);
}
