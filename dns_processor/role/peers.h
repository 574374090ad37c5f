/* The other nodes with role dns, which are asked for what this node does not know. */
#pragma once

#include <hivemind/module.h>
#include <jansson.h>

struct hm_dns;

/* True if another dns node has sent this question: it must not be passed on again. */
bool hm_dns_is_from_peer(const struct hm_dns *dns, const struct hm_question *question);

/* How many of `all` places for waiting questions may be taken when this one comes. Any host may
 * ask, and must leave room for those that change zones. */
size_t hm_dns_room_for(const struct hm_dns *dns, const struct hm_question *question, size_t all);
/* Passes a command's question on to all other dns nodes, whose answers do not matter. Does nothing
 * if a dns node has sent it. */
void hm_dns_tell_peers(struct hm_dns *dns, const struct hm_question *question);

/* What becomes of the answers when a command's question is passed on to all other dns nodes. */
struct hm_dns_survey {
    /* Adds an answer to what was found. True: that is all that is wanted. */
    bool (*add)(json_t *found, const struct hm_name *node, const struct hm_reply *reply);
    /* Answers the command, and takes over what was found. */
    void (*end)(struct hm_dns *dns, uint64_t token, json_t *found);
};
/* Passes a question on. `found`: what this node knows; it is taken over. */
void hm_dns_ask_peers(struct hm_dns *dns, const struct hm_question *question,
                      const struct hm_dns_survey *survey, json_t *found);
