/* Tests what an attacker can do from a compromised host, with the cluster key and that host's
 * identity. docs/security/index.md describes the threat model. */
#include "core/node/node.h"

#include <stdio.h>
#include <string.h>

#include "core/crypto/node_key.h"
#include "core/crypto/signatures.h"
#include "tests/node_inside.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#define DNS   3u /* a consumer that is not a control node */
#define HOST  5u /* the compromised host */
#define OTHER 6u /* another host */

static void begin_with(struct cluster *cluster, const struct hm_control_sides *control_sides)
{
    *cluster = (struct cluster){.control_sides = control_sides};
    start_seven(cluster);
    run_for(cluster, 2000);
}

static void begin(struct cluster *cluster)
{
    begin_with(cluster, NULL);
}

static struct hm_id id_of(const struct cluster *cluster, size_t number)
{
    return cluster->nodes[number]->id;
}

/* Sends a message under the identity of member `as`, with `next` in the same frame. */
static void say_as(struct cluster *cluster, size_t to, size_t from, size_t as,
                   const struct hm_message *message, const struct hm_message *next)
{
    struct hm_buf payload = {0};
    struct hm_addr addr = addr_of(from);
    struct hm_id id = id_of(cluster, as);
    hm_buf_append(&payload, id.bytes, sizeof id.bytes);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, addr.ip, 4);
    hm_put_varint(&payload, addr.port);
    hm_message_encode(&payload, message);
    if (next) {
        hm_message_encode(&payload, next);
    }
    hm_node_receive_signed(cluster->nodes[to], cluster->now, &addr,
                           &hm_node_own_key(cluster->nodes[from])->id, cluster->cluster_ids[to],
                           hm_buf_view(&payload));
    drain(cluster, to);
    hm_buf_fini(&payload);
}

static void say(struct cluster *cluster, size_t to, size_t from, const struct hm_message *message)
{
    say_as(cluster, to, from, from, message, NULL);
}

TEST(test_a_host_does_not_participate_in_the_log)
{
    struct cluster cluster;
    begin(&cluster);
    uint64_t term = hm_node_term(cluster.nodes[0]);
    for (uint64_t high = 1; high < UINT64_MAX / 8; high *= 8) {
        const struct hm_message lies[] = {
            HM_MSG(append, .term = term + high),
            HM_MSG(append_reply, .term = term + high),
            HM_MSG(vote_request, .term = term + high, .last_index = 1000, .last_term = term,
                   .transfer = true),
            HM_MSG(vote_reply, .term = term + high),
            HM_MSG(snapshot_reply, .term = term + high),
            HM_MSG(snapshot_chunk, .term = term + high, .last_index = 1000, .last_term = term,
                   .total = 1, .data = hm_bytes_of_text("x")),
        };
        for (size_t i = 0; i < 3 * HM_COUNT(lies); i++) {
            say(&cluster, i % 3, HOST, &lies[i / 3]);
        }
    }
    run_for(&cluster, 1000);
    assert_int_equal(hm_node_term(cluster.nodes[0]), term);
    assert_int_equal(members(&cluster, leader_of(&cluster)), 7);
    finish(&cluster);
}

static const struct hm_catalog_host *host_of(const struct cluster *cluster, size_t number)
{
    struct hm_id id = id_of(cluster, number);
    return hm_catalog_host(cluster->nodes[DNS]->catalog, &id);
}

/* Uses the highest possible version, both in a push and in reconciliation. */
TEST(test_a_host_cannot_impersonate_another)
{
    struct cluster cluster;
    struct hm_buf config = {0};
    begin(&cluster);
    struct hm_version before = host_of(&cluster, OTHER)->version;
    hm_message_encode(&config, &HM_MSG(host_config));
    struct hm_host_state lie = {
        .host = id_of(&cluster, OTHER), .version = {INT64_MAX, 1}, .config = hm_buf_view(&config)};
    say(&cluster, DNS, HOST, &HM_MSG(push, .state = lie));
    say(&cluster, DNS, HOST, &HM_MSG(reconcile_deltas, .deltas = &lie, .deltas_count = 1));
    run_for(&cluster, 1000);
    assert_int_equal(host_of(&cluster, OTHER)->version.boot, before.boot);
    HM_LOCAL(hm_buf, signed_config);
    lie.host = id_of(&cluster, HOST);
    lie = hm_host_state_sign(hm_node_own_key(cluster.nodes[HOST]), cluster.nodes[HOST]->cluster,
                             &lie, &signed_config);
    say(&cluster, DNS, HOST, &HM_MSG(push, .state = lie));
    assert_int_equal(host_of(&cluster, HOST)->version.boot, INT64_MAX);
    hm_buf_fini(&config);
    finish(&cluster);
}

/* Uses the `state` feed, which a host does not even receive. */
TEST(test_a_host_cannot_supply_records)
{
    struct cluster cluster;
    struct hm_buf body = {0};
    begin(&cluster);
    const struct hm_view *view = hm_node_view(cluster.nodes[DNS]);
    size_t count = view->records.count;
    hm_message_encode(
        &body, &HM_MSG(record_changed, .change = {.scope = hm_name_of("dns.zone_records"),
                                                  .key = hm_bytes_of_text("corp.internal login"),
                                                  .present = true,
                                                  .value = hm_bytes_of_text("x")}));
    for (uint64_t i = 1; i < 60; i++) {
        struct hm_event event = {.index = view->index + i,
                                 .epoch = view->epoch,
                                 .time_ms = cluster.now,
                                 .state_position = i,
                                 .body = hm_buf_view(&body)};
        struct hm_feed_position after = {view->epoch, i - 1};
        say(&cluster, DNS, HOST, &HM_MSG(feed_event, .feed = 1, .event = event));
        event.members_position = view->members_position + i;
        say(&cluster, DNS, HOST, &HM_MSG(feed_event, .feed = 0, .event = event));
        say(&cluster, DNS, HOST,
            &HM_MSG(feed_range, .feed = 1, .after = after, .events = &event, .events_count = 1));
    }
    say(&cluster, DNS, HOST, &HM_MSG(feed_behind, .feed = 1, .oldest = {view->epoch, 1000}));
    say(&cluster, DNS, HOST, &HM_MSG(ping, .state = {view->epoch + 1, 1000}));
    run_for(&cluster, 1000);
    assert_int_equal(view->records.count, count);
    hm_buf_fini(&body);
    finish(&cluster);
}

static const struct hm_member *member_at(const struct cluster *cluster, size_t number, size_t of)
{
    struct hm_id id = id_of(cluster, of);
    return hm_members_find(&hm_node_view(cluster->nodes[number])->members, &id);
}

/* Sends node `to` 60 forged events of the `members` feed, in every possible way. */
static void lie(struct cluster *cluster, size_t to, const struct hm_message *body)
{
    struct hm_buf bytes = {0};
    const struct hm_view *view = hm_node_view(cluster->nodes[to]);
    uint64_t position = view->members_position;
    hm_message_encode(&bytes, body);
    for (uint64_t i = 1; i <= 60; i++) {
        struct hm_event event = {.index = FORGED_INDEX + position + i,
                                 .epoch = view->epoch,
                                 .members_position = position + i,
                                 .body = hm_buf_view(&bytes)};
        struct hm_feed_position after = {view->epoch, position + i - 1};
        struct hm_feed_position latest = {view->epoch, position + i};
        say(cluster, to, HOST, &HM_MSG(feed_event, .event = event));
        say(cluster, to, HOST,
            &HM_MSG(feed_range, .after = after, .events = &event, .events_count = 1,
                    .latest = latest));
        say(cluster, to, HOST, &HM_MSG(feed_news, .cursor = latest));
        say(cluster, to, HOST, &HM_MSG(ping, .members = latest));
        say(cluster, to, HOST, &HM_MSG(feed_pull, .after = latest));
    }
    hm_buf_fini(&bytes);
}

/* With more roles, the host could write records or become the leader. */
TEST(test_a_host_gives_itself_no_roles)
{
    static struct hm_label control = {{7, "control"}};
    struct cluster cluster;
    begin(&cluster);
    struct hm_member liar = *member_at(&cluster, DNS, HOST);
    liar.roles = &control;
    liar.feeds = HM_MEMBER_CARRIES_STATE;
    lie(&cluster, DNS, &HM_MSG(member_changed, .member = liar));
    liar.id.bytes[0]++;
    for (uint8_t side = 0; side < 8; side++) {
        say(&cluster, DNS, HOST,
            &HM_MSG(neighbors_reply, .ring = side / 2, .forward = side % 2,
                    .position = hm_node_view(cluster.nodes[DNS])->members_position,
                    .members = &liar, .members_count = 1));
    }
    run_for(&cluster, 2000);
    assert_int_equal(hm_members_count_role(&hm_node_view(cluster.nodes[DNS])->members, "control"),
                     3);
    /* Real events still arrive promptly. */
    size_t late = start(&cluster, "late", &host_module, false);
    run_for(&cluster, 200);
    assert_non_null(member_at(&cluster, DNS, late));
    cluster.dead[late] = true;
    run_for(&cluster, 3000);
    assert_null(member_at(&cluster, DNS, late));
    finish(&cluster);
}

/* Other hosts accept the forged event, and would otherwise repeat it forever. */
TEST(test_a_host_blocks_no_node_for_long)
{
    struct cluster cluster;
    begin(&cluster);
    size_t third = start(&cluster, "third", &host_module, false);
    run_for(&cluster, 2000);
    struct hm_message failed = HM_MSG(member_failed, .member = *member_at(&cluster, 0, OTHER));
    lie(&cluster, third, &failed);
    lie(&cluster, OTHER, &failed);
    cluster.dead[HOST] = true;
    run_for(&cluster, 15000);
    for (size_t minute = 0; minute < 90; minute++) {
        assert_int_equal(cluster.nodes[OTHER]->phase, HM_PHASE_MEMBER);
        run_for(&cluster, 60000);
    }
    size_t late = start(&cluster, "late", &dns_module, false);
    run_for(&cluster, 1000);
    assert_non_null(member_at(&cluster, OTHER, late)); /* a consumer, which each host knows */
    assert_non_null(member_at(&cluster, third, late));
    finish(&cluster);
}

/* The host can sign only with its own key. */
TEST(test_a_host_cannot_act_under_another_name)
{
    struct cluster cluster;
    struct hm_buf leave = {0};
    struct hm_buf config = {0};
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    struct hm_version before = host_of(&cluster, OTHER)->version;
    uint64_t term = hm_node_term(cluster.nodes[leader]);
    hm_message_encode(&leave, &HM_MSG(request_leave, .id = id_of(&cluster, OTHER)));
    hm_message_encode(&config, &HM_MSG(host_config));
    const struct hm_message lies[] = {
        HM_MSG(submit, .session = id_of(&cluster, OTHER), .seq = UINT64_C(1) << 40,
               .request = hm_buf_view(&leave)),
        HM_MSG(push, .state = {.host = id_of(&cluster, OTHER),
                               .version = {INT64_MAX, 1},
                               .config = hm_buf_view(&config)}),
        HM_MSG(vote_request, .term = term + 9, .last_index = 1000, .last_term = term,
               .transfer = true),
    };
    for (size_t second = 0; second < 5; second++) {
        for (size_t i = 0; i < HM_COUNT(lies); i++) {
            for (size_t as = 0; as <= OTHER; as++) {
                say_as(&cluster, leader, HOST, as, &lies[i], NULL);
                say_as(&cluster, DNS, HOST, as, &lies[i], NULL);
            }
        }
        run_for(&cluster, 1000);
    }
    assert_int_equal(host_of(&cluster, OTHER)->version.boot, before.boot);
    assert_int_equal(cluster.nodes[OTHER]->phase, HM_PHASE_MEMBER);
    assert_int_equal(hm_node_term(cluster.nodes[leader]), term);
    hm_buf_fini(&leave);
    hm_buf_fini(&config);
    finish(&cluster);
}

TEST(test_a_host_leaves_space_for_requests)
{
    struct cluster cluster;
    begin(&cluster);
    for (uint64_t i = 0; i < 20000; i++) {
        say(&cluster, DNS, HOST,
            &HM_MSG(version_query, .call = i, .host = id_of(&cluster, HOST),
                    .version = {INT64_MAX, 1}, .timeout_ms = UINT32_MAX));
    }
    size_t sent = cluster.sent;
    struct hm_message query = HM_MSG(version_query, .host = id_of(&cluster, OTHER));
    say(&cluster, DNS, OTHER, &query);
    assert_int_equal(cluster.sent, sent + 1);
    query.version_query.version = (struct hm_version){INT64_MAX, 1};
    query.version_query.timeout_ms = 1000;
    say(&cluster, DNS, OTHER, &query);
    assert_int_equal(cluster.sent, sent + 1); /* the reply waits until that version is served */
    finish(&cluster);
}

TEST(test_a_host_leaves_time_for_requests)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_addr from = addr_of(HOST);
    const struct hm_message query = HM_MSG(version_query, .host = id_of(&cluster, OTHER));
    hm_node_charge_time(cluster.nodes[DNS], &from, 600000);
    size_t sent = cluster.sent;
    say(&cluster, DNS, HOST, &query);
    assert_int_equal(cluster.sent, sent);
    say(&cluster, DNS, OTHER, &query);
    assert_int_equal(cluster.sent, sent + 1);
    run_for(&cluster, 1000);
    sent = cluster.sent;
    say(&cluster, DNS, HOST, &query);
    assert_int_equal(cluster.sent, sent + 1);
    finish(&cluster);
}

/* Small requests cause large replies, and all replies are queued until the loop iteration ends. */
TEST(test_a_host_leaves_memory_for_answers)
{
    struct cluster cluster;
    struct hm_buf payload = {0};
    begin(&cluster);
    struct hm_node *node = cluster.nodes[0];
    struct hm_addr addr = addr_of(HOST);
    struct hm_id id = id_of(&cluster, HOST);
    hm_buf_append(&payload, id.bytes, sizeof id.bytes);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, addr.ip, 4);
    hm_put_varint(&payload, addr.port);
    hm_message_encode(&payload, &HM_MSG(events_query));
    size_t before = node->actions.bytes.size;
    receive_frame(node, cluster.now, &addr, true, cluster.cluster_ids[0], hm_buf_view(&payload));
    size_t answer = node->actions.bytes.size - before;
    assert_true(answer > 500);
    for (size_t requested = 0; requested < (32u << 20); requested += answer) {
        receive_frame(node, cluster.now, &addr, true, cluster.cluster_ids[0],
                      hm_buf_view(&payload));
    }
    assert_in_range(node->actions.bytes.size, 16u << 20, 24u << 20);
    drain(&cluster, 0);
    hm_buf_fini(&payload);
    finish(&cluster);
}

/* The leader sends reachability probes to every node that requests admission. */
TEST(test_a_host_passes_few_joins_on)
{
    struct cluster cluster;
    begin(&cluster);
    size_t sent = cluster.sent;
    struct hm_member joiner = {.name = hm_name_of("nobody"), .addr = addr_of(100)};
    for (uint32_t i = 1; i < 20000; i++) {
        memcpy(joiner.id.bytes, &i, sizeof i);
        say(&cluster, leader_of(&cluster), HOST, &HM_MSG(join, .member = joiner, .hops = 1));
    }
    assert_in_range(cluster.sent - sent, 1024, 5000);
    finish(&cluster);
}

/* ---- records ---- */

static uint64_t next_seq = UINT64_C(1) << 40;

/* Returns true if the leader accepts this write from node `from`. A NULL value deletes the
 * record. */
static bool writes(struct cluster *cluster, size_t from, const char *scope, const char *key,
                   const char *value)
{
    struct hm_buf body = {0};
    struct hm_change change = {.scope = hm_name_of(scope),
                               .key = hm_bytes_of_text(key),
                               .present = value != NULL,
                               .value = hm_bytes_of_text(value ? value : "")};
    const struct hm_records *records = &hm_node_view(cluster->nodes[0])->records;
    uint64_t version = hm_records_version(records, &change.scope);
    hm_message_encode(&body, &HM_MSG(request_write, .changes = &change, .changes_count = 1,
                                     .limits = &(struct hm_scope_limit){.scope = change.scope},
                                     .limits_count = 1));
    say(cluster, leader_of(cluster), from,
        &HM_MSG(submit, .session = id_of(cluster, from), .seq = next_seq++,
                .request = hm_buf_view(&body)));
    run_for(cluster, 200);
    hm_buf_fini(&body);
    return hm_records_version(records, &change.scope) != version;
}

static const char *const vip_roles[] = {"vip", NULL};
static const struct hm_module vip_module = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "vip",
                                            .roles = vip_roles,
                                            .feeds = HM_FEEDS_STATE};

TEST(test_a_scope_is_writable_only_by_its_role)
{
    static const char *const of_others[] = {
        "control.logs",      "control.log_ids", "dc.state",      "dc.gips",    "vip.addresses",
        "autoscaler.orders", "store.datasets",  "unknown.scope", "dnsx.zones", ".zones"};
    static const char *const of_dns[] = {"dns.zones",       "dns.zone_options", "dns.zone_records",
                                         "dns.zones_named", "dns.secrets",      "dns.vhosts_allow"};
    struct cluster cluster;
    begin(&cluster);
    size_t vip = start(&cluster, "V1", &vip_module, false);
    run_for(&cluster, 3000);
    for (size_t i = 0; i < HM_COUNT(of_others); i++) {
        assert_false(writes(&cluster, DNS, of_others[i], "k", "v"));
        assert_false(writes(&cluster, HOST, of_others[i], "k", "v"));
    }
    for (size_t i = 0; i < HM_COUNT(of_dns); i++) {
        assert_true(writes(&cluster, DNS, of_dns[i], "k", "v"));
        assert_false(writes(&cluster, vip, of_dns[i], "k", "w"));
        assert_true(writes(&cluster, (leader_of(&cluster) + 1) % 3, of_dns[i], "k", "x"));
    }
    assert_true(writes(&cluster, vip, "vip.addresses", "10.0.0.100", "v"));
    assert_true(writes(&cluster, vip, "vip.dns", "10.0.0.100", "v"));
    assert_true(writes(&cluster, DNS, "dns.approvals", "vip 10.0.0.100", "v"));
    assert_false(writes(&cluster, vip, "dns.approvals", "vip 10.0.0.100", "w"));
    assert_false(writes(&cluster, vip, "dns.zone_options", "k", NULL));
    assert_true(writes(&cluster, vip, "vip.dns", "10.0.0.100", NULL));
    /* A module's scope, which `auth` checks. */
    assert_true(writes(&cluster, DNS, "leases", "k", "v"));
    finish(&cluster);
}

/* ---- the control side of a module ---- */

static bool is_own_key(const struct hm_module_member *writer, const struct hm_module_change *change,
                       const struct hm_module_record *old)
{
    return hm_bytes_equal(change->key, hm_name_bytes(&writer->name)) ||
           (old && hm_bytes_equal(old->value, change->value));
}

static uint64_t lead_ticks;
static enum hm_status lead_write_status = HM_BUSY;

/* Writes one record on the first tick of each control node that becomes the leader. */
static void write_once(struct hm_module_ctx *ctx, hm_ms, uint64_t term)
{
    uint64_t *last_term = hm_module_state(ctx);
    struct hm_module_change change = {hm_name_of("vip.leader"), hm_bytes_of_text("k"), true};
    lead_ticks++;
    if (*last_term != term) {
        *last_term = term;
        (void)hm_module_write(ctx, &(struct hm_module_write){NULL, 0, &change, 1}, HM_NEVER);
    }
}

static void note_written(struct hm_module_ctx *, uint64_t, const struct hm_reply *reply)
{
    lead_write_status = reply->status;
}

static const struct hm_scope_rules test_scopes[] = {
    {.name = "vip.owned", .is_owned = is_own_key}, {.name = "vip.small", .records_max = 1}, {0}};
static const struct hm_control_hooks test_hooks = {.abi = HM_ABI,
                                                   .role = "vip",
                                                   .scopes = test_scopes,
                                                   .state_size = sizeof(uint64_t),
                                                   .lead_tick = write_once,
                                                   .written = note_written};
static const struct hm_control_sides test_sides = {{{{3, "vip"}, &test_hooks}}, 1};

TEST(test_the_leader_enforces_declared_rules)
{
    struct cluster cluster;
    begin_with(&cluster, &test_sides);
    size_t vip = start(&cluster, "v1", &vip_module, false);
    run_for(&cluster, 3000);
    assert_true(writes(&cluster, vip, "vip.owned", "v1", "v"));
    assert_false(writes(&cluster, vip, "vip.owned", "h1", "v"));
    assert_true(writes(&cluster, (leader_of(&cluster) + 1) % 3, "vip.owned", "h1", "v"));
    assert_true(writes(&cluster, vip, "vip.owned", "h1", "v")); /* unchanged */
    assert_false(writes(&cluster, DNS, "vip.owned", "d1", "v"));

    /* `writes` claims that the scope has no limit. */
    assert_true(writes(&cluster, vip, "vip.small", "first", "v"));
    assert_false(writes(&cluster, vip, "vip.small", "second", "v"));
    assert_true(writes(&cluster, vip, "vip.small", "first", "w"));
    finish(&cluster);
}

TEST(test_only_the_leader_ticks_a_control_side)
{
    struct cluster cluster;
    begin_with(&cluster, &test_sides);
    lead_ticks = 0;
    run_for(&cluster, 2000);
    assert_in_range(lead_ticks, 15, 21);
    assert_int_equal(lead_write_status, HM_OK);
    finish(&cluster);
}

TEST(test_an_undeclared_scope_gets_the_strictest_limits)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_change change = {.scope = hm_name_of("vip.undeclared")};
    struct hm_request_write write = {.changes = &change, .changes_count = 1};
    hm_scope_stamp_limits(&test_sides, &write, &arena);
    assert_int_equal(write.limits_count, 1);
    assert_int_equal(write.limits->records_max, HM_UNDECLARED_RECORDS_MAX);
    assert_true(write.limits->is_bulk && write.limits->is_undeclared);
}

TEST(test_role_dc_writes_only_its_own_records_of_a_zone)
{
    static const char *const roles[] = {"dc", NULL};
    static const struct hm_module module = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "dc",
                                            .roles = roles,
                                            .feeds = HM_FEEDS_STATE};
    struct cluster cluster;
    begin(&cluster);
    size_t dc = start(&cluster, "f1", &module, false);
    run_for(&cluster, 3000);
    assert_true(writes(&cluster, dc, "dc.dns", "example shop", "v"));
    assert_false(writes(&cluster, dc, "dns.zone_records", "example shop", "v"));
    assert_false(writes(&cluster, dc, "dns.zone_records", "example shop gip", "v"));
    finish(&cluster);
}

/* Returns true if a packet that contains `text` is in flight to the node. */
static bool is_reported(const struct cluster *cluster, size_t number, const char *text)
{
    return HM_FIND(cluster->packets, cluster->packet_count, packet,
                   packet->to.ip[3] == number + 1 &&
                       memmem(packet->bytes.data, packet->bytes.size, text, strlen(text))) != NULL;
}

TEST(test_a_host_reads_no_values)
{
    const size_t requesters[] = {HOST, DNS};
    struct cluster cluster;
    struct hm_buf clock = {0};
    begin(&cluster);
    size_t leader = leader_of(&cluster);
    assert_true(writes(&cluster, (leader + 1) % 3, "http.keys", "shop/password", "hunter2"));
    for (size_t i = 0; i < HM_COUNT(requesters); i++) {
        say(&cluster, leader, requesters[i], &HM_MSG(events_query, .call = 7));
        assert_true(is_reported(&cluster, requesters[i], "shop/password"));
        assert_int_equal(is_reported(&cluster, requesters[i], "hunter2"), requesters[i] == DNS);
    }
    hm_message_encode(&clock, &HM_MSG(leader_query, .role = hm_name_of("http")));
    say(&cluster, leader, HOST,
        &HM_MSG(log_query, .call = 8, .name = hm_name_of("events"), .data = hm_buf_view(&clock)));
    assert_true(is_reported(&cluster, HOST, "requires a node with role http"));
    hm_buf_fini(&clock);
    finish(&cluster);
}

/* ---- forwarded requests ---- */

static struct hm_id requester;
static bool may_command;

static void record_requester(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    requester = question->from;
    may_command = hm_module_authorize_command(ctx, question);
}

static const char *const judge_roles[] = {"judge", NULL};
static const struct hm_request_type requests[] = {
    {0, "note the requester", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const struct hm_module judge_module = {.abi = HM_MODULE_ABI,
                                              .kind = HM_MODULE_ROLE,
                                              .name = "judge",
                                              .roles = judge_roles,
                                              .feeds = HM_FEEDS_STATE,
                                              .requests = requests,
                                              .role_request = record_requester};

TEST(test_a_forwarder_does_not_extend_permissions)
{
    struct cluster cluster;
    begin(&cluster);
    size_t judge = start(&cluster, "j1", &judge_module, false);
    run_for(&cluster, 3000);
    struct hm_message request =
        HM_MSG(role_call, .call = 7, .role = hm_name_of("judge"), .timeout_ms = 1000);
    const size_t requesters[] = {HOST, DNS};
    for (size_t i = 0; i < HM_COUNT(requesters); i++) {
        struct hm_id id = id_of(&cluster, requesters[i]);
        for (size_t by = 0; by < 4; by++) { /* the control nodes, and itself */
            requester = (struct hm_id){{0}};
            say(&cluster, by == 3 ? judge : by, requesters[i], &request);
            run_for(&cluster, 100);
            assert_true(hm_id_equal(&requester, &id));
            assert_int_equal(may_command, requesters[i] == DNS);
        }
    }
    /* Only a control node may state the origin of a request. */
    struct hm_id host = id_of(&cluster, HOST);
    say_as(&cluster, judge, HOST, HOST, &request,
           &HM_MSG(call_origin, .requester = id_of(&cluster, 0)));
    assert_true(hm_id_equal(&requester, &host));
    assert_false(may_command);
    finish(&cluster);
}
