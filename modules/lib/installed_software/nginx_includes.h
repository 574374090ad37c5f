/* Checks that nginx.conf includes the generated files. The setup never edits nginx.conf; it prints
 * the missing lines and their positions. */
#pragma once

#include "modules/lib/installed_software/nginx_install.h"

/* Returns true if nginx reads both generated files, each in the right context. Otherwise appends
 * instructions of several lines to `out`. The files need not exist yet. */
bool hm_nginx_check_includes(const struct hm_nginx_install *nginx, struct hm_buf *out);

/* Appends a sentence with the fix if `reason` from hm_nginx_accepts means that a generated file
 * is included too early or too late. Returns false for other reasons. */
bool hm_nginx_explain_order(const struct hm_nginx_install *nginx, const char *reason,
                            struct hm_buf *out);
