/* Generates nginx's configuration files for a machine's setup. */
#pragma once

#include "modules/lib/installer/plan.h"

/* Each function appends the content of a file, without the first line, which hm_generated_file_seal
 * writes. */
void hm_setup_write_nginx_node(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_nginx_sites(const struct hm_setup_plan *plan, struct hm_buf *out);
/* The body of the generated server without its names, for the operator's own `server` blocks. */
void hm_setup_write_nginx_snippet(const struct hm_setup_plan *plan, struct hm_buf *out);

/* Returns the nginx node's name, NAME-nginx. A long name is truncated, and a hash keeps it
 * unique. */
struct hm_name hm_setup_name_nginx(const struct hm_setup_plan *plan);
/* Reads the zones from the file that an earlier run wrote for nginx, and returns their count.
 * `zones` then points into `names`. Both have room for HM_SETUP_ZONES_MAX. */
size_t hm_setup_read_nginx_zones(char names[][HM_DOMAIN_MAX + 1], const char **zones);
