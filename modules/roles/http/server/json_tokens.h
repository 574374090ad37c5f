/* Reads JSON (RFC 8259) into a tree of request parameters. jansson validates and decodes the text;
 * this file adds the positions that errors report, which jansson does not keep. */
#pragma once

#include "core/conf/parser.h"

/* Adds the members of the JSON object `text` to `conf`, and reports invalid parameters in `errors`.
 * `source` names the text in these errors. json_loadb must have accepted `text` as an object. */
void hm_http_add_json(struct hm_conf *conf, const char *source, struct hm_bytes text,
                      struct hm_conf_errors *errors);
