#include "modules/lib/installer/role_secrets.h"

#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/wire/shared_secret_file.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>

constexpr size_t SECRET_BYTES = HM_SHARED_SECRET_BYTES;
constexpr size_t SECRETS_BYTES_MAX = SECRET_BYTES * HM_SHARED_SECRETS_MAX;
constexpr size_t NONCE_BYTES = crypto_secretbox_NONCEBYTES;
constexpr size_t OVERHEAD_BYTES = NONCE_BYTES + crypto_secretbox_MACBYTES;

static_assert(HM_KEY_BYTES == crypto_secretbox_KEYBYTES);

void hm_nginx_secrets_wipe(struct hm_buf *secrets)
{
    hm_wipe(secrets->data, secrets->size);
    hm_buf_fini(secrets);
}

static void format_path(const char *directory, const struct hm_key *key, struct hm_buf *out)
{
    hm_buf_printf(out, "%s/" HM_NGINX_SECRETS_FILE "-%08x", directory, hm_key_id(key));
}

static void derive_key(const struct hm_key *key, uint8_t out[HM_KEY_BYTES])
{
    hm_key_derive(key, hm_bytes_of_text("backup of nginx-keys"), out);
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

/* Like hm_nginx_secrets_load, for only the first line of the key file. */
static enum hm_status load_file(const char *directory, const struct hm_key *key,
                                struct hm_buf *secrets, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, file);
    format_path(directory, key, &path);
    if (!hm_text_read(hm_buf_text(&path), &file)) {
        if (errno == ENOENT) {
            return HM_NOT_FOUND;
        }
        hm_buf_printf(error, "cannot read %s: %s", hm_buf_text(&path), strerror(errno));
        return HM_IO;
    }
    uint8_t box_key[HM_KEY_BYTES];
    uint8_t plain[SECRETS_BYTES_MAX];
    derive_key(key, box_key);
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

enum hm_status hm_nginx_secrets_load(const char *directory, const struct hm_key *key,
                                     struct hm_buf *secrets, struct hm_buf *error)
{
    HM_AUTO(hm_key_wipe) struct hm_key second = {};
    enum hm_status status = load_file(directory, key, secrets, error);
    if (status == HM_NOT_FOUND && hm_key_second(key, &second)) { /* during a key rotation */
        return load_file(directory, &second, secrets, error);
    }
    return status;
}

enum hm_status hm_nginx_secrets_read(const char *data_directory, struct hm_buf *secrets,
                                     struct hm_buf *error)
{
    const char *reason = nullptr;
    if (!hm_text_read_in(data_directory, HM_NGINX_SECRETS_FILE, secrets) && errno != ENOENT) {
        reason = strerror(errno);
    } else if (!is_valid_size(secrets->size)) {
        reason = "the file is damaged. Move it away, and reload nginx";
    }
    if (reason) {
        hm_buf_printf(error, "cannot read " HM_NGINX_SECRETS_PATH ": %s", reason);
    }
    return reason ? HM_IO : HM_OK;
}

enum hm_status hm_nginx_secrets_save(const char *data_directory, const char *directory,
                                     const struct hm_key *key, struct hm_buf *error)
{
    HM_AUTO(hm_nginx_secrets_wipe) struct hm_buf secrets = {};
    enum hm_status status = hm_nginx_secrets_read(data_directory, &secrets, error);
    if (status == HM_OK) {
        status = hm_nginx_secrets_load(directory, key, &secrets, error);
    }
    if (status != HM_OK && status != HM_NOT_FOUND) {
        return status;
    }
    if (secrets.size == 0) {
        return HM_NOT_FOUND;
    }
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, file);
    uint8_t box_key[HM_KEY_BYTES];
    uint8_t *nonce = hm_buf_extend(&file, OVERHEAD_BYTES + secrets.size);
    randombytes_buf(nonce, NONCE_BYTES);
    derive_key(key, box_key);
    crypto_secretbox_easy(nonce + NONCE_BYTES, secrets.data, secrets.size, nonce, box_key);
    hm_wipe(box_key, sizeof box_key);
    format_path(directory, key, &path);
    return hm_file_write(hm_buf_text(&path), hm_buf_view(&file),
                         &(struct hm_file_owner){geteuid(), getegid(), 0600}, true, error);
}
