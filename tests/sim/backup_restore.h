/* Makes and restores backups like the commands, between nodes and disks of the simulator. */
#pragma once

#include "core/wire/message.h"
#include "tests/sim/disk.h"

/* Requests the next piece of a control node's log. Returns false if there is no response. */
typedef bool sim_fetch_piece(void *context, const struct hm_backup_query *query,
                             struct hm_buf *reply);
/* Backs up the event log only. Returns false if the node provides no backup. */
bool sim_back_up(sim_fetch_piece *fetch_piece, void *context, struct hm_buf *out);

struct sim_restored {
    uint64_t index; /* index of the last event in the backup */
    uint64_t members_position;
};

/* Writes the disk from which the control node `self` starts with this backup and a new key. Sets
 * `self->id`. On error, fails the run and returns false. */
bool sim_restore(struct sim_world *world, struct hm_bytes file, struct hm_member *self,
                 struct sim_disk *disk, struct sim_restored *out);
