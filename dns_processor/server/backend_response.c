#include "dns_processor/server/backend_response.h"

#define TTL_MAX 0x7fffffffu /* largest valid TTL (RFC 2181, section 8) */

/* Returns true if `wire` is exactly one uncompressed name, and stores it in lower case. */
static bool read_name(struct hm_bytes wire, struct hm_dns_name *out)
{
    return wire.size > 0 && hm_dns_packet_name(wire, 0, out) == wire.size;
}

static bool is_data_type(uint16_t type)
{
    return type != 0 && type != HM_DNS_OPT && !hm_dns_type_is_meta(type);
}

static uint16_t *count_of(struct hm_dns_reply *reply, enum hm_dns_section section)
{
    switch (section) {
    case HM_DNS_SECTION_ANSWER:
        return &reply->answer_count;
    case HM_DNS_SECTION_AUTHORITY:
        return &reply->authority_count;
    default:
        return &reply->additional_count;
    }
}

/* Appends a whole record, or nothing if it does not fit. */
static bool put_record(struct hm_dns_reply *reply, struct hm_bytes owner,
                       const struct hm_dns_backend_record *record, struct hm_bytes data)
{
    uint8_t head[HM_DNS_RR_FIXED];
    if (reply->limit - reply->size < owner.size + sizeof head + data.size) {
        return false;
    }
    (void)hm_dns_put_head(head, record->type, record->ttl_s, data.size);
    return hm_dns_reply_put(reply, owner.data, owner.size) &&
           hm_dns_reply_put(reply, head, sizeof head) &&
           (data.size == 0 || hm_dns_reply_put(reply, data.data, data.size));
}

/* Returns the reason why a record is invalid, or NULL. For a valid record, stores the owner name,
 * and the target if the record is a CNAME. */
static const char *find_fault(const struct hm_dns_backend_response *response,
                              enum hm_dns_section section,
                              const struct hm_dns_backend_record *record, struct hm_dns_name *owner,
                              struct hm_dns_name *target)
{
    if (section < response->section || section > HM_DNS_SECTION_ADDITIONAL) {
        return "a record's section is unknown or out of order";
    }
    if (!is_data_type(record->type)) {
        return "a record's type is 0, OPT or a query type";
    }
    if (record->ttl_s > TTL_MAX) {
        return "a record's TTL is above 2147483647";
    }
    if (record->data.size > UINT16_MAX) {
        return "a record's data is longer than 65535 bytes";
    }
    if (!read_name(record->owner.size ? record->owner : response->lookup.name, owner)) {
        return "a record's owner is not an uncompressed name in wire format";
    }
    if (record->type == HM_DNS_CNAME && !read_name(record->data, target)) {
        return "a CNAME target is not an uncompressed name in wire format";
    }
    return NULL;
}

static bool add_record(struct hm_dns_lookup *lookup, enum hm_dns_section section,
                       const struct hm_dns_backend_record *record)
{
    struct hm_dns_backend_response *response = (struct hm_dns_backend_response *)lookup;
    struct hm_dns_reply *reply = response->reply;
    struct hm_dns_name owner, target;
    bool is_alias = record->type == HM_DNS_CNAME;
    if (!response->fault) {
        response->fault = find_fault(response, section, record, &owner, &target);
    }
    if (response->fault || response->is_full) {
        return false;
    }
    if (section == HM_DNS_SECTION_ADDITIONAL && response->section != section) {
        response->additional_at = reply->size;
    }
    response->section = section;

    uint8_t pointer[2];
    hm_dns_put16(pointer, (uint16_t)(HM_DNS_POINTER | response->name_at));
    bool is_at_name = hm_bytes_equal(hm_dns_name_bytes(&owner), lookup->name);
    bool is_first = reply->size == response->before.size;
    struct hm_bytes data = is_alias ? hm_dns_name_bytes(&target) : record->data;
    response->is_full = !put_record(
        reply, is_at_name ? (struct hm_bytes){pointer, sizeof pointer} : hm_dns_name_bytes(&owner),
        record, data);
    if (response->is_full) {
        return false;
    }
    ++*count_of(reply, section);
    bool is_only_alias = is_first && is_alias && is_at_name && section == HM_DNS_SECTION_ANSWER;
    response->alias_target_at = is_only_alias ? reply->size - data.size : 0;
    return true;
}

void hm_dns_backend_response_begin(struct hm_dns_backend_response *response,
                                   struct hm_dns_reply *reply, const struct hm_dns_query *query,
                                   const struct hm_dns_exchange *exchange, bool is_in_zone)
{
    *response = (struct hm_dns_backend_response){
        .lookup = {exchange, hm_dns_name_bytes(&query->name), query->type, is_in_zone, add_record},
        .reply = reply,
        .before = *reply,
        .name_at = query->name_at,
    };
}

enum hm_dns_lookup_result hm_dns_backend_response_end(struct hm_dns_backend_response *response,
                                                      const struct hm_dns_query *query,
                                                      enum hm_dns_lookup_result result)
{
    struct hm_dns_reply *reply = response->reply;
    bool is_referral = result == HM_DNS_LOOKUP_REFERRAL;
    if (result > HM_DNS_LOOKUP_FAILURE) {
        response->fault = "the lookup hook returned an unknown result";
    }
    if (response->fault) {
        result = HM_DNS_LOOKUP_FAILURE;
    }
    if (result == HM_DNS_LOOKUP_PASS || result == HM_DNS_LOOKUP_PASS_TYPE ||
        result == HM_DNS_LOOKUP_FAILURE) {
        *reply = response->before;
        return result;
    }
    if (!response->is_full) {
        return result;
    }
    bool lacks_additional = response->section == HM_DNS_SECTION_ADDITIONAL;
    if (!response->lookup.exchange->tcp && (!lacks_additional || is_referral)) {
        hm_dns_reply_truncate(reply, query);
    } else if (lacks_additional) {
        reply->size = response->additional_at;
        reply->additional_count = 0;
    }
    return result;
}
