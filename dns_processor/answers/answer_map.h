/* The map that DNS answers come from: prepared records in wire form, by name. Readers neither lock
 * nor allocate; a single writer replaces the records of whole names with RCU (liburcu, QSBR). */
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
    /* Offset in each record of the name whose addresses are added to the answer. They are in
     * `extra`; if that is NULL they are looked up in the map. 0: no addresses are added. */
    uint16_t target_offset;
    uint16_t max; /* most records in one answer; 0: all */
    uint32_t count;
    uint32_t preferred; /* number of records that come before the others; preferred <= count */
    const uint8_t *wire;
    const uint32_t *record_at; /* count + 1 offsets in `wire`; NULL if record_size > 0 */
    const uint8_t *extra;      /* additional records, without owner names */
    const uint32_t *extra_at;  /* count + 1 offsets in `extra`; NULL if there are none */
};

/* The record at index `i`. */
static inline struct hm_bytes hm_dns_rrset_record(const struct hm_dns_rrset *set, uint32_t i)
{
    if (set->record_size) {
        return (struct hm_bytes){set->wire + (size_t)i * set->record_size, set->record_size};
    }
    uint32_t start = set->record_at[i];
    return (struct hm_bytes){set->wire + start, set->record_at[i + 1] - start};
}

/* All records at one name. Immutable, except `children`, which only the writer uses, and
 * `leads_on`. */
struct hm_dns_node {
    struct rcu_head rcu;
    struct hm_dns_zone *zone;
    /* Number of nodes that are one label longer; a node may exist only because of these. */
    uint32_t children;
    bool named; /* added with hm_dns_map_put; false: an empty non-terminal */
    uint8_t name_size;
    uint8_t set_count;
    /* A look-up of an absent type or longer name can still have an answer: there is a CNAME or
     * DNAME record here, or a wildcard below. */
    bool leads_on;
    const uint8_t *name; /* lower case */
    struct hm_dns_rrset sets[];
};

static inline struct hm_bytes hm_dns_node_name(const struct hm_dns_node *node)
{
    return (struct hm_bytes){node->name, node->name_size};
}

/* The records of a type at a name; NULL: there are none, or `node` is NULL. */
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

/* The SOA record of a zone, in two forms: for the answer section, and with the negative TTL for the
 * authority section (RFC 2308). Both begin with the type, without the owner name. Their serial is
 * 0: it changes with each event, for all zones, and is added to each answer (hm_dns_soa_number). */
struct hm_dns_soa {
    struct rcu_head rcu;
    const uint32_t *serial; /* of the map */
    uint32_t serial_base;   /* of this zone, which is added */
    uint8_t apex_size;      /* of the zone's name */
    uint16_t size;
    uint8_t answer[2 * HM_DNS_NAME_MAX + 40];
    uint8_t negative[2 * HM_DNS_NAME_MAX + 40];
};

static inline uint32_t hm_dns_soa_number(const struct hm_dns_soa *soa)
{
    return __atomic_load_n(soa->serial, __ATOMIC_RELAXED) + soa->serial_base;
}

/* Registers the calling thread with urcu_qsbr, and leaves it offline. Calls are counted, because
 * some programs have several maps in one thread: the last leave unregisters the thread. */
void hm_dns_thread_enter(void);
void hm_dns_thread_leave(void);

/* --- Readers: registered with urcu_qsbr and online ------------------------------------------- */

/* Prefetches the memory for the answers to at most HM_DNS_PREFETCH_MAX queries. */
void hm_dns_map_prefetch(const struct hm_dns_map *map, const struct hm_bytes *packets,
                         size_t count);

/* The closest encloser of a name without a node (RFC 4592, section 3.3.1). NULL: the name is in
 * none of our zones. */
const struct hm_dns_node *hm_dns_map_encloser(const struct hm_dns_map *map,
                                              const struct hm_dns_query *query);
/* The wildcard node "*" below a node, or NULL. */
const struct hm_dns_node *hm_dns_map_wildcard(const struct hm_dns_map *map,
                                              const struct hm_dns_node *encloser);
/* Finds the node of a name in lower-case wire form. NULL: there is none, or a DNAME above hides it.
 * It is valid until the reader's next quiescent state. */
const struct hm_dns_node *hm_dns_map_at(const struct hm_dns_map *map, struct hm_bytes name);

const struct hm_dns_name *hm_dns_zone_name(const struct hm_dns_zone *zone);

/* True if the zone is delegated to other servers. */
bool hm_dns_zone_is_delegated(const struct hm_dns_zone *zone);

/* The SOA record; NULL: the zone is delegated, or not ready to answer. */
const struct hm_dns_soa *hm_dns_zone_soa(const struct hm_dns_zone *zone);
/* The same for a query; also NULL if the query wants signatures and the zone is signed. `number`
 * becomes the zone's number in struct hm_dns_counters. */
const struct hm_dns_soa *hm_dns_zone_plain_soa(const struct hm_dns_zone *zone, bool dnssec_ok,
                                               unsigned *number);

struct hm_dns_image;
/* The signed image of the zone, for queries that want signatures; if the zone has no SOA record
 * here, for all queries. NULL: there is none. */
const struct hm_dns_image *hm_dns_zone_signed(const struct hm_dns_zone *zone);
struct hm_dnssec_signer;
/* The signer that makes proofs of absence during a query (compact denial); NULL: the image has all
 * proofs. */
const struct hm_dnssec_signer *hm_dns_zone_online(const struct hm_dns_zone *zone);

/* --- The writer: one thread, registered with urcu_qsbr; calls need it online ------------------ */

/* Permits another thread to become the writer: the next one that writes. */
void hm_dns_map_hand_over(struct hm_dns_map *map);

/* The records of one type at one name, while they are collected. All fields after `type` may be
 * 0. */
struct hm_dns_set {
    uint16_t type;
    /* Offset of the name in the data: 6 for SRV, 0 for NS; used only if addresses are added to
     * answers. */
    uint16_t target_offset;
    /* There are no `extra` records: the addresses of the name are looked up for each answer. */
    bool finds_addresses;
    uint16_t max; /* limit for one answer; 0: none */
    uint32_t ttl; /* seconds */
    uint32_t count;
    uint32_t preferred;
    struct hm_buf wire;
    struct hm_buf record_ends; /* uint32_t each */
    struct hm_buf extra;
    struct hm_buf extra_ends; /* uint32_t each */
};

/* Adds a record. Preferred records must be added before the others. `extra` comes from
 * hm_dns_extra_append, or is empty. A record is left out if its data exceed 65,535 bytes, or the
 * set with it 4 GiB. */
void hm_dns_set_add(struct hm_dns_set *set, struct hm_bytes rdata, bool preferred,
                    struct hm_bytes extra);
void hm_dns_set_fini(struct hm_dns_set *set);

/* Appends an additional record, whose owner is the name in the data of the record that it is added
 * to. */
void hm_dns_extra_append(struct hm_buf *extra, uint16_t type, uint32_t ttl, struct hm_bytes rdata);

/* Creates an empty map. */
struct hm_dns_map *hm_dns_map_new(void);
/* Frees the map with its zones and nodes in the background, after an RCU grace period. New readers
 * must not be able to find the map. */
void hm_dns_map_retire(struct hm_dns_map *map);
/* Retires the map, and waits 10 ms or more until all retired maps and replaced nodes are freed. The
 * last map must be freed this way, so that no RCU callback runs after the module is unloaded. */
void hm_dns_map_free(struct hm_dns_map *map);

/* Adds a zone, which answers SERVFAIL until it has an SOA record. One that is `delegated` to other
 * servers never gets any: queries are referred to the NS records at its apex. HM_EXISTS: it is
 * there already. Add parent zones before their children, and all zones before names. */
HM_MUST_USE enum hm_status hm_dns_map_add_zone(struct hm_dns_map *map,
                                               const struct hm_dns_name *apex, bool delegated,
                                               struct hm_dns_zone **out);

/* The numbers of zones for the counters, which a zone keeps for the life of the process. */
struct hm_dns_zone_numbers {
    struct hm_dns_name names[HM_DNS_COUNTED_ZONES];
    size_t count; /* 0, or at least HM_DNS_ZONE_FIRST */
};
/* Numbers the zones of a map, before readers use it. A zone has the same number in every map. */
void hm_dns_map_number_zones(struct hm_dns_map *map, struct hm_dns_zone_numbers *numbers);

struct hm_dns_soa_fields {
    struct hm_dns_name mname;
    struct hm_dns_name rname;
    uint32_t serial;
    uint32_t serial_base;            /* base of this zone, which is added to every serial */
    uint32_t refresh, retry, expire; /* seconds */
    uint32_t ttl;
    uint32_t negative_ttl;
};

/* Replaces the SOA record atomically. The serial becomes that of all zones of the map. */
void hm_dns_zone_set_soa(struct hm_dns_zone *zone, const struct hm_dns_soa_fields *fields);

/* Sets a new serial for all zones; each adds its base. */
void hm_dns_map_set_serial(struct hm_dns_map *map, uint32_t serial);

/* Replaces the signed image atomically, and takes over one reference to it. NULL: removes it. */
void hm_dns_zone_set_signed(struct hm_dns_zone *zone, struct hm_dns_image *image);
/* Sets the signer for compact denial; call this before hm_dns_zone_set_signed. `signer` must live
 * as long as the zone. */
void hm_dns_zone_set_online(struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer);

/* Replaces all records at `name` atomically. Without `sets` the name exists, but has no records.
 * HM_BAD_ARGUMENT, with nothing changed: the name belongs to another zone than `zone`. */
HM_MUST_USE enum hm_status hm_dns_map_put(struct hm_dns_map *map, struct hm_dns_zone *zone,
                                          const struct hm_dns_name *name,
                                          const struct hm_dns_set *sets, size_t count);

/* Removes a name, and empty non-terminals above it that are not needed any more. Does nothing for
 * unknown names and for the apex. */
void hm_dns_map_remove(struct hm_dns_map *map, struct hm_dns_zone *zone,
                       const struct hm_dns_name *name);

/* --- Any thread, after all zones were added --------------------------------------------------- */

/* The zone that a name belongs to, which is the longest one that it ends in; NULL: none. */
struct hm_dns_zone *hm_dns_map_zone_of(const struct hm_dns_map *map,
                                       const struct hm_dns_name *name);

/* The number of zones that were added to the map before this one. */
size_t hm_dns_zone_place(const struct hm_dns_zone *zone);

/* The number of names, including empty non-terminals. */
size_t hm_dns_map_name_count(const struct hm_dns_map *map);
/* The same of a zone, or of the image that it is answered from; and for how long it has had its
 * records, in seconds. */
size_t hm_dns_zone_name_count(const struct hm_dns_zone *zone, uint64_t *age_s);
