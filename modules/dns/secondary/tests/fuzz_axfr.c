/* Fuzzes the client side of zone transfers. The input is a sequence of response messages with
 * length prefixes, as over TCP. Covers `hivemind dns import`, and a secondary zone that is updated,
 * stored, reloaded and queried. */
#include "core/base/assert.h"
#include "dns_processor/dnssec/signed_answer.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/records/zone_content.h"
#include "modules/dns/secondary/axfr_client.h"
#include "modules/dns/secondary/received_zone.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void take_record(void *context, const struct hm_dns_file_record *record,
                        struct hm_conf_errors *errors)
{
    struct hm_buf again = {0};
    hm_buf_append(&again, record->rdata.data, record->rdata.size);
    HM_ASSERT(hm_dns_static_check(record->type, again.data, again.size));
    HM_ASSERT(hm_bytes_equal(hm_buf_view(&again), record->rdata));
    hm_buf_fini(&again);
    hm_dns_content_add_record(context, record, errors);
}

/* Feeds messages to the reader until the transfer is complete. */
static void read_messages(struct hm_dns_axfr *axfr, const uint8_t *data, size_t size,
                          struct hm_conf_errors *errors)
{
    uint8_t question[HM_DNS_AXFR_QUERY_MAX];
    (void)hm_dns_axfr_query(axfr, 1, question);
    while (size >= 2 && !axfr->done) {
        size_t next = hm_min(hm_dns_get16(data), size - 2);
        uint8_t *message = malloc(next + 1); /* exact size, so that overreads are detected */
        memcpy(message, data + 2, next);
        message = realloc(message, next ? next : 1);
        bool ok = hm_dns_axfr_read(axfr, message, next, 1, errors);
        free(message);
        if (!ok) {
            HM_ASSERT(errors->count > 0);
            break;
        }
        data += 2 + next;
        size -= 2 + next;
    }
}

/* ---- secondary zones ---- */

struct taking {
    struct hm_dns_axfr axfr;
    struct hm_dns_received_zone received;
};

static void take_received(void *context, const struct hm_dns_file_record *record,
                          struct hm_conf_errors *errors)
{
    struct taking *taking = context;
    (void)errors;
    hm_dns_received_zone_add(&taking->received, &record->name, record->type, record->ttl,
                             record->rdata, taking->axfr.removes);
}

/* Queries every name of the zone snapshot, and a name below it, for several types. */
static void query_image(const struct hm_dns_image *image)
{
    struct hm_nsec3_hashes hashes = {0};
    static const uint16_t types[] = {HM_DNS_A, HM_DNS_DS, HM_DNS_SOA, HM_DNS_ANY, HM_DNS_CNAME};
    struct hm_bytes at = {0};
    for (const struct hm_dns_image_name *name; (name = hm_dns_image_next(image, at));
         at = name->name) {
        for (size_t i = 0; i < 4 * sizeof types / sizeof *types; i++) {
            struct hm_dns_query query = {.type = types[i / 4], .dnssec_ok = i & 1};
            uint8_t packet[HM_DNS_HEADER_SIZE + HM_DNS_NAME_MAX + 4] = {0};
            uint8_t out[HM_DNS_UDP_MAX];
            struct hm_dns_reply reply;
            query.name.size = (uint8_t)name->name.size;
            memcpy(query.name.wire, name->name.data, name->name.size);
            if ((i & 2) && name->name.size < HM_DNS_NAME_MAX - 2) {
                struct hm_dns_name below;
                enum hm_status status =
                    hm_dns_name_prepend(hm_bytes_of_text("x"), &query.name, &below);
                HM_ASSERT(status == HM_OK);
                query.name = below;
            }
            memcpy(packet + HM_DNS_HEADER_SIZE, query.name.wire, query.name.size);
            query.question_size = (uint16_t)(query.name.size + 4);
            hm_dns_reply_begin(&reply, out, sizeof out, (struct hm_bytes){packet, sizeof packet},
                               &query);
            (void)hm_dnssec_answer(&reply, &query, image, 0, &hashes, NULL);
        }
    }
}

static struct hm_dns_image *take_zone(enum hm_dns_axfr_kind kind, const struct hm_dns_image *before,
                                      const uint8_t *data, size_t size)
{
    struct taking taking = {.axfr = {.server = "peer", .deliver = take_received, .kind = kind}};
    struct hm_conf_errors errors = {0};
    struct hm_dns_image *image = NULL;
    const char *why = NULL;
    uint32_t ttl;
    enum hm_status status = hm_dns_name_parse("a", &taking.axfr.zone);
    HM_ASSERT(status == HM_OK);
    taking.axfr.context = &taking;
    taking.received.zone = taking.axfr.zone;
    if (before) {
        taking.axfr.soa = hm_dns_image_soa(before, &ttl);
    }
    read_messages(&taking.axfr, data, size, &errors);
    if (errors.count == 0) {
        image =
            hm_dns_received_zone_image(&taking.received, taking.axfr.changes ? before : NULL, &why);
        HM_ASSERT((image == NULL) == (why != NULL));
    }
    hm_dns_received_zone_fini(&taking.received);
    hm_conf_errors_fini(&errors);
    return image;
}

/* Checks that the zone is unchanged after it is serialized and read back. */
static void write_and_read(const struct hm_dns_image *image)
{
    struct hm_buf bytes = {0};
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *before, *after;
    hm_dns_image_write(image, &bytes);
    struct hm_dns_image *again = hm_dns_image_read(hm_dns_image_apex(image), hm_buf_view(&bytes));
    HM_ASSERT(again);
    hm_dns_image_walk_begin(&walk, image, again);
    HM_ASSERT(!hm_dns_image_walk_next(&walk, &before, &after));
    hm_dns_image_release(again);
    hm_buf_fini(&bytes);
}

/* Reads the messages as a full transfer, and then again as an incremental transfer. */
static void take_twice(const uint8_t *data, size_t size)
{
    size_t first = size ? hm_min(size, (size_t)data[size - 1] << 2) : 0;
    struct hm_dns_image *full_image = take_zone(HM_DNS_AXFR_FULL, NULL, data, size);
    if (!full_image) {
        return;
    }
    struct hm_dns_image *changed =
        take_zone(HM_DNS_AXFR_CHANGES, full_image, data + first, size - first);
    query_image(full_image);
    write_and_read(full_image);
    if (changed) {
        query_image(changed);
    }
    hm_dns_image_release(changed);
    hm_dns_image_release(full_image);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_dns_content content = {0};
    struct hm_dns_axfr axfr = {.server = "peer", .context = &content, .deliver = take_record};
    struct hm_conf_errors errors = {0};
    enum hm_status status = hm_dns_name_parse("a", &axfr.zone);
    HM_ASSERT(status == HM_OK);
    content.zone = axfr.zone;
    read_messages(&axfr, data, size, &errors);
    hm_dns_content_finish(&content, &errors);
    hm_conf_errors_fini(&errors);
    hm_dns_content_fini(&content);
    take_twice(data, size);
    return 0;
}
