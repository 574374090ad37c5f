#include "core/io/os/default_gateways.h"

#include "core/io/os/netlink.h"

#include <hivemind/system.h>

#include <errno.h>
#include <linux/filter.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#define ROUTES_MAX          1024u /* routes to read from /proc per address family */
#define NOTIFICATIONS_MAX   1024u /* to read in one update */
#define NOTIFICATION_BYTES  32768
#define PAUSE_PER_SCAN_TIME 100u

static bool has_gateway(const struct hm_gateway_list *list, const struct hm_addr *addr)
{
    return HM_FIND(list->items, list->count, gateway, hm_addr_same_ip(gateway, addr));
}

static void add_gateway(struct hm_gateway_list *list, uint8_t family, const void *ip)
{
    struct hm_addr addr = {.family = family};
    memcpy(addr.ip, ip, hm_addr_ip_bytes(&addr));
    if (list->count < HM_GATEWAYS_MAX && !has_gateway(list, &addr) && !hm_addr_is_wildcard(&addr)) {
        list->items[list->count++] = addr;
    }
}

/* Reads the beginning of a routing table. Returns false if the table may have more routes. */
static bool read_routes(struct hm_gateway_list *list, uint8_t family)
{
    FILE *file = fopen(family == 4 ? "/proc/self/net/route" : "/proc/self/net/ipv6_route", "re");
    char line[256];
    size_t route_count = 0;
    for (; file && route_count < ROUTES_MAX && fgets(line, sizeof line, file); route_count++) {
        uint32_t words[4] = {0}, prefix = 1;
        if (family == 4) { /* the gateway is printed as a number in the machine's byte order */
            (void)sscanf(line, "%*s %*x %x %*x %*d %*d %*d %x", words, &prefix);
        } else {
            (void)sscanf(line, "%*s %x %*s %*x %8x%8x%8x%8x", &prefix, words, words + 1, words + 2,
                         words + 3);
            HM_EACH(words, HM_COUNT(words), word) {
                *word = htonl(*word);
            }
        }
        if (prefix == 0) {
            add_gateway(list, family, words);
        }
    }
    if (file) {
        fclose(file);
    }
    return route_count < ROUTES_MAX;
}

/* ---- large IPv6 routing tables ---- */

/* Adds the gateways in the attributes of an IPv6 route, or of one of its next hops. */
static void read_attributes(struct hm_gateway_list *list, const struct rtattr *attribute,
                            size_t size)
{
    for (; RTA_OK(attribute, size); attribute = RTA_NEXT(attribute, size)) {
        if (attribute->rta_type == RTA_GATEWAY) {
            add_gateway(list, 6, RTA_DATA(attribute));
        } else if (attribute->rta_type == RTA_MULTIPATH) {
            const struct rtnexthop *hop = RTA_DATA(attribute);
            size_t remaining = RTA_PAYLOAD(attribute);
            while (remaining >= sizeof *hop && RTNH_OK(hop, (int)remaining)) {
                read_attributes(list, (const void *)(hop + 1), hop->rtnh_len - sizeof *hop);
                remaining -= hop->rtnh_len;
                hop = RTNH_NEXT(hop);
            }
        }
    }
}

static bool visit_route(void *list, const struct nlmsghdr *message)
{
    const struct rtmsg *route = NLMSG_DATA(message);
    if (message->nlmsg_type == RTM_NEWROUTE && route->rtm_dst_len == 0) {
        read_attributes(list, RTM_RTA(route), RTM_PAYLOAD(message));
    }
    return true;
}

/* Returns a socket that reports the changes of IPv6 default routes, or -1. */
static int open_watch(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS,
                 sizeof(struct nlmsghdr) + offsetof(struct rtmsg, rtm_dst_len)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const struct sock_fprog filter = {HM_COUNT(code), code};
    const struct sockaddr_nl groups = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_IPV6_ROUTE};
    int fd = hm_netlink_open(NETLINK_ROUTE);
    /* Without the filter, the changes of other routes only cause additional scans. */
    (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter);
    if (bind(fd, (const struct sockaddr *)&groups, sizeof groups) != 0) {
        hm_close(fd);
        return -1;
    }
    return fd;
}

static void close_watch(struct hm_gateways *gateways)
{
    if (gateways->is_watching) {
        hm_close(gateways->watch_fd);
    }
    gateways->is_watching = false;
}

/* Adds the gateways of new default routes. Returns false if a notification may be missing. */
static bool read_notifications(struct hm_gateways *gateways)
{
    _Alignas(struct nlmsghdr) uint8_t buffer[NOTIFICATION_BYTES];
    const struct nlmsghdr *message = (const void *)buffer;
    for (unsigned i = 0; i < NOTIFICATIONS_MAX; i++) {
        ssize_t size = recv(gateways->watch_fd, buffer, sizeof buffer, 0);
        if (size < 0) {
            return errno == EAGAIN;
        }
        if (!NLMSG_OK(message, (size_t)size)) {
            return false;
        }
        visit_route(&gateways->ipv6, message);
        gateways->has_changed = true;
    }
    return false;
}

/* Lists all IPv6 routes. The watch begins first, so that no change is missed. */
static void scan_routes(struct hm_gateways *gateways)
{
    const struct {
        struct nlmsghdr header;
        struct rtmsg route;
    } request = {{sizeof request, RTM_GETROUTE, NLM_F_REQUEST | NLM_F_DUMP},
                 {.rtm_family = AF_INET6}};
    struct hm_gateway_list found = {0};
    hm_ms start = hm_now_ms();
    gateways->watch_fd = open_watch();
    gateways->is_watching = gateways->watch_fd >= 0;
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_ROUTE);
    if (!hm_netlink_request(fd, &request.header, visit_route, &found)) {
        close_watch(gateways);
        return;
    }
    gateways->ipv6 = found;
    gateways->has_changed = false;
    gateways->scan_at = start + (hm_now_ms() - start) * PAUSE_PER_SCAN_TIME;
}

/* Returns true if the notifications have made a scan unnecessary. */
static bool follow_changes(struct hm_gateways *gateways)
{
    return gateways->is_watching && read_notifications(gateways) &&
           (!gateways->has_changed || hm_now_ms() < gateways->scan_at);
}

/* ---- both families ---- */

/* The kernel lists default routes first for IPv4, but last for IPv6. */
void hm_gateways_update(struct hm_gateways *gateways, uint8_t family)
{
    struct hm_gateway_list found = {0};
    if (family == 4) {
        (void)read_routes(&found, 4);
        gateways->ipv4 = found;
        return;
    }
    if (follow_changes(gateways)) {
        return;
    }
    close_watch(gateways);
    if (read_routes(&found, 6)) {
        gateways->ipv6 = found;
    } else {
        scan_routes(gateways);
    }
}

bool hm_gateways_contain(const struct hm_gateways *gateways, const struct hm_addr *addr)
{
    return has_gateway(addr->family == 4 ? &gateways->ipv4 : &gateways->ipv6, addr);
}

void hm_gateways_fini(struct hm_gateways *gateways)
{
    close_watch(gateways);
}
