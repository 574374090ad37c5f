#include "modules/commands/services/declared_services.h"

#include "core/base/memory.h"
#include "core/base/words.h"
#include "core/conf/quoting.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/installation.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"
#include "modules/lib/client/config_trust.h"
#include "modules/lib/output/show.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- the entry as YAML ---- */

static void put_value(struct hm_buf *out, const char *before, const char *value)
{
    hm_conf_put_between(out, HM_CONF_YAML, before, value, "\n");
}

static void put_block(const struct hm_block_definition *block, struct hm_buf *out)
{
    if (block->directory) {
        put_value(out, "    files: ", block->directory);
    }
    if (block->is_spa) {
        hm_buf_append_text(out, "    spa: true\n");
    }
    if (block->php_socket) {
        put_value(out, "    php: ", block->php_socket);
    }
    for (size_t i = 0; i < block->hidden_count; i++) {
        put_value(out, i ? "      - " : "    hide:\n      - ", block->hidden[i] + strlen("/"));
    }
    if (block->target_socket) {
        HM_LOCAL(hm_buf, target);
        hm_buf_printf(&target, HM_RELAY_TO_SOCKET ":%s", block->target_socket);
        put_value(out, "    to: ", hm_buf_text(&target));
    } else if (block->kind == HM_BLOCK_RELAY) {
        put_value(out, "    to: ", HM_ADDR_TEXT(&block->target));
    }
}

static bool is_implied_by_block(const struct hm_block_definition *block, const char *tag)
{
    const bool has_ready_check = block->directory || block->target_socket;
    return strcmp(tag, HM_FILES_TAG) == 0 ||
           strncmp(tag, HM_RELAY_TAG, strlen(HM_RELAY_TAG)) == 0 ||
           (has_ready_check && strcmp(tag, HM_CHECK_TAG HM_BLOCK_READY_PATH) == 0);
}

/* Without a block, release 3.0 must be able to read the entry after a rollback. */
static void put_entry(const struct hm_declared_service *service, struct hm_buf *out)
{
    const struct hm_announce *announce = service->announce;
    const struct hm_block_definition *block = service->block;
    char text[HM_TAG_BYTES_MAX + 1];
    put_value(out, "services:\n  - name: ", announce->service.text);
    hm_buf_printf(out, "    port: %u\n", announce->port);
    put_block(block, out);
    if (announce->weight) {
        hm_buf_printf(out, "    weight: %u\n", announce->weight / HM_SHOW_WEIGHT_UNIT);
    }
    const char *before = "    tags:\n      - ";
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, text);) {
        if (!is_implied_by_block(block, text)) {
            put_value(out, before, text);
            before = "      - ";
        }
    }
    for (uint32_t i = 0; i < announce->vhosts_count; i++) {
        (void)hm_text_copy(announce->vhosts[i].name, text, sizeof text);
        put_value(out, i ? "      - " : "    vhosts:\n      - ", text);
    }
    if (block->requires_index && !block->is_spa) {
        hm_buf_append_text(out, "    check:\n      - http: " HM_INDEX_CHECK_PATH "\n");
        before = "      - command: ";
    } else {
        before = "    check:\n      command: ";
    }
    if (service->command) {
        put_value(out, before, service->command);
    }
}

/* ---- the operator's entry ---- */

static bool has_tag(const struct hm_service *service, const char *wanted)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, tag);) {
        if (strcmp(tag, wanted) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_vhost(const struct hm_service *service, struct hm_bytes name)
{
    return HM_FIND(
        service->vhosts, service->vhosts_count, vhost,
        vhost->name.size == name.size &&
            strncasecmp((const char *)vhost->name.data, (const char *)name.data, name.size) == 0);
}

static bool has_command(const struct hm_service_entry *entry, const char *wanted)
{
    for (const struct hm_conf_node *check = hm_conf_first(entry->node, "check"); check;
         check = check->next) {
        const char *command = hm_conf_text(check, "command");
        if (command && strcmp(command, wanted) == 0) {
            return true;
        }
    }
    return false;
}

static bool satisfies_announcement(const struct hm_service_entry *entry,
                                   const struct hm_declared_service *service)
{
    const struct hm_announce *announce = service->announce;
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, tag);) {
        if (!has_tag(&entry->service, tag)) {
            return false;
        }
    }
    if ((announce->weight && announce->weight != entry->service.weight) ||
        (service->command && !has_command(entry, service->command))) {
        return false;
    }
    return hm_block_definitions_match(&entry->block, service->block) &&
           !HM_FIND(announce->vhosts, announce->vhosts_count, vhost,
                    !has_vhost(&entry->service, vhost->name));
}

/* ---- the generated files ---- */

/* The node names its file, so root edits only what no other user can have prepared. */
static bool may_edit_config(const char *file, struct hm_buf *why)
{
    char directory[PATH_MAX];
    hm_settings_directory(file, directory);
    const char *name = strrchr(file, '/');
    const bool is_installed = (size_t)(name - file) == strlen(HM_SETUP_DIRECTORY) &&
                              strncmp(file, HM_SETUP_DIRECTORY, strlen(HM_SETUP_DIRECTORY)) == 0;
    return is_installed || (hm_path_is_root_only(file, why) &&
                            (access(directory, F_OK) != 0 || hm_path_is_root_only(directory, why)));
}

/* Returns false, with a clause in `why`, if this user cannot edit the node's configuration. */
static bool find_editable_config(const struct hm_client *node, char file[PATH_MAX],
                                 struct hm_buf *why)
{
    if (geteuid() != 0) {
        hm_buf_append_text(why, "this user is not root");
        return false;
    }
    if (!hm_node_find_config_file(&node->control, file)) {
        hm_buf_append_text(why, "the node has no configuration file");
        return false;
    }
    return may_edit_config(file, why);
}

static glob_t list_generated_files(const char *config_file)
{
    char directory[PATH_MAX];
    HM_LOCAL(hm_buf, pattern);
    glob_t found = {};
    hm_settings_directory(config_file, directory);
    hm_buf_printf(&pattern, "%s/" HM_ANNOUNCED_FILE_PREFIX "*.yaml", directory);
    (void)glob(hm_buf_text(&pattern), 0, nullptr, &found);
    return found;
}

/* Deletes the file if `text` is empty. */
static bool put_file(const char *path, struct hm_bytes text)
{
    const struct hm_file_owner owner = {.mode = 0644};
    struct hm_buf error = {};
    if (text.size) {
        return hm_succeeded_or_report(hm_file_write(path, text, &owner, true, &error), &error);
    }
    if (unlink(path) != 0 && errno != ENOENT) {
        hm_print_error("cannot delete %s: %s", path, strerror(errno));
        return false;
    }
    return true;
}

static int edit_file(struct hm_declaration *declaration, const char *path, struct hm_bytes text)
{
    struct hm_previous_file previous = {};
    struct stat about;
    if (stat(path, &about) == 0 && hm_text_read(path, &previous.text)) {
        previous.modified = about.st_mtim;
    }
    const bool is_unchanged = text.size && hm_bytes_equal(hm_buf_view(&previous.text), text);
    if (is_unchanged || !put_file(path, text)) {
        hm_buf_fini(&previous.text);
        return is_unchanged ? EXIT_OK : EXIT_FAILED;
    }
    previous.path = hm_copy_text(path);
    HM_APPEND(declaration->edited, declaration->edited_count) = previous;
    return EXIT_OK;
}

static void forget_edits(struct hm_declaration *declaration)
{
    HM_EACH(declaration->edited, declaration->edited_count, file) {
        hm_free(file->path);
        hm_buf_fini(&file->text);
    }
    hm_free(declaration->edited);
    declaration->edited = nullptr;
    declaration->edited_count = 0;
}

/* `doctor` would report a file with a new time as a pending reload. */
static void restore_files(struct hm_declaration *declaration)
{
    HM_EACH(declaration->edited, declaration->edited_count, file) {
        if (put_file(file->path, hm_buf_view(&file->text)) && file->text.size) {
            (void)utimensat(AT_FDCWD, file->path,
                            (const struct timespec[]){file->modified, file->modified}, 0);
        }
    }
    forget_edits(declaration);
}

/* ---- announce ---- */

static int refuse_user(const struct hm_declared_service *service, struct hm_buf *why)
{
    const char *option = service->block->kind == HM_BLOCK_RELAY ? "--to" : "--files";
    if (service->block->kind != HM_BLOCK_NONE && geteuid() != 0) {
        hm_print_error("cannot use %s: only root can configure nginx. Repeat the command with sudo",
                       option);
        return EXIT_FAILED;
    }
    if (service->block->kind != HM_BLOCK_NONE) {
        hm_print_error("cannot use %s: %s. Run the node with a configuration that only root can "
                       "write, such as " HM_SETUP_FILE,
                       option, hm_buf_text(why));
        return EXIT_FAILED;
    }
    HM_LOCAL(hm_buf, lines);
    put_entry(service, &lines);
    lines.size--; /* the final newline */
    hm_print_error("cannot use --check '%s': it is not /PATH, https/PATH, tcp, grpc or none. Only "
                   "root can add a check command, to a configuration of root, but %s. Add these "
                   "lines to the node's configuration and reload the node:\n%s",
                   service->command, hm_buf_text(why), hm_buf_text(&lines));
    return EXIT_USAGE;
}

/* The node cannot report these settings, because it does not publish them. */
static void list_dropped_options(const struct hm_block_definition *before,
                                 const struct hm_block_definition *after, struct hm_buf *out)
{
    if (before->php_socket && !after->php_socket) {
        hm_buf_append_text(out, " --php ");
        hm_text_put_word(out, before->php_socket);
    }
    HM_EACH(before->hidden, before->hidden_count, path) {
        if (!hm_block_definition_hides(after, *path)) {
            hm_buf_append_text(out, " --hide ");
            hm_text_put_word(out, *path + strlen("/"));
        }
    }
}

/* Appends the options that the new entry lacks to `dropped`. */
static int write_entry(struct hm_declaration *declaration,
                       const struct hm_declared_service *service, struct hm_buf *dropped)
{
    struct hm_config_reload *reload = &declaration->reload;
    const struct hm_announce *announce = service->announce;
    const struct hm_service_entry *entry =
        hm_service_entries_find(&reload->entries, &announce->service, announce->port);
    if (entry && !entry->is_generated) {
        if (satisfies_announcement(entry, service)) {
            return EXIT_OK;
        }
        hm_print_error(
            "service '%s' on port %u is declared in %s:%u with other settings; edit that "
            "file, and run `hivemind reload`",
            announce->service.text, announce->port, entry->node->origin.file,
            entry->node->origin.line);
        return EXIT_FAILED;
    }
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, text);
    if (entry) { /* the file's name may differ in case */
        hm_buf_append_text(&path, entry->node->origin.file);
        list_dropped_options(&entry->block, service->block, dropped);
    } else {
        char directory[PATH_MAX];
        hm_settings_directory(reload->file, directory);
        hm_buf_printf(&path, "%s/" HM_ANNOUNCED_FILE_PREFIX "%s-%u.yaml", directory,
                      announce->service.text, announce->port);
    }
    hm_buf_printf(
        &text,
        "# Written by `hivemind announce`. To remove this file, run `hivemind withdraw %s %u`.\n",
        announce->service.text, announce->port);
    put_entry(service, &text);
    const int code = edit_file(declaration, hm_buf_text(&path), hm_buf_view(&text));
    return code == EXIT_OK && declaration->edited_count ? hm_config_reload_read(reload) : code;
}

static const struct hm_block_outcome *find_own_outcome(const struct hm_block_sync *sync)
{
    return HM_FIND(sync->outcomes, sync->outcome_count, outcome,
                   outcome->entry && outcome->entry == sync->announced);
}

int hm_declaration_write(struct hm_declaration *declaration, struct hm_client *node,
                         const struct hm_declared_service *service)
{
    struct hm_config_reload *reload = &declaration->reload;
    const struct hm_announce *announce = service->announce;
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, dropped);
    if (!find_editable_config(node, reload->file, &why)) {
        return refuse_user(service, &why);
    }
    int code = hm_config_reload_begin(reload, reload->file, node);
    if (code == EXIT_OK) {
        code = hm_config_reload_read(reload);
    }
    if (code == EXIT_OK) {
        code = write_entry(declaration, service, &dropped);
    }
    if (code == EXIT_OK) {
        code = hm_config_reload_consult_node(reload);
    }
    if (code == EXIT_OK) {
        reload->sync.announced =
            hm_service_entries_find(&reload->entries, &announce->service, announce->port);
        hm_config_reload_write_blocks(reload);
        const struct hm_block_outcome *own = find_own_outcome(&reload->sync);
        if (own && own->result == HM_BLOCK_FAILED) {
            code = hm_config_reload_report(reload, &announce->service);
        }
    }
    if (code != EXIT_OK) {
        restore_files(declaration);
    } else if (dropped.size) {
        hm_print_error("warning: this announcement drops settings of %s on port %u. To keep the "
                       "settings, announce again and add:%s",
                       announce->service.text, announce->port, hm_buf_text(&dropped));
    }
    return code;
}

/* ---- withdraw ---- */

bool hm_declaration_exists(const struct hm_client *node, const struct hm_name *service,
                           uint16_t port)
{
    char file[PATH_MAX];
    HM_LOCAL(hm_buf, ignored);
    if (!find_editable_config(node, file, &ignored)) {
        return false;
    }
    HM_AUTO(globfree) glob_t files = list_generated_files(file);
    return HM_FIND(files.gl_pathv, files.gl_pathc, path,
                   hm_is_announced_file(*path, service, port));
}

int hm_declaration_delete(struct hm_declaration *declaration, struct hm_client *node,
                          const struct hm_name *service, uint16_t port)
{
    struct hm_config_reload *reload = &declaration->reload;
    HM_LOCAL(hm_buf, why);
    if (!find_editable_config(node, reload->file, &why)) {
        hm_print_error("cannot withdraw %s: %s", service->text, hm_buf_text(&why));
        return EXIT_FAILED;
    }
    int code = hm_config_reload_begin(reload, reload->file, node);
    HM_AUTO(globfree) glob_t files = list_generated_files(reload->file);
    HM_EACH(files.gl_pathv, files.gl_pathc, path) {
        if (code == EXIT_OK && hm_is_announced_file(*path, service, port)) {
            code = edit_file(declaration, *path, (struct hm_bytes){});
        }
    }
    if (code == EXIT_OK) {
        code = hm_config_reload_read(reload);
    }
    if (code == EXIT_OK) {
        code = hm_config_reload_consult_node(reload);
    }
    if (code != EXIT_OK) {
        restore_files(declaration);
        return code;
    }
    reload->sync.withdrawn = *service;
    reload->sync.withdrawn_port = port;
    hm_config_reload_write_blocks(reload);
    return EXIT_OK;
}

/* ---- the node ---- */

/* An earlier command may have been killed between its write and its signal. */
static bool is_node_current(const struct hm_declaration *declaration)
{
    const struct hm_config_reload *reload = &declaration->reload;
    const struct hm_service_entry *entry = reload->sync.announced;
    struct stat about;
    if (!entry || declaration->edited_count || stat(entry->node->origin.file, &about) != 0 ||
        HM_FIND(reload->sync.outcomes, reload->sync.outcome_count, outcome,
                outcome->result != HM_BLOCK_UNCHANGED)) {
        return false;
    }
    const struct hm_host_port *instance =
        hm_host_ports_find(&reload->published, &entry->service.name, entry->service.port);
    const uint64_t changed_ms =
        (uint64_t)about.st_ctim.tv_sec * 1000 + (uint64_t)about.st_ctim.tv_nsec / 1'000'000;
    return instance && instance->is_configured &&
           changed_ms < hm_query_config_read_ms(reload->node);
}

int hm_declaration_activate(struct hm_declaration *declaration)
{
    struct hm_config_reload *reload = &declaration->reload;
    if (is_node_current(declaration)) {
        return EXIT_OK;
    }
    const int code = hm_config_reload_signal_node(reload);
    if (reload->sync.endangers_node_reload) {
        (void)hm_config_reload_report(reload, nullptr); /* names the service at fault */
    }
    if (code == EXIT_OK && !reload->has_applied_services) {
        hm_print_error(
            "the node has not applied the change, because its roles have changed, or "
            "because it runs an older release. Restart the node, then repeat the command");
        return EXIT_FAILED;
    }
    return code;
}

void hm_declaration_undo(struct hm_declaration *declaration)
{
    struct hm_config_reload *reload = &declaration->reload;
    const struct hm_block_outcome *own = find_own_outcome(&reload->sync);
    if (own && own->replaces_release_3_0) {
        hm_print_error("the service keeps its new definition in %s, because the definition has "
                       "replaced a block of release 3.0",
                       own->entry->node->origin.file);
        return;
    }
    if (declaration->edited_count == 0) {
        return;
    }
    restore_files(declaration);
    if (hm_config_reload_read(reload) != EXIT_OK) {
        return;
    }
    hm_config_reload_write_blocks(reload);
    if (!reload->has_signaled_node || hm_config_reload_signal_node(reload) == EXIT_OK) {
        hm_config_reload_release_blocks(reload);
    }
}

void hm_declaration_fini(struct hm_declaration *declaration)
{
    forget_edits(declaration);
    hm_config_reload_fini(&declaration->reload);
}
