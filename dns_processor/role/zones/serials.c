/* Serials of zones. The serial is a count of events, which is the same for all zones, plus a base
 * of the zone. The base is committed when images of the zone are first needed, so that the serial
 * starts at Unix time. `hivemind dns serial` raises it above serials that secondaries know from a
 * previous server. A restore or a recreated zone can lower the serial, so the serial is also raised
 * when a secondary reports a higher one. */
#include "dns_processor/role/zones/serials.h"

#include "core/base/memory.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/settings/zone_settings.h"

#include <time.h>

/* A serial that a secondary has, and that the zone's serial must exceed. */
struct higher_serial {
    char *zone;
    uint32_t serial;
};

struct hm_dns_serials {
    struct higher_serial *higher;
    size_t higher_count;
    uint64_t write;      /* the pending write of a zone's base; 0: none */
    hm_ms next_check_at; /* next time to check whether a zone needs a base */
};

/* Commits a base for which the zone has `serial` after this write, which itself increases the
 * count. Fails if the base was changed meanwhile. `question`: the command that gets the result;
 * NULL: none. */
static void write_serial(struct hm_dns *dns, const char *zone, uint32_t serial,
                         const struct hm_role_request *request, hm_ms until)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    HM_LOCAL(hm_arena, arena);
    struct hm_module_write write = hm_dns_write_new(&arena, 2);
    HM_LOCAL(hm_buf, value);
    struct hm_bytes key = hm_dns_zone_key(&arena, zone, hm_bytes_of_text(HM_DNS_OPTION_SERIAL));
    hm_put_u32(&value, serial - dns->serial - 1);
    hm_dns_write_if_same(&write, records, HM_DNS_SCOPE_OPTIONS, key);
    hm_dns_write_if_same(&write, records, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone));
    hm_dns_write_change(&write, HM_DNS_SCOPE_OPTIONS, key, true, hm_buf_view(&value));
    if (request) {
        static const struct hm_dns_write_reply then = {
            .conflict = "the zone was changed concurrently: try again",
            .check = "check the serial with `hivemind dns query ZONE SOA`"};
        hm_dns_reply_when_written(dns, request, &write, until, &then);
    } else {
        dns->serials->write = hm_module_write(dns->ctx, &write, until);
    }
}

/* --- Bases of zones --------------------------------------------------------------------------- */

static uint32_t serial_of(const struct hm_dns *dns, const char *zone)
{
    return dns->serial + hm_dns_serial_base(hm_module_records(dns->ctx), zone);
}

bool hm_dns_serials_is_started(const struct hm_dns *dns, const char *zone)
{
    const struct hm_dns_configured_zone *configured =
        hm_dns_zones_find(&dns->zones, hm_bytes_of_text(zone));
    return dns->complete && configured && configured->sources != HM_DNS_SOURCES_SECONDARY &&
           hm_dns_zone_option(hm_module_records(dns->ctx), zone, HM_DNS_OPTION_SERIAL, NULL);
}

void hm_dns_serials_overtake(struct hm_dns *dns, const char *zone, uint32_t serial)
{
    struct hm_dns_serials *serials = dns->serials;
    if (!hm_dns_serial_before(serial_of(dns, zone), serial)) {
        return;
    }
    hm_module_log(dns->ctx, HM_LOG_INFO, "raising the serial",
                  "zone=%s serial=%u secondary_serial=%u", zone, serial_of(dns, zone), serial);
    HM_APPEND(serials->higher, serials->higher_count) =
        (struct higher_serial){hm_copy_text(zone), serial};
    serials->next_check_at = 0;
    hm_module_wake(dns->ctx, hm_module_now(dns->ctx));
}

/* Starts the write for one zone whose serial is not yet above the serial of a secondary. */
static void overtake_secondaries(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_serials *serials = dns->serials;
    while (serials->higher_count > 0) {
        struct higher_serial *last = &serials->higher[serials->higher_count - 1];
        if (hm_dns_serials_is_started(dns, last->zone) &&
            !hm_dns_serial_before(last->serial, serial_of(dns, last->zone))) {
            serials->next_check_at = now + HM_DNS_WRITE_AGAIN_MS;
            write_serial(dns, last->zone, last->serial + 1, NULL, HM_NEVER);
            return;
        }
        hm_free(last->zone);
        serials->higher_count--;
    }
}

/* Commits a base for zones that need images for the first time, so that their serials start at
 * the Unix time. A node with a skewed clock does not write, because a serial cannot be lowered
 * again. */
static void commit_serial_bases(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_serials *serials = dns->serials;
    const struct hm_records *records = hm_module_records(dns->ctx);
    serials->next_check_at = HM_NEVER;
    overtake_secondaries(dns, now);
    for (size_t i = 0; i < dns->zones.count && !serials->write; i++) {
        const struct hm_dns_configured_zone *zone = &dns->zones.items[i];
        if (hm_dns_zone_option(records, zone->name, HM_DNS_OPTION_SERIAL, NULL) ||
            !hm_dns_committed_is_needed(dns, zone)) {
            continue;
        }
        serials->next_check_at = now + HM_DNS_WRITE_AGAIN_MS;
        if (hm_clock_compare(&dns->clock, dns->ctx) >= HM_CLOCK_UNDECIDED) {
            write_serial(dns, zone->name, (uint32_t)time(NULL), NULL, HM_NEVER);
        }
    }
}

static hm_ms check_deadline(const struct hm_dns *dns)
{
    return dns->complete && !dns->serials->write ? dns->serials->next_check_at : HM_NEVER;
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (hm_dns_change_in_scope(note, HM_DNS_SCOPE_ZONES) ||
        hm_dns_change_in_scope(note, HM_DNS_SCOPE_OPTIONS)) {
        dns->serials->next_check_at = 0;
    }
}

/* --- `hivemind dns serial` -------------------------------------------------------------------- */

static void raise_serial(struct hm_dns *dns, const struct hm_role_request *request,
                         const struct hm_dns_serial_request *parameters)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    HM_LOCAL(hm_arena, arena);
    const char *name = hm_dns_copy_text(&arena, parameters->zone);
    struct hm_bytes words;
    enum hm_dns_sources sources;
    bool has_base = hm_dns_zone_option(records, name, HM_DNS_OPTION_SERIAL, NULL);
    uint32_t present = serial_of(dns, name);
    if (!hm_dns_record_find(records, HM_DNS_SCOPE_ZONES, parameters->zone)) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                     "zone %.255s does not exist. Run `hivemind dns zones` to list the zones",
                     name);
    } else if (!parameters->imported &&
               hm_dns_zone_option(records, name, HM_DNS_OPTION_SOURCES, &words) &&
               hm_dns_sources_read(words, &sources) && sources == HM_DNS_SOURCES_SECONDARY) {
        hm_dns_reply(dns, request->token, HM_DENIED,
                     "%.255s is a secondary zone: raise the serial on its primary server", name);
    } else if (parameters->imported && has_base &&
               !hm_dns_serial_before(present, parameters->serial)) {
        hm_module_reply(dns->ctx, request->token, &(struct hm_reply){.status = HM_OK});
    } else if (!parameters->imported && !hm_dns_serial_before(present + 1, parameters->serial)) {
        hm_dns_reply(dns, request->token, HM_BAD_ARGUMENT,
                     "the serial of %.255s is %u, and secondaries would not treat %u as newer (RFC "
                     "1982). Use a serial from %u to %u",
                     name, present, parameters->serial, present + 2, present + INT32_MAX);
    } else {
        write_serial(dns, name, parameters->serial, request,
                     hm_dns_reply_until(dns, request, parameters->timeout_ms));
    }
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dns_serial_request parameters;
    if (request->number != HM_DNS_REQUEST_SERIAL || !dns->complete ||
        !hm_dns_serial_request_read(request->body, NULL, &parameters)) {
        return false;
    }
    raise_serial(dns, request, &parameters);
    return true;
}

/* ---- role hooks ---- */

static bool handle_reply(struct hm_dns *dns, uint64_t write, const struct hm_reply *)
{
    bool is_ours = write == dns->serials->write;
    if (is_ours) {
        dns->serials->write = 0;
    }
    return is_ours;
}

static void schedule_check(struct hm_dns *dns)
{
    dns->serials->next_check_at = 0;
}

static void end_serials(struct hm_dns *dns)
{
    HM_FREE_ALL(dns->serials->higher, dns->serials->higher_count, higher, hm_free(higher->zone));
}

const struct hm_dns_subsystem hm_dns_subsystem_serials = {
    .keeps = HM_DNS_STATE(serials),
    .configured = schedule_check,
    .changed = on_change,
    .requested = handle_request,
    .written = handle_reply,
    .tick = commit_serial_bases,
    .deadline = check_deadline,
    .fini = end_serials,
};
