#include "core/state/view/members.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

#include <string.h>

#define CHUNK 32u
/* Maximum number of shared role lists. Beyond this limit, a member gets a private copy. */
#define ROLES_MAX 64u

/* The memory of a member, which does not move until the member is removed. */
struct hm_members_slot {
    struct hm_member member;
    uint32_t number;
    /* Index + 1 of the shared role list; 0: the list is private. In a free slot: number + 1 of
     * the next free slot. */
    uint32_t shared;
    uint32_t next; /* number + 1 of the next member with the same list of roles; 0: none */
    uint32_t previous;
};

struct hm_members_chunk {
    struct hm_members_slot slots[CHUNK];
};

/* A list of roles that members share. */
struct hm_members_roles {
    struct hm_label *list;
    uint32_t count;
    uint32_t first; /* number + 1 of the first member with this list; 0: none */
};

/* ---- slots ---- */

static struct hm_members_slot *slot_at(const struct hm_members *members, uint32_t number)
{
    return &members->chunks[number / CHUNK]->slots[number % CHUNK];
}

const struct hm_member *hm_members_at(const struct hm_members *members, uint32_t number)
{
    return &slot_at(members, number)->member;
}

uint32_t hm_members_number(const struct hm_member *member)
{
    return ((const struct hm_members_slot *)member)->number;
}

static struct hm_members_slot *allocate_slot(struct hm_members *members)
{
    if (members->first_free == 0) {
        struct hm_members_chunk *chunk = hm_alloc(1, sizeof *chunk);
        HM_APPEND(members->chunks, members->chunk_count) = chunk;
        for (uint32_t i = CHUNK; i > 0; i--) {
            uint32_t number = (uint32_t)(members->chunk_count - 1) * CHUNK + i - 1;
            chunk->slots[i - 1].number = number;
            chunk->slots[i - 1].shared = members->first_free;
            members->first_free = number + 1;
        }
    }
    struct hm_members_slot *slot = slot_at(members, members->first_free - 1);
    members->first_free = slot->shared;
    return slot;
}

/* ---- roles ---- */

static bool same_roles(const struct hm_members_roles *roles, const struct hm_member *member)
{
    bool same = roles->count == member->roles_count;
    for (uint32_t i = 0; same && i < roles->count; i++) {
        same = hm_name_equal(&roles->list[i].name, &member->roles[i].name);
    }
    return same;
}

static struct hm_label *copy_roles(const struct hm_member *member)
{
    struct hm_label *list = hm_alloc(member->roles_count, sizeof *list);
    if (member->roles_count) {
        memcpy(list, member->roles, member->roles_count * sizeof *list);
    }
    return list;
}

/* Returns the head of the linked list of members that use this role list. */
static uint32_t *chain_of(struct hm_members *members, uint32_t shared)
{
    return shared ? &members->roles[shared - 1].first : &members->first_unshared;
}

static void link_slot(struct hm_members *members, struct hm_members_slot *slot)
{
    uint32_t *first = chain_of(members, slot->shared);
    slot->previous = 0;
    slot->next = *first;
    if (*first) {
        slot_at(members, *first - 1)->previous = slot->number + 1;
    }
    *first = slot->number + 1;
}

static void unlink_slot(struct hm_members *members, const struct hm_members_slot *slot)
{
    uint32_t *before = slot->previous ? &slot_at(members, slot->previous - 1)->next
                                      : chain_of(members, slot->shared);
    *before = slot->next;
    if (slot->next) {
        slot_at(members, slot->next - 1)->previous = slot->previous;
    }
}

/* Most members have the same roles as others, so equal lists are stored once. */
static void set_roles(struct hm_members *members, struct hm_members_slot *slot,
                      const struct hm_member *member)
{
    size_t at = 0;
    size_t unused = members->roles_count;
    while (at < members->roles_count && !same_roles(&members->roles[at], member)) {
        if (members->roles[at].first == 0) {
            unused = at;
        }
        at++;
    }
    if (at == members->roles_count && unused == ROLES_MAX) {
        slot->shared = 0;
        slot->member.roles = copy_roles(member);
        return;
    }
    if (at == members->roles_count) {
        at = unused;
        if (at == members->roles_count) {
            HM_APPEND(members->roles, members->roles_count) = (struct hm_members_roles){0};
        }
        hm_free(members->roles[at].list);
        members->roles[at] = (struct hm_members_roles){copy_roles(member), member->roles_count, 0};
    }
    slot->shared = (uint32_t)at + 1;
    slot->member.roles = members->roles[at].list;
}

/* Detaches a member from its role list. An unused shared list is retained for reuse. */
static void drop_roles(struct hm_members *members, const struct hm_members_slot *slot)
{
    unlink_slot(members, slot);
    if (!slot->shared) {
        hm_free(slot->member.roles);
    }
}

/* ---- lookup ---- */

/* Returns the index of `id` in `items`, or its insertion point. */
static size_t find_index(const struct hm_members *members, const struct hm_id *id, bool *found)
{
    size_t index = HM_SEARCH(members->count, at, hm_id_compare(&members->items[at]->id, id) < 0);
    *found = index < members->count && hm_id_equal(&members->items[index]->id, id);
    return index;
}

const struct hm_member *hm_members_find(const struct hm_members *members, const struct hm_id *id)
{
    bool found;
    size_t at = find_index(members, id, &found);
    return found ? members->items[at] : NULL;
}

const struct hm_member *hm_members_find_name(const struct hm_members *members,
                                             const struct hm_name *name)
{
    uint32_t at = HM_INDEX_FIND(&members->by_name, hm_hash_name_nocase(name), number,
                                hm_name_equal_nocase(&hm_members_at(members, number)->name, name));
    return at == HM_INDEX_END ? NULL : hm_members_at(members, at);
}

const struct hm_member *hm_members_find_addr(const struct hm_members *members,
                                             const struct hm_addr *addr)
{
    uint32_t at = HM_INDEX_FIND(&members->by_addr, hm_hash_addr(addr), number,
                                hm_addr_equal(&hm_members_at(members, number)->addr, addr));
    return at == HM_INDEX_END ? NULL : hm_members_at(members, at);
}

/* ---- modification ---- */

static const struct hm_id *id_of(const void *context, uint32_t number)
{
    return &hm_members_at(context, number)->id;
}

void hm_members_keep_rings(struct hm_members *members, uint32_t rings, bool all)
{
    struct hm_rings_config config = {.rings = rings, .id_of = id_of, .context = members};
    if (all) {
        hm_rings_init(&members->rings, &config);
    }
    hm_rings_init(&members->state_rings, &config);
}

/* Adds a member to the name and address indexes and, if it receives feed `state`, to those
 * rings. */
static void index_member(struct hm_members *members, const struct hm_member *member)
{
    uint32_t number = hm_members_number(member);
    hm_index_add(&members->by_name, hm_hash_name_nocase(&member->name), number);
    hm_index_add(&members->by_addr, hm_hash_addr(&member->addr), number);
    if (member->feeds & HM_MEMBER_CARRIES_STATE) {
        hm_rings_add(&members->state_rings, number);
    }
}

static void unindex_member(struct hm_members *members, const struct hm_member *member)
{
    uint32_t number = hm_members_number(member);
    hm_index_remove(&members->by_name, hm_hash_name_nocase(&member->name), number);
    hm_index_remove(&members->by_addr, hm_hash_addr(&member->addr), number);
    if (member->feeds & HM_MEMBER_CARRIES_STATE) {
        hm_rings_remove(&members->state_rings, number);
    }
}

static void fill_slot(struct hm_members *members, struct hm_members_slot *slot,
                      const struct hm_member *member)
{
    slot->member = *member;
    set_roles(members, slot, member);
    link_slot(members, slot);
    index_member(members, &slot->member);
}

void hm_members_put(struct hm_members *members, const struct hm_member *member)
{
    bool found;
    size_t at = find_index(members, &member->id, &found);
    if (found) {
        struct hm_members_slot *slot = (struct hm_members_slot *)members->items[at];
        struct hm_member copy = *member;
        copy.roles = copy_roles(member); /* the given list may be the one that is freed below */
        unindex_member(members, &slot->member);
        drop_roles(members, slot);
        fill_slot(members, slot, &copy);
        hm_free(copy.roles);
        return;
    }
    struct hm_members_slot *slot = allocate_slot(members);
    HM_INSERT(members->items, members->count, at) = &slot->member;
    fill_slot(members, slot, member);
    hm_rings_add(&members->rings, slot->number);
}

bool hm_members_remove(struct hm_members *members, const struct hm_id *id)
{
    bool found;
    size_t at = find_index(members, id, &found);
    if (found) {
        struct hm_members_slot *slot = (struct hm_members_slot *)members->items[at];
        hm_rings_remove(&members->rings, slot->number);
        unindex_member(members, &slot->member);
        drop_roles(members, slot);
        slot->shared = members->first_free;
        members->first_free = slot->number + 1;
        HM_REMOVE(members->items, members->count, at, 1);
    }
    return found;
}

void hm_members_clear(struct hm_members *members)
{
    struct hm_rings_config all = members->rings.config;
    struct hm_rings_config state = members->state_rings.config;
    hm_members_fini(members);
    if (state.rings) {
        hm_members_keep_rings(members, state.rings, all.rings != 0);
    }
}

void hm_members_fini(struct hm_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        drop_roles(members, (struct hm_members_slot *)members->items[i]);
    }
    HM_FREE_ALL(members->roles, members->roles_count, shared, hm_free(shared->list));
    HM_FREE_ALL(members->chunks, members->chunk_count, chunk, hm_free(*chunk));
    hm_free(members->items);
    hm_index_fini(&members->by_name);
    hm_index_fini(&members->by_addr);
    hm_rings_fini(&members->rings);
    hm_rings_fini(&members->state_rings);
    *members = (struct hm_members){0};
}

bool hm_member_has_role(const struct hm_member *member, const char *role)
{
    return HM_FIND(member->roles, member->roles_count, own, hm_name_is(&own->name, role)) != NULL;
}

void hm_member_put_roles(const struct hm_member *member, char between, struct hm_buf *out)
{
    for (uint32_t i = 0; i < member->roles_count; i++) {
        if (i > 0) {
            hm_put_u8(out, (uint8_t)between);
        }
        hm_buf_append_text(out, member->roles[i].name.text);
    }
}

const struct hm_member *hm_members_next(const struct hm_members *members, const char *role,
                                        struct hm_members_walk *walk)
{
    for (;;) {
        if (walk->next) {
            const struct hm_members_slot *slot = slot_at(members, walk->next - 1);
            walk->next = slot->next;
            if (hm_member_has_role(&slot->member, role)) {
                return &slot->member;
            }
            if (slot->shared) {
                walk->next = 0; /* no other member with this list has the role either */
            }
        } else if (walk->list > members->roles_count) {
            return NULL;
        } else {
            size_t list = walk->list++;
            walk->next = list ? members->roles[list - 1].first : members->first_unshared;
        }
    }
}

size_t hm_members_count_role(const struct hm_members *members, const char *role)
{
    struct hm_members_walk walk = {0};
    size_t count = 0;
    while (hm_members_next(members, role, &walk)) {
        count++;
    }
    return count;
}

const struct hm_member *hm_event_member(const struct hm_message *body)
{
    switch ((int)body->kind) {
    case HM_MSG_member_joined:
        return &body->member_joined.member;
    case HM_MSG_member_changed:
        return &body->member_changed.member;
    case HM_MSG_member_left:
        return &body->member_left.member;
    case HM_MSG_member_failed:
        return &body->member_failed.member;
    case HM_MSG_member_stopped:
        return &body->member_stopped.member;
    default:
        return NULL;
    }
}
