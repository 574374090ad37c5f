/* Splits the target of a request, such as "/services/web?wait=5s", into its parts (RFC 3986). */
#pragma once

#include "core/base/arena.h"
#include "core/base/bytes.h"

#define HM_HTTP_SEGMENTS_MAX  16u
#define HM_HTTP_ARGUMENTS_MAX 64u

struct hm_http_argument {
    const char *name;
    const char *value; /* "" if there is no '=' */
};

/* The parts, with percent-encoding decoded. */
struct hm_http_target {
    const char *segments[HM_HTTP_SEGMENTS_MAX]; /* none for "/"; a final slash adds none */
    size_t segment_count;
    struct hm_http_argument arguments[HM_HTTP_ARGUMENTS_MAX];
    size_t argument_count;
};

/* Parses a target; the texts are in `arena`. False, with a sentence in `why`: it has too many
 * parts, or text that is no UTF-8 or has control characters. In `note` and `reason` of
 * Consul's API such bytes become question marks. From `last` on, unless that is NULL, the path is
 * one part, with its slashes. */
bool hm_http_target_read(const char *target, const char *last, struct hm_arena *arena,
                         struct hm_http_target *out, struct hm_buf *why);

/* Cuts a parameter out of a target, and returns its decoded value, for hm_free. NULL: it is not
 * there, or its text is invalid. */
char *hm_http_target_cut(char *target, const char *name);
