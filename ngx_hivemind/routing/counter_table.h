/* A table of request counters, in memory that all nginx workers and the node share. Updates are
 * lock-free, and the table remains valid if a process dies at any point.
 *
 * Slots are allocated in order and found through a hash index, so only the pages of used slots
 * become resident. A slot that has been idle for an hour can be reused. Each slot also has the
 * earlier values of its counters, which therefore survive the restart of the node at a reload. */
#pragma once

#include "core/base/ids.h"
#include "ngx_hivemind/protocol/traffic_rows.h"

#define HM_COUNTER_SLOTS_MAX 16384u
#define HM_COUNTER_IDLE_MS   3600000u
#define HM_COUNTER_SAMPLES   7u
/* In place of the number of a sample: since the slot was allocated, and without `hidden`. */
#define HM_COUNTER_LIFETIME HM_COUNTER_SAMPLES

/* The counters of an endpoint, or of a service. */
struct hm_counter_slot {
    uint64_t key;     /* from hm_counter_key; 0: the slot is unused, or is being changed */
    uint64_t used_at; /* time of the last use, as hm_ms */
    struct hm_traffic_counts counts;
    /* What the traffic figures add to `counts`: failures that no HTTP status shows. The released
     * metrics are defined without these failures. */
    struct hm_traffic_counts hidden;
    /* Only for an endpoint: the total duration of the attempts, and moving averages over the last
     * 64 attempts or so. */
    uint64_t time_ms;
    uint64_t averaged;
    uint64_t response_us; /* time to first byte */
    uint64_t errors_ppm;
    uint64_t answered_at;  /* when an attempt with a response last ended, as hm_ms */
    uint64_t responded_at; /* when the newest known response began, as hm_ms */
    uint64_t queued_at;    /* likewise, among the responses that may have waited in a queue */
    uint64_t busy_since;   /* when the current period of hm_endpoint_counts_is_busy began */
    uint64_t busy_at;      /* when that period was last prolonged */
    /* Only for a service: the first and the last request, as hm_ms, of the latest series of
     * requests that could not connect to a healthy endpoint. */
    uint64_t unreachable_since;
    uint64_t unreachable_at;
    struct hm_name service;
    struct hm_addr addr; /* none for a service */
    struct hm_traffic_counts samples[HM_COUNTER_SAMPLES];
};

/* A zeroed struct is valid and empty. */
struct hm_counter_table {
    uint32_t used;                        /* number of allocated slots */
    hm_ms overflowed_at;                  /* when a key last found no slot; 0: never */
    struct hm_counter_slot overflow_slot; /* total for the keys without a slot */
    uint16_t cells[HM_COUNTER_SLOTS_MAX]; /* the number of a slot plus 1; 0: free */
    struct hm_counter_slot slots[HM_COUNTER_SLOTS_MAX];
};

/* Returns the key for a hash. */
static inline uint64_t hm_counter_key(uint64_t hash)
{
    return hash ? hash : 1;
}

/* Returns the slot of a key, or NULL. */
struct hm_counter_slot *hm_counter_table_find(struct hm_counter_table *table, uint64_t key);
/* Allocates a slot for a key that has none. Returns `overflow_slot` if there is no room. Workers
 * that race can each allocate a slot for the same key. */
struct hm_counter_slot *hm_counter_table_allocate(struct hm_counter_table *table, uint64_t key,
                                                  const struct hm_name *service,
                                                  const struct hm_addr *addr, hm_ms now);

/* Adds `more` to a counter in the shared memory. */
static inline void hm_counter_add(uint64_t *counter, uint64_t more)
{
    if (more) {
        (void)__atomic_fetch_add(counter, more, __ATOMIC_RELAXED);
    }
}

static inline void hm_counter_slot_add(struct hm_counter_slot *slot,
                                       const struct hm_traffic_counts *more, hm_ms now)
{
    __atomic_store_n(&slot->used_at, now, __ATOMIC_RELAXED);
    hm_counter_add(&slot->counts.requests, more->requests);
    hm_counter_add(&slot->counts.errors, more->errors);
    hm_counter_add(&slot->counts.unserved, more->unserved);
    hm_counter_add(&slot->counts.first_byte_ms, more->first_byte_ms);
}

/* Adds an error to `hidden`, and also its request unless `counts` has that request. */
void hm_counter_slot_add_hidden_error(struct hm_counter_slot *slot, bool is_counted,
                                      uint64_t waited_ms, hm_ms now);

/* ---- reading; a compromised worker may have written anything ---- */

/* Returns the number of allocated slots. */
uint32_t hm_counter_table_size(const struct hm_counter_table *table);
/* Stores the current counters of all slots as the sample with this number. */
void hm_counter_table_sample(struct hm_counter_table *table, uint32_t sample);

struct hm_counter_reading {
    struct hm_name service;
    struct hm_addr addr;
    struct hm_traffic_counts counts; /* since the requested sample */
    uint64_t time_ms;                /* since the slot was allocated */
};

/* Sums all slots that have the key of slot `number`. Returns false if that slot is not the first
 * slot of its key, is being changed, or is invalid. */
HM_MUST_USE bool hm_counter_table_read(const struct hm_counter_table *table, uint32_t number,
                                       uint32_t sample, struct hm_counter_reading *out);
