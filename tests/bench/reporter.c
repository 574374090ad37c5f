/* Role `reporter`, for the benchmark `members`. Immediately prints what its node learns: `failed
 * NAME`, `event NAME`, and `is_complete` when the expected number of members is reached. Uses only
 * the public module interface. */
#include <hivemind/module.h>

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

/* Polling intervals. A node that joins or falls behind learns of members without events, so the
 * role also polls until the member list is complete. The interval is an error in the measured time,
 * but a thousand nodes that poll fast would distort the measurement, too. After admission, all
 * nodes therefore share one polling rate: 100 nodes poll every 26 ms, and 1,000 every 251 ms. */
#define CLUSTER_POLLS_PER_MS 4
#define JOINING_POLL_MS      20

struct reporter {
    uint64_t members; /* expected number of members */
    bool is_complete;
};

static const struct hm_conf_key keys[] = {{.name = "members",
                                           .type = HM_CONF_INTEGER,
                                           .required = true,
                                           .min = 1,
                                           .max = 1000000,
                                           .help = "expected number of members"}};
static const struct hm_conf_schema schema = {keys, 1, "Prints membership changes and events."};

/* Prints a line with a single write, so that it does not interleave with log lines. */
__attribute__((format(printf, 1, 2))) static void print_line(const char *format, ...)
{
    char line[512];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    if (size > 0) {
        size = size < (int)sizeof line ? size : (int)sizeof line - 1;
        (void)!write(STDOUT_FILENO, line, (size_t)size);
    }
}

static enum hm_status init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                           const struct hm_conf_node *root, struct hm_buf *error)
{
    struct reporter *reporter = hm_module_state(ctx);
    (void)root;
    if (!section || !hm_conf_is_set(section, "members")) {
        hm_buf_printf(error, "role reporter requires the setting reporter.members");
        return HM_BAD_CONFIG;
    }
    reporter->members = (uint64_t)hm_conf_integer(section, "members");
    return HM_OK;
}

static void report_progress(struct hm_module_ctx *ctx, hm_ms now)
{
    struct reporter *reporter = hm_module_state(ctx);
    uint64_t total = hm_module_member_count(ctx);
    bool is_complete = total == reporter->members;
    if (is_complete && !reporter->is_complete) {
        print_line("whole\n");
    }
    reporter->is_complete = is_complete;
    hm_ms interval_ms = total ? 1 + reporter->members / CLUSTER_POLLS_PER_MS : JOINING_POLL_MS;
    hm_module_wake(ctx, is_complete ? HM_NEVER : now + interval_ms);
}

static enum hm_status start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    report_progress(ctx, hm_module_now(ctx));
    return HM_OK;
}

static void on_event(struct hm_module_ctx *ctx, const struct hm_module_event *event)
{
    if (event->kind == HM_EVENT_MEMBER_FAILED) {
        print_line("failed %s\n", event->member->name.text);
    } else if (event->kind == HM_EVENT_USER) {
        print_line("event %.*s\n", (int)event->name.size, (const char *)event->name.data);
    }
    report_progress(ctx, hm_module_now(ctx));
}

static const char *const provided_roles[] = {"reporter", NULL};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "reporter",
                                    .roles = provided_roles,
                                    .schema = &schema,
                                    .state_size = sizeof(struct reporter),
                                    .init = init,
                                    .start = start,
                                    .event = on_event,
                                    .tick = report_progress};
