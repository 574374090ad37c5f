/* The keys of core/sites/site_keys.def in a site file and in JSON. */
#pragma once

#include "core/conf/tree.h"
#include "core/sites/site_options.h"

#include <jansson.h>

/* Parses the keys in the map of a site or a route, without the checks of their rows. Adds an error
 * for a malformed key, and omits that key. The result points into `arena`. Tables are sorted, so
 * that their order in a file is no change. */
struct hm_site_options hm_site_options_read(const struct hm_conf_node *map, bool is_route,
                                            struct hm_arena *arena, struct hm_conf_errors *errors);
/* Returns the value in `map` that has the error of a struct hm_option_error. */
const struct hm_conf_node *hm_site_options_locate(const struct hm_conf_node *map,
                                                  enum hm_site_option option, uint32_t item);

/* Adds the stated keys to a JSON object. */
void hm_site_options_to_json(const struct hm_site_options *options, json_t *object);
/* Appends `separator` and one line of YAML for each stated key. */
void hm_site_options_write(const struct hm_site_options *options, const char *separator,
                           struct hm_buf *out);
/* Appends `before`, and then `value` as a YAML scalar. */
void hm_site_write_scalar(struct hm_buf *out, const char *before, struct hm_bytes value);
