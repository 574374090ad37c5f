/* Role host: publishes the services of this machine, and their health. */
#include "core/private_api/host_calls.h"
#include "core/private_api/host_services.h"
#include "core/private_api/notice_calls.h"
#include "core/service/instance_key.h"
#include "core/service/name_list.h"
#include "core/service/rule_tags.h"
#include "core/service/tags/expiry_tag.h"
#include "core/service/tags/lost_check.h"
#include "core/service/tags/relay_tag.h"
#include "core/service/tags/shutdown_tag.h"
#include "core/service/tags/tags.h"
#include "core/service/tags/ttl_tag.h"
#include "core/wire/feature.h"
#include "core/wire/instance_state_requests.h"
#include "core/wire/legacy_phrases.h"
#include "core/wire/lost_port_request.h"
#include "core/wire/node_conditions.h"
#include "core/wire/service_refusals.h"
#include "modules/modules.h"
#include "modules/roles/host/block_checks.h"
#include "modules/roles/host/block_ports.h"
#include "modules/roles/host/extension.h"
#include "modules/roles/host/host.h"
#include "modules/roles/host/port_history_file.h"

#include <hivemind/host_requests.h>
#include <stdlib.h>
#include <unistd.h>

/* Polling interval while it is unknown whether the restarted node is still the same member. */
#define UNDECIDED_MS 50u

#define FIRST_VERSION 1u /* version of the host config, after each start of the node */

struct hm_addr hm_host_addr(const struct hm_host *host, const struct hm_service *service)
{
    struct hm_addr addr = hm_tags_address(service->tags, service->tags_count);
    if (hm_addr_is_none(&addr)) {
        addr = host->settings.addresses_count ? host->settings.addresses[0].addr
                                              : *hm_module_address(host->ctx);
    }
    addr.port = service->port;
    return addr;
}

bool hm_host_is_selected(const struct hm_host *host, const struct hm_host_service *instance,
                         const struct hm_change_instance *selector)
{
    const struct hm_service *service = &instance->service;
    if ((selector->port && service->port != selector->port) ||
        (selector->service.size && !hm_name_equal_nocase(&service->name, &selector->service))) {
        return false;
    }
    struct hm_addr addr = hm_host_addr(host, service);
    return hm_addr_is_none(&selector->address) || hm_addr_same_ip(&selector->address, &addr);
}

struct hm_change_instance hm_host_selector_of(const struct hm_host *host,
                                              const struct hm_host_service *instance)
{
    struct hm_change_instance selector = {.service = instance->service.name,
                                          .port = instance->service.port};
    if (HM_FIND(host->settings.services.items, host->settings.services.count, other,
                *other != instance && hm_host_is_selected(host, *other, &selector))) {
        selector.address = hm_host_addr(host, &instance->service);
    }
    return selector;
}

/* After `undrain`, an instance gets no new clients until its check passes. While the instance seems
 * healthy, it stays drained, so that it keeps its sessions. Otherwise the drain must not hide the
 * failure, and the instance must not become a last resort. */
static void hold_back(struct hm_service *service)
{
    if (!service->checked || service->health == HM_HEALTH_PASSING) {
        service->draining = true;
    } else if (service->health != HM_HEALTH_CLOSED) {
        service->health = HM_HEALTH_UNKNOWN;
    }
}

/* Returns the service with its current health. The result borrows the service's lists. */
static struct hm_service describe_service(const struct hm_host *host,
                                          const struct hm_host_service *own)
{
    struct hm_service service = own->service;
    service.health = own->check ? (uint8_t)hm_check_health(own->check) : HM_HEALTH_UNKNOWN;
    /* A service without an explicit check gets traffic immediately, until its port closes. */
    if (hm_check_is_closed(own->check) || hm_host_service_lacks_port(own) ||
        own->history.is_displaced || hm_host_is_crash_remnant(own)) {
        service.checked = true;
        service.health = HM_HEALTH_CLOSED;
    }
    /* The failure of a remaining check must not make the instance a last resort. */
    if (service.health == HM_HEALTH_FAILING && hm_service_has_lost_check(&service)) {
        service.health = HM_HEALTH_UNKNOWN;
    }
    if (service.health == HM_HEALTH_FAILING) {
        service.health = hm_check_failure(own->check);
    }
    if (!service.checked && host->publishes_refusals && hm_check_refuses(own->check)) {
        service.health = HM_HEALTH_FAILING; /* see core/service/refusing_port.h */
    }
    if (!service.draining && hm_check_waits(own->check)) {
        hold_back(&service);
    }
    return service;
}

static const struct hm_service *read_service(struct hm_module_ctx *ctx, size_t index)
{
    const struct hm_host *host = hm_module_state(ctx);
    const struct hm_host_services *services = &host->settings.services;
    return index < services->count ? &services->items[index]->service : NULL;
}

static bool fits_host_limits(const struct hm_service *list, uint32_t count)
{
    HM_LOCAL(hm_buf, why);
    struct hm_service_usage usage = {0};
    HM_EACH(list, count, service) {
        hm_service_usage_add(&usage, service);
    }
    return hm_service_usage_fits(&usage, &why);
}

/* Fills `list` with the services to publish, and returns their number. The TTL tags are omitted if
 * they would exceed the size limit of a host. */
static uint32_t describe_services(const struct hm_host *host, struct hm_arena *arena,
                                  struct hm_service *list)
{
    const struct hm_host_services *services = &host->settings.services;
    uint32_t count = 0;
    HM_EACH(services->items, services->count, own) {
        struct hm_service *service = &list[count++];
        *service = describe_service(host, *own);
        if ((*own)->ttl_s) {
            hm_ttl_tag_append(service, (*own)->ttl_s, arena);
        }
    }
    if (!fits_host_limits(list, count)) {
        HM_EACH(list, count, service) {
            (void)hm_ttl_tag_remove(service);
        }
    }
    return count;
}

/* Does nothing if the host has no room for another tag. */
static void add_host_tag(struct hm_host_config *config, struct hm_name tag, struct hm_arena *arena)
{
    if (config->tags_count == HM_TAGS_MAX) {
        return;
    }
    struct hm_label *tags = hm_arena_alloc(arena, config->tags_count + 1, sizeof *tags);
    for (uint32_t i = 0; i < config->tags_count; i++) {
        tags[i] = config->tags[i];
    }
    tags[config->tags_count++].name = tag;
    config->tags = tags;
}

uint64_t hm_host_publish(struct hm_host *host)
{
    hm_port_tracker_update(host);
    hm_block_ports_mark_conflicts(host);
    if (host->undecided) {
        HM_ASSERT(host->version == 0);
        return FIRST_VERSION; /* the first version will contain every change made until then */
    }
    const struct hm_host_services *services = &host->settings.services;
    HM_AUTO_FREE struct hm_service *list = hm_alloc(services->count + 1, sizeof *list);
    HM_LOCAL(hm_arena, arena);
    uint32_t count = describe_services(host, &arena, list);
    struct hm_message config =
        HM_MSG(host_config, .addresses = host->settings.addresses,
               .addresses_count = host->settings.addresses_count, .tags = host->settings.tags,
               .tags_count = host->settings.tags_count, .services = list, .services_count = count);
    if (host->drain_all && hm_host_is_machine_shutting_down()) {
        add_host_tag(&config.host_config, hm_name_of(HM_SHUTDOWN_TAG), &arena);
    }
    if (host->expiry_count && host->publishes_refusals) {
        add_host_tag(&config.host_config, hm_expiry_tag_make(host->expiry_count), &arena);
    }
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &config);
    host->version = hm_module_publish(host->ctx, hm_buf_view(&bytes));
    return host->version;
}

void hm_host_wake(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    hm_ms soonest = HM_MIN_OF(services->items, services->count, own, (*own)->expires);
    soonest = hm_min(hm_checks_deadline(&host->checks), soonest);
    soonest = hm_min(hm_host_health_waits_deadline(host), soonest);
    soonest = hm_min(hm_port_tracker_deadline(host), soonest);
    if (host->undecided) {
        soonest = hm_min(hm_module_now(host->ctx) + UNDECIDED_MS, soonest);
    }
    hm_module_wake(host->ctx, soonest);
}

static void check_host(const struct hm_conf_node *, const struct hm_conf_node *root,
                       struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_host_settings, settings);
    hm_host_settings_read(root, &settings, errors);
}

/* Reads a configuration that hm_host_settings_read has found valid. */
static void read_settings(const struct hm_conf_node *root, struct hm_host *host)
{
    struct hm_host_settings *out = &host->settings;
    struct hm_conf_errors errors = {.starting = true};
    hm_host_settings_read(root, out, &errors);
    HM_ASSERT(errors.count == 0);
    const struct hm_address *other = HM_FIND(out->addresses, out->addresses_count, one,
                                             one->addr.family != out->addresses->addr.family);
    host->checks.address = other ? out->addresses->addr : (struct hm_addr){0};
    host->checks.other_address = other ? other->addr : (struct hm_addr){0};
}

static hm_rejection_handler handle_rejections;

static enum hm_status init_host(struct hm_module_ctx *ctx, const struct hm_conf_node *,
                                const struct hm_conf_node *root, struct hm_buf *)
{
    struct hm_host *host = hm_module_state(ctx);
    hm_module_watch_rejections(ctx, handle_rejections);
    hm_module_provide_services(ctx, read_service);
    host->ctx = ctx;
    hm_checks_init(&host->checks, ctx);
    hm_port_tracker_init(host);
    read_settings(root, host);
    return HM_OK;
}

struct hm_application hm_host_application(const struct hm_host *host,
                                          const struct hm_service *service)
{
    const struct hm_addr announced = hm_host_addr(host, service);
    return hm_tags_application(service->tags, service->tags_count, &announced);
}

static void start_check(struct hm_host *host, struct hm_host_service *service,
                        enum hm_health health)
{
    if (service->plan.every_ms != 0) {
        struct hm_addr addr = hm_host_application(host, &service->service).listener;
        service->check =
            hm_check_new(&host->checks, &service->plan, &service->service.name, &addr, health);
    }
}

/* Warns of addresses that other members ignore, whatever the configuration says. */
static void warn_of_addresses(const struct hm_host *host)
{
    enum hm_reach own = hm_addr_reach(hm_module_address(host->ctx));
    HM_EACH(host->settings.addresses, host->settings.addresses_count, address) {
        if (hm_addr_reach(&address->addr) < own) {
            hm_module_log(host->ctx, HM_LOG_WARN, "address ignored",
                          "addr=%s reason=\"other machines cannot reach this address\" "
                          "next=\"change or remove the entry in addresses\"",
                          HM_IP_TEXT(&address->addr));
        }
    }
}

static enum hm_status start_host(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct hm_host *host = hm_module_state(ctx);
    enum hm_status status = hm_host_load_announcements(host, error);
    if (status != HM_OK) {
        return status;
    }
    hm_host_extension_start(host);
    hm_host_load_drains(host);
    for (size_t i = 0; i < host->settings.services.count; i++) {
        struct hm_host_service *own = host->settings.services.items[i];
        own->service.draining = hm_host_is_drained(host, own);
        start_check(host, own, HM_HEALTH_UNKNOWN);
        hm_block_check_start(host, own);
    }
    warn_of_addresses(host);
    hm_host_load_check_states(host);
    hm_host_load_temporary(host);
    hm_port_history_file_load(host);
    hm_port_tracker_restore(host);
    hm_checks_tick(&host->checks, hm_module_now(ctx));
    (void)hm_block_checks_update(host);
    if (hm_host_restore_check_states(host) && !hm_block_checks_are_pending(host)) {
        hm_host_publish(host);
    }
    hm_host_wake(host);
    return HM_OK;
}

void hm_host_carry_over(struct hm_host *host, struct hm_host_service *before,
                        struct hm_host_service *after)
{
    if (before && !hm_host_container(before) == !hm_host_container(after)) {
        if (before->application_port == after->application_port) {
            after->history = before->history;
        }
        after->crash = before->crash;
        memcpy(after->exit_report, before->exit_report, sizeof after->exit_report);
    }
    const struct hm_host_service *replaced = before;
    /* After `undrain`, only a pass releases the instance, even if its check is replaced. */
    bool is_held = before && hm_check_waits(before->check);
    if (before && hm_service_has_lost_check(&before->service)) {
        before = NULL; /* the remaining checks do not show whether the instance is healthy */
    }
    enum hm_health health =
        before && before->check ? hm_check_health(before->check) : HM_HEALTH_UNKNOWN;
    if (before && !before->service.checked && !after->plan.listens && health == HM_HEALTH_UNKNOWN) {
        health = HM_HEALTH_PASSING;
    }
    if (is_held && after->plan.reported) {
        health = HM_HEALTH_UNKNOWN; /* hm_check_wait cannot hold a TTL check */
    }
    struct hm_addr addr = hm_host_application(host, &after->service).listener;
    after->service.draining = hm_host_is_drained(host, after);
    if (before && before->check && hm_check_matches_plan(before->check, &after->plan, &addr)) {
        after->check = before->check;
        before->check = NULL;
    } else {
        start_check(host, after, health);
        hm_check_inherit(after->check, before ? before->check : NULL);
        hm_check_wait(after->check, is_held);
    }
    hm_block_check_carry_over(host, replaced, after);
}

/* Moves the announced services from `before` to the present list. */
static void carry_announcements(struct hm_host *host, struct hm_host_services *before)
{
    for (size_t i = 0; i < before->count;) {
        struct hm_host_service *own = before->items[i];
        if (own->config_origin) {
            i++;
        } else {
            struct hm_host_service was = *own;
            own->check = NULL;
            hm_host_carry_over(host, &was, own); /* the host's address may have changed */
            own->service.draining = was.service.draining;
            hm_check_free(was.check);
            hm_check_free(was.block_check);
            hm_host_services_take(before, own);
            (void)hm_host_restore_announcement(host, own);
        }
    }
}

static void reload_config(struct hm_module_ctx *ctx, const struct hm_conf_node *,
                          const struct hm_conf_node *root)
{
    struct hm_host *host = hm_module_state(ctx);
    struct hm_host_settings before = host->settings;
    read_settings(root, host);
    struct hm_host_services *services = &host->settings.services;
    for (size_t i = 0; i < services->count; i++) {
        struct hm_host_service *own = services->items[i];
        struct hm_host_service *replaced = hm_host_services_find(&before.services, &own->service);
        own->dropped_ttl_s = replaced ? replaced->ttl_s : 0;
        hm_host_carry_over(host, replaced, own);
    }
    carry_announcements(host, &before.services);
    if (host->extension) {
        host->extension->reload(host);
    }
    hm_host_settings_fini(&before);
    hm_host_save_announcements(host);
    warn_of_addresses(host);
    hm_port_tracker_raise_notices(host);
    host->reload_count++;
    if (!hm_block_checks_are_pending(host)) {
        hm_host_publish(host);
    }
    hm_host_wake(host);
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    if (hm_notice_is_outdated_by(note)) {
        hm_port_tracker_raise_notices(hm_module_state(ctx));
    }
}

/* Follows the committed feature level. Returns true if the services must be published again. */
static bool follow_feature_level(struct hm_host *host)
{
    uint32_t level = hm_module_feature(host->ctx);
    if (level == 0 || (level >= HM_FEATURE_3_0) == host->publishes_refusals) {
        return false;
    }
    host->publishes_refusals = level >= HM_FEATURE_3_0;
    return HM_FIND(host->settings.services.items, host->settings.services.count, own,
                   hm_check_refuses((*own)->check));
}

static void run_timers(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_host *host = hm_module_state(ctx);
    bool changed = host->undecided;
    changed = hm_checks_tick(&host->checks, now) || changed;
    changed = hm_block_checks_update(host) || changed;
    changed = follow_feature_level(host) || changed;
    changed = hm_host_expire(host, now) || changed;
    changed = hm_port_tracker_update(host) || changed;
    if (hm_host_restore_check_states(host) && changed && !hm_block_checks_are_pending(host)) {
        hm_host_publish(host);
    }
    hm_host_save_check_states(host);
    hm_host_save_temporary(host);
    hm_host_tick_health_waits(host);
    hm_host_wake(host);
}

/* Handles rejected virtual hosts. The service keeps those that it had, and keeps claiming the
 * others, because no other node remembers the claims after a removal or restart. */
static void handle_rejections(struct hm_module_ctx *ctx, struct hm_bytes refusals)
{
    struct hm_host *host = hm_module_state(ctx);
    HM_LOCAL(hm_arena, arena);
    bool changed = false;
    hm_buf_set(&host->refusals, refusals);
    const struct hm_service_refusals refused = hm_service_refusals_decode(refusals, &arena);
    HM_EACH(refused.services, refused.services_count, one) {
        if (hm_host_services_add_vhosts(&host->settings.services, &one->claim.service,
                                        one->claim.retained, one->claim.retained_count)) {
            hm_host_note_retained_vhosts(host, &one->claim.service);
            changed = true;
        }
    }
    if (changed) {
        hm_host_save_announcements(host);
        hm_host_publish(host);
    }
}

/* Appends the names of the services that `chosen` selects, as in "web, api". */
static void list_services(const struct hm_host *host,
                          bool (*chosen)(const struct hm_host_service *), struct hm_buf *out)
{
    HM_EACH(host->settings.services.items, host->settings.services.count, service) {
        if (chosen(*service)) {
            hm_host_service_list(*service, out);
        }
    }
}

static bool is_draining(const struct hm_host_service *service)
{
    return service->service.draining;
}

static bool is_to_pass(const struct hm_host_service *service)
{
    return hm_check_waits(service->check);
}

static bool is_failing(const struct hm_host_service *service)
{
    return service->history.is_displaced || hm_host_is_crash_remnant(service) ||
           (service->check && hm_check_health(service->check) >= HM_HEALTH_FAILING);
}

static bool is_waiting(const struct hm_host_service *service)
{
    return service->service.checked && service->check &&
           hm_check_health(service->check) == HM_HEALTH_UNKNOWN;
}

/* Appends the first few of the virtual hosts that the reason does not explain. */
static void list_other_refused(const struct hm_service_refusal *refusal, struct hm_buf *out)
{
    constexpr uint32_t listed_max = 5;
    if (refusal->vhosts_count < 2) {
        return;
    }
    uint32_t listed = hm_min(refusal->vhosts_count - 1, listed_max);
    for (uint32_t i = 1; i <= listed; i++) {
        hm_buf_printf(out, "%s%.*s", i == 1 ? " (also refused: " : ", ",
                      HM_TEXT(refusal->vhosts[i].name));
    }
    if (refusal->vhosts_count - 1 > listed) {
        hm_buf_printf(out, ", %u more", refusal->vhosts_count - 1 - listed);
    }
    hm_buf_append_text(out, ")");
}

/* Reports why a virtual host was rejected, and how the service can obtain it. */
static void report_refusal(struct hm_module_ctx *ctx, const char *key,
                           const struct hm_service *service, bool in_container,
                           const struct hm_service_refusal *refusal)
{
    struct hm_bytes reason = refusal->claim.reason;
    enum hm_claim_obstacle obstacle = hm_phrase_decode_claim_obstacle(reason);
    const uint8_t *end = memchr(reason.data, ';', reason.size); /* in a field, a command follows */
    HM_LOCAL(hm_buf, why);
    hm_buf_append(&why, reason.data, end ? (size_t)(end - reason.data) : reason.size);
    list_other_refused(refusal, &why);
    struct hm_bytes site = refusal->vhosts_count ? refusal->vhosts[0].name : hm_bytes_of_text("");
    bool is_own = hm_host_service_has_vhost(service, site);
    if (is_own && obstacle == HM_CLAIM_OBSTACLE_RESERVED) {
        hm_module_status_field(
            ctx, key,
            "%.*s; hivemind announce %s 0 --vhost '%.*s' --take-over  # run on a "
            "control node or DNS server, if the current owner is permanently gone",
            HM_TEXT(why), service->name.text, HM_TEXT(site));
    } else {
        const char *advice = "announce the service with a different --vhost";
        if (obstacle == HM_CLAIM_OBSTACLE_UNDECLARED) {
            advice = "declare the site: see `hivemind help declared-sites`";
        } else if (in_container) {
            advice = "change the container's label";
        }
        hm_module_status_field(ctx, key, "%.*s; # %s", HM_TEXT(why), advice);
    }
}

static bool lists_refused_vhost(const struct hm_service *instance,
                                const struct hm_service_refusal *refusal)
{
    return hm_name_equal_nocase(&instance->name, &refusal->claim.service) &&
           HM_FIND(refusal->vhosts, refusal->vhosts_count, vhost,
                   hm_host_service_has_vhost(instance, vhost->name));
}

static void report_instance_refusal(const struct hm_host *host,
                                    const struct hm_host_service *instance,
                                    const struct hm_service_refusal *refusal)
{
    const char *container = hm_host_container(instance);
    char key[300];
    struct hm_bytes words = hm_bytes_of_text(container ? container : "service ");
    struct hm_bytes kind = hm_text_word(&words);
    struct hm_bytes name = container ? hm_text_word(&words) /* omit the engine */
                                     : hm_name_bytes(&refusal->claim.service);
    snprintf(key, sizeof key, "failing %.*s %.*s", HM_TEXT(kind), HM_TEXT(name));
    report_refusal(host->ctx, key, &instance->service, container, refusal);
}

/* Instances of one service have the same status field if they have the same container, or none. */
static bool shares_field(const struct hm_host_service *a, const struct hm_host_service *b)
{
    const char *first = hm_host_container(a);
    const char *second = hm_host_container(b);
    return first && second ? strcmp(first, second) == 0 : first == second;
}

/* Reports a refusal for each instance that lists a refused name. */
static void report_service_refusal(const struct hm_host *host,
                                   const struct hm_service_refusal *refusal)
{
    struct hm_host_service **instances = host->settings.services.items;
    size_t count = host->settings.services.count;
    bool is_reported = false;
    for (size_t i = 0; i < count; i++) {
        if (lists_refused_vhost(&instances[i]->service, refusal) &&
            !HM_FIND(instances, i, earlier,
                     shares_field(*earlier, instances[i]) &&
                         lists_refused_vhost(&(*earlier)->service, refusal))) {
            report_instance_refusal(host, instances[i], refusal);
            is_reported = true;
        }
    }
    struct hm_host_service **first =
        HM_FIND(instances, count, one,
                hm_name_equal_nocase(&(*one)->service.name, &refusal->claim.service));
    if (!is_reported && first) { /* below level 13, a long name is shortened */
        report_instance_refusal(host, *first, refusal);
    }
}

/* Adds a status field for each service or container with a rejected virtual host. */
static void report_refusals(const struct hm_host *host)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_service_refusals refusals =
        hm_service_refusals_decode(hm_buf_view(&host->refusals), &arena);
    HM_EACH(refusals.services, refusals.services_count, refusal) {
        if (refusal->claim.service.size) {
            report_service_refusal(host, refusal);
        } else { /* the whole host was rejected */
            hm_module_status_field(
                host->ctx, "failing virtual hosts",
                "this host has reached the limit of %u virtual hosts; # announce the "
                "others on another machine",
                HM_STATE_CLAIMS_MAX);
        }
    }
}

/* Reports saved announcements that have a tag of an earlier release. */
static void report_removed_tags(const struct hm_host *host)
{
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        const struct hm_service *service = &(*own)->service;
        HM_LOCAL(hm_buf, why);
        if (hm_tags_have_removed(service->tags, service->tags_count, &why)) {
            char key[HM_NAME_MAX + 32];
            snprintf(key, sizeof key, "failing tag of %s", service->name.text);
            hm_module_status_field(host->ctx, key,
                                   "%s; # then announce the service without that tag",
                                   hm_buf_text(&why));
        }
    }
}

static void report_invalid_checks(const struct hm_host *host)
{
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        const struct hm_service *service = &(*own)->service;
        char tag[HM_TAG_BYTES_MAX + 1];
        bool is_invalid = false;
        for (uint32_t at = 0;
             !is_invalid && hm_tags_next(service->tags, service->tags_count, &at, tag);) {
            is_invalid = hm_check_tag_is_invalid(tag) && !hm_lost_check_is_marker(tag);
        }
        if (!is_invalid) {
            continue;
        }
        HM_LOCAL(hm_buf, key);
        hm_buf_printf(&key, HM_STATUS_FIELD_FAILING "check tag of %s:%u", service->name.text,
                      service->port);
        if ((*own)->config_origin) {
            hm_module_status_field(host->ctx, hm_buf_text(&key),
                                   "the tag '%s' in %s is not a valid health check, and is "
                                   "ignored; # remove the tag, and use the key `check`",
                                   tag, (*own)->config_origin);
        } else {
            hm_module_status_field(
                host->ctx, hm_buf_text(&key),
                "the tag '%s' is not a valid health check, and is ignored; # register the service "
                "with a tag such as check=/health, or without the tag",
                tag);
        }
    }
}

static void report_lost_checks(const struct hm_host *host)
{
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        if (!hm_service_has_lost_check(&(*own)->service)) {
            continue;
        }
        HM_LOCAL(hm_buf, instance);
        HM_LOCAL(hm_buf, key);
        HM_LOCAL(hm_buf, command);
        hm_host_service_list(*own, &instance);
        hm_buf_printf(&key, HM_STATUS_FIELD_FAILING "check of %s", hm_buf_text(&instance));
        hm_service_write_announce_command(&(*own)->service, &command);
        hm_module_status_field(host->ctx, hm_buf_text(&key),
                               "the health check was lost in a restore, so the instance receives "
                               "no traffic. Restore the service's configuration file and reload, "
                               "or run this command with the check in place of CHECK; # %s",
                               hm_buf_text(&command));
    }
}

/* Reports the machine's name list, and the services that are omitted because of the list. */
static void report_name_list(const struct hm_host *host)
{
    struct hm_name_list list;
    if (!hm_module_name_list(host->ctx, &list)) {
        return;
    }
    struct hm_bytes names = list.names.size ? list.names : hm_bytes_of_text("none");
    hm_module_status_field(host->ctx, "allowed names", "%.*s", HM_TEXT(names));
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        const struct hm_service *service = &(*own)->service;
        HM_LOCAL(hm_buf, why);
        if (hm_name_list_forbids_service(&list, service, &why)) {
            char key[HM_NAME_MAX + 32];
            snprintf(key, sizeof key, "failing announcement of %s:%u", service->name.text,
                     service->port);
            hm_module_status_field(host->ctx, key,
                                   "%.*s; # remove that name from the service, or run `hivemind "
                                   "allow %s --names LIST` on a control node",
                                   (int)strcspn(hm_buf_text(&why), ";"), hm_buf_text(&why),
                                   list.holder.text);
        }
    }
}

static void report_pending_undrains(const struct hm_host *host)
{
    HM_LOCAL(hm_buf, keys);
    HM_EACH(host->settings.services.items, host->settings.services.count, item) {
        const struct hm_host_service *own = *item;
        if (is_to_pass(own)) {
            hm_buf_append_text(&keys, keys.size ? " " : "");
            hm_instance_key_print(&own->service.name, &own->address, own->service.port, &keys);
        }
    }
    if (keys.size) {
        hm_module_status_field(host->ctx, HM_PENDING_UNDRAINS_FIELD, "%s", hm_buf_text(&keys));
    }
}

static void report_status(struct hm_module_ctx *ctx)
{
    static const struct {
        const char *status_field;
        bool (*chosen)(const struct hm_host_service *);
    } lists[] = {
        {"draining services", is_draining},
        {"undrain pending", is_to_pass},
        {"failing health check", is_failing},
        {"awaiting first check", is_waiting},
    };
    struct hm_host *host = hm_module_state(ctx);
    size_t announced = HM_SUM(host->settings.services.items, host->settings.services.count, one,
                              !(*one)->config_origin);
    hm_module_status_field(ctx, "services", "%zu (%zu registered at runtime)",
                           host->settings.services.count, announced);
    for (size_t i = 0; i < HM_COUNT(lists); i++) {
        HM_LOCAL(hm_buf, names);
        list_services(host, lists[i].chosen, &names);
        if (names.size) {
            hm_module_status_field(ctx, lists[i].status_field, "%s", hm_buf_text(&names));
        }
    }
    report_pending_undrains(host);

    if (host->extension) {
        host->extension->status(host);
    }
    report_removed_tags(host);
    report_invalid_checks(host);
    report_lost_checks(host);
    report_name_list(host);
    report_refusals(host);
}

static void handle_autoscaler_request(struct hm_module_ctx *ctx,
                                      const struct hm_role_request *request)
{
    const struct hm_module_member *from = hm_module_find_member(ctx, &request->from);
    struct hm_id id = hm_module_node_id(ctx);
    const struct hm_module_member *own = hm_module_find_member(ctx, &id);
    struct hm_message drain = HM_MSG(drain, .draining = true);
    HM_LOCAL(hm_buf, body);
    double load = 0;
    bool may = own && from && hm_module_member_has_role(from, "autoscaler");
    if (may && request->number == HM_HOST_DRAIN) {
        struct hm_role_request order = *request;
        order.role = "autoscaler"; /* any host could claim to have that role */
        if (!hm_module_authorize_command(ctx, &order)) {
            return;
        }
        hm_host_apply_request(hm_module_state(ctx), &(struct hm_host_request){&drain, 0});
    } else if (may) {
        (void)!getloadavg(&load, 1);
        double percent = 100 * load / (double)sysconf(_SC_NPROCESSORS_ONLN);
        hm_host_load_encode(&(struct hm_host_load){(uint32_t)(percent + 0.5)}, &body);
    }
    hm_module_reply(
        ctx, request->token,
        &(struct hm_reply){.status = may ? HM_OK : HM_DENIED, .body = hm_buf_view(&body)});
}

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    if (request->number == HM_LOST_PORT_REQUEST) {
        hm_port_tracker_on_request(hm_module_state(ctx), request);
    } else if (request->number == HM_HOST_LOAD || request->number == HM_HOST_DRAIN) {
        handle_autoscaler_request(ctx, request);
    } else {
        hm_host_on_state_request(hm_module_state(ctx), request);
    }
}

static void fini_host(struct hm_module_ctx *ctx)
{
    struct hm_host *host = hm_module_state(ctx);
    hm_host_settings_fini(&host->settings);
    hm_checks_fini(&host->checks);
    hm_port_tracker_fini(host);
    hm_buf_fini(&host->saved_check_states);
    hm_buf_fini(&host->temporary);
    hm_buf_fini(&host->announced);
    hm_host_extension_fini(host);
    hm_buf_fini(&host->refusals);
    hm_free(host->named_drains.items);
    hm_free(host->exemptions.items);
    hm_host_free_health_waits(host);
}

static const struct hm_request_type requests[] = {
    {HM_HOST_LOAD, "load", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_HOST_DRAIN, "drain", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_LOST_PORT_REQUEST, "find lost port", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {HM_NAMED_DRAINS_REQUEST, "list named drains", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {HM_FIXED_INSTANCES_REQUEST, "list fixed instances", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_HOST_PORTS_REQUEST, "list ports", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {HM_PUBLICATION_REQUEST, "await publication", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {"host", NULL};
static const char *const tracked_roles[] = {"dns", "nginx", "autoscaler", NULL};

const struct hm_module hm_host_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "host",
    .roles = provided_roles,
    .tracked_roles = tracked_roles,
    .root = &hm_host_schema,
    .state_size = sizeof(struct hm_host),
    .check = check_host,
    .init = init_host,
    .start = start_host,
    .reload = reload_config,
    .change = on_change,
    .request = hm_host_request,
    .tick = run_timers,
    .status = report_status,
    .fini = fini_host,
    .requests = requests,
    .role_request = on_role_request,
};
