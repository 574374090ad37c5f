/* GET /ui/services: the summaries of all services, or of the services that changed, in the compact
 * format of the web UI; or all instances of one service or host.
 *
 * `services` has one array for each service: the name, three values for each listed instance, the
 * number of omitted instances, and the severity of the service (severity.h). A summary omits only
 * instances with the severity `ok`. The values of an instance are:
 *
 *     "IP HOST", PORT, "WEIGHT SEVERITY WORKS FAILS_CHECK SPLIT\nREASON"
 *
 * WORKS is 1 if the instance makes its service available, and FAILS_CHECK is 1 if GET
 * /services/NAME/checks can have its result. SPLIT has the arguments of `hivemind split`, if any.
 * Each of the two texts is sent only once. Later occurrences are replaced by a number, which counts
 * the earlier distinct texts.
 */
#include "core/service/service_summaries.h"
#include "core/service/tags/internal_tags.h"
#include "modules/lib/output/show.h"
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/routes/severity.h"
#include "modules/roles/http/server/api.h"

#include <string.h>

enum response_kind : uint8_t {
    RESPONSE_SUMMARIES, /* of all services */
    RESPONSE_UPDATE,    /* the summaries of the services in `filter` */
    RESPONSE_INSTANCES, /* all that `filter` selects */
    RESPONSE_EMPTY,     /* nothing has changed, or nothing can have the requested name */
};

struct page_services {
    enum response_kind kind;
    struct hm_instances_page_query filter;
    struct hm_service_summaries_query summaries;
    uint64_t version;
    struct hm_name open_service; /* the service whose array is open; empty: none */
    enum hm_severity severity;   /* of that service, by its instances so far */
    uint64_t omitted_count;      /* likewise */
};

/* Prints a text, or its number if it was printed before. `numbers` maps the texts to their numbers.
 */
static void print_text(struct hm_json_printer *printer, json_t *numbers, struct hm_buf *text)
{
    json_t *number = json_object_get(numbers, hm_buf_text(text));
    if (!number) {
        json_object_set_new_nocheck(numbers, hm_buf_text(text),
                                    hm_json_number(json_object_size(numbers)));
    }
    hm_json_printer_add_item(printer,
                             number ? json_incref(number) : hm_json_text(hm_buf_view(text)));
}

/* Appends the remark for an instance that nginx itself provides. */
static void describe_block(const struct hm_instance_view *instance, struct hm_buf *text)
{
    const size_t start = text->size;
    hm_tags_describe_block(instance->tags, instance->tags_count, text);
    if (text->size > start && instance->reason.size) {
        hm_buf_append_text(text, ", ");
    }
}

static void print_instance(struct hm_http_listing *listing, const struct hm_instance_view *instance,
                           struct hm_buf *text)
{
    hm_buf_set(text, hm_bytes_of_text(HM_IP_TEXT(&instance->addr)));
    hm_put_u8(text, ' ');
    hm_buf_append_text(text, instance->host.text);
    print_text(&listing->printer, listing->object, text);
    hm_json_printer_add_item(&listing->printer, hm_json_number(instance->addr.port));
    hm_buf_clear(text);
    bool works = hm_instance_view_works(instance);
    bool fails_check = !instance->passing && instance->health != HM_HEALTH_PASSING;
    hm_buf_printf(text, "%u %s %d %d ", instance->weight / HM_SHOW_WEIGHT_UNIT,
                  hm_severity_name(hm_severity_of_instance(instance)), works, fails_check);
    struct hm_split split;
    (void)hm_split_read(instance->split, &split, NULL);
    hm_split_describe(&split, text);
    hm_put_u8(text, '\n');
    describe_block(instance, text);
    hm_buf_append(text, instance->reason.data, instance->reason.size);
    print_text(&listing->printer, listing->object, text);
}

/* Returns the severity of a service, as far as one of its instances shows. */
static enum hm_severity judge_service(const struct hm_instance_view *instance)
{
    if (instance->verdict != HM_VERDICT_AVAILABLE) {
        return hm_severity_of_verdict(instance->verdict, instance->cause);
    }
    bool is_degraded = hm_severity_of_instance(instance) >= HM_SEVERITY_WARNING ||
                       HM_FIND(instance->sites, instance->sites_count, site,
                               site->verdict == HM_VERDICT_UNAVAILABLE);
    return is_degraded ? HM_SEVERITY_WARNING : HM_SEVERITY_OK;
}

static void end_service(const struct page_services *services, struct hm_json_printer *printer)
{
    if (services->open_service.size) {
        hm_json_printer_add_item(printer, hm_json_number(services->omitted_count));
        hm_json_printer_add_item(printer, json_string(hm_severity_name(services->severity)));
        hm_json_printer_close(printer, ']');
    }
}

/* Prints the keys before the services, unless that was done. */
static void begin_response(const struct page_services *services, struct hm_json_printer *printer)
{
    if (printer->depth > 0) {
        return;
    }
    json_auto_t *version = hm_json_number(services->version);
    json_auto_t *changed = services->kind == RESPONSE_SUMMARIES ? json_null() : json_array();
    HM_EACH(services->summaries.services, services->summaries.services_count, service) {
        json_array_append_new(changed, hm_json_name(&service->name));
    }
    hm_json_printer_open(printer, '{');
    hm_json_printer_begin_item(printer, "version");
    hm_json_printer_put(printer, version);
    hm_json_printer_begin_item(printer, "changed");
    hm_json_printer_put(printer, changed);
    hm_json_printer_begin_item(printer, "services");
    hm_json_printer_open(printer, '[');
}

static void end_response(const struct page_services *services, struct hm_json_printer *printer)
{
    begin_response(services, printer);
    end_service(services, printer);
    hm_json_printer_close(printer, ']');
    hm_json_printer_close(printer, '}');
}

static void add_page(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct page_services *services = call->own;
    struct hm_json_printer *printer = &call->listing->printer;
    HM_LOCAL(hm_buf, text);
    begin_response(services, printer);
    HM_EACH(page->instances, page->instances_count, instance) {
        if (instance->service.size == 0) {
            continue; /* only a faulty node sends such an instance */
        }
        if (!hm_name_equal_nocase(&services->open_service, &instance->service)) {
            end_service(services, printer);
            services->severity = HM_SEVERITY_OK;
            services->omitted_count = 0;
            services->open_service = instance->service;
            hm_json_printer_begin_item(printer, NULL);
            hm_json_printer_open(printer, '[');
            hm_json_printer_add_item(printer, hm_json_name(&instance->service));
        }
        enum hm_severity severity = judge_service(instance);
        if (severity > services->severity) {
            services->severity = severity;
        }
        print_instance(call->listing, instance, &text);
        if (call->listing->omitted_counts) {
            services->omitted_count += call->listing->omitted_counts[instance - page->instances];
        }
    }
}

static void respond_empty(struct hm_http_call *call, const struct page_services *services)
{
    hm_http_respond(call, 200,
                    json_pack("{s:o, s:[], s:[]}", "version", hm_json_number(services->version),
                              "changed", "services"));
}

/* Returns false if the text is no name. */
static bool read_name(const char *text, struct hm_name *out)
{
    return *text && hm_name_set(out, text, strlen(text));
}

static enum response_kind read_request(struct hm_http_call *call, struct page_services *services)
{
    struct hm_instances_page_query *filter = &services->filter;
    const char *service = hm_conf_text(call->values, "service");
    const char *host = hm_conf_text(call->values, "host");
    if (service || host) {
        struct hm_name name;
        if ((service && !read_name(service, &name)) || (host && !read_name(host, &filter->host))) {
            return RESPONSE_EMPTY;
        }
        filter->services = hm_http_listing_filter(call, service).services;
        filter->services_count = service ? 1 : 0;
        return RESPONSE_INSTANCES;
    }
    const bool is_update = hm_http_service_changes_since(
        &call->api->service_changes, (uint64_t)hm_conf_integer(call->values, "since"), &call->arena,
        filter, &services->version);
    services->summaries = (struct hm_service_summaries_query){
        .scope = is_update ? HM_SUMMARY_SCOPE_NAMED : HM_SUMMARY_SCOPE_ALL,
        .detail = HM_SUMMARY_DETAIL_UNUSUAL,
        .services = filter->services,
        .services_count = filter->services_count};
    if (!is_update) {
        return RESPONSE_SUMMARIES;
    }
    return filter->services_count > 0 ? RESPONSE_UPDATE : RESPONSE_EMPTY;
}

static bool continue_listing(struct hm_http_call *call, const struct hm_message *reply,
                             struct hm_message *outcome)
{
    const struct page_services *services = call->own;
    if (services->kind == RESPONSE_INSTANCES) {
        return hm_http_list_instances(call, reply, &services->filter, add_page, outcome);
    }
    return hm_http_list_summaries(call, reply, &services->summaries, add_page, outcome);
}

static void get_page_services(struct hm_http_call *call, const struct hm_message *reply)
{
    struct page_services *services = call->own;
    struct hm_message outcome;
    if (!services) {
        call->own = services = hm_arena_alloc(&call->arena, 1, sizeof *services);
        services->kind = read_request(call, services);
    }
    if (services->kind == RESPONSE_EMPTY) {
        respond_empty(call, services);
    } else if (continue_listing(call, reply, &outcome) &&
               (hm_http_listing_is_unknown(&outcome) ||
                !hm_http_refused(call, &outcome, HM_MSG_instances_reply))) {
        end_response(services, &call->listing->printer);
        hm_http_listing_respond(call);
    }
}

static const struct hm_conf_key keys[] = {
    {"since", HM_CONF_INTEGER, .max = INT64_MAX, .absent = "all services",
     .help = "`version` of the previous response; `changed` then lists the services that the "
             "response replaces, or is null if the response has all services"},
    {"service", HM_CONF_TEXT, .absent = "summaries", .help = "list all instances of this service"},
    {"host", HM_CONF_TEXT, .absent = "summaries", .help = "list all instances on this host"},
};

const struct hm_http_route hm_http_get_page_services = {
    .method = "GET",
    .path = "/ui/services",
    .right = HM_HTTP_READ,
    .shared = true,
    .help = "summarize the services for the web UI, and omit most healthy instances. This path is "
            "not a stable interface; other clients should use /services",
    .parameters = {keys, HM_COUNT(keys), "Request parameters."},
    .handle = get_page_services,
    .example = "$URL/ui/services",
    .answer = "{\"version\": 7340032, \"changed\": null, \"services\": []}",
    .varying = "changed",
};
