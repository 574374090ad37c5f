/* The hooks with which `announce` and `withdraw` write and delete guarded blocks. */
#include "core/base/pidfd.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/nginx/blocks/block_file.h"
#include "modules/commands/nginx/blocks/block_port.h"
#include "modules/commands/nginx/blocks/directory_overlaps.h"
#include "modules/commands/nginx/nginx_children.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCK_FILE "/run/hivemind-blocks.lock"

static constexpr int node_exit_ms = 5000;

extern const struct hm_block_hooks hm_nginx_block_hooks;

struct hm_block_change {
    struct hm_nginx_install nginx;
    struct hm_block_file file;
    int lock;
    bool had_file;
    struct hm_buf previous; /* the content of that file */
    bool is_written;
    bool is_reloaded;
};

/* ---- nginx and its files ---- */

/* Otherwise one command would test and load the file that another command is about to undo.
 * Returns the descriptor that holds the lock, or -1 after printing an error. */
static int lock_blocks()
{
    int fd = open(LOCK_FILE, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        hm_print_error("cannot open " LOCK_FILE ": %s", strerror(errno));
    } else {
        (void)flock(fd, LOCK_EX);
    }
    return fd;
}

static bool reload_nginx(const struct hm_nginx_install *nginx)
{
    int master = hm_nginx_find_master(nginx);
    return master && kill(master, SIGHUP) == 0;
}

static bool write_file(const char *path, const struct hm_buf *text)
{
    const struct hm_file_owner owner = {.mode = 0644};
    struct hm_buf error = {};
    return hm_succeeded_or_report(hm_file_write(path, hm_buf_view(text), &owner, true, &error),
                                  &error);
}

/* ---- announce ---- */

static bool check_owner(const struct hm_block_file *file, const struct hm_block_request *request)
{
    if (file->kind == HM_BLOCK_NONE) {
        hm_print_error("cannot announce %s on port %u: %s does not name its service. Delete that "
                       "file and reload nginx, or choose another port",
                       request->service.text, file->port, file->path);
        return false;
    }
    if (hm_block_file_is_foreign(file, &request->node->control)) {
        hm_print_error("cannot announce %s: port %u belongs to service %s of the node at %s. "
                       "Choose another port",
                       request->service.text, file->port, file->service.text, file->socket);
        return false;
    }
    const char *option = hm_block_get_template(file->kind)->option;
    if (!hm_name_equal_nocase(&file->service, &request->service)) {
        hm_print_error("cannot announce %s: port %u belongs to service %s, which was announced "
                       "with %s. Choose another port, or first run `hivemind withdraw %s %u`",
                       request->service.text, file->port, file->service.text, option,
                       file->service.text, file->port);
        return false;
    }
    if (file->kind != request->kind) {
        hm_print_error("cannot announce %s without %s: nginx serves port %u for that option. "
                       "Repeat the option, or first run `hivemind withdraw %s %u`",
                       request->service.text, option, file->port, file->service.text, file->port);
        return false;
    }
    return true;
}

static bool check_port(const struct hm_block_request *request)
{
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    struct hm_block_file file;
    return !hm_block_file_read(&nginx, request->port, &file) || check_owner(&file, request);
}

/* The advice does not name the role nginx, because that role holds all TLS keys. */
static bool find_nginx(const struct hm_block_request *request, struct hm_nginx_install *out)
{
    const struct hm_block_template *template = hm_block_get_template(request->kind);
    if (geteuid() != 0) {
        hm_print_error("cannot use %s: only root can configure nginx. Repeat the command with sudo",
                       template->option);
        return false;
    }
    if (!hm_nginx_find(out) || !out->is_member) {
        hm_print_error("cannot use %s: this machine has no nginx node. %s", template->option,
                       template->alternative);
        return false;
    }
    if (!hm_nginx_find_master(out)) {
        hm_print_error("cannot use %s: nginx is not running. Start nginx, then repeat the command",
                       template->option);
        return false;
    }
    return true;
}

static bool check_include(const struct hm_block_change *change)
{
    HM_LOCAL(hm_nginx_config, config);
    hm_nginx_config_read(change->nginx.conf, &config);
    if (!hm_nginx_find_include(&config, change->file.path)) {
        hm_print_error("cannot configure nginx: it would not read %s. Add this line to the `http` "
                       "block of %s:\n"
                       "  include %s;",
                       change->file.path, change->nginx.conf, change->nginx.files.blocks);
        return false;
    }
    return true;
}

/* An edited file is kept if its first line, which has the checksum, is that of `text`. */
static bool update_file(struct hm_block_change *change, const struct hm_buf *text)
{
    struct hm_bytes previous = hm_buf_view(&change->previous);
    struct hm_bytes wanted = hm_buf_view(text);
    enum hm_generated_file_state state =
        change->had_file ? hm_generated_file_compare(previous, wanted) : HM_GENERATED_MISSING;
    if (state == HM_GENERATED_MISSING || state == HM_GENERATED_STALE) {
        change->is_written = write_file(change->file.path, text);
        return change->is_written;
    }
    struct hm_bytes previous_seal = {};
    struct hm_bytes wanted_seal = {};
    (void)hm_text_line(&previous, &previous_seal);
    (void)hm_text_line(&wanted, &wanted_seal);
    if (state == HM_GENERATED_EDITED && !hm_bytes_equal(previous_seal, wanted_seal)) {
        hm_print_error("cannot replace %s: the file was edited. Run `hivemind withdraw %s %u`, "
                       "which keeps a copy, then repeat the command",
                       change->file.path, change->file.service.text, change->file.port);
        return false;
    }
    return true;
}

/* A reload also replaces nginx's node. The old node could confirm the announcement, and exit before
 * it has learned of the virtual hosts. The command would then succeed a second too early. */
static enum hm_block_state load_block(struct hm_block_change *change, uint16_t port,
                                      const char *probe_path)
{
    HM_AUTO_CLOSE int old_node =
        hm_pidfd_open(hm_nginx_find_node_process(hm_nginx_find_master(&change->nginx)));
    change->is_reloaded = reload_nginx(&change->nginx);
    enum hm_block_state state = hm_block_port_await_block(port, probe_path);
    if (state == HM_BLOCK_WORKING && old_node >= 0) {
        (void)poll(&(struct pollfd){.fd = old_node, .events = POLLIN}, 1, node_exit_ms);
    }
    return state;
}

/* Only a request reveals a failed reload, or a sandbox that hides files from nginx. */
static bool activate_block(struct hm_block_change *change, const struct hm_block_request *request,
                           const char *probe_path)
{
    const struct hm_block_template *template = hm_block_get_template(request->kind);
    enum hm_block_state state =
        change->is_written ? HM_BLOCK_ABSENT : hm_block_port_probe(request->port, probe_path);
    if (state == HM_BLOCK_ABSENT) {
        HM_LOCAL(hm_buf, why);
        if (!hm_nginx_accepts(&change->nginx, &why)) {
            hm_print_error("cannot reload nginx: `nginx -t` fails: %s", hm_buf_text(&why));
            return false;
        }
        state = load_block(change, request->port, probe_path);
    }
    if (state == HM_BLOCK_UNREADY && template->report_unready) {
        template->report_unready(request, change->nginx.user);
    } else if (state == HM_BLOCK_DENYING) {
        hm_print_error("cannot use %s: the running nginx has the module of an older release. "
                       "Upgrade the module, restart nginx, then repeat the command",
                       template->option);
    } else if (state != HM_BLOCK_WORKING) {
        hm_print_error("failed to reload nginx: it does not serve port %u. See the nginx error log",
                       request->port);
    }
    return state == HM_BLOCK_WORKING;
}

static bool install_block(struct hm_block_change *change, const struct hm_block_request *request)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, probe_path);
    change->had_file = hm_block_file_read(&change->nginx.files, request->port, &change->file) &&
                       hm_text_read(change->file.path, &change->previous);
    bool has_port = change->had_file ? check_owner(&change->file, request)
                                     : hm_block_port_is_usable(request->port);
    if (!has_port || !check_include(change)) {
        return false;
    }
    return hm_block_file_generate(request, &text, &probe_path) && update_file(change, &text) &&
           activate_block(change, request, hm_buf_text(&probe_path));
}

static void undo_change(const struct hm_block_change *change)
{
    if (change->had_file) {
        (void)write_file(change->file.path, &change->previous);
    } else {
        (void)unlink(change->file.path);
    }
    if (change->is_reloaded && reload_nginx(&change->nginx) && !change->had_file) {
        (void)hm_block_port_await_close(change->file.port);
    }
}

static void end_change(struct hm_block_change *change, bool is_kept)
{
    if (!is_kept && change->is_written) {
        undo_change(change);
    }
    if (change->lock >= 0) {
        (void)close(change->lock);
    }
    hm_buf_fini(&change->previous);
    hm_free(change);
}

static struct hm_block_change *begin_change(const struct hm_block_request *request)
{
    const struct hm_block_template *template = hm_block_get_template(request->kind);
    struct hm_block_change *change = hm_alloc(1, sizeof *change);
    change->lock = find_nginx(request, &change->nginx) ? lock_blocks() : -1;
    if (change->lock < 0 || !install_block(change, request)) {
        end_change(change, false);
        return nullptr;
    }
    if (template->print_warnings) {
        template->print_warnings(request);
    }
    return change;
}

/* ---- withdraw ---- */

static void select_blocks(const struct hm_client *node, const struct hm_name *service,
                          uint16_t port, struct hm_block_files *out)
{
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    hm_block_files_list(&nginx, &node->control, out);
    HM_FILTER(out->items, out->count, file,
              hm_name_equal_nocase(&file->service, service) && (port == 0 || file->port == port));
}

static bool has_blocks(const struct hm_client *node, const struct hm_name *service, uint16_t port)
{
    HM_LOCAL(hm_block_files, files);
    select_blocks(node, service, port, &files);
    return files.count > 0;
}

static bool delete_file(const char *path)
{
    HM_LOCAL(hm_buf, copy);
    hm_buf_printf(&copy, "%s.old", path);
    bool is_edited = hm_generated_file_check(path, (struct hm_bytes){}) == HM_GENERATED_EDITED;
    if ((is_edited ? rename(path, hm_buf_text(&copy)) : unlink(path)) != 0) {
        hm_print_error("cannot delete %s: %s", path, strerror(errno));
        return false;
    }
    if (is_edited) {
        hm_print_error("warning: the edited file %s is now %s", path, hm_buf_text(&copy));
    }
    return true;
}

static int close_ports(const struct hm_block_files *files)
{
    struct hm_nginx_install nginx;
    HM_LOCAL(hm_buf, why);
    if (!hm_nginx_find(&nginx) || !hm_nginx_find_master(&nginx)) {
        return EXIT_OK;
    }
    bool is_reloaded = hm_nginx_accepts(&nginx, &why) && reload_nginx(&nginx);
    HM_EACH(files->items, files->count, file) {
        if (!is_reloaded || !hm_block_port_await_close(file->port)) {
            hm_print_error("failed to reload nginx, so port %u is still open: %s. Correct the "
                           "error, then run `nginx -s reload`",
                           file->port, why.size ? hm_buf_text(&why) : "see the nginx error log");
            return EXIT_FAILED;
        }
    }
    return EXIT_OK;
}

static int delete_blocks(const struct hm_client *node, const struct hm_name *service, uint16_t port)
{
    HM_LOCAL(hm_block_files, files);
    if (geteuid() != 0) {
        hm_print_error("warning: nginx still listens for %s, because only root can configure "
                       "nginx. Repeat the command with sudo",
                       service->text);
        return EXIT_OK;
    }
    HM_AUTO_CLOSE int lock = lock_blocks();
    if (lock < 0) {
        return EXIT_FAILED;
    }
    select_blocks(node, service, port, &files);
    size_t selected_count = files.count;
    HM_FILTER(files.items, files.count, file, delete_file(file->path));
    int code = files.count ? close_ports(&files) : EXIT_OK;
    return files.count == selected_count ? code : EXIT_FAILED;
}

const struct hm_block_hooks hm_nginx_block_hooks = {
    .check_port = check_port,
    .begin_change = begin_change,
    .end_change = end_change,
    .has_blocks = has_blocks,
    .delete_blocks = delete_blocks,
    .list_overlaps = hm_directory_overlaps_list,
};
