/* Assigns addresses with rtnetlink(7). Sends and receives address claims with ARP (RFC 826, RFC
 * 5227) and IPv6 neighbor advertisements (RFC 4861). */
#include "modules/roles/vip/vip.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define NEIGHBOR_HOPS 255 /* hop limit of neighbor discovery messages */

/* ---- interfaces ---- */

bool hm_vip_read_link(struct hm_vip_link *link)
{
    struct ifreq request = {0};
    HM_AUTO_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool runs = if_indextoname(link->index, request.ifr_name) &&
                ioctl(fd, SIOCGIFFLAGS, &request) == 0 && request.ifr_flags & IFF_RUNNING;
    memcpy(link->name, request.ifr_name, sizeof link->name);
    if (runs && ioctl(fd, SIOCGIFHWADDR, &request) == 0) {
        memcpy(link->mac, request.ifr_hwaddr.sa_data, sizeof link->mac);
    }
    return runs;
}

struct local_address {
    struct hm_addr addr;
    unsigned prefix_bits;
    unsigned index; /* of the interface */
    bool is_marked; /* hm_vip_set created the address */
};

static struct local_address parse_address(const struct nlmsghdr *message)
{
    const struct ifaddrmsg *body = NLMSG_DATA(message);
    /* IPv6 VIPs have no label, but are deprecated. */
    struct local_address local = {.prefix_bits = body->ifa_prefixlen,
                                  .index = body->ifa_index,
                                  .is_marked = body->ifa_prefixlen == 128 &&
                                               body->ifa_flags & IFA_F_DEPRECATED};
    size_t size = IFA_PAYLOAD(message);
    for (const struct rtattr *at = IFA_RTA(body); RTA_OK(at, size); at = RTA_NEXT(at, size)) {
        if (at->rta_type == IFA_LOCAL || (at->rta_type == IFA_ADDRESS && !local.addr.family)) {
            local.addr.family = body->ifa_family == AF_INET ? 4 : 6;
            memcpy(local.addr.ip, RTA_DATA(at), hm_min(RTA_PAYLOAD(at), sizeof local.addr.ip));
        } else if (at->rta_type == IFA_LABEL) {
            local.is_marked = strstr(RTA_DATA(at), HM_FLOATING_LABEL) != NULL;
        }
    }
    return local;
}

/* Lists the local addresses of family 4 or 6. The caller frees `*out`. getifaddrs(3) is much
 * slower, because it also reads the statistics of every interface. */
static size_t list_addresses(uint8_t family, struct local_address **out)
{
    const struct {
        struct nlmsghdr head;
        struct ifaddrmsg body;
    } request = {{sizeof request, RTM_GETADDR, NLM_F_REQUEST | NLM_F_DUMP},
                 {.ifa_family = family == 4 ? AF_INET : AF_INET6}};
    _Alignas(struct nlmsghdr) uint8_t reply[32768];
    size_t count = 0;
    ssize_t received;
    HM_AUTO_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    *out = NULL;
    (void)!send(fd, &request, sizeof request, 0);
    while ((received = recv(fd, reply, sizeof reply, MSG_DONTWAIT)) > 0) {
        size_t remaining = (size_t)received;
        for (const struct nlmsghdr *at = (const void *)reply; NLMSG_OK(at, remaining);
             at = NLMSG_NEXT(at, remaining)) {
            if (at->nlmsg_type == RTM_NEWADDR) {
                HM_APPEND(*out, count) = parse_address(at);
            }
        }
    }
    return count;
}

/* Selects the interface of `local` if that interface suits the VIP better than `best`. */
static void consider_interface(const struct local_address *local, const struct hm_addr *vip,
                               bool anywhere, struct hm_vip_link *best)
{
    bool is_inside = true;
    bool is_first = true;
    bool is_last = vip->family == 4; /* IPv6 has no broadcast */
    for (unsigned i = 0; i < hm_addr_ip_bytes(vip); i++) {
        unsigned remaining_bits = local->prefix_bits > 8 * i ? local->prefix_bits - 8 * i : 0;
        uint8_t mask = (uint8_t)(0xff00u >> hm_min(remaining_bits, 8));
        is_inside = is_inside && ((local->addr.ip[i] ^ vip->ip[i]) & mask) == 0;
        is_first = is_first && (vip->ip[i] & ~mask) == 0;
        is_last = is_last && (vip->ip[i] | mask) == 0xff;
    }
    unsigned bits = is_inside ? local->prefix_bits : 0;
    /* The longest prefix wins, as in routing. */
    bool is_better = best->index ? bits > best->bits : is_inside || anywhere;
    bool is_tied = is_inside && bits == best->bits && local->index != best->index;
    if (!(is_better || is_tied) || !hm_vip_read_link(&(struct hm_vip_link){local->index})) {
        return;
    }
    best->is_ambiguous = !is_better;
    if (is_better) {
        best->index = local->index;
        best->bits = bits;
        /* Point-to-point networks have no reserved addresses (RFC 3021, RFC 6164). */
        best->is_reserved_address =
            bits && (is_first || is_last) && bits + 1 < 8 * hm_addr_ip_bytes(vip);
    }
}

bool hm_vip_find_link(const struct hm_addr *vip, bool anywhere, struct hm_vip_link *out)
{
    HM_AUTO_FREE struct local_address *addresses = NULL;
    size_t count = list_addresses(vip->family, &addresses);
    *out = (struct hm_vip_link){0};
    HM_EACH(addresses, count, local) {
        if (hm_addr_same_ip(&local->addr, vip)) {
            out->assigned_index = local->index;
            out->is_own |= !local->is_marked;
        } else if (local->addr.family == vip->family &&
                   hm_addr_reach(&local->addr) == HM_REACH_ROUTED) {
            consider_interface(local, vip, anywhere, out);
        }
    }
    return out->index && (anywhere || !out->is_own) && hm_vip_read_link(out);
}

/* ---- the address ---- */

static void put_attribute(struct nlmsghdr *head, unsigned short type, const void *data, size_t size)
{
    struct rtattr attribute = {.rta_len = (unsigned short)RTA_LENGTH(size), .rta_type = type};
    uint8_t *at = (uint8_t *)head + head->nlmsg_len;
    memcpy(at, &attribute, sizeof attribute);
    memcpy(at + RTA_LENGTH(0), data, size);
    head->nlmsg_len += (uint32_t)RTA_SPACE(size);
}

/* The VIP gets a host prefix (/32 or /128). With a shared prefix it could become the interface's
 * primary address, and removing it would also remove the machine's other addresses. It is
 * deprecated (preferred lifetime 0), so that it is not chosen as a source address. */
int hm_vip_set(unsigned interface, const struct hm_addr *vip, uint32_t seconds)
{
    union {
        struct nlmsghdr head;
        uint8_t bytes[256];
    } message = {.head = {.nlmsg_len = NLMSG_SPACE(sizeof(struct ifaddrmsg)),
                          .nlmsg_type = seconds ? RTM_NEWADDR : RTM_DELADDR,
                          .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK |
                                         (seconds ? NLM_F_CREATE | NLM_F_REPLACE : 0)}};
    size_t size = hm_addr_ip_bytes(vip);
    const struct ifaddrmsg address = {.ifa_family = vip->family == 4 ? AF_INET : AF_INET6,
                                      .ifa_prefixlen = (uint8_t)(8 * size),
                                      .ifa_flags = IFA_F_NODAD,
                                      .ifa_index = interface};
    const struct ifa_cacheinfo lifetime = {.ifa_valid = seconds};
    struct nlmsgerr answer = {.error = -EIO};
    memcpy(NLMSG_DATA(&message.head), &address, sizeof address);
    put_attribute(&message.head, IFA_LOCAL, vip->ip, size);
    put_attribute(&message.head, IFA_ADDRESS, vip->ip, size);
    put_attribute(&message.head, IFA_CACHEINFO, &lifetime, sizeof lifetime);
    if (vip->family == 4) {
        char name[IF_NAMESIZE] = "";
        char label[IF_NAMESIZE];
        /* getifaddrs() returns only the label, so use the index if the interface name does not
         * fit. */
        if (!if_indextoname(interface, name) ||
            strlen(name) > IF_NAMESIZE - sizeof HM_FLOATING_LABEL) {
            snprintf(name, sizeof name, "%u", interface);
        }
        int length = snprintf(label, sizeof label, "%.11s" HM_FLOATING_LABEL, name);
        put_attribute(&message.head, IFA_LABEL, label, (size_t)length + 1);
    }
    HM_AUTO_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd >= 0 && send(fd, &message, message.head.nlmsg_len, 0) > 0 &&
        recv(fd, &message, sizeof message, 0) >= (ssize_t)NLMSG_LENGTH(sizeof answer)) {
        memcpy(&answer, NLMSG_DATA(&message.head), sizeof answer);
    }
    return -answer.error;
}

void hm_vip_remove_address(struct hm_vip_closer *closer, const struct hm_addr *vip)
{
    struct hm_vip_link link;
    (void)hm_vip_find_link(vip, false, &link);
    if (link.is_own) {
        return;
    }
    if (link.assigned_index) {
        /* Before the address is removed, so that TCP resets can still be sent. */
        hm_vip_closer_run(closer, vip);
        (void)hm_vip_set(link.assigned_index, vip, 0);
    }
    hm_vip_closer_enqueue(closer, vip);
}

/* ---- claims ---- */

bool hm_vip_is_own_mac(const uint8_t mac[6])
{
    struct ifaddrs *all = NULL;
    bool is_own = false;
    (void)!getifaddrs(&all);
    for (const struct ifaddrs *at = all; at; at = at->ifa_next) {
        const struct sockaddr_ll *link = (const void *)at->ifa_addr;
        is_own =
            is_own || (link && link->sll_family == AF_PACKET && !memcmp(link->sll_addr, mac, 6));
    }
    freeifaddrs(all);
    return is_own;
}

/* A neighbor solicitation or advertisement with a link-layer address option. */
struct neighbor {
    struct nd_neighbor_advert head;
    struct nd_opt_hdr option;
    uint8_t mac[6];
};

bool hm_vip_open_neighbor_sockets(int fds[2], bool receives)
{
    /* An address reserved for documentation (RFC 5737). */
    const struct hm_addr test_addr = {.family = 4, .ip = {192, 0, 2, 1}};
    const int hops = NEIGHBOR_HOPS;
    const int on = 1;
    struct icmp6_filter filter;
    if (receives) {
        int kind = SOCK_CLOEXEC | SOCK_NONBLOCK;
        fds[0] = socket(AF_PACKET, SOCK_DGRAM | kind, htons(ETH_P_ARP));
        fds[1] = socket(AF_INET6, SOCK_RAW | kind, IPPROTO_ICMPV6);
        ICMP6_FILTER_SETBLOCKALL(&filter);
        ICMP6_FILTER_SETPASS(ND_NEIGHBOR_ADVERT, &filter);
        (void)setsockopt(fds[1], IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof filter);
        (void)setsockopt(fds[1], IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops);
        (void)setsockopt(fds[1], IPPROTO_IPV6, IPV6_RECVHOPLIMIT, &on, sizeof on);
        (void)setsockopt(fds[1], IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
    }
    return (!receives || fds[0] >= 0) && hm_vip_set(1, &test_addr, 0) != EPERM;
}

/* HM_VIP_LEAVES is an ARP reply without a sender address, or a neighbor advertisement without
 * the override flag. */
void hm_vip_broadcast(const int fds[2], const struct hm_vip_link *link, const struct hm_addr *vip,
                      enum hm_vip_notice notice)
{
    bool is_probe = notice == HM_VIP_PROBE;
    if (vip->family == 4) {
        const struct sockaddr_ll to = {.sll_family = AF_PACKET,
                                       .sll_protocol = htons(ETH_P_ARP),
                                       .sll_ifindex = (int)link->index,
                                       .sll_halen = ETH_ALEN,
                                       .sll_addr = {255, 255, 255, 255, 255, 255}};
        struct ether_arp arp = {{htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4,
                                 htons(notice == HM_VIP_LEAVES ? ARPOP_REPLY : ARPOP_REQUEST)}};
        memcpy(arp.arp_sha, link->mac, ETH_ALEN);
        memcpy(arp.arp_spa, vip->ip, notice == HM_VIP_CLAIM ? 4 : 0);
        memcpy(arp.arp_tpa, vip->ip, 4);
        (void)!sendto(fds[0], &arp, sizeof arp, 0, (const struct sockaddr *)&to, sizeof to);
    } else {
        struct sockaddr_in6 to = {.sin6_family = AF_INET6, .sin6_scope_id = link->index};
        struct neighbor packet = {
            .head = {.nd_na_hdr = {.icmp6_type =
                                       is_probe ? ND_NEIGHBOR_SOLICIT : ND_NEIGHBOR_ADVERT}},
            .option = {is_probe ? ND_OPT_SOURCE_LINKADDR : ND_OPT_TARGET_LINKADDR, 1}};
        packet.head.nd_na_flags_reserved = notice == HM_VIP_CLAIM ? ND_NA_FLAG_OVERRIDE : 0;
        memcpy(&packet.head.nd_na_target, vip->ip, 16);
        memcpy(packet.mac, link->mac, ETH_ALEN);
        (void)inet_pton(AF_INET6, "ff02::1", &to.sin6_addr);
        (void)!sendto(fds[1], &packet, sizeof packet, 0, (struct sockaddr *)&to, sizeof to);
    }
}

/* Reads the next ARP packet. ARP is never routed, so the sender is on the local link. */
static bool receive_arp(int fd, struct hm_vip_received *out)
{
    struct ether_arp arp;
    struct sockaddr_ll from;
    socklen_t size = sizeof from;
    ssize_t got;
    while ((got = recvfrom(fd, &arp, sizeof arp, 0, (struct sockaddr *)&from, &size)) >= 0) {
        if (got == sizeof arp) {
            const uint8_t zero_ip[4] = {0};
            *out =
                (struct hm_vip_received){.vip.family = 4, .interface = (unsigned)from.sll_ifindex};
            out->is_shutdown =
                arp.ea_hdr.ar_op == htons(ARPOP_REPLY) && !memcmp(arp.arp_spa, zero_ip, 4);
            memcpy(out->vip.ip, out->is_shutdown ? arp.arp_tpa : arp.arp_spa, 4);
            memcpy(out->mac, arp.arp_sha, ETH_ALEN);
            return true;
        }
    }
    return false;
}

/* Reads the next neighbor advertisement. Only a packet with the maximum hop limit is from the
 * local link (RFC 4861, section 7.1.2), and the kernel does not check that for raw sockets. */
static bool receive_advertisement(int fd, struct hm_vip_received *out)
{
    struct neighbor packet;
    struct iovec part = {&packet, sizeof packet};
    _Alignas(struct cmsghdr) uint8_t about[128];
    struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = about};
    ssize_t got;
    while (message.msg_controllen = sizeof about, (got = recvmsg(fd, &message, 0)) >= 0) {
        int hops = 0;
        struct in6_pktinfo info = {0};
        for (struct cmsghdr *at = CMSG_FIRSTHDR(&message); at; at = CMSG_NXTHDR(&message, at)) {
            if (at->cmsg_level == IPPROTO_IPV6 && at->cmsg_type == IPV6_HOPLIMIT) {
                memcpy(&hops, CMSG_DATA(at), sizeof hops);
            } else if (at->cmsg_level == IPPROTO_IPV6 && at->cmsg_type == IPV6_PKTINFO) {
                memcpy(&info, CMSG_DATA(at), sizeof info);
            }
        }
        if (got == sizeof packet && packet.option.nd_opt_type == ND_OPT_TARGET_LINKADDR &&
            hops == NEIGHBOR_HOPS) {
            *out = (struct hm_vip_received){.vip.family = 6, .interface = info.ipi6_ifindex};
            out->is_shutdown = packet.head.nd_na_flags_reserved == 0;
            memcpy(out->vip.ip, &packet.head.nd_na_target, 16);
            memcpy(out->mac, packet.mac, ETH_ALEN);
            return true;
        }
    }
    return false;
}

bool hm_vip_receive(const int fds[2], struct hm_vip_received *out)
{
    return (fds[0] >= 0 && receive_arp(fds[0], out)) ||
           (fds[1] >= 0 && receive_advertisement(fds[1], out));
}
