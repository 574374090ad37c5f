/* `hivemind dns serial`: raises the serial of a zone (serials.c). */
#include "dns_processor/commands/commands.h"

#include <stdlib.h>

static bool read_serial(const char *word, uint32_t *out)
{
    char *end;
    unsigned long long value = strtoull(word, &end, 10);
    *out = (uint32_t)value;
    return word[0] >= '0' && word[0] <= '9' && *end == '\0' && value <= UINT32_MAX;
}

static int run_serial(struct hm_cli *cli)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_dns_serial_request request = {.timeout_ms = hm_cli_timeout_ms(cli)};
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply answer;
    if (!hm_dns_command_zone(cli, 0, zone, NULL)) {
        return EXIT_USAGE;
    }
    if (!read_serial(hm_cli_arg(cli, 1), &request.serial)) {
        return hm_cli_usage_error(cli, "invalid serial '%s': expected a number up to %u",
                                  hm_cli_arg(cli, 1), UINT32_MAX);
    }
    request.zone = hm_bytes_of_text(zone);
    hm_dns_serial_request_write(&request, &body);
    int code = hm_cli_request(cli, HM_DNS_REQUEST_SERIAL, body.data, body.size, request.timeout_ms,
                              &answer);
    if (code == EXIT_OK) {
        hm_cli_print(cli, "%s now has serial %u or higher: committed (log index %llu)", zone,
                     request.serial, (unsigned long long)answer.index);
        hm_dns_command_json(cli, NULL,
                            json_pack("{s:s, s:I, s:I}", "zone", zone, "serial",
                                      (json_int_t)request.serial, "index",
                                      (json_int_t)answer.index));
    }
    return code;
}

const struct hm_cli_command hm_dns_command_serial = {
    .name = "serial",
    .arguments = "ZONE N",
    .help = "raise the serial of a zone",
    .doc = "Raise the serial of a zone. After you migrate a zone from another server, raise the "
           "serial above the value that its secondaries have. By default, the serial starts at the "
           "Unix time and increases with each change.\vExit status: 0 if the change was committed, "
           "1 if secondaries would treat N as an older serial (RFC 1982), 3 if the zone does not "
           "exist, 5 if the control plane has no quorum.",
    .example = "corp.internal 2026122201",
    .run = run_serial,
};
