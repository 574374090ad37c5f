/* Voters of the event log that are no longer members, or run without role control. The names of
 * former members come from the retained events. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/runtime/peers.h"
#include "core/state/authorization.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>
#include <time.h>

#define TIME_BYTES 32u

/* Returns the member that an event removed, or NULL. Decodes the event into `body` only if it is
 * a removal or starts an epoch, because there are thousands of events, some with complete host
 * configs. */
static const struct hm_member *member_gone(const struct hm_event *event, struct hm_arena *arena,
                                           struct hm_message *body)
{
    struct hm_reader in = hm_reader_of(event->body);
    uint64_t kind = hm_get_varint(&in);
    bool removes =
        kind == HM_MSG_member_failed || kind == HM_MSG_member_stopped || kind == HM_MSG_member_left;
    hm_arena_clear(arena);
    return (removes || kind == HM_MSG_epoch_raised) &&
                   hm_message_decode_first(event->body, arena, body) == HM_OK && removes
               ? hm_event_member(body)
               : NULL;
}

bool hm_lost_voters_find(const struct hm_node *node, const struct hm_id *id,
                         struct hm_lost_voter *out)
{
    uint64_t oldest;
    uint64_t newest;
    HM_LOCAL(hm_arena, arena);
    bool found = false;
    if (!node->control.state || hm_members_find(&node->view->members, id)) {
        return false;
    }
    hm_state_events_held(node->control.state, &oldest, &newest);
    for (uint64_t i = newest + 1; i > oldest && !found; i--) {
        const struct hm_event *event = hm_state_event(node->control.state, i - 1);
        struct hm_message body;
        const struct hm_member *member = member_gone(event, &arena, &body);
        if (member && hm_id_equal(&member->id, id)) {
            *out = (struct hm_lost_voter){member->name, event->time_ms,
                                          body.kind == HM_MSG_member_left};
            found = true;
        }
    }
    return found;
}

size_t hm_lost_voters_find_excluded(const struct hm_node *node,
                                    struct hm_excluded_voter out[HM_RAFT_VOTERS_MAX])
{
    uint64_t oldest;
    uint64_t newest;
    /* Time of the recovery, which removed the nodes in the same log entry. */
    uint64_t recovered_ms = 0;
    size_t count = 0;
    bool begins_list = false; /* a recovery that removes no node leaves the list unchanged */
    HM_LOCAL(hm_arena, arena);
    hm_state_events_held(node->control.state, &oldest, &newest);
    for (uint64_t i = oldest; i <= newest; i++) {
        const struct hm_event *event = hm_state_event(node->control.state, i);
        struct hm_message body = {0};
        const struct hm_member *member = member_gone(event, &arena, &body);
        bool is_other_control = member && hm_member_has_role(member, "control") &&
                                !hm_addr_equal(&member->addr, &node->config.addr);
        if (body.kind == HM_MSG_epoch_raised) {
            recovered_ms = event->time_ms;
            begins_list = true;
        } else if (is_other_control && event->time_ms == recovered_ms &&
                   (begins_list || count < HM_RAFT_VOTERS_MAX)) {
            if (begins_list) {
                count = 0;
                begins_list = false;
            }
            out[count++] = (struct hm_excluded_voter){member->name, member->addr};
        }
    }
    return count;
}

/* Describes a lost voter. `member` is not NULL if the voter is a member without role control. */
static void describe_lost(const struct hm_voter *voter, const struct hm_member *member,
                          const struct hm_lost_voter *lost, bool votes, char *text, size_t size)
{
    char addr[HM_ADDR_TEXT_BYTES];
    char since[TIME_BYTES];
    struct tm parts;
    hm_addr_format(&voter->addr, addr);
    if (member) {
        snprintf(text, size, "%s (%s) is a voter but runs without the control role",
                 member->name.text, addr);
        return;
    }
    if (!lost->name.size) {
        snprintf(text, size, "the control node at %s is gone", addr);
        return;
    }
    time_t seconds = (time_t)(lost->time_ms / 1000);
    gmtime_r(&seconds, &parts);
    strftime(since, sizeof since, "%Y-%m-%d %H:%M", &parts);
    snprintf(text, size, "control node %s (%s) has been %s since %s UTC", lost->name.text, addr,
             votes ? "out of the cluster" : "gone", since);
}

/* Returns true if this node is the leader and the voter responds. Raft messages use streams, so
 * a firewall that drops datagrams can cause the removal of a member that keeps voting. */
static bool is_responsive(const struct hm_node *node, const struct hm_voter *voter)
{
    uint64_t match;
    bool responsive = false;
    return hm_raft_progress(node->control.raft, node->now, &voter->id, &match, &responsive) &&
           responsive;
}

void hm_lost_voters_put_revoked(const struct hm_node *node, struct hm_buf *out)
{
    size_t count = 0;
    const struct hm_voter *voters =
        node->control.raft ? hm_raft_voters(node->control.raft, &count) : NULL;
    HM_EACH(voters, count, voter) {
        struct hm_lost_voter gone = {.name = hm_name_of("?")};
        if (voter->voting && hm_authorization_is_revoked(node->view, &voter->id)) {
            (void)hm_lost_voters_find(node, &voter->id, &gone);
            hm_buf_printf(out, "control node %s " HM_PHRASE_VOTER_REVOKED "; ", gone.name.text,
                          HM_ADDR_TEXT(&voter->addr));
        }
    }
}

bool hm_lost_voters_text(const struct hm_node *node, char *text, size_t size)
{
    char first[256];
    char more[32] = "";
    size_t count = 0;
    size_t voting = 0;
    size_t lost = 0;
    bool first_votes = false;
    bool without_role = false;
    bool grows = false; /* a learner is about to become the third voter */
    const struct hm_voter *voters =
        node->control.raft ? hm_raft_voters(node->control.raft, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        struct hm_lost_voter gone = {0};
        const struct hm_member *member = hm_members_find(&node->view->members, &voters[i].id);
        bool participates = hm_peers_stays_control(node, &voters[i].id);
        grows = grows || (participates && !voters[i].voting);
        if (!voters[i].voting ||
            (!member && hm_lost_voters_find(node, &voters[i].id, &gone) && gone.left)) {
            continue;
        }
        voting++;
        if (!participates && !hm_authorization_is_revoked(node->view, &voters[i].id) &&
            lost++ == 0) {
            first_votes = !member && is_responsive(node, &voters[i]);
            without_role = member;
            describe_lost(&voters[i], member, &gone, first_votes, first, sizeof first);
        }
    }
    if (lost > 1) {
        snprintf(more, sizeof more, ", and %zu more", lost - 1);
    }
    HM_LOCAL(hm_buf, all);
    hm_lost_voters_put_revoked(node, &all);
    if (first_votes) {
        hm_buf_printf(&all,
                      "%s%s; the node is running and voting, but was not admitted as a member: run "
                      "`hivemind status` on that node for the reason",
                      first, more);
    } else if (lost) {
        hm_buf_printf(&all, "%s%s: %s, or %sjoin another machine to replace it", first, more,
                      without_role ? "add the role again" : "start it",
                      without_role ? "" : "if it is permanently lost, ");
    } else if (all.size) {
        hm_buf_append_text(&all, "join another machine to replace it");
    } else if (voting == 2 && !grows) {
        hm_buf_append_text(&all, "there are only 2 voters, so the failure of either voter blocks "
                                 "all changes: join another machine as the third voter");
    }
    return all.size && snprintf(text, size, "%s", hm_buf_text(&all));
}
