/* Requests the reviews of core/wire/setting_review.h, and prints their warnings. A query that fails
 * prints nothing. No function in this file invalidates the client's last reply. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/wire/setting_review.h"

/* Stores a review by a node with this role in `out`. Retries for up to a second while that node has
 * not applied the event in the request. */
void hm_review_request(struct hm_client *client, const char *role, uint32_t number,
                       struct hm_bytes body, struct hm_buf *out);
/* Prints each line of a review to standard error. */
void hm_review_print_warnings(struct hm_bytes text);
/* Requests a review, and prints it. */
void hm_review_print(struct hm_client *client, const char *role, uint32_t number,
                     struct hm_bytes body);
