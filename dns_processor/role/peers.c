#include "dns_processor/role/peers.h"

#include "core/base/memory.h"
#include "dns_processor/role/subsystems.h"

#define PEER_WAIT_MS   5000u
#define ANSWER_WAIT_MS 1500u /* shorter than the command's timeout */
#define ASKING_MAX     24u

/* A command that is waiting for replies from peers. */
struct asking {
    const struct hm_dns_survey *survey;
    uint64_t token;
    json_t *found;
    struct {
        uint64_t ask; /* 0 once the peer has replied */
        struct hm_name node;
    } * asked;
    size_t asked_count;
    size_t missing;
};

struct hm_dns_peers {
    struct asking asking[ASKING_MAX];
    size_t count;
};

static bool is_peer(const struct hm_dns *dns, const struct hm_module_member *member)
{
    struct hm_id self = hm_module_node_id(dns->ctx);
    return hm_module_member_has_role(member, HM_DNS_ROLE) && !hm_id_equal(&member->id, &self);
}

/* Sends `ask` to the next DNS peer and advances `cursor`, which starts at 0. Fills in the role
 * and node of `ask`. Returns the peer and stores the request number, or returns NULL if no peer
 * is left. */
static const struct hm_module_member *
ask_next_peer(struct hm_dns *dns, size_t *cursor, struct hm_outgoing_request ask, uint64_t *number)
{
    const struct hm_module_member *member;
    ask.role = HM_DNS_ROLE;
    do {
        member = hm_module_next_member(dns->ctx, cursor);
        ask.node = member ? member->id : ask.node;
    } while (member &&
             (!is_peer(dns, member) || hm_module_request(dns->ctx, &ask, number) != HM_OK));
    return member;
}

bool hm_dns_is_from_peer(const struct hm_dns *dns, const struct hm_role_request *question)
{
    const struct hm_module_member *asker = hm_module_find_member(dns->ctx, &question->from);
    return asker && is_peer(dns, asker);
}

size_t hm_dns_room_for(const struct hm_dns *dns, const struct hm_role_request *question, size_t all)
{
    const struct hm_module_member *asker = hm_module_find_member(dns->ctx, &question->from);
    bool has_all = hm_id_is_none(&question->from) ||
                   (asker && (hm_module_member_has_role(asker, "control") ||
                              hm_module_member_has_role(asker, "dc") ||
                              hm_module_member_has_role(asker, HM_DNS_ROLE) ||
                              hm_module_member_has_role(asker, "nginx")));
    return has_all ? all : all / 4;
}

void hm_dns_notify_peers(struct hm_dns *dns, const struct hm_role_request *question)
{
    uint64_t number;
    size_t cursor = 0;
    struct hm_outgoing_request ask = {
        .number = question->number, .body = question->body, .timeout_ms = PEER_WAIT_MS};
    bool is_over = hm_dns_is_from_peer(dns, question);
    while (!is_over) { /* a peer that misses this catches up later */
        is_over = !ask_next_peer(dns, &cursor, ask, &number);
    }
}

/* ---- requests that collect replies ---- */

static void end_asking(struct hm_dns_peers *peers, struct asking *asking)
{
    json_decref(asking->found);
    hm_free(asking->asked);
    *asking = peers->asking[--peers->count];
}

static void answer_command(struct hm_dns *dns, struct asking *asking)
{
    asking->survey->end(dns, asking->token, json_incref(asking->found));
    end_asking(dns->peers, asking);
}

void hm_dns_ask_peers(struct hm_dns *dns, const struct hm_role_request *question,
                      const struct hm_dns_survey *survey, json_t *found)
{
    struct hm_dns_peers *peers = dns->peers;
    struct hm_outgoing_request ask = {
        .number = question->number, .body = question->body, .timeout_ms = ANSWER_WAIT_MS};
    const struct hm_module_member *member;
    uint64_t number;
    if (peers->count >= hm_dns_room_for(dns, question, ASKING_MAX)) {
        hm_dns_reply(dns, question->token, HM_BUSY,
                     "too many commands are waiting for the DNS nodes: try again");
        json_decref(found);
        return;
    }
    struct asking *asking = &peers->asking[peers->count++];
    *asking = (struct asking){.survey = survey, .token = question->token, .found = found};
    for (size_t cursor = 0; (member = ask_next_peer(dns, &cursor, ask, &number));) {
        HM_APPEND(asking->asked, asking->asked_count).ask = number;
        asking->asked[asking->missing++].node = member->name;
    }
    if (asking->missing == 0) {
        answer_command(dns, asking);
    }
}

static bool take_answer(struct hm_dns *dns, uint64_t ask, const struct hm_reply *reply)
{
    HM_EACH(dns->peers->asking, dns->peers->count, asking) {
        for (size_t j = 0; j < asking->asked_count; j++) {
            if (asking->asked[j].ask == ask) {
                asking->asked[j].ask = 0;
                asking->missing--;
                if (asking->survey->add(asking->found, &asking->asked[j].node, reply) ||
                    asking->missing == 0) {
                    answer_command(dns, asking);
                }
                return true;
            }
        }
    }
    return false;
}

static void end_peers(struct hm_dns *dns)
{
    while (dns->peers->count) {
        end_asking(dns->peers, dns->peers->asking);
    }
}

const struct hm_dns_subsystem hm_dns_part_peers = {
    .keeps = HM_DNS_KEEPS(peers),
    .answered = take_answer,
    .fini = end_peers,
};
