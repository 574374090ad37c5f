#include "modules/roles/host/block_ports.h"

#include "core/service/tags/files_tag.h"
#include "modules/lib/definitions/block_settings.h"
#include "modules/lib/definitions/host_ports.h"

static enum hm_block_kind kind_of(const struct hm_host_service *own)
{
    return own ? hm_block_kind_of_tags(own->service.tags, own->service.tags_count) : HM_BLOCK_NONE;
}

static const char *target_of(const struct hm_host_service *own)
{
    return own ? hm_tags_relay_text(own->service.tags, own->service.tags_count) : "";
}

/* The tags exclude other services from the port, and direct the checks to loopback, where services
 * trust their clients. Only the configuration can therefore set them. */
static enum hm_status check_tags(const struct hm_host_service *own,
                                 const struct hm_host_service *before, struct hm_buf *why)
{
    if (kind_of(own) == kind_of(before) && strcmp(target_of(own), target_of(before)) == 0) {
        return HM_OK;
    }
    const struct hm_service *service = &own->service;
    const bool adds_tag = kind_of(own) != HM_BLOCK_NONE;
    const bool is_relay = kind_of(adds_tag ? own : before) == HM_BLOCK_RELAY;
    const char *noun = is_relay ? "relay" : "directory";
    const char *option = is_relay ? "--to" : "--files";
    if (adds_tag) {
        hm_buf_printf(why,
                      "cannot set the tag %s, which belongs to a %s. Run `hivemind announce %s` as "
                      "root",
                      is_relay ? HM_RELAY_TAG : HM_FILES_TAG, noun, option);
    } else {
        hm_buf_printf(why,
                      "cannot replace service '%s': port %u belongs to a %s. Repeat %s, or first "
                      "run `hivemind withdraw %s %u`",
                      service->name.text, service->port, noun, option, service->name.text,
                      service->port);
    }
    return HM_DENIED;
}

/* A block listens on all addresses of its machine. */
static bool is_on_this_machine(const struct hm_host *host, const struct hm_host_service *own)
{
    return hm_addr_is_none(&own->address) || hm_addr_is_loopback(&own->address) ||
           hm_addr_same_ip(&own->address, hm_module_address(host->ctx)) ||
           HM_FIND(host->settings.addresses, host->settings.addresses_count, one,
                   hm_addr_same_ip(&one->addr, &own->address));
}

static bool competes_with(const struct hm_host *host, const struct hm_host_service *own,
                          const struct hm_host_service *owner)
{
    return own->service.port == owner->service.port &&
           !hm_name_equal_nocase(&own->service.name, &owner->service.name) &&
           is_on_this_machine(host, own);
}

/* An entry whose block was refused must not displace the service that has the port. */
static bool holds_port(const struct hm_host_service *own)
{
    return !hm_host_service_is_unconfirmed(own) && kind_of(own) != HM_BLOCK_NONE;
}

enum hm_status hm_block_ports_check(const struct hm_host *host, const struct hm_host_service *own,
                                    const struct hm_host_service *before, struct hm_buf *why)
{
    struct hm_host_service **owner =
        HM_FIND(host->settings.services.items, host->settings.services.count, item,
                competes_with(host, own, *item) &&
                    (before ? holds_port(*item) : kind_of(*item) != HM_BLOCK_NONE));
    if (!owner) {
        return check_tags(own, before, why);
    }
    const struct hm_service *service = &(*owner)->service;
    hm_buf_printf(why,
                  "port %u belongs to service %s, for which nginx listens there. Choose another "
                  "port, or first run `hivemind withdraw %s %u`",
                  service->port, service->name.text, service->name.text, service->port);
    return HM_DENIED;
}

void hm_block_ports_mark_conflicts(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    HM_LOCAL(hm_host_ports, blocks);
    HM_EACH(services->items, services->count, item) {
        if (holds_port(*item)) {
            HM_APPEND(blocks.items, blocks.count) = (struct hm_host_port){
                .service = (*item)->service.name, .port = (*item)->service.port};
        }
    }
    HM_EACH(services->items, services->count, item) {
        struct hm_host_service *own = *item;
        const struct hm_host_port *block =
            HM_FIND(blocks.items, blocks.count, one, one->port == own->service.port);
        const bool is_on_foreign_block =
            block && !holds_port(own) &&
            !hm_name_equal_nocase(&block->service, &own->service.name) &&
            is_on_this_machine(host, own);
        if (is_on_foreign_block && !own->is_on_foreign_block) {
            hm_module_log(host->ctx, HM_LOG_ERROR, "instance closed",
                          "service=%s reason=\"port %u belongs to service %s\"",
                          own->service.name.text, block->port, block->service.text);
        }
        own->is_on_foreign_block = is_on_foreign_block;
    }
}

void hm_block_ports_list(const struct hm_host *host, struct hm_buf *out)
{
    HM_LOCAL(hm_host_ports, ports);
    ports.reload_count = host->reload_count;
    HM_EACH(host->settings.services.items, host->settings.services.count, item) {
        const struct hm_host_service *own = *item;
        if (is_on_this_machine(host, own)) {
            HM_APPEND(ports.items, ports.count) =
                (struct hm_host_port){.service = own->service.name,
                                      .port = own->service.port,
                                      .application_port = own->application_port,
                                      .has_block = kind_of(own) != HM_BLOCK_NONE,
                                      .is_configured = own->config_origin != nullptr};
        }
    }
    hm_host_ports_encode(&ports, out);
}
