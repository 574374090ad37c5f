/* `hivemind dns commit`: commits this node's settings of a zone (commit_requests.c). */
#include "dns_processor/commands/commands.h"
#include "dns_processor/protocol/messages.h"

static int run_commit(struct hm_cli *cli)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_cli_reply answer;
    int code = hm_dns_command_request(
        cli, HM_DNS_REQUEST_COMMIT,
        (struct hm_dns_zone_operation){.timeout_ms = hm_cli_timeout_ms(cli)}, zone, &answer);
    if (code == EXIT_OK) {
        hm_dns_command_changed(cli, zone, "committed with this node's configuration", answer.index);
    }
    return code;
}

const struct hm_cli_command hm_dns_command_commit = {
    .name = "commit",
    .arguments = "ZONE",
    .help = "commit this node's configuration of a zone to the cluster",
    .doc = "Commit a zone's settings, records and zone file from this node's configuration to the "
           "cluster. A reload commits only changes made since the configuration was last read. Use "
           "this command when `hivemind status` reports that the configuration differs from the "
           "committed zone.\vExit status: 0 if the zone was committed, 3 if the zone is not in the "
           "configuration, 5 if the control plane has no quorum.",
    .example = "corp.internal",
    .run = run_commit,
};
