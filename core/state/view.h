/* A node's copy of the replicated state: members and records. Only events change it, on voters as
 * on all other nodes. A node that carries feed `members` alone has no records. */
#pragma once

#include "core/state/members.h"
#include "core/state/records.h"

#include <hivemind/module.h> /* the scopes of the core */

/* The epoch of a new cluster, and by how much a recovery raises it. Other events raise it by one,
 * and never so often that the two could be confused. */
#define HM_EPOCH_FIRST    1u
#define HM_EPOCH_RECOVERY 65536u

/* All zero is a valid empty view: no cluster yet. */
struct hm_view {
    uint64_t cluster; /* 0: none */
    uint64_t epoch;
    struct hm_id history;
    uint64_t index;            /* of the latest event seen */
    uint64_t members_position; /* of the latest event of feed members */
    uint64_t state_position;   /* of the latest event of feed state, */
    uint64_t state_epoch;      /* which was of this epoch: that of the records */
    uint64_t time_ms;          /* log time of the latest event */
    uint64_t total;            /* number of members in the cluster */
    struct hm_members members; /* the members that this node knows; on a control node all */
    /* scope hosts: key is the id in hex, value a message `push`; scope lites: key is the name in
     * lower case, value a message `lite_record`, and what it serves is in scope hosts */
    struct hm_records records;
};

/* Brings the view forward by one event. HM_BAD_BYTES: its body is not an event of this release, and
 * the view is as before: a node must stop rather than diverge. An event that the view has already
 * (by the feed's position) changes nothing. */
HM_MUST_USE enum hm_status hm_view_evolve(struct hm_view *view, const struct hm_event *event);

/* The committed config of a host, decoded into `arena`; false when there is none. */
bool hm_view_host(const struct hm_view *view, const struct hm_id *host, struct hm_arena *arena,
                  struct hm_host_state *out);

/* Name and address of a host with a committed config, from its record; false: there is no such
 * record, or not yet. */
bool hm_view_place(const struct hm_view *view, const struct hm_id *host, struct hm_host_place *out);

/* The lite host of this name (without case); false when there is none. */
bool hm_view_lite(const struct hm_view *view, const struct hm_name *name, struct hm_lite *out);
/* Walks the lite hosts in order of names: start with an empty `name`, which it moves on; false at
 * the end. */
bool hm_view_next_lite(const struct hm_view *view, struct hm_name *name, struct hm_lite *out);

/* A host that is no member any more and whose instances the removal brake keeps. */
bool hm_view_braked(const struct hm_view *view, const struct hm_id *host, struct hm_braked *out);
/* Walks them in order of ids: start with an id of none, which it moves on; false at the end. */
bool hm_view_next_braked(const struct hm_view *view, struct hm_id *host, struct hm_braked *out);

/* The reservation of a virtual host: nobody serves it now, and it is kept for its service. False:
 * there is none. */
bool hm_view_reserved(const struct hm_view *view, struct hm_bytes key, struct hm_vacant_vhost *out);
bool hm_view_read_reserved(struct hm_bytes value, struct hm_vacant_vhost *out);
/* When the first reservation ends, in log time; UINT64_MAX: there is none. */
uint64_t hm_view_reserved_until(const struct hm_view *view);

/* Was this committed zone given up: does no DNS server name it any more, not even one that has
 * failed? While no zone at all is named, as when the only DNS server has left, none was. */
bool hm_view_zone_is_given_up(const struct hm_view *view, struct hm_bytes zone);

/* Is an event of this kind in feed `members`? */
bool hm_view_tells_members(enum hm_message_kind kind);

/* The view in a snapshot: all else of that is zero, and its lists live in `arena` and in the view.
 * And back, into one that is empty. */
void hm_view_describe(const struct hm_view *view, struct hm_arena *arena,
                      struct hm_state_snapshot *out);
void hm_view_restore(struct hm_view *view, const struct hm_state_snapshot *snapshot);

/* Removes all members and records, but the table of members goes on to keep its rings. */
void hm_view_clear(struct hm_view *view);
void hm_view_fini(struct hm_view *view);
