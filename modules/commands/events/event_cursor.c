#include "modules/commands/events/event_cursor.h"

#include "core/io/machine/generated_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATE_BYTES_MAX (64 << 20)

bool hm_event_cursor_advance(struct hm_event_cursor *cursor, const struct hm_event *event)
{
    if (cursor->time_ms == 0 && event->index == cursor->index) {
        cursor->time_ms = event->time_ms;
    }
    if (event->index <= cursor->index) {
        /* Within one log, neither the epoch nor the time decreases. */
        bool is_later = cursor->time_ms && event->time_ms > cursor->time_ms;
        if (!is_later && event->epoch <= cursor->epoch) {
            return false;
        }
        hm_print_error(
            "events may have been missed: the log was restored or replaced after log index "
            "%llu. Continuing at log index %llu",
            (unsigned long long)cursor->index, (unsigned long long)event->index);
    } else if (cursor->index && event->index > cursor->index + 1) {
        hm_print_error(
            "missed the events from log index %llu to %llu: they are no longer retained. "
            "Run `hivemind doctor` to check the cluster",
            (unsigned long long)cursor->index + 1, (unsigned long long)event->index - 1);
    }
    *cursor = (struct hm_event_cursor){event->index, event->epoch, event->time_ms};
    return true;
}

bool hm_event_cursor_lock(const char *path)
{
    HM_LOCAL(hm_buf, lock_path);
    hm_buf_printf(&lock_path, "%s.lock", path);
    /* The descriptor stays open. The commands of --exec do not inherit this kind of lock. */
    int fd = open(hm_buf_text(&lock_path), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0 && lockf(fd, F_TLOCK, 0) != 0 && (errno == EACCES || errno == EAGAIN)) {
        hm_print_error("cannot use the state file %s: another `hivemind events` process is using "
                       "it. Stop that process, or choose another path",
                       path);
        close(fd);
        return false;
    }
    return true;
}

/* Returns a new reference, or NULL: a key without alerts can be absent. */
static json_t *take_value(const json_t *state, const char *key, json_type type)
{
    json_t *value = json_object_get(state, key);
    return value && json_typeof(value) == type ? json_incref(value) : NULL;
}

bool hm_event_cursor_load(const char *path, struct hm_event_cursor *cursor,
                          struct hm_saved_alerts *alerts)
{
    struct stat file;
    if (stat(path, &file) != 0 || access(path, R_OK) != 0) {
        if (errno == ENOENT) {
            return true;
        }
        hm_print_error("cannot read the state file %s: %s", path, strerror(errno));
        return false;
    }
    bool is_loadable = S_ISREG(file.st_mode) && file.st_size <= STATE_BYTES_MAX;
    if (is_loadable && file.st_size == 0) {
        return true;
    }
    json_auto_t *state = is_loadable ? json_load_file(path, 0, NULL) : NULL;
    json_int_t index;
    json_int_t epoch;
    json_int_t time_ms;
    bool is_complete = json_unpack(state, "{s:I, s:I, s:I}", "index", &index, "epoch", &epoch,
                                   "time_ms", &time_ms) == 0;
    if (!is_complete || index < 0 || time_ms < 0) {
        hm_print_error(
            "invalid state file %s: the file is corrupt, or was not written by `hivemind "
            "events`. Choose another path, or remove the corrupt file",
            path);
        return false;
    }
    *cursor = (struct hm_event_cursor){(uint64_t)index, (uint64_t)epoch, (uint64_t)time_ms};
    *alerts = (struct hm_saved_alerts){.failing = take_value(state, "failing", JSON_OBJECT),
                                       .problems = take_value(state, "problems", JSON_OBJECT),
                                       .queue = take_value(state, "queue", JSON_ARRAY)};
    return true;
}

enum hm_status hm_event_cursor_save(const char *path, const struct hm_event_cursor *cursor,
                                    const struct hm_saved_alerts *alerts, struct hm_buf *error)
{
    const struct hm_file_owner owner = {geteuid(), getegid(), 0600};
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, qualified_path); /* hm_file_write requires a directory */
    json_auto_t *state =
        json_pack("{s:I, s:I, s:I, s:O*, s:O*, s:O*}", "index", (json_int_t)cursor->index, "epoch",
                  (json_int_t)cursor->epoch, "time_ms", (json_int_t)cursor->time_ms, "failing",
                  alerts->failing, "problems", alerts->problems, "queue", alerts->queue);
    hm_json_append(state, JSON_COMPACT, &text);
    hm_put_u8(&text, '\n');
    hm_buf_printf(&qualified_path, "%s%s", strchr(path, '/') ? "" : "./", path);
    return hm_file_write(hm_buf_text(&qualified_path), hm_buf_view(&text), &owner, true, error);
}
