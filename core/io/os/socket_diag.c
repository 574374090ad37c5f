#include "core/io/os/socket_diag.h"

#include "core/io/os/netlink.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

struct listing {
    bool tcp;
    hm_socket_visitor *visit;
    void *context;
    bool is_finished; /* the visitor needs no further sockets */
};

/* Returns the state of a listener. An unconnected UDP socket has the state TCP_CLOSE. */
static unsigned listener_state(bool tcp)
{
    return tcp ? TCP_LISTEN : TCP_CLOSE;
}

static bool visit_message(void *context, const struct nlmsghdr *message)
{
    struct listing *listing = context;
    const struct inet_diag_msg *body = NLMSG_DATA(message);
    if (message->nlmsg_len < NLMSG_LENGTH(sizeof *body)) {
        return true;
    }
    struct hm_port_lookup_entry entry = {
        .addr.family = body->idiag_family == AF_INET ? 4 : 6,
        .inode = body->idiag_inode,
        .listens = body->idiag_state == listener_state(listing->tcp),
        .tcp = listing->tcp,
    };
    memcpy(entry.addr.ip, body->id.idiag_src, hm_addr_ip_bytes(&entry.addr));
    hm_addr_unmap(&entry.addr);
    entry.addr.port = ntohs(body->id.idiag_sport);
    listing->is_finished = !listing->visit(listing->context, &entry);
    return !listing->is_finished;
}

bool hm_socket_diag_list(const struct hm_socket_filter *filter, hm_socket_visitor *visit,
                         void *context)
{
    struct listing listing = {.tcp = filter->tcp, .visit = visit, .context = context};
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
        struct nlattr attribute;
        struct inet_diag_bc_op program[4];
    } request = {
        .header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP},
        .body = {.sdiag_family = AF_INET,
                 .sdiag_protocol = filter->tcp ? IPPROTO_TCP : IPPROTO_UDP,
                 .idiag_states =
                     filter->includes_connected ? ~0u : 1u << listener_state(filter->tcp)},
        .attribute = {sizeof request.attribute + sizeof request.program, INET_DIAG_REQ_BYTECODE},
        /* Each comparison is followed by its operand. `yes` and `no` are jumps in bytes, and a jump
         * past the end of the program rejects the socket. */
        .program = {{INET_DIAG_BC_S_GE, .yes = 8, .no = 20},
                    {.no = filter->port_min},
                    {INET_DIAG_BC_S_LE, .yes = 8, .no = 12},
                    {.no = filter->port_max}},
    };
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_SOCK_DIAG);
    if (!hm_netlink_request(fd, &request.header, visit_message, &listing)) {
        return false;
    }
    request.body.sdiag_family = AF_INET6;
    return listing.is_finished || hm_netlink_request(fd, &request.header, visit_message, &listing);
}

static bool record_listener(void *context, const struct hm_port_lookup_entry *entry)
{
    bool *is_found = context;
    *is_found = entry->listens;
    return false;
}

/* A lookup cannot test this, because ENOENT means both "no socket" and "not supported". */
bool hm_socket_diag_is_supported(bool tcp)
{
    bool is_found;
    return hm_socket_diag_list(&(struct hm_socket_filter){.tcp = tcp}, record_listener, &is_found);
}

bool hm_socket_diag_has_listener(int fd, const struct hm_addr *addr, bool tcp)
{
    bool is_found = false;
    struct listing listing = {.tcp = tcp, .visit = record_listener, .context = &is_found};
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        .header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST},
        .body = {.sdiag_family = addr->family == 4 ? AF_INET : AF_INET6,
                 .sdiag_protocol = tcp ? IPPROTO_TCP : IPPROTO_UDP,
                 .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}},
    };
    /* The kernel expects the local address as the source for TCP, but as the destination for UDP.
     */
    struct inet_diag_sockid *id = &request.body.id;
    if (tcp) {
        memcpy(id->idiag_src, addr->ip, hm_addr_ip_bytes(addr));
        id->idiag_sport = htons(addr->port);
    } else {
        memcpy(id->idiag_dst, addr->ip, hm_addr_ip_bytes(addr));
        id->idiag_dport = htons(addr->port);
    }
    return hm_netlink_request(fd, &request.header, visit_message, &listing) && is_found;
}
