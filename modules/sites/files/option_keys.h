/* The keys of struct hm_site_options in a site file, which sites and routes share. */
#pragma once

#include "core/conf/tree.h"
#include "core/service/site_options.h"

#include <jansson.h>

extern const struct hm_conf_schema hm_site_login_schema;
extern const char *const hm_site_login_choices[];

/* The rows for the schema of a site or a route. */
// clang-format off
#define HM_SITE_OPTION_KEYS \
    {"login", HM_CONF_CHOICE, .choices = hm_site_login_choices, .child = &hm_site_login_schema, \
     .absent = "inherited", .help = "forward authentication, or none"}, \
    {"response_headers", HM_CONF_TEXT, HM_CONF_TABLE, .names = HM_CONF_TEXT, \
     .help = "headers that replace those of the backend; an empty value removes the header"}, \
    {"max_body_size", HM_CONF_SIZE, .absent = "inherited", \
     .help = "largest request body; 0 is unlimited"}, \
    {"timeout", HM_CONF_DURATION, .min = HM_SITE_TIMEOUT_MS_MIN, .max = HM_SITE_TIMEOUT_MS_MAX, \
     .absent = "inherited", .help = "longest silence of a backend"}
// clang-format on

/* Reads the keys from the map of a site or a route, without validating them. The result points into
 * `arena`. */
struct hm_site_options hm_site_options_read(const struct hm_conf_node *map, struct hm_arena *arena);
/* Returns the value in `map` that has the error. The headers must still have the order of `map`. */
const struct hm_conf_node *hm_site_options_locate(const struct hm_conf_node *map,
                                                  enum hm_site_option option, uint32_t header);
/* Sorts the headers in place, so that their order in a file is no change. */
void hm_site_options_sort(struct hm_site_options *options);

/* Adds the stated keys to a JSON object. */
void hm_site_options_to_json(const struct hm_site_options *options, json_t *object);
/* Appends `separator` and one line of YAML for each stated key. */
void hm_site_options_write(const struct hm_site_options *options, const char *separator,
                           struct hm_buf *out);
/* Appends `before`, and then `value` as a YAML scalar. */
void hm_site_write_scalar(struct hm_buf *out, const char *before, struct hm_bytes value);
