/* `hivemind store backup`. */
#pragma once

#include <hivemind/command.h>

int hm_store_run_backup(struct hm_cli *cli);
