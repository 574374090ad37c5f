/* Collects the records of a zone transfer, and makes an image of them (zone_image.h). */
#pragma once

#include "dns_processor/records/zone_image.h"

#include <hivemind/base.h>

struct hm_dns_received_record;

/* Initialize by zeroing the struct and setting `zone`. */
struct hm_dns_received_zone {
    struct hm_dns_name zone;
    struct hm_arena arena;
    struct hm_bytes soa; /* data of the SOA record; empty: it was not received yet */
    uint32_t soa_ttl;
    struct hm_dns_received_record *records;
    size_t count;
    size_t bytes;
};

/* Adds a record, or removes it (`removes`), in the order of the transfer. Copies the data, which
 * must be valid for its type. Ignores records outside the zone. */
void hm_dns_received_zone_add(struct hm_dns_received_zone *received, const struct hm_dns_name *name,
                              uint16_t type, uint32_t ttl, struct hm_bytes rdata, bool removes);

/* Builds an image by applying the collected changes to `before`, or from the collected records
 * alone if `before` is NULL. The caller owns one reference. Returns NULL and sets `why` if the
 * changes do not apply to `before` or the zone is invalid. */
struct hm_dns_image *hm_dns_received_zone_image(struct hm_dns_received_zone *received,
                                                const struct hm_dns_image *before,
                                                const char **why);
void hm_dns_received_zone_fini(struct hm_dns_received_zone *received);

/* ---- on disk ---- */

/* Encodes an image for a file. */
void hm_dns_image_write(const struct hm_dns_image *image, struct hm_buf *out);
/* Decodes a file written by hm_dns_image_write. The caller owns one reference. Returns NULL if
 * the data is invalid. */
struct hm_dns_image *hm_dns_image_read(const struct hm_dns_name *zone, struct hm_bytes bytes);
