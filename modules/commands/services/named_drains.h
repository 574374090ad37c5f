/* The instances of this host that are drained by name. An `undrain` without a name ends only the
 * drain of the machine, so these instances stay drained. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

#define HM_KEY_UNDRAIN_ALL 0x2f2
#define HM_OPTION_UNDRAIN_ALL \
    {"all", HM_KEY_UNDRAIN_ALL, 0, 0, "End the drain of the machine, and also the drains by name"}

/* A zeroed struct is an empty list. */
struct hm_named_drains {
    bool is_machine_drained;
    struct hm_change_instance *selectors;
    size_t count;
};

/* Queries the node. The list stays empty if the query fails. */
void hm_named_drains_fetch(struct hm_named_drains *drains, struct hm_client *client);
/* Returns true if a listed instance of this host is among the drains. */
[[nodiscard]] bool hm_named_drains_include(const struct hm_named_drains *drains,
                                           const struct hm_instance_view *instance);
/* Prints a line for each instance to standard error, with the command that ends its drain. */
void hm_named_drains_print(const struct hm_named_drains *drains);
void hm_named_drains_fini(struct hm_named_drains *drains);
