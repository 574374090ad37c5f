/* Tests tokens, authorization records and revocation in the replicated state. */
#include "tests/unit/state/authorization/admission_world.h"

/* ---- tokens ---- */

TEST(test_only_control_nodes_create_tokens_within_the_limits)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(admit(&world, by_root, 2, "h", "host"), HM_OK);
    struct hm_token_terms terms = terms_of(&world, 10, "host", 1);
    struct hm_message request =
        HM_MSG(request_token, .token = 10, .terms = terms, .lasts_ms = 8 * DAY_MS);
    assert_int_equal(apply(&world, &request), HM_BAD_ARGUMENT);
    request.request_token.terms.ephemeral = true;
    assert_int_equal(apply_as(&world, 2, &request).status, HM_DENIED);
    assert_int_equal(apply(&world, &request), HM_OK);
    assert_int_equal(create(&world, terms_of(&world, 11, "host", 0)), HM_BAD_ARGUMENT);
    assert_int_equal(create(&world, terms_of(&world, 11, "control", 2)), HM_BAD_ARGUMENT);
    terms = terms_of(&world, 11, "control", 1);
    terms.ephemeral = true;
    assert_int_equal(create(&world, terms), HM_BAD_ARGUMENT);
}

TEST(test_a_token_ends_by_uses_time_or_revocation)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_NOT_FOUND);
    for (uint16_t token = 10; token < 13; token++) {
        assert_int_equal(create(&world, terms_of(&world, token, "host", 1)), HM_OK);
    }
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_OK);
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_OK); /* the answer was lost */
    assert_int_equal(enroll(&world, 10, 3, "b", NULL), HM_DENIED);
    assert_int_equal(join(&world, 2, "a", "host"), HM_OK);
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_DENIED);
    assert_int_equal(apply(&world, &HM_MSG(request_token, .token = 11, .revoke = true)), HM_OK);
    assert_int_equal(enroll(&world, 11, 3, "b", NULL), HM_DENIED);
    world.now_ms += DAY_MS;
    assert_int_equal(enroll(&world, 12, 3, "b", NULL), HM_DENIED);
    world.now_ms += DAY_MS;
    assert_int_equal(create(&world, terms_of(&world, 13, "host", 1)), HM_OK);
    assert_int_equal(enroll(&world, 12, 3, "b", NULL), HM_NOT_FOUND);
}

/* Anyone on the network can record an enrollment request, and send the request again. */
TEST(test_a_replayed_enrollment_is_rejected)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms terms = terms_of(&world, 10, "host", 0);
    terms.ephemeral = true;
    assert_int_equal(
        apply(&world, &HM_MSG(request_token, .token = 10, .terms = terms, .lasts_ms = 7 * DAY_MS)),
        HM_OK);
    struct hm_message recorded = enrollment_of(&world, 10, 2, "a");
    assert_int_equal(apply(&world, &recorded), HM_OK);

    /* The key is forgotten immediately, because another key replaces it. */
    assert_int_equal(enroll(&world, 10, 3, "a", NULL), HM_OK);
    assert_int_equal(apply(&world, &recorded), HM_STALE);
    assert_true(!is_allowed(&world, 2, NULL) && is_allowed(&world, 3, NULL));

    /* The record of the name expires. */
    world.now_ms += DAY_MS;
    assert_int_equal(enroll(&world, 10, 4, "b", NULL), HM_OK);
    assert_false(is_allowed(&world, 3, NULL));
    assert_int_equal(apply(&world, &recorded), HM_STALE);
    assert_false(is_allowed(&world, 2, NULL));
}

TEST(test_a_repeated_enrollment_changes_nothing)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(create(&world, terms_of(&world, 10, "host dns", 2)), HM_OK);
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_OK);
    assert_int_equal(join(&world, 2, "a", "host"), HM_OK);
    assert_int_equal(allow(&world, "a", "dns", true), HM_OK);
    uint64_t index = view_of(&world)->index;
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_OK);
    assert_false(is_allowed(&world, 2, "dns"));
    assert_int_equal(view_of(&world)->index, index);
    assert_int_equal(enroll(&world, 10, 3, "b", NULL), HM_OK);
}

TEST(test_default_tokens_make_three_control_nodes)
{
    HM_LOCAL(world, world);
    struct hm_enroll_answer answer;
    begin(&world);
    assert_int_equal(create(&world, terms_of(&world, 9, "", 2)), HM_OK);
    assert_int_equal(enroll(&world, 9, 9, "shared", &answer), HM_OK);
    assert_false(answer.becomes_control);
    assert_true(is_allowed(&world, 9, "host") && !is_allowed(&world, 9, "dns"));
    for (uint16_t i = 0; i < 4; i++) { /* none of the machines has joined when the next enrolls */
        assert_int_equal(create(&world, terms_of(&world, 10 + i, "", 1)), HM_OK);
        assert_int_equal(enroll(&world, 10 + i, 2 + i, (char[]){(char)('a' + i), 0}, &answer),
                         HM_OK);
        assert_int_equal(answer.becomes_control, i < 2);
        assert_int_equal(is_allowed(&world, 2 + i, "control"), i < 2);
        assert_int_equal(answer.roles_count, 0);
    }
}

TEST(test_an_offline_token_outlasts_a_recovery_and_never_fetches_the_key)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement endorsement = offline(&world, terms_of(&world, 10, "host", 2));
    assert_int_equal(admit(&world, endorsement, 2, "a", "host dns"), HM_OK);
    assert_false(is_allowed(&world, 2, "dns"));
    assert_int_equal(enroll(&world, 10, 3, "b", NULL), HM_NOT_FOUND);
    assert_int_equal(create(&world, terms_of(&world, 11, "host", 1)), HM_OK);
    assert_int_equal(apply(&world, &HM_MSG(request_recover, .history = {{8}},
                                           .survivor = member_of(&world, LEADER, "c1", "control"),
                                           .key = key_of(&world, LEADER))),
                     HM_OK);
    assert_int_equal(admit(&world, online(&world, 11), 3, "b", "host"), HM_NOT_FOUND);
    assert_int_equal(admit(&world, endorsement, 3, "b", "host"), HM_OK);
    assert_int_equal(admit(&world, endorsement, 4, "c", "host"), HM_DENIED);
}

TEST(test_an_unused_offline_token_can_be_revoked)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms terms = terms_of(&world, 10, "host", 0);
    assert_int_equal(apply(&world, &HM_MSG(request_token, .token = 10, .revoke = true)),
                     HM_NOT_FOUND);
    assert_int_equal(
        apply(&world, &HM_MSG(request_token, .token = 10, .revoke = true, .terms = terms)), HM_OK);
    world.now_ms += 20 * DAY_MS;
    assert_int_equal(create(&world, terms_of(&world, 11, "host", 1)), HM_OK);
    assert_int_equal(admit(&world, offline(&world, terms), 2, "a", "host"), HM_DENIED);
}

TEST(test_the_largest_enrollment_answer_fits)
{
    HM_LOCAL(world, world);
    HM_LOCAL(hm_buf, roles);
    struct hm_enroll_answer answer;
    begin(&world);
    for (uint16_t i = 0; i < 8; i++) {
        char zone[64];
        snprintf(zone, sizeof zone, "%050u", i);
        hm_buf_printf(&roles, " r%030u", i);
        assert_int_equal(admit(&world, by_root, 2 + i, (char[]){(char)('a' + i), 0}, "control"),
                         HM_OK);
        struct hm_change change = {hm_name_of(HM_SCOPE_ZONES), hm_bytes_of_text(zone), true};
        assert_int_equal(
            apply(&world, &HM_MSG(request_write, .changes = &change, .changes_count = 1)), HM_OK);
    }
    assert_int_equal(create(&world, terms_of(&world, 20, hm_buf_text(&roles), 1)), HM_OK);
    assert_int_equal(admit(&world, by_root, 19, "new", "host"), HM_OK);
    remove_member(&world, 19); /* the answer also reports the replacement */
    assert_int_equal(enroll(&world, 20, 20, "new", &answer), HM_OK);
    assert_int_equal(answer.controls_count, 8);
    assert_int_equal(answer.zones_count, 8);
}

/* ---- names ---- */

TEST(test_a_name_is_bound_to_one_key_and_one_member)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement shared = offline(&world, terms_of(&world, 10, "host", 0));
    assert_int_equal(join(&world, 2, "a", "host"), HM_REMOVED);
    assert_int_equal(admit(&world, shared, 2, "a", "host"), HM_OK);
    assert_int_equal(join(&world, 2, "b", "host"), HM_REMOVED);
    struct hm_member copy = member_of(&world, 2, "b", "host");
    copy.addr.port++;
    shared.public_key = key_of(&world, 2);
    assert_int_equal(apply(&world, &HM_MSG(request_admit, shared, copy)), HM_BAD_CONFIG);
    struct hm_member second = member_of(&world, 2, "a", "host");
    second.id.bytes[0] = 2;
    second.addr.port++;
    assert_int_equal(apply(&world, &HM_MSG(request_join, second)), HM_NAME_TAKEN);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, shared, 3, "A", "host"), HM_NAME_TAKEN);
    assert_int_equal(apply(&world, &HM_MSG(request_join, second)), HM_OK);
}

/* Otherwise the holder of a shared token could evade `revoke NAME`. */
TEST(test_a_token_never_renames_a_key)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement shared = offline(&world, terms_of(&world, 10, "host nginx", 0));
    assert_int_equal(create(&world, terms_of(&world, 11, "host", 9)), HM_OK);
    assert_int_equal(admit(&world, shared, 2, "a", "host"), HM_OK);
    assert_int_equal(admit(&world, shared, 2, "b", "host"), HM_BAD_CONFIG);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, shared, 2, "b", "host"), HM_BAD_CONFIG);
    assert_int_equal(admit(&world, shared, 2, "a-nginx", "nginx"), HM_BAD_CONFIG);
    assert_int_equal(enroll(&world, 11, 2, "b", NULL), HM_BAD_CONFIG);
    assert_int_equal(revoke_by(&world, "a", 0).node_total, 1);
    assert_true(is_revoked(&world, 2));
}

TEST(test_a_named_or_single_use_token_replaces_a_removed_machine)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms named = terms_of(&world, 10, "host", 0);
    named.name = hm_name_of("a");
    assert_int_equal(admit(&world, offline(&world, named), 2, "b", "host"), HM_DENIED);
    assert_int_equal(admit(&world, offline(&world, named), 2, "a", "host"), HM_OK);
    assert_int_equal(admit(&world, offline(&world, named), 3, "a", "host"), HM_EXISTS);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, offline(&world, named), 3, "a", "host"), HM_OK);
    assert_true(is_revoked(&world, 2));

    assert_int_equal(create(&world, terms_of(&world, 11, "host", 1)), HM_OK);
    assert_int_equal(enroll(&world, 11, 4, "c1", NULL), HM_NAME_TAKEN);
    assert_int_equal(enroll(&world, 11, 4, "a", NULL), HM_EXISTS);
    remove_member(&world, 3);
    assert_int_equal(enroll(&world, 11, 4, "a", NULL), HM_OK);
}

TEST(test_a_single_use_token_replaces_only_one_machine)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(admit(&world, by_root, 2, "a", "host"), HM_OK);
    assert_int_equal(admit(&world, by_root, 3, "b", "host"), HM_OK);
    remove_member(&world, 2);
    remove_member(&world, 3);
    assert_int_equal(create(&world, terms_of(&world, 10, "host", 1)), HM_OK);
    assert_int_equal(enroll(&world, 10, 4, "a", NULL), HM_OK);
    assert_int_equal(enroll(&world, 10, 4, "a", NULL), HM_OK); /* the answer was lost */
    assert_int_equal(enroll(&world, 10, 4, "b", NULL), HM_BAD_CONFIG);
    assert_true(is_allowed(&world, 3, "host"));
}

TEST(test_a_promoted_machine_is_not_ephemeral)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms terms = terms_of(&world, 10, "host", 0);
    terms.ephemeral = true;
    assert_int_equal(admit(&world, offline(&world, terms), 2, "box", "host"), HM_OK);
    remove_member(&world, 2);
    assert_int_equal(allow(&world, "box", "control", false), HM_OK);
    world.now_ms += DAY_MS;
    assert_int_equal(admit(&world, offline(&world, terms), 3, "box", "host"), HM_NAME_TAKEN);
    assert_int_equal(admit(&world, offline(&world, terms), 3, "new", "host"), HM_OK);
    assert_true(is_allowed(&world, 2, "control"));
}

TEST(test_ephemeral_names_are_released)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms terms = terms_of(&world, 10, "host", 0);
    struct hm_endorsement other = offline(&world, terms_of(&world, 11, "host", 0));
    terms.ephemeral = true;
    assert_int_equal(admit(&world, offline(&world, terms), 2, "box", "host"), HM_OK);
    assert_int_equal(admit(&world, offline(&world, terms), 3, "box", "host"), HM_EXISTS);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, other, 3, "box", "host"), HM_NAME_TAKEN);
    assert_int_equal(admit(&world, offline(&world, terms), 3, "box", "host"), HM_OK);
    assert_false(is_allowed(&world, 2, NULL) || is_revoked(&world, 2));
    remove_member(&world, 3);
    world.now_ms += DAY_MS;
    assert_int_equal(admit(&world, other, 4, "new", "host"), HM_OK);
    assert_false(is_allowed(&world, 3, NULL));
}

TEST(test_a_full_table_evicts_only_ephemeral_records)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms ephemeral = terms_of(&world, 10, "host", 0);
    ephemeral.ephemeral = true;
    assert_int_equal(admit(&world, offline(&world, ephemeral), 2, "box", "host"), HM_OK);
    for (uint16_t key = 3; key <= HM_AUTHORIZATIONS_MAX; key++, hm_arena_clear(&world.arena)) {
        char name[16];
        snprintf(name, sizeof name, "m%05u", key);
        assert_int_equal(
            apply(&world, &HM_MSG(request_admit, by_root, member_of(&world, key, name, "host"))),
            HM_OK);
    }
    assert_int_equal(admit(&world, by_root, 20000, "x", "host"), HM_FULL);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, by_root, 20000, "x", "host"), HM_OK);
    assert_int_equal(admit(&world, by_root, 20001, "y", "host"), HM_FULL);
}

TEST(test_a_key_is_identified_by_all_its_bytes)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_id id = id_of(&world, LEADER);
    struct hm_endorsement endorsement = offline(&world, terms_of(&world, 10, "host", 0));
    endorsement.public_key = key_of(&world, 2); /* as if it had the leader's key id */
    assert_false(hm_authorization_is_collision(view_of(&world), &id, key_of(&world, LEADER)));
    assert_true(hm_authorization_is_collision(view_of(&world), &id, endorsement.public_key));
    assert_int_equal(
        apply(&world, &HM_MSG(request_admit, endorsement, member_of(&world, LEADER, "x", "host"))),
        HM_BAD_ARGUMENT);
}

TEST(test_nginx_is_the_second_key_of_its_machine)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement token = offline(&world, terms_of(&world, 10, "host nginx", 0));
    assert_int_equal(admit(&world, by_root, 2, "web", "host"), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 3, "web-nginx", "nginx"), HM_DENIED);
    assert_int_equal(allow(&world, "web", "nginx dns", false), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 3, "db-nginx", "nginx"), HM_DENIED);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 3, "web-nginx", "nginx dns"), HM_OK);
    assert_false(is_allowed(&world, 3, "dns"));
    assert_int_equal(admit(&world, by_daemon(&world, 3), 4, "web-nginx", "nginx"), HM_DENIED);
    assert_int_equal(admit(&world, token, 4, "web-nginx", "nginx"), HM_NAME_TAKEN);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 4, "web-nginx", "nginx"), HM_OK);
    assert_false(is_member(&world, 3) || is_allowed(&world, 3, NULL));
    assert_int_equal(allow(&world, "web", "nginx", true), HM_CONFLICT);

    /* A daemon cannot displace an nginx instance that has a token of its own. */
    assert_int_equal(admit(&world, token, 5, "lb-nginx", "nginx host"), HM_OK);
    assert_false(is_allowed(&world, 5, "host"));
    assert_int_equal(admit(&world, token, 6, "lb", "host"), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 6), 7, "lb-nginx", "nginx"), HM_NAME_TAKEN);
    assert_int_equal(revoke_by(&world, "lb", 0).node_total, 2);
    assert_int_equal(revoke_by(&world, "web", 0).node_total, 2);
    assert_true(is_revoked(&world, 4) && is_revoked(&world, 5) && !is_member(&world, 4));
}

/* NAME-nginx is shortened to fit a DNS label, so long names can have the same nginx name. */
TEST(test_a_shortened_nginx_name_is_bound_to_one_key)
{
    HM_LOCAL(world, world);
    char victim[HM_NAME_MAX + 1];
    char attacker[HM_NAME_MAX + 1];
    begin(&world);
    snprintf(victim, sizeof victim, "m%059u", 1u);
    snprintf(attacker, sizeof attacker, "m%059u", 0u);
    struct hm_name name = hm_name_of(victim);
    struct hm_name nginx = hm_authorization_nginx_of(&name);
    struct hm_endorsement shared = offline(&world, terms_of(&world, 10, "host nginx", 0));
    assert_int_equal(admit(&world, by_root, 2, victim, "host nginx"), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 3, nginx.text, "nginx"), HM_OK);
    remove_member(&world, 3);
    assert_int_equal(admit(&world, shared, 4, attacker, "host"), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 4), 5, nginx.text, "nginx"), HM_NAME_TAKEN);
    assert_int_equal(admit(&world, shared, 5, nginx.text, "nginx"), HM_NAME_TAKEN);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 6, nginx.text, "nginx"), HM_OK);
    assert_int_equal(revoke_by(&world, nginx.text, 0).node_total, 1);
    assert_true(is_revoked(&world, 6));
}

TEST(test_a_daemon_with_a_new_key_admits_its_nginx_again)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(admit(&world, by_root, 2, "web", "host nginx"), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 3, "web-nginx", "nginx"), HM_OK);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, by_root, 4, "web", "host nginx"), HM_OK);
    assert_int_equal(admit(&world, by_daemon(&world, 2), 3, "web-nginx", "nginx"), HM_DENIED);
    assert_int_equal(admit(&world, by_daemon(&world, 4), 3, "web-nginx", "nginx"), HM_OK);
}

/* ---- roles ---- */

TEST(test_roles_are_a_ceiling_and_a_demotion_ends_role_control)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(allow(&world, "a", "dns", false), HM_NOT_FOUND);
    assert_int_equal(admit(&world, by_root, 2, "a", "host store"), HM_OK);
    assert_int_equal(allow(&world, "a", "store", true), HM_CONFLICT);
    assert_int_equal(join(&world, 2, "a", "host"), HM_OK);
    assert_true(is_allowed(&world, 2, "store"));
    assert_int_equal(allow(&world, "a", "store", true), HM_OK);
    assert_false(is_allowed(&world, 2, "store"));

    assert_int_equal(allow(&world, "a", "control", false), HM_OK);
    assert_int_equal(join(&world, 2, "a", "control dns"), HM_OK);
    assert_int_equal(join(&world, 2, "a", "dns"), HM_OK);
    assert_true(is_allowed(&world, 2, "dns") && !is_allowed(&world, 2, "control"));
    assert_true(revoke_by(&world, "a", 0).had & HM_HAD_CONTROL);
}

TEST(test_an_enrollment_reports_the_machine_that_it_replaced)
{
    HM_LOCAL(world, world);
    struct hm_enroll_answer answer = {0};
    begin(&world);
    assert_int_equal(admit(&world, by_root, 2, "a", "host"), HM_OK);
    remove_member(&world, 2);
    assert_int_equal(create(&world, terms_of(&world, 10, "host", 1)), HM_OK);
    assert_int_equal(create(&world, terms_of(&world, 11, "host", 1)), HM_OK);
    assert_int_equal(enroll(&world, 10, 3, "b", &answer), HM_OK);
    assert_int_equal(answer.reason.size, 0);
    assert_int_equal(enroll(&world, 11, 4, "a", &answer), HM_OK);
    assert_true(hm_text_is(answer.reason,
                           "replaced an offline machine of the same name, last seen at 10.0.0.2"));
}

static struct hm_token_terms named_terms(struct world *world, uint16_t token, const char *name,
                                         const char *roles)
{
    struct hm_token_terms terms = terms_of(world, token, roles, 0);
    terms.name = hm_name_of(name);
    return terms;
}

TEST(test_removing_a_role_invalidates_earlier_named_tokens)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms used = named_terms(&world, 10, "a", "host nginx");
    struct hm_token_terms unused = named_terms(&world, 11, "A", "host nginx");
    struct hm_token_terms for_nginx = named_terms(&world, 12, "a-nginx", "nginx");
    struct hm_token_terms for_other = named_terms(&world, 13, "b", "host nginx");
    used.issued_ms += DAY_MS; /* the issuer's clock is ahead */
    assert_int_equal(admit(&world, offline(&world, used), 2, "a", "host"), HM_OK);
    assert_int_equal(allow(&world, "a", "nginx", true), HM_OK);
    assert_true(is_member(&world, 2));
    remove_member(&world, 2);
    assert_int_equal(admit(&world, offline(&world, used), 3, "a", "host"), HM_DENIED);
    assert_int_equal(admit(&world, offline(&world, unused), 3, "a", "host"), HM_DENIED);
    assert_int_equal(admit(&world, offline(&world, unused), 3, "a-nginx", "nginx"), HM_DENIED);
    assert_int_equal(admit(&world, offline(&world, for_nginx), 3, "a-nginx", "nginx"), HM_DENIED);
    assert_int_equal(admit(&world, offline(&world, for_other), 4, "b", "host"), HM_OK);

    struct hm_token_terms later = named_terms(&world, 14, "a", "host");
    assert_int_equal(allow(&world, "a", "mistyped", true), HM_OK);
    assert_int_equal(admit(&world, offline(&world, later), 3, "a", "host"), HM_OK);
}

TEST(test_a_demotion_invalidates_earlier_named_tokens)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms terms = named_terms(&world, 10, "a", "control host");
    terms.uses = 1;
    assert_int_equal(create(&world, terms), HM_OK);
    assert_int_equal(admit(&world, by_root, 2, "a", "control host"), HM_OK);
    assert_int_equal(join(&world, 2, "a", "host"), HM_OK);
    assert_int_equal(enroll(&world, 10, 2, "a", NULL), HM_DENIED);
}

TEST(test_a_restored_node_rebinds_its_name)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(admit(&world, by_daemon(&world, LEADER), 2, "c1-nginx", "nginx"), HM_OK);
    assert_int_equal(apply(&world, &HM_MSG(request_recover, .history = {{8}},
                                           .survivor = member_of(&world, 3, "c1", "control"),
                                           .key = key_of(&world, 3))),
                     HM_OK);
    assert_true(is_revoked(&world, LEADER) && is_allowed(&world, 3, "control"));
    assert_true(is_allowed(&world, 2, "nginx") && is_member(&world, 2));
}

/* ---- revocation ---- */

static bool is_exposed(struct world *world, const char *role)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, HM_EXPOSED_SECRETS_PREFIX "%s", role);
    return hm_records_of(&view_of(world)->records, HM_SCOPE_PERMITS, hm_buf_view(&key)) != NULL;
}

static void announce(struct world *world, uint16_t key, const char *first, const char *second)
{
    HM_LOCAL(hm_buf, config);
    struct hm_service services[] = {{hm_name_of(first), 80}, {hm_name_of(second), 81}};
    hm_message_encode(&config, &HM_MSG(host_config, .services = services, .services_count = 2));
    struct hm_message request =
        HM_MSG(request_host, .state = {id_of(world, key), {1, 1}, hm_buf_view(&config)});
    assert_int_equal(apply_as(world, key, &request).status, HM_OK);
}

TEST(test_revocation_is_final_and_frees_the_name)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement shared = offline(&world, terms_of(&world, 10, "host dns", 0));
    struct hm_token_terms earlier = terms_of(&world, 11, "host", 0);
    earlier.name = hm_name_of("a");
    assert_int_equal(admit(&world, shared, 2, "a", "host"), HM_OK);
    assert_int_equal(admit(&world, shared, 3, "b", "host"), HM_OK);
    announce(&world, 2, "web", "db");
    announce(&world, 3, "web", "mail");

    struct hm_revocation result = revoke_by(&world, "A", 0);
    assert_int_equal(result.service_total, 1);
    assert_string_equal(result.services[0].name.text, "db");
    assert_int_equal(result.shared_token, 10);
    assert_int_equal(result.had, HM_HAD_STATE);
    assert_true(result.held_roles_count == 1 && !is_exposed(&world, "nginx"));
    assert_true(is_exposed(&world, "dns"));
    assert_true(!is_member(&world, 2) && is_member(&world, 3));

    struct hm_token_terms later = terms_of(&world, 12, "host", 0);
    later.name = earlier.name;
    assert_int_equal(join(&world, 2, "a", "host"), HM_REMOVED);
    assert_int_equal(admit(&world, offline(&world, later), 2, "a", "host"), HM_CONFLICT);
    assert_int_equal(admit(&world, shared, 4, "z", "host"), HM_DENIED);
    assert_int_equal(admit(&world, offline(&world, earlier), 4, "a", "host"), HM_DENIED);
    assert_int_equal(apply(&world, &HM_MSG(request_revoke, hm_name_of("a"))), HM_NOT_FOUND);
    assert_int_equal(admit(&world, offline(&world, later), 4, "a", "host"), HM_OK);
    assert_int_equal(apply(&world, &HM_MSG(request_revoke, hm_name_of("c1"))), HM_BAD_ARGUMENT);
}

TEST(test_a_new_key_does_not_avoid_the_rotation_of_secrets)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_token_terms named = terms_of(&world, 10, "host", 0);
    named.name = hm_name_of("a");
    assert_int_equal(admit(&world, offline(&world, named), 2, "a", "host"), HM_OK);
    assert_int_equal(allow(&world, "a", "dns", false), HM_OK);
    remove_member(&world, 2);
    assert_int_equal(admit(&world, offline(&world, named), 3, "a", "host"), HM_OK);
    assert_int_equal(revoke_by(&world, "a", 0).had, HM_HAD_STATE);
    assert_true(is_exposed(&world, "dns"));
}

TEST(test_a_revocation_exposes_every_role_that_was_ever_granted)
{
    HM_LOCAL(world, world);
    begin(&world);
    assert_int_equal(
        admit(&world, offline(&world, terms_of(&world, 10, "host", 0)), 2, "a", "host"), HM_OK);
    assert_int_equal(allow(&world, "a", "custom", false), HM_OK);
    assert_int_equal(allow(&world, "a", "custom", true), HM_OK);
    (void)revoke_by(&world, "a", 0);
    assert_true(is_exposed(&world, "custom"));
    assert_false(is_exposed(&world, "host"));
}

TEST(test_revoking_a_control_node_exposes_all_roles)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_change change = {hm_name_of("stored.keys"), hm_bytes_of_text("k"), true};
    struct hm_label installed = {hm_name_of("installed")};
    assert_int_equal(apply(&world, &HM_MSG(request_write, .changes = &change, .changes_count = 1)),
                     HM_OK);
    assert_int_equal(
        admit(&world, offline(&world, terms_of(&world, 10, "host", 0)), 2, "a", "host"), HM_OK);
    assert_int_equal(allow(&world, "a", "control", false), HM_OK);
    assert_int_equal(
        apply(&world, &HM_MSG(request_revoke, hm_name_of("a"), .installed_roles = &installed,
                              .installed_roles_count = 1)),
        HM_OK);
    assert_true(is_exposed(&world, "stored") && is_exposed(&world, "installed"));
}

TEST(test_all_machines_of_a_token_are_revoked)
{
    HM_LOCAL(world, world);
    begin(&world);
    struct hm_endorsement shared = offline(&world, terms_of(&world, 10, "host", 0));
    for (uint16_t i = 0; i < 12; i++) {
        assert_int_equal(admit(&world, shared, 2 + i, (char[]){(char)('a' + i), 0}, "host"), HM_OK);
    }
    remove_member(&world, 2);
    assert_int_equal(admit(&world, by_root, 20, "other", "host"), HM_OK);
    struct hm_revocation result = revoke_by(&world, "", 10);
    assert_true(result.node_total == 12 && result.nodes_count == 8 && is_revoked(&world, 2));
    assert_int_equal(view_of(&world)->members.count, 2);
}

TEST(test_a_lite_client_needs_its_key_and_a_free_name)
{
    HM_LOCAL(world, world);
    struct hm_label lite = {hm_name_of(HM_ROLE_LITE)};
    struct hm_outcome out = {0};
    begin(&world);
    struct hm_id key_id = hm_key_id_of_public(key_of(&world, 5).data);
    struct hm_lite cam = {.id = hm_lite_id_of(&key_id),
                          .name = hm_name_of("cam"),
                          .key = hm_lite_key_of(key_of(&world, 5))};
    struct hm_lite other = cam; /* as if another key had the same ID */
    other.key = hm_lite_key_of(key_of(&world, 6));
    assert_true(hm_state_refuses_lite(world.state, &cam, &out));
    assert_int_equal(apply(&world, &HM_MSG(request_allow, cam.name, &lite, 1, .lite = cam.key)),
                     HM_OK);
    assert_false(hm_state_refuses_lite(world.state, &cam, &out));
    assert_true(hm_state_refuses_lite(world.state, &other, &out));
    assert_int_equal(admit(&world, by_root, 2, "cam", "host"), HM_NAME_TAKEN);
    assert_true(revoke_by(&world, "cam", 0).is_lite);
    assert_true(hm_state_refuses_lite(world.state, &cam, &out));

    assert_int_equal(allow(&world, "", HM_ROLE_LITE, false), HM_OK);
    assert_false(hm_state_refuses_lite(world.state, &other, &out));
    assert_int_equal(admit(&world, by_root, 2, "cam", "host"), HM_OK);
    remove_member(&world, 2);
    assert_true(hm_state_refuses_lite(world.state, &other, &out));
}
