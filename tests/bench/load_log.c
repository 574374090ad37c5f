/* Generates load for a Hivemind node over its control socket. The call number of a request is the
 * client's number, which matches responses to clients. */
#include "tests/bench/load.h"

#include "core/base/memory.h"
#include "core/wire/message.h"

#include <stdio.h>
#include <string.h>

#define LOG_NAME        "bench" /* created by the harness */
#define NAMES           "role.names"
#define OWNER_BYTES_MAX 255u
#define STORE_WRITE     1u /* request number */

struct verb {
    const char *name;
    void (*fill)(const struct load *load, uint32_t client, struct hm_message *request);
    /* Checks the rest of an HM_OK response, after the reason. Returns an error text, or NULL. */
    const char *(*check)(const struct load *load, uint32_t client, enum hm_message_kind kind,
                         struct hm_reader *rest);
};

struct load_log {
    const struct verb *verb;
    uint64_t *written;  /* by client: index of its last entry; 0: none yet */
    struct hm_buf body; /* body of the request being built */
};

struct link_state {
    struct hm_buf in; /* an incomplete response */
};

/* ---- requests ---- */

static const char *check_kind(enum hm_message_kind kind, enum hm_message_kind wanted)
{
    return kind == wanted ? NULL : "unexpected response kind";
}

static void fill_status(const struct load *load, uint32_t client, struct hm_message *request)
{
    (void)load;
    request->kind = HM_MSG_status_query;
    request->status_query.call = client;
}

static const char *check_status(const struct load *load, uint32_t client, enum hm_message_kind kind,
                                struct hm_reader *rest)
{
    (void)load, (void)client, (void)rest;
    return check_kind(kind, HM_MSG_status_reply);
}

/* The request has no session. The receiving node uses its own session to deduplicate its
 * retries. */
static void fill_append(const struct load *load, uint32_t client, struct hm_message *request)
{
    request->kind = HM_MSG_log_write;
    request->log_write = (struct hm_log_write){
        .call = client, .name = hm_name_of(LOG_NAME), .data = {load->value, load->value_bytes}};
}

static const char *check_append(const struct load *load, uint32_t client, enum hm_message_kind kind,
                                struct hm_reader *rest)
{
    struct load_log *log = load->context;
    log->written[client] = hm_get_varint(rest);
    return check_kind(kind, HM_MSG_answer);
}

/* Builds a linearizable read (the default). Each client first writes an entry, and then reads that
 * entry. */
static void fill_read(const struct load *load, uint32_t client, struct hm_message *request)
{
    const struct load_log *log = load->context;
    if (log->written[client] == 0) {
        fill_append(load, client, request);
        return;
    }
    request->kind = HM_MSG_log_read;
    request->log_read = (struct hm_log_read){.call = client,
                                             .name = hm_name_of(LOG_NAME),
                                             .from = log->written[client],
                                             .to = log->written[client]};
}

static const char *check_read(const struct load *load, uint32_t client, enum hm_message_kind kind,
                              struct hm_reader *rest)
{
    const struct load_log *log = load->context;
    if (log->written[client] == 0) {
        return check_append(load, client, kind, rest);
    }
    (void)hm_get_varint(rest); /* oldest */
    (void)hm_get_varint(rest); /* newest */
    uint64_t next = hm_get_varint(rest);
    uint64_t count = hm_get_varint(rest);
    if (next != log->written[client] + 1 || count != 1) {
        return "entry not found";
    }
    return check_kind(kind, HM_MSG_log_page);
}

/* Registers a new name with each request. The owner identifies the client, and has the size of a
 * value. */
static void fill_register(const struct load *load, uint32_t client, struct hm_message *request)
{
    struct load_log *log = load->context;
    char name[200];
    char owner[OWNER_BYTES_MAX];
    size_t owner_bytes = load->value_bytes < sizeof owner ? load->value_bytes : sizeof owner;
    (void)snprintf(name, sizeof name, "%.64s-%u-%llu", load->run, client,
                   (unsigned long long)load->turns[client]);
    memset(owner, 'o', sizeof owner);
    for (size_t i = 0; i < owner_bytes && i < 8; i++) {
        owner[i] = (char)('a' + (client >> (4 * i) & 15));
    }
    hm_buf_clear(&log->body);
    hm_message_encode(&log->body,
                      &(struct hm_message){.kind = HM_MSG_names_register,
                                           .names_register = {hm_bytes_of_text(name),
                                                              {(uint8_t *)owner, owner_bytes}}});
    request->kind = HM_MSG_log_write;
    request->log_write = (struct hm_log_write){
        .call = client, .name = hm_name_of(NAMES), .data = hm_buf_view(&log->body)};
}

static const char *check_register(const struct load *load, uint32_t client,
                                  enum hm_message_kind kind, struct hm_reader *rest)
{
    (void)load, (void)client, (void)rest;
    return check_kind(kind, HM_MSG_answer);
}

/* Encodes the store's message store_write with one put. The store is an optional module, so this
 * program does not use its headers. */
static void encode_store_write(struct hm_bytes key, struct hm_bytes row, struct hm_buf *out)
{
    enum { STORE_WRITE_TAG = 266, DEFAULT_ACKS = 0, CHANGE_COUNT = 1, PUT = 1 };
    HM_LOCAL(hm_buf, body);
    hm_wire_put_name(&body, hm_name_of(LOG_NAME));
    hm_buf_append(&body, (const uint8_t[]){DEFAULT_ACKS, CHANGE_COUNT, PUT}, 3);
    hm_wire_put_text(&body, key);
    hm_wire_put_bytes(&body, row);
    hm_buf_append(&body, (const uint8_t[3]){0}, 3); /* no TTL and no list position */
    hm_put_varint(out, STORE_WRITE_TAG);
    hm_wire_put_bytes(out, hm_buf_view(&body));
}

/* Writes a row to dataset `bench`. The response is sent once two replicas have the row on disk. */
static void fill_set(const struct load *load, uint32_t client, struct hm_message *request)
{
    struct load_log *log = load->context;
    static char key[200];
    static struct hm_buf row;
    (void)snprintf(key, sizeof key, "%.64s-%u-%llu", load->run, client,
                   (unsigned long long)load->turns[client]);
    hm_buf_clear(&row);
    hm_buf_printf(&row, "{\"v\":\"%.*s\"}", (int)load->value_bytes, (const char *)load->value);
    hm_buf_clear(&log->body);
    encode_store_write(hm_bytes_of_text(key), hm_buf_view(&row), &log->body);
    request->kind = HM_MSG_role_call;
    request->role_call = (struct hm_role_call){.call = client,
                                               .role = hm_name_of("store"),
                                               .number = STORE_WRITE,
                                               .timeout_ms = 5000,
                                               .body = hm_buf_view(&log->body)};
}

static const char *check_set(const struct load *load, uint32_t client, enum hm_message_kind kind,
                             struct hm_reader *rest)
{
    (void)load, (void)client;
    hm_get_varint(rest); /* index */
    struct hm_bytes json = hm_get_bytes(rest, hm_get_varint(rest));
    const char copies[] = "\"acks\":1,";
    if (memmem(json.data, json.size, copies, sizeof copies - 1)) {
        return "only one replica stored the write";
    }
    return check_kind(kind, HM_MSG_answer);
}

static const struct verb verbs[] = {
    {"status", fill_status, check_status}, {"append", fill_append, check_append},
    {"read", fill_read, check_read},       {"register", fill_register, check_register},
    {"set", fill_set, check_set},
};

static void request(struct load_link *link, uint32_t client)
{
    const struct load_log *log = link->load->context;
    struct hm_message message = {0};
    struct hm_buf *out = &link->out;
    size_t start = out->size;
    log->verb->fill(link->load, client, &message);
    hm_put_u32(out, 0);
    hm_message_encode(out, &message);
    size_t size = out->size - start - sizeof(uint32_t);
    for (size_t i = 0; i < sizeof(uint32_t); i++) {
        out->data[start + i] = (uint8_t)(size >> (8 * i));
    }
}

/* ---- answers ---- */

/* Handles one response, which starts with the call number and the status. */
static bool take_answer(struct load *load, struct hm_bytes frame)
{
    char reason[512];
    const struct load_log *log = load->context;
    struct hm_reader in = hm_reader_of(frame);
    uint64_t kind = hm_get_varint(&in);
    struct hm_reader body = hm_reader_of(hm_get_bytes(&in, hm_get_varint(&in)));
    uint64_t client = hm_get_varint(&body);
    uint64_t status = hm_get_varint(&body);
    struct hm_bytes text = hm_get_bytes(&body, hm_get_varint(&body));
    if (in.bad || body.bad || client >= load->clients || load->sent_at_ns[client] == 0) {
        return false;
    }
    if (status == HM_OK) {
        load_done(load, (uint32_t)client,
                  log->verb->check(load, (uint32_t)client, (enum hm_message_kind)kind, &body));
        return true;
    }
    (void)snprintf(reason, sizeof reason, "%s: %.*s", hm_status_name((enum hm_status)status),
                   (int)text.size, (const char *)text.data);
    load_done(load, (uint32_t)client, reason);
    return true;
}

static bool received(struct load_link *link, struct hm_bytes bytes)
{
    struct link_state *state = link->session;
    hm_buf_append(&state->in, bytes.data, bytes.size);
    struct hm_reader in = hm_reader_of(hm_buf_view(&state->in));
    size_t done = 0;
    while (hm_reader_left(&in) >= sizeof(uint32_t)) {
        uint32_t size = hm_get_u32(&in);
        if (size > HM_WIRE_MESSAGE_BYTES_MAX) {
            return false;
        }
        if (size > hm_reader_left(&in)) {
            break;
        }
        if (!take_answer(link->load, hm_get_bytes(&in, size))) {
            return false;
        }
        done += sizeof size + size;
    }
    memmove(state->in.data, state->in.data + done, state->in.size - done);
    state->in.size -= done;
    return true;
}

static void open_state(struct load_link *link)
{
    link->session = hm_alloc(1, sizeof(struct link_state));
}

static void close_state(struct load_link *link)
{
    struct link_state *state = link->session;
    hm_buf_fini(&state->in);
    hm_free(state);
    link->session = NULL;
}

/* ---- the protocol ---- */

static bool choose(struct load *load)
{
    static struct load_log log;
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) {
        if (strcmp(load->verb, verbs[i].name) == 0) {
            log.verb = &verbs[i];
        }
    }
    log.written = hm_alloc(load->clients, sizeof *log.written);
    load->context = &log;
    return log.verb != NULL;
}

int main(int argc, char **argv)
{
    static const struct load_protocol protocol = {
        .usage = "  status    query the node's status (a baseline without replication)\n"
                 "  append    append a value to the log\n"
                 "  read      read a log entry (linearizable)\n"
                 "  register  register a new name\n"
                 "  set       write a row of a dataset\n",
        .choose = choose,
        .open = open_state,
        .request = request,
        .received = received,
        .close = close_state,
    };
    return load_main(&protocol, argc, argv);
}
