/* The private state of the subsystem `event_log`. */
#pragma once

#include "core/node/control/event_log.h"

/* A zeroed struct is a valid initial state. */
struct hm_event_log {
    bool was_leader;
    bool start_is_submitted; /* this node has submitted its start to the log */
    bool start_is_accepted;  /* the log has accepted the latest submission of the start */
    hm_ms submit_start_at;   /* when to submit the start, or to retry */
    bool refused;        /* the log has rejected the start; only the first rejection is logged */
    uint64_t commit;     /* sum of the commit indexes that were last written to disk */
    hm_ms commit_at;     /* when to write the commit index; 0: it has not changed */
    hm_ms silent_at;     /* when to send a join if the membership is still unconfirmed */
    hm_ms slice_at;      /* the time of the turn of the event loop in which `slice_work` was done */
    uint64_t slice_work; /* entries applied, plus the events that they have emitted */
};
