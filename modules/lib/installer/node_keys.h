/* The keys of this machine's nodes, and other files in their data directories. */
#pragma once

#include "modules/lib/installer/step_actions.h"

/* Reads the seed of the node key in a data directory. Returns HM_NOT_FOUND if there is none, and
 * other errors with a message in `error`. */
enum hm_status hm_setup_read_node_key(const char *directory, struct hm_key *out,
                                      struct hm_buf *error);
/* Makes the node's user the owner of the data directory of node `name`, and writes a file there.
 * Follows no symlink that this user may have created. On failure, `error` has a message. */
enum hm_status hm_setup_write_data_file(const char *name, const char *file, struct hm_bytes content,
                                        struct hm_buf *error);

/* Writes the daemon's node key and the token's endorsement. This precedes the cluster key and the
 * configuration, with which `hivemind join` would resume without a token. Returns the exit code. */
int hm_setup_step_node_key(struct hm_setup_steps *steps);
/* Writes the nginx node's key, and an endorsement signed by the daemon or, without a daemon, by the
 * token. Returns the exit code. */
int hm_setup_give_nginx_key(const struct hm_setup_plan *plan);
/* Adds the secrets from the backup's directory to those of the nginx node, whose data directory
 * must exist. Returns true if the node's file has changed; the node reads the file only when it
 * starts. A failure is only a warning, because the sites work without the secrets. */
bool hm_setup_restore_nginx_secrets(const struct hm_setup_plan *plan);
