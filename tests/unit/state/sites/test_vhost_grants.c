/* Tests the rules that grant a virtual host to a service. */
#include "core/base/random.h"
#include "core/service/tags/tags.h"
#include "core/state/sites/claim_table.h"
#include "core/wire/service_refusals.h"
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

static void fail_host(struct hm_state *state, uint8_t number)
{
    struct hm_node_ref gone = {id_of(number)};
    struct hm_outcome outcome =
        apply(state, 1, 0,
              &(struct hm_message){.kind = HM_MSG_request_fail,
                                   .request_fail = {.nodes = &gone, .nodes_count = 1}});
    assert_int_equal(outcome.status, HM_OK);
}

#define AWAY "shop.test belongs to service shop, which is offline, and stays reserved for "
#define TAKE " h; to claim it, use `hivemind announce --take-over`"

TEST(test_a_service_keeps_its_vhost_while_offline)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    join(state, 4, "c");
    change_host(state, 2, 1, "shop.test", "shop");
    change_host(state, 3, 1, "shop.test", "shop");
    assert_string_equal(change_host(state, 4, 1, "shop.test", "other").reason,
                        "shop.test belongs to service shop");
    /* One of the two hosts is enough to keep the virtual host. */
    fail_host(state, 2);
    assert_string_equal(change_host(state, 4, 2, "shop.test", "other").reason,
                        "shop.test belongs to service shop");
    fail_host(state, 3);
    assert_string_equal(owner_of(state, "shop.test"), "shop"); /* nginx and DNS know it */
    assert_string_equal(change_host(state, 4, 3, "shop.test", "other").reason, AWAY "24" TAKE);
    join(state, 3, "b");
    assert_string_equal(change_host(state, 3, 1, "shop.test", "shop").reason, "");
    assert_string_equal(change_host(state, 4, 4, "shop.test", "other").reason,
                        "shop.test belongs to service shop");
    /* A withdrawn virtual host is not served, but stays reserved. */
    change_host(state, 3, 2, "", "");
    assert_string_equal(owner_of(state, "shop.test"), "nobody");
    assert_string_equal(change_host(state, 4, 5, "shop.test", "other").reason, AWAY "24" TAKE);
    assert_string_equal(change_host(state, 3, 3, "shop.test", "shop").reason, "");
    assert_string_equal(owner_of(state, "shop.test"), "shop");
    /* After a day, the virtual host goes to the service that is waiting for it. */
    fail_host(state, 3);
    assert_int_equal(release_at(state, RESERVED_MS).events, 0);
    assert_string_equal(owner_of(state, "shop.test"), "shop");
    assert_int_equal(release_at(state, RESERVED_MS + 2000).events, 2);
    assert_string_equal(owner_of(state, "shop.test"), "other");
    assert_string_equal(change_host(state, 4, 5, "shop.test", "other").reason, "");
    fail_host(state, 4);
    release_at(state, 3 * RESERVED_MS);
    assert_string_equal(owner_of(state, "shop.test"), "nobody");
    /* Only the records of the expired outage and of three departures remain. */
    assert_int_equal(hm_state_view(state)->records.count, FOUNDED_RECORDS + 4);
    free_state(state);
}

static struct hm_outcome take(struct hm_state *state, uint8_t number, const char *service,
                              const char *vhost)
{
    struct hm_claim claim = {hm_bytes_of_text(vhost), hm_name_of(service)};
    return apply(state, number, 0,
                 &(struct hm_message){.kind = HM_MSG_request_takeover,
                                      .request_takeover = {.claims = &claim, .claims_count = 1}});
}

static void join_host(struct hm_state *state, uint8_t number, const char *name)
{
    struct hm_label role = {hm_name_of("host")};
    struct hm_member member = member_of(number, name);
    member.roles = &role;
    member.roles_count = 1;
    apply(state, number, 0,
          &(struct hm_message){.kind = HM_MSG_request_join, .request_join = {.member = member}});
}

TEST(test_an_operator_reassigns_a_vhost)
{
    struct hm_state *state = founded();
    join_host(state, 2, "a");
    join_host(state, 3, "b");
    join(state, 4, "proxy");
    change_host(state, 2, 1, "shop.test", "shop");
    /* A takeover fails while the owning service is announced, and not every node may take over. */
    struct hm_outcome outcome = take(state, 3, "other", "shop.test");
    assert_int_equal(outcome.status, HM_NAME_TAKEN);
    assert_string_equal(outcome.reason,
                        "shop.test belongs to service shop, which is still announced: withdraw the "
                        "virtual host from that service first");
    assert_int_equal(take(state, 3, "other", "free.test").events, 0);
    fail_host(state, 2);
    assert_int_equal(take(state, 4, "other", "shop.test").status, HM_DENIED);
    assert_string_equal(owner_of(state, "shop.test"), "shop");
    /* A takeover reserves the virtual host until the new service announces it. */
    assert_int_equal(take(state, 3, "other", "shop.test").status, HM_OK);
    join_host(state, 2, "a");
    assert_non_null(strstr(change_host(state, 2, 1, "shop.test", "shop").reason, "service other"));
    assert_string_equal(change_host(state, 3, 1, "shop.test", "other").reason, "");
    assert_string_equal(owner_of(state, "shop.test"), "other");
    /* A service that is already waiting gets the virtual host immediately, even if it was
     * withdrawn. */
    change_host(state, 3, 2, "", "");
    assert_string_equal(owner_of(state, "shop.test"), "nobody");
    assert_int_equal(take(state, 2, "shop", "shop.test").status, HM_OK);
    assert_string_equal(owner_of(state, "shop.test"), "shop");
    assert_string_equal(change_host(state, 2, 1, "shop.test", "shop").reason, "");
    /* A service that takes a virtual host over but never announces it loses it again. */
    fail_host(state, 2);
    take(state, 3, "other", "shop.test");
    release_at(state, TAKEOVER_MS + 3000);
    assert_string_equal(owner_of(state, "shop.test"), "nobody");
    free_state(state);
}

TEST(test_a_renamed_service_takes_over_its_vhost)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    change_host(state, 2, 1, "shop.test", "old");
    change_host(state, 3, 1, "shop.test", "old");
    assert_string_equal(change_host(state, 2, 2, "shop.test", "new").reason,
                        "shop.test belongs to service old");
    assert_string_equal(change_host(state, 3, 2, "shop.test", "new").reason, "");
    assert_string_equal(owner_of(state, "shop.test"), "new");
    assert_string_equal(change_host(state, 2, 2, "shop.test", "new").reason, "");
    /* This also works if the old service ends before the new service appears, or if the host
     * fails in between. */
    change_host(state, 2, 3, "", "");
    change_host(state, 3, 3, "", "");
    assert_non_null(
        strstr(change_host(state, 2, 4, "shop.test", "newer").reason, "which is offline"));
    assert_string_equal(change_host(state, 3, 4, "shop.test", "newer").reason, "");
    assert_string_equal(owner_of(state, "shop.test"), "newer");
    change_host(state, 2, 5, "", "");
    fail_host(state, 3);
    join(state, 3, "b");
    assert_string_equal(change_host(state, 3, 1, "shop.test", "newest").reason, "");
    assert_string_equal(owner_of(state, "shop.test"), "newest");
    free_state(state);
}

/* Gives a host one `web` service per word of `words`, at ports from 80 on. Each letter is a
 * virtual host. A word with a digit uses port 80 at a separate address. */
static struct hm_outcome serve(struct hm_state *state, uint8_t number, uint64_t seq,
                               const char *words)
{
    HM_LOCAL(hm_buf, config);
    struct hm_service services[4] = {{.name = hm_name_of("web"), .port = 80}};
    struct hm_label tags[4] = {{{0}}};
    struct hm_domain vhosts[16];
    struct hm_claim claims[16];
    struct hm_message message =
        HM_MSG(host_config, .services = services, .services_count = words[0] != 0);
    uint32_t count = 0;
    services[0].vhosts = vhosts;
    for (; *words; words++) {
        struct hm_service *last = &services[message.host_config.services_count - 1];
        if (*words == ' ') {
            last[1] = (struct hm_service){last->name, .port = last->port + 1u};
            last[1].vhosts = vhosts + count;
            message.host_config.services_count++;
        } else if (*words >= '0' && *words <= '9') {
            struct hm_label *tag = &tags[last - services];
            char address[] = HM_ADDRESS_TAG "10.0.0.?";
            address[sizeof address - 2] = *words;
            tag->name = hm_name_of(address);
            last->port = 80;
            last->tags = tag;
            last->tags_count = 1;
        } else if (*words != '-') {
            vhosts[count].name = (struct hm_bytes){(const uint8_t *)words, 1};
            claims[count] = (struct hm_claim){vhosts[count].name, last->name};
            last->vhosts_count++;
            count++;
        }
    }
    hm_message_encode(&config, &message);
    return apply(state, number, 0,
                 &HM_MSG(request_host, .state = {id_of(number), {1, seq}, hm_buf_view(&config)},
                         .claims = claims, .claims_count = count));
}

TEST(test_a_service_continues_without_a_site)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    serve(state, 2, 1, "xyz w");
    assert_string_equal(change_host(state, 3, 1, "z", "other").reason, "z belongs to service web");
    serve(state, 2, 2, "x w");
    assert_string_equal(owner_of(state, "y"), "nobody");
    assert_string_equal(owner_of(state, "z"), "other"); /* the service that was waiting */
    assert_string_equal(change_host(state, 3, 2, "y", "other").reason, "");
    /* One of its instances is restarted. */
    serve(state, 2, 3, "x");
    assert_non_null(strstr(change_host(state, 3, 3, "w", "other").reason, "which is offline"));
    serve(state, 2, 4, "1u 2v");
    serve(state, 2, 5, "2v");
    assert_non_null(strstr(change_host(state, 3, 4, "u", "other").reason, "which is offline"));
    serve(state, 2, 6, "x");
    /* The host fails and returns without the site, which is then reserved for its service. */
    fail_host(state, 2);
    assert_string_equal(owner_of(state, "x"), "web");
    join(state, 2, "a");
    serve(state, 2, 1, "-");
    assert_string_equal(owner_of(state, "x"), "nobody");
    assert_non_null(strstr(change_host(state, 3, 5, "x", "other").reason, "which is offline"));
    free_state(state);
}

static struct hm_outcome allow(struct hm_state *state, uint64_t seq, const char *key,
                               const char *suffix)
{
    struct hm_change change = {.scope = hm_name_of(HM_SCOPE_VHOSTS_ALLOW),
                               .key = hm_bytes_of_text(key),
                               .present = suffix != NULL,
                               .value = hm_bytes_of_text(suffix ? suffix : "")};
    struct hm_message write = write_of(&change, NULL);
    struct hm_outcome outcome = apply(state, 1, seq, &write);
    assert_int_equal(outcome.status, HM_OK);
    return outcome;
}

TEST(test_only_allowed_virtual_hosts_are_granted)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    change_host(state, 2, 1, "old.example", "old"); /* no restrictions yet */
    allow(state, 1, "corp corp.internal", "corp.internal");
    allow(state, 2, "lab corp.internal", "corp.internal");
    allow(state, 3, "lab lab.internal", "lab.internal");
    struct hm_outcome refused = change_host(state, 3, 1, "shop.example", "shop");
    assert_int_equal(refused.status, HM_OK); /* the config is accepted, but not the claim */
    assert_int_equal(refused.events, 2);     /* its config and its address record */
    assert_string_equal(refused.reason,
                        "shop.example is outside vhosts_allow (corp.internal, lab.internal)");
    assert_string_equal(owner_of(state, "shop.example"), "nobody");
    static const struct {
        const char *key;
        const char *owner;
    } rows[] = {
        {"corp.internal", "web"},     {"a.b.corp.internal", "web"}, {"x.lab.internal", "web"},
        {"xcorp.internal", "nobody"}, {".internal", "nobody"},      {"corp.internal.x", "nobody"},
        {"internal", "nobody"},
    };
    uint64_t seq = 2;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        change_host(state, 3, seq++, rows[i].key, "web");
        assert_string_equal(owner_of(state, rows[i].key), rows[i].owner);
    }
    /* An earlier grant remains until its host releases it. After that, no service can claim the
     * name. */
    assert_string_equal(owner_of(state, "old.example"), "old");
    change_host(state, 3, seq++, "old.example", "new");
    assert_string_equal(change_host(state, 2, 2, "old.example", "old").reason, "");
    change_host(state, 2, 3, "", "");
    assert_string_equal(owner_of(state, "old.example"), "nobody");
    free_state(state);
}

static struct hm_outcome request_vhosts(struct hm_state *state, uint8_t number, uint64_t seq,
                                        const struct hm_claim *claims, uint32_t count)
{
    return apply(state, number, 0,
                 &(struct hm_message){.kind = HM_MSG_request_host,
                                      .request_host = {.state = {.host = id_of(number),
                                                                 .version = {1, seq},
                                                                 .config = hm_bytes_of_text("c")},
                                                       .claims = (struct hm_claim *)claims,
                                                       .claims_count = count}});
}

static struct hm_claim claim_of(const char *key, const char *owner)
{
    return (struct hm_claim){.key = hm_bytes_of_text(key), .owner = hm_name_of(owner)};
}

/* Names that machines trust implicitly are granted only if exactly that name is allowed. */
TEST(test_some_names_are_more_than_a_site)
{
    static const char *const names[] = {"wpad.corp.internal", "isatap.lab.corp.internal",
                                        "db1.host.corp.internal", "*.corp.internal"};
    struct hm_state *state = founded();
    struct hm_outcome outcome;
    join(state, 2, "a");
    assert_non_null(
        strstr(change_host(state, 2, 1, "wpad.test", "x").reason, "is a reserved name"));
    /* As a zone does automatically. */
    allow(state, 1, "corp.internal corp.internal", "corp.internal");
    for (uint64_t i = 0; i < sizeof names / sizeof *names; i++) {
        outcome = change_host(state, 2, 2 + i, names[i], "x");
        assert_non_null(strstr(outcome.reason, "is a reserved name"));
        assert_string_equal(owner_of(state, names[i]), "nobody");
    }
    outcome = change_host(state, 2, 10, "Shop.corp.internal", "x");
    assert_string_equal(outcome.reason, "Shop.corp.internal is not a valid lowercase domain name");
    assert_string_equal(change_host(state, 2, 11, "host.corp.internal", "x").reason, "");
    assert_string_equal(change_host(state, 2, 12, "my-wpad.corp.internal", "x").reason, "");
    allow(state, 2, "corp.internal wpad.corp.internal", "wpad.corp.internal");
    assert_string_equal(change_host(state, 2, 13, "wpad.corp.internal", "x").reason, "");
    assert_non_null(strstr(change_host(state, 2, 15, "isatap.corp.internal", "x").reason,
                           "is a reserved name"));
    assert_string_equal(change_host(state, 2, 16, "corp.internal", "x").reason, "");
    free_state(state);
}

TEST(test_only_domain_names_are_granted)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    assert_string_equal(change_host(state, 2, 1, "../../x", "web").reason,
                        "../../x is not a valid lowercase domain name");
    change_host(state, 2, 2, "-x.shop.example", "web");
    assert_string_equal(owner_of(state, "-x.shop.example"), "nobody");
    free_state(state);
}

TEST(test_a_grant_stays_when_its_replacement_is_refused)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    allow(state, 1, "z", "corp.internal");
    change_host(state, 2, 1, "old.corp.internal", "web");
    change_host(state, 3, 1, "theirs.corp.internal", "theirs");
    assert_string_equal(
        change_host(state, 2, 2, "new.example", "web").reason,
        "new.example is outside vhosts_allow (corp.internal); earlier virtual hosts are kept");
    assert_string_equal(owner_of(state, "old.corp.internal"), "web");
    assert_string_equal(
        change_host(state, 2, 3, "theirs.corp.internal", "web").reason,
        "theirs.corp.internal belongs to service theirs; earlier virtual hosts are kept");
    assert_string_equal(owner_of(state, "old.corp.internal"), "web");

    /* The other claims are granted, and another service on the host may take a retained name. */
    const struct hm_claim more[] = {claim_of("new.example", "web"),
                                    claim_of("more.corp.internal", "web"),
                                    claim_of("old.corp.internal", "other")};
    request_vhosts(state, 2, 4, more, 2);
    assert_string_equal(owner_of(state, "old.corp.internal"), "web");
    assert_string_equal(owner_of(state, "more.corp.internal"), "web");
    request_vhosts(state, 2, 5, more, 3);
    assert_string_equal(owner_of(state, "old.corp.internal"), "other");

    /* Retained names are released when a new claim is granted, or when the service is removed. */
    change_host(state, 2, 6, "last.corp.internal", "web");
    assert_string_equal(owner_of(state, "more.corp.internal"), "nobody");
    assert_string_equal(owner_of(state, "old.corp.internal"), "nobody");
    change_host(state, 2, 7, "new.example", "another");
    assert_string_equal(owner_of(state, "last.corp.internal"), "nobody");
    free_state(state);
}

/* Checks the refusal reason for a service, and the virtual host that it retains. NULL means
 * none. */
static void expect_refusal(const struct hm_outcome *outcome, const char *service,
                           const char *reason, const char *retained)
{
    struct hm_arena arena = {0};
    const char *found = NULL;
    const struct hm_service_refusals refusals = hm_service_refusals_decode(outcome->data, &arena);
    assert_int_equal(refusals.services_count > 0, outcome->data.size > 0);
    HM_EACH(refusals.services, refusals.services_count, refusal) {
        const struct hm_claim_refusal *one = &refusal->claim;
        if (hm_name_is(&one->service, service)) {
            assert_null(found);
            assert_non_null(reason);
            assert_true(hm_bytes_equal(one->reason, hm_bytes_of_text(reason)));
            assert_int_equal(one->retained_count, retained != NULL);
            assert_true(!retained ||
                        hm_bytes_equal(one->retained[0].name, hm_bytes_of_text(retained)));
            found = reason;
        }
    }
    assert_ptr_equal(found, reason);
    hm_arena_fini(&arena);
}

TEST(test_each_service_learns_its_own_grants)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    change_host(state, 3, 1, "theirs.test", "theirs");
    change_host(state, 2, 1, "api.test", "api");
    allow(state, 1, "z", "test");
    const struct hm_claim claims[] = {claim_of("fine.test", "fine"), claim_of("web.example", "web"),
                                      claim_of("theirs.test", "web"),
                                      claim_of("theirs.test", "api")};
    struct hm_outcome outcome = request_vhosts(state, 2, 2, claims, 4);
    static const char both[] =
        "web.example is outside vhosts_allow (test); also refused: theirs.test";
    assert_string_equal(outcome.reason, both);
    expect_refusal(&outcome, "web", both, NULL);
    expect_refusal(&outcome, "api",
                   "theirs.test belongs to service theirs; earlier virtual hosts are kept",
                   "api.test");
    expect_refusal(&outcome, "fine", NULL, NULL);
    HM_LOCAL(hm_arena, arena);
    const struct hm_service_refusals all = hm_service_refusals_decode(outcome.data, &arena);
    assert_int_equal(all.services[0].vhosts_count, 2);
    assert_true(hm_text_is(all.services[0].vhosts[1].name, "theirs.test"));
    assert_int_equal(hm_service_refusals_to_message(&all, HM_FEATURE_2_1, &arena).kind,
                     HM_MSG_refusals);
    /* The same again. */
    outcome = request_vhosts(state, 2, 2, claims, 4);
    expect_refusal(&outcome, "api",
                   "theirs.test belongs to service theirs; earlier virtual hosts are kept",
                   "api.test");
    expect_refusal(&outcome, "web", both, NULL);
    outcome = request_vhosts(state, 2, 3, claims, 1);
    assert_int_equal(outcome.data.size, 0);
    assert_string_equal(outcome.reason, "");
    free_state(state);
}

TEST(test_a_host_learns_the_number_of_its_refusals)
{
    struct hm_state *state = founded();
    char keys[20][32];
    struct hm_claim claims[20];
    join(state, 2, "a");
    allow(state, 1, "z", "test");
    for (unsigned i = 0; i < 20; i++) {
        snprintf(keys[i], sizeof keys[i], "shop-%02u.in-many.example", i);
        claims[i] = claim_of(keys[i], "web");
    }
    assert_string_equal(request_vhosts(state, 2, 1, claims, 20).reason,
                        "shop-00.in-many.example is outside vhosts_allow (test); also refused: "
                        "shop-01.in-many.example, shop-02.in-many.example, "
                        "shop-03.in-many.example, shop-04.in-many.example, "
                        "shop-05.in-many.example, 14 more");
    free_state(state);
}

/* A client announces and withdraws names endlessly. Earlier reservations must not be evicted. */
TEST(test_reservations_are_bounded)
{
    struct hm_state *state = founded();
    static char keys[1000][32];
    static struct hm_claim claims[1000];
    join(state, 2, "a");
    join(state, 3, "b");
    change_host(state, 2, 1, "shop.test", "shop");
    for (unsigned turn = 0; turn < 24; turn++) {
        for (unsigned i = 0; i < 1000; i++) {
            snprintf(keys[i], sizeof keys[i], "n%u-%u.test", turn, i);
            claims[i] = claim_of(keys[i], "flood");
        }
        assert_int_equal(request_vhosts(state, 3, turn + 1, claims, 1000).status, HM_OK);
        if (turn == 18) {
            fail_host(state, 2);
        }
        assert_true(hm_state_view(state)->records.count < RESERVED_MAX + 1010);
    }
    assert_string_equal(owner_of(state, "shop.test"), "shop");
    join(state, 4, "c");
    assert_non_null(strstr(change_host(state, 4, 1, "shop.test", "x").reason, "--take-over"));
    free_state(state);
}

/* A deploy moves the first service to the end of the list. No site may be lost as a result. */
TEST(test_a_host_with_too_many_claims_keeps_its_grants)
{
    struct hm_state *state = founded();
    static char keys[HM_STATE_CLAIMS_MAX + 1][32];
    static struct hm_claim claims[HM_STATE_CLAIMS_MAX + 2];
    join(state, 2, "a");
    for (unsigned i = 0; i <= HM_STATE_CLAIMS_MAX; i++) {
        snprintf(keys[i], sizeof keys[i], "n%u.test", i);
        claims[i] = claim_of(keys[i], "web");
    }
    claims[HM_STATE_CLAIMS_MAX + 1] = claims[0];
    request_vhosts(state, 2, 1, claims, HM_STATE_CLAIMS_MAX + 1);
    assert_string_equal(owner_of(state, keys[HM_STATE_CLAIMS_MAX]), "nobody");
    assert_int_equal(request_vhosts(state, 2, 2, claims + 1, HM_STATE_CLAIMS_MAX + 1).events, 1);
    free_state(state);
}

TEST(test_a_waiting_claim_is_granted_once_it_is_allowed)
{
    struct hm_state *state = founded();
    for (uint8_t i = 2; i < 5; i++) {
        join(state, i, (const char *[]){"a", "b", "c"}[i - 2]);
    }
    allow(state, 1, "z", "corp.internal");
    change_host(state, 4, 1, "shop.example", "late");
    change_host(state, 3, 1, "shop.example", "first");
    change_host(state, 2, 1, "shop.elsewhere", "x");
    struct hm_outcome widened = allow(state, 2, "y", "example");
    assert_int_equal(widened.events, 2);
    /* The index of the change itself. */
    assert_int_equal(widened.index + 1, hm_state_view(state)->index);
    assert_string_equal(owner_of(state, "shop.example"), "first"); /* in order of hosts */
    assert_string_equal(owner_of(state, "shop.elsewhere"), "nobody");
    /* Allowing less revokes no grant. Removing all restrictions grants every claim. */
    assert_int_equal(allow(state, 3, "y", NULL).events, 1);
    assert_string_equal(owner_of(state, "shop.example"), "first");
    assert_int_equal(allow(state, 4, "z", NULL).events, 2);
    assert_string_equal(owner_of(state, "shop.elsewhere"), "x");
    free_state(state);
}

#define HOSTS 8u
#define KEYS  6u

/* Checks the claims on `key` against each host's own list. */
static void check_claims(const struct hm_claims *claims, struct hm_bytes key,
                         const struct hm_name owners[2])
{
    struct hm_name first = {0};
    bool held[2] = {false};
    for (uint8_t host = HOSTS; host > 0; host--) {
        uint32_t count;
        struct hm_id id = id_of(host);
        const struct hm_claim *list = hm_claims_of(claims, &id, &count);
        for (uint32_t i = count; i > 0; i--) {
            if (hm_bytes_equal(list[i - 1].key, key)) {
                first = list[i - 1].owner;
                held[hm_name_equal(&first, &owners[1])] = true;
            }
        }
    }
    struct hm_name next = {0};
    assert_int_equal(hm_claims_next_owner(claims, key, &next), held[0] || held[1]);
    assert_true(hm_name_equal(&next, &first));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(hm_claims_held(claims, key, &owners[i]), held[i]);
    }
}

TEST(test_the_table_lists_what_hosts_request)
{
    struct hm_random random;
    struct hm_claims claims = {0};
    const struct hm_name owners[2] = {hm_name_of("shop"), hm_name_of("blog")};
    const char *const keys[KEYS] = {"a", "b", "c", "d", "e", "f"};
    hm_random_init(&random, 1);
    for (int turn = 0; turn < 3000; turn++) {
        struct hm_claim list[KEYS];
        uint32_t count = (uint32_t)hm_random_below(&random, KEYS + 1);
        for (uint32_t i = 0; i < count; i++) {
            list[i].key = hm_bytes_of_text(keys[hm_random_below(&random, KEYS)]);
            list[i].owner = owners[hm_random_below(&random, 2)];
        }
        struct hm_id host = id_of((uint8_t)hm_random_between(&random, 1, HOSTS));
        hm_claims_set(&claims, &host, list, count);
        for (size_t i = 0; i < KEYS; i++) {
            check_claims(&claims, hm_bytes_of_text(keys[i]), owners);
        }
    }
    hm_claims_fini(&claims);
}
