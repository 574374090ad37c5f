/* Compares the result of a round of a key rotation with the keys that other members have loaded. */
#pragma once

#include "modules/commands/setup/key_rotation/rotation_files.h"

/* Checks that this machine can still communicate with the other members when its keys are at
 * `stage`. A machine with a control node checks all members, and any other machine checks the
 * control nodes. Returns false, with their names and the remedy in `error`, if running members
 * would be cut off. Prints a warning about members that cannot be checked. Changes nothing, and
 * takes a few seconds unless all members pass. */
HM_MUST_USE bool hm_rotation_check_peers(const struct hm_rotation *rotation,
                                         const struct hm_key_readers *readers,
                                         enum hm_rotation_stage stage, struct hm_buf *error);
