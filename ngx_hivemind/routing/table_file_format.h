/* The file that persists the routing table across restarts and upgrades: a snapshot of all
 * routes, followed by a journal of changes. The last entry for a key wins. The file is rewritten
 * when the journal outgrows the table. */
#pragma once

#include "ngx_hivemind/routing/table/table_writer.h"

/* Zero-initialize and set `path`. */
struct hm_table_file {
    const char *path; /* path of the file; not owned */
    /* For reading: how far it was read. Another process may append to the file. */
    bool reading;
    int read_fd;
    uint64_t read_bytes;
    uint32_t boot;                 /* the current hm_route_boot; the caller sets it */
    struct hm_route_keys withheld; /* the services that were not loaded; see expired_routes.h */
    /* For writing. */
    bool writing;
    int write_fd;
    uint64_t snapshot_bytes; /* size of the snapshot at the start of the file */
    uint64_t bytes;
    struct hm_buf changes;     /* data for the next write to append */
    struct hm_buf replacement; /* content of the replacement file; empty: no rewrite */
};

/* Applies to the table what was written since the last call: the whole file at first, later what
 * another process has added. HM_NOT_FOUND: there is no file. HM_DAMAGED: the rest of the file is
 * invalid. HM_STALE: a newer release wrote it. HM_DENIED, HM_IO: with errno. */
HM_MUST_USE enum hm_status hm_table_file_read(struct hm_table_file *file, struct hm_writer *writer);

/* Collects the current version of each changed route for the next write, and the whole table if the
 * file must be rewritten. Returns the number of bytes to write. */
size_t hm_table_file_collect(struct hm_table_file *file, struct hm_writer *writer);

/* Returns the pause after a write of `size` bytes. It is proportional to the size, so that frequent
 * changes of a large service do not wear out the disk, and small changes are saved immediately. */
hm_ms hm_table_file_pause_ms(size_t size);

/* Writes the collected data. May run on another thread, because the disk may be slow. A failure
 * (HM_DENIED, HM_NO_SPACE, HM_IO, with errno) leaves an older but valid file, and the next call
 * rewrites the whole table. */
HM_MUST_USE enum hm_status hm_table_file_write(struct hm_table_file *file);

void hm_table_file_close(struct hm_table_file *file);
