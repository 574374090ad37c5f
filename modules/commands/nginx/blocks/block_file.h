/* The file of a guarded block, conf.d/hivemind-files-PORT.conf in nginx's directory. Every kind has
 * this name, so a port has at most one block. Any user can read the file. */
#pragma once

#include "modules/commands/nginx/blocks/block_kinds.h"
#include "modules/lib/client/block_hooks.h"
#include "modules/lib/installed_software/nginx_install.h"

struct hm_block_file {
    char path[HM_NGINX_FILE_BYTES];
    uint16_t port;
    /* HM_BLOCK_NONE, and an empty service: the file is missing, or does not name its owner. */
    enum hm_block_kind kind;
    struct hm_name service;
    char socket[sizeof(struct hm_client){}.socket]; /* of the service's node; empty: unknown */
    char config_file[PATH_MAX]; /* of that node; empty: release 3.0 has written the block */
};

enum hm_block_file_state : uint8_t {
    HM_BLOCK_FILE_CURRENT,
    HM_BLOCK_FILE_OUTDATED,
    HM_BLOCK_FILE_CUSTOMIZED,  /* the operator has edited the current version */
    HM_BLOCK_FILE_CONFLICTING, /* the operator has edited another version */
};

/* All zero: empty. */
struct hm_block_files {
    struct hm_block_file *items;
    size_t count;
};

/* Fills `out` for the block of `port`. Returns false if that file does not exist. */
bool hm_block_file_read(const struct hm_nginx_files *nginx, uint16_t port,
                        struct hm_block_file *out);
/* Returns false, with a sentence in `why`, if the file names no service, or belongs to another node
 * than `owner`. The block of a node that neither runs nor has a configuration file belongs to any
 * node, so that the remaining node can take or delete the block. */
[[nodiscard]] bool hm_block_file_check_node(const struct hm_block_file *file,
                                            const struct hm_block_owner *owner, struct hm_buf *why);
/* Appends the blocks that belong to `owner` to `out`. */
void hm_block_files_list(const struct hm_nginx_files *nginx, const struct hm_block_owner *owner,
                         struct hm_block_files *out);
void hm_block_files_fini(struct hm_block_files *files);

/* Describes a running node, without its socket. The result borrows `config_file`. */
struct hm_block_owner hm_block_owner_of_node(const struct hm_control_client *node,
                                             char config_file[PATH_MAX]);
/* Returns the owner with which to generate the block that replaces `file`, which may be nullptr.
 * Another path to the same configuration file is no reason to change a block. */
struct hm_block_owner hm_block_file_owner(const struct hm_block_file *file,
                                          const struct hm_block_owner *owner);
/* Compares the content of a block's file with the result of hm_block_file_generate. */
enum hm_block_file_state hm_block_file_compare(struct hm_bytes existing, struct hm_bytes wanted);

/* Appends the content of the block's file to `text`, and a URL path to `probe_path`. That path gets
 * status 200 if this block works, 503 if it does not, and 404 from a block with other directives.
 */
void hm_block_file_generate(const struct hm_block_definition *block,
                            const struct hm_block_owner *owner, struct hm_buf *text,
                            struct hm_buf *probe_path);
