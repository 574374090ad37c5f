/* Checks of this machine's addresses, ports and names. */
#include "modules/commands/doctor/checks.h"

#include "core/io/daemon/daemon.h"
#include "core/io/os/interface_addresses.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- address ---- */

/* Notes if the node's address comes from a default route through a tunnel, such as a VPN,
 * because machines on the local network cannot reach that address. */
static void check_tunnel(struct hm_doctor *doctor)
{
    const struct hm_addr own = hm_doctor_address(doctor);
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
    size_t count = hm_route_link_addrs(links);
    const struct hm_link_addr *other_link = NULL;
    bool is_tunnel = false;
    struct hm_addr route;
    for (size_t i = 0; i < count; i++) {
        is_tunnel |= links[i].tunnel && hm_addr_same_ip(&links[i].addr, &own);
        if (!other_link && !links[i].tunnel && !links[i].spare &&
            links[i].addr.family == own.family) {
            other_link = &links[i];
        }
    }
    if (is_tunnel && other_link && hm_route_default_source(own.family, &route) &&
        hm_addr_same_ip(&route, &own)) {
        hm_doctor_note(doctor,
                       "this node advertises %s, the address of a tunnel that carries the default "
                       "route. If the other nodes are in the same network as %s, set `advertise: "
                       "%s` in %s and restart the node",
                       HM_IP_TEXT(&own), HM_IP_TEXT(&other_link->addr),
                       HM_IP_TEXT(&other_link->addr), doctor->file);
    }
}

void hm_check_address(struct hm_doctor *doctor)
{
    const struct hm_addr *configured = &doctor->location.advertise;
    if (doctor->has_settings && hm_addr_is_none(configured)) {
        check_tunnel(doctor);
    }
    if (!doctor->has_settings || hm_addr_is_none(configured) || hm_route_is_own(configured)) {
        return;
    }
    const struct hm_conf_node *line = hm_conf_get(doctor->settings.root, "advertise");
    const char *old = HM_IP_TEXT(configured);
    hm_doctor_problem(doctor, "%s:%u: the advertised address %s is not assigned to this machine",
                      line->origin.file, line->origin.line, old);
    struct hm_addr found = hm_doctor_find_address(doctor, configured->family);
    if (!hm_addr_is_none(&found)) {
        hm_doctor_fix_line(doctor, &line->origin, old, HM_IP_TEXT(&found));
        hm_doctor_fix_restart(doctor);
    } else {
        hm_doctor_fix(
            doctor,
            "ip address  # no address has a route to other nodes; check that the network is up");
    }
}

/* ---- port of the node ---- */

void hm_check_port(struct hm_doctor *doctor)
{
    struct hm_addr addr = hm_doctor_address(doctor);
    struct hm_port_owner owner;
    if (!addr.family) {
        addr.family = 4;
    }
    if (!doctor->pid && doctor->has_settings &&
        hm_doctor_report_port_owner(doctor, &addr, "cluster traffic", &owner)) {
        hm_doctor_fix_port_owner(doctor, &owner);
        hm_doctor_fix_start(doctor);
    }
}

/* ---- names in `join` ---- */

enum name_resolution { UNRESOLVED, RESOLVES_TO_LOOPBACK, RESOLVES_TO_NETWORK };

static enum name_resolution find_meaning(const char *host)
{
    struct addrinfo *found = NULL;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    enum name_resolution meaning = UNRESOLVED;
    if (getaddrinfo(host, NULL, &hints, &found) != 0) {
        return UNRESOLVED;
    }
    for (const struct addrinfo *at = found; at; at = at->ai_next) {
        struct hm_addr addr = hm_socket_addr(at->ai_addr);
        enum name_resolution one =
            hm_addr_is_loopback(&addr) ? RESOLVES_TO_LOOPBACK : RESOLVES_TO_NETWORK;
        meaning = hm_max(one, meaning);
    }
    freeaddrinfo(found);
    return meaning;
}

/* True for this machine's own name. Debian writes `127.0.1.1 HOSTNAME` to /etc/hosts, which nodes
 * expect. */
static bool is_local_name(const char *host)
{
    char own[256] = "";
    gethostname(own, sizeof own - 1);
    size_t size = strcspn(own, ".");
    return strcmp(host, "localhost") == 0 ||
           (strncasecmp(host, own, size) == 0 && (host[size] == 0 || host[size] == '.'));
}

/* Notes if no node in `join` responds, for example after the first machine was replaced. A
 * member stores the addresses of other members, so it needs `join` only after losing its data
 * directory. */
static void check_dead_names(struct hm_doctor *doctor)
{
    const struct hm_conf_node *line = hm_conf_first(doctor->settings.root, "join");
    const char *phase = hm_doctor_status_field(doctor, "phase");
    size_t named = 0;
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        if (neighbor->joined_by &&
            (neighbor->dial < HM_CONNECTION_REFUSED || neighbor->is_control)) {
            return; /* an offline control node is reported separately, and may return */
        }
        if (neighbor->joined_by != NULL) {
            named++;
        }
    }
    if (phase && strcmp(phase, "ready") == 0 && named && line) {
        hm_doctor_note(
            doctor,
            "%s:%u: none of the addresses in `join` responds. The node needs them if it loses its "
            "data directory. Replace them with addresses from `hivemind members`",
            line->origin.file, line->origin.line);
    }
}

void hm_check_join_names(struct hm_doctor *doctor)
{
    if (!doctor->has_settings) {
        return;
    }
    for (size_t i = 0; i < doctor->settings.join_count; i++) {
        char host[256];
        struct hm_addr addr;
        const char *line = doctor->settings.join[i];
        const char *port = strrchr(line, ':');
        snprintf(host, sizeof host, "%.*s", port ? (int)(port - line) : (int)strlen(line), line);
        if (hm_addr_parse(line, HM_DAEMON_PORT, &addr)) {
            continue;
        }
        enum name_resolution meaning = find_meaning(host);
        if (meaning == UNRESOLVED) {
            hm_doctor_problem(doctor, "cannot resolve %s, which is listed under `join` in %s", host,
                              doctor->file);
            const struct hm_conf_node *at = hm_conf_first(doctor->settings.root, "join");
            hm_doctor_fix(doctor,
                          "${EDITOR:-vi} +%u %s  # correct the name, or add it to /etc/hosts",
                          at->origin.line, at->origin.file);
        } else if (meaning == RESOLVES_TO_LOOPBACK && !is_local_name(host)) {
            hm_doctor_problem(
                doctor,
                "%s, which is listed under `join` in %s, resolves to a loopback address "
                "because of a 127.* line in /etc/hosts",
                host, doctor->file);
            hm_doctor_fix(doctor,
                          "sed -i 's/^\\(127\\..*\\)[[:blank:]]%s\\b/\\1/' /etc/hosts  # deletes "
                          "the name from the loopback entries",
                          host);
        }
    }
    check_dead_names(doctor);
}
