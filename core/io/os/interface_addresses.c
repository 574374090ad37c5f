#include "core/io/os/interface_addresses.h"

#include "core/io/os/netlink.h"
#include "core/io/os/socket.h"

#include <errno.h>
#include <glob.h>
#include <hivemind/floating_address.h>
#include <linux/ethtool.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PORT_DISCARD 9 /* the discard port; nothing is sent to it */

bool hm_route_source(const struct hm_addr *to, struct hm_addr *out)
{
    struct sockaddr_storage name;
    struct hm_addr target = *to;
    if (target.port == 0) {
        target.port = PORT_DISCARD;
    }
    socklen_t size = hm_socket_address(&target, 0, &name);
    HM_AUTO_CLOSE int fd = size ? socket(name.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0) {
        return false;
    }
    hm_socket_prefer_stable_source(fd);
    bool routed = connect(fd, (struct sockaddr *)&name, size) == 0;
    struct hm_addr source = routed ? hm_socket_name(fd) : (struct hm_addr){0};
    if (hm_addr_is_none(&source)) {
        return false;
    }
    source.port = 0;
    *out = source;
    return true;
}

bool hm_route_default_source(uint8_t family, struct hm_addr *out)
{
    /* Addresses of the documentation ranges (RFC 5737, RFC 3849), which are in no local network. */
    struct hm_addr to;
    return hm_addr_parse(family == 6 ? "2001:db8::1" : "198.51.100.1", PORT_DISCARD, &to) &&
           hm_route_source(&to, out);
}

bool hm_route_is_link_local(const struct hm_addr *addr)
{
    return addr->family == 6 ? addr->ip[0] == 0xfe && (addr->ip[1] & 0xc0) == 0x80
                             : addr->ip[0] == 169 && addr->ip[1] == 254;
}

bool hm_route_is_own_hostname(const char *host, const struct hm_addr *found)
{
    return hm_addr_is_loopback(found) && strcasecmp(host, "localhost") != 0;
}

/* ---- interfaces ---- */

/* The attributes of an RTM_NEWADDR message. */
struct assigned_address {
    struct hm_addr addr;
    const char *label; /* empty for IPv6 */
};

static struct assigned_address parse_address(const struct nlmsghdr *message)
{
    const struct ifaddrmsg *body = NLMSG_DATA(message);
    struct assigned_address result = {.label = ""};
    size_t size = IFA_PAYLOAD(message);
    for (const struct rtattr *at = IFA_RTA(body); RTA_OK(at, size); at = RTA_NEXT(at, size)) {
        /* If both attributes are present, IFA_ADDRESS may be the peer of a point-to-point link. */
        if (at->rta_type == IFA_LOCAL || (at->rta_type == IFA_ADDRESS && !result.addr.family)) {
            result.addr.family = body->ifa_family == AF_INET ? 4 : 6;
            memcpy(result.addr.ip, RTA_DATA(at), hm_addr_ip_bytes(&result.addr));
        } else if (at->rta_type == IFA_LABEL) {
            result.label = RTA_DATA(at);
        }
    }
    return result;
}

/* Visits the addresses of a family, or of all families for AF_UNSPEC. getifaddrs(3) is much slower,
 * because it also reads the statistics of every interface. */
static void list_addresses(uint8_t family, hm_netlink_visitor *visit, void *context)
{
    const struct {
        struct nlmsghdr header;
        struct ifaddrmsg body;
    } request = {{sizeof request, RTM_GETADDR, NLM_F_REQUEST | NLM_F_DUMP}, {.ifa_family = family}};
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_ROUTE);
    (void)hm_netlink_request(fd, &request.header, visit, context);
}

/* True for a bridge or dummy interface, whose addresses only reach this machine and what runs on
 * it. */
static bool is_virtual(int fd, const char *interface)
{
    struct ethtool_drvinfo driver = {.cmd = ETHTOOL_GDRVINFO};
    struct ifreq request = {.ifr_data = (char *)&driver};
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
    bool known = ioctl(fd, SIOCETHTOOL, &request) == 0;
    return known && (strcmp(driver.driver, "bridge") == 0 || strcmp(driver.driver, "dummy") == 0);
}

/* Returns true if the interface is a physical device, or a bridge, bond or VLAN on top of one. */
static bool has_physical_device(const char *interface)
{
    char pattern[96];
    HM_AUTO(globfree) glob_t found = {0};
    snprintf(pattern, sizeof pattern, "/sys/class/net/%s/{device,lower_*/device,lower_*/lower_*}",
             interface);
    return glob(pattern, GLOB_BRACE, NULL, &found) == 0;
}

static bool is_bridge(const char *interface)
{
    char path[64];
    snprintf(path, sizeof path, "/sys/class/net/%s/bridge", interface);
    return access(path, F_OK) == 0;
}

/* Returns true for an address with the marks that hivemind/floating_address.h defines. */
static bool is_floating(const char *label, const struct hm_link_addr *link, unsigned flags)
{
    const char *suffix = strrchr(label, ':');
    return link->addr.family == 4 ? suffix && strcmp(suffix, HM_FLOATING_LABEL) == 0
                                  : link->prefix_bits == 128 && flags & IFA_F_DEPRECATED;
}

/* Sets the fields that depend only on the interface. Returns false if it is down or gone. */
static bool read_interface(int fd, unsigned index, struct hm_link_addr *out)
{
    struct ifreq request = {.ifr_ifindex = (int)index};
    if (ioctl(fd, SIOCGIFNAME, &request) != 0 || ioctl(fd, SIOCGIFFLAGS, &request) != 0 ||
        !(request.ifr_flags & IFF_UP)) {
        return false;
    }
    *out = (struct hm_link_addr){
        .tunnel = request.ifr_flags & IFF_POINTOPOINT,
        .spare = !(request.ifr_flags & IFF_RUNNING) || is_virtual(fd, request.ifr_name),
        .is_virtual = !has_physical_device(request.ifr_name),
        .is_bridge = is_bridge(request.ifr_name),
    };
    memcpy(out->interface, request.ifr_name, sizeof out->interface);
    return true;
}

struct link_listing {
    int ioctl_fd;
    struct hm_link_addr *links;
    size_t count;
    /* The interface of the previous address. The kernel groups addresses by interface. */
    unsigned interface_index;
    bool is_interface_up;
    struct hm_link_addr interface;
};

static bool append_link(void *context, const struct nlmsghdr *message)
{
    struct link_listing *listing = context;
    const struct ifaddrmsg *body = NLMSG_DATA(message);
    if (body->ifa_family != AF_INET && body->ifa_family != AF_INET6) {
        return true;
    }
    const struct assigned_address assigned = parse_address(message);
    const struct hm_addr *addr = &assigned.addr;
    if (hm_addr_is_none(addr) || hm_addr_is_loopback(addr) ||
        (addr->family == 6 && hm_route_is_link_local(addr))) {
        return true;
    }
    if (body->ifa_index != listing->interface_index) {
        listing->interface_index = body->ifa_index;
        listing->is_interface_up =
            read_interface(listing->ioctl_fd, body->ifa_index, &listing->interface);
    }
    if (!listing->is_interface_up) {
        return true;
    }
    unsigned flags = addr->family == 6 ? body->ifa_flags : 0;
    struct hm_link_addr *link = &listing->links[listing->count++];
    *link = listing->interface;
    link->addr = *addr;
    link->prefix_bits = body->ifa_prefixlen;
    link->tunnel |= addr->family == 4 && link->prefix_bits == 32;
    link->spare |= hm_route_is_link_local(addr);
    link->is_transient =
        flags & (IFA_F_TEMPORARY | IFA_F_DADFAILED | IFA_F_DEPRECATED | IFA_F_TENTATIVE);
    link->is_floating = is_floating(assigned.label, link, flags);
    return listing->count < HM_ROUTE_LINK_ADDRS_MAX;
}

size_t hm_route_link_addrs(struct hm_link_addr *out)
{
    HM_AUTO_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct link_listing listing = {.ioctl_fd = fd, .links = out};
    list_addresses(AF_UNSPEC, append_link, &listing);
    return listing.count;
}

/* Returns false if bind(2) proves that the IPv4 address is not local. Success proves nothing,
 * because of ip_nonlocal_bind and broadcast addresses. */
static bool may_be_local(const struct hm_addr *addr)
{
    const int on = 1;
    struct sockaddr_in name = {.sin_family = AF_INET};
    memcpy(&name.sin_addr, addr->ip, sizeof name.sin_addr);
    HM_AUTO_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
    return bind(fd, (struct sockaddr *)&name, sizeof name) == 0 || errno != EADDRNOTAVAIL;
}

struct address_search {
    const struct hm_addr *addr;
    bool is_found;
};

static bool compare_address(void *context, const struct nlmsghdr *message)
{
    struct address_search *search = context;
    const struct assigned_address assigned = parse_address(message);
    search->is_found = hm_addr_same_ip(&assigned.addr, search->addr);
    return !search->is_found;
}

/* The source address of the route to a local address is that address, except for secondary IPv4
 * addresses, which use the primary address. The interfaces are therefore searched too. */
bool hm_route_is_own(const struct hm_addr *addr)
{
    struct hm_addr source;
    bool found = (addr->family == 4 && hm_addr_is_loopback(addr)) ||
                 (hm_route_source(addr, &source) && hm_addr_same_ip(&source, addr));
    if (found || addr->family != 4 || !may_be_local(addr)) {
        return found;
    }
    struct address_search search = {.addr = addr};
    list_addresses(AF_INET, compare_address, &search);
    return search.is_found;
}

/* ---- notifications ---- */

static int open_watch(uint32_t extra_groups)
{
    const struct sockaddr_nl name = {
        .nl_family = AF_NETLINK,
        /* Not for routes: a router has thousands of them, which change all the time. */
        .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | extra_groups,
    };
    int fd = hm_netlink_open(NETLINK_ROUTE);
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&name, sizeof name) != 0) {
        close(fd);
        fd = -1;
    }
    return fd;
}

int hm_route_watch(void)
{
    return open_watch(0);
}

int hm_route_watch_interfaces(void)
{
    return open_watch(RTMGRP_LINK);
}

void hm_route_watch_read(int fd)
{
    char bytes[4096];
    /* The content is ignored, because the addresses are read again. Truncated messages and
     * buffer overflows are therefore harmless. */
    for (int i = 0; i < 64 && recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0; i++) {
    }
}
