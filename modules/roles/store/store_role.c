/* The store role: replicated datasets that accept reads and writes on every replica. See
 * modules/roles/store/README.md for the guarantees. */
#include "modules/roles/store/backup/backup_directory.h"
#include "modules/roles/store/dataset_details.h"
#include "modules/roles/store/leftover_fix.h"
#include "modules/roles/store/store.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_MS 1000u
/* modules/commands/setup/role.sh searches the status field `unreplicated` for this text. */
#define PHRASE_DATASET "dataset "

/* ---- jobs and calls ---- */

struct hm_store_job *hm_store_job_new(struct hm_store_dataset *dataset,
                                      void (*run)(struct hm_store_job *),
                                      void (*done)(struct hm_module_ctx *, struct hm_store_job *))
{
    struct hm_store_job *job = hm_alloc(1, sizeof *job);
    *job = (struct hm_store_job){
        .run = run, .done = done, .dataset = dataset, .files = dataset ? dataset->files : NULL};
    return job;
}

/* Returns true if the requesting node has only the host role, or is unknown. */
static bool is_plain_host(struct hm_module_ctx *ctx, const struct hm_id *id)
{
    const struct hm_module_member *member = hm_module_find_member(ctx, id);
    return !hm_id_is_none(id) && (!member || !HM_FIND(member->roles, member->role_count, role,
                                                      !hm_name_is(role, "host")));
}

/* Creates the job for a request, with a copy of its body. Unwraps a forwarded request. Returns NULL
 * if the wrapper is malformed. */
static struct hm_store_job *create_request_job(struct hm_module_ctx *ctx,
                                               const struct hm_role_request *request)
{
    struct hm_store_forward forward = {.body = request->body};
    bool is_forwarded =
        request->number >= HM_STORE_FORWARDED_READ && request->number <= HM_STORE_ORDERED_WRITE;
    bool is_ordered = request->number == HM_STORE_ORDERED_WRITE;
    struct hm_store_ordered_write ordered = {.order.limit = UINT64_MAX, .forward = request->body};
    HM_LOCAL(hm_arena, arena);
    if (is_ordered && (!hm_store_ordered_write_decode(request->body, &arena, &ordered) ||
                       ordered.order.bases.writers_count > HM_STORE_BASES_MAX)) {
        return NULL;
    }
    if (is_forwarded && !hm_store_forward_decode(ordered.forward, NULL, &forward)) {
        return NULL;
    }
    struct hm_store_job *job = hm_store_job_new(NULL, NULL, NULL);
    job->token = request->token;
    job->from = request->from;
    job->is_forwarded = is_forwarded;
    job->wants_receipt = is_ordered;
    job->order = ordered.order;
    job->order.bases = (struct hm_store_vector){0};
    hm_vector_merge(&job->order.bases, &ordered.order.bases);
    job->deadline_ms = forward.deadline_ms;
    job->is_of_host = forward.for_host || is_plain_host(ctx, &request->from);
    hm_buf_set(&job->body, forward.body);
    return job;
}

bool hm_store_read_body(struct hm_store_job *job, enum hm_store_kind kind)
{
    hm_arena_clear(&job->arena);
    job->status = hm_store_decode(hm_buf_view(&job->body), kind, &job->arena, &job->message);
    return job->status == HM_OK;
}

void hm_store_job_free(struct hm_store_job *job)
{
    hm_buf_fini(&job->body);
    hm_buf_fini(&job->answer);
    hm_buf_fini(&job->why);
    hm_arena_fini(&job->arena);
    hm_arena_fini(&job->remote_arena);
    hm_vector_fini(&job->vector);
    hm_vector_fini(&job->order.bases);
    hm_vector_fini(&job->receipt.bases);
    hm_free(job);
}

void hm_store_add_job(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    hm_worker_add(&((struct hm_store *)hm_module_state(ctx))->writer, job);
}

void hm_store_end_job(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (job->wants_receipt) {
        struct hm_buf wrapped = {0};
        job->receipt.answer = hm_buf_view(&job->answer);
        hm_store_receipt_encode(&job->receipt, &wrapped);
        hm_buf_fini(&job->answer);
        job->answer = wrapped;
    } else if (job->is_remote) {
        hm_store_wrap_remote_reply(ctx, job);
    }
    if (job->token) {
        hm_module_reply(ctx, job->token,
                        &(struct hm_reply){.status = job->status,
                                           .reason = hm_buf_view(&job->why),
                                           .index = hm_now_ms(),
                                           .body = hm_buf_view(&job->answer)});
    }
    hm_store_job_free(job);
}

void hm_store_call(struct hm_module_ctx *ctx, struct hm_store_job *job, uint32_t number,
                   struct hm_bytes body, uint32_t timeout_ms,
                   void (*answered)(struct hm_module_ctx *, struct hm_store_job *,
                                    const struct hm_reply *))
{
    struct hm_store *store = hm_module_state(ctx);
    if (job->peer >=
        job->dataset->record.dataset.replicas_count) { /* the replica list has shrunk */
        answered(ctx, job, &(struct hm_reply){.status = HM_UNREACHABLE});
        return;
    }
    struct hm_outgoing_request request = {.role = HM_STORE_ROLE,
                                          .node =
                                              job->dataset->record.dataset.replicas[job->peer].node,
                                          .number = number,
                                          .body = body,
                                          .timeout_ms = timeout_ms};
    enum hm_status status = hm_module_request(ctx, &request, &job->call);
    if (status != HM_OK) {
        answered(ctx, job, &(struct hm_reply){.status = status});
        return;
    }
    job->called_at = hm_module_now(ctx);
    job->answered = answered;
    job->next = store->called;
    store->called = job;
}

/* Updates a peer's moving averages, which cover about ten responses. */
static void update_peer_averages(struct hm_store_dataset *dataset, size_t replica_index,
                                 bool answered, hm_ms took_ms)
{
    struct hm_store_peer *peer = &dataset->peers[replica_index];
    uint32_t error = answered ? 0 : 1000000;
    peer->errors += (uint32_t)(((int64_t)error - peer->errors) / 10);
    if (answered) {
        int64_t took_us = (int64_t)hm_min(took_ms, 60000) * 1000;
        peer->response_us += (uint32_t)((took_us - peer->response_us) / 10);
    }
    dataset->is_healing |= answered && peer->is_offline;
    peer->is_offline = !answered;
    if (answered) {
        peer->answered_ms = (uint64_t)hm_wall_ms();
    }
}

/* Handles the result of a peer request or of a record write. */
static void on_answered(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *reply)
{
    struct hm_store *store = hm_module_state(ctx);
    struct hm_store_job **at = &store->called;
    while (*at && (*at)->call != number) {
        at = &(*at)->next;
    }
    if (*at) {
        struct hm_store_job *job = *at;
        *at = job->next;
        static const struct hm_reply unreached = {.status = HM_UNREACHABLE};
        if (job->dataset) {
            const struct hm_dataset *record = &job->dataset->record.dataset;
            struct hm_store_peer *peer = &job->dataset->peers[job->peer];
            if (job->peer < record->replicas_count &&
                hm_store_has_dropped_role(ctx, &record->replicas[job->peer].node)) {
                reply = &unreached;
            }
            if (reply->index) {
                peer->clock_at = hm_now_ms();
                peer->clock_ahead = reply->index - peer->clock_at;
            }
            update_peer_averages(job->dataset, job->peer,
                                 reply->status != HM_TIMEOUT && reply->status != HM_UNREACHABLE &&
                                     (reply->status != HM_NOT_FOUND || job->token),
                                 hm_module_now(ctx) - job->called_at);
        }
        job->answered(ctx, job, reply);
    }
}

/* ---- hooks ---- */

/* Replies with the status of all datasets. Fails if the request specifies an unknown dataset. */
static void reply_with_status(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    const struct hm_store_manage *requested = &job->message.store_manage;
    const struct hm_store_dataset *dataset = nullptr;
    if (job->body.size && hm_store_read_body(job, HM_KIND_store_manage)) {
        dataset = hm_store_look_up(hm_module_state(ctx), &requested->dataset, job);
    }
    if (dataset && requested->what == HM_STORE_DETAILS) {
        hm_store_report_details(ctx, dataset, hm_id_is_none(&job->from), &job->answer);
    } else if (dataset || job->body.size == 0) {
        hm_store_report_status(ctx, &job->answer);
    }
    hm_store_end_job(ctx, job);
}

static void on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    static void (*const handlers[])(struct hm_module_ctx *, struct hm_store_job *) = {
        [HM_STORE_REQUEST_WRITE] = hm_store_on_write,
        [HM_STORE_REQUEST_READ] = hm_store_on_read,
        [HM_STORE_REQUEST_MANAGE] = hm_store_on_manage,
        [HM_STORE_REQUEST_STATUS] = reply_with_status,
        [HM_STORE_REQUEST_PUSH] = hm_store_on_push,
        [HM_STORE_REQUEST_PULL] = hm_store_on_pull,
        [HM_STORE_FORWARDED_READ] = hm_store_on_read,
        [HM_STORE_FORWARDED_MANAGE] = hm_store_on_manage,
        [HM_STORE_ORDERED_WRITE] = hm_store_on_write,
        [HM_STORE_REMOTE_WRITE] = hm_store_on_remote_write,
    };
    const struct hm_store *store = hm_module_state(ctx);
    if (!store->datasets && !hm_module_has_state(ctx)) { /* known datasets need no quorum */
        struct hm_bytes reason =
            hm_bytes_of_text("this node has not loaded the list of datasets yet");
        hm_module_reply(ctx, request->token,
                        &(struct hm_reply){.status = HM_NOT_READY, .reason = reason});
        return;
    }
    struct hm_store_job *job = create_request_job(ctx, request);
    if (job) {
        handlers[request->number](ctx, job);
    } else {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_BAD_BYTES});
    }
}

/* Applies dataset records, except while a starting control node replays its log, which contains
 * obsolete replica lists. */
static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    bool is_present = hm_module_join_index(ctx) || hm_module_has_state(ctx);
    if (!is_present) {
        return;
    }
    if (note->kind == HM_CHANGE_ALL) {
        hm_store_follow_all_records(ctx);
    } else if (note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_STORE_SCOPE)) {
        hm_store_follow_record(ctx, note->key);
    }
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_store *store = hm_module_state(ctx);
    hm_store_retry_commands(ctx);
    for (struct hm_store_dataset *dataset = store->datasets; dataset; dataset = dataset->next) {
        if (dataset->index == 0) { /* the replica's file must be opened again */
            hm_store_follow_record(ctx, hm_name_bytes(&dataset->name));
        }
        hm_store_exchange(ctx, dataset);
        hm_store_resume_waiting(ctx, dataset);
        hm_store_finish_writes(ctx, dataset);
        hm_store_repair(ctx, dataset);
    }
    hm_module_wake(ctx, now + TICK_MS);
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct hm_store *store = hm_module_state(ctx);
    const struct hm_module_io *io = hm_module_io(ctx);
    HM_LOCAL(hm_buf, path);
    if (!io || !io->directory) {
        hm_buf_append_text(error, "the store role requires a data directory: set `data_dir`");
        return HM_BAD_CONFIG;
    }
    store->directory = io->directory;
    hm_buf_printf(&path, "%s/store", store->directory);
    if (mkdir(hm_buf_text(&path), 0700) != 0 && errno != EEXIST) {
        hm_buf_printf(error, "cannot create %s: %s", hm_buf_text(&path), strerror(errno));
        return HM_NOT_STARTED;
    }
    if (hm_worker_start(&store->writer, ctx, "store", hm_store_finish) != HM_OK ||
        hm_worker_start(&store->reader, ctx, "store-reads", NULL) != HM_OK ||
        hm_worker_start(&store->slow, ctx, "store-slow", NULL) != HM_OK ||
        hm_worker_start(&store->queries, ctx, "store-queries", NULL) != HM_OK) {
        return HM_NOT_STARTED;
    }
    hm_module_wake(ctx, hm_module_now(ctx) + TICK_MS);
    return HM_OK;
}

static void free_list(struct hm_store_job *job)
{
    for (struct hm_store_job *next; job; job = next) {
        next = job->next;
        hm_store_job_free(job);
    }
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct hm_store *store = hm_module_state(ctx);
    for (struct hm_store_dataset *one = store->datasets; one; one = one->next) {
        hm_store_close(ctx, one);
    }
    hm_worker_stop(&store->writer);
    hm_worker_stop(&store->slow);
    hm_worker_stop(&store->queries);
    hm_worker_stop(&store->reader);
    free_list(store->called);
    free_list(store->until_newer_record);
    for (struct hm_store_dataset *dataset; (dataset = store->datasets);) {
        store->datasets = dataset->next;
        free_list(dataset->waiting);
        free_list(dataset->until_ready);
        free_list(dataset->missed);
        free_list(dataset->saving);
        hm_vector_fini(&dataset->vector);
        hm_write_history_fini(&dataset->history);
        hm_arena_fini(&dataset->arena);
        hm_free(dataset);
    }
    for (struct hm_store_files *files; (files = store->files);) {
        store->files = files->next;
        hm_free(files);
    }
}

/* Reports a fault of the local replica, with a command that helps. */
static void report_fault(struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset)
{
    char key[HM_NAME_MAX + 20];
    const char *name = dataset->name.text;
    HM_LOCAL(hm_buf, damaged);
    hm_buf_printf(&damaged, "%s.damaged", dataset->files->path);
    bool was_damaged = access(hm_buf_text(&damaged), F_OK) == 0;
    snprintf(key, sizeof key, "failing dataset %s", name);
    if (dataset->status == HM_DAMAGED) {
        hm_module_status_field(
            ctx, key,
            "the dataset file is corrupt, and there is no other replica; gzip "
            "-t " HM_BACKUP_DIRECTORY
            "/store/%s.gz && mv %s.damaged* /root && hivemind store restore " HM_BACKUP_DIRECTORY
            " %s  # discards the rows that were written after the backup. Backups are on the "
            "control nodes",
            name, dataset->files->path, name);
    } else if (dataset->backup_error) {
        hm_module_status_field(
            ctx, key,
            "cannot resynchronize the replica, because its unreplicated changes cannot be saved "
            "(%s); ls -l %s*  # correct the permissions, or free disk space",
            strerror(dataset->backup_error), dataset->files->path);
    } else if (dataset->is_refused) {
        hm_module_status_field(
            ctx, key,
            "the other replicas reject this replica, because this machine's clock is "
            "more than 5 minutes ahead; timedatectl set-ntp true");
    } else if (dataset->status == HM_OK && dataset->differs) {
        hm_module_status_field(
            ctx, key,
            "the replicas have diverged: another replica applied the same changes but "
            "has different rows; hivemind store status");
    } else if (dataset->status == HM_NO_SPACE) {
        hm_module_status_field(ctx, key, "the disk is full; df -h /var/lib/hivemind");
    } else if (dataset->status != HM_OK &&
               /* HM_NOT_READY means that a resync is in progress. */
               dataset->status != HM_NOT_READY) {
        hm_module_status_field(
            ctx, key, "the dataset file cannot be used; journalctl -u hivemind -g dataset");
    } else if (was_damaged && dataset->status == HM_NOT_READY) {
        hm_module_status_field(
            ctx, key,
            "the dataset file was corrupt, and this node is waiting for a copy from another "
            "replica; hivemind store status %s  # start the offline replicas. If all are lost or "
            "corrupt, drop the dataset, create it again and import the backup",
            name);
    } else if (was_damaged) {
        hm_module_status_field(
            ctx, key,
            "the dataset file was corrupt, so writes that were not yet replicated may "
            "be lost; mv %s* /root  # if other replicas were offline, search these "
            "files for the writes with sqlite3",
            hm_buf_text(&damaged));
    }
}

static void report_leftover_file(struct hm_module_ctx *ctx, const char *path)
{
    const char *file = strrchr(path, '/') + 1;
    int name_size = (int)(strrchr(file, '-') ? strrchr(file, '-') - file : 0);
    char key[HM_NAME_MAX + 20];
    snprintf(key, sizeof key, "failing dataset %.*s", name_size, file);
    hm_module_status_field(ctx, key,
                           HM_LEFTOVER_FIX("a leftover file may contain rows that were never "
                                           "replicated. Importing them overwrites newer rows with "
                                           "the same keys; ",
                                           path),
                           path, name_size, file);
    HM_LOCAL(hm_buf, file_key);
    hm_buf_printf(&file_key, HM_LEFTOVER_FIELD "%s", file);
    hm_module_status_field(ctx, hm_buf_text(&file_key), "%s", path);
}

/* Reports files with rows that belong to no dataset, for example because the dataset was
 * recreated while this node was offline. */
static void report_leftover_files(struct hm_module_ctx *ctx)
{
    const struct hm_store *store = hm_module_state(ctx);
    HM_LOCAL(hm_buf, pattern);
    glob_t found;
    hm_buf_printf(&pattern, "%s/store/*.{db,aside}", store->directory);
    (void)!glob(hm_buf_text(&pattern), GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && hm_module_has_state(ctx); i++) {
        const char *path = found.gl_pathv[i];
        const struct hm_store_dataset *dataset = store->datasets;
        while (dataset && !hm_store_is_file_of(store, dataset, path)) {
            dataset = dataset->next;
        }
        if (!dataset) {
            report_leftover_file(ctx, path);
        }
    }
    globfree(&found);
}

static void on_status(struct hm_module_ctx *ctx)
{
    const struct hm_store *store = hm_module_state(ctx);
    report_leftover_files(ctx);
    for (const struct hm_store_dataset *dataset = store->datasets; dataset;
         dataset = dataset->next) {
        char key[HM_NAME_MAX + 20];
        if (dataset->files) {
            snprintf(key, sizeof key, "store.%s", dataset->name.text);
            hm_module_status_field(ctx, key, "%s", hm_store_state(dataset));
            report_fault(ctx, dataset);
        }
        if (hm_store_is_sole_replica(ctx, dataset)) {
            const char *name = dataset->name.text;
            hm_module_status_field(
                ctx, HM_STATUS_FIELD_UNREPLICATED,
                PHRASE_DATASET
                "%s is on no other machine that is reachable and fully synchronized. To "
                "move the dataset, run `hivemind store add %s NODE`, then `hivemind store remove "
                "%s %s`. To delete it, run `hivemind store drop %s`",
                name, name, name, hm_module_name(ctx)->text, name);
        }
    }
}

static void on_metrics(struct hm_module_ctx *ctx)
{
    static const struct hm_metric ready = {"hivemind_store_ready",
                                           "Whether the dataset replica is ready to serve clients",
                                           HM_METRIC_GAUGE, 0};
    static const struct hm_metric delay = {
        "hivemind_store_delay_seconds",
        "Time since the replica was last in sync with all other replicas", HM_METRIC_GAUGE, 3};
    static const struct hm_metric writes = {"hivemind_store_writes_total",
                                            "Client writes applied by the replica",
                                            HM_METRIC_COUNTER, 0};
    const struct hm_store *store = hm_module_state(ctx);
    for (const struct hm_store_dataset *dataset = store->datasets; dataset;
         dataset = dataset->next) {
        const struct hm_metric_label label = {"dataset", dataset->name.text};
        if (dataset->files) {
            hm_module_metric(ctx, &ready, &label, 1, dataset->is_ready);
            hm_module_metric(ctx, &delay, &label, 1, hm_store_delay_ms(dataset));
            hm_module_metric(ctx, &writes, &label, 1, dataset->writes);
        }
    }
}

static const struct hm_request_type requests[] = {
    {HM_STORE_REQUEST_WRITE, "write", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_STORE_REQUEST_READ, "read", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_STORE_REQUEST_MANAGE, "manage", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_STORE_REQUEST_STATUS, "status", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_STORE_REQUEST_PUSH, "push", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_STORE_REQUEST_PULL, "pull", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_STORE_FORWARDED_READ, "forwarded read", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_STORE_FORWARDED_MANAGE, "forwarded manage", HM_SENT_BY_MODULE, HM_ACCESS_COMMAND},
    {HM_STORE_ORDERED_WRITE, "ordered write", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_STORE_REMOTE_WRITE, "remote write", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {HM_STORE_ROLE, NULL};

extern const struct hm_module hm_store_module;

const struct hm_module hm_store_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = HM_STORE_ROLE,
    .roles = provided_roles,
    .tracked_roles = provided_roles,
    .feeds = HM_FEEDS_STATE | HM_FEEDS_CACHED,
    .state_size = sizeof(struct hm_store),
    .start = on_start,
    .change = on_change,
    .written = on_answered,
    .tick = on_tick,
    .status = on_status,
    .fini = on_fini,
    .requests = requests,
    .role_request = on_request,
    .role_reply = on_answered,
    .metrics = on_metrics,
};
