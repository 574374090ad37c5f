/* Host configs: which of two versions is newer, and which virtual hosts a config claims. */
#pragma once

#include "core/wire/message.h"

/* Is `a` newer than `b`? The boot number decides before the sequence number within a boot. All
 * comparisons of versions use this function. */
static inline bool hm_version_is_newer(const struct hm_version *a, const struct hm_version *b)
{
    return a->boot != b->boot ? a->boot > b->boot : a->seq > b->seq;
}

static inline bool hm_version_is_same(const struct hm_version *a, const struct hm_version *b)
{
    return a->boot == b->boot && a->seq == b->seq;
}

/* The newer of the two. */
static inline struct hm_version hm_version_newer(const struct hm_version *a,
                                                 const struct hm_version *b)
{
    return hm_version_is_newer(b, a) ? *b : *a;
}

/* An odd seq of a lite host says that its lease has ended. */
static inline bool hm_version_is_end(const struct hm_version *version)
{
    return version->seq & 1;
}

/* The longest lease of a lite host. */
#define HM_LEASE_MS_MAX (24u * 3600u * 1000u)

/* Can a lite host go on from this version? It replaces a false config by a higher seq, so the limit
 * of that has to rise with the time. */
static inline bool hm_version_can_rise(const struct hm_version *version, uint64_t unix_ms)
{
    return version->seq <= unix_ms + UINT32_MAX;
}

/* Could a keeper have made this config of a keepalive? It decodes then, and is no longer than a
 * datagram and an address. The log and the consumers both ask this: a false config that only one of
 * them takes would outlast the next keepalive. */
bool hm_host_config_fits_lite(struct hm_bytes config);

/* About how many bytes an encoded config takes once it is decoded, which can be 50 times its size.
 * The log decides by this number, so it is the same on every platform. 0: it is no config. */
size_t hm_host_config_cost(struct hm_bytes config);

/* Writes the virtual hosts of an encoded config, each once with its service, at most `most`;
 * returns how many. The list is in `arena`, its texts point into `config`. 0: there are none, or it
 * is no config. */
uint32_t hm_host_config_claims(struct hm_bytes config, uint32_t most, struct hm_arena *arena,
                               struct hm_claim **out);
