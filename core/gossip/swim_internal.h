/* Internal declarations shared by swim*.c. */
#pragma once

#include "core/gossip/swim.h"

/* ---- swim_suspicion.c ---- */

/* Returns when the member's suspicion timeout or grace period expires, or HM_NEVER in other
 * states. */
hm_ms hm_swim_state_due(const struct hm_swim_member *member);

/* Returns the member's earliest deadline. */
hm_ms hm_swim_member_due(const struct hm_swim_member *member);

/* Recomputes `due`. Call after every change to an indirect probe or to a member's timers. */
void hm_swim_plan(struct hm_swim *swim);

/* ---- swim_watched.c: the table of members that a node watches ---- */

/* Returns a monitored member, or NULL. The pointer is valid until a member is added or removed. */
struct hm_swim_member *hm_swim_find(const struct hm_swim *swim, const struct hm_id *id);
/* Adds a temporary member for HM_SWIM_TEMPORARY_MS. Returns NULL if the table is full or the
 * address is unknown. */
struct hm_swim_member *hm_swim_add_temporary(struct hm_swim *swim, hm_ms now,
                                             const struct hm_suspect *about);
/* Extends the lifetime of a temporary member that is stopping, to cover its grace period. */
void hm_swim_keep_stopping(struct hm_swim_member *member);
/* Removes expired temporary members. */
void hm_swim_forget_temporary(struct hm_swim *swim, hm_ms now);

/* ---- swim_sender.c: messages, and notices to the node ---- */

/* Flags for a ping's `wants`. TURN requests the time of the next probe. FULL requests an ack in
 * a full frame, which a node can decrypt without prior contact. */
enum hm_swim_ping_flag { HM_SWIM_WANTS_TURN = 1, HM_SWIM_WANTS_FULL = 2 };

/* Sends a ping, in a brief frame unless HM_SWIM_WANTS_FULL is set. */
void hm_swim_send_ping(struct hm_swim *swim, const struct hm_peer *to, uint32_t nonce,
                       unsigned wants);
/* Sends an ack. `again_ms` is the delay until the observer's next probe, or 0 if not requested. */
void hm_swim_send_ack(struct hm_swim *swim, hm_ms now, const struct hm_peer *to,
                      const struct hm_ping *ping, hm_ms again_ms);
void hm_swim_send_suspect(struct hm_swim *swim, const struct hm_swim_member *member);
void hm_swim_send_alive(struct hm_swim *swim, hm_ms now, const struct hm_peer *to);
void hm_swim_send_result(struct hm_swim *swim, const struct hm_peer *to, uint32_t nonce,
                         const struct hm_id *target, bool responded, uint64_t incarnation);
void hm_swim_notify(struct hm_swim *swim, enum hm_swim_notice notice,
                    const struct hm_swim_member *member);

/* ---- swim_invariants.c ---- */

/* Asserts the invariants after each input. Checks a sample of the members that varies with
 * `now`. */
void hm_swim_check(const struct hm_swim *swim, hm_ms now);
