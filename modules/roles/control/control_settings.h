/* The `control` section of the configuration. */
#pragma once

#include <hivemind/conf.h>

extern const struct hm_conf_schema hm_control_schema;
/* The hook `check` of the role. */
void hm_control_settings_check(const struct hm_conf_node *section, const struct hm_conf_node *root,
                               struct hm_conf_errors *errors);
