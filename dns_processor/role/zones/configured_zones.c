#include "dns_processor/role/zones/configured_zones.h"

#include "core/base/memory.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/settings/zone_timers.h"

#include <string.h>

/* Arena chunk size; small, because a zone has few settings and there may be thousands of zones. */
#define ARENA_BYTES 256u
#define BYTES_MAX   (256u << 10) /* maximum size of a write that contains several zones */

/* ---- the configuration ---- */

static void clear_file(struct hm_dns_configured_zone *zone)
{
    hm_arena_fini(&zone->file_arena);
    hm_buf_fini(&zone->file_bytes);
}

static void clear_edits(struct hm_dns_file_edits *edits)
{
    HM_FREE_ALL(edits->items, edits->count, item, hm_bytes_free(item->key));
    *edits = (struct hm_dns_file_edits){0};
}

static void clear_zone(struct hm_dns_configured_zone *zone)
{
    clear_file(zone);
    clear_edits(&zone->edits);
    hm_dns_applied_fini(&zone->applied);
    hm_buf_fini(&zone->committed_bytes);
    hm_buf_fini(&zone->differing);
    hm_arena_fini(&zone->arena);
    hm_free(zone->name);
}

static bool has_name(const struct hm_dns_configured_zone *zone, struct hm_bytes name)
{
    return zone->name && hm_bytes_equal(name, hm_bytes_of_text(zone->name));
}

struct hm_dns_configured_zone *hm_dns_zones_find(const struct hm_dns_zones *zones,
                                                 struct hm_bytes name)
{
    if (!zones->by_name.used) {
        return zones->count && has_name(zones->items, name) ? zones->items : NULL;
    }
    uint32_t at =
        HM_INDEX_FIND(&zones->by_name, hm_hash(0, name), slot, has_name(&zones->items[slot], name));
    return at == HM_INDEX_END ? NULL : &zones->items[at];
}

size_t hm_dns_zones_index(const struct hm_dns_zones *zones, const char *name)
{
    const struct hm_dns_configured_zone *zone = hm_dns_zones_find(zones, hm_bytes_of_text(name));
    return zone ? (size_t)(zone - zones->items) : 0;
}

/* Stores a zone's settings from the configuration: encodes them and parses the bytes, so that
 * nothing refers to the configuration any more. Adds the zone to the keys of its records. */
static void store_file_settings(struct hm_dns_configured_zone *zone,
                                const struct hm_dns_zone_settings *file)
{
    clear_file(zone);
    zone->file_arena.chunk_bytes = ARENA_BYTES;
    hm_zone_settings_write(&file->settings, &zone->file_bytes);
    enum hm_status status = hm_dns_zone_settings_decode(zone->name, hm_buf_view(&zone->file_bytes),
                                                        &zone->file_arena, &zone->file);
    HM_ASSERT(status == HM_OK);
    struct hm_dns_file_item *parts =
        hm_arena_alloc(&zone->file_arena, file->part_count, sizeof *parts);
    for (size_t i = 0; i < file->part_count; i++) {
        parts[i] = (struct hm_dns_file_item){
            .scope = file->parts[i].scope,
            .key = hm_dns_zone_key(&zone->file_arena, zone->name, file->parts[i].key),
            .value = hm_arena_copy(&zone->file_arena, file->parts[i].value),
        };
    }
    zone->file.parts = parts;
    zone->file.part_count = file->part_count;
}

static const struct hm_dns_file_item *find_item(const struct hm_dns_zone_settings *file,
                                                const char *scope, struct hm_bytes key)
{
    return HM_FIND(file->parts, file->part_count, part,
                   strcmp(part->scope, scope) == 0 && hm_bytes_equal(part->key, key));
}

/* Notes the parts of `file` that `other` does not have, or has with another value. */
static void note_items(struct hm_dns_file_edits *edits, const struct hm_dns_zone_settings *file,
                       const struct hm_dns_zone_settings *other)
{
    HM_EACH(file->parts, file->part_count, part) {
        const struct hm_dns_file_item *same = find_item(other, part->scope, part->key);
        if (!same || !hm_bytes_equal(same->value, part->value)) {
            HM_APPEND(edits->items, edits->count) =
                (struct hm_dns_file_item){.scope = part->scope, .key = hm_bytes_copy(part->key)};
        }
    }
}

/* Replaces the settings from the configuration, and notes what a reload has changed in them.
 * Returns true if something has changed. */
static bool edit_file(struct hm_dns_configured_zone *zone, const struct hm_dns_zone_settings *file)
{
    struct hm_dns_file_edits *edits = &zone->edits;
    struct hm_dns_configured_zone before = {
        .file_arena = zone->file_arena, .file = zone->file, .file_bytes = zone->file_bytes};
    size_t count = edits->count;
    zone->file_arena = (struct hm_arena){0};
    zone->file_bytes = (struct hm_buf){0};
    store_file_settings(zone, file);
    note_items(edits, &zone->file, &before.file);
    note_items(edits, &before.file, &zone->file);
    bool is_same = hm_bytes_equal(hm_buf_view(&zone->file_bytes), hm_buf_view(&before.file_bytes));
    edits->settings = edits->settings || !is_same;
    clear_file(&before);
    return !is_same || edits->count > count;
}

/* Resets the write state of a zone. `edited` is set if a reload changed its settings. */
static void restart_writes(struct hm_dns_configured_zone *zone, bool reload, bool edited)
{
    zone->edits.commit_all = zone->edits.commit_all || zone->agreement == HM_DNS_ZONE_UNSOUND;
    zone->commits = zone->commits || (reload && (edited || zone->edits.commit_all));
    zone->stage = HM_DNS_APPLY_UNCHECKED;
    zone->reported = false;
    zone->in_write = false;
    zone->write_at = 0;
}

void hm_dns_zones_retry_writes(struct hm_dns_zones *zones)
{
    HM_EACH(zones->items, zones->count, zone) {
        if (!zone->commits) {
            clear_edits(&zone->edits);
        }
        restart_writes(zone, true, false);
    }
    zones->write_at = 0;
}

void hm_dns_zones_set(struct hm_dns_zones *zones, const struct hm_dns_settings *settings,
                      bool reload)
{
    struct hm_dns_zones fresh = {
        .items = hm_alloc(settings->zone_count, sizeof *fresh.items),
        .count = settings->zone_count,
    };
    for (size_t i = 0; i < fresh.count; i++) {
        struct hm_dns_configured_zone *zone = &fresh.items[i];
        const char *name = settings->zones[i].name;
        struct hm_dns_configured_zone *before = hm_dns_zones_find(zones, hm_bytes_of_text(name));
        if (before) {
            *zone = *before;
            *before = (struct hm_dns_configured_zone){0};
        } else {
            zone->name = hm_copy_text(name);
        }
        if (!zone->commits) {
            clear_edits(&zone->edits);
        }
        /* A reload commits only what was edited, because another node may have committed something
         * newer. */
        bool edited = edit_file(zone, &settings->zones[i]);
        if (!before) {
            clear_edits(&zone->edits); /* the first reading has noted every item */
        }
        restart_writes(zone, reload && before, edited);
        zone->has_skipped_record = settings->zones[i].has_invalid_record;
        zone->wants_consul = settings->zones[i].consul;
        hm_index_add(&fresh.by_name, hm_hash(0, hm_bytes_of_text(name)), (uint32_t)i);
    }
    hm_dns_zones_fini(zones);
    *zones = fresh;
}

void hm_dns_zones_fini(struct hm_dns_zones *zones)
{
    HM_FREE_ALL(zones->items, zones->count, item, clear_zone(item));
    hm_index_fini(&zones->by_name);
    *zones = (struct hm_dns_zones){0};
}

/* ---- the committed settings ---- */

static void forget_committed(struct hm_dns_configured_zone *zone)
{
    hm_arena_fini(&zone->arena);
    zone->committed = (struct hm_dns_zone_settings){0};
}

/* Parses the committed settings. If they are invalid the previous ones are kept, and the zone is
 * still served. */
static void read_committed(struct hm_dns_configured_zone *zone, struct hm_bytes value)
{
    struct hm_arena arena = {.chunk_bytes = ARENA_BYTES};
    struct hm_dns_zone_settings read;
    hm_buf_set(&zone->committed_bytes, value);
    if (hm_dns_zone_settings_decode(zone->name, hm_arena_copy(&arena, value), &arena, &read) !=
        HM_OK) {
        zone->agreement = HM_DNS_ZONE_UNSOUND;
        hm_arena_fini(&arena);
        return;
    }
    forget_committed(zone);
    zone->arena = arena;
    zone->committed = read;
    zone->agreement = HM_DNS_ZONE_DIFFERS;
}

/* Returns true for records that this release may have written from a configuration. Others are
 * left alone. */
static bool is_file_item(const char *scope, struct hm_bytes tail)
{
    bool file;
    if (strcmp(scope, HM_DNS_SCOPE_RECORDS) == 0) {
        (void)hm_dns_static_tail(tail, &file);
        return file;
    }
    const struct hm_dns_option *option = hm_dns_option_find(tail);
    return option && option->read;
}

/* Finds the next such record. Returns NULL if there are no more. */
static const struct hm_module_record *next_item(struct hm_dns_walk *walk)
{
    struct hm_bytes tail;
    const struct hm_module_record *at = hm_dns_walk_next(walk, &tail);
    while (at && !is_file_item(walk->scope.text, tail)) {
        at = hm_dns_walk_next(walk, &tail);
    }
    return at;
}

static const char *const item_scopes[] = {HM_DNS_SCOPE_RECORDS, HM_DNS_SCOPE_OPTIONS};

/* Name of the setting of a part. */
static struct hm_bytes setting_of(const char *scope, struct hm_bytes key)
{
    return strcmp(scope, HM_DNS_SCOPE_RECORDS) == 0 ? hm_bytes_of_text("records")
                                                    : hm_dns_key_tail(key);
}

static void note_difference(struct hm_dns_configured_zone *zone, const char *scope,
                            struct hm_bytes key)
{
    struct hm_bytes name = setting_of(scope, key);
    if (!zone->differing.size ||
        !memmem(zone->differing.data, zone->differing.size, name.data, name.size)) {
        hm_buf_printf(&zone->differing, "%s%.*s", zone->differing.size ? "; " : "", HM_TEXT(name));
    }
}

static struct hm_dns_value_hashes hash_settings(const struct hm_dns_configured_zone *zone)
{
    const struct hm_bytes configured = hm_buf_view(&zone->file_bytes);
    const struct hm_bytes committed = hm_buf_view(&zone->committed_bytes);
    return hm_dns_hash_value(HM_DNS_SCOPE_ZONES, (struct hm_bytes){}, &configured, &committed);
}

/* Hashes a record or option. Either `part` or `record` may be nullptr. */
static struct hm_dns_value_hashes hash_item(const char *scope, const struct hm_dns_file_item *part,
                                            const struct hm_module_record *record)
{
    return hm_dns_hash_value(scope, part ? part->key : record->key, part ? &part->value : nullptr,
                             record ? &record->value : nullptr);
}

/* Each write asks again, because a starting node may have had outdated records. */
static bool was_edited_before_start(const struct hm_dns_configured_zone *zone,
                                    struct hm_dns_value_hashes value)
{
    return zone->stage == HM_DNS_APPLY_PENDING && hm_dns_applied_has_edit(&zone->applied, &value);
}

/* Returns true if a reload or a command has asked to commit this record or option. */
static bool is_edited(const struct hm_dns_configured_zone *zone, const char *scope,
                      struct hm_bytes key)
{
    return zone->edits.commit_all ||
           HM_FIND(zone->edits.items, zone->edits.count, edit,
                   strcmp(edit->scope, scope) == 0 && hm_bytes_equal(edit->key, key));
}

/* Handles a record or option that differs between the configuration (`part`, NULL if absent) and
 * the cluster (`record`, NULL if absent). If `write` is NULL, records the difference. Otherwise
 * adds the configured value to `write` if it was edited. */
static void handle_difference(struct hm_dns_configured_zone *zone, const char *scope,
                              struct hm_bytes key, const struct hm_dns_file_item *part,
                              const struct hm_module_record *record, struct hm_module_write *write)
{
    if (!write) {
        note_difference(zone, scope, key);
    } else if (is_edited(zone, scope, key) ||
               was_edited_before_start(zone, hash_item(scope, part, record))) {
        hm_dns_write_change(write, scope, key, part, part ? part->value : (struct hm_bytes){0});
    }
}

/* Finds the committed records or options of `scope` that the configuration lacks. */
static void compare_removed_items(struct hm_dns_configured_zone *zone,
                                  const struct hm_records *records, const char *scope,
                                  struct hm_module_write *write)
{
    struct hm_dns_walk walk = hm_dns_walk(records, scope, zone->name);
    const struct hm_module_record *at;
    while ((at = next_item(&walk))) {
        if (!find_item(&zone->file, scope, at->key)) {
            handle_difference(zone, scope, at->key, NULL, at, write);
        }
    }
}

/* Finds the configured records and options whose committed value is missing or differs. */
static void compare_configured_items(struct hm_dns_configured_zone *zone,
                                     const struct hm_records *records,
                                     struct hm_module_write *write)
{
    HM_EACH(zone->file.parts, zone->file.part_count, part) {
        const struct hm_module_record *record = hm_dns_record_find(records, part->scope, part->key);
        if (!record || !hm_bytes_equal(record->value, part->value)) {
            handle_difference(zone, part->scope, part->key, part, record, write);
        }
    }
}

/* Records the differences between the configured and the committed records and options. */
static void compare_items(struct hm_dns_configured_zone *zone, const struct hm_records *records)
{
    for (size_t i = 0; i < HM_COUNT(item_scopes); i++) {
        compare_removed_items(zone, records, item_scopes[i], NULL);
    }
    compare_configured_items(zone, records, NULL);
}

/* Reads the committed options that affect answers; a missing option has its default. A value
 * that this release cannot parse is ignored, except that an unrestricted zone then publishes no
 * services, because some may have to be hidden. Returns true if any option changed. */
static bool reload_options(struct hm_dns_configured_zone *zone, const struct hm_records *records)
{
    static const char *const names[] = {HM_DNS_OPTION_SOURCES,     HM_DNS_OPTION_SHOW,
                                        HM_DNS_OPTION_SOA,         HM_DNS_OPTION_HOST_NAMES,
                                        HM_DNS_OPTION_FILE,        HM_DNS_OPTION_SERIAL,
                                        HM_DNS_OPTION_RECORDS_FROM};
    struct hm_bytes values[HM_COUNT(names)] = {{0}};
    uint64_t hash = 0;
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_OPTIONS, zone->name);
    const struct hm_module_record *at;
    for (struct hm_bytes tail; (at = hm_dns_walk_next(&walk, &tail));) {
        for (size_t i = 0; i < HM_COUNT(names); i++) {
            if (hm_bytes_equal(tail, hm_bytes_of_text(names[i]))) {
                values[i] = at->value;
            }
        }
        if (hm_text_is(tail, HM_DNS_OPTION_FILE)) { /* rewritten when blocks are repaired */
            hash = at->index;
        }
    }
    for (size_t i = 0; i < HM_COUNT(names); i++) {
        hash = hm_hash(hash, values[i]);
    }
    if (hash == zone->options_hash) {
        return false;
    }
    zone->options_hash = hash;
    if (values[0].size == 0) {
        zone->sources = HM_DNS_SOURCES_CLUSTER_RECORDS;
    }
    (void)hm_dns_sources_read(values[0], &zone->sources);
    if (values[1].size == 0) {
        zone->tag_filter = (struct hm_dns_tag_filter){0};
    }
    if (!hm_dns_tag_filter_parse(values[1], &zone->tag_filter)) {
        zone->tag_filter.limited = values[1].size > 0;
    }
    if (values[2].size == 0) {
        zone->soa = (struct hm_dns_soa_settings){0};
    }
    (void)!hm_dns_soa_read(values[2], &zone->soa);
    zone->host_names = hm_bytes_equal(values[3], hm_bytes_of_text("yes"));
    zone->content = hm_dns_file_option_of(records, zone->name);
    zone->serial_base = hm_dns_serial_base(records, zone->name);
    return true;
}

uint32_t hm_dns_serial_base(const struct hm_records *records, const char *zone)
{
    struct hm_bytes value;
    if (!hm_dns_zone_option(records, zone, HM_DNS_OPTION_SERIAL, &value)) {
        return 0;
    }
    struct hm_reader in = hm_reader_of(value);
    return hm_get_u32(&in); /* returns 0 if this release does not know the format */
}

static bool reload_settings(struct hm_dns_configured_zone *zone, const struct hm_records *records)
{
    const struct hm_module_record *record =
        hm_dns_record_find(records, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone->name));
    bool changed = (record != NULL) != (zone->index != 0);
    if (!record) {
        zone->agreement = HM_DNS_ZONE_UNKNOWN;
        zone->index = 0;
        forget_committed(zone);
        return changed;
    }
    changed = changed || !hm_bytes_equal(record->value, hm_buf_view(&zone->committed_bytes));
    if (changed) {
        read_committed(zone, record->value);
        zone->reported = false;
    }
    changed = reload_options(zone, records) || changed;
    zone->index = record->index;
    if (zone->agreement != HM_DNS_ZONE_UNSOUND) {
        hm_buf_clear(&zone->differing);
        compare_items(zone, records);
        bool same = hm_bytes_equal(record->value, hm_buf_view(&zone->file_bytes)) &&
                    zone->differing.size == 0;
        zone->agreement = same ? HM_DNS_ZONE_AGREED : HM_DNS_ZONE_DIFFERS;
        zone->commits = zone->commits && !same;
        if (same) {
            clear_edits(&zone->edits);
        }
    }
    return changed;
}

bool hm_dns_zones_reload_settings(struct hm_dns_zones *zones, const struct hm_records *records,
                                  struct hm_bytes name)
{
    struct hm_dns_configured_zone *one = name.size ? hm_dns_zones_find(zones, name) : NULL;
    bool changed = one && reload_settings(one, records);
    for (size_t i = 0; i < zones->count && !name.size; i++) {
        changed |= reload_settings(&zones->items[i], records);
    }
    zones->write_at = 0;
    return changed;
}

/* ---- edits before the start ---- */

/* Hashes each value that the configuration or the cluster has. The caller frees the result. */
static struct hm_dns_value_hashes *hash_zone(const struct hm_dns_configured_zone *zone,
                                             const struct hm_records *records, size_t *count)
{
    struct hm_dns_value_hashes *values = nullptr;
    *count = 0;
    HM_APPEND(values, *count) = hash_settings(zone);
    HM_EACH(zone->file.parts, zone->file.part_count, part) {
        HM_APPEND(values, *count) =
            hash_item(part->scope, part, hm_dns_record_find(records, part->scope, part->key));
    }
    HM_EACH(item_scopes, HM_COUNT(item_scopes), scope) {
        struct hm_dns_walk walk = hm_dns_walk(records, *scope, zone->name);
        for (const struct hm_module_record *at; (at = next_item(&walk));) {
            if (!find_item(&zone->file, *scope, at->key)) {
                HM_APPEND(values, *count) = hash_item(*scope, nullptr, at);
            }
        }
    }
    return values;
}

static bool may_advance_stage(const struct hm_dns_configured_zone *zone)
{
    switch (zone->stage) {
    case HM_DNS_APPLY_UNCHECKED:
        return zone->index > 0 && !zone->has_skipped_record && !zone->lacks_zone_file;
    case HM_DNS_APPLY_PENDING:
        return zone->index > 0 && !zone->commits;
    case HM_DNS_APPLY_DONE:
        break;
    }
    return false;
}

void hm_dns_zones_apply_edits(struct hm_dns_zones *zones, const struct hm_records *records)
{
    HM_EACH(zones->items, zones->count, zone) {
        if (!may_advance_stage(zone)) {
            continue;
        }
        size_t count;
        struct hm_dns_value_hashes *values = hash_zone(zone, records, &count);
        if (zone->stage == HM_DNS_APPLY_UNCHECKED) {
            zone->stage = HM_DNS_APPLY_PENDING;
            zone->commits = zone->commits ||
                            HM_FIND(values, count, value, was_edited_before_start(zone, *value));
        }
        if (zone->commits) {
            hm_free(values);
        } else {
            hm_dns_applied_set(&zone->applied, values, count);
            zone->stage = HM_DNS_APPLY_DONE;
            zones->has_unsaved_hashes = true;
        }
    }
}

/* ---- the served settings ---- */

bool hm_dns_zones_have_tag_filter(const struct hm_dns_zones *zones)
{
    return HM_FIND(zones->items, zones->count, zone, zone->tag_filter.limited) != NULL;
}

bool hm_dns_zones_wait(const struct hm_dns_zones *zones)
{
    return HM_FIND(zones->items, zones->count, zone,
                   !hm_dns_zone_is_served(zone) && !zone->refused) != NULL;
}

bool hm_dns_zone_is_served(const struct hm_dns_configured_zone *zone)
{
    return zone->committed.name != NULL;
}

/* Resolves name conflicts between zones, whose settings may come from different nodes. If a
 * reverse zone has the same name as another zone, its owner is served without reverse zones.
 * Uncommitted zones lose their reverse zones first. */
static void resolve_name_conflicts(struct hm_dns_zones *zones, struct hm_dns_zone_config *configs)
{
    struct hm_dns_duplicate_zone twice;
    size_t reverse = HM_SUM(configs, zones->count, one, one->settings.reverse_count);
    if (!reverse || hm_dns_find_duplicate_zones(configs, zones->count, &twice, 1) == 0) {
        return;
    }
    for (size_t i = 0; i < zones->count; i++) {
        if (configs[i].pending) {
            configs[i].settings.reverse_count = 0;
        }
    }
    while (hm_dns_find_duplicate_zones(configs, zones->count, &twice, 1)) {
        HM_ASSERT(twice.reverse); /* a configuration cannot have a zone twice */
        configs[twice.owner].settings.reverse_count = 0;
        zones->items[twice.owner].has_reverse_conflict = true;
    }
}

bool hm_dns_zone_has_reverse(const struct hm_zone_settings *settings,
                             const struct hm_dns_name *apex)
{
    struct hm_dns_reverse_cursor at = {0};
    struct hm_dns_name name;
    bool found = false;
    while (!found && hm_dns_reverse_next(settings, &at, &name)) {
        found = hm_dns_name_equal(&name, apex);
    }
    return found;
}

struct hm_dns_configured_zone *hm_dns_zones_owner(const struct hm_dns_zones *zones,
                                                  const struct hm_dns_name *apex)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    struct hm_bytes name = hm_bytes_of_text(hm_dns_name_format(apex, text));
    struct hm_dns_configured_zone *owner = hm_dns_zones_find(zones, name);
    bool may_be = name.size > 5 && strcmp(text + name.size - 5, ".arpa") == 0;
    for (size_t i = 0; !owner && may_be && i < zones->count; i++) {
        struct hm_dns_configured_zone *zone = &zones->items[i];
        owner = hm_dns_zone_is_served(zone) && !zone->has_reverse_conflict &&
                        hm_dns_zone_has_reverse(&zone->committed.settings, apex)
                    ? zone
                    : NULL;
    }
    return owner;
}

struct hm_dns_zone_config hm_dns_zone_config_of(const struct hm_dns_configured_zone *zone)
{
    bool known = hm_dns_zone_is_served(zone);
    struct hm_dns_zone_config config =
        hm_dns_zone_settings_for_builder(known ? &zone->committed : &zone->file);
    if (zone->has_reverse_conflict) {
        config.settings.reverse_count = 0;
    }
    config.pending = !known;
    config.sources = zone->sources;
    config.tag_filter = zone->tag_filter;
    if (zone->soa.expire) {
        config.soa = zone->soa;
    }
    config.host_names = zone->host_names;
    config.serial_base = zone->serial_base;
    config.consul = zone->consul;
    return config;
}

struct hm_dns_zone_config *hm_dns_zones_configs(struct hm_dns_zones *zones, struct hm_arena *arena)
{
    struct hm_dns_zone_config *configs = hm_arena_alloc(arena, zones->count, sizeof *configs);
    for (size_t i = 0; i < zones->count; i++) {
        zones->items[i].has_reverse_conflict = false;
        configs[i] = hm_dns_zone_config_of(&zones->items[i]);
    }
    resolve_name_conflicts(zones, configs);
    for (size_t i = 0; i < zones->count; i++) { /* new zones wait for their zone file */
        const struct hm_dns_configured_zone *zone = &zones->items[i];
        bool waits = zone->awaits_first_commit && zone->content.order == HM_DNS_FILE_NONE;
        configs[i].pending = configs[i].pending || waits;
    }
    return configs;
}

void hm_dns_zone_config_set_secondary(struct hm_dns_zone_config *config,
                                      const struct hm_dns_image *image)
{
    config->sources = HM_DNS_SOURCES_RECORDS;
    config->pending = true;
    config->is_secondary = true;
    config->signer = NULL;
    config->image = image;
}

/* ---- writes ---- */

bool hm_dns_zone_loses_copy(const struct hm_dns_configured_zone *zone,
                            const struct hm_records *records)
{
    struct hm_dns_walk own = hm_dns_walk(records, HM_DNS_SCOPE_RECORDS, zone->name);
    return zone->sources == HM_DNS_SOURCES_SECONDARY && zone->content.order == HM_DNS_FILE_NONE &&
           !hm_dns_walk_next(&own, NULL) &&
           !HM_FIND(zone->file.parts, zone->file.part_count, part,
                    hm_text_is(hm_dns_key_tail(part->key), HM_DNS_OPTION_SECONDARY));
}

static bool allows_zone(const struct hm_zone_settings *settings, struct hm_bytes suffix)
{
    return HM_FIND(settings->vhosts_allow, settings->vhosts_allow_count, one,
                   hm_bytes_equal(*one, suffix)) != NULL;
}

/* Adds the changes to a zone's records in scope dns.vhosts_allow. Their keys are "ZONE SUFFIX", so
 * each zone has separate records, which change together with its settings. */
static void change_allowed(const struct hm_dns_configured_zone *zone,
                           const struct hm_records *records, struct hm_arena *arena,
                           struct hm_module_write *write)
{
    const struct hm_zone_settings *settings = &zone->file.settings;
    for (uint32_t i = 0; i < settings->vhosts_allow_count; i++) {
        struct hm_bytes suffix = settings->vhosts_allow[i];
        struct hm_bytes key = hm_dns_zone_key(arena, zone->name, suffix);
        const struct hm_module_record *record =
            hm_dns_record_find(records, HM_SCOPE_VHOSTS_ALLOW, key);
        if (!record || !hm_bytes_equal(record->value, suffix)) {
            hm_dns_write_change(write, HM_SCOPE_VHOSTS_ALLOW, key, true, suffix);
        }
    }
    struct hm_dns_walk walk = hm_dns_walk(records, HM_SCOPE_VHOSTS_ALLOW, zone->name);
    const struct hm_module_record *at;
    struct hm_bytes suffix;
    while ((at = hm_dns_walk_next(&walk, &suffix))) {
        if (!allows_zone(settings, suffix)) {
            hm_dns_write_change(write, HM_SCOPE_VHOSTS_ALLOW, at->key, false, (struct hm_bytes){0});
        }
    }
}

bool hm_dns_zones_repair_allowed(const struct hm_dns_zones *zones, const struct hm_records *records,
                                 struct hm_arena *arena, struct hm_module_write *out)
{
    *out = hm_dns_write_new(arena, HM_DNS_CHANGES_MAX);
    HM_EACH(zones->items, zones->count, zone) {
        if (zone->agreement == HM_DNS_ZONE_AGREED) {
            change_allowed(zone, records, arena, out);
        }
        if (out->changes_count) {
            /* This many changes fit for any key size. Configured suffixes come first. */
            out->changes_count = hm_min(out->changes_count, HM_DNS_CHANGES_MAX / 2);
            hm_dns_write_if(out, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone->name), zone->index);
            return true;
        }
    }
    return false;
}

/* Returns true if the zone must be written now. Otherwise lowers `zones->write_at` to the time
 * of the next attempt, if there is one. */
static bool is_due(struct hm_dns_zones *zones, struct hm_dns_configured_zone *zone,
                   const struct hm_records *records, hm_ms now)
{
    if (zone->agreement != HM_DNS_ZONE_UNKNOWN && !zone->commits) {
        return false;
    }
    if (!zone->edits.commit_all && hm_dns_zone_loses_copy(zone, records)) {
        zone->write_at = hm_max(zone->write_at, now + HM_DNS_WRITE_AGAIN_MS);
    }
    if (now < zone->write_at) {
        zones->write_at = hm_min(zone->write_at, zones->write_at);
        return false;
    }
    return true;
}

static void write_zone(struct hm_dns_configured_zone *zone, const struct hm_records *records,
                       const struct hm_dns_self *self, struct hm_arena *arena,
                       struct hm_module_write *out)
{
    hm_dns_write_if(out, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone->name), zone->index);
    zone->edits.commit_all = zone->edits.commit_all || zone->agreement == HM_DNS_ZONE_UNKNOWN;
    bool has_settings = zone->edits.commit_all || zone->edits.settings ||
                        was_edited_before_start(zone, hash_settings(zone));
    hm_dns_write_change(out, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone->name), true,
                        hm_buf_view(has_settings ? &zone->file_bytes : &zone->committed_bytes));
    (void)hm_dns_zone_servers_add(records, zone->name, self, arena, out);
    /* The configuration bounds the changes up to the new suffixes of change_allowed, so they always
     * fit. Only the deletions after them are unbounded, and may be left for a later write. */
    compare_configured_items(zone, records, out);
    compare_removed_items(zone, records, HM_DNS_SCOPE_OPTIONS, out);
    if (has_settings) {
        change_allowed(zone, records, arena, out);
    }
    compare_removed_items(zone, records, HM_DNS_SCOPE_RECORDS, out);
}

static size_t size_of(const struct hm_module_write *write)
{
    return HM_SUM(write->changes, write->changes_count, one, one->key.size + one->value.size);
}

bool hm_dns_zones_write(struct hm_dns_zones *zones, hm_ms now, const struct hm_records *records,
                        const struct hm_dns_self *self, struct hm_arena *arena,
                        struct hm_module_write *out)
{
    zones->write_at = HM_NEVER;
    *out = (struct hm_module_write){0};
    HM_EACH(zones->items, zones->count, zone) {
        if (!is_due(zones, zone, records, now)) {
            continue;
        }
        if (!out->changes) {
            *out = hm_dns_write_new(arena, HM_DNS_CHANGES_MAX);
        }
        struct hm_module_write before = *out;
        write_zone(zone, records, self, arena, out);
        /* Defer a zone that does not fit, unless it is the first zone in the write. */
        if (before.changes_count &&
            (out->changes_count == HM_DNS_CHANGES_MAX || size_of(out) > BYTES_MAX)) {
            *out = before;
            zones->write_at = now;
            break;
        }
        zone->in_write = true;
        zone->write_at = now + HM_DNS_WRITE_AGAIN_MS;
        if (zones->count <= HM_DNS_CLUSTER_ZONES_MAX) {
            break; /* one zone per write, so that a conflict delays no other zone */
        }
    }
    return out->changes_count > 0;
}

/* ---- status ---- */

bool hm_dns_zone_is_quiet(const struct hm_dns_zones *zones,
                          const struct hm_dns_configured_zone *zone)
{
    return zones->count > HM_DNS_CLUSTER_ZONES_MAX && zone->agreement == HM_DNS_ZONE_AGREED &&
           (zone->sources == HM_DNS_SOURCES_RECORDS || zone->sources == HM_DNS_SOURCES_SECONDARY);
}

void hm_dns_zones_describe(const struct hm_dns_configured_zone *zone,
                           const struct hm_records *records, struct hm_buf *out)
{
    unsigned long long index = zone->index;
    switch (zone->agreement) {
    case HM_DNS_ZONE_UNKNOWN:
        hm_buf_append_text(out, "not committed yet: not served");
        break;
    case HM_DNS_ZONE_AGREED:
        hm_buf_printf(out, "matches the configuration (log index %llu)", index);
        break;
    case HM_DNS_ZONE_DIFFERS:
        hm_buf_printf(
            out, "served as committed at log index %llu, which differs from the configuration (",
            index);
        hm_dns_zone_settings_print_diff(&zone->file, &zone->committed, out);
        if (zone->differing.size) {
            hm_buf_append_text(out, out->data[out->size - 1] == '(' ? "" : "; ");
            hm_buf_append(out, zone->differing.data, zone->differing.size);
        }
        if (hm_dns_zone_loses_copy(zone, records)) {
            hm_buf_printf(
                out,
                "): the zone would lose all records transferred from the primary. To keep them, "
                "run `hivemind dns export %s >FILE`, then `hivemind dns import FILE %s`",
                zone->name, zone->name);
        } else {
            hm_buf_append_text(out, "): update the configuration to match");
        }
        hm_buf_printf(out,
                      "; to apply this node's configuration instead, run `hivemind dns commit %s`",
                      zone->name);
        break;
    case HM_DNS_ZONE_UNSOUND:
        hm_buf_printf(out,
                      "cannot read the settings committed at log index %llu: %s; reload this node "
                      "to commit its configuration",
                      index,
                      hm_dns_zone_is_served(zone) ? "served with the previous settings"
                                                  : "not served");
        break;
    }
    if (zone->has_reverse_conflict) {
        hm_buf_append_text(
            out, "; its reverse zones are not served, because they belong to another zone");
    }
    if (zone->wants_consul && !zone->consul) {
        hm_buf_append_text(out, "; Consul names are not served until all DNS servers of the zone "
                                "are configured with `compat: consul`");
    }
}
