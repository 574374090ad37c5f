#include "dns_processor/adapter/role_records.h"

#include "core/private_api/availability_calls.h"
#include "dns_processor/adapter/cluster_view.h"

#include <string.h>

bool hm_dns_role_of_scope(const struct hm_name *scope, const char *suffix, struct hm_name *role)
{
    size_t size = strlen(suffix);
    return scope->size > size && strcmp(scope->text + scope->size - size, suffix) == 0 &&
           hm_name_set(role, scope->text, scope->size - size);
}

uint64_t hm_dns_role_records_version(const struct hm_records *records)
{
    uint64_t sum = 0;
    const struct hm_name *scope;
    struct hm_name role;
    for (size_t i = 0; (scope = hm_module_scope_at(records, i)); i++) {
        if (hm_dns_role_of_scope(scope, HM_DNS_SCOPE_SUFFIX, &role)) {
            sum += hm_module_scope_version(records, scope);
        }
    }
    return sum;
}

/* ---- addresses of names ---- */

/* Returns the roles whose records the zone serves. A reverse zone that belongs to another zone has
 * no settings, and serves none. */
static struct hm_dns_record_roles roles_of_zone(const struct hm_records *records, const char *zone)
{
    struct hm_bytes value = {0};
    if (!hm_dns_record_find(records, HM_SCOPE_ZONES, hm_bytes_of_text(zone))) {
        return (struct hm_dns_record_roles){.count = 0};
    }
    (void)hm_dns_zone_option(records, zone, HM_DNS_OPTION_RECORDS_FROM, &value);
    return hm_dns_record_roles_read(value);
}

/* A name with escapes has several spellings, so an operator could fail to remove its record. */
static bool is_plain_name(struct hm_bytes name)
{
    return name.size > 0 && name.size < HM_DNS_NAME_MAX &&
           !HM_FIND(name.data, name.size, character,
                    *character <= ' ' || *character > '~' || *character == '\\');
}

static bool read_record(const struct hm_module_record *record, const struct hm_name *role,
                        struct hm_dns_role_record *out)
{
    out->role = *role;
    out->index = record->index;
    out->name = hm_dns_key_tail(record->key);
    return is_plain_name(out->name) && hm_dns_addresses_decode(record->value, &out->addresses);
}

bool hm_dns_role_record_find(const struct hm_records *records, const char *zone,
                             struct hm_bytes name, struct hm_dns_role_record *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_record_roles roles = roles_of_zone(records, zone);
    struct hm_bytes key = hm_dns_zone_key(&arena, zone, name);
    HM_EACH(roles.items, roles.count, role) {
        struct hm_name scope = hm_scope_of_role(role->text, HM_DNS_SCOPE_SUFFIX);
        const struct hm_module_record *record = hm_module_find_record(records, &scope, key);
        if (record && read_record(record, role, out)) {
            return true;
        }
    }
    return false;
}

void hm_dns_role_record_sets(const struct hm_dns_addresses *addresses, struct hm_arena *arena,
                             struct hm_dns_static_records *out)
{
    out->count = 0;
    out->has_role_addresses = true;
    HM_EACH(addresses->items, addresses->count, addr) {
        struct hm_bytes rdata = {addr->ip, hm_addr_ip_bytes(addr)};
        (void)hm_dns_static_add(out, arena, addr->family == 4 ? HM_DNS_A : HM_DNS_AAAA,
                                addresses->ttl_s, hm_arena_copy(arena, rdata));
    }
}

bool hm_dns_role_record_changed(const struct hm_records *records, const struct hm_change_note *note)
{
    struct hm_name role;
    char zone[HM_DNS_NAME_TEXT_BYTES];
    if (!hm_dns_role_of_scope(&note->scope, HM_DNS_SCOPE_SUFFIX, &role) ||
        !is_plain_name(hm_dns_key_tail(note->key)) ||
        !hm_text_copy(hm_dns_key_zone(note->key), zone, sizeof zone)) {
        return false;
    }
    struct hm_dns_record_roles roles = roles_of_zone(records, zone);
    return HM_FIND(roles.items, roles.count, listed, hm_name_equal(listed, &role)) != NULL;
}

/* Starts a walk over one role's records of a zone, at the name `first` or the next name. */
static struct hm_dns_walk walk_role(const struct hm_records *records, const struct hm_name *role,
                                    const char *zone, struct hm_bytes first)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_walk walk = {records, hm_scope_of_role(role->text, HM_DNS_SCOPE_SUFFIX), zone, 0};
    struct hm_bytes key = hm_dns_zone_key(&arena, zone, first);
    walk.next_index = hm_module_records_after(records, &walk.scope, key);
    if (hm_module_find_record(records, &walk.scope, key)) {
        walk.next_index--;
    }
    return walk;
}

/* Advances `walk` to its next valid record, and reads that record without consuming it. */
static bool peek_record(struct hm_dns_walk *walk, const struct hm_name *role,
                        struct hm_dns_role_record *out)
{
    const struct hm_module_record *record;
    while ((record = hm_dns_walk_next(walk, NULL))) {
        if (read_record(record, role, out)) {
            walk->next_index--;
            return true;
        }
    }
    return false;
}

void hm_dns_role_walk_begin(struct hm_dns_role_walk *walk, const struct hm_records *records,
                            const char *zone, struct hm_bytes first)
{
    walk->roles = roles_of_zone(records, zone);
    for (size_t i = 0; i < walk->roles.count; i++) {
        walk->walks[i] = walk_role(records, &walk->roles.items[i], zone, first);
    }
}

bool hm_dns_role_walk_next(struct hm_dns_role_walk *walk, struct hm_dns_role_record *out)
{
    struct hm_bytes names[HM_DNS_RECORD_ROLES_MAX] = {{0}};
    bool found = false;
    for (size_t i = 0; i < walk->roles.count; i++) {
        struct hm_dns_role_record next;
        if (!peek_record(&walk->walks[i], &walk->roles.items[i], &next)) {
            continue;
        }
        names[i] = next.name;
        if (!found || hm_bytes_compare(next.name, out->name) < 0) {
            *out = next;
            found = true;
        }
    }
    for (size_t i = 0; found && i < walk->roles.count; i++) {
        walk->walks[i].next_index += hm_bytes_equal(names[i], out->name);
    }
    return found;
}

/* ---- failover without a quorum ---- */

static void note_healthy_instance(void *context, const struct hm_module_instance *instance)
{
    bool *is_healthy = context;
    *is_healthy |= instance->served && instance->healthy && !instance->suspect;
}

static void put_full_name(struct hm_bytes name, const char *zone, struct hm_buf *out)
{
    if (!hm_text_is(name, "@")) {
        hm_buf_printf(out, "%.*s.", HM_TEXT(name));
    }
    hm_buf_append_text(out, zone);
}

/* Returns true if the record's service has no healthy instance, or has none for the site with the
 * record's name. */
static bool needs_failover(const struct hm_module_ctx *ctx, const char *zone,
                           const struct hm_dns_role_record *record)
{
    HM_LOCAL(hm_buf, full_name);
    const struct hm_name *service = &record->addresses.service;
    bool is_healthy = false;
    put_full_name(record->name, zone, &full_name);
    hm_module_instances(ctx, service, note_healthy_instance, &is_healthy);
    return service->size &&
           (!is_healthy || hm_module_is_site_unhealthy(ctx, service, hm_buf_view(&full_name)));
}

/* Returns true if `candidate` is _LABEL.NAME, or _LABEL if `name` is the apex. */
static bool is_alternative(struct hm_bytes candidate, struct hm_bytes name)
{
    const uint8_t *dot = memchr(candidate.data, '.', candidate.size);
    if (!dot) {
        return hm_text_is(name, "@");
    }
    size_t label_size = (size_t)(dot - candidate.data) + 1;
    return hm_bytes_equal((struct hm_bytes){dot + 1, candidate.size - label_size}, name);
}

/* Returns true if the answer already points to the alternative, judged by the first address of each
 * type. */
static bool has_same_addresses(struct hm_dns_static_records *answer,
                               const struct hm_dns_static_records *alternative)
{
    HM_EACH(alternative->sets, alternative->count, set) {
        const struct hm_dns_static_set *current = hm_dns_static_find(answer, set->type);
        if (!current || !hm_bytes_equal(current->rdata[0], set->rdata[0])) {
            return false;
        }
    }
    return true;
}

/* Replaces the addresses in `answer` with the addresses of the record's first alternative, unless
 * the role has already selected an alternative. */
static void fail_over(const struct hm_records *records, const char *zone,
                      const struct hm_dns_role_record *record, struct hm_arena *arena,
                      struct hm_dns_static_records *answer)
{
    struct hm_dns_walk walk = walk_role(records, &record->role, zone, hm_bytes_of_text("_"));
    struct hm_dns_static_records first = {.count = 0};
    const struct hm_module_record *at;
    for (struct hm_bytes name; (at = hm_dns_walk_next(&walk, &name)) && name.data[0] == '_';) {
        struct hm_dns_role_record alternative;
        struct hm_dns_static_records sets;
        if (!is_alternative(name, record->name) || !read_record(at, &record->role, &alternative)) {
            continue;
        }
        hm_dns_role_record_sets(&alternative.addresses, arena, &sets);
        if (has_same_addresses(answer, &sets)) {
            return;
        }
        if (first.count == 0) {
            first = sets;
        }
    }
    if (first.count) {
        hm_dns_static_merge(&first, answer);
        *answer = first;
    }
}

bool hm_dns_failover_records(void *context, const char *zone, const char *name,
                             struct hm_arena *arena, struct hm_dns_static_records *out)
{
    const struct hm_records *records = hm_module_records(context);
    struct hm_dns_role_record record;
    if (!hm_dns_cluster_view(context).own(context, zone, name, arena, out)) {
        return false;
    }
    if (out->has_role_addresses &&
        hm_dns_role_record_find(records, zone, hm_bytes_of_text(name), &record) &&
        needs_failover(context, zone, &record)) {
        fail_over(records, zone, &record, arena, out);
    }
    return true;
}

void hm_dns_failover_index_name(struct hm_dns_pairs *index, const struct hm_records *records,
                                const char *zone, struct hm_bytes name)
{
    HM_LOCAL(hm_buf, full_name);
    struct hm_dns_role_record record;
    struct hm_name previous;
    put_full_name(name, zone, &full_name);
    if (full_name.size > HM_DOMAIN_MAX) {
        return;
    }
    (void)hm_dns_pairs_take(index, hm_buf_view(&full_name), &previous);
    if (hm_dns_role_record_find(records, zone, name, &record) && record.addresses.service.size) {
        (void)hm_dns_pairs_add(index, hm_buf_view(&full_name), &record.addresses.service);
    }
}

/* ---- addresses for virtual hosts ---- */

bool hm_dns_vhost_address_next(struct hm_dns_walk *approvals, struct hm_dns_vhost_address *out)
{
    for (struct hm_bytes key; hm_dns_walk_next(approvals, &key);) {
        char text[HM_ADDR_TEXT_BYTES];
        struct hm_bytes role = hm_dns_key_zone(key);
        out->key = hm_dns_key_tail(key);
        bool is_valid =
            out->key.size && hm_name_set(&out->role, (const char *)role.data, role.size) &&
            hm_text_copy(out->key, text, sizeof text) && hm_addr_parse(text, 0, &out->addr);
        if (is_valid &&
            hm_dns_find_vhost_address(approvals->records, out->role.text, out->key, &out->zone)) {
            return true;
        }
    }
    return false;
}

bool hm_dns_vhost_address_changed(const struct hm_records *records,
                                  const struct hm_change_note *note)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name role;
    if (hm_name_is(&note->scope, HM_DNS_SCOPE_APPROVALS)) {
        return true;
    }
    bool is_role_scope = hm_dns_role_of_scope(&note->scope, HM_DNS_SCOPE_SUFFIX, &role) ||
                         hm_dns_role_of_scope(&note->scope, HM_FLOATING_SCOPE_SUFFIX, &role);
    return is_role_scope && hm_dns_record_find(records, HM_DNS_SCOPE_APPROVALS,
                                               hm_dns_zone_key(&arena, role.text, note->key));
}
