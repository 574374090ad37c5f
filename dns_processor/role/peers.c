#include "dns_processor/role/peers.h"

#include "dns_processor/role/subsystems.h"

#define PEER_WAIT_MS 5000u
/* Time to wait for a peer's reply; shorter than the command's timeout. */
#define ANSWER_WAIT_MS   1500u
#define PEER_QUERIES_MAX 24u

/* A command that is waiting for replies from peers. */
struct pending_survey {
    const struct hm_dns_survey *survey;
    uint64_t token;
    json_t *found;
    struct {
        uint64_t request_id; /* id of the request to the peer; 0 once the peer has replied */
        struct hm_name node;
    } *requested;
    size_t queried_count;
    size_t missing;
};

struct hm_dns_peers {
    struct pending_survey pending_survey[PEER_QUERIES_MAX];
    size_t count;
};

bool hm_dns_is_peer(const struct hm_dns *dns, const struct hm_module_member *member)
{
    struct hm_id self = hm_module_node_id(dns->ctx);
    return hm_module_member_has_role(member, HM_DNS_ROLE) && !hm_id_equal(&member->id, &self);
}

/* Sends `request` to the next DNS peer and advances `cursor`, which starts at 0. Fills in the
 * role and node of `request`. Returns the peer and stores the request number, or returns NULL if
 * no peer is left. */
static const struct hm_module_member *query_next_peer(struct hm_dns *dns, size_t *cursor,
                                                      struct hm_outgoing_request request,
                                                      uint64_t *number)
{
    const struct hm_module_member *member;
    request.role = HM_DNS_ROLE;
    while ((member = hm_module_next_member(dns->ctx, cursor))) {
        request.node = member->id;
        if (hm_dns_is_peer(dns, member) && hm_module_request(dns->ctx, &request, number) == HM_OK) {
            return member;
        }
    }
    return NULL;
}

bool hm_dns_is_from_peer(const struct hm_dns *dns, const struct hm_role_request *request)
{
    const struct hm_module_member *requester = hm_module_find_member(dns->ctx, &request->from);
    return requester && hm_dns_is_peer(dns, requester);
}

static bool has_infrastructure_role(const struct hm_module_member *member)
{
    return hm_module_member_has_role(member, "control") ||
           hm_module_member_has_role(member, "dc") ||
           hm_module_member_has_role(member, HM_DNS_ROLE) ||
           hm_module_member_has_role(member, "nginx");
}

size_t hm_dns_slots_for_sender(const struct hm_dns *dns, const struct hm_role_request *request,
                               size_t all)
{
    const struct hm_module_member *requester = hm_module_find_member(dns->ctx, &request->from);
    bool has_all =
        hm_id_is_none(&request->from) || (requester && has_infrastructure_role(requester));
    return has_all ? all : all / 4;
}

void hm_dns_notify_peers(struct hm_dns *dns, const struct hm_role_request *request)
{
    uint64_t number;
    size_t cursor = 0;
    struct hm_outgoing_request parameters = {
        .number = request->number, .body = request->body, .timeout_ms = PEER_WAIT_MS};
    bool is_over = hm_dns_is_from_peer(dns, request);
    while (!is_over) { /* a peer that misses this catches up later */
        is_over = !query_next_peer(dns, &cursor, parameters, &number);
    }
}

/* ---- requests that collect replies ---- */

static void end_peer_query(struct hm_dns_peers *peers, struct pending_survey *pending_survey)
{
    json_decref(pending_survey->found);
    hm_free(pending_survey->requested);
    *pending_survey = peers->pending_survey[--peers->count];
}

static void answer_command(struct hm_dns *dns, struct pending_survey *pending_survey)
{
    pending_survey->survey->end(dns, pending_survey->token, json_incref(pending_survey->found));
    end_peer_query(dns->peers, pending_survey);
}

void hm_dns_query_peers(struct hm_dns *dns, const struct hm_role_request *request,
                        const struct hm_dns_survey *survey, json_t *found)
{
    struct hm_dns_peers *peers = dns->peers;
    struct hm_outgoing_request parameters = {
        .number = request->number, .body = request->body, .timeout_ms = ANSWER_WAIT_MS};
    const struct hm_module_member *member;
    uint64_t number;
    if (peers->count >= hm_dns_slots_for_sender(dns, request, PEER_QUERIES_MAX)) {
        hm_dns_reply(dns, request->token, HM_BUSY,
                     "too many commands are waiting for the DNS nodes: try again");
        json_decref(found);
        return;
    }
    struct pending_survey *pending_survey = &peers->pending_survey[peers->count++];
    *pending_survey =
        (struct pending_survey){.survey = survey, .token = request->token, .found = found};
    for (size_t cursor = 0; (member = query_next_peer(dns, &cursor, parameters, &number));) {
        HM_APPEND(pending_survey->requested, pending_survey->queried_count).request_id = number;
        pending_survey->requested[pending_survey->missing++].node = member->name;
    }
    if (pending_survey->missing == 0) {
        answer_command(dns, pending_survey);
    }
}

static bool handle_reply(struct hm_dns *dns, uint64_t request_id, const struct hm_reply *reply)
{
    HM_EACH(dns->peers->pending_survey, dns->peers->count, pending_survey) {
        for (size_t j = 0; j < pending_survey->queried_count; j++) {
            if (pending_survey->requested[j].request_id == request_id) {
                pending_survey->requested[j].request_id = 0;
                pending_survey->missing--;
                if (pending_survey->survey->add(pending_survey->found,
                                                &pending_survey->requested[j].node, reply) ||
                    pending_survey->missing == 0) {
                    answer_command(dns, pending_survey);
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
        end_peer_query(dns->peers, dns->peers->pending_survey);
    }
}

const struct hm_dns_subsystem hm_dns_subsystem_peers = {
    .keeps = HM_DNS_STATE(peers),
    .answered = handle_reply,
    .fini = end_peers,
};
