/* Blocking queries of Consul's API: a client sends the X-Consul-Index of its last answer, and gets
 * the next one as soon as the answer has changed, or after the time `wait`. */
#pragma once

#include <hivemind/types.h>

#include <stdatomic.h>

/* More entries than a large cluster has services, so that a change rarely wakes other watchers. */
#define HM_CONSUL_INDEXES 32768u
/* Timeout of a blocking query if the client sends no `wait`. */
#define HM_CONSUL_BLOCKING_MS     300000u
#define HM_CONSUL_BLOCKING_MS_MAX 600000u

/* Indexes that rise when the data behind them changes. Each is at least the Unix time in
 * milliseconds, so that it is about the same on all nodes. http_extension.c stores how far
 * they have risen, so that none falls after a restart. Only the node's thread raises them; every
 * thread may read them. */
struct hm_consul_indexes {
    _Atomic uint64_t latest; /* the highest index of all services */
    _Atomic uint64_t nodes;  /* index of the list of members */
    /* Index per service, selected by the hash of its name; services may share an entry. */
    _Atomic uint64_t services[HM_CONSUL_INDEXES];
};

/* Raises the index of a service that has changed; NULL: something else has changed. */
void hm_consul_indexes_raise(struct hm_consul_indexes *indexes, const struct hm_name *service,
                             uint64_t unix_ms);
/* Raises the index of the list of members. */
void hm_consul_indexes_raise_nodes(struct hm_consul_indexes *indexes, uint64_t unix_ms);
/* Raises all indexes, because everything may have changed. */
void hm_consul_indexes_raise_all(struct hm_consul_indexes *indexes, uint64_t unix_ms);
/* The index for a request target of Consul's API; NULL: another target. */
const _Atomic uint64_t *hm_consul_indexes_of(const struct hm_consul_indexes *indexes,
                                             const char *target);

struct hm_consul_blocking {
    uint64_t index; /* the client's `index` parameter; 0: the query does not block */
    uint32_t wait_ms;
};

/* Reads the parameters `index` and `wait`; NULL: not given. False: one is invalid. */
bool hm_consul_blocking_read(const char *index, const char *wait, struct hm_consul_blocking *out);
/* Removes `index` and `wait` from a request target, so that equal queries have equal targets.
 * Invalid values stay, and are refused with the route's other parameters. */
struct hm_consul_blocking hm_consul_blocking_extract(char *target);
