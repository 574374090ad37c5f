/* Step that restores the control plane from a backup, before the node starts. */
#include "core/io/disk/disk.h"
#include "modules/commands/setup/steps.h"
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
