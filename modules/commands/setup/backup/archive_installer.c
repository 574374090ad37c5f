#include "modules/commands/setup/backup/archive_installer.h"

#include "core/io/machine/generated_file.h"
#include "core/io/machine/program.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t REMOVAL_MS = 600'000;

static struct hm_file_owner find_owner(const struct hm_machine_member *member)
{
    const struct passwd *user = getpwnam(member->user);
    const uid_t uid = user ? user->pw_uid : 0;
    const struct group *group = getgrnam(member->group);
    return (struct hm_file_owner){uid, group ? group->gr_gid : 0, member->mode};
}

/* Opens a subdirectory, and creates it if necessary. Returns -1 with errno on failure. */
static int open_directory(int parent, const char *name, int flags)
{
    /* The node must be able to read a directory whose creation was interrupted. */
    const mode_t mask = umask(0);
    const bool exists = mkdirat(parent, name, 0755) == 0 || errno == EEXIST;
    (void)umask(mask);
    return exists ? openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags) : -1;
}

/* Opens the directory `path` below `from`, and closes `from`. Returns -1 with errno on failure. */
static int open_path(int from, struct hm_bytes path, int flags)
{
    HM_LOCAL(hm_buf, copy);
    char *state;
    hm_buf_set(&copy, path);
    for (const char *name = strtok_r(hm_buf_text(&copy), "/", &state); name && from >= 0;
         name = strtok_r(nullptr, "/", &state)) {
        const int next = open_directory(from, name, flags);
        hm_close(from);
        from = next;
    }
    return from;
}

/* A directory is complete before it gets files, so those files are never exposed. */
static enum hm_status restrict_directory(int directory, const struct hm_machine_member *member,
                                         bool existed)
{
    const struct hm_file_owner owner = find_owner(member);
    struct stat about;
    if (fstat(directory, &about) != 0) {
        return HM_IO;
    }
    if (existed && (about.st_mode & S_IRWXO & ~owner.mode) == 0) {
        return HM_EXISTS;
    }
    if (fchown(directory, owner.uid, owner.gid) != 0 || fchmod(directory, owner.mode) != 0) {
        return HM_IO;
    }
    return existed ? HM_EXISTS : HM_OK;
}

/* On failure, returns HM_IO with errno. */
static enum hm_status write_member(int parent, const char *name,
                                   const struct hm_machine_member *member)
{
    struct stat about;
    const bool exists = !*name || fstatat(parent, name, &about, AT_SYMLINK_NOFOLLOW) == 0;
    if (member->is_directory) {
        HM_AUTO_CLOSE int directory = open_directory(parent, *name ? name : ".", O_NOFOLLOW);
        return directory < 0 ? HM_IO : restrict_directory(directory, member, exists);
    }
    if (exists) {
        return HM_EXISTS;
    }
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, ignored); /* names the path in /proc */
    const struct hm_file_owner owner = find_owner(member);
    hm_buf_printf(&path, "/proc/self/fd/%d/%s", parent, name);
    switch (hm_file_write(hm_buf_text(&path), member->content, &owner, true, &ignored)) {
    case HM_OK:
        return HM_OK;
    case HM_NO_SPACE:
        errno = ENOSPC;
        return HM_IO;
    case HM_DENIED:
        errno = EACCES;
        return HM_IO;
    default:
        errno = EIO;
        return HM_IO;
    }
}

enum hm_status hm_archive_install(const struct hm_machine_member *member, const char *directory,
                                  const char *relative, struct hm_buf *error)
{
    const char *slash = strrchr(relative, '/');
    const char *name = slash ? slash + 1 : relative;
    const struct hm_bytes parents = {(const uint8_t *)relative, (size_t)(name - relative)};
    const int top = open_path(open("/", O_PATH | O_CLOEXEC), hm_bytes_of_text(directory), 0);
    HM_AUTO_CLOSE int parent = open_path(top, parents, O_NOFOLLOW);
    const enum hm_status status = parent < 0 ? HM_IO : write_member(parent, name, member);
    if (status == HM_IO) {
        const bool is_blocked = errno == ENOTDIR || errno == ELOOP;
        hm_buf_printf(error, "cannot write %s/%s: %s", directory, relative,
                      is_blocked ? "a file or a link is in place of a directory. Move it away"
                                 : strerror(errno));
    }
    return status;
}

enum hm_status hm_archive_unpack(const struct hm_machine_archive *archive, const char *directory,
                                 struct hm_buf *error)
{
    (void)hm_program_succeeds((const char *const[]){"rm", "-rf", directory, nullptr}, REMOVAL_MS);
    if (mkdir(directory, 0700) != 0) {
        hm_buf_printf(error, "cannot replace %s: %s", directory, strerror(errno));
        return HM_IO;
    }
    HM_EACH(archive->members, archive->member_count, member) {
        const enum hm_status status =
            hm_archive_install(member, directory, member->path + 1, error);
        if (status != HM_OK && status != HM_EXISTS) {
            return status;
        }
    }
    return HM_OK;
}
