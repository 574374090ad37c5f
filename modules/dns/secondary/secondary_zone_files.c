#include "modules/dns/secondary/secondary_zone_files.h"

#include "core/base/hash.h"
#include "core/conf/plain_file.h"
#include "core/io/disk/disk.h"
#include "dns_processor/answers/map_writer.h"
#include "modules/dns/secondary/received_zone.h"

#include <hivemind/system.h>

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PREFIX "secondary-"
/* Disk space that zone files leave free, because the Raft log is on the same disk. */
#define DISK_RESERVE_BYTES (16u << 20)
#define SUM_BYTES          4u /* a checksum ends each file */
#define END_MS             2000u

struct write_job {
    struct hm_dns_secondary_files *files;
    char *zone;
    struct hm_buf content;
    struct hm_dns_image *image; /* NULL: remove the file */
    enum hm_status status;
};

static void name_file(const char *zone, char out[HM_DISK_FILE_BYTES_MAX])
{
    snprintf(out, HM_DISK_FILE_BYTES_MAX, PREFIX "%016llx",
             (unsigned long long)hm_hash(0, hm_bytes_of_text(zone)));
}

/* ---- in the writer's thread ---- */

static enum hm_status write_file(struct write_job *order)
{
    struct statvfs disk;
    const char *directory = order->files->directory;
    struct hm_disk_op op = {.kind = order->image ? HM_DISK_REPLACE : HM_DISK_REMOVE};
    name_file(order->zone, op.file);
    if (order->image) {
        hm_dns_image_write(order->image, &order->content);
        hm_put_u32(&order->content, hm_crc32c(0, hm_buf_view(&order->content)));
        op.bytes = hm_buf_view(&order->content);
        if (statvfs(directory, &disk) != 0 || (uint64_t)disk.f_bavail * disk.f_frsize <
                                                  (uint64_t)op.bytes.size + DISK_RESERVE_BYTES) {
            return HM_NO_SPACE;
        }
    }
    return hm_disk_run_ops(directory, &op, 1);
}

static void end_order(struct hm_module_ctx *ctx, void *argument)
{
    struct write_job *order = argument;
    if (ctx && order->image) {
        order->files->written(ctx, order->zone, order->status);
    }
    hm_dns_image_release(order->image);
    hm_buf_fini(&order->content);
    hm_free(order->zone);
    hm_free(order);
}

static void do_order(void *argument)
{
    struct write_job *order = argument;
    hm_ms ends_at = order->files->ends_at;
    if (!ends_at || hm_now_ms() < ends_at) {
        urcu_qsbr_thread_offline(); /* so that no other thread waits for the disk */
        order->status = write_file(order);
        urcu_qsbr_thread_online();
    }
    hm_buf_fini(&order->content);
    if (!hm_module_post(order->files->ctx, end_order, order)) {
        end_order(NULL, order);
    }
}

/* ---- in the node's thread ---- */

void hm_dns_secondary_files_start(struct hm_dns_secondary_files *files)
{
    const struct hm_module_io *io = hm_module_io(files->ctx);
    HM_LOCAL(hm_buf, path);
    if (io && io->directory) {
        hm_buf_printf(&path, "%s/dns", io->directory);
        files->directory = hm_copy_text(hm_buf_text(&path));
        (void)mkdir(files->directory, 0700); /* on failure, each write logs an error */
        files->writer = hm_dns_writer_new();
        hm_dns_writer_start(files->writer, NULL, NULL);
    }
}

bool hm_dns_secondary_files_read(const struct hm_dns_secondary_files *files, const char *zone,
                                 struct hm_buf *out)
{
    char file[HM_DISK_FILE_BYTES_MAX];
    struct stat about;
    HM_LOCAL(hm_buf, path);
    name_file(zone, file);
    hm_buf_printf(&path, "%s/%s", files->directory, file);
    const char *why =
        files->writer ? hm_plain_file_read(hm_buf_text(&path), SIZE_MAX - 1, out, &about) : "";
    if (why && (!*why || errno == ENOENT)) {
        return false;
    }
    struct hm_reader in = hm_reader_of(hm_buf_view(out));
    out->size -= hm_min(out->size, SUM_BYTES);
    uint32_t sum = hm_crc32c(0, hm_get_bytes(&in, out->size));
    if (!why && (hm_get_u32(&in) != sum || in.bad)) {
        why = "the file is corrupt";
    }
    if (why) {
        hm_module_log(files->ctx, HM_LOG_WARN, "cannot load saved zone",
                      "zone=%s file=%s reason=\"%s; transferring the zone again\"", zone,
                      hm_buf_text(&path), why);
    }
    return !why;
}

void hm_dns_secondary_files_prune(const struct hm_dns_secondary_files *files,
                                  const struct hm_index *zones)
{
    DIR *listing = files->writer ? opendir(files->directory) : NULL;
    for (struct dirent *entry; listing && (entry = readdir(listing)) != NULL;) {
        size_t cursor = 0;
        char *end;
        bool is_file = strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0;
        uint64_t hash = is_file ? strtoull(entry->d_name + strlen(PREFIX), &end, 16) : 0;
        /* A suffix after the hash marks an interrupted write. */
        if (is_file && (*end || hm_index_next(zones, hash, &cursor) == HM_INDEX_END)) {
            (void)unlinkat(dirfd(listing), entry->d_name, 0);
        }
    }
    if (listing) {
        closedir(listing);
    }
}

bool hm_dns_secondary_files_write(struct hm_dns_secondary_files *files, const char *zone,
                                  struct hm_bytes head, const struct hm_dns_image *image)
{
    if (files->writer) {
        struct write_job *order = hm_alloc(1, sizeof *order);
        *order = (struct write_job){.files = files,
                                    .zone = hm_copy_text(zone),
                                    .image = image ? hm_dns_image_hold(image) : NULL};
        hm_buf_append(&order->content, head.data, head.size);
        hm_dns_writer_run(files->writer, do_order, order);
    }
    return files->writer != NULL;
}

void hm_dns_secondary_files_fini(struct hm_dns_secondary_files *files)
{
    files->ends_at = hm_now_ms() + END_MS;
    hm_dns_writer_free(files->writer);
    hm_free(files->directory);
}
