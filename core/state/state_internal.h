/* Internal declarations that the files of the state machine share. */
#pragma once

#include "core/log/sessions.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/departures.h"
#include "core/state/sites/allowed_vhosts.h"
#include "core/state/sites/claim_table.h"

/* A host whose name or address may have changed. `lite` is the name of a lite client, or empty. */
struct hm_moved_host {
    struct hm_id id;
    struct hm_name lite;
};

struct hm_state {
    struct hm_view view;
    struct hm_claims claims;
    struct hm_sessions *sessions; /* the log's sessions, while a request is decided */
    uint32_t feature;             /* committed feature level; <= every member's level */
    uint32_t survivor_feature; /* the survivor's level while a recovery is decided; otherwise 0 */
    /* Ring buffer: the event with index i is at i % events_capacity. Owns the event bodies. */
    struct hm_event *events;
    size_t events_capacity; /* HM_STATE_EVENTS_MAX, or more if a request needed more */
    size_t events_bytes;    /* total size of the bodies */
    struct hm_recent_failure
        *recent_failures; /* hosts that failed within a day, oldest first; `host` is owned */
    size_t recent_failures_count;
    /* Number of entries that are too old to count for the removal brake. */
    size_t recent_failures_expired;
    struct hm_shares *shares;    /* the loss of each service (removal_brake_shares.c) */
    struct hm_records lookups;   /* see record_lookups.c */
    struct hm_moved_host *moved; /* hosts that the current request affected */
    size_t moved_count;
    uint64_t oldest;           /* index of the oldest retained event; <= view.index + 1 */
    uint64_t first_of_request; /* index of the latest request's first event */
    uint64_t time_ms;          /* log time of the current request */
    struct hm_id origin;
    struct hm_buf outcome_data; /* what `data` of the latest outcome points to */
};

/* Emits an event with the next index and applies it to the view. Sets the outcome's index, which
 * the client waits for, to the event's index. A rule that emits follow-up events therefore
 * restores the index of the main change afterwards. */
void hm_state_emit(struct hm_state *state, const struct hm_message *body, struct hm_outcome *out);
/* Appends a copy of an event to the ring buffer. The event must follow the newest event. */
void hm_state_retain_event(struct hm_state *state, const struct hm_event *event);
void hm_state_forget_events(struct hm_state *state);

/* snapshot.c: hooks of hm_state_machine. */
void hm_state_snapshot(void *state, struct hm_buf *out);
enum hm_status hm_state_install(void *state, struct hm_bytes snapshot);

/* Emits record changes as one event. Emits nothing if `count` is 0. */
void hm_state_emit_changes(struct hm_state *state, struct hm_change *changes, uint32_t count,
                           struct hm_outcome *out);
/* Emits the change of a record in a scope of the core; a value of NULL deletes it. */
void hm_state_emit_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                          const struct hm_bytes *value, struct hm_outcome *out);
/* Emits the change of a record whose new value is the encoding of `message`. */
void hm_state_put_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                         const struct hm_message *message, struct hm_outcome *out);
/* Like hm_state_put_record, but emits nothing if the record already has that value. */
void hm_state_update_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                            const struct hm_message *message, struct hm_outcome *out);

/* ---- vhost_grants.c ---- */

/* A change of the virtual hosts that a host claims. */
struct hm_claims_change {
    const struct hm_id *host;
    bool failed;            /* the host has failed, and has no claims */
    struct hm_bytes before; /* the old config if the host changes it; otherwise empty */
    struct hm_bytes after;
    const struct hm_claim *claims; /* the new claims */
    uint32_t count;
    struct hm_claim *old; /* set by hm_state_change_claims */
    uint32_t old_count;
    bool retains_none; /* no earlier virtual host is kept for a service with a rejected claim */
};

/* Returns the number of a host's claims that are considered. Above the limit, replaces `*claims`
 * with a copy in `arena` that has the granted claims first, so that reordering services does not
 * take a virtual host away. */
uint32_t hm_state_limit_claims(const struct hm_state *state, const struct hm_claim **claims,
                               uint32_t count, struct hm_arena *arena);
/* Replaces a host's claims: releases the virtual hosts that the host no longer claims, grants
 * those that are free and allowed, and sets the outcome's reason to the first refusal. A service
 * with a rejected claim keeps its earlier virtual hosts. */
void hm_state_change_claims(struct hm_state *state, struct hm_claims_change change,
                            struct hm_outcome *out);
/* Reports rejected claims without changing the state. The outcome's data gets each service's
 * first reason and retained virtual hosts, and the outcome's reason gets the first reason
 * overall. */
void hm_state_explain_refused(struct hm_state *state, const struct hm_id *host,
                              const struct hm_claim *claims, uint32_t count,
                              struct hm_outcome *out);
/* Grants free virtual hosts that hosts claim, after a change that may allow more than before. */
void hm_state_grant_waiting(struct hm_state *state, struct hm_outcome *out);
/* Determines again which claims wait (waiting_claims.h), after declarations have changed or a
 * backup was restored, and releases or grants their virtual hosts. Reads the configs of all hosts.
 */
void hm_state_review_claims(struct hm_state *state, struct hm_outcome *out);

/* Returns the record that grants a virtual host to a service, or NULL if it is not granted. */
const struct hm_record *hm_state_find_vhost(const struct hm_state *state, struct hm_bytes key);

/* ---- vhost_reservations.c ---- */

/* Ensures that `more` reservations can be added, by evicting reservations if necessary. */
void hm_state_evict_reservations(struct hm_state *state, size_t more, struct hm_outcome *out);
/* Reserves a virtual host that no host serves any longer for the service that owned it. */
void hm_state_reserve(struct hm_state *state, const struct hm_id *host,
                      const struct hm_claim *claim, bool failed, struct hm_outcome *out);
/* Releases a virtual host, and grants it to a waiting service if there is one. */
void hm_state_free_vhost(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out);
/* Removes the reservations that expire at or before `until_ms`. */
void hm_state_end_reserved(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out);

/* ---- join_token_rules.c ---- */

/* Deletes all online tokens after a recovery or a restore, because the recovered state may lack
 * their latest uses and revocations. */
void hm_state_end_tokens(struct hm_state *state, struct hm_outcome *out);
/* Deletes the records of tokens that expired more than a day ago. */
void hm_state_expire_tokens(struct hm_state *state, struct hm_outcome *out);
/* Returns true if another token fits after hm_state_expire_tokens. Otherwise fills in a refusal. */
bool hm_state_has_room_for_token(const struct hm_state *state, uint64_t time_ms,
                                 struct hm_outcome *out);
void hm_state_put_token(struct hm_state *state, const struct hm_token_record *token,
                        struct hm_outcome *out);
/* Marks a token as revoked. Returns false if the token has no record. */
bool hm_state_revoke_token(struct hm_state *state, uint32_t id, struct hm_outcome *out);

/* ---- admission_rules.c ---- */

/* Counts the control nodes that do not have the name `except`. With a `time_ms` it includes the
 * machines that were just admitted as control nodes, up to HM_STATE_CONTROLS_WANTED. */
size_t hm_state_count_controls(const struct hm_state *state, const struct hm_name *except,
                               uint64_t time_ms);
/* Binds the name of the bootstrap node, or of the survivor of a recovery, to its key. Another
 * key that had the name is revoked. */
void hm_state_authorize_control(struct hm_state *state, const struct hm_member *member,
                                struct hm_bytes public_key, struct hm_outcome *out);

/* ---- record_rules.c ---- */

/* Returns true, with the refusal in `out`, if replacing the `committed` config (which may be
 * empty) with `next` and its claims would exceed a size limit. */
bool hm_state_refuses_config(const struct hm_state *state, const struct hm_host_state *next,
                             struct hm_bytes committed, const struct hm_claim *claims,
                             uint32_t count, struct hm_outcome *out);

/* ---- lite_request_rules.c ---- */

/* Removes a registered lite client. */
void hm_state_remove_lite(struct hm_state *state, const struct hm_lite *lite, bool expired,
                          struct hm_outcome *out);

/* ---- authorization_rules.c ---- */

/* Updates the authorization record of a member that has joined, changed or gone. A control node
 * that gives up its role, or leaves, loses role control. The outcome's index is unchanged. */
void hm_state_note_authorization(struct hm_state *state, const struct hm_member *member, bool is_in,
                                 bool has_left, struct hm_outcome *out);

/* ---- consumers.c ---- */

/* Writes the consumer record of a new or changed member. If the member is not a consumer,
 * deletes the record with its name; the record of a failed consumer is deleted only under the
 * conditions of hm_state_forget_consumer. */
void hm_state_write_consumer(struct hm_state *state, const struct hm_member *member,
                             struct hm_outcome *out);
/* Deletes the consumer record of a member that left, or marks the record as failed. */
void hm_state_displace_consumer(struct hm_state *state, const struct hm_name *name, bool failed,
                                struct hm_outcome *out);
/* Deletes the record of a failed consumer that has the permit's name and IP address. Does
 * nothing if the permit has only ever been for a plain host, which could take any name, or if
 * the record is the last nginx record. */
void hm_state_forget_consumer(struct hm_state *state, const struct hm_authorization *authorization,
                              struct hm_outcome *out);
/* Deletes the record of the failed nginx node `name`, or of the nginx node on the machine `name`,
 * unless that is the last nginx record. The outcome's index is unchanged. */
void hm_state_forget_nginx(struct hm_state *state, const struct hm_name *name,
                           struct hm_outcome *out);
/* Marks the last nginx record as failed, so that it survives the removal of a revoked member. */
void hm_state_keep_last_nginx(struct hm_state *state, const struct hm_name *name,
                              struct hm_outcome *out);

/* ---- join_rules.c ---- */

/* Removes a member with its host config, consumer record, claims and session. The config and the
 * claims stay if the removal brake holds the member (`is_held`). */
void hm_state_remove_member(struct hm_state *state, const struct hm_id *id,
                            enum hm_removal_reason how, bool is_held, struct hm_outcome *out);

/* ---- removal_brake.c ---- */

/* Called before a member is admitted. Returns to the member what the removal brake held for it,
 * and removes what the brake held for an earlier member with the same name. */
void hm_state_unbrake(struct hm_state *state, const struct hm_member *member,
                      struct hm_outcome *out);
/* Applies the event of `hivemind forget`: removes the named host if the removal brake holds it,
 * emits the event, and dismisses the outages. A refusal changes nothing. */
void hm_decide_forget(struct hm_state *state, const struct hm_member *origin,
                      const struct hm_request_emit *request, struct hm_outcome *out);
/* Removes the hosts with revoked keys that the removal brake holds. */
void hm_state_release_revoked(struct hm_state *state, struct hm_outcome *out);
/* Handles a lite client's expired lease. Returns true if the removal brake holds the client as
 * suspect for `brake_ms` (0 disables the brake). May also restore hosts that failed shortly
 * before. */
bool hm_state_brake_lapse(struct hm_state *state, const struct hm_lite *lite, uint32_t brake_ms,
                          struct hm_outcome *out);
/* Removes a host from the list of recently failed hosts, after it returned or left voluntarily. */
void hm_state_forget_recent_failure(struct hm_state *state, const struct hm_id *id);
/* Deletes the record that marks a lite client as held by the removal brake, if there is one. */
void hm_state_unbrake_lite(struct hm_state *state, const struct hm_id *id, struct hm_outcome *out);
/* Replaces the list of recently failed hosts with a copy of `recent_failures`. The shares are
 * invalid until hm_shares_load. */
void hm_state_set_recent_failures(struct hm_state *state,
                                  const struct hm_recent_failure *recent_failures, size_t count);

/* ---- host_addresses.c ---- */

/* Notes hosts whose name or address an emitted event may have changed. */
void hm_state_note_host_addresses(struct hm_state *state, const struct hm_message *body);
/* Updates the records of the noted hosts after the request was decided. The outcome's index is
 * unchanged. */
void hm_state_write_host_addresses(struct hm_state *state, struct hm_outcome *out);

/* ---- removal_brake_shares.c ---- */

/* Computes the shares from the records and the recent failures, after both were replaced. */
void hm_shares_load(struct hm_state *state);
/* Counts the committed config of a host. Call this with `is_added` false before the config's
 * record changes, and with `is_added` true afterwards. */
void hm_shares_count_host(struct hm_state *state, const struct hm_id *id, bool is_added);
/* Returns the number of hosts whose committed config has the service. */
uint64_t hm_shares_count_providers(const struct hm_state *state, const struct hm_name *service);
/* Returns the number of drained instances of a service in the committed configs; for NULL, of all
 * services. */
uint64_t hm_shares_count_standbys(const struct hm_state *state, const struct hm_name *service);
/* Start and stop counting the instances of a failed host as lost. Removing a host that is not
 * counted does nothing. */
void hm_shares_add_failure(struct hm_state *state, const struct hm_recent_failure *recent_failure);
void hm_shares_remove_failure(struct hm_state *state, const struct hm_id *id);
/* Returns true if the host is counted as failed, and one of its services has lost more than half of
 * its instances. */
bool hm_shares_has_lost_service(const struct hm_state *state, const struct hm_id *id);
/* Like hm_shares_add_failure, for a host that is not counted as failed and whose committed config
 * the caller has decoded. */
void hm_shares_fail_host(struct hm_state *state, const struct hm_id *id,
                         const struct hm_host_config *config);
/* Returns true if the host is counted as failed. */
bool hm_shares_has_failure(const struct hm_state *state, const struct hm_id *id);
/* Sets `out[i]` to true if a service of `hosts[i]` will have lost more than half of its instances
 * when all these hosts have failed. */
void hm_shares_predict_losses(const struct hm_state *state, const struct hm_node_ref *hosts,
                              size_t count, bool *out);
void hm_shares_free(struct hm_state *state);
/* Decodes a host config into `arena`. Returns false if this release cannot decode it. */
bool hm_shares_read_config(struct hm_bytes config, struct hm_arena *arena,
                           struct hm_host_config *out);
/* Decodes the committed config of a host. A missing or invalid config has no services. */
struct hm_host_config hm_shares_read_host(const struct hm_state *state, const struct hm_id *id,
                                          struct hm_arena *arena);
bool hm_shares_read_recent_failure(const struct hm_recent_failure *recent_failures,
                                   struct hm_arena *arena, struct hm_failed_host *out);

/* ---- record_lookups.c ---- */

/* Builds the lookups after the records were replaced. */
void hm_lookups_load(struct hm_state *state);
/* Call this with `is_added` false before a change is applied, and with `is_added` true afterwards.
 */
void hm_lookups_index(struct hm_state *state, const struct hm_change *change, bool is_added);
/* Lists the keys of the records whose field has this text, in `arena` and in ascending order, and
 * returns their number. The field is the lower-case name in HM_SCOPE_BRAKED and HM_SCOPE_DEPARTED,
 * and the host's ID in HM_SCOPE_RESERVED. */
size_t hm_lookups_find(const struct hm_state *state, const char *scope, const char *field,
                       struct hm_arena *arena, struct hm_bytes **keys);

/* ---- the rules ---- */

/* Decides a new (not retried) request by dispatching it to hm_decide_NAME. */
void hm_state_decide(struct hm_state *state, const struct hm_message *request,
                     struct hm_outcome *out);
#define HM_REQUESTS(row)                                                                    \
    row(bootstrap) row(recover) row(join) row(joins) row(leave) /* join_rules.c */          \
        row(host) row(write) row(emit)                          /* record_rules.c */        \
        row(fail) row(release)                                  /* removal_brake.c */       \
        row(takeover)                                           /* vhost_reservations.c */  \
        row(sites_2_0) row(keyed_sites)                         /* site_changes.c */        \
        row(keep) row(lapse)                                    /* lite_request_rules.c */  \
        row(token) row(restricted_token)                        /* join_token_rules.c */    \
        row(admit) row(enroll)                                  /* admission_rules.c */     \
        row(allow) row(allow_names)                             /* authorization_rules.c */ \
        row(revoke)                                             /* revoke_rules.c */
#define HM_DECIDE(name)                                                                    \
    void hm_decide_##name(struct hm_state *state, const struct hm_request_##name *request, \
                          struct hm_outcome *out);
HM_REQUESTS(HM_DECIDE)

/* Sets the data of the outcome to this message. */
void hm_state_set_result(struct hm_state *state, const struct hm_message *result,
                         struct hm_outcome *out);
/* Sets the outcome's status, and formats its reason. */
void hm_state_refuse(struct hm_outcome *out, enum hm_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
