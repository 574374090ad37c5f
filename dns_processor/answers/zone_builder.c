#include "dns_processor/answers/zone_builder.h"

#include "core/base/hash_index.h"
#include "core/base/memory.h"
#include "dns_processor/answers/rrset_builder.h"
#include "dns_processor/records/zone_image.h"

struct soa_job {
    struct hm_dns_zone *zone;
    struct hm_dns_soa_fields fields;
};

static void write_soa(void *argument)
{
    struct soa_job *order = argument;
    hm_dns_zone_set_soa(order->zone, &order->fields);
    hm_free(order);
}

static void set_soa(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                    struct hm_dns_zone *zone)
{
    struct soa_job *order = hm_alloc(1, sizeof *order);
    const struct hm_dns_soa_settings *soa = &forward->config.soa;
    struct hm_dns_soa_fields *fields = &order->fields;
    order->zone = zone;
    *fields = (struct hm_dns_soa_fields){
        .mname = forward->nameserver_count ? forward->nameservers[0].name : forward->name,
        .serial = build->serial,
        .serial_base = forward->config.serial_base,
        .refresh = soa->refresh,
        .retry = soa->retry,
        .expire = soa->expire,
        .ttl = forward->config.settings.ttl_zone,
        .negative_ttl = forward->config.settings.ttl_negative,
    };
    /* If the zone name is too long to prepend "hostmaster", use the zone name as RNAME. */
    if (soa->contact.size) {
        fields->rname = soa->contact;
    } else if (hm_dns_name_prepend(hm_bytes_of_text("hostmaster"), &forward->name,
                                   &fields->rname) != HM_OK) {
        fields->rname = forward->name;
    }
    hm_dns_writer_run(build->writer, write_soa, order);
}

/* Sets the SOA records of a configured zone and its reverse zones. */
static void set_soas(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward)
{
    if (forward->config.pending || forward->config.is_remote) {
        return;
    }
    set_soa(build, forward, forward->zone);
    for (size_t i = 0; i < forward->reverse_count; i++) {
        set_soa(build, forward, build->reverse[forward->reverse_at + i].zone);
    }
}

void hm_dns_build_serial(struct hm_dns_build *build, uint32_t serial)
{
    if (build->serial_known && build->serial == serial) {
        return;
    }
    build->serial = serial;
    if (build->serial_known) {
        hm_dns_writer_serial(build->writer, build->map, serial);
        return;
    }
    build->serial_known = true;
    for (size_t i = 0; i < build->forward_count; i++) {
        set_soas(build, &build->forward[i]);
    }
}

static void free_nameservers(struct hm_dns_ns *nameservers, size_t count)
{
    HM_FREE_ALL(nameservers, count, nameserver, hm_free(nameserver->addresses));
}

static bool are_same(const struct hm_dns_ns *a, size_t a_count, const struct hm_dns_ns *b,
                     size_t b_count)
{
    bool same = a_count == b_count;
    for (size_t i = 0; i < a_count && same; i++) {
        same =
            hm_dns_name_equal(&a[i].name, &b[i].name) && a[i].address_count == b[i].address_count;
        for (size_t j = 0; j < a[i].address_count && same; j++) {
            same = hm_addr_equal(&a[i].addresses[j], &b[i].addresses[j]);
        }
    }
    return same;
}

enum hm_status hm_dns_build_nameservers(struct hm_dns_build *build, size_t index,
                                        const struct hm_dns_nameserver *nameservers, size_t count,
                                        struct hm_buf *error)
{
    HM_ASSERT(index < build->forward_count);
    struct hm_dns_forward_zone *forward = &build->forward[index];
    struct hm_dns_ns *fresh = hm_alloc(count, sizeof *fresh);
    for (size_t i = 0; i < count; i++) {
        const struct hm_dns_nameserver *from = &nameservers[i];
        if (hm_dns_name_parse_in(from->name, &forward->name, &fresh[i].name) != HM_OK) {
            hm_buf_printf(error, "nameserver '%s' is not a domain name", from->name);
            free_nameservers(fresh, i);
            return HM_BAD_CONFIG;
        }
        fresh[i].addresses = hm_alloc(from->address_count, sizeof *fresh[i].addresses);
        fresh[i].address_count = from->address_count;
        for (size_t j = 0; j < from->address_count; j++) {
            fresh[i].addresses[j] = from->addresses[j];
        }
    }
    struct hm_dns_ns *old = forward->nameservers;
    size_t old_count = forward->nameserver_count;
    if (count > 0 && are_same(old, old_count, fresh, count)) {
        /* Unchanged. This is common: any change to a DNS node calls this for every zone. */
        free_nameservers(fresh, count);
        return HM_OK;
    }
    forward->nameservers = fresh;
    forward->nameserver_count = count;
    bool has_no_healthy_instance = false;
    /* Glue first, so that no NS record refers to a missing name. */
    for (size_t i = 0; i < count; i++) {
        hm_dns_compose_name(build, &fresh[i].name, &has_no_healthy_instance);
    }
    hm_dns_compose_name(build, &forward->name, &has_no_healthy_instance);
    for (size_t i = 0; i < old_count; i++) {
        hm_dns_compose_name(build, &old[i].name, &has_no_healthy_instance);
    }
    for (size_t i = 0; i < forward->reverse_count; i++) {
        (void)hm_dns_compose_reverse(build, &build->reverse[forward->reverse_at + i].name);
    }
    if (build->serial_known) {
        set_soas(build, forward);
    }
    free_nameservers(old, old_count);
    return HM_OK;
}

/* Number of address bits in one label of a reverse name. */
static unsigned label_bits(const struct hm_addr *addr)
{
    return addr->family == 4 ? 8 : 4;
}

/* Number of bits between the end of the prefix and the end of its last label. */
static unsigned spare_bits(const struct hm_addr *addr, unsigned bits)
{
    unsigned label = label_bits(addr);
    return (label - bits % label) % label;
}

size_t hm_dns_prefix_zones(const struct hm_addr *addr, unsigned bits)
{
    return (size_t)1 << spare_bits(addr, bits);
}

/* Narrows a prefix to the prefix of its reverse zone with index `index`. */
static void narrow_prefix(size_t index, struct hm_addr *addr, unsigned *bits)
{
    unsigned spare = spare_bits(addr, *bits);
    *bits += spare;
    size_t byte = (*bits - 1) / 8;
    unsigned shift = *bits % 8 ? 4 : 0; /* position of the last label in its byte */
    unsigned base = (unsigned)addr->ip[byte] >> shift >> spare << spare;
    addr->ip[byte] = (uint8_t)((base + index) << shift);
}

bool hm_dns_reverse_next(const struct hm_zone_settings *settings, struct hm_dns_reverse_cursor *at,
                         struct hm_dns_name *out)
{
    for (; at->prefix < settings->reverse_count; at->prefix++, at->zone = 0) {
        struct hm_addr addr = settings->reverse[at->prefix].addr;
        unsigned bits = settings->reverse[at->prefix].bits;
        HM_ASSERT(bits > 0 && bits <= 8 * hm_addr_ip_bytes(&addr));
        if (at->zone < hm_dns_prefix_zones(&addr, bits)) {
            narrow_prefix(at->zone++, &addr, &bits);
            *out = hm_dns_name_reverse(&addr, bits);
            return true;
        }
    }
    return false;
}

/* Builds host.ZONE, _tcp.ZONE and _udp.ZONE. Returns false if the zone name is too long. */
static bool name_for_hosts(struct hm_dns_forward_zone *forward)
{
    return !forward->reserved || (hm_dns_name_prepend(hm_bytes_of_text("host"), &forward->name,
                                                      &forward->reserved->hosts) == HM_OK &&
                                  hm_dns_name_prepend(hm_bytes_of_text("_tcp"), &forward->name,
                                                      &forward->reserved->tcp) == HM_OK &&
                                  hm_dns_name_prepend(hm_bytes_of_text("_udp"), &forward->name,
                                                      &forward->reserved->udp) == HM_OK);
}

/* Builds service.ZONE and node.ZONE for Consul compatibility. Returns false if the zone name is
 * too long. */
static bool name_for_consul(struct hm_dns_forward_zone *forward)
{
    return hm_dns_name_prepend(hm_bytes_of_text("service"), &forward->name,
                               &forward->reserved->consul_services) == HM_OK &&
           hm_dns_name_prepend(hm_bytes_of_text("node"), &forward->name,
                               &forward->reserved->consul_nodes) == HM_OK;
}

static void limit_ttls(struct hm_dns_zone_config *config)
{
    uint32_t *ttls[] = {&config->settings.ttl_service, &config->settings.ttl_host,
                        &config->settings.ttl_zone, &config->settings.ttl_negative};
    if (config->max_ttl == 0) {
        config->max_ttl = UINT32_MAX;
    }
    for (size_t i = 0; i < HM_COUNT(ttls); i++) {
        *ttls[i] = hm_min(*ttls[i], config->max_ttl);
    }
}

static void read_zone(struct hm_dns_build *build, const struct hm_dns_zone_config *config)
{
    size_t index = build->forward_count++;
    struct hm_dns_forward_zone *forward = &build->forward[index];
    forward->config = *config;
    forward->config.key = hm_bytes_copy(config->key);
    limit_ttls(&forward->config);
    forward->reserved = config->is_secondary ? NULL : hm_alloc(1, sizeof *forward->reserved);
    bool is_named =
        hm_dns_name_parse(config->name, &forward->name) == HM_OK && name_for_hosts(forward);
    HM_ASSERT(is_named);
    forward->consul = config->consul && forward->reserved && name_for_consul(forward);
    forward->reverse_at = build->reverse_count;
    struct hm_dns_reverse_cursor at = {0};
    for (struct hm_dns_name name; hm_dns_reverse_next(&config->settings, &at, &name);) {
        HM_APPEND(build->reverse, build->reverse_count) =
            (struct hm_dns_reverse_zone){.name = name, .owner = index};
    }
    forward->reverse_count = build->reverse_count - forward->reverse_at;
}

/* A zone to add to the map. */
struct pending_zone {
    const struct hm_dns_name *name;
    struct hm_dns_zone **zone;
    bool is_remote;
    struct hm_dns_zone_binding created;
};

static int compare_pending_zones(const void *left, const void *right)
{
    const struct pending_zone *a = left;
    const struct pending_zone *b = right;
    int order = a->name->size - b->name->size;
    return order ? order : a->is_remote - b->is_remote;
}

/* Adds a delegation below a local zone. Skips it if the zone is served locally, is below another
 * delegation, or would cover names that are reserved for hosts and services. */
static void add_delegation(struct hm_dns_build *build, const struct pending_zone *pending_zone)
{
    const struct hm_dns_zone *parent = hm_dns_map_zone_of(build->map, pending_zone->name);
    if (parent && !hm_dns_zone_is_delegated(parent) &&
        !hm_dns_name_equal(hm_dns_zone_name(parent), pending_zone->name) &&
        !hm_dns_build_reserves(build, pending_zone->name)) {
        enum hm_status status =
            hm_dns_map_add_zone(build->map, pending_zone->name, true, pending_zone->zone);
        HM_ASSERT(status == HM_OK);
    }
}

/* Adds the zones to the map, parents before children, regardless of configuration order. */
static void create_zones(struct hm_dns_build *build)
{
    size_t count = build->forward_count + build->reverse_count;
    HM_AUTO_FREE struct pending_zone *pending_zones = hm_alloc(count, sizeof *pending_zones);
    build->created = hm_alloc(count, sizeof *build->created);
    for (size_t i = 0; i < build->forward_count; i++) {
        struct hm_dns_forward_zone *forward = &build->forward[i];
        pending_zones[i] = (struct pending_zone){
            &forward->name, &forward->zone, forward->config.is_remote, {.forward = forward}};
    }
    for (size_t i = 0; i < build->reverse_count; i++) {
        struct hm_dns_reverse_zone *reverse = &build->reverse[i];
        pending_zones[build->forward_count + i] =
            (struct pending_zone){&reverse->name, &reverse->zone, false, {.reverse = reverse}};
    }
    HM_SORT(pending_zones, count, compare_pending_zones);
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_zone *above = hm_dns_map_zone_of(build->map, pending_zones[i].name);
        if (pending_zones[i].is_remote) {
            add_delegation(build, &pending_zones[i]);
        } else {
            enum hm_status status = hm_dns_map_add_zone(build->map, pending_zones[i].name, false,
                                                        pending_zones[i].zone);
            HM_ASSERT(status == HM_OK);
        }
        if (*pending_zones[i].zone) {
            pending_zones[i].created.parent =
                above && !hm_dns_zone_is_delegated(above) ? above : NULL;
            build->created[hm_dns_zone_index(*pending_zones[i].zone)] = pending_zones[i].created;
        }
    }
}

size_t hm_dns_find_duplicate_zones(const struct hm_dns_zone_config *zones, size_t count,
                                   struct hm_dns_duplicate_zone *out, size_t capacity)
{
    /* First the configured zones, then the reverse ones. */
    HM_AUTO_FREE struct hm_dns_duplicate_zone *known = NULL;
    HM_LOCAL(hm_index, by_name);
    size_t known_count = 0;
    size_t found = 0;
    for (size_t i = 0; i < 2 * count; i++) {
        struct hm_dns_duplicate_zone one = {.owner = i % count, .reverse = i >= count};
        const struct hm_dns_zone_config *zone = &zones[one.owner];
        struct hm_dns_reverse_cursor at = {0};
        while (one.reverse ? hm_dns_reverse_next(&zone->settings, &at, &one.name)
                           : at.zone++ == 0 && hm_dns_name_parse(zone->name, &one.name) == HM_OK) {
            uint64_t hash = hm_dns_apex_hash(&one.name);
            if (found < capacity &&
                HM_INDEX_FIND(&by_name, hash, slot,
                              hm_dns_name_equal(&known[slot].name, &one.name)) != HM_INDEX_END) {
                out[found++] = one;
            }
            hm_index_add(&by_name, hash, (uint32_t)known_count);
            HM_APPEND(known, known_count) = one;
        }
    }
    return found;
}

static void sign_zones(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward)
{
    const struct hm_dnssec_signer *signer = forward->config.signer;
    if (!signer) {
        return;
    }
    hm_dns_writer_sign(build->writer, build->map, forward->zone, signer);
    for (size_t i = 0; i < forward->reverse_count; i++) {
        hm_dns_writer_sign(build->writer, build->map, build->reverse[forward->reverse_at + i].zone,
                           signer);
    }
}

struct image_job {
    struct hm_dns_zone *zone;
    struct hm_dns_image *image;
};

static void write_image(void *argument)
{
    struct image_job *order = argument;
    hm_dns_zone_set_signed(order->zone, order->image);
    hm_free(order);
}

void hm_dns_build_image(struct hm_dns_build *build, size_t index, const struct hm_dns_image *image)
{
    struct image_job *order = hm_alloc(1, sizeof *order);
    HM_ASSERT(index < build->forward_count && build->forward[index].config.pending);
    order->zone = build->forward[index].zone;
    order->image = image ? hm_dns_image_hold(image) : NULL;
    hm_dns_writer_run(build->writer, write_image, order);
}

struct hm_dns_build *hm_dns_build_new(struct hm_dns_map *map, struct hm_dns_writer *writer,
                                      const struct hm_dns_view *view,
                                      const struct hm_dns_zone_config *zones, size_t count)
{
    struct hm_dns_build *build = hm_alloc(1, sizeof *build);
    build->map = map;
    build->writer = writer;
    build->view = *view;
    build->forward = hm_alloc(count, sizeof *build->forward);
    for (size_t i = 0; i < count; i++) {
        read_zone(build, &zones[i]);
    }
    urcu_qsbr_thread_online();
    create_zones(build);
    urcu_qsbr_thread_offline();
    build->cluster = hm_alloc(count, sizeof *build->cluster);
    for (size_t i = 0; i < build->forward_count; i++) {
        struct hm_dns_forward_zone *forward = &build->forward[i];
        if (!forward->config.is_remote && forward->config.sources != HM_DNS_SOURCES_RECORDS) {
            build->cluster[build->cluster_count++] = forward;
        }
        sign_zones(build, &build->forward[i]);
        if (zones[i].image) {
            hm_dns_build_image(build, i, zones[i].image);
        }
    }
    return build;
}

void hm_dns_build_free(struct hm_dns_build *build)
{
    if (!build) {
        return;
    }
    for (size_t i = 0; i < build->forward_count; i++) {
        free_nameservers(build->forward[i].nameservers, build->forward[i].nameserver_count);
        hm_bytes_free(build->forward[i].config.key);
        hm_free(build->forward[i].reserved);
    }
    hm_free(build->forward);
    hm_free(build->cluster);
    hm_free(build->reverse);
    hm_free(build->created);
    hm_dns_targets_fini(&build->targets);
    hm_dns_pairs_fini(&build->holders);
    hm_dns_service_snapshot_fini(&build->snapshot);
    hm_dns_label_table_fini(&build->labels);
    hm_dns_pairs_fini(&build->address_hosts);
    hm_dns_splices_free(build);
    hm_free(build);
}

const struct hm_dns_name *hm_dns_build_reverse(const struct hm_dns_build *build, size_t i)
{
    return i < build->reverse_count ? &build->reverse[i].name : NULL;
}
