/* `hivemind http`: prints the paths of the API. It runs in the command line program. */
#include "core/include/hivemind/command.h"
#include "modules/roles/http/all_routes.h"
#include "modules/roles/http/route_documentation.h"

static int print_api_reference(struct hm_cli *cli)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, complaints);
    const struct hm_http_route *const *routes = hm_http_role_routes(NULL, NULL, &complaints);
    hm_http_document(routes, &text);
    hm_http_role_routes_free(routes);
    struct hm_bytes rest = hm_buf_view(&text);
    struct hm_bytes line;
    while (hm_text_line(&rest, &line)) {
        hm_cli_print(cli, "%.*s", HM_TEXT(line));
    }
    hm_cli_json_text(cli, NULL, text.data, text.size);
    return complaints.size ? hm_cli_error(cli, HM_BAD_CONFIG, "%.*s", HM_TEXT(complaints)) : 0;
}

static const struct hm_cli_command document = {
    .name = "document",
    .help = "print the HTTP API reference",
    .doc = "Print the reference of all HTTP API endpoints as Markdown, including the endpoints of "
           "modules that are installed or in $HIVEMIND_MODULES. A running node serves the same "
           "information at /openapi.json.",
    .run = print_api_reference,
};

static const struct hm_cli_command *const list[] = {&document, NULL};

extern const struct hm_commands hm_http_commands;

const struct hm_commands hm_http_commands = {
    .abi = HM_ABI,
    .help = "describe the HTTP API",
    .list = list,
};
