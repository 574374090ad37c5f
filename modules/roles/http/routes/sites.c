/* /sites: declared sites, as in `hivemind site`. */
#include "modules/roles/http/routes/route_table.h"

#include "modules/roles/http/server/api.h"
#include "modules/sites/site_file/site_operation.h"

/* Each request holds the list of all sites. Readers cannot take the places of writers. */
#define READS_MAX    4u
#define REQUESTS_MAX 8u

struct site_request {
    struct hm_http_api *api;
    struct hm_site_operation operation;
};

static void free_request(void *own)
{
    struct site_request *request = own;
    request->api->site_request_count--;
    hm_site_operation_fini(&request->operation);
    hm_free(request);
}

static bool covers_subject(const void *grant, const char *subject, bool is_vhost)
{
    if (is_vhost) {
        return hm_http_grant_covers_site(grant, subject);
    }
    return hm_http_grant_covers(grant, subject);
}

/* Returns false after rejecting the request. */
static bool read_change(struct hm_http_call *call, struct hm_site_operation *operation)
{
    operation->is_dry_run = hm_conf_flag(call->values, "dry_run");
    operation->wait_ms = (uint32_t)hm_conf_duration(call->values, "wait");
    operation->is_forced = hm_conf_flag(call->values, "force");
    if (!hm_http_grant_covers(call->grant, NULL)) {
        operation->policy.covers = covers_subject;
        operation->policy.context = call->grant;
    }
    if (operation->verb == HM_SITE_VERB_DELETE) {
        operation->name = hm_conf_text(call->values, "name");
        return true;
    }
    operation->policy.prunes = hm_conf_flag(call->values, "prune");
    operation->takes_over = hm_conf_flag(call->values, "take_over");
    HM_LOCAL(hm_conf_errors, errors);
    if (hm_site_file_read(&operation->file, call->values, &errors)) {
        return true;
    }
    HM_LOCAL(hm_buf, why);
    hm_http_describe_errors(&errors, &why);
    hm_http_refuse(call, 400, "%s", hm_buf_text(&why));
    return false;
}

/* Returns false after rejecting the request. */
static bool start_request(struct hm_http_call *call, enum hm_site_verb verb)
{
    if (call->api->site_request_count >=
        (hm_site_verb_is_change(verb) ? REQUESTS_MAX : READS_MAX)) {
        hm_http_refuse(call, 429, "too many concurrent requests for /sites; retry later");
        return false;
    }
    struct site_request *request = hm_alloc(1, sizeof *request);
    request->api = call->api;
    request->api->site_request_count++;
    request->operation.verb = verb;
    call->own = request;
    call->free_user_data = free_request;
    return !hm_site_verb_is_change(verb) || read_change(call, &request->operation);
}

/* Prints one site at a time. A tree of all sites would take several KiB for each reserved name. */
static void respond_list(struct hm_http_call *call, const struct hm_site_inventory *inventory)
{
    struct hm_buf body = {};
    struct hm_json_printer printer = {.out = &body};
    json_auto_t *guards = hm_site_inventory_list_guards(inventory);
    hm_json_printer_open(&printer, '[');
    HM_EACH(inventory->entries, inventory->count, entry) {
        hm_json_printer_add_item(&printer, hm_site_inventory_describe(inventory, entry, guards));
    }
    hm_json_printer_close(&printer, ']');
    hm_buf_append_text(&body, "\n");
    hm_http_respond_bytes(call, 200, hm_http_media_type(call), &body);
}

static void respond_result(struct hm_http_call *call, struct hm_site_operation *operation)
{
    json_t *result = operation->result;
    if (operation->status != HM_OK && !operation->requires_force) {
        hm_http_refuse_status(call, operation->status, hm_buf_view(&operation->error));
        return;
    }
    if (operation->verb == HM_SITE_VERB_READ) {
        respond_list(call, &operation->inventory);
        return;
    }
    if (operation->verb == HM_SITE_VERB_EXPORT) {
        hm_http_respond(call, 200, hm_site_file_to_json(&operation->file));
        return;
    }
    if (hm_site_verb_is_change(operation->verb)) {
        json_object_set(result, "warnings", operation->warnings);
    }
    if (operation->requires_force) {
        json_object_set_new(result, "error", json_string(hm_buf_text(&operation->error)));
        hm_http_respond(call, 409, json_incref(result));
        return;
    }
    bool is_pending = json_array_size(json_object_get(result, "missing")) > 0;
    hm_http_respond(call, is_pending ? 202 : 200, json_incref(result));
}

static void handle_verb(struct hm_http_call *call, const struct hm_message *reply,
                        enum hm_site_verb verb)
{
    if (!reply && !start_request(call, verb)) {
        return;
    }
    struct site_request *request = call->own;
    struct hm_site_query query;
    if (reply) {
        HM_ASSERT(reply->kind == HM_MSG_answer);
        hm_site_operation_input(&request->operation, &reply->answer);
    }
    if (hm_site_operation_next(&request->operation, &query)) {
        hm_http_query_role(call, "control", query.number, query.body, query.wait_ms);
    } else {
        respond_result(call, &request->operation);
    }
}

static void get_sites(struct hm_http_call *call, const struct hm_message *reply)
{
    handle_verb(call, reply, HM_SITE_VERB_READ);
}

static void get_export(struct hm_http_call *call, const struct hm_message *reply)
{
    handle_verb(call, reply, HM_SITE_VERB_EXPORT);
}

static void post_sites(struct hm_http_call *call, const struct hm_message *reply)
{
    handle_verb(call, reply, HM_SITE_VERB_APPLY);
}

static void delete_site(struct hm_http_call *call, const struct hm_message *reply)
{
    handle_verb(call, reply, HM_SITE_VERB_DELETE);
}

/* DELETE has the first four parameters, and POST all but the first. */
static const struct hm_conf_key keys[] = {
    {"name", HM_CONF_DOMAIN, .unit = "wildcard", .required = true, .help = "name of the site"},
    {"dry_run", HM_CONF_FLAG, .fallback = "false",
     .help = "report the changes, but commit nothing"},
    {"force", HM_CONF_FLAG, .fallback = "false",
     .help = "accept the effects whose `severity` is requires_force"},
    {"wait", HM_CONF_DURATION, .fallback = "5s", .min = 1, .max = HM_SITES_WAIT_MS_MAX,
     .help = "how long to wait until every nginx applies the change"},
    {"prune", HM_CONF_FLAG, .fallback = "false",
     .help = "delete the declared sites that `sites` omits, if the token's scopes cover them"},
    {"take_over", HM_CONF_FLAG, .fallback = "false",
     .help = "declare names that belong to another service"},
    {"sites", HM_CONF_MAP, HM_CONF_LIST, .child = &hm_site_schema,
     .help = "the sites, with the keys of a site file"},
};

#define EXAMPLE_RULES(more_keys)                                                      \
    "\"name\": \"shop.corp.internal\", \"service\": \"shop\", \"allow\": [\"any\"], " \
    "\"redirects\": [], \"routes\": [{\"prefix\": \"/api\", \"service\": "            \
    "\"api\", \"strip\": true, \"allow\": [\"any\"]" more_keys "}]"
#define EXAMPLE_EFFECTS(before, after)                                                     \
    "\"effects\": [{\"kind\": \"changed\", \"severity\": \"info\", \"site\": "             \
    "\"shop.corp.internal\", \"path\": \"/\", \"message\": \"shop.corp.internal/: " before \
    " => " after "\"}], "
#define EXAMPLE_BACKEND "shop / (1 instance, allow any)"
#define EXAMPLE_REPORT                                                                    \
    "\"unchanged\": 0, \"dry_run\": false, \"index\": 16, \"total\": 2, \"applied\": 2, " \
    "\"missing\": [], \"failed\": [], \"warnings\": []"

const struct hm_http_route hm_http_get_sites = {
    .method = "GET",
    .path = "/sites",
    .right = HM_HTTP_READ,
    .help = "list all sites, as `hivemind site list` does. `source` is declared, announced, lost "
            "(with its hosts), or reserved (after a withdrawal). `rules_from` is the declared name "
            "or wildcard whose rules apply, or is empty. The `clients` of a route are those that "
            "nginx admits after it has combined all allowlists. For a name without rules, `allow` "
            "has the clients that the guards of its service admit to /, and `guards` has the "
            "`prefix` and `clients` of each other guard. `private_name` is true if the name also "
            "refuses public peers. `guard_warning` is always empty. A site that only "
            "redirects has the key `redirect`, and an empty `service`",
    .handle = get_sites,
    .example = "$URL/sites",
    .answer = "[{" EXAMPLE_RULES(
        ", \"clients\": [\"any\"]") ", \"redirects_to\": \"\", "
                                    "\"rules_from\": \"shop.corp.internal\", "
                                    "\"guards\": [], \"private_name\": false, "
                                    "\"guard_warning\": \"\", \"source\": \"declared\"}]",
    .varying = "service",
};

const struct hm_http_route hm_http_get_sites_export = {
    .method = "GET",
    .path = "/sites/export",
    .right = HM_HTTP_READ,
    .help = "get the declared sites as a body for POST /sites, as `hivemind site export` does",
    .handle = get_export,
    .example = "$URL/sites/export",
    .answer = "{\"sites\": [{" EXAMPLE_RULES("") "}]}",
    .varying = "service",
};

const struct hm_http_route hm_http_post_sites = {
    .method = "POST",
    .path = "/sites",
    .right = HM_HTTP_WRITE,
    .checks_scope = true,
    .help = "declare sites atomically, as `hivemind site apply` does. Send the request to a "
            "control node. A token with scopes must cover all names and services of the old and "
            "the new rules. `action` is create, declare (the name was undeclared), update, delete "
            "or release (of a reservation). `opens` lists the paths that admit more clients. "
            "`effects` compares the requests before and after. The `kind` changed has the "
            "`severity` info; opened, bypassed and no_instance have warning; outage, side_effect, "
            "deleted_allowlist, ineffective and incomplete have requires_force. Without `force`, "
            "such an effect "
            "causes status 409, with the same object and the key `error`. `difference`, `message` "
            "and `warnings` are human-readable. The status is 202 if the change is committed, but "
            "the nginx nodes in `missing` have not applied it",
    .parameters = {keys + 1, HM_COUNT(keys) - 1, "The sites."},
    .handle = post_sites,
    .example = "-X POST $URL/sites -d '{\"sites\": [{\"name\": \"shop.corp.internal\", "
               "\"service\": \"shop\", \"allow\": \"any\"}]}'",
    .answer =
        "{\"changes\": [{\"site\": \"shop.corp.internal\", \"action\": \"create\", "
        "\"difference\": [\"+ service shop\", \"+ allow any\"], \"opens\": []}], " EXAMPLE_EFFECTS(
            "absent", EXAMPLE_BACKEND) EXAMPLE_REPORT "}",
};

const struct hm_http_route hm_http_delete_site = {
    .method = "DELETE",
    .path = "/sites/{name}",
    .right = HM_HTTP_WRITE,
    .checks_scope = true,
    .help = "delete a declaration, or the reservation of a name that no instance announces, "
            "as `hivemind site delete` does. The response is the same as for POST",
    .parameters = {keys, 4, "The site."},
    .handle = delete_site,
    .example = "-X DELETE $URL/sites/shop.corp.internal",
    .answer =
        "{\"changes\": [{\"site\": \"shop.corp.internal\", \"action\": \"delete\", "
        "\"difference\": [\"- service shop\", \"- allow any\"], \"opens\": []}], " EXAMPLE_EFFECTS(
            EXAMPLE_BACKEND, "absent") EXAMPLE_REPORT "}",
};
