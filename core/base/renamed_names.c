#include "core/base/renamed_names.h"

#include <string.h>

#define RENAMED(old, new) "'" old "' was renamed to '" new "' in Hivemind 1.0"

#define COMMAND(group, old, new) \
    HM_RENAMED_COMMAND, group, old, new, RENAMED(group " " old, group " " new)
#define OPTION(command, old, new) HM_RENAMED_OPTION, command, old, new, RENAMED(old, new)
#define KEY(old, new)             HM_RENAMED_KEY, "", old, new, RENAMED(old, new)
#define VARIABLE(old, new)        HM_RENAMED_VARIABLE, "", old, new, RENAMED("$" old, "$" new)
#define TOPIC(old, new) HM_RENAMED_TOPIC, "", old, new, "the help topic " RENAMED(old, new)
#define EVENT_KIND(old, new)                                                                     \
    HM_RENAMED_EVENT_KIND, "", old, new,                                                         \
        "the event kind '" old                                                                   \
        "' was removed in Hivemind 2.0: use '" new "', which reports "                           \
                                                   "every critical problem; see `hivemind help " \
                                                   "alerts`"
#define SITE_RULE(kind, scope, old, new) \
    kind, scope, old, new, "'" old "' was removed in Hivemind 2.0: " HM_SITE_FILE_ADVICE

/* Text after a macro continues the message of that row. */
static const struct hm_renamed table[] = {
    {COMMAND("control", "found", "bootstrap")},
    {COMMAND("dns", "roll", "rollover")},
    {COMMAND("https", "account", "account rotate") ", and --new was removed"},

    {OPTION("announce", "--inside", "--internal")},
    {OPTION("announce", "--take", "--take-over")},
    {SITE_RULE(HM_RENAMED_OPTION, "announce", "--allow-from", "")},
    {SITE_RULE(HM_RENAMED_OPTION, "announce", "--public", "")},
    {SITE_RULE(HM_RENAMED_OPTION, "announce", "--redirect", "")},
    {SITE_RULE(HM_RENAMED_OPTION, "announce", "--route", "")},
    {OPTION("dns key export", "--for", "--server-type")},
    {OPTION("dns rollover", "--trusted", "--skip-ds-check")},
    {OPTION("store create", "--copies", "--replicas")},
    {OPTION("store set", "--for", "--ttl")},

    {KEY("copies", "acks")},
    {KEY("data", "data_dir")},
    {KEY("every", "interval")},
    {KEY("for", "ttl")},
    {KEY("key", "key_file")},
    {KEY("least", "min")},
    {KEY("most", "max")},
    {KEY("roll", "key_lifetime")},
    {SITE_RULE(HM_RENAMED_KEY, "", "routes", "vhosts")}, /* of a service */
    {KEY("supervisor", "autoscaler")},
    {KEY("token", "token_file")},

    {VARIABLE("hivemind_account", "hivemind_acme_thumbprint")},
    {VARIABLE("hivemind_proof", "hivemind_acme_response")},

    {TOPIC("data-centres", "multi-datacenter")},
    {TOPIC("devices", "lite-client")},
    {TOPIC("floating-addresses", "vip")},
    {TOPIC("founding", "bootstrap")},
    {TOPIC("intruders", "security")},
    {TOPIC("ip-allowlists", "declared-sites")},
    {TOPIC("path-routing", "declared-sites")},
    {TOPIC("redirects", "declared-sites")},
    {TOPIC("new-release", "upgrade")},
    {TOPIC("own-events", "custom-events")},
    {TOPIC("three-servers", "three-node-cluster")},

    {EVENT_KIND("service_down", "problem_started")},
    {EVENT_KIND("service_up", "problem_ended")},
    {EVENT_KIND("site_available", "problem_ended")},
    {EVENT_KIND("site_unavailable", "problem_started")},
};

const struct hm_renamed *hm_renamed_find(enum hm_renamed_kind kind, const char *scope,
                                         struct hm_bytes old_name)
{
    return HM_FIND(table, HM_COUNT(table), row,
                   row->kind == kind && strcmp(row->scope, scope) == 0 &&
                       hm_bytes_equal(old_name, hm_bytes_of_text(row->old_name)));
}
