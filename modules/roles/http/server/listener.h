/* Opens the socket on which a node answers HTTP. */
#pragma once

#include <hivemind/types.h>

/* Returns a socket that listens at `addr`, or -1 with a sentence in `error` that names `key`, the
 * key of the configuration file. Port 0 in `addr` is replaced by the port that was chosen. */
int hm_http_listen(struct hm_addr *addr, const char *key, struct hm_buf *error);
