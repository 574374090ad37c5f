/* Compares, classifies, formats and parses IP addresses with a port. */
#include "core/base/ids.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

bool hm_addr_is_none(const struct hm_addr *addr)
{
    return addr->family == 0;
}

size_t hm_addr_ip_bytes(const struct hm_addr *addr)
{
    switch (addr->family) {
    case 4:
        return 4;
    case 6:
        return 16;
    default:
        return 0;
    }
}

bool hm_addr_same_ip(const struct hm_addr *a, const struct hm_addr *b)
{
    return a->family == b->family && memcmp(a->ip, b->ip, hm_addr_ip_bytes(a)) == 0;
}

bool hm_addr_same_network(const struct hm_addr *own, unsigned bits, const struct hm_addr *addr)
{
    uint8_t mask = (uint8_t)(0xff00 >> bits % 8);
    return bits > 0 && own->family == addr->family && memcmp(own->ip, addr->ip, bits / 8) == 0 &&
           (mask == 0 || ((own->ip[bits / 8] ^ addr->ip[bits / 8]) & mask) == 0);
}

int hm_addr_compare_ip(const void *left, const void *right)
{
    const struct hm_addr *a = left;
    const struct hm_addr *b = right;
    int order = a->family - b->family;
    return order ? order : memcmp(a->ip, b->ip, sizeof a->ip);
}

bool hm_addr_is_wildcard(const struct hm_addr *addr)
{
    static const uint8_t zero[16];
    return memcmp(addr->ip, zero, sizeof zero) == 0;
}

bool hm_addr_equal(const struct hm_addr *a, const struct hm_addr *b)
{
    return a->port == b->port && hm_addr_same_ip(a, b);
}

bool hm_addr_is_loopback(const struct hm_addr *addr)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    return addr->family == 4 ? addr->ip[0] == 127
                             : addr->family == 6 && memcmp(addr->ip, loopback6, 16) == 0;
}

bool hm_addr_is_unicast(const struct hm_addr *addr)
{
    static const uint8_t zeros[16] = {0};
    static const uint8_t broadcast[4] = {255, 255, 255, 255};
    if (memcmp(addr->ip, zeros, hm_addr_ip_bytes(addr)) == 0) {
        return false;
    }
    return addr->family == 6
               ? addr->ip[0] != 0xff
               : addr->ip[0] >> 4 != 0xe && memcmp(addr->ip, broadcast, sizeof broadcast) != 0;
}

struct hm_addr hm_addr_embedded_ipv4(const struct hm_addr *addr)
{
    static const struct {
        uint8_t prefix[12];
        size_t bytes; /* length of the prefix */
        size_t at;    /* where the IPv4 address begins */
    } forms[] = {{{[10] = 0xff, 0xff}, 12, 12},
                 {{0, 0x64, 0xff, 0x9b}, 12, 12},
                 {{0, 0x64, 0xff, 0x9b, 0, 1}, 6, 12},
                 {{0x20, 2}, 2, 2}};
    struct hm_addr led_to = *addr;
    HM_EACH(forms, addr->family == 6 ? HM_COUNT(forms) : 0, form) {
        if (memcmp(addr->ip, form->prefix, form->bytes) == 0) {
            led_to = (struct hm_addr){.family = 4, .port = addr->port};
            memcpy(led_to.ip, addr->ip + form->at, 4);
        }
    }
    return led_to;
}

enum hm_reach hm_addr_reach(const struct hm_addr *addr)
{
    struct hm_addr plain = hm_addr_embedded_ipv4(addr);
    bool is_4 = plain.family == 4;
    if (plain.family == 0 || !hm_addr_is_unicast(&plain) || (is_4 && plain.ip[0] == 0)) {
        return HM_REACH_NONE;
    }
    if (hm_addr_is_loopback(&plain)) {
        return HM_REACH_MACHINE;
    }
    bool is_link = is_4 ? plain.ip[0] == 169 && plain.ip[1] == 254
                        : plain.ip[0] == 0xfe && (plain.ip[1] & 0xc0) == 0x80;
    return is_link ? HM_REACH_LINK : HM_REACH_ROUTED;
}

/* Writes a decimal number followed by `end`. Returns a pointer past both. */
static char *put_number(char *at, unsigned number, char end)
{
    char digits[10];
    size_t count = 0;
    do {
        digits[count++] = (char)('0' + number % 10);
        number /= 10;
    } while (number);
    while (count) {
        *at++ = digits[--count];
    }
    *at = end;
    return at + 1;
}

/* Avoids printf, which takes about 1,000 instructions, because nginx formats an address per
 * request. */
const char *hm_addr_format_ip(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES])
{
    if (addr->family == 0) {
        return memcpy(text, "none", sizeof("none"));
    }
    if (addr->family != 4) {
        return inet_ntop(AF_INET6, addr->ip, text, HM_ADDR_TEXT_BYTES);
    }
    char *at = text;
    for (size_t i = 0; i < 4; i++) {
        at = put_number(at, addr->ip[i], i < 3 ? '.' : '\0');
    }
    return text;
}

const char *hm_addr_format(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES])
{
    if (addr->family == 0) {
        return hm_addr_format_ip(addr, text);
    }
    bool is_6 = addr->family == 6;
    text[0] = '[';
    hm_addr_format_ip(addr, text + is_6);
    char *end = text + strlen(text);
    if (is_6) {
        *end++ = ']';
    }
    *end = ':';
    (void)put_number(end + 1, addr->port, '\0');
    return text;
}

static bool parse_port(const char *text, uint16_t *port)
{
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > 5 || text[digits]) {
        return false;
    }
    unsigned long value = strtoul(text, NULL, 10);
    *port = (uint16_t)value;
    return value >= 1 && value <= UINT16_MAX;
}

/* Splits "IP:PORT" and "[IP]:PORT"; a bare IPv6 address has more than one colon and no port. */
static bool split_port(const char *text, char ip[HM_ADDR_TEXT_BYTES], const char **port)
{
    const char *start = text;
    const char *end = text + strlen(text);
    const char *colon = strrchr(text, ':');
    *port = NULL;
    if (*text == '[') {
        const char *bracket = strchr(text, ']');
        if (!bracket || (bracket[1] && bracket[1] != ':')) {
            return false;
        }
        start = text + 1;
        end = bracket;
        *port = bracket[1] ? bracket + 2 : NULL;
    } else if (colon && strchr(text, ':') == colon) {
        end = colon;
        *port = colon + 1;
    }
    size_t size = (size_t)(end - start);
    if (size >= HM_ADDR_TEXT_BYTES) {
        return false;
    }
    memcpy(ip, start, size);
    ip[size] = 0;
    return true;
}

void hm_addr_unmap(struct hm_addr *addr)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (addr->family == 6 && memcmp(addr->ip, mapped, sizeof mapped) == 0) {
        struct hm_addr v4 = {.family = 4, .port = addr->port};
        memcpy(v4.ip, addr->ip + sizeof mapped, 4);
        *addr = v4;
    }
}

bool hm_addr_parse(const char *text, uint16_t port_default, struct hm_addr *out)
{
    char ip[HM_ADDR_TEXT_BYTES];
    const char *port_text;
    struct hm_addr addr = {.port = port_default};
    if (!split_port(text, ip, &port_text) || (port_text && !parse_port(port_text, &addr.port))) {
        return false;
    }
    if (inet_pton(AF_INET, ip, addr.ip) == 1) {
        addr.family = 4;
    } else if (inet_pton(AF_INET6, ip, addr.ip) == 1) {
        addr.family = 6;
    } else {
        return false;
    }
    hm_addr_unmap(&addr);
    *out = addr;
    return true;
}
