/* `hivemind dns query`: shows and explains a DNS node's answer for a name. */
#include "dns_processor/commands/commands.h"

#include "dns_processor/protocol/messages.h"

#include <hivemind/json.h>

#include <string.h>

#define KEY_TRACE 't'

static void put_text(struct hm_cli *cli, const json_t *object, const char *key)
{
    const char *text = hm_json_text_at(object, key);
    hm_cli_json_text(cli, key, text, strlen(text));
}

static void print_records(struct hm_cli *cli, const json_t *answer)
{
    const json_t *records = json_object_get(answer, "records");
    put_text(cli, answer, "code");
    hm_cli_json_array(cli, "records");
    for (size_t i = 0; i < json_array_size(records); i++) {
        const char *record = json_string_value(json_array_get(records, i));
        const char *text = record ? record : "";
        hm_cli_print(cli, "%s", text);
        hm_cli_json_text(cli, NULL, text, strlen(text));
    }
    hm_cli_json_close(cli);
    if (json_array_size(records) == 0) {
        hm_cli_print(cli, "no records: %s", hm_json_text_at(answer, "code"));
    }
}

/* Adds the zone's tag filter to the JSON output, and appends a human-readable description to
 * `out`. */
static void print_tag_filter(struct hm_cli *cli, const json_t *answer, struct hm_buf *out)
{
    const json_t *tags = json_object_get(answer, "shown_tags");
    if (!json_is_array(tags)) {
        return; /* no filter */
    }
    hm_dns_command_json(cli, "shown_tags", json_incref(json_object_get(answer, "shown_tags")));
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        hm_buf_printf(out, "%s%s",
                      i ? " or " : "; the zone publishes only services and hosts with the tag ",
                      tag ? tag : "");
    }
}

static void print_source(struct hm_cli *cli, const json_t *answer)
{
    const char *zone = hm_json_text_at(answer, "zone");
    const char *holder = hm_json_text_at(answer, "holder");
    const char *service = hm_json_text_at(answer, "service");
    const char *records_of = hm_json_text_at(answer, "records_of");
    HM_LOCAL(hm_buf, filter_text);
    put_text(cli, answer, "zone");
    put_text(cli, answer, "holder");
    put_text(cli, answer, "records_of");
    put_text(cli, answer, "service");
    print_tag_filter(cli, answer, &filter_text);
    if (!*zone) {
        hm_cli_print(cli, "source: none, the name is not in any zone of the cluster");
    } else if (strcmp(holder, "none") == 0) {
        hm_cli_print(cli,
                     "source: zone %s, which has no service, host or record with this name%.*s",
                     zone, HM_TEXT(filter_text));
    } else if (strcmp(holder, "zone") == 0) {
        hm_cli_print(cli, "source: zone %s itself", zone);
    } else if (strcmp(holder, "secondary") == 0) {
        hm_cli_print(cli, "source: secondary zone %s, transferred from its primary", zone);
    } else if (strcmp(holder, "delegation") == 0) {
        hm_cli_print(cli, "source: zone %s, which is delegated to other DNS servers", zone);
    } else if (*records_of) {
        hm_cli_print(cli, "source: records of %s in zone %s", records_of, zone);
    } else {
        if (strcmp(holder, "vhost") == 0) {
            holder = *service ? "virtual host of service" : "virtual host that only redirects,";
        }
        hm_cli_print(cli, "source: %s%s%s in zone %s", holder, *service ? " " : "", service, zone);
    }
}

static void print_instances(struct hm_cli *cli, const json_t *answer)
{
    static const char *const headings[] = {"HOST", "ADDRESS", "RETURNED", "REASON", NULL};
    const json_t *instances = json_object_get(answer, "instances");
    hm_dns_command_json(cli, "instances", json_incref(json_object_get(answer, "instances")));
    for (size_t i = 0; i < json_array_size(instances); i++) {
        const json_t *instance = json_array_get(instances, i);

        if (i == 0) {
            hm_cli_table(cli, headings);
        }
        hm_cli_cell(cli, "%s", hm_json_text_at(instance, "host"));
        hm_cli_cell(cli, "%s", hm_json_text_at(instance, "addr"));
        hm_cli_cell(cli, "%s", json_is_true(json_object_get(instance, "returned")) ? "yes" : "no");
        hm_cli_cell(cli, "%s", hm_json_text_at(instance, "reason"));
    }
}

int hm_dns_command_explain(struct hm_cli *cli, const char *name, const char *type,
                           json_t **reported)
{
    struct hm_cli_reply answer;
    json_auto_t *request = json_pack("{s:s, s:s}", "name", name, "type", type);
    HM_AUTO_FREE char *text = request ? json_dumps(request, JSON_COMPACT) : NULL;
    if (!text) {
        return hm_cli_usage_error(cli, "NAME and TYPE must be valid UTF-8");
    }
    int code = hm_cli_request(cli, HM_DNS_REQUEST_WHY, text, strlen(text), 0, &answer);
    *reported = code ? NULL : json_loadb((const char *)answer.body, answer.size, 0, NULL);
    return code;
}

static int run_query(struct hm_cli *cli)
{
    json_auto_t *reported = NULL;
    const char *type = hm_cli_arg(cli, 1);
    int code = hm_dns_command_explain(cli, hm_cli_arg(cli, 0), type ? type : "A", &reported);
    if (code != 0) {
        return code;
    }
    hm_cli_json_object(cli, NULL);
    print_records(cli, reported);
    if (hm_cli_option(cli, KEY_TRACE)) {
        print_source(cli, reported);
        print_instances(cli, reported);
    }
    hm_cli_json_close(cli);
    return code;
}

static const struct hm_cli_option options[] = {
    {"trace", KEY_TRACE, NULL,
     "Show the source of the answer, and why each instance is included or omitted"},
    {0},
};

const struct hm_cli_command hm_dns_command_query = {
    .name = "query",
    .arguments = "NAME [TYPE]",
    .help = "show and explain the answer to a DNS query",
    .doc = "Show the answer that a DNS node currently returns for NAME and TYPE (default: A). "
           "Filters are not applied.",
    .example = "web.corp.internal A",
    .options = options,
    .run = run_query,
};
