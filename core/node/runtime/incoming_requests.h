/* Requests to this node from commands, modules and other nodes. Each request has a token, which
 * its handler uses to respond immediately or later. */
#pragma once

#include "core/effects/effect.h"
#include "core/node/node.h"
#include "core/node/runtime/module_internal.h"
#include "core/node/runtime/sender.h"

#include <hivemind/base.h>

/* The sender of a request, and how to respond. */
struct hm_origin {
    uint64_t token;
    bool local;
    bool owner; /* a local request came from root or the node's own user */
    uint64_t connection;
    struct hm_peer peer;
    struct hm_id requester; /* the node whose request `peer` forwards; none: `peer` itself */
    bool is_unverified;     /* the requester's roles in this node's member list are unverified */
    uint64_t call;          /* the requester's number for the request */
    enum hm_message_kind requested;
    /* A module of this node sent the command. The response is wrapped in a message `answer`. */
    bool wraps_response;
    hm_ms forget_at;
    hm_ms awaited_until; /* when the requesting node stops waiting; 0: unknown */
    size_t body_bytes;   /* body size of a large role request; otherwise 0 */
    /* Counter of open requests from the source address; NULL: not counted. */
    uint16_t *address_counter;
    /* Counter of open requests for the key that signed the stream; NULL: not counted. */
    uint16_t *key_counter;
};

/* Returns a pointer to the `call` field of a request or response, or NULL for any other message. */
uint64_t *hm_incoming_call_of(struct hm_message *message);
/* Returns an unused token, for a pending operation that is not a request. */
uint64_t hm_incoming_new_token(struct hm_node *node);
/* Registers a request and returns the token for the response. Returns 0 if a request limit is
 * reached. */
uint64_t hm_incoming_open(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_origin *origin);
/* Charges the body of a newly opened request to the quota until the response is sent. Returns
 * false if the quota is exceeded; the request has then been answered with HM_BUSY. */
HM_MUST_USE bool hm_incoming_charge_body(struct hm_node *node, const struct hm_request *request);
/* Returns true if the request is from another node and the send queue is too full for a large
 * response, such as a list or a page. */
bool hm_incoming_is_congested(const struct hm_node *node, uint64_t token);
/* Responds with HM_BUSY: nothing was changed, and the requester may retry. */
void hm_incoming_answer_busy(struct hm_node *node, uint64_t token);
/* Sends `message` as the response, after setting its `call` field, and releases the token.
 * Ignores an unknown token, which means that the requester is gone. */
void hm_incoming_answer(struct hm_node *node, uint64_t token, struct hm_message *message);
/* Responds with a message `answer` that contains a status and a formatted reason. */
void hm_incoming_answer_status(struct hm_node *node, uint64_t token, enum hm_status status,
                               const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Returns true if hm_permissions_command() allows `from` to make this request. Otherwise
 * responds with the reason and returns false. */
HM_MUST_USE bool hm_incoming_may_command(struct hm_node *node, uint64_t token,
                                         const struct hm_id *from, const char *role);
/* Releases a token without sending a response. */
void hm_incoming_close(struct hm_node *node, uint64_t token);
/* Returns the origin of a request, or NULL if the request was answered or the requester is gone. */
const struct hm_origin *hm_incoming_origin(const struct hm_node *node, uint64_t token);
/* Tries to respond to a held request, and returns false if the request must keep waiting. Must
 * respond if `now` is true. `about` is the value that was passed to hm_incoming_hold(). */
typedef bool hm_held_request_handler(struct hm_node *node, const struct hm_request *request,
                                     uint64_t about, bool now);
/* Holds a request (long polling). Calls `answer` immediately, and again after each input until
 * it returns true. After `wait_ms`, `answer` must respond. The message is shallow-copied, so it
 * must not contain lists or texts. */
void hm_incoming_hold(struct hm_node *node, const struct hm_request *request, uint64_t about,
                      uint32_t wait_ms, hm_held_request_handler *answer);
/* Drops the requests of a control socket connection that was closed. */
void hm_incoming_forget_requester(struct hm_node *node, uint64_t connection);
/* Formats a text for a wire field. The text is allocated in `arena`, and truncated to the
 * field's limit. */
struct hm_bytes hm_node_format_text(struct hm_arena *arena, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
