/* Tests reconciliation. Hosts push their configs to a few consumers, and all consumers must
 * converge on the same configs. */
#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/push/push_replication.h"
#include "core/push/reconciliation.h"
#include "core/service/host_config.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#include <stdio.h>

#define HOLD_MS   10000u /* how long a config waits for its host to join */
#define HELD_MAX  1000u  /* maximum number of waiting configs */
#define CONSUMERS 12u
#define HOSTS     30u
#define NODES     (CONSUMERS + HOSTS) /* consumers first */

/* The hosts that a consumer knows, as its catalog has them. */
struct row {
    struct hm_reconcile_host host;
    struct hm_bytes config; /* owned */
};

struct table {
    struct row *rows;
    size_t count;
    struct hm_index by_id;
    uint64_t lookups; /* calls of `find` and `next` */
};

struct consumer {
    struct hm_reconcile reconcile;
    struct table table;
    bool dead;
};

struct host {
    struct hm_pusher push;
    uint64_t seq;
};

struct world {
    struct net net;
    struct consumer consumers[CONSUMERS];
    struct host hosts[NODES]; /* by node number */
    uint64_t sent[CONSUMERS]; /* pushes sent to each consumer */
    uint64_t largest;
    uint64_t peer_bytes;    /* bytes that consumers sent to each other */
    uint64_t versions_sent; /* number of reconcile_versions messages */
};

/* ---- the table ---- */

static struct row *find_row(const struct table *table, const struct hm_id *id)
{
    size_t cursor = 0;
    uint32_t slot;
    while ((slot = hm_index_next(&table->by_id, hm_hash_id(0, id), &cursor)) != HM_INDEX_END) {
        if (hm_id_equal(&table->rows[slot].host.id, id)) {
            return &table->rows[slot];
        }
    }
    return NULL;
}

static enum hm_status take(void *context, const struct hm_host_state *state)
{
    struct table *table = context;
    struct row *row = find_row(table, &state->host);
    if (!row) {
        return HM_NOT_FOUND;
    }
    if (!hm_version_is_newer(&state->version, &row->host.version)) {
        return HM_STALE;
    }
    hm_bytes_free(row->config);
    *row = (struct row){{state->host, state->version, true}, hm_bytes_copy(state->config)};
    return HM_OK;
}

static bool find(void *context, const struct hm_id *id, struct hm_reconcile_host *out)
{
    const struct row *row = find_row(context, id);
    ((struct table *)context)->lookups++;
    if (row) {
        *out = row->host;
    }
    return row != NULL;
}

static bool next(void *context, size_t *cursor, struct hm_reconcile_host *out)
{
    struct table *table = context;
    while (*cursor < table->count) {
        table->lookups++;
        *out = table->rows[(*cursor)++].host;
        if (out->shared) {
            return true;
        }
    }
    return false;
}

static void write_config(void *context, const struct hm_id *id, struct hm_buf *out)
{
    const struct row *row = find_row(context, id);
    hm_buf_append(out, row->config.data, row->config.size);
}

static void open_consumer(struct consumer *consumer, uint64_t seed)
{
    hm_reconcile_init(&consumer->reconcile,
                      &(struct hm_reconcile_hosts){.context = &consumer->table,
                                                   .deliver = take,
                                                   .find = find,
                                                   .next = next,
                                                   .config = write_config},
                      seed);
}

static void close_consumer(struct consumer *consumer)
{
    for (size_t i = 0; i < consumer->table.count; i++) {
        hm_bytes_free(consumer->table.rows[i].config);
    }
    hm_free(consumer->table.rows);
    hm_index_fini(&consumer->table.by_id);
    hm_reconcile_fini(&consumer->reconcile);
}

/* Adds a host to the consumer's members. */
static void add_host(struct consumer *consumer, hm_ms now, const struct hm_id *id)
{
    struct table *table = &consumer->table;
    if (!find_row(table, id)) {
        table->rows = hm_grow(table->rows, table->count, sizeof *table->rows);
        hm_index_add(&table->by_id, hm_hash_id(0, id), (uint32_t)table->count);
        table->rows[table->count++] = (struct row){.host.id = *id};
    }
    hm_reconcile_admit(&consumer->reconcile, now, id);
}

/* Removes a host from the consumer's members. The last row fills the gap. */
static void remove_host(struct consumer *consumer, const struct hm_id *id)
{
    struct table *table = &consumer->table;
    struct row *row = find_row(table, id);
    uint32_t slot = (uint32_t)(row - table->rows);
    uint32_t last = (uint32_t)--table->count;
    hm_bytes_free(row->config);
    hm_index_remove(&table->by_id, hm_hash_id(0, id), slot);
    if (slot != last) {
        const struct hm_id *moved = &table->rows[last].host.id;
        hm_index_remove(&table->by_id, hm_hash_id(0, moved), last);
        hm_index_add(&table->by_id, hm_hash_id(0, moved), slot);
        *row = table->rows[last];
    }
}

static uint64_t seq_of(const struct consumer *consumer, const struct hm_id *id)
{
    const struct row *row = find_row(&consumer->table, id);
    return row ? row->host.version.seq : 0;
}

/* ---- the world ---- */

/* Lists the consumers in the order of a ring, starting after `except`. */
static size_t all_consumers_but(size_t except, struct hm_peer out[CONSUMERS])
{
    size_t count = 0;
    for (size_t i = 1; i <= CONSUMERS; i++) {
        if ((except + i) % CONSUMERS != except) {
            out[count++] = net_peer((except + i) % CONSUMERS);
        }
    }
    return count;
}

static struct world *found(uint64_t seed, uint32_t loss_permille, uint32_t fanout)
{
    struct world *world = hm_alloc(1, sizeof *world);
    struct hm_peer peers[CONSUMERS];
    hm_random_init(&world->net.random, seed);
    world->net.now = 1000;
    world->net.loss_permille = loss_permille;
    world->net.duplicate_permille = 20;
    world->net.delay_max_ms = 5;
    for (size_t i = 0; i < CONSUMERS; i++) {
        struct hm_reconcile *reconcile = &world->consumers[i].reconcile;
        open_consumer(&world->consumers[i], hm_random_u64(&world->net.random));
        hm_reconcile_set_peers(reconcile, peers, all_consumers_but(i, peers));
    }
    size_t count = all_consumers_but(CONSUMERS, peers);
    for (size_t i = CONSUMERS; i < NODES; i++) {
        struct hm_pusher *push = &world->hosts[i].push;
        hm_push_init(push, &(struct hm_push_config){.self = net_peer(i).id, .fanout = fanout},
                     hm_random_u64(&world->net.random));
        hm_push_set_consumers(push, world->net.now, 0, peers, count);
    }
    return world;
}

static void end(struct world *world)
{
    for (size_t i = 0; i < CONSUMERS; i++) {
        close_consumer(&world->consumers[i]);
    }
    for (size_t i = CONSUMERS; i < NODES; i++) {
        hm_push_fini(&world->hosts[i].push);
    }
    net_fini(&world->net);
    hm_free(world);
}

static uint64_t served(const struct consumer *consumer, size_t host)
{
    struct hm_id id = net_peer(host).id;
    return seq_of(consumer, &id);
}

/* Checks that the consumer has version `seq` of the host's config; 0 means no config. */
static void check_config(const struct consumer *consumer, size_t host, uint64_t seq)
{
    struct hm_id id = net_peer(host).id;
    const struct row *row = find_row(&consumer->table, &id);
    char expected[64];
    size_t size =
        (size_t)snprintf(expected, sizeof expected, "%lu of %zu", (unsigned long)seq, host);
    assert_int_equal(seq_of(consumer, &id), seq);
    if (seq) {
        assert_true(row->config.size >= size);
        assert_memory_equal(row->config.data, expected, size);
    }
}

static void drain(struct world *world, size_t i)
{
    struct hm_effect effect;
    while (hm_outbox_pop(i < CONSUMERS ? &world->consumers[i].reconcile.outbox
                                       : &world->hosts[i].push.outbox,
                         &effect)) {
        size_t to = net_node(&effect.peer.id);
        world->sent[to % CONSUMERS] += i >= CONSUMERS;
        world->versions_sent += effect.message.data[0] == HM_MSG_reconcile_versions;
        world->peer_bytes += i < CONSUMERS && to < CONSUMERS ? effect.message.size : 0;
        world->largest =
            effect.message.size > world->largest ? effect.message.size : world->largest;
        net_send(&world->net, i, to, effect.message);
    }
}

static void run(struct world *world, hm_ms duration)
{
    for (hm_ms end_at = world->net.now + duration; world->net.now < end_at; world->net.now++) {
        hm_ms now = world->net.now;
        size_t from;
        size_t to;
        struct hm_message message;
        while (net_take(&world->net, &from, &to, &message)) {
            struct hm_peer peer = net_peer(from);
            if (to >= CONSUMERS) {
                hm_push_input(&world->hosts[to].push, now, &peer, &message);
            } else if (!world->consumers[to].dead) {
                hm_reconcile_input(&world->consumers[to].reconcile, now, &peer, &message);
            }
            drain(world, to);
        }
        for (size_t i = 0; i < NODES; i++) {
            if (i >= CONSUMERS && hm_push_deadline(&world->hosts[i].push) <= now) {
                hm_push_tick(&world->hosts[i].push, now);
                assert_true(hm_push_deadline(&world->hosts[i].push) > now);
            } else if (i < CONSUMERS && !world->consumers[i].dead &&
                       hm_reconcile_deadline(&world->consumers[i].reconcile) <= now) {
                hm_reconcile_tick(&world->consumers[i].reconcile, now);
                assert_true(hm_reconcile_deadline(&world->consumers[i].reconcile) > now);
            }
            drain(world, i);
        }
    }
}

static void admit(struct world *world, size_t consumer, size_t host)
{
    struct hm_id id = net_peer(host).id;
    add_host(&world->consumers[consumer], world->net.now, &id);
    drain(world, consumer);
}

static void admit_all(struct world *world)
{
    for (size_t i = 0; i < CONSUMERS; i++) {
        for (size_t host = CONSUMERS; host < NODES; host++) {
            admit(world, i, host);
        }
    }
}

/* The config contains its host and version, so that a mix-up is detected. */
static struct hm_host_state state_of(size_t host, uint64_t seq, size_t size, uint8_t *bytes)
{
    memset(bytes, ' ', size);
    int text = snprintf((char *)bytes, size, "%lu of %zu", (unsigned long)seq, host);
    bytes[text] = ' ';
    return (struct hm_host_state){net_peer(host).id, {1, seq}, {bytes, size}};
}

static void publish(struct world *world, size_t host, size_t size)
{
    uint8_t *bytes = hm_alloc(size, 1);
    struct hm_host_state state = state_of(host, ++world->hosts[host].seq, size, bytes);
    assert_int_equal(hm_push_publish(&world->hosts[host].push, world->net.now, &state), HM_OK);
    assert_int_equal(hm_push_publish(&world->hosts[host].push, world->net.now, &state), HM_STALE);
    drain(world, host);
    hm_free(bytes);
}

static void expect_same(const struct world *world)
{
    for (size_t i = 0; i < CONSUMERS; i++) {
        for (size_t host = CONSUMERS; host < NODES && !world->consumers[i].dead; host++) {
            check_config(&world->consumers[i], host, world->hosts[host].seq);
        }
    }
}

TEST(test_all_converge_with_fanout_1)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *world = found(seed, 200, 1);
        admit_all(world);
        for (unsigned round = 0; round < 200; round++) {
            publish(world, CONSUMERS + hm_random_below(&world->net.random, HOSTS), 100);
            run(world, 20);
        }
        run(world, 15000);
        expect_same(world);
        world->versions_sent = 0; /* from now on, only summaries */
        run(world, 5000);
        assert_int_equal(world->versions_sent, 0);
        end(world);
    }
}

TEST(test_a_change_spreads_quickly_without_loss)
{
    struct world *world = found(1, 0, 2);
    admit_all(world);
    run(world, 3000);
    publish(world, CONSUMERS, 100);
    run(world, 15);
    size_t having = 0;
    for (size_t i = 0; i < CONSUMERS; i++) {
        having += served(&world->consumers[i], CONSUMERS) == 1;
    }
    assert_int_equal(having, 2); /* some, not all: no full mesh */
    run(world, 300);             /* forwarded, without waiting for rounds */
    expect_same(world);
    end(world);
}

/* Gives every consumer `count` further hosts, whose configs were pushed and then committed. */
static void add_committed_hosts(struct world *world, size_t count)
{
    uint8_t bytes[100];
    HM_EACH(world->consumers, CONSUMERS, consumer) {
        for (size_t host = NODES; host < NODES + count; host++) {
            struct hm_host_state state = state_of(host, 1, sizeof bytes, bytes);
            add_host(consumer, world->net.now, &state.host);
            assert_int_equal(hm_reconcile_offer(&consumer->reconcile, world->net.now, &state),
                             HM_OK);
            find_row(&consumer->table, &state.host)->host.committed = true;
        }
    }
}

struct cost {
    uint64_t bytes;
    uint64_t lookups;
};

/* Returns the cost of spreading one uncommitted config beside so many committed configs. */
static struct cost measure_change(size_t committed_count)
{
    struct world *world = found(7, 0, 2);
    admit_all(world);
    add_committed_hosts(world, committed_count);
    run(world, 3000);
    assert_int_equal(world->peer_bytes, 0);
    HM_EACH(world->consumers, CONSUMERS, consumer) {
        assert_true(hm_reconcile_deadline(&consumer->reconcile) == HM_NEVER);
        consumer->table.lookups = 0;
    }
    publish(world, CONSUMERS, 100);
    run(world, 5000);
    expect_same(world);
    struct cost cost = {world->peer_bytes,
                        HM_SUM(world->consumers, CONSUMERS, one, one->table.lookups)};
    end(world);
    return cost;
}

TEST(test_committed_configs_cost_nothing)
{
    struct cost small = measure_change(20);
    struct cost large = measure_change(200);
    assert_in_range(large.bytes, 1, small.bytes * 5 / 4);
    assert_in_range(large.lookups, 1, small.lookups * 5 / 4);
}

/* A recovery of the control plane can lose a commit that only some consumers have received. */
TEST(test_a_config_whose_commit_was_lost_spreads_again)
{
    struct world *world = found(8, 0, 2);
    uint8_t bytes[100];
    struct consumer *holder = &world->consumers[0];
    struct hm_host_state state = state_of(CONSUMERS, 1, sizeof bytes, bytes);
    admit_all(world);
    assert_int_equal(hm_reconcile_offer(&holder->reconcile, world->net.now, &state), HM_OK);
    find_row(&holder->table, &state.host)->host.committed = true;
    run(world, 3000);
    assert_int_equal(served(&world->consumers[1], CONSUMERS), 0);
    find_row(&holder->table, &state.host)->host.committed = false;
    hm_reconcile_reload(&holder->reconcile, world->net.now);
    world->hosts[CONSUMERS].seq = 1;
    run(world, 5000);
    expect_same(world);
    end(world);
}

/* State that exceeds one message is sent in pieces of about 256 KiB. */
TEST(test_newcomer_gets_all_in_pieces)
{
    struct world *world = found(2, 0, 2);
    admit_all(world);
    world->consumers[3].dead = true;
    for (size_t host = CONSUMERS; host < NODES; host++) {
        publish(world, host, 40000);
    }
    run(world, 5000);
    expect_same(world);
    world->consumers[3].dead = false;
    run(world, 3000);
    expect_same(world);
    assert_true(world->largest > 200000);
    assert_true(world->largest < (256u << 10) + 4096);
    end(world);
}

TEST(test_failed_consumers_are_skipped)
{
    struct world *world = found(3, 0, 2);
    admit_all(world);
    for (size_t i = 0; i < CONSUMERS; i += 2) {
        world->consumers[i].dead = true;
    }
    for (size_t host = CONSUMERS; host < NODES; host++) {
        publish(world, host, 100);
    }
    run(world, 10000);
    expect_same(world);
    end(world);
}

TEST(test_hosts_are_spread_evenly)
{
    struct world *world = found(4, 0, 2);
    admit_all(world);
    for (size_t host = CONSUMERS; host < NODES; host++) {
        publish(world, host, 100);
    }
    run(world, 200);
    for (size_t i = 0; i < CONSUMERS; i++) { /* 5 on average */
        assert_in_range(world->sent[i], 1, 12);
    }
    end(world);
}

TEST(test_early_push_is_held)
{
    struct world *world = found(5, 0, 2);
    size_t host = CONSUMERS;
    publish(world, host, 100);
    run(world, 5000);
    for (size_t i = 0; i < CONSUMERS; i++) {
        assert_int_equal(served(&world->consumers[i], host), 0);
    }
    world->hosts[host].push.version = (struct hm_version){0}; /* it pushes no more */
    run(world, 100);
    size_t held = 0;
    for (size_t i = 0; i < CONSUMERS; i++) {
        held += world->consumers[i].reconcile.held_count;
        admit(world, i, host);
    }
    assert_true(held >= 2);
    run(world, 5000);
    expect_same(world);

    world->hosts[host].seq = 0; /* pushed too long before the join, so it expires */
    publish(world, host + 1, 100);
    run(world, 100);
    world->hosts[host + 1].push.version = (struct hm_version){0};
    run(world, HOLD_MS + 2000);
    for (size_t i = 0; i < CONSUMERS; i++) {
        assert_int_equal(world->consumers[i].reconcile.held_count, 0);
        admit(world, i, host + 1);
        assert_int_equal(served(&world->consumers[i], host + 1), 0);
    }
    end(world);
}

TEST(test_removed_host_is_forgotten_everywhere)
{
    struct world *world = found(6, 0, 2);
    admit_all(world);
    publish(world, CONSUMERS, 100);
    publish(world, CONSUMERS + 1, 100);
    run(world, 5000);
    struct hm_id id = net_peer(CONSUMERS).id;
    for (size_t i = 0; i < CONSUMERS; i++) { /* consumers learn of the removal one by one */
        remove_host(&world->consumers[i], &id);
        run(world, 300);
    }
    run(world, HOLD_MS + 2000);
    for (size_t i = 0; i < CONSUMERS; i++) {
        assert_int_equal(seq_of(&world->consumers[i], &id), 0);
        assert_int_equal(world->consumers[i].reconcile.tracked_count, 1);
        assert_int_equal(world->consumers[i].reconcile.held_count, 0);
    }
    end(world);
}

/* Delivers a new config that is large enough to suggest further configs. Returns true if the
 * consumer responds with a summary. */
static bool queries_for_more(struct consumer *consumer, hm_ms now, size_t sender)
{
    static uint8_t bytes[200000];
    struct hm_peer peer = net_peer(sender);
    struct hm_id host = net_peer(20).id;
    struct hm_host_state state = state_of(20, seq_of(consumer, &host) + 1, sizeof bytes, bytes);
    struct hm_message deltas = HM_MSG(reconcile_deltas, .deltas = &state, .deltas_count = 1);
    struct hm_effect effect;
    while (hm_outbox_pop(&consumer->reconcile.outbox, &effect)) {
    }
    add_host(consumer, now, &host);
    assert_int_equal(hm_reconcile_input(&consumer->reconcile, now, &peer, &deltas), HM_OK);
    return hm_outbox_pop(&consumer->reconcile.outbox, &effect);
}

TEST(test_one_peer_is_queried_at_a_time)
{
    struct consumer consumer = {0};
    struct hm_peer first = net_peer(1);
    open_consumer(&consumer, 1);
    assert_true(queries_for_more(&consumer, 1, 1));
    assert_false(queries_for_more(&consumer, 1, 2));
    assert_false(queries_for_more(&consumer, 1, 1));
    assert_int_equal(
        hm_reconcile_input(&consumer.reconcile, 1, &first, &HM_MSG(reconcile_versions)), HM_OK);
    assert_true(queries_for_more(&consumer, 1, 2));
    hm_reconcile_tick(&consumer.reconcile, 2000); /* the second peer has not responded */
    assert_true(queries_for_more(&consumer, 2000, 3));
    close_consumer(&consumer);
}

TEST(test_invalid_offers_are_rejected_and_held_pushes_are_bounded)
{
    struct consumer consumer = {0};
    struct hm_reconcile *reconcile = &consumer.reconcile;
    struct hm_peer peer = net_peer(1);
    struct hm_effect effect;
    uint8_t bytes[64];
    open_consumer(&consumer, 1);
    struct hm_host_state state_1 = state_of(20, 1, sizeof bytes, bytes);
    struct hm_host_state empty = {state_1.host, {1, 1}, {NULL, 0}};
    struct hm_host_state huge = {state_1.host, {1, 9}, {bytes, (1u << 20) + 1}};
    add_host(&consumer, 1, &state_1.host);
    assert_int_equal(hm_reconcile_offer(reconcile, 1, &empty), HM_BAD_ARGUMENT);
    assert_int_equal(hm_reconcile_offer(reconcile, 1, &huge), HM_TOO_LARGE);
    assert_int_equal(hm_reconcile_offer(reconcile, 1, &state_1), HM_OK);
    assert_int_equal(hm_reconcile_offer(reconcile, 1, &state_1), HM_STALE);
    assert_int_equal(seq_of(&consumer, &state_1.host), 1);
    for (size_t host = 100; host < 100 + 2 * HELD_MAX; host++) { /* unknown hosts */
        struct hm_host_state other = state_of(host, 1, sizeof bytes, bytes);
        bool fits = host < 100 + HELD_MAX;
        assert_int_equal(hm_reconcile_offer(reconcile, 1, &other), fits ? HM_NOT_READY : HM_FULL);
    }
    assert_int_equal(reconcile->held_count, HELD_MAX);
    struct hm_host_state strangers[3] = {0};
    struct hm_message message = {.kind = HM_MSG_reconcile_versions};
    message.reconcile_versions.versions = strangers;
    message.reconcile_versions.versions_count = 3;
    assert_int_equal(hm_reconcile_input(reconcile, 1, &peer, &message), HM_OK);
    assert_int_equal(consumer.table.count, 1);
    message = (struct hm_message){.kind = HM_MSG_ping};
    assert_int_equal(hm_reconcile_input(reconcile, 1, &peer, &message), HM_BAD_ARGUMENT);
    struct hm_id late = net_peer(100).id; /* joins after the hold time, but before a tick */
    add_host(&consumer, 1 + HOLD_MS, &late);
    assert_int_equal(seq_of(&consumer, &late), 0);
    remove_host(&consumer, &late);
    hm_reconcile_tick(reconcile, 1 + HOLD_MS);
    assert_int_equal(reconcile->held_count, 0);
    assert_int_equal(reconcile->held_bytes, 0);
    assert_int_equal(consumer.table.count, 1);
    while (hm_outbox_pop(&reconcile->outbox, &effect)) {
    }
    close_consumer(&consumer);
}

/* Tests a node with two roles, a host that is itself a consumer, and a consumer that pulls. */
TEST(test_pushes_reach_every_consumer_role)
{
    struct hm_pusher push;
    struct hm_effect effect;
    uint8_t bytes[64];
    struct hm_peer peers[] = {net_peer(1), net_peer(2), net_peer(20)};
    struct hm_host_state own = state_of(20, 1, sizeof bytes, bytes);
    hm_push_init(&push, &(struct hm_push_config){.self = own.host, .fanout = 1}, 1);
    hm_push_pulled(&push, 1, &peers[0], (struct hm_version){0, 0});
    assert_false(hm_outbox_pop(&push.outbox, &effect)); /* nothing published yet */
    hm_push_set_consumers(&push, 1, 0, peers, 3);
    hm_push_set_consumers(&push, 1, 1, peers, 3);
    assert_int_equal(hm_push_publish(&push, 1, &own), HM_OK);
    size_t to_self = 0;
    size_t to_others = 0;
    while (hm_outbox_pop(&push.outbox, &effect)) {
        to_self += hm_id_equal(&effect.peer.id, &own.host);
        to_others += !hm_id_equal(&effect.peer.id, &own.host);
    }
    assert_int_equal(to_self, 1);
    assert_int_equal(to_others, 1);
    struct hm_message message = {.kind = HM_MSG_pushed};
    message.pushed.host = own.host;
    message.pushed.version = own.version;
    struct hm_peer unknown_peer = net_peer(9);
    assert_int_equal(hm_push_input(&push, 2, &unknown_peer, &message), HM_STALE);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(hm_push_input(&push, 2, &peers[i], &message), HM_OK);
    }
    assert_false(hm_outbox_pop(&push.outbox, &effect));
    assert_true(hm_push_deadline(&push) == HM_NEVER);
    hm_push_pulled(&push, 3, &unknown_peer, (struct hm_version){0, 0});
    assert_true(hm_outbox_pop(&push.outbox, &effect));
    assert_int_equal(effect.message.data[0], HM_MSG_push);
    assert_true(hm_id_equal(&effect.peer.id, &unknown_peer.id));
    hm_push_fini(&push);
}

TEST(test_the_first_retry_of_a_push_waits_at_least_300_ms)
{
    static const uint32_t delays_ms[][2] = {{0, 300}, {200, 300}, {3000, 3000}};
    uint8_t bytes[64];
    struct hm_peer consumer = net_peer(1);
    struct hm_host_state own = state_of(20, 1, sizeof bytes, bytes);
    for (size_t i = 0; i < HM_COUNT(delays_ms); i++) {
        struct hm_pusher push;
        uint32_t expected_ms = delays_ms[i][1];
        hm_push_init(&push, &(struct hm_push_config){.self = own.host, .retry_ms = delays_ms[i][0]},
                     1);
        hm_push_set_consumers(&push, 0, 0, &consumer, 1);
        assert_int_equal(hm_push_publish(&push, 0, &own), HM_OK);
        assert_in_range(hm_push_deadline(&push), expected_ms, expected_ms + expected_ms / 8);
        hm_push_fini(&push);
    }
}

/* A restarted consumer has forgotten what it acknowledged. If it lacks anything, the host pushes
 * until the consumer acknowledges again. */
TEST(test_a_requester_receives_what_it_lacks)
{
    struct hm_pusher push;
    struct hm_effect effect;
    uint8_t bytes[64];
    struct hm_peer consumer = net_peer(1);
    struct hm_host_state own = state_of(20, 2, sizeof bytes, bytes);
    struct hm_message has = {.kind = HM_MSG_pushed, .pushed = {own.host, own.version}};
    hm_push_init(&push, &(struct hm_push_config){.self = own.host, .fanout = 1}, 1);
    hm_push_set_consumers(&push, 1, 0, &consumer, 1);
    assert_int_equal(hm_push_publish(&push, 1, &own), HM_OK);
    assert_int_equal(hm_push_input(&push, 2, &consumer, &has), HM_OK);
    while (hm_outbox_pop(&push.outbox, &effect)) {
    }
    hm_push_pulled(&push, 3, &consumer, own.version);
    assert_false(hm_outbox_pop(&push.outbox, &effect));
    hm_push_pulled(&push, 3, &consumer, (struct hm_version){own.version.boot, 1});
    for (hm_ms now = 3; now < 1000; now = hm_push_deadline(&push)) {
        hm_push_tick(&push, now);
        assert_true(hm_outbox_pop(&push.outbox, &effect));
        assert_int_equal(effect.message.data[0], HM_MSG_push);
        assert_false(hm_outbox_pop(&push.outbox, &effect));
    }
    assert_int_equal(hm_push_input(&push, 1000, &consumer, &has), HM_OK);
    assert_true(hm_push_deadline(&push) == HM_NEVER);
    hm_push_fini(&push);
}
