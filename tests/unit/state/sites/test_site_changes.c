/* Tests the rules of the state machine for declared sites. */
#include "core/state/outages/outage_records.h"
#include "core/state/retained_events.h"
#include "core/state/sites/obsolete_rules.h"
#include "tests/unit/state/sites/site_world.h"

#define ABSENT "absent"

static const char *value_of(struct world *world, const char *scope, const char *key)
{
    const struct hm_record *record = record_of(world, scope, key);
    return record ? (const char *)hm_arena_copy(&world->arena, record->value).data : ABSENT;
}

static const char *allowlist_of(struct world *world, const char *name)
{
    const struct hm_name_rules rules = hm_site_rules_of(
        &view_of(world)->records, hm_bytes_of_text(name), &(struct hm_name){0}, &world->arena);
    return rules.traits & HM_SITE_RESTRICTED
               ? (const char *)hm_arena_copy(&world->arena, rules.site.allow).data
               : ABSENT;
}

#define ASSERT_SITE(name, service, networks)                                   \
    do {                                                                       \
        assert_string_equal(value_of(&world, HM_SCOPE_VHOSTS, name), service); \
        assert_string_equal(allowlist_of(&world, name), networks);             \
    } while (0)

static size_t count_records(struct world *world, const char *scope)
{
    struct hm_range all = hm_records_range(&view_of(world)->records, scope);
    return all.end - all.first;
}

static struct hm_site_change with_redirect(struct hm_site_change change)
{
    static struct hm_domain redirect;
    redirect.name = hm_bytes_of_text(WWW);
    change.site.redirects = &redirect;
    change.site.redirects_count = 1;
    return change;
}

TEST(errors_name_their_field_and_item)
{
    static const struct {
        const char *prefix, *service, *allow;
        enum hm_site_field field;
    } cases[] = {{"", "b", "any", HM_SITE_FIELD_ROUTE_PREFIX},
                 {"/a", "b", "any", HM_SITE_FIELD_ROUTE_PREFIX},
                 {"/b\nonly=", "b", "any", HM_SITE_FIELD_ROUTE_PREFIX},
                 {"/b c", "b", "any", HM_SITE_FIELD_ROUTE_PREFIX},
                 {"/b", "", "any", HM_SITE_FIELD_ROUTE_SERVICE},
                 {"/b", "nginx-sites", "any", HM_SITE_FIELD_ROUTE_SERVICE},
                 {"/b", "b", "any,private", HM_SITE_FIELD_ROUTE_ALLOW},
                 {"/b", "b", "10.0.0.1/8", HM_SITE_FIELD_ROUTE_ALLOW}};
    HM_EACH(cases, HM_COUNT(cases), one) {
        struct hm_declared_route routes[] = {{.prefix = hm_bytes_of_text("/a")},
                                             {hm_bytes_of_text(one->prefix),
                                              hm_name_of(one->service), false,
                                              hm_bytes_of_text(one->allow)}};
        struct hm_site_declaration site = {hm_bytes_of_text(SHOP), hm_name_of("shop"),
                                           .routes = routes, .routes_count = 2};
        struct hm_site_error error;
        assert_false(hm_site_declaration_is_valid(&site, &error));
        assert_int_equal(error.field, one->field);
        assert_int_equal(error.item, 1);
    }
}

TEST(a_declaration_is_one_event_and_is_idempotent)
{
    HM_LOCAL(world, world);
    begin(&world);
    uint64_t index = view_of(&world)->index;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(
            change_site(&world, with_redirect(declaration_of(&world, SHOP, "shop", "private"))), 0);
        assert_int_equal(view_of(&world)->index, index + 1);
    }
    ASSERT_SITE(SHOP, "shop", "private");
    ASSERT_SITE(WWW, "shop", "private");
    declare(&world, SHOP, "store", "any");
    ASSERT_SITE(SHOP, "store", ABSENT);
    ASSERT_SITE(WWW, ABSENT, ABSENT);
    assert_int_equal(count_records(&world, HM_SCOPE_SITE_USES), 1);
}

TEST(one_bad_change_refuses_all)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(write_record(&world, HM_SCOPE_VHOSTS_ALLOW, "example example", "example"), 0);
    struct hm_site_change changes[] = {declaration_of(&world, PREVIEW, "shop", "any"),
                                       declaration_of(&world, SHOP, "shop", "any")};
    declare(&world, SHOP, "shop", "private");
    assert_int_equal(change_sites(&world, changes, 2, false), HM_SITE_REFUSAL_CHANGED);
    changes[1] = changes[0];
    assert_int_equal(change_sites(&world, changes, 2, false), HM_SITE_REFUSAL_DUPLICATE);
    changes[1] = declaration_of(&world, "shop.test", "shop", "any");
    assert_int_equal(change_sites(&world, changes, 2, true), HM_SITE_REFUSAL_NOT_ALLOWED);
    changes[1] = declaration_of(&world, WWW, "shop", "everyone");
    assert_int_equal(change_sites(&world, changes, 2, false), HM_SITE_REFUSAL_INVALID);
}

TEST(a_redirect_moves_only_together_with_its_site)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(
        change_site(&world, with_redirect(declaration_of(&world, SHOP, "shop", "any"))), 0);
    struct hm_site_change changes[] = {with_redirect(declaration_of(&world, PREVIEW, "new", "any")),
                                       declaration_of(&world, SHOP, "shop", "any")};
    assert_int_equal(change_sites(&world, changes, 1, true), HM_SITE_REFUSAL_DUPLICATE);
    assert_int_equal(change_site(&world, declaration_of(&world, WWW, "shop", "any")),
                     HM_SITE_REFUSAL_DUPLICATE);
    assert_int_equal(delete_site(&world, WWW, HM_SITE_DELETE), HM_SITE_REFUSAL_NOT_FOUND);
    assert_int_equal(change_sites(&world, changes, 2, false), 0);
    ASSERT_SITE(WWW, "new", ABSENT);
}

TEST(hosts_and_roles_cannot_change_a_declared_name)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    declare(&world, SHOP, "shop", "private");
    declare(&world, WWW, "shop", "any");
    assert_true(announce(&world, FIRST, "shop", SHOP, ""));
    assert_true(announce(&world, FIRST, "Shop", SHOP, "allow=any"));
    assert_true(announce(&world, FIRST, "shop", SHOP, "allow=any"));
    assert_false(announce(&world, FIRST, "thief", SHOP, "allow=any"));
    assert_true(announce(&world, SECOND, "shop", WWW, "route=/a=b"));
    fail_host(&world, SECOND);
    struct hm_claim claim = {hm_bytes_of_text(SHOP), hm_name_of("thief")};
    assert_int_equal(apply(&world, &HM_MSG(request_takeover, &claim, 1)), HM_NAME_TAKEN);
    assert_int_equal(write_record(&world, HM_SCOPE_VHOST_ALLOWLISTS, WWW, "private"), HM_DENIED);
    assert_int_equal(write_record(&world, HM_SCOPE_SITES, WWW, "x"), HM_DENIED);
    assert_int_equal(write_record(&world, HM_SCOPE_SITE_USES, "a exclusive b", "x"), HM_DENIED);
    ASSERT_SITE(SHOP, "shop", "private");
    ASSERT_SITE(WWW, "shop", ABSENT);
    assert_int_equal(count_records(&world, HM_SCOPE_RESERVED), 0);
}

TEST(a_take_over_ends_the_reservation)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_true(announce(&world, FIRST, "old", SHOP, ""));
    struct hm_site_change change = declaration_of(&world, SHOP, "shop", "any");
    assert_int_equal(change_site(&world, change), HM_SITE_REFUSAL_TAKEN);
    fail_host(&world, FIRST);
    assert_int_equal(change_site(&world, change), HM_SITE_REFUSAL_TAKEN);
    assert_int_equal(change_sites(&world, &change, 1, true), 0);
    assert_int_equal(count_records(&world, HM_SCOPE_RESERVED), 0);
    ASSERT_SITE(SHOP, "shop", ABSENT);
}

TEST(an_internal_instance_holds_a_name_only_while_it_has_an_allowlist)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_false(announce(&world, FIRST, "shop", SHOP, "allow=private"));
    ASSERT_SITE(SHOP, ABSENT, ABSENT);
    declare(&world, SHOP, "shop", "any");
    assert_false(announce(&world, FIRST, "shop", SHOP, "allow=private"));
    declare(&world, SHOP, "shop", "private");
    assert_true(announce(&world, FIRST, "shop", SHOP, "allow=private"));
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_DELETE), 0);
    ASSERT_SITE(SHOP, ABSENT, ABSENT);

    /* A waiting claim neither keeps the grant of a public instance, nor inherits it. */
    assert_true(announce(&world, SECOND, "shop", SHOP, ""));
    assert_true(announce(&world, SECOND, "shop", "", ""));
    ASSERT_SITE(SHOP, ABSENT, ABSENT);
    assert_true(announce(&world, SECOND, "shop", SHOP, ""));
    assert_false(announce(&world, SECOND, "shop", SHOP, "allow=private"));
    ASSERT_SITE(SHOP, ABSENT, ABSENT);
    assert_int_equal(count_records(&world, HM_SCOPE_RESERVED), 0);
}

/* Returns true if the loss of an allowlist makes the hosts submit their configs again, although a
 * public instance keeps the claim of the host. */
static bool notifies_of_waiting_instance(uint32_t level, const char *tags)
{
    HM_LOCAL(world, world);
    HM_LOCAL(hm_buf, config);
    world.feature = level;
    begin_with_hosts(&world);
    declare(&world, SHOP, "shop", "private");
    struct hm_domain site = {hm_bytes_of_text(SHOP)};
    struct hm_service instances[] = {
        {hm_name_of("shop"), 80, 1, .vhosts = &site, .vhosts_count = 1},
        {hm_name_of("shop"), 81, 1, .vhosts = &site, .vhosts_count = 1}};
    instances[1].tags = split_roles(&world, tags, &instances[1].tags_count);
    hm_message_encode(&config, &HM_MSG(host_config, .services = instances, .services_count = 2));
    struct hm_claim claim = {site.name, hm_name_of("shop")};
    const struct hm_message request =
        HM_MSG(request_host, {id_of(&world, FIRST), {1, 1}, hm_buf_view(&config)}, .claims = &claim,
               .claims_count = 1);
    assert_int_equal(apply_as(&world, FIRST, &request).status, HM_OK);
    declare(&world, SHOP, "shop", "any");
    struct hm_message event;
    struct hm_bytes last = hm_state_event(world.state, view_of(&world)->index)->body;
    return hm_message_decode_only(last, HM_MSG_user_event, &world.arena, &event) == HM_OK &&
           hm_text_is(event.user_event.name, HM_NAMES_EVENT);
}

TEST(a_host_learns_that_an_instance_waits_beside_the_holder_of_the_name)
{
    assert_true(notifies_of_waiting_instance(HM_FEATURE_3_0, "allow=private"));
    assert_false(notifies_of_waiting_instance(HM_FEATURE_3_0, ""));
    assert_false(notifies_of_waiting_instance(HM_FEATURE_2_1, "allow=private"));
}

static void begin_with_previews(struct world *world)
{
    begin_with_hosts(world);
    assert_int_equal(write_record(world, HM_SCOPE_VHOSTS_ALLOW, "a", "example"), HM_OK);
    assert_int_equal(write_record(world, HM_SCOPE_VHOSTS_ALLOW, "b", "*." PREVIEW), HM_OK);
}

TEST(a_claim_follows_the_allowlist_of_its_wildcard)
{
    HM_LOCAL(world, world);
    begin_with_previews(&world);
    assert_false(announce(&world, FIRST, "preview", "a." PREVIEW, "allow=private"));
    declare(&world, "*." PREVIEW, "shop", "10.0.0.1");
    assert_true(announce(&world, SECOND, "preview", "b." PREVIEW, ""));
    ASSERT_SITE("a." PREVIEW, "preview", "10.0.0.1");
    declare(&world, "*." PREVIEW, "shop", "any");
    ASSERT_SITE("a." PREVIEW, ABSENT, ABSENT);
    ASSERT_SITE("b." PREVIEW, "preview", ABSENT);
    declare(&world, "*." PREVIEW, "shop", "10.0.0.2");
    ASSERT_SITE("a." PREVIEW, "preview", "10.0.0.2");
    assert_int_equal(count_records(&world, HM_SCOPE_VHOST_ALLOWLISTS), 0);
}

TEST(the_internal_preview_of_a_failed_host_ends_with_the_allowlist)
{
    HM_LOCAL(world, world);
    begin_with_previews(&world);
    declare(&world, "*." PREVIEW, "shop", "private");
    assert_true(announce(&world, FIRST, "preview", "a." PREVIEW, "allow=private"));
    assert_true(announce(&world, SECOND, "preview", "b." PREVIEW, ""));
    fail_host(&world, FIRST);
    fail_host(&world, SECOND);
    declare(&world, SHOP, "shop", "any");
    ASSERT_SITE("a." PREVIEW, "preview", "private");
    assert_int_equal(delete_site(&world, "*." PREVIEW, HM_SITE_DELETE), 0);
    ASSERT_SITE("a." PREVIEW, ABSENT, ABSENT);
    ASSERT_SITE("b." PREVIEW, "preview", ABSENT);
    assert_int_equal(count_records(&world, HM_SCOPE_RESERVED), 1);
}

TEST(a_host_that_returns_with_a_waiting_claim_ends_the_grant_of_its_lost_site)
{
    HM_LOCAL(world, world);
    begin_with_previews(&world);
    assert_true(announce(&world, FIRST, "preview", "a." PREVIEW, ""));
    fail_host(&world, FIRST);
    assert_int_equal(join(&world, FIRST, "h1", "host"), HM_OK);
    assert_false(announce(&world, FIRST, "preview", "a." PREVIEW, "allow=private"));
    ASSERT_SITE("a." PREVIEW, ABSENT, ABSENT);
}

TEST(a_restore_releases_the_names_that_release_1_3_has_granted_to_internal_instances)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    const struct hm_name scope = hm_name_of(HM_SCOPE_SITES);
    const char *const names[] = {SHOP, WWW};
    for (uint16_t key = FIRST; key <= SECOND; key++) {
        const char *name = names[key - FIRST];
        declare(&world, name, "shop", "private");
        assert_true(announce(&world, key, "shop", name, "allow=private"));
    }
    HM_EACH(names, HM_COUNT(names), name) {
        assert_true(hm_records_delete((struct hm_records *)&view_of(&world)->records, &scope,
                                      hm_bytes_of_text(*name), view_of(&world)->index + 1));
    }
    /* The restored node displaces the second host. */
    const struct hm_message restore =
        HM_MSG(request_recover, .history = {{8}}, .survivor = member_of(&world, 9, "h2", "control"),
               .key = key_of(&world, 9));
    assert_int_equal(apply(&world, &restore), HM_OK);
    assert_int_equal(count_records(&world, HM_SCOPE_VHOSTS), 0);
}

TEST(a_rule_tag_of_release_1_3_claims_only_declared_names)
{
    static const char *const tags[] = {"route=/a=b", ("redirect=" WWW), "allow=10.0.0.1"};
    HM_LOCAL(world, world);
    begin_with_previews(&world);
    declare(&world, "*." PREVIEW, "shop", "private");
    declare(&world, SHOP, "shop", "private");
    HM_EACH(tags, HM_COUNT(tags), tag) {
        assert_false(announce(&world, FIRST, "shop", "a." PREVIEW, *tag));
        ASSERT_SITE("a." PREVIEW, ABSENT, "private");
        assert_true(announce(&world, SECOND, "shop", SHOP, *tag));
    }
}

TEST(the_first_site_command_deletes_the_stored_rules_of_release_1_3)
{
    static const char *const scopes[] = {HM_SCOPE_VHOST_ALLOWLISTS, HM_SCOPE_RETAINED_RULES,
                                         HM_SCOPE_ALLOWLIST_ORDER, HM_SCOPE_SITE_USES};
    const char *key = "shop exclusive h1";
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    HM_EACH(scopes, HM_COUNT(scopes), scope) {
        assert_int_equal(write_record(&world, *scope, key, "private"), HM_DENIED);
        hm_records_load(
            (struct hm_records *)&view_of(&world)->records,
            &(struct hm_record){.scope = hm_name_of(*scope), .key = hm_bytes_of_text(key)});
    }
    assert_true(announce(&world, FIRST, "shop", PREVIEW, ""));
    fail_host(&world, FIRST);
    HM_EACH(scopes, HM_COUNT(scopes), scope) {
        assert_int_equal(count_records(&world, *scope), 1);
    }
    declare(&world, SHOP, "shop", "private");
    HM_EACH(scopes, HM_COUNT(scopes), scope) {
        assert_null(record_of(&world, *scope, key));
    }
    assert_int_equal(count_records(&world, HM_SCOPE_SITE_USES), 1);
}

TEST(a_deletion_leaves_only_the_claims_of_instances)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    declare(&world, SHOP, "shop", "private");
    declare(&world, WWW, "shop", "any");
    assert_true(announce(&world, FIRST, "shop", WWW, ""));
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_RELEASE), HM_SITE_REFUSAL_IN_USE);
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_DELETE), 0);
    assert_int_equal(delete_site(&world, WWW, HM_SITE_DELETE), 0);
    ASSERT_SITE(SHOP, ABSENT, ABSENT);
    ASSERT_SITE(WWW, "shop", ABSENT);

    assert_int_equal(delete_site(&world, WWW, HM_SITE_RELEASE), HM_SITE_REFUSAL_IN_USE);
    fail_host(&world, FIRST);
    assert_int_equal(delete_site(&world, WWW, HM_SITE_RELEASE), 0);
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_RELEASE), HM_SITE_REFUSAL_NOT_FOUND);
    static const char *const scopes[] = {HM_SCOPE_SITES, HM_SCOPE_SITE_USES, HM_SCOPE_VHOSTS,
                                         HM_SCOPE_RESERVED};
    HM_EACH(scopes, HM_COUNT(scopes), scope) {
        assert_int_equal(count_records(&world, *scope), 0);
    }
}

TEST(redirects_count_toward_the_limit_of_a_request)
{
    HM_LOCAL(world, world);
    begin(&world);
    HM_AUTO_FREE struct hm_site_change *changes = hm_alloc(HM_SITE_CHANGES_MAX, sizeof *changes);
    for (unsigned i = 0; i < HM_SITE_CHANGES_MAX; i++) {
        char name[32];
        snprintf(name, sizeof name, "s%u.example", i);
        changes[i] = declaration_of(&world, name, "shop", "private");
    }
    changes[0] = with_redirect(changes[0]);
    assert_int_equal(change_sites(&world, changes, HM_SITE_CHANGES_MAX, false),
                     HM_SITE_REFUSAL_LIMIT);
    assert_int_equal(change_sites(&world, changes, HM_SITE_CHANGES_MAX - 1, false), 0);
    assert_int_equal(count_records(&world, HM_SCOPE_VHOSTS), HM_SITE_CHANGES_MAX);
}

static bool is_deployed(struct world *world, const char *service)
{
    return record_of(world, HM_SCOPE_DEPLOYED_SERVICES, service) != NULL;
}

TEST(test_a_service_is_deployed_from_its_first_instance_until_its_last_site_ends)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    declare(&world, SHOP, "shop", HM_ALLOW_ANY);
    declare(&world, PREVIEW, "shop", HM_ALLOW_ANY);
    assert_false(is_deployed(&world, "shop"));
    assert_true(announce(&world, FIRST, "Shop", "", ""));
    assert_true(announce(&world, FIRST, "blog", "", ""));
    assert_true(is_deployed(&world, "shop") && !is_deployed(&world, "blog"));
    assert_int_equal(delete_site(&world, PREVIEW, HM_SITE_DELETE), 0);
    declare(&world, WWW, "blog", HM_ALLOW_ANY);
    assert_true(is_deployed(&world, "shop") && is_deployed(&world, "blog"));
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_DELETE), 0);
    assert_false(is_deployed(&world, "shop"));
}

static enum hm_status forget(struct world *world, uint16_t origin, const char *name)
{
    struct hm_message request =
        HM_MSG(request_emit, hm_bytes_of_text(HM_FORGET_EVENT), hm_bytes_of_text(name));
    return apply_as(world, origin, &request).status;
}

TEST(forgetting_a_host_does_not_end_the_outage_of_a_declared_site)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    declare(&world, SHOP, "shop", HM_ALLOW_ANY);
    assert_true(announce(&world, FIRST, "shop", "", ""));
    fail_host(&world, FIRST);
    assert_int_equal(forget(&world, LEADER, "h1"), HM_OK);
    assert_true(is_deployed(&world, "shop"));
    assert_int_equal(forget(&world, LEADER, "shop"), HM_OK);
    assert_false(is_deployed(&world, "shop"));
}

TEST(only_a_machine_that_could_announce_its_instances_releases_a_held_host)
{
    enum { THIRD = SECOND + 1, OTHER };
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(admit(&world, by_root, THIRD, "h3", "host"), HM_OK);
    assert_int_equal(admit(&world, by_root, OTHER, "d1", "dns"), HM_OK);
    struct hm_node_ref nodes[3];
    for (uint16_t key = FIRST; key <= THIRD; key++) {
        assert_true(announce(&world, key, "shop", SHOP, ""));
        nodes[key - FIRST] = (struct hm_node_ref){id_of(&world, key)};
    }
    assert_int_equal(apply(&world, &HM_MSG(request_fail, nodes, 3, .brake_ms = 60000)), HM_OK);
    assert_int_equal(forget(&world, OTHER, "h1"), HM_DENIED);
    assert_int_equal(count_records(&world, HM_SCOPE_HOSTS), 3);
    assert_int_equal(forget(&world, LEADER, "H1"), HM_OK);
    assert_int_equal(count_records(&world, HM_SCOPE_HOSTS), 2);
}
