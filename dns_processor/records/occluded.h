/* Detects occluded records, which are never served because they are at or below a delegation
 * (RFC 1034, section 4.3.2) or below a DNAME (RFC 6672, section 2.4). */
#pragma once

#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/name.h"

/* Callbacks that read the records of a zone. */
struct hm_dns_zone_records {
    void *context;
    /* Loads the records of a name relative to the zone. Returns false if there are none. */
    bool (*find)(void *context, const char *name, struct hm_arena *arena,
                 struct hm_dns_static_records *out);
    /* Returns true if `name` is the target of an NS record. If NULL, every address counts as
     * glue. */
    bool (*is_server)(void *context, const struct hm_dns_name *name);
};

/* Returns true if a record of `type` at `name` would be occluded, and appends the reason to
 * `why` without a final period. */
bool hm_dns_is_occluded(const struct hm_dns_zone_records *records, const struct hm_dns_name *zone,
                        const struct hm_dns_name *name, uint16_t type, struct hm_buf *why);
/* Like hm_dns_is_occluded, but appends "NAME TYPE: reason". */
bool hm_dns_report_occluded(const struct hm_dns_zone_records *records,
                            const struct hm_dns_name *zone, const struct hm_dns_name *name,
                            uint16_t type, struct hm_buf *out);
