#include "modules/commands/nginx/secrets_backup.h"

#include "core/io/disk/key_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/installer/role_secrets.h"

#include <string.h>

static int run_backup(struct hm_cli *cli)
{
    const char *directory = hm_cli_arg(cli, 0);
    HM_AUTO(hm_key_wipe) struct hm_key key = {};
    HM_LOCAL(hm_buf, error);
    enum hm_status status = hm_key_file_read(HM_SETUP_KEY, &key, &error);
    if (status == HM_OK) {
        hm_buf_clear(&error); /* the warning about a key rotation */
        status = hm_role_secrets_save(HM_NGINX_SECRETS_FILE, HM_NGINX_NODE_DATA, directory, &key,
                                      &error);
    }
    if (status != HM_OK) {
        return hm_cli_error(cli, status, "cannot back up the secrets of nginx: %s",
                            error.size ? hm_buf_text(&error)
                                       : HM_NGINX_SECRETS_PATH
                                " does not exist. Run this command on a machine whose nginx "
                                "serves the cluster's certificates");
    }
    hm_cli_print(cli, "saved the secrets of nginx in %s, encrypted with the cluster key",
                 directory);
    hm_cli_json_object(cli, nullptr);
    hm_cli_json_text(cli, "directory", directory, strlen(directory));
    hm_cli_json_close(cli);
    return EXIT_OK;
}

const struct hm_cli_command hm_https_backup_command = {
    .name = "backup",
    .arguments = "DIRECTORY",
    .help = "save the secrets that decrypt the private keys (as root, where nginx runs)",
    .doc = "Save the secrets with which nginx decrypts the private CAs and the certificates. The "
           "file in DIRECTORY is encrypted with the cluster key, and keeps its earlier secrets. "
           "`hivemind backup` writes the same file, and `hivemind restore` installs the secrets.",
    .example = "/var/backups/hivemind",
    .run = run_backup,
};
