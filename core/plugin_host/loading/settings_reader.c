#include "core/plugin_host/loading/settings_reader.h"

#include "core/base/memory.h"
#include "core/conf/node_settings.h"
#include "core/io/os/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

/* ---- reading files ---- */

struct source {
    char *name;
    struct hm_buf text;
};

struct sources {
    struct source *items;
    size_t count;
    struct hm_conf_plugin_keys plugin_keys;
};

static enum hm_status cannot_read(const char *name, int why, struct hm_buf *error)
{
    hm_buf_printf(error, "%s: %s", name, strerror(why));
    if (why == EISDIR) {
        hm_buf_append_text(error, ". Specify a file, not a directory");
    } else if (why == EACCES) {
        hm_buf_printf(error, ". Give this user (uid %u) read access", (unsigned)geteuid());
    } else if (why == ENOENT) {
        hm_buf_append_text(error,
                           ". For the configuration reference, run `hivemind schema --manual`");
    }
    hm_buf_append_text(error, "\n");
    return why == ENOENT ? HM_NOT_FOUND : HM_IO;
}

/* The parser reports a file that is too large. */
static enum hm_status read_source(struct sources *sources, const char *name, struct hm_buf *error)
{
    struct source source = {.name = hm_copy_text(name)};
    bool is_read = hm_text_read_large(name, HM_CONF_BYTES_MAX, &source.text);
    int why = errno;
    HM_APPEND(sources->items, sources->count) = source;
    return is_read ? HM_OK : cannot_read(name, why, error);
}

void hm_settings_directory(const char *file, char out[PATH_MAX])
{
    const char *slash = strrchr(file, '/');
    const char *end = strrchr(slash ? slash : file, '.');
    snprintf(out, PATH_MAX, "%.*s.d", end ? (int)(end - file) : 0, file);
    if (!end || access(out, F_OK) != 0) {
        snprintf(out, PATH_MAX, "%.*sconf.d", slash ? (int)(slash - file + 1) : 0, file);
    }
}

static enum hm_status read_sources(struct sources *sources, const char *file, struct hm_buf *error)
{
    char directory[PATH_MAX];
    HM_LOCAL(hm_buf, pattern);
    glob_t drop_ins = {0};
    enum hm_status status = read_source(sources, file, error);
    hm_settings_directory(file, directory);
    if (access(directory, R_OK | X_OK) != 0 && errno != ENOENT && status == HM_OK) {
        return cannot_read(directory, errno, error); /* glob() would treat it as empty */
    }
    hm_buf_printf(&pattern, "%s/" HM_SETTINGS_DROP_IN_PATTERN, directory);
    glob(hm_buf_text(&pattern), 0, NULL, &drop_ins); /* glob() returns the paths sorted */
    for (size_t i = 0; i < drop_ins.gl_pathc && status == HM_OK; i++) {
        status = read_source(sources, drop_ins.gl_pathv[i], error);
    }
    globfree(&drop_ins);
    return status;
}

static void free_sources(struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        hm_free(sources->items[i].name);
        hm_buf_fini(&sources->items[i].text);
    }
    hm_free(sources->items);
}

static struct hm_conf *parse_sources(const struct sources *sources,
                                     const struct hm_conf_schema *schema, enum hm_conf_mode mode,
                                     struct hm_conf_errors *errors)
{
    struct hm_conf *conf = hm_conf_new(schema, mode);
    hm_conf_accept_plugin_keys(conf, &sources->plugin_keys);
    for (size_t i = 0; i < sources->count; i++) {
        hm_conf_add(conf, sources->items[i].name, hm_buf_view(&sources->items[i].text), errors);
    }
    (void)!hm_conf_finish(conf, errors); /* any errors are recorded in `errors` */
    return conf;
}

/* ---- loading modules ---- */

static bool has_module(const struct hm_settings *settings, const struct hm_module *module)
{
    return HM_FIND(settings->modules, settings->module_count, one, *one == module) != NULL;
}

static void report_no_modules(const struct hm_loader *loader, const struct hm_conf_node *item,
                              const char *what, struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "cannot load %s %s: no modules found in ", what, HM_QUOTED(item->text));
    for (size_t i = 0; i < loader->search_path_count; i++) {
        hm_buf_printf(&text, "%s%s", i ? ", " : "", loader->search_paths[i]);
    }
    hm_conf_error(errors, &item->origin,
                  "%s. Set the module directory with `modules: [DIRECTORY]` or $HIVEMIND_MODULES",
                  hm_buf_text(&text));
}

/* Reports an unknown module, and lists the available modules of this kind. They must be loaded
 * to determine their kind. */
static void report_unknown(struct hm_loader *loader, const struct hm_conf_node *item,
                           const char *what, enum hm_module_kind kind,
                           const struct hm_module_names *names, struct hm_conf_errors *errors)
{
    HM_AUTO_FREE const char **fit = hm_alloc(names->count, sizeof *fit);
    size_t count = 0;
    HM_EACH(names->items, names->count, name) {
        HM_LOCAL(hm_buf, why);
        const struct hm_module *module = hm_loader_load(loader, *name, &why);
        if (module && module->kind == kind) {
            fit[count++] = *name;
        }
    }
    hm_conf_check_choice(item, what, fit, count,
                         ". To load a custom module, set `modules: [DIRECTORY]`", errors);
}

static void note_unloaded(struct hm_settings *settings, const struct hm_conf_node *node,
                          const char *what)
{
    const struct hm_conf_origin *at = &node->origin;
    hm_buf_printf(&settings->unloaded, "%s:%u:%u: the third-party %s %s was not loaded\n", at->file,
                  at->line, at->column, what, HM_QUOTED(node->text));
}

static bool contains_code(const struct hm_conf_node *node)
{
    bool contains = node->key && node->key->is_code_file && node->text;
    for (const struct hm_conf_node *child = node->first; child && !contains; child = child->next) {
        contains = contains_code(child);
    }
    return contains;
}

static void note_code_files(struct hm_settings *settings, const struct hm_conf_node *node)
{
    if (node->key && node->key->is_code_file && node->text) {
        note_unloaded(settings, node, "plugin");
    }
    for (const struct hm_conf_node *child = node->first; child; child = child->next) {
        note_code_files(settings, child);
    }
}

/* Removes each list item that contains a key with `is_code_file`, so that no module can load the
 * file. */
static void remove_code_files(struct hm_settings *settings, struct hm_conf_node *parent)
{
    parent->last = NULL;
    for (struct hm_conf_node **link = &parent->first, *child; (child = *link) != NULL;) {
        if (parent->shape == HM_CONF_LIST && contains_code(child)) {
            note_code_files(settings, child);
            *link = child->next;
            parent->count--;
        } else {
            remove_code_files(settings, child);
            parent->last = child;
            link = &child->next;
        }
    }
}

/* `untrusted` has the names of the modules that are installed, but must not be loaded. */
static void load_named(struct hm_settings *settings, struct hm_loader *loader,
                       const struct hm_conf_node *list, const char *what, enum hm_module_kind kind,
                       const struct hm_module_names *untrusted, struct hm_conf_errors *errors)
{
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
    for (const struct hm_conf_node *item = list; item; item = item->next) {
        HM_LOCAL(hm_buf, why);
        const struct hm_module *module = hm_loader_load(loader, item->text, &why);
        if (module && module->kind != kind) {
            hm_conf_error(errors, &item->origin, "module %s is not a %s: list it under '%s'",
                          module->name, what,
                          module->kind == HM_MODULE_ROLE ? "roles" : "middlewares");
        } else if (module && !has_module(settings, module)) {
            settings->modules[settings->module_count++] = module;
        } else if (!module && why.size) {
            hm_conf_error(errors, &item->origin, "%s", hm_buf_text(&why));
        } else if (!module && HM_FIND(untrusted->items, untrusted->count, name,
                                      strcmp(*name, item->text) == 0)) {
            note_unloaded(settings, item, what);
        } else if (!module && names.count == 0) {
            report_no_modules(loader, item, what, errors);
        } else if (!module) {
            report_unknown(loader, item, what, kind, &names, errors);
        }
    }
}

static void report_bad_path(const struct hm_conf_node *path, int why, struct hm_conf_errors *errors)
{
    hm_conf_error(errors, &path->origin, "modules: cannot use %s: %s; %s", HM_QUOTED(path->text),
                  strerror(why),
                  why == EACCES ? "give this user read access" : "create it, or remove the entry");
}

/* The search paths of the plugins. */
struct loaders {
    struct hm_loader *trusted;
    struct hm_loader *ignored; /* the paths in `modules`, with `ignores_configured_paths` */
};

static void load_modules(struct hm_settings *settings, const struct loaders *loaders,
                         const struct hm_conf_node *peeked, struct hm_conf_errors *errors)
{
    struct hm_loader *loader = loaders->trusted;
    for (const struct hm_conf_node *path = hm_conf_first(peeked, "modules"); path;
         path = path->next) {
        if (access(path->text, R_OK) != 0) {
            report_bad_path(path, errno, errors);
        } else {
            hm_loader_add_path(loader->ignores_configured_paths ? loaders->ignored : loader,
                               path->text);
        }
    }
    HM_AUTO(hm_module_names_fini)
    struct hm_module_names untrusted = hm_loader_names(loaders->ignored);
    hm_loader_add_defaults(loader);
    load_named(settings, loader, hm_conf_first(peeked, "middlewares"), "middleware",
               HM_MODULE_MIDDLEWARE, &untrusted, errors);
    load_named(settings, loader, hm_conf_first(peeked, "roles"), "role", HM_MODULE_ROLE, &untrusted,
               errors);
}

static bool find_dns_filter(void *context, const char *name, struct hm_conf_plugin *out)
{
    const struct loaders *loaders = context;
    out->is_untrusted = !hm_loader_is_installed(loaders->trusted, name);
    return hm_loader_find_dns_filter(out->is_untrusted ? loaders->ignored : loaders->trusted, name,
                                     out);
}

/* Returns the schema of an item of `dns.filters`, or NULL without role dns. */
static const struct hm_conf_schema *find_filters_schema(const struct hm_settings *settings)
{
    const struct hm_module *const *dns = HM_FIND(settings->modules, settings->module_count, one,
                                                 strcmp((*one)->name, HM_ROLE_DNS) == 0);
    const struct hm_conf_key *filters =
        dns && (*dns)->schema ? hm_conf_row((*dns)->schema, "filters") : NULL;
    return filters ? filters->child : NULL;
}

/* ---- schema and tree ---- */

/* Combines the core's schema with the modules' schemas. If `settings` is NULL, all modules are
 * treated as loaded. */
static const struct hm_conf_schema *build_schema(struct hm_arena *arena,
                                                 const struct hm_loader *loader,
                                                 const struct hm_settings *settings)
{
    struct hm_conf_extension parts[2 * HM_LOADER_MODULES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < loader->module_count; i++) {
        const struct hm_module *module = loader->modules[i];
        bool loaded = !settings || has_module(settings, module);
        if (module->schema) {
            parts[count++] =
                (struct hm_conf_extension){module->name, module->schema, module->name, loaded};
        }
        if (module->root) {
            parts[count++] = (struct hm_conf_extension){NULL, module->root, module->name, loaded};
        }
    }
    return hm_conf_compose(arena, &hm_conf_root_schema, parts, count);
}

static void load_all(struct hm_loader *loader)
{
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
    HM_EACH(names.items, names.count, name) {
        HM_LOCAL(hm_buf, why);
        hm_loader_load(loader, *name, &why);
    }
}

const struct hm_conf_schema *hm_settings_schema(struct hm_arena *arena, struct hm_loader *loader)
{
    load_all(loader);
    return build_schema(arena, loader, NULL);
}

/* Parses again with the schemas of all installed modules, so that the error for an unknown key
 * can name the unloaded module that it belongs to. */
static void explain_error(struct hm_settings *settings, struct hm_loader *loader,
                          const struct sources *sources, struct hm_conf_errors *errors)
{
    load_all(loader);
    hm_conf_free(parse_sources(sources, build_schema(&settings->arena, loader, settings),
                               HM_CONF_STRICT, errors));
}

static void adopt_tree(struct hm_settings *settings, struct hm_conf *conf)
{
    settings->conf = conf;
    settings->root = hm_conf_root(conf);
    for (size_t i = 0; i < settings->module_count; i++) {
        const struct hm_module *module = settings->modules[i];
        settings->sections[i] = module->schema ? hm_conf_get(settings->root, module->name) : NULL;
    }
    for (const struct hm_conf_node *role = hm_conf_first(settings->root, "roles");
         role && settings->role_count < HM_NODE_ROLES_MAX; role = role->next) {
        struct hm_name name = hm_name_of(role->text);
        /* Skip duplicates: `hivemind role add` may have written the role to another file. */
        if (!HM_FIND(settings->roles, settings->role_count, one, hm_name_equal(one, &name))) {
            settings->roles[settings->role_count++] = name;
        }
    }
    const struct hm_conf_node *list = hm_conf_get(settings->root, "join");
    settings->join = hm_alloc(list->count, sizeof *settings->join);
    for (const struct hm_conf_node *item = list->first; item; item = item->next) {
        struct hm_buf text = {0};
        bool has_port = item->addr.port != 0;
        if (item->addr.family) {
            hm_buf_append_text(&text,
                               has_port ? HM_ADDR_TEXT(&item->addr) : HM_IP_TEXT(&item->addr));
        } else if (has_port) {
            hm_buf_printf(&text, "%s:%u", item->text, item->addr.port);
        } else {
            hm_buf_append_text(&text, item->text);
        }
        settings->join[settings->join_count++] = hm_buf_text(&text);
    }
}

/* Reports the first required key of a module whose section is missing. The schema check skips
 * missing sections, because the module may not be loaded. */
static void require_section(const struct hm_module *module, const struct hm_conf_node *root,
                            struct hm_conf_errors *errors)
{
    const struct hm_conf_schema *schema = module->schema;
    const char *what = module->kind == HM_MODULE_ROLE ? "roles" : "middlewares";
    const struct hm_conf_key *key = HM_FIND(schema->keys, schema->count, one, one->required);
    if (key) {
        hm_conf_error(errors, &hm_conf_get(root, what)->origin,
                      "%.*s %s requires the key %s: add %s: {%s: ..} (%s)", (int)strlen(what) - 1,
                      what, module->name, key->name, module->name, key->name, key->help);
    }
}

static void check_advertise(const struct hm_conf_node *root, struct hm_conf_errors *errors)
{
    const struct hm_conf_node *node = hm_conf_get(root, "advertise");
    if (node && !hm_addr_is_none(&node->addr) && !hm_addr_is_unicast(&node->addr)) {
        hm_conf_error(errors, &node->origin,
                      "advertise: %s is not a unicast address: use an address of this machine, or "
                      "remove the line",
                      HM_IP_TEXT(&node->addr));
    }
}

/* Checks the length of a configured path. The default path is checked when the socket is
 * created. */
static void check_socket(const struct hm_conf_node *root, struct hm_conf_errors *errors)
{
    const struct hm_conf_node *node = hm_conf_get(root, "socket");
    size_t size = node ? strlen(node->text) : 0;
    size_t max_length = sizeof((struct sockaddr_un *)0)->sun_path - 1;
    if (size > max_length) {
        hm_conf_error(errors, &node->origin,
                      "socket: the path is %zu bytes long, but the limit for a socket is %zu: use "
                      "a shorter path",
                      size, max_length);
    }
}

/* Runs the modules' own checks, for what the schema cannot express. */
static void run_module_checks(const struct hm_settings *settings, struct hm_conf_errors *errors)
{
    for (size_t i = 0; i < settings->module_count; i++) {
        const struct hm_module *module = settings->modules[i];
        size_t before = errors->count;
        if (module->check) {
            module->check(settings->sections[i], settings->root, errors);
        }
        if (module->schema && errors->count == before &&
            !hm_conf_is_set(settings->root, module->name)) {
            require_section(module, settings->root, errors);
        }
    }
}

enum hm_status hm_settings_read_with_errors(const char *file, struct hm_loader *loader,
                                            struct hm_settings *out, struct hm_conf_errors *errors,
                                            struct hm_buf *error)
{
    struct sources sources = {0};
    struct hm_settings settings = {0};
    HM_LOCAL(hm_conf_errors, peek_errors);
    HM_LOCAL(hm_conf_errors, reported);
    HM_LOCAL(hm_loader, ignored);
    struct loaders loaders = {.trusted = loader, .ignored = &ignored};
    enum hm_status status = read_sources(&sources, file, error);
    if (status == HM_OK) {
        /* The errors are dropped, because the second pass finds them again. */
        struct hm_conf *peeked =
            parse_sources(&sources, &hm_conf_root_schema, HM_CONF_PEEK, &peek_errors);
        load_modules(&settings, &loaders, hm_conf_root(peeked), errors);
        hm_conf_free(peeked);
        sources.plugin_keys =
            (struct hm_conf_plugin_keys){find_filters_schema(&settings), find_dns_filter, &loaders};
        size_t module_errors = errors->count;
        enum hm_conf_mode mode = settings.unloaded.size ? HM_CONF_PARTIAL : HM_CONF_STRICT;
        struct hm_conf *conf =
            parse_sources(&sources, build_schema(&settings.arena, loader, &settings), mode, errors);
        bool reads = errors->count == 0;
        if (reads && loader->ignores_configured_paths) {
            /* The tree is const only for its readers. */
            remove_code_files(&settings, (struct hm_conf_node *)hm_conf_root(conf));
        }
        if (reads) {
            adopt_tree(&settings, conf);
            check_advertise(settings.root, errors);
            check_socket(settings.root, errors);
            errors->starting = loader->is_node_starting;
            run_module_checks(&settings, errors);
        } else {
            hm_conf_free(conf);
        }
        if (errors->count == 0) {
            *out = settings;
        } else {
            status = HM_BAD_CONFIG;
            if (!reads && mode == HM_CONF_STRICT && errors->count > module_errors) {
                explain_error(&settings, loader, &sources, &reported);
                errors->count = module_errors;
            }
            for (size_t i = 0; i < reported.count; i++) {
                hm_conf_error(errors, &reported.items[i].at, "%s", reported.items[i].text);
                hm_conf_errors_set_remedy(errors, reported.items[i].remedy);
            }
            hm_conf_errors_print(errors, error);
            hm_settings_fini(&settings);
        }
    }
    free_sources(&sources);
    return status;
}

enum hm_status hm_settings_read(const char *file, struct hm_loader *loader, struct hm_settings *out,
                                struct hm_buf *error)
{
    HM_LOCAL(hm_conf_errors, errors);
    return hm_settings_read_with_errors(file, loader, out, &errors, error);
}

void hm_settings_peek(const char *file, const struct hm_loader *loader, struct hm_settings *out)
{
    struct sources sources = {0};
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_buf, error);
    (void)!read_sources(&sources, file, &error);
    *out = (struct hm_settings){0};
    out->conf =
        parse_sources(&sources, build_schema(&out->arena, loader, NULL), HM_CONF_PEEK, &errors);
    out->root = hm_conf_root(out->conf);
    free_sources(&sources);
}

const struct hm_conf_node *hm_settings_section(const struct hm_settings *settings,
                                               const char *module)
{
    const struct hm_module *const *found =
        HM_FIND(settings->modules, settings->module_count, one, strcmp((*one)->name, module) == 0);
    return found ? settings->sections[found - settings->modules] : NULL;
}

size_t hm_settings_list_secrets(const struct hm_settings *settings,
                                const char *paths[HM_SETTINGS_SECRETS_MAX])
{
    size_t count = 0;
    paths[count++] = hm_conf_text(settings->root, "key_file");
    for (size_t i = 0; i < settings->module_count; i++) {
        const struct hm_conf_node *section = settings->sections[i];
        const struct hm_conf_node *value = section ? section->first : NULL;
        for (; value && count < HM_SETTINGS_SECRETS_MAX; value = value->next) {
            if (value->key->is_secret_file && value->text) {
                paths[count++] = value->text;
            }
        }
    }
    return count;
}

enum hm_status hm_settings_read_key(const struct hm_settings *settings, struct hm_key *out,
                                    struct hm_buf *message)
{
    const struct hm_conf_origin *at = &hm_conf_get(settings->root, "key_file")->origin;
    HM_LOCAL(hm_buf, reason);
    enum hm_status status =
        hm_key_file_read(hm_conf_text(settings->root, "key_file"), out, &reason);
    if (status == HM_OK && !hm_key_has_root(out)) {
        hm_buf_clear(&reason);
        hm_buf_printf(&reason,
                      "invalid cluster key %s: it is a plain key without a root key. Use the "
                      "cluster.key that `hivemind keygen --cluster DIR` writes",
                      hm_conf_text(settings->root, "key_file"));
        status = HM_BAD_BYTES;
    }
    if (status != HM_OK) {
        hm_buf_printf(message, "%s:%u:%u: ", at->file, at->line, at->column);
    }
    hm_buf_append_text(message, hm_buf_text(&reason));
    return status;
}

enum hm_status hm_settings_read_root_key(const struct hm_settings *settings,
                                         const struct hm_key *key, struct hm_root_key *out,
                                         struct hm_buf *message)
{
    HM_LOCAL(hm_buf, reason);
    const struct hm_conf_node *section = hm_settings_section(settings, "control");
    const char *path = section ? hm_conf_text(section, "root_key") : NULL;
    if (!path) {
        return HM_OK;
    }
    const struct hm_roots roots = hm_roots_of(key);
    enum hm_status status = hm_key_file_read_root(path, out, &reason);
    if (status == HM_OK && !hm_roots_include(&roots, out)) {
        hm_buf_printf(&reason,
                      "the root key %s does not belong to the cluster key %s. Use root.key and "
                      "cluster.key from the same `hivemind keygen --cluster DIR` call",
                      path, hm_conf_text(settings->root, "key_file"));
        hm_root_key_fini(out);
        status = HM_DENIED;
    }
    if (status != HM_OK) {
        const struct hm_conf_origin *at = &hm_conf_get(section, "root_key")->origin;
        hm_buf_printf(message, "%s:%u:%u: %s", at->file, at->line, at->column,
                      hm_buf_text(&reason));
    }
    return status;
}

/* ---- reload ---- */

/* Reverts one change in its map: restores the old value, or removes a key that was added. */
static void undo_change(struct hm_arena *arena, const struct hm_conf_change *change)
{
    /* This function owns the tree; the const is for other users of the change. */
    struct hm_conf_node *map = (struct hm_conf_node *)change->map;
    struct hm_conf_node **link = &map->first;
    while (*link != change->after) { /* NULL: the end of the list */
        link = &(*link)->next;
    }
    struct hm_conf_node *next = *link ? (*link)->next : NULL;
    if (change->before) {
        if (!*link) {
            *link = hm_arena_alloc(arena, 1, sizeof **link);
        }
        **link = *change->before;
        (*link)->next = next;
    } else {
        *link = next;
    }
    map->count = 0;
    for (struct hm_conf_node *child = map->first; child; child = child->next) {
        map->last = child;
        map->count++;
    }
}

bool hm_settings_revert_restart_keys(struct hm_settings *fresh, const struct hm_settings *old,
                                     const struct hm_conf_diff *diff)
{
    bool same = fresh->module_count == old->module_count;
    for (size_t i = 0; same && i < fresh->module_count; i++) {
        same = fresh->modules[i] == old->modules[i];
    }
    for (size_t i = 0; same && i < diff->count; i++) {
        if (!diff->items[i].live) {
            undo_change(&fresh->arena, &diff->items[i]);
        }
    }
    return same;
}

void hm_settings_fini(struct hm_settings *settings)
{
    HM_FREE_ALL(settings->join, settings->join_count, entry, hm_free(*entry));
    hm_conf_free(settings->conf);
    hm_buf_fini(&settings->unloaded);
    hm_arena_fini(&settings->arena);
    *settings = (struct hm_settings){0};
}
