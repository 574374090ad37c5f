/* Tests the auth middlewares (write permissions and the request log) and the settings of the
 * control role. */
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "modules/modules.h"
#include "modules/roles/control/control_settings.h"
#include "tests/unit/module_fixture.h"
#include "tests/unit/test.h"

#include <string.h>

static struct hm_id id_of(uint8_t number)
{
    return (struct hm_id){{number}};
}

/* Members: 1 control, 2 dns, 3 host. */
static void set_up(struct hm_module_ctx *ctx, const struct hm_module *module)
{
    static const char *const roles[] = {"control", "dns", "host"};
    fixture_init(ctx, module, false);
    for (uint8_t i = 0; i < 3; i++) {
        struct hm_label label[] = {{hm_name_of(roles[i])}};
        struct hm_member member = {.id = id_of((uint8_t)(i + 1)),
                                   .name = hm_name_of(roles[i]),
                                   .roles = label,
                                   .roles_count = 1};
        hm_members_put(&ctx->view.members, &member);
    }
}

static enum hm_status send_request(struct hm_module_ctx *ctx, uint8_t from,
                                   enum hm_message_kind kind)
{
    struct hm_id id = id_of(from);
    return fixture_request(ctx, &id, &(struct hm_message){.kind = kind});
}

static enum hm_status submit(struct hm_module_ctx *ctx, uint8_t from, uint8_t session,
                             const struct hm_message *request)
{
    struct hm_id id = id_of(from);
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, request);
    struct hm_message message = {.kind = HM_MSG_submit};
    message.submit.session = id_of(session);
    message.submit.request = hm_buf_view(&bytes);
    enum hm_status status = fixture_request(ctx, &id, &message);
    hm_buf_fini(&bytes);
    return status;
}

/* Checks who may write. `expected` has '+' (allowed) or '-' for members 1 to 3 and a non-member. */
static void expect_writers(struct hm_module_ctx *ctx, const char *expected)
{
    struct hm_change change = {.scope = hm_name_of("leases")}; /* a third-party module's scope */
    struct hm_message write = HM_MSG(request_write, .changes = &change, .changes_count = 1);
    char got[5] = "";
    for (uint8_t i = 1; i <= 3; i++) {
        got[i - 1] = submit(ctx, i, i, &write) == HM_OK ? '+' : '-';
    }
    got[3] = submit(ctx, 9, 9, &write) == HM_OK ? '+' : '-';
    assert_string_equal(got, expected);
}

TEST(only_permitted_roles_may_write)
{
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    set_up(&ctx, &hm_auth_module);
    expect_writers(&ctx, "+---");
    assert_int_equal(fixture_start(&ctx, "key_file: /k\nroles: [control]\n", &error), HM_OK);
    expect_writers(&ctx, "+---");
    assert_int_equal(
        fixture_start(&ctx, "key_file: /k\nroles: [control]\nauth: {writers: [host]}\n", &error),
        HM_OK);
    expect_writers(&ctx, "--+-");
    /* For a request that the control plane forwards, the session identifies the writer. */
    struct hm_change change = {.scope = hm_name_of("leases")};
    struct hm_message write = HM_MSG(request_write, .changes = &change, .changes_count = 1);
    assert_int_equal(submit(&ctx, 1, 2, &write), HM_DENIED);
    assert_int_equal(submit(&ctx, 1, 3, &write), HM_OK);
    assert_non_null(strstr(fixture_text(&ctx.logs), "request denied kind=request_write from=02"));
    ctx.module->reload(&ctx, NULL, NULL);
    expect_writers(&ctx, "+---");
    assert_string_equal(fixture_text(&ctx.answer),
                        "DENIED: only nodes with a role listed in auth.writers can change records: "
                        "run the command on "
                        "control");
    /* The core checks the permissions for this scope (permissions.c). */
    change.scope = hm_name_of("vip.addresses");
    assert_int_equal(submit(&ctx, 3, 3, &write), HM_OK);
    fixture_fini(&ctx);
}

TEST(other_requests_pass_through)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, &hm_auth_module);
    struct hm_message host = {.kind = HM_MSG_request_host};
    assert_int_equal(submit(&ctx, 3, 3, &host), HM_OK);
    assert_int_equal(send_request(&ctx, 9, HM_MSG_join), HM_OK);
    struct hm_message local = {.kind = HM_MSG_announce};
    assert_int_equal(fixture_request(&ctx, NULL, &local), HM_OK);
    /* The middleware passes an undecodable request on, and the core rejects it (permissions.c). */
    struct hm_id one = id_of(1);
    struct hm_message message = {.kind = HM_MSG_submit};
    message.submit.request = hm_bytes_of_text("no message");
    assert_int_equal(fixture_request(&ctx, &one, &message), HM_OK);
    fixture_fini(&ctx);
}

TEST(every_request_is_logged_in_one_line)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, &hm_log_module);
    assert_int_equal(send_request(&ctx, 2, HM_MSG_join), HM_OK);
    assert_int_equal(send_request(&ctx, 9, HM_MSG_members_query), HM_OK);
    struct hm_message announce = {.kind = HM_MSG_announce};
    announce.announce.service = hm_name_of("web");
    assert_int_equal(fixture_request(&ctx, NULL, &announce), HM_OK);
    /* An invalid name is not copied into the log line. */
    announce.announce.service = hm_name_of("a b=c");
    assert_int_equal(fixture_request(&ctx, NULL, &announce), HM_OK);
    assert_string_equal(fixture_text(&ctx.logs),
                        "info: request kind=join from=dns\n"
                        "debug: request kind=members_query "
                        "from=09000000000000000000000000000000\n"
                        "info: request kind=announce from=control-socket subject=web\n"
                        "info: request kind=announce from=control-socket\n");
    fixture_fini(&ctx);
}

TEST(the_number_of_voters_must_be_odd)
{
    struct hm_module_ctx ctx;
    struct hm_buf error = {0};
    const struct hm_module control = {.abi = HM_MODULE_ABI,
                                      .name = "control",
                                      .schema = &hm_control_schema,
                                      .check = hm_control_settings_check};
    fixture_init(&ctx, &control, false);
    assert_int_equal(
        fixture_start(&ctx, "key_file: /k\nroles: [control]\ncontrol: {voters: 5}\n", &error),
        HM_OK);
    assert_int_equal(fixture_start(&ctx, "key_file: /k\nroles: [control]\n", &error), HM_OK);
    assert_int_equal(
        fixture_start(&ctx, "key_file: /k\nroles: [control]\ncontrol: {voters: 4}\n", &error),
        HM_BAD_CONFIG);
    assert_non_null(
        strstr(fixture_text(&error), "a.yaml:3:11: voters is 4, but must be an odd number"));
    hm_buf_fini(&error);
    fixture_fini(&ctx);
}
