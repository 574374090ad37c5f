/* The member table, sorted by ID. */
#pragma once

#include "core/base/hash_index.h"
#include "core/gossip/rings.h"
#include "core/wire/message.h"

struct hm_members_chunk;
struct hm_members_roles;

/* A zero-initialized struct is a valid empty table. */
struct hm_members {
    struct hm_member **items; /* sorted by ID; members with equal roles share a role list */
    size_t count;
    struct hm_index by_name; /* hm_hash_name_nocase -> number */
    struct hm_index by_addr;
    struct hm_members_chunk **chunks; /* memory of the members: number -> slot */
    size_t chunk_count;
    uint32_t first_free;            /* number + 1 of the first free slot; 0: none */
    struct hm_members_roles *roles; /* the shared role lists */
    size_t roles_count;
    uint32_t first_unshared; /* number + 1 of the first member with a private role list; 0: none */
    /* The rings of all members, and the rings of the members that receive feed `state`.
     * Maintained only after hm_members_keep_rings. */
    struct hm_rings rings;
    struct hm_rings state_rings;
};

/* Starts maintaining `rings` rings of the members that receive feed `state` and, if `all` is
 * true, also of all members. The table must be empty, and must not move afterwards, because the
 * rings point to it. */
void hm_members_keep_rings(struct hm_members *members, uint32_t rings, bool all);

const struct hm_member *hm_members_find(const struct hm_members *members, const struct hm_id *id);
/* Finds a member by name, ignoring case. Returns NULL if there is none. */
const struct hm_member *hm_members_find_name(const struct hm_members *members,
                                             const struct hm_name *name);
const struct hm_member *hm_members_find_addr(const struct hm_members *members,
                                             const struct hm_addr *addr);
/* Adds a copy of `member`, replacing any member with the same ID. */
void hm_members_put(struct hm_members *members, const struct hm_member *member);
/* Removes a member. Returns false if no member has this ID. */
bool hm_members_remove(struct hm_members *members, const struct hm_id *id);
/* Removes all members. The ring configuration is preserved. */
void hm_members_clear(struct hm_members *members);
void hm_members_fini(struct hm_members *members);

/* Convert between a member of a table and its slot number, which identifies it on the rings. */
const struct hm_member *hm_members_at(const struct hm_members *members, uint32_t number);
uint32_t hm_members_number(const struct hm_member *member);

/* The role of members that announce services. */
#define HM_ROLE_HOST "host"
/* Bits of a member's `feeds`. */
#define HM_MEMBER_CARRIES_STATE  1u
#define HM_MEMBER_CONSUMES       2u
#define HM_MEMBER_LEAVES_CONTROL 4u /* leaves the control role when another node replaces it */
#define HM_MEMBER_HOLDS_LEVEL    8u /* supports the level after `feature`; see feature_hold.h */

bool hm_member_has_role(const struct hm_member *member, const char *role);
/* Returns the member in a joined, changed, left or failed event; NULL for any other event. */
const struct hm_member *hm_event_member(const struct hm_message *body);
/* Appends the member's roles, separated by `between`. */
void hm_member_put_roles(const struct hm_member *member, char between, struct hm_buf *out);
/* Iterator over the members that have a role, in no particular order. Start with a zeroed
 * struct; hm_members_next returns NULL at the end. The table must not change during iteration. */
struct hm_members_walk {
    size_t list;
    uint32_t next;
};
const struct hm_member *hm_members_next(const struct hm_members *members, const char *role,
                                        struct hm_members_walk *walk);
/* Returns the number of members that have the role. */
size_t hm_members_count_role(const struct hm_members *members, const char *role);
