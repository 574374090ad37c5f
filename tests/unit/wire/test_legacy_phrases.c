/* Pins the phrases that release 1.1 sends or expects. The literals are those of release 1.1.0: if a
 * test fails, restore the phrase. */
#include "core/wire/legacy_phrases.h"
#include "core/wire/node_conditions.h"
#include "tests/unit/test.h"

TEST(test_the_phrases_of_refused_joins_are_unchanged)
{
    assert_string_equal(HM_PHRASE_CLONE_REFUSED, "does not admit a clone");
    assert_string_equal(
        HM_PHRASE_CLONE_OF,
        "a node with this identity is already running at %s; if this machine is a clone of "
        "that machine, give the clone a different `name` and an empty data directory");
    assert_string_equal(HM_PHRASE_NOT_AUTHORIZED, "this node is not authorized");
    assert_string_equal(HM_PHRASE_UNVERIFIED, "reason given, without proof of its origin: ");
}

TEST(test_the_refusal_of_a_clone_is_decoded)
{
    struct hm_bytes reason = hm_bytes_of_text(
        "c1 at 10.0.0.1:7946 does not admit a clone: a node with this identity is already running "
        "at 10.0.0.2:7946; if this machine is a clone of that machine, give the clone a different "
        "`name` and an empty data directory");
    assert_true(hm_phrase_refuses_clone(reason));
    assert_true(hm_phrase_refuses_clone_of(reason, "10.0.0.2:7946"));
    assert_false(hm_phrase_refuses_clone_of(reason, "10.0.0.2:794"));
    assert_false(hm_phrase_refuses_clone_of(reason, "10.0.0.1:7946"));
    assert_false(hm_phrase_refuses_clone(hm_bytes_of_text("permission denied")));
    assert_false(hm_phrase_refuses_clone((struct hm_bytes){0}));
}

TEST(test_the_advice_for_a_lite_client_is_decoded)
{
    assert_string_equal(HM_PHRASE_NAME_OPTION, "--name");
    assert_true(hm_phrase_advises_on_name("change it with `hivemind allow --names`"));
    assert_false(hm_phrase_advises_on_name("name cam is reserved for a node"));
}

TEST(test_the_phrases_of_listings_are_unchanged)
{
    assert_string_equal(HM_PHRASE_SUSPECT, "suspect");
    assert_string_equal(HM_PHRASE_BRAKED, "host failed, retained by the removal brake");
    assert_string_equal(HM_PHRASE_FAILING, "failing its health check");
    assert_string_equal(HM_PHRASE_CLOSED, "nothing listens on its port");
    assert_string_equal(HM_PHRASE_WAITING, "waiting for its health check to pass");
    assert_string_equal(HM_PHRASE_DRAINING, "draining");
}

TEST(test_the_phrase_of_a_generated_name_is_unchanged)
{
    assert_string_equal(HM_PHRASE_GENERATED_NAME, " of the cluster, which generates ");
    assert_true(
        hm_phrase_reports_generated_name(hm_bytes_of_text("a\nb" HM_PHRASE_GENERATED_NAME "c\n")));
    assert_false(hm_phrase_reports_generated_name((struct hm_bytes){0}));
}

TEST(test_the_phrase_of_a_running_order_is_unchanged)
{
    assert_string_equal(HM_PHRASE_ORDER_RUNNING, " asks the authority ");
    assert_true(hm_phrase_reports_running_order(hm_bytes_of_text("9 1 a asks the authority ")));
    assert_false(hm_phrase_reports_running_order(hm_bytes_of_text("9 1 a: b asks the authority ")));
    assert_false(hm_phrase_reports_running_order((struct hm_bytes){0}));
}

/* `list` is the field `conditions`; NULL: the node has release 1.1. */
static unsigned read_conditions(const char *phase, const char *summary, const char *list)
{
    struct hm_pair fields[] = {
        {hm_bytes_of_text("phase"), hm_bytes_of_text(phase)},
        {hm_bytes_of_text("conditions"), hm_bytes_of_text(list ? list : "")},
    };
    return hm_node_conditions_read(&(struct hm_status_reply){
        .verdict = hm_bytes_of_text(summary), .details = fields, .details_count = list ? 2 : 1});
}

TEST(test_the_status_of_release_1_1_is_decoded)
{
    static const struct {
        const char *phase, *summary, *conditions;
    } rows[] = {
        {"starting", "a: starting", ""},
        {"ready", "healthy, 1 of the 3 monitored nodes suspect", "member"},
        {"ready", "healthy, but no control node responds", "member warning"},
        {"ready", "cut off: none of the 2 monitored nodes responds", "member partitioned"},
        {"ready", "stale: 10.0.0.1:9610 reports that the control plane was restored there, but",
         "member missed_restore"},
        {"ready", "stale: the control plane was restored at 10.0.0.1:9610 and lists",
         "member revoked_in_restore"},
        {"member, not ready", "On a control node, run: hivemind allow a dns", "member needs_allow"},
        {"waiting for an address", "a: no route", "no_address"},
        {"fenced", "fenced: another restore or recovery has the same epoch as this node.",
         "epoch_conflict"},
        {"fenced", "fenced: the control plane was recovered without this node", ""},
        {"joining; no node listed under `join` has responded yet", "a: joining", "joining"},
        {"joining", "a: joining; not admitted yet: too old: upgrade it", "joining needs_upgrade"},
        {"joining",
         "a: joining; not admitted yet: this node is not authorized. Run `hivemind token create "
         "--name a` on a control node, then run `hivemind join TOKEN` here",
         "joining unauthorized needs_token needs_join"},
    };
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        HM_LOCAL(hm_buf, list);
        unsigned conditions = read_conditions(rows[i].phase, rows[i].summary, NULL);
        hm_node_conditions_print(conditions, &list);
        assert_string_equal(hm_buf_text(&list), rows[i].conditions);
        /* If a node reports conditions, its text is irrelevant. */
        assert_int_equal(read_conditions("other", "words", rows[i].conditions), conditions);
        assert_int_equal(read_conditions(rows[i].phase, rows[i].summary, "future_name"), 0);
    }
    assert_int_equal(hm_node_conditions_read(&(struct hm_status_reply){0}), 0);
}

TEST(test_the_phrases_of_status_fields_are_unchanged)
{
    assert_string_equal(HM_PHRASE_UNDRAIN_PENDING, "undrain pending");
    assert_string_equal(HM_PHRASE_INSTANCE_ADDRESS, " at ");
    assert_string_equal(HM_PHRASE_COMMIT_ZONE, "`hivemind dns commit ");
    assert_string_equal(HM_PHRASE_DS_UNTIL, " until ");
    assert_string_equal(HM_PHRASE_VOTER_REVOKED, "(%s) was revoked");
    assert_true(hm_phrase_lists_instance("a:1, web:80 at 10.0.0.7", "web", 80, "10.0.0.7"));
    assert_false(hm_phrase_lists_instance("web:8080, web:80 at 10.0.0.7", "web", 80, NULL));
    assert_true(
        hm_phrase_reports_uncommitted_zone(hm_bytes_of_text("run `hivemind dns commit a`")));
    assert_string_equal(hm_phrase_find_key_removal_time("1 13 2 AB until 2027-01-01"),
                        "2027-01-01");
    assert_null(hm_phrase_find_key_removal_time("1 13 2 AB"));
    struct hm_bytes summary = hm_bytes_of_text("control node b (10.0.0.2:9610) was revoked; ");
    assert_true(hm_phrase_reports_revoked_voter(summary, "10.0.0.2:9610"));
    assert_false(hm_phrase_reports_revoked_voter(summary, "10.0.0.3:9610"));
}

TEST(test_the_phrases_of_lost_services_are_unchanged)
{
    assert_string_equal(HM_PHRASE_LOST_SERVICES, "services that lost their last host: ");
    assert_string_equal(HM_PHRASE_LOST_SERVICES_END, ".");
    assert_string_equal(HM_PHRASE_LOST_SERVICES_OMITTED, " (%zu more)");
}

TEST(test_the_refusals_of_virtual_hosts_are_decoded)
{
    static const char *const reasons[] = {
        [HM_CLAIM_OBSTACLE_OTHER] = "a--take-over.example.org belongs to service web",
        [HM_CLAIM_OBSTACLE_RESERVED] = "to claim it, use `hivemind announce --take-over`",
        [HM_CLAIM_OBSTACLE_UNDECLARED] = "declare the name in the site file",
    };
    for (size_t i = 0; i < HM_COUNT(reasons); i++) {
        assert_int_equal(hm_phrase_decode_claim_obstacle(hm_bytes_of_text(reasons[i])), i);
    }
}

TEST(test_the_problems_of_certificates_are_decoded)
{
    assert_true(hm_phrase_reports_missing_uacme("# install uacme on every nginx machine"));
    assert_false(hm_phrase_reports_missing_uacme("hivemind https add FILE.pem"));
    assert_true(hm_phrase_reports_unreadable_certificate("not readable: the nodes that could"));
    assert_false(hm_phrase_reports_unreadable_certificate("has expired"));
}

TEST(test_the_phrases_of_scripts_are_unchanged)
{
    assert_string_equal(HM_PHRASE_NO_OTHER, "no other ");
    assert_string_equal(HM_PHRASE_QUORUM_AT_RISK, "would be no quorum");
    assert_string_equal(HM_PHRASE_LAST_VOTER, "whole control plane");
    assert_string_equal(HM_PHRASE_REPLICAS_OFFLINE, "replicas are offline");
    assert_string_equal(HM_PHRASE_DATASET, "dataset ");
    assert_string_equal(HM_PHRASE_NEEDS_RESTART, "require a restart");
}
