/* Converts the records of a zone file or transfer to the form of added records (added_records.h).
 * Leaves out the records that the DNS servers of the cluster make themselves. */
#pragma once

#include "dns_processor/records/parse_zone_file.h"
#include "dns_processor/wire/messages.h"

struct hm_dns_content_record;

/* A zeroed struct is valid, and empty, but for `zone`. The caller may set the next three, too. */
struct hm_dns_content {
    struct hm_dns_name zone;
    bool takes_all;        /* none is left out: a person has written them for this zone */
    bool has_servers;      /* NS records of the zone itself are taken, too */
    size_t bytes_max;      /* limit for `bytes`, behind which records are left out; 0: none */
    size_t bytes;          /* size of the records' data */
    struct hm_arena arena; /* holds the data of the fields below */
    struct hm_dns_content_record *records;
    size_t record_count;
    bool has_serial;
    uint32_t serial;   /* serial of the SOA record */
    size_t apex_ns;    /* number of NS records of the zone itself, which are left out */
    size_t signatures; /* number of DNSSEC records, which are left out */
    size_t outside;    /* number of records outside the zone, left out as BIND does */
    size_t addresses;  /* number of records that lead to an address, where a name belongs */
    size_t leaving;    /* number of aliases and delegations that leave the zone */
    size_t shortened;  /* number of records whose TTL was reduced to a week */
    bool has_dname;
    bool is_alias;                  /* the zone's own name has a DNAME record */
    size_t below_dname;             /* names below a DNAME record, left out */
    struct hm_dns_list_name *names; /* sorted; set by hm_dns_content_finish */
    size_t name_count;
};

/* Adds a copy of a record. For hm_dns_file_reader.take; `context` is the struct hm_dns_content. */
void hm_dns_content_take(void *context, const struct hm_dns_file_record *record,
                         struct hm_conf_errors *errors);
/* Makes `names` from the records. Adds an error for each name whose records are not allowed
 * together. */
void hm_dns_content_finish(struct hm_dns_content *content, struct hm_conf_errors *errors);
void hm_dns_content_fini(struct hm_dns_content *content);

/* Compares two of struct hm_dns_list_name, in the order of `names`, as for qsort. */
int hm_dns_compare_list_names(const void *left, const void *right);
