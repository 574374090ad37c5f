#include "modules/roles/host/block_ports.h"

#include "core/service/tags/files_tag.h"

/* Services on loopback trust local clients, so only root may direct the checks there. Without the
 * tag, the checks would test the relay, which stays open. On failure, puts a message in `why`.
 * `before` may be nullptr. */
static enum hm_status check_relay(const struct hm_host_service *own,
                                  const struct hm_host_service *before, bool is_privileged,
                                  struct hm_buf *why)
{
    const struct hm_service *service = &own->service;
    const char *target = hm_tags_relay_text(service->tags, service->tags_count);
    const char *previous =
        before ? hm_tags_relay_text(before->service.tags, before->service.tags_count) : "";
    const bool may_set = is_privileged && !hm_host_container(own);
    if (strcmp(target, previous) == 0 || (*target && may_set)) {
        return HM_OK;
    }
    if (*target) {
        hm_buf_append_text(why, "cannot set the tag " HM_RELAY_TAG ", which belongs to a relay. "
                                "Run `hivemind announce --to` as root");
    } else {
        hm_buf_printf(why,
                      "cannot replace service '%s': port %u belongs to a relay. Repeat --to, or "
                      "first run `hivemind withdraw %s %u`",
                      service->name.text, service->port, service->name.text, service->port);
    }
    return HM_DENIED;
}

static bool serves_files(const struct hm_host_service *own)
{
    return own && hm_tags_have_files(own->service.tags, own->service.tags_count);
}

/* The tag excludes other services from the port, so only root may set the tag. */
static enum hm_status check_files(const struct hm_host_service *own,
                                  const struct hm_host_service *before, bool is_privileged,
                                  struct hm_buf *why)
{
    const struct hm_service *service = &own->service;
    const bool may_set = is_privileged && !hm_host_container(own);
    if (serves_files(own) == serves_files(before) || (serves_files(own) && may_set)) {
        return HM_OK;
    }
    if (serves_files(own)) {
        hm_buf_append_text(why, "cannot set the tag " HM_FILES_TAG ", which belongs to a "
                                "directory. Run `hivemind announce --files` as root");
    } else {
        hm_buf_printf(why,
                      "cannot replace service '%s': port %u belongs to a directory. Repeat "
                      "--files, or first run `hivemind withdraw %s %u`",
                      service->name.text, service->port, service->name.text, service->port);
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

static bool has_block(const struct hm_host_service *own)
{
    return serves_files(own) || *hm_tags_relay_text(own->service.tags, own->service.tags_count);
}

/* Returns true, with a message in `why`, if the port of `own` has another service's block. */
static bool has_foreign_block(const struct hm_host *host, const struct hm_host_service *own,
                              struct hm_buf *why)
{
    const struct hm_host_services *services = &host->settings.services;
    struct hm_host_service **owner =
        HM_FIND(services->items, services->count, item,
                (*item)->service.port == own->service.port && has_block(*item) &&
                    !hm_name_equal_nocase(&(*item)->service.name, &own->service.name));
    if (!owner || !is_on_this_machine(host, own)) {
        return false;
    }
    const struct hm_service *service = &(*owner)->service;
    hm_buf_printf(why,
                  "port %u belongs to service %s, which was announced with %s. Choose another "
                  "port, or first run `hivemind withdraw %s %u`",
                  service->port, service->name.text, serves_files(*owner) ? "--files" : "--to",
                  service->name.text, service->port);
    return true;
}

enum hm_status hm_block_ports_check(const struct hm_host *host, const struct hm_host_service *own,
                                    const struct hm_host_service *before, bool is_privileged,
                                    struct hm_buf *why)
{
    if (has_foreign_block(host, own, why)) {
        return HM_DENIED;
    }
    enum hm_status status = check_relay(own, before, is_privileged, why);
    return status == HM_OK ? check_files(own, before, is_privileged, why) : status;
}

void hm_block_ports_drop_conflicts(struct hm_host *host)
{
    struct hm_host_services *services = &host->settings.services;
    for (size_t i = services->count; i-- > 0;) {
        struct hm_host_service *own = services->items[i];
        HM_LOCAL(hm_buf, why);
        if (own->config_origin && has_foreign_block(host, own, &why)) {
            hm_module_log(host->ctx, HM_LOG_ERROR, "configured service ignored",
                          "service=%s reason=\"%s\"", own->service.name.text, hm_buf_text(&why));
            hm_host_services_take(services, own);
            hm_host_service_free(own);
        }
    }
}
