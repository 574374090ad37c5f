/* The file of a guarded block, conf.d/hivemind-files-PORT.conf in nginx's directory. Every kind has
 * this name, so a port has at most one block. Any user can read the file. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/nginx/blocks/block_kinds.h"
#include "modules/lib/installed_software/nginx_install.h"

/* The node to which a block belongs. A machine can run several nodes. */
struct hm_block_owner {
    const char *config_file; /* an absolute path without symbolic links and control characters */
    const char *socket;      /* the control socket */
};

struct hm_block_file {
    char path[HM_NGINX_FILE_BYTES];
    uint16_t port;
    /* HM_BLOCK_NONE, and an empty service: the file is missing, or does not name its owner. */
    enum hm_block_kind kind;
    struct hm_name service;
    char socket[sizeof(struct hm_client){}.socket]; /* of the service's node; empty: unknown */
};

/* All zero: empty. */
struct hm_block_files {
    struct hm_block_file *items;
    size_t count;
};

/* Fills `out` for the block of `port`. Returns false if that file does not exist. */
bool hm_block_file_read(const struct hm_nginx_files *nginx, uint16_t port,
                        struct hm_block_file *out);
/* Returns true if the block belongs to another running node than `node`. The block of a node that
 * has been removed or renamed is not foreign, so that the remaining node can take or delete the
 * block. */
bool hm_block_file_is_foreign(const struct hm_block_file *file,
                              const struct hm_control_client *node);
/* Appends the blocks that name their owner, and that are not foreign to `node`, to `out`. */
void hm_block_files_list(const struct hm_nginx_files *nginx, const struct hm_control_client *node,
                         struct hm_block_files *out);
void hm_block_files_fini(struct hm_block_files *files);

/* Appends the content of the block's file to `text`, and a URL path to `probe_path`. That path gets
 * status 200 if this block works, 503 if it does not, and 404 from a block with other directives.
 */
void hm_block_file_generate(const struct hm_block_definition *block,
                            const struct hm_block_owner *owner, struct hm_buf *text,
                            struct hm_buf *probe_path);
