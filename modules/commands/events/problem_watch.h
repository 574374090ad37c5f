/* Detects critical problems that start or end, by repeating the survey of `hivemind doctor`. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/events/problem_levels.h"
#include "modules/lib/output/event_hosts.h"

/* A zeroed struct with `modules` is a valid watch, which has reported nothing yet. The keys of the
 * objects are the IDs of problems (modules/lib/problems/problem_tracking.h). */
struct hm_problem_watch {
    const struct hm_control_sides *modules; /* borrowed */
    json_t *reported; /* the problems whose start was reported, without `detail` and `command` */
    json_t *ending;   /* for each unconfirmed end, the time of its first observation */
    json_t *listed;   /* the problems of the last survey */
    struct hm_problem_levels levels;
    /* Set by the caller while the node may still replay old states of the cluster. Only the
     * problems of the node and of the control plane start then. */
    bool is_replaying;
    bool is_urgent; /* set by the caller after a sign of a change, to advance the next survey */
    hm_ms surveyed_at;
    uint64_t survey_cpu_us; /* CPU time of this process for the last survey */
};

/* `problem` has its object `tracking`, and is valid only during the call. The watch already
 * includes this change. */
typedef void hm_problem_watch_report(void *context, json_t *problem, bool has_started);

/* Notes the time at which the services of the latest event of `hosts` have changed. Causes no
 * survey. */
void hm_problem_watch_note_event(struct hm_problem_watch *watch,
                                 const struct hm_event_hosts *hosts);
/* Surveys the cluster if a survey is due, and calls `report` for each confirmed change. A node that
 * does not respond is a problem too. No problem ends unless `may_end` is true. Does not invalidate
 * the client's last reply. */
void hm_problem_watch_poll(struct hm_problem_watch *watch, struct hm_client *client, bool may_end,
                           hm_problem_watch_report *report, void *context);
void hm_problem_watch_fini(struct hm_problem_watch *watch);
