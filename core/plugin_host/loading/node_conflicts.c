#include "core/plugin_host/loading/node_conflicts.h"

#include "core/base/ports.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/disk/disk.h"
#include "core/io/machine/port_owner.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/machine_daemons.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

struct search {
    const char *file;
    struct hm_buf *error;
    size_t conflict_count;
};

static bool is_same_file(const char *first, const char *second)
{
    struct stat a, b;
    return stat(first, &a) == 0 && stat(second, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* True if `pid` is a node that was started from another file in the directory of the checked file.
 * `out` then gets the path of that other file. */
static bool find_sibling_file(const struct search *search, int pid, char out[PATH_MAX])
{
    char argument[PATH_MAX], own[PATH_MAX], cwd[64];
    HM_LOCAL(hm_buf, theirs);
    if (pid <= 0 || !hm_machine_daemon_find_file(pid, argument)) {
        return false;
    }
    snprintf(cwd, sizeof cwd, "/proc/%d/cwd/", pid);
    hm_buf_printf(&theirs, "%s%s", argument[0] == '/' ? "" : cwd, argument);
    snprintf(own, sizeof own, "%s", search->file);
    snprintf(out, PATH_MAX, "%s/%s", dirname(own), basename(argument));
    /* Without CAP_SYS_PTRACE the working directory of a node is hidden; the file name must do. */
    bool is_hidden = argument[0] != '/' && access(cwd, F_OK) != 0;
    return is_same_file(out, is_hidden ? out : hm_buf_text(&theirs)) &&
           !is_same_file(out, search->file);
}

/* Reports a conflict, and returns true, if `pid` is a node that was started from a sibling file.
 * `key` is the setting that selects the resource. */
static bool report_if_sibling_node(struct search *search, int pid, const char *resource,
                                   const char *value, const char *key)
{
    char other[PATH_MAX];
    if (!find_sibling_file(search, pid, other)) {
        return false;
    }
    hm_buf_printf(search->error,
                  "%s: cannot use %s %s: the node started from %s (pid %d) uses it. Combine the "
                  "roles of this machine in one file, or set a different %s\n",
                  search->file, resource, value, other, pid, key);
    search->conflict_count++;
    return true;
}

static void check_data_directory(struct search *search, const char *directory)
{
    HM_LOCAL(hm_buf, lock);
    if (hm_text_read_in(directory, HM_DISK_LOCK_FILE, &lock)) {
        report_if_sibling_node(search, atoi(hm_buf_text(&lock)), "data directory", directory,
                               "`name` or `data_dir`");
    }
}

static void check_socket(struct search *search, const char *path)
{
    struct hm_control_client client;
    if (hm_control_connect(path, &client, NULL) == HM_OK) {
        pid_t pid = hm_control_listener_pid(&client);
        hm_control_close(&client);
        report_if_sibling_node(search, pid, "control socket", path, "`name` or `socket`");
    }
}

/* ---- ports ---- */

#define KEY_BYTES 160

struct listener {
    struct hm_addr addr; /* without an IP address: every address except loopback */
    char key[KEY_BYTES]; /* the setting that selects the address, in backticks */
};

struct listeners {
    struct listener *items;
    size_t count;
};

static void free_listeners(struct listeners *listeners)
{
    hm_free(listeners->items);
}

/* `section` is NULL for a top-level setting. */
static void add_listener(struct listeners *all, struct hm_addr addr, uint16_t default_port,
                         const char *section, const char *key)
{
    struct listener listener = {.addr = addr};
    listener.addr.port = addr.port ? addr.port : default_port;
    snprintf(listener.key, sizeof listener.key, "`%s%s%s`", section ? section : "",
             section ? "." : "", key);
    HM_APPEND(all->items, all->count) = listener;
}

/* Adds the addresses of a module's setting that has a `listen_port`. */
static void add_setting(struct listeners *all, const struct hm_conf_node *section,
                        const struct hm_conf_key *key)
{
    const struct hm_conf_node *value = hm_conf_get(section, key->name);
    const bool is_list = key->shape == HM_CONF_LIST;
    if (is_list) {
        value = value->first;
    }
    if (!value) {
        add_listener(all, (struct hm_addr){0}, key->listen_port, section->name, key->name);
    }
    for (; value; value = is_list ? value->next : NULL) {
        add_listener(all, value->addr, key->listen_port, section->name, key->name);
    }
}

static struct listeners list_listeners(const struct hm_settings *settings)
{
    struct listeners all = {0};
    struct hm_addr advertise = hm_conf_address(settings->root, "advertise", HM_DAEMON_PORT);
    if (hm_addr_is_none(&advertise)) {
        advertise = hm_node_paths_address((const char *const *)settings->join, settings->join_count,
                                          NULL, 0);
    }
    add_listener(&all, advertise, HM_DAEMON_PORT, NULL, "advertise");
    for (size_t i = 0; i < settings->module_count; i++) {
        const struct hm_conf_node *section = settings->sections[i];
        for (size_t k = 0; section && k < section->schema->count; k++) {
            if (section->schema->keys[k].listen_port) {
                add_setting(&all, section, &section->schema->keys[k]);
            }
        }
    }
    return all;
}

static bool listener_overlaps(const struct listener *listener, const struct hm_addr *bound)
{
    const struct hm_addr *addr = &listener->addr;
    return addr->port == bound->port &&
           (addr->family ? hm_port_lookup_blocks(bound, addr) || hm_port_lookup_blocks(addr, bound)
                         : !hm_addr_is_loopback(bound));
}

static bool is_configured_to_bind(const char *file, const struct hm_addr *bound)
{
    HM_AUTO(hm_loader_fini) struct hm_loader loader = {.ignores_configured_paths = true};
    HM_LOCAL(hm_settings, settings);
    HM_LOCAL(hm_buf, ignored);
    if (hm_settings_read(file, &loader, &settings, &ignored) != HM_OK) {
        return false;
    }
    HM_AUTO(free_listeners) struct listeners all = list_listeners(&settings);
    return HM_FIND(all.items, all.count, listener, listener_overlaps(listener, bound)) != NULL;
}

/* Without CAP_SYS_PTRACE the sockets of a node are hidden, even from its own user. Returns the pid
 * of a running sibling whose configuration has the bound address; 0: there is none. */
static int infer_port_holder(const struct search *search, const struct hm_addr *bound)
{
    HM_LISTING(processes, opendir("/proc"));
    for (const struct dirent *entry; processes && (entry = readdir(processes));) {
        char file[PATH_MAX];
        int pid = atoi(entry->d_name);
        if (find_sibling_file(search, pid, file) && is_configured_to_bind(file, bound)) {
            return pid;
        }
    }
    return 0;
}

static void check_port(struct search *search, const struct listener *listener)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count = hm_port_owners(listener->addr.port, owners, HM_PORT_OWNERS_MAX);
    HM_EACH(owners, count, owner) {
        if (listener_overlaps(listener, &owner->addr) &&
            report_if_sibling_node(
                search, owner->pid ? owner->pid : infer_port_holder(search, &owner->addr), "port",
                HM_ADDR_TEXT(&owner->addr), listener->key)) {
            return;
        }
    }
}

bool hm_node_conflicts_find(const char *file, const struct hm_settings *settings,
                            const struct hm_node_location *location, struct hm_buf *error)
{
    struct search search = {.file = file, .error = error};
    check_data_directory(&search, (const char *)location->data.data);
    check_socket(&search, (const char *)location->control.data);
    HM_AUTO(free_listeners) struct listeners all = list_listeners(settings);
    HM_EACH(all.items, all.count, listener) {
        check_port(&search, listener);
    }
    return search.conflict_count > 0;
}
