#include "tests/splice_oracle.h"

#include "core/node/node.h"
#include "dns_processor/answers/rrset_builder.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "ngx_hivemind/routing/table/route_splice.h"

#include <string.h>

struct splice_oracle splice_oracle;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker option --wrap requires these names. */
typeof(hm_splice_instances_min) __real_hm_splice_instances_min, __wrap_hm_splice_instances_min;
typeof(hm_dns_writer_edit) __real_hm_dns_writer_edit, __wrap_hm_dns_writer_edit;
typeof(hm_route_splice) __real_hm_route_splice, __wrap_hm_route_splice;

size_t __wrap_hm_splice_instances_min()
{
    return splice_oracle.instances_min ? splice_oracle.instances_min
                                       : __real_hm_splice_instances_min();
}

void __wrap_hm_dns_writer_edit(struct hm_dns_writer *writer, const struct hm_dns_name_write *put,
                               struct hm_dns_edit *edits, size_t count)
{
    splice_oracle.dns_splices++;
    __real_hm_dns_writer_edit(writer, put, edits, count);
}

bool __wrap_hm_route_splice(struct hm_route_splicer *splicer, const struct hm_route *old,
                            const struct hm_route *part, const struct hm_changed_hosts *hosts,
                            struct hm_buf *out)
{
    const bool is_spliced = __real_hm_route_splice(splicer, old, part, hosts, out);
    splice_oracle.route_splices += is_spliced;
    return is_spliced;
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* ---- DNS ---- */

static bool has_same_item(const uint8_t *bytes, uint32_t start, uint32_t end,
                          const struct hm_buf *expected, const struct hm_buf *ends, uint32_t number)
{
    const uint32_t *offsets = (const uint32_t *)(const void *)ends->data;
    const uint32_t expected_start = number ? offsets[number - 1] : 0;
    return start == expected_start && end == offsets[number] &&
           (start == end || memcmp(bytes + start, expected->data + start, end - start) == 0);
}

static bool is_same_set(const struct hm_dns_rrset *found, const struct hm_dns_set *set)
{
    bool is_same =
        found->type == set->type && found->count == set->count &&
        found->preferred == set->preferred && found->max == set->max &&
        (!set->extra.size || found->target_offset == HM_DNS_RR_HEAD + set->target_offset);
    for (uint32_t i = 0; is_same && i < set->count; i++) {
        const struct hm_bytes record = hm_dns_rrset_record(found, i);
        const uint32_t start = (uint32_t)(record.data - found->wire);
        const uint32_t *extra_at = found->extra_at;
        is_same = has_same_item(found->wire, start, start + (uint32_t)record.size, &set->wire,
                                &set->record_ends, i) &&
                  has_same_item(found->extra, extra_at ? extra_at[i] : 0,
                                extra_at ? extra_at[i + 1] : 0, &set->extra, &set->extra_ends, i);
    }
    return is_same;
}

struct comparison {
    const struct hm_dns_map *map;
    bool is_same;
};

static void compare_name(void *context, const struct hm_dns_zone *, const struct hm_dns_name *name,
                         const struct hm_dns_set *sets, size_t count)
{
    struct comparison *comparison = context;
    urcu_qsbr_thread_online();
    const struct hm_dns_node *node = hm_dns_map_find(comparison->map, name);
    comparison->is_same = count == (node ? node->set_count : 0);
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_set set = sets[i];
        comparison->is_same = comparison->is_same && is_same_set(&node->sets[i], &set);
        hm_dns_set_fini(&set);
    }
    urcu_qsbr_thread_offline();
}

bool splice_oracle_accepts_name(struct hm_dns_build *build, const char *name)
{
    struct comparison comparison = {.map = build->map};
    struct hm_dns_splices *splices = build->splices;
    build->splices = nullptr;
    build->deliver = compare_name;
    build->deliver_context = &comparison;
    (void)hm_dns_build_vhost(build, name);
    build->deliver = nullptr;
    build->deliver_context = nullptr;
    build->splices = splices;
    return comparison.is_same;
}

/* ---- nginx ---- */

static struct hm_bytes find_route(const struct hm_table *table, const struct hm_name *service)
{
    struct hm_table_reader reading;
    struct hm_route_key key;
    struct hm_route route;
    const bool is_found = hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service)) &&
                          hm_table_begin(table, &reading) && hm_table_find(&reading, &key, &route);
    return is_found ? (struct hm_bytes){route.data, route.size} : (struct hm_bytes){};
}

bool splice_oracle_accepts_route(const struct hm_route_builder *builder,
                                 const struct hm_table *table, const struct hm_node *node,
                                 const struct hm_name *service)
{
    struct hm_route_builder fresh = {.boot = builder->boot,
                                     .own = builder->own,
                                     .links = builder->links,
                                     .link_count = builder->link_count};
    struct hm_table expected = {};
    struct hm_writer writer;
    const bool is_open =
        hm_table_create(&expected) == HM_OK && hm_writer_open(&writer, &expected) == HM_OK;
    HM_ASSERT(is_open);
    hm_route_builder_mark_outdated(
        &fresh, &(struct hm_change_note){.kind = HM_CHANGE_SERVICE, .name = *service});
    (void)hm_route_builder_publish(&fresh, &writer, hm_node_catalog(node), hm_node_view(node),
                                   nullptr, 0);
    const struct hm_name refused = hm_route_builder_refused(&fresh);
    const bool is_same =
        hm_bytes_equal(find_route(table, service), find_route(&expected, service)) &&
        hm_route_builder_refuses_working(builder, service) ==
            hm_route_builder_refuses_working(&fresh, service) &&
        (refused.size == 0 || hm_route_builder_refused(builder).size > 0);
    hm_route_builder_fini(&fresh);
    hm_writer_close(&writer);
    hm_table_close(&expected);
    return is_same;
}
