/* A synthesis object translates cluster changes into a queue of names, and passes the names to a
 * builder (zone_builder.h) that generates their records. One object serves live answers for all of
 * this node's zones (catalog_sync.c). Each committed zone has a separate object with a view of
 * committed data (zone_image_builder.c). */
#pragma once

#include "dns_processor/answers/name_pairs.h"
#include "dns_processor/answers/rebuild_queue.h"
#include "dns_processor/answers/rrset_builder.h"
#include "dns_processor/role/zones/delegations.h"

struct hm_dns_synthesis {
    struct hm_dns *dns;
    const char *only_zone; /* the only zone to build; NULL for all zones of this node */
    struct hm_dns_view view;
    struct hm_dns_writer *writer;
    uint32_t max_ttl;                      /* limit for all TTLs; 0: none */
    struct hm_dns_build *build;            /* builds the current zones; NULL: not created yet */
    struct hm_dns_delegations delegations; /* the delegations that `build` was created with */
    struct hm_dns_rebuild_queue queue;     /* names that still have to be built */
    bool has_room;                         /* false while the writer's queue is full */
    uint64_t proxies;                      /* hash of the addresses of all nginx members */
    struct hm_dns_pairs gateways;          /* the services that have a gateway, with that host */
};

/* Rereads the delegations. Returns true if they changed, which makes `build` outdated. */
bool hm_dns_synthesis_delegates(struct hm_dns_synthesis *synthesis);
/* Creates a new builder and a new map for these zones and the delegations below them. The caller
 * owns both the new map and the previous map. */
void hm_dns_synthesis_begin(struct hm_dns_synthesis *synthesis, struct hm_dns_zone_config *zones,
                            size_t count);
/* Adds a host or service to the queue. */
void hm_dns_synthesis_add(struct hm_dns_synthesis *synthesis, enum hm_dns_subject subject,
                          const struct hm_name *name);
/* Queues all names other than hosts and services, and updates the name servers. */
void hm_dns_synthesis_add_others(struct hm_dns_synthesis *synthesis);
/* Returns true if records of this scope determine a zone's servers or the nginx members. */
bool hm_dns_lists_servers(const struct hm_name *scope);
/* Returns true if records of this scope are zone settings. */
bool hm_dns_is_setting(const struct hm_name *scope);
/* Queues the names that a change affects. Returns true if the change affects delegations or the
 * naming scheme; the caller must then rebuild everything, starting with hm_dns_synthesis_begin. */
bool hm_dns_synthesis_follow(struct hm_dns_synthesis *synthesis, const struct hm_change_note *note);
/* Builds queued names until `slice` is used up or the writer's queue is full. Returns true if
 * the queue is empty. */
bool hm_dns_synthesis_continue(struct hm_dns_synthesis *synthesis, struct hm_dns_slice *slice);
/* Frees `synthesis`, but not its map or its writer. */
void hm_dns_synthesis_fini(struct hm_dns_synthesis *synthesis);
