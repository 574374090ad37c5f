/* Tests what compromised members can do before and after `revoke` (docs/security/index.md). */
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/control/recovery.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "core/wire/message.h"
#include "dns_processor/protocol/messages.h"
#include "tests/unit/secure_world.h"

#include <hivemind/dns_requests.h>

static struct hm_label control = {{7, "control"}};

/* Pushes the highest possible version of a host's config, with a valid signature. Returns true
 * if the DNS server accepted it. */
static bool push_counts(struct cluster *cluster, struct voice from, size_t host)
{
    HM_LOCAL(hm_buf, config);
    say(cluster, DNS, from,
        &HM_MSG(push, last_config(cluster, id_of(cluster, host), key_of(cluster, host), &config)));
    return serves_last_config(cluster, DNS, id_of(cluster, host));
}

/* Sends the next event of the `state` feed. Returns true if the DNS server accepted it. */
static bool event_counts(struct cluster *cluster, struct voice from)
{
    const struct hm_view *view = view_of(cluster, DNS);
    size_t count = view->records.count;
    mislead(cluster, DNS, from, HM_FEED_STATE,
            &HM_MSG(record_changed,
                    .change = {hm_name_of("dns.zone_records"), hm_bytes_of_text("login"), true,
                               hm_bytes_of_text("x")}));
    return view->records.count != count;
}

/* Sends an append as the leader of a later term. Returns true if the control node follows. */
static bool append_counts(struct cluster *cluster, size_t to, struct voice from)
{
    uint64_t term = hm_node_term(cluster->nodes[to]);
    say(cluster, to, from, &HM_MSG(append, .term = term + 1));
    return hm_node_term(cluster->nodes[to]) != term;
}

/* ---- impersonation ---- */

TEST(test_a_member_cannot_use_another_name)
{
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    struct voice other = in_name_of(&cluster, OTHER);
    submit(&cluster, leader, other, other.id, &HM_MSG(request_leave, other.id));
    submit(&cluster, leader, voice_of(&cluster, HOST), other.id, &HM_MSG(request_leave, other.id));
    run_for(&cluster, 10);
    assert_non_null(member_with(&cluster, other.id));
    assert_int_equal(member_with(&cluster, other.id)->joined,
                     hm_members_find(&view_of(&cluster, OTHER)->members, &other.id)->joined);
    assert_false(push_counts(&cluster, other, OTHER));
    assert_false(event_counts(&cluster, in_name_of(&cluster, OTHER_DNS)));
    assert_false(append_counts(&cluster, leader, in_name_of(&cluster, (leader + 1) % 3)));
    assert_true(push_counts(&cluster, voice_of(&cluster, OTHER), OTHER));
    assert_true(append_counts(&cluster, leader, voice_of(&cluster, (leader + 1) % 3)));
    finish(&cluster);
}

/* As if a man in the middle had removed the signature flag from the preamble. */
TEST(test_an_unsigned_stream_is_not_trusted)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice other = {id_of(&cluster, OTHER), .addr = addr_of(OTHER)};
    assert_false(push_counts(&cluster, other, OTHER));
    size_t warnings = cluster.warnings;
    say(&cluster, DNS, other, &HM_MSG(refusal, .status = HM_DENIED));
    assert_int_equal(cluster.warnings, warnings);
    say(&cluster, DNS, voice_of(&cluster, OTHER), &HM_MSG(refusal, .status = HM_DENIED));
    assert_int_equal(cluster.warnings, warnings + 1);
    finish(&cluster);
}

TEST(test_nothing_is_sent_to_a_false_control_node)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice real = voice_of(&cluster, 0);
    for (size_t i = 1; i < cluster.count; i++) {
        assert_true(gets_unrestricted_data(cluster.nodes[i], &real.id, &real.key));
        assert_false(
            gets_unrestricted_data(cluster.nodes[i], &real.id, &key_of(&cluster, HOST)->id));
        assert_false(gets_unrestricted_data(cluster.nodes[i], &real.id, &(struct hm_id){{0}}));
    }
    finish(&cluster);
}

/* The attacker forwards a DNS server's join without its role, or forges a join for that server. */
TEST(test_no_node_changes_the_join_of_another)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_message join = HM_MSG(join, .member = *member_with(&cluster, id_of(&cluster, DNS)),
                                    .cluster = view_of(&cluster, DNS)->cluster);
    join.join.member.roles_count = 0;
    uint64_t index = view_of(&cluster, 0)->index;
    for (size_t to = 0; to < 3; to++) {
        join.join.hops = 0;
        say(&cluster, to, in_name_of(&cluster, DNS), &join);
        join.join.hops = 1;
        say(&cluster, to, voice_of(&cluster, HOST), &join);
    }
    run_for(&cluster, 2000);
    assert_int_equal(view_of(&cluster, 0)->index, index);
    finish(&cluster);
}

TEST(test_events_and_levels_in_datagrams_are_ignored)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice dns = {id_of(&cluster, OTHER_DNS), .addr = addr_of(OTHER_DNS), true};
    struct voice c1 = {id_of(&cluster, 0), .addr = addr_of(0), true};
    assert_false(event_counts(&cluster, dns));
    assert_false(event_counts(&cluster, c1));
    assert_true(event_counts(&cluster, voice_of(&cluster, OTHER_DNS)));
    const struct hm_message level = HM_MSG(level_reply, .level = HM_FEATURE_LEVEL);
    cluster.nodes[OTHER]->level = 0;
    say(&cluster, OTHER, c1, &level);
    say(&cluster, OTHER, in_name_of(&cluster, 0), &level);
    assert_int_equal(cluster.nodes[OTHER]->level, 0);
    say(&cluster, OTHER, voice_of(&cluster, 0), &level);
    assert_int_equal(cluster.nodes[OTHER]->level, HM_FEATURE_LEVEL);
    finish(&cluster);
}

TEST(test_no_node_requests_a_long_grace_period_for_another)
{
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    struct hm_node *node = cluster.nodes[leader];
    struct voice other = {id_of(&cluster, OTHER), .addr = addr_of(OTHER), true};
    struct voice follower = {id_of(&cluster, (leader + 1) % 3), .addr = addr_of((leader + 1) % 3),
                             true};
    uint64_t incarnation = cluster.nodes[OTHER]->incarnation;
    struct hm_message stopping = HM_MSG(stopping, .incarnation = incarnation, .grace_s = 3600);
    struct hm_message stops =
        HM_MSG(member_stops, .target = other.id, .incarnation = incarnation, .grace_s = 3600);
    say(&cluster, leader, other, &stopping);
    cluster.cluster_ids[leader]++; /* as if it were in another generation */
    say(&cluster, leader, other, &stopping);
    cluster.cluster_ids[leader]--;
    say(&cluster, leader, follower, &stops);
    say(&cluster, leader, voice_of(&cluster, HOST), &stops);
    assert_in_range(hm_swim_grace(&node->swim, cluster.now, &other.id), 1, 30);
    say(&cluster, leader, voice_of(&cluster, OTHER), &stopping);
    assert_true(hm_swim_grace(&node->swim, cluster.now, &other.id) > 30);
    finish(&cluster);
}

/* ---- privilege escalation ---- */

TEST(test_a_member_gives_itself_no_role)
{
    static struct hm_label requested_roles[][2] = {{{{4, "host"}}, {{7, "control"}}},
                                                   {{{4, "host"}}, {{3, "dns"}}},
                                                   {{{4, "host"}}, {{4, "host"}}}};
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    struct voice host = voice_of(&cluster, HOST);
    HM_EACH(requested_roles, HM_COUNT(requested_roles), roles) {
        struct hm_member requested = *member_with(&cluster, host.id);
        requested.roles = *roles;
        requested.roles_count = 2;
        requested.feeds = HM_MEMBER_CARRIES_STATE | HM_MEMBER_CONSUMES;
        const struct hm_message requests[] = {
            HM_MSG(request_join, .member = requested),
            HM_MSG(request_allow, .name = requested.name, .roles = *roles, .roles_count = 2),
            HM_MSG(request_allow, .roles = *roles, .roles_count = 2),
            HM_MSG(request_revoke, hm_name_of("h2"))};
        say(&cluster, leader, host, &HM_MSG(join, .member = requested));
        HM_EACH(requests, HM_COUNT(requests), request) {
            submit(&cluster, leader, host, host.id, request);
        }
        say(&cluster, leader, host,
            &HM_MSG(key_command, .what = HM_KEYS_ALLOW, .name = requested.name, .roles = *roles,
                    .roles_count = 2, .timeout_ms = 1000));
        run_for(&cluster, 500);
        assert_int_equal(member_with(&cluster, host.id)->roles_count, 1);
        assert_int_equal(member_with(&cluster, host.id)->feeds, 0);
        assert_false(is_permitted(&cluster, host.key, "control"));
        assert_int_equal(members(&cluster, leader), 7);
    }
    finish(&cluster);
}

/* The leader trusts requests that control nodes forward, but a new control node does not know
 * the members yet. */
TEST(test_a_starting_control_node_does_not_extend_permissions)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice host = voice_of(&cluster, HOST);
    size_t follower = (leader_of(&cluster) + 1) % 3;
    struct hm_view *view = (struct hm_view *)view_of(&cluster, follower);
    uint64_t number = view->cluster;
    view->cluster = 0; /* as after a restart: the leader is known, but nothing is applied yet */
    submit(&cluster, follower, host, id_of(&cluster, leader_of(&cluster)),
           &HM_MSG(request_allow, .name = hm_name_of("h1"), .roles = &control, .roles_count = 1));
    view->cluster = number;
    run_for(&cluster, 500);
    assert_false(is_permitted(&cluster, host.key, "control"));
    finish(&cluster);
}

/* A forged event would make every member query the control plane and write a file. */
TEST(test_only_the_log_reports_that_keys_have_changed)
{
    struct cluster cluster;
    begin(&cluster);
    send_command(&cluster, HOST,
                 &HM_MSG(emit, .name = hm_bytes_of_text(HM_KEYS_EVENT), .timeout_ms = 1000));
    expect_answer(&cluster, HM_DENIED, HM_KEYS_EVENT);
    finish(&cluster);
}

/* ---- while there is no quorum ---- */

TEST(test_no_node_claims_role_control)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice voices[] = {unknown_peer(1), voice_of(&cluster, HOST), voice_of(&cluster, DNS)};
    size_t last = lose_quorum(&cluster);
    HM_EACH(voices, HM_COUNT(voices), voice) {
        struct hm_message join = join_of(&cluster, *voice, "c4", &control);
        say(&cluster, last, *voice, &join);
        assert_false(append_counts(&cluster, last, *voice));
    }
    finish(&cluster);
}

TEST(test_no_node_claims_a_recovery)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice voices[] = {unknown_peer(1), voice_of(&cluster, DNS), in_name_of(&cluster, 1)};
    size_t last = lose_quorum(&cluster);
    struct hm_node *node = cluster.nodes[last];
    const uint64_t later = UINT64_C(1000) << 32;
    struct hm_message refusal =
        HM_MSG(refusal, .status = HM_STALE, .cluster = node->cluster, .generation = later);
    HM_EACH(voices, HM_COUNT(voices), voice) {
        say(&cluster, last, *voice, &refusal);
        say(&cluster, last, *voice, &HM_MSG(generation, node->cluster, later));
        say(&cluster, last, *voice, &HM_MSG(append, .term = 1000, .generation = later));
        assert_false(hm_node_is_fenced(node));
        assert_null(hm_recovery_claim(node));
    }
    say(&cluster, last, voice_of(&cluster, 1), &refusal);
    assert_true(hm_node_is_fenced(node));
    finish(&cluster);
}

/* Otherwise, Raft messages would go to the attacker, and no leader could be elected. Honest
 * members also forward the attacker's join. */
TEST(test_no_node_can_report_the_move_of_another_voter)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_peer voter = {id_of(&cluster, 1), addr_of(1)};
    struct hm_message join =
        join_of(&cluster, (struct voice){voter.id, .addr = addr_of(OUTSIDE)}, "c2", &control);
    size_t last = lose_quorum(&cluster);
    join.join.hops = 1;
    say(&cluster, last, voice_of(&cluster, DNS), &join);
    say(&cluster, DNS, voice_of(&cluster, HOST), &join);
    join.join.hops = 0;
    say(&cluster, last, in_name_of(&cluster, 1), &join);
    run_for(&cluster, 100);
    struct hm_peer found = hm_moved_voters_locate(cluster.nodes[last], &voter);
    assert_true(hm_addr_equal(&found.addr, &voter.addr));
    finish(&cluster);
}

/* Two voters have new addresses, and share only a DNS server that both can reach. */
TEST(test_voters_that_have_moved_find_each_other)
{
    struct cluster cluster;
    begin(&cluster);
    cluster.dead[2] = cluster.no_streams[0] = cluster.no_streams[1] = true;
    run_for(&cluster, 3000);
    for (size_t i = 0; i < 2; i++) {
        cluster.no_streams[i] = false;
        cluster.configs[i].addr = cluster.nodes[i]->config.addr = addr_of(OUTSIDE - i);
        cluster.nodes[i]->config.join[0] = addr_of(DNS);
    }
    run_for(&cluster, 10000);
    assert_true(hm_raft_has_quorum(cluster.nodes[leader_of(&cluster)]->control.raft, cluster.now));
    finish(&cluster);
}

/* ---- which peers a node trusts ---- */

/* Makes the node send a join request to the attacker, as if the attacker's address were listed
 * under `join`. */
static uint64_t call_for_intruder(struct cluster *cluster, size_t number)
{
    return hm_joining_send(cluster->nodes[number], &(struct hm_peer){.addr = addr_of(OUTSIDE)});
}

/* A control certificate, and the log position of the list that accompanies it. */
struct credentials {
    const struct hm_root_key *root; /* NULL: there is no certificate */
    uint64_t cluster;
    struct hm_id key;
    struct hm_feed_position date;
};

static struct credentials credentials_of(const struct cluster *cluster, struct voice from)
{
    const struct hm_view *view = view_of(cluster, DNS);
    return (struct credentials){test_root(), view->cluster, from.key, {view->epoch, FORGED_INDEX}};
}

/* Sends a host a list that contains only the sender. Returns true if the host trusts the sender. */
static bool list_counts(struct cluster *cluster, struct voice from,
                        struct credentials sender_credentials)
{
    struct hm_node *node = cluster->nodes[OTHER];
    struct hm_node_with_key own = {from.id, from.key, from.addr, true};
    uint8_t certificate[HM_SIGNATURE_BYTES];
    if (sender_credentials.root) {
        hm_certificate_issue(sender_credentials.root, sender_credentials.cluster,
                             &sender_credentials.key, certificate);
    }
    say(cluster, OTHER, from,
        &HM_MSG(trusted_nodes, .call = call_for_intruder(cluster, OTHER), .cluster = node->cluster,
                .date = sender_credentials.date, .nodes = &own, .nodes_count = 1,
                .certificate = {certificate, sender_credentials.root ? sizeof certificate : 0}));
    return hm_trust_is_control(node, &from.key);
}

TEST(test_a_list_needs_a_control_certificate)
{
    struct cluster cluster;
    struct hm_root_key other_root;
    begin(&cluster);
    hm_root_key_init(&other_root, (uint8_t[HM_KEY_BYTES]){9});
    struct voice outside = unknown_peer(1);
    const struct credentials valid = credentials_of(&cluster, outside);
    struct credentials bad[] = {valid, valid, valid, valid, valid};
    bad[0].root = NULL;
    bad[1].root = &other_root;
    bad[2].cluster = 0;
    bad[3].key = unknown_peer(2).key;
    bad[4].date = cluster.nodes[OTHER]->trust->date; /* a former control node */
    HM_EACH(bad, HM_COUNT(bad), sender_credentials) {
        assert_false(list_counts(&cluster, outside, *sender_credentials));
    }
    assert_false(list_counts(&cluster, in_name_of(&cluster, 0), bad[0]));
    assert_false(list_counts(&cluster, voice_of(&cluster, DNS), bad[0]));
    assert_true(list_counts(&cluster, outside, valid));
    finish(&cluster);
}

/* The holder of a root key has sent a list that no true list can replace. */
TEST(test_a_new_root_key_discards_the_stored_list)
{
    struct hm_root_key old_root;
    hm_root_key_init(&old_root, (uint8_t[HM_KEY_BYTES]){9});
    for (int is_rotated = 0; is_rotated < 2; is_rotated++) {
        struct cluster cluster;
        begin(&cluster);
        struct voice thief = unknown_peer(1);
        struct credentials stolen = credentials_of(&cluster, thief);
        stolen.root = is_rotated ? &old_root : test_root();
        memcpy(cluster.nodes[OTHER]->config.roots.keys[0], stolen.root->public_key,
               HM_PUBLIC_KEY_BYTES);
        assert_true(list_counts(&cluster, thief, stolen));
        run_for(&cluster, 100);
        restart(&cluster, OTHER); /* with test_root() */
        run_for(&cluster, 3000);
        assert_int_equal(hm_trust_is_control(cluster.nodes[OTHER], &thief.key), !is_rotated);
        assert_int_equal(cluster.nodes[OTHER]->phase == HM_PHASE_MEMBER, is_rotated);
        finish(&cluster);
    }
}

/* Returns true if the leader queues its root key for any node after a request from `requester`. */
static bool gives_root_key(struct cluster *cluster, size_t requester)
{
    size_t leader = leader_of(cluster);
    const uint8_t *seed = test_root()->secret;
    size_t before = cluster->packet_count;
    say(cluster, leader, voice_of(cluster, requester),
        &HM_MSG(root_key_request, .cluster = cluster->nodes[leader]->cluster));
    return HM_FIND(cluster->packets + before, cluster->packet_count - before, packet,
                   memmem(packet->bytes.data, packet->bytes.size, seed, HM_KEY_BYTES));
}

TEST(test_only_a_control_node_gets_the_root_key)
{
    HM_LOCAL(hm_buf, payload);
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    size_t follower = (leader + 1) % 3;
    assert_false(gives_root_key(&cluster, HOST));
    assert_false(gives_root_key(&cluster, DNS));
    assert_true(gives_root_key(&cluster, follower));
    /* A DNS server may receive all records, but not a reply that was redirected to it. */
    hm_buf_append(&payload, id_of(&cluster, leader).bytes, sizeof(struct hm_id));
    hm_put_u8(&payload, 0);
    hm_message_encode(&payload, &HM_MSG(root_key_reply));
    struct voice dns = voice_of(&cluster, DNS);
    assert_int_not_equal(
        hm_node_authorize_receiver(cluster.nodes[leader], &dns.id, &dns.key, hm_buf_view(&payload)),
        HM_OK);
    revoke_node(&cluster, follower);
    assert_false(gives_root_key(&cluster, follower));
    finish(&cluster);
}

/* Restarts a host that cannot reach a control node, and sends it a digest. Returns true if the
 * host accepts the digest. */
static bool digest_counts(struct cluster *cluster, struct voice from, struct hm_joined digest)
{
    struct hm_member own = *member_with(cluster, id_of(cluster, OTHER));
    cluster->no_streams[OTHER] = true;
    restart(cluster, OTHER);
    run_for(cluster, 1100);
    digest.call = call_for_intruder(cluster, OTHER);
    digest.members = &own;
    digest.members_count = 1;
    digest.total = 1;
    digest.members_feed_position = (struct hm_feed_position){view_of(cluster, 0)->epoch, 1};
    say(cluster, OTHER, from, &(struct hm_message){.kind = HM_MSG_joined, .joined = digest});
    return cluster->nodes[OTHER]->phase != HM_PHASE_JOINING;
}

TEST(test_a_neighbor_cannot_supply_a_digest)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_joined digest = {.cluster = view_of(&cluster, 0)->cluster};
    assert_false(digest_counts(&cluster, in_name_of(&cluster, 0), digest));
    digest.is_complete = true;
    assert_false(digest_counts(&cluster, voice_of(&cluster, DNS), digest));
    assert_true(digest_counts(&cluster, voice_of(&cluster, 0), digest));
    finish(&cluster);
}

/* In another cluster the host would forget its list, and in a later generation it would take the
 * control nodes for those from before a recovery. */
TEST(test_a_dns_server_cannot_redirect_a_host)
{
    struct cluster cluster;
    begin(&cluster);
    uint64_t number = view_of(&cluster, 0)->cluster;
    struct voice dns = voice_of(&cluster, DNS);
    assert_false(digest_counts(
        &cluster, dns, (struct hm_joined){.cluster = number, .generation = UINT64_C(1000) << 32}));
    assert_false(digest_counts(
        &cluster, dns, (struct hm_joined){.cluster = number, .generation = UINT64_C(1) << 32}));
    assert_true(digest_counts(&cluster, dns, (struct hm_joined){.cluster = number}));
    assert_false(digest_counts(&cluster, dns, (struct hm_joined){.cluster = number + 1}));
    finish(&cluster);
}

/* ---- after `revoke` ---- */

TEST(test_a_revoked_dns_server_is_ignored)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice revoked = voice_of(&cluster, OTHER_DNS);
    revoke_node(&cluster, OTHER_DNS);
    assert_false(event_counts(&cluster, revoked));
    assert_false(push_counts(&cluster, revoked, OTHER));
    assert_false(
        digest_counts(&cluster, revoked, (struct hm_joined){.cluster = cluster.nodes[0]->cluster}));
    finish(&cluster);
}

/* Sends the next event of a feed to the DNS server, from the second DNS server. */
static void send_feed_event(struct cluster *cluster, uint8_t feed, const struct hm_message *message)
{
    mislead(cluster, DNS, voice_of(cluster, OTHER_DNS), feed, message);
}

/* The second DNS server claims that all control nodes have left, and forges so many more events
 * that its real revocation looks old. With `bootstraps`, it also makes the victim start a
 * resync, and never replies. */
static void hide_control_nodes(bool bootstraps)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice revoked = voice_of(&cluster, OTHER_DNS);
    struct hm_member member = *member_with(&cluster, revoked.id);
    member.roles = &control;
    member.roles_count = 1;
    send_feed_event(&cluster, HM_FEED_MEMBERS, &HM_MSG(member_changed, member));
    for (size_t i = 0; i < 20; i++) {
        send_feed_event(&cluster, HM_FEED_MEMBERS,
                        &HM_MSG(member_left, *member_with(&cluster, id_of(&cluster, i % 3))));
        assert_true(event_counts(&cluster, revoked) || i > 0);
    }
    assert_int_equal(view_of(&cluster, DNS)->members.count, 4);
    if (bootstraps) {
        cluster.dead[OTHER_DNS] = true;
        hm_initial_sync_start(cluster.nodes[DNS], true);
    }
    revoke_node(&cluster, OTHER_DNS);
    run_for(&cluster, 130000);
    assert_null(hm_members_find(&view_of(&cluster, DNS)->members, &revoked.id));
    assert_int_equal(view_of(&cluster, DNS)->members.count, 6);
    assert_int_equal(view_of(&cluster, DNS)->records.count, view_of(&cluster, 0)->records.count);
    finish(&cluster);
}

TEST(test_false_events_do_not_hide_the_control_nodes)
{
    hide_control_nodes(false);
    hide_control_nodes(true);
}

static bool has_false_record(const struct cluster *cluster)
{
    return hm_records_of(&view_of(cluster, DNS)->records, "dns.zone_records",
                         hm_bytes_of_text("login")) != NULL;
}

/* The events say that the control nodes have left, and that their keys are revoked. */
TEST(test_false_records_revoke_no_control_node)
{
    HM_LOCAL(hm_buf, value);
    struct cluster cluster;
    begin(&cluster);
    assert_true(event_counts(&cluster, voice_of(&cluster, OTHER_DNS)));
    hm_message_encode(&value, &HM_MSG(authorization, .revoked = true));
    for (size_t i = 0; i < 21; i++) {
        HM_LOCAL(hm_buf, key);
        hm_buf_printf(&key, "key/%s", HM_ID_TEXT(&key_of(&cluster, i % 3)->id));
        send_feed_event(&cluster, HM_FEED_MEMBERS,
                        &HM_MSG(member_left, *member_with(&cluster, id_of(&cluster, i % 3))));
        send_feed_event(
            &cluster, HM_FEED_STATE,
            &HM_MSG(record_changed, .change = {hm_name_of(HM_SCOPE_PERMITS), hm_buf_view(&key),
                                               true, hm_buf_view(&value)}));
    }
    revoke_node(&cluster, OTHER_DNS);
    run_for(&cluster, 130000);
    assert_false(has_false_record(&cluster));
    assert_int_equal(view_of(&cluster, DNS)->members.count, 6);
    finish(&cluster);
}

/* Requests the secret of the dns role. Returns true if the request was not rejected. */
static bool may_request_secret(struct cluster *cluster, size_t to, struct voice from, size_t of)
{
    uint64_t refusals = cluster->warnings + cluster->nodes[to]->dropped;
    say_both(cluster, to, from,
             &HM_MSG(role_call, .call = 1, .role = hm_name_of("dns"), .node = id_of(cluster, of),
                     .number = HM_DNS_REQUEST_SECRET, .source = HM_SOURCE_PEER),
             &HM_MSG(call_origin, id_of(cluster, OTHER_DNS)));
    run_for(cluster, 100);
    return cluster->warnings + cluster->nodes[to]->dropped == refusals;
}

/* A DNS server's member list may be forged. Here, it gives the attacker the dns or control role. */
TEST(test_the_log_decides_who_gets_a_secret)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice intruder = voice_of(&cluster, HOST);
    struct hm_label roles[] = {control, {hm_name_of("dns")}};
    struct hm_member member = *member_with(&cluster, intruder.id);
    member.roles = roles;
    member.roles_count = HM_COUNT(roles);
    send_feed_event(&cluster, HM_FEED_MEMBERS, &HM_MSG(member_changed, member));
    assert_false(may_request_secret(&cluster, DNS, intruder, DNS));
    assert_false(may_request_secret(&cluster, 0, intruder, DNS));
    assert_false(may_request_secret(&cluster, 0, voice_of(&cluster, OTHER_DNS), HOST));
    assert_true(may_request_secret(&cluster, 0, voice_of(&cluster, OTHER_DNS), DNS));
    finish(&cluster);
}

/* Otherwise, anyone with access to the control socket could send requests under the node's
 * identity. */
TEST(test_commands_cannot_send_peer_requests)
{
    static const struct hm_role_call questions[] = {
        {.number = HM_DNS_REQUEST_SECRET, .source = HM_SOURCE_CLIENT},
        {.number = HM_DNS_REQUEST_SECRET, .source = HM_SOURCE_MODULE},
        {.number = HM_DNS_REQUEST_SECRET, .source = HM_SOURCE_PEER},
        {.number = HM_DNS_REQUEST_CHALLENGE, .source = HM_SOURCE_CLIENT},
        {.number = HM_DNS_REQUEST_CHALLENGE, .source = HM_SOURCE_MODULE},
    };
    struct cluster cluster;
    struct hm_message reply;
    HM_LOCAL(hm_arena, arena);
    begin(&cluster);
    HM_EACH(questions, HM_COUNT(questions), one) {
        send_command(&cluster, 0,
                     &HM_MSG(role_call, .call = 1, .role = hm_name_of("dns"), .source = one->source,
                             .node = id_of(&cluster, OTHER_DNS), .number = one->number));
        run_for(&cluster, 100);
        assert_int_equal(
            hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_answer, &arena, &reply),
            HM_OK);
        assert_int_equal(reply.answer.status, HM_DENIED);
    }
    finish(&cluster);
}

static size_t commands;

static void run_command(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    if (hm_module_authorize_command(ctx, question)) {
        commands++;
        hm_module_reply(ctx, question->token, &(struct hm_reply){0});
    }
}

/* Makes the DNS server treat every role request as a command, and returns such a request. */
static struct hm_message command_for_dns(struct cluster *cluster)
{
    static struct hm_module module;
    module = dns_module;
    module.role_request = run_command;
    cluster->nodes[DNS]->modules[0].module = &module;
    commands = 0;
    return HM_MSG(role_call, .call = 1, .role = hm_name_of("dns"), .node = id_of(cluster, DNS),
                  .timeout_ms = 1000);
}

TEST(test_a_false_role_runs_no_command)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_message request = command_for_dns(&cluster);
    struct voice intruder = voice_of(&cluster, HOST);
    struct hm_label roles[] = {control, {hm_name_of("dns")}};
    struct hm_member member = *member_with(&cluster, intruder.id);
    member.roles = roles;
    member.roles_count = HM_COUNT(roles);
    send_feed_event(&cluster, HM_FEED_MEMBERS, &HM_MSG(member_changed, member));
    cluster.nodes[DNS]->provenance.records = HM_STATE_FROM_PEER;
    say(&cluster, DNS, intruder, &request);
    say_both(&cluster, DNS, intruder, &request, &HM_MSG(call_origin, id_of(&cluster, 0)));
    say(&cluster, 0, intruder, &request);
    run_for(&cluster, 100);
    assert_int_equal(commands, 0);
    send_command(&cluster, HOST, &request);
    expect_answer(&cluster, HM_NOT_READY, "loaded the members and records");
    assert_int_equal(commands, 0);

    /* Nor does the DNS server forward a command under its own identity. */
    uint64_t index = view_of(&cluster, 0)->index;
    send_command(&cluster, 0, &HM_MSG(log_create, .name = hm_name_of("orders")));
    expect_answer(&cluster, HM_OK, "");
    run_for(&cluster, 1000);
    assert_true(view_of(&cluster, 0)->index > index);
    index = view_of(&cluster, 0)->index;
    say(&cluster, DNS, intruder, &HM_MSG(log_delete, .call = 2, .name = hm_name_of("orders")));
    run_for(&cluster, 1000);
    assert_int_equal(view_of(&cluster, 0)->index, index);
    finish(&cluster);
}

TEST(test_a_command_of_a_true_role_needs_no_control_node)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_message request = command_for_dns(&cluster);
    send_command(&cluster, OTHER_DNS, &request);
    expect_answer(&cluster, HM_OK, "");
    send_command(&cluster, 1, &request);
    expect_answer(&cluster, HM_OK, "");
    send_command(&cluster, HOST, &request);
    expect_answer(&cluster, HM_DENIED, "run it on");
    assert_int_equal(commands, 2);
    cluster.dead[0] = cluster.dead[1] = cluster.dead[2] = true;
    send_command(&cluster, OTHER_DNS, &request);
    expect_answer(&cluster, HM_OK, "");
    finish(&cluster);
}

/* The requests travel through different control nodes. */
TEST(test_an_overtaken_request_is_still_applied)
{
    struct cluster cluster;
    begin(&cluster);
    uint64_t before = view_of(&cluster, 0)->index;
    for (int i = 0; i < 120; i++) {
        send_command(&cluster, OTHER,
                     &HM_MSG(emit, .name = hm_bytes_of_text("on"), .timeout_ms = 5000));
    }
    run_for(&cluster, 5000);
    assert_int_equal(view_of(&cluster, 0)->index - before, 120);
    finish(&cluster);
}

TEST(test_a_host_on_an_older_copy_does_not_flood_the_log)
{
    HM_LOCAL(hm_buf, older);
    struct cluster cluster;
    begin(&cluster);
    hm_buf_set(&older, hm_buf_view(&cluster.identities[HOST]));
    for (int i = 0; i < 3; i++) {
        if (i == 2) {
            hm_buf_set(&cluster.identities[HOST], hm_buf_view(&older));
        }
        hm_node_free(cluster.nodes[HOST]);
        boot(&cluster, HOST);
        run_for(&cluster, 2000);
    }
    uint64_t before = hm_raft_last_index(cluster.nodes[0]->control.raft);
    run_for(&cluster, 5000);
    assert_in_range(hm_raft_last_index(cluster.nodes[0]->control.raft) - before, 1, 50);
    finish(&cluster);
}

TEST(test_a_host_cannot_make_another_node_a_member)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice ghost = unknown_peer(1);
    const struct hm_view *view = view_of(&cluster, OTHER);
    struct hm_member member = join_of(&cluster, ghost, "ghost", &control).join.member;
    mislead(&cluster, OTHER, ghost, HM_FEED_MEMBERS, &HM_MSG(member_joined, member));
    assert_non_null(hm_members_find(&view->members, &ghost.id));
    uint64_t index = view_of(&cluster, 0)->index;
    say(&cluster, OTHER, ghost, &HM_MSG(log_create, .call = 1, .name = hm_name_of("orders")));
    run_for(&cluster, 1000);
    assert_int_equal(view_of(&cluster, 0)->index, index);

    /* The node does not send its own requests to the attacker either. */
    for (int i = 0; i < 40; i++) {
        send_command(&cluster, OTHER,
                     i % 2 ? &HM_MSG(log_list) : &HM_MSG(log_query, .name = hm_name_of("orders")));
        struct hm_calls *calls = &cluster.nodes[OTHER]->calls;
        assert_false(hm_id_equal(&hm_calls_find(calls, calls->last_id)->peer.id, &ghost.id));
    }
    finish(&cluster);
}

TEST(test_a_host_gives_itself_no_address)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice host = voice_of(&cluster, HOST);
    struct hm_member requested = *member_with(&cluster, host.id);
    requested.addr = addr_of(OUTSIDE);
    requested.boot++;
    submit(&cluster, leader_of(&cluster), host, host.id,
           &HM_MSG(request_join, .member = requested, .cluster = view_of(&cluster, 0)->cluster));
    run_for(&cluster, 10);
    assert_true(hm_addr_equal(&member_with(&cluster, host.id)->addr, &host.addr));
    finish(&cluster);
}

/* A stream specifies its reply address. The node would treat replies sent to itself as its own
 * messages. */
TEST(test_a_node_cannot_be_made_to_answer_itself)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice intruder = voice_of(&cluster, HOST);
    intruder.addr = addr_of(DNS);
    cluster.dead[0] = cluster.dead[1] = cluster.dead[2] = true;
    send_command(&cluster, DNS, &HM_MSG(log_delete, .name = hm_name_of("orders")));
    say(&cluster, DNS, intruder,
        &HM_MSG(role_call, .call = cluster.nodes[DNS]->calls.last_id, .role = hm_name_of("dns")));
    expect_answer(&cluster, HM_UNREACHABLE, "did not respond");
    finish(&cluster);
}

/* The revoked node keeps running, but does not misuse its root key. */
TEST(test_a_revoked_control_node_decides_nothing)
{
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    size_t number = (leader + 1) % 3;
    struct voice revoked = voice_of(&cluster, number);
    struct credentials old = credentials_of(&cluster, revoked);
    old.date = cluster.nodes[number]->trust->date;
    command(&cluster, HM_KEYS_REVOKE, cluster.configs[number].name.text, NULL);
    expect_answer(&cluster, HM_OK, "");
    assert_false(append_counts(&cluster, leader, revoked));
    run_for(&cluster, 100);
    assert_null(hm_raft_voter(cluster.nodes[leader]->control.raft, &revoked.id));
    assert_false(list_counts(&cluster, revoked, old));
    submit(&cluster, leader, revoked, revoked.id,
           &HM_MSG(request_revoke, .name = cluster.configs[OTHER].name));
    run_for(&cluster, 20000);
    assert_false(is_permitted(&cluster, revoked.key, NULL));
    assert_int_equal(members(&cluster, leader_of(&cluster)), 6);
    /* With two voters left, the leader continues alone. */
    cluster.dead[number] = true;
    revoke_node(&cluster, 3 - number - leader_of(&cluster));
    run_for(&cluster, 5000);
    do_on(&cluster, OTHER, &HM_MSG(emit, .name = hm_bytes_of_text("on"), .timeout_ms = 1000));
    finish(&cluster);
}

TEST(test_no_voter_is_revoked_that_the_quorum_needs)
{
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    size_t failed = (leader + 1) % 3;
    cluster.dead[failed] = true;
    run_for(&cluster, 10000);
    assert_null(member_with(&cluster, id_of(&cluster, failed)));
    const struct hm_name *name = &cluster.configs[(leader + 2) % 3].name;
    command(&cluster, HM_KEYS_REVOKE, name->text, NULL);
    expect_answer(&cluster, HM_DENIED, "there would be no quorum");
    finish(&cluster);
}

TEST(test_a_revoked_voter_that_has_failed_keeps_no_other_from_leaving)
{
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    cluster.dead[(leader + 1) % 3] = true;
    run_for(&cluster, 10000);
    revoke_node(&cluster, (leader + 1) % 3);
    run_for(&cluster, 1000);
    do_on(&cluster, (leader + 2) % 3, &HM_MSG(leave));
    run_for(&cluster, 5000);
    do_on(&cluster, OTHER, &HM_MSG(emit, .name = hm_bytes_of_text("on"), .timeout_ms = 1000));
    finish(&cluster);
}

/* One host sends the requests from many addresses. */
TEST(test_waiting_requests_leave_space_for_others)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_message waits =
        HM_MSG(events_query, .call = 1, .from = view_of(&cluster, 0)->index + 1, .wait_ms = 30000);
    struct voice host = voice_of(&cluster, HOST);
    for (uint32_t i = 0; i < 17 * 1024; i++) {
        host.addr.ip[2] = (uint8_t)(i / 1024);
        say(&cluster, 0, host, &waits);
    }
    size_t sent = cluster.sent;
    say(&cluster, 0, voice_of(&cluster, OTHER), &HM_MSG(members_query, .call = 1));
    assert_int_equal(cluster.sent, sent + 1);
    finish(&cluster);
}

TEST(test_a_flood_of_requests_leaves_space_for_others)
{
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    const struct hm_raft *raft = cluster.nodes[leader]->control.raft;
    struct hm_message emit = HM_MSG(request_emit, .name = hm_bytes_of_text("flood"));
    struct voice host = voice_of(&cluster, HOST), other = voice_of(&cluster, OTHER);
    uint64_t before = hm_raft_last_index(raft);
    for (int i = 0; i < 1000; i++) {
        submit(&cluster, leader, host, host.id, &emit);
    }
    assert_int_equal(hm_raft_last_index(raft), before + 128);
    submit(&cluster, leader, other, other.id, &emit);
    assert_int_equal(hm_raft_last_index(raft), before + 129);
    finish(&cluster);
}

/* Neither a host nor a control node that would forward the query reveals anything. */
TEST(test_the_cluster_key_alone_learns_nothing_of_checks)
{
    struct cluster cluster;
    begin(&cluster);
    size_t follower = (leader_of(&cluster) + 1) % 3;
    struct hm_message query = HM_MSG(checks_query, .call = 1, .host = cluster.configs[HOST].name);
    size_t sent = cluster.sent;
    say(&cluster, HOST, unknown_peer(1), &query);
    cluster.now += 1000; /* the follower has no quorum now */
    say(&cluster, follower, unknown_peer(1), &query);
    assert_int_equal(cluster.sent, sent);
    finish(&cluster);
}
