#include "modules/commands/nginx/blocks/block_kinds.h"

#include "modules/commands/nginx/blocks/files_block.h"
#include "modules/commands/nginx/blocks/relay_block.h"

#include <string.h>

static const struct hm_block_template templates[] = {
    [HM_BLOCK_FILES] = {.option = "--files",
                        .value = "DIR",
                        .alternative = "Serve the directory with any file server, and announce "
                                       "its port without --files",
                        .write_directives = hm_files_block_write,
                        .lacks_files = hm_files_block_lacks_files,
                        .describe_unready = hm_files_block_describe_unready,
                        .print_warnings = hm_files_block_warn_of_links},
    [HM_BLOCK_RELAY] = {.option = "--to",
                        .value = "IP:PORT",
                        .alternative = "Run the application on a machine with nginx. Or let it "
                                       "listen on this machine's address, behind a firewall that "
                                       "admits only the nginx machines, and announce its port "
                                       "without --to",
                        .write_directives = hm_relay_block_write,
                        .print_warnings = hm_relay_block_warn_of_open_target},
};

const struct hm_block_template *hm_block_get_template(enum hm_block_kind kind)
{
    HM_ASSERT(kind != HM_BLOCK_NONE && kind < HM_COUNT(templates));
    return &templates[kind];
}

enum hm_block_kind hm_block_kind_of_option(const char *option)
{
    for (size_t kind = HM_BLOCK_NONE + 1; kind < HM_COUNT(templates); kind++) {
        if (strcmp(templates[kind].option, option) == 0) {
            return (enum hm_block_kind)kind;
        }
    }
    return HM_BLOCK_NONE;
}
