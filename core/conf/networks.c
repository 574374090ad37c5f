#include "core/conf/networks.h"

#include "core/base/text_set.h"
#include "core/conf/value.h"

#include <limits.h>

/* The networks of the keyword `private`, besides the loopback addresses. */
static const struct hm_network private_networks[] = {
    {{.family = 4, .ip = {10}}, 8},         {{.family = 4, .ip = {172, 16}}, 12},
    {{.family = 4, .ip = {192, 168}}, 16},  {{.family = 4, .ip = {169, 254}}, 16},
    {{.family = 4, .ip = {100, 64}}, 10},   {{.family = 6, .ip = {0xfc}}, 7},
    {{.family = 6, .ip = {0xfe, 0x80}}, 10}};
static const struct hm_network loopback_networks[] = {{{.family = 4, .ip = {127}}, 8},
                                                      {{.family = 6, .ip = {[15] = 1}}, 128}};

static unsigned read_first_16_bits(const struct hm_addr *addr)
{
    return (unsigned)addr->ip[0] << 8 | addr->ip[1];
}

/* The DNS server calls this function for each query. No private network has a prefix longer than 16
 * bits, so the unrolled loop is a few comparisons with constants. */
bool hm_networks_is_private(const struct hm_addr *addr)
{
#pragma GCC unroll 16
    for (size_t i = 0; i < HM_COUNT(private_networks); i++) {
        const struct hm_network *network = &private_networks[i];
        unsigned shift = 16 - network->bits;
        if (addr->family == network->addr.family &&
            read_first_16_bits(addr) >> shift == read_first_16_bits(&network->addr) >> shift) {
            return true;
        }
    }
    return hm_addr_is_loopback(addr);
}

bool hm_networks_is_neighbor(const struct hm_addr *peer, const struct hm_addr *local)
{
    return peer->family == 6 && hm_addr_same_network(local, 64, peer);
}

/* RFC 6761, RFC 8375, and RFC 6762, appendix G */
static const char *const private_domains[] = {"internal", "home.arpa", "local",   "test",
                                              "lan",      "corp",      "home",    "intranet",
                                              "private",  "localhost", "invalid", "localdomain"};

bool hm_networks_is_private_name(struct hm_bytes name)
{
    /* Unrolled, the loop rejects most public names with a few comparisons with constants. */
#pragma GCC unroll 16
    for (size_t i = 0; i < HM_COUNT(private_domains); i++) {
        struct hm_bytes domain = {(const uint8_t *)private_domains[i], strlen(private_domains[i])};
        if (name.size >= domain.size && name.data[name.size - domain.size] == domain.data[0] &&
            hm_text_is_within(name, domain)) {
            return true;
        }
    }
    return false;
}

/* Returns UINT_MAX for a label that is no number of up to three digits, such as 0/25 (RFC 2317). */
static unsigned parse_label(struct hm_bytes label, unsigned base)
{
    unsigned value = 0;
    for (size_t i = 0; i < label.size; i++) {
        uint8_t character = label.data[i];
        unsigned digit = character >= 'a' ? character - 'a' + 10u : character - (unsigned)'0';
        if (i == 3 || digit >= (character >= 'a' ? base : 10)) {
            return UINT_MAX;
        }
        value = value * base + digit;
    }
    return value;
}

static bool is_private_with_first_16_bits(uint8_t family, unsigned bits)
{
    return hm_networks_is_private(
        &(struct hm_addr){.family = family, .ip = {(uint8_t)(bits >> 8), (uint8_t)bits}});
}

bool hm_networks_is_private_reverse(uint8_t family, const struct hm_bytes *labels, size_t count)
{
    unsigned label_bits = family == 4 ? 8 : 4;
    unsigned open_bits = 16;
    unsigned first = 0;
    for (; open_bits > 0 && count > 0; count--) {
        unsigned part = parse_label(labels[count - 1], family == 4 ? 10 : 16);
        if (part >> label_bits != 0) {
            break;
        }
        open_bits -= label_bits;
        first |= part << open_bits;
    }
    return is_private_with_first_16_bits(family, first) &&
           is_private_with_first_16_bits(family, first | ((1u << open_bits) - 1));
}

/* Returns false if the item is neither an address nor a CIDR prefix. */
static bool parse_network(struct hm_bytes item, struct hm_network *out)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr addr;
    int64_t bits;
    (void)hm_text_copy(item, text, sizeof text);
    if (hm_addr_parse(text, 0, &addr) && addr.port == 0) {
        *out = hm_network_of_address(&addr);
        return true;
    }
    if (!hm_conf_read_prefix(text, &addr, &bits) || bits == 0) {
        return false;
    }
    *out = (struct hm_network){addr, (unsigned)bits};
    return true;
}

static enum hm_network_match find_in_item(struct hm_bytes item, const struct hm_addr *addr)
{
    struct hm_network network;
    if (hm_text_is(item, "private")) {
        return addr && hm_networks_is_private(addr) ? HM_MATCH_NETWORK : HM_MATCH_NONE;
    }
    if (!parse_network(item, &network)) {
        return HM_MATCH_INVALID_LIST;
    }
    if (!addr || !hm_addr_same_network(&network.addr, network.bits, addr)) {
        return HM_MATCH_NONE;
    }
    return network.is_address ? HM_MATCH_ADDRESS : HM_MATCH_NETWORK;
}

enum hm_network_match hm_networks_find(struct hm_bytes list, const struct hm_addr *addr)
{
    enum hm_network_match best = HM_MATCH_NONE;
    for (size_t at = 0, size; at <= list.size && best != HM_MATCH_INVALID_LIST; at += size + 1) {
        const uint8_t *comma = memchr(list.data + at, ',', list.size - at);
        size = (comma ? (size_t)(comma - list.data) : list.size) - at;
        enum hm_network_match listed = find_in_item((struct hm_bytes){list.data + at, size}, addr);
        if (listed > best || listed == HM_MATCH_INVALID_LIST) {
            best = listed;
        }
    }
    return best;
}

/* ---- comparing lists ---- */

struct hm_bytes hm_networks_take_item(struct hm_bytes *list)
{
    const uint8_t *comma = memchr(list->data, ',', list->size);
    struct hm_bytes item = {list->data, comma ? (size_t)(comma - list->data) : list->size};
    size_t taken = comma ? item.size + 1 : item.size;
    *list = (struct hm_bytes){list->data + taken, list->size - taken};
    return item;
}

/* Returns a new array with the networks of a list. Skips invalid items. */
static struct hm_network *list_networks(struct hm_bytes list, size_t *count)
{
    struct hm_network *networks = nullptr;
    while (list.size) {
        const struct hm_bytes item = hm_networks_take_item(&list);
        struct hm_network parsed;
        if (hm_text_is(item, "private")) {
            HM_EACH(private_networks, HM_COUNT(private_networks), network) {
                HM_APPEND(networks, *count) = *network;
            }
            HM_EACH(loopback_networks, HM_COUNT(loopback_networks), network) {
                HM_APPEND(networks, *count) = *network;
            }
        } else if (parse_network(item, &parsed)) {
            HM_APPEND(networks, *count) = parsed;
        }
    }
    return networks;
}

void hm_networks_parse(struct hm_bytes list, struct hm_network_set *set)
{
    size_t count = 0;
    HM_AUTO_FREE struct hm_network *networks = list_networks(list, &count);
    hm_network_set_init(set, networks, count);
}

/* A list includes `private` even without the loopback addresses. */
static bool includes_item(const struct hm_network_set *set, struct hm_bytes item)
{
    struct hm_network parsed;
    if (hm_text_is(item, "private")) {
        return !HM_FIND(private_networks, HM_COUNT(private_networks), network,
                        hm_network_set_find(set, network) == HM_MATCH_NONE);
    }
    return !parse_network(item, &parsed) || hm_network_set_find(set, &parsed) != HM_MATCH_NONE;
}

bool hm_networks_include(struct hm_bytes list, struct hm_bytes other)
{
    HM_LOCAL(hm_network_set, set);
    hm_networks_parse(list, &set);
    while (other.size) {
        if (list.size == 0 || !includes_item(&set, hm_networks_take_item(&other))) {
            return false;
        }
    }
    return true;
}

/* ---- combining lists ---- */

static void append_item(struct hm_buf *list, struct hm_bytes item)
{
    hm_buf_append_text(list, list->size ? "," : "");
    hm_buf_append(list, item.data, item.size);
}

void hm_networks_subtract(struct hm_bytes list, struct hm_bytes other, struct hm_buf *out)
{
    HM_LOCAL(hm_network_set, set);
    hm_networks_parse(other, &set);
    while (list.size) {
        const struct hm_bytes item = hm_networks_take_item(&list);
        if (!includes_item(&set, item)) {
            append_item(out, item);
        }
    }
}

/* Returns false if the set has the item already. */
static bool add_item(struct hm_text_set *items, struct hm_bytes item)
{
    if (hm_text_set_find(items, item) != HM_INDEX_END) {
        return false;
    }
    hm_text_set_add(items, item);
    return true;
}

static void add_items(struct hm_text_set *items, struct hm_bytes list)
{
    while (list.size) {
        (void)add_item(items, hm_networks_take_item(&list));
    }
}

/* Appends the networks of `list` that lie within a network of `other`. */
static void append_contained(struct hm_buf *out, struct hm_bytes list, struct hm_bytes other)
{
    HM_LOCAL(hm_network_set, other_networks);
    HM_LOCAL(hm_text_set, other_items);
    hm_networks_parse(other, &other_networks);
    add_items(&other_items, other);
    while (list.size) {
        const struct hm_bytes item = hm_networks_take_item(&list);
        if (hm_text_set_find(&other_items, item) != HM_INDEX_END) {
            append_item(out, item);
            continue;
        }
        size_t count = 0;
        HM_AUTO_FREE struct hm_network *networks = list_networks(item, &count);
        HM_EACH(networks, count, network) {
            const enum hm_network_match match = hm_network_set_find(&other_networks, network);
            if (match != HM_MATCH_NONE) {
                append_item(out, hm_bytes_of_text(HM_IP_TEXT(&network->addr)));
            }
            if (match == HM_MATCH_NETWORK) {
                hm_buf_printf(out, "/%u", network->bits);
            }
        }
    }
}

/* Two CIDR prefixes are either disjoint or nested. */
void hm_networks_intersect(struct hm_bytes first, struct hm_bytes second, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, contained);
    append_contained(&contained, first, second);
    append_contained(&contained, second, first);
    hm_networks_unite(out, hm_buf_view(&contained));
}

void hm_networks_unite(struct hm_buf *list, struct hm_bytes other)
{
    HM_LOCAL(hm_text_set, items);
    HM_LOCAL(hm_buf, added);
    add_items(&items, hm_buf_view(list));
    while (other.size) {
        const struct hm_bytes item = hm_networks_take_item(&other);
        if (add_item(&items, item)) {
            append_item(&added, item);
        }
    }
    if (added.size) {
        append_item(list, hm_buf_view(&added));
    }
}
