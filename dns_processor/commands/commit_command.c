/* `hivemind dns commit`: commits this node's settings of a zone (commit_requests.c). */
#include "dns_processor/commands/commands.h"
#include "dns_processor/wire/messages.h"

static int run_commit(struct hm_cli *cli)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_cli_answer answer;
    int code = hm_dns_command_ask(cli, HM_DNS_ASK_COMMIT,
                                  (struct hm_dns_forget_ask){.timeout_ms = hm_cli_timeout_ms(cli)},
                                  zone, &answer);
    if (code == EXIT_OK) {
        hm_dns_command_changed(cli, zone, "as in this node's file", answer.index);
    }
    return code;
}

const struct hm_cli_command hm_dns_command_commit = {
    .name = "commit",
    .words = "ZONE",
    .help = "commit a zone as this node's configuration says",
    .doc = "Commit the settings, records and zone file that this node's configuration names for a "
           "zone. A reload commits what has changed in the file since it was read; this is for a "
           "file that has been different before, as `hivemind status` tells.\v"
           "Exits with 0 when that is committed, 3 when the file does not name the zone, 5 when "
           "the control plane has no quorum.",
    .example = "corp.internal",
    .run = run_commit,
};
