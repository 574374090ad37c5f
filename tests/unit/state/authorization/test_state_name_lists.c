/* Tests name lists in the replicated state (guarantee G8). */
#include "core/service/host_config.h"
#include "core/state/authorization/name_lists.h"
#include "tests/unit/state/authorization/admission_world.h"

#define SHOP 2u /* the key of the restricted machine */
#define WIKI 3u /* the key of an unrestricted machine */

static enum hm_status create_restricted(struct world *world, struct hm_token_terms terms,
                                        const char *names)
{
    return apply(world, &HM_MSG(request_restricted_token, hm_state_token_id(terms.public_key),
                                terms, DAY_MS, hm_bytes_of_text(names)));
}

static struct hm_endorsement restricted_offline(struct world *world, struct hm_token_terms terms,
                                                const char *names)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_endorsement endorsement = offline(world, terms);
    hm_message_encode(&bytes, &HM_MSG(restricted_certificate, terms, hm_bytes_of_text(names)));
    endorsement.certificate = hm_arena_copy(&world->arena, hm_buf_view(&bytes));
    return endorsement;
}

static struct hm_outcome request_names(struct world *world, const char *name, const char *roles,
                                       const char *names)
{
    struct hm_message request = HM_MSG(request_allow_names, .allow.name = hm_name_of(name),
                                       .names = hm_bytes_of_text(names));
    struct hm_request_allow *change = &request.request_allow_names.allow;
    change->roles = split_roles(world, roles, &change->roles_count);
    return apply_as(world, LEADER, &request);
}

static struct hm_allowed_names allow_names(struct world *world, const char *name, const char *names)
{
    struct hm_message result;
    struct hm_outcome outcome = request_names(world, name, *name ? "" : HM_ROLE_LITE, names);
    assert_int_equal(outcome.status, HM_OK);
    assert_int_equal(
        hm_message_decode_only(outcome.data, HM_MSG_allowed_names, &world->arena, &result), HM_OK);
    return result.allowed_names;
}

static bool has_names(struct world *world, const char *name, const char *names)
{
    struct hm_name host = hm_name_of(name);
    return hm_text_is(hm_view_names(view_of(world), hm_name_list_path(&host)), names);
}

static size_t count_lists(struct world *world)
{
    struct hm_range all = hm_authorization_range(view_of(world), "names");
    return all.end - all.first;
}

/* Builds a request with a new version for services such as "shop wiki@wiki.example". */
static struct hm_message announcement_of(struct world *world, struct hm_id host, const char *text)
{
    HM_LOCAL(hm_buf, bytes);
    uint32_t count;
    struct hm_label *words = split_roles(world, text, &count);
    struct hm_service services[8];
    struct hm_domain vhosts[8];
    for (uint32_t i = 0; i < count; i++) {
        char *vhost = words[i].name.text;
        const char *name = strsep(&vhost, "@");
        vhosts[i].name = hm_bytes_of_text(vhost ? vhost : "");
        services[i] = (struct hm_service){hm_name_of(name), (uint16_t)(80 + i), 1,
                                          .vhosts = &vhosts[i], .vhosts_count = vhost != NULL};
    }
    hm_message_encode(&bytes, &HM_MSG(host_config, .services = services, .services_count = count));
    struct hm_message message =
        HM_MSG(request_host,
               {host, {1, 2 * world->now_ms}, hm_arena_copy(&world->arena, hm_buf_view(&bytes))});
    struct hm_request_host *request = &message.request_host;
    request->claims_count =
        hm_host_config_claims(request->state.config, 8, &world->arena, &request->claims);
    return message;
}

static enum hm_status announce(struct world *world, uint16_t key, const char *services)
{
    struct hm_message request = announcement_of(world, id_of(world, key), services);
    return apply_as(world, key, &request).status;
}

/* Returns true if the committed config of the host has exactly these services. */
static bool is_committed(struct world *world, struct hm_id host, const char *services)
{
    HM_LOCAL(hm_buf, names);
    struct hm_host_state state;
    struct hm_message config = HM_MSG(host_config);
    if (hm_view_host(view_of(world), &host, &world->arena, &state)) {
        assert_int_equal(
            hm_message_decode_only(state.config, HM_MSG_host_config, &world->arena, &config),
            HM_OK);
    }
    HM_EACH(config.host_config.services, config.host_config.services_count, service) {
        hm_buf_printf(&names, "%s%s", names.size ? " " : "", service->name.text);
    }
    return strcmp(hm_buf_text(&names), services) == 0;
}

static bool serves(struct world *world, uint16_t key, const char *services)
{
    return is_committed(world, id_of(world, key), services);
}

static bool is_granted(struct world *world, const char *vhost, const char *service)
{
    const struct hm_record *record =
        hm_records_of(&view_of(world)->records, HM_SCOPE_VHOSTS, hm_bytes_of_text(vhost));
    return record && hm_text_is(record->value, service);
}

/* Starts a cluster with the unrestricted hosts shop-1 and wiki-1. */
static void begin_with_hosts(struct world *world)
{
    begin(world);
    assert_int_equal(admit(world, by_root, SHOP, "shop-1", "host"), HM_OK);
    assert_int_equal(admit(world, by_root, WIKI, "wiki-1", "host"), HM_OK);
}

/* ---- commits ---- */

TEST(test_a_config_or_claim_outside_the_list_changes_nothing)
{
    HM_LOCAL(world, world);
    struct hm_message result;
    begin_with_hosts(&world);
    allow_names(&world, "Shop-1", "shop,*.shop.example");
    assert_int_equal(announce(&world, SHOP, "shop@a.shop.example"), HM_OK);
    uint64_t index = view_of(&world)->index;
    assert_int_equal(announce(&world, SHOP, "shop wiki"), HM_DENIED);
    assert_int_equal(announce(&world, SHOP, "shop@wiki.example"), HM_DENIED);

    const struct hm_claim forged[] = {{hm_bytes_of_text("wiki.example"), hm_name_of("shop")},
                                      {hm_bytes_of_text("b.shop.example"), hm_name_of("wiki")}};
    struct hm_message request = announcement_of(&world, id_of(&world, SHOP), "shop");
    HM_EACH(forged, HM_COUNT(forged), claim) {
        request.request_host.claims = (struct hm_claim *)claim;
        request.request_host.claims_count = 1;
        assert_int_equal(apply_as(&world, SHOP, &request).status, HM_DENIED);
    }
    request.request_host.claims_count = 0;
    request.request_host.state.config = hm_bytes_of_text("malformed");
    struct hm_outcome outcome = apply_as(&world, SHOP, &request);
    assert_int_equal(outcome.status, HM_DENIED);
    assert_int_equal(view_of(&world)->index, index);

    /* A refusal contains the list. The response to an unrestricted host has the form of 1.0. */
    assert_int_equal(
        hm_message_decode_only(outcome.data, HM_MSG_restricted_outcome, &world.arena, &result),
        HM_OK);
    assert_true(hm_text_is(result.restricted_outcome.list.names, "shop,*.shop.example"));
    request = announcement_of(&world, id_of(&world, WIKI), "wiki");
    assert_int_equal(apply_as(&world, WIKI, &request).data.size, 0);
}

TEST(test_a_takeover_needs_both_names_in_the_list)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(announce(&world, WIKI, "wiki@wiki.example old@a.shop.example"), HM_OK);
    assert_int_equal(announce(&world, WIKI, ""), HM_OK);
    allow_names(&world, "shop-1", "shop,*.shop.example");
    struct hm_claim claims[] = {{hm_bytes_of_text("wiki.example"), hm_name_of("shop")},
                                {hm_bytes_of_text("a.shop.example"), hm_name_of("wiki")},
                                {hm_bytes_of_text("a.shop.example"), hm_name_of("shop")}};
    for (size_t i = 0; i < HM_COUNT(claims); i++) {
        assert_int_equal(apply_as(&world, SHOP, &HM_MSG(request_takeover, &claims[i], 1)).status,
                         i < 2 ? HM_DENIED : HM_OK);
    }
}

/* ---- narrowing ---- */

TEST(test_narrowing_withdraws_only_the_forbidden_services)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(announce(&world, SHOP, "shop@a.shop.example wiki@b.shop.example"), HM_OK);
    assert_int_equal(allow_names(&world, "shop-1", "shop,*.shop.example").withdrawn, 1);
    assert_true(serves(&world, SHOP, "shop") && is_granted(&world, "a.shop.example", "shop"));
    assert_false(is_granted(&world, "b.shop.example", "wiki"));

    /* The host served that name last, but cannot move it away from a service that it has lost. */
    assert_int_equal(announce(&world, SHOP, "shop@b.shop.example"), HM_OK);
    assert_false(is_granted(&world, "b.shop.example", "shop"));
    allow_names(&world, "shop-1", "");
    assert_true(serves(&world, SHOP, ""));
    allow_names(&world, "shop-1", HM_NAMES_ANY);
    assert_int_equal(announce(&world, SHOP, "wiki"), HM_OK);
    assert_int_equal(count_lists(&world), 0);
}

/* A service with a rejected claim retains its earlier virtual hosts, which its config lacks. */
TEST(test_narrowing_ends_retained_claims)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(announce(&world, WIKI, "wiki@taken.shop.example"), HM_OK);
    assert_int_equal(announce(&world, SHOP, "shop@bank.example"), HM_OK);
    assert_int_equal(announce(&world, SHOP, "shop@taken.shop.example"), HM_OK);
    assert_true(is_granted(&world, "bank.example", "shop"));
    allow_names(&world, "shop-1", "shop,*.shop.example");
    assert_false(is_granted(&world, "bank.example", "shop"));
}

static void fail_host(struct world *world, uint16_t key)
{
    struct hm_node_ref node = {id_of(world, key)};
    assert_int_equal(apply(world, &HM_MSG(request_fail, &node, 1, .brake_ms = 60000)), HM_OK);
}

TEST(test_the_removal_brake_neither_holds_nor_restores_a_forbidden_service)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(admit(&world, by_root, 4, "last", "host"), HM_OK);
    for (uint16_t key = SHOP; key <= 4; key++) {
        assert_int_equal(announce(&world, key, "shop wiki"), HM_OK);
    }
    fail_host(&world, SHOP);
    allow_names(&world, "shop-1", "shop");
    fail_host(&world, WIKI);
    fail_host(&world, 4);
    assert_true(serves(&world, WIKI, "shop wiki") && serves(&world, SHOP, ""));
    allow_names(&world, "last", "shop");
    assert_true(serves(&world, 4, "shop"));
}

/* ---- roles ---- */

TEST(test_the_nginx_key_and_role_follow_the_machine)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(request_names(&world, "shop-1", "nginx", "shop").status, HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, SHOP), 4, "shop-1-nginx", "nginx"), HM_OK);
    assert_int_equal(announce(&world, 4, "wiki"), HM_DENIED);
    assert_int_equal(announce(&world, 4, "shop"), HM_OK);
    assert_int_equal(announce(&world, SHOP, "nginx-sites"), HM_OK);
    allow_names(&world, "shop-1", "");
    assert_true(serves(&world, 4, "") && serves(&world, SHOP, "nginx-sites"));
    remove_member(&world, 4);
    assert_int_equal(allow(&world, "shop-1", "nginx", true), HM_OK);
    assert_true(serves(&world, SHOP, ""));
    assert_int_equal(announce(&world, SHOP, "nginx-sites"), HM_DENIED);
}

TEST(test_control_nodes_have_no_list)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(request_names(&world, "c1", "", "shop").status, HM_DENIED);
    assert_int_equal(request_names(&world, "shop-1", "control", "shop").status, HM_DENIED);
    assert_int_equal(request_names(&world, "shop-1", "dns", "shop.*").status, HM_BAD_ARGUMENT);
    assert_int_equal(request_names(&world, "nobody", "", "shop").status, HM_NOT_FOUND);
    assert_false(is_allowed(&world, SHOP, "control") || is_allowed(&world, SHOP, "dns"));
    assert_int_equal(create_restricted(&world, terms_of(&world, 10, "control", 1), "shop"),
                     HM_BAD_ARGUMENT);
    /* The default roles would include control. */
    assert_int_equal(create_restricted(&world, terms_of(&world, 10, "", 1), "shop"),
                     HM_BAD_ARGUMENT);
    allow_names(&world, "shop-1", "shop");
    assert_int_equal(allow(&world, "shop-1", "control", false), HM_OK);
    assert_int_equal(count_lists(&world), 0);
}

/* ---- tokens ---- */

TEST(test_a_machine_that_chooses_its_name_chooses_from_the_list)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement shared =
        restricted_offline(&world, terms_of(&world, 10, "host", 0), "shop-*");
    assert_int_equal(admit(&world, shared, 2, "db", "host"), HM_NAME_TAKEN);
    assert_int_equal(admit(&world, shared, 2, "Shop-1", "host"), HM_OK);
    assert_int_equal(admit(&world, shared, 3, "db", "host"), HM_NAME_TAKEN); /* now recorded */
    assert_int_equal(admit(&world, shared, 3, "shop-2", "host"), HM_OK);
    assert_true(has_names(&world, "shop-1", "shop-*") && has_names(&world, "shop-2", "shop-*"));

    struct hm_token_terms named = terms_of(&world, 11, "host", 1);
    assert_int_equal(create_restricted(&world, named, "a.example"), HM_BAD_ARGUMENT);
    named.name = hm_name_of("db");
    assert_int_equal(create_restricted(&world, named, ""), HM_OK);
    assert_int_equal(admit(&world, online(&world, 11), 4, "db", "host"), HM_OK);
    assert_int_equal(announce(&world, 4, "db"), HM_DENIED);
}

TEST(test_a_repeated_enrollment_does_not_widen_the_list)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(create_restricted(&world, terms_of(&world, 10, "host", 5), "shop-*,wiki"),
                     HM_OK);
    assert_int_equal(enroll(&world, 10, SHOP, "shop-1", NULL), HM_OK);
    assert_int_equal(allow_names(&world, "shop-1", "shop*,wiki").token, 0);
    assert_int_equal(allow_names(&world, "shop-1", "shop").token, 10);
    assert_int_equal(enroll(&world, 10, SHOP, "shop-1", NULL), HM_OK);
    assert_true(has_names(&world, "shop-1", "shop"));
    assert_int_equal(join(&world, SHOP, "shop-1", "host"), HM_OK);
    assert_int_equal(enroll(&world, 10, SHOP, "shop-1", NULL), HM_OK);
    assert_true(has_names(&world, "shop-1", "shop"));

    /* Another token replaces the list, and is enforced like `allow --names`. */
    assert_int_equal(announce(&world, SHOP, "shop"), HM_OK);
    assert_int_equal(create_restricted(&world, terms_of(&world, 11, "host", 1), "shop-*"), HM_OK);
    assert_int_equal(enroll(&world, 11, SHOP, "shop-1", NULL), HM_OK);
    assert_true(has_names(&world, "shop-1", "shop-*") && serves(&world, SHOP, ""));

    /* The lists end with their machine and their tokens. */
    revoke_by(&world, "shop-1", 0);
    world.now_ms += 3 * DAY_MS;
    assert_int_equal(create(&world, terms_of(&world, 12, "host", 1)), HM_OK);
    assert_int_equal(count_lists(&world), 0);
}

TEST(test_narrowing_invalidates_the_tokens_for_the_name)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms terms = terms_of(&world, 10, "host", 0);
    terms.name = hm_name_of("shop-1");
    assert_int_equal(admit(&world, offline(&world, terms), SHOP, "shop-1", "host"), HM_OK);
    struct hm_allowed_names result = allow_names(&world, "shop-1", "shop");
    assert_true(result.invalidated && result.token == 0);
    assert_false(allow_names(&world, "shop-1", "shop,wiki").invalidated);
    remove_member(&world, SHOP);
    assert_int_equal(admit(&world, offline(&world, terms), 4, "shop-1", "host"), HM_DENIED);
}

TEST(test_the_lists_are_read_in_pages)
{
    HM_LOCAL(world, world);
    struct hm_name_lists_query query = {0};
    struct hm_name_lists_reply page;
    size_t count = 0;
    begin(&world);
    for (uint16_t token = 1; token <= 1030; token++) {
        assert_int_equal(create_restricted(&world, terms_of(&world, token, "host", 1), "a"), HM_OK);
    }
    do {
        page = (struct hm_name_lists_reply){0};
        hm_view_name_lists(view_of(&world), &query, &world.arena, &page);
        assert_true(page.lists_count <= 1024);
        count += page.lists_count;
        query.after = page.lists_count ? page.lists[page.lists_count - 1].key : query.after;
    } while (page.lists_count);
    assert_int_equal(count, 1030);
}

/* ---- lite clients ---- */

static struct hm_id lite_id_of(struct world *world, uint16_t key)
{
    struct hm_id key_id = hm_key_id_of_public(key_of(world, key).data);
    return hm_lite_id_of(&key_id);
}

static enum hm_status keep_with_id(struct world *world, uint16_t key, struct hm_id id,
                                   const char *name, const char *services)
{
    struct hm_request_host host = announcement_of(world, id, services).request_host;
    struct hm_lite lite = {.id = host.state.host,
                           .name = hm_name_of(name),
                           .addr = member_of(world, key, name, "").addr,
                           .lease_holder = id_of(world, LEADER),
                           .lease_ms = 15000,
                           .key = hm_lite_key_of(key_of(world, key))};
    return apply(world, &HM_MSG(request_keep, lite, host.state, host.claims, host.claims_count));
}

static enum hm_status keep(struct world *world, uint16_t key, const char *name,
                           const char *services)
{
    return keep_with_id(world, key, lite_id_of(world, key), name, services);
}

static void allow_lite(struct world *world, uint16_t key, const char *name, const char *names)
{
    struct hm_label lite = {hm_name_of(HM_ROLE_LITE)};
    struct hm_request_allow change = {hm_name_of(name), &lite, 1,
                                      .lite = hm_lite_key_of(key_of(world, key))};
    assert_int_equal(apply(world, &HM_MSG(request_allow_names, change, hm_bytes_of_text(names))),
                     HM_OK);
}

TEST(test_a_lite_client_has_the_list_of_its_record)
{
    HM_LOCAL(world, world);
    begin(&world);
    allow_lite(&world, 5, "door", "video,bell");
    assert_int_equal(keep(&world, 5, "door", "wiki"), HM_NAME_TAKEN);
    assert_int_equal(keep(&world, 5, "door", "video bell"), HM_OK);
    assert_int_equal(allow_names(&world, "door", "video").withdrawn, 1);
    assert_true(is_committed(&world, lite_id_of(&world, 5), ""));
    assert_int_equal(keep(&world, 5, "door", "video"), HM_OK);
    revoke_by(&world, "door", 0);
    assert_int_equal(count_lists(&world), 0);
}

TEST(test_other_lite_clients_have_the_list_of_all_lites)
{
    HM_LOCAL(world, world);
    begin(&world);
    allow_lite(&world, 5, "cam-1", HM_NAMES_ANY);
    allow_lite(&world, 6, "cam-2", "cam-*,wiki");
    allow_names(&world, "", "cam-*,video,bell");
    assert_int_equal(keep(&world, 7, "db", "video"), HM_NAME_TAKEN);
    /* Another key can take an authorized name, but not the list of that name. */
    assert_int_equal(keep(&world, 7, "cam-2", "wiki"), HM_NAME_TAKEN);
    assert_int_equal(keep(&world, 7, "cam-2", "video"), HM_OK);
    assert_int_equal(keep(&world, 5, "cam-1", "wiki"), HM_OK);
    assert_int_equal(keep(&world, 8, "cam-3", "bell"), HM_OK);
    assert_int_equal(allow_names(&world, "", "cam-*,video").withdrawn, 1);

    assert_int_equal(allow(&world, "", HM_ROLE_LITE, true), HM_OK);
    assert_true(has_names(&world, "cam-2", "cam-*,video") && count_lists(&world) == 1);
    assert_int_equal(keep(&world, 7, "cam-2", "wiki"), HM_NAME_TAKEN);
    assert_int_equal(keep(&world, 5, "cam-1", "bank"), HM_OK);
}

/* A client that authenticates like a node has an ID in the form of a node's ID. */
TEST(test_narrowing_ends_the_reservations_of_a_lite_client_with_any_id)
{
    HM_LOCAL(world, world);
    struct hm_vacant_vhost reserved;
    begin_with_hosts(&world);
    const struct hm_id id = id_of(&world, 7), wiki = id_of(&world, WIKI);
    assert_int_equal(announce(&world, WIKI, "wiki@taken.example old@old.example"), HM_OK);
    assert_int_equal(announce(&world, WIKI, "wiki@taken.example"), HM_OK);
    allow_names(&world, "", HM_NAMES_ANY);
    assert_int_equal(keep_with_id(&world, 7, id, "cam", "cam@bank.example"), HM_OK);
    assert_int_equal(apply(&world, &HM_MSG(request_lapse, id, hm_name_of("cam"), {2, 1}, true)),
                     HM_OK);
    allow_names(&world, "", "cam,taken.example");
    assert_true(hm_view_reserved(view_of(&world), hm_bytes_of_text("old.example"), &reserved) &&
                hm_id_equal(&reserved.host, &wiki));

    /* A rejected claim would retain the reserved virtual host beyond the reservation. */
    assert_int_equal(keep_with_id(&world, 7, id, "cam", "cam@taken.example"), HM_OK);
    world.now_ms += 2 * DAY_MS;
    assert_int_equal(apply(&world, &HM_MSG(request_release, .until_ms = UINT64_MAX)), HM_OK);
    assert_false(is_granted(&world, "bank.example", "cam"));
}

TEST(test_no_list_is_set_while_lite_clients_are_unrestricted)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    allow_lite(&world, 5, "door", HM_NAMES_ANY);
    assert_int_equal(allow(&world, "", HM_ROLE_LITE, false), HM_OK);
    uint64_t index = view_of(&world)->index;
    struct hm_token_terms terms = terms_of(&world, 10, "host", 1);
    struct hm_endorsement token = restricted_offline(&world, terms, "shop*");
    assert_int_equal(request_names(&world, "shop-1", "dns", "shop").status, HM_DENIED);
    assert_int_equal(request_names(&world, "door", "", "").status, HM_DENIED);
    assert_int_equal(create_restricted(&world, terms, "shop*"), HM_DENIED);
    assert_int_equal(admit(&world, token, 4, "shop-2", "host"), HM_DENIED);
    assert_int_equal(view_of(&world)->index, index);

    allow_names(&world, "shop-1", HM_NAMES_ANY);
    allow_names(&world, "", "cam-*");
    assert_int_equal(admit(&world, token, 4, "shop-2", "host"), HM_OK);
}

TEST(test_lite_clients_stay_restricted_while_a_list_is_in_use)
{
    HM_LOCAL(world, world);
    begin_with_hosts(&world);
    assert_int_equal(create_restricted(&world, terms_of(&world, 10, "host", 1), "shop*"), HM_OK);
    assert_int_equal(allow(&world, "", HM_ROLE_LITE, false), HM_DENIED);
    assert_int_equal(admit(&world, online(&world, 10), 4, "shop-2", "host"), HM_OK);
    assert_int_equal(allow(&world, "", HM_ROLE_LITE, false), HM_DENIED);
    assert_int_equal(keep(&world, 7, "cam-1", "wiki"), HM_DENIED);

    allow_names(&world, "", "cam-*");
    assert_int_equal(allow(&world, "", HM_ROLE_LITE, false), HM_OK); /* keeps the list */
    assert_int_equal(request_names(&world, "", HM_ROLE_LITE, HM_NAMES_ANY).status, HM_DENIED);
    assert_int_equal(keep(&world, 7, "cam-1", "wiki"), HM_NAME_TAKEN);

    /* The list of a token that is used up does not count. */
    allow_names(&world, "shop-2", HM_NAMES_ANY);
    allow_names(&world, "", HM_NAMES_ANY);
    assert_int_equal(keep(&world, 7, "cam-1", "wiki"), HM_OK);
}
