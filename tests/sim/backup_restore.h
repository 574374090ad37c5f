/* Makes and restores backups like the commands, between nodes and disks of the simulator. */
#pragma once

#include "core/wire/message.h"
#include "tests/sim/disk.h"

/* Asks a control node for the next piece of its log; false: there was no answer. */
typedef bool sim_ask_piece(void *context, const struct hm_backup_query *query,
                           struct hm_buf *reply);
/* There is the event log alone. False: the node hands out none. */
bool sim_back_up(sim_ask_piece *ask, void *context, struct hm_buf *out);

struct sim_restored {
    uint64_t index; /* of the last event in the backup */
    uint64_t members_position;
};

/* Writes the disk of a control node that is to start from this backup as `self`, with a new key.
 * Sets `self->id`. False, and the world has failed: it cannot. */
bool sim_restore(struct sim_world *world, struct hm_bytes file, struct hm_member *self,
                 struct sim_disk *disk, struct sim_restored *out);
