/* `hivemind pause` and `hivemind resume`: the maintenance of a service. */
#include "core/base/typed_text.h"
#include "core/conf/value.h"
#include "core/plugin_host/command_line/module_commands.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "modules/sites/commands.h"
#include "modules/sites/nginx_report.h"

#include <hivemind/json.h>

#include <string.h>

enum { KEY_FOR = 256, KEY_MESSAGE, KEY_EXCEPT };

static int list_pauses(struct hm_cli *cli)
{
    static const char *const headings[] = {"SERVICE", "PLANNED END", "EXCEPT", "MESSAGE", nullptr};
    json_auto_t *pauses = nullptr;
    int code = hm_request_report(cli, HM_PAUSE_REQUEST_LIST, (struct hm_bytes){}, 0, &pauses);
    if (code != EXIT_OK) {
        return code;
    }
    if (json_array_size(pauses) == 0) {
        hm_cli_print(cli, "no service is paused");
    } else {
        hm_cli_table(cli, headings);
    }
    size_t i;
    json_t *pause;
    json_array_foreach(pauses, i, pause) {
        HM_LOCAL(hm_buf, networks);
        hm_join_json_names(json_object_get(pause, "except"), &networks);
        hm_cli_cell(cli, "%s", hm_json_text_at(pause, "service"));
        hm_cli_cell(cli, "%s%s", hm_json_text_at(pause, "until"),
                    json_is_true(json_object_get(pause, "overdue")) ? " (overdue)" : "");
        hm_cli_cell(cli, "%s", hm_buf_text(&networks));
        HM_LOCAL(hm_buf, message); /* a mark would reorder the columns */
        hm_typed_text_omit_direction_marks(hm_bytes_of_text(hm_json_text_at(pause, "message")),
                                           &message);
        hm_cli_cell(cli, "%s", hm_buf_text(&message));
    }
    hm_output_report(cli, pauses);
    return EXIT_OK;
}

static void print_pause(struct hm_cli *cli, const char *service, const json_t *pause)
{
    HM_LOCAL(hm_buf, networks);
    hm_join_json_names(json_object_get(pause, "except"), &networks);
    hm_cli_print(cli, "  clients get status 503%s%s", networks.size ? ", except for " : "",
                 hm_buf_text(&networks));
    hm_cli_print(cli, "  streams, DNS and open connections are not affected");
    hm_cli_print(cli, "  the pause does not end by itself; after %s, it is a critical problem",
                 hm_json_text_at(pause, "until"));
    hm_cli_print(cli, "  to end the pause: hivemind resume %s", service);
}

static void print_resumption(struct hm_cli *cli, const char *service, const json_t *report)
{
    if (!json_is_object(json_object_get(report, "previous"))) {
        hm_cli_print(cli, "  this command changed nothing. To list the pauses: hivemind pause");
    } else if (!json_is_true(json_object_get(report, "available"))) {
        hm_cli_print(cli,
                     "  warning: the service is unavailable, so any site or route that uses it now "
                     "returns status 502. Run `hivemind services %s`",
                     service);
    }
}

/* `pause` has a duration in place of its end. It is NULL to resume the service. */
static int change_pause(struct hm_cli *cli, const char *service, const struct hm_pause *pause)
{
    HM_LOCAL(hm_buf, body);
    json_auto_t *report = nullptr;
    struct hm_name name;
    if (!hm_name_set(&name, service, strlen(service)) || !hm_name_is_service(&name)) {
        return hm_cli_usage_error(
            cli, "'%s' is not a service name. To list all services, run `hivemind services`",
            service);
    }
    const uint32_t wait_ms = hm_min(hm_cli_timeout_ms(cli), HM_SPLIT_WAIT_MS_MAX);
    hm_buf_printf(&body, "%s %u\n", service, wait_ms);
    if (pause) {
        hm_pause_write(pause, &body);
    }
    int code = hm_request_report(cli, HM_PAUSE_REQUEST_SET, hm_buf_view(&body), wait_ms, &report);
    if (code != EXIT_OK) {
        return code;
    }
    const long long total = json_integer_value(json_object_get(report, "total"));
    hm_cli_print(cli, "service %s is %s: committed, and applied by %lld of %lld nginx nodes",
                 service, pause ? "paused" : "resumed",
                 total - (long long)json_array_size(json_object_get(report, "missing")), total);
    if (pause) {
        print_pause(cli, service, json_object_get(report, "pause"));
    } else {
        print_resumption(cli, service, report);
    }
    hm_nginx_warn_of_failed(cli, report, "rules");
    hm_output_report(cli, report);
    return hm_nginx_report_missing(cli, report);
}

static struct hm_bytes read_text_option(const struct hm_cli *cli, int key)
{
    const char *text = hm_cli_option(cli, key);
    return hm_bytes_of_text(text ? text : "");
}

static int run_pause(struct hm_cli *cli)
{
    const char *service = hm_cli_arg(cli, 0);
    const char *duration = hm_cli_option(cli, KEY_FOR);
    if (!service) {
        bool has_option =
            duration || hm_cli_option(cli, KEY_MESSAGE) || hm_cli_option(cli, KEY_EXCEPT);
        return has_option ? hm_cli_usage_error(cli, "specify the NAME of the service to pause")
                          : list_pauses(cli);
    }
    HM_LOCAL(hm_buf, why);
    struct hm_pause pause = {.except = read_text_option(cli, KEY_EXCEPT),
                             .message = read_text_option(cli, KEY_MESSAGE)};
    if (!hm_duration_read(duration ? duration : HM_PAUSE_DURATION_DEFAULT, false, &pause.end_ms) ||
        pause.end_ms < HM_PAUSE_DURATION_MS_MIN || pause.end_ms > HM_PAUSE_DURATION_MS_MAX) {
        return hm_cli_usage_error(
            cli, "--for must be a duration from 1s to 7d, such as 30m or 2h, not '%s'", duration);
    }
    HM_LOCAL(hm_arena, arena);
    hm_pause_clean(&pause, &arena);
    if (!hm_pause_is_valid(&pause, &why)) {
        return hm_cli_usage_error(cli, "%s", hm_buf_text(&why));
    }
    return change_pause(cli, service, &pause);
}

static int run_resume(struct hm_cli *cli)
{
    return change_pause(cli, hm_cli_arg(cli, 0), nullptr);
}

static const struct hm_cli_option options[] = {
    {"for", KEY_FOR, "DURATION",
     "The planned duration, up to 7d (default: " HM_PAUSE_DURATION_DEFAULT ")"},
    {"message", KEY_MESSAGE, "TEXT", "Show this text, of up to 200 bytes, on the error page"},
    {"except", KEY_EXCEPT, "NETWORK,..", "Keep serving these addresses and networks"},
    {},
};

const struct hm_cli_command hm_command_pause = {
    .name = "pause",
    .arguments = "[NAME]",
    .help = "show a service's maintenance page",
    .doc =
        "Pause the service NAME. Every nginx answers the requests for its sites and routes with "
        "status 503, also while the service has no instance, and its outages send no alert. "
        "Streams, DNS and open connections are not affected. After the planned duration, the "
        "pause continues, and becomes a critical problem; only `hivemind resume` ends it. "
        "Repeating the command replaces the whole pause. Without NAME, list the pauses.\vPausing "
        "requires a control node. The command waits until every nginx applies the change. After "
        "--timeout (at most 45s), it lists the nginx nodes that have not applied the change, "
        "and fails; the change stays committed.",
    .example = "shop --for 1h --message 'Back at noon' --except 203.0.113.7",
    .options = options,
    .run = run_pause,
};

const struct hm_cli_command hm_command_resume = {
    .name = "resume",
    .arguments = "NAME",
    .help = "resume a paused service",
    .doc = "End the pause of the service NAME, so that nginx proxies its requests again. Like "
           "`hivemind pause`, the command requires a control node, and waits for every nginx.",
    .example = "shop",
    .run = run_resume,
};
