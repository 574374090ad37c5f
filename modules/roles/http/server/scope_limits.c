#include "modules/roles/http/server/scope_limits.h"

#include "core/private_api/host_services.h"
#include "core/service/service_rules.h"
#include "core/service/tags/tags.h"
#include "core/wire/limits.h"
#include "modules/roles/http/server/request_context.h"

enum resource { SERVICES, CLAIMS, VHOSTS, BYTES, RESOURCES };

static const struct {
    size_t host_limit;
    const char *unit;
} resources[RESOURCES] = {
    [SERVICES] = {HM_HOST_SERVICES_MAX, "services"},
    [CLAIMS] = {HM_STATE_CLAIMS_MAX, "distinct virtual hosts"},
    [VHOSTS] = {HM_HOST_VHOSTS_MAX, "virtual hosts of all instances"},
    [BYTES] = {HM_HOST_SERVICES_BYTES_MAX, "bytes of tags and virtual hosts"},
};

struct claim {
    const struct hm_name *service;
    struct hm_bytes vhost;
};

/* What a set of services uses. totals[CLAIMS] is valid only after count_claims. */
struct usage {
    size_t totals[RESOURCES];
    struct claim *claims; /* totals[VHOSTS] items */
};

/* The services of the host, in relation to a registration. */
struct survey {
    struct hm_http_registration registration;
    const struct hm_service *replaced; /* the instance in the scope that is replaced; NULL: none */
    const struct hm_service
        *port_owner;      /* a service outside the scope with the same port; NULL: none */
    struct usage outside; /* the services outside the scope */
    struct usage before;  /* the scope before the registration */
    struct usage after;   /* the scope after the registration */
};

static void survey_fini(struct survey *survey)
{
    hm_free(survey->outside.claims);
    hm_free(survey->before.claims);
    hm_free(survey->after.claims);
}

static void add_usage(struct usage *usage, const struct hm_service *service)
{
    struct hm_service_usage size = {0};
    hm_service_usage_add(&size, service);
    usage->totals[SERVICES]++;
    usage->totals[BYTES] += size.bytes;
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        HM_APPEND(usage->claims, usage->totals[VHOSTS]) =
            (struct claim){&service->name, vhost->name};
    }
}

static int compare_claims(const void *left, const void *right)
{
    const struct claim *a = left;
    const struct claim *b = right;
    int order = hm_bytes_compare(a->vhost, b->vhost);
    return order ? order : hm_bytes_compare(hm_name_bytes(a->service), hm_name_bytes(b->service));
}

static void count_claims(struct usage *usage)
{
    HM_SORT(usage->claims, usage->totals[VHOSTS], compare_claims);
    for (size_t i = 0; i < usage->totals[VHOSTS]; i++) {
        if (i == 0 || compare_claims(&usage->claims[i - 1], &usage->claims[i]) != 0) {
            usage->totals[CLAIMS]++;
        }
    }
}

static bool is_same_instance(const struct hm_service *a, const struct hm_service *b)
{
    if (a->port != b->port || !hm_name_equal_nocase(&a->name, &b->name)) {
        return false;
    }
    struct hm_addr a_address = hm_tags_address(a->tags, a->tags_count);
    struct hm_addr b_address = hm_tags_address(b->tags, b->tags_count);
    return hm_addr_same_ip(&a_address, &b_address);
}

static void survey_service(void *context, const struct hm_service *service)
{
    struct survey *survey = context;
    const struct hm_service *wanted = &survey->registration.service;
    if (!hm_http_grant_covers(survey->registration.grant, service->name.text)) {
        add_usage(&survey->outside, service);
        if (!survey->port_owner && service->port == wanted->port &&
            hm_http_is_local_service(service->tags, service->tags_count)) {
            survey->port_owner = service;
        }
        return;
    }
    add_usage(&survey->before, service);
    if (is_same_instance(service, wanted)) {
        survey->replaced = service;
    } else {
        add_usage(&survey->after, service);
    }
}

/* Other services can shrink the share at any time, so only growth is refused. */
static enum hm_status check_share(struct survey *survey, struct hm_buf *why)
{
    struct hm_service *wanted = &survey->registration.service;
    if (survey->replaced && survey->registration.keeps_vhosts) {
        wanted->vhosts = survey->replaced->vhosts;
        wanted->vhosts_count = survey->replaced->vhosts_count;
    }
    add_usage(&survey->after, wanted);
    count_claims(&survey->outside);
    count_claims(&survey->before);
    count_claims(&survey->after);
    for (size_t i = 0; i < RESOURCES; i++) {
        size_t limit = resources[i].host_limit;
        size_t share = (limit - hm_min(survey->outside.totals[i], limit)) / 2;
        if (survey->after.totals[i] > hm_max(survey->before.totals[i], share)) {
            hm_buf_printf(why,
                          "this host has reached the limit of %zu %s for this token's scope; "
                          "deregister unused services",
                          share, resources[i].unit);
            return HM_FULL;
        }
    }
    return HM_OK;
}

enum hm_status hm_http_check_scope_limits(struct hm_module_ctx *ctx,
                                          const struct hm_http_registration *registration,
                                          struct hm_buf *why)
{
    HM_LOCAL(survey, survey);
    survey.registration = *registration;
    hm_module_visit_host_services(ctx, survey_service, &survey);
    if (survey.port_owner && !survey.replaced) {
        hm_buf_printf(
            why,
            "cannot register port %u: service %s has that port on this machine, and is outside "
            "this token's scope; use another port, or add that service to the token's scopes",
            survey.port_owner->port, survey.port_owner->name.text);
        return HM_DENIED;
    }
    return check_share(&survey, why);
}
