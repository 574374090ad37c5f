/* A line on the terminal that shows the progress of a long command. Without a terminal, these
 * functions print nothing. */
#pragma once

#include <hivemind/types.h>

struct hm_progress_line {
    hm_ms shown_at; /* 0: the line is not visible */
};

/* Replaces the line, at most five times a second. The cursor stays at the start of the line, so
 * that an error message overwrites it. */
[[gnu::format(printf, 2, 3)]] void hm_progress_line_show(struct hm_progress_line *line,
                                                         const char *format, ...);
/* Erases the line, which can then be shown again. */
void hm_progress_line_fini(struct hm_progress_line *line);
