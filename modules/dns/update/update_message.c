#include "modules/dns/update/update_message.h"

#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/record_validation.h"
#include "dns_processor/records/static_records.h"

#define RECORD_MIN                                                                \
    (1u + HM_DNS_RR_FIXED) /* size of the smallest record, whose name is the root \
                            */

/* Decodes the next record. Returns false if it is malformed. */
static bool read_record(struct hm_dns_decoder *decoder, struct hm_arena *arena,
                        struct hm_dns_update_record *out)
{
    struct hm_dns_record_head head;
    HM_LOCAL(hm_buf, rdata);
    if (!hm_ldns_read(decoder, &head, &rdata)) {
        return false;
    }
    *out = (struct hm_dns_update_record){
        .name = head.name, .type = head.type, .rr_class = head.rr_class, .ttl = head.ttl};
    if (rdata.size == 0 || head.type == HM_DNS_OPT) {
        return true;
    }
    bool is_valid = hm_dns_static_check(head.type, rdata.data, rdata.size);
    out->rdata = hm_arena_copy(arena, hm_buf_view(&rdata));
    return is_valid;
}

/* Checks the form of a prerequisite (section 3.2.4). The content of the zone is checked later. */
static bool is_valid_prerequisite(const struct hm_dns_update_record *record)
{
    bool has_data = record->rr_class == HM_DNS_CLASS_IN;
    bool is_one =
        has_data || record->rr_class == HM_DNS_CLASS_ANY || record->rr_class == HM_DNS_CLASS_NONE;
    bool type_fits =
        !hm_dns_type_is_meta(record->type) || (record->type == HM_DNS_ANY && !has_data);
    return record->ttl == 0 && is_one && type_fits && (has_data || record->rdata.size == 0);
}

/* Returns true if the record has RDATA, or its type allows empty RDATA. */
static bool has_data(const struct hm_dns_update_record *record)
{
    uint8_t none;
    return record->rdata.size > 0 || hm_dns_static_check(record->type, &none, 0);
}

/* Checks the form of a change (section 3.4.1.3). */
static bool is_valid_change(const struct hm_dns_update_record *record)
{
    switch (record->rr_class) {
    case HM_DNS_CLASS_IN:
        return !hm_dns_type_is_meta(record->type) && has_data(record) &&
               hm_dns_rdata_is_valid(record->type, record->rdata);
    case HM_DNS_CLASS_ANY:
        return record->ttl == 0 && record->rdata.size == 0 &&
               (!hm_dns_type_is_meta(record->type) || record->type == HM_DNS_ANY);
    case HM_DNS_CLASS_NONE:
        return record->ttl == 0 && !hm_dns_type_is_meta(record->type) && has_data(record);
    default:
        return false;
    }
}

static enum hm_dns_rcode read_section(struct hm_dns_decoder *decoder, size_t count,
                                      struct hm_arena *arena, const struct hm_dns_name *zone,
                                      bool (*is_valid)(const struct hm_dns_update_record *),
                                      struct hm_dns_update_record **out)
{
    if (count > (decoder->message.size - decoder->at) / RECORD_MIN) {
        return HM_DNS_FORMERR;
    }
    *out = hm_arena_alloc(arena, count, sizeof **out);
    HM_EACH(*out, count, record) {
        if (!read_record(decoder, arena, record)) {
            return HM_DNS_FORMERR;
        }
        if (hm_dns_name_labels_before(&record->name, zone) < 0) {
            return HM_DNS_NOTZONE;
        }
        if (!is_valid(record)) {
            return HM_DNS_FORMERR;
        }
    }
    return HM_DNS_NOERROR;
}

static enum hm_dns_rcode read_zone(struct hm_bytes message, size_t *at, struct hm_dns_query *query)
{
    size_t end = hm_dns_packet_name(message, HM_DNS_HEADER_SIZE, &query->name);
    if (hm_dns_get16(message.data + 4) != 1 || end == 0 || message.size - end < 4) {
        return HM_DNS_FORMERR;
    }
    query->type = hm_dns_get16(message.data + end);
    query->question_size = (uint16_t)(end + 4 - HM_DNS_HEADER_SIZE);
    *at = end + 4;
    if (query->type != HM_DNS_SOA) {
        return HM_DNS_FORMERR;
    }
    if (hm_dns_get16(message.data + end + 2) != HM_DNS_CLASS_IN) {
        return HM_DNS_NOTIMP;
    }
    return HM_DNS_NOERROR;
}

/* Parses the additional section. The answer has EDNS if the update has it. */
static enum hm_dns_rcode read_additional(struct hm_dns_decoder *decoder, struct hm_arena *arena,
                                         struct hm_dns_query *query)
{
    for (unsigned i = hm_dns_get16(decoder->message.data + 10); i > 0; i--) {
        struct hm_dns_update_record record;
        if (!read_record(decoder, arena, &record)) {
            return HM_DNS_FORMERR;
        }
        query->edns = query->edns || record.type == HM_DNS_OPT;
    }
    return decoder->at == decoder->message.size ? HM_DNS_NOERROR : HM_DNS_FORMERR;
}

enum hm_dns_rcode hm_dns_update_read(struct hm_bytes message, struct hm_arena *arena,
                                     struct hm_dns_update *out)
{
    struct hm_dns_decoder decoder = {.message = message};
    *out = (struct hm_dns_update){.query = {.name_at = HM_DNS_HEADER_SIZE}};
    out->prerequisite_count = hm_dns_get16(message.data + 6);
    out->change_count = hm_dns_get16(message.data + 8);
    enum hm_dns_rcode rcode = read_zone(message, &decoder.at, &out->query);
    if (rcode == HM_DNS_NOERROR) {
        rcode = read_section(&decoder, out->prerequisite_count, arena, &out->query.name,
                             is_valid_prerequisite, &out->prerequisites);
    }
    if (rcode == HM_DNS_NOERROR) {
        rcode = read_section(&decoder, out->change_count, arena, &out->query.name, is_valid_change,
                             &out->changes);
    }
    return rcode == HM_DNS_NOERROR ? read_additional(&decoder, arena, &out->query) : rcode;
}

size_t hm_dns_update_answer(struct hm_bytes message, const struct hm_dns_query *query,
                            enum hm_dns_rcode rcode, uint8_t *out)
{
    struct hm_dns_reply reply;
    hm_dns_reply_begin(&reply, out, HM_DNS_UDP_MIN, message, query);
    return hm_dns_reply_end(&reply, message, query, rcode, HM_DNS_UDP_DEFAULT);
}
