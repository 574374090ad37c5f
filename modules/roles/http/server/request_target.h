/* Splits the target of a request, such as "/services/web?wait=5s", into its parts (RFC 3986). */
#pragma once

#include <hivemind/base.h>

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

/* Deviations from the usual syntax, for one target. */
struct hm_http_target_syntax {
    /* A position in the target from which the path is one segment, including its slashes; or NULL.
     */
    const char *last;
    bool last_may_be_empty;
    /* The NULL-terminated names of parameters that are free text, in which invalid bytes become
     * question marks; or NULL. */
    const char *const *free_text_parameters;
};

/* Parses a request target into strings in `arena`. Returns false, with a message in `why`, for too
 * many parts, invalid UTF-8 or control characters. */
bool hm_http_target_read(const char *target, const struct hm_http_target_syntax *syntax,
                         struct hm_arena *arena, struct hm_http_target *out, struct hm_buf *why);

/* Removes a parameter from `target` and returns its decoded value, which the caller frees with
 * hm_free. Returns NULL if the parameter is absent or invalid. */
char *hm_http_target_cut(char *target, const char *name);
