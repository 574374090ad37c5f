/* Check for the daily backup (modules/commands/setup/backup.sh). */
#include "core/io/machine/systemd.h"
#include "core/io/os/text_file.h"
#include "modules/commands/doctor/checks.h"
#include "modules/lib/installer/request.h"

#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define BACKUP_AGE_MAX_S (2 * 86400)
#define SETTINGS         "/etc/hivemind/backup.conf"

void hm_check_backups(struct hm_doctor *doctor)
{
    struct hm_unit timer = {0};
    struct hm_unit service;
    struct stat last = {0};
    struct stat copied;
    HM_LOCAL(hm_buf, settings);
    const bool is_control = hm_doctor_has_role(doctor, "control");
    if (doctor->systemd) {
        hm_unit_query("hivemind-backup.timer", &timer);
    }
    if (is_control && strcmp(timer.file, "disabled") == 0) {
        hm_doctor_note(
            doctor, "daily backups are disabled on this control node. Enable them with `systemctl "
                    "enable --now hivemind-backup.timer`, or mask the timer to suppress this note");
    }
    if (!timer.enabled) {
        return;
    }
    hm_unit_query("hivemind-backup.service", &service);
    (void)stat(is_control ? HM_SETUP_BACKUPS "/control.backup" : HM_SETUP_BACKUPS "/machine",
               &last);
    (void)hm_text_read(SETTINGS, &settings);
    if (strcmp(service.active, "activating") != 0 &&
        stat(HM_SETUP_BACKUPS "/copied", &copied) == 0 && copied.st_mtime < last.st_mtime) {
        hm_doctor_note(doctor,
                       "the latest backup was not copied off this machine (last successful copy: "
                       "%s). Check COPY_TO in " SETTINGS ", and that the destination is mounted",
                       copied.st_mtime ? HM_TIME_TEXT((uint64_t)copied.st_mtime * 1000) : "never");
    }
    if (last.st_mtime && !strstr(hm_buf_text(&settings), "COPY_TO")) {
        hm_doctor_note(
            doctor, "backups are stored only on this machine. Set COPY_TO=DESTINATION in " SETTINGS
                    ", or set an empty COPY_TO= to suppress this note");
    }
    if (is_control && last.st_mtime && access(HM_SETUP_BACKUPS "/packages", F_OK) != 0) {
        hm_doctor_note(doctor,
                       "the daily backup does not include the Hivemind packages, which you need to "
                       "restore onto a new machine. Copy the .deb files or the tarball to "
                       "/srv/packages");
    }
    if (strcmp(service.active, "failed") == 0) {
        hm_doctor_problem(doctor, "the last backup failed: %s",
                          service.status[0] ? service.status : "see the backup log");
        hm_doctor_fix(doctor,
                      "journalctl -u hivemind-backup -n 20  # fix the reported cause, then run:");
    } else if (last.st_mtime && time(NULL) - last.st_mtime > BACKUP_AGE_MAX_S) {
        hm_doctor_problem(doctor, "the last backup in " HM_SETUP_BACKUPS " is %d days old",
                          (int)((time(NULL) - last.st_mtime) / 86400));
    } else {
        return;
    }
    hm_doctor_fix(doctor, "systemctl restart hivemind-backup.timer hivemind-backup.service");
}
