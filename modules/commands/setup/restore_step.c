/* Steps that restore the control plane and the node's files from a backup, before the node starts.
 */
#include "core/io/disk/disk.h"
#include "core/node/control/restore.h"
#include "modules/commands/setup/steps.h"
#include "modules/lib/installer/data_files.h"
#include "modules/lib/installer/role_secrets.h"
#include "modules/lib/installer/service_readiness.h"
#include "modules/roles/control/backup_restore/control_restore.h"

#include <stdio.h>
#include <string.h>

static struct hm_restore_target describe_target(const struct hm_setup_plan *plan,
                                                struct hm_name names[HM_NODE_ROLES_MAX])
{
    struct hm_restore_target target = {.directory = (const char *)plan->location.data.data,
                                       .root = plan->settings.root,
                                       .name = plan->name,
                                       .addr = plan->own,
                                       .roles = names,
                                       .role_count = hm_setup_list_roles(plan, names),
                                       .key = plan->request->key,
                                       .has_rotated_keys = plan->request->has_rotated_keys,
                                       .replaces = plan->request->replaces,
                                       .root_key = plan->request->root_key};
    if (!target.addr.port) {
        target.addr.port = HM_DAEMON_PORT;
    }
    return target;
}

int hm_setup_check_restore(const struct hm_setup_plan *plan)
{
    struct hm_name names[HM_NODE_ROLES_MAX];
    if (!plan->request->backup || plan->votes) {
        return EXIT_OK;
    }
    struct hm_restore_target target = describe_target(plan, names);
    return hm_restore_check(&target, plan->request->backup);
}

/* Restores into the data directory. A node that has lost its data and waits for a cluster is
 * stopped for that. */
static int restore_backup(struct hm_setup_steps *steps, const char *directory)
{
    const struct hm_setup_plan *plan = steps->plan;
    struct hm_name names[HM_NODE_ROLES_MAX];
    struct hm_restore_target target = describe_target(plan, names);
    int code = plan->systemd && plan->configured ? hm_setup_stop_unit(HM_SETUP_UNIT) : EXIT_OK;
    HM_LOCAL(hm_buf, notes);
    if (code == EXIT_OK) {
        code = hm_restore_into(&target, plan->request->backup, NULL, &notes);
    }
    if (code == EXIT_OK) {
        char *replace = strstr(plan->request->resume_command, " --replace");
        if (replace) { /* the command that resumes the setup must not restore again */
            const char *behind = replace + strlen(" --replace");
            memmove(replace, behind, strlen(behind) + 1);
        }
        hm_setup_print(steps, "restored the cluster into %s (log index %llu)", directory,
                       (unsigned long long)hm_state_view(plan->request->backup->state)->index);
        fputs(hm_buf_text(&notes), stdout);
    }
    return code;
}

int hm_setup_step_restore(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    const char *directory = (const char *)plan->location.data.data;
    struct hm_buf error = {0};
    int code = EXIT_OK;
    if (!plan->request->backup) {
        return EXIT_OK;
    }
    if (plan->votes) { /* the node is a voter of this cluster; the plan has verified that */
        printf("  kept %s, which already contains this cluster's data; use --replace to overwrite "
               "it\n",
               directory);
    } else {
        code = restore_backup(steps, directory);
    }
    if (code == EXIT_OK &&
        !hm_succeeded_or_report(hm_disk_change_owner(directory, steps->uid, steps->gid, &error),
                                &error)) {
        code = EXIT_FAILED;
    }
    return code;
}

/* The node reads its secrets only when it starts, and overwrites the file with those in memory. */
static enum hm_status stop_node(const struct hm_setup_plan *plan, struct hm_buf *error)
{
    if (plan->systemd && plan->configured && hm_setup_stop_unit(HM_SETUP_UNIT) != EXIT_OK) {
        hm_buf_append_text(error, "the node cannot be stopped. Stop the node");
        return HM_BUSY;
    }
    if (!plan->systemd && hm_setup_node_runs(plan)) {
        hm_buf_append_text(error, "the node is running. Stop the node");
        return HM_BUSY;
    }
    return HM_OK;
}

/* A failure is only a warning, because unsigned zones work without the secrets. */
static void restore_dns_secrets(struct hm_setup_steps *steps, const char *directory)
{
    const struct hm_setup *request = steps->plan->request;
    HM_LOCAL(hm_buf, error);
    HM_AUTO(hm_role_secrets_wipe) struct hm_buf secrets = {};
    enum hm_status status =
        hm_role_secrets_merge(HM_DNS_SECRETS_FILE, directory, request->backup_directory,
                              request->backup_key, &secrets, &error);
    if (status == HM_OK) {
        status = stop_node(steps->plan, &error);
    }
    if (status == HM_OK) {
        status = hm_setup_replace_data_file(directory, HM_DNS_SECRETS_FILE, hm_buf_view(&secrets),
                                            &error);
    }
    if (status == HM_OK) {
        hm_setup_print(steps, "restored the secrets that decrypt the DNSSEC and TSIG keys");
    } else if (status != HM_NOT_FOUND) {
        hm_print_error("warning: the secrets that decrypt the DNSSEC and TSIG keys were not "
                       "restored: %s. Then repeat this command",
                       hm_buf_text(&error));
    }
}

static bool restore_host_file(const char *directory, const char *file, struct hm_bytes content)
{
    HM_LOCAL(hm_buf, present);
    struct hm_buf error = {0};
    return content.size == 0 || hm_setup_read_data_file(directory, file, &present) ||
           hm_succeeded_or_report(hm_setup_replace_data_file(directory, file, content, &error),
                                  &error);
}

int hm_setup_step_data_files(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_setup_former_machine *former = &plan->request->former;
    const char *directory = (const char *)plan->location.data.data;
    if (plan->request->backup_key && plan->roles & HM_SETUP_DNS) {
        restore_dns_secrets(steps, directory);
    }
    if (plan->cluster != 0 || !(plan->roles & HM_SETUP_HOST)) {
        return EXIT_OK;
    }
    /* The drains come first, so that an interruption cannot publish a drained instance. */
    return restore_host_file(directory, HM_RESTORE_DRAINS, former->drains) &&
                   restore_host_file(directory, HM_RESTORE_ANNOUNCEMENTS, former->announcements)
               ? EXIT_OK
               : EXIT_FAILED;
}
