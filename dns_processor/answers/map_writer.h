/* The writer thread of the answer map. The node's thread builds the records of each changed name
 * and queues them as a job (an "order" in identifiers), so that large services and zones do not
 * delay gossip. Jobs run in sequence. Use hm_dns_writer_run for other expensive work that
 * follows a change. */
#pragma once

#include "dns_processor/answers/answer_map.h"

struct hm_dns_writer;

/* Creates a writer without a thread. Until hm_dns_writer_start, jobs run synchronously in the
 * calling thread, which must be registered with urcu_qsbr and is left offline. */
struct hm_dns_writer *hm_dns_writer_new(void);

/* Starts the writer thread. The thread calls `done` when a job completes for which
 * hm_dns_writer_wait returned false. If the thread cannot be started, jobs keep running
 * synchronously. */
void hm_dns_writer_start(struct hm_dns_writer *writer, void (*done)(void *context), void *context);

/* Runs all pending jobs, stops the thread and frees the writer. The caller still owns the maps.
 * Accepts NULL. */
void hm_dns_writer_free(struct hm_dns_writer *writer);

/* ---- jobs: submit from a single thread, which must be RCU offline ---- */

/* New records of a name; see hm_dns_map_put and hm_dns_map_remove. */
struct hm_dns_name_write {
    struct hm_dns_map *map; /* a map that was passed to hm_dns_map_hand_over */
    struct hm_dns_zone *zone;
    struct hm_dns_name name;
    bool exists; /* false: the name is removed, and has no sets */
};
/* Queues the records of a name, taking ownership of the sets' buffers. Replaces a pending job
 * for the same name. Does not wait for the writer thread; see hm_dns_writer_has_room. */
void hm_dns_writer_put(struct hm_dns_writer *writer, const struct hm_dns_name_write *put,
                       const struct hm_dns_set *sets, size_t count);

/* Queues edits of the RRsets of an existing name, which has no other RRsets. Takes ownership of the
 * array `edits`, which has at most HM_DNS_EDITS_MAX items. Until the next hm_dns_writer_put of the
 * name, all calls must list the same types in the same order. */
struct hm_dns_edit;
void hm_dns_writer_edit(struct hm_dns_writer *writer, const struct hm_dns_name_write *put,
                        struct hm_dns_edit *edits, size_t count);

/* Sets the serial of all zones with an SOA record, after all previous records were written. */
void hm_dns_writer_serial(struct hm_dns_writer *writer, struct hm_dns_map *map, uint32_t serial);

/* Enables signing for a zone. The zone must not have any names in this map yet. */
struct hm_dnssec_signer;
void hm_dns_writer_sign(struct hm_dns_writer *writer, struct hm_dns_map *map,
                        struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer);

/* Retires a map (hm_dns_map_retire) after all earlier jobs. */
void hm_dns_writer_free_map(struct hm_dns_writer *writer, struct hm_dns_map *map);

/* Calls `run` in the writer thread (RCU online), after all earlier jobs and before all later
 * jobs. */
void hm_dns_writer_run(struct hm_dns_writer *writer, void (*run)(void *argument), void *argument);

/* Returns false if the queue is full. The caller should then stop submitting until `done` is
 * called. Submitting never blocks, because that would stall the node's thread. Without this
 * backpressure, registering 10,000 services at once in 60 zones would take a gigabyte. */
bool hm_dns_writer_has_room(struct hm_dns_writer *writer);

/* Returns the sequence number of the last job submitted. */
uint64_t hm_dns_writer_last(const struct hm_dns_writer *writer);

/* Returns true if all jobs are complete. Waits a few milliseconds, unless the writer is still
 * busy with jobs that an earlier call waited for. After false, `done` is called on completion. */
bool hm_dns_writer_is_done(struct hm_dns_writer *writer);

/* Waits up to `ms` for job `order` and all earlier jobs to complete. Returns false on timeout;
 * `done` is then called on completion. */
#define HM_DNS_WRITER_NO_TIMEOUT UINT32_MAX /* as `ms`: wait without a time limit */
bool hm_dns_writer_wait(struct hm_dns_writer *writer, uint64_t order, uint32_t ms);
