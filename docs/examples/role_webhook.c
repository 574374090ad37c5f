/* Example role `webhook`: runs a command for each cluster event, compatibly with Serf event
 * handlers. The environment contains SERF_EVENT (member-join, member-update, member-leave,
 * member-failed, user), SERF_SELF_NAME, SERF_SELF_ROLE, SERF_USER_EVENT and SERF_USER_LTIME (the
 * event's index). Standard input contains a user event's data with a final newline, or a
 * member's tab-separated NAME, IP, ROLES and an empty fourth column.
 *
 *    cc -shared -fPIC $(pkg-config --cflags hivemind) role_webhook.c -o webhook.so
 *
 *    modules: [/usr/local/lib/my-modules]     # the directory of webhook.so
 *    roles: [host, webhook]
 *    webhook: {command: /usr/local/bin/on-event} */
#include <hivemind/module.h>

#define AT_ONCE     4  /* maximum concurrent commands */
#define WAITING_MAX 64 /* events that may wait; more are dropped, counted and logged */

struct webhook {
    const char *command;
    struct hm_module_runner *runner;
};

static const struct hm_conf_key keys[] = {
    {.name = "command", .type = HM_CONF_PATH, .required = true, .help = "the program to run"}};
static const struct hm_conf_schema schema = {keys, 1, "Runs a command for each event."};

static enum hm_status init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                           const struct hm_conf_node *root, struct hm_buf *error)
{
    struct webhook *hook = hm_module_state(ctx);
    (void)root, (void)error;
    hook->command = hm_conf_text(section, "command");
    hook->runner = hm_module_runner_new(ctx, AT_ONCE, WAITING_MAX);
    return HM_OK;
}

static void put_member(struct hm_buf *input, const struct hm_module_member *member)
{
    char ip[HM_ADDR_TEXT_BYTES];
    hm_buf_printf(input, "%s\t%s\t", member->name.text, hm_addr_format_ip(&member->addr, ip));
    for (uint32_t i = 0; i < member->role_count; i++) {
        hm_buf_printf(input, "%s%s", i ? "," : "", member->roles[i].text);
    }
    hm_buf_append_text(input, "\t\n");
}

/* Returns Serf's name for the event and appends the handler's input. Returns NULL for an event
 * that Serf does not have. */
static const char *describe(const struct hm_module_event *event, struct hm_buf *input)
{
    switch (event->kind) {
    case HM_EVENT_MEMBER_JOINED:
        put_member(input, event->member);
        return "member-join";
    case HM_EVENT_MEMBER_CHANGED:
        put_member(input, event->member);
        return "member-update";
    case HM_EVENT_MEMBER_LEFT:
        put_member(input, event->member);
        return "member-leave";
    case HM_EVENT_MEMBER_FAILED:
        put_member(input, event->member);
        return "member-failed";
    case HM_EVENT_USER:
        hm_buf_append(input, event->data.data, event->data.size);
        if (input->size && input->data[input->size - 1] != '\n') {
            hm_buf_append_text(input, "\n"); /* a shell's `read` wants whole lines */
        }
        return "user";
    default:
        return NULL;
    }
}

static void on_event(struct hm_module_ctx *ctx, const struct hm_module_event *event)
{
    struct webhook *hook = hm_module_state(ctx);
    struct hm_buf input = {0}, time = {0};
    const char *what = describe(event, &input);
    size_t role_count;
    if (event->kind == HM_EVENT_USER) {
        hm_buf_printf(&time, "%llu", (unsigned long long)event->index);
    }
    if (what) {
        const struct hm_module_variable variables[] = {
            {"SERF_EVENT", hm_bytes_of_text(what)},
            {"SERF_SELF_NAME", hm_name_bytes(hm_module_name(ctx))},
            {"SERF_SELF_ROLE", hm_name_bytes(hm_module_roles(ctx, &role_count))},
            {"SERF_USER_EVENT", event->name},
            {"SERF_USER_LTIME", hm_buf_view(&time)}};
        hm_module_runner_run(hook->runner,
                             &(struct hm_module_command){.path = hook->command,
                                                         .variables = variables,
                                                         .variable_count = 5,
                                                         .input = hm_buf_view(&input)});
    }
    hm_buf_fini(&input);
    hm_buf_fini(&time);
}

static void status(struct hm_module_ctx *ctx)
{
    const struct webhook *hook = hm_module_state(ctx);
    hm_module_runner_status_field(hook->runner, "webhook");
}

static void fini(struct hm_module_ctx *ctx)
{
    const struct webhook *hook = hm_module_state(ctx);
    hm_module_runner_free(hook->runner);
}

static const char *const provided_roles[] = {"webhook", NULL};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "webhook",
                                    .roles = provided_roles,
                                    .schema = &schema,
                                    .state_size = sizeof(struct webhook),
                                    .init = init,
                                    .event = on_event,
                                    .status = status,
                                    .fini = fini};
