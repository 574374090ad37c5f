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

/* Selects the sockets of a dump. */
struct dump {
    bool tcp;
    uint32_t states;          /* a bit for each TCP state */
    bool filters_remote_port; /* the range applies to the remote port instead of the local port */
    uint16_t port_min, port_max;
};

static bool dump_family(int fd, uint8_t family, const struct dump *dump, hm_netlink_visitor *visit,
                        void *context)
{
    const uint8_t at_least = dump->filters_remote_port ? INET_DIAG_BC_D_GE : INET_DIAG_BC_S_GE;
    const uint8_t at_most = dump->filters_remote_port ? INET_DIAG_BC_D_LE : INET_DIAG_BC_S_LE;
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
        struct nlattr attribute;
        struct inet_diag_bc_op program[4];
    } request = {
        .header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP},
        .body = {.sdiag_family = family,
                 .sdiag_protocol = dump->tcp ? IPPROTO_TCP : IPPROTO_UDP,
                 .idiag_states = dump->states},
        .attribute = {sizeof request.attribute + sizeof request.program, INET_DIAG_REQ_BYTECODE},
        /* Each comparison is followed by its operand. `yes` and `no` are jumps in bytes, and a jump
         * past the end of the program rejects the socket. */
        .program = {{at_least, .yes = 8, .no = 20},
                    {.no = dump->port_min},
                    {at_most, .yes = 8, .no = 12},
                    {.no = dump->port_max}},
    };
    return hm_netlink_request(fd, &request.header, visit, context);
}

bool hm_socket_diag_list(const struct hm_socket_filter *filter, hm_socket_visitor *visit,
                         void *context)
{
    struct listing listing = {.tcp = filter->tcp, .visit = visit, .context = context};
    const struct dump dump = {
        .tcp = filter->tcp,
        .states = filter->includes_connected ? ~0u : 1u << listener_state(filter->tcp),
        .port_min = filter->port_min,
        .port_max = filter->port_max};
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_SOCK_DIAG);
    return dump_family(fd, AF_INET, &dump, visit_message, &listing) &&
           (listing.is_finished || dump_family(fd, AF_INET6, &dump, visit_message, &listing));
}

struct connection_listing {
    hm_connection_visitor *visit;
    void *context;
};

static bool visit_connection(void *context, const struct nlmsghdr *message)
{
    const struct connection_listing *listing = context;
    const struct inet_diag_msg *body = NLMSG_DATA(message);
    if (message->nlmsg_len >= NLMSG_LENGTH(sizeof *body)) {
        struct hm_addr peer = {.family = body->idiag_family == AF_INET ? 4 : 6};
        memcpy(peer.ip, body->id.idiag_dst, hm_addr_ip_bytes(&peer));
        hm_addr_unmap(&peer);
        peer.port = ntohs(body->id.idiag_dport);
        listing->visit(listing->context, &peer, body->idiag_uid);
    }
    return true;
}

bool hm_socket_diag_list_connections(bool tcp, uint16_t port_min, uint16_t port_max,
                                     hm_connection_visitor *visit, void *context)
{
    struct connection_listing listing = {visit, context};
    const struct dump dump = {.tcp = tcp,
                              .states = 1u << TCP_SYN_SENT | 1u << TCP_ESTABLISHED,
                              .filters_remote_port = true,
                              .port_min = port_min,
                              .port_max = port_max};
    HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_SOCK_DIAG);
    return dump_family(fd, AF_INET, &dump, visit_connection, &listing) &&
           dump_family(fd, AF_INET6, &dump, visit_connection, &listing);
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
