/* Tests requests to the dc role in a simulated cluster. */
#include "core/service/site_settings.h"
#include "modules/roles/dc/gips.h"
#include "tests/publish_config.h"
#include "tests/unit/secure_world.h"

#include <hivemind/sites.h>

/* An oversized request is rejected, because a job would keep a copy. Another data center cannot run
 * commands. */
TEST(test_oversized_requests_and_commands_of_another_dc_are_rejected)
{
    struct cluster cluster = {0};
    struct hm_module module = hm_dc_module;
    module.init = NULL; /* init would read settings */
    start_seven(&cluster);
    size_t dc = start(&cluster, "x1", &module, false);
    run_for(&cluster, 3000);
    for (size_t i = 0; i < 3; i++) {
        size_t size = (64u << 10) + (i == 2);
        struct hm_message message;
        struct hm_buf question = {0};
        uint8_t *bytes = hm_alloc(size, 1);
        message =
            HM_MSG(role_call, .role = hm_name_of("dc"),
                   .number = i == 1 ? HM_DC_REMOVE : HM_DC_PEER_REQUEST, .body = {bytes, size});
        hm_message_encode(&question, &message);
        hm_buf_clear(&cluster.reply);
        hm_node_cluster_request(cluster.nodes[dc], cluster.now, 1, hm_buf_view(&question));
        drain(&cluster, dc);
        if (i == 1) {
            assert_int_equal(cluster.reply.size, 0); /* dropped: not a request for other clusters */
        } else {
            expect_answer(&cluster, size > 64u << 10 ? HM_TOO_LARGE : HM_BAD_BYTES, "");
        }
        hm_buf_fini(&question);
        hm_free(bytes);
    }
    finish(&cluster);
}

static size_t dc_changes;

static void count_dc_changes(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    dc_changes += note->kind == HM_CHANGE_RECORD;
    hm_dc_module.change(ctx, note);
}

static enum hm_status reach_dc_at_own_address(struct hm_module_ctx *ctx,
                                              const struct hm_conf_node *,
                                              const struct hm_conf_node *, struct hm_buf *)
{
    struct hm_dc *dc = hm_module_state(ctx);
    dc->addr = *hm_module_address(ctx);
    return HM_OK;
}

/* As behind a 1:1 NAT, where each node of a DC has a public address. */
TEST(test_nodes_with_different_addresses_agree_on_those_of_their_dc)
{
    struct cluster cluster = {.as_owner = true};
    struct hm_module module = hm_dc_module;
    struct hm_message message;
    module.init = reach_dc_at_own_address;
    module.change = count_dc_changes;
    start_seven(&cluster);
    size_t dc = start(&cluster, "x1", &module, false);
    start(&cluster, "x2", &module, false);
    run_for(&cluster, 3000);
    message = HM_MSG(role_call, .role = hm_name_of("dc"), .number = HM_DC_ADD, .timeout_ms = 20000,
                     .body = hm_bytes_of_text("- dc-1,10.9.9.9,9610"));
    send_command(&cluster, dc, &message);
    dc_changes = 0;
    run_for(&cluster, 5000);
    assert_in_range(dc_changes, 1, 20);
    finish(&cluster);
}

/* Returns true if a change of the service makes the role choose its answers again. */
static bool is_woken_by(struct hm_module_ctx *ctx, const char *service)
{
    ctx->wake_at = HM_NEVER;
    hm_dc_module.change(
        ctx, &(struct hm_change_note){.kind = HM_CHANGE_SERVICE, .name = hm_name_of(service)});
    return ctx->wake_at != HM_NEVER;
}

TEST(test_only_the_services_of_gips_wake_the_role)
{
    struct cluster cluster = {.as_owner = true};
    struct hm_module module = hm_dc_module;
    struct hm_name scope = hm_name_of(HM_GIP_SCOPE);
    module.init = reach_dc_at_own_address;
    start_seven(&cluster);
    struct hm_node *node = cluster.nodes[start(&cluster, "x1", &module, false)];
    hm_module_wake(node->modules, 0);
    run_for(&cluster, 9000);
    hm_records_put(&node->own_view.records, &scope, hm_bytes_of_text("shop.example"),
                   hm_bytes_of_text("shop"), node->own_view.index);
    module.tick(node->modules, cluster.now);
    assert_true(is_woken_by(node->modules, "Shop"));
    assert_true(is_woken_by(node->modules, HM_SITES_SERVICE));
    assert_false(is_woken_by(node->modules, "web"));
    finish(&cluster);
}

static struct hm_service shop_instance;

static enum hm_status publish_shop(struct hm_module_ctx *ctx, struct hm_buf *)
{
    hm_module_publish_config(
        ctx, &(struct hm_host_config){.services = &shop_instance, .services_count = 1});
    return HM_OK;
}

/* Starts a host of the service `shop`, and returns the addresses that the DC then offers. */
static struct hm_gip_addrs add_shop_host(struct cluster *cluster, const char *name,
                                         struct hm_service instance)
{
    static struct hm_module module;
    const struct hm_gip gip = {.service = hm_name_of("shop")};
    module = host_module;
    module.start = publish_shop;
    shop_instance = instance;
    shop_instance.name = gip.service;
    shop_instance.port = 8080;
    shop_instance.weight = 100;
    start(cluster, name, &module, false);
    run_for(cluster, 3000);
    return hm_gip_local_addrs(cluster->nodes[3]->modules, "shop.example", &gip, false);
}

TEST(test_an_offer_omits_a_refusing_instance_only_beside_a_working_instance)
{
    struct cluster cluster = {};
    struct hm_label backup = {hm_name_of(HM_BACKUP_TAG)};
    start_seven(&cluster);
    struct hm_gip_addrs offer =
        add_shop_host(&cluster, "forwarded", (struct hm_service){.health = HM_HEALTH_FAILING});
    assert_true(offer.is_healthy && offer.count == 1);
    const struct hm_addr refusing = offer.items[0];
    offer = add_shop_host(&cluster, "spare", (struct hm_service){.tags = &backup, .tags_count = 1});
    assert_true(offer.is_healthy && offer.count == 2);
    offer = add_shop_host(&cluster, "working", (struct hm_service){});
    assert_true(offer.is_healthy && offer.count == 2);
    assert_null(HM_FIND(offer.items, offer.count, addr, hm_addr_same_ip(addr, &refusing)));
    finish(&cluster);
}
