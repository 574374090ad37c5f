/* Tests how the host role applies the container lists that the label reader sends. */
#include "core/plugin_host/loading/module_loader.h"
#include "modules/extensions/containers/messages.def"
#include "modules/roles/host/extension.h"
#include "modules/roles/host/tests/host_steps.h"

static bool is_installed = true;

/* Replaces the loader. */
const struct hm_host_extension *hm_loader_host_extension(const char *, struct hm_buf *)
{
    return is_installed ? &hm_containers_host_extension : NULL;
}

static void send_list(struct hm_module_ctx *ctx, const struct hm_containers *list)
{
    HM_LOCAL(hm_buf, body);
    hm_containers_encode(list, &body);
    fixture_request(ctx, NULL, &HM_MSG(host_extension_request, .body = hm_buf_view(&body)));
}

static struct hm_container_service container(const char *name, struct hm_label *check,
                                             struct hm_address *at, const char *ip, uint16_t port)
{
    struct hm_container_service item = {.service = {.name = hm_name_of("shop"),
                                                    .weight = 100,
                                                    .tags = check,
                                                    .tags_count = 1,
                                                    .health = HM_HEALTH_PASSING},
                                        .container = hm_bytes_of_text(name),
                                        .published = at,
                                        .published_count = 1};
    char tag[HM_NAME_MAX + 1];
    snprintf(tag, sizeof tag, "check=told id=container %s", name);
    check->name = hm_name_of(tag);
    assert_true(hm_addr_parse(ip, 0, &at->addr));
    at->addr.port = port;
    return item;
}

TEST(a_list_of_containers_replaces_the_last_one)
{
    struct hm_module_ctx ctx;
    struct hm_label checks[5];
    struct hm_address at[5];
    struct hm_container_service items[] = {
        container("a", &checks[0], &at[0], "0.0.0.0", 81),
        container("b", &checks[1], &at[1], "127.0.0.1", 82),
        container("other-family", &checks[2], &at[2], "::", 83),
        container("other-address", &checks[3], &at[3], "10.0.0.9", 84),
        container("same-port", &checks[4], &at[4], "0.0.0.0", 81),
    };
    struct hm_containers list = {.services = items, .services_count = 5};
    start(&ctx, NEEDED "services: [{name: web, port: 80}]\n");
    announce(&ctx, "api", 90);
    send_list(&ctx, &list);
    expect_services(&ctx, "web:80, api:90, shop:81 +, shop:82 +");
    announce(&ctx, "shop", 81);
    withdraw(&ctx, "shop", 81);
    assert_string_equal(fixture_text(&ctx.answer),
                        "DENIED: service 'shop' on port 81 is managed by container a; stop the "
                        "container, or change its label");
    /* Neither a list from a different engine nor a repeated list changes this engine's services. */
    send_list(&ctx, &(struct hm_containers){.engine = hm_bytes_of_text("/podman.sock")});
    send_list(&ctx, &list);
    assert_int_equal(ctx.seq, 3);
    /* A stopped container stays out of rotation until its engine reports it as passing. */
    items[1].service.health = HM_HEALTH_CLOSED;
    send_list(&ctx, &list);
    expect_services(&ctx, "web:80, api:90, shop:81 +, shop:82 x");
    items[1].service.health = HM_HEALTH_FAILING;
    send_list(&ctx, &list);
    expect_services(&ctx, "web:80, api:90, shop:81 +, shop:82 x");
    items[1].service.health = HM_HEALTH_PASSING;
    send_list(&ctx, &list);
    expect_services(&ctx, "web:80, api:90, shop:81 +, shop:82 +");
    /* After a node restart, the service stays available. After a reboot, which reassigns ports,
     * the service waits for the container engine. */
    fixture_open_port = 81;
    for (int machine = 0; machine < 2; machine++) {
        struct hm_module_ctx after;
        struct hm_host *host = hm_module_state(&ctx);
        host->machine_start += 1000 * (uint64_t)machine; /* boot IDs are random, and far apart */
        ctx.joined = 7;
        fixture_advance(&ctx, ctx.now + 1000);
        fixture_init(&after, &hm_host_module, true);
        hm_buf_append(&after.saved_file, ctx.saved_file.data, ctx.saved_file.size);
        hm_buf_append(&after.passed, ctx.passed.data, ctx.passed.size);
        after.joined = 7;
        assert_int_equal(fixture_start(&after, NEEDED, &(struct hm_buf){0}), HM_OK);
        expect_services(&after,
                        machine ? "api:90, shop:81 ?, shop:82 ?" : "api:90, shop:81 +, shop:82 x");
        fixture_fini(&after);
    }
    fixture_open_port = 0;
    items[1].service.health = HM_HEALTH_FAILING;
    items[1].service.draining = true;
    list.services = &items[1];
    list.services_count = 1;
    send_list(&ctx, &list);
    expect_services(&ctx, "web:80, api:90, shop:82 - *");
    list.services_count = 0;
    send_list(&ctx, &list);
    expect_services(&ctx, "web:80, api:90");
    fixture_fini(&ctx);
}

/* Announces the container, reports its crash, and then omits it. */
static void crash_and_remove(struct hm_module_ctx *ctx, struct hm_container_service item)
{
    struct hm_containers list = {.services = &item, .services_count = 1};
    send_list(ctx, &list);
    item.service.health = HM_CONTAINER_HEALTH_CRASHED;
    send_list(ctx, &list);
    send_list(ctx, &(struct hm_containers){});
}

TEST(a_crashed_container_stays_closed_for_a_day_or_until_it_is_replaced)
{
    struct hm_module_ctx ctx;
    struct hm_label checks[2];
    struct hm_address at[2];
    struct hm_container_service items[] = {container("a", &checks[0], &at[0], "0.0.0.0", 81),
                                           container("b", &checks[1], &at[1], "0.0.0.0", 82)};
    start(&ctx, NEEDED);
    crash_and_remove(&ctx, items[0]);
    announce(&ctx, "api", 90);
    expect_services(&ctx, "shop:81 x, api:90");
    withdraw(&ctx, "api", 90);
    crash_and_remove(&ctx, items[1]);
    expect_services(&ctx, "shop:82 x");
    announce(&ctx, "shop", 82);
    expect_services(&ctx, "shop:82");
    withdraw(&ctx, "shop", 82);
    crash_and_remove(&ctx, items[0]);
    withdraw(&ctx, "shop", 0);
    expect_services(&ctx, "");

    /* The successor starts before the crashed container is removed. */
    items[0].service.health = HM_CONTAINER_HEALTH_CRASHED;
    send_list(&ctx, &(struct hm_containers){.services = items, .services_count = 1});
    send_list(&ctx, &(struct hm_containers){.services = items, .services_count = 2});
    send_list(&ctx, &(struct hm_containers){.services = &items[1], .services_count = 1});
    expect_services(&ctx, "shop:82 +");

    crash_and_remove(&ctx, items[1]);
    ctx.now += 24 * 3600 * 1000 - 1000;
    ctx.module->tick(&ctx, ctx.now);
    expect_services(&ctx, "shop:82 x");
    ctx.now += 1000;
    ctx.module->tick(&ctx, ctx.now);
    expect_services(&ctx, "");
    fixture_fini(&ctx);
}

TEST(a_container_with_a_removed_tag_is_not_announced)
{
    struct hm_module_ctx ctx;
    struct hm_label tags[2][2];
    struct hm_address at[2];
    struct hm_domain site = {hm_bytes_of_text("a.example")};
    struct hm_container_service items[] = {container("a", tags[0], &at[0], "0.0.0.0", 81),
                                           container("b", tags[1], &at[1], "0.0.0.0", 81)};
    HM_EACH(items, HM_COUNT(items), item) {
        item->service.vhosts = &site;
        item->service.vhosts_count = 1;
    }
    tags[1][items[1].service.tags_count++].name = hm_name_of("allow=10.0.0.0/8");
    start(&ctx, NEEDED);
    send_list(&ctx, &(struct hm_containers){.services = items, .services_count = 1});
    expect_services(&ctx, "shop:81 a.example +");
    /* The public announcement of the predecessor must not serve the new container. */
    send_list(&ctx, &(struct hm_containers){.services = items + 1, .services_count = 1});
    expect_services(&ctx, "");
    ctx.module->status(&ctx);
    assert_non_null(strstr(fixture_text(&ctx.details), "site file"));
    fixture_fini(&ctx);
}

/* The previous container is gone, so rejecting all sites would also take its allowed sites
 * offline. */
TEST(a_refused_site_does_not_affect_the_other_sites_of_a_container)
{
    struct hm_module_ctx ctx;
    struct hm_label checks[2];
    struct hm_address at[2];
    struct hm_domain sites[] = {{hm_bytes_of_text("shop.outside")},
                                {hm_bytes_of_text("ours.example")}};
    struct hm_container_service items[] = {
        container("both", &checks[0], &at[0], "0.0.0.0", 81),
        container("outside", &checks[1], &at[1], "0.0.0.0", 82),
    };
    items[0].service.vhosts = items[1].service.vhosts = sites;
    items[0].service.vhosts_count = 2;
    /* Without its site, it would get the other container's clients. */
    items[1].service.vhosts_count = 1;
    start(&ctx, NEEDED);
    for (int i = 0; i < 2; i++) {
        send_list(&ctx, &(struct hm_containers){.services = items, .services_count = 2});
        expect_services(&ctx, "shop:81 ours.example +");
        hm_buf_clear(&ctx.details);
        ctx.module->status(&ctx);
        assert_non_null(strstr(fixture_text(&ctx.details), "both=shop.outside is outside;"));
        assert_non_null(strstr(fixture_text(&ctx.details), "outside=shop.outside is outside;"));
    }
    sites[0].name = hm_bytes_of_text("shop.outside\nx forged a line; of its own");
    send_list(&ctx, &(struct hm_containers){.services = items, .services_count = 1});
    send_list(&ctx, &(struct hm_containers){0});
    hm_buf_clear(&ctx.details);
    ctx.module->status(&ctx);
    assert_null(strstr(fixture_text(&ctx.details), "forged"));
    fixture_fini(&ctx);
}

/* The reader resends its list periodically. Only the rejected entries are retried then. */
TEST(a_container_gets_a_service_that_the_configuration_releases)
{
    struct hm_module_ctx ctx;
    struct hm_label checks[3];
    struct hm_address at[3];
    struct hm_container_service items[] = {
        container("a", &checks[0], &at[0], "0.0.0.0", 81),
        container("b", &checks[1], &at[1], "0.0.0.0", 82),
        container("never", &checks[2], &at[2], "10.0.0.9", 83),
    };
    struct hm_containers list = {.services = items, .services_count = 3};
    struct hm_domain retained = {hm_bytes_of_text("ours.example")};
    struct hm_claim_refusal refusal = {
        .service = hm_name_of("shop"), .retained = &retained, .retained_count = 1};
    start(&ctx, NEEDED "services: [{name: shop, port: 81}]\n");
    send_list(&ctx, &list);
    expect_services(&ctx, "shop:81, shop:82 +");
    ctx.module->reload(&ctx, NULL, fixture_conf(&ctx, NEEDED));
    expect_services(&ctx, "shop:82 +");
    send_list(&ctx, &list);
    expect_services(&ctx, "shop:81 +, shop:82 +");
    refuse(&ctx, &(struct hm_refusals){&refusal, 1});
    send_list(&ctx, &(struct hm_containers){.engine = hm_bytes_of_text("/podman.sock")});
    send_list(&ctx, &list);
    expect_services(&ctx, "shop:81 +, shop:82 ours.example +");
    /* A withdrawn service stays withdrawn until its engine reports a change. */
    struct hm_label own[] = {{{0}}, {hm_name_of("own-address=10.0.0.7")}};
    items[0] = container("own", own, &at[0], "10.0.0.7", 85);
    items[0].service.tags_count = 2;
    ctx.is_owner_request = true;
    send_list(&ctx, &list);
    expect_services(&ctx, "shop:85 at 10.0.0.7 +, shop:82 +");
    withdraw(&ctx, "shop", 85);
    send_list(&ctx, &list);
    expect_services(&ctx, "shop:82 +");
    fixture_fini(&ctx);
}

TEST(a_list_is_rejected_without_the_module)
{
    struct hm_module_ctx ctx;
    is_installed = false;
    start(&ctx, NEEDED);
    is_installed = true;
    send_list(&ctx, &(struct hm_containers){0});
    assert_non_null(strstr(fixture_text(&ctx.answer), "has not loaded module containers"));
    fixture_fini(&ctx);
}

TEST(a_truncated_list_is_rejected)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED);
    fixture_request(&ctx, NULL, &HM_MSG(host_extension_request, .body = hm_bytes_of_text("\x05x")));
    assert_non_null(strstr(fixture_text(&ctx.answer), "BAD_BYTES"));
    fixture_fini(&ctx);
}
