/* Tests the port of a guarded block. The instance of a block in the configuration counts as closed
 * until that port confirms the service's name, because a SIGHUP writes no block, and any program
 * could have the port. A port check follows, and a closed port needs a new confirmation. */
#pragma once

#include "modules/roles/host/host.h"

/* Starts the check of an instance at the start of the node. */
void hm_block_check_start(struct hm_host *host, struct hm_host_service *own);
/* Starts the check of an instance that replaces `before`, which may be nullptr. The instance's
 * other checks must exist. */
void hm_block_check_carry_over(struct hm_host *host, const struct hm_host_service *before,
                               struct hm_host_service *after);
/* Takes the latest results. Returns true if the services must be published again. */
[[nodiscard]] bool hm_block_checks_update(struct hm_host *host);
/* Returns true while a first attempt runs, which takes at most a second. A publication would
 * meanwhile close an instance that works. */
[[nodiscard]] bool hm_block_checks_are_pending(const struct hm_host *host);
