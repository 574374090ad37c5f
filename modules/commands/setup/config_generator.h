/* Generates the daemon's configuration files for a machine's setup. */
#pragma once

#include "modules/lib/installer/plan.h"

/* Each function appends the content of a file, without the first line, which hm_generated_file_seal
 * writes. */
void hm_setup_write_node(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_more_roles(const struct hm_setup_plan *plan, struct hm_buf *out);
void hm_setup_write_join(const struct hm_setup_plan *plan, struct hm_buf *out);
/* Appends nothing if this machine lacks nginx or role host. */
void hm_setup_write_nginx_service(const struct hm_setup_plan *plan, struct hm_buf *out);
