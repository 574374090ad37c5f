/* Stores the port histories, so that a restart of the node does not return a lost port to its old
 * service. */
#pragma once

struct hm_host;

/* Reads the file. Call this only during the module's start. */
void hm_port_history_file_load(struct hm_host *host);
/* Restores the history of each service whose comparison is due, and ends that comparison. Does not
 * change a service without a valid entry. */
void hm_port_history_file_restore(struct hm_host *host);
/* Writes the file, unless its content would be the same. */
void hm_port_history_file_save(struct hm_host *host);
