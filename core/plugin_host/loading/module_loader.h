/* Finds and loads modules, which are shared objects. */
#pragma once

#include "core/conf/plugin_keys.h"
#include "core/node/node.h"

#include <hivemind/admin.h>
#include <hivemind/command.h>
#include <hivemind/http.h>
#include <hivemind/module.h>

#define HM_LOADER_MODULES_MAX 64

/* Modules that are linked into the program; the last row's `name` is NULL. Only the static
 * program defines this table (modules/program/static/). */
struct hm_builtin {
    const char *name;
    const struct hm_module *module;                 /* NULL: neither a role nor a middleware */
    const struct hm_commands *commands;             /* NULL: none */
    const struct hm_http_routes *http_routes;       /* NULL: none */
    const struct hm_control_hooks *control_hooks;   /* NULL: none */
    const struct hm_admin *admin;                   /* NULL: none */
    const struct hm_host_extension *host_extension; /* NULL: none */
    const struct hm_block_hooks *block_hooks;       /* NULL: none */
};
extern const struct hm_builtin hm_builtins[] __attribute__((weak));

/* A zero-initialized struct is a valid empty loader. Modules are never unloaded, because names
 * and schemas point into them. */
struct hm_loader {
    char **search_paths; /* directories and module files, in search order */
    size_t search_path_count;
    const struct hm_module *modules[HM_LOADER_MODULES_MAX];
    size_t module_count;
    /* Set by the caller: load no code from paths in the configuration. */
    bool ignores_configured_paths;
    bool is_node_starting; /* set by the caller: a node is about to start with the configuration */
};

/* Adds a directory to search, or a single module file. */
void hm_loader_add_path(struct hm_loader *loader, const char *path);
/* Adds the directories of $HIVEMIND_MODULES, then those of this program. */
void hm_loader_add_defaults(struct hm_loader *loader);
/* Loads the module NAME, or returns the loaded one. NULL: there is none (`error` is empty), or it
 * cannot be used (`error` has the reason). */
const struct hm_module *hm_loader_load(struct hm_loader *loader, const char *name,
                                       struct hm_buf *error);
/* Returns true if the module NAME is built in or has a file in the search path. Loads nothing, so
 * the search path may be untrusted. */
bool hm_loader_is_installed(const struct hm_loader *loader, const char *name);
/* Returns true if the module NAME and its libraries can be loaded. Otherwise `why` has a
 * message. */
bool hm_loader_can_load(const char *name, struct hm_buf *why);
/* Returns the commands that the module NAME defines. Returns NULL if there are none, or if they
 * are unusable (with the reason in `error`). */
const struct hm_commands *hm_loader_commands(const struct hm_loader *loader, const char *name,
                                             struct hm_buf *error);
/* Like hm_loader_commands, for the hooks of hivemind/admin.h. */
const struct hm_admin *hm_loader_admin(const struct hm_loader *loader, const char *name,
                                       struct hm_buf *error);
/* Returns true if the module NAME is a role, has the commands of a role that runs in another
 * program, or is installed but cannot be loaded. Loads only that module. */
bool hm_loader_is_role(struct hm_loader *loader, const char *name);
/* Returns the HTTP API paths that the module NAME defines, or NULL if there are none or they are
 * unusable. `complaints` receives the reasons why role http ignores any of them. */
const struct hm_http_path *hm_loader_http_paths(const struct hm_loader *loader, const char *name,
                                                struct hm_buf *complaints);
/* Returns the `internal` field of the HTTP routes of the module NAME, or NULL. If loading fails,
 * `error` has the reason. */
const struct hm_http_extension *hm_loader_http_extension(const struct hm_loader *loader,
                                                         const char *name, struct hm_buf *error);
/* Stores the control sides of all installed modules in `out`, sorted by module name. `complaints`
 * receives the reasons why any module is skipped. The scopes of such a module are undeclared. */
void hm_loader_control_sides(const struct hm_loader *loader, struct hm_control_sides *out,
                             struct hm_buf *complaints);
/* Finds the file of the DNS filter NAME, and returns false if there is none. Unless `out` is marked
 * as untrusted, also loads the file for its schema. Role dns reports a file that is unusable. */
bool hm_loader_find_dns_filter(const struct hm_loader *loader, const char *name,
                               struct hm_conf_plugin *out);
/* Returns the export hm_host_extension of the module NAME in the default directories, or NULL. If
 * loading fails, `error` has the reason. The function is weak, because the host role also runs in
 * programs without a loader, such as the simulator. */
const struct hm_host_extension *hm_loader_host_extension(const char *name, struct hm_buf *error)
    __attribute__((weak));
/* Like hm_loader_host_extension, for the export hm_block_hooks. */
const struct hm_block_hooks *hm_loader_block_hooks(const char *name, struct hm_buf *error);
/* Returns true if role http can serve and document this path of the module NAME. Otherwise appends
 * the rest of a sentence that begins with the path to `fault`, and role http ignores the path. */
bool hm_loader_check_http_path(const struct hm_http_path *path, const char *name,
                               struct hm_buf *fault);
/* The names of all modules that can be found, in order. */
struct hm_module_names {
    char **items;
    size_t count;
};
struct hm_module_names hm_loader_names(const struct hm_loader *loader);
void hm_module_names_fini(struct hm_module_names *names);
void hm_loader_fini(struct hm_loader *loader);
