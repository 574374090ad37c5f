/* Checks of the network between this machine and other nodes: UDP, TCP and full-size packets, and
 * whether the key is the same. */
#include "modules/commands/doctor/checks.h"

#include <string.h>
#include <unistd.h>

/* ---- lists of neighbors ---- */

void hm_neighbor_append(const struct hm_neighbor *neighbor, struct hm_buf *out)
{
    const char *addr = HM_ADDR_TEXT(&neighbor->addr);
    hm_buf_printf(out, neighbor->name.size ? "%s%s (%s)" : "%s%s%s", out->size ? ", " : "",
                  neighbor->name.text, addr);
}

/* Appends the peers for which packets are lost in one direction, as NUL-terminated text. Returns
 * the first such peer, or NULL. Sets `*all` if several paths fail and none works. */
static const struct hm_neighbor *list_lost(const struct hm_doctor *doctor,
                                           enum hm_packet_kind packets, bool is_inbound,
                                           struct hm_buf *out, bool *all)
{
    const struct hm_neighbor *first = NULL;
    size_t lost = 0;
    size_t open = 0;
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        enum hm_reachability way = (is_inbound ? neighbor->inbound : neighbor->outbound)[packets];
        if (way == HM_REACHABILITY_OPEN) {
            open++;
        }
        if (way == HM_REACHABILITY_CLOSED) {
            hm_neighbor_append(neighbor, out);
            if (!first) {
                first = neighbor;
            }
            lost++;
        }
    }
    hm_put_u8(out, 0);
    *all = lost > 1 && open == 0;
    return first;
}

struct hm_name hm_neighbor_name(const struct hm_neighbor *neighbor)
{
    return neighbor->name.size ? neighbor->name : hm_name_of(HM_IP_TEXT(&neighbor->addr));
}

/* ---- UDP and TCP, in both directions ---- */

/* doctor cannot read every firewall, so a result without findings does not rule out a machine. */
#define CHECK_ALL_FIREWALLS                                                                       \
    "  # if this finds nothing, allow the traffic in the firewalls of both machines, and in any " \
    "upstream firewall, such as your provider's"

/* Proposes to open the port in this machine's firewall. If no blocking rule is visible here,
 * `hivemind doctor` must run on the other machine. `other` NULL: packets of all machines are lost,
 * so the cause is here or close to here. */
static void suggest_firewall_fix(struct hm_doctor *doctor, const char *protocol, uint16_t port,
                                 bool out, const struct hm_neighbor *other)
{
    if (hm_doctor_fix_firewall(doctor, protocol, port, out)) {
        return;
    }
    if (geteuid() != 0) {
        hm_doctor_fix(doctor, "sudo hivemind doctor -c %s", doctor->file);
    } else if (!other) {
        hm_doctor_fix(doctor,
                      "nft list ruleset  # open %s port %u in this firewall and in any upstream "
                      "firewall, such as your provider's",
                      protocol, port);
    } else if (other->addr.port == HM_DAEMON_PORT || !other->name.size) {
        hm_doctor_fix_on(doctor, hm_neighbor_name(other), "hivemind doctor" CHECK_ALL_FIREWALLS);
    } else { /* for example an nginx node, which doctor examines only with --socket */
        hm_doctor_fix_on(doctor, other->name,
                         "hivemind doctor --socket /run/hivemind/%s.sock" CHECK_ALL_FIREWALLS,
                         other->name.text);
    }
}

static void check_protocol(struct hm_doctor *doctor, enum hm_packet_kind packets,
                           const char *protocol, const char *what)
{
    uint16_t port = hm_doctor_address(doctor).port;
    const char *obstacle = hm_doctor_status_field(doctor, "joining.obstacle");
    HM_LOCAL(hm_buf, outbound);
    HM_LOCAL(hm_buf, back);
    bool all;
    const struct hm_neighbor *to = list_lost(doctor, packets, false, &outbound, &all);
    const struct hm_neighbor *from = list_lost(doctor, packets, true, &back, &all);
    if (doctor->conditions & HM_NODE_MISSED_RESTORE) {
        return; /* other nodes ignore a node that is not admitted */
    }
    if (doctor->missing_key_id) {
        return; /* packets that the node cannot decrypt appear to be lost */
    }
    if (from) {
        hm_doctor_problem(doctor, "incoming %s to port %u of this machine do not arrive from %s",
                          what, port, (char *)back.data);
        suggest_firewall_fix(doctor, protocol, port, false, all ? NULL : from);
    }
    if (to) {
        hm_doctor_problem(doctor, "outgoing %s from this machine do not arrive at %s", what,
                          (char *)outbound.data);
        suggest_firewall_fix(doctor, protocol, to->addr.port, true, to);
    }
    if (obstacle && strstr(obstacle, protocol)) {
        hm_doctor_problem(
            doctor, "%s are blocked between port %u of this machine and the control plane: %s",
            what, port, doctor->verdict);
        if (doctor->neighbor_count && !hm_doctor_fix_firewall(doctor, protocol, port, false)) {
            to = &doctor->neighbors[0];
            suggest_firewall_fix(doctor, protocol, to->addr.port, true, to);
        }
    }
}

void hm_check_udp(struct hm_doctor *doctor)
{
    check_protocol(doctor, HM_PACKETS_UDP, "udp", "UDP datagrams");
}

void hm_check_tcp(struct hm_doctor *doctor)
{
    check_protocol(doctor, HM_PACKETS_TCP, "tcp", "TCP connections");
}

/* ---- full-size packets ---- */

static bool loses_full_size_packets(const struct hm_neighbor *neighbor)
{
    return neighbor->outbound[HM_PACKETS_FULL] == HM_REACHABILITY_CLOSED ||
           neighbor->inbound[HM_PACKETS_FULL] == HM_REACHABILITY_CLOSED;
}

/* Returns the largest common MTU at which packets arrive. */
static uint32_t find_mtu(const struct hm_doctor *doctor, const struct hm_neighbor *to)
{
    static const uint32_t usual[] = {1492, 1450, 1420, 1400, 1280, 1000};
    size_t i = loses_full_size_packets(to) ? 5 : 0; /* even a datagram of 1,200 bytes was lost */
    while (i < 5 && !hm_connection_probe_packet_size(&to->addr, &doctor->key, usual[i])) {
        i++;
    }
    return usual[i];
}

static bool is_lost_here(const struct hm_doctor *doctor, const struct hm_neighbor *to)
{
    return to->outbound[HM_PACKETS_FULL] == HM_REACHABILITY_CLOSED ||
           (to->dial == HM_CONNECTION_GREETED &&
            to->outbound[HM_PACKETS_TCP] != HM_REACHABILITY_CLOSED &&
            !hm_connection_probe_packet_size(&to->addr, &doctor->key, 0));
}

static void report_mtu(struct hm_doctor *doctor, const struct hm_neighbor *neighbor, bool is_local)
{
    struct hm_addr own = hm_doctor_address(doctor);
    HM_LOCAL(hm_buf, who);
    hm_neighbor_append(neighbor, &who);
    hm_doctor_problem(
        doctor,
        "full-size packets %s %s are lost, but small packets arrive: a link on the path "
        "has a lower MTU, and path MTU discovery is not working",
        is_local ? "from this machine to" : "to this machine from", hm_buf_text(&who));
    uint32_t mtu = find_mtu(doctor, neighbor);
    if (is_local) {
        hm_doctor_fix(
            doctor,
            "ip link set mtu %u dev $(ip -o route get %s | sed 's/.* dev \\([^ ]*\\).*/\\1/')", mtu,
            HM_IP_TEXT(&neighbor->addr));
    } else { /* a route and not the interface: other routes of that machine may allow more */
        hm_doctor_fix_on(doctor, hm_neighbor_name(neighbor),
                         "ip route replace $(ip -o route get %s | sed 's/ uid .*//') mtu %u",
                         HM_IP_TEXT(&own), mtu);
    }
}

void hm_check_mtu(struct hm_doctor *doctor)
{
    for (size_t i = 0; i < doctor->neighbor_count; i++) {
        if (is_lost_here(doctor, &doctor->neighbors[i])) {
            report_mtu(doctor, &doctor->neighbors[i], true);
            return; /* one finding is enough, because the interface is the same for all */
        }
    }
    for (size_t i = 0; i < doctor->neighbor_count; i++) {
        if (doctor->neighbors[i].inbound[HM_PACKETS_FULL] == HM_REACHABILITY_CLOSED) {
            report_mtu(doctor, &doctor->neighbors[i], false);
        }
    }
}

/* ---- cluster key ---- */

void hm_check_cluster_key(struct hm_doctor *doctor)
{
    const char *obstacle = hm_doctor_status_field(doctor, "joining.obstacle");
    const char *path = doctor->has_settings ? hm_conf_text(doctor->settings.root, "key_file") : "";
    bool is_in = doctor->status.status == HM_OK;
    const struct hm_neighbor *other = NULL;
    size_t same = 0;
    size_t others = 0;
    HM_LOCAL(hm_buf, who);
    hm_doctor_report_rotation(doctor);
    if (doctor->missing_key_id) {
        return;
    }
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        if (neighbor->dial == HM_CONNECTION_GREETED) {
            same++;
        }
        if (neighbor->dial == HM_CONNECTION_OTHER_KEY && is_in && !neighbor->name.size) {
            hm_doctor_note(doctor,
                           "%s is not a member and has a different cluster key; it may have been "
                           "revoked. Remove it from `join`",
                           HM_ADDR_TEXT(&neighbor->addr));
        } else if (neighbor->dial == HM_CONNECTION_OTHER_KEY) {
            hm_neighbor_append(neighbor, &who);
            others++;
            if (!other) {
                other = neighbor;
            }
        }
    }
    bool is_ours = others > same || (others && others == same && obstacle);
    if (!doctor->has_key && obstacle && strcmp(obstacle, "key") == 0) {
        hm_doctor_problem(doctor, "%s", doctor->verdict);
        hm_doctor_fix(doctor, "sudo hivemind doctor -c %s", doctor->file);
    } else if (is_ours) {
        char from[HM_ADDR_TEXT_BYTES + 2];
        snprintf(from, sizeof from, other->addr.family == 6 ? "[%s]" : "%s",
                 HM_IP_TEXT(&other->addr));
        hm_doctor_problem(doctor,
                          "the cluster key in %s (fingerprint %08x) differs from the key of %s",
                          path, hm_key_id(&doctor->key), hm_buf_text(&who));
        hm_doctor_fix(doctor,
                      "scp root@%s:/etc/hivemind/cluster.key %s && chown %s %s && chmod 0600 %s  # "
                      "overwrites the cluster key of this machine",
                      from, path, doctor->user, path, path);
        hm_doctor_fix_restart(doctor);
        if (hm_control_find_nginx(NULL)) {
            hm_doctor_fix(doctor,
                          "systemctl reload nginx  # the nginx node uses the same key file");
        }
    } else if (others) {
        hm_doctor_problem(
            doctor, "the cluster key of %s differs from the key of this node and %zu other nodes",
            hm_buf_text(&who), same);
        hm_doctor_fix_on(doctor, hm_neighbor_name(other), "hivemind doctor");
    } else if (same && obstacle && strcmp(obstacle, "key") == 0) {
        hm_doctor_problem(
            doctor,
            "%s contains the correct cluster key, but the node was started with a different key",
            path);
        hm_doctor_fix_restart(doctor);
    }
}

/* This is a note, because the cluster tolerates a few broken links, and because the node needs
 * several seconds to notice a repair. */
void hm_check_links(struct hm_doctor *doctor)
{
    const char *peers = hm_doctor_status_field(doctor, "members.unreachable");
    if (peers) {
        hm_doctor_note(doctor,
                       "this node cannot reach %s over UDP, although other nodes can. Check the "
                       "routes and firewalls between the machines, in both directions",
                       peers);
    }
}
