#include "core/service/dropped_settings.h"

#include "core/base/words.h"
#include "core/service/site_selection.h"
#include "core/service/site_settings.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/lost_check.h"
#include "core/service/tags/relay_tag.h"
#include "core/service/tags/tags.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Leaves space for the other parts of a change report's reason. */
#define OPTIONS_BYTES_MAX (HM_WIRE_TEXT_BYTES_MAX - 1400u)
#define WEIGHT_UNIT       100u /* the wire value of --weight 1, which is the default */

struct option_list {
    struct hm_buf text;
    unsigned omitted_count;
};

/* The options that are stored as tags. The first matching row applies. A `tag` that ends with "="
 * is a prefix, and the rest of the tag is the option's value. A health check is listed as a tag:
 * root may copy the list, and --check could run another user's tag as a command. */
static const struct {
    const char *tag;
    const char *option;
} tag_options[] = {
    {HM_BACKEND_HTTPS_TAG, "--backend-https"},
    {HM_STICKY_TAG, "--sticky"},
    {HM_STICKY_TAG "=", "--sticky="},
    {HM_UDP_TAG, "--udp"},
    {HM_BACKUP_TAG, "--backup"},
    {HM_RELAY_TAG, "--to "},
};

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static void add_option(struct option_list *list, const char *option, const char *value)
{
    HM_LOCAL(hm_buf, item);
    hm_buf_printf(&item, " %s", option);
    if (*value) {
        hm_text_put_word(&item, value);
    }
    if (list->text.size + item.size > OPTIONS_BYTES_MAX) {
        list->omitted_count++;
        return;
    }
    hm_buf_append(&list->text, item.data, item.size);
}

static void add_tag_option(struct option_list *list, const char *tag)
{
    for (size_t i = 0; i < HM_COUNT(tag_options); i++) {
        const char *pattern = tag_options[i].tag;
        size_t size = strlen(pattern);
        bool takes_value = pattern[size - 1] == '=';
        if (has_prefix(tag, pattern) && takes_value == (tag[size] != '\0')) {
            add_option(list, tag_options[i].option, tag + size);
            return;
        }
    }
    add_option(list, "--tag ", tag);
}

/* Returns the part of a tag that identifies its setting. An instance has only one sticky cookie
 * and one target; all other tags accumulate. */
static struct hm_bytes setting_key(const char *tag)
{
    if (has_prefix(tag, HM_RELAY_TAG)) {
        return hm_bytes_of_text(HM_RELAY_TAG);
    }
    bool has_one_value = has_prefix(tag, HM_STICKY_TAG "=");
    return hm_bytes_of_text(has_one_value ? HM_STICKY_TAG : tag);
}

static bool has_vhost(const struct hm_announce *announce, const char *name)
{
    size_t size = strlen(name);
    return HM_FIND(announce->vhosts, announce->vhosts_count, vhost,
                   vhost->name.size == size &&
                       strncasecmp((const char *)vhost->name.data, name, size) == 0);
}

/* Returns true if `next_tag` is the check in `tag` with an explicit or different server name. */
static bool sets_server_name(const char *next_tag, const char *tag)
{
    struct hm_check_tag check;
    struct hm_check_tag next;
    if (!hm_check_tag_read(tag, &check) || !hm_check_tag_read(next_tag, &next) ||
        !*next.server_name) {
        return false;
    }
    HM_LOCAL(hm_buf, renamed);
    memcpy(check.server_name, next.server_name, sizeof check.server_name);
    hm_check_tag_write(&check, &renamed);
    return strcmp(hm_buf_text(&renamed), next_tag) == 0;
}

/* Returns true if `next` repeats the setting in `tag`, or explicitly gives it another value. */
static bool specifies_setting(const struct hm_announce *next, const char *tag)
{
    char next_tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(next->tags, next->tags_count, &at, next_tag);) {
        /* A plain --sticky drops the cookie attributes of --sticky=COOKIE. */
        bool replaces =
            strchr(next_tag, '=') && hm_bytes_equal(setting_key(tag), setting_key(next_tag));
        if (strcmp(tag, next_tag) == 0 || replaces || sets_server_name(next_tag, tag)) {
            return true;
        }
    }
    return false;
}

static size_t count_checks(const struct hm_announce *announce)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    size_t count = 0;
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, tag);) {
        count += hm_check_tag_has_prefix(tag) && strcmp(tag, HM_CHECK_TAG HM_BLOCK_READY_PATH) != 0;
    }
    return count;
}

/* Returns true if `next` repeats the check in `tag`, but without its server name. */
static bool omits_server_name(const struct hm_announce *next, const char *tag)
{
    char next_tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(next->tags, next->tags_count, &at, next_tag);) {
        if (sets_server_name(tag, next_tag)) {
            return true;
        }
    }
    return false;
}

static bool requires_allowlist(const struct hm_announce *announce)
{
    return hm_tags_required_traits(announce->tags, announce->tags_count) & HM_SITE_RESTRICTED;
}

static void list_dropped_options(const struct hm_announce *previous, const struct hm_announce *next,
                                 bool are_sites_declared, struct option_list *list)
{
    char text[HM_TAG_BYTES_MAX + 1];
    bool keeps_sites = are_sites_declared && next->vhosts_count == 0;
    HM_EACH(previous->vhosts, previous->vhosts_count, vhost) {
        snprintf(text, sizeof text, "%.*s", HM_TEXT(vhost->name));
        if (!keeps_sites && !has_vhost(next, text)) {
            add_option(list, "--vhost ", text);
        }
    }
    if (!are_sites_declared && requires_allowlist(previous) && !requires_allowlist(next)) {
        add_option(list, "--internal", "");
    }
    bool replaces_checks = count_checks(next) >= count_checks(previous);
    for (uint32_t at = 0; hm_tags_next(previous->tags, previous->tags_count, &at, text);) {
        if (replaces_checks && hm_check_tag_has_prefix(text) && !omits_server_name(next, text)) {
            continue;
        }
        bool is_site_rule = hm_tag_required_traits(hm_bytes_of_text(text)) ||
                            strcmp(text, HM_ALLOW_TAG HM_ALLOW_ANY) == 0;
        bool is_implied =
            hm_lost_check_is_marker(text) || strcmp(text, HM_CHECK_TAG HM_BLOCK_READY_PATH) == 0;
        if (!is_site_rule && !is_implied && !specifies_setting(next, text)) {
            add_tag_option(list, text);
        }
    }
    if (previous->weight > WEIGHT_UNIT && next->weight == 0) {
        snprintf(text, sizeof text, "%u", previous->weight / WEIGHT_UNIT);
        add_option(list, "--weight ", text);
    }
    if (previous->ttl_s && next->ttl_s == 0) {
        snprintf(text, sizeof text, "%us", previous->ttl_s);
        add_option(list, "--ttl ", text);
    }
}

void hm_dropped_settings_describe(const struct hm_announce *previous,
                                  const struct hm_announce *next, bool are_sites_declared,
                                  struct hm_buf *out)
{
    struct option_list list = {0};
    list_dropped_options(previous, next, are_sites_declared, &list);
    if (list.text.size) {
        hm_buf_printf(out,
                      "this announcement drops settings of %s on port %u. To keep the settings, "
                      "announce again and add:%.*s",
                      next->service.text, next->port, HM_TEXT(list.text));
    }
    if (list.omitted_count) {
        hm_buf_printf(out, " (and %u more)", list.omitted_count);
    }
    hm_buf_fini(&list.text);
}
