/* Converts the records of a zone file or transfer to static records (static_records.h). Skips the
 * records that the cluster's DNS servers generate. */
#pragma once

#include "core/conf/error_list.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/wire/name.h"

/* Limit for one zone, including all included files. */
#define HM_DNS_ZONE_FILE_BYTES_MAX (64u << 20)

/* A record from a zone file, a transfer or the configuration. */
struct hm_dns_file_record {
    struct hm_conf_origin at; /* position in the file */
    struct hm_dns_name name;
    uint16_t type;
    uint32_t ttl; /* seconds */
    /* Names in the data are in lower case and not compressed; valid during the call. */
    struct hm_bytes rdata;
};

struct hm_dns_content_record;

/* Initialize by zeroing the struct and setting `zone`. The next three fields are optional
 * inputs. */
struct hm_dns_content {
    struct hm_dns_name zone;
    bool accepts_all;      /* skip nothing: the records were written for this zone */
    bool has_servers;      /* keep the apex NS records */
    size_t bytes_max;      /* records are skipped once `bytes` exceeds this; 0: no limit */
    size_t bytes;          /* size of the records' data */
    struct hm_arena arena; /* holds the data of the fields below */
    struct hm_dns_content_record *records;
    size_t record_count;
    bool has_serial;
    uint32_t serial;              /* serial of the SOA record */
    size_t apex_ns;               /* number of skipped apex NS records */
    size_t signatures;            /* number of skipped DNSSEC records */
    size_t out_of_zone_count;     /* number of records outside the zone, skipped as in BIND */
    size_t addresses;             /* number of records whose target is an IP address */
    size_t external_target_count; /* number of aliases and delegations that leave the zone */
    size_t shortened;             /* number of records whose TTL was reduced to a week */
    bool has_dname;
    bool is_alias;                  /* the apex has a DNAME record */
    size_t below_dname;             /* number of skipped names below a DNAME */
    struct hm_dns_list_name *names; /* sorted; set by hm_dns_content_finish */
    size_t name_count;
};

/* Adds a copy of a record. For hm_dns_file_reader.deliver; `context` is the struct hm_dns_content.
 */
void hm_dns_content_add_record(void *context, const struct hm_dns_file_record *record,
                               struct hm_conf_errors *errors);
/* Makes `names` from the records. Adds an error for each name whose records are not allowed
 * together. */
void hm_dns_content_finish(struct hm_dns_content *content, struct hm_conf_errors *errors);
void hm_dns_content_fini(struct hm_dns_content *content);

/* Compares two struct hm_dns_list_name by name, for qsort and bsearch. */
int hm_dns_compare_list_names(const void *left, const void *right);
