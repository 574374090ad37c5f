#include "dns_processor/records/rdata_parser.h"

#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/record_types.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SPACES     " \t"
#define DIGITS     "0123456789"
#define HEX_DIGITS DIGITS "abcdefABCDEF"
#define TTL_MAX    INT32_MAX /* largest valid TTL (RFC 2181, section 8) */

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
        if (unit) {
            word++;
        }
    } while (*word);
    return sum;
}

uint16_t hm_dns_parse_type(const char *word)
{
    uint16_t type = hm_dns_type_read(word);
    if (type == 0 && strncasecmp(word, "TYPE", 4) != 0) { /* ldns reads TYPE47x as TYPE47 */
        type = (uint16_t)ldns_get_rr_type_by_name(word);
    }
    return type;
}

static bool ends_word(char character)
{
    return character == ' ' || character == '\t' || character == '\0';
}

/* ---- LOC (RFC 1876, section 3) ---- */

/* Parses a number such as "23.5" or "10m", and skips trailing spaces. Returns the number
 * multiplied by `scale`, or -1 if it is invalid. */
static int64_t parse_decimal(const char **at, int32_t scale)
{
    char *end;
    size_t size = strspn(*at, "0123456789.");
    double number = strtod(*at, &end);
    bool is_valid = size > 0 && end == *at + size && number < 1e9;
    if (scale == 100 && (*end | 0x20) == 'm') {
        end++;
    }
    is_valid = is_valid && ends_word(*end);
    *at = end + strspn(end, " \t");
    return is_valid ? (int64_t)(number * scale + 0.5) : -1;
}

/* Parses an angle such as "52 22 23.5 N". Minutes and seconds are optional. */
static bool parse_angle(const char **at, const char *sides, struct hm_buf *out)
{
    static const int32_t units[] = {360 * 3600000, 3600000, 60000, 1000};
    int64_t angle = 0;
    for (size_t i = 1; i < HM_COUNT(units) && **at >= '0' && **at <= '9'; i++) {
        int64_t number = parse_decimal(at, units[i]);
        if (number < 0 || number >= units[i - 1]) {
            return false;
        }
        angle += number;
    }
    const char *side = **at ? strchr(sides, **at & ~0x20) : NULL;
    if (side) {
        (*at)++;
    }
    *at += strspn(*at, " \t");
    hm_dns_put32(hm_buf_extend(out, 4), (uint32_t)(0x80000000 + (side == sides ? angle : -angle)));
    return side != NULL;
}

/* Parses LOC data. The altitude is encoded in centimeters above -100 km. Size and precisions are
 * encoded as a digit and a power of ten, and have the RFC's defaults. */
static bool parse_location(const char **at, struct hm_buf *out)
{
    uint8_t sizes[] = {0, 0x12, 0x16, 0x13};
    size_t start = out->size;
    hm_buf_append(out, sizes, sizeof sizes);
    bool is_valid = parse_angle(at, "NS", out) && parse_angle(at, "EW", out);
    bool is_below = **at == '-';
    *at += is_below;
    int64_t altitude = parse_decimal(at, 100);
    is_valid = is_valid && altitude >= 0;
    altitude = 10000000 + (is_below ? -altitude : altitude);
    hm_dns_put32(hm_buf_extend(out, 4), (uint32_t)altitude);
    for (size_t i = 1; i < sizeof sizes && **at && is_valid; i++) {
        int64_t size = parse_decimal(at, 100);
        uint8_t power = 0;
        is_valid = size >= 0 && size <= 9000000000;
        for (; size >= 10; size /= 10) {
            power++;
        }
        out->data[start + i] = (uint8_t)(size * 16 + power);
    }
    return is_valid && altitude >= 0 && altitude <= UINT32_MAX;
}

/* ---- splitting the text into fields ---- */

struct parser {
    const char *at; /* the next field, or the end of the text */
    const struct hm_dns_name *origin;
    bool typed;
    struct hm_buf *field; /* text of the current field */
    struct hm_buf *out;
};

/* Returns the end of the word or quoted string at `at`: the first unescaped character that is in
 * `delimiters`, or the end of the text. */
static const char *find_delimiter(const char *at, const char *delimiters)
{
    for (at += strcspn(at, delimiters); *at == '\\'; at += strcspn(at, delimiters)) {
        at += at[1] ? 2 : 1;
    }
    return at;
}

static const char *find_word_end(const char *at)
{
    return find_delimiter(at, SPACES "\"\\");
}

/* Returns the end of an unquoted field. Some kinds of field consist of several words. */
static const char *find_field_end(ldns_rdf_type kind, const char *at)
{
    switch (kind) {
    case LDNS_RDF_TYPE_B64:
    case LDNS_RDF_TYPE_HEX:
    case LDNS_RDF_TYPE_LOC:
    case LDNS_RDF_TYPE_NSEC:
#if HM_LDNS_HAS_SVCB
    case LDNS_RDF_TYPE_SVCPARAMS:
#endif
    case LDNS_RDF_TYPE_WKS:
        return at + strlen(at);
    case LDNS_RDF_TYPE_HIP: /* algorithm, host identity tag and public key */
        for (int i = 0; i < 2; i++) {
            at = find_word_end(at);
            at += strspn(at, SPACES);
        }
        return find_word_end(at);
    default:
        return find_word_end(at);
    }
}

/* Advances over the next field, and returns its text without quotes. Returns NULL if the field is
 * missing or its quotes are malformed. */
static const char *next_field(struct parser *parser, ldns_rdf_type kind)
{
    bool is_string = kind == LDNS_RDF_TYPE_STR || kind == LDNS_RDF_TYPE_LONG_STR;
    bool is_quoted = is_string && *parser->at == '"';
    const char *start = parser->at + is_quoted;
    const char *end = is_quoted ? find_delimiter(start, "\"\\") : find_field_end(kind, start);
    if (is_quoted ? *end != '"' : end == start) {
        return NULL;
    }
    const char *next = end + is_quoted;
    if (!ends_word(*next)) {
        return NULL;
    }
    parser->at = next + strspn(next, SPACES);
    hm_buf_set(parser->field, (struct hm_bytes){(const uint8_t *)start, (size_t)(end - start)});
    return hm_buf_text(parser->field);
}

/* ---- text that ldns would misread ---- */

static size_t count_characters_except(const char *text, const char *ignored)
{
    size_t count = 0;
    while (*(text += strspn(text, ignored))) {
        size_t run = strcspn(text, ignored);
        count += run;
        text += run;
    }
    return count;
}

/* `limit` must be below 2^60. */
static bool is_number_up_to(const char *text, uint64_t limit)
{
    uint64_t number = 0;
    for (; *text >= '0' && *text <= '9' && number <= limit; text++) {
        number = number * 10 + (uint64_t)(*text - '0');
    }
    return *text == '\0' && number <= limit;
}

/* Returns true if `is_valid` accepts every word. Spaces between quotes do not end a word. */
static bool are_words_valid(const char *text, bool (*is_valid)(const char *word))
{
    HM_LOCAL(hm_buf, word);
    while (*text) {
        const char *end = find_word_end(text);
        while (*end == '"') {
            end = find_delimiter(end + 1, "\"\\");
            end = find_word_end(end + (*end == '"'));
        }
        hm_buf_set(&word, (struct hm_bytes){(const uint8_t *)text, (size_t)(end - text)});
        if (!is_valid(hm_buf_text(&word))) {
            return false;
        }
        text = end + strspn(end, SPACES);
    }
    return true;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[strspn(text, characters)] == '\0';
}

#if HM_LDNS_HAS_SVCB
/* Checks a parameter of an SVCB or HTTPS record. ldns reduces any port to 16 bits, splits a
 * protocol name at an escaped comma, and reads the wire data after key0= to key6= as if it were the
 * text form of those parameters. */
static bool is_supported_parameter(const char *word)
{
    if (strncmp(word, "port=", 5) == 0) {
        const char *port = word + 5 + (word[5] == '"');
        return consists_of(port, DIGITS "\"") && strtoul(port, NULL, 10) <= UINT16_MAX;
    }
    if (strncmp(word, "alpn=", 5) == 0) {
        return strchr(word, '\\') == NULL;
    }
    return strncmp(word, "key", 3) != 0 || strtoul(word + 3, NULL, 10) > 6;
}
#endif

static bool is_type(const char *word)
{
    return hm_dns_parse_type(word) != 0;
}

/* Checks the address family and the prefix length in "!1:10.0.0.0/8" (RFC 3123, section 5). */
static bool is_address_prefix(const char *word)
{
    const char *family = word + (*word == '!');
    const char *slash = strchr(word, '/');
    bool has_family = strncmp(family, "1:", 2) == 0 || strncmp(family, "2:", 2) == 0;
    return has_family && slash && slash[1] && is_number_up_to(slash + 1, 128);
}

static bool is_port_or_name(const char *word)
{
    return *word >= 'A' || is_number_up_to(word, UINT16_MAX);
}

/* Checks the protocol and the services of a WKS record. `wire` is the protocol number and the
 * bitmap of ports. ldns converts a name that the system does not know to protocol 0 or port 0. */
static bool are_services_exact(const char *text, struct hm_bytes wire)
{
    bool has_zero = wire.size < 2 || wire.data[0] == 0 || (wire.data[1] & 0x80) != 0;
    return !has_zero && strtoul(text, NULL, 10) <= UINT8_MAX &&
           are_words_valid(text, is_port_or_name);
}

/* Returns true if the field `wire` represents `text` exactly. ldns silently drops the upper bits of
 * numbers and sizes, accepts negative numbers, reads unknown names as 0, and pads an odd number of
 * hex digits. A kind of field that is not listed here is refused, so its records need the generic
 * form. */
static bool is_exact(ldns_rdf_type kind, const char *text, struct hm_bytes wire)
{
    size_t size = wire.size;
    switch (kind) {
    case LDNS_RDF_TYPE_STR:
    case LDNS_RDF_TYPE_LONG_STR:
    case LDNS_RDF_TYPE_TAG:
    case LDNS_RDF_TYPE_HIP:
    case LDNS_RDF_TYPE_NSEC3_SALT:
    case LDNS_RDF_TYPE_NSEC3_NEXT_OWNER: /* ldns checks these itself */
        return true;
    case LDNS_RDF_TYPE_HEX:
        return count_characters_except(text, SPACES) == 2 * size;
    case LDNS_RDF_TYPE_B64:
        return size > 0 && count_characters_except(text, SPACES "=") * 6 / 8 == size;
    case LDNS_RDF_TYPE_PERIOD:
        return is_number_up_to(text, UINT32_MAX) || hm_dns_parse_time(text) >= 0;
    case LDNS_RDF_TYPE_INT8:
    case LDNS_RDF_TYPE_INT16:
    case LDNS_RDF_TYPE_INT32:
    case LDNS_RDF_TYPE_ALG:
    case LDNS_RDF_TYPE_CERT_ALG:
    case LDNS_RDF_TYPE_CERTIFICATE_USAGE:
    case LDNS_RDF_TYPE_SELECTOR:
    case LDNS_RDF_TYPE_MATCHING_TYPE: /* a mnemonic such as RSASHA256, or a number */
        return *text >= 'A' || is_number_up_to(text, (UINT64_C(1) << 8 * size) - 1);
#if HM_LDNS_HAS_SVCB
    case LDNS_RDF_TYPE_SVCPARAMS:
        return are_words_valid(text, is_supported_parameter);
#endif
    case LDNS_RDF_TYPE_TYPE:
    case LDNS_RDF_TYPE_NSEC:
        return are_words_valid(text, is_type);
    case LDNS_RDF_TYPE_TIME: /* seconds, or a date (RFC 4034, section 3.2) */
        return is_number_up_to(text, UINT32_MAX) ||
               (strlen(text) == strlen("YYYYMMDDHHmmSS") && consists_of(text, DIGITS));
    case LDNS_RDF_TYPE_APL:
        return is_address_prefix(text);
    case LDNS_RDF_TYPE_WKS:
        return are_services_exact(text, wire);
    case LDNS_RDF_TYPE_ILNP64:
        return consists_of(text, HEX_DIGITS ":");
    case LDNS_RDF_TYPE_EUI48:
    case LDNS_RDF_TYPE_EUI64:
        return consists_of(text, HEX_DIGITS "-") && count_characters_except(text, "-") == 2 * size;
    case LDNS_RDF_TYPE_NSAP: /* ldns has overwritten the dots in `text` with spaces */
        return count_characters_except(text, ". ") == strlen("0x") + 2 * size;
    default:
        return false;
    }
}

/* ---- fields ---- */

static bool convert_with_ldns(ldns_rdf_type kind, const char *text, struct hm_buf *out)
{
    /* The parsers of compound fields keep sizes in 16 bits without checking them. */
    bool checks_size =
        kind == LDNS_RDF_TYPE_HEX || kind == LDNS_RDF_TYPE_B64 || kind == LDNS_RDF_TYPE_LONG_STR;
    if (!checks_size && strlen(text) > UINT16_MAX) {
        return false;
    }
    /* ldns refuses certificate type 0, and leaks memory when it does. */
    bool is_numeric_certificate_type = kind == LDNS_RDF_TYPE_CERT_ALG && *text < 'A';
    ldns_rdf *field =
        ldns_rdf_new_frm_str(is_numeric_certificate_type ? LDNS_RDF_TYPE_INT16 : kind, text);
    if (!field) {
        return false;
    }
    struct hm_bytes wire = {ldns_rdf_data(field), ldns_rdf_size(field)};
    bool is_valid = is_exact(kind, text, wire);
    if (is_valid) {
        hm_buf_append(out, wire.data, wire.size);
    }
    ldns_rdf_deep_free(field);
    return is_valid;
}

/* Every domain name in record data is parsed here, so the same rules for relative names apply to
 * all types. */
static bool convert_name(const struct parser *parser, const char *text)
{
    struct hm_dns_name name;
    enum hm_status status = parser->typed ? hm_dns_name_parse_in(text, parser->origin, &name)
                                          : hm_dns_name_parse_below(text, parser->origin, &name);
    if (status == HM_OK) {
        hm_buf_append(parser->out, name.wire, name.size);
    }
    return status == HM_OK;
}

/* ldns would call the same function, and allocate twice for each address. */
static bool convert_address(int family, size_t size, const char *text, struct hm_buf *out)
{
    return inet_pton(family, text, hm_buf_extend(out, size)) == 1;
}

static bool parse_field(struct parser *parser, ldns_rdf_type kind)
{
    const char *text = next_field(parser, kind);
    if (!text) {
        return false;
    }
    switch (kind) {
    case LDNS_RDF_TYPE_A:
        return convert_address(AF_INET, sizeof(struct in_addr), text, parser->out);
    case LDNS_RDF_TYPE_AAAA:
        return convert_address(AF_INET6, sizeof(struct in6_addr), text, parser->out);
    case LDNS_RDF_TYPE_DNAME:
        return convert_name(parser, text);
    case LDNS_RDF_TYPE_LOC: /* ldns accepts 61 minutes and trailing words */
        return parse_location(&text, parser->out) && *text == '\0';
    case LDNS_RDF_TYPE_NONE: /* a placeholder without data */
        return strcmp(text, ".") == 0;
    case LDNS_RDF_TYPE_LONG_STR:
        return *text == '\0' || convert_with_ldns(kind, text, parser->out);
    default:
        return convert_with_ldns(kind, text, parser->out);
    }
}

/* ---- records ---- */

/* Parses IPSECKEY data (RFC 4025, section 3.1). ldns treats all of it as one field, and would not
 * complete a relative gateway name. */
static bool parse_ipseckey(struct parser *parser)
{
    static const ldns_rdf_type gateways[] = {LDNS_RDF_TYPE_NONE, LDNS_RDF_TYPE_A,
                                             LDNS_RDF_TYPE_AAAA, LDNS_RDF_TYPE_DNAME};
    size_t start = parser->out->size;
    for (int i = 0; i < 3; i++) { /* precedence, gateway type and algorithm */
        if (!parse_field(parser, LDNS_RDF_TYPE_INT8)) {
            return false;
        }
    }
    uint8_t gateway = parser->out->data[start + 1];
    return gateway < HM_COUNT(gateways) && parse_field(parser, gateways[gateway]) &&
           parse_field(parser, LDNS_RDF_TYPE_B64);
}

/* Returns the kind of a field according to ldns, except where its table is wrong. */
static ldns_rdf_type get_field_kind(const ldns_rr_descriptor *fields, uint16_t type, size_t index)
{
    if (type == LDNS_RR_TYPE_NSAP_PTR) {
        return LDNS_RDF_TYPE_DNAME; /* RFC 1706, section 6 */
    }
    if (type == LDNS_RR_TYPE_KEY && index == 2) {
        return LDNS_RDF_TYPE_ALG; /* RFC 2535, section 7.1 */
    }
    return ldns_rr_descriptor_field_type(fields, index);
}

static bool parse_fields(struct parser *parser, uint16_t type)
{
    const ldns_rr_descriptor *fields = ldns_rr_descript(type);
    size_t start = parser->out->size;
    size_t count = 0;
    do {
        ldns_rdf_type kind = get_field_kind(fields, type, count++);
        if (kind == LDNS_RDF_TYPE_NONE || !parse_field(parser, kind) ||
            parser->out->size - start > UINT16_MAX) {
            return false;
        }
    } while (*parser->at && count < ldns_rr_descriptor_maximum(fields));
    return count >= ldns_rr_descriptor_minimum(fields);
}

/* Parses the generic form, such as "\# 4 0a000001" (RFC 3597, section 5). */
static bool parse_generic(struct parser *parser)
{
    size_t start = parser->out->size;
    parser->at += 2 + strspn(parser->at + 2, SPACES);
    const char *text = next_field(parser, LDNS_RDF_TYPE_INT16);
    if (!text || !is_number_up_to(text, UINT16_MAX)) {
        return false;
    }
    size_t size = strtoul(text, NULL, 10);
    return size == 0 ||
           (parse_field(parser, LDNS_RDF_TYPE_HEX) && parser->out->size - start == size);
}

bool hm_dns_parse_data(uint16_t type, const struct hm_dns_name *origin, bool typed,
                       const char *text, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, field);
    struct parser parser = {
        .at = text + strspn(text, SPACES),
        .origin = origin,
        .typed = typed,
        .field = &field,
        .out = out,
    };
    size_t start = out->size;
    if (type == 0) {
        return false;
    }
    bool is_parsed;
    if (strncmp(parser.at, "\\#", 2) == 0) {
        is_parsed = parse_generic(&parser);
    } else if (type == LDNS_RR_TYPE_IPSECKEY) {
        is_parsed = parse_ipseckey(&parser);
    } else {
        is_parsed = parse_fields(&parser, type);
    }
    if (!is_parsed || *parser.at != '\0') {
        out->size = start;
        return false;
    }
    return true;
}

bool hm_dns_static_read_ttl(const char *word, uint32_t *out)
{
    int64_t ttl = hm_dns_parse_time(word);
    if (ttl < 0 || ttl > HM_DNS_STATIC_TTL_MAX) {
        return false;
    }
    *out = (uint32_t)ttl;
    return true;
}
