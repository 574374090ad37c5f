/* Replication. Changes are pushed to the other replicas while they are committed locally. Once a
 * second, each replica also pulls missed changes from another replica (anti-entropy). */
#include "modules/roles/store/replica_clock.h"
#include "modules/roles/store/row_merge.h"
#include "modules/roles/store/store.h"

#include <hivemind/system.h>

#include <string.h>
#include <sys/statvfs.h>

/* Timeout of a push; then the write is confirmed with fewer acknowledgments. */
#define PUSH_MS         1000u
#define PULL_MS         3000u
#define OFFLINE_PULL_MS 1000u /* pull timeout for an unresponsive replica */
/* Disk space reserved for replicated changes, and for deletions, which temporarily need space. */
#define SPARE_BYTES (16u << 20)
/* Disk space that the store never uses, because the Raft log is on the same disk. */
#define DISK_RESERVE_BYTES (4u << 20)
/* Disk space per row: a page in the table and in three indexes, each written to the WAL and the
 * file. */
#define ROW_ROOM_BYTES (2u * 4u * 4096u)
#define PEER_WAIT_MS   2000u /* time to wait for peers at startup before serving clients */
/* How long a replica stops serving after it failed to save changes, which may have come from
 * peers. It retries with every pull. */
#define BEHIND_MS 10000u
/* How long a starting replica forwards requests while it is more than one page behind. */
#define CATCH_UP_MS 60000u

/* ---- in the writer's thread ---- */

/* Returns the disk space available to the store, in bytes. */
static uint64_t find_space(const struct hm_store_files *files)
{
    struct statvfs disk;
    uint64_t free = statvfs(files->path, &disk) == 0 ? (uint64_t)disk.f_bavail * disk.f_frsize : 0;
    return free - hm_min(free, DISK_RESERVE_BYTES);
}

/* Returns true if there is space for a client write. Free pages in the SQLite file are included,
 * because SQLite reuses them first. */
static bool has_spare(struct hm_store_files *files, uint64_t room, uint64_t needed)
{
    needed += SPARE_BYTES - DISK_RESERVE_BYTES;
    if (room <= needed) {
        sqlite3_stmt *statement = hm_store_sql(
            &files->replica.file,
            "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size", "");
        if (hm_store_step(&files->replica.file, statement)) {
            room += (uint64_t)sqlite3_column_int64(statement, 0);
            sqlite3_reset(statement);
        }
    }
    return room > needed;
}

bool hm_store_reserve_space(struct hm_store_files *files, uint32_t rows, size_t bytes,
                            bool is_urgent)
{
    uint64_t needed = (uint64_t)rows * ROW_ROOM_BYTES + 2 * (uint64_t)bytes;
    if (!*files->free_bytes) {
        *files->free_bytes = find_space(files);
    }
    if (*files->free_bytes <= needed ||
        (!is_urgent && !has_spare(files, *files->free_bytes, needed))) {
        return false;
    }
    *files->free_bytes -= needed;
    return true;
}

static bool read_body(struct hm_store_job *job, enum hm_store_kind kind)
{
    job->status = HM_NOT_READY;
    return job->files->is_open && hm_store_read_body(job, kind);
}

static void run_push(struct hm_store_job *job)
{
    const struct hm_store_push *push = &job->message.store_push;
    if (read_body(job, HM_KIND_store_push) &&
        !hm_store_reserve_space(job->files, push->rows_count, job->body.size, true)) {
        job->files->lacks_changes = true;
        job->status = HM_NO_SPACE;
    } else if (job->status == HM_OK) {
        job->status = hm_store_replica_apply_push(&job->files->replica, hm_wall_ms(), push);
    }
}

static void run_pull(struct hm_store_job *job)
{
    if (read_body(job, HM_KIND_store_pull)) {
        job->status = hm_store_replica_answer(&job->files->replica, hm_wall_ms(),
                                              &job->message.store_pull, &job->answer);
    }
}

static void run_build_pull(struct hm_store_job *job)
{
    job->status = job->files->is_open ? HM_OK : HM_NOT_READY;
    if (job->status == HM_OK) {
        job->list = job->files->replica.list;
        hm_store_replica_build_pull(&job->files->replica, hm_wall_ms(), &job->body);
    }
}

/* Applies the response to a pull, or records that there was none. */
static void run_apply_pull(struct hm_store_job *job)
{
    struct hm_store_replica *replica = &job->files->replica;
    uint64_t now_ms = hm_wall_ms();
    job->was_refused = job->status == HM_STALE;
    if (job->files->is_open && job->status == HM_STALE) {
        hm_store_replica_refused(replica, now_ms);
    } else if (job->files->is_open && job->status != HM_OK) {
        hm_store_replica_unanswered(replica);
    } else if (read_body(job, HM_KIND_store_pulled) &&
               !hm_store_reserve_space(job->files, job->message.store_pulled.rows_count,
                                       job->body.size, true)) {
        job->files->lacks_changes = true;
        job->status = HM_NO_SPACE;
        hm_store_replica_unanswered(replica);
    } else if (job->status == HM_OK) {
        job->pulls_again =
            hm_store_replica_apply_pull(replica, job->list, now_ms, &job->message.store_pulled);
        if (!job->pulls_again &&
            !hm_vector_covers(&replica->vector, &job->message.store_pulled.has)) {
            job->status = HM_STALE; /* rejected, or newer changes exist: not in sync */
        }
    }
}

static void run_tick(struct hm_store_job *job)
{
    if (job->files->is_open) {
        job->files->is_full = !has_spare(job->files, find_space(job->files), 0);
        uint64_t now_ms = hm_wall_ms();
        hm_store_replica_tick(&job->files->replica, now_ms);
        job->last_end_ms = hm_store_replica_last_end(&job->files->replica, now_ms);
    }
}

static void end_tick(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    job->dataset->last_end_ms = job->last_end_ms;
    hm_store_end_job(ctx, job);
}

static void send_push(struct hm_module_ctx *ctx, struct hm_store_job *job);
static void record_commit(struct hm_module_ctx *ctx, struct hm_store_job *job);

/* Creates a job on the worker's thread, which must not read the dataset. */
static struct hm_store_job *create_follow_up(const struct hm_store_job *cause,
                                             void (*done)(struct hm_module_ctx *,
                                                          struct hm_store_job *))
{
    struct hm_store_job *job = hm_store_job_new(NULL, NULL, done);
    job->dataset = cause->dataset;
    job->files = cause->files;
    return job;
}

/* Pushes this batch's client writes to the other replicas, and commits them locally in parallel. */
static void finish_files(struct hm_worker *worker, struct hm_store_job *first,
                         struct hm_store_files *files)
{
    hm_store_replica_save_clock(&files->replica);
    struct hm_store_job *push = create_follow_up(first, send_push);
    uint64_t time = push->time = hm_store_replica_push(&files->replica, &push->body);
    if (time) {
        hm_worker_post(worker, push);
    } else {
        hm_store_job_free(push);
    }
    enum hm_status status = hm_store_replica_commit(&files->replica, hm_wall_ms());
    for (struct hm_store_job *job = first; job; job = job->next) {
        if (job->files == files && job->status == HM_OK) {
            job->time = time;
            /* Peers may have received the push. Forward the write, so that a peer repeats it and
             * replies. */
            job->status = status == HM_OK || !files->replica.peer_count ? status : HM_NOT_READY;
        }
    }
    struct hm_store_job *commit = create_follow_up(first, record_commit);
    hm_vector_copy(&commit->vector, &files->replica.vector);
    commit->has_failed = status != HM_OK || files->lacks_changes;
    files->lacks_changes = false;
    commit->backup_error = files->replica.must_copy ? files->replica.backup_error : 0;
    commit->differs =
        HM_FIND(files->replica.peers, files->replica.peer_count, other, other->differs);
    commit->is_elsewhere =
        HM_FIND(files->replica.peers, files->replica.peer_count, other,
                other->contact_ms && hm_vector_covers(&other->vector, &files->replica.vector));
    if (status != HM_OK) {
        commit->status = status;
    } else if (files->replica.must_copy) {
        commit->status = HM_NOT_READY;
    } else if (files->is_full) {
        commit->status = HM_NO_SPACE;
    }
    hm_worker_post(worker, commit);
}

void hm_store_finish(struct hm_worker *worker, struct hm_store_job *jobs)
{
    for (struct hm_store_job *job = jobs; job; job = job->next) {
        if (job->files && job->files->is_open && !job->files->is_finished) {
            job->files->is_finished = true;
            finish_files(worker, job, job->files);
        }
        if (job->files && job->files->is_undone && job->token && job->status == HM_OK) {
            job->status = HM_NOT_READY;
        }
    }
    for (struct hm_store_job *job = jobs; job; job = job->next) {
        if (job->files) {
            *job->files->free_bytes = 0; /* measure the disk again for the next batch */
            job->files->is_finished = job->files->is_undone = false;
        }
    }
}

/* ---- waiting for write acknowledgments ---- */

static void report_saved(struct hm_module_ctx *ctx, struct hm_store_job *job, uint32_t copies)
{
    const struct hm_store_write *write = &job->message.store_write;
    if (!job->is_forwarded) {
        hm_write_history_record(&job->dataset->history, hm_module_now(ctx), write, &job->order,
                                &job->receipt);
    }
    job->dataset->writes++;
    job->dataset->is_elsewhere = copies > 1;
    hm_buf_append_text(&job->answer, "{");
    if (write->changes_count == 1) {
        hm_buf_append_text(&job->answer, "\"key\":");
        hm_row_quote(write->changes[0].key, &job->answer);
        hm_buf_append_text(&job->answer, ",");
    }
    hm_buf_printf(&job->answer, "\"acks\":%u,\"acks_required\":%u,\"replicas\":%u,\"version\":\"",
                  copies, job->wanted, job->dataset->record.dataset.replicas_count);
    hm_vector_print(&job->dataset->vector, &job->answer);
    hm_buf_append_text(&job->answer, "\"}");
    hm_store_end_job(ctx, job);
}

void hm_store_finish_writes(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset)
{
    struct hm_store_job **at = &dataset->saving;
    while (*at) {
        struct hm_store_job *job = *at;
        uint32_t copies = 1;
        bool may_rise = hm_module_now(ctx) < job->until;
        bool is_requested = false;
        for (size_t i = 0; i < dataset->record.dataset.replicas_count; i++) {
            const struct hm_store_peer *peer = &dataset->peers[i];
            if (i != dataset->own && peer->saved >= job->time) {
                copies++;
            }
            is_requested |= i != dataset->own && peer->answered < job->time && !peer->is_offline;
        }
        if (copies < job->wanted && may_rise && is_requested) {
            at = &job->next;
        } else {
            *at = job->next;
            report_saved(ctx, job, copies);
        }
    }
}

void hm_store_saved(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (job->status == HM_OK) {
        job->until = hm_module_now(ctx) + PUSH_MS;
        job->next = job->dataset->saving;
        job->dataset->saving = job;
        hm_store_finish_writes(ctx, job->dataset);
    } else if (job->status == HM_CONFLICT && !job->is_forwarded) {
        job->is_out_of_order = true;
        hm_store_forward_job(ctx, job);
    } else if (job->status == HM_NOT_READY) {
        hm_store_supersede_attempt(ctx, job, job->receipt.time); /* the push may have been sent */
        hm_store_forward_job(ctx, job);
    } else {
        hm_store_end_job(ctx, job);
    }
}

static void on_pushed(struct hm_module_ctx *ctx, struct hm_store_job *job,
                      const struct hm_reply *reply)
{
    struct hm_store_peer *peer = &job->dataset->peers[job->peer];
    peer->answered = hm_max(peer->answered, job->time);
    if (reply->status == HM_OK) {
        peer->saved = hm_max(peer->saved, job->time);
        job->dataset->is_elsewhere = true;
    }
    hm_store_finish_writes(ctx, job->dataset);
    hm_store_job_free(job);
}

static void send_push(struct hm_module_ctx *ctx, struct hm_store_job *push)
{
    struct hm_store_dataset *dataset = push->dataset;
    for (size_t i = 0; i < dataset->record.dataset.replicas_count; i++) {
        struct hm_store_peer *peer = &dataset->peers[i];
        /* A resync has set the timestamps back, so earlier responses do not cover this push. */
        if (peer->answered >= push->time) {
            peer->answered = 0;
            peer->saved = 0;
        }
        if (i != dataset->own && !peer->is_offline) {
            struct hm_store_job *job = hm_store_job_new(dataset, NULL, NULL);
            job->peer = i;
            job->time = push->time;
            hm_store_call(ctx, job, HM_STORE_REQUEST_PUSH, hm_buf_view(&push->body), PUSH_MS,
                          on_pushed);
        }
    }
    hm_store_job_free(push);
}

/* ---- requests from other replicas ---- */

/* Returns the dataset whose id is the first field of the message, or NULL if this node has no
 * replica of it. */
static struct hm_store_dataset *dataset_of(const struct hm_store *store, struct hm_bytes body)
{
    struct hm_reader in = hm_reader_of(body);
    hm_get_varint(&in); /* skip the message kind */
    hm_get_varint(&in); /* skip the message size */
    uint64_t id = hm_get_varint(&in);
    struct hm_store_dataset *dataset = in.bad ? NULL : store->datasets;
    while (dataset && (!dataset->files || dataset->record.dataset.id != id)) {
        dataset = dataset->next;
    }
    return dataset;
}

/* Queues a push or a pull of another replica on the writer thread. */
static void queue_peer_request(struct hm_module_ctx *ctx, struct hm_store_job *job,
                               void (*run)(struct hm_store_job *),
                               void (*done)(struct hm_module_ctx *, struct hm_store_job *))
{
    struct hm_store_dataset *dataset = dataset_of(hm_module_state(ctx), hm_buf_view(&job->body));
    size_t peer = dataset ? hm_store_replica_index(&dataset->record.dataset, &job->from) : 0;
    /* Only replicas may receive rows. A new replica may see the record before this node, and
     * retries. */
    if (!dataset || peer == dataset->record.dataset.replicas_count ||
        hm_store_has_dropped_role(ctx, &job->from)) {
        struct hm_reply refusal = {.status = dataset ? HM_NOT_READY : HM_NOT_FOUND};
        hm_module_reply(ctx, job->token, &refusal);
        hm_store_job_free(job);
        return;
    }
    job->run = run;
    job->done = done;
    job->dataset = dataset;
    job->files = dataset->files;
    job->until = hm_module_now(ctx) + PUSH_MS;
    job->peer = peer;
    if (dataset->peers[peer].is_offline) {
        dataset->peers[peer].is_offline = false;
        dataset->is_healing = true;
        hm_store_pull(ctx, dataset, peer);
    }
    hm_store_add_job(ctx, job);
}

/* Finishes a push. A push that arrives after a gap waits until the missing changes are pulled. */
static void end_push(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (job->status != HM_CONFLICT || hm_module_now(ctx) >= job->until) {
        hm_store_end_job(ctx, job);
        return;
    }
    job->next = job->dataset->missed;
    job->dataset->missed = job;
    hm_store_pull(ctx, job->dataset, job->peer);
}

void hm_store_on_push(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    queue_peer_request(ctx, job, run_push, end_push);
}

void hm_store_on_pull(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    queue_peer_request(ctx, job, run_pull, hm_store_end_job);
}

/* ---- pulling from other replicas ---- */

static void end_pull(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    struct hm_store_dataset *dataset = job->dataset;
    job->pulls_again &= job->status == HM_OK; /* do not loop on a failing commit */
    dataset->is_pulling = false;
    dataset->is_refused = job->was_refused;
    if (job->status == HM_OK && !job->pulls_again) {
        dataset->peers[job->peer].caught_up_ms = hm_wall_ms();
        dataset->peers[job->peer].pulled_at = job->called_at;
        dataset->behind_until = 0;
    }
    if (job->pulls_again) {
        if (!dataset->is_ready && hm_wall_ms() < dataset->opened_ms + CATCH_UP_MS) {
            dataset->behind_until = hm_module_now(ctx) + BEHIND_MS;
        }
        hm_store_pull(ctx, dataset, job->peer);
    } else if (dataset->is_healing || job->status == HM_TIMEOUT) {
        dataset->is_healing = job->status == HM_TIMEOUT; /* keep polling while a peer is offline */
        hm_store_exchange(ctx, dataset);
    }
    while (!job->pulls_again && dataset->missed) {
        struct hm_store_job *missed = dataset->missed;
        dataset->missed = missed->next;
        hm_store_add_job(ctx, missed);
    }
    hm_store_job_free(job);
}

static void on_pulled(struct hm_module_ctx *ctx, struct hm_store_job *job,
                      const struct hm_reply *reply)
{
    hm_buf_set(&job->body, reply->body);
    job->status = reply->status;
    job->run = run_apply_pull;
    job->done = end_pull;
    hm_store_add_job(ctx, job);
}

static void send_pull(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (job->status == HM_OK) {
        hm_store_call(ctx, job, HM_STORE_REQUEST_PULL, hm_buf_view(&job->body),
                      job->dataset->peers[job->peer].is_offline ? OFFLINE_PULL_MS : PULL_MS,
                      on_pulled);
        return;
    }
    job->dataset->is_pulling = false;
    hm_store_job_free(job);
}

void hm_store_pull(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset, size_t peer)
{
    if (!dataset->is_pulling && dataset->files && peer < dataset->record.dataset.replicas_count) {
        struct hm_store_job *job = hm_store_job_new(dataset, run_build_pull, send_pull);
        job->peer = peer;
        dataset->is_pulling = true;
        dataset->requested = peer;
        hm_store_add_job(ctx, job);
    }
}

void hm_store_exchange(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset)
{
    size_t count = dataset->record.dataset.replicas_count;
    if (dataset->files) {
        hm_store_add_job(ctx, hm_store_job_new(dataset, run_tick, end_tick));
        size_t peer = (dataset->requested + 1) % count;
        if (peer == dataset->own) {
            peer = (peer + 1) % count;
        }
        if (peer != dataset->own) {
            hm_store_pull(ctx, dataset, peer);
        }
    }
}

/* ---- after a commit ---- */

static void record_commit(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    struct hm_store_dataset *dataset = job->dataset;
    if (job->files == dataset->files) {
        bool is_only = dataset->record.dataset.replicas_count == 1;
        bool is_caught_up = true;
        for (size_t i = 0; i < dataset->record.dataset.replicas_count; i++) {
            const struct hm_store_peer *peer = &dataset->peers[i];
            is_caught_up &= i == dataset->own || peer->caught_up_ms || peer->is_offline;
        }
        bool is_alone = hm_wall_ms() > dataset->opened_ms + PEER_WAIT_MS || is_caught_up;
        if (job->has_failed) {
            dataset->behind_until = hm_module_now(ctx) + BEHIND_MS;
        }
        is_alone &= hm_module_now(ctx) >= dataset->behind_until || is_only;
        if (job->status == HM_DAMAGED) {
            dataset->index = 0; /* reapply the record, which recreates the file */
        }
        dataset->status = job->status;
        if (job->backup_error && job->backup_error != dataset->backup_error) {
            hm_module_log(ctx, HM_LOG_ERROR, "cannot back up dataset before resync",
                          "dataset=%s file=%s." HM_STORE_QUARANTINE " reason=\"%s\"",
                          dataset->name.text, job->files->path, strerror(job->backup_error));
        }
        dataset->backup_error = job->backup_error;
        dataset->differs = job->differs;
        dataset->is_elsewhere |= job->is_elsewhere;
        dataset->is_ready = is_alone && job->status != HM_NOT_READY;
        hm_vector_fini(&dataset->vector);
        dataset->vector = job->vector;
        job->vector = (struct hm_store_vector){0};
        hm_store_observe(dataset, &dataset->vector);
        hm_store_resume_waiting(ctx, dataset);
    }
    hm_store_job_free(job);
}
