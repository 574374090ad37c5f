#include "core/io/disk/key_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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

/* Checks that the file is a regular file with mode 0600 or stricter. */
static enum hm_status check_mode(const char *path, const struct stat *about, struct hm_buf *error)
{
    unsigned mode = about->st_mode & 07777;
    if (!S_ISREG(about->st_mode)) {
        hm_buf_printf(
            error, "the key file %s is not a regular file; use a file created by `hivemind keygen`",
            path);
        return HM_DENIED;
    }
    if (mode & 0777 & ~0600u) {
        hm_buf_printf(error, "other users can read the key file %s (mode %04o): ", path, mode);
        add_chmod_command(path, about, error);
        return HM_DENIED;
    }
    return HM_OK;
}

enum key_file_action { ACTION_READ, ACTION_CREATE, ACTION_WRITE };

/* Appends why the file cannot be opened or created, and what to do. */
static enum hm_status explain_error(struct hm_buf *error, enum key_file_action action,
                                    const char *path, int why)
{
    static const char *const verbs[] = {
        [ACTION_READ] = "read", [ACTION_CREATE] = "create", [ACTION_WRITE] = "write"};
    hm_buf_printf(error, "cannot %s the key file %s: %s", verbs[action], path, strerror(why));
    if (why == EACCES || why == EPERM) {
        hm_buf_printf(error, "; grant access to this user (uid %u)", (unsigned)geteuid());
        if (action == ACTION_READ) {
            hm_buf_printf(error, ": chown %u %s", (unsigned)geteuid(), path);
        }
    } else if (why == EEXIST) {
        hm_buf_append_text(
            error,
            "; key files are never overwritten, so choose another path or remove the file first");
    } else if (why == ENOENT && action == ACTION_READ) {
        hm_buf_append_text(error, "; copy the file from another machine of the cluster, or create "
                                  "the keys of a new cluster with `hivemind keygen --cluster DIR`");
    } else if (why == ENOENT) {
        hm_buf_append_text(error, "; create its directory first");
    }
    switch (why) {
    case ENOENT:
        return HM_NOT_FOUND;
    case EEXIST:
        return HM_EXISTS;
    case EACCES:
        return HM_DENIED;
    default:
        return HM_IO;
    }
}

/* Reads a file that only this user can read. The caller wipes `text`. */
static enum hm_status read_private_file(const char *path, uint8_t text[HM_KEY_FILE_BYTES_MAX],
                                        size_t *size, struct hm_buf *error)
{
    struct stat about;
    HM_AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &about) != 0) {
        return explain_error(error, ACTION_READ, path, errno);
    }
    enum hm_status status = check_mode(path, &about, error);
    if (status != HM_OK) {
        return status;
    }
    ssize_t count = read(fd, text, HM_KEY_FILE_BYTES_MAX);
    if (count < 0) {
        return explain_error(error, ACTION_READ, path, errno);
    }
    *size = (size_t)count;
    return HM_OK;
}

enum hm_status hm_key_file_read(const char *path, struct hm_key *out, struct hm_buf *error)
{
    uint8_t text[HM_KEY_FILE_BYTES_MAX];
    size_t size = 0;
    enum hm_status status = read_private_file(path, text, &size, error);
    if (status != HM_OK) {
        return status;
    }
    status = hm_key_parse((struct hm_bytes){text, size}, out);
    hm_wipe(text, sizeof text);
    if (status != HM_OK) {
        hm_buf_printf(error,
                      "invalid key file %s: expected one or two lines as `hivemind keygen` writes "
                      "them. Copy the file again from another machine",
                      path);
    } else if (!sodium_is_zero(out->second, sizeof out->second) && error->size == 0) {
        hm_buf_printf(error,
                      "%s has two keys: both are accepted until you finish the rotation and remove "
                      "the second line",
                      path);
    }
    return status;
}

void hm_key_generate_random(struct hm_key *out)
{
    uint8_t random[HM_KEY_BYTES];
    HM_ASSERT(sodium_init() >= 0);
    randombytes_buf(random, sizeof random);
    hm_key_generate(random, out);
    hm_wipe(random, sizeof random);
}

enum hm_status hm_key_file_read_root(const char *path, struct hm_root_key *out,
                                     struct hm_buf *error)
{
    uint8_t text[HM_KEY_FILE_BYTES_MAX];
    size_t size = 0;
    enum hm_status status = read_private_file(path, text, &size, error);
    if (status != HM_OK) {
        return status;
    }
    hm_buf_clear(error);
    status = hm_root_key_parse((struct hm_bytes){text, size}, out);
    hm_wipe(text, sizeof text);
    if (status != HM_OK) {
        hm_buf_printf(error,
                      "invalid root key file %s: expected \"root:\" and 64 hex digits, as "
                      "`hivemind keygen --cluster DIR` writes them. Copy root.key again from a "
                      "control node or a backup",
                      path);
    }
    return status;
}

void hm_key_generate_cluster(struct hm_key *key, struct hm_root_key *root)
{
    hm_key_generate_random(key);
    hm_root_key_init(root, key->bytes);
    hm_key_generate_random(key);
    memcpy(key->root, root->public_key, sizeof key->root);
}

enum hm_status hm_key_file_create(const char *path, const char *text, struct hm_buf *error)
{
    HM_AUTO_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return explain_error(error, ACTION_CREATE, path, errno);
    }
    ssize_t size = (ssize_t)strlen(text);
    if (write(fd, text, (size_t)size) != size || fsync(fd) != 0) {
        (void)explain_error(error, ACTION_WRITE, path, errno);
        unlink(path);
        return HM_IO;
    }
    return HM_OK;
}

enum hm_status hm_key_file_generate(const char *path, struct hm_key *out, struct hm_buf *error)
{
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    char text[HM_KEY_TEXT_BYTES];
    hm_key_generate_random(&key);
    hm_key_format(&key, text);
    enum hm_status status = hm_key_file_create(path, text, error);
    if (status == HM_OK) {
        *out = key;
    }
    hm_wipe(text, sizeof text);
    return status;
}
