#include "modules/lib/problems/paused_services.h"

#include "core/base/ids.h"

#include <string.h>

json_t *hm_paused_services_read(struct hm_bytes reply)
{
    json_auto_t *entries = json_loadb((const char *)reply.data, reply.size, 0, nullptr);
    json_t *pauses = json_object();
    json_t *entry;
    size_t i;
    json_array_foreach(entries, i, entry) {
        const char *text = hm_json_text_at(entry, "service");
        struct hm_name service;
        if (hm_name_set(&service, text, strlen(text)) && hm_name_is_service(&service)) {
            json_object_set(pauses, hm_name_lower(&service).text, entry);
        }
    }
    return pauses;
}

const json_t *hm_paused_services_find(const json_t *pauses, const struct hm_name *service)
{
    return json_object_size(pauses) ? json_object_get(pauses, hm_name_lower(service).text)
                                    : nullptr;
}

bool hm_paused_service_is_overdue(const json_t *pause)
{
    return json_is_true(json_object_get(pause, "overdue"));
}

void hm_paused_services_report(json_t *pauses, struct hm_problem_list *list)
{
    const char *service;
    json_t *pause;
    json_object_foreach(pauses, service, pause) {
        const char *end = hm_json_text_at(pause, "until");
        if (hm_paused_service_is_overdue(pause)) {
            hm_problem_list_add(list, HM_PROBLEM_PAUSE_OVERDUE, service,
                                "service %s is still paused after the planned end", service);
            hm_problem_set_detail(list,
                                  "the planned end was %s, and any site or route that uses the "
                                  "service still returns status 503. Resume the service, or "
                                  "repeat `hivemind pause` to extend the pause",
                                  end);
        } else {
            hm_problem_list_add(list, HM_PROBLEM_SERVICE_PAUSED, service, "service %s is paused",
                                service);
            hm_problem_set_detail(list,
                                  "any site or route that uses the service returns status 503, and "
                                  "an outage sends no alert. The planned end is %s",
                                  end);
        }
        hm_problem_set_command(list, nullptr, "hivemind resume %s", service);
    }
}
