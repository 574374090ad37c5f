/* The kernel's neighbor tables, which map the addresses on local networks to link-layer addresses
 * (arp(7), RFC 4861). All network namespaces share one table for IPv4 and one for IPv6. While a
 * table has gc_thresh3 entries, the kernel drops packets to further neighbors. */
#pragma once

#include "core/io/os/interface_addresses.h"
#include "core/wire/message.h"

struct hm_neighbor_table {
    uint8_t family; /* 4 or 6 */
    uint32_t entry_count;
    uint32_t entries_max; /* gc_thresh3 */
};

/* Reads the table for `family`, which needs no privileges. Returns false, with `out` undefined, if
 * the kernel has no such table. */
HM_MUST_USE bool hm_neighbor_table_read(uint8_t family, struct hm_neighbor_table *out);
/* Returns the number of other machines among `members` that have an address of `family` in the
 * network of one of the local interfaces in `links`. */
size_t hm_neighbor_table_count_members(const struct hm_members_reply *members, uint8_t family,
                                       const struct hm_link_addr *links, size_t link_count);
/* Returns true if the table is nearly full, or if `member_count` neighbors would nearly fill the
 * table. Then appends the problem to `problem`, and one line of shell commands to `fix`. */
bool hm_neighbor_table_diagnose(const struct hm_neighbor_table *table, size_t member_count,
                                struct hm_buf *problem, struct hm_buf *fix);
