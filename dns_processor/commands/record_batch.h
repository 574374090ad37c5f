/* Sends the static records of many names to a DNS node (import_requests.c), and reports those that
 * are not served. For `hivemind dns list` and `hivemind dns import`. */
#pragma once

#include "dns_processor/commands/commands.h"

struct hm_dns_name_list {
    struct hm_dns_list_name *items;
    size_t count;
};

/* Initialize by zeroing the struct and setting `cli` and `zone`. */
struct hm_dns_batch {
    struct hm_cli *cli;
    char zone[HM_DOMAIN_MAX + 1];
    struct hm_arena arena;
    struct hm_dns_name_list existing;  /* names that already have static records, sorted */
    struct hm_dns_name_list resulting; /* all names after the changes, sorted */
    struct hm_buf hidden;              /* one line per record that would not be served */
    uint64_t index;                    /* log index in the last reply */
};

/* Appends a name. The list borrows `name` and `records`. */
void hm_dns_name_list_add(struct hm_dns_name_list *names, struct hm_bytes name, uint64_t index,
                          struct hm_bytes records);

/* Commits the changes in as many requests as needed; after a failure, the earlier requests stay
 * committed. With `checks`, only validates the changes and extends `hidden`. Returns the exit code.
 */
int hm_dns_batch_send(struct hm_dns_batch *batch, const struct hm_dns_name_list *changes,
                      bool checks);
/* Adds the records of `names` that a delegation in `resulting` occludes to `hidden`. Returns the
 * exit code. */
int hm_dns_batch_find_occluded(struct hm_dns_batch *batch, const struct hm_dns_list_name *names,
                               size_t count);
/* Prints `hidden`. With `json`, also adds each line to the open JSON array. */
void hm_dns_batch_print_shadowed(struct hm_dns_batch *batch, bool json);
void hm_dns_batch_fini(struct hm_dns_batch *batch);

/* Prints the static records that are currently not served, with reasons. Returns the exit code. */
int hm_dns_command_print_shadowed(struct hm_cli *cli, const char *zone);
