/* The request table of a module: which requests its roles accept, and from which senders. */
#pragma once

#include <hivemind/module.h>

/* Validates the module's table. Returns HM_BAD_CONFIG, and appends a message to `error`, if the
 * module has a handler without a table or a table without a handler, or if a row is incomplete or
 * repeats a number. */
HM_MUST_USE enum hm_status hm_request_table_check(const struct hm_module *module,
                                                  struct hm_buf *error);
/* Returns the row for a request number, or NULL. */
const struct hm_request_type *hm_request_table_find(const struct hm_module *module,
                                                    uint32_t number);
