/* Lost sites: virtual hosts that stay granted to their service after the last host that announced
 * them has failed (core/state/vhost_reservations.c). */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/view.h"

struct hm_lost_site {
    struct hm_name service;
    struct hm_bytes vhost;
    struct hm_id host;
    uint64_t index;    /* log index of the reservation */
    bool is_forgotten; /* `hivemind forget` has dismissed the outage */
};

struct hm_lost_site_list {
    const struct hm_lost_site *items;
    size_t count;
};

/* An index of the view's records by service, which is built on first use. A zeroed struct is valid.
 */
struct hm_lost_sites {
    bool is_built;
    struct hm_lost_site *items; /* sorted by service ignoring case, and by virtual host */
    size_t count;
    struct hm_arena arena;
    /* The remaining fields hold the dismissals below feature level 10, which are not records. */
    struct hm_named_host {
        struct hm_id id;
        struct hm_name name;
    } * hosts; /* a ring of the latest failed hosts; a reservation has only an id */
    size_t host_count;
    size_t oldest_host;
    struct hm_index forgotten; /* the reservations that were dismissed */
};

/* Returns the lost sites of a service. They are valid until the next change of
 * `lost`. */
struct hm_lost_site_list hm_lost_sites_find(struct hm_lost_sites *lost, const struct hm_view *view,
                                            const struct hm_name *service);
/* Call this whenever a grant, a reservation or a dismissal changes. */
void hm_lost_sites_invalidate(struct hm_lost_sites *lost);
/* Records the name of a failed host, for hm_lost_sites_forget. */
void hm_lost_sites_note_host(struct hm_lost_sites *lost, const struct hm_id *id,
                             const struct hm_name *name);
/* Marks the lost sites of the service or host `name` as forgotten. */
void hm_lost_sites_forget(struct hm_lost_sites *lost, const struct hm_view *view,
                          const struct hm_name *name);
void hm_lost_sites_fini(struct hm_lost_sites *lost);
