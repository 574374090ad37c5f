/* Source address selection for sockets. */
#pragma once

#include <hivemind/system.h>

/* Makes an IPv6 socket prefer a stable source address over a temporary one (RFC 8981), which
 * changes daily. Has no effect on other sockets. */
void hm_socket_prefer_stable_source(int fd);
