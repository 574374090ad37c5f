#include "dns_processor/role/zone_images/committed_hosts.h"

#include "core/private_api/site_calls.h"
#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/role/zone_records.h"

/* The size of the configs that are read in one step, which takes about 10 ms. */
#define LOAD_BYTES (128u << 10)

void hm_dns_committed_hosts_load(struct hm_dns_committed_hosts *hosts)
{
    const struct hm_records *records = hm_module_records(hosts->ctx);
    const struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    size_t at = hm_module_records_after(records, &scope, hm_name_bytes(&hosts->last_key));
    const struct hm_module_record *record;
    size_t bytes = 0;
    while ((record = hm_module_record_at(records, &scope, at++)) && bytes < LOAD_BYTES) {
        if (hm_name_set(&hosts->last_key, (const char *)record->key.data, record->key.size)) {
            hm_committed_hosts_read(hosts->table, records, record->key, NULL, NULL);
            bytes += record->key.size + record->value.size;
        }
    }
    hosts->is_loading = record != NULL;
}

static bool collect_service(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    const struct hm_dns_committed_hosts *hosts = context;
    hm_committed_instances(hosts->table, name, hm_dns_collect_instance, out);
    return out->instance_count > 0;
}

static bool collect_host(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    const struct hm_dns_committed_hosts *hosts = context;
    struct hm_module_host host;
    bool is_found = hm_committed_find_host(hosts->table, name, &host);
    if (is_found) {
        hm_dns_collect_host(&host, true, out);
    }
    return is_found;
}

static bool shows_host(void *context, const struct hm_name *name,
                       const struct hm_dns_tag_filter *tag_filter)
{
    const struct hm_dns_committed_hosts *hosts = context;
    struct hm_module_host host;
    HM_LOCAL(hm_dns_targets, services);
    hm_committed_host_instances(hosts->table, name, hm_dns_collect_instance, &services);
    return hm_committed_find_host(hosts->table, name, &host) &&
           hm_dns_host_matches_filter(&host, &services, tag_filter);
}

static bool collect_vhost(void *context, const char *name, struct hm_name *service,
                          struct hm_dns_targets *out)
{
    struct hm_dns_committed_hosts *hosts = context;
    struct hm_dns_view view = hm_dns_committed_view(hosts);
    /* Skip virtual hosts that this server only retains temporarily. All servers must have the
     * same records for a serial. */
    return hm_dns_record_find(hm_module_records(hosts->ctx), HM_SCOPE_VHOSTS,
                              hm_bytes_of_text(name)) &&
           hm_dns_cluster_vhost(hosts->ctx, &view, name, service, out);
}

static bool is_declared(void *context, const char *name)
{
    const struct hm_dns_committed_hosts *hosts = context;
    return hm_dns_cluster_is_declared(hosts->ctx, name);
}

static struct hm_service_gateway find_gateway(void *context, const struct hm_name *service)
{
    const struct hm_dns_committed_hosts *hosts = context;
    return hm_committed_find_gateway(hosts->table, service);
}

static bool collect_static(void *context, const char *zone, const char *name,
                           struct hm_arena *arena, struct hm_dns_static_records *out)
{
    struct hm_dns_view served =
        hm_dns_cluster_view(((struct hm_dns_committed_hosts *)context)->ctx);
    return served.own(served.context, zone, name, arena, out);
}

struct hm_dns_view hm_dns_committed_view(struct hm_dns_committed_hosts *hosts)
{
    return (struct hm_dns_view){hosts,          collect_service, collect_host, collect_vhost,
                                collect_static, shows_host,      is_declared,  find_gateway};
}
