/* Requests to the kernel over netlink(7). */
#pragma once

#include <linux/netlink.h>
#include <stdbool.h>

/* Receives one message of a response. Returns false to skip the remaining messages. */
typedef bool hm_netlink_visitor(void *context, const struct nlmsghdr *message);

/* Opens a socket for a protocol such as NETLINK_ROUTE. Returns -1 on failure. */
int hm_netlink_open(int protocol);
/* Sends a request, and passes each message of the response to `visit`. Returns false if `fd` is -1
 * or the kernel reports an error. The socket cannot be reused after an incomplete dump. */
bool hm_netlink_request(int fd, const struct nlmsghdr *request, hm_netlink_visitor *visit,
                        void *context);
