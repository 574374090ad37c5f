/* Tests TSIG keys and the secret that encrypts them, on one dns node. Other nodes are simulated. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/wire/tsig.h"
#include "modules/dns/keystore/sealed_keys.h"
#include "tests/unit/crypto/vectors.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <sodium.h>
#include <string.h>

#define SECRET "0123456789abcdef0123456789abcdef"

static void put_member(struct running *running, uint8_t id, const char *role)
{
    struct hm_label role_list[] = {{.name = hm_name_of(role)}};
    struct hm_member member = {.id = {{id}}, .roles = role_list, .roles_count = 1};
    member.name = hm_name_of(role);
    member.name.text[0] = (char)('a' + id);
    member.addr = (struct hm_addr){4, {10, 0, 0, id}, 9610};
    hm_members_put(&running->ctx.view.members, &member);
}

static void start_node(struct running *running)
{
    set_catalog();
    start(running, free_port(), "zones: [{name: corp.internal}]\n");
    complete(running);
    commit(running); /* the zone */
    running->ctx.id = (struct hm_id){{1}};
    put_member(running, 1, "dns");
    put_member(running, 2, "control");
    put_member(running, 3, "dns");
}

static void send_key_request(struct running *running, enum hm_dns_key_action action,
                             const char *name)
{
    struct hm_buf body = {0};
    struct hm_dns_key_request request = {.action = (uint8_t)action, .name = hm_bytes_of_text(name)};
    request.secret = hm_bytes_of_text(action == HM_DNS_KEY_ADD ? SECRET : "");
    hm_dns_key_request_write(&request, &body);
    send_role_request(running, HM_DNS_REQUEST_KEY, &body);
}

static void expect_answer(struct running *running, const char *text)
{
    hm_put_u8(&running->ctx.answer, 0);
    if (!strstr((const char *)running->ctx.answer.data, text)) {
        fail_msg("no %s in %s", text, (const char *)running->ctx.answer.data);
    }
}

static bool holds(struct hm_bytes bytes, const char *text)
{
    return memmem(bytes.data, bytes.size, text, strlen(text)) != NULL;
}

/* First the secret's fingerprint is committed, and then the key, encrypted with the secret. */
TEST(test_the_secret_is_committed_before_the_first_key)
{
    struct running running = {0};
    start_node(&running);
    assert_int_equal(running.ctx.saved_file.size, 0); /* no secret exists until a key is needed */
    send_key_request(&running, HM_DNS_KEY_ADD, "ns2");
    assert_int_equal(running.ctx.saved_file.size, 32);
    commit(&running);
    commit(&running);
    expect_answer(&running, "status=0");
    const struct hm_record *record = find(&running, HM_DNS_SCOPE_KEYS, "tsig ns2");
    assert_non_null(record);
    assert_false(holds(record->value, "0123"));
    send_key_request(&running, HM_DNS_KEY_SHOW, "ns2");
    assert_true(holds(hm_buf_view(&running.ctx.body), SECRET));
    /* A peer cannot obtain the key this way, because its dns role may come from a forged event. */
    HM_LOCAL(hm_buf, show);
    hm_dns_key_request_write(
        &(struct hm_dns_key_request){.action = HM_DNS_KEY_SHOW, .name = hm_bytes_of_text("ns2")},
        &show);
    hm_buf_clear(&running.ctx.body);
    hm_module.role_request(&running.ctx, &(struct hm_role_request){.from = {{3}},
                                                                   .role = "dns",
                                                                   .number = HM_DNS_REQUEST_KEY,
                                                                   .body = hm_buf_view(&show),
                                                                   .token = TOKEN});
    assert_false(holds(hm_buf_view(&running.ctx.body), SECRET));
    send_key_request(&running, HM_DNS_KEY_LIST, "");
    assert_true(holds(hm_buf_view(&running.ctx.body), "ns2"));
    assert_false(holds(hm_buf_view(&running.ctx.body), "0123"));
    send_key_request(&running, HM_DNS_KEY_ADD, "ns2");
    expect_answer(&running, "key ns2 already exists");

    /* A key record that is copied to a different name is not a valid key. */
    struct hm_bytes copy = hm_bytes_copy(record->value);
    put_record(&running, HM_DNS_SCOPE_KEYS, "tsig ns3", copy);
    hm_bytes_free(copy);
    send_key_request(&running, HM_DNS_KEY_SHOW, "ns3");
    assert_false(holds(hm_buf_view(&running.ctx.body), SECRET));
    expect_fact(&running, "dns.keys=readable");
    stop(&running);
}

/* Replies with `secret` to the request that the node sent to a peer. */
static void reply_with_secret(struct running *running, const uint8_t secret[32])
{
    uint8_t sealed[32 + crypto_box_SEALBYTES];
    assert_int_equal(running->ctx.requested.size, crypto_box_PUBLICKEYBYTES);
    assert_int_equal(running->ctx.request_target.bytes[0], 3);
    assert_int_equal(crypto_box_seal(sealed, secret, 32, running->ctx.requested.data), 0);
    hm_module.role_reply(&running->ctx, running->ctx.request_count,
                         &(struct hm_reply){.status = HM_OK, .body = {sealed, sizeof sealed}});
}

TEST(test_key_encryption_matches_the_specification_vectors)
{
    struct running running = {0};
    uint8_t plain[HM_DNS_KEY_BYTES_MAX];
    const struct hm_module_record record = {.key = hm_bytes_of_text("tsig ns2"),
                                            .value = read_vector("dns_record")};
    start_node(&running);
    put_record(&running, HM_DNS_SCOPE_KEYS, "secret", read_vector("dns_fingerprint"));
    hm_module.tick(&running.ctx, running.ctx.now);
    reply_with_secret(&running, read_vector("role_secret").data);
    expect_vector("payload", plain,
                  hm_dns_keys_open(hm_module_state(&running.ctx), &record, plain));
    stop(&running);
}

/* Another node's secret is committed first. This node fetches that secret and discards its own. */
TEST(test_the_first_committed_secret_wins)
{
    struct running running = {0};
    [[gnu::nonstring]] uint8_t other[32] = "another node's secret, of 32 byt";
    uint8_t hash[32];
    start_node(&running);
    send_key_request(&running, HM_DNS_KEY_ADD, "ns2");
    crypto_generichash(hash, sizeof hash, other, sizeof other, NULL, 0);
    put_record(&running, HM_DNS_SCOPE_KEYS, "secret", (struct hm_bytes){hash, sizeof hash});
    assert_int_equal(decide(&running), HM_CONFLICT);
    assert_int_equal(running.ctx.request_count, 1);
    other[0] ^= 1;
    reply_with_secret(&running, other); /* not the committed secret */
    assert_memory_not_equal(running.ctx.saved_file.data, other, sizeof other);
    running.ctx.now += 2000; /* the next round */
    hm_module.tick(&running.ctx, running.ctx.now);
    assert_int_equal(running.ctx.request_count, 2);
    other[0] ^= 1;
    reply_with_secret(&running, other);
    assert_memory_equal(running.ctx.saved_file.data, other, sizeof other);
    commit(&running); /* commits the pending key */
    expect_answer(&running, "status=0");
    stop(&running);
}

/* The peer replies to four rounds of secret requests with `status`. Returns true if the node
 * decides to replace the secret. */
static bool is_replaced(struct running *running, enum hm_status status)
{
    for (int i = 0; i < 4 && running->ctx.write.size == 0; i++) {
        hm_module.role_reply(&running->ctx, running->ctx.request_count,
                             &(struct hm_reply){.status = status});
        hm_module.tick(&running->ctx, running->ctx.now);
        running->ctx.now += 2000;
        hm_module.tick(&running->ctx, running->ctx.now);
    }
    return running->ctx.write.size > 0;
}

/* A node that is busy, or does not know the requester yet, may still have the secret. The secret
 * is replaced only if all nodes report that they lack it. */
TEST(test_a_secret_is_replaced_only_if_every_node_lacks_it)
{
    struct running running = {0};
    start_node(&running);
    send_key_request(&running, HM_DNS_KEY_ADD, "ns2");
    put_record(&running, HM_DNS_SCOPE_KEYS, "secret", hm_bytes_of_text("of another secret"));
    assert_int_equal(decide(&running), HM_CONFLICT);
    assert_false(is_replaced(&running, HM_TIMEOUT));
    assert_false(is_replaced(&running, HM_DENIED));
    assert_true(is_replaced(&running, HM_NOT_FOUND));
    stop(&running);
}

static void request_secret(struct running *running, uint8_t from, const uint8_t *lock)
{
    struct hm_role_request question = {
        .from = {{from}}, .role = "dns", .number = HM_DNS_REQUEST_SECRET};
    question.body = (struct hm_bytes){lock, crypto_box_PUBLICKEYBYTES};
    question.token = TOKEN;
    hm_module.role_request(&running->ctx, &question);
}

/* Only members with role dns get the secret. */
TEST(test_only_dns_members_receive_the_secret)
{
    struct running running = {0};
    uint8_t lock[crypto_box_PUBLICKEYBYTES];
    uint8_t key[crypto_box_SECRETKEYBYTES];
    uint8_t secret[32];
    crypto_box_keypair(lock, key);
    start_node(&running);
    request_secret(&running, 3, lock);
    assert_int_equal(running.ctx.body.size, 0); /* no secret exists yet */
    send_key_request(&running, HM_DNS_KEY_ADD, "ns2");
    commit(&running);
    static const uint8_t others[] = {0, 2, 9}; /* a command, a control node, a non-member */
    for (size_t i = 0; i < sizeof others; i++) {
        request_secret(&running, others[i], lock);
        expect_answer(&running, "only nodes with role dns");
        assert_int_equal(running.ctx.body.size, 0);
    }
    request_secret(&running, 3, lock);
    assert_int_equal(
        crypto_box_seal_open(secret, running.ctx.body.data, running.ctx.body.size, lock, key), 0);
    assert_memory_equal(secret, running.ctx.saved_file.data, sizeof secret);
    stop(&running);
}
