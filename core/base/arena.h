/* An arena allocator: many allocations that are freed together, as in a decoder. */
#pragma once

#include "core/base/memory.h"

#include <hivemind/types.h>

#include <stddef.h>

struct hm_arena_chunk;

/* A zeroed struct is a valid empty arena. */
struct hm_arena {
    struct hm_arena_chunk *chunks; /* newest first */
    size_t used;                   /* bytes allocated from the newest chunk */
    size_t chunk_bytes;            /* size of new chunks; 0: 4,096 */
};

/* Allocates zeroed memory, aligned for any type and valid until clear or fini. Aborts if out of
 * memory. */
void *hm_arena_alloc(struct hm_arena *arena, size_t count, size_t size);

/* Returns a NUL-terminated copy of `bytes`. */
struct hm_bytes hm_arena_keep(struct hm_arena *arena, struct hm_bytes bytes);
/* Returns a NUL-terminated copy of `size` bytes of text. */
char *hm_arena_text(struct hm_arena *arena, const char *text, size_t size);

/* Frees everything, but keeps one chunk for the next use. */
void hm_arena_clear(struct hm_arena *arena);

void hm_arena_fini(struct hm_arena *arena);
