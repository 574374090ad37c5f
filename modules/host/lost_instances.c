/* Keeps lost instances (core/service/lost_instance.h) in the host config until their rules are
 * retained. nginx receives a config before the config is committed, and even without a quorum, so
 * removing such an instance at once would suspend its rules. */
#include "core/private_api/host_calls.h"
#include "core/service/lost_instance.h"
#include "core/service/tags.h"
#include "modules/host/host.h"

#define LOST_FILE      "lost"
#define COMMIT_POLL_MS 250u
/* The time for committed rules to reach an nginx of release 1.2, which has no pending rules
 * (core/node/catalog/pending_rules.h). */
#define PROPAGATION_MS 1000u

static void store_instances(struct hm_host *host)
{
    HM_AUTO_FREE struct hm_service *list = hm_alloc(host->lost.count + 1, sizeof *list);
    HM_LOCAL(hm_buf, bytes);
    uint32_t count = 0;
    HM_EACH(host->lost.items, host->lost.count, lost) {
        list[count++] = (*lost)->service;
    }
    hm_message_encode(&bytes,
                      &HM_MSG(node_announcements, .services = list, .services_count = count));
    hm_module_save_file(host->ctx, LOST_FILE, hm_buf_view(&bytes));
}

/* Returns false if the instance has no virtual host, or does not fit. An instance without tags can
 * have a rule too: the stored allowlist of its site. */
static bool add_instance(struct hm_host *host, const struct hm_service *instance)
{
    HM_LOCAL(hm_buf, why);
    if (instance->vhosts_count == 0 || !hm_service_is_valid(instance, &why) ||
        !hm_host_services_have_room(&host->lost, instance, &why)) {
        return false;
    }
    struct hm_host_service *lost = hm_host_service_new(instance, NULL, NULL);
    hm_instance_mark_lost(&lost->service);
    hm_host_services_add(&host->lost, lost);
    return true;
}

static void remove_instance(struct hm_host *host, struct hm_host_service *lost)
{
    hm_host_services_take(&host->lost, lost);
    hm_host_service_free(lost);
    host->has_unsaved_lost = true;
}

void hm_host_add_lost(struct hm_host *host, const struct hm_service *instance)
{
    host->has_unsaved_lost |= add_instance(host, instance);
}

void hm_host_save_lost(struct hm_host *host)
{
    if (host->has_unsaved_lost) {
        host->has_unsaved_lost = false;
        store_instances(host);
    }
}

void hm_host_load_lost(struct hm_host *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(hm_module_load_file(host->ctx, LOST_FILE), HM_MSG_node_announcements,
                               &arena, &message) != HM_OK) {
        return;
    }
    HM_EACH(message.node_announcements.services, message.node_announcements.services_count,
            instance) {
        (void)add_instance(host, instance);
    }
}

/* Adds a copy of a lost instance without the virtual hosts of `successor`, if any remain. The copy
 * has no redirects, because their target may be among the omitted names. */
static void add_remaining_sites(struct hm_host *host, struct hm_service lost,
                                const struct hm_service *successor)
{
    struct hm_domain sites[HM_VHOSTS_MAX];
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_service copy = {.name = lost.name,
                              .port = lost.port,
                              .weight = HM_HOST_WEIGHT_DEFAULT,
                              .tags = tags,
                              .vhosts = sites};
    HM_EACH(lost.vhosts, lost.vhosts_count, site) {
        if (!hm_host_service_has_vhost(successor, site->name)) {
            sites[copy.vhosts_count++] = *site;
        }
    }
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(lost.tags, lost.tags_count, &at, tag);) {
        if (!hm_bytes_has_prefix(hm_bytes_of_text(tag), hm_bytes_of_text(HM_REDIRECT_TAG))) {
            (void)!hm_tags_add(tags, &copy.tags_count, tag);
        }
    }
    (void)add_instance(host, &copy);
}

static struct hm_host_service *find_replaced(const struct hm_host *host,
                                             const struct hm_service *successor)
{
    HM_EACH(host->lost.items, host->lost.count, lost) {
        if (HM_FIND(successor->vhosts, successor->vhosts_count, vhost,
                    hm_host_service_has_vhost(&(*lost)->service, vhost->name))) {
            return *lost;
        }
    }
    return NULL;
}

void hm_host_replace_lost(struct hm_host *host, const struct hm_service *successor)
{
    for (struct hm_host_service *lost; (lost = find_replaced(host, successor));) {
        hm_host_services_take(&host->lost, lost);
        add_remaining_sites(host, lost->service, successor);
        hm_host_service_free(lost);
        host->has_unsaved_lost = true;
    }
}

void hm_host_list_lost(const struct hm_host *host, struct hm_service *list, uint32_t *count)
{
    HM_LOCAL(hm_buf, why);
    struct hm_service_usage usage = {0};
    HM_EACH(list, *count, instance) {
        hm_service_usage_add(&usage, instance);
    }
    HM_EACH(host->lost.items, host->lost.count, lost) {
        hm_service_usage_add(&usage, &(*lost)->service);
        if (*count == HM_HOST_SERVICES_MAX || !hm_service_usage_fits(&usage, &why)) {
            return;
        }
        const struct hm_host_service *same =
            hm_host_services_find(&host->settings.services, &(*lost)->service);
        if (!same || !hm_instance_has_sites_of(&same->service, &(*lost)->service)) {
            list[(*count)++] = (*lost)->service;
        }
    }
}

bool hm_host_expire_lost(struct hm_host *host, hm_ms now)
{
    size_t count = host->lost.count;
    for (size_t i = count; i > 0; i--) {
        struct hm_host_service *lost = host->lost.items[i - 1];
        if (lost->expires <= now) {
            remove_instance(host, lost);
        } else if (host->version && hm_module_is_committed(host->ctx)) {
            lost->expires = hm_min(lost->expires, now + PROPAGATION_MS);
        }
    }
    return host->lost.count < count;
}

hm_ms hm_host_lost_deadline(const struct hm_host *host)
{
    /* A multiple of the interval, so that frequent requests cannot postpone the tick. */
    hm_ms next_poll = (hm_module_now(host->ctx) / COMMIT_POLL_MS + 1) * COMMIT_POLL_MS;
    return host->lost.count ? next_poll : HM_NEVER;
}
