#include "modules/commands/doctor/neighbor_table.h"

#include "core/base/search.h"
#include "core/io/os/netlink.h"
#include "modules/commands/doctor/checks.h"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>

#define KEPT_ENTRIES_MIN 1024u
#define KEPT_ENTRIES_MAX (1u << 28) /* four times this value still fits into a sysctl setting */

/* ---- reading a table ---- */

/* The first message of the dump describes the table, and the others describe interfaces. */
static bool visit_table(void *context, const struct nlmsghdr *message)
{
    struct hm_neighbor_table *table = context;
    const size_t header_bytes = NLMSG_SPACE(sizeof(struct ndtmsg));
    size_t remaining = message->nlmsg_len > header_bytes ? message->nlmsg_len - header_bytes : 0;
    for (const struct rtattr *attribute = (const void *)((const uint8_t *)message + header_bytes);
         RTA_OK(attribute, remaining); attribute = RTA_NEXT(attribute, remaining)) {
        struct ndt_config config;
        if (attribute->rta_type == NDTA_THRESH3 && RTA_PAYLOAD(attribute) == sizeof(uint32_t)) {
            memcpy(&table->entries_max, RTA_DATA(attribute), sizeof(uint32_t));
        } else if (attribute->rta_type == NDTA_CONFIG && RTA_PAYLOAD(attribute) >= sizeof config) {
            memcpy(&config, RTA_DATA(attribute), sizeof config);
            table->entry_count = config.ndtc_entries;
        }
    }
    return false;
}

bool hm_neighbor_table_read(uint8_t family, struct hm_neighbor_table *out)
{
    const struct {
        struct nlmsghdr header;
        struct ndtmsg body;
    } request = {{.nlmsg_len = sizeof request,
                  .nlmsg_type = RTM_GETNEIGHTBL,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                 {.ndtm_family = family == 4 ? AF_INET : AF_INET6}};
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_ROUTE);
    *out = (struct hm_neighbor_table){.family = family};
    return hm_netlink_request(fd, &request.header, visit_table, out) && out->entries_max > 0;
}

/* ---- the members on local networks ---- */

static bool is_neighbor_on(const struct hm_link_addr *link, const struct hm_addr *addr)
{
    bool is_inside = link->prefix_bits ? hm_addr_same_network(&link->addr, link->prefix_bits, addr)
                                       : link->addr.family == addr->family;
    return is_inside && !link->tunnel && !hm_addr_same_ip(&link->addr, addr);
}

size_t hm_neighbor_table_count_members(const struct hm_members_reply *members, uint8_t family,
                                       const struct hm_link_addr *links, size_t link_count)
{
    HM_AUTO_FREE struct hm_bytes *ips = NULL;
    size_t count = 0;
    HM_EACH(members->members, members->members_count, view) {
        const struct hm_addr *addr = &view->member.addr;
        if (addr->family == family &&
            HM_FIND(links, link_count, link, is_neighbor_on(link, addr))) {
            HM_APPEND(ips, count) = (struct hm_bytes){addr->ip, hm_addr_ip_bytes(addr)};
        }
    }
    return hm_bytes_sort_unique(ips, count); /* a daemon and its nginx share an address */
}

/* ---- the diagnosis ---- */

/* The kernel keeps gc_thresh1 entries, and evicts entries after five seconds above gc_thresh2. The
 * new gc_thresh1 therefore has space for all neighbors. */
static void put_fix(uint8_t family, size_t neighbor_count, struct hm_buf *out)
{
    char file[64];
    unsigned kept = KEPT_ENTRIES_MIN;
    while (kept < neighbor_count && kept < KEPT_ENTRIES_MAX) {
        kept *= 2;
    }
    snprintf(file, sizeof file, "/etc/sysctl.d/90-hivemind-neighbors-ipv%u.conf", family);
    hm_buf_printf(out,
                  "printf 'net.ipv%u.neigh.default.gc_thresh%%d = %%d\\n' 1 %u 2 %u 3 %u > %s && "
                  "sysctl -p %s  # for a container, run this on its host",
                  family, kept, 2 * kept, 4 * kept, file, file);
}

bool hm_neighbor_table_diagnose(const struct hm_neighbor_table *table, size_t member_count,
                                struct hm_buf *problem, struct hm_buf *fix)
{
    if (hm_doctor_is_near_limit(table->entry_count, table->entries_max)) {
        hm_buf_printf(problem, "the kernel's IPv%u neighbor table has %u of at most %u entries",
                      table->family, table->entry_count, table->entries_max);
    } else if (hm_doctor_is_near_limit(member_count, table->entries_max)) {
        hm_buf_printf(problem,
                      "%zu members are on this machine's local networks, and the kernel's IPv%u "
                      "neighbor table has at most %u entries",
                      member_count, table->family, table->entries_max);
    } else {
        return false;
    }
    hm_buf_append_text(problem,
                       " (gc_thresh3); when the table is full, the kernel drops packets to "
                       "other machines");
    put_fix(table->family, hm_max((size_t)table->entry_count, member_count), fix);
    return true;
}
