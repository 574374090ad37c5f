/* Transfers a zone from another server over TCP. Blocks, so use it only in the CLI or in a
 * dedicated thread. */
#pragma once

#include "modules/dns/secondary/axfr_client.h"

/* Runs the transfer `axfr`, whose zone, callback and key the caller has set. `from` is the
 * source address, or NULL for any. `silence_ms` is the idle timeout. Aborts when `stop_fd` (-1
 * for none) becomes readable. Adds errors to `errors`. */
void hm_dns_transfer_fetch(struct hm_dns_axfr *axfr, const struct hm_addr *server,
                           const struct hm_addr *from, uint32_t silence_ms, int stop_fd,
                           struct hm_conf_errors *errors);
