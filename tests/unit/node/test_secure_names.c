/* Tests name lists (guarantee G8) on the paths that bypass the log, and on the host itself. */
#include "core/node/host/local_services.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/private_api/host_calls.h"
#include "core/state/authorization/name_lists.h"
#include "tests/unit/secure_world.h"

static void allow_names(struct cluster *cluster, size_t via, const char *names)
{
    do_on(cluster, via,
          &HM_MSG(names_command, .request.allow.name = cluster->configs[HOST].name,
                  .request.names = hm_bytes_of_text(names), .timeout_ms = 5000));
    run_for(cluster, 500);
}

static struct hm_host_state config_of(struct hm_id host, struct hm_version version,
                                      const char *service, struct hm_buf *bytes)
{
    struct hm_service entry = {.name = hm_name_of(service), .port = 80, .weight = 100};
    hm_message_encode(bytes,
                      &HM_MSG(host_config, .addresses = &(struct hm_address){addr_of(HOST)},
                              .addresses_count = 1, .services = &entry, .services_count = 1));
    return (struct hm_host_state){host, version, hm_buf_view(bytes)};
}

/* Sends a config that the attacker's host has signed to the first DNS server. */
static void push_from(struct cluster *cluster, size_t sender, uint64_t seq, const char *service)
{
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, signed_config);
    struct hm_host_state state =
        config_of(id_of(cluster, HOST), (struct hm_version){INT64_MAX, seq}, service, &config);
    state = hm_host_state_sign(key_of(cluster, HOST), cluster->nodes[DNS]->cluster, &state,
                               &signed_config);
    say(cluster, DNS, voice_of(cluster, sender),
        sender == HOST ? &HM_MSG(push, state) : &HM_MSG(reconcile_deltas, &state, 1));
}

TEST(test_direct_and_relayed_pushes_are_checked_without_a_quorum)
{
    struct cluster cluster;
    begin(&cluster);
    allow_names(&cluster, (leader_of(&cluster) + 1) % 3, "web,shop");
    set_control_down(&cluster, true);
    push_from(&cluster, HOST, 1, "wiki");
    push_from(&cluster, OTHER_DNS, 2, "wiki");
    assert_int_equal(instances(&cluster, DNS, "wiki"), 0);
    push_from(&cluster, OTHER_DNS, 3, "shop");
    assert_int_equal(instances(&cluster, DNS, "shop"), 1);
    finish(&cluster);
}

TEST(test_narrowing_retracts_a_push_with_the_highest_version)
{
    struct cluster cluster;
    begin(&cluster);
    push_from(&cluster, HOST, UINT64_MAX, "wiki");
    run_for(&cluster, 2000);
    assert_int_equal(instances(&cluster, OTHER_DNS, "wiki"), 1);
    allow_names(&cluster, leader_of(&cluster), "web");
    run_for(&cluster, 3000);
    for (size_t server = DNS; server <= OTHER_DNS; server++) {
        assert_int_equal(instances(&cluster, server, "wiki"), 0);
        assert_int_equal(instances(&cluster, server, "web"), 2);
    }
    finish(&cluster);
}

/* An initial sync replaces the records without events. */
TEST(test_a_reload_retracts_a_forbidden_push)
{
    HM_LOCAL(hm_buf, list);
    struct cluster cluster;
    begin(&cluster);
    push_from(&cluster, HOST, 1, "wiki");
    struct hm_view *view = &cluster.nodes[DNS]->own_view;
    struct hm_name scope = hm_name_of(HM_SCOPE_PERMITS);
    struct hm_authorization_record_path path = hm_name_list_path(&cluster.configs[HOST].name);
    hm_message_encode(&list, &HM_MSG(name_list, .names = hm_bytes_of_text("web")));
    hm_records_put(&view->records, &scope, hm_bytes_of_text(path.text), hm_buf_view(&list),
                   view->index);
    assert_int_equal(instances(&cluster, DNS, "wiki"), 1);
    hm_catalog_reload(cluster.nodes[DNS]->catalog);
    assert_int_equal(instances(&cluster, DNS, "wiki"), 0);
    assert_int_equal(instances(&cluster, DNS, "web"), 2);
    finish(&cluster);
}

/* Members and records arrive by different feeds. The list is missing before the admission has
 * arrived, and again after the revocation. */
TEST(test_a_push_needs_a_valid_authorization_record)
{
    for (int is_revoked = 0; is_revoked < 2; is_revoked++) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, value);
        struct cluster cluster;
        struct hm_message entry = HM_MSG(authorization);
        begin(&cluster);
        struct hm_id host = id_of(&cluster, HOST);
        struct hm_authorization_record_path path = hm_authorization_key_path(&host);
        assert_true(
            hm_authorization_of_key(view_of(&cluster, DNS), &host, &arena, &entry.authorization));
        entry.authorization.revoked = true;
        hm_message_encode(&value, &entry);
        struct hm_change change = {hm_name_of(HM_SCOPE_PERMITS), hm_bytes_of_text(path.text),
                                   is_revoked, hm_buf_view(&value)};
        mislead(&cluster, DNS, voice_of(&cluster, OTHER_DNS), HM_FEED_STATE,
                &HM_MSG(record_changed, change));
        push_from(&cluster, OTHER_DNS, 1, "wiki");
        assert_int_equal(instances(&cluster, DNS, "wiki"), 0);
        finish(&cluster);
    }
}

TEST(test_the_list_of_all_lites_limits_forged_pushes)
{
    HM_LOCAL(hm_buf, video);
    HM_LOCAL(hm_buf, wiki);
    struct cluster cluster;
    struct hm_node_key key = new_key(1);
    struct hm_label role = {hm_name_of(HM_ROLE_LITE)};
    begin(&cluster);
    command(&cluster, HM_KEYS_ALLOW, "", HM_ROLE_LITE);
    expect_answer(&cluster, HM_OK, "");
    struct hm_lite lite = {
        hm_lite_id_of(&key.id),
        hm_name_of("cam"),
        addr_of(OUTSIDE),
        id_of(&cluster, OTHER_DNS),
        60000,
        .key = hm_lite_key_of((struct hm_bytes){key.public_key, sizeof key.public_key})};
    hm_outgoing_submit(
        cluster.nodes[OTHER_DNS],
        &HM_MSG(request_keep, lite, config_of(lite.id, (struct hm_version){1, 2}, "video", &video)),
        HM_CALL_KEEP, 0, HM_NEVER);
    drain(&cluster, OTHER_DNS);
    run_for(&cluster, 200);
    struct hm_message push =
        HM_MSG(push, config_of(lite.id, (struct hm_version){1, 4}, "wiki", &wiki));
    say(&cluster, DNS, voice_of(&cluster, OTHER_DNS), &push);
    assert_int_equal(instances(&cluster, DNS, "wiki"), 1);

    do_on(&cluster, leader_of(&cluster),
          &HM_MSG(names_command,
                  .request = {{.roles = &role, .roles_count = 1}, hm_bytes_of_text("cam,video")}));
    run_for(&cluster, 200);
    say(&cluster, DNS, voice_of(&cluster, OTHER_DNS), &push);
    assert_int_equal(instances(&cluster, DNS, "wiki"), 0);
    assert_int_equal(instances(&cluster, DNS, "video"), 1);
    finish(&cluster);
}

static void publish_both(struct cluster *cluster, uint16_t port)
{
    HM_LOCAL(hm_buf, config);
    struct hm_service both[] = {{hm_name_of("shop"), port, 100}, {hm_name_of("wiki"), port, 100}};
    hm_message_encode(&config, &HM_MSG(host_config, .services = both, .services_count = 2));
    assert_int_not_equal(hm_module_publish(&cluster->nodes[HOST]->modules[0], hm_buf_view(&config)),
                         0);
    drain(cluster, HOST);
    run_for(cluster, 500);
}

TEST(test_a_host_omits_a_forbidden_service_until_the_list_permits_it)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    const struct hm_name wiki = hm_name_of("wiki");
    begin(&cluster);
    struct hm_id host = id_of(&cluster, HOST);
    publish_both(&cluster, 80);
    allow_names(&cluster, leader_of(&cluster), "shop");
    assert_true(instances(&cluster, DNS, "shop") == 1 && instances(&cluster, DNS, "wiki") == 0);
    assert_true(hm_local_services_is_committed(cluster.nodes[HOST]));
    assert_int_not_equal(hm_local_services_refusal(cluster.nodes[HOST], &wiki, &arena).size, 0);
    allow_names(&cluster, leader_of(&cluster), HM_NAMES_ANY);
    assert_int_equal(instances(&cluster, DNS, "wiki"), 1);

    /* Updates of the permitted service need no quorum. */
    allow_names(&cluster, leader_of(&cluster), "shop");
    set_control_down(&cluster, true);
    publish_both(&cluster, 81);
    const struct hm_host_config *served =
        hm_catalog_host(cluster.nodes[DNS]->catalog, &host)->config;
    assert_true(served->services_count == 1 && served->services[0].port == 81);
    finish(&cluster);
}
