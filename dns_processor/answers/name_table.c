#include "dns_processor/answers/name_table.h"

#include "dns_processor/answers/answer_map.h"

#include <string.h>

#define SLOTS_MIN 64

#define CACHE_LINE 64
#define NODE_LINES 3 /* cache lines of a node with one or two records */

/* Special values of a slot's hash. Probing stops at an empty slot and continues past a
 * tombstone. */
#define SLOT_EMPTY   0
#define SLOT_REMOVED 1
#define SLOT_USED    (UINT64_C(1) << 63) /* set in the hash of every used slot */

struct slot {
    uint64_t hash; /* written after `node`, so that readers never see the hash without the node */
    struct hm_dns_node *node;
};

struct hm_dns_slots {
    struct rcu_head rcu;
    size_t mask; /* number of slots - 1; the number is a power of two */
    struct slot at[];
};

/* Adds 8 bytes to the hash. Ignores case, so that the name of a query can be hashed as received. */
static uint64_t mix_word(uint64_t hash, uint64_t word)
{
    word |= 0x2020202020202020u;
    hash = (hash ^ word) * 0xff51afd7ed558ccdu;
    return hash ^ hash >> 33;
}

/* Uses steps of Murmur3's finalizer, because every query hashes its name, and SipHash would take a
 * fifth of the total cost of a query. A fast hash suffices: only members, which are trusted, add
 * names to the table. */
uint64_t hm_dns_name_hash(struct hm_bytes name)
{
    uint64_t hash = name.size;
    uint64_t word = 0;
    for (size_t at = 0; at + 8 < name.size; at += 8) {
        memcpy(&word, name.data + at, 8);
        hash = mix_word(hash, word);
    }
    /* The last 8 bytes, some of which may be hashed twice; or the whole name if it is shorter. */
    size_t last = hm_min(name.size, 8);
    memcpy(&word, name.data + name.size - last, last);
    return mix_word(mix_word(hash, word), 0) | SLOT_USED;
}

static struct hm_dns_slots *slots_new(size_t count)
{
    struct hm_dns_slots *slots = hm_alloc(1, sizeof *slots + count * sizeof *slots->at);
    slots->mask = count - 1;
    return slots;
}

static void slots_free(struct rcu_head *head)
{
    hm_free(caa_container_of(head, struct hm_dns_slots, rcu));
}

/* Returns the node of a name and stores its slot in `*slot_index`. If the name is missing, returns
 * NULL and stores an empty slot. Inlining saves 20 instructions per query. */
static inline __attribute__((always_inline)) struct hm_dns_node *
find_node(const struct hm_dns_slots *slots, uint64_t hash, struct hm_bytes name, size_t *slot_index)
{
    for (size_t i = hash & slots->mask;; i = (i + 1) & slots->mask) {
        uint64_t held = __atomic_load_n(&slots->at[i].hash, __ATOMIC_ACQUIRE);
        if (held == hash) {
            struct hm_dns_node *node = __atomic_load_n(&slots->at[i].node, __ATOMIC_ACQUIRE);
            if (hm_bytes_equal(hm_dns_node_name(node), name)) {
                *slot_index = i;
                return node;
            }
        } else if (held == SLOT_EMPTY) {
            *slot_index = i;
            return NULL;
        }
    }
}

void hm_dns_name_table_prefetch(const struct hm_dns_name_table *table, const struct hm_bytes *names,
                                size_t count)
{
    const struct hm_dns_slots *slots = __atomic_load_n(&table->slots, __ATOMIC_ACQUIRE);
    const struct slot *found[HM_DNS_PREFETCH_MAX];
    HM_ASSERT(count <= HM_DNS_PREFETCH_MAX);
    for (size_t i = 0; i < count; i++) {
        found[i] = &slots->at[hm_dns_name_hash(names[i]) & slots->mask];
        __builtin_prefetch(found[i]);
    }
    for (size_t i = 0; i < count; i++) {
        const char *node = (const char *)__atomic_load_n(&found[i]->node, __ATOMIC_RELAXED);
        for (size_t line = 0; node && line < NODE_LINES; line++) {
            __builtin_prefetch(node + line * CACHE_LINE);
        }
    }
}

static void fill_slot(struct hm_dns_slots *slots, size_t slot_index, uint64_t hash,
                      struct hm_dns_node *node)
{
    __atomic_store_n(&slots->at[slot_index].node, node, __ATOMIC_RELEASE);
    __atomic_store_n(&slots->at[slot_index].hash, hash, __ATOMIC_RELEASE);
}

/* Rehashes into a new array with a load factor of at most 1/4. */
static void rehash_table(struct hm_dns_name_table *table)
{
    struct hm_dns_slots *old = table->slots;
    size_t size = SLOTS_MIN;
    while (size < 4 * table->count) {
        size *= 2;
    }
    struct hm_dns_slots *slots = slots_new(size);
    for (size_t i = 0; i <= old->mask; i++) {
        if (old->at[i].hash & SLOT_USED) {
            size_t slot_index = old->at[i].hash & slots->mask;
            while (slots->at[slot_index].hash != SLOT_EMPTY) {
                slot_index = (slot_index + 1) & slots->mask;
            }
            slots->at[slot_index] = old->at[i];
        }
    }
    __atomic_store_n(&table->slots, slots, __ATOMIC_RELEASE);
    table->used = table->count;
    urcu_qsbr_call_rcu(&old->rcu, slots_free);
}

void hm_dns_name_table_init(struct hm_dns_name_table *table)
{
    *table = (struct hm_dns_name_table){.slots = slots_new(SLOTS_MIN)};
}

void hm_dns_name_table_fini(struct hm_dns_name_table *table)
{
    hm_free(table->slots);
}

struct hm_dns_node *hm_dns_name_table_find(const struct hm_dns_name_table *table,
                                           struct hm_bytes name)
{
    size_t slot_index;
    const struct hm_dns_slots *slots = __atomic_load_n(&table->slots, __ATOMIC_ACQUIRE);
    return find_node(slots, hm_dns_name_hash(name), name, &slot_index);
}

static void set_count(struct hm_dns_name_table *table, size_t count)
{
    __atomic_store_n(&table->count, count, __ATOMIC_RELAXED);
}

struct hm_dns_node *hm_dns_name_table_put(struct hm_dns_name_table *table, struct hm_dns_node *node)
{
    size_t slot_index;
    uint64_t hash = hm_dns_name_hash(hm_dns_node_name(node));
    struct hm_dns_node *old = find_node(table->slots, hash, hm_dns_node_name(node), &slot_index);
    fill_slot(table->slots, slot_index, hash, node);
    if (!old) {
        set_count(table, table->count + 1);
        if (2 * ++table->used > table->slots->mask) {
            rehash_table(table);
        }
    }
    return old;
}

void hm_dns_name_table_remove(struct hm_dns_name_table *table, const struct hm_dns_node *node)
{
    size_t slot_index;
    struct hm_dns_node *found = find_node(table->slots, hm_dns_name_hash(hm_dns_node_name(node)),
                                          hm_dns_node_name(node), &slot_index);
    HM_ASSERT(found == node);
    __atomic_store_n(&table->slots->at[slot_index].hash, SLOT_REMOVED, __ATOMIC_RELEASE);
    set_count(table, table->count - 1);
}

struct hm_dns_node *hm_dns_name_table_next(const struct hm_dns_name_table *table, size_t *at)
{
    while (*at <= table->slots->mask) {
        const struct slot *slot = &table->slots->at[(*at)++];
        if (slot->hash & SLOT_USED) {
            return slot->node;
        }
    }
    return NULL;
}
