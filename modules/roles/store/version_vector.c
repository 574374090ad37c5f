#include "modules/roles/store/version_vector.h"

#include <hivemind/base.h>

#include <sodium.h>
#include <string.h>

#define TEXT_BYTES_MAX 4000u
#define ENDED_MAX      50u /* the most writers that fit into a client's version */
/* A quarter of the capacity of message store_vector. Each start adds a writer, and no writer is
 * dropped while a replica is offline. */
#define WRITERS_MAX 16384u
#define BASE64      sodium_base64_VARIANT_URLSAFE_NO_PADDING
/* Never set in a replica number. A dataset's only replica sets this bit in `stable`. */
#define SOLE_REPLICA_BIT 0x80u

struct hm_store_known *hm_vector_find(const struct hm_store_vector *vector, uint64_t writer)
{
    return HM_FIND(vector->writers, vector->writers_count, known, known->writer == writer);
}

uint64_t hm_vector_known(const struct hm_store_vector *vector, uint64_t writer)
{
    const struct hm_store_known *known = hm_vector_find(vector, writer);
    return hm_max(vector->stable, known ? known->known : 0);
}

uint64_t hm_vector_lacks_after(const struct hm_store_vector *vector,
                               const struct hm_store_vector *requester)
{
    uint64_t after = requester->stable < vector->ended ? requester->stable : UINT64_MAX;
    for (uint32_t i = 0; i < vector->writers_count; i++) {
        uint64_t has = hm_vector_known(requester, vector->writers[i].writer);
        if (has < vector->writers[i].wrote) {
            after = hm_min(after, has);
        }
    }
    return after;
}

bool hm_vector_covers(const struct hm_store_vector *vector, const struct hm_store_vector *other)
{
    return hm_vector_lacks_after(other, vector) == UINT64_MAX;
}

bool hm_vector_is_rolled_back(const struct hm_store_vector *vector, uint64_t writer)
{
    bool is_early = writer <= vector->stable;
    HM_EACH(vector->writers, vector->writers_count, known) {
        if (known->writer == writer) {
            return false;
        }
        is_early |= HM_STORE_NUMBER(known->writer) == HM_STORE_NUMBER(writer) &&
                    known->writer < writer && writer <= known->known;
    }
    return is_early;
}

/* Returns true if the replica of `vector` acted as the only replica while `other` also existed.
 * A new replica copies `stable`, so `other` has a lower value only if the first replica was
 * rolled back to a snapshot. That replica then claims all changes up to `stable` but lacks those
 * of its peers. The exception: if it has seen peers since `other->stable`, then `other` was
 * removed and a restore listed it again. */
static bool acted_as_sole_replica(const struct hm_store_vector *vector,
                                  const struct hm_store_vector *other)
{
    uint8_t own = HM_STORE_NUMBER(vector->writer);
    return HM_STORE_NUMBER(vector->stable) == (own | SOLE_REPLICA_BIT) && other->stable &&
           other->stable < vector->stable &&
           !HM_FIND(vector->writers, vector->writers_count, known,
                    HM_STORE_NUMBER(known->writer) != own && known->known >= other->stable);
}

bool hm_vector_needs_copy(const struct hm_store_vector *vector,
                          const struct hm_store_vector *requester)
{
    /* A client's version has no writer, and stores `ended` in `stable`. */
    if (requester->writer &&
        (acted_as_sole_replica(vector, requester) || acted_as_sole_replica(requester, vector))) {
        return vector->stable < requester->stable;
    }
    if (requester->stable < hm_min(vector->forgotten, vector->ended) ||
        (requester->writer && hm_vector_is_rolled_back(vector, requester->writer))) {
        return true;
    }
    return HM_FIND(vector->writers, vector->writers_count, known,
                   hm_vector_known(requester, known->writer) <
                       hm_min(vector->forgotten, known->wrote)) != NULL;
}

bool hm_vector_knows(const struct hm_store_vector *vector, const struct hm_store_vector *reader)
{
    bool knows = true;
    for (uint32_t i = 0; i < reader->writers_count; i++) {
        const struct hm_store_known *known = hm_vector_find(vector, reader->writers[i].writer);
        knows &= reader->writers[i].wrote <= (known ? known->known : vector->ended);
    }
    return knows;
}

/* ---- what all replicas have ---- */

/* Returns the current writer of the replica that `writer` belonged to, or 0 if that replica is
 * not listed. */
static uint64_t present_writer(const struct hm_store_vector *const *replicas, size_t count,
                               uint64_t writer)
{
    const struct hm_store_vector *const *found = HM_FIND(
        replicas, count, replica, HM_STORE_NUMBER((*replica)->writer) == HM_STORE_NUMBER(writer));
    return found ? (*found)->writer : 0;
}

/* Lowers `*low` to the minimum progress of any replica for `writer`. A retired writer is ignored
 * once all replicas agree on it. */
static void limit_by(const struct hm_store_vector *const *replicas, size_t count, uint64_t writer,
                     uint64_t *low)
{
    uint64_t least = UINT64_MAX;
    uint64_t highest = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t known = hm_vector_known(replicas[i], writer);
        least = hm_min(least, known);
        highest = hm_max(highest, known);
    }
    uint64_t present = present_writer(replicas, count, writer);
    if ((present && writer >= present) || least != highest) {
        *low = hm_min(*low, least);
    }
}

uint64_t hm_vector_stable(const struct hm_store_vector *const *replicas, size_t count)
{
    uint64_t low = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        limit_by(replicas, count, replicas[i]->writer, &low);
        HM_EACH(replicas[i]->writers, replicas[i]->writers_count, known) {
            if (known->known > replicas[i]->stable) {
                limit_by(replicas, count, known->writer, &low);
            }
        }
    }
    return count == 1 ? low | SOLE_REPLICA_BIT : low;
}

/* ---- updates ---- */

void hm_vector_raise(struct hm_store_vector *vector, uint64_t writer, uint64_t known,
                     uint64_t wrote)
{
    struct hm_store_known *entry = hm_vector_find(vector, writer);
    if (!entry) {
        vector->writers =
            hm_resize(vector->writers, vector->writers_count + 1, sizeof *vector->writers);
        entry = &vector->writers[vector->writers_count++];
        *entry = (struct hm_store_known){.writer = writer};
    }
    entry->known = hm_max(entry->known, known);
    entry->wrote = hm_max(entry->wrote, wrote);
}

bool hm_vector_has_capacity(const struct hm_store_vector *vector,
                            const struct hm_store_vector *other)
{
    if (other->writers_count > WRITERS_MAX) {
        return false;
    }
    size_t more =
        HM_SUM(other->writers, other->writers_count, known, !hm_vector_find(vector, known->writer));
    return more == 0 || vector->writers_count + more <= WRITERS_MAX;
}

void hm_vector_merge(struct hm_store_vector *vector, const struct hm_store_vector *other)
{
    vector->stable = hm_max(vector->stable, other->stable);
    vector->ended = hm_max(vector->ended, other->ended);
    HM_EACH(other->writers, other->writers_count, known) {
        hm_vector_raise(vector, known->writer, known->known, known->wrote);
    }
}

bool hm_vector_trim(struct hm_store_vector *vector, const struct hm_store_vector *const *replicas,
                    size_t count, uint64_t ago)
{
    uint64_t stable_everywhere = vector->stable;
    uint64_t long_ago =
        vector->stable - hm_min(vector->stable, vector->writers_count > ENDED_MAX ? 0 : ago);
    uint32_t left = 0;
    for (size_t i = 0; i < count; i++) {
        stable_everywhere = hm_min(stable_everywhere, replicas[i]->stable);
    }
    for (uint32_t i = 0; i < vector->writers_count; i++) {
        struct hm_store_known known = vector->writers[i];
        uint64_t present = present_writer(replicas, count, known.writer);
        /* The only replica keeps the writers of former ones, for acted_as_sole_replica. */
        bool has_ended = present ? known.writer < present : count > 1;
        if (has_ended &&
            (known.wrote == 0 || (known.known <= vector->stable &&
                                  known.wrote <= hm_min(stable_everywhere, long_ago)))) {
            vector->ended = hm_max(vector->ended, known.wrote);
        } else {
            vector->writers[left++] = known;
        }
    }
    bool trimmed = left < vector->writers_count;
    vector->writers_count = left;
    return trimmed;
}

void hm_vector_copy(struct hm_store_vector *to, const struct hm_store_vector *from)
{
    struct hm_store_known *writers =
        hm_resize(to->writers, from->writers_count + 1, sizeof *writers);
    memcpy(writers, from->writers ? from->writers : writers, from->writers_count * sizeof *writers);
    *to = *from;
    to->writers = writers;
}

void hm_vector_fini(struct hm_store_vector *vector)
{
    hm_free(vector->writers);
    *vector = (struct hm_store_vector){0};
}

/* ---- versions for clients ---- */

void hm_vector_print(const struct hm_store_vector *vector, struct hm_buf *out)
{
    struct hm_store_vector reported = {.stable = vector->ended};
    HM_LOCAL(hm_buf, bytes);
    for (uint32_t i = 0; i < vector->writers_count; i++) {
        uint64_t wrote = vector->writers[i].wrote;
        if (wrote) {
            hm_vector_raise(&reported, vector->writers[i].writer, 0, wrote);
        }
    }
    struct hm_store_message message = {.kind = HM_KIND_store_vector, .store_vector = reported};
    hm_store_encode(&bytes, &message);
    size_t size = sodium_base64_encoded_len(bytes.size, BASE64);
    sodium_bin2base64((char *)hm_buf_extend(out, size), size, bytes.data, bytes.size, BASE64);
    out->size--; /* drop the terminating NUL */
    hm_vector_fini(&reported);
}

bool hm_vector_read(struct hm_bytes text, struct hm_arena *arena, struct hm_store_vector *out)
{
    struct hm_store_message message;
    size_t size = 0;
    uint8_t *bytes = hm_arena_alloc(arena, text.size + 1, 1);
    if (text.size > TEXT_BYTES_MAX ||
        sodium_base642bin(bytes, text.size, (const char *)text.data, text.size, NULL, &size, NULL,
                          BASE64) != 0 ||
        hm_store_decode((struct hm_bytes){bytes, size}, HM_KIND_store_vector, arena, &message) !=
            HM_OK) {
        return false;
    }
    *out = message.store_vector;
    for (uint32_t i = 0; i < out->writers_count; i++) {
        out->writers[i].known = out->writers[i].wrote; /* `known` is not encoded separately */
    }
    return true;
}
