/* Quotes values for configuration files that a program writes. */
#pragma once

#include "core/base/bytes.h"

enum hm_conf_syntax { HM_CONF_YAML, HM_CONF_NGINX };

/* Appends `text`, in double quotes unless every reader takes the plain text as the same string; in
 * YAML, null, no and 1e3 need quotes. `text` must have no control characters except tabs and line
 * ends. */
void hm_conf_put_value(enum hm_conf_syntax syntax, const char *text, struct hm_buf *out);
/* Appends `value` as hm_conf_put_value does, between two texts that are not quoted. */
void hm_conf_put_between(struct hm_buf *out, enum hm_conf_syntax syntax, const char *before,
                         const char *value, const char *after);
