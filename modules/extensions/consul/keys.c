/* Consul KV and session routes: request parsing and responses. key_request.c executes the
 * requests. */
#include "modules/extensions/consul/consul.h"
#include "modules/extensions/consul/key_request.h"
#include "modules/extensions/consul/registration.h"
#include <hivemind/system.h>

#include <sodium.h>
#include <stdlib.h>

#define DELAY_MS     15000u /* default LockDelay; a client may specify up to a minute */
#define DELAY_MS_MAX 60000u
#define TTL_MS_MIN   1000u
#define TTL_MS_MAX   86400000u
#define HEALTH       "serfHealth" /* the check that ties a session to its node */
#define CONFIRM_MS   5000u        /* how often a blocking query reconfirms the leader */

/* ---- the steps of a request ---- */

/* Queries the leader for the current version of the records. This also renews a session. */
static void query_leader(struct hm_http_call *call)
{
    struct hm_key_request *request = call->own;
    HM_LOCAL(hm_buf, question);
    bool renews = request->kind == HM_KEYS_READ;
    request->step = HM_KEYS_QUERIES_LEADER;
    request->queried_at = hm_now_ms();
    HM_LOCAL(hm_buf, clock);
    hm_consul_clock_encode(
        &(struct hm_consul_clock){.session = renews ? request->session : (struct hm_id){{0}}},
        &clock);
    hm_message_encode(
        &question, &HM_MSG(leader_query, .role = hm_name_of("http"), .body = hm_buf_view(&clock)));
    hm_http_query(
        call, &HM_MSG(log_query, .name = hm_name_of("events"), .data = hm_buf_view(&question)), 0);
}

static void run_request(struct hm_http_call *call)
{
    struct hm_key_request *request = call->own;
    request->step = HM_KEYS_RUNS;
    hm_http_run(call, hm_key_request_run);
}

static void handle_clock(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_key_request *request = call->own;
    struct hm_consul_clock clock;
    if (reply->answer.status != HM_NOT_FOUND && hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    }
    if (!hm_consul_clock_decode(reply->answer.data, NULL, &clock)) {
        hm_http_refuse(call, 503,
                       "keys and sessions are unavailable, because the leader has not loaded "
                       "module consul; install the module on all control nodes and restart them");
    } else {
        request->version = clock.version;
        request->time_ms = clock.time_ms;
        run_request(call);
    }
}

/* Waits for changes that this node lacks, or that the client waits for. */
static void wait_for_change(struct hm_http_call *call)
{
    struct hm_key_request *request = call->own;
    hm_ms now = hm_now_ms();
    hm_ms end = hm_min(request->until, request->queried_at + CONFIRM_MS);
    /* A client index above the keys' index may predate a restore. Respond soon, but not
     * immediately, in case the client retries with the same index. */
    if (request->found_index && request->found_index < request->index) {
        request->until = end;
    }
    if (now >= request->until && request->index) {
        request->index = 0; /* the wait has timed out: return the current state */
        query_leader(call);
    } else if (now >= request->until) {
        hm_http_refuse(call, 503, "this node has not received the latest changes yet; try again");
    } else if (request->index && hm_http_is_at_stream_limit(call->request)) {
        hm_http_refuse(call, 429, "too many blocking queries on this node; try again later");
    } else {
        request->step = HM_KEYS_WAITS;
        hm_http_await(call, &hm_consul_of(call)->keys_version, request->seen_version,
                      (uint32_t)(end > now ? end - now : 0));
    }
}

/* ---- answers ---- */

static void respond_text(struct hm_http_call *call, unsigned http_status, const char *text)
{
    struct hm_buf body = {0};
    hm_buf_append_text(&body, text);
    hm_http_respond_bytes(call, http_status, http_status == 200 ? "application/json" : "text/plain",
                          &body);
}

/* Appends a key as JSON. `Flags` is an unsigned 64-bit integer, which jansson cannot represent. */
static void put_key(struct hm_buf *out, const char *before, const struct hm_consul_record *record,
                    const struct hm_consul_key *key)
{
    const char *comma = out->size && out->data[out->size - 1] == '}' ? "," : "";
    char id[HM_ID_TEXT_BYTES + 4];
    bool is_locked = !hm_id_is_none(&key->session);
    json_auto_t *json =
        json_pack("{s:I, s:o, s:o, s:s*, s:I, s:I}", "LockIndex", (json_int_t)key->locks, "Key",
                  hm_json_text(record->key), "Value",
                  key->value.size ? hm_json_base64(key->value) : json_null(), "Session",
                  is_locked ? hm_consul_uuid(&key->session, id) : NULL, "CreateIndex",
                  (json_int_t)(key->created ? key->created : record->index), "ModifyIndex",
                  (json_int_t)record->index);
    hm_buf_printf(out, "%s%s{\"Flags\":%llu,", comma, before, (unsigned long long)key->flags);
    hm_json_append(json, JSON_COMPACT | JSON_EMBED, out);
    hm_buf_append_text(out, "}");
}

/* Adds a key to a list of names, up to the separator behind the prefix that was asked for. Keys are
 * sorted, so equal names follow each other. */
static void add_name(const struct hm_http_call *call, json_t *names, struct hm_bytes key)
{
    const struct hm_key_request *request = call->own;
    const char *separator = hm_consul_argument(call, "separator");
    const uint8_t *end = separator && *separator
                             ? memmem(key.data + request->key.size, key.size - request->key.size,
                                      separator, strlen(separator))
                             : NULL;
    if (end) {
        key.size = (size_t)(end - key.data) + strlen(separator);
    }
    json_t *name = hm_json_text(key);
    if (json_equal(name, json_array_get(names, json_array_size(names) - 1))) {
        json_decref(name);
    } else {
        json_array_append_new(names, name);
    }
}

static void respond_keys(struct hm_http_call *call, const struct hm_consul_list *list)
{
    bool raw = hm_consul_has_parameter(call, "raw");
    json_t *names = hm_consul_has_parameter(call, "keys") ? json_array() : NULL;
    struct hm_buf body = {0};
    struct hm_consul_key key;
    HM_EACH(list->records, list->records_count, record) {
        if (names) {
            add_name(call, names, record->key);
        } else if (hm_consul_key_decode(record->value, NULL, &key)) {
            if (raw) {
                hm_buf_append(&body, key.value.data, key.value.size);
            } else {
                put_key(&body, body.size ? "" : "[", record, &key);
            }
        }
    }
    if (list->records_count == 0) {
        json_decref(names);
        hm_http_refuse(call, 404, "key not found");
    } else if (names) {
        hm_http_respond(call, 200, names);
    } else {
        hm_buf_append_text(&body, raw ? "" : "]");
        hm_http_respond_bytes(call, 200, raw ? "application/octet-stream" : "application/json",
                              &body);
    }
}

/* Answers a transaction: with the keys of its operations, or with the one that failed. */
static void respond_transaction(struct hm_http_call *call, const struct hm_answer *answer)
{
    const struct hm_key_request *request = call->own;
    const struct hm_key_request *failed = &request->operations[request->failed];
    struct hm_buf body = {0};
    if (answer->status == HM_EXISTS) {
        hm_buf_printf(
            &body, "{\"Results\":null,\"Errors\":[{\"OpIndex\":%u,\"What\":\"%s failed%s%.*s\"}]}",
            request->failed, failed->verb, answer->reason.size ? ": " : "",
            HM_TEXT(answer->reason));
        hm_http_respond_bytes(call, 409, "application/json", &body);
        return;
    }
    hm_buf_append_text(&body, "{\"Errors\":null,\"Results\":[");
    HM_EACH(request->operations, request->operations_count, one) {
        bool reads = one->kind == HM_KEYS_READ;
        struct hm_consul_record record = {.key = one->key,
                                          .index = reads ? one->found_index : answer->index};
        one->value.value.size *= reads;
        if (one->kind == HM_KEYS_PUT || one->found_index) {
            put_key(&body, "{\"KV\":", &record, &one->value);
            hm_buf_append_text(&body, "}");
        }
    }
    hm_buf_append_text(&body, "]}");
    hm_http_respond_bytes(call, 200, "application/json", &body);
}

static json_t *session_json(const struct hm_consul_record *record,
                            const struct hm_consul_session *session)
{
    struct hm_id id = {{0}};
    char text[HM_ID_TEXT_BYTES + 4];
    char ttl[24] = "";
    bool is_bound = !hm_id_is_none(&session->node);
    (void)!hm_id_parse((const char *)record->key.data, record->key.size, &id);
    if (session->ttl_ms) {
        snprintf(ttl, sizeof ttl, "%.10gs", session->ttl_ms / 1e3);
    }
    json_t *checks = is_bound ? json_pack("[s]", HEALTH) : json_array();
    return json_pack("{s:s, s:o, s:s, s:I, s:s, s:s, s:O, s:o, s:I, s:I}", "ID",
                     hm_consul_uuid(&id, text), "Name", hm_json_text(session->name), "Node",
                     session->host.text, "LockDelay", (json_int_t)session->delay_ms * 1000000,
                     "Behavior", session->deletes ? "delete" : "release", "TTL", ttl, "Checks",
                     checks, "NodeChecks", checks, "CreateIndex", (json_int_t)record->index,
                     "ModifyIndex", (json_int_t)record->index);
}

static void respond_sessions(struct hm_http_call *call, const struct hm_consul_list *list)
{
    const struct hm_key_request *request = call->own;
    const char *node = hm_consul_argument(call, "node");
    struct hm_consul_session session;
    json_t *sessions = json_array();
    for (uint32_t i = 0; i < list->records_count; i++) {
        if (hm_consul_session_decode(list->records[i].value, NULL, &session) &&
            (!node || strcasecmp(node, session.host.text) == 0)) {
            json_array_append_new(sessions, session_json(&list->records[i], &session));
        }
    }
    if (json_array_size(sessions) == 0 && !hm_id_is_none(&request->session)) {
        json_decref(sessions);
        hm_http_refuse(call, 404, "session not found or expired; create a new session");
    } else {
        hm_http_respond(call, 200, sessions);
    }
}

static void respond_records(struct hm_http_call *call, struct hm_bytes data)
{
    const struct hm_key_request *request = call->own;
    struct hm_consul_list found = {0};
    (void)!hm_consul_list_decode(data, &call->arena, &found);
    call->resource_index = hm_max(request->found_index, 1);
    if (strcmp(request->scope, HM_SCOPE_KEYS) == 0) {
        respond_keys(call, &found);
    } else {
        respond_sessions(call, &found);
    }
}

static void handle_result(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_key_request *request = call->own;
    const struct hm_answer *answer = &reply->answer;
    char id[HM_ID_TEXT_BYTES + 4];
    /* Index 0 marks the reply to a retried write, which does not show whether the lock was
     * acquired. */
    bool is_unsure = request->lock == HM_KEYS_ACQUIRE && answer->index == 0;
    if (answer->status == HM_STALE) {
        wait_for_change(call);
    } else if (request->operations && (answer->status == HM_OK || answer->status == HM_EXISTS)) {
        respond_transaction(call, answer);
    } else if (answer->status == HM_EXISTS) {
        respond_text(call, 200, "false");
    } else if (answer->status == HM_NOT_FOUND) { /* clients match on this wording */
        respond_text(call, 500, "invalid session");
    } else if (answer->status == HM_CONFLICT ||
               (answer->status == HM_OK && (request->more || is_unsure))) {
        if (hm_now_ms() < request->until) {
            query_leader(call);
        } else {
            hm_http_refuse(call, 503, "too many concurrent updates to the same key; try again");
        }
    } else if (hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    } else if (request->kind == HM_KEYS_READ) {
        respond_records(call, answer->data);
    } else if (request->kind == HM_KEYS_CREATE) {
        hm_http_respond(call, 200, json_pack("{s:s}", "ID", hm_consul_uuid(&request->session, id)));
    } else {
        respond_text(call, 200, "true");
    }
}

static void handle_reply(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct hm_key_request *request = call->own;
    if (request->step == HM_KEYS_QUERIES_LEADER) {
        handle_clock(call, reply);
    } else if (request->step == HM_KEYS_RUNS) {
        handle_result(call, reply);
    } else if (hm_now_ms() < request->queried_at + CONFIRM_MS) {
        run_request(call);
    } else {
        query_leader(call);
    }
}

/* ---- request parsing ---- */

/* Returns a new request on the first call. Returns NULL on later calls, or after a rejection. */
static struct hm_key_request *begin_request(struct hm_http_call *call, const char *scope,
                                            const struct hm_message *reply)
{
    if (reply) {
        handle_reply(call, reply);
        return NULL;
    }
    struct hm_key_request *request = hm_arena_alloc(&call->arena, 1, sizeof *request);
    struct hm_consul_blocking blocking;
    request->scope = scope;
    if (!hm_consul_blocking_read(hm_consul_argument(call, "index"),
                                 hm_consul_argument(call, "wait"), &blocking)) {
        hm_http_refuse(call, 400,
                       "index must be a number, and wait must be a duration such as \"30s\"");
        return NULL;
    }
    request->index = blocking.index;
    request->until = hm_now_ms() + (request->index ? blocking.wait_ms : HM_HTTP_WAIT_MS);
    call->own = request;
    return request;
}

/* Reads the id of a session, a UUID, and makes it the key of its record. */
static bool read_session(struct hm_http_call *call, const char *text, struct hm_id *out)
{
    char *digits = hm_arena_alloc(&call->arena, HM_ID_TEXT_BYTES, 1);
    size_t size = 0;
    for (; *text && size < HM_ID_TEXT_BYTES - 1; text++) {
        digits[size] = *text;
        if (*text != '-') {
            size++;
        }
    }
    return !*text && hm_id_parse(digits, size, out) && !hm_id_is_none(out);
}

/* Session ids are public. Each id therefore starts with a hash of the creating token's scope,
 * and a scoped token can use, renew and destroy only sessions with its own hash. */
static void put_owner(const struct hm_http_grant *grant, struct hm_id *session)
{
    uint64_t owner = hm_hash(0, hm_bytes_of_text(grant->scope));
    memcpy(session->bytes, &owner, HM_KEYS_OWNER_DIGITS / 2);
}

/* Returns false after rejecting the request. */
static bool may_use(struct hm_http_call *call, const struct hm_id *session)
{
    struct hm_id own = *session;
    put_owner(call->grant, &own);
    if (!hm_http_grant_covers(call->grant, "") && !hm_id_equal(&own, session)) {
        hm_http_refuse(
            call, 403,
            "this session was created by a token with a different scope; create a new session");
    }
    return !call->request->replied;
}

/* Reads a number. False: the request was refused. */
static bool read_number(struct hm_http_call *call, const char *name, bool *is_present,
                        uint64_t *out)
{
    const char *text = hm_consul_argument(call, name);
    char *end = NULL;
    *is_present = text != NULL;
    *out = text ? strtoull(text, &end, 10) : 0;
    if (text && (*end || end == text || *text == '-')) {
        hm_http_refuse(call, 400, "%s must be a number", name);
        return false;
    }
    return true;
}

/* Parses `acquire` and `release`. Returns false after rejecting the request. */
static bool read_lock(struct hm_http_call *call, struct hm_key_request *request)
{
    const char *acquire = hm_consul_argument(call, "acquire");
    const char *release = hm_consul_argument(call, "release");
    if (acquire) {
        request->lock = HM_KEYS_ACQUIRE;
    } else if (release) {
        request->lock = HM_KEYS_RELEASE;
    }
    if (acquire && release) {
        hm_http_refuse(call, 400, "`acquire` and `release` cannot be combined");
        return false;
    }
    if (request->lock != HM_KEYS_PLAIN &&
        !read_session(call, acquire ? acquire : release, &request->session)) {
        respond_text(call, 500, "invalid session");
        return false;
    }
    return request->lock == HM_KEYS_PLAIN || may_use(call, &request->session);
}

/* Returns false after rejecting the request. */
static bool check_limits(struct hm_http_call *call, const struct hm_key_request *request)
{
    size_t size = request->value.value.size;
    if (request->key.size > HM_KEY_BYTES_MAX || (!request->key.size && !request->recurse)) {
        hm_http_refuse(call, 400, "a key must be 1 to %u bytes long", HM_KEY_BYTES_MAX);
    } else if (request->kind == HM_KEYS_PUT && size > HM_KEY_VALUE_BYTES_MAX) {
        hm_http_refuse(
            call, 413, /* Vault matches on this wording */
            "Value exceeds %u bytes and is too large (%zu bytes). Every control node and DNS "
            "server stores each value, so store large data elsewhere and save a reference here",
            HM_KEY_VALUE_BYTES_MAX, size);
    }
    return !call->request->replied;
}

static void serve_key(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_key_request *request = begin_request(call, HM_SCOPE_KEYS, reply);
    const char *method = call->route->method;
    bool has_flags;
    if (!request) {
        return;
    }
    if (strcmp(method, "PUT") == 0) {
        request->kind = HM_KEYS_PUT;
    } else if (strcmp(method, "DELETE") == 0) {
        request->kind = HM_KEYS_DELETE;
    } else {
        request->kind = HM_KEYS_READ;
    }
    request->key = hm_bytes_of_text(hm_conf_text(call->values, "key"));
    request->recurse =
        hm_consul_has_parameter(call, "recurse") || hm_consul_has_parameter(call, "keys");
    request->value = (struct hm_consul_key){.value = hm_buf_view(&call->request->body)};
    if (check_limits(call, request) && read_number(call, "cas", &request->has_cas, &request->cas) &&
        read_number(call, "flags", &has_flags, &request->value.flags) && read_lock(call, request)) {
        query_leader(call);
    }
}

/* The supported transaction verbs. Tree verbs are unsupported: write conditions apply to single
 * records, so a concurrently added key would be missed. */
static const struct hm_key_request operations[] = {
    {.verb = "set", .kind = HM_KEYS_PUT},
    {.verb = "cas", .kind = HM_KEYS_PUT, .has_cas = true},
    {.verb = "lock", .kind = HM_KEYS_PUT, .lock = HM_KEYS_ACQUIRE},
    {.verb = "unlock", .kind = HM_KEYS_PUT, .lock = HM_KEYS_RELEASE},
    {.verb = "delete", .kind = HM_KEYS_DELETE},
    {.verb = "delete-cas", .kind = HM_KEYS_DELETE, .has_cas = true},
    {.verb = "get", .kind = HM_KEYS_READ},
    {.verb = "check-index", .kind = HM_KEYS_READ, .has_cas = true},
    {.verb = "check-not-exists", .kind = HM_KEYS_READ, .has_cas = true},
    {.verb = "check-session", .kind = HM_KEYS_READ, .lock = HM_KEYS_RELEASE},
};

/* Reads {"Verb": "set", "Key": "app/a", "Value": "BASE64"}, or refuses the request. */
static void read_operation(struct hm_http_call *call, const json_t *json,
                           struct hm_key_request *out)
{
    struct hm_consul_refusal refusal = {0};
    const char *verb = hm_consul_text(json, "Verb", &refusal);
    const char *key = hm_consul_text(json, "Key", &refusal);
    const char *value = hm_consul_text(json, "Value", &refusal);
    const char *session = hm_consul_text(json, "Session", &refusal);
    const struct hm_key_request *found =
        HM_FIND(operations, HM_COUNT(operations), each, strcmp(each->verb, verb) == 0);
    const json_t *index = hm_consul_field(json, "Index");
    size_t size = strlen(value);
    uint8_t *bytes = hm_arena_alloc(&call->arena, size + HM_KEY_VALUE_BYTES_MAX, 1);
    if (found) {
        *out = *found;
    }
    bool has_valid_fields = found && !refusal.http_status && (!index || json_is_integer(index));
    bool is_decoded =
        has_valid_fields && sodium_base642bin(bytes, size, value, size, NULL, &size, NULL,
                                              sodium_base64_VARIANT_ORIGINAL) == 0;
    if (!is_decoded ||
        (out->lock != HM_KEYS_PLAIN && !read_session(call, session, &out->session))) {
        hm_http_refuse(call, 400,
                       "each operation must be {\"KV\": {\"Verb\": .., \"Key\": .., \"Value\": "
                       "BASE64, \"Session\": UUID, \"Index\": NUMBER}} with a supported verb (see "
                       "`hivemind help consul`)");
        return;
    }
    out->scope = HM_SCOPE_KEYS;
    out->key = hm_bytes_of_text(hm_arena_text(&call->arena, key, strlen(key)));
    out->cas = strcmp(verb, "check-not-exists") == 0 ? 0 : (uint64_t)json_integer_value(index);
    out->value = (struct hm_consul_key){.value = {bytes, size}};
    out->value.flags = (uint64_t)json_integer_value(hm_consul_field(json, "Flags"));
    if (check_limits(call, out) && out->lock != HM_KEYS_PLAIN) {
        (void)may_use(call, &out->session);
    }
}

/* PUT /v1/txn: takes a list of operations. */
static void serve_transaction(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_key_request *request = begin_request(call, HM_SCOPE_KEYS, reply);
    json_auto_t *body = request ? hm_consul_body(call) : NULL;
    size_t count = json_array_size(body);
    if (!body) {
        return;
    }
    if (!json_is_array(body) || count > HM_KEY_OPERATIONS_MAX ||
        call->request->body.size > HM_KEY_TRANSACTION_BYTES_MAX) {
        hm_http_refuse(
            call, 413,
            "transaction is invalid or too large: send a list of at most %u operations and %u KiB",
            HM_KEY_OPERATIONS_MAX, HM_KEY_TRANSACTION_BYTES_MAX >> 10);
    }
    request->kind = HM_KEYS_TRANSACT;
    request->operations = hm_arena_alloc(&call->arena, HM_KEY_OPERATIONS_MAX, sizeof *request);
    while (!call->request->replied && request->operations_count < count) {
        const json_t *item = json_array_get(body, request->operations_count);
        read_operation(call, hm_consul_field(item, "KV"),
                       &request->operations[request->operations_count++]);
    }
    if (!call->request->replied) {
        query_leader(call);
    }
}

/* PUT /v1/session/create: takes a body such as {"TTL": "15s", "Behavior": "delete"}, or none. */
static void create_session(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_consul_refusal refusal = {0};
    struct hm_key_request *request = begin_request(call, HM_SCOPE_KEY_SESSIONS, reply);
    if (!request) {
        return;
    }
    json_auto_t *body = call->request->body.size ? hm_consul_body(call) : json_object();
    if (!body) {
        return;
    }
    const char *behavior = hm_consul_text(body, "Behavior", &refusal);
    const char *name = hm_consul_text(body, "Name", &refusal);
    const char *host = hm_consul_text(body, "Node", &refusal);
    const json_t *checks = hm_consul_field(body, "NodeChecks");
    if (!checks) {
        checks = hm_consul_field(body, "Checks");
    }
    const char *check = json_string_value(json_array_get(checks, 0));
    uint32_t ttl_ms = hm_consul_time(body, "TTL", &refusal);
    uint32_t delay_ms =
        hm_consul_field(body, "LockDelay") ? hm_consul_time(body, "LockDelay", &refusal) : DELAY_MS;
    struct hm_name node;
    if (refusal.http_status) {
        hm_http_refuse(call, refusal.http_status, "%s", refusal.text);
    } else if (!json_is_object(body) || (checks && !json_is_array(checks))) {
        hm_http_refuse(call, 400,
                       "the request body must be a JSON object, and Checks must be a list");
    } else if (json_array_size(hm_consul_field(body, "ServiceChecks")) ||
               json_array_size(checks) != (check ? 1 : 0) ||
               (check && strcmp(check, HEALTH) != 0)) {
        hm_http_refuse(call, 501, "sessions support only the node check " HEALTH);
    } else if ((ttl_ms && (ttl_ms < TTL_MS_MIN || ttl_ms > TTL_MS_MAX)) ||
               delay_ms > DELAY_MS_MAX) {
        hm_http_refuse(call, 400,
                       "TTL must be between 1s and 24h, and LockDelay must be at most 60s");
    } else if (*behavior && strcmp(behavior, "release") != 0 && strcmp(behavior, "delete") != 0) {
        hm_http_refuse(call, 400, "Behavior must be release or delete");
    } else if (strlen(name) > HM_TAG_BYTES_MAX || !hm_utf8_is_plain(hm_bytes_of_text(name))) {
        hm_http_refuse(call, 400, "Name must be text of at most %u bytes", HM_TAG_BYTES_MAX);
    } else if (!hm_name_set(&node, host, strlen(host))) {
        hm_http_refuse(call, 400, "Node must be a name of at most %d bytes", HM_NAME_MAX);
    } else {
        randombytes_buf(request->session.bytes, sizeof request->session.bytes);
        put_owner(call->grant, &request->session);
        char *key = hm_arena_alloc(&call->arena, HM_ID_TEXT_BYTES, 1);
        request->kind = HM_KEYS_CREATE;
        request->key = hm_bytes_of_text(hm_id_format(&request->session, key));
        request->new_session = (struct hm_consul_session){
            .name = hm_bytes_of_text(hm_arena_text(&call->arena, name, strlen(name))),
            .host = node,
            .node = checks && !check ? (struct hm_id){{0}} : request->session,
            .ttl_ms = ttl_ms,
            .delay_ms = delay_ms,
            .deletes = strcmp(behavior, "delete") == 0};
        query_leader(call);
    }
}

/* Reads, renews or ends sessions: all, those of a node, or the one in the path. */
static void serve_sessions(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_key_request *request = begin_request(call, HM_SCOPE_KEY_SESSIONS, reply);
    const char *id = hm_consul_argument(call, "id");
    if (!request) {
        return;
    }
    request->kind = strstr(call->route->path, "/destroy/") ? HM_KEYS_DESTROY : HM_KEYS_READ;
    request->recurse = !id;
    if (id && !read_session(call, id, &request->session)) {
        hm_http_refuse(call, 400, "a session ID must be a UUID");
        return;
    }
    if (call->route->right > HM_HTTP_READ && !may_use(call, &request->session)) {
        return;
    }
    char *key = hm_arena_alloc(&call->arena, HM_ID_TEXT_BYTES, 1);
    request->key = hm_bytes_of_text(id ? hm_id_format(&request->session, key) : "");
    if (strstr(call->route->path, "/info/")) {
        request->session = (struct hm_id){{0}}; /* a plain read does not renew */
    }
    query_leader(call);
}

/* ---- the table ---- */

/* clang-format off */
#define HINT(word) {word, HM_CONF_TEXT, .help = "accepted and ignored"}
#define HINTS HM_CONSUL_DC, HINT("stale"), HINT("consistent"), HINT("cached"), HINT("pretty")
#define BLOCKS                                                           \
    {"index", HM_CONF_TEXT, .help = "X-Consul-Index of the previous response"}, \
    {"wait", HM_CONF_TEXT, .help = "how long to wait for a change"}
#define KEY_KEY {"key", HM_CONF_TEXT, .help = "key name; / has no special meaning"}
#define RECURSE_KEY {"recurse", HM_CONF_TEXT, .help = "apply to all keys with this prefix"}
#define CAS_KEY {"cas", HM_CONF_TEXT, .help = "apply only if the key has this ModifyIndex; 0 means only if the key does not exist"}
static const struct hm_conf_key read_keys[] = {
    KEY_KEY, RECURSE_KEY, BLOCKS, HINTS,
    {"keys", HM_CONF_TEXT, .help = "return only key names"},
    {"separator", HM_CONF_TEXT, .help = "list key names only up to this separator"},
    {"raw", HM_CONF_TEXT, .help = "return only the value"}};
static const struct hm_conf_key put_keys[] = {
    KEY_KEY, CAS_KEY, HINTS,
    {"flags", HM_CONF_TEXT, .help = "an opaque number to store with the key"},
    {"acquire", HM_CONF_TEXT, .help = "session that acquires the lock"},
    {"release", HM_CONF_TEXT, .help = "session that releases the lock"}};
static const struct hm_conf_key delete_keys[] = {KEY_KEY, CAS_KEY, RECURSE_KEY, HINTS};
static const struct hm_conf_key id_keys[] = {
    {"id", HM_CONF_TEXT, .min = 1, .help = "session ID"}, HINTS};
static const struct hm_conf_key node_keys[] = {
    {"node", HM_CONF_TEXT, .min = 1, .max = HM_NAME_MAX, .help = "node name"}, BLOCKS, HINTS};
static const struct hm_conf_key list_keys[] = {BLOCKS, HINTS};
static const struct hm_conf_key hints[] = {HINTS};
/* clang-format on */

#define ROUTE(verb, what, level, keys, handler, summary, response) \
    {.method = verb,                                               \
     .path = "/v1/" what,                                          \
     .right = level,                                               \
     .raw = level > HM_HTTP_READ,                                  \
     .help = summary,                                              \
     .parameters = {keys, HM_COUNT(keys), "Request parameters."},  \
     .handle = handler,                                            \
     .example = "-X " verb " $URL/v1/" what,                       \
     .answer = response,                                           \
     .is_unaudited = true}

const struct hm_http_route hm_consul_keys[] = {
    ROUTE("GET", "kv/{key}", HM_HTTP_READ, read_keys, serve_key,
          "read a key, or all keys with a prefix", "[]"),
    ROUTE("PUT", "kv/{key}", HM_HTTP_WRITE, put_keys, serve_key, "set a key to the request body",
          "true"),
    ROUTE("DELETE", "kv/{key}", HM_HTTP_WRITE, delete_keys, serve_key, "delete a key", "true"),
    {.method = "PUT",
     .path = "/v1/txn",
     .right = HM_HTTP_WRITE,
     .raw = true,
     .help = "modify several keys atomically",
     .parameters = {hints, HM_COUNT(hints), "Request parameters."},
     .handle = serve_transaction,
     .example = "-X PUT $URL/v1/txn",
     .answer = "{}"},
    ROUTE("PUT", "session/create", HM_HTTP_WRITE, hints, create_session, "create a session", "{}"),
    ROUTE("PUT", "session/renew/{id}", HM_HTTP_WRITE, id_keys, serve_sessions,
          "renew the TTL of a session", "[]"),
    ROUTE("PUT", "session/destroy/{id}", HM_HTTP_WRITE, id_keys, serve_sessions,
          "destroy a session and release its locks", "true"),
    ROUTE("GET", "session/info/{id}", HM_HTTP_READ, id_keys, serve_sessions, "get a session", "[]"),
    ROUTE("GET", "session/node/{node}", HM_HTTP_READ, node_keys, serve_sessions,
          "list the sessions of a node", "[]"),
    ROUTE("GET", "session/list", HM_HTTP_READ, list_keys, serve_sessions, "list all sessions",
          "[]"),
    {0},
};
