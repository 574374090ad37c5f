/* A reference model of the expected content of a journal's logs. */
#pragma once

#include "tests/unit/journal_disk.h"

#define MODEL_LOGS        2
#define MODEL_ENTRIES_MAX 512

struct model {
    uint64_t term[MODEL_LOGS];
    uint64_t snapshot[MODEL_LOGS];
    uint64_t snapshot_term[MODEL_LOGS];
    uint64_t last[MODEL_LOGS];
    uint64_t terms[MODEL_LOGS][MODEL_ENTRIES_MAX]; /* by index */
};

void model_apply(void *context, const struct hm_message *message);
bool model_equal(const struct model *a, const struct model *b);

extern const struct hm_journal_config model_small;

struct outcome {
    enum hm_status status;
    struct model model;
    char error[512];
    char report[512];
    size_t segments_read; /* complete segments */
    size_t reads;         /* reads of segments or their headers */
};

/* Recovers a journal as from a real disk, reading segments on demand. */
void model_recover_into(struct hm_journal *journal, const struct disk *disk, struct outcome *out);
/* The same, but read number `fails_at` (from 1) fails. With 0, no read fails. */
void model_recover_failing(struct hm_journal *journal, const struct disk *disk, size_t fails_at,
                           struct outcome *out);
/* Recovers into a temporary journal. */
void model_recover(const struct disk *disk, struct outcome *out);
/* Asserts that log 0 recovers with a snapshot up to `snapshot`, and entries up to `last`. */
void model_expect(const struct disk *disk, uint64_t snapshot, uint64_t last);

/* Writes one entry of 1,000 bytes to log 0. The index is also the write's number. */
void model_write_entry(struct hm_journal *journal, uint64_t index);
/* Writes several entries, and makes each entry durable before the next. */
void model_write_entries(struct hm_journal *journal, struct disk *disk, uint64_t first,
                         uint64_t last);
/* Writes an empty snapshot of log 0. */
void model_write_snapshot(struct hm_journal *journal, uint64_t last_index, uint64_t last_term,
                          uint64_t number);
