/* Version vectors: which changes a replica has. A change is known by its writer, which is one start
 * of a replica, and its time. A replica has all changes up to `stable`, and of each listed writer
 * those up to `known`. All that replicas tell each other follows from comparing two vectors. The
 * struct is that of message store_vector. */
#pragma once

#include "core/wire/message.h"

/* A time is Unix milliseconds * 2^21, a count * 2^8, and the number of the replica that gave it, so
 * that no two replicas give the same one. */
#define HM_STORE_TIME(ms)     ((uint64_t)(ms) << 21)
#define HM_STORE_MS(time)     ((time) >> 21)
#define HM_STORE_NUMBER(time) ((uint8_t)(time))

/* What is known of a writer; NULL: it is not listed. */
struct hm_store_known *hm_vector_find(const struct hm_store_vector *vector, uint64_t writer);
/* The time up to which a vector has all changes of a writer. */
uint64_t hm_vector_known(const struct hm_store_vector *vector, uint64_t writer);
/* May the writers of `other` be added? Only a forged vector has so many that they may not. */
bool hm_vector_has_room(const struct hm_store_vector *vector, const struct hm_store_vector *other);
/* Has it every change that is known to be written in `other`? */
bool hm_vector_covers(const struct hm_store_vector *vector, const struct hm_store_vector *other);
/* The changes that `asker` lacks are later than this; UINT64_MAX: it lacks none. */
uint64_t hm_vector_lacks_after(const struct hm_store_vector *vector,
                               const struct hm_store_vector *asker);
/* Is a writer new here, though it began before a time up to which its replica had told everything?
 * Then that replica has an older image of its disk. `stable` of any replica may include that time,
 * so nobody may take changes of this writer: it would seem to be known where it is not. */
bool hm_vector_is_set_back(const struct hm_store_vector *vector, uint64_t writer);
/* Does `asker` lack a deletion that this replica may have forgotten, or is its disk an older image?
 * Then what it has cannot be mended by changes. */
bool hm_vector_needs_copy(const struct hm_store_vector *vector,
                          const struct hm_store_vector *asker);
/* Has it each change that a reader has seen? One may be lost: what a replica had alone is put aside
 * when it copies another one. */
bool hm_vector_knows(const struct hm_store_vector *vector, const struct hm_store_vector *reader);
/* The time up to which all replicas have everything, from what each of them has told of itself. */
uint64_t hm_vector_stable(const struct hm_store_vector *const *replicas, size_t count);

/* The following functions change a vector whose list was allocated by them. All zero is an empty
 * one. */
void hm_vector_raise(struct hm_store_vector *vector, uint64_t writer, uint64_t known,
                     uint64_t wrote);
/* Adds what another one has. */
void hm_vector_merge(struct hm_store_vector *vector, const struct hm_store_vector *other);
/* Drops writers that tell nothing any more: those that ended `ago` before, a difference of times,
 * and whose changes all replicas have. `replicas` as for hm_vector_stable. False: there are none.
 */
bool hm_vector_trim(struct hm_store_vector *vector, const struct hm_store_vector *const *replicas,
                    size_t count, uint64_t ago);
void hm_vector_copy(struct hm_store_vector *to, const struct hm_store_vector *from);
void hm_vector_fini(struct hm_store_vector *vector);

/* What a reader has after an answer of this replica, as text that it sends back; and the other way.
 * False: it is no such text. */
void hm_vector_print(const struct hm_store_vector *vector, struct hm_buf *out);
HM_MUST_USE bool hm_vector_read(struct hm_bytes text, struct hm_arena *arena,
                                struct hm_store_vector *out);
