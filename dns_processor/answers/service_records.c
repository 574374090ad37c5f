/* Generates A, AAAA, SRV and TXT records from the selected instances (healthy_instances.c). TXT
 * records contain host tags only. */
#include "dns_processor/answers/service_records.h"

#include <string.h>
#include <strings.h>

#define PRIORITY         10
#define PRIORITY_SUSPECT 20
#define WEIGHT_UNIT      100u /* internal weight for a configured weight of 1 */

static uint32_t ttl_of(const struct hm_zone_settings *settings, enum hm_dns_holder holder)
{
    switch (holder) {
    case HM_DNS_HOLDER_HOST:
        return settings->ttl_host;
    case HM_DNS_HOLDER_NAMESERVER:
        return settings->ttl_zone;
    default:
        return settings->ttl_service;
    }
}

/* The sort key of an address has these bytes: the family, the IP address, and `suspect`. */
#define KEY_BYTES 18u

static uint8_t key_byte(const struct hm_dns_address *address, size_t at)
{
    if (at == 0) {
        return address->addr.family;
    }
    if (at < KEY_BYTES - 1) {
        return address->addr.ip[at - 1];
    }
    return address->suspect;
}

/* Sorts the addresses by one byte of their key, and retains the order of equal bytes. */
static void sort_by_key_byte(struct hm_dns_address *addresses, size_t count, size_t at,
                             struct hm_dns_address *scratch)
{
    uint32_t starts[UINT8_MAX + 2] = {0};
    HM_EACH(addresses, count, address) {
        starts[key_byte(address, at) + 1]++;
    }
    for (size_t value = 1; value <= UINT8_MAX; value++) {
        starts[value] += starts[value - 1];
    }
    HM_EACH(addresses, count, address) {
        scratch[starts[key_byte(address, at)]++] = *address;
    }
    memcpy(addresses, scratch, count * sizeof *addresses);
}

/* Sorts by address. Among equal addresses, suspect entries sort last. This is a radix sort (Knuth
 * 5.2.5), because qsort would take a third of the time for a service of 10,000 instances. The
 * addresses of a cluster differ in only two or three bytes. */
static void sort_addresses(struct hm_dns_address *addresses, size_t count)
{
    if (count < 2) {
        return;
    }
    HM_AUTO_FREE struct hm_dns_address *scratch = hm_resize(NULL, count, sizeof *scratch);
    struct hm_dns_address differences = {0};
    HM_EACH(addresses, count, address) {
        differences.addr.family |= address->addr.family ^ addresses->addr.family;
        differences.suspect |= address->suspect != addresses->suspect;
        for (size_t i = 0; i < sizeof address->addr.ip; i++) {
            differences.addr.ip[i] |= address->addr.ip[i] ^ addresses->addr.ip[i];
        }
    }
    for (size_t at = KEY_BYTES; at-- > 0;) {
        if (key_byte(&differences, at)) {
            sort_by_key_byte(addresses, count, at, scratch);
        }
    }
}

static struct hm_bytes ip_of(const struct hm_addr *addr)
{
    return (struct hm_bytes){addr->ip, hm_addr_ip_bytes(addr)};
}

static uint16_t type_of(const struct hm_addr *addr)
{
    return addr->family == 4 ? HM_DNS_A : HM_DNS_AAAA;
}

/* Adds the addresses that match the set's type and the given `suspect` state. */
static void add_addresses(const struct hm_dns_targets *targets, struct hm_dns_set *set,
                          bool suspect)
{
    for (size_t i = 0; i < targets->address_count; i++) {
        const struct hm_dns_address *at = &targets->addresses[i];
        bool repeated = i > 0 && hm_addr_compare_ip(&at[-1].addr, &at->addr) == 0;
        if (repeated || at->suspect != suspect || type_of(&at->addr) != set->type) {
            continue;
        }
        hm_dns_set_add(set, ip_of(&at->addr), !suspect, (struct hm_bytes){0});
    }
}

struct hm_dns_set hm_dns_empty_address_set(uint16_t type, const struct hm_zone_settings *settings,
                                           enum hm_dns_holder holder)
{
    return (struct hm_dns_set){
        .type = type, .ttl = ttl_of(settings, holder), .max = settings->max_answers};
}

size_t hm_dns_targets_address_sets(struct hm_dns_targets *targets,
                                   const struct hm_zone_settings *settings,
                                   enum hm_dns_holder holder, struct hm_dns_set sets[2])
{
    sort_addresses(targets->addresses, targets->address_count);
    static const uint16_t types[] = {HM_DNS_A, HM_DNS_AAAA};
    size_t filled = 0;
    for (size_t i = 0; i < HM_COUNT(types); i++) {
        struct hm_dns_set *set = &sets[filled];
        *set = hm_dns_empty_address_set(types[i], settings, holder);
        add_addresses(targets, set, false);
        add_addresses(targets, set, true);
        if (set->count > 0) {
            filled++;
        }
    }
    return filled;
}

static bool same_host(const struct hm_dns_instance *a, const struct hm_dns_instance *b)
{
    return strcasecmp(a->host.text, b->host.text) == 0;
}

/* Makes the additional records of an instance: the addresses of its host. Each SRV record gets its
 * own copy, because HAProxy uses an additional record for one server only. */
static void build_additional_records(const struct hm_dns_targets *targets, size_t first,
                                     uint32_t ttl, struct hm_buf *extra)
{
    const struct hm_dns_instance *instances = targets->instances;
    hm_buf_clear(extra);
    for (size_t i = first; i < targets->instance_count; i++) {
        if (!same_host(&instances[i], &instances[first]) ||
            instances[i].addr.port != instances[first].addr.port) {
            break;
        }
        hm_dns_extra_append(extra, type_of(&instances[i].addr), ttl, ip_of(&instances[i].addr));
    }
}

void hm_dns_weights_add(struct hm_dns_weights *weights, uint32_t weight, int64_t count)
{
    weight = hm_min(weight, UINT16_MAX);
    weights->count += count;
    weights->sum += count * weight;
    weights->sum_of_squares += count * weight * weight;
    if (weight > 256 * WEIGHT_UNIT) {
        weights->too_large += count;
    }
}

bool hm_dns_weights_are_scaled(const struct hm_dns_weights *weights)
{
    if (weights->count == 0 || weights->too_large > 0) {
        return false;
    }
    /* The weights are equal if their variance is 0. */
    const int64_t mean = weights->sum / weights->count;
    return weights->sum_of_squares != weights->count * mean * mean;
}

static uint16_t srv_weight(const struct hm_dns_instance *instance, bool for_haproxy)
{
    uint32_t weight = hm_min(instance->weight, UINT16_MAX);
    if (for_haproxy && weight) {
        weight = weight * 256 / WEIGHT_UNIT - 1;
    }
    return (uint16_t)(weight ? weight : 1);
}

static void add_srv(const struct hm_dns_targets *targets, size_t i, const struct hm_dns_name *hosts,
                    bool for_haproxy, struct hm_buf *extra, struct hm_dns_set *set)
{
    const struct hm_dns_instance *instance = &targets->instances[i];
    struct hm_dns_name target;
    struct hm_bytes label = {(const uint8_t *)instance->host.text, instance->host.size};
    if (hm_dns_name_prepend(label, hosts, &target) != HM_OK) {
        return; /* the target name would be too long in this zone */
    }
    uint8_t rdata[6 + HM_DNS_NAME_MAX];
    hm_dns_put16(rdata, instance->suspect ? PRIORITY_SUSPECT : PRIORITY);
    hm_dns_put16(rdata + 2, srv_weight(instance, for_haproxy));
    hm_dns_put16(rdata + 4, instance->addr.port);
    memcpy(rdata + 6, target.wire, target.size);
    hm_dns_set_add(set, (struct hm_bytes){rdata, 6U + target.size}, !instance->suspect,
                   hm_buf_view(extra));
}

void hm_dns_targets_srv_part(const struct hm_dns_targets *targets, const struct hm_dns_name *hosts,
                             const struct hm_zone_settings *settings,
                             const struct hm_dns_weights *weights, struct hm_dns_set *set)
{
    *set =
        (struct hm_dns_set){.type = HM_DNS_SRV, .ttl = settings->ttl_service, .target_offset = 6};
    HM_LOCAL(hm_buf, extra);
    bool for_haproxy = hm_dns_weights_are_scaled(weights);
    for (int suspect = 0; suspect <= 1; suspect++) {
        for (size_t i = 0; i < targets->instance_count; i++) {
            const struct hm_dns_instance *at = &targets->instances[i];
            bool repeated = i > 0 && same_host(&at[-1], at) && at[-1].addr.port == at->addr.port;
            if (!repeated && at->suspect == (suspect == 1)) {
                build_additional_records(targets, i, settings->ttl_host, &extra);
                add_srv(targets, i, hosts, for_haproxy, &extra, set);
            }
        }
    }
}

bool hm_dns_targets_srv_set(const struct hm_dns_targets *targets, const struct hm_dns_name *hosts,
                            const struct hm_zone_settings *settings, struct hm_dns_set *set)
{
    struct hm_dns_weights weights = {};
    HM_EACH(targets->instances, targets->instance_count, instance) {
        hm_dns_weights_add(&weights, instance->weight, 1);
    }
    hm_dns_targets_srv_part(targets, hosts, settings, &weights, set);
    return set->count > 0;
}

bool hm_dns_targets_txt_set(const struct hm_dns_targets *targets,
                            const struct hm_zone_settings *settings, enum hm_dns_holder holder,
                            struct hm_dns_set *set)
{
    *set = (struct hm_dns_set){.type = HM_DNS_TXT, .ttl = ttl_of(settings, holder)};
    if (targets->tags.size > 0) {
        hm_dns_set_add(set, hm_buf_view(&targets->tags), true, (struct hm_bytes){0});
    }
    return set->count > 0;
}
