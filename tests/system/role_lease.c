/* Role `lease`: named locks that are released when they expire or their host leaves the cluster.
 *
 *    hivemind lease take printer --for 30s    # for the local host; repeat to renew
 *    hivemind lease list
 *    curl -H "Authorization: Bearer TOKEN" $URL/lease/printer -d '{"for": "30s"}'
 *
 * Demonstrates committed records, conditional writes, settings, metrics, and one request that
 * serves both a command and a path of the HTTP API.
 *
 * Give the role to the control nodes, which may write records. Leases expire by their clocks.
 *
 *    cc -shared -fPIC $(pkg-config --cflags hivemind) role_lease.c -o lease.so */
#include <hivemind/command.h>
#include <hivemind/control.h>
#include <hivemind/http.h>
#include <hivemind/module.h>

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

enum {
    TAKE = 1, /* {"name":"printer","for":30000} */
    LIST,     /* reply_with_list writes the response */
};

#define WAITING_MAX    64 /* maximum number of requests that await their commit */
#define WRITE_MS       4000u
#define SCOPE          "lease.locks" /* the key of a record is the name of its lease */
#define FOR_DEFAULT_MS 30000u

struct lease {
    uint64_t longest_ms;
    uint64_t taken;
    struct {
        uint64_t write; /* 0: the slot is free */
        uint64_t token; /* identifies the waiting request */
    } waiting[WAITING_MAX];
};

/* A decoded lease record. */
struct held {
    struct hm_bytes name;
    uint64_t index;
    uint64_t ends_ms;              /* Unix time */
    char holder[HM_ID_TEXT_BYTES]; /* the host's ID, because its name may be reused */
    char host[HM_NAME_MAX + 1];
};

static uint64_t unix_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- records ---- */

static bool read_record(const struct hm_module_record *record, struct held *out)
{
    char text[128];
    if (!record) {
        return false;
    }
    *out = (struct held){.name = record->key, .index = record->index};
    snprintf(text, sizeof text, "%.*s", (int)record->value.size, (const char *)record->value.data);
    return sscanf(text, "%" SCNu64 " %32s %63s", &out->ends_ms, out->holder, out->host) == 3;
}

/* Returns the next lease in `out`, or false after the last. Start with *place = 0. */
static bool next_held(const struct hm_module_ctx *ctx, size_t *cursor, struct held *out)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_name scope = hm_name_of(SCOPE);
    size_t first = hm_module_records_after(records, &scope, (struct hm_bytes){0});
    const struct hm_module_record *record;
    while ((record = hm_module_record_at(records, &scope, first + *cursor))) {
        (*cursor)++;
        if (read_record(record, out)) {
            return true;
        }
    }
    return false;
}

/* Writes a record, or deletes it if `value` is NULL, provided that it is unchanged since `index`.
 * Index 0 requires that the record does not exist. */
static uint64_t write_record(struct hm_module_ctx *ctx, struct hm_bytes name, uint64_t index,
                             const char *value)
{
    struct hm_module_condition unchanged = {
        .scope = hm_name_of(SCOPE), .key = name, .index = index};
    struct hm_module_change change = {.scope = hm_name_of(SCOPE),
                                      .key = name,
                                      .present = value != NULL,
                                      .value = hm_bytes_of_text(value ? value : "")};
    struct hm_module_write write = {&unchanged, 1, &change, 1};
    return hm_module_write(ctx, &write, hm_module_now(ctx) + WRITE_MS);
}

/* Releases expired leases and the leases of the host `gone`. All nodes with the role try this, and
 * the first write succeeds. */
static void end_leases(struct hm_module_ctx *ctx, const struct hm_id *gone)
{
    uint64_t now = unix_ms();
    uint64_t wait = UINT64_MAX;
    struct held held;
    char id[HM_ID_TEXT_BYTES] = "";
    if (gone) {
        hm_id_format(gone, id);
    }
    for (size_t cursor = 0; next_held(ctx, &cursor, &held);) {
        uint64_t left = held.ends_ms > now ? held.ends_ms - now : 0;
        if (left == 0 || strcmp(held.holder, id) == 0) {
            write_record(ctx, held.name, held.index, NULL);
            left = WRITE_MS; /* check later that the record was deleted */
        }
        wait = left < wait ? left : wait;
    }
    hm_module_wake(ctx, wait == UINT64_MAX ? HM_NEVER : hm_module_now(ctx) + wait);
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    (void)now;
    end_leases(ctx, NULL);
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_ALL ||
        (note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, SCOPE))) {
        hm_module_wake(ctx, hm_module_now(ctx));
    }
}

static void on_event(struct hm_module_ctx *ctx, const struct hm_module_event *event)
{
    if (event->kind == HM_EVENT_MEMBER_FAILED || event->kind == HM_EVENT_MEMBER_LEFT) {
        end_leases(ctx, &event->member->id);
    }
}

/* ---- requests ---- */

static void refuse(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                   const char *reason)
{
    hm_module_reply(ctx, token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(reason)});
}

/* Writes the record of a lease. The response is sent when the write completes. */
static void commit(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes name, uint64_t index,
                   const char *value)
{
    struct lease *lease = hm_module_state(ctx);
    for (size_t i = 0; i < WAITING_MAX; i++) {
        if (lease->waiting[i].write == 0) {
            lease->waiting[i].write = write_record(ctx, name, index, value);
            lease->waiting[i].token = token;
            return;
        }
    }
    refuse(ctx, token, HM_BUSY, "too many leases are being taken: try again");
}

static void take(struct hm_module_ctx *ctx, uint64_t token, const struct hm_module_member *holder,
                 const struct hm_name *name, uint64_t for_ms)
{
    struct hm_name scope = hm_name_of(SCOPE);
    const struct hm_module_record *record =
        hm_module_find_record(hm_module_records(ctx), &scope, hm_name_bytes(name));
    struct held held;
    char id[HM_ID_TEXT_BYTES];
    char text[160];
    uint64_t now = unix_ms();
    hm_id_format(&holder->id, id);
    if (read_record(record, &held) && held.ends_ms > now && strcmp(held.holder, id) != 0) {
        snprintf(text, sizeof text, "%s has it for another %" PRIu64 " s", held.host,
                 (held.ends_ms - now + 999) / 1000);
        refuse(ctx, token, HM_NAME_TAKEN, text);
        return;
    }
    snprintf(text, sizeof text, "%" PRIu64 " %s %s", now + for_ms, id, holder->name.text);
    commit(ctx, token, hm_name_bytes(name), record ? record->index : 0, text);
}

static void on_take(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    const struct lease *lease = hm_module_state(ctx);
    bool is_own = hm_id_is_none(&question->from); /* a command on this machine */
    struct hm_id requester = is_own ? hm_module_node_id(ctx) : question->from;
    const struct hm_module_member *holder = hm_module_find_member(ctx, &requester);
    struct hm_name name;
    uint64_t for_ms = 0;
    char word[HM_NAME_MAX + 1] = "";
    char text[160];
    /* The body is untrusted input. */
    snprintf(text, sizeof text, "%.*s", (int)question->body.size,
             question->body.data ? (const char *)question->body.data : "");
    (void)!sscanf(text, "{\"name\":\"%63[^\"]\",\"for\":%" SCNu64 "}", word, &for_ms);
    if (!hm_name_set(&name, word, strlen(word)) || !hm_name_is_label(&name)) {
        refuse(ctx, question->token, HM_BAD_ARGUMENT,
               "the name of a lease consists of letters, digits and inner hyphens, at most 63");
    } else if (for_ms == 0 || for_ms > lease->longest_ms) {
        snprintf(text, sizeof text, "a lease is for 1 to %" PRIu64 " s here (lease: {longest: ..})",
                 lease->longest_ms / 1000);
        refuse(ctx, question->token, HM_BAD_ARGUMENT, text);
    } else if (!holder) {
        refuse(ctx, question->token, HM_NOT_READY, "the host is no member yet: try again");
    } else {
        take(ctx, question->token, holder, &name, for_ms);
    }
}

static void on_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *answer)
{
    struct lease *lease = hm_module_state(ctx);
    struct hm_reply reply = *answer;
    if (answer->status == HM_CONFLICT) {
        reply.reason = hm_bytes_of_text("somebody else took it at the same moment");
    } else if (answer->status == HM_OK) {
        reply.body = hm_bytes_of_text("{\"taken\":true}"); /* for HTTP */
    }
    for (size_t i = 0; i < WAITING_MAX; i++) {
        if (lease->waiting[i].write == write) {
            lease->waiting[i].write = 0;
            lease->taken += answer->status == HM_OK;
            hm_module_reply(ctx, lease->waiting[i].token, &reply);
        }
    }
}

static void reply_with_list(struct hm_module_ctx *ctx, uint64_t token)
{
    struct hm_buf body = {0};
    struct held held;
    uint64_t now = unix_ms();
    for (size_t cursor = 0; next_held(ctx, &cursor, &held);) {
        hm_buf_printf(&body, "%s{\"name\":\"%.*s\",\"host\":\"%s\",\"left_ms\":%" PRIu64 "}",
                      body.size ? "," : "[", (int)held.name.size, (const char *)held.name.data,
                      held.host, held.ends_ms > now ? held.ends_ms - now : 0);
    }
    hm_buf_append_text(&body, body.size ? "]" : "[]");
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
    hm_buf_fini(&body);
}

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    if (!hm_module_has_state(ctx)) {
        refuse(ctx, question->token, HM_NOT_READY, "this node has no leases yet: try again");
    } else if (question->number == TAKE) {
        on_take(ctx, question);
    } else {
        reply_with_list(ctx, question->token);
    }
}

/* ---- settings and metrics ---- */

static const struct hm_conf_key settings[] = {{.name = "longest",
                                               .type = HM_CONF_DURATION,
                                               .help = "for how long a lease can be taken at most",
                                               .min = 1000,
                                               .fallback = "1h",
                                               .live = true}};
static const struct hm_conf_schema schema = {settings, 1, "Named locks."};

static void read_settings(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                          const struct hm_conf_node *root)
{
    struct lease *lease = hm_module_state(ctx);
    (void)root;
    lease->longest_ms = section ? hm_conf_duration(section, "longest") : 3600000;
}

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *root, struct hm_buf *error)
{
    (void)error;
    read_settings(ctx, section, root);
    return HM_OK;
}

static uint64_t count_held(const struct hm_module_ctx *ctx)
{
    struct held held;
    uint64_t count = 0;
    for (size_t cursor = 0; next_held(ctx, &cursor, &held);) {
        count++;
    }
    return count;
}

static void on_status(struct hm_module_ctx *ctx)
{
    hm_module_status_field(ctx, "leases", "%" PRIu64, count_held(ctx));
}

static void on_metrics(struct hm_module_ctx *ctx)
{
    static const struct hm_metric held = {"lease_held", "Leases that are held", HM_METRIC_GAUGE, 0};
    static const struct hm_metric taken = {"lease_taken_total", "Leases taken by way of this node",
                                           HM_METRIC_COUNTER, 0};
    const struct lease *lease = hm_module_state(ctx);
    hm_module_metric(ctx, &held, NULL, 0, count_held(ctx));
    hm_module_metric(ctx, &taken, NULL, 0, lease->taken);
}

static const struct hm_request_type requests[] = {
    {TAKE, "take", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {LIST, "list", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {"lease", NULL};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "lease",
                                    .roles = provided_roles,
                                    .feeds = HM_FEEDS_STATE,
                                    .schema = &schema,
                                    .state_size = sizeof(struct lease),
                                    .init = on_init,
                                    .reload = read_settings,
                                    .change = on_change,
                                    .event = on_event,
                                    .written = on_written,
                                    .tick = on_tick,
                                    .status = on_status,
                                    .requests = requests,
                                    .role_request = on_role_request,
                                    .metrics = on_metrics};

/* ---- on the command line ---- */

static int run_take(struct hm_cli *cli)
{
    uint32_t for_ms = FOR_DEFAULT_MS;
    struct hm_cli_reply answer;
    char body[160];
    int code = hm_cli_option_ms(cli, 'f', &for_ms);
    if (code != 0) {
        return code;
    }
    snprintf(body, sizeof body, "{\"name\":\"%.80s\",\"for\":%" PRIu32 "}", hm_cli_arg(cli, 0),
             for_ms);
    code = hm_cli_request(cli, TAKE, body, strlen(body), WRITE_MS, &answer);
    if (code != 0) {
        return code;
    }
    hm_cli_print(cli, "taken at %" PRIu64, answer.index);
    hm_cli_json_object(cli, NULL);
    hm_cli_json_number(cli, "index", answer.index);
    hm_cli_json_close(cli);
    return 0;
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"NAME", "HOST", "LEFT", NULL};
    struct hm_cli_reply answer;
    struct hm_buf text = {0};
    char name[HM_NAME_MAX + 1];
    char host[HM_NAME_MAX + 1];
    uint64_t left_ms;
    int size;
    int code = hm_cli_request(cli, LIST, NULL, 0, 0, &answer);
    if (code != 0) {
        return code;
    }
    hm_buf_append(&text, answer.body, answer.size);
    hm_buf_append(&text, "", 1);
    hm_cli_table(cli, headings);
    hm_cli_json_array(cli, NULL);
    for (const char *at = (const char *)text.data + 1;
         sscanf(at, "{\"name\":\"%63[^\"]\",\"host\":\"%63[^\"]\",\"left_ms\":%" SCNu64 "}%n", name,
                host, &left_ms, &size) == 3;
         at += size + 1) {
        hm_cli_cell(cli, "%s", name);
        hm_cli_cell(cli, "%s", host);
        hm_cli_cell(cli, "%" PRIu64 " s", (left_ms + 999) / 1000);
        hm_cli_json_object(cli, NULL);
        hm_cli_json_text(cli, "name", name, strlen(name));
        hm_cli_json_text(cli, "host", host, strlen(host));
        hm_cli_json_number(cli, "left_ms", left_ms);
        hm_cli_json_close(cli);
    }
    hm_cli_json_close(cli);
    hm_buf_fini(&text);
    return 0;
}

static const struct hm_cli_option take_options[] = {
    {"for", 'f', "TIME", "How long, unless it is taken again (30s)"}, {0}};
static const struct hm_cli_command take_command = {.name = "take",
                                                   .arguments = "NAME",
                                                   .help = "take a lease for this host",
                                                   .example = "printer --for 30s",
                                                   .options = take_options,
                                                   .run = run_take};
static const struct hm_cli_command list_command = {
    .name = "list", .help = "list the leases that are held", .run = run_list};
static const struct hm_cli_command *const commands[] = {&take_command, &list_command, NULL};

const struct hm_commands hm_commands = {
    .abi = HM_ABI, .help = "locks that end with their host", .list = commands};

/* ---- over HTTP ---- */

/* In the order in which on_take reads them. */
static const struct hm_conf_key parameters[] = {
    {.name = "name", .type = HM_CONF_LABEL, .required = true, .help = "which lease"},
    {.name = "for", .type = HM_CONF_DURATION, .min = 1, .fallback = "30s", .help = "how long"}};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/lease",
     .number = LIST,
     .permission = HM_HTTP_READ,
     .help = "The leases that are held",
     .example = "$URL/lease",
     .response = "[{\"name\": \"printer\", \"host\": \"a\", \"left_ms\": 25000}]"},
    {.method = "POST",
     .path = "/lease/{name}",
     .number = TAKE,
     .permission = HM_HTTP_WRITE,
     .subject = "name",
     .help = "Take a lease for the host that is asked",
     .parameters = {parameters, 2, "Which one."},
     .example = "$URL/lease/printer -d '{\"for\": \"30s\"}'",
     .response = "{\"taken\": true}"},
    {0},
};

const struct hm_http_routes hm_http_routes = {.abi = HM_ABI, .list = paths};

/* The control nodes enforce the limit, even against a compromised node with this role. */
static const struct hm_scope_rules scopes[] = {{.name = SCOPE, .records_max = 10000}, {0}};

const struct hm_control_hooks hm_control_hooks = {.abi = HM_ABI, .role = "lease", .scopes = scopes};
