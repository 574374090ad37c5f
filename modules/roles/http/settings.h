/* The section `http` of a node's configuration. */
#pragma once

#include "modules/roles/http/server/permissions.h"

#include <hivemind/conf.h>

struct hm_http_settings {
    struct hm_addr listen;
    struct hm_http_permissions *permissions; /* owned; NULL: no file with tokens is configured */
};

extern const struct hm_conf_schema hm_http_schema;

/* Checks what the schema cannot express: whether the file with tokens is valid, and whether it is
 * needed. `section` may be NULL. */
void hm_http_settings_check(const struct hm_conf_node *section, const struct hm_conf_node *root,
                            struct hm_conf_errors *errors);
enum hm_status hm_http_settings_read(struct hm_http_settings *settings,
                                     const struct hm_conf_node *section, struct hm_buf *error);
