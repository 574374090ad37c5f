/* A role as somebody built it for the interface of a release that is long gone: test_abi.py
 * compiles it with the headers of each number, and runs it in today's node. It uses a bit of
 * everything. */
#include <hivemind/command.h>
#include <hivemind/module.h>

#include <pthread.h>
#include <stdio.h>

enum { ECHO = 1 };

struct old {
    const char *word;
    uint64_t events;
    uint64_t ask;
    pthread_t thread;
    bool posted;
    char answer[64];
};

static const struct hm_conf_key keys[] = {
    {.name = "word", .type = HM_CONF_TEXT, .fallback = "hello", .help = "what it says"}};
static const struct hm_conf_schema schema = {keys, 1, "Shows that it still runs."};

static enum hm_status init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                           const struct hm_conf_node *root, struct hm_buf *error)
{
    struct old *old = hm_module_state(ctx);
    (void)root, (void)error;
    old->word = section ? hm_conf_text(section, "word") : "hello";
    return HM_OK;
}

static void on_posted(struct hm_module_ctx *ctx, void *argument)
{
    struct old *old = ctx ? hm_module_state(ctx) : argument;
    old->posted = true;
}

static void *run(void *argument)
{
    struct hm_module_ctx *ctx = argument;
    (void)!hm_module_post(ctx, on_posted, hm_module_state(ctx));
    return NULL;
}

static enum hm_status start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct old *old = hm_module_state(ctx);
    (void)error;
    pthread_create(&old->thread, NULL, run, ctx);
    hm_module_wake(ctx, hm_module_now(ctx) + 100);
    return HM_OK;
}

static void tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct old *old = hm_module_state(ctx);
    struct hm_outgoing_request ask = {
        .role = "old", .number = ECHO, .body = hm_bytes_of_text(old->word)};
    if (old->answer[0] == '\0' && hm_module_request(ctx, &ask, &old->ask) == HM_OK) {
        hm_module_wake(ctx, now + 6000);
    }
}

static void requested(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    struct hm_reply reply = {.status = HM_NOT_FOUND};
    if (question->number == ECHO) {
        reply = (struct hm_reply){.body = question->body};
    }
    hm_module_reply(ctx, question->token, &reply);
}

static void answered(struct hm_module_ctx *ctx, uint64_t ask, const struct hm_reply *reply)
{
    struct old *old = hm_module_state(ctx);
    snprintf(old->answer, sizeof old->answer, "%s %.*s",
             ask == old->ask ? hm_status_name(reply->status) : "?", (int)reply->body.size,
             (const char *)reply->body.data);
}

static void event(struct hm_module_ctx *ctx, const struct hm_module_event *event)
{
    struct old *old = hm_module_state(ctx);
    old->events += event->kind == HM_EVENT_USER;
}

static void status(struct hm_module_ctx *ctx)
{
    const struct old *old = hm_module_state(ctx);
    size_t cursor = 0, members = 0;
    while (hm_module_next_member(ctx, &cursor)) {
        members++;
    }
    hm_module_status_field(ctx, "old", "node=%s members=%zu events=%llu posted=%d answer=%s",
                           hm_module_name(ctx)->text, members, (unsigned long long)old->events,
                           old->posted, old->answer);
}

static void fini(struct hm_module_ctx *ctx)
{
    struct old *old = hm_module_state(ctx);
    if (old->thread) {
        pthread_join(old->thread, NULL);
    }
}

static const struct hm_request_type requests[] = {
    {ECHO, "echo", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {"old", NULL};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "old",
                                    .roles = provided_roles,
                                    .schema = &schema,
                                    .state_size = sizeof(struct old),
                                    .init = init,
                                    .start = start,
                                    .event = event,
                                    .tick = tick,
                                    .status = status,
                                    .requests = requests,
                                    .role_request = requested,
                                    .role_reply = answered,
                                    .fini = fini};

/* ---- hivemind old echo WORD ---- */

static int run_echo(struct hm_cli *cli)
{
    struct hm_cli_reply answer;
    const char *word = hm_cli_arg(cli, 0);
    int code = hm_cli_request(cli, ECHO, word, strlen(word), 0, &answer);
    if (code == 0) {
        hm_cli_print(cli, "%.*s", (int)answer.size, (const char *)answer.body);
        hm_cli_json_object(cli, NULL);
        hm_cli_json_text(cli, "said", answer.body, answer.size);
        hm_cli_json_close(cli);
    }
    return code;
}

static const struct hm_cli_command echo = {
    .name = "echo", .arguments = "WORD", .help = "say it again", .run = run_echo};
static const struct hm_cli_command *const list[] = {&echo, NULL};
const struct hm_commands hm_commands = {
    .abi = HM_ABI, .help = "shows that it still runs", .list = list};
