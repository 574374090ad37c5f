/* Tests role requests between nodes, including requests that get no reply. */
#include "core/base/memory.h"
#include "core/node/request_table.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/wire/feature.h"
#include "core/wire/message.h"
#include "modules/modules.h"
#include "tests/unit/secure_world.h"

#include <stdio.h>
#include <string.h>

/* ---- the `relay` role, written like a third-party module ---- The body of RELAY is the name of
 * a role. The relay queries that role and returns its reply. The body of COMMAND is a command
 * for the local node. */
enum { RELAY = 1, SILENCE, RELAY_TO, COMMAND, LOUD };

struct relay {
    uint64_t request_id;
    uint64_t token;
    size_t answered;
    size_t ignored; /* number of SILENCE requests */
};

static struct hm_id target; /* the target of RELAY_TO */

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    struct relay *relay = hm_module_state(ctx);
    struct hm_name role = {0};
    assert_string_equal(question->role, "relay");
    if (question->number == SILENCE) {
        relay->ignored++;
        return;
    }
    if (question->number == LOUD) {
        uint8_t *bytes = hm_alloc(HM_MODULE_REQUEST_BYTES_MAX + 1, 1);
        hm_module_reply(ctx, question->token,
                        &(struct hm_reply){.body = {bytes, HM_MODULE_REQUEST_BYTES_MAX + 1}});
        hm_free(bytes);
        return;
    }
    struct hm_outgoing_request request = {.role = "", .body = question->body, .timeout_ms = 3000};
    if (question->number != COMMAND) {
        assert_true(hm_name_set(&role, (const char *)question->body.data, question->body.size));
        request.role = role.text;
        request.number = SILENCE;
        request.body = hm_bytes_of_text("hello");
    }
    if (question->number == RELAY_TO) {
        request.node = target;
    }
    relay->token = question->token;
    assert_int_equal(hm_module_request(ctx, &request, &relay->request_id), HM_OK);
}

static void on_answered(struct hm_module_ctx *ctx, uint64_t request_id,
                        const struct hm_reply *reply)
{
    struct relay *relay = hm_module_state(ctx);
    assert_int_equal(request_id, relay->request_id);
    assert_true(reply->body.size <= HM_MODULE_REQUEST_BYTES_MAX);
    relay->answered++;
    hm_module_reply(ctx, relay->token, reply);
}

static const struct hm_request_type requests[] = {
    {RELAY, "relay", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {SILENCE, "silence", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {RELAY_TO, "relay to", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {COMMAND, "command", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {LOUD, "loud", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const relay_roles[] = {"relay", NULL};
static const struct hm_module relay_module = {.abi = HM_MODULE_ABI,
                                              .kind = HM_MODULE_ROLE,
                                              .name = "relay",
                                              .roles = relay_roles,
                                              .state_size = sizeof(struct relay),
                                              .requests = requests,
                                              .role_request = on_role_request,
                                              .role_reply = on_answered};

/* ---- requests as the CLI sends them ---- */

static void send_relay_request(struct cluster *cluster, size_t number, uint32_t what,
                               struct hm_bytes body)
{
    struct hm_message message = HM_MSG(role_call, .role = hm_name_of("relay"), .timeout_ms = 4000,
                                       .number = what, .body = body);
    send_command(cluster, number, &message);
}

static void send_role_request(struct cluster *cluster, size_t number, uint32_t what,
                              const char *body)
{
    send_relay_request(cluster, number, what, hm_bytes_of_text(body));
}

static void expect_body(struct cluster *cluster, const char *body)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_answer, &arena, &message),
        HM_OK);
    assert_true(hm_bytes_equal(message.answer.data, hm_bytes_of_text(body)));
    hm_arena_fini(&arena);
}

TEST(test_a_role_queries_another)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t relay = start(&cluster, "r1", &relay_module, false);
    run_for(&cluster, 3000);
    /* A request from any node is forwarded to the relay, which queries a dns node. */
    for (size_t i = 0; i < cluster.count; i++) {
        send_role_request(&cluster, i, RELAY, "dns");
        expect_answer(&cluster, HM_OK, "d");
        expect_body(&cluster, "hello");
    }
    /* A request to a specific node. */
    for (size_t i = 3; i <= 4; i++) {
        target = hm_node_id(cluster.nodes[i]);
        send_role_request(&cluster, relay, RELAY_TO, "dns");
        expect_answer(&cluster, HM_OK, cluster.configs[i].name.text);
    }
    target = hm_node_id(cluster.nodes[0]);
    send_role_request(&cluster, relay, RELAY_TO, "dns");
    expect_answer(&cluster, HM_UNREACHABLE, "has no role that handles");
    target = (struct hm_id){{77}};
    send_role_request(&cluster, relay, RELAY_TO, "dns");
    expect_answer(&cluster, HM_UNREACHABLE, "role dns is not a member");
    finish(&cluster);
}

/* A node that rejoins repeats its pending requests. A local role would execute a write twice. */
TEST(test_a_request_to_a_local_role_is_not_repeated)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t number = start(&cluster, "r1", &relay_module, false);
    run_for(&cluster, 3000);
    const struct relay *relay = hm_module_state(&cluster.nodes[number]->modules[0]);
    send_role_request(&cluster, number, RELAY, "relay");
    run_for(&cluster, 100);
    assert_int_equal(relay->ignored, 1);
    hm_outgoing_stream_lost(cluster.nodes[number], NULL);
    run_for(&cluster, 1000);
    assert_int_equal(relay->ignored, 1);
    finish(&cluster);
}

/* An attacker can ignore the size limit on the replying node. */
TEST(test_a_role_gets_no_answer_that_is_too_large)
{
    struct cluster cluster = {0};
    HM_AUTO_FREE uint8_t *bytes = hm_alloc(HM_MODULE_REQUEST_BYTES_MAX + 1, 1);
    start_seven(&cluster);
    size_t relay = start(&cluster, "r1", &relay_module, false);
    run_for(&cluster, 3000);
    target = id_of(&cluster, DNS);
    send_role_request(&cluster, relay, RELAY_TO, "dns");
    say(&cluster, relay, voice_of(&cluster, DNS),
        &HM_MSG(answer, .call = cluster.nodes[relay]->calls.last_id,
                .data = {bytes, HM_MODULE_REQUEST_BYTES_MAX + 1}));
    expect_answer(&cluster, HM_TOO_LARGE, "too large");

    /* Nor does a command, whose reply a control node forwards. */
    send_command(&cluster, 0, &HM_MSG(role_call, .role = hm_name_of("relay"), .number = SILENCE));
    say(&cluster, 0, voice_of(&cluster, relay),
        &HM_MSG(answer, .call = cluster.nodes[0]->calls.last_id,
                .data = {bytes, HM_MODULE_REQUEST_BYTES_MAX + 1}));
    expect_answer(&cluster, HM_TOO_LARGE, "too large");
    finish(&cluster);
}

/* The error reports that the module has no `.role_request` hook, whichever node is queried. */
TEST(test_a_request_to_a_role_without_a_hook_gets_an_error)
{
    static const char *const roles[] = {"mute", NULL};
    static const struct hm_module mute_module = {
        .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "mute", .roles = roles};
    struct cluster cluster = {0};
    start_seven(&cluster);
    start(&cluster, "m1", &mute_module, false);
    start(&cluster, "m2", &mute_module, false);
    run_for(&cluster, 3000);
    for (size_t i = 0; i < cluster.count; i++) {
        struct hm_message message =
            HM_MSG(role_call, .role = hm_name_of("mute"), .timeout_ms = 4000, .number = 1);
        send_command(&cluster, i, &message);
        expect_answer(&cluster, HM_NOT_FOUND, "does not accept messages");
    }
    finish(&cluster);
}

/* ---- the request table ---- */

enum { FOR_CLIENTS = 1, FOR_MODULES, FOR_PEERS, FOR_OTHER_CLUSTERS, PRIVILEGED, UNLISTED };

static size_t guarded_calls;

static void count_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    guarded_calls++;
    hm_module_reply(ctx, request->token, &(struct hm_reply){0});
}

static const struct hm_module guarded_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "guarded",
    .roles = (const char *const[]){"guarded", NULL},
    .feeds = HM_FEEDS_STATE,
    .requests =
        (const struct hm_request_type[]){
            {FOR_CLIENTS, "clients", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
            {FOR_MODULES, "modules", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
            {FOR_PEERS, "peers", HM_SENT_BY_PEER, HM_ACCESS_ANY},
            {FOR_OTHER_CLUSTERS, "other clusters", HM_SENT_BY_OTHER_CLUSTER, HM_ACCESS_ANY},
            {PRIVILEGED, "privileged", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
            {0}},
    .role_request = count_request,
};

/* Sends a request from a module of node `from`. Returns true if it reached the handler. */
static bool is_handled(struct cluster *cluster, size_t from, size_t to, uint32_t number)
{
    struct hm_outgoing_request request = {
        .role = "guarded", .node = id_of(cluster, to), .number = number};
    uint64_t call;
    guarded_calls = 0;
    assert_int_equal(hm_module_request(&cluster->nodes[from]->modules[0], &request, &call), HM_OK);
    drain(cluster, from);
    run_for(cluster, 200);
    return guarded_calls > 0;
}

TEST(test_the_request_table_restricts_each_sender)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t guard = start(&cluster, "g1", &guarded_module, false);
    size_t peer = start(&cluster, "g2", &guarded_module, false);
    run_for(&cluster, 3000);
    for (uint32_t number = FOR_CLIENTS; number <= UNLISTED; number++) {
        struct hm_message request =
            HM_MSG(role_call, .role = hm_name_of("guarded"), .timeout_ms = 4000, .number = number);
        send_command(&cluster, HOST, &request);
        expect_answer(&cluster,
                      number == FOR_CLIENTS ? HM_OK
                      : number == UNLISTED  ? HM_WRONG_FEATURE
                                            : HM_DENIED,
                      "");

        assert_int_equal(is_handled(&cluster, HOST, guard, number), number == FOR_MODULES);
        assert_int_equal(is_handled(&cluster, peer, guard, number),
                         number == FOR_MODULES || number == FOR_PEERS || number == PRIVILEGED);

        HM_LOCAL(hm_buf, bytes);
        hm_message_encode(&bytes, &request);
        guarded_calls = 0;
        hm_node_cluster_request(cluster.nodes[guard], cluster.now, 1, hm_buf_view(&bytes));
        drain(&cluster, guard);
        assert_int_equal(guarded_calls, number == FOR_OTHER_CLUSTERS);
    }
    finish(&cluster);
}

TEST(test_an_incomplete_request_table_is_rejected)
{
    static const struct hm_request_type tables[][3] = {
        {{1, "no senders", .access = HM_ACCESS_ANY}},
        {{1, "unknown sender", 1u << 9, HM_ACCESS_ANY}},
        {{1, "no access", HM_SENT_BY_MEMBER}},
        {{1, "no roles", HM_SENT_BY_OTHER_CLUSTER, HM_ACCESS_COMMAND}},
        {{1, "twice", HM_SENT_BY_PEER, HM_ACCESS_ANY},
         {1, "twice", HM_SENT_BY_MEMBER, HM_ACCESS_ANY}},
    };
    struct hm_module module = guarded_module;
    HM_LOCAL(hm_buf, error);
    assert_int_equal(hm_request_table_check(&module, &error), HM_OK);
    for (size_t i = 0; i < HM_COUNT(tables); i++) {
        module.requests = tables[i];
        assert_int_equal(hm_request_table_check(&module, &error), HM_BAD_CONFIG);
        assert_non_null(strstr(hm_buf_text(&error), tables[i][0].name));
    }
    module.requests = NULL;
    assert_int_equal(hm_request_table_check(&module, &error), HM_BAD_CONFIG);
}

/* During an upgrade, a request that only the newer release supports goes to an upgraded node. */
TEST(test_nodes_of_the_newer_release_are_queried_first)
{
    struct cluster cluster = {0};
    struct hm_module older = relay_module;
    older.role_request = NULL;
    older.requests = NULL;
    start_seven(&cluster);
    start(&cluster, "r1", &older, false);
    start(&cluster, "r2", &older, false);
    cluster.feature = HM_FEATURE_LEVEL + 1;
    start(&cluster, "r3", &relay_module, false);
    size_t requester = start(&cluster, "c4", &control_module, false);
    run_for(&cluster, 3000);
    for (size_t i = 0; i < 5; i++) {
        send_role_request(&cluster, requester, RELAY, "dns");
        expect_answer(&cluster, HM_OK, "d");
    }
    finish(&cluster);
}

TEST(test_a_request_to_an_unavailable_role_fails)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t relay = start(&cluster, "r1", &relay_module, false);
    run_for(&cluster, 3000);
    send_role_request(&cluster, relay, RELAY, "nothing");
    expect_answer(&cluster, HM_UNREACHABLE, "no member has the nothing role");
    send_role_request(&cluster, relay, RELAY, "relay"); /* the relay itself never replies */
    expect_answer(&cluster, HM_TIMEOUT, "role relay did not respond within 3 s");
    send_role_request(&cluster, 0, SILENCE, "");
    expect_answer(&cluster, HM_UNREACHABLE, "nodes with role relay did not respond within 4 s");
    send_role_request(&cluster, 0, LOUD, "");
    expect_answer(&cluster, HM_TOO_LARGE, "");
    /* The request exceeds the size limit. */
    uint8_t *bytes = hm_alloc(HM_MODULE_REQUEST_BYTES_MAX + 1, 1);
    send_relay_request(&cluster, relay, RELAY,
                       (struct hm_bytes){bytes, HM_MODULE_REQUEST_BYTES_MAX + 1});
    expect_answer(&cluster, HM_TOO_LARGE, "1048577 bytes");
    hm_free(bytes);
    finish(&cluster);
}

/* A module gets the same reply as a CLI command. */
TEST(test_a_module_queries_its_node)
{
    struct cluster cluster = {0};
    struct hm_buf command = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    start_seven(&cluster);
    size_t relay = start(&cluster, "r1", &relay_module, false);
    run_for(&cluster, 3000);
    hm_message_encode(&command, &(struct hm_message){.kind = HM_MSG_instances_page_query});
    send_relay_request(&cluster, relay, COMMAND, hm_buf_view(&command));
    expect_answer(&cluster, HM_OK, "");
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_answer, &arena, &message),
        HM_OK);
    struct hm_bytes inner = message.answer.data;
    assert_int_equal(hm_message_decode_only(inner, HM_MSG_instances_page, &arena, &message), HM_OK);
    assert_int_equal(message.instances_page.instances_count, 2);
    /* An invalid command gets no reply. A rejected command gets an error. */
    send_role_request(&cluster, relay, COMMAND, "x");
    expect_answer(&cluster, HM_TIMEOUT, "");
    hm_buf_clear(&command);
    hm_message_encode(&command, &(struct hm_message){.kind = HM_MSG_announce});
    send_relay_request(&cluster, relay, COMMAND, hm_buf_view(&command));
    expect_answer(&cluster, HM_NOT_FOUND, "run it on a node with the host role");
    /* The same message from another node is rejected. */
    struct hm_message forged = {.kind = HM_MSG_role_call,
                                .role_call = {.body = hm_buf_view(&command)}};
    send_command(&cluster, relay, &forged);
    expect_answer(&cluster, HM_NOT_FOUND, "");
    hm_buf_fini(&command);
    hm_arena_fini(&arena);
    finish(&cluster);
}

/* A node that is waiting for admission has no other node to query. */
TEST(test_a_module_can_query_a_joining_node)
{
    struct cluster cluster = {.door = 1}; /* an unused address */
    struct hm_buf command = {0};
    size_t relay = start(&cluster, "r1", &relay_module, false);
    hm_message_encode(&command, &(struct hm_message){.kind = HM_MSG_status_query});
    send_relay_request(&cluster, relay, COMMAND, hm_buf_view(&command));
    expect_answer(&cluster, HM_OK, "");
    hm_buf_fini(&command);
    finish(&cluster);
}

/* Models nginx's node after a reload. The command retries after an error, but not after a
 * timeout. */
TEST(test_a_restarted_node_is_queried_before_it_knows_members)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t relay = start(&cluster, "r1", &relay_module, false);
    run_for(&cluster, 3000);
    hm_node_free(cluster.nodes[relay]);
    boot(&cluster, relay);
    send_role_request(&cluster, leader_of(&cluster), RELAY, "dns");
    expect_answer(&cluster, HM_BUSY, "try again");
    run_for(&cluster, 1000);
    send_role_request(&cluster, leader_of(&cluster), RELAY, "dns");
    expect_answer(&cluster, HM_OK, "d");
    finish(&cluster);
}
