/* Keys and sessions of Consul's API (docs/reference/consul-api.md), as records of the event log.
 * The records of three scopes are the messages key_value, key_session and key_delay of
 * core/wire/messages.def. Nodes with role http change them by conditional writes, which every
 * release decides alike; the leader ends sessions (core/node/logs/consul_sessions.h). */
#pragma once

#include "core/state/records.h"

#define HM_SCOPE_KEYS         "keys"
#define HM_SCOPE_KEY_SESSIONS "key_sessions"
#define HM_SCOPE_KEY_DELAYS   "key_delays"

#define HM_KEYS_CHANGES_MAX 256u /* of one write */

/* How often the three scopes have changed. Of two nodes the one with the higher number has all
 * changes that the other has. */
uint64_t hm_keys_version(const struct hm_records *records);

/* Adds to a write the condition that a record is as it is now. The write has room for it. */
void hm_keys_require(const struct hm_records *records, const char *scope, struct hm_bytes key,
                     struct hm_request_write *write);
/* Adds a change of a record under this condition. `value` NULL: deletes the record. */
void hm_keys_change(const struct hm_records *records, const char *scope, struct hm_bytes key,
                    const struct hm_message *value, struct hm_arena *arena,
                    struct hm_request_write *write);

/* Makes an empty write with room for as many changes as a write may have. */
void hm_keys_begin(struct hm_request_write *write, struct hm_arena *arena);
/* Adds to an empty write what ends a session at this log time: releases or deletes its keys, then
 * deletes the session. A session with very much takes several such writes; only the last one has
 * the session itself. */
void hm_keys_end_session(const struct hm_records *records, const struct hm_record *session,
                         uint64_t time_ms, struct hm_arena *arena, struct hm_request_write *write);
