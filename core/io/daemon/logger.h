/* The logger: one logfmt line per event, written immediately. Repeated lines are collapsed into
 * a count. */
#pragma once

#include "core/node/node.h"

struct hm_log {
    enum hm_log_level level; /* the least severe level that is written */
    /* Writes a line with its newline. Must not block, and returns false instead. */
    bool (*write)(void *context, struct hm_bytes line);
    void *context;
    uint64_t (*wall_ms)(void *context);
    bool marks;         /* lines begin with their priority, for systemd's journal */
    struct hm_buf last; /* the line written last, without its time */
    enum hm_log_level last_level;
    uint64_t last_ms;  /* when `last` was written */
    uint64_t repeated; /* number of repetitions of `last` since then */
    uint64_t lost;     /* dropped lines that were not reported yet */
};

/* Logs to standard error, with the system's clock. */
void hm_log_init(struct hm_log *log, enum hm_log_level level);
/* Logs "ts=... level=info " and `rest`, which has the form `msg="..." key=value`. Characters that
 * would break the line are escaped as \xNN. */
void hm_log_line(struct hm_log *log, enum hm_log_level level, struct hm_bytes rest);
/* Logs `msg`, quoted if necessary, followed by the formatted key=value pairs, which may be
 * empty. */
void hm_log_event(struct hm_log *log, enum hm_log_level level, const char *msg, const char *format,
                  ...) __attribute__((format(printf, 4, 5)));
/* Writes the pending count of a repeated line. Call this periodically and before exiting. */
void hm_log_flush(struct hm_log *log);
void hm_log_fini(struct hm_log *log);
