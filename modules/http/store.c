/* Routes for the datasets of the store role, equivalent to `hivemind store`. */
#include "modules/http/route_table.h"

#include "core/base/json_text.h"
#include "core/base/memory.h"
#include "core/show/store_json.h"
#include "core/wire/role_request.h"
#include "modules/http/api.h"

#define WAIT_MS           6000u
#define FOLLOW_MS         20000u
#define STORE_CHANGES_MAX 1024u

static void ask_store(struct hm_http_call *call, enum hm_store_ask number,
                      const struct hm_message *message)
{
    HM_LOCAL(hm_buf, body);
    if (message) {
        hm_message_encode(&body, message);
    }
    hm_http_ask_role(call, HM_STORE_ROLE, number, hm_buf_view(&body), WAIT_MS);
}

/* Responds with the role's JSON reply, or with its error. */
static void tell_answer(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_buf body = {0};
    if (!hm_http_refused(call, reply, HM_MSG_answer)) {
        hm_buf_append(&body, reply->answer.data.data, reply->answer.data.size);
        hm_http_respond_bytes(call, 200, "application/json", &body);
    }
}

static json_t *json_of(struct hm_bytes text)
{
    return json_loadb((const char *)text.data, text.size, 0, NULL);
}

static struct hm_bytes text_value(const struct hm_http_call *call, const char *name)
{
    const char *text = hm_conf_text(call->values, name);
    return hm_bytes_of_text(text ? text : "");
}

/* Is the request about one row? */
static bool has_key(const struct hm_http_call *call)
{
    return strstr(call->route->path, "{key}") != NULL;
}

/* ---- writing ---- */

/* May the client's token change this row? Its scope is DATASET/KEY. The key that an append will
 * have is not known yet: the scope has to be a prefix. */
static bool covers_row(struct hm_http_call *call, const struct hm_store_change *change)
{
    HM_LOCAL(hm_buf, subject);
    hm_buf_printf(&subject, "%s/%.*s%s", hm_conf_text(call->values, "dataset"),
                  HM_TEXT(change->key), change->what == HM_STORE_APPEND ? "*" : "");
    return hm_http_covers(call, hm_buf_text(&subject));
}

static void ask_to_write(struct hm_http_call *call, struct hm_store_change *changes, uint32_t count)
{
    if (HM_FIND(changes, count, change, !covers_row(call, change))) {
        return;
    }
    ask_store(call, HM_STORE_ASK_WRITE,
              &HM_MSG(store_write, .dataset = hm_name_of(hm_conf_text(call->values, "dataset")),
                      .copies = (uint8_t)hm_conf_integer(call->values, "acks"), .changes = changes,
                      .changes_count = count));
}

/* Responds to a write, with 202 if fewer replicas than requested have persisted it. */
static void tell_written(struct hm_http_call *call, const struct hm_message *reply, unsigned done)
{
    json_int_t copies = 0;
    json_int_t wanted = 0;
    if (!hm_http_refused(call, reply, HM_MSG_answer)) {
        json_t *json = json_of(reply->answer.data);
        (void)json_unpack(json, "{s:I, s:I}", "acks", &copies, "acks_required", &wanted);
        hm_http_respond(call, copies < wanted ? 202 : done, json);
    }
}

static void change_row(struct hm_http_call *call, const struct hm_message *reply)
{
    static const char *const methods[] = {"", "PUT", "PATCH", "DELETE", "POST"};
    struct hm_store_change change = {.what = HM_STORE_PUT,
                                     .key = text_value(call, "key"),
                                     .row = hm_buf_view(&call->request->body)};
    while (strcmp(methods[change.what], call->route->method) != 0) {
        change.what++;
    }
    if (reply) {
        tell_written(call, reply, change.what == HM_STORE_APPEND ? 201 : 200);
        return;
    }
    if (change.what != HM_STORE_DELETE) {
        change.for_ms = (uint64_t)hm_conf_duration(call->values, "ttl");
        change.by = text_value(call, "by");
        change.behind = text_value(call, "behind");
    }
    ask_to_write(call, &change, 1);
}

static void post_changes(struct hm_http_call *call, const struct hm_message *reply)
{
    json_error_t error;
    if (reply) {
        tell_written(call, reply, 200);
        return;
    }
    const struct hm_buf *body = &call->request->body;
    json_auto_t *all =
        json_loadb((const char *)body->data, body->size, JSON_REJECT_DUPLICATES, &error);
    size_t count = json_array_size(all);
    size_t good = 0;
    struct hm_store_change *changes = hm_arena_alloc(&call->arena, count, sizeof *changes);
    while (good < count &&
           hm_store_json_change(json_array_get(all, good), &call->arena, &changes[good])) {
        good++;
    }
    if (!all) {
        hm_http_refuse(call, 400, "invalid JSON at line %d, column %d: %s", error.line,
                       error.column, error.text);
    } else if (count == 0 || count > STORE_CHANGES_MAX) {
        hm_http_refuse(call, 400, "the request body must be a list of 1 to %u changes",
                       STORE_CHANGES_MAX);
    } else if (good < count) {
        hm_http_refuse(call, 400,
                       "change %zu is invalid; use {\"put\": KEY, \"row\": {..}}, {\"patch\": KEY, "
                       "..}, {\"append\": PREFIX, ..} or {\"delete\": KEY}",
                       good + 1);
    } else if (HM_FIND(changes, count, change, change->key.size > HM_WIRE_TEXT_BYTES_MAX)) {
        hm_http_refuse(call, 400, "a key is too long; see `hivemind help limits`");
    } else {
        ask_to_write(call, changes, (uint32_t)count);
    }
}

/* ---- reading ---- */

/* Builds the query for one row if the route has a key, and otherwise for a list. */
static struct hm_message message_to_read(const struct hm_http_call *call)
{
    const struct hm_conf_node *values = call->values;
    struct hm_message message =
        HM_MSG(store_read, .dataset = hm_name_of(hm_conf_text(values, "dataset")),
               .version = text_value(call, "version"), .single = has_key(call),
               .key = text_value(call, has_key(call) ? "key" : "prefix"));
    if (!has_key(call)) {
        message.store_read.by = text_value(call, "by");
        message.store_read.sql = text_value(call, "sql");
        message.store_read.since = text_value(call, "since");
        message.store_read.after = text_value(call, "after");
        message.store_read.before = text_value(call, "before");
        message.store_read.last = hm_conf_is_set(values, "last");
        message.store_read.most =
            (uint32_t)hm_conf_integer(values, message.store_read.last ? "last" : "first");
    }
    return message;
}

/* Answers with a field alone: bytes as they are, other values as JSON. */
static void tell_field(struct hm_http_call *call, struct hm_bytes data, const char *name)
{
    json_auto_t *json = json_of(data);
    json_t *value = json_object_get(json_object_get(json, "row"), name);
    struct hm_bytes file;
    struct hm_buf body = {0};
    if (!value) {
        hm_http_refuse(call, 404, "the row has no field %s", name);
    } else if (hm_store_json_file(value, &call->arena, &file)) {
        hm_buf_append(&body, file.data, file.size);
        hm_http_respond_bytes(call, 200, "application/octet-stream", &body);
    } else {
        hm_http_respond(call, 200, json_incref(value));
    }
}

/* ---- change streams ---- */

static void ask_changes(struct hm_http_feed *feed)
{
    struct hm_message message = HM_MSG(store_read, .dataset = feed->dataset,
                                       .since = hm_buf_view(&feed->version), .wait_ms = FOLLOW_MS);
    hm_http_ask_for(feed->api, HM_STORE_ROLE, HM_STORE_ASK_READ, &message, FOLLOW_MS,
                    hm_http_feed_reply, feed);
}

static void print_row(const json_t *item, struct hm_buf *out)
{
    hm_buf_append_text(out, "data: ");
    hm_json_append(item, JSON_COMPACT, out);
    hm_buf_append_text(out, "\n");
}

/* Adds a batch of changes to the feed. Only the last change carries the version, so a client
 * that resumes from it has seen the whole batch. */
static bool take_changes(struct hm_http_feed *feed, enum hm_status status, struct hm_bytes body)
{
    json_auto_t *json = json_of(body);
    const char *version = json_string_value(json_object_get(json, "version"));
    const json_t *rows = json_object_get(json, "rows");
    json_t *item;
    size_t i;
    feed->lost = status == HM_COMPACTED ? ++feed->round : feed->lost; /* the streams end */
    if (status != HM_OK || !version || strlen(version) > HM_WIRE_TEXT_BYTES_MAX) {
        return false;
    }
    json_array_foreach(rows, i, item) {
        struct hm_http_event event = {0};
        print_row(item, &event.frame);
        if (i + 1 == json_array_size(rows)) {
            hm_buf_printf(&event.frame, "id: %s\n", version);
        }
        hm_buf_append_text(&event.frame, "\n");
        hm_http_feed_add(feed, feed->next, &event);
    }
    hm_buf_set(&feed->version, hm_bytes_of_text(version));
    return true;
}

static struct hm_http_feed *find_feed(const struct hm_http_call *call)
{
    struct hm_name dataset = hm_name_of(hm_conf_text(call->values, "dataset"));
    return hm_http_feed_find(call->api, &dataset);
}

/* The state of a starting stream. It first sends the current rows, or the changes since the
 * client's last event, and then the feed from `next`, which may repeat some changes. */
struct beginning {
    uint64_t next;
    unsigned round; /* of the feed, when it had `next` */
    bool is_reset;
};

/* A single row is watched as a prefix list of length one: the row sorts first under its own key. */
static void ask_to_follow(struct hm_http_call *call, const char *since)
{
    const struct hm_http_feed *feed = find_feed(call);
    struct hm_message message = message_to_read(call);
    message.store_read.most = has_key(call) ? 1 : message.store_read.most;
    message.store_read.single = false;
    message.store_read.since = hm_bytes_of_text(since ? since : "");
    if (feed && !LIST_EMPTY(&feed->streams)) {
        message.store_read.version = hm_buf_view(&feed->version);
    }
    ask_store(call, HM_STORE_ASK_READ, &message);
}

static void begin_stream(struct hm_http_call *call)
{
    const char *last = hm_http_header(call->request, "Last-Event-ID");
    if (last && strlen(last) > HM_WIRE_TEXT_BYTES_MAX) {
        hm_http_refuse(call, 400, "Last-Event-ID is not a valid event ID");
        return;
    }
    const struct hm_http_feed *feed = find_feed(call);
    struct beginning *beginning = hm_arena_alloc(&call->arena, 1, sizeof *beginning);
    beginning->next = feed ? feed->next : 0;
    beginning->round = feed ? feed->round : 0;
    call->own = beginning;
    ask_to_follow(call, last || has_key(call) ? last : hm_conf_text(call->values, "since"));
}

/* Returns the prefix that a frame must have to match the stream's key or key prefix. */
static char *prefix_of(struct hm_http_call *call, struct hm_buf *out)
{
    struct hm_bytes key = text_value(call, has_key(call) ? "key" : "prefix");
    json_auto_t *text = json_stringn((const char *)key.data, key.size);
    key = hm_store_json_text(text, &call->arena);
    hm_buf_printf(out, "data: {\"key\":%.*s", (int)key.size - !has_key(call), /* a list: no quote */
                  (const char *)key.data);
    return hm_buf_text(out);
}

static void go_on_streaming(struct hm_http_call *call, const struct hm_message *reply)
{
    struct beginning *beginning = call->own;
    if (reply->answer.status == HM_COMPACTED && !beginning->is_reset) {
        beginning->is_reset = true;
        ask_to_follow(call, NULL);
        return;
    }
    if (hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    }
    HM_LOCAL(hm_buf, prefix);
    HM_LOCAL(hm_buf, text);
    struct hm_http_stream_filter filter = {.prefix = prefix_of(call, &prefix), .text = &text};
    json_t *item;
    size_t i;
    json_auto_t *json = json_of(reply->answer.data);
    const char *version = hm_json_text_at(json, "version");
    hm_buf_append_text(&text, beginning->is_reset ? "id:\nevent: reset\ndata: {}\n\n" : "");
    json_array_foreach(json_object_get(json, "rows"), i, item) {
        size_t before = text.size;
        print_row(item, &text);
        hm_buf_append_text(&text, "\n");
        if (strncmp((char *)text.data + before, filter.prefix, prefix.size) != 0) {
            text.size = before;
        }
    }
    if (!*version || strlen(version) > HM_WIRE_TEXT_BYTES_MAX) {
        hm_http_refuse(call, 500, "cannot decode the response of the store");
    } else if (json_is_true(json_object_get(json, "more"))) {
        hm_http_refuse(call, 413, "too many rows to stream; use a longer prefix, or last=N");
    } else {
        static const struct hm_http_feed_source source = {ask_changes, take_changes};
        struct hm_name dataset = hm_name_of(hm_conf_text(call->values, "dataset"));
        struct hm_http_feed *feed = hm_http_feed_of(call->api, &dataset, &source);
        if (!LIST_EMPTY(&feed->streams) && beginning->round != feed->round) {
            begin_stream(call); /* the feed has started meanwhile, possibly after these rows */
            return;
        }
        hm_buf_printf(&text, "id: %s\nevent: live\ndata: {}\n\n", version);
        if (LIST_EMPTY(&feed->streams)) { /* nobody has asked for changes meanwhile */
            feed->round++;
            feed->outdated = feed->asked;
            feed->caught_up = true;
            hm_buf_set(&feed->version, hm_bytes_of_text(version));
        }
        hm_http_feed_stream(feed, call, beginning->next, &filter);
    }
}

static void get_rows(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *accept = hm_http_header(call->request, "Accept");
    const char *field = has_key(call) ? hm_conf_text(call->values, "field") : NULL;
    if (accept && strstr(accept, "text/event-stream")) {
        if (reply) {
            go_on_streaming(call, reply);
        } else {
            begin_stream(call);
        }
    } else if (!reply) {
        struct hm_message message = message_to_read(call);
        ask_store(call, HM_STORE_ASK_READ, &message);
    } else if (field && reply->answer.status == HM_OK) {
        tell_field(call, reply->answer.data, field);
    } else {
        tell_answer(call, reply);
    }
}

static void get_datasets(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!reply) {
        ask_store(call, HM_STORE_ASK_STATUS, NULL);
    } else {
        tell_answer(call, reply);
    }
}

/* ---- the table ---- */

#define DATASET_KEY                                                                        \
    {                                                                                      \
        .name = "dataset", .type = HM_CONF_LABEL, .required = true, .help = "dataset name" \
    }
#define ROW_KEY                                                                       \
    {                                                                                 \
        .name = "key", .type = HM_CONF_TEXT, .required = true, .min = 1, .max = 1024, \
        .help = "row key"                                                             \
    }
#define VERSION_KEY                                                                             \
    {                                                                                           \
        .name = "version", .type = HM_CONF_TEXT, .absent = "none",                              \
        .help =                                                                                 \
            "`version` of an earlier response; wait until the replica has reached this version" \
    }

/* All writes use the first two keys; row writes also use the third. */
static const struct hm_conf_key write_keys[] = {
    DATASET_KEY,
    {"acks", HM_CONF_INTEGER, .min = 1, .max = 64,
     .absent = "2, or 1 if the dataset has one replica",
     .help = "number of replicas that must write the change to disk; the status is 202 if fewer "
             "replicas do so within one second"},
    ROW_KEY,
    {"ttl", HM_CONF_DURATION, .min = 1, .absent = "no expiry",
     .help = "time after which the row expires"},
    {"by", HM_CONF_TEXT, .absent = "none",
     .help = "sort field; it is set to a value that places the row after the row given in `behind` "
             "when you list rows with `?by=`"},
    {"behind", HM_CONF_TEXT, .absent = "the row is placed first",
     .help =
         "with `by`: key of the preceding row. Both keys must be equal up to their last colon"}};
static const struct hm_conf_key row_keys[] = {DATASET_KEY,
                                              ROW_KEY,
                                              VERSION_KEY,
                                              {"field", HM_CONF_TEXT, .absent = "the whole row",
                                               .help = "return only the raw value of this field"}};
static const struct hm_conf_key list_keys[] = {
    DATASET_KEY,
    VERSION_KEY,
    {"since", HM_CONF_TEXT, .absent = "all",
     .help = "`version` of an earlier response; return only rows changed since then, with null for "
             "deleted rows"},
    {"prefix", HM_CONF_TEXT, .absent = "all",
     .help = "return only rows whose keys have this prefix"},
    {"after", HM_CONF_TEXT, .absent = "all",
     .help = "return only rows after the row with this key"},
    {"before", HM_CONF_TEXT, .absent = "all",
     .help = "return only rows before the row with this key"},
    {"by", HM_CONF_TEXT, .absent = "sort by key", .help = "field to sort by"},
    {"sql", HM_CONF_TEXT, .absent = "none",
     .help = "run a SELECT over rows(key, row) for at most one second, instead of applying the "
             "other parameters; the response has `columns` and `rows`"},
    {"first", HM_CONF_INTEGER, .min = 1, .max = UINT32_MAX,
     .absent = "as many rows as fit in one response",
     .help = "return at most this many rows from the start"},
    {"last", HM_CONF_INTEGER, .min = 1, .max = UINT32_MAX,
     .absent = "rows are returned from the start",
     .help = "return at most this many rows from the end"}};

#define SAVED                                                                                   \
    "{\"key\": \"user:ann\", \"acks\": 2, \"acks_required\": 2, \"replicas\": 3, \"version\": " \
    "\"hgIO..\"}"

const struct hm_http_route hm_http_get_datasets = {
    .method = "GET",
    .path = "/store",
    .right = HM_HTTP_READ,
    .help = "list the datasets and the state of their replicas as seen by this node",
    .handle = get_datasets,
    .example = "$URL/store",
    .answer =
        "[{\"dataset\": \"blog\", \"replica_count\": 3, \"replicas\": [{\"node\": \"a\", "
        "\"state\": "
        "\"ready\", \"latest_write_ms\": 1767204000000, \"delay_ms\": 0, \"response_ms\": 0.2, "
        "\"errors\": 0.0, \"last_contact_ms\": 1767204000000, \"location\": \"52.5,13.4\"}]}]",
    .varying = "latest_write_ms delay_ms response_ms errors last_contact_ms location",
};

const struct hm_http_route hm_http_get_rows = {
    .method = "GET",
    .path = "/store/{dataset}",
    .right = HM_HTTP_READ,
    .help = "list rows in key order. `more` is true if the rows did not fit in one response. With "
            "`first` or `last`, request further pages until a page is empty. With `Accept: "
            "text/event-stream`, the response streams the current rows, then `event: live`, then "
            "each change",
    .parameters = {list_keys, HM_COUNT(list_keys), "Row selection."},
    .handle = get_rows,
    .varying = "row more",
    .example = "\"$URL/store/blog?prefix=user:&last=20\"",
    .answer = "{\"rows\": [{\"key\": \"user:ann\", \"row\": {\"name\": \"Ann\"}}], \"version\": "
              "\"hgIO..\"}",
};

const struct hm_http_route hm_http_post_changes = {
    .method = "POST",
    .path = "/store/{dataset}",
    .right = HM_HTTP_WRITE,
    .raw = true,
    .help = "apply several changes atomically. The body is a list of `{\"put\": KEY, \"row\": "
            "{..}}`, `patch`, `append` and `delete` operations",
    .parameters = {write_keys, 2, "The dataset."},
    .handle = post_changes,
    .example = "$URL/store/blog -d '[{\"put\": \"a\", \"row\": {\"x\": 1}}, {\"delete\": \"b\"}]'",
    .answer = "{\"acks\": 2, \"acks_required\": 2, \"replicas\": 3, \"version\": \"hgIO..\"}",
};

const struct hm_http_route hm_http_get_row = {
    .method = "GET",
    .path = "/store/{dataset}/{key}",
    .right = HM_HTTP_READ,
    .help = "get a row, or one field of a row",
    .parameters = {row_keys, HM_COUNT(row_keys), "The row."},
    .handle = get_rows,
    .varying = "row more",
    .example = "$URL/store/blog/user:ann",
    .answer = "{\"key\": \"user:ann\", \"row\": {\"name\": \"Ann\"}, \"version\": \"hgIO..\"}",
};

/* A route that changes a row. */
#define CHANGES_ROW(verb, key_count, about, says, curl, told)                                  \
    {                                                                                          \
        .method = verb, .path = "/store/{dataset}/{key}", .right = HM_HTTP_WRITE, .raw = true, \
        .help = says, .parameters = {write_keys, key_count, about}, .handle = change_row,      \
        .example = curl, .answer = told                                                        \
    }

const struct hm_http_route hm_http_put_row =
    CHANGES_ROW("PUT", HM_COUNT(write_keys), "The row.",
                "create or replace a row. The body is a JSON object. Status 202 means that fewer "
                "replicas than requested have saved the row",
                "-X PUT $URL/store/blog/user:ann -d '{\"name\": \"Ann\"}'", SAVED);
const struct hm_http_route hm_http_patch_row =
    CHANGES_ROW("PATCH", HM_COUNT(write_keys), "The row.",
                "update the given fields of a row; null removes a field",
                "-X PATCH $URL/store/blog/user:ann -d '{\"bio\": \"hi\"}'", SAVED);
const struct hm_http_route hm_http_post_row = CHANGES_ROW(
    "POST", HM_COUNT(write_keys), "The key prefix.",
    "append a row. The generated key begins with the given prefix and sorts after the existing "
    "keys",
    "$URL/store/blog/timeline: -d '{\"post\": \"x\"}'",
    "{\"key\": \"timeline:1M8M2GJRG0A31\", \"acks\": 2, \"acks_required\": 2, \"replicas\": 3, "
    "\"version\": \"hgIO..\"}");
const struct hm_http_route hm_http_delete_row = CHANGES_ROW(
    "DELETE", 3, "The row.", "delete a row", "-X DELETE $URL/store/blog/user:ann", SAVED);
