#include "core/plugin_host/output/problem_list.h"

#include "core/base/utf8.h"
#include "core/base/words.h"
#include "core/plugin_host/output/json.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define TEXT_BYTES    2048
#define TRACKED_BYTES 512

enum severity { CRITICAL, WARNING, INFO };

static const struct {
    const char *name;
    enum severity severity;
} kinds[HM_PROBLEM_KIND_COUNT] = {
    [HM_PROBLEM_NO_QUORUM] = {"no_quorum", CRITICAL},
    [HM_PROBLEM_CONTROL_UNREACHABLE] = {"control_unreachable", CRITICAL},
    [HM_PROBLEM_NODE_UNHEALTHY] = {"node_unhealthy", CRITICAL},
    [HM_PROBLEM_ROLE_FAILING] = {"role_failing", CRITICAL},
    [HM_PROBLEM_ROLE_DOWN] = {"role_down", CRITICAL},
    [HM_PROBLEM_RULES_UNDECIDED] = {"rules_undecided", CRITICAL},
    [HM_PROBLEM_PAUSE_OVERDUE] = {"pause_overdue", CRITICAL},
    [HM_PROBLEM_SERVICE_DOWN] = {"service_down", CRITICAL},
    [HM_PROBLEM_SITE_FAILED] = {"site_unavailable", CRITICAL},
    [HM_PROBLEM_ROUTE_BROKEN] = {"route_broken", CRITICAL},
    [HM_PROBLEM_MODULE_CRITICAL] = {NULL, CRITICAL}, /* the module names the kind */
    [HM_PROBLEM_NODE_WARNING] = {"node_warning", WARNING},
    [HM_PROBLEM_NODE_FAILED] = {"node_failed", WARNING},
    [HM_PROBLEM_NODE_SUSPECT] = {"node_suspect", WARNING},
    [HM_PROBLEM_SERVICE_PAUSED] = {"service_paused", WARNING},
    [HM_PROBLEM_SERVICE_ERRORS] = {"service_errors", WARNING},
    [HM_PROBLEM_SITE_INACTIVE] = {"site_unavailable", WARNING},
    [HM_PROBLEM_ROUTE_DRAINED] = {"route_broken", WARNING},
    [HM_PROBLEM_SERVICE_DEGRADED] = {"service_degraded", WARNING},
    [HM_PROBLEM_SPLIT_DEGRADED] = {"split_degraded", WARNING},
    [HM_PROBLEM_TOKEN_EXPIRING] = {"token_expiring", WARNING},
    [HM_PROBLEM_MODULE_WARNING] = {NULL, WARNING},
    [HM_PROBLEM_QUERY_FAILED] = {"query_failed", WARNING},
    [HM_PROBLEM_NODE_STOPPED] = {"node_stopped", INFO},
    [HM_PROBLEM_OLDER_RELEASE] = {"older_release", INFO},
};

void hm_problem_list_init(struct hm_problem_list *list)
{
    *list = (struct hm_problem_list){0};
    for (enum hm_problem_kind kind = 0; kind < HM_PROBLEM_KIND_COUNT; kind++) {
        list->problems[kind] = json_array();
    }
}

static json_t *make_plain_text(char *text)
{
    hm_utf8_make_plain(text, strlen(text));
    return hm_json_text(hm_bytes_of_text(text));
}

void hm_problem_list_track(struct hm_problem_list *list, const char *key, const char *format, ...)
{
    if (!list->is_tracked) {
        return;
    }
    char value[TRACKED_BYTES];
    HM_FORMAT(value, format);
    for (char *character = value; *character; character++) {
        *character = (char)tolower((unsigned char)*character);
    }
    json_object_set_new(json_object_get(list->last, "tracking"), key, make_plain_text(value));
}

static void append_problem(struct hm_problem_list *list, enum hm_problem_kind kind,
                           const char *name, const char *subject, char *title)
{
    static const char *const severities[] = {"critical", "warning", "info"};
    list->last = NULL;
    if (!list->is_tracked && json_array_size(list->problems[kind]) >= HM_PROBLEMS_PER_KIND_MAX) {
        list->omitted[kind]++;
        list->omitted_names[kind] = name;
        return;
    }
    list->last = json_pack("{s:s, s:s, s:o, s:s, s:s, s:s, s:o, s:s}", "kind", name, "severity",
                           severities[kinds[kind].severity], "title", make_plain_text(title),
                           "detail", "", "command", "", "node", "", "subject",
                           hm_json_text(hm_bytes_of_text(subject)), "cause", "none");
    json_array_append_new(list->problems[kind], list->last);
    if (list->is_tracked) {
        json_object_set_new(list->last, "tracking", json_pack("{s:s}", "source", list->source));
        hm_problem_list_track(list, "id", "%s:%s", name, subject);
    }
}

void hm_problem_list_add(struct hm_problem_list *list, enum hm_problem_kind kind,
                         const char *subject, const char *format, ...)
{
    char title[TEXT_BYTES];
    HM_FORMAT(title, format);
    append_problem(list, kind, kinds[kind].name, subject, title);
}

void hm_problem_add(struct hm_problem_list *list, enum hm_problem_severity severity,
                    const char *kind, const char *subject, const char *format, ...)
{
    char title[TEXT_BYTES];
    HM_FORMAT(title, format);
    append_problem(list,
                   severity == HM_PROBLEM_CRITICAL ? HM_PROBLEM_MODULE_CRITICAL
                                                   : HM_PROBLEM_MODULE_WARNING,
                   kind, subject, title);
}

void hm_problem_set_detail(struct hm_problem_list *list, const char *format, ...)
{
    char detail[TEXT_BYTES];
    HM_FORMAT(detail, format);
    json_object_set_new(list->last, "detail", make_plain_text(detail));
}

void hm_problem_set_command(struct hm_problem_list *list, const struct hm_name *node,
                            const char *format, ...)
{
    HM_LOCAL(hm_buf, command);
    va_list arguments;
    va_start(arguments, format);
    hm_text_put_command(&command, format, arguments);
    va_end(arguments);
    json_object_set_new(list->last, "command", hm_json_text(hm_buf_view(&command)));
    if (node) {
        json_object_set_new(list->last, "node", hm_json_name(node));
    }
}

void hm_problem_list_set_cause(struct hm_problem_list *list, const char *cause)
{
    json_object_set_new(list->last, "cause", json_string(cause));
}

void hm_problem_list_set_raw_command(struct hm_problem_list *list, const struct hm_name *node,
                                     char *command)
{
    json_object_set_new(list->last, "command", make_plain_text(command));
    json_object_set_new(list->last, "node", hm_json_name(node));
}

json_t *hm_problem_list_finish(struct hm_problem_list *list)
{
    json_t *array = json_array();
    for (enum hm_problem_kind kind = 0; kind < HM_PROBLEM_KIND_COUNT; kind++) {
        json_array_extend(array, list->problems[kind]);
        json_array_clear(list->problems[kind]);
        if (list->omitted[kind]) {
            char title[TEXT_BYTES];
            const char *name = list->omitted_names[kind];
            snprintf(title, sizeof title, "%zu more problems of kind %s", list->omitted[kind],
                     name);
            append_problem(list, kind, name, "", title);
            hm_problem_set_detail(list, "only the first %u are listed", HM_PROBLEMS_PER_KIND_MAX);
            json_array_append(array, list->last);
        }
        json_decref(list->problems[kind]);
    }
    return array;
}
