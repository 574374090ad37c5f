/* Steps that create this machine's user, cluster key, bootstrap marker and configuration. */
#include "core/io/disk/key_file.h"
#include "core/io/machine/program.h"
#include "core/io/os/process.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/config_generator.h"
#include "modules/commands/setup/script_runner.h"
#include "modules/commands/setup/steps.h"
#include "modules/lib/installer/node_keys.h"
#include "modules/roles/control/backup_restore/control_restore.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRAM_MS 10000

static int report_failure(enum hm_status status, struct hm_buf *error)
{
    (void)hm_succeeded_or_report(status, error);
    return hm_status_exit_code(status);
}

/* ---- user ---- */

/* Creates the daemon's user, unless the package has done so. Other installations have a file for
 * systemd-sysusers. */
int hm_setup_step_user(struct hm_setup_steps *steps)
{
    const char *const make[] = {"systemd-sysusers", NULL};
    struct hm_buf error = {0};
    enum hm_status status = hm_process_find_user(HM_SETUP_USER, &steps->uid, &steps->gid, &error);
    if (status != HM_OK && hm_program_succeeds(make, PROGRAM_MS)) {
        hm_buf_clear(&error);
        status = hm_process_find_user(HM_SETUP_USER, &steps->uid, &steps->gid, &error);
        if (status == HM_OK) {
            hm_setup_print(steps, "created user " HM_SETUP_USER);
        }
    }
    if (status != HM_OK) {
        hm_buf_append_text(&error, ". Create the user with:\n"
                                   "  useradd --system --user-group --home-dir /var/lib/hivemind "
                                   "--shell /usr/sbin/nologin " HM_SETUP_USER);
    }
    return report_failure(status, &error);
}

/* ---- cluster key ---- */

/* Generates the keys of a new cluster, and writes the root key. It is written before the cluster
 * key, which would be useless without it. */
static enum hm_status generate_keys(struct hm_setup_steps *steps, struct hm_key *key,
                                    struct hm_buf *error)
{
    HM_LOCAL(hm_root_key, root);
    char text[HM_ROOT_KEY_TEXT_BYTES];
    const char *name = steps->plan->name.text;
    hm_key_generate_cluster(key, &root);
    hm_root_key_format(&root, text);
    enum hm_status status =
        hm_setup_write_data_file(name, HM_NODE_ROOT_KEY_FILE, hm_bytes_of_text(text), error);
    if (status == HM_OK) {
        hm_setup_print(steps, "wrote /var/lib/hivemind/%s/" HM_NODE_ROOT_KEY_FILE, name);
    }
    hm_wipe(text, sizeof text);
    return status;
}

/* A new cluster can use an existing cluster key only together with its root key. */
static enum hm_status check_root_key(const struct hm_setup_plan *plan, const struct hm_key *key,
                                     struct hm_buf *error)
{
    HM_LOCAL(hm_root_key, root);
    if (hm_restore_find_root_key((const char *)plan->location.data.data, key, &root)) {
        return HM_OK;
    }
    hm_buf_printf(error,
                  "cannot create a cluster with the existing " HM_SETUP_KEY
                  ": its root key is not in %s/" HM_NODE_ROOT_KEY_FILE
                  ". Copy the root key there, or run `mv " HM_SETUP_KEY " " HM_SETUP_KEY
                  ".old` to get new keys, then run this command again",
                  (const char *)plan->location.data.data);
    return HM_NOT_FOUND;
}

static enum hm_status write_key(struct hm_setup_steps *steps, struct hm_buf *error)
{
    const struct hm_key *supplied_key = steps->plan->request->key;
    const struct hm_file_owner owner = {steps->uid, steps->gid, 0600};
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    char text[HM_KEY_TEXT_BYTES];
    enum hm_status status = HM_OK;
    if (supplied_key) {
        key = *supplied_key;
    } else {
        status = generate_keys(steps, &key, error);
    }
    hm_key_format(&key, text);
    if (status == HM_OK) {
        status = hm_file_write(HM_SETUP_KEY, hm_bytes_of_text(text), &owner, false, error);
    }
    if (status == HM_OK) {
        hm_setup_print(steps, "wrote " HM_SETUP_KEY);
    }
    hm_wipe(text, sizeof text);
    return status;
}

/* Checks that an existing key file has the cluster's key and belongs to the daemon's user. */
static enum hm_status check_key(struct hm_setup_steps *steps, struct hm_buf *error)
{
    const struct hm_key *supplied_key = steps->plan->request->key;
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    struct stat about;
    enum hm_status status = hm_key_file_read(HM_SETUP_KEY, &key, error);
    if (status != HM_OK) {
        return status;
    }
    hm_buf_clear(error);
    if (supplied_key && memcmp(supplied_key->bytes, key.bytes, sizeof key.bytes) != 0) {
        hm_buf_printf(error,
                      HM_SETUP_KEY " is the key of another cluster (fingerprint %08x, expected "
                                   "%08x). Move the file away, then run this command again:\n"
                                   "  mv " HM_SETUP_KEY " " HM_SETUP_KEY ".old",
                      hm_key_id(&key), hm_key_id(supplied_key));
        status = HM_EXISTS;
    } else if (stat(HM_SETUP_KEY, &about) == 0 && about.st_uid != steps->uid) {
        if (chown(HM_SETUP_KEY, steps->uid, steps->gid) == 0) {
            hm_setup_print(steps, "changed the owner of " HM_SETUP_KEY " to " HM_SETUP_USER);
        } else {
            hm_buf_printf(error,
                          "cannot change the owner of " HM_SETUP_KEY " to " HM_SETUP_USER ": %s",
                          strerror(errno));
            status = HM_DENIED;
        }
    }
    if (status == HM_OK && !steps->plan->configured && hm_setup_bootstraps(steps->plan)) {
        status = check_root_key(steps->plan, &key, error);
    }
    return status;
}

/* Refuses to generate a key for a machine that is a member: it needs the key of its cluster. */
static enum hm_status refuse_new_key(const struct hm_setup_plan *plan, struct hm_buf *error)
{
    const char *from = plan->settings.join_count ? plan->settings.join[0] : "MEMBER";
    hm_buf_printf(
        error,
        "the cluster key " HM_SETUP_KEY
        " is missing, but node %s is a member of a cluster. Copy the key from another member, then "
        "run this command again:\n"
        "  scp root@%.*s:" HM_SETUP_KEY " " HM_SETUP_KEY "\n"
        "%sOnly if there is no other member, generate new keys:\n"
        "  hivemind keygen --cluster /root/new-keys && cp /root/new-keys/cluster.key " HM_SETUP_KEY
        " && install -o " HM_SETUP_USER
        " -m 600 /root/new-keys/root.key %s/  # overwrites the root key of this node",
        plan->name.text, (int)strcspn(from, ":"), from,
        plan->configured
            ? ""
            : "If a restore was interrupted, repeat the restore with its --key option.\n",
        (const char *)plan->location.data.data);
    return HM_NOT_FOUND;
}

int hm_setup_step_key(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    struct hm_buf error = {0};
    bool key_exists = access(HM_SETUP_KEY, F_OK) == 0;
    bool needed = plan->cluster != 0 || plan->settings.join_count > 0;
    enum hm_status status;
    if (key_exists) {
        status = check_key(steps, &error);
    } else if (needed && !plan->request->key) {
        status = refuse_new_key(plan, &error);
    } else {
        status = write_key(steps, &error);
    }
    return report_failure(status, &error);
}

/* ---- configuration ---- */

/* Writes the file of `hivemind role`, unless it contains manual edits. */
static int put_more_roles(struct hm_setup_steps *steps, const struct hm_buf *text)
{
    const char *path = HM_SETUP_MORE_ROLES;
    const char *const find_other_lines[] = {"grep", "-qsvE", "^(#|roles: \\[)", path, NULL};
    struct hm_buf error = {0};
    if (hm_program_succeeds(find_other_lines, PROGRAM_MS)) {
        hm_print_error(
            "cannot update %s: it contains manual edits. Move them to another file in the "
            "same directory",
            path);
        return EXIT_FAILED;
    }
    enum hm_status status =
        hm_file_write(path, hm_buf_view(text), &hm_setup_root_file, true, &error);
    if (status == HM_OK) {
        hm_setup_print(steps, "wrote %s", path);
    }
    return report_failure(status, &error);
}

int hm_setup_step_configuration(struct hm_setup_steps *steps)
{
    HM_LOCAL(hm_buf, text);
    struct hm_buf error = {0};
    HM_LOCAL(hm_setup_file, file);
    bool returns = steps->plan->is_rejoining;
    hm_setup_write_more_roles(steps->plan, &text);
    if (text.size) {
        return put_more_roles(steps, &text);
    }
    if ((steps->plan->configured && !returns) || !hm_setup_has_daemon(steps->plan)) {
        return EXIT_OK;
    }
    if (hm_setup_bootstraps(steps->plan)) {
        int code =
            report_failure(hm_setup_write_data_file(steps->plan->name.text, HM_NODE_BOOTSTRAP_FILE,
                                                    (struct hm_bytes){0}, &error),
                           &error);
        if (code != EXIT_OK) {
            return code;
        }
    }
    if (returns) {
        hm_setup_write_join(steps->plan, &text);
    } else {
        hm_setup_write_node(steps->plan, &text);
    }
    return hm_setup_write_file(steps, returns ? HM_SETUP_JOIN_FILE : HM_SETUP_FILE, &text, &file);
}

int hm_setup_step_service(struct hm_setup_steps *steps)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_setup_file, file);
    hm_setup_write_nginx_service(steps->plan, &text);
    return text.size ? hm_setup_write_file(steps, HM_SETUP_NGINX_SERVICE, &text, &file) : EXIT_OK;
}

void hm_setup_withdraw_service(struct hm_setup_steps *steps)
{
    const struct hm_nginx_install *nginx = &steps->plan->nginx;
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_setup_file, file);
    bool has_node = nginx->is_member || access(nginx->files.node, F_OK) == 0;
    if (has_node || hm_generated_file_check(HM_SETUP_NGINX_SERVICE, (struct hm_bytes){0}) !=
                        HM_GENERATED_STALE) {
        return;
    }
    /* The file remains, so that the next run and `hivemind doctor` find the unfinished setup. */
    hm_buf_append_text(&text, "# The setup of nginx did not finish.\nservices: []\n");
    if (hm_setup_write_file(steps, HM_SETUP_NGINX_SERVICE, &text, &file) == EXIT_OK) {
        hm_setup_reload_node(steps->plan);
    }
}

/* ---- capabilities ---- */

int hm_setup_step_permissions(struct hm_setup_steps *steps)
{
    HM_LOCAL(hm_buf, path);
    hm_script_path("role", &path);
    const char *const give[] = {hm_buf_text(&path), "rights", NULL};
    if (steps->plan->systemd && steps->plan->roles & HM_SETUP_VIP &&
        access(HM_SETUP_VIP_RIGHTS, F_OK) != 0 && hm_program_succeeds(give, PROGRAM_MS)) {
        hm_setup_print(steps, "wrote " HM_SETUP_VIP_RIGHTS);
    }
    return EXIT_OK;
}
