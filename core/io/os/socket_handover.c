#include "core/io/os/socket_handover.h"

#include "core/base/memory.h"
#include "core/io/os/socket.h"
#include "core/io/os/systemd_notify.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define FIRST_FD   3 /* the first passed descriptor, see sd_listen_fds(3) */
#define BARRIER_MS 500
#define CLOSING_MS 100

struct saved_socket {
    char name[HM_HANDOVER_NAME_MAX + 1];
    int fd;
    bool wanted; /* used by the node that started last */
};

struct hm_socket_handover {
    struct saved_socket *items;
    size_t count;
};

static void add_socket(struct hm_socket_handover *handover, const char *name, size_t size, int fd)
{
    struct saved_socket item = {.fd = fd, .wanted = true};
    if (fd < 0 || size > HM_HANDOVER_NAME_MAX) {
        return;
    }
    memcpy(item.name, name, size);
    HM_APPEND(handover->items, handover->count) = item;
}

static long number_in(const char *variable)
{
    const char *text = getenv(variable);
    return text ? strtol(text, NULL, 10) : 0;
}

/* Takes over the descriptors that systemd passed. $LISTEN_FDNAMES has a name for each one,
 * separated by colons. */
static void adopt_passed_sockets(struct hm_socket_handover *handover)
{
    const char *names = getenv("LISTEN_FDNAMES");
    long count = number_in("LISTEN_PID") == getpid() ? number_in("LISTEN_FDS") : 0;
    for (int fd = FIRST_FD; fd < FIRST_FD + count && names; fd++) {
        size_t size = strcspn(names, ":");
        if (fcntl(fd, F_SETFD, FD_CLOEXEC) == 0) {
            add_socket(handover, names, size, fd);
        }
        names = names[size] ? names + size + 1 : NULL;
    }
    /* Commands that the node runs must not inherit these variables. */
    (void)unsetenv("LISTEN_PID");
    (void)unsetenv("LISTEN_FDS");
    (void)unsetenv("LISTEN_FDNAMES");
}

struct hm_socket_handover *hm_socket_handover_open(void)
{
    if (!getenv("NOTIFY_SOCKET")) {
        return NULL;
    }
    struct hm_socket_handover *handover = hm_alloc(1, sizeof *handover);
    adopt_passed_sockets(handover);
    return handover;
}

void hm_socket_handover_free(struct hm_socket_handover *handover)
{
    if (handover) {
        HM_FREE_ALL(handover->items, handover->count, item, close(item->fd));
    }
    hm_free(handover);
}

void hm_socket_handover_add(struct hm_socket_handover *handover, const char *name, const int *fds,
                            size_t count)
{
    char state[HM_HANDOVER_NAME_MAX + 64];
    if (!handover || count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        add_socket(handover, name, strlen(name), fcntl(fds[i], F_DUPFD_CLOEXEC, FIRST_FD));
    }
    /* FDPOLL=0: otherwise systemd would drop a socket with a pending error. */
    snprintf(state, sizeof state, "FDSTORE=1\nFDPOLL=0\nFDNAME=%s", name);
    (void)hm_systemd_notify_with_fds(state, fds, count);
}

int hm_socket_handover_take(struct hm_socket_handover *handover, const char *name, size_t i)
{
    for (size_t at = 0; handover && at < handover->count; at++) {
        struct saved_socket *item = &handover->items[at];
        if (strcmp(item->name, name) == 0 && i-- == 0) {
            item->wanted = true;
            return fcntl(item->fd, F_DUPFD_CLOEXEC, FIRST_FD);
        }
    }
    return -1;
}

const char *hm_socket_handover_name(const struct hm_socket_handover *handover, size_t i)
{
    return handover && i < handover->count ? handover->items[i].name : NULL;
}

/* Waits until systemd has processed all earlier notifications. They are processed in order, and for
 * BARRIER=1 systemd closes the descriptor that came with it. */
static void wait_for_manager(void)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return;
    }
    bool sent = hm_systemd_notify_with_fds("BARRIER=1", &ends[1], 1);
    close(ends[1]);
    struct pollfd closed = {.fd = ends[0]};
    while (sent && poll(&closed, 1, BARRIER_MS) < 0 && errno == EINTR) {
    }
    close(ends[0]);
}

/* Waits until the address can be bound. systemd closes stored descriptors asynchronously, and does
 * not report the end. */
static void wait_until_free(const struct hm_addr *addr)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(addr, 0, &name);
    for (int left = CLOSING_MS; left > 0; left--) {
        int only = 1;
        int fd = socket(name.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof only);
        bool in_use =
            fd >= 0 && bind(fd, (struct sockaddr *)&name, size) != 0 && errno == EADDRINUSE;
        close(fd);
        if (!in_use) {
            return;
        }
        (void)nanosleep(&moment, NULL);
    }
}

/* Shuts a listener down in all processes that have it open, which frees its address. Returns that
 * address. */
static struct hm_addr end_socket(int fd)
{
    struct hm_addr addr = hm_socket_name(fd);
    (void)shutdown(fd, SHUT_RDWR);
    close(fd);
    return addr;
}

void hm_socket_handover_drop(struct hm_socket_handover *handover, const char *name)
{
    char state[HM_HANDOVER_NAME_MAX + 64];
    struct hm_addr addr = {0};
    size_t left = 0;
    /* A copy: `name` may point into an item that is removed here. */
    snprintf(state, sizeof state, "FDSTOREREMOVE=1\nFDNAME=%s", name);
    for (size_t i = 0; handover && i < handover->count; i++) {
        struct saved_socket item = handover->items[i];
        if (strcmp(item.name, strrchr(state, '=') + 1) == 0) {
            addr = end_socket(item.fd);
        } else {
            handover->items[left++] = item;
        }
    }
    if (handover && left < handover->count) {
        handover->count = left;
        (void)hm_systemd_notify(state);
        wait_for_manager();
        wait_until_free(&addr);
    }
}

void hm_socket_handover_begin(struct hm_socket_handover *handover)
{
    for (size_t i = 0; handover && i < handover->count; i++) {
        handover->items[i].wanted = false;
    }
}

void hm_socket_handover_end(struct hm_socket_handover *handover)
{
    for (size_t i = 0; handover && i < handover->count;) {
        if (handover->items[i].wanted) {
            i++;
        } else {
            hm_socket_handover_drop(handover, handover->items[i].name);
            i = 0;
        }
    }
}
