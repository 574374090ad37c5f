/* Opens the data directory at the start of a node: creates, locks and reads it. */
#include "core/io/disk/disk.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"
#include "core/log/format_file.h"
#include "core/node/runtime/data_format.h"
#include "core/wire/feature.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

/* Maximum depth of nested symlinks in the path of a directory. */
#define LINKS_MAX        8
#define OWN_BYTES_MAX    (64 << 20)
#define DIRECTORY_ADVICE "use a different data directory (`data_dir`, or `state` in nginx)"

static enum hm_status explain_error(struct hm_buf *error, const char *what, const char *path,
                                    int why)
{
    hm_buf_printf(error, "cannot %s %s: %s; ", what, path, strerror(why));
    if (why == EACCES || why == EPERM) {
        hm_buf_printf(error, "grant access to this user (uid %u), or ", (unsigned)geteuid());
    } else if (why == ENOSPC || why == EDQUOT) {
        hm_buf_append_text(error, "free up disk space, or ");
    } else if (why == EROFS && getenv("INVOCATION_ID")) {
        const char *missing = access(path, F_OK) == 0 ? NULL : strrchr(path, '/');
        hm_buf_printf(error,
                      "if the disk is writable, the systemd unit blocks the path: run `systemctl "
                      "edit hivemind` and add [Service] ReadWritePaths=%.*s, or ",
                      (int)(missing ? (size_t)(missing - path) : strlen(path)), path);
    }
    hm_buf_append_text(error, DIRECTORY_ADVICE);
    return why == EACCES || why == EPERM ? HM_DENIED : HM_IO;
}

enum hm_status hm_disk_make_directory(const char *directory, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    enum hm_status status = HM_OK;
    struct stat about;
    if (stat(directory, &about) == 0) {
        return S_ISDIR(about.st_mode)
                   ? HM_OK
                   : explain_error(error, "use the directory", directory, ENOTDIR);
    }
    for (size_t i = 1; status == HM_OK && i <= strlen(directory); i++) {
        if (directory[i] != '/' && directory[i] != 0) {
            continue;
        }
        hm_buf_clear(&path);
        hm_buf_append(&path, directory, i);
        if (mkdir(hm_buf_text(&path), directory[i] ? 0755 : 0700) != 0 && errno != EEXIST) {
            status = explain_error(error, "create the directory", hm_buf_text(&path), errno);
        }
    }
    return status;
}

int hm_disk_open_in(int directory, const char *name, int flags)
{
    struct stat about;
    if (fstatat(directory, "", &about, AT_EMPTY_PATH) != 0) {
        return -1;
    }
    (void)setfsuid(about.st_uid);
    int fd = openat(directory, name, flags | O_NOFOLLOW | O_CLOEXEC);
    (void)setfsuid(geteuid());
    return fd;
}

static int open_directory(int from, const char *path, int links)
{
    char name[NAME_MAX + 1], target[PATH_MAX];
    struct stat above, about;
    int at = hm_disk_open_in(from, *path == '/' ? "/" : ".", O_PATH | O_DIRECTORY);
    while (at >= 0 && *(path += strspn(path, "/"))) {
        size_t size = strcspn(path, "/");
        snprintf(name, sizeof name, "%.*s", (int)size, path);
        path += size;
        int why_not = 0;
        if (fstat(at, &above) == 0) {
            (void)setfsuid(above.st_uid);
            why_not = mkdirat(at, name, *path ? 0755 : 0700) == 0 ? 0 : errno;
            (void)setfsuid(0);
        }
        int next = hm_disk_open_in(at, name, O_PATH);
        if (next < 0 && errno == ENOENT && why_not) {
            errno = why_not;
        }
        if (next >= 0 && fstat(next, &about) == 0 && !S_ISDIR(about.st_mode)) {
            ssize_t length = readlinkat(next, "", target, sizeof target - 1);
            bool of_root =
                about.st_uid == 0 && above.st_uid == 0 && !(above.st_mode & (S_IWGRP | S_IWOTH));
            close(next);
            target[length > 0 ? length : 0] = 0;
            errno = length > 0 ? ELOOP : ENOTDIR;
            next = length > 0 && of_root && links > 0 ? open_directory(at, target, links - 1) : -1;
        }
        hm_close(at);
        at = next;
    }
    return at;
}

int hm_disk_open(int from, const char *path, bool follow)
{
    return open_directory(from, path, follow ? LINKS_MAX : 0);
}

/* Changes the owner of a file that belongs to `from`. Files that have the right owner are skipped,
 * so this works on a read-only disk. */
static bool change_owner(int at, const char *name, uid_t from, uid_t uid, gid_t gid)
{
    struct stat about;
    HM_AUTO_CLOSE int fd = hm_disk_open_in(at, name, O_PATH);
    if (fd < 0 || fstat(fd, &about) != 0) {
        return false;
    }
    bool has_new_owner = about.st_uid == uid && about.st_gid == gid;
    if (about.st_uid != from || has_new_owner) {
        return true;
    }
    return fchownat(fd, "", uid, gid, AT_EMPTY_PATH) == 0;
}

/* Returns false for a corrupt file, which the node reports when it reads the directory. */
static bool names_obsolete_format(struct hm_bytes content)
{
    struct hm_format_file file;
    return hm_format_file_parse(content, &file) && file.format < HM_FEATURE_OLDEST;
}

enum hm_status hm_disk_check_format(const char *directory, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, format);
    HM_LOCAL(hm_buf, identity);
    /* The node takes a directory without a format file for a new directory, so only this check
     * refuses an identity without that file. A node that starts writes the identity second, so the
     * identity is read first. */
    bool has_identity = hm_text_read_in(directory, HM_NODE_IDENTITY_FILE, &identity);
    bool is_obsolete = hm_text_read_in(directory, HM_NODE_FORMAT_FILE, &format)
                           ? names_obsolete_format(hm_buf_view(&format))
                           : errno == ENOENT && has_identity;
    if (is_obsolete) {
        hm_buf_printf(error,
                      "cannot use the data directory %s: its file " HM_NODE_FORMAT_FILE
                      " is missing, or names a format that this release cannot read. Run the "
                      "release that wrote the directory, or move the directory away",
                      directory);
    }
    return is_obsolete ? HM_WRONG_FEATURE : HM_OK;
}

/* Creates the directory, or checks that this release may modify the existing directory. */
static enum hm_status prepare_directory(const char *directory, struct hm_buf *error)
{
    enum hm_status status = hm_disk_make_directory(directory, error);
    return status == HM_OK ? hm_disk_check_format(directory, error) : status;
}

enum hm_status hm_disk_change_owner(const char *directory, uid_t uid, gid_t gid,
                                    struct hm_buf *error)
{
    enum hm_status status = prepare_directory(directory, error);
    if (status != HM_OK) {
        return status;
    }
    struct stat own;
    HM_AUTO_CLOSE int path = hm_disk_open(AT_FDCWD, directory, true);
    int at = path < 0 ? -1 : hm_disk_open_in(path, ".", O_RDONLY | O_DIRECTORY);
    DIR *listing = at >= 0 ? fdopendir(at) : NULL;
    bool succeeded = listing != NULL && fstat(at, &own) == 0;
    for (struct dirent *entry; succeeded && (entry = readdir(listing)) != NULL;) {
        bool inside = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
        succeeded = !inside || change_owner(at, entry->d_name, own.st_uid, uid, gid);
    }
    succeeded = succeeded && change_owner(at, ".", own.st_uid, uid, gid);
    status = succeeded ? HM_OK : explain_error(error, "change the owner of", directory, errno);
    if (listing) {
        closedir(listing);
    } else {
        hm_close(at);
    }
    return status;
}

void hm_disk_inherit_owner(int directory, int file)
{
    struct stat above;
    struct stat about;
    if (geteuid() == 0 && fstat(directory, &above) == 0 && above.st_uid != 0 &&
        fstat(file, &about) == 0 && about.st_nlink == 1) {
        (void)!fchown(file, above.st_uid, above.st_gid);
    }
}

/* Opens the file for the lock. It exists after the first start, so it can be locked on a full disk,
 * and on one that the kernel made read-only after an error. In a first start on such a disk, the
 * directory itself serves as the lock file. Returns -1 with errno. */
static int open_lock(int at)
{
    int flags = O_CLOEXEC | O_NOFOLLOW;
    int fd = openat(at, HM_DISK_LOCK_FILE, O_RDWR | O_CREAT | flags, 0600);
    if (fd < 0 && errno == EROFS) {
        fd = openat(at, HM_DISK_LOCK_FILE, O_RDONLY | flags);
        if (fd < 0 && errno == ENOENT) {
            errno = EROFS;
        }
    }
    if (fd < 0 && (errno == EROFS || errno == ENOSPC || errno == EDQUOT)) {
        fd = openat(at, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    return fd;
}

enum hm_status hm_disk_lock(const char *directory, int *lock, struct hm_buf *error)
{
    enum hm_status status = prepare_directory(directory, error);
    if (status != HM_OK) {
        return status;
    }
    HM_AUTO_CLOSE int at = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (at < 0) {
        return explain_error(error, "open the data directory", directory, errno);
    }
    int fd = open_lock(at);
    if (fd < 0) {
        return explain_error(error, "write to the data directory", directory, errno);
    }
    char text[32] = {0};
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        int why = errno;
        if (why != EWOULDBLOCK) {
            close(fd);
            hm_buf_printf(error,
                          "cannot lock %s: %s; the file system does not support locks, so set "
                          "`data_dir` (`state` in nginx) to a directory on a local disk",
                          directory, strerror(why));
            return HM_IO;
        }
        ssize_t size = pread(fd, text, sizeof text - 1, 0);
        text[size > 0 ? strspn(text, "0123456789") : 0] = 0;
        hm_buf_printf(error,
                      "another hivemind process (pid %s) is using %s; stop that process, "
                      "or " DIRECTORY_ADVICE,
                      text[0] ? text : "unknown", directory);
        close(fd);
        return HM_BUSY;
    }
    /* The pid is only for messages, so a full disk does not matter. */
    int size = snprintf(text, sizeof text, "%d\n", (int)getpid());
    if (ftruncate(fd, 0) == 0) {
        (void)!pwrite(fd, text, (size_t)size, 0);
        hm_disk_inherit_owner(at, fd);
    }
    *lock = fd;
    return HM_OK;
}

/* Reads the first `size` bytes of a file, after fsync: the process that wrote the file may have
 * been killed before it synced, and the node must not rely on data that a power cut could still
 * undo. `at` is the open directory with the path `directory`. */
static enum hm_status read_file(int at, const char *directory, const char *name, uint8_t *into,
                                size_t size, struct hm_buf *error)
{
    HM_AUTO_CLOSE int fd = openat(at, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    bool ok = fd >= 0 && fsync(fd) == 0;
    for (size_t done = 0; ok && done < size;) {
        ssize_t got = read(fd, into + done, size - done);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got == 0) {
            errno = EIO; /* the file is shorter than when it was listed */
        }
        ok = got > 0;
        if (ok) {
            done += (size_t)got;
        }
    }
    if (ok) {
        return HM_OK;
    }
    int why = errno;
    hm_buf_printf(error, "in %s: ", directory);
    return explain_error(error, "read", name, why);
}

/* ---- files that are read on demand ---- */

struct source {
    struct hm_disk_source interface;
    int directory;
    char path[]; /* path of the directory, for error messages */
};

static enum hm_status read_source(void *context, const char *file, uint8_t *into, size_t size,
                                  struct hm_buf *error)
{
    struct source *source = context;
    return read_file(source->directory, source->path, file, into, size, error);
}

static struct source *open_source(int directory, const char *path)
{
    size_t size = strlen(path) + 1;
    struct source *source = hm_alloc(1, sizeof *source + size);
    source->interface = (struct hm_disk_source){source, read_source};
    /* -1 on failure: reading fails then. */
    source->directory = fcntl(directory, F_DUPFD_CLOEXEC, 0);
    memcpy(source->path, path, size);
    return source;
}

struct hm_disk_source *hm_disk_source_new(const char *directory)
{
    HM_AUTO_CLOSE int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct source *source = open_source(fd, directory);
    return &source->interface;
}

static void close_source(struct source *source)
{
    hm_close(source->directory);
    hm_free(source);
}

void hm_disk_source_free(struct hm_disk_source *source)
{
    if (source) {
        close_source(source->context);
    }
}

static bool is_leftover(const char *name)
{
    size_t size = strlen(name);
    return size > 4 && strcmp(name + size - 4, HM_DISK_SPARE_SUFFIX) == 0;
}

/* Returns true for a large file that is not the node's, such as an archive or a dump. Only
 * journals, snapshots and `state` grow with the cluster. */
static bool is_foreign(const char *name, off_t size)
{
    return size > OWN_BYTES_MAX && strncmp(name, "journal-", 8) != 0 &&
           strncmp(name, "snapshot-", 9) != 0 && strcmp(name, "state") != 0;
}

/* Reads a small file. Segments of the journal are read on demand, since they are large and not all
 * of them are needed. */
static enum hm_status load_file(DIR *listing, const char *directory, size_t size,
                                struct source **source, struct hm_disk_file *file,
                                struct hm_buf *error)
{
    file->content.size = size;
    if (strncmp(file->name, "journal-", 8) == 0) {
        if (!*source) {
            *source = open_source(dirfd(listing), directory);
        }
        file->source = &(*source)->interface;
        return HM_OK;
    }
    uint8_t *into = hm_resize(NULL, size, 1);
    file->content.data = into;
    return read_file(dirfd(listing), directory, file->name, into, size, error);
}

enum hm_status hm_disk_load(const char *directory, struct hm_disk_file **files, size_t *count,
                            struct hm_buf *error)
{
    struct hm_disk_file *found = NULL;
    struct source *source = NULL;
    size_t found_count = 0;
    HM_LISTING(listing, opendir(directory));
    /* fsync of the directory first: a process that was killed may have renamed files without
     * syncing. */
    if (listing == NULL || fsync(dirfd(listing)) != 0) {
        return explain_error(error, "read the data directory", directory, errno);
    }
    enum hm_status status = HM_OK;
    while (status == HM_OK) {
        struct stat about;
        errno = 0;
        struct dirent *entry = readdir(listing);
        const char *name = entry ? entry->d_name : "";
        if (!entry && errno == 0) {
            break;
        }
        if (!entry || fstatat(dirfd(listing), name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
            status = errno == ENOENT ? HM_OK : explain_error(error, "list", directory, errno);
            continue;
        }
        if (!S_ISREG(about.st_mode) || strcmp(name, HM_DISK_LOCK_FILE) == 0 ||
            strcmp(name, HM_DISK_RESERVE_FILE) == 0 || strlen(name) >= HM_DISK_FILE_BYTES_MAX) {
            continue;
        }
        if (is_leftover(name)) {
            if (about.st_size == 0 || about.st_size > HM_DISK_SPARE_BYTES_MAX) {
                unlinkat(dirfd(listing), name, 0);
            }
            continue;
        }
        if (is_foreign(name, about.st_size)) {
            continue;
        }
        struct hm_disk_file *file = &HM_APPEND(found, found_count);
        memset(file, 0, sizeof *file);
        memcpy(file->name, name, strlen(name));
        status = load_file(listing, directory, (size_t)about.st_size, &source, file, error);
    }
    if (status != HM_OK) {
        hm_disk_files_free(found, found_count);
        return status;
    }
    *files = found;
    *count = found_count;
    return HM_OK;
}

void hm_disk_files_free(struct hm_disk_file *files, size_t count)
{
    struct source *source = NULL;
    for (size_t i = 0; i < count; i++) {
        if (files[i].source) {
            source = files[i].source->context;
        } else {
            hm_bytes_free(files[i].content);
        }
    }
    if (source) {
        close_source(source);
    }
    hm_free(files);
}

/* ---- quarantining control data ---- */

static bool is_control_data(const char *name)
{
    return strncmp(name, "journal-", 8) == 0 || strncmp(name, "snapshot-", 9) == 0 ||
           strcmp(name, HM_NODE_FENCED_FILE) == 0;
}

static int make_quarantine_directory(int from, char name[32])
{
    for (unsigned number = 1; number < 10000; number++) {
        snprintf(name, 32, "quarantine-%u", number);
        if (mkdirat(from, name, 0700) == 0) {
            return openat(from, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
        }
        if (errno != EEXIST) {
            return -1;
        }
    }
    return -1;
}

/* Keeps the identity, if there is one, under a second name. */
static bool mark_rejoin(int directory)
{
    bool is_marked = linkat(directory, "identity", directory, HM_NODE_REJOIN_FILE, 0) == 0 ||
                     errno == ENOENT || errno == EEXIST;
    return is_marked && fsync(directory) == 0;
}

/* Moves a file if it exists, and syncs the source directory. */
static bool move_durably(int from, int to, const char *file)
{
    return (renameat(from, file, to, file) == 0 || errno == ENOENT) && fsync(from) == 0;
}

/* Moves the identity first: a journal without an identity is refused at the next start, so an
 * interrupted move is noticed. The file `format` must outlast the journal, and the marker of a
 * fenced node is moved last. */
static bool move_all(int from, int to)
{
    bool moved = mark_rejoin(from) && move_durably(from, to, "identity");
    int copy = moved ? openat(from, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    HM_LISTING(files, copy >= 0 ? fdopendir(copy) : NULL);
    for (struct dirent *file; files && moved && (file = readdir(files));) {
        if (is_control_data(file->d_name) && strcmp(file->d_name, HM_NODE_FENCED_FILE) != 0) {
            moved = renameat(from, file->d_name, to, file->d_name) == 0;
        }
    }
    moved = moved && files && fsync(to) == 0 && fsync(from) == 0;
    return moved && move_durably(from, to, HM_NODE_FORMAT_FILE) &&
           move_durably(from, to, HM_NODE_FENCED_FILE);
}

enum hm_status hm_disk_quarantine(const char *directory, struct hm_buf *where, struct hm_buf *error)
{
    char name[32] = "";
    HM_AUTO_CLOSE int from = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    HM_AUTO_CLOSE int to = from >= 0 ? make_quarantine_directory(from, name) : -1;
    if (to < 0) {
        return explain_error(error, "create a directory in", directory, errno);
    }
    struct stat above;
    if (geteuid() == 0 && fstat(from, &above) == 0) {
        (void)!fchown(to, above.st_uid, above.st_gid);
    }
    /* Remove an older rejoin file, so that the current identity replaces it. */
    if (faccessat(from, "identity", F_OK, 0) == 0) {
        unlinkat(from, HM_NODE_REJOIN_FILE, 0);
    }
    hm_buf_printf(where, "%s/%s", directory, name);
    if (!move_all(from, to)) {
        return explain_error(error, "quarantine the control data in", directory, errno);
    }
    return HM_OK;
}
