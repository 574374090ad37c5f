/* The steps of a setup. Each one determines what is missing, does it, and prints a line; existing
 * parts print nothing. */
#pragma once

#include "modules/lib/installer/step_actions.h"

/* Each step returns the exit code, after printing the reason of a failure. The first one checks
 * that no other node on this machine has the port, before any file is written. */
int hm_setup_step_port(struct hm_setup_steps *steps);
/* Refuses an installation in a directory in which systemd does not find the units. */
int hm_setup_step_prefix(struct hm_setup_steps *steps);
int hm_setup_step_user(struct hm_setup_steps *steps);
/* Restores the backup, if there is one and an earlier run has not restored it. This precedes the
 * key step: with only the old key, `init` would bootstrap a new cluster that the lost cluster's
 * hosts mistake for their own. */
int hm_setup_step_restore(struct hm_setup_steps *steps);
/* Restores the secrets of role dns, and the announcements of a machine that joins again. */
int hm_setup_step_data_files(struct hm_setup_steps *steps);
int hm_setup_step_key(struct hm_setup_steps *steps);
/* Writes the bootstrap marker first, then the configuration. A configuration without data
 * therefore means that the data was lost, and such a machine does not bootstrap another cluster. */
int hm_setup_step_configuration(struct hm_setup_steps *steps);
/* Registers nginx as a service of this machine. */
int hm_setup_step_service(struct hm_setup_steps *steps);
/* Undoes hm_setup_step_service after a failure, unless nginx has a node from an earlier setup. */
void hm_setup_withdraw_service(struct hm_setup_steps *steps);
/* Grants the unit the capabilities that role vip needs. */
int hm_setup_step_permissions(struct hm_setup_steps *steps);
int hm_setup_step_node(struct hm_setup_steps *steps);
/* Runs the steps that bundled modules have registered for a stage, until one fails. */
int hm_setup_run_stage(struct hm_setup_steps *steps, enum hm_setup_stage stage);
/* Runs the setup steps of the modules whose roles the node has. */
int hm_setup_step_modules(struct hm_setup_steps *steps);
/* Checks, before any step changes the machine, that the backup (if any) can be restored. Returns
 * the exit code, after printing the reason of a failure. */
int hm_setup_check_restore(const struct hm_setup_plan *plan);
/* Prints the result after the last step. */
void hm_setup_print_result(const struct hm_setup_steps *steps);

/* ---- functions for the steps ---- */

/* Enables the daily backup, unless its timer is masked. A failure is printed and otherwise ignored.
 * Returns true if the timer was disabled before. */
bool hm_setup_start_backups(void);
/* Disables the daily backup. A failure is
 * printed and otherwise ignored. */
void hm_setup_stop_backups(void);

/* Makes the daemon reload its configuration, if it runs. A failure is printed and otherwise
 * ignored. */
void hm_setup_reload_node(const struct hm_setup_plan *plan);

/* Writes the nginx blocks of the services in the configuration, with `hivemind reload`. A service
 * that fails is printed, and makes only a restore fail. Returns the exit code. */
int hm_setup_derive_blocks(const struct hm_setup_plan *plan);

/* Returns true if this program is installed under a prefix other than /usr and /usr/local, and
 * appends the prefix to `out`, quoted for the shell. */
bool hm_setup_find_custom_prefix(struct hm_buf *out);

/* Stops a unit, if systemd knows it. Returns the exit code. */
int hm_setup_stop_unit(const char *name);
