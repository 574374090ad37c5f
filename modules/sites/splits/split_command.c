/* `hivemind split`: shows, sets or ends the traffic split of a service. */
#include "core/plugin_host/command_line/module_commands.h"
#include "core/service/traffic_split.h"
#include "modules/sites/nginx_report.h"

#include <hivemind/json.h>

#include <strings.h>

enum { KEY_CLEAR = 256, KEY_FORCE };

/* Converts the untrusted JSON object of a reply. Invalid shares are omitted. */
static struct hm_split read_shares(json_t *shares)
{
    struct hm_split split = {0};
    const char *tag;
    json_t *percent;
    json_object_foreach(shares, tag, percent) {
        HM_LOCAL(hm_buf, text);
        HM_LOCAL(hm_buf, why);
        hm_buf_printf(&text, "%s=%lld", tag, (long long)json_integer_value(percent));
        (void)!hm_split_add(&split, hm_buf_view(&text), &why);
    }
    return split;
}

/* `service` is NULL for all services. */
static int list_splits(struct hm_cli *cli, const char *service)
{
    static const char *const headings[] = {"SERVICE", "SHARES", "NO HEALTHY INSTANCE", NULL};
    json_auto_t *all = NULL;
    int code = hm_request_report(cli, HM_SPLIT_REQUEST_LIST, (struct hm_bytes){0}, 0, &all);
    if (code != EXIT_OK) {
        return code;
    }
    size_t i, listed = 0;
    json_t *item;
    hm_cli_json_array(cli, NULL);
    json_array_foreach(all, i, item) {
        const char *name = json_string_value(json_object_get(item, "service"));
        if (!name || (service && strcasecmp(name, service) != 0)) {
            continue;
        }
        HM_LOCAL(hm_buf, shares);
        HM_LOCAL(hm_buf, unavailable);
        struct hm_split split = read_shares(json_object_get(item, "shares"));
        hm_split_describe(&split, &shares);
        hm_join_json_names(json_object_get(item, "unavailable"), &unavailable);
        if (listed++ == 0) {
            hm_cli_table(cli, headings);
        }
        hm_cli_cell(cli, "%s", name);
        hm_cli_cell(cli, "%s", hm_buf_text(&shares));
        hm_cli_cell(cli, "%s", hm_buf_text(&unavailable));
        hm_output_report(cli, item);
    }
    hm_cli_json_close(cli);
    if (listed == 0) {
        hm_cli_print(cli, service ? "service %s has no split" : "no service has a split", service);
    }
    return EXIT_OK;
}

/* Appends the sites that the split excludes, and the sites and routes that it has taken down. */
static void join_excluded_sites(json_t *report, struct hm_buf *out)
{
    json_auto_t *sites = json_object();
    const char *name;
    json_t *item;
    size_t i;
    json_array_foreach(json_object_get(report, "excluded_vhosts"), i, item) {
        json_object_set_new(sites, json_string_value(item), json_true());
    }
    json_array_foreach(json_object_get(report, "losses"), i, item) {
        HM_LOCAL(hm_buf, lost);
        hm_buf_printf(&lost, "%s%s", hm_json_text_at(item, "site"), hm_json_text_at(item, "path"));
        json_object_set_new(sites, hm_buf_text(&lost), json_true());
    }
    json_object_del(sites, "");
    json_object_foreach(sites, name, item) {
        hm_buf_printf(out, "%s%s", out->size ? ", " : "", name);
    }
}

static void print_warnings(struct hm_cli *cli, json_t *report)
{
    HM_LOCAL(hm_buf, vhosts);
    join_excluded_sites(report, &vhosts);
    if (vhosts.size) {
        hm_cli_print(cli,
                     "  warning: no healthy instance with a listed tag serves %s, so clients get "
                     "status 502. Also list the tag of the instances that serve those names, as "
                     "TAG=0, or give one of those instances a listed tag",
                     hm_buf_text(&vhosts));
    }
    if (json_is_true(json_object_get(report, "mixed_protocols"))) {
        hm_cli_print(cli,
                     "  warning: only some instances have --backend-https, but nginx now uses "
                     "HTTPS for all of them. Requests to an instance without HTTPS get status 502");
    }
    hm_nginx_warn_of_failed(cli, report, "split");
}

static int print_report(struct hm_cli *cli, const char *service, const struct hm_split *split,
                        json_t *report)
{
    HM_LOCAL(hm_buf, shares);
    HM_LOCAL(hm_buf, undo);
    struct hm_split previous = read_shares(json_object_get(report, "previous"));
    json_t *missing = json_object_get(report, "missing");
    long long total = json_integer_value(json_object_get(report, "total"));
    hm_split_describe(split, &shares);
    bool needs_force = json_is_true(json_object_get(report, "undo_needs_force"));
    hm_split_write_command(service, &previous, needs_force, &undo);
    hm_cli_print(cli, "service %s %s%s: committed, and applied by %lld of %lld nginx nodes",
                 service, split->count ? "is split " : "has no split", hm_buf_text(&shares),
                 total - (long long)json_array_size(missing), total);
    if (json_equal(json_object_get(report, "previous"), json_object_get(report, "shares"))) {
        bool was_kept = json_is_true(json_object_get(report, "previous_kept"));
        hm_cli_print(cli, was_kept ? "  this command replaced the restored setting with the "
                                     "setting that nginx had kept"
                                   : "  this command changed nothing");
        json_object_set_new(report, "undo", json_null());
    } else {
        hm_cli_print(cli, "  to undo: %s", hm_buf_text(&undo));
        json_object_set_new(report, "undo", json_string(hm_buf_text(&undo)));
    }
    print_warnings(cli, report);
    hm_output_report(cli, report);
    return hm_nginx_report_missing(cli, report);
}

static int change_split(struct hm_cli *cli, const char *service, const struct hm_split *split)
{
    HM_LOCAL(hm_buf, body);
    json_auto_t *report = NULL;
    uint32_t wait_ms = hm_min(hm_cli_timeout_ms(cli), HM_SPLIT_WAIT_MS_MAX);
    hm_buf_printf(&body, "%s %u%s\n", service, wait_ms,
                  hm_cli_option(cli, KEY_FORCE) ? " force" : "");
    hm_split_write(split, &body);
    int code = hm_request_report(cli, HM_SPLIT_REQUEST_SET, hm_buf_view(&body), wait_ms, &report);
    return code == EXIT_OK ? print_report(cli, service, split, report) : code;
}

static int run_split(struct hm_cli *cli)
{
    const char *service = hm_cli_arg(cli, 0), *share;
    bool clears = hm_cli_option(cli, KEY_CLEAR);
    struct hm_split split = {0};
    struct hm_name name;
    HM_LOCAL(hm_buf, why);
    if (service && !(hm_name_set(&name, service, strlen(service)) && hm_name_is_service(&name))) {
        return hm_cli_usage_error(cli, "'%s' is not a service name", service);
    }
    if (clears && (!service || hm_cli_arg(cli, 1))) {
        return hm_cli_usage_error(cli, "--clear needs a NAME, and cannot be combined with shares");
    }
    bool is_valid = true;
    for (size_t i = 1; service && is_valid && (share = hm_cli_arg(cli, i)); i++) {
        is_valid = hm_split_add(&split, hm_bytes_of_text(share), &why);
    }
    if (!is_valid || !hm_split_is_complete(&split, &why)) {
        return hm_cli_usage_error(cli, "%s", hm_buf_text(&why));
    }
    return clears || split.count ? change_split(cli, service, &split) : list_splits(cli, service);
}

static const struct hm_cli_option options[] = {
    {"clear", KEY_CLEAR, NULL, "End the split, so that all instances receive requests"},
    {"force", KEY_FORCE, NULL,
     "Change the split even if a working site becomes unavailable, or only some versions have "
     "--backend-https"},
    {0},
};

const struct hm_cli_command hm_command_split = {
    .name = "split",
    .arguments = "[NAME] [SHARE]..",
    .help = "divide requests among versions (canary, blue-green)",
    .doc =
        "Divide the requests of the service NAME among the instances with certain tags, on every "
        "nginx and "
        "without a reload. Each SHARE is TAG=PERCENT. The percentages must add up to 100, and "
        "every tag with more than 0 "
        "needs a healthy instance. An instance without a listed tag receives no requests. A tag "
        "with 0 receives requests only while no other listed tag has a healthy instance. DNS "
        "answers do not follow a split. Without shares, show the current splits.\vChanging a "
        "split requires a control node. The command waits until every nginx applies the change, "
        "and prints the command that undoes it. After --timeout (at most 45s), it lists the nginx "
        "nodes that have not applied the change, and fails; the change stays committed.",
    .example = "web v1=90 v2=10",
    .options = options,
    .run = run_split,
};
