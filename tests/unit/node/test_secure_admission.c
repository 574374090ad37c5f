/* Tests admission in a cluster of complete nodes: attempts by an attacker to get a key
 * authorized, and the forwarding of enrollments from any member to the leader. */
#include "core/crypto/enroll_frames.h"
#include "core/node/control/member_removal.h"
#include "core/node/control/member_removal_internal.h"
#include "core/node/log_management/named_logs.h"
#include "tests/test_keys.h"
#include "tests/unit/secure_world.h"

static struct hm_label host_role = {{4, "host"}};
static struct hm_label control_role = {{7, "control"}};

static struct hm_bytes public_of(const struct hm_token *token, struct hm_arena *arena)
{
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    hm_token_public(token, public_key);
    return hm_arena_copy(arena, (struct hm_bytes){public_key, sizeof public_key});
}

/* Sends the command that creates an online token for hosts. The caller must wait for the reply. */
static struct hm_token request_token(struct cluster *cluster, size_t on, uint8_t number,
                                     uint32_t uses)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_token token = {.seed = {number}};
    struct hm_token_terms terms = {.public_key = public_of(&token, &arena),
                                   .uses = uses,
                                   .roles = &host_role,
                                   .roles_count = 1};
    send_command(cluster, on,
                 &HM_MSG(token_change, .token = hm_state_token_id(terms.public_key), .terms = terms,
                         .lasts_ms = 3600000, .timeout_ms = 1000));
    return token;
}

static struct hm_token create_token(struct cluster *cluster, uint8_t number, uint32_t uses)
{
    struct hm_token token = request_token(cluster, 0, number, uses);
    await_reply(cluster);
    return token;
}

static struct hm_token sign_token(const struct hm_root_key *root, struct hm_label *role)
{
    struct hm_token token;
    hm_token_issue(root,
                   &(struct hm_token_terms){.until_ms = INT64_MAX, .roles = role, .roles_count = 1},
                   hm_bytes_of_text(HM_NAMES_ANY), (uint8_t[HM_TOKEN_SEED_BYTES]){77}, &token);
    return token;
}

/* Decodes the letter in `bytes` into `arena`, and empties `bytes`. */
static struct hm_endorsement decode_endorsement(struct hm_buf *bytes, struct hm_arena *arena)
{
    struct hm_message message;
    assert_int_equal(hm_message_decode_only(hm_arena_copy(arena, hm_buf_view(bytes)),
                                            HM_MSG_signed_endorsement, arena, &message),
                     HM_OK);
    hm_buf_clear(bytes);
    return message.signed_endorsement.endorsement;
}

static struct hm_endorsement make_endorsement(const struct hm_token *token, struct hm_node_key key,
                                              struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, bytes);
    hm_endorsement_put_token(token, &key, &bytes);
    return decode_endorsement(&bytes, arena);
}

/* Returns true if the sender's key, or the letter's key, is authorized afterward. */
static bool is_admitted_by(struct cluster *cluster, struct voice from, const char *name,
                           struct hm_endorsement endorsement)
{
    struct hm_message join = join_of(cluster, from, name, &host_role);
    say_both(cluster, leader_of(cluster), from, &join, &HM_MSG(signed_endorsement, endorsement));
    run_for(cluster, 100);
    return is_permitted(cluster, from.key, NULL) || is_permitted(cluster, endorsement.key, NULL);
}

static uint64_t entries(const struct cluster *cluster)
{
    return hm_raft_last_index(cluster->nodes[leader_of(cluster)]->control.raft);
}

/* ---- letters ---- */

TEST(test_forged_endorsements_admit_no_node)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct cluster cluster;
    struct hm_root_key other_root;
    begin(&cluster);
    hm_root_key_init(&other_root, (uint8_t[HM_KEY_BYTES]){1});
    struct hm_node_key key = new_key(1);
    struct voice outside = unknown_peer(1);
    struct hm_token online = create_token(&cluster, 1, 10);
    struct hm_token offline = sign_token(test_root(), &host_role);
    struct hm_token foreign = sign_token(&other_root, &host_role);
    struct hm_token unknown = {.seed = {2}};
    struct hm_endorsement bad[9] = {make_endorsement(&unknown, key, &arena),
                                    make_endorsement(&foreign, key, &arena),
                                    make_endorsement(&online, new_key(2), &arena)};
    bad[3] = bad[4] = bad[0];
    bad[3].signer = public_of(&online, &arena);
    bad[4].certificate = hm_token_certificate(&offline);
    bad[5] = bad[2];
    bad[5].key = key.id;
    hm_endorsement_put_nginx(key_of(&cluster, HOST), &key, &bytes);
    bad[6] = decode_endorsement(&bytes, &arena);
    hm_endorsement_put_root(&other_root, &key, &bytes);
    bad[7] = decode_endorsement(&bytes, &arena);
    hm_endorsement_put_root(test_root(), key_of(&cluster, 0),
                            &bytes); /* a control node's, replayed */
    bad[8] = decode_endorsement(&bytes, &arena);
    bad[8].key = key.id;
    uint64_t before = entries(&cluster);
    HM_EACH(bad, HM_COUNT(bad), endorsement) {
        assert_false(is_admitted_by(&cluster, outside, "new", *endorsement));
        assert_false(is_admitted_by(&cluster, outside, "h1-nginx", *endorsement));
    }
    struct voice host = voice_of(&cluster, HOST);
    submit(&cluster, leader_of(&cluster), host, host.id,
           &HM_MSG(request_admit, bad[7],
                   join_of(&cluster, outside, "new", &control_role).join.member));
    assert_int_equal(entries(&cluster), before);
    assert_true(is_admitted_by(&cluster, outside, "new", make_endorsement(&offline, key, &arena)));
    finish(&cluster);
}

TEST(test_no_key_joins_under_the_id_of_another_key)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    struct hm_token token = create_token(&cluster, 1, 10);
    struct voice attacker = {unknown_peer(1).id, unknown_peer(2).key, addr_of(OUTSIDE)};
    assert_false(
        is_admitted_by(&cluster, attacker, "new", make_endorsement(&token, new_key(1), &arena)));
    assert_false(
        is_admitted_by(&cluster, attacker, "new", make_endorsement(&token, new_key(2), &arena)));
    assert_true(is_admitted_by(&cluster, unknown_peer(2), "new",
                               make_endorsement(&token, new_key(2), &arena)));
    finish(&cluster);
}

TEST(test_the_cluster_key_alone_writes_nothing_into_the_log)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice outside = unknown_peer(1);
    struct hm_message join = join_of(&cluster, outside, "new", &host_role);
    uint64_t before = entries(&cluster);
    for (size_t to = 0; to < 3; to++) {
        say(&cluster, to, outside, &join);
        submit(&cluster, to, outside, outside.id, &HM_MSG(request_join, join.join.member));
        submit(&cluster, to, outside, outside.id, &HM_MSG(request_leave, outside.id));
        submit(&cluster, to, outside, outside.id, &HM_MSG(request_host, {.host = outside.id}));
    }
    run_for(&cluster, 1000);
    assert_int_equal(entries(&cluster), before);
    finish(&cluster);
}

TEST(test_a_revoked_host_does_not_return)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    struct hm_token token = create_token(&cluster, 2, 10);
    struct hm_endorsement endorsement = make_endorsement(&token, *key_of(&cluster, HOST), &arena);
    struct voice revoked = voice_of(&cluster, HOST);
    revoke_node(&cluster, HOST);
    uint64_t before = entries(&cluster);
    for (uint8_t round = 0; round < 2; round++, revoked.id.bytes[0]++) { /* also under a new id */
        struct hm_message join = join_of(&cluster, revoked, "h9", &host_role);
        say(&cluster, leader, revoked, &join);
        submit(&cluster, leader, revoked, revoked.id, &HM_MSG(request_join, join.join.member));
        assert_false(is_admitted_by(&cluster, revoked, "h9", endorsement));
        struct voice helper = voice_of(&cluster, OTHER);
        join.join.hops = 1;
        say(&cluster, leader, helper, &join);
        submit(&cluster, leader, helper, revoked.id, &HM_MSG(request_join, join.join.member));
        submit(&cluster, leader, helper, helper.id, &HM_MSG(request_join, join.join.member));
    }
    run_for(&cluster, 10000);
    assert_int_equal(entries(&cluster), before);
    assert_int_equal(members(&cluster, leader), 6);
    finish(&cluster);
}

/* ---- machines that share a token ---- */

static const struct hm_peer *chosen;

static size_t chosen_observers(void *, const struct hm_id *, bool (*)(void *, const struct hm_id *),
                               void *, struct hm_peer *out, size_t)
{
    memcpy(out, chosen, 8 * sizeof *out);
    return 8;
}

TEST(test_the_machines_of_one_token_remove_only_the_dead)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_token token = sign_token(test_root(), &host_role);
    cluster.token = &token;
    while (cluster.count < OUTSIDE) {
        size_t number =
            start(&cluster, (char[]){(char)('a' + cluster.count), 0}, &host_module, false);
        run_for(&cluster, 1000);
        assert_non_null(member_with(&cluster, id_of(&cluster, number)));
    }
    struct hm_failure_decision *decision =
        &cluster.nodes[leader_of(&cluster)]->member_removal->decision;
    static struct hm_peer family[8];
    for (size_t i = 0; i < HM_COUNT(family); i++) {
        size_t number = OUTSIDE - 1 - i;
        family[i] = (struct hm_peer){id_of(&cluster, number), addr_of(number)};
    }
    /* An attacker can choose ids that observe the victim. */
    chosen = family;
    decision->config.observers = chosen_observers;
    const struct hm_member victim = *member_with(&cluster, id_of(&cluster, OTHER));
    for (int round = 0; round < 2000; round++) {
        HM_EACH(family, HM_COUNT(family), one) {
            say(&cluster, leader_of(&cluster),
                (struct voice){one->id, hm_key_id_in(&one->id), one->addr},
                &HM_MSG(report, .target = victim.id, .gone = true,
                        .incarnation = cluster.nodes[OTHER]->incarnation,
                        .joined = hm_member_removal_mark_of(victim.joined, &victim.addr)));
        }
        run_for(&cluster, 5);
    }
    assert_int_equal(member_with(&cluster, victim.id)->joined, victim.joined);
    cluster.dead[OTHER] = true;
    run_for(&cluster, 4000);
    assert_null(member_with(&cluster, victim.id));
    finish(&cluster);
}

/* ---- creating tokens, and enrollment ---- */

TEST(test_only_the_owner_of_a_control_node_creates_tokens)
{
    struct cluster cluster;
    begin(&cluster);
    (void)request_token(&cluster, HOST, 1, 1);
    expect_answer(&cluster, HM_DENIED, "not a control node");
    cluster.as_owner = false;
    (void)request_token(&cluster, 0, 1, 1);
    expect_answer(&cluster, HM_DENIED, "same access as the cluster key");
    finish(&cluster);
}

/* A machine sends a request for key `number`, signed with key `signer`, to a member. */
static enum hm_status send_enrollment(struct cluster *cluster, size_t member,
                                      const struct hm_token *token, uint8_t number, uint8_t signer,
                                      struct hm_enroll_challenge challenge)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    uint8_t frame[HM_ENROLL_FRAME_BYTES];
    struct hm_node_key key = new_key(number);
    hm_message_encode(&body, &HM_MSG(request_enroll, public_of(token, &arena),
                                     {key.public_key, sizeof key.public_key},
                                     hm_name_of((char[]){(char)('a' + number), 0}),
                                     .challenge = challenge));
    hm_enroll_build_request(token, (uint8_t[HM_ENROLL_SECRET_BYTES]){1}, hm_buf_view(&body), frame);
    key = new_key(signer);
    hm_enroll_prove(key.secret, frame);
    hm_buf_clear(&cluster->enrolled);
    hm_node_enroll(cluster->nodes[member], cluster->now, 5,
                   &HM_MSG(request_shown_token, {frame, sizeof frame}, addr_of(OUTSIDE)));
    drain(cluster, member);
    for (hm_ms until = cluster->now + 6000; cluster->enrolled.size == 0 && cluster->now < until;) {
        step(cluster);
    }
    assert_true(cluster->enrolled.size > 0);
    return cluster->enrolled_status;
}

/* Requests a challenge, and then enrolls. */
static enum hm_status enroll(struct cluster *cluster, size_t member, const struct hm_token *token,
                             uint8_t number, uint8_t signer)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message answer;
    uint64_t before = entries(cluster);
    enum hm_status status =
        send_enrollment(cluster, member, token, number, signer, (struct hm_enroll_challenge){0});
    assert_int_not_equal(status, HM_OK);
    if (status != HM_STALE) {
        return status;
    }
    assert_int_equal(entries(cluster), before);
    assert_int_equal(hm_message_decode_first(hm_buf_view(&cluster->enrolled), &arena, &answer),
                     HM_OK);
    assert_int_equal(answer.enroll_answer.challenges_count, 1);
    return send_enrollment(cluster, member, token, number, signer,
                           answer.enroll_answer.challenges[0]);
}

TEST(test_any_member_forwards_an_enrollment)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_token token = create_token(&cluster, 1, 2);
    assert_int_equal(enroll(&cluster, HOST, &token, 1, 1), HM_OK);
    assert_int_equal(enroll(&cluster, DNS, &token, 1, 1), HM_OK);
    assert_int_equal(enroll(&cluster, (leader_of(&cluster) + 1) % 3, &token, 2, 2), HM_OK);
    assert_int_equal(enroll(&cluster, leader_of(&cluster), &token, 3, 3), HM_DENIED);
    assert_true(is_permitted(&cluster, unknown_peer(1).key, "host"));
    token = create_token(&cluster, 2, 1);
    cluster.dead[1] = cluster.dead[2] = true;
    assert_int_equal(enroll(&cluster, HOST, &token, 3, 3), HM_NO_QUORUM);
    finish(&cluster);
}

/* The leader accepts each command before it notices that its followers have failed. */
TEST(test_timeout_advice_fits_the_command)
{
    const struct {
        struct hm_message command;
        const char *advice;
    } rows[] = {
        {HM_MSG(emit, .name = hm_bytes_of_text("deploy")), "hivemind events"},
        {HM_MSG(token_change, .token = 1, .revoke = true), "hivemind token list"},
        {HM_MSG(key_command, .what = HM_KEYS_ALLOW, .name = hm_name_of("any"), .roles = &host_role,
                .roles_count = 1),
         "Repeat the command"},
        {HM_MSG(key_command, .what = HM_KEYS_REVOKE, .name = hm_name_of("any")),
         "Repeat the command"},
    };
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        struct cluster cluster;
        begin(&cluster);
        size_t leader = leader_of(&cluster);
        cluster.dead[(leader + 1) % 3] = cluster.dead[(leader + 2) % 3] = true;
        send_command(&cluster, leader, &rows[i].command);
        expect_answer(&cluster, HM_NO_QUORUM, rows[i].advice);
        finish(&cluster);
    }
    struct cluster cluster;
    begin(&cluster);
    (void)request_token(&cluster, lose_quorum(&cluster), 1, 1);
    expect_answer(&cluster, HM_NO_QUORUM, "hivemind token list");
    finish(&cluster);
}

/* Every member can read the public keys of tokens and of machines. */
TEST(test_an_enrollment_needs_the_signatures_of_token_and_machine)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    struct hm_token token = create_token(&cluster, 1, 10);
    struct hm_node_key key = new_key(1);
    struct voice host = voice_of(&cluster, HOST);
    uint64_t before = entries(&cluster);
    struct hm_message use = HM_MSG(request_enroll, public_of(&token, &arena),
                                   {key.public_key, sizeof key.public_key}, hm_name_of("new"));
    submit(&cluster, leader_of(&cluster), host, host.id, &use);
    submit(&cluster, !leader_of(&cluster), host, host.id, &use);
    submit(&cluster, leader_of(&cluster), host, host.id, &HM_MSG(request_shown_token));
    assert_int_not_equal(enroll(&cluster, HOST, &token, 1, 2), HM_OK);
    assert_int_equal(entries(&cluster), before);
    finish(&cluster);
}

/* Sends a join that no node receives, and returns its call ID. Each join increments the ID. */
static uint64_t send_lost_join(struct cluster *cluster, size_t joiner)
{
    return hm_joining_send(cluster->nodes[joiner], &(struct hm_peer){.addr = addr_of(OUTSIDE)});
}

static uint64_t count_joins(struct cluster *cluster, size_t joiner, hm_ms duration)
{
    uint64_t before = send_lost_join(cluster, joiner);
    run_for(cluster, duration);
    return send_lost_join(cluster, joiner) - before - 1;
}

/* Starts a host that receives no responses, as if its joins waited at an overloaded leader. */
static size_t start_unanswered_host(struct cluster *cluster)
{
    cluster->no_streams[cluster->count] = cluster->no_datagrams[cluster->count] = true;
    size_t joiner = start(cluster, "late", &host_module, false);
    run_for(cluster, 1000);
    return joiner;
}

TEST(test_one_direct_join_replaces_the_earlier_joins)
{
    struct cluster cluster;
    begin(&cluster);
    size_t joiner = start_unanswered_host(&cluster);
    uint64_t call = send_lost_join(&cluster, joiner);
    /* The attacker's request must not suppress the join to the leader. */
    say(&cluster, joiner, voice_of(&cluster, HOST), &HM_MSG(moved_query, .call = call));
    for (uint64_t earlier = call - 2; earlier <= call; earlier++) {
        say(&cluster, joiner, voice_of(&cluster, 0), &HM_MSG(moved_query, .call = earlier));
    }
    assert_int_equal(send_lost_join(&cluster, joiner) - call - 1, 2);
    finish(&cluster);
}

TEST(test_a_join_that_waits_at_the_leader_is_rarely_repeated)
{
    struct cluster cluster;
    begin(&cluster);
    size_t joiner = start_unanswered_host(&cluster);
    uint64_t call = send_lost_join(&cluster, joiner);
    say(&cluster, joiner, voice_of(&cluster, 0), &HM_MSG(moved_query, .call = call));
    assert_in_range(count_joins(&cluster, joiner, 60000), 4, 8);
    struct hm_addr leader = addr_of(0);
    hm_node_stream_down(cluster.nodes[joiner], cluster.now, &leader, HM_IO);
    assert_in_range(count_joins(&cluster, joiner, 12000), 3, 6);
    finish(&cluster);
}

/* The second of two voters is revoked just before the leader would add a learner. Depending on
 * `lead_ms`, the revocation is then still uncommitted, or already applied. */
TEST(test_a_joining_control_node_does_not_block_the_removal_of_a_revoked_voter)
{
    for (hm_ms lead_ms = 1; lead_ms <= 6; lead_ms++) {
        struct cluster cluster = {.as_owner = true};
        start(&cluster, "c1", &control_module, true);
        start(&cluster, "c2", &control_module, false);
        start(&cluster, "c3", &control_module, false);
        run_for(&cluster, 3000);
        revoke_node(&cluster, 2);
        cluster.dead[2] = true;
        run_for(&cluster, 1000);
        struct hm_voter_selection *events = &hm_named_logs_event_log(cluster.nodes[0])->selection;
        events->next_check_at = HM_NEVER;
        size_t joiner = start(&cluster, "c4", &control_module, false);
        run_for(&cluster, 300);
        assert_int_equal(members(&cluster, 0), 3);
        events->next_check_at = cluster.now + lead_ms;
        revoke_node(&cluster, 1);
        run_for(&cluster, 3000);
        do_on(&cluster, joiner, &HM_MSG(emit, .name = hm_bytes_of_text("on"), .timeout_ms = 1000));
        finish(&cluster);
    }
}

/* Answers a join of the control node `to` with a list of this epoch that contains only the sender.
 */
static void withdraw_control_role(struct cluster *cluster, size_t to, struct voice from,
                                  uint64_t epoch)
{
    struct hm_node *node = cluster->nodes[to];
    struct hm_node_with_key own = {from.id, from.key, from.addr, true};
    uint8_t certificate[HM_SIGNATURE_BYTES];
    hm_certificate_issue(test_root(), node->cluster, &from.key, certificate);
    node->config.durable = true; /* a node without a data directory never restarts */
    uint64_t call = hm_joining_send(node, &(struct hm_peer){from.id, from.addr});
    say(cluster, to, from,
        &HM_MSG(trusted_nodes, .call = call, .cluster = node->cluster,
                .date = {epoch, FORGED_INDEX}, .nodes = &own, .nodes_count = 1,
                .certificate = {certificate, sizeof certificate}));
    run_for(cluster, 2000);
}

TEST(test_a_list_of_the_same_generation_ends_the_control_role)
{
    struct cluster cluster;
    begin(&cluster);
    size_t last = lose_quorum(&cluster);
    withdraw_control_role(&cluster, last, unknown_peer(1), HM_EPOCH_FIRST);
    assert_true(cluster.stopped[last]);
    assert_int_equal(cluster.ends[last], HM_STALE);
    finish(&cluster);
}

/* The backup predates the node, so the restored control plane does not list the node. */
TEST(test_a_control_node_keeps_its_log_after_a_restore_without_it)
{
    const uint64_t epoch = HM_EPOCH_FIRST + HM_EPOCH_RECOVERY;
    struct cluster cluster;
    begin(&cluster);
    struct voice restored = unknown_peer(1);
    size_t last = lose_quorum(&cluster);
    struct hm_node *node = cluster.nodes[last];
    withdraw_control_role(&cluster, last, restored, epoch);
    assert_false(cluster.stopped[last]);
    say(&cluster, last, restored, &HM_MSG(generation, node->cluster, epoch << 32));
    assert_true(hm_node_is_fenced(node));
    finish(&cluster);
}
