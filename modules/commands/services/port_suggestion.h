/* Suggests ports for guarded blocks. An allocated port would be state outside the configuration, so
 * the operator chooses the port. */
#pragma once

#include <stdint.h>

/* Returns a port that no process, no entry of the configuration `file` and not the relay target
 * `to` uses. `file` may be unreadable, and `to` may be nullptr. */
[[nodiscard]] uint16_t hm_suggest_block_port(const char *file, const char *to);
/* Prints such a port for each entry of `file` that has a block, but no port. */
void hm_suggest_missing_ports(const char *file);
