#include "ngx_hivemind/routing/table_file_format.h"

#include "ngx_hivemind/routing/expired_routes.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The file begins with 8 bytes of magic and the size of the copy (64 bits). */
#define MAGIC        "hmtable3"
#define MAGIC_FAMILY "hmtable"
#define HEADER_BYTES 16u

/* The file is rewritten when the changes are larger than the table and this. */
#define CHANGES_BYTES_MIN (1u << 20)
#define CHUNK_BYTES       (1u << 18)
#define CHUNK_BYTES_MAX   (1u << 28) /* maximum size of one read, and thus of one route */

/* The buffer for a copy of the table is retained up to this size. In new memory, page faults would
 * take most of the time of the copy, which blocks the node. */
#define RETAINED_BYTES_MAX (64u << 20)

#define SAVED_BYTES_PER_MS 1024u
#define PAUSE_MS_MAX       10000u

static enum hm_status status_of_errno(void)
{
    switch (errno) {
    case ENOENT:
        return HM_NOT_FOUND;
    case EACCES:
    case EPERM:
    case EROFS:
    case ELOOP:
        return HM_DENIED;
    case ENOSPC:
    case EDQUOT:
        return HM_NO_SPACE;
    default:
        return HM_IO;
    }
}

/* ---- reading ---- */

static void stop_reading(struct hm_table_file *file)
{
    if (file->reading) {
        close(file->read_fd);
    }
    file->reading = false;
}

/* Reads the next bytes of the file, at most `max_bytes`. */
static enum hm_status read_next(struct hm_table_file *file, size_t max_bytes, struct hm_buf *out)
{
    struct stat about;
    hm_buf_clear(out);
    if (fstat(file->read_fd, &about) != 0) {
        return status_of_errno();
    }
    if (!S_ISREG(about.st_mode)) {
        return HM_DAMAGED;
    }
    uint64_t size = (uint64_t)about.st_size;
    uint64_t left = size > file->read_bytes ? size - file->read_bytes : 0;
    size_t room = left < max_bytes ? (size_t)left : max_bytes;
    ssize_t got = 1;
    while (room > 0 && got > 0) {
        size_t had = out->size;
        got = pread(file->read_fd, hm_buf_extend(out, room), room, (off_t)(file->read_bytes + had));
        out->size = had + (got > 0 ? (size_t)got : 0);
        room -= got > 0 ? (size_t)got : 0;
    }
    return got < 0 ? status_of_errno() : HM_OK;
}

/* Applies routes to the table, up to the first incomplete or corrupt route. Returns the number
 * of bytes consumed. */
static size_t load_routes(struct hm_bytes bytes, uint32_t boot, struct hm_expired_routes *expired,
                          struct hm_writer *writer)
{
    size_t at = 0;
    struct hm_route route;
    struct hm_route_key key;
    while (hm_route_open(&route, (struct hm_bytes){bytes.data + at, bytes.size - at}) &&
           hm_route_has_valid_checksum(&route) &&
           hm_route_key_set(&key, route.kind, hm_route_name(&route))) {
        bool is_expired = hm_expired_routes_set_aside(expired, &key, &route, boot);
        if (route.gone) {
            hm_writer_remove(writer, &key);
        } else if (!is_expired &&
                   hm_writer_put(writer, (struct hm_bytes){route.data, route.size}) != HM_OK) {
            break;
        }
        at += route.size;
    }
    return at;
}

static enum hm_status load_header(struct hm_table_file *file)
{
    HM_LOCAL(hm_buf, header);
    enum hm_status status = read_next(file, HEADER_BYTES, &header);
    if (status == HM_OK && (header.size < HEADER_BYTES ||
                            memcmp(header.data, MAGIC_FAMILY, sizeof MAGIC_FAMILY - 1))) {
        status = HM_DAMAGED;
    } else if (status == HM_OK && memcmp(header.data, MAGIC, 8) != 0) {
        status = HM_STALE;
    } else if (status == HM_OK) {
        memcpy(&file->snapshot_bytes, header.data + 8, sizeof file->snapshot_bytes);
        file->read_bytes = HEADER_BYTES;
    }
    return status;
}

static enum hm_status read_on(struct hm_table_file *file, struct hm_writer *writer)
{
    HM_LOCAL(hm_buf, chunk);
    struct hm_expired_routes expired = {};
    enum hm_status status = file->read_bytes == 0 ? load_header(file) : HM_OK;
    size_t max_bytes = CHUNK_BYTES;
    while (status == HM_OK && file->read_bytes > 0) {
        status = read_next(file, max_bytes, &chunk);
        size_t used = status == HM_OK && chunk.size
                          ? load_routes(hm_buf_view(&chunk), file->boot, &expired, writer)
                          : 0;
        file->read_bytes += used;
        if (used == 0 && chunk.size == max_bytes && max_bytes < CHUNK_BYTES_MAX) {
            max_bytes *= 2; /* the next route is larger than the chunk */
        } else if (used == 0) {
            if (status == HM_OK && chunk.size > 0) {
                status = HM_DAMAGED;
            }
            break;
        }
    }
    hm_expired_routes_release(&expired, file->boot, writer, &file->withheld);
    if (file->read_bytes > 0 && file->read_bytes - HEADER_BYTES >= file->snapshot_bytes) {
        hm_writer_mark_complete(writer);
    }
    return status;
}

enum hm_status hm_table_file_read(struct hm_table_file *file, struct hm_writer *writer)
{
    struct stat own, now;
    enum hm_status status = file->reading ? read_on(file, writer) : HM_OK;
    /* Read the old file to its end before opening the new one: only the old file has the latest
     * removals. */
    if (file->reading && (stat(file->path, &now) != 0 ||
                          (fstat(file->read_fd, &own) == 0 && own.st_ino == now.st_ino))) {
        return status;
    }
    stop_reading(file);
    file->read_fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file->read_fd < 0) {
        return status_of_errno();
    }
    file->reading = true;
    file->read_bytes = 0;
    return read_on(file, writer);
}

/* ---- writing ---- */

static void stop_writing(struct hm_table_file *file)
{
    if (file->writing) {
        close(file->write_fd);
    }
    file->writing = false;
}

static enum hm_status write_out(int fd, struct hm_buf *buf)
{
    for (size_t done = 0; done < buf->size;) {
        ssize_t written = write(fd, buf->data + done, buf->size - done);
        if (written < 0 && errno != EINTR) {
            return status_of_errno();
        }
        done += written > 0 ? (size_t)written : 0;
    }
    hm_buf_clear(buf);
    return HM_OK;
}

static void copy_table(struct hm_table_file *file, const struct hm_table *table)
{
    struct hm_table_reader reading;
    struct hm_route route;
    uint64_t cursor = 0;
    bool begun = hm_table_begin(table, &reading);
    hm_buf_clear(
        &file->replacement); /* the last write may have failed before it consumed `replacement` */
    hm_buf_reserve(&file->replacement, hm_table_details(table).bytes);
    hm_buf_append(&file->replacement, MAGIC, 8);
    hm_put_u64(&file->replacement, 0);
    while (begun && hm_table_next(&reading, &cursor, &route)) {
        hm_buf_append(&file->replacement, route.data, route.size);
    }
    file->bytes = file->snapshot_bytes = file->replacement.size - HEADER_BYTES;
    memcpy(file->replacement.data + 8, &file->snapshot_bytes, sizeof file->snapshot_bytes);
}

/* Writes the whole table to a new file, which then replaces the old one by rename. */
static enum hm_status rewrite_file(struct hm_table_file *file)
{
    char temporary_path[PATH_MAX];
    if (snprintf(temporary_path, sizeof temporary_path, "%s.new", file->path) >=
        (int)sizeof temporary_path) {
        errno = ENAMETOOLONG;
        return HM_IO;
    }
    if (unlink(temporary_path) != 0 && errno != ENOENT) {
        return status_of_errno();
    }
    int fd = open(temporary_path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return status_of_errno();
    }
    enum hm_status status = write_out(fd, &file->replacement);
    /* Without a sync, a power failure could persist the rename but not the data. */
    if (status == HM_OK && fdatasync(fd) != 0) {
        status = status_of_errno();
    }
    if (status == HM_OK && rename(temporary_path, file->path) != 0) {
        status = status_of_errno();
    }
    if (status != HM_OK) {
        int error = errno;
        close(fd);
        unlink(temporary_path);
        errno = error;
        return status;
    }
    file->write_fd = fd;
    file->writing = true;
    return HM_OK;
}

/* Appends the changed routes, or their tombstones. Sites come first, so that a torn write cannot
 * save an instance without the rules of its site. */
static void copy_changes(struct hm_table_file *file, const struct hm_writer *writer)
{
    struct hm_table_reader reading;
    bool begun = hm_table_begin(writer->table, &reading);
    for (int kind = HM_ROUTE_KINDS - 1; begun && kind >= HM_ROUTE_SERVICE; kind--) {
        HM_EACH(writer->changes.items, writer->changes.count, key) {
            struct hm_route route;
            if ((int)key->kind != kind) {
                continue;
            }
            if (hm_table_find(&reading, key, &route)) {
                hm_buf_append(&file->changes, route.data, route.size);
            } else {
                hm_route_put_gone(&file->changes, key);
            }
        }
    }
}

size_t hm_table_file_collect(struct hm_table_file *file, struct hm_writer *writer)
{
    hm_buf_clear(&file->changes);
    if (file->writing) {
        copy_changes(file, writer);
    }
    hm_route_keys_fini(&writer->changes);
    file->bytes += file->changes.size;
    if (!file->writing || file->bytes > 2 * file->snapshot_bytes + CHANGES_BYTES_MIN) {
        copy_table(file, writer->table);
    }
    return file->changes.size + file->replacement.size;
}

hm_ms hm_table_file_pause_ms(size_t size)
{
    return hm_min(size / SAVED_BYTES_PER_MS, PAUSE_MS_MAX);
}

enum hm_status hm_table_file_write(struct hm_table_file *file)
{
    /* The latest changes go to the old file too, because a process that follows the file finds
     * removals only there. */
    enum hm_status status = file->writing ? write_out(file->write_fd, &file->changes) : HM_OK;
    if (status == HM_OK && file->replacement.size) {
        stop_writing(file);
        status = rewrite_file(file);
    }
    int error = errno;
    if (status != HM_OK) {
        stop_writing(file);
    }
    hm_buf_reuse(&file->changes, CHUNK_BYTES);
    hm_buf_reuse(&file->replacement, RETAINED_BYTES_MAX);
    errno = error;
    return status;
}

void hm_table_file_close(struct hm_table_file *file)
{
    stop_reading(file);
    stop_writing(file);
    hm_route_keys_fini(&file->withheld);
    hm_buf_fini(&file->changes);
    hm_buf_fini(&file->replacement);
}
