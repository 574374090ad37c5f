/* Removes the prefix of a route from an HTTP/1 request that nginx has built for a backend. */
#pragma once

#include "core/base/bytes.h"

/* Appends `head`, a request line with the headers that follow it, without `prefix` at the start of
 * the path. The header X-Forwarded-Prefix is set to the prefix, and replaces the client's headers
 * with that name.
 *
 * `prefix` is a decoded path that begins with a slash, and matches as in nginx: after decoding %XX
 * and merging slashes. The remaining path begins with exactly one slash, and otherwise retains the
 * client's encoding. Returns false, and appends nothing, if the path does not have the prefix.
 * An empty prefix removes only the extra leading slashes, and leaves the headers unchanged. */
HM_MUST_USE bool hm_request_remove_prefix(struct hm_bytes head, struct hm_bytes prefix,
                                          struct hm_buf *out);

/* Sets `out` to the path that hm_request_remove_prefix would forward. `prefix` is not empty. `out`
 * points into `buffer`, which has `path.size` bytes. Returns false if the path lacks the prefix. */
HM_MUST_USE bool hm_path_remove_prefix(struct hm_bytes path, struct hm_bytes prefix,
                                       uint8_t *buffer, struct hm_bytes *out);

/* Returns true if the path begins with two slashes, literally or as %2F. A backend that parses such
 * a path as a URL reads the first segment as a host name. */
bool hm_path_has_extra_slash(struct hm_bytes path);
