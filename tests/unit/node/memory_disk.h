/* A data directory in memory, whose writes can fail. A zeroed struct disk is empty. */
#pragma once

#include "core/effects/disk.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define FILES_MAX 16

struct disk {
    struct hm_disk_file files[FILES_MAX];
    struct hm_buf contents[FILES_MAX];
    size_t count;
    size_t batches;
    size_t fails_at; /* number of the batch that fails; 0: none */
};

static inline struct hm_buf *file_of(struct disk *disk, const char *name)
{
    for (size_t i = 0; i < disk->count; i++) {
        if (strcmp(disk->files[i].name, name) == 0) {
            return &disk->contents[i];
        }
    }
    assert_true(disk->count < FILES_MAX);
    snprintf(disk->files[disk->count].name, HM_DISK_FILE_BYTES_MAX, "%s", name);
    return &disk->contents[disk->count++];
}

static inline void remove_file(struct disk *disk, const char *name)
{
    struct hm_buf *content = file_of(disk, name);
    size_t at = (size_t)(content - disk->contents);
    hm_buf_fini(content);
    disk->count--;
    disk->files[at] = disk->files[disk->count];
    disk->contents[at] = disk->contents[disk->count];
    disk->contents[disk->count] = (struct hm_buf){0};
}

static inline enum hm_status do_ops(void *context, const struct hm_disk_op *ops, size_t count)
{
    struct disk *disk = context;
    if (++disk->batches == disk->fails_at) {
        return HM_NO_SPACE;
    }
    for (size_t i = 0; i < count; i++) {
        if (ops[i].kind == HM_DISK_REMOVE) {
            remove_file(disk, ops[i].file);
            continue;
        }
        struct hm_buf *content = file_of(disk, ops[i].file);
        if (ops[i].kind == HM_DISK_RENAME) {
            struct hm_buf *to = file_of(disk, ops[i].to);
            hm_buf_clear(to);
            hm_buf_append(to, content->data, content->size);
            remove_file(disk, ops[i].file);
        } else if (ops[i].kind == HM_DISK_ALLOCATE) {
            memset(hm_buf_extend(content, (size_t)ops[i].size), 0, (size_t)ops[i].size);
        } else if (ops[i].kind == HM_DISK_WRITE) {
            assert_true(ops[i].offset + ops[i].bytes.size <= content->size);
            memcpy(content->data + ops[i].offset, ops[i].bytes.data, ops[i].bytes.size);
        } else if (ops[i].kind == HM_DISK_REPLACE) {
            hm_buf_clear(content);
            hm_buf_append(content, ops[i].bytes.data, ops[i].bytes.size);
        }
    }
    return HM_OK;
}

static inline const struct hm_disk_file *files_of(struct disk *disk)
{
    for (size_t i = 0; i < disk->count; i++) {
        disk->files[i].content = hm_buf_view(&disk->contents[i]);
    }
    return disk->files;
}

static inline void end_disk(struct disk *disk)
{
    for (size_t i = 0; i < disk->count; i++) {
        hm_buf_fini(&disk->contents[i]);
    }
}
