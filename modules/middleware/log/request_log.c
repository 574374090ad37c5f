/* Middleware `log`: writes one line for every request, with its kind and its sender. */
#include "modules/modules.h"

#include <stdio.h>

/* Logs a request that changes something at level info, all others at level debug. */
static enum hm_status log_request(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    char from[HM_NAME_MAX + 1 + HM_ID_TEXT_BYTES];
    enum hm_log_level level = hm_request_changes(request) ? HM_LOG_INFO : HM_LOG_DEBUG;
    if (!hm_module_log_is_enabled(ctx, level)) {
        return HM_OK;
    }
    struct hm_id id = hm_request_from(request);
    const struct hm_module_member *member = hm_module_find_member(ctx, &id);
    if (hm_id_is_none(&id)) {
        snprintf(from, sizeof from, "control-socket");
    } else if (member) {
        snprintf(from, sizeof from, "%s", member->name.text);
    } else {
        hm_id_format(&id, from);
    }
    const struct hm_name *subject = hm_request_subject(request);
    if (subject && hm_name_is_label(subject)) {
        hm_module_log(ctx, level, "request", "kind=%s from=%s subject=%s", hm_request_name(request),
                      from, subject->text);
    } else {
        hm_module_log(ctx, level, "request", "kind=%s from=%s", hm_request_name(request), from);
    }
    return HM_OK;
}

const struct hm_module hm_log_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_MIDDLEWARE,
    .name = "log",
    .request = log_request,
};
