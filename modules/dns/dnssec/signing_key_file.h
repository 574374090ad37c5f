/* Reads the DNSSEC key files of other DNS servers. */
#pragma once

#include "dns_processor/commands/commands.h"
#include "dns_processor/dnssec/key.h"

/* Reads a DNSSEC key from PATH.key and PATH.private into `out`, in the format of
 * hm_dnssec_key_read. The caller must wipe `out`. Returns the size. On failure, prints an error,
 * sets `code` to the exit code and returns 0. */
size_t hm_dns_command_signing_key(struct hm_cli *cli, const char *path,
                                  uint8_t out[HM_DNSSEC_SECRET_BYTES_MAX], int *code);
