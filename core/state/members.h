/* The table of members, in order of their ids. */
#pragma once

#include "core/base/hash_index.h"
#include "core/engine/rings.h"
#include "core/wire/message.h"

struct hm_members_chunk;
struct hm_members_roles;

/* All zero is a valid empty table. */
struct hm_members {
    struct hm_member **items; /* by rising id; members with the same roles share a list of them */
    size_t count;
    struct hm_index by_name; /* hm_hash_name_nocase -> number */
    struct hm_index by_addr;
    struct hm_members_chunk **chunks; /* memory of the members: number -> slot */
    size_t chunk_count;
    uint32_t free;                  /* number + 1 of the first free slot; 0: none */
    struct hm_members_roles *roles; /* the lists of roles that there are */
    size_t roles_count;
    uint32_t odd; /* number + 1 of the first member whose list is its own; 0: none */
    /* The rings of all members, and those of members that carry feed `state`; only if
     * hm_members_keep_rings was called. */
    struct hm_rings rings;
    struct hm_rings state_rings;
};

/* Keeps the members in ring order from now on; call it on an empty table. `all`: rings of all
 * members; otherwise only of those that carry feed state. The rings point to the table, which must
 * not move. */
void hm_members_keep_rings(struct hm_members *members, uint32_t rings, bool all);

const struct hm_member *hm_members_find(const struct hm_members *members, const struct hm_id *id);
/* Names are compared without case. */
const struct hm_member *hm_members_find_name(const struct hm_members *members,
                                             const struct hm_name *name);
const struct hm_member *hm_members_find_addr(const struct hm_members *members,
                                             const struct hm_addr *addr);
/* Adds a member, or replaces the one with the same id. Copied. */
void hm_members_put(struct hm_members *members, const struct hm_member *member);
/* Removes a member; false: there was none with this id. */
bool hm_members_remove(struct hm_members *members, const struct hm_id *id);
/* Removes all members; the table goes on to keep its rings. */
void hm_members_clear(struct hm_members *members);
void hm_members_fini(struct hm_members *members);

/* The member with this number on the rings; and the number of a member of a table. */
const struct hm_member *hm_members_at(const struct hm_members *members, uint32_t number);
uint32_t hm_members_number(const struct hm_member *member);

/* The role of members that announce services. */
#define HM_ROLE_HOST "host"
/* Bits of a member's `feeds`. */
#define HM_MEMBER_CARRIES_STATE 1u
#define HM_MEMBER_CONSUMES      2u
#define HM_MEMBER_GIVES_UP      4u /* role control, when another control node has its place */

/* The words by which a joiner knows that another machine runs under its id. */
#define HM_COPY_REFUSAL "does not admit a clone"
/* Why the last control node may not leave; for its name, and for what is said if there are other
 * machines. */
#define HM_LAST_CONTROL                                                                           \
    "node %s is the whole control plane%s: removing it would destroy the cluster. Add a control " \
    "node first, or stop the node instead"
#define HM_LAST_MACHINE " (the control role is on no other machine)"
/* The same for the last one with a role that keeps something; with its name three times. */
#define HM_LAST_OF_ROLE                                                                          \
    "the data of role %s is on no other machine: run `hivemind role add %s` on another control " \
    "node to replicate it, or `hivemind role remove %s` here to discard it"

bool hm_member_has_role(const struct hm_member *member, const char *role);
/* The member that an event is about, as it was or is; NULL: it is about none. */
const struct hm_member *hm_event_member(const struct hm_message *body);
/* Appends the member's roles, separated by `between`. */
void hm_member_put_roles(const struct hm_member *member, char between, struct hm_buf *out);
/* Walks the members with a role, in no order: starts from all zero, NULL at the end. The table must
 * not change meanwhile. */
struct hm_members_walk {
    size_t list;
    uint32_t next;
};
const struct hm_member *hm_members_next(const struct hm_members *members, const char *role,
                                        struct hm_members_walk *walk);
/* How many members have the role. */
size_t hm_members_count_role(const struct hm_members *members, const char *role);
