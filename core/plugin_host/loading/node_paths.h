/* Name, address, data directory and control socket of a node, from its configuration or the
 * defaults. */
#pragma once

#include "core/plugin_host/loading/settings_reader.h"

struct hm_node_location {
    struct hm_name name;
    struct hm_addr advertise; /* with a port; none: it is not configured */
    struct hm_buf data;       /* the data directory; both paths are NUL-terminated */
    struct hm_buf control;
};

/* Format of the shell command that moves a directory's content to DIRECTORY.old; pass the path
 * three times. The directory itself may be a mount point, which cannot be renamed. */
#define HM_QUARANTINE "mkdir -pm 700 %s.old && mv --backup=t %s/* %s.old"

/* Predicts the address, without a port, that a node will select (core/io/daemon/address_monitor.c).
 * `last` is the node's previous address, which is considered if this machine still has it, or
 * NULL. `family` is 4, 6, or 0 for any. */
struct hm_addr hm_node_paths_address(const char *const *join, size_t join_count,
                                     const struct hm_addr *last, uint8_t family);
/* Determines a node's name, address and paths. Returns HM_BAD_CONFIG, with a message in `error`,
 * if there is no valid name or `advertise` conflicts with the addresses in `join`. */
HM_MUST_USE enum hm_status hm_node_paths_find(const struct hm_settings *settings,
                                              struct hm_node_location *out, struct hm_buf *error);
/* Returns HM_BAD_CONFIG, with a message in `error`, if the node that last ran with this file
 * used another data directory, because its name or `data_dir` has changed. This happens when one
 * machine's file is copied to all machines, or after a move to a larger disk; each affected node
 * would lose its vote. */
HM_MUST_USE enum hm_status hm_node_paths_check_name(const char *file,
                                                    const struct hm_settings *settings,
                                                    const struct hm_node_location *location,
                                                    struct hm_buf *error);
/* Records in the locked data directory that the node runs with this file, for
 * hm_node_paths_check_name. */
void hm_node_paths_save_config_path(const struct hm_node_location *location, const char *file);
/* Appends the NUL-terminated path of the control socket of the system node that uses this file.
 * The default is in /run/hivemind, regardless of the calling user. */
void hm_node_paths_find_control(const char *file, struct hm_buf *out);
void hm_node_paths_fini(struct hm_node_location *location);
