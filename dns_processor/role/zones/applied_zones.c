/* Makes a start apply the edits of zones, as a reload does. Keeps the hashes of each zone's applied
 * values (applied_values.h) in a file of the data directory. */
#include "core/base/hash.h"
#include "dns_processor/role/subsystems.h"

#define APPLIED_FILE "zones"

/* Raise the version when a release encodes an unchanged configuration differently. Otherwise the
 * upgrade would look like an edit. */
static constexpr uint8_t FILE_VERSION = 1;
/* Encoding the file takes time in proportion to the number of zones. */
static constexpr size_t ZONES_PER_REST_MS = 100;

struct hm_dns_applied_zones {
    uint64_t saved_hash; /* hash of the file's content */
    hm_ms next_save_at;
};

static enum hm_status load_hashes(struct hm_dns *dns, struct hm_buf *)
{
    struct hm_bytes content = hm_module_load_file(dns->ctx, APPLIED_FILE);
    struct hm_reader in = hm_reader_of(content);
    dns->applied_zones->saved_hash = hm_hash(0, content);
    bool is_known_version = hm_get_u8(&in) == FILE_VERSION;
    while (is_known_version && !in.bad && hm_reader_left(&in) > 0) {
        struct hm_dns_configured_zone *zone =
            hm_dns_zones_find(&dns->zones, hm_wire_get_bytes(&in));
        struct hm_dns_applied_values applied = hm_dns_applied_read(&in);
        if (zone) {
            hm_dns_applied_fini(&zone->applied);
            zone->applied = applied;
        } else {
            hm_dns_applied_fini(&applied);
        }
    }
    return HM_OK;
}

static void save_hashes(struct hm_dns *dns, hm_ms now)
{
    HM_LOCAL(hm_buf, content);
    hm_put_u8(&content, FILE_VERSION);
    HM_EACH(dns->zones.items, dns->zones.count, zone) {
        hm_wire_put_bytes(&content, hm_bytes_of_text(zone->name));
        hm_dns_applied_write(&zone->applied, &content);
    }
    uint64_t hash = hm_hash(0, hm_buf_view(&content));
    if (hash != dns->applied_zones->saved_hash) {
        hm_module_save_file(dns->ctx, APPLIED_FILE, hm_buf_view(&content));
    }
    dns->applied_zones->saved_hash = hash;
    dns->applied_zones->next_save_at = now + dns->zones.count / ZONES_PER_REST_MS;
    dns->zones.has_unsaved_hashes = false;
}

static hm_ms find_deadline(const struct hm_dns *dns)
{
    return dns->zones.has_unsaved_hashes ? dns->applied_zones->next_save_at : HM_NEVER;
}

const struct hm_dns_subsystem hm_dns_subsystem_applied_zones = {
    .keeps = HM_DNS_STATE(applied_zones),
    .start = load_hashes,
    .tick = save_hashes,
    .deadline = find_deadline,
};
