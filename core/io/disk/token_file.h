/* Reads the file with a join token that `token_file` names, for the daemon and for nginx. */
#pragma once

#include "core/crypto/offline_token.h"

/* Reads a token, which the caller wipes. Unless `roots` is NULL, an offline token must be signed by
 * one of the roots. Expiry is not checked: a node that is authorized needs no valid token. On
 * failure `error` names the file and the command that fixes it: HM_NOT_FOUND, HM_DENIED (other
 * users can read the file), HM_BAD_BYTES, HM_IO. */
HM_MUST_USE enum hm_status hm_token_file_read(const char *path, const struct hm_roots *roots,
                                              struct hm_token *out, struct hm_buf *error);
