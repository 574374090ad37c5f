/* Static records, which users add by command, configuration or DNS UPDATE ("own" in
 * identifiers). All records of a name are stored as one value in the scope dns.zone_records, so
 * that a conditional write can check them together. The key is "ZONE NAME", where NAME is relative
 * to the zone and "@" is the apex. Records from a configuration file use the key "ZONE NAME file",
 * and take precedence. */
#pragma once

#include "dns_processor/protocol/messages.h"
#include "dns_processor/wire/packet.h"

#include <hivemind/base.h>

#define HM_DNS_STATIC_NAMES_MAX                                       \
    10000u /* maximum number of names with static records in one zone \
            */
#define HM_DNS_STATIC_TTL_MAX 604800u

/* All records of one type at one name (an RRset). */
struct hm_dns_static_set {
    uint16_t type;
    uint32_t ttl;           /* seconds; common to all records (RFC 2181, section 5.2) */
    struct hm_bytes *rdata; /* sorted; names in the data are in lower case and not compressed */
    uint32_t count;
    uint32_t capacity; /* capacity of `rdata`; 0: it cannot be extended in place */
};

/* All records at one name. A CNAME record excludes all others. */
struct hm_dns_static_records {
    struct hm_dns_static_set sets[HM_DNS_STATIC_TYPES_MAX]; /* ordered by type */
    uint32_t count;
    bool has_role_addresses; /* the addresses come from a role, and override all others */
};

/* Returns true if static records may have this type. Returns false for types that the server
 * generates and for meta types. */
bool hm_dns_static_accepts(uint16_t type);
/* Checks the data of a record, and converts names in it to lower case. The data of unknown types
 * may be anything. */
bool hm_dns_static_check(uint16_t type, uint8_t *rdata, size_t size);
/* Reads length-prefixed RDATA into `arena` and validates it with hm_dns_static_check. Sets
 * `in->bad` if it is invalid. */
struct hm_bytes hm_dns_static_get(struct hm_reader *in, struct hm_arena *arena, uint16_t type);

/* Returns true if a resolver must query another zone to follow this record: a CNAME or DNAME whose
 * target is outside `zone`, or a delegation. `rdata` must have passed hm_dns_static_check. */
bool hm_dns_static_leaves_zone(const struct hm_dns_name *zone, const struct hm_dns_name *owner,
                               uint16_t type, struct hm_bytes rdata);

/* Returns true if answers of this type include the addresses of the target name in the
 * additional section. Sets `offset` to the position of that name in the RDATA. */
bool hm_dns_static_finds_addresses(uint16_t type, uint16_t *offset);

/* Parses an untrusted committed value into `arena`. If it is invalid, returns false and leaves
 * `out` empty. */
bool hm_dns_static_read(struct hm_bytes value, struct hm_arena *arena,
                        struct hm_dns_static_records *out);
void hm_dns_static_write(const struct hm_dns_static_records *own, struct hm_buf *out);
/* Returns true if a value contains records of this type. Faster than hm_dns_static_read. */
bool hm_dns_static_has(struct hm_bytes value, uint16_t type);

/* Adds the records of a source with lower precedence: only types that are not there yet, and
 * nothing beside a CNAME record. */
void hm_dns_static_merge(struct hm_dns_static_records *own,
                         const struct hm_dns_static_records *later);

struct hm_dns_static_set *hm_dns_static_find(struct hm_dns_static_records *own, uint16_t type);
/* Adds a valid record, and sets the TTL of all records of its type. Returns false if there are
 * too many types. */
bool hm_dns_static_add(struct hm_dns_static_records *own, struct hm_arena *arena, uint16_t type,
                       uint32_t ttl, struct hm_bytes rdata);
/* Removes one record. Empty `rdata` removes all records of the type, and type 0 removes all
 * records. Returns false if nothing matched. */
bool hm_dns_static_remove(struct hm_dns_static_records *own, uint16_t type, struct hm_bytes rdata);

/* Strips HM_DNS_STATIC_FILE from the end of a key, and sets `file` if it was present. Commands and
 * DNS UPDATE cannot modify such records. */
struct hm_bytes hm_dns_static_tail(struct hm_bytes tail, bool *file);
/* Formats a name relative to its zone, as in the keys. */
const char *hm_dns_static_name(const struct hm_dns_name *name, const struct hm_dns_name *zone,
                               char text[HM_DNS_NAME_TEXT_BYTES]);
