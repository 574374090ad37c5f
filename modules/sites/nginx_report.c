#include "modules/sites/nginx_report.h"

#include "core/plugin_host/command_line/module_commands.h"

void hm_output_report(struct hm_cli *cli, const json_t *json)
{
    HM_LOCAL(hm_buf, text);
    hm_json_append(json, JSON_COMPACT, &text);
    (void)hm_cli_json_value(cli, NULL, text.data, text.size);
}

int hm_request_report(struct hm_cli *cli, uint32_t number, struct hm_bytes body, uint32_t wait_ms,
                      json_t **json)
{
    struct hm_cli_reply reply;
    int code = hm_cli_request(cli, number, body.data, body.size, wait_ms, &reply);
    *json = code == EXIT_OK ? json_loadb((const char *)reply.body, reply.size, 0, NULL) : NULL;
    return code != EXIT_OK || *json
               ? code
               : hm_cli_error(cli, HM_BAD_BYTES, "the control node returned invalid JSON");
}

void hm_join_json_names(const json_t *names, struct hm_buf *out)
{
    size_t i;
    json_t *name;
    json_array_foreach(names, i, name) {
        hm_buf_printf(out, "%s%s", i ? ", " : "",
                      json_is_string(name) ? json_string_value(name) : "");
    }
}

void hm_nginx_warn_of_failed(struct hm_cli *cli, const json_t *report, const char *subject)
{
    HM_LOCAL(hm_buf, names);
    hm_join_json_names(json_object_get(report, "failed"), &names);
    if (names.size) {
        hm_cli_print(cli,
                     "  warning: these failed nginx nodes are not counted: %s. If such a node "
                     "still serves clients, it uses its last %s until it rejoins",
                     hm_buf_text(&names), subject);
    }
}

int hm_nginx_report_missing(struct hm_cli *cli, const json_t *report)
{
    HM_LOCAL(hm_buf, names);
    const json_t *missing = json_object_get(report, "missing");
    if (json_array_size(missing) == 0) {
        return EXIT_OK;
    }
    hm_cli_flush_output(cli);
    hm_join_json_names(missing, &names);
    return hm_cli_error(cli, HM_TIMEOUT,
                        "the change is committed, but these nginx nodes have not applied it: %s. "
                        "They apply it when they reach the cluster; repeat the command to wait "
                        "again",
                        hm_buf_text(&names));
}
