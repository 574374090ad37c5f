#include "modules/roles/host/block_checks.h"

#include "core/service/tags/files_tag.h"

static constexpr uint32_t attempt_ms = 1000;
static constexpr uint32_t confirmed_status = 204; /* applications return 200 for any path */

/* Does not free the previous check. */
static void start_port_check(struct hm_host *host, struct hm_host_service *own,
                             enum hm_health health)
{
    const struct hm_addr addr = hm_host_addr(host, &own->service);
    const struct hm_check_plan plan = hm_check_plan_default();
    own->block_check = hm_check_new(&host->checks, &plan, &own->service.name, &addr, health);
}

/* Does not free the previous check. */
static void request_name(struct hm_host *host, struct hm_host_service *own)
{
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, HM_BLOCK_SERVICE_PATH "%s", own->service.name.text);
    const struct hm_addr addr = hm_host_addr(host, &own->service);
    const struct hm_check_plan plan = {.path = hm_buf_text(&path),
                                       .status = confirmed_status,
                                       .every_ms = 500,
                                       .timeout_ms = attempt_ms,
                                       .fall = 3,
                                       .rise = 1};
    own->block_check =
        hm_check_new(&host->checks, &plan, &own->service.name, &addr, HM_HEALTH_UNKNOWN);
}

static void begin_first_attempt(struct hm_host *host, struct hm_host_service *own)
{
    request_name(host, own);
    hm_check_request_result(own->block_check, attempt_ms);
    own->confirmation = HM_CONFIRMATION_FIRST_ATTEMPT;
}

static bool has_relay_of_release_3_0(const struct hm_host_service *own)
{
    const struct hm_addr target = hm_tags_relay_target(own->service.tags, own->service.tags_count);
    return own->confirmation == HM_CONFIRMATION_UNNEEDED && !hm_addr_is_none(&target);
}

void hm_block_check_start(struct hm_host *host, struct hm_host_service *own)
{
    if (has_relay_of_release_3_0(own)) {
        /* The relay was open when it was announced, so it counts as closed until the next tick. */
        start_port_check(host, own, HM_HEALTH_UNKNOWN);
        hm_check_assume_health(own->block_check, HM_HEALTH_FAILING);
    } else if (own->confirmation != HM_CONFIRMATION_UNNEEDED) {
        begin_first_attempt(host, own);
    }
}

void hm_block_check_carry_over(struct hm_host *host, const struct hm_host_service *before,
                               struct hm_host_service *after)
{
    const bool was_closed = before && hm_check_is_closed(before->block_check);
    after->block_check = nullptr;
    if (has_relay_of_release_3_0(after)) {
        start_port_check(host, after, was_closed ? HM_HEALTH_FAILING : HM_HEALTH_PASSING);
    } else if (after->confirmation == HM_CONFIRMATION_UNNEEDED) {
        return;
    } else if (before && before->confirmation == HM_CONFIRMATION_RECEIVED && !was_closed) {
        start_port_check(host, after, HM_HEALTH_PASSING);
        after->confirmation = HM_CONFIRMATION_RECEIVED;
    } else {
        begin_first_attempt(host, after);
        if (!before) { /* an entry that moves to another port stays available */
            hm_check_request_result(after->check, attempt_ms);
        }
    }
}

/* Returns true if the state of the confirmation has changed. */
static bool update_confirmation(struct hm_host *host, struct hm_host_service *own)
{
    const enum hm_confirmation before = own->confirmation;
    if (before == HM_CONFIRMATION_UNNEEDED) {
        return false;
    }
    if (before == HM_CONFIRMATION_FIRST_ATTEMPT &&
        (hm_check_is_result_pending(own->block_check) || hm_check_is_result_pending(own->check))) {
        return false;
    }
    if (before == HM_CONFIRMATION_RECEIVED) {
        if (hm_check_is_closed(own->block_check)) {
            hm_check_free(own->block_check);
            request_name(host, own);
            own->confirmation = HM_CONFIRMATION_MISSING;
        }
    } else if (hm_check_health(own->block_check) == HM_HEALTH_PASSING) {
        hm_check_free(own->block_check);
        start_port_check(host, own, HM_HEALTH_PASSING);
        own->confirmation = HM_CONFIRMATION_RECEIVED;
    } else {
        own->confirmation = HM_CONFIRMATION_MISSING;
    }
    return own->confirmation != before;
}

bool hm_block_checks_update(struct hm_host *host)
{
    bool has_changed = false;
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        has_changed |= update_confirmation(host, *own);
    }
    return has_changed;
}

bool hm_block_checks_are_pending(const struct hm_host *host)
{
    return HM_FIND(host->settings.services.items, host->settings.services.count, own,
                   (*own)->confirmation == HM_CONFIRMATION_FIRST_ATTEMPT);
}
