/* `hivemind site`: applies, exports, lists and deletes declared sites. */
#include "core/base/utf8.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/command_line/module_commands.h"
#include "modules/lib/client/reviews.h"
#include "modules/lib/output/show.h"
#include "modules/sites/commands.h"
#include "modules/sites/declared/site_arguments.h"
#include "modules/sites/nginx_report.h"
#include "modules/sites/site_file/redirect_loops.h"
#include "modules/sites/site_file/site_operation.h"

#include <hivemind/sites.h>

enum { KEY_DRY_RUN = 256, KEY_PRUNE, KEY_FORCE, KEY_TAKE_OVER };

/* ---- requests ---- */

static int report_error(struct hm_site_operation *operation)
{
    HM_LOCAL(hm_buf, reason);
    if (operation->error_place) {
        hm_buf_printf(&reason, "%s:%u: ", operation->error_place->file,
                      operation->error_place->line);
    }
    hm_buf_append_text(&reason, hm_buf_text(&operation->error));
    return hm_print_status_error((uint16_t)operation->status, hm_buf_view(&reason));
}

/* Runs the operation until it ends, or until `stop` is its next step. Returns the exit code. The
 * caller reports a change that requires --force. */
static int run_until(struct hm_cli *cli, struct hm_site_operation *operation,
                     enum hm_site_step stop)
{
    struct hm_site_query query;
    while (operation->step != stop && hm_site_operation_next(operation, &query)) {
        struct hm_answer reply;
        int code =
            hm_cli_call_role(cli, "control", query.number, query.body, query.wait_ms, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        hm_site_operation_input(operation, &reply);
    }
    return operation->status == HM_OK || operation->requires_force ? EXIT_OK
                                                                   : report_error(operation);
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
        {"declare", ": an announced name becomes a declared site"},
        {"update", ": changed"},
        {"delete", ": the declaration ends"},
        {"release", ": the reservation ends"},
    };
    return HM_FIND(rows, HM_COUNT(rows), row, strcmp(row->action, action) == 0)->text;
}

/* `heading` precedes the first effect, and may be NULL. */
static void print_effects(FILE *stream, const struct hm_site_operation *operation,
                          const char *severity, const char *heading, const char *before)
{
    json_t *effect;
    size_t i;
    json_array_foreach(json_object_get(operation->result, "effects"), i, effect) {
        if (strcmp(hm_json_text_at(effect, "severity"), severity) != 0) {
            continue;
        }
        if (heading) {
            print_line(stream, "", heading, "");
            heading = NULL;
        }
        print_line(stream, before, hm_json_text_at(effect, "message"), "");
    }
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
    print_effects(stream, operation, HM_SITE_SEVERITY_INFO, "requests, before => after:", "  ");
    print_lines(stream, "warning: ", operation->warnings);
    fflush(stream);
}

static int report_refusal(struct hm_cli *cli, struct hm_site_operation *operation)
{
    if (prints_json(cli)) {
        json_object_set(operation->result, "warnings", operation->warnings);
        hm_json_print(json_incref(operation->result));
    } else {
        print_plan(stdout, operation);
    }
    print_effects(stderr, operation, HM_SITE_SEVERITY_FORCE, NULL, "error: ");
    return report_error(operation);
}

static int report_change(struct hm_cli *cli, const struct hm_site_operation *operation)
{
    json_t *result = operation->result;
    const struct hm_site_plan *plan = &operation->plan;
    const size_t changed_count = plan->count + plan->kept_count;
    long long applied = json_integer_value(json_object_get(result, "applied"));
    long long total = json_integer_value(json_object_get(result, "total"));
    if (prints_json(cli)) {
        json_object_set(result, "warnings", operation->warnings);
        hm_json_print(json_incref(result));
    } else if (operation->is_dry_run) {
        hm_cli_print(cli, "%zu to change, %zu unchanged: this dry run changed nothing",
                     changed_count, plan->unchanged_count);
    } else {
        hm_cli_print(cli, "%zu changed, %zu unchanged: %s, and applied by %lld of %lld nginx nodes",
                     changed_count, plan->unchanged_count,
                     changed_count ? "committed" : "already committed", applied, total);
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
    return HM_FIND(plan->changes, plan->count, change, change->action == HM_SITE_DELETE) ||
           HM_FIND(plan->kept_changes, plan->kept_count, change, change->action == HM_SITE_DELETE);
}

static int change_sites(struct hm_cli *cli, struct hm_site_operation *operation)
{
    operation->is_dry_run = hm_cli_option(cli, KEY_DRY_RUN);
    operation->takes_over = hm_cli_option(cli, KEY_TAKE_OVER);
    operation->policy.prunes = hm_cli_option(cli, KEY_PRUNE);
    operation->is_forced = hm_cli_option(cli, KEY_FORCE);
    operation->wait_ms = hm_min(hm_cli_timeout_ms(cli), (uint32_t)HM_SITES_WAIT_MS_MAX);
    int code = run_until(cli, operation, HM_SITE_STEP_COMMIT);
    if (code != EXIT_OK) {
        return code;
    }
    if (operation->requires_force) {
        return report_refusal(cli, operation);
    }
    bool prompts = needs_confirmation(cli, operation);
    if (!prints_json(cli)) {
        print_plan(stdout, operation);
    } else if (prompts) {
        print_plan(stderr, operation);
    }
    if (prompts &&
        !hm_cli_confirm(cli, "--prune deletes every declared site that these files omit, "
                             "including the sites of other files.")) {
        return EXIT_FAILED;
    }
    bool commits = !operation->is_dry_run && operation->plan.count + operation->plan.kept_count > 0;
    code = run_until(cli, operation, HM_SITE_STEP_DONE);
    if (code != EXIT_OK) {
        return code;
    }
    if (commits && json_integer_value(json_object_get(operation->result, "applied")) > 0) {
        /* Some effects depend on the configuration of nginx. */
        hm_review_print(&cli->invocation->client, "nginx", HM_HIDDEN_SITES_REQUEST,
                        hm_bytes_of_text(""));
    }
    return report_change(cli, operation);
}

static int run_apply(struct hm_cli *cli)
{
    HM_LOCAL(hm_site_operation, operation);
    operation.verb = HM_SITE_VERB_APPLY;
    int code = hm_site_arguments_read(cli, &operation.file);
    return code == EXIT_OK ? change_sites(cli, &operation) : code;
}

static int run_check(struct hm_cli *cli)
{
    HM_LOCAL(hm_site_file, file);
    int code = hm_site_arguments_read(cli, &file);
    if (code != EXIT_OK) {
        return code;
    }
    const struct hm_declared_names names = hm_site_file_names(&file);
    HM_EACH(file.sites, file.count, site) {
        HM_LOCAL(hm_buf, why);
        if (hm_site_has_new_redirect_loop(site, &names, nullptr, &why)) {
            const struct hm_site_place *place = hm_site_file_find_place(&file, site->name);
            return hm_cli_error(cli, HM_BAD_CONFIG, "%s:%u: %s", place->file, place->line,
                                hm_buf_text(&why));
        }
    }
    if (prints_json(cli)) {
        hm_json_print(json_pack("{s:I}", "sites", (json_int_t)file.count));
    } else {
        hm_cli_print(cli, "%zu valid site%s", file.count, file.count == 1 ? "" : "s");
    }
    return EXIT_OK;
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
    if (prints_json(cli)) {
        hm_json_print(hm_site_file_to_json(&operation.file));
        return EXIT_OK;
    }
    HM_LOCAL(hm_buf, text);
    hm_site_file_write(&operation.file, &text);
    fputs(hm_buf_text(&text), stdout);
    return EXIT_OK;
}

/* `login` may be NULL. No service name has a space. */
static void add_login_cell(struct hm_cli *cli, const struct hm_site_login *login)
{
    if (hm_site_login_kind(login) != HM_LOGIN_USERS) {
        hm_cli_cell(cli, "%s", login ? login->service.text : "-");
        return;
    }
    struct hm_bytes rest = login->users;
    size_t count = 0;
    for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
        count++;
    }
    hm_cli_cell(cli, "%zu user%s", count, count == 1 ? "" : "s");
}

/* Adds the login that nginx requires, and the other keys that the site or the route states. */
static void add_option_cells(struct hm_cli *cli, const struct hm_name_rules *rules,
                             const struct hm_declared_route *route)
{
    HM_LOCAL(hm_buf, text);
    const struct hm_site_login *login =
        hm_site_find_login(&rules->site, route ? route->prefix : hm_bytes_of_text("/")).login;
    const struct hm_site_options *stated = route ? &route->options : &rules->site.options;
    add_login_cell(cli, login);
    hm_site_options_summarize(stated, ", ", &text);
    hm_cli_cell(cli, "%s", text.size ? hm_buf_text(&text) + strlen(", ") : "-");
}

static void add_row(struct hm_cli *cli, const struct hm_name_rules *rules, struct hm_bytes prefix,
                    const char *backend)
{
    HM_LOCAL(hm_buf, clients);
    hm_site_find_clients(&rules->site, prefix.size ? prefix : hm_bytes_of_text("/"), &clients);
    hm_cli_cell(cli, "%.*s%.*s", HM_TEXT(rules->site.name), HM_TEXT(prefix));
    hm_cli_cell(cli, "%s", backend);
    if (rules->traits & HM_SITE_DECLARED) {
        hm_cli_cell(cli, "declaration");
    } else {
        hm_cli_cell(cli, "%.*s",
                    HM_TEXT(rules->source.size ? rules->source : hm_bytes_of_text("-")));
    }
    hm_cli_cell(cli, "%.*s", HM_TEXT(hm_site_spell_allow(hm_buf_view(&clients))));
}

static void add_guard_row(struct hm_cli *cli, const struct hm_name_rules *rules,
                          const struct hm_guard *guard, const char *backend, bool shows_options)
{
    hm_cli_cell(cli, "%.*s%.*s", HM_TEXT(rules->site.name), HM_TEXT(guard->prefix));
    hm_cli_cell(cli, "%s", backend);
    hm_cli_cell(cli, "guards");
    hm_cli_cell(cli, "%.*s", HM_TEXT(hm_site_spell_allow(guard->allow)));
    if (shows_options) {
        add_option_cells(cli, rules, nullptr);
    }
}

/* Returns false, and adds no row, unless the name is undeclared and its service has guards. */
static bool add_guard_rows(struct hm_cli *cli, const json_t *all_guards,
                           const struct hm_name_rules *rules, const char *backend,
                           bool shows_options)
{
    HM_LOCAL(hm_buf, clients);
    struct hm_bytes guards = hm_name_rules_guards(rules, all_guards);
    if (guards.size == 0) {
        return false;
    }
    hm_guards_find_clients(guards, hm_bytes_of_text("/"), &clients);
    add_guard_row(cli, rules, &(struct hm_guard){hm_bytes_of_text(""), hm_buf_view(&clients)},
                  backend, shows_options);
    for (struct hm_guard guard; hm_guards_next(&guards, &guard);) {
        if (!hm_text_is(guard.prefix, "/")) {
            add_guard_row(cli, rules, &guard, "-", shows_options);
        }
    }
    return true;
}

static void add_rows(struct hm_cli *cli, const struct hm_site_inventory *inventory,
                     const json_t *guards, const struct hm_listed_site *entry, bool shows_options)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, backend);
    const struct hm_name_rules rules = hm_site_inventory_rules(inventory, entry, &arena);
    const struct hm_site_declaration *site = &rules.site;
    if (rules.target.size) {
        hm_buf_printf(&backend, "redirect to %.*s", HM_TEXT(rules.target));
    } else if (hm_site_only_redirects(site)) {
        hm_buf_printf(&backend, "redirect to %.*s", HM_TEXT(site->options.redirect));
    } else {
        bool is_reserved =
            entry->source == HM_SITE_SOURCE_LOST || entry->source == HM_SITE_SOURCE_RESERVED;
        hm_buf_printf(&backend, "%s%s", site->service.size ? site->service.text : "-",
                      is_reserved ? " (reserved)" : "");
    }
    if (add_guard_rows(cli, guards, &rules, hm_buf_text(&backend), shows_options)) {
        return;
    }
    add_row(cli, &rules, hm_bytes_of_text(""), hm_buf_text(&backend));
    if (shows_options) {
        add_option_cells(cli, &rules, NULL);
    }
    HM_EACH(site->routes, site->routes_count, route) {
        hm_buf_clear(&backend);
        if (route->redirect.size) {
            hm_buf_printf(&backend, "redirect to %.*s", HM_TEXT(route->redirect));
        } else {
            hm_buf_printf(&backend, "%s%s", route->service.size ? route->service.text : "-",
                          route->strip ? " (strip)" : "");
        }
        add_row(cli, &rules, route->prefix, hm_buf_text(&backend));
        if (shows_options) {
            add_option_cells(cli, &rules, route);
        }
    }
}

static bool refuses_public_peers(const struct hm_site_inventory *inventory,
                                 const struct hm_listed_site *entry)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_rules rules = hm_site_inventory_rules(inventory, entry, &arena);
    return hm_name_rules_refuse_public_peers(&rules);
}

static void explain_private_names(const struct hm_site_inventory *inventory)
{
    const struct hm_listed_site *example = HM_FIND(inventory->entries, inventory->count, entry,
                                                   refuses_public_peers(inventory, entry));
    if (example) {
        hm_print_error("note: even with ALLOW any, nginx refuses the public peers of an "
                       "undeclared private name, such as %.*s. See \"Private names\" in "
                       "`hivemind help sites`",
                       HM_TEXT(example->site.name));
    }
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"SITE", "SERVICE", "RULES FROM", "ALLOW", NULL};
    static const char *const all_headings[] = {"SITE",  "SERVICE", "RULES FROM", "ALLOW",
                                               "LOGIN", "OPTIONS", NULL};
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
    bool shows_options =
        HM_FIND(inventory->entries, inventory->count, entry, hm_site_has_options(&entry->site));
    hm_cli_table(cli, shows_options ? all_headings : headings);
    json_auto_t *guards = hm_site_inventory_list_guards(inventory);
    HM_EACH(inventory->entries, inventory->count, entry) {
        add_rows(cli, inventory, guards, entry, shows_options);
    }
    explain_private_names(inventory);
    return EXIT_OK;
}

static int run_schema(struct hm_cli *)
{
    json_t *schema = hm_show_settings_schema(&hm_site_file_schema, "Hivemind site file");
    json_object_set_new(schema, "required", json_pack("[s]", "sites"));
    /* The value of `sites` is a list of sites, or a single site. */
    json_t *site_rule = json_pack("{s:{s:[s]}}", "dependentRequired", "service", "allow");
    json_object_set_new(site_rule, "items", json_copy(site_rule));
    json_t *sites = json_object_get(json_object_get(schema, "properties"), "sites");
    json_array_append_new(json_object_get(sites, "allOf"), site_rule);
    hm_json_print(schema);
    return EXIT_OK;
}

/* ---- the commands ---- */

static const struct hm_cli_option apply_options[] = {
    {"dry-run", KEY_DRY_RUN, NULL, "Check the file and print the difference, but change nothing"},
    {"prune", KEY_PRUNE, NULL, "Delete the declared sites that the files omit"},
    {"force", KEY_FORCE, NULL,
     "Accept an outage, a page that opens as a side effect, or a deleted allowlist or login"},
    {"take-over", KEY_TAKE_OVER, NULL, "Declare names that belong to another service"},
    {"yes", 'y', NULL, "Do not ask for confirmation before --prune deletes sites"},
    {0},
};

static const struct hm_cli_command apply_command = {
    .name = "apply",
    .arguments = "FILE..",
    .help = "declare the sites in files",
    .doc =
        "Declare the sites in FILE, with their routes, redirects, allowlists, logins and options. "
        "FILE is YAML or JSON; - reads standard input. For a directory, the command reads the "
        "files "
        "*.yaml, *.yml and *.json. The command prints the difference, and commits all changes or "
        "none.\vWithout --force, the command refuses to leave a name or route without instances, "
        "or newly with only instances that are drained, stopped or excluded by a split. It also "
        "refuses to open a restricted "
        "path or page by omitting `allow` or `login`, to open an nginx upstream with service=, "
        "to delete a restricted site, and to restrict only the index.php of a path. For the "
        "exceptions, see \"What commands refuse\" in `hivemind help sites`.\n\nRun the command "
        "on a control node. It waits until every nginx applies the change. After --timeout (at "
        "most 45s), it lists the nginx nodes that have not applied the change, and fails; the "
        "change stays committed.",
    .example = "sites.yaml",
    .options = apply_options,
    .run = run_apply,
};

static const struct hm_cli_command check_command = {
    .name = "check",
    .arguments = "FILE..",
    .help = "validate site files without a cluster",
    .doc = "Validate the files or directories as `site apply` does, for example in a pull request. "
           "The command needs no node. To compare the files with the cluster too, use `site apply "
           "--dry-run`.",
    .example = "sites.yaml",
    .run = run_check,
};

static const struct hm_cli_command export_command = {
    .name = "export",
    .help = "print the declared sites as a file for `site apply`",
    .doc = "Print a site file with all declared sites. Undeclared names have no rules of their "
           "own, and are omitted.",
    .run = run_export,
};

static const struct hm_cli_command list_command = {
    .name = "list",
    .help = "list all sites, and the source of their rules",
    .doc = "List the declared and undeclared sites with their routes, and with the clients that "
           "nginx admits.",
    .run = run_list,
};

static const struct hm_cli_option delete_options[] = {
    {"dry-run", KEY_DRY_RUN, NULL, "Print the difference, but change nothing"},
    {"force", KEY_FORCE, NULL,
     "Accept an outage, a page that opens as a side effect, or a deleted allowlist or login"},
    {0},
};

static const struct hm_cli_command delete_command = {
    .name = "delete",
    .arguments = "SITE",
    .help = "delete a declaration",
    .doc = "Delete the declaration of SITE, with all its rules. If instances list the name with "
           "--vhost, it becomes an undeclared site. If SITE is only reserved for a service, end "
           "the reservation.\vRun the command on a control node.",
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
    &apply_command,  &check_command, &export_command, &list_command, &delete_command,
    &schema_command, NULL,
};
