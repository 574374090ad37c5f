/* Helpers for host configs: version comparison, size limits and virtual host claims. */
#pragma once

#include "core/wire/message.h"

/* Returns true if `a` is newer than `b`, comparing the boot number first and then the sequence
 * number. All version comparisons use this function. */
static inline bool hm_version_is_newer(const struct hm_version *a, const struct hm_version *b)
{
    return a->boot != b->boot ? a->boot > b->boot : a->seq > b->seq;
}

static inline bool hm_version_is_same(const struct hm_version *a, const struct hm_version *b)
{
    return a->boot == b->boot && a->seq == b->seq;
}

/* Returns the newer of two versions. */
static inline struct hm_version hm_version_newer(const struct hm_version *a,
                                                 const struct hm_version *b)
{
    return hm_version_is_newer(b, a) ? *b : *a;
}

/* Returns true if a lite client's version marks the end of its lease, which an odd seq does. */
static inline bool hm_version_is_end(const struct hm_version *version)
{
    return version->seq & 1;
}

/* The maximum duration of a lite client's lease. */
#define HM_LEASE_MS_MAX (24u * 3600u * 1000u)

/* Returns true if the version leaves a lite client room for a higher seq. A client replaces a
 * forged config by using a higher seq, so the limit must increase with time. */
static inline bool hm_version_can_rise(const struct hm_version *version, uint64_t unix_ms)
{
    return version->seq <= unix_ms + UINT32_MAX;
}

/* Returns true if a lease holder could have built this config from a keepalive: it decodes, and is
 * no larger than a datagram plus an address. The state machine and the consumers both use this
 * check, because a forged config that only one of them accepted would outlast the next
 * keepalive. */
bool hm_host_config_fits_lite(struct hm_bytes config);

/* Estimates the memory in bytes that a config needs when decoded, which can be 50 times its
 * encoded size. The state machine uses the result, so it is identical on every platform. Returns
 * 0 if the config is malformed. */
size_t hm_host_config_cost(struct hm_bytes config);

/* Lists up to `max_count` distinct virtual hosts of an encoded config, each with its service, and
 * returns their number. The list is allocated in `arena`, and its texts point into `config`.
 * Returns 0 if the config is malformed. */
uint32_t hm_host_config_claims(struct hm_bytes config, uint32_t max_count, struct hm_arena *arena,
                               struct hm_claim **out);
