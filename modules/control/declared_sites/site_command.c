/* `hivemind site`: applies, exports, lists and deletes declared sites. */
#include "core/base/utf8.h"
#include "core/cli/framework/plugin_loading/module_commands.h"
#include "core/cli/framework/reviews.h"
#include "core/conf/parser.h"
#include "core/conf/plain_file.h"
#include "core/output/json.h"
#include "modules/control/commands.h"
#include "modules/control/nginx_report.h"
#include "modules/lib/sites/site_operation.h"

enum { KEY_DRY_RUN = 256, KEY_PRUNE, KEY_FORCE, KEY_TAKE_OVER };

/* ---- requests ---- */

/* Runs the operation until it ends, or until `stop` is its next step. Returns the exit code. */
static int run_until(struct hm_cli *cli, struct hm_site_operation *operation,
                     enum hm_site_step stop)
{
    struct hm_site_query query;
    while (operation->step != stop && hm_site_operation_next(operation, &query)) {
        struct hm_answer reply;
        int code =
            hm_cli_call_role(cli, query.role, query.number, query.body, query.wait_ms, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        hm_site_operation_input(operation, &reply);
    }
    if (operation->status == HM_OK) {
        return EXIT_OK;
    }
    HM_LOCAL(hm_buf, reason);
    if (operation->error_line) {
        hm_buf_printf(&reason, "%s:%u: ", hm_cli_arg(cli, 0), operation->error_line);
    }
    hm_buf_append_text(&reason, hm_buf_text(&operation->error));
    return hm_print_status_error((uint16_t)operation->status, hm_buf_view(&reason));
}

/* ---- output ---- */

static bool prints_json(const struct hm_cli *cli)
{
    return cli->invocation->options.json;
}

/* Prints untrusted text of any length. */
static void print_line(FILE *stream, const char *before, const char *text, const char *after)
{
    HM_LOCAL(hm_buf, line);
    hm_buf_printf(&line, "%s%s%s", before, text, after);
    hm_utf8_make_plain(hm_buf_text(&line), line.size);
    fprintf(stream, "%s\n", hm_buf_text(&line));
}

static void print_lines(FILE *stream, const char *before, const json_t *lines)
{
    for (size_t i = 0; i < json_array_size(lines); i++) {
        print_line(stream, before, json_string_value(json_array_get(lines, i)), "");
    }
}

static const char *describe_action(const char *action)
{
    static const struct {
        const char *action;
        const char *text;
    } rows[] = {
        {"create", ": new site"},
        {"declare", ": the declaration replaces the rules from tags"},
        {"update", ": changed"},
        {"delete", ": the declaration ends"},
        {"delete_allowlist", ": the stored allowlist ends"},
    };
    return HM_FIND(rows, HM_COUNT(rows), row, strcmp(row->action, action) == 0)->text;
}

static void print_plan(FILE *stream, const struct hm_site_operation *operation)
{
    json_t *change;
    size_t i;
    json_array_foreach(json_object_get(operation->result, "changes"), i, change) {
        print_line(stream, "", hm_json_text_at(change, "site"),
                   describe_action(hm_json_text_at(change, "action")));
        print_lines(stream, "  ", json_object_get(change, "difference"));
    }
    print_lines(stream, "warning: ", operation->warnings);
    fflush(stream);
}

static int report_change(struct hm_cli *cli, const struct hm_site_operation *operation)
{
    json_t *result = operation->result;
    const struct hm_site_plan *plan = &operation->plan;
    long long applied = json_integer_value(json_object_get(result, "applied"));
    long long total = json_integer_value(json_object_get(result, "total"));
    if (prints_json(cli)) {
        json_object_set(result, "warnings", operation->warnings);
        hm_json_print(json_incref(result));
    } else if (operation->is_dry_run) {
        hm_cli_print(cli, "%zu to change, %zu unchanged: this dry run changed nothing", plan->count,
                     plan->unchanged_count);
    } else {
        hm_cli_print(cli, "%zu changed, %zu unchanged: %s, and applied by %lld of %lld nginx nodes",
                     plan->count, plan->unchanged_count,
                     plan->count ? "committed" : "already committed", applied, total);
    }
    hm_nginx_warn_of_failed(cli, result, "rules");
    return hm_nginx_report_missing(cli, result);
}

/* ---- apply and delete ---- */

static bool needs_confirmation(const struct hm_cli *cli, const struct hm_site_operation *operation)
{
    const struct hm_site_plan *plan = &operation->plan;
    if (!operation->policy.prunes || operation->is_dry_run || hm_cli_option(cli, 'y')) {
        return false;
    }
    return HM_FIND(plan->changes, plan->count, change, change->action == HM_SITE_DELETE);
}

/* Commits the plan, and warns of effects that the plan does not show: undeclared sites borrow the
 * allowlists of declared sites, and only nginx knows the logins. Returns the exit code. */
static int commit_and_review(struct hm_cli *cli, struct hm_site_operation *operation)
{
    struct hm_client *client = &cli->invocation->client;
    int code = run_until(cli, operation, HM_SITE_STEP_DONE);
    if (code != EXIT_OK) {
        return code;
    }
    if (json_integer_value(json_object_get(operation->result, "applied")) > 0) {
        hm_review_print(client, "nginx", HM_LOGIN_REVIEW_REQUEST, hm_bytes_of_text(""));
    }
    return EXIT_OK;
}

static int change_sites(struct hm_cli *cli, struct hm_site_operation *operation)
{
    operation->is_dry_run = hm_cli_option(cli, KEY_DRY_RUN);
    operation->takes_over = hm_cli_option(cli, KEY_TAKE_OVER);
    operation->policy.prunes = hm_cli_option(cli, KEY_PRUNE);
    operation->policy.is_forced = hm_cli_option(cli, KEY_FORCE);
    operation->wait_ms = hm_min(hm_cli_timeout_ms(cli), (uint32_t)HM_SITES_WAIT_MS_MAX);
    int code = run_until(cli, operation, HM_SITE_STEP_COMMIT);
    if (code != EXIT_OK) {
        return code;
    }
    bool prompts = needs_confirmation(cli, operation);
    if (!prints_json(cli)) {
        print_plan(stdout, operation);
    } else if (prompts) {
        print_plan(stderr, operation);
    }
    if (prompts && !hm_cli_confirm(cli, "--prune deletes every declared site that this file omits, "
                                        "including the sites of other files.")) {
        return EXIT_FAILED;
    }
    if (operation->is_dry_run || operation->plan.count == 0) {
        code = run_until(cli, operation, HM_SITE_STEP_DONE);
    } else {
        code = commit_and_review(cli, operation);
    }
    return code == EXIT_OK ? report_change(cli, operation) : code;
}

static int read_text(struct hm_cli *cli, const char *path, struct hm_buf *text)
{
    if (strcmp(path, "-") == 0) {
        return hm_invocation_read_data(cli->invocation, path, HM_CONF_BYTES_MAX, text,
                                       &(struct hm_bytes){0});
    }
    const char *error = hm_plain_file_read(path, HM_CONF_BYTES_MAX, text, &(struct stat){0});
    if (error) {
        return hm_cli_error(cli, HM_BAD_CONFIG,
                            "cannot read %s: %s. Name a site file, or - for standard input", path,
                            error);
    }
    return EXIT_OK;
}

static int run_apply(struct hm_cli *cli)
{
    const char *path = hm_cli_arg(cli, 0);
    HM_LOCAL(hm_site_operation, operation);
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_buf, text);
    int code = read_text(cli, path, &text);
    if (code != EXIT_OK) {
        return code;
    }
    if (!hm_site_file_parse(&operation.file, path, hm_buf_view(&text), &errors)) {
        HM_LOCAL(hm_buf, lines);
        hm_conf_errors_print(&errors, &lines);
        fputs(hm_buf_text(&lines), stderr);
        return hm_cli_error(cli, HM_BAD_CONFIG, "the site file is invalid; nothing was changed");
    }
    operation.verb = HM_SITE_VERB_APPLY;
    return change_sites(cli, &operation);
}

static int run_delete(struct hm_cli *cli)
{
    HM_LOCAL(hm_site_operation, operation);
    operation.verb = HM_SITE_VERB_DELETE;
    operation.name = hm_cli_arg(cli, 0);
    if (!hm_name_is_vhost(hm_bytes_of_text(operation.name))) {
        return hm_cli_usage_error(cli, "'%s' is not the name of a site, such as shop.example",
                                  operation.name);
    }
    return change_sites(cli, &operation);
}

/* ---- export, list and schema ---- */

static int run_export(struct hm_cli *cli)
{
    HM_LOCAL(hm_site_operation, operation);
    operation.verb = HM_SITE_VERB_EXPORT;
    int code = run_until(cli, &operation, HM_SITE_STEP_DONE);
    if (code != EXIT_OK) {
        return code;
    }
    print_lines(stderr, "warning: ", operation.warnings);
    if (prints_json(cli)) {
        hm_json_print(json_incref(operation.result));
        return EXIT_OK;
    }
    HM_LOCAL(hm_buf, text);
    print_lines(stdout, "# Warning: ", operation.warnings);
    hm_site_file_write(&operation.file, &text);
    fputs(hm_buf_text(&text), stdout);
    return EXIT_OK;
}

static const char *describe_source(const struct hm_site_entry *entry)
{
    static const char *const texts[] = {
        [HM_SITE_SOURCE_DECLARED] = "declaration",       [HM_SITE_SOURCE_ANNOUNCED] = "tags",
        [HM_SITE_SOURCE_LOST] = "retained rules",        [HM_SITE_SOURCE_RESERVED] = "reservation",
        [HM_SITE_SOURCE_ALLOWLIST] = "stored allowlist",
    };
    const struct hm_listed_site *listed = &entry->listed;
    enum hm_site_source source = listed->source;
    if (source == HM_SITE_SOURCE_LOST && entry->is_complete && !entry->has_retained_rules) {
        source = HM_SITE_SOURCE_RESERVED;
    }
    if (source == HM_SITE_SOURCE_ANNOUNCED && entry->has_retained_rules) {
        return "tags, retained rules";
    }
    if (source == HM_SITE_SOURCE_RESERVED && listed->allowlist_index) {
        return "reservation, stored allowlist";
    }
    return texts[source];
}

static void add_rows(struct hm_cli *cli, const struct hm_site_entry *entry)
{
    const struct hm_site_declaration *site = &entry->listed.site;
    bool is_redirect = entry->listed.target.size > 0;
    hm_cli_cell(cli, "%.*s", HM_TEXT(site->name));
    if (is_redirect) {
        hm_cli_cell(cli, "redirect to %.*s", HM_TEXT(entry->listed.target));
    } else {
        hm_cli_cell(cli, "%s", site->service.size ? site->service.text : "-");
    }
    hm_cli_cell(cli, "%s", describe_source(entry));
    hm_cli_cell(cli, "%.*s", HM_TEXT(hm_site_spell_allow(site->allow)));
    if (is_redirect) {
        return;
    }
    HM_EACH(site->routes, site->routes_count, route) {
        hm_cli_cell(cli, "%.*s%.*s", HM_TEXT(site->name), HM_TEXT(route->prefix));
        hm_cli_cell(cli, "%s%s", route->service.size ? route->service.text : "-",
                    route->strip ? " (strip)" : "");
        hm_cli_cell(cli, "%s", describe_source(entry));
        HM_LOCAL(hm_buf, allow);
        hm_buf_set(&allow, site->allow);
        hm_site_allow_restrict(&allow, route->allow);
        hm_cli_cell(cli, "%.*s", HM_TEXT(hm_site_spell_allow(hm_buf_view(&allow))));
    }
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"SITE", "SERVICE", "RULES FROM", "ALLOW", NULL};
    HM_LOCAL(hm_site_operation, operation);
    const struct hm_site_inventory *inventory = &operation.inventory;
    operation.verb = HM_SITE_VERB_LIST;
    int code = run_until(cli, &operation, HM_SITE_STEP_DONE);
    if (code != EXIT_OK) {
        return code;
    }
    if (prints_json(cli)) {
        hm_json_print(json_incref(operation.result));
        return EXIT_OK;
    }
    if (inventory->count == 0) {
        hm_cli_print(cli, "the cluster has no sites; see `hivemind help declared-sites`");
        return EXIT_OK;
    }
    if (HM_FIND(inventory->entries, inventory->count, entry, !entry->is_complete)) {
        fputs("warning: no nginx node has reported the rules of some undeclared sites, so the list "
              "has only their stored allowlists\n",
              stderr);
    }
    hm_cli_table(cli, headings);
    HM_EACH(inventory->entries, inventory->count, entry) {
        add_rows(cli, entry);
    }
    return EXIT_OK;
}

static int run_schema(struct hm_cli *)
{
    json_t *schema = hm_show_settings_schema(&hm_site_file_schema, "Hivemind site file");
    json_object_set_new(schema, "required", json_pack("[s]", "sites"));
    hm_json_print(schema);
    return EXIT_OK;
}

/* ---- the commands ---- */

static const struct hm_cli_option apply_options[] = {
    {"dry-run", KEY_DRY_RUN, NULL, "Check the file and print the difference, but change nothing"},
    {"prune", KEY_PRUNE, NULL, "Delete the declared sites that the file omits"},
    {"force", KEY_FORCE, NULL, "Let --prune delete sites with allowlists or exclusive services"},
    {"take-over", KEY_TAKE_OVER, NULL, "Declare names that belong to another service"},
    {"yes", 'y', NULL, "Do not ask for confirmation before --prune deletes sites"},
    {0},
};

static const struct hm_cli_command apply_command = {
    .name = "apply",
    .arguments = "FILE",
    .help = "declare the sites in a file",
    .doc = "Declare the sites in FILE, with their routes, allowlists and redirects. FILE is YAML "
           "or JSON; - reads standard input. The command prints the difference, and commits all "
           "changes or none.\vRun the command on a control node. It waits until every nginx "
           "applies the change. After --timeout (at most 45s), it lists the nginx nodes that have "
           "not applied the change, and fails; the change stays committed.",
    .example = "sites.yaml",
    .options = apply_options,
    .run = run_apply,
};

static const struct hm_cli_command export_command = {
    .name = "export",
    .help = "print all sites as a file for `site apply`",
    .doc = "Print a site file with the declared sites, and with the rules that nginx currently "
           "enforces for the undeclared sites. Applying that file admits no additional client.",
    .run = run_export,
};

static const struct hm_cli_command list_command = {
    .name = "list",
    .help = "list all sites, and the source of their rules",
    .doc = "List the declared and undeclared sites with their routes, including the names that "
           "have only a stored allowlist.",
    .run = run_list,
};

static const struct hm_cli_option delete_options[] = {
    {"dry-run", KEY_DRY_RUN, NULL, "Print the difference, but change nothing"},
    {"force", KEY_FORCE, NULL, "Delete a site with allowlists or exclusive services"},
    {0},
};

static const struct hm_cli_command delete_command = {
    .name = "delete",
    .arguments = "SITE",
    .help = "delete a declaration, or a stored allowlist",
    .doc =
        "Delete the declaration of SITE. The tags of instances that announce the name then "
        "apply again, and the site's own allowlist stays stored. If SITE is not declared and no "
        "instance announces it, delete its stored allowlist.\vRun the command on a control node.",
    .example = "shop.example",
    .options = delete_options,
    .run = run_delete,
};

static const struct hm_cli_command schema_command = {
    .name = "schema",
    .help = "print the JSON Schema of a site file",
    .doc = "Print the JSON Schema of a site file, for editors and CI. The command needs no node.",
    .run = run_schema,
};

const struct hm_cli_command *const hm_site_commands[] = {
    &apply_command, &export_command, &list_command, &delete_command, &schema_command, NULL,
};
