#include "modules/roles/store/cli/row_listing.h"
#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/json_format.h"

#include <hivemind/base.h>

/* The maximum number of deleted cursor rows to skip while paginating. */
static constexpr size_t GONE_MAX = 9;

struct listing {
    struct hm_cli *cli;
    struct hm_name dataset;
    const struct hm_line_sink *sink;
    struct hm_buf lines; /* not yet passed to the sink */
    bool has_ended;      /* the sink accepts no more lines */
};

static void listing_fini(struct listing *listing)
{
    hm_buf_fini(&listing->lines);
}

/* Appends the line {VERB: KEY, "row": ROW}. `row` may be null. */
static void append_line(struct hm_buf *out, const char *verb, const json_t *key, const json_t *row)
{
    hm_buf_append_text(out, "{\"");
    hm_buf_append_text(out, verb);
    hm_buf_append_text(out, "\":");
    hm_json_append_escaped(key, JSON_COMPACT, out);
    if (row) {
        hm_buf_append_text(out, ",\"row\":");
        hm_json_append_escaped(row, JSON_COMPACT, out);
    }
    hm_buf_append_text(out, "}\n");
}

static void flush_lines(struct listing *listing, size_t row_count)
{
    const struct hm_line_sink *sink = listing->sink;
    if (sink && !listing->has_ended) {
        listing->has_ended = !sink->write(sink->context, hm_buf_view(&listing->lines), row_count);
    }
    hm_buf_clear(&listing->lines);
}

static void print_rows(struct listing *listing, const json_t *rows)
{
    const json_t *item;
    size_t i;
    json_array_foreach(rows, i, item) {
        const json_t *key = json_object_get(item, "key");
        const json_t *row = json_object_get(item, "row");
        if (!json_is_string(key) || !row) {
            continue; /* a forged response */
        }
        if (!listing->sink) {
            HM_LOCAL(hm_arena, arena);
            hm_cli_cell(listing->cli, "%s", json_string_value(key));
            hm_cli_cell(listing->cli, "%s", hm_store_json_text(row, &arena).data);
            hm_store_print_json(listing->cli, item);
        } else if (json_is_null(row)) {
            append_line(&listing->lines, "delete", key, nullptr);
        } else {
            append_line(&listing->lines, "put", key, row);
        }
    }
    flush_lines(listing, json_array_size(rows));
}

/* Prints the remaining parts of the last row of the response `list`. */
static int export_parts(struct listing *listing, const json_t *list)
{
    const json_t *rows = json_object_get(list, "rows");
    const json_t *key = json_object_get(json_array_get(rows, json_array_size(rows) - 1), "key");
    HM_LOCAL(hm_buf, after);
    hm_buf_append_text(&after, hm_json_text_at(list, "after_field"));
    while (after.size && json_is_string(key) && listing->sink && !listing->has_ended) {
        json_auto_t *part = nullptr;
        struct hm_store_message message = HM_STORE_MSG(
            store_read, .dataset = listing->dataset, .single = true,
            .key = hm_bytes_of_text(json_string_value(key)), .after = hm_buf_view(&after));
        int code = hm_store_request_json(listing->cli, HM_STORE_REQUEST_READ, &message,
                                         HM_STORE_WAIT_MS, false, &part);
        if (code == hm_status_exit_code(HM_NOT_FOUND)) { /* the row was deleted meanwhile */
            append_line(&listing->lines, "delete", key, nullptr);
            flush_lines(listing, 0);
            return 0;
        }
        if (code != 0) {
            return code;
        }
        append_line(&listing->lines, HM_STORE_MERGE, key, json_object_get(part, "row"));
        flush_lines(listing, 0);
        hm_buf_set(&after, hm_bytes_of_text(hm_json_text_at(part, "after_field")));
    }
    return 0;
}

/* With --last, the pages arrive in reverse order and are printed at the end. */
int hm_store_list_rows(struct hm_cli *cli, struct hm_store_read *read,
                       const struct hm_line_sink *sink, struct hm_buf *version)
{
    HM_AUTO(listing_fini)
    struct listing listing = {.cli = cli, .dataset = read->dataset, .sink = sink};
    struct hm_store_message message = {.kind = HM_KIND_store_read};
    json_auto_t *last = json_array();
    json_auto_t *page = nullptr; /* rows of the previous response */
    size_t gone = 0;             /* cursor rows of `page` that were deleted */
    json_t *rows;
    size_t i;
    bool more = true;
    int code = 0;
    for (bool is_first = true; more; is_first = false) {
        json_auto_t *json = nullptr;
        size_t count = json_array_size(page);
        const json_t *edge = json_array_get(page, read->last ? gone : count - 1 - gone);
        *(read->last ? &read->before : &read->after) =
            hm_bytes_of_text(hm_json_text_at(edge, "key"));
        message.store_read = *read;
        code = hm_store_request_json(cli, HM_STORE_REQUEST_READ, &message,
                                     read->wait_ms + HM_STORE_WAIT_MS, false, &json);
        if (code == hm_status_exit_code(HM_NOT_FOUND) && ++gone < hm_min(count, GONE_MAX)) {
            continue; /* the cursor row was deleted; try its neighbor */
        }
        if (code != 0) {
            break;
        }
        rows = json_object_get(json, "rows");
        count = json_array_size(rows);
        if (read->last) {
            json_array_insert(last, 0, rows);
            read->max_count -= (uint32_t)count;
        } else {
            print_rows(&listing, rows);
            code = export_parts(&listing, json);
        }
        if (is_first) {
            hm_buf_set(version, hm_bytes_of_text(hm_json_text_at(json, "version")));
        }
        json_decref(page);
        page = json_incref(rows);
        gone = 0;
        more = code == 0 && json_is_true(json_object_get(json, "more")) && !listing.has_ended;
    }
    json_array_foreach(last, i, rows) {
        print_rows(&listing, rows);
    }
    return code;
}
