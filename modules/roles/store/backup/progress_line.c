#include "modules/roles/store/backup/progress_line.h"

#include <hivemind/system.h>

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

static constexpr hm_ms INTERVAL_MS = 200;
static constexpr size_t COLUMNS = 80; /* a line that wraps cannot be replaced */

/* `hivemind backup` captures standard error for the status of its unit. */
static void replace_line(const char *text)
{
    FILE *terminal = isatty(STDERR_FILENO) ? stderr : stdout;
    if (isatty(fileno(terminal))) {
        fprintf(terminal, "\033[K%s\r", text);
        fflush(terminal);
    }
}

void hm_progress_line_show(struct hm_progress_line *line, const char *format, ...)
{
    const hm_ms now = hm_now_ms();
    if (line->shown_at && now < line->shown_at + INTERVAL_MS) {
        return;
    }
    char text[COLUMNS];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    replace_line(text);
    line->shown_at = now;
}

void hm_progress_line_fini(struct hm_progress_line *line)
{
    if (line->shown_at) {
        replace_line("");
        line->shown_at = 0;
    }
}
