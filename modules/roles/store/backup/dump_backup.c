#include "modules/roles/store/backup/dump_backup.h"
#include "modules/roles/store/backup/backup_directory.h"
#include "modules/roles/store/backup/progress_line.h"
#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/cli/row_listing.h"

#include <hivemind/system.h>

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <zlib.h>

/* Any node can claim the store role, list datasets, and send rows indefinitely. Each dataset gets
 * half of the remaining time. */
static constexpr hm_ms BACKUP_MS = 6 * 3'600'000;
/* The space to keep free, because the control plane's log may be on the same disk. */
static constexpr uint64_t RESERVE_BYTES = UINT64_C(1) << 30;
/* A dump is deleted on the day after its week. */
static constexpr time_t RETENTION_S = 8 * 86'400;

#define DISK_IS_FULL "the disk has less than 1 GiB free"

/* One run of the command. */
struct backup {
    struct hm_cli *cli;
    struct hm_arena arena;
    const char *directory;
    const char *dumps;         /* its subdirectory store */
    const char *earlier_dumps; /* store/before */
    struct hm_dataset_names datasets;
    struct hm_dataset_names unfinished; /* the datasets with a progress file */
    hm_ms deadline;
};

/* The dump of one dataset, while it is written. */
struct writer {
    const struct hm_name *dataset;
    struct hm_new_file file;
    gzFile stream;
    uint64_t bytes_max;
    hm_ms deadline;
    uint64_t row_count;
    const char *failure; /* null: none */
    struct hm_progress_line terminal;
};

static void backup_fini(struct backup *backup)
{
    hm_dataset_names_fini(&backup->datasets);
    hm_dataset_names_fini(&backup->unfinished);
    hm_arena_fini(&backup->arena);
}

/* ---- one dump ---- */

static bool write_lines(void *context, struct hm_bytes lines, size_t row_count)
{
    struct writer *writer = context;
    if (lines.size && gzwrite(writer->stream, lines.data, (unsigned)lines.size) == 0) {
        writer->failure = strerror(errno);
    } else if ((uint64_t)gzoffset(writer->stream) > writer->bytes_max) {
        writer->failure = DISK_IS_FULL;
    } else if (hm_now_ms() > writer->deadline) {
        writer->failure = "the export has exceeded its share of the backup's six hours";
    }
    writer->row_count += row_count;
    hm_progress_line_show(&writer->terminal, "saving dataset %s: %" PRIu64 " rows",
                          writer->dataset->text, writer->row_count);
    return !writer->failure;
}

/* Writes all rows to the open file. Returns an exit code for a failed request, and sets
 * `writer->failure` for any other failure. */
static int export_rows(struct hm_cli *cli, struct writer *writer)
{
    struct statvfs disk;
    int fd =
        fstatvfs(writer->file.fd, &disk) == 0 ? fcntl(writer->file.fd, F_DUPFD_CLOEXEC, 0) : -1;
    writer->stream = fd < 0 ? nullptr : gzdopen(fd, "wb1");
    if (!writer->stream) {
        writer->failure = strerror(errno);
        hm_close(fd);
        return 0;
    }
    const uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    writer->bytes_max = free_bytes - hm_min(free_bytes, RESERVE_BYTES);
    struct hm_store_read read = {.dataset = *writer->dataset, .max_count = HM_STORE_READ_IN_PARTS};
    HM_LOCAL(hm_buf, version);
    int code =
        hm_store_list_rows(cli, &read, &(struct hm_line_sink){write_lines, writer}, &version);
    if (gzclose(writer->stream) != Z_OK && !writer->failure) {
        writer->failure = strerror(errno);
    }
    hm_progress_line_fini(&writer->terminal);
    return code;
}

static uint64_t measure_file(const char *path)
{
    struct stat about;
    return stat(path, &about) == 0 ? (uint64_t)about.st_size : 0;
}

/* A sole replica starts empty if its disk has failed or is not mounted, so a previous dump that is
 * more than twice as large is kept. Returns 0 or an errno value. */
static int keep_larger_dump(struct backup *backup, const struct writer *writer, uint64_t new_bytes)
{
    const char *path = writer->file.path;
    const char *kept = hm_backup_path(&backup->arena, "%s/%s" HM_DUMP_SUFFIX, backup->earlier_dumps,
                                      writer->dataset->text);
    const uint64_t previous_bytes = measure_file(path);
    if (previous_bytes <= 2 * new_bytes || previous_bytes <= measure_file(kept)) {
        return 0;
    }
    int error = hm_backup_make_directory(backup->earlier_dumps);
    /* Restart its week; the file may be older if the replica was offline. */
    if (error == 0 && (utimensat(AT_FDCWD, path, nullptr, 0) != 0 || rename(path, kept) != 0)) {
        error = errno;
    }
    return error;
}

/* Replaces the previous dump with the complete file. Returns null, or the cause of the failure. */
static const char *commit_dump(struct backup *backup, struct writer *writer)
{
    const uint64_t bytes = measure_file(hm_buf_text(&writer->file.temporary_path));
    if (bytes > writer->bytes_max) {
        return DISK_IS_FULL;
    }
    int error = keep_larger_dump(backup, writer, bytes);
    if (error == 0) {
        error = hm_new_file_commit(&writer->file);
    }
    return error ? strerror(error) : nullptr;
}

static int save_dataset(struct backup *backup, const struct hm_name *name)
{
    struct hm_cli *cli = backup->cli;
    if (HM_FIND(backup->unfinished.items, backup->unfinished.count, one,
                hm_name_equal(one, name))) {
        return hm_cli_error(cli, HM_NOT_READY,
                            "the restore of dataset %s is incomplete. Repeat that restore, or to "
                            "keep the dataset as it is, delete " HM_BACKUP_DIRECTORY
                            "/" HM_PROGRESS_PREFIX "%s",
                            name->text, name->text);
    }
    const hm_ms now = hm_now_ms();
    if (now >= backup->deadline) {
        return hm_cli_error(cli, HM_TIMEOUT, "cannot save dataset %s within six hours", name->text);
    }
    const char *path =
        hm_backup_path(&backup->arena, "%s/%s" HM_DUMP_SUFFIX, backup->dumps, name->text);
    struct writer writer = {.dataset = name, .deadline = now + (backup->deadline - now) / 2};
    int code = 0;
    int error = hm_new_file_open(&writer.file, path);
    if (error != 0) {
        writer.failure = strerror(error);
    } else {
        code = export_rows(cli, &writer);
    }
    if (code == 0 && !writer.failure) {
        writer.failure = commit_dump(backup, &writer);
    }
    hm_new_file_fini(&writer.file);
    if (writer.failure) {
        return hm_cli_error(cli, HM_IO, "cannot write %s: %s", path, writer.failure);
    }
    if (code != 0) {
        return code;
    }
    (void)!unlink(hm_backup_path(&backup->arena, "%s/" HM_DEFERRED_PREFIX "%s", backup->directory,
                                 name->text));
    hm_cli_print(cli, "saved dataset %s: %" PRIu64 " rows", name->text, writer.row_count);
    hm_cli_json_object(cli, nullptr);
    hm_cli_json_text(cli, "dataset", name->text, name->size);
    hm_cli_json_text(cli, "file", path, strlen(path));
    hm_cli_json_number(cli, "rows", writer.row_count);
    hm_cli_json_number(cli, "bytes", measure_file(path));
    hm_cli_json_close(cli);
    return 0;
}

/* ---- the command ---- */

/* Deletes the dumps of dropped datasets, and the earlier dumps, after their week. */
static void delete_outdated_dumps(struct backup *backup, const char *directory)
{
    HM_LOCAL(hm_dataset_names, names);
    (void)hm_dataset_names_add_files(&names, directory, "", HM_DUMP_SUFFIX);
    HM_EACH(names.items, names.count, name) {
        const char *path =
            hm_backup_path(&backup->arena, "%s/%s" HM_DUMP_SUFFIX, directory, name->text);
        struct stat about;
        if (stat(path, &about) == 0 && about.st_mtime <= time(nullptr) - RETENTION_S) {
            (void)!unlink(path);
        }
    }
}

/* Lists the datasets of the cluster, and those with an incomplete restore, which may be missing.
 * `*has_store` tells whether a member has the store role. */
static int list_datasets(struct backup *backup, bool *has_store)
{
    struct hm_cli *cli = backup->cli;
    struct hm_cli_reply reply;
    json_auto_t *all = nullptr;
    int code = hm_store_try_request(cli, HM_STORE_REQUEST_STATUS, nullptr, 0, &reply, &all);
    if (code != 0) {
        return code;
    }
    *has_store = reply.status != HM_UNREACHABLE;
    if (!*has_store) {
        (void)hm_cli_error(cli, HM_OK, "no dataset was saved: %s", hm_store_refusal_text(&reply));
    } else if (!json_is_array(all)) {
        return hm_cli_error(cli, HM_NOT_READY, "cannot back up datasets: %s",
                            all ? "the store's status is invalid" : hm_store_refusal_text(&reply));
    }
    const json_t *status;
    size_t i;
    json_array_foreach(all, i, status) {
        hm_dataset_names_add(&backup->datasets,
                             hm_bytes_of_text(hm_json_text_at(status, "dataset")));
    }
    (void)hm_dataset_names_add_files(&backup->unfinished, HM_BACKUP_DIRECTORY, HM_PROGRESS_PREFIX,
                                     "");
    HM_EACH(backup->unfinished.items, backup->unfinished.count, name) {
        hm_dataset_names_add(&backup->datasets, hm_name_bytes(name));
    }
    return 0;
}

static int save_datasets(struct backup *backup)
{
    struct hm_cli *cli = backup->cli;
    bool has_store = false;
    int code = list_datasets(backup, &has_store);
    if (code != 0) {
        return code;
    }
    HM_LOCAL(hm_buf, failed);
    hm_cli_json_array(cli, nullptr);
    HM_EACH(backup->datasets.items, backup->datasets.count, name) {
        if (save_dataset(backup, name) != 0) {
            hm_buf_printf(&failed, " %s", name->text);
        }
        fflush(stdout);
    }
    hm_cli_json_close(cli);
    if (failed.size) {
        return hm_cli_error(cli, HM_IO,
                            "cannot back up these datasets:%s. Their previous dumps remain",
                            hm_buf_text(&failed));
    }
    if (has_store) { /* otherwise the dumps may be the last copy of the rows */
        delete_outdated_dumps(backup, backup->dumps);
        delete_outdated_dumps(backup, backup->earlier_dumps);
    }
    return 0;
}

int hm_store_run_backup(struct hm_cli *cli)
{
    HM_AUTO(backup_fini) struct backup backup = {.cli = cli, .directory = hm_cli_arg(cli, 0)};
    if (!*backup.directory) {
        return hm_cli_usage_error(cli, "DIR must not be empty");
    }
    backup.dumps = hm_backup_path(&backup.arena, "%s/store", backup.directory);
    backup.earlier_dumps = hm_backup_path(&backup.arena, "%s/before", backup.dumps);
    int error = hm_backup_make_directory(backup.dumps);
    if (error != 0) {
        return hm_cli_error(cli, HM_IO, "cannot create %s: %s", backup.dumps, strerror(error));
    }
    /* NFS cannot lock a directory, and the daily backup has a lock of its own. */
    HM_AUTO_CLOSE int lock = hm_backup_lock(backup.dumps, O_RDONLY);
    if (lock < 0 && errno == EWOULDBLOCK) {
        return hm_cli_error(cli, HM_BUSY, "cannot lock %s: %s", backup.dumps,
                            hm_backup_lock_failure(errno));
    }
    backup.deadline = hm_now_ms() + BACKUP_MS;
    return save_datasets(&backup);
}
