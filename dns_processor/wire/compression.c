#include "dns_processor/wire/compression.h"

#define OFFSETS_MAX 256u /* limit on remembered compression targets */

/* Compression targets: the offsets of the names in the message and of all their suffixes. */
struct name_offsets {
    size_t count;
    struct {
        uint16_t at;
        uint8_t size; /* uncompressed size of the name */
    } items[OFFSETS_MAX];
};

static void note_offset(struct name_offsets *name_offsets, size_t at, size_t size)
{
    if (name_offsets->count < OFFSETS_MAX && at <= HM_DNS_POINTER_MAX) {
        name_offsets->items[name_offsets->count].at = (uint16_t)at;
        name_offsets->items[name_offsets->count++].size = (uint8_t)size;
    }
}

/* Returns true if the message has this name, which is in lower case, at offset `at`. */
static bool has_name_at_offset(const uint8_t *message, size_t at, const uint8_t *name)
{
    for (;;) {
        while (message[at] >= HM_DNS_POINTER >> 8) {
            at = hm_dns_get16(message + at) & HM_DNS_POINTER_MAX;
        }
        size_t size = 1U + message[at];
        for (size_t i = 0; i < size; i++) {
            uint8_t byte = message[at + i];
            if ((byte >= 'A' && byte <= 'Z' ? byte + ('a' - 'A') : byte) != name[i]) {
                return false;
            }
        }
        if (size == 1) {
            return true;
        }
        at += size;
        name += size;
    }
}

static bool put_name(struct hm_dns_reply *reply, struct name_offsets *name_offsets,
                     const struct hm_dns_name *name)
{
    for (size_t at = 0; name->wire[at]; at += 1U + name->wire[at]) {
        for (size_t i = 0; i < name_offsets->count; i++) {
            if (name_offsets->items[i].size == name->size - at &&
                has_name_at_offset(reply->data, name_offsets->items[i].at, name->wire + at)) {
                uint8_t pointer[2];
                hm_dns_put16(pointer, (uint16_t)(HM_DNS_POINTER | name_offsets->items[i].at));
                return hm_dns_reply_put(reply, pointer, sizeof pointer);
            }
        }
        note_offset(name_offsets, reply->size, name->size - at);
        if (!hm_dns_reply_put(reply, name->wire + at, 1U + name->wire[at])) {
            return false;
        }
    }
    return hm_dns_reply_put(reply, "", 1);
}

/* Appends the record at offset `*at` of a message. Names in its data are compressed for types of
 * RFC 1035 only (RFC 3597, section 4). */
static bool put_record(struct hm_dns_reply *reply, struct name_offsets *name_offsets,
                       struct hm_bytes message, size_t *at)
{
    struct hm_dns_name name;
    size_t head = hm_dns_packet_name(message, *at, &name);
    uint16_t type = hm_dns_get16(message.data + head);
    size_t data = head + HM_DNS_RR_FIXED;
    size_t end = data + hm_dns_get16(message.data + data - 2);
    size_t before = type == HM_DNS_MX ? 2 : 0;
    bool has_name = type == HM_DNS_NS || type == HM_DNS_CNAME || type == HM_DNS_PTR ||
                    type == HM_DNS_MX || type == HM_DNS_SOA;
    size_t names_end = end - (type == HM_DNS_SOA ? HM_DNS_SOA_NUMBERS_SIZE : 0);
    *at = end;
    if (data + before > end || !put_name(reply, name_offsets, &name) ||
        !hm_dns_reply_put(reply, message.data + head, HM_DNS_RR_FIXED + before)) {
        return false;
    }
    size_t start = reply->size - before;
    for (data += before; has_name && data < names_end;) {
        data = hm_dns_packet_name(message, data, &name);
        if (data == 0 || data > names_end || !put_name(reply, name_offsets, &name)) {
            return false; /* no space, or malformed RDATA from a primary */
        }
    }
    if (data > end || !hm_dns_reply_put(reply, message.data + data, end - data)) {
        return false;
    }
    hm_dns_put16(reply->data + start - 2, (uint16_t)(reply->size - start));
    return true;
}

bool hm_dns_reply_compress(struct hm_dns_reply *reply, const struct hm_dns_reply *from,
                           const struct hm_dns_query *query)
{
    struct name_offsets name_offsets;
    name_offsets.count = 0;
    for (size_t i = 0; i < query->label_count; i++) {
        note_offset(&name_offsets, HM_DNS_HEADER_SIZE + (size_t)query->label_at[i],
                    (size_t)query->name.size - query->label_at[i]);
    }
    unsigned count = 0;
    size_t end = reply->size;
    for (size_t at = end; at < from->size; count++) {
        if (!put_record(reply, &name_offsets, (struct hm_bytes){from->data, from->size}, &at)) {
            break;
        }
        end = reply->size;
    }
    /* Additional records are optional (RFC 2181, section 9), except in a referral. */
    unsigned needed = (unsigned)from->answer_count + from->authority_count;
    bool fits =
        count == needed + from->additional_count || (count >= needed && from->authority_count == 0);
    reply->size = end;
    reply->answer_count = from->answer_count;
    reply->authority_count = from->authority_count;
    reply->additional_count = (uint16_t)(count - needed);
    reply->authoritative = from->authoritative;
    return fits;
}
