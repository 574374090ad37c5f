/* Finds the names that a change of a service, a host or a virtual host affects, and rebuilds each
 * of them with rrset_builder.c. */
#include "core/service/tags/tags.h"
#include "dns_processor/answers/rebuild_queue.h"
#include "dns_processor/answers/rrset_builder.h"

#include <string.h>

/* A service can have many names, in several zones and for each tag. Once its build has done this
 * much work, its remaining large names and synthetic hosts go to the queue, so that the event loop
 * can run between them. A queued name reads the whole service again, which would be wasteful for a
 * small name. */
#define SERVICE_WORK_MAX     HM_DNS_SLICE_WORK
#define LARGE_NAME_INSTANCES 500u

/* Builds the records of `label`.`base`, if that name is valid. */
static void compose_below(struct hm_dns_build *build, struct hm_bytes label,
                          const struct hm_dns_name *base)
{
    struct hm_dns_name name;
    bool has_no_healthy_instance = false;
    if (hm_dns_name_prepend(label, base, &name) == HM_OK) {
        (void)hm_dns_compose_name(build, &name, &has_no_healthy_instance);
    }
}

/* ---- services ---- */

/* The build of the service in `build->snapshot`. */
struct service_build {
    struct hm_dns_build *build;
    struct hm_dns_labels before; /* the labels of the service's previous build */
    size_t work_at_start;
    bool has_udp_name; /* the service has or had an instance with HM_UDP_TAG */
    bool has_no_healthy_instance;
};

/* Returns true if the remaining work for the service should go to the queue. */
static bool is_late(const struct service_build *service)
{
    return service->build->queue &&
           hm_dns_build_work(service->build) - service->work_at_start >= SERVICE_WORK_MAX;
}

/* Builds or queues `label`.`base`, a name with up to `instance_count` instances of the service. */
static void compose_service_name(struct service_build *service, struct hm_bytes label,
                                 const struct hm_dns_name *base, size_t instance_count)
{
    struct hm_dns_build *build = service->build;
    struct hm_dns_name name;
    if (hm_dns_name_prepend(label, base, &name) != HM_OK) {
        return;
    }
    if (is_late(service) && instance_count >= LARGE_NAME_INSTANCES) {
        hm_dns_rebuild_queue_add(
            build->queue, &(struct hm_dns_rebuild_item){HM_DNS_SUBJECT_NAME, false,
                                                        hm_bytes_of_text(HM_DNS_NAME_TEXT(&name))});
    } else {
        (void)hm_dns_compose_name(build, &name, &service->has_no_healthy_instance);
    }
}

/* Builds _NAME._`selector`.`base`, where `selector` is a protocol or a tag. */
static void compose_srv_name(struct service_build *service, const char *selector,
                             const struct hm_dns_name *base, size_t instance_count)
{
    char label[HM_NAME_MAX + 2] = "_";
    struct hm_dns_name parent;
    memcpy(label + 1, selector, strlen(selector) + 1);
    if (hm_dns_name_prepend(hm_bytes_of_text(label), base, &parent) == HM_OK) {
        const struct hm_name *name = &service->build->snapshot.service;
        memcpy(label + 1, name->text, name->size + 1U);
        compose_service_name(service, hm_bytes_of_text(label), &parent, instance_count);
    }
}

/* Builds NAME.`base`, _NAME._tcp.`base`, and _NAME._udp.`base` if that name may have records. */
static void compose_service_names(struct service_build *service, const struct hm_dns_name *base)
{
    const struct hm_dns_service_snapshot *snapshot = &service->build->snapshot;
    size_t count = snapshot->targets.instance_count;
    compose_service_name(service, hm_name_bytes(&snapshot->service), base, count);
    compose_srv_name(service, HM_TCP_TAG, base, count);
    if (service->has_udp_name) {
        compose_srv_name(service, HM_UDP_TAG, base, count);
    }
}

/* Builds TAG.NAME.service.ZONE and _NAME._TAG.service.ZONE in all Consul-compatible zones. */
static void compose_tag_names(struct service_build *service, const struct hm_name *tag,
                              size_t instance_count)
{
    const struct hm_dns_build *build = service->build;
    for (size_t i = 0; i < build->cluster_count; i++) {
        const struct hm_dns_forward_zone *forward = build->cluster[i];
        struct hm_dns_name base;
        if (forward->consul &&
            hm_dns_name_prepend(hm_name_bytes(&build->snapshot.service),
                                &forward->reserved->consul_services, &base) == HM_OK) {
            compose_service_name(service, hm_name_bytes(tag), &base, instance_count);
            compose_srv_name(service, tag->text, &forward->reserved->consul_services,
                             instance_count);
        }
    }
}

/* Builds the names of a label that is new or has changed or, without `exists`, is gone. */
static void compose_label(struct service_build *service, const struct hm_dns_label *label,
                          bool exists)
{
    struct hm_dns_build *build = service->build;
    if (label->kind == HM_DNS_LABEL_TAG) {
        compose_tag_names(service, &label->name, exists ? label->member_count : 0);
        return;
    }
    struct hm_bytes key = hm_name_bytes(&label->name);
    if (exists) {
        (void)hm_dns_pairs_add(&build->address_hosts, key, &build->snapshot.service);
    } else {
        hm_dns_pairs_remove(&build->address_hosts, key, &build->snapshot.service);
    }
    struct hm_name host = hm_dns_address_host_of_key(&label->name);
    if (is_late(service)) {
        hm_dns_rebuild_queue_add(
            build->queue,
            &(struct hm_dns_rebuild_item){HM_DNS_SUBJECT_HOST, false, hm_name_bytes(&host)});
    } else {
        hm_dns_build_host(build, &host);
    }
}

static void compose_changed_labels(struct service_build *service)
{
    const struct hm_dns_labels *labels = &service->build->snapshot.labels;
    HM_EACH(labels->items, labels->count, label) {
        const struct hm_dns_label *old =
            hm_dns_labels_find(&service->before, label->kind, &label->name);
        if (!old || old->digest != label->digest) {
            compose_label(service, label, true);
        }
    }
    HM_EACH(service->before.items, service->before.count, old) {
        if (!hm_dns_labels_find(labels, old->kind, &old->name)) {
            compose_label(service, old, false);
        }
    }
}

enum hm_dns_service_state hm_dns_build_service(struct hm_dns_build *build,
                                               const struct hm_name *name)
{
    if (!hm_name_is_service(name)) {
        return HM_DNS_SERVICE_GONE;
    }
    const struct hm_name udp = hm_name_of(HM_UDP_TAG);
    struct hm_dns_service_snapshot *snapshot = &build->snapshot;
    struct service_build service = {.build = build, .work_at_start = hm_dns_build_work(build)};
    hm_dns_label_table_swap(&build->labels, name, &service.before);
    hm_dns_service_snapshot_take(build, name);
    service.has_udp_name = hm_dns_labels_find(&service.before, HM_DNS_LABEL_TAG, &udp) ||
                           hm_dns_labels_find(&snapshot->labels, HM_DNS_LABEL_TAG, &udp);
    for (size_t i = 0; i < build->cluster_count; i++) {
        const struct hm_dns_forward_zone *forward = build->cluster[i];
        compose_service_names(&service, &forward->name);
        if (forward->consul) {
            compose_service_names(&service, &forward->reserved->consul_services);
        }
    }
    compose_changed_labels(&service);
    hm_dns_labels_fini(&service.before);
    hm_dns_label_table_swap(&build->labels, name, &snapshot->labels);
    snapshot->service = (struct hm_name){0};
    if (snapshot->targets.instance_count == 0) {
        return HM_DNS_SERVICE_GONE;
    }
    return service.has_no_healthy_instance ? HM_DNS_SERVICE_NONE_HEALTHY : HM_DNS_SERVICE_HEALTHY;
}

/* ---- hosts and other names ---- */

/* Updates a host's addresses in `build->holders`, and rebuilds the PTR records of its old and
 * new addresses. */
static void build_holdings(struct hm_dns_build *build, const struct hm_name *host)
{
    HM_AUTO_FREE struct hm_name *touched = NULL;
    size_t count = 0;
    struct hm_name address;
    while (hm_dns_pairs_take(&build->holders, hm_name_bytes(host), &address)) {
        HM_APPEND(touched, count) = address;
    }
    for (size_t i = 0; i < build->targets.address_count; i++) {
        address = hm_dns_name_of_address(&build->targets.addresses[i].addr);
        if (hm_dns_pairs_add(&build->holders, hm_name_bytes(host), &address)) {
            HM_APPEND(touched, count) = address;
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct hm_addr addr;
        if (hm_addr_parse(touched[i].text, 0, &addr)) {
            struct hm_dns_name name =
                hm_dns_name_reverse(&addr, (unsigned)(8 * hm_addr_ip_bytes(&addr)));
            (void)hm_dns_compose_reverse(build, &name);
        }
    }
}

void hm_dns_build_host(struct hm_dns_build *build, const struct hm_name *name)
{
    if (!hm_name_is_label(name)) {
        return;
    }
    for (size_t i = 0; i < build->cluster_count; i++) {
        const struct hm_dns_forward_zone *forward = build->cluster[i];
        compose_below(build, hm_name_bytes(name), &forward->reserved->hosts);
        if (forward->config.host_names) {
            compose_below(build, hm_name_bytes(name), &forward->name);
        }
        if (forward->consul) {
            compose_below(build, hm_name_bytes(name), &forward->reserved->consul_nodes);
        }
    }
    if (build->reverse_count > 0) {
        hm_dns_targets_clear(&build->targets);
        (void)build->view.host(build->view.context, name, &build->targets);
        build_holdings(build, name);
    }
}

enum hm_dns_holder hm_dns_build_item(struct hm_dns_build *build,
                                     const struct hm_dns_rebuild_item *item, bool *none_healthy)
{
    struct hm_name name;
    const char *text = (const char *)item->text.data;
    *none_healthy = false;
    if (item->subject == HM_DNS_SUBJECT_NAME) {
        return hm_dns_build_vhost(build, text);
    }
    if (hm_name_set(&name, text, item->text.size) && item->subject == HM_DNS_SUBJECT_HOST) {
        hm_dns_build_host(build, &name);
    } else if (item->subject == HM_DNS_SUBJECT_SERVICE) {
        *none_healthy = hm_dns_build_service(build, &name) == HM_DNS_SERVICE_NONE_HEALTHY;
    }
    return HM_DNS_HOLDER_NONE;
}

enum hm_dns_holder hm_dns_build_vhost(struct hm_dns_build *build, const char *name)
{
    enum hm_dns_holder holder = HM_DNS_HOLDER_NONE;
    struct hm_dns_name owner;
    bool has_no_healthy_instance = false;
    if (hm_dns_name_parse(name, &owner) == HM_OK) {
        holder = hm_dns_compose_name(build, &owner, &has_no_healthy_instance);
    }
    return holder;
}
