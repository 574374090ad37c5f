/* Requests from this node to the log, the control plane or other nodes. A request is retried
 * until it gets a response or expires. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Step of the linear backoff between attempts to reach a leader. */
#define HM_RETRY_STEP_MS 50u

/* Starts a new log session, for a join that readmits this node. Later requests have a higher
 * `seq` than the returned value. Earlier requests have a lower `seq` and are rejected. Returns 0
 * if this process has not submitted any request yet. */
uint64_t hm_outgoing_begin_session(struct hm_node *node);
/* Submits a request to the event log from any node, and retries until a response arrives or
 * `deadline` passes. Returns the call id. */
uint64_t hm_outgoing_submit(struct hm_node *node, const struct hm_message *request,
                            enum hm_call_kind kind, uint64_t user, hm_ms deadline);
/* Submits a request on behalf of the command `token`. The call has the given `kind`, and expires
 * after `timeout_ms` (0: 5 s). If this node is not a member, responds to `token` with
 * HM_NOT_READY instead. */
void hm_outgoing_command(struct hm_node *node, uint64_t token, enum hm_call_kind kind,
                         const struct hm_message *request, uint32_t timeout_ms);
/* Hooks of HM_CALL_COMMAND, which respond to the command. HM_CALL_TOKEN expires in the same way. */
void hm_outgoing_command_submitted(struct hm_node *node, const struct hm_call *call,
                                   const struct hm_submitted *answer);
void hm_outgoing_command_expired(struct hm_node *node, const struct hm_call *call);
/* Submits this node's leave and responds to `token` (0: there is no requester). Stops the node
 * with status `end` when the leave is committed. */
void hm_outgoing_leave(struct hm_node *node, uint64_t token, enum hm_status end);
/* Handles the response to a submit: finishes the call, or schedules a retry. */
void hm_outgoing_on_submitted(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
/* Returns true if the response to `call` may come from `sender`. */
HM_MUST_USE bool hm_outgoing_is_answer(const struct hm_node *node, const struct hm_sender *sender,
                                       const struct hm_call *call);
/* Retries the calls that were sent to `addr` with another node, because the stream broke. If
 * `addr` is NULL, retries all calls. */
void hm_outgoing_stream_lost(struct hm_node *node, const struct hm_addr *addr);
/* Extends the deadlines of calls to this host, because a large message to or from the host is
 * making progress. */
void hm_outgoing_stream_progress(struct hm_node *node, const struct hm_addr *addr);
/* Sends a request to a control node, and to another control node if the stream breaks. Sets the
 * `call` field of `question`, and returns its value. */
uint64_t hm_outgoing_query(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                           hm_ms deadline, struct hm_message *question);
/* Forwards a command to a control node, and relays the response to `token`. */
void hm_outgoing_forward(struct hm_node *node, uint64_t token, const struct hm_message *command);
/* Forwards a command to a node that matches `recipient`. If no such node is known here, forwards
 * the command to a control node, which knows all members. */
void hm_outgoing_forward_to_recipient(struct hm_node *node, uint64_t token,
                                      const struct hm_recipient *recipient,
                                      const struct hm_message *command);
/* Like hm_outgoing_forward_to_recipient(), but for a request of this node itself. Returns the call
 * id. If no destination is available, the call has no message and expires immediately. */
uint64_t hm_outgoing_query_recipient(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                                     const struct hm_recipient *recipient,
                                     struct hm_message *question);
/* Picks a control node for a request, preferably one with `role`, which may be NULL. The result
 * is always a trusted control node, because a host's member list can contain forged control
 * nodes. Returns false if no control node is known. */
bool hm_outgoing_pick_control(struct hm_node *node, const char *role, uint32_t attempt,
                              struct hm_peer *out);
/* Explains why no destination is available: returns the status, and appends a message to
 * `reason`. */
enum hm_status hm_outgoing_explain_no_destination(const struct hm_node *node,
                                                  struct hm_buf *reason);
/* Passes a response to the `answered` callback of its call. */
void hm_outgoing_on_reply(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message);

/* Hooks of HM_CALL_FORWARD. */
void hm_outgoing_forward_answered(struct hm_node *node, struct hm_call *call,
                                  const struct hm_message *message);
void hm_outgoing_forward_expired(struct hm_node *node, const struct hm_call *call);
