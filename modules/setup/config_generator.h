/* Generates the files of a machine's setup. */
#pragma once

#include "modules/setup/plan.h"

/* Each function appends the content of a file, without the first line, which hm_made_file_seal
 * writes. */
void hm_setup_write_node(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_more_roles(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_join(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_nginx_node(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_nginx_sites(const struct hm_setup_plan *plan, struct hm_buf *out);
/* The body of the generated server without its names, for the operator's own `server` blocks. */
void hm_setup_write_nginx_snippet(const struct hm_setup_plan *plan, struct hm_buf *out);
/* Appends nothing if this machine lacks nginx or role host. */
void hm_setup_write_nginx_service(const struct hm_setup_plan *plan, struct hm_buf *out);
/* Returns the nginx node's name, NAME-nginx. A long name is truncated, and a hash keeps it
 * unique. */
struct hm_name hm_setup_name_nginx(const struct hm_setup_plan *plan);
