/* Reads the rows of a dataset page by page, for a table or as lines for `hivemind store import`. */
#pragma once

#include "modules/roles/store/messages.h"

#include <hivemind/command.h>

struct hm_line_sink {
    /* Called once for each response, even for a response without rows. `row_count` is the number of
     * rows that begin in `lines`. Returns false to end the listing. */
    bool (*write)(void *context, struct hm_bytes lines, size_t row_count);
    void *context;
};

/* Passes the rows that `read` selects to `sink`, or to the command's table if `sink` is null.
 * `version` receives the version of the first page. Returns an exit code, which is also 0 if the
 * sink has ended the listing. */
int hm_store_list_rows(struct hm_cli *cli, struct hm_store_read *read,
                       const struct hm_line_sink *sink, struct hm_buf *version);
