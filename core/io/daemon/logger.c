#include "core/io/daemon/logger.h"

#include "core/base/log_fields.h"
#include "core/base/utf8.h"
#include "core/io/os/journald.h"

#include <hivemind/system.h>

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

/* A repeated line is counted for this long, then written with `repeated=N`. */
#define REPEAT_MS 10000u

static const char *const level_names[] = {"error", "warn", "info", "debug"};
static const enum hm_priority priorities[] = {HM_PRIORITY_ERROR, HM_PRIORITY_WARNING,
                                              HM_PRIORITY_INFO, HM_PRIORITY_DEBUG};

/* Writes a line to standard error, or returns false if that would block: a node must not wait
 * for a slow or stopped reader. A writable pipe has enough space for a line. */
static bool write_stderr(void *, struct hm_bytes line)
{
    struct pollfd room = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&room, 1, 0) == 0) {
        return false;
    }
    while (line.size > 0) {
        ssize_t done = write(STDERR_FILENO, line.data, line.size);
        if (done <= 0 && errno != EINTR) {
            return errno != EAGAIN; /* another error: the reader is gone, and the line is dropped */
        }
        line.data += done > 0 ? done : 0;
        line.size -= done > 0 ? (size_t)done : 0;
    }
    return true;
}

static uint64_t system_wall_ms(void *)
{
    return hm_wall_ms();
}

void hm_log_init(struct hm_log *log, enum hm_log_level level)
{
    *log = (struct hm_log){.level = level,
                           .write = write_stderr,
                           .wall_ms = system_wall_ms,
                           .marks = hm_journald_reads_stderr()};
}

static void put_priority(const struct hm_log *log, enum hm_log_level level, struct hm_buf *line)
{
    if (log->marks) {
        hm_buf_printf(line, "<%d>", priorities[level]);
    }
}

/* Logs the number of lost lines. Returns false if that write would block too. */
static bool report_lost(struct hm_log *log, const char *time)
{
    HM_LOCAL(hm_buf, line);
    put_priority(log, HM_LOG_WARN, &line);
    hm_buf_printf(&line, "ts=%s level=warn msg=\"log lines lost\" lines=%" PRIu64, time, log->lost);
    hm_buf_append_text(&line, " reason=\"the log reader was too slow\"\n");
    return log->write(log->context, hm_buf_view(&line));
}

/* Writes the line in `last`, with the number of repetitions if there were any. */
static void put_last(struct hm_log *log, uint64_t now, uint64_t repeated)
{
    HM_LOCAL(hm_buf, line);
    char time[HM_TIME_TEXT_BYTES];
    put_priority(log, log->last_level, &line);
    hm_buf_printf(&line, "ts=%s ", hm_time_format(now, time));
    hm_buf_append(&line, log->last.data, log->last.size);
    if (repeated > 0) {
        hm_buf_printf(&line, " repeated=%" PRIu64, repeated);
    }
    hm_put_u8(&line, '\n');
    if (log->lost > 0 && report_lost(log, time)) {
        log->lost = 0;
    }
    if (log->lost > 0 || !log->write(log->context, hm_buf_view(&line))) {
        log->lost++;
    }
    log->last_ms = now;
    log->repeated = 0;
}

/* Appends the first character of `text` in printable form, and removes it from `text`. */
static void put_character(struct hm_buf *out, struct hm_bytes *text)
{
    size_t size = hm_utf8_printable_size(*text);
    if (size > 0) {
        hm_buf_append(out, text->data, size);
    } else {
        hm_buf_printf(out, "\\x%02x", text->data[0]);
        size = 1;
    }
    text->data += size;
    text->size -= size;
}

void hm_log_line(struct hm_log *log, enum hm_log_level level, struct hm_bytes rest)
{
    if (level > log->level) {
        return;
    }
    struct hm_buf line = {0};
    uint64_t now = log->wall_ms(log->context);
    hm_buf_printf(&line, "level=%s ", level_names[level]);
    while (rest.size > 0) {
        put_character(&line, &rest);
    }
    if (hm_bytes_equal(hm_buf_view(&line), hm_buf_view(&log->last))) {
        hm_buf_fini(&line);
        log->repeated++;
        if (now - log->last_ms >= REPEAT_MS) {
            put_last(log, now, log->repeated);
        }
        return;
    }
    hm_log_flush(log);
    hm_buf_fini(&log->last);
    log->last = line;
    log->last_level = level;
    put_last(log, now, 0);
}

[[gnu::format(printf, 2, 3)]] static void put_fields(struct hm_buf *out, const char *format, ...)
{
    HM_LOG_FIELDS(out, format);
}

void hm_log_event(struct hm_log *log, enum hm_log_level level, const char *msg, const char *format,
                  ...)
{
    HM_LOCAL(hm_buf, pairs);
    HM_LOG_FIELDS(&pairs, format);
    HM_LOCAL(hm_buf, rest);
    put_fields(&rest, "msg=%s", msg);
    if (pairs.size > 0) {
        hm_buf_printf(&rest, " %s", hm_buf_text(&pairs));
    }
    hm_log_line(log, level, hm_buf_view(&rest));
}

void hm_log_flush(struct hm_log *log)
{
    if (log->repeated > 0) {
        put_last(log, log->wall_ms(log->context), log->repeated);
    }
}

void hm_log_fini(struct hm_log *log)
{
    hm_log_flush(log);
    hm_buf_fini(&log->last);
}
