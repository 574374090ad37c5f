#include "modules/roles/store/backup/backup_directory.h"

#include <hivemind/system.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static constexpr hm_ms LOCK_MS = 60'000;
static constexpr int LOCK_RETRY_MS = 100;

/* ---- names ---- */

void hm_dataset_names_add(struct hm_dataset_names *names, struct hm_bytes name)
{
    struct hm_name added;
    if (!hm_name_set(&added, (const char *)name.data, name.size) || !hm_name_is_label(&added) ||
        HM_FIND(names->items, names->count, known, hm_name_equal(known, &added))) {
        return;
    }
    HM_APPEND(names->items, names->count) = added;
    size_t at = names->count - 1;
    for (; at > 0 && strcmp(names->items[at - 1].text, added.text) > 0; at--) {
        names->items[at] = names->items[at - 1];
    }
    names->items[at] = added;
}

int hm_dataset_names_add_files(struct hm_dataset_names *names, const char *directory,
                               const char *prefix, const char *suffix)
{
    const size_t prefix_size = strlen(prefix);
    const size_t affix_size = prefix_size + strlen(suffix);
    DIR *entries = opendir(directory);
    if (!entries) {
        return errno;
    }
    for (const struct dirent *entry; (entry = readdir(entries));) {
        const struct hm_bytes file = hm_bytes_of_text(entry->d_name);
        if (file.size > affix_size && hm_bytes_has_prefix(file, hm_bytes_of_text(prefix)) &&
            strcmp(entry->d_name + file.size - strlen(suffix), suffix) == 0) {
            hm_dataset_names_add(
                names, (struct hm_bytes){file.data + prefix_size, file.size - affix_size});
        }
    }
    closedir(entries);
    return 0;
}

void hm_dataset_names_fini(struct hm_dataset_names *names)
{
    hm_free(names->items);
    *names = (struct hm_dataset_names){};
}

/* ---- directories ---- */

const char *hm_backup_path(struct hm_arena *arena, const char *format, ...)
{
    char path[PATH_MAX + 1]; /* the kernel refuses a truncated path as too long */
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(path, sizeof path, format, arguments);
    va_end(arguments);
    return hm_arena_text(arena, path, strlen(path));
}

int hm_backup_make_directory(const char *path)
{
    if (mkdir(path, 0700) == 0 || errno == EEXIST) {
        return 0;
    }
    int error = errno;
    HM_AUTO_FREE char *copy = hm_copy_text(path);
    const char *parent = dirname(copy);
    if (error == ENOENT && strlen(parent) < strlen(path)) {
        error = hm_backup_make_directory(parent);
    }
    if (error == 0 && mkdir(path, 0700) != 0) {
        error = errno;
    }
    return error;
}

int hm_backup_lock(const char *path, int flags)
{
    const hm_ms deadline = hm_now_ms() + LOCK_MS;
    int fd = open(path, flags | O_CLOEXEC, 0600);
    while (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK || hm_now_ms() >= deadline) {
            hm_close(fd);
            return -1;
        }
        (void)poll(nullptr, 0, LOCK_RETRY_MS);
    }
    return fd;
}

const char *hm_backup_lock_failure(int error)
{
    return error == EWOULDBLOCK ? "another backup or restore is running on this machine. To stop a "
                                  "backup, run `systemctl stop hivemind-backup`"
                                : strerror(error);
}

/* ---- files ---- */

int hm_new_file_open(struct hm_new_file *file, const char *path)
{
    *file = (struct hm_new_file){.path = path};
    hm_buf_printf(&file->temporary_path, "%s.new", path);
    const char *temporary = hm_buf_text(&file->temporary_path);
    (void)!unlink(temporary);
    file->fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return file->fd < 0 ? errno : 0;
}

int hm_new_file_commit(struct hm_new_file *file)
{
    if (fsync(file->fd) != 0 || rename(hm_buf_text(&file->temporary_path), file->path) != 0) {
        return errno;
    }
    hm_buf_clear(&file->temporary_path);
    HM_AUTO_FREE char *copy = hm_copy_text(file->path);
    HM_AUTO_CLOSE int directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* Some network file systems cannot sync a directory. */
    return directory < 0 || (fsync(directory) != 0 && errno != EINVAL) ? errno : 0;
}

void hm_new_file_fini(struct hm_new_file *file)
{
    hm_close(file->fd);
    if (file->temporary_path.size) {
        (void)!unlink(hm_buf_text(&file->temporary_path));
    }
    hm_buf_fini(&file->temporary_path);
}

int hm_backup_write(int fd, struct hm_bytes bytes)
{
    for (size_t done = 0; done < bytes.size;) {
        ssize_t size = write(fd, bytes.data + done, bytes.size - done);
        if (size < 0) {
            return errno;
        }
        done += (size_t)size;
    }
    return 0;
}

int hm_backup_replace_file(const char *path, struct hm_bytes content)
{
    HM_AUTO(hm_new_file_fini) struct hm_new_file file = {.fd = -1};
    int error = hm_new_file_open(&file, path);
    if (error == 0) {
        error = hm_backup_write(file.fd, content);
    }
    return error ? error : hm_new_file_commit(&file);
}

int hm_backup_copy_file(const char *source, const char *path)
{
    struct stat about;
    HM_AUTO_CLOSE int input = open(source, O_RDONLY | O_CLOEXEC);
    if (input < 0 || fstat(input, &about) != 0) {
        return errno;
    }
    HM_AUTO(hm_new_file_fini) struct hm_new_file file = {.fd = -1};
    int error = hm_new_file_open(&file, path);
    uint8_t chunk[1 << 16];
    for (ssize_t size; error == 0 && (size = read(input, chunk, sizeof chunk)) != 0;) {
        error = size < 0 ? errno : hm_backup_write(file.fd, (struct hm_bytes){chunk, (size_t)size});
    }
    if (error == 0 && futimens(file.fd, (struct timespec[]){about.st_atim, about.st_mtim}) != 0) {
        error = errno;
    }
    return error ? error : hm_new_file_commit(&file);
}
