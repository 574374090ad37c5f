#include "core/push/lite_keepalive.h"

#include "core/service/host_config.h"
#include "core/service/service_rules.h"

#define LEASE_MS_MIN 1000u

static bool is_vhost(struct hm_bytes name)
{
    return hm_name_is_vhost(name) && !HM_FIND(name.data, name.size, c, *c >= 'A' && *c <= 'Z');
}

static const char *problem_of_service(const struct hm_service *service)
{
    if (!hm_name_is_service(&service->name)) {
        return "a service name must be a DNS label; inner underscores are allowed";
    }
    if (service->port == 0 || service->weight == 0) {
        return "a service needs a port and a weight";
    }
    if (HM_FIND(service->vhosts, service->vhosts_count, vhost, !is_vhost(vhost->name))) {
        return "a virtual host must be a lowercase domain name";
    }
    if (service->checked) {
        return "lite clients do not support health checks";
    }
    HM_LOCAL(hm_buf, why);
    if (!hm_service_is_valid(service, &why)) {
        return "a service has an invalid tag or site setting";
    }
    return NULL;
}

const char *hm_lite_keepalive_read(const struct hm_keepalive *alive, const struct hm_addr *from,
                                   struct hm_buf *config)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_address own = {.addr = *from};
    const char *problem = NULL;
    if (!hm_name_is_label(&alive->name)) {
        problem = "a host name must be a DNS label";
    } else if (alive->lease_ms < LEASE_MS_MIN || alive->lease_ms > HM_LEASE_MS_MAX) {
        problem = "a lease must be between 1 s and 24 h";
    } else if (alive->config.size > HM_WIRE_DATAGRAM_BYTES_MAX) {
        problem = "the configuration of a lite client must fit in one datagram";
    } else if (hm_version_is_end(&alive->version) || alive->version.boot == 0) {
        problem = "the keepalive has an invalid version number";
    } else if (hm_message_decode_only(alive->config, HM_MSG_host_config, &arena, &message) !=
               HM_OK) {
        problem = "cannot decode the configuration";
    } else if (!hm_message_is_plain(&message)) {
        problem = "the configuration contains control characters";
    } else {
        struct hm_host_config *announced = &message.host_config;
        for (uint32_t i = 0; i < announced->services_count && !problem; i++) {
            problem = problem_of_service(&announced->services[i]);
        }
        for (uint32_t i = 0; i < announced->addresses_count && !problem; i++) {
            problem = hm_addr_reach(&announced->addresses[i].addr) >= hm_addr_reach(from)
                          ? NULL
                          : "one of the addresses is not reachable from other machines";
        }
        if (announced->addresses_count == 0) {
            own.addr.port = 0;
            announced->addresses = &own;
            announced->addresses_count = 1;
        }
        hm_message_encode(config, &message);
    }
    return problem;
}

bool hm_lite_keepalive_is_stale(const struct hm_lease *lease, const struct hm_version *newest,
                                const struct hm_keepalive *alive, struct hm_bytes config)
{
    bool renews = lease && alive->call >= lease->call &&
                  hm_version_is_same(&lease->version, &alive->version) &&
                  !hm_version_is_newer(newest, &alive->version) &&
                  hm_bytes_equal(lease->config, config);
    return !renews && !hm_version_is_newer(&alive->version, newest);
}

bool hm_lite_keepalive_is_other_process(const struct hm_lease *lease,
                                        const struct hm_keepalive *alive)
{
    return lease && lease->call && !hm_version_is_end(&lease->version) && alive->cluster &&
           hm_version_is_newer(&lease->version, &alive->version);
}

bool hm_lite_keepalive_is_repeated(const struct hm_lease *lease, const struct hm_keepalive *alive)
{
    return lease &&
           (hm_version_is_newer(&lease->version, &alive->version) ||
            (hm_version_is_same(&lease->version, &alive->version) && alive->call <= lease->call));
}
