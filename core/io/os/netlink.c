#include "core/io/os/netlink.h"

#include <stdint.h>
#include <string.h>
#include <sys/socket.h>

#define RESPONSE_BYTES 32768 /* the kernel's limit for one datagram of a dump */

int hm_netlink_open(int protocol)
{
    /* The kernel produces its response during send() and recv(), so there is no need to wait. */
    return socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
}

/* Returns the code at the start of NLMSG_DONE and NLMSG_ERROR: 0 or a negative errno value. */
static int read_error_code(const struct nlmsghdr *message)
{
    int code = 0;
    if (message->nlmsg_len >= NLMSG_LENGTH(sizeof code)) {
        memcpy(&code, NLMSG_DATA(message), sizeof code);
    }
    return code;
}

bool hm_netlink_request(int fd, const struct nlmsghdr *request, hm_netlink_visitor *visit,
                        void *context)
{
    _Alignas(struct nlmsghdr) uint8_t response[RESPONSE_BYTES];
    ssize_t received;
    if (fd < 0 || send(fd, request, request->nlmsg_len, 0) < 0) {
        return false;
    }
    while ((received = recv(fd, response, sizeof response, 0)) > 0) {
        size_t remaining = (size_t)received;
        for (const struct nlmsghdr *message = (const void *)response; NLMSG_OK(message, remaining);
             message = NLMSG_NEXT(message, remaining)) {
            if (message->nlmsg_type == NLMSG_DONE || message->nlmsg_type == NLMSG_ERROR) {
                return read_error_code(message) >= 0;
            }
            if (!visit(context, message) || !(request->nlmsg_flags & NLM_F_DUMP)) {
                return true;
            }
        }
    }
    return false;
}
