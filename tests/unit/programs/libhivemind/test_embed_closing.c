/* Tests closing, reopening and forgetting libhivemind logs while their server runs. Also tests a
 * server with real sockets, files and time. */
#include "tests/unit/programs/libhivemind/embed_world.h"

#include <glob.h>
#include <poll.h>
#include <stdlib.h>

/* ---- in memory ---- */

static void close_log(struct host *host, int log)
{
    assert_int_equal(hivemind_close(host->logs[log]), HM_OK);
    host->logs[log] = NULL;
}

/* Reopens the log with an empty state machine. */
static void open_again(struct host *host, int log)
{
    hm_buf_fini(&host->lists[log].text);
    host->lists[log] = (struct list){0};
    world_open(host, log, (struct hivemind_log_config){0}, 0);
}

TEST(test_a_log_is_forgotten_without_the_others)
{
    struct world world;
    world_start(&world, 3);
    for (int i = 0; i < 3; i++) {
        world_open(world.hosts[i], 1, (struct hivemind_log_config){0}, 3);
    }
    WAIT(&world, world_leader(&world, 0) && world_leader(&world, 1));
    struct host *host = world_leader(&world, 0);
    struct hivemind_id self = world_peer(host->number).id;
    assert_int_equal(hivemind_forget(host->logs[0]), HM_DENIED);
    assert_non_null(strstr(hivemind_error(host->server), "list"));
    assert_int_equal(hivemind_remove(host->logs[0], self, world_done, host), HM_OK);
    WAIT(&world, world_state(host, 0).role == HIVEMIND_REMOVED);
    /* A removed node stays removed after the log is closed and reopened. */
    close_log(host, 0);
    open_again(host, 0);
    assert_int_equal(world_state(host, 0).role, HIVEMIND_UNJOINED);
    world_submit(host, 1, "owed");
    assert_int_equal(hivemind_forget(host->logs[0]), HM_OK);
    host->logs[0] = NULL;
    WAIT(&world, host->outcome_count == 2 && world_leader(&world, 0) != NULL);
    struct host *leader = world_leader(&world, 0);
    submit_and_wait(&world, leader, "goes on");
    WAIT(&world, world_all_have(&world, 1, 1));
    assert_string_equal(world_text(host, 1), "owed ");
    /* Rejoin from scratch, with an empty state machine. */
    host->lists[0] = (struct list){0};
    world_open(host, 0, (struct hivemind_log_config){.joins = true}, 3);
    struct hivemind_peer peer = world_peer(host->number);
    assert_int_equal(hivemind_add(host->logs[0], &peer, world_done, host), HM_OK);
    WAIT(&world, world_state(host, 0).role == HIVEMIND_FOLLOWER);
    assert_string_equal(world_text(host, 0), "goes on ");
    world_end(&world);
}

TEST(test_a_member_is_closed_and_opened_again)
{
    struct world world;
    uint64_t count = 0;
    world_start(&world, 3);
    for (int i = 0; i < 3; i++) {
        world_open(world.hosts[i], 1, (struct hivemind_log_config){0}, 3);
    }
    WAIT(&world, world_leader(&world, 0) && world_leader(&world, 1));
    for (int round = 0; round < 6; round++) {
        struct host *leader = world_leader(&world, 0);
        submit_and_wait(&world, leader, "a");
        uint64_t term = world_state(leader, 0).term;
        close_log(leader, 0);
        if (round % 2) { /* without a step in between */
            open_again(leader, 0);
            close_log(leader, 0);
        }
        /* The other hosts elect a leader, and the second log is unaffected. */
        WAIT(&world, world_leader(&world, 0) != NULL);
        submit_and_wait(&world, world_leader(&world, 0), "b");
        world_submit(leader, 1, "other");
        WAIT(&world, world_state(leader, 1).index == (uint64_t)round + 1);
        open_again(leader, 0);
        assert_true(world_state(leader, 0).term >= term);
        count += 2;
        WAIT(&world, world_all_have(&world, 0, count) && world_state(leader, 0).ready);
        assert_string_equal(world_text(leader, 0), world_text(world_follower(&world), 0));
        assert_int_equal(world_state(leader, 0).refused, 0);
        /* The reopened log reads and writes normally. */
        submit_and_wait(&world, leader, "c");
        count++;
    }
    WAIT(&world, world_all_have(&world, 0, count) && world_all_have(&world, 1, 6));

    /* A closed participant counts as down. */
    close_log(world.hosts[0], 0);
    close_log(world.hosts[1], 0);
    size_t before = world.hosts[2]->outcome_count;
    world_submit(world.hosts[2], 0, "waits");
    for (int i = 0; i < 1000; i++) {
        world.now += 5;
        world_step(&world);
    }
    assert_int_equal(world.hosts[2]->outcome_count, before);
    open_again(world.hosts[1], 0);
    WAIT(&world, world.hosts[2]->outcome_count == before + 1);
    world_end(&world);
}

/* The leader's reply to a call from before the close must not complete a new call. */
TEST(test_an_old_answer_does_not_complete_a_new_call)
{
    struct world world;
    world_start(&world, 3);
    WAIT(&world, world_leader(&world, 0) != NULL);
    struct host *host = world_follower(&world);
    struct host *leader = world_leader(&world, 0);
    struct host *third = world.hosts[3 - host->number - leader->number];
    submit_and_wait(&world, leader, "a");
    WAIT(&world, world_all_have(&world, 0, 1));
    third->cut = true; /* a commit now needs the closed participant */
    world_submit(host, 0, "b");
    assert_int_equal(hivemind_step(host->server), HM_OK);
    assert_int_equal(hivemind_step(leader->server), HM_OK);
    close_log(host, 0);
    open_again(host, 0);
    for (int i = 0; i < 3; i++) {
        world.hosts[i]->lists[0].refuses_x = true;
    }
    submit_and_wait(&world, host, "x");
    assert_int_equal(host->outcomes[0].status, HM_CONFLICT);
    assert_int_equal(host->outcomes[0].index, 3);
    world_end(&world);
}

static enum hm_status refuse(void *context, const void *data, size_t size)
{
    (void)context;
    (void)data;
    (void)size;
    return HM_BAD_BYTES;
}

/* A log whose state machine has failed cannot be saved, so closing it fails. */
TEST(test_a_failed_log_cannot_be_closed)
{
    struct world world;
    const void *data;
    size_t size;
    world_start(&world, 1);
    struct host *host = world.hosts[0];
    submit_and_wait(&world, host, "a");
    assert_int_equal(hivemind_snapshot(host->logs[0], &data, &size), HM_OK);
    struct host *late = world_add(&world, 1);
    struct hivemind_log_config config = {.name = "list",
                                         .machine = world_machine,
                                         .context = &late->lists[0],
                                         .joins = true,
                                         .snapshot = data,
                                         .snapshot_size = size};
    config.machine.install = refuse;
    assert_int_equal(hivemind_open(late->server, &config, NULL, 0, &late->logs[0]), HM_OK);
    assert_int_equal(hivemind_start(late->server), HM_OK);
    WAIT(&world, world_state(late, 0).broken);
    assert_int_equal(hivemind_close(late->logs[0]), HM_DAMAGED);
    assert_non_null(strstr(hivemind_error(late->server), "list"));
    assert_true(world_state(late, 0).broken);
    assert_int_equal(hivemind_forget(late->logs[0]), HM_OK);
    late->logs[0] = NULL;
    world_end(&world);
}

/* Breaks the log by making its state machine reject its own snapshot. */
static void break_log(struct world *world, struct host *host)
{
    struct hivemind_log_config config = {
        .name = "list", .machine = world_machine, .context = &host->lists[0]};
    config.machine.install = refuse;
    close_log(host, 0);
    assert_int_equal(hivemind_open(host->server, &config, NULL, 0, &host->logs[0]), HM_OK);
    WAIT(world, world_state(host, 0).broken && world_state(host, 0).ready);
}

TEST(test_a_failed_log_does_not_stay_leader)
{
    struct world world;
    world_start(&world, 3);
    WAIT(&world, world_leader(&world, 0) != NULL);
    struct host *host = world_follower(&world);
    submit_and_wait(&world, host, "a");
    break_log(&world, host);
    struct host *other = world_leader(&world, 0);
    assert_int_equal(
        hivemind_transfer(other->logs[0], world_peer(host->number).id, world_done, other), HM_OK);
    WAIT(&world, other->outcome_count == 1);
    assert_int_equal(other->outcomes[0].status, HM_OK);
    WAIT(&world, world_leader(&world, 0) && world_leader(&world, 0) != host);
    submit_and_wait(&world, other, "b");
    assert_int_equal(hivemind_barrier(other->logs[0], world_done, other), HM_OK);
    WAIT(&world, other->outcome_count == 3);
    assert_int_equal(other->outcomes[2].index, 2);
    world_end(&world);
}

/* Even if no other node can become leader, a broken log must not serve reads from its old state. */
TEST(test_a_failed_log_answers_no_read)
{
    struct world world;
    world_start(&world, 1);
    struct host *host = world.hosts[0];
    submit_and_wait(&world, host, "a");
    break_log(&world, host);
    assert_int_equal(hivemind_barrier(host->logs[0], world_done, host), HM_OK);
    for (hm_ms until = world.now + 2000; world.now < until; world.now += 5) {
        world_step(&world);
    }
    assert_int_equal(host->outcome_count, 1);
    world_end(&world);
}

/* ---- sockets, by the descriptor alone ---- */

/* Polls and steps the server until `*count` reaches `wanted`. Returns the number of steps. */
static size_t serve_until(struct hivemind_server *server, const size_t *count, size_t wanted)
{
    size_t steps = 0;
    struct pollfd fd = {.fd = hivemind_fd(server), .events = POLLIN};
    for (; *count < wanted; steps++) {
        assert_int_equal(poll(&fd, 1, 10000), 1);
        assert_int_equal(hivemind_step(server), HM_OK);
    }
    return steps;
}

static void open_alone(struct host *host, int log, const struct hivemind_peer *self)
{
    struct hivemind_log_config config = {
        .name = log ? "other" : "list", .machine = world_machine, .context = &host->lists[log]};
    assert_int_equal(hivemind_open(host->server, &config, self, self ? 1 : 0, &host->logs[log]),
                     HM_OK);
}

/* Creates a server in a new directory. `directory` is a mkdtemp template, and receives the name. */
static struct hivemind_server_config begin(struct host *host, char *directory)
{
    static const uint8_t key[32] = {1};
    char error[256];
    assert_non_null(mkdtemp(directory));
    struct hivemind_server_config config = {
        .id = hivemind_id_of("a"), .address = "127.0.0.1:0", .key = key, .directory = directory};
    assert_int_equal(hivemind_server_new(&config, &host->server, error, sizeof error), HM_OK);
    return config;
}

static void end(struct host *host, const char *directory)
{
    char command[64];
    assert_int_equal(hivemind_server_free(host->server), HM_OK);
    hm_buf_fini(&host->lists[0].text);
    hm_buf_fini(&host->lists[1].text);
    snprintf(command, sizeof command, "rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

TEST(test_polling_the_descriptor_drives_the_server)
{
    struct host host = {0};
    char error[256];
    char directory[] = "/tmp/test_embed.XXXXXX";
    struct hivemind_server_config config = begin(&host, directory);
    struct hivemind_peer self = {hivemind_id_of("a"), hivemind_server_address(host.server)};
    for (int i = 0; i < 2; i++) {
        open_alone(&host, i, &self);
    }
    assert_int_equal(hivemind_start(host.server), HM_OK);
    world_submit(&host, 0, "before anybody leads");
    size_t steps = serve_until(host.server, &host.outcome_count, 1);
    for (int i = 0; i < 50; i++) {
        world_submit(&host, i % 2, i % 2 ? "odd" : "even");
        steps += serve_until(host.server, &host.outcome_count, (size_t)i + 2);
    }
    assert_true(steps < 2000); /* it blocks instead of spinning */
    assert_int_equal(hivemind_server_free(host.server), HM_OK);

    /* Both logs are found again, also the one that is opened later. */
    for (int i = 0; i < 2; i++) {
        hm_buf_clear(&host.lists[i].text);
        host.lists[i].applied = 0;
    }
    host.outcome_count = 0;
    assert_int_equal(hivemind_server_new(&config, &host.server, error, sizeof error), HM_OK);
    self.address = hivemind_server_address(host.server);
    open_alone(&host, 0, &self);
    assert_int_equal(hivemind_start(host.server), HM_OK);
    for (int i = 0; i < 2; i++) {
        if (i) {
            open_alone(&host, 1, &self);
        }
        assert_int_equal(hivemind_barrier(host.logs[i], world_done, &host), HM_OK);
        serve_until(host.server, &host.outcome_count, (size_t)i + 1);
        assert_int_equal(host.outcomes[i].index, i ? 25 : 26);
        assert_non_null(strstr(world_text(&host, i), i ? "odd" : "even"));
        assert_null(strstr(world_text(&host, i), i ? "even" : "odd"));
    }
    end(&host, directory);
}

/* Only the forgotten log is removed from the directory. */
TEST(test_forgotten_state_is_not_retained)
{
    struct host host = {0};
    char error[256];
    char directory[] = "/tmp/test_embed.XXXXXX";
    struct hivemind_server_config config = begin(&host, directory);
    struct hivemind_peer self = {hivemind_id_of("a"), hivemind_server_address(host.server)};
    open_alone(&host, 0, &self);
    open_alone(&host, 1, &self);
    assert_int_equal(hivemind_close(host.logs[0]), HM_OK); /* before the server has started */
    open_alone(&host, 0, &self);
    assert_int_equal(hivemind_start(host.server), HM_OK);
    for (int i = 0; i < 2; i++) {
        world_submit(&host, i, "kept");
        serve_until(host.server, &host.outcome_count, (size_t)i + 1);
    }
    /* A single-member log is deleted with its only member. */
    struct hivemind_log_config again = {.name = "list", .machine = world_machine};
    assert_int_equal(hivemind_forget(host.logs[0]), HM_OK);
    assert_int_equal(hivemind_open(host.server, &again, &self, 1, &host.logs[0]), HM_CONFLICT);
    assert_non_null(strstr(hivemind_error(host.server), "was deleted"));
    world_submit(&host, 1, "too");
    serve_until(host.server, &host.outcome_count, 3);
    assert_int_equal(hivemind_server_free(host.server), HM_OK);

    hm_buf_clear(&host.lists[1].text);
    host.lists[1].applied = 0;
    assert_int_equal(hivemind_server_new(&config, &host.server, error, sizeof error), HM_OK);
    self.address = hivemind_server_address(host.server);
    open_alone(&host, 1, &self);
    assert_int_equal(hivemind_start(host.server), HM_OK);
    assert_int_equal(hivemind_open(host.server, &again, &self, 1, &host.logs[0]), HM_CONFLICT);
    assert_int_equal(hivemind_barrier(host.logs[1], world_done, &host), HM_OK);
    serve_until(host.server, &host.outcome_count, 4);
    assert_string_equal(world_text(&host, 1), "kept too ");
    end(&host, directory);
}

/* Repeatedly closes the log with disk writes in flight. Acknowledged entries must survive, and
 * no entry may be duplicated. */
TEST(test_closing_preserves_acknowledged_entries)
{
    struct host host = {0};
    char error[256];
    char text[16];
    char directory[] = "/tmp/test_embed.XXXXXX";
    struct hivemind_server_config config = begin(&host, directory);
    struct hivemind_peer self = {hivemind_id_of("a"), hivemind_server_address(host.server)};
    open_alone(&host, 0, &self);
    open_alone(&host, 1, &self);
    assert_int_equal(hivemind_start(host.server), HM_OK);
    struct hivemind_id session = hivemind_session(host.logs[0]);
    for (int i = 1; i <= 40; i++) {
        const void *data;
        size_t size;
        snprintf(text, sizeof text, "%d", i);
        for (int steps = 0; steps < i % 5; steps++) { /* vary the election state */
            assert_int_equal(hivemind_step(host.server), HM_OK);
        }
        assert_int_equal(hivemind_submit_once(host.logs[0], session, (uint64_t)i, text,
                                              strlen(text), world_done, &host),
                         HM_OK);
        assert_int_equal(hivemind_step(host.server), HM_OK);
        if (i % 3 == 0) {
            (void)!hivemind_snapshot(host.logs[0], &data, &size);
        }
        size_t answered = host.outcome_count;
        close_log(&host, 0);
        hm_buf_clear(&host.lists[0].text);
        host.lists[0].applied = 0;
        open_alone(&host, 0, NULL);
        assert_int_equal(hivemind_submit_once(host.logs[0], session, (uint64_t)i, text,
                                              strlen(text), world_done, &host),
                         HM_OK);
        serve_until(host.server, &host.outcome_count, answered + 1);
        assert_int_equal(host.outcomes[answered].status, HM_OK);
        assert_int_equal(host.outcomes[answered].index, i);
    }
    close_log(&host, 0);
    world_submit(&host, 1, "goes on");
    serve_until(host.server, &host.outcome_count, host.outcome_count + 1);
    assert_int_equal(hivemind_server_free(host.server), HM_OK);

    /* A closed log survives a server restart, even through a server that never opens it. */
    for (int start = 0; start < 2; start++) {
        hm_buf_clear(&host.lists[0].text);
        host.lists[0].applied = 0;
        assert_int_equal(hivemind_server_new(&config, &host.server, error, sizeof error), HM_OK);
        assert_int_equal(hivemind_start(host.server), HM_OK);
        if (start) {
            open_alone(&host, 0, NULL);
            assert_int_equal(hivemind_barrier(host.logs[0], world_done, &host), HM_OK);
            serve_until(host.server, &host.outcome_count, host.outcome_count + 1);
            assert_int_equal(host.lists[0].applied, 40);
            assert_non_null(strstr(world_text(&host, 0), "1 2 3 4 5 "));
        }
        if (start == 0) {
            assert_int_equal(hivemind_server_free(host.server), HM_OK);
        }
    }
    end(&host, directory);
}

/* A closed log's state exists only on disk. If it is unreadable, the log stays closed. */
TEST(test_a_closed_log_is_not_kept_in_memory)
{
    struct host host = {0};
    char directory[] = "/tmp/test_embed.XXXXXX";
    char pattern[64];
    char away[64];
    glob_t found;
    struct hivemind_log_config again = {.name = "list", .machine = world_machine};
    begin(&host, directory);
    struct hivemind_peer self = {hivemind_id_of("a"), hivemind_server_address(host.server)};
    open_alone(&host, 0, &self);
    open_alone(&host, 1, &self);
    assert_int_equal(hivemind_start(host.server), HM_OK);
    world_submit(&host, 0, "kept");
    serve_until(host.server, &host.outcome_count, 1);
    close_log(&host, 0);
    world_submit(&host, 1, "and what is behind it");
    serve_until(host.server, &host.outcome_count, 2);
    snprintf(pattern, sizeof pattern, "%s/snapshot-*", directory);
    snprintf(away, sizeof away, "%s/away", directory);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    assert_int_equal(rename(found.gl_pathv[0], away), 0);
    assert_int_equal(hivemind_open(host.server, &again, NULL, 0, &host.logs[0]), HM_IO);
    assert_non_null(strstr(hivemind_error(host.server), "list"));
    assert_int_equal(rename(away, found.gl_pathv[0]), 0);
    globfree(&found);
    hm_buf_clear(&host.lists[0].text);
    host.lists[0].applied = 0;
    open_alone(&host, 0, NULL);
    assert_int_equal(hivemind_barrier(host.logs[0], world_done, &host), HM_OK);
    serve_until(host.server, &host.outcome_count, 3);
    assert_string_equal(world_text(&host, 0), "kept ");
    end(&host, directory);
}

/* With no network traffic, timers alone make the descriptor readable. */
TEST(test_timers_wake_the_descriptor)
{
    static const uint8_t key[32] = {1};
    struct host host = {0};
    char error[256];
    struct hivemind_state state = {0};
    struct hivemind_server_config config = {
        .id = hivemind_id_of("a"), .address = "127.0.0.1:0", .key = key, .election_ms = 20};
    assert_int_equal(hivemind_server_new(&config, &host.server, error, sizeof error), HM_OK);
    struct hivemind_peer peers[] = {{hivemind_id_of("a"), hivemind_server_address(host.server)},
                                    {hivemind_id_of("b"), "127.0.0.1:1"}};
    open_alone(&host, 0, &peers[0]);
    assert_int_equal(hivemind_add_peers(host.logs[0], &peers[1], 1), HM_OK);
    assert_int_equal(hivemind_start(host.server), HM_OK);
    struct pollfd fd = {.fd = hivemind_fd(host.server), .events = POLLIN};
    while (state.role != HIVEMIND_CANDIDATE) {
        assert_int_equal(poll(&fd, 1, 10000), 1);
        assert_int_equal(hivemind_step(host.server), HM_OK);
        assert_int_equal(hivemind_state(host.logs[0], &state), HM_OK);
    }
    assert_int_equal(hivemind_server_free(host.server), HM_OK);
}
