#include "dns_processor/answers/service_snapshot.h"

#include "core/service/tags/tags.h"
#include "dns_processor/answers/rrset_builder.h"

#include <stdio.h>
#include <string.h>

bool hm_dns_is_address_host(const struct hm_name *host)
{
    return memcmp(host->text, HM_DNS_ADDRESS_HOST, strlen(HM_DNS_ADDRESS_HOST)) == 0;
}

struct hm_name hm_dns_address_host_key(const struct hm_dns_build *build,
                                       const struct hm_dns_forward_zone *forward,
                                       const struct hm_name *host)
{
    char text[HM_NAME_MAX + 1];
    if (!forward->config.tag_filter.limited) {
        return *host;
    }
    snprintf(text, sizeof text, "%zu %.50s", (size_t)(forward - build->forward), host->text);
    return hm_name_of(text);
}

struct hm_name hm_dns_address_host_of_key(const struct hm_name *key)
{
    const char *space = strchr(key->text, ' ');
    return space ? hm_name_of(space + 1) : *key;
}

/* Hashes everything that the records of an instance depend on. That includes all its tags, which
 * select the zones that publish the instance, and mark a backup. */
static uint64_t hash_instance(const struct hm_dns_instance *instance)
{
    uint64_t states = (uint64_t)instance->served | (uint64_t)instance->healthy << 1 |
                      (uint64_t)instance->suspect << 2 | (uint64_t)instance->unresponsive << 3 |
                      (uint64_t)instance->refuses << 4;
    uint64_t numbers = (uint64_t)instance->weight << 32 | (uint64_t)instance->addr.port << 16 |
                       (uint64_t)instance->addr.family << 8 | states;
    uint64_t hash =
        hm_hash(numbers, (struct hm_bytes){instance->addr.ip, sizeof instance->addr.ip});
    hash = hm_hash(hash, hm_name_bytes(&instance->host));
    HM_EACH(instance->tags, instance->tag_count, tag) {
        hash = hm_hash(hash, hm_name_bytes(tag));
    }
    return hash;
}

static void add_member(struct hm_dns_service_snapshot *snapshot, const struct hm_name *tag,
                       uint32_t instance, uint64_t instance_hash)
{
    struct hm_dns_label *label = hm_dns_labels_add(&snapshot->labels, HM_DNS_LABEL_TAG, tag);
    if (label->member_count && snapshot->members[label->last_member].instance == instance) {
        return; /* the instance has the tag twice */
    }
    HM_APPEND(snapshot->members, snapshot->member_count) =
        (struct hm_dns_tag_member){instance, label->last_member};
    label->last_member = (uint32_t)snapshot->member_count - 1;
    label->member_count++;
    label->digest = hm_hash(
        label->digest, (struct hm_bytes){(const uint8_t *)&instance_hash, sizeof instance_hash});
}

static void add_tags(struct hm_dns_service_snapshot *snapshot, uint32_t index,
                     bool has_consul_names)
{
    const struct hm_dns_instance *instance = &snapshot->targets.instances[index];
    uint64_t hash = has_consul_names && instance->tag_count ? hash_instance(instance) : 0;
    HM_EACH(instance->tags, instance->tag_count, tag) {
        if (has_consul_names ? hm_name_is_label(tag) : hm_name_is(tag, HM_UDP_TAG)) {
            add_member(snapshot, tag, index, hash);
        }
    }
}

static void add_address_host(const struct hm_dns_build *build,
                             struct hm_dns_service_snapshot *snapshot,
                             const struct hm_dns_instance *instance)
{
    for (size_t i = 0; i < build->cluster_count; i++) {
        if (hm_dns_tag_filter_accepts(&build->cluster[i]->config.tag_filter, instance->tags,
                                      instance->tag_count)) {
            struct hm_name key = hm_dns_address_host_key(build, build->cluster[i], &instance->host);
            hm_dns_labels_add(&snapshot->labels, HM_DNS_LABEL_HOST, &key)->member_count++;
        }
    }
}

void hm_dns_service_snapshot_add_labels(const struct hm_dns_build *build,
                                        struct hm_dns_service_snapshot *snapshot)
{
    bool has_consul_names = HM_FIND(build->cluster, build->cluster_count, one, (*one)->consul);
    for (uint32_t i = 0; i < snapshot->targets.instance_count; i++) {
        add_tags(snapshot, i, has_consul_names);
        if (hm_dns_is_address_host(&snapshot->targets.instances[i].host)) {
            add_address_host(build, snapshot, &snapshot->targets.instances[i]);
        }
    }
}

void hm_dns_service_snapshot_take(struct hm_dns_build *build, const struct hm_name *service)
{
    struct hm_dns_service_snapshot *snapshot = &build->snapshot;
    snapshot->service = *service;
    snapshot->member_count = 0;
    hm_dns_targets_clear(&snapshot->targets);
    (void)build->view.service(build->view.context, service, &snapshot->targets);
    hm_dns_targets_sort(&snapshot->targets);
    hm_dns_service_snapshot_add_labels(build, snapshot);
}

void hm_dns_service_snapshot_collect(const struct hm_dns_service_snapshot *snapshot,
                                     const struct hm_name *tag, struct hm_dns_targets *out)
{
    const struct hm_dns_instance *instances = snapshot->targets.instances;
    if (!tag->size) {
        hm_dns_targets_copy_instances(out, &snapshot->targets);
        return;
    }
    const struct hm_dns_label *label = hm_dns_labels_find(&snapshot->labels, HM_DNS_LABEL_TAG, tag);
    uint32_t count = label ? label->member_count : 0;
    /* The list begins with the last member, and the instances must stay sorted. */
    HM_AUTO_FREE uint32_t *order = hm_alloc(count, sizeof *order);
    for (uint32_t i = count, at = label ? label->last_member : 0; i > 0; i--) {
        order[i - 1] = snapshot->members[at].instance;
        at = snapshot->members[at].previous;
    }
    HM_EACH(order, count, index) {
        hm_dns_targets_add_instance(out, &instances[*index]);
    }
}

void hm_dns_service_snapshot_fini(struct hm_dns_service_snapshot *snapshot)
{
    hm_dns_targets_fini(&snapshot->targets);
    hm_dns_labels_fini(&snapshot->labels);
    hm_free(snapshot->members);
    *snapshot = (struct hm_dns_service_snapshot){0};
}
