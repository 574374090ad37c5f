#include "dns_processor/answers/service_splice.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/service/availability.h"
#include "core/service/changed_hosts.h"
#include "core/service/refusing_port.h"
#include "dns_processor/answers/rrset_builder.h"
#include "dns_processor/answers/rrset_edit.h"
#include "dns_processor/answers/service_records.h"

#include <string.h>

/* A splice that would encode more instances is replaced by a rebuild. */
static constexpr size_t SPLICED_INSTANCES_MAX = 4 * HM_CHANGED_HOSTS_MAX;
/* A service with more tallies is rebuilt, which drops them. */
static constexpr size_t TALLIES_MAX = 256;
/* The writer copies about this many records in the time of one unit of work. */
static constexpr size_t COPIES_PER_WORK = 16;

/* Selects the instances of a name among those of its service. */
struct selector {
    const struct hm_dns_tag_filter *filter; /* of the zone; nullptr: the zone shows everything */
    struct hm_name tag;                     /* empty: any tags */
    enum hm_dns_protocol protocol;
};

struct instance_counts {
    int64_t preferred; /* healthy, and neither suspect, refusing nor a backup */
    int64_t healthy;
    int64_t unresponsive;
    struct hm_dns_weights weights; /* of the listed instances */
};

struct tally {
    struct selector selector;
    struct instance_counts counts;
};

/* Hashes of an instance. They have a compact array, because every splice scans all of them. */
enum hash_kind { BY_ANNOUNCER, BY_ADDRESS, BY_HOST, HASH_KINDS };
struct instance_hashes {
    uint32_t of[HASH_KINDS];
};

/* A copy of a service as it was last rebuilt or spliced. */
struct hm_dns_large_service {
    struct hm_name name;
    uint64_t name_hash;
    struct hm_changed_hosts changed;
    uint32_t splice_count;
    /* In any order. `announced_by` is nullptr if it equals `host`. Pointers refer to `arena`. */
    struct hm_dns_instance *instances;
    struct instance_hashes *hashes; /* for each instance */
    size_t count;
    struct hm_arena arena;
    struct tally *tallies; /* for the selectors that splices have needed */
    size_t tally_count;
};

struct plain_name {
    struct hm_dns_name name;
    uint64_t service_hash;
    const struct hm_dns_forward_zone *forward;
    struct selector selector;
    bool has_addresses;
    bool has_srv;
};

struct hm_dns_splices {
    hm_dns_collect_announced *collect;
    struct hm_dns_large_service *services;
    size_t service_count;
    struct plain_name *names;
    size_t name_count;
    struct hm_index by_name;
};

/* ---- the copies of large services ---- */

static struct hm_dns_large_service *find_service(const struct hm_dns_build *build,
                                                 const struct hm_name *name)
{
    const struct hm_dns_splices *splices = build->splices;
    if (!splices || splices->service_count == 0) {
        return nullptr;
    }
    const uint64_t hash = hm_hash_name_nocase(name);
    return HM_FIND(splices->services, splices->service_count, one,
                   one->name_hash == hash && hm_name_equal_nocase(&one->name, name));
}

static void free_service(struct hm_dns_large_service *service)
{
    hm_changed_hosts_fini(&service->changed);
    hm_free(service->instances);
    hm_free(service->hashes);
    hm_arena_fini(&service->arena);
    hm_free(service->tallies);
}

static uint32_t hash_announcer(const struct hm_name *host)
{
    return (uint32_t)hm_hash(0, hm_name_bytes(host));
}

static struct instance_hashes hash_instance(const struct hm_dns_instance *instance)
{
    struct hm_addr ip = instance->addr;
    ip.port = 0;
    return (struct instance_hashes){{[BY_ANNOUNCER] = hash_announcer(instance->announced_by),
                                     [BY_ADDRESS] = (uint32_t)hm_hash_addr(&ip),
                                     [BY_HOST] = (uint32_t)hm_hash_name_nocase(&instance->host)}};
}

static const struct hm_name *copy_names(struct hm_arena *arena, const struct hm_name *names,
                                        size_t count)
{
    if (count == 0) {
        return nullptr;
    }
    return memcpy(hm_arena_alloc(arena, count, sizeof *names), names, count * sizeof *names);
}

static bool have_same_tags(const struct hm_dns_instance *a, const struct hm_dns_instance *b)
{
    return a->tag_count == b->tag_count &&
           !HM_FIND(a->tags, a->tag_count, tag, !hm_name_equal(tag, &b->tags[tag - a->tags]));
}

static void add_instances(struct hm_dns_large_service *service, const struct hm_dns_targets *added)
{
    const size_t count = service->count + added->instance_count;
    service->instances = hm_grow(service->instances, count, sizeof *service->instances);
    service->hashes = hm_grow(service->hashes, count, sizeof *service->hashes);
    HM_EACH(added->instances, added->instance_count, instance) {
        struct hm_dns_instance *copy = &service->instances[service->count];
        *copy = *instance;
        copy->service = nullptr;
        copy->announced_by = nullptr;
        if (!hm_name_equal(instance->announced_by, &instance->host)) {
            copy->announced_by = copy_names(&service->arena, instance->announced_by, 1);
        }
        if (service->count > 0 && have_same_tags(copy - 1, instance)) {
            copy->tags = copy[-1].tags;
        } else {
            copy->tags = copy_names(&service->arena, instance->tags, instance->tag_count);
        }
        service->hashes[service->count++] = hash_instance(instance);
    }
}

void hm_dns_splices_enable(struct hm_dns_build *build, hm_dns_collect_announced *collect)
{
    build->splices = hm_alloc(1, sizeof *build->splices);
    build->splices->collect = collect;
}

void hm_dns_splices_free(struct hm_dns_build *build)
{
    struct hm_dns_splices *splices = build->splices;
    if (splices) {
        HM_FREE_ALL(splices->services, splices->service_count, service, free_service(service));
        hm_free(splices->names);
        hm_index_fini(&splices->by_name);
        hm_free(splices);
    }
}

void hm_dns_splices_note_change(struct hm_dns_build *build, const struct hm_name *service,
                                struct hm_bytes host)
{
    struct hm_dns_large_service *large = find_service(build, service);
    if (large) {
        hm_changed_hosts_add(&large->changed, host);
    }
}

void hm_dns_splices_note_rebuild(struct hm_dns_build *build)
{
    struct hm_dns_splices *splices = build->splices;
    const struct hm_dns_service_snapshot *snapshot = &build->snapshot;
    struct hm_dns_large_service *service = find_service(build, &snapshot->service);
    if (!splices || snapshot->targets.instance_count < hm_splice_instances_min()) {
        if (service) {
            free_service(service);
            *service = splices->services[--splices->service_count];
        }
        return;
    }
    if (!service) {
        service = &HM_APPEND(splices->services, splices->service_count);
        *service = (struct hm_dns_large_service){
            .name = snapshot->service, .name_hash = hm_hash_name_nocase(&snapshot->service)};
    }
    hm_changed_hosts_fini(&service->changed);
    hm_arena_clear(&service->arena);
    service->splice_count = 0;
    service->count = 0;
    service->tally_count = 0;
    add_instances(service, &snapshot->targets);
}

/* ---- plain names ---- */

static uint64_t hash_name(const struct hm_dns_name *name)
{
    return hm_hash(0, hm_dns_name_bytes(name));
}

static uint32_t find_name(const struct hm_dns_splices *splices, const struct hm_dns_name *name)
{
    if (splices->name_count == 0) {
        return HM_INDEX_END;
    }
    return HM_INDEX_FIND(&splices->by_name, hash_name(name), slot,
                         hm_dns_name_equal(&splices->names[slot].name, name));
}

static void forget_name(struct hm_dns_splices *splices, const struct hm_dns_name *name)
{
    const uint32_t at = find_name(splices, name);
    if (at == HM_INDEX_END) {
        return;
    }
    const uint32_t last = (uint32_t)--splices->name_count;
    hm_index_remove(&splices->by_name, hash_name(name), at);
    splices->names[at] = splices->names[last];
    hm_index_move(&splices->by_name, hash_name(&splices->names[at].name), last, at);
}

void hm_dns_splices_note_name(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                              const struct hm_dns_name *name, enum hm_dns_holder holder)
{
    struct hm_dns_splices *splices = build->splices;
    const struct hm_dns_name_source *source = &build->source;
    if (!splices) {
        return;
    }
    forget_name(splices, name);
    if (!source->has_instances || source->has_static_records ||
        (holder != HM_DNS_HOLDER_SERVICE && holder != HM_DNS_HOLDER_NONE)) {
        return;
    }
    /* With pending changes, the records are newer than the copy, whose tallies do not fit them. */
    const struct hm_dns_large_service *service = find_service(build, &build->service);
    if (!service || service->changed.count > 0 || service->changed.is_incomplete) {
        return;
    }
    const struct hm_dns_tag_filter *filter = &forward->config.tag_filter;
    hm_index_add(&splices->by_name, hash_name(name), (uint32_t)splices->name_count);
    HM_APPEND(splices->names, splices->name_count) = (struct plain_name){
        .name = *name,
        .service_hash = service->name_hash,
        .forward = forward,
        .selector = {filter->limited ? filter : nullptr, build->tag, source->protocol},
        .has_addresses = source->has_addresses,
        .has_srv = source->has_srv};
}

/* ---- tallies ---- */

static bool selects_instance(const struct selector *selector,
                             const struct hm_dns_instance *instance)
{
    if (selector->filter &&
        !hm_dns_tag_filter_accepts(selector->filter, instance->tags, instance->tag_count)) {
        return false;
    }
    if (selector->tag.size && !HM_FIND(instance->tags, instance->tag_count, tag,
                                       hm_name_equal_nocase(tag, &selector->tag))) {
        return false;
    }
    return selector->protocol == HM_DNS_PROTOCOL_ANY ||
           hm_dns_instance_uses_protocol(instance, selector->protocol == HM_DNS_PROTOCOL_UDP);
}

/* Returns true if hm_dns_targets_select keeps the instance, given ordinary instances. */
static bool is_listed(const struct hm_dns_instance *instance)
{
    return instance->served &&
           hm_instance_replaces_refusing(instance->healthy, instance->refuses, instance->is_backup);
}

/* Adds the selected instances to `counts` if `sign` is 1, and removes them if it is -1. */
static void count_instances(struct instance_counts *counts, const struct selector *selector,
                            const struct hm_dns_instance *instances, size_t count, int64_t sign)
{
    HM_EACH(instances, count, instance) {
        if (!instance->served || instance->refuses || !selects_instance(selector, instance)) {
            continue;
        }
        counts->healthy += sign * instance->healthy;
        counts->unresponsive += sign * instance->unresponsive;
        if (is_listed(instance)) {
            counts->preferred += sign * !instance->suspect;
            hm_dns_weights_add(&counts->weights, instance->weight, sign);
        }
    }
}

/* Applies the splice to `counts` if `sign` is 1, and reverts it if it is -1. */
static void count_change(struct instance_counts *counts, const struct selector *selector,
                         const struct hm_dns_splice *splice, int64_t sign)
{
    const struct hm_dns_targets *before = &splice->before.targets;
    const struct hm_dns_targets *after = &splice->after.targets;
    count_instances(counts, selector, before->instances, before->instance_count, -sign);
    count_instances(counts, selector, after->instances, after->instance_count, sign);
}

static struct instance_counts find_counts(struct hm_dns_large_service *service,
                                          const struct selector *selector)
{
    struct tally *tally = HM_FIND(service->tallies, service->tally_count, one,
                                  one->selector.filter == selector->filter &&
                                      one->selector.protocol == selector->protocol &&
                                      hm_name_equal(&one->selector.tag, &selector->tag));
    if (!tally) {
        tally = &HM_APPEND(service->tallies, service->tally_count);
        *tally = (struct tally){.selector = *selector};
        count_instances(&tally->counts, selector, service->instances, service->count, 1);
    }
    return tally->counts;
}

static bool is_ordinary(const struct instance_counts *counts)
{
    const struct hm_health_tally worst = {.healthy = (size_t)counts->healthy,
                                          .unresponsive = (size_t)counts->unresponsive,
                                          .host_count = HM_MASS_FAILURE_HOSTS};
    return counts->preferred > 0 && !hm_health_tally_needs_unresponsive(&worst);
}

/* ---- a splice ---- */

/* A small set of hashes, with a filter that rejects most other hashes in one step. */
struct hash_set {
    uint32_t *items;
    size_t count;
    bool filter[1024];
};

static void add_hash(struct hash_set *set, uint32_t hash)
{
    HM_APPEND(set->items, set->count) = hash;
    set->filter[hash % HM_COUNT(set->filter)] = true;
}

static bool has_hash(const struct hash_set *set, uint32_t hash)
{
    return set->filter[hash % HM_COUNT(set->filter)] &&
           HM_FIND(set->items, set->count, item, *item == hash);
}

/* Moves the instances of the changed hosts to `out`, and notes their addresses and targets. */
static void remove_instances(struct hm_dns_large_service *service, struct hash_set sets[HASH_KINDS],
                             struct hm_dns_targets *out)
{
    for (size_t i = service->count; i-- > 0;) {
        if (!has_hash(&sets[BY_ANNOUNCER], service->hashes[i].of[BY_ANNOUNCER])) {
            continue;
        }
        const struct hm_dns_instance *instance = &service->instances[i];
        const struct hm_name *announcer =
            instance->announced_by ? instance->announced_by : &instance->host;
        if (hm_changed_hosts_have(&service->changed, hm_name_bytes(announcer))) {
            hm_dns_targets_add_instance(out, instance);
            add_hash(&sets[BY_ADDRESS], service->hashes[i].of[BY_ADDRESS]);
            add_hash(&sets[BY_HOST], service->hashes[i].of[BY_HOST]);
            service->count--;
            service->instances[i] = service->instances[service->count];
            service->hashes[i] = service->hashes[service->count];
        }
    }
}

/* A collision of hashes only makes the splice encode an unchanged address or target again. */
static void collect_neighbors(struct hm_dns_splice *splice, const struct hash_set sets[HASH_KINDS])
{
    const struct hm_dns_large_service *service = splice->service;
    for (size_t i = 0; i < service->count; i++) {
        if (has_hash(&sets[BY_ADDRESS], service->hashes[i].of[BY_ADDRESS])) {
            hm_dns_targets_add_instance(&splice->at_addresses, &service->instances[i]);
        }
        if (has_hash(&sets[BY_HOST], service->hashes[i].of[BY_HOST])) {
            hm_dns_targets_add_instance(&splice->at_hosts, &service->instances[i]);
        }
    }
    hm_dns_targets_sort(&splice->at_hosts);
}

/* Returns false, and leaves the copy unusable, if too many instances are involved. */
static bool replace_instances(struct hm_dns_splice *splice, struct hash_set sets[HASH_KINDS])
{
    struct hm_dns_large_service *service = splice->service;
    remove_instances(service, sets, &splice->before.targets);
    if (hm_max(splice->before.targets.instance_count, splice->after.targets.instance_count) >
        SPLICED_INSTANCES_MAX) {
        return false;
    }
    const size_t first_added = service->count;
    add_instances(service, &splice->after.targets);
    for (size_t i = first_added; i < service->count; i++) {
        add_hash(&sets[BY_ADDRESS], service->hashes[i].of[BY_ADDRESS]);
        add_hash(&sets[BY_HOST], service->hashes[i].of[BY_HOST]);
    }
    collect_neighbors(splice, sets);
    return hm_max(splice->at_addresses.instance_count, splice->at_hosts.instance_count) <=
           SPLICED_INSTANCES_MAX;
}

bool hm_dns_splice_begin(struct hm_dns_build *build, const struct hm_name *service,
                         struct hm_dns_splice *splice)
{
    struct hm_dns_large_service *large = find_service(build, service);
    if (!large || large->changed.is_incomplete || large->changed.count == 0 ||
        large->splice_count == HM_SPLICES_MAX || large->tally_count > TALLIES_MAX) {
        return false;
    }
    struct hash_set sets[HASH_KINDS] = {};
    splice->service = large;
    HM_EACH(large->changed.names, large->changed.count, host) {
        add_hash(&sets[BY_ANNOUNCER], hash_announcer(host));
        build->splices->collect(build->view.context, service, host, &splice->after.targets);
    }
    const bool is_replaced = replace_instances(splice, sets);
    HM_EACH(sets, HASH_KINDS, set) {
        hm_free(set->items);
    }
    if (!is_replaced || large->count < hm_splice_instances_min()) {
        return false;
    }
    HM_EACH(large->tallies, large->tally_count, tally) {
        count_change(&tally->counts, &tally->selector, splice, 1);
    }
    hm_dns_service_snapshot_add_labels(build, &splice->before);
    hm_dns_service_snapshot_add_labels(build, &splice->after);
    hm_changed_hosts_fini(&large->changed);
    large->splice_count++;
    return true;
}

static bool selects_any(const struct selector *selector, const struct hm_dns_targets *targets)
{
    return HM_FIND(targets->instances, targets->instance_count, instance,
                   selects_instance(selector, instance));
}

/* Replaces the content of `out` with the instances that the name lists, and their addresses. */
static void select_listed(const struct plain_name *name, const struct hm_dns_targets *from,
                          struct hm_dns_targets *out)
{
    hm_dns_targets_clear(out);
    HM_EACH(from->instances, from->instance_count, instance) {
        if (is_listed(instance) && selects_instance(&name->selector, instance)) {
            hm_dns_targets_add_instance(out, instance);
            hm_dns_targets_add_address(out, &instance->addr, instance->suspect);
        }
    }
}

/* Fills the edits of the A and the AAAA RRset. */
static void edit_addresses(struct hm_dns_build *build, const struct hm_dns_splice *splice,
                           const struct plain_name *name, struct hm_dns_edit edits[2])
{
    const struct hm_zone_settings *settings = &name->forward->config.settings;
    struct hm_dns_set sets[2];
    edits[0].set = hm_dns_empty_address_set(HM_DNS_A, settings, HM_DNS_HOLDER_SERVICE);
    edits[1].set = hm_dns_empty_address_set(HM_DNS_AAAA, settings, HM_DNS_HOLDER_SERVICE);
    select_listed(name, &splice->at_addresses, &build->targets);
    const size_t count =
        hm_dns_targets_address_sets(&build->targets, settings, HM_DNS_HOLDER_SERVICE, sets);
    for (size_t i = 0; i < count; i++) {
        edits[sets[i].type == HM_DNS_AAAA].set = sets[i];
    }
    const struct hm_dns_targets *const lists[] = {&splice->before.targets, &splice->at_addresses};
    HM_EACH(lists, HM_COUNT(lists), list) {
        HM_EACH((*list)->instances, (*list)->instance_count, instance) {
            const struct hm_addr *addr = &instance->addr;
            hm_dns_edit_add_key(&edits[addr->family != 4],
                                (struct hm_bytes){addr->ip, hm_addr_ip_bytes(addr)});
        }
    }
}

static void edit_srv(struct hm_dns_build *build, const struct hm_dns_splice *splice,
                     const struct plain_name *name, const struct hm_dns_weights *weights,
                     struct hm_dns_edit *edit)
{
    select_listed(name, &splice->at_hosts, &build->targets);
    hm_dns_targets_srv_part(&build->targets, &name->forward->reserved->hosts,
                            &name->forward->config.settings, weights, &edit->set);
    const struct hm_dns_targets *const lists[] = {&splice->before.targets, &splice->at_hosts};
    HM_EACH(lists, HM_COUNT(lists), list) {
        HM_EACH((*list)->instances, (*list)->instance_count, instance) {
            const struct hm_name label = hm_name_lower(&instance->host);
            hm_dns_edit_add_key(edit, hm_name_bytes(&label));
        }
    }
}

enum hm_dns_splice_result hm_dns_splice_name(struct hm_dns_build *build,
                                             const struct hm_dns_splice *splice,
                                             const struct hm_dns_name *name)
{
    const uint32_t at = find_name(build->splices, name);
    const struct plain_name *plain = at == HM_INDEX_END ? nullptr : &build->splices->names[at];
    if (!plain || plain->service_hash != splice->service->name_hash) {
        return HM_DNS_SPLICE_COMPOSE;
    }
    const struct selector *selector = &plain->selector;
    if (!selects_any(selector, &splice->before.targets) &&
        !selects_any(selector, &splice->after.targets)) {
        return HM_DNS_SPLICE_DONE;
    }
    const struct instance_counts after = find_counts(splice->service, selector);
    struct instance_counts before = after;
    count_change(&before, selector, splice, -1);
    const bool rescales = plain->has_srv && hm_dns_weights_are_scaled(&before.weights) !=
                                                hm_dns_weights_are_scaled(&after.weights);
    if (!is_ordinary(&before) || !is_ordinary(&after) || rescales) {
        return HM_DNS_SPLICE_REBUILD;
    }
    struct hm_dns_edit *edits = hm_alloc(HM_DNS_EDITS_MAX, sizeof *edits);
    size_t count = 0;
    if (plain->has_addresses) {
        edit_addresses(build, splice, plain, edits);
        count = 2;
    }
    if (plain->has_srv) {
        edit_srv(build, splice, plain, &after.weights, &edits[count++]);
    }
    build->composed++;
    build->targets.work += (size_t)after.weights.count / COPIES_PER_WORK;
    hm_dns_writer_edit(build->writer,
                       &(struct hm_dns_name_write){build->map, plain->forward->zone, *name, true},
                       edits, count);
    return HM_DNS_SPLICE_DONE;
}

void hm_dns_splice_fini(struct hm_dns_splice *splice)
{
    hm_dns_service_snapshot_fini(&splice->before);
    hm_dns_service_snapshot_fini(&splice->after);
    hm_dns_targets_fini(&splice->at_addresses);
    hm_dns_targets_fini(&splice->at_hosts);
}
