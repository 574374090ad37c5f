/* Declares the objects to which the rows of the enabled plugins refer (plugin_rows.def). */
#pragma once

#include <hivemind/command.h>
#include <hivemind/dns.h>

/* The arguments of PLUGIN_FILTER_KEY. */
#define HM_DNS_FILTER_KEY(filter, text)                                                           \
    .name = #filter, .type = HM_CONF_MAP, .child = &hm_dns_##filter##_schema, .one_of = "filter", \
    .required = true, .live = true, .help = text

/* Replaces the key of a plugin that the build omits. The parser refuses the key, and names the
 * plugin. */
#define HM_DNS_MISSING_KEY(plugin)                         \
    .name = plugin, .type = HM_CONF_TEXT, .needs = plugin, \
    .help = "not available, because this build does not contain the plugin `" plugin "`"

#define PLUGIN_SCHEMA(name) extern const struct hm_conf_schema hm_dns_##name##_schema;
#define PLUGIN_OPTION(name, encode)                                    \
    void encode(const struct hm_conf_node *zone, struct hm_buf *value, \
                struct hm_conf_errors *errors);
#define PLUGIN_FILTER(name)         extern const struct hm_dns_filter hm_dns_##name##_filter;
#define PLUGIN_RECORD_COMMAND(name) extern const struct hm_cli_command hm_dns_command_##name;
#define PLUGIN_TRANSFER_COMMAND     PLUGIN_RECORD_COMMAND
#define PLUGIN_KEY_COMMAND          PLUGIN_RECORD_COMMAND
#include "dns_processor/plugin_rows.def"
