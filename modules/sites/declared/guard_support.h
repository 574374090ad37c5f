/* Names the nginx nodes whose release has no guards, for the commands that state guards. */
#pragma once

#include "core/wire/message.h"

/* Appends a warning of one line, without a newline, if one of the members is such a node. Returns
 * false, with `out` unchanged, if there is no such node. */
[[nodiscard]] bool hm_guard_support_write_warning(struct hm_member *const *members, size_t count,
                                                  struct hm_buf *out);
