/* Handles `hivemind dns export` on a DNS node: sends the committed zone one page at a time. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "modules/dns/secondary/secondary_zones.h"

#include <hivemind/codec.h>

#define PAGE_BYTES (256u << 10)

static void put_record(const struct hm_dns_image_name *at, uint16_t type, uint32_t ttl,
                       struct hm_bytes rdata, struct hm_buf *out)
{
    hm_wire_put_bytes(out, at->name);
    hm_put_varint(out, type);
    hm_put_varint(out, ttl);
    hm_wire_put_bytes(out, rdata);
}

/* Encodes one page of the records that follow the name `after`. If `after` is empty, the page
 * starts with the SOA record. */
static void put_page(const struct hm_dns_image *image, struct hm_bytes after, struct hm_buf *out)
{
    const struct hm_dns_image_name *at = hm_dns_image_next(image, after);
    hm_put_u8(out, 0);
    hm_put_u32(out, hm_dns_image_serial(image));
    if (after.size == 0) {
        struct hm_dns_image_name apex = {.name = hm_dns_name_bytes(hm_dns_image_apex(image))};
        uint32_t ttl;
        struct hm_bytes soa = hm_dns_image_soa(image, &ttl);
        put_record(&apex, HM_DNS_SOA, ttl, soa, out);
    }
    for (; at && out->size < PAGE_BYTES; at = hm_dns_image_next(image, at->name)) {
        HM_EACH(at->sets, at->set_count, set) {
            for (uint32_t j = 0; j < set->count; j++) {
                put_record(at, set->type, set->ttl, set->rdata[j], out);
            }
        }
    }
    out->data[0] = at != NULL;
}

/* Replies with a page of the zone. Returns false while the zone is still being built. */
static bool reply_with_zone(struct hm_dns *dns, const struct hm_role_request *request, hm_ms until)
{
    struct hm_reader in = hm_reader_of(request->body);
    struct hm_dns_name apex = hm_dns_get_name(&in);
    struct hm_dns_name after = hm_dns_get_name(&in);
    HM_LOCAL(hm_buf, body);
    struct hm_reply reply = {.status = HM_BAD_BYTES,
                             .reason = hm_bytes_of_text("malformed zone request")};
    if (hm_wire_is_read(&in) && apex.size) {
        struct hm_dns_image *image = NULL;
        if (hm_dns_committed_image(dns, &apex, &image) == HM_BUSY) {
            return hm_module_now(dns->ctx) >= until; /* give up once the request has timed out */
        }
        /* An expired secondary zone may be the only remaining copy of the data. */
        if (!image) {
            image = hm_dns_secondary_last(dns, &apex);
        }
        reply.status = image ? HM_OK : HM_NOT_FOUND;
        reply.reason =
            hm_bytes_of_text(image ? ""
                                   : "this DNS node does not serve the zone. Run the command on a "
                                     "node that does; `hivemind dns zones` lists them");
        if (image) {
            put_page(image, hm_dns_name_bytes(&after), &body);
        }
        hm_dns_image_release(image);
    }
    reply.body = hm_buf_view(&body);
    hm_module_reply(dns->ctx, request->token, &reply);
    return true;
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    if (!dns->complete || request->number != HM_DNS_REQUEST_EXPORT) {
        return false;
    }
    hm_dns_defer_reply(dns, request, hm_module_now(dns->ctx) + HM_MODULE_REQUEST_TIMEOUT_MS_MAX,
                       reply_with_zone);
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_export_requests = {
    .requested = handle_request,
};
