#include "core/io/address_selection.h"

static bool was_somewhere(const struct hm_own_status_fields *facts)
{
    return !hm_addr_is_none(&facts->last) && !hm_addr_is_loopback(&facts->last);
}

/* Ranks addresses of the same kind: the last address first, then its family, then IPv4. */
static unsigned rank_of(const struct hm_own_status_fields *facts, const struct hm_addr *addr)
{
    bool known = was_somewhere(facts);
    return (known && hm_addr_same_ip(addr, &facts->last) ? 4u : 0u) +
           (known && addr->family == facts->last.family ? 2u : 0u) + (addr->family == 4 ? 1u : 0u);
}

/* Returns true for a VIP, which is never a candidate because it can move to another machine. */
static bool is_floating(const struct hm_own_status_fields *facts, const struct hm_addr *addr)
{
    return HM_FIND(facts->links, facts->link_count, link,
                   link->is_floating && hm_addr_same_ip(&link->addr, addr)) != NULL;
}

static void consider(const struct hm_own_status_fields *facts, struct hm_own_address *best,
                     enum hm_own_kind kind, const struct hm_addr *addr)
{
    if (hm_addr_is_none(addr) || (facts->family && addr->family != facts->family) ||
        is_floating(facts, addr)) {
        return;
    }
    if (kind > best->kind ||
        (kind == best->kind && rank_of(facts, addr) > rank_of(facts, &best->addr))) {
        *best = (struct hm_own_address){kind, *addr};
        best->addr.port = 0;
    }
}

static void offer_peers(const struct hm_own_status_fields *facts, struct hm_own_address *best)
{
    HM_EACH(facts->peers, facts->peer_count, peer) {
        bool reaches = facts->on_loopback == hm_addr_is_loopback(&peer->source) &&
                       (!hm_route_is_link_local(&peer->source) ||
                        (peer->source.family == 4 && hm_route_is_link_local(&peer->addr)));
        if (hm_addr_is_none(&peer->source) || !reaches) {
            continue;
        }
        if (!peer->own || facts->on_loopback) {
            consider(facts, best, peer->answered ? HM_OWN_ANSWERED : HM_OWN_PEERS, &peer->source);
        } else if (!was_somewhere(facts) || hm_addr_same_ip(&peer->addr, &facts->last)) {
            /* A floating address that is temporarily on this machine must not replace the
             * previous address. */
            consider(facts, best, HM_OWN_NAMED, &peer->addr);
        }
    }
}

/* Considers the source addresses of the default routes, but only in the previous address's
 * family: other nodes reach this node in that family, and the machine may be between DHCP
 * leases. */
static void offer_routes(const struct hm_own_status_fields *facts, struct hm_own_address *best)
{
    const struct hm_addr *const routes[] = {&facts->route4, &facts->route6};
    for (size_t i = 0; i < 2; i++) {
        bool known = !was_somewhere(facts) || routes[i]->family == facts->last.family ||
                     (facts->free && routes[i]->family == 4);
        if (known && !hm_addr_is_loopback(routes[i]) && !hm_route_is_link_local(routes[i])) {
            consider(facts, best, routes[i]->family == 4 ? HM_OWN_ROUTE4 : HM_OWN_ROUTE6,
                     routes[i]);
        }
    }
}

static void offer_last(const struct hm_own_status_fields *facts, struct hm_own_address *best)
{
    if (facts->last_here) {
        consider(facts, best, HM_OWN_LAST, &facts->last);
        return;
    }
    for (size_t i = 0; i < facts->link_count; i++) {
        if (hm_addr_same_network(&facts->links[i].addr, facts->links[i].prefix_bits,
                                 &facts->last)) {
            consider(facts, best, HM_OWN_LAST, &facts->links[i].addr);
        }
    }
}

/* Considers fallback addresses for a first start. These apply only without peers: if there are
 * peers but no route to them, any address is useless, and the node would bootstrap a separate
 * cluster. */
static void offer_any(const struct hm_own_status_fields *facts, struct hm_own_address *best)
{
    static const struct hm_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}};
    static const struct hm_addr loopback6 = {.family = 6, .ip = {[15] = 1}};
    for (size_t i = 0; i < facts->link_count && facts->peer_count == 0; i++) {
        const struct hm_link_addr *link = &facts->links[i];
        if (!link->spare || !facts->joins) {
            consider(facts, best, link->spare ? HM_OWN_SPARE : HM_OWN_OTHER, &link->addr);
        }
    }
    if (!facts->joins) {
        consider(facts, best, HM_OWN_LOOPBACK, facts->family == 6 ? &loopback6 : &loopback);
    }
}

struct hm_own_address hm_address_selection_choose(const struct hm_own_status_fields *facts)
{
    struct hm_own_address best = {0};
    if (!hm_addr_is_none(&facts->advertise)) {
        if (facts->advertise_here) {
            best = (struct hm_own_address){HM_OWN_CONFIGURED, facts->advertise};
            best.addr.port = 0;
        }
        return best;
    }
    offer_peers(facts, &best);
    if (facts->on_loopback) {
        return best;
    }
    offer_routes(facts, &best);
    if (was_somewhere(facts)) {
        offer_last(facts, &best);
    } else {
        offer_any(facts, &best);
    }
    return best;
}

bool hm_address_selection_moves(const struct hm_own_address *now, bool here, bool company,
                                const struct hm_own_address *best)
{
    if (best->kind == HM_OWN_NONE || hm_addr_same_ip(&now->addr, &best->addr)) {
        return false;
    }
    return !here || (best->kind > now->kind && (!company || now->kind <= HM_OWN_SPARE));
}

void hm_address_selection_explain(const struct hm_own_status_fields *facts, struct hm_buf *out)
{
    if (!hm_addr_is_none(&facts->advertise)) {
        hm_buf_printf(out,
                      "waiting for the `advertise` address %s, which no interface of this machine "
                      "has; set `advertise` to a local address, or remove the setting",
                      HM_IP_TEXT(&facts->advertise));
    } else if (was_somewhere(facts)) {
        hm_buf_printf(out,
                      "waiting for the previous address %s or for a route to other nodes; to start "
                      "now, set `advertise` to an address of this machine",
                      HM_IP_TEXT(&facts->last));
    } else {
        hm_buf_printf(
            out,
            "waiting for an address%s; to start now, set `advertise` to an address of this machine",
            facts->peer_count ? " with a route to the nodes in `join`"
                              : ": this machine has none yet");
    }
}
