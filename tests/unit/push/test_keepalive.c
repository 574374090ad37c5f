/* Tests which keepalives a lease holder accepts from lite clients. */
#include "core/crypto/node_key.h"
#include "core/push/lite_leases.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define LITE 9u /* the lite client's node number; the lease holder is 0 */

static enum hm_status say_at(struct hm_lite_leases *leases, hm_ms now,
                             const struct hm_keepalive *alive)
{
    struct hm_peer lite = net_peer(LITE);
    return hm_lite_leases_input(leases, now, &lite,
                                &(struct hm_message){.kind = HM_MSG_keepalive, .keepalive = *alive},
                                NULL);
}

/* Returns the version in `context`. If `context` is NULL, no host has a known version. */
static struct hm_version version_of(void *context, const struct hm_id *id)
{
    (void)id;
    return context ? *(const struct hm_version *)context : (struct hm_version){0};
}

static enum hm_status say(struct hm_lite_leases *leases, const struct hm_keepalive *alive)
{
    return say_at(leases, 1, alive);
}

/* Returns the challenge in the lease holder's latest reply. */
static uint64_t challenge_of(struct hm_lite_leases *leases)
{
    struct hm_effect effect;
    uint64_t challenge = 0;
    while (hm_outbox_pop(&leases->outbox, &effect)) {
        struct hm_arena arena = {0};
        struct hm_message message;
        if (effect.kind == HM_EFFECT_SEND) {
            assert_int_equal(
                hm_message_decode_only(effect.message, HM_MSG_keepalive_reply, &arena, &message),
                HM_OK);
            challenge = message.keepalive_reply.challenge;
        }
        hm_arena_fini(&arena);
    }
    return challenge;
}

TEST(test_invalid_keepalives_are_rejected)
{
    struct hm_lite_leases leases;
    struct hm_peer self = net_peer(0);
    struct hm_buf bytes = {0};
    struct hm_domain vhost = {.name = hm_bytes_of_text("Upper.case")};
    struct hm_service web = {.name = hm_name_of("web"), .port = 80, .weight = 1};
    struct hm_address everybody = {.addr = {4, {224, 0, 0, 1}, 0}};
    struct hm_message config = {.kind = HM_MSG_host_config,
                                .host_config = {.services = &web, .services_count = 1}};
    hm_message_encode(&bytes, &config);
    struct hm_keepalive valid = {.call = 1,
                                 .name = hm_name_of("a"),
                                 .version = {1, 2},
                                 .lease_ms = 3000,
                                 .config = hm_buf_view(&bytes)};
    struct hm_keepalive bad[] = {valid, valid, valid, valid, valid, valid};
    bad[0].name = hm_name_of("a.b");
    bad[1].version.seq = 3;
    bad[2].lease_ms = 10;
    bad[3].lease_ms = UINT32_MAX;
    bad[4].config = hm_bytes_of_text("nothing");
    bad[5].version.boot = 0;
    hm_lite_leases_init(&leases, &self.id, 1, version_of, NULL);
    assert_int_equal(say(&leases, &valid), HM_NOT_LEADER); /* no lease holder candidates yet */
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    /* A replayed keepalive cannot revive a client, because it lacks the lease holder's
     * challenge. */
    assert_int_equal(say(&leases, &valid), HM_REPLAYED);
    assert_int_equal(leases.count, 0);
    valid.challenge = challenge_of(&leases);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(say(&leases, &bad[i]), HM_BAD_ARGUMENT);
    }
    web.vhosts = &vhost;
    web.vhosts_count = 1;
    hm_buf_clear(&bytes);
    hm_message_encode(&bytes, &config);
    valid.config = hm_buf_view(&bytes);
    assert_int_equal(say(&leases, &valid), HM_BAD_ARGUMENT);
    vhost.name = hm_bytes_of_text("lower.case");
    web.port = 0;
    hm_buf_clear(&bytes);
    hm_message_encode(&bytes, &config);
    valid.config = hm_buf_view(&bytes);
    assert_int_equal(say(&leases, &valid), HM_BAD_ARGUMENT);
    web.port = 80;
    config.host_config.addresses = &everybody;
    config.host_config.addresses_count = 1;
    hm_buf_clear(&bytes);
    hm_message_encode(&bytes, &config);
    valid.config = hm_buf_view(&bytes);
    assert_int_equal(say(&leases, &valid), HM_BAD_ARGUMENT);
    config.host_config.addresses_count = 0;
    hm_buf_clear(&bytes);
    hm_message_encode(&bytes, &config);
    valid.config = hm_buf_view(&bytes);
    valid.cluster = 99;
    assert_int_equal(say(&leases, &valid), HM_WRONG_CLUSTER);
    valid.cluster = 0;
    assert_int_equal(say(&leases, &valid), HM_OK);
    assert_int_equal(say(&leases, &valid), HM_OK); /* a repeat is accepted only if identical */
    web.port = 81;
    hm_buf_clear(&bytes);
    hm_message_encode(&bytes, &config);
    valid.config = hm_buf_view(&bytes);
    assert_int_equal(say(&leases, &valid), HM_STALE);
    valid.version.seq = 1000;
    assert_int_equal(say(&leases, &valid), HM_OK);
    valid.version.seq = 2;
    assert_int_equal(say(&leases, &valid), HM_STALE);
    assert_int_equal(leases.count, 1);
    hm_lite_leases_fini(&leases);
    hm_buf_fini(&bytes);
}

/* Keepalives may be duplicated or delayed. They must neither extend a dead client's lease nor
 * revive a forgotten client. */
TEST(test_a_repeated_keepalive_does_not_extend_a_lease)
{
    struct hm_lite_leases leases;
    struct hm_peer self = net_peer(0);
    struct hm_peer lite = net_peer(LITE);
    struct hm_buf bytes = {0};
    struct hm_message config = {.kind = HM_MSG_host_config};
    hm_message_encode(&bytes, &config);
    struct hm_keepalive first = {.call = 1,
                                 .name = hm_name_of("a"),
                                 .version = {1, 2},
                                 .lease_ms = 3000,
                                 .config = hm_buf_view(&bytes)};
    hm_lite_leases_init(&leases, &self.id, 1, version_of, NULL);
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    assert_int_equal(say_at(&leases, 1, &first), HM_REPLAYED);
    first.challenge = challenge_of(&leases);
    assert_int_equal(say_at(&leases, 1, &first), HM_OK);
    struct hm_keepalive last = first;
    last.call = 2;
    assert_int_equal(say_at(&leases, 1000, &last), HM_OK);
    assert_int_equal(say_at(&leases, 1400, &last), HM_OK);     /* a retry after a lost reply */
    assert_int_equal(say_at(&leases, 3900, &first), HM_STALE); /* reordered */
    hm_lite_leases_tick(&leases, 3999);
    assert_int_equal(leases.entries[0].lease->version.seq, 2);
    hm_lite_leases_tick(&leases, 4000);
    assert_int_equal(leases.entries[0].lease->version.seq, 3);
    hm_lite_leases_submitted(&leases, 4010, &lite.id, &(struct hm_version){1, 3}, HM_OK,
                             (struct hm_bytes){0});
    assert_int_equal(leases.count, 0);
    assert_int_equal(say_at(&leases, 4020, &last), HM_REPLAYED);
    assert_int_equal(leases.count, 0);
    last.challenge = challenge_of(&leases); /* a live client receives the challenge */
    assert_int_equal(say_at(&leases, 4030, &last), HM_OK);
    hm_lite_leases_fini(&leases);
    hm_buf_fini(&bytes);
}

/* An adopted lite client has a full lease period in which to send a keepalive. If the log ends
 * the lease earlier, as the removal brake does for dead clients that it restored, there is no
 * evidence that the client is alive. */
TEST(test_the_log_can_end_a_lease_without_a_keepalive)
{
    struct hm_lite_leases leases;
    struct hm_peer self = net_peer(0);
    struct hm_peer lite = net_peer(LITE);
    struct hm_version version = {1, 2};
    struct hm_host_state state = {.host = lite.id, .version = version};
    struct hm_effect effect;
    hm_lite_leases_init(&leases, &self.id, 7, version_of, NULL);
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    struct hm_lite record = {lite.id, hm_name_of("lamp"), lite.addr, self.id, 60000};
    hm_lite_leases_recorded(&leases, 0, &record, &version);
    hm_lite_leases_adopt(&leases, 0, &state, &version);
    assert_int_equal(leases.lease_count, 1);
    hm_lite_leases_gone(&leases, 1000, &lite.id, false);
    assert_int_equal(leases.lease_count, 0);
    hm_lite_leases_tick(&leases, 61000);
    while (hm_outbox_pop(&leases.outbox, &effect)) {
        assert_int_not_equal(effect.kind, HM_EFFECT_APPLY);
    }
    hm_lite_leases_fini(&leases);
}

/* Returns the address at which a client is served if it sends from `from` and advertises
 * `advertised` (NULL: no address), or "no" if it is rejected. The lease holder is at 10.0.0.1. */
static const char *served_at(const char *from, const char *advertised,
                             char text[HM_ADDR_TEXT_BYTES])
{
    struct hm_lite_leases leases;
    struct hm_address addresses[1] = {0};
    struct hm_buf config = {0};
    struct hm_peer self = {.id = {{1}}};
    struct hm_peer device = {.id = {{2}}};
    struct hm_effect effect;
    struct hm_arena arena = {0};
    assert_true(hm_addr_parse("10.0.0.1", 9610, &self.addr));
    assert_true(hm_addr_parse(from, 4000, &device.addr));
    assert_true(!advertised || hm_addr_parse(advertised, 0, &addresses[0].addr));
    hm_message_encode(&config, &(struct hm_message){.kind = HM_MSG_host_config,
                                                    .host_config = {addresses, advertised != NULL,
                                                                    NULL, 0, NULL, 0}});
    hm_lite_leases_init(&leases, &self.id, 1, version_of, NULL);
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    struct hm_message alive = {.kind = HM_MSG_keepalive,
                               .keepalive = {.call = 1,
                                             .name = hm_name_of("cam"),
                                             .version = {1, 2},
                                             .lease_ms = 3000,
                                             .config = hm_buf_view(&config)}};
    enum hm_status status = hm_lite_leases_input(&leases, 1, &device, &alive, NULL);
    alive.keepalive.challenge = challenge_of(&leases);
    if (status == HM_REPLAYED) {
        status = hm_lite_leases_input(&leases, 2, &device, &alive, NULL);
    }
    snprintf(text, HM_ADDR_TEXT_BYTES, "no");
    while (status == HM_OK && hm_outbox_pop(&leases.outbox, &effect)) {
        struct hm_message push;
        struct hm_message decoded;
        if (hm_message_decode_only(effect.message, HM_MSG_push, &arena, &push) == HM_OK) {
            assert_int_equal(hm_message_decode_only(push.push.state.config, HM_MSG_host_config,
                                                    &arena, &decoded),
                             HM_OK);
            hm_addr_format_ip(&decoded.host_config.addresses[0].addr, text);
        }
    }
    hm_arena_fini(&arena);
    hm_lite_leases_fini(&leases);
    hm_buf_fini(&config);
    return text;
}

TEST(test_a_lite_client_is_served_where_others_reach_it)
{
    char text[HM_ADDR_TEXT_BYTES];
    assert_string_equal(served_at("10.0.0.7", NULL, text), "10.0.0.7");
    assert_string_equal(served_at("10.0.0.7", "10.0.0.8", text), "10.0.0.8");
    assert_string_equal(served_at("10.0.0.7", "127.0.0.1", text), "no");
    assert_string_equal(served_at("10.0.0.7", "169.254.169.254", text), "no");
    assert_string_equal(served_at("127.0.0.1", NULL, text),
                        "10.0.0.1"); /* on the lease holder's machine */
    assert_string_equal(served_at("127.0.0.1", "127.0.0.1", text), "no");
}

/* ---- signatures ---- */

/* A lease holder, and a lite client that the lease holder holds a lease for and whose key is in the
 * log. */
struct signing {
    struct hm_lite_leases leases;
    struct hm_node_key key;
    struct hm_peer from;
    struct hm_buf config;
    struct hm_message alive;
    struct hm_endorsement endorsement;
    struct hm_arena arena;
};

static void sign_next(struct signing *host, const struct hm_node_key *key)
{
    host->alive.keepalive.call++;
    host->endorsement = hm_endorsement_of_keepalive(&host->alive);
    hm_endorsement_sign(key, &host->endorsement, &host->arena);
}

static enum hm_status say_signed(struct signing *host, hm_ms now)
{
    return hm_lite_leases_input(&host->leases, now, &host->from, &host->alive, &host->endorsement);
}

static void start_signing(struct signing *host)
{
    struct hm_peer self = net_peer(0);
    *host = (struct signing){.from.addr = {4, {10, 0, 0, 7}, 4000}};
    hm_node_key_init(&host->key, (const uint8_t[HM_KEY_BYTES]){1});
    host->from.id = hm_lite_id_of(&host->key.id);
    hm_message_encode(&host->config, &(struct hm_message){.kind = HM_MSG_host_config});
    host->alive = HM_MSG(keepalive, .name = hm_name_of("cam"), .version = {1, 2}, .lease_ms = 3000,
                         .config = hm_buf_view(&host->config));
    hm_lite_leases_init(&host->leases, &self.id, 1, version_of, NULL);
    hm_lite_leases_set_candidates(&host->leases, 0, &self, 1);
    assert_int_equal(say_signed(host, 1), HM_REPLAYED);
    host->alive.keepalive.challenge = challenge_of(&host->leases);
    sign_next(host, &host->key);
    assert_int_equal(say_signed(host, 1), HM_OK);
    struct hm_lite lite = host->leases.entries[0].lease->lite;
    hm_lite_leases_recorded(&host->leases, 1, &lite, &host->alive.keepalive.version);
}

static void end_signing(struct signing *host)
{
    hm_lite_leases_fini(&host->leases);
    hm_buf_fini(&host->config);
    hm_arena_fini(&host->arena);
}

/* The forger has the lite client's address, and has recorded all its messages. */
TEST(test_only_the_key_of_a_lite_client_withdraws_it)
{
    struct signing host;
    struct hm_node_key other;
    start_signing(&host);
    hm_node_key_init(&other, (const uint8_t[HM_KEY_BYTES]){2});
    host.alive.keepalive.withdraw = true;
    assert_int_equal(say_signed(&host, 2), HM_DENIED); /* the signature of a different keepalive */
    assert_int_equal(hm_lite_leases_input(&host.leases, 2, &host.from, &host.alive, NULL),
                     HM_DENIED);
    sign_next(&host, &other);
    assert_int_equal(say_signed(&host, 2), HM_DENIED);
    host.endorsement.signer = (struct hm_bytes){host.key.public_key, HM_PUBLIC_KEY_BYTES};
    assert_int_equal(say_signed(&host, 2), HM_DENIED);
    assert_false(host.leases.entries[0].lease->withdrawn);
    sign_next(&host, &host.key);
    assert_int_equal(say_signed(&host, 2), HM_OK);
    assert_true(host.leases.entries[0].lease->withdrawn);
    end_signing(&host);
}

TEST(test_a_lite_client_is_identified_by_its_whole_key)
{
    struct signing host;
    start_signing(&host);
    struct hm_lite owner = host.leases.entries[0].record;
    owner.key.second.bytes[15] ^= 1; /* as if another key had the same ID */
    hm_lite_leases_recorded(&host.leases, 1, &owner, &host.alive.keepalive.version);
    sign_next(&host, &host.key);
    assert_int_equal(say_signed(&host, 2), HM_DENIED);
    end_signing(&host);
}

TEST(test_a_recorded_keepalive_moves_no_lite_client)
{
    struct signing host;
    start_signing(&host);
    host.from.addr.ip[3] = 66;
    assert_int_not_equal(say_signed(&host, 2), HM_OK);
    assert_int_equal(host.leases.entries[0].lease->lite.addr.ip[3], 7);
    sign_next(&host, &host.key); /* the device itself has moved */
    assert_int_equal(say_signed(&host, 3), HM_STALE);
    assert_int_equal(host.leases.entries[0].lease->lite.addr.ip[3], 66);
    end_signing(&host);
}

/* Makes the lease holder adopt the client at a false address. Returns the number of requests
 * submitted. */
static size_t adopt_falsely(struct signing *host, bool is_unverified)
{
    struct hm_host_state state = {host->from.id, {1, 2}, hm_buf_view(&host->config)};
    struct hm_lite lite = host->leases.entries[0].record;
    struct hm_effect effect;
    size_t requests = 0;
    lite.lease_holder = net_peer(1).id;
    lite.addr.ip[3] = 66;
    lite.lease_ms = 3600000;
    hm_lite_leases_submitted(&host->leases, 1, &lite.id, &state.version, HM_OK,
                             (struct hm_bytes){0});
    hm_lite_leases_recorded(&host->leases, 1, &lite, &state.version);
    hm_lite_leases_adopt(&host->leases, 1, &state, is_unverified ? NULL : &state.version);
    assert_int_equal(host->leases.entries[0].lease->lite.addr.ip[3], 66);
    (void)challenge_of(&host->leases);
    hm_lite_leases_tick(&host->leases, 2);
    while (hm_outbox_pop(&host->leases.outbox, &effect)) {
        requests += effect.kind == HM_EFFECT_APPLY;
    }
    return requests;
}

TEST(test_a_signed_keepalive_outweighs_an_adopted_lease_and_an_unverified_one_is_not_committed)
{
    for (int is_unverified = 0; is_unverified < 2; is_unverified++) {
        struct signing host;
        start_signing(&host);
        hm_lite_leases_tick(&host.leases, 1);
        assert_int_equal(adopt_falsely(&host, is_unverified), !is_unverified);
        host.alive.keepalive.version.seq += 2;
        sign_next(&host, &host.key);
        assert_int_equal(say_signed(&host, 600000), HM_NAME_TAKEN); /* it may be a copy */
        assert_int_equal(say_signed(&host, 600001), HM_OK);
        assert_int_equal(host.leases.entries[0].lease->lite.addr.ip[3], 7);
        end_signing(&host);
    }
}

TEST(test_a_flood_of_signatures_starves_no_lite_client)
{
    struct signing host;
    start_signing(&host);
    struct hm_peer unknown_peer = {hm_lite_id_of(&(struct hm_id){{[8] = 1}}), net_peer(LITE).addr};
    struct hm_message forged = host.alive;
    assert_int_equal(hm_lite_leases_input(&host.leases, 1000, &unknown_peer, &forged, NULL),
                     HM_REPLAYED);
    forged.keepalive.challenge = challenge_of(&host.leases);
    size_t checked = 0;
    for (size_t i = 0; i < 1000; i++) {
        checked += hm_lite_leases_input(&host.leases, 1000, &unknown_peer, &forged,
                                        &host.endorsement) != HM_BUSY;
    }
    assert_int_equal(checked, 100);
    sign_next(&host, &host.key);
    assert_int_equal(say_signed(&host, 1000), HM_OK);
    assert_int_equal(say_signed(&host, 1001), HM_BUSY); /* committed clients are rate-limited too */
    assert_int_equal(say_signed(&host, 1100), HM_OK);
    end_signing(&host);
}
