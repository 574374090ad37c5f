/* Persists announced services across node restarts, and expires those with a TTL.
 *
 * An announcement with a TTL survives a restart, with a fresh TTL, if the node is still the same
 * member, because the application keeps running. A refresh causes no disk write. The file is
 * ignored if the previous run did not write it, because services may have been withdrawn during
 * that run. */
#include "core/private_api/host_calls.h"
#include "core/service/rule_tags.h"
#include "core/service/service_rules.h"
#include "core/service/tags/ttl_tag.h"
#include "modules/roles/host/host.h"

#define ANNOUNCEMENTS_FILE "announcements"
#define SAVED_TEMPORARY    "temporary"

void hm_host_save_announcements(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    struct hm_message message = HM_MSG(node_announcements);
    struct hm_node_announcements *saved = &message.node_announcements;
    saved->services = hm_alloc(services->count + 1, sizeof *saved->services);
    for (size_t i = 0; i < services->count; i++) {
        const struct hm_host_service *own = services->items[i];
        if (!own->config_origin && own->expires == HM_NEVER) {
            saved->services[saved->services_count] = own->service;
            saved->services[saved->services_count++].draining = false;
        }
    }
    hm_host_save_if_changed(host, ANNOUNCEMENTS_FILE, &message, &host->announced);
    hm_free(saved->services);
}

bool hm_host_restore_announcement(struct hm_host *host, struct hm_host_service *own)
{
    struct hm_host_services *services = &host->settings.services;
    const struct hm_host_service *same = hm_host_services_find(services, &own->service);
    HM_LOCAL(hm_buf, why);
    if (same) {
        hm_buf_printf(&why, "already registered by %s",
                      same->config_origin ? same->config_origin : "a command");
    } else if (hm_service_is_valid(&own->service, &why) &&
               hm_host_services_have_room(services, &own->service, &why)) {
        if (hm_tags_have_removed(own->service.tags, own->service.tags_count, &why)) {
            /* Without its tags, the instance could make a restricted site public. */
            hm_module_log(host->ctx, HM_LOG_ERROR, "invalid saved announcement",
                          "service=%s port=%u reason=\"%s\"", own->service.name.text,
                          own->service.port, hm_buf_text(&why));
        }
        hm_host_services_add(services, own);
        return false;
    }
    hm_module_log(host->ctx, HM_LOG_WARN, same ? "announcement replaced" : "announcement dropped",
                  "service=%s port=%u reason=\"%s\"", own->service.name.text, own->service.port,
                  hm_buf_text(&why));
    hm_host_service_free(own);
    return same;
}

static void start_ttl(const struct hm_host *host, struct hm_host_service *own, uint32_t ttl_s)
{
    own->ttl_s = ttl_s;
    own->expires = hm_module_now(host->ctx) + 1000 * (hm_ms)ttl_s;
}

enum hm_status hm_host_load_announcements(struct hm_host *host, struct hm_buf *error)
{
    struct hm_bytes bytes = hm_module_load_file(host->ctx, ANNOUNCEMENTS_FILE);
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool is_outdated = false;
    if (bytes.size == 0) {
        return HM_OK;
    }
    if (hm_message_decode_only(bytes, HM_MSG_node_announcements, &arena, &message) != HM_OK) {
        hm_buf_append_text(error, "the saved service registrations (file host-" ANNOUNCEMENTS_FILE
                                  ") are corrupt; remove the file and announce the services again");
        return HM_DAMAGED;
    }
    HM_EACH(message.node_announcements.services, message.node_announcements.services_count,
            service) {
        /* Only the restore of a backup writes an instance with a TTL to this file. */
        uint32_t ttl_s = hm_ttl_tag_remove(service);
        struct hm_host_service *own = hm_host_service_new(service, NULL, NULL);
        if (ttl_s) {
            start_ttl(host, own, ttl_s);
        }
        if (hm_host_restore_announcement(host, own) || ttl_s) {
            is_outdated = true;
        }
    }
    if (is_outdated) {
        hm_host_save_announcements(host);
    }
    return HM_OK;
}

bool hm_host_expire(struct hm_host *host, hm_ms now)
{
    struct hm_host_services *services = &host->settings.services;
    bool changed = false;
    bool has_persistent = false;
    for (size_t i = services->count; i > 0; i--) {
        struct hm_host_service *own = services->items[i - 1];
        if (own->expires <= now || hm_check_is_gone(own->check, now)) {
            hm_module_log(host->ctx, HM_LOG_WARN, "announcement expired", "service=%s port=%u",
                          own->service.name.text, own->service.port);
            host->expiry_count++;
            has_persistent = has_persistent || own->expires == HM_NEVER;
            hm_host_services_take(services, own);
            hm_host_service_free(own);
            changed = true;
        }
    }
    if (has_persistent) {
        hm_host_save_announcements(host);
    }
    return changed;
}

void hm_host_save_temporary(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    struct hm_message message = HM_MSG(node_temporary);
    struct hm_node_temporary *saved = &message.node_temporary;
    saved->joined = hm_module_join_index(host->ctx);
    saved->boot = hm_module_boot(host->ctx);
    if (host->undecided || saved->joined == 0) {
        return;
    }
    saved->services = hm_alloc(services->count + 1, sizeof *saved->services);
    for (size_t i = 0; i < services->count; i++) {
        if (services->items[i]->ttl_s) {
            struct hm_temporary_service *one = &saved->services[saved->services_count++];
            *one = (struct hm_temporary_service){services->items[i]->service,
                                                 services->items[i]->ttl_s};
            one->service.draining = false;
        }
    }
    if (saved->services_count > 0 || host->temporary.size > 0) {
        hm_host_save_if_changed(host, SAVED_TEMPORARY, &message, &host->temporary);
    }
    hm_free(saved->services);
}

void hm_host_load_temporary(struct hm_host *host)
{
    struct hm_bytes bytes = hm_module_load_file(host->ctx, SAVED_TEMPORARY);
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    hm_buf_append(&host->temporary, bytes.data, bytes.size);
    if (hm_message_decode_only(bytes, HM_MSG_node_temporary, &arena, &message) == HM_OK &&
        message.node_temporary.services_count > 0) {
        host->undecided = true;
    }
}

const struct hm_service *hm_host_find_unrestored(const struct hm_host *host,
                                                 const struct hm_service *like,
                                                 struct hm_arena *arena)
{
    struct hm_message message;
    if (!host->undecided ||
        hm_message_decode_only(hm_buf_view(&host->temporary), HM_MSG_node_temporary, arena,
                               &message) != HM_OK) {
        return nullptr;
    }
    const struct hm_temporary_service *found =
        HM_FIND(message.node_temporary.services, message.node_temporary.services_count, saved,
                saved->service.port == like->port &&
                    hm_name_equal_nocase(&saved->service.name, &like->name));
    return found ? &found->service : nullptr;
}

void hm_host_restore_temporary(struct hm_host *host, uint64_t joined)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool counts = hm_message_decode_only(hm_buf_view(&host->temporary), HM_MSG_node_temporary,
                                         &arena, &message) == HM_OK &&
                  message.node_temporary.joined == joined &&
                  message.node_temporary.boot == hm_module_previous_boot(host->ctx);
    for (uint32_t i = 0; counts && i < message.node_temporary.services_count; i++) {
        const struct hm_temporary_service *saved = &message.node_temporary.services[i];
        struct hm_host_service *own = hm_host_service_new(&saved->service, NULL, NULL);
        start_ttl(host, own, saved->ttl_s);
        hm_host_carry_over(host, NULL, own);
        hm_host_restore_announcement(host, own);
    }
}
