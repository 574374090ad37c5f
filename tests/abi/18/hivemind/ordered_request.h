/* The envelope of a role request that must follow the earlier requests of the same node, whichever
 * node with the role handles it. The role defines the meaning of the timestamps; the sender only
 * stores and compares them. Nodes use the envelope only for writes to role `store`. Since
 * release 1.1. */
#ifndef HIVEMIND_ORDERED_REQUEST_H
#define HIVEMIND_ORDERED_REQUEST_H

#include <hivemind/codec.h>

#define HM_ORDER_MARKS_MAX 256u

/* clang-format off */
HM_CODEC_MESSAGE(order_mark, "A high-water mark of the acknowledged requests",
    HM_FIELD(u64, scope, "the data that the mark applies to; 0: the mark stands for all evicted marks")
    HM_FIELD(u64, key, "identifies the mark within the scope")
    HM_FIELD(u64, time, "the highest timestamp")
    HM_FIELD(u64, recorded_at, "when the sender of the requests stored the mark, on its monotonic clock"))

HM_CODEC_MESSAGE(ordered_request, "One attempt of a request, or a probe that only obtains a lease",
    HM_FIELD(u64, attempt, "identifies the attempt")
    HM_FIELD(u64, sent_at, "the sender's monotonic clock")
    HM_FIELD(u64, after, "the request must get a later timestamp, to supersede its abandoned attempts")
    HM_FIELD(u64, limit, "the request must get an earlier timestamp; 0: a probe")
    HM_FIELD(u32, body_size, "size of the request, also in a probe")
    HM_LIST(order_mark, marks, HM_ORDER_MARKS_MAX, "the sender's marks; empty in a probe")
    HM_FIELD(rest, body, "the request; empty in a probe"))

HM_CODEC_MESSAGE(ordered_reply, "Response to ordered_request. The status HM_STALE asks for another attempt",
    HM_FIELD(u64, attempt, "copied from the request")
    HM_FIELD(id, node, "the responding node")
    HM_FIELD(u64, limit, "the lease: the limit for the next attempts on this node")
    HM_FIELD(u64, after, "with HM_STALE: as in ordered_request")
    HM_LIST(order_mark, removed, HM_ORDER_MARKS_MAX, "marks to remove, unless they have risen since the request")
    HM_LIST(order_mark, raised, HM_ORDER_MARKS_MAX, "marks to add or to raise")
    HM_FIELD(rest, body, "the response; with HM_STALE: a replacement for the request, or empty"))
/* clang-format on */

#endif
