/* Parses the request headers in which proxies describe the client: X-Forwarded-For, X-Real-IP,
 * X-Forwarded-Proto and Forwarded (RFC 7239).
 *
 * A client writes the beginning of a header, and a proxy appends to the header. An open quotation
 * mark must therefore not hide the text that follows, so separators also count inside quoted
 * strings. No valid address or scheme contains a separator. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"

/* Removes the next item from a list that is separated by commas or white space, and returns the
 * item, which points into the list. The result is empty at the end of the list. */
struct hm_bytes hm_forwarded_next_item(struct hm_bytes *list);

/* Removes everything up to and including the next parameter `name` (lower case) from the value of
 * a Forwarded header. Stores the parameter's value, without quotation marks, in `value`; the value
 * points into the header and may be empty. Returns false if no such parameter remains. */
bool hm_forwarded_next_parameter(struct hm_bytes *header, const char *name, struct hm_bytes *value);

/* Parses a client address with an optional port, which may be obfuscated (RFC 7239, section 6).
 * Returns false, and leaves `out` unchanged, for "unknown", an obfuscated identifier or invalid
 * text. */
bool hm_forwarded_parse_address(struct hm_bytes text, struct hm_addr *out);

/* Returns true if `scheme` is "https" in any letter case. */
bool hm_forwarded_is_https(struct hm_bytes scheme);

/* Returns true if an application may take the user, or the page that a login has checked, from the
 * request header with this name. As in CGI, letter case is ignored, and all punctuation is equal.
 */
bool hm_forwarded_may_carry_identity(struct hm_bytes name);
/* The names of those headers in lowercase, followed by nullptr. A final '*' matches any rest. */
extern const char *const hm_forwarded_identity_patterns[];

/* Like hm_forwarded_is_proxy_header, without the shortcut. */
bool hm_forwarded_matches_proxy_header(struct hm_bytes name);

/* Returns true for a request header that only a proxy may send. Letter case is ignored, and all
 * punctuation is equal. Inline, because every header of every request is tested. */
static inline bool hm_forwarded_is_proxy_header(struct hm_bytes name)
{
    /* Forwarded, Client-IP and X-Real-IP are the shortest names. All others begin with X. */
    constexpr size_t shortest = sizeof "Forwarded" - 1;
    if (name.size < shortest) {
        return false;
    }
    int initial = name.data[0] | 0x20;
    bool may_match =
        initial == 'x' || (name.size == shortest && (initial == 'f' || initial == 'c'));
    return may_match && hm_forwarded_matches_proxy_header(name);
}
