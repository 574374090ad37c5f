/* `hivemind schema`: prints the JSON Schema of the configuration, or its manual. */
#include "core/conf/printer.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/filter_schema.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "modules/commands/node/commands.h"
#include "modules/lib/output/show.h"

#include <stdio.h>

static const struct argp_option options[] = {
    {"manual", 'm', NULL, 0, "Print the configuration reference in Markdown instead of the schema"},
    {0},
};

static int run_schema(struct hm_invocation *invocation)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    hm_loader_add_defaults(&loader);
    const struct hm_conf_schema *schema = hm_settings_schema(&arena, &loader);
    if (hm_invocation_option(invocation, 'm')) {
        hm_conf_print_manual(schema, "Configuration", &text);
    } else {
        schema = hm_filter_schema_extend(schema, &loader, &arena);
        json_auto_t *json = hm_show_settings_schema(schema, "Hivemind configuration");
        hm_json_append(json, JSON_COMPACT, &text);
        hm_buf_append_text(&text, "\n");
    }
    fwrite(text.data, 1, text.size, stdout);
    return EXIT_OK;
}

const struct hm_command hm_command_schema = {
    .name = "schema",
    .help = "print the configuration's JSON Schema or reference",
    .doc =
        "Print the JSON Schema of the configuration, including the keys of all installed modules.",
    .is_local = true,
    .options = options,
    .run = run_schema,
};
