/* Delays the reports of announce and undrain until the health checks of the affected instances have
 * a result, so that a report is OK only if the instances receive traffic. */
#include "core/private_api/host_calls.h"
#include "core/service/instance_selector.h"
#include "core/wire/service_refusals.h"
#include "modules/roles/host/block_checks.h"
#include "modules/roles/host/host.h"

/* Further requests are answered with the current health, without a wait. */
#define HEALTH_WAITS_MAX 256u
/* Maximum duration of a request; below the time limit for a reply. */
#define WAIT_MS_MAX 50000u
/* Minimum time for other nodes to learn of an undrain, after the check has passed. */
#define REPORT_MS 1000u

struct hm_health_wait {
    uint64_t token;
    bool is_undrain;
    bool is_published;
    bool has_retained_vhosts;           /* see hm_host_note_retained_vhosts() */
    struct hm_change_instance selector; /* only the service, port, address and timeout are set */
    struct hm_addr addr;                /* address for the report; none: several instances */
    char *warning;                      /* owned; NULL: none */
    hm_ms since;
    hm_ms until;
};

/* The undrain of the machine does not concern an instance that stays drained. */
static bool is_awaited(const struct hm_host *host, const struct hm_health_wait *wait,
                       const struct hm_host_service *instance)
{
    return hm_host_is_selected(host, instance, &wait->selector) &&
           (wait->selector.service.size || !hm_host_is_drained_by_name(host, instance));
}

/* Returns the first instance of the request for which `matches` is true, or NULL. */
static const struct hm_host_service *find_instance(const struct hm_host *host,
                                                   const struct hm_health_wait *wait,
                                                   bool (*matches)(const struct hm_host_service *))
{
    struct hm_host_service **found =
        HM_FIND(host->settings.services.items, host->settings.services.count, instance,
                matches(*instance) && is_awaited(host, wait, *instance));
    return found ? *found : NULL;
}

static bool is_any(const struct hm_host_service *)
{
    return true;
}

static bool is_undrain_pending(const struct hm_host_service *instance)
{
    return hm_check_waits(instance->check);
}

static bool is_result_pending(const struct hm_host_service *instance)
{
    /* After the report, `announce` sends HM_LOST_PORT_REQUEST. */
    return instance->history.comparison == HM_PORT_COMPARISON_RUNNING ||
           (!instance->service.draining && (hm_check_is_result_pending(instance->check) ||
                                            hm_check_is_result_pending(instance->block_check)));
}

static bool awaits_connection(const struct hm_host_service *instance)
{
    return hm_check_awaits_connection(instance->check);
}

static bool is_unready(const struct hm_host_service *instance)
{
    return instance->service.draining || instance->history.is_displaced ||
           hm_host_service_lacks_port(instance) || hm_check_find_not_passing(instance->check);
}

static void describe_unready(const struct hm_host *host, const struct hm_host_service *instance,
                             struct hm_buf *out)
{
    const struct hm_service *service = &instance->service;
    if (service->draining) {
        hm_buf_printf(out,
                      "%s is drained and receives no new requests until you run `hivemind undrain",
                      service->name.text);
        if (hm_host_is_drained_by_name(host, instance)) {
            const struct hm_change_instance selector = hm_host_selector_of(host, instance);
            hm_put_u8(out, ' ');
            hm_instance_selector_write(&selector, out);
        }
        hm_put_u8(out, '`');
        return;
    }
    if (instance->history.is_displaced) {
        hm_buf_printf(out, "%s receives no requests, because a container has taken port %u",
                      service->name.text, service->port);
        return;
    }
    if (hm_host_service_lacks_port(instance)) {
        hm_buf_printf(out, "%s receives no requests, because ", service->name.text);
        (void)hm_host_service_describe_closed_ports(instance, out);
        return;
    }
    const char *failure = hm_check_failure_reason(hm_check_find_not_passing(instance->check));
    hm_buf_printf(out, "%s on port %u %s%s", service->name.text, service->port,
                  *failure ? "is failing its health check: "
                           : "has not passed its health check yet",
                  failure);
}

static void report_change(struct hm_host *host, const struct hm_health_wait *wait)
{
    HM_LOCAL(hm_buf, reason);
    const struct hm_host_service *unready = find_instance(host, wait, is_unready);
    if (unready) {
        describe_unready(host, unready, &reason);
    } else if (wait->selector.service.size && !find_instance(host, wait, is_any)) {
        hm_buf_printf(&reason, "%s was withdrawn before its health check finished",
                      wait->selector.service.text);
    }
    bool is_ready = reason.size == 0;
    if (wait->has_retained_vhosts) {
        hm_buf_printf(&reason, "%s" HM_VHOSTS_ARE_KEPT, reason.size ? "; " : "");
    }
    if (wait->warning) {
        hm_buf_printf(&reason, "%s%s", reason.size ? "; " : "", wait->warning);
    }
    uint32_t waited_ms = (uint32_t)(hm_module_now(host->ctx) - wait->since);
    uint32_t left_ms = wait->selector.timeout_ms - hm_min(waited_ms, wait->selector.timeout_ms);
    const struct hm_host_change change = {
        /* Publishing an unchanged config again would resubmit rejected virtual hosts. */
        .version = host->version ? host->version : hm_host_publish(host),
        .service = wait->selector.service,
        .addr = wait->addr,
        .timeout_ms = wait->is_undrain && waited_ms ? hm_max(left_ms, REPORT_MS) : left_ms,
        .waited_ms = waited_ms,
        .is_unready = !is_ready,
        .warning = reason.size ? hm_buf_text(&reason) : NULL,
    };
    hm_module_report_change(host->ctx, wait->token, &change);
}

static void refuse_undrain(struct hm_host *host, uint64_t token,
                           const struct hm_host_service *instance)
{
    HM_LOCAL(hm_buf, reason);
    const char *failure = hm_check_failure_reason(hm_check_find_not_passing(instance->check));
    hm_buf_printf(
        &reason, "service %s on port %u receives no traffic until its health check passes%s%s",
        instance->service.name.text, instance->service.port, *failure ? ": " : "", failure);
    hm_module_reply(host->ctx, token,
                    &(struct hm_reply){.status = HM_TIMEOUT, .reason = hm_buf_view(&reason)});
}

/* Returns true if the wait has ended. The request is then answered, and `wait` owns nothing. */
static bool try_to_finish(struct hm_host *host, struct hm_health_wait *wait)
{
    if (!wait->is_published) {
        /* Otherwise DNS would briefly return a port that refuses connections. */
        if (hm_module_now(host->ctx) < wait->until &&
            (find_instance(host, wait, awaits_connection) || hm_block_checks_are_pending(host))) {
            return false;
        }
        hm_host_publish(host);
        wait->is_published = true;
    }
    const struct hm_host_service *held =
        wait->is_undrain ? find_instance(host, wait, is_undrain_pending) : NULL;
    if (hm_module_now(host->ctx) < wait->until &&
        (held || find_instance(host, wait, is_result_pending))) {
        return false;
    }
    if (held) {
        refuse_undrain(host, wait->token, held);
    } else {
        report_change(host, wait);
    }
    hm_free(wait->warning);
    return true;
}

void hm_host_report_after_checks(struct hm_host *host, const struct hm_host_request *request,
                                 const struct hm_change_instance *selector,
                                 const struct hm_addr *addr, const char *warning)
{
    hm_ms now = hm_module_now(host->ctx);
    uint32_t timeout_ms = hm_min(selector->timeout_ms, WAIT_MS_MAX);
    struct hm_health_wait wait = {
        .token = request->token,
        .is_undrain = request->message->kind != HM_MSG_announce,
        .selector = {.service = selector->service,
                     .port = selector->port,
                     .address = selector->address,
                     .timeout_ms = timeout_ms},
        .addr = *addr,
        .warning = hm_copy_text(warning),
        .since = now,
        .until = now,
    };
    if (host->health_wait_count < HEALTH_WAITS_MAX) {
        /* An announcement must still have time to commit the result of the check. */
        wait.until += wait.is_undrain ? timeout_ms : timeout_ms / 2;
    }
    HM_EACH(host->settings.services.items, host->settings.services.count, instance) {
        if (hm_host_is_selected(host, *instance, selector)) {
            hm_check_request_result((*instance)->check, timeout_ms);
            hm_check_request_result((*instance)->block_check, timeout_ms);
        }
    }
    if (!try_to_finish(host, &wait)) {
        HM_APPEND(host->health_waits, host->health_wait_count) = wait;
    }
    hm_host_save_temporary(host);
    hm_host_wake(host);
}

void hm_host_note_retained_vhosts(struct hm_host *host, const struct hm_name *service)
{
    HM_EACH(host->health_waits, host->health_wait_count, wait) {
        if (!wait->is_undrain && hm_name_equal_nocase(&wait->selector.service, service)) {
            wait->has_retained_vhosts = true;
        }
    }
}

void hm_host_tick_health_waits(struct hm_host *host)
{
    for (size_t i = host->health_wait_count; i-- > 0;) {
        if (try_to_finish(host, &host->health_waits[i])) {
            host->health_waits[i] = host->health_waits[--host->health_wait_count];
        }
    }
}

hm_ms hm_host_health_waits_deadline(const struct hm_host *host)
{
    return HM_MIN_OF(host->health_waits, host->health_wait_count, wait, wait->until);
}

void hm_host_free_health_waits(struct hm_host *host)
{
    HM_FREE_ALL(host->health_waits, host->health_wait_count, wait, hm_free(wait->warning));
}
