/* A list of cluster problems under construction. Modules add to it through hivemind/control.h. */
#pragma once

#include <hivemind/control.h>
#include <hivemind/json.h>

#define HM_PROBLEMS_PER_KIND_MAX 50u

/* In the order of the list: by severity, and causes before their consequences. */
enum hm_problem_kind {
    HM_PROBLEM_NO_QUORUM,
    HM_PROBLEM_CONTROL_UNREACHABLE,
    HM_PROBLEM_NODE_UNHEALTHY,
    HM_PROBLEM_ROLE_FAILING,
    HM_PROBLEM_ROLE_DOWN,
    HM_PROBLEM_RULES_UNDECIDED,
    HM_PROBLEM_PAUSE_OVERDUE,
    HM_PROBLEM_SERVICE_DOWN,
    HM_PROBLEM_SITE_FAILED,
    HM_PROBLEM_ROUTE_BROKEN,
    HM_PROBLEM_MODULE_CRITICAL,
    HM_PROBLEM_NODE_WARNING,
    HM_PROBLEM_NODE_FAILED,
    HM_PROBLEM_NODE_SUSPECT,
    HM_PROBLEM_SERVICE_PAUSED,
    HM_PROBLEM_SERVICE_ERRORS,
    HM_PROBLEM_SITE_INACTIVE,
    HM_PROBLEM_ROUTE_DRAINED,
    HM_PROBLEM_SERVICE_DEGRADED,
    HM_PROBLEM_SPLIT_DEGRADED,
    HM_PROBLEM_TOKEN_EXPIRING,
    HM_PROBLEM_MODULE_WARNING,
    HM_PROBLEM_QUERY_FAILED,
    HM_PROBLEM_NODE_STOPPED,
    HM_PROBLEM_OLDER_RELEASE,
    HM_PROBLEM_KIND_COUNT,
};

struct hm_problem_list {
    /* The list has no limit, and each problem has an object `tracking` (problem_tracking.h). */
    bool is_tracked;
    const char *source; /* the tracking key `source` of the problems that are added next */
    json_t *problems[HM_PROBLEM_KIND_COUNT];
    size_t omitted[HM_PROBLEM_KIND_COUNT];
    const char *omitted_names[HM_PROBLEM_KIND_COUNT];
    json_t *last; /* the problem that the hm_problem_set functions change; NULL: it was omitted */
};

void hm_problem_list_init(struct hm_problem_list *list);
/* Adds a problem of a built-in kind, with a one-line title. `subject` names the affected object. */
void hm_problem_list_add(struct hm_problem_list *list, enum hm_problem_kind kind,
                         const char *subject, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Sets the key `cause` of the last problem to a result of hm_cause_name. */
void hm_problem_list_set_cause(struct hm_problem_list *list, const char *cause);
/* Sets a key in the object `tracking` of the last problem, in lower case. Does nothing unless the
 * list is tracked. */
void hm_problem_list_track(struct hm_problem_list *list, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Like hm_problem_set_command, for a command that is already quoted. Sanitizes `command` in place.
 */
void hm_problem_list_set_raw_command(struct hm_problem_list *list, const struct hm_name *node,
                                     char *command);
/* Frees the list, and returns its problems as a JSON array that the caller owns. Problems of one
 * kind beyond HM_PROBLEMS_PER_KIND_MAX are counted in one further problem. */
json_t *hm_problem_list_finish(struct hm_problem_list *list);
