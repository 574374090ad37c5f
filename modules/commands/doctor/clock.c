/* Compares the clocks of this machine and other nodes. */
#include "modules/commands/doctor/checks.h"

#include "core/io/machine/program.h"
#include "modules/lib/installed_software/package_manager.h"

#include <unistd.h>

#define CLOCK_MS 3000 /* tokens, leases and log times have a resolution of seconds */

static void fix_clock(struct hm_doctor *doctor)
{
    char path[HM_PROGRAM_PATH_BYTES];
    if (hm_program_find("chronyc", path)) {
        hm_doctor_fix(doctor, "chronyc makestep");
    } else if (access("/lib/systemd/systemd-timesyncd", X_OK) == 0) {
        hm_doctor_fix(doctor, "timedatectl set-ntp true && systemctl restart systemd-timesyncd");
    } else {
        /* Unlike Debian, most distributions do not start a service that was just installed. */
        hm_doctor_fix_composed(
            doctor, "%s chrony && %schronyc makestep", hm_package_find_install_command(),
            hm_program_find("dpkg", path) ? "" : "systemctl enable --now chronyd && ");
    }
}

void hm_check_clock(struct hm_doctor *doctor)
{
    const struct hm_neighbor *worst = NULL;
    size_t measured = HM_SUM(doctor->neighbors, doctor->neighbor_count, one, one->has_clock);
    size_t off = 0;
    HM_LOCAL(hm_buf, who);
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        if (neighbor->has_clock && llabs(neighbor->clock_ms) > CLOCK_MS) {
            hm_neighbor_append(neighbor, &who);
            off++;
            if (!worst) {
                worst = neighbor;
            }
        }
    }
    if (worst) {
        bool is_ours = 2 * off > measured;
        struct hm_name on = hm_neighbor_name(worst);
        hm_doctor_problem(doctor, "the clock of %s is %lld s %s the clock of %.*s",
                          is_ours ? "this machine" : on.text, llabs(worst->clock_ms) / 1000,
                          (worst->clock_ms > 0) == is_ours ? "behind" : "ahead of",
                          is_ours ? (int)who.size : 12,
                          is_ours ? (const char *)who.data : "this machine");
        if (is_ours) {
            fix_clock(doctor);
        }
        if (measured == 1) { /* with one peer, either clock may be wrong */
            hm_doctor_fix(doctor, "# also run this on %s, because either clock may be wrong",
                          on.text);
        } else if (!is_ours) {
            hm_doctor_fix_on(doctor, on, "hivemind doctor");
        }
    }
}
