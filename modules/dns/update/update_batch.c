#include "modules/dns/update/update_batch.h"

#include "dns_processor/role/added_records/record_rules.h"
#include "modules/dns/update/update_signatures.h"

#include <string.h>

/* Below HM_DNS_STATIC_NAMES_MAX, so that `dns add` still works after updates have filled the zone.
 */
#define HM_DNS_UPDATE_NAMES_MAX 9000u

/* Limit for the names: a write has at most 256 conditions, and as many changes. */
#define NAMES_MAX           (256u - HM_DNS_SIGNED_CHANGES_MAX)
#define BYTES_MAX           (512u << 10) /* maximum total size of the records in one write */
#define READ_ONLY_TYPES_MAX 16u

/* A name that the updates read or change. */
struct hm_dns_batch_name {
    uint64_t hash;
    struct hm_dns_name_change change;
    const struct hm_dns_image_name *committed; /* committed records of the name; NULL: none */
    /* Types whose records come from the cluster or a file, and cannot be changed. */
    uint16_t read_only_types[READ_ONLY_TYPES_MAX];
    size_t read_only_count;
    /* An update changes the name; false: the name is only read, so the write needs a condition
     * on it. */
    bool changes;
    size_t size;                      /* size of the name's records in bytes, if `changes` */
    size_t changed_by;                /* number of the last update that changed the name; 0: none */
    struct hm_dns_static_records own; /* the name's records before update `changed_by` */
    size_t own_size;
    bool static_changes;
};

/* State of an update during validation. */
struct evaluation {
    struct hm_dns_update_batch *batch;
    struct hm_dns *dns;
    const struct hm_dns_update_zone *zone;
    const struct hm_dns_name *key;
    size_t number; /* number of the update in the batch, from 1 on */
    bool later;
    enum hm_dns_rcode rcode;
    struct hm_buf *why;
};

static bool is_contested(const struct hm_dns_contested_names *contested, uint64_t hash)
{
    return HM_FIND(contested->names, contested->count, name, *name == hash) != NULL;
}

static bool reject_update(struct evaluation *evaluation, enum hm_dns_rcode rcode, const char *why)
{
    evaluation->rcode = rcode;
    if (why) {
        hm_buf_append_text(evaluation->why, why);
    }
    return false;
}

static bool defer_update(struct evaluation *evaluation)
{
    evaluation->later = true;
    return false;
}

/* ---- names ---- */

static bool is_same_set(const struct hm_dns_image_set *set, const struct hm_dns_static_set *own)
{
    bool same = own && own->count == set->count;
    for (uint32_t i = 0; same && i < set->count; i++) {
        same = hm_bytes_equal(own->rdata[i], set->rdata[i]);
    }
    return same;
}

/* Finds the types at a name whose records come from the cluster or a file, and are thus
 * read-only. */
static void find_others(struct hm_dns_batch_name *name)
{
    for (uint32_t i = 0; name->committed && i < name->committed->set_count; i++) {
        const struct hm_dns_image_set *set = &name->committed->sets[i];
        if (!is_same_set(set, hm_dns_static_find(&name->change.own, set->type)) &&
            name->read_only_count < READ_ONLY_TYPES_MAX) {
            name->read_only_types[name->read_only_count++] = set->type;
        }
    }
}

static bool is_others(const struct hm_dns_batch_name *name, uint16_t type)
{
    return HM_FIND(name->read_only_types, name->read_only_count, other, *other == type) != NULL;
}

static struct hm_dns_batch_name *find_name(const struct hm_dns_update_batch *batch, uint64_t hash,
                                           const struct hm_dns_name *name)
{
    struct hm_dns_batch_name *const *found =
        HM_FIND(batch->names, batch->name_count, one,
                (*one)->hash == hash && hm_dns_name_equal(&(*one)->change.name, name));
    return found ? *found : NULL;
}

/* Finds a name in the batch, or adds it. Returns NULL if the update does not fit into this
 * batch. */
static struct hm_dns_batch_name *find_or_add_name(struct evaluation *evaluation,
                                                  const struct hm_dns_name *name)
{
    struct hm_dns_update_batch *batch = evaluation->batch;
    uint64_t hash = hm_hash(0, hm_dns_name_bytes(name));
    struct hm_dns_batch_name *taken = find_name(batch, hash, name);
    bool contested = is_contested(batch->contested, hash);
    if (contested && !batch->is_contested) {
        (void)defer_update(evaluation);
        return NULL;
    }
    if (taken) {
        return taken;
    }
    if (batch->name_count == NAMES_MAX) {
        batch->is_full = batch->update_count > 0;
        (void)(batch->update_count ? defer_update(evaluation)
                                   : reject_update(evaluation, HM_DNS_REFUSED,
                                                   "more than 250 names in one update"));
        return NULL;
    }
    taken = hm_arena_alloc(&batch->arena, 1, sizeof *taken);
    taken->hash = hash;
    taken->change = (struct hm_dns_name_change){
        .dns = evaluation->dns,
        .records = hm_module_records(evaluation->dns->ctx),
        .arena = &batch->arena,
        .zone = evaluation->zone->name,
        .zone_name = evaluation->zone->apex,
        .name = *name,
    };
    hm_dns_name_change_begin(&taken->change);
    taken->committed = hm_dns_image_find(evaluation->zone->image, hm_dns_name_bytes(name));
    find_others(taken);
    taken->change.is_free = taken->read_only_count == 0;
    batch->names[batch->name_count++] = taken;
    return taken;
}

/* Saves the records of a name before an update changes it for the first time. */
static void save_original_records(struct evaluation *evaluation, struct hm_dns_batch_name *name)
{
    struct hm_dns_static_records *own = &name->change.own;
    if (name->changed_by == evaluation->number) {
        return;
    }
    name->changed_by = evaluation->number;
    name->own = *own;
    name->own_size = name->size;
    name->static_changes = name->changes;
    name->changes = true;
    HM_EACH(own->sets, own->count, set) {
        struct hm_bytes *copy = hm_arena_alloc(&evaluation->batch->arena, set->count, sizeof *copy);
        memcpy(copy, set->rdata, set->count * sizeof *copy);
        set->rdata = copy;
        set->capacity = set->count;
    }
}

/* Undoes what an update did to the batch. */
static void restore_names(struct evaluation *evaluation, size_t name_count)
{
    struct hm_dns_update_batch *batch = evaluation->batch;
    for (size_t i = 0; i < batch->name_count; i++) {
        struct hm_dns_batch_name *name = batch->names[i];
        if (name->changed_by == evaluation->number) {
            batch->bytes += name->own_size;
            batch->bytes -= name->size;
            name->change.own = name->own;
            name->size = name->own_size;
            name->changes = name->static_changes;
            name->changed_by = 0;
        }
    }
    batch->name_count = name_count;
}

/* ---- prerequisites (section 3.2) ---- */

/* Returns true if the name has records of this type. The SOA record is not part of an image's
 * sets. */
static bool has_set(const struct evaluation *evaluation, const struct hm_dns_batch_name *name,
                    uint16_t type)
{
    bool is_apex = hm_dns_name_equal(&name->change.name, &evaluation->zone->apex);
    switch (type) {
    case HM_DNS_ANY:
        return is_apex || name->committed;
    case HM_DNS_SOA:
        return is_apex;
    default:
        return hm_dns_image_find_set(name->committed, type) != NULL;
    }
}

static struct hm_dns_batch_name *check_prerequisite(struct evaluation *evaluation,
                                                    const struct hm_dns_name *name)
{
    struct hm_dns_batch_name *taken = find_or_add_name(evaluation, name);
    /* Changed by a previous update of the batch, which is not committed yet. */
    if (taken && taken->changes) {
        (void)defer_update(evaluation);
        return NULL;
    }
    return taken;
}

static bool check_exists(struct evaluation *evaluation, const struct hm_dns_update_record *record)
{
    bool wanted = record->rr_class == HM_DNS_CLASS_ANY;
    struct hm_dns_batch_name *name = check_prerequisite(evaluation, &record->name);
    if (!name || has_set(evaluation, name, record->type) == wanted) {
        return name != NULL;
    }
    if (record->type == HM_DNS_ANY) {
        return reject_update(evaluation, wanted ? HM_DNS_NXDOMAIN : HM_DNS_YXDOMAIN, NULL);
    }
    return reject_update(evaluation, wanted ? HM_DNS_NXRRSET : HM_DNS_YXRRSET, NULL);
}

static int compare_sets(const struct hm_dns_update_record *a, const struct hm_dns_update_record *b)
{
    int order = hm_bytes_compare(hm_dns_name_bytes(&a->name), hm_dns_name_bytes(&b->name));
    return order ? order : a->type - b->type;
}

static int compare_records(const void *a, const void *b)
{
    const struct hm_dns_update_record *first = *(const struct hm_dns_update_record *const *)a;
    const struct hm_dns_update_record *second = *(const struct hm_dns_update_record *const *)b;
    int order = compare_sets(first, second);
    return order ? order : hm_bytes_compare(first->rdata, second->rdata);
}

/* Compares a set with those `records` that have its type; both are sorted. Returns the number of
 * these records; 0: they differ. */
static size_t compare_set(struct evaluation *evaluation,
                          const struct hm_dns_update_record *const *records, size_t count)
{
    const struct hm_dns_batch_name *name = check_prerequisite(evaluation, &records[0]->name);
    const struct hm_dns_image_set *set =
        name ? hm_dns_image_find_set(name->committed, records[0]->type) : NULL;
    uint32_t matched = 0;
    size_t at = 0;
    for (; set && at < count && compare_sets(records[0], records[at]) == 0; at++) {
        if (at > 0 && hm_bytes_equal(records[at - 1]->rdata, records[at]->rdata)) {
            continue;
        }
        if (matched == set->count || !hm_bytes_equal(set->rdata[matched++], records[at]->rdata)) {
            return 0;
        }
    }
    return set && matched == set->count ? at : 0;
}

/* The serial also increases with each change of a service, and a commit cannot depend on the
 * serial. The test of RFC 2136, section 5.7, could therefore not keep its promise. */
static bool tests_soa_data(const struct evaluation *evaluation,
                           const struct hm_dns_update_record *record)
{
    return record->rr_class == HM_DNS_CLASS_IN && record->type == HM_DNS_SOA &&
           hm_dns_name_equal(&record->name, &evaluation->zone->apex);
}

static bool check_prerequisites(struct evaluation *evaluation, const struct hm_dns_update *update)
{
    const struct hm_dns_update_record **sets =
        hm_arena_alloc(&evaluation->batch->arena, update->prerequisite_count, sizeof *sets);
    size_t count = 0;
    HM_EACH(update->prerequisites, update->prerequisite_count, record) {
        if (tests_soa_data(evaluation, record)) {
            return reject_update(evaluation, HM_DNS_REFUSED,
                                 "a prerequisite cannot test the data of the SOA record, which "
                                 "Hivemind generates; test the records that the update changes");
        }
        if (record->rr_class == HM_DNS_CLASS_IN) {
            sets[count++] = record;
        } else if (!check_exists(evaluation, record)) {
            return false;
        }
    }
    HM_SORT(sets, count, compare_records);
    for (size_t at = 0; at < count;) {
        size_t same = compare_set(evaluation, sets + at, count - at);
        if (same == 0) {
            return !evaluation->later && evaluation->rcode == HM_DNS_NOERROR
                       ? reject_update(evaluation, HM_DNS_NXRRSET, NULL)
                       : false;
        }
        at += same;
    }
    return true;
}

/* ---- changes (section 3.4) ---- */

static bool refuse_others(struct evaluation *evaluation, const struct hm_dns_batch_name *name)
{
    hm_buf_printf(
        evaluation->why,
        "%s has records of this type from the cluster or from a file, which updates cannot change",
        name->change.text);
    return reject_update(evaluation, HM_DNS_REFUSED, NULL);
}

/* Returns true if an added record must be ignored (section 3.4.2.2): a CNAME beside other
 * records and vice versa, and an SOA record that is not newer or not at the apex. */
static bool is_passed_over(const struct evaluation *evaluation, struct hm_dns_batch_name *name,
                           const struct hm_dns_update_record *record)
{
    struct hm_dns_static_records *own = &name->change.own;
    bool is_apex = hm_dns_name_equal(&record->name, &evaluation->zone->apex);
    bool has_cname = hm_dns_static_find(own, HM_DNS_CNAME);
    if (record->type == HM_DNS_SOA && is_apex && record->rdata.size > HM_DNS_SOA_NUMBERS_SIZE) {
        return !hm_dns_serial_before(hm_dns_image_serial(evaluation->zone->image),
                                     hm_dns_soa_serial(record->rdata));
    }
    switch (record->type) {
    case HM_DNS_SOA:
        return true;
    case HM_DNS_CNAME:
        return is_apex || (own->count > 0 && !has_cname);
    default:
        return has_cname;
    }
}

static bool add_record(struct evaluation *evaluation, struct hm_dns_batch_name *name,
                       const struct hm_dns_update_record *record)
{
    struct hm_dns_name_change *change = &name->change;
    if (is_passed_over(evaluation, name, record)) {
        return true;
    }
    bool is_server =
        record->type == HM_DNS_NS && hm_dns_name_equal(&record->name, &evaluation->zone->apex);
    if (is_others(name, record->type) && !is_server) {
        return refuse_others(evaluation, name);
    }
    change->type = record->type;
    change->ttl = hm_min(record->ttl, HM_DNS_STATIC_TTL_MAX);
    change->rdata = record->rdata;
    if (record->type == HM_DNS_CNAME ||
        record->type == HM_DNS_DNAME) { /* a new CNAME or DNAME replaces the old record */
        (void)hm_dns_static_remove(&change->own, record->type, (struct hm_bytes){0});
    }
    bool added =
        hm_dns_name_change_check_data(change) == HM_OK && hm_dns_name_change_add(change) == HM_OK;
    hm_buf_append(evaluation->why, change->why.data, change->why.size);
    hm_buf_fini(&change->why);
    name->size += record->rdata.size;
    evaluation->batch->bytes += record->rdata.size;
    return (added && name->size <= HM_DNS_STATIC_BYTES_MAX) ||
           reject_update(evaluation, HM_DNS_REFUSED, NULL);
}

/* Removes static records. Deleting a name or an RRset does not remove the NS records at the apex
 * (section 3.4.2.3). */
static void remove_static(struct hm_dns_static_records *own,
                          const struct hm_dns_update_record *record, bool keeps_servers)
{
    for (uint32_t i = own->count; i-- > 0;) {
        uint16_t type = own->sets[i].type;
        if ((record->type == HM_DNS_ANY || record->type == type) &&
            !(keeps_servers && type == HM_DNS_NS)) {
            (void)hm_dns_static_remove(own, type, record->rdata);
        }
    }
}

static bool remove_records(struct evaluation *evaluation, struct hm_dns_batch_name *name,
                           const struct hm_dns_update_record *record)
{
    const struct hm_dns_static_set *servers = hm_dns_static_find(&name->change.own, HM_DNS_NS);
    bool is_apex = hm_dns_name_equal(&record->name, &evaluation->zone->apex);
    bool is_all = record->type == HM_DNS_ANY;
    bool is_entire_rrset = record->rr_class == HM_DNS_CLASS_ANY;
    bool is_static_server = /* a static NS record, not one of the cluster's */
        is_apex && !is_entire_rrset && servers &&
        HM_FIND(servers->rdata, servers->count, one, hm_bytes_equal(*one, record->rdata));
    for (size_t i = 0; i < name->read_only_count; i++) {
        /* These apex NS records cannot be deleted (RFC 2136, section 3.4.2.4). */
        bool stays = is_apex && name->read_only_types[i] == HM_DNS_NS &&
                     (is_entire_rrset || is_static_server ||
                      hm_dns_image_find_set(name->committed, HM_DNS_NS)->count == 1);
        if (!stays && (is_all || name->read_only_types[i] == record->type)) {
            return refuse_others(evaluation, name);
        }
    }
    remove_static(&name->change.own, record, is_apex && is_entire_rrset);
    return true;
}

/* Returns true if the key may change the record's type or, when all records are removed, every
 * type at the name. */
static bool is_granted(const struct evaluation *evaluation, struct hm_dns_static_records *own,
                       const struct hm_dns_update_record *record)
{
    const struct hm_dns_grants *grants = &evaluation->zone->grants;
    if (record->type != HM_DNS_ANY) {
        return hm_dns_grants_allow(grants, evaluation->key, &record->name, record->type);
    }
    return !HM_FIND(own->sets, own->count, set,
                    !hm_dns_grants_allow(grants, evaluation->key, &record->name, set->type)) &&
           hm_dns_grants_allow(grants, evaluation->key, &record->name, 0);
}

static bool make_change(struct evaluation *evaluation, const struct hm_dns_update_record *record)
{
    struct hm_dns_batch_name *name = find_or_add_name(evaluation, &record->name);
    if (!name) {
        return false;
    }
    if (!is_granted(evaluation, &name->change.own, record)) {
        hm_buf_printf(evaluation->why, "the key is not permitted to make this change to %s",
                      name->change.text);
        return reject_update(evaluation, HM_DNS_REFUSED, NULL);
    }
    if (record->type == HM_DNS_SOA && record->rr_class != HM_DNS_CLASS_IN) {
        return true; /* the SOA record cannot be deleted (RFC 2136, section 3.4.2.3) */
    }
    save_original_records(evaluation, name);
    return record->rr_class == HM_DNS_CLASS_IN ? add_record(evaluation, name, record)
                                               : remove_records(evaluation, name, record);
}

/* Checks the limits of the zone. */
static bool check_room(struct evaluation *evaluation)
{
    struct hm_dns_update_batch *batch = evaluation->batch;
    /* Net change in the number of names. A negative change wraps around. */
    size_t more = HM_SUM(batch->names, batch->name_count, one,
                         ((*one)->change.own.count > 0) - ((*one)->change.record != NULL));
    for (size_t i = 0; i < batch->name_count; i++) {
        struct hm_dns_batch_name *name = batch->names[i];
        struct hm_dns_name_change *change = &name->change;
        if (name->changed_by == evaluation->number) {
            HM_LOCAL(hm_buf, value);
            hm_dns_static_write(&change->own, &value);
            batch->bytes += value.size;
            batch->bytes -= name->size;
            name->size = value.size;
            enum hm_status status =
                change->own.count == 0
                    ? HM_OK
                    : hm_dns_name_change_check_room(change, value.size,
                                                    HM_DNS_UPDATE_NAMES_MAX + 1 - more);
            hm_buf_append(evaluation->why, change->why.data, change->why.size);
            hm_buf_fini(&change->why);
            if (status != HM_OK) {
                return reject_update(evaluation, HM_DNS_REFUSED, NULL);
            }
        }
    }
    if (batch->bytes > BYTES_MAX) {
        batch->is_full = batch->update_count > 0;
        return batch->update_count
                   ? defer_update(evaluation)
                   : reject_update(evaluation, HM_DNS_REFUSED, "more than 512 KiB of records");
    }
    return true;
}

/* Returns true if the update changes or reads a contested name. */
static bool touches_contested(const struct hm_dns_contested_names *contested,
                              const struct hm_dns_update_record *records, size_t count)
{
    return HM_FIND(records, count, record,
                   is_contested(contested, hm_hash(0, hm_dns_name_bytes(&record->name)))) != NULL;
}

enum hm_dns_update_result hm_dns_update_batch_add(struct hm_dns_update_batch *batch,
                                                  struct hm_dns *dns,
                                                  const struct hm_dns_update_zone *zone,
                                                  const struct hm_dns_name *key,
                                                  const struct hm_dns_update *update,
                                                  enum hm_dns_rcode *rcode, struct hm_buf *why)
{
    struct evaluation evaluation = {.batch = batch,
                                    .dns = dns,
                                    .zone = zone,
                                    .key = key,
                                    .number = batch->update_count + 1,
                                    .why = why};
    size_t name_count = batch->name_count;
    if (!batch->names) {
        batch->names = hm_arena_alloc(&batch->arena, NAMES_MAX, sizeof *batch->names);
    }
    if (batch->is_contested &&
        !touches_contested(batch->contested, update->changes, update->change_count) &&
        !touches_contested(batch->contested, update->prerequisites, update->prerequisite_count)) {
        return HM_DNS_UPDATE_LATER;
    }
    bool ok = check_prerequisites(&evaluation, update);
    for (size_t i = 0; i < update->change_count && ok; i++) {
        ok = make_change(&evaluation, &update->changes[i]);
    }
    ok = ok && check_room(&evaluation);
    if (ok) {
        batch->update_count++;
        return HM_DNS_UPDATE_ACCEPTED;
    }
    restore_names(&evaluation, name_count);
    *rcode = evaluation.rcode;
    return evaluation.later ? HM_DNS_UPDATE_LATER : HM_DNS_UPDATE_DECIDED;
}

/* ---- the write ---- */

void hm_dns_update_batch_end(struct hm_dns_update_batch *batch)
{
    batch->write = hm_dns_write_new(&batch->arena, batch->name_count + HM_DNS_SIGNED_CHANGES_MAX);
    for (size_t i = 0; i < batch->name_count; i++) {
        const struct hm_dns_name_change *change = &batch->names[i]->change;
        const struct hm_module_record *record = change->record;
        HM_LOCAL(hm_buf, value);
        hm_dns_write_if(&batch->write, HM_DNS_SCOPE_RECORDS, change->key,
                        record ? record->index : 0);
        if (!batch->names[i]->changes) {
            continue;
        }
        if (change->own.count) {
            hm_dns_static_write(&change->own, &value);
        }
        bool same = record ? value.size && hm_bytes_equal(record->value, hm_buf_view(&value))
                           : value.size == 0;
        if (!same) {
            hm_dns_write_change(&batch->write, HM_DNS_SCOPE_RECORDS, change->key, value.size > 0,
                                hm_arena_copy(&batch->arena, hm_buf_view(&value)));
        }
    }
}

static void mark_contested(struct hm_dns_contested_names *contested, uint64_t hash)
{
    if (!is_contested(contested, hash)) {
        contested->names[contested->next] = hash;
        contested->next = (contested->next + 1) % HM_DNS_CONTESTED_MAX;
        contested->count = hm_min(contested->count + 1, HM_DNS_CONTESTED_MAX);
    }
}

enum hm_dns_update_outcome hm_dns_update_batch_outcome(const struct hm_dns_update_batch *batch,
                                                       const struct hm_records *records,
                                                       struct hm_dns_contested_names *contested)
{
    const struct hm_module_write *write = &batch->write;
    bool decided = false;
    bool ours = write->changes_count > 0;
    HM_EACH(write->changes, write->changes_count, change) {
        const struct hm_module_record *now =
            hm_module_find_record(records, &change->scope, change->key);
        ours = ours && (now ? change->present && hm_bytes_equal(now->value, change->value)
                            : !change->present);
    }
    for (uint32_t i = 0; i < write->conditions_count; i++) {
        const struct hm_module_condition *condition = &write->conditions[i];
        const struct hm_module_record *now =
            hm_module_find_record(records, &condition->scope, condition->key);
        if ((now ? now->index : 0) != condition->index) {
            decided = true;
            if (!ours && i < batch->name_count) {
                mark_contested(contested, batch->names[i]->hash);
            }
        }
    }
    if (!decided) {
        return HM_DNS_UPDATE_UNDECIDED;
    }
    return ours ? HM_DNS_UPDATE_WRITTEN : HM_DNS_UPDATE_CONFLICT;
}

void hm_dns_update_batch_clear(struct hm_dns_update_batch *batch)
{
    struct hm_arena arena = batch->arena;
    hm_arena_clear(&arena);
    *batch = (struct hm_dns_update_batch){.arena = arena};
}

void hm_dns_update_batch_fini(struct hm_dns_update_batch *batch)
{
    hm_arena_fini(&batch->arena);
    *batch = (struct hm_dns_update_batch){0};
}
