/* Decides which virtual hosts a service may claim: names in the domains that a zone allows
 * (records of scope vhosts_allow), but never names with a special meaning, such as `wpad`. */
#include "core/state/sites/allowed_vhosts.h"

#include <stdio.h>
#include <string.h>

/* Maximum number of key bytes in a refusal reason, which leaves space for the explanation. */
#define KEY_DISPLAY_BYTES_MAX 100

int hm_state_display_size(struct hm_bytes text)
{
    return text.size < KEY_DISPLAY_BYTES_MAX ? (int)text.size : KEY_DISPLAY_BYTES_MAX;
}

struct hm_allowed_vhosts hm_state_allowed_vhosts(const struct hm_records *records)
{
    struct hm_range range = hm_records_range(records, HM_SCOPE_VHOSTS_ALLOW);
    return (struct hm_allowed_vhosts){records, range.first, range.end};
}

/* Returns true for the record with the key "ZONE ZONE", by which a zone allows its own domain. */
static bool is_zone_default(const struct hm_record *record)
{
    struct hm_bytes zone = record->value;
    return record->key.size == 2 * zone.size + 1 && record->key.data[zone.size] == ' ' &&
           memcmp(record->key.data, zone.data, zone.size) == 0;
}

/* Returns true if the zone has configured vhosts_allow entries in addition to its own domain. */
static bool is_written(const struct hm_allowed_vhosts *allowed, struct hm_bytes zone)
{
    size_t count = 0;
    for (size_t i = allowed->first; i < allowed->end; i++) {
        struct hm_bytes key = allowed->records->items[i]->key;
        if (key.size > zone.size && key.data[zone.size] == ' ' &&
            memcmp(key.data, zone.data, zone.size) == 0) {
            count++;
        }
    }
    return count > 1;
}

/* Returns true if the name is reserved: a special name, a wildcard (which would match every name
 * on a secondary server of the zone), or a name under host.ZONE, where the hosts are. */
static bool is_reserved_name(const struct hm_allowed_vhosts *allowed, struct hm_bytes key)
{
    bool more =
        hm_name_is_special(key) || (key.data[0] == '*' && (key.size == 1 || key.data[1] == '.'));
    for (size_t i = allowed->first; i < allowed->end && !more; i++) {
        const struct hm_record *record = allowed->records->items[i];
        size_t before = key.size - record->value.size;
        more = hm_text_is_within(key, record->value) && before > sizeof ".host" &&
               memcmp(key.data + before - sizeof ".host", ".host.", sizeof ".host") == 0;
    }
    return more;
}

static bool is_named(const struct hm_allowed_vhosts *allowed, struct hm_bytes key)
{
    return HM_FIND(allowed->records->items + allowed->first, allowed->end - allowed->first, record,
                   hm_bytes_equal((*record)->value, key) &&
                       (!is_zone_default(*record) || is_written(allowed, key))) != NULL;
}

/* DNS and nginx compare names case-insensitively, so only the lowercase spelling can be claimed. */
static bool is_vhost(struct hm_bytes key)
{
    return hm_name_is_vhost(key) &&
           !HM_FIND(key.data, key.size, character,
                    *character <= ' ' || (*character >= 'A' && *character <= 'Z'));
}

bool hm_state_allows_vhost(const struct hm_allowed_vhosts *allowed, struct hm_bytes key)
{
    bool found = allowed->first == allowed->end;
    if (!is_vhost(key) || (is_reserved_name(allowed, key) && !is_named(allowed, key))) {
        return false;
    }
    for (size_t i = allowed->first; i < allowed->end && !found; i++) {
        found = hm_text_is_within(key, allowed->records->items[i]->value);
    }
    return found;
}

bool hm_state_is_ordinary_vhost(const struct hm_allowed_vhosts *allowed, struct hm_bytes key)
{
    return is_vhost(key) && !is_reserved_name(allowed, key);
}

void hm_state_list_allowed_domains(const struct hm_allowed_vhosts *allowed, struct hm_buf *out)
{
    struct hm_bytes listed[HM_REASON_BYTES / 2 + 1]; /* each further entry uses at least 2 bytes */
    size_t count = 0;
    for (size_t i = allowed->first; i < allowed->end && out->size < HM_REASON_BYTES; i++) {
        struct hm_bytes domain = allowed->records->items[i]->value;
        /* Several zones may allow the same domain. */
        if (!HM_FIND(listed, count, one, hm_bytes_equal(*one, domain))) {
            hm_buf_printf(out, "%s%.*s", count ? ", " : "", hm_state_display_size(domain),
                          (const char *)domain.data);
            listed[count++] = domain;
        }
    }
}

void hm_state_explain_outside(const struct hm_allowed_vhosts *allowed, struct hm_bytes key,
                              char *reason)
{
    size_t size = HM_REASON_BYTES;
    if (!hm_state_is_ordinary_vhost(allowed, key)) {
        const char *why = is_vhost(key)
                              ? "is a reserved name: to use it as a virtual host, list "
                                "the exact name in vhosts_allow, in addition to your zones"
                              : "is not a valid lowercase domain name";
        snprintf(reason, size, "%.*s %s", hm_state_display_size(key), (const char *)key.data, why);
        return;
    }
    HM_LOCAL(hm_buf, domains);
    hm_state_list_allowed_domains(allowed, &domains);
    snprintf(reason, size, "%.*s is outside vhosts_allow (%s)", hm_state_display_size(key),
             (const char *)key.data, hm_buf_text(&domains));
}
