/* Zone files as a source of records (`sources: [{file: ..}]`). Files are read at the start and by a
 * reload, and their content is committed, so that all DNS servers answer alike.
 *
 * The last write of a new version points the `file` option to that version
 * and removes the old blocks. Blocks that do not fit into that write are written earlier, and
 * have no effect until then. */
#include "core/base/hash_index.h"
#include "core/conf/error_list.h"
#include "core/wire/node_conditions.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/file/zone_file_parser.h"

#include <string.h>

/* Limits for one zone: one write must list all blocks, and every control node and nginx holds
 * them. */
#define BLOCKS_MAX              200u
#define HM_DNS_BLOCKS_BYTES_MAX (4u << 20)

#define RECHECK_MS      1000u
#define BYTES_PER_WRITE (512u << 10)
/* Buffer size for a message that contains a zone name. */
#define DIFFERENCE_BYTES (HM_DNS_NAME_TEXT_BYTES + 160)

/* The zone file of one zone in the configuration. */
struct source {
    char *zone;
    char *path;               /* path of the zone file; NULL: the zone has no file */
    struct hm_conf_origin at; /* position in the configuration; owns `at.file` */
    /* The file was not read yet, so it cannot be compared with the committed content. */
    bool is_unread;
    /* The same zone before the reload: */
    bool was_known;
    bool was_broken;
    struct hm_dns_file_option before;
    struct hm_dns_file_option option;
    struct hm_dns_blocks blocks;
    size_t out_of_zone_count; /* number of records in the file that are outside the zone */
    size_t addresses;         /* records with an address where a name is required */
    bool broken; /* the file could not be read at the start; the committed content is kept */
    /* Commit the content: the file has changed since it was last read, or `hivemind dns commit` was
     * called. */
    bool commits;
    bool is_applied; /* the zone's applied values describe this version of the file */
    bool agreed;
    bool reported;
};

struct hm_dns_file_sources {
    struct source *items; /* one for each zone, in the order of the configuration */
    size_t count;
    struct hm_index by_zone; /* index into `items` */
    hm_ms read_at;           /* time to read the next file, or HM_NEVER */
    uint64_t write;          /* the pending write; 0: none */
    hm_ms next_check_at;
    size_t next; /* index of the next file to check */
};

static void free_sources(struct hm_dns_file_sources *sources)
{
    for (size_t i = 0; sources && i < sources->count; i++) {
        hm_free(sources->items[i].zone);
        hm_free(sources->items[i].path);
        hm_free((char *)sources->items[i].at.file);
        hm_dns_blocks_fini(&sources->items[i].blocks);
    }
    if (sources) {
        hm_free(sources->items);
        hm_index_fini(&sources->by_zone);
        hm_free(sources);
    }
}

/* ---- reading the configuration ---- */

/* Finds the source `file` of a zone. Returns NULL if there is none. */
static const struct hm_conf_node *find_file(const struct hm_conf_node *zone,
                                            enum hm_dns_file_order *order,
                                            struct hm_conf_errors *errors)
{
    size_t index = 0;
    size_t cluster = 0;
    size_t records = 0;
    size_t file = 0;
    const struct hm_conf_node *found = NULL;
    for (const struct hm_conf_node *at = hm_conf_first(zone, "sources"); at; at = at->next) {
        index++;
        if (at->schema && !hm_conf_is_set(at, "file")) {
            continue; /* a secondary zone has no other sources */
        }
        if (at->schema && found) {
            hm_conf_error(
                errors, &at->origin,
                "sources: a zone can have only one file; use $INCLUDE for additional files");
        } else if (at->schema) {
            found = at;
            file = index;
        } else if (strcmp(at->text, "cluster") == 0) {
            cluster = index;
        } else {
            records = index;
        }
    }
    if (!found) {
        *order = HM_DNS_FILE_NONE;
    } else if (records == 0) {
        *order = HM_DNS_FILE_ALONE;
    } else {
        *order = file < records ? HM_DNS_FILE_FIRST : HM_DNS_FILE_LAST;
    }
    if (found && records && cluster && (file < cluster) != (records < cluster)) {
        hm_conf_error(
            errors, &found->origin,
            "sources: `records` and the file must both come before `cluster`, or both after it");
    }
    return found;
}

static void read_file(struct source *out, struct hm_conf_errors *errors)
{
    size_t before = errors->count + errors->dropped;
    struct hm_dns_content content = {.bytes_max = HM_DNS_BLOCKS_BYTES_MAX};
    struct hm_dns_file_reader reader = {
        .context = &content, .open = hm_dns_file_open, .deliver = hm_dns_content_add_record};
    if (hm_dns_name_parse(out->zone, &content.zone) != HM_OK) {
        return; /* this error was reported before */
    }
    hm_dns_file_read(&reader, out->path, &content.zone, &out->at, &content.arena, errors);
    hm_dns_content_finish(&content, errors);
    hm_dns_blocks_pack(&content, &out->blocks);
    memcpy(out->option.generation, out->blocks.generation, sizeof out->option.generation);
    if (hm_max(content.bytes, out->blocks.bytes) > HM_DNS_BLOCKS_BYTES_MAX ||
        out->blocks.count > BLOCKS_MAX) {
        hm_conf_error(errors, &out->at,
                      "%s: the records take %zu KiB, and the limit is %u KiB. Serve large static "
                      "zones from a server such as NSD or Knot",
                      out->path, hm_max(content.bytes, out->blocks.bytes) >> 10,
                      HM_DNS_BLOCKS_BYTES_MAX >> 10);
    }
    if (errors->count + errors->dropped == before && !content.name_count && !content.has_serial) {
        hm_conf_error(errors, &out->at,
                      "%s contains no records for zone %s. If the zone is meant to be empty, add "
                      "the line `@ 1h SOA . . 1 1 1 1 1`",
                      out->path, out->zone);
    }
    out->out_of_zone_count = content.out_of_zone_count;
    out->addresses = content.addresses;
    hm_dns_content_fini(&content);
    out->is_unread = false;
    out->broken = errors->count + errors->dropped > before;
}

static struct hm_dns_file_sources *read_sources(const struct hm_conf_node *section, bool reads,
                                                struct hm_conf_errors *errors)
{
    const struct hm_conf_node *zones = hm_conf_get(section, "zones");
    struct hm_dns_file_sources *sources = hm_alloc(1, sizeof *sources);
    sources->items = hm_alloc(zones->count, sizeof *sources->items);
    for (const struct hm_conf_node *at = zones->first; at; at = at->next) {
        struct source *source = &sources->items[sources->count++];
        const struct hm_conf_node *file = find_file(at, &source->option.order, errors);
        struct hm_dns_name name;
        bool is_valid = hm_dns_name_parse(hm_conf_text(at, "name"), &name) == HM_OK;
        source->zone = hm_copy_text(is_valid ? HM_DNS_NAME_TEXT(&name) : "");
        hm_index_add(&sources->by_zone, hm_hash(0, hm_bytes_of_text(source->zone)),
                     (uint32_t)sources->count - 1);
        if (file) {
            source->path = hm_copy_text(hm_conf_text(file, "file"));
            source->at = file->origin;
            source->at.file = hm_copy_text(file->origin.file);
            source->is_unread = true;
        }
        if (file && reads) {
            read_file(source, errors);
        }
    }
    return sources;
}

static void check_files(const struct hm_conf_node *section, struct hm_conf_errors *errors)
{
    free_sources(read_sources(section, !hm_conf_is_starting(errors), errors));
}

/* ---- what is to be written ---- */

/* A write under construction. */
struct plan {
    const struct hm_records *records;
    struct hm_arena arena;
    struct hm_module_write write;
    size_t bytes; /* total size of the blocks in `write` */
    bool is_full;
};

static bool has_value(const struct hm_module_record *record, struct hm_bytes value)
{
    return record && hm_bytes_equal(record->value, value);
}

/* Returns true if `tail` (a record key without the zone) identifies a block of this file. */
static bool is_block_of(const struct source *source, struct hm_bytes tail)
{
    const struct hm_dns_blocks *blocks = &source->blocks;
    if (tail.size < HM_DNS_GENERATION_BYTES || tail.data[HM_DNS_GENERATION_BYTES - 1] != ' ' ||
        !hm_bytes_has_prefix(tail, hm_bytes_of_text(source->option.generation))) {
        return false;
    }
    struct hm_bytes first = {tail.data + HM_DNS_GENERATION_BYTES,
                             tail.size - HM_DNS_GENERATION_BYTES};
    return HM_FIND(blocks->items, blocks->count, block, hm_bytes_equal(block->first, first));
}

/* Returns true if the committed blocks differ from the file after a DNS server was revoked. The
 * option only identifies the version, and that server may have written other blocks under it. */
static bool has_forged_blocks(const struct hm_records *records, const struct source *source)
{
    if (!source->path || source->broken ||
        !hm_dns_record_find(records, HM_SCOPE_PERMITS,
                            hm_bytes_of_text(HM_EXPOSED_SECRETS_PREFIX HM_DNS_ROLE))) {
        return false;
    }
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_FILES, source->zone);
    const struct hm_module_record *at;
    size_t count = 0;
    for (struct hm_bytes tail; (at = hm_dns_walk_next(&walk, &tail));) {
        if (!hm_bytes_has_prefix(tail, hm_bytes_of_text(source->option.generation))) {
            continue;
        }
        /* Records and blocks have the same order. */
        if (count == source->blocks.count || !is_block_of(source, tail) ||
            !has_value(at, source->blocks.items[count++].value)) {
            return true;
        }
    }
    return count < source->blocks.count;
}

/* Adds missing or differing blocks, as many as fit into one write. Returns true if all were
 * added, so that the last block is always written together with the option that activates the
 * blocks. */
static bool add_missing(struct plan *plan, const struct source *source)
{
    HM_EACH(source->blocks.items, source->blocks.count, block) {
        struct hm_bytes key =
            hm_dns_block_key(&plan->arena, source->zone, source->option.generation, block->first);
        if (!has_value(hm_dns_record_find(plan->records, HM_DNS_SCOPE_FILES, key), block->value)) {
            if (plan->bytes >= BYTES_PER_WRITE) {
                return false;
            }
            hm_dns_write_change(&plan->write, HM_DNS_SCOPE_FILES, key, true, block->value);
            plan->bytes += block->value.size;
        }
    }
    return true;
}

/* Switches to the new version on condition that none of its blocks has changed, and removes all
 * other blocks. */
static void add_switch(struct plan *plan, const struct source *source, struct hm_bytes value)
{
    struct hm_bytes option =
        hm_dns_zone_key(&plan->arena, source->zone, hm_bytes_of_text(HM_DNS_OPTION_FILE));
    struct hm_dns_walk walk = hm_dns_walk(plan->records, HM_DNS_SCOPE_FILES, source->zone);
    struct hm_bytes tail;
    const struct hm_module_record *at;
    hm_dns_write_if_same(&plan->write, plan->records, HM_DNS_SCOPE_OPTIONS, option);
    for (size_t i = 0; i < source->blocks.count; i++) {
        hm_dns_write_if_same(&plan->write, plan->records, HM_DNS_SCOPE_FILES,
                             hm_dns_block_key(&plan->arena, source->zone, source->option.generation,
                                              source->blocks.items[i].first));
    }
    hm_dns_write_change(&plan->write, HM_DNS_SCOPE_OPTIONS, option, value.size > 0, value);
    while ((at = hm_dns_walk_next(&walk, &tail))) {
        if (value.size == 0 || !is_block_of(source, tail)) {
            hm_dns_write_change(&plan->write, HM_DNS_SCOPE_FILES, at->key, false,
                                (struct hm_bytes){0});
        }
    }
}

/* Adds a file's content to the write. Sets `is_full` instead if it does not fit with earlier
 * files. */
static void add_source(struct plan *plan, const struct source *source, struct hm_bytes value)
{
    struct hm_module_write before = plan->write;
    if (!plan->write.changes) {
        plan->write = hm_dns_write_new(&plan->arena, HM_DNS_CHANGES_MAX);
    }
    bool fits = before.conditions_count + 1 + source->blocks.count <= HM_DNS_CHANGES_MAX &&
                add_missing(plan, source);
    if (fits) {
        add_switch(plan, source, hm_arena_copy(&plan->arena, value));
    }
    plan->is_full =
        before.changes_count && (!fits || plan->write.changes_count == HM_DNS_CHANGES_MAX);
    if (plan->is_full) {
        plan->write = before;
    }
}

/* ---- comparing files with the committed content ---- */

/* Describes how the file differs from the committed content, and the remedy. Returns `text`. */
static const char *describe_difference(const struct source *source, char text[DIFFERENCE_BYTES])
{
    if (source->broken) {
        snprintf(text, DIFFERENCE_BYTES,
                 "not loaded, because the file has errors; serving the last committed version");
    } else if (source->path) {
        snprintf(
            text, DIFFERENCE_BYTES,
            "differs from the committed zone file: to commit this file, run `hivemind dns commit "
            "%s` on this node",
            source->zone);
    } else {
        snprintf(text, DIFFERENCE_BYTES,
                 "another node committed a zone file: add it to `sources` on this node, or delete "
                 "its records with `hivemind dns commit %s`",
                 source->zone);
    }
    return text;
}

static void report_difference(struct hm_dns *dns, struct source *source)
{
    char text[DIFFERENCE_BYTES];
    if (!source->reported) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "zone file differs", "zone=%s file=%s reason=\"%s\"",
                      source->zone, source->path ? source->path : "-",
                      describe_difference(source, text));
        source->reported = true;
    }
}

/* Marks a file that was configured before its zone was committed as the zone's initial content,
 * regardless of which of the two is written first. */
static void note_new_zone(const struct source *source, struct hm_dns_configured_zone *zone)
{
    zone->awaits_first_commit =
        source->path && !source->broken && (zone->awaits_first_commit || zone->index == 0);
}

/* Decides whether to commit the file. As for other settings, the first node commits them for a new
 * zone, and later a reload or a start commits changes. */
static void check_source(struct hm_dns *dns, struct source *source,
                         struct hm_dns_configured_zone *zone, struct plan *plan)
{
    HM_LOCAL(hm_buf, value);
    struct hm_bytes committed = {0};
    (void)hm_dns_zone_option(hm_module_records(dns->ctx), source->zone, HM_DNS_OPTION_FILE,
                             &committed);
    hm_dns_file_option_write(&source->option, &value);
    source->agreed =
        hm_bytes_equal(committed, hm_buf_view(&value)) && !has_forged_blocks(plan->records, source);
    note_new_zone(source, zone);
    zone->awaits_first_commit =
        zone->awaits_first_commit && committed.size == 0; /* no file is committed yet */
    const struct hm_bytes configured = hm_buf_view(&value);
    const struct hm_dns_value_hashes hashes =
        hm_dns_hash_value(HM_DNS_OPTION_FILE, (struct hm_bytes){}, &configured, &committed);
    bool is_complete = !source->broken && !zone->has_skipped_record;
    bool is_edited = source->commits || (is_complete && !source->is_applied &&
                                         hm_dns_is_edit_since(&zone->applied.file, &hashes));
    bool may_write = !source->broken && (is_edited || zone->awaits_first_commit);
    if (is_complete && !source->is_applied && zone->index > 0 && (source->agreed || !may_write)) {
        zone->applied.file = hashes;
        source->is_applied = true;
        dns->zones.has_unsaved_hashes = true;
    }
    if (source->agreed) {
        source->commits = false;
    } else if (zone->index > 0 && !may_write) {
        report_difference(dns, source);
    } else if (zone->index > 0) {
        add_source(plan, source, hm_buf_view(&value));
    }
}

static bool are_agreed(const struct hm_dns_file_sources *sources)
{
    return !HM_FIND(sources->items, sources->count, source, !source->agreed);
}

/* Commits as many pending files as fit into one write. The next call resumes after them. */
static void write_due_files(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_file_sources *sources = dns->file_sources;
    struct plan plan = {.records = hm_module_records(dns->ctx)};
    while (sources->next < sources->count && !plan.is_full) {
        size_t i = sources->next;
        if (!sources->items[i].is_unread) {
            check_source(dns, &sources->items[i], &dns->zones.items[i], &plan);
        }
        sources->next += !plan.is_full;
    }
    if (plan.write.changes_count) {
        sources->write = hm_module_write(dns->ctx, &plan.write, HM_NEVER);
    }
    hm_arena_fini(&plan.arena);
    if (!plan.is_full) {
        sources->next = 0;
        sources->next_check_at = are_agreed(sources) ? HM_NEVER : now + RECHECK_MS;
    }
}

/* ---- role hooks ---- */

static struct source *find_source(const struct hm_dns_file_sources *sources, const char *zone)
{
    uint32_t at = !sources ? HM_INDEX_END
                           : HM_INDEX_FIND(&sources->by_zone, hm_hash(0, hm_bytes_of_text(zone)),
                                           slot, strcmp(sources->items[slot].zone, zone) == 0);
    return at == HM_INDEX_END ? NULL : &sources->items[at];
}

/* Returns true if the file has changed since before the reload, or was unreadable then. */
static bool has_changed(const struct source *source)
{
    HM_LOCAL(hm_buf, now);
    HM_LOCAL(hm_buf, then);
    hm_dns_file_option_write(&source->option, &now);
    hm_dns_file_option_write(&source->before, &then);
    return source->was_broken || !hm_bytes_equal(hm_buf_view(&now), hm_buf_view(&then));
}

/* Logs the errors of a file at the start. The committed content is kept. */
static void report_errors(struct hm_dns *dns, const struct hm_conf_errors *found)
{
    HM_EACH(found->items, found->count, error) {
        hm_module_log(dns->ctx, HM_LOG_ERROR, "zone file not loaded", "at=%s:%u:%u reason=\"%s\"",
                      error->at.file, error->at.line, error->at.column, error->text);
    }
}

static void report_outside(struct hm_dns *dns, const struct source *source)
{
    if (source->out_of_zone_count) {
        hm_module_log(
            dns->ctx, HM_LOG_WARN, "records skipped",
            "zone=%s file=%s records=%zu reason=\"the record names are outside the zone\"",
            source->zone, source->path, source->out_of_zone_count);
    }
    if (source->addresses) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "dangling records",
                      "zone=%s file=%s records=%zu reason=\"the records point to an IP address "
                      "where a domain name is required\"",
                      source->zone, source->path, source->addresses);
    }
}

/* Tells a zone whether its configuration is complete, so that its edits can be applied. */
static void note_file_state(struct hm_dns *dns, const struct source *source)
{
    struct hm_dns_configured_zone *zone = &dns->zones.items[source - dns->file_sources->items];
    zone->lacks_zone_file = source->is_unread || source->broken;
    dns->zones.write_at = 0;
}

/* Reads the next zone file after a reload. A large file takes tens of milliseconds, so only one
 * file is read per event loop iteration. */
static void read_next(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_file_sources *sources = dns->file_sources;
    HM_LOCAL(hm_conf_errors, found);
    struct source *source = HM_FIND(sources->items, sources->count, one, one->is_unread);
    sources->read_at = source ? now + 1 : HM_NEVER;
    if (source) {
        read_file(source, &found);
        report_errors(dns, &found);
        report_outside(dns, source);
        source->commits =
            !source->broken && source->was_known && (source->commits || has_changed(source));
        sources->next_check_at = 0;
        note_file_state(dns, source);
    }
}

static void configure_sources(struct hm_dns *dns, const struct hm_conf_node *section,
                              struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_conf_errors, found);
    struct hm_dns_file_sources *before = dns->file_sources;
    struct hm_dns_file_sources *sources = read_sources(section, !before, before ? errors : &found);
    report_errors(dns, &found);
    sources->read_at = before ? hm_module_now(dns->ctx) + 1 : HM_NEVER;
    HM_EACH(sources->items, sources->count, source) {
        const struct source *old = find_source(before, source->zone);
        report_outside(dns, source);
        if (old) {
            source->was_known = true;
            source->was_broken = old->is_unread ? old->was_broken : old->broken;
            source->before = old->is_unread ? old->before : old->option;
            source->commits = old->commits;
        }
        if (old && !source->path) {
            source->commits = old->commits || has_changed(source);
        }
    }
    sources->write = before ? before->write : 0;
    free_sources(before);
    dns->file_sources = sources;
    HM_EACH(sources->items, sources->count, source) {
        note_file_state(dns, source);
    }
}

/* A reload may commit new zones before their files are read. */
static void note_new_zones(struct hm_dns *dns)
{
    for (size_t i = 0; dns->complete && i < dns->file_sources->count; i++) {
        note_new_zone(&dns->file_sources->items[i], &dns->zones.items[i]);
    }
}

/* Schedules a commit of the zone file's content, or of its removal if the zone has no file. */
static void commit_zone(struct hm_dns *dns, const char *zone)
{
    struct hm_dns_file_sources *sources = dns->file_sources;
    struct source *source = find_source(sources, zone);
    if (source) {
        source->commits = true;
        sources->next_check_at = 0;
    }
}

/* Returns false if the committed content matches the file, or if the file cannot be read. */
static bool is_uncommitted(const struct hm_dns *dns, const char *zone)
{
    const struct source *source = find_source(dns->file_sources, zone);
    return source && (source->is_unread || (!source->agreed && !source->broken));
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (hm_dns_change_in_scope(note, HM_DNS_SCOPE_FILES) ||
        hm_dns_change_in_scope(note, HM_DNS_SCOPE_ZONES) ||
        hm_dns_change_in_scope(note, HM_DNS_SCOPE_OPTIONS)) {
        dns->file_sources->next_check_at = 0;
    }
}

static bool on_written(struct hm_dns *dns, uint64_t write, const struct hm_reply *answer)
{
    if (write != dns->file_sources->write) {
        return false;
    }
    dns->file_sources->write = 0;
    if (answer->status != HM_OK && answer->status != HM_CONFLICT) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "zone file not committed", "status=%s reason=\"%.*s\"",
                      hm_status_name(answer->status), HM_TEXT(answer->reason));
    }
    return true;
}

static void tick_file_sources(struct hm_dns *dns, hm_ms now)
{
    if (now >= dns->file_sources->read_at) {
        read_next(dns, now);
    } else {
        write_due_files(dns, now);
    }
}

static hm_ms check_deadline(const struct hm_dns *dns)
{
    const struct hm_dns_file_sources *sources = dns->file_sources;
    hm_ms next_check_at = dns->complete && !sources->write ? sources->next_check_at : HM_NEVER;
    return hm_min(next_check_at, sources->read_at);
}

static void report_status(struct hm_dns *dns)
{
    bool has_uncommitted = false;
    for (size_t i = 0; i < dns->file_sources->count; i++) {
        const struct source *source = &dns->file_sources->items[i];
        char key[HM_DNS_NAME_TEXT_BYTES + sizeof "dns.file."];
        if (source->agreed && !source->broken &&
            hm_dns_zone_is_quiet(&dns->zones, &dns->zones.items[i])) {
            continue;
        }
        snprintf(key, sizeof key, "dns.file.%s", source->zone);
        char text[DIFFERENCE_BYTES];
        const char *state =
            source->broken || !source->agreed ? describe_difference(source, text) : "committed";
        /* A node that has not reached its cluster yet has compared nothing. */
        if (source->path || (!source->agreed && dns->complete)) {
            hm_module_status_field(dns->ctx, key, "%s%s%s", source->path ? source->path : "",
                                   source->path ? ": " : "", state);
            if (!source->agreed && !source->broken && !has_uncommitted) {
                has_uncommitted = true;
                hm_module_status_field(dns->ctx, HM_UNCOMMITTED_FILE_FIELD, "%s", key);
            }
        }
    }
}

static void end_sources(struct hm_dns *dns)
{
    free_sources(dns->file_sources);
}

const struct hm_dns_subsystem hm_dns_subsystem_file_sources = {
    .check = check_files,
    .configure = configure_sources,
    .configured = note_new_zones,
    .changed = on_change,
    .written = on_written,
    .tick = tick_file_sources,
    .deadline = check_deadline,
    .commit_zone = commit_zone,
    .is_uncommitted = is_uncommitted,
    .status = report_status,
    .fini = end_sources,
};
