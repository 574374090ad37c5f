#include "core/io/key_file.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/io/unix_group.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX 256

static bool is_our_group(gid_t gid)
{
    gid_t ours;
    return hm_group_find(&ours) && ours == gid;
}

/* Appends the command that makes the file readable for this user only. Docker and podman mount the
 * secrets of a container where nothing can be changed. */
static void add_chmod_command(const char *path, const struct stat *about, struct hm_buf *out)
{
    if (strncmp(path, "/run/secrets/", 13) == 0) {
        hm_buf_printf(out, "set `uid: %u` and `mode: 0400` on the container's secret",
                      (unsigned)geteuid());
        return;
    }
    if (about->st_uid != geteuid() && geteuid() != 0) {
        hm_buf_printf(out, "chown %u %s && ", (unsigned)geteuid(), path);
    }
    hm_buf_printf(out, "chmod 0600 %s", path);
}

/* Checks who can read the file. The group hivemind may use the control sockets; in earlier releases
 * its members also had to read the key. That is still accepted, with a warning in `error`. */
static enum hm_status check_mode(const char *path, const struct stat *about, struct hm_buf *error)
{
    unsigned mode = about->st_mode & 07777;
    unsigned allowed = is_our_group(about->st_gid) ? 0640 : 0600;
    if (!S_ISREG(about->st_mode)) {
        hm_buf_printf(
            error, "the key file %s is not a regular file; use a file created by `hivemind keygen`",
            path);
        return HM_DENIED;
    }
    if (mode & 0777 & ~allowed) {
        hm_buf_printf(error, "other users can read the key file %s (mode %04o): ", path, mode);
        add_chmod_command(path, about, error);
        return HM_DENIED;
    }
    if (mode & 0040) {
        hm_buf_printf(
            error, "the group " HM_GROUP
                   ", which is meant for control socket access, can also read the cluster key: ");
        add_chmod_command(path, about, error);
    }
    return HM_OK;
}

/* Appends why the file cannot be opened or created, and what to do. */
static enum hm_status explain(struct hm_buf *error, const char *what, const char *path, int why)
{
    hm_buf_printf(error, "cannot %s the key file %s: %s", what, path, strerror(why));
    if (why == EACCES || why == EPERM) {
        hm_buf_printf(error, "; grant access to this user (uid %u)", (unsigned)geteuid());
        if (strcmp(what, "read") == 0) {
            hm_buf_printf(error, ": chown %u %s", (unsigned)geteuid(), path);
        }
    } else if (why == EEXIST) {
        hm_buf_append_text(
            error,
            "; key files are never overwritten, so choose another path or remove the file first");
    } else if (why == ENOENT && strcmp(what, "read") == 0) {
        hm_buf_printf(error,
                      "; copy the key from a cluster member, or run `hivemind keygen -o %s` for a "
                      "new cluster",
                      path);
    } else if (why == ENOENT) {
        hm_buf_append_text(error, "; create its directory first");
    }
    return why == ENOENT   ? HM_NOT_FOUND
           : why == EEXIST ? HM_EXISTS
           : why == EACCES ? HM_DENIED
                           : HM_IO;
}

enum hm_status hm_keyfile_read(const char *path, struct hm_key *out, struct hm_buf *error)
{
    struct stat about;
    uint8_t text[FILE_BYTES_MAX];
    HM_AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &about) != 0) {
        return explain(error, "read", path, errno);
    }
    enum hm_status status = check_mode(path, &about, error);
    if (status != HM_OK) {
        return status;
    }
    ssize_t size = read(fd, text, sizeof text);
    if (size < 0) {
        return explain(error, "read", path, errno);
    }
    status = hm_key_parse((struct hm_bytes){text, (size_t)size}, out);
    hm_wipe(text, sizeof text);
    if (status != HM_OK) {
        hm_buf_printf(error,
                      "%s does not contain a valid key: expected 64 hex digits, as written by "
                      "`hivemind keygen`",
                      path);
    } else if (!sodium_is_zero(out->second, sizeof out->second) && error->size == 0) {
        hm_buf_printf(error,
                      "%s contains two keys; the second key is also accepted until you remove it "
                      "on every node",
                      path);
    }
    return status;
}

void hm_key_draw(struct hm_key *out)
{
    uint8_t random[HM_KEY_BYTES];
    HM_ASSERT(sodium_init() >= 0);
    randombytes_buf(random, sizeof random);
    hm_key_generate(random, out);
    hm_wipe(random, sizeof random);
}

enum hm_status hm_keyfile_generate(const char *path, struct hm_key *out, struct hm_buf *error)
{
    struct hm_key key;
    char text[HM_KEY_TEXT_BYTES];
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return explain(error, "create", path, errno);
    }
    hm_key_draw(&key);
    hm_key_format(&key, text);
    ssize_t size = (ssize_t)strlen(text);
    bool good = write(fd, text, (size_t)size) == size && fsync(fd) == 0;
    int why = errno;
    close(fd);
    hm_wipe(text, sizeof text);
    if (good) {
        *out = key;
    } else {
        unlink(path);
        (void)explain(error, "write", path, why);
    }
    hm_key_wipe(&key);
    return good ? HM_OK : HM_IO;
}
