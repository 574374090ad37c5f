/* Example role `load`: reports the load average of any machine, from any node:
 *
 *    hivemind load show            # this node
 *    hivemind load show web2       # another node
 *    curl $URL/load/web2           # the same, from a node with the http role
 *
 * It demonstrates custom role messages (the receiving node forwards a request to the target
 * node), a
 * CLI command and an HTTP route.
 *
 *    cc -shared -fPIC $(pkg-config --cflags hivemind-module) role_load.c -o load.so */
#include <hivemind/command.h>
#include <hivemind/http.h>
#include <hivemind/module.h>

#include <stdio.h>
#include <stdlib.h>

enum {
    SHOW = 1,  /* body: the name of a node, or nothing */
    OWN,       /* between nodes: returns the recipient's load */
    SHOW_JSON, /* like SHOW, in JSON; body: {"node": ".."} */
    OWN_JSON,
};

#define WAITING_MAX 16 /* maximum outstanding forwarded requests */

struct load {
    struct {
        uint64_t ask;   /* id of the forwarded request; 0: the slot is free */
        uint64_t token; /* token of the original request */
    } waiting[WAITING_MAX];
};

/* ---- in the node ---- */

static void refuse(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                   const char *reason)
{
    hm_module_reply(ctx, token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(reason)});
}

static void tell_own(struct hm_module_ctx *ctx, uint64_t token, bool json)
{
    double load = 0;
    struct hm_buf body = {0};
    (void)!getloadavg(&load, 1);
    hm_buf_printf(&body, json ? "{\"node\": \"%s\", \"load\": %.2f}" : "%s %.2f",
                  hm_module_name(ctx)->text, load);
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
    hm_buf_fini(&body);
}

static void ask_other(struct hm_module_ctx *ctx, const struct hm_module_member *member,
                      uint64_t token, bool json)
{
    struct load *load = hm_module_state(ctx);
    struct hm_outgoing_request ask = {
        .role = "load", .node = member->id, .number = json ? OWN_JSON : OWN};
    for (size_t i = 0; i < WAITING_MAX; i++) {
        if (load->waiting[i].ask == 0 &&
            hm_module_request(ctx, &ask, &load->waiting[i].ask) == HM_OK) {
            load->waiting[i].token = token;
            return;
        }
    }
    refuse(ctx, token, HM_BUSY, "too many pending requests to other nodes; try again");
}

static void on_asked(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    const struct hm_module_member *member;
    size_t cursor = 0;
    bool json = question->number == SHOW_JSON || question->number == OWN_JSON;
    char name[HM_NAME_MAX + 1] = "";
    char text[128];
    /* The body is untrusted. A valid name never contains JSON escapes. */
    snprintf(text, sizeof text, "%.*s", (int)question->body.size,
             question->body.data ? (const char *)question->body.data : "");
    (void)!sscanf(text, json ? "{\"node\":\"%63[^\"]\"}" : "%63s", name);
    if (question->number == OWN || question->number == OWN_JSON || !*name) {
        tell_own(ctx, question->token, json);
        return;
    }
    while ((member = hm_module_next_member(ctx, &cursor))) {
        if (hm_name_is(&member->name, name)) {
            ask_other(ctx, member, question->token, json);
            return;
        }
    }
    refuse(ctx, question->token, HM_NOT_FOUND,
           "node not found; list the nodes with `hivemind members`");
}

/* Relays the other node's reply, or the error, to the original requester. */
static void on_answered(struct hm_module_ctx *ctx, uint64_t ask, const struct hm_reply *reply)
{
    struct load *load = hm_module_state(ctx);
    for (size_t i = 0; i < WAITING_MAX; i++) {
        if (load->waiting[i].ask == ask) {
            load->waiting[i].ask = 0;
            hm_module_reply(ctx, load->waiting[i].token, reply);
        }
    }
}

static const struct hm_request_type requests[] = {
    {SHOW, "show", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {SHOW_JSON, "show as JSON", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {OWN, "own load", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {OWN_JSON, "own load as JSON", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {0},
};

static const char *const performs[] = {"load", NULL};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "load",
                                    .performs = performs,
                                    .state_size = sizeof(struct load),
                                    .requests = requests,
                                    .role_request = on_asked,
                                    .role_reply = on_answered};

/* ---- on the command line ---- */

static int run_show(struct hm_cli *cli)
{
    static const char *const headings[] = {"NODE", "LOAD", NULL};
    const char *node = hm_cli_arg(cli, 0) ? hm_cli_arg(cli, 0) : "";
    struct hm_cli_reply answer;
    char name[HM_NAME_MAX + 1];
    char load[32];
    char text[128];
    int code = hm_cli_request(cli, SHOW, node, strlen(node), 0, &answer);
    if (code != 0) {
        return code;
    }
    snprintf(text, sizeof text, "%.*s", (int)answer.size, (const char *)answer.body);
    if (sscanf(text, "%63s %31s", name, load) != 2) {
        return hm_cli_error(
            cli, HM_BAD_BYTES,
            "cannot parse the response; the node may run a different release of role load");
    }
    hm_cli_table(cli, headings);
    hm_cli_cell(cli, "%s", name);
    hm_cli_cell(cli, "%s", load);
    hm_cli_json_object(cli, NULL);
    hm_cli_json_text(cli, "node", name, strlen(name));
    hm_cli_json_text(cli, "load", load, strlen(load));
    hm_cli_json_close(cli);
    return 0;
}

static const struct hm_cli_command show = {.name = "show",
                                           .words = "[NODE]",
                                           .help = "show the load average of a node",
                                           .example = "web2",
                                           .run = run_show};
static const struct hm_cli_command *const list[] = {&show, NULL};

const struct hm_commands hm_commands = {
    .abi = HM_COMMANDS_ABI, .help = "show the load of machines", .list = list};

/* ---- over HTTP ---- */

static const struct hm_conf_key parameters[] = {
    {.name = "node", .type = HM_CONF_LABEL, .required = true, .help = "whose"}};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/load/{node}",
     .number = SHOW_JSON,
     .right = HM_HTTP_READ,
     .help = "get the load average of a node",
     .parameters = {parameters, 1, "The node."},
     .example = "$URL/load/web2",
     .answer = "{\"node\": \"web2\", \"load\": 0.42}"},
    {0},
};

const struct hm_http_routes hm_http_routes = {.abi = HM_HTTP_ROUTES_ABI, .list = paths};
