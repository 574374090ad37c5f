/* Requests of this node to the log, the control plane or other nodes: sent again until they are
 * answered. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The first tries to reach a leader come soon after each other. */
#define HM_RETRY_STEP_MS 50u

/* Begins a new log session, for a join that lets this node in again. Later requests have a higher
 * `seq` than the returned one; earlier requests have a lower one and are refused. 0: there were
 * none. */
uint64_t hm_outgoing_begin_session(struct hm_node *node);
/* Puts a request into the log from any node: retried until it is answered. Returns the call. */
uint64_t hm_outgoing_submit(struct hm_node *node, const struct hm_message *request,
                            enum hm_call_kind kind, uint64_t user, hm_ms deadline);
/* The same for a command: its call is of `kind`, and ends after `timeout_ms` (0: 5 s). Only members
 * do that; others answer `token` why not. */
void hm_outgoing_command(struct hm_node *node, uint64_t token, enum hm_call_kind kind,
                         const struct hm_message *request, uint32_t timeout_ms);
/* Asks for this node's own leave, answers `token` (0: nobody asked), and stops the node with status
 * `end` when that is committed. */
void hm_outgoing_leave(struct hm_node *node, uint64_t token, enum hm_status end);
void hm_outgoing_on_submitted(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
/* May the answer to this call come from there? */
HM_MUST_USE bool hm_outgoing_is_answer(const struct hm_node *node, const struct hm_sender *sender,
                                       const struct hm_call *call);
/* The stream to this address broke: calls that went there are sent to another node. NULL: all
 * calls. */
void hm_outgoing_stream_lost(struct hm_node *node, const struct hm_addr *addr);
/* Part of a long message has come from this host, or gone there: the answers that it owes may take
 * longer. */
void hm_outgoing_stream_moves(struct hm_node *node, const struct hm_addr *addr);
/* Asks a control node, and another one if the stream to it breaks. Fills in the question's `call`,
 * and returns it. */
uint64_t hm_outgoing_ask(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                         hm_ms deadline, struct hm_message *question);
/* Forwards a command to a control node, whose answer goes to `token`. */
void hm_outgoing_forward(struct hm_node *node, uint64_t token, const struct hm_message *command);
/* Forwards it to a node that can answer it if one is known here, else to a control node, which
 * knows all. */
void hm_outgoing_forward_to_whom(struct hm_node *node, uint64_t token, const struct hm_whom *whom,
                                 const struct hm_message *command);
/* The same for a question of this node itself. Returns the call. If no node can be asked, the call
 * expires at once and has no message. */
uint64_t hm_outgoing_ask_whom(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                              const struct hm_whom *whom, struct hm_message *question);
/* A control node to send a request to, if possible one with `role`, which may be NULL. In a secure
 * cluster it is a trusted one: anybody can tell a host of a member with role control. False: none
 * is known. */
bool hm_outgoing_pick_control(struct hm_node *node, const char *role, uint32_t attempt,
                              struct hm_peer *out);
/* Why no node could be asked: the status, and a sentence in `reason`. */
enum hm_status hm_outgoing_why_nobody(const struct hm_node *node, struct hm_buf *reason);
void hm_outgoing_on_reply(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message);

/* Hooks of HM_CALL_FORWARD. */
void hm_outgoing_forward_answered(struct hm_node *node, struct hm_call *call,
                                  const struct hm_message *message);
void hm_outgoing_forward_expired(struct hm_node *node, const struct hm_call *call);
