/* `hivemind metrics`: prints a node's metrics in Prometheus' text format. */
#include "core/wire/metrics_text.h"
#include "modules/commands/node/commands.h"
#include "modules/lib/output/show.h"

#include "core/plugin_host/command_line/cli.h"

#include <stdio.h>

static int run_metrics(struct hm_invocation *invocation)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(metrics_query);
    int code = hm_client_request(&invocation->client, &query, 0, HM_MSG_metrics_reply, &reply);
    if (code == EXIT_OK && invocation->options.json) {
        hm_json_print(hm_show_json(&reply));
    } else if (code == EXIT_OK) {
        HM_LOCAL(hm_buf, text);
        hm_metrics_text(&reply.metrics_reply, &text);
        fputs(hm_buf_text(&text), stdout);
    }
    return code;
}

const struct hm_command hm_command_metrics = {
    .name = "metrics",
    .help = "print a node's metrics in Prometheus format",
    .doc = "Print a node's metrics in the Prometheus text format, for example for the node "
           "exporter's textfile collector. See `hivemind help monitoring`.",
    .run = run_metrics,
};
