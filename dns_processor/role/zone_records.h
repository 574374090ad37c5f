/* Helpers to read and write the committed records that describe zones. A record key has the form
 * "ZONE TAIL" in lower case, except in scope dns.zones, where the key is just the zone name. */
#pragma once

#include <hivemind/base.h>
#include <hivemind/module.h>

/* Returns a NUL-terminated copy of `text`, allocated in `arena`. */
const char *hm_dns_copy_text(struct hm_arena *arena, struct hm_bytes text);

/* ---- keys ---- */

/* Makes the key "ZONE TAIL", in `arena`. */
struct hm_bytes hm_dns_zone_key(struct hm_arena *arena, const char *zone, struct hm_bytes tail);
/* Returns the zone and the tail of such a key. */
struct hm_bytes hm_dns_key_zone(struct hm_bytes key);
struct hm_bytes hm_dns_key_tail(struct hm_bytes key);
/* Stores the tail of `key` in `*tail`. Returns false if the key belongs to another zone. */
bool hm_dns_zone_tail(struct hm_bytes key, const char *zone, struct hm_bytes *tail);

/* ---- records ---- */

/* Returns true if the note reports a change in this scope, or HM_CHANGE_ALL. */
static inline bool hm_dns_change_in_scope(const struct hm_change_note *note, const char *scope)
{
    return note->kind == HM_CHANGE_ALL || hm_name_is(&note->scope, scope);
}

/* Finds a record. Returns NULL if there is none. */
const struct hm_module_record *hm_dns_record_find(const struct hm_records *records,
                                                  const char *scope, struct hm_bytes key);
/* Finds the committed value of a zone's option (zone_options.h), which is valid until the
 * records change. `value` may be NULL. Returns false if the option is unset and has its default. */
bool hm_dns_zone_option(const struct hm_records *records, const char *zone, const char *option,
                        struct hm_bytes *value);

/* Iterates over the records of a scope, in order: those of a zone, or all if `zone` is NULL. */
struct hm_dns_walk {
    const struct hm_records *records;
    struct hm_name scope;
    const char *zone;
    size_t next_index; /* index of the next record */
};
struct hm_dns_walk hm_dns_walk(const struct hm_records *records, const char *scope,
                               const char *zone);
/* Returns the next record, or NULL at the end. If `tail` is not NULL, it receives the key's
 * tail, or the whole key when iterating over all zones. */
const struct hm_module_record *hm_dns_walk_next(struct hm_dns_walk *walk, struct hm_bytes *tail);
/* Returns the number of a zone's records in a scope, or of all records if `zone` is NULL. */
size_t hm_dns_record_count(const struct hm_records *records, const char *scope, const char *zone);

/* ---- writes ---- */

#define HM_DNS_CHANGES_MAX 256u /* limit on changes, and on conditions, per write */

/* Returns an empty write with capacity for `capacity` conditions and `capacity` changes, in
 * `arena`. */
struct hm_module_write hm_dns_write_new(struct hm_arena *arena, size_t capacity);
/* Adds a change to the write, unless it already has HM_DNS_CHANGES_MAX changes. A caller that can
 * exceed the limit must add the required changes first, and after them only deletions that a later
 * write can repeat. */
void hm_dns_write_change(struct hm_module_write *write, const char *scope, struct hm_bytes key,
                         bool present, struct hm_bytes value);
/* Adds the condition that the record was last changed at `index`, or does not exist if `index`
 * is 0. */
void hm_dns_write_if(struct hm_module_write *write, const char *scope, struct hm_bytes key,
                     uint64_t index);
/* Adds the condition that the record is unchanged from this node's current copy. */
void hm_dns_write_if_same(struct hm_module_write *write, const struct hm_records *records,
                          const char *scope, struct hm_bytes key);
