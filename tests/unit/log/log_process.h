/* A process that is the only voter of its logs, with a reliable disk. */
#pragma once

#include "core/base/memory.h"
#include "core/log/logs.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define FILES_MAX 200

/* ---- a state machine that concatenates its requests ---- */

struct list {
    char text[256];
    bool odd_refused;    /* rejects requests of odd size */
    char unwritten[256]; /* the unwritten rest of an incremental snapshot */
    size_t padding;      /* zero bytes after the text in a snapshot */
};

static inline void list_apply(void *context, const struct hm_log_entry *entry,
                              struct hm_outcome *out)
{
    struct list *list = context;
    if (list->odd_refused && entry->request.size % 2) {
        out->status = HM_CONFLICT;
        return;
    }
    size_t used = strlen(list->text);
    snprintf(list->text + used, sizeof list->text - used, "%.*s ", (int)entry->request.size,
             (const char *)entry->request.data);
}

static inline void list_snapshot(void *context, struct hm_buf *out)
{
    const struct list *list = context;
    hm_buf_append_text(out, list->text);
    memset(hm_buf_extend(out, list->padding), 0, list->padding);
}

static inline enum hm_status list_install(void *context, struct hm_bytes state)
{
    struct list *list = context;
    state.size -= list->padding;
    if (state.size >= sizeof list->text) {
        return HM_BAD_BYTES;
    }
    memset(list->text, 0, sizeof list->text);
    memcpy(list->text, state.data, state.size);
    return HM_OK;
}

static const struct hm_machine list_machine = {
    .apply = list_apply, .snapshot = list_snapshot, .install = list_install};

static inline void list_snapshot_begin(void *context, struct hm_buf *out)
{
    struct list *list = context;
    (void)out;
    memcpy(list->unwritten, list->text, sizeof list->unwritten);
}

static inline bool list_snapshot_more(void *context, struct hm_buf *out)
{
    struct list *list = context;
    hm_buf_append(out, list->unwritten, 1);
    memmove(list->unwritten, list->unwritten + 1, sizeof list->unwritten - 1);
    return list->unwritten[0] != 0;
}

static const struct hm_machine slow_machine = {.ends_sessions = true,
                                               .apply = list_apply,
                                               .snapshot = list_snapshot,
                                               .install = list_install,
                                               .snapshot_begin = list_snapshot_begin,
                                               .snapshot_more = list_snapshot_more};

/* ---- the process and its disk ---- */

struct process {
    struct hm_logs *logs;
    struct list lists[2];
    struct hm_disk_file files[FILES_MAX];
    size_t file_count;
    hm_ms now;
    struct hm_log_effect answers[16];
    struct hm_outcome outcomes[16];
    size_t answer_count;
    size_t syncs;
    bool disk_works;
    uint32_t useless;             /* a log that is not opened; 0: none */
    bool is_roomy;                /* its journal has the size of a node's */
    struct hm_log_retention keep; /* if not zero, log 1 is a list with this retention */
    bool is_slow;                 /* snapshots are written in pieces */
};

static inline struct hm_disk_file *find_file(struct process *process, const char *name)
{
    for (size_t i = 0; i < process->file_count; i++) {
        if (strcmp(process->files[i].name, name) == 0) {
            return &process->files[i];
        }
    }
    return NULL;
}

static inline void do_op(struct process *process, const struct hm_disk_op *op)
{
    struct hm_disk_file *file = find_file(process, op->file);
    if (op->kind == HM_DISK_REMOVE && file) {
        hm_bytes_free(file->content);
        *file = process->files[--process->file_count];
    } else if (op->kind == HM_DISK_ALLOCATE || (op->kind == HM_DISK_REPLACE && !file)) {
        assert_true(process->file_count < FILES_MAX);
        file = &process->files[process->file_count++];
        snprintf(file->name, sizeof file->name, "%s", op->file);
        file->content = (struct hm_bytes){hm_alloc(op->size, 1), op->size};
    }
    if (op->kind == HM_DISK_RENAME) {
        assert_null(find_file(process, op->to));
        snprintf(file->name, sizeof file->name, "%s", op->to);
    } else if (op->kind == HM_DISK_REPLACE) {
        hm_bytes_free(file->content);
        file->content = hm_bytes_copy(op->bytes);
    } else if (op->kind == HM_DISK_WRITE) {
        memcpy((uint8_t *)file->content.data + op->offset, op->bytes.data, op->bytes.size);
    }
    process->syncs += op->kind == HM_DISK_SYNC;
}

static inline void take_effects(struct process *process)
{
    struct hm_log_effect effect;
    while (hm_logs_output(process->logs, process->now, &effect)) {
        assert_int_not_equal(effect.kind, HM_LOG_BROKEN);
        if (effect.kind == HM_LOG_ANSWER) {
            process->outcomes[process->answer_count] = *effect.outcome;
            process->answers[process->answer_count++] = effect;
        }
    }
}

static inline void pump(struct process *process)
{
    struct hm_journal_batch batch;
    take_effects(process);
    while (process->disk_works && hm_logs_disk_output(process->logs, &batch)) {
        for (size_t i = 0; i < batch.count; i++) {
            do_op(process, &batch.ops[i]);
        }
        hm_logs_disk_done(process->logs, process->now, HM_OK);
        take_effects(process);
    }
}

static inline bool use_log(void *context, uint32_t log, struct hm_participant_config *out)
{
    struct process *process = context;
    out->raft.log = log;
    out->raft.trailing_entries = process->keep.entries ? 16 : 0;
    out->machine = process->is_slow ? &slow_machine : &list_machine;
    out->context = &process->lists[log % 2];
    if (log == 1 && process->keep.entries) {
        out->machine = &hm_list_machine;
        out->keep = process->keep;
    }
    return log == 0 || log != process->useless;
}

/* Bootstraps both logs at the first start, and loads them from the files at later starts. */
static inline void start(struct process *process)
{
    struct hm_buf error = {0};
    struct hm_buf report = {0};
    struct hm_logs_config config = {.self = {.id = {{1}}},
                                    .durable = true,
                                    .segment_bytes = process->is_roomy ? 0 : 4096,
                                    .resumes = true};
    process->disk_works = true;
    process->logs = hm_logs_new(&config);
    assert_int_equal(hm_logs_recover(process->logs, process->now, process->files,
                                     process->file_count, use_log, process, &error, &report),
                     HM_OK);
    for (uint32_t log = 0; log < 2 && process->file_count == 0; log++) {
        struct hm_participant_config opened;
        memset(&opened, 0, sizeof opened);
        (void)use_log(process, log, &opened);
        struct hm_participant *participant = hm_logs_open(process->logs, process->now, &opened);
        assert_int_equal(hm_raft_bootstrap(hm_participant_raft(participant), process->now), HM_OK);
    }
    hm_buf_fini(&error);
    hm_buf_fini(&report);
    pump(process);
    hm_logs_tick(process->logs, process->now += 1000);
    pump(process);
}

static inline void stop(struct process *process)
{
    hm_logs_free(process->logs);
    process->logs = NULL;
    memset(process->lists, 0, sizeof process->lists);
    process->answer_count = 0;
}

static inline void end(struct process *process)
{
    stop(process);
    for (size_t i = 0; i < process->file_count; i++) {
        hm_bytes_free(process->files[i].content);
    }
}

static inline enum hm_status propose(struct process *process, uint32_t log, uint8_t session,
                                     uint64_t seq, const char *text, uint64_t token)
{
    return hm_participant_propose(
        hm_logs_find(process->logs, log), process->now,
        &(struct hm_submission){
            .session = {{session}}, .seq = seq, .request = hm_bytes_of_text(text), .token = token});
}

static inline void write_many(struct process *process, uint32_t log, size_t count)
{
    char text[201];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = 0;
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(propose(process, log, 0, 0, text, 0), HM_OK);
        pump(process);
        memset(process->lists[log].text, 0, sizeof process->lists[log].text);
    }
}
