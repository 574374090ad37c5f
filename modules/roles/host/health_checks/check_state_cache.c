/* Restores service health after a node restart. Passing services stay in rotation until a check
 * fails, and failing services remain a last resort. This applies only if the node is still the
 * same member. A removed node was offline for long or had crashed, so its services must pass a
 * check first. After a boot, the applications may not have started, so no service is passing. */
#include "core/private_api/boot_calls.h"
#include "modules/roles/host/host.h"

#include <hivemind/system.h>

#define PASSED_CHECKS_FILE "passed"
#define BOOT_FILE          "boot"

/* The values are part of the keys in the file. */
enum saved_state : uint8_t {
    SAVED_PASSING = 0,
    SAVED_FAILING = 1,
    SAVED_STARTING = 2, /* see hm_check_assume_starting */
    SAVED_NOTHING,
};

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
           (!hm_check_waits(service->check) &&
            (hm_check_is_starting(service->check) || !hm_check_is_closed(service->check)));
}

static enum saved_state state_of(const struct hm_check *check)
{
    if (hm_check_health(check) == HM_HEALTH_PASSING) {
        return SAVED_PASSING;
    }
    return hm_check_is_starting(check) ? SAVED_STARTING : SAVED_FAILING;
}

/* Returns the file key for a service in this state. A container's key changes with every
 * boot, because its port may then belong to another container. */
static struct hm_name key_of(const struct hm_host *host, const struct hm_host_service *own,
                             enum saved_state state)
{
    uint64_t start = hm_host_container(own) ? host->machine_start : 0;
    return hm_host_service_key(own, start + (own->service.checked ? state : 0));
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
                key_of(host, own, state_of(own->check)), own->service.port};
        }
    }
    hm_host_save_if_changed(host, PASSED_CHECKS_FILE, &message, &host->saved_check_states);
    hm_free(passed->services);
    if (host->has_booted) {
        host->has_booted = false;
        hm_boot_file_save(host->ctx, BOOT_FILE, host->machine_start);
    }
}

/* A service without an explicit check is saved only to record that its port was once open. */
static enum saved_state find_saved_state(const struct hm_host *host,
                                         const struct hm_node_passed *passed,
                                         const struct hm_host_service *own)
{
    for (enum saved_state state = SAVED_PASSING; state < SAVED_NOTHING; state++) {
        const struct hm_name key = key_of(host, own, state);
        if (HM_FIND(passed->services, passed->services_count, saved,
                    saved->port == own->service.port && hm_name_equal_nocase(&saved->name, &key))) {
            return own->service.checked ? state : SAVED_FAILING;
        }
    }
    return SAVED_NOTHING;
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
        const enum saved_state before = find_saved_state(host, passed, own);
        if (before == SAVED_NOTHING) {
            continue;
        }
        if (own->service.checked && joined == 0) {
            host->undecided = true;
        } else if (!own->service.checked || passed->joined == joined) {
            if (before == SAVED_STARTING || (host->has_booted && before == SAVED_PASSING)) {
                hm_check_assume_starting(own->check);
            } else {
                hm_check_assume_health(own->check, before == SAVED_PASSING ? HM_HEALTH_PASSING
                                                                           : HM_HEALTH_FAILING);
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
