/* dns_echo PORT: echoes datagrams in batches, like dns_processor/server/udp.c, to measure the cost
 * of a DNS server without lookups. Runs until it receives a signal. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#define BATCH 32 /* same as in udp.c */
#define SIZE  4096

int main(int argc, char **argv)
{
    static uint8_t packets[BATCH][SIZE];
    struct sockaddr_in from[BATCH];
    struct iovec parts[BATCH];
    struct mmsghdr messages[BATCH] = {0};
    struct sockaddr_in here = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    here.sin_port = htons((uint16_t)(argc > 1 ? strtoul(argv[1], NULL, 10) : 0));
    if (bind(fd, (struct sockaddr *)&here, sizeof here) != 0) {
        perror("dns_echo");
        return 1;
    }
    for (int i = 0; i < BATCH; i++) {
        parts[i].iov_base = packets[i];
        messages[i].msg_hdr =
            (struct msghdr){.msg_name = &from[i], .msg_iov = &parts[i], .msg_iovlen = 1};
    }
    for (;;) {
        for (int i = 0; i < BATCH; i++) {
            messages[i].msg_hdr.msg_namelen = sizeof from[i];
            parts[i].iov_len = SIZE;
        }
        int came = recvmmsg(fd, messages, BATCH, MSG_DONTWAIT, NULL);
        if (came <= 0) {
            (void)poll(&(struct pollfd){fd, POLLIN, 0}, 1, -1);
            continue;
        }
        for (int i = 0; i < came; i++) {
            packets[i][2] |= 0x80; /* set the QR bit */
            parts[i].iov_len = messages[i].msg_len;
        }
        (void)sendmmsg(fd, messages, (unsigned)came, 0);
    }
}
