#include "dns_processor/settings/zone_options.h"

#include "core/base/words.h"
#include "dns_processor/answers/tag_filter.h"
#include "dns_processor/plugins.h"
#include "dns_processor/settings/zone_timers.h"

#include <string.h>

#define NO_ROLES "-"

static const char *const sources_keywords[] = {
    [HM_DNS_SOURCES_CLUSTER_RECORDS] = "cluster records",
    [HM_DNS_SOURCES_RECORDS_CLUSTER] = "records cluster",
    [HM_DNS_SOURCES_CLUSTER] = "cluster",
    [HM_DNS_SOURCES_RECORDS] = "records",
    [HM_DNS_SOURCES_SECONDARY] = "secondary",
};

bool hm_dns_sources_read(struct hm_bytes words, enum hm_dns_sources *out)
{
    for (size_t i = 0; i < HM_COUNT(sources_keywords); i++) {
        if (hm_bytes_equal(words, hm_bytes_of_text(sources_keywords[i]))) {
            *out = (enum hm_dns_sources)i;
            return true;
        }
    }
    return false;
}

const struct hm_conf_node *hm_dns_primaries_find(const struct hm_conf_node *zone)
{
    const struct hm_conf_node *at = hm_conf_first(zone, "sources");
    while (at && !(at->schema && hm_conf_is_set(at, "secondary"))) {
        at = at->next;
    }
    return at;
}

static void read_sources(const struct hm_conf_node *zone, struct hm_buf *value,
                         struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(zone, "sources");
    enum hm_dns_sources sources = HM_DNS_SOURCES_CLUSTER_RECORDS;
    if (hm_dns_primaries_find(zone)) {
        hm_buf_append_text(value, "secondary");
        return;
    }
    const char *own = NULL;
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        if (at->schema && !hm_conf_is_set(at, "file")) {
            hm_conf_error(
                errors, &at->origin,
                "sources: empty entry: specify a source such as {file: /etc/hivemind/corp.zone}");
        }
        /* In this option a file counts as `records`; its exact precedence is in the option
         * `file`. */
        const char *word = at->schema ? "records" : at->text;
        const char *kind = at->schema ? "file" : at->text;
        bool is_supplement = own && strcmp(word, "records") == 0 && strcmp(kind, own) != 0;
        if (!is_supplement) {
            hm_buf_printf(value, "%s%s", value->size ? " " : "", word);
        }
        if (strcmp(word, "records") == 0) {
            own = kind;
        }
    }
    if (value->size && !hm_dns_sources_read(hm_buf_view(value), &sources)) {
        hm_conf_error(errors, &list->first->origin, "sources: list each source only once");
    }
    if (sources == HM_DNS_SOURCES_CLUSTER_RECORDS) {
        hm_buf_clear(value);
    }
}

static void read_host_names(const struct hm_conf_node *zone, struct hm_buf *value,
                            struct hm_conf_errors *)
{
    if (!hm_dns_primaries_find(zone)) {
        hm_buf_append_text(value, hm_conf_flag(zone, "host_names") ? "yes" : "no");
    }
}

struct hm_dns_record_roles hm_dns_record_roles_read(struct hm_bytes value)
{
    struct hm_dns_record_roles roles = {.count = 0};
    struct hm_name role;
    if (value.size == 0) {
        value = hm_bytes_of_text(HM_DNS_FEDERATION_ROLE);
    }
    while (roles.count < HM_DNS_RECORD_ROLES_MAX && hm_text_name(&value, &role) &&
           hm_text_is_word(role.text) && !hm_name_is(&role, NO_ROLES)) {
        roles.items[roles.count++] = role;
    }
    return roles;
}

static void read_records_from(const struct hm_conf_node *zone, struct hm_buf *value,
                              struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(zone, "records_from");
    if (!hm_conf_is_set(zone, "records_from")) {
        return;
    }
    if (list->count > HM_DNS_RECORD_ROLES_MAX) {
        hm_conf_error(errors, &list->origin, "records_from: limit reached: list at most %u roles",
                      HM_DNS_RECORD_ROLES_MAX);
    }
    for (const struct hm_conf_node *role = list->first; role; role = role->next) {
        hm_buf_printf(value, "%s%s", value->size ? " " : "", role->text);
    }
    if (value->size == 0) {
        hm_buf_append_text(value, NO_ROLES);
    } else if (hm_text_is(hm_buf_view(value), HM_DNS_FEDERATION_ROLE)) {
        hm_buf_clear(value);
    }
}

const struct hm_dns_option hm_dns_options[] = {
    {.name = HM_DNS_OPTION_SOURCES, .read = read_sources},
    {.name = HM_DNS_OPTION_FILE}, /* written by file_sources.c, not from a setting */
    {.name = HM_DNS_OPTION_SHOW, .read = hm_dns_show_option},
    {.name = HM_DNS_OPTION_SIGNING},
    {.name = HM_DNS_OPTION_SERIAL},
#define PLUGIN_OPTION(option, encode) {.name = option, .read = encode},
#include "dns_processor/plugin_rows.def"
    {.name = HM_DNS_OPTION_SOA, .read = hm_dns_soa_option},
    {.name = HM_DNS_OPTION_HOST_NAMES, .read = read_host_names},
    {.name = HM_DNS_OPTION_RECORDS_FROM, .read = read_records_from},
    {0},
};
_Static_assert(HM_COUNT(hm_dns_options) <= HM_DNS_OPTIONS_MAX, "too many");

const struct hm_dns_option *hm_dns_option_find(struct hm_bytes name)
{
    for (const struct hm_dns_option *option = hm_dns_options; option->name; option++) {
        if (hm_bytes_equal(name, hm_bytes_of_text(option->name))) {
            return option;
        }
    }
    return NULL;
}
