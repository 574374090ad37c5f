#include "modules/lib/definitions/service_entries.h"

#include "core/service/site_selection.h"
#include "core/service/site_settings.h"
#include "core/service/tags/tags.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The weight in messages that corresponds to `weight: 1`. */
static constexpr int64_t weight_unit = 100;

/* ---- tags ---- */

void hm_service_entries_read_tags(const struct hm_conf_node *map, struct hm_label *out,
                                  uint32_t *count, struct hm_conf_errors *errors)
{
    for (const struct hm_conf_node *item = hm_conf_first(map, "tags"); item; item = item->next) {
        if (!hm_tag_is_valid(hm_bytes_of_text(item->text))) {
            hm_conf_error(errors, &item->origin, "tags: %s" HM_NO_TAG, HM_QUOTED(item->text));
        } else if (!hm_tags_add(out, count, item->text)) {
            hm_conf_error(errors, &item->origin,
                          HM_TOO_MANY_TAGS ": remove this tag and the following tags", HM_TAGS_MAX);
            return;
        }
    }
}

/* Adds the tag that stands for a key: `prefix`, followed by `value`. */
static void add_setting(struct hm_service_entry *entry, const char *prefix, const char *value,
                        struct hm_conf_errors *errors)
{
    const struct hm_conf_origin *origin = &entry->node->origin;
    HM_LOCAL(hm_buf, tag);
    hm_buf_printf(&tag, "%s%s", prefix, value);
    if (!hm_tag_is_valid(hm_buf_view(&tag))) {
        hm_conf_error(errors, origin, "%s" HM_NO_TAG, HM_QUOTED(hm_buf_text(&tag)));
    } else if (!hm_tags_add(entry->service.tags, &entry->service.tags_count, hm_buf_text(&tag))) {
        hm_conf_error(errors, origin, HM_TOO_MANY_TAGS ", including the tag %s", HM_TAGS_MAX,
                      HM_QUOTED(hm_buf_text(&tag)));
    }
}

static void read_settings(struct hm_service_entry *entry, struct hm_conf_errors *errors)
{
    static const struct {
        const char *key;
        const char *tag;
    } flags[] = {
        {"backend_https", HM_BACKEND_HTTPS_TAG},
        {"backup", HM_BACKUP_TAG},
        {"udp", HM_UDP_TAG},
        {"internal", HM_INTERNAL_TAG},
    };
    const struct hm_conf_node *node = entry->node;
    if (hm_conf_is_set(node, "address")) {
        add_setting(entry, HM_ADDRESS_TAG, hm_conf_text(node, "address"), errors);
    }
    hm_service_entries_read_tags(node, entry->service.tags, &entry->service.tags_count, errors);
    const char *cookie = hm_conf_text(node, "sticky_cookie");
    if (hm_conf_flag(node, "sticky")) {
        add_setting(entry, cookie ? HM_STICKY_TAG "=" : HM_STICKY_TAG, cookie ? cookie : "",
                    errors);
    } else if (cookie) {
        hm_conf_error(errors, &node->origin, "sticky_cookie has no effect without `sticky: true`");
    }
    HM_EACH(flags, HM_COUNT(flags), flag) {
        if (hm_conf_flag(node, flag->key)) {
            add_setting(entry, flag->tag, "", errors);
        }
    }
}

/* ---- the other keys ---- */

static void read_vhosts(struct hm_service_entry *entry, struct hm_arena *arena,
                        struct hm_conf_errors *errors)
{
    struct hm_service *service = &entry->service;
    const struct hm_conf_node *list = hm_conf_get(entry->node, "vhosts");
    service->vhosts = hm_arena_alloc(arena, list->count + 1, sizeof *service->vhosts);
    for (const struct hm_conf_node *item = list->first; item; item = item->next) {
        if (service->vhosts_count == HM_VHOSTS_MAX) {
            hm_conf_error(
                errors, &item->origin,
                "a service can have at most %u vhosts; remove this entry and the following entries",
                HM_VHOSTS_MAX);
            return;
        }
        service->vhosts[service->vhosts_count++].name = hm_bytes_of_text(item->text);
    }
}

/* A check with further keys, such as `status`, needs its own requests. */
static bool is_index_check(const struct hm_conf_node *check)
{
    const char *path = hm_conf_text(check, "http");
    size_t key_count = 0;
    for (const struct hm_conf_node *key = check->first; key; key = key->next) {
        if (key->origin.line > 0) {
            key_count++;
        }
    }
    return key_count == 1 && path && strcmp(path, HM_INDEX_CHECK_PATH) == 0;
}

static void read_block(struct hm_service_entry *entry, struct hm_arena *arena,
                       struct hm_conf_errors *errors)
{
    const struct hm_conf_node *node = entry->node;
    const struct hm_conf_node *list = hm_conf_get(node, "hide");
    HM_AUTO_FREE const char **paths = hm_alloc(list->count + 1, sizeof *paths);
    struct hm_block_settings settings = {.files = hm_conf_text(node, "files"),
                                         .php = hm_conf_text(node, "php"),
                                         .to = hm_conf_text(node, "to"),
                                         .is_spa = hm_conf_flag(node, "spa"),
                                         .hide = paths};
    for (const struct hm_conf_node *item = list->first; item; item = item->next) {
        paths[settings.hide_count++] = item->text;
    }
    for (const struct hm_conf_node *item = hm_conf_first(node, "check"); item; item = item->next) {
        settings.disables_checks |= hm_conf_flag(item, "none");
        if (settings.files && !settings.php && is_index_check(item)) {
            entry->index_check = item;
        }
    }
    HM_LOCAL(hm_buf, why);
    if (!hm_block_settings_read(&settings, &entry->service, arena, &entry->block, &why)) {
        hm_conf_error(errors, &node->origin, "%s", hm_buf_text(&why));
        entry->block = (struct hm_block_definition){};
    } else if (entry->index_check) {
        entry->block.requires_index = true;
    }
}

static struct hm_service_entry read_entry(const struct hm_conf_node *node, struct hm_arena *arena,
                                          struct hm_conf_errors *errors)
{
    const int64_t weight = hm_conf_integer(node, "weight");
    const int64_t weight_max = UINT16_MAX / weight_unit;
    struct hm_service_entry entry = {
        .node = node,
        .service = {.name = hm_name_of(hm_conf_text(node, "name")),
                    .port = (uint16_t)hm_conf_integer(node, "port"),
                    .weight = (uint16_t)((weight < weight_max ? weight : weight_max) * weight_unit),
                    .tags = hm_arena_alloc(arena, HM_TAGS_MAX, sizeof(struct hm_label))}};
    entry.is_generated =
        hm_is_announced_file(node->origin.file, &entry.service.name, entry.service.port);
    read_settings(&entry, errors);
    read_vhosts(&entry, arena, errors);
    read_block(&entry, arena, errors);
    return entry;
}

/* ---- the list ---- */

static bool defines(const struct hm_service_entry *entry, const struct hm_name *service,
                    uint16_t port)
{
    if (entry->service.port != port || !hm_name_equal_nocase(&entry->service.name, service)) {
        return false;
    }
    const struct hm_addr address = hm_tags_address(entry->service.tags, entry->service.tags_count);
    return hm_addr_is_none(&address);
}

void hm_service_entries_read(const struct hm_conf_node *root, struct hm_service_entries *out,
                             struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_child(root, "services");
    for (const struct hm_conf_node *item = list ? list->first : nullptr; item; item = item->next) {
        HM_APPEND(out->items, out->count) = read_entry(item, &out->arena, errors);
    }
    HM_EACH(out->items, out->count, entry) {
        const struct hm_service *service = &entry->service;
        entry->is_superseded =
            entry->is_generated && defines(entry, &service->name, service->port) &&
            HM_FIND(out->items, out->count, other,
                    !other->is_generated && defines(other, &service->name, service->port));
    }
}

const struct hm_service_entry *hm_service_entries_find(const struct hm_service_entries *entries,
                                                       const struct hm_name *service, uint16_t port)
{
    return HM_FIND(entries->items, entries->count, entry,
                   !entry->is_superseded && defines(entry, service, port));
}

void hm_service_entries_fini(struct hm_service_entries *entries)
{
    hm_free(entries->items);
    hm_arena_fini(&entries->arena);
    *entries = (struct hm_service_entries){};
}

bool hm_is_announced_file(const char *path, const struct hm_name *service, uint16_t port)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    HM_LOCAL(hm_buf, prefix);
    hm_buf_printf(&prefix, HM_ANNOUNCED_FILE_PREFIX "%s-", service->text);
    if (strncasecmp(name, hm_buf_text(&prefix), prefix.size) != 0) {
        return false;
    }
    /* The prefix of service web also begins announced-web-2-80.yaml of service web-2. */
    const char *digits = name + prefix.size;
    const size_t digit_count = strspn(digits, "0123456789");
    return digit_count > 0 && strcmp(digits + digit_count, ".yaml") == 0 &&
           (port == 0 || strtoul(digits, nullptr, 10) == port);
}
