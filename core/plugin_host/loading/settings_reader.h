/* Reads the configuration of a node: the files, the modules that they name, and one tree of
 * values. */
#pragma once

#include "core/conf/parser.h"
#include "core/conf/printer.h"
#include "core/io/disk/key_file.h"
#include "core/plugin_host/loading/module_loader.h"

#include <hivemind/base.h>

#include <limits.h>

/* The pattern of the files in a configuration's drop-in directory: *.yaml and *.yml. */
#define HM_SETTINGS_DROP_IN_PATTERN "*.y*ml"
/* Writes the path of the drop-in directory: NAME.d next to NAME.yaml if it exists, and otherwise
 * the shared conf.d. */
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
    char **join; /* addresses to join, each "HOST" or "HOST:PORT" */
    size_t join_count;
    /* One line for each third-party plugin that the loader's `ignores_configured_paths` has kept
     * out. `roles` includes the role of such a plugin, but `modules` and `root` omit the plugin. */
    struct hm_buf unloaded;
};

/* Reads `file` and its drop-in files, and loads their modules with `loader`. On failure, nothing
 * remains allocated, and `error` has one line per error (file:line:column: text). Returns
 * HM_BAD_CONFIG, or HM_NOT_FOUND or HM_IO if a file cannot be read. */
HM_MUST_USE enum hm_status hm_settings_read(const char *file, struct hm_loader *loader,
                                            struct hm_settings *out, struct hm_buf *error);
/* Like hm_settings_read, and also stores the errors in the content of the files in `errors`, an
 * empty list that the caller frees. */
HM_MUST_USE enum hm_status hm_settings_read_with_errors(const char *file, struct hm_loader *loader,
                                                        struct hm_settings *out,
                                                        struct hm_conf_errors *errors,
                                                        struct hm_buf *error);
/* Reads only the core's keys and the keys of the modules that `loader` has loaded. Invalid or
 * unreadable parts are ignored. */
void hm_settings_peek(const char *file, const struct hm_loader *loader, struct hm_settings *out);
/* For a reload: resets all values in `fresh` that need a restart to those of `old`. `diff` is the
 * difference of their roots. `old` must live as long as `fresh`. False, with nothing changed: the
 * modules differ. */
bool hm_settings_revert_restart_keys(struct hm_settings *fresh, const struct hm_settings *old,
                                     const struct hm_conf_diff *diff);
/* Returns the section of a role or middleware, with defaults filled in, or NULL if the
 * configuration does not enable the module. In that case hm_conf_get(root, NAME) would assert. */
const struct hm_conf_node *hm_settings_section(const struct hm_settings *settings,
                                               const char *module);
/* Lists the secret files that the node reads as its own user: the cluster key, then the modules'
 * settings with `is_secret_file`. Returns the number of paths, which point into `settings`. */
#define HM_SETTINGS_SECRETS_MAX 32
size_t hm_settings_list_secrets(const struct hm_settings *settings,
                                const char *paths[HM_SETTINGS_SECRETS_MAX]);
/* Reads the cluster key from `key_file`. On failure, appends the reason and the setting's
 * position to `message`. On success, `message` may receive a warning. */
HM_MUST_USE enum hm_status hm_settings_read_key(const struct hm_settings *settings,
                                                struct hm_key *out, struct hm_buf *message);
/* Reads the file of `control.root_key`, which must belong to the cluster key `key`. Without that
 * setting the result is HM_OK and `out` is unchanged. On failure `message` names the setting's
 * line. */
HM_MUST_USE enum hm_status hm_settings_read_root_key(const struct hm_settings *settings,
                                                     const struct hm_key *key,
                                                     struct hm_root_key *out,
                                                     struct hm_buf *message);
/* Returns the schema with all installed modules, for documentation. Allocated in `arena`. */
const struct hm_conf_schema *hm_settings_schema(struct hm_arena *arena, struct hm_loader *loader);
/* Frees everything; all zero is valid. */
void hm_settings_fini(struct hm_settings *settings);
