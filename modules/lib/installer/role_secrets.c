#include "modules/lib/installer/role_secrets.h"

#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/wire/shared_secret_file.h"
#include "modules/lib/installer/data_files.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>

constexpr size_t SECRET_BYTES = HM_SHARED_SECRET_BYTES;
constexpr size_t SECRETS_BYTES_MAX = SECRET_BYTES * HM_SHARED_SECRETS_MAX;
constexpr size_t NONCE_BYTES = crypto_secretbox_NONCEBYTES;
constexpr size_t OVERHEAD_BYTES = NONCE_BYTES + crypto_secretbox_MACBYTES;

static_assert(HM_KEY_BYTES == crypto_secretbox_KEYBYTES);

void hm_role_secrets_wipe(struct hm_buf *secrets)
{
    hm_wipe(secrets->data, secrets->size);
    hm_buf_fini(secrets);
}

static void format_path(const char *directory, const char *name, const struct hm_key *key,
                        struct hm_buf *out)
{
    hm_buf_printf(out, "%s/%s-%08x", directory, name, hm_key_id(key));
}

static void derive_key(const struct hm_key *key, const char *name, uint8_t out[HM_KEY_BYTES])
{
    HM_LOCAL(hm_buf, use);
    hm_buf_printf(&use, "backup of %s", name);
    hm_key_derive(key, hm_buf_view(&use), out);
}

static bool is_valid_size(size_t size)
{
    return size % SECRET_BYTES == 0 && size <= SECRETS_BYTES_MAX;
}

static void add_missing_secrets(struct hm_bytes more, struct hm_buf *secrets)
{
    hm_buf_reserve(secrets, SECRETS_BYTES_MAX); /* avoid stray copies */
    for (size_t at = 0; at < more.size && secrets->size < SECRETS_BYTES_MAX; at += SECRET_BYTES) {
        if (!memmem(secrets->data, secrets->size, more.data + at, SECRET_BYTES)) {
            hm_buf_append(secrets, more.data + at, SECRET_BYTES);
        }
    }
}

/* Adds the secrets of the copy for the first line of `key`, or returns HM_NOT_FOUND. */
static enum hm_status load_file(const char *directory, const char *name, const struct hm_key *key,
                                struct hm_buf *secrets, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, file);
    format_path(directory, name, key, &path);
    if (!hm_text_read(hm_buf_text(&path), &file)) {
        if (errno == ENOENT) {
            return HM_NOT_FOUND;
        }
        hm_buf_printf(error, "cannot read %s: %s", hm_buf_text(&path), strerror(errno));
        return HM_IO;
    }
    uint8_t box_key[HM_KEY_BYTES];
    uint8_t plain[SECRETS_BYTES_MAX];
    derive_key(key, name, box_key);
    bool is_intact = file.size > OVERHEAD_BYTES && is_valid_size(file.size - OVERHEAD_BYTES) &&
                     crypto_secretbox_open_easy(plain, file.data + NONCE_BYTES,
                                                file.size - NONCE_BYTES, file.data, box_key) == 0;
    if (is_intact) {
        add_missing_secrets((struct hm_bytes){plain, file.size - OVERHEAD_BYTES}, secrets);
    } else {
        hm_buf_printf(error,
                      "cannot decrypt %s: the file is damaged. Replace it with the file of another "
                      "backup, or move it away",
                      hm_buf_text(&path));
    }
    hm_wipe(box_key, sizeof box_key);
    hm_wipe(plain, sizeof plain);
    return is_intact ? HM_OK : HM_DAMAGED;
}

static enum hm_status read_own_secrets(const char *data_directory, const char *name,
                                       struct hm_buf *secrets, struct hm_buf *error)
{
    const char *reason = nullptr;
    if (!hm_setup_read_data_file(data_directory, name, secrets) && errno != ENOENT) {
        reason = strerror(errno);
    } else if (!is_valid_size(secrets->size)) {
        reason = "the file is damaged. Move it away, and restart its node";
    }
    if (reason) {
        hm_buf_printf(error, "cannot read %s/%s: %s", data_directory, name, reason);
    }
    return reason ? HM_IO : HM_OK;
}

enum hm_status hm_role_secrets_merge(const char *file, const char *data_directory,
                                     const char *directory, const struct hm_key *key,
                                     struct hm_buf *secrets, struct hm_buf *error)
{
    HM_AUTO(hm_key_wipe) struct hm_key second = {};
    enum hm_status status = read_own_secrets(data_directory, file, secrets, error);
    const size_t own_size = secrets->size;
    if (status == HM_OK) {
        status = load_file(directory, file, key, secrets, error);
    }
    if (status == HM_NOT_FOUND && hm_key_second(key, &second)) { /* during a key rotation */
        status = load_file(directory, file, &second, secrets, error);
    }
    return status == HM_OK && secrets->size == own_size ? HM_NOT_FOUND : status;
}

enum hm_status hm_role_secrets_save(const char *file, const char *data_directory,
                                    const char *directory, const struct hm_key *key,
                                    struct hm_buf *error)
{
    HM_AUTO(hm_role_secrets_wipe) struct hm_buf secrets = {};
    enum hm_status status =
        hm_role_secrets_merge(file, data_directory, directory, key, &secrets, error);
    if (status != HM_OK && status != HM_NOT_FOUND) {
        return status;
    }
    if (secrets.size == 0) {
        return HM_NOT_FOUND;
    }
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, sealed);
    uint8_t box_key[HM_KEY_BYTES];
    uint8_t *nonce = hm_buf_extend(&sealed, OVERHEAD_BYTES + secrets.size);
    randombytes_buf(nonce, NONCE_BYTES);
    derive_key(key, file, box_key);
    crypto_secretbox_easy(nonce + NONCE_BYTES, secrets.data, secrets.size, nonce, box_key);
    hm_wipe(box_key, sizeof box_key);
    format_path(directory, file, key, &path);
    return hm_file_write(hm_buf_text(&path), hm_buf_view(&sealed),
                         &(struct hm_file_owner){geteuid(), getegid(), 0600}, true, error);
}
