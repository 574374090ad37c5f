#include "core/engine/lite_keepalive.h"

#include "core/wire/host_config.h"
#include "core/wire/tags.h"

#define LEASE_MS_MIN 1000u

static bool is_vhost(struct hm_bytes name)
{
    return name.size > 0 && name.size <= HM_DOMAIN_MAX &&
           !HM_FIND(name.data, name.size, c,
                    !((*c >= 'a' && *c <= 'z') || (*c >= '0' && *c <= '9') || *c == '-' ||
                      *c == '.' || *c == '_' || *c == '*'));
}

static const char *problem_of_service(const struct hm_service *service)
{
    if (!hm_name_is_service(&service->name)) {
        return "a service is named by a DNS label, which may have underscores inside";
    }
    if (service->port == 0 || service->weight == 0) {
        return "a service needs a port and a weight";
    }
    if (HM_FIND(service->vhosts, service->vhosts_count, vhost, !is_vhost(vhost->name))) {
        return "a virtual host is a domain name in lower case";
    }
    if (service->checked) {
        return "nobody checks the services of a lite host";
    }
    return hm_tags_renamed_error(service->tags, service->tags_count);
}

const char *hm_lite_keepalive_read(const struct hm_keepalive *alive, const struct hm_addr *from,
                                   struct hm_buf *config)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_address own = {.addr = *from};
    const char *problem = NULL;
    if (!hm_name_is_label(&alive->name)) {
        problem = "a host is named by a DNS label";
    } else if (alive->lease_ms < LEASE_MS_MIN || alive->lease_ms > HM_LEASE_MS_MAX) {
        problem = "a lease lasts from 1 s to 24 h";
    } else if (alive->config.size > HM_WIRE_DATAGRAM_BYTES_MAX) {
        problem = "the config of a lite host fits a datagram";
    } else if (hm_version_is_end(&alive->version) || alive->version.boot == 0) {
        problem = "the version of a living host is even";
    } else if (hm_message_decode_only(alive->config, HM_MSG_host_config, &arena, &message) !=
               HM_OK) {
        problem = "the config does not decode";
    } else if (!hm_message_is_plain(&message)) {
        problem = "the config has control characters";
    } else {
        struct hm_host_config *said = &message.host_config;
        for (uint32_t i = 0; i < said->services_count && !problem; i++) {
            problem = problem_of_service(&said->services[i]);
        }
        for (uint32_t i = 0; i < said->addresses_count && !problem; i++) {
            problem = hm_addr_reach(&said->addresses[i].addr) >= hm_addr_reach(from)
                          ? NULL
                          : "others cannot reach it at one of its addresses";
        }
        if (said->addresses_count == 0) {
            own.addr.port = 0;
            said->addresses = &own;
            said->addresses_count = 1;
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

bool hm_lite_keepalive_is_second(const struct hm_lease *lease, const struct hm_keepalive *alive)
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
