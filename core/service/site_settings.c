#include "core/service/site_settings.h"

#include "core/service/traffic_split.h"

#include <ctype.h>
#include <hivemind/sites.h>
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

const char *hm_path_route_error(struct hm_bytes route)
{
    const uint8_t *equals = route.size ? memrchr(route.data, '=', route.size) : NULL;
    if (!equals || route.data[0] != '/') {
        return "expected /PREFIX=SERVICE, such as /api=api";
    }
    struct hm_bytes prefix = {route.data, (size_t)(equals - route.data)};
    struct hm_name service;
    if (!hm_name_set(&service, (const char *)equals + 1, route.size - prefix.size - 1) ||
        !hm_name_is_service(&service)) {
        return "the text after the last '=' is not a service name";
    }
    if (equals_nocase(hm_name_bytes(&service), HM_SITES_SERVICE)) {
        return "that service is the proxy itself, so the route would be a loop";
    }
    return hm_path_prefix_error(prefix);
}

const char *hm_path_route_make_tags(const char *text, struct hm_buf *route_tag,
                                    struct hm_buf *strip_tag)
{
    const char *equals = strrchr(text, '=');
    const char *option = equals ? strchr(equals, ',') : NULL;
    struct hm_bytes route = {(const uint8_t *)text,
                             option ? (size_t)(option - text) : strlen(text)};
    const char *error = hm_path_route_error(route);
    if (error) {
        return error;
    }
    if (option && strcmp(option, HM_STRIP_OPTION) != 0) {
        return "the service can be followed only by " HM_STRIP_OPTION;
    }
    hm_buf_printf(route_tag, HM_PATH_ROUTE_TAG "%.*s", HM_TEXT(route));
    if (option) {
        hm_buf_printf(strip_tag, HM_STRIP_PREFIX_TAG "%.*s", (int)(equals - text), text);
    }
    return NULL;
}

static bool is_strip_prefix(const char *tag)
{
    return strncmp(tag, HM_STRIP_PREFIX_TAG, strlen(HM_STRIP_PREFIX_TAG)) == 0;
}

bool hm_tags_strip_prefix(const struct hm_label *tags, uint32_t count, struct hm_bytes prefix)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (is_strip_prefix(tag) && hm_text_is(prefix, tag + strlen(HM_STRIP_PREFIX_TAG))) {
            return true;
        }
    }
    return false;
}

/* Other tags that begin with "route=" remain free text. */
static bool is_route(const char *tag)
{
    return strncmp(tag, HM_PATH_ROUTE_TAG "/", strlen(HM_PATH_ROUTE_TAG "/")) == 0;
}

const char *hm_path_route_service(const char *tag)
{
    return is_route(tag) ? strrchr(tag, '=') + 1 : NULL;
}

bool hm_path_has_prefix(struct hm_bytes path, struct hm_bytes prefix)
{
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

enum setting_scope { SCOPE_SERVICE, SCOPE_VHOST };

static bool is_in_scope(const char *tag, enum setting_scope scope)
{
    return scope == SCOPE_VHOST ? is_route(tag) || is_strip_prefix(tag)
                                : is_sticky(tag) || strcmp(tag, HM_BACKEND_HTTPS_TAG) == 0;
}

static const char *find_tag_error(const char *tag)
{
    struct hm_sticky_cookie cookie;
    if (is_strip_prefix(tag)) {
        const char *prefix = tag + strlen(HM_STRIP_PREFIX_TAG);
        return *prefix == '/' ? hm_path_prefix_error(hm_bytes_of_text(prefix))
                              : "expected the prefix of a route, such as /api";
    }
    if (is_route(tag)) {
        return hm_path_route_error(hm_bytes_of_text(tag + strlen(HM_PATH_ROUTE_TAG)));
    }
    if (is_sticky(tag)) {
        return hm_sticky_cookie_parse(hm_bytes_of_text(tag), &cookie);
    }
    return NULL;
}

struct hm_bytes hm_site_setting_key(struct hm_bytes tag)
{
    if (hm_bytes_has_prefix(tag, hm_bytes_of_text(HM_STRIP_PREFIX_TAG))) {
        return tag; /* the removal of a prefix has no value */
    }
    const uint8_t *equals = hm_bytes_has_prefix(tag, hm_bytes_of_text(HM_PATH_ROUTE_TAG))
                                ? memrchr(tag.data, '=', tag.size)
                                : memchr(tag.data, '=', tag.size);
    return (struct hm_bytes){tag.data, equals ? (size_t)(equals - tag.data) : tag.size};
}

static struct hm_site_setting *find_setting(const struct hm_site_settings *settings,
                                            const char *tag)
{
    struct hm_bytes setting = hm_site_setting_key(hm_bytes_of_text(tag));
    return HM_FIND(settings->items, settings->count, one,
                   strncmp(one->tag, tag, setting.size) == 0 &&
                       hm_site_setting_key(hm_bytes_of_text(one->tag)).size == setting.size);
}

/* Returns the index of the first setting that does not sort before `tag`. */
static size_t find_position(const struct hm_site_settings *settings, const char *tag)
{
    size_t low = 0;
    size_t high = settings->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(settings->items[middle].tag, tag) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void merge_tag(struct hm_site_settings *settings, const struct hm_site_setting *setting)
{
    size_t position = find_position(settings, setting->tag);
    if (position == HM_SITE_SETTINGS_MAX) {
        return;
    }
    const struct hm_site_setting *same = find_setting(settings, setting->tag);
    if (!same && settings->count < HM_SITE_SETTINGS_MAX) {
        HM_APPEND(settings->items, settings->count) = *setting;
    }
    /* The tag replaces another value of its setting, or else the last item. */
    size_t replaced = same ? (size_t)(same - settings->items) : settings->count - 1;
    if (position <= replaced) {
        memmove(&settings->items[position + 1], &settings->items[position],
                (replaced - position) * sizeof *setting);
        settings->items[position] = *setting;
    }
}

void hm_site_settings_merge_set(struct hm_site_settings *settings,
                                const struct hm_site_settings *other)
{
    HM_EACH(other->items, other->count, setting) {
        merge_tag(settings, setting);
    }
}

static void merge_scope(struct hm_site_settings *settings, enum setting_scope scope,
                        const struct hm_service *instance)
{
    struct hm_site_setting one;
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, one.tag);) {
        if (is_in_scope(one.tag, scope) && !find_tag_error(one.tag)) {
            merge_tag(settings, &one);
        }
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
    if (hm_site_settings_apply_to_service(split, instance->tags, instance->tags_count)) {
        merge_scope(settings, SCOPE_SERVICE, instance);
    }
}

void hm_site_settings_merge_routes(struct hm_site_settings *settings,
                                   const struct hm_service *instance)
{
    merge_scope(settings, SCOPE_VHOST, instance);
}

static bool has_route(const struct hm_service *instance, const char *prefix)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        size_t size = strlen(HM_PATH_ROUTE_TAG) + strlen(prefix);
        if (is_route(tag) && hm_site_setting_key(hm_bytes_of_text(tag)).size == size &&
            memcmp(tag + strlen(HM_PATH_ROUTE_TAG), prefix, strlen(prefix)) == 0) {
            return true;
        }
    }
    return false;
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
    if (is_route(tag) && instance->vhosts_count == 0) {
        return "a route needs a virtual host (--vhost)";
    }
    if (is_strip_prefix(tag) && !has_route(instance, tag + strlen(HM_STRIP_PREFIX_TAG))) {
        return "the instance has no route with this prefix";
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
        if (!is_in_scope(one.tag, SCOPE_SERVICE) && !is_in_scope(one.tag, SCOPE_VHOST)) {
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
