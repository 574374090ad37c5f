/* Example role `load`: reports the load average of any machine, from any node:
 *
 *    hivemind load show            # this node
 *    hivemind load show web2       # another node
 *    curl $URL/load/web2           # the same, from a node with the http role
 *
 * It demonstrates a request between nodes (the receiving node forwards a query to the target
 * node), a CLI command and an HTTP route.
 *
 *    cc -shared -fPIC $(pkg-config --cflags hivemind) role_load.c -o load.so */
#include <hivemind/codec.h>
#include <hivemind/command.h>
#include <hivemind/http.h>
#include <hivemind/module.h>

#include <stdlib.h>

enum {
    SHOW = 1, /* body: the name of a node, or nothing; the reply is a load_report */
    MEASURE,  /* between nodes: returns the recipient's load_report */
};

/* clang-format off */
HM_CODEC_MESSAGE(load_report, "The load of one machine",
    HM_FIELD(name, node, "name of the node")
    HM_FIELD(u32, hundredths, "one-minute load average, multiplied by 100"))
/* clang-format on */

/* ---- in the node ---- */

#define PENDING_MAX 16 /* maximum outstanding forwarded requests */

struct load {
    struct pending {
        uint64_t id;    /* of the forwarded request; 0: the slot is free */
        uint64_t token; /* of the original request */
    } pending[PENDING_MAX];
};

static void reply_error(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                        const char *reason)
{
    hm_module_reply(ctx, token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(reason)});
}

static void reply_with_own_load(struct hm_module_ctx *ctx, uint64_t token)
{
    HM_LOCAL(hm_buf, body);
    double average;
    if (getloadavg(&average, 1) != 1) {
        reply_error(ctx, token, HM_IO, "cannot read the load average");
        return;
    }
    struct hm_load_report report = {*hm_module_name(ctx), (uint32_t)(average * 100)};
    hm_load_report_encode(&report, &body);
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

static void forward_request(struct hm_module_ctx *ctx, const struct hm_module_member *member,
                            uint64_t token)
{
    struct load *load = hm_module_state(ctx);
    struct hm_outgoing_request request = {.role = "load", .node = member->id, .number = MEASURE};
    struct pending *slot = HM_FIND(load->pending, PENDING_MAX, item, item->id == 0);
    if (slot && hm_module_request(ctx, &request, &slot->id) == HM_OK) {
        slot->token = token;
    } else {
        reply_error(ctx, token, HM_BUSY, "too many pending requests to other nodes; try again");
    }
}

static void handle_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_module_member *member;
    if (request->number == MEASURE || request->body.size == 0) {
        reply_with_own_load(ctx, request->token);
        return;
    }
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        if (hm_bytes_equal(hm_name_bytes(&member->name), request->body)) {
            forward_request(ctx, member, request->token);
            return;
        }
    }
    reply_error(ctx, request->token, HM_NOT_FOUND,
                "node not found; list the nodes with `hivemind members`");
}

/* Relays the other node's reply, or the error, to the original requester. */
static void relay_reply(struct hm_module_ctx *ctx, uint64_t id, const struct hm_reply *reply)
{
    struct load *load = hm_module_state(ctx);
    struct pending *slot = HM_FIND(load->pending, PENDING_MAX, item, item->id == id);
    if (slot) {
        slot->id = 0;
        hm_module_reply(ctx, slot->token, reply);
    }
}

static const struct hm_request_type requests[] = {
    {SHOW, "show", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {MEASURE, "measure", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {"load", NULL};

const struct hm_module hm_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "load",
    .roles = provided_roles,
    .state_size = sizeof(struct load),
    .requests = requests,
    .role_request = handle_request,
    .role_reply = relay_reply,
};

/* ---- on the command line ---- */

#define INVALID_REPLY "cannot parse the response; the node may run a different release of role load"

static int run_show(struct hm_cli *cli)
{
    static const char *const headings[] = {"NODE", "LOAD", NULL};
    const char *node = hm_cli_arg(cli, 0) ? hm_cli_arg(cli, 0) : "";
    struct hm_cli_reply reply;
    struct hm_load_report report;
    char load[32];
    int code = hm_cli_request(cli, SHOW, node, strlen(node), 0, &reply);
    if (code != 0) {
        return code;
    }
    if (!hm_load_report_decode((struct hm_bytes){reply.body, reply.size}, NULL, &report)) {
        return hm_cli_error(cli, HM_BAD_BYTES, INVALID_REPLY);
    }
    snprintf(load, sizeof load, "%.2f", report.hundredths / 100.0);
    hm_cli_table(cli, headings);
    hm_cli_cell(cli, "%s", report.node.text);
    hm_cli_cell(cli, "%s", load);
    hm_cli_json_object(cli, NULL);
    hm_cli_json_text(cli, "node", report.node.text, report.node.size);
    hm_cli_json_text(cli, "load", load, strlen(load));
    hm_cli_json_close(cli);
    return 0;
}

static const struct hm_cli_command show = {.name = "show",
                                           .arguments = "[NODE]",
                                           .help = "show the load average of a node",
                                           .example = "web2",
                                           .run = run_show};
static const struct hm_cli_command *const list[] = {&show, NULL};

const struct hm_commands hm_commands = {
    .abi = HM_ABI, .help = "show the load of machines", .list = list};

/* ---- over HTTP ---- */

static bool encode_request(const struct hm_http_input *input, struct hm_http_message *message,
                           struct hm_buf *error)
{
    (void)error;
    hm_buf_append_text(&message->body, hm_conf_text(input->parameters, "node"));
    return true;
}

static void decode_reply(const struct hm_http_input *input, struct hm_bytes reply,
                         struct hm_http_output *output)
{
    struct hm_load_report report;
    (void)input;
    if (!hm_load_report_decode(reply, NULL, &report)) {
        output->status = 502;
        hm_buf_append_text(&output->body, INVALID_REPLY);
        return;
    }
    hm_buf_append_text(&output->body, "{\"node\":");
    hm_utf8_put_json(&output->body, report.node.text, report.node.size);
    hm_buf_printf(&output->body, ",\"load\":%.2f}", report.hundredths / 100.0);
}

static const struct hm_conf_key parameters[] = {
    {.name = "node", .type = HM_CONF_LABEL, .required = true, .help = "name of the node"}};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/load/{node}",
     .number = SHOW,
     .permission = HM_HTTP_READ,
     .help = "get the load average of a node",
     .parameters = {parameters, 1, "The node."},
     .example = "$URL/load/web2",
     .response = "{\"node\": \"web2\", \"load\": 0.42}",
     .encode = encode_request,
     .decode = decode_reply},
    {0},
};

const struct hm_http_routes hm_http_routes = {.abi = HM_ABI, .list = paths};
