/* Tests the host role: published configs, rejected requests and restarts. */
#include "modules/roles/host/host.h"
#include "modules/roles/host/tests/host_steps.h"

#include <fcntl.h>
#include <hivemind/host_requests.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

TEST(publishes_its_configuration)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services:\n"
                       "- {name: web, port: 80, vhosts: ['*.Shop.Example', '*.shop.example.']}\n"
                       "- {name: web, port: 81}\n"
                       "addresses: [192.0.2.7]\n");
    expect_services(&ctx, "web:80 *.shop.example, web:81");
    announce(&ctx, "api", 9000);
    assert_string_equal(fixture_text(&ctx.answer), "report 2 192.0.2.7:9000");
    fixture_fini(&ctx);
    start(&ctx, NEEDED);
    expect_services(&ctx, "");
    assert_int_equal(ctx.seq, 1);
    fixture_fini(&ctx);
}

TEST(refuses_and_reports_names_outside_its_list)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: wiki, port: 80}]\n");
    ctx.names = "shop";
    announce(&ctx, "bank", 81);
    assert_non_null(strstr(fixture_text(&ctx.answer), "service bank is not in the name list"));
    announce(&ctx, "shop", 82);
    expect_services(&ctx, "wiki:80, shop:82"); /* the node omits wiki */
    hm_host_module.status(&ctx);
    assert_non_null(strstr(fixture_text(&ctx.details), "allowed names=shop\n"));
    assert_non_null(strstr(fixture_text(&ctx.details), "failing announcement of wiki:80="));
    assert_null(strstr(fixture_text(&ctx.details), "failing announcement of shop"));
    fixture_fini(&ctx);
}

TEST(names_with_an_underscore_are_served)
{
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    fixture_init(&ctx, &hm_host_module, true);
    assert_int_equal(fixture_start(&ctx,
                                   NEEDED "services:\n"
                                          "- {name: notification-service, port: 80}\n"
                                          "- {name: user_data, port: 81, tags: [v1.2.3, ' ']}\n",
                                   &error),
                     HM_OK);
    expect_services(&ctx, "notification-service:80, user_data:81");
    announce(&ctx, "my_app", 82);
    expect_services(&ctx, "notification-service:80, user_data:81, my_app:82");
    fixture_fini(&ctx);
    fixture_init(&ctx, &hm_host_module, true);
    assert_int_equal(fixture_start(&ctx, NEEDED "tags: [\"a\\tb\", '']\n", &error), HM_BAD_CONFIG);
    assert_non_null(strstr(fixture_text(&error), "is not a tag: use 1 to 255 bytes"));
    hm_buf_fini(&error);
    fixture_fini(&ctx);
}

TEST(refuses_invalid_service_declarations)
{
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    fixture_init(&ctx, &hm_host_module, true);
    assert_int_equal(fixture_start(&ctx,
                                   NEEDED "services:\n"
                                          "- {name: web, port: 80}\n"
                                          "- {name: web, port: 80}\n",
                                   &error),
                     HM_BAD_CONFIG);
    assert_string_equal(fixture_text(&error),
                        "a.yaml:5:3: service 'web' on port 80 is already declared in a.yaml:4; "
                        "remove one of the declarations\n");
    hm_buf_clear(&error);
    assert_int_equal(
        fixture_start(&ctx, NEEDED "services: [{name: a, port: 1, check: {tcp: no}}]\n", &error),
        HM_BAD_CONFIG);
    assert_non_null(strstr(fixture_text(&error), "has no type"));
    hm_buf_clear(&error);
    assert_int_equal(
        fixture_start(&ctx, NEEDED "addresses: [10.0.0.1, 0.0.0.0, 224.0.0.1, '::']\n", &error),
        HM_BAD_CONFIG);
    assert_string_equal(fixture_text(&error),
                        "a.yaml:3:23: addresses: 0.0.0.0 is not a unicast address; use an address "
                        "of this machine, or remove the entry\n"
                        "a.yaml:3:32: addresses: 224.0.0.1 is not a unicast address; use an "
                        "address of this machine, or remove the entry\n"
                        "a.yaml:3:43: addresses: :: is not a unicast address; use an address of "
                        "this machine, or remove the entry\n");
    hm_buf_fini(&error);
    fixture_fini(&ctx);
}

TEST(refused_announcements_name_the_reason)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: web, port: 80}]\n");
    announce_for(&ctx, "web", 80, 60, NULL);
    assert_string_equal(
        fixture_text(&ctx.answer),
        "EXISTS: service 'web' on port 80 is declared in a.yaml:3; edit that file and reload");
    announce(&ctx, "not one!", 80);
    assert_non_null(strstr(fixture_text(&ctx.answer), "BAD_ARGUMENT: 'not one!' is not"));
    announce(&ctx, "api", 0);
    assert_non_null(strstr(fixture_text(&ctx.answer), "BAD_ARGUMENT: invalid port 0"));
    announce_for(&ctx, "api", 90, 0, "no domain");
    assert_non_null(strstr(fixture_text(&ctx.answer), "'no domain' is not a valid virtual host"));
    announce_for(&ctx, "api", 90, 0, "*.*.example");
    assert_non_null(strstr(fixture_text(&ctx.answer), "is not a valid virtual host"));
    assert_int_equal(ctx.seq, 1);
    announce_for(&ctx, "api", 90, 0, "API.example");
    expect_services(&ctx, "web:80, api:90 api.example");
    /* A repeated announcement adds no service and publishes no change. */
    announce_for(&ctx, "api", 90, 0, "api.example");
    assert_string_equal(fixture_text(&ctx.answer), "report 2 127.0.0.1:90");
    announce(&ctx, "api", 90);
    expect_services(&ctx, "web:80, api:90");
    fixture_fini(&ctx);
}

/* A host at its service limit can still replace each of its services. */
TEST(replaces_a_service_at_the_limit)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED);
    for (uint16_t port = 1; port <= HM_HOST_SERVICES_MAX; port++) {
        announce(&ctx, "web", port);
    }
    announce(&ctx, "web", HM_HOST_SERVICES_MAX + 1);
    assert_non_null(strstr(fixture_text(&ctx.answer), "limit of 1024 services"));
    announce_for(&ctx, "web", 7, 0, "shop.example");
    assert_non_null(strstr(fixture_text(&ctx.answer), "report"));
    fixture_fini(&ctx);
}

TEST(withdraws_what_was_announced)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: web, port: 80}]\n");
    announce(&ctx, "api", 90);
    announce(&ctx, "api", 91);
    announce(&ctx, "api", 92);
    withdraw(&ctx, "web", 80);
    assert_string_equal(fixture_text(&ctx.answer),
                        "DENIED: service 'web' on port 80 is declared in a.yaml:3; remove it from "
                        "that file and reload, or drain it");
    withdraw(&ctx, "api", 99);
    assert_string_equal(fixture_text(&ctx.answer),
                        "NOT_FOUND: service 'api' on port 99 is not registered on this host; "
                        "registered services: web:80, "
                        "api:90, api:91, api:92");
    withdraw(&ctx, "", 0);
    assert_non_null(strstr(fixture_text(&ctx.answer), "NOT_FOUND"));
    withdraw(&ctx, "api", 91);
    expect_services(&ctx, "web:80, api:90, api:92");
    withdraw(&ctx, "api", 0);
    /* Several were withdrawn, so no address is shown. */
    assert_null(strstr(fixture_text(&ctx.answer), ":9"));
    expect_services(&ctx, "web:80");
    /* A service of the same name in the configuration file remains. */
    announce(&ctx, "web", 9001);
    withdraw(&ctx, "web", 0);
    assert_non_null(strstr(fixture_text(&ctx.answer), "127.0.0.1:9001"));
    expect_services(&ctx, "web:80");
    fixture_fini(&ctx);
}

TEST(announcements_survive_without_ttl)
{
    struct hm_module_ctx ctx;
    struct hm_module_ctx again;
    struct hm_buf error = {0};
    start(&ctx, NEEDED);
    withdraw(&ctx, "api", 0);
    assert_string_equal(
        fixture_text(&ctx.answer),
        "NOT_FOUND: service 'api' is not registered on this host, which has no services");
    announce_for(&ctx, "api", 90, 0, "api.example");
    announce(&ctx, "gone", 1);
    announce_for(&ctx, "short", 91, 60, NULL);
    announce(&ctx, "web", 80);
    withdraw(&ctx, "gone", 0);
    drain(&ctx, "api", true);
    fixture_init(&again, &hm_host_module, true);
    hm_buf_append(&again.saved_file, ctx.saved_file.data, ctx.saved_file.size);
    fixture_fini(&ctx);
    /* The configuration file now defines one of the announced services. */
    assert_int_equal(fixture_start(&again, NEEDED "services: [{name: web, port: 80}]\n", &error),
                     HM_OK);
    expect_services(&again, "web:80, api:90 api.example");
    assert_non_null(strstr(fixture_text(&again.logs), "announcement replaced service=web"));
    fixture_fini(&again);

    fixture_init(&again, &hm_host_module, true);
    hm_buf_append_text(&again.saved_file, "damage");
    assert_int_equal(fixture_start(&again, NEEDED, &error), HM_DAMAGED);
    hm_buf_fini(&error);
    fixture_fini(&again);
}

TEST(only_granted_virtual_hosts_are_requested)
{
    struct hm_module_ctx ctx;
    struct hm_module_ctx again;
    struct hm_buf error = {0};
    struct hm_domain retained = {hm_bytes_of_text("ours.example")};
    struct hm_claim_refusal refusal = {
        .service = hm_name_of("web"), .retained = &retained, .retained_count = 1};
    const struct hm_refusals refusals = {.refusals = &refusal, .refusals_count = 1};
    start(&ctx, NEEDED);
    announce_for(&ctx, "web", 80, 0, "ours.example");
    announce(&ctx, "web", 81);
    announce_for(&ctx, "web", 80, 0, "theirs.example");
    refuse(&ctx, &refusals);
    expect_services(&ctx, "web:81, web:80 theirs.example ours.example");
    uint64_t seq = ctx.seq;
    refuse(&ctx, &refusals); /* no new config, so no loop */
    assert_int_equal(ctx.seq, seq);
    refuse(&ctx, &(struct hm_refusals){&(struct hm_claim_refusal){{0}}, 1});
    ctx.module->status(&ctx);
    assert_non_null(strstr(fixture_text(&ctx.details),
                           "failing virtual hosts=this host has reached the limit of 1024"));
    fixture_init(&again, &hm_host_module, true);
    hm_buf_append(&again.saved_file, ctx.saved_file.data, ctx.saved_file.size);
    assert_int_equal(fixture_start(&again, NEEDED, &error), HM_OK);
    expect_services(&again, "web:81, web:80 theirs.example ours.example");
    fixture_fini(&again);
    /* Once the new virtual host is granted, it replaces the previous ones. */
    announce_for(&ctx, "web", 80, 0, "new.example");
    expect_services(&ctx, "web:81, web:80 new.example");
    fixture_fini(&ctx);
}

TEST(the_status_names_every_refused_virtual_host_of_a_service)
{
    struct hm_module_ctx ctx;
    HM_LOCAL(hm_buf, encoded);
    struct hm_domain vhosts[] = {{hm_bytes_of_text("a.example")},
                                 {hm_bytes_of_text("b.example")},
                                 {hm_bytes_of_text("c.example")}};
    struct hm_service_refusal refusal = {
        {.service = hm_name_of("web"),
         .reason = hm_bytes_of_text(
             "a.example belongs to service blog, which is offline; to claim it, use --take-over")},
        vhosts,
        HM_COUNT(vhosts)};
    start(&ctx, NEEDED);
    announce_for(&ctx, "web", 80, 0, "granted.example");
    announce_for(&ctx, "web", 81, 0, "a.example");
    announce_for(&ctx, "web", 82, 0, "b.example");
    hm_message_encode(&encoded, &HM_MSG(service_refusals, &refusal, 1));
    ctx.on_rejections(&ctx, hm_buf_view(&encoded));
    ctx.module->status(&ctx);
    const char *field = strstr(fixture_text(&ctx.details),
                               "failing service web=a.example belongs to service blog, which is "
                               "offline (also refused: b.example, c.example); "
                               "hivemind announce web 0 --vhost 'a.example' --take-over");
    assert_non_null(field);
    assert_null(strstr(field + 1, "failing service web"));

    /* A control node of the previous release names only the first virtual host. */
    refuse(&ctx, &(struct hm_refusals){&refusal.claim, 1});
    ctx.module->status(&ctx);
    assert_non_null(
        strstr(fixture_text(&ctx.details),
               "which is offline; hivemind announce web 0 --vhost 'a.example' --take-over"));
    fixture_fini(&ctx);
}

TEST(a_ttl_ends_an_announcement)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED);
    announce_for(&ctx, "api", 90, 10, NULL);
    announce_for(&ctx, "web", 80, 20, NULL);
    assert_true(ctx.wake_at <= 11000);
    fixture_advance(&ctx, 6000);
    announce_for(&ctx, "api", 90, 10, NULL);
    assert_true(ctx.wake_at <= 16000);
    fixture_advance(&ctx, 15999);
    expect_services(&ctx, "web:80, api:90");
    fixture_advance(&ctx, 16000);
    expect_services(&ctx, "web:80");
    fixture_advance(&ctx, 21000);
    expect_services(&ctx, "");
    assert_true(ctx.wake_at == HM_NEVER);
    /* A service that had a TTL and is announced again without one no longer expires, and is
     * persisted. */
    announce_for(&ctx, "api", 90, 1, NULL);
    size_t saved_size = ctx.saved_file.size;
    announce(&ctx, "api", 90);
    assert_true(ctx.saved_file.size > saved_size);
    fixture_advance(&ctx, 90000);
    expect_services(&ctx, "api:90");
    fixture_fini(&ctx);
}

TEST(drains_one_service_or_all_services)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: web, port: 80}, {name: api, port: 90}]\n");
    drain(&ctx, "web", true);
    expect_services(&ctx, "web:80 *, api:90");
    drain(&ctx, "nothing", true);
    assert_non_null(strstr(fixture_text(&ctx.answer), "NOT_FOUND"));
    drain(&ctx, "", true);
    announce(&ctx, "new", 1);
    expect_services(&ctx, "web:80 *, api:90 *, new:1 *");
    drain(&ctx, "api", false);
    announce(&ctx, "new", 1);
    expect_services(&ctx, "web:80 *, api:90, new:1 *");
    ctx.module->status(&ctx);
    assert_string_equal(fixture_text(&ctx.details), "services=3 (1 registered at runtime)\n"
                                                    "draining services=web:80, new:1\n");
    drain(&ctx, "", false);
    expect_services(&ctx, "web:80 *, api:90, new:1");
    assert_int_equal(fixture_request(&ctx, NULL, &HM_MSG(change_instance, .what = HM_UNDRAIN_ALL)),
                     HM_OK);
    expect_services(&ctx, "web:80, api:90, new:1");
    fixture_fini(&ctx);
}

TEST(a_drain_by_name_outlasts_the_drain_of_the_machine_and_a_restart)
{
    static const char yaml[] = NEEDED "services: [{name: web, port: 80}, {name: api, port: 90}]\n";
    struct hm_module_ctx ctx;
    struct hm_module_ctx again;
    start(&ctx, yaml);
    announce(&ctx, "job", 1);
    drain(&ctx, "web", true);
    drain(&ctx, "job", true);
    drain(&ctx, "", true);
    withdraw(&ctx, "job", 1);
    fixture_init(&again, &hm_host_module, true);
    hm_buf_set(&again.drained, hm_buf_view(&ctx.drained));
    hm_buf_set(&again.named_drains, hm_buf_view(&ctx.named_drains));
    assert_int_equal(fixture_start(&again, yaml, &(struct hm_buf){}), HM_OK);
    announce(&again, "job", 1);
    expect_services(&again, "web:80 *, api:90 *, job:1 *");
    drain(&again, "", false);
    expect_services(&again, "web:80 *, api:90, job:1");
    drain(&again, "", true);
    drain(&again, "api", true);
    drain(&again, "web", false);
    drain(&again, "", false);
    expect_services(&again, "web:80, api:90 *, job:1");
    fixture_fini(&again);
    fixture_fini(&ctx);
}

static void change(struct hm_module_ctx *ctx, const char *address, enum hm_instance_change what)
{
    struct hm_message message =
        HM_MSG(change_instance, .service = hm_name_of("web"), .port = 80, .what = (uint8_t)what);
    assert_true(hm_addr_parse(address, 0, &message.change_instance.address));
    assert_int_equal(fixture_request(ctx, NULL, &message), HM_OK);
}

/* Two containers with addresses of their own have the same service and port on one host. */
TEST(different_addresses_make_different_instances)
{
    static const char yaml[] = NEEDED "services: [{name: web, port: 80, address: '2001:db8::7'}]\n";
    struct hm_module_ctx ctx;
    struct hm_module_ctx again;
    struct hm_buf error = {0};
    start(&ctx, yaml);
    ctx.is_owner_request = true;
    announce(&ctx, "web", 80);
    announce_at(&ctx, "web", 80, "10.0.0.7");
    assert_string_equal(fixture_text(&ctx.answer), "report 3 10.0.0.7:80");
    announce_at(&ctx, "web", 80, "10.0.0.8");
    announce_at(&ctx, "web", 80, "10.0.0.8");
    expect_services(&ctx, "web:80 at 2001:db8::7, web:80, web:80 at 10.0.0.7, web:80 at 10.0.0.8");
    change(&ctx, "10.0.0.7", HM_DRAIN);
    change(&ctx, "127.0.0.1", HM_DRAIN); /* the host's own address */
    change(&ctx, "127.0.0.1", HM_UNDRAIN);
    fixture_init(&again, &hm_host_module, true);
    hm_buf_append(&again.saved_file, ctx.saved_file.data, ctx.saved_file.size);
    hm_buf_append(&again.drained, ctx.drained.data, ctx.drained.size);
    assert_int_equal(fixture_start(&again, yaml, &error), HM_OK);
    expect_services(&again,
                    "web:80 at 2001:db8::7, web:80, web:80 at 10.0.0.7 *, web:80 at 10.0.0.8");
    again.module->reload(&again, NULL, fixture_conf(&again, NEEDED));
    change(&again, "10.0.0.8", HM_WITHDRAW);
    expect_services(&again, "web:80, web:80 at 10.0.0.7 *");
    change(&again, "10.0.0.9", HM_WITHDRAW);
    assert_string_equal(fixture_text(&again.answer),
                        "NOT_FOUND: service 'web' on port 80 is not registered on this host; "
                        "registered services: web:80, "
                        "web:80 at 10.0.0.7");
    /* An address without a service name does not select all services. */
    struct hm_message all = HM_MSG(change_instance, .what = HM_DRAIN, .address = ctx.config.addr);
    assert_int_equal(fixture_request(&again, NULL, &all), HM_OK);
    assert_non_null(strstr(fixture_text(&again.answer), "NOT_FOUND"));
    withdraw(&again, "web", 80);
    expect_services(&again, "");
    fixture_fini(&again);
    fixture_fini(&ctx);
}

/* Only root can make the node check and advertise the addresses of other machines. */
TEST(only_root_can_announce_other_addresses)
{
    static const char *const wrong[] = {"0.0.0.0",     "::",     "224.0.0.1", "ff02::1",
                                        "10.0.0.7:80", "10.0.0", "",          "lan"};
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    start(&ctx, NEEDED);
    announce_at(&ctx, "web", 80, "10.0.0.7");
    assert_non_null(
        strstr(fixture_text(&ctx.answer), "DENIED: service 'web' at 10.0.0.7: a custom address"));
    ctx.is_owner_request = true;
    for (size_t i = 0; i < HM_COUNT(wrong); i++) {
        announce_at(&ctx, "web", 80, wrong[i]);
        assert_non_null(strstr(fixture_text(&ctx.answer), "BAD_ARGUMENT: 'own-address="));
    }
    assert_true(hm_addr_parse("10.0.0.5", 9610, &ctx.config.addr));
    announce_at(&ctx, "web", 80, "127.0.0.7");
    assert_non_null(strstr(fixture_text(&ctx.answer), "other machines cannot reach"));
    expect_services(&ctx, "");
    fixture_fini(&ctx);
    fixture_init(&ctx, &hm_host_module, true);
    assert_int_equal(
        fixture_start(&ctx, NEEDED "services: [{name: web, port: 80, address: 0.0.0.0}]\n", &error),
        HM_BAD_CONFIG);
    assert_non_null(strstr(fixture_text(&error), "only one address"));
    hm_buf_fini(&error);
    fixture_fini(&ctx);
}

/* The cluster would reject all services of the host because of the invalid service. */
TEST(an_invalid_saved_announcement_is_dropped)
{
    struct hm_module_ctx ctx;
    HM_LOCAL(hm_buf, error);
    struct hm_service services[] = {{.name = hm_name_of("a.b"), .port = 80, .weight = 100},
                                    {.name = hm_name_of("web"), .port = 81, .weight = 100}};
    fixture_init(&ctx, &hm_host_module, true);
    hm_message_encode(&ctx.saved_file,
                      &HM_MSG(node_announcements, .services = services, .services_count = 2));
    assert_int_equal(fixture_start(&ctx, NEEDED, &error), HM_OK);
    expect_services(&ctx, "web:81");
    fixture_fini(&ctx);
}

/* Only an autoscaler may drain the host remotely. */
TEST(only_an_autoscaler_can_drain_the_host_remotely)
{
    struct hm_module_ctx ctx;
    struct hm_role_request question = {.role = "host", .number = HM_HOST_DRAIN, .token = 1};
    start(&ctx, NEEDED "services: [{name: web, port: 80}]\n");
    ctx.id = (struct hm_id){{1}};
    for (uint8_t i = 1; i < 3; i++) {
        struct hm_label role[] = {{hm_name_of(i == 1 ? "host" : "autoscaler")}};
        struct hm_member member = {
            .id = {{i}}, .name = hm_name_of(role->name.text), .roles = role, .roles_count = 1};
        hm_members_put(&ctx.view.members, &member);
        question.from = member.id;
        ctx.has_unverified_roles = true;
        ctx.module->role_request(&ctx, &question);
        ctx.module->status(&ctx);
        assert_null(strstr(fixture_text(&ctx.details), "draining"));
        ctx.has_unverified_roles = false;
        ctx.module->role_request(&ctx, &question);
        assert_int_equal(strncmp(fixture_text(&ctx.answer), "DENIED", 6) == 0, i == 1);
        ctx.module->status(&ctx);
        assert_int_equal(strstr(fixture_text(&ctx.details), "draining") != NULL, i == 2);
    }
    assert_int_equal(ctx.drained.size, 0); /* a stopped machine may be started again */
    fixture_fini(&ctx);
}

/* This includes a service that a script announces again after the restart and, after a drain of
 * all services, any service added later. */
TEST(a_drain_survives_a_restart)
{
    static const char yaml[] = NEEDED "services: [{name: web, port: 80}, {name: api, port: 90}]\n";
    struct hm_module_ctx ctx;
    struct hm_module_ctx again;
    struct hm_buf error = {0};
    start(&ctx, yaml);
    announce_for(&ctx, "job", 1, 60, NULL);
    for (size_t i = 0; i < 3; i++) {
        drain(&ctx, i == 0 ? "web" : i == 1 ? "" : "api", i < 2);
        drain(&ctx, i == 0 ? "job" : "web", true);
        fixture_init(&again, &hm_host_module, true);
        hm_buf_append(&again.drained, ctx.drained.data, ctx.drained.size);
        assert_int_equal(fixture_start(&again, yaml, &error), HM_OK);
        announce_for(&again, "job", 1, 60, NULL);
        announce(&again, "new", 2);
        expect_services(&again, i == 0   ? "web:80 *, api:90, job:1 *, new:2"
                                : i == 1 ? "web:80 *, api:90 *, job:1 *, new:2 *"
                                         : "web:80 *, api:90, job:1 *, new:2 *");
        fixture_fini(&again);
    }
    /* A drain that the systemd unit starts during shutdown does not persist after the reboot. */
    char directory[] = "/tmp/hivemind-XXXXXX";
    char file[60];
    snprintf(file, sizeof file, "%s/machine-ends", mkdtemp(directory));
    setenv("RUNTIME_DIRECTORY", directory, 1);
    close(open(file, O_CREAT | O_WRONLY, 0600));
    size_t saved_size = ctx.drained.size;
    drain(&ctx, "", true);
    assert_int_equal(ctx.drained.size, saved_size);
    expect_services(&ctx, "web:80 *, api:90 *, job:1 *");
    unsetenv("RUNTIME_DIRECTORY");
    unlink(file);
    rmdir(directory);
    fixture_fini(&ctx);
}

TEST(a_reload_changes_the_services)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: web, port: 80}, {name: api, port: 90}]\n");
    announce(&ctx, "job", 1);
    announce(&ctx, "late", 2);
    drain(&ctx, "web", true);
    ctx.module->reload(&ctx, NULL,
                       fixture_conf(&ctx, NEEDED "services: [{name: late, port: 2}, "
                                                 "{name: web, port: 80, vhosts: [a.example]}]\n"));
    expect_services(&ctx, "late:2, web:80 a.example *, job:1");
    fixture_fini(&ctx);
}

/* Every error is reported with its position, so that a reload never receives an invalid file. */
TEST(every_configuration_error_is_reported)
{
    struct hm_module_ctx ctx;
    struct hm_conf_errors errors = {0};
    struct hm_buf reported = {0};
    fixture_init(&ctx, &hm_host_module, false);
    const struct hm_conf_node *root =
        fixture_conf(&ctx, NEEDED "services:\n"
                                  "- {name: a, port: 2, check: {http: /}}\n"
                                  "- {name: b, port: 2, check: {tcp: no}}\n"
                                  "- {name: a, port: 2}\n"
                                  "- {name: A, port: 2}\n");
    ctx.module->check(NULL, root, &errors);
    hm_conf_errors_print(&errors, &reported);
    assert_string_equal(
        fixture_text(&reported),
        "a.yaml:5:29: the check has no type; set tcp: true, http, https, grpc: true or command, or "
        "remove the "
        "check\n"
        "a.yaml:6:3: service 'a' on port 2 is already declared in a.yaml:4; remove one of the "
        "declarations\n"
        "a.yaml:7:3: service 'A' on port 2 is already declared in a.yaml:4; remove one of the "
        "declarations\n");
    hm_conf_errors_fini(&errors);
    hm_buf_fini(&reported);
    fixture_fini(&ctx);
}

/* A rejected announcement changes neither the service nor its previous settings. */
TEST(a_virtual_host_outside_all_zones_is_rejected_without_changes)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED);
    announce_for(&ctx, "web", 80, 0, "shop.outside");
    assert_string_equal(fixture_text(&ctx.answer), "NAME_TAKEN: shop.outside is outside");
    expect_services(&ctx, "");
    announce_for(&ctx, "web", 80, 0, "shop.inside");
    announce_for(&ctx, "web", 80, 0, "shop.outside");
    expect_services(&ctx, "web:80 shop.inside");
    fixture_fini(&ctx);
}

TEST(an_announcement_with_a_ttl_survives_a_restart)
{
    static const struct {
        uint64_t joined;
        uint64_t boot_before;
        const char *services;
    } starts[] = {{7, 5, "web:80"},
                  {8, 5, ""},  /* it was removed meanwhile */
                  {7, 6, ""}}; /* another release ran meanwhile */
    struct hm_module_ctx before;
    start(&before, NEEDED);
    before.joined = 7;
    before.boot = 5;
    announce_for(&before, "web", 80, 30, NULL);
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        struct hm_module_ctx ctx;
        struct hm_buf error = {0};
        fixture_init(&ctx, &hm_host_module, true);
        hm_buf_append(&ctx.temporary, before.temporary.data, before.temporary.size);
        ctx.boot_before = starts[i].boot_before;
        assert_int_equal(fixture_start(&ctx, NEEDED, &error), HM_OK);
        fixture_advance(&ctx, ctx.now + 50);
        assert_int_equal(ctx.seq, 0); /* the previously published config remains valid */
        ctx.joined = starts[i].joined;
        fixture_advance(&ctx, ctx.now + 50);
        expect_services(&ctx, starts[i].services);
        fixture_advance(&ctx, ctx.now + 30000);
        expect_services(&ctx, "");
        fixture_fini(&ctx);
    }
    fixture_fini(&before);
}

/* The default weight is 1, as for an nginx server. On the wire it is 100. */
TEST(the_default_weight_is_one)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services:\n  - {name: a, port: 1}\n  - {name: b, port: 2, weight: 5}\n"
                       "  - {name: c, port: 3, weight: 1000}\n");
    announce(&ctx, "d", 4);
    expect_services(&ctx, "a:1, b:2 weighs 500, c:3 weighs 65500, d:4");
    fixture_fini(&ctx);
}

/* An application may listen on only one of the host's address families. */
TEST(a_port_that_is_open_in_one_of_two_families_is_open)
{
    struct hm_module_ctx ctx, after;
    const char *file =
        NEEDED "addresses: ['fd00::8', 10.9.0.8]\nservices: [{name: shop, port: 81}]\n";
    fixture_open_port = 81;
    fixture_init(&ctx, &hm_host_module, true);
    ctx.joined = 7;
    assert_int_equal(fixture_start(&ctx, file, &(struct hm_buf){0}), HM_OK);
    fixture_advance(&ctx, ctx.now + 1000);
    fixture_open_port = 0;
    fixture_init(&after, &hm_host_module, true);
    hm_buf_append(&after.passed, ctx.passed.data, ctx.passed.size);
    assert_int_equal(fixture_start(&after, file, &(struct hm_buf){0}), HM_OK);
    expect_services(&after, "shop:81 x"); /* only a port once seen open can be closed */
    fixture_fini(&after);
    fixture_fini(&ctx);
}
