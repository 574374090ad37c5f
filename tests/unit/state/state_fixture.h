/* Fixture that wraps the replicated state in a replica, as a log does, and builds common
 * requests. */
#pragma once

#include "core/log/replica.h"
#include "core/state/state.h"

#define CLUSTER         77u
#define FOUNDED_RECORDS 2u /* the first node's authorization record and key entry */
#define FOUNDED_EVENTS  5u /* the epoch, the first node, and three authorization changes */
/* The limits that vhost_reservations.c and consumers.c guarantee. */
#define RESERVED_MS          (24u * 3600u * 1000u)
#define TAKEOVER_MS          60000u
#define RESERVED_MAX         16384u
#define CONSUMERS_FAILED_MAX 16u

struct hm_id id_of(uint8_t number);
struct hm_replica *replica_of(const struct hm_state *state);
struct hm_state *new_state(void);
void free_state(struct hm_state *state);
struct hm_outcome apply(struct hm_state *state, uint8_t session, uint64_t seq,
                        const struct hm_message *request);
struct hm_member member_of(uint8_t number, const char *name);
struct hm_outcome join(struct hm_state *state, uint8_t number, const char *name);
struct hm_state *founded(void);
/* Applies the leader's request to release everything that expires by `time_ms`, which becomes
 * the log time. */
struct hm_outcome release_at(struct hm_state *state, uint64_t time_ms);
struct hm_outcome change_host(struct hm_state *state, uint8_t number, uint64_t seq,
                              const char *vhost, const char *service);
const char *owner_of(const struct hm_state *state, const char *vhost);
struct hm_message write_of(struct hm_change *change, struct hm_condition *condition);
