/* Parses queries and writes responses for the worker threads. Never allocates memory. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"
#include "dns_processor/wire/name.h"
#include "dns_processor/wire/udp_answer_size.h"

#include <string.h>

#define HM_DNS_LINKS_MAX 16 /* maximum length of a CNAME or DNAME chain */

#define HM_DNS_HEADER_SIZE 12
/* Size of type, class, TTL and data length, which follow a record's name. */
#define HM_DNS_RR_FIXED 10
#define HM_DNS_RR_HEAD  12u /* HM_DNS_RR_FIXED plus a compression pointer as the name */
#define HM_DNS_OPT_SIZE 11  /* size of an OPT record without options */

/* A compression pointer is HM_DNS_POINTER plus a message offset of at most HM_DNS_POINTER_MAX. */
#define HM_DNS_POINTER          0xc000u
#define HM_DNS_POINTER_MAX      0x3fffu
#define HM_DNS_QUESTION_POINTER (HM_DNS_POINTER | HM_DNS_HEADER_SIZE)

enum hm_dns_type {
    HM_DNS_A = 1,
    HM_DNS_NS = 2,
    HM_DNS_CNAME = 5,
    HM_DNS_SOA = 6,
    HM_DNS_PTR = 12,
    HM_DNS_MX = 15,
    HM_DNS_TXT = 16,
    HM_DNS_AAAA = 28,
    HM_DNS_SRV = 33,
    HM_DNS_DNAME = 39,
    HM_DNS_OPT = 41,
    HM_DNS_DS = 43,
    HM_DNS_RRSIG = 46,
    HM_DNS_NSEC = 47,
    HM_DNS_DNSKEY = 48,
    HM_DNS_NSEC3 = 50,
    HM_DNS_NSEC3PARAM = 51,
    HM_DNS_CDS = 59,
    HM_DNS_CDNSKEY = 60,
    HM_DNS_SVCB = 64,
    HM_DNS_HTTPS = 65,
    HM_DNS_TKEY = 249, /* the lowest of TKEY, TSIG, IXFR, AXFR and ANY */
    HM_DNS_TSIG = 250,
    HM_DNS_IXFR = 251,
    HM_DNS_AXFR = 252,
    HM_DNS_ANY = 255,
};

/* Returns true for query types and meta types (RFC 6895, section 3.1). Does not include OPT. */
static inline bool hm_dns_type_is_meta(uint16_t type)
{
    return type >= 128 && type <= HM_DNS_ANY;
}

#define HM_DNS_CLASS_IN   1
#define HM_DNS_CLASS_NONE 254
#define HM_DNS_CLASS_ANY  255

#define HM_DNS_OPCODE_NOTIFY 4
#define HM_DNS_OPCODE_UPDATE 5

enum hm_dns_rcode {
    HM_DNS_NOERROR = 0,
    HM_DNS_FORMERR = 1,
    HM_DNS_SERVFAIL = 2,
    HM_DNS_NXDOMAIN = 3,
    HM_DNS_NOTIMP = 4,
    HM_DNS_REFUSED = 5,
    /* A DNAME substitution is too long. For DNS UPDATE: a name exists that should not. */
    HM_DNS_YXDOMAIN = 6,
    HM_DNS_YXRRSET = 7, /* YXRRSET, NXRRSET and NOTZONE are for DNS UPDATE */
    HM_DNS_NXRRSET = 8,
    /* TSIG verification failed. For DNS UPDATE, also: the server is not authoritative for the
     * zone. */
    HM_DNS_NOTAUTH = 9,
    HM_DNS_NOTZONE = 10,
    HM_DNS_BADVERS = 16,
};

/* A parsed query. `rcode` is HM_DNS_NOERROR if the name can be looked up; HM_DNS_NOTAUTH if the
 * query is signed, so that the signature must be verified and removed first (tsig.h); otherwise the
 * first error. */
struct hm_dns_query {
    enum hm_dns_rcode rcode;
    uint16_t type;
    /* Size of the question, which begins at offset 12 and is copied into the answer; 0: it is
     * invalid. */
    uint16_t question_size;
    uint16_t name_at;     /* offset of `name` in the answer */
    uint16_t udp_payload; /* largest answer that the client accepts, from EDNS; 0: no EDNS */
    bool edns;
    bool dnssec_ok;
    uint32_t serial; /* IXFR, after hm_dns_query_transfer: serial that the client has */
    uint8_t label_count;
    uint8_t label_at[HM_DNS_LABELS_MAX]; /* offset of each label in name.wire */
    struct hm_dns_name name;             /* valid if question_size > 0 */
};

/* Parses a query (RFC 1035, section 4; RFC 6891). Returns false if the message must be ignored
 * because it is a response or its header is incomplete. A compression pointer in the question is
 * an error, because no name precedes it. */
HM_MUST_USE bool hm_dns_query_read(struct hm_bytes packet, struct hm_dns_query *out);

/* Returns true for an AXFR or IXFR request. hm_dns_query_read parses only its question and sets
 * HM_DNS_REFUSED. */
static inline bool hm_dns_query_is_transfer(const struct hm_dns_query *query)
{
    return query->rcode == HM_DNS_REFUSED &&
           (query->type == HM_DNS_AXFR || query->type == HM_DNS_IXFR);
}
/* Parses the rest of a transfer request (RFC 1995, section 3), after its TSIG record was
 * removed. */
HM_MUST_USE enum hm_dns_rcode hm_dns_query_transfer(struct hm_bytes packet,
                                                    struct hm_dns_query *query);

/* Returns true for an update (RFC 2136), whose opcode hm_dns_query_read refuses. */
static inline bool hm_dns_is_update(struct hm_bytes packet)
{
    return packet.size >= HM_DNS_HEADER_SIZE && packet.data[2] >> 3 == HM_DNS_OPCODE_UPDATE;
}

/* Returns true for a notification of a primary server (RFC 1996), whose opcode hm_dns_query_read
 * refuses. */
static inline bool hm_dns_is_notification(struct hm_bytes packet)
{
    return packet.size >= HM_DNS_HEADER_SIZE && packet.data[2] >> 3 == HM_DNS_OPCODE_NOTIFY;
}

/* Returns the EDNS options of a query that hm_dns_query_read has validated. Used by filters. */
struct hm_bytes hm_dns_query_options(struct hm_bytes packet, const struct hm_dns_query *query);

/* Skips the name at offset `at`, without following compression pointers. Returns the offset after
 * the name; 0: the name is invalid. */
size_t hm_dns_packet_skip_name(struct hm_bytes packet, size_t at);
/* Parses the name at offset `at` into lower case, and returns the offset after it. A pointer must
 * refer to bytes before everything that was parsed so far, so loops are impossible, and a name may
 * have at most 127 pointers. Adds the size of the labels and pointers that were visited to
 * `*bytes_read`. Returns 0 if the name is invalid; `out` and `*bytes_read` are then unchanged. */
size_t hm_dns_packet_counted_name(struct hm_bytes packet, size_t at, struct hm_dns_name *out,
                                  size_t *bytes_read);
/* Parses a name without counting, for callers that parse only a few names of an untrusted message.
 * Use hm_ldns_read to decode all of its records. */
static inline size_t hm_dns_packet_name(struct hm_bytes packet, size_t at, struct hm_dns_name *out)
{
    size_t bytes_read = 0;
    return hm_dns_packet_counted_name(packet, at, out, &bytes_read);
}
/* Reads a wire-format name that hm_wire_put_bytes wrote into an internal message or record
 * (messages.def). An empty field gives a name of size 0. */
struct hm_dns_name hm_dns_get_name(struct hm_reader *in);

/* A response under construction. Records are added in section order. Invariant: size <= limit. */
struct hm_dns_reply {
    uint8_t *data;
    size_t size;
    size_t limit; /* maximum value of `size`; excludes the space reserved for the OPT record */
    uint16_t answer_count;
    uint16_t authority_count;
    uint16_t additional_count;
    bool authoritative;
    bool truncated;
};

/* Starts an answer to `query` in `data`, which has `limit` bytes, at least HM_DNS_UDP_MIN. Copies
 * the question as it is, so that the client gets back its own upper and lower case letters. */
void hm_dns_reply_begin(struct hm_dns_reply *reply, uint8_t *data, size_t limit,
                        struct hm_bytes packet, const struct hm_dns_query *query);

/* Appends bytes. Returns false if they do not fit. */
static inline bool hm_dns_reply_put(struct hm_dns_reply *reply, const void *data, size_t size)
{
    if (reply->limit - reply->size < size) {
        return false;
    }
    memcpy(reply->data + reply->size, data, size);
    reply->size += size;
    return true;
}
/* Removes all records, for a truncated answer. */
void hm_dns_reply_truncate(struct hm_dns_reply *reply, const struct hm_dns_query *query);

/* Adds the OPT record if the query has one, and writes the header. Returns the size of the
 * message. */
size_t hm_dns_reply_end(struct hm_dns_reply *reply, struct hm_bytes packet,
                        const struct hm_dns_query *query, enum hm_dns_rcode rcode,
                        uint16_t udp_payload);

/* Appends EDNS options to the answer, whose last record is OPT. The limit must have had space for
 * them. */
size_t hm_dns_reply_options(uint8_t *data, size_t size, struct hm_bytes options);

/* Size of the numbers at the end of SOA RDATA: serial, refresh, retry, expire and minimum. */
#define HM_DNS_SOA_NUMBERS_SIZE 20u

/* Returns true if serial `a` is lower than `b` (RFC 1982, section 3.2). */
static inline bool hm_dns_serial_before(uint32_t a, uint32_t b)
{
    return a != b && b - a < 1u << 31;
}

static inline uint16_t hm_dns_get16(const uint8_t *at)
{
    return (uint16_t)(at[0] << 8 | at[1]);
}

static inline void hm_dns_put16(uint8_t *at, uint16_t value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
}

static inline uint32_t hm_dns_get32(const uint8_t *at)
{
    return (uint32_t)hm_dns_get16(at) << 16 | hm_dns_get16(at + 2);
}
static inline void hm_dns_put32(uint8_t *at, uint32_t value)
{
    hm_dns_put16(at, (uint16_t)(value >> 16));
    hm_dns_put16(at + 2, (uint16_t)value);
}

/* Writes the type, class, TTL and RDLENGTH of a record. Returns the position of the RDATA. */
static inline uint8_t *hm_dns_put_head(uint8_t *at, uint16_t type, uint32_t ttl, size_t rdata_size)
{
    hm_dns_put16(at, type);
    hm_dns_put16(at + 2, HM_DNS_CLASS_IN);
    hm_dns_put32(at + 4, ttl);
    hm_dns_put16(at + 8, (uint16_t)rdata_size);
    return at + HM_DNS_RR_FIXED;
}

/* Returns the serial from SOA RDATA. */
static inline uint32_t hm_dns_soa_serial(struct hm_bytes soa)
{
    return hm_dns_get32(soa.data + soa.size - HM_DNS_SOA_NUMBERS_SIZE);
}
/* Returns the TTL of negative answers: the lower of the SOA record's MINIMUM field and its TTL
 * (RFC 2308, section 5). */
static inline uint32_t hm_dns_soa_negative_ttl(struct hm_bytes soa, uint32_t ttl)
{
    return hm_min(ttl, hm_dns_get32(soa.data + soa.size - 4));
}
