#include "modules/lib/output/host_changes.h"

#include "core/base/memory.h"
#include "core/plugin_host/output/json.h"
#include "core/service/availability_text.h"
#include "core/service/check_failure.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/expiry_tag.h"
#include "core/service/tags/internal_tags.h"
#include "core/service/tags/shutdown_tag.h"
#include "core/service/tags/tags.h"
#include "core/service/tags/ttl_tag.h"
#include "modules/lib/output/show.h"

#include <string.h>

/* ---- settings ---- */

static void write_service_tags(const struct hm_service *service, struct hm_buf *out)
{
    hm_tags_print_visible(service->tags, service->tags_count, " ", out);
}

static void write_block(const struct hm_service *service, struct hm_buf *out)
{
    hm_tags_describe_block(service->tags, service->tags_count, out);
}

static void write_ttl(const struct hm_service *service, struct hm_buf *out)
{
    struct hm_service copy = *service;
    const uint32_t ttl_s = hm_ttl_tag_remove(&copy);
    if (ttl_s) {
        hm_buf_printf(out, "%us", ttl_s);
    }
}

static void write_internal_checks(const struct hm_service *service, struct hm_buf *out)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, tag);) {
        if (hm_check_tag_has_prefix(tag) && hm_tag_is_internal(tag)) {
            hm_buf_printf(out, "%s\n", tag);
        }
    }
}

static void write_weight(const struct hm_service *service, struct hm_buf *out)
{
    hm_buf_printf(out, "%u", service->weight / HM_SHOW_WEIGHT_UNIT);
}

static void write_vhosts(const struct hm_service *service, struct hm_buf *out)
{
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        hm_buf_printf(out, "%s%.*s", out->size ? " " : "", HM_TEXT(vhost->name));
    }
}

static void write_addresses(const struct hm_host_config *config, struct hm_buf *out)
{
    HM_EACH(config->addresses, config->addresses_count, address) {
        hm_buf_printf(out, "%s%s", out->size ? " " : "", HM_ADDR_TEXT(&address->addr));
    }
}

/* Appends "SETTING OLD -> NEW" to a list if the two values differ. Clears both values. */
static void add_difference(struct hm_buf *list, const char *setting, struct hm_buf *before,
                           struct hm_buf *after)
{
    if (!hm_bytes_equal(hm_buf_view(before), hm_buf_view(after))) {
        hm_buf_printf(list, "%s%s %s -> %s", list->size ? ", " : "", setting,
                      before->size ? hm_buf_text(before) : "none",
                      after->size ? hm_buf_text(after) : "none");
    }
    hm_buf_clear(before);
    hm_buf_clear(after);
}

static void compare_settings(const struct hm_service *before, const struct hm_service *after,
                             struct hm_buf *list)
{
    static const struct {
        const char *name;
        void (*write)(const struct hm_service *service, struct hm_buf *out);
    } settings[] = {
        {"weight", write_weight},
        {"tags", write_service_tags},
        {"virtual hosts", write_vhosts},
        {"service block", write_block},
        {"TTL", write_ttl},
    };
    HM_LOCAL(hm_buf, old_value);
    HM_LOCAL(hm_buf, new_value);
    HM_EACH(settings, HM_COUNT(settings), setting) {
        setting->write(before, &old_value);
        setting->write(after, &new_value);
        add_difference(list, setting->name, &old_value, &new_value);
    }
    write_internal_checks(before, &old_value);
    write_internal_checks(after, &new_value);
    if (!hm_bytes_equal(hm_buf_view(&old_value), hm_buf_view(&new_value))) {
        hm_buf_printf(list, "%shealth check changed", list->size ? ", " : "");
    }
}

static bool is_shutting_down(const struct hm_host_config *config)
{
    return HM_FIND(config->tags, config->tags_count, tag,
                   hm_name_is(&tag->name, HM_SHUTDOWN_TAG)) != nullptr;
}

static void compare_host(const char *host, const struct hm_host_config *before,
                         const struct hm_host_config *after, json_t *changes)
{
    HM_LOCAL(hm_buf, list);
    HM_LOCAL(hm_buf, old_value);
    HM_LOCAL(hm_buf, new_value);
    write_addresses(before, &old_value);
    write_addresses(after, &new_value);
    add_difference(&list, "addresses", &old_value, &new_value);
    hm_tags_print_visible(before->tags, before->tags_count, " ", &old_value);
    hm_tags_print_visible(after->tags, after->tags_count, " ", &new_value);
    add_difference(&list, "tags", &old_value, &new_value);
    if (is_shutting_down(before) != is_shutting_down(after)) {
        hm_buf_printf(&list, "%s%s", list.size ? ", " : "",
                      is_shutting_down(after) ? "shutting down" : "no longer shutting down");
    }
    if (list.size) {
        json_array_append_new(
            changes, json_pack("{s:o?}", "text", json_sprintf("%s: %.*s", host, HM_TEXT(list))));
    }
}

/* ---- instances ---- */

struct instance_change {
    const struct hm_service *service; /* the newest version */
    const char *from;                 /* nullptr: unknown */
    const char *to;
    struct hm_bytes reason;
    struct hm_bytes settings; /* the differences */
    bool has_new_state;
};

static const char *name_condition(const struct hm_service *service)
{
    return hm_condition_name(hm_condition_of(service, false, false));
}

static void add_change(const char *host, const struct instance_change *change, json_t *changes)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%s:%u on %s: ", change->service->name.text, change->service->port, host);
    if (change->has_new_state) {
        if (change->from && strcmp(change->from, change->to) != 0) {
            hm_buf_printf(&text, "%s -> ", change->from);
        }
        hm_buf_append_text(&text, change->to);
        if (change->reason.size) {
            hm_buf_printf(&text, " (%.*s)", HM_TEXT(change->reason));
        }
        hm_buf_append_text(&text, change->settings.size ? ", " : "");
    }
    hm_buf_append(&text, change->settings.data, change->settings.size);
    json_array_append_new(
        changes, json_pack("{s:o, s:i, s:s*, s:s, s:o*, s:o}", "service",
                           hm_json_name(&change->service->name), "port", change->service->port,
                           "from", change->from, "to", change->to, "reason",
                           change->reason.size ? hm_json_text(change->reason) : nullptr, "text",
                           hm_json_text(hm_buf_view(&text))));
}

/* `from` applies if `before` is nullptr. */
static void compare_instance(const char *host, const struct hm_service *before, const char *from,
                             const struct hm_service *after, json_t *changes)
{
    HM_LOCAL(hm_buf, reason);
    HM_LOCAL(hm_buf, old_reason);
    HM_LOCAL(hm_buf, settings);
    struct instance_change change = {after, from, name_condition(after), .has_new_state = true};
    hm_check_failure_describe(after, &reason);
    if (before) {
        hm_check_failure_describe(before, &old_reason);
        compare_settings(before, after, &settings);
        change.from = name_condition(before);
        change.has_new_state = strcmp(change.from, change.to) != 0 ||
                               !hm_bytes_equal(hm_buf_view(&reason), hm_buf_view(&old_reason));
    }
    change.reason = hm_buf_view(&reason);
    change.settings = hm_buf_view(&settings);
    if (change.has_new_state || settings.size) {
        add_change(host, &change, changes);
    }
}

/* Returns the first unpaired service of `before` that is the same instance, or nullptr. The search
 * starts at `*next`, because a host keeps the order of its services. */
static const struct hm_service *pair_instance(const struct hm_host_config *before,
                                              const struct hm_service *service, bool *is_paired,
                                              uint32_t *next)
{
    const struct hm_addr address = hm_tags_address(service->tags, service->tags_count);
    for (uint32_t step = 0; step < before->services_count; step++) {
        uint32_t i = (*next + step) % before->services_count;
        const struct hm_service *old = &before->services[i];
        if (is_paired[i] || old->port != service->port ||
            !hm_name_equal_nocase(&old->name, &service->name)) {
            continue;
        }
        const struct hm_addr old_address = hm_tags_address(old->tags, old->tags_count);
        if (hm_addr_equal(&old_address, &address)) {
            is_paired[i] = true;
            *next = i + 1;
            return old;
        }
    }
    return nullptr;
}

/* Removes the tags, and returns the number of instances that have expired between the two
 * configurations. A restart of the node resets the count. */
static uint64_t take_expiries(struct hm_host_config *before, struct hm_host_config *after)
{
    const uint64_t old_count = hm_expiry_tag_remove(before);
    const uint64_t new_count = hm_expiry_tag_remove(after);
    return new_count >= old_count ? new_count - old_count : new_count;
}

/* If one event has both expiries and withdrawals, only an instance with a TTL counts as expired. */
static const char *name_removal(struct hm_service service, uint64_t expired_count,
                                size_t removed_count)
{
    const bool has_expired =
        expired_count >= removed_count || (expired_count > 0 && hm_ttl_tag_remove(&service) > 0);
    return has_expired ? "expired" : "withdrawn";
}

json_t *hm_host_changes_list(const char *host, const struct hm_host_config *before,
                             const struct hm_host_config *after, const char *departure)
{
    struct hm_host_config old = before ? *before : (struct hm_host_config){};
    struct hm_host_config now = after ? *after : (struct hm_host_config){};
    const uint64_t expired_count = take_expiries(&old, &now);
    json_t *changes = json_array();
    HM_AUTO_FREE bool *is_paired = hm_alloc(old.services_count + 1, sizeof *is_paired);
    uint32_t next = 0;
    HM_EACH(now.services, now.services_count, service) {
        compare_instance(host, pair_instance(&old, service, is_paired, &next),
                         before ? "new" : nullptr, service, changes);
    }
    const size_t removed_count = HM_SUM(is_paired, old.services_count, one, !*one);
    HM_EACH(old.services, old.services_count, service) {
        if (!is_paired[service - old.services]) {
            const struct instance_change change = {
                service, name_condition(service),
                after ? name_removal(*service, expired_count, removed_count) : "removed",
                hm_bytes_of_text(after ? "" : departure), .has_new_state = true};
            add_change(host, &change, changes);
        }
    }
    if (old.services_count && now.services_count) {
        compare_host(host, &old, &now, changes);
    }
    return changes;
}
