#include "dns_processor/answers/rrset_builder.h"
#include "dns_processor/answers/service_records.h"
#include "dns_processor/dnssec/key.h"

#include "core/service/tags/tags.h"
#include "core/sites/site_structs.h"

#include <string.h>

#define SETS_MAX (7 /* NS, DS, A, AAAA, TXT, SRV, PTR */ + HM_DNS_STATIC_TYPES_MAX)

/* Returns the configured zone that contains a name, or NULL. */
static struct hm_dns_forward_zone *forward_of(const struct hm_dns_build *build,
                                              const struct hm_dns_name *name)
{
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(build->map, name);
    return zone ? build->created[hm_dns_zone_index(zone)].forward : NULL;
}

/* Returns the configured zone for a zone of the map; for a reverse zone, its forward zone. */
static const struct hm_dns_forward_zone *owner_of(const struct hm_dns_build *build,
                                                  const struct hm_dns_zone *zone)
{
    const struct hm_dns_zone_binding *created = &build->created[hm_dns_zone_index(zone)];
    return created->forward ? created->forward : &build->forward[created->reverse->owner];
}

/* Returns true for a name at or below _tcp.ZONE or _udp.ZONE. */
static bool is_srv_name(const struct hm_dns_forward_zone *forward, const struct hm_dns_name *name)
{
    return hm_dns_name_labels_before(name, &forward->reserved->tcp) >= 0 ||
           hm_dns_name_labels_before(name, &forward->reserved->udp) >= 0;
}

bool hm_dns_build_reserves(const struct hm_dns_build *build, const struct hm_dns_name *name)
{
    const struct hm_dns_forward_zone *forward = forward_of(build, name);
    if (!forward || forward->config.is_remote || !forward->reserved) {
        return false;
    }
    if (hm_dns_name_labels_before(name, &forward->reserved->hosts) >= 0 ||
        is_srv_name(forward, name)) {
        return true;
    }
    return forward->consul &&
           (hm_dns_name_labels_before(name, &forward->reserved->consul_services) >= 0 ||
            hm_dns_name_labels_before(name, &forward->reserved->consul_nodes) >= 0);
}

const struct hm_dns_name *hm_dns_build_zone_of(const struct hm_dns_build *build,
                                               const struct hm_dns_name *name, uint16_t type)
{
    const struct hm_dns_forward_zone *forward = forward_of(build, name);
    bool is_others = forward && (forward->config.is_remote || forward->config.is_secondary);
    bool is_of_cluster = forward && (!forward->config.is_remote || forward->nameserver_count > 0);
    bool may_be_glue = is_others && (type == HM_DNS_A || type == HM_DNS_AAAA);
    return is_of_cluster && !may_be_glue ? &forward->name : NULL;
}

const struct hm_dns_tag_filter *hm_dns_build_find_tag_filter(const struct hm_dns_build *build,
                                                             const struct hm_dns_name *name)
{
    static const struct hm_dns_tag_filter all;
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(build->map, name);
    return zone ? &owner_of(build, zone)->config.tag_filter : &all;
}

/* Returns the label at index `skipped`, or an empty name if the label is invalid. */
static struct hm_name label_at(const struct hm_dns_name *name, int skipped)
{
    const uint8_t *at = name->wire;
    struct hm_name label = {0};
    for (int i = 0; i < skipped; i++) {
        at += 1 + *at;
    }
    bool fits = hm_name_set(&label, (const char *)at + 1, *at);
    return fits ? label : (struct hm_name){0};
}

static struct hm_dns_set ns_set(const struct hm_dns_forward_zone *forward)
{
    struct hm_dns_set set = {.type = HM_DNS_NS, .ttl = forward->config.settings.ttl_zone};
    HM_LOCAL(hm_buf, extra);
    HM_EACH(forward->nameservers, forward->nameserver_count, ns) {
        /* No glue for a server outside the zone: its addresses belong to another zone. */
        bool is_within = hm_dns_name_labels_before(&ns->name, &forward->name) >= 0;
        hm_buf_clear(&extra);
        for (size_t j = 0; j < ns->address_count && is_within; j++) {
            const struct hm_addr *addr = &ns->addresses[j];
            hm_dns_extra_append(&extra, addr->family == 4 ? HM_DNS_A : HM_DNS_AAAA, set.ttl,
                                (struct hm_bytes){addr->ip, hm_addr_ip_bytes(addr)});
        }
        hm_dns_set_add(&set, hm_dns_name_bytes(&ns->name), true, hm_buf_view(&extra));
    }
    return set;
}

static bool gather_glue(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                        const struct hm_dns_name *name)
{
    bool found = false;
    HM_EACH(forward->nameservers, forward->nameserver_count, ns) {
        for (size_t j = 0; j < ns->address_count && hm_dns_name_equal(&ns->name, name); j++) {
            hm_dns_targets_add_address(&build->targets, &ns->addresses[j], false);
            found = true;
        }
    }
    return found;
}

/* Collects the instances of a service that the zone publishes, and that have `build->tag` unless
 * that tag is empty. Returns false if there are none. */
static bool collect_service(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                            const struct hm_name *name)
{
    struct hm_dns_targets *targets = &build->targets;
    build->service = *name;
    if (hm_name_equal_nocase(&build->snapshot.service, name)) {
        hm_dns_service_snapshot_collect(&build->snapshot, &build->tag, targets);
    } else if (build->view.service(build->view.context, name, targets) && build->tag.size) {
        struct hm_dns_tag_filter tagged = {.limited = true, .count = 1, .tags = {build->tag}};
        (void)hm_dns_targets_apply_filter(targets, &tagged);
    }
    build->source.has_instances = targets->instance_count > 0;
    return hm_dns_targets_apply_filter(targets, &forward->config.tag_filter);
}

/* Reads the address from a name such as "at-10-0-0-7". */
static bool read_address(const struct hm_name *host, struct hm_addr *out)
{
    bool is_read = false;
    for (const char *mark = ".:"; *mark && !is_read && hm_dns_is_address_host(host); mark++) {
        struct hm_name text = hm_name_of(host->text + strlen(HM_DNS_ADDRESS_HOST));
        for (char *at = text.text; (at = strchr(at, '-'));) {
            *at = *mark;
        }
        is_read = hm_addr_parse(text.text, 0, out);
    }
    return is_read;
}

/* Collects the address of a synthetic host (HM_DNS_ADDRESS_HOST) if the zone publishes an
 * instance at that address. Uses an index, because a service can have thousands of
 * such instances. */
static bool collect_synthetic_address(struct hm_dns_build *build,
                                      const struct hm_dns_forward_zone *forward,
                                      const struct hm_name *name)
{
    struct hm_addr addr;
    if (!read_address(name, &addr)) {
        return false;
    }
    struct hm_name host_key = hm_dns_address_host_key(build, forward, name);
    bool seen = hm_dns_pairs_has(&build->address_hosts, hm_name_bytes(&host_key));
    if (seen) {
        hm_dns_targets_add_address(&build->targets, &addr, false);
    }
    return seen;
}

/* Collects a host if the zone publishes it. A zone with a tag filter omits the TXT record, which
 * would reveal all of the host's tags, including internal tags. */
static bool collect_host(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                         const struct hm_name *name)
{
    /* Check synthetic hosts first: a host could join under such a name to hijack the service's
     * traffic. */
    bool seen = collect_synthetic_address(build, forward, name) ||
                (hm_dns_shows_host(build, forward, name) &&
                 build->view.host(build->view.context, name, &build->targets));
    if (forward->config.tag_filter.limited) {
        hm_buf_clear(&build->targets.tags);
    }
    return seen;
}

/* Collects a virtual host if the zone publishes an instance of its service. The same condition
 * applies if the virtual host resolves to nginx. A site that only redirects needs no instance. */
static bool collect_vhost(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                          const char *name, const struct hm_name *service)
{
    struct hm_dns_targets *targets = &build->targets;
    struct hm_name owner = service ? *service : (struct hm_name){0};
    bool seen = build->view.vhost(build->view.context, name, &owner, targets);
    if (!seen || !forward->config.tag_filter.limited || !hm_site_owner_is_service(&owner)) {
        return seen;
    }
    bool is_proxied = targets->address_count > 0;
    if (is_proxied) {
        (void)build->view.service(build->view.context, &owner, targets);
    }
    seen = hm_dns_targets_apply_filter(targets, &forward->config.tag_filter);
    if (is_proxied) {
        targets->instance_count = 0;
    }
    if (!seen) {
        targets->address_count = 0;
    }
    return seen;
}

/* Collects the records of a name that a virtual host may claim. A service with this name takes
 * precedence, through its own virtual host or its instances, so that no other service can remove
 * it from DNS by claiming the name. A declaration takes precedence over that service, so that no
 * announcement can take a declared name. */
static enum hm_dns_holder gather_claimed(struct hm_dns_build *build,
                                         const struct hm_dns_forward_zone *forward,
                                         const struct hm_name *service,
                                         const struct hm_dns_name *name)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    hm_dns_name_format(name, text);
    if (service && build->view.is_declared && build->view.is_declared(build->view.context, text)) {
        service = NULL;
    }
    if (service && collect_vhost(build, forward, text, service)) {
        return HM_DNS_HOLDER_VHOST;
    }
    if (service && !hm_name_is_special(hm_name_bytes(service)) &&
        collect_service(build, forward, service)) {
        return HM_DNS_HOLDER_SERVICE;
    }
    return collect_vhost(build, forward, text, NULL) ? HM_DNS_HOLDER_VHOST : HM_DNS_HOLDER_NONE;
}

/* Collects the records of a name, except NS, from the first source that has the name: host,
 * glue, service, virtual host. Sets `has_no_healthy_instance` if a service has no healthy instance.
 */
static enum hm_dns_holder gather_name(struct hm_dns_build *build,
                                      const struct hm_dns_forward_zone *forward,
                                      const struct hm_dns_name *name, bool *has_no_healthy_instance)
{
    struct hm_dns_targets *targets = &build->targets;
    hm_dns_targets_clear(targets);
    struct hm_name label = label_at(name, 0);
    bool is_label = hm_name_is_service(&label);
    int depth = hm_dns_name_labels_before(name, &forward->name);
    bool from_cluster = forward->config.sources != HM_DNS_SOURCES_RECORDS;
    if (from_cluster && is_label && depth == 2 &&
        hm_dns_name_labels_before(name, &forward->reserved->hosts) == 1 &&
        collect_host(build, forward, &label)) {
        return HM_DNS_HOLDER_HOST;
    }
    if (gather_glue(build, forward, name)) {
        return HM_DNS_HOLDER_NAMESERVER;
    }
    if (!from_cluster) {
        return HM_DNS_HOLDER_NONE;
    }
    enum hm_dns_holder holder =
        gather_claimed(build, forward, is_label && depth == 1 ? &label : NULL, name);
    if (!hm_dns_targets_select(targets, forward->config.settings.none_healthy_nodata)) {
        *has_no_healthy_instance = true;
    }
    return holder;
}

static void put_or_remove(struct hm_dns_build *build, struct hm_dns_zone *zone,
                          const struct hm_dns_name *name, const struct hm_dns_set *sets,
                          size_t count, bool exists)
{
    build->composed++;
    if (build->deliver) {
        build->deliver(build->deliver_context, zone, name, sets, count);
    } else {
        hm_dns_writer_put(build->writer,
                          &(struct hm_dns_name_write){build->map, zone, *name, exists}, sets,
                          count);
    }
}

/* --- Static records --- */

static bool collect_static(struct hm_dns_build *build, const struct hm_dns_name *zone,
                           const struct hm_dns_name *name, struct hm_arena *arena,
                           struct hm_dns_static_records *own)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    char within[HM_DNS_NAME_TEXT_BYTES];
    return build->view.own && build->view.own(build->view.context, hm_dns_name_format(zone, text),
                                              hm_dns_static_name(name, zone, within), arena, own);
}

static bool is_address(uint16_t type)
{
    return type == HM_DNS_A || type == HM_DNS_AAAA;
}

static bool has_type(const struct hm_dns_set *sets, size_t count, uint16_t type)
{
    return HM_FIND(sets, count, set, set->type == type) != NULL;
}

static struct hm_dns_set build_static_set(const struct hm_dns_static_set *own, uint32_t max_ttl)
{
    struct hm_dns_set set = {.type = own->type, .ttl = hm_min(own->ttl, max_ttl)};
    set.finds_addresses = hm_dns_static_finds_addresses(own->type, &set.target_offset);
    for (uint32_t i = 0; i < own->count; i++) {
        hm_dns_set_add(&set, own->rdata[i], true, (struct hm_bytes){0});
    }
    return set;
}

static void drop_sets(struct hm_dns_set *sets, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        hm_dns_set_fini(&sets[i]);
        sets[i] = (struct hm_dns_set){0};
    }
}

/* Adds a static RRset. It replaces a generated RRset of the same type only if `static_first` is
 * set. Returns the new number of sets. */
static size_t add_static(const struct hm_dns_static_set *own, uint32_t max_ttl, bool static_first,
                         struct hm_dns_set *sets, size_t count)
{
    struct hm_dns_set *same = HM_FIND(sets, count, set, set->type == own->type);
    if (!same || static_first) {
        struct hm_dns_set *to = same ? same : &sets[count];
        hm_dns_set_fini(to);
        *to = build_static_set(own, max_ttl);
    }
    return same ? count : count + 1;
}

/* Adds static NS records to the zone's generated NS RRset. Returns false if there is no
 * generated NS RRset. */
static bool add_servers(const struct hm_dns_static_set *own,
                        const struct hm_dns_forward_zone *forward, struct hm_dns_set *sets,
                        size_t count)
{
    struct hm_dns_set *servers = HM_FIND(sets, count, set, set->type == HM_DNS_NS);
    for (uint32_t i = 0; servers && i < own->count; i++) {
        if (!HM_FIND(forward->nameservers, forward->nameserver_count, one,
                     hm_bytes_equal(hm_dns_name_bytes(&one->name), own->rdata[i]))) {
            hm_dns_set_add(servers, own->rdata[i], true, (struct hm_bytes){0});
        }
    }
    return servers != NULL;
}

/* Removes the generated A and AAAA sets. Returns the number of remaining sets. */
static size_t drop_addresses(struct hm_dns_set *sets, size_t count)
{
    size_t retained_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_set set = sets[i];
        sets[i] = (struct hm_dns_set){0};
        if (is_address(set.type)) {
            hm_dns_set_fini(&set);
        } else {
            sets[retained_count++] = set;
        }
    }
    return retained_count;
}

/* --- Zone cuts --- */

/* Finds the static records that the parent of `zone` has at `name`, which is at or below the
 * apex of `zone`. */
static bool collect_parent_records(struct hm_dns_build *build, const struct hm_dns_zone *zone,
                                   const struct hm_dns_name *name, struct hm_arena *arena,
                                   struct hm_dns_static_records *own)
{
    const struct hm_dns_zone *above = build->created[hm_dns_zone_index(zone)].parent;
    *own = (struct hm_dns_static_records){0};
    return above && owner_of(build, above)->config.sources != HM_DNS_SOURCES_CLUSTER &&
           collect_static(build, hm_dns_zone_name(above), name, arena, own);
}

/* Builds the DS RRset of a zone from its key, or else from static records in the parent zone.
 * Returns the number of sets, 0 or 1. */
static size_t gather_ds(struct hm_dns_build *build, const struct hm_dns_zone *zone,
                        struct hm_dns_set *set)
{
    const struct hm_dns_zone_config *config = &owner_of(build, zone)->config;
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own;
    if (config->key.size && build->created[hm_dns_zone_index(zone)].parent) {
        struct hm_dnssec_key key;
        uint8_t ds[HM_DNSSEC_DS_BYTES];
        hm_dnssec_key_from_public(config->key.data[HM_DNSSEC_PUBLIC_AT - 1],
                                  config->key.data + HM_DNSSEC_PUBLIC_AT, &key);
        hm_dnssec_key_ds(&key, hm_dns_zone_name(zone), ds);
        *set = (struct hm_dns_set){.type = HM_DNS_DS, .ttl = config->settings.ttl_zone};
        hm_dns_set_add(set, (struct hm_bytes){ds, sizeof ds}, true, (struct hm_bytes){0});
        return 1;
    }
    const struct hm_dns_static_set *found =
        collect_parent_records(build, zone, hm_dns_zone_name(zone), &arena, &own)
            ? hm_dns_static_find(&own, HM_DNS_DS)
            : NULL;
    if (found) {
        *set = build_static_set(found, config->max_ttl);
    }
    return found != NULL;
}

/* Collects the parent zone's records at a name inside a child zone: NS and DS at the apex, and
 * glue (RFC 1034, section 4.2.1). The cluster's name servers take precedence over static NS
 * records, except for a secondary zone. */
static size_t gather_cut(struct hm_dns_build *build, const struct hm_dns_zone *zone,
                         const struct hm_dns_name *name, struct hm_dns_set sets[SETS_MAX])
{
    const struct hm_dns_forward_zone *forward = owner_of(build, zone);
    const struct hm_dns_name *apex = hm_dns_zone_name(zone);
    bool is_apex = hm_dns_name_equal(name, apex);
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own;
    size_t count = 0;
    bool has_static_ns =
        forward->nameserver_count == 0 ||
        (forward->config.is_secondary && collect_parent_records(build, zone, apex, &arena, &own) &&
         hm_dns_static_find(&own, HM_DNS_NS));
    (void)collect_parent_records(build, zone, name, &arena, &own);
    hm_dns_targets_clear(&build->targets);
    if (!has_static_ns && gather_glue(build, forward, name)) {
        count = hm_dns_targets_address_sets(&build->targets, &forward->config.settings,
                                            HM_DNS_HOLDER_NAMESERVER, sets);
    }
    if (is_apex) {
        count += gather_ds(build, zone, &sets[count]);
        if (!has_static_ns) {
            sets[count++] = ns_set(forward);
        }
    }
    for (size_t i = 0; i < own.count; i++) {
        uint16_t type = own.sets[i].type;
        if ((is_address(type) || (is_apex && type == HM_DNS_NS)) && !has_type(sets, count, type)) {
            sets[count++] = build_static_set(&own.sets[i], forward->config.max_ttl);
        }
    }
    return count;
}

/* Builds the parent side of a zone cut for the parent's images, and also for the map if the
 * child zone is served by other servers. */
static void compose_cut(struct hm_dns_build *build, struct hm_dns_zone *zone,
                        const struct hm_dns_name *name)
{
    struct hm_dns_zone *above = build->created[hm_dns_zone_index(zone)].parent;
    if (above && (build->deliver || owner_of(build, above)->config.signer)) {
        struct hm_dns_set sets[SETS_MAX] = {{0}};
        size_t count = gather_cut(build, zone, name, sets);
        put_or_remove(build, above, name, sets, count, count > 0);
    }
    if (hm_dns_zone_is_delegated(zone) && !build->deliver) {
        struct hm_dns_set sets[SETS_MAX] = {{0}};
        size_t count = gather_cut(build, zone, name, sets);
        put_or_remove(build, zone, name, sets, count, count > 0);
    }
}

/* --- Names ------------------------------------------------------------------------------------ */

/* Merges the generated records of a name with its static records, and writes the result. The
 * zone's first source takes precedence:
 * - Each type comes from one source only.
 * - A and AAAA come from the same source, so that they point to the same machines.
 * - A CNAME excludes all other types (RFC 2181, section 10.1).
 * - If the cluster is the first source, the apex NS records of both sources are combined.
 * Delegations are separate zones (delegations.h). Returns true if the name has static records and
 * they are the only records or override the generated addresses. */
static bool merge_with_static(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                              struct hm_dns_zone *zone, const struct hm_dns_name *name,
                              struct hm_dns_set sets[SETS_MAX], size_t count, bool exists)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own;
    const struct hm_dns_name *apex = hm_dns_zone_name(zone);
    bool is_apex = hm_dns_name_equal(name, apex);
    bool is_alone = !exists || (is_apex && count == 0);
    enum hm_dns_sources sources =
        zone == forward->zone ? forward->config.sources : HM_DNS_SOURCES_CLUSTER_RECORDS;
    bool static_first = sources != HM_DNS_SOURCES_CLUSTER_RECORDS;
    bool seen =
        sources != HM_DNS_SOURCES_CLUSTER && collect_static(build, apex, name, &arena, &own);
    build->source.has_static_records = seen;
    static_first |= seen && own.has_role_addresses;
    if (is_apex && forward->nameserver_count > 0) {
        sets[count++] = ns_set(forward);
        count += build->deliver ? 0 : gather_ds(build, zone, &sets[count]);
        exists = true;
    }
    bool is_cname = seen && own.sets[0].type == HM_DNS_CNAME;
    if (is_cname && (is_apex || (exists && !static_first))) {
        seen = false;
    } else if (is_cname) {
        drop_sets(sets, count);
        count = 0;
    }
    bool shared = seen &&
                  (hm_dns_static_find(&own, HM_DNS_A) || hm_dns_static_find(&own, HM_DNS_AAAA)) &&
                  (has_type(sets, count, HM_DNS_A) || has_type(sets, count, HM_DNS_AAAA));
    if (shared && static_first) {
        count = drop_addresses(sets, count);
    }
    for (size_t i = 0; seen && i < own.count; i++) {
        bool is_overridden = shared && !static_first && is_address(own.sets[i].type);
        bool is_ns = own.sets[i].type == HM_DNS_NS;
        bool is_added =
            is_ns && is_apex && !static_first && add_servers(&own.sets[i], forward, sets, count);
        if ((is_apex || !is_ns) && !is_overridden && !is_added) {
            count = add_static(&own.sets[i], forward->config.max_ttl, static_first, sets, count);
        }
    }
    put_or_remove(build, zone, name, sets, count, exists || count > 0);
    return seen && (is_alone || (static_first && (shared || is_cname)));
}

/* Keeps only the instances that use UDP, or those that use TCP. Returns false if none is left. */
static bool filter_by_protocol(struct hm_dns_targets *targets, bool is_udp)
{
    HM_FILTER(targets->instances, targets->instance_count, instance,
              hm_dns_instance_uses_protocol(instance, is_udp));
    return targets->instance_count > 0;
}

static bool is_srv_label(const struct hm_name *label)
{
    return label->size > 1 && label->text[0] == '_';
}

/* Collects the instances for a service name of `depth` labels: NAME, TAG.NAME, _NAME._tcp,
 * _NAME._udp or _NAME._TAG. Sets `srv_alone` for the last three forms, which have only SRV records
 * (RFC 2782). */
static bool gather_reserved_service(struct hm_dns_build *build,
                                    const struct hm_dns_forward_zone *forward,
                                    const struct hm_dns_name *name, int depth, bool *srv_alone)
{
    struct hm_name first = label_at(name, 0);
    struct hm_name service = label_at(name, depth - 1);
    bool is_udp = hm_name_is(&service, "_udp");
    bool is_protocol = is_udp || hm_name_is(&service, "_tcp");
    *srv_alone = depth == 2 && is_srv_label(&first) && is_srv_label(&service);
    if (*srv_alone) {
        if (is_protocol) {
            build->source.protocol = is_udp ? HM_DNS_PROTOCOL_UDP : HM_DNS_PROTOCOL_TCP;
        } else {
            build->tag = hm_name_of(service.text + 1);
        }
        service = hm_name_of(first.text + 1);
    } else if (depth == 2) {
        build->tag = first;
    }
    if (depth > 2 || !first.size || !hm_name_is_service(&service) ||
        !collect_service(build, forward, &service)) {
        return false;
    }
    return !*srv_alone || !is_protocol || filter_by_protocol(&build->targets, is_udp);
}

/* Builds a name at or below _tcp.ZONE or _udp.ZONE, or below the Consul-compatible service.ZONE and
 * node.ZONE. Virtual hosts cannot claim these names. Returns false for any other name. */
static bool compose_reserved(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                             const struct hm_dns_name *name, enum hm_dns_holder *holder)
{
    const struct hm_dns_zone_config *config = &forward->config;
    struct hm_dns_targets *targets = &build->targets;
    size_t count = 0;
    bool srv_alone = false;
    bool exists = false;
    int service = 0;
    int node = 0;
    if (is_srv_name(forward, name)) {
        service = hm_dns_name_labels_before(name, &forward->name);
    } else if (forward->consul) {
        service = hm_dns_name_labels_before(name, &forward->reserved->consul_services);
        node = hm_dns_name_labels_before(name, &forward->reserved->consul_nodes);
    }
    if (service < 1 && node < 1) {
        return false;
    }
    struct hm_dns_set sets[SETS_MAX] = {{0}};
    hm_dns_targets_clear(targets);
    if (config->sources != HM_DNS_SOURCES_RECORDS && service > 0) {
        exists = gather_reserved_service(build, forward, name, service, &srv_alone);
    } else if (config->sources != HM_DNS_SOURCES_RECORDS && node == 1) {
        struct hm_name host = label_at(name, 0);
        exists = collect_host(build, forward, &host);
    }
    build->source.has_addresses = !srv_alone;
    build->source.has_srv = true;
    /* As in Consul, a name never fails open: a failing instance may be a former primary. */
    bool is_consul_name = !is_srv_name(forward, name);
    (void)hm_dns_targets_select(targets, is_consul_name || config->settings.none_healthy_nodata);
    if (exists && !srv_alone) {
        count = hm_dns_targets_address_sets(
            targets, &config->settings, service > 0 ? HM_DNS_HOLDER_SERVICE : HM_DNS_HOLDER_HOST,
            sets);
    }
    if (exists && service > 0) {
        count += hm_dns_targets_srv_set(targets, &forward->reserved->hosts, &config->settings,
                                        &sets[count]);
    }
    bool added = merge_with_static(build, forward, forward->zone, name, sets, count, exists);
    if (added) {
        *holder = HM_DNS_HOLDER_RECORDS;
    } else if (exists) {
        *holder = service > 0 ? HM_DNS_HOLDER_SERVICE : HM_DNS_HOLDER_HOST;
    } else {
        *holder = HM_DNS_HOLDER_NONE;
    }
    return true;
}

/* Collects a host for the short name HOST.ZONE, unless the name is reserved or is used by a
 * service, virtual host, name server or static record. */
static bool gather_host_alone(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                              const struct hm_dns_name *name)
{
    struct hm_name label = label_at(name, 0);
    enum hm_dns_sources sources = forward->config.sources;
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own;
    bool has_short_names = forward->config.host_names && sources != HM_DNS_SOURCES_RECORDS;
    bool is_short_name = has_short_names && hm_dns_name_labels_before(name, &forward->name) == 1 &&
                         hm_name_is_label(&label) && !hm_name_is_special(hm_name_bytes(&label));
    hm_dns_targets_clear(&build->targets);
    /* The host comes first, because few names of a large zone file are also hosts. */
    bool seen = is_short_name && collect_host(build, forward, &label);
    if (seen && (hm_dns_build_reserves(build, name) ||
                 (sources != HM_DNS_SOURCES_CLUSTER &&
                  collect_static(build, &forward->name, name, &arena, &own)))) {
        hm_dns_targets_clear(&build->targets);
        seen = false;
    }
    hm_buf_clear(&build->targets.tags);
    return seen;
}

enum hm_dns_holder hm_dns_compose_name(struct hm_dns_build *build, const struct hm_dns_name *name,
                                       bool *has_no_healthy_instance)
{
    struct hm_dns_forward_zone *forward = forward_of(build, name);
    build->service = build->tag = (struct hm_name){0};
    build->source = (struct hm_dns_name_source){.has_addresses = true};
    if (!forward) {
        return hm_dns_compose_reverse(build, name);
    }
    compose_cut(build, forward->zone, name);
    if (forward->config.is_remote || !forward->reserved) {
        return HM_DNS_HOLDER_NONE;
    }
    enum hm_dns_holder holder;
    if (compose_reserved(build, forward, name, &holder)) {
        hm_dns_splices_note_name(build, forward, name, holder);
        return holder;
    }
    struct hm_dns_set sets[SETS_MAX] = {{0}};
    size_t count = 0;
    holder = gather_name(build, forward, name, has_no_healthy_instance);
    if (holder == HM_DNS_HOLDER_NONE && gather_host_alone(build, forward, name)) {
        holder = HM_DNS_HOLDER_HOST;
    }
    bool exists = holder != HM_DNS_HOLDER_NONE;
    const struct hm_zone_settings *settings = &forward->config.settings;
    count += hm_dns_targets_address_sets(&build->targets, settings, holder, &sets[count]);
    count += hm_dns_targets_txt_set(&build->targets, settings, holder, &sets[count]);
    bool added = merge_with_static(build, forward, forward->zone, name, sets, count, exists);
    hm_dns_splices_note_name(build, forward, name, holder);
    return added ? HM_DNS_HOLDER_RECORDS : holder;
}

/* --- PTR records ------------------------------------------------------------------------------ */

enum hm_dns_holder hm_dns_compose_reverse(struct hm_dns_build *build,
                                          const struct hm_dns_name *name)
{
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(build->map, name);
    const struct hm_dns_reverse_zone *reverse =
        zone ? build->created[hm_dns_zone_index(zone)].reverse : NULL;
    struct hm_dns_set sets[SETS_MAX] = {{0}};
    struct hm_addr addr;
    const struct hm_dns_forward_zone *forward = reverse ? &build->forward[reverse->owner] : NULL;
    if (!forward || !forward->reserved) {
        return HM_DNS_HOLDER_NONE;
    }
    if (hm_dns_name_address(name, &addr)) {
        sets[0] = hm_dns_ptr_set(build, forward, &addr);
    }
    size_t count = sets[0].count > 0 ? 1 : 0;
    compose_cut(build, reverse->zone, name);
    bool added = merge_with_static(build, forward, reverse->zone, name, sets, count,
                                   count || hm_dns_name_equal(name, &reverse->name));
    if (added) {
        return HM_DNS_HOLDER_RECORDS;
    }
    return count ? HM_DNS_HOLDER_HOST : HM_DNS_HOLDER_NONE;
}
