#include "modules/commands/setup/backup/machine_restore.h"

#include "core/conf/quoting.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/text_file.h"
#include "modules/commands/setup/backup/archive_installer.h"
#include "modules/commands/setup/steps.h"

#include <errno.h>
#include <string.h>

#define CONTAINERS_UNIT "hivemind-containers.service"

static bool skips_configuration(const struct hm_machine_restore *restore)
{
    return hm_invocation_option(restore->invocation, HM_OPTION_NO_CONFIG);
}

void hm_machine_restore_check_options(const struct hm_invocation *invocation, int restore_key,
                                      struct argp_state *state)
{
    if (hm_invocation_option(invocation, restore_key)) {
        return;
    }
    if (hm_invocation_option(invocation, HM_OPTION_NO_CONFIG)) {
        argp_error(state, "--no-config requires --restore");
    }
    if (hm_invocation_option(invocation, 'y')) {
        argp_error(state, "--yes requires --restore");
    }
}

/* ---- verifying ---- */

static int refuse_file(struct hm_machine_restore *restore, struct hm_buf *cause)
{
    const char *directory = restore->setup->backup_directory;
    restore->has_header = false;
    if (skips_configuration(restore)) {
        hm_print_error("warning: ignoring %s/" HM_MACHINE_FILE ": %s", directory,
                       hm_buf_text(cause));
        return EXIT_OK;
    }
    hm_print_error("cannot restore %s/" HM_MACHINE_FILE ": %s. No file was installed. Use another "
                   "copy of the backup, or add --no-config to restore without this machine's "
                   "configuration",
                   directory, hm_buf_text(cause));
    return EXIT_FAILED;
}

static int check_cluster(struct hm_machine_restore *restore, uint64_t cluster)
{
    HM_LOCAL(hm_buf, cause);
    if (!restore->has_header || cluster == 0 || cluster == restore->archive.header.cluster) {
        return EXIT_OK;
    }
    hm_buf_printf(&cause, "the file is from cluster %016llx, not from cluster %016llx",
                  (unsigned long long)restore->archive.header.cluster, (unsigned long long)cluster);
    return refuse_file(restore, &cause);
}

int hm_machine_restore_read(struct hm_machine_restore *restore, uint64_t cluster)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, cause);
    hm_buf_printf(&path, "%s/" HM_MACHINE_FILE, restore->setup->backup_directory);
    if (!hm_text_read_large(hm_buf_text(&path), HM_MACHINE_BYTES_MAX, &restore->file)) {
        if (errno == ENOENT || errno == EISDIR) { /* a backup of an earlier release */
            return EXIT_OK;
        }
        hm_buf_append_text(&cause, strerror(errno));
        return refuse_file(restore, &cause);
    }
    if (hm_machine_archive_read_header(hm_buf_view(&restore->file), &restore->archive, &cause) !=
        HM_OK) {
        return refuse_file(restore, &cause);
    }
    restore->has_header = true;
    return check_cluster(restore, cluster);
}

int hm_machine_restore_open(struct hm_machine_restore *restore, const struct hm_key *key,
                            bool accepts_old_key)
{
    HM_LOCAL(hm_buf, cause);
    if (!restore->has_header) {
        return EXIT_OK;
    }
    const enum hm_status status = hm_machine_archive_open(&restore->archive, key, &cause);
    if (status == HM_UNSEALED && accepts_old_key) {
        hm_print_error("warning: cannot open %s/" HM_MACHINE_FILE ": %s. This machine's "
                       "configuration, including any restrictions in nginx's hivemind.d, is "
                       "restored only with that key",
                       restore->setup->backup_directory, hm_buf_text(&cause));
        return EXIT_OK;
    }
    if (status != HM_OK) {
        return refuse_file(restore, &cause);
    }
    restore->is_open = true;
    hm_archived_settings_read(&restore->archive, &restore->settings);
    return EXIT_OK;
}

/* ---- deciding ---- */

static unsigned list_archived_roles(const struct hm_machine_restore *restore)
{
    unsigned roles = 0;
    HM_EACH(restore->archive.header.roles, restore->archive.header.roles_count, role) {
        roles |= hm_setup_role_of(role);
    }
    return roles;
}

/* A machine with only nginx never has a hivemind.yaml, but its hivemind.d can restrict sites. */
static bool needs_files(const struct hm_machine_restore *restore)
{
    if (access(HM_SETUP_FILE, F_OK) == 0) {
        return false;
    }
    return restore->settings.root ||
           (!restore->setup->backup && list_archived_roles(restore) == HM_SETUP_NGINX &&
            !hm_setup_has_nginx_node());
}

void hm_machine_restore_decide(struct hm_machine_restore *restore, const struct hm_name *name,
                               bool keeps_own_settings)
{
    const struct hm_machine_archive *archive = &restore->archive;
    restore->is_adopted = restore->is_open && !skips_configuration(restore) &&
                          hm_name_equal_nocase(name, &archive->header.name);
    restore->keeps_own_settings = keeps_own_settings;
    restore->installs = restore->is_adopted && !keeps_own_settings && needs_files(restore);
    if (restore->is_adopted) {
        restore->setup->former =
            (struct hm_setup_former_machine){.address = archive->payload.address,
                                             .nginx_node = hm_machine_get_nginx_node(archive),
                                             .nginx_sites = hm_machine_get_nginx_sites(archive),
                                             .announcements = archive->payload.announcements,
                                             .drains = archive->payload.drains};
    } else if (restore->is_open && !skips_configuration(restore)) {
        hm_print_error("warning: the backup has the configuration of node %s, which is not "
                       "installed on node %s. To replace that node, use a new machine, and add "
                       "--name %s",
                       archive->header.name.text, name->text, archive->header.name.text);
    }
}

/* A test beside production would act on the real cloud account, or join the real federation. */
static bool confirm_roles(const struct hm_machine_restore *restore)
{
    static const struct {
        const char *role;
        const char *effect;
    } roles[] = {{"autoscaler", "starts and stops real machines"},
                 {"dc", "connects to the other data centers"}};
    bool needs_confirmation = false;
    HM_EACH(roles, HM_COUNT(roles), row) {
        if (hm_archived_settings_has_role(&restore->settings, row->role)) {
            printf("The configuration has role %s, which %s. Do not continue if this restore is a "
                   "test.\n",
                   row->role, row->effect);
            needs_confirmation = true;
        }
    }
    return !needs_confirmation || hm_prompt_confirm(restore->invocation);
}

/* ---- installing ---- */

/* How the installed configuration differs from the archive. All zero: not at all. */
struct adjustments {
    const char *edited_path; /* the member that sets `advertise` */
    struct hm_buf edited;    /* its new content */
    struct hm_buf drop_in;   /* settings that the former machine did not need */
};

static void adjustments_fini(struct adjustments *adjustments)
{
    hm_buf_fini(&adjustments->edited);
    hm_buf_fini(&adjustments->drop_in);
}

static bool adjust_address(const struct hm_machine_restore *restore, struct adjustments *out)
{
    const struct hm_machine_archive *archive = &restore->archive;
    const struct hm_conf_node *setting = hm_conf_child(restore->settings.root, "advertise");
    const char *wanted = restore->setup->advertise;
    struct hm_addr address;
    if (!wanted || !hm_addr_parse(wanted, 0, &address)) {
        if (!setting || hm_route_is_own(&setting->addr)) {
            return true;
        }
        hm_print_error("cannot restore the configuration: %s:%u advertises %s, which is not an "
                       "address of this machine. No file was installed. Give this machine that "
                       "address, or repeat the command with --address IP, which replaces the "
                       "setting",
                       setting->origin.file, setting->origin.line, HM_IP_TEXT(&setting->addr));
        return false;
    }
    if (!setting) {
        hm_conf_put_between(&out->drop_in, HM_CONF_YAML, "advertise: ", wanted, "\n");
        return true;
    }
    if (hm_addr_same_ip(&address, &setting->addr)) {
        return true;
    }
    const struct hm_machine_member *member = HM_FIND(archive->members, archive->member_count, one,
                                                     strcmp(one->path, setting->origin.file) == 0);
    address.port = setting->addr.port;
    if (!member || !hm_archived_settings_replace(member->content, setting,
                                                 address.port ? HM_ADDR_TEXT(&address) : wanted,
                                                 &out->edited)) {
        hm_print_error("cannot replace the address in %s:%u. Repeat the command with --no-config, "
                       "and copy the files from " HM_MACHINE_RESTORED,
                       setting->origin.file, setting->origin.line);
        return false;
    }
    out->edited_path = member->path;
    return true;
}

static bool adjust_settings(const struct hm_machine_restore *restore, struct adjustments *out)
{
    const struct hm_name *name = &restore->archive.header.name;
    const struct hm_name host_name = hm_setup_default_name();
    if (!restore->settings.root) {
        return true;
    }
    if (!hm_conf_child(restore->settings.root, "name") && !hm_name_equal(name, &host_name)) {
        hm_conf_put_between(&out->drop_in, HM_CONF_YAML, "name: ", name->text, "\n");
    }
    return adjust_address(restore, out);
}

static bool install_member(struct hm_machine_member member, const struct adjustments *adjustments)
{
    HM_LOCAL(hm_buf, directory);
    struct hm_buf error = {};
    if (member.path == adjustments->edited_path) {
        member.content = hm_buf_view(&adjustments->edited);
    }
    hm_machine_area_locate(member.area, &directory);
    const enum hm_status status =
        hm_archive_install(&member, hm_buf_text(&directory), member.relative, &error);
    return hm_succeeded_or_report(status == HM_EXISTS ? HM_OK : status, &error);
}

/* The archive may have the drop-in file of an earlier restore, with other settings. */
static bool install_drop_in(const struct hm_machine_restore *restore,
                            const struct adjustments *adjustments)
{
    HM_LOCAL(hm_buf, path);
    struct hm_buf error = {};
    if (adjustments->drop_in.size == 0) {
        return true;
    }
    hm_buf_printf(&path, "%s/restored.yaml", restore->settings.drop_ins);
    for (unsigned number = 2;
         hm_machine_archive_find(&restore->archive, HM_MACHINE_CONFIGURATION, hm_buf_text(&path));
         number++) {
        hm_buf_clear(&path);
        hm_buf_printf(&path, "%s/restored-%u.yaml", restore->settings.drop_ins, number);
    }
    const struct hm_machine_member member = {.user = "root",
                                             .group = "root",
                                             .mode = 0644,
                                             .content = hm_buf_view(&adjustments->drop_in)};
    const enum hm_status status =
        hm_archive_install(&member, HM_SETUP_DIRECTORY, hm_buf_text(&path), &error);
    if (status == HM_OK) {
        printf("  wrote " HM_SETUP_DIRECTORY "/%s\n", hm_buf_text(&path));
    }
    return hm_succeeded_or_report(status == HM_EXISTS ? HM_OK : status, &error);
}

/* The reader starts with the node, and waits for an engine. */
static void enable_container_reader(void)
{
    HM_LOCAL(hm_buf, error);
    if (hm_systemd_runs() &&
        hm_unit_run_verb("enable", nullptr, CONTAINERS_UNIT, &error) == HM_OK) {
        puts("  enabled " CONTAINERS_UNIT);
    } else {
        hm_print_error("warning: the former machine announced containers, but " CONTAINERS_UNIT
                       " cannot be enabled. See `hivemind help containers`");
    }
}

static bool install_files(const struct hm_machine_restore *restore,
                          const struct adjustments *adjustments)
{
    const struct hm_machine_archive *archive = &restore->archive;
    const struct hm_machine_member *last =
        hm_machine_archive_find(archive, HM_MACHINE_CONFIGURATION, "hivemind.yaml");
    HM_EACH(archive->members, archive->member_count, member) {
        if (member != last && hm_machine_member_is_installable(member) &&
            !install_member(*member, adjustments)) {
            return false;
        }
    }
    if (!install_drop_in(restore, adjustments)) {
        return false;
    }
    if (archive->payload.reads_containers) {
        enable_container_reader();
    }
    if (last && !install_member(*last, adjustments)) {
        return false;
    }
    printf("  installed the configuration of node %s\n", archive->header.name.text);
    return true;
}

/* ---- the restore ---- */

static bool has_configuration(const struct hm_machine_restore *restore)
{
    return restore->is_adopted && (restore->installs || access(HM_SETUP_FILE, F_OK) == 0);
}

/* The state lacks a node that was stopped at the time of the backup. An existing configuration
 * has the daemon's roles, but does not tell whether the machine needs nginx. */
static void adopt_roles(struct hm_machine_restore *restore)
{
    if (!has_configuration(restore) || !restore->settings.root || restore->keeps_own_settings) {
        return;
    }
    const unsigned roles = list_archived_roles(restore);
    const bool takes_all = restore->installs || restore->setup->former_roles == 0;
    restore->setup->former_roles |= takes_all ? roles : roles & HM_SETUP_NGINX;
}

/* Every refusal precedes the first change. */
static int put_files(struct hm_machine_restore *restore)
{
    HM_LOCAL(adjustments, adjustments);
    struct hm_buf error = {};
    const int code = hm_setup_prepare(restore->setup);
    if (code != EXIT_OK) {
        return code;
    }
    if (restore->installs && (!adjust_settings(restore, &adjustments) || !confirm_roles(restore))) {
        return EXIT_FAILED;
    }
    if (!hm_succeeded_or_report(hm_archive_unpack(&restore->archive, HM_MACHINE_RESTORED, &error),
                                &error) ||
        (restore->installs && !install_files(restore, &adjustments))) {
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* An interrupted run may have installed the files without this report. */
static void report_configuration(const struct hm_machine_restore *restore)
{
    HM_LOCAL(hm_setup_plan, plan);
    HM_LOCAL(hm_buf, ignored); /* the setup reports the error */
    const bool has_plan = hm_setup_plan_make(restore->setup, &plan, &ignored) == HM_OK;
    if (restore->installs || (has_configuration(restore) && plan.cluster == 0)) {
        hm_machine_report_installed(&restore->archive, &restore->settings);
    }
    if (has_plan && restore->is_adopted) {
        hm_machine_report_address(&restore->archive, &plan.own,
                                  restore->setup->public_address ||
                                      !hm_addr_is_none(&plan.public_address));
    }
    (void)fflush(stdout);
}

/* The files of the setup would not be those of the restore, so they are only planned. */
static int preview_restore(const struct hm_machine_restore *restore)
{
    hm_machine_report_members(&restore->archive);
    if (restore->setup->backup && !restore->setup->root_key) {
        hm_print_error("warning: the backup lacks the root key, which a new machine needs");
    }
    if (!restore->installs) {
        return hm_setup_run(restore->setup);
    }
    puts("A restore on this machine installs the files in " HM_SETUP_DIRECTORY
         " and in nginx's hivemind.d.");
    return EXIT_OK;
}

int hm_machine_restore_run(struct hm_machine_restore *restore)
{
    struct hm_setup *setup = restore->setup;
    if (!restore->is_open) {
        return hm_setup_run(setup);
    }
    adopt_roles(restore);
    /* A DNS server need not serve all zones of the cluster. */
    if (has_configuration(restore) && !restore->keeps_own_settings &&
        hm_archived_settings_has_role(&restore->settings, "dns")) {
        setup->zone_count = 0;
    }
    if (setup->dry_run) {
        return preview_restore(restore);
    }
    int code = put_files(restore);
    if (code != EXIT_OK) {
        return code;
    }
    report_configuration(restore);
    code = hm_setup_run(setup);
    hm_machine_report_differences(&restore->archive);
    if (code != EXIT_OK) {
        hm_machine_report_failure(&restore->archive);
    }
    (void)fflush(stdout);
    return code;
}

/* ---- join ---- */

int hm_machine_restore_begin_join(struct hm_machine_restore *restore, struct hm_name *name)
{
    struct hm_setup *setup = restore->setup;
    const int code = hm_machine_restore_read(restore, 0);
    if (code != EXIT_OK) {
        return code;
    }
    if (!restore->has_header && !skips_configuration(restore)) {
        hm_print_error("cannot restore %s: the directory has no file " HM_MACHINE_FILE ". Name the "
                       "directory of one machine's backup. For a backup of release 3.0 or earlier, "
                       "add --no-config",
                       setup->backup_directory);
        return EXIT_FAILED;
    }
    restore->keeps_own_settings = setup->roles != 0;
    /* The file exists until the first join of this machine is complete. */
    const bool is_new = access(HM_SETUP_FILE, F_OK) != 0 || access(HM_SETUP_SECRET, F_OK) == 0;
    if (!restore->has_header || !is_new) {
        return EXIT_OK;
    }
    if (name->size == 0) {
        *name = restore->archive.header.name;
        setup->name = name->text;
    }
    if (!restore->keeps_own_settings && !skips_configuration(restore) &&
        hm_name_equal_nocase(name, &restore->archive.header.name)) {
        setup->roles = list_archived_roles(restore);
    }
    return EXIT_OK;
}

int hm_machine_restore_finish_join(struct hm_machine_restore *restore)
{
    struct hm_setup *setup = restore->setup;
    HM_LOCAL(hm_setup_plan, existing);
    struct hm_buf error = {};
    if (setup->key) {
        restore->key = *setup->key;
    } else if (!hm_succeeded_or_report(hm_key_file_read(HM_SETUP_KEY, &restore->key, &error),
                                       &error)) {
        return EXIT_FAILED;
    }
    setup->backup_key = &restore->key;
    struct hm_name name =
        hm_setup_read_existing_node(&existing) ? existing.name : hm_setup_default_name();
    if (setup->name) {
        name = hm_name_of(setup->name);
    }
    int code = check_cluster(restore, setup->cluster ? setup->cluster : existing.cluster);
    if (code == EXIT_OK) {
        code = hm_machine_restore_open(restore, &restore->key, false);
    }
    if (code == EXIT_OK) {
        hm_machine_restore_decide(restore, &name, restore->keeps_own_settings);
        code = hm_machine_restore_run(restore);
    }
    if (code == EXIT_OK && !setup->dry_run && hm_systemd_runs()) {
        (void)hm_setup_start_backups();
    }
    return code;
}

void hm_machine_restore_fini(struct hm_machine_restore *restore)
{
    hm_archived_settings_fini(&restore->settings);
    hm_machine_archive_fini(&restore->archive);
    hm_buf_fini(&restore->file);
    hm_key_wipe(&restore->key);
}
