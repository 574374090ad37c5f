/* The part of the check `nginx-blocks` for a block that passes requests to a Unix socket. */
#pragma once

#include "core/service/block_definition.h"
#include "modules/commands/nginx/admin.h"

/* Reports why PHP or the socket's application cannot serve requests, and notes a second path of a
 * PHP page. `probe_path` is from hm_block_file_generate. Ignores a block without a socket. */
void hm_check_block_application(struct hm_doctor *doctor, const struct hm_block_definition *block,
                                const char *probe_path);
