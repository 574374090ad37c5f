#include "modules/control/declared_sites/site_review.h"

#include "core/base/memory.h"
#include "core/node/catalog/service_index.h"
#include "core/node/runtime/node_struct.h"
#include "core/private_api/availability_calls.h"
#include "core/service/availability.h"
#include "core/service/traffic_split.h"
#include "core/state/declared_sites.h"
#include "core/wire/site_requests.h"

#include <hivemind/records.h>

#define WARNINGS_MAX 64u

/* A site or a route that sends requests to a service. */
struct use {
    const struct hm_name *service;
    const struct hm_site_declaration *site;
    struct hm_bytes prefix;
};

static int compare_uses(const void *left, const void *right)
{
    const struct use *a = left, *b = right;
    int order = strcmp(a->service->text, b->service->text);
    return order ? order : hm_bytes_compare(a->site->name, b->site->name);
}

/* Returns a new array that is sorted by service, so that each service is evaluated once. */
static struct use *list_uses(const struct hm_request_sites *request, size_t *count)
{
    struct use *uses = NULL;
    HM_EACH(request->changes, request->changes_count, change) {
        const struct hm_site_declaration *site = &change->site;
        if (change->action != HM_SITE_DECLARE) {
            continue;
        }
        HM_APPEND(uses, *count) = (struct use){&site->service, site, hm_bytes_of_text("")};
        HM_EACH(site->routes, site->routes_count, route) {
            if (route->service.size && !hm_name_equal(&route->service, &site->service)) {
                HM_APPEND(uses, *count) = (struct use){&route->service, site, route->prefix};
            }
        }
    }
    HM_SORT(uses, *count, compare_uses);
    return uses;
}

/* Appends a warning, and returns true, if no instance would receive the requests. */
static bool review_use(const struct use *use, const struct hm_service_availability *service,
                       struct hm_buf *out)
{
    struct hm_bytes site = use->site->name;
    if (hm_instance_set_evaluate(&service->all).cause == HM_CAUSE_NO_INSTANCE) {
        hm_buf_printf(out,
                      "%.*s%.*s returns status 502 until the service %s has an instance. Run "
                      "`hivemind announce %s PORT` on its hosts\n",
                      HM_TEXT(site), HM_TEXT(use->prefix), use->service->text, use->service->text);
        return true;
    }
    if (use->prefix.size == 0 &&
        hm_service_availability_of(service, site).cause == HM_CAUSE_NO_INSTANCE) {
        hm_buf_printf(out,
                      "%.*s returns status 502, because every instance of %s announces only other "
                      "virtual hosts. Announce the instances without --vhost, or add this name\n",
                      HM_TEXT(site), use->service->text);
        return true;
    }
    return false;
}

static void review_changes(const struct hm_module_ctx *ctx, const struct hm_request_sites *request,
                           struct hm_buf *out)
{
    size_t count = 0, warning_count = 0;
    HM_AUTO_FREE struct use *uses = list_uses(request, &count);
    for (size_t i = 0; i < count;) {
        const struct hm_name *name = uses[i].service;
        HM_LOCAL(hm_service_availability, service);
        hm_module_evaluate_split(ctx, name, &(struct hm_split){0}, &service);
        for (; i < count && hm_name_equal(uses[i].service, name); i++) {
            if (warning_count == WARNINGS_MAX) {
                hm_buf_append_text(out, "the remaining sites were not checked for instances\n");
                return;
            }
            if (review_use(&uses[i], &service, out)) {
                warning_count++;
            }
        }
    }
}

/* Returns false, and appends the reason, if declaring `name` for `owner` would take the DNS name
 * SERVICE.ZONE from the instances of another service. */
static bool check_name(const struct hm_module_ctx *ctx, struct hm_bytes name,
                       const struct hm_name *owner, struct hm_buf *why)
{
    const struct hm_records *records = hm_module_records(ctx);
    const uint8_t *dot = name.size ? memchr(name.data, '.', name.size) : NULL;
    struct hm_name label;
    if (!dot || !ctx->node->catalog ||
        !hm_name_set(&label, (const char *)name.data, (size_t)(dot - name.data))) {
        return true;
    }
    const struct hm_bytes zone = {dot + 1, name.size - label.size - 1};
    bool is_service_name = hm_role_record(ctx, HM_SCOPE_ZONES, zone) &&
                           hm_service_index_find(hm_catalog_offers(ctx->node->catalog), &label);
    if (!is_service_name || hm_name_equal_nocase(&label, owner)) {
        return true;
    }
    if (hm_site_is_declared(records, name) ||
        hm_catalog_is_granted(ctx->node->catalog, name, &label)) {
        return true; /* the name already resolves to nginx */
    }
    hm_buf_printf(why,
                  "cannot declare %.*s: the name resolves to the instances of the service %s, "
                  "whose clients would reach nginx instead. Nothing was changed. Use another name, "
                  "or run `hivemind site apply` with --take-over",
                  HM_TEXT(name), label.text);
    return false;
}

static bool check_names(const struct hm_module_ctx *ctx, const struct hm_site_declaration *site,
                        struct hm_buf *why)
{
    return check_name(ctx, site->name, &site->service, why) &&
           !HM_FIND(site->redirects, site->redirects_count, redirect,
                    !check_name(ctx, redirect->name, &site->service, why));
}

void hm_site_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    struct hm_message message;
    const struct hm_request_sites *sites = &message.sites_command.request;
    struct hm_reply reply = {0};
    if (hm_message_decode_only(request->body, HM_MSG_sites_command, &arena, &message) != HM_OK) {
        reply.status = HM_BAD_ARGUMENT;
    } else if (!sites->take_over && HM_FIND(sites->changes, sites->changes_count, change,
                                            change->action == HM_SITE_DECLARE &&
                                                !check_names(ctx, &change->site, &text))) {
        reply.status = HM_CONFLICT;
        reply.reason = hm_buf_view(&text);
    } else {
        review_changes(ctx, sites, &text);
        reply.body = hm_buf_view(&text);
    }
    hm_module_reply(ctx, request->token, &reply);
}
