/* Finds the default gateways in a time that does not depend on the number of routes. */
#include "core/base/memory.h"
#include "core/io/interface_addresses.h"
#include "core/io/netlink.h"

#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#define ROUTES_MAX 1024u /* routes to read per address family */

struct gateway_list {
    struct hm_addr *addrs;
    size_t count, capacity;
};

static void add_gateway(struct gateway_list *list, uint8_t family, const void *ip)
{
    struct hm_addr addr = {.family = family};
    memcpy(addr.ip, ip, hm_addr_ip_bytes(&addr));
    if (list->count < list->capacity && !hm_addr_is_wildcard(&addr)) {
        list->addrs[list->count++] = addr;
    }
}

/* Reads the beginning of a routing table. Returns false if the table may have more routes. */
static bool read_routes(struct gateway_list *list, uint8_t family)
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

/* Adds the gateways in the attributes of an IPv6 route, or of one of its next hops. */
static void read_attributes(struct gateway_list *list, const struct rtattr *attribute, size_t size)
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
    read_attributes(list, RTM_RTA(NLMSG_DATA(message)), RTM_PAYLOAD(message));
    return false;
}

/* Looks up the route to 4000::, which is in an unassigned range. */
static void add_active_ipv6_gateways(struct gateway_list *list)
{
    const struct {
        struct nlmsghdr header;
        struct rtmsg route;
        struct rtattr attribute;
        uint8_t destination[16];
    } request = {
        .header = {sizeof request, RTM_GETROUTE, NLM_F_REQUEST},
        .route = {.rtm_family = AF_INET6, .rtm_dst_len = 128, .rtm_flags = RTM_F_FIB_MATCH},
        .attribute = {RTA_LENGTH(sizeof request.destination), RTA_DST},
        .destination = {0x40},
    };
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_ROUTE);
    (void)hm_netlink_request(fd, &request.header, visit_route, list);
}

/* The kernel lists default routes first for IPv4, but last for IPv6. */
size_t hm_route_gateways(struct hm_addr *out, size_t capacity)
{
    struct gateway_list list = {.addrs = out, .capacity = capacity};
    (void)read_routes(&list, 4);
    if (!read_routes(&list, 6)) {
        add_active_ipv6_gateways(&list);
    }
    return list.count;
}
