/* dns_load udp|tcp PORT NAMES SECONDS [cookies | ZONE]: sends queries for the services of
 * dns_services.h to a DNS server on 127.0.0.1. Keeps many queries in flight and never sleeps, so
 * the server spends no time waking this process. Prints the number of responses, and the number of
 * responses without records. */
#include "tests/bench/dns_services.h"

#include "core/base/assert.h"
#include "core/base/memory.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#define QUERIED     65536u /* number of distinct queries, a power of two */
#define UNDER_WAY   192u   /* UDP queries in flight */
#define BATCH       64u
#define CONNECTIONS 32  /* each with one query in flight */
#define LOST_S      0.1 /* after this time without a response, queries count as lost */

struct load {
    struct question *questions;
    uint32_t next;
    unsigned long answered, empty;
    double seconds;
};

static double seconds(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static int connect_to(uint16_t port, int type)
{
    struct sockaddr_in server_addr = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int on = 1;
    int fd = socket(AF_INET, type, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&server_addr, sizeof server_addr) != 0) {
        perror("dns_load");
        exit(1);
    }
    if (type == SOCK_STREAM) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }
    return fd;
}

static const struct question *next_question(struct load *load)
{
    return &load->questions[load->next++ % QUERIED];
}

static void count(struct load *load, const uint8_t *answer)
{
    load->answered++;
    load->empty += (answer[3] & 15) != 0 || hm_dns_get16(answer + 6) == 0;
}

/* Obtains a server cookie with the first query, and adds it to all queries. */
static void take_cookie(struct load *load, int fd)
{
    uint8_t cookie[COOKIE_SIZE] = "c";
    uint8_t answer[HM_DNS_UDP_MAX];
    struct question first = load->questions[0];
    question_add_cookie(&first, cookie, 8);
    (void)send(fd, first.packet, first.size, 0);
    ssize_t size = recv(fd, answer, sizeof answer, 0);
    HM_ASSERT(size > COOKIE_SIZE);
    memcpy(cookie, answer + size - COOKIE_SIZE, COOKIE_SIZE);
    for (size_t i = 0; i < QUERIED; i++) {
        question_add_cookie(&load->questions[i], cookie, COOKIE_SIZE);
    }
}

static void load_udp(struct load *load, int fd)
{
    static uint8_t answers[BATCH][HM_DNS_UDP_MAX];
    struct iovec in_part[BATCH], out_part[BATCH];
    struct mmsghdr in[BATCH] = {0}, out[BATCH] = {0};
    for (unsigned i = 0; i < BATCH; i++) {
        in_part[i] = (struct iovec){answers[i], sizeof answers[i]};
        in[i].msg_hdr = (struct msghdr){.msg_iov = &in_part[i], .msg_iovlen = 1};
        out[i].msg_hdr = (struct msghdr){.msg_iov = &out_part[i], .msg_iovlen = 1};
    }
    unsigned under_way = 0;
    double now = seconds();
    double end = now + load->seconds;
    for (double last_received = now; now < end; now = seconds()) {
        unsigned room = hm_min(UNDER_WAY - under_way, BATCH);
        for (unsigned i = 0; i < room; i++) {
            const struct question *question = next_question(load);
            out_part[i] = (struct iovec){(void *)question->packet, question->size};
        }
        int sent = room >= BATCH / 4 ? sendmmsg(fd, out, room, 0) : 0;
        under_way += sent > 0 ? (unsigned)sent : 0;
        int came = recvmmsg(fd, in, BATCH, MSG_DONTWAIT, NULL);
        for (int i = 0; i < came; i++) {
            count(load, answers[i]);
        }
        under_way -= came > 0 ? hm_min((unsigned)came, under_way) : 0;
        last_received = came > 0 ? now : last_received;
        if (now - last_received > LOST_S) {
            under_way = 0;
            last_received = now;
        }
    }
}

static void query_over_tcp(struct load *load, int fd)
{
    uint8_t message[2 + sizeof load->questions->packet];
    const struct question *question = next_question(load);
    hm_dns_put16(message, question->size);
    memcpy(message + 2, question->packet, question->size);
    ssize_t sent = send(fd, message, 2 + (size_t)question->size, 0);
    HM_ASSERT(sent == 2 + question->size);
}

static void load_tcp(struct load *load, uint16_t port)
{
    int fds[CONNECTIONS];
    uint8_t answer[2 + HM_DNS_UDP_MAX];
    for (int i = 0; i < CONNECTIONS; i++) {
        fds[i] = connect_to(port, SOCK_STREAM);
        query_over_tcp(load, fds[i]);
    }
    double end = seconds() + load->seconds;
    while (seconds() < end) {
        for (int i = 0; i < CONNECTIONS; i++) {
            ssize_t size = recv(fds[i], answer, sizeof answer, MSG_DONTWAIT);
            if (size < 0 && errno == EAGAIN) {
                continue;
            }
            /* Short responses arrive in one read. */
            if (size < 2 || size != 2 + hm_dns_get16(answer)) {
                (void)fprintf(stderr, "dns_load: the server closed a connection\n");
                exit(1);
            }
            count(load, answer + 2);
            query_over_tcp(load, fds[i]);
        }
    }
}

int main(int argc, char **argv)
{
    if (argc < 5) {
        (void)fprintf(stderr, "usage: dns_load udp|tcp PORT NAMES SECONDS [cookies | ZONE]\n");
        return 2;
    }
    uint16_t port = (uint16_t)strtoul(argv[2], NULL, 10);
    bool uses_cookies = argc > 5 && strcmp(argv[5], "cookies") == 0;
    const char *zone = argc > 5 && !uses_cookies ? argv[5] : SERVICES_ZONE;
    struct load load = {.questions = services_questions(zone, strtoul(argv[3], NULL, 10), QUERIED),
                        .seconds = strtod(argv[4], NULL)};
    int fd = connect_to(port, SOCK_DGRAM);
    if (uses_cookies) {
        take_cookie(&load, fd);
    }
    if (strcmp(argv[1], "tcp") == 0) {
        load_tcp(&load, port);
    } else {
        load_udp(&load, fd);
    }
    printf("%lu %lu\n", load.answered, load.empty);
    return 0;
}
