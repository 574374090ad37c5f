/* `hivemind dns transfer`: transfers a secondary zone immediately (secondary_zones.c). */
#include "dns_processor/commands/commands.h"

static int run_transfer(struct hm_cli *cli)
{
    return hm_dns_command_run_zone_operation(cli, HM_DNS_REQUEST_TRANSFER, "");
}

const struct hm_cli_command hm_dns_command_transfer = {
    .name = "transfer",
    .arguments = "ZONE",
    .help = "transfer a secondary zone from its primary now",
    .doc = "Transfer a secondary zone from its primary now, on every DNS node, even if the "
           "primary's serial is the same or lower.\vExit status: 0 if the node that handled the "
           "command received the zone. Run `hivemind dns zones` to check the other nodes.",
    .example = "partner.example",
    .run = run_transfer,
};
