#include "modules/roles/store/backup/dump_restore.h"
#include "modules/roles/store/backup/backup_directory.h"
#include "modules/roles/store/backup/dataset_survey.h"
#include "modules/roles/store/backup/dump_import.h"
#include "modules/roles/store/backup/progress_line.h"
#include "modules/roles/store/backup/restore_advice.h"
#include "modules/roles/store/cli/cli_requests.h"

#include <hivemind/system.h>

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define OWN_DUMPS HM_BACKUP_DIRECTORY "/store"

/* The pause between two surveys doubles within these bounds. */
static constexpr uint32_t PAUSE_MS_MIN = 20;
static constexpr uint32_t PAUSE_MS_MAX = 1000;

/* One run of the command. */
struct restore {
    struct hm_cli *cli;
    struct hm_arena arena;
    const char *source; /* an absolute path: the backup directory, or a single dump */
    bool is_single_dump;
    bool is_named;
    struct hm_dataset_names datasets;
    hm_ms began_at;
};

/* The restore of one dataset. */
struct task {
    struct restore *restore;
    struct hm_cli *cli;
    const struct hm_name *name;
    const char *dump_path;
    const char *deferred_path;
    char saved_at[32];   /* the local time of the dump */
    struct hm_dump dump; /* opened when it is first needed */
    struct hm_restore_progress progress;
    struct hm_dataset_survey survey;
    bool is_confirmed;
    bool has_planned; /* this run has saved the id of a new dataset in the progress file */
    bool has_dropped;
    bool has_created;
    hm_ms deadline;         /* for a planned dataset to respond */
    struct hm_buf obstacle; /* why that dataset does not respond yet */
};

static void restore_fini(struct restore *restore)
{
    hm_dataset_names_fini(&restore->datasets);
    hm_arena_fini(&restore->arena);
}

static void task_fini(struct task *task)
{
    hm_dump_fini(&task->dump);
    hm_restore_progress_fini(&task->progress);
    hm_dataset_survey_fini(&task->survey);
    hm_buf_fini(&task->obstacle);
}

/* ---- files ---- */

/* Returns an exit code for an errno value, which may be 0. */
static int check_file(const struct task *task, int error, const char *verb, const char *path)
{
    return error == 0
               ? 0
               : hm_cli_error(task->cli, HM_IO, "cannot restore dataset %s: cannot %s %s: %s",
                              task->name->text, verb, path, strerror(error));
}

static int open_dump(struct task *task)
{
    const char *failure = task->dump.file ? nullptr : hm_dump_open(&task->dump, task->dump_path);
    if (failure) {
        return hm_cli_error(task->cli, HM_DAMAGED,
                            "cannot restore dataset %s from %s: %s. The dataset was not changed. "
                            "Use another copy of the backup",
                            task->name->text, task->dump_path, failure);
    }
    return 0;
}

static int save_progress(struct task *task)
{
    struct hm_restore_progress *progress = &task->progress;
    return check_file(task, hm_restore_progress_save(progress), "write",
                      hm_buf_text(&progress->path));
}

static int remove_progress(struct task *task)
{
    struct hm_restore_progress *progress = &task->progress;
    return check_file(task, hm_restore_progress_remove(progress), "delete",
                      hm_buf_text(&progress->path));
}

/* Returns the dataset's latest known replica count, or 0 for the default. */
static uint8_t find_replica_count(const struct task *task)
{
    if (task->survey.replica_count) {
        return task->survey.replica_count;
    }
    char text[8] = "";
    HM_AUTO_CLOSE int fd = open(task->deferred_path, O_RDONLY | O_CLOEXEC);
    const uint8_t deferred =
        fd >= 0 && read(fd, text, sizeof text - 1) > 0 ? (uint8_t)strtoul(text, nullptr, 10) : 0;
    return deferred ? deferred : task->progress.replica_count;
}

/* Starts the progress again, for the open dump and the dataset with this id. */
static void reset_progress(struct task *task, uint64_t id)
{
    struct hm_restore_progress *progress = &task->progress;
    progress->replica_count = find_replica_count(task);
    memcpy(progress->hash, task->dump.hash, sizeof progress->hash);
    progress->dataset_id = id;
    progress->finished = 0;
    progress->begun = 0;
}

/* ---- results ---- */

static void begin_result(struct hm_cli *cli, const char *dataset, const char *result)
{
    hm_cli_json_object(cli, nullptr);
    hm_cli_json_text(cli, "dataset", dataset, strlen(dataset));
    hm_cli_json_text(cli, "result", result, strlen(result));
}

/* Returns true if the progress file only announces a dataset that was never created. */
static bool is_progress_void(const struct task *task)
{
    const struct hm_restore_progress *progress = &task->progress;
    const bool has_other_id =
        progress->dataset_id && task->survey.id && progress->dataset_id != task->survey.id;
    return task->survey.facts.state == HM_DATASET_RESPONDS && has_other_id && progress->begun == 0;
}

static int leave_dataset(struct task *task, const char *result)
{
    struct hm_cli *cli = task->cli;
    int code = is_progress_void(task) ? remove_progress(task) : 0;
    begin_result(cli, task->name->text, result);
    hm_restore_advise(cli, task->name, &task->survey, task->restore->source, task->saved_at);
    hm_cli_json_flag(cli, "is_incomplete", task->progress.exists);
    hm_cli_json_close(cli);
    if (task->progress.exists) {
        hm_cli_print(cli,
                     "  An earlier restore of dataset %s is incomplete, so backups omit the "
                     "dataset. To keep the dataset as it is, delete %s.",
                     task->name->text, hm_buf_text(&task->progress.path));
    }
    if (code == 0 && task->restore->is_named) {
        fflush(stdout);
        code = hm_cli_error(cli, HM_NOT_READY,
                            "dataset %s was not restored, because its replicas may have newer "
                            "rows, or no node has the store role",
                            task->name->text);
    }
    return code;
}

/* The next copy of this machine's backup may replace the source, so that backup gets the dump. */
static int defer_dataset(struct task *task)
{
    HM_LOCAL(hm_buf, count);
    hm_buf_printf(&count, "%u\n", find_replica_count(task));
    const char *copy =
        hm_backup_path(&task->restore->arena, OWN_DUMPS "/%s" HM_DUMP_SUFFIX, task->name->text);
    int code = 0;
    if (access(copy, F_OK) != 0) {
        code =
            check_file(task, hm_backup_copy_file(task->dump_path, copy), "copy its dump to", copy);
    }
    if (code == 0) {
        code = check_file(task, hm_backup_replace_file(task->deferred_path, hm_buf_view(&count)),
                          "write", task->deferred_path);
    }
    return code ? code : leave_dataset(task, "deferred");
}

static int import_dump(struct task *task)
{
    struct hm_cli *cli = task->cli;
    const char *name = task->name->text;
    struct hm_import_counts counts;
    int code = save_progress(task);
    if (code != 0) {
        return code;
    }
    (void)!unlink(task->deferred_path);
    code = hm_dump_import(cli, task->name, &task->dump, &task->progress,
                          hm_buf_view(&task->survey.version), &counts);
    if (code != 0) {
        (void)hm_cli_error(cli, HM_OK,
                           "dataset %s was only partly restored. Repeat this command, or to keep "
                           "the dataset as it is, delete %s",
                           name, hm_buf_text(&task->progress.path));
        return code;
    }
    code = remove_progress(task);
    if (counts.refused) {
        return hm_cli_error(cli, HM_TOO_LARGE,
                            "dataset %s was restored, except for the %" PRIu64 " refused lines of "
                            "%s. Correct those lines, and import them with `hivemind store import "
                            "%s` before the next backup replaces the dump",
                            name, counts.refused, task->dump_path, name);
    }
    hm_cli_print(cli,
                 "  restored dataset %s from the backup of %s: %" PRIu64 " rows imported, %" PRIu64
                 " skipped",
                 name, task->saved_at, counts.imported, counts.skipped);
    begin_result(cli, name, "restored");
    hm_cli_json_number(cli, "imported", counts.imported);
    hm_cli_json_number(cli, "skipped", counts.skipped);
    hm_cli_json_close(cli);
    return code;
}

/* ---- creating the dataset ---- */

/* The command chooses the dataset's id, and saves it before the first change. A repetition can then
 * tell this dataset from a dataset that the operator has created. */
static int plan_dataset(struct task *task)
{
    if (task->has_planned) {
        return 0;
    }
    uint64_t id;
    randombytes_buf(&id, sizeof id);
    reset_progress(task, id);
    task->has_planned = true;
    task->deadline = hm_now_ms() + HM_RESTORE_DETECTION_MS;
    return save_progress(task);
}

/* Sends a create or a drop, and sets `*has_succeeded`. After a refusal, the caller decides again.
 */
static int manage_dataset(struct task *task, enum hm_store_manage_kind what, const char *condition,
                          bool *has_succeeded)
{
    struct hm_cli_reply reply;
    struct hm_store_message message =
        HM_STORE_MSG(store_manage, .what = (uint8_t)what, .dataset = *task->name,
                     .copies = task->progress.replica_count, .node = hm_name_of(condition));
    int code = hm_store_try_request(task->cli, HM_STORE_REQUEST_MANAGE, &message, HM_STORE_WAIT_MS,
                                    &reply, nullptr);
    if (code != 0) {
        return code;
    }
    *has_succeeded |= reply.status == HM_OK;
    hm_buf_set(&task->obstacle,
               hm_bytes_of_text(reply.status == HM_OK ? "the new dataset does not respond"
                                                      : hm_store_refusal_text(&reply)));
    if (reply.status == HM_DENIED) {
        task->deadline = 0; /* a repetition would not help */
    }
    return 0;
}

/* Takes the next step toward a new dataset. */
static int advance_creation(struct task *task, enum hm_restore_action action)
{
    int code = plan_dataset(task);
    if (code != 0) {
        return code;
    }
    if (action == HM_RESTORE_RECREATE) {
        return manage_dataset(task, HM_STORE_DROP, HM_STORE_ONLY_IF_GONE, &task->has_dropped);
    }
    char id[17];
    snprintf(id, sizeof id, "%016" PRIx64, task->progress.dataset_id);
    return manage_dataset(task, HM_STORE_CREATE, id, &task->has_created);
}

/* ---- deciding ---- */

static struct hm_restore_decision decide_step(const struct task *task)
{
    const struct hm_restore_progress *progress = &task->progress;
    const struct hm_dataset_facts *facts = &task->survey.facts;
    /* This run completes its own changes, even while a node still reports the previous state. */
    if (task->has_created) {
        return (struct hm_restore_decision){
            .action = facts->state == HM_DATASET_RESPONDS ? HM_RESTORE_IMPORT : HM_RESTORE_WAIT};
    }
    if (task->has_dropped && facts->state != HM_DATASET_RESPONDS) {
        return (struct hm_restore_decision){.action = HM_RESTORE_CREATE};
    }
    const bool has_same_id = task->survey.id && task->survey.id == progress->dataset_id;
    return hm_restore_decide(
        facts, &(struct hm_restore_facts){
                   .is_named = task->restore->is_named,
                   .has_progress = progress->exists,
                   .is_unfinished = has_same_id && strcmp(progress->hash, task->dump.hash) == 0,
                   .is_deferred = access(task->deferred_path, F_OK) == 0,
                   .elapsed_ms = hm_now_ms() - task->restore->began_at});
}

static bool confirm_action(struct task *task, enum hm_restore_action action)
{
    HM_LOCAL(hm_buf, plan);
    if (action == HM_RESTORE_RECREATE) {
        hm_buf_printf(&plan,
                      "This will recreate dataset %s with the rows of %s. If a replica returns, "
                      "its newer rows remain only in a leftover file.",
                      task->name->text, task->saved_at);
    } else {
        hm_buf_printf(&plan,
                      "This will add the rows of %s that dataset %s lacks, including the rows "
                      "that were deleted since then. Its current rows do not change.",
                      task->saved_at, task->name->text);
    }
    return hm_cli_confirm(task->cli, hm_buf_text(&plan));
}

/* Verifies the dump, and gets any confirmation, before an action changes the dataset. */
static int prepare_change(struct task *task, struct hm_restore_decision decision)
{
    int code = open_dump(task);
    if (code == 0 && decision.needs_confirmation && !task->is_confirmed) {
        task->is_confirmed = confirm_action(task, decision.action);
        code = task->is_confirmed ? 0 : 1;
    }
    return code;
}

/* Surveys the dataset, and creates it if necessary, until `*action` is LEAVE, DEFER, CONTINUE or
 * IMPORT. */
static int reach_decision(struct task *task, enum hm_restore_action *action)
{
    HM_LOCAL(hm_progress_line, terminal);
    for (uint32_t pause_ms = PAUSE_MS_MIN;; pause_ms = hm_min(pause_ms * 2, PAUSE_MS_MAX)) {
        int code = hm_dataset_survey_run(&task->survey, task->cli, task->name);
        if (code != 0) {
            return code;
        }
        const struct hm_restore_decision decision = decide_step(task);
        *action = decision.action;
        if (*action == HM_RESTORE_LEAVE || *action == HM_RESTORE_DEFER) {
            return 0;
        }
        if (*action != HM_RESTORE_WAIT) {
            hm_progress_line_fini(&terminal);
            code = prepare_change(task, decision);
        }
        if (code != 0 || *action == HM_RESTORE_CONTINUE || *action == HM_RESTORE_IMPORT) {
            return code;
        }
        if (task->has_planned && hm_now_ms() >= task->deadline) {
            return hm_cli_error(task->cli, HM_NOT_READY,
                                "cannot restore dataset %s: %s. Run `hivemind doctor`, and then "
                                "repeat this command",
                                task->name->text, hm_buf_text(&task->obstacle));
        }
        if (*action != HM_RESTORE_WAIT && (code = advance_creation(task, *action)) != 0) {
            return code;
        }
        hm_progress_line_show(&terminal, "waiting for dataset %s", task->name->text);
        (void)poll(nullptr, 0, (int)pause_ms);
    }
}

static int load_task(struct task *task)
{
    struct restore *restore = task->restore;
    const char *name = task->name->text;
    task->dump_path =
        restore->is_single_dump
            ? restore->source
            : hm_backup_path(&restore->arena, "%s/store/%s" HM_DUMP_SUFFIX, restore->source, name);
    task->deferred_path =
        hm_backup_path(&restore->arena, HM_BACKUP_DIRECTORY "/" HM_DEFERRED_PREFIX "%s", name);
    struct stat about;
    if (stat(task->dump_path, &about) != 0) {
        return check_file(task, errno, "read", task->dump_path);
    }
    struct tm local = {};
    (void)localtime_r(&about.st_mtime, &local);
    (void)strftime(task->saved_at, sizeof task->saved_at, "%F %R", &local);
    int error = hm_restore_progress_load(&task->progress, task->name);
    if (error != 0) {
        return check_file(task, error, "read", hm_buf_text(&task->progress.path));
    }
    return task->progress.exists ? open_dump(task) : 0; /* the decision needs the hash */
}

static int restore_dataset(struct restore *restore, const struct hm_name *name)
{
    HM_AUTO(task_fini)
    struct task task = {.restore = restore, .cli = restore->cli, .name = name, .progress.fd = -1};
    enum hm_restore_action action = HM_RESTORE_LEAVE;
    int code = load_task(&task);
    if (code == 0) {
        code = reach_decision(&task, &action);
    }
    if (code != 0) {
        return code;
    }
    if (action == HM_RESTORE_LEAVE) {
        return leave_dataset(&task, "left");
    }
    if (action == HM_RESTORE_DEFER) {
        return defer_dataset(&task);
    }
    /* A sole replica starts empty if its file is lost, and then lacks the finished lines. */
    if (action == HM_RESTORE_IMPORT || task.survey.is_unwritten) {
        reset_progress(&task, task.survey.id);
    }
    return import_dump(&task);
}

/* ---- the command ---- */

/* Sets the source from the first argument, which may also be the file of the control plane. */
static int resolve_source(struct restore *restore)
{
    struct hm_cli *cli = restore->cli;
    const char *argument = hm_cli_arg(cli, 0);
    struct stat about;
    if (stat(argument, &about) != 0) {
        return hm_cli_error(cli, errno == ENOENT ? HM_NOT_FOUND : HM_IO, "cannot read %s: %s",
                            argument, strerror(errno));
    }
    const char *suffix = strrchr(argument, '.');
    const bool is_file = !S_ISDIR(about.st_mode);
    restore->is_single_dump = is_file && suffix && strcmp(suffix, HM_DUMP_SUFFIX) == 0;
    if (restore->is_single_dump && !restore->is_named) {
        return hm_cli_usage_error(cli, "%s is a single dump, so add the name of its dataset",
                                  argument);
    }
    HM_AUTO_FREE char *copy = hm_copy_text(argument);
    char *absolute = realpath(is_file && !restore->is_single_dump ? dirname(copy) : copy, nullptr);
    if (!absolute) {
        return hm_cli_error(cli, HM_IO, "cannot read %s: %s", argument, strerror(errno));
    }
    restore->source = hm_backup_path(&restore->arena, "%s", absolute);
    free(absolute);
    if (!is_file && access(hm_backup_path(&restore->arena, "%s/store", argument), F_OK) != 0 &&
        access(hm_backup_path(&restore->arena, "%s/control.backup", argument), F_OK) != 0) {
        return hm_cli_error(cli, HM_NOT_FOUND,
                            "%s is not a backup: name the directory that contains store/",
                            argument);
    }
    return 0;
}

static int select_datasets(struct restore *restore)
{
    struct hm_cli *cli = restore->cli;
    const char *named = hm_cli_arg(cli, 1);
    HM_LOCAL(hm_dataset_names, saved);
    if (!restore->is_single_dump) {
        const char *dumps = hm_backup_path(&restore->arena, "%s/store", restore->source);
        int error = hm_dataset_names_add_files(named ? &saved : &restore->datasets, dumps, "",
                                               HM_DUMP_SUFFIX);
        if (error != 0 && error != ENOENT && error != ENOTDIR) {
            return hm_cli_error(cli, HM_IO, "cannot read %s: %s", dumps, strerror(error));
        }
    }
    if (!named) {
        return 0;
    }
    hm_dataset_names_add(&restore->datasets, hm_bytes_of_text(named));
    if (restore->datasets.count == 0) {
        return hm_cli_usage_error(
            cli, "invalid dataset name '%s': use at most 63 letters, digits and hyphens", named);
    }
    if (!restore->is_single_dump &&
        !HM_FIND(saved.items, saved.count, name, hm_name_is(name, named))) {
        return hm_cli_error(cli, HM_NOT_FOUND,
                            "cannot restore dataset %s: %s/store has no dump of that name", named,
                            restore->source);
    }
    return 0;
}

/* Names the lost datasets that the backup cannot restore. */
static void report_unsaved_datasets(struct restore *restore)
{
    struct hm_cli *cli = restore->cli;
    struct hm_cli_reply reply;
    json_auto_t *all = nullptr;
    (void)hm_store_try_request(cli, HM_STORE_REQUEST_STATUS, nullptr, 0, &reply, &all);
    HM_LOCAL(hm_dataset_names, lost);
    const json_t *status;
    size_t i;
    json_array_foreach(all, i, status) {
        if (hm_dataset_status_is_gone(status)) {
            hm_dataset_names_add(&lost, hm_bytes_of_text(hm_json_text_at(status, "dataset")));
        }
    }
    HM_EACH(lost.items, lost.count, name) {
        if (!HM_FIND(restore->datasets.items, restore->datasets.count, saved,
                     hm_name_equal(saved, name))) {
            hm_cli_print(cli, "  dataset %s has no running replica, and its rows are not in %s",
                         name->text, restore->source);
            begin_result(cli, name->text, "no_dump");
            hm_cli_json_close(cli);
        }
    }
}

static int restore_datasets(struct restore *restore)
{
    struct hm_cli *cli = restore->cli;
    HM_LOCAL(hm_buf, failed);
    restore->began_at = hm_now_ms();
    hm_cli_json_array(cli, nullptr);
    HM_EACH(restore->datasets.items, restore->datasets.count, name) {
        int code = restore_dataset(restore, name);
        fflush(stdout);
        if (code == hm_status_exit_code(HM_UNREACHABLE)) {
            return code;
        }
        if (code != 0) {
            hm_buf_printf(&failed, " %s", name->text);
        }
    }
    if (!restore->is_named) {
        report_unsaved_datasets(restore);
        fflush(stdout);
    }
    hm_cli_json_close(cli);
    if (failed.size && !restore->is_named) {
        (void)hm_cli_error(cli, HM_OK,
                           "cannot restore these datasets:%s. The other datasets are not affected",
                           hm_buf_text(&failed));
    }
    return failed.size ? 1 : 0;
}

int hm_store_run_restore(struct hm_cli *cli)
{
    if (geteuid() != 0) {
        return hm_cli_error(
            cli, HM_DENIED,
            "cannot restore datasets: only root can record the progress in " HM_BACKUP_DIRECTORY
            ". Repeat the command with sudo");
    }
    HM_ASSERT(sodium_init() >= 0);
    HM_AUTO(restore_fini)
    struct restore restore = {.cli = cli, .is_named = hm_cli_arg(cli, 1) != nullptr};
    int code = resolve_source(&restore);
    if (code != 0) {
        return code;
    }
    int error = hm_backup_make_directory(OWN_DUMPS);
    if (error != 0) {
        return hm_cli_error(cli, HM_IO, "cannot create " OWN_DUMPS ": %s", strerror(error));
    }
    /* The daily backup holds the first lock, and `hivemind store backup` holds the second,
     * unless the directory is on NFS. */
    HM_AUTO_CLOSE int backup_lock = hm_backup_lock(HM_BACKUP_DIRECTORY ".lock", O_WRONLY | O_CREAT);
    HM_AUTO_CLOSE int dumps_lock = backup_lock < 0 ? -1 : hm_backup_lock(OWN_DUMPS, O_RDONLY);
    if (backup_lock < 0 || (dumps_lock < 0 && errno == EWOULDBLOCK)) {
        return hm_cli_error(cli, HM_BUSY, "cannot lock " HM_BACKUP_DIRECTORY ": %s",
                            hm_backup_lock_failure(errno));
    }
    code = select_datasets(&restore);
    return code ? code : restore_datasets(&restore);
}
