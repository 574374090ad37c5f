/* Traffic splits: the percentages of a service's requests that nginx sends to the instances with
 * certain tags. A split is one record, which only control nodes can write. Its key is the service's
 * name in lower case, and its value has one line TAG=PERCENT for each tag. */
#pragma once

#include "core/wire/message.h"

#define HM_SCOPE_SPLITS "control.splits"

#define HM_SPLIT_TAGS_MAX 16u
/* The longest wait for the nginx nodes; less than the minute after which a request is dropped. */
#define HM_SPLIT_WAIT_MS_MAX 45000u

/* Requests to the role `control`. */
enum hm_split_request {
    /* Body: the line "SERVICE WAIT_MS", followed by the new value, which is empty to end the split.
     * Returns the JSON of PUT /splits/{name} after the commit, when every nginx applies the split
     * or WAIT_MS have passed. The word "force" after WAIT_MS permits versions that disagree on
     * the protocol (split_protocols.h). */
    HM_SPLIT_REQUEST_SET = 1,
    HM_SPLIT_REQUEST_LIST, /* returns the JSON of GET /splits */
    /* Body: the key of a record. Returns its value, which is empty if there is no split. Only
     * `announce` of release 3.0 sends this request. */
    HM_SPLIT_REQUEST_GET,
};

struct hm_split_share {
    struct hm_name tag;
    uint32_t percent; /* 0 .. 100 */
};

/* A zeroed struct means that the service has no split. */
struct hm_split {
    struct hm_split_share shares[HM_SPLIT_TAGS_MAX]; /* with distinct tags */
    uint32_t count;
};

/* Adds the share "TAG=PERCENT"; the last equals sign separates the two parts. Returns false, with
 * the split unchanged, and appends the reason to `why` if the share is invalid. */
HM_MUST_USE bool hm_split_add(struct hm_split *split, struct hm_bytes share, struct hm_buf *why);
/* Returns true if the split is empty or its shares add up to 100. Otherwise appends the reason to
 * `why`. */
HM_MUST_USE bool hm_split_is_complete(const struct hm_split *split, struct hm_buf *why);

/* Parses the untrusted value of a record. Returns false, with `out` empty, and appends the reason
 * to `why` if the value is invalid. `why` may be NULL. */
bool hm_split_read(struct hm_bytes value, struct hm_split *out, struct hm_buf *why);
/* Appends the value of the split's record. */
void hm_split_write(const struct hm_split *split, struct hm_buf *out);
/* Appends the shares as the quoted arguments of `hivemind split`, such as "v1=90 v2=10". */
void hm_split_describe(const struct hm_split *split, struct hm_buf *out);
/* Appends the shell command that gives a service this split, or ends its split. */
void hm_split_write_command(const char *service, const struct hm_split *split, bool is_forced,
                            struct hm_buf *out);

/* Returns true if the split is not empty, and lists none of an instance's tags. */
bool hm_split_excludes(const struct hm_split *split, const struct hm_label *tags, uint32_t count);
/* Returns true if an instance with these tags belongs to the share. Letter case matters. */
bool hm_split_share_includes(const struct hm_split_share *share, const struct hm_label *tags,
                             uint32_t count);
