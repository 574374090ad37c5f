#include "core/node/queries/member_listing.h"

#include "core/node/catalog/catalog.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/queries/listing_queue.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/wire/member_states.h"

#include <stdio.h>
#include <string.h>

#define MEMBERS_MAX 131072u /* capacity of the message members_reply */
/* A query for a role with at most this many members does not wait behind large listings, because
 * each announcement waits for such a query. */
#define SHORT_LIST_MAX 256u

/* A node probes only a few members. Its catalog has what the observers of the others report. */
static unsigned find_liveness(const struct hm_node *node, const struct hm_id *id)
{
    switch (hm_swim_state(&node->swim, id)) {
    case HM_SWIM_STATE_SUSPECT:
    case HM_SWIM_STATE_GONE:
        return HM_MEMBER_IS_SUSPECT;
    case HM_SWIM_STATE_STOPPING:
        return HM_MEMBER_IS_STOPPING;
    default:
        break;
    }
    bool is_suspect = node->catalog && !hm_id_equal(id, &node->id) &&
                      hm_catalog_suspects_member(node->catalog, id);
    return is_suspect ? HM_MEMBER_IS_SUSPECT : HM_MEMBER_IS_ALIVE;
}

static struct hm_bytes member_state(const struct hm_node *node, const struct hm_id *requester,
                                    const struct hm_member *member, struct hm_arena *arena)
{
    unsigned states = 0;
    if (hm_id_equal(&member->id, requester)) {
        states |= HM_MEMBER_IS_SELF;
    }
    if (node->control.raft) {
        struct hm_id leader = hm_raft_leader(node->control.raft);
        const struct hm_voter *voter = hm_raft_voter(node->control.raft, &member->id);
        if (voter) {
            states |= voter->voting ? HM_MEMBER_IS_VOTER : HM_MEMBER_IS_LEARNER;
        }
        if (hm_id_equal(&leader, &member->id)) {
            states |= HM_MEMBER_IS_LEADER;
        }
    }
    return hm_member_states_encode(states | find_liveness(node, &member->id), arena);
}

bool hm_member_listing_is_empty(const struct hm_node *node, struct hm_arena *arena,
                                uint16_t *status, struct hm_bytes *reason)
{
    if (node->view->members.count) {
        return false;
    }
    *status = HM_NOT_READY;
    *reason =
        hm_node_format_text(arena, "node %s is not a cluster member yet: see `hivemind status`",
                            node->config.name.text);
    return true;
}

bool hm_member_listing_is_loading(const struct hm_node *node)
{
    return !node->is_control && node->is_consumer && !hm_initial_sync_knows_state(node) &&
           node->view->members.count;
}

static size_t count_members(const struct hm_members *members, const struct hm_name *role)
{
    return role->size ? hm_members_count_role(members, role->text) : members->count;
}

static size_t answer_members(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_name *role = &request->message->members_query.role;
    const struct hm_members *members = &node->view->members;
    /* "self" marks the node that the user queried, even if that node forwarded the query. */
    const struct hm_origin *origin = hm_incoming_origin(node, request->token);
    struct hm_id requester = !origin || origin->local ? node->id : origin->peer.id;
    size_t count = count_members(members, role);
    if (count > MEMBERS_MAX) {
        hm_incoming_answer_status(node, request->token, HM_TOO_LARGE,
                                  "cannot list more than %u members: select a role", MEMBERS_MAX);
        return 0;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply =
        HM_MSG(members_reply, .epoch = node->view->epoch, .index = node->view->index);
    struct hm_members_reply *out = &reply.members_reply;
    out->members = hm_arena_alloc(&arena, count, sizeof *out->members);
    out->members_count = (uint32_t)count;
    struct hm_members_walk walk = {0};
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member =
            role->size ? hm_members_next(members, role->text, &walk) : members->items[i];
        out->members[i] = (struct hm_member_view){
            .member = *member, .state = member_state(node, &requester, member, &arena)};
    }
    if (!hm_member_listing_is_empty(node, &arena, &out->status, &out->reason) &&
        members->count < node->view->total) {
        out->reason = hm_node_format_text(&arena, "node %s knows only %zu of the %llu members",
                                          node->config.name.text, members->count,
                                          (unsigned long long)node->view->total);
    }
    hm_incoming_answer(node, request->token, &reply);
    return count * HM_LISTING_ITEM_WORK;
}

void hm_member_listing_on_query(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_members_query *query = &request->message->members_query;
    if ((query->all && !node->control.raft) || hm_member_listing_is_loading(node)) {
        hm_outgoing_forward(node, request->token, request->message);
    } else if (count_members(&node->view->members, &query->role) <= SHORT_LIST_MAX) {
        (void)answer_members(node, request);
    } else {
        hm_listing_queue_add(node, request, answer_members);
    }
}
