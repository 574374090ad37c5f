/* The `hivemind dc` commands, and the HTTP route GET /dc. */
#include "modules/roles/dc/dc.h"

#include <hivemind/command.h>
#include <hivemind/http.h>
#include <hivemind/json.h>

#include <stdio.h>

extern const struct hm_commands hm_dc_commands;
extern const struct hm_http_routes hm_dc_http_routes;

/* Sends a change request and prints the result message. */
static int request_change(struct hm_cli *cli, uint32_t number, const char *body)
{
    struct hm_cli_reply answer;
    int code = hm_cli_request(cli, number, body, strlen(body), HM_DC_CHANGE_MS, &answer);
    if (code == 0) {
        const char *added = number == HM_DC_ADD ? strchr(body, ' ') + 1 : "";
        hm_cli_print(cli, "%.*s%s%s", (int)strcspn(added, ","), added,
                     *added ? " is a member; " : "", answer.reason);
        hm_cli_json_object(cli, NULL);
        hm_cli_json_text(cli, "result", answer.reason, strlen(answer.reason));
        hm_cli_json_close(cli);
    }
    return code;
}

static int change_list(struct hm_cli *cli, uint32_t number, const char *first)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_append_text(&body, first);
    for (size_t i = 0; hm_cli_arg(cli, i); i++) {
        hm_buf_printf(&body, " %s", hm_cli_arg(cli, i));
    }
    return request_change(cli, number, hm_buf_text(&body));
}

static int run_add(struct hm_cli *cli)
{
    const char *name = hm_cli_option(cli, 'a');
    return change_list(cli, HM_DC_ADD, name ? name : "-");
}

/* Implements `dc remove`, and `dc leave`, which has no names. */
static int run_remove(struct hm_cli *cli)
{
    return change_list(cli, HM_DC_REMOVE, hm_cli_option(cli, 'l') ? "1" : "0");
}

/* The request body is "NAME SERVICE ADDRESS ..". */
static int run_gip_add(struct hm_cli *cli)
{
    const char *service = hm_cli_option(cli, 's');
    const char *addrs = hm_cli_option(cli, 'd');
    char text[2048];
    if (!service) {
        return hm_cli_usage_error(cli,
                                  "--service is required: the name resolves to this data center "
                                  "while that service is healthy here");
    }
    snprintf(text, sizeof text, "%.254s %.63s %s", hm_cli_arg(cli, 0), service, addrs ? addrs : "");
    for (char *comma = text; (comma = strchr(comma, ','));) {
        *comma = ' ';
    }
    return request_change(cli, HM_DC_GIP_ADD, text);
}

static int run_gip_remove(struct hm_cli *cli)
{
    return request_change(cli, HM_DC_GIP_REMOVE, hm_cli_arg(cli, 0));
}

static int run_gip_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"NAME", "SERVICE", "ADDRESSES", NULL};
    static const char *const keys[] = {"name", "service", "addresses", NULL};
    return hm_cli_request_table(cli, HM_DC_GIP_LIST, headings, keys);
}

static int run_drain(struct hm_cli *cli)
{
    return request_change(cli, HM_DC_DRAIN, "1");
}

static int run_undrain(struct hm_cli *cli)
{
    return request_change(cli, HM_DC_DRAIN, "0");
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"NAME", "STATE",           "ROUND TRIP",
                                           "GIPS", "UNREACHABLE FOR", NULL};
    static const char *const keys[] = {"name", "state",         "round_trip_ms",
                                       "gips", "unreachable_s", NULL};
    return hm_cli_request_table(cli, HM_DC_LIST, headings, keys);
}

static const struct hm_cli_option add_options[] = {
    {"as", 'a', "NAME",
     "Name of this data center, if it is not in a federation yet (default: dc-0)"},
    {0}};
static const struct hm_cli_option remove_options[] = {
    {"lost", 'l', NULL, "Do not contact data centers that are permanently lost or unreachable"},
    {0}};
static const struct hm_cli_option gip_options[] = {
    {"service", 's', "NAME",
     "Resolve the name to this data center while this service is healthy here"},
    {"address", 'd', "ADDRESS,..",
     "Addresses to return for this data center (default: the service's VIPs or hosts)"},
    {0}};
static const struct hm_cli_command all[] = {
    {"add", "NAME,ADDRESS,PORT", .help = "add a data center to the federation",
     .example = "dc-1,192.168.0.99,9610", .options = add_options, .run = run_add},
    {"list", .help = "list the data centers and their state", .run = run_list},
    {"leave", .help = "remove this data center from its federation", .options = remove_options,
     .run = run_remove},
    {"remove", "NAME..", .help = "remove other data centers from the federation",
     .example = "dc-1 --lost", .options = remove_options, .run = run_remove},
    {"gip add", "NAME", .help = "add a DNS name (GIP) that fails over between data centers",
     .example = "shop.example --service web", .options = gip_options, .run = run_gip_add},
    {"gip remove", "NAME", .help = "remove a GIP", .run = run_gip_remove},
    {"gip list", .help = "list the GIPs of this data center", .run = run_gip_list},
    {"drain", .help = "fail over all GIPs to other data centers", .run = run_drain},
    {"undrain", .help = "resolve GIPs to this data center again", .run = run_undrain}};
static const struct hm_cli_command *const list[] = {&all[0], &all[1], &all[2], &all[3], &all[4],
                                                    &all[5], &all[6], &all[7], &all[8], NULL};

const struct hm_commands hm_dc_commands = {
    .abi = HM_ABI, .help = "manage failover between data centers", .list = list};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/dc",
     .number = HM_DC_LIST,
     .permission = HM_HTTP_READ,
     .help = "List the data centers of the federation and their state",
     .example = "$URL/dc",
     .response =
         "[{\"name\": \"ber\", \"state\": \"member\", \"round_trip_ms\": 0, \"unreachable_s\": 0, "
         "\"gips\": 1}]"},
    {0},
};

const struct hm_http_routes hm_dc_http_routes = {.abi = HM_ABI, .list = paths};
