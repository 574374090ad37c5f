#include "modules/commands/nginx/https_requests.h"

#include "core/plugin_host/command_line/module_commands.h"

#include <stdlib.h>

void hm_https_prefer_local_nginx(struct hm_cli *cli)
{
    struct hm_invocation *invocation = cli->invocation;
    const char *path = getenv("HIVEMIND_SOCKET");
    if (!cli->is_open && !invocation->options.socket && !(path && *path)) {
        invocation->client = (struct hm_client){.timeout_ms = invocation->options.timeout_ms};
        cli->is_open = hm_control_find_nginx(&invocation->client.control);
    }
}

int hm_https_send_request(struct hm_cli *cli, uint32_t number, const void *body, size_t size,
                          struct hm_cli_reply *reply)
{
    hm_https_prefer_local_nginx(cli);
    return hm_cli_request(cli, number, body, size, 0, reply);
}

void hm_https_print_change(struct hm_cli *cli, const struct hm_cli_reply *reply)
{
    hm_cli_print(cli, reply->index ? "%s, committed (log index %llu)" : "%s", reply->reason,
                 (unsigned long long)reply->index);
}

int hm_https_request_change(struct hm_cli *cli, enum hm_nginx_request number, const void *body,
                            size_t size)
{
    struct hm_cli_reply reply;
    int code = hm_https_send_request(cli, number, body, size, &reply);
    if (code == EXIT_OK) {
        hm_https_print_change(cli, &reply);
    }
    return code;
}

int hm_https_check_redirect_options(const struct hm_cli *cli)
{
    if (hm_cli_option(cli, HM_HTTPS_KEY_REDIRECT) && hm_cli_option(cli, HM_HTTPS_KEY_NO_REDIRECT)) {
        return hm_cli_usage_error(cli, "specify either --redirect or --no-redirect, not both");
    }
    return EXIT_OK;
}
