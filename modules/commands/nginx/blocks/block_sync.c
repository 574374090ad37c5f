/* Decides which guarded blocks must change, so that nginx matches the definitions. */
#include "core/io/os/text_file.h"
#include "core/service/tags/files_tag.h"
#include "modules/commands/nginx/blocks/block_activation.h"
#include "modules/commands/nginx/blocks/block_conflicts.h"
#include "modules/commands/nginx/blocks/block_port.h"
#include "modules/commands/nginx/blocks/directory_overlaps.h"
#include "modules/lib/client/config_trust.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

extern const struct hm_block_hooks hm_nginx_block_hooks;

struct planner {
    struct hm_block_sync *sync;
    struct hm_nginx_install nginx;
    struct hm_nginx_config config;
    int master; /* 0: nginx does not run */
    struct hm_block_changes changes;
};

static void planner_fini(struct planner *planner)
{
    hm_nginx_config_fini(&planner->config);
    hm_block_changes_fini(&planner->changes);
}

static void inspect_nginx(struct planner *planner)
{
    if (hm_nginx_find(&planner->nginx)) {
        planner->master = hm_nginx_find_master(&planner->nginx);
        hm_nginx_config_read(planner->nginx.conf, &planner->config);
    }
}

/* Returns the index of the new outcome. */
static size_t add_outcome(struct hm_block_sync *sync, const struct hm_name *service, uint16_t port,
                          const struct hm_service_entry *entry, enum hm_block_result result)
{
    HM_APPEND(sync->outcomes, sync->outcome_count) = (struct hm_block_outcome){
        .service = *service, .port = port, .entry = entry, .result = result};
    return sync->outcome_count - 1;
}

/* ---- refusals ---- */

static bool check_source(const struct hm_service_entry *entry, struct hm_buf *why)
{
    HM_LOCAL(hm_buf, reason);
    if (!hm_path_is_root_only(entry->node->origin.file, &reason)) {
        hm_buf_printf(why,
                      "only root may configure nginx, but %s. Copy the file with `install -o root "
                      "-m 644` to a directory that only root can write",
                      hm_buf_text(&reason));
        return false;
    }
    return true;
}

/* The advice does not name the role nginx, because that role holds all TLS keys. */
static bool check_nginx(const struct planner *planner, const struct hm_service_entry *entry,
                        const struct hm_block_file *file, struct hm_buf *why)
{
    const struct hm_nginx_install *nginx = &planner->nginx;
    const struct hm_block_template *template = hm_block_get_template(entry->block.kind);
    if (!nginx->is_member) {
        hm_buf_printf(why, "cannot use %s: this machine has no nginx node. %s", template->option,
                      template->alternative);
        return false;
    }
    if (!planner->master && entry == planner->sync->announced) {
        hm_buf_printf(why,
                      "cannot use %s: nginx is not running. Start nginx, then repeat the command",
                      template->option);
        return false;
    }
    if (!hm_nginx_find_include(&planner->config, file->path)) {
        hm_buf_printf(why,
                      "cannot configure nginx: it would not read %s. Add this line to the `http` "
                      "block of %s:\n"
                      "  include %s;",
                      file->path, nginx->conf, nginx->files.blocks);
        return false;
    }
    return true;
}

/* The validation of the configuration sees only the text of the path. */
static bool check_directory(const struct hm_block_definition *block, struct hm_buf *why)
{
    HM_AUTO_FREE char *resolved = block->directory ? realpath(block->directory, nullptr) : nullptr;
    if (resolved && strcmp(resolved, "/") == 0) {
        hm_buf_printf(why,
                      "%s would publish the whole file system. Name the directory of the site, "
                      "such as /srv/www",
                      block->directory);
        return false;
    }
    return true;
}

/* ---- entries with a block ---- */

/* A relay to an IP address is always ready, and would pass the probe to the application. */
static bool is_previous_block_ready(const struct planner *planner, const struct hm_block_file *file,
                                    struct hm_buf *text)
{
    if (!planner->master) {
        return false;
    }
    return (file->kind == HM_BLOCK_RELAY && !strstr(hm_buf_text(text), "unix:")) ||
           hm_block_port_probe(file->port, HM_BLOCK_READY_PATH) == HM_BLOCK_WORKING;
}

/* A block may wait for its files, unless the command or a working site needs them now. */
static bool check_files(const struct planner *planner, const struct hm_block_change *change,
                        struct hm_block_outcome *outcome)
{
    const struct hm_block_template *template = hm_block_get_template(change->block->kind);
    if (template->lacks_files && template->lacks_files(change->block, &outcome->message)) {
        return !change->was_ready && outcome->entry != planner->sync->announced;
    }
    return !hm_block_lacks_socket(change->block, &outcome->message) || !change->was_ready;
}

/* The previous command may have been killed before it reloaded nginx, so a probe decides. Returns
 * HM_BLOCK_WRITTEN if nginx must load the file. */
static enum hm_block_result review_current_file(const struct planner *planner,
                                                struct hm_block_change *change,
                                                struct hm_block_outcome *outcome)
{
    if (!check_files(planner, change, outcome)) {
        return HM_BLOCK_FAILED;
    }
    if (!planner->master) {
        return HM_BLOCK_UNCHANGED;
    }
    const enum hm_block_state state = hm_block_port_probe(outcome->port, change->probe_path);
    if (state == HM_BLOCK_ABSENT) {
        change->action = HM_ACTION_LOAD;
        hm_buf_clear(&change->previous);
        return HM_BLOCK_WRITTEN;
    }
    if (!outcome->message.size) {
        (void)hm_block_port_find_fault(change->block, state, planner->nginx.user,
                                       &outcome->message);
    }
    const bool is_required = outcome->entry == planner->sync->announced;
    if (state == HM_BLOCK_DENYING || (state == HM_BLOCK_UNREADY && is_required)) {
        return HM_BLOCK_FAILED;
    }
    return HM_BLOCK_UNCHANGED;
}

/* `file` is the block that the entry replaces, or nullptr. Returns HM_BLOCK_WRITTEN if `change`,
 * whose path is set, must be applied. */
static enum hm_block_result plan_file(const struct planner *planner,
                                      const struct hm_block_file *file,
                                      struct hm_block_change *change,
                                      struct hm_block_outcome *outcome)
{
    HM_LOCAL(hm_buf, probe_path);
    const struct hm_block_owner owner = hm_block_file_owner(file, &planner->sync->owner);
    hm_block_file_generate(change->block, &owner, &change->text, &probe_path);
    change->probe_path = hm_copy_text(hm_buf_text(&probe_path));
    if (file) {
        (void)hm_text_read(file->path, &change->previous);
        switch (hm_block_file_compare(hm_buf_view(&change->previous), hm_buf_view(&change->text))) {
        case HM_BLOCK_FILE_CURRENT:
            return review_current_file(planner, change, outcome);
        case HM_BLOCK_FILE_CUSTOMIZED:
            return HM_BLOCK_UNCHANGED;
        case HM_BLOCK_FILE_CONFLICTING:
            hm_buf_printf(&outcome->message,
                          "cannot replace %s: the file was edited. Move the file to another "
                          "directory, then repeat the command",
                          file->path);
            return HM_BLOCK_FAILED;
        case HM_BLOCK_FILE_OUTDATED:
            break;
        }
        change->was_ready = is_previous_block_ready(planner, file, &change->previous);
        outcome->replaces_release_3_0 = !file->config_file[0];
    }
    const bool is_possible =
        hm_block_check_target(change->block, planner->sync, &planner->nginx, &outcome->message) &&
        check_directory(change->block, &outcome->message) && check_files(planner, change, outcome);
    return is_possible ? HM_BLOCK_WRITTEN : HM_BLOCK_FAILED;
}

static bool is_being_deleted(const struct planner *planner, const char *path)
{
    return HM_FIND(planner->changes.items, planner->changes.count, change,
                   change->action == HM_ACTION_DELETE && strcmp(change->path, path) == 0);
}

static enum hm_block_result plan_block(struct planner *planner, struct hm_block_change *change,
                                       struct hm_block_outcome *outcome)
{
    const struct hm_block_sync *sync = planner->sync;
    const struct hm_service_entry *entry = outcome->entry;
    struct hm_buf *why = &outcome->message;
    struct hm_block_file file;
    const bool has_file = hm_block_file_read(&planner->nginx.files, outcome->port, &file);
    (void)snprintf(change->path, sizeof change->path, "%s", file.path);
    if (!check_source(entry, why) || !check_nginx(planner, entry, &file, why) ||
        (has_file && !hm_block_file_check_node(&file, &sync->owner, why))) {
        return HM_BLOCK_FAILED;
    }
    if (has_file && hm_name_equal_nocase(&file.service, &outcome->service)) {
        return plan_file(planner, &file, change, outcome);
    }
    if (has_file && !hm_block_is_obsolete(&file, sync)) {
        hm_block_describe_taken_port(outcome->port, &file.service, file.port, why);
        return HM_BLOCK_FAILED;
    }
    if (!hm_block_check_neighbors(entry, sync, why) ||
        (!has_file && !hm_block_port_is_usable(outcome->port, &planner->nginx, why))) {
        return HM_BLOCK_FAILED;
    }
    if (has_file && !is_being_deleted(planner, file.path)) {
        return HM_BLOCK_WAITING; /* the sites of the removed service would publish this block */
    }
    return plan_file(planner, nullptr, change, outcome);
}

static void plan_entry(struct planner *planner, size_t outcome_index)
{
    struct hm_block_outcome *outcome = &planner->sync->outcomes[outcome_index];
    struct hm_block_change change = {
        .action = HM_ACTION_WRITE, .outcome_index = outcome_index, .block = &outcome->entry->block};
    outcome->result = plan_block(planner, &change, outcome);
    if (outcome->result == HM_BLOCK_WRITTEN) {
        HM_APPEND(planner->changes.items, planner->changes.count) = change;
    } else {
        hm_block_change_fini(&change);
    }
}

/* ---- blocks without an entry ---- */

static void plan_deletion(struct planner *planner, const struct hm_block_file *file,
                          size_t outcome_index)
{
    struct hm_block_change change = {.action = HM_ACTION_DELETE, .outcome_index = outcome_index};
    (void)snprintf(change.path, sizeof change.path, "%s", file->path);
    HM_APPEND(planner->changes.items, planner->changes.count) = change;
}

/* The node publishes an ordinary entry at once, so an obsolete block must leave its port first. */
static void review_file(struct planner *planner, const struct hm_block_file *file)
{
    struct hm_block_sync *sync = planner->sync;
    const struct hm_service_entry *rival = hm_block_find_ordinary_entry(sync, file->port);
    if (hm_block_is_obsolete(file, sync)) {
        const size_t index =
            add_outcome(sync, &file->service, file->port, nullptr, HM_BLOCK_WAITING);
        if (rival) {
            plan_deletion(planner, file, index);
        }
    } else if (rival && !hm_name_equal_nocase(&rival->service.name, &file->service)) {
        const size_t index =
            add_outcome(sync, &rival->service.name, file->port, rival, HM_BLOCK_FAILED);
        hm_block_describe_taken_port(file->port, &file->service, file->port,
                                     &sync->outcomes[index].message);
    }
}

/* ---- services that change their port ---- */

static bool has_ready_block(const struct planner *planner, const struct hm_name *service,
                            uint16_t port)
{
    struct hm_block_file file;
    HM_LOCAL(hm_buf, text);
    return hm_block_file_read(&planner->nginx.files, port, &file) &&
           hm_name_equal_nocase(&file.service, service) && hm_text_read(file.path, &text) &&
           is_previous_block_ready(planner, &file, &text);
}

/* Returns a working instance of `service` that a reload of the node would withdraw, or nullptr. */
static const struct hm_host_port *find_predecessor(const struct planner *planner,
                                                   const struct hm_name *service)
{
    const struct hm_block_sync *sync = planner->sync;
    return HM_FIND(sync->published->items, sync->published->count, instance,
                   instance->is_configured && hm_name_equal_nocase(&instance->service, service) &&
                       !hm_service_entries_find(sync->entries, service, instance->port) &&
                       (!instance->has_block || has_ready_block(planner, service, instance->port)));
}

/* A block that waits for its port is written only after the reload, so it cannot be tested. */
static bool may_entry_work(const struct planner *planner, const struct hm_service_entry *entry)
{
    const struct hm_block_sync *sync = planner->sync;
    return entry->block.kind == HM_BLOCK_NONE ||
           HM_FIND(sync->outcomes, sync->outcome_count, outcome,
                   outcome->entry == entry && outcome->result == HM_BLOCK_WAITING) ||
           has_ready_block(planner, &entry->service.name, entry->service.port);
}

/* The node treats a new port as a removal and an addition, and would apply the removal although the
 * addition has failed. */
static void review_move(const struct planner *planner, struct hm_block_outcome *outcome)
{
    struct hm_block_sync *sync = planner->sync;
    const struct hm_name *service = &outcome->service;
    if (!planner->master || !outcome->entry || hm_name_equal_nocase(service, &sync->withdrawn) ||
        hm_host_ports_find(sync->published, service, outcome->port)) {
        return;
    }
    const struct hm_host_port *predecessor = find_predecessor(planner, service);
    if (!predecessor ||
        HM_FIND(sync->entries->items, sync->entries->count, entry,
                !entry->is_superseded && hm_name_equal_nocase(&entry->service.name, service) &&
                    may_entry_work(planner, entry))) {
        return;
    }
    hm_buf_printf(&outcome->message,
                  "%sThe service stays on port %u until this entry works, or the node restarts",
                  outcome->message.size ? ". " : "", predecessor->port);
    sync->endangers_node_reload = true;
}

/* ---- the hooks ---- */

static void activate_changes(struct planner *planner)
{
    struct hm_block_sync *sync = planner->sync;
    hm_block_changes_activate(&planner->changes, &planner->nginx, sync);
    HM_EACH(sync->outcomes, sync->outcome_count, outcome) {
        const bool has_changed = HM_FIND(planner->changes.items, planner->changes.count, change,
                                         &sync->outcomes[change->outcome_index] == outcome);
        const struct hm_service_entry *entry = outcome->entry;
        if (!entry || outcome->result == HM_BLOCK_FAILED ||
            !(has_changed || entry == sync->announced)) {
            continue;
        }
        const struct hm_block_template *template = hm_block_get_template(entry->block.kind);
        if (template->print_warnings) {
            template->print_warnings(&entry->block);
        }
    }
}

static bool needs_block(const struct hm_service_entry *entry)
{
    return entry->block.kind != HM_BLOCK_NONE && !entry->is_superseded;
}

static void write_blocks(struct hm_block_sync *sync)
{
    HM_LOCAL(planner, planner);
    HM_LOCAL(hm_block_files, files);
    const struct hm_nginx_files paths = hm_nginx_locate_files();
    planner.sync = sync;
    hm_block_files_list(&paths, &sync->owner, &files);
    HM_EACH(files.items, files.count, file) {
        review_file(&planner, file);
    }
    const struct hm_service_entries *entries = sync->entries;
    if (!entries || !(planner.changes.count || hm_block_changes_are_unfinished(&paths) ||
                      HM_FIND(entries->items, entries->count, entry, needs_block(entry)))) {
        return;
    }
    inspect_nginx(&planner);
    HM_EACH(entries->items, entries->count, entry) {
        if (needs_block(entry)) {
            plan_entry(&planner, add_outcome(sync, &entry->service.name, entry->service.port, entry,
                                             HM_BLOCK_UNCHANGED));
        }
    }
    activate_changes(&planner);
    sync->endangers_node_reload = HM_FIND(sync->outcomes, sync->outcome_count, outcome,
                                          !outcome->entry && outcome->result == HM_BLOCK_FAILED);
    HM_EACH(sync->outcomes, sync->outcome_count, outcome) {
        review_move(&planner, outcome);
    }
}

static void release_blocks(struct hm_block_sync *sync)
{
    HM_LOCAL(planner, planner);
    planner.sync = sync;
    inspect_nginx(&planner);
    for (size_t i = 0; i < sync->outcome_count; i++) {
        const struct hm_block_outcome *outcome = &sync->outcomes[i];
        const struct hm_host_port *instance =
            hm_host_ports_find(sync->published, &outcome->service, outcome->port);
        const bool is_published = instance && instance->has_block;
        struct hm_block_file file;
        if (outcome->result == HM_BLOCK_WAITING && !outcome->entry && !is_published &&
            hm_block_file_read(&planner.nginx.files, outcome->port, &file)) {
            plan_deletion(&planner, &file, i);
        }
    }
    for (size_t i = 0; i < sync->outcome_count; i++) {
        if (sync->outcomes[i].result == HM_BLOCK_WAITING && sync->outcomes[i].entry) {
            plan_entry(&planner, i);
        }
    }
    const struct hm_service_entry *announced = sync->announced;
    sync->announced = nullptr; /* its warnings are printed */
    activate_changes(&planner);
    sync->announced = announced;
}

static bool check_port(const struct hm_control_client *node,
                       const struct hm_block_definition *block)
{
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    struct hm_block_file file;
    if (!hm_block_file_read(&nginx, block->port, &file)) {
        return true;
    }
    char config_file[PATH_MAX];
    const struct hm_block_owner owner = hm_block_owner_of_node(node, config_file);
    HM_LOCAL(hm_buf, why);
    if (!hm_block_file_check_node(&file, &owner, &why)) {
        ; /* `why` has the reason */
    } else if (!hm_name_equal_nocase(&file.service, &block->service)) {
        hm_block_describe_taken_port(file.port, &file.service, file.port, &why);
    } else if (file.kind != block->kind) {
        hm_print_error("cannot announce %s without %s: nginx serves port %u for that option. "
                       "Repeat the option, or first run `hivemind withdraw %s %u`",
                       block->service.text, hm_block_get_template(file.kind)->option, file.port,
                       file.service.text, file.port);
        return false;
    } else {
        return true;
    }
    hm_print_error("cannot announce %s: %s", block->service.text, hm_buf_text(&why));
    return false;
}

const struct hm_block_hooks hm_nginx_block_hooks = {
    .check_port = check_port,
    .write_blocks = write_blocks,
    .release_blocks = release_blocks,
    .list_overlaps = hm_directory_overlaps_list,
};
