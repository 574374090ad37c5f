/* Drain state. A service stays drained until `undrain`, even across node restarts, so that a
 * machine under maintenance does not return to service automatically. */
#include "modules/roles/host/host.h"

#include <stdlib.h>
#include <unistd.h>

#define DRAINED_FILE "drained"

/* Finds a service among those whose state differs from `drain_all`. NULL: it is not there. */
static struct hm_drained_service *find_exception(const struct hm_host *host,
                                                 const struct hm_host_service *own)
{
    struct hm_name key = hm_host_service_key(own, 0);
    return HM_FIND(host->exceptions, host->exceptions_count, each,
                   each->port == own->service.port && hm_name_equal_nocase(&each->name, &key));
}

bool hm_host_is_drained(const struct hm_host *host, const struct hm_host_service *own)
{
    return host->drain_all != (find_exception(host, own) != NULL);
}

bool hm_host_is_machine_shutting_down(void)
{
    const char *directory = getenv("RUNTIME_DIRECTORY");
    char path[200];
    snprintf(path, sizeof path, "%s/machine-ends", directory ? directory : "");
    return directory && access(path, F_OK) == 0;
}

/* Persists the drain state, except during a shutdown: that drain must end with the reboot. */
static void persist_drains(struct hm_host *host)
{
    if (hm_host_is_machine_shutting_down()) {
        return;
    }
    struct hm_message message =
        HM_MSG(node_drained, .all = host->drain_all, .exceptions = host->exceptions,
               .exceptions_count = host->exceptions_count);
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &message);
    hm_module_save_file(host->ctx, DRAINED_FILE, hm_buf_view(&bytes));
}

void hm_host_drain_all(struct hm_host *host, bool draining, bool keeps)
{
    host->drain_all = draining;
    host->exceptions_count = 0;
    if (keeps) {
        persist_drains(host);
    }
}

void hm_host_set_drained(struct hm_host *host, const struct hm_host_service *own, bool draining)
{
    struct hm_drained_service *exception = find_exception(host, own);
    if (hm_host_is_drained(host, own) == draining) {
        return;
    }
    if (exception) {
        *exception = host->exceptions[--host->exceptions_count];
    } else {
        /* The list may contain services that no longer exist, so evict the oldest entry. */
        if (host->exceptions_count == HM_HOST_SERVICES_MAX) {
            HM_REMOVE(host->exceptions, host->exceptions_count, 0, 1);
        }
        HM_APPEND(host->exceptions, host->exceptions_count) =
            (struct hm_drained_service){hm_host_service_key(own, 0), own->service.port};
    }
    persist_drains(host);
}

void hm_host_forget_unused_drains(struct hm_host *host, const struct hm_name *name)
{
    const struct hm_host_services *services = &host->settings.services;
    for (size_t i = host->exceptions_count; i-- > 0;) {
        const struct hm_service like = {.name = *name, .port = host->exceptions[i].port};
        if (hm_name_equal_nocase(name, &host->exceptions[i].name) &&
            !hm_host_services_find(services, &like)) {
            HM_REMOVE(host->exceptions, host->exceptions_count, i, 1);
            persist_drains(host);
        }
    }
}

void hm_host_load_drains(struct hm_host *host)
{
    struct hm_bytes bytes = hm_module_load_file(host->ctx, DRAINED_FILE);
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(bytes, HM_MSG_node_drained, &arena, &message) == HM_OK) {
        const struct hm_node_drained *drained = &message.node_drained;
        host->drain_all = drained->all;
        for (uint32_t i = 0; i < drained->exceptions_count; i++) {
            HM_APPEND(host->exceptions, host->exceptions_count) = drained->exceptions[i];
        }
    }
}
