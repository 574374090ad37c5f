/* Reports the process that uses a port which the node needs. */
#include "modules/lib/diagnosis/doctor.h"

void hm_doctor_fix_port_owner(struct hm_doctor *doctor, const struct hm_port_owner *owner)
{
    if (*owner->unit) {
        hm_doctor_fix(
            doctor,
            "systemctl disable --now %s  # stops that program, and disables its start at boot",
            owner->unit);
    } else {
        hm_doctor_fix(doctor, "kill %d  # stops that program", owner->pid);
    }
}

bool hm_doctor_report_port_owner(struct hm_doctor *doctor, const struct hm_addr *addr,
                                 const char *use, struct hm_port_owner *owner)
{
    HM_LOCAL(hm_buf, who);
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count = hm_port_owners(addr->port, owners, HM_PORT_OWNERS_MAX);
    const struct hm_port_owner *other_process =
        HM_FIND(owners, count, one,
                hm_port_lookup_blocks(&one->addr, addr) &&
                    (!doctor->pid || (one->pid && one->pid != doctor->pid)));
    if (!other_process) {
        return false;
    }
    *owner = *other_process;
    hm_port_owner_describe(owner, &who);
    hm_doctor_problem(doctor, "port %u, which the node needs for %s, is in use by %s", addr->port,
                      use, hm_buf_text(&who));
    if (!owner->pid) {
        hm_doctor_fix(doctor, "sudo hivemind doctor -c %s  # root can identify the process",
                      doctor->file);
    }
    return owner->pid != 0;
}
