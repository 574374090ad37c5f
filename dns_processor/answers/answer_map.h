/* The answer map: precomputed records in wire format, indexed by owner name. Readers neither
 * lock nor allocate. A single writer replaces all records of a name at a time, using RCU
 * (liburcu, QSBR). */
#pragma once

#include "dns_processor/answers/name_table.h"
#include "dns_processor/wire/counters.h"
#include "dns_processor/wire/name.h"
#include "dns_processor/wire/packet.h"

#include <urcu/urcu-qsbr.h>

struct hm_dns_zone;
struct hm_dns_map;

/* All records of one type at one name (an RRset); immutable. The records in `wire` are complete:
 * their owner name is a compression pointer to the question (offset 12). */
struct hm_dns_rrset {
    uint16_t type;
    uint16_t record_size; /* size of each record; 0: sizes differ, see record_at */
    /* Offset, within each record, of the target name whose addresses go into the additional
     * section; 0 if there is none. The addresses come from `extra`, or from the map if `extra`
     * is NULL. */
    uint16_t target_offset;
    uint16_t max; /* maximum records per answer; 0: no limit */
    uint32_t count;
    uint32_t preferred; /* number of leading records that have priority; <= count */
    const uint8_t *wire;
    const uint32_t *record_at; /* count + 1 offsets in `wire`; NULL if record_size > 0 */
    const uint8_t *extra;      /* additional records, without owner names */
    const uint32_t *extra_at;  /* count + 1 offsets in `extra`; NULL if there are none */
};

/* Returns the record at index `i`. */
static inline struct hm_bytes hm_dns_rrset_record(const struct hm_dns_rrset *set, uint32_t i)
{
    if (set->record_size) {
        return (struct hm_bytes){set->wire + (size_t)i * set->record_size, set->record_size};
    }
    uint32_t start = set->record_at[i];
    return (struct hm_bytes){set->wire + start, set->record_at[i + 1] - start};
}

/* All records at one name. Immutable, except `children`, which only the writer uses, and
 * `has_indirection`. */
struct hm_dns_node {
    struct rcu_head rcu;
    struct hm_dns_zone *zone;
    /* Number of direct child nodes. An empty non-terminal exists only while this is nonzero. */
    uint32_t children;
    bool is_explicit; /* added with hm_dns_map_put; false: an empty non-terminal */
    uint8_t name_size;
    uint8_t set_count;
    /* True if a query for a missing type or for a name below this node can still have an answer,
     * because the node has a CNAME or DNAME record or a wildcard child. */
    bool has_indirection;
    const uint8_t *name; /* lower case */
    struct hm_dns_rrset sets[];
};

static inline struct hm_bytes hm_dns_node_name(const struct hm_dns_node *node)
{
    return (struct hm_bytes){node->name, node->name_size};
}

/* Returns the RRset of `type`, or NULL if there is none or `node` is NULL. */
static inline const struct hm_dns_rrset *hm_dns_node_find_set(const struct hm_dns_node *node,
                                                              uint16_t type)
{
    for (size_t i = 0; node && i < node->set_count; i++) {
        /* For type ANY, one set suffices (RFC 8482, section 4.1). */
        if (node->sets[i].type == type || type == HM_DNS_ANY) {
            return &node->sets[i];
        }
    }
    return NULL;
}

/* The SOA record of a zone in two forms: for the answer section, and with the negative TTL for
 * the authority section (RFC 2308). Both omit the owner name. The stored serial is 0, because
 * the serial of all zones changes with every event; hm_dns_soa_number supplies it for each
 * answer. */
struct hm_dns_soa {
    struct rcu_head rcu;
    const uint32_t *serial; /* points to the map's serial */
    uint32_t serial_base;   /* per-zone offset added to `serial` */
    uint8_t apex_size;      /* size of the zone name in bytes */
    uint16_t size;
    uint8_t answer[2 * HM_DNS_NAME_MAX + 40];
    uint8_t negative[2 * HM_DNS_NAME_MAX + 40];
};

static inline uint32_t hm_dns_soa_number(const struct hm_dns_soa *soa)
{
    return __atomic_load_n(soa->serial, __ATOMIC_RELAXED) + soa->serial_base;
}

/* Registers the calling thread with urcu_qsbr and leaves it offline. Calls nest, because one
 * thread may use several maps; the last hm_dns_thread_leave unregisters the thread. */
void hm_dns_thread_enter(void);
void hm_dns_thread_leave(void);

/* --- Readers: registered with urcu_qsbr and online ------------------------------------------- */

/* Prefetches the memory for the answers to at most HM_DNS_PREFETCH_MAX queries. */
void hm_dns_map_prefetch(const struct hm_dns_map *map, const struct hm_bytes *packets,
                         size_t count);

/* Returns the closest encloser of a query name that has no node (RFC 4592, section 3.3.1), or
 * NULL if the name is outside all zones. */
const struct hm_dns_node *hm_dns_map_encloser(const struct hm_dns_map *map,
                                              const struct hm_dns_query *query);
/* Returns the wildcard child "*" of a node, or NULL. */
const struct hm_dns_node *hm_dns_map_wildcard(const struct hm_dns_map *map,
                                              const struct hm_dns_node *encloser);
/* Returns the node of a name in lower-case wire format, or NULL if the name does not exist or a
 * DNAME occludes it. The node is valid until the reader's next quiescent state. */
const struct hm_dns_node *hm_dns_map_at(const struct hm_dns_map *map, struct hm_bytes name);

const struct hm_dns_name *hm_dns_zone_name(const struct hm_dns_zone *zone);

/* Returns true if the zone is delegated to other servers. */
bool hm_dns_zone_is_delegated(const struct hm_dns_zone *zone);

/* Returns the SOA record, or NULL if the zone is delegated or not ready to answer. */
const struct hm_dns_soa *hm_dns_zone_soa(const struct hm_dns_zone *zone);
/* Like hm_dns_zone_soa, but also returns NULL if `dnssec_ok` is set and the zone is signed. Sets
 * `number` to the zone's index in struct hm_dns_counters. */
const struct hm_dns_soa *hm_dns_zone_plain_soa(const struct hm_dns_zone *zone, bool dnssec_ok,
                                               unsigned *number);

struct hm_dns_image;
/* Returns the zone's signed image, or NULL. The image answers queries with the DO bit, or all
 * queries if the zone has no SOA record in the map. */
const struct hm_dns_image *hm_dns_zone_signed(const struct hm_dns_zone *zone);
struct hm_dnssec_signer;
/* Returns the signer for online signing of negative answers (compact denial of existence), or
 * NULL if the image contains all denial records. */
const struct hm_dnssec_signer *hm_dns_zone_online(const struct hm_dns_zone *zone);

/* --- The writer: one thread, registered with urcu_qsbr; calls need it online ------------------ */

/* Releases the writer role. The next thread that writes becomes the writer. */
void hm_dns_map_hand_over(struct hm_dns_map *map);

/* An RRset under construction. All fields after `type` may be 0. */
struct hm_dns_set {
    uint16_t type;
    /* Offset of the target name in the RDATA: 6 for SRV, 0 for NS. Used only if answers include
     * the target's addresses. */
    uint16_t target_offset;
    /* If true, there are no `extra` records; the target's addresses are looked up for each
     * answer. */
    bool finds_addresses;
    uint16_t max; /* maximum records per answer; 0: no limit */
    uint32_t ttl; /* seconds */
    uint32_t count;
    uint32_t preferred;
    struct hm_buf wire;
    struct hm_buf record_ends; /* end offset of each record in `wire`, as uint32_t */
    struct hm_buf extra;
    struct hm_buf extra_ends; /* end offset of each record's part of `extra`, as uint32_t */
};

/* Adds a record. Preferred records must be added first. `extra` is built with
 * hm_dns_extra_append, or is empty. Skips the record if its RDATA exceeds 65,535 bytes or the
 * set would exceed 4 GiB. */
void hm_dns_set_add(struct hm_dns_set *set, struct hm_bytes rdata, bool preferred,
                    struct hm_bytes extra);
void hm_dns_set_fini(struct hm_dns_set *set);

/* Appends a record for the additional section. Its owner is the target name of the record that
 * `extra` is later attached to. */
void hm_dns_extra_append(struct hm_buf *extra, uint16_t type, uint32_t ttl, struct hm_bytes rdata);

/* Creates an empty map. */
struct hm_dns_map *hm_dns_map_new(void);
/* Frees the map with its zones and nodes in the background, after an RCU grace period. New readers
 * must not be able to find the map. */
void hm_dns_map_retire(struct hm_dns_map *map);
/* Retires the map, and waits 10 ms or more until all retired maps and replaced nodes are freed. The
 * last map must be freed this way, so that no RCU callback runs after the module is unloaded. */
void hm_dns_map_free(struct hm_dns_map *map);

/* Adds a zone, which answers SERVFAIL until it has an SOA record. A `delegated` zone never gets
 * an SOA record; queries get a referral to its apex NS records. Returns HM_EXISTS for a
 * duplicate. Add parent zones before their children, and all zones before any names. */
HM_MUST_USE enum hm_status hm_dns_map_add_zone(struct hm_dns_map *map,
                                               const struct hm_dns_name *apex, bool delegated,
                                               struct hm_dns_zone **out);

/* Maps zone names to counter indexes. A zone keeps its index for the life of the process. */
struct hm_dns_zone_numbers {
    struct hm_dns_name names[HM_DNS_COUNTED_ZONES];
    size_t count; /* used entries of `names`: 0, or at least HM_DNS_ZONE_FIRST */
};
/* Assigns counter indexes to the zones of a map. Call before readers use the map. A zone has the
 * same index in every map. */
void hm_dns_map_number_zones(struct hm_dns_map *map, struct hm_dns_zone_numbers *numbers);

struct hm_dns_soa_fields {
    struct hm_dns_name mname;
    struct hm_dns_name rname;
    uint32_t serial;
    uint32_t serial_base;            /* per-zone offset added to every serial */
    uint32_t refresh, retry, expire; /* seconds */
    uint32_t ttl;
    uint32_t negative_ttl;
};

/* Replaces the SOA record atomically, and sets the serial for all zones of the map. */
void hm_dns_zone_set_soa(struct hm_dns_zone *zone, const struct hm_dns_soa_fields *fields);

/* Sets the serial for all zones. Each zone adds its `serial_base`. */
void hm_dns_map_set_serial(struct hm_dns_map *map, uint32_t serial);

/* Replaces the signed image atomically, taking ownership of one reference. NULL removes the
 * image. */
void hm_dns_zone_set_signed(struct hm_dns_zone *zone, struct hm_dns_image *image);
/* Sets the signer for compact denial; call this before hm_dns_zone_set_signed. `signer` must live
 * as long as the zone. */
void hm_dns_zone_set_online(struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer);

/* Replaces all records at `name` atomically. If `count` is 0, the name exists without records.
 * Returns HM_BAD_ARGUMENT and changes nothing if the name does not belong to `zone`. */
HM_MUST_USE enum hm_status hm_dns_map_put(struct hm_dns_map *map, struct hm_dns_zone *zone,
                                          const struct hm_dns_name *name,
                                          const struct hm_dns_set *sets, size_t count);

/* Like hm_dns_map_at, but also returns a node that a DNAME occludes. */
const struct hm_dns_node *hm_dns_map_find(const struct hm_dns_map *map,
                                          const struct hm_dns_name *name);

/* Removes a name, and empty non-terminals above it that are not needed any more. Does nothing for
 * unknown names and for the apex. */
void hm_dns_map_remove(struct hm_dns_map *map, struct hm_dns_zone *zone,
                       const struct hm_dns_name *name);

/* --- Any thread, after all zones were added --------------------------------------------------- */

/* Returns the zone that is the longest suffix of `name`, or NULL. */
struct hm_dns_zone *hm_dns_map_zone_of(const struct hm_dns_map *map,
                                       const struct hm_dns_name *name);

/* Returns the zone's index in the map. Zones are indexed in the order they were added. */
size_t hm_dns_zone_index(const struct hm_dns_zone *zone);

/* Returns the number of names, including empty non-terminals. */
size_t hm_dns_map_name_count(const struct hm_dns_map *map);
/* Returns the number of names in a zone, or in the image that the zone is served from. Sets
 * `age_s` to the seconds since its records last changed. */
size_t hm_dns_zone_name_count(const struct hm_dns_zone *zone, uint64_t *age_s);
