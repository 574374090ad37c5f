/* A queue of hosts, services and names whose records must be rebuilt. All changes go through it,
 * from a single name to a whole zone. Each event loop iteration does a limited amount of work;
 * otherwise the node would stop reading messages and its peers would declare it failed. A single
 * change is therefore built immediately, and the rest of a burst waits in the queue, which holds
 * each item only once. */
#pragma once

#include "core/base/hash_index.h"

#include <hivemind/base.h>

/* The unit of work is one instance or address that the builder collects. */
#define HM_DNS_NAME_WORK  32u   /* the work of a name, apart from its instances and addresses */
#define HM_DNS_SLICE      1000u /* maximum names per iteration; takes a few milliseconds */
#define HM_DNS_SLICE_WORK (HM_DNS_SLICE * HM_DNS_NAME_WORK)

/* Work budget: counts the work in the current event loop iteration. All hooks of an iteration see
 * the same timestamp. A zeroed struct is valid. */
struct hm_dns_slice {
    hm_ms turn;
    size_t done;
};
/* Returns true if the budget of this iteration is not yet used up. */
static inline bool hm_dns_slice_is_open(struct hm_dns_slice *slice, hm_ms now)
{
    slice->done = slice->turn == now ? slice->done : 0;
    slice->turn = now;
    return slice->done < HM_DNS_SLICE_WORK;
}

enum hm_dns_subject {
    HM_DNS_SUBJECT_HOST,
    HM_DNS_SUBJECT_SERVICE,
    HM_DNS_SUBJECT_NAME,   /* a domain name */
    HM_DNS_SUBJECT_ZONE,   /* the name servers of a zone */
    HM_DNS_SUBJECT_VHOSTS, /* the virtual hosts of a service; without a name, of all services */
    HM_DNS_SUBJECT_STATIC, /* the names of a zone that do not come from the service catalog */
};

struct hm_dns_rebuild_item {
    enum hm_dns_subject subject;
    bool logs_unserved;   /* log a message if the name is not served */
    struct hm_bytes text; /* name of the subject, NUL-terminated */
};

/* A zeroed struct is a valid empty queue. */
struct hm_dns_rebuild_queue {
    struct hm_dns_rebuild_item *items; /* their text is allocated from `arena` */
    size_t first;                      /* index of the first pending item */
    size_t count;            /* number of items, including the finished items before `first` */
    struct hm_index by_text; /* index of the pending items */
    struct hm_arena arena;
};

/* Adds a copy of an item, unless an equal item is pending. */
void hm_dns_rebuild_queue_add(struct hm_dns_rebuild_queue *queue,
                              const struct hm_dns_rebuild_item *item);
bool hm_dns_rebuild_queue_is_empty(const struct hm_dns_rebuild_queue *queue);
/* Pops the first item, which is valid until the next take or clear. Returns false if the queue is
 * empty. */
bool hm_dns_rebuild_queue_take(struct hm_dns_rebuild_queue *queue, struct hm_dns_rebuild_item *out);
/* Removes all items. */
void hm_dns_rebuild_queue_clear(struct hm_dns_rebuild_queue *queue);
void hm_dns_rebuild_queue_fini(struct hm_dns_rebuild_queue *queue);
