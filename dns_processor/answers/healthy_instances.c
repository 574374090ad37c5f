/* Collects the instances of a service from the view (view.h) and selects the instances to
 * return: the healthy instances, or all instances if none is healthy. */
#include "core/service/availability.h"
#include "core/service/refusing_port.h"
#include "core/service/tags/tags.h"
#include "dns_processor/answers/view.h"

#include <string.h>
#include <strings.h>

#define TAG_BYTES_MAX 255

void hm_dns_targets_add_address(struct hm_dns_targets *targets, const struct hm_addr *addr,
                                bool suspect)
{
    HM_APPEND(targets->addresses, targets->address_count) = (struct hm_dns_address){*addr, suspect};
    targets->work++;
}

void hm_dns_targets_add_instance(struct hm_dns_targets *targets,
                                 const struct hm_dns_instance *instance)
{
    HM_APPEND(targets->instances, targets->instance_count) = *instance;
    targets->work++;
}

void hm_dns_targets_copy_instances(struct hm_dns_targets *targets,
                                   const struct hm_dns_targets *from)
{
    size_t count = targets->instance_count + from->instance_count;
    if (from->instance_count) {
        targets->instances = hm_grow(targets->instances, count, sizeof *targets->instances);
        memcpy(targets->instances + targets->instance_count, from->instances,
               from->instance_count * sizeof *from->instances);
    }
    targets->instance_count = count;
    targets->work += from->instance_count;
}

void hm_dns_targets_add_tag(struct hm_dns_targets *targets, struct hm_bytes tag)
{
    size_t size = hm_min(tag.size, TAG_BYTES_MAX);
    hm_put_u8(&targets->tags, (uint8_t)size);
    hm_buf_append(&targets->tags, tag.data, size);
}

void hm_dns_targets_clear(struct hm_dns_targets *targets)
{
    targets->address_count = 0;
    targets->instance_count = 0;
    hm_buf_clear(&targets->tags);
}

void hm_dns_targets_fini(struct hm_dns_targets *targets)
{
    hm_free(targets->addresses);
    hm_free(targets->instances);
    hm_buf_fini(&targets->tags);
    *targets = (struct hm_dns_targets){0};
}

/* Sorts by host, port and address. A failed host retained by the removal brake sorts after a new
 * host with the same name. Weight breaks ties, so that the result is independent of collection
 * order. */
static int compare_instances(const void *left, const void *right)
{
    const struct hm_dns_instance *a = left;
    const struct hm_dns_instance *b = right;
    int order = strcasecmp(a->host.text, b->host.text);
    if (order == 0) {
        order = (a->addr.port > b->addr.port) - (a->addr.port < b->addr.port);
    }
    if (order == 0) {
        order = hm_addr_compare_ip(&a->addr, &b->addr);
    }
    if (order == 0) {
        order = a->suspect - b->suspect;
    }
    return order ? order : (a->weight > b->weight) - (a->weight < b->weight);
}

void hm_dns_targets_sort(struct hm_dns_targets *targets)
{
    /* The catalog lists instances by host, so they are usually sorted already. */
    for (size_t i = 1; i < targets->instance_count; i++) {
        if (compare_instances(&targets->instances[i - 1], &targets->instances[i]) > 0) {
            HM_SORT(targets->instances, targets->instance_count, compare_instances);
            return;
        }
    }
}

bool hm_dns_targets_apply_filter(struct hm_dns_targets *targets,
                                 const struct hm_dns_tag_filter *tag_filter)
{
    if (tag_filter->limited) {
        HM_FILTER(targets->instances, targets->instance_count, one,
                  hm_dns_tag_filter_accepts(tag_filter, one->tags, one->tag_count));
    }
    return targets->instance_count > 0;
}

static bool has_protocol_tag(const struct hm_dns_instance *instance, const char *protocol)
{
    return HM_FIND(instance->tags, instance->tag_count, tag, hm_name_is(tag, protocol)) != NULL;
}

bool hm_dns_instance_uses_protocol(const struct hm_dns_instance *instance, bool is_udp)
{
    if (is_udp) {
        return has_protocol_tag(instance, HM_UDP_TAG);
    }
    return has_protocol_tag(instance, HM_TCP_TAG) || !has_protocol_tag(instance, HM_UDP_TAG);
}

bool hm_dns_targets_select(struct hm_dns_targets *targets, bool needs_healthy)
{
    if (HM_FIND(targets->instances, targets->instance_count, one,
                hm_instance_replaces_refusing(one->served && one->healthy && !one->suspect,
                                              one->refuses, one->is_backup))) {
        HM_FILTER(targets->instances, targets->instance_count, one, !one->refuses);
    }
    struct hm_health_tally tally = {0};
    HM_EACH(targets->instances, targets->instance_count, instance) {
        if (instance->served) {
            hm_health_tally_add(&tally, instance->healthy, instance->unresponsive,
                                instance->announcer);
        }
    }
    if (hm_health_tally_needs_unresponsive(&tally)) {
        HM_EACH(targets->instances, targets->instance_count, instance) {
            instance->healthy |= instance->unresponsive;
        }
    }
    size_t healthy = 0;
    size_t served = 0;
    bool needs_backups = true;
    HM_EACH(targets->instances, targets->instance_count, instance) {
        bool is_healthy = instance->served && instance->healthy;
        served += instance->served;
        healthy += is_healthy;
        needs_backups &= !is_healthy || instance->suspect || instance->is_backup;
    }
    size_t retained_count = 0;
    HM_EACH(targets->instances, targets->instance_count, instance) {
        bool wanted = healthy > 0 ? instance->healthy : !needs_healthy;
        if (instance->served && wanted && (needs_backups || !instance->is_backup)) {
            hm_dns_targets_add_address(targets, &instance->addr, instance->suspect);
            targets->instances[retained_count++] = *instance;
        }
    }
    targets->instance_count = retained_count;
    hm_dns_targets_sort(targets);
    return healthy > 0 || served == 0;
}
