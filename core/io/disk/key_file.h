/* Reads and creates key files. A key file is read only if other users cannot read it, and is never
 * overwritten. */
#pragma once

#include "core/base/status.h"
#include "core/crypto/root_key.h"

/* Reads a key file, whose mode must be 0600 or stricter. A file with two keys is accepted with a
 * warning in `error`. On failure `error` has a message: HM_NOT_FOUND, HM_DENIED (others can read
 * the file, or this user cannot), HM_BAD_BYTES or HM_IO. */
HM_MUST_USE enum hm_status hm_key_file_read(const char *path, struct hm_key *out,
                                            struct hm_buf *error);
/* Generates a key and writes it to a new file, mode 0600. HM_EXISTS: the file exists, and is not
 * overwritten. */
HM_MUST_USE enum hm_status hm_key_file_generate(const char *path, struct hm_key *out,
                                                struct hm_buf *error);
/* Generates a key from the system's random numbers. */
void hm_key_generate_random(struct hm_key *out);
/* Generates the two keys of a new cluster. `key` includes the public half of `root`. */
void hm_key_generate_cluster(struct hm_key *key, struct hm_root_key *root);
/* Reads a private root key. The errors are the same as for hm_key_file_read(). */
HM_MUST_USE enum hm_status hm_key_file_read_root(const char *path, struct hm_root_key *out,
                                                 struct hm_buf *error);
/* Writes a secret to a new file with mode 0600. Returns HM_EXISTS, without changing the file, if
 * it exists. After any other failure there is no file. `error` receives a message. */
HM_MUST_USE enum hm_status hm_key_file_create(const char *path, const char *text,
                                              struct hm_buf *error);
