#include "core/node/control/key_commands.h"

#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/state/authorization/authorization.h"
#include "core/wire/limits.h"

#define FORWARD_MS 3000u /* added to the timeout of a command that goes to the leader */

/* ---- joining nodes ---- */

static bool propose_request(struct hm_node *node, const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, request);
    struct hm_submission own = {.session = node->id, .request = hm_buf_view(&body)};
    return node->phase != HM_PHASE_FENCED &&
           hm_participant_propose(node->control.log, node->now, &own) == HM_OK;
}

/* Returns the status for the joining node, which selects its advice by that status. If a member
 * at another address has the name, the node needs another name rather than another token. */
static enum hm_status classify_refusal(const struct hm_node *node, const struct hm_member *joiner,
                                       enum hm_status refusal)
{
    const struct hm_member *holder = hm_members_find_name(&node->view->members, &joiner->name);
    bool is_about_name = refusal == HM_NAME_TAKEN || refusal == HM_EXISTS;
    if (is_about_name && holder && !hm_addr_equal(&holder->addr, &joiner->addr)) {
        return HM_NAME_TAKEN;
    }
    return refusal == HM_EXISTS ? HM_EXISTS : HM_REMOVED;
}

/* Proposes the admission of a node, based on the endorsement that is attached to its join. */
static enum hm_status propose_admission(struct hm_node *node, const struct hm_sender *sender,
                                        const struct hm_member *joiner, struct hm_buf *why)
{
    const struct hm_endorsement *endorsement = sender->endorsement;
    struct hm_outcome refusal = {.status = HM_OK};
    if (!endorsement || !hm_id_equal(&endorsement->key, &sender->key) ||
        !hm_id_matches_key(&joiner->id, &endorsement->key)) {
        return HM_REMOVED;
    }
    if (!hm_endorsement_is_authentic(endorsement, &node->config.roots)) {
        hm_buf_append_text(why, "its token was not signed by the root key of this cluster");
        return HM_REMOVED;
    }
    struct hm_message request = HM_MSG(request_admit, *endorsement, *joiner);
    if (hm_state_refuses_admit(node->control.state, &request.request_admit,
                               hm_participant_time(node->control.log, node->now), &refusal)) {
        hm_buf_append_text(why, refusal.reason);
        return classify_refusal(node, joiner, refusal.status);
    }
    return propose_request(node, &request) ? HM_OK : HM_BUSY;
}

enum hm_status hm_key_commands_admit(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_member *joiner, struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization = {0};
    bool is_known = hm_authorization_of_key(node->view, &joiner->id, &arena, &authorization);
    if (authorization.revoked) {
        return HM_CONFLICT;
    }
    if (!is_known) {
        return propose_admission(node, sender, joiner, why);
    }
    if (!hm_name_equal_nocase(&authorization.name, &joiner->name)) {
        hm_buf_printf(why, "the key of this node is bound to the name %s", authorization.name.text);
        return HM_BAD_CONFIG;
    }
    /* A token never adds roles to an authorized key, but the root key does. */
    struct hm_role_set wanted = hm_authorization_wanted(joiner);
    if (sender->endorsement && sender->endorsement->kind == HM_ENDORSEMENT_ROOT &&
        !hm_authorization_allows(&authorization, "control") &&
        HM_FIND(wanted.items, wanted.count, role,
                !hm_authorization_allows(&authorization, role->name.text))) {
        (void)propose_admission(node, sender, joiner, why);
    }
    return HM_OK;
}

/* ---- the commands ---- */

/* Returns true if the leader's state is recent enough for a key command. The leader need not
 * have applied the latest entries: under a flood of requests it never has, and the command may
 * be the `revoke` that stops the flood. */
static bool may_decide(const struct hm_node *node)
{
    return hm_generation_knows_log(node) ||
           (node->caught_up && hm_raft_has_quorum(node->control.raft, node->now));
}

static void refuse_on_worker(struct hm_node *node, const struct hm_request *request,
                             const struct hm_name *subject)
{
    struct hm_peer other;
    const struct hm_member *control = hm_peers_pick_control(node, 0, &other)
                                          ? hm_members_find(&node->view->members, &other.id)
                                          : NULL;
    if (control && hm_name_equal_nocase(&control->name, subject)) {
        control = NULL;
    }
    hm_incoming_answer_status(node, request->token, HM_DENIED,
                              "this is not a control node. Run the command on a control node%s%s",
                              control ? ", such as " : "", control ? control->name.text : "");
}

bool hm_key_commands_reach_leader(struct hm_node *node, const struct hm_request *request,
                                  const struct hm_name *subject, uint32_t timeout_ms)
{
    bool is_local = hm_id_is_none(&request->from);
    struct hm_peer leader;
    if (!node->control.raft) {
        refuse_on_worker(node, request, subject);
    } else if (is_local && !request->owner) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "permission denied: run the command as root or as the user of "
                                  "the daemon");
    } else if (!hm_node_is_leader(node) && is_local && hm_peers_find_leader(node, &leader)) {
        hm_outgoing_forward_to_recipient(node, request->token,
                                         &(struct hm_recipient){.wait_ms = timeout_ms + FORWARD_MS},
                                         request->message);
    } else if (node->phase == HM_PHASE_LEAVING) {
        hm_incoming_answer_status(node, request->token, HM_BUSY, "the leader is leaving");
    } else if (!hm_node_is_leader(node) || !may_decide(node)) {
        hm_incoming_answer_status(
            node, request->token, HM_NO_QUORUM,
            node->phase == HM_PHASE_JOINING
                ? "nothing was changed: this node is not a member. Run the command on another "
                  "control node"
                : "nothing was changed: the control plane has no quorum. Run `hivemind control "
                  "status` to see which nodes are missing");
    } else {
        return true;
    }
    return false;
}

void hm_key_commands_on_command(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_key_command *command = &request->message->key_command;
    if (!hm_key_commands_reach_leader(node, request, &command->name, command->timeout_ms)) {
        return;
    }
    if (command->what == HM_KEYS_REVOKE) {
        hm_outgoing_command(node, request->token, HM_CALL_COMMAND,
                            &HM_MSG(request_revoke, command->name, command->token),
                            command->timeout_ms);
    } else if (command->what == HM_KEYS_ALLOW) {
        hm_outgoing_command(node, request->token, HM_CALL_COMMAND,
                            &HM_MSG(request_allow, .name = command->name, .roles = command->roles,
                                    .roles_count = command->roles_count, .undo = command->undo,
                                    .lite = command->lite),
                            command->timeout_ms);
    } else {
        hm_incoming_answer_status(node, request->token, HM_BAD_ARGUMENT, "unknown key command");
    }
}
