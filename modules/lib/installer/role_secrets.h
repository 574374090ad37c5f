/* The copies of the roles' secrets in a backup. Without these secrets, a restored cluster cannot
 * decrypt its private CAs, uploaded certificates, DNSSEC keys and TSIG keys.
 *
 * The copy of a node's file ROLE-keys is ROLE-keys-ID. It has a nonce, followed by the secrets in
 * libsodium's secretbox. Its key is derived from the cluster key with that ID. A key rotation
 * leaves the previous file for the earlier backups. */
#pragma once

#include "core/crypto/seal.h"
#include "modules/lib/installer/request.h"

#define HM_DNS_SECRETS_FILE   "dns-keys"
#define HM_NGINX_SECRETS_FILE "nginx-keys"
#define HM_NGINX_NODE_DATA    HM_SETUP_NGINX_DATA "/node"
#define HM_NGINX_SECRETS_PATH HM_NGINX_NODE_DATA "/" HM_NGINX_SECRETS_FILE

/* Adds the secrets of `file` in a node's data directory to the copy in the backup's `directory`.
 * Keeps the earlier secrets, so that an emptied node cannot overwrite the only copy. Returns
 * HM_NOT_FOUND if there is no secret, and other errors with a message in `error`. */
[[nodiscard]] enum hm_status hm_role_secrets_save(const char *file, const char *data_directory,
                                                  const char *directory, const struct hm_key *key,
                                                  struct hm_buf *error);
/* Appends the node's secrets, and then those that only the backup has, to the empty buffer
 * `secrets`, which the caller wipes. Returns HM_NOT_FOUND if the backup adds no secret, and other
 * errors with a message in `error`. */
[[nodiscard]] enum hm_status hm_role_secrets_merge(const char *file, const char *data_directory,
                                                   const char *directory, const struct hm_key *key,
                                                   struct hm_buf *secrets, struct hm_buf *error);
/* Wipes and frees a buffer with secrets. */
void hm_role_secrets_wipe(struct hm_buf *secrets);
