/* Finds a symbolic link below the directory of a block. */
#pragma once

#include "core/base/bytes.h"

/* Appends the path of the first link below `directory` that `matches` accepts, as printable text.
 * `matches` may be nullptr, which accepts every link. Skips the names that no block serves, and
 * gives up in a very large tree. Returns false if it finds no such link. */
[[nodiscard]] bool hm_link_search(const char *directory,
                                  bool (*matches)(const char *directory, const char *link),
                                  struct hm_buf *out);
