/* Requests to peers (the other nodes with the dns role), for information that this node lacks. */
#pragma once

#include <hivemind/module.h>
#include <jansson.h>

struct hm_dns;

bool hm_dns_is_peer(const struct hm_dns *dns, const struct hm_module_member *member);
/* Returns true if a peer sent this request. Such a request must not be forwarded again. */
bool hm_dns_is_from_peer(const struct hm_dns *dns, const struct hm_role_request *request);

/* Returns how many of `all` slots for pending requests the sender may fill. Any host can send
 * requests, so most slots are reserved for the senders that change zones. */
size_t hm_dns_slots_for_sender(const struct hm_dns *dns, const struct hm_role_request *request,
                               size_t all);
/* Forwards a request to all peers and ignores their replies. Does nothing if a peer sent it. */
void hm_dns_notify_peers(struct hm_dns *dns, const struct hm_role_request *request);

/* Callbacks that combine the replies to a request that was forwarded to all peers. */
struct hm_dns_survey {
    /* Merges a reply into `found`. Returns true if no further replies are needed. */
    bool (*add)(json_t *found, const struct hm_name *node, const struct hm_reply *reply);
    /* Replies to the command. Takes ownership of `found`. */
    void (*end)(struct hm_dns *dns, uint64_t token, json_t *found);
};
/* Forwards a request to all peers and collects the replies. Takes ownership of `found`, the
 * local result. */
void hm_dns_query_peers(struct hm_dns *dns, const struct hm_role_request *request,
                        const struct hm_dns_survey *survey, json_t *found);
