/* Builds the pages in which a node lists the instances of its catalog.
 *
 * Instances are ordered by service name (ignoring case), host name and host ID. A page begins at a
 * position in this order, so the node keeps no state between pages, and any node can continue a
 * listing. An instance that exists during the whole listing is on exactly one page. */
#pragma once

#include "core/node/catalog/catalog.h"
#include "core/node/queries/instance_groups.h"
#include "core/node/runtime/node_struct.h"

/* A zeroed struct is the start of a listing. */
struct hm_instance_position {
    struct hm_name service;
    struct hm_name host;
    struct hm_id host_id;
};

/* A page never splits the instances that one host has of a service, so it can exceed these limits
 * by that much. */
struct hm_instance_page_limits {
    size_t count; /* number of entries; not 0 */
    size_t bytes; /* approximate encoded size */
    size_t work;  /* see listing_queue.h; checked only between two services */
};

struct hm_instance_selection {
    struct hm_name tag;                 /* empty: any */
    const struct hm_catalog_host *host; /* NULL: any */
    const struct hm_label *services;    /* in any order, with duplicates */
    size_t service_count;               /* 0: any */
    bool with_vhosts;                   /* only instances that announce a virtual host */
    bool not_passing;                   /* only instances that are unhealthy or not served */
    struct hm_instance_position from;   /* the first position that is selected */
    struct hm_instance_groups *groups;  /* omits similar instances; NULL: none is omitted */
};

/* A zeroed struct is an empty last page. The entries point into the catalog. */
struct hm_instance_page {
    struct hm_listed_instance *items;
    size_t count;
    bool has_more;
    struct hm_instance_position next; /* valid if `has_more` is true */
    size_t work;                      /* see listing_queue.h */
    struct hm_arena arena;
};

/* Fills the empty page `out` from the node's catalog, which must exist. */
void hm_instance_page_build(const struct hm_node *node,
                            const struct hm_instance_selection *selection,
                            const struct hm_instance_page_limits *limits,
                            struct hm_instance_page *out);
void hm_instance_page_fini(struct hm_instance_page *page);

/* Convert between a position and the cursor in a message. An empty cursor is the start of a
 * listing. hm_instance_position_decode returns false, with `out` undefined, for invalid bytes. */
void hm_instance_position_encode(const struct hm_instance_position *position, struct hm_buf *out);
HM_MUST_USE bool hm_instance_position_decode(struct hm_bytes cursor,
                                             struct hm_instance_position *out);
