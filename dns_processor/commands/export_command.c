/* `hivemind dns export`: prints a zone as a zone file. A dns node sends the records
 * (export_requests.c), which are formatted here. */
#include "core/wire/field_codec.h"
#include "dns_processor/commands/commands.h"
#include "dns_processor/records/record_print.h"
#include "dns_processor/wire/record_types.h"

#define TRIES_MAX 10 /* limit for starting again because the zone has changed */

/* The received records, page after page. */
struct zone {
    struct hm_buf records;
    uint32_t serial;
    struct hm_buf last; /* last name so far */
    bool more;
};

struct record {
    struct hm_dns_name name;
    uint16_t type;
    uint32_t ttl;
    struct hm_bytes rdata;
};

static bool get_record(struct hm_reader *in, struct record *out)
{
    out->name = hm_dns_get_name(in);
    out->type = (uint16_t)hm_wire_get_at_most(in, UINT16_MAX);
    out->ttl = (uint32_t)hm_wire_get_at_most(in, UINT32_MAX);
    out->rdata = hm_wire_get_sized(in, UINT16_MAX);
    return !in->bad && out->name.size > 0;
}

/* Adds a page. False: it is invalid. */
static bool take_page(struct zone *zone, struct hm_bytes page)
{
    struct hm_reader in = hm_reader_of(page);
    zone->more = hm_wire_get_flag(&in);
    uint32_t serial = hm_get_u32(&in);
    if (zone->records.size && serial != zone->serial) {
        hm_buf_clear(&zone->records); /* the zone has changed meanwhile: start again */
        hm_buf_clear(&zone->last);
        zone->more = true;
        return true;
    }
    zone->serial = serial;
    hm_buf_append(&zone->records, in.at, hm_reader_left(&in));
    while (hm_reader_left(&in) > 0) {
        struct record record;
        if (!get_record(&in, &record)) {
            return false;
        }
        hm_buf_set(&zone->last, (struct hm_bytes){record.name.wire, record.name.size});
    }
    return !in.bad;
}

static int fetch(struct hm_cli *cli, const struct hm_dns_name *name, struct zone *zone)
{
    int code = EXIT_OK;
    unsigned tries = 0;
    zone->more = true;
    while (code == EXIT_OK && zone->more) {
        HM_LOCAL(hm_buf, ask);
        struct hm_cli_answer answer;
        tries += zone->last.size == 0;
        hm_wire_put_bytes(&ask, hm_dns_name_bytes(name));
        hm_wire_put_bytes(&ask, hm_buf_view(&zone->last));
        code = hm_cli_ask(cli, HM_DNS_ASK_EXPORT, ask.data, ask.size, 0, &answer);
        if (code == EXIT_OK && !take_page(zone, (struct hm_bytes){answer.body, answer.size})) {
            code = hm_cli_failed(cli, HM_BAD_BYTES, "what the dns node said was no zone");
        }
        if (code == EXIT_OK && tries > TRIES_MAX) {
            code = hm_cli_failed(cli, HM_BUSY, "the zone changes all the time: try again");
        }
    }
    return code;
}

static void print_record(struct hm_cli *cli, const struct record *record)
{
    HM_LOCAL(hm_buf, owner);
    HM_LOCAL(hm_buf, data);
    const char *name = HM_DNS_NAME_TEXT(&record->name);
    hm_dns_print_name(&record->name, &owner);
    const char *type = HM_DNS_TYPE_TEXT(record->type);
    hm_dns_print_data(record->type, record->rdata, &data);
    hm_cli_say(cli, "%.*s %u IN %s %.*s", HM_TEXT(owner), record->ttl, type, HM_TEXT(data));

    hm_dns_command_json(cli, NULL,
                        json_pack("{s:s, s:I, s:s, s:s%}", "name", name, "ttl",
                                  (json_int_t)record->ttl, "type", type, "data", data.data,
                                  data.size));
}

static int run_export(struct hm_cli *cli)
{
    char text[HM_DOMAIN_MAX + 1];
    struct hm_dns_name name;
    struct zone zone = {0};
    struct record record;
    if (!hm_dns_command_zone(cli, 0, text, &name)) {
        return EXIT_USAGE;
    }
    int code = fetch(cli, &name, &zone);
    struct hm_reader in = hm_reader_of(hm_buf_view(&zone.records));
    hm_cli_json_array(cli, NULL);
    while (code == EXIT_OK && hm_reader_left(&in) > 0 && get_record(&in, &record)) {
        print_record(cli, &record);
    }
    hm_cli_json_close(cli);
    hm_buf_fini(&zone.last);
    hm_buf_fini(&zone.records);
    return code;
}

const struct hm_cli_command hm_dns_command_export = {
    .name = "export",
    .words = "ZONE",
    .help = "print a zone as a zone file",
    .doc = "Print a zone as it is committed, with all that the cluster supplies, as a zone file "
           "(master file) that other DNS servers load.\vExits with 0 when it is printed, 3 when "
           "there is no such zone.",
    .example = "corp.internal",
    .run = run_export,
};
