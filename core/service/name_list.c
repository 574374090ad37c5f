#include "core/service/name_list.h"

#include <ctype.h>
#include <hivemind/sites.h>
#include <string.h>

#define HM_NAME_PATTERNS_MAX 16u
#define SHOWN_BYTES_MAX      80u /* of a name in a reason, which leaves space for the advice */

static bool has_dot(struct hm_bytes text)
{
    return text.size && memchr(text.data, '.', text.size);
}

bool hm_pattern_matches(struct hm_bytes pattern, struct hm_bytes subject, bool is_vhost)
{
    if (pattern.size == 0 || (is_vhost && !has_dot(pattern) && !hm_text_is(pattern, "*"))) {
        return false;
    }
    size_t rest = pattern.size - 1;
    if (pattern.data[rest] == '*' &&
        hm_bytes_has_prefix(subject, (struct hm_bytes){pattern.data, rest})) {
        return true;
    }
    bool is_domain = is_vhost && rest > 1 && hm_bytes_has_prefix(pattern, hm_bytes_of_text("*."));
    return hm_bytes_equal(pattern, subject) ||
           (is_domain && subject.size > rest &&
            memcmp(pattern.data + 1, subject.data + subject.size - rest, rest) == 0);
}

/* ---- lists of patterns ---- */

bool hm_names_next(struct hm_bytes *rest, struct hm_bytes *pattern)
{
    if (rest->size == 0) {
        return false;
    }
    const uint8_t *comma = memchr(rest->data, ',', rest->size);
    *pattern = (struct hm_bytes){rest->data, comma ? (size_t)(comma - rest->data) : rest->size};
    size_t used = pattern->size + (comma != NULL);
    *rest = (struct hm_bytes){rest->data + used, rest->size - used};
    return true;
}

static bool is_pattern(struct hm_bytes pattern)
{
    struct hm_name service;
    if (HM_FIND(pattern.data, pattern.size, byte, *byte >= 'A' && *byte <= 'Z')) {
        return false;
    }
    if (has_dot(pattern)) {
        return hm_name_is_vhost(pattern);
    }
    if (!hm_name_set(&service, (const char *)pattern.data, pattern.size)) {
        return false;
    }
    if (service.size > 1 && service.text[service.size - 1] == '*') {
        service.text[service.size - 1] = 'x'; /* a prefix may end with a hyphen */
    }
    return hm_name_is_service(&service);
}

/* Appends an untrusted name, shortened and without control characters. */
static void put_name(struct hm_buf *out, struct hm_bytes name)
{
    HM_EACH(name.data, hm_min(name.size, (size_t)SHOWN_BYTES_MAX), byte) {
        hm_put_u8(out, *byte >= ' ' && *byte <= '~' ? *byte : '?');
    }
}

bool hm_names_are_valid(struct hm_bytes names, struct hm_buf *why)
{
    if (!hm_names_are_restricted(names)) {
        return true;
    }
    if (names.size > HM_NAME_LIST_BYTES_MAX ||
        HM_SUM(names.data, names.size, byte, *byte == ',') >= HM_NAME_PATTERNS_MAX) {
        hm_buf_printf(why,
                      "a name list has at most %u patterns and %u bytes; combine names with a "
                      "pattern such as shop-* or *.shop.example",
                      HM_NAME_PATTERNS_MAX, HM_NAME_LIST_BYTES_MAX);
        return false;
    }
    if (names.size && names.data[names.size - 1] == ',') {
        hm_buf_append_text(why, "a name list cannot end with a comma");
        return false;
    }
    for (struct hm_bytes pattern; hm_names_next(&names, &pattern);) {
        if (!is_pattern(pattern)) {
            hm_buf_append_text(why, "invalid pattern '");
            put_name(why, pattern);
            hm_buf_append_text(why, "': use a service (shop), a prefix (shop-*), a virtual host "
                                    "(shop.example) or a wildcard (*.shop.example)");
            return false;
        }
    }
    return true;
}

static bool has_match(struct hm_bytes names, struct hm_bytes subject, bool is_vhost)
{
    for (struct hm_bytes pattern; hm_names_next(&names, &pattern);) {
        if (hm_pattern_matches(pattern, subject, is_vhost)) {
            return true;
        }
    }
    return false;
}

/* A pattern includes another pattern exactly if it matches the text of that pattern. */
bool hm_names_include(struct hm_bytes outer, struct hm_bytes inner)
{
    for (struct hm_bytes pattern; hm_names_next(&inner, &pattern);) {
        if (!has_match(outer, pattern, has_dot(pattern))) {
            return false;
        }
    }
    return true;
}

bool hm_names_match_label(struct hm_bytes names, const struct hm_name *label)
{
    struct hm_name lower = hm_name_lower(label);
    return hm_name_is_service(label) && has_match(names, hm_name_bytes(&lower), false);
}

bool hm_names_have_service(struct hm_bytes names)
{
    for (struct hm_bytes pattern; hm_names_next(&names, &pattern);) {
        if (!has_dot(pattern)) {
            return true;
        }
    }
    return false;
}

/* ---- the list of a host ---- */

static void explain_name(const struct hm_name_list *list, const char *kind, struct hm_bytes name,
                         struct hm_buf *why)
{
    if (why) {
        hm_buf_printf(why, "%s ", kind);
        put_name(why, name);
        hm_buf_printf(why,
                      " is not in the name list of %s; change it with `hivemind allow --names`",
                      list->holder.size ? list->holder.text : "all lite clients");
    }
}

static bool forbids_label(const struct hm_name_list *list, const char *kind,
                          const struct hm_name *service, struct hm_buf *why)
{
    if (hm_names_match_label(list->names, service) ||
        (list->has_nginx && hm_name_is(service, HM_SITES_SERVICE))) {
        return false;
    }
    explain_name(list, kind, hm_name_bytes(service), why);
    return true;
}

static bool forbids_vhost(const struct hm_name_list *list, struct hm_bytes vhost,
                          struct hm_buf *why)
{
    uint8_t lower[HM_DOMAIN_MAX];
    if (hm_name_is_vhost(vhost)) { /* which also limits the size */
        for (size_t i = 0; i < vhost.size; i++) {
            lower[i] = (uint8_t)tolower(vhost.data[i]);
        }
        if (has_match(list->names, (struct hm_bytes){lower, vhost.size}, true)) {
            return false;
        }
    }
    explain_name(list, "virtual host", vhost, why);
    return true;
}

bool hm_name_list_forbids_service(const struct hm_name_list *list, const struct hm_service *service,
                                  struct hm_buf *why)
{
    return forbids_label(list, "service", &service->name, why) ||
           HM_FIND(service->vhosts, service->vhosts_count, vhost,
                   forbids_vhost(list, vhost->name, why));
}

bool hm_name_list_forbids_config(const struct hm_name_list *list, struct hm_bytes config,
                                 struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(config, HM_MSG_host_config, &arena, &message) != HM_OK) {
        explain_name(list, "a malformed", hm_bytes_of_text("configuration"), why);
        return true;
    }
    return HM_FIND(message.host_config.services, message.host_config.services_count, service,
                   hm_name_list_forbids_service(list, service, why)) != NULL;
}

bool hm_name_list_forbids_claims(const struct hm_name_list *list, const struct hm_claim *claims,
                                 uint32_t count, struct hm_buf *why)
{
    return HM_FIND(claims, count, claim,
                   forbids_label(list, "service", &claim->owner, why) ||
                       forbids_vhost(list, claim->key, why)) != NULL;
}

void hm_name_list_filter_config(const struct hm_name_list *list, struct hm_bytes config,
                                struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(host_config);
    if (hm_message_decode_only(config, HM_MSG_host_config, &arena, &message) == HM_OK) {
        HM_FILTER(message.host_config.services, message.host_config.services_count, service,
                  !hm_name_list_forbids_service(list, service, NULL));
    }
    hm_message_encode(out, &message);
}
