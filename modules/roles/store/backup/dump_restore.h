/* `hivemind store restore`. */
#pragma once

#include <hivemind/command.h>

int hm_store_run_restore(struct hm_cli *cli);
