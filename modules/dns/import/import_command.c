/* `hivemind dns import`: copies the records of another server's zone to a zone of the cluster.
 * The command reads the zone, and sends the changes of each name to a DNS node
 * (import_requests.c). */
#include "core/base/memory.h"
#include "core/base/words.h"
#include "dns_processor/commands/commands.h"
#include "dns_processor/records/occluded.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/records/zone_content.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/wire/record_types.h"
#include "modules/dns/secondary/axfr_over_tcp.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WRITE_BYTES_MAX (512u << 10) /* maximum record bytes per request */

enum { DRY_RUN = 'n', REPLACE = 256, TSIG, SERVERS };

struct names {
    struct hm_dns_list_name *items;
    size_t count;
};

struct import {
    struct hm_cli *cli;
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_arena arena;
    struct hm_dns_content content; /* records from the source */
    struct names there;            /* names that already have static records, sorted */
    struct names after;            /* all names after the import, sorted */
    struct names removals;
    struct names changes;
    size_t unchanged;
    size_t configured;    /* number of names with records from a configuration */
    size_t name_count;    /* number of names with records after the import */
    size_t cut_count;     /* number of those names with NS records */
    struct hm_buf hidden; /* one line per record that would not be served */
    uint64_t index;       /* index of the last commit */
};

static void add_name(struct names *names, struct hm_bytes name, uint64_t index,
                     struct hm_bytes records)
{
    HM_APPEND(names->items, names->count) = (struct hm_dns_list_name){name, index, records};
}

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
        add_name(&import->there, hm_arena_copy(&import->arena, name->name), name->index,
                 hm_arena_copy(&import->arena, name->records));
    }
}

/* Merges the existing records of a name with the imported records. Returns false if they
 * conflict. */
static bool merge_records(const struct hm_dns_list_name *there, const struct hm_dns_list_name *more,
                          struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static own;
    struct hm_dns_static added;
    bool sound = hm_dns_static_read(there->records, &arena, &own) &&
                 hm_dns_static_read(more->records, &arena, &added);
    for (uint32_t i = 0; sound && i < added.count; i++) {
        const struct hm_dns_static_set *set = &added.sets[i];
        for (uint32_t j = 0; sound && j < set->count; j++) {
            sound = hm_dns_static_add(&own, &arena, set->type, set->ttl, set->rdata[j]);
        }
    }
    if (sound) {
        hm_dns_static_write(&own, out);
        /* A CNAME record excludes others. */
        sound = out->size <= HM_DNS_STATIC_BYTES_MAX &&
                hm_dns_static_read(hm_buf_view(out), &arena, &own);
    }
    return sound;
}

static void count_changes(struct import *import, struct hm_bytes name, struct hm_bytes records)
{
    add_name(&import->after, name, 0, records);
    import->name_count++;
    import->cut_count += hm_dns_static_has(records, HM_DNS_NS);
}

/* Adds the change for an imported name. `there` has its existing records, or is NULL. Returns
 * false on a conflict. */
static bool change_name(struct import *import, const struct hm_dns_list_name *there,
                        const struct hm_dns_list_name *name)
{
    HM_LOCAL(hm_buf, merged);
    struct hm_bytes records = name->records;
    if (there && !hm_cli_option(import->cli, REPLACE)) {
        if (!merge_records(there, name, &merged)) {
            fprintf(stderr,
                    "%.*s has existing records that conflict with the imported records, such as a "
                    "CNAME\n",
                    HM_TEXT(name->name));
            return false;
        }
        records = hm_buf_view(&merged);
    }
    if (there && hm_bytes_equal(records, there->records)) {
        records = there->records;
        import->unchanged++;
    } else {
        records = hm_arena_copy(&import->arena, records);
        add_name(&import->changes, name->name, there ? there->index : 0, records);
    }
    count_changes(import, name->name, records);
    return true;
}

static void leave_name(struct import *import, const struct hm_dns_list_name *there)
{
    if (hm_cli_option(import->cli, REPLACE)) {
        add_name(&import->removals, there->name, there->index, (struct hm_bytes){0});
    } else {
        count_changes(import, there->name, there->records);
    }
}

/* Compares the existing names with the imported names. Both lists are sorted. */
static int find_changes(struct import *import)
{
    const struct names *there = &import->there;
    const struct hm_dns_content *content = &import->content;
    size_t old = 0;
    size_t new = 0;
    size_t wrong = 0;
    while (old < there->count || new < content->name_count) {
        int order = old == there->count ? 1
                    : new == content->name_count
                        ? -1
                        : hm_bytes_compare(there->items[old].name, content->names[new].name);
        if (order < 0) {
            leave_name(import, &there->items[old]);
        } else {
            wrong +=
                !change_name(import, order == 0 ? &there->items[old] : NULL, &content->names[new]);
        }
        old += order <= 0;
        new += order >= 0;
    }
    if (wrong) {
        return hm_cli_error(
            import->cli, HM_DENIED,
            "nothing was imported. Remove the conflicting records with `hivemind dns remove`, or "
            "use --replace to remove all records that are not in the source");
    }
    if (import->name_count > HM_DNS_STATIC_NAMES_MAX) {
        return hm_cli_error(
            import->cli, HM_FULL,
            "nothing was imported: the zone would have %zu names with static records, and the "
            "limit is %u. For a larger zone, add the zone file to `sources`",
            import->name_count, HM_DNS_STATIC_NAMES_MAX);
    }
    return EXIT_OK;
}

/* ---- requests ---- */

/* Sends as many changes as fit in one request, starting at `*from`, and advances `*from`. With
 * `checks`, the node only validates them. */
static int send_batch(struct import *import, const struct names *changes, size_t *from, bool checks)
{
    struct hm_dns_import_request request = {.zone = hm_bytes_of_text(import->zone),
                                            .names.items = &changes->items[*from],
                                            .checks = checks,
                                            .timeout_ms = hm_cli_timeout_ms(import->cli)};
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply answer;
    size_t bytes = 0;
    while (*from < changes->count && request.names.items_count < HM_DNS_IMPORT_NAMES_MAX &&
           bytes < WRITE_BYTES_MAX) {
        bytes += changes->items[(*from)++].records.size;
        request.names.items_count++;
    }
    hm_dns_import_request_write(&request, &body);
    uint32_t number = checks ? HM_DNS_REQUEST_CHECK_IMPORT : HM_DNS_REQUEST_IMPORT;
    int code = hm_cli_request(import->cli, number, body.data, body.size,
                              checks ? 0 : request.timeout_ms, &answer);

    if (code == EXIT_OK) {
        import->index = answer.index;
        hm_buf_append(&import->hidden, answer.body, answer.size);
    }
    return code;
}

static int send_all_batches(struct import *import, const struct names *changes, bool checks)
{
    int code = EXIT_OK;
    for (size_t from = 0; from < changes->count && code == EXIT_OK;) {
        code = send_batch(import, changes, &from, checks);
    }
    return code;
}

/* Validates all changes before applying any. Removals come last, so that an interrupted import
 * has not deleted any name. If the zone is at its name limit, each removal comes just before the
 * addition that needs the space. */
static int change_zone(struct import *import)
{
    const struct names *removals = &import->removals;
    struct names all = {0};
    size_t names = import->there.count + import->configured;
    size_t removed = 0;
    HM_EACH(import->changes.items, import->changes.count, change) {
        names += change->index == 0;
        while (names - removed > HM_DNS_STATIC_NAMES_MAX && removed < removals->count) {
            HM_APPEND(all.items, all.count) = removals->items[removed++];
        }
        HM_APPEND(all.items, all.count) = *change;
    }
    while (removed < removals->count) {
        HM_APPEND(all.items, all.count) = removals->items[removed++];
    }
    int code = send_all_batches(import, &import->changes, true);
    if (code == EXIT_OK && !hm_cli_option(import->cli, DRY_RUN)) {
        code = send_all_batches(import, &all, false);
    }
    hm_free(all.items);
    return code;
}

/* Raises the serial above the source's serial, so that existing secondaries accept the new zone. */
static bool raise_serial(struct import *import)
{
    struct hm_dns_serial_request request = {.zone = hm_bytes_of_text(import->zone),
                                            .serial = import->content.serial + 1,
                                            .imported = true,
                                            .timeout_ms = hm_cli_timeout_ms(import->cli)};
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply answer;
    hm_dns_serial_request_write(&request, &body);
    return hm_cli_request(import->cli, HM_DNS_REQUEST_SERIAL, body.data, body.size,
                          request.timeout_ms, &answer) == EXIT_OK;
}

/* ---- occluded records ---- */

static bool find_after(void *context, const char *name, struct hm_arena *arena,
                       struct hm_dns_static *out)
{
    const struct import *import = context;
    const struct hm_dns_list_name key = {.name = hm_bytes_of_text(name)};
    const struct hm_dns_list_name *found = bsearch(&key, import->after.items, import->after.count,
                                                   sizeof key, hm_dns_compare_list_names);
    return found && hm_dns_static_read(found->records, arena, out);
}

/* Returns true if `name` is the target of an NS record. A linear scan suffices: this is called
 * only for addresses below a delegation, which are rare. */
static bool is_server(void *context, const struct hm_dns_name *name)
{
    const struct import *import = context;
    bool found = false;
    for (size_t i = 0; i < import->after.count && !found; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_static own;
        const struct hm_dns_static_set *servers =
            hm_dns_static_has(import->after.items[i].records, HM_DNS_NS) &&
                    hm_dns_static_read(import->after.items[i].records, &arena, &own)
                ? hm_dns_static_find(&own, HM_DNS_NS)
                : NULL;
        for (uint32_t j = 0; servers && j < servers->count; j++) {
            found = found || hm_bytes_equal(servers->rdata[j], hm_dns_name_bytes(name));
        }
    }
    return found;
}

/* Adds a line unless the DNS node, which checks only against committed records, already reported
 * it. */
static void add_hidden(struct import *import, struct hm_buf *line)
{
    struct hm_buf *hidden = &import->hidden;
    hm_put_u8(line, '\n');
    if (!hidden->size || !memmem(hidden->data, hidden->size, line->data, line->size)) {
        hm_buf_append(hidden, line->data, line->size);
    }
}

/* Checks with the DNS node whether generated records override each delegation, and removes
 * overridden NS records from `after`. */
static int leave_out_hidden_cuts(struct import *import)
{
    int code = EXIT_OK;
    for (size_t i = 0; i < import->after.count && code == EXIT_OK; i++) {
        struct hm_dns_list_name *name = &import->after.items[i];
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, value);
        struct hm_dns_static own;
        size_t reported = import->hidden.size;
        size_t from = 0;
        if (hm_dns_static_has(name->records, HM_DNS_NS) &&
            hm_dns_static_read(name->records, &arena, &own)) {
            struct hm_dns_static servers = {.sets = {*hm_dns_static_find(&own, HM_DNS_NS)},
                                            .count = 1};
            hm_dns_static_write(&servers, &value);
            struct hm_dns_list_name requested = {.name = name->name,
                                                 .records = hm_buf_view(&value)};
            code =
                send_batch(import, &(struct names){.items = &requested, .count = 1}, &from, true);
        }
        if (import->hidden.size > reported) {
            import->hidden.size = reported;
            (void)hm_dns_static_remove(&own, HM_DNS_NS, (struct hm_bytes){0});
            hm_buf_clear(&value);
            hm_dns_static_write(&own, &value);
            name->records = hm_arena_copy(&import->arena, hm_buf_view(&value));
        }
    }
    return code;
}

/* Reports records that are never served because a delegation occludes them. */
static int find_occluded(struct import *import, const struct hm_dns_list_name *names, size_t count)
{
    const struct hm_dns_zone_records records = {import, find_after, is_server};
    struct hm_dns_name zone;
    if (import->cut_count == 0 || hm_dns_name_parse(import->zone, &zone) != HM_OK) {
        return EXIT_OK;
    }
    int code = leave_out_hidden_cuts(import);
    for (size_t i = 0; i < count && code == EXIT_OK; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_static own;
        struct hm_dns_name name;
        const char *text = hm_dns_text(&arena, names[i].name);
        bool known = hm_dns_static_read(names[i].records, &arena, &own) &&
                     hm_dns_name_parse_in(text, &zone, &name) == HM_OK;
        for (uint32_t j = 0; known && j < own.count; j++) {
            HM_LOCAL(hm_buf, line);
            if (hm_dns_report_occluded(&records, &zone, &name, own.sets[j].type, &line)) {
                add_hidden(import, &line);
            }
        }
    }
    return code;
}

/* ---- output ---- */

static void print_serial(struct import *import)
{
    uint32_t serial = import->content.serial;
    if (hm_cli_option(import->cli, DRY_RUN)) {
        hm_cli_print(import->cli, "The source zone has serial %u.", serial);
    } else if (raise_serial(import)) {
        hm_cli_print(import->cli,
                     "The source zone had serial %u. The cluster continues with a higher serial.",
                     serial);
    } else {
        hm_cli_print(import->cli,
                     "The source zone had serial %u. To continue with a higher serial, run:\n"
                     "  hivemind dns serial %s %u",
                     serial, import->zone, serial + 1);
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
            import->cli,
            "Skipped records that the DNS servers generate: SOA, %zu apex NS%s, %zu DNSSEC.",
            content->apex_ns, content->apex_ns ? " (use --nameservers to import them)" : "",
            content->signatures);
    }
    if (content->signatures) {
        hm_cli_print(
            import->cli,
            "Warning: the source zone was signed. While the parent zone has its DS record, DNSSEC "
            "validation fails unless you import the key. See `hivemind dns rollover --help`.");
    }
    if (content->outside) {
        hm_cli_print(import->cli, "Skipped %zu records outside the zone.", content->outside);
    }
    if (content->below_dname) {
        hm_cli_print(import->cli, "Skipped %zu name%s hidden by a DNAME record.",
                     content->below_dname, content->below_dname == 1 ? "" : "s");
    }
    if (content->is_alias) {
        hm_cli_print(import->cli,
                     "Warning: the zone becomes an alias. The DNAME record at the apex hides all "
                     "names in the zone, including services. If the zone has secondaries, set "
                     "`sources: [records]` and use `nameservers` outside the zone.");
    }
    if (content->addresses) {
        hm_cli_print(
            import->cli,
            "Warning: %zu records, such as MX or CNAME, have an IP address as their target "
            "instead of a name.",
            content->addresses);
    }
    hm_dns_command_warn_of_forwarders(import->cli, import->zone, content->leaving);
    if (content->shortened) {
        hm_cli_print(import->cli, "Reduced the TTL of %zu records to the maximum of one week.",
                     content->shortened);
    }
}

static void print_shadowed(struct import *import, bool json)
{
    static const char of_cluster[] = " of the cluster, which generates ";
    struct hm_bytes rest = hm_buf_view(&import->hidden);
    struct hm_bytes line;
    struct hm_bytes before = {0};
    for (; hm_text_line(&rest, &line); before = line) {
        if (hm_bytes_equal(line, before)) {
            continue; /* a zone-wide message repeats for each name */
        }
        hm_cli_print(import->cli, "Not served: %.*s", HM_TEXT(line));
        if (json) {
            hm_cli_json_text(import->cli, NULL, line.data, line.size);
        }
    }
    if (import->hidden.size &&
        memmem(import->hidden.data, import->hidden.size, of_cluster, sizeof of_cluster - 1)) {
        hm_cli_print(import->cli,
                     "To give static records precedence over the cluster's records, set "
                     "`sources: [records, cluster]` in the zone's configuration.");
    }
}

static void print_import(struct import *import)
{
    struct hm_cli *cli = import->cli;
    const struct hm_dns_content *content = &import->content;
    size_t written = import->changes.count;
    size_t removed = import->removals.count;
    bool dry = hm_cli_option(cli, DRY_RUN);
    hm_cli_json_object(cli, NULL);
    print_omitted(import);
    hm_cli_json_array(cli, "not_served");
    print_shadowed(import, true);
    hm_cli_json_close(cli);
    hm_cli_print(cli, "Zone %s: %zu names %s, %zu removed, %zu unchanged.", import->zone, written,
                 dry ? "would be written" : "written", removed, import->unchanged);
    hm_cli_json_text(cli, "zone", import->zone, strlen(import->zone));
    if (content->has_serial) {
        hm_cli_json_number(cli, "serial", content->serial);
    }
    hm_cli_json_number(cli, "omitted",
                       content->has_serial + content->apex_ns + content->signatures);
    hm_cli_json_number(cli, "written", written);
    hm_cli_json_number(cli, "removed", removed);
    hm_cli_json_number(cli, "unchanged", import->unchanged);
    if (import->index) {
        hm_cli_json_number(cli, "index", import->index);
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
    const char *word = hm_cli_option(import->cli, TSIG);
    if (word) {
        struct hm_dns_tsig_key key = {0};
        int code = hm_dns_command_key(import->cli, word, &key);
        if (code != EXIT_OK) {
            return code;
        }
        hm_dns_tsig_start(&axfr.tsig, &key);
        sodium_memzero(&key, sizeof key);
        axfr.is_signed = true;
    }
    hm_dns_transfer_fetch(&axfr, server, NULL, hm_cli_timeout_ms(import->cli), -1, errors);
    hm_dns_tsig_end(&axfr.tsig);
    return EXIT_OK;
}

/* Reads the source: a file, or the address of a server, from which the zone is transferred. */
static int read_source(struct import *import, const char *source, struct hm_conf_errors *errors)
{
    struct hm_addr server;
    struct hm_dns_file_reader reader = {.context = &import->content,
                                        .open = hm_dns_file_open,
                                        .deliver = hm_dns_content_add_record};
    if (hm_addr_parse(source, HM_DNS_PORT, &server)) {
        return transfer_zone(import, source, &server, errors);
    }
    if (hm_cli_option(import->cli, TSIG)) {
        return hm_cli_usage_error(import->cli,
                                  "--tsig requires SOURCE to be a server address, not a file");
    }
    hm_dns_file_read(&reader, source, &import->content.zone, NULL, &import->arena, errors);
    return EXIT_OK;
}

static int read_content(struct import *import)
{
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_buf, text);
    import->content.has_servers = hm_cli_option(import->cli, SERVERS) != NULL;
    int code = read_source(import, hm_cli_arg(import->cli, 0), &errors);
    hm_dns_content_finish(&import->content, &errors);
    size_t wrong = errors.count + errors.dropped;
    hm_conf_errors_print(&errors, &text);
    if (text.size) {
        fwrite(text.data, 1, text.size, stderr);
    }
    if (code == EXIT_OK && !wrong && !import->content.name_count && !import->content.has_serial) {
        return hm_cli_error(import->cli, HM_BAD_CONFIG, "%s contains no records for zone %s",
                            hm_cli_arg(import->cli, 0), import->zone);
    }
    return wrong ? hm_cli_error(import->cli, HM_BAD_CONFIG, "nothing was imported") : code;
}

static void end_import(struct import *import)
{
    hm_dns_content_fini(&import->content);
    hm_free(import->there.items);
    hm_free(import->removals.items);
    hm_free(import->changes.items);
    hm_free(import->after.items);
    hm_buf_fini(&import->hidden);
    hm_arena_fini(&import->arena);
}

/* Reports static records that are overridden by records for the same name in the zone's
 * configuration. */
static void add_replaced(struct import *import, const struct hm_dns_list_name *added,
                         struct hm_bytes configured)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static own, later;
    if (!hm_dns_static_read(configured, &arena, &own) ||
        !hm_dns_static_read(added->records, &arena, &later)) {
        return;
    }
    hm_dns_static_merge(&own, &later);
    for (uint32_t i = 0; i < later.count; i++) {
        const struct hm_dns_static_set *set = hm_dns_static_find(&own, later.sets[i].type);
        bool adds_up = set && set->type == HM_DNS_NS && hm_text_is(added->name, "@");
        if (!adds_up && (!set || set->rdata != later.sets[i].rdata)) {
            HM_LOCAL(hm_buf, line);
            hm_buf_printf(&line,
                          "%.*s has %s records from `dns add`, but `records` in the zone's "
                          "configuration takes precedence",
                          HM_TEXT(added->name), HM_DNS_TYPE_TEXT(later.sets[i].type));
            add_hidden(import, &line);
        }
    }
}

/* Collects a name, including names with records from the configuration, which arrive directly
 * after the same name's other static records. Skips GIP addresses, which are never overridden. */
static void collect_any_name(void *context, const struct hm_dns_list_name *name)
{
    struct import *import = context;
    bool configured;
    struct hm_bytes role;
    struct hm_bytes within = hm_dns_command_item_name(name, &configured, &role);
    const struct hm_dns_list_name *last =
        import->there.count ? &import->there.items[import->there.count - 1] : NULL;
    if (configured && last && hm_bytes_equal(last->name, within)) {
        add_replaced(import, last, name->records);
    }
    if (role.size == 0) {
        add_name(&import->there, hm_arena_copy(&import->arena, within), name->index,
                 hm_arena_copy(&import->arena, name->records));
    }
}

int hm_dns_command_hidden(struct hm_cli *cli, const char *zone)
{
    struct import import = {.cli = cli};
    memcpy(import.zone, zone, strlen(zone) + 1);
    int code = hm_dns_command_names(cli, zone, collect_any_name, &import);
    code = code == EXIT_OK ? send_all_batches(&import, &import.there, true) : code;
    if (code == EXIT_OK && import.there.count) {
        for (size_t i = 0; i < import.there.count; i++) {
            count_changes(&import, import.there.items[i].name, import.there.items[i].records);
        }
        HM_SORT(import.after.items, import.after.count, hm_dns_compare_list_names);
        code = find_occluded(&import, import.there.items, import.there.count);
        print_shadowed(&import, false);
    }
    end_import(&import);
    return code;
}

static int run_import(struct hm_cli *cli)
{
    struct import import = {.cli = cli};
    if (!hm_dns_command_zone(cli, 1, import.zone, &import.content.zone)) {
        return EXIT_USAGE;
    }
    int code = read_content(&import);
    if (code == EXIT_OK) {
        code = hm_dns_command_names(cli, import.zone, collect_name, &import);
    }
    if (code == EXIT_OK) {
        code = find_changes(&import);
    }
    if (code == EXIT_OK) {
        code = change_zone(&import);
    }
    if (code == EXIT_OK) {
        uint64_t index = import.index;
        code = find_occluded(&import, import.content.names, import.content.name_count);
        import.index = index;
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
