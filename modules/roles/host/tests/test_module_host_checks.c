/* Tests the health checks of the host role, and how their results affect services. */
#include "core/private_api/boot_calls.h"
#include "modules/roles/host/host.h"
#include "modules/roles/host/tests/host_steps.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Returns a listening socket on loopback, and stores its port in `*port`. */
static int listen_on(uint16_t *port)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof addr;
    addr.sin_port = htons(*port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int on = 1;
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&addr, sizeof addr), 0);
    assert_int_equal(listen(fd, 64), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&addr, &size), 0);
    *port = ntohs(addr.sin_port);
    return fd;
}

static void expect_health(struct hm_module_ctx *ctx, uint16_t port, char health)
{
    char expected[32];
    snprintf(expected, sizeof expected, "web:%u %c", port, health);
    expect_services(ctx, expected);
}

/* Runs the next check to completion. */
static void check_once(struct hm_module_ctx *ctx)
{
    fixture_advance(ctx, ctx->now + 1000);
    fixture_poll(ctx, -1);
    fixture_advance(ctx, ctx->now);
}

/* Advances time by `time` milliseconds, running every port check that falls due. */
static void run_checks_for(struct hm_module_ctx *ctx, hm_ms time)
{
    for (hm_ms end = ctx->now + time; ctx->wake_at <= end;) {
        fixture_advance(ctx, ctx->wake_at);
        for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
            if (ctx->watches[i].fd >= 0) { /* a connection shows whether a container answers */
                fixture_poll(ctx, -1);
                fixture_advance(ctx, ctx->now);
            }
        }
    }
}

/* A service without a check is served immediately. It fails if its port was open and then stays
 * closed for longer than an application needs to restart. This also holds after a node restart
 * and after a repeated announcement. */
/* Starts the node again, with the files that it has written. */
static void restart_node(struct hm_module_ctx *ctx)
{
    struct hm_buf saved_file = ctx->saved_file;
    struct hm_buf passed = ctx->passed;
    ctx->saved_file = ctx->passed = (struct hm_buf){0};
    fixture_fini(ctx);
    fixture_init(ctx, &hm_host_module, true);
    ctx->saved_file = saved_file;
    ctx->passed = passed;
    assert_int_equal(fixture_start(ctx, NEEDED, &(struct hm_buf){0}), HM_OK);
}

TEST(a_closed_port_fails_the_default_check)
{
    struct hm_module_ctx ctx;
    uint16_t port = 0;
    char served[32];
    char failed[32];
    close(listen_on(&port));
    snprintf(served, sizeof served, "web:%u", port);
    snprintf(failed, sizeof failed, "web:%u x", port);
    start(&ctx, NEEDED);
    ctx.joined = 7;
    announce(&ctx, "web", port);
    run_checks_for(&ctx, 5000);
    expect_health(&ctx, port, 'r'); /* it never was open */
    fixture_open_port = port;
    run_checks_for(&ctx, 400);
    fixture_open_port = 0;
    run_checks_for(&ctx, 1000);
    expect_services(&ctx, served);
    run_checks_for(&ctx, 700);
    expect_services(&ctx, failed);
    announce_for(&ctx, "web", port, 30, NULL);
    announce(&ctx, "web", port);
    expect_services(&ctx, failed);
    restart_node(&ctx);
    expect_services(&ctx, failed);
    fixture_open_port = port;
    run_checks_for(&ctx, 400);
    expect_services(&ctx, served);
    fixture_open_port = 0;
    fixture_fini(&ctx);
}

TEST(a_slow_port_scan_is_not_a_failure)
{
    struct hm_module_ctx ctx;
    uint16_t port = 0;
    char expected[32];
    close(listen_on(&port));
    start(&ctx, NEEDED);
    fixture_open_port = port;
    announce(&ctx, "web", port);
    run_checks_for(&ctx, 400);
    fixture_open_port = 0;
    fixture_port_scan_hangs = true;
    run_checks_for(&ctx, 10000);
    snprintf(expected, sizeof expected, "web:%u", port);
    expect_services(&ctx, expected);
    fixture_port_scan_hangs = false;
    run_checks_for(&ctx, 1700);
    snprintf(expected, sizeof expected, "web:%u x", port);
    expect_services(&ctx, expected);
    fixture_fini(&ctx);
}

/* A closed port also fails after a reload that changes the address and therefore starts a new
 * check. */
TEST(a_closed_port_fails_the_default_check_after_a_reload)
{
    struct hm_module_ctx ctx;
    uint16_t port = 0;
    char yaml[128];
    char failed[32];
    close(listen_on(&port));
    snprintf(yaml, sizeof yaml,
             NEEDED "services: [{name: web, port: %u}]\naddresses: [127.0.0.2]\n", port);
    snprintf(failed, sizeof failed, "web:%u x", port);
    fixture_open_port = port;
    start(&ctx, yaml);
    fixture_open_port = 0;
    run_checks_for(&ctx, 1700);
    expect_services(&ctx, failed);
    *strrchr(yaml, '2') = '1';
    ctx.module->reload(&ctx, NULL, fixture_conf(&ctx, yaml));
    run_checks_for(&ctx, 1700);
    expect_services(&ctx, failed);
    fixture_fini(&ctx);
}

/* The check of an announcement is a tag, and so it is stored with the service. */
TEST(an_announcement_has_a_check)
{
    static const struct {
        const char *tag;
        const char *served;
    } rows[] = {{"check=none", "web:80"},
                {"check=tcp", "web:80 ?"},
                {"check=/up", "web:80 ?"},
                {"check=rm -rf", ""},
                {"check=http://shop.example/health", ""},
                {"hivemind.check=tcp", ""}};
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        struct hm_module_ctx ctx;
        struct hm_label tag = {hm_name_of(rows[i].tag)};
        start(&ctx, NEEDED);
        struct hm_message message = {
            .kind = HM_MSG_announce,
            .announce = {.service = hm_name_of("web"), .port = 80, .tags = &tag, .tags_count = 1}};
        assert_int_equal(fixture_request(&ctx, NULL, &message), HM_OK);
        expect_services(&ctx, rows[i].served);
        assert_true(*rows[i].served ||
                    strstr(fixture_text(&ctx.answer), "not a valid health check"));
        fixture_fini(&ctx);
    }
}

/* The machine's service addresses change. */
TEST(an_announcement_is_checked_at_the_new_address)
{
    struct hm_module_ctx ctx;
    struct hm_label tag = {hm_name_of("check=tcp")};
    uint16_t port = 0;
    char served[32];
    int fd = listen_on(&port);
    struct hm_message message =
        HM_MSG(announce, .service = hm_name_of("web"), .port = port, .tags = &tag, .tags_count = 1);
    start(&ctx, NEEDED "addresses: [127.0.0.2]\n"); /* where nothing listens */
    assert_int_equal(fixture_request(&ctx, NULL, &message), HM_OK);
    check_once(&ctx);
    ctx.module->reload(&ctx, NULL, fixture_conf(&ctx, NEEDED "addresses: [127.0.0.1]\n"));
    check_once(&ctx);
    snprintf(served, sizeof served, "web:%u +", port);
    expect_services(&ctx, served);
    close(fd);
    fixture_fini(&ctx);
}

/* An application may request a check on the loopback address, but a container label may not. */
TEST(a_label_has_no_check_on_the_loopback_address)
{
    struct hm_label tags[] = {{hm_name_of("check=told id=container a")},
                              {hm_name_of("check=:2019/stop here=1")}};
    for (uint32_t i = 0; i < 2; i++) {
        struct hm_service service = {.tags = &tags[i], .tags_count = 2 - i};
        struct hm_check_plan plan = hm_check_plan_of_tags(&service, NULL);
        assert_int_equal((plan.next ? plan.next : &plan)->on_loopback, i);
        hm_check_plan_fini(&plan);
    }
}

/* The command's output gives the reason for a failure. A hung command is killed with all its
 * children. */
TEST(a_command_check_reports_its_output_and_is_killed_if_hung)
{
    static const struct {
        const char *command;
        const char *why;
    } cases[] = {
        {"test $HIVEMIND_SERVICE-$HIVEMIND_ADDRESS-$HIVEMIND_PORT = web-127.0.0.1-80", NULL},
        {"/bin/true", NULL},
        {"echo; echo lag of 3 h >&2; echo more; exit 1", "lag of 3 h"},
        {"exit 7", "exit status 7"},
        {"kill -9 $$", "terminated by signal 9"},
        {"/no/such/file 2>/dev/null", "exit status 127"},
        {"sleep 60 & sleep 60", "timed out"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_module_ctx ctx;
        char yaml[512];
        char reason[64];
        snprintf(yaml, sizeof yaml,
                 NEEDED
                 "services: [{name: web, port: 80, check: {interval: 1s, timeout: 900ms, fall: 1, "
                 "command: '%s'}}]\n",
                 cases[i].command);
        start(&ctx, yaml);
        fixture_advance(&ctx, ctx.now);
        bool hangs = i == sizeof cases / sizeof *cases - 1;
        while (!hangs && ctx.wake_at > ctx.now) { /* the output may arrive before the exit */
            fixture_poll(&ctx, -1);
        }
        fixture_advance(&ctx, ctx.now + 900);
        snprintf(reason, sizeof reason, "reason=\"%s\"", cases[i].why ? cases[i].why : "");
        expect_services(&ctx, cases[i].why ? "web:80 ?" : "web:80 +");
        assert_true(!cases[i].why || strstr(fixture_text(&ctx.logs), reason));
        fixture_fini(&ctx);
    }
}

/* The next check is due at the moment when the first check is killed. */
TEST(a_command_that_times_out_fails_once)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: web, port: 80, check: {interval: 100ms, timeout: 300ms, "
                       "command: sleep 9}}]\n");
    const struct hm_host *host = hm_module_state(&ctx);
    fixture_advance(&ctx, ctx.now + 300);
    assert_string_equal(hm_check_failure_reason(host->settings.services.items[0]->check),
                        "timed out");
    fixture_fini(&ctx);
}

static size_t count_running(const struct hm_module_ctx *ctx)
{
    size_t count = 0;
    for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
        count += ctx->watches[i].fd >= 0;
    }
    return (count + 1) / 2; /* each command has two watches: its output and its exit */
}

/* The first checks run immediately. Later checks are staggered, so that they do not delay each
 * other. */
TEST(checks_are_staggered)
{
    struct hm_module_ctx ctx;
    struct hm_buf yaml = {0};
    size_t runs = 0;
    hm_buf_append_text(&yaml, NEEDED "services:\n");
    for (int i = 0; i < 7; i++) {
        hm_buf_printf(&yaml, "- {name: web, port: %d, check: {command: exit, interval: 7s}}\n",
                      80 + i);
    }
    hm_put_u8(&yaml, 0);
    start(&ctx, (const char *)yaml.data);
    fixture_advance(&ctx, ctx.now);
    assert_int_equal(count_running(&ctx), 7);
    hm_ms end = ctx.now + 7000 + 1000; /* the last one may take a second */
    for (; ctx.wake_at <= end; fixture_advance(&ctx, ctx.wake_at)) {
        size_t at_once = count_running(&ctx);
        assert_true(at_once <= 1 || runs == 0);
        runs += at_once;
        while (count_running(&ctx) > 0) {
            fixture_poll(&ctx, -1);
        }
    }
    assert_int_equal(runs, 14);
    hm_buf_fini(&yaml);
    fixture_fini(&ctx);
}

/* Completes all running connections. Returns their number. */
static size_t finish_connections(struct hm_module_ctx *ctx)
{
    size_t count = 0;
    for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
        count += ctx->watches[i].fd >= 0;
    }
    for (size_t i = 0; i < count; i++) {
        fixture_poll(ctx, -1);
    }
    return count;
}

/* Returns at how many different times 12 TCP checks start within one interval of 300 ms. */
static size_t count_start_times(bool has_one_port)
{
    struct hm_module_ctx ctx;
    HM_LOCAL(hm_buf, yaml);
    hm_buf_append_text(&yaml, NEEDED "services:\n");
    for (int i = 0; i < 12; i++) {
        hm_buf_printf(&yaml, "- {name: s%d, port: %d, check: {tcp: yes, interval: 300ms}}\n", i,
                      has_one_port ? 1 : 1 + i);
    }
    start(&ctx, hm_buf_text(&yaml));
    assert_int_equal(finish_connections(&ctx), 12);
    size_t times = 0;
    size_t runs = 0;
    for (hm_ms end = ctx.now + 300; ctx.now < end;) {
        fixture_advance(&ctx, ctx.now + 1);
        size_t started = finish_connections(&ctx);
        times += started > 0;
        runs += started;
    }
    assert_int_equal(runs, 12);
    fixture_fini(&ctx);
    return times;
}

/* Simultaneous checks of one application would overflow its queue of new connections. */
TEST(checks_start_in_groups_unless_they_share_an_address)
{
    assert_int_equal(count_start_times(false), 3);
    assert_int_equal(count_start_times(true), 12);
}

/* The application was stopped while it was drained. It receives traffic, and the undrain command
 * returns, only after a new check has passed. */
TEST(an_undrain_waits_for_a_passing_check)
{
    struct hm_module_ctx ctx;
    char yaml[256];
    char drained[64];
    char served[64];
    uint16_t port = 0;
    int fd = listen_on(&port);
    snprintf(yaml, sizeof yaml,
             NEEDED "services: [{name: web, port: %u, check: {tcp: yes, interval: 1s}}]\n", port);
    snprintf(drained, sizeof drained, "web:%u + *", port);
    snprintf(served, sizeof served, "web:%u +", port);
    start(&ctx, yaml);
    check_once(&ctx);
    drain(&ctx, "web", true);
    close(fd);
    hm_buf_clear(&ctx.answer);
    struct hm_message undrain = {.kind = HM_MSG_drain,
                                 .drain = {.service = hm_name_of("web"), .timeout_ms = 1500}};
    assert_int_equal(fixture_request(&ctx, NULL, &undrain), HM_OK);
    check_once(&ctx);
    expect_services(&ctx, drained);
    assert_int_equal(ctx.answer.size, 0);
    check_once(&ctx);
    assert_non_null(strstr(fixture_text(&ctx.answer), "receives no traffic until"));
    struct hm_message why = {.kind = HM_MSG_checks_query,
                             .checks_query = {.service = hm_name_of("web")}};
    char refused[64];
    snprintf(refused, sizeof refused, "web:%u Connection refused\n", port);
    assert_int_equal(fixture_request(&ctx, NULL, &why), HM_OK);
    assert_string_equal(fixture_text(&ctx.answer), refused);
    fd = listen_on(&port);
    assert_int_equal(fixture_request(&ctx, NULL, &undrain), HM_OK);
    expect_services(&ctx, drained);
    check_once(&ctx);
    expect_services(&ctx, served);
    assert_non_null(strstr(fixture_text(&ctx.answer), "report "));
    close(fd);
    fixture_fini(&ctx);
}

TEST(a_tcp_check_fails_and_recovers)
{
    struct hm_module_ctx ctx;
    char yaml[256];
    char expected[64];
    uint16_t port = 0;
    int fd = listen_on(&port);
    snprintf(yaml, sizeof yaml,
             NEEDED "services: [{name: web, port: %u, check: "
                    "{tcp: yes, interval: 1s, fall: 3, rise: 2}}]\n",
             port);
    start(&ctx, yaml);
    snprintf(expected, sizeof expected, "web:%u ?", port);
    expect_services(&ctx, expected);
    check_once(&ctx);
    snprintf(expected, sizeof expected, "web:%u +", port);
    expect_services(&ctx, expected);
    /* Nothing listens, but the service passes until the third failure. */
    close(fd);
    check_once(&ctx);
    check_once(&ctx);
    expect_services(&ctx, expected);
    assert_int_equal(ctx.seq, 2);
    check_once(&ctx);
    snprintf(expected, sizeof expected, "web:%u -", port);
    expect_services(&ctx, expected);
    assert_non_null(strstr(fixture_text(&ctx.logs), "refused"));
    /* The service recovers on the second consecutive pass. A failure in between would reset the
     * count. */
    fd = listen_on(&port);
    check_once(&ctx);
    expect_services(&ctx, expected);
    check_once(&ctx);
    snprintf(expected, sizeof expected, "web:%u +", port);
    expect_services(&ctx, expected);
    close(fd);
    fixture_fini(&ctx);
}

TEST(a_check_that_never_passed_is_reported_once)
{
    struct hm_module_ctx ctx;
    start(&ctx,
          NEEDED "services: [{name: a, port: 1, check: {tcp: yes, interval: 1s, fall: 2}}]\n");
    for (int i = 0; i < 4; i++) {
        check_once(&ctx);
    }
    expect_services(&ctx, "a:1 ?");
    assert_string_equal(fixture_text(&ctx.logs),
                        "warn: check has never passed service=a addr=127.0.0.1:1 "
                        "reason=\"Connection refused\"\n");
    fixture_fini(&ctx);
}

TEST(checks_do_not_run_without_sockets)
{
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    fixture_init(&ctx, &hm_host_module, false);
    assert_int_equal(
        fixture_start(&ctx, NEEDED "services: [{name: a, port: 1, check: {tcp: yes}}]\n", &error),
        HM_OK);
    expect_services(&ctx, "a:1 ?");
    assert_true(ctx.wake_at == HM_NEVER);
    fixture_fini(&ctx);
}

/* A restarted node resumes with its previous check results, provided that it is still the same
 * member. */
TEST(check_results_survive_a_restart)
{
    char yaml[256];
    char expected[64];
    uint16_t port = 0;
    int fd = listen_on(&port);
    snprintf(yaml, sizeof yaml,
             NEEDED "services: [{name: web, port: %u, check: {tcp: yes, interval: 1s, fall: 2}}]\n",
             port);
    struct hm_module_ctx before;
    start(&before, yaml);
    before.joined = 7;
    check_once(&before);
    close(fd);
    for (uint64_t joined = 7; joined <= 8; joined++) {
        struct hm_module_ctx ctx;
        struct hm_buf error = {0};
        fixture_init(&ctx, &hm_host_module, true);
        hm_buf_append(&ctx.passed, before.passed.data, before.passed.size);
        assert_int_equal(fixture_start(&ctx, yaml, &error), HM_OK);
        fixture_advance(&ctx, ctx.now + 50);
        announce(&ctx, "job", 1);
        withdraw(&ctx, "job", 1);
        assert_int_equal(ctx.seq, 0); /* the previously published config remains valid */
        ctx.joined = joined;
        fixture_advance(&ctx, ctx.now + 50);
        snprintf(expected, sizeof expected, "web:%u %c", port, joined == 7 ? '+' : '?');
        expect_services(&ctx, expected);
        for (int i = 0; i < 3; i++) {
            check_once(&ctx);
        }
        snprintf(expected, sizeof expected, "web:%u %c", port, joined == 7 ? '-' : '?');
        expect_services(&ctx, expected);
        /* A failing state also survives the restart. Such a service is used only if no instance
         * is healthy. */
        struct hm_module_ctx after;
        fixture_init(&after, &hm_host_module, true);
        hm_buf_append(&after.passed, ctx.passed.data, ctx.passed.size);
        after.joined = joined;
        assert_int_equal(fixture_start(&after, yaml, &error), HM_OK);
        expect_services(&after, expected);
        fixture_fini(&after);
        fixture_fini(&ctx);
    }
    fixture_fini(&before);
}

/* Starts the node again with its saved health. `skipped_starts` counts the starts in between of a
 * release that does not write the boot file. */
static void start_again(struct hm_module_ctx *ctx, const char *yaml, uint64_t skipped_starts)
{
    struct hm_buf passed = ctx->passed;
    struct hm_buf boot_file = ctx->boot_file;
    uint64_t previous = ctx->boot + skipped_starts;
    ctx->passed = ctx->boot_file = (struct hm_buf){0};
    fixture_fini(ctx);
    fixture_init(ctx, &hm_host_module, true);
    ctx->passed = passed;
    ctx->boot_file = boot_file;
    ctx->boot_before = previous;
    ctx->boot = previous + 1;
    assert_int_equal(fixture_start(ctx, yaml, &(struct hm_buf){0}), HM_OK);
}

static void run_connections_for(struct hm_module_ctx *ctx, hm_ms time)
{
    for (hm_ms end = ctx->now + time; ctx->now < end;) {
        finish_connections(ctx);
        fixture_advance(ctx, ctx->now + 50);
    }
}

/* Starts a node whose service passes a slow check. Then the application stops, and the saved boot
 * ID changes as in a boot. */
static uint16_t prepare_boot(struct hm_module_ctx *ctx, struct hm_buf *yaml)
{
    uint16_t port = 0;
    int fd = listen_on(&port);
    hm_buf_printf(yaml,
                  NEEDED
                  "services: [{name: web, port: %u, check: {tcp: yes, interval: 60s, rise: 2}}]\n",
                  port);
    start(ctx, hm_buf_text(yaml));
    ctx->joined = 7;
    run_connections_for(ctx, 100);
    close(fd);
    const struct hm_host *host = hm_module_state(ctx);
    hm_boot_file_save(ctx, "boot", host->machine_start + 1);
    return port;
}

TEST(an_instance_is_a_last_resort_after_a_boot_until_one_check_passes)
{
    struct hm_module_ctx ctx;
    HM_LOCAL(hm_buf, yaml);
    uint16_t port = prepare_boot(&ctx, &yaml);
    start_again(&ctx, hm_buf_text(&yaml), 0);
    start_again(&ctx, hm_buf_text(&yaml), 0); /* the first start ended before the node had joined */
    ctx.joined = 7;
    run_connections_for(&ctx, 3000);
    expect_health(&ctx, port, '-');
    int fd = listen_on(&port);
    run_connections_for(&ctx, 850);
    expect_health(&ctx, port, '+');
    close(fd);
    start_again(&ctx, hm_buf_text(&yaml), 0); /* only the node restarts */
    ctx.joined = 7;
    run_connections_for(&ctx, 3000);
    expect_health(&ctx, port, '+');
    fixture_fini(&ctx);
}

TEST(the_fast_checks_after_a_boot_survive_a_restart_of_the_node)
{
    struct hm_module_ctx ctx;
    HM_LOCAL(hm_buf, yaml);
    uint16_t port = prepare_boot(&ctx, &yaml);
    for (int start_count = 0; start_count < 3; start_count++) {
        start_again(&ctx, hm_buf_text(&yaml), 0);
        ctx.joined = 7;
        run_connections_for(&ctx, 3000);
        expect_health(&ctx, port, '-');
    }
    int fd = listen_on(&port);
    run_connections_for(&ctx, 850);
    expect_health(&ctx, port, '+');
    close(fd);
    fixture_fini(&ctx);
}

TEST(a_boot_file_from_before_a_rollback_is_ignored)
{
    struct hm_module_ctx ctx;
    HM_LOCAL(hm_buf, yaml);
    uint16_t port = prepare_boot(&ctx, &yaml);
    start_again(&ctx, hm_buf_text(&yaml), 1);
    ctx.joined = 7;
    run_connections_for(&ctx, 100);
    expect_health(&ctx, port, '+');
    fixture_fini(&ctx);
}

/* Health that an application reports takes effect as soon as the node starts, even before the
 * node is admitted. */
TEST(a_program_that_fails_during_a_restart_is_marked_failed)
{
    struct hm_label tag = {hm_name_of("check=told every=90000 id=a")};
    struct hm_message reported = HM_MSG(change_instance, .service = hm_name_of("web"), .port = 80,
                                        .what = HM_REPORT_PASSING, .id = hm_bytes_of_text("a"));
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED);
    ctx.joined = 7;
    assert_int_equal(fixture_request(&ctx, NULL,
                                     &HM_MSG(announce, .service = hm_name_of("web"), .port = 80,
                                             .tags = &tag, .tags_count = 1)),
                     HM_OK);
    assert_int_equal(fixture_request(&ctx, NULL, &reported), HM_OK);
    expect_services(&ctx, "web:80 +");
    restart_node(&ctx);
    reported.change_instance.what = HM_REPORT_FAILING;
    assert_int_equal(fixture_request(&ctx, NULL, &reported), HM_OK);
    ctx.joined = 7;
    fixture_advance(&ctx, ctx.now + 50);
    expect_services(&ctx, "web:80 ?");
    fixture_fini(&ctx);
}

/* Runs one HTTP check to completion, responding with `answer`. */
static void http_check_once(struct hm_module_ctx *ctx, int listening, const char *answer)
{
    char requested[1024];
    if (ctx->watches[0].fd < 0) { /* the first check starts with the node */
        fixture_advance(ctx, ctx->now + 1000);
    }
    int fd = -1;
    while (fd < 0) {
        /* The fixture's poll also returns when a client connects. */
        fixture_poll(ctx, listening);
        fixture_advance(ctx, ctx->now);
        fd = accept4(listening, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    }
    ssize_t size = -1;
    while (size < 0) {
        fixture_poll(ctx, fd);
        fixture_advance(ctx, ctx->now);
        size = read(fd, requested, sizeof requested - 1);
    }
    requested[size] = '\0';
    static const char request[] = "GET /health HTTP/1.1\r\nHost: shop.example\r\n";
    assert_memory_equal(requested, request, sizeof request - 1);
    assert_string_equal(requested + size - 4, "\r\n\r\n");
    assert_int_equal(write(fd, answer, strlen(answer)), (ssize_t)strlen(answer));
    close(fd);
    for (int i = 0; i < 100 && ctx->watches[0].fd >= 0; i++) {
        fixture_poll(ctx, -1);
        fixture_advance(ctx, ctx->now);
    }
}

TEST(an_http_check_reads_the_status)
{
    static const struct {
        const char *answer;
        char health;
        const char *logged;
    } rows[] = {
        {"HTTP/1.1 204 No Content\r\n\r\n", '+', NULL},
        {"HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n", '-', "HTTP status 500"},
        {"HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n", '+', NULL},
        {"HTTP/1.1 200 OK\r\n", '-', "closed before a response"},
        {"HTTP/1.0 200\n\nbody", '+', NULL},
        {"SSH-2.0-OpenSSH\r\n", '-', "not HTTP/1"},
        {"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", '+', NULL},
    };
    struct hm_module_ctx ctx;
    char yaml[256];
    char expected[64];
    uint16_t port = 0;
    int fd = listen_on(&port);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    snprintf(yaml, sizeof yaml,
             NEEDED "services: [{name: web, port: %u, vhosts: [shop.example], check: "
                    "{http: /health, interval: 1s, fall: 1, timeout: 500ms}}]\n",
             port);
    start(&ctx, yaml);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        http_check_once(&ctx, fd, rows[i].answer);
        snprintf(expected, sizeof expected, "web:%u shop.example %c", port, rows[i].health);
        expect_services(&ctx, expected);
        if (rows[i].logged && !strstr(fixture_text(&ctx.logs), rows[i].logged)) {
            fail_msg("not logged: %s", rows[i].logged);
        }
    }
    /* The connection succeeds, but there is no response. */
    fixture_advance(&ctx, ctx.now + 1000);
    fixture_poll(&ctx, fd);
    fixture_advance(&ctx, ctx.now);
    fixture_advance(&ctx, ctx.now + 500);
    snprintf(expected, sizeof expected, "web:%u shop.example t", port);
    expect_services(&ctx, expected);
    assert_non_null(strstr(fixture_text(&ctx.logs), "timed out"));
    /* Shut down in the middle of a check. */
    fixture_advance(&ctx, ctx.now + 1000);
    fixture_fini(&ctx);
    close(fd);
}

/* A busy application answers some checks in time. */
TEST(a_check_stays_timed_out_until_it_has_risen)
{
    static const char ok[] = "HTTP/1.1 204 No Content\r\n\r\n";
    struct hm_module_ctx ctx;
    char yaml[256];
    char expected[64];
    uint16_t port = 0;
    int fd = listen_on(&port);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    snprintf(yaml, sizeof yaml,
             NEEDED "services: [{name: web, port: %u, vhosts: [shop.example], check: "
                    "{http: /health, interval: 1s, fall: 1, rise: 2, timeout: 500ms}}]\n",
             port);
    start(&ctx, yaml);
    http_check_once(&ctx, fd, ok);
    fixture_advance(&ctx, ctx.now + 1000);
    fixture_poll(&ctx, fd);
    fixture_advance(&ctx, ctx.now);
    fixture_advance(&ctx, ctx.now + 500);
    close(accept4(fd, NULL, NULL, SOCK_CLOEXEC));
    for (const char *health = "t+"; *health; health++) {
        http_check_once(&ctx, fd, ok);
        snprintf(expected, sizeof expected, "web:%u shop.example %c", port, *health);
        expect_services(&ctx, expected);
    }
    fixture_fini(&ctx);
    close(fd);
}

TEST(a_check_path_cannot_inject_a_second_request)
{
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    fixture_init(&ctx, &hm_host_module, true);
    assert_int_equal(fixture_start(&ctx,
                                   NEEDED "services:\n  - name: a\n    port: 1\n"
                                          "    check: {http: \"/a HTTP/1.1\\r\\n\"}\n",
                                   &error),
                     HM_BAD_CONFIG);
    assert_non_null(strstr(fixture_text(&error), "a.yaml:6:13: the check path must not "));
    hm_buf_fini(&error);
    fixture_fini(&ctx);
}

static void announce_and_wait(struct hm_module_ctx *ctx, uint16_t port)
{
    const struct hm_message message =
        HM_MSG(announce, .service = hm_name_of("web"), .port = port, .timeout_ms = 5000);
    assert_int_equal(fixture_request(ctx, nullptr, &message), HM_OK);
    run_connections_for(ctx, 100);
    assert_non_null(strstr(fixture_text(&ctx->answer), "report "));
}

/* The fixture reports no listener, so a port that accepts connections looks like a port forward. */
TEST(a_port_that_was_never_open_gets_connections_until_one_succeeds)
{
    struct hm_module_ctx ctx;
    uint16_t port = 0;
    close(listen_on(&port));
    start(&ctx, NEEDED);
    uint64_t version = ctx.seq;
    announce_and_wait(&ctx, port);
    expect_health(&ctx, port, 'r');
    assert_int_equal(ctx.seq, version + 1);
    run_connections_for(&ctx, 60000);
    int fd = listen_on(&port);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    run_connections_for(&ctx, 5500);
    char served[32];
    snprintf(served, sizeof served, "web:%u", port);
    expect_services(&ctx, served);
    announce_and_wait(&ctx, port);
    run_connections_for(&ctx, 20000);
    assert_int_equal(close(accept4(fd, nullptr, nullptr, SOCK_CLOEXEC)), 0);
    assert_int_equal(accept4(fd, nullptr, nullptr, SOCK_CLOEXEC), -1);
    close(fd);
    fixture_fini(&ctx);
}

TEST(a_refusal_is_published_from_feature_level_13)
{
    struct hm_module_ctx ctx;
    start(&ctx, NEEDED "services: [{name: a, port: 1}, {name: b, port: 1, udp: yes}, {name: c, "
                       "port: 1, check: {none: yes}}]\n");
    ctx.feature = HM_FEATURE_2_1;
    run_connections_for(&ctx, 1000);
    expect_services(&ctx, "a:1, b:1, c:1");
    ctx.feature = HM_FEATURE_3_0;
    run_connections_for(&ctx, 400);
    expect_services(&ctx, "a:1 r, b:1, c:1");
    fixture_fini(&ctx);
}

/* The previous release has saved the announcement, and the application renews it. */
TEST(an_instance_keeps_an_invalid_check_tag_from_before_an_upgrade)
{
    struct hm_label tag = {hm_name_of("check=health")};
    struct hm_temporary_service saved = {
        {.name = hm_name_of("web"), .port = 1, .weight = 100, .tags = &tag, .tags_count = 1}, 30};
    const struct hm_message renewal = HM_MSG(announce, .service = hm_name_of("web"), .port = 1,
                                             .ttl_s = 30, .tags = &tag, .tags_count = 1);
    struct hm_module_ctx ctx;
    fixture_init(&ctx, &hm_host_module, true);
    hm_message_encode(&ctx.temporary, &HM_MSG(node_temporary, .joined = 7, .services = &saved,
                                              .services_count = 1));
    assert_int_equal(fixture_start(&ctx, NEEDED, &(struct hm_buf){0}), HM_OK);
    for (int i = 0; i < 2; i++) { /* before and after the node has joined */
        assert_int_equal(fixture_request(&ctx, nullptr, &renewal), HM_OK);
        assert_non_null(strstr(fixture_text(&ctx.answer), "report "));
        ctx.joined = 7;
        run_connections_for(&ctx, 100);
    }
    ctx.module->status(&ctx);
    assert_non_null(
        strstr(fixture_text(&ctx.details), "failing check tag of web:1=the tag 'check=health'"));
    tag.name = hm_name_of("check=status");
    assert_int_equal(fixture_request(&ctx, nullptr, &renewal), HM_OK);
    assert_non_null(strstr(fixture_text(&ctx.answer), "not a valid health check"));
    fixture_fini(&ctx);
}

TEST(an_invalid_check_tag_in_the_configuration_does_not_prevent_the_start)
{
    struct hm_module_ctx ctx;
    fixture_init(&ctx, &hm_host_module, false);
    const struct hm_conf_node *root =
        fixture_conf(&ctx, NEEDED "services: [{name: web, port: 1, tags: [check=health]}]\n");
    HM_AUTO(hm_conf_errors_fini) struct hm_conf_errors errors = {.starting = true};
    ctx.module->check(nullptr, root, &errors);
    assert_int_equal(errors.count, 0);
    assert_int_equal(ctx.module->init(&ctx, nullptr, root, &(struct hm_buf){0}), HM_OK);
    ctx.module->status(&ctx);
    assert_non_null(strstr(fixture_text(&ctx.details), "the tag 'check=health' in a.yaml:3"));
    errors.starting = false;
    ctx.module->check(nullptr, root, &errors);
    assert_int_equal(errors.count, 1);
    fixture_fini(&ctx);
}
