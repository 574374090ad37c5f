/* The state of a zone's keys, which is committed, and the steps of a key rollover. Between the
 * steps there are waiting times, so that resolvers with cached records can always verify answers
 * (RFC 6781, section 4.1; RFC 7583). Times are Unix seconds. */
#pragma once

#include "dns_processor/dnssec/signed_zone.h"

enum hm_dnssec_stage {
    HM_DNSSEC_STEADY,    /* the zone has one key */
    HM_DNSSEC_PUBLISHED, /* a second key is published; it signs once all caches have seen it */
    /* The new key signs; the operator must give its DS record to the parent zone. */
    HM_DNSSEC_PENDING,
    /* The parent zone has the DS record; the old key is removed when no cache has signatures of it
     * any more. */
    HM_DNSSEC_RETIRING,
    HM_DNSSEC_STAGES
};

/* Durations of the stages that end by themselves. PUBLISHED: twice the TTL of the keys, for
 * secondaries that are late. RETIRING: more than a week, which is the longest TTL of records here
 * and of most DS records. */
#define HM_DNSSEC_PUBLISH_S (2 * HM_DNSSEC_KEY_TTL_S)
#define HM_DNSSEC_RETIRE_S  (8 * HM_DNSSEC_DAY_S)

struct hm_dnssec_state {
    uint32_t time; /* signing time of the zone (signatures.h) */
    enum hm_dnssec_stage stage;
    uint32_t since; /* start of the stage */
    uint32_t key_count;
    enum hm_dnssec_algorithm algorithm; /* the same for all keys; a rollover does not change it */
    uint8_t keys[HM_DNSSEC_KEYS_MAX]
                [HM_DNSSEC_PUBLIC_BYTES_MAX]; /* public keys; the older one first */
};

/* The state of a zone that gets its first key. */
struct hm_dnssec_state hm_dnssec_state_new(enum hm_dnssec_algorithm algorithm, const uint8_t *key,
                                           uint32_t now);

/* Parses the value of the committed record, which is not trusted. False, with `out` unchanged: it
 * is invalid. */
HM_MUST_USE bool hm_dnssec_state_read(struct hm_bytes value, struct hm_dnssec_state *out);
void hm_dnssec_state_write(const struct hm_dnssec_state *state, struct hm_buf *out);

/* True if a step is due that needs no operator. */
HM_MUST_USE bool hm_dnssec_is_due(const struct hm_dnssec_state *state, uint32_t now);
/* Takes the steps that are due, and advances the signing time, by at least a day. Times in the
 * future come from a wrong clock: they are replaced by `now`, which may extend a stage, but never
 * shortens it. */
void hm_dnssec_advance(struct hm_dnssec_state *state, uint32_t now);
/* Moves the signing time alone, and keeps the stage. False: it was not due, and nothing has
 * changed. */
bool hm_dnssec_renew(struct hm_dnssec_state *state, uint32_t now);

/* Starts a rollover to a new key of the same algorithm. False: a rollover is in progress. */
HM_MUST_USE bool hm_dnssec_begin(struct hm_dnssec_state *state, const uint8_t *key, uint32_t now);
/* The operator confirms that the parent zone has the DS record of the new key. False: the state
 * does not wait for that. */
HM_MUST_USE bool hm_dnssec_confirm(struct hm_dnssec_state *state, uint32_t now);

/* Public key `i`. */
struct hm_bytes hm_dnssec_state_key(const struct hm_dnssec_state *state, uint32_t i);
/* Index of the key that signs, and whose DS record belongs into the parent zone. */
uint32_t hm_dnssec_active(const struct hm_dnssec_state *state);
