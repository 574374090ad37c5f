/* Commits the settings of zones from this node's configuration, and which zones it serves. */
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/adapter/consul_names.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zones/zone_servers.h"

#define CHECK_MS          1000
#define STRAYS_MAX        32u   /* maximum number of stray records removed in one write */
#define ARRIVAL_MS        10000 /* time allowed for a write to be applied locally */
#define ITEMS_PER_REST_MS 100u  /* pause 1 ms per this many scanned items */

struct hm_dns_zone_settings_sync {
    uint64_t write;         /* the pending write; 0: none */
    uint64_t written_index; /* index of the event of the last write */
    hm_ms names_at;         /* earliest time to write which node serves which zone */
    hm_ms next_check_at;    /* earliest time to look again whether something has to be written */
};

/* Logs once that the committed settings of a zone differ from this node's configuration. */
static void log_zone_difference(struct hm_dns *dns, struct hm_dns_configured_zone *zone)
{
    bool news = zone->agreement == HM_DNS_ZONE_DIFFERS || zone->agreement == HM_DNS_ZONE_UNSOUND;
    const struct hm_records *records = hm_module_records(dns->ctx);
    if (!news || zone->reported || (zone->commits && !hm_dns_zone_loses_copy(zone, records))) {
        return;
    }
    HM_LOCAL(hm_buf, text);
    hm_dns_zones_describe(zone, records, &text);
    hm_module_log(dns->ctx, HM_LOG_WARN, "zone configuration differs", "zone=%s state=\"%.*s\"",
                  zone->name, HM_TEXT(text));
    zone->reported = true;
}

/* After a DNS server was revoked, removes records in scope dns.vhosts_allow whose key has no
 * committed zone or no suffix. Only an attacker writes such records. Also restores the records
 * of this node's zones from their settings. */
static bool write_stray_allowed(const struct hm_dns *dns, struct hm_arena *arena,
                                struct hm_module_write *out)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    if (!hm_dns_record_find(records, HM_SCOPE_PERMITS,
                            hm_bytes_of_text(HM_EXPOSED_SECRETS_PREFIX HM_DNS_ROLE))) {
        return false;
    }
    if (hm_dns_zones_repair_allowed(&dns->zones, records, arena, out)) {
        return true;
    }
    const struct hm_module_record *at;
    struct hm_dns_walk walk = hm_dns_walk(records, HM_SCOPE_VHOSTS_ALLOW, NULL);
    *out = hm_dns_write_new(arena, STRAYS_MAX);
    while (out->changes_count < STRAYS_MAX && (at = hm_dns_walk_next(&walk, NULL))) {
        struct hm_bytes zone = hm_dns_key_zone(at->key);
        const struct hm_module_record *owner =
            hm_dns_record_find(records, HM_DNS_SCOPE_ZONES, zone);
        if (!owner || hm_dns_key_tail(at->key).size == 0) {
            hm_dns_write_if(out, HM_DNS_SCOPE_ZONES, zone, owner ? owner->index : 0);
            hm_dns_write_change(out, HM_SCOPE_VHOSTS_ALLOW, at->key, false, (struct hm_bytes){0});
        }
    }
    return out->changes_count > 0;
}

/* Writes which zones this node serves, once these are committed, and removes records of nodes that
 * are gone. */
static bool write_names(struct hm_dns *dns, struct hm_arena *arena, struct hm_module_write *write)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    hm_ms now = hm_module_now(dns->ctx);
    if (now < dns->zone_settings_sync->names_at) {
        dns->zones.write_at = hm_min(dns->zone_settings_sync->names_at, dns->zones.write_at);
        return false;
    }
    if (!hm_dns_zone_servers_write(records, &dns->self, &dns->zones, arena, write) &&
        !hm_dns_consul_write(records, &dns->self, &dns->zones, arena, write) &&
        !write_stray_allowed(dns, arena, write)) {
        return false;
    }
    dns->zone_settings_sync->names_at = now + HM_DNS_WRITE_AGAIN_MS;
    return true;
}

/* Writes the settings of new zones, and of zones that a reload has changed. */
static void write_zones(struct hm_dns *dns)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_module_write write;
    if (!dns->zone_settings_sync->write && dns->complete) {
        if (hm_dns_zones_write(&dns->zones, hm_module_now(dns->ctx), hm_module_records(dns->ctx),
                               &dns->self, &arena, &write) ||
            write_names(dns, &arena, &write)) {
            dns->zone_settings_sync->write = hm_module_write(dns->ctx, &write, HM_NEVER);
        }
    }
}

static void write_what_is_due(struct hm_dns *dns, hm_ms now)
{
    /* Wait until the last write is applied locally. Before that, another write would conflict,
     * and the zones would seem to differ. With many zones, the next write covers other zones
     * anyway. */
    bool is_caught_up = hm_module_index(dns->ctx) >= dns->zone_settings_sync->written_index;
    if (is_caught_up && !dns->changes_wait) {
        hm_dns_zones_apply_edits(&dns->zones, hm_module_records(dns->ctx));
        HM_EACH(dns->zones.items, dns->zones.count, zone) {
            log_zone_difference(dns, zone);
        }
    }
    if (is_caught_up || dns->zones.count > HM_DNS_CLUSTER_ZONES_MAX) {
        write_zones(dns);
    } else { /* an incoming change triggers an earlier check */
        dns->zones.write_at = now + CHECK_MS;
    }
    /* Rate-limit this scan: each changed record triggers it, and other nodes may change
     * thousands. */
    size_t scanned_count = dns->zones.count + hm_dns_record_count(hm_module_records(dns->ctx),
                                                                  HM_DNS_SCOPE_NAMED, NULL);
    if (!dns->zone_settings_sync->write) {
        dns->zone_settings_sync->next_check_at = now + scanned_count / ITEMS_PER_REST_MS;
    }
}

/* Returns the time of the next scan. Only one write is in flight at a time. */
static hm_ms writing_deadline(const struct hm_dns *dns)
{
    hm_ms at = hm_max(dns->zones.write_at, dns->zone_settings_sync->next_check_at);
    return dns->complete && !dns->zone_settings_sync->write ? at : HM_NEVER;
}

/* Handles the result of the write for one zone. Returns true if the zone still differs, so that
 * another write may be needed. */
static bool handle_zone_result(struct hm_dns *dns, struct hm_dns_configured_zone *zone,
                               const struct hm_reply *answer)
{
    bool again = false;
    zone->in_write = false;
    zone->refused = answer->status != HM_OK && answer->status != HM_CONFLICT;
    if (answer->status == HM_OK && answer->index) {
        again = zone->agreement == HM_DNS_ZONE_DIFFERS;
        zone->commits = false;
        zone->write_at = again ? 0 : hm_module_now(dns->ctx) + ARRIVAL_MS;
        hm_module_log(dns->ctx, HM_LOG_INFO, "zone committed", "zone=%s index=%llu", zone->name,
                      (unsigned long long)answer->index);
    } else if (zone->refused) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "zone not committed",
                      "zone=%s status=%s reason=\"%.*s\"", zone->name,
                      hm_status_name(answer->status), HM_TEXT(answer->reason));
    }
    return again;
}

/* Handles the result of a write. On HM_CONFLICT, another node's change will arrive soon. */
static bool handle_reply(struct hm_dns *dns, uint64_t write, const struct hm_reply *answer)
{
    struct hm_module_ctx *ctx = dns->ctx;
    bool again = false;
    if (write != dns->zone_settings_sync->write) {
        return false;
    }
    dns->zone_settings_sync->write = 0;
    dns->zone_settings_sync->written_index =
        hm_max(dns->zone_settings_sync->written_index, answer->index);
    dns->zones.write_at = 0;
    if (answer->index > hm_module_index(ctx)) { /* the changed records have not arrived yet */
        dns->zone_settings_sync->names_at = hm_module_now(ctx) + HM_DNS_WRITE_AGAIN_MS;
    }
    HM_EACH(dns->zones.items, dns->zones.count, zone) {
        again = (zone->in_write && handle_zone_result(dns, zone, answer)) || again;
    }
    if (again) {
        hm_dns_catalog_sync_zones(dns, false);
    }
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_zone_settings_sync = {
    .keeps = HM_DNS_STATE(zone_settings_sync),
    .written = handle_reply,
    .tick = write_what_is_due,
    .deadline = writing_deadline,
};
