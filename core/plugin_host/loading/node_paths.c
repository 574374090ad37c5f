#include "core/plugin_host/loading/node_paths.h"

#include "core/conf/value.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/daemon/address_selection.h"
#include "core/io/disk/disk.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/text_file.h"
#include "core/node/node.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DATA_PARENT    "/var/lib/hivemind"
#define CONFIGURATIONS "/etc/hivemind/"

static enum hm_status find_name(const struct hm_settings *settings, struct hm_name *out,
                                struct hm_buf *error)
{
    const char *name = hm_conf_text(settings->root, "name");
    char host[256] = "";
    if (!name) {
        gethostname(host, sizeof host - 1);
        host[strcspn(host, ".")] = '\0';
        name = host;
    }
    if (!hm_name_set(out, name, strlen(name)) || !hm_name_is_label(out)) {
        hm_buf_printf(error,
                      "the machine's host name '%s' is not a valid node name. Set `name: NAME` in "
                      "the configuration",
                      name);
        return HM_BAD_CONFIG;
    }
    return HM_OK;
}

/* Reads `advertise`, and checks it against the IP addresses in `join`. Names are resolved later;
 * the control plane then rejects a mismatch. */
static enum hm_status find_advertised(const struct hm_settings *settings, struct hm_addr *out,
                                      struct hm_buf *error)
{
    const struct hm_conf_node *line = hm_conf_get(settings->root, "advertise");
    struct hm_addr own = hm_conf_address(settings->root, "advertise", HM_DAEMON_PORT);
    for (size_t i = 0; i < settings->join_count && hm_addr_is_loopback(&own); i++) {
        struct hm_addr peer;
        if (hm_addr_parse(settings->join[i], HM_DAEMON_PORT, &peer) &&
            !hm_addr_is_loopback(&peer)) {
            hm_buf_printf(
                error,
                "%s:%u:%u: cannot advertise the loopback address %s: `join` lists nodes on other "
                "machines. Set `advertise: IP` to an address that they can reach",
                line->origin.file, line->origin.line, line->origin.column, HM_ADDR_TEXT(&own));
            return HM_BAD_CONFIG;
        }
    }
    *out = own;
    return HM_OK;
}

struct hm_addr hm_node_paths_address(const char *const *join, size_t join_count,
                                     const struct hm_addr *last, uint8_t family)
{
    struct hm_join_route peers[HM_NODE_JOIN_MAX];
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
    struct hm_address_inputs details = {
        .family = family, .joins = join_count > 0, .peers = peers, .links = links};
    for (size_t i = 0; i < join_count && details.peer_count < HM_NODE_JOIN_MAX; i++) {
        struct hm_join_route *peer = &peers[details.peer_count];
        *peer = (struct hm_join_route){0};
        if (hm_addr_parse(join[i], HM_DAEMON_PORT, &peer->addr) &&
            hm_route_source(&peer->addr, &peer->source)) {
            peer->own = hm_route_is_own(&peer->addr);
            details.on_loopback = hm_addr_is_loopback(&peer->addr);
            details.peer_count++;
        }
    }
    if (last && !hm_addr_is_none(last) && hm_route_is_own(last)) {
        details.last = *last;
        details.is_last_assigned = true;
    }
    details.link_count = hm_route_link_addrs(links);
    (void)hm_route_default_source(4, &details.route4);
    (void)hm_route_default_source(6, &details.route6);
    return hm_address_selection_choose(&details).addr;
}

enum hm_status hm_node_paths_find(const struct hm_settings *settings, struct hm_node_location *out,
                                  struct hm_buf *error)
{
    struct hm_node_location location = {0};
    const char *data = hm_conf_text(settings->root, "data_dir");
    const char *control = hm_conf_text(settings->root, "socket");
    enum hm_status status = find_name(settings, &location.name, error);
    if (status == HM_OK) {
        status = find_advertised(settings, &location.advertise, error);
    }
    if (status != HM_OK) {
        return status;
    }
    if (data) {
        hm_buf_append_text(&location.data, data);
    } else {
        hm_buf_printf(&location.data, DATA_PARENT "/%s", location.name.text);
    }
    if (control) {
        hm_buf_append_text(&location.control, control);
    } else {
        hm_control_path(location.name.text, &location.control);
    }
    hm_put_u8(&location.data, 0);
    hm_put_u8(&location.control, 0);
    *out = location;
    return HM_OK;
}

void hm_node_paths_save_config_path(const struct hm_node_location *location, const char *file)
{
    char lock[PATH_MAX];
    char path[PATH_MAX] = "";
    snprintf(lock, sizeof lock, "%s/" HM_DISK_LOCK_FILE, (const char *)location->data.data);
    int fd = realpath(file, path) ? open(lock, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (fd >= 0) { /* if the disk is full, a later start writes the path */
        (void)!write(fd, path, strlen(path));
        hm_close(fd);
    }
    /* A symlink lets the next check find a custom data directory after `data_dir` changes. */
    const char *data = (const char *)location->data.data;
    snprintf(lock, sizeof lock, DATA_PARENT "/%s", location->name.text);
    if (strcmp(lock, data) != 0 && strncmp(path, CONFIGURATIONS, sizeof CONFIGURATIONS - 1) == 0 &&
        (rmdir(lock) == 0 || unlink(lock) == 0 || errno == ENOENT)) {
        (void)!symlink(data, lock);
    }
}

/* Returns true if the node in this subdirectory of DATA_PARENT last ran with `file`. */
static bool last_ran_with_config(const char *directory, const char *file)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&path, DATA_PARENT "/%s", directory);
    (void)hm_text_read_in(hm_buf_text(&path), HM_DISK_LOCK_FILE, &text);
    const char *ran = strchr(hm_buf_text(&text), '\n');
    return ran && strcmp(ran + 1, file) == 0;
}

/* Returns true if this machine has the last address of the node in this directory. Otherwise the
 * disk was cloned, and a new name is appropriate. */
static bool was_here(const char *directory)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, identity);
    hm_buf_printf(&path, DATA_PARENT "/%s", directory);
    (void)hm_text_read_in(hm_buf_text(&path), HM_NODE_IDENTITY_FILE, &identity);
    struct hm_addr last = hm_node_last_address(hm_buf_view(&identity));
    return !hm_addr_is_none(&last) && hm_route_is_own(&last);
}

enum hm_status hm_node_paths_check_name(const char *file, const struct hm_settings *settings,
                                        const struct hm_node_location *location,
                                        struct hm_buf *error)
{
    bool moves = hm_conf_is_set(settings->root, "data_dir");
    const struct hm_conf_node *line = hm_conf_get(settings->root, moves ? "data_dir" : "name");
    const char *data = (const char *)location->data.data;
    char path[PATH_MAX], old[PATH_MAX];
    snprintf(path, sizeof path, "%s/" HM_NODE_IDENTITY_FILE, data);
    bool begins = line && line->origin.line && access(path, F_OK) != 0 && errno == ENOENT;
    HM_LISTING(listing, begins && realpath(file, path) ? opendir(DATA_PARENT) : NULL);
    const struct dirent *entry = listing ? readdir(listing) : NULL;
    /* Consider only valid node names, which excludes *.old directories and shell metacharacters. */
    for (; entry; entry = readdir(listing)) {
        const char *name = entry->d_name;
        if (moves && strcmp(name, location->name.text) != 0) {
            continue;
        }
        if (hm_conf_name_fits(HM_CONF_LABEL, name) && last_ran_with_config(name, path) &&
            was_here(name)) {
            break;
        }
    }
    if (entry) {
        snprintf(old, sizeof old, DATA_PARENT "/%s", entry->d_name);
        hm_buf_printf(error,
                      "%s:%u:%u: this machine%s %s. Starting %s %s would create a new node, "
                      "without the current node's Raft vote and announced services. ",
                      line->origin.file, line->origin.line, line->origin.column,
                      moves ? "'s node has its data in" : " is node", moves ? old : entry->d_name,
                      moves ? "in" : "as", moves ? data : location->name.text);
        if (moves) {
            hm_buf_printf(error,
                          "To keep the data, stop the node and run: mkdir -pm 700 %s && chown "
                          "--reference=%s %s && mv %s/* %s",
                          data, old, data, old, data);
        } else {
            hm_buf_printf(error, "To keep the current node, set `name: %s`", entry->d_name);
        }
        hm_buf_printf(error,
                      "; or, to start as a new node, run: " HM_QUARANTINE
                      "  # discards the current node, whose files move to the .old directory",
                      old, old, old);
    }
    return entry ? HM_BAD_CONFIG : HM_OK;
}

void hm_node_paths_find_control(const char *file, struct hm_buf *out)
{
    const struct hm_loader none = {0};
    HM_LOCAL(hm_settings, settings);
    struct hm_name name = {0};
    HM_LOCAL(hm_buf, error);
    hm_settings_peek(file, &none, &settings);
    const char *control = hm_conf_text(settings.root, "socket");
    if (control) {
        hm_buf_append_text(out, control);
    } else {
        (void)!find_name(&settings, &name, &error); /* a node without a name has no socket */
        hm_buf_printf(out, HM_CONTROL_DIRECTORY "/%s.sock", name.text);
    }
    hm_put_u8(out, 0);
}

void hm_node_paths_fini(struct hm_node_location *location)
{
    hm_buf_fini(&location->data);
    hm_buf_fini(&location->control);
}
