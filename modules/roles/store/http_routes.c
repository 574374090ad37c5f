/* The HTTP routes for datasets, equivalent to `hivemind store`. */
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/messages.h"

#include <hivemind/base.h>
#include <hivemind/http.h>
#include <hivemind/json.h>

#define WAIT_MS           6000u
#define STORE_CHANGES_MAX 1024u

static void put_message(const struct hm_store_message *request, struct hm_http_message *message)
{
    hm_store_encode(&message->body, request);
    message->wait_ms = WAIT_MS;
}

static json_t *parse_json(struct hm_bytes text)
{
    return json_loadb((const char *)text.data, text.size, 0, NULL);
}

static void put_json(const json_t *json, struct hm_http_output *output)
{
    hm_json_append(json, JSON_COMPACT, &output->body);
    hm_buf_append_text(&output->body, "\n");
}

/* Returns the value of a parameter, or an empty string if the parameter is absent. */
static struct hm_bytes get_text(const struct hm_http_input *input, const char *name)
{
    const char *text = hm_conf_text(input->parameters, name);
    return hm_bytes_of_text(text ? text : "");
}

/* Returns true if the request is about a single row. */
static bool has_key(const struct hm_http_input *input)
{
    return strstr(input->path->path, "{key}") != NULL;
}

/* ---- writing ---- */

/* The subject of a change is DATASET/KEY. The key of an append is not known yet, so the token's
 * scope must be a prefix. */
static void encode_write(const struct hm_http_input *input, struct hm_store_change *changes,
                         uint32_t count, struct hm_http_message *message)
{
    const char *dataset = hm_conf_text(input->parameters, "dataset");
    HM_EACH(changes, count, change) {
        hm_buf_printf(&message->subjects, "%s/%.*s%s", dataset, HM_TEXT(change->key),
                      change->what == HM_STORE_APPEND ? "*" : "");
        hm_buf_append(&message->subjects, "", 1);
    }
    put_message(&HM_STORE_MSG(store_write, .dataset = hm_name_of(dataset),
                              .copies = (uint8_t)hm_conf_integer(input->parameters, "acks"),
                              .changes = changes, .changes_count = count),
                message);
}

static bool encode_row_change(const struct hm_http_input *input, struct hm_http_message *message,
                              struct hm_buf *)
{
    static const char *const methods[] = {"", "PUT", "PATCH", "DELETE", "POST"};
    struct hm_store_change change = {
        .what = HM_STORE_PUT, .key = get_text(input, "key"), .row = input->body};
    while (strcmp(methods[change.what], input->path->method) != 0) {
        change.what++;
    }
    if (change.what != HM_STORE_DELETE) {
        change.for_ms = (uint64_t)hm_conf_duration(input->parameters, "ttl");
        change.by = get_text(input, "by");
    }
    if (change.by.size) { /* otherwise a client could send HM_STORE_MERGE */
        change.behind = get_text(input, "behind");
    }
    encode_write(input, &change, 1, message);
    return true;
}

static bool encode_changes(const struct hm_http_input *input, struct hm_http_message *message,
                           struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    json_error_t syntax;
    json_auto_t *list = json_loadb((const char *)input->body.data, input->body.size,
                                   JSON_REJECT_DUPLICATES, &syntax);
    size_t count = json_array_size(list);
    if (!list) {
        hm_buf_printf(error, "invalid JSON at line %d, column %d: %s", syntax.line, syntax.column,
                      syntax.text);
        return false;
    }
    if (count == 0 || count > STORE_CHANGES_MAX) {
        hm_buf_printf(error, "the request body must be a list of 1 to %u changes",
                      STORE_CHANGES_MAX);
        return false;
    }
    struct hm_store_change *changes = hm_arena_alloc(&arena, count, sizeof *changes);
    for (size_t i = 0; i < count; i++) {
        if (!hm_store_json_change(json_array_get(list, i), &arena, &changes[i])) {
            hm_buf_printf(error,
                          "change %zu is invalid; use {\"put\": KEY, \"row\": {..}}, {\"patch\": "
                          "KEY, ..}, {\"append\": PREFIX, ..} or {\"delete\": KEY}",
                          i + 1);
            return false;
        }
    }
    if (HM_FIND(changes, count, change, change->key.size > HM_WIRE_TEXT_BYTES_MAX)) {
        hm_buf_append_text(error, "a key is too long; see `hivemind help limits`");
        return false;
    }
    encode_write(input, changes, (uint32_t)count, message);
    return true;
}

/* The status is 202 if fewer replicas than requested have persisted the write. */
static void decode_write(const struct hm_http_input *input, struct hm_bytes reply,
                         struct hm_http_output *output)
{
    json_int_t acks = 0;
    json_int_t required = 0;
    json_auto_t *json = parse_json(reply);
    bool is_append = has_key(input) && strcmp(input->path->method, "POST") == 0;
    (void)json_unpack(json, "{s:I, s:I}", "acks", &acks, "acks_required", &required);
    if (acks < required) {
        output->status = 202;
    } else {
        output->status = is_append ? 201 : 200;
    }
    put_json(json, output);
}

/* ---- reading ---- */

static bool encode_status(const struct hm_http_input *, struct hm_http_message *message,
                          struct hm_buf *)
{
    message->wait_ms = WAIT_MS;
    return true;
}

/* Builds the query for one row if the route has a key, and otherwise for a list. */
static struct hm_store_message build_query(const struct hm_http_input *input)
{
    const struct hm_conf_node *values = input->parameters;
    struct hm_store_message query =
        HM_STORE_MSG(store_read, .dataset = hm_name_of(hm_conf_text(values, "dataset")),
                     .version = get_text(input, "version"), .single = has_key(input),
                     .key = get_text(input, has_key(input) ? "key" : "prefix"));
    if (!has_key(input)) {
        query.store_read.by = get_text(input, "by");
        query.store_read.sql = get_text(input, "sql");
        query.store_read.since = get_text(input, "since");
        query.store_read.after = get_text(input, "after");
        query.store_read.before = get_text(input, "before");
        query.store_read.last = hm_conf_is_set(values, "last");
        int64_t count = hm_conf_integer(values, query.store_read.last ? "last" : "first");
        query.store_read.max_count = hm_min((uint32_t)count, HM_STORE_READ_IN_PARTS - 1);
    }
    return query;
}

static bool encode_read(const struct hm_http_input *input, struct hm_http_message *message,
                        struct hm_buf *)
{
    struct hm_store_message query = build_query(input);
    put_message(&query, message);
    return true;
}

/* Responds with a single field: file content as raw bytes, other values as JSON. */
static void decode_field(struct hm_bytes reply, const char *name, struct hm_http_output *output)
{
    HM_LOCAL(hm_arena, arena);
    json_auto_t *json = parse_json(reply);
    json_t *value = json_object_get(json_object_get(json, "row"), name);
    struct hm_bytes file;
    if (!value) {
        output->status = 404;
        hm_buf_printf(&output->body, "the row has no field %s", name);
    } else if (hm_store_json_file(value, &arena, &file)) {
        output->type = "application/octet-stream";
        hm_buf_append(&output->body, file.data, file.size);
    } else {
        put_json(value, output);
    }
}

static void decode_read(const struct hm_http_input *input, struct hm_bytes reply,
                        struct hm_http_output *output)
{
    const char *field = has_key(input) ? hm_conf_text(input->parameters, "field") : NULL;
    if (field) {
        decode_field(reply, field, output);
    } else {
        output->type = "application/json"; /* the role's JSON is passed on unchanged */
        hm_buf_append(&output->body, reply.data, reply.size);
    }
}

/* ---- change streams ---- */

/* Appends the text with which the JSON of a row begins if the row has the requested key or key
 * prefix. */
static void put_filter(const struct hm_http_input *input, struct hm_buf *filter)
{
    struct hm_bytes key = get_text(input, has_key(input) ? "key" : "prefix");
    json_auto_t *text = json_stringn((const char *)key.data, key.size);
    hm_buf_append_text(filter, "{\"key\":");
    hm_json_append(text, JSON_COMPACT, filter);
    if (!has_key(input)) {
        filter->size--; /* a prefix has no closing quote */
    }
}

/* A single row is watched as a prefix list of length one: the row sorts first under its own key. */
static void encode_start(const struct hm_http_input *input, const struct hm_http_cursor *cursor,
                         struct hm_http_message *message, struct hm_buf *filter)
{
    struct hm_store_message query = build_query(input);
    query.store_read.single = false;
    if (has_key(input)) {
        query.store_read.max_count = 1;
    }
    if (cursor->since) {
        query.store_read.since = hm_bytes_of_text(cursor->since);
    }
    if (cursor->minimum.size) {
        query.store_read.version = cursor->minimum;
    }
    put_message(&query, message);
    put_filter(input, filter);
}

static void encode_poll(const struct hm_name *dataset, struct hm_bytes since,
                        struct hm_http_message *message)
{
    hm_store_encode(&message->body, &HM_STORE_MSG(store_read, .dataset = *dataset, .since = since,
                                                  .wait_ms = message->wait_ms));
}

static const struct hm_http_change_stream changes_stream = {"dataset", encode_start, encode_poll};

/* ---- the table ---- */

#define DATASET_KEY \
    {.name = "dataset", .type = HM_CONF_LABEL, .required = true, .help = "dataset name"}
#define ROW_KEY            \
    {.name = "key",        \
     .type = HM_CONF_TEXT, \
     .required = true,     \
     .min = 1,             \
     .max = 1024,          \
     .help = "row key"}
#define VERSION_KEY        \
    {.name = "version",    \
     .type = HM_CONF_TEXT, \
     .absent = "none",     \
     .help = "`version` of an earlier response; wait until the replica has reached this version"}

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

/* A route that changes a row. */
#define CHANGES_ROW(verb, key_count, about, summary, curl, reply) \
    {.method = verb,                                              \
     .path = "/store/{dataset}/{key}",                            \
     .number = HM_STORE_REQUEST_WRITE,                            \
     .permission = HM_HTTP_WRITE,                                 \
     .help = summary,                                             \
     .parameters = {write_keys, key_count, about},                \
     .example = curl,                                             \
     .response = reply,                                           \
     .has_raw_body = true,                                        \
     .is_unaudited = true,                                        \
     .encode = encode_row_change,                                 \
     .decode = decode_write}

static const struct hm_http_path paths[] = {
    {
        .method = "GET",
        .path = "/store",
        .permission = HM_HTTP_READ,
        .help = "list the datasets and the state of their replicas as seen by this node",
        .number = HM_STORE_REQUEST_STATUS,
        .encode = encode_status,
        .decode = decode_read,
        .example = "$URL/store",
        .response =
            "[{\"dataset\": \"blog\", \"replica_count\": 3, \"replicas\": [{\"node\": \"a\", "
            "\"state\": "
            "\"ready\", \"latest_write_ms\": 1767204000000, \"delay_ms\": 0, \"response_ms\": 0.2, "
            "\"errors\": 0.0, \"last_contact_ms\": 1767204000000, \"location\": \"52.5,13.4\"}]}]",
        .optional_keys = "latest_write_ms delay_ms response_ms errors last_contact_ms location",
    },
    {
        .method = "GET",
        .path = "/store/{dataset}",
        .permission = HM_HTTP_READ,
        .help =
            "list rows in key order. `more` is true if the rows did not fit in one response. With "
            "`first` or `last`, request further pages until a page is empty. With `Accept: "
            "text/event-stream`, the response streams the current rows, then `event: live`, then "
            "each change",
        .parameters = {list_keys, HM_COUNT(list_keys), "Row selection."},
        .number = HM_STORE_REQUEST_READ,
        .encode = encode_read,
        .decode = decode_read,
        .stream = &changes_stream,
        .returns_rows = true,
        .optional_keys = "row more",
        .example = "\"$URL/store/blog?prefix=user:&last=20\"",
        .response =
            "{\"rows\": [{\"key\": \"user:ann\", \"row\": {\"name\": \"Ann\"}}], \"version\": "
            "\"hgIO..\"}",
    },
    {
        .method = "POST",
        .path = "/store/{dataset}",
        .permission = HM_HTTP_WRITE,
        .has_raw_body = true,
        .is_unaudited = true,
        .help = "apply several changes atomically. The body is a list of `{\"put\": KEY, \"row\": "
                "{..}}`, `patch`, `append` and `delete` operations",
        .parameters = {write_keys, 2, "The dataset."},
        .number = HM_STORE_REQUEST_WRITE,
        .encode = encode_changes,
        .decode = decode_write,
        .example =
            "$URL/store/blog -d '[{\"put\": \"a\", \"row\": {\"x\": 1}}, {\"delete\": \"b\"}]'",
        .response = "{\"acks\": 2, \"acks_required\": 2, \"replicas\": 3, \"version\": \"hgIO..\"}",
    },
    {
        .method = "GET",
        .path = "/store/{dataset}/{key}",
        .permission = HM_HTTP_READ,
        .help = "get a row, or one field of a row",
        .parameters = {row_keys, HM_COUNT(row_keys), "The row."},
        .number = HM_STORE_REQUEST_READ,
        .encode = encode_read,
        .decode = decode_read,
        .stream = &changes_stream,
        .returns_rows = true,
        .optional_keys = "row more",
        .example = "$URL/store/blog/user:ann",
        .response =
            "{\"key\": \"user:ann\", \"row\": {\"name\": \"Ann\"}, \"version\": \"hgIO..\"}",
    },
    CHANGES_ROW("PUT", HM_COUNT(write_keys), "The row.",
                "create or replace a row. The body is a JSON object. Status 202 means that fewer "
                "replicas than requested have saved the row",
                "-X PUT $URL/store/blog/user:ann -d '{\"name\": \"Ann\"}'", SAVED),
    CHANGES_ROW("PATCH", HM_COUNT(write_keys), "The row.",
                "update the given fields of a row; null removes a field",
                "-X PATCH $URL/store/blog/user:ann -d '{\"bio\": \"hi\"}'", SAVED),
    CHANGES_ROW(
        "POST", HM_COUNT(write_keys), "The key prefix.",
        "append a row. The generated key begins with the given prefix and sorts after the existing "
        "keys",
        "$URL/store/blog/timeline: -d '{\"post\": \"x\"}'",
        "{\"key\": \"timeline:1M8M2GJRG0A31\", \"acks\": 2, \"acks_required\": 2, \"replicas\": 3, "
        "\"version\": \"hgIO..\"}"),
    CHANGES_ROW("DELETE", 3, "The row.", "delete a row", "-X DELETE $URL/store/blog/user:ann",
                SAVED),
    {0},
};

extern const struct hm_http_routes hm_store_http_routes;

const struct hm_http_routes hm_store_http_routes = {.abi = HM_ABI, .list = paths};
