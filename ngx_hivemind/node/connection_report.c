#include "ngx_hivemind/node/connection_report.h"

#include "core/io/os/socket_diag.h"
#include "core/node/catalog/catalog.h"
#include "core/node/catalog/instances.h"
#include "core/service/connection_counts.h"
#include "core/service/tags/relay_tag.h"

#include <hivemind/system.h>

#include <stdlib.h>

/* A query blocks the node while the kernel visits every socket of the network namespace. A pause of
 * this multiple of its duration follows, so that concurrent drains cannot delay the routing table.
 */
static constexpr hm_ms PAUSE_FACTOR = 4;

struct destination {
    struct hm_connection_count open;
    bool is_drained; /* false: only the request lists the destination */
};

struct survey {
    const struct hm_route_builder *builder;
    struct hm_change_instance selector;
    bool lacks_drain;
    struct destination *destinations;
    size_t count;
    uid_t worker_uid;
    bool is_udp; /* the protocol of the running query */
};

/* ---- the destinations ---- */

static void add_drained(struct survey *survey, const struct hm_addr *addr, bool is_udp)
{
    HM_APPEND(survey->destinations, survey->count) =
        (struct destination){.open = {.addr = *addr, .is_udp = is_udp}, .is_drained = true};
}

static void add_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct survey *survey = context;
    const struct hm_service *service = instance->service;
    survey->lacks_drain |= instance->condition != HM_CONDITION_DRAINING ||
                           !hm_route_builder_has_published(survey->builder, &service->name);
    add_drained(survey, &instance->addr, false);
    if (HM_FIND(service->tags, service->tags_count, tag, hm_name_is(&tag->name, HM_UDP_TAG))) {
        add_drained(survey, &instance->addr, true);
    }
    /* Only the relay's own nginx connects to the target. On another machine, the same loopback
     * address belongs to another application. */
    const struct hm_addr target = hm_tags_relay_target(service->tags, service->tags_count);
    if (!hm_addr_is_none(&target) && hm_addr_same_ip(&instance->addr, &survey->builder->own)) {
        add_drained(survey, &target, false);
    }
}

/* A drain applies to all addresses of an instance, even if the selector names only one. */
static bool is_selected(const struct hm_change_instance *selector,
                        const struct hm_catalog_host *host, const struct hm_service *service)
{
    if ((selector->service.size && !hm_name_equal_nocase(&selector->service, &service->name)) ||
        (selector->port && selector->port != service->port)) {
        return false;
    }
    if (hm_addr_is_none(&selector->address)) {
        return true;
    }
    const struct hm_addr custom = hm_tags_address(service->tags, service->tags_count);
    if (!hm_addr_is_none(&custom)) {
        return hm_addr_same_ip(&custom, &selector->address);
    }
    return hm_addr_same_ip(&host->addr, &selector->address) ||
           HM_FIND(host->config->addresses, host->config->addresses_count, one,
                   hm_addr_same_ip(&one->addr, &selector->address));
}

static void add_host(struct survey *survey, const struct hm_catalog_host *host)
{
    HM_EACH(host->config->services, host->config->services_count, service) {
        if (is_selected(&survey->selector, host, service)) {
            hm_catalog_instances_of(host, service, &survey->builder->own, add_instance, survey);
        }
    }
}

static int compare_destinations(const void *left, const void *right)
{
    const struct hm_connection_count *a = &((const struct destination *)left)->open;
    const struct hm_connection_count *b = &((const struct destination *)right)->open;
    if (a->addr.port != b->addr.port) {
        return a->addr.port - b->addr.port;
    }
    return a->is_udp != b->is_udp ? a->is_udp - b->is_udp : hm_addr_compare_ip(&a->addr, &b->addr);
}

/* Sorts by port, and merges duplicates. At least one destination must exist. */
static void sort_destinations(struct survey *survey)
{
    qsort(survey->destinations, survey->count, sizeof *survey->destinations, compare_destinations);
    struct destination *last = survey->destinations;
    HM_EACH(survey->destinations, survey->count, destination) {
        if (compare_destinations(last, destination) == 0) {
            last->is_drained |= destination->is_drained;
        } else {
            last++;
            *last = *destination;
        }
    }
    survey->count = (size_t)(last - survey->destinations) + 1;
}

/* ---- the sockets ---- */

static void count_socket(void *context, const struct hm_addr *peer, uid_t owner)
{
    struct survey *survey = context;
    if (owner != survey->worker_uid) {
        return;
    }
    const struct destination key = {.open = {.addr = *peer, .is_udp = survey->is_udp}};
    struct destination *found =
        bsearch(&key, survey->destinations, survey->count, sizeof key, compare_destinations);
    if (found) {
        found->open.count++;
    }
}

static bool count_protocol(struct survey *survey, bool is_udp)
{
    survey->is_udp = is_udp;
    return !HM_FIND(survey->destinations, survey->count, one, one->open.is_udp == is_udp) ||
           hm_socket_diag_list_connections(!is_udp, survey->destinations[0].open.addr.port,
                                           survey->destinations[survey->count - 1].open.addr.port,
                                           count_socket, survey);
}

static enum hm_status count_connections(struct hm_connection_reporter *reporter,
                                        struct survey *survey, struct hm_buf *out)
{
    const hm_ms start = hm_now_ms();
    if (start < reporter->busy_until) {
        return HM_BUSY;
    }
    sort_destinations(survey);
    const bool is_counted = count_protocol(survey, false) && count_protocol(survey, true);
    const hm_ms end = hm_now_ms();
    reporter->busy_until = end + PAUSE_FACTOR * (end - start);
    if (!is_counted) {
        return HM_IO;
    }
    HM_EACH(survey->destinations, survey->count, destination) {
        if (destination->open.count == 0) {
            continue;
        }
        hm_connection_count_write(&destination->open, out);
        if (destination->is_drained && reporter->idle_marks) {
            hm_idle_marks_add(reporter->idle_marks, &destination->open.addr);
        }
    }
    return HM_OK;
}

/* ---- the request ---- */

static bool read_request(struct hm_bytes body, struct hm_arena *arena, struct survey *survey)
{
    struct hm_reader in = hm_reader_of(body);
    struct hm_message message;
    if (hm_message_decode(&in, arena, &message) != HM_OK ||
        message.kind != HM_MSG_change_instance) {
        return false;
    }
    survey->selector = message.change_instance;
    struct hm_bytes text = {body.data + body.size - hm_reader_left(&in), hm_reader_left(&in)};
    for (struct hm_connection_count previous; hm_connection_count_read(&text, &previous);) {
        previous.count = 0;
        HM_APPEND(survey->destinations, survey->count) = (struct destination){.open = previous};
    }
    return text.size == 0;
}

static enum hm_status run_survey(struct hm_connection_reporter *reporter,
                                 const struct hm_catalog *catalog,
                                 const struct hm_role_request *request, struct survey *survey,
                                 struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    if (!read_request(request->body, &arena, survey) || hm_id_is_none(&request->from)) {
        return HM_BAD_ARGUMENT;
    }
    if (!catalog) {
        return HM_NOT_READY;
    }
    const struct hm_catalog_host *host = hm_catalog_host(catalog, &request->from);
    if (host) {
        add_host(survey, host);
    }
    if (survey->lacks_drain) {
        return HM_NOT_READY;
    }
    return survey->count ? count_connections(reporter, survey, out) : HM_OK;
}

void hm_connection_report_reply(struct hm_connection_reporter *reporter, struct hm_module_ctx *ctx,
                                const struct hm_catalog *catalog,
                                const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, body);
    struct survey survey = {.builder = reporter->builder, .worker_uid = reporter->worker_uid};
    const enum hm_status status = run_survey(reporter, catalog, request, &survey, &body);
    hm_free(survey.destinations);
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&body)});
}
