#include "core/state/view/records.h"

#include "core/base/memory.h"
#include "core/service/host_config.h"

#include <hivemind/module.h>
#include <string.h>

/* Returns the index of a record, or its insertion point. */
static size_t find_index(const struct hm_records *records, const char *scope, struct hm_bytes key,
                         bool *found)
{
    size_t low = 0, high = records->count;
    bool is_low_in_scope = false, is_high_in_scope = false;
    while (low < high) {
        size_t at = low + (high - low) / 2;
        const struct hm_record *record = records->items[at];
        /* Between two records of the scope, only the keys differ. */
        int order = is_low_in_scope && is_high_in_scope ? 0 : strcmp(record->scope.text, scope);
        bool is_in_scope = order == 0;
        if (is_in_scope) {
            order = hm_bytes_compare(record->key, key);
        }
        if (order == 0) {
            *found = true;
            return at;
        }
        if (order < 0) {
            low = at + 1;
            is_low_in_scope = is_in_scope;
        } else {
            high = at;
            is_high_in_scope = is_in_scope;
        }
    }
    *found = false;
    return low;
}

const struct hm_record *hm_records_find(const struct hm_records *records,
                                        const struct hm_name *scope, struct hm_bytes key)
{
    return hm_records_of(records, scope->text, key);
}

const struct hm_record *hm_records_of(const struct hm_records *records, const char *scope,
                                      struct hm_bytes key)
{
    bool found;
    size_t at = find_index(records, scope, key, &found);
    return found ? records->items[at] : NULL;
}

const struct hm_record *hm_records_of_host(const struct hm_records *records, const char *scope,
                                           const struct hm_id *host)
{
    return hm_records_of(records, scope, hm_bytes_of_text(HM_ID_TEXT(host)));
}

size_t hm_records_after(const struct hm_records *records, const struct hm_name *scope,
                        struct hm_bytes key)
{
    bool found;
    size_t at = find_index(records, scope->text, key, &found);
    return found ? at + 1 : at;
}

struct hm_range hm_records_range(const struct hm_records *records, const char *scope)
{
    struct hm_record *const *items = records->items;
    return (struct hm_range){
        HM_SEARCH(records->count, at, strcmp(items[at]->scope.text, scope) < 0),
        HM_SEARCH(records->count, at, strcmp(items[at]->scope.text, scope) <= 0)};
}

static struct hm_scope *find_scope(const struct hm_records *records, const struct hm_name *scope)
{
    return HM_FIND(records->scopes, records->scope_count, known,
                   hm_name_equal(&known->name, scope));
}

/* Returns NULL if the scope limit is reached. Voters never create that many scopes, so such a
 * record comes from a forged message and needs no version. */
static struct hm_scope *find_or_add_scope(struct hm_records *records, const struct hm_name *name)
{
    struct hm_scope *scope = find_scope(records, name);
    if (!scope && records->scope_count < HM_SCOPES_MAX) {
        scope = &HM_APPEND(records->scopes, records->scope_count);
        *scope = (struct hm_scope){.name = *name};
    }
    return scope;
}

static void count_change(struct hm_records *records, const struct hm_name *name)
{
    struct hm_scope *scope = find_or_add_scope(records, name);
    if (scope) {
        scope->version++;
    }
}

static void set_record(struct hm_record *record, const struct hm_name *scope, struct hm_bytes key,
                       struct hm_bytes value, uint64_t index)
{
    *record = (struct hm_record){
        .scope = *scope, .key = hm_bytes_copy(key), .value = hm_bytes_copy(value), .index = index};
}

static void clear_record(struct hm_record *record)
{
    hm_bytes_free(record->key);
    hm_bytes_free(record->value);
}

static size_t cost_of(const struct hm_record *record)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message push;
    return hm_name_is(&record->scope, HM_SCOPE_HOSTS) &&
                   hm_message_decode_only(record->value, HM_MSG_push, &arena, &push) == HM_OK
               ? hm_host_config_cost(push.push.state.config)
               : 0;
}

static bool put_record(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                       struct hm_bytes value, uint64_t index)
{
    bool found;
    size_t at = find_index(records, scope->text, key, &found);
    if (found) {
        struct hm_record old = *records->items[at];
        if (index < old.index) {
            return false;
        }
        set_record(records->items[at], scope, key, value, index);
        records->bytes = records->bytes + value.size - old.value.size;
        records->hosts_cost += cost_of(records->items[at]) - cost_of(&old);
        clear_record(&old);
        return true;
    }
    struct hm_record *record = hm_alloc(1, sizeof *record);
    set_record(record, scope, key, value, index);
    records->bytes += key.size + value.size;
    records->hosts_cost += cost_of(record);
    HM_INSERT(records->items, records->count, at) = record;
    return true;
}

bool hm_records_put(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                    struct hm_bytes value, uint64_t index)
{
    HM_ASSERT(key.size <= HM_WIRE_TEXT_BYTES_MAX); /* otherwise snapshots could not be decoded */
    count_change(records, scope);
    return put_record(records, scope, key, value, index);
}

static bool delete_record(struct hm_records *records, const struct hm_name *scope,
                          struct hm_bytes key, uint64_t index)
{
    bool found;
    size_t at = find_index(records, scope->text, key, &found);
    if (!found || index < records->items[at]->index) {
        return false;
    }
    records->bytes -= key.size + records->items[at]->value.size;
    records->hosts_cost -= cost_of(records->items[at]);
    clear_record(records->items[at]);
    hm_free(records->items[at]);
    HM_REMOVE(records->items, records->count, at, 1);
    return true;
}

bool hm_records_delete(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                       uint64_t index)
{
    count_change(records, scope);
    return delete_record(records, scope, key, index);
}

/* Returns true if an earlier change has the same scope. Searches backward, because the previous
 * change usually matches. */
static bool is_counted(const struct hm_change *changes, size_t at)
{
    for (size_t i = at; i > 0; i--) {
        if (hm_name_equal(&changes[i - 1].scope, &changes[at].scope)) {
            return true;
        }
    }
    return false;
}

/* Takes over the records of `added`, which are all new. Each old record moves at most once. */
static void merge_records(struct hm_records *records, struct hm_records *added)
{
    const size_t total = records->count + added->count;
    records->items = hm_grow(records->items, total, sizeof *records->items);
    while (added->count) {
        struct hm_record *record = added->items[--added->count];
        size_t at = hm_records_after(records, &record->scope, record->key);
        struct hm_record **place = records->items + at + added->count;
        memmove(place + 1, records->items + at, (records->count - at) * sizeof *place);
        *place = record;
        records->count = at;
    }
    records->count = total;
    records->bytes += added->bytes;
    records->hosts_cost += added->hosts_cost;
}

/* The version increments must depend only on the event, not on the existing records: a consumer
 * that is loading the records page by page does not have all of them yet. */
void hm_records_change(struct hm_records *records, const struct hm_change *changes, size_t count,
                       uint64_t index)
{
    HM_LOCAL(hm_records, added);
    for (size_t i = 0; i < count; i++) {
        const struct hm_change *change = &changes[i];
        struct hm_records *table =
            hm_records_find(records, &change->scope, change->key) ? records : &added;
        if (!is_counted(changes, i)) {
            count_change(records, &change->scope);
        }
        if (change->present) {
            put_record(table, &change->scope, change->key, change->value, index);
        } else {
            delete_record(table, &change->scope, change->key, index);
        }
    }
    merge_records(records, &added);
}

void hm_records_load(struct hm_records *records, const struct hm_record *record)
{
    put_record(records, &record->scope, record->key, record->value, record->index);
}

void hm_records_load_scope(struct hm_records *records, const struct hm_scope *scope)
{
    struct hm_scope *loaded = find_or_add_scope(records, &scope->name);
    if (loaded) {
        loaded->version = scope->version;
    }
}

uint64_t hm_records_version(const struct hm_records *records, const struct hm_name *scope)
{
    const struct hm_scope *found = find_scope(records, scope);
    return found ? found->version : 0;
}

bool hm_records_has_scope(const struct hm_records *records, const struct hm_name *scope)
{
    return find_scope(records, scope) != NULL;
}

void hm_records_fini(struct hm_records *records)
{
    for (size_t i = 0; i < records->count; i++) {
        clear_record(records->items[i]);
        hm_free(records->items[i]);
    }
    hm_free(records->items);
    hm_free(records->scopes);
    *records = (struct hm_records){0};
}

void hm_records_skip(struct hm_records *records, uint64_t versions)
{
    for (size_t i = 0; i < records->scope_count; i++) {
        records->scopes[i].version += versions;
    }
}
