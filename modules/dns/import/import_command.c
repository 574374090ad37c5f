/* `hivemind dns import`: copies the records of another server's zone to a zone of the cluster.
 * The command reads the zone, and sends the changes of each name to a DNS node
 * (import_requests.c). */
#include "dns_processor/commands/commands.h"
#include "dns_processor/commands/record_batch.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/records/zone_content.h"
#include "modules/dns/file/zone_file_parser.h"
#include "modules/dns/secondary/axfr_over_tcp.h"
#include "modules/dns/tsig/key_commands.h"

#include <stdio.h>
#include <string.h>

enum { DRY_RUN = 'n', REPLACE = 256, TSIG, SERVERS };

struct import {
    struct hm_dns_batch batch;
    struct hm_dns_content content; /* records from the source */
    struct hm_dns_name_list removals;
    struct hm_dns_name_list changes;
    size_t unchanged;
    size_t configured; /* number of names with records from a configuration */
    size_t name_count; /* number of names with records after the import */
};

/* ---- what changes ---- */

static void collect_name(void *context, const struct hm_dns_list_name *name)
{
    struct import *import = context;
    bool configured;
    struct hm_bytes role;
    (void)hm_dns_command_item_name(name, &configured, &role);
    if (role.size) {
        return; /* does not count toward the limit of the zone */
    }
    import->configured += configured;
    import->name_count += configured;
    if (!configured) {
        hm_dns_name_list_add(&import->batch.existing,
                             hm_arena_copy(&import->batch.arena, name->name), name->index,
                             hm_arena_copy(&import->batch.arena, name->records));
    }
}

/* Merges the existing records of a name with the imported records. Returns false if they
 * conflict. */
static bool merge_records(const struct hm_dns_list_name *existing,
                          const struct hm_dns_list_name *more, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own;
    struct hm_dns_static_records added;
    bool is_valid = hm_dns_static_read(existing->records, &arena, &own) &&
                    hm_dns_static_read(more->records, &arena, &added);
    for (uint32_t i = 0; is_valid && i < added.count; i++) {
        const struct hm_dns_static_set *set = &added.sets[i];
        for (uint32_t j = 0; is_valid && j < set->count; j++) {
            is_valid = hm_dns_static_add(&own, &arena, set->type, set->ttl, set->rdata[j]);
        }
    }
    if (is_valid) {
        hm_dns_static_write(&own, out);
        /* A CNAME record excludes others. */
        is_valid = out->size <= HM_DNS_STATIC_BYTES_MAX &&
                   hm_dns_static_read(hm_buf_view(out), &arena, &own);
    }
    return is_valid;
}

static void count_changes(struct import *import, struct hm_bytes name, struct hm_bytes records)
{
    hm_dns_name_list_add(&import->batch.resulting, name, 0, records);
    import->name_count++;
}

/* Adds the change for an imported name. `existing` has its existing records, or is NULL. Returns
 * false on a conflict. */
static bool change_name(struct import *import, const struct hm_dns_list_name *existing,
                        const struct hm_dns_list_name *name)
{
    HM_LOCAL(hm_buf, merged);
    struct hm_bytes records = name->records;
    if (existing && !hm_cli_option(import->batch.cli, REPLACE)) {
        if (!merge_records(existing, name, &merged)) {
            fprintf(stderr,
                    "%.*s has existing records that conflict with the imported records, such as a "
                    "CNAME\n",
                    HM_TEXT(name->name));
            return false;
        }
        records = hm_buf_view(&merged);
    }
    if (existing && hm_bytes_equal(records, existing->records)) {
        records = existing->records;
        import->unchanged++;
    } else {
        records = hm_arena_copy(&import->batch.arena, records);
        hm_dns_name_list_add(&import->changes, name->name, existing ? existing->index : 0, records);
    }
    count_changes(import, name->name, records);
    return true;
}

static void leave_name(struct import *import, const struct hm_dns_list_name *existing)
{
    if (hm_cli_option(import->batch.cli, REPLACE)) {
        hm_dns_name_list_add(&import->removals, existing->name, existing->index,
                             (struct hm_bytes){0});
    } else {
        count_changes(import, existing->name, existing->records);
    }
}

/* Compares the existing names with the imported names. Both lists are sorted. */
static int find_changes(struct import *import)
{
    const struct hm_dns_name_list *existing = &import->batch.existing;
    const struct hm_dns_content *content = &import->content;
    size_t old_index = 0;
    size_t new_index = 0;
    size_t wrong = 0;
    while (old_index < existing->count || new_index < content->name_count) {
        int order;
        if (old_index == existing->count) {
            order = 1;
        } else if (new_index == content->name_count) {
            order = -1;
        } else {
            order =
                hm_bytes_compare(existing->items[old_index].name, content->names[new_index].name);
        }
        if (order < 0) {
            leave_name(import, &existing->items[old_index]);
        } else if (!change_name(import, order == 0 ? &existing->items[old_index] : NULL,
                                &content->names[new_index])) {
            wrong++;
        }
        if (order <= 0) {
            old_index++;
        }
        if (order >= 0) {
            new_index++;
        }
    }
    if (wrong) {
        return hm_cli_error(
            import->batch.cli, HM_DENIED,
            "nothing was imported. Remove the conflicting records with `hivemind dns remove`, or "
            "use --replace to remove all records that are not in the source");
    }
    if (import->name_count > HM_DNS_STATIC_NAMES_MAX) {
        return hm_cli_error(
            import->batch.cli, HM_FULL,
            "nothing was imported: the zone would have %zu names with static records, and the "
            "limit is %u. For a larger zone, add the zone file to `sources`",
            import->name_count, HM_DNS_STATIC_NAMES_MAX);
    }
    return EXIT_OK;
}

/* ---- requests ---- */

/* Validates all changes before applying any. Removals come last, so that an interrupted import
 * has not deleted any name. If the zone is at its name limit, each removal comes just before the
 * addition that needs the space. */
static int change_zone(struct import *import)
{
    const struct hm_dns_name_list *removals = &import->removals;
    struct hm_dns_name_list all = {0};
    size_t names = import->batch.existing.count + import->configured;
    size_t removed = 0;
    HM_EACH(import->changes.items, import->changes.count, change) {
        if (change->index == 0) {
            names++;
        }
        while (names - removed > HM_DNS_STATIC_NAMES_MAX && removed < removals->count) {
            HM_APPEND(all.items, all.count) = removals->items[removed++];
        }
        HM_APPEND(all.items, all.count) = *change;
    }
    while (removed < removals->count) {
        HM_APPEND(all.items, all.count) = removals->items[removed++];
    }
    int code = hm_dns_batch_send(&import->batch, &import->changes, true);
    if (code == EXIT_OK && !hm_cli_option(import->batch.cli, DRY_RUN)) {
        code = hm_dns_batch_send(&import->batch, &all, false);
    }
    hm_free(all.items);
    return code;
}

/* Raises the serial above the source's serial, so that existing secondaries accept the new zone. */
static bool raise_serial(struct import *import)
{
    struct hm_dns_serial_request request = {.zone = hm_bytes_of_text(import->batch.zone),
                                            .serial = import->content.serial + 1,
                                            .imported = true,
                                            .timeout_ms = hm_cli_timeout_ms(import->batch.cli)};
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply answer;
    hm_dns_serial_request_write(&request, &body);
    return hm_cli_request(import->batch.cli, HM_DNS_REQUEST_SERIAL, body.data, body.size,
                          request.timeout_ms, &answer) == EXIT_OK;
}

/* ---- output ---- */

static void print_serial(struct import *import)
{
    uint32_t serial = import->content.serial;
    if (hm_cli_option(import->batch.cli, DRY_RUN)) {
        hm_cli_print(import->batch.cli, "The source zone has serial %u.", serial);
    } else if (raise_serial(import)) {
        hm_cli_print(import->batch.cli,
                     "The source zone had serial %u. The cluster continues with a higher serial.",
                     serial);
    } else {
        hm_cli_print(import->batch.cli,
                     "The source zone had serial %u. To continue with a higher serial, run:\n"
                     "  hivemind dns serial %s %u",
                     serial, import->batch.zone, serial + 1);
    }
}

static void print_omitted(struct import *import)
{
    const struct hm_dns_content *content = &import->content;
    if (content->has_serial) {
        print_serial(import);
    }
    if (content->has_serial || content->apex_ns || content->signatures) {
        hm_cli_print(
            import->batch.cli,
            "Skipped records that the DNS servers generate: SOA, %zu apex NS%s, %zu DNSSEC.",
            content->apex_ns, content->apex_ns ? " (use --nameservers to import them)" : "",
            content->signatures);
    }
    if (content->signatures) {
        hm_cli_print(
            import->batch.cli,
            "Warning: the source zone was signed. While the parent zone has its DS record, DNSSEC "
            "validation fails unless you import the key. See `hivemind dns rollover --help`.");
    }
    if (content->out_of_zone_count) {
        hm_cli_print(import->batch.cli, "Skipped %zu records outside the zone.",
                     content->out_of_zone_count);
    }
    if (content->below_dname) {
        hm_cli_print(import->batch.cli, "Skipped %zu name%s hidden by a DNAME record.",
                     content->below_dname, content->below_dname == 1 ? "" : "s");
    }
    if (content->is_alias) {
        hm_cli_print(import->batch.cli,
                     "Warning: the zone becomes an alias. The DNAME record at the apex hides all "
                     "names in the zone, including services. If the zone has secondaries, set "
                     "`sources: [records]` and use `nameservers` outside the zone.");
    }
    if (content->addresses) {
        hm_cli_print(
            import->batch.cli,
            "Warning: %zu records, such as MX or CNAME, have an IP address as their target "
            "instead of a name.",
            content->addresses);
    }
    hm_dns_command_warn_of_forwarders(import->batch.cli, import->batch.zone,
                                      content->external_target_count);
    if (content->shortened) {
        hm_cli_print(import->batch.cli,
                     "Reduced the TTL of %zu records to the maximum of one week.",
                     content->shortened);
    }
}

static void print_import(struct import *import)
{
    struct hm_cli *cli = import->batch.cli;
    const struct hm_dns_content *content = &import->content;
    size_t written = import->changes.count;
    size_t removed = import->removals.count;
    bool dry = hm_cli_option(cli, DRY_RUN);
    hm_cli_json_object(cli, NULL);
    print_omitted(import);
    hm_cli_json_array(cli, "not_served");
    hm_dns_batch_print_shadowed(&import->batch, true);
    hm_cli_json_close(cli);
    hm_cli_print(cli, "Zone %s: %zu names %s, %zu removed, %zu unchanged.", import->batch.zone,
                 written, dry ? "would be written" : "written", removed, import->unchanged);
    hm_cli_json_text(cli, "zone", import->batch.zone, strlen(import->batch.zone));
    if (content->has_serial) {
        hm_cli_json_number(cli, "serial", content->serial);
    }
    hm_cli_json_number(cli, "omitted",
                       content->has_serial + content->apex_ns + content->signatures);
    hm_cli_json_number(cli, "written", written);
    hm_cli_json_number(cli, "removed", removed);
    hm_cli_json_number(cli, "unchanged", import->unchanged);
    if (import->batch.index) {
        hm_cli_json_number(cli, "index", import->batch.index);
    }
    hm_cli_json_close(cli);
}

/* ---- the command ---- */

static int transfer_zone(struct import *import, const char *source, const struct hm_addr *server,
                         struct hm_conf_errors *errors)
{
    struct hm_dns_axfr axfr = {.zone = import->content.zone,
                               .server = source,
                               .context = &import->content,
                               .deliver = hm_dns_content_add_record};
    const char *word = hm_cli_option(import->batch.cli, TSIG);
    if (word) {
        struct hm_dns_tsig_key key = {0};
        int code = hm_dns_command_key(import->batch.cli, word, &key);
        if (code != EXIT_OK) {
            return code;
        }
        hm_dns_tsig_start(&axfr.tsig, &key);
        sodium_memzero(&key, sizeof key);
        axfr.is_signed = true;
    }
    hm_dns_transfer_fetch(&axfr, server, NULL, hm_cli_timeout_ms(import->batch.cli), -1, errors);
    hm_dns_tsig_end(&axfr.tsig);
    return EXIT_OK;
}

/* Reads the source: a file, or the address of a server, from which the zone is transferred. */
static int read_source(struct import *import, const char *source, struct hm_conf_errors *errors)
{
    struct hm_addr server;
    struct hm_dns_file_reader reader = {.context = &import->content,
                                        .open = hm_dns_file_open,
                                        .deliver = hm_dns_content_add_record,
                                        .is_strict = true};
    if (hm_addr_parse(source, HM_DNS_PORT, &server)) {
        return transfer_zone(import, source, &server, errors);
    }
    if (hm_cli_option(import->batch.cli, TSIG)) {
        return hm_cli_usage_error(import->batch.cli,
                                  "--tsig requires SOURCE to be a server address, not a file");
    }
    hm_dns_file_read(&reader, source, &import->content.zone, NULL, &import->batch.arena, errors);
    return EXIT_OK;
}

static int read_content(struct import *import)
{
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_buf, text);
    import->content.has_servers = hm_cli_option(import->batch.cli, SERVERS) != NULL;
    int code = read_source(import, hm_cli_arg(import->batch.cli, 0), &errors);
    hm_dns_content_finish(&import->content, &errors);
    size_t wrong = errors.count + errors.dropped;
    hm_conf_errors_print(&errors, &text);
    fputs(hm_buf_text(&text), stderr);
    if (code == EXIT_OK && !wrong && !import->content.name_count && !import->content.has_serial) {
        return hm_cli_error(import->batch.cli, HM_BAD_CONFIG, "%s contains no records for zone %s",
                            hm_cli_arg(import->batch.cli, 0), import->batch.zone);
    }
    return wrong ? hm_cli_error(import->batch.cli, HM_BAD_CONFIG, "nothing was imported") : code;
}

static void end_import(struct import *import)
{
    hm_dns_content_fini(&import->content);
    hm_free(import->removals.items);
    hm_free(import->changes.items);
    hm_dns_batch_fini(&import->batch);
}

static int run_import(struct hm_cli *cli)
{
    struct import import = {.batch.cli = cli};
    if (!hm_dns_command_zone(cli, 1, import.batch.zone, &import.content.zone)) {
        return EXIT_USAGE;
    }
    int code = read_content(&import);
    if (code == EXIT_OK) {
        code = hm_dns_command_names(cli, import.batch.zone, collect_name, &import);
    }
    if (code == EXIT_OK) {
        code = find_changes(&import);
    }
    if (code == EXIT_OK) {
        code = change_zone(&import);
    }
    if (code == EXIT_OK) {
        uint64_t index = import.batch.index;
        code = hm_dns_batch_find_occluded(&import.batch, import.content.names,
                                          import.content.name_count);
        import.batch.index = index;
    }
    if (code == EXIT_OK) {
        print_import(&import);
    }
    end_import(&import);
    return code;
}

static const struct hm_cli_option options[] = {
    {"dry-run", DRY_RUN, NULL, "Show what would change, without changing anything"},
    {"replace", REPLACE, NULL, "Remove all static records that are not in the source"},
    {"nameservers", SERVERS, NULL,
     "Also import the NS records at the zone apex, in addition to the cluster's own"},
    {"tsig", TSIG, "KEY",
     "Sign the transfer with this TSIG key (see `hivemind dns key`). Works only on a DNS node"},
    {0},
};

const struct hm_cli_command hm_dns_command_import = {
    .name = "import",
    .arguments = "SOURCE ZONE",
    .help = "import a zone from a file or another server",
    .doc = "Import records into an existing zone. SOURCE is a zone file (master file), or the "
           "address of a server that allows zone transfers (AXFR) to this machine. Records that "
           "the DNS servers generate are skipped: SOA, NS at the zone apex, and DNSSEC signatures. "
           "All records are validated before anything changes. The import is idempotent, so you "
           "can repeat an interrupted command.\vExit status: 0 if all records were committed, 1 if "
           "they conflict with existing records, 2 if the source is invalid, 3 if the zone does "
           "not exist, 5 if the control plane has no quorum.",
    .example = "corp.zone corp.internal",
    .options = options,
    .run = run_import,
};
