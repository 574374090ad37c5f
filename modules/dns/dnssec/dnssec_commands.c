/* `hivemind dns ds` and `dns rollover`: show and replace DNSSEC keys by sending requests to a
 * DNS node (signing_keys.c). */
#include "dns_processor/commands/commands.h"

#include "dns_processor/records/ldns_records.h"
#include "dns_processor/wire/packet.h"
#include "modules/dns/dnssec/rollover_stages.h"
#include "modules/dns/dnssec/signing_key_file.h"

#include <arpa/nameser.h>
#include <resolv.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define KEY_TRUSTED 't'
#define KEY_LOST    'l'
#define KEY_FILE    'k'

static int request_keys(struct hm_cli *cli, const struct hm_dnssec_import *wanted,
                        struct hm_dnssec_state *state)
{
    HM_LOCAL(hm_buf, request);
    struct hm_cli_reply answer;
    hm_buf_reserve(&request,
                   2 * HM_DNS_NAME_TEXT_BYTES); /* avoid a realloc that copies the secret */
    if (wanted->request.action == HM_DNSSEC_IMPORT) {
        hm_dnssec_import_write(wanted, &request);
    } else {
        hm_dnssec_request_write(&wanted->request, &request);
    }
    uint32_t wait_ms = wanted->request.action == HM_DNSSEC_REPORT ? 0 : hm_cli_timeout_ms(cli);
    int code = hm_cli_request(cli, HM_DNSSEC_REQUEST, request.data, request.size, wait_ms, &answer);
    sodium_memzero(request.data, request.size);
    if (code == EXIT_OK &&
        !hm_dnssec_state_read((struct hm_bytes){answer.body, answer.size}, state)) {
        code = hm_cli_error(cli, HM_BAD_BYTES,
                            "invalid response from the DNS node: expected the DNSSEC key state");
    } else if (code == EXIT_OK && wanted->request.action == HM_DNSSEC_REPORT && *answer.reason &&
               !hm_cli_option(cli, KEY_LOST)) {
        code = hm_cli_error(cli, HM_CONFLICT, "%s", answer.reason);
    }
    return code;
}

static int request_zone_keys(struct hm_cli *cli, const char *zone, enum hm_dnssec_action action,
                             struct hm_dnssec_state *state)
{
    return request_keys(cli,
                        &(struct hm_dnssec_import){
                            .request = {.zone = hm_bytes_of_text(zone), .action = (uint8_t)action}},
                        state);
}

/* Makes the data of the DS record for the active key. */
static void ds_of(const struct hm_dnssec_state *state, const struct hm_dns_name *zone,
                  uint8_t ds[HM_DNSSEC_DS_BYTES])
{
    struct hm_dnssec_key key;
    hm_dnssec_key_from_public(state->algorithm, state->keys[hm_dnssec_active(state)], &key);
    hm_dnssec_key_ds(&key, zone, ds);
}

static void print_ds(struct hm_cli *cli, const struct hm_dnssec_state *state,
                     const struct hm_dns_name *zone)
{
    uint8_t ds[HM_DNSSEC_DS_BYTES];
    char data[HM_DNSSEC_DS_TEXT_BYTES];
    char text[HM_DNS_NAME_TEXT_BYTES + sizeof data + sizeof ". IN DS "];
    ds_of(state, zone, ds);
    snprintf(text, sizeof text, "%s. IN DS %s", HM_DNS_NAME_TEXT(zone),
             hm_dnssec_ds_print(ds, data));
    hm_cli_print(cli, "%s", text);
    hm_cli_json_text(cli, "ds", text, strlen(text));
}

static void open_json(struct hm_cli *cli, const char *zone, const struct hm_dnssec_state *state)
{
    static const char *const stages[] = {"steady", "published", "pending", "retiring"};
    hm_cli_json_object(cli, NULL);
    hm_cli_json_text(cli, "zone", zone, strlen(zone));
    hm_cli_json_text(cli, "stage", stages[state->stage], strlen(stages[state->stage]));
}

/* ---- ds ---- */

static int run_ds(struct hm_cli *cli)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_dnssec_state state;
    struct hm_dns_name name;
    if (!hm_dns_command_zone(cli, 0, zone, &name)) {
        return EXIT_USAGE;
    }
    const char *reverse = hm_cli_arg(cli, 1) ? hm_cli_arg(cli, 1) : "";
    if (reverse[0] && hm_dns_name_parse(reverse, &name) != HM_OK) {
        return hm_cli_usage_error(
            cli, "invalid reverse zone '%s': expected a domain name such as 10.in-addr.arpa",
            reverse);
    }
    int code =
        request_keys(cli,
                     &(struct hm_dnssec_import){.request = {.zone = hm_bytes_of_text(zone),
                                                            .reverse = hm_bytes_of_text(reverse)}},
                     &state);
    if (code == EXIT_OK) {
        open_json(cli, zone, &state);
        print_ds(cli, &state, &name);
        hm_cli_json_close(cli);
    }
    return code;
}

const struct hm_cli_command hm_dns_command_ds = {
    .name = "ds",
    .arguments = "ZONE [REVERSE]",
    .help = "print the DS record of a signed zone",
    .doc = "Print the DS record of a signed zone. Add the record to the parent zone or, if there "
           "is no parent zone, configure it as a trust anchor on your resolvers. With REVERSE, "
           "print the DS record of one of the zone's reverse zones, such as 10.in-addr.arpa, which "
           "is signed with the same key.\vExit status: 3 if the zone is not signed.",
    .example = "corp.internal",
    .run = run_ds,
};

/* ---- roll ---- */

/* Returns true if the parent zone has the DS record, according to this machine's resolver. */
static bool parent_has(const char *zone, const uint8_t ds[HM_DNSSEC_DS_BYTES])
{
    uint8_t reply[NS_MAXMSG];
    struct hm_dns_decoder decoder;
    struct hm_dns_record_head head;
    HM_LOCAL(hm_buf, rdata);
    int size = res_query(zone, ns_c_in, HM_DNS_DS, reply, sizeof reply);
    if (size < 0 || (size_t)size > sizeof reply ||
        !hm_ldns_seek_answers((struct hm_bytes){reply, (size_t)size}, &decoder)) {
        return false;
    }
    for (unsigned left = hm_dns_get16(reply + 6); left > 0 && hm_ldns_read(&decoder, &head, &rdata);
         left--) {
        if (head.type == HM_DNS_DS &&
            hm_bytes_equal(hm_buf_view(&rdata), (struct hm_bytes){ds, HM_DNSSEC_DS_BYTES})) {
            return true;
        }
    }
    return false;
}

/* Formats a time as "2026-12-22 03:00 UTC". */
static const char *print_time(uint32_t time, char text[32])
{
    time_t seconds = (time_t)time;
    struct tm parts;
    (void)gmtime_r(&seconds, &parts);
    (void)strftime(text, 32, "%Y-%m-%d %H:%M UTC", &parts);
    return text;
}

static void print_stage(struct hm_cli *cli, const char *zone, const struct hm_dnssec_state *state,
                        const struct hm_dns_name *name)
{
    char text[32];
    open_json(cli, zone, state);
    switch (state->stage) {
    case HM_DNSSEC_STEADY:
        hm_cli_print(cli, "Zone %s has one key. No rollover is in progress.", zone);
        break;
    case HM_DNSSEC_PUBLISHED:
        hm_cli_print(cli,
                     "Published a new key for %s. It starts signing at %s. Run this command again "
                     "after that time.",
                     zone, print_time(state->since + HM_DNSSEC_PUBLISH_S, text));
        break;
    case HM_DNSSEC_PENDING:
        hm_cli_print(cli,
                     "The new key of %s is signing. Replace the old DS record in the parent zone "
                     "with this record, then run this command again:",
                     zone);
        print_ds(cli, state, name);
        hm_cli_print(cli,
                     "If this machine cannot query the parent zone, or if resolvers use the record "
                     "as a trust anchor, run this instead:\n"
                     "  hivemind dns rollover %s --skip-ds-check",
                     zone);
        break;
    default:
        hm_cli_print(cli, "The old key of %s will be removed at %s. No further action is needed.",
                     zone, print_time(state->since + HM_DNSSEC_RETIRE_S, text));
        break;
    }
    hm_cli_json_close(cli);
}

static int forget_keys(struct hm_cli *cli, const char *zone, struct hm_dnssec_state *state)
{
    uint32_t key_count = state->key_count;
    if (!hm_cli_confirm(
            cli,
            "If the zone's old key is lost, a new key is generated. DNSSEC validation then fails "
            "for the whole zone for as long as the parent zone has the old DS record.")) {
        return EXIT_FAILED;
    }
    int code = request_zone_keys(cli, zone, HM_DNSSEC_RESTART, state);
    if (code == EXIT_OK && state->key_count < key_count) {
        hm_cli_print(
            cli,
            "Discarded the new key of %s. The old key and its DS record remain valid. If no "
            "DNS server can read the old key either, run this command again.",
            zone);
    } else if (code == EXIT_OK) {
        hm_cli_print(
            cli,
            "Discarded the old key of %s. When the new key has been generated, print its DS "
            "record with:\n"
            "  hivemind dns ds %s",
            zone, zone);
    }
    if (code == EXIT_OK) {
        hm_dns_command_json(cli, NULL, json_pack("{s:s}", "zone", zone));
    }
    return code;
}

/* Imports the zone's signing key from another server's key file. */
static int import_key(struct hm_cli *cli, const char *zone, struct hm_dnssec_state *state)
{
    uint8_t secret[HM_DNSSEC_SECRET_BYTES_MAX];
    int code = EXIT_FAILED;
    struct hm_dnssec_import request = {
        .request = {.zone = hm_bytes_of_text(zone), .action = HM_DNSSEC_IMPORT}};
    request.secret = (struct hm_bytes){
        secret, hm_dns_command_signing_key(cli, hm_cli_option(cli, KEY_FILE), secret, &code)};
    if (request.secret.size &&
        hm_cli_confirm(cli, "The imported key replaces the zone's current key immediately. DNSSEC "
                            "validation will fail on resolvers that trust only the current key.")) {
        code = request_keys(cli, &request, state);
    }
    sodium_memzero(secret, sizeof secret);
    return code;
}

static int run_roll(struct hm_cli *cli)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_dnssec_state state;
    struct hm_dns_name name;
    uint8_t ds[HM_DNSSEC_DS_BYTES];
    if (!hm_dns_command_zone(cli, 0, zone, &name)) {
        return EXIT_USAGE;
    }
    int code = request_zone_keys(cli, zone, HM_DNSSEC_REPORT, &state);
    if (code != EXIT_OK) {
        return code;
    }
    ds_of(&state, &name, ds);
    if (hm_cli_option(cli, KEY_LOST)) {
        return forget_keys(cli, zone, &state);
    }
    if (hm_cli_option(cli, KEY_FILE)) {
        code = import_key(cli, zone, &state);
    } else if (state.stage == HM_DNSSEC_STEADY) {
        code = request_zone_keys(cli, zone, HM_DNSSEC_ROLL, &state);
    } else if (state.stage == HM_DNSSEC_PENDING &&
               (hm_cli_option(cli, KEY_TRUSTED) || parent_has(zone, ds))) {
        code = request_zone_keys(cli, zone, HM_DNSSEC_CONFIRM, &state);
    }
    if (code == EXIT_OK) {
        print_stage(cli, zone, &state, &name);
    }
    return code;
}

static const struct hm_cli_option roll_options[] = {
    {"skip-ds-check", KEY_TRUSTED, NULL,
     "Assume that the new DS record is published, without querying the parent zone"},
    {"lost", KEY_LOST, NULL,
     "Discard a key that no DNS node can read, and start over with a new key"},
    {"key", KEY_FILE, "FILE",
     "Import the zone's key from another server. FILE is a BIND private key file, such as "
     "Kcorp.example.+015+04711.private, with its .key file in the same directory"},
    {"yes", 'y', NULL, "Do not prompt for confirmation"},
    {0},
};

const struct hm_cli_command hm_dns_command_roll = {
    .name = "rollover",
    .arguments = "ZONE",
    .help = "replace the DNSSEC key of a signed zone",
    .doc = "Replace the DNSSEC key of a signed zone. A key rollover has several steps, with "
           "waiting periods in which cached records expire. Run this command again when its output "
           "tells you to, until it reports that no further action is needed.\vExit status: 3 if "
           "the zone is not signed.",
    .example = "corp.internal",
    .options = roll_options,
    .run = run_roll,
};
