#include "core/io/disk/token_file.h"

#include "core/base/secrets.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX 2048

static enum hm_status parse_token(struct hm_bytes text, const struct hm_roots *roots,
                                  struct hm_token *out, struct hm_buf *why)
{
    struct hm_bytes addresses;
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    static const uint8_t no_hash[HM_TOKEN_HASH_BYTES];
    enum hm_status status = hm_token_parse(text, out, &addresses, why);
    if (status != HM_OK || memcmp(out->key_hash, no_hash, sizeof no_hash) != 0 || !roots) {
        return status;
    }
    hm_token_public(out, public_key);
    if (!hm_token_is_certified(roots, hm_token_certificate(out),
                               (struct hm_bytes){public_key, sizeof public_key})) {
        hm_buf_append_text(why,
                           "the token is corrupt, or was signed by another cluster's root key");
        return HM_BAD_BYTES;
    }
    return HM_OK;
}

static enum hm_status status_of_error(int error)
{
    switch (error) {
    case ENOENT:
        return HM_NOT_FOUND;
    case EACCES:
        return HM_DENIED;
    default:
        return HM_IO;
    }
}

enum hm_status hm_token_file_read(const char *path, const struct hm_roots *roots,
                                  struct hm_token *out, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, redacted_path);
    uint8_t text[FILE_BYTES_MAX];
    struct stat about;
    ssize_t size = -1;
    enum hm_status status;
    hm_hide_secrets(&redacted_path, path); /* the token itself may be in place of the path */
    const char *file = hm_buf_text(&redacted_path);
    HM_AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &about) != 0 || (size = read(fd, text, sizeof text)) < 0) {
        status = status_of_error(errno);
        hm_buf_append_text(&why, strerror(errno));
    } else if (about.st_mode & S_IRWXO) {
        status = HM_DENIED;
        hm_buf_printf(&why, "other users can access it (mode %04o)", about.st_mode & 07777);
    } else {
        status = parse_token((struct hm_bytes){text, (size_t)size}, roots, out, &why);
    }
    hm_wipe(text, sizeof text);
    if (status == HM_OK) {
        return status;
    }
    hm_token_wipe(out);
    hm_buf_printf(error, "cannot use the token file %s: %s. ", file, hm_buf_text(&why));
    if (status == HM_DENIED) {
        hm_buf_printf(error, "Run: chown %u %s && chmod 0600 %s", (unsigned)geteuid(), file, file);
    } else {
        hm_buf_append_text(error, "Write a token to that file; `hivemind token create --root "
                                  "root.key --roles ROLES` prints one");
    }
    return status;
}
