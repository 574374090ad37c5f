/* The protocol of the store role: its request numbers and its messages. A message is tagged with
 * its kind and its size, so that a later release can add formats to the files and the records. */
#pragma once

#include <hivemind/codec.h>

#include "modules/roles/store/messages.def"

#define HM_STORE_ROLE "store"
/* One record per dataset, whose value is a `dataset` message. */
#define HM_STORE_SCOPE "store.datasets"

/* The core and other modules use some of these numbers, so the numbers must not change. */
enum hm_store_request {
    /* body: store_write; the reply is JSON, as for the next three requests. */
    HM_STORE_REQUEST_WRITE = 1,
    HM_STORE_REQUEST_READ, /* body: store_read */
    /* store_manage; without a body, removes one of the receiver's replicas that is not the last */
    HM_STORE_REQUEST_MANAGE,
    HM_STORE_REQUEST_STATUS, /* no body, or store_manage to select one dataset */
    HM_STORE_REQUEST_PUSH,   /* body: store_push; the reply is sent when the changes are on disk */
    HM_STORE_REQUEST_PULL,   /* body: store_pull; the reply is store_pulled */
    /* An untagged store_forward: a client's request that a node passes on to a replica. The number
     * before this one is retired. */
    HM_STORE_FORWARDED_READ = HM_STORE_REQUEST_PULL + 2,
    HM_STORE_FORWARDED_MANAGE,
    /* An untagged store_ordered_write; the reply is an untagged store_receipt. */
    HM_STORE_ORDERED_WRITE,
    /* A store_write in an ordered_request, from a node without the role. */
    HM_STORE_REMOTE_WRITE,
};

/* store_change.what */
enum hm_store_change_kind { HM_STORE_PUT = 1, HM_STORE_PATCH, HM_STORE_DELETE, HM_STORE_APPEND };
/* Concurrent patches can merge into a row beyond the limits of a write, and even of a response. An
 * export reads such a row in parts, and an import merges the parts. Both use values that have no
 * effect in release 2.1, whose replicas therefore return whole rows and refuse to exceed a limit.
 */

/* store_read.max_count without `last`: a list ends after the first part of such a row. The response
 * then has the key "after_field", whose value is the `after` of a single read of the next part. */
#define HM_STORE_READ_IN_PARTS UINT32_MAX
/* store_change.behind of a patch without `by`: the patch is a further part of a row. */
#define HM_STORE_MERGE "merge"

/* store_manage.what */
enum hm_store_manage_kind { HM_STORE_CREATE = 1, HM_STORE_DROP, HM_STORE_ADD, HM_STORE_REMOVE };

/* `hivemind store restore` uses three values that have no effect in release 3.0. The first is
 * store_manage.node of a create: the new dataset's id in hexadecimal. */

/* store_manage.node of a drop: fail with HM_EXISTS if the drop would delete a replica's file. */
#define HM_STORE_ONLY_IF_GONE "only-if-gone"
/* store_manage.what of a status request: respond as hm_store_report_details does. */
#define HM_STORE_DETAILS 255

/* The tag and the struct of each tagged message. Tags are never reused. */
#define HM_STORE_MESSAGES(X) \
    X(260, dataset)          \
    X(261, store_row)        \
    X(262, store_vector)     \
    X(263, store_push)       \
    X(264, store_pull)       \
    X(265, store_pulled)     \
    X(266, store_write)      \
    X(267, store_read)       \
    X(268, store_manage)

enum hm_store_kind {
#define HM_STORE_KIND(tag, name) HM_KIND_##name = (tag),
    HM_STORE_MESSAGES(HM_STORE_KIND)
#undef HM_STORE_KIND
};

/* A message of any kind. `kind` selects the member of the union. */
struct hm_store_message {
    enum hm_store_kind kind;
    union {
#define HM_STORE_MEMBER(tag, name) struct hm_##name name;
        HM_STORE_MESSAGES(HM_STORE_MEMBER)
#undef HM_STORE_MEMBER
    };
};

/* Builds a message from its name and fields: `HM_STORE_MSG(store_read, .single = true)`. */
#define HM_STORE_MSG(name, ...) \
    ((struct hm_store_message){.kind = HM_KIND_##name, .name = {__VA_ARGS__}})

/* Appends the tag, the size and the body of a message. Asserts that lists are within their limits.
 */
void hm_store_encode(struct hm_buf *out, const struct hm_store_message *message);
/* Decodes the next message of any kind from untrusted bytes. Lists are allocated in `arena`; texts
 * and bytes point into the input. On HM_BAD_BYTES, `out` is unchanged. */
HM_MUST_USE enum hm_status hm_store_decode_next(struct hm_reader *in, struct hm_arena *arena,
                                                struct hm_store_message *out);
/* Like hm_store_decode_next, but `bytes` must be exactly one message of this kind. */
HM_MUST_USE enum hm_status hm_store_decode(struct hm_bytes bytes, enum hm_store_kind kind,
                                           struct hm_arena *arena, struct hm_store_message *out);
