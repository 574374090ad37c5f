#include "dns_processor/records/record_validation.h"

#include "dns_processor/wire/packet.h"

#include <ctype.h>
#include <string.h>

/* ---- fields ---- */

/* Returns the size of a field, or 0 if it is invalid. */
static size_t field_size(char part, struct hm_bytes data)
{
    switch (part) {
    case 'n':
        return hm_dns_name_size(data);
    case 't':
        return data.size ? 1U + data.data[0] : 0;
    case '+':
        return data.size;
    default:
        return (size_t)(part - '0');
    }
}

static struct hm_bytes skip_bytes(struct hm_bytes data, size_t size)
{
    return (struct hm_bytes){data.data + size, data.size - size};
}

/* Consumes the fields described by `parts`: a digit is that number of bytes, `n` a domain name,
 * `t` a character string, and `+` one or more bytes. Returns false if the data does not match. */
static bool skip_fields(struct hm_bytes *data, const char *parts)
{
    for (; *parts; parts++) {
        size_t size = field_size(*parts, *data);
        if (size == 0 || size > data->size) {
            return false;
        }
        *data = skip_bytes(*data, size);
    }
    return true;
}

static bool is_made_of(struct hm_bytes data, const char *parts)
{
    return skip_fields(&data, parts) && data.size == 0;
}

/* ---- regular expressions ---- */

/* Skips "[a-z]"; `at` is after the first character. Collating elements are not supported: zones do
 * not use them, and servers disagree about them. */
static bool skip_bracket(struct hm_bytes text, size_t *at)
{
    size_t i = *at;
    if (i < text.size && text.data[i] == '^') {
        i++;
    }
    for (size_t first = i; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte == ']' && i > first) {
            *at = i + 1;
            return true;
        }
        if (byte == '[' && i + 1 < text.size && strchr(".=:", text.data[i + 1])) {
            return false;
        }
        if (i + 2 < text.size && text.data[i + 1] == '-' && text.data[i + 2] != ']') {
            if (text.data[i + 2] < byte || text.data[i + 2] == '[') {
                return false;
            }
            i += 2;
        }
    }
    return false;
}

/* Skips "{2}", "{2,}" or "{2,5}"; `at` is after the first character. */
static bool skip_bounds(struct hm_bytes text, size_t *at)
{
    unsigned bounds[2] = {0, 255}; /* 255 is RE_DUP_MAX, the largest repeat count */
    size_t i = *at;
    for (size_t n = 0; n < 2; n++) {
        size_t start = i;
        unsigned number = 0;
        for (; i < text.size && isdigit(text.data[i]) && number <= 255; i++) {
            number = number * 10 + (unsigned)(text.data[i] - '0');
        }
        if (i > start) {
            bounds[n] = number;
        }
        if (i == text.size || (n == 0 && i == start)) {
            return false;
        }
        if (text.data[i] == '}') {
            *at = i + 1;
            return bounds[0] <= 255 && bounds[1] <= 255 && (n == 0 || bounds[0] <= bounds[1]);
        }
        if (text.data[i++] != ',') {
            return false;
        }
    }
    return false;
}

/* Advances `*offset` past the token that began with `first`. Returns false if it is invalid. */
static bool skip_token_rest(struct hm_bytes text, uint8_t first, size_t *offset)
{
    switch (first) {
    case '{':
        return skip_bounds(text, offset);
    case '[':
        return skip_bracket(text, offset);
    case '\\':
        return *offset < text.size && !isalnum(text.data[(*offset)++]);
    default:
        return true;
    }
}

/* Returns the number of groups in an extended regular expression, or -1 if it is invalid. Does
 * not use a library, because compiling even a short expression can take a lot of memory. */
static int count_groups(struct hm_bytes text)
{
    int groups = 0;
    int open = 0;
    bool is_atom = false; /* the previous part may be repeated */
    bool is_empty = true; /* the current branch is empty */
    for (size_t i = 0; i < text.size;) {
        uint8_t byte = text.data[i++];
        bool repeats = byte == '*' || byte == '+' || byte == '?' || byte == '{';
        bool ends = byte == '|' || byte == ')';
        bool lacks_operand = (repeats && !is_atom) || (ends && is_empty);
        bool is_unbalanced = byte == ')' && open == 0;
        if (lacks_operand || is_unbalanced || !skip_token_rest(text, byte, &i)) {
            return -1;
        }
        if (byte == '(') {
            groups++;
            open++;
        } else if (byte == ')') {
            open--;
        }
        is_empty = byte == '(' || byte == '|';
        is_atom = !repeats && !is_empty && byte != '^' && byte != '$';
    }
    return open == 0 && !is_empty ? groups : -1;
}

/* Returns true if a text is a valid substitution expression of a NAPTR record (RFC 3402, section
 * 3.2), such as "!^.*$!sip:a@lab!i". */
static bool is_substitution(struct hm_bytes text)
{
    size_t ends[2] = {0, 0}; /* ends of the expression and of the replacement */
    size_t found = 0;
    int groups_used = 0;
    uint8_t delimiter = text.size ? text.data[0] : 0;
    if (isdigit(delimiter) || delimiter == '\\' || delimiter == 'i' || delimiter == 0 ||
        memchr(text.data, 0, text.size)) {
        return false;
    }
    for (size_t i = 1; i < text.size && found < 2; i++) {
        if (text.data[i] == delimiter) {
            ends[found++] = i;
        } else if (text.data[i] == '\\' && ++i < text.size && found == 1 && isdigit(text.data[i])) {
            int group = text.data[i] - '0';
            if (group == 0) {
                groups_used = INT32_MAX; /* no expression has a group 0 */
            } else if (group > groups_used) {
                groups_used = group;
            }
        }
    }
    size_t flags = text.size - ends[1] - 1;
    return found == 2 && (flags == 0 || (flags == 1 && text.data[text.size - 1] == 'i')) &&
           count_groups((struct hm_bytes){text.data + 1, ends[0] - 1}) >= groups_used;
}

/* ---- types with special rules ---- */

static bool is_naptr(struct hm_bytes data)
{
    bool is_valid = skip_fields(&data, "4") && data.size > 0;
    for (size_t i = 1; is_valid && i <= data.data[0] && i < data.size; i++) {
        is_valid = isalnum(data.data[i]); /* flags (RFC 3403, section 4.1) */
    }
    if (!is_valid || !skip_fields(&data, "tt") || data.size == 0) {
        return false;
    }
    struct hm_bytes regexp = {data.data + 1, data.data[0]};
    return is_made_of(data, "tn") && (regexp.size == 0 || is_substitution(regexp));
}

/* RFC 1876, section 2. */
static bool is_location(struct hm_bytes data)
{
    static const uint32_t middle = 0x80000000;
    static const uint32_t degree = 3600000;
    bool is_valid = data.size == 16 && data.data[0] == 0;
    for (size_t i = 1; i < 4 && is_valid; i++) {
        unsigned digit = data.data[i] >> 4;
        is_valid = digit <= 9 && (data.data[i] & 15) <= 9 && (digit > 0 || data.data[i] == 0);
    }
    return is_valid && hm_dns_get32(data.data + 4) - (middle - 90 * degree) <= 180 * degree &&
           hm_dns_get32(data.data + 8) - (middle - 180 * degree) <= 360 * degree;
}

/* Checks the length of a digest. `sizes` is indexed by digest algorithm; 0 allows any length. */
static bool is_digest(struct hm_bytes data, size_t head, const uint8_t *sizes, size_t count)
{
    if (data.size <= head) {
        return false;
    }
    uint8_t kind = data.data[head - 1];
    return kind >= count || sizes[kind] == 0 || data.size - head == sizes[kind];
}

static bool is_ds(struct hm_bytes data)
{
    static const uint8_t sizes[] = {0, 20, 32, 32, 48};
    return is_digest(data, 4, sizes, sizeof sizes);
}

static bool is_sshfp(struct hm_bytes data)
{
    static const uint8_t sizes[] = {0, 20, 32};
    return is_digest(data, 2, sizes, sizeof sizes);
}

static bool is_tlsa(struct hm_bytes data)
{
    static const uint8_t sizes[] = {0, 32, 64};
    return is_digest(data, 3, sizes, sizeof sizes);
}

static bool is_zonemd(struct hm_bytes data)
{
    static const uint8_t sizes[] = {0, 48, 64};
    return data.size >= 6 + 12 && is_digest(data, 6, sizes, sizeof sizes);
}

/* Checks a key. Keys of private algorithms begin with the name of their owner: a domain name, or an
 * OID (RFC 4034, appendix A.1.1). */
static bool is_key(struct hm_bytes data)
{
    return is_made_of(data, "4+") && data.data[3] != 254 &&
           (data.data[3] != 253 || is_made_of(data, "4n+"));
}

/* Skips a gateway, which by its `kind` is empty, an address or a name. */
static bool skip_gateway(struct hm_bytes *data, unsigned kind)
{
    static const char *const parts[] = {"", "4", "88", "n"};
    return kind < 4 && skip_fields(data, parts[kind]);
}

/* Checks a KEY record. Rejects the obsolete "no key" flags value. */
static bool is_old_key(struct hm_bytes data)
{
    return is_key(data) && data.data[0] >> 6 != 3;
}

static bool is_rkey(struct hm_bytes data)
{
    return is_key(data) && hm_dns_get16(data.data) == 0;
}

static bool is_ipseckey(struct hm_bytes data)
{
    const uint8_t *head = data.data;
    /* RFC 4025 allows a record without a key, and BIND refuses it. */
    return skip_fields(&data, "3") && skip_gateway(&data, head[1]) && data.size > 0 && head[2] > 0;
}

static bool is_amtrelay(struct hm_bytes data)
{
    const uint8_t *head = data.data;
    return skip_fields(&data, "2") && skip_gateway(&data, head[1] & 127) && data.size == 0;
}

/* RFC 8005, section 5. */
static bool is_hip(struct hm_bytes data)
{
    if (data.size < 4 || data.data[0] == 0 || hm_dns_get16(data.data + 2) == 0) {
        return false;
    }
    size_t size = 4U + data.data[0] + hm_dns_get16(data.data + 2);
    bool is_valid = size <= data.size;
    for (data = skip_bytes(data, is_valid ? size : 0); is_valid && data.size > 0;) {
        is_valid = skip_fields(&data, "n");
    }
    return is_valid;
}

/* Checks a CSYNC record, whose types are a bitmap (RFC 4034, section 4.1.2). */
static bool is_csync(struct hm_bytes data)
{
    int last = -1;
    if (!skip_fields(&data, "6")) {
        return false;
    }
    while (data.size > 2) {
        size_t size = data.data[1];
        if (data.data[0] <= last || size == 0 || size > 32 || size > data.size - 2 ||
            data.data[1 + size] == 0) {
            return false;
        }
        last = data.data[0];
        data = skip_bytes(data, 2 + size);
    }
    return data.size == 0;
}

/* RFC 3123, section 4. */
static bool is_apl(struct hm_bytes data)
{
    while (data.size >= 4) {
        unsigned family = hm_dns_get16(data.data);
        size_t size = data.data[3] & 127;
        unsigned bits = 0;
        if (family == 1) { /* IPv4 */
            bits = 32;
        } else if (family == 2) { /* IPv6 */
            bits = 128;
        }
        if (data.data[2] > bits || size > bits / 8 || size > data.size - 4 ||
            (size > 0 && data.data[3 + size] == 0)) {
            return false;
        }
        data = skip_bytes(data, 4 + size);
    }
    return data.size == 0;
}

static bool is_caa(struct hm_bytes data)
{
    struct hm_bytes value = data; /* may be empty, which forbids issuance */
    bool is_valid = skip_fields(&value, "1t") && data.data[1] > 0;
    for (size_t i = 0; is_valid && i < data.data[1]; i++) {
        is_valid = isalnum(data.data[2 + i]);
    }
    return is_valid;
}

/* Checks a GPOS record, which has numbers such as "-32.6882". */
static bool is_gpos(struct hm_bytes data)
{
    size_t count = 0;
    for (; data.size > 0 && data.data[0] > 0 && data.data[0] < data.size; count++) {
        size_t digits = 0;
        size_t points = 0;
        for (size_t i = 1; i <= data.data[0]; i++) {
            bool is_sign = i == 1 && data.data[i] == '-';
            if (isdigit(data.data[i])) {
                digits++;
            } else if (data.data[i] == '.') {
                points++;
            } else if (!is_sign) {
                return false;
            }
        }
        if (digits == 0 || points > 1) {
            return false;
        }
        data = skip_bytes(data, 1U + data.data[0]);
    }
    return count == 3 && data.size == 0;
}

/* Checks a WKS record, which ends in a bitmap of ports without trailing zeros. */
static bool is_wks(struct hm_bytes data)
{
    return is_made_of(data, "5+") && data.data[data.size - 1] != 0;
}

/* Checks an ATMA record, which has an ATM address or a telephone number. */
static bool is_atma(struct hm_bytes data)
{
    bool is_valid = is_made_of(data, "1+") && data.data[0] <= 1;
    for (size_t i = 1; is_valid && i < data.size; i++) {
        is_valid = data.data[0] == 0 || isdigit(data.data[i]);
    }
    return is_valid;
}

static bool is_x25(struct hm_bytes data)
{
    bool is_valid = is_made_of(data, "t") && data.data[0] >= 4;
    for (size_t i = 1; is_valid && i < data.size; i++) {
        is_valid = isdigit(data.data[i]);
    }
    return is_valid;
}

static bool is_isdn(struct hm_bytes data)
{
    return is_made_of(data, "t") || is_made_of(data, "tt");
}

static bool is_texts(struct hm_bytes data)
{
    bool is_valid = data.size > 0;
    while (is_valid && data.size > 0) {
        is_valid = skip_fields(&data, "t");
    }
    return is_valid;
}

/* ---- SVCB and HTTPS (RFC 9460) ---- */

enum { MANDATORY, ALPN, NO_DEFAULT_ALPN, PORT, IPV4HINT, ECH, IPV6HINT, DOHPATH };

static bool is_parameter(unsigned key, struct hm_bytes value)
{
    switch (key) {
    case ALPN: {
        bool is_valid = value.size > 0;
        while (is_valid && value.size > 0) {
            is_valid = value.data[0] > 0 && skip_fields(&value, "t");
        }
        return is_valid;
    }
    case NO_DEFAULT_ALPN:
        return value.size == 0;
    case PORT:
        return value.size == 2;
    case IPV4HINT:
        return value.size > 0 && value.size % 4 == 0;
    case IPV6HINT:
        return value.size > 0 && value.size % 16 == 0;
    case MANDATORY:
        return value.size > 0 && value.size % 2 == 0;
    case ECH:
        return value.size > 0;
    case DOHPATH: { /* RFC 9461, section 5 */
        static const char variable[] = "{?dns}";
        return value.size > sizeof variable - 1 && value.data[0] == '/' &&
               !memchr(value.data, 0, value.size) &&
               memcmp(value.data + value.size - (sizeof variable - 1), variable,
                      sizeof variable - 1) == 0;
    }
    default:
        return true;
    }
}

static bool is_service(struct hm_bytes data)
{
    struct hm_bytes mandatory = {0}; /* mandatory keys that were not found yet, sorted */
    bool is_alias = data.size >= 2 && hm_dns_get16(data.data) == 0;
    bool has_alpn = false;
    int last = -1;
    if (!skip_fields(&data, "2n") || (is_alias && data.size > 0)) {
        return false;
    }
    while (data.size >= 4) {
        int key = hm_dns_get16(data.data);
        struct hm_bytes value = {data.data + 4, hm_dns_get16(data.data + 2)};
        if (key <= last || value.size > data.size - 4 || !is_parameter((unsigned)key, value) ||
            (key == NO_DEFAULT_ALPN && !has_alpn)) {
            return false;
        }
        if (key == MANDATORY) {
            mandatory = value;
        } else if (mandatory.size > 0 && hm_dns_get16(mandatory.data) == key) {
            mandatory = skip_bytes(mandatory, 2);
        }
        has_alpn = has_alpn || key == ALPN;
        last = key;
        data = skip_bytes(data, 4 + value.size);
    }
    return data.size == 0 && mandatory.size == 0;
}

/* ---- all types ---- */

/* The RDATA format of each type: `parts` for skip_fields, or a function. A type with neither is
 * obsolete and rejected by other servers. Types that record_types.c describes completely are not
 * listed. */
static const struct {
    uint16_t type;
    const char *parts;
    bool (*fits)(struct hm_bytes data);
} forms[] = {
    {3, NULL, NULL}, /* MD */
    {4, NULL, NULL}, /* MF */
    {11, NULL, is_wks},       {19, NULL, is_x25},    {20, NULL, is_isdn},
    {22, "+", NULL},  /* NSAP */
    {23, "n", NULL},  /* NSAP-PTR */
    {24, NULL, NULL}, /* SIG */
    {25, NULL, is_old_key},   {27, NULL, is_gpos},   {29, NULL, is_location},
    {30, NULL, NULL},                                                  /* NXT */
    {31, "+", NULL},                                                   /* EID */
    {32, "+", NULL},                                                   /* NIMLOC */
    {34, NULL, is_atma},      {35, NULL, is_naptr},  {37, "5+", NULL}, /* CERT */
    {38, NULL, NULL},                                                  /* A6 */
    {40, "3+", NULL},                                                  /* SINK */
    {42, NULL, is_apl},       {43, NULL, is_ds},     {44, NULL, is_sshfp},
    {45, NULL, is_ipseckey},  {48, NULL, is_key},    {49, "+", NULL}, /* DHCID */
    {51, "4t", NULL},         {52, NULL, is_tlsa},   {53, NULL, is_tlsa},
    {55, NULL, is_hip},       {56, NULL, is_texts},                   /* NINFO */
    {57, NULL, is_rkey},      {58, "nn", NULL},                       /* TALINK */
    {59, NULL, is_ds},        {60, NULL, is_key},    {61, "+", NULL}, /* OPENPGPKEY */
    {62, NULL, is_csync},     {63, NULL, is_zonemd}, {64, NULL, is_service},
    {65, NULL, is_service},   {104, "28", NULL},     /* NID */
    {105, "24", NULL},                               /* L32 */
    {106, "28", NULL},                               /* L64 */
    {107, "2n", NULL},                               /* LP */
    {108, "6", NULL},                                /* EUI48 */
    {109, "8", NULL},                                /* EUI64 */
    {256, "4+", NULL},                               /* URI */
    {257, NULL, is_caa},      {258, NULL, is_texts}, /* AVC */
    {259, "9t+", NULL},                              /* DOA */
    {260, NULL, is_amtrelay}, {32768, NULL, is_ds},  /* TA */
    {32769, NULL, is_ds},                            /* DLV */
};

bool hm_dns_rdata_is_valid(uint16_t type, struct hm_bytes rdata)
{
    for (size_t i = 0; i < HM_COUNT(forms); i++) {
        if (forms[i].type == type) {
            return forms[i].parts ? is_made_of(rdata, forms[i].parts)
                                  : forms[i].fits && forms[i].fits(rdata);
        }
    }
    return true;
}
