/* Restores service health after a node restart. Passing services stay in rotation until a check
 * fails, and failing services remain a last resort. This applies only if the node is still the
 * same member. A removed node was offline for long or had crashed, so its services must pass a
 * check first. After a boot, the applications may not have started, so no service is passing. */
#include "core/private_api/boot_calls.h"
#include "modules/roles/host/host.h"

#include <hivemind/system.h>

#define PASSED_CHECKS_FILE "passed"
#define BOOT_FILE          "boot"

void hm_host_save_if_changed(struct hm_host *host, const char *file,
                             const struct hm_message *message, struct hm_buf *stored)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    if (!hm_bytes_equal(hm_buf_view(&bytes), hm_buf_view(stored))) {
        hm_module_save_file(host->ctx, file, hm_buf_view(&bytes));
        hm_buf_set(stored, hm_buf_view(&bytes));
    }
}

/* Returns true if the service's health should be persisted. This includes a port that was once
 * open, which fails until it reopens. */
static bool is_to_keep(const struct hm_host_service *service)
{
    if (!service->check || hm_check_health(service->check) == HM_HEALTH_UNKNOWN) {
        return false;
    }
    return !service->service.checked ||
           (!hm_check_waits(service->check) && !hm_check_is_closed(service->check));
}

/* Returns the file key for a service with this health. A container's key changes with every
 * boot, because its port may then belong to another container. */
static struct hm_name key_of(const struct hm_host *host, const struct hm_host_service *own,
                             enum hm_health health)
{
    uint64_t start = hm_host_container(own) ? host->machine_start : 0;
    return hm_host_service_key(own, start + (own->service.checked && health != HM_HEALTH_PASSING));
}

void hm_host_save_check_states(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    struct hm_message message = HM_MSG(node_passed);
    struct hm_node_passed *passed = &message.node_passed;
    passed->joined = hm_module_join_index(host->ctx);
    if (host->undecided || passed->joined == 0) {
        return;
    }
    passed->services = hm_alloc(services->count + 1, sizeof *passed->services);
    for (size_t i = 0; i < services->count; i++) {
        const struct hm_host_service *own = services->items[i];
        if (is_to_keep(own)) {
            passed->services[passed->services_count++] = (struct hm_passed_service){
                key_of(host, own, hm_check_health(own->check)), own->service.port};
        }
    }
    hm_host_save_if_changed(host, PASSED_CHECKS_FILE, &message, &host->saved_check_states);
    hm_free(passed->services);
    if (host->has_booted) {
        host->has_booted = false;
        hm_boot_file_save(host->ctx, BOOT_FILE, host->machine_start);
    }
}

/* Restores the health from before the restart. Services with an explicit check are restored only
 * if `joined` matches the stored join index; 0 means that it is not known yet. */
static void restore_previous_health(struct hm_host *host, uint64_t joined)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_node_passed *passed = &message.node_passed;
    bool is_decoded = hm_message_decode_only(hm_buf_view(&host->saved_check_states),
                                             HM_MSG_node_passed, &arena, &message) == HM_OK;
    for (size_t i = 0; is_decoded && i < host->settings.services.count; i++) {
        const struct hm_host_service *own = host->settings.services.items[i];
        enum hm_health before = HM_HEALTH_UNKNOWN;
        for (enum hm_health one = HM_HEALTH_PASSING; one <= HM_HEALTH_FAILING; one++) {
            struct hm_name key = key_of(host, own, one);
            bool is_saved = HM_FIND(passed->services, passed->services_count, saved,
                                    saved->port == own->service.port &&
                                        hm_name_equal_nocase(&saved->name, &key));
            if (is_saved) {
                before = one;
            }
        }
        if (before && own->service.checked && joined == 0) {
            host->undecided = true;
        } else if (before && (!own->service.checked || passed->joined == joined)) {
            if (host->has_booted && before == HM_HEALTH_PASSING) {
                hm_check_assume_starting(own->check);
            } else {
                hm_check_assume_health(own->check, before);
            }
        }
    }
}

void hm_host_load_check_states(struct hm_host *host)
{
    struct hm_bytes bytes = hm_module_load_file(host->ctx, PASSED_CHECKS_FILE);
    host->machine_start = hm_boot_id();
    host->has_booted = hm_boot_file_detect_boot(host->ctx, BOOT_FILE, host->machine_start);
    hm_buf_append(&host->saved_check_states, bytes.data, bytes.size);
    restore_previous_health(host, 0);
}

bool hm_host_restore_check_states(struct hm_host *host)
{
    uint64_t joined = hm_module_join_index(host->ctx);
    if (!host->undecided || joined == 0) {
        return !host->undecided;
    }
    host->undecided = false;
    hm_host_restore_temporary(host, joined);
    hm_port_tracker_restore(host);
    restore_previous_health(host, joined);
    /* Start the checks of the restored temporary services. */
    hm_checks_tick(&host->checks, hm_module_now(host->ctx));
    return true;
}
