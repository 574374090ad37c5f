/* Which service has a claim to the port of a guarded block. A refusal appends a sentence without a
 * final period to `why`. */
#pragma once

#include "modules/commands/nginx/blocks/block_file.h"

/* Returns true if the node's block is to be deleted. A block of release 3.0 has no definition, so
 * only a withdrawal deletes it. */
[[nodiscard]] bool hm_block_is_obsolete(const struct hm_block_file *file,
                                        const struct hm_block_sync *sync);
/* Returns an entry without a block whose application listens on this port of the machine, or
 * nullptr. */
[[nodiscard]] const struct hm_service_entry *
hm_block_find_ordinary_entry(const struct hm_block_sync *sync, uint16_t port);
/* For a new block: returns false if another service is on the port, or if a relay leads to the
 * port. The sites of that service would publish the block. */
[[nodiscard]] bool hm_block_check_neighbors(const struct hm_service_entry *entry,
                                            const struct hm_block_sync *sync, struct hm_buf *why);
/* Returns false if the block is a relay to nginx, which would make every client look local there,
 * or would form a loop. */
[[nodiscard]] bool hm_block_check_target(const struct hm_block_definition *block,
                                         const struct hm_block_sync *sync,
                                         const struct hm_nginx_install *nginx, struct hm_buf *why);
/* Appends that `port` belongs to the instance of `service` on `service_port`. */
void hm_block_describe_taken_port(uint16_t port, const struct hm_name *service,
                                  uint16_t service_port, struct hm_buf *why);
