/* The ways in which backends interpret a request path. nginx forwards the path as the client sent
 * it, so access control must consider every interpretation, not only that of nginx. A backend may:
 *
 * - decode %XX sequences any number of times, or not at all;
 * - treat backslashes as slashes, and merge slashes;
 * - remove the part of a segment that begins with ';', '?', '#' or NUL (the "parameters");
 * - ignore letter case, control characters, spaces around a segment, and dots after a segment;
 * - read the first segment of "//host/path" as a host name;
 * - skip the script name in "/index.php/path";
 * - ignore the suffix in "/path.json" and "/path.php/rest". */
#pragma once

#include "core/base/bytes.h"

struct hm_request_path {
    struct hm_bytes original;
    /* The decoded and trimmed segments that are not empty, each followed by a slash. */
    struct hm_bytes segments;
    /* Backends disagree about where the next segment begins, so anything can follow `segments`. */
    bool is_incomplete;
    bool may_have_host;   /* the path begins with two slashes */
    bool has_dot_segment; /* a backend may read a segment as "." or ".." */
    /* A backend that does not decode the path reads this many bytes at the end of `segments` as its
     * last segment, and does not see an encoded dot. */
    size_t last_segment_size;
    bool has_encoded_dot;
    bool ignores_suffix; /* the caller can set this to match without that interpretation */
};

/* Parses a path without a query, in linear time. `buffer` must have `text.size + 1` bytes. The
 * result points into `text` and `buffer`. */
struct hm_request_path hm_request_path_parse(struct hm_bytes text, uint8_t *buffer);

/* Returns true if at least one backend may find the path at or below `prefix`, the prefix of a
 * route. The path must not have a dot segment. */
bool hm_request_path_may_match(const struct hm_request_path *path, struct hm_bytes prefix);
/* Returns true if the path may match `prefix`, but only because a backend ignores a suffix. */
bool hm_request_path_matches_by_suffix(const struct hm_request_path *path, struct hm_bytes prefix);
/* Returns true if every backend finds the path at or below `prefix`, because the path spells the
 * prefix literally. Only characters that a URI cannot contain may be percent-encoded. The path must
 * not have a dot segment. */
bool hm_request_path_must_match(const struct hm_request_path *path, struct hm_bytes prefix);
