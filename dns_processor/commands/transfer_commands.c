/* `hivemind dns transfer` and `notify`: trigger a zone transfer or a NOTIFY immediately
 * (secondary_zones.h, notify_sender.c). */
#include "dns_processor/commands/commands.h"
#include "dns_processor/wire/messages.h"

/* Exceeds the idle timeout for a primary. */
#define WAIT_MS 15000u

static int request_zone_operation(struct hm_cli *cli, uint32_t number, const char *says)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_cli_reply answer;
    int code = hm_dns_command_request(
        cli, number, (struct hm_dns_zone_operation){.now = true, .timeout_ms = WAIT_MS}, zone,
        &answer);
    if (code == EXIT_OK) {
        hm_cli_print(cli, "%s%s", says, answer.reason);
        hm_dns_command_json(cli, NULL,
                            json_pack("{s:s, s:s}", "zone", zone, "done", answer.reason));
    }
    return code;
}

static int run_transfer(struct hm_cli *cli)
{
    return request_zone_operation(cli, HM_DNS_REQUEST_TRANSFER, "");
}

static int run_notify(struct hm_cli *cli)
{
    return request_zone_operation(cli, HM_DNS_REQUEST_NOTIFY, "notified: ");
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

const struct hm_cli_command hm_dns_command_notify = {
    .name = "notify",
    .arguments = "ZONE",
    .help = "send NOTIFY to the secondaries of a zone",
    .doc = "Send a NOTIFY message to the secondaries listed in the zone's settings. Run `hivemind "
           "dns zones` to see which secondaries responded.",
    .example = "corp.internal",
    .run = run_notify,
};
