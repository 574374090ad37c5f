#include "modules/roles/http/routes/severity.h"

#include <string.h>

static const char *const names[] = {
    [HM_SEVERITY_OK] = "ok",
    [HM_SEVERITY_INFO] = "info",
    [HM_SEVERITY_WARNING] = "warning",
    [HM_SEVERITY_CRITICAL] = "critical",
};

const char *hm_severity_name(enum hm_severity severity)
{
    return names[severity];
}

enum hm_severity hm_severity_parse(const char *name)
{
    const char *const *found = HM_FIND(names, HM_COUNT(names), one, strcmp(*one, name) == 0);
    return found ? (enum hm_severity)(found - names) : HM_SEVERITY_WARNING;
}

bool hm_instance_view_works(const struct hm_instance_view *instance)
{
    return instance->served && instance->rank != HM_RANK_NONE &&
           hm_condition_is_working(hm_instance_facts_of_view(instance).condition);
}

enum hm_severity hm_severity_of_instance(const struct hm_instance_view *instance)
{
    switch (hm_instance_facts_of_view(instance).condition) {
    case HM_CONDITION_HEALTHY:
        if (!instance->passing) {
            return HM_SEVERITY_WARNING; /* its host is marked as unresponsive */
        }
        return instance->rank == HM_RANK_NONE ? HM_SEVERITY_INFO : HM_SEVERITY_OK;
    case HM_CONDITION_SUSPECT:
        return HM_SEVERITY_WARNING;
    case HM_CONDITION_WAITING:
    case HM_CONDITION_DRAINING:
        return HM_SEVERITY_INFO;
    default:
        return HM_SEVERITY_CRITICAL;
    }
}

enum hm_severity hm_severity_of_verdict(enum hm_verdict verdict, enum hm_cause cause)
{
    switch (verdict) {
    case HM_VERDICT_AVAILABLE:
        return HM_SEVERITY_OK;
    case HM_VERDICT_UNAVAILABLE:
        return cause == HM_CAUSE_DRAINED ? HM_SEVERITY_INFO : HM_SEVERITY_CRITICAL;
    default:
        return HM_SEVERITY_WARNING;
    }
}
