/* The copy of the nginx node's secrets in a backup. Without these secrets, a restored cluster
 * cannot decrypt its private CAs and uploaded certificates.
 *
 * The file nginx-keys-ID has a nonce, followed by the secrets in libsodium's secretbox. Its key is
 * derived from the cluster key with that ID. A key rotation leaves the previous file for the
 * earlier backups. */
#pragma once

#include "core/crypto/seal.h"
#include "modules/lib/installer/request.h"

#define HM_NGINX_SECRETS_FILE "nginx-keys"
#define HM_NGINX_SECRETS_PATH HM_SETUP_NGINX_DATA "/node/" HM_NGINX_SECRETS_FILE

/* Adds the secrets that `directory` has for `key` to the end of `secrets`, except those that
 * `secrets` already has. The caller wipes `secrets`. Returns HM_NOT_FOUND if the directory has no
 * such file, and other errors with a message in `error`. */
[[nodiscard]] enum hm_status hm_nginx_secrets_load(const char *directory, const struct hm_key *key,
                                                   struct hm_buf *secrets, struct hm_buf *error);
/* Appends the secrets of the node with this data directory to the empty buffer `secrets`. A node
 * that has no file has no secrets. On failure, `error` has a message. */
[[nodiscard]] enum hm_status hm_nginx_secrets_read(const char *data_directory,
                                                   struct hm_buf *secrets, struct hm_buf *error);
/* Adds the secrets of the node with this data directory to the copy in `directory`. Keeps the
 * earlier secrets, so that an emptied nginx cannot overwrite the only copy. Returns HM_NOT_FOUND if
 * there is no secret, and other errors with a message in `error`. */
[[nodiscard]] enum hm_status hm_nginx_secrets_save(const char *data_directory,
                                                   const char *directory, const struct hm_key *key,
                                                   struct hm_buf *error);
/* Wipes and frees a buffer with secrets. */
void hm_nginx_secrets_wipe(struct hm_buf *secrets);
