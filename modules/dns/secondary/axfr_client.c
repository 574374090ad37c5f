#include "modules/dns/secondary/axfr_client.h"

#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/static_records.h"

#define FLAG_ANSWER        0x80u
#define FLAG_AUTHORITATIVE 0x04u
#define RCODE_MASK         0x0fu

size_t hm_dns_axfr_query(struct hm_dns_axfr *axfr, uint64_t now, uint8_t *out)
{
    static const uint16_t types[] = {
        [HM_DNS_AXFR_FULL] = HM_DNS_AXFR,
        [HM_DNS_AXFR_CHANGES] = HM_DNS_IXFR,
        [HM_DNS_AXFR_SOA] = HM_DNS_SOA,
    };
    const struct hm_dns_zone_request request = {
        .id = axfr->id,
        .zone = &axfr->zone,
        .type = types[axfr->kind],
        .soa = axfr->kind == HM_DNS_AXFR_CHANGES ? axfr->soa : (struct hm_bytes){0},
    };
    size_t size =
        hm_ldns_write_request(&request, out, HM_DNS_AXFR_QUERY_MAX - HM_DNS_TSIG_BYTES_MAX);
    axfr->begun = false;
    axfr->done = false;
    axfr->changes = false;
    axfr->removes = false;
    return axfr->is_signed ? hm_dns_tsig_sign(&axfr->tsig, out, size, now) : size;
}

/* Reports a TSIG verification failure on either side. Always returns false. */
static bool refuse_signature(const struct hm_dns_axfr *axfr, struct hm_conf_errors *errors,
                             uint64_t now)
{
    const struct hm_conf_origin at = {.file = axfr->server};
    const struct hm_dns_tsig *tsig = &axfr->tsig;
    const char *key = HM_DNS_NAME_TEXT(&tsig->key.name);
    if (tsig->error == HM_DNS_TSIG_BADTIME && tsig->peer_time == 0) {
        hm_conf_error(errors, &at,
                      "the clocks of this machine and the server differ by several minutes "
                      "(BADTIME): correct the wrong clock");
    } else if (tsig->error == HM_DNS_TSIG_BADTIME) {
        bool behind = now < tsig->peer_time;
        uint64_t clock_skew_s = behind ? tsig->peer_time - now : now - tsig->peer_time;
        hm_conf_error(errors, &at,
                      "this machine's clock is %llu min %s the server's clock (BADTIME): correct "
                      "the wrong clock",
                      (unsigned long long)clock_skew_s / 60, behind ? "behind" : "ahead of");
    } else if (tsig->error == HM_DNS_TSIG_BADKEY) {
        hm_conf_error(errors, &at, "the server does not have key %s (BADKEY)", key);
    } else {
        hm_conf_error(
            errors, &at,
            "the server has a different secret for key %s, or does not sign its responses (BADSIG)",
            key);
    }
    return false;
}

static bool fail_transfer(const struct hm_dns_axfr *axfr, struct hm_conf_errors *errors,
                          const char *why)
{
    hm_conf_error(errors, &(struct hm_conf_origin){.file = axfr->server}, "%s", why);
    return false;
}

/* ---- records ---- */

/* Handles the first SOA record, which has the current serial. An IXFR ends here if the client
 * already has this serial. */
static void handle_first_soa(struct hm_dns_axfr *axfr, uint32_t serial)
{
    axfr->begun = true;
    axfr->second = true;
    axfr->last_serial = serial;
    axfr->done = axfr->kind == HM_DNS_AXFR_SOA ||
                 (axfr->kind == HM_DNS_AXFR_CHANGES && serial == hm_dns_soa_serial(axfr->soa));
}

/* Handles a later SOA record. In an IXFR response, each difference sequence has two: the old
 * serial before the deleted records, and the new serial before the added records. Returns false
 * if the serials do not form a chain from the client's version. */
static bool handle_next_soa(struct hm_dns_axfr *axfr, uint32_t serial)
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

/* Decodes the next record and passes it to `axfr->deliver`. Returns false if the record is
 * malformed or out of sequence. */
static bool read_record(struct hm_dns_axfr *axfr, struct hm_dns_decoder *decoder,
                        struct hm_conf_errors *errors)
{
    struct hm_dns_record_head head;
    HM_LOCAL(hm_buf, rdata);
    HM_LOCAL(hm_buf, verbatim);
    if (!hm_ldns_read(decoder, &head, &rdata) || head.rr_class != HM_DNS_CLASS_IN) {
        return false;
    }
    bool is_verbatim =
        axfr->keeps_signed_case && (head.type == HM_DNS_SVCB || head.type == HM_DNS_HTTPS);
    if (is_verbatim) {
        hm_buf_set(&verbatim, hm_buf_view(&rdata));
    }
    if (!hm_dns_static_check(head.type, rdata.data, rdata.size)) {
        return false;
    }
    const struct hm_dns_file_record record = {
        .at = {.file = axfr->server},
        .name = head.name,
        .type = head.type,
        .ttl = head.ttl,
        .rdata = hm_buf_view(is_verbatim ? &verbatim : &rdata),
    };
    bool first = !axfr->begun;
    bool is_soa = record.type == HM_DNS_SOA;
    bool is_valid = is_soa ? hm_dns_name_equal(&record.name, &axfr->zone) : !first;
    if (is_valid && is_soa && first) {
        handle_first_soa(axfr, hm_dns_soa_serial(record.rdata));
    } else if (is_valid && is_soa) {
        is_valid = handle_next_soa(axfr, hm_dns_soa_serial(record.rdata));
    }
    if (is_valid) {
        axfr->second = first;
        if (!is_soa || first) {
            axfr->deliver(axfr->context, &record, errors);
        }
    }
    return is_valid;
}

/* ---- messages ---- */

static const char *refusal_of(unsigned rcode)
{
    switch (rcode) {
    case HM_DNS_REFUSED:
        return "the server refuses the transfer (REFUSED): allow transfers to this machine's "
               "address on that server, or use a TSIG key that it accepts";
    case HM_DNS_NOTAUTH:
        return "the server does not serve the zone, or refuses the key (NOTAUTH)";
    case HM_DNS_SERVFAIL:
        return "the server cannot serve the zone (SERVFAIL): check that server's log";
    default:
        return "the server does not support the request, or does not have the zone";
    }
}

bool hm_dns_axfr_read(struct hm_dns_axfr *axfr, uint8_t *message, size_t size, uint64_t now,
                      struct hm_conf_errors *errors)
{
    bool first = !axfr->begun;
    if (size < HM_DNS_HEADER_SIZE || hm_dns_get16(message) != axfr->id ||
        !(message[2] & FLAG_ANSWER)) {
        return fail_transfer(axfr, errors, "the response does not match the request");
    }
    if (message[3] & RCODE_MASK) {
        unsigned rcode = message[3] & RCODE_MASK;
        bool is_signed =
            rcode == HM_DNS_NOTAUTH && axfr->is_signed &&
            hm_dns_tsig_verify_answer(&axfr->tsig, message, &size, now) == HM_DNS_TSIG_BAD;
        return is_signed ? refuse_signature(axfr, errors, now)
                         : fail_transfer(axfr, errors, refusal_of(rcode));
    }
    if (axfr->kind == HM_DNS_AXFR_SOA && !(message[2] & FLAG_AUTHORITATIVE)) {
        return fail_transfer(axfr, errors, "the server is not authoritative for the zone");
    }
    enum hm_dns_tsig_result proof =
        axfr->is_signed ? hm_dns_tsig_verify_answer(&axfr->tsig, message, &size, now)
                        : HM_DNS_TSIG_VALID;
    if (proof != HM_DNS_TSIG_VALID && (proof != HM_DNS_TSIG_NONE || first)) {
        return refuse_signature(axfr, errors, now);
    }
    struct hm_dns_decoder decoder;
    if (!hm_ldns_seek_answers((struct hm_bytes){message, size}, &decoder)) {
        return fail_transfer(axfr, errors, "malformed response");
    }
    for (unsigned i = hm_dns_get16(message + 6); i > 0 && !axfr->done; i--) {
        if (!read_record(axfr, &decoder, errors)) {
            return fail_transfer(axfr, errors, "malformed response");
        }
    }
    if (first && !axfr->begun) {
        return fail_transfer(axfr, errors, "the response is empty");
    }
    if (axfr->done && proof != HM_DNS_TSIG_VALID) {
        return fail_transfer(axfr, errors, "the last message of the response is not signed");
    }
    return true;
}
