#include "core/conf/networks.h"

#include "core/base/words.h"
#include "core/conf/value.h"

bool hm_networks_is_private(const struct hm_addr *addr)
{
    static const struct {
        struct hm_addr addr;
        unsigned bits;
    } networks[] = {{{.family = 4, .ip = {10}}, 8},         {{.family = 4, .ip = {172, 16}}, 12},
                    {{.family = 4, .ip = {192, 168}}, 16},  {{.family = 4, .ip = {169, 254}}, 16},
                    {{.family = 4, .ip = {100, 64}}, 10},   {{.family = 6, .ip = {0xfc}}, 7},
                    {{.family = 6, .ip = {0xfe, 0x80}}, 10}};
    return hm_addr_is_loopback(addr) || HM_FIND(networks, HM_COUNT(networks), one,
                                                hm_addr_same_network(&one->addr, one->bits, addr));
}

static enum hm_listed find_in_item(struct hm_bytes item, const struct hm_addr *addr)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr network;
    int64_t bits;
    if (hm_text_is(item, "private")) {
        return addr && hm_networks_is_private(addr) ? HM_LISTED_WITHIN : HM_LISTED_NOT;
    }
    (void)hm_text_copy(item, text, sizeof text);
    if (hm_addr_parse(text, 0, &network) && network.port == 0) {
        return addr && hm_addr_same_ip(&network, addr) ? HM_LISTED_ITSELF : HM_LISTED_NOT;
    }
    if (!hm_conf_read_prefix(text, &network, &bits) || bits == 0) {
        return HM_LISTED_INVALID;
    }
    return addr && hm_addr_same_network(&network, (unsigned)bits, addr) ? HM_LISTED_WITHIN
                                                                        : HM_LISTED_NOT;
}

enum hm_listed hm_networks_find(struct hm_bytes list, const struct hm_addr *addr)
{
    enum hm_listed best = HM_LISTED_NOT;
    for (size_t at = 0, size; at <= list.size && best != HM_LISTED_INVALID; at += size + 1) {
        const uint8_t *comma = memchr(list.data + at, ',', list.size - at);
        size = (comma ? (size_t)(comma - list.data) : list.size) - at;
        enum hm_listed listed = find_in_item((struct hm_bytes){list.data + at, size}, addr);
        best = listed > best || listed == HM_LISTED_INVALID ? listed : best;
    }
    return best;
}
