/* The records of a hosts file, as an immutable table that any number of threads may search. */
#pragma once

#include <hivemind/base.h>

/* Maximum number of records; bounds the time for which a reload blocks the node. */
#define HM_HOSTS_RECORDS_MAX 50000u

struct hm_hosts_record {
    struct hm_bytes name; /* owner name in wire format and lower case */
    uint16_t type;        /* A, AAAA or PTR */
    struct hm_bytes data;
};

struct hm_hosts_table {
    struct hm_hosts_record *records; /* sorted, without duplicates */
    size_t count;
    size_t invalid_lines;      /* lines with an invalid address, an invalid name or no name */
    size_t first_invalid_line; /* line number, counted from 1; 0: all lines are valid */
    const char *cause;         /* why that line is invalid; static; NULL: all lines are valid */
    bool has_wrong_encoding;   /* no line could be read */
    struct hm_arena arena;     /* owns the names and the data */
};

/* Parses the untrusted text of a hosts file (hosts(5)). Each name gets an A or AAAA record, and
 * each address gets a PTR record to the first name of its line. Invalid addresses and names are
 * skipped and counted. Returns NULL if the file has more than HM_HOSTS_RECORDS_MAX records. The
 * table does not point into `text`. Free it with hm_hosts_table_free, which accepts NULL. */
struct hm_hosts_table *hm_hosts_table_parse(struct hm_bytes text);
void hm_hosts_table_free(struct hm_hosts_table *table);

/* Returns the number of records at `name`, and points `first` to the first of these records. */
size_t hm_hosts_table_find(const struct hm_hosts_table *table, struct hm_bytes name,
                           const struct hm_hosts_record **first);
/* Returns true if there is a record at `name` or at a name below it. */
bool hm_hosts_table_has_subtree(const struct hm_hosts_table *table, struct hm_bytes name);
