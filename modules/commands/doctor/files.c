/* Checks of the node's files: its configuration, the cluster key, and the data directory. */
#include "modules/commands/doctor/checks.h"

#include "core/io/os/directory_listing.h"
#include "core/io/os/interface_addresses.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define INSTALL_KEY "install --backup=numbered -m 0600"

/* ---- configuration ---- */

/* Returns the remedy of the error that was printed as `line`. */
static struct hm_conf_remedy find_remedy(const struct hm_doctor *doctor, struct hm_bytes line)
{
    HM_EACH(doctor->config_errors.items, doctor->config_errors.count, error) {
        HM_LOCAL(hm_buf, printed);
        hm_conf_error_print(error, &printed);
        if (hm_bytes_equal(hm_buf_view(&printed), line)) {
            return error->remedy;
        }
    }
    return (struct hm_conf_remedy){.kind = HM_CONF_REMEDY_NONE};
}

/* Reports an error line of hm_settings_read, which may begin with "FILE:LINE:COLUMN:". */
static void report_config_error(struct hm_doctor *doctor, const char *line,
                                struct hm_conf_remedy remedy)
{
    char file[PATH_MAX];
    struct hm_conf_origin at = {.file = file};
    bool has_position = sscanf(line, "%4095[^:]:%u:%u:", file, &at.line, &at.column) == 3;
    hm_doctor_problem(doctor, "%s", line);
    if (has_position && remedy.kind == HM_CONF_REMEDY_REPLACE_WORD) {
        hm_doctor_fix_line(doctor, &at, remedy.subject, remedy.replacement);
    } else if (remedy.kind == HM_CONF_REMEDY_RESTRICT_FILE) {
        hm_doctor_fix(doctor, "chmod 0600 %s", remedy.subject);
    } else if (has_position) {
        hm_doctor_fix(doctor, "${EDITOR:-vi} +%u %s", at.line, file);
    } else if (access(doctor->file, F_OK) != 0) {
        hm_doctor_fix_no_node(doctor);
    } else if (access(doctor->file, R_OK) != 0) {
        hm_doctor_fix(doctor, "chmod 0644 %s", doctor->file);
    } else {
        hm_doctor_fix(doctor, "${EDITOR:-vi} %s", doctor->file);
    }
}

static bool is_readable_by(const struct stat *about, uid_t uid)
{
    return uid == 0 || (about->st_uid == uid ? about->st_mode & 0400 : about->st_mode & 0044);
}

void hm_check_configuration(struct hm_doctor *doctor)
{
    struct hm_bytes rest = hm_buf_view(&doctor->errors);
    struct hm_bytes line;
    struct stat about;
    while (!doctor->has_settings && hm_text_line(&rest, &line)) {
        char text[1024];
        snprintf(text, sizeof text, "%.*s", HM_TEXT(line));
        if (*text) {
            report_config_error(doctor, text, find_remedy(doctor, line));
        }
    }
    rest = hm_buf_view(&doctor->settings.unloaded);
    while (hm_text_line(&rest, &line)) {
        hm_doctor_skip(doctor,
                       "%.*s. To check its settings, run `hivemind check-config --modules %s`",
                       HM_TEXT(line), doctor->file_word);
    }
    if (doctor->has_settings && doctor->uid_known && stat(doctor->file, &about) == 0 &&
        !is_readable_by(&about, doctor->uid)) {
        hm_doctor_problem(doctor, "the node's user %s cannot read %s (mode %04o)", doctor->user,
                          doctor->file, about.st_mode & 07777);
        hm_doctor_fix(doctor, "chmod 0644 %s", doctor->file);
    }
}

/* ---- cluster key ---- */

/* Finds a machine that has the key, in the form that `scp` takes. False: none is known. */
static bool find_member(const struct hm_doctor *doctor, char *out, size_t size)
{
    const struct hm_neighbor *found = NULL;
    if (doctor->settings.join_count) {
        const char *from = doctor->settings.join[0];
        const char *end = strrchr(from, ':');
        snprintf(out, size, "%.*s", end ? (int)(end - from) : (int)strlen(from), from);
        return true;
    }
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        bool better = !found || (neighbor->is_control && !found->is_control);
        if (better && !hm_route_is_own(&neighbor->addr)) {
            found = neighbor;
        }
    }
    if (found) {
        const char *text = HM_IP_TEXT(&found->addr);
        snprintf(out, size, found->addr.family == 6 ? "[%s]" : "%s", text);
    }
    return found != NULL;
}

/* Adds the commands that generate a cluster key as `file`, and its root key for a control node.
 * Replaced files are kept as numbered backups. */
static void add_new_keys_fix(struct hm_doctor *doctor, const char *file)
{
    const struct hm_conf_node *control = hm_settings_section(&doctor->settings, "control");
    const char *root_file = control ? hm_conf_text(control, "root_key") : NULL;
    hm_doctor_fix(doctor, "keys=$(mktemp -d) && hivemind keygen --cluster $keys");
    hm_doctor_fix(doctor, INSTALL_KEY " -o %s $keys/cluster.key %s", doctor->user, file);
    if (root_file) {
        hm_doctor_fix(doctor, INSTALL_KEY " -o %s $keys/root.key %s", doctor->user, root_file);
    } else if (control) {
        hm_doctor_fix(doctor, "install -d -m 0700 -o %s %s", doctor->user, doctor->data_word);
        hm_doctor_fix(doctor, INSTALL_KEY " -o %s $keys/root.key %s/" HM_NODE_ROOT_KEY_FILE,
                      doctor->user, doctor->data_word);
    }
    hm_doctor_fix(doctor, "rm -r $keys  # deletes the temporary copies of the new keys");
}

/* Reports a missing or invalid key. The fix copies the key from another member. It generates new
 * keys only if no other member is known. */
static void report_missing_key(struct hm_doctor *doctor, const char *file, const char *what)
{
    char from[256];
    if (find_member(doctor, from, sizeof from)) {
        hm_doctor_problem(doctor, "%s", what);
        hm_doctor_fix(doctor,
                      "scp root@%s:/etc/hivemind/cluster.key %s && chown %s %s && chmod 0600 %s  # "
                      "overwrites the key file of this machine",
                      from, file, doctor->user, file, file);
        return;
    }
    hm_doctor_problem(doctor,
                      "%s. If the cluster has other members, copy the key file from one of them. "
                      "Generate a new key only for a single-machine cluster",
                      what);
    add_new_keys_fix(doctor, file);
}

static void check_key_content(struct hm_doctor *doctor, const char *path)
{
    struct hm_key key;
    HM_LOCAL(hm_buf, error);
    if (access(path, R_OK) != 0) {
        hm_doctor_skip(doctor, "only root and user %s can read %s", doctor->user, path);
        return;
    }
    if (hm_settings_read_key(&doctor->settings, &key, &error) != HM_OK) {
        report_missing_key(doctor, path, hm_buf_text(&error));
    } else {
        hm_key_wipe(&key);
    }
}

/* Checks that the node's user owns the file, and that other users cannot access it. */
static bool is_private_file(struct hm_doctor *doctor, const char *path, const struct stat *about)
{
    bool foreign = doctor->uid_known && about->st_uid != doctor->uid && doctor->uid != 0;
    bool open = about->st_mode & 0077;
    if (foreign) {
        hm_doctor_problem(doctor, "key file %s is not owned by the node's user %s", path,
                          doctor->user);
        hm_doctor_fix(doctor, "chown %s %s", doctor->user, path);
    }
    if (open) {
        hm_doctor_problem(doctor, "key file %s is accessible to other users (mode %04o)", path,
                          about->st_mode & 07777);
        hm_doctor_fix(doctor, "chmod 0600 %s", path);
    }
    return !open;
}

void hm_check_key_file(struct hm_doctor *doctor)
{
    struct stat about;
    const char *paths[HM_SETTINGS_SECRETS_MAX];
    if (!doctor->has_settings) {
        return;
    }
    size_t count = hm_settings_list_secrets(&doctor->settings, paths);
    for (size_t i = 1; i < count; i++) { /* the secrets of roles */
        if (stat(paths[i], &about) == 0) {
            (void)is_private_file(doctor, paths[i], &about);
        }
    }
    const char *path = paths[0];
    if (stat(path, &about) != 0) {
        if (errno == EACCES) {
            hm_doctor_skip(doctor, "cannot access the directory of %s: permission denied", path);
            return;
        }
        char what[PATH_MAX + 128];
        snprintf(what, sizeof what, "cannot read key file %s: %s", path, strerror(errno));
        report_missing_key(doctor, path, what);
        return;
    }
    if (is_private_file(doctor, path, &about)) {
        check_key_content(doctor, path);
    }
}

/* ---- data directory ---- */

/* Finds a file in the directory that the user does not own, as after a start as root. Returns
 * false if there is none. */
static bool find_foreign(int directory, uid_t uid, char name[NAME_MAX + 1])
{
    bool found = false;
    HM_LISTING(listing, fdopendir(directory));
    for (struct dirent *entry; listing && !found && (entry = readdir(listing)) != NULL;) {
        struct stat about;
        found = strcmp(entry->d_name, "..") != 0 &&
                fstatat(dirfd(listing), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) == 0 &&
                about.st_uid != uid;
        snprintf(name, NAME_MAX + 1, "%s", entry->d_name);
    }
    return found;
}

void hm_check_data_directory(struct hm_doctor *doctor)
{
    const char *path = (const char *)doctor->location.data.data;
    char name[NAME_MAX + 1];
    struct stat about;
    if (!doctor->has_settings || (stat(path, &about) != 0 && errno != EACCES)) {
        return; /* created at the first start */
    }
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    hm_doctor_check_node_key(doctor, doctor, path);
    if (directory < 0) {
        hm_doctor_skip(doctor, "only root and user %s can read %s", doctor->user, path);
    } else if (!doctor->uid_known || doctor->uid == 0) {
        close(directory);
    } else if (find_foreign(directory, doctor->uid, name)) {
        hm_doctor_problem(doctor, "%s%s%s is not owned by the node's user %s", path,
                          strcmp(name, ".") ? "/" : "", strcmp(name, ".") ? name : "",
                          doctor->user);
        hm_doctor_fix(doctor, "chown -R %s %s", doctor->user, path);
    } else if ((about.st_mode & 0700) != 0700) {
        hm_doctor_problem(doctor, "the node's user %s cannot write to %s (mode %04o)", doctor->user,
                          path, about.st_mode & 07777);
        hm_doctor_fix(doctor, "chmod u+rwx %s", path);
    }
}
