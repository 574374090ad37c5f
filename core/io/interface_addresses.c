#include "core/io/interface_addresses.h"

#include "core/base/memory.h"
#include "core/io/socket.h"

#include <glob.h>
#include <hivemind/floating_address.h>
#include <ifaddrs.h>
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
    target.port = target.port ? target.port : PORT_DISCARD;
    socklen_t size = hm_socket_address(&target, 0, &name);
    int fd = size ? socket(name.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0) {
        return false;
    }
    hm_socket_prefer_lasting(fd);
    bool routed = connect(fd, (struct sockaddr *)&name, size) == 0;
    struct hm_addr source = routed ? hm_socket_name(fd) : (struct hm_addr){0};
    close(fd);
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

size_t hm_route_gateways(struct hm_addr *out, size_t most)
{
    size_t count = 0;
    for (uint8_t family = 4; family <= 6; family += 2) {
        FILE *file =
            fopen(family == 4 ? "/proc/self/net/route" : "/proc/self/net/ipv6_route", "re");
        char line[256];
        while (file && count < most && fgets(line, sizeof line, file)) {
            uint32_t words[4] = {0}, prefix = 1;
            if (family == 4) { /* the gateway is printed as a number in the machine's byte order */
                (void)sscanf(line, "%*s %*x %x %*x %*d %*d %*d %x", words, &prefix);
            } else {
                (void)sscanf(line, "%*s %x %*s %*x %8x%8x%8x%8x", &prefix, words, words + 1,
                             words + 2, words + 3);
                HM_EACH(words, HM_COUNT(words), word) {
                    *word = htonl(*word);
                }
            }
            out[count] = (struct hm_addr){.family = family};
            memcpy(out[count].ip, words, sizeof words);
            count += prefix == 0 && !hm_addr_is_wildcard(&out[count]);
        }
        if (file) {
            fclose(file);
        }
    }
    return count;
}

bool hm_route_is_link_local(const struct hm_addr *addr)
{
    return addr->family == 6 ? addr->ip[0] == 0xfe && (addr->ip[1] & 0xc0) == 0x80
                             : addr->ip[0] == 169 && addr->ip[1] == 254;
}

bool hm_route_means_self(const char *host, const struct hm_addr *found)
{
    return hm_addr_is_loopback(found) && strcasecmp(host, "localhost") != 0;
}

/* ---- interfaces ---- */

static struct hm_addr address_of(const struct sockaddr *from)
{
    struct hm_addr addr = hm_socket_addr(from);
    addr.port = 0;
    return addr;
}

static uint8_t prefix_bits(const struct sockaddr *mask)
{
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    const uint8_t *bytes = v6.sin6_addr.s6_addr;
    size_t size = sizeof v6.sin6_addr;
    if (!mask) {
        return 0;
    }
    if (mask->sa_family == AF_INET) {
        memcpy(&v4, mask, sizeof v4);
        bytes = (const uint8_t *)&v4.sin_addr;
        size = sizeof v4.sin_addr;
    } else {
        memcpy(&v6, mask, sizeof v6);
    }
    return (uint8_t)HM_SUM(bytes, size, one, __builtin_popcount(*one));
}

/* True for a bridge or dummy interface, whose addresses only reach this machine and what runs on
 * it. */
static bool is_virtual(const char *interface)
{
    struct ethtool_drvinfo driver = {.cmd = ETHTOOL_GDRVINFO};
    struct ifreq request = {.ifr_data = (char *)&driver};
    HM_AUTO_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
    bool known = fd >= 0 && ioctl(fd, SIOCETHTOOL, &request) == 0;
    return known && (strcmp(driver.driver, "bridge") == 0 || strcmp(driver.driver, "dummy") == 0);
}

/* Returns true if the interface is a physical device, or a bridge, bond or VLAN on top of one. */
static bool has_card(const char *interface)
{
    char pattern[96];
    glob_t found;
    snprintf(pattern, sizeof pattern, "/sys/class/net/%s/{device,lower_*/device,lower_*/lower_*}",
             interface);
    bool has = glob(pattern, GLOB_BRACE, NULL, &found) == 0;
    globfree(&found);
    return has;
}

/* Returns the IFA_F_* flags of an IPv6 address, which getifaddrs does not provide. */
static unsigned flags_of(const struct hm_addr *addr)
{
    char ip[33] = "";
    char found[33] = "";
    unsigned flags = 0;
    for (size_t i = 0; i < sizeof addr->ip; i++) {
        snprintf(ip + 2 * i, 3, "%02x", addr->ip[i]);
    }
    FILE *file = addr->family == 6 ? fopen("/proc/self/net/if_inet6", "re") : NULL;
    while (file && strcmp(ip, found) != 0 &&
           fscanf(file, "%32s %*x %*x %*x %x %*s", found, &flags) == 2) {
    }
    if (file) {
        fclose(file);
    }
    return strcmp(ip, found) == 0 ? flags : 0;
}

/* Returns true for an address with the marks that hivemind/floating_address.h defines. */
static bool is_floating(const char *label, const struct hm_link_addr *link, unsigned flags)
{
    const char *suffix = strrchr(label, ':');
    return link->addr.family == 4 ? suffix && strcmp(suffix, HM_FLOATING_LABEL) == 0
                                  : link->prefix_bits == 128 && flags & IFA_F_DEPRECATED;
}

size_t hm_route_link_addrs(struct hm_link_addr *out)
{
    struct ifaddrs *all = NULL;
    size_t count = 0;
    if (getifaddrs(&all) != 0) {
        return 0;
    }
    for (const struct ifaddrs *at = all; at && count < HM_ROUTE_LINK_ADDRS_MAX; at = at->ifa_next) {
        struct hm_addr addr = address_of(at->ifa_addr);
        if (hm_addr_is_none(&addr) || !(at->ifa_flags & IFF_UP) || hm_addr_is_loopback(&addr) ||
            (addr.family == 6 && hm_route_is_link_local(&addr))) {
            continue;
        }
        unsigned flags = flags_of(&addr);
        struct hm_link_addr *link = &out[count++];
        *link = (struct hm_link_addr){
            .addr = addr,
            .prefix_bits = prefix_bits(at->ifa_netmask),
            .tunnel = at->ifa_flags & IFF_POINTOPOINT ||
                      (addr.family == 4 && prefix_bits(at->ifa_netmask) == 32),
            .spare = !(at->ifa_flags & IFF_RUNNING) || hm_route_is_link_local(&addr) ||
                     is_virtual(at->ifa_name),
            .passing =
                flags & (IFA_F_TEMPORARY | IFA_F_DADFAILED | IFA_F_DEPRECATED | IFA_F_TENTATIVE),
        };
        link->is_floating = is_floating(at->ifa_name, link, flags);
        snprintf(link->interface, sizeof link->interface, "%.*s", (int)strcspn(at->ifa_name, ":"),
                 at->ifa_name);
        link->inner = !has_card(link->interface);
    }
    freeifaddrs(all);
    return count;
}

/* The source address of the route to a local address is that address, except for secondary IPv4
 * addresses, which use the primary address. The interfaces are therefore searched too. */
bool hm_route_is_own(const struct hm_addr *addr)
{
    struct ifaddrs *all = NULL;
    struct hm_addr source;
    bool found = (addr->family == 4 && hm_addr_is_loopback(addr)) ||
                 (hm_route_source(addr, &source) && hm_addr_same_ip(&source, addr));
    if (found || addr->family != 4 || getifaddrs(&all) != 0) {
        return found;
    }
    for (const struct ifaddrs *at = all; at && !found; at = at->ifa_next) {
        struct hm_addr own = address_of(at->ifa_addr);
        found = hm_addr_same_ip(&own, addr);
    }
    freeifaddrs(all);
    return found;
}

/* ---- notifications ---- */

int hm_route_watch(void)
{
    const struct sockaddr_nl name = {
        .nl_family = AF_NETLINK,
        /* Not for routes: a router has thousands of them, which change all the time. */
        .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
    };
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&name, sizeof name) != 0) {
        close(fd);
        fd = -1;
    }
    return fd;
}

void hm_route_watch_read(int fd)
{
    char bytes[4096];
    /* The content is ignored, because the addresses are read again. Truncated messages and
     * buffer overflows are therefore harmless. */
    for (int i = 0; i < 64 && recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0; i++) {
    }
}
