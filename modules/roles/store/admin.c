/* The hooks of role store for `hivemind doctor` and `hivemind leave`. */
#include "modules/roles/store/backup/backup_directory.h"
#include "modules/roles/store/messages.h"

#include <hivemind/admin.h>
#include <hivemind/json.h>

#include <poll.h>
#include <sys/stat.h>

/* Request timeout; long, because the role waits for the commit of each change. */
#define COMMIT_MS         10000
#define CONFLICT_PAUSE_MS 100
#define CONFLICTS_MAX     50u

#define GZIP_EMPTY_BYTES 20

/* Reports an empty replica whose backup has rows, which indicates a lost disk. */
static void compare_with_backup(struct hm_admin_call *call, const char *dataset)
{
    static const char *const folders[] = {"store", "store/before"};
    for (size_t i = 0; i < HM_COUNT(folders); i++) {
        HM_LOCAL(hm_buf, path);
        struct stat about;
        hm_buf_printf(&path, HM_BACKUP_DIRECTORY "/%s/%s.gz", folders[i], dataset);
        if (stat(hm_buf_text(&path), &about) == 0 && about.st_size > GZIP_EMPTY_BYTES) {
            hm_admin_problem(call, "dataset %s is empty, but its backup contains data", dataset);
            hm_admin_fix(call,
                         "findmnt  # check that the disk with the node's `data_dir` is mounted");
            hm_admin_fix(call, "# if the disk is lost: hivemind store restore %s %s",
                         hm_buf_text(&path), dataset);
            return;
        }
    }
}

static void check_empty_datasets(struct hm_admin_call *call)
{
    struct hm_cli_reply reply;
    const json_t *dataset;
    size_t i;
    if (hm_admin_request(call, HM_STORE_REQUEST_STATUS, NULL, 0, 0, &reply) != HM_OK) {
        return; /* the cluster has no store, or the list of cluster problems reports the failure */
    }
    json_auto_t *datasets = json_loadb((const char *)reply.body, reply.size, 0, NULL);
    json_array_foreach(datasets, i, dataset) {
        const char *text = hm_json_text_at(dataset, "dataset");
        struct hm_name name;
        if (json_is_true(json_object_get(dataset, "unwritten")) &&
            hm_name_set(&name, text, strlen(text)) && hm_name_is_service(&name)) {
            compare_with_backup(call, name.text);
        }
    }
}

/* Removes the node's replicas from their datasets. A request without a body removes one replica,
 * and fails with HM_NOT_READY if no other node has the replica's rows. */
static void remove_replicas(struct hm_admin_call *call)
{
    struct hm_cli_reply reply;
    unsigned conflicts = 0;
    do {
        (void)hm_admin_request(call, HM_STORE_REQUEST_MANAGE, NULL, 0, COMMIT_MS, &reply);
        if (reply.status == HM_OK) {
            conflicts = 0;
        } else if (reply.status == HM_BAD_ARGUMENT) { /* the dataset was changed concurrently */
            conflicts++;
            (void)poll(NULL, 0, CONFLICT_PAUSE_MS);
        } else {
            break;
        }
    } while (conflicts < CONFLICTS_MAX);
    if (reply.status == HM_NOT_READY) {
        hm_admin_problem(call, "%s", reply.reason);
    } else if (reply.status == HM_BAD_ARGUMENT) {
        hm_admin_problem(
            call, "cannot remove this node's replicas after %u attempts: %s. Repeat the command",
            conflicts, reply.reason);
    }
}

static const struct hm_admin_check checks[] = {{"services", check_empty_datasets}, {0}};

const struct hm_admin hm_store_admin = {
    .abi = HM_ABI, .checks = checks, .before_leave = remove_replicas};
