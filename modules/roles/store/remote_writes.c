/* Writes from nodes without the store role. Such a node stores the conditions for its next write
 * as marks. The scope of a mark is a dataset id, and its key is the writer of a base or KEY_AFTER.
 * A mark of scope 0 applies to all datasets. */
#include "modules/roles/store/store.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#define KEY_AFTER   0u    /* the mark holds the timestamp of the latest write */
#define LEASE_MS    5000u /* distance of a lease's limit from the clock */
#define LEASE_BYTES 32u   /* LEASE_MS grows by 1 ms per this many bytes of a pending request */

void hm_store_on_remote_write(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    struct hm_store *store = hm_module_state(ctx);
    HM_LOCAL(hm_buf, envelope);
    envelope = job->body;
    job->body = (struct hm_buf){0};
    if (!hm_ordered_request_decode(hm_buf_view(&envelope), &job->remote_arena, &job->remote)) {
        job->status = HM_BAD_BYTES;
        hm_store_end_job(ctx, job);
        return;
    }
    job->is_remote = true;
    hm_buf_set(&job->body, job->remote.body);
    job->remote.body = (struct hm_bytes){0};
    /* A control node that relays an attempt sends it again after a connection failure. */
    uint64_t hash = hm_hash(0, hm_buf_view(&envelope));
    bool is_duplicate = store->forwarded_hashes[hash % HM_STORE_FORWARDED_MAX] == hash;
    store->forwarded_hashes[hash % HM_STORE_FORWARDED_MAX] = hash;
    if (job->remote.limit == 0 || is_duplicate) {
        job->status = HM_STALE;
        job->order.after = job->remote.limit;
        hm_store_end_job(ctx, job);
        return;
    }
    hm_store_on_write(ctx, job);
}

void hm_store_require_marks(struct hm_store_job *job, hm_ms now)
{
    const struct hm_store_write *write = &job->message.store_write;
    bool has_patch =
        HM_FIND(write->changes, write->changes_count, change, change->what == HM_STORE_PATCH);
    job->order.after = job->remote.after;
    job->preceded_at = job->remote.after ? now : 0;
    HM_EACH(job->remote.marks, job->remote.marks_count, mark) {
        if (mark->scope && mark->scope != job->dataset->record.dataset.id) {
            continue;
        }
        hm_ms age_ms = job->remote.sent_at - mark->recorded_at;
        job->preceded_at = hm_max(job->preceded_at, now - hm_min(now, age_ms));
        job->order.after = hm_max(job->order.after, mark->time);
        if (!has_patch || mark->key == KEY_AFTER) {
            continue;
        }
        if (!mark->scope) {
            job->order.bases.ended = hm_max(job->order.bases.ended, mark->time);
        } else {
            hm_write_bases_add(&job->order.bases, mark->key, mark->time);
        }
    }
}

/* Converts the receipt of an applied write to changes of the sender's marks. */
static void report_marks(struct hm_store_job *job, struct hm_ordered_reply *reply)
{
    const struct hm_store_vector *bases = &job->receipt.bases;
    uint64_t scope = job->dataset->record.dataset.id;
    /* A replica ignores a later mark only if that write no longer exists on any replica. */
    reply->removed = job->remote.marks;
    reply->removed_count = job->remote.marks_count;
    HM_FILTER(reply->removed, reply->removed_count, mark,
              mark->scope == scope && mark->time > job->receipt.time);
    reply->raised = hm_arena_alloc(&job->arena, bases->writers_count + 2, sizeof *reply->raised);
    reply->raised[reply->raised_count++] =
        (struct hm_order_mark){.scope = scope, .key = KEY_AFTER, .time = job->receipt.time};
    if (bases->ended) { /* a base of an unknown writer is met once its timestamp is stable */
        reply->raised[reply->raised_count++] =
            (struct hm_order_mark){.scope = scope, .key = UINT64_MAX, .time = bases->ended};
    }
    HM_EACH(bases->writers, bases->writers_count, base) {
        reply->raised[reply->raised_count++] =
            (struct hm_order_mark){.scope = scope, .key = base->writer, .time = base->wrote};
    }
}

void hm_store_wrap_remote_reply(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    uint64_t clock = job->receipt.time ? job->receipt.time : HM_STORE_TIME(hm_wall_ms());
    struct hm_ordered_reply reply = {.attempt = job->remote.attempt,
                                     .node = hm_module_node_id(ctx),
                                     .limit = clock + HM_STORE_TIME(LEASE_MS),
                                     .body = hm_buf_view(&job->answer)};
    if (job->status == HM_STALE || job->may_be_applied) {
        /* The limit bounds every timestamp that this attempt may have received. */
        reply.after = hm_min(job->order.after, job->remote.limit);
    }
    if (job->status == HM_STALE) {
        reply.limit += HM_STORE_TIME(job->remote.body_size / LEASE_BYTES);
        if (job->may_be_applied) { /* the next attempt must use the same generated keys */
            reply.body = hm_buf_view(&job->body);
        }
    } else if (job->status == HM_OK && job->receipt.time) {
        report_marks(job, &reply);
    }
    struct hm_buf wrapped = {0};
    hm_ordered_reply_encode(&reply, &wrapped);
    hm_buf_fini(&job->answer);
    job->answer = wrapped;
}
