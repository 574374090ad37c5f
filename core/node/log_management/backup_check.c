#include "core/node/log_management/backup_check.h"

#include "core/node/log_management/log_records.h"
#include "core/node/log_management/named_logs.h"
#include "core/state/membership/control_release.h"

static bool lists_log(const struct hm_backup_head *head, uint32_t log, const struct hm_name *name)
{
    const struct hm_log_name *found = HM_FIND(head->logs, head->logs_count, one, one->log == log);
    return found && hm_name_equal(&found->name, name);
}

/* Returns true if the backup contains exactly the logs for which its event log has records. A
 * restore then brings back all those logs and no others. Only the log of a role without members
 * may be missing. */
static bool has_all_logs(const struct hm_backup_check *check)
{
    const struct hm_records *records = &hm_state_view(check->state)->records;
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    size_t at = 0;
    uint32_t found = 1;
    uint32_t abandoned_count = 0;
    while (hm_log_records_next(records, &at, &arena, &log)) {
        if (lists_log(&check->file.head, log.record.id, &log.name)) {
            found++;
        } else if (log.record.id & HM_ROLE_LOG_BIT) {
            abandoned_count++;
        }
    }
    return found == check->file.head.logs_count &&
           found + abandoned_count == 1 + hm_log_records_count(records);
}

static bool fits_log(const struct hm_backup_check *check, const struct hm_backup_log *log,
                     const struct hm_replica *replica)
{
    const struct hm_view *view = hm_state_view(check->state);
    if (log->log != 0) {
        return replica->index == log->index;
    }
    return view->index == log->index && view->cluster == check->file.head.cluster &&
           view->epoch == check->file.head.epoch && has_all_logs(check);
}

static enum hm_status check_log(const struct hm_backup_check *check,
                                const struct hm_backup_log *log)
{
    struct hm_replica replica;
    hm_replica_init(&replica, log->log ? &hm_list_machine : &hm_state_machine, check->state);
    enum hm_status status = hm_replica_install(&replica, hm_buf_view(&check->file.state));
    bool fits = status == HM_OK && fits_log(check, log, &replica);
    hm_replica_fini(&replica);
    if (!fits) {
        hm_buf_printf(check->file.error,
                      "the state of log %s is intact, but this release cannot read its format",
                      log->name.text);
    }
    return fits ? HM_OK : HM_DAMAGED;
}

/* Refuses a backup of release 1.3, which kept allowlists outside of declarations, so its restricted
 * sites would become public. The level alone does not identify such a backup, because release 2.0
 * also wrote backups at level 10, and those must open. */
static enum hm_status check_release(const struct hm_state *state, struct hm_buf *error)
{
    if (hm_state_feature(state) >= HM_FEATURE_1_3 &&
        !hm_control_plane_runs_1_3(&hm_state_view(state)->members)) {
        return HM_OK;
    }
    hm_buf_append_text(
        error, "the backup is from release 1.3 or earlier, whose site rules this release "
               "does not enforce. Restore the backup with the release that wrote it, "
               "upgrade the cluster to release 2.0.0, and make a new backup. " HM_UPGRADE_HELP);
    return HM_WRONG_FEATURE;
}

enum hm_status hm_backup_check(struct hm_backup_check *check, bool keeps, hm_backup_source *source,
                               void *context, struct hm_buf *error)
{
    *check = (struct hm_backup_check){
        .file = {.source = source, .context = context, .error = error}, .state = hm_state_new()};
    enum hm_status status = hm_backup_open(&check->file);
    for (uint32_t i = 0; status == HM_OK && i < check->file.head.logs_count; i++) {
        status = hm_backup_next(&check->file, &check->logs[i]);
        if (status == HM_OK) {
            status = check_log(check, &check->logs[i]);
        }
        if (keeps) {
            check->states[i] = check->file.state;
            check->file.state = (struct hm_buf){0};
        }
    }
    hm_backup_close(&check->file);
    return status == HM_OK ? check_release(check->state, error) : status;
}

void hm_backup_check_fini(struct hm_backup_check *check)
{
    for (size_t i = 0; i < HM_LOGS_MAX; i++) {
        hm_buf_fini(&check->states[i]);
    }
    hm_state_free(check->state);
    check->state = NULL;
}

size_t hm_backup_check_records(const struct hm_backup_check *check, const char *scope)
{
    struct hm_range range = hm_records_range(&hm_state_view(check->state)->records, scope);
    return range.end - range.first;
}
