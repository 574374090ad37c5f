/* The one rule of Apache's .htaccess files that the block of a PHP application obeys. */
#pragma once

#include "core/base/bytes.h"

#define HM_HTACCESS_FILE ".htaccess"

/* Returns true if `text` has `Require all denied` or `Deny from all` for all files of its
 * directory, and grants no access anywhere. Tests of Apache's modules and version count as true.
 * Accepts any bytes. */
[[nodiscard]] bool hm_htaccess_denies_everyone(struct hm_bytes text);
