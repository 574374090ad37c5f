#include "modules/commands/nginx/blocks/block_activation.h"

#include "core/base/memory.h"
#include "core/base/pidfd.h"
#include "core/io/machine/generated_file.h"
#include "modules/commands/nginx/blocks/block_port.h"
#include "modules/commands/nginx/nginx_children.h"

#include <hivemind/system.h>

#include <errno.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A deleted file has this suffix until nginx has dropped its block. */
#define DELETED_SUFFIX ".deleted"

static constexpr uint32_t reload_ms = 15'000;
static constexpr int node_exit_ms = 5000;

struct activation {
    const struct hm_block_changes *changes;
    const struct hm_nginx_install *nginx;
    struct hm_block_sync *sync;
    int master; /* 0: nginx does not run */
};

static struct hm_block_outcome *outcome_of(const struct activation *activation,
                                           const struct hm_block_change *change)
{
    return &activation->sync->outcomes[change->outcome_index];
}

static bool has_failed(const struct activation *activation, const struct hm_block_change *change)
{
    return outcome_of(activation, change)->result == HM_BLOCK_FAILED;
}

/* Returns the empty buffer for the reason. */
static struct hm_buf *fail_change(const struct activation *activation,
                                  const struct hm_block_change *change)
{
    struct hm_block_outcome *outcome = outcome_of(activation, change);
    outcome->result = HM_BLOCK_FAILED;
    hm_buf_clear(&outcome->message);
    return &outcome->message;
}

/* ---- files ---- */

static bool write_file(const char *path, const struct hm_buf *text, struct hm_buf *why)
{
    const struct hm_file_owner owner = {.mode = 0644};
    return hm_file_write(path, hm_buf_view(text), &owner, true, why) == HM_OK;
}

static bool rename_file(const char *path, const char *old_suffix, const char *new_suffix,
                        struct hm_buf *why)
{
    HM_LOCAL(hm_buf, from);
    HM_LOCAL(hm_buf, to);
    hm_buf_printf(&from, "%s%s", path, old_suffix);
    hm_buf_printf(&to, "%s%s", path, new_suffix);
    if (rename(hm_buf_text(&from), hm_buf_text(&to)) != 0) {
        hm_buf_printf(why, "cannot rename %s: %s", hm_buf_text(&from), strerror(errno));
        return false;
    }
    return true;
}

static void change_file(const struct activation *activation, const struct hm_block_change *change)
{
    HM_LOCAL(hm_buf, why);
    const bool deletes = change->action == HM_ACTION_DELETE;
    outcome_of(activation, change)->result = deletes ? HM_BLOCK_DELETED : HM_BLOCK_WRITTEN;
    if ((deletes && !rename_file(change->path, "", DELETED_SUFFIX, &why)) ||
        (change->action == HM_ACTION_WRITE && !write_file(change->path, &change->text, &why))) {
        hm_buf_append_text(fail_change(activation, change), hm_buf_text(&why));
    }
}

static void undo_change(const struct hm_block_change *change)
{
    HM_LOCAL(hm_buf, why);
    if (change->action == HM_ACTION_DELETE) {
        (void)rename_file(change->path, DELETED_SUFFIX, "", &why);
    } else if (change->previous.size) {
        (void)write_file(change->path, &change->previous, &why);
    } else if (unlink(change->path) != 0) {
        hm_buf_printf(&why, "cannot delete %s: %s", change->path, strerror(errno));
    }
    if (why.size) {
        hm_print_error("cannot undo a change of nginx: %s", hm_buf_text(&why));
    }
}

static glob_t list_deleted_files(const struct hm_nginx_files *nginx)
{
    HM_LOCAL(hm_buf, pattern);
    glob_t found = {};
    hm_buf_printf(&pattern, "%s" DELETED_SUFFIX, nginx->blocks);
    (void)glob(hm_buf_text(&pattern), 0, nullptr, &found);
    return found;
}

bool hm_block_changes_are_unfinished(const struct hm_nginx_files *nginx)
{
    HM_AUTO(globfree) glob_t found = list_deleted_files(nginx);
    return found.gl_pathc > 0;
}

/* Keeps a copy of each edited file. */
static void finish_deletions(const struct hm_nginx_files *nginx)
{
    HM_AUTO(globfree) glob_t found = list_deleted_files(nginx);
    HM_EACH(found.gl_pathv, found.gl_pathc, item) {
        char *path = *item;
        if (hm_generated_file_check(path, (struct hm_bytes){}) != HM_GENERATED_EDITED) {
            (void)unlink(path);
            continue;
        }
        HM_LOCAL(hm_buf, ignored);
        path[strlen(path) - strlen(DELETED_SUFFIX)] = '\0';
        if (rename_file(path, DELETED_SUFFIX, ".old", &ignored)) {
            hm_print_error("warning: the edited file %s is now %s.old", path, path);
        }
    }
}

/* ---- nginx ---- */

/* Returns a descriptor for await_old_node, or -1. */
static int reload_nginx(const struct activation *activation)
{
    const int old_node = hm_pidfd_open(hm_nginx_find_node_process(activation->master));
    (void)kill(activation->master, SIGHUP);
    activation->sync->has_reloaded_nginx = true;
    return old_node;
}

/* A reload also replaces nginx's node. The old node could confirm a change of the catalog, and exit
 * before it has learned of the virtual hosts. The old workers stop accepting at the same time. */
static void await_old_node(int old_node)
{
    if (old_node >= 0) {
        (void)poll(&(struct pollfd){.fd = old_node, .events = POLLIN}, 1, node_exit_ms);
    }
}

static bool is_port_reassigned(const struct activation *activation,
                               const struct hm_block_change *deletion)
{
    return HM_FIND(activation->changes->items, activation->changes->count, other,
                   other != deletion && strcmp(other->path, deletion->path) == 0 &&
                       !has_failed(activation, other));
}

static void verify_deletion(const struct activation *activation,
                            const struct hm_block_change *change, hm_ms deadline)
{
    const uint16_t port = outcome_of(activation, change)->port;
    if (!is_port_reassigned(activation, change) && !hm_block_port_await_close(port, deadline)) {
        hm_buf_printf(fail_change(activation, change),
                      "failed to reload nginx, so port %u is still open. See the nginx error log",
                      port);
    }
}

/* Only a request reveals a failed reload, or a sandbox that hides files from nginx. */
static void verify_block(const struct activation *activation, const struct hm_block_change *change,
                         hm_ms deadline)
{
    const struct hm_block_definition *block = change->block;
    struct hm_block_outcome *outcome = outcome_of(activation, change);
    const enum hm_block_state state =
        hm_block_port_await_block(block->port, change->probe_path, deadline);
    HM_LOCAL(hm_buf, why);
    if (!hm_block_port_find_fault(block, state, activation->nginx->user, &why)) {
        return;
    }
    const bool may_start_later =
        state == HM_BLOCK_WORKING ||
        (state == HM_BLOCK_UNREADY && outcome->entry != activation->sync->announced);
    if (change->was_ready || !may_start_later) {
        outcome->result = HM_BLOCK_FAILED;
    }
    hm_buf_set(&outcome->message, hm_buf_view(&why));
}

/* Undoes the changes that have failed since `was_applied` was set. Returns true if there are any.
 */
static bool undo_failures(const struct activation *activation, const bool *was_applied)
{
    bool has_undone = false;
    for (size_t i = activation->changes->count; i-- > 0;) {
        const struct hm_block_change *change = &activation->changes->items[i];
        if (was_applied[i] && has_failed(activation, change) && change->action != HM_ACTION_LOAD) {
            undo_change(change);
            has_undone = true;
        }
    }
    return has_undone;
}

static void load_changes(const struct activation *activation, const bool *was_applied)
{
    const struct hm_block_changes *changes = activation->changes;
    HM_AUTO_CLOSE int old_node = reload_nginx(activation);
    const hm_ms deadline = hm_now_ms() + reload_ms;
    for (size_t i = 0; i < changes->count; i++) {
        if (was_applied[i] && changes->items[i].action == HM_ACTION_DELETE) {
            verify_deletion(activation, &changes->items[i], deadline);
        } else if (was_applied[i]) {
            verify_block(activation, &changes->items[i], deadline);
        }
    }
    if (hm_now_ms() < deadline) { /* otherwise nginx has rejected the reload */
        await_old_node(old_node);
    }
    if (!undo_failures(activation, was_applied)) {
        return;
    }
    HM_AUTO_CLOSE int replaced_node = reload_nginx(activation);
    await_old_node(replaced_node);
    const hm_ms undo_deadline = hm_now_ms() + node_exit_ms;
    HM_EACH(changes->items, changes->count, change) {
        if (change->action == HM_ACTION_WRITE && access(change->path, F_OK) != 0) {
            (void)hm_block_port_await_close(change->block->port, undo_deadline);
        }
    }
}

void hm_block_changes_activate(const struct hm_block_changes *changes,
                               const struct hm_nginx_install *nginx, struct hm_block_sync *sync)
{
    const bool was_unfinished = hm_block_changes_are_unfinished(&nginx->files);
    const bool is_installed = nginx->version[0] != '\0';
    const struct activation activation = {changes, nginx, sync,
                                          is_installed ? hm_nginx_find_master(nginx) : 0};
    HM_AUTO_FREE bool *was_applied = hm_alloc(changes->count + 1, sizeof *was_applied);
    for (size_t i = 0; i < changes->count; i++) {
        change_file(&activation, &changes->items[i]);
        was_applied[i] = !has_failed(&activation, &changes->items[i]);
    }
    if (!was_unfinished && !HM_FIND(was_applied, changes->count, one, *one)) {
        return;
    }
    HM_LOCAL(hm_buf, why);
    const bool is_valid = !is_installed || hm_nginx_accepts(nginx, &why);
    if (!is_valid) {
        HM_EACH(changes->items, changes->count, change) {
            hm_buf_printf(fail_change(&activation, change),
                          "cannot reload nginx: `nginx -t` fails: %s", hm_buf_text(&why));
        }
        (void)undo_failures(&activation, was_applied);
    } else if (activation.master) {
        load_changes(&activation, was_applied);
    }
    if (is_valid || !was_unfinished) {
        finish_deletions(&nginx->files);
    }
}

void hm_block_change_fini(struct hm_block_change *change)
{
    hm_buf_fini(&change->text);
    hm_free(change->probe_path);
    hm_buf_fini(&change->previous);
}

void hm_block_changes_fini(struct hm_block_changes *changes)
{
    HM_FREE_ALL(changes->items, changes->count, change, hm_block_change_fini(change));
    *changes = (struct hm_block_changes){};
}
