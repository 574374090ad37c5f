/* Validates and applies a change to the static records at one name. `hivemind dns add`, imports
 * and dynamic updates (RFC 2136) share these rules. */
#pragma once

#include "dns_processor/role/subsystems.h"

struct hm_dns_name_change {
    /* Set by the caller. `arena` holds everything that the struct points to. */
    struct hm_dns *dns;
    const struct hm_records *records;
    struct hm_arena *arena;

    const char *zone;
    struct hm_dns_name zone_name;
    struct hm_dns_name name;
    char text[HM_DNS_NAME_TEXT_BYTES];     /* the full name */
    struct hm_bytes key;                   /* key of the name's record */
    const struct hm_module_record *record; /* the name's committed record; NULL: none */
    struct hm_dns_static_records own;      /* static records being edited */
    struct hm_dns_static_records file;     /* records from the zone's configuration */
    /* Set if the caller knows that the cluster does not use the name. Skips that check. */
    bool is_free;

    bool is_answered; /* the record already exists; check only whether the cluster shadows it */

    /* The record to add. */
    uint16_t type;
    uint32_t ttl;
    struct hm_bytes rdata;

    struct hm_buf why; /* reason for a rejection; the caller frees it */
};

/* Returns true if `zone` is a committed zone, or a reverse zone of a committed zone (the
 * `reverse` setting). */
bool hm_dns_accepts_records(const struct hm_module_ctx *ctx, const char *zone);

/* Starts a change from a zone and a name in presentation format. If this function or a function
 * below fails, `why` contains the reason. */
enum hm_status hm_dns_name_change_read(struct hm_dns_name_change *change, struct hm_bytes zone,
                                       struct hm_bytes name);
/* Starts a change after the caller has set `zone`, `zone_name` and `name` to valid values. */
void hm_dns_name_change_begin(struct hm_dns_name_change *change);

/* Checks that the record type is allowed in static records and that the data is valid. Converts
 * names in the data to lower case. */
enum hm_status hm_dns_name_change_check_data(struct hm_dns_name_change *change);
/* Adds a validated record, unless the rules forbid it at this name or it would never be served. */
enum hm_status hm_dns_name_change_add(struct hm_dns_name_change *change);
/* Checks the zone's limits: that `size` bytes of records fit at this name, and that a new name
 * does not raise the number of names above `names_max`. */
enum hm_status hm_dns_name_change_check_room(struct hm_dns_name_change *change, size_t size,
                                             size_t names_max);

/* Returns true if records of this type at a name are shadowed by the cluster or by other
 * records, and appends the reason to `why` without a final period. Set `is_answered` for records
 * that already exist, including zone file records: then only the cluster's records are
 * considered. */
bool hm_dns_name_change_hidden(struct hm_dns *dns, struct hm_bytes zone, struct hm_bytes name,
                               uint16_t type, bool is_answered, struct hm_buf *why);
/* Returns true if a DNAME record in the zone occludes a name of the cluster, and appends the
 * reason to `why` without a final period. */
bool hm_dns_name_is_below_dname(struct hm_dns *dns, const char *zone, struct hm_bytes name,
                                struct hm_buf *why);
