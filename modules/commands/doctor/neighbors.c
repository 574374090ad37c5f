/* Finds other nodes, and which packets pass between them and this machine: from the examined node's
 * own tests (core/node/connectivity.h), and from test connections. */
#include "modules/commands/doctor/checks.h"

#include "core/io/daemon/daemon.h"
#include "core/io/disk/key_file.h"
#include "core/io/os/interface_addresses.h"
#include "core/node/connectivity.h"
#include "core/state/view/view.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- finding peers ---- */

static struct hm_neighbor *find_neighbor(struct hm_doctor *doctor, const struct hm_addr *addr)
{
    return HM_FIND(doctor->neighbors, doctor->neighbor_count, neighbor,
                   hm_addr_equal(&neighbor->addr, addr));
}

static struct hm_neighbor *add_neighbor(struct hm_doctor *doctor, const struct hm_addr *addr)
{
    struct hm_addr own = hm_doctor_address(doctor);
    struct hm_neighbor *known = find_neighbor(doctor, addr);
    if (known) {
        return known;
    }
    if (hm_addr_equal(&own, addr) || doctor->neighbor_count == HM_NEIGHBORS_MAX) {
        return NULL;
    }
    struct hm_neighbor *neighbor = &doctor->neighbors[doctor->neighbor_count++];
    *neighbor = (struct hm_neighbor){.addr = *addr};
    return neighbor;
}

/* Adds an address from `join`. A local address with the node's own port is the node itself,
 * unless another node is known at that address. */
static void add_address(struct hm_doctor *doctor, const struct hm_addr *addr, const char *line)
{
    struct hm_addr own = hm_doctor_address(doctor);
    bool is_self = !find_neighbor(doctor, addr) && own.port == addr->port && hm_route_is_own(addr);
    struct hm_neighbor *neighbor = is_self ? NULL : add_neighbor(doctor, addr);
    if (neighbor) {
        neighbor->joined_by = line;
    }
}

static void add_joined(struct hm_doctor *doctor, const char *line)
{
    char host[256];
    struct hm_addr addr;
    struct addrinfo *found = NULL;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const char *port = strrchr(line, ':');
    if (hm_addr_parse(line, HM_DAEMON_PORT, &addr)) {
        add_address(doctor, &addr, line);
        return;
    }
    snprintf(host, sizeof host, "%.*s", port ? (int)(port - line) : (int)strlen(line), line);
    if (getaddrinfo(host, port ? port + 1 : "9610", &hints, &found) != 0) {
        return; /* reported by the check join-names */
    }
    for (const struct addrinfo *at = found; at; at = at->ai_next) {
        addr = hm_socket_addr(at->ai_addr);
        if (!hm_route_is_own_hostname(host, &addr)) {
            add_address(doctor, &addr, line);
        }
    }
    freeaddrinfo(found);
}

/* ---- which packets pass ---- */

static enum hm_reachability way_of(bool open, bool would_show)
{
    if (open) {
        return HM_REACHABILITY_OPEN;
    }
    return would_show ? HM_REACHABILITY_CLOSED : HM_REACHABILITY_UNKNOWN;
}

/* Evaluates the node's path tests. A kind of packet is considered lost only if another kind
 * shows that the peer is alive. An accepted connection is sufficient evidence only if no other
 * machine responds (`no_peer_responds`); otherwise the peer is probably not a member, for example
 * after data loss. */
static void evaluate_path(const struct hm_doctor *doctor, const struct hm_path *path,
                          struct hm_neighbor *to, bool no_peer_responds)
{
    bool is_greeted = to->dial == HM_CONNECTION_GREETED ||
                      (to->dial == HM_CONNECTION_ACCEPTED && !doctor->has_key);
    bool lives = path->inbound || (no_peer_responds && is_greeted);
    bool refused = to->dial >= HM_CONNECTION_REFUSED;
    to->outbound[HM_PACKETS_UDP] = way_of(path->outbound & HM_PATH_DATAGRAM, path->inbound);
    to->outbound[HM_PACKETS_TCP] =
        way_of(!refused && path->outbound & HM_PATH_STREAM, path->inbound);
    to->inbound[HM_PACKETS_UDP] = way_of(path->inbound & HM_PATH_DATAGRAM, lives);
    to->inbound[HM_PACKETS_TCP] = way_of(path->inbound & HM_PATH_STREAM, lives);
    to->outbound[HM_PACKETS_FULL] =
        way_of(path->outbound & HM_PATH_FULL, path->outbound & HM_PATH_DATAGRAM);
    to->inbound[HM_PACKETS_FULL] =
        way_of(path->inbound & HM_PATH_FULL, path->inbound & HM_PATH_DATAGRAM &&
                                                 path->outbound & (HM_PATH_FULL | HM_PATH_STREAM));
    to->has_clock = path->wall_ms != 0;
    to->clock_ms = (int64_t)(path->wall_ms - path->own_ms);
}

static void read_key(struct hm_doctor *doctor)
{
    HM_LOCAL(hm_buf, error);
    const char *path =
        doctor->has_settings ? hm_conf_text(doctor->settings.root, "key_file") : NULL;
    doctor->has_key =
        path && access(path, R_OK) == 0 && hm_key_file_read(path, &doctor->key, &error) == HM_OK;
}

void hm_doctor_probe_neighbors(struct hm_doctor *doctor)
{
    const struct hm_paths *paths = &doctor->paths;
    (void)setenv("RES_OPTIONS", "timeout:2 attempts:1", 0);
    read_key(doctor);
    for (uint32_t i = 0; i < paths->paths_count; i++) {
        struct hm_neighbor *neighbor = add_neighbor(doctor, &paths->paths[i].addr);
        if (neighbor) {
            neighbor->name = paths->paths[i].name;
            neighbor->is_control = paths->paths[i].control;
        }
    }
    for (uint32_t i = 0; doctor->has_control && i < doctor->control.nodes_count; i++) {
        const struct hm_control_node *node = &doctor->control.nodes[i];
        bool is_self = hm_name_equal(&node->name, &doctor->location.name); /* may have moved */
        struct hm_neighbor *neighbor = is_self ? NULL : add_neighbor(doctor, &node->addr);
        if (neighbor) {
            neighbor->name = node->name;
            neighbor->is_control = true;
        }
    }
    for (size_t i = 0; i < doctor->settings.join_count; i++) {
        add_joined(doctor, doctor->settings.join[i]);
    }
    bool is_cut_off = false; /* from a control node; a removed node gets no responses */
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        neighbor->dial = hm_connection_probe_identify(
            &neighbor->addr, doctor->has_key ? &doctor->key : NULL, &neighbor->id);
        is_cut_off |= neighbor->is_control && neighbor->dial >= HM_CONNECTION_SILENT;
    }
    hm_doctor_probe_keys(doctor);
    struct hm_addr own = hm_doctor_address(doctor);
    /* Other nodes ignore a control plane that was restored at an unknown address. */
    bool is_restored = doctor->has_control && doctor->control.nodes_count == 1 &&
                       hm_doctor_number(doctor, "epoch") > HM_EPOCH_RECOVERY;
    bool no_peer_responds = !is_cut_off && !is_restored &&
                            !HM_FIND(paths->paths, paths->paths_count, path,
                                     path->inbound && !hm_addr_same_ip(&path->addr, &own));
    for (uint32_t i = 0; i < paths->paths_count; i++) {
        struct hm_neighbor *neighbor = find_neighbor(doctor, &paths->paths[i].addr);
        if (neighbor) {
            evaluate_path(doctor, &paths->paths[i], neighbor, no_peer_responds);
        }
    }
}
