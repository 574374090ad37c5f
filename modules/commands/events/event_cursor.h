/* The position of `hivemind events` in the event log, and the file of the option --state. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* Identifies the last event that was processed. A restored or recreated cluster reuses indexes, so
 * the index alone is not enough. A zeroed cursor precedes all events. */
struct hm_event_cursor {
    uint64_t index;
    uint64_t epoch;
    uint64_t time_ms; /* log time of the event; 0: not known yet */
};

/* The alerts in a state file. Each value may be NULL. */
struct hm_saved_alerts {
    json_t *failing;  /* `failing` of struct hm_error_watch */
    json_t *problems; /* `reported` of struct hm_problem_watch */
    json_t *queue;    /* `queue` of struct hm_event_delivery */
};

/* Moves the cursor to `event` and returns true, unless the event was already processed. Prints a
 * warning if events between the cursor and `event` are missing. */
bool hm_event_cursor_advance(struct hm_event_cursor *cursor, const struct hm_event *event);
/* Reserves a state file until the process exits, with a lock on the file `path`.lock. Prints the
 * reason and returns false only if another process holds the lock; a full disk must not stop the
 * alerts. */
HM_MUST_USE bool hm_event_cursor_lock(const char *path);
/* Reads a state file. The caller owns the values in `alerts`. A missing or empty file is
 * valid, and changes no output. On failure, prints the reason, changes no output, and returns
 * false. */
HM_MUST_USE bool hm_event_cursor_load(const char *path, struct hm_event_cursor *cursor,
                                      struct hm_saved_alerts *alerts);
/* Replaces a state file atomically and durably. Returns the errors of hm_file_write, with the
 * reason in `error`; the file is then unchanged. */
HM_MUST_USE enum hm_status hm_event_cursor_save(const char *path,
                                                const struct hm_event_cursor *cursor,
                                                const struct hm_saved_alerts *alerts,
                                                struct hm_buf *error);
