/* Files of secondary zones, in the folder `dns` of the data directory. They have a thread of their
 * own: that of hm_module_keep also writes the replicated log, which large zones would delay. */
#pragma once

#include "core/base/hash_index.h"
#include "dns_processor/records/zone_image.h"
#include <hivemind/module.h>
#include <stdatomic.h>

/* A zeroed struct has no files, and writes none. */
struct hm_dns_secondary_files {
    struct hm_module_ctx *ctx;
    struct hm_dns_writer *writer;
    char *directory;
    _Atomic(hm_ms) ends_at; /* nothing is written from then on; 0: the node goes on */
    /* A write has ended, in the node's thread. After HM_NO_SPACE and HM_IO the former file is
     * there. */
    void (*written)(struct hm_module_ctx *ctx, const char *zone, enum hm_status status);
};

/* Sets `ctx` and `written` before. Without a data directory (a simulator) there are no files. */
void hm_dns_secondary_files_start(struct hm_dns_secondary_files *files);

/* Reads the file of a zone, in the hook `start`. False: there is none, or it is damaged, which is
 * logged. */
bool hm_dns_secondary_files_read(const struct hm_dns_secondary_files *files, const char *zone,
                                 struct hm_buf *out);

/* Removes files of other zones than these, which are indexed by the hash of their name. */
void hm_dns_secondary_files_sift(const struct hm_dns_secondary_files *files,
                                 const struct hm_index *zones);

/* Writes `head` and the image; without an image, removes the file. False: there are no
 * files. */
bool hm_dns_secondary_files_write(struct hm_dns_secondary_files *files, const char *zone,
                                  struct hm_bytes head, const struct hm_dns_image *image);

/* Waits for the files that are to be written, two seconds and one file at most. */
void hm_dns_secondary_files_fini(struct hm_dns_secondary_files *files);
