/* `hivemind role` and `hivemind forget`: a shell script (systemd/role) does the work. */
#include "core/cli/cli.h"
#include "core/cli/node_place.h"
#include "core/cli/read_settings.h"
#include "core/cli/setup.h"

#include <stdlib.h>
#include <unistd.h>

/* $HIVEMIND_ROLES has a line for each role that the configuration names: "vip FILE:LINE". */
static void tell_places(void)
{
    const struct hm_loader none = {0};
    HM_LOCAL(hm_settings, settings);
    HM_LOCAL(hm_buf, places);
    HM_LOCAL(hm_buf, socket);
    hm_settings_peek(HM_SETUP_FILE, &none, &settings);
    for (const struct hm_conf_node *role = hm_conf_first(settings.root, "roles"); role;
         role = role->next) {
        hm_buf_printf(&places, "%s %s:%u\n", role->text, role->origin.file, role->origin.line);
    }
    setenv("HIVEMIND_ROLES", hm_buf_text(&places), 1);
    hm_place_find_control(HM_SETUP_FILE, &socket);
    if (access((const char *)socket.data, F_OK) == 0) { /* other nodes may run here, too */
        setenv("HIVEMIND_SOCKET", (const char *)socket.data, 0);
    }
}

static int run_role(struct hm_given *given)
{
    tell_places();
    return hm_become_script("role", given->command->name, given->words);
}

static const struct hm_command list = {
    .name = "list",
    .help = "list the roles, and who has them",
    .alone = true,
    .run = run_role,
};
static const struct hm_command add = {
    .name = "add",
    .words = "ROLE..",
    .help = "give this machine's node a role",
    .doc =
        "Give the node of this machine more roles, and restart it. They are written to "
        "/etc/hivemind/conf.d/roles.yaml, and the unit gets the rights that they need.\vA control "
        "node waits with its restart while another voter is silent. A role that needs settings is "
        "refused, with what is missing. In a secure cluster a control node allows the roles to "
        "itself; elsewhere the command prints the `hivemind allow` that they need.",
    .alone = true,
    .example = "vip store",
    .run = run_role,
};
static const struct hm_command remove_role = {
    .name = "remove",
    .words = "ROLE..",
    .help = "take a role from this machine's node",
    .doc = "Take roles that `hivemind role add` has added from the node of this machine, and "
           "restart it. Of a role in another file the command says where it stands.",
    .alone = true,
    .example = "vip",
    .run = run_role,
};

static const struct hm_command *const verbs[] = {&list, &add, &remove_role, NULL};

const struct hm_command hm_command_role = {
    .name = "role",
    .words = "COMMAND",
    .help = "what the nodes do: list, add and remove roles",
    .doc = "Roles are what a node does: control, dns, host, http, names, store, vip and others.",
    .verbs = verbs,
};

const struct hm_command hm_command_forget = {
    .name = "forget",
    .words = "NAME",
    .help = "end the reports about a machine that is gone for good",
    .doc =
        "Tell the cluster that the machine NAME, which has failed, is not missed: neither the page "
        "nor `hivemind services` lists it and its services as down any more. Otherwise they do so "
        "for a day.",
    .alone = true,
    .example = "srv-3",
    .run = run_role,
};
