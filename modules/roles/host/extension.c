#include "modules/roles/host/extension.h"

#include "core/base/release.h"
#include "core/plugin_host/loading/module_loader.h"

#include <string.h>

static constexpr uint32_t CRASH_REMNANT_S = 24 * 3600;

static void report_health(struct hm_host_service *own, enum hm_health health, const char *why)
{
    hm_check_report(own->check, own->plan.id ? own->plan.id : "", health, why);
}

static void remove_service(struct hm_host *host, struct hm_host_service *own)
{
    if (own->crash == HM_CRASH_OPEN) {
        own->ttl_s = CRASH_REMNANT_S;
        own->expires = hm_module_now(host->ctx) + 1000 * (hm_ms)CRASH_REMNANT_S;
        return;
    }
    hm_host_services_take(&host->settings.services, own);
    hm_host_service_free(own);
}

static const struct hm_host_functions functions = {
    .addr = hm_host_addr,
    .announce = hm_host_announce,
    .report_health = report_health,
    .remove = remove_service,
    .forget_unused_drains = hm_host_forget_unused_drains,
};

void hm_host_extension_start(struct hm_host *host)
{
    HM_LOCAL(hm_buf, error);
    const struct hm_host_extension *extension =
        hm_loader_host_extension ? hm_loader_host_extension(HM_HOST_EXTENSION, &error) : NULL;
    if (extension && strcmp(extension->release, HM_VERSION) != 0) {
        hm_buf_printf(&error, "module " HM_HOST_EXTENSION " is from release %s, not " HM_VERSION,
                      extension->release);
    } else if (extension) {
        host->extension = extension;
        host->extension_state = hm_alloc(1, extension->state_size);
    }
    if (error.size) {
        hm_module_log(host->ctx, HM_LOG_WARN, "module skipped", "reason=\"%.*s\"", HM_TEXT(error));
    }
}

void hm_host_extension_handle(struct hm_host *host, const struct hm_host_request *request)
{
    struct hm_reply reply = {0};
    bool changed = false;
    if (host->extension) {
        reply.status = host->extension->request(host, &functions,
                                                request->message->host_extension_request.body,
                                                request->is_privileged, &changed);
        hm_host_save_temporary(host);
        hm_host_save_announcements(host);
    } else {
        reply.status = HM_WRONG_FEATURE;
        reply.reason = hm_bytes_of_text("this node has not loaded module " HM_HOST_EXTENSION
                                        "; install the module, and restart the node");
    }
    changed = hm_checks_tick(&host->checks, hm_module_now(host->ctx)) || changed;
    if (changed) {
        hm_host_publish(host);
        hm_host_save_check_states(host);
    }
    hm_host_wake(host);
    hm_module_reply(host->ctx, request->token, &reply);
}

void hm_host_extension_fini(struct hm_host *host)
{
    if (host->extension) {
        host->extension->fini(host);
    }
    hm_free(host->extension_state);
}
