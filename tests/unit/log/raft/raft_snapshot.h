/* Takes a snapshot of a Raft engine's state machine, with the same steps as a log participant
 * (core/log/participant.c). */
#pragma once

#include "core/log/raft/raft.h"

/* Passes the snapshot to `use`: hm_raft_compact or hm_raft_serve. */
static inline enum hm_status
raft_snapshot_of(struct hm_raft *raft, uint64_t index, struct hm_bytes state,
                 enum hm_status (*use)(struct hm_raft *raft, struct hm_buf *snapshot))
{
    struct hm_buf begun = {0};
    struct hm_buf snapshot = {0};
    hm_buf_append(&snapshot, state.data, state.size);
    enum hm_status status = hm_raft_begin_snapshot(raft, index, &begun);
    status = status == HM_OK ? hm_raft_end_snapshot(&begun, &snapshot) : status;
    status = status == HM_OK ? use(raft, &snapshot) : status;
    hm_buf_fini(&begun);
    hm_buf_fini(&snapshot);
    return status;
}
