/* A sorted map from names to owners, stored as sorted blocks of up to 256 names. A name takes
 * about 75 bytes. */
#pragma once

#include "core/base/bytes.h"

#define NAMES_TEXT_BYTES_MAX 255u /* maximum size of a name or an owner */
#define NAMES_TIME_MAX       ((UINT64_C(1) << 48) - 1)

/* An interned owner string, shared by all names of that owner. */
struct names_owner {
    uint32_t names;      /* reference count; > 0 while the owner is in the tree */
    uint32_t writing[2]; /* snapshot that `number` is valid for: [0] one-shot, [1] incremental */
    uint32_t number[2];
    uint8_t size;
    uint8_t text[];
};

/* An immutable entry of the map. */
struct names_entry {
    struct names_owner *owner;
    uint64_t index;   /* index of the log entry that registered the name */
    uint64_t time_ms; /* clamped to NAMES_TIME_MAX */
    uint8_t size;
    uint8_t text[];
};

/* A zeroed struct is a valid empty map. */
struct names_map {
    struct names_block **blocks; /* in the order of their names; none is empty */
    size_t blocks_count;
    size_t count;                   /* number of names */
    size_t text_bytes;              /* size of all names and owners, each counted once */
    void *owners;                   /* a tree of the owners of names, for tfind(3) */
    struct names_frozen_view *past; /* the frozen view from names_map_freeze, or NULL */
};

struct hm_bytes names_name(const struct names_entry *entry);
struct hm_bytes names_owner(const struct names_entry *entry);

/* Returns the entry for a name, valid until the next change, or NULL if the name is not
 * registered. */
const struct names_entry *names_map_find(const struct names_map *map, struct hm_bytes name);
/* Adds a name that is not in the map, and returns it. Both texts have 1..NAMES_TEXT_BYTES_MAX bytes
 * (asserted). */
const struct names_entry *names_map_add(struct names_map *map, struct hm_bytes name,
                                        struct hm_bytes owner, uint64_t index, uint64_t time_ms);
/* Removes a name. Returns false if the name is not in the map. */
bool names_map_erase(struct names_map *map, struct hm_bytes name);
/* Calls `visit` for each name from `from` on (all names if empty), in order, until it returns
 * false. The map must not change during the walk. */
void names_map_walk(const struct names_map *map, struct hm_bytes from,
                    bool (*visit)(void *context, const struct names_entry *entry), void *context);
/* Freezes a copy-on-write view of the map for names_map_visit_frozen. Only one view can exist at a
 * time (asserted). */
void names_map_freeze(struct names_map *map);
/* Calls `visit`, which must return true, for the next block of names in the frozen view, in
 * order. Returns false if there are no more names. */
bool names_map_visit_frozen(struct names_map *map,
                            bool (*visit)(void *context, const struct names_entry *entry),
                            void *context);
/* Releases the frozen view, if any. */
void names_map_forget(struct names_map *map);
/* Frees all entries and leaves a valid empty map. */
void names_map_fini(struct names_map *map);
