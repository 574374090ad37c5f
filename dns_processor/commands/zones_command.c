/* The `hivemind dns` command group and its subcommands `zones` and `forget`, which send requests
 * to a DNS node (zone_requests.c). */
#include "dns_processor/commands/commands.h"
#include "dns_processor/plugins.h"
#include "dns_processor/protocol/messages.h"

#include "dns_processor/role/transfer_states.h"

#include <hivemind/dns_requests.h>
#include <hivemind/json.h>

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define TRIGGER_TIMEOUT_MS 15000u /* exceeds the idle timeout for a primary */

/* ---- zones ---- */

static void print_zone_servers(struct hm_cli *cli, const struct hm_dns_list_zone *zone)
{
    HM_LOCAL(hm_buf, text);
    for (uint32_t i = 0; i < zone->zone_servers_count; i++) {
        hm_buf_printf(&text, "%s%s%s", i ? "," : "", zone->zone_servers[i].node.text,
                      zone->zone_servers[i].failed ? "(failed)" : "");
    }
    if (zone->more) {
        hm_buf_printf(&text, " and %u others", zone->more);
    }
    hm_cli_cell(cli, "%s", text.size ? hm_buf_text(&text) : "none");
}

/* ---- transfers ---- */

static int compare_states(const void *a, const void *b)
{
    static const char *const keys[] = {"of", "zone", "node", "from", "to"};
    int order = 0;
    for (size_t i = 0; i < HM_COUNT(keys) && order == 0; i++) {
        order = strcmp(hm_json_text_at(*(json_t *const *)a, keys[i]),
                       hm_json_text_at(*(json_t *const *)b, keys[i]));
    }
    return order;
}

/* Fetches the transfer status of all zones, sorted by zone and node. Returns the exit code. */
static int fetch_transfers(struct hm_cli *cli, json_t **transfers)
{
    struct hm_cli_reply answer;
    int code = hm_cli_request(cli, HM_DNS_REQUEST_TRANSFERS, NULL, 0, 0, &answer);
    json_auto_t *reported =
        code == EXIT_OK ? json_loadb((const char *)answer.body, answer.size, 0, NULL) : NULL;
    size_t count = json_array_size(reported);
    HM_AUTO_FREE json_t **entries = hm_alloc(count + 1, sizeof(json_t *));
    for (size_t i = 0; i < count; i++) {
        entries[i] = json_array_get(reported, i);
    }
    HM_SORT(entries, count, compare_states);
    *transfers = json_array();
    HM_EACH(entries, count, entry) {
        json_array_append(*transfers, *entry);
    }
    return code;
}

static void table_transfers(struct hm_cli *cli, const json_t *transfers)
{
    static const char *const headings[] = {"ZONE", "NODE", "TRANSFER", "SERIAL", "STATE", NULL};
    size_t i;
    const json_t *entry;
    if (json_array_size(transfers)) {
        hm_cli_table(cli, headings);
    }
    json_array_foreach(transfers, i, entry) {
        const json_t *serial = json_object_get(entry, "serial");
        const char *from = hm_json_text_at(entry, "from");
        const char *to = hm_json_text_at(entry, "to");
        const char *state = hm_json_text_at(entry, "state");
        const char *problem = hm_json_text_at(entry, "problem");
        hm_cli_cell(cli, "%s", hm_json_text_at(entry, "zone"));
        hm_cli_cell(cli, "%s", hm_json_text_at(entry, "node"));
        if (*from) {
            hm_cli_cell(cli, "from %s", from);
        } else if (*to) {
            hm_cli_cell(cli, "to %s", to);
        } else {
            hm_cli_cell(cli, "%s", "");
        }
        if (serial) {
            hm_cli_cell(cli, "%llu", (unsigned long long)json_integer_value(serial));
        } else {
            hm_cli_cell(cli, "%s", "");
        }
        hm_cli_cell(cli, "%s%s%s", state, *state && *problem ? "; " : "", problem);
    }
}

/* Returns true if a status entry applies to this zone. An entry about a node, such as a timeout,
 * applies to all zones that the node serves. */
static bool applies_to_zone(const json_t *entry, const struct hm_dns_list_zone *zone)
{
    const char *of = hm_json_text_at(entry, "of");
    const char *node = hm_json_text_at(entry, "node");
    return *of ? hm_text_is(zone->zone, of)
               : HM_FIND(zone->zone_servers, zone->zone_servers_count, one,
                         strcasecmp(one->node.text, node) == 0) != NULL;
}

/* Returns a new array of the status entries for a zone, or NULL if there are none. */
static json_t *transfers_of(const struct hm_dns_list_zone *zone, const json_t *transfers)
{
    json_auto_t *all = json_array();
    size_t i;
    json_t *entry;
    json_array_foreach(transfers, i, entry) {
        if (applies_to_zone(entry, zone)) {
            json_t *reported = json_copy(entry);
            (void)json_object_del(reported, "of");
            json_array_append_new(all, reported);
        }
    }
    return json_array_size(all) ? json_incref(all) : NULL;
}

/* ---- the command ---- */

/* Fetches the serial, name count and age of the zones on the page that `request` selects. Returns
 * NULL if the request fails. */
static json_t *fetch_content(struct hm_cli *cli, const struct hm_buf *request)
{
    struct hm_cli_reply answer;
    return hm_cli_request(cli, HM_DNS_REQUEST_CONTENT, request->data, request->size, 0, &answer) ==
                   EXIT_OK
               ? json_loadb((const char *)answer.body, answer.size, 0, NULL)
               : NULL;
}

static void put_content(struct hm_cli *cli, const json_t *content)
{
    if (!content) {
        for (size_t i = 0; i < 3; i++) {
            hm_cli_cell(cli, "%s", "");
        }
        return;
    }
    hm_cli_cell(cli, "%lld", (long long)json_integer_value(json_object_get(content, "serial")));
    hm_cli_cell(cli, "%lld", (long long)json_integer_value(json_object_get(content, "names")));
    hm_cli_cell(
        cli, "%s",
        HM_DNS_DURATION_TEXT((uint64_t)json_integer_value(json_object_get(content, "age"))));
}

static void put_zone(struct hm_cli *cli, const struct hm_dns_list_zone *zone, json_t *contents,
                     const json_t *transfers)
{
    char name[HM_DOMAIN_MAX + 1];
    snprintf(name, sizeof name, "%.*s", HM_TEXT(zone->zone));
    json_t *content = json_object_get(contents, name);
    json_t *servers = json_array();
    json_t *json = json_pack("{s:s, s:I}", "zone", name, "index", (json_int_t)zone->index);
    hm_cli_cell(cli, "%s", name);
    put_content(cli, content);
    hm_cli_cell(cli, "%llu", (unsigned long long)zone->index);
    print_zone_servers(cli, zone);
    (void)json_object_update(json, content);
    for (uint32_t i = 0; i < zone->zone_servers_count; i++) {
        json_array_append_new(servers,
                              json_pack("{s:s, s:b}", "node", zone->zone_servers[i].node.text,
                                        "failed", zone->zone_servers[i].failed));
    }
    json_object_set_new(json, "configured_by", servers);
    if (zone->more) {
        json_object_set_new(json, "more", json_integer(zone->more));
    }
    (void)json_object_set_new(json, "transfers", transfers_of(zone, transfers));
    hm_dns_command_json(cli, NULL, json);
}

/* Gets the list page by page. */
static int run_zones(struct hm_cli *cli)
{
    static const char *const headings[] = {"ZONE",      "SERIAL",        "NAMES", "AGE",
                                           "COMMITTED", "CONFIGURED BY", NULL};
    HM_LOCAL(hm_buf, after);
    struct hm_dns_list list = {.more = true};
    json_auto_t *transfers = NULL;
    int code = fetch_transfers(cli, &transfers);
    hm_cli_table(cli, headings);
    hm_cli_json_array(cli, NULL);
    while (code == EXIT_OK && list.more) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, request);
        struct hm_cli_reply answer;
        hm_dns_zones_request_write(&(struct hm_dns_zones_request){hm_buf_view(&after)}, &request);
        json_auto_t *contents = fetch_content(cli, &request);
        code = hm_cli_request(cli, HM_DNS_REQUEST_ZONES, request.data, request.size, 0, &answer);
        list = (struct hm_dns_list){0};
        if (code == EXIT_OK &&
            !hm_dns_list_read((struct hm_bytes){answer.body, answer.size}, &arena, &list)) {
            code = hm_cli_error(cli, HM_BAD_BYTES,
                                "invalid response from the DNS node: expected a list of zones");
        }
        for (uint32_t i = 0; code == EXIT_OK && i < list.zones_count; i++) {
            put_zone(cli, &list.zones[i], contents, transfers);
        }
        if (code == EXIT_OK && list.zones_count) {
            hm_buf_set(&after, list.zones[list.zones_count - 1].zone);
        }
        list.more = list.more && list.zones_count;
    }
    hm_cli_json_close(cli);
    if (code == EXIT_OK) {
        table_transfers(cli, transfers);
    }
    return code;
}

static const struct hm_cli_command zones = {
    .name = "zones",
    .help = "list the zones and the status of their transfers",
    .doc =
        "List the committed zones and the DNS nodes that configure each zone. For zones that the "
        "responding DNS node serves, the list also shows the serial, the number of names, and the "
        "time since the last change. A second table shows the transfer status on each DNS node. "
        "For a secondary zone, it shows the last refresh and the expiry time. For other zones, it "
        "shows which secondaries were notified and which serial they transferred.",
    .run = run_zones,
};

/* ---- forget ---- */

bool hm_dns_command_zone(struct hm_cli *cli, size_t argument_index, char out[HM_DOMAIN_MAX + 1],
                         struct hm_dns_name *name)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name parsed;
    const char *word = hm_cli_arg(cli, argument_index);
    if (!name) {
        name = &parsed;
    }
    if (hm_dns_name_parse(word, name) != HM_OK || name->size == 1 ||
        strlen(hm_dns_name_format(name, text)) > HM_DOMAIN_MAX) {
        (void)hm_cli_usage_error(
            cli, "invalid zone '%s': expected a domain name such as corp.internal", word);
        return false;
    }
    memcpy(out, text, strlen(text) + 1);
    return true;
}

void hm_dns_command_changed(struct hm_cli *cli, const char *zone, const char *how, uint64_t index)
{
    hm_cli_print(cli, "zone %s is %s (log index %llu)", zone, how, (unsigned long long)index);
    hm_dns_command_json(cli, NULL,
                        json_pack("{s:s, s:I}", "zone", zone, "index", (json_int_t)index));
}

void hm_dns_command_json(struct hm_cli *cli, const char *key, json_t *json)
{
    HM_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY);
    (void)!(text && hm_cli_json_value(cli, key, text, strlen(text)));
    json_decref(json);
}

int hm_dns_command_request(struct hm_cli *cli, uint32_t number,
                           struct hm_dns_zone_operation request, char zone[HM_DOMAIN_MAX + 1],
                           struct hm_cli_reply *answer)
{
    HM_LOCAL(hm_buf, body);
    if (!hm_dns_command_zone(cli, 0, zone, NULL)) {
        return EXIT_USAGE;
    }
    request.zone = hm_bytes_of_text(zone);
    hm_dns_zone_operation_write(&request, &body);
    return hm_cli_request(cli, number, body.data, body.size, request.timeout_ms, answer);
}

int hm_dns_command_run_zone_operation(struct hm_cli *cli, uint32_t number, const char *prefix)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_cli_reply answer;
    int code = hm_dns_command_request(
        cli, number, (struct hm_dns_zone_operation){.now = true, .timeout_ms = TRIGGER_TIMEOUT_MS},
        zone, &answer);
    if (code == EXIT_OK) {
        hm_cli_print(cli, "%s%s", prefix, answer.reason);
        hm_dns_command_json(cli, NULL,
                            json_pack("{s:s, s:s}", "zone", zone, "done", answer.reason));
    }
    return code;
}

static int run_forget(struct hm_cli *cli)
{
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_cli_reply answer;
    struct hm_dns_zone_operation now = {.now = true, .timeout_ms = hm_cli_timeout_ms(cli)};
    int code = hm_dns_command_request(cli, HM_DNS_REQUEST_FORGET, (struct hm_dns_zone_operation){0},
                                      zone, &answer);
    if (code != EXIT_OK) {
        return code;
    }
    if (!hm_cli_confirm(cli, answer.reason)) {
        return EXIT_FAILED;
    }
    code = hm_dns_command_request(cli, HM_DNS_REQUEST_FORGET, now, zone, &answer);
    if (code == EXIT_OK) {
        hm_dns_command_changed(cli, zone, "deleted", answer.index);
    }
    return code;
}

static const struct hm_cli_option forget_options[] = {
    {.name = "yes", .key = 'y', .help = "Do not ask: for scripts"},
    {0},
};

static const struct hm_cli_command forget = {
    .name = "forget",
    .arguments = "ZONE",
    .help = "delete a zone that no DNS node configures",
    .doc = "Delete a zone from the cluster, including its settings and static records. New virtual "
           "hosts can no longer be claimed in the zone, but existing virtual hosts stay with their "
           "services. First remove the zone from dns.zones on every DNS node and reload those "
           "nodes, because a node that configures the zone would create it again.\vExit status: 0 "
           "if the change was committed, 1 if a node still configures the zone, 3 if the zone does "
           "not exist, 5 if the control plane has no quorum.",
    .example = "old.corp.internal",
    .options = forget_options,
    .run = run_forget,
};

/* ---- the group ---- */

static const struct hm_cli_command *const list[] = {
    &zones,
    &forget,
    &hm_dns_command_commit,
    &hm_dns_command_add,
    &hm_dns_command_set,
    &hm_dns_command_remove,
    &hm_dns_command_list,
#define PLUGIN_RECORD_COMMAND(name) &hm_dns_command_##name,
#include "dns_processor/plugin_rows.def"
    &hm_dns_command_serial,
#define PLUGIN_TRANSFER_COMMAND(name) &hm_dns_command_##name,
#include "dns_processor/plugin_rows.def"
    &hm_dns_command_query,
#define PLUGIN_KEY_COMMAND(name) &hm_dns_command_##name,
#include "dns_processor/plugin_rows.def"
    NULL,
};

static const struct hm_cli_completion completions[] = {
    {"ZONE", "zone", "zones"},
    {"KEY", "key", "key list"},
    {0},
};

const struct hm_commands hm_commands = {
    .abi = HM_ABI,
    .completions = completions,
    .help = "manage DNS zones, static records and keys",
    .doc = "Manage DNS zones, static records, TSIG keys and DNSSEC keys. Any member accepts these "
           "commands and forwards them to a node with the dns role.",
    .list = list,
};
