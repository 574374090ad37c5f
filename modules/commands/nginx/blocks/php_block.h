/* The part of a block of files that `php` adds. Each function with `why` returns true after it has
 * appended a sentence without a final period. */
#pragma once

#include "core/base/bytes.h"
#include "core/service/block_definition.h"

/* Like `write_directives` in block_kinds.h. The settings of static_files.h must precede. */
void hm_php_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                        struct hm_buf *readiness);
/* Returns true if `directory` has the file index.php. */
[[nodiscard]] bool hm_php_block_has_script(const char *directory);
/* Tests whether the directory has neither index.php nor index.html. */
[[nodiscard]] bool hm_php_block_lacks_index(const struct hm_block_definition *block,
                                            struct hm_buf *why);
/* Tests whether the .htaccess of the directory itself explains that the block is not ready for the
 * workers' `user`. */
[[nodiscard]] bool hm_php_block_is_denied(const struct hm_block_definition *block, const char *user,
                                          struct hm_buf *why);
/* Tests whether a symbolic link gives a file of the directory a second path. */
[[nodiscard]] bool hm_php_block_has_inner_link(const struct hm_block_definition *block,
                                               struct hm_buf *why);
