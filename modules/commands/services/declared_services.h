/* Services that root announces with a guarded block or a check command. Access to the node must not
 * allow publishing a directory or running a command, so such an announcement is written to a file
 * in conf.d. A function that returns an exit code has printed the reason of a failure. */
#pragma once

#include "modules/commands/services/config_reload.h"

#include <time.h>

struct hm_declared_service {
    const struct hm_announce *announce; /* includes the tags of the block */
    const struct hm_block_definition *block;
    const char *command; /* the check command; nullptr: none */
};

/* A generated file as it was before the command. */
struct hm_previous_file {
    char *path;
    struct hm_buf text; /* empty: the file did not exist */
    struct timespec modified;
};

/* An edit of the generated files, which holds the lock. All zero: empty. */
struct hm_declaration {
    struct hm_config_reload reload;
    struct hm_previous_file *edited;
    size_t edited_count;
};

/* Writes the service's file and its block, but does not reload the node yet. Writes no file if the
 * operator's own entry already has these settings. A failure is undone. */
[[nodiscard]] int hm_declaration_write(struct hm_declaration *declaration, struct hm_client *node,
                                       const struct hm_declared_service *service);
/* Returns true if this user can delete a generated file of the service on `port`, or on any port if
 * `port` is 0. */
[[nodiscard]] bool hm_declaration_exists(const struct hm_client *node,
                                         const struct hm_name *service, uint16_t port);
/* Deletes these files, and applies the other pending edits to the blocks. A failure is undone. */
[[nodiscard]] int hm_declaration_delete(struct hm_declaration *declaration, struct hm_client *node,
                                        const struct hm_name *service, uint16_t port);
/* Makes the node take the edit. After a failure, call hm_declaration_undo. */
[[nodiscard]] int hm_declaration_activate(struct hm_declaration *declaration);
/* Restores the previous files, and applies them. */
void hm_declaration_undo(struct hm_declaration *declaration);
void hm_declaration_fini(struct hm_declaration *declaration);
