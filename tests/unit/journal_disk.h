/* A simulated disk for a journal. The disk can fill up, lose writes and be corrupted. */
#pragma once

#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/log/journal/journal.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define DISK_FILES_MAX    64
#define DISK_SECTOR_BYTES 64u /* small, so that records tear in many places */

struct disk {
    struct hm_disk_file files[DISK_FILES_MAX];
    size_t count;
    uint64_t room; /* bytes that may still be allocated */
    size_t ops;    /* operations performed so far */
    size_t renames;
    size_t allocations;
};

struct hm_disk_file *disk_find(struct disk *disk, const char *name);
struct hm_disk_file *disk_create(struct disk *disk, const char *name, size_t size);
void disk_remove(struct disk *disk, const char *name);
void disk_copy(struct disk *to, const struct disk *from);
void disk_fini(struct disk *disk);
uint8_t *disk_bytes(struct hm_disk_file *file);
/* Performs a write. With `torn`, each sector is randomly written or skipped. */
void disk_write(struct disk *disk, const struct hm_disk_op *op, struct hm_random *torn);
enum hm_status disk_do(struct disk *disk, const struct hm_disk_op *op);
/* Performs all pending operations of the journal. Returns how far the journal is durable. */
uint64_t disk_run(struct hm_journal *journal, struct disk *disk);
