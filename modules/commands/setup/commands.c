#include "modules/commands/setup/commands.h"

static const struct hm_command *const commands[] = {
    &hm_command_init,
    &hm_command_join,
    &hm_command_role,
    &hm_command_dev,
    &hm_command_keygen,
    &hm_command_leave,
    &hm_command_forget,
    &hm_command_backup,
    &hm_command_restore,
    &hm_command_rotate_keys,
    NULL,
};

const struct hm_commands hm_setup_commands = {.abi = HM_ABI, .internal = commands};
