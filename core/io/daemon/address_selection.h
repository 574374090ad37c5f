/* Selects the address at which other nodes reach this node. No I/O: the caller collects the
 * inputs. */
#pragma once

#include "core/io/os/interface_addresses.h"

/* The reason for selecting an address, in increasing order of preference. */
enum hm_address_source {
    HM_ADDRESS_SOURCE_NONE,     /* no suitable address: wait */
    HM_ADDRESS_SOURCE_LOOPBACK, /* the machine has no other address, and `join` is empty */
    HM_ADDRESS_SOURCE_SPARE, /* first start only: a last resort, such as the address of docker0 */
    HM_ADDRESS_SOURCE_OTHER, /* first start only: the address of an interface */
    HM_ADDRESS_SOURCE_LAST,  /* the address of the last run, or its successor in the same network */
    HM_ADDRESS_SOURCE_ROUTE6, /* source address of the IPv6 default route */
    HM_ADDRESS_SOURCE_ROUTE4, /* source address of the IPv4 default route; preferred, so that nodes
                      without peers choose the same family */
    HM_ADDRESS_SOURCE_NAMED,  /* a local address that is listed in `join` */
    HM_ADDRESS_SOURCE_PEERS,  /* source address of the route to the machines in `join` */
    HM_ADDRESS_SOURCE_ANSWERED, /* like HM_ADDRESS_SOURCE_PEERS, and one of those machines accepted
                                   a connection */
    HM_ADDRESS_SOURCE_CONFIGURED, /* given by `advertise` */
};

/* An address in `join`, and the route to it. */
struct hm_join_route {
    struct hm_addr addr;
    struct hm_addr source; /* source address of packets to the peer; none: there is no route */
    bool own;              /* the peer's address belongs to this machine */
    bool answered;         /* a connection from `source` was accepted */
};

struct hm_address_inputs {
    struct hm_addr advertise;    /* zero: select the address automatically */
    bool is_advertised_assigned; /* the machine has this address */
    uint8_t family;              /* address family of the node's sockets, 4 or 6; 0: any */
    bool joins;                  /* `join` is not empty */
    bool on_loopback; /* all addresses in `join` are loopback: a single-machine cluster */
    const struct hm_join_route *peers;
    size_t peer_count;
    struct hm_addr route4; /* source address of the default route; none: there is no such route */
    struct hm_addr route6;
    struct hm_addr last; /* address of the last run; none or loopback: there was none */
    bool is_last_assigned;
    bool may_change_family; /* there is no other member, so the node may switch from IPv6 to IPv4 */
    const struct hm_link_addr *links;
    size_t link_count;
};

struct hm_selected_address {
    enum hm_address_source kind;
    struct hm_addr addr; /* the address, with port 0; none for HM_ADDRESS_SOURCE_NONE */
};

/* Returns the best address. For a running node, `facts->last` is its current address. */
struct hm_selected_address hm_address_selection_choose(const struct hm_address_inputs *details);

/* Returns true if a node at `now` must restart at `best`, because the machine has lost the
 * current address (`is_assigned` is false), `best` has a better kind, or the route to the nodes in
 * `join` has moved to `best`. If the cluster has other members (`has_peers`), the node keeps a
 * working address unless its kind is HM_ADDRESS_SOURCE_SPARE or lower. */
bool hm_address_selection_must_move(const struct hm_selected_address *now, bool is_assigned,
                                    bool has_peers, const struct hm_selected_address *best);

/* Appends a message that explains what a node without an address is waiting for, and what to do. */
void hm_address_selection_explain(const struct hm_address_inputs *details, struct hm_buf *out);
