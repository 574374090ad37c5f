/* Version vectors, which describe the changes that a replica has. A change is identified by its
 * writer (one start of a replica) and its timestamp. A replica has all changes up to `stable`,
 * and each listed writer's changes up to `known`. Replicas decide what to exchange by comparing
 * vectors. The struct is defined by message store_vector. */
#pragma once

#include "modules/roles/store/messages.h"

/* A timestamp is Unix milliseconds * 2^21 + a counter * 2^8 + the replica's number, so it is
 * unique across replicas. */
#define HM_STORE_TIME(ms)     ((uint64_t)(ms) << 21)
#define HM_STORE_MS(time)     ((time) >> 21)
#define HM_STORE_NUMBER(time) ((uint8_t)(time))

/* Returns the entry of a writer, or NULL if the writer is not listed. */
struct hm_store_known *hm_vector_find(const struct hm_store_vector *vector, uint64_t writer);
/* Returns the timestamp up to which the vector covers all changes of a writer. */
uint64_t hm_vector_known(const struct hm_store_vector *vector, uint64_t writer);
/* Returns true if the writers of `other` fit into `vector`. Only a forged vector has too many. */
bool hm_vector_has_capacity(const struct hm_store_vector *vector,
                            const struct hm_store_vector *other);
/* Returns true if `vector` covers every write recorded in `other`. */
bool hm_vector_covers(const struct hm_store_vector *vector, const struct hm_store_vector *other);
/* Returns a timestamp that precedes all changes that `requester` lacks, or UINT64_MAX if it lacks
 * none. */
uint64_t hm_vector_lacks_after(const struct hm_store_vector *vector,
                               const struct hm_store_vector *requester);
/* Detects a replica whose disk was rolled back. A writer id is the timestamp at which a replica
 * started. Returns true if `writer` is not in `vector`, although its timestamp is already
 * covered, either by `vector->stable` or by an earlier writer of the same replica. Callers must
 * reject this writer's changes: other replicas would treat them as already received and never
 * fetch them. */
bool hm_vector_is_rolled_back(const struct hm_store_vector *vector, uint64_t writer);
/* Returns true if `requester` needs a full resync, because it lacks a tombstone that this replica
 * may have purged or because its disk was rolled back. */
bool hm_vector_needs_copy(const struct hm_store_vector *vector,
                          const struct hm_store_vector *requester);
/* Returns true if `vector` covers every change that a client has seen. Changes can be lost,
 * because a full resync discards unreplicated changes. */
bool hm_vector_knows(const struct hm_store_vector *vector, const struct hm_store_vector *reader);
/* Returns the timestamp up to which all replicas have all changes, given their reported vectors. */
uint64_t hm_vector_stable(const struct hm_store_vector *const *replicas, size_t count);

/* Raises a writer's `known` and `wrote` timestamps, adding the writer if needed. This function
 * and those below require a vector whose list they allocated. A zeroed vector is empty. */
void hm_vector_raise(struct hm_store_vector *vector, uint64_t writer, uint64_t known,
                     uint64_t wrote);
/* Merges `other` into `vector`. */
void hm_vector_merge(struct hm_store_vector *vector, const struct hm_store_vector *other);
/* Drops writers that retired at least `ago` (a timestamp difference) ago and whose changes all
 * replicas have. `replicas` is as for hm_vector_stable. Returns true if any writer was dropped. */
bool hm_vector_trim(struct hm_store_vector *vector, const struct hm_store_vector *const *replicas,
                    size_t count, uint64_t ago);
void hm_vector_copy(struct hm_store_vector *to, const struct hm_store_vector *from);
void hm_vector_fini(struct hm_store_vector *vector);

/* Encode and decode the opaque version string that clients receive and send back. hm_vector_read
 * returns false if the string is invalid. */
void hm_vector_print(const struct hm_store_vector *vector, struct hm_buf *out);
HM_MUST_USE bool hm_vector_read(struct hm_bytes text, struct hm_arena *arena,
                                struct hm_store_vector *out);
