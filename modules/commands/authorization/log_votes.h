/* Keeps the named logs available when a control node is revoked. A revoked node stops voting
 * immediately, so a log that depends on its vote could not even commit the node's removal. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* Appends the names of the logs that may have no quorum without node `name` to `logs`, separated by
 * commas. These include the logs without a leader, whose voters are unknown. With `moves_votes`,
 * first removes the node from the logs that depend on its vote, if other control nodes can take
 * over, and prints those changes to stderr. That can take 20 s for each log.
 *
 * Does nothing unless both `name` and the client's node are control nodes, or if the control plane
 * will refuse the revocation because it has no quorum or `name` is its leader. */
void hm_log_votes_find_dependent_logs(struct hm_client *client, const struct hm_name *name,
                                      bool moves_votes, struct hm_buf *logs);
