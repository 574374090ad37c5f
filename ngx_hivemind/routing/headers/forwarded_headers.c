#include "ngx_hivemind/routing/headers/forwarded_headers.h"

#include <string.h>
#include <strings.h>

static bool is_separator(uint8_t byte, const char *separators)
{
    return byte != 0 && strchr(separators, byte) != NULL;
}

static struct hm_bytes next_token(struct hm_bytes *rest, const char *separators)
{
    while (rest->size && is_separator(rest->data[0], separators)) {
        rest->data++;
        rest->size--;
    }
    struct hm_bytes token = {rest->data, 0};
    while (rest->size && !is_separator(rest->data[0], separators)) {
        rest->data++;
        rest->size--;
        token.size++;
    }
    return token;
}

static bool equals_ignoring_case(struct hm_bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

struct hm_bytes hm_forwarded_next_item(struct hm_bytes *list)
{
    return next_token(list, ", \t");
}

bool hm_forwarded_next_parameter(struct hm_bytes *header, const char *name, struct hm_bytes *value)
{
    struct hm_bytes pair;
    while ((pair = next_token(header, ",; \t")).size) {
        if (!equals_ignoring_case(next_token(&pair, "="), name)) {
            continue;
        }
        *value = pair.size ? (struct hm_bytes){pair.data + 1, pair.size - 1} : pair;
        if (value->size >= 2 && value->data[0] == '"' && value->data[value->size - 1] == '"') {
            *value = (struct hm_bytes){value->data + 1, value->size - 2};
        }
        return true;
    }
    return false;
}

bool hm_forwarded_parse_address(struct hm_bytes text, struct hm_addr *out)
{
    char address[HM_ADDR_TEXT_BYTES];
    const uint8_t *hidden_port = text.size ? memmem(text.data, text.size, ":_", 2) : NULL;
    if (hidden_port) {
        text.size = (size_t)(hidden_port - text.data);
    }
    return hm_text_copy(text, address, sizeof address) && hm_addr_parse(address, 0, out);
}

bool hm_forwarded_is_https(struct hm_bytes scheme)
{
    return equals_ignoring_case(scheme, "https");
}

/* The beginning of a header's name, which is longer than every pattern, as an application may read
 * it: in lowercase, and with a hyphen for each byte that is no letter or digit. */
struct folded_name {
    char text[32];
};

static constexpr uint8_t LOWERCASE_BIT = 'a' - 'A';

static char fold_byte(uint8_t byte)
{
    const char lower = (char)(byte | LOWERCASE_BIT);
    const bool is_kept = (lower >= 'a' && lower <= 'z') || (byte >= '0' && byte <= '9');
    return is_kept ? lower : '-'; /* digits have the bit already */
}

static struct folded_name fold_name(struct hm_bytes name)
{
    struct folded_name folded = {};
    for (size_t i = 0; i < name.size && i < sizeof folded.text - 1; i++) {
        folded.text[i] = fold_byte(name.data[i]);
    }
    return folded;
}

/* A final '*' in `pattern` matches any rest. */
static bool matches_header(const struct folded_name *name, const char *pattern)
{
    size_t i = 0;
    while (pattern[i] && pattern[i] == name->text[i]) {
        i++;
    }
    return pattern[i] == '*' || pattern[i] == name->text[i];
}

const char *const hm_forwarded_identity_patterns[] = {"forwarded",
                                                      "remote-*",
                                                      "x-auth-request-*",
                                                      "x-authentik-*",
                                                      "x-email",
                                                      "x-forwarded-access-token",
                                                      "x-forwarded-email",
                                                      "x-forwarded-groups",
                                                      "x-forwarded-host",
                                                      "x-forwarded-method",
                                                      "x-forwarded-preferred-username",
                                                      "x-forwarded-uri",
                                                      "x-forwarded-user",
                                                      "x-original-uri",
                                                      "x-original-url",
                                                      "x-real-ip",
                                                      "x-remote-user",
                                                      "x-rewrite-url",
                                                      "x-user",
                                                      "x-webauth-user",
                                                      nullptr};

bool hm_forwarded_may_carry_identity(struct hm_bytes name)
{
    /* The first letters of the patterns. Few headers of a browser begin with such a letter. */
    const int initial = name.size ? name.data[0] | LOWERCASE_BIT : 0;
    if (initial != 'f' && initial != 'r' && initial != 'x') {
        return false;
    }
    const struct folded_name folded = fold_name(name);
    for (const char *const *pattern = hm_forwarded_identity_patterns; *pattern; pattern++) {
        if (matches_header(&folded, *pattern)) {
            return true;
        }
    }
    return false;
}

bool hm_forwarded_matches_proxy_header(struct hm_bytes name)
{
    const struct folded_name folded = fold_name(name);
    /* A proxy that terminates TLS must report the scheme, and a client that forges the scheme
     * misleads only itself. */
    if (matches_header(&folded, "x-forwarded-proto")) {
        return false;
    }
    return matches_header(&folded, "x-forwarded-*") || matches_header(&folded, "forwarded") ||
           matches_header(&folded, "x-real-ip") || matches_header(&folded, "client-ip") ||
           matches_header(&folded, "x-original-uri") || matches_header(&folded, "x-original-url") ||
           matches_header(&folded, "x-rewrite-url");
}
