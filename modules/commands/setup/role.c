/* `hivemind role`: a shell script (role.sh) does the work. */
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "modules/commands/setup/script_runner.h"
#include "modules/commands/setup/setup.h"

#include <stdlib.h>
#include <unistd.h>

/* Sets the script's environment. $HIVEMIND_ROLES has one line per configured role, such as "vip
 * FILE:LINE". */
static void export_environment(void)
{
    const struct hm_loader none = {0};
    HM_LOCAL(hm_settings, settings);
    HM_LOCAL(hm_buf, origins);
    HM_LOCAL(hm_buf, socket);
    hm_settings_peek(HM_SETUP_FILE, &none, &settings);
    for (const struct hm_conf_node *role = hm_conf_first(settings.root, "roles"); role;
         role = role->next) {
        hm_buf_printf(&origins, "%s %s:%u\n", role->text, role->origin.file, role->origin.line);
    }
    setenv("HIVEMIND_ROLES", hm_buf_text(&origins), 1);
    hm_node_paths_find_control(HM_SETUP_FILE, &socket);
    if (access((const char *)socket.data, F_OK) == 0) { /* other nodes may run here, too */
        setenv("HIVEMIND_SOCKET", (const char *)socket.data, 0);
    }
}

static int run_role(struct hm_invocation *invocation)
{
    export_environment();
    return hm_become_script("role", invocation->command->name, invocation->words);
}

static const struct hm_command list = {
    .name = "list",
    .help = "list the roles and the nodes that have them",
    .is_local = true,
    .run = run_role,
};
static const struct hm_command add = {
    .name = "add",
    .words = "ROLE..",
    .help = "add roles to this machine's node",
    .doc = "Add roles to this machine's node and restart it. The roles are written to "
           "/etc/hivemind/conf.d/roles.yaml, and the systemd unit is granted the privileges that "
           "they need.\vA control node delays its restart while another voter is unreachable. If a "
           "role lacks required settings, the command fails and lists them. A "
           "control node authorizes its own new roles; on other nodes, the command prints the "
           "`hivemind allow` command to run.",
    .is_local = true,
    .example = "vip store",
    .run = run_role,
};
static const struct hm_command remove_role = {
    .name = "remove",
    .words = "ROLE..",
    .help = "remove roles from this machine's node",
    .doc = "Remove roles that were added with `hivemind role add` from this machine's node, and "
           "restart it. If a role is set in another file, the command prints the file and line.",
    .is_local = true,
    .example = "vip",
    .run = run_role,
};

static const struct hm_command *const verbs[] = {&list, &add, &remove_role, NULL};

const struct hm_command hm_command_role = {
    .name = "role",
    .words = "COMMAND",
    .help = "list, add and remove node roles",
    .doc = "Manage roles, which determine what a node does: control, dns, host, http, names, "
           "store, vip and others.",
    .verbs = verbs,
};
