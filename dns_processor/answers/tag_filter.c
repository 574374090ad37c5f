#include "dns_processor/answers/tag_filter.h"

#include <string.h>

#define LINE_HEAD "tag "

static const struct hm_conf_key keys[] = {
    {"tags", HM_CONF_TEXT, HM_CONF_LIST, .required = true,
     .help = "up to 8 tags, such as `public`"},
};
const struct hm_conf_schema hm_dns_show_schema = {
    keys, HM_COUNT(keys),
    "Limits the zone to tagged services and hosts. An instance is published if it has one of the "
    "tags. A host is published if it has one of the tags or runs a published instance. A virtual "
    "host is published if its service has a published instance."};

bool hm_dns_tag_filter_accepts(const struct hm_dns_tag_filter *tag_filter,
                               const struct hm_name *tags, uint32_t count)
{
    for (uint32_t i = 0; tag_filter->limited && i < tag_filter->count; i++) {
        for (uint32_t j = 0; j < count; j++) {
            if (hm_name_equal_nocase(&tag_filter->tags[i], &tags[j])) {
                return true;
            }
        }
    }
    return !tag_filter->limited;
}

/* ---- parsing the configuration ---- */

static int compare_tags(const void *a, const void *b)
{
    return strcmp(((const struct hm_name *)a)->text, ((const struct hm_name *)b)->text);
}

static void read_tag(const struct hm_conf_node *item, struct hm_dns_tag_filter *out,
                     struct hm_conf_errors *errors)
{
    struct hm_bytes text = hm_bytes_of_text(item->text);
    struct hm_name tag = {0};
    if (!text.size || !hm_utf8_is_plain(text) || !hm_name_set(&tag, item->text, text.size)) {
        hm_conf_error(
            errors, &item->origin,
            "tags: '%s' is not a tag: use 1 to %d bytes of text without control characters",
            item->text, HM_NAME_MAX);
    } else if (!hm_dns_tag_filter_accepts(out, &tag, 1)) {
        out->tags[out->count++] = hm_name_lower(&tag);
    }
}

bool hm_dns_has_cluster(const struct hm_conf_node *zone)
{
    const struct hm_conf_node *source = hm_conf_first(zone, "sources");
    bool has = !source;
    for (; source && !has; source = source->next) {
        has = !source->schema && strcmp(source->text, "cluster") == 0;
    }
    return has;
}

void hm_dns_show_option(const struct hm_conf_node *zone, struct hm_buf *value,
                        struct hm_conf_errors *errors)
{
    const struct hm_conf_node *show = hm_conf_get(zone, "show");
    struct hm_dns_tag_filter tag_filter = {.limited = true};
    if (!hm_conf_is_set(zone, "show")) {
        return;
    }
    for (const struct hm_conf_node *at = hm_conf_first(show, "tags"); at; at = at->next) {
        if (tag_filter.count == HM_DNS_FILTER_TAGS_MAX) {
            hm_conf_error(errors, &at->origin,
                          "tags: more than %u tags: use one common tag for everything that the "
                          "zone publishes",
                          HM_DNS_FILTER_TAGS_MAX);
            return;
        }
        read_tag(at, &tag_filter, errors);
    }
    if (!hm_dns_has_cluster(zone)) {
        hm_conf_error(errors, &show->origin,
                      "show: the zone does not publish services or hosts: add `cluster` to its "
                      "`sources`, or remove `show`");
    }
    HM_SORT(tag_filter.tags, tag_filter.count, compare_tags);
    for (uint32_t i = 0; i < tag_filter.count; i++) {
        hm_buf_printf(value, "%s" LINE_HEAD "%s", i ? "\n" : "", tag_filter.tags[i].text);
    }
}

/* ---- parsing the committed option ---- */

bool hm_dns_tag_filter_parse(struct hm_bytes value, struct hm_dns_tag_filter *out)
{
    struct hm_dns_tag_filter read = {.limited = true};
    const size_t head = strlen(LINE_HEAD);
    while (value.size > head && memcmp(value.data, LINE_HEAD, head) == 0 &&
           read.count < HM_DNS_FILTER_TAGS_MAX) {
        const uint8_t *end = memchr(value.data, '\n', value.size);
        size_t size = end ? (size_t)(end - value.data) : value.size;
        if (size == head ||
            !hm_name_set(&read.tags[read.count], (const char *)value.data + head, size - head)) {
            return false;
        }
        read.count++;
        if (end) {
            size++;
        }
        value = (struct hm_bytes){value.data + size, value.size - size};
    }
    if (value.size || read.count == 0) {
        return false;
    }
    *out = read;
    return true;
}
