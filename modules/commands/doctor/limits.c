/* Checks of the limits that a node approaches in a large cluster: open files, incoming streams, and
 * the kernel's neighbor tables. */
#include "modules/commands/doctor/checks.h"

#include "core/io/os/text_file.h"
#include "core/io/transport/transport.h"
#include "modules/commands/doctor/neighbor_table.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>

#define DESCRIPTORS_MIN     4096u
#define DESCRIPTORS_DEFAULT 65536u /* as in hivemind's units */

/* Returns the soft limit on open files of the examined node, or 0 if the limit is unknown. */
static uint64_t read_descriptor_limit(const struct hm_doctor *doctor)
{
    static const char heading[] = "Max open files";
    HM_LOCAL(hm_buf, limits);
    unsigned long long limit = 0;
    if (doctor->pid) {
        (void)hm_text_read_proc(doctor->pid, "limits", &limits);
    }
    const char *line = strstr(hm_buf_text(&limits), heading);
    return line && sscanf(line + strlen(heading), "%llu", &limit) == 1 ? limit : 0;
}

/* Only root can list the descriptors of a daemon. For other users, this function counts the
 * connections in the node's status, which are most of the descriptors of a busy node. */
static uint64_t count_descriptors(struct hm_doctor *doctor)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/fd", doctor->pid);
    DIR *directory = opendir(path);
    if (!directory) {
        return hm_doctor_number(doctor, "net.streams_in") +
               hm_doctor_number(doctor, "net.streams_out") +
               hm_doctor_number(doctor, "http.connections");
    }
    uint64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (entry->d_name[0] != '.') {
            count++;
        }
    }
    closedir(directory);
    return count;
}

/* Adds the commands that raise the limit on open files. A node derives its limits for streams and
 * HTTP connections from that limit when it starts. */
static void fix_descriptor_limit(struct hm_doctor *doctor, uint64_t limit)
{
    unsigned raised = (unsigned)hm_min(hm_max(2 * limit, DESCRIPTORS_DEFAULT), UINT32_MAX);
    if (*doctor->unit) {
        hm_doctor_fix(
            doctor,
            "mkdir -p /etc/systemd/system/%s.d && printf '[Service]\\nLimitNOFILE=%u\\n' > "
            "/etc/systemd/system/%s.d/zz-limit.conf && systemctl daemon-reload",
            doctor->unit, raised, doctor->unit);
        hm_doctor_fix_restart(doctor);
    } else {
        hm_doctor_fix(doctor, "prlimit --pid %d --nofile=%u:%u", doctor->pid, raised, raised);
        hm_doctor_fix(doctor,
                      "# to raise the node's connection limits too, start it after `ulimit -n %u`",
                      raised);
    }
}

void hm_check_descriptors(struct hm_doctor *doctor)
{
    uint64_t limit = read_descriptor_limit(doctor);
    if (limit == 0) {
        return;
    }
    uint64_t count = count_descriptors(doctor);
    if (hm_doctor_is_near_limit(count, limit)) {
        hm_doctor_problem(doctor,
                          "the node (pid %d) uses %llu of its %llu file descriptors; at seven "
                          "eighths of the limit, it opens no new connections to other nodes",
                          doctor->pid, (unsigned long long)count, (unsigned long long)limit);
        fix_descriptor_limit(doctor, limit);
    } else if (limit < DESCRIPTORS_MIN) {
        hm_doctor_problem(doctor,
                          "the open file limit of the node (pid %d) is only %llu; the node needs a "
                          "file descriptor for each peer and client",
                          doctor->pid, (unsigned long long)limit);
        fix_descriptor_limit(doctor, limit);
    }
}

void hm_check_streams(struct hm_doctor *doctor)
{
    uint64_t count = hm_doctor_number(doctor, "net.streams_in");
    uint64_t limit = hm_doctor_number(doctor, "net.streams_in_max");
    if (!hm_doctor_is_near_limit(count, limit)) {
        return;
    }
    char text[256];
    snprintf(
        text, sizeof text,
        "the node has %llu incoming streams, and accepts at most %llu; at the limit, it closes "
        "idle streams, and their nodes must connect again",
        (unsigned long long)count, (unsigned long long)limit);
    /* Below the maximum, the limit is half of the node's descriptor limit at its start. */
    if (limit < HM_TRANSPORT_STREAMS_MAX) {
        hm_doctor_problem(doctor, "%s", text);
        fix_descriptor_limit(doctor, 2 * limit);
    } else {
        hm_doctor_note(doctor,
                       "%s. This limit cannot be raised. To add more machines, create another "
                       "cluster: see `hivemind help federation`",
                       text);
    }
}

/* A node exchanges packets with the members that it knows. A control node, a DNS server and nginx
 * know all hosts, and a plain host knows only a few. */
void hm_check_neighbor_table(struct hm_doctor *doctor)
{
    static const uint8_t families[] = {4, 6};
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
    size_t link_count = hm_route_link_addrs(links);
    struct hm_message reply;
    if (!hm_doctor_query(doctor, &HM_MSG(members_query), HM_MSG_members_reply, &reply)) {
        reply = HM_MSG(members_reply);
    }
    HM_EACH(families, HM_COUNT(families), family) {
        HM_LOCAL(hm_buf, problem);
        HM_LOCAL(hm_buf, fix);
        struct hm_neighbor_table table;
        size_t member_count =
            hm_neighbor_table_count_members(&reply.members_reply, *family, links, link_count);
        if (hm_neighbor_table_read(*family, &table) &&
            hm_neighbor_table_diagnose(&table, member_count, &problem, &fix)) {
            hm_doctor_problem(doctor, "%s", hm_buf_text(&problem));
            hm_doctor_fix_composed(doctor, "%s", hm_buf_text(&fix));
        }
    }
}
