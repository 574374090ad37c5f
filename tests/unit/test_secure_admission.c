/* How an intruder tries to get a key into a secure cluster: by letters, by tokens, after `revoke`,
 * and in the place of a machine that waits for `allow`. */
#include "core/node/control/proposals.h"
#include "core/node/control/propose_removals.h"
#include "core/node/shared/envelope.h"
#include "core/wire/enroll_frames.h"
#include "tests/unit/secure_world.h"

static struct hm_label host_role = {{4, "host"}};
static struct hm_label control = {{7, "control"}};

static struct hm_bytes public_of(const struct hm_node_key *key)
{
    return (struct hm_bytes){key->public_key, sizeof key->public_key};
}

static struct hm_token token_of(uint16_t number)
{
    return (struct hm_token){.seed = {(uint8_t)number, (uint8_t)(number >> 8)}};
}

/* A member passes on the request of a machine, which the token with this number has signed. */
static void show_token(struct cluster *cluster, struct voice member, uint16_t number,
                       const struct hm_message *use)
{
    HM_LOCAL(hm_buf, body);
    struct hm_token token = token_of(number);
    uint8_t frame[HM_ENROLL_FRAME_BYTES];
    hm_message_encode(&body, use);
    hm_enroll_ask(&token, (uint8_t[HM_ENROLL_SECRET_BYTES]){1}, hm_buf_view(&body), frame);
    submit(cluster, leader_of(cluster), member, member.id,
           &HM_MSG(request_shown_token, {frame, sizeof frame}, use->request_enroll.addr));
}

static struct hm_node_key make_token(struct cluster *cluster, size_t on, uint16_t number,
                                     uint32_t uses)
{
    struct hm_token text = token_of(number);
    struct hm_node_key token;
    hm_token_sign_keys(&text, token.public_key, token.secret);
    token.id = hm_key_id_of_public(token.public_key);
    tell(cluster, on,
         &HM_MSG(token_change, .token = hm_state_token_id(public_of(&token)),
                 .public_key = public_of(&token), .uses = uses, .lasts_ms = 3600000,
                 .timeout_ms = 1000));
    await_reply(cluster);
    return token;
}

static struct hm_letter letter_for(struct hm_id key, uint8_t kind, const struct hm_node_key *signer,
                                   struct hm_arena *arena)
{
    struct hm_letter letter = {.kind = kind, .key = key};
    hm_letter_sign(signer, &letter, arena);
    return letter;
}

/* True: the key has a permit afterwards. */
static bool letter_counts(struct cluster *cluster, struct voice from, const char *name,
                          struct hm_letter letter)
{
    struct hm_message join = join_of(cluster, from, name, &host_role);
    say_both(cluster, leader_of(cluster), from, &join, &HM_MSG(signed_letter, letter));
    run_for(cluster, 100);
    return is_permitted(cluster, from.key, NULL) || is_permitted(cluster, letter.key, NULL);
}

static bool token_counts(struct cluster *cluster, struct voice from, const char *name,
                         const struct hm_node_key *token)
{
    HM_LOCAL(hm_arena, arena);
    return letter_counts(cluster, from, name, letter_for(from.key, HM_LETTER_JOINS, token, &arena));
}

static uint64_t entries(const struct cluster *cluster)
{
    return hm_raft_last_index(cluster->nodes[leader_of(cluster)]->control.raft);
}

/* As the leader does when it has reached a joiner. */
static void commit_join(struct cluster *cluster, struct hm_member member)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, &HM_MSG(request_join, member));
    assert_int_equal(hm_proposals_propose(cluster->nodes[leader_of(cluster)], &member.id, 0,
                                          hm_buf_view(&body), &(struct hm_pending){0}),
                     HM_OK);
    run_for(cluster, 200);
}

/* ---- letters and tokens ---- */

TEST(test_forged_letters_let_nobody_in)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, 0, 1, 10);
    struct hm_node_key own = new_key(1);
    struct voice outside = stranger(1);
    struct hm_letter bad[] = {
        letter_for(outside.key, HM_LETTER_JOINS, &own, &arena),
        letter_for(outside.key, HM_LETTER_JOINS, &own, &arena),
        letter_for(stranger(2).key, HM_LETTER_JOINS, &token, &arena), /* one that he has seen */
        letter_for(stranger(2).key, HM_LETTER_JOINS, &token, &arena),
        letter_for(outside.key, HM_LETTER_NGINX, key_of(&cluster, HOST), &arena),
        letter_for(outside.key, HM_LETTER_CONTROL, &token, &arena)};
    bad[1].signer = public_of(&token);
    bad[3].key = outside.key;
    uint64_t before = entries(&cluster);
    HM_EACH(bad, HM_COUNT(bad), letter) {
        assert_false(letter_counts(&cluster, outside, "new", *letter));
    }
    struct voice host = voice_of(&cluster, HOST);
    submit(&cluster, leader_of(&cluster), host, host.id,
           &HM_MSG(request_admit, bad[1], join_of(&cluster, outside, "new", &control).join.member));
    assert_int_equal(entries(&cluster), before);
    assert_true(token_counts(&cluster, outside, "new", &token));
    finish(&cluster);
}

/* Members submit these requests for machines that have shown a token, and can read its public key.
 */
TEST(test_a_forged_use_of_a_token_lets_nobody_in)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, 0, 1, 10);
    struct voice host = voice_of(&cluster, HOST);
    struct voice outside = stranger(1);
    uint64_t before = entries(&cluster);
    struct hm_message use =
        HM_MSG(request_enroll, public_of(&token), hm_enroll_machine_of(outside.key),
               hm_name_of("new"), outside.addr, .control = true);
    submit(&cluster, leader_of(&cluster), host, host.id, &use);
    submit(&cluster, !leader_of(&cluster), host, host.id, &use);
    submit(&cluster, leader_of(&cluster), host, host.id, &HM_MSG(request_shown_token));
    show_token(&cluster, host, 2, &use);
    run_for(&cluster, 100);
    assert_int_equal(entries(&cluster), before);
    show_token(&cluster, host, 1, &use);
    run_for(&cluster, 100);
    assert_int_equal(entries(&cluster), before + 1);
    assert_false(letter_counts(
        &cluster, outside, "new",
        (struct hm_letter){.kind = HM_LETTER_JOINS, outside.key, .signer = public_of(&token)}));
    finish(&cluster);
}

/* The intruder's host lets in as many as the test has room for, and some of these let others in. */
static void let_family_in(struct cluster *cluster)
{
    static struct hm_node_key tokens[NODES_MAX];
    for (size_t maker = HOST; cluster->count < OUTSIDE;) {
        char name[8];
        snprintf(name, sizeof name, "s%zu", cluster->count);
        tokens[cluster->count] = make_token(cluster, maker, (uint16_t)cluster->count, 1);
        cluster->token = &tokens[cluster->count];
        size_t number = start(cluster, name, &host_module, false);
        run_for(cluster, 1000);
        assert_non_null(member_with(cluster, id_of(cluster, number)));
        maker = number % 2 ? HOST : number;
    }
}

static const struct hm_peer *chosen;

static size_t chosen_observers(void *, const struct hm_id *, bool (*)(void *, const struct hm_id *),
                               void *, struct hm_peer *out, size_t)
{
    memcpy(out, chosen, 8 * sizeof *out);
    return 8;
}

TEST(test_the_nodes_that_a_host_lets_in_remove_only_the_dead)
{
    struct cluster cluster;
    begin(&cluster);
    let_family_in(&cluster);
    struct hm_failure_decision *decision = &cluster.nodes[leader_of(&cluster)]->failures->decision;
    static struct hm_peer family[8];
    for (size_t i = 0; i < HM_COUNT(family); i++) {
        size_t number = i ? OUTSIDE - i : HOST;
        family[i] = (struct hm_peer){id_of(&cluster, number), addr_of(number)};
    }
    /* He can choose ids that observe his victim. */
    chosen = family;
    decision->config.observers = chosen_observers;
    const struct hm_member victim = *member_with(&cluster, id_of(&cluster, OTHER));
    for (int round = 0; round < 2000; round++) {
        HM_EACH(family, HM_COUNT(family), one) {
            say(&cluster, leader_of(&cluster),
                (struct voice){one->id, hm_key_id_in(&one->id), one->addr},
                &HM_MSG(report, .target = victim.id, .gone = true,
                        .incarnation = cluster.nodes[OTHER]->incarnation,
                        .joined = hm_failures_mark_of(victim.joined, &victim.addr)));
        }
        run_for(&cluster, 5);
    }
    assert_int_equal(member_with(&cluster, victim.id)->joined, victim.joined);
    cluster.dead[OTHER] = true;
    run_for(&cluster, 4000);
    assert_null(member_with(&cluster, victim.id));
    finish(&cluster);
}

TEST(test_the_token_of_a_host_makes_no_control_node)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, HOST, 1, 1);
    struct voice outside = stranger(1);
    struct hm_message join = join_of(&cluster, outside, "new", &control);
    say_both(&cluster, leader_of(&cluster), outside, &join,
             &HM_MSG(signed_letter,
                     letter_for(outside.key, HM_LETTER_JOINS_WITH_NGINX, &token, &arena)));
    run_for(&cluster, 100);
    assert_true(is_permitted(&cluster, outside.key, "host"));
    assert_false(is_permitted(&cluster, outside.key, "control"));
    assert_false(is_permitted(&cluster, outside.key, "nginx"));
    assert_false(token_counts(&cluster, stranger(2), "newer", &token));
    finish(&cluster);
}

TEST(test_the_cluster_key_alone_writes_nothing_into_the_log)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice outside = stranger(1);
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
    struct cluster cluster;
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    struct hm_node_key its_token = make_token(&cluster, HOST, 1, 10);
    struct hm_node_key good_token = make_token(&cluster, 0, 2, 10);
    struct voice revoked = voice_of(&cluster, HOST);
    revoke_node(&cluster, HOST);
    uint64_t before = entries(&cluster);
    for (uint8_t round = 0; round < 2; round++, revoked.id.bytes[0]++) {
        /* With its key, which the node itself tries all the time; also under another id. */
        struct hm_message join = join_of(&cluster, revoked, "h9", &host_role);
        say(&cluster, leader, revoked, &join);
        submit(&cluster, leader, revoked, revoked.id, &HM_MSG(request_join, join.join.member));
        /* With a token. */
        assert_false(token_counts(&cluster, revoked, "h9", &good_token));
        /* With the help of another member. */
        struct voice helper = voice_of(&cluster, OTHER);
        join.join.hops = 1;
        say(&cluster, leader, helper, &join);
        submit(&cluster, leader, helper, revoked.id, &HM_MSG(request_join, join.join.member));
        submit(&cluster, leader, helper, helper.id, &HM_MSG(request_join, join.join.member));
        submit(&cluster, leader, helper, helper.id,
               &HM_MSG(request_revoke, hm_name_of("h1"), true));
    }
    /* With a new key: by a token that it had made, or with the cluster key alone. */
    assert_false(token_counts(&cluster, stranger(1), "h1", &its_token));
    run_for(&cluster, 10000);
    assert_int_equal(entries(&cluster), before);
    assert_int_equal(members(&cluster, leader), 6);
    command(&cluster, HM_KEYS_ALLOW, "h9", "host");
    expect_answer(&cluster, HM_NOT_FOUND, "h9");
    finish(&cluster);
}

/* ---- in the place of a machine that waits ---- */

static void ask_as(struct cluster *cluster, struct voice who, const char *name)
{
    struct hm_message join = join_of(cluster, who, name, &control);
    say(cluster, leader_of(cluster), who, &join);
}

TEST(test_nobody_waits_under_the_id_of_another)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice honest = stranger(1);
    struct voice intruder = {honest.id, stranger(2).key, honest.addr};
    ask_as(&cluster, intruder, "c4");
    ask_as(&cluster, honest, "c4");
    ask_as(&cluster, intruder, "c4");
    command(&cluster, HM_KEYS_ALLOW, "c4", "control");
    expect_answer(&cluster, HM_OK, "");
    assert_false(is_permitted(&cluster, intruder.key, NULL));
    assert_true(is_permitted(&cluster, honest.key, "control"));
    finish(&cluster);
}

TEST(test_an_id_is_nobody_s_name)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_id silent = stranger(1).id;
    ask_as(&cluster, stranger(2), HM_ID_TEXT(&silent));
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&silent), "control");
    expect_answer(&cluster, HM_NOT_FOUND, "");
    finish(&cluster);
}

TEST(test_a_use_that_a_revoked_host_has_reserved_ends)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, 0, 1, 2);
    struct voice host = voice_of(&cluster, HOST), first = stranger(1), spare = stranger(2);
    assert_true(token_counts(&cluster, first, "h8", &token));
    show_token(&cluster, host, 1,
               &HM_MSG(request_enroll, .public_key = public_of(&token),
                       .machine = hm_enroll_machine_of(spare.key), .name = hm_name_of("h9")));
    run_for(&cluster, 100);
    command(&cluster, HM_KEYS_REVOKE, "h8", NULL);
    expect_answer(&cluster, HM_OK, "");
    assert_false(token_counts(&cluster, spare, "h9", &token));
    finish(&cluster);
}

TEST(test_a_host_reserves_no_role_control_in_a_token)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, 0, 1, 2);
    struct voice host = voice_of(&cluster, HOST), spare = stranger(2);
    struct hm_message use =
        HM_MSG(request_enroll, public_of(&token), hm_enroll_machine_of(spare.key),
               cluster.configs[1].name, addr_of(1), .control = true);
    show_token(&cluster, host, 1, &use);
    run_for(&cluster, 100);
    assert_true(token_counts(&cluster, stranger(1), "h8", &token));
    struct hm_message join = join_of(&cluster, spare, "h9", &control);
    say_both(&cluster, leader_of(&cluster), spare, &join,
             &HM_MSG(signed_letter, letter_for(spare.key, HM_LETTER_JOINS, &token, &arena)));
    run_for(&cluster, 100);
    assert_false(is_permitted(&cluster, spare.key, "control"));
    finish(&cluster);
}

/* The machine was told to become a control node, but its file has role host alone. It has a new
 * key, or is a member already. */
TEST(test_a_token_gives_no_role_control_after_a_host_that_had_reserved_it)
{
    for (int is_member = 0; is_member < 2; is_member++) {
        HM_LOCAL(hm_arena, arena);
        struct cluster cluster;
        begin(&cluster);
        struct hm_node_key token = make_token(&cluster, 0, 1, 2);
        struct voice asked = voice_of(&cluster, !leader_of(&cluster)), spare = stranger(2);
        struct voice host = is_member ? voice_of(&cluster, HOST) : stranger(1);
        /* With the name of a control node that one does not count, so a third is wanted. */
        show_token(&cluster, asked, 1,
                   &HM_MSG(request_enroll, public_of(&token), hm_enroll_machine_of(host.key),
                           cluster.configs[1].name, addr_of(1), .control = true));
        run_for(&cluster, 100);
        assert_true(is_member || token_counts(&cluster, host, "h8", &token));
        struct hm_message join = join_of(&cluster, spare, "h9", &control);
        say_both(&cluster, leader_of(&cluster), spare, &join,
                 &HM_MSG(signed_letter, letter_for(spare.key, HM_LETTER_JOINS, &token, &arena)));
        run_for(&cluster, 100);
        assert_false(is_permitted(&cluster, spare.key, "control"));
        finish(&cluster);
    }
}

TEST(test_no_key_joins_under_the_id_of_another_key)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, HOST, 1, 10);
    struct voice attacker = {stranger(1).id, stranger(2).key, addr_of(OUTSIDE)};
    assert_false(token_counts(&cluster, attacker, "c4", &token));
    assert_true(token_counts(&cluster, stranger(2), "c4", &token));
    finish(&cluster);
}

/* The intruder lets keys in that stay away: more than `revoke` names. */
TEST(test_all_keys_that_a_revoked_host_has_let_in_are_listed)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, HOST, 1, 20);
    for (uint16_t i = 1; i <= 10; i++) {
        assert_true(token_counts(&cluster, stranger(i), "sleeper", &token));
    }
    /* `revoke` would take this name for the id that it advises. */
    struct hm_id key = stranger(1).key;
    assert_false(token_counts(&cluster, stranger(11), HM_ID_TEXT(&key), &token));
    revoke_node(&cluster, HOST);
    for (uint16_t i = 1; i <= 10; i++) {
        HM_LOCAL(hm_buf, line);
        key = stranger(i).key;
        hm_buf_printf(&line, "hivemind revoke %s\n", HM_ID_TEXT(&key));
        command(&cluster, HM_KEYS_LIST, "", NULL);
        await_reply(&cluster);
        assert_non_null(memmem(cluster.reply.data, cluster.reply.size, line.data, line.size));
    }
    finish(&cluster);
}

/* The intruder's key is let in under the name of a machine with nginx, and joins under another. */
TEST(test_revoke_takes_no_nginx_of_another_machine)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key token = make_token(&cluster, 0, 1, 10);
    struct voice intruder = stranger(3);
    assert_true(token_counts(&cluster, stranger(1), "web", &token));
    assert_true(token_counts(&cluster, stranger(2), "web-nginx", &token));
    assert_true(token_counts(&cluster, intruder, "web", &token));
    struct hm_id key = stranger(1).key;
    struct hm_message join = join_of(&cluster, intruder, HM_ID_TEXT(&key), &host_role);
    commit_join(&cluster, join.join.member);
    assert_null(member_with(&cluster, intruder.id));
    join.join.member.name = hm_name_of("evil");
    commit_join(&cluster, join.join.member);
    command(&cluster, HM_KEYS_REVOKE, "evil", NULL);
    expect_answer(&cluster, HM_OK, "");
    assert_false(is_permitted(&cluster, intruder.key, NULL));
    assert_true(is_permitted(&cluster, stranger(2).key, NULL));
    finish(&cluster);
}

TEST(test_nobody_crowds_a_waiting_machine_out)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice honest = stranger(1);
    struct voice intruder = stranger(2);
    ask_as(&cluster, honest, "c4");
    for (uint16_t i = 0; i < 300; i++) {
        ask_as(&cluster, stranger(100 + i), "filler");
    }
    ask_as(&cluster, intruder, "c4");
    ask_as(&cluster, (struct voice){honest.id, intruder.key, intruder.addr}, "c5");
    command(&cluster, HM_KEYS_ALLOW, "c4", "control");
    expect_answer(&cluster, HM_CONFLICT, "`node_key`");
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&honest.id), "control");
    expect_answer(&cluster, HM_CONFLICT, "`node_key`");
    ask_as(&cluster, honest, "c4");
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&honest.id), "control");
    expect_answer(&cluster, HM_OK, "");
    assert_false(is_permitted(&cluster, intruder.key, NULL));
    assert_true(is_permitted(&cluster, honest.key, "control"));
    finish(&cluster);
}

/* He takes the name of the machine, and as further names the words by which `allow` finds it. */
TEST(test_no_name_hides_a_whole_id_or_key)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice honest = stranger(1);
    ask_as(&cluster, honest, "c4");
    ask_as(&cluster, stranger(2), HM_ID_TEXT(&honest.id));
    ask_as(&cluster, stranger(3), HM_ID_TEXT(&honest.key));
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&honest.id), "control");
    expect_answer(&cluster, HM_OK, "");
    assert_true(is_permitted(&cluster, honest.key, "control"));
    assert_false(is_permitted(&cluster, stranger(2).key, NULL));
    finish(&cluster);
}

static void crowd(struct cluster *cluster)
{
    for (uint16_t i = 0; i < 300; i++) {
        ask_as(cluster, stranger(100 + i), "filler");
    }
}

TEST(test_a_key_is_allowed_however_many_wait)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice honest = stranger(1);
    struct voice intruder = {honest.id, stranger(2).key, honest.addr};
    ask_as(&cluster, honest, "c4");
    crowd(&cluster);
    command(&cluster, HM_KEYS_ALLOW, "c4", "control");
    expect_answer(&cluster, HM_CONFLICT, "`node_key`");
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&honest.key), "control");
    expect_answer(&cluster, HM_CONFLICT, "again");
    ask_as(&cluster, honest, "c4");
    crowd(&cluster);
    ask_as(&cluster, intruder, HM_ID_TEXT(&honest.key));
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&honest.key), "control");
    expect_answer(&cluster, HM_OK, "");
    assert_true(is_permitted(&cluster, honest.key, "control"));
    assert_false(is_permitted(&cluster, intruder.key, NULL));
    finish(&cluster);
}

TEST(test_a_member_gets_a_role_however_many_wait)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice host = voice_of(&cluster, HOST);
    crowd(&cluster);
    command(&cluster, HM_KEYS_ALLOW, HM_ID_TEXT(&host.key), "store");
    expect_answer(&cluster, HM_OK, "");
    assert_true(is_permitted(&cluster, host.key, "store"));
    finish(&cluster);
}

/* The number that the leader has sent last to test an address. */
static uint64_t last_reach_call(const struct cluster *cluster)
{
    HM_LOCAL(hm_arena, arena);
    uint64_t call = 0;
    HM_EACH(cluster->packets, cluster->packet_count, packet) {
        struct hm_reader in = hm_reader_of(packet->bytes);
        struct hm_message message;
        if (hm_envelope_get(&in, &(struct hm_peer){0}) &&
            hm_message_decode(&in, &arena, &message) == HM_OK &&
            message.kind == HM_MSG_reach_stream) {
            call = message.reach_stream.call;
        }
    }
    assert_true(call);
    return call;
}

/* The intruder asks under an id that is made of the next machine's key, with a letter that the
 * leader takes and the log then refuses. He lets himself be reached when that machine has its
 * permit. */
TEST(test_no_join_counts_by_the_permit_of_another_key)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    struct hm_node_key his = make_token(&cluster, HOST, 1, 1), ours = make_token(&cluster, 0, 2, 1);
    struct voice next = stranger(1), ghost = stranger(2);
    size_t leader = leader_of(&cluster);
    ghost.id = next.id;
    ghost.id.bytes[0]++;
    ghost.addr.port++;
    const struct voice both[] = {stranger(3), ghost};
    HM_EACH(both, HM_COUNT(both), one) { /* the first uses the token up */
        struct hm_message join = join_of(&cluster, *one, "ghost", &host_role);
        join.join.cluster = 0; /* no other member tests a newcomer */
        say_both(&cluster, leader, *one, &join,
                 &HM_MSG(signed_letter, letter_for(one->key, HM_LETTER_JOINS, &his, &arena)));
    }
    uint64_t call = last_reach_call(&cluster);
    assert_true(token_counts(&cluster, next, "next", &ours));
    say(&cluster, leader, ghost, &HM_MSG(reached, .call = call));
    say(&cluster, leader, ghost, &HM_MSG(reached, .call = call, .stream = true));
    run_for(&cluster, 500);
    assert_null(member_with(&cluster, ghost.id));
    finish(&cluster);
}
