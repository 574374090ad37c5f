/* The committed content of zone files (source `file`). The names and their records are packed into
 * blocks, each a record of scope dns.zone_files with the key "ZONE GENERATION NAME", where NAME is
 * the first name in the block. The zone's option `file` has the current generation, so that one
 * write switches to a new content. */
#pragma once

#include "dns_processor/records/zone_content.h"
#include <hivemind/module.h>

#define HM_DNS_SCOPE_FILES "dns.zone_files"

#define HM_DNS_BLOCK_BYTES_MAX                                        \
    32768u /* maximum size of a block, unless a single name is larger \
            */
#define HM_DNS_GENERATION_BYTES sizeof("0123456789abcdef")

/* The blocks of a zone file. A zeroed struct is valid, and empty. */
struct hm_dns_blocks {
    struct hm_arena arena;
    struct {
        struct hm_bytes first; /* first name in the block */
        struct hm_bytes value;
    } *items;
    size_t count;
    size_t bytes;
    char generation[HM_DNS_GENERATION_BYTES]; /* hash of the content */
};

void hm_dns_blocks_pack(const struct hm_dns_content *content, struct hm_dns_blocks *out);
void hm_dns_blocks_fini(struct hm_dns_blocks *blocks);
struct hm_bytes hm_dns_block_key(struct hm_arena *arena, const char *zone, const char *generation,
                                 struct hm_bytes name);

/* Precedence of the zone file relative to static records. */
enum hm_dns_file_order {
    HM_DNS_FILE_NONE, /* the zone has no file */
    HM_DNS_FILE_LAST,
    HM_DNS_FILE_FIRST,
    HM_DNS_FILE_ALONE, /* static records are not used */
};

/* The value of the option `file`: "GENERATION ORDER". */
struct hm_dns_file_option {
    enum hm_dns_file_order order;
    char generation[HM_DNS_GENERATION_BYTES];
};
void hm_dns_file_option_write(const struct hm_dns_file_option *option, struct hm_buf *out);
/* Reads the committed option. The order is HM_DNS_FILE_NONE if there is none, or if it is
 * invalid. */
struct hm_dns_file_option hm_dns_file_option_of(const struct hm_records *records, const char *zone);

/* Finds the records at a name, which is relative to the zone, for hm_dns_static_read. Returns false
 * if there are none. `option` is the zone's committed option. */
bool hm_dns_blocks_find(const struct hm_records *records, const char *zone,
                        const struct hm_dns_file_option *option, struct hm_bytes name,
                        struct hm_bytes *value);

/* Iterates over all names of the committed content, in order. */
struct hm_dns_blocks_walk {
    const struct hm_records *records;
    const char *zone;
    struct hm_dns_file_option option;
    size_t next_index; /* index of the next block */
    struct hm_reader block;
};
void hm_dns_blocks_walk_begin(struct hm_dns_blocks_walk *walk, const struct hm_records *records,
                              const char *zone);
bool hm_dns_blocks_walk_next(struct hm_dns_blocks_walk *walk, struct hm_bytes *name,
                             struct hm_bytes *value);
