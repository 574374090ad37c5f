#include "core/service/availability_text.h"

#define UNKNOWN "unknown"

static const struct {
    const char *name;
    const char *text;
} conditions[] = {
    [HM_CONDITION_HEALTHY] = {"healthy", ""},
    [HM_CONDITION_SUSPECT] = {"suspect", "suspect"},
    [HM_CONDITION_BRAKED] = {"braked", "host failed, retained by the removal brake"},
    [HM_CONDITION_FAILING] = {"failing", "failing its health check"},
    [HM_CONDITION_CLOSED] = {"closed", "nothing listens on its port"},
    [HM_CONDITION_WAITING] = {"waiting", "waiting for its health check to pass"},
    [HM_CONDITION_DRAINING] = {"draining", "draining"},
};

static const struct {
    const char *name;
    const char *text;
    const char *remedy;
} causes[] = {
    [HM_CAUSE_NONE] = {"none", "the cause is not known", "Run `hivemind doctor`"},
    [HM_CAUSE_NO_INSTANCE] = {"no_instance", "no host announces it",
                              "Add an instance that serves this name"},
    [HM_CAUSE_DRAINED] =
        {"drained", "all its instances are drained",
         "To end a drain, run `hivemind undrain SERVICE PORT` on the instance's host"},
    [HM_CAUSE_WAITING] = {"waiting", "its instances have not passed their health checks yet",
                          "Start the application, or correct the check"},
    [HM_CAUSE_UNHEALTHY] = {"unhealthy", "its remaining instances fail their health checks",
                            "Repair an instance, or add a healthy instance"},
    [HM_CAUSE_HOST_FAILED] = {"host_failed", "the hosts of its instances have failed",
                              "Start a host, or announce an instance on another host"},
    [HM_CAUSE_SPLIT_EXCLUDES] =
        {"split_excludes", "the split excludes all its healthy instances",
         "Provide a healthy instance with a listed tag, or change the split with `hivemind split`"},
    [HM_CAUSE_SITE_UNLISTED] =
        {"site_unlisted", "the split lists no tag of its instances",
         "Announce a listed version with the same --vhost, or add TAG=0 to the split"},
    [HM_CAUSE_UNRESPONSIVE] = {"unresponsive", "the hosts of its instances do not respond",
                               "Check the hosts, or announce an instance on another host"},
};

const char *hm_condition_name(enum hm_instance_condition condition)
{
    return (size_t)condition < HM_COUNT(conditions) ? conditions[condition].name : UNKNOWN;
}

const char *hm_rank_name(enum hm_rank rank)
{
    static const char *const names[] = {"primary", "zero_share", "backup", "last_resort", "none"};
    return (size_t)rank < HM_COUNT(names) ? names[rank] : UNKNOWN;
}

const char *hm_verdict_name(enum hm_verdict verdict)
{
    static const char *const names[] = {UNKNOWN, "available", "fallback", "unavailable"};
    return (size_t)verdict < HM_COUNT(names) ? names[verdict] : UNKNOWN;
}

const char *hm_cause_name(enum hm_cause cause)
{
    return (size_t)cause < HM_COUNT(causes) ? causes[cause].name : UNKNOWN;
}

const char *hm_condition_text(enum hm_instance_condition condition)
{
    return (size_t)condition < HM_COUNT(conditions) ? conditions[condition].text : "";
}

const char *hm_cause_text(enum hm_cause cause)
{
    return causes[(size_t)cause < HM_COUNT(causes) ? cause : HM_CAUSE_NONE].text;
}

const char *hm_cause_remedy(enum hm_cause cause)
{
    return causes[(size_t)cause < HM_COUNT(causes) ? cause : HM_CAUSE_NONE].remedy;
}
