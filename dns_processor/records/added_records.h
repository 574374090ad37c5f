/* Records that people add to a zone, by command, configuration or DNS UPDATE. All records of one
 * name are one committed record of scope zone_records, so that a conditional write can check them
 * together. Its key is "ZONE NAME"; NAME is relative to the zone, and "@" for the zone itself.
 * Records from a configuration file are beside it, under "ZONE NAME file", and take precedence; so
 * do those of role dc, under "ZONE NAME gip". */
#pragma once

#include "core/base/arena.h"
#include "dns_processor/wire/messages.h"
#include "dns_processor/wire/packet.h"

#define HM_DNS_SCOPE_RECORDS "zone_records"

#define HM_DNS_OWN_NAMES_MAX 10000u /* limit for one zone */
#define HM_DNS_OWN_TTL_MAX   604800u

/* All records of one type at one name (an RRset). */
struct hm_dns_own_set {
    uint16_t type;
    uint32_t ttl;           /* common to all records (RFC 2181, section 5.2) */
    struct hm_bytes *rdata; /* sorted; names in the data are in lower case and not compressed */
    uint32_t count;
    uint32_t capacity; /* capacity of `rdata`; 0: it cannot be extended in place */
};

/* All records at one name. A CNAME record excludes all others. */
struct hm_dns_own {
    struct hm_dns_own_set sets[HM_DNS_OWN_TYPES_MAX]; /* ordered by type */
    uint32_t count;
    bool leads; /* addresses of role dc are among them */
};

/* True if people may add records of this type. False for types that the server generates, and for
 * types of queries only. */
bool hm_dns_own_takes(uint16_t type);
/* Checks the data of a record, and converts names in it to lower case. The data of unknown types
 * may be anything. */
bool hm_dns_own_check(uint16_t type, uint8_t *rdata, size_t size);
/* Reads the data of a record, which follows its size, into `arena`, and checks it as above. The
 * reader is bad if the data is invalid. */
struct hm_bytes hm_dns_own_get(struct hm_reader *in, struct hm_arena *arena, uint16_t type);

/* Returns true if a resolver must query another zone to follow this record: a CNAME or DNAME whose
 * target is outside `zone`, or a delegation. `rdata` must have passed hm_dns_own_check. */
bool hm_dns_own_leaves_zone(const struct hm_dns_name *zone, const struct hm_dns_name *owner,
                            uint16_t type, struct hm_bytes rdata);

/* True if answers with records of this type also carry the addresses of the name in their data.
 * `offset`: position of the name in the data. */
bool hm_dns_own_finds_addresses(uint16_t type, uint16_t *offset);

/* Parses a TTL such as "3600" or "1h". False: it is invalid, or longer than a week. */
bool hm_dns_own_read_ttl(const char *word, uint32_t *out);

/* Parses the value of a committed record, which is not trusted, into `arena`. False: it is
 * invalid, and `out` has no sets. */
bool hm_dns_own_read(struct hm_bytes value, struct hm_arena *arena, struct hm_dns_own *out);
void hm_dns_own_write(const struct hm_dns_own *own, struct hm_buf *out);
/* True if a value contains records of this type. Faster than hm_dns_own_read. */
bool hm_dns_own_has(struct hm_bytes value, uint16_t type);

/* Adds the records of a source with lower precedence: only types that are not there yet, and
 * nothing beside a CNAME record. */
void hm_dns_own_merge(struct hm_dns_own *own, const struct hm_dns_own *later);

struct hm_dns_own_set *hm_dns_own_find(struct hm_dns_own *own, uint16_t type);
/* Adds a valid record, and sets the TTL of all records of its type. False: there are too many
 * types. */
bool hm_dns_own_add(struct hm_dns_own *own, struct hm_arena *arena, uint16_t type, uint32_t ttl,
                    struct hm_bytes rdata);
/* Removes a record; with empty data all records of the type, with type 0 all records. False: there
 * was none. */
bool hm_dns_own_remove(struct hm_dns_own *own, uint16_t type, struct hm_bytes rdata);

#define HM_DNS_OWN_FILE " file"
/* Addresses that role dc has chosen for a name (docs/explanation/federation.md). They take
 * precedence over all other addresses, including those of the cluster. */
#define HM_DNS_OWN_GIP " gip"
/* Drops all but A and AAAA records, the only ones that role dc may have at a name. */
void hm_dns_own_keep_addresses(struct hm_dns_own *own);
/* Removes HM_DNS_OWN_FILE or HM_DNS_OWN_GIP from the tail of a key, and sets `file` if one was
 * there: people do not change such records. */
struct hm_bytes hm_dns_own_tail(struct hm_bytes tail, bool *file);
/* Does the tail of a key end with HM_DNS_OWN_GIP? */
static inline bool hm_dns_own_is_gip(struct hm_bytes tail)
{
    return tail.size - hm_dns_own_tail(tail, &(bool){0}).size == sizeof HM_DNS_OWN_GIP - 1;
}
/* Formats a name relative to its zone, as in the keys. */
const char *hm_dns_own_name(const struct hm_dns_name *name, const struct hm_dns_name *zone,
                            char text[HM_DNS_NAME_TEXT_BYTES]);
