/* `hivemind dns add`, `set`, `remove` and `list`: manage the static records of a zone through a
 * DNS node (record_requests.c). The CLI parses and formats the record text. */
#include "dns_processor/commands/commands.h"
#include "dns_processor/commands/record_batch.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/records/rdata_parser.h"
#include "dns_processor/records/record_printer.h"
#include "dns_processor/records/record_text.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/wire/record_types.h"

#include <hivemind/codec.h>
#include <hivemind/json.h>

#include <string.h>

/* ---- add and remove ---- */

/* Parses the optional TYPE and DATA arguments, starting at index `argument_index`. */
static enum hm_status read_record(struct hm_cli *cli, const char *zone, size_t argument_index,
                                  struct hm_dns_edit_request *request, struct hm_buf *rdata,
                                  struct hm_buf *error)
{
    const char *type = hm_cli_arg(cli, argument_index);
    const char *data;
    enum hm_status status = type ? hm_dns_text_type(type, &request->type, error) : HM_OK;
    while (status == HM_OK && (data = hm_cli_arg(cli, ++argument_index))) {
        HM_LOCAL(hm_buf, one);
        status = hm_dns_text_read(zone, type, data, &one, error);
        if (request->kind == HM_DNS_EDIT_SET) {
            hm_wire_put_bytes(rdata, hm_buf_view(&one));
        } else {
            hm_buf_append(rdata, one.data, one.size);
        }
    }
    request->rdata = hm_buf_view(rdata);
    return status;
}

/* Warns if a record's target is a nonexistent name in a cluster zone. This also catches an IP
 * address used as a target, as in MX "10 192.0.2.25". */
static void warn_of_nothing(struct hm_cli *cli, uint16_t type, struct hm_bytes rdata)
{
    struct hm_dns_name name;
    uint16_t at;
    json_auto_t *reported = NULL;
    if (!hm_dns_static_finds_addresses(type, &at) && type != HM_DNS_CNAME) {
        return;
    }
    name.size = (uint8_t)(rdata.size - at);
    memcpy(name.wire, rdata.data + at, name.size);
    const char *text = HM_DNS_NAME_TEXT(&name);
    if (hm_dns_command_explain(cli, text, "A", &reported) == EXIT_OK &&
        strcmp(hm_json_text_at(reported, "code"), "NXDOMAIN") == 0) {
        hm_cli_print(cli,
                     "Warning: the target %s does not exist yet. The target must be a name, not an "
                     "IP address.",
                     text);
    }
}

void hm_dns_command_warn_of_forwarders(struct hm_cli *cli, const char *zone, size_t count)
{
    if (count > 0) {
        hm_cli_print(
            cli,
            "Warning: %zu %s outside zone %s. Forwarders such as dnsmasq do not follow a "
            "CNAME, DNAME or delegation to other DNS servers, so such names do not resolve "
            "for their clients. Use a recursive resolver such as unbound, with a stub zone.",
            count, count == 1 ? "record points" : "records point", zone);
    }
}

/* Warns about the targets of the records that `add` or `set` has committed. */
static void warn_of_targets(struct hm_cli *cli, const char *zone, const char *name,
                            const struct hm_dns_edit_request *request)
{
    struct hm_dns_name apex, owner;
    if (hm_dns_name_parse(zone, &apex) != HM_OK ||
        hm_dns_name_parse_in(name, &apex, &owner) != HM_OK) {
        return;
    }
    size_t leaving = 0;
    struct hm_reader in = hm_reader_of(request->rdata);
    while (hm_reader_left(&in)) {
        struct hm_bytes rdata = request->kind == HM_DNS_EDIT_SET
                                    ? hm_wire_get_sized(&in, UINT16_MAX)
                                    : hm_get_bytes(&in, request->rdata.size);
        warn_of_nothing(cli, request->type, rdata);
        leaving += hm_dns_static_leaves_zone(&apex, &owner, request->type, rdata);
    }
    hm_dns_command_warn_of_forwarders(cli, zone, leaving);
}

/* Sends the request. The arguments from `argument_index` on are TYPE and DATA. */
static int request_edit(struct hm_cli *cli, size_t argument_index,
                        struct hm_dns_edit_request *request)
{
    char zone[HM_DOMAIN_MAX + 1];
    if (!hm_dns_command_zone(cli, 0, zone, NULL)) {
        return EXIT_USAGE;
    }
    HM_LOCAL(hm_buf, rdata);
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply answer;
    int code;
    const char *name = hm_cli_arg(cli, 1);
    enum hm_status status = read_record(cli, zone, argument_index, request, &rdata, &error);
    if (status != HM_OK) {
        code = hm_cli_usage_error(cli, "%.*s", HM_TEXT(error));
    } else if (request->kind != HM_DNS_EDIT_REMOVE &&
               hm_text_find_lookalike(hm_bytes_of_text(name))) {
        code = hm_cli_usage_error(cli, "'%s' is not a valid name", name);
    } else {
        request->zone = hm_bytes_of_text(zone);
        request->name =
            (struct hm_bytes){(const uint8_t *)name, strnlen(name, HM_WIRE_TEXT_BYTES_MAX)};
        request->timeout_ms = hm_cli_timeout_ms(cli);
        hm_dns_edit_request_write(request, &body);
        code = hm_cli_request(cli, HM_DNS_REQUEST_EDIT, body.data, body.size, request->timeout_ms,
                              &answer);
    }
    if (code == EXIT_OK) {
        hm_cli_print(cli, "%s in zone %s: committed (log index %llu)", name, zone,
                     (unsigned long long)answer.index);
        hm_cli_json_object(cli, NULL);
        hm_cli_json_text(cli, "zone", zone, strlen(zone));
        hm_cli_json_text(cli, "name", name, strlen(name));
        hm_cli_json_number(cli, "index", answer.index);
        hm_cli_json_close(cli);
    }
    if (code == EXIT_OK && request->kind != HM_DNS_EDIT_REMOVE) {
        warn_of_targets(cli, zone, name, request);
    }
    return code;
}

/* NAME TTL TYPE DATA.. */
static int request_record_edit(struct hm_cli *cli, uint8_t kind)
{
    struct hm_dns_edit_request request = {.kind = kind};
    if (!hm_dns_static_read_ttl(hm_cli_arg(cli, 2), &request.ttl)) {
        return hm_cli_usage_error(
            cli, "invalid TTL '%s': expected a duration of up to one week, such as 3600 or 1h",
            hm_cli_arg(cli, 2));
    }
    return request_edit(cli, 3, &request);
}

static int run_add(struct hm_cli *cli)
{
    return request_record_edit(cli, HM_DNS_EDIT_ADD);
}

const struct hm_cli_command hm_dns_command_add = {
    .name = "add",
    .arguments = "ZONE NAME TTL TYPE DATA",
    .help = "add a record to a zone",
    .doc = "Add a static record to a zone, on all DNS servers that serve the zone. NAME is "
           "relative to the zone, and @ is the zone apex. TYPE and DATA use zone file syntax: a "
           "name without a trailing dot is relative to the zone, unless it ends in the zone's "
           "name. Records with the same name and type share the most recently specified TTL.\vExit "
           "status: 0 if the record was committed or already exists, 1 if it conflicts with "
           "existing records, 3 if the zone does not exist, 5 if the control plane has no quorum.",
    .example = "corp.internal mail 3600 MX \"10 mx1\"",
    .run = run_add,
};

static int run_set(struct hm_cli *cli)
{
    return request_record_edit(cli, HM_DNS_EDIT_SET);
}

const struct hm_cli_command hm_dns_command_set = {
    .name = "set",
    .arguments = "ZONE NAME TTL TYPE DATA..",
    .help = "replace all records of one name and type",
    .doc = "Atomically replace all static records that have this name and type. The arguments are "
           "the same as for `hivemind dns add`, with one DATA argument for each record.\vExit "
           "status: 0 if the records were committed, 1 if they conflict with existing records, 3 "
           "if the zone does not exist, 5 if the control plane has no quorum.",
    .example = "corp.internal www 5m A 10.0.0.25 10.0.0.26",
    .run = run_set,
};

static int run_remove(struct hm_cli *cli)
{
    return request_edit(cli, 2, &(struct hm_dns_edit_request){.kind = HM_DNS_EDIT_REMOVE});
}

const struct hm_cli_command hm_dns_command_remove = {
    .name = "remove",
    .arguments = "ZONE NAME [TYPE [DATA]]",
    .help = "remove static records from a zone",
    .doc = "Remove static records from a zone: one record, all records of a name and type, or all "
           "records of a name.\vExit status: 0 if the change was committed, 3 if no record "
           "matches, 5 if the control plane has no quorum.",
    .example = "corp.internal mail MX",
    .run = run_remove,
};

/* ---- list ---- */

struct hm_bytes hm_dns_command_item_name(const struct hm_dns_list_name *item, bool *configured,
                                         struct hm_bytes *role)
{
    struct hm_bytes name = item->name;
    size_t size = strlen(HM_DNS_LIST_ROLE);
    const uint8_t *mark = name.size ? memmem(name.data, name.size, HM_DNS_LIST_ROLE, size) : NULL;
    if (!mark) {
        *role = (struct hm_bytes){0};
        return hm_dns_static_tail(name, configured);
    }
    size_t name_size = (size_t)(mark - name.data);
    *configured = true;
    *role = (struct hm_bytes){mark + size, name.size - name_size - size};
    return (struct hm_bytes){name.data, name_size};
}

static void put_record(struct hm_cli *cli, const struct hm_dns_list_name *name,
                       const struct hm_dns_static_set *set, struct hm_bytes rdata)
{
    HM_LOCAL(hm_buf, data);
    bool file;
    struct hm_bytes role;
    struct hm_bytes within = hm_dns_command_item_name(name, &file, &role);
    const char *type = HM_DNS_TYPE_TEXT(set->type);
    hm_dns_print_data(set->type, rdata, &data);
    hm_cli_cell(cli, "%.*s", HM_TEXT(within));
    hm_cli_cell(cli, "%u", set->ttl);
    hm_cli_cell(cli, "%s", type);
    if (hm_text_is(role, HM_DNS_FEDERATION_ROLE)) {
        hm_cli_cell(cli, "federation");
    } else if (role.size) {
        hm_cli_cell(cli, "role %.*s", HM_TEXT(role));
    } else {
        hm_cli_cell(cli, "%s", file ? "configuration" : "added");
    }
    hm_cli_cell(cli, "%.*s", HM_TEXT(data));

    hm_dns_command_json(cli, NULL,
                        json_pack("{s:s%, s:I, s:s, s:s%, s:b, s:I}", "name", within.data,
                                  within.size, "ttl", (json_int_t)set->ttl, "type", type, "data",
                                  data.data, data.size, "configured", file, "index",
                                  (json_int_t)name->index));
}

static void put_name(void *cli, const struct hm_dns_list_name *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own;
    bool read = hm_dns_static_read(name->records, &arena, &own);
    for (uint32_t i = 0; read && i < own.count; i++) {
        for (uint32_t j = 0; j < own.sets[i].count; j++) {
            put_record(cli, name, &own.sets[i], own.sets[i].rdata[j]);
        }
    }
}

int hm_dns_command_names(struct hm_cli *cli, const char *zone,
                         void (*each)(void *context, const struct hm_dns_list_name *name),
                         void *context)
{
    HM_LOCAL(hm_buf, after);
    struct hm_dns_names names = {.more = true};
    int code = EXIT_OK;
    while (code == EXIT_OK && names.more) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, request);
        struct hm_cli_reply answer;
        hm_dns_names_request_write(
            &(struct hm_dns_names_request){hm_bytes_of_text(zone), hm_buf_view(&after)}, &request);
        code = hm_cli_request(cli, HM_DNS_REQUEST_RECORDS, request.data, request.size, 0, &answer);
        names = (struct hm_dns_names){0};
        if (code == EXIT_OK &&
            !hm_dns_names_read((struct hm_bytes){answer.body, answer.size}, &arena, &names)) {
            code = hm_cli_error(cli, HM_BAD_BYTES,
                                "invalid response from the DNS node: expected a list of records");
        }
        for (uint32_t i = 0; code == EXIT_OK && i < names.items_count; i++) {
            each(context, &names.items[i]);
        }
        if (code == EXIT_OK && names.items_count) {
            hm_buf_set(&after, names.items[names.items_count - 1].name);
        }
        names.more = names.more && names.items_count;
    }
    return code;
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"NAME", "TTL", "TYPE", "BY", "DATA", NULL};
    char zone[HM_DOMAIN_MAX + 1];
    if (!hm_dns_command_zone(cli, 0, zone, NULL)) {
        return EXIT_USAGE;
    }
    hm_cli_table(cli, headings);
    hm_cli_json_array(cli, NULL);
    int code = hm_dns_command_names(cli, zone, put_name, cli);
    hm_cli_json_close(cli);
    return code == EXIT_OK ? hm_dns_command_print_shadowed(cli, zone) : code;
}

const struct hm_cli_command hm_dns_command_list = {
    .name = "list",
    .arguments = "ZONE",
    .help = "list the static records of a zone",
    .doc = "List the static records of a zone, and report records that are not served because the "
           "cluster uses the same name. Records generated by the cluster are not listed; see "
           "`hivemind services` and `hivemind members`.",
    .example = "corp.internal",
    .run = run_list,
};
