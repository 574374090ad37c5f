#include "core/service/site_settings.h"

#include "core/service/traffic_split.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

/* ---- cookies ---- */

/* Returns true if `text` consists of letters, digits and the characters in `others`. */
static bool has_only_allowed_characters(struct hm_bytes text, const char *others)
{
    return !HM_FIND(text.data, text.size, byte,
                    *byte == 0 || *byte > 0x7e || !(isalnum(*byte) || strchr(others, *byte)));
}

static bool equals_nocase(struct hm_bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

/* Consumes `rest` up to and including the first separator, and returns the text before it. Without
 * a separator, returns all of `rest` and sets rest->data to NULL. */
static struct hm_bytes handle_until(struct hm_bytes *rest, char separator)
{
    const uint8_t *end = rest->size ? memchr(rest->data, separator, rest->size) : NULL;
    struct hm_bytes first = {rest->data, end ? (size_t)(end - rest->data) : rest->size};
    *rest = end ? (struct hm_bytes){end + 1, rest->size - first.size - 1} : (struct hm_bytes){0};
    return first;
}

static const char *parse_attribute(struct hm_bytes key, struct hm_bytes value,
                                   struct hm_sticky_cookie *out)
{
    static const char *const policies[] = {"Lax", "Strict", "None"};
    if (equals_nocase(key, "samesite")) {
        const char *const *policy =
            HM_FIND(policies, HM_COUNT(policies), one, equals_nocase(value, *one));
        out->same_site = policy ? *policy : NULL;
        return policy ? NULL : "samesite must be lax, strict or none";
    }
    if (equals_nocase(key, "domain")) {
        out->domain = value;
        return hm_name_is_domain(value) ? NULL
                                        : "domain must be a domain name, such as shop.example";
    }
    if (equals_nocase(key, "path")) {
        out->path = value;
        return value.size && value.data[0] == '/' && has_only_allowed_characters(value, "/-._~%")
                   ? NULL
                   : "path must begin with '/', and may contain letters, digits and /-._~%";
    }
    return "the cookie name can be followed only by samesite=, domain= and path=, separated by "
           "commas";
}

const char *hm_sticky_cookie_parse(struct hm_bytes tag, struct hm_sticky_cookie *out)
{
    *out = (struct hm_sticky_cookie){.path = hm_bytes_of_text("/"), .same_site = "Lax"};
    const char *error = hm_text_is(handle_until(&tag, '='), HM_STICKY_TAG)
                            ? NULL
                            : "expected " HM_STICKY_TAG "=COOKIE";
    for (bool is_first = true; tag.data && !error; is_first = false) {
        struct hm_bytes value = handle_until(&tag, ',');
        struct hm_bytes key = handle_until(&value, '=');
        if (value.data || !is_first) {
            error = parse_attribute(key, value, out);
        } else if (key.size && key.size <= HM_NAME_MAX && has_only_allowed_characters(key, "-_")) {
            out->name = key;
        } else {
            error = "a cookie name has 1 to 63 letters, digits, hyphens and underscores";
        }
    }
    return error;
}

/* ---- routes ---- */

/* The proxy compares a prefix with the decoded and normalized path, so any other form of the prefix
 * would never match. */
const char *hm_path_prefix_error(struct hm_bytes prefix)
{
    if (prefix.data[prefix.size - 1] == '/') {
        return prefix.size == 1 ? "the prefix cannot be '/': announce the virtual host with that "
                                  "service instead"
                                : "the prefix cannot end with '/': /api also matches /api/";
    }
    if (!hm_utf8_is_plain(prefix) ||
        HM_FIND(prefix.data, prefix.size, byte, strchr(" %?#*", *byte))) {
        return "the prefix is a literal path, and cannot contain spaces or the characters %?#*";
    }
    (void)handle_until(&prefix, '/');
    while (prefix.data) {
        struct hm_bytes segment = handle_until(&prefix, '/');
        if (segment.size == 0 || hm_text_is(segment, ".") || hm_text_is(segment, "..")) {
            return "the prefix cannot contain '//', or the segments '.' and '..'";
        }
    }
    return NULL;
}

bool hm_path_has_prefix(struct hm_bytes path, struct hm_bytes prefix)
{
    if (path.size < prefix.size) {
        return false;
    }
    /* The last byte rejects most routes of a site without a call. */
    if (prefix.size && path.data[prefix.size - 1] != prefix.data[prefix.size - 1]) {
        return false;
    }
    return hm_bytes_has_prefix(path, prefix) &&
           (path.size == prefix.size || path.data[prefix.size] == '/' ||
            prefix.data[prefix.size - 1] == '/');
}

/* ---- tags ---- */

bool hm_tags_have_backup(const struct hm_label *tags, uint32_t count)
{
    return HM_FIND(tags, count, tag, hm_name_is(&tag->name, HM_BACKUP_TAG));
}

bool hm_tags_have_backend_https(const struct hm_label *tags, uint32_t count)
{
    return HM_FIND(tags, count, tag, hm_name_is(&tag->name, HM_BACKEND_HTTPS_TAG));
}

static bool is_sticky(const char *tag)
{
    size_t size = strlen(HM_STICKY_TAG);
    return strncmp(tag, HM_STICKY_TAG, size) == 0 && (tag[size] == '\0' || tag[size] == '=');
}

static bool is_setting(const char *tag)
{
    return is_sticky(tag) || strcmp(tag, HM_BACKEND_HTTPS_TAG) == 0;
}

static const char *find_tag_error(const char *tag)
{
    struct hm_sticky_cookie cookie;
    return is_sticky(tag) ? hm_sticky_cookie_parse(hm_bytes_of_text(tag), &cookie) : NULL;
}

static struct hm_site_setting *find_setting(const struct hm_site_settings *settings,
                                            const char *tag)
{
    size_t key_size = strcspn(tag, "=");
    return HM_FIND(settings->items, settings->count, one,
                   strcspn(one->tag, "=") == key_size && strncmp(one->tag, tag, key_size) == 0);
}

/* Returns the index of the first setting that does not sort before `tag`. */
static size_t find_position(const struct hm_site_settings *settings, const char *tag)
{
    return HM_SEARCH(settings->count, at, strcmp(settings->items[at].tag, tag) < 0);
}

static void merge_tag(struct hm_site_settings *settings, const struct hm_site_setting *setting)
{
    size_t position = find_position(settings, setting->tag);
    const struct hm_site_setting *same = find_setting(settings, setting->tag);
    if (!same) {
        HM_APPEND(settings->items, settings->count) = *setting;
    }
    /* The tag replaces another value of its setting, or else the appended item. */
    size_t replaced = same ? (size_t)(same - settings->items) : settings->count - 1;
    if (position <= replaced) {
        memmove(&settings->items[position + 1], &settings->items[position],
                (replaced - position) * sizeof *setting);
        settings->items[position] = *setting;
    }
}

bool hm_site_settings_apply_to_service(const struct hm_split *split, const struct hm_label *tags,
                                       uint32_t count)
{
    return !split || !hm_split_excludes(split, tags, count);
}

void hm_site_settings_merge_service(struct hm_site_settings *settings, const struct hm_split *split,
                                    const struct hm_service *instance)
{
    if (!hm_site_settings_apply_to_service(split, instance->tags, instance->tags_count)) {
        return;
    }
    struct hm_site_setting one;
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, one.tag);) {
        if (is_setting(one.tag) && !find_tag_error(one.tag)) {
            merge_tag(settings, &one);
        }
    }
}

/* Returns why a setting is invalid for this instance, or NULL. `earlier` has the instance's
 * preceding settings. */
static const char *find_setting_error(const char *tag, const struct hm_service *instance,
                                      const struct hm_site_settings *earlier)
{
    const char *error = find_tag_error(tag);
    if (error) {
        return error;
    }
    const struct hm_site_setting *same = find_setting(earlier, tag);
    if (same && strcmp(same->tag, tag) != 0) {
        return "it is given twice, with different values";
    }
    bool is_udp =
        HM_FIND(instance->tags, instance->tags_count, one, hm_name_is(&one->name, HM_UDP_TAG));
    return is_udp ? "it applies only to HTTP, but the service uses UDP" : NULL;
}

bool hm_site_settings_are_valid(const struct hm_service *instance, struct hm_buf *why)
{
    HM_LOCAL(hm_site_settings, earlier);
    struct hm_site_setting one;
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, one.tag);) {
        if (!is_setting(one.tag)) {
            continue;
        }
        const char *error = find_setting_error(one.tag, instance, &earlier);
        if (error) {
            hm_buf_printf(why, "invalid setting '%s': %s", one.tag, error);
            return false;
        }
        merge_tag(&earlier, &one);
    }
    return true;
}

const char *hm_site_settings_find_extra(const struct hm_site_settings *settings,
                                        const struct hm_site_settings *other)
{
    HM_EACH(settings->items, settings->count, setting) {
        size_t position = find_position(other, setting->tag);
        if (position == other->count || strcmp(other->items[position].tag, setting->tag) != 0) {
            return setting->tag;
        }
    }
    return NULL;
}

void hm_site_settings_fini(struct hm_site_settings *settings)
{
    hm_free(settings->items);
    *settings = (struct hm_site_settings){0};
}
