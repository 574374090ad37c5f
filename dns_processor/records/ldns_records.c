/* ldns puts no useful bound on the cost of decoding, so it never receives a whole message:
 *
 * - It follows up to 65,535 compression pointers in each name. check_names therefore visits every
 *   name in the data before ldns does.
 * - It allocates the size of the whole data for each field, which is 4 GiB for a TXT record of
 *   65,000 empty strings. Types with any number of fields are therefore copied.
 * - It does not check that the last field ends where the data ends. */
#include "dns_processor/records/ldns_records.h"

#include "dns_processor/wire/record_types.h"

#include <stdlib.h>

#define FIELDS_MAX     9u /* maximum number of RDATA fields; RRSIG has the most */
#define RDLENGTH_BYTES 2u
#define QUESTION_FIXED 4u /* type and class, after the name of a question */

/* ---- decoding ---- */

static bool is_decoded_by_ldns(uint16_t type)
{
    return hm_dns_type_find(type) &&
           ldns_rr_descriptor_maximum(ldns_rr_descript(type)) <= FIELDS_MAX;
}

/* Parses the name at offset `at`, which must not extend beyond `end`, and charges the message for
 * it. Returns the offset after the name, or 0 if the name is invalid or the limit is exceeded. */
static size_t read_name(struct hm_dns_decoder *decoder, size_t at, size_t end,
                        struct hm_dns_name *out)
{
    struct hm_bytes readable = {decoder->message.data, end};
    size_t next = hm_dns_packet_counted_name(readable, at, out, &decoder->name_bytes_read);
    return decoder->name_bytes_read <= HM_DNS_NAME_BYTES_READ_MAX ? next : 0;
}

/* Returns the size of the field that begins with `first_byte`, for the kinds of field that can
 * precede a name. Returns 0 for all other kinds. */
static size_t get_field_size(ldns_rdf_type kind, uint8_t first_byte)
{
    switch (kind) {
    case LDNS_RDF_TYPE_INT8:
    case LDNS_RDF_TYPE_ALG:
        return 1;
    case LDNS_RDF_TYPE_INT16:
    case LDNS_RDF_TYPE_TYPE:
        return 2;
    case LDNS_RDF_TYPE_INT32:
    case LDNS_RDF_TYPE_TIME:
        return 4;
    case LDNS_RDF_TYPE_STR:
        return 1U + first_byte;
    default:
        return 0;
    }
}

/* Checks every name that ldns will expand in the data between `at` and `end`. The positions come
 * from the field table of ldns, so the two cannot disagree about which fields are names. */
static bool check_names(struct hm_dns_decoder *decoder, uint16_t type, size_t at, size_t end)
{
    const ldns_rr_descriptor *fields = ldns_rr_descript(type);
    bool knows_position = true;
    for (size_t i = 0; i < ldns_rr_descriptor_maximum(fields) && at < end; i++) {
        ldns_rdf_type kind = ldns_rr_descriptor_field_type(fields, i);
        if (kind == LDNS_RDF_TYPE_DNAME) {
            struct hm_dns_name name;
            at = knows_position ? read_name(decoder, at, end, &name) : 0;
            if (at == 0) {
                return false;
            }
        } else if (knows_position) {
            size_t size = get_field_size(kind, decoder->message.data[at]);
            knows_position = size > 0;
            at += size;
        }
    }
    return true;
}

/* Decodes the data between `at` and `end`, which its length field precedes. Returns NULL if the
 * data is malformed. */
static ldns_rr *decode_fields(struct hm_dns_decoder *decoder, uint16_t type, size_t at, size_t end)
{
    if (!check_names(decoder, type, at, end)) {
        return NULL;
    }
    ldns_rr *record = ldns_rr_new();
    HM_ASSERT(record != NULL);
    ldns_rr_set_type(record, type);
    size_t position = at - RDLENGTH_BYTES;
    ldns_status status = ldns_wire2rdf(record, decoder->message.data, end, &position);
    HM_ASSERT(status != LDNS_STATUS_MEM_ERR);
    if (status != LDNS_STATUS_OK || position != end) {
        ldns_rr_free(record);
        return NULL;
    }
    return record;
}

bool hm_ldns_seek_answers(struct hm_bytes message, struct hm_dns_decoder *out)
{
    size_t at = HM_DNS_HEADER_SIZE;
    if (message.size < at) {
        return false;
    }
    for (unsigned left = hm_dns_get16(message.data + 4); left > 0; left--) {
        at = hm_dns_packet_skip_name(message, at);
        if (at == 0 || message.size - at < QUESTION_FIXED) {
            return false;
        }
        at += QUESTION_FIXED;
    }
    *out = (struct hm_dns_decoder){.message = message, .at = at};
    return true;
}

bool hm_ldns_read(struct hm_dns_decoder *decoder, struct hm_dns_record_head *head,
                  struct hm_buf *rdata)
{
    struct hm_bytes message = decoder->message;
    size_t fixed = read_name(decoder, decoder->at, message.size, &head->name);
    if (fixed == 0 || message.size - fixed < HM_DNS_RR_FIXED) {
        return false;
    }
    size_t at = fixed + HM_DNS_RR_FIXED;
    size_t size = hm_dns_get16(message.data + at - RDLENGTH_BYTES);
    if (size > message.size - at) {
        return false;
    }
    head->type = hm_dns_get16(message.data + fixed);
    head->rr_class = hm_dns_get16(message.data + fixed + 2);
    head->ttl = hm_dns_get32(message.data + fixed + 4);
    decoder->at = at + size;
    hm_buf_clear(rdata);
    if (!is_decoded_by_ldns(head->type)) {
        hm_buf_append(rdata, message.data + at, size);
        return true;
    }
    ldns_rr *record = decode_fields(decoder, head->type, at, at + size);
    if (!record) {
        return false;
    }
    hm_ldns_append_data(record, rdata);
    ldns_rr_free(record);
    return true;
}

ldns_rr *hm_ldns_split_data(uint16_t type, struct hm_bytes rdata)
{
    HM_LOCAL(hm_buf, wire);
    if (!is_decoded_by_ldns(type) || rdata.size > UINT16_MAX) {
        return NULL;
    }
    hm_dns_put16(hm_buf_extend(&wire, RDLENGTH_BYTES), (uint16_t)rdata.size);
    hm_buf_append(&wire, rdata.data, rdata.size);
    struct hm_dns_decoder decoder = {.message = hm_buf_view(&wire)};
    return decode_fields(&decoder, type, RDLENGTH_BYTES, wire.size);
}

void hm_ldns_append_data(const ldns_rr *record, struct hm_buf *out)
{
    for (size_t i = 0; i < ldns_rr_rd_count(record); i++) {
        const ldns_rdf *field = ldns_rr_rdf(record, i);
        HM_ASSERT(field != NULL);
        hm_buf_append(out, ldns_rdf_data(field), ldns_rdf_size(field));
    }
}

/* ---- encoding ---- */

ldns_rdf *hm_ldns_new_name(struct hm_bytes name)
{
    ldns_rdf *copy = ldns_rdf_new_frm_data(LDNS_RDF_TYPE_DNAME, name.size, name.data);
    HM_ASSERT(copy != NULL);
    return copy;
}

ldns_rr *hm_ldns_new_record(struct hm_bytes owner, uint16_t type, uint32_t ttl,
                            struct hm_bytes rdata)
{
    ldns_rr *record = ldns_rr_new();
    HM_ASSERT(record != NULL);
    ldns_rr_set_owner(record, hm_ldns_new_name(owner));
    ldns_rr_set_type(record, type);
    ldns_rr_set_ttl(record, ttl);
    if (rdata.size > 0) {
        ldns_rdf *field = ldns_rdf_new_frm_data(LDNS_RDF_TYPE_UNKNOWN, rdata.size, rdata.data);
        bool added = field && ldns_rr_push_rdf(record, field);
        HM_ASSERT(added);
    }
    return record;
}

size_t hm_ldns_write_request(const struct hm_dns_zone_request *request, uint8_t *out,
                             size_t capacity)
{
    struct hm_bytes zone = hm_dns_name_bytes(request->zone);
    ldns_pkt *packet =
        ldns_pkt_query_new(hm_ldns_new_name(zone), request->type, LDNS_RR_CLASS_IN, 0);
    HM_ASSERT(packet != NULL);
    ldns_pkt_set_id(packet, request->id);
    ldns_pkt_set_opcode(packet, request->is_notify ? LDNS_PACKET_NOTIFY : LDNS_PACKET_QUERY);
    ldns_pkt_set_aa(packet, request->is_notify);
    if (request->soa.size > 0) {
        ldns_rr *soa = hm_ldns_new_record(zone, HM_DNS_SOA, request->soa_ttl, request->soa);
        bool added = ldns_pkt_push_rr(
            packet, request->is_notify ? LDNS_SECTION_ANSWER : LDNS_SECTION_AUTHORITY, soa);
        HM_ASSERT(added);
    }
    uint8_t *wire = NULL;
    size_t size = 0;
    ldns_status status = ldns_pkt2wire(&wire, packet, &size);
    HM_ASSERT(status == LDNS_STATUS_OK && size <= capacity);
    memcpy(out, wire, size);
    free(wire);
    ldns_pkt_free(packet);
    return size;
}
