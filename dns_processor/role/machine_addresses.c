#include "dns_processor/role/machine_addresses.h"

#include "core/io/os/interface_addresses.h"

#include <string.h>

/* Sorts a list and removes duplicates. Returns the new length. */
static size_t sort_unique(struct hm_addr *list, size_t count)
{
    size_t unique_count = 0;
    HM_SORT(list, count, hm_addr_compare_ip);
    for (size_t i = 0; i < count; i++) {
        if (unique_count == 0 || hm_addr_compare_ip(&list[unique_count - 1], &list[i]) != 0) {
            list[unique_count++] = list[i];
        }
    }
    return unique_count;
}

/* Returns true for addresses on `lo`, which are either local-only or anycast addresses. */
static bool is_on_loopback(const struct hm_link_addr *link)
{
    return strcmp(link->interface, "lo") == 0;
}

static bool interface_has(const struct hm_link_list *machine, const struct hm_link_addr *link,
                          const struct hm_addr *addr)
{
    return HM_FIND(machine->items, machine->count, one,
                   hm_addr_same_ip(&one->addr, addr) &&
                       strcmp(one->interface, link->interface) == 0) != NULL;
}

/* Returns true for an address on a bridge that does not have the node's address. */
static bool is_other_bridge(const struct hm_link_list *machine, const struct hm_link_addr *link,
                            const struct hm_addr *own)
{
    return link->is_bridge && !interface_has(machine, link, own);
}

/* The source addresses of the default routes; zero without such a route. */
struct default_sources {
    struct hm_addr ipv4, ipv6;
};

/* Returns true for the address of a bridge that leads only to local containers or virtual machines.
 * Their engine runs its own DNS server at that address. */
static bool is_guest_gateway(const struct hm_link_list *machine, const struct hm_link_addr *link,
                             const struct hm_addr *own, const struct default_sources *defaults)
{
    if (!link->is_virtual || link->is_floating || !is_other_bridge(machine, link, own)) {
        return false;
    }
    return !interface_has(machine, link, &defaults->ipv4) &&
           !interface_has(machine, link, &defaults->ipv6);
}

size_t hm_dns_machine_addresses(const struct hm_link_list *machine, const struct hm_addr *own,
                                uint16_t port, struct hm_addr **out)
{
    struct default_sources defaults = {0};
    size_t count = 0;
    if (HM_FIND(machine->items, machine->count, link, link->is_bridge)) {
        (void)hm_route_default_source(4, &defaults.ipv4);
        (void)hm_route_default_source(6, &defaults.ipv6);
    }
    *out = hm_alloc(machine->count + 1, sizeof **out);
    HM_EACH(machine->items, machine->count, link) {
        if (!is_on_loopback(link) && !is_guest_gateway(machine, link, own, &defaults)) {
            (*out)[count] = link->addr;
            (*out)[count++].port = port;
        }
    }
    return sort_unique(*out, count);
}

bool hm_dns_machine_has(const struct hm_addr *addr)
{
    return hm_addr_is_loopback(addr) || hm_addr_reach(addr) == HM_REACH_NONE ||
           hm_route_is_own(addr);
}

/* --- Addresses at which other machines reach a server ----------------------------------------- */

struct address_list {
    struct hm_addr *list;
    size_t count;
};

static void add_reached(struct address_list *reached, const struct hm_addr *addr,
                        const struct hm_addr *own)
{
    if (hm_addr_reach(addr) >= hm_addr_reach(own) && hm_addr_reach(addr) != HM_REACH_NONE) {
        HM_APPEND(reached->list, reached->count) = *addr;
    }
}

/* Adds the machine's addresses that `at` stands for: for a wildcard all of its family, otherwise
 * the address itself. */
static void add_machine(struct address_list *reached, const struct hm_link_list *machine,
                        const struct hm_addr *at, const struct hm_addr *own)
{
    bool wildcard = hm_addr_reach(at) == HM_REACH_NONE;
    const struct hm_link_addr *links = machine->items;
    for (size_t i = 0; i < machine->count; i++) {
        struct hm_addr addr = links[i].addr;
        addr.port = at->port;
        bool matches = addr.family == at->family && (wildcard || hm_addr_same_ip(&addr, at));
        bool is_permanent = !links[i].is_transient && !links[i].is_floating;
        if (matches && is_permanent && !is_on_loopback(&links[i]) &&
            !is_other_bridge(machine, &links[i], own)) {
            add_reached(reached, &addr, own);
        }
    }
}

size_t hm_dns_reachable_addresses(const struct hm_link_list *machine, const struct hm_addr *listen,
                                  size_t count, bool configured, const struct hm_addr *own,
                                  struct hm_addr **out)
{
    struct address_list reached = {0};
    for (size_t i = 0; i < count; i++) {
        bool wildcard = hm_addr_reach(&listen[i]) == HM_REACH_NONE;
        if (wildcard && own->family == listen[i].family) { /* even if `own` is a loopback address */
            struct hm_addr addr = *own;
            addr.port = listen[i].port;
            add_reached(&reached, &addr, own);
        }
        if (wildcard || (!configured && !hm_addr_same_ip(&listen[i], own))) {
            add_machine(&reached, machine, &listen[i], own);
        } else {
            add_reached(&reached, &listen[i], own);
        }
    }
    bool usual = HM_FIND(reached.list, reached.count, one, one->port == HM_DNS_PORT) != NULL;
    HM_FILTER(reached.list, reached.count, one, !usual || one->port == HM_DNS_PORT);
    HM_EACH(reached.list, reached.count, one) {
        one->port = 0;
    }
    *out = reached.list;
    return sort_unique(reached.list, reached.count);
}
