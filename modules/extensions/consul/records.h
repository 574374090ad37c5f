/* Stores the keys and sessions of the Consul API as replicated records, whose values are in
 * messages.def. Nodes with role http change the records with conditional writes. The leader
 * invalidates sessions (session_expiry.c). */
#pragma once

#include "core/state/view/conditional_write.h"
#include "modules/extensions/consul/messages.def"

#include <hivemind/module.h>

#define HM_SCOPE_KEYS         "http.keys"
#define HM_SCOPE_KEY_SESSIONS "http.key_sessions"
#define HM_SCOPE_KEY_DELAYS   "http.key_delays"

/* Returns the sum of the versions of the three scopes. A node with a higher sum has every change
 * that a node with a lower sum has. */
uint64_t hm_consul_keys_version(const struct hm_records *records);

/* Returns true if `scope` is one of the three scopes. */
bool hm_consul_keys_is_own_scope(const struct hm_name *scope);

/* Returns a view of `write` for hm_module_write or hm_module_propose. */
struct hm_module_write hm_consul_keys_module_write(const struct hm_request_write *write);
/* Like hm_write_change in HM_SCOPE_KEYS. A NULL `value` deletes the key. */
void hm_consul_keys_change(const struct hm_records *records, struct hm_bytes key,
                           const struct hm_consul_key *value, struct hm_arena *arena,
                           struct hm_request_write *write);
/* Fills an empty write that invalidates a session at log time `time_ms`: it releases or deletes
 * the session's keys, then deletes the session. A session with many or large keys needs several
 * writes, and only the last write deletes the session. */
void hm_consul_keys_end_session(const struct hm_records *records, const struct hm_record *session,
                                uint64_t time_ms, struct hm_arena *arena,
                                struct hm_request_write *write);
