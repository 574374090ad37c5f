/* Tests lite clients together with their lease holders and the state machine, in virtual time, over
 * a network that drops and duplicates messages. Pushes reach all lease holders after a delay, which
 * models reconciliation. Each lease holder receives events in order. */
#include "core/log/replica.h"
#include "core/programs/lite/lease.h"
#include "core/push/lite_leases.h"
#include "core/service/host_config.h"
#include "core/state/state.h"
#include "tests/authorized_joins.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#include <stdio.h>

#define HOLDERS     5u
#define LITES       12u
#define NODES       (HOLDERS + LITES) /* lease holders first */
#define INTERVAL_MS 1000u
#define LEASE_MS    (3 * INTERVAL_MS)
#define CALM_MS     8000u /* time to return to the best lease holder and expire old leases */
#define REQUESTS    4096u

struct holder {
    struct hm_lite_leases engine;
    uint64_t index; /* index of the last event that it has seen */
    bool dead;
    bool served[LITES];
    bool recorded[LITES];
    struct hm_version seen[LITES];
};

struct lite {
    struct lite_lease lease;
    bool dead;
    bool withdrawn;
    bool settled; /* was served by all lease holders at some point */
};

/* A request in flight to the log or, once applied, its reply in flight. */
struct request {
    hm_ms at;
    size_t holder;
    struct hm_buf body;
    bool applied;
    struct hm_outcome outcome;
};

struct world {
    struct net net;
    struct hm_state *state;
    struct hm_replica replica; /* wraps `state`, as a log does */
    struct holder holders[HOLDERS];
    struct lite lites[LITES];
    struct hm_host_state best[LITES]; /* the highest pushed version; config may be empty */
    bool best_ended[LITES];
    struct hm_buf config;
    struct request requests[REQUESTS];
    size_t request_count;
    bool quorum;
    uint64_t seq;
    size_t outages; /* checks at which a settled, running client was not served */
};

static size_t lite_of(const struct hm_id *id)
{
    size_t node = net_node(id);
    assert_in_range(node, HOLDERS, NODES - 1);
    return node - HOLDERS;
}

/* ---- the log ---- */

static struct hm_outcome apply(struct world *world, size_t holder, struct hm_bytes request)
{
    struct hm_outcome outcome;
    struct hm_log_request entry = {.session = net_peer(holder).id,
                                   .seq = ++world->seq,
                                   .time_ms = world->net.now,
                                   .request = request};
    apply_with_authorized_joins(&world->replica, &entry, &outcome);
    return outcome;
}

static void apply_message(struct world *world, size_t holder, const struct hm_message *message)
{
    struct hm_buf body = {0};
    hm_message_encode(&body, message);
    assert_int_equal(apply(world, holder, hm_buf_view(&body)).status, HM_OK);
    hm_buf_fini(&body);
}

static struct hm_member member_of(size_t holder)
{
    struct hm_member member = {.id = net_peer(holder).id,
                               .addr = net_peer(holder).addr,
                               .boot = 1,
                               .feeds = 3,
                               .feature = HM_FEATURE_LEVEL};
    char name[16];
    snprintf(name, sizeof name, "k%zu", holder);
    member.name = hm_name_of(name);
    return member;
}

static void refresh_candidates(struct world *world, struct holder *holder)
{
    struct hm_peer peers[HOLDERS];
    size_t count = 0;
    const struct hm_members *members = &hm_state_view(world->state)->members;
    for (size_t i = 0; i < members->count; i++) {
        peers[count++] = (struct hm_peer){members->items[i]->id, members->items[i]->addr};
    }
    hm_lite_leases_set_candidates(&holder->engine, world->net.now, peers, count);
}

static void see_event(struct world *world, struct holder *holder, const struct hm_event *event)
{
    struct hm_arena arena = {0};
    struct hm_message body;
    assert_int_equal(hm_message_decode_first(event->body, &arena, &body), HM_OK);
    if (body.kind == HM_MSG_lite_kept) {
        size_t lite = lite_of(&body.lite_kept.lite.id);
        const struct hm_version *version = &body.lite_kept.state.version;
        holder->recorded[lite] = true;
        if (hm_version_is_newer(version, &holder->seen[lite])) {
            holder->seen[lite] = *version;
            holder->served[lite] = true;
        }
        hm_lite_leases_recorded(&holder->engine, world->net.now, &body.lite_kept.lite, version);
    } else if (body.kind == HM_MSG_lite_gone) {
        size_t lite = lite_of(&body.lite_gone.id);
        holder->recorded[lite] = holder->served[lite] = false;
        holder->seen[lite] = (struct hm_version){0, 0};
        hm_lite_leases_gone(&holder->engine, world->net.now, &body.lite_gone.id,
                            !body.lite_gone.expired);
    } else if (body.kind == HM_MSG_member_joined || body.kind == HM_MSG_member_failed) {
        refresh_candidates(world, holder);
    }
    hm_arena_fini(&arena);
}

static void see_events(struct world *world, struct holder *holder)
{
    uint64_t newest = hm_state_view(world->state)->index;
    while (holder->index < newest && hm_random_chance(&world->net.random, 700)) {
        see_event(world, holder, hm_state_event(world->state, ++holder->index));
    }
}

static void answer(struct world *world, const struct request *request)
{
    struct hm_arena arena = {0};
    struct hm_message body;
    struct holder *holder = &world->holders[request->holder];
    assert_int_equal(hm_message_decode_first(hm_buf_view(&request->body), &arena, &body), HM_OK);
    bool keep = body.kind == HM_MSG_request_keep;
    if (!holder->dead) {
        hm_lite_leases_submitted(
            &holder->engine, world->net.now,
            keep ? &body.request_keep.lite.id : &body.request_lapse.id,
            keep ? &body.request_keep.state.version : &body.request_lapse.version,
            request->outcome.status, hm_bytes_of_text(request->outcome.reason));
    }
    hm_arena_fini(&arena);
}

/* Removed hosts are excluded from reconciliation, because their versions may restart from zero. */
static void forget_if_gone(struct world *world, const struct hm_outcome *outcome)
{
    struct hm_arena arena = {0};
    struct hm_message body;
    uint64_t newest = hm_state_view(world->state)->index;
    for (uint64_t i = newest - outcome->events + 1; i <= newest; i++) {
        if (hm_message_decode_only(hm_state_event(world->state, i)->body, HM_MSG_lite_gone, &arena,
                                   &body) == HM_OK) {
            world->best[lite_of(&body.lite_gone.id)].version = (struct hm_version){0, 0};
        }
    }
    hm_arena_fini(&arena);
}

static void run_log(struct world *world)
{
    for (size_t i = 0; i < world->request_count; i++) {
        struct request *request = &world->requests[i];
        if (world->net.now < request->at || (!request->applied && !world->quorum)) {
            continue;
        }
        if (!request->applied) {
            request->applied = true;
            request->outcome = apply(world, request->holder, hm_buf_view(&request->body));
            forget_if_gone(world, &request->outcome);
            request->at = world->net.now + 1 + hm_random_below(&world->net.random, 20);
            continue;
        }
        struct request done = *request;
        memmove(request, request + 1, (world->request_count - i - 1) * sizeof *request);
        world->request_count--;
        i--;
        answer(world, &done);
        hm_buf_fini(&done.body);
    }
}

/* ---- lease holders ---- */

static void take_effect(struct world *world, size_t number, const struct hm_effect *effect)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    struct hm_id id = effect->peer.id;
    if (effect->kind == HM_EFFECT_SEND) {
        net_send(&world->net, number, (size_t)effect->peer.addr.port - 1, effect->message);
    } else if (effect->kind == HM_EFFECT_NOTIFY && effect->notice == HM_LITE_LEASES_ADOPT) {
        struct holder *holder = &world->holders[number];
        struct hm_host_state state = {.host = id};
        /* Fails if the host is gone. */
        (void)hm_view_host(hm_state_view(world->state), &id, &arena, &state);
        struct hm_version committed = state.version;
        if (hm_version_is_newer(&holder->seen[lite_of(&id)], &state.version)) {
            state.version = holder->seen[lite_of(&id)];
        }
        hm_lite_leases_adopt(&holder->engine, world->net.now, &state, &committed);
    } else if (effect->kind == HM_EFFECT_APPLY) {
        assert_int_equal(hm_message_decode_first(effect->message, &arena, &message), HM_OK);
        if (message.kind == HM_MSG_push) {
            size_t lite = lite_of(&id);
            struct hm_message config;
            assert_int_equal(hm_message_decode_only(message.push.state.config, HM_MSG_host_config,
                                                    &arena, &config),
                             HM_OK);
            if (hm_version_is_newer(&message.push.state.version, &world->best[lite].version)) {
                world->best[lite] =
                    (struct hm_host_state){.host = id, .version = message.push.state.version};
                world->best_ended[lite] = config.host_config.addresses_count == 0;
                assert_int_equal(world->best_ended[lite], message.push.state.version.seq & 1);
            }
        } else {
            assert_true(world->request_count < REQUESTS);
            struct request *request = &world->requests[world->request_count++];
            *request =
                (struct request){.at = world->net.now + 1 + hm_random_below(&world->net.random, 30),
                                 .holder = number};
            hm_buf_append(&request->body, effect->message.data, effect->message.size);
        }
    }
    hm_arena_fini(&arena);
}

static void drain(struct world *world, size_t number)
{
    struct hm_effect effect;
    while (hm_outbox_pop(&world->holders[number].engine.outbox, &effect)) {
        struct hm_effect copy = effect;
        copy.message = hm_bytes_copy(effect.message);
        take_effect(world, number, &copy);
        hm_bytes_free(copy.message);
    }
}

static void see_pushes(struct world *world, struct holder *holder)
{
    for (size_t i = 0; i < LITES; i++) {
        if (holder->recorded[i] && hm_version_is_newer(&world->best[i].version, &holder->seen[i]) &&
            hm_random_chance(&world->net.random, 100)) {
            holder->seen[i] = world->best[i].version;
            holder->served[i] = !world->best_ended[i];
            hm_lite_leases_pushed(&holder->engine, world->net.now, &world->best[i]);
        }
    }
}

/* The newest version that this lease holder's node has as a consumer. */
static struct hm_version version_seen(void *context, const struct hm_id *id)
{
    return ((const struct holder *)context)->seen[lite_of(id)];
}

static void start_holder(struct world *world, size_t number)
{
    struct holder *holder = &world->holders[number];
    struct hm_id id = net_peer(number).id;
    *holder = (struct holder){0};
    hm_lite_leases_init(&holder->engine, &id, hm_random_u64(&world->net.random), version_seen,
                        holder);
    hm_lite_leases_set_cluster(&holder->engine, 7);
    refresh_candidates(world, holder);
}

static void kill_holder(struct world *world, size_t number)
{
    world->holders[number].dead = true;
    hm_lite_leases_fini(&world->holders[number].engine);
}

/* ---- lite hosts ---- */

static void start_lite(struct world *world, size_t number, uint64_t boot)
{
    struct lite *lite = &world->lites[number];
    char name[16];
    snprintf(name, sizeof name, "lite-%zu", number);
    *lite = (struct lite){.lease = {.id = net_peer(HOLDERS + number).id,
                                    .name = hm_name_of(name),
                                    .version = {boot, 2},
                                    .config = hm_buf_view(&world->config),
                                    .interval_ms = INTERVAL_MS}};
    struct hm_addr joins[] = {net_peer(number % HOLDERS).addr,
                              net_peer((number + 1) % HOLDERS).addr};
    lite_lease_set_joins(&lite->lease, joins, 2);
    lite_lease_start(&lite->lease, world->net.now);
}

static void tick_lite(struct world *world, size_t number)
{
    struct lite *lite = &world->lites[number];
    struct hm_buf payload = {0};
    enum lite_lease_event news;
    if (lite_lease_tick(&lite->lease, world->net.now, &payload, &news)) {
        size_t to = (size_t)lite->lease.current.port - 1;
        assert_true(payload.size <= HM_WIRE_DATAGRAM_BYTES_MAX);
        assert_in_range(to, 0, HOLDERS - 1);
        net_send(&world->net, HOLDERS + number, to,
                 (struct hm_bytes){payload.data + 17, payload.size - 17});
    }
    lite->withdrawn = lite->withdrawn || news == LITE_ABANDONED;
    hm_buf_fini(&payload);
}

static void lite_receives(struct world *world, size_t number, const struct hm_message *message)
{
    struct hm_buf payload = {0};
    hm_buf_append(&payload, (const uint8_t[17]){0}, 17);
    hm_message_encode(&payload, message);
    enum lite_lease_event news =
        lite_lease_receive(&world->lites[number].lease, world->net.now, hm_buf_view(&payload));
    assert_true(news != LITE_REFUSED);
    world->lites[number].withdrawn |= news == LITE_WITHDRAWN;
    hm_buf_fini(&payload);
}

/* ---- time ---- */

static void observe_lite_hosts(struct world *world)
{
    for (size_t i = 0; i < LITES; i++) {
        struct lite *lite = &world->lites[i];
        bool all = true;
        for (size_t j = 0; j < HOLDERS; j++) {
            all = all && (world->holders[j].dead || world->holders[j].served[i]);
        }
        if (lite->dead || lite->withdrawn || lite->lease.withdrawing) {
            lite->settled = false;
        } else if (all) {
            lite->settled = true;
        } else {
            world->outages += lite->settled;
        }
    }
}

static void step(struct world *world)
{
    struct hm_message message;
    size_t from;
    size_t to;
    world->net.now++;
    while (net_take(&world->net, &from, &to, &message)) {
        if (to >= HOLDERS && !world->lites[to - HOLDERS].dead) {
            lite_receives(world, to - HOLDERS, &message);
        } else if (to < HOLDERS && !world->holders[to].dead) {
            struct hm_peer peer = net_peer(from);
            (void)hm_lite_leases_input(&world->holders[to].engine, world->net.now, &peer, &message,
                                       NULL);
        } else if (to < HOLDERS && !world->lites[from - HOLDERS].dead) {
            lite_lease_unreachable(&world->lites[from - HOLDERS].lease, world->net.now);
        }
    }
    for (size_t i = 0; i < LITES; i++) {
        if (!world->lites[i].dead && !world->lites[i].withdrawn) {
            tick_lite(world, i);
        }
    }
    run_log(world);
    for (size_t i = 0; i < HOLDERS; i++) {
        struct holder *holder = &world->holders[i];
        if (!holder->dead) {
            see_events(world, holder);
            see_pushes(world, holder);
            hm_lite_leases_tick(&holder->engine, world->net.now);
            drain(world, i);
        }
    }
    observe_lite_hosts(world);
}

static void run_for(struct world *world, hm_ms duration)
{
    for (hm_ms end = world->net.now + duration; world->net.now < end;) {
        step(world);
    }
}

static struct world *found(uint64_t seed, uint32_t loss_permille)
{
    struct world *world = hm_alloc(1, sizeof *world);
    static struct hm_service web;
    web = (struct hm_service){.name = hm_name_of("web"), .port = 80, .weight = 100};
    hm_random_init(&world->net.random, seed);
    world->net.now = 1000;
    world->net.loss_permille = loss_permille;
    world->net.duplicate_permille = 50;
    world->net.delay_max_ms = 20;
    world->quorum = true;
    world->state = hm_state_new();
    hm_replica_init(&world->replica, &hm_state_machine, world->state);
    hm_message_encode(&world->config,
                      &(struct hm_message){.kind = HM_MSG_host_config,
                                           .host_config = {.services = &web, .services_count = 1}});
    apply_message(
        world, 0,
        &(struct hm_message){.kind = HM_MSG_request_bootstrap,
                             .request_bootstrap = {.cluster = 7, .first_member = member_of(0)}});
    for (size_t i = 1; i < HOLDERS; i++) {
        apply_message(world, i,
                      &(struct hm_message){.kind = HM_MSG_request_join,
                                           .request_join = {.member = member_of(i)}});
    }
    for (size_t i = 0; i < HOLDERS; i++) {
        start_holder(world, i);
    }
    for (size_t i = 0; i < LITES; i++) {
        start_lite(world, i, 1);
    }
    return world;
}

static void finish(struct world *world)
{
    for (size_t i = 0; i < HOLDERS; i++) {
        if (!world->holders[i].dead) {
            hm_lite_leases_fini(&world->holders[i].engine);
        }
    }
    for (size_t i = 0; i < world->request_count; i++) {
        hm_buf_fini(&world->requests[i].body);
    }
    hm_replica_fini(&world->replica);
    hm_state_free(world->state);
    hm_buf_fini(&world->config);
    net_fini(&world->net);
    hm_free(world);
}

/* Drops the requests that were in flight when their lease holder died. */
static void drop_requests(struct world *world, size_t holder)
{
    for (size_t i = world->request_count; i-- > 0;) {
        if (world->requests[i].holder == holder) {
            hm_buf_fini(&world->requests[i].body);
            world->requests[i] = world->requests[--world->request_count];
        }
    }
}

static void fail_holder(struct world *world, size_t number)
{
    struct hm_node_ref gone = {.id = net_peer(number).id};
    apply_message(world, (number + 1) % HOLDERS,
                  &(struct hm_message){.kind = HM_MSG_request_fail,
                                       .request_fail = {.nodes = &gone, .nodes_count = 1}});
}

static const struct hm_lease *lease_of(const struct world *world, size_t lite, size_t *holder)
{
    const struct hm_lease *found = NULL;
    for (size_t i = 0; i < HOLDERS; i++) {
        const struct hm_lite_leases *engine = &world->holders[i].engine;
        for (size_t j = 0; j < engine->count && !world->holders[i].dead; j++) {
            if (engine->entries[j].lease && lite_of(&engine->entries[j].id) == lite) {
                assert_null(found); /* at most one lease holder */
                found = engine->entries[j].lease;
                *holder = i;
            }
        }
    }
    return found;
}

/* Asserts that exactly the running lite clients are in the log, have a running lease holder, and
 * are served by all nodes. */
static void assert_calm(const struct world *world)
{
    for (size_t i = 0; i < LITES; i++) {
        const struct lite *lite = &world->lites[i];
        bool alive = !lite->dead && !lite->withdrawn;
        struct hm_lite record;
        size_t holder = 0;
        bool recorded = hm_view_lite(hm_state_view(world->state), &lite->lease.name, &record);
        const struct hm_lease *lease = lease_of(world, i, &holder);
        assert_int_equal(recorded, alive);
        assert_int_equal(lease != NULL, alive);
        for (size_t j = 0; j < HOLDERS; j++) {
            assert_true(world->holders[j].dead || world->holders[j].served[i] == alive);
        }
        if (alive) { /* the client's view may lag while replies are lost */
            struct hm_id id = net_peer(holder).id;
            assert_true(hm_id_equal(&record.lease_holder, &id));
            assert_true(world->net.loss_permille || (lite->lease.is_held && lite->lease.committed));
        }
    }
}

/* ---- what is expected ---- */

TEST(test_all_clients_get_leases_and_leave)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct world *world = found(seed, 0);
        run_for(world, 4000);
        assert_calm(world);
        (void)lite_lease_withdraw(&world->lites[0].lease, world->net.now);
        run_for(world, 500);
        assert_true(world->lites[0].withdrawn);
        assert_calm(world);
        world->lites[1].dead = true;
        run_for(world, LEASE_MS - 1500);
        assert_true(world->holders[0].served[1]); /* not before the lease is over */
        run_for(world, 2500);
        assert_calm(world);
        start_lite(world, 1, 2); /* returns after a restart */
        start_lite(world, 0, 1); /* or restarts with a stopped clock */
        run_for(world, 3000);
        assert_calm(world);
        assert_int_equal(world->outages, 0);
        finish(world);
    }
}

TEST(test_a_lost_lease_holder_causes_no_outage)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *world = found(seed, (uint32_t)(seed % 3) * 30);
        uint32_t loss = world->net.loss_permille;
        run_for(world, 6000);
        world->net.loss_permille = 0;
        run_for(world, CALM_MS);
        assert_calm(world);
        world->net.loss_permille = loss;
        size_t lost = seed % HOLDERS;
        kill_holder(world, lost);
        world->lites[seed % LITES].dead = true; /* possibly a client of the lost lease holder */
        run_for(world, 300);
        fail_holder(world, lost);
        run_for(world, 3 * LEASE_MS);
        world->net.loss_permille = 0;
        run_for(world, CALM_MS);
        assert_calm(world);
        assert_int_equal(world->outages, 0);
        finish(world);
    }
}

/* A lease holder that resumes after a pause ends leases that other lease holders now hold. A poke
 * repairs this within one round trip. */
TEST(test_a_resumed_lease_holder_causes_no_lasting_loss)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *world = found(seed, 0);
        run_for(world, 5000);
        size_t paused = seed % HOLDERS;
        struct holder saved_holder = world->holders[paused];
        world->holders[paused].dead = true; /* paused: neither receives nor sends */
        run_for(world, 4 * LEASE_MS);
        world->holders[paused] = saved_holder; /* resumes with leases that have expired */
        size_t before = world->outages;
        run_for(world, 4000);
        assert_calm(world);
        assert_in_range(world->outages - before, 0, 800 * LITES);
        finish(world);
    }
}

TEST(test_leases_end_and_return_without_a_quorum)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *world = found(seed, 50);
        run_for(world, 6000);
        world->net.loss_permille = 0;
        run_for(world, CALM_MS);
        assert_calm(world);
        world->net.loss_permille = 50;
        world->quorum = false;
        world->lites[3].dead = true;
        run_for(world, LEASE_MS + 3000);
        for (size_t i = 0; i < HOLDERS; i++) {
            for (size_t j = 0; j < LITES; j++) {
                assert_int_equal(world->holders[i].served[j], j != 3);
            }
        }
        if (seed % 2) {
            start_lite(world, 3, 1);
            run_for(world, 4000);
            for (size_t i = 0; i < HOLDERS; i++) {
                assert_true(world->holders[i].served[3]);
            }
        }
        world->quorum = true;
        /* The reporting lease holder dies before its report is committed, so the next lease holder
         * repeats the report. */
        if (seed % 2 == 0) {
            size_t holder = HOLDERS;
            assert_non_null(lease_of(world, 3, &holder));
            kill_holder(world, holder);
            drop_requests(world, holder);
            fail_holder(world, holder);
        }
        world->net.loss_permille = 0;
        run_for(world, CALM_MS);
        assert_calm(world);
        finish(world);
    }
}

/* Without a quorum there is no global count, so each lease holder counts its own clients. A single
 * failed client is removed soon, but a mass failure is held for the duration of the removal
 * brake. */
TEST(test_many_leases_are_held_without_a_quorum)
{
    struct world *world = found(1, 0);
    run_for(world, 6000);
    run_for(world, CALM_MS);
    assert_calm(world);
    world->quorum = false;
    for (size_t i = 0; i < LITES; i++) {
        world->lites[i].dead = true;
    }
    run_for(world, LEASE_MS + 5000);
    size_t held = 0;
    size_t checked = 0;
    for (size_t i = 0; i < LITES; i++) {
        size_t holder = HOLDERS;
        (void)lease_of(world, i, &holder);
        checked += world->holders[holder].engine.lease_count >= 3;
        held += world->holders[holder].engine.lease_count >= 3 && world->holders[0].served[i];
    }
    assert_true(checked > 0);
    assert_int_equal(held, checked);
    run_for(world, 30000);
    for (size_t i = 0; i < LITES; i++) {
        assert_false(world->holders[0].served[i]);
    }
    finish(world);
}

/* Injects random faults. Once they stop, the system must converge to the correct state. */
TEST(test_leases_converge_after_random_faults)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct world *world = found(seed, 100);
        struct hm_random *random = &world->net.random;
        size_t lost = HOLDERS;
        for (int round = 0; round < 12; round++) {
            size_t lite = (size_t)hm_random_below(random, LITES);
            world->quorum = hm_random_chance(random, 700);
            if (hm_random_chance(random, 400)) {
                world->lites[lite].dead = !world->lites[lite].dead;
                if (!world->lites[lite].dead) {
                    start_lite(world, lite, 2 + (uint64_t)round);
                }
            } else if (hm_random_chance(random, 300) && !world->lites[lite].dead) {
                (void)lite_lease_withdraw(&world->lites[lite].lease, world->net.now);
            }
            if (lost == HOLDERS && hm_random_chance(random, 500)) {
                lost = (size_t)hm_random_below(random, HOLDERS);
                kill_holder(world, lost);
                fail_holder(world, lost);
            } else if (lost < HOLDERS && hm_random_chance(random, 500)) {
                apply_message(world, lost,
                              &(struct hm_message){.kind = HM_MSG_request_join,
                                                   .request_join = {.member = member_of(lost)}});
                start_holder(world, lost);
                lost = HOLDERS;
            }
            run_for(world, 500 + hm_random_below(random, 3000));
        }
        world->quorum = true;
        world->net.loss_permille = 0;
        run_for(world, 6 * LEASE_MS);
        assert_calm(world);
        finish(world);
    }
}

/* Drains the lease holder's outbox. Returns the number of pushes, and stores the last keepalive
 * reply in `reported`. */
static size_t pushes_of(struct hm_lite_leases *leases, struct hm_keepalive_reply *reported)
{
    struct hm_effect effect;
    size_t pushes = 0;
    while (hm_outbox_pop(&leases->outbox, &effect)) {
        struct hm_arena arena = {0};
        struct hm_message message;
        if (effect.kind != HM_EFFECT_NOTIFY) {
            assert_int_equal(hm_message_decode_first(effect.message, &arena, &message), HM_OK);
            pushes += message.kind == HM_MSG_push;
            *reported =
                message.kind == HM_MSG_keepalive_reply ? message.keepalive_reply : *reported;
        }
        hm_arena_fini(&arena);
    }
    return pushes;
}

/* Returns the version of the only host in these tests. */
static struct hm_version host_version(void *context, const struct hm_id *id)
{
    (void)id;
    return *(const struct hm_version *)context;
}

static enum hm_status keep_new(struct hm_lite_leases *leases, size_t number)
{
    HM_LOCAL(hm_buf, config);
    struct hm_keepalive_reply reported = {0};
    struct hm_peer from = net_peer(number);
    hm_message_encode(&config, &HM_MSG(host_config));
    struct hm_message alive =
        HM_MSG(keepalive, .call = 1, .name = hm_name_of("cam"), .version = {2, 2},
               .lease_ms = LEASE_MS, .config = hm_buf_view(&config));
    (void)!hm_lite_leases_input(leases, 1, &from, &alive, NULL);
    (void)pushes_of(leases, &reported);
    alive.keepalive.challenge = reported.challenge;
    enum hm_status status = hm_lite_leases_input(leases, 1, &from, &alive, NULL);
    (void)pushes_of(leases, &reported);
    return status;
}

TEST(test_few_leases_wait_for_the_log)
{
    struct hm_lite_leases leases;
    struct hm_peer self = net_peer(0);
    hm_lite_leases_init(&leases, &self.id, 1, host_version, &(struct hm_version){0});
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    for (size_t i = 1; i <= 4096; i++) {
        assert_int_equal(keep_new(&leases, i), HM_OK);
    }
    assert_int_equal(keep_new(&leases, 5000), HM_FULL);
    struct hm_lite record = {.id = net_peer(5001).id, .lease_holder = self.id};
    hm_lite_leases_recorded(&leases, 1, &record, &(struct hm_version){1, 2});
    assert_int_equal(keep_new(&leases, 5001), HM_OK);
    record.id = net_peer(1).id;
    hm_lite_leases_recorded(&leases, 1, &record, &(struct hm_version){2, 2});
    assert_int_equal(keep_new(&leases, 5000), HM_OK);
    hm_lite_leases_fini(&leases);
}

/* Ends the lease of a client in its second boot, while the log has the version `recorded`.
 * Returns the number of resulting pushes. */
static size_t pushes_when_gone(const struct hm_version *recorded, bool withdrew)
{
    struct hm_lite_leases leases;
    struct hm_version known = {0};
    struct hm_keepalive_reply reported = {0};
    struct hm_buf config = {0};
    struct hm_peer self = net_peer(0);
    struct hm_peer from = net_peer(HOLDERS);
    struct hm_lite record = {.id = from.id, .name = hm_name_of("cam"), .lease_holder = self.id};
    hm_message_encode(&config, &(struct hm_message){.kind = HM_MSG_host_config});
    hm_lite_leases_init(&leases, &self.id, 1, host_version, &known);
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    struct hm_message alive = {.kind = HM_MSG_keepalive,
                               .keepalive = {.call = 1,
                                             .name = record.name,
                                             .version = {2, 2},
                                             .lease_ms = LEASE_MS,
                                             .config = hm_buf_view(&config)}};
    assert_int_equal(hm_lite_leases_input(&leases, 1, &from, &alive, NULL), HM_REPLAYED);
    assert_int_equal(pushes_of(&leases, &reported), 0);
    alive.keepalive.challenge = reported.challenge;
    assert_int_equal(hm_lite_leases_input(&leases, 2, &from, &alive, NULL), HM_OK);
    assert_int_equal(pushes_of(&leases, &reported), 1);
    known = (struct hm_version){2, 2};
    hm_lite_leases_recorded(&leases, 3, &record, recorded);
    assert_int_equal(pushes_of(&leases, &reported), 0);
    known = (struct hm_version){0};
    hm_lite_leases_gone(&leases, 4, &from.id, withdrew);
    size_t pushes = pushes_of(&leases, &reported);
    hm_lite_leases_fini(&leases);
    hm_buf_fini(&config);
    return pushes;
}

/* A lease holder that has just started reads about the ends of earlier boots. Each makes consumers
 * forget the pushed config, even that of a later boot. A client that withdrew, here or at
 * another member, stays removed. */
TEST(test_the_end_of_an_earlier_boot_triggers_a_new_push)
{
    assert_int_equal(pushes_when_gone(&(struct hm_version){1, 2}, false), 1);
    assert_int_equal(pushes_when_gone(&(struct hm_version){1, 2}, true), 1);
    assert_int_equal(pushes_when_gone(&(struct hm_version){2, 2}, false), 1);
    assert_int_equal(pushes_when_gone(&(struct hm_version){2, 2}, true), 0);
}

/* A lease holder crashed together with a lite client, and learns from its peers of a push that
 * never reached the log. According to the log, it is still the lease holder, so no other node would
 * end the lease. The lease holder has no config for the version that it learned from its peers. */
TEST(test_an_uncommitted_push_ends_after_a_crash_of_its_lease_holder)
{
    struct hm_lite_leases leases;
    struct hm_keepalive_reply reported = {0};
    struct hm_buf config = {0};
    struct hm_address own = {.addr = net_peer(HOLDERS).addr};
    struct hm_peer self = net_peer(0);
    struct hm_peer from = net_peer(HOLDERS);
    struct hm_lite record = {
        .id = from.id, .name = hm_name_of("cam"), .lease_holder = self.id, .lease_ms = LEASE_MS};
    own.addr.port = 0;
    hm_message_encode(&config, &(struct hm_message){.kind = HM_MSG_host_config,
                                                    .host_config = {&own, 1, NULL, 0, NULL, 0}});
    struct hm_host_state state = {from.id, {1, 2}, hm_buf_view(&config)};
    hm_lite_leases_init(&leases, &self.id, 1, host_version, &state.version);
    hm_lite_leases_set_candidates(&leases, 0, &self, 1);
    hm_lite_leases_recorded(&leases, 1, &record, &state.version);
    hm_lite_leases_adopt(&leases, 1, &state, &state.version);
    state.version = (struct hm_version){2, 2};
    hm_lite_leases_pushed(&leases, 2, &state);
    struct hm_message alive = {.kind = HM_MSG_keepalive,
                               .keepalive = {.call = 1,
                                             .name = record.name,
                                             .version = state.version,
                                             .lease_ms = LEASE_MS,
                                             .config = hm_buf_view(&config)}};
    assert_int_equal(hm_lite_leases_input(&leases, 3, &from, &alive, NULL), HM_REPLAYED);
    (void)pushes_of(&leases, &reported);
    alive.keepalive.challenge = reported.challenge;
    assert_int_equal(hm_lite_leases_input(&leases, 3, &from, &alive, NULL), HM_STALE);
    (void)pushes_of(&leases, &reported);
    hm_lite_leases_tick(&leases, LEASE_MS + 1);
    struct hm_effect effect;
    struct hm_message message = {0};
    struct hm_arena arena = {0};
    while (hm_outbox_pop(&leases.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_APPLY) {
            assert_int_equal(
                hm_message_decode_only(effect.message, HM_MSG_request_lapse, &arena, &message),
                HM_OK);
        }
    }
    assert_int_equal(message.kind, HM_MSG_request_lapse);
    hm_arena_fini(&arena);
    hm_lite_leases_fini(&leases);
    hm_buf_fini(&config);
}

TEST(test_the_load_is_even_and_only_a_lost_share_moves)
{
    enum { CANDIDATES = 10, IDS = 10000 };
    struct hm_lite_leases leases;
    struct hm_peer peers[CANDIDATES];
    struct hm_peer best[3];
    static struct hm_id first[IDS];
    static struct hm_id second[IDS];
    size_t share[CANDIDATES] = {0};
    struct hm_id self = net_peer(0).id;
    hm_lite_leases_init(&leases, &self, 1, host_version, &(struct hm_version){0});
    for (size_t i = 0; i < CANDIDATES; i++) {
        peers[i] = net_peer(i);
    }
    hm_lite_leases_set_candidates(&leases, 0, peers, CANDIDATES);
    for (size_t i = 0; i < IDS; i++) {
        struct hm_id id = net_peer(1000 + i).id;
        assert_int_equal(hm_lite_leases_rank(&leases, &id, best, 3), 3);
        first[i] = best[0].id;
        second[i] = best[1].id;
        assert_false(hm_id_equal(&best[1].id, &best[2].id));
        share[net_node(&first[i])]++;
    }
    for (size_t i = 0; i < CANDIDATES; i++) {
        assert_in_range(share[i], IDS / CANDIDATES * 85 / 100, IDS / CANDIDATES * 115 / 100);
    }
    hm_lite_leases_set_suspects(&leases, &peers[4].id, 1); /* a suspected lease holder ranks last */
    for (size_t i = 0; i < IDS; i++) {
        struct hm_id id = net_peer(1000 + i).id;
        assert_int_equal(hm_lite_leases_rank(&leases, &id, best, 1), 1);
        assert_true(hm_id_equal(&best[0].id, net_node(&first[i]) == 4 ? &second[i] : &first[i]));
    }
    hm_lite_leases_set_candidates(&leases, 0, &peers[4], 1);
    assert_int_equal(hm_lite_leases_rank(&leases, &peers[0].id, best, 2), 1);
    assert_true(hm_id_equal(&best[0].id, &peers[4].id)); /* but is used if it is the only one */
    hm_lite_leases_fini(&leases);
}
