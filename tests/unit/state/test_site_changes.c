/* Tests the rules of the state machine for declared sites. */
#include "core/state/outage_records.h"
#include "core/state/retained_rules.h"
#include "tests/unit/state/site_world.h"

#define ABSENT "absent"

static const char *value_of(struct world *world, const char *scope, const char *key)
{
    const struct hm_record *record = record_of(world, scope, key);
    return record ? (const char *)hm_arena_copy(&world->arena, record->value).data : ABSENT;
}

#define ASSERT_SITE(name, service, networks)                                              \
    do {                                                                                  \
        assert_string_equal(value_of(&world, HM_SCOPE_VHOSTS, name), service);            \
        assert_string_equal(value_of(&world, HM_SCOPE_VHOST_ALLOWLISTS, name), networks); \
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

static uint8_t make_exclusive(struct world *world, const char *name)
{
    struct hm_site_change change = declaration_of(world, name, "shop", "any");
    change.site.exclusive = split_roles(world, "shop admin", &change.site.exclusive_count);
    return change_site(world, change);
}

static enum hm_status write_record(struct world *world, const char *scope, const char *key,
                                   const char *value)
{
    struct hm_change change = {hm_name_of(scope), hm_bytes_of_text(key), true,
                               hm_bytes_of_text(value)};
    return apply(world, &HM_MSG(request_write, .changes = &change, .changes_count = 1));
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
    ASSERT_SITE(WWW, ABSENT, "private");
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

TEST(an_upgrade_must_be_complete)
{
    HM_LOCAL(world, world);
    world.feature = HM_FEATURE_1_2;
    begin(&world);
    assert_int_equal(change_site(&world, declaration_of(&world, SHOP, "shop", "any")),
                     HM_SITE_REFUSAL_FEATURE);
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
    assert_true(announce(&world, SECOND, "shop", WWW, "allow=private route=/a=b"));
    fail_host(&world, SECOND);
    struct hm_claim claim = {hm_bytes_of_text(SHOP), hm_name_of("thief")};
    assert_int_equal(apply(&world, &HM_MSG(request_takeover, &claim, 1)), HM_NAME_TAKEN);
    assert_int_equal(write_record(&world, HM_SCOPE_VHOST_ALLOWLISTS, WWW, "private"), HM_DENIED);
    assert_int_equal(write_record(&world, HM_SCOPE_SITES, WWW, "x"), HM_DENIED);
    assert_int_equal(write_record(&world, HM_SCOPE_SITE_USES, "a exclusive b", "x"), HM_DENIED);
    ASSERT_SITE(SHOP, "shop", "private");
    ASSERT_SITE(WWW, "shop", ABSENT);
    assert_int_equal(count_records(&world, HM_SCOPE_RESERVED), 0);
    assert_int_equal(count_records(&world, HM_SCOPE_RETAINED_RULES), 0);
}

TEST(a_take_over_ends_the_reservation_and_the_retained_rules)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_true(announce(&world, FIRST, "old", SHOP, "allow=private route=/a=b"));
    struct hm_site_change change = declaration_of(&world, SHOP, "shop", "any");
    assert_int_equal(change_site(&world, change), HM_SITE_REFUSAL_TAKEN);
    fail_host(&world, FIRST);
    assert_int_equal(count_records(&world, HM_SCOPE_RETAINED_RULES), 1);
    assert_int_equal(change_site(&world, change), HM_SITE_REFUSAL_TAKEN);
    assert_int_equal(change_sites(&world, &change, 1, true), 0);
    assert_int_equal(count_records(&world, HM_SCOPE_RESERVED), 0);
    assert_int_equal(count_records(&world, HM_SCOPE_RETAINED_RULES), 0);
    ASSERT_SITE(SHOP, "shop", ABSENT);
}

TEST(only_declared_sites_publish_an_exclusive_service)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_true(announce(&world, FIRST, "shop", PREVIEW, ""));
    assert_int_equal(make_exclusive(&world, SHOP), HM_SITE_REFUSAL_PUBLISHED);
    assert_true(announce(&world, FIRST, "blog", WWW, "route=/a=Admin"));
    assert_int_equal(make_exclusive(&world, SHOP), HM_SITE_REFUSAL_PUBLISHED);
    assert_true(announce(&world, FIRST, "blog", WWW, ""));
    assert_int_equal(make_exclusive(&world, SHOP), 0);
    assert_null(record_of(&world, HM_SCOPE_RESERVED, PREVIEW));

    assert_false(announce(&world, FIRST, "admin", WWW, "")); /* a move on the same host */
    assert_int_equal(apply(&world, &HM_MSG(request_release, .until_ms = UINT64_MAX)), HM_OK);
    assert_false(announce(&world, SECOND, "shop", PREVIEW, ""));
    assert_int_equal(count_records(&world, HM_SCOPE_VHOSTS), 1);

    assert_int_equal(make_exclusive(&world, PREVIEW), 0);
    assert_int_equal(delete_site(&world, PREVIEW, HM_SITE_DELETE), 0);
    ASSERT_SITE(PREVIEW, ABSENT, ABSENT);
    declare(&world, SHOP, "shop", "any");
    ASSERT_SITE(PREVIEW, "shop", ABSENT);
}

TEST(a_deletion_leaves_the_allowlist_and_the_tags)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    declare(&world, SHOP, "shop", "private");
    declare(&world, WWW, "shop", "any");
    assert_true(announce(&world, FIRST, "shop", WWW, "allow=10.0.0.1"));
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_DELETE_ALLOWLIST), HM_SITE_REFUSAL_IN_USE);
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_DELETE), 0);
    assert_int_equal(delete_site(&world, WWW, HM_SITE_DELETE), 0);
    ASSERT_SITE(SHOP, ABSENT, "private");
    ASSERT_SITE(WWW, "shop", "10.0.0.1");

    assert_int_equal(delete_site(&world, WWW, HM_SITE_DELETE_ALLOWLIST), HM_SITE_REFUSAL_IN_USE);
    fail_host(&world, FIRST);
    assert_int_equal(delete_site(&world, WWW, HM_SITE_DELETE_ALLOWLIST), 0);
    assert_int_equal(delete_site(&world, SHOP, HM_SITE_DELETE_ALLOWLIST), 0);
    static const char *const scopes[] = {HM_SCOPE_SITES,          HM_SCOPE_SITE_USES,
                                         HM_SCOPE_VHOSTS,         HM_SCOPE_RESERVED,
                                         HM_SCOPE_RETAINED_RULES, HM_SCOPE_VHOST_ALLOWLISTS};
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
