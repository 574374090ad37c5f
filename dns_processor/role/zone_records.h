/* The cluster's records about zones, and writes that change them. The key of a record is "ZONE
 * TAIL", in lower case; of scope zones it is the zone alone. */
#pragma once

#include "core/base/arena.h"
#include "core/base/bytes.h"
#include <hivemind/module.h>

/* A copy in `arena` as a text. */
const char *hm_dns_text(struct hm_arena *arena, struct hm_bytes text);

/* ---- keys ---- */

/* Makes the key "ZONE TAIL", in `arena`. */
struct hm_bytes hm_dns_zone_key(struct hm_arena *arena, const char *zone, struct hm_bytes tail);
/* Returns the zone and the tail of such a key. */
struct hm_bytes hm_dns_key_zone(struct hm_bytes key);
struct hm_bytes hm_dns_key_tail(struct hm_bytes key);
/* The same; false: the key belongs to another zone. */
bool hm_dns_zone_tail(struct hm_bytes key, const char *zone, struct hm_bytes *tail);

/* ---- records ---- */

/* True if a record of this scope has changed, or everything. */
static inline bool hm_dns_is_about(const struct hm_change_note *note, const char *scope)
{
    return note->kind == HM_CHANGE_ALL || hm_name_is(&note->scope, scope);
}

/* Finds a record; NULL: there is none. */
const struct hm_module_record *hm_dns_record_find(const struct hm_records *records,
                                                  const char *scope, struct hm_bytes key);
/* Finds the committed value of a zone's option (zone_options.h), which is valid until the records
 * change. False: none is committed, so the option has its default. */
bool hm_dns_zone_option(const struct hm_records *records, const char *zone, const char *option,
                        struct hm_bytes *value);

/* Iterates over the records of a scope, in order: those of a zone, or all if `zone` is NULL. */
struct hm_dns_walk {
    const struct hm_records *records;
    struct hm_name scope;
    const char *zone;
    size_t place; /* of the next record */
};
struct hm_dns_walk hm_dns_walk(const struct hm_records *records, const char *scope,
                               const char *zone);
/* NULL: there are no more. `tail` is that of the key, or the whole key; it may be NULL. */
const struct hm_module_record *hm_dns_walk_next(struct hm_dns_walk *walk, struct hm_bytes *tail);
/* The number of records that a zone has in a scope. With `zone` NULL it counts those of all zones.
 */
size_t hm_dns_record_count(const struct hm_records *records, const char *scope, const char *zone);

/* ---- writes ---- */

#define HM_DNS_CHANGES_MAX 256u /* of one write, and as many conditions */

/* Makes an empty write with room for so many conditions and changes, in `arena`. */
struct hm_module_write hm_dns_write_new(struct hm_arena *arena, size_t most);
/* Adds a change; none beyond HM_DNS_CHANGES_MAX. */
void hm_dns_write_change(struct hm_module_write *write, const char *scope, struct hm_bytes key,
                         bool present, struct hm_bytes value);
/* Adds the condition that the last change of a record has this index; 0: there is no record. */
void hm_dns_write_if(struct hm_module_write *write, const char *scope, struct hm_bytes key,
                     uint64_t index);
/* The same with the index that this node knows. */
void hm_dns_write_if_same(struct hm_module_write *write, const struct hm_records *records,
                          const char *scope, struct hm_bytes key);
