/* `hivemind traffic`: shows the requests, errors and response times of the last minute. */
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/command_line/module_commands.h"
#include "core/wire/traffic_requests.h"
#include "modules/sites/commands.h"

#include <hivemind/json.h>

#include <stdlib.h>

enum { KEY_LIMIT = 256 };

#define FIGURE_HEADINGS "REQUESTS/S", "ERRORS", "MEAN TIME", "NOTE", NULL

static long long read_integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static bool is_failing(const json_t *row)
{
    return json_is_true(json_object_get(row, "failing"));
}

/* An unknown value is shown as "-", and a small value is never rounded to zero. */
static void add_number_cell(struct hm_cli *cli, const json_t *number, double factor,
                            const char *unit)
{
    double value = json_number_value(number) * factor;
    if (!json_is_number(number)) {
        hm_cli_cell(cli, "-");
    } else if (value > 0 && value < 0.1) {
        hm_cli_cell(cli, "<0.1%s", unit);
    } else {
        hm_cli_cell(cli, "%.*f%s", value > 0 && value < 100 ? 1 : 0, value, unit);
    }
}

static void add_figure_cells(struct hm_cli *cli, const json_t *row)
{
    HM_LOCAL(hm_buf, note);
    const char *separator = ": ";
    const json_t *version;
    size_t i;
    add_number_cell(cli, json_object_get(row, "requests_per_second"), 1, "");
    add_number_cell(cli, json_object_get(row, "error_ratio"), 100, "%");
    add_number_cell(cli, json_object_get(row, "mean_response_ms"), 1, " ms");
    hm_buf_append_text(&note, is_failing(row) ? "failing" : "");
    json_array_foreach(json_object_get(row, "versions"), i, version) {
        if (is_failing(version)) {
            hm_buf_printf(&note, "%s%s", separator, hm_json_text_at(version, "tag"));
            separator = ", ";
        }
    }
    long long instances = read_integer(row, "instances_with_errors");
    if (instances && !is_failing(row)) {
        hm_buf_printf(&note, "errors on %lld instance%s", instances, instances == 1 ? "" : "s");
    }
    long long unserved = read_integer(row, "unserved");
    if (unserved) {
        hm_buf_printf(&note, "%sno working instance for %lld request%s", note.size ? "; " : "",
                      unserved, unserved == 1 ? "" : "s");
    }
    hm_cli_cell(cli, "%s", hm_buf_text(&note));
}

static void add_service_cells(struct hm_cli *cli, const json_t *service)
{
    hm_cli_cell(cli, "%s", hm_json_text_at(service, "service"));
}

static void add_version_cells(struct hm_cli *cli, const json_t *version)
{
    hm_cli_cell(cli, "%s", hm_json_text_at(version, "tag"));
    hm_cli_cell(cli, "%lld%%", read_integer(version, "share"));
}

static void add_instance_cells(struct hm_cli *cli, const json_t *instance)
{
    HM_LOCAL(hm_buf, versions);
    const char *host = hm_json_text_at(instance, "host");
    const json_t *tag;
    size_t i;
    json_array_foreach(json_object_get(instance, "versions"), i, tag) {
        hm_buf_printf(&versions, "%s%s", i ? "," : "",
                      json_is_string(tag) ? json_string_value(tag) : "");
    }
    hm_cli_cell(cli, "%s", *host ? host : "(removed)");
    hm_cli_cell(cli, "%s", hm_json_text_at(instance, "addr"));
    hm_cli_cell(cli, "%s", versions.size ? hm_buf_text(&versions) : "-");
}

/* Prints a table and an empty line, unless there are no rows. */
static void print_table(struct hm_cli *cli, const json_t *rows, const char *const *headings,
                        void (*add_first_cells)(struct hm_cli *, const json_t *))
{
    const json_t *row;
    size_t i;
    if (json_array_size(rows) == 0) {
        return;
    }
    hm_cli_table(cli, headings);
    json_array_foreach(rows, i, row) {
        add_first_cells(cli, row);
        add_figure_cells(cli, row);
    }
    hm_cli_flush_output(cli);
    hm_text_table_fini(&cli->table);
    hm_cli_print(cli, "%s", "");
}

static const char *describe_state(const char *state)
{
    static const struct {
        const char *code, *text;
    } states[] = {
        {"starting", "is starting"},
        {"unreachable", "is unreachable"},
        {"failed", "has failed or was stopped"},
    };
    const typeof(*states) *found =
        HM_FIND(states, HM_COUNT(states), one, strcmp(one->code, state) == 0);
    return found ? found->text : state;
}

static void print_coverage(struct hm_cli *cli, const json_t *report, bool has_rows)
{
    const json_t *nodes = json_object_get(report, "nginx"), *node;
    size_t i, reporting = 0;
    json_array_foreach(nodes, i, node) {
        if (read_integer(node, "window_ms") > 0) {
            reporting++;
        }
    }
    if (json_array_size(nodes) == 0) {
        hm_cli_print(cli, "no traffic figures: the cluster has no nginx node");
    } else if (reporting == 0) {
        hm_cli_print(cli, "no traffic figures: no nginx node has reported");
    } else {
        hm_cli_print(cli, "%sHTTP requests in the last minute, reported by %zu of %zu nginx nodes",
                     has_rows ? "" : "no ", reporting, json_array_size(nodes));
    }
    json_array_foreach(nodes, i, node) {
        const char *state = hm_json_text_at(node, "state");
        if (strcmp(state, "ok") != 0) {
            hm_cli_print(cli, "  incomplete: %s %s", hm_json_text_at(node, "node"),
                         describe_state(state));
        }
    }
    if (json_is_true(json_object_get(report, "overflow"))) {
        hm_cli_print(cli, "  incomplete: too many services or instances have traffic; see "
                          "`hivemind help limits`");
    }
    if (read_integer(report, "omitted")) {
        hm_cli_print(cli, "  %lld more not listed; see --limit", read_integer(report, "omitted"));
    }
}

static void print_report(struct hm_cli *cli, json_t *report)
{
    static const char *const service_headings[] = {"SERVICE", FIGURE_HEADINGS};
    static const char *const version_headings[] = {"VERSION", "SHARE", FIGURE_HEADINGS};
    static const char *const instance_headings[] = {"HOST", "ADDRESS", "VERSION", FIGURE_HEADINGS};
    json_auto_t *services = hm_cli_arg(cli, 0) ? json_pack("[O]", report)
                                               : json_incref(json_object_get(report, "services"));
    print_table(cli, services, service_headings, add_service_cells);
    print_table(cli, json_object_get(report, "versions"), version_headings, add_version_cells);
    print_table(cli, json_object_get(report, "instances"), instance_headings, add_instance_cells);
    print_coverage(cli, report, json_array_size(services) > 0);
}

static int run_traffic(struct hm_cli *cli)
{
    const char *service = hm_cli_arg(cli, 0), *limit_text = hm_cli_option(cli, KEY_LIMIT);
    char *end = NULL;
    long limit = limit_text ? strtol(limit_text, &end, 10) : HM_TRAFFIC_LIMIT_DEFAULT;
    struct hm_name name;
    if (service && !(hm_name_set(&name, service, strlen(service)) && hm_name_is_service(&name))) {
        return hm_cli_usage_error(cli,
                                  "'%s' is not a service name. To list the services and their "
                                  "virtual hosts, run `hivemind services`",
                                  service);
    }
    if (limit < 1 || limit > HM_TRAFFIC_LIMIT_MAX || (end && *end)) {
        return hm_cli_usage_error(cli, "--limit must be a number from 1 to %d",
                                  HM_TRAFFIC_LIMIT_MAX);
    }
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply reply = {0};
    hm_buf_printf(&body, "%ld%s%s", limit, service ? " " : "", service ? service : "");
    int code = hm_cli_request(cli, HM_TRAFFIC_REQUEST_FIGURES, body.data, body.size,
                              HM_TRAFFIC_WAIT_MS, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    json_auto_t *report = json_loadb((const char *)reply.body, reply.size, 0, NULL);
    if (!report) {
        return hm_cli_error(cli, HM_BAD_BYTES, "the control node returned invalid JSON");
    }
    if (cli->invocation->options.json) {
        (void)hm_cli_json_value(cli, NULL, reply.body, reply.size);
    } else {
        print_report(cli, report);
    }
    return EXIT_OK;
}

static const struct hm_cli_option options[] = {
    {"limit", KEY_LIMIT, "N",
     "List at most N services or instances (default: " HM_AS_TEXT(HM_TRAFFIC_LIMIT_DEFAULT) ")"},
    {0},
};

const struct hm_cli_command hm_command_traffic = {
    .name = "traffic",
    .arguments = "[SERVICE]",
    .help = "show request rates, errors and response times",
    .doc = "Show the request rate, the error ratio and the mean time to first byte of the last "
           "minute, summed over all nginx nodes. Without SERVICE, list the services that had "
           "requests, worst first. With SERVICE, compare the versions of its split and its "
           "instances.\vAn error is a 5xx status, a missing response, or a request for which nginx "
           "had no instance. A service counts each request once; versions and instances count "
           "attempts, including retries. Run the command on a node with the role control, dns or "
           "http. See `hivemind help live-traffic`.",
    .example = "web",
    .options = options,
    .run = run_traffic,
};
