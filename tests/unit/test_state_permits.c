/* Permits in the replicated state: `secure`, roles, revocations, and the limit. */
#include "core/base/memory.h"
#include "core/state/join_token_rules.h"
#include "core/state/permit_rules.h"
#include "core/state/permits.h"
#include "core/state/state_internal.h"
#include "tests/unit/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

static struct hm_label host = {{4, "host"}};
static struct hm_label control = {{7, "control"}};
static struct hm_label host_and_dns[] = {{{4, "host"}}, {{3, "dns"}}};
static uint64_t seq; /* log time rises with it */

static struct hm_outcome decide(struct hm_state *state, const struct hm_message *request)
{
    return apply(state, 1, ++seq, request);
}

static struct hm_id key_id(uint32_t key)
{
    return (struct hm_id){{0, 0, 0, 0, 1, (uint8_t)(key >> 8), (uint8_t)key}};
}

/* One of the ids of that key. */
static struct hm_id node_id(uint32_t key, uint8_t number)
{
    struct hm_id id = key_id(key);
    id.bytes[0] = number;
    return id;
}

static struct hm_outcome join_as(struct hm_state *state, struct hm_id id, const char *name,
                                 struct hm_label *roles, uint32_t count)
{
    struct hm_member member = member_of(id.bytes[0], name);
    member.id = id;
    member.roles = roles;
    member.roles_count = count;
    return decide(state, &HM_MSG(request_join, member));
}

static struct hm_outcome allow(struct hm_state *state, struct hm_id id, uint32_t key,
                               const char *name, struct hm_label *role)
{
    return decide(state, &HM_MSG(request_allow, {id, key_id(key)}, hm_name_of(name), role, 1));
}

static void admit(struct hm_state *state, uint32_t key, uint8_t number, const char *name)
{
    assert_int_equal(allow(state, node_id(key, number), key, name, &host).status, HM_OK);
    assert_int_equal(join_as(state, node_id(key, number), name, &host, 1).status, HM_OK);
}

/* Lets the machine with `key` admit its nginx, whose key is 100 more. */
static void admit_nginx(struct hm_state *state, uint32_t key)
{
    struct hm_node_with_key nginx = {node_id(key + 100, 9), key_id(key + 100)};
    struct hm_permit permit = {
        .name = hm_name_of("h2-nginx"), .by = key_id(key), .roles = &host, .roles_count = 1};
    struct hm_outcome outcome = {0};
    hm_permits_put(state, "key", &nginx.key, &permit, &outcome);
    assert_int_equal(join_as(state, nginx.id, "h2-nginx", &host, 1).status, HM_OK);
}

static struct hm_outcome revoke_name(struct hm_state *state, const char *name, bool undo)
{
    return decide(state, &HM_MSG(request_revoke, hm_name_of(name), undo));
}

/* c1 has key 1. */
static struct hm_state *secured(void)
{
    struct hm_state *state = founded();
    struct hm_node_with_key c1 = {id_of(1), key_id(1)};
    assert_int_equal(join_as(state, id_of(1), "c1", &control, 1).status, HM_OK);
    assert_int_equal(decide(state, &HM_MSG(request_secure, &c1, 1)).status, HM_OK);
    assert_true(hm_state_is_secure(state));
    return state;
}

static const struct hm_member *find(const struct hm_state *state, struct hm_id id)
{
    return hm_members_find(&hm_state_view(state)->members, &id);
}

static bool is_permitted(const struct hm_state *state, struct hm_id key)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    return hm_permits_of_key(hm_state_view(state), &key, &arena, &permit) && !permit.revoked;
}

static size_t count_of(const struct hm_state *state, const char *word)
{
    struct hm_range range = hm_permits_range(hm_state_view(state), word);
    return range.end - range.first;
}

static bool says(struct hm_outcome outcome, const char *text)
{
    return outcome.status == HM_OK &&
           memmem(outcome.data.data, outcome.data.size, text, strlen(text));
}

TEST(test_secure_keeps_who_has_shown_a_key)
{
    struct hm_state *state = founded();
    struct hm_node_with_key shown[] = {{id_of(1), key_id(1)}, {node_id(2, 2), key_id(2)}};
    join_as(state, id_of(1), "c1", &control, 1);
    join_as(state, shown[1].id, "h2", &host, 1);
    join_as(state, id_of(3), "h3", &host, 1);
    assert_int_equal(decide(state, &HM_MSG(request_secure, &shown[1], 1)).status, HM_CONFLICT);
    struct hm_node_with_key failed[] = {shown[0], {id_of(9), key_id(9), .control = true}};
    assert_int_equal(decide(state, &HM_MSG(request_secure, failed, 2)).status, HM_CONFLICT);
    assert_false(hm_state_is_secure(state));
    assert_true(says(decide(state, &HM_MSG(request_secure, shown, 2)), "h3 is put out"));
    assert_int_equal(count_of(state, "key"), 2);
    assert_int_equal(join_as(state, id_of(3), "h3", &host, 1).status, HM_REMOVED);
    assert_int_equal(join_as(state, node_id(2, 9), "copy", &host, 1).status, HM_OK);
    free_state(state);
}

TEST(test_no_request_writes_permits)
{
    struct hm_state *state = secured();
    struct hm_change change = {hm_name_of(HM_SCOPE_PERMITS), hm_bytes_of_text("secure")};
    struct hm_message write = HM_MSG(request_write, .changes = &change, .changes_count = 1);
    assert_int_equal(decide(state, &write).status, HM_DENIED);
    assert_true(hm_state_is_secure(state));
    free_state(state);
}

TEST(test_roles_wait_and_end)
{
    struct hm_state *state = secured();
    struct hm_id id = node_id(2, 2);
    admit(state, 2, 2, "h2");
    assert_int_equal(join_as(state, id, "h2", host_and_dns, 2).status, HM_OK);
    assert_int_equal(find(state, id)->roles_count, 1);
    allow(state, id, 2, "h2", &host_and_dns[1]);
    join_as(state, id, "h2", host_and_dns, 2);
    assert_int_equal(find(state, id)->roles_count, 2);
    join_as(state, id, "h2", &host, 1);
    join_as(state, id, "h2", host_and_dns, 2);
    assert_int_equal(find(state, id)->roles_count, 1);
    free_state(state);
}

TEST(test_no_sites_is_no_role_of_a_host)
{
    static struct hm_label hidden[] = {{{8, "no-sites"}}, {{4, "host"}}, {{5, "nginx"}}};
    struct hm_state *state = secured();
    struct hm_id id = node_id(2, 2);
    admit(state, 2, 2, "h2");
    assert_int_equal(
        decide(state, &HM_MSG(request_allow, .roles = hidden, .roles_count = 1)).status, HM_OK);
    join_as(state, id, "h2", hidden, 3);
    assert_int_equal(find(state, id)->roles_count, 1);
    allow(state, id, 2, "h2", &hidden[2]);
    join_as(state, id, "h2", hidden, 3);
    assert_int_equal(find(state, id)->roles_count, 3);
    free_state(state);
}

TEST(test_no_key_gets_the_id_of_another)
{
    struct hm_state *state = secured();
    admit(state, 2, 2, "h2");
    assert_int_equal(allow(state, id_of(1), 3, "c1", &control).status, HM_DENIED);
    assert_int_equal(allow(state, node_id(2, 7), 3, "h3", &host).status, HM_DENIED);
    assert_int_equal(allow(state, key_id(4), 3, "h3", &host).status, HM_DENIED);
    assert_false(is_permitted(state, key_id(3)));
    free_state(state);
}

TEST(test_a_second_id_keeps_no_role_that_was_given_up)
{
    struct hm_state *state = secured();
    admit(state, 2, 2, "h2");
    allow(state, node_id(2, 2), 2, "h2", &host_and_dns[1]);
    join_as(state, node_id(2, 2), "h2", host_and_dns, 2);
    assert_int_equal(join_as(state, node_id(2, 3), "copy", &host, 1).status, HM_OK);
    assert_true(hm_member_has_role(find(state, node_id(2, 2)), "dns"));
    join_as(state, node_id(2, 2), "h2", &host, 1);
    join_as(state, node_id(2, 2), "h2", host_and_dns, 2);
    assert_false(hm_member_has_role(find(state, node_id(2, 2)), "dns"));
    free_state(state);
}

TEST(test_no_key_gets_the_id_of_a_device)
{
    struct hm_state *state = secured();
    struct hm_id key = key_id(9);
    assert_int_equal(allow(state, hm_lite_id_of(&key), 2, "h2", &host).status, HM_DENIED);
    free_state(state);
}

/* The leader has proposed the write before it has applied the revocation. */
TEST(test_nothing_counts_that_follows_its_origin_s_revocation)
{
    struct hm_state *state = secured();
    struct hm_change change = {hm_name_of("dns_keys"), hm_bytes_of_text("k"), true};
    struct hm_message write = write_of(&change, NULL);

    assert_int_equal(allow(state, id_of(2), 2, "d2", &host).status, HM_OK);
    assert_int_equal(join_as(state, id_of(2), "d2", &host, 1).status, HM_OK);
    assert_int_equal(apply(state, 2, 0, &write).status, HM_OK);
    assert_int_equal(revoke_name(state, "d2", false).status, HM_OK);
    assert_int_equal(apply(state, 2, 0, &write).status, HM_REMOVED);
    free_state(state);
}

TEST(test_records_stay_smaller_than_a_snapshot)
{
    static uint8_t bytes[768u << 10];
    struct hm_state *state = secured();
    char key[12];
    struct hm_change change = {hm_name_of("vips"), .present = true, .value = {bytes, sizeof bytes}};
    struct hm_message write = write_of(&change, NULL);
    for (unsigned i = 0; i < 512; i++) {
        snprintf(key, sizeof key, "%u", i);
        change.key = hm_bytes_of_text(key);
        assert_int_equal(decide(state, &write).status, i < 511 ? HM_OK : HM_FULL);
    }
    struct hm_message config = HM_MSG(request_host, .state = {id_of(1), {1, 1}, change.value});
    assert_int_equal(decide(state, &config).status, HM_FULL);
    change = (struct hm_change){change.scope, hm_bytes_of_text("0")};
    assert_int_equal(decide(state, &write).status, HM_OK);
    assert_int_equal(decide(state, &config).status, HM_OK);
    struct hm_claim claims[250];
    memset(bytes, 'a', 4096);
    HM_EACH(claims, HM_COUNT(claims), claim) {
        *claim = (struct hm_claim){{bytes, 4096}, hm_name_of("web")};
    }
    config.request_host.state.version.seq++;
    config.request_host.claims = claims;
    config.request_host.claims_count = HM_COUNT(claims);
    assert_int_equal(decide(state, &config).status, HM_FULL);
    free_state(state);
}

TEST(test_a_role_cannot_write_more_records_than_their_readers_carry)
{
    struct hm_state *state = secured();
    char key[12];
    struct hm_change change = {hm_name_of("gips"), .present = true};
    struct hm_message write = write_of(&change, NULL);
    for (unsigned i = 0; i <= 512; i++) {
        snprintf(key, sizeof key, "%u", i);
        change.key = hm_bytes_of_text(key);
        assert_int_equal(decide(state, &write).status, i < 512 ? HM_OK : HM_FULL);
    }
    change.key = hm_bytes_of_text("0");
    assert_int_equal(decide(state, &write).status, HM_OK);
    change.present = false;
    assert_int_equal(decide(state, &write).status, HM_OK);
    struct hm_change both[] = {{change.scope, hm_bytes_of_text("a"), .present = true},
                               {change.scope, hm_bytes_of_text("b"), .present = true}};
    write = HM_MSG(request_write, .changes = both, .changes_count = 2);
    assert_int_equal(decide(state, &write).status, HM_FULL);
    write.request_write.changes_count = 1;
    assert_int_equal(decide(state, &write).status, HM_OK);
    free_state(state);
}

TEST(test_configs_count_as_they_are_decoded)
{
    static struct hm_service services[1024];
    struct hm_label tags[HM_TAGS_MAX];
    HM_LOCAL(hm_buf, config);
    HM_EACH(tags, HM_COUNT(tags), tag) {
        tag->name = hm_name_of("t");
    }
    HM_EACH(services, HM_COUNT(services), service) {
        *service =
            (struct hm_service){hm_name_of("s"), 80, 1, .tags = tags, .tags_count = HM_TAGS_MAX};
    }
    hm_message_encode(&config, &HM_MSG(host_config, .services = services, .services_count = 1024));
    struct hm_state *state = secured();
    struct hm_message request =
        HM_MSG(request_host, .state = {.version = {1, 1}, .config = hm_buf_view(&config)});
    for (uint8_t i = 2; i <= 242; i++) { /* 240 of them take 510 MiB, and 17 MiB in the log */
        char name[8];
        snprintf(name, sizeof name, "h%u", i);
        admit(state, i, i, name);
        request.request_host.state.host = node_id(i, i);
        assert_int_equal(decide(state, &request).status, i < 242 ? HM_OK : HM_FULL);
    }
    struct hm_message next = request;
    next.request_host.state = (struct hm_host_state){node_id(2, 2), {1, 2}, hm_buf_view(&config)};
    assert_int_equal(decide(state, &next).status, HM_OK);
    assert_int_equal(revoke_name(state, "h2", false).status, HM_OK);
    assert_int_equal(decide(state, &request).status, HM_OK);
    free_state(state);
}

TEST(test_a_revocation_ends_all_ids_and_names_of_a_machine)
{
    struct hm_state *state = secured();
    admit(state, 2, 2, "h2");
    admit_nginx(state, 2);
    admit(state, 4, 4, "h4");
    join_as(state, node_id(2, 7), "copy", &host, 1);
    join_as(state, node_id(2, 2), "renamed", &host, 1);
    assert_int_equal(revoke_name(state, "c1", false).status, HM_DENIED);
    assert_true(says(revoke_name(state, "h2", false), "renamed at 10.0.0.2 is out"));
    assert_int_equal(hm_state_view(state)->members.count, 2);
    assert_int_equal(join_as(state, node_id(2, 8), "h8", &host, 1).status, HM_REMOVED);
    assert_int_equal(allow(state, node_id(2, 2), 2, "h2", &host).status, HM_DENIED);
    free_state(state);
}

TEST(test_the_name_of_a_replaced_machine_does_not_end_its_successor)
{
    struct hm_state *state = secured();
    struct hm_id earlier = key_id(2);
    admit(state, 2, 2, "h2");
    decide(state, &HM_MSG(request_leave, node_id(2, 2)));
    admit(state, 3, 3, "h2");
    struct hm_outcome refusal = revoke_name(state, "h2", false);
    assert_int_equal(refusal.status, HM_CONFLICT);
    assert_non_null(strstr(refusal.reason, HM_ID_TEXT(&earlier)));
    assert_true(says(revoke_name(state, HM_ID_TEXT(&earlier), false), "stays out"));
    assert_non_null(find(state, node_id(3, 3)));
    assert_true(says(revoke_name(state, "h2", false), "h2 at 10.0.0.3 is out"));
    free_state(state);
}

/* A machine is stolen, and its successor has the name. Its nginx had come by `hivemind allow`. */
TEST(test_an_nginx_that_was_allowed_goes_with_its_machine)
{
    for (uint8_t address = 2; address < 4; address++) {
        struct hm_state *state = secured();
        struct hm_id stolen = key_id(2), nginx = node_id(102, address);
        admit(state, 2, 2, "h2");
        decide(state, &HM_MSG(request_allow, {nginx, key_id(102), member_of(address, "").addr},
                              hm_name_of("h2-nginx"), &host, 1));
        decide(state, &HM_MSG(request_leave, node_id(2, 2)));
        admit(state, 4, 4, "h2");
        admit_nginx(state, 4);
        struct hm_outcome outcome = revoke_name(state, HM_ID_TEXT(&stolen), false);
        assert_int_equal(says(outcome, "h2-nginx at 10.0.0.3 is not out"), address == 3);
        assert_false(says(outcome, "10.0.0.9"));
        assert_int_equal(is_permitted(state, key_id(102)), address == 3);
        assert_true(is_permitted(state, key_id(104)));
        free_state(state);
    }
}

/* An nginx is a member without a machine h2, and an intruder lets a key in under that name. */
TEST(test_a_name_takes_no_nginx_of_another_machine_along)
{
    static const char *const names[] = {"h2", "innocent"};
    HM_EACH(names, HM_COUNT(names), name) {
        struct hm_state *state = secured();
        admit(state, 3, 3, "h2-nginx");
        admit(state, 2, 2, "h2");
        join_as(state, node_id(2, 2), *name, &host, 1);
        assert_true(says(revoke_name(state, *name, false), "h2-nginx at 10.0.0.3 is not out"));
        assert_true(!is_permitted(state, key_id(2)) && is_permitted(state, key_id(3)));
        /* A machine may have nginx alone. */
        assert_true(says(revoke_name(state, "h2", false), "h2-nginx at 10.0.0.3 is out"));
        struct hm_id nginx = key_id(3);
        revoke_name(state, HM_ID_TEXT(&nginx), true);
        assert_true(!is_permitted(state, key_id(2)) && is_permitted(state, key_id(3)));
        free_state(state);
    }
}

/* The nginx was allowed before the node of its machine, so its permit names no machine. */
TEST(test_a_name_takes_the_nginx_at_its_address_along)
{
    struct hm_state *state = secured();
    decide(state, &HM_MSG(request_allow, {node_id(3, 3), key_id(3), member_of(2, "").addr},
                          hm_name_of("h2-nginx"), &host, 1));
    admit(state, 2, 2, "h2");
    assert_true(says(revoke_name(state, "h2", false), "h2-nginx, which was at 10.0.0.2, stays"));
    free_state(state);
}

TEST(test_an_id_stands_for_a_key_and_its_nginx)
{
    struct hm_state *state = secured();
    struct hm_id first = key_id(2), second = key_id(3), third = key_id(4);
    admit(state, 2, 2, "h2");
    admit_nginx(state, 2);
    decide(state, &HM_MSG(request_leave, node_id(2, 2))); /* it has lost its key; nginx runs on */
    admit(state, 3, 3, "h2");
    revoke_name(state, HM_ID_TEXT(&first), false);
    assert_true(!is_permitted(state, first) && is_permitted(state, key_id(102)));

    decide(state, &HM_MSG(request_leave, node_id(102, 9)));
    decide(state, &HM_MSG(request_leave, node_id(3, 3)));
    admit(state, 4, 4, "h2");
    admit_nginx(state, 4);
    decide(state, &HM_MSG(request_leave, node_id(4, 4)));
    assert_int_equal(revoke_name(state, "h2", false).status, HM_CONFLICT); /* though both are off */
    join_as(state, node_id(4, 4), "h2", &host, 1);
    assert_true(says(revoke_name(state, HM_ID_TEXT(&third), false), "h2-nginx at 10.0.0.9 is out"));
    assert_true(is_permitted(state, second) && is_permitted(state, key_id(102)));
    revoke_name(state, HM_ID_TEXT(&third), true);
    assert_true(is_permitted(state, key_id(104)));

    struct hm_outcome both_away = revoke_name(state, HM_ID_TEXT(&third), false);
    assert_true(says(both_away, "h2, which was at 10.0.0.4, stays out"));
    assert_true(says(both_away, "h2-nginx, which was at 10.0.0.9, stays out"));
    free_state(state);
}

/* An intruder lets a second key in, which says that it is c1, set up again at its address. */
TEST(test_no_key_hides_under_the_name_of_another)
{
    static const uint8_t token[32] = {7};
    const struct hm_bytes public_key = {token, sizeof token};
    struct hm_state *state = founded();
    struct hm_node_with_key shown[] = {{id_of(1), key_id(1)}, {id_of(2), key_id(2)}};
    struct hm_member hidden = member_of(1, "c1");
    char advice[64];
    hidden.id = node_id(3, 3);
    join_as(state, id_of(2), "h2", &host, 1);
    decide(state, &HM_MSG(request_secure, shown, 2));
    apply(state, 2, 0, &HM_MSG(request_token, 7, public_key, .uses = 1, .lasts_ms = 1000000));
    decide(state,
           &HM_MSG(request_admit, {HM_LETTER_JOINS, key_id(3), .signer = public_key}, hidden));
    assert_true(is_permitted(state, key_id(3)));
    struct hm_id key = key_id(3);
    snprintf(advice, sizeof advice, "`hivemind revoke %s`", HM_ID_TEXT(&key));
    assert_true(says(revoke_name(state, "h2", false), advice));
    assert_int_equal(revoke_name(state, HM_ID_TEXT(&key), false).status, HM_OK);
    assert_false(is_permitted(state, key));
    assert_true(is_permitted(state, key_id(1)));
    assert_int_equal(revoke_name(state, HM_ID_TEXT(&key), true).status, HM_OK);
    assert_true(is_permitted(state, key));
    free_state(state);
}

/* ---- the limit ---- */

static void fill(struct hm_state *state, uint32_t first, struct hm_label *role)
{
    for (uint32_t key = first; count_of(state, "key") < HM_PERMITS_MAX; key++) {
        assert_int_equal(allow(state, node_id(key, 1), key, "away", role).status, HM_OK);
    }
}

TEST(test_who_was_away_for_longest_makes_room)
{
    struct hm_state *state = secured();
    admit(state, 2, 2, "h2");
    allow(state, node_id(3, 3), 3, "c3", &control);
    allow(state, node_id(5, 5), 5, "h5", &host);
    allow(state, node_id(4, 4), 4, "h4", &host);
    fill(state, 100, &host);
    admit(state, 6, 6, "h6");
    assert_int_equal(count_of(state, "key"), HM_PERMITS_MAX);
    for (uint32_t key = 1; key <= 6; key++) {
        assert_int_equal(is_permitted(state, key_id(key)), key != 5);
    }
    free_state(state);
}

/* Lets a key in by token 7, as a node with one role. True if it may have that role then. */
static bool comes_by_token(struct hm_state *state, uint8_t key, struct hm_label *role)
{
    static const uint8_t public_key[32] = {7};
    const char name[] = {'n', (char)('0' + key), 0};
    struct hm_request_admit admission = {
        {.kind = HM_LETTER_JOINS, .key = key_id(key), .signer = {public_key, sizeof public_key}},
        member_of(key, name)};
    admission.member.id = node_id(key, key);
    admission.member.roles = role;
    admission.member.roles_count = 1;
    decide(state, &HM_MSG(request_token, .token = 7, .uses = 9, .lasts_ms = 3600000,
                          .public_key = admission.letter.signer));
    struct hm_message request = {.kind = HM_MSG_request_admit, .request_admit = admission};
    assert_int_equal(decide(state, &request).status, HM_OK);
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    assert_true(hm_permits_of_key(hm_state_view(state), &admission.letter.key, &arena, &permit));
    return hm_roles_have(permit.roles, permit.roles_count, role->name.text);
}

TEST(test_a_token_that_a_host_may_have_kept_makes_no_control_node)
{
    struct hm_state *state = secured();
    assert_true(comes_by_token(state, 2, &control));
    assert_true(comes_by_token(state, 3, &control));
    assert_true(comes_by_token(state, 4, &host));
    assert_false(comes_by_token(state, 5, &control));
    assert_true(comes_by_token(state, 6, &host));
    free_state(state);
}

TEST(test_a_revocation_names_keys_that_came_by_the_same_token)
{
    struct hm_state *state = secured();
    comes_by_token(state, 2, &host);
    comes_by_token(state, 3, &host);
    comes_by_token(state, 4, &host_and_dns[1]);
    assert_int_equal(join_as(state, node_id(2, 2), "n2", &host, 1).status, HM_OK);
    assert_int_equal(join_as(state, node_id(3, 3), "n3", &host, 1).status, HM_OK);
    decide(state, &HM_MSG(request_token, .token = 7)); /* n2 ends the token that it has kept */
    struct hm_outcome outcome = revoke_name(state, "n2", false);
    assert_true(says(outcome, "n4 at") && says(outcome, "came by the same token"));
    assert_false(says(outcome, "n3 at"));
    free_state(state);
}

TEST(test_a_revocation_names_the_key_that_has_let_it_in)
{
    struct hm_state *state = secured();
    struct hm_id first = key_id(2), second = key_id(102);
    admit(state, 2, 2, "h2");
    admit_nginx(state, 2);
    assert_true(says(revoke_name(state, HM_ID_TEXT(&second), false), HM_ID_TEXT(&first)));
    assert_false(says(revoke_name(state, "h2", false), "was let in by"));
    free_state(state);
}

/* Key 2 has let in 20, and that one 21. The ten before them are of key 3. */
TEST(test_no_crowd_hides_the_first_sponsor)
{
    struct hm_state *state = secured();
    struct hm_id first = key_id(2);
    admit(state, 2, 2, "h2");
    admit(state, 3, 3, "h3");
    for (uint32_t i = 10; i <= 21; i++) {
        struct hm_id key = key_id(i);
        struct hm_permit permit = {.name = hm_name_of(i == 21 ? "w" : "w-nginx"),
                                   .by = i == 20 ? first : key_id(i < 20 ? 3 : 20)};
        hm_permits_put(state, "key", &key, &permit, &(struct hm_outcome){0});
    }
    struct hm_outcome outcome = revoke_name(state, "w", false);
    assert_true(says(outcome, HM_ID_TEXT(&first)) && says(outcome, "2 more were let in"));
    free_state(state);
}

TEST(test_no_name_takes_back_one_of_several_revocations)
{
    struct hm_state *state = secured();
    struct hm_id honest = key_id(2);
    for (uint8_t key = 2; key <= 3; key++) {
        admit(state, key, key, "h2");
        assert_int_equal(revoke_name(state, "h2", false).status, HM_OK);
    }
    assert_int_equal(revoke_name(state, "h2", true).status, HM_CONFLICT);
    assert_int_equal(revoke_name(state, HM_ID_TEXT(&honest), true).status, HM_OK);
    assert_true(is_permitted(state, honest) && !is_permitted(state, key_id(3)));
    free_state(state);
}

TEST(test_the_record_of_a_failed_consumer_ends_with_its_key_and_not_by_its_name)
{
    struct hm_state *state = secured();
    const struct hm_records *records = &hm_state_view(state)->records;
    struct hm_id key = key_id(2);
    struct hm_member server = member_of(2, "d2");
    server.id = node_id(2, 2);
    server.roles = &host_and_dns[1];
    server.roles_count = 1;
    server.feeds = HM_MEMBER_CARRIES_STATE | HM_MEMBER_CONSUMES;
    allow(state, server.id, 2, "d2", server.roles);
    decide(state, &HM_MSG(request_join, server));
    hm_state_remove_member(state, &server.id, HM_GOING_FAILED, &(struct hm_outcome){0});
    allow(state, node_id(3, 2), 3, "d2", &host);
    assert_int_equal(join_as(state, node_id(3, 2), "d2", &host, 1).status,
                     HM_OK); /* same address */
    decide(state, &HM_MSG(request_leave, node_id(3, 2)));
    assert_non_null(hm_records_of(records, HM_SCOPE_CONSUMERS, hm_bytes_of_text("d2")));
    revoke_name(state, HM_ID_TEXT(&key), false);
    assert_null(hm_records_of(records, HM_SCOPE_CONSUMERS, hm_bytes_of_text("d2")));
    free_state(state);
}

TEST(test_no_restored_node_gets_the_services_of_a_revoked_one)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, config);
    struct hm_state *state = secured();
    struct hm_service web = {.name = hm_name_of("web"), .port = 80};
    struct hm_name name = hm_name_of("c3");
    struct hm_host_state past;
    struct hm_node_ref failure = {.id = node_id(2, 2)};
    admit(state, 2, 2, "c3");
    hm_message_encode(&config, &HM_MSG(host_config, .services = &web, .services_count = 1));
    decide(state, &HM_MSG(request_host, .state = {failure.id, {1, 1}, hm_buf_view(&config)}));
    decide(state, &HM_MSG(request_fail, .nodes = &failure, .nodes_count = 1, .brake_ms = 60000));
    assert_true(hm_state_past_host(state, &name, &arena, &past));
    revoke_name(state, "c3", false);
    assert_false(hm_state_past_host(state, &name, &arena, &past));
    free_state(state);
}

TEST(test_the_removal_brake_gives_way_to_a_successor_alone)
{
    HM_LOCAL(hm_buf, config);
    struct hm_state *state = secured();
    struct hm_service web = {.name = hm_name_of("web"), .port = 80};
    struct hm_node_ref failed[3];
    struct hm_braked braked;
    hm_message_encode(&config, &HM_MSG(host_config, .services = &web, .services_count = 1));
    for (uint8_t i = 0; i < 3; i++) {
        failed[i].id = node_id(2 + i, 2 + i);
        admit(state, 2 + i, 2 + i, (char[]){'w', (char)('0' + i), 0});
        decide(state, &HM_MSG(request_host, .state = {failed[i].id, {1, 1}, hm_buf_view(&config)}));
    }
    decide(state, &HM_MSG(request_fail, .nodes = failed, .nodes_count = 3, .brake_ms = 60000));
    admit(state, 5, 5, "intruder");
    assert_int_equal(join_as(state, node_id(5, 6), "w0", &host, 1).status, HM_OK);
    admit(state, 7, 7, "w1");
    join_as(state, node_id(4, 8), "w2", &host, 1);
    for (uint8_t i = 0; i < 3; i++) {
        assert_int_equal(hm_view_braked(hm_state_view(state), &failed[i].id, &braked), i == 0);
    }
    free_state(state);
}

TEST(test_no_name_takes_back_a_key_that_a_revoked_one_has_let_in)
{
    struct hm_state *state = secured();
    struct hm_id his = key_id(103);
    struct hm_permit permit = {hm_name_of("h2-nginx"), member_of(2, "").addr, .by = key_id(3)};
    admit(state, 2, 2, "h2");
    admit(state, 3, 3, "h3");
    hm_permits_put(state, "key", &his, &permit, &(struct hm_outcome){0});
    revoke_name(state, "h2", false);
    revoke_name(state, "h3", false);
    assert_true(says(revoke_name(state, "h2", true), HM_ID_TEXT(&his)));
    struct hm_outcome none = revoke_name(state, "h2", true); /* his is the only one now */
    assert_true(none.status == HM_DENIED && strstr(none.reason, HM_ID_TEXT(&his)));
    assert_true(is_permitted(state, key_id(2)) && !is_permitted(state, his));
    revoke_name(state, HM_ID_TEXT(&his), true);
    assert_true(is_permitted(state, his));
    struct hm_id second = key_id(104);
    permit.by = his;
    hm_permits_put(state, "key", &second, &permit, &(struct hm_outcome){0});
    permit.by = key_id(1); /* he has kept a token of a control node */
    permit.token = 7;
    hm_permits_put(state, "key", &his, &permit, &(struct hm_outcome){0});
    revoke_name(state, "h2", false);
    revoke_name(state, "h2", true);
    assert_false(is_permitted(state, his) || is_permitted(state, second));
    free_state(state);
}

TEST(test_the_ids_of_one_key_shut_no_machine_out)
{
    struct hm_state *state = secured();
    admit(state, 2, 2, "h2");
    struct hm_member clone = *find(state, node_id(2, 2));
    clone.roles = &host;
    for (unsigned i = 2; i <= HM_PERMITS_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "clone-%u", i);
        clone.name = hm_name_of(name);
        clone.id.bytes[1] = (uint8_t)(i >> 8);
        clone.id.bytes[2] = (uint8_t)i;
        clone.addr.port = (uint16_t)(20000 + i);
        assert_int_equal(decide(state, &HM_MSG(request_join, clone)).status,
                         i < HM_PERMITS_MAX ? HM_OK : HM_FULL);
    }
    admit(state, 3, 3, "h3");
    free_state(state);
}

/* Its token would take it for a new key: with the roles that it asks for, and not revoked. */
TEST(test_a_key_that_makes_room_does_not_return_by_its_token)
{
    struct hm_state *state = secured();
    const uint8_t public_key[32] = {7};
    struct hm_request_admit admission = {
        {.kind = HM_LETTER_JOINS, .key = key_id(2), .signer = {public_key, sizeof public_key}},
        member_of(2, "h2")};
    admission.member.id = node_id(2, 2);
    struct hm_message request = {.kind = HM_MSG_request_admit, .request_admit = admission};
    assert_int_equal(
        decide(state, &HM_MSG(request_token, .token = 7, .uses = 1, .lasts_ms = 3600000,
                              .public_key = admission.letter.signer))
            .status,
        HM_OK);
    assert_int_equal(decide(state, &request).status, HM_OK);
    fill(state, 100, &host);
    admit(state, 6, 6, "h6");
    assert_false(is_permitted(state, key_id(2)));
    assert_int_equal(decide(state, &request).status, HM_DENIED);
    free_state(state);
}

TEST(test_the_tokens_of_a_key_that_makes_room_end)
{
    struct hm_state *state = secured();
    const uint8_t public_key[32] = {7};
    const struct hm_bytes signer = {public_key, sizeof public_key};
    allow(state, node_id(2, 2), 2, "h2", &host);
    decide(state, &HM_MSG(request_token, .token = 7, .uses = 1, .lasts_ms = 3600000,
                          .public_key = signer));
    hm_permits_put(state, "token/00000007", NULL, &(struct hm_permit){.by = key_id(2)},
                   &(struct hm_outcome){0});
    fill(state, 100, &host);
    admit(state, 6, 6, "h6");
    struct hm_member member = member_of(3, "h3");
    member.id = node_id(3, 3);
    assert_int_equal(
        decide(state,
               &HM_MSG(request_admit, {.kind = HM_LETTER_JOINS, .key = key_id(3), .signer = signer},
                       member))
            .status,
        HM_DENIED);
    free_state(state);
}

/* Either could be the intruder. */
TEST(test_a_word_that_is_both_a_name_and_an_id_is_refused)
{
    struct hm_state *state = secured();
    struct hm_id intruder = node_id(2, 2);
    admit(state, 2, 2, "h2");
    admit(state, 3, 3, HM_ID_TEXT(&intruder));
    struct hm_outcome outcome = revoke_name(state, HM_ID_TEXT(&intruder), false);
    assert_int_equal(outcome.status, HM_CONFLICT);
    for (uint32_t i = 2; i <= 3; i++) {
        struct hm_id key = key_id(i);
        assert_true(is_permitted(state, key) && strstr(outcome.reason, HM_ID_TEXT(&key)));
    }
    free_state(state);
}

/* Without its permit `revoke` would not have the secret drawn anew. */
TEST(test_who_knows_secrets_makes_room_last)
{
    struct hm_state *state = secured();
    struct hm_label dns = {hm_name_of("dns")};
    allow(state, node_id(2, 2), 2, "d2", &dns);
    join_as(state, node_id(2, 2), "d2", &dns, 1);
    decide(state, &HM_MSG(request_leave, node_id(2, 2)));
    fill(state, 100, &(struct hm_label){hm_name_of("store")});
    admit(state, 6, 6, "h6");
    assert_true(is_permitted(state, key_id(2)));
    free_state(state);
}

static void put_away(struct hm_state *state, uint32_t key, uint32_t by)
{
    struct hm_id id = key_id(key);
    struct hm_permit permit = {.name = hm_name_of("away"),
                               .by = key_id(by),
                               .away_ms = key,
                               .roles = &host,
                               .roles_count = 1};
    hm_permits_put(state, "key", &id, &permit, &(struct hm_outcome){0});
}

/* Else an intruder would push his own permit out, and `revoke` would not find it. */
TEST(test_a_key_outlasts_those_that_it_has_let_in)
{
    struct hm_state *state = secured();
    const uint8_t public_key[32] = {7};
    const struct hm_bytes signer = {public_key, sizeof public_key};
    put_away(state, 2, 1);
    put_away(state, 3, 2);
    for (uint32_t key = 100; count_of(state, "key") < HM_PERMITS_MAX; key++) {
        put_away(state, key, 1);
    }
    decide(state, &HM_MSG(request_token, .token = 7, .uses = 1, .lasts_ms = 3600000,
                          .public_key = signer));
    hm_permits_put(state, "token/00000007", NULL, &(struct hm_permit){.by = key_id(3)},
                   &(struct hm_outcome){0});
    struct hm_member member = member_of(4, "h4");
    member.id = node_id(4, 4);
    decide(state, &HM_MSG(request_admit,
                          {.kind = HM_LETTER_JOINS, .key = key_id(4), .signer = signer}, member));
    for (uint32_t key = 2; key <= 4; key++) {
        assert_true(is_permitted(state, key_id(key)));
    }
    assert_false(is_permitted(state, key_id(100)));
    free_state(state);
}

/* Without a permit the member that has stayed could not be revoked. */
TEST(test_a_key_stays_while_one_of_its_ids_is_a_member)
{
    struct hm_state *state = secured();
    admit(state, 2, 2, "h2");
    join_as(state, node_id(2, 9), "copy", &host, 1);
    assert_int_equal(decide(state, &HM_MSG(request_leave, node_id(2, 9))).status, HM_OK);
    fill(state, 100, &host);
    admit(state, 6, 6, "h6");
    assert_false(is_permitted(state, key_id(100)));
    assert_true(says(revoke_name(state, "h2", false), "h2 at 10.0.0.2 is out"));
    free_state(state);
}

TEST(test_no_permit_of_a_control_node_makes_room)
{
    struct hm_state *state = secured();
    fill(state, 100, &control);
    assert_int_equal(allow(state, node_id(2, 2), 2, "h2", &host).status, HM_FULL);
    assert_int_equal(count_of(state, "key"), HM_PERMITS_MAX);
    assert_int_equal(allow(state, node_id(100, 1), 100, "away", &host).status, HM_OK);
    free_state(state);
}

/* It has the key of the control node that made the backup. */
TEST(test_a_restored_node_that_is_off_is_revoked_by_its_new_name)
{
    struct hm_state *state = secured();
    struct hm_member restored = member_of(7, "m2");
    struct hm_node_ref failure = {.id = node_id(1, 7)};
    restored.id = failure.id;
    restored.roles = &control;
    restored.roles_count = 1;
    assert_int_equal(decide(state, &HM_MSG(request_recover, .survivor = restored)).status, HM_OK);
    assert_int_equal(allow(state, node_id(3, 3), 3, "c3", &control).status, HM_OK);
    assert_int_equal(join_as(state, node_id(3, 3), "c3", &control, 1).status, HM_OK);
    decide(state, &HM_MSG(request_fail, .nodes = &failure, .nodes_count = 1));
    assert_null(find(state, failure.id));
    assert_int_equal(apply(state, 3, 0, &HM_MSG(request_revoke, restored.name)).status, HM_OK);
    assert_false(is_permitted(state, key_id(1)));
    free_state(state);
}

TEST(test_an_id_takes_its_nginx_along_after_a_clone_has_left)
{
    struct hm_state *state = secured();
    struct hm_id key = key_id(2);
    release_at(state, 1000);
    admit(state, 2, 2, "h2");
    admit_nginx(state, 2);
    join_as(state, node_id(2, 3), "copy", &host, 1);
    decide(state, &HM_MSG(request_leave, node_id(2, 3)));
    revoke_name(state, HM_ID_TEXT(&key), false);
    assert_null(find(state, node_id(102, 9)));
    free_state(state);
}

TEST(test_undo_brings_a_key_back_whose_nginx_was_revoked_later)
{
    struct hm_state *state = secured();
    struct hm_id key = key_id(2), nginx = key_id(102);
    release_at(state, 1000);
    admit(state, 2, 2, "h2");
    admit_nginx(state, 2);
    decide(state, &HM_MSG(request_leave, node_id(2, 2)));
    revoke_name(state, HM_ID_TEXT(&key), false);
    release_at(state, 2000);
    revoke_name(state, HM_ID_TEXT(&nginx), false);
    revoke_name(state, HM_ID_TEXT(&key), true);
    assert_int_equal(join_as(state, node_id(2, 2), "h2", &host, 1).status, HM_OK);
    free_state(state);
}

TEST(test_a_second_id_ends_no_right_to_the_records)
{
    struct hm_state *state = secured();
    struct hm_label word = {hm_name_of("state")};
    admit(state, 2, 2, "h2");
    allow(state, node_id(2, 2), 2, "h2", &word);
    struct hm_member reader = *find(state, node_id(2, 2));
    reader.roles = &host;
    reader.feeds = 1;
    assert_int_equal(decide(state, &HM_MSG(request_join, reader)).status, HM_OK);
    assert_int_equal(join_as(state, node_id(2, 3), "copy", &host, 1).status, HM_OK);
    struct hm_message undo = HM_MSG(request_allow, {reader.id, key_id(2)}, .roles = &word,
                                    .roles_count = 1, .undo = true);
    assert_int_equal(decide(state, &undo).status, HM_DENIED);
    free_state(state);
}
