#include "core/plugin_host/loading/module_loader.h"

#include "core/base/memory.h"
#include "core/io/machine/program.h"
#include "core/io/os/directory_listing.h"

#include <hivemind/dns.h>

#include <dlfcn.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUFFIX         ".so"
#define CONTROL_SUFFIX ".control.so" /* a separate file with the control side of a module */

static bool has_suffix(const char *name, const char *suffix)
{
    size_t size = strlen(name);
    return size > strlen(suffix) && strcmp(name + size - strlen(suffix), suffix) == 0;
}

static bool is_module_file(const char *name)
{
    return has_suffix(name, SUFFIX) && !has_suffix(name, CONTROL_SUFFIX);
}

/* Returns NAME from a path .../NAME.so. The caller frees the result. */
static char *name_of(const char *path)
{
    char *name = hm_copy_text(basename(path));
    name[strlen(name) - strlen(SUFFIX)] = 0;
    return name;
}

/* ---- search path ---- */

/* Appends `name`, which it takes over, unless it is in the list. */
static void add_name(char ***names, size_t *count, char *name)
{
    if (HM_FIND(*names, *count, one, strcmp(*one, name) == 0)) {
        hm_free(name);
    } else {
        HM_APPEND(*names, *count) = name;
    }
}

void hm_loader_add_path(struct hm_loader *loader, const char *path)
{
    add_name(&loader->search_paths, &loader->search_path_count, hm_copy_text(path));
}

/* Adds the module directories relative to the program: of an installation below any prefix, and of
 * a build directory (see `layout` in meson.build). */
static void add_program_directory(struct hm_loader *loader)
{
    static const char *const directories[] = {"../lib/hivemind/modules", "../../modules"};
    char program[PATH_MAX];
    bool known = hm_program_directory(program);
    for (size_t i = 0; known && i < HM_COUNT(directories); i++) {
        char path[PATH_MAX + 32];
        snprintf(path, sizeof path, "%s/%s", program, directories[i]);
        hm_loader_add_path(loader, path);
    }
}

void hm_loader_add_defaults(struct hm_loader *loader)
{
    char *paths = hm_copy_text(getenv("HIVEMIND_MODULES"));
    char *rest = paths;
    for (char *path; (path = strsep(&rest, ":"));) {
        if (*path) {
            hm_loader_add_path(loader, path);
        }
    }
    hm_free(paths);
    add_program_directory(loader);
}

/* Returns true if the search path entry is a module file rather than a directory. */
static bool is_file(const char *search_path)
{
    struct stat what;
    return is_module_file(search_path) && stat(search_path, &what) == 0 && S_ISREG(what.st_mode);
}

static bool is_file_of(const char *search_path, const char *name)
{
    const char *own = basename(search_path);
    size_t size = strlen(name);
    return is_file(search_path) && strncmp(own, name, size) == 0 && strcmp(own + size, SUFFIX) == 0;
}

/* Module files that are listed explicitly take precedence over search directories. */
static bool find_module(const struct hm_loader *loader, const char *name, struct hm_buf *path)
{
    char **file = HM_FIND(loader->search_paths, loader->search_path_count, search_path,
                          is_file_of(*search_path, name));
    bool found = file != NULL;
    hm_buf_append_text(path, found ? *file : "");
    for (size_t i = 0; i < loader->search_path_count && !found; i++) {
        hm_buf_clear(path);
        hm_buf_printf(path, "%s/%s" SUFFIX, loader->search_paths[i], name);
        found = access(hm_buf_text(path), F_OK) == 0;
    }
    return found;
}

/* Replaces the path .../NAME.so with .../NAME.control.so if that file exists. Only the directory
 * of the module is searched, so that both files belong to the same installation. */
static void prefer_control_file(struct hm_buf *path)
{
    HM_LOCAL(hm_buf, control_path);
    hm_buf_printf(&control_path, "%.*s" CONTROL_SUFFIX, (int)(path->size - strlen(SUFFIX)),
                  hm_buf_text(path));
    if (access(hm_buf_text(&control_path), F_OK) == 0) {
        hm_buf_set(path, hm_buf_view(&control_path));
    }
}

/* ---- loading ---- */

static const struct hm_builtin *first_builtin(void)
{
    static const struct hm_builtin none;
    return hm_builtins ? hm_builtins : &none;
}

/* Returns the built-in module with this name, or the terminating row, whose `name` is NULL. */
static const struct hm_builtin *find_builtin(const char *name)
{
    const struct hm_builtin *builtin = first_builtin();
    while (builtin->name && strcmp(builtin->name, name) != 0) {
        builtin++;
    }
    return builtin;
}

/* A module that was built for an older ABI has a shorter struct. Copies it to a full one, in which
 * the missing hooks are NULL. */
static const struct hm_module *with_all_hooks(const struct hm_module *module)
{
    size_t size = module->abi & 0xffff;
    if (size >= sizeof *module) {
        return module;
    }
    struct hm_module *copy = hm_alloc(1, sizeof *copy);
    memcpy(copy, module, size);
    return copy;
}

static const struct hm_module *open_module(const char *path, const char *name, struct hm_buf *error)
{
    void *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!handle) {
        hm_buf_printf(error, "cannot load module %s: %s", name, dlerror());
        return NULL;
    }
    const struct hm_module *module = dlsym(handle, "hm_module");
    if (!module && (dlsym(handle, "hm_control_hooks") || dlsym(handle, "hm_commands") ||
                    dlsym(handle, "hm_admin"))) {
        /* A valid module, but neither a role nor a middleware. */
    } else if (!module) {
        hm_buf_printf(
            error,
            "%s is not a Hivemind module: it does not export hm_module (see hivemind/module.h)",
            path);
    } else if (module->abi >> 16 == 0) {
        hm_buf_printf(error, "module %s has an invalid ABI: set .abi = HM_MODULE_ABI in hm_module",
                      name);
    } else if (!hm_abi_is_supported(module->abi >> 16)) {
        hm_buf_printf(
            error,
            "module %s has ABI %u, but this version of Hivemind supports %u to %u. Rebuild %s",
            name, module->abi >> 16, HM_ABI_OLDEST, HM_ABI, path);
    } else if (!module->name) {
        hm_buf_printf(error, "module %s has no name: set .name = \"%s\" in hm_module", name, name);
    } else if (strcmp(module->name, name) != 0) {
        hm_buf_printf(error, "%s contains module %s. Rename the file to %s" SUFFIX, path,
                      module->name, module->name);
    } else {
        return with_all_hooks(module);
    }
    dlclose(handle);
    return NULL;
}

const struct hm_module *hm_loader_load(struct hm_loader *loader, const char *name,
                                       struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    const struct hm_module **loaded =
        HM_FIND(loader->modules, loader->module_count, one, strcmp((*one)->name, name) == 0);
    if (loaded) {
        return *loaded;
    }
    const struct hm_module *module = find_builtin(name)->module;
    if (loader->module_count == HM_LOADER_MODULES_MAX) {
        hm_buf_printf(error, "cannot load more than %d modules. Remove '%s' or another module",
                      HM_LOADER_MODULES_MAX, name);
        module = NULL;
    } else if (!module && find_module(loader, name, &path)) {
        module = open_module(hm_buf_text(&path), name, error);
    }
    if (module) {
        loader->modules[loader->module_count++] = module;
    }
    return module;
}

bool hm_loader_is_installed(const struct hm_loader *loader, const char *name)
{
    HM_LOCAL(hm_buf, path);
    return find_builtin(name)->name || find_module(loader, name, &path);
}

bool hm_loader_can_load(const char *name, struct hm_buf *why)
{
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    bool able = hm_loader_load(&loader, name, why) != NULL;
    if (!able && why->size == 0) {
        hm_buf_printf(why, "module %s is not installed", name);
    }
    return able;
}

static const void *find_builtin_export(const struct hm_builtin *builtin, const char *symbol)
{
    const struct {
        const char *symbol;
        const void *address;
    } exports[] = {
        {"hm_admin", builtin->admin},
        {"hm_block_hooks", builtin->block_hooks},
        {"hm_commands", builtin->commands},
        {"hm_control_hooks", builtin->control_hooks},
        {"hm_host_extension", builtin->host_extension},
        {"hm_http_routes", builtin->http_routes},
    };
    for (size_t i = 0; i < HM_COUNT(exports); i++) {
        if (strcmp(exports[i].symbol, symbol) == 0) {
            return exports[i].address;
        }
    }
    return NULL;
}

/* Returns the address of `symbol` in the module NAME, which is loaded permanently but not
 * started. Returns NULL if the symbol is missing, or if loading fails (with the reason in
 * `error`). */
static const void *find_export(const struct hm_loader *loader, const char *name, const char *symbol,
                               struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    const void *found = NULL;
    const struct hm_builtin *builtin = find_builtin(name);
    if (builtin->name) {
        return find_builtin_export(builtin, symbol);
    }
    if (find_module(loader, name, &path)) {
        if (strcmp(symbol, "hm_control_hooks") == 0) {
            prefer_control_file(&path);
        }
        /* With lazy binding, the first call of an undefined function would end the process. */
        void *handle = dlopen(hm_buf_text(&path), RTLD_NOW | RTLD_LOCAL);
        found = handle ? dlsym(handle, symbol) : NULL;
        if (!handle) {
            hm_buf_printf(error, "cannot load module %s: %s", name, dlerror());
        } else if (!found) {
            dlclose(handle);
        }
    }
    return found;
}

/* Like find_export, for a struct whose first field is `uint32_t abi`. An unsupported ABI is an
 * error. */
static const void *find_versioned_export(const struct hm_loader *loader, const char *name,
                                         const char *symbol, struct hm_buf *error)
{
    _Static_assert(offsetof(struct hm_commands, abi) == 0 && offsetof(struct hm_admin, abi) == 0,
                   "the ABI is the first field");
    const uint32_t *abi = find_export(loader, name, symbol, error);
    if (abi && !hm_abi_is_supported(*abi)) {
        hm_buf_printf(error,
                      "%s of module %s has ABI %u, but this version of Hivemind supports %u to %u. "
                      "Rebuild %s" SUFFIX " with .abi = HM_ABI",
                      symbol, name, *abi, HM_ABI_OLDEST, HM_ABI, name);
        return NULL;
    }
    return abi;
}

const struct hm_commands *hm_loader_commands(const struct hm_loader *loader, const char *name,
                                             struct hm_buf *error)
{
    return find_versioned_export(loader, name, "hm_commands", error);
}

const struct hm_admin *hm_loader_admin(const struct hm_loader *loader, const char *name,
                                       struct hm_buf *error)
{
    return find_versioned_export(loader, name, "hm_admin", error);
}

bool hm_loader_is_role(struct hm_loader *loader, const char *name)
{
    HM_LOCAL(hm_buf, error);
    const struct hm_module *module = hm_loader_load(loader, name, &error);
    if (module) {
        return module->kind == HM_MODULE_ROLE;
    }
    const struct hm_commands *commands = hm_loader_commands(loader, name, &error);
    return error.size > 0 || (commands && commands->list);
}

/* ---- paths of the HTTP API ---- */

static bool is_below(const char *path, const char *name)
{
    size_t size = strlen(name);
    return path[0] == '/' && strncmp(path + 1, name, size) == 0 &&
           (path[1 + size] == '/' || path[1 + size] == '\0');
}

static bool is_missing(const char *text)
{
    return !text || !*text;
}

/* Returns true if `path` has a {name} without a row in its parameters. */
static bool has_undeclared_parameter(const struct hm_http_path *path)
{
    for (const char *at = path->path; (at = strchr(at, '{')) != NULL; at++) {
        struct hm_bytes name = {(const uint8_t *)at + 1, strcspn(at + 1, "}")};
        if (!HM_FIND(path->parameters.keys, path->parameters.count, key,
                     hm_text_is(name, key->name))) {
            return true;
        }
    }
    return false;
}

bool hm_loader_check_http_path(const struct hm_http_path *path, const char *name,
                               struct hm_buf *fault)
{
    if (!path->path || !is_below(path->path, name)) {
        hm_buf_printf(fault, "does not begin with /%s", name);
    } else if (is_missing(path->help) || !path->example || !path->response) {
        hm_buf_append_text(fault, "must set .help, .example and .response");
    } else if (HM_FIND(path->parameters.keys, path->parameters.count, key, is_missing(key->help))) {
        hm_buf_append_text(fault, "has a parameter without .help");
    } else if (has_undeclared_parameter(path)) {
        hm_buf_append_text(fault, "has a name in braces that is not in .parameters");
    } else {
        return true;
    }
    return false;
}

const struct hm_http_path *hm_loader_http_paths(const struct hm_loader *loader, const char *name,
                                                struct hm_buf *complaints)
{
    HM_LOCAL(hm_buf, error); /* reported where the module is needed */
    const struct hm_http_routes *found = find_export(loader, name, "hm_http_routes", &error);
    if (found && !hm_abi_is_supported(found->abi)) {
        hm_buf_printf(complaints,
                      "%sthe API paths of module %s have ABI %u, but this version of Hivemind "
                      "supports %u to %u: rebuild the module with .abi = HM_ABI",
                      complaints->size ? "; " : "", name, found->abi, HM_ABI_OLDEST, HM_ABI);
        return NULL;
    }
    for (const struct hm_http_path *path = found ? found->list : NULL; path && path->method;
         path++) {
        HM_LOCAL(hm_buf, fault);
        if (!hm_loader_check_http_path(path, name, &fault)) {
            hm_buf_printf(complaints, "%spath %s of module %s %s", complaints->size ? "; " : "",
                          path->path ? path->path : "NULL", name, hm_buf_text(&fault));
        }
    }
    return found ? found->list : NULL;
}

const struct hm_http_extension *hm_loader_http_extension(const struct hm_loader *loader,
                                                         const char *name, struct hm_buf *error)
{
    const struct hm_http_routes *routes = find_export(loader, name, "hm_http_routes", error);
    return routes && routes->abi == HM_ABI ? routes->internal : NULL;
}

/* ---- DNS filters ---- */

bool hm_loader_find_dns_filter(const struct hm_loader *loader, const char *name,
                               struct hm_conf_plugin *out)
{
    static const struct hm_conf_schema no_settings;
    HM_LOCAL(hm_buf, error);
    if (!find_module(loader, name, &out->file)) {
        return false;
    }
    const struct hm_dns_filter *filter =
        out->is_untrusted ? NULL : find_export(loader, name, "hm_dns_filter", &error);
    if (filter && hm_abi_is_supported(filter->abi >> 16)) {
        out->schema = filter->schema ? filter->schema : &no_settings;
    }
    return true;
}

/* ---- the extension of the host role ---- */

const struct hm_host_extension *hm_loader_host_extension(const char *name, struct hm_buf *error)
{
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    return find_export(&loader, name, "hm_host_extension", error);
}

/* ---- the hooks of `announce` and `withdraw` ---- */

const struct hm_block_hooks *hm_loader_block_hooks(const char *name, struct hm_buf *error)
{
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    return find_export(&loader, name, "hm_block_hooks", error);
}

/* ---- control sides ---- */

/* Returns the reason why the hooks cannot be used, or NULL. */
static const char *check_control_hooks(const struct hm_control_hooks *hooks)
{
    struct hm_name name;
    if (!hm_abi_is_supported(hooks->abi)) {
        return "this version of Hivemind does not support its ABI. Rebuild the module with .abi = "
               "HM_ABI";
    }
    if (!hooks->role || !hm_name_set(&name, hooks->role, strlen(hooks->role))) {
        return "`role` is not the name of a role";
    }
    for (const struct hm_scope_rules *rules = hooks->scopes; rules && rules->name; rules++) {
        if (!hm_name_set(&name, rules->name, strlen(rules->name)) || !hm_scope_role(&name, NULL)) {
            return "the name of a scope does not have the form ROLE.NAME";
        }
    }
    return NULL;
}

void hm_loader_control_sides(const struct hm_loader *loader, struct hm_control_sides *out,
                             struct hm_buf *complaints)
{
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
    out->count = 0;
    HM_EACH(names.items, names.count, name) {
        HM_LOCAL(hm_buf, error);
        struct hm_control_side side = {.hooks =
                                           find_export(loader, *name, "hm_control_hooks", &error)};
        const char *why = side.hooks ? check_control_hooks(side.hooks) : NULL;
        if (side.hooks && !hm_name_set(&side.module, *name, strlen(*name))) {
            why = "the name of the module is too long";
        } else if (side.hooks && out->count == HM_CONTROL_SIDES_MAX) {
            why = "too many modules are installed";
        }
        if (why) {
            hm_buf_printf(&error, "cannot use hm_control_hooks of module %s: %s", *name, why);
        } else if (side.hooks) {
            out->items[out->count++] = side;
        }
        if (error.size) {
            hm_buf_printf(complaints, "%s\n", hm_buf_text(&error));
        }
    }
}

/* ---- list of modules ---- */

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

struct hm_module_names hm_loader_names(const struct hm_loader *loader)
{
    struct hm_module_names names = {0};
    for (const struct hm_builtin *builtin = first_builtin(); builtin->name; builtin++) {
        add_name(&names.items, &names.count, hm_copy_text(builtin->name));
    }
    for (size_t i = 0; i < loader->search_path_count; i++) {
        const char *search_path = loader->search_paths[i];
        HM_LISTING(directory, opendir(search_path));
        if (is_file(search_path)) {
            add_name(&names.items, &names.count, name_of(search_path));
        }
        for (struct dirent *entry; directory && (entry = readdir(directory));) {
            if (is_module_file(entry->d_name)) {
                add_name(&names.items, &names.count, name_of(entry->d_name));
            }
        }
    }
    HM_SORT(names.items, names.count, compare_names);
    return names;
}

void hm_module_names_fini(struct hm_module_names *names)
{
    HM_FREE_ALL(names->items, names->count, name, hm_free(*name));
}

void hm_loader_fini(struct hm_loader *loader)
{
    HM_FREE_ALL(loader->search_paths, loader->search_path_count, search_path,
                hm_free(*search_path));
    *loader = (struct hm_loader){0};
}
