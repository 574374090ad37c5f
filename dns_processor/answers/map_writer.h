/* The thread that writes the answer map. The node's thread composes the records of each changed
 * name, and passes them on as an order, so that large services and zones do not delay gossip.
 * Orders are processed in sequence. Other expensive work after changes belongs into this thread,
 * too: hm_dns_writer_run. */
#pragma once

#include "dns_processor/answers/answer_map.h"

struct hm_dns_writer;

/* Creates a writer without a thread: orders are processed at once, in the caller's thread. This
 * registers the caller with urcu_qsbr, and leaves it offline. */
struct hm_dns_writer *hm_dns_writer_new(void);

/* Starts the thread. `done` is called in it when an order has been processed for which
 * hm_dns_writer_wait has returned false. If no thread can be started, the writer continues without
 * one. */
void hm_dns_writer_start(struct hm_dns_writer *writer, void (*done)(void *context), void *context);

/* Processes all waiting orders, and ends the thread. The caller still owns the maps. NULL is
 * allowed. */
void hm_dns_writer_free(struct hm_dns_writer *writer);

/* ---- orders: only from one thread, which must be offline ---- */

/* New records of a name; see hm_dns_map_put and hm_dns_map_remove. */
struct hm_dns_put {
    struct hm_dns_map *map; /* after hm_dns_map_hand_over */
    struct hm_dns_zone *zone;
    struct hm_dns_name name;
    bool exists; /* false: the name is removed, and has no sets */
};
/* Writes the records of a name. Takes over the memory of the sets. Replaces a waiting order for the
 * same name. If thousands of names are waiting, blocks until some of them have been written. */
void hm_dns_writer_put(struct hm_dns_writer *writer, const struct hm_dns_put *put,
                       const struct hm_dns_set *sets, size_t count);

/* Sets the serial of all zones with an SOA record, after all previous records were written. */
void hm_dns_writer_serial(struct hm_dns_writer *writer, struct hm_dns_map *map, uint32_t serial);

/* Makes a zone signed. It must not have any names in this map yet. */
struct hm_dnssec_signer;
void hm_dns_writer_sign(struct hm_dns_writer *writer, struct hm_dns_map *map,
                        struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer);

/* Retires a map (hm_dns_map_retire) after all previous orders. */
void hm_dns_writer_free_map(struct hm_dns_writer *writer, struct hm_dns_map *map);

/* Calls `run` in the writer's thread, which is online: after all previous orders, and before all
 * later ones. */
void hm_dns_writer_run(struct hm_dns_writer *writer, void (*run)(void *argument), void *argument);

/* False: thousands of orders wait, so the caller should give no more; `done` is called when some of
 * them are done. Orders themselves never wait, because that would block the node's thread. Without
 * this limit, 10,000 services that come at once in 60 zones would take a gigabyte. */
bool hm_dns_writer_has_room(struct hm_dns_writer *writer);

/* The number of the last order. */
uint64_t hm_dns_writer_last(const struct hm_dns_writer *writer);

/* True if all orders are done. Waits some milliseconds for them, but only once while the writer is
 * busy for longer. False: `done` is called when they are done. */
bool hm_dns_writer_is_done(struct hm_dns_writer *writer);

/* Waits at most `ms` until an order and all previous ones have been processed. False: they have
 * not; `done` is called when they have. */
#define HM_DNS_WRITER_FOR_EVER UINT32_MAX /* for `ms`: no limit */
bool hm_dns_writer_wait(struct hm_dns_writer *writer, uint64_t order, uint32_t ms);
