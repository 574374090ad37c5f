#include "core/conf/networks.h"

#include "core/conf/value.h"

#include <limits.h>

struct network {
    struct hm_addr addr;
    unsigned bits;
    bool is_address; /* listed without a prefix length, which also admits a default gateway */
};

/* The networks of the keyword `private`, besides the loopback addresses. */
static const struct network private_networks[] = {
    {{.family = 4, .ip = {10}}, 8},         {{.family = 4, .ip = {172, 16}}, 12},
    {{.family = 4, .ip = {192, 168}}, 16},  {{.family = 4, .ip = {169, 254}}, 16},
    {{.family = 4, .ip = {100, 64}}, 10},   {{.family = 6, .ip = {0xfc}}, 7},
    {{.family = 6, .ip = {0xfe, 0x80}}, 10}};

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
        const struct network *network = &private_networks[i];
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

static enum hm_network_match find_in_item(struct hm_bytes item, const struct hm_addr *addr)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr network;
    int64_t bits;
    if (hm_text_is(item, "private")) {
        return addr && hm_networks_is_private(addr) ? HM_MATCH_NETWORK : HM_MATCH_NONE;
    }
    (void)hm_text_copy(item, text, sizeof text);
    if (hm_addr_parse(text, 0, &network) && network.port == 0) {
        return addr && hm_addr_same_ip(&network, addr) ? HM_MATCH_ADDRESS : HM_MATCH_NONE;
    }
    if (!hm_conf_read_prefix(text, &network, &bits) || bits == 0) {
        return HM_MATCH_INVALID_LIST;
    }
    return addr && hm_addr_same_network(&network, (unsigned)bits, addr) ? HM_MATCH_NETWORK
                                                                        : HM_MATCH_NONE;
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

/* Returns true if one item of the list matches the first and the last address of the network. */
static bool includes_network(struct hm_bytes list, const struct network *network)
{
    struct hm_addr last = network->addr;
    for (size_t bit = network->bits; bit < 8 * hm_addr_ip_bytes(&last); bit++) {
        last.ip[bit / 8] |= (uint8_t)(0x80u >> bit % 8);
    }
    while (list.size) {
        struct hm_bytes item = hm_networks_take_item(&list);
        if (find_in_item(item, &network->addr) >= HM_MATCH_NETWORK &&
            find_in_item(item, &last) >= HM_MATCH_NETWORK) {
            return true;
        }
    }
    return false;
}

static bool includes_item(struct hm_bytes list, struct hm_bytes item)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr addr;
    int64_t bits;
    if (hm_text_is(item, "private")) {
        return !HM_FIND(private_networks, HM_COUNT(private_networks), network,
                        !includes_network(list, network));
    }
    (void)hm_text_copy(item, text, sizeof text);
    if (hm_addr_parse(text, 0, &addr)) {
        return hm_networks_find(list, &addr) >= HM_MATCH_NETWORK;
    }
    return !hm_conf_read_prefix(text, &addr, &bits) ||
           includes_network(list, &(struct network){addr, (unsigned)bits});
}

bool hm_networks_include(struct hm_bytes list, struct hm_bytes other)
{
    while (other.size) {
        if (list.size == 0 || !includes_item(list, hm_networks_take_item(&other))) {
            return false;
        }
    }
    return true;
}

/* ---- intersecting lists ---- */

/* Returns a new array with the networks of a list. Skips invalid items. */
static struct network *parse_list(struct hm_bytes list, size_t *count)
{
    struct network *networks = NULL;
    while (list.size) {
        char text[HM_ADDR_TEXT_BYTES];
        struct hm_addr addr;
        int64_t bits;
        (void)hm_text_copy(hm_networks_take_item(&list), text, sizeof text);
        if (strcmp(text, "private") == 0) {
            HM_EACH(private_networks, HM_COUNT(private_networks), network) {
                HM_APPEND(networks, *count) = *network;
            }
            HM_APPEND(networks, *count) = (struct network){{.family = 4, .ip = {127}}, 8};
            HM_APPEND(networks, *count) = (struct network){{.family = 6, .ip = {[15] = 1}}, 128};
        } else if (hm_addr_parse(text, 0, &addr)) {
            HM_APPEND(networks, *count) =
                (struct network){addr, 8 * (unsigned)hm_addr_ip_bytes(&addr), true};
        } else if (hm_conf_read_prefix(text, &addr, &bits)) {
            HM_APPEND(networks, *count) = (struct network){addr, (unsigned)bits};
        }
    }
    return networks;
}

static bool has_item(struct hm_bytes list, struct hm_bytes item)
{
    while (list.size) {
        if (hm_bytes_equal(hm_networks_take_item(&list), item)) {
            return true;
        }
    }
    return false;
}

static bool contains_network(const struct network *outer, const struct network *inner)
{
    return outer->bits <= inner->bits &&
           hm_addr_same_network(&outer->addr, outer->bits, &inner->addr);
}

static void put_item(struct hm_buf *out, struct hm_bytes item)
{
    if (!has_item(hm_buf_view(out), item)) {
        hm_buf_printf(out, "%s%.*s", out->size ? "," : "", HM_TEXT(item));
    }
}

/* Appends the network if it lies within one of `others`. */
static void put_if_contained(struct hm_buf *out, const struct network *network,
                             const struct network *others, size_t count)
{
    if (!HM_FIND(others, count, other, contains_network(other, network))) {
        return;
    }
    HM_LOCAL(hm_buf, item);
    hm_buf_append_text(&item, HM_IP_TEXT(&network->addr));
    if (!network->is_address ||
        !HM_FIND(others, count, other, other->is_address && contains_network(other, network))) {
        hm_buf_printf(&item, "/%u", network->bits);
    }
    put_item(out, hm_buf_view(&item));
}

/* Appends the networks of `list` that lie within a network of `other`. */
static void put_contained(struct hm_buf *out, struct hm_bytes list, struct hm_bytes other)
{
    size_t other_count = 0;
    HM_AUTO_FREE struct network *others = parse_list(other, &other_count);
    while (list.size) {
        struct hm_bytes item = hm_networks_take_item(&list);
        if (has_item(other, item)) {
            put_item(out, item);
            continue;
        }
        size_t count = 0;
        HM_AUTO_FREE struct network *networks = parse_list(item, &count);
        HM_EACH(networks, count, network) {
            put_if_contained(out, network, others, other_count);
        }
    }
}

/* Two CIDR prefixes are either disjoint or nested. */
void hm_networks_intersect(struct hm_bytes first, struct hm_bytes second, struct hm_buf *out)
{
    put_contained(out, first, second);
    put_contained(out, second, first);
}

void hm_networks_unite(struct hm_buf *list, struct hm_bytes other)
{
    while (other.size) {
        put_item(list, hm_networks_take_item(&other));
    }
}
