/* Reserves the port of a guarded block (`files` or `to`) for the block's service. The sites of
 * another service on that port would publish the block's pages without its restrictions. */
#pragma once

#include "modules/roles/host/host.h"

/* Returns HM_DENIED, with a message in `why`, if the announcement `own` would take the port of
 * another service's block, or would add, change or remove the tag of a block. `before` is the
 * instance that `own` replaces, or nullptr. */
[[nodiscard]] enum hm_status hm_block_ports_check(const struct hm_host *host,
                                                  const struct hm_host_service *own,
                                                  const struct hm_host_service *before,
                                                  struct hm_buf *why);
/* Updates `is_on_foreign_block` of all instances. The validation of the configuration cannot reject
 * such instances, because it knows neither the announcements nor the blocks that nginx serves. */
void hm_block_ports_mark_conflicts(struct hm_host *host);
/* Appends the reply to HM_HOST_PORTS_REQUEST. */
void hm_block_ports_list(const struct hm_host *host, struct hm_buf *out);
