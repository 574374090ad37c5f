/* Passes the node's writes to the disk, one batch at a time. If a write fails, for example
 * because the disk is full, the write is retried and the consequences are logged. A write that
 * hangs is logged too. */
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/data_directory_internal.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"

#define RETRY_MS 1000u
#define CHECK_MS 5000u /* interval between the checks of a batch in flight */

static void start_background_batch(struct hm_node *node)
{
    struct hm_disk_queue *disk = node->disk_queue;
    struct hm_journal_batch batch;
    if (disk->side == 0 && disk->side_retry_at == HM_NEVER && node->control.logs &&
        hm_logs_side_output(node->control.logs, &batch)) {
        disk->side = ++disk->number_last;
        hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_DISK,
                                                     .is_background = true,
                                                     .ops = batch.ops,
                                                     .op_count = batch.count,
                                                     .number = disk->side});
    }
}

static void send_batch(struct hm_node *node, const struct hm_disk_op *ops, size_t count,
                       bool journal)
{
    struct hm_disk_queue *disk = node->disk_queue;
    disk->busy = true;
    disk->check_at = node->now + CHECK_MS;
    disk->journal_is_out = journal;
    disk->number = ++disk->number_last;
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_DISK,
                                                 .ops = ops,
                                                 .op_count = count,
                                                 .number = disk->number});
}

static void pump_disk(struct hm_node *node)
{
    struct hm_disk_queue *disk = node->disk_queue;
    struct hm_journal_batch batch;
    bool file_waits = disk->count && node->now < disk->retry_at && disk->retry_at != HM_NEVER;
    start_background_batch(node);
    if (disk->busy) {
        return;
    }
    if (disk->count && !file_waits) {
        struct hm_file_write *write = &disk->files[0];
        write->op.bytes = hm_buf_view(&write->content);
        send_batch(node, &write->op, 1, false);
    } else if (node->control.logs && hm_logs_disk_output(node->control.logs, &batch)) {
        send_batch(node, batch.ops, batch.count, true);
    }
}

static void copy_done(struct hm_node *node, enum hm_status status)
{
    node->disk_queue->copy = 0;
    node->disk_queue->copy_failed = status != HM_OK;
    hm_buf_fini(&node->disk_queue->copy_write.content);
    if (status != HM_OK) {
        hm_io_queue_log(
            node, HM_LOG_WARN, "cannot write cached state",
            "reason=\"%s\" consequence=\"if the cluster is unreachable after a restart, "
            "older state is served\"",
            hm_status_text(status));
    }
}

static void file_done(struct hm_node *node, enum hm_status status)
{
    struct hm_disk_queue *disk = node->disk_queue;
    HM_ASSERT(disk->count > 0);
    if (status != HM_OK) {
        hm_io_queue_log(node, HM_LOG_ERROR, "cannot write", "file=%s reason=\"%s\"",
                        disk->files[0].op.file, hm_status_text(status));
        disk->retry_at = node->now + RETRY_MS;
        return;
    }
    hm_buf_fini(&disk->files[0].content);
    HM_REMOVE(disk->files, disk->count, 0, 1);
}

static void journal_done(struct hm_node *node, enum hm_status status)
{
    struct hm_logs *logs = node->control.logs;
    bool failed_before = hm_logs_disk_failed(logs);
    hm_logs_disk_done(logs, node->now, status);
    if (hm_logs_disk_failed(logs)) {
        if (!failed_before) {
            /* Log only once: retries run every second, and the log may be on the same disk. */
            hm_io_queue_log(
                node, HM_LOG_ERROR, "cannot write journal",
                "reason=\"%s\" consequence=\"this node cannot vote or lead until writes succeed\"",
                hm_status_text(status));
        }
        node->disk_queue->retry_at = node->now + RETRY_MS;
    } else if (failed_before) {
        hm_io_queue_log(node, HM_LOG_INFO, "journal writable again", "name=%s",
                        node->config.name.text);
        node->disk_queue->retry_at = HM_NEVER;
    }
    if (status == HM_OK && !node->journal_begun) {
        node->journal_begun = true;
        hm_data_save_identity(node);
    }
}

static void retry_writes(struct hm_node *node)
{
    struct hm_disk_queue *disk = node->disk_queue;
    if (node->now >= disk->side_retry_at) {
        disk->side_retry_at = HM_NEVER;
    }
    if (node->now < disk->retry_at || disk->busy) {
        return;
    }
    if (node->control.logs && hm_logs_disk_failed(node->control.logs)) {
        disk->retry_at = node->now + RETRY_MS;
        hm_logs_disk_retry(node->control.logs);
    } else {
        disk->retry_at = HM_NEVER;
    }
}

/* A late check counts as one interval, because the disk of a paused machine was paused too. */
static void check_batch_in_flight(struct hm_node *node)
{
    struct hm_disk_queue *disk = node->disk_queue;
    if (!disk->busy || node->now < disk->check_at) {
        return;
    }
    bool was_hung = hm_data_hung_seconds(node) != 0;
    disk->waited_ms += CHECK_MS;
    disk->check_at = node->now + CHECK_MS;
    if (!was_hung && hm_data_hung_seconds(node)) {
        hm_io_queue_log(node, HM_LOG_ERROR, "disk hangs",
                        "seconds=%llu consequence=\"this node stores nothing until the disk "
                        "responds\"",
                        (unsigned long long)hm_data_hung_seconds(node));
    }
}

static void tick_disk(struct hm_node *node)
{
    retry_writes(node);
    check_batch_in_flight(node);
}

static void note_failure(struct hm_node *node, enum hm_status status)
{
    struct hm_disk_queue *disk = node->disk_queue;
    bool waits = disk->count || disk->side_failed ||
                 (node->control.logs && hm_logs_disk_failed(node->control.logs));
    /* The journal preallocates its next segment. If only the preallocation fails, no write is
     * blocked yet, so no failure is reported. */
    if (status != HM_OK || !waits) {
        node->disk_failure = waits ? status : HM_OK;
    }
}

static void on_background_batch_done(struct hm_node *node, enum hm_status status)
{
    bool failed_before = node->disk_queue->side_failed;
    node->disk_queue->side = 0;
    node->disk_queue->side_failed = hm_logs_side_done(node->control.logs, status);
    if (node->disk_queue->side_failed && !failed_before) {
        hm_io_queue_log(node, HM_LOG_ERROR, "cannot compact the journal",
                        "reason=\"%s\" consequence=\"the journal grows until compaction succeeds\"",
                        hm_status_text(status));
    }
    node->disk_queue->side_retry_at =
        node->disk_queue->side_failed ? node->now + RETRY_MS : HM_NEVER;
}

void hm_data_on_disk_done(struct hm_node *node, uint64_t number, enum hm_status status)
{
    struct hm_disk_queue *disk = node->disk_queue;
    if (disk->side && number == disk->side) {
        on_background_batch_done(node, status);
        note_failure(node, status);
        return;
    }
    if (disk->copy && number == disk->copy) {
        copy_done(node, status);
        return;
    }
    if (!disk->busy || number != disk->number) {
        return;
    }
    if (hm_data_hung_seconds(node)) {
        hm_io_queue_log(node, HM_LOG_INFO, "disk responds again", "seconds=%llu",
                        (unsigned long long)hm_data_hung_seconds(node));
    }
    bool journal = disk->journal_is_out;
    disk->waited_ms = 0;
    disk->busy = false;
    disk->journal_is_out = false;
    if (journal) {
        journal_done(node, status);
    } else {
        file_done(node, status);
    }
    note_failure(node, status);
}

static hm_ms disk_deadline(const struct hm_node *node)
{
    const struct hm_disk_queue *disk = node->disk_queue;
    return hm_min(disk->busy ? disk->check_at : disk->retry_at, disk->side_retry_at);
}

static void init_disk(struct hm_node *node)
{
    node->disk_queue->retry_at = node->disk_queue->side_retry_at = HM_NEVER;
}

static void free_disk(struct hm_node *node)
{
    HM_FREE_ALL(node->disk_queue->files, node->disk_queue->count, file,
                hm_buf_fini(&file->content));
    hm_buf_fini(&node->disk_queue->copy_write.content);
}

const struct hm_subsystem hm_subsystem_disk_queue = {
    .size = sizeof(struct hm_disk_queue),
    .init = init_disk,
    .tick = tick_disk,
    .deadline = disk_deadline,
    .settle = pump_disk,
    .fini = free_disk,
};
