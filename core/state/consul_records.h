/* Stores the keys and sessions of the Consul API (docs/reference/consul-api.md) as replicated
 * records. The three scopes contain the messages key_value, key_session and key_delay of
 * core/wire/messages.def. Nodes with role http change the records with conditional writes, which
 * every release applies identically. The leader invalidates sessions
 * (core/node/logs/consul_sessions.h). */
#pragma once

#include "core/state/records.h"

#define HM_SCOPE_KEYS         "http.keys"
#define HM_SCOPE_KEY_SESSIONS "http.key_sessions"
#define HM_SCOPE_KEY_DELAYS   "http.key_delays"

#define HM_KEYS_CHANGES_MAX 256u /* per write */

/* Returns the sum of the versions of the three scopes. A node with a higher sum has every change
 * that a node with a lower sum has. */
uint64_t hm_keys_version(const struct hm_records *records);

/* Adds the condition that the record is still unchanged. The write must have space for it. */
void hm_keys_require(const struct hm_records *records, const char *scope, struct hm_bytes key,
                     struct hm_request_write *write);
/* Adds a change of a record, and the condition that the record is still unchanged. A NULL
 * `value` deletes the record. */
void hm_keys_change(const struct hm_records *records, const char *scope, struct hm_bytes key,
                    const struct hm_message *value, struct hm_arena *arena,
                    struct hm_request_write *write);

/* Initializes an empty write with space for HM_KEYS_CHANGES_MAX changes, allocated in `arena`. */
void hm_keys_begin(struct hm_request_write *write, struct hm_arena *arena);
/* Fills an empty write that invalidates a session at log time `time_ms`: it releases or deletes
 * the session's keys, then deletes the session. A session with many or large keys needs several
 * writes, and only the last write deletes the session. */
void hm_keys_end_session(const struct hm_records *records, const struct hm_record *session,
                         uint64_t time_ms, struct hm_arena *arena, struct hm_request_write *write);
