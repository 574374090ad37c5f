/* Name, address, data directory and control socket of a node, from its configuration or the
 * defaults. */
#pragma once

#include "core/cli/read_settings.h"

struct hm_place_of_node {
    struct hm_name name;
    struct hm_addr advertise; /* with a port; none: it is not configured */
    struct hm_buf data;       /* both paths end with a 0 byte */
    struct hm_buf control;
};

/* The format of a command that puts aside what a directory has. It takes its path three times. A
 * mount point, such as the volume of a container, cannot be renamed. */
#define HM_PUT_ASIDE "mkdir -pm 700 %s.old && mv --backup=t %s/* %s.old"

/* Predicts the address that a node will choose (core/io/follow_address.c), without a port. `last`:
 * where it was reached last, which counts if this machine still has it; NULL: unknown. `family`: 4
 * or 6; 0: any. */
struct hm_addr hm_place_address(const char *const *join, size_t join_count,
                                const struct hm_addr *last, uint8_t family);
/* HM_BAD_CONFIG, with a sentence in `error`: there is no valid name, or `advertise` does not fit
 * the addresses under `join`. */
HM_MUST_USE enum hm_status hm_place_find(const struct hm_settings *settings,
                                         struct hm_place_of_node *out, struct hm_buf *error);
/* HM_BAD_CONFIG, with a sentence in `error`: the node that last ran with this file had its data in
 * another directory, because its name or the key `data_dir` has changed. That happens when the file
 * of one machine is copied to all, or for a larger disk: each would lose its vote. */
HM_MUST_USE enum hm_status hm_place_check_name(const char *file, const struct hm_settings *settings,
                                               const struct hm_place_of_node *place,
                                               struct hm_buf *error);
/* Notes in the locked data directory that the node runs with this file, for hm_place_check_name. */
void hm_place_keep_file(const struct hm_place_of_node *place, const char *file);
/* Appends the path, with a 0 byte, where commands find the control socket of the node that the
 * machine runs with this file. Its default is in /run/hivemind, whoever asks. */
void hm_place_find_control(const char *file, struct hm_buf *out);
void hm_place_fini(struct hm_place_of_node *place);
