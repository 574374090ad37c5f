#include "core/conf/value.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define DURATION_MAX 1000000000000000u

struct unit {
    const char *word;
    int64_t factor;
};

/* A number is printed with the largest unit that divides it. */
static const struct unit duration_units[] = {
    {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000},
};
static const struct unit size_units[] = {
    {"", 1},     {"B", 1},       {"KiB", 1024},     {"MiB", 1048576}, {"GiB", 1073741824},
    {"K", 1024}, {"M", 1048576}, {"G", 1073741824},
};

/* Reads digits without sign and leading zeros, because YAML 1.1 reads 010 as 8. *rest is what
 * follows them. */
static bool read_digits(const char *text, int64_t *out, const char **rest)
{
    int64_t number = 0;
    const char *at = text;
    for (; *at >= '0' && *at <= '9'; at++) {
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, *at - '0')) {
            return false;
        }
    }
    if (at == text || (*text == '0' && at - text > 1)) {
        return false;
    }
    *out = number;
    *rest = at;
    return true;
}

static bool read_integer(const char *text, int64_t *out)
{
    bool negative = *text == '-';
    const char *rest;
    int64_t number;
    if (!read_digits(text + negative, &number, &rest) || *rest != '\0') {
        return false;
    }
    *out = negative ? -number : number;
    return true;
}

static bool read_with_unit(const char *text, const struct unit *units, size_t count, int64_t *out)
{
    const char *rest;
    int64_t number;
    if (!read_digits(text, &number, &rest)) {
        return false;
    }
    rest += strspn(rest, " ");
    const struct unit *unit = HM_FIND(units, count, one, strcmp(rest, one->word) == 0);
    return unit && !ckd_mul(out, number, unit->factor);
}

bool hm_duration_read(const char *text, bool bare, uint64_t *ms)
{
    double sum = 0;
    do {
        char *end;
        double number = strtod(text, &end);
        size_t size = strspn(end, "dhms");
        const struct unit *unit =
            HM_FIND(duration_units, HM_COUNT(duration_units), one,
                    strlen(one->word) == size && memcmp(one->word, end, size) == 0);
        if (end == text || !(number >= 0) || !(unit || (bare && !*end))) {
            return false;
        }
        sum += number * (unit ? (double)unit->factor : 1000);
        text = end + size;
    } while (*text);
    *ms = sum < DURATION_MAX ? (uint64_t)(sum + 1e-6) : DURATION_MAX; /* round 0.57 s to 570 ms */
    return true;
}

static bool read_flag(const char *text, int64_t *out)
{
    static const char *const words[2][3] = {{"false", "no", "off"}, {"true", "yes", "on"}};
    for (int value = 0; value < 2; value++) {
        for (size_t i = 0; i < 3; i++) {
            if (strcasecmp(text, words[value][i]) == 0) {
                *out = value;
                return true;
            }
        }
    }
    return false;
}

static bool read_ip(const char *text, struct hm_addr *out)
{
    struct hm_addr with_zero, with_one;
    if (!hm_addr_parse(text, 0, &with_zero) || !hm_addr_parse(text, 1, &with_one) ||
        with_zero.port == with_one.port || *text == '[') {
        return false;
    }
    *out = with_zero;
    return true;
}

/* Parses an address or NAME:PORT. Cuts `text` after the name. */
static bool read_host(char *text, struct hm_addr *out)
{
    if (hm_addr_parse(text, 0, out)) {
        return true;
    }
    /* Reject a join token, which would otherwise leak into DNS queries and logs. */
    if (strncmp(text, "hm1-", 4) == 0 && strcspn(text, ".:") > 32) {
        return false;
    }
    struct hm_addr name = {0};
    char *colon = strchr(text, ':');
    int64_t port = 0;
    if (colon && (!read_integer(colon + 1, &port) || port < 1 || port > UINT16_MAX)) {
        return false;
    }
    size_t size = colon ? (size_t)(colon - text) : strlen(text);
    if (size > 1 && text[size - 1] == '.') {
        size--;
    }
    text[size] = '\0';
    if (!hm_name_is_domain(hm_bytes_of_text(text))) {
        return false;
    }
    name.port = (uint16_t)port;
    *out = name;
    return true;
}

bool hm_conf_read_prefix(const char *text, struct hm_addr *out, int64_t *bits_out)
{
    char ip[HM_ADDR_TEXT_BYTES];
    const char *slash = strchr(text, '/');
    struct hm_addr addr;
    int64_t bits;
    struct hm_bytes before = {(const uint8_t *)text, strcspn(text, "/")};
    if (!slash || !hm_text_copy(before, ip, sizeof ip) || !read_ip(ip, &addr) ||
        !read_integer(slash + 1, &bits)) {
        return false;
    }
    int64_t bits_max = (int64_t)hm_addr_ip_bytes(&addr) * 8;
    if (bits < 0 || bits > bits_max) {
        return false;
    }
    for (int64_t bit = bits; bit < bits_max; bit++) {
        if (addr.ip[bit / 8] & (0x80u >> (bit % 8))) {
            return false;
        }
    }
    *out = addr;
    *bits_out = bits;
    return true;
}

static const struct hm_conf_type_terms type_terms[] = {
    [HM_CONF_TEXT] = {"text", "a string", NULL},
    [HM_CONF_CHOICE] = {"choice", "one of the choices", NULL},
    [HM_CONF_FLAG] = {"flag", "a boolean", "use true or false"},
    [HM_CONF_INTEGER] = {"integer", "an integer", "use only digits, for example 10"},
    [HM_CONF_SIZE] = {"size", "a size", "use a number of bytes, or a unit as in 64K, 10M, 1G"},
    [HM_CONF_DURATION] = {"duration", "a duration",
                          "use a number with a unit, as in 500ms, 2s, 5m, 1h, 7d"},
    [HM_CONF_LABEL] = {"label", "a DNS label",
                       "use letters, digits and inner hyphens, at most 63 characters"},
    [HM_CONF_SERVICE] = {"service name", "a service name",
                         "use letters, digits, inner hyphens and underscores, at most 63 "
                         "characters and at least one letter"},
    [HM_CONF_DOMAIN] = {"domain name", "a domain name",
                        "use labels separated by dots, as in corp.internal; write "
                        "internationalized names in Punycode (xn--..)"},
    [HM_CONF_IP] = {"IP address", "an IP address",
                    "use an address such as 10.0.0.1 or \"2001:db8::1\""},
    [HM_CONF_ADDRESS] = {"address", "an address",
                         "use IP or IP:PORT, as in 10.0.0.1:9610 or \"[2001:db8::1]:9610\""},
    [HM_CONF_HOST] =
        {"host", "an address or host name",
         "use IP, NAME, IP:PORT or NAME:PORT, as in 10.0.0.1 or \"[2001:db8::1]:9610\""},
    [HM_CONF_PREFIX] = {"prefix", "a network prefix",
                        "use CIDR notation with all host bits zero, as in 10.0.0.0/16"},
    [HM_CONF_PATH] = {"path", "an absolute path", "the path must start with /"},
    [HM_CONF_MAP] = {"map", "a map", NULL},
};

const struct hm_conf_type_terms *hm_conf_type_terms(enum hm_conf_type type)
{
    HM_ASSERT((size_t)type < HM_COUNT(type_terms));
    return &type_terms[type];
}

bool hm_conf_name_fits(enum hm_conf_type type, const char *text)
{
    size_t size = strlen(text);
    struct hm_name name;
    struct hm_addr host;
    char copy[HM_DOMAIN_MAX + sizeof ".:65535"];
    switch (type) {
    case HM_CONF_LABEL:
        return hm_name_set(&name, text, size) && hm_name_is_label(&name);
    case HM_CONF_SERVICE: /* must not be all digits */
        return hm_name_set(&name, text, size) && hm_name_is_service(&name) &&
               strspn(text, "0123456789") < size;
    case HM_CONF_DOMAIN:
        return hm_name_is_domain(hm_bytes_of_text(text));
    case HM_CONF_HOST:
        return hm_text_copy(hm_bytes_of_text(text), copy, sizeof copy) && read_host(copy, &host);
    default:
        return size > 0;
    }
}

void hm_conf_number_print(enum hm_conf_type type, int64_t number, struct hm_buf *out)
{
    const struct unit *units = type == HM_CONF_DURATION ? duration_units : size_units;
    size_t count = 0;
    if (type == HM_CONF_DURATION) {
        count = HM_COUNT(duration_units);
    } else if (type == HM_CONF_SIZE) {
        count = HM_COUNT(size_units);
    }
    const char *word = type == HM_CONF_DURATION ? "ms" : "";
    int64_t factor = 1;
    for (size_t i = 0; i < count && number != 0; i++) {
        if (number % units[i].factor == 0 && units[i].factor >= factor) {
            factor = units[i].factor;
            word = units[i].word;
        }
    }
    if (type == HM_CONF_SIZE && factor == 1) {
        word = "";
    }
    hm_buf_printf(out, "%lld%s", (long long)(number / factor), word);
}

static bool in_range(const struct hm_conf_key *key, int64_t number, const char *what,
                     struct hm_buf *why)
{
    bool has_max = key->max >= key->min;
    if ((key->min == 0 && key->max == 0) ||
        (number >= key->min && (number <= key->max || !has_max))) {
        return true;
    }
    if (!has_max) {
        hm_buf_printf(why, "%s is less than ", what);
        hm_conf_number_print(key->type, key->min, why);
        return false;
    }
    hm_buf_printf(why, "%s is not between ", what);
    hm_conf_number_print(key->type, key->min, why);
    hm_buf_append_text(why, " and ");
    hm_conf_number_print(key->type, key->max, why);
    return false;
}

const char *hm_conf_find_similar_choice(const struct hm_conf_key *key, const char *text)
{
    if (key->type != HM_CONF_CHOICE) {
        return NULL;
    }
    const char *best = NULL;
    for (const char *const *choice = key->choices; *choice; choice++) {
        best = hm_text_best_match(text, best, *choice);
    }
    return best;
}

static bool read_choice(const struct hm_conf_key *key, const char *text, struct hm_buf *why)
{
    for (const char *const *choice = key->choices; *choice; choice++) {
        if (strcmp(text, *choice) == 0) {
            return true;
        }
    }
    const char *best = hm_conf_find_similar_choice(key, text);
    if (best) {
        hm_buf_printf(why, "unknown value %s: did you mean '%s'?", HM_QUOTED(text), best);
        return false;
    }
    hm_buf_printf(why, "unknown value %s: use %s", HM_QUOTED(text),
                  key->choices[1] ? "one of " : "");
    for (const char *const *choice = key->choices; *choice; choice++) {
        hm_buf_printf(why, "%s%s", choice == key->choices ? "" : ", ", *choice);
    }
    if (key->child) {
        hm_buf_append_text(why, ", or a map with the keys ");
        HM_EACH(key->child->keys, key->child->count, child) {
            hm_buf_printf(why, "%s%s", child == key->child->keys ? "" : ", ", child->name);
        }
    }
    return false;
}

/* Parses the text by the type of the key. `text` is the node's own copy, and may be changed. */
static bool read_typed(struct hm_conf_node *node, char *text)
{
    size_t size = strlen(text);
    switch (node->key->type) {
    case HM_CONF_FLAG:
        return read_flag(text, &node->integer);
    case HM_CONF_INTEGER:
        return read_integer(text, &node->integer);
    case HM_CONF_SIZE:
        return read_with_unit(text, size_units, HM_COUNT(size_units), &node->integer);
    case HM_CONF_DURATION:
        return read_with_unit(text, duration_units, HM_COUNT(duration_units), &node->integer);
    case HM_CONF_LABEL:
    case HM_CONF_SERVICE:
        return hm_conf_name_fits(node->key->type, text);
    case HM_CONF_DOMAIN:
        if (size > 1 && text[size - 1] == '.') {
            size--;
        }
        text[size] = '\0';
        return node->key->unit ? hm_name_is_vhost(hm_bytes_of_text(text))
                               : hm_name_is_domain(hm_bytes_of_text(text));
    case HM_CONF_IP:
        return read_ip(text, &node->addr);
    case HM_CONF_ADDRESS:
        return hm_addr_parse(text, 0, &node->addr);
    case HM_CONF_HOST:
        return read_host(text, &node->addr);
    case HM_CONF_PREFIX:
        return hm_conf_read_prefix(text, &node->addr, &node->integer);
    case HM_CONF_PATH:
        return text[0] == '/';
    default:
        return true;
    }
}

bool hm_conf_value_read(struct hm_conf_node *node, const char *text, struct hm_arena *arena,
                        struct hm_buf *why)
{
    const struct hm_conf_key *key = node->key;
    HM_ASSERT(key->type != HM_CONF_MAP);
    size_t size = strlen(text);
    char *copy = hm_arena_text(arena, text, size);
    if (key->type == HM_CONF_CHOICE && !read_choice(key, copy, why)) {
        return false;
    }
    if (!read_typed(node, copy)) {
        /* Do not quote an invalid path: it may be a secret that was pasted instead of a file
         * name. */
        hm_buf_printf(why, "%s is not %s: %s", key->type == HM_CONF_PATH ? "this" : HM_QUOTED(text),
                      type_terms[key->type].article,
                      strcmp(text, "..") == 0 ? "replace this placeholder with the existing values"
                                              : type_terms[key->type].example);
        return false;
    }
    node->text = copy;
    switch (key->type) {
    case HM_CONF_INTEGER:
    case HM_CONF_SIZE:
    case HM_CONF_DURATION:
        return in_range(key, node->integer, text, why);
    case HM_CONF_TEXT:
        return in_range(key, (int64_t)size, "its length", why);
    default:
        return true;
    }
}
