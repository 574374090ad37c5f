#include "dns_processor/axfr/axfr_client.h"

#include "dns_processor/records/added_records.h"

#include <string.h>

#define FLAG_ANSWER        0x80u
#define FLAG_AUTHORITATIVE 0x04u
#define RCODE_MASK         0x0fu

size_t hm_dns_axfr_query(struct hm_dns_axfr *axfr, uint64_t now, uint8_t *out)
{
    static const uint16_t types[] = {
        [HM_DNS_AXFR_WHOLE] = HM_DNS_AXFR,
        [HM_DNS_AXFR_CHANGES] = HM_DNS_IXFR,
        [HM_DNS_AXFR_SOA] = HM_DNS_SOA,
    };
    size_t size = HM_DNS_HEADER_SIZE;
    memset(out, 0, size);
    hm_dns_put16(out, axfr->id);
    hm_dns_put16(out + 4, 1); /* one question */
    memcpy(out + size, axfr->zone.wire, axfr->zone.size);
    size += axfr->zone.size;
    hm_dns_put16(out + size, types[axfr->kind]);
    hm_dns_put16(out + size + 2, HM_DNS_CLASS_IN);
    size += 4;
    if (axfr->kind == HM_DNS_AXFR_CHANGES) {
        hm_dns_put16(out + 8, 1); /* a record in the authority section */
        hm_dns_put16(out + size, HM_DNS_QUESTION_POINTER);
        memcpy(hm_dns_put_head(out + size + 2, HM_DNS_SOA, 0, axfr->soa.size), axfr->soa.data,
               axfr->soa.size);
        size += 12 + axfr->soa.size;
    }
    axfr->begun = false;
    axfr->done = false;
    axfr->changes = false;
    axfr->removes = false;
    return axfr->is_signed ? hm_dns_tsig_sign(&axfr->tsig, out, size, now) : size;
}

/* Why one side does not take the other's signature. Always false. */
static bool refuse_signature(const struct hm_dns_axfr *axfr, struct hm_conf_errors *errors,
                             uint64_t now)
{
    const struct hm_conf_origin at = {.file = axfr->server};
    const struct hm_dns_tsig *tsig = &axfr->tsig;
    const char *key = HM_DNS_NAME_TEXT(&tsig->key.name);
    if (tsig->error == HM_DNS_TSIG_BADTIME && tsig->peer_time == 0) {
        hm_conf_error(errors, &at,
                      "the clocks of this machine and of the server differ by some minutes "
                      "(BADTIME): set the one that is wrong");
    } else if (tsig->error == HM_DNS_TSIG_BADTIME) {
        bool behind = now < tsig->peer_time;
        uint64_t apart_s = behind ? tsig->peer_time - now : now - tsig->peer_time;
        hm_conf_error(errors, &at,
                      "the clock of this machine is %llu min %s that of the server (BADTIME): set "
                      "the one that is wrong",
                      (unsigned long long)apart_s / 60, behind ? "behind" : "ahead of");
    } else if (tsig->error == HM_DNS_TSIG_BADKEY) {
        hm_conf_error(errors, &at, "the server does not have key %s (BADKEY)", key);
    } else {
        hm_conf_error(errors, &at,
                      "the server has another secret for key %s, or does not sign (BADSIG)", key);
    }
    return false;
}

static bool refuse(const struct hm_dns_axfr *axfr, struct hm_conf_errors *errors, const char *why)
{
    hm_conf_error(errors, &(struct hm_conf_origin){.file = axfr->server}, "%s", why);
    return false;
}

/* ---- records ---- */

/* Handles the first SOA record, which is the current one. If the client has this serial already,
 * the answer to a query for changes ends here. */
static void take_first(struct hm_dns_axfr *axfr, uint32_t serial)
{
    axfr->begun = true;
    axfr->second = true;
    axfr->last_serial = serial;
    axfr->done = axfr->kind == HM_DNS_AXFR_SOA ||
                 (axfr->kind == HM_DNS_AXFR_CHANGES && serial == hm_dns_soa_serial(axfr->soa));
}

/* Handles a further SOA record. In an answer with changes, each step has two: before the removed
 * records the one with the old serial, and before the added records the one with the new serial.
 * False: the serials do not continue from the client's version. */
static bool take_next_soa(struct hm_dns_axfr *axfr, uint32_t serial)
{
    if (axfr->second && axfr->kind == HM_DNS_AXFR_CHANGES && serial != axfr->last_serial) {
        axfr->changes = true;
        axfr->serial = hm_dns_soa_serial(axfr->soa);
    }
    if (axfr->changes && axfr->removes) {
        axfr->removes = false;
        axfr->serial = serial;
        return true;
    }
    if (serial == axfr->last_serial) {
        axfr->done = true;
        return !axfr->changes || axfr->serial == serial;
    }
    axfr->removes = true;
    return axfr->changes && axfr->serial == serial;
}

/* Parses the record at offset `*at`, and advances it. */
static bool read_record(struct hm_dns_axfr *axfr, struct hm_bytes message, size_t *at,
                        struct hm_conf_errors *errors)
{
    struct hm_dns_file_record record = {.at = {.file = axfr->server}};
    HM_LOCAL(hm_buf, rdata);
    size_t fixed = hm_dns_packet_name(message, *at, &record.name);
    if (fixed == 0 || message.size - fixed < HM_DNS_RR_FIXED) {
        return false;
    }
    const uint8_t *head = message.data + fixed;
    size_t size = hm_dns_get16(head + 8);
    size_t data = fixed + HM_DNS_RR_FIXED;
    record.type = hm_dns_get16(head);
    record.ttl = hm_dns_get32(head + 4);
    bool sound = hm_dns_get16(head + 2) == HM_DNS_CLASS_IN && size <= message.size - data &&
                 hm_dns_own_unpack(message, data, data + size, record.type, &rdata);
    bool first = !axfr->begun;
    bool is_soa = sound && record.type == HM_DNS_SOA;
    bool is_verbatim = sound && axfr->keeps_signed_case &&
                       (record.type == HM_DNS_SVCB || record.type == HM_DNS_HTTPS) &&
                       hm_dns_name_size((struct hm_bytes){message.data + data + 2, size - 2});
    record.rdata = is_verbatim ? (struct hm_bytes){message.data + data, size} : hm_buf_view(&rdata);
    sound = sound && (is_soa ? hm_dns_name_equal(&record.name, &axfr->zone) : !first);
    if (sound && is_soa && first) {
        take_first(axfr, hm_dns_soa_serial(record.rdata));
    } else if (sound && is_soa) {
        sound = take_next_soa(axfr, hm_dns_soa_serial(record.rdata));
    }
    if (sound) {
        *at = data + size;
        axfr->second = first;
        if (!is_soa || first) {
            axfr->take(axfr->context, &record, errors);
        }
    }
    return sound;
}

/* ---- messages ---- */

static const char *refusal_of(unsigned rcode)
{
    return rcode == HM_DNS_REFUSED
               ? "the server refuses the transfer (REFUSED): allow it there for this machine's "
                 "address, or sign it with a key that it knows"
           : rcode == HM_DNS_NOTAUTH
               ? "the server does not serve the zone, or refuses the key (NOTAUTH)"
           : rcode == HM_DNS_SERVFAIL
               ? "the server has the zone, but cannot answer for it (SERVFAIL): its log says why"
               : "the server does not know such questions, or does not have the zone";
}

bool hm_dns_axfr_read(struct hm_dns_axfr *axfr, uint8_t *message, size_t size, uint64_t now,
                      struct hm_conf_errors *errors)
{
    bool first = !axfr->begun;
    if (size < HM_DNS_HEADER_SIZE || hm_dns_get16(message) != axfr->id ||
        !(message[2] & FLAG_ANSWER)) {
        return refuse(axfr, errors, "that is no answer to the question for the zone");
    }
    if (message[3] & RCODE_MASK) {
        unsigned rcode = message[3] & RCODE_MASK;
        bool is_signed =
            rcode == HM_DNS_NOTAUTH && axfr->is_signed &&
            hm_dns_tsig_take_answer(&axfr->tsig, message, &size, now) == HM_DNS_TSIG_BAD;
        return is_signed ? refuse_signature(axfr, errors, now)
                         : refuse(axfr, errors, refusal_of(rcode));
    }
    if (axfr->kind == HM_DNS_AXFR_SOA && !(message[2] & FLAG_AUTHORITATIVE)) {
        return refuse(axfr, errors, "the server does not have the zone, or not any more");
    }
    enum hm_dns_tsig_result proof = axfr->is_signed
                                        ? hm_dns_tsig_take_answer(&axfr->tsig, message, &size, now)
                                        : HM_DNS_TSIG_GOOD;
    if (proof != HM_DNS_TSIG_GOOD && (proof != HM_DNS_TSIG_NONE || first)) {
        return refuse_signature(axfr, errors, now);
    }
    struct hm_bytes packet = {message, size};
    size_t at = HM_DNS_HEADER_SIZE;
    for (unsigned i = hm_dns_get16(message + 4); i > 0; i--) {
        at = hm_dns_packet_skip_name(packet, at);
        if (at == 0 || size - at < 4) {
            return refuse(axfr, errors, "malformed answer");
        }
        at += 4;
    }
    for (unsigned i = hm_dns_get16(message + 6); i > 0 && !axfr->done; i--) {
        if (!read_record(axfr, packet, &at, errors)) {
            return refuse(axfr, errors, "malformed answer");
        }
    }
    if (first && !axfr->begun) {
        return refuse(axfr, errors, "the answer is empty");
    }
    if (axfr->done && proof != HM_DNS_TSIG_GOOD) {
        return refuse(axfr, errors, "the last part of the answer is not signed");
    }
    return true;
}
