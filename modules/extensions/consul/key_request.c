#include "modules/extensions/consul/key_request.h"

#include "modules/extensions/consul/consul.h"

/* All that the functions of one run need. */
struct run {
    const struct hm_records *records;
    struct hm_key_request *request;
    const struct hm_http_grant *grant;
    struct hm_arena *arena;
    struct hm_request_write write;
    struct hm_buf *output;
    bool is_summed; /* `bytes` and `count`, the totals of all keys, have been computed */
    size_t bytes;
    size_t count;
};

static enum hm_status reject_request(struct run *run, enum hm_status status, const char *reason)
{
    hm_buf_append_text(run->output, reason);
    return status;
}

/* Returns the range of records that the request addresses. */
static struct hm_range find_addressed(const struct run *run)
{
    const struct hm_key_request *request = run->request;
    struct hm_name scope = hm_name_of(request->scope);
    size_t end = hm_records_after(run->records, &scope, request->key);
    struct hm_range range = {
        end - (hm_records_of(run->records, request->scope, request->key) != NULL), end};
    size_t last = request->recurse ? hm_records_range(run->records, request->scope).end : end;
    while (range.end < last &&
           hm_bytes_has_prefix(run->records->items[range.end]->key, request->key)) {
        range.end++;
    }
    return range;
}

static enum hm_status read_records(struct run *run, uint64_t deletion_index)
{
    struct hm_key_request *request = run->request;
    struct hm_range range = find_addressed(run);
    size_t count = hm_min(range.end - range.first, HM_KEYS_MAX);
    struct hm_consul_record *records = hm_arena_alloc(run->arena, count, sizeof *records);
    request->found_index = 0;
    for (size_t i = 0; i < count; i++) {
        const struct hm_record *record = run->records->items[range.first + i];
        records[i] = (struct hm_consul_record){record->key, record->value, record->index};
        request->found_index = hm_max(request->found_index, records[i].index);
    }
    /* Clients compare the index of an answer with the ModifyIndex of a key. */
    if (request->recurse || count == 0) {
        request->found_index = hm_max(request->found_index, deletion_index);
    }
    if (request->index && request->found_index <= request->index) {
        request->seen_version = hm_consul_keys_version(run->records);
        return HM_STALE;
    }
    hm_consul_list_encode(&(struct hm_consul_list){records, (uint32_t)count}, run->output);
    return HM_OK;
}

static bool grant_covers(const struct run *run, struct hm_bytes key)
{
    char text[HM_KEY_BYTES_MAX + 1];
    snprintf(text, sizeof text, "%.*s", HM_TEXT(key));
    return hm_http_grant_covers(run->grant, text);
}

/* Returns a key's weight toward the quota. Keys in a scoped token's scope count twice, so that
 * the token can fill only half of the remaining space. */
static size_t weight_of(const struct run *run, struct hm_bytes key)
{
    return !hm_http_grant_covers(run->grant, "") && grant_covers(run, key) ? 2 : 1;
}

/* Returns true if a value of `size` fits, replacing `old` or as a new key. The totals are
 * computed once per transaction, because that is slow. */
static bool has_capacity(struct run *run, const struct hm_record *old, size_t size)
{
    struct hm_range keys = hm_records_range(run->records, HM_SCOPE_KEYS);
    struct hm_range delays = hm_records_range(run->records, HM_SCOPE_KEY_DELAYS);
    for (size_t i = keys.first; i < keys.end && !run->is_summed; i++) {
        const struct hm_record *record = run->records->items[i];
        size_t times = weight_of(run, record->key);
        run->bytes += times * (record->key.size + record->value.size);
        run->count += times;
    }
    run->is_summed = true;
    size_t bytes = run->bytes + size + run->request->key.size;
    size_t count = run->count + delays.end - delays.first;
    /* Account for the earlier changes of this transaction. */
    HM_EACH(run->write.changes, run->write.changes_count, each) {
        const struct hm_record *before = hm_records_of(run->records, HM_SCOPE_KEYS, each->key);
        size_t times = before ? weight_of(run, each->key) : 0;
        bytes += each->value.size;
        bytes -= before ? times * (before->key.size + before->value.size) : 0;
        count += each->present;
        count -= times;
    }
    bytes -= old ? weight_of(run, old->key) * (old->key.size + old->value.size) : 0;
    return old ? size <= old->value.size || bytes <= HM_KEYS_BYTES_MAX
               : bytes <= HM_KEYS_BYTES_MAX && count < HM_KEYS_MAX;
}

/* Takes the lock for the session, if it is free. */
static enum hm_status acquire_lock(struct run *run, const struct hm_consul_key *before,
                                   struct hm_consul_key *value)
{
    const struct hm_key_request *request = run->request;
    char *id = hm_arena_alloc(run->arena, HM_ID_TEXT_BYTES, 1);
    struct hm_bytes session = hm_bytes_of_text(hm_id_format(&request->session, id));
    const struct hm_record *delayed =
        hm_records_of(run->records, HM_SCOPE_KEY_DELAYS, request->key);
    struct hm_consul_delay delay = {0};
    if (!hm_records_of(run->records, HM_SCOPE_KEY_SESSIONS, session)) {
        return reject_request(run, HM_NOT_FOUND, "invalid session");
    }
    hm_write_require(run->records, HM_SCOPE_KEY_SESSIONS, session, &run->write);
    if (hm_id_equal(&before->session, &request->session)) {
        return HM_OK;
    }
    if (delayed) {
        (void)!hm_consul_delay_decode(delayed->value, NULL, &delay);
    }
    if (!hm_id_is_none(&before->session) || delay.until_ms > request->time_ms) {
        return HM_EXISTS;
    }
    hm_write_require(run->records, HM_SCOPE_KEY_DELAYS, request->key, &run->write);
    value->session = request->session;
    value->locks++;
    return HM_OK;
}

static enum hm_status put_key(struct run *run)
{
    struct hm_key_request *request = run->request;
    const struct hm_record *old = hm_records_of(run->records, HM_SCOPE_KEYS, request->key);
    struct hm_consul_key before = {0};
    struct hm_consul_key *value = &request->value;
    enum hm_status status = HM_OK;
    value->created = 0;
    if (old) {
        (void)!hm_consul_key_decode(old->value, NULL, &before);
        value->created = before.created ? before.created : old->index;
    }
    value->session = before.session;
    value->locks = before.locks;
    if (request->has_cas && (old ? old->index : 0) != request->cas) {
        return HM_EXISTS;
    }
    if (request->lock == HM_KEYS_RELEASE) {
        status = hm_id_equal(&value->session, &request->session) ? HM_OK : HM_EXISTS;
        value->session = (struct hm_id){{0}};
    } else if (request->lock == HM_KEYS_ACQUIRE) {
        status = acquire_lock(run, &before, value);
    }
    if (status == HM_OK && !has_capacity(run, old, value->value.size)) {
        return reject_request(
            run, HM_FULL,
            "limit reached for the number or total size of keys in the cluster or in "
            "this token's scope; delete unused keys (see `hivemind help limits`)");
    }
    hm_consul_keys_change(run->records, request->key, &request->value, run->arena, &run->write);
    return status;
}

static enum hm_status delete_keys(struct run *run)
{
    struct hm_key_request *request = run->request;
    struct hm_range range = find_addressed(run);
    const struct hm_record *old = hm_records_of(run->records, HM_SCOPE_KEYS, request->key);
    if (request->has_cas && (old ? old->index : 0) != request->cas) {
        return HM_EXISTS;
    }
    for (size_t i = range.first; i < range.end && !request->more; i++) {
        request->more = run->write.changes_count == HM_WRITE_CHANGES_MAX;
        if (!request->more) {
            hm_consul_keys_change(run->records, run->records->items[i]->key, NULL, run->arena,
                                  &run->write);
        }
    }
    return HM_OK;
}

static enum hm_status create_session(struct hm_module_ctx *ctx, struct run *run)
{
    struct hm_key_request *request = run->request;
    struct hm_consul_session *session = &request->new_session;
    struct hm_range all = hm_records_range(run->records, HM_SCOPE_KEY_SESSIONS);
    if (session->host.size && !hm_name_equal_nocase(&session->host, hm_module_name(ctx))) {
        return reject_request(
            run, HM_BAD_ARGUMENT,
            "a session can be created only for the node that receives the request");
    }
    size_t count = all.end - all.first;
    /* A scoped token's own sessions count twice, as its keys do. */
    if (!hm_http_grant_covers(run->grant, "")) {
        count += HM_SUM(run->records->items + all.first, count, one,
                        memcmp((*one)->key.data, request->key.data, HM_KEYS_OWNER_DIGITS) == 0);
    }
    if (count >= HM_KEY_SESSIONS_MAX) {
        return reject_request(run, HM_FULL, "session limit reached; destroy unused sessions");
    }
    session->host = *hm_module_name(ctx);
    if (!hm_id_is_none(&session->node)) {
        session->node = hm_module_node_id(ctx);
    }
    HM_LOCAL(hm_buf, value);
    hm_consul_session_encode(session, &value);
    hm_write_change(run->records, request->scope, request->key, &value, run->arena, &run->write);
    return HM_OK;
}

static enum hm_status destroy_session(struct run *run)
{
    struct hm_key_request *request = run->request;
    const struct hm_record *session = hm_records_of(run->records, request->scope, request->key);
    if (session) {
        hm_consul_keys_end_session(run->records, session, request->time_ms, run->arena,
                                   &run->write);
        const struct hm_change *last = &run->write.changes[run->write.changes_count - 1];
        request->more = !hm_name_is(&last->scope, HM_SCOPE_KEY_SESSIONS);
    }
    return HM_OK;
}

/* Runs one operation of a transaction, and stores the resulting key in the request. */
static enum hm_status run_operation(struct run *run)
{
    struct hm_key_request *request = run->request;
    struct hm_consul_key *value = &request->value;
    const struct hm_record *record = hm_records_of(run->records, HM_SCOPE_KEYS, request->key);
    struct hm_consul_key found = {0};
    if (HM_FIND(run->write.changes, run->write.changes_count, change,
                hm_bytes_equal(change->key, request->key))) {
        return reject_request(run, HM_EXISTS, "the key was already modified in this transaction");
    }
    if (request->kind != HM_KEYS_READ) {
        return request->kind == HM_KEYS_PUT ? put_key(run) : delete_keys(run);
    }
    hm_write_require(run->records, HM_SCOPE_KEYS, request->key, &run->write);
    request->found_index = record ? record->index : 0;
    if (record) {
        (void)!hm_consul_key_decode(record->value, NULL, &found);
        size_t size = hm_min(found.value.size, HM_KEY_VALUE_BYTES_MAX);
        memcpy((uint8_t *)value->value.data, found.value.data, size);
        found.value = (struct hm_bytes){value->value.data, size};
        *value = found;
    }
    bool is_held =
        request->lock == HM_KEYS_PLAIN || hm_id_equal(&value->session, &request->session);
    bool holds = request->has_cas ? request->found_index == request->cas : record && is_held;
    return holds ? HM_OK : HM_EXISTS;
}

static enum hm_status run_transaction(struct run *run)
{
    struct hm_key_request *all = run->request;
    enum hm_status status = HM_OK;
    for (uint32_t i = 0; i < all->operations_count && status == HM_OK; i++) {
        all->failed = i;
        run->request = &all->operations[i];
        run->request->time_ms = all->time_ms;
        status = run_operation(run);
    }
    run->request = all;
    return status == HM_OK ? HM_OK : HM_EXISTS;
}

/* May the token change all these keys? */
static bool may_write(struct run *run)
{
    const struct hm_change *other =
        HM_FIND(run->write.changes, run->write.changes_count, change,
                hm_name_is(&change->scope, HM_SCOPE_KEYS) && !grant_covers(run, change->key));
    if (other) {
        hm_buf_printf(run->output, "this token can modify only %s, not %.*s", run->grant->scope,
                      HM_TEXT(other->key));
    }
    return !other;
}

static enum hm_status prepare_write(struct hm_module_ctx *ctx, struct run *run)
{
    switch (run->request->kind) {
    case HM_KEYS_PUT:
        return put_key(run);
    case HM_KEYS_DELETE:
        return delete_keys(run);
    case HM_KEYS_CREATE:
        return create_session(ctx, run);
    case HM_KEYS_DESTROY:
        return destroy_session(run);
    default:
        return run_transaction(run);
    }
}

enum hm_status hm_key_request_run(struct hm_module_ctx *ctx, struct hm_http_call *call,
                                  struct hm_buf *output, uint64_t *write)
{
    struct hm_key_request *request = call->own;
    HM_LOCAL(hm_arena, arena);
    struct run run = {hm_module_records(ctx), request, call->grant, &arena, .output = output};
    request->more = false;
    if (hm_consul_keys_version(run.records) < request->version) {
        request->seen_version = request->version - 1;
        return HM_STALE;
    }
    if (request->kind == HM_KEYS_READ) {
        /* An index above the latest index predates a restore of the cluster. */
        if (request->index > hm_module_index(ctx)) {
            request->index = 0;
        }
        return read_records(&run, hm_consul_of(call)->deletion_index);
    }
    if (request->kind == HM_KEYS_CREATE &&
        !hm_boot_sessions_are_ended(&hm_consul_of(call)->boot_sessions, ctx)) {
        request->seen_version = hm_consul_keys_version(run.records);
        return HM_STALE;
    }
    hm_write_begin(&run.write, run.arena);
    enum hm_status status = prepare_write(ctx, &run);
    if (status == HM_OK && !may_write(&run)) {
        status = HM_DENIED;
    }
    if (status == HM_OK && run.write.changes_count) {
        struct hm_module_write view = hm_consul_keys_module_write(&run.write);
        *write = hm_module_write(ctx, &view, hm_module_now(ctx) + HM_HTTP_WAIT_MS);
    }
    return status;
}
