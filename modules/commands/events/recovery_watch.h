/* Detects a restore or a recovery of the control plane. The restored state can list failed hosts as
 * members, so that their services seem to work until the leader has checked all members. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* A zeroed struct is a valid watch. */
struct hm_recovery_watch {
    uint64_t epoch;        /* the highest epoch so far; 0: none yet */
    bool is_unverified;    /* the leader has not confirmed the members of this epoch yet */
    hm_ms uncertain_until; /* hosts that the restored state lacks are still rejoining */
};

/* Notes an epoch of the event log. */
void hm_recovery_watch_note_epoch(struct hm_recovery_watch *watch, uint64_t epoch);
/* Queries the node, and after a recovery also the leader. Returns true if alerts may end, and false
 * if a query fails. Does not invalidate the client's last reply. */
bool hm_recovery_watch_poll(struct hm_recovery_watch *watch, struct hm_client *client);
