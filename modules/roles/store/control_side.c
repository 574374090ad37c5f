/* The control side of the store role: its scope, the loss of its last node, and unhealthy datasets.
 */
#include "modules/roles/store/backup/backup_directory.h"
#include "modules/roles/store/messages.h"

#include <hivemind/control.h>
#include <hivemind/json.h>
#include <hivemind/records.h>

/* Maximum number of dataset records; a dropped dataset keeps its record. */
#define DATASETS_MAX 8192u

static const struct hm_scope_rules scopes[] = {
    {.name = HM_STORE_SCOPE, .records_max = DATASETS_MAX},
    {0},
};

static bool has_dataset(const struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_module_record *record;
    struct hm_store_message message;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_STORE_SCOPE, &cursor));) {
        if (hm_store_decode(record->value, HM_KIND_dataset, &arena, &message) == HM_OK &&
            message.dataset.id) {
            return true;
        }
    }
    return false;
}

static void report_lost_role(struct hm_module_ctx *ctx)
{
    if (hm_module_role_is_vacant(ctx, HM_STORE_ROLE) && has_dataset(ctx)) {
        hm_module_status_field(
            ctx, "failing role store",
            "no running node has the store role, so datasets cannot be read; hivemind "
            "role add store  # on a machine that still has the dataset files. If all "
            "such machines are lost or revoked, see hivemind help datasets");
    }
}

static void check_dataset(struct hm_problem_list *list, const json_t *dataset)
{
    const char *text = hm_json_text_at(dataset, "dataset");
    const json_t *replicas = json_object_get(dataset, "replicas");
    const json_t *replica;
    struct hm_name name;
    size_t i, ready = 0, gone = 0;
    if (!hm_name_set(&name, text, strlen(text)) || !hm_name_is_service(&name)) {
        return;
    }
    json_array_foreach(replicas, i, replica) {
        const char *state = hm_json_text_at(replica, "state");
        if (strcmp(state, "ready") == 0) {
            ready++;
        } else if (strcmp(state, "gone") == 0) {
            gone++;
        }
    }
    size_t total = json_array_size(replicas);
    if (gone == total) {
        hm_problem_add(list, HM_PROBLEM_CRITICAL, "dataset_down", text, "dataset %s is lost", text);
        hm_problem_set_detail(
            list,
            "%s, run on a control node "
            "with backups: `hivemind store restore " HM_BACKUP_DIRECTORY
            " %s --yes`. This discards "
            "the rows that were written after the backup",
            json_is_true(json_object_get(dataset, "dropped"))
                ? "it was dropped after the backup that was restored. To get its rows back"
                : "all machines that had it are gone, or no longer have it, as after the restore "
                  "of a backup from before `store drop`. If no replica returns",
            text);
    } else if (ready < hm_min(total, 2u)) {
        hm_problem_add(list, ready ? HM_PROBLEM_WARNING : HM_PROBLEM_CRITICAL,
                       ready ? "dataset_degraded" : "dataset_down", text, "dataset %s is %s", text,
                       ready ? "not redundant" : "unavailable");
        hm_problem_set_detail(list, "%zu of %zu replicas ready", ready, total);
    } else {
        return;
    }
    hm_problem_set_command(list, NULL, "hivemind store status %s  # lists the replicas", text);
}

static void report_datasets(struct hm_bytes reply, struct hm_problem_list *list)
{
    json_auto_t *datasets = json_loadb((const char *)reply.data, reply.size, 0, NULL);
    const json_t *dataset;
    size_t i;
    json_array_foreach(datasets, i, dataset) {
        check_dataset(list, dataset);
    }
}

static const struct hm_problem_source problems = {
    .outage = "all datasets are unavailable",
    .request = HM_STORE_REQUEST_STATUS,
    .topic = "datasets",
    .report = report_datasets,
};

const struct hm_control_hooks hm_store_control_hooks = {.abi = HM_ABI,
                                                        .role = HM_STORE_ROLE,
                                                        .scopes = scopes,
                                                        .status = report_lost_role,
                                                        .problems = &problems};
