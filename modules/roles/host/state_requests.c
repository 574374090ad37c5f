/* Answers the requests of core/wire/instance_state_requests.h. */
#include "core/private_api/host_calls.h"
#include "core/service/instance_selector.h"
#include "core/wire/instance_state_requests.h"
#include "modules/roles/host/block_checks.h"
#include "modules/roles/host/block_ports.h"
#include "modules/roles/host/host.h"

#include <stdlib.h>

static bool is_requested(const struct hm_host *host, const struct hm_role_request *request,
                         const struct hm_host_service *own)
{
    if (request->number == HM_NAMED_DRAINS_REQUEST) {
        return hm_host_is_drained_by_name(host, own);
    }
    struct hm_bytes body = request->body;
    struct hm_name service;
    return hm_text_name(&body, &service) && hm_name_equal_nocase(&own->service.name, &service) &&
           hm_host_is_fixed(own);
}

static void write_absent_drains(const struct hm_host *host, struct hm_buf *out)
{
    HM_EACH(host->named_drains.items, host->named_drains.count, drain) {
        if (hm_host_is_absent_drain(host, drain)) {
            hm_instance_selector_write(
                &(struct hm_change_instance){.service = drain->name, .port = drain->port}, out);
            hm_put_u8(out, '\n');
        }
    }
}

static void report_publication(struct hm_host *host, const struct hm_role_request *request)
{
    struct hm_bytes body = request->body;
    struct hm_name timeout;
    if (!hm_text_name(&body, &timeout)) {
        hm_module_reply(host->ctx, request->token, &(struct hm_reply){.status = HM_BAD_ARGUMENT});
    } else if (hm_block_checks_are_pending(host)) {
        hm_module_reply(host->ctx, request->token, &(struct hm_reply){.status = HM_BUSY});
    } else {
        const struct hm_host_change change = {
            /* Publishing an unchanged config again would resubmit rejected virtual hosts. */
            .version = host->version ? host->version : hm_host_publish(host),
            .timeout_ms = (uint32_t)strtoul(timeout.text, nullptr, 10)};
        hm_module_report_change(host->ctx, request->token, &change);
    }
}

static void write_instances(const struct hm_host *host, const struct hm_role_request *request,
                            struct hm_buf *out)
{
    if (request->number == HM_NAMED_DRAINS_REQUEST) {
        hm_buf_printf(out, "%d\n", host->drain_all);
        write_absent_drains(host, out);
    }
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        if (is_requested(host, request, *own)) {
            const struct hm_change_instance selector = hm_host_selector_of(host, *own);
            hm_instance_selector_write(&selector, out);
            hm_put_u8(out, '\n');
        }
    }
}

void hm_host_on_state_request(struct hm_host *host, const struct hm_role_request *request)
{
    /* A node without the role passes its requests to another host. */
    const struct hm_id id = hm_module_node_id(host->ctx);
    if (!hm_id_is_none(&request->from) && !hm_id_equal(&request->from, &id)) {
        hm_module_reply(host->ctx, request->token, &(struct hm_reply){.status = HM_DENIED});
        return;
    }
    if (request->number == HM_PUBLICATION_REQUEST) {
        report_publication(host, request);
        return;
    }
    HM_LOCAL(hm_buf, body);
    if (request->number == HM_HOST_PORTS_REQUEST) {
        hm_block_ports_list(host, &body);
    } else {
        write_instances(host, request, &body);
    }
    hm_module_reply(host->ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}
