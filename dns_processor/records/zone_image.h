/* A zone image: an immutable, reference-counted snapshot of all records of a zone at one serial.
 * Used for transfers, DNSSEC and exports. Names are in canonical order (RFC 4034, section 6.1).
 * A change creates a new image that shares all unchanged nodes with the old image. A slow
 * transfer that holds an old image therefore needs little memory, and the cost of comparing two
 * images is proportional to their difference.
 *
 * Any thread may hold, read and release an image. */
#pragma once

#include "dns_processor/wire/packet.h"

/* All records of one type at one name (an RRset). */
struct hm_dns_image_set {
    uint16_t type;
    uint32_t ttl;   /* seconds */
    uint32_t count; /* number of records; at least 1 */
    /* Canonical data: names in lower case and not compressed; sorted, without duplicates. */
    const struct hm_bytes *rdata;
};

/* Returns true if two sets have the same type, TTL and data. */
bool hm_dns_image_set_equal(const struct hm_dns_image_set *a, const struct hm_dns_image_set *b);

/* All records of one name. */
struct hm_dns_image_name {
    struct hm_bytes name; /* wire form in lower case, as hm_dns_name_bytes gives it */
    uint32_t set_count;   /* number of `sets`; in a change, 0 removes the name */
    const struct hm_dns_image_set *sets; /* ordered by type; without the SOA record */
};

/* Returns the RRset of `type`, or NULL if there is none or `name` is NULL. */
static inline const struct hm_dns_image_set *
hm_dns_image_find_set(const struct hm_dns_image_name *name, uint16_t type)
{
    for (uint32_t i = 0; name && i < name->set_count; i++) {
        if (name->sets[i].type == type) {
            return &name->sets[i];
        }
    }
    return NULL;
}

/* Returns records [`first`, `end`) of a set in an image, in wire format. Their owner name is a
 * compression pointer to the question, so they can be copied directly into a response. */
static inline struct hm_bytes hm_dns_image_records(const struct hm_dns_image_set *set,
                                                   uint32_t first, uint32_t end)
{
    const uint8_t *at = set->rdata[first].data - HM_DNS_RR_HEAD;
    const struct hm_bytes *last = &set->rdata[end - 1];
    return (struct hm_bytes){at, (size_t)(last->data + last->size - at)};
}

struct hm_dns_image;

/* Makes the image of an empty zone. `soa` is the data of its SOA record, which also has the serial.
 * The caller owns one reference. */
struct hm_dns_image *hm_dns_image_new(const struct hm_dns_name *apex, struct hm_bytes soa,
                                      uint32_t soa_ttl);
/* Creates an image from `before`. Each of `changes` replaces all records of its name. Changes
 * may be in any order and are copied; the last change to a name wins. The caller owns one
 * reference to the result and keeps its reference to `before`. */
struct hm_dns_image *hm_dns_image_change(const struct hm_dns_image *before, struct hm_bytes soa,
                                         uint32_t soa_ttl, const struct hm_dns_image_name *changes,
                                         size_t count);
/* Like hm_dns_image_change, but `before` may be NULL for an empty zone. */
struct hm_dns_image *hm_dns_image_make(const struct hm_dns_name *apex,
                                       const struct hm_dns_image *before, struct hm_bytes soa,
                                       uint32_t soa_ttl, const struct hm_dns_image_name *changes,
                                       size_t count);
/* Adds a reference; returns `image`. */
struct hm_dns_image *hm_dns_image_hold(const struct hm_dns_image *image);
/* Drops a reference; the last one frees the image. NULL is allowed. */
void hm_dns_image_release(struct hm_dns_image *image);

const struct hm_dns_name *hm_dns_image_apex(const struct hm_dns_image *image);
uint32_t hm_dns_image_serial(const struct hm_dns_image *image);
/* Returns the RDATA of the SOA record, and sets `ttl` to its TTL. */
struct hm_bytes hm_dns_image_soa(const struct hm_dns_image *image, uint32_t *ttl);
/* Returns the number of names with records. The apex is included only if it has records other
 * than SOA. */
size_t hm_dns_image_name_count(const struct hm_dns_image *image);

/* Returns the records of a name, or NULL if it has none or only NSEC3 records (see
 * hm_dns_image_hashed). The results of all lookup functions are valid for the lifetime of the
 * image. */
const struct hm_dns_image_name *hm_dns_image_find(const struct hm_dns_image *image,
                                                  struct hm_bytes name);
/* Returns the records of the apex in constant time, or NULL if it has none. */
const struct hm_dns_image_name *hm_dns_image_top(const struct hm_dns_image *image);
/* Returns the first name after `name` in canonical order, or NULL. `name` need not exist; an
 * empty `name` selects the first name. NSEC3 owner names come after all other names. */
const struct hm_dns_image_name *hm_dns_image_next(const struct hm_dns_image *image,
                                                  struct hm_bytes name);
/* Returns the last name before `name`, or NULL. An empty `name` selects the last name. Ignores
 * NSEC3 owner names. */
const struct hm_dns_image_name *hm_dns_image_previous(const struct hm_dns_image *image,
                                                      struct hm_bytes name);

/* The result of hm_dns_image_look_up: everything needed to answer a query for a name in the
 * zone. */
struct hm_dns_image_match {
    const struct hm_dns_image_name *at; /* the name itself; NULL: it has no records */
    /* The highest delegation at or above the name; NULL: none. */
    const struct hm_dns_image_name *cut;
    /* The closest encloser: the longest existing name at or above the query name, including
     * empty non-terminals. */
    struct hm_bytes encloser;
};
void hm_dns_image_look_up(const struct hm_dns_image *image, struct hm_bytes name,
                          struct hm_dns_image_match *found);

/* Returns the NSEC3 owner name that equals `name`, or else its predecessor in the circular NSEC3
 * chain. With `before`, always returns the predecessor. */
const struct hm_dns_image_name *hm_dns_image_hashed(const struct hm_dns_image *image,
                                                    struct hm_bytes name, bool before);

/* Maximum depth of the trie, which has at most one node per key symbol. */
#define HM_DNS_IMAGE_DEPTH_MAX 768u

/* Iterates over the names at which two images differ, in canonical order, ignoring the SOA record.
 * `before` may be NULL, for an empty zone: then these are all names, and each costs less than with
 * hm_dns_image_next. */
struct hm_dns_image_walk {
    struct hm_dns_image_span {
        struct hm_dns_image_node *const *at;
        struct hm_dns_image_node *const *end;
    } spans[2][HM_DNS_IMAGE_DEPTH_MAX];
    size_t depth[2];
    const struct hm_dns_image *images[2];
    bool hashed; /* the walk has reached the NSEC3 owner names */
};
void hm_dns_image_walk_begin(struct hm_dns_image_walk *walk, const struct hm_dns_image *before,
                             const struct hm_dns_image *after);
/* Returns the next differing name, or false at the end. `*before` or `*after` is NULL if only
 * the other image has the name. */
bool hm_dns_image_walk_next(struct hm_dns_image_walk *walk, const struct hm_dns_image_name **before,
                            const struct hm_dns_image_name **after);
