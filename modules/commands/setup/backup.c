/* `hivemind backup`: runs the daily backup (modules/commands/setup/backup.sh) now. */
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/backup/node_backup.h"
#include "modules/commands/setup/script_runner.h"

#include <unistd.h>

enum { KEY_NEEDS_STATE = 0x500, KEY_SAVE_NODE };

/* The steps of the script. */
static const struct argp_option options[] = {
    {"needs-state", KEY_NEEDS_STATE, NULL, OPTION_HIDDEN,
     "Exit with code 0 if this machine's backup must contain the control plane"},
    {"save-node", KEY_SAVE_NODE, "DIR", OPTION_HIDDEN,
     "Save the keys and the configuration, and keep DIR/control.new"},
    {0},
};

static int run_backup(struct hm_invocation *invocation)
{
    if (hm_invocation_option(invocation, KEY_NEEDS_STATE)) {
        return hm_node_backup_needs_state() ? EXIT_OK : EXIT_NOT_FOUND;
    }
    if (hm_invocation_option(invocation, KEY_SAVE_NODE)) {
        return hm_node_backup_save(hm_invocation_option(invocation, KEY_SAVE_NODE));
    }
    if (geteuid() != 0) {
        hm_print_error("cannot back up the cluster: only root can write to /var/backups/hivemind. "
                       "Run:\n  sudo hivemind backup");
        return EXIT_FAILED;
    }
    return hm_become_script("backup", "now", invocation->words);
}

const struct hm_command hm_command_backup = {
    .name = "backup",
    .help = "run the daily backup now",
    .doc = "Run the daily backup now, as root. The command saves this machine's configuration and "
           "the secrets of DNS and nginx to /var/backups/hivemind, encrypted with the cluster key. "
           "On a control node, it also saves the control plane, the root key, the rows of all "
           "datasets and the Hivemind packages. If /etc/hivemind/backup.conf sets COPY_TO, the "
           "backup is also copied to that destination.\vThe backup does not contain the cluster "
           "key; anyone with both keys controls the cluster. To restore the backup, run `hivemind "
           "restore`, or `hivemind join --restore` on the replacement of a machine. To save only "
           "the control plane to a file, run `hivemind control backup FILE`.",
    .is_local = true,
    .options = options,
    .run = run_backup,
};
