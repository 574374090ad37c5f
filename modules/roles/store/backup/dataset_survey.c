#include "modules/roles/store/backup/dataset_survey.h"
#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/limits.h"

#include <hivemind/base.h>

#include <stdlib.h>
#include <string.h>

bool hm_dataset_status_is_gone(const json_t *status)
{
    const json_t *replicas = json_object_get(status, "replicas");
    const json_t *replica;
    size_t i;
    json_array_foreach(replicas, i, replica) {
        if (strcmp(hm_json_text_at(replica, "state"), "gone") != 0) {
            return false;
        }
    }
    return json_array_size(replicas) > 0;
}

static bool read_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static void read_status(struct hm_dataset_survey *survey, json_t *status)
{
    const json_t *local = json_object_get(status, "local");
    const json_int_t replica_count = json_integer_value(json_object_get(status, "replica_count"));
    survey->status = json_incref(status);
    survey->id = strtoull(hm_json_text_at(status, "id"), nullptr, 16);
    survey->replica_count = (uint8_t)hm_min((uint64_t)replica_count, HM_STORE_REPLICAS_MAX);
    survey->is_unwritten = read_flag(status, "unwritten");
    survey->facts = (struct hm_dataset_facts){
        .state = hm_dataset_status_is_gone(status) ? HM_DATASET_GONE : HM_DATASET_SILENT,
        .was_dropped = read_flag(status, "dropped"),
        .has_only_own_replicas = read_flag(local, "has_only_own_replicas"),
        .has_other_store_node = read_flag(local, "has_other_store_node"),
        .has_file = read_flag(local, "has_file"),
        .has_replica_file = read_flag(local, "has_replica_file")};
}

/* The status cannot tell whether a dataset responds: a node without a replica reports the replica
 * of every member as ready. */
static int probe_dataset(struct hm_dataset_survey *survey, struct hm_cli *cli,
                         const struct hm_name *dataset)
{
    struct hm_cli_reply reply;
    json_auto_t *page = nullptr;
    int code = hm_store_try_request(
        cli, HM_STORE_REQUEST_READ,
        &HM_STORE_MSG(store_read, .dataset = *dataset, .last = true, .max_count = 1),
        HM_STORE_WAIT_MS, &reply, &page);
    /* Concurrent patches can grow the last row beyond the size of a response. */
    const bool is_too_large = code == 0 && reply.status == HM_TOO_LARGE;
    if (page || is_too_large) {
        survey->facts.state = HM_DATASET_RESPONDS;
        survey->facts.has_rows = is_too_large || json_array_size(json_object_get(page, "rows")) > 0;
        hm_buf_append_text(&survey->version, hm_json_text_at(page, "version"));
    }
    return code;
}

int hm_dataset_survey_run(struct hm_dataset_survey *survey, struct hm_cli *cli,
                          const struct hm_name *dataset)
{
    hm_dataset_survey_fini(survey);
    survey->facts.state = HM_DATASET_SILENT;
    struct hm_cli_reply reply;
    json_auto_t *all = nullptr;
    int code = hm_store_try_request(
        cli, HM_STORE_REQUEST_STATUS,
        &HM_STORE_MSG(store_manage, .what = HM_STORE_DETAILS, .dataset = *dataset), 0, &reply,
        &all);
    if (code != 0) {
        return code;
    }
    if (reply.status == HM_NOT_FOUND) {
        survey->facts.state = HM_DATASET_MISSING;
    } else if (reply.status == HM_UNREACHABLE) {
        survey->facts.state = HM_DATASET_NO_STORE_NODE;
    }
    json_t *status;
    size_t i;
    json_array_foreach(all, i, status) {
        if (hm_name_is(dataset, hm_json_text_at(status, "dataset"))) {
            read_status(survey, status);
            return survey->facts.state == HM_DATASET_GONE ? 0 : probe_dataset(survey, cli, dataset);
        }
    }
    return 0;
}

void hm_dataset_survey_fini(struct hm_dataset_survey *survey)
{
    json_decref(survey->status);
    hm_buf_fini(&survey->version);
    *survey = (struct hm_dataset_survey){};
}
