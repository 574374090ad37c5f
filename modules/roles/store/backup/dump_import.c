/* The store has no conditional write, so the import reads the keys of each batch just before it
 * writes the batch. A dump is sorted by key, so one range read covers the whole batch.
 *
 * The progress file records each batch before its write. After an interruption, the lines of that
 * batch are uncertain: a row that the dataset lacks was either never written, or was written and
 * then deleted by an application. The changes since the recorded version tell which. */
#include "modules/roles/store/backup/dump_import.h"
#include "modules/roles/store/backup/progress_line.h"
#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/cli/row_import.h"
#include "modules/roles/store/limits.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

/* What the dataset has under the key of a line. */
enum presence : uint8_t {
    ABSENT,
    PRESENT,
    PRESENT_AND_EQUAL, /* only for an uncertain line: the interrupted run has written the row */
};

/* A row is a first line, and any further lines with the same key: the parts of a large row, or its
 * deletion during the export. */
struct import {
    struct hm_import_batch batch; /* its rows have ascending keys */
    bool is_further_line[HM_IMPORT_BATCH_ROWS_MAX];
    enum presence presence[HM_IMPORT_BATCH_ROWS_MAX];
    struct hm_buf row_key;    /* the key of the latest row */
    uint64_t row_line;        /* the first line of that row */
    bool is_row_dropped;      /* that row is in no batch, because it has expired or was refused */
    bool owns_row;            /* the import has begun the last row of the previous batch */
    uint64_t uncertain_until; /* the last uncertain line */
    bool knows_deletions;     /* false once the store has failed to list its changes */
    struct hm_buf version;    /* of the latest read */
    struct hm_restore_progress *progress;
    struct hm_import_counts *counts;
};

static void import_fini(struct import *import)
{
    hm_import_batch_fini(&import->batch);
    hm_buf_fini(&import->row_key);
    hm_buf_fini(&import->version);
}

/* ---- what the dataset has ---- */

/* Returns a text that sorts just before a key that is not empty: the key without its last
 * character. */
static struct hm_bytes find_lower_bound(struct hm_bytes key)
{
    do {
        key.size--;
    } while (key.size && (key.data[key.size] & 0xc0) == 0x80);
    return key;
}

static bool is_equal_row(const struct hm_store_change *change, const json_t *row)
{
    json_auto_t *own = json_loadb((const char *)change->row.data, change->row.size, 0, nullptr);
    return json_equal(own, row);
}

/* Marks the lines whose keys are in a page of rows, and advances `*next` beyond these rows. */
static void mark_page(struct import *import, const json_t *rows, uint32_t *next)
{
    const struct hm_import_batch *batch = &import->batch;
    const json_t *item;
    size_t i;
    json_array_foreach(rows, i, item) {
        const struct hm_bytes key = hm_bytes_of_text(hm_json_text_at(item, "key"));
        for (; *next < batch->count && hm_bytes_compare(batch->changes[*next].key, key) <= 0;
             (*next)++) {
            const struct hm_store_change *change = &batch->changes[*next];
            if (hm_bytes_equal(change->key, key)) {
                const bool is_equal = batch->lines[*next] <= import->uncertain_until &&
                                      is_equal_row(change, json_object_get(item, "row"));
                import->presence[*next] = is_equal ? PRESENT_AND_EQUAL : PRESENT;
            }
        }
    }
}

static int read_presence(struct import *import)
{
    const struct hm_import_batch *batch = &import->batch;
    HM_LOCAL(hm_buf, after);
    HM_LOCAL(hm_buf, before);
    hm_buf_set(&after, find_lower_bound(batch->changes[0].key));
    hm_buf_set(&before, batch->changes[batch->count - 1].key);
    hm_buf_append_text(&before, "\x01"); /* the successor, because no key has a NUL byte */
    for (uint32_t i = 0; i < batch->count; i++) {
        import->presence[i] = ABSENT;
    }
    for (uint32_t next = 0; next < batch->count;) {
        json_auto_t *page = nullptr;
        struct hm_store_message message =
            HM_STORE_MSG(store_read, .dataset = batch->dataset, .after = hm_buf_view(&after),
                         .before = hm_buf_view(&before), .max_count = HM_STORE_READ_IN_PARTS);
        int code = hm_store_request_json(batch->cli, HM_STORE_REQUEST_READ, &message,
                                         HM_STORE_WAIT_MS, false, &page);
        if (code != 0) {
            return code;
        }
        const json_t *rows = json_object_get(page, "rows");
        hm_buf_set(&import->version, hm_bytes_of_text(hm_json_text_at(page, "version")));
        mark_page(import, rows, &next);
        if (!json_is_true(json_object_get(page, "more"))) {
            break;
        }
        const struct hm_bytes last = hm_bytes_of_text(
            hm_json_text_at(json_array_get(rows, json_array_size(rows) - 1), "key"));
        if (hm_bytes_compare(last, hm_buf_view(&after)) <= 0) {
            return hm_cli_error(batch->cli, HM_BAD_BYTES, "the node's rows are not in key order");
        }
        hm_buf_set(&after, last);
    }
    return 0;
}

/* Finds out whether the key of an uncertain line has changed since the interrupted run began to
 * write that line. Asks for each key alone, because all changes may exceed a response. */
static int query_change(struct import *import, uint32_t index, bool *has_changed)
{
    const struct hm_import_batch *batch = &import->batch;
    const struct hm_bytes key = batch->changes[index].key;
    const struct hm_bytes since = hm_buf_view(&import->progress->version);
    struct hm_cli_reply reply = {.status = HM_COMPACTED};
    json_auto_t *page = nullptr;
    if (since.size) {
        int code = hm_store_try_request(
            batch->cli, HM_STORE_REQUEST_READ,
            &HM_STORE_MSG(store_read, .dataset = batch->dataset, .key = key, .since = since),
            HM_STORE_WAIT_MS, &reply, &page);
        if (code != 0) {
            return code;
        }
    }
    if (reply.status == HM_COMPACTED || reply.status == HM_TOO_LARGE ||
        reply.status == HM_BAD_ARGUMENT) {
        /* Skipping these rows could lose them. */
        import->knows_deletions = false;
        return hm_cli_error(
            batch->cli, HM_OK,
            "warning: dataset %s no longer lists its changes since the interruption. "
            "If applications have deleted rows of lines %" PRIu64 " to %" PRIu64
            " of the dump meanwhile, these rows return",
            batch->dataset.text, batch->lines[index], import->uncertain_until);
    }
    if (reply.status != HM_OK) {
        return hm_cli_error(batch->cli, reply.status, "%s", hm_store_refusal_text(&reply));
    }
    const json_t *item;
    size_t i;
    json_array_foreach(json_object_get(page, "rows"), i, item) {
        *has_changed |= hm_text_is(key, hm_json_text_at(item, "key"));
    }
    return 0;
}

/* Removes the lines from the batch that would overwrite or revive a row of an application. */
static int filter_batch(struct import *import)
{
    struct hm_import_batch *batch = &import->batch;
    bool is_deleted[HM_IMPORT_BATCH_ROWS_MAX] = {};
    int code = read_presence(import);
    bool has_queried = false;
    for (uint32_t i = 0; i < batch->count && code == 0 && import->knows_deletions; i++) {
        if (batch->lines[i] <= import->uncertain_until && !import->is_further_line[i] &&
            import->presence[i] == ABSENT) {
            code = query_change(import, i, &is_deleted[i]);
            has_queried = true;
        }
    }
    if (code == 0 && has_queried) { /* the keys must be read just before the write */
        code = read_presence(import);
    }
    if (code != 0) {
        return code;
    }
    uint32_t kept = 0;
    bool is_row_in_batch = false;
    for (uint32_t i = 0; i < batch->count; i++) {
        bool is_written;
        if (import->is_further_line[i]) {
            import->owns_row &= is_row_in_batch || import->presence[i] != ABSENT;
            is_written = import->owns_row;
        } else {
            is_written = import->presence[i] == ABSENT && !is_deleted[i];
            is_row_in_batch = is_written;
            import->owns_row = is_written || import->presence[i] == PRESENT_AND_EQUAL;
            if (!is_written) {
                import->counts->skipped++;
            }
        }
        if (is_written) {
            batch->changes[kept] = batch->changes[i];
            batch->lines[kept++] = batch->lines[i];
        }
    }
    batch->count = kept;
    return 0;
}

/* ---- batches ---- */

static int report_progress_failure(const struct import *import, int error)
{
    return hm_cli_error(import->batch.cli, HM_IO, "cannot write %s: %s",
                        hm_buf_text(&import->progress->path), strerror(error));
}

static int write_batch(struct import *import, uint64_t finished)
{
    struct hm_import_batch *batch = &import->batch;
    struct hm_restore_progress *progress = import->progress;
    if (progress->finished ==
        progress->begun) { /* otherwise earlier lines still need the version */
        hm_buf_set(&progress->version, hm_buf_view(&import->version));
    }
    progress->begun = hm_max(progress->begun, batch->lines[batch->count - 1]);
    int error = hm_restore_progress_append(progress);
    if (error == 0) {
        error = hm_restore_progress_sync(progress);
    }
    if (error != 0) {
        return report_progress_failure(import, error);
    }
    int code = filter_batch(import);
    if (code == 0) {
        code = hm_import_batch_write(batch);
    }
    if (code != 0) {
        return code;
    }
    progress->finished = finished;
    progress->begun = hm_max(progress->begun, finished);
    error = hm_restore_progress_append(progress);
    return error ? report_progress_failure(import, error) : 0;
}

/* Writes the batch, which finishes the lines up to `finished`. Ctrl-C, a lost terminal and a
 * shutdown take effect afterwards, and so leave no uncertain batch. */
static int flush_batch(struct import *import, uint64_t finished)
{
    if (import->batch.count == 0) {
        return 0;
    }
    sigset_t deferred;
    sigset_t before;
    (void)sigemptyset(&deferred);
    (void)sigaddset(&deferred, SIGHUP);
    (void)sigaddset(&deferred, SIGINT);
    (void)sigaddset(&deferred, SIGTERM);
    (void)pthread_sigmask(SIG_BLOCK, &deferred, &before);
    int code = write_batch(import, finished);
    (void)pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return code;
}

/* ---- lines ---- */

static void refuse_line(struct import *import, uint64_t line, const char *cause)
{
    (void)hm_cli_error(import->batch.cli, HM_OK, "line %" PRIu64 " was refused: %s", line, cause);
    import->counts->refused++;
}

static int import_line(struct import *import, uint64_t line, struct hm_bytes text)
{
    struct hm_import_batch *batch = &import->batch;
    HM_LOCAL(hm_arena, arena);
    json_auto_t *json = json_loadb((const char *)text.data, text.size, 0, nullptr);
    struct hm_store_change change;
    if (!hm_import_parse(json, &arena, &change)) {
        refuse_line(import, line, "it does not have the form {\"put\": KEY, \"row\": {..}}");
        return 0;
    }
    if (change.key.size == 0 || change.key.size > HM_ROW_KEY_BYTES_MAX) {
        refuse_line(import, line, "its key is empty or too long");
        return 0;
    }
    const int order = hm_bytes_compare(change.key, hm_buf_view(&import->row_key));
    const bool is_further = order == 0 && change.what != HM_STORE_PUT;
    if (!is_further) {
        hm_buf_set(&import->row_key, change.key);
        import->row_line = line;
        import->is_row_dropped = false;
    }
    const bool is_ascending = is_further || order > 0;
    if (!is_ascending || !hm_import_batch_has_room(batch, text.size)) {
        /* Only whole rows are finished, so that a continued import begins with a first line. */
        int code = flush_batch(import, import->row_line - 1);
        if (code != 0) {
            return code;
        }
    }
    if (!import->is_row_dropped && hm_import_has_expired(json)) {
        import->is_row_dropped = true;
        if (!is_further) {
            import->counts->skipped++;
            return 0;
        }
        /* Without this part, the earlier parts would never expire. */
        change = (struct hm_store_change){.what = HM_STORE_DELETE, .key = change.key};
    } else if (import->is_row_dropped) {
        return 0;
    }
    import->is_further_line[batch->count] = is_further;
    hm_import_batch_add(batch, &change, line, text.size);
    return 0;
}

int hm_dump_import(struct hm_cli *cli, const struct hm_name *dataset, struct hm_dump *dump,
                   struct hm_restore_progress *progress, struct hm_bytes version,
                   struct hm_import_counts *counts)
{
    HM_AUTO(import_fini)
    struct import import = {
        .batch = {.cli = cli, .dataset = *dataset, .count_max = HM_IMPORT_BATCH_ROWS_MAX},
        .uncertain_until = progress->begun,
        .knows_deletions = true,
        .progress = progress,
        .counts = counts};
    HM_LOCAL(hm_progress_line, terminal);
    HM_LOCAL(hm_buf, text);
    *counts = (struct hm_import_counts){};
    hm_buf_set(&import.version, version);
    const uint64_t finished = progress->finished;
    uint64_t line = 0;
    int code = 0;
    while (code == 0 && hm_dump_read_line(dump, &text)) {
        struct hm_bytes content = {(const uint8_t *)hm_buf_text(&text), text.size};
        if (line++ == 0) {
            (void)hm_text_skip_mark(&content);
        }
        if (line > finished && strspn((const char *)content.data, " \t\r\n") < content.size) {
            code = import_line(&import, line, content);
        }
        if (import.batch.count == 1) {
            hm_progress_line_show(
                &terminal, "restoring dataset %s: %" PRIu64 " %%, %" PRIu64 " rows", dataset->text,
                dump->read_bytes * 100 / hm_max(dump->bytes, 1), import.batch.row_count);
        }
    }
    if (code == 0 && hm_dump_failure(dump)) {
        code = hm_cli_error(cli, HM_IO, "cannot read the dump of dataset %s: %s", dataset->text,
                            hm_dump_failure(dump));
    }
    if (code == 0) {
        code = flush_batch(&import, line);
    }
    counts->imported = import.batch.row_count;
    counts->refused += import.batch.refused_count;
    return code;
}
