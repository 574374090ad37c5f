/* The option --wait-healthy of announce and undrain. */
#pragma once

#include "modules/commands/services/change_effect.h"
#include "modules/commands/services/named_drains.h"

#define HM_KEY_WAIT_HEALTHY 0x2f0
#define HM_OPTION_WAIT_HEALTHY                                                             \
    {"wait-healthy", HM_KEY_WAIT_HEALTHY, "TIME", OPTION_ARG_OPTIONAL,                     \
     "Wait up to TIME (default: 60s) until the instance is healthy and all DNS and nginx " \
     "nodes serve it. Otherwise exit with code 1; the change is not undone"}

/* For the `check` function of a command with the option: exits with a usage error if TIME is
 * invalid. */
void hm_health_wait_check_option(const struct hm_invocation *invocation, struct argp_state *state);

/* Like hm_change_print, for a command with the option. If the option was given, first waits until
 * the instances of `request` receive traffic, and replaces `reply` with the final response.
 * The wait omits the instances in `skipped`. Measures `effect`, which must have begun before the
 * change, once the listed instances match `intent`. That message is `request` together with any
 * settings that the configuration has supplied. Returns the exit code. */
int hm_health_wait_and_print(struct hm_invocation *invocation, const struct hm_message *request,
                             const struct hm_message *intent, struct hm_message *reply,
                             struct hm_change_effect *effect, const struct hm_named_drains *skipped,
                             const char *subject, const char *what);
