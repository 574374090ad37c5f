/* Runs the queries of modules/lib/instance_changes/change_review.h for a command. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/instance_changes/change_review.h"

#define HM_KEY_FORCE_CHANGE 0x2f1
#define HM_OPTION_FORCE_CHANGE                                                                  \
    {"force", HM_KEY_FORCE_CHANGE, 0, 0,                                                        \
     "Proceed even if a service, site or route becomes unavailable, because the traffic split " \
     "lists none of its other instances"}

/* Records this host's instances of `service` before the change. If this query or a later query
 * fails, nothing is printed, and the losses are unknown. No function in this file invalidates the
 * client's last reply. */
void hm_change_effect_begin(struct hm_change_effect *effect, struct hm_client *client,
                            const struct hm_name *service);
/* Returns true, after printing an error, if `request` needs the option HM_KEY_FORCE_CHANGE, and the
 * command does not have that option. See hm_change_effect_start_forecast. */
[[nodiscard]] bool hm_change_is_refused(struct hm_invocation *invocation,
                                        struct hm_change_effect *effect,
                                        const struct hm_message *request, bool edits_config);
/* Determines the losses after the node has answered `request`, an announce or change_instance
 * message, with `report`. A further call replaces the results. */
void hm_change_effect_measure(struct hm_change_effect *effect, struct hm_client *client,
                              const struct hm_message *request,
                              const struct hm_change_report *report);
/* Prints a warning for each loss, and an error for the outage of a split. Returns the exit code. */
[[nodiscard]] int hm_change_effect_report(const struct hm_change_effect *effect);
