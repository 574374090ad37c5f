/* Handles the announce, withdraw and drain requests from local users and scripts. */
#include "core/private_api/host_calls.h"
#include "core/service/dropped_settings.h"
#include "core/service/name_list.h"
#include "core/service/rule_tags.h"
#include "core/service/tags/internal_tags.h"
#include "core/service/tags/lost_check.h"
#include "core/service/tags/tags.h"
#include "modules/roles/host/block_ports.h"
#include "modules/roles/host/extension.h"
#include "modules/roles/host/host.h"

#include <stdio.h>
#include <string.h>

/* Completes a request with an error status and message. */
__attribute__((format(printf, 4, 5))) static enum hm_status
refuse(struct hm_host *host, const struct hm_host_request *request, enum hm_status status,
       const char *format, ...)
{
    char reason[512];
    HM_FORMAT(reason, format);
    hm_module_reply(host->ctx, request->token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(reason)});
    return HM_OK;
}

/* Publishes a change, and replies once the cluster has applied it. `addr` is the address of the
 * changed instance, or none if there are several. */
static enum hm_status publish_change(struct hm_host *host, const struct hm_host_request *request,
                                     const struct hm_name *service, const struct hm_addr *addr,
                                     uint32_t timeout_ms)
{
    const struct hm_host_change change = {.version = hm_host_publish(host),
                                          .service = *service,
                                          .addr = *addr,
                                          .timeout_ms = timeout_ms};
    hm_host_wake(host);
    hm_module_report_change(host->ctx, request->token, &change);
    hm_host_save_temporary(host);
    return HM_OK;
}

/* Returns true if the announcement's tags are exactly the rules of a service. */
static bool repeats_rules(const struct hm_service *service, const struct hm_announce *requested)
{
    struct hm_label rules[HM_TAGS_MAX];
    uint32_t count = 0;
    return hm_rule_tags_copy(service->tags, service->tags_count, rules, &count) &&
           count == requested->tags_count &&
           !HM_FIND(rules, count, rule,
                    !hm_name_equal(&rule->name, &requested->tags[rule - rules].name));
}

/* Returns true if a configured service already satisfies the announcement. Nothing then changes,
 * except that rejected virtual hosts are claimed again. */
static bool is_declared(const struct hm_service *declared, const struct hm_announce *requested)
{
    bool has_other_tags = requested->tags_count && !repeats_rules(declared, requested);
    if (requested->weight || has_other_tags || requested->ttl_s) {
        return false;
    }
    return !HM_FIND(requested->vhosts, requested->vhosts_count, vhost,
                    !hm_host_service_has_vhost(declared, vhost->name));
}

/* Explains which configuration file or container owns a service that commands cannot change. */
static void explain_holder(const struct hm_host_service *own, const char *instead,
                           struct hm_buf *why)
{
    const char *container = hm_host_container(own);
    hm_buf_printf(why, "service '%s' on port %u is %s %s; %s", own->service.name.text,
                  own->service.port, container ? "managed by" : "declared in",
                  container ? container : own->config_origin,
                  container ? "stop the container, or change its label" : instead);
}

/* Validates the custom address of an announcement. On failure, puts a message in `why`. */
static enum hm_status check_address(const struct hm_host *host, const struct hm_host_service *own,
                                    bool is_privileged, struct hm_buf *why)
{
    bool is_near = hm_addr_reach(&own->address) < hm_addr_reach(hm_module_address(host->ctx));
    if (hm_addr_is_none(&own->address) || (is_privileged && !is_near)) {
        return HM_OK;
    }
    hm_buf_printf(why, "service '%s' at %s: ", own->service.name.text, HM_IP_TEXT(&own->address));
    if (!is_privileged) {
        hm_buf_printf(why,
                      "a custom address requires root, or `address:` in the configuration file");
        return HM_DENIED;
    }
    hm_buf_printf(why, "other machines cannot reach this address");
    return HM_BAD_ARGUMENT;
}

static bool is_successor(const struct hm_service *added, const struct hm_service *old)
{
    return hm_name_equal_nocase(&added->name, &old->name) ||
           HM_FIND(added->vhosts, added->vhosts_count, vhost,
                   hm_host_service_has_vhost(old, vhost->name));
}

/* A new instance ends the crashes of its service, and of the containers that had its sites. */
static void end_crashes(struct hm_host_services *services, const struct hm_service *added)
{
    for (size_t i = services->count; i-- > 0;) {
        struct hm_host_service *old = services->items[i];
        if (hm_host_is_crash_remnant(old) && is_successor(added, &old->service)) {
            hm_host_services_take(services, old);
            hm_host_service_free(old);
        } else if (old->crash == HM_CRASH_OPEN && is_successor(added, &old->service)) {
            old->crash = HM_CRASH_REPLACED;
        }
    }
}

/* Returns true, with a message in `why`, if the service has an invalid check tag that the
 * instance does not have yet. */
static bool has_new_invalid_check(const struct hm_host *host, const struct hm_service *service,
                                  struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_host_service *own = hm_host_services_find(&host->settings.services, service);
    const struct hm_service *before =
        own ? &own->service : hm_host_find_unrestored(host, service, &arena);
    return hm_check_tags_have_new_invalid(service->tags, service->tags_count,
                                          before ? before->tags : nullptr,
                                          before ? before->tags_count : 0, why);
}

static bool is_forbidden(const struct hm_host *host, const struct hm_service *service,
                         struct hm_buf *why)
{
    struct hm_name_list list;
    return hm_module_name_list(host->ctx, &list) &&
           hm_name_list_forbids_service(&list, service, why);
}

static bool has_denied_vhost(const struct hm_host *host, const struct hm_host_service *own,
                             struct hm_buf *why)
{
    return HM_FIND(own->service.vhosts, own->service.vhosts_count, vhost,
                   hm_module_vhost_is_denied(host->ctx, vhost->name, why));
}

struct hm_host_service *hm_host_announce(struct hm_host *host, const struct hm_service *service,
                                         bool is_privileged, enum hm_status *status,
                                         struct hm_buf *why)
{
    struct hm_host_services *services = &host->settings.services;
    if (!hm_host_service_is_valid(service, why) || has_new_invalid_check(host, service, why)) {
        *status = HM_BAD_ARGUMENT;
        return NULL;
    }
    if (is_forbidden(host, service, why)) {
        *status = HM_DENIED;
        return NULL;
    }
    struct hm_host_service *before = hm_host_services_find(services, service);
    struct hm_host_service *own = hm_host_service_new(service, NULL, NULL);
    bool is_new = !before || hm_host_is_crash_remnant(before);
    const char *holder = is_new ? NULL : hm_host_container(before);
    const char *container = hm_host_container(own);
    *status = check_address(host, own, is_privileged, why);
    if (*status == HM_OK) {
        *status = hm_block_ports_check(host, own, before, why);
    }
    if (*status != HM_OK) {
        ; /* `why` has the reason */
    } else if (before && (before->config_origin ||
                          (holder && !(container && strcmp(holder, container) == 0)))) {
        explain_holder(before, "edit that file and reload", why);
        *status = HM_EXISTS;
    } else if (has_denied_vhost(host, own, why)) {
        *status = HM_NAME_TAKEN;
    } else {
        if (before) {
            hm_host_services_take(services, before);
        }
        if (!hm_host_services_have_room(services, service, why)) {
            *status = HM_TOO_LARGE;
            if (before) {
                hm_host_services_add(services, before);
            }
        }
    }
    if (*status != HM_OK) {
        hm_host_service_free(own);
        return NULL;
    }
    hm_host_carry_over(host, is_new ? NULL : before, own);
    if (before) {
        hm_host_service_free(before);
    }
    if (is_new) {
        end_crashes(services, &own->service);
    }
    hm_host_services_add(services, own);
    return own;
}

/* Returns the announcement that describes an instance. The result borrows the instance's lists. */
static struct hm_announce announcement_of(const struct hm_host_service *instance)
{
    const struct hm_service *service = &instance->service;
    return (struct hm_announce){.service = service->name,
                                .port = service->port,
                                .weight = service->weight,
                                .tags = service->tags,
                                .tags_count = service->tags_count,
                                .vhosts = service->vhosts,
                                .vhosts_count = service->vhosts_count,
                                .ttl_s = instance->ttl_s};
}

/* Appends a warning about the settings of `before` that the announcement omits, if there are any.
 */
static void describe_dropped_settings(const struct hm_host_service *before,
                                      const struct hm_announce *requested, bool are_sites_declared,
                                      struct hm_buf *out)
{
    HM_LOCAL(hm_buf, settings);
    const struct hm_announce previous = announcement_of(before);
    hm_dropped_settings_describe(&previous, requested, are_sites_declared, &settings);
    if (hm_service_has_lost_check(&before->service) &&
        !HM_FIND(requested->tags, requested->tags_count, tag,
                 hm_check_tag_has_prefix(tag->name.text))) {
        hm_buf_printf(out,
                      "%s on port %u now receives traffic without the health check that it had "
                      "before the restore. Announce it again with --check%s",
                      requested->service.text, requested->port, settings.size ? "; " : "");
    }
    hm_buf_append_text(out, hm_buf_text(&settings));
}

static enum hm_status handle_announce(struct hm_host *host, const struct hm_host_request *request,
                                      const struct hm_announce *requested, bool are_sites_declared)
{
    const struct hm_service service = {
        .name = requested->service,
        .port = requested->port,
        .weight = requested->weight ? requested->weight : HM_HOST_WEIGHT_DEFAULT,
        .tags = requested->tags,
        .tags_count = requested->tags_count,
        .vhosts = requested->vhosts,
        .vhosts_count = requested->vhosts_count,
    };
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, dropped);
    enum hm_status status;
    struct hm_host_service *before = hm_host_services_find(&host->settings.services, &service);
    if (before && hm_host_is_crash_remnant(before)) {
        before = NULL;
    }
    if (before && !before->config_origin) {
        describe_dropped_settings(before, requested, are_sites_declared, &dropped);
    } else if (before && before->dropped_ttl_s) {
        hm_buf_printf(&dropped,
                      "%s on port %u has lost --ttl %us and no longer expires, because the "
                      "configuration now defines the service",
                      service.name.text, service.port, before->dropped_ttl_s);
        before->dropped_ttl_s = 0;
    }
    if (!before || !before->config_origin || !is_declared(&before->service, requested)) {
        struct hm_host_service *own =
            hm_host_announce(host, &service, request->is_privileged, &status, &why);
        if (!own) {
            return refuse(host, request, status, "%s", hm_buf_text(&why));
        }
        if (requested->ttl_s) {
            own->ttl_s = requested->ttl_s;
            own->expires = hm_module_now(host->ctx) + 1000 * (hm_ms)requested->ttl_s;
        }
        hm_buf_clear(&host->announced); /* force a write, even after a failure */
        hm_host_save_announcements(host);
        hm_checks_tick(&host->checks,
                       hm_module_now(host->ctx)); /* publish the first result immediately */
    } else if (before->is_generated && is_forbidden(host, &before->service, &why)) {
        return refuse(host, request, HM_DENIED, "%s", hm_buf_text(&why));
    } else if (before->is_generated && has_denied_vhost(host, before, &why)) {
        return refuse(host, request, HM_NAME_TAKEN, "%s", hm_buf_text(&why));
    }
    struct hm_addr addr = hm_host_addr(host, &service);
    if (request->message->kind != HM_MSG_announce) {
        return publish_change(host, request, &service.name, &addr, requested->timeout_ms);
    }
    hm_port_history_renew(&hm_host_services_find(&host->settings.services, &service)->history);
    const struct hm_change_instance selector = {.service = service.name,
                                                .port = service.port,
                                                .address = addr,
                                                .timeout_ms = requested->timeout_ms};
    hm_host_report_after_checks(host, request, &selector, &addr,
                                dropped.size ? hm_buf_text(&dropped) : NULL);
    return HM_OK;
}

static enum hm_status handle_announce_message(struct hm_host *host,
                                              const struct hm_host_request *request)
{
    struct hm_announce announce = request->message->announce;
    bool are_sites_declared =
        announce.tags_count &&
        hm_name_is(&announce.tags[announce.tags_count - 1].name, HM_DECLARED_SITES_TAG);
    if (are_sites_declared) {
        announce.tags_count--;
    }
    return handle_announce(host, request, &announce, are_sites_declared);
}

/* Returns the last service that matches the request, or NULL. */
static const struct hm_host_service *find_selected(const struct hm_host *host,
                                                   const struct hm_change_instance *requested)
{
    const struct hm_host_service *found = NULL;
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        if (hm_host_is_selected(host, *own, requested)) {
            found = *own;
        }
    }
    return found;
}

/* Refuses the name of an unknown service and suggests similar ones. */
static enum hm_status refuse_unknown(struct hm_host *host, const struct hm_host_request *request,
                                     const struct hm_change_instance *requested)
{
    HM_LOCAL(hm_buf, all);
    char port[16] = "";
    if (requested->port) {
        snprintf(port, sizeof port, " on port %u", requested->port);
    }
    for (size_t i = 0; i < host->settings.services.count && all.size < 250; i++) {
        hm_host_service_list(host->settings.services.items[i], &all);
    }
    return refuse(host, request, HM_NOT_FOUND, "service '%s'%s is not registered on this host%s%s",
                  requested->service.text, port,
                  all.size ? "; registered services: " : ", which has no services",
                  hm_buf_text(&all));
}

/* Re-announces a service with new tags. */
static enum hm_status set_tags(struct hm_host *host, const struct hm_host_request *request,
                               const struct hm_host_service *own,
                               const struct hm_change_instance *requested)
{
    struct hm_announce announce = announcement_of(own);
    announce.tags = requested->tags;
    announce.tags_count = requested->tags_count;
    announce.timeout_ms = requested->timeout_ms;
    return handle_announce(host, request, &announce, false);
}

/* A container's service may be changed if
 * the container may be gone along with its engine: its port is closed, it has had no report
 * since startup, or it has a custom address whose port cannot be checked. */
bool hm_host_is_fixed(const struct hm_host_service *own)
{
    if (hm_host_is_crash_remnant(own)) {
        return false;
    }
    return own->config_origin ||
           (hm_host_container(own) && hm_addr_is_none(&own->address) &&
            !hm_check_is_closed(own->check) && hm_check_health(own->check) != HM_HEALTH_UNKNOWN);
}

static enum hm_status handle_withdraw(struct hm_host *host, const struct hm_host_request *request,
                                      const struct hm_change_instance *requested)
{
    struct hm_host_services *services = &host->settings.services;
    const struct hm_host_service *declared = NULL;
    size_t announced = 0;
    for (size_t i = 0; i < services->count; i++) {
        const struct hm_host_service *own = services->items[i];
        if (hm_host_is_selected(host, own, requested)) {
            if (!hm_host_is_fixed(own)) {
                announced++;
            } else if (!declared) {
                declared = own;
            }
        }
    }
    if (announced == 0) {
        HM_LOCAL(hm_buf, why);
        explain_holder(declared,
                       declared->is_generated ? "run `hivemind withdraw` with sudo, or drain it"
                                              : "remove it from that file and reload, or drain it",
                       &why);
        return refuse(host, request, HM_DENIED, "%s", hm_buf_text(&why));
    }
    hm_host_end_absent_drains(host, requested);
    bool has_persistent = false;
    struct hm_addr addr = {0};
    for (size_t i = services->count; i > 0; i--) {
        struct hm_host_service *own = services->items[i - 1];
        if (!hm_host_is_fixed(own) && hm_host_is_selected(host, own, requested)) {
            has_persistent = has_persistent || own->expires == HM_NEVER;
            /* Record the address if only one instance is withdrawn. */
            if (announced == 1) {
                addr = hm_host_addr(host, &own->service);
            }
            hm_host_forget_drain(host, own);
            hm_host_services_take(services, own);
            hm_host_service_free(own);
        }
    }
    if (has_persistent) {
        hm_host_save_announcements(host);
    }
    return publish_change(host, request, &requested->service, &addr, requested->timeout_ms);
}

/* ---- drain ---- */

/* An undrained service must pass a new check, because an application that was stopped while it was
 * drained may not be up yet. */
static void set_draining(struct hm_host_service *own, bool draining)
{
    hm_check_wait(own->check, !draining && (own->service.draining || hm_check_waits(own->check)));
    own->service.draining = draining;
}

static enum hm_status handle_drain(struct hm_host *host, const struct hm_host_request *request,
                                   const struct hm_change_instance *requested)
{
    const struct hm_host_services *services = &host->settings.services;
    const bool draining = requested->what == HM_DRAIN;
    struct hm_addr addr = {0}; /* address of the instance, if only one matches */
    size_t matching = 0;
    if (requested->service.size == 0) {
        /* An autoscaler's drain (no token) is not persisted, because it may restart the machine
         * later. */
        hm_host_drain_all(host, (enum hm_instance_change)requested->what, request->token);
    } else if (!draining) {
        hm_host_end_absent_drains(host, requested);
    }
    for (size_t i = 0; i < services->count; i++) {
        struct hm_host_service *own = services->items[i];
        if (!hm_host_is_selected(host, own, requested)) {
            continue;
        }
        if (requested->service.size) {
            hm_host_set_drained(host, own, draining);
            addr = matching++ ? (struct hm_addr){0} : hm_host_addr(host, &own->service);
        }
        set_draining(own, hm_host_is_drained(host, own));
    }
    if (!draining) {
        hm_host_report_after_checks(host, request, requested, &addr, NULL);
        return HM_OK;
    }
    return publish_change(host, request, &requested->service, &addr, requested->timeout_ms);
}

/* ---- checks ---- */

#define STATES_MAX 64u

/* Applies a TTL check update. Most updates are heartbeats that change nothing, and get an
 * immediate reply. */
static enum hm_status handle_check_update(struct hm_host *host,
                                          const struct hm_host_request *request,
                                          const struct hm_host_service *own,
                                          const struct hm_change_instance *reported)
{
    char id[HM_TAG_BYTES_MAX + 1];
    char why[256];
    snprintf(id, sizeof id, "%.*s", HM_TEXT(reported->id));
    snprintf(why, sizeof why, "%.*s", HM_TEXT(reported->why));
    struct hm_check *check = own->check;
    enum hm_health before = check ? hm_check_health(check) : HM_HEALTH_UNKNOWN;
    bool passes = reported->what == HM_REPORT_PASSING;
    if (!hm_check_report(check, id, passes ? HM_HEALTH_PASSING : HM_HEALTH_FAILING, why)) {
        return refuse(
            host, request, HM_NOT_FOUND,
            "service '%s' on port %u has no TTL check '%s'; register the service with such a check",
            reported->service.text, reported->port, id);
    }
    if (hm_check_health(check) != before) {
        hm_host_save_check_states(host);
        struct hm_addr addr = hm_host_addr(host, &own->service);
        return publish_change(host, request, &reported->service, &addr, reported->timeout_ms);
    }
    hm_host_wake(host);
    hm_module_reply(host->ctx, request->token, &(struct hm_reply){.status = HM_OK});
    return HM_OK;
}

static enum hm_status reply_with_checks(struct hm_host *host, const struct hm_host_request *request)
{
    const struct hm_change_instance intended = {.service = request->message->checks_query.service};
    struct hm_check_state states[STATES_MAX];
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply = HM_MSG(checks_reply, .checks = states);
    uint32_t *count = &reply.checks_reply.checks_count;
    for (size_t i = 0; i < host->settings.services.count && *count < STATES_MAX; i++) {
        const struct hm_host_service *own = host->settings.services.items[i];
        if (!hm_host_is_selected(host, own, &intended)) {
            continue;
        }
        if (hm_host_is_crash_remnant(own)) {
            HM_LOCAL(hm_buf, reason);
            hm_buf_printf(&reason,
                          "%s, and was removed. Start a new container, or withdraw the service",
                          *own->exit_report ? own->exit_report
                                            : "the container has stopped with a nonzero exit code");
            states[(*count)++] = (struct hm_check_state){
                own->service.name, own->service.port, hm_arena_copy(&arena, hm_buf_view(&reason))};
            continue;
        }
        if (own->history.is_displaced) {
            states[(*count)++] = (struct hm_check_state){
                own->service.name, own->service.port,
                hm_bytes_of_text("a container of another service has taken the port. Withdraw "
                                 "this service, or announce it again")};
        }
        HM_LOCAL(hm_buf, closed);
        if (*count < STATES_MAX && hm_host_service_describe_closed_ports(own, &closed)) {
            states[(*count)++] = (struct hm_check_state){
                own->service.name, own->service.port, hm_arena_copy(&arena, hm_buf_view(&closed))};
            continue;
        }
        const struct hm_check *check = own->check;
        for (; check && *count < STATES_MAX; check = hm_check_next(check)) {
            if (*hm_check_failure_reason(check)) {
                states[(*count)++] =
                    (struct hm_check_state){own->service.name, own->service.port,
                                            hm_bytes_of_text(hm_check_failure_reason(check))};
            }
        }
    }
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &reply);
    hm_module_reply_message(host->ctx, request->token, hm_buf_view(&bytes));
    return HM_OK;
}

static enum hm_status change_instance(struct hm_host *host, const struct hm_host_request *request,
                                      const struct hm_change_instance *requested)
{
    const struct hm_host_service *own = find_selected(host, requested);
    bool is_drain_change = requested->what <= HM_DRAIN || requested->what == HM_UNDRAIN_ALL;
    bool is_all = is_drain_change && hm_addr_is_none(&requested->address);
    bool ends_drains = requested->what == HM_UNDRAIN || requested->what == HM_WITHDRAW;
    if (!own && ends_drains && hm_host_end_absent_drains(host, requested)) {
        return publish_change(host, request, &requested->service, &(struct hm_addr){},
                              requested->timeout_ms);
    }
    if (requested->service.size ? !own : !is_all) {
        return refuse_unknown(host, request, requested);
    }
    if (is_drain_change) {
        return handle_drain(host, request, requested);
    }
    switch (requested->what) {
    case HM_SET_TAGS:
        return set_tags(host, request, own, requested);
    case HM_WITHDRAW:
        return handle_withdraw(host, request, requested);
    default:
        return handle_check_update(host, request, own, requested);
    }
}

enum hm_status hm_host_apply_request(struct hm_host *host, const struct hm_host_request *request)
{
    const struct hm_withdraw *withdrawn = &request->message->withdraw;
    const struct hm_drain *drained = &request->message->drain;
    switch ((int)request->message->kind) {
    case HM_MSG_announce:
        return handle_announce_message(host, request);
    case HM_MSG_host_extension_request:
        hm_host_extension_handle(host, request);
        return HM_OK;
    case HM_MSG_withdraw:
        return change_instance(host, request,
                               &(struct hm_change_instance){.service = withdrawn->service,
                                                            .port = withdrawn->port,
                                                            .what = HM_WITHDRAW,
                                                            .timeout_ms = withdrawn->timeout_ms});
    case HM_MSG_drain:
        return change_instance(host, request,
                               &(struct hm_change_instance){.service = drained->service,
                                                            .what = drained->draining,
                                                            .timeout_ms = drained->timeout_ms});
    case HM_MSG_change_instance:
        return change_instance(host, request, &request->message->change_instance);
    case HM_MSG_checks_query:
        return reply_with_checks(host, request);
    default:
        return HM_NOT_FOUND;
    }
}

enum hm_status hm_host_request(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct hm_message message;
    hm_request_message(request, &bytes);
    enum hm_status status = hm_message_decode_first(hm_buf_view(&bytes), &arena, &message);
    if (status == HM_OK) {
        struct hm_host_request decoded = {&message, hm_request_token(request),
                                          hm_request_is_privileged(request)};
        status = hm_host_apply_request(hm_module_state(ctx), &decoded);
    }
    return status;
}
