#include "core/state/sites/declared_sites.h"

#include "core/sites/site_messages.h"
#include "core/state/sites/allowed_vhosts.h"

#include <stdio.h>
#include <string.h>

/* ---- names ---- */

bool hm_site_is_declared(const struct hm_records *records, struct hm_bytes name)
{
    return hm_records_of(records, HM_SCOPE_SITES, name) != NULL;
}

bool hm_site_is_declared_for(const struct hm_records *records, struct hm_bytes name,
                             const struct hm_name *service)
{
    if (!hm_site_is_declared(records, name)) {
        return false;
    }
    struct hm_name owner = hm_site_owner_of(records, name);
    return hm_name_equal_nocase(&owner, service);
}

struct hm_declared_name hm_declared_name_read(const struct hm_record *record,
                                              struct hm_arena *arena)
{
    struct hm_declared_name name;
    if (hm_declared_name_decode(record->value, arena, &name) &&
        hm_bytes_equal(name.site.name, record->key)) {
        return name;
    }
    return (struct hm_declared_name){.site = {.name = record->key, .allow = hm_bytes_of_text("")}};
}

/* The name is the first field of the record. */
struct hm_bytes hm_declared_name_peek_rules(const struct hm_record *record)
{
    const struct hm_bytes name = record->key, value = record->value;
    const uint8_t *start = value.size ? memmem(value.data, value.size, name.data, name.size) : NULL;
    if (!start) {
        return (struct hm_bytes){0};
    }
    start += name.size;
    return (struct hm_bytes){start, value.size - (size_t)(start - value.data)};
}

bool hm_declared_name_find(const struct hm_records *records, struct hm_bytes name,
                           struct hm_arena *arena, struct hm_declared_name *out)
{
    const struct hm_record *record = hm_records_of(records, HM_SCOPE_SITES, name);
    if (record) {
        *out = hm_declared_name_read(record, arena);
    }
    return record != NULL;
}

static bool find_declaration(const void *records, struct hm_bytes name, struct hm_arena *arena,
                             struct hm_declared_name *out)
{
    return hm_declared_name_find(records, name, arena, out);
}

struct hm_name_rules hm_site_rules_of(const struct hm_records *records, struct hm_bytes name,
                                      const struct hm_name *service, struct hm_arena *arena)
{
    return hm_name_rules_find(find_declaration, records, name, service, arena);
}

unsigned hm_site_traits_of(const struct hm_records *records, struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    return hm_site_rules_of(records, name, &(struct hm_name){0}, &arena).traits;
}

bool hm_site_is_lost(const struct hm_records *records, struct hm_bytes name)
{
    /* A withdrawn virtual host is reserved too, but loses its grant. */
    return hm_records_of(records, HM_SCOPE_VHOSTS, name) &&
           hm_records_of(records, HM_SCOPE_RESERVED, name);
}

enum hm_site_source hm_site_source_of(const struct hm_records *records, struct hm_bytes name)
{
    if (hm_site_is_declared(records, name)) {
        return HM_SITE_SOURCE_DECLARED;
    }
    bool is_reserved = hm_records_of(records, HM_SCOPE_RESERVED, name) != NULL;
    if (hm_records_of(records, HM_SCOPE_VHOSTS, name)) {
        return is_reserved ? HM_SITE_SOURCE_LOST : HM_SITE_SOURCE_ANNOUNCED;
    }
    return is_reserved ? HM_SITE_SOURCE_RESERVED : HM_SITE_SOURCE_UNKNOWN;
}

struct hm_name hm_site_owner_of(const struct hm_records *records, struct hm_bytes name)
{
    const struct hm_record *grant = hm_records_of(records, HM_SCOPE_VHOSTS, name);
    struct hm_name owner;
    if (grant && grant->value.size &&
        hm_name_set(&owner, (const char *)grant->value.data, grant->value.size)) {
        return owner;
    }
    const struct hm_record *reservation = hm_records_of(records, HM_SCOPE_RESERVED, name);
    struct hm_vacant_vhost reserved;
    if (reservation && hm_view_read_reserved(reservation->value, &reserved)) {
        return reserved.service;
    }
    return (struct hm_name){0};
}

/* ---- services ---- */

static const char *const use_words[] = {
    [HM_SITE_USE_SITE] = " site ",         [HM_SITE_USE_REDIRECT] = " redirect ",
    [HM_SITE_USE_ROUTE] = " route ",       [HM_SITE_USE_LOGIN] = " login ",
    [HM_SITE_USE_PASSWORD] = " password ", [HM_SITE_USE_EXCLUSIVE] = " exclusive "};

void hm_site_use_write_key(const struct hm_name *service, enum hm_site_use use,
                           struct hm_bytes name, struct hm_buf *out)
{
    const struct hm_name lower = hm_name_lower(service);
    hm_buf_append_text(out, lower.text);
    hm_buf_append_text(out, use_words[use]);
    hm_buf_append(out, name.data, name.size);
}

struct hm_range hm_site_uses_of(const struct hm_records *records, const struct hm_name *service,
                                enum hm_site_use use)
{
    HM_LOCAL(hm_buf, bound);
    const struct hm_name scope = hm_name_of(HM_SCOPE_SITE_USES);
    hm_site_use_write_key(service, use, hm_bytes_of_text(""), &bound);
    size_t first = hm_records_after(records, &scope, hm_buf_view(&bound));
    hm_put_u8(&bound, UINT8_MAX); /* sorts after every name */
    return (struct hm_range){first, hm_records_after(records, &scope, hm_buf_view(&bound))};
}

bool hm_service_is_declared(const struct hm_records *records, const struct hm_name *service)
{
    struct hm_range uses = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    if (uses.first == uses.end) {
        uses = hm_site_uses_of(records, service, HM_SITE_USE_ROUTE);
    }
    return uses.first < uses.end;
}

struct hm_name hm_site_use_service(struct hm_bytes key)
{
    struct hm_name service;
    return hm_text_name(&key, &service) ? service : (struct hm_name){0};
}

struct hm_bytes hm_site_use_name(struct hm_bytes key)
{
    const uint8_t *space = key.size ? memrchr(key.data, ' ', key.size) : NULL;
    size_t skipped = space ? (size_t)(space + 1 - key.data) : key.size;
    return (struct hm_bytes){key.data + skipped, key.size - skipped};
}

const struct hm_record *hm_site_uses_next(const struct hm_records *records, enum hm_site_use use,
                                          struct hm_range *rest)
{
    const struct hm_bytes word = hm_bytes_of_text(use_words[use]);
    while (rest->first < rest->end) {
        const struct hm_record *record = records->items[rest->first++];
        struct hm_bytes prefix = record->key; /* "SERVICE USE " */
        prefix.size -= hm_site_use_name(prefix).size;
        if (prefix.size > word.size &&
            memcmp(prefix.data + prefix.size - word.size, word.data, word.size) == 0) {
            return record;
        }
        /* A service can have thousands of names, so skip them in growing steps. */
        for (size_t step = 1;
             rest->first + step <= rest->end &&
             hm_bytes_has_prefix(records->items[rest->first + step - 1]->key, prefix);
             step *= 2) {
            rest->first += step;
        }
    }
    return NULL;
}

bool hm_declarations_forbid_claim(const struct hm_records *records, const struct hm_claim *claim,
                                  char *reason)
{
    bool is_forbidden = hm_site_is_declared(records, claim->key) &&
                        !hm_site_is_declared_for(records, claim->key, &claim->owner);
    if (is_forbidden && reason) {
        const struct hm_name owner = hm_site_owner_of(records, claim->key);
        snprintf(reason, HM_REASON_BYTES,
                 "%.*s is declared %s%s: to change that, use `hivemind site apply`",
                 hm_state_display_size(claim->key), (const char *)claim->key.data,
                 hm_site_owner_is_service(&owner) ? "for service " : "as a redirect",
                 hm_site_shown_service(&owner).text);
    }
    return is_forbidden;
}
