/* Tests that the services that a member pushes are authenticated by the member's signature, so
 * that a relaying node cannot modify them (docs/security/node-keys.md). */
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/initial_sync_internal.h"
#include "core/node/runtime/outgoing_requests.h"
#include "tests/publish_config.h"
#include "tests/unit/secure_world.h"

static void pass_on(struct cluster *cluster, struct hm_host_state state)
{
    say(cluster, DNS, voice_of(cluster, OTHER_DNS), &HM_MSG(push, state));
    say(cluster, DNS, voice_of(cluster, OTHER_DNS),
        &HM_MSG(reconcile_deltas, .deltas = &state, .deltas_count = 1));
}

static void publish(struct cluster *cluster, size_t host, const char *name)
{
    struct hm_service service = {.name = hm_name_of(name), .port = 80, .weight = 100};
    hm_module_publish_config(cluster->nodes[host]->modules,
                             &(struct hm_host_config){.services = &service, .services_count = 1});
    hm_node_tick(cluster->nodes[host], cluster->now);
    drain(cluster, host);
    run_for(cluster, 10);
}

TEST(test_only_its_host_signs_a_config)
{
    HM_LOCAL(hm_buf, bare);
    HM_LOCAL(hm_buf, own);
    HM_LOCAL(hm_buf, of_host);
    HM_LOCAL(hm_buf, changed);
    struct cluster cluster;
    begin(&cluster);
    struct hm_id host = id_of(&cluster, OTHER);
    pass_on(&cluster, last_config(&cluster, host, NULL, &bare));
    pass_on(&cluster, last_config(&cluster, host, key_of(&cluster, OTHER_DNS), &own));
    struct hm_host_state true_one = last_config(&cluster, host, key_of(&cluster, OTHER), &of_host);
    pass_on(&cluster, (struct hm_host_state){host, {INT64_MAX, 2}, true_one.config});
    hm_message_encode(&changed,
                      &HM_MSG(host_config, .tags = &(struct hm_label){{1, "x"}}, .tags_count = 1));
    hm_buf_append(&changed, of_host.data + bare.size, of_host.size - bare.size);
    pass_on(&cluster, (struct hm_host_state){host, true_one.version, hm_buf_view(&changed)});
    assert_false(serves_last_config(&cluster, DNS, host));
    pass_on(&cluster, true_one);
    assert_true(serves_last_config(&cluster, DNS, host));
    finish(&cluster);
}

TEST(test_a_signed_config_spreads_without_a_quorum)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    publish(&cluster, HOST, "new");
    assert_int_equal(instances(&cluster, DNS, "new"), 1);
    struct hm_id host = id_of(&cluster, OTHER);
    pass_on(&cluster, last_config(&cluster, host, key_of(&cluster, OTHER), &config));
    run_for(&cluster, 2500);
    assert_true(serves_last_config(&cluster, OTHER_DNS, host));
    finish(&cluster);
}

/* Restarts the DNS server. The second DNS server gives it the true member list and `record`,
 * both unverified. */
static void lend_record(struct cluster *cluster, struct hm_record record)
{
    struct hm_member members[7];
    for (size_t i = 0; i < HM_COUNT(members); i++) {
        members[i] = *view_of(cluster, 0)->members.items[i];
    }
    set_control_down(cluster, true);
    cluster->dead[OTHER_DNS] = true;
    restart(cluster, DNS);
    run_for(cluster, 1500);
    struct hm_node *node = cluster->nodes[DNS];
    struct voice lender = voice_of(cluster, OTHER_DNS);
    say(cluster, DNS, lender,
        &HM_MSG(joined, .call = hm_joining_send(node, &(struct hm_peer){.addr = lender.addr}),
                .cluster = node->cluster, .members = members, .members_count = 7, .total = 7,
                .members_feed_position = {view_of(cluster, 0)->epoch,
                                          view_of(cluster, 0)->members_position}));
    run_for(cluster, 10);
    say(cluster, DNS, lender,
        &HM_MSG(records_page, .call = node->initial_sync->call, .records = &record,
                .records_count = 1, .last = true,
                .state_feed_position = {node->view->epoch, 1000}));
    assert_true(node->provenance.records == HM_STATE_FROM_PEER);
}

static void end_outage(struct cluster *cluster)
{
    set_control_down(cluster, false);
    run_for(cluster, 10000);
    assert_true(hm_initial_sync_is_proved(cluster->nodes[DNS]));
}

/* Supplies an unverified host record with the highest config version. Returns the state, and
 * stores the config in `config`. */
static struct hm_host_state lend_config(struct cluster *cluster, struct hm_buf *config)
{
    HM_LOCAL(hm_buf, value);
    struct hm_host_state lie = last_config(cluster, id_of(cluster, OTHER), NULL, config);
    struct hm_record record =
        *hm_records_of_host(&view_of(cluster, 0)->records, HM_SCOPE_HOSTS, &lie.host);
    hm_message_encode(&value, &HM_MSG(push, lie));
    record.value = hm_buf_view(&value);
    lend_record(cluster, record);
    return lie;
}

TEST(test_the_services_of_an_unverified_record_end_with_it_and_never_spread)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    struct hm_id host = id_of(&cluster, OTHER);
    struct hm_host_state lie = lend_config(&cluster, &config);
    pass_on(&cluster, lie); /* makes the consumer share that host's config */
    assert_true(serves_last_config(&cluster, DNS, host));
    cluster.dead[OTHER_DNS] = false;
    run_for(&cluster, 3000);
    assert_false(serves_last_config(&cluster, OTHER_DNS, host));
    end_outage(&cluster);
    assert_false(serves_last_config(&cluster, DNS, host));
    assert_int_equal(instances(&cluster, DNS, "web"), 2);
    finish(&cluster);
}

/* The unverified config may be a real config that the recovered log has lost. */
TEST(test_unverified_services_stay_for_a_minute_after_a_recovery)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    lend_config(&cluster, &config);
    cluster.nodes[DNS]->stale = true;
    end_outage(&cluster);
    assert_true(serves_last_config(&cluster, DNS, id_of(&cluster, OTHER)));
    run_for(&cluster, 60000);
    assert_false(serves_last_config(&cluster, DNS, id_of(&cluster, OTHER)));
    finish(&cluster);
}

TEST(test_a_host_pushes_on_after_a_false_version_was_acknowledged)
{
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    cluster.dead[OTHER_DNS] = true;
    say(&cluster, HOST, voice_of(&cluster, DNS),
        &HM_MSG(pushed, id_of(&cluster, HOST), {INT64_MAX, 1}));
    publish(&cluster, HOST, "new");
    assert_int_equal(instances(&cluster, DNS, "new"), 1);
    finish(&cluster);
}

TEST(test_a_config_of_an_earlier_start_is_not_repeated)
{
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, bytes);
    struct cluster cluster;
    begin(&cluster);
    struct hm_id id = id_of(&cluster, OTHER_DNS); /* it lacks the host role, so it has no record */
    struct hm_host_state old = last_config(&cluster, id, NULL, &config);
    old.version.boot = member_with(&cluster, id)->boot - 1;
    pass_on(&cluster, hm_host_state_sign(key_of(&cluster, OTHER_DNS), cluster.nodes[0]->cluster,
                                         &old, &bytes));
    assert_null(hm_catalog_host(cluster.nodes[DNS]->catalog, &id));
    finish(&cluster);
}

/* Makes the second DNS server request a lease for a lite client. Returns true if the lease is
 * committed. */
static bool keep_counts(struct cluster *cluster, struct hm_id id, uint32_t lease_ms, uint64_t seq)
{
    HM_LOCAL(hm_buf, config);
    struct hm_lite lite = {id, hm_name_of("cam"), addr_of(OUTSIDE), id_of(cluster, OTHER_DNS),
                           lease_ms};
    hm_message_encode(&config, &HM_MSG(host_config, .addresses = &(struct hm_address){lite.addr},
                                       .addresses_count = 1));
    hm_outgoing_submit(cluster->nodes[OTHER_DNS],
                       &HM_MSG(request_keep, lite, {id, {1, seq}, hm_buf_view(&config)}),
                       HM_CALL_KEEP, 0, HM_NEVER);
    drain(cluster, OTHER_DNS);
    run_for(cluster, 200);
    return hm_view_lite(view_of(cluster, 0), &lite.name, &lite);
}

TEST(test_a_false_lite_client_has_limits)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    command(&cluster, HM_KEYS_ALLOW, "", HM_ROLE_LITE);
    expect_answer(&cluster, HM_OK, "");
    struct hm_id id = unknown_peer(1).id, away = id_of(&cluster, OTHER);
    cluster.dead[OTHER] = true;
    run_for(&cluster, 10000);
    assert_null(member_with(&cluster, away));
    assert_false(keep_counts(&cluster, away, 60000, 2));
    assert_false(keep_counts(&cluster, id, UINT32_MAX, 2));
    assert_false(keep_counts(&cluster, id, 60000, UINT64_MAX - 1));
    assert_true(keep_counts(&cluster, id, 60000, 2));
    struct hm_host_state last = last_config(&cluster, id, NULL, &config);
    last.version.seq = UINT64_MAX - 1;
    pass_on(&cluster, last);
    assert_non_null(hm_catalog_host(cluster.nodes[DNS]->catalog, &id));
    finish(&cluster);
}

/* One is revoked before the brake would bring it back, and one while the brake keeps it. */
TEST(test_the_removal_brake_keeps_nothing_of_a_revoked_host)
{
    struct cluster cluster = {.as_owner = true};
    start_seven(&cluster);
    size_t third = start(&cluster, "third", &host_module, false);
    run_for(&cluster, 3000);
    cluster.nodes[leader_of(&cluster)]->config.removal_brake_ms = 30000;
    cluster.dead[HOST] = true;
    run_for(&cluster, 4000);
    revoke_node(&cluster, HOST);
    cluster.dead[OTHER] = cluster.dead[third] = true;
    run_for(&cluster, 5000);
    assert_null(member_with(&cluster, id_of(&cluster, OTHER)));
    assert_int_equal(instances(&cluster, DNS, "web"), 2);
    revoke_node(&cluster, OTHER);
    assert_int_equal(instances(&cluster, DNS, "web"), 1);
    finish(&cluster);
}

/* Without that record, the dc role would send a site's clients directly to its backends. */
TEST(test_the_last_nginx_stays_recorded_when_it_is_revoked)
{
    struct hm_module nginx = dns_module;
    nginx.name = "nginx";
    nginx.roles = (const char *const[]){"nginx", NULL};
    for (int is_off = 0; is_off < 2; is_off++) {
        struct cluster cluster = {.as_owner = true};
        start_seven(&cluster);
        size_t first = start(&cluster, "n1", &nginx, false);
        size_t last = start(&cluster, "n2", &nginx, false);
        run_for(&cluster, 2000);
        cluster.dead[first] = cluster.dead[last] = is_off;
        run_for(&cluster, 10000);
        revoke_node(&cluster, first);
        revoke_node(&cluster, last);
        const struct hm_records *records = &view_of(&cluster, DNS)->records;
        assert_null(hm_records_of(records, HM_SCOPE_CONSUMERS, hm_bytes_of_text("n1")));
        assert_non_null(hm_records_of(records, HM_SCOPE_CONSUMERS, hm_bytes_of_text("n2")));
        start(&cluster, "n3", &nginx, false);
        run_for(&cluster, 2000);
        command(&cluster, HM_KEYS_ALLOW, "n3", "nginx");
        run_for(&cluster, 10000);
        assert_null(hm_records_of(records, HM_SCOPE_CONSUMERS, hm_bytes_of_text("n2")));
        finish(&cluster);
    }
}
