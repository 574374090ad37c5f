#include "modules/roles/host/services.h"

#include "core/conf/value.h"
#include "core/service/instance_key.h"
#include "core/service/rule_tags.h"
#include "core/service/service_rules.h"
#include "core/service/site_selection.h"
#include "core/service/tags/lost_check.h"
#include "core/service/tags/relay_tag.h"

#include <ctype.h>
#include <string.h>

static struct hm_bytes lower_copy(struct hm_bytes text)
{
    uint8_t *copy = hm_alloc(text.size + 1, 1);
    for (size_t i = 0; i < text.size; i++) {
        copy[i] = (uint8_t)tolower(text.data[i]);
    }
    return (struct hm_bytes){copy, text.size};
}

bool hm_host_service_has_vhost(const struct hm_service *service, struct hm_bytes name)
{
    return HM_FIND(service->vhosts, service->vhosts_count, vhost,
                   hm_bytes_equal(vhost->name, name)) != NULL;
}

struct hm_host_service *hm_host_service_new(const struct hm_service *service,
                                            const char *config_origin,
                                            const struct hm_check_plan *plan)
{
    struct hm_host_service *own = hm_alloc(1, sizeof *own);
    *own = (struct hm_host_service){.service = *service,
                                    .address = hm_tags_address(service->tags, service->tags_count),
                                    .expires = HM_NEVER};
    struct hm_service *copy = &own->service;
    copy->tags = hm_alloc(service->tags_count + 1, sizeof *copy->tags);
    copy->vhosts = hm_alloc(service->vhosts_count + 1, sizeof *copy->vhosts);
    copy->vhosts_count = 0;
    if (service->tags_count) {
        memcpy(copy->tags, service->tags, service->tags_count * sizeof *copy->tags);
    }
    for (uint32_t i = 0; i < service->vhosts_count; i++) {
        struct hm_bytes name = lower_copy(service->vhosts[i].name);
        if (hm_host_service_has_vhost(copy, name)) {
            hm_bytes_free(name);
        } else {
            copy->vhosts[copy->vhosts_count++].name = name;
        }
    }
    own->config_origin = hm_copy_text(config_origin);
    bool is_named = copy->vhosts_count && copy->vhosts[0].name.data[0] != '*';
    const char *host =
        is_named ? (const char *)copy->vhosts[0].name.data : NULL; /* NUL-terminated */
    own->plan = plan ? hm_check_plan_copy(plan) : hm_check_plan_of_tags(service, host);
    /* `hivemind announce` writes the checks that accompany a command or a block as tags. */
    const bool has_block = hm_tags_have_block(copy->tags, copy->tags_count);
    if (plan && (hm_check_plan_has_command(plan) || (has_block && !plan->listens)) &&
        hm_service_has_tag_check(service)) {
        hm_check_plan_append(&own->plan, hm_check_plan_of_tags(service, host));
    }
    const struct hm_addr target = hm_tags_relay_target(service->tags, service->tags_count);
    own->application_port = service->port;
    if (!hm_addr_is_none(&target)) { /* the relay stays open when the application stops */
        own->application_port = target.port;
        hm_check_plan_add_port_check(&own->plan);
    }
    bool is_udp =
        HM_FIND(copy->tags, copy->tags_count, tag, hm_name_is(&tag->name, HM_UDP_TAG)) != NULL;
    for (struct hm_check_plan *check = &own->plan; check; check = check->next) {
        check->udp_only = check->listens && is_udp;
    }
    /* A custom address may belong to a container or another machine, so the default check cannot
     * work. */
    if (own->plan.listens && !hm_addr_is_none(&own->address)) {
        own->plan.every_ms = 0;
    }
    copy->checked = own->plan.every_ms && !own->plan.listens;
    return own;
}

void hm_host_service_free(struct hm_host_service *service)
{
    hm_check_free(service->check);
    hm_check_free(service->block_check);
    HM_FREE_ALL(service->service.vhosts, service->service.vhosts_count, one,
                hm_bytes_free(one->name));
    hm_free(service->service.tags);
    hm_check_plan_fini(&service->plan);
    hm_free(service->config_origin);
    hm_free(service);
}

bool hm_host_service_is_unconfirmed(const struct hm_host_service *service)
{
    return service->confirmation == HM_CONFIRMATION_MISSING ||
           service->confirmation == HM_CONFIRMATION_FIRST_ATTEMPT;
}

bool hm_host_service_lacks_port(const struct hm_host_service *service)
{
    return service->is_on_foreign_block || hm_host_service_is_unconfirmed(service) ||
           hm_check_is_closed(service->block_check);
}

bool hm_host_service_describe_closed_ports(const struct hm_host_service *service,
                                           struct hm_buf *out)
{
    const struct hm_service *own = &service->service;
    const bool lacks_nginx = hm_host_service_lacks_port(service);
    const bool lacks_application =
        service->application_port != own->port && hm_check_is_closed(service->check);
    if (service->is_on_foreign_block) {
        hm_buf_printf(out, "nginx serves another service on port %u", own->port);
    } else if (hm_host_service_is_unconfirmed(service)) {
        hm_buf_printf(out,
                      "nginx does not serve the service on port %u (`hivemind reload` shows why)",
                      own->port);
    } else if (lacks_nginx) {
        hm_buf_printf(out, "nginx does not listen on port %u", own->port);
    }
    if (lacks_application) {
        hm_buf_printf(out, "%sthe application does not listen on %s", lacks_nginx ? ", and " : "",
                      hm_tags_relay_text(own->tags, own->tags_count));
    }
    return lacks_nginx || lacks_application;
}

void hm_host_services_add(struct hm_host_services *services, struct hm_host_service *service)
{
    HM_APPEND(services->items, services->count) = service;
}

struct hm_host_service *hm_host_services_find(const struct hm_host_services *services,
                                              const struct hm_service *like)
{
    struct hm_addr address = hm_tags_address(like->tags, like->tags_count);
    struct hm_host_service **found = HM_FIND(
        services->items, services->count, item,
        hm_name_equal_nocase(&(*item)->service.name, &like->name) &&
            (*item)->service.port == like->port && hm_addr_same_ip(&(*item)->address, &address));
    return found ? *found : NULL;
}

struct hm_name hm_host_service_key(const struct hm_host_service *service, uint64_t state)
{
    return hm_instance_key(&service->service.name, &service->address, state);
}

void hm_host_service_list(const struct hm_host_service *service, struct hm_buf *out)
{
    bool is_own = !hm_addr_is_none(&service->address);
    hm_buf_printf(out, "%s%s:%u%s%s", out->size ? ", " : "", service->service.name.text,
                  service->service.port, is_own ? " at " : "",
                  is_own ? HM_IP_TEXT(&service->address) : "");
}

void hm_host_services_take(struct hm_host_services *services, const struct hm_host_service *taken)
{
    size_t at = 0;
    while (services->items[at] != taken) {
        at++;
    }
    HM_REMOVE(services->items, services->count, at, 1);
}

static struct hm_service_usage measure_usage(const struct hm_host_services *services)
{
    struct hm_service_usage usage = {0};
    HM_EACH(services->items, services->count, item) {
        hm_service_usage_add(&usage, &(*item)->service);
    }
    return usage;
}

bool hm_host_services_add_vhosts(struct hm_host_services *services, const struct hm_name *name,
                                 const struct hm_domain *vhosts, uint32_t count)
{
    size_t at = services->count;
    while (at > 0 && !hm_name_equal_nocase(&services->items[at - 1]->service.name, name)) {
        at--;
    }
    if (at == 0) {
        return false;
    }
    struct hm_service *service = &services->items[at - 1]->service;
    uint32_t before = service->vhosts_count;
    for (uint32_t i = 0; i < count && service->vhosts_count < HM_VHOSTS_MAX; i++) {
        if (!hm_host_service_has_vhost(service, vhosts[i].name)) {
            service->vhosts =
                hm_resize(service->vhosts, service->vhosts_count + 1u, sizeof *service->vhosts);
            service->vhosts[service->vhosts_count++].name = hm_bytes_copy(vhosts[i].name);
        }
    }
    /* The cluster would reject all services of a host that exceeds a limit. */
    HM_LOCAL(hm_buf, why);
    struct hm_service_usage usage = measure_usage(services);
    if (!hm_service_usage_fits(&usage, &why)) {
        while (service->vhosts_count > before) {
            hm_bytes_free(service->vhosts[--service->vhosts_count].name);
        }
    }
    return service->vhosts_count > before;
}

void hm_host_services_fini(struct hm_host_services *services)
{
    HM_FREE_ALL(services->items, services->count, one, hm_host_service_free(*one));
    *services = (struct hm_host_services){0};
}

bool hm_host_service_is_valid(const struct hm_service *service, struct hm_buf *why)
{
    if (!hm_conf_name_fits(HM_CONF_SERVICE, service->name.text)) {
        hm_buf_printf(why, "%s is not a service name: %s", HM_QUOTED(service->name.text),
                      hm_conf_type_terms(HM_CONF_SERVICE)->example);
        return false;
    }
    if (hm_tags_have_removed(service->tags, service->tags_count, why) ||
        !hm_service_is_valid(service, why)) {
        return false;
    }
    if (service->vhosts_count == 0 && hm_tags_required_traits(service->tags, service->tags_count)) {
        hm_buf_append_text(why, "the tag " HM_INTERNAL_TAG " needs a virtual host, because nginx "
                                "enforces it per virtual host");
        return false;
    }
    return true;
}

bool hm_host_services_have_room(const struct hm_host_services *services,
                                const struct hm_service *more, struct hm_buf *why)
{
    if (services->count >= HM_HOST_SERVICES_MAX) {
        hm_buf_printf(why, "this host has reached the limit of %u services", //
                      HM_HOST_SERVICES_MAX);
        return false;
    }
    struct hm_service_usage usage = measure_usage(services);
    hm_service_usage_add(&usage, more);
    return hm_service_usage_fits(&usage, why);
}
