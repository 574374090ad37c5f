#include "core/io/daemon/address_selection.h"

static bool was_somewhere(const struct hm_address_inputs *details)
{
    return !hm_addr_is_none(&details->last) && !hm_addr_is_loopback(&details->last);
}

/* Ranks addresses of the same kind: the last address first, then its family, then IPv4. */
static unsigned rank_of(const struct hm_address_inputs *details, const struct hm_addr *addr)
{
    bool known = was_somewhere(details);
    return (known && hm_addr_same_ip(addr, &details->last) ? 4u : 0u) +
           (known && addr->family == details->last.family ? 2u : 0u) +
           (addr->family == 4 ? 1u : 0u);
}

/* Returns true for a VIP, which is never a candidate because it can move to another machine. */
static bool is_floating(const struct hm_address_inputs *details, const struct hm_addr *addr)
{
    return HM_FIND(details->links, details->link_count, link,
                   link->is_floating && hm_addr_same_ip(&link->addr, addr)) != NULL;
}

static void consider_address(const struct hm_address_inputs *details,
                             struct hm_selected_address *best, enum hm_address_source kind,
                             const struct hm_addr *addr)
{
    if (hm_addr_is_none(addr) || (details->family && addr->family != details->family) ||
        is_floating(details, addr)) {
        return;
    }
    if (kind > best->kind ||
        (kind == best->kind && rank_of(details, addr) > rank_of(details, &best->addr))) {
        *best = (struct hm_selected_address){kind, *addr};
        best->addr.port = 0;
    }
}

static void offer_peers(const struct hm_address_inputs *details, struct hm_selected_address *best)
{
    HM_EACH(details->peers, details->peer_count, peer) {
        bool reaches = details->on_loopback == hm_addr_is_loopback(&peer->source) &&
                       (!hm_route_is_link_local(&peer->source) ||
                        (peer->source.family == 4 && hm_route_is_link_local(&peer->addr)));
        if (hm_addr_is_none(&peer->source) || !reaches) {
            continue;
        }
        if (!peer->own || details->on_loopback) {
            consider_address(details, best,
                             peer->answered ? HM_ADDRESS_SOURCE_ANSWERED : HM_ADDRESS_SOURCE_PEERS,
                             &peer->source);
        } else if (!was_somewhere(details) || hm_addr_same_ip(&peer->addr, &details->last)) {
            /* A floating address that is temporarily on this machine must not replace the
             * previous address. */
            consider_address(details, best, HM_ADDRESS_SOURCE_NAMED, &peer->addr);
        }
    }
}

/* Considers the source addresses of the default routes, but only in the previous address's
 * family: other nodes reach this node in that family, and the machine may be between DHCP
 * leases. */
static void offer_routes(const struct hm_address_inputs *details, struct hm_selected_address *best)
{
    const struct hm_addr *const routes[] = {&details->route4, &details->route6};
    for (size_t i = 0; i < 2; i++) {
        bool known = !was_somewhere(details) || routes[i]->family == details->last.family ||
                     (details->may_change_family && routes[i]->family == 4);
        if (known && !hm_addr_is_loopback(routes[i]) && !hm_route_is_link_local(routes[i])) {
            consider_address(details, best,
                             routes[i]->family == 4 ? HM_ADDRESS_SOURCE_ROUTE4
                                                    : HM_ADDRESS_SOURCE_ROUTE6,
                             routes[i]);
        }
    }
}

static void offer_last(const struct hm_address_inputs *details, struct hm_selected_address *best)
{
    if (details->is_last_assigned) {
        consider_address(details, best, HM_ADDRESS_SOURCE_LAST, &details->last);
        return;
    }
    for (size_t i = 0; i < details->link_count; i++) {
        if (hm_addr_same_network(&details->links[i].addr, details->links[i].prefix_bits,
                                 &details->last)) {
            consider_address(details, best, HM_ADDRESS_SOURCE_LAST, &details->links[i].addr);
        }
    }
}

/* Considers fallback addresses for a first start. These apply only without peers: if there are
 * peers but no route to them, any address is useless, and the node would bootstrap a separate
 * cluster. */
static void offer_any(const struct hm_address_inputs *details, struct hm_selected_address *best)
{
    static const struct hm_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}};
    static const struct hm_addr loopback6 = {.family = 6, .ip = {[15] = 1}};
    for (size_t i = 0; i < details->link_count && details->peer_count == 0; i++) {
        const struct hm_link_addr *link = &details->links[i];
        if (!link->spare || !details->joins) {
            consider_address(details, best,
                             link->spare ? HM_ADDRESS_SOURCE_SPARE : HM_ADDRESS_SOURCE_OTHER,
                             &link->addr);
        }
    }
    if (!details->joins) {
        consider_address(details, best, HM_ADDRESS_SOURCE_LOOPBACK,
                         details->family == 6 ? &loopback6 : &loopback);
    }
}

struct hm_selected_address hm_address_selection_choose(const struct hm_address_inputs *details)
{
    struct hm_selected_address best = {0};
    if (!hm_addr_is_none(&details->advertise)) {
        if (details->is_advertised_assigned) {
            best = (struct hm_selected_address){HM_ADDRESS_SOURCE_CONFIGURED, details->advertise};
            best.addr.port = 0;
        }
        return best;
    }
    offer_peers(details, &best);
    if (details->on_loopback) {
        return best;
    }
    offer_routes(details, &best);
    if (was_somewhere(details)) {
        offer_last(details, &best);
    } else {
        offer_any(details, &best);
    }
    return best;
}

bool hm_address_selection_must_move(const struct hm_selected_address *now, bool is_assigned,
                                    bool has_peers, const struct hm_selected_address *best)
{
    if (best->kind == HM_ADDRESS_SOURCE_NONE || hm_addr_same_ip(&now->addr, &best->addr)) {
        return false;
    }
    /* The current address wins a tie. If another address is the best route to the nodes in `join`,
     * the routes have therefore changed since `now` was selected. */
    bool is_better = best->kind > now->kind || best->kind >= HM_ADDRESS_SOURCE_PEERS;
    return !is_assigned || (is_better && (!has_peers || now->kind <= HM_ADDRESS_SOURCE_SPARE));
}

void hm_address_selection_explain(const struct hm_address_inputs *details, struct hm_buf *out)
{
    if (!hm_addr_is_none(&details->advertise)) {
        hm_buf_printf(out,
                      "waiting for the `advertise` address %s, which no interface of this machine "
                      "has; set `advertise` to a local address, or remove the setting",
                      HM_IP_TEXT(&details->advertise));
    } else if (was_somewhere(details)) {
        hm_buf_printf(out,
                      "waiting for the previous address %s or for a route to other nodes; to start "
                      "now, set `advertise` to an address of this machine",
                      HM_IP_TEXT(&details->last));
    } else {
        hm_buf_printf(
            out,
            "waiting for an address%s; to start now, set `advertise` to an address of this machine",
            details->peer_count ? " with a route to the nodes in `join`"
                                : ": this machine has none yet");
    }
}
