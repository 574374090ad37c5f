/* Parses single-file configurations for tests. */
#pragma once

#include "core/conf/parser.h"

/* On failure `out` is unchanged. Free the result with hm_conf_free. Not inline, or gcc warns of
 * `out` where a test asserts that this succeeds. */
__attribute__((noinline, unused)) HM_MUST_USE static enum hm_status
hm_conf_parse(const struct hm_conf_schema *schema, const char *file, struct hm_bytes text,
              struct hm_conf_errors *errors, struct hm_conf **out)
{
    struct hm_conf *conf = hm_conf_new(schema, HM_CONF_STRICT);
    hm_conf_add(conf, file, text, errors);
    enum hm_status status = hm_conf_finish(conf, errors);
    if (status != HM_OK) {
        hm_conf_free(conf);
        return status;
    }
    *out = conf;
    return HM_OK;
}
