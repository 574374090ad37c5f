#include "modules/dns/secondary/zone_refresh.h"

#include "modules/dns/secondary/axfr_over_tcp.h"
#include "modules/dns/secondary/received_zone.h"

#define SILENCE_MS 10000u
/* Shorter idle timeout for the remaining primaries once one has confirmed the serial. A primary
 * that is down could otherwise delay many zones. */
#define FURTHER_SILENCE_MS 2000u

/* One query to one primary server. */
struct exchange {
    struct hm_dns_axfr axfr;
    struct hm_dns_received_zone received;
};

static void handle_record(void *context, const struct hm_dns_file_record *record,
                          struct hm_conf_errors *)
{
    struct exchange *exchange = context;
    hm_dns_received_zone_add(&exchange->received, &record->name, record->type, record->ttl,
                             record->rdata, exchange->axfr.removes);
}

/* Queries the current primary. If there is no valid response, appends the reason to `why` and
 * returns false. */
static bool query_primary(struct hm_dns_refresh *refresh, enum hm_dns_axfr_kind kind,
                          struct exchange *exchange)
{
    const struct hm_addr *server = &refresh->primaries.addresses[refresh->requested];
    HM_LOCAL(hm_conf_errors, errors);
    char text[HM_ADDR_TEXT_BYTES];
    uint32_t ttl;
    *exchange = (struct exchange){
        .axfr = {.zone = refresh->zone,
                 .server = hm_addr_format(server, text),
                 .context = exchange,
                 .deliver = handle_record,
                 .kind = kind,
                 .keeps_signed_case = true,
                 .is_signed = refresh->primaries.key.size > 0},
        .received = {.zone = refresh->zone},
    };
    if (kind == HM_DNS_AXFR_CHANGES) {
        exchange->axfr.soa = hm_dns_image_soa(refresh->image, &ttl);
    }
    if (exchange->axfr.is_signed) {
        hm_dns_tsig_start(&exchange->axfr.tsig, &refresh->key);
    }
    const struct hm_addr *from = &refresh->from[refresh->requested];
    bool is_further = kind == HM_DNS_AXFR_SOA && refresh->result == HM_DNS_REFRESH_SAME;
    hm_dns_transfer_fetch(&exchange->axfr, server, from->family ? from : NULL,
                          is_further ? FURTHER_SILENCE_MS : SILENCE_MS, refresh->stop_fd, &errors);
    if (exchange->axfr.is_signed) {
        hm_dns_tsig_end(&exchange->axfr.tsig);
    }
    if (errors.count) {
        hm_buf_printf(&refresh->why, "%s%s: %s", refresh->why.size ? "; " : "", text,
                      errors.items[0].text);
    }
    return errors.count == 0;
}

/* Transfers the zone with a query of this kind. */
static bool transfer_zone(struct hm_dns_refresh *refresh, enum hm_dns_axfr_kind kind)
{
    struct exchange exchange;
    struct hm_dns_image *image = NULL;
    const char *why = NULL;
    if (query_primary(refresh, kind, &exchange)) {
        bool changes = exchange.axfr.changes;
        image =
            hm_dns_received_zone_image(&exchange.received, changes ? refresh->image : NULL, &why);
        refresh->result = changes ? HM_DNS_REFRESH_CHANGES : HM_DNS_REFRESH_FULL;
    }
    if (why) {
        hm_buf_printf(&refresh->why, "%s%s", refresh->why.size ? "; " : "", why);
    }
    hm_dns_received_zone_fini(&exchange.received);
    if (image) {
        hm_dns_image_release(refresh->image);
        refresh->image = image;
    }
    return image != NULL;
}

/* Returns true if the primary's serial is newer than the local serial (RFC 1982). An older
 * serial does not count as a successful refresh, so the zone expires unless another primary is
 * up to date. After expiry, any serial is accepted. */
static bool is_newer(struct hm_dns_refresh *refresh, uint32_t serial)
{
    uint32_t own = hm_dns_image_serial(refresh->image);
    if (refresh->requested == refresh->first) {
        refresh->has_first_responded = true;
    }
    if (hm_dns_serial_before(own, serial)) {
        refresh->has_newer_serial = true;
        return true;
    }
    if (serial == own) {
        refresh->result = HM_DNS_REFRESH_SAME;
    } else {
        refresh->is_earlier = true;
        hm_buf_printf(&refresh->why,
                      "%s%s: the primary's serial %u is lower than the local serial %u, so its "
                      "zone is ignored until the local copy expires. To transfer it now, run "
                      "`hivemind dns transfer %s`",
                      refresh->why.size ? "; " : "",
                      HM_ADDR_TEXT(&refresh->primaries.addresses[refresh->requested]), serial, own,
                      HM_DNS_NAME_TEXT(&refresh->zone));
    }
    return false;
}

/* Transfers the zone from one primary if it has a newer version. */
static bool refresh_from_primary(struct hm_dns_refresh *refresh)
{
    struct exchange exchange;
    bool newer = true;
    if (refresh->image) {
        newer = query_primary(refresh, HM_DNS_AXFR_SOA, &exchange) &&
                is_newer(refresh, hm_dns_soa_serial(exchange.received.soa));
        hm_dns_received_zone_fini(&exchange.received);
    }
    /* Fall back to AXFR if IXFR fails. */
    return newer && ((refresh->image && transfer_zone(refresh, HM_DNS_AXFR_CHANGES)) ||
                     transfer_zone(refresh, HM_DNS_AXFR_FULL));
}

void hm_dns_refresh_run(struct hm_dns_refresh *refresh)
{
    size_t count = refresh->primaries.count;
    size_t same = count;
    refresh->result = HM_DNS_REFRESH_FAILED;
    for (size_t i = 0; i < count; i++) {
        refresh->requested = (refresh->first + i) % count;
        if (refresh_from_primary(refresh)) {
            return;
        }
        if (same == count && refresh->result == HM_DNS_REFRESH_SAME) {
            same = refresh->requested;
        }
    }
    /* A failed transfer may have overwritten `result`. */
    if (same < count) {
        refresh->result = HM_DNS_REFRESH_SAME;
        refresh->requested = same;
    } else {
        refresh->result = HM_DNS_REFRESH_FAILED;
    }
}

void hm_dns_refresh_free(struct hm_dns_refresh *refresh)
{
    hm_dns_image_release(refresh->image);
    hm_buf_fini(&refresh->why);
    hm_wipe(refresh, sizeof *refresh);
    hm_free(refresh);
}
