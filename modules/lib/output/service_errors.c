#include "modules/lib/output/service_errors.h"

#include "core/base/utf8.h"
#include "core/wire/traffic_requests.h"

#include <strings.h>

struct hm_message hm_service_errors_query(void)
{
    return HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_TRAFFIC_REQUEST_ERRORS,
                  .timeout_ms = 2 * HM_TRAFFIC_WAIT_MS);
}

void hm_service_errors_describe(const char *service, const json_t *versions, struct hm_buf *out)
{
    const char *prefix = json_array_size(versions) > 1 ? " in versions " : " in version ";
    const json_t *tag;
    size_t i;
    hm_buf_printf(out, "service %s returns errors", service);
    json_array_foreach(versions, i, tag) {
        hm_buf_printf(out, "%s%s", i ? ", " : prefix,
                      json_is_string(tag) ? json_string_value(tag) : "");
    }
    hm_utf8_make_plain(out->data, out->size);
}

static bool is_reported_down(const struct hm_problem_list *list, const char *service)
{
    const json_t *problem;
    size_t i;
    json_array_foreach(list->problems[HM_PROBLEM_SERVICE_DOWN], i, problem) {
        if (strcasecmp(hm_json_text_at(problem, "subject"), service) == 0) {
            return true;
        }
    }
    return false;
}

void hm_service_errors_report(struct hm_bytes reply, struct hm_problem_list *list)
{
    json_auto_t *errors = json_loadb((const char *)reply.data, reply.size, 0, NULL);
    json_t *versions;
    const char *service;
    json_object_foreach(json_object_get(errors, "failing"), service, versions) {
        if (is_reported_down(list, service)) {
            continue;
        }
        HM_LOCAL(hm_buf, title);
        hm_service_errors_describe(service, versions, &title);
        hm_problem_list_add(list, HM_PROBLEM_SERVICE_ERRORS, service, "%s", hm_buf_text(&title));
        hm_problem_set_detail(
            list,
            "at least %u%% of the %s's requests failed in the last minute; see `hivemind traffic`",
            HM_TRAFFIC_FAILING_PERCENT, json_array_size(versions) ? "version" : "service");
        hm_problem_set_command(list, NULL, "hivemind traffic %s", service);
    }
}
