#include <hivemind/base.h>

#include <stdint.h>
#include <string.h>

/* Most arenas live for one function call. glibc serves requests of up to 1,032 bytes from a cache
 * of the calling thread, without the lock that all threads share. */
#define FIRST_CHUNK_BYTES 1008u
#define CHUNK_BYTES       4096u
#define ALIGNMENT         16u

struct hm_arena_chunk {
    struct hm_arena_chunk *older;
    size_t capacity;
    _Alignas(ALIGNMENT) uint8_t memory[];
};

static void add_chunk(struct hm_arena *arena, size_t needed)
{
    size_t default_bytes = arena->chunks ? CHUNK_BYTES : FIRST_CHUNK_BYTES;
    size_t capacity = hm_max(needed, arena->chunk_bytes ? arena->chunk_bytes : default_bytes);
    struct hm_arena_chunk *chunk = hm_resize(NULL, 1, sizeof *chunk + capacity);
    chunk->capacity = capacity;
    chunk->older = arena->chunks;
    arena->chunks = chunk;
    arena->used = 0;
}

void *hm_arena_alloc(struct hm_arena *arena, size_t count, size_t size)
{
    HM_ASSERT(size == 0 || count <= (SIZE_MAX - ALIGNMENT) / size);
    size_t needed = (count * size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    if (!arena->chunks || arena->chunks->capacity - arena->used < needed) {
        add_chunk(arena, needed);
    }
    void *memory = arena->chunks->memory + arena->used;
    arena->used += needed;
    return memset(memory, 0, needed);
}

struct hm_bytes hm_arena_copy(struct hm_arena *arena, struct hm_bytes bytes)
{
    uint8_t *copy = hm_arena_alloc(arena, bytes.size + 1, 1);
    if (bytes.size) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return (struct hm_bytes){copy, bytes.size};
}

char *hm_arena_text(struct hm_arena *arena, const char *text, size_t size)
{
    return memcpy(hm_arena_alloc(arena, size + 1, 1), text, size);
}

void hm_arena_clear(struct hm_arena *arena)
{
    while (arena->chunks && arena->chunks->older) {
        struct hm_arena_chunk *older = arena->chunks->older;
        arena->chunks->older = older->older;
        hm_free(older);
    }
    if (arena->chunks && arena->chunks->capacity > CHUNK_BYTES) {
        hm_free(arena->chunks);
        arena->chunks = NULL;
    }
    arena->used = 0;
}

void hm_arena_fini(struct hm_arena *arena)
{
    hm_arena_clear(arena);
    hm_free(arena->chunks);
    *arena = (struct hm_arena){0};
}
