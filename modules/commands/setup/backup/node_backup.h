/* The part of the daily backup that concerns this machine's nodes: the state, the root key, the
 * secrets of the roles, and the file `machine`. */
#pragma once

/* Returns false if this machine is set up, and none of its nodes has role control. */
[[nodiscard]] bool hm_node_backup_needs_state(void);

/* Updates the backup in `directory`, an absolute path whose lock the caller holds. On a control
 * node, the caller has written the state to control.new, which becomes control.backup. The backup
 * of another cluster is first moved to DIRECTORY-CLUSTER. The file `origin` gets NODE-CLUSTER.
 * Warnings go to standard output. Returns the exit code, after printing the reason of a failure;
 * the other parts are still saved. */
[[nodiscard]] int hm_node_backup_save(const char *directory);
