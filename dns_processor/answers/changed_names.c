/* Finds the names that a change of a service, a host or a virtual host affects, and rebuilds each
 * of them with rrset_builder.c, or updates it with service_splice.c. */
#include "core/service/changed_hosts.h"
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

/* The rebuild of the service in `build->snapshot`, or a splice. */
struct service_build {
    struct hm_dns_build *build;
    struct hm_name name;
    size_t instance_count;              /* 0 for a splice */
    const struct hm_dns_splice *splice; /* nullptr for a rebuild */
    bool has_read_service;              /* the splice has built a name from all instances */
    bool needs_rebuild;                 /* the splice has failed */
    struct hm_dns_labels before;        /* the labels of the service's previous build */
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

static void splice_name(struct service_build *service, const struct hm_dns_name *name)
{
    struct hm_dns_build *build = service->build;
    if (service->needs_rebuild) {
        return;
    }
    const enum hm_dns_splice_result result = hm_dns_splice_name(build, service->splice, name);
    if (result != HM_DNS_SPLICE_COMPOSE) {
        service->needs_rebuild = result == HM_DNS_SPLICE_REBUILD;
    } else if (service->has_read_service) {
        service->needs_rebuild = true; /* a rebuild reads the service only once for all names */
    } else {
        const size_t work = build->targets.work;
        (void)hm_dns_compose_name(build, name, &service->has_no_healthy_instance);
        service->has_read_service = build->targets.work - work >= hm_splice_instances_min();
    }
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
    if (service->splice) {
        splice_name(service, &name);
    } else if (is_late(service) && instance_count >= LARGE_NAME_INSTANCES) {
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
        const struct hm_name *name = &service->name;
        memcpy(label + 1, name->text, name->size + 1U);
        compose_service_name(service, hm_bytes_of_text(label), &parent, instance_count);
    }
}

/* Builds NAME.`base`, _NAME._tcp.`base`, and _NAME._udp.`base` if that name may have records. */
static void compose_service_names(struct service_build *service, const struct hm_dns_name *base)
{
    size_t count = service->instance_count;
    compose_service_name(service, hm_name_bytes(&service->name), base, count);
    compose_srv_name(service, HM_TCP_TAG, base, count);
    if (service->has_udp_name) {
        compose_srv_name(service, HM_UDP_TAG, base, count);
    }
}

static void compose_names_in_all_zones(struct service_build *service)
{
    const struct hm_dns_build *build = service->build;
    for (size_t i = 0; i < build->cluster_count; i++) {
        const struct hm_dns_forward_zone *forward = build->cluster[i];
        compose_service_names(service, &forward->name);
        if (forward->consul) {
            compose_service_names(service, &forward->reserved->consul_services);
        }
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
            hm_dns_name_prepend(hm_name_bytes(&service->name), &forward->reserved->consul_services,
                                &base) == HM_OK) {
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
        (void)hm_dns_pairs_add(&build->address_hosts, key, &service->name);
    } else {
        hm_dns_pairs_remove(&build->address_hosts, key, &service->name);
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
        if (!old || old->member_count == 0 || old->digest != label->digest) {
            compose_label(service, label, true);
        }
    }
    HM_EACH(service->before.items, service->before.count, old) {
        if (old->member_count > 0 && !hm_dns_labels_find(labels, old->kind, &old->name)) {
            compose_label(service, old, false);
        }
    }
}

static uint32_t count_members(const struct hm_dns_labels *labels, const struct hm_dns_label *label)
{
    const struct hm_dns_label *found = hm_dns_labels_find(labels, label->kind, &label->name);
    return found ? found->member_count : 0;
}

/* Returns the number of members that a label has after the splice. */
static uint32_t count_new_members(const struct service_build *service,
                                  const struct hm_dns_label *label)
{
    return count_members(&service->before, label) -
           count_members(&service->splice->before.labels, label) +
           count_members(&service->splice->after.labels, label);
}

static bool adds_or_removes_tag(const struct service_build *service,
                                const struct hm_dns_labels *changed)
{
    return HM_FIND(changed->items, changed->count, label,
                   label->kind == HM_DNS_LABEL_TAG &&
                       (count_members(&service->before, label) == 0 ||
                        count_new_members(service, label) == 0));
}

/* Updates a label in `service->before`, and its names. */
static void splice_label(struct service_build *service, const struct hm_dns_label *changed)
{
    const uint32_t count = count_new_members(service, changed);
    struct hm_dns_label *label = hm_dns_labels_add(&service->before, changed->kind, &changed->name);
    const bool existed = label->member_count > 0;
    label->member_count = count;
    label->digest = 0;
    if (label->kind == HM_DNS_LABEL_TAG || existed != (count > 0)) {
        compose_label(service, label, count > 0);
    }
}

/* Returns false if the service must be rebuilt. Some of its names may be up to date even then. */
static bool splice_service(struct hm_dns_build *build, const struct hm_name *name,
                           enum hm_dns_service_state *state)
{
    HM_LOCAL(hm_dns_splice, splice);
    if (!hm_dns_splice_begin(build, name, &splice)) {
        return false;
    }
    const struct hm_name udp = hm_name_of(HM_UDP_TAG);
    const struct hm_dns_labels *old_labels = &splice.before.labels;
    const struct hm_dns_labels *new_labels = &splice.after.labels;
    struct service_build service = {.build = build,
                                    .name = *name,
                                    .splice = &splice,
                                    .work_at_start = hm_dns_build_work(build)};
    hm_dns_label_table_swap(&build->labels, name, &service.before);
    service.has_udp_name = hm_dns_labels_find(&service.before, HM_DNS_LABEL_TAG, &udp);
    service.needs_rebuild =
        adds_or_removes_tag(&service, old_labels) || adds_or_removes_tag(&service, new_labels);
    if (!service.needs_rebuild) {
        compose_names_in_all_zones(&service);
        HM_EACH(new_labels->items, new_labels->count, label) {
            splice_label(&service, label);
        }
        HM_EACH(old_labels->items, old_labels->count, label) {
            if (count_members(new_labels, label) == 0) {
                splice_label(&service, label);
            }
        }
    }
    hm_dns_label_table_swap(&build->labels, name, &service.before);
    *state = service.has_no_healthy_instance ? HM_DNS_SERVICE_NONE_HEALTHY : HM_DNS_SERVICE_HEALTHY;
    return !service.needs_rebuild;
}

enum hm_dns_service_state hm_dns_build_service(struct hm_dns_build *build,
                                               const struct hm_name *name)
{
    if (!hm_name_is_service(name)) {
        return HM_DNS_SERVICE_GONE;
    }
    enum hm_dns_service_state state;
    if (splice_service(build, name, &state)) {
        return state;
    }
    const struct hm_name udp = hm_name_of(HM_UDP_TAG);
    struct hm_dns_service_snapshot *snapshot = &build->snapshot;
    struct service_build service = {
        .build = build, .name = *name, .work_at_start = hm_dns_build_work(build)};
    hm_dns_label_table_swap(&build->labels, name, &service.before);
    hm_dns_service_snapshot_take(build, name);
    hm_dns_splices_note_rebuild(build);
    service.instance_count = snapshot->targets.instance_count;
    service.has_udp_name = hm_dns_labels_find(&service.before, HM_DNS_LABEL_TAG, &udp) ||
                           hm_dns_labels_find(&snapshot->labels, HM_DNS_LABEL_TAG, &udp);
    compose_names_in_all_zones(&service);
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
