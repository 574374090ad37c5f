/* How plugins find the nginx instances that serve the cluster's virtual hosts. An nginx node that
 * is revoked, or is waiting for `hivemind allow`, passes its health check but has stale or no
 * routes, so the service catalog alone is not enough. */
#ifndef HIVEMIND_SITES_H
#define HIVEMIND_SITES_H

#include <hivemind/records.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The service that `hivemind init` announces for nginx. */
#define HM_SITES_SERVICE "nginx-sites"
#define HM_SITES_PORT    80u /* the port that browsers connect to */

#define HM_NGINX_ROLE "nginx"
#define HM_NGINX_PORT 9611 /* the default port for cluster traffic of the node in nginx */
/* The pseudo-role of an nginx instance that serves none of the cluster's virtual hosts. */
#define HM_NGINX_NO_SITES "no-sites"

/* The public addresses of nginx nodes. The key is the node's lower-case name, and the value is an
 * IP address as text. Only that node writes the record, which may outlast the node. */
#define HM_NGINX_SCOPE_PUBLIC "nginx.public_addresses"

/* Parses a public address from untrusted text. Returns false, with `out` undefined, unless the text
 * is a routable unicast IP address without a port. */
static inline bool hm_nginx_parse_public_address(struct hm_bytes text, struct hm_addr *out)
{
    char copy[HM_ADDR_TEXT_BYTES];
    return hm_text_copy(text, copy, sizeof copy) && hm_addr_parse(copy, 0, out) && out->port == 0 &&
           hm_addr_reach(out) == HM_REACH_ROUTED;
}

/* Returns true if a live member with the nginx role has this IP address. Scans all consumer
 * records. */
static inline bool hm_nginx_is_member_at(const struct hm_module_ctx *ctx, const struct hm_addr *at)
{
    const struct hm_module_record *record;
    struct hm_addr addr;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_CONSUMERS, &cursor));) {
        if (hm_consumer_has_role(record, HM_NGINX_ROLE, &addr) && hm_addr_same_ip(&addr, at)) {
            return true;
        }
    }
    return false;
}

struct hm_nginx_search {
    const struct hm_module_ctx *ctx;
    const struct hm_name *host;
    bool announces;   /* `host` announces an nginx instance */
    bool is_member;   /* that instance is a member */
    bool has_another; /* another host announces a healthy instance that is a member */
};

static inline void hm_nginx_visit_instance(void *context, const struct hm_module_instance *instance)
{
    struct hm_nginx_search *search = (struct hm_nginx_search *)context;
    if (hm_name_equal_nocase(instance->host, search->host)) {
        search->announces = true;
        search->is_member = search->is_member || hm_nginx_is_member_at(search->ctx, instance->addr);
    } else if (instance->healthy && !search->has_another) {
        search->has_another = hm_nginx_is_member_at(search->ctx, instance->addr);
    }
}

/* Returns true if `service` is `nginx-sites`, and the instance on `host` is not a member while
 * an instance on another host is. The second instance is the evidence that nginx nodes in this
 * cluster join from their announced addresses. */
static inline bool hm_nginx_is_nonmember(const struct hm_module_ctx *ctx,
                                         const struct hm_name *service, const struct hm_name *host)
{
    struct hm_nginx_search search = {.ctx = ctx, .host = host};
    if (hm_name_is(service, HM_SITES_SERVICE)) {
        hm_module_instances(ctx, service, hm_nginx_visit_instance, &search);
    }
    return search.announces && !search.is_member && search.has_another;
}

#ifdef __cplusplus
}
#endif

#endif
