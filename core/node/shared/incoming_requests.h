/* Requests to this node, from commands, modules and other nodes. Each has a token, with which its
 * handler answers now or later. */
#pragma once

#include "core/base/arena.h"
#include "core/base/hash_index.h"
#include "core/engine/effect.h"
#include "core/node/node.h"
#include "core/node/shared/module_inside.h"
#include "core/node/shared/sender.h"

/* Who sent a request, and how to answer it. */
struct hm_origin {
    uint64_t token;
    bool local;
    bool owner; /* a local request came from root or the node's own user */
    uint64_t connection;
    struct hm_peer peer;
    struct hm_id asker; /* `peer` passes on what this node asks; none: it asks itself */
    bool is_doubted;    /* the roles that the asker has here may be false */
    uint64_t call;      /* the asker's number of the request */
    enum hm_message_kind asked;
    /* A module of this node sent a command: the answer is one message `answer` with the command's
     * own answer in it. */
    bool wraps;
    hm_ms forget_at;
    size_t body_bytes;    /* of a large question to a role; otherwise 0 */
    uint16_t *of_address; /* how many are open from where it came; NULL: not counted */
    uint16_t *of_key;     /* the same of the key that has signed its stream */
};

/* The `call` of a request or an answer; NULL: the message is neither. */
uint64_t *hm_incoming_call_of(struct hm_message *message);
/* A token that no request has, for something else that is waited for. */
uint64_t hm_incoming_new_token(struct hm_node *node);
/* Notes who asked, and returns a token to answer with; 0: there are too many requests. */
uint64_t hm_incoming_open(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_origin *origin);
/* Counts the body of a request that was just opened, until it is answered. False: too many bytes
 * wait already, and the request has been answered with HM_BUSY. */
HM_MUST_USE bool hm_incoming_takes_body(struct hm_node *node, const struct hm_request *request);
/* Does so much wait to be sent that this request of another node is to get no list or page? */
bool hm_incoming_is_crowded(const struct hm_node *node, uint64_t token);
/* Answers with HM_BUSY: nothing was done, and the asker may repeat the request. */
void hm_incoming_answer_busy(struct hm_node *node, uint64_t token);
/* Answers a request: fills in `call` and forgets the token. An unknown token is ignored: the asker
 * has gone. */
void hm_incoming_answer(struct hm_node *node, uint64_t token, struct hm_message *message);
/* A message `answer` with a status and a sentence. */
void hm_incoming_answer_status(struct hm_node *node, uint64_t token, enum hm_status status,
                               const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Does hm_permissions_command let `from` make this request? If not, the request has been answered
 * with the reason. */
HM_MUST_USE bool hm_incoming_may_command(struct hm_node *node, uint64_t token,
                                         const struct hm_id *from, const char *role);
/* Forgets a token that will not be answered. */
void hm_incoming_close(struct hm_node *node, uint64_t token);
/* Who sent the request; NULL: it was answered, or the asker has gone. */
const struct hm_origin *hm_incoming_origin(const struct hm_node *node, uint64_t token);
/* Answers a request if it can, or has to (`now`). False: not yet. `about` is what
 * hm_incoming_hold got. */
typedef bool hm_try_answer(struct hm_node *node, const struct hm_request *request, uint64_t about,
                           bool now);
/* Has `answer` try now, and then after each input until it returns true; `wait_ms` later it has to.
 * The message is copied, so it must have no lists or texts. */
void hm_incoming_hold(struct hm_node *node, const struct hm_request *request, uint64_t about,
                      uint32_t wait_ms, hm_try_answer *answer);
/* A control connection was closed: forgets its requests. */
void hm_incoming_forget_asker(struct hm_node *node, uint64_t connection);
/* A text for a wire field, out of `arena`. */
struct hm_bytes hm_node_text(struct hm_arena *arena, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
