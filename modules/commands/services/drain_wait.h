/* The option --wait of drain. */
#pragma once

#include "modules/commands/services/change_effect.h"

#define HM_KEY_DRAIN_WAIT 0x2f3
#define HM_OPTION_DRAIN_WAIT                                                                  \
    {"wait", HM_KEY_DRAIN_WAIT, "TIME", OPTION_ARG_OPTIONAL,                                  \
     "Wait up to TIME (default: 60s) until no nginx node has a connection to the instances. " \
     "Otherwise exit with code 1; the drain is not undone"}

/* For the `check` function of a command: exits with a usage error if TIME is invalid, or was given
 * as an argument. */
void hm_drain_wait_check_option(const struct hm_invocation *invocation, struct argp_state *state);

/* Like hm_change_request for a drain with the option, but also waits for nginx's connections.
 * Returns the exit code. */
[[nodiscard]] int hm_drain_and_wait(struct hm_invocation *invocation,
                                    const struct hm_message *request,
                                    struct hm_change_effect *effect, const char *subject);
