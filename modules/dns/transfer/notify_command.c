/* `hivemind dns notify`: sends NOTIFY immediately (notify_sender.c). */
#include "dns_processor/commands/commands.h"

static int run_notify(struct hm_cli *cli)
{
    return hm_dns_command_run_zone_operation(cli, HM_DNS_REQUEST_NOTIFY, "notified: ");
}

const struct hm_cli_command hm_dns_command_notify = {
    .name = "notify",
    .arguments = "ZONE",
    .help = "send NOTIFY to the secondaries of a zone",
    .doc = "Send a NOTIFY message to the secondaries listed in the zone's settings. Run `hivemind "
           "dns zones` to see which secondaries responded.",
    .example = "corp.internal",
    .run = run_notify,
};
