/* Finds the services and sites that a command makes unavailable by changing the instances of this
 * host. The result is advice, because other hosts can change at the same time. */
#pragma once

#include "core/cli/framework/cli.h"

/* A zeroed struct is an unknown effect. */
struct hm_change_effect {
    struct hm_name service; /* empty: all services of this host */
    bool knows_before;
    struct hm_instances_reply before; /* this host's instances */
    struct hm_arena arena;
    bool mixes_protocols; /* the result of hm_setting_warnings_print */
    /* The results of hm_change_effect_measure. */
    struct hm_instances_reply after;
    struct hm_arena after_arena;
    json_t *losses;         /* see hm_show_losses; NULL: unknown */
    struct hm_buf warnings; /* one line for each loss */
};

/* Records this host's instances of `service` before the change. If this query or a later query
 * fails, nothing is printed, and the losses are unknown. No function in this file invalidates the
 * client's last reply. */
void hm_change_effect_begin(struct hm_change_effect *effect, struct hm_client *client,
                            const struct hm_name *service);
/* Determines the losses after the node has answered `request`, an announce or change_instance
 * message, with `report`. A further call replaces the results. */
void hm_change_effect_measure(struct hm_change_effect *effect, struct hm_client *client,
                              const struct hm_message *request,
                              const struct hm_change_report *report);
/* Prints a warning for each loss. */
void hm_change_effect_warn(const struct hm_change_effect *effect);
void hm_change_effect_fini(struct hm_change_effect *effect);

/* Returns the instances that `request` changes, as the service, port and address of the result. */
struct hm_change_instance hm_change_selector(const struct hm_message *request,
                                             const struct hm_change_report *report);
/* Returns true if the port and the address of a selector match the instance. */
bool hm_change_selects(const struct hm_change_instance *selector,
                       const struct hm_instance_view *instance);
