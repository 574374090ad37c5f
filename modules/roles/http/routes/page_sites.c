/* GET /ui/sites: the sites with their states, for the web UI. */
#include "core/wire/traffic_requests.h"
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/routes/site_certificates.h"
#include "modules/roles/http/routes/site_report.h"
#include "modules/roles/http/routes/survey_request.h"
#include "modules/roles/http/server/api.h"
#include "modules/sites/site_file/site_operation.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

/* The list has at most this many sites that work, and as many other sites. */
static constexpr size_t SITES_MAX = 5000;
/* Each request holds the list of all sites. */
static constexpr size_t REQUESTS_MAX = 16;
static constexpr uint32_t NGINX_TIMEOUT_MS = 2000;
/* After this time, the errors of the remaining services count for all their sites. */
static constexpr uint32_t FIGURES_MS = 3000;

enum stage : uint8_t {
    STAGE_INVENTORY,
    STAGE_SURVEY,
    STAGE_FIGURES,
    STAGE_INSTANCES,
    STAGE_CERTIFICATES
};

struct sites_request {
    struct hm_http_api *api;
    enum stage stage;
    struct hm_site_operation operation;
    const struct hm_listed_site *detailed; /* null: the request is for all sites */
    struct hm_cluster_survey survey;
    struct hm_site_report report;
    json_t *failing; /* the services whose figures are still to be read, in order */
    hm_ms figures_until;
};

static void free_request(void *own)
{
    struct sites_request *request = own;
    request->api->page_site_request_count--;
    json_decref(request->failing);
    hm_site_report_fini(&request->report);
    hm_cluster_survey_fini(&request->survey);
    hm_site_operation_fini(&request->operation);
}

/* ---- the response ---- */

static json_t *list_sites(const struct sites_request *request)
{
    const struct hm_site_inventory *inventory = &request->operation.inventory;
    json_t *sites = json_array();
    size_t working_count = 0;
    size_t other_count = 0;
    HM_EACH(inventory->entries, inventory->count, entry) {
        json_auto_t *site = hm_site_report_describe(&request->report, entry, hm_wall_ms());
        bool works = hm_severity_parse(hm_json_text_at(site, "severity")) == HM_SEVERITY_OK;
        size_t *count = works ? &working_count : &other_count;
        if (++*count <= SITES_MAX) {
            json_array_append(sites, site);
        }
    }
    return json_pack("{s:o, s:o}", "sites", sites, "omitted",
                     hm_json_number(inventory->count - json_array_size(sites)));
}

static json_t *describe_details(const struct sites_request *request)
{
    json_t *site = hm_site_report_describe(&request->report, request->detailed, hm_wall_ms());
    json_object_set_new(site, "rules",
                        hm_site_inventory_describe(&request->operation.inventory, request->detailed,
                                                   request->report.guards));
    json_object_set(site, "instances", request->report.instances);
    return json_pack("{s:[o], s:i}", "sites", site, "omitted", 0);
}

static void respond_sites(struct hm_http_call *call)
{
    const struct sites_request *request = call->own;
    hm_http_respond(call, 200, request->detailed ? describe_details(request) : list_sites(request));
}

/* ---- the stages ---- */

static void add_instances(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct sites_request *request = call->own;
    hm_site_report_add_page(&request->report, page);
}

static void add_page(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct sites_request *request = call->own;
    hm_service_survey_add_page(&request->survey.services, page);
    add_instances(call, page);
}

static const struct hm_http_survey_reader reader = {add_page, add_instances};

static void continue_instances(struct hm_http_call *call, const struct hm_message *reply)
{
    struct sites_request *request = call->own;
    if (!hm_http_survey_continue(call, reply, &request->survey, reader)) {
        return;
    }
    hm_site_report_add_survey(&request->report, &request->survey, hm_wall_ms());
    if (request->report.proxies == HM_PROXIES_RUNNING) {
        request->stage = STAGE_CERTIFICATES;
        hm_http_query(call,
                      &HM_MSG(role_call, .role = hm_name_of(HM_NGINX_ROLE),
                              .number = HM_NGINX_REQUEST_CERTIFICATES,
                              .timeout_ms = NGINX_TIMEOUT_MS),
                      0);
        return;
    }
    if (request->report.proxies == HM_PROXIES_ABSENT) {
        request->report.certificates = json_object();
    }
    respond_sites(call);
}

static void continue_figures(struct hm_http_call *call, const struct hm_message *reply)
{
    struct sites_request *request = call->own;
    if (reply) {
        if (reply->kind == HM_MSG_answer && reply->answer.status == HM_OK) {
            hm_site_report_add_figures(&request->report,
                                       json_string_value(json_array_get(request->failing, 0)),
                                       reply->answer.data);
        }
        json_array_remove(request->failing, 0);
    }
    const char *service = json_string_value(json_array_get(request->failing, 0));
    if (service && hm_now_ms() < request->figures_until) {
        HM_LOCAL(hm_buf, body);
        hm_buf_printf(&body, "%d %s", HM_TRAFFIC_LIMIT_MAX, service);
        hm_http_query_role(call, "control", HM_TRAFFIC_REQUEST_FIGURES, hm_buf_view(&body),
                           HM_TRAFFIC_WAIT_MS);
        return;
    }
    request->stage = STAGE_INSTANCES;
    hm_site_report_name_needs(&request->report, &request->survey.needs);
    hm_cluster_survey_turn_to_instances(&request->survey);
    continue_instances(call, nullptr);
}

static void continue_survey(struct hm_http_call *call, const struct hm_message *reply)
{
    struct sites_request *request = call->own;
    if (!hm_http_survey_continue(call, reply, &request->survey, reader)) {
        return;
    }
    hm_site_report_prepare(&request->report, &request->survey);
    request->failing = hm_site_report_list_failing(&request->report);
    request->figures_until = hm_now_ms() + FIGURES_MS;
    request->stage = STAGE_FIGURES;
    continue_figures(call, nullptr);
}

static void use_inventory(struct hm_http_call *call)
{
    struct sites_request *request = call->own;
    const struct hm_site_inventory *inventory = &request->operation.inventory;
    const char *name = hm_conf_text(call->values, "site");
    if (name) {
        request->detailed =
            hm_site_inventory_find(inventory, hm_site_copy_name(&call->arena, name));
    }
    if (name ? !request->detailed : inventory->count == 0) {
        hm_http_respond(call, 200, json_pack("{s:[], s:i}", "sites", "omitted", 0));
        return;
    }
    hm_site_report_init(&request->report, inventory, request->detailed);
    request->stage = STAGE_SURVEY;
    request->survey.part = HM_SURVEY_BEFORE_INSTANCES;
    request->survey.skips_stopping_roles = true;
    continue_survey(call, nullptr);
}

static void continue_inventory(struct hm_http_call *call, const struct hm_message *reply)
{
    struct sites_request *request = call->own;
    struct hm_site_operation *operation = &request->operation;
    struct hm_site_query query;
    if (reply) {
        HM_ASSERT(reply->kind == HM_MSG_answer);
        hm_site_operation_input(operation, &reply->answer);
    }
    if (hm_site_operation_next(operation, &query)) {
        hm_http_query_role(call, "control", query.number, query.body, query.wait_ms);
    } else if (operation->status != HM_OK) {
        hm_http_refuse_status(call, operation->status, hm_buf_view(&operation->error));
    } else {
        use_inventory(call);
    }
}

static void start_request(struct hm_http_call *call)
{
    if (call->api->page_site_request_count == REQUESTS_MAX) {
        hm_http_refuse(call, 429, "too many concurrent requests for /ui/sites; retry later");
        return;
    }
    struct sites_request *request = hm_arena_alloc(&call->arena, 1, sizeof *request);
    request->api = call->api;
    request->api->page_site_request_count++;
    request->operation.verb = HM_SITE_VERB_READ;
    call->own = request;
    call->free_user_data = free_request;
    continue_inventory(call, nullptr);
}

static void get_page_sites(struct hm_http_call *call, const struct hm_message *reply)
{
    struct sites_request *request = call->own;
    if (!reply) {
        start_request(call);
    } else if (request->stage == STAGE_INVENTORY) {
        continue_inventory(call, reply);
    } else if (request->stage == STAGE_SURVEY) {
        continue_survey(call, reply);
    } else if (request->stage == STAGE_FIGURES) {
        continue_figures(call, reply);
    } else if (request->stage == STAGE_INSTANCES) {
        continue_instances(call, reply);
    } else {
        if (reply->kind == HM_MSG_answer && reply->answer.status == HM_OK) {
            request->report.certificates = hm_site_certificates_read(reply->answer.data);
        }
        respond_sites(call);
    }
}

static const struct hm_conf_key keys[] = {
    {"site", HM_CONF_TEXT, .absent = "all sites",
     .help = "list only this site, with all its rules and the instances that serve it"},
};

const struct hm_http_route hm_http_get_page_sites = {
    .method = "GET",
    .path = "/ui/sites",
    .right = HM_HTTP_READ,
    .help = "list the sites with their states, for the web UI. This path is not a stable "
            "interface; other clients should use /sites",
    .parameters = {keys, HM_COUNT(keys), "Request parameters."},
    .handle = get_page_sites,
    .example = "$URL/ui/sites?site=old.corp.internal",
    .answer = "{\"sites\": [], \"omitted\": 0}",
};
