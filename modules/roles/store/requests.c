/* Client requests. They are served by the local replica, or forwarded to a node that has one. */
#include "modules/roles/store/list_order.h"
#include "modules/roles/store/query_process.h"
#include "modules/roles/store/row_reader.h"
#include "modules/roles/store/store.h"

#include <hivemind/base.h>
#include <hivemind/pending_requests.h>
#include <hivemind/system.h>

#include <sodium.h>
#include <string.h>

/* A read that takes longer is retried in the slow-read thread, so that it does not block others. */
#define FAST_READ_MS 20u

#define VERSION_MS 5000u  /* time that a read waits for the version that the client requires */
#define BEHIND_MS  1000u  /* time to wait for changes that a client saw on another replica */
#define WAITS_MAX  512u   /* maximum reads per dataset that wait for a version; the oldest fail */
#define FOLLOW_MS  25000u /* long-poll timeout */
#define FORWARDED_POLL_MS 3000u    /* long-poll timeout of a forwarded request */
#define KEY_SPREAD        0x10000u /* range of the random part of a generated key */
#define PASS_MS           2500u    /* timeout for a forwarded request */
#define PASS_BYTES  128u   /* the timeout PASS_MS grows by 1 ms per this many bytes of a request */
#define CLOCK_MS    60000u /* how long a measured clock offset stays valid */
#define DRIFT_MS    500u   /* allowance for clock drift within CLOCK_MS */
#define READY_MS    2000u  /* time to wait for a ready replica, for example after `create` */
#define STARTING_MS 4000u  /* an intact replica is ready by then, even without its peers */
#define QUEUED_MS   5000u  /* longest queueing time for a slow request */
#define REPEATS_MAX 3u     /* repeats of a write to one replica, to learn its release and clocks */

/* ---- forwarding ---- */

/* Returns true if the status is a definitive response. Other statuses, for example from a
 * starting node or a failed disk, mean that the next replica must be tried. */
static bool is_answer(enum hm_status status)
{
    return status == HM_OK || status == HM_NOT_FOUND || status == HM_BAD_ARGUMENT ||
           status == HM_TOO_LARGE || status == HM_COMPACTED;
}

void hm_store_observe(struct hm_store_dataset *dataset, const struct hm_store_vector *has)
{
    dataset->seen_time = hm_max(dataset->seen_time, has->ended);
    for (uint32_t i = 0; i < has->writers_count; i++) {
        dataset->seen_time = hm_max(dataset->seen_time, has->writers[i].wrote);
    }
}

/* Records the version at the end of a forwarded response. */
static void observe_version(struct hm_store_job *job, struct hm_bytes answer)
{
    struct hm_store_vector has;
    const uint8_t *end = answer.size > 2 ? answer.data + answer.size - 2 : NULL;
    const uint8_t *quote = end ? memrchr(answer.data, '"', (size_t)(end - answer.data)) : NULL;
    if (quote && hm_vector_read((struct hm_bytes){quote + 1, (size_t)(end - quote) - 1},
                                &job->arena, &has)) {
        has.ended = has.stable;
        hm_store_observe(job->dataset, &has);
    }
}

void hm_store_supersede_attempt(struct hm_module_ctx *ctx, struct hm_store_job *job, uint64_t time)
{
    if (time > job->order.after) {
        job->order.after = time;
        job->may_be_applied = true;
        job->preceded_at = hm_max(hm_module_now(ctx), job->ends_at);
        job->dataset->seen_time = hm_max(job->dataset->seen_time, time);
    }
}

/* Returns true if the status of a forwarded write proves that the replica has not applied it. */
static bool is_refusal(enum hm_status status)
{
    return status == HM_NO_SPACE || status == HM_CONFLICT || status == HM_STALE;
}

/* Returns the timestamp that no attempt of a client's write may reach. */
static uint64_t find_client_limit(const struct hm_store_job *job)
{
    return job->is_remote ? job->remote.limit : UINT64_MAX;
}

/* Processes the response to a store_ordered_write, and returns the response for the client. */
static struct hm_bytes accept_receipt(struct hm_module_ctx *ctx, struct hm_store_job *job,
                                      struct hm_bytes body)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_receipt receipt;
    if (!hm_store_receipt_decode(body, &arena, &receipt) ||
        receipt.bases.writers_count > HM_STORE_BASES_MAX) {
        receipt = (struct hm_store_receipt){0};
        if (job->status == HM_OK) {
            job->status = HM_BAD_BYTES;
        }
    }
    job->receipt.time = receipt.time;
    hm_vector_copy(&job->receipt.bases, &receipt.bases);
    if (receipt.time) {
        job->dataset->peers[job->peer].receipt_time = receipt.time;
        job->dataset->peers[job->peer].receipt_at = hm_module_now(ctx);
    }
    if (job->status == HM_OK) {
        hm_write_history_record(&job->dataset->history, hm_module_now(ctx),
                                &job->message.store_write, &job->order, &receipt);
    } else if (!is_answer(job->status) && !is_refusal(job->status)) {
        uint64_t limit = job->order.limit;
        hm_store_supersede_attempt(ctx, job, receipt.time ? hm_min(receipt.time, limit) : limit);
    }
    job->is_out_of_order |= job->status == HM_CONFLICT;
    return receipt.answer;
}

static void on_passed(struct hm_module_ctx *ctx, struct hm_store_job *job,
                      const struct hm_reply *reply)
{
    bool is_write = job->message.kind == HM_KIND_store_write;
    job->status = reply->status;
    struct hm_bytes answer = is_write ? accept_receipt(ctx, job, reply->body) : reply->body;
    if (job->status == HM_STALE && job->receipt.time + HM_STORE_TIME(1) > find_client_limit(job)) {
        job->dataset->answered_last = job->peer; /* the sender repeats the write with a new lease */
        hm_store_end_job(ctx, job);
        return;
    }
    bool was_probe = (job->samples_clock && reply->index) || job->status == HM_STALE;
    job->is_delayed |=
        job->message.kind == HM_KIND_store_read &&
        (job->status == HM_BUSY || (job->status == HM_TIMEOUT && job->message.store_read.sql.size));
    job->may_be_applied |= is_write && !was_probe && !is_refusal(job->status);
    if (is_write && was_probe && job->repeats < REPEATS_MAX) {
        job->repeats++;
    } else {
        job->tries++;
        job->repeats = 0;
    }
    /* A reply from a replica is a definitive rejection. Other errors are not: a duplicate of the
     * request may still be in the network. */
    if (reply->index || was_probe) {
        job->ends_at = 0;
    }
    if (!is_answer(job->status) && hm_module_now(ctx) < job->ends_at) {
        job->next = job->dataset->until_ready;
        job->dataset->until_ready = job;
    } else if (!is_answer(job->status)) {
        hm_store_forward_job(ctx, job);
    } else {
        observe_version(job, answer);
        job->dataset->answered_last = job->peer;
        if (!job->dataset->is_ready) {
            job->dataset->passed_ms = (uint64_t)hm_wall_ms();
        }
        hm_buf_append(&job->answer, answer.data, answer.size);
        hm_buf_append(&job->why, reply->reason.data, reply->reason.size);
        hm_store_end_job(ctx, job);
    }
}

/* Wraps the store_forward message in `body` in a store_ordered_write. The limit is the timestamp
 * that the replica's clock is expected to reach at the deadline. If that clock is unknown or has
 * jumped, the replica refuses the write and reports the clock. */
static void add_order(struct hm_store_job *job, hm_ms now, struct hm_buf *body)
{
    const struct hm_store_peer *peer = &job->dataset->peers[job->peer];
    struct hm_buf wrapped = {0};
    job->order.age_ms = now - hm_min(now, job->preceded_at);
    job->order.limit = job->ends_at && peer->receipt_time
                           ? peer->receipt_time + HM_STORE_TIME(job->ends_at - peer->receipt_at)
                           : 0;
    job->order.limit = hm_min(job->order.limit, find_client_limit(job));
    hm_store_ordered_write_encode(
        &(struct hm_store_ordered_write){.order = job->order, .forward = hm_buf_view(body)},
        &wrapped);
    hm_buf_fini(body);
    *body = wrapped;
}

/* Forwards the job's request to the replica job->peer. A write gets a deadline that expires before
 * the next replica is tried. A write delayed by the network could otherwise undo newer writes. */
static void forward_to_peer(struct hm_module_ctx *ctx, struct hm_store_job *job, uint32_t wait_ms)
{
    const struct hm_store_peer *peer = &job->dataset->peers[job->peer];
    struct hm_store_forward forward = {.for_host = job->is_of_host,
                                       .body = hm_buf_view(&job->body)};
    hm_ms now = hm_module_now(ctx);
    bool is_write = job->message.kind == HM_KIND_store_write;
    uint32_t number = HM_STORE_FORWARDED_MANAGE;
    if (is_write) {
        number = HM_STORE_ORDERED_WRITE;
    } else if (job->message.kind == HM_KIND_store_read) {
        number = HM_STORE_FORWARDED_READ;
    }
    job->samples_clock = is_write && (!peer->clock_at || now > peer->clock_at + CLOCK_MS);
    job->ends_at = is_write && !job->samples_clock ? now + wait_ms - DRIFT_MS : 0;
    forward.deadline_ms = job->ends_at ? job->ends_at + peer->clock_ahead : 0;
    HM_LOCAL(hm_buf, body);
    hm_store_forward_encode(&forward, &body);
    if (is_write) {
        add_order(job, now, &body);
    }
    hm_store_call(ctx, job, number, hm_buf_view(&body), wait_ms, on_passed);
}

/* Returns the time until which a write may be applied. Returns 0 if the deadline of a forwarded
 * write has passed or is implausibly late. */
static hm_ms find_write_deadline(struct hm_module_ctx *ctx, const struct hm_store_job *job)
{
    hm_ms now = hm_module_now(ctx);
    if (!job->is_forwarded) {
        return now + READY_MS;
    }
    bool is_valid = job->deadline_ms >= now &&
                    job->deadline_ms - now < PASS_MS + HM_MODULE_REQUEST_BYTES_MAX / PASS_BYTES;
    return is_valid ? job->deadline_ms : 0;
}

static bool can_serve_locally(const struct hm_store_job *job)
{
    const struct hm_store_dataset *dataset = job->dataset;
    /* Keep forwarding writes until the changes that another replica just returned to this node's
     * clients have arrived. Otherwise a patch could be applied to an older row. */
    const struct hm_store_peer *other = &dataset->peers[dataset->answered_last];
    bool is_behind = job->message.kind == HM_KIND_store_write && !other->is_offline &&
                     other->caught_up_ms < dataset->passed_ms &&
                     (uint64_t)hm_wall_ms() - dataset->passed_ms < VERSION_MS;
    return dataset->is_ready && !is_behind;
}

/* Returns true if the job has skipped a local replica that is only waiting for its peers. That wait
 * ends within seconds, even in a partition. */
static bool awaits_local_replica(const struct hm_store_job *job)
{
    const struct hm_store_dataset *dataset = job->dataset;
    bool is_starting = dataset->files && dataset->status == HM_OK &&
                       (uint64_t)hm_wall_ms() - dataset->opened_ms < STARTING_MS;
    return job->skipped_local && (dataset->is_ready || is_starting);
}

static void begin_answer(struct hm_module_ctx *ctx, struct hm_store_job *job);

void hm_store_forward_job(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    const struct hm_store_message *record = &job->dataset->record;
    hm_buf_clear(&job->why); /* clear the local replica's result */
    hm_buf_clear(&job->answer);
    if (job->message.kind == HM_KIND_store_read && !hm_module_reply_is_awaited(ctx, job->token)) {
        job->status = HM_BUSY;
        hm_store_end_job(ctx, job);
        return;
    }
    if (job->skipped_local && can_serve_locally(job)) {
        job->ends_at = 0;
        begin_answer(ctx, job);
        return;
    }
    uint32_t count = record->dataset.replicas_count;
    for (; job->tries < count; job->tries++) {
        job->peer = (job->dataset->answered_last + job->tries) % count;
        if (!(job->dataset->files && job->peer == job->dataset->own) &&
            hm_module_find_member(ctx, &record->dataset.replicas[job->peer].node)) {
            break;
        }
    }
    bool is_origin = !job->is_forwarded;
    bool may_wait = hm_module_now(ctx) < job->until || awaits_local_replica(job);
    if (is_origin && job->tries >= count && may_wait) {
        job->next = job->dataset->until_ready;
        job->dataset->until_ready = job;
    } else if (!is_origin || job->tries >= count) {
        bool is_full = job->status == HM_NO_SPACE && !job->may_be_applied;
        job->status = is_full ? HM_NO_SPACE : HM_NOT_READY;
        if (is_full) {
            hm_buf_append_text(
                &job->why,
                "cannot write: the disks of the replicas are full; you can still delete rows");
        } else if (is_origin && job->message.kind == HM_KIND_store_manage) {
            hm_buf_printf(
                &job->why,
                "node %s may have rows that are not replicated yet: try again in a few seconds",
                job->message.store_manage.node.text);
        } else if (job->is_delayed) {
            job->status = is_origin ? HM_NOT_READY : HM_BUSY;
            hm_buf_printf(&job->why,
                          "cannot read dataset %s in time, probably because slow queries of other "
                          "clients occupy its replicas. Try again; if the error persists, run "
                          "`hivemind store status %s`",
                          job->dataset->name.text, job->dataset->name.text);
        } else if (job->is_out_of_order) {
            hm_buf_printf(
                &job->why,
                "cannot order this write after an earlier write%s: the reachable replicas "
                "lack the earlier write. Try again when `hivemind store status %s` shows "
                "that all replicas are in sync",
                job->may_be_applied ? " (the change may or may not have been applied)" : "",
                job->dataset->name.text);
        } else if (is_origin) {
            hm_buf_printf(&job->why,
                          "no replica of dataset %s responds%s; check the replicas with `hivemind "
                          "store status %s`",
                          job->dataset->name.text,
                          job->may_be_applied ? " (the change may or may not have been applied)"
                                              : "",
                          job->dataset->name.text);
        }
        hm_store_end_job(ctx, job);
    } else {
        bool follows =
            job->message.kind == HM_KIND_store_read && job->message.store_read.since.size;
        uint32_t wait_ms =
            PASS_MS + (follows ? FORWARDED_POLL_MS : (uint32_t)(job->body.size / PASS_BYTES));
        forward_to_peer(ctx, job, wait_ms);
    }
}

/* ---- the dataset ---- */

/* Decodes a request and finds its dataset. If the request is malformed or the dataset does not
 * exist, ends the job with an error and returns false. */
static bool begin_job(struct hm_module_ctx *ctx, struct hm_store_job *job, enum hm_store_kind kind)
{
    struct hm_store *store = hm_module_state(ctx);
    if (hm_store_read_body(job, kind)) {
        const struct hm_name *name = kind == HM_KIND_store_write ? &job->message.store_write.dataset
                                                                 : &job->message.store_read.dataset;
        job->dataset = hm_store_look_up(store, name, job);
        if (job->dataset) {
            return true;
        }
        /* The forwarding node knows the dataset, or this node has not contacted the cluster
         * since startup. */
        if (job->is_forwarded || hm_module_state_as_of(ctx)) {
            job->status = HM_NOT_READY;
        }
    }
    hm_store_end_job(ctx, job);
    return false;
}

/* ---- writes ---- */

/* Converts appends to puts. The key gets a 13-character suffix that sorts by time, and after all
 * rows that this node's clients have seen, regardless of clock skew. Keys are generated before
 * forwarding, so that a retried request creates only one row. Returns false if there are no
 * appends. */
static bool make_keys(struct hm_store_write *write, uint64_t seen, struct hm_arena *arena)
{
    static const char digits[] = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
    static uint64_t last;
    bool made = false;
    HM_EACH(write->changes, write->changes_count, change) {
        /* A longer key is refused by the replica, and might no longer fit a message. */
        if (change->what == HM_STORE_APPEND && change->key.size <= HM_ROW_KEY_BYTES_MAX) {
            uint64_t random;
            randombytes_buf(&random, sizeof random);
            uint64_t time =
                hm_max(hm_max(HM_STORE_TIME(hm_wall_ms()), seen), last) + (random & 0xffff) + 1;
            uint8_t *key = hm_arena_alloc(arena, change->key.size + 13, 1);
            last = time;
            memcpy(key, change->key.data ? change->key.data : key, change->key.size);
            for (size_t j = 13; j > 0; j--, time >>= 5) {
                key[change->key.size + j - 1] = (uint8_t)digits[time & 31];
            }
            change->key = (struct hm_bytes){key, change->key.size + 13};
            change->what = HM_STORE_PUT;
            made = true;
        }
    }
    return made;
}

static bool only_deletes(const struct hm_store_write *write)
{
    return !HM_FIND(write->changes, write->changes_count, change, change->what != HM_STORE_DELETE);
}

/* Applies a write to the local replica if the replica can meet the write's conditions. */
static void apply_in_order(struct hm_store_job *job)
{
    struct hm_store_replica *replica = &job->files->replica;
    const struct hm_store_write *write = &job->message.store_write;
    uint64_t now_ms = hm_wall_ms();
    job->status =
        hm_store_replica_prepare_write(replica, now_ms, &job->order, job->is_synchronized);
    if (job->status == HM_OK) {
        job->status = hm_store_replica_write(replica, now_ms, write, &job->why);
    }
    hm_vector_fini(&job->receipt.bases);
    if (job->status == HM_OK) {
        hm_store_replica_find_bases(replica, write, &job->receipt.bases);
    }
    job->receipt.time = replica->last;
}

static void run_write(struct hm_store_job *job)
{
    const struct hm_store_write *write = &job->message.store_write;
    bool deletes = only_deletes(write);
    bool is_late = job->is_forwarded && hm_now_ms() > job->until;
    if (!job->files->is_open || job->files->replica.must_copy || is_late) {
        job->status = HM_NOT_READY;
    } else if (!hm_store_reserve_space(job->files, write->changes_count, job->body.size, deletes)) {
        job->status = HM_NO_SPACE;
        hm_buf_printf(&job->why, "the disk of this replica is full: %s",
                      deletes ? "delete fewer rows per request" : "you can still delete rows");
    } else {
        apply_in_order(job);
    }
}

/* Returns true for a duplicate of a forwarded write. A node resends a request when a connection
 * hangs, and the first copy may still arrive after the client's next write. */
static bool is_repeated(struct hm_module_ctx *ctx, const struct hm_store_job *job)
{
    /* The hash is independent of the sender. */
    uint64_t hash = hm_hash(job->deadline_ms ^ job->order.limit, hm_buf_view(&job->body));
    uint64_t *seen_hash =
        &((struct hm_store *)hm_module_state(ctx))->forwarded_hashes[hash % HM_STORE_FORWARDED_MAX];
    bool is_duplicate = job->is_forwarded && *seen_hash == hash;
    *seen_hash = hash;
    return is_duplicate;
}

/* ---- reads ---- */

static void run_read(struct hm_store_job *job)
{
    struct hm_store_files *files = job->files;
    HM_SCOPED_LOCK(&files->lock);
    if (files->is_closed) {
        job->status = HM_NOT_READY;
    } else if (!files->reads.db) {
        job->status = hm_store_file_open(&files->reads, files->path, false);
    }
    if (files->reads.db) {
        hm_store_file_limit(&files->reads, FAST_READ_MS);
        job->status = hm_reader_answer(&files->reads, &job->vector, &job->message.store_read,
                                       &job->since, (int64_t)hm_wall_ms(), &job->answer);
    }
}

/* Runs a slow request in a separate thread, with a temporary database connection. */
static void run_slowly(struct hm_store_job *job)
{
    const struct hm_store_read *read = &job->message.store_read;
    struct hm_store_file file;
    if (hm_now_ms() > job->until && job->message.kind == HM_KIND_store_read) {
        job->status = HM_BUSY;
        job->is_delayed = true;
        return;
    }
    if (job->message.kind == HM_KIND_store_read && read->sql.size) {
        job->status = hm_store_run_query(job->files->path, read->sql, &job->answer, &job->why);
        return;
    }
    job->status = hm_store_file_open(&file, job->files->path, false);
    if (job->status == HM_OK) {
        hm_store_file_limit(&file, HM_STORE_SLOW_MS);
        int64_t now_ms = (int64_t)hm_wall_ms();
        job->status =
            job->message.kind == HM_KIND_store_write
                ? hm_list_order_set(&file, &job->message.store_write, now_ms, &job->arena,
                                    &job->why)
                : hm_reader_answer(&file, &job->vector, read, &job->since, now_ms, &job->answer);
        hm_store_file_close(&file);
    }
    if (job->status == HM_TIMEOUT) {
        job->status = HM_TOO_LARGE;
        hm_buf_append_text(
            &job->why,
            "scanning these rows exceeded the time limit of 1 second: use a longer prefix");
    }
}

/* Queues a slow read on a separate thread, so that it does not block fast reads. */
static void read_slowly(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    struct hm_store *store = hm_module_state(ctx);
    hm_buf_clear(&job->answer);
    job->run = run_slowly;
    job->needs_client = true;
    job->until = hm_now_ms() + QUEUED_MS;
    hm_worker_add(job->message.store_read.sql.size ? &store->queries : &store->slow, job);
}

/* Makes the next commit fail as if the writer had found the corruption, which quarantines the
 * file. A replica that is resynchronizing already has a new file. */
static void run_note_damage(struct hm_store_job *job)
{
    if (job->files->is_open && !job->files->replica.must_copy) {
        job->files->replica.file.error = SQLITE_CORRUPT;
    }
}

static void end_read(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    const struct hm_store_read *read = &job->message.store_read;
    struct hm_bytes cursor = read->after.size ? read->after : read->before;
    struct hm_bytes key = read->single ? read->key : cursor;
    if (job->status == HM_TIMEOUT) {
        read_slowly(ctx, job);
        return;
    }
    if (job->status == HM_DAMAGED && job->files && job->files == job->dataset->files) {
        hm_store_add_job(ctx, hm_store_job_new(job->dataset, run_note_damage, hm_store_end_job));
    }
    if (!is_answer(job->status)) {
        hm_store_forward_job(ctx, job);
        return;
    }
    if (job->status != HM_OK) {
        /* A partial answer may exceed a message, and that error would replace the status. */
        hm_buf_clear(&job->answer);
    }
    if (job->status == HM_NOT_FOUND) {
        hm_buf_printf(&job->why, "row %.*s does not exist in dataset %s%s", HM_TEXT(key),
                      job->dataset->name.text,
                      read->single ? "" : " anymore: continue from an adjacent row");
    } else if (job->status == HM_COMPACTED) {
        hm_buf_printf(&job->why,
                      "the changes to dataset %s since that version are no longer available: read "
                      "all rows again",
                      job->dataset->name.text);
    }
    hm_store_end_job(ctx, job);
}

/* Continues a write after its list positions are computed. A missing predecessor row may still
 * be replicating, so the write is retried for a short time. */
static void end_positions(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (job->status == HM_OK) {
        job->run = run_write;
        job->done = hm_store_saved;
        hm_store_add_job(ctx, job);
    } else if (job->status == HM_NOT_FOUND && hm_module_now(ctx) < job->called_at + BEHIND_MS) {
        hm_buf_clear(&job->why);
        job->next = job->dataset->until_ready;
        job->dataset->until_ready = job;
    } else {
        if (!is_answer(job->status)) {
            job->status = HM_NOT_READY;
        }
        hm_store_saved(ctx, job);
    }
}

/* Returns true if the local replica has pulled all changes from every peer after `since`. */
static bool has_pulled_since(const struct hm_store_dataset *dataset, hm_ms since)
{
    for (size_t i = 0; i < dataset->record.dataset.replicas_count; i++) {
        if (i != dataset->own && dataset->peers[i].pulled_at <= since) {
            return false;
        }
    }
    return true;
}

/* Dispatches a request to the local replica, or forwards it. */
static void begin_answer(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    struct hm_store *store = hm_module_state(ctx);
    struct hm_store_dataset *dataset = job->dataset;
    job->files = dataset->files;
    job->tries = 0;
    job->skipped_local = !can_serve_locally(job);
    if (job->skipped_local) {
        hm_store_forward_job(ctx, job);
    } else if (job->message.kind == HM_KIND_store_write) {
        const struct hm_store_write *write = &job->message.store_write;
        bool has_positions = HM_FIND(write->changes, write->changes_count, change, change->by.size);
        job->is_synchronized = has_pulled_since(dataset, job->preceded_at);
        if (!job->is_forwarded) {
            job->order.limit = find_client_limit(job);
        }
        job->run = has_positions ? run_slowly : run_write;
        job->done = has_positions ? end_positions : hm_store_saved;
        hm_worker_add(has_positions ? &store->slow : &store->writer, job);
    } else {
        job->next = dataset->waiting;
        dataset->waiting = job;
        hm_store_resume_waiting(ctx, dataset);
    }
}

void hm_store_on_write(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (!begin_job(ctx, job, HM_KIND_store_write)) {
        return;
    }
    /* Only nodes with the role forward writes. */
    if (job->wants_receipt && hm_store_has_dropped_role(ctx, &job->from)) {
        job->status = HM_DENIED;
        hm_store_end_job(ctx, job);
        return;
    }
    uint64_t seen = job->dataset->seen_time;
    if (job->is_remote) {
        hm_store_require_marks(job, hm_module_now(ctx));
        if (job->order.after <= HM_STORE_TIME(hm_wall_ms() + HM_STORE_AHEAD_MS)) {
            seen = hm_max(seen, job->order.after);
        }
    }
    if (make_keys(&job->message.store_write, seen + KEY_SPREAD, &job->arena)) {
        struct hm_buf body = {0};
        hm_store_encode(&body, &job->message);
        hm_buf_fini(&job->body);
        job->body = body;
        (void)hm_store_read_body(job, HM_KIND_store_write);
    }
    uint8_t copies = job->message.store_write.copies;
    job->wanted = copies ? copies : (uint8_t)hm_min(job->dataset->record.dataset.replicas_count, 2);
    job->until = is_repeated(ctx, job) ? 0 : find_write_deadline(ctx, job);
    job->called_at = hm_module_now(ctx);
    if (job->is_forwarded) {
        job->preceded_at = job->called_at - hm_min(job->called_at, job->order.age_ms);
    } else {
        job->order.seen = job->dataset->seen_time;
        hm_ms recorded_at = hm_write_history_require(&job->dataset->history,
                                                     &job->message.store_write, &job->order);
        job->preceded_at = hm_max(job->preceded_at, recorded_at);
    }
    begin_answer(ctx, job);
}

/* Returns true if a read must keep waiting for changes. A client that saw newer changes
 * elsewhere has to start over if they do not arrive soon, because they may be lost. */
static bool must_wait(const struct hm_store_job *job, hm_ms now)
{
    const struct hm_store_vector *has = &job->dataset->vector;
    if (!hm_vector_knows(has, &job->since)) {
        return now < job->called_at + BEHIND_MS;
    }
    return now < job->until &&
           !(hm_vector_covers(has, &job->needs) &&
             (!job->message.store_read.since.size || !hm_vector_covers(&job->since, has) ||
              job->dataset->last_end_ms >= job->since_ms));
}

void hm_store_on_read(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (!begin_job(ctx, job, HM_KIND_store_read)) {
        return;
    }
    const struct hm_store_read *read = &job->message.store_read;
    if ((read->version.size && !hm_vector_read(read->version, &job->arena, &job->needs)) ||
        (read->since.size && !hm_vector_read(read->since, &job->arena, &job->since))) {
        job->status = HM_BAD_ARGUMENT;
        hm_buf_append_text(
            &job->why, "invalid version: use a version that a response for this dataset returned");
        hm_store_end_job(ctx, job);
        return;
    }
    job->run = run_read;
    job->done = end_read;
    job->since_ms = hm_wall_ms();
    job->called_at = hm_module_now(ctx);
    uint32_t follow_ms = job->is_forwarded ? FORWARDED_POLL_MS : FOLLOW_MS;
    job->until =
        hm_module_now(ctx) + (read->since.size ? hm_min(read->wait_ms, follow_ms) : VERSION_MS);
    begin_answer(ctx, job);
}

void hm_store_resume_waiting(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset)
{
    struct hm_store *store = hm_module_state(ctx);
    struct hm_store_job *late = dataset->until_ready;
    dataset->until_ready = NULL;
    for (struct hm_store_job *next; late; late = next) {
        next = late->next;
        if (hm_module_now(ctx) < late->ends_at) {
            late->next = dataset->until_ready;
            dataset->until_ready = late;
        } else if (late->ends_at) {
            late->ends_at = 0;
            hm_store_forward_job(ctx, late);
        } else if (late->message.kind == HM_KIND_store_manage) {
            hm_store_manage(ctx, late);
        } else {
            begin_answer(ctx, late);
        }
    }
    struct hm_store_job **at = &dataset->waiting; /* the list is ordered newest first */
    size_t waits = 0;
    while (*at) {
        struct hm_store_job *job = *at;
        if (job->files == dataset->files && must_wait(job, hm_module_now(ctx)) &&
            (!job->message.store_read.version.size || waits++ < WAITS_MAX)) {
            at = &job->next;
            continue;
        }
        *at = job->next;
        if (job->files != dataset->files) { /* the local replica was removed or replaced */
            hm_store_forward_job(ctx, job);
        } else if (hm_vector_covers(&dataset->vector, &job->needs)) {
            hm_vector_copy(&job->vector, &dataset->vector);
            if (job->message.store_read.sql.size) {
                read_slowly(ctx, job);
            } else {
                hm_worker_add(&store->reader, job);
            }
        } else {
            job->status = HM_TIMEOUT;
            hm_buf_append_text(&job->why, "the replica has not received that version yet");
            hm_store_end_job(ctx, job);
        }
    }
}
