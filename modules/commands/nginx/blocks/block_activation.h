/* Puts changes of blocks into effect: writes the files, tests and reloads nginx once, probes the
 * ports, and undoes each change that has failed. */
#pragma once

#include "modules/commands/nginx/blocks/block_file.h"

enum hm_block_action : uint8_t {
    HM_ACTION_WRITE,
    HM_ACTION_LOAD, /* the file is current, but nginx does not serve it */
    HM_ACTION_DELETE,
};

struct hm_block_change {
    enum hm_block_action action;
    size_t outcome_index; /* in hm_block_sync */
    char path[HM_NGINX_FILE_BYTES];
    /* Unless the action is HM_ACTION_DELETE: */
    const struct hm_block_definition *block;
    struct hm_buf text;
    char *probe_path;
    struct hm_buf previous; /* the content that `text` replaces; empty: there is no file */
    bool was_ready;         /* the previous block works, so this block must work too */
};

/* All zero: empty. */
struct hm_block_changes {
    struct hm_block_change *items;
    size_t count;
};

/* Applies the changes in order, and sets the result of their outcomes. Also completes the deletions
 * of a command that was killed. `nginx` is the result of hm_nginx_find, even if that failed. */
void hm_block_changes_activate(const struct hm_block_changes *changes,
                               const struct hm_nginx_install *nginx, struct hm_block_sync *sync);
/* Returns true if a command was killed before nginx had dropped a deleted block. */
[[nodiscard]] bool hm_block_changes_are_unfinished(const struct hm_nginx_files *nginx);
void hm_block_change_fini(struct hm_block_change *change);
void hm_block_changes_fini(struct hm_block_changes *changes);
