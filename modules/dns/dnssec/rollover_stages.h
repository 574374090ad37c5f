/* The committed state of a zone's DNSSEC keys, and the key rollover state machine. Waiting
 * periods between stages ensure that resolvers with cached records can always validate answers
 * (RFC 6781, section 4.1; RFC 7583). Times are Unix seconds. */
#pragma once

#include "dns_processor/dnssec/signed_zone.h"

enum hm_dnssec_stage {
    HM_DNSSEC_STEADY,    /* the zone has one key */
    HM_DNSSEC_PUBLISHED, /* a second key is published; it signs once all caches have seen it */
    /* The new key signs; the operator must give its DS record to the parent zone. */
    HM_DNSSEC_PENDING,
    /* The parent zone has the new DS record. The old key is removed once its signatures have
     * expired from all caches. */
    HM_DNSSEC_RETIRING,
    HM_DNSSEC_STAGES
};

/* Durations of the stages that end automatically. PUBLISHED: twice the DNSKEY TTL, to allow for
 * lagging secondaries. RETIRING: more than a week, the maximum TTL of Hivemind's records and of
 * most DS records. */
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

/* Returns the initial state for a zone's first public key. */
struct hm_dnssec_state hm_dnssec_state_new(enum hm_dnssec_algorithm algorithm, const uint8_t *key,
                                           uint32_t now);

/* Parses the value of the committed record, which is not trusted. Returns false and leaves `out`
 * unchanged if it is invalid. */
HM_MUST_USE bool hm_dnssec_state_read(struct hm_bytes value, struct hm_dnssec_state *out);
void hm_dnssec_state_write(const struct hm_dnssec_state *state, struct hm_buf *out);

/* Returns true if an automatic step is due. */
HM_MUST_USE bool hm_dnssec_is_due(const struct hm_dnssec_state *state, uint32_t now);
/* Performs the steps that are due, and advances the signing time if it is at least a day old.
 * Timestamps in the future result from a wrong clock and are replaced by `now`, which may extend
 * a stage but never shortens it. */
void hm_dnssec_advance(struct hm_dnssec_state *state, uint32_t now);
/* Advances the signing time without changing the stage. Returns false and changes nothing if no
 * renewal is due. */
bool hm_dnssec_renew(struct hm_dnssec_state *state, uint32_t now);

/* Starts a rollover to a new key of the same algorithm. Returns false if a rollover is in
 * progress. */
HM_MUST_USE bool hm_dnssec_begin(struct hm_dnssec_state *state, const uint8_t *key, uint32_t now);
/* Records that the parent zone has the DS record of the new key. Returns false unless the stage
 * is HM_DNSSEC_PENDING. */
HM_MUST_USE bool hm_dnssec_confirm(struct hm_dnssec_state *state, uint32_t now);

/* Returns public key `i`. */
struct hm_bytes hm_dnssec_state_key(const struct hm_dnssec_state *state, uint32_t i);
/* Returns the index of the active signing key, whose DS record belongs in the parent zone. */
uint32_t hm_dnssec_active(const struct hm_dnssec_state *state);
