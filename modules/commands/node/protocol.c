/* `hivemind protocol`: prints the reference of all messages, docs/internals/protocol.md. */
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/command_line/help_topics.h"
#include "modules/commands/node/commands.h"

#include <stdio.h>

static int run_protocol(struct hm_invocation *)
{
    HM_LOCAL(hm_buf, text);
    bool found = hm_document_read("internals/protocol.md", &text);
    fwrite(text.data, 1, text.size, stdout);
    return found ? EXIT_OK : EXIT_FAILED;
}

const struct hm_command hm_command_protocol = {
    .name = "protocol",
    .help = "print the protocol reference",
    .doc = "Print the protocol reference in Markdown. It describes every message on the network, "
           "in the journal and on the control socket.",
    .is_local = true,
    .run = run_protocol,
};
