#include "dns_processor/wire/packet.h"

#include <hivemind/codec.h>

#define FLAG_QR     0x8000
#define FLAG_OPCODE 0x7800
#define FLAG_AA     0x0400
#define FLAG_TC     0x0200
#define FLAG_RD     0x0100
#define FLAG_CD     0x0010

#define OPT_DNSSEC_OK  0x8000
#define POINTER_MASK   0xc0
#define OPTION_MINIMUM 4 /* minimum size of an EDNS option: code and length */

/* A useful pointer is followed by at least one label, so no name needs more pointers than
 * labels. */
#define NAME_POINTERS_MAX 127u

/* Converts eight bytes to lower case in parallel. */
static uint64_t lower_word(uint64_t word)
{
    const uint64_t each = 0x0101010101010101u;
    uint64_t low = word & 0x7f * each; /* so that no sum overflows into the next byte */
    uint64_t from_a = low + (0x80 - 'A') * each;
    uint64_t beyond_z = low + (0x7f - 'Z') * each;
    return word | ((from_a ^ beyond_z) & ~word & 0x80 * each) >> 2;
}

static void copy_lower_word(uint8_t *to, const uint8_t *from)
{
    uint64_t word;
    memcpy(&word, from, sizeof word);
    word = lower_word(word);
    memcpy(to, &word, sizeof word);
}

/* Copies a name in lower case. The lengths of labels are below 'A', so they do not change. */
static void copy_lower(uint8_t *to, const uint8_t *from, size_t size)
{
    size_t at = 0;
    for (; at + 8 <= size; at += 8) {
        copy_lower_word(to + at, from + at);
    }
    if (at < size && size >= 8) { /* some bytes are written twice, with the same values */
        copy_lower_word(to + size - 8, from + size - 8);
        return;
    }
    for (; at < size; at++) {
        to[at] = (uint8_t)(from[at] + (from[at] >= 'A' && from[at] <= 'Z' ? 32 : 0));
    }
}

static bool question_name(struct hm_bytes packet, struct hm_dns_query *query, size_t *end)
{
    const uint8_t *name = packet.data + HM_DNS_HEADER_SIZE;
    size_t max_length = hm_min(packet.size - HM_DNS_HEADER_SIZE, HM_DNS_NAME_MAX);
    size_t at = 0;
    while (at < max_length && name[at] != 0) {
        size_t next = at + 1U + name[at];
        if (name[at] > HM_DNS_LABEL_MAX || next >= max_length) {
            return false;
        }
        query->label_at[query->label_count++] = (uint8_t)at;
        at = next;
    }
    if (max_length == 0) {
        return false;
    }
    copy_lower(query->name.wire, name, at + 1);
    query->name.size = (uint8_t)(at + 1);
    *end = HM_DNS_HEADER_SIZE + at + 1;
    return true;
}

size_t hm_dns_packet_skip_name(struct hm_bytes packet, size_t at)
{
    for (size_t size = 0; at < packet.size;) {
        size_t length = packet.data[at];
        if ((length & POINTER_MASK) == POINTER_MASK) {
            return at + 2 <= packet.size ? at + 2 : 0;
        }
        size += 1 + length;
        if (length > HM_DNS_LABEL_MAX || size > HM_DNS_NAME_MAX) {
            return 0;
        }
        at += 1 + length;
        if (length == 0) {
            return at;
        }
    }
    return 0;
}

size_t hm_dns_packet_counted_name(struct hm_bytes packet, size_t at, struct hm_dns_name *out,
                                  size_t *bytes_read)
{
    struct hm_dns_name name;
    size_t size = 0;
    size_t pointers = 0;
    size_t behind = 0;  /* offset after the first pointer, where parsing continues */
    size_t before = at; /* pointers must refer to offsets below this */
    while (at < packet.size) {
        size_t length = packet.data[at];
        if ((length & POINTER_MASK) == POINTER_MASK && packet.size - at >= 2) {
            if (behind == 0) {
                behind = at + 2;
            }
            at = (size_t)hm_dns_get16(packet.data + at) & HM_DNS_POINTER_MAX;
            if (at >= before || ++pointers > NAME_POINTERS_MAX) {
                return 0;
            }
            before = at;
            continue;
        }
        if (length > HM_DNS_LABEL_MAX || length >= packet.size - at ||
            size + 1 + length > HM_DNS_NAME_MAX) {
            return 0;
        }
        copy_lower(name.wire + size, packet.data + at, 1 + length);
        size += 1 + length;
        at += 1 + length;
        if (length == 0) {
            name.size = (uint8_t)size;
            *out = name;
            *bytes_read += size + 2 * pointers;
            return behind == 0 ? at : behind;
        }
    }
    return 0;
}

struct hm_dns_name hm_dns_get_name(struct hm_reader *in)
{
    struct hm_bytes wire = hm_wire_get_sized(in, HM_DNS_NAME_MAX);
    struct hm_dns_name name = {0};
    in->bad = in->bad || (wire.size && hm_dns_packet_name(wire, 0, &name) != wire.size);
    return name;
}

/* Checks that the sizes of EDNS options add up. Unknown options are ignored (RFC 6891, section
 * 6.1.2). */
static bool options_add_up(const uint8_t *at, size_t size)
{
    while (size >= OPTION_MINIMUM) {
        size_t option = OPTION_MINIMUM + (size_t)hm_dns_get16(at + 2);
        if (option > size) {
            return false;
        }
        at += option;
        size -= option;
    }
    return size == 0;
}

static enum hm_dns_rcode read_additional(struct hm_bytes packet, size_t at, unsigned count,
                                         struct hm_dns_query *query)
{
    enum hm_dns_rcode rcode = HM_DNS_NOERROR;
    for (unsigned i = 0; i < count; i++) {
        bool root_owner = at < packet.size && packet.data[at] == 0;
        at = hm_dns_packet_skip_name(packet, at);
        if (at == 0 || packet.size - at < HM_DNS_RR_FIXED) {
            return HM_DNS_FORMERR;
        }
        const uint8_t *rr = packet.data + at;
        size_t rdata_size = hm_dns_get16(rr + 8);
        at += HM_DNS_RR_FIXED;
        if (packet.size - at < rdata_size) {
            return HM_DNS_FORMERR;
        }
        if (hm_dns_get16(rr) == HM_DNS_OPT) {
            if (query->edns || !root_owner || !options_add_up(rr + HM_DNS_RR_FIXED, rdata_size)) {
                return HM_DNS_FORMERR;
            }
            query->edns = true;
            query->udp_payload = hm_dns_get16(rr + 2);
            if (rr[5] != 0) { /* rr[5] is the EDNS version */
                rcode = HM_DNS_BADVERS;
            }
            query->dnssec_ok = (hm_dns_get16(rr + 6) & OPT_DNSSEC_OK) != 0;
        } else if (hm_dns_get16(rr) == HM_DNS_TSIG) {
            rcode = HM_DNS_NOTAUTH;
        }
        at += rdata_size;
    }
    return at == packet.size ? rcode : HM_DNS_FORMERR;
}

static enum hm_dns_rcode read_body(struct hm_bytes packet, struct hm_dns_query *query)
{
    const uint8_t *header = packet.data;
    if ((hm_dns_get16(header + 2) & FLAG_OPCODE) != 0) {
        return HM_DNS_NOTIMP;
    }
    size_t at = 0;
    if (hm_dns_get16(header + 4) != 1 || !question_name(packet, query, &at) ||
        packet.size - at < 4) {
        return HM_DNS_FORMERR;
    }
    query->type = hm_dns_get16(packet.data + at);
    uint16_t class = hm_dns_get16(packet.data + at + 2);
    at += 4;
    query->question_size = (uint16_t)(at - HM_DNS_HEADER_SIZE);
    /* Queries for transfers have an SOA record in the authority section. They are refused here
     * before it is parsed. */
    if (query->type >= HM_DNS_TKEY && query->type <= HM_DNS_AXFR) {
        return HM_DNS_REFUSED;
    }
    if (hm_dns_get16(header + 6) != 0 || hm_dns_get16(header + 8) != 0) {
        return HM_DNS_FORMERR;
    }
    enum hm_dns_rcode rcode = read_additional(packet, at, hm_dns_get16(header + 10), query);
    if (rcode == HM_DNS_NOERROR && class != HM_DNS_CLASS_IN) {
        rcode = HM_DNS_REFUSED;
    }
    return rcode;
}

bool hm_dns_query_read(struct hm_bytes packet, struct hm_dns_query *out)
{
    if (packet.size < HM_DNS_HEADER_SIZE || (hm_dns_get16(packet.data + 2) & FLAG_QR) != 0) {
        return false;
    }
    out->type = 0;
    out->question_size = 0;
    out->name_at = HM_DNS_HEADER_SIZE;
    out->udp_payload = 0;
    out->edns = false;
    out->dnssec_ok = false;
    out->label_count = 0;
    out->name.size = 0;
    out->rcode = read_body(packet, out);
    return true;
}

enum hm_dns_rcode hm_dns_query_transfer(struct hm_bytes packet, struct hm_dns_query *query)
{
    const uint8_t *header = packet.data;
    size_t at = HM_DNS_HEADER_SIZE + (size_t)query->question_size;
    bool has_serial = query->type == HM_DNS_IXFR;
    if (hm_dns_get16(packet.data + at - 2) != HM_DNS_CLASS_IN) {
        return HM_DNS_REFUSED;
    }
    if (hm_dns_get16(header + 6) != 0 || hm_dns_get16(header + 8) != has_serial) {
        return HM_DNS_FORMERR;
    }
    if (has_serial) {
        at = hm_dns_packet_skip_name(packet, at);
        if (at == 0 || packet.size - at < HM_DNS_RR_FIXED) {
            return HM_DNS_FORMERR;
        }
        size_t rdata_size = hm_dns_get16(packet.data + at + 8);
        bool is_soa = hm_dns_get16(packet.data + at) == HM_DNS_SOA;
        at += HM_DNS_RR_FIXED;
        if (!is_soa || rdata_size < 2 + HM_DNS_SOA_NUMBERS_SIZE || packet.size - at < rdata_size) {
            return HM_DNS_FORMERR;
        }
        at += rdata_size;
        query->serial = hm_dns_get32(packet.data + at - HM_DNS_SOA_NUMBERS_SIZE);
    }
    return read_additional(packet, at, hm_dns_get16(header + 10), query);
}

struct hm_bytes hm_dns_query_options(struct hm_bytes packet, const struct hm_dns_query *query)
{
    const uint8_t *rr = NULL;
    size_t at = HM_DNS_HEADER_SIZE + (size_t)query->question_size;
    while (query->edns && (!rr || hm_dns_get16(rr) != HM_DNS_OPT)) {
        rr = packet.data + hm_dns_packet_skip_name(packet, at);
        at = (size_t)(rr - packet.data) + HM_DNS_RR_FIXED + hm_dns_get16(rr + 8);
    }
    return rr ? (struct hm_bytes){rr + HM_DNS_RR_FIXED, hm_dns_get16(rr + 8)}
              : (struct hm_bytes){0};
}

void hm_dns_reply_begin(struct hm_dns_reply *reply, uint8_t *data, size_t limit,
                        struct hm_bytes packet, const struct hm_dns_query *query)
{
    HM_ASSERT(limit >= HM_DNS_UDP_MIN);
    size_t question_size = query->question_size;
    memcpy(data + HM_DNS_HEADER_SIZE, packet.data + HM_DNS_HEADER_SIZE, question_size);
    *reply = (struct hm_dns_reply){
        .data = data,
        .size = HM_DNS_HEADER_SIZE + question_size,
        .limit = limit - (query->edns ? HM_DNS_OPT_SIZE : 0),
    };
}

void hm_dns_reply_truncate(struct hm_dns_reply *reply, const struct hm_dns_query *query)
{
    reply->size = HM_DNS_HEADER_SIZE + (size_t)query->question_size;
    reply->answer_count = 0;
    reply->authority_count = 0;
    reply->additional_count = 0;
    reply->truncated = true;
}

size_t hm_dns_reply_end(struct hm_dns_reply *reply, struct hm_bytes packet,
                        const struct hm_dns_query *query, enum hm_dns_rcode rcode,
                        uint16_t udp_payload)
{
    if (query->edns) {
        uint8_t *opt = reply->data + reply->size;
        opt[0] = 0;
        hm_dns_put16(opt + 1, HM_DNS_OPT);
        hm_dns_put16(opt + 3, udp_payload);
        opt[5] = (uint8_t)(rcode >> 4);
        opt[6] = 0;
        hm_dns_put16(opt + 7, query->dnssec_ok ? OPT_DNSSEC_OK : 0);
        hm_dns_put16(opt + 9, 0);
        reply->size += HM_DNS_OPT_SIZE;
        reply->additional_count++;
    }
    uint16_t requested = hm_dns_get16(packet.data + 2);
    unsigned flags = FLAG_QR | (requested & (FLAG_OPCODE | FLAG_RD | FLAG_CD)) | (rcode & 15U);
    flags |= reply->authoritative ? FLAG_AA : 0U;
    flags |= reply->truncated ? FLAG_TC : 0U;
    uint8_t *header = reply->data;
    memcpy(header, packet.data, 2);
    hm_dns_put16(header + 2, (uint16_t)flags);
    hm_dns_put16(header + 4, query->question_size > 0 ? 1 : 0);
    hm_dns_put16(header + 6, reply->answer_count);
    hm_dns_put16(header + 8, reply->authority_count);
    hm_dns_put16(header + 10, reply->additional_count);
    return reply->size;
}

size_t hm_dns_reply_options(uint8_t *data, size_t size, struct hm_bytes options)
{
    hm_dns_put16(data + size - 2, (uint16_t)options.size);
    memcpy(data + size, options.data, options.size);
    return size + options.size;
}
