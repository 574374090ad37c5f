/* Answers DNS queries: from the bytes of a query to the bytes of its answer, with the records of a
 * map (answer_map.h). No I/O. */
#pragma once

#include "dns_processor/answers/answer_map.h"
#include "dns_processor/dnssec/signed_answer.h"
#include "dns_processor/server/filter_chain.h"
#include "dns_processor/server/private_names.h"
#include "dns_processor/wire/counters.h"
#include "dns_processor/wire/delayed_answers.h"
#include "dns_processor/wire/tsig.h"

#include <time.h>

struct hm_dns_tsig_keys;

/* A multi-message response over TCP, such as a zone transfer. The TCP thread requests the next
 * message after the previous message was sent, so a slow client does not block others. */
struct hm_dns_stream {
    /* Writes the next message to `out` (HM_DNS_TCP_MAX bytes) and returns its size. Returns 0 on
     * error, which closes the connection. */
    size_t (*next)(struct hm_dns_stream *stream, uint8_t *out);
    bool done; /* the last message was written */
    /* Frees the stream, after the last message (`is_complete`), or when the connection ends early.
     */
    void (*end)(struct hm_dns_stream *stream, bool is_complete);
};

/* The client of a query. */
struct hm_dns_client {
    struct hm_addr addr;
    uint64_t time_ms; /* Unix time of the query */
    bool tcp;
    bool is_verified; /* the signature (TSIG) of the message was removed, if it had one */
    /* The message's TSIG state, or NULL if unsigned. Only transfer requests get here with an
     * invalid signature, marked by `error`. A handler that signs the response itself clears this
     * with hm_dns_tsig_end. */
    struct hm_dns_tsig *tsig;
};

/* Returns the name of the key that validly signed the client's message, or NULL. */
static inline const struct hm_dns_name *hm_dns_client_key(const struct hm_dns_client *client)
{
    return client->tsig && !client->tsig->error ? &client->tsig->key.name : NULL;
}

struct hm_dns_answerer;

/* Answers queries for zone transfers (AXFR, IXFR). Its functions are called in any thread. */
struct hm_dns_transfer_handler {
    /* Writes the response, or its first message, to `out` and returns its size. Sets
     * `answerer->stream` if more messages follow. Returns 0 if the response has only `rcode`. */
    size_t (*answer)(struct hm_dns_transfer_handler *transfer_handler,
                     struct hm_dns_answerer *answerer, const struct hm_dns_client *client,
                     struct hm_bytes packet, const struct hm_dns_query *query, uint8_t *out,
                     enum hm_dns_rcode *rcode);
    /* Returns true if the client may transfer the zone and is querying for a transfer or the SOA
     * record. May be NULL. */
    bool (*is_secondary)(struct hm_dns_transfer_handler *transfer_handler,
                         const struct hm_dns_client *client, const struct hm_dns_query *query);
};

/* Receives notifications (NOTIFY) that zones of other servers have changed, in any thread. */
struct hm_dns_notify_handler {
    /* `key` is the TSIG key that signed the message, or NULL. Returns false if the sender may
     * not send NOTIFY for this zone. */
    bool (*deliver)(struct hm_dns_notify_handler *notified, const struct hm_dns_name *zone,
                    const struct hm_addr *from, const struct hm_dns_name *key);
};

/* Per-thread state for answering queries. */
struct hm_dns_answerer {
    const struct hm_dns_map *map;
    uint16_t udp_payload; /* largest UDP answer: HM_DNS_UDP_MIN .. HM_DNS_UDP_MAX */
    /* The client of the current query may not resolve private names. Set before each query. */
    bool hides_private_names;
    /* Changes with each answer, and determines the first record of a set: count * rotation /
     * 2^32. */
    uint32_t rotation;
    struct hm_dns_counters counters;
    const struct hm_dns_filters *filters; /* NULL: no filters; the pointer is replaced with RCU */
    const struct hm_dns_tsig_keys *keys;  /* NULL: no TSIG keys; the pointer is replaced with RCU */
    uint16_t thread;                      /* number of the thread, for filters */
    struct hm_dns_transfer_handler *transfer_handler; /* NULL: queries for transfers are refused */
    /* Further messages of the last answer, which the caller sends; NULL: none. */
    struct hm_dns_stream *stream;
    struct hm_dns_updater *updater;                 /* NULL: updates are refused */
    struct hm_dns_notify_handler *notify_handler;   /* NULL: NOTIFY is not handled */
    struct hm_dns_refusal_handler *refusal_handler; /* NULL: private names are not restricted */
    struct hm_dnssec_rate_limit allowance;
    struct hm_nsec3_hashes hashes;
};

/* What the caller has to do with a message. */
enum hm_dns_outcome {
    HM_DNS_NO_RESPONSE, /* send no response */
    HM_DNS_ANSWERED,    /* send the answer */
    /* Pass the query to hm_dns_answer_peer, because the answer depends on the client. */
    HM_DNS_NEEDS_CLIENT,
    HM_DNS_UPDATE, /* pass the message to `updater` */
};

struct hm_dns_answer_result {
    enum hm_dns_outcome outcome;
    size_t size; /* size of the answer in bytes; 0: no answer */
};

/* Answers a query without filters. `out` must hold HM_DNS_TCP_MAX bytes for `tcp`, otherwise
 * `udp_payload` bytes. The calling thread must be registered with urcu_qsbr and online. */
struct hm_dns_answer_result hm_dns_answer(struct hm_dns_answerer *answerer, struct hm_bytes packet,
                                          bool tcp, uint8_t *out);

/* Answers the messages that depend on the client (HM_DNS_NEEDS_CLIENT): queries for transfers and
 * for hidden private names, and notifications. Returns the size; 0: send no answer. */
size_t hm_dns_answer_peer(struct hm_dns_answerer *answerer, const struct hm_dns_client *client,
                          struct hm_bytes packet, uint8_t *out);
/* Answers a NOTIFY message whose TSIG record was removed (notify_handler.c). Returns the response
 * size, or 0 if the message is malformed. */
size_t hm_dns_answer_notification(const struct hm_dns_answerer *answerer,
                                  const struct hm_dns_client *client, struct hm_bytes packet,
                                  uint8_t *out);

/* Answers a query, and calls the filters. A separate function, so that a server without filters
 * does not pay for them. Never returns HM_DNS_NEEDS_CLIENT. */
struct hm_dns_answer_result hm_dns_answer_filtered(struct hm_dns_answerer *answerer,
                                                   const struct hm_dns_filters *filters,
                                                   const struct hm_dns_client *client,
                                                   struct hm_bytes packet, uint8_t *out);

/* Verifies a message's TSIG signature, if any, answers the message and signs the response.
 * Called by hm_dns_answer and hm_dns_answer_filtered. `client` is NULL without filters. */
struct hm_dns_answer_result hm_dns_answer_with_tsig(struct hm_dns_answerer *answerer,
                                                    const struct hm_dns_filters *filters,
                                                    const struct hm_dns_client *client,
                                                    struct hm_bytes packet, bool tcp, uint8_t *out);

/* Overrides the decision `next` of the filters for a private name that is hidden from the client.
 * The transfer handler decides about transfers. Returns the new decision (private_names.c). */
[[gnu::cold]] enum hm_dns_filter_action
hm_dns_refuse_private_name(const struct hm_dns_answerer *answerer,
                           const struct hm_dns_filters *filters, const struct hm_dns_query *query,
                           struct hm_dns_exchange *exchange, enum hm_dns_filter_action next);

/* Returns the maximum response size for this query. */
static inline size_t hm_dns_answer_limit(const struct hm_dns_answerer *answerer,
                                         const struct hm_dns_query *query, bool tcp)
{
    if (tcp) {
        return HM_DNS_TCP_MAX;
    }
    /* Values below 512 count as 512 (RFC 6891, section 6.2.3). */
    if (query->udp_payload <= HM_DNS_UDP_MIN) {
        return HM_DNS_UDP_MIN;
    }
    return hm_min(query->udp_payload, answerer->udp_payload);
}

/* Returns the Unix time in milliseconds from a coarse clock, which may lag by a few
 * milliseconds. */
static inline uint64_t hm_dns_time_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Returns the current map, which is valid until the thread's next quiescent state. */
static inline const struct hm_dns_map *hm_dns_map_of(const struct hm_dns_answerer *answerer)
{
    return __atomic_load_n(&answerer->map, __ATOMIC_ACQUIRE);
}

/* Returns the current filters, or NULL. They are valid until the thread's next quiescent state. */
static inline const struct hm_dns_filters *hm_dns_filters_of(const struct hm_dns_answerer *answerer)
{
    return __atomic_load_n(&answerer->filters, __ATOMIC_ACQUIRE);
}

/* Returns true if public clients may not resolve private names. `filters` may be NULL. */
static inline bool hm_dns_restricts_private_names(const struct hm_dns_answerer *answerer,
                                                  const struct hm_dns_filters *filters)
{
    return answerer->refusal_handler && !(filters && filters->has_acl);
}

/* Returns true if the client may not learn the records at a name to which another record points. */
static inline bool hm_dns_hides_name(const struct hm_dns_answerer *answerer, struct hm_bytes name)
{
    return answerer->hides_private_names && hm_dns_name_is_private(name);
}
