/* Reserves the port of a guarded block (`announce --to` or `--files`) for the block's service. The
 * sites of another service on that port would publish the block's pages without its restrictions.
 */
#pragma once

#include "modules/roles/host/host.h"

/* Returns HM_DENIED, with a message in `why`, if the announcement `own` would take the port of
 * another service's block, would remove the tag of a block, or may not set such a tag. `before` is
 * the instance that `own` replaces, or nullptr. */
[[nodiscard]] enum hm_status hm_block_ports_check(const struct hm_host *host,
                                                  const struct hm_host_service *own,
                                                  const struct hm_host_service *before,
                                                  bool is_privileged, struct hm_buf *why);
/* Logs and frees the configured services on the port of another service's block. The validation of
 * the configuration cannot reject them, because it does not know the announcements. */
void hm_block_ports_drop_conflicts(struct hm_host *host);
