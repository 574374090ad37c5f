/* Requests the reviews of core/wire/setting_review.h, and prints their warnings. A query that fails
 * prints nothing. No function in this file invalidates the client's last reply. */
#pragma once

#include "core/cli/framework/cli.h"
#include "core/wire/setting_review.h"

/* Prints each line of a review by a node with this role to standard error. */
void hm_review_print(struct hm_client *client, const char *role, uint32_t number,
                     struct hm_bytes body);
