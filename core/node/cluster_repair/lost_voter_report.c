/* Voters of the event log that are no longer members, or run without role control. The names of
 * former members come from the records of departed machines. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/runtime/peers.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/departures.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>
#include <time.h>

#define TIME_BYTES 32u

bool hm_lost_voters_find(const struct hm_node *node, const struct hm_id *id,
                         struct hm_lost_voter *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure departure;
    if (!hm_departure_find(&node->view->records, id, &arena, &departure)) {
        return false;
    }
    *out = (struct hm_lost_voter){departure.name, departure.time_ms,
                                  departure.reason == HM_REMOVAL_LEFT};
    return true;
}

size_t hm_lost_voters_find_excluded(const struct hm_node *node,
                                    struct hm_excluded_voter out[HM_RAFT_VOTERS_MAX])
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *departures;
    size_t departure_count = hm_departures_list(&node->view->records, &arena, &departures);
    uint64_t recovered_ms = 0; /* a recovery removes all its nodes in one log entry */
    size_t count = 0;
    HM_EACH(departures, departure_count, departure) {
        if (departure->reason != HM_REMOVAL_EXCLUDED ||
            !hm_departure_has_role(departure, "control") ||
            hm_addr_equal(&departure->addr, &node->config.addr)) {
            continue;
        }
        if (departure->time_ms != recovered_ms) {
            recovered_ms = departure->time_ms;
            count = 0;
        }
        if (count < HM_RAFT_VOTERS_MAX) {
            out[count++] = (struct hm_excluded_voter){departure->name, departure->addr,
                                                      hm_departure_is_missing(departure)};
        }
    }
    return count;
}

/* Describes a lost voter. `member` is not NULL if the voter is a member without role control. */
static void describe_lost(const struct hm_voter *voter, const struct hm_member *member,
                          const struct hm_lost_voter *lost, bool votes, char *text, size_t size)
{
    const char *addr = HM_ADDR_TEXT(&voter->addr);
    char since[TIME_BYTES];
    struct tm parts;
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
