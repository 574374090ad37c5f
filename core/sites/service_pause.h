/* Pauses: nginx answers the requests for a paused service itself, during maintenance. A pause is
 * one record, which only control nodes can write, from feature level 13. Its key is the service's
 * name in lower case, and its value is the line "END EXCEPT MESSAGE", without a newline. EXCEPT is
 * "-" if no client is exempt. */
#pragma once

#include "core/base/bytes.h"

#define HM_SCOPE_PAUSES "control.pauses"

constexpr size_t HM_PAUSE_MESSAGE_BYTES_MAX = 200;
constexpr size_t HM_PAUSE_EXCEPT_BYTES_MAX = 2048;
constexpr uint32_t HM_PAUSE_DURATION_MS_MIN = 1000;
constexpr uint32_t HM_PAUSE_DURATION_MS_MAX = 7 * 24 * 3600 * 1000;
#define HM_PAUSE_DURATION_DEFAULT "1h"

/* Requests to the role `control`. */
enum hm_pause_request : uint32_t {
    /* Body: the line "SERVICE WAIT_MS", followed by a value whose END is a duration in
     * milliseconds, or by nothing to resume the service. Returns the JSON of PUT /pauses/{name}
     * after the commit, when every nginx applies the change or WAIT_MS have passed. */
    HM_PAUSE_REQUEST_SET = 550,
    HM_PAUSE_REQUEST_LIST, /* returns the JSON of GET /pauses */
};

/* The texts are borrowed. A zeroed struct is an overdue pause that exempts no client. */
struct hm_pause {
    uint64_t end_ms;        /* the planned end, in Unix milliseconds; the pause outlasts it */
    struct hm_bytes except; /* the exempt clients (core/conf/networks.h); may be empty */
    struct hm_bytes message;
};

/* Replaces the texts that a user has entered with cleaned copies (core/base/typed_text.h) in
 * `arena`. */
void hm_pause_clean(struct hm_pause *pause, struct hm_arena *arena);
/* Below feature level 14, replaces the message with a copy in `arena` that has no direction marks.
 * Release 3.0 would read the record as an overdue pause that exempts no client. */
void hm_pause_fit_feature(struct hm_pause *pause, uint32_t feature, struct hm_arena *arena);
/* Returns false, and appends the reason to `why`, if the networks or the message are invalid. */
[[nodiscard]] bool hm_pause_is_valid(const struct hm_pause *pause, struct hm_buf *why);
/* Appends the value of a valid pause. */
void hm_pause_write(const struct hm_pause *pause, struct hm_buf *out);
/* Splits an untrusted value into its fields, which point into `value`, without validating the
 * texts. Returns false, with `out` unchanged, if the value is malformed. */
[[nodiscard]] bool hm_pause_parse(struct hm_bytes value, struct hm_pause *out);
/* Returns the pause of an untrusted record. An invalid value gives a zeroed pause, so that no
 * record can reopen its service. */
struct hm_pause hm_pause_read(struct hm_bytes value);
/* Appends the rest of a sentence about the service, which begins with "is paused". */
void hm_pause_describe(const struct hm_pause *pause, struct hm_buf *out);
/* Returns the value of Retry-After at `now_ms` (Unix milliseconds): the seconds until the planned
 * end, and 60 afterward. */
uint64_t hm_pause_retry_seconds(const struct hm_pause *pause, uint64_t now_ms);
