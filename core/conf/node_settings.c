#include "core/conf/node_settings.h"

static const char *const log_levels[] = {"error", "warn", "info", "debug", NULL};

static const struct hm_conf_key keys[] = {
    {"key_file", HM_CONF_PATH, .required = true,
     .help = "file with the cluster key, created by `hivemind keygen`; it must be owned by the "
             "user that runs the node and have mode 0600"},
    {"token_file", HM_CONF_PATH,
     .help = "file with the join token that admits this node, as `hivemind keygen --cluster` or "
             "`hivemind token create` writes it; not needed with `control.root_key`"},
    {"join", HM_CONF_HOST, HM_CONF_LIST, .live = true,
     .help = "addresses or host names of members to join through; names are resolved on every "
             "retry, and the default port is 9610"},
    {"name", HM_CONF_LABEL, .absent = "the machine's host name",
     .help = "name of the node; must be unique in the cluster (case-insensitive)"},
    {"advertise", HM_CONF_ADDRESS,
     .absent = "the source address of the route to the `join` nodes, or of the default route, with "
               "port 9610; updated when that address changes",
     .help = "address at which other nodes reach this node, over both UDP and TCP"},
    {"roles", HM_CONF_LABEL, HM_CONF_LIST, .required = true,
     .help = "roles of the node; each role is implemented by a module"},
    {"data_dir", HM_CONF_PATH, .absent = "`/var/lib/hivemind/NAME`",
     .help = "directory for the node's state: its ID, journal and announcements"},
    {"user", HM_CONF_LABEL, .absent = "the user that starts the node",
     .help = "user to switch to when started as root; the node keeps only the capability to bind "
             "ports below 1024. This user becomes the owner of the data directory, and must own "
             "the key file"},
    {"socket", HM_CONF_PATH, .absent = "`/run/hivemind/NAME.sock`",
     .help = "path of the control socket, which `hivemind` commands on this machine connect to"},
    {"serve_joins", HM_CONF_FLAG, .fallback = "true", .live = true,
     .help = "whether new nodes can join the cluster through this node"},
    {"restart_grace", HM_CONF_DURATION, .fallback = "30s", .min = 1000, .max = 3600000,
     .live = true,
     .help = "how long this node remains a member, with its services, after it is stopped with "
             "SIGTERM; `hivemind leave` removes it immediately"},
    {"modules", HM_CONF_PATH, HM_CONF_LIST, .absent = "the installation's module directory",
     .help =
         "additional module files, or directories to search for NAME.so; these are searched first"},
    {"middlewares", HM_CONF_LABEL, HM_CONF_LIST, .fallback = "log, auth",
     .help = "modules that process every request to this node, in this order"},
    {"log_level", HM_CONF_CHOICE, .choices = log_levels, .fallback = "info", .live = true,
     .help = "minimum severity of log messages"},
};

const struct hm_conf_schema hm_conf_root_schema = {
    keys, sizeof keys / sizeof *keys,
    "Settings that apply to every node. Modules add their own sections and keys."};
