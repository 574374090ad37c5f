#include "dns_processor/records/parse_record_data.h"

#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/record_types.h"

#include <arpa/inet.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define STRING_MAX 255u      /* RFC 1035, section 3.3 */
#define TTL_MAX    INT32_MAX /* RFC 2181, section 8 */

int64_t hm_dns_parse_time(const char *word)
{
    static const char units[] = "smhdw";
    static const uint32_t seconds[] = {1, 60, 3600, 86400, 604800};
    int64_t sum = 0;
    do {
        int64_t number = 0;
        if (*word < '0' || *word > '9') {
            return -1;
        }
        for (; *word >= '0' && *word <= '9' && number <= TTL_MAX; word++) {
            number = number * 10 + (*word - '0');
        }
        const char *unit = *word ? strchr(units, *word | 0x20) : NULL;
        sum += number * (unit ? seconds[unit - units] : 1);
        if (sum > TTL_MAX || (*word && !unit)) {
            return -1;
        }
        word += unit != NULL;
    } while (*word);
    return sum;
}

static bool ends_word(char character)
{
    return character == ' ' || character == '\t' || character == '\0';
}

/* Parses a text: "quoted", or a single word. */
static bool take_text(const char **at, size_t most, struct hm_buf *out)
{
    bool quoted = **at == '"';
    size_t start = out->size;
    *at += quoted;
    while (quoted ? **at && **at != '"' : !ends_word(**at)) {
        int character = **at == '"' ? -1 : hm_dns_read_character(at);
        if (character < 0 || out->size - start == most) {
            return false;
        }
        hm_put_u8(out, (uint8_t)character);
    }
    bool ended = quoted ? **at == '"' : out->size > start;
    *at += quoted && ended;
    return ended && ends_word(**at);
}

/* The same with its length before it. */
static bool take_string(const char **at, struct hm_buf *out)
{
    size_t start = out->size;
    hm_put_u8(out, 0);
    bool good = take_text(at, STRING_MAX, out);
    out->data[start] = (uint8_t)(out->size - start - 1);
    return good;
}

/* Parses a number of 1, 2 or 4 bytes. One of 4 bytes may be a time such as "1h", as in SOA
 * records. */
static bool take_number(const char *word, size_t bytes, struct hm_buf *out)
{
    uint64_t number = 0;
    const char *end = word;
    for (; *end >= '0' && *end <= '9' && number <= UINT32_MAX; end++) {
        number = number * 10 + (uint64_t)(*end - '0');
    }
    int64_t time = *end && bytes == 4 ? hm_dns_parse_time(word) : -1;
    number = time >= 0 ? (uint64_t)time : number;
    if ((*end && time < 0) || end == word || number >> (8 * bytes)) {
        return false;
    }
    for (size_t i = bytes; i > 0; i--) {
        hm_put_u8(out, (uint8_t)(number >> (8 * (i - 1))));
    }
    return true;
}

/* Parses a part of the data, by its character in the table of types. */
static bool take_part(char part, const struct hm_dns_name *origin, bool typed, const char **at,
                      struct hm_buf *out)
{
    char word[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name name;
    size_t size = 0;
    if (strchr("tTw", part)) {
        return (part != 'w' || **at != '"') && take_string(at, out);
    }
    if (part == 'r') {
        return take_text(at, UINT16_MAX, out);
    }
    while (!ends_word((*at)[size])) {
        size += (*at)[size] == '\\' && (*at)[size + 1] ? 2 : 1;
    }
    if (size == 0 || size >= sizeof word) {
        return false;
    }
    memcpy(word, *at, size);
    word[size] = '\0';
    *at += size;
    switch (part) {
    case 'n':
        /* A name has no quotes around it: they would become part of its labels. */
        if (word[0] == '"' || (typed ? hm_dns_name_parse_in
                                     : hm_dns_name_parse_below)(word, origin, &name) != HM_OK) {
            return false;
        }
        hm_buf_append(out, name.wire, name.size);
        return true;
    case '4':
        return inet_pton(AF_INET, word, hm_buf_extend(out, 4)) == 1;
    case '6':
        return inet_pton(AF_INET6, word, hm_buf_extend(out, 16)) == 1;
    default:
        return take_number(word, hm_dns_part_size(part), out);
    }
}

/* Parses pairs of hex digits, also with spaces between them, up to the end. */
static bool take_hex(const char **at, struct hm_buf *out)
{
    size_t start = out->size;
    int high = -1;
    for (; **at; (*at)++) {
        char letter = (char)(**at | 0x20);
        int digit = **at >= '0' && **at <= '9'       ? **at - '0'
                    : letter >= 'a' && letter <= 'f' ? letter - 'a' + 10
                                                     : -1;
        if (digit < 0 && !ends_word(**at)) {
            return false;
        }
        if (digit >= 0 && high >= 0) {
            hm_put_u8(out, (uint8_t)(high << 4 | digit));
        }
        high = digit < 0 ? high : high < 0 ? digit : -1;
    }
    return high < 0 && out->size > start;
}

/* Parses base64, also with spaces in it, up to the end. */
static bool take_base64(const char **at, struct hm_buf *out)
{
    size_t start = out->size;
    size_t length = strlen(*at);
    size_t size = 0;
    uint8_t *to = hm_buf_extend(out, length);
    bool good = sodium_base642bin(to, length, *at, length, " \t", &size, NULL,
                                  sodium_base64_VARIANT_ORIGINAL) == 0;
    out->size = start + size;
    *at += length;
    return good && size > 0;
}

/* Parses data of any type as "\# 4 0a000001" (RFC 3597, section 5). */
static bool take_unknown(const char **at, struct hm_buf *out)
{
    size_t start = out->size;
    char *end;
    *at += strspn(*at + 2, " \t") + 2;
    unsigned long size = strtoul(*at, &end, 10);
    bool good = **at >= '0' && **at <= '9' && ends_word(*end);
    *at = end + strspn(end, " \t");
    return good && (**at == '\0' || take_hex(at, out)) && out->size - start == size;
}

/* ---- LOC (RFC 1876, section 3) ---- */

/* Parses a number such as "23.5", or "10m", and skips the spaces behind it. Returns it in parts of
 * which `scale` are one; -1: it is invalid. */
static int64_t take_decimal(const char **at, int32_t scale)
{
    char *end;
    size_t size = strspn(*at, "0123456789.");
    double number = strtod(*at, &end);
    bool good = size > 0 && end == *at + size && number < 1e9;
    end += scale == 100 && (*end | 0x20) == 'm';
    good = good && ends_word(*end);
    *at = end + strspn(end, " \t");
    return good ? (int64_t)(number * scale + 0.5) : -1;
}

/* Parses "52 22 23.5 N", of which minutes and seconds may lack. */
static bool take_angle(const char **at, const char *sides, struct hm_buf *out)
{
    static const int32_t units[] = {360 * 3600000, 3600000, 60000, 1000};
    int64_t angle = 0;
    for (size_t i = 1; i < HM_COUNT(units) && **at >= '0' && **at <= '9'; i++) {
        int64_t number = take_decimal(at, units[i]);
        if (number < 0 || number >= units[i - 1]) {
            return false;
        }
        angle += number;
    }
    const char *side = **at ? strchr(sides, **at & ~0x20) : NULL;
    *at += side != NULL;
    *at += strspn(*at, " \t");
    hm_dns_put32(hm_buf_extend(out, 4), (uint32_t)(0x80000000 + (side == sides ? angle : -angle)));
    return side != NULL;
}

/* Parses a whole position. Its altitude is in centimetres above -100 km; sizes have one digit and a
 * power of ten, and begin with those that apply if the text has none. */
static bool take_location(const char **at, struct hm_buf *out)
{
    uint8_t sizes[] = {0, 0x12, 0x16, 0x13};
    size_t start = out->size;
    hm_buf_append(out, sizes, sizeof sizes);
    bool good = take_angle(at, "NS", out) && take_angle(at, "EW", out);
    bool is_below = **at == '-';
    *at += is_below;
    int64_t altitude = take_decimal(at, 100);
    good = good && altitude >= 0;
    altitude = 10000000 + (is_below ? -altitude : altitude);
    hm_dns_put32(hm_buf_extend(out, 4), (uint32_t)altitude);
    for (size_t i = 1; i < sizeof sizes && **at && good; i++) {
        int64_t size = take_decimal(at, 100);
        uint8_t power = 0;
        good = size >= 0 && size <= 9000000000;
        for (; size >= 10; size /= 10) {
            power++;
        }
        out->data[start + i] = (uint8_t)(size * 16 + power);
    }
    return good && altitude >= 0 && altitude <= UINT32_MAX;
}

bool hm_dns_parse_data(uint16_t type, const struct hm_dns_name *origin, bool typed,
                       const char *text, struct hm_buf *out)
{
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    bool is_unknown = strncmp(text, "\\#", 2) == 0;
    size_t before = out->size;
    bool good = is_unknown ? type && take_unknown(&text, out) : hm_dns_type_is_whole(known);
    const char *part = good && !is_unknown ? known->parts : "";
    while (good && *part) {
        good = *part == 'x'   ? take_hex(&text, out)
               : *part == 'B' ? take_base64(&text, out)
               : *part == 'L' ? take_location(&text, out)
                              : take_part(*part, origin, typed, &text, out);
        text += strspn(text, " \t");
        part += *part != 'T' || *text == '\0';
    }
    good = good && *text == '\0';
    out->size = good ? out->size : before;
    return good;
}
