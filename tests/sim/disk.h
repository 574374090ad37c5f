/* The simulated disk of a node. Operations take time and can fail, the disk can be full, and a
 * power cut loses data that was not synced, by whole writes or by sectors. */
#pragma once

#include "core/effects/disk.h"
#include "tests/sim/world.h"

#define SIM_FILES_MAX   64
#define SIM_BATCHES_MAX 2

struct sim_file {
    struct hm_disk_file seen; /* the content that a read returns */
    struct hm_bytes safe;     /* the content that survives a power cut */
    size_t dirty_start;       /* the two contents are equal before this offset */
    size_t dirty_end;
};

/* Called when a batch completes, with its context, number and status. */
typedef void sim_disk_done(void *context, uint64_t number, enum hm_status status);

struct sim_batch {
    struct hm_disk_op *ops; /* owns its bytes; NULL: a free slot */
    size_t op_count;
    uint64_t number;
    uint64_t generation; /* completions from earlier generations are ignored */
};

struct sim_disk {
    struct sim_world *world;
    sim_disk_done *done;
    void *context;
    struct sim_file files[SIM_FILES_MAX];
    size_t file_count;
    struct sim_batch batches[SIM_BATCHES_MAX]; /* in flight */
    uint64_t generation;                       /* generation of the last batch */
    hm_ms latency_min;
    hm_ms latency_max;
    uint32_t error_permille;
    bool full;       /* nothing new can be allocated */
    bool unreadable; /* reads fail at startup, so the start must be retried */
    uint64_t synced;
    uint64_t renamed;
    struct hm_disk_source source; /* for reads by a running process */
};

/* A snapshot of a disk. A zeroed struct is an empty snapshot. */
struct sim_image {
    struct hm_disk_file files[SIM_FILES_MAX]; /* own their contents */
    size_t count;
};

void sim_disk_init(struct sim_disk *disk, struct sim_world *world, sim_disk_done *done,
                   void *context);
void sim_disk_fini(struct sim_disk *disk);
/* Submits a copy of a batch. Up to SIM_BATCHES_MAX batches are in flight, and complete in any
 * order. */
void sim_disk_submit(struct sim_disk *disk, const struct hm_disk_op *ops, size_t count,
                     uint64_t number);
/* Returns the content of a file that would survive a power cut, or NULL if the file does not
 * exist. */
const struct hm_bytes *sim_disk_safe(struct sim_disk *disk, const char *name);
/* Performs the operations immediately. No process may be using the disk. */
HM_MUST_USE enum hm_status sim_disk_do(struct sim_disk *disk, const struct hm_disk_op *ops,
                                       size_t count);
/* Simulates a process crash: only a prefix of each batch in flight is performed. With `power`,
 * all unsynced data is lost or torn. */
void sim_disk_crash(struct sim_disk *disk, bool power);
/* Discards the batches in flight, so that a following crash performs none of their operations. */
void sim_disk_lose(struct sim_disk *disk);
void sim_disk_wipe(struct sim_disk *disk);
/* Takes a snapshot, as of a running virtual machine. Replaces the previous content of `out`. */
void sim_disk_copy(const struct sim_disk *disk, struct sim_image *out);
/* Rolls the disk back to a snapshot. No process may be using the disk. */
void sim_disk_set_back(struct sim_disk *disk, const struct sim_image *image);
void sim_image_fini(struct sim_image *image);
/* Renames the file `old_name`, and deletes all other files except those in the NULL-terminated list
 * `stay`. */
void sim_disk_put_aside(struct sim_disk *disk, const char *old_name, const char *name,
                        const char *const *stay);
/* Syncs all files and returns them as a starting node reads them, unless the disk is
 * `unreadable`. The result is valid until the disk changes. */
size_t sim_disk_read(struct sim_disk *disk, struct hm_disk_file files[SIM_FILES_MAX]);
