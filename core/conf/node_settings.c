#include "core/conf/node_settings.h"

static const char *const log_levels[] = {"error", "warn", "info", "debug", NULL};

static const struct hm_conf_key keys[] = {
    {"key_file", HM_CONF_PATH, .required = true,
     .help = "the file with the cluster key, as `hivemind keygen` writes it; it belongs to the "
             "user that runs the node, with mode 0600"},
    {"token_file", HM_CONF_PATH,
     .help =
         "a file with a join token, by which a secure cluster lets in a node that has a new key, "
         "as one in a container without a lasting disk"},
    {"join", HM_CONF_HOST, HM_CONF_LIST, .live = true,
     .help = "members to join through, resolved at every retry; the port is 9610 unless written"},
    {"name", HM_CONF_LABEL, .absent = "the machine's host name",
     .help = "the node's name, unique in the cluster without regard to case"},
    {"advertise", HM_CONF_ADDRESS,
     .absent = "the source address towards the others under `join`, or of the default route, port "
               "9610; followed when it changes",
     .help = "the one address, for UDP and TCP, at which others reach this node"},
    {"roles", HM_CONF_LABEL, HM_CONF_LIST, .required = true,
     .help = "what the node performs; each role is a module"},
    {"data_dir", HM_CONF_PATH, .absent = "`/var/lib/hivemind/NAME`",
     .help = "the directory of the node's state: its id, journal and announcements"},
    {"user", HM_CONF_LABEL, .absent = "whoever starts it",
     .help = "started as root, the node becomes this user at once, and keeps nothing but the right "
             "to listen at ports below 1024; its data directory is given to that user, the key "
             "file has to be that user's"},
    {"socket", HM_CONF_PATH, .absent = "`/run/hivemind/NAME.sock`",
     .help = "the control socket, for the `hivemind` commands on this machine"},
    {"serve_joins", HM_CONF_FLAG, .fallback = "true", .live = true,
     .help = "whether joiners may ask this node to bring them in"},
    {"restart_grace", HM_CONF_DURATION, .fallback = "30s", .min = 1000, .max = 3600000,
     .live = true,
     .help = "how long this node stays a member, with all that it serves, when it is stopped "
             "(SIGTERM) and does not come back; `hivemind leave` takes it out at once"},
    {"modules", HM_CONF_PATH, HM_CONF_LIST, .absent = "the directory of the installation",
     .help = "further directories to search for NAME.so, and further module files; searched first"},
    {"middlewares", HM_CONF_LABEL, HM_CONF_LIST, .fallback = "log, auth",
     .help = "modules that every request to this node passes, in this order"},
    {"log_level", HM_CONF_CHOICE, .choices = log_levels, .fallback = "info", .live = true,
     .help = "the least severe line that is logged"},
};

const struct hm_conf_schema hm_conf_root_schema = {
    keys, sizeof keys / sizeof *keys,
    "What every node has. Sections and further keys come from its modules."};
