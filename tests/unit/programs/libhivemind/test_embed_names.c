/* Tests the name registry of libhivemind with three programs, and a fourth that joins later. */
#include "core/include/hivemind/names.h"
#include "tests/unit/programs/libhivemind/embed_world.h"

#define HOSTS 3

struct result {
    int count;
    enum hm_status status;
    char owner[HIVEMIND_NAME_BYTES_MAX + 1]; /* empty: no owner */
    uint64_t index;
    char reason[256];
};

static void on_done(void *context, enum hm_status status, const struct hivemind_name *held,
                    const char *reason)
{
    struct result *result = context;
    result->count++;
    result->status = status;
    result->index = held ? held->index : 0;
    snprintf(result->owner, sizeof result->owner, "%s", held ? held->owner : "");
    snprintf(result->reason, sizeof result->reason, "%s", reason);
}

static struct hivemind_names *open_names(struct host *host,
                                         const struct hivemind_names_config *config)
{
    struct hivemind_names *names;
    struct hivemind_peer peers[HOSTS];
    for (int i = 0; i < HOSTS; i++) {
        peers[i] = world_peer(i);
    }
    assert_int_equal(hivemind_names_open(host->server, config, peers, HOSTS, &names), HM_OK);
    return names;
}

static void start(struct world *world, struct hivemind_names *names[HOSTS])
{
    *world = (struct world){.now = 1000};
    hm_random_init(&world->random, 5);
    for (int i = 0; i < HOSTS; i++) {
        struct host *host = world_add(world, i);
        names[i] = open_names(host, &(struct hivemind_names_config){.log = "names"});
        assert_int_equal(hivemind_start(host->server), HM_OK);
    }
}

static struct result wait(struct world *world, struct result *result)
{
    WAIT(world, result->count == 1);
    struct result found = *result;
    *result = (struct result){0};
    return found;
}

static struct result take(struct world *world, struct hivemind_names *names, const char *name,
                          const char *owner)
{
    struct result result = {0};
    assert_int_equal(hivemind_names_register(names, name, owner, on_done, &result), HM_OK);
    return wait(world, &result);
}

static struct result release(struct world *world, struct hivemind_names *names, const char *name,
                             const char *owner)
{
    struct result result = {0};
    assert_int_equal(hivemind_names_release(names, name, owner, on_done, &result), HM_OK);
    return wait(world, &result);
}

static struct result check(struct world *world, struct hivemind_names *names, const char *name)
{
    struct result result = {0};
    assert_int_equal(hivemind_names_check(names, name, on_done, &result), HM_OK);
    return wait(world, &result);
}

static void expect(struct result result, enum hm_status status, const char *owner, uint64_t index)
{
    assert_int_equal(result.status, status);
    assert_string_equal(result.owner, owner);
    assert_int_equal(result.index, index);
}

static bool join_names(void *context, const struct hivemind_name *name)
{
    char *text = context;
    size_t used = strlen(text);
    snprintf(text + used, 256 - used, "%s=%s ", name->name, name->owner);
    return strcmp(name->name, "pz") != 0;
}

static const char *list(struct hivemind_names *names, const char *prefix)
{
    static char text[256];
    text[0] = '\0';
    assert_int_equal(hivemind_names_list(names, prefix, join_names, text), HM_OK);
    return text;
}

TEST(test_a_name_has_one_owner)
{
    struct world world;
    struct hivemind_names *names[HOSTS];
    start(&world, names);
    expect(take(&world, names[0], "printer", "alice"), HM_OK, "alice", 1);
    expect(take(&world, names[1], "printer", "bob"), HM_NAME_TAKEN, "alice", 1);
    expect(take(&world, names[2], "printer", "alice"), HM_OK, "alice", 1); /* already hers */
    expect(check(&world, names[2], "printer"), HM_OK, "alice", 1);
    expect(check(&world, names[1], "scanner"), HM_NOT_FOUND, "", 0);
    expect(release(&world, names[1], "printer", "bob"), HM_DENIED, "alice", 1);
    expect(take(&world, names[1], "pz", "bob"), HM_OK, "bob", 5);
    expect(take(&world, names[1], "q", "bob"), HM_OK, "bob", 6);
    expect(check(&world, names[0], "q"), HM_OK, "bob", 6);
    assert_string_equal(list(names[0], "p"), "printer=alice pz=bob ");
    assert_string_equal(list(names[0], "q"), "q=bob ");
    /* The callback stopped early. */
    assert_string_equal(list(names[0], NULL), "printer=alice pz=bob ");
    expect(release(&world, names[2], "printer", "alice"), HM_OK, "", 0);
    expect(release(&world, names[2], "printer", "alice"), HM_NOT_FOUND, "", 0);
    expect(take(&world, names[1], "printer", "bob"), HM_OK, "bob", 9);
    world_end(&world);
}

/* Exactly one of the concurrent registrations succeeds, and all report the same owner. */
TEST(test_exactly_one_concurrent_registration_succeeds)
{
    struct world world;
    struct hivemind_names *names[HOSTS];
    static const char *const owners[HOSTS] = {"a", "b", "c"};
    start(&world, names);
    world.lost_permille = 200;
    for (int round = 0; round < 20; round++) {
        struct result result[HOSTS] = {0};
        char name[16];
        int winners = 0;
        snprintf(name, sizeof name, "n%d", round);
        for (int i = 0; i < HOSTS; i++) {
            assert_int_equal(
                hivemind_names_register(names[i], name, owners[i], on_done, &result[i]), HM_OK);
        }
        WAIT(&world, result[0].count + result[1].count + result[2].count == HOSTS);
        for (int i = 0; i < HOSTS; i++) {
            bool won = result[i].status == HM_OK;
            winners += won;
            assert_true(won || result[i].status == HM_NAME_TAKEN);
            assert_string_equal(result[i].owner, result[0].owner);
            assert_int_equal(strcmp(result[i].owner, owners[i]) == 0, won);
        }
        assert_int_equal(winners, 1);
    }
    world_end(&world);
}

TEST(test_invalid_names_are_rejected)
{
    struct world world;
    struct hivemind_names *names[HOSTS];
    char longest[HIVEMIND_NAME_BYTES_MAX + 2] = {0};
    memset(longest, 'x', sizeof longest - 1);
    start(&world, names);
    const char *bad[] = {"", "a\tb", "\xff", longest, NULL};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct hivemind_names *here = names[0];
        assert_int_equal(hivemind_names_register(here, bad[i], "o", NULL, NULL), HM_BAD_ARGUMENT);
        assert_int_equal(hivemind_names_register(here, "n", bad[i], NULL, NULL), HM_BAD_ARGUMENT);
        assert_int_equal(hivemind_names_release(here, bad[i], "o", NULL, NULL), HM_BAD_ARGUMENT);
        assert_int_equal(hivemind_names_check(here, bad[i], on_done, NULL), HM_BAD_ARGUMENT);
        assert_non_null(strstr(hivemind_error(world.hosts[0]->server), "the "));
    }
    longest[HIVEMIND_NAME_BYTES_MAX] = '\0';
    expect(take(&world, names[0], longest, longest), HM_OK, longest, 1);
    expect(take(&world, names[1], longest, "o"), HM_NAME_TAKEN, longest, 1);
    /* Other entries in the registry's log are rejected. */
    struct hivemind_participant *log = hivemind_names_participant(names[0]);
    struct host *host = world.hosts[0];
    assert_int_equal(hivemind_submit(log, "x", 1, world_done, host), HM_OK);
    WAIT(&world, host->outcome_count == 1);
    assert_int_equal(host->outcomes[0].status, HM_BAD_ARGUMENT);
    world_end(&world);
}

TEST(test_a_late_joiner_receives_all_names)
{
    struct world world;
    struct hivemind_names *names[HOSTS];
    const void *snapshot;
    size_t size;
    start(&world, names);
    expect(take(&world, names[0], "a", "x"), HM_OK, "x", 1);
    struct hivemind_participant *log = hivemind_names_participant(names[0]);
    assert_int_equal(hivemind_snapshot(log, &snapshot, &size), HM_OK);
    struct host *late = world_add(&world, HOSTS);
    struct hivemind_names *joined = open_names(
        late, &(struct hivemind_names_config){
                  .log = "names", .joins = true, .snapshot = snapshot, .snapshot_size = size});
    assert_int_equal(hivemind_names_list(joined, "", join_names, NULL), HM_NOT_STARTED);
    assert_int_equal(hivemind_names_register(joined, "b", "y", NULL, NULL), HM_NOT_STARTED);
    assert_int_equal(hivemind_start(late->server), HM_OK);
    WAIT(&world, strcmp(list(joined, ""), "a=x ") == 0);
    struct hivemind_peer self = world_peer(HOSTS);
    assert_int_equal(hivemind_add(log, &self, NULL, NULL), HM_OK);
    expect(take(&world, joined, "b", "y"), HM_OK, "y", 2);
    expect(check(&world, joined, "b"), HM_OK, "y", 2);
    /* Pending calls are dropped when the server is freed. */
    struct result never = {0};
    assert_int_equal(hivemind_names_register(joined, "c", "y", on_done, &never), HM_OK);
    assert_int_equal(hivemind_names_check(joined, "c", on_done, &never), HM_OK);
    world_end(&world);
    assert_int_equal(never.count, 0);
}

TEST(test_a_reopened_node_catches_up_on_names)
{
    struct world world;
    struct hivemind_names *names[HOSTS];
    start(&world, names);
    expect(take(&world, names[0], "a", "x"), HM_OK, "x", 1);
    assert_int_equal(hivemind_close(hivemind_names_participant(names[0])), HM_OK);
    expect(take(&world, names[1], "b", "y"), HM_OK, "y", 2);
    names[0] = open_names(world.hosts[0], &(struct hivemind_names_config){.log = "names"});
    expect(take(&world, names[0], "b", "x"), HM_NAME_TAKEN, "y", 2);
    assert_string_equal(list(names[0], ""), "a=x b=y ");
    world_end(&world);
}
