/* The message for changes of the configuration that a reload cannot apply. */
#pragma once

/* Prints the list `keys` to stderr, and the command that restarts the node of `file`, if the file's
 * path determines its systemd unit. */
void hm_print_restart_keys(const char *file, const char *keys);
