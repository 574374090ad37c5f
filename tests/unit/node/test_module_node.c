/* Tests the real modules in two real nodes: a host, and a control node that is also a consumer.
 * The network has no delay. */
#include "core/base/memory.h"
#include "core/node/catalog/catalog.h"
#include "core/node/modules.h"
#include "core/node/runtime/module_internal.h"
#include "core/node/runtime/outgoing_requests.h"
#include "modules/modules.h"
#include "tests/test_keys.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define FILES_MAX 8
#define ROUNDS    20000

/* A module that writes two records twice, each time on the condition that they do not exist. */
static struct {
    uint64_t numbers[2];
    struct hm_reply answers[2];
    char reason[64];
    size_t requested;
    size_t answered;
    size_t reported; /* one digit per notification: the number of records then */
} writer;

static void write_records(struct hm_module_ctx *ctx)
{
    struct hm_module_condition absent = {.scope = hm_name_of("notes"),
                                         .key = hm_bytes_of_text("k")};
    struct hm_module_change changes[] = {
        {.scope = absent.scope, .key = absent.key, .present = true, .value = absent.key},
        {.scope = absent.scope, .key = hm_bytes_of_text("l"), .present = true}};
    writer.numbers[writer.requested++] = hm_module_write(
        ctx,
        &(struct hm_module_write){
            .conditions = &absent, .conditions_count = 1, .changes = changes, .changes_count = 2},
        HM_NEVER);
}

static enum hm_status start_writer(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    memset(&writer, 0, sizeof writer);
    write_records(ctx); /* no cluster yet, so the write waits */
    return HM_OK;
}

static void on_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *answer)
{
    assert_int_equal(write, writer.numbers[writer.answered]);
    snprintf(writer.reason, sizeof writer.reason, "%.*s", (int)answer->reason.size,
             (const char *)answer->reason.data);
    writer.answers[writer.answered++] = *answer;
    if (writer.requested < 2) {
        write_records(ctx);
    }
}

/* The committed state of the host whose records changed last. */
static struct hm_buf committed;

static void see_committed(void *context, const struct hm_module_committed_host *host)
{
    char text[HM_ADDR_TEXT_BYTES];
    (void)context;
    hm_buf_printf(&committed, "%s at %s:", host->name->text, hm_addr_format(host->addr, text));
    for (uint32_t i = 0; i < host->instance_count; i++) {
        const struct hm_module_instance *instance = &host->instances[i];
        hm_buf_printf(&committed, " %s at %s %d%d%d", instance->service->text,
                      hm_addr_format(instance->addr, text), instance->served, instance->healthy,
                      instance->suspect);
    }
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    const struct hm_records *records = hm_module_records(ctx);
    if (note->kind == HM_CHANGE_RECORD && (hm_name_is(&note->scope, HM_SCOPE_HOSTS) ||
                                           hm_name_is(&note->scope, HM_SCOPE_HOST_ADDRESSES))) {
        hm_buf_clear(&committed);
        bool is_found = hm_module_committed_host(ctx, note->key, see_committed, NULL);
        assert_int_equal(is_found, committed.size > 0);
        hm_put_u8(&committed, 0);
    }
    if (note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, "notes")) {
        size_t first = hm_module_records_after(records, &note->scope, (struct hm_bytes){0});
        writer.reported *= 10;
        for (size_t i = first; hm_module_record_at(records, &note->scope, i); i++) {
            writer.reported++;
        }
    }
}

static bool table_is_full;

static bool on_serves(struct hm_module_ctx *ctx)
{
    (void)ctx;
    return !table_is_full;
}

static const char *const dns_roles[] = {"dns", NULL};
static const struct hm_module consumer_module = {.abi = HM_MODULE_ABI,
                                                 .kind = HM_MODULE_ROLE,
                                                 .name = "dns",
                                                 .roles = dns_roles,
                                                 .feeds = HM_FEEDS_STATE,
                                                 .change = on_change,
                                                 .is_serving = on_serves,
                                                 .start = start_writer,
                                                 .written = on_written};

/* A module of the host, which may not write. */
static struct {
    struct hm_module_ctx *ctx;
    enum hm_status status;
    char reason[128];
    bool answered;
    bool writes_at_start;
} guest;

static void write_as_guest(hm_ms deadline)
{
    struct hm_module_change change = {.scope =
                                          hm_name_of(guest.writes_at_start ? "vip.notes" : "notes"),
                                      .key = hm_bytes_of_text("g")};
    guest.answered = false;
    (void)hm_module_write(
        guest.ctx, &(struct hm_module_write){.changes = &change, .changes_count = 1}, deadline);
}

static enum hm_status start_guest(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    guest.ctx = ctx;
    hm_module_wake(ctx, 0); /* has no effect, because the module has no `tick` hook */
    if (guest.writes_at_start) {
        write_as_guest(hm_module_now(ctx) + 4000);
    }
    return HM_OK;
}

static void guest_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *answer)
{
    (void)ctx;
    (void)write;
    guest.answered = true;
    guest.status = answer->status;
    snprintf(guest.reason, sizeof guest.reason, "%.*s", (int)answer->reason.size,
             (const char *)answer->reason.data);
}

static const struct hm_module guest_module = {.abi = HM_MODULE_ABI,
                                              .kind = HM_MODULE_ROLE,
                                              .name = "guest",
                                              .start = start_guest,
                                              .written = guest_written};

/* The same module with a role that may write, and that writes at startup. */
static const char *const early_roles[] = {"vip", NULL};
static const struct hm_module early_module = {.abi = HM_MODULE_ABI,
                                              .kind = HM_MODULE_ROLE,
                                              .name = "vip",
                                              .roles = early_roles,
                                              .feeds = HM_FEEDS_STATE,
                                              .start = start_guest,
                                              .written = guest_written};

static const struct hm_module *const center_modules[] = {&hm_log_module, &hm_auth_module,
                                                         &hm_control_module, &consumer_module};
static const struct hm_module *const host_modules[] = {&hm_log_module, &hm_auth_module,
                                                       &hm_host_module, &guest_module};
static const struct hm_module *const early_modules[] = {&hm_log_module, &hm_auth_module,
                                                        &hm_host_module, &early_module};

struct file {
    char name[HM_DISK_FILE_BYTES_MAX];
    struct hm_buf content;
};

/* Node 0 is the control plane and the consumer, node 1 the host. */
struct pair {
    hm_ms now;
    struct hm_node *nodes[2];
    struct hm_node_config configs[2];
    uint64_t clusters[2];
    struct file files[FILES_MAX]; /* of the host */
    size_t file_count;
    struct hm_buf reply;
    bool stopped; /* the host has stopped */
    struct hm_id host;
    uint64_t boot_before; /* boot number of the host's last config */
};

static struct file *file_of(struct pair *pair, const char *name)
{
    for (size_t i = 0; i < pair->file_count; i++) {
        if (strcmp(pair->files[i].name, name) == 0) {
            return &pair->files[i];
        }
    }
    assert_true(pair->file_count < FILES_MAX);
    struct file *file = &pair->files[pair->file_count++];
    snprintf(file->name, sizeof file->name, "%s", name);
    return file;
}

static void do_disk(struct pair *pair, size_t number, const struct hm_io_action *action)
{
    for (size_t i = 0; i < action->op_count; i++) {
        assert_int_equal(action->ops[i].kind, HM_DISK_REPLACE);
        struct file *file = file_of(pair, action->ops[i].file);
        hm_buf_clear(&file->content);
        hm_buf_append(&file->content, action->ops[i].bytes.data, action->ops[i].bytes.size);
    }
    hm_node_disk_done(pair->nodes[number], pair->now, action->number, HM_OK);
}

static void send(struct pair *pair, size_t from, const struct hm_io_action *action)
{
    size_t to = 1 - from;
    if (pair->nodes[to] && hm_addr_equal(&action->addr, &pair->configs[to].addr)) {
        struct hm_bytes copy = hm_bytes_copy(action->bytes);
        receive_frame(pair->nodes[to], pair->now, &pair->configs[from].addr, action->stream,
                      pair->clusters[from], copy);
        hm_bytes_free(copy);
    } else if (action->stream) {
        struct hm_addr addr = action->addr;
        hm_node_stream_down(pair->nodes[from], pair->now, &addr, HM_UNREACHABLE);
    }
}

static void drain_acts(struct pair *pair)
{
    bool more = true;
    while (more) {
        more = false;
        for (size_t i = 0; i < 2; i++) {
            struct hm_io_action action;
            if (!pair->nodes[i] || !hm_node_output(pair->nodes[i], &action)) {
                continue;
            }
            more = true;
            if (action.kind == HM_IO_ACTION_SEND) {
                send(pair, i, &action);
            } else if (action.kind == HM_IO_ACTION_DISK) {
                do_disk(pair, i, &action);
            } else if (action.kind == HM_IO_ACTION_CLUSTER) {
                pair->clusters[i] = action.number;
            } else if (action.kind == HM_IO_ACTION_STOPPED) {
                pair->stopped = true;
            } else if (action.kind == HM_IO_ACTION_REPLY) {
                hm_buf_clear(&pair->reply);
                hm_buf_append(&pair->reply, action.bytes.data, action.bytes.size);
            }
        }
    }
}

/* Runs both nodes until `done` returns true. */
static void run_until(struct pair *pair, bool (*done)(struct pair *pair))
{
    for (int round = 0; round < ROUNDS; round++) {
        drain_acts(pair);
        if (done(pair)) {
            return;
        }
        hm_ms next = HM_NEVER;
        for (size_t i = 0; i < 2; i++) {
            hm_ms at = pair->nodes[i] ? hm_node_deadline(pair->nodes[i]) : HM_NEVER;
            next = at < next ? at : next;
        }
        assert_true(next != HM_NEVER);
        pair->now = next > pair->now ? next : pair->now;
        for (size_t i = 0; i < 2; i++) {
            if (pair->nodes[i] && hm_node_deadline(pair->nodes[i]) <= pair->now) {
                hm_node_tick(pair->nodes[i], pair->now);
            }
        }
    }
    fail_msg("it does not come about");
}

static void boot(struct pair *pair, size_t number)
{
    struct hm_buf error = {0};
    struct hm_disk_file files[FILES_MAX] = {0};
    size_t count = number == 1 ? pair->file_count : 0;
    for (size_t i = 0; i < count; i++) {
        memcpy(files[i].name, pair->files[i].name, sizeof files[i].name);
        files[i].content = hm_buf_view(&pair->files[i].content);
    }
    pair->configs[number].seed++;
    struct hm_token token;
    give_credentials(&pair->configs[number], 0, &token);
    pair->nodes[number] = hm_node_new(&pair->configs[number], &error);
    assert_non_null(pair->nodes[number]);
    assert_int_equal(
        hm_node_start(pair->nodes[number], pair->now, 1000000 + pair->now, files, count, &error),
        HM_OK);
    hm_buf_fini(&error);
}

static bool host_is_ready(struct pair *pair)
{
    return hm_node_is_ready(pair->nodes[1]);
}

static bool is_answered(struct pair *pair)
{
    return pair->reply.size > 0;
}

static bool has_stopped(struct pair *pair)
{
    return pair->stopped;
}

static void start_pair(struct pair *pair)
{
    *pair = (struct pair){.now = 1000};
    for (uint8_t i = 0; i < 2; i++) {
        pair->configs[i] = (struct hm_node_config){
            .name = hm_name_of(i ? "web-1" : "center"),
            .addr = {.family = 4, .ip = {10, 0, 0, (uint8_t)(i + 1)}, .port = 9610},
            .roles = {hm_name_of(i ? "host" : "control"), hm_name_of("dns")},
            .role_count = i ? 1 : 2,
            .join = {{.family = 4, .ip = {10, 0, 0, 1}, .port = 9610}},
            .join_count = i,
            .bootstrap = i == 0,
            .serve_joins = true,
            .durable = i == 1,
            .seed = 7000u * (i + 1u),
            .key_seed = {(uint8_t)(i + 1)},
            .modules = i ? host_modules : center_modules,
            .module_count = 4,
        };
    }
    if (guest.writes_at_start) {
        pair->configs[1].modules = early_modules;
        pair->configs[1].roles[pair->configs[1].role_count++] = hm_name_of("vip");
    }
    boot(pair, 0);
    boot(pair, 1);
    run_until(pair, host_is_ready);
}

static void finish(struct pair *pair)
{
    for (size_t i = 0; i < 2; i++) {
        hm_node_free(pair->nodes[i]);
    }
    for (size_t i = 0; i < pair->file_count; i++) {
        hm_buf_fini(&pair->files[i].content);
    }
    hm_buf_fini(&pair->reply);
    hm_buf_fini(&committed);
}

/* Sends a request to the host's control socket. The formatted reply is stored in `reply`. */
static const char *send_request(struct pair *pair, const struct hm_message *message)
{
    struct hm_buf bytes = {0};
    struct hm_arena arena = {0};
    struct hm_message answer;
    hm_buf_clear(&pair->reply);
    hm_message_encode(&bytes, message);
    hm_node_control(pair->nodes[1], pair->now, 5, hm_buf_view(&bytes));
    run_until(pair, is_answered);
    assert_int_equal(hm_message_decode_first(hm_buf_view(&pair->reply), &arena, &answer), HM_OK);
    hm_buf_clear(&bytes);
    hm_message_print(&bytes, &answer);
    hm_buf_fini(&pair->reply);
    pair->reply = bytes;
    hm_put_u8(&pair->reply, 0);
    hm_arena_fini(&arena);
    return (const char *)pair->reply.data;
}

static const char *announce(struct pair *pair, const char *name, uint16_t port)
{
    struct hm_message message = {.kind = HM_MSG_announce};
    message.announce = (struct hm_announce){
        .call = 9, .service = hm_name_of(name), .port = port, .timeout_ms = 5000};
    return send_request(pair, &message);
}

static void count_served(void *context, const struct hm_catalog_instance *instance)
{
    assert_int_equal(instance->addr.ip[3], 2);
    *(size_t *)context += instance->served && instance->healthy;
}

static size_t served(const struct pair *pair, const char *service)
{
    size_t count = 0;
    struct hm_name name = hm_name_of(service);
    hm_catalog_instances(hm_node_catalog(pair->nodes[0]), &name, count_served, &count);
    return count;
}

static bool web_is_served(struct pair *pair)
{
    return served(pair, "web") == 1;
}

static bool web_is_gone(struct pair *pair)
{
    return served(pair, "web") == 0;
}

TEST(an_announcement_is_served_before_its_answer)
{
    struct pair pair;
    start_pair(&pair);
    const char *answer = announce(&pair, "web", 8080);
    assert_non_null(strstr(answer, "change_report call=9 status=0"));
    assert_non_null(strstr(answer, "role=\"dns\" served=1 total=1"));
    assert_int_equal(served(&pair, "web"), 1);
    assert_string_equal(committed.data, "web-1 at 10.0.0.2:9610: web at 10.0.0.2:8080 110");
    answer = announce(&pair, "_service", 1);
    assert_non_null(strstr(answer, "answer call=9 status=2"));
    assert_non_null(strstr(answer, "is not a service name"));
    struct hm_message message = {.kind = HM_MSG_withdraw};
    message.withdraw =
        (struct hm_withdraw){.call = 9, .service = hm_name_of("web"), .timeout_ms = 5000};
    assert_non_null(strstr(send_request(&pair, &message), "status=0"));
    assert_int_equal(served(&pair, "web"), 0);
    assert_string_equal(committed.data, "web-1 at 10.0.0.2:9610:");
    finish(&pair);
}

/* A connection with the federation key may carry only requests for the dc role, which this node
 * does not have. */
TEST(another_cluster_may_send_no_other_request)
{
    static const char *const roles[] = {"dns", "host", "", "dc"};
    struct pair pair;
    start_pair(&pair);
    struct hm_message requests[5] = {{.kind = HM_MSG_announce}};
    requests[0].announce = (struct hm_announce){
        .call = 9, .service = hm_name_of("web"), .port = 8080, .timeout_ms = 5000};
    for (size_t i = 0; i < 4; i++) {
        requests[1 + i].kind = HM_MSG_role_call;
        requests[1 + i].role_call = (struct hm_role_call){.call = 9, .role = hm_name_of(roles[i])};
    }
    for (size_t i = 0; i < 5; i++) {
        struct hm_buf bytes = {0};
        hm_message_encode(&bytes, &requests[i]);
        hm_node_cluster_request(pair.nodes[1], pair.now, 5, hm_buf_view(&bytes));
        hm_buf_fini(&bytes);
    }
    assert_non_null(strstr(announce(&pair, "api", 8081), "status=0"));
    assert_int_equal(served(&pair, "web"), 0);
    finish(&pair);
}

static bool center_is_degraded(struct pair *pair)
{
    char text[512];
    hm_node_health_summary(pair->nodes[0], text, sizeof text);
    return strstr(text, "not serving the latest changes") != NULL;
}

TEST(an_unservable_instance_is_not_reported_as_served)
{
    struct pair pair;
    start_pair(&pair);
    table_is_full = true;
    hm_ms since = pair.now;
    run_until(&pair, center_is_degraded);
    assert_in_range(pair.now - since, 3000, 5000); /* a short delay is not a fault */
    const char *answer = announce(&pair, "web", 8080);
    assert_null(strstr(answer, "status=0"));
    assert_non_null(strstr(answer, "role=\"dns\" served=0 total=1 missing=\"center\""));
    table_is_full = false;
    assert_non_null(strstr(announce(&pair, "api", 8081), "role=\"dns\" served=1 total=1"));
    finish(&pair);
}

static const struct hm_catalog_host *host_of(const struct pair *pair)
{
    return hm_catalog_host(hm_node_catalog(pair->nodes[0]), &pair->host);
}

/* Returns true if the catalog has a config that the host published after its restart. */
static bool has_spoken_again(struct pair *pair)
{
    const struct hm_catalog_host *host = host_of(pair);
    return host && host->version.boot > pair->boot_before;
}

TEST(announcements_and_drains_survive_a_restart)
{
    struct pair pair;
    start_pair(&pair);
    announce(&pair, "web", 8080);
    struct hm_message message = {.kind = HM_MSG_drain};
    message.drain = (struct hm_drain){.call = 9, .draining = true, .timeout_ms = 5000};
    assert_non_null(strstr(send_request(&pair, &message), "status=0"));
    run_until(&pair, web_is_gone);
    pair.host = hm_node_id(pair.nodes[1]);
    pair.boot_before = host_of(&pair)->version.boot;
    hm_node_stop(pair.nodes[1], pair.now);
    run_until(&pair, has_stopped);
    hm_node_free(pair.nodes[1]);
    pair.nodes[1] = NULL;
    pair.now += 1000;
    boot(&pair, 1);
    run_until(&pair, has_spoken_again);
    assert_true(web_is_gone(&pair));
    message.drain.draining = false;
    assert_non_null(strstr(send_request(&pair, &message), "status=0"));
    run_until(&pair, web_is_served);
    finish(&pair);
}

static bool both_are_answered(struct pair *pair)
{
    (void)pair;
    return writer.answered == 2;
}

TEST(a_module_writes_records)
{
    struct pair pair;
    start_pair(&pair);
    run_until(&pair, both_are_answered);
    struct hm_name scope = hm_name_of("notes");
    const struct hm_record *record =
        hm_records_find(&hm_node_view(pair.nodes[0])->records, &scope, hm_bytes_of_text("k"));
    assert_non_null(record);
    assert_int_equal(writer.answers[0].status, HM_OK);
    assert_int_equal(writer.answers[0].index, record->index);
    assert_int_equal(writer.answers[1].status, HM_CONFLICT);
    assert_non_null(strstr(writer.reason, "notes k was changed concurrently"));
    assert_int_equal(writer.reported, 22); /* a write is never seen half applied */
    finish(&pair);
}

static bool guest_is_answered(struct pair *pair)
{
    (void)pair;
    return guest.answered;
}

/* The module gets an error that explains who may write, instead of a timeout. */
TEST(an_unauthorized_write_gets_an_explanation)
{
    struct pair pair;
    start_pair(&pair);
    write_as_guest(pair.now + 4000);
    run_until(&pair, guest_is_answered);
    assert_int_equal(guest.status, HM_DENIED);
    assert_string_equal(guest.reason,
                        "only nodes with a role listed in auth.writers can change records: "
                        "run the command on center");
    finish(&pair);
}

/* The write waits until the node has joined. */
TEST(a_write_during_startup_waits_for_the_join)
{
    struct pair pair;
    guest.writes_at_start = true;
    start_pair(&pair);
    guest.writes_at_start = false;
    run_until(&pair, guest_is_answered);
    assert_string_equal(guest.reason, "");
    assert_int_equal(guest.status, HM_OK);
    finish(&pair);
}

/* The log's error refers to sessions and requests, which mean nothing to a module. */
TEST(a_write_of_a_removed_node_gets_a_clear_error)
{
    struct pair pair;
    start_pair(&pair);
    run_until(&pair, both_are_answered);
    writer.answered = 0;
    writer.numbers[0] = hm_calls_add(&pair.nodes[0]->calls, HM_CALL_WRITE, 3, HM_NEVER)->id;
    hm_outgoing_on_submitted(
        pair.nodes[0], &(struct hm_sender){HM_SENDER_SELF, {hm_node_id(pair.nodes[0])}},
        &HM_MSG(submitted, .call = writer.numbers[0], .status = HM_SESSION_EXPIRED,
                .reason = hm_bytes_of_text("request 7 is old")));
    assert_int_equal(writer.answers[0].status, HM_SESSION_EXPIRED);
    assert_non_null(strstr(writer.reason, "may or may not have been applied"));
    finish(&pair);
}
