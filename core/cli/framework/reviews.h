/* Requests the reviews of core/wire/setting_review.h, and prints their warnings. A query that fails
 * prints nothing. No function in this file invalidates the client's last reply. */
#pragma once

#include "core/cli/framework/cli.h"
#include "core/wire/setting_review.h"

/* Prints each line of a review by a node with this role to standard error. */
void hm_review_print(struct hm_client *client, const char *role, uint32_t number,
                     struct hm_bytes body);

/* The restricted paths that a command opens. A zeroed struct has no paths. */
struct hm_opened_paths {
    struct hm_buf restrictions;
    struct hm_buf warnings;
};

/* Records the restrictions before the command. `scope` is a constant HM_RESTRICTIONS_OF_*. `paths`
 * has further paths of the service's sites, separated by spaces. */
void hm_opened_paths_begin(struct hm_opened_paths *opened, struct hm_client *client,
                           const char *scope, const struct hm_name *name, const char *paths);
/* Finds the paths that are open after the event `index`. Unless `leaving_host` is empty, predicts
 * the result of that host's departure. */
void hm_opened_paths_find(struct hm_opened_paths *opened, struct hm_client *client, uint64_t index,
                          const char *leaving_host);
/* Prints a warning for each path that was found. */
void hm_opened_paths_warn(const struct hm_opened_paths *opened);
void hm_opened_paths_fini(struct hm_opened_paths *opened);
