/* Runs the shell scripts of this module, which are installed in lib/hivemind. */
#pragma once

#include "core/base/bytes.h"

/* Appends the path of a shell script that was installed with this program. */
void hm_script_path(const char *name, struct hm_buf *out);
/* Replaces this process with the script, passing a verb and up to HM_COMMAND_ARGUMENTS_MAX
 * NULL-terminated arguments. Returns only on failure, with the exit code, after printing the
 * reason. */
int hm_become_script(const char *name, const char *verb, const char *const *words);
