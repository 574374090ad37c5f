/* Tests that every lite client in the log is authorized, and that every lease expires
 * (docs/how-to/lite-client.md). */
#include "core/node/runtime/outgoing_requests.h"
#include "tests/unit/secure_world.h"

#define LEASE_MS 20000u

static struct hm_id device(uint16_t number)
{
    struct hm_node_key key = new_key(number);
    return hm_lite_id_of(&key.id);
}

static struct hm_lite_key device_key(uint16_t number)
{
    struct hm_node_key key = new_key(number);
    return hm_lite_key_of((struct hm_bytes){key.public_key, sizeof key.public_key});
}

static void send_log_request(struct cluster *cluster, size_t from, const struct hm_message *request)
{
    hm_outgoing_submit(cluster->nodes[from], request, HM_CALL_KEEP, 0, HM_NEVER);
    drain(cluster, from);
    run_for(cluster, 200);
}

static struct hm_host_state config_of(uint16_t number, uint64_t seq, const char *name,
                                      struct hm_buf *bytes)
{
    struct hm_service service = {.name = hm_name_of(name), .port = 80, .weight = 100};
    hm_message_encode(bytes,
                      &HM_MSG(host_config, .addresses = &(struct hm_address){addr_of(OUTSIDE)},
                              .addresses_count = 1, .services = &service, .services_count = 1));
    return (struct hm_host_state){device(number), {1, seq}, hm_buf_view(bytes)};
}

/* Makes the second DNS server request a lease for a lite client with the service `video`. */
static void keep_device(struct cluster *cluster, uint16_t number, const char *name, uint64_t seq)
{
    HM_LOCAL(hm_buf, config);
    struct hm_lite lite = {device(number),   hm_name_of(name),
                           addr_of(OUTSIDE), id_of(cluster, OTHER_DNS),
                           LEASE_MS,         .key = device_key(number)};
    send_log_request(cluster, OTHER_DNS,
                     &HM_MSG(request_keep, lite, config_of(number, seq, "video", &config)));
}

static void admit_device(struct cluster *cluster, uint16_t number, const char *name)
{
    struct hm_id id = device(number);
    struct hm_label lite = {hm_name_of(HM_ROLE_LITE)};
    send_command(cluster, leader_of(cluster),
                 &HM_MSG(key_command, .what = HM_KEYS_ALLOW, .name = hm_name_of(name),
                         .roles = &lite, .roles_count = 1, .lite = device_key(number),
                         .timeout_ms = 5000));
    expect_answer(cluster, HM_OK, "");
    keep_device(cluster, number, name, 2);
    assert_non_null(hm_catalog_host(cluster->nodes[DNS]->catalog, &id));
}

static void expire(struct cluster *cluster, uint16_t number, const char *name)
{
    send_log_request(
        cluster, OTHER_DNS,
        &HM_MSG(request_lapse, device(number), hm_name_of(name), {1, 3}, .expired = true));
}

/* No keepalive would replace the forged config, because all keepalives have the same version. */
TEST(test_a_committed_config_replaces_another_of_its_version)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    admit_device(&cluster, 1, "cam");
    say(&cluster, DNS, voice_of(&cluster, OTHER_DNS),
        &HM_MSG(push, config_of(1, 4, "false", &config)));
    assert_int_equal(instances(&cluster, DNS, "false"), 1);
    keep_device(&cluster, 1, "cam", 4);
    assert_int_equal(instances(&cluster, DNS, "false"), 0);
    assert_int_equal(instances(&cluster, DNS, "video"), 1);
    finish(&cluster);
}

TEST(test_a_lite_client_ends_when_its_replacement_is_allowed)
{
    struct cluster cluster;
    begin(&cluster);
    admit_device(&cluster, 1, "cam");
    admit_device(&cluster, 2, "cam");
    keep_device(&cluster, 1, "cam", 4);
    struct hm_id former = device(1);
    assert_null(hm_catalog_host(cluster.nodes[DNS]->catalog, &former));
    finish(&cluster);
}

/* The log rejects every new lease holder of a lite client whose key was also authorized as a node
 * key. */
TEST(test_a_lease_ends_although_the_log_refuses_its_adoption)
{
    struct cluster cluster;
    struct hm_label host = {hm_name_of("host")};
    begin(&cluster);
    admit_device(&cluster, 1, "cam");
    struct voice node = unknown_peer(1);
    struct hm_node_key key = new_key(1);
    HM_LOCAL(hm_buf, endorsement);
    HM_LOCAL(hm_arena, arena);
    struct hm_message signed_endorsement;
    struct hm_message join = join_of(&cluster, node, "twin", &host);
    hm_endorsement_put_root(test_root(), &key, &endorsement);
    assert_int_equal(hm_message_decode_only(hm_buf_view(&endorsement), HM_MSG_signed_endorsement,
                                            &arena, &signed_endorsement),
                     HM_OK);
    say_both(&cluster, leader_of(&cluster), node, &join, &signed_endorsement);
    run_for(&cluster, 200);
    assert_true(is_permitted(&cluster, node.key, NULL));
    cluster.dead[OTHER_DNS] = true;
    run_for(&cluster, LEASE_MS + 15000);
    assert_int_equal(instances(&cluster, DNS, "video"), 0);
    finish(&cluster);
}

TEST(test_the_removal_brake_restores_no_revoked_lite_client)
{
    struct cluster cluster;
    begin(&cluster);
    admit_device(&cluster, 1, "cam1");
    admit_device(&cluster, 2, "cam2");
    admit_device(&cluster, 3, "cam3");
    expire(&cluster, 1, "cam1");
    command(&cluster, HM_KEYS_REVOKE, "cam1", NULL);
    expect_answer(&cluster, HM_OK, "");
    expire(&cluster, 2, "cam2");
    expire(&cluster, 3, "cam3");
    assert_int_equal(instances(&cluster, DNS, "video"), 2);
    finish(&cluster);
}

/* Anyone with the cluster key can make a lease holder send this request. */
TEST(test_the_end_of_a_lite_client_without_authorization_is_not_logged)
{
    struct cluster cluster;
    begin(&cluster);
    const struct hm_raft *raft = cluster.nodes[leader_of(&cluster)]->control.raft;
    uint64_t last = hm_raft_last_index(raft);
    expire(&cluster, 1, "cam");
    assert_int_equal(hm_raft_last_index(raft), last);
    finish(&cluster);
}

/* The next keepalive replaces a forged config only if both the log and the consumers have that
 * config. */
TEST(test_no_node_takes_a_config_that_no_keepalive_could_have)
{
    HM_LOCAL(hm_buf, large);
    struct cluster cluster;
    begin(&cluster);
    admit_device(&cluster, 1, "cam");
    struct hm_service services[100];
    HM_EACH(services, HM_COUNT(services), service) {
        *service =
            (struct hm_service){.name = hm_name_of("a-service-with-a-long-name"), .port = 80};
    }
    hm_message_encode(&large, &HM_MSG(host_config, .services = services, .services_count = 100));
    struct hm_bytes configs[] = {hm_bytes_of_text("junk"), hm_buf_view(&large)};
    HM_EACH(configs, HM_COUNT(configs), config) {
        struct hm_host_state state = {device(1), {2, 2}, *config};
        struct hm_lite lite = {device(1),        hm_name_of("cam"),
                               addr_of(OUTSIDE), id_of(&cluster, OTHER_DNS),
                               LEASE_MS,         .key = device_key(1)};
        say(&cluster, DNS, voice_of(&cluster, OTHER_DNS), &HM_MSG(push, state));
        send_log_request(&cluster, OTHER_DNS, &HM_MSG(request_keep, lite, state));
        const struct hm_catalog_host *host = hm_catalog_host(cluster.nodes[DNS]->catalog, &lite.id);
        assert_true(host && host->version.boot == 1 && host->committed.boot == 1);
    }
    finish(&cluster);
}

/* A rejected lite client would not continue to the node that has adopted its lease. */
TEST(test_only_the_adopter_judges_a_lite_client_at_another_address)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    admit_device(&cluster, 1, "cam");
    struct hm_message alive =
        HM_MSG(keepalive, .call = 1, .name = hm_name_of("cam"), .version = {2, 2},
               .lease_ms = LEASE_MS, .config = config_of(1, 2, "video", &config).config);
    struct hm_peer candidates[] = {{id_of(&cluster, 0), addr_of(0)},
                                   {id_of(&cluster, 1), addr_of(1)}};
    size_t passed_on = 0;
    for (size_t i = 0; i < 2; i++) {
        struct hm_lite_leases *leases = &cluster.nodes[i]->lite_leases;
        hm_lite_leases_set_candidates(leases, cluster.now, candidates, 2);
        passed_on +=
            hm_lite_leases_input(leases, cluster.now, &(struct hm_peer){device(1), addr_of(HOST)},
                                 &alive, NULL) == HM_NOT_READY;
    }
    assert_int_equal(passed_on, 1);
    finish(&cluster);
}
