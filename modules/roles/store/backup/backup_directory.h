/* The files of the store in a backup directory:
 *
 *   store/DATASET.gz         a dump: the output of `hivemind store export`, compressed
 *   store/before/DATASET.gz  an earlier dump that was more than twice as large
 *   rows-of-DATASET          the progress of an unfinished import (restore_progress.h)
 *   deferred-DATASET         a restore has left the dataset to replicas that did not respond;
 *                            contains the replica count, or nothing
 *
 * A restore writes the last two files to HM_BACKUP_DIRECTORY, wherever its dumps are. */
#pragma once

#include <hivemind/base.h>

/* The directory of the daily backup (modules/commands/setup/backup.sh). */
#define HM_BACKUP_DIRECTORY "/var/backups/hivemind"
#define HM_PROGRESS_PREFIX  "rows-of-"
#define HM_DEFERRED_PREFIX  "deferred-"
#define HM_DUMP_SUFFIX      ".gz"

/* Dataset names in alphabetical order, without duplicates. */
struct hm_dataset_names {
    struct hm_name *items;
    size_t count;
};

/* Ignores an invalid name, which could be a path: any node can claim the store role. */
void hm_dataset_names_add(struct hm_dataset_names *names, struct hm_bytes name);
/* Adds the DATASET of each file PREFIX DATASET SUFFIX. Returns 0 or an errno value. */
int hm_dataset_names_add_files(struct hm_dataset_names *names, const char *directory,
                               const char *prefix, const char *suffix);
void hm_dataset_names_fini(struct hm_dataset_names *names);

/* Returns a formatted path, which `arena` owns. */
[[gnu::format(printf, 2, 3)]] const char *hm_backup_path(struct hm_arena *arena, const char *format,
                                                         ...);
/* Creates a directory and its parents, for the owner only. Returns 0 or an errno value. */
[[nodiscard]] int hm_backup_make_directory(const char *path);
/* Opens `path` with `flags`, and waits up to a minute for its exclusive lock. Returns the
 * descriptor, or -1 with errno set; EWOULDBLOCK means that the wait has timed out. */
[[nodiscard]] int hm_backup_lock(const char *path, int flags);
/* Returns the cause and the advice for an errno value of hm_backup_lock. */
const char *hm_backup_lock_failure(int error);

/* A file that replaces `path` only once it is complete and durable. */
struct hm_new_file {
    const char *path;
    struct hm_buf temporary_path; /* empty after the commit */
    int fd;
};

/* Each function returns 0 or an errno value. Call hm_new_file_fini even if the open has failed.
 * `path` must outlive the file. */
[[nodiscard]] int hm_new_file_open(struct hm_new_file *file, const char *path);
[[nodiscard]] int hm_new_file_commit(struct hm_new_file *file);
/* Closes the file, and deletes it unless it was committed. */
void hm_new_file_fini(struct hm_new_file *file);

/* Writes all bytes. Returns 0 or an errno value. */
[[nodiscard]] int hm_backup_write(int fd, struct hm_bytes bytes);
/* Replace a file atomically; a copy keeps the modification time. Return 0 or an errno value. */
[[nodiscard]] int hm_backup_replace_file(const char *path, struct hm_bytes content);
[[nodiscard]] int hm_backup_copy_file(const char *source, const char *path);
