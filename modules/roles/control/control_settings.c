#include "modules/roles/control/control_settings.h"

static const struct hm_conf_key keys[] = {
    {"bootstrap", HM_CONF_FLAG, .fallback = "no",
     .help = "allow this node to bootstrap a cluster when its data directory is empty and a "
             "majority of the control nodes in `join` is reachable (immediately if `join` is not "
             "set); can be set on all control nodes, which then agree on one cluster"},
    {"root_key", HM_CONF_PATH,
     .help = "file with the private root key, from `hivemind keygen --cluster DIR`; a node with "
             "this key needs no token. Default: the node fetches the key from a control node when "
             "it is promoted, and stores it in its data directory"},
    {"voters", HM_CONF_INTEGER, .fallback = "3", .min = 1, .max = 15,
     .help = "number of voting control nodes; must be odd. Additional control nodes are learners, "
             "which replace voters that are removed"},
    {"removal_brake", HM_CONF_DURATION, .fallback = "30s", .min = 1000, .max = 3600000,
     .help = "how long the instances of failed hosts stay in DNS, marked as suspect, when three or "
             "more hosts that run more than half of a service fail within 10 s; the leader's "
             "setting applies"},
    {"unresponsive_grace", HM_CONF_DURATION, .fallback = "8s", .min = 0, .max = 600000,
     .help = "how long a node that does not respond, such as a paused virtual machine, remains a "
             "member after its failure is detected; its instances are only a last resort "
             "meanwhile. A node whose process has crashed is removed immediately, and so is every "
             "node with 0s. The leader's setting applies"},
};

const struct hm_conf_schema hm_control_schema = {
    keys, sizeof keys / sizeof *keys, "The control plane, which commits changes by quorum."};

void hm_control_settings_check(const struct hm_conf_node *section, const struct hm_conf_node *,
                               struct hm_conf_errors *errors)
{
    const struct hm_conf_node *voters = section ? hm_conf_get(section, "voters") : NULL;
    if (voters && voters->integer % 2 == 0) {
        hm_conf_error(errors, &voters->origin,
                      "voters is %d, but must be an odd number: an even number tolerates no more "
                      "failures than the next lower odd number",
                      (int)voters->integer);
    }
}
