/* Lost sites: virtual hosts that stay granted to their service after the last host that announced
 * them has failed (core/state/sites/vhost_reservations.c). */
#pragma once

#include "core/state/view/view.h"

struct hm_lost_site {
    struct hm_name service;
    struct hm_bytes vhost;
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
};

/* Returns the lost sites of a service. They are valid until the next change of
 * `lost`. */
struct hm_lost_site_list hm_lost_sites_find(struct hm_lost_sites *lost, const struct hm_view *view,
                                            const struct hm_name *service);
/* Call this whenever a grant, a reservation or a dismissal changes. */
void hm_lost_sites_invalidate(struct hm_lost_sites *lost);
void hm_lost_sites_fini(struct hm_lost_sites *lost);
