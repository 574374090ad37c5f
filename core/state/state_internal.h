/* Shared by the files of the state machine. */
#pragma once

#include "core/log/sessions.h"
#include "core/state/allowed_vhosts.h"
#include "core/state/claim_table.h"
#include "core/state/permits.h"

/* A host whose place may have changed; a lite host with its name. */
struct hm_moved {
    struct hm_id id;
    struct hm_name lite;
};

struct hm_state {
    struct hm_view view;
    struct hm_claims claims;
    struct hm_sessions *sessions; /* of the log, while a request is decided */
    uint32_t feature;             /* committed level; <= that of every member */
    uint32_t survivor_feature; /* highest level of the node that a recovery goes on with, while that
                                * is decided; otherwise 0 */
    /* A ring: the event with index i stands at i % events_capacity, bodies owned. */
    struct hm_event *events;
    size_t events_capacity;   /* HM_STATE_EVENTS_MAX, or more once a request needed it */
    size_t events_bytes;      /* of the bodies */
    struct hm_fallen *fallen; /* hosts that failed within a day, oldest first; `host` is owned */
    size_t fallen_count;
    size_t fallen_past;       /* so many of them do not count for the removal brake any more */
    struct hm_shares *shares; /* what they take of each service, as last counted; NULL: not yet */
    struct hm_moved *moved;   /* by events of the request that is being decided */
    size_t moved_count;
    uint64_t oldest;           /* oldest <= view.index + 1 */
    uint64_t first_of_request; /* event: those from here on stay until the next request */
    uint64_t time_ms;          /* log time of the request that is decided */
    struct hm_id origin;
    struct hm_buf outcome_data; /* what `data` of the latest outcome points to */
};

/* Emits an event with the next index, and evolves the view by it. The outcome's index becomes that
 * of the event, for which the writer waits. So a rule that emits further events, which follow from
 * the change, puts the index of the change back afterwards. */
void hm_state_emit(struct hm_state *state, const struct hm_message *body, struct hm_outcome *out);
/* Holds a copy of an event, which follows the newest, in the ring. */
void hm_state_hold(struct hm_state *state, const struct hm_event *event);
void hm_state_forget_events(struct hm_state *state);

/* snapshot.c: hooks of hm_state_machine. */
void hm_state_snapshot(void *state, struct hm_buf *out);
enum hm_status hm_state_install(void *state, struct hm_bytes snapshot);

/* Emits changes of records as one event, or no event if there are none. More than one only from
 * feature level 3 on. */
void hm_state_emit_changes(struct hm_state *state, struct hm_change *changes, uint32_t count,
                           struct hm_outcome *out);
/* Emits the change of a record in a scope of the core; a value of NULL deletes it. */
void hm_state_emit_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                          const struct hm_bytes *value, struct hm_outcome *out);
/* The same with a message as the value. */
void hm_state_put_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                         const struct hm_message *message, struct hm_outcome *out);

/* ---- vhost_grants.c ---- */

/* A change of the virtual hosts that a host claims. */
struct hm_claims_change {
    const struct hm_id *host;
    bool failed;            /* the host has failed, and claims none */
    struct hm_bytes before; /* the host's config if it changes that itself; else empty */
    struct hm_bytes after;
    const struct hm_claim *claims; /* the new ones */
    uint32_t count;
    struct hm_claim *old; /* set by hm_state_change_claims */
    uint32_t old_count;
};

/* How many of its claims count for a host. Above the limit those that are granted come first, so
 * that another order of its services takes no site away. */
uint32_t hm_state_limit_claims(const struct hm_state *state, const struct hm_claim **claims,
                               uint32_t count, struct hm_arena *arena);
/* Replaces the virtual hosts that a host claims: releases those that it no longer claims, grants
 * those that are free and allowed, and gives the first refusal as the outcome's reason. A service
 * that is refused one keeps those that it had. */
void hm_state_change_claims(struct hm_state *state, struct hm_claims_change change,
                            struct hm_outcome *out);
/* Records the rules of a host's closed sites. Call it before the host's config is replaced or
 * removed; hm_state_change_claims calls it afterwards. False: a rule has found no room. */
bool hm_state_keep_rules(struct hm_state *state, const struct hm_id *host, struct hm_outcome *out);
/* Only the refusals: for each service the first reason and what it keeps, and the first reason of
 * all. */
void hm_state_tell_refused(struct hm_state *state, const struct hm_id *host,
                           const struct hm_claim *claims, uint32_t count, struct hm_outcome *out);
/* Grants free virtual hosts that hosts claim, after a change that may allow more than before. */
void hm_state_grant_waiting(struct hm_state *state, struct hm_outcome *out);

/* The record that grants a virtual host to a service; NULL: it is not granted. */
const struct hm_record *hm_state_find_vhost(const struct hm_state *state, struct hm_bytes key);

/* ---- vhost_reservations.c ---- */

/* Makes room for `more` reservations, by ending others if there would be too many. */
void hm_state_make_room_reserved(struct hm_state *state, size_t more, struct hm_outcome *out);
/* Reserves a virtual host, which nobody serves any more, for the service that it was granted to. */
void hm_state_reserve(struct hm_state *state, const struct hm_id *host,
                      const struct hm_claim *claim, bool failed, struct hm_outcome *out);
/* Nobody's service has the virtual host any more: one that waits for it gets it. */
void hm_state_free_vhost(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out);
/* Ends the reservations that last until `until_ms` at most. */
void hm_state_end_reserved(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out);

/* ---- join_token_rules.c ---- */

/* Deletes all online tokens after a recovery or a restore, because the recovered state may lack
 * their latest uses and revocations. */
void hm_state_end_tokens(struct hm_state *state, struct hm_outcome *out);
/* Deletes the records of tokens that expired more than a day ago. */
void hm_state_expire_tokens(struct hm_state *state, struct hm_outcome *out);
/* Is there room for another token, after hm_state_expire_tokens? Otherwise `out` is a refusal. */
bool hm_state_has_room_for_token(const struct hm_state *state, uint64_t time_ms,
                                 struct hm_outcome *out);
void hm_state_put_token(struct hm_state *state, const struct hm_token_record *token,
                        struct hm_outcome *out);
/* False: the token has no record. */
bool hm_state_revoke_token(struct hm_state *state, uint32_t id, struct hm_outcome *out);

/* ---- admission_rules.c ---- */

/* Counts the control nodes that do not have the name `except`. With a `time_ms` it includes the
 * machines that were just admitted as control nodes, up to HM_STATE_CONTROLS_WANTED. */
size_t hm_state_count_controls(const struct hm_state *state, const struct hm_name *except,
                               uint64_t time_ms);
/* Binds the name of the founder, or of the survivor of a recovery, to its key. Another key that had
 * the name is revoked. */
void hm_state_authorize_control(struct hm_state *state, const struct hm_member *member,
                                struct hm_bytes public_key, struct hm_outcome *out);

/* ---- record_rules.c ---- */

/* Is there no room for a host's next config and its claims, in place of the `committed`
 * one, which may be empty? Then `out` has the refusal. */
bool hm_state_refuses_config(const struct hm_state *state, const struct hm_host_state *next,
                             struct hm_bytes committed, const struct hm_claim *claims,
                             uint32_t count, struct hm_outcome *out);

/* ---- lite_request_rules.c ---- */

/* Removes a lite host that is in the log. */
void hm_state_remove_lite(struct hm_state *state, const struct hm_lite *lite, bool expired,
                          struct hm_outcome *out);

/* ---- permit_rules.c ---- */

/* Updates the authorization record of a member that has joined, changed or gone. A control node
 * that gives up its role, or leaves, loses role control. The outcome's index is unchanged. */
void hm_state_note_permit(struct hm_state *state, const struct hm_member *member, bool is_in,
                          bool has_left, struct hm_outcome *out);

/* ---- consumers.c ---- */

/* Writes the record of a new or changed member if it is a consumer; else deletes the record with
 * its name, that of a failed one only as hm_state_forget_consumer does. */
void hm_state_place_consumer(struct hm_state *state, const struct hm_member *member,
                             struct hm_outcome *out);
/* A member with this name left or failed: deletes its record, or marks it as failed. */
void hm_state_displace_consumer(struct hm_state *state, const struct hm_name *name, bool failed,
                                struct hm_outcome *out);
/* Deletes the record of a failed consumer with the name and IP address of this permit, unless that
 * was always a plain host's, which can take any name. The record of the last nginx stays. */
void hm_state_forget_consumer(struct hm_state *state, const struct hm_permit *permit,
                              struct hm_outcome *out);
/* Before a revoked member is removed: if it is the last nginx, its record stays, as failed. */
void hm_state_keep_last_nginx(struct hm_state *state, const struct hm_name *name,
                              struct hm_outcome *out);

/* ---- join_rules.c ---- */

/* Why a member is removed. Its host config, its record as a consumer, its claims and its session
 * are removed with it. */
enum hm_going {
    HM_GOING_LEFT,
    HM_GOING_FAILED,
    HM_GOING_HELD, /* failed; config and claims stay */
};
void hm_state_remove_member(struct hm_state *state, const struct hm_id *id, enum hm_going how,
                            struct hm_outcome *out);

/* ---- removal_brake.c ---- */

/* Before a member is let in: it gets back what the removal brake kept of it. What the brake kept of
 * an earlier member with its name is removed. */
void hm_state_unbrake(struct hm_state *state, const struct hm_member *member,
                      struct hm_outcome *out);
/* Removes what the removal brake keeps of hosts whose keys are revoked. */
void hm_state_release_revoked(struct hm_state *state, struct hm_outcome *out);
/* The lease of a lite host has expired. True: the removal brake keeps it for brake_ms, as suspect
 * (0: it never does), and brings back those that expired shortly before. */
bool hm_state_brake_lapse(struct hm_state *state, const struct hm_lite *lite, uint32_t brake_ms,
                          struct hm_outcome *out);
/* A host was heard again, or left by itself: the removal brake does not count it as failed any
 * more. */
void hm_state_forget_fallen(struct hm_state *state, const struct hm_id *id);
/* Ends the brake on a lite host: it gets back what was kept of it, or that is removed. */
void hm_state_unbrake_lite(struct hm_state *state, const struct hm_id *id, struct hm_outcome *out);
/* For a snapshot, and back; copies. */
void hm_state_set_fallen(struct hm_state *state, const struct hm_fallen *fallen, size_t count);

/* ---- host_addresses.c ---- */

/* Notes hosts whose name or address an emitted event may have changed. */
void hm_state_note_places(struct hm_state *state, const struct hm_message *body);
/* Writes the records of noted hosts that have changed, after the request was decided. The outcome's
 * index stays. */
void hm_state_write_places(struct hm_state *state, struct hm_outcome *out);

/* ---- removal_brake_shares.c ---- */

/* For each service the instances that failed lately, and all that there were. Valid until the next
 * change. */
const struct hm_shares *hm_shares_of(struct hm_state *state);
/* Is more than this part of a service of this config (message host_config) lost? */
bool hm_shares_are_lost(const struct hm_shares *shares, struct hm_bytes config, uint32_t percent);
/* Counts a host that has just failed, with this config. */
void hm_shares_add(struct hm_state *state, const struct hm_id *id,
                   const struct hm_host_config *config);
/* The list of failed hosts has changed: everything is counted again at the next use. */
void hm_shares_count_anew(struct hm_state *state);
/* The same after an event that may have changed hosts or their services. */
void hm_shares_note(struct hm_state *state, const struct hm_message *body);
void hm_shares_free(struct hm_state *state);
/* Decodes a host config into `arena`; false: this release cannot read it. */
bool hm_shares_read_config(struct hm_bytes config, struct hm_arena *arena,
                           struct hm_host_config *out);
bool hm_shares_read_fallen(const struct hm_fallen *fallen, struct hm_arena *arena,
                           struct hm_fallen_host *out);

/* ---- the rules ---- */

/* Decides a request that the log has not had before, by the function hm_decide_NAME. */
void hm_state_decide(struct hm_state *state, const struct hm_message *request,
                     struct hm_outcome *out);
#define HM_REQUESTS(row)                                                               \
    row(found) row(recover) row(join) row(joins) row(leave) /* join_rules.c */         \
        row(host) row(write) row(emit)                      /* record_rules.c */       \
        row(fail) row(release)                              /* removal_brake.c */      \
        row(take)                                           /* vhost_reservations.c */ \
        row(keep) row(lapse)                                /* lite_request_rules.c */ \
        row(token)                                          /* join_token_rules.c */   \
        row(admit) row(enroll)                              /* admission_rules.c */    \
        row(allow)                                          /* permit_rules.c */       \
        row(revoke)                                         /* revoke_rules.c */
#define HM_DECIDE(name)                                                                    \
    void hm_decide_##name(struct hm_state *state, const struct hm_request_##name *request, \
                          struct hm_outcome *out);
HM_REQUESTS(HM_DECIDE)

/* Fills in a refusal with a sentence. */
void hm_state_refuse(struct hm_outcome *out, enum hm_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
