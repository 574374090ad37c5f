/* Access to TSIG keys for the commands of other plugins. */
#pragma once

#include "dns_processor/commands/commands.h"
#include "dns_processor/wire/tsig.h"

/* Gets a TSIG key with its secret, which the caller must wipe. Returns the exit code. */
int hm_dns_command_key(struct hm_cli *cli, const char *word, struct hm_dns_tsig_key *out);
