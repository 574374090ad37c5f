/* What differs between the kinds of guarded block. A new kind is a row in block_kinds.c. */
#pragma once

#include "core/base/bytes.h"
#include "core/service/block_definition.h"

struct hm_block_template {
    const char *option; /* of `announce`, such as "--files"; the block's file records it */
    const char *value;  /* the option's value in advice, such as "DIR" */
    /* A sentence, without a final period, for a machine that has no nginx node. */
    const char *alternative;
    /* Appends the directives of the `server` block to `server`. Appends statements of the form
     * `if (..) { return 503; }` to `readiness`, which end a request unless the block is ready. The
     * result depends only on `block`, never on the files of the machine. */
    void (*write_directives)(const struct hm_block_definition *block, struct hm_buf *server,
                             struct hm_buf *readiness);
    /* Inspects the machine as root. Returns true, with a sentence without a final period in `why`,
     * if a directory, file or socket that the block needs is missing. May be nullptr. */
    bool (*lacks_files)(const struct hm_block_definition *block, struct hm_buf *why);
    /* Appends such a sentence for a block that has all its files, but is not ready for the workers'
     * `user`. May be nullptr if the block is always ready. */
    void (*describe_unready)(const struct hm_block_definition *block, const char *user,
                             struct hm_buf *why);
    /* Prints warnings about a working block. May be nullptr. */
    void (*print_warnings)(const struct hm_block_definition *block);
};

/* `kind` must not be HM_BLOCK_NONE. */
const struct hm_block_template *hm_block_get_template(enum hm_block_kind kind);
/* Returns the kind with this option, or HM_BLOCK_NONE. */
enum hm_block_kind hm_block_kind_of_option(const char *option);
