/* Reads the configuration of a node: the files, the modules that they name, and one tree of
 * values. */
#pragma once

#include "core/base/arena.h"
#include "core/cli/module_loader.h"
#include "core/conf/parse.h"
#include "core/conf/print.h"
#include "core/io/key_file.h"

#include <limits.h>

/* The files in the directory beside a configuration that are part of it: *.yaml and *.yml. */
#define HM_SETTINGS_BESIDE "*.y*ml"
/* That directory: NAME.d beside NAME.yaml if it is there, else conf.d, which all files share. */
void hm_settings_directory(const char *file, char out[PATH_MAX]);

struct hm_settings {
    struct hm_arena arena; /* memory of the schema */
    struct hm_conf *conf;
    const struct hm_conf_node *root;
    /* The middlewares in their order, then the modules of the roles. */
    const struct hm_module *modules[HM_LOADER_MODULES_MAX];
    /* NULL: the module has no section. */
    const struct hm_conf_node *sections[HM_LOADER_MODULES_MAX];
    size_t module_count;
    struct hm_name roles[HM_NODE_ROLES_MAX];
    size_t role_count;
    char **join; /* "HOST" or "HOST:PORT" */
    size_t join_count;
};

/* Reads `file` and those beside it, and loads the modules that they name with
 * `loader`. On failure `error` has a line for each error (file:line:column: text), and nothing is
 * left: HM_BAD_CONFIG, or HM_NOT_FOUND and HM_IO when a file cannot be read. */
HM_MUST_USE enum hm_status hm_settings_read(const char *file, struct hm_loader *loader,
                                            struct hm_settings *out, struct hm_buf *error);
/* Reads only the keys of the modules that `loader` has loaded, and those that every node has. What
 * is wrong, or cannot be read, is left out. */
void hm_settings_peek(const char *file, const struct hm_loader *loader, struct hm_settings *out);
/* For a reload: resets all values in `fresh` that need a restart to those of `old`. `diff` is the
 * difference of their roots. `old` must live as long as `fresh`. False, with nothing changed: the
 * modules differ. */
bool hm_settings_keep(struct hm_settings *fresh, const struct hm_settings *old,
                      const struct hm_conf_diff *diff);
/* The section of a role or middleware, with defaults filled in. NULL if the file does not name the
 * module: its keys are not in the tree then, and hm_conf_get(root, NAME) would fail an
 * assertion. */
const struct hm_conf_node *hm_settings_section(const struct hm_settings *settings,
                                               const char *module);
/* The files with secrets that the node reads as its own user: of the cluster, and of roles; NULL
 * where there is none. */
void hm_settings_secrets(const struct hm_settings *settings, const char *paths[3]);
/* Reads the cluster key from the file that `key` names. On failure, appends to `message` the reason
 * and the position of `key` in the configuration. On success, `message` may get a warning. */
HM_MUST_USE enum hm_status hm_settings_read_key(const struct hm_settings *settings,
                                                struct hm_key *out, struct hm_buf *message);
/* Reads the file of `control.root_key`, which must belong to the cluster key `key`. Without that
 * setting the result is HM_OK and `out` is unchanged. On failure `message` names the setting's
 * line. */
HM_MUST_USE enum hm_status hm_settings_read_root_key(const struct hm_settings *settings,
                                                     const struct hm_key *key,
                                                     struct hm_root_key *out,
                                                     struct hm_buf *message);
/* The schema with all installed modules, for documents. Its memory is in `arena`. */
const struct hm_conf_schema *hm_settings_schema(struct hm_arena *arena, struct hm_loader *loader);
/* Frees everything; all zero is valid. */
void hm_settings_fini(struct hm_settings *settings);
