/* Immediate and deferred replies to commands that a DNS node executes, such as `hivemind dns
 * add`. */
#pragma once

#include <hivemind/module.h>
#include <jansson.h>

struct hm_dns;

/* Replies with a status and a formatted message. */
void hm_dns_reply(struct hm_dns *dns, uint64_t token, enum hm_status status, const char *format,
                  ...) __attribute__((format(printf, 4, 5)));
/* Replies with a JSON value. Takes ownership of `json`. */
void hm_dns_reply_json(struct hm_dns *dns, uint64_t token, json_t *json);

/* Replies to a command, or returns false if that is not possible yet. Must reply once `until`
 * has passed. */
typedef bool hm_dns_reply_handler(struct hm_dns *dns, const struct hm_role_request *request,
                                  hm_ms until);
/* Defers a reply: calls `answer` soon, and repeatedly until it returns true. */
void hm_dns_defer_reply(struct hm_dns *dns, const struct hm_role_request *request, hm_ms until,
                        hm_dns_reply_handler *answer);

/* Specifies how to reply to a command after its write. The strings must be literals. */
struct hm_dns_write_reply {
    const char *conflict; /* error message for a conflict */
    /* Advice on how to check the result later, if the commit cannot be confirmed without a
     * quorum. */
    const char *check;
    /* Called if the write returns `retry_status`, once this node has applied the change. May be
     * NULL. */
    hm_dns_reply_handler *retry;
    enum hm_status retry_status;
    /* Set if the write only verifies this node's view. On success, the reply is `found`. */
    bool confirms;
    struct hm_reply found;
};
/* Submits a write for a command, and replies with the result. */
void hm_dns_reply_when_written(struct hm_dns *dns, const struct hm_role_request *request,
                               const struct hm_module_write *write, hm_ms until,
                               const struct hm_dns_write_reply *then);

/* Returns the deadline of a request: the requested timeout, capped by the node's limits. */
hm_ms hm_dns_reply_until(const struct hm_dns *dns, const struct hm_role_request *request,
                         uint32_t wait_ms);
