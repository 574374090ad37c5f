#include "modules/commands/authorization/log_votes.h"

#include "core/wire/member_states.h"
#include "modules/lib/client/machine_history.h"

#include <hivemind/system.h>

#include <poll.h>
#include <stdio.h>

#define ANSWER_MS 6000u /* longer than a node waits for the leader of a log */
#define URGENT_MS 1000u /* replaces ANSWER_MS if the revocation does not depend on the answer */
#define MOVE_MS   8000u
#define POLL_MS   100

struct vote_survey {
    struct hm_client *client;
    hm_ms timeout_ms;
    struct hm_arena arena;
    struct hm_control_node target;   /* the node to revoke */
    struct hm_members_reply members; /* the control nodes that are members of the cluster */
    struct hm_control_reply control; /* the leader's view of the control nodes */
};

/* How a log depends on the target. */
enum dependence {
    INDEPENDENT, /* the other voters have a quorum */
    MOVABLE,     /* the other replicas have a quorum after the target's orderly removal */
    DEPENDENT,   /* the log needs the target, or has no leader */
};

static void vote_survey_fini(struct vote_survey *survey)
{
    hm_arena_fini(&survey->arena);
}

static bool send_request(struct vote_survey *survey, const struct hm_message *request,
                         enum hm_message_kind want, struct hm_message *reply)
{
    *reply = (struct hm_message){.kind = HM_MSG_NONE};
    return hm_control_request(&survey->client->control, request, survey->timeout_ms, want,
                              &survey->arena, reply) == HM_OK;
}

/* The event log replaces a failed voter, but a named log without a quorum still needs that voter.
 */
static bool find_former_control_node(struct vote_survey *survey, const struct hm_name *name)
{
    HM_LOCAL(hm_machine_history, history);
    if (hm_machine_history_fetch(survey->client, name, &history) != EXIT_OK) {
        return false;
    }
    const struct hm_departure *departure = hm_machine_history_find(&history, name);
    if (!departure || departure->has_successor) {
        return false;
    }
    survey->target = (struct hm_control_node){.id = departure->id, .name = *name};
    return hm_departure_has_role(departure, "control");
}

/* Uses only the local node, so that the revocation of any other machine waits for nothing. */
static bool find_target(struct vote_survey *survey, const struct hm_name *name)
{
    struct hm_message reply;
    if (!send_request(survey, &HM_MSG(members_query, .role = hm_name_of("control")),
                      HM_MSG_members_reply, &reply) ||
        !hm_client_find_self(&reply.members_reply)) {
        return false;
    }
    survey->members = reply.members_reply;
    if (!send_request(survey, &HM_MSG(control_query, .local = true), HM_MSG_control_reply,
                      &reply) ||
        reply.control_reply.status == HM_NO_QUORUM) {
        return false;
    }
    const struct hm_control_node *target =
        HM_FIND(reply.control_reply.nodes, reply.control_reply.nodes_count, node,
                hm_name_equal_nocase(&node->name, name));
    if (!target) {
        return find_former_control_node(survey, name);
    }
    survey->target = *target;
    return !target->leads;
}

/* A node that was just revoked is still a voter with a recent response, but no longer a member. */
static bool is_responsive(const struct vote_survey *survey, const struct hm_id *id)
{
    if (!HM_FIND(survey->members.members, survey->members.members_count, view,
                 hm_id_equal(&view->member.id, id))) {
        return false;
    }
    return HM_FIND(survey->control.nodes, survey->control.nodes_count, node,
                   hm_id_equal(&node->id, id) && (node->leads || node->responsive)) != NULL;
}

static enum dependence judge_replicas(const struct vote_survey *survey,
                                      const struct hm_log_members_reply *replicas)
{
    size_t other_voters = 0;
    size_t responsive_voters = 0;
    bool has_learner = false;
    bool has_leader = false;
    bool target_votes = false;
    HM_EACH(replicas->members, replicas->members_count, member) {
        bool is_leader = hm_member_states_have(member->state, HM_MEMBER_IS_LEADER);
        bool votes = hm_member_states_have(member->state, HM_MEMBER_IS_VOTER);
        has_leader |= is_leader;
        if (hm_id_equal(&member->id, &survey->target.id)) {
            target_votes = votes;
        } else if (votes) {
            other_voters++;
            responsive_voters += is_responsive(survey, &member->id);
        } else if (hm_member_states_have(member->state, HM_MEMBER_IS_LEARNER)) {
            has_learner |= is_responsive(survey, &member->id);
        }
    }
    if (!has_leader) {
        return DEPENDENT; /* the leader is still committing its own removal */
    }
    if (!target_votes || 2 * responsive_voters > other_voters + 1) {
        return INDEPENDENT;
    }
    bool has_successors = other_voters ? 2 * responsive_voters > other_voters : has_learner;
    return has_successors ? MOVABLE : DEPENDENT;
}

static enum dependence judge_log(struct vote_survey *survey, const struct hm_name *log)
{
    struct hm_message reply;
    if (send_request(survey, &HM_MSG(log_members, .name = *log), HM_MSG_log_members_reply,
                     &reply)) {
        return judge_replicas(survey, &reply.log_members_reply);
    }
    uint16_t status = reply.kind == HM_MSG_answer ? reply.answer.status : HM_NO_QUORUM;
    /* HM_UNREACHABLE: no member has the log's role. An offline target may still have that role. */
    bool is_unused = status == HM_UNREACHABLE && is_responsive(survey, &survey->target.id);
    return status == HM_NOT_FOUND || is_unused ? INDEPENDENT : DEPENDENT;
}

/* Does what `hivemind log remove` does, and waits for the result. */
static enum dependence move_vote(struct vote_survey *survey, const struct hm_name *log)
{
    const struct hm_name *node = &survey->target.name;
    const struct hm_message removal =
        HM_MSG(log_change, .name = *log, .what = HM_LOG_CHANGE_REMOVE, .node = *node);
    struct hm_message reply;
    if (!send_request(survey, &removal, HM_MSG_answer, &reply) || reply.answer.status != HM_OK) {
        return DEPENDENT;
    }
    fprintf(stderr, "Removing %s from log %s, which depends on its vote.\n", node->text, log->text);
    for (hm_ms deadline = hm_now_ms() + MOVE_MS; hm_now_ms() < deadline;) {
        (void)poll(NULL, 0, POLL_MS);
        if (judge_log(survey, log) == INDEPENDENT) {
            return INDEPENDENT;
        }
    }
    return DEPENDENT;
}

void hm_log_votes_find_dependent_logs(struct hm_client *client, const struct hm_name *name,
                                      bool moves_votes, struct hm_buf *logs)
{
    HM_LOCAL(vote_survey, survey);
    struct hm_message listing;
    struct hm_message control;
    survey.client = client;
    survey.timeout_ms = ANSWER_MS;
    if (!find_target(&survey, name) ||
        !send_request(&survey, &HM_MSG(log_list), HM_MSG_log_listed, &listing) ||
        listing.log_listed.logs_count == 0) {
        return;
    }
    survey.timeout_ms = moves_votes ? ANSWER_MS : URGENT_MS;
    if (send_request(&survey, &HM_MSG(control_query), HM_MSG_control_reply, &control)) {
        survey.control = control.control_reply;
    }
    HM_EACH(listing.log_listed.logs, listing.log_listed.logs_count, log) {
        enum dependence dependence = judge_log(&survey, &log->name);
        if (dependence == MOVABLE && moves_votes) {
            dependence = move_vote(&survey, &log->name);
        }
        if (dependence != INDEPENDENT) {
            hm_buf_printf(logs, "%s%s", logs->size ? ", " : "", log->name.text);
        }
    }
}
