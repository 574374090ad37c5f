#include "dns_processor/wire/name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint8_t to_lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte + ('a' - 'A')) : byte;
}

/* Parses one character of a name, or an escape, `\DDD` or `\X` (RFC 1035, section 5.1),
 * and advances `at`. Returns -1 if the escape is invalid. */
static int read_character(const char **at)
{
    const char *text = *at;
    if (text[0] != '\\') {
        *at = text + 1;
        return (uint8_t)text[0];
    }
    if (text[1] < '0' || text[1] > '9') {
        *at = text + (text[1] ? 2 : 1); /* never past the end of the text */
        return text[1] != '\0' ? (uint8_t)text[1] : -1;
    }
    int value = 0;
    for (int i = 1; i <= 3; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return -1;
        }
        value = value * 10 + (text[i] - '0');
    }
    *at = text + 4;
    return value <= UINT8_MAX ? value : -1;
}

enum hm_status hm_dns_name_parse(const char *text, struct hm_dns_name *out)
{
    if (text[0] == '\0') {
        return HM_BAD_ARGUMENT;
    }
    struct hm_dns_name name;
    size_t size = 0;
    const char *at = strcmp(text, ".") == 0 ? "" : text;
    while (*at != '\0') {
        size_t length = 0;
        while (*at != '\0' && *at != '.') {
            int character = read_character(&at);
            /* There must be space for the length, this character and the root label. */
            if (character < 0 || length == HM_DNS_LABEL_MAX ||
                size + 1 + length + 1 >= HM_DNS_NAME_MAX) {
                return HM_BAD_ARGUMENT;
            }
            name.wire[size + 1 + length++] = to_lower((uint8_t)character);
        }
        if (length == 0) {
            return HM_BAD_ARGUMENT;
        }
        name.wire[size] = (uint8_t)length;
        size += 1 + length;
        if (*at == '.') {
            at++;
        }
    }
    name.wire[size] = 0;
    name.size = (uint8_t)(size + 1);
    *out = name;
    return HM_OK;
}

/* Returns true if the name ends in a dot that is not escaped. */
static bool is_complete(const char *text)
{
    size_t length = strlen(text);
    size_t escapes = 0;
    while (length > 1 + escapes && text[length - 2 - escapes] == '\\') {
        escapes++;
    }
    return length > 0 && text[length - 1] == '.' && escapes % 2 == 0;
}

enum hm_status hm_dns_name_parse_below(const char *text, const struct hm_dns_name *origin,
                                       struct hm_dns_name *out)
{
    if (strcmp(text, "@") == 0) {
        *out = *origin;
        return HM_OK;
    }
    struct hm_dns_name name;
    if (hm_dns_name_parse(text, &name) != HM_OK) {
        return HM_BAD_ARGUMENT;
    }
    if (!is_complete(text)) {
        size_t relative = (size_t)name.size - 1;
        if (relative + origin->size > HM_DNS_NAME_MAX) {
            return HM_BAD_ARGUMENT;
        }
        memcpy(name.wire + relative, origin->wire, origin->size);
        name.size = (uint8_t)(relative + origin->size);
    }
    *out = name;
    return HM_OK;
}

enum hm_status hm_dns_name_parse_in(const char *text, const struct hm_dns_name *origin,
                                    struct hm_dns_name *out)
{
    struct hm_dns_name name;
    if (strcmp(text, "@") != 0 && hm_dns_name_parse(text, &name) == HM_OK &&
        hm_dns_name_labels_before(&name, origin) >= 0) {
        *out = name;
        return HM_OK;
    }
    return hm_dns_name_parse_below(text, origin, out);
}

const char *hm_dns_name_format(const struct hm_dns_name *name, char text[HM_DNS_NAME_TEXT_BYTES])
{
    char *end = text;
    for (size_t at = 0; name->wire[at] != 0; at += (size_t)name->wire[at] + 1) {
        if (at > 0) {
            *end++ = '.';
        }
        for (size_t i = 1; i <= name->wire[at]; i++) {
            uint8_t byte = name->wire[at + i];
            if (byte <= ' ' || byte > '~') {
                end += snprintf(end, sizeof "\\DDD", "\\%03u", byte);
                continue;
            }
            if (byte == '.' || byte == ';' || byte == '(' || byte == ')' || byte == '\\') {
                *end++ = '\\';
            }
            *end++ = (char)byte;
        }
    }
    if (end == text) {
        *end++ = '.';
    }
    *end = '\0';
    return text;
}

enum hm_status hm_dns_name_prepend(struct hm_bytes label, const struct hm_dns_name *base,
                                   struct hm_dns_name *out)
{
    if (label.size == 0) {
        return HM_BAD_ARGUMENT;
    }
    if (label.size > HM_DNS_LABEL_MAX || label.size + 1 + base->size > HM_DNS_NAME_MAX) {
        return HM_TOO_LARGE;
    }
    struct hm_dns_name name;
    name.wire[0] = (uint8_t)label.size;
    for (size_t i = 0; i < label.size; i++) {
        name.wire[1 + i] = to_lower(label.data[i]);
    }
    memcpy(name.wire + 1 + label.size, base->wire, base->size);
    name.size = (uint8_t)(label.size + 1 + base->size);
    *out = name;
    return HM_OK;
}

size_t hm_dns_name_size(struct hm_bytes data)
{
    size_t size = 0;
    while (size < data.size && size < HM_DNS_NAME_MAX) {
        size_t length = data.data[size++];
        if (length == 0) {
            return size;
        }
        if (length > HM_DNS_LABEL_MAX) {
            return 0;
        }
        size += length;
    }
    return 0;
}

void hm_dns_name_strip(struct hm_dns_name *name)
{
    struct hm_bytes parent = hm_dns_name_parent(hm_dns_name_bytes(name));
    memmove(name->wire, parent.data, parent.size);
    name->size = (uint8_t)parent.size;
}

bool hm_dns_name_equal(const struct hm_dns_name *a, const struct hm_dns_name *b)
{
    return a->size == b->size && memcmp(a->wire, b->wire, a->size) == 0;
}

int hm_dns_name_labels_before(const struct hm_dns_name *name, const struct hm_dns_name *origin)
{
    int labels = 0;
    for (size_t at = 0; name->size - at >= origin->size; labels++) {
        if (name->size - at == origin->size) {
            return memcmp(name->wire + at, origin->wire, origin->size) == 0 ? labels : -1;
        }
        at += (size_t)name->wire[at] + 1;
    }
    return -1;
}

struct hm_dns_name hm_dns_name_reverse(const struct hm_addr *addr, unsigned prefix_bits)
{
    unsigned label_bits = addr->family == 4 ? 8 : 4;
    HM_ASSERT(prefix_bits <= 8 * hm_addr_ip_bytes(addr) && prefix_bits % label_bits == 0);
    struct hm_dns_name name;
    size_t size = 0;
    for (unsigned bits = prefix_bits; bits > 0; bits -= label_bits) {
        char label[4];
        if (addr->family == 4) {
            (void)snprintf(label, sizeof label, "%u", addr->ip[bits / 8 - 1]);
        } else {
            unsigned nibble = bits / 4 - 1;
            uint8_t byte = addr->ip[nibble / 2];
            (void)snprintf(label, sizeof label, "%x",
                           nibble % 2 ? (unsigned)byte & 15U : (unsigned)byte >> 4);
        }
        size_t length = strlen(label);
        name.wire[size] = (uint8_t)length;
        memcpy(name.wire + size + 1, label, length);
        size += 1 + length;
    }
    static const char arpa4[] = "\7in-addr\4arpa";
    static const char arpa6[] = "\3ip6\4arpa";
    const char *arpa = addr->family == 4 ? arpa4 : arpa6;
    /* The terminating NUL serves as the root label. */
    size_t arpa_size = (addr->family == 4 ? sizeof arpa4 : sizeof arpa6);
    memcpy(name.wire + size, arpa, arpa_size);
    name.size = (uint8_t)(size + arpa_size);
    return name;
}

bool hm_dns_name_address(const struct hm_dns_name *name, struct hm_addr *out)
{
    static const struct {
        uint8_t family, labels, base;
    } kinds[] = {{4, 4, 10}, {6, 32, 16}};
    for (size_t k = 0; k < 2; k++) {
        struct hm_addr addr = {.family = kinds[k].family};
        size_t at = 0;
        bool is_valid = true;
        for (unsigned i = kinds[k].labels; i-- > 0 && is_valid;) {
            char label[4] = "";
            char *end = label;
            uint8_t size = name->wire[at];
            is_valid = size > 0 && size < sizeof label && at + 1 + size < name->size;
            if (is_valid) {
                memcpy(label, name->wire + at + 1, size);
                unsigned long value = strtoul(label, &end, kinds[k].base);
                uint8_t *byte = &addr.ip[addr.family == 4 ? i : i / 2];
                *byte = (uint8_t)(*byte | value << (addr.family == 4 || i % 2 ? 0 : 4));
            }
            at += 1U + size;
        }
        struct hm_dns_name again =
            hm_dns_name_reverse(&addr, 8 * (unsigned)hm_addr_ip_bytes(&addr));
        if (is_valid && hm_dns_name_equal(&again, name)) {
            *out = addr;
            return true;
        }
    }
    return false;
}
