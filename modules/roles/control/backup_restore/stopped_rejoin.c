#include "modules/roles/control/backup_restore/stopped_rejoin.h"

#include "core/node/runtime/data_directory.h"
#include "modules/roles/control/backup_restore/locked_directory.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool has_journal(const struct hm_locked_directory *directory)
{
    return HM_FIND(directory->files, directory->file_count, file,
                   strncmp(file->name, "journal-", 8) == 0) != NULL;
}

/* Returns true if the node last knew itself as the only control node. */
static bool is_only_control_node(const struct hm_locked_directory *directory)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity identity;
    const struct hm_disk_file *file = HM_FIND(directory->files, directory->file_count, one,
                                              strcmp(one->name, HM_NODE_IDENTITY_FILE) == 0);
    return file && hm_data_get_identity(file->content, &arena, &identity) &&
           !HM_FIND(identity.controls, identity.controls_count, control,
                    !hm_addr_equal(&control->addr, &identity.addr));
}

static bool is_confirmed(const struct hm_node_location *location,
                         const struct hm_invocation *invocation)
{
    if (!hm_invocation_option(invocation, 'y')) {
        fprintf(invocation->options.json ? stderr : stdout,
                "Node %s is stopped. Its control data will be moved to a quarantine directory, and "
                "the node will join as a new member at its next start. That requires another "
                "control node with a quorum, or the restore of a backup.\n",
                location->name.text);
    }
    return hm_prompt_confirm(invocation);
}

/* `quarantine` is the directory that received the control data, or NULL if there was no data. */
static void print_result(const struct hm_node_location *location, const char *quarantine, bool json)
{
    if (json) {
        hm_json_print(json_pack("{s:b, s:s?}", "rejoins", true, "quarantine", quarantine));
        return;
    }
    if (quarantine) {
        printf("moved the control data to %s\n", quarantine);
    }
    printf("node %s has no control data, and will join as a new member at its next start\n",
           location->name.text);
}

int hm_rejoin_stopped_node(const struct hm_node_location *location,
                           const struct hm_invocation *invocation)
{
    const char *path = (const char *)location->data.data;
    if (access(path, F_OK) != 0) {
        hm_print_error("cannot access the data directory %s of node %s: run the command as root, "
                       "or select the node's configuration with --config",
                       path, location->name.text);
        return EXIT_FAILED;
    }
    HM_LOCAL(hm_locked_directory, directory);
    HM_LOCAL(hm_buf, quarantine);
    struct hm_buf error = {0};
    enum hm_status status = hm_locked_directory_open(&directory, path, &error);
    if (status == HM_OK && has_journal(&directory)) {
        if (is_only_control_node(&directory) && !hm_invocation_option(invocation, 'f')) {
            hm_print_error("cannot rejoin: node %s knows no other control node, so it has the only "
                           "copy of the control data. To upgrade the node, restore a backup with "
                           "`hivemind control restore --replace`. If you have restored the cluster "
                           "on another machine, use --force",
                           location->name.text);
            return EXIT_FAILED;
        }
        if (!is_confirmed(location, invocation)) {
            return EXIT_FAILED;
        }
        status = hm_locked_directory_quarantine(&directory, &quarantine, &error);
    }
    if (!hm_succeeded_or_report(status, &error)) {
        return EXIT_FAILED;
    }
    print_result(location, quarantine.size ? hm_buf_text(&quarantine) : NULL,
                 invocation->options.json);
    return EXIT_OK;
}
