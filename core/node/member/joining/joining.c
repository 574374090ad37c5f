/* Joining a cluster: which addresses the joining node contacts, and how it handles the
 * responses. */
#include "core/node/member/joining/joining.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/control/join_requests.h"
#include "core/node/control/proposals.h"
#include "core/node/control/recovery.h"
#include "core/node/member/joining/join_advice.h"
#include "core/node/member/known_members.h"
#include "core/node/member/user_events.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/roles.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/wire/legacy_phrases.h"
#include "core/wire/limits.h"
#include "core/wire/node_conditions.h"

#include <stdio.h>
#include <string.h>

#define BACKOFF_FIRST_MS 100u
#define BACKOFF_MAX_MS   2000u
#define QUEUED_MAX_MS    16000u /* maximum backoff while a join waits at a busy leader */
#define SILENT_MS        3000u  /* after this time without a response, the likely cause is logged */
#define ANSWER_MS        1000u  /* an address that has not responded by then is skipped */
#define APPLY_MS         10u    /* interval for checking whether the log is applied */
#define PROVED_MS        5000u  /* how long a trusted control node's reason takes precedence */
#define WANTED_MAX       32u
/* An overloaded leader ignores joins (join_shedding.h), and must still read them. A host's backoff
 * therefore grows to this fraction of the time for which the cluster has been silent. */
#define SILENCE_PER_BACKOFF 16u

struct hm_joining {
    hm_ms request_at;
    hm_ms backoff_ms;
    size_t next;               /* index into config.join */
    size_t next_known;         /* index into the addresses of known_address() */
    size_t immediate_attempts; /* addresses contacted without backoff since the last wait */
    bool skips_backoff;        /* the next address is also contacted without backoff */
    /* A member that has contacted this node, and gets the next join; none: there is no such
     * member. */
    struct hm_addr caller;
    hm_ms accept_caller_at;   /* earliest time at which a probing member becomes `caller` */
    struct hm_addr requested; /* the address that was contacted last */
    /* This node's joins have the call ids above `calls_before`, up to `last_call`; 0: no join
     * was sent yet. */
    uint64_t calls_before;
    uint64_t last_call;
    /* The last join that another node has requested directly, and that node's address. */
    uint64_t direct_call;
    struct hm_peer direct_peer;
    /* The request arrived on a stream, so only load can delay the response to that join. */
    bool is_queued;
    /* A member that may have been removed sends one join, and remains a member meanwhile. */
    bool joins_once;
    hm_ms began_at;     /* when this node started joining */
    hm_ms silent_since; /* no join has been answered since this time */
    bool by_datagram;   /* a member has reached this node over UDP since `silent_since` */
    bool by_stream;     /* a member has reached this node over TCP since `silent_since` */
    bool connects;      /* this node has connected to a node with the same cluster key */
    /* Since when this node has been connected without a response; 0: a node was unreachable. */
    hm_ms ignored_since;
    hm_ms answered_at;    /* the last response to a join */
    struct hm_buf why;    /* reason for the last rejection; empty: no response yet */
    const char *obstacle; /* the reason as a keyword; NULL: there is no keyword */
    bool is_revoked;      /* the reason is a revocation that a trusted control node has reported */
    bool is_clone;        /* a trusted control node has refused this node as a clone */
    unsigned conditions;  /* what `why` reports and proposes: enum hm_node_condition */
    uint32_t next_consumer; /* next consumer to contact, from the end of the trusted list */
    hm_ms proved_until;     /* until this time, a trusted control node's reason takes precedence */
};

struct hm_bytes hm_joining_refusal_reason(const struct hm_node *node)
{
    return hm_buf_view(&node->joining->why);
}

const char *hm_joining_obstacle(const struct hm_node *node)
{
    return node->joining->obstacle;
}

unsigned hm_joining_conditions(const struct hm_node *node)
{
    return node->joining->conditions;
}

bool hm_joining_is_revoked(const struct hm_node *node)
{
    return node->phase == HM_PHASE_JOINING && node->joining->is_revoked;
}

bool hm_joining_is_clone(const struct hm_node *node)
{
    return node->phase == HM_PHASE_JOINING && node->joining->is_clone;
}

static void keep_reason(struct hm_node *node, struct hm_bytes reason, const char *obstacle)
{
    node->joining->obstacle = obstacle;
    node->joining->conditions = 0;
    node->joining->is_revoked = false;
    node->joining->is_clone = false;
    hm_buf_set(&node->joining->why, reason);
}

void hm_joining_begin(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    joining->request_at = joining->began_at = joining->silent_since = node->now;
    joining->backoff_ms = BACKOFF_FIRST_MS;
    joining->immediate_attempts = 0;
    joining->skips_backoff = joining->by_datagram = joining->by_stream = joining->connects = false;
    joining->is_queued = false;
    joining->ignored_since = 0;
    keep_reason(node, (struct hm_bytes){0}, NULL);
}

void hm_joining_send_soon(struct hm_node *node, const struct hm_addr *destination)
{
    struct hm_joining *joining = node->joining;
    if (destination) {
        joining->caller = *destination;
    } else {
        joining->request_at = node->now;
    }
    joining->joins_once = !destination && node->phase == HM_PHASE_MEMBER;
}

/* Call ids of joins start at a random value, so that an attacker cannot guess them. A forged
 * response to a join could determine which cluster this node follows. */
static uint64_t next_call(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    if (joining->calls_before == 0) {
        joining->calls_before = hm_trust_secret_number(node) | UINT64_C(1) << 62;
        /* The highest bit stays clear, so that incrementing cannot overflow. */
        joining->calls_before &= INT64_MAX;
        joining->last_call = joining->calls_before;
    }
    return ++joining->last_call;
}

uint64_t hm_joining_last_call(const struct hm_node *node)
{
    return node->joining->last_call;
}

bool hm_joining_is_own_call(const struct hm_node *node, uint64_t call)
{
    return call > node->joining->calls_before && call <= node->joining->last_call;
}

static uint32_t list_wanted(const struct hm_node *node, struct hm_label out[WANTED_MAX])
{
    uint32_t count = 0;
    size_t cursor = 0;
    for (const char *role; (role = hm_roles_next_wanted(node, &cursor)) && count < WANTED_MAX;) {
        struct hm_name name = hm_name_of(role);
        if (!HM_FIND(out, count, one, hm_name_equal(&one->name, &name))) {
            out[count++].name = name;
        }
    }
    return count;
}

bool hm_joining_is_foreign_digest(const struct hm_node *node, const struct hm_joined *digest)
{
    struct hm_label wanted[WANTED_MAX];
    HM_LOCAL(hm_buf, roles);
    if (digest->reason.size == 0) {
        return false;
    }
    if (digest->status == HM_DENIED) {
        return hm_phrase_refuses_clone_of(digest->reason, HM_ADDR_TEXT(&node->config.addr));
    }
    hm_join_reply_put_wanted(wanted, list_wanted(node, wanted), &roles);
    return digest->status == HM_OK && !hm_bytes_equal(digest->reason, hm_buf_view(&roles));
}

uint64_t hm_joining_send(struct hm_node *node, const struct hm_peer *to)
{
    struct hm_label roles[HM_NODE_ROLES_MAX];
    struct hm_label wanted[WANTED_MAX];
    struct hm_message join =
        HM_MSG(join, .call = next_call(node), .member = hm_peers_own_member(node, roles),
               .cluster = node->cluster, .seq = hm_outgoing_begin_session(node), .wanted = wanted);
    if (!node->is_control) { /* control nodes get missed events from the log */
        join.join.reported = hm_user_events_delivered(node);
    }
    join.join.wanted_count = list_wanted(node, wanted);
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &join);
    /* A member sends its credentials, too, if the root key can add roles, or if the cluster was
     * restored from a backup that lacks this node. */
    if (node->phase == HM_PHASE_JOINING || node->config.root_key || node->refusal == HM_REMOVED) {
        struct hm_bytes endorsement = hm_trust_endorsement(node);
        hm_buf_append(&bytes, endorsement.data, endorsement.size);
    }
    hm_io_queue_send_bytes(node, to, hm_buf_view(&bytes));
    return join.join.call;
}

/* Contacts the next address under `join` immediately, because the last address cannot help.
 * After one such round over all addresses, the backoff applies again regardless of the number of
 * responses: control nodes forward a join to other nodes, which also respond. */
static void schedule_next_join(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    if (joining->immediate_attempts + 1 < node->config.join_count) {
        joining->skips_backoff = true;
        joining->request_at = node->now;
    }
}

/* Returns to the normal backoff, because no join waits at the leader any longer. */
static void end_queued_backoff(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    if (joining->is_queued && joining->backoff_ms > BACKOFF_MAX_MS) {
        hm_ms wait = BACKOFF_MAX_MS + hm_random_below(&node->random, BACKOFF_MAX_MS);
        joining->backoff_ms = BACKOFF_MAX_MS;
        joining->request_at = hm_min(joining->request_at, node->now + wait);
    }
    joining->is_queued = false;
}

static void try_another_address(struct hm_node *node, const struct hm_addr *addr,
                                const struct hm_member *)
{
    if (hm_addr_equal(addr, &node->joining->direct_peer.addr)) {
        end_queued_backoff(node);
    }
    if (node->phase == HM_PHASE_JOINING && hm_addr_equal(addr, &node->joining->requested)) {
        schedule_next_join(node);
    }
}

/* A leader that is no longer a member, because it was removed while it was partitioned, proposes
 * its own join. No other node could admit it. */
static void propose_own_join(struct hm_node *node)
{
    struct hm_label roles[HM_NODE_ROLES_MAX];
    hm_proposals_propose_own(node, &HM_MSG(request_join, .member = hm_peers_own_member(node, roles),
                                           .cluster = node->cluster,
                                           .seq = hm_outgoing_begin_session(node)));
}

/* Returns true if a join request to this node is worthwhile. A host can only forward the
 * request, so hosts are tried only when no other node has responded for a while. */
static bool is_useful_join_target(const struct hm_node *node, const struct hm_id *id)
{
    return node->is_control || hm_permissions_replicates_records(node, id) ||
           node->now >= node->joining->silent_since + SILENT_MS;
}

/* Returns the previously known address number `at`. The addresses come from the file `identity`,
 * the trusted list and the member list, in that order. Returns no address if that node should be
 * skipped for now. */
static struct hm_addr known_address(const struct hm_node *node, size_t at)
{
    if (at < node->known_count) {
        return node->known[at];
    }
    at -= node->known_count;
    if (at < hm_trust_count(node)) {
        return hm_trust_nodes(node)[at].addr;
    }
    const struct hm_member *member = node->view->members.items[at - hm_trust_count(node)];
    return is_useful_join_target(node, &member->id)
               ? hm_moved_voters_locate(node, &(struct hm_peer){member->id, member->addr}).addr
               : (struct hm_addr){0};
}

/* Picks the next address under `join`. Returns false if there is no address other than this
 * node's. */
static bool next_named(struct hm_node *node, struct hm_addr *out)
{
    size_t count = node->config.join_count;
    for (size_t tries = 0; tries < count; tries++) {
        if (node->joining->next % count == 0) { /* names may resolve differently now */
            hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_RESOLVE});
        }
        *out = node->config.join[node->joining->next++ % count];
        if (!hm_addr_equal(out, &node->config.addr)) {
            return true;
        }
    }
    return false;
}

/* Picks the leader, if this node participates in the log and knows a leader. Otherwise picks the
 * next previously known address. */
static bool next_known(struct hm_node *node, struct hm_addr *out)
{
    struct hm_peer leader;
    if (node->control.raft && hm_peers_find_leader(node, &leader)) {
        *out = hm_moved_voters_locate(node, &leader).addr;
        return true;
    }
    size_t count = node->known_count + hm_trust_count(node) + node->view->members.count;
    for (size_t tries = 0; tries < count; tries++) {
        *out = known_address(node, node->joining->next_known++ % count);
        if (!hm_addr_is_none(out) && !hm_addr_equal(out, &node->config.addr)) {
            return true;
        }
    }
    return false;
}

/* Sends a join to a trusted control node, because unverified state from a peer may contain false
 * addresses. While no control node responds, also sends a join to the next trusted consumer, to
 * get an unverified member list. The consumers are at the end of the trusted list. */
static void send_join_to_trusted(struct hm_node *node)
{
    struct hm_peer control;
    if (!hm_trust_pick_control(node, &control)) {
        return;
    }
    (void)hm_joining_send(node, &(struct hm_peer){.addr = control.addr});
    uint32_t count = hm_trust_count(node);
    uint32_t from_end = node->joining->next_consumer++ % count;
    const struct hm_node_with_key *consumer = &hm_trust_nodes(node)[count - 1 - from_end];
    if (!consumer->control && hm_joining_is_unanswered(node)) {
        (void)hm_joining_send(node, &(struct hm_peer){.addr = consumer->addr});
    } else {
        node->joining->next_consumer = 0;
    }
}

/* Sends joins to the next address under `join` and to the next previously known address. The two
 * lists advance in parallel: a control node knows all members, and if all their addresses have
 * changed, the addresses under `join` must not wait until every member was tried. Returns false
 * if there is no address to contact. */
static bool send_next_joins(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    struct hm_addr known = {0};
    bool is_known = next_known(node, &known);
    bool is_named = next_named(node, &joining->requested);
    if (is_named) {
        (void)hm_joining_send(node, &(struct hm_peer){.addr = joining->requested});
    }
    if (is_known && !(is_named && hm_addr_equal(&known, &joining->requested))) {
        if (!is_named) {
            joining->requested = known;
        }
        (void)hm_joining_send(node, &(struct hm_peer){.addr = known});
    }
    if (hm_trust_has_list(node) && !node->is_control && joining->backoff_ms > BACKOFF_FIRST_MS) {
        send_join_to_trusted(node);
    }
    return is_named || is_known;
}

void hm_joining_on_member(struct hm_node *node, const struct hm_peer *member)
{
    struct hm_joining *joining = node->joining;
    joining->by_datagram = true;
    if (node->phase == HM_PHASE_JOINING && node->now >= joining->accept_caller_at &&
        is_useful_join_target(node, &member->id)) {
        joining->accept_caller_at = node->now + ANSWER_MS;
        joining->caller = member->addr;
    }
}

bool hm_joining_is_unanswered(const struct hm_node *node)
{
    return node->phase == HM_PHASE_JOINING && node->now >= node->joining->began_at + ANSWER_MS;
}

void hm_joining_distrust(struct hm_node *node, const struct hm_addr *addr)
{
    char text[384];
    snprintf(text, sizeof text,
             "%s responds as a control node, but has no valid control certificate or has an older "
             "state than this node. Check that `hivemind status` there shows `root_key present`. "
             "If the cluster was restored there, run `hivemind control recover` there",
             HM_ADDR_TEXT(addr));
    /* A response arrived, so do not diagnose a firewall problem. */
    node->joining->by_datagram = node->joining->by_stream = true;
    if (hm_joining_is_unanswered(node)) {
        keep_reason(node, hm_bytes_of_text(text), "trust");
    }
}

void hm_joining_unsealed(struct hm_node *node, const struct hm_addr *addr)
{
    static const char other_key[] = "key";
    char text[256];
    if (node->phase != HM_PHASE_JOINING ||
        (node->joining->why.size && node->joining->obstacle != other_key)) {
        return; /* a reason from a response is more informative */
    }
    snprintf(text, sizeof text,
             "%s accepts connections but does not respond: either its cluster has another key than "
             "this node (key %08x), or that node is hung or overloaded",
             HM_ADDR_TEXT(addr), node->config.key_id);
    keep_reason(node, hm_bytes_of_text(text), other_key);
}

/* Logs why this node's join was rejected. A repeated reason is logged only at level debug. */
static void note_reason(struct hm_node *node, enum hm_status status, struct hm_bytes reason,
                        const char *obstacle)
{
    bool is_repeated = reason.size && hm_bytes_equal(hm_buf_view(&node->joining->why), reason);
    hm_io_queue_log(node, is_repeated ? HM_LOG_DEBUG : HM_LOG_WARN, "join refused",
                    "status=%s reason=\"%.*s\" next=\"retrying\"", hm_status_name(status),
                    HM_TEXT(reason));
    keep_reason(node, reason, obstacle);
}

void hm_joining_connected(struct hm_node *node)
{
    node->joining->connects = true;
    if (!node->joining->ignored_since) {
        node->joining->ignored_since = node->now;
    }
}

void hm_joining_unreachable(struct hm_node *node)
{
    node->joining->ignored_since = 0;
}

/* Diagnoses a missing response. Responses to a join arrive over TCP, at this node's advertised
 * address. If datagrams arrive but no stream does within 3 s, a firewall probably blocks TCP,
 * and vice versa. If nothing arrives although this node could connect, the firewall blocks both.
 * The last two diagnoses wait longer, because the leader's reachability test takes 5 s. */
static void explain_silence(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    char text[256];
    bool is_reached = joining->by_datagram || joining->by_stream;
    if ((is_reached ? joining->by_datagram && joining->by_stream : !joining->connects) ||
        node->now < joining->silent_since + (joining->by_datagram ? 1 : 3) * SILENT_MS) {
        return;
    }
    const struct hm_addr *addr = &node->config.addr;
    const char *blocked;
    if (joining->by_datagram) {
        blocked = "tcp";
        snprintf(text, sizeof text,
                 "members can reach this node over UDP, but no response arrives on TCP port %u "
                 "(%s): the control nodes are down or overloaded, or a firewall blocks the port",
                 addr->port, HM_ADDR_TEXT(addr));
    } else if (joining->by_stream) {
        blocked = "udp";
        snprintf(text, sizeof text,
                 "the control plane can reach this node over TCP, but no datagram arrives on UDP "
                 "port %u (%s): open the firewall port",
                 addr->port, HM_ADDR_TEXT(addr));
    } else {
        blocked = "udp, tcp";
        snprintf(
            text, sizeof text,
            "this node can reach the cluster, but no response arrives on port %u (%s): the "
            "control nodes are down or overloaded, or a firewall blocks UDP and TCP on that port",
            addr->port, HM_ADDR_TEXT(addr));
    }
    note_reason(node, HM_UNREACHABLE, hm_bytes_of_text(text), blocked);
    joining->by_datagram = joining->by_stream = joining->connects = false;
    joining->silent_since = node->now;
}

void hm_joining_on_reach(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message)
{
    bool stream = message->kind == HM_MSG_reach_stream;
    uint64_t call = stream ? message->reach_stream.call : message->reach_datagram.call;
    /* The leader puts a secret above the low 16 bits, which only this address receives. */
    uint64_t last = node->joining->last_call;
    if (!hm_joining_is_own_call(node, call >> 62 ? call : last - (uint16_t)(last - call))) {
        return;
    }
    /* A cluster exists at that address, even if its response to the join cannot get through. */
    hm_cluster_bootstrap_on_cluster_seen(node, &sender->peer.addr);
    node->joining->by_datagram = node->joining->by_datagram || !stream;
    node->joining->by_stream = node->joining->by_stream || stream;
    /* The leader has read the join. If a response to its probes is lost, only a retry helps. */
    end_queued_backoff(node);
    hm_io_queue_send(node, &sender->peer, &HM_MSG(reached, .call = call, .stream = stream));
}

/* Repeats the forwarded join `call` to the node that requests it, because a leader accepts a
 * member's roles only from that member. One direct join replaces all earlier joins. Otherwise, the
 * retries of thousands of nodes would arrive faster than the leader can read them. */
static void send_direct_join(struct hm_node *node, const struct hm_sender *sender, uint64_t call)
{
    struct hm_joining *joining = node->joining;
    bool is_replaced = call < joining->direct_call &&
                       hm_id_equal(&sender->peer.id, &joining->direct_peer.id) &&
                       hm_addr_equal(&sender->peer.addr, &joining->direct_peer.addr);
    if (!is_replaced) {
        joining->direct_peer = sender->peer;
        joining->direct_call = hm_joining_send(node, &sender->peer);
    }
    joining->is_queued = joining->is_queued || hm_sender_is_signed(sender);
}

void hm_joining_on_moved_query(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message)
{
    uint64_t call = message->moved_query.call;
    bool same = hm_joining_is_own_call(node, call);
    if (node->phase < HM_PHASE_JOINING || node->phase > HM_PHASE_MEMBER) {
        return;
    }
    hm_io_queue_send(node, &sender->peer, &HM_MSG(moved_reply, .call = call, .same = same));
    if (same) {
        send_direct_join(node, sender, call);
    }
}

/* Returns true if this node is the leader and has applied all committed entries. */
static bool knows_all_committed(const struct hm_node *node)
{
    const struct hm_raft *raft = node->control.raft;
    return hm_node_is_leader(node) && hm_raft_is_current(raft) &&
           hm_participant_applied(node->control.log) >= hm_raft_commit(raft);
}

/* Returns true if this leader may resume as the member that its log records. If this node is the
 * only voter and its address has changed, no other node can detect whether it is a clone of a
 * running machine, so this node queries the old address itself. */
static bool may_resume_membership(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    struct hm_former_address *former = hm_join_requests_former_address(node);
    const struct hm_peer own = {node->id, node->config.addr};
    if (former->is_taken) {
        char text[HM_CLONE_TEXT_BYTES];
        hm_clone_detection_text(&former->addr, text);
        keep_reason(node, hm_bytes_of_text(text), "copy");
        hm_buf_append_text(&joining->why, "; if this node is meant to replace that node, stop that "
                                          "node and then restart this node");
        joining->request_at = HM_NEVER;
        hm_io_queue_log(node, HM_LOG_ERROR, "clone of another node", "reason=\"%s\"", text);
        return false;
    }
    if (!hm_clone_detection_is_allowed(node, &own, former->call ? former->call : next_call(node),
                                       former)) {
        joining->request_at = former->next_at;
        return false;
    }
    *former = (struct hm_former_address){0};
    return true;
}

static hm_ms choose_backoff_max(const struct hm_node *node)
{
    const struct hm_joining *joining = node->joining;
    if (node->carries_state) {
        return BACKOFF_MAX_MS; /* servers are few, and must join first */
    }
    if (joining->is_queued) {
        return QUEUED_MAX_MS;
    }
    hm_ms ignored_ms = joining->ignored_since ? node->now - joining->ignored_since : 0;
    return hm_min(hm_max(ignored_ms / SILENCE_PER_BACKOFF, BACKOFF_MAX_MS), QUEUED_MAX_MS / 2);
}

static void tick_joining(struct hm_node *node)
{
    struct hm_joining *joining = node->joining;
    hm_cluster_bootstrap_tick(node);
    hm_cluster_bootstrap_status_report(node);
    if (node->phase == HM_PHASE_MEMBER && joining->joins_once) {
        (void)send_next_joins(node);
    }
    joining->joins_once = false;
    if (node->phase == HM_PHASE_JOINING && !hm_addr_is_none(&joining->caller)) {
        (void)hm_joining_send(node, &(struct hm_peer){.addr = joining->caller});
    }
    joining->caller = (struct hm_addr){0};
    if (node->phase != HM_PHASE_JOINING || node->now < joining->request_at) {
        return;
    }
    bool leads = node->cluster && (hm_node_is_leader(node) || hm_peers_is_only_voter(node));
    if (leads && !knows_all_committed(node)) {
        joining->request_at = node->now + APPLY_MS;
        return;
    }
    if (leads) {
        if (hm_members_find(&node->view->members, &node->id)) {
            /* Either the node that rejected this node had not seen its join, or this node is the
             * only voter. */
            if (may_resume_membership(node)) {
                hm_joining_become_member(node);
            }
            return;
        }
        propose_own_join(node);
        joining->request_at = node->now + ANSWER_MS;
        return;
    }
    joining->immediate_attempts = joining->skips_backoff ? joining->immediate_attempts + 1 : 0;
    joining->skips_backoff = false;
    explain_silence(node);
    if (!send_next_joins(node)) {
        static const char hint[] =
            "list a member under `join`, or set up this machine with `hivemind join TOKEN`";
        joining->request_at = HM_NEVER;
        /* A control node that waits for a bootstrap has already logged that. */
        if (!hm_cluster_bootstrap_is_undone(node)) {
            hm_io_queue_log(node, HM_LOG_ERROR, "no node to join", "hint=\"%s\"", hint);
        }
        keep_reason(node, hm_bytes_of_text(hint), NULL);
        joining->conditions = HM_NODE_NEEDS_JOIN;
        return;
    }
    hm_ms wait = joining->backoff_ms + hm_random_below(&node->random, joining->backoff_ms);
    joining->request_at = node->now + wait;
    joining->backoff_ms = hm_min(2 * joining->backoff_ms, choose_backoff_max(node));
    /* Until every address under `join` has been tried once, wait at most 1 s, regardless of the
     * backoff. */
    if (joining->request_at > node->now + ANSWER_MS && joining->next < node->config.join_count) {
        joining->request_at = node->now + ANSWER_MS;
    }
}

void hm_joining_adopt(struct hm_node *node, const struct hm_joined *digest)
{
    node->cluster = digest->cluster;
    hm_generation_adopt(node, digest->generation);
    /* Control nodes learn the members from the log. Unverified members never replace the members
     * from a control node. */
    if (!node->is_control &&
        (digest->is_complete || node->provenance.members != HM_STATE_FROM_CONTROL)) {
        hm_known_members_apply_digest(node, digest);
    }
    hm_data_save_identity(node);
    hm_phase_enter(node, HM_PHASE_ADOPTING, "admitted by the cluster");
}

void hm_joining_become_member(struct hm_node *node)
{
    hm_phase_enter(node, HM_PHASE_MEMBER, "joined the cluster");
    /* Retry: other nodes rejected requests from a non-member. */
    hm_outgoing_stream_lost(node, NULL);
    hm_cluster_bootstrap_end_mark(node);
    hm_buf_fini(&node->joining->why);
    hm_io_queue_log(node, HM_LOG_INFO, "member", "name=%s cluster=%016llx members=%llu",
                    node->config.name.text, (unsigned long long)node->cluster,
                    (unsigned long long)node->view->total);
    node->report_at = node->now;
    hm_known_members_cancel_refresh(node);
    /* The feed notifies HM_FEED_BEHIND only once. */
    if (node->feeds[HM_FEED_MEMBERS].reported_lag) {
        hm_known_members_schedule_refresh(node, 0);
    }
    if (node->is_consumer) {
        hm_initial_sync_start(node, false);
    } else {
        hm_initial_sync_skip(node);
        node->stale = false;
    }
    /* A consumer that has not loaded the state yet would report to its roles that there are no
     * services. */
    if (hm_initial_sync_is_done(node)) {
        hm_initial_sync_reload_catalog(node);
    }
}

/* Returns true if the digest is from a generation before the recovery that this node has
 * followed. The upper 32 bits of a generation are the epoch, which increases with each recovery. */
static bool is_of_before(const struct hm_node *node, const struct hm_joined *digest)
{
    return digest->cluster == node->cluster && !hm_recovery_has_log(node) &&
           digest->generation >> 32 < node->generation >> 32;
}

/* Stores the reason why another node did not admit this node. The suggested commands are
 * generated locally, based on the status. See hm_key_commands_admit(). `is_rejection`: the reason
 * is the decision about a join, and is logged. */
static void record_refusal_reason(struct hm_node *node, const struct hm_sender *sender,
                                  enum hm_status status, struct hm_bytes reason, bool is_rejection)
{
    HM_LOCAL(hm_buf, why);
    bool is_proved = hm_trust_is_control(node, &sender->key) && !hm_sender_is_revoked(sender);
    if (!is_proved && node->now < node->joining->proved_until) {
        return;
    }
    node->joining->proved_until = is_proved ? node->now + PROVED_MS : 0;
    /* A revoked node and a clone must give up their keys, so only a control node can report these
     * two conditions. */
    bool is_revoked = status == HM_CONFLICT && is_proved;
    bool is_clone = status == HM_DENIED && is_proved && hm_phrase_refuses_clone(reason);
    const char *obstacle =
        status == HM_DENIED && !is_clone ? NULL : hm_join_advice_obstacle_of((uint16_t)status);
    if (status == HM_REMOVED) {
        hm_buf_append_text(&why, "this node is not authorized");
    } else if (status == HM_CONFLICT) {
        hm_buf_append_text(&why, is_proved ? "" : HM_UNVERIFIED_REASON);
        hm_buf_append_text(&why, "the cluster has revoked the key of this node");
        reason.size = 0;
    }
    hm_join_advice_quote_reason(reason, is_proved, &why);
    hm_buf_append_text(&why, why.size || status == HM_OK ? "" : hm_status_text(status));
    unsigned conditions = status == HM_REMOVED ? HM_NODE_IS_UNAUTHORIZED : 0;
    if (status == HM_REMOVED || status == HM_CONFLICT) {
        conditions |= hm_join_advice_append_token(node, is_revoked, &why);
    } else if (is_clone) {
        hm_buf_append_text(&why, "; on a clone, run `hivemind join --move --name NEW TOKEN` to "
                                 "generate new keys for the daemon and nginx");
    } else if (is_rejection && (is_proved || status != HM_STALE)) {
        /* Only a control node may cause the advice to discard data. */
        hm_buf_append_text(&why, hm_join_advice_for_status(status));
        conditions |= status == HM_WRONG_FEATURE ? HM_NODE_NEEDS_UPGRADE : 0;
    }
    if (is_rejection) {
        note_reason(node, status, hm_buf_view(&why), obstacle);
    } else {
        keep_reason(node, hm_buf_view(&why), obstacle);
    }
    node->joining->conditions = conditions;
    node->joining->is_revoked = is_revoked;
    node->joining->is_clone = is_clone;
}

/* Handles the response to a join that this node sent as a member. This is the only way for a
 * revoked node that probes no control node to learn of its revocation. A control node sends such
 * a join when it has no leader (see notice_removal in core/node/control/event_log.c). That node
 * is no longer a member if the log was recovered without it, or if the leader rejects it. */
static void check_membership(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_joined *digest)
{
    if (!node->is_control && digest->status == HM_CONFLICT && !hm_sender_is_revoked(sender) &&
        hm_trust_is_control(node, &sender->key)) {
        hm_phase_enter(node, HM_PHASE_JOINING, "refused as revoked");
    }
    if (!node->control.raft || hm_raft_has_quorum(node->control.raft, node->now)) {
        return;
    }
    if (digest->status == HM_OK && digest->cluster == node->cluster && hm_recovery_has_log(node) &&
        digest->generation != node->generation) {
        hm_recovery_on_other_generation(node, sender, digest->generation);
    } else if (hm_join_advice_obstacle_of(digest->status) && !hm_recovery_may_claim(node, sender)) {
        /* The sender may be a new leader that is not in the trusted list yet. */
        hm_trust_request_list(node, &sender->peer);
    } else if (hm_join_advice_obstacle_of(digest->status)) {
        hm_phase_enter(node, HM_PHASE_JOINING, "not admitted by the leader");
    }
}

/* A response ends a long backoff. However, an overloaded leader responds to an unauthorized node
 * only rarely (join_shedding.h), so a refusal after a long silence means that the overload lasts.
 */
static void update_backoff(struct hm_node *node, const struct hm_joined *digest)
{
    struct hm_joining *joining = node->joining;
    hm_ms silence_ms = node->now - hm_max(joining->answered_at, joining->began_at);
    joining->answered_at = node->now;
    if (digest->status == HM_REMOVED && silence_ms > QUEUED_MAX_MS) {
        joining->is_queued = false;
        return;
    }
    joining->ignored_since = node->now;
    end_queued_backoff(node);
}

void hm_joining_on_joined(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message)
{
    const struct hm_joined *digest = &message->joined;
    if (node->phase == HM_PHASE_MEMBER && hm_joining_is_own_call(node, digest->call)) {
        check_membership(node, sender, digest);
        return;
    }
    if (node->phase != HM_PHASE_JOINING || !hm_joining_is_own_call(node, digest->call)) {
        return;
    }
    node->joining->silent_since = node->now;
    node->joining->by_datagram = false;
    node->joining->by_stream = false;
    node->joining->connects = false;
    update_backoff(node, digest);
    bool is_admission = digest->status == HM_OK && digest->cluster == node->cluster;
    if (digest->status == HM_NOT_READY || is_of_before(node, digest) ||
        (is_admission &&
         hm_known_members_is_digest_stale(node, digest, node->joining->last_call))) {
        record_refusal_reason(node, sender, digest->status ? HM_NOT_READY : HM_OK,
                              digest->status ? digest->reason : (struct hm_bytes){0}, false);
        schedule_next_join(node);
        return;
    }
    hm_cluster_bootstrap_on_cluster_seen(node, &sender->peer.addr);
    if (digest->status == HM_OK && digest->cluster == node->cluster && hm_recovery_has_log(node) &&
        digest->generation != node->generation) {
        hm_recovery_on_other_generation(node, sender, digest->generation);
        return;
    }
    if (digest->status != HM_OK) {
        record_refusal_reason(node, sender, (enum hm_status)digest->status, digest->reason, true);
        return;
    }
    hm_joining_adopt(node, digest);
}

void hm_joining_on_refusal(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message)
{
    const struct hm_refusal *refusal = &message->refusal;
    /* A control node that has a leader accepts a removal notice only from the leader. A learner
     * that the leader has dropped has no leader, and accepts the notice from any control node. */
    struct hm_peer leader;
    bool is_led = node->control.raft && hm_peers_find_leader(node, &leader);
    /* Senders that are not control nodes share one log line per second, because each can claim
     * any address. */
    if (hm_recovery_may_claim(node, sender) ||
        hm_generation_may_notify(node, &node->id, HM_MSG_refusal)) {
        HM_LOCAL(hm_buf, reason);
        hm_join_advice_quote_reason(refusal->reason, hm_recovery_may_claim(node, sender), &reason);
        hm_io_queue_log(node, HM_LOG_WARN, "refused by another node",
                        "by=%s status=%s their_cluster=%016llx our_cluster=%016llx reason=\"%.*s\"",
                        HM_ADDR_TEXT(&sender->peer.addr),
                        hm_status_name((enum hm_status)refusal->status),
                        (unsigned long long)refusal->cluster, (unsigned long long)node->cluster,
                        HM_TEXT(hm_buf_view(&reason)));
    }
    bool reports_removal = refusal->status == HM_REMOVED && refusal->cluster == node->cluster;
    bool is_authoritative = !hm_sender_is_revoked(sender) &&
                            hm_permissions_is_control(node, &sender->peer.id) &&
                            (!is_led || hm_id_equal(&leader.id, &sender->peer.id));
    if (reports_removal && is_authoritative && node->phase == HM_PHASE_MEMBER) {
        /* The other node may simply lag behind. In that case the join is answered like the join
         * of any member, and changes nothing. */
        hm_phase_enter(node, HM_PHASE_JOINING, "refused as removed");
    } else if (refusal->cluster != 0) {
        hm_cluster_bootstrap_on_cluster_seen(node, &sender->peer.addr);
        /* HM_REMOVED only prompts a join, whose response has more detail. A recovered leader
         * sends HM_STALE to every non-member address under its `join`, even to nodes in its own
         * generation. */
        bool is_no_news = refusal->status == HM_STALE && refusal->generation &&
                          refusal->generation == node->generation;
        if (node->phase == HM_PHASE_JOINING && refusal->status != HM_REMOVED && !is_no_news) {
            record_refusal_reason(node, sender, (enum hm_status)refusal->status, refusal->reason,
                                  false);
        }
    }
}

static hm_ms joining_deadline(const struct hm_node *node)
{
    return node->joining->request_at;
}

static void free_joining(struct hm_node *node)
{
    hm_buf_fini(&node->joining->why);
}

const struct hm_subsystem hm_subsystem_joining = {
    .size = sizeof(struct hm_joining),
    .phases = HM_IN(JOINING),
    .pump = tick_joining,
    .deadline = joining_deadline,
    .stream_down = try_another_address,
    .fini = free_joining,
};
