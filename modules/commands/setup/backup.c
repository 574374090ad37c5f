/* `hivemind backup`: runs the daily backup (modules/commands/setup/backup.sh) now. */
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/script_runner.h"

#include <unistd.h>

static int run_backup(struct hm_invocation *invocation)
{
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
    .doc = "Run the daily backup now. Run this command as root on a control node. It saves the "
           "control plane, the root key, the encrypted secrets of nginx, the rows of all datasets "
           "and the Hivemind packages to "
           "/var/backups/hivemind. If /etc/hivemind/backup.conf sets COPY_TO, the backup is also "
           "copied to that destination.\vThe backup does not contain the cluster key; anyone with "
           "both keys controls the cluster. To restore "
           "the backup, run `hivemind restore`. To save only the control plane to a file, run "
           "`hivemind control backup FILE`.",
    .is_local = true,
    .run = run_backup,
};
