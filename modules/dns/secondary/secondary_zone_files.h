/* Stores secondary zones in the `dns` subdirectory of the data directory. The files are written
 * by a dedicated thread, because the thread of hm_module_save_file also writes the Raft log, and
 * large zones would delay it. */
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
    _Atomic(hm_ms) ends_at; /* shutdown deadline for writes; 0 while running */
    /* Called in the node's thread when a write finishes. After HM_NO_SPACE or HM_IO, the
     * previous file is intact. */
    void (*written)(struct hm_module_ctx *ctx, const char *zone, enum hm_status status);
};

/* Starts the writer thread. Set `ctx` and `written` first. Without a data directory, as in the
 * simulator, storage is disabled. */
void hm_dns_secondary_files_start(struct hm_dns_secondary_files *files);

/* Reads the file of a zone. Call from the `start` hook. Returns false if the file is missing or
 * corrupt; corruption is logged. */
bool hm_dns_secondary_files_read(const struct hm_dns_secondary_files *files, const char *zone,
                                 struct hm_buf *out);

/* Removes the files of all zones that are not in `zones`, an index keyed by the hash of the
 * name. */
void hm_dns_secondary_files_prune(const struct hm_dns_secondary_files *files,
                                  const struct hm_index *zones);

/* Queues a write of `head` and the image, or the removal of the file if `image` is NULL. Returns
 * false if storage is disabled. */
bool hm_dns_secondary_files_write(struct hm_dns_secondary_files *files, const char *zone,
                                  struct hm_bytes head, const struct hm_dns_image *image);

/* Waits for queued writes, for at most two seconds plus the write in progress, and frees
 * `files`. */
void hm_dns_secondary_files_fini(struct hm_dns_secondary_files *files);
