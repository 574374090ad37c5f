/* Checks of the file system with the data directory: space, write access, and latency. */
#include "core/base/disk_reserve.h"
#include "core/io/os/directory_listing.h"
#include "core/wire/node_conditions.h"
#include "modules/commands/doctor/checks.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define NO_SPACE_BYTES  (2u << 20)
#define FREED_BYTES_MIN (16u << 20) /* least amount that a proposed command must free */
#define SLOW_US         100000u

/* ---- finding the file system ---- */

/* Finds the data directory or, if it does not exist, its closest existing parent. */
static bool find_path(const struct hm_doctor *doctor, char out[PATH_MAX])
{
    struct stat about;
    if (!doctor->has_settings) {
        return false;
    }
    snprintf(out, PATH_MAX, "%s", (const char *)doctor->location.data.data);
    while (stat(out, &about) != 0) {
        char *slash = strrchr(out, '/');
        if (!slash || slash == out) {
            snprintf(out, PATH_MAX, "/");
            break;
        }
        *slash = 0;
    }
    return true;
}

/* Finds the mount point: the topmost directory on the same file system. */
static void find_mount(const char *path, char out[PATH_MAX])
{
    struct stat own;
    struct stat above;
    char up[PATH_MAX + 8];
    if (!realpath(path, out)) {
        snprintf(out, PATH_MAX, "%s", path);
    }
    for (;;) {
        char *slash = strrchr(out, '/');
        snprintf(up, sizeof up, "%s/..", out);
        if (!slash || strcmp(out, "/") == 0 || stat(out, &own) != 0 || stat(up, &above) != 0 ||
            own.st_dev != above.st_dev) {
            return;
        }
        slash[slash == out] = 0;
    }
}

/* ---- space ---- */

/* Adds up the disk usage of the files in a directory, and in its subdirectories down to `depth`. */
static uint64_t bytes_in(const char *path, dev_t device, int depth)
{
    uint64_t bytes = 0;
    struct stat about;
    HM_LISTING(listing, stat(path, &about) == 0 && about.st_dev == device ? opendir(path) : NULL);
    for (struct dirent *entry; listing && (entry = readdir(listing)) != NULL;) {
        char below[PATH_MAX];
        if (entry->d_name[0] == '.' ||
            fstatat(dirfd(listing), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        bytes += (uint64_t)about.st_blocks * 512;
        if (S_ISDIR(about.st_mode) && depth > 0 &&
            (size_t)snprintf(below, sizeof below, "%s/%s", path, entry->d_name) < sizeof below) {
            bytes += bytes_in(below, device, depth - 1);
        }
    }
    return bytes;
}

/* Proposes commands that delete what can be fetched again, such as packages and old logs; otherwise
 * one that lists the largest directories. */
static void fix_space(struct hm_doctor *doctor, const char *path, const char *mount)
{
    static const struct {
        const char *directory;
        const char *command;
    } spare[] = {
        {"/var/cache/apt/archives", "apt-get clean  # deletes the downloaded package files"},
        {"/var/cache/dnf", "dnf clean all  # deletes the downloaded package files"},
        {"/var/log/journal", "journalctl --rotate --vacuum-size=64M  # deletes the system logs, "
                             "except the newest 64 MiB"},
    };
    struct stat about;
    bool proposed = false;
    for (size_t i = 0; i < sizeof spare / sizeof *spare && stat(path, &about) == 0; i++) {
        if (bytes_in(spare[i].directory, about.st_dev, 1) >= FREED_BYTES_MIN) {
            hm_doctor_fix_composed(doctor, "%s", spare[i].command);
            proposed = true;
        }
    }
    if (!proposed) {
        hm_doctor_fix(doctor,
                      "du -xh --max-depth=4 %s | sort -h | tail -n 20  # lists the largest "
                      "directories; free space there",
                      mount);
    }
}

void hm_check_disk_space(struct hm_doctor *doctor)
{
    char path[PATH_MAX];
    char mount[PATH_MAX];
    struct statvfs about;
    if (!find_path(doctor, path) || statvfs(path, &about) != 0 || about.f_blocks == 0) {
        return;
    }
    uint64_t left = (uint64_t)about.f_bavail * about.f_frsize;
    uint64_t all = (uint64_t)about.f_blocks * about.f_frsize;
    find_mount(path, mount);
    if (left < NO_SPACE_BYTES || (left < HM_DISK_RESERVE_BYTES && left < all / 100)) {
        hm_doctor_problem(doctor, "the disk that holds %s is full: %s has %llu KiB left", path,
                          mount, (unsigned long long)left / 1024);
        fix_space(doctor, path, mount);
    } else if (about.f_files && about.f_favail == 0) {
        hm_doctor_problem(doctor, "cannot create files in %s: file system %s has no free inodes",
                          path, mount);
        hm_doctor_fix(doctor,
                      "du -x --inodes --max-depth=4 %s | sort -n | tail -n 20  # lists the "
                      "directories with the most files; delete some",
                      mount);
    }
}

/* ---- write access ---- */

/* A systemd unit may restrict the directories that its processes can write to. */
static void check_unit_writes(struct hm_doctor *doctor, const char *path)
{
    char seen[PATH_MAX + 32];
    struct statvfs about;
    snprintf(seen, sizeof seen, "/proc/%d/root%s", doctor->pid, path);
    if (*doctor->unit && doctor->pid && statvfs(seen, &about) == 0 && about.f_flag & ST_RDONLY) {
        hm_doctor_problem(doctor, "%s does not allow the node to write to %s", doctor->unit, path);
        hm_doctor_fix(
            doctor,
            "mkdir -p /etc/systemd/system/%s.d && printf '[Service]\\nReadWritePaths=%%s\\n' "
            "%s > /etc/systemd/system/%s.d/data.conf && systemctl daemon-reload",
            doctor->unit, path, doctor->unit);
        hm_doctor_fix_restart(doctor);
    }
}

void hm_check_disk_writable(struct hm_doctor *doctor)
{
    char path[PATH_MAX];
    char mount[PATH_MAX];
    struct statvfs about;
    uint64_t hung_s = hm_doctor_number(doctor, HM_DISK_HUNG_FIELD);
    if (hung_s) {
        hm_doctor_problem(doctor,
                          "the disk that holds %s does not respond: a write has been unfinished "
                          "for %llu seconds",
                          (const char *)doctor->location.data.data, (unsigned long long)hung_s);
        hm_doctor_fix(doctor, "dmesg | tail -n 30  # look for I/O errors, and check that the "
                              "volume is attached and its file system is not frozen");
    } else if (find_path(doctor, path) && statvfs(path, &about) == 0 && about.f_flag & ST_RDONLY) {
        find_mount(path, mount);
        hm_doctor_problem(
            doctor,
            "%s is on a read-only file system: %s was mounted read-only, or the kernel "
            "remounted it after an error",
            path, mount);
        hm_doctor_fix(doctor, "mount -o remount,rw %s", mount);
    } else if (find_path(doctor, path)) {
        check_unit_writes(doctor, path);
    }
}

/* ---- latency ---- */

void hm_check_disk_latency(struct hm_doctor *doctor)
{
    uint64_t median = hm_doctor_number(doctor, HM_NODE_SYNC_P50);
    if (median >= SLOW_US && hm_doctor_has_role(doctor, "control")) {
        hm_doctor_problem(
            doctor,
            "the disk that holds %s is slow: the median sync takes %llu ms, and every "
            "commit waits for a sync",
            (const char *)doctor->location.data.data, (unsigned long long)median / 1000);
        hm_doctor_fix(doctor, "grep -H ^write_bytes /proc/[0-9]*/io | sort -t: -nk3 | tail -n 5  # "
                              "lists the processes that write the most");
    }
}
